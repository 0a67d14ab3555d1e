# serve: health names the routes that need an operator, and the readers agree on who declares each handler.
import json

from clinic import ON_POSTGRES, Clinic, everywhere, kinds, login
from support import tap
from support.service import Instance

SOURCE = ("--source", "billing")


def renamed(site: Clinic, types: str = "'invoice.*'") -> str:
    return site.erp(types=types).replace("name: erp", "name: sap, formerly: erp")


def handlers(site: Clinic, instance: Instance) -> list[tuple[str, str, str, int]]:
    """Name, type, destination and the number of workers."""
    listed = [json.loads(line) for line in site.run("worker", "list", "--handlers", "--json", *SOURCE).out.splitlines()]
    if listed != instance.get("/api/v1/outbox/billing/workers").json()["handlers"]:
        return []
    return [(row["name"], row["type_pattern"], row["destination"], len(row["workers"].split(", "))) for row in listed]


def test_a_rename_and_its_rollback_show_who_declares_what_and_have_no_finding() -> None:
    with Clinic() as site:
        site.configure(site.erp())
        first, second = site.start(), site.start()
        site.configure(renamed(site))
        assert second.reload()
        second.until(lambda: handlers(site, second) == [("erp", "invoice.*", "erp", 1), ("sap", "invoice.*", "erp", 1)])
        assert not {"no_route", "no_worker", "move_waiting", "route_surplus"} & set(kinds(site.doctor()))
        assert first.reload()
        second.until(lambda: handlers(site, second) == [("sap", "invoice.*", "sap", 2)])
        assert site.run("worker", "list", "--handlers", *SOURCE).out.split()[5:9] == ["sap", "invoice.*", "sap", "webhook"]
        everywhere(site, second)
        site.configure(site.erp())
        assert first.reload() and second.reload()
        second.until(lambda: handlers(site, second) == [("erp", "invoice.*", "sap", 2)])
        everywhere(site, second)


def test_a_removed_route_that_a_running_process_wants_is_reported_with_its_command() -> None:
    with Clinic() as site:
        site.configure(site.erp(types="'invoice.*', 'order.*'"))
        instance = site.start()
        instance.until(lambda: handlers(site, instance))
        site.run("outbox", "route", "--remove", "order.*", "erp", *SOURCE)
        finding = everywhere(site, instance, "no_route")["no_route"]
        assert finding["level"] == "warning" and "order.* to erp" in finding["headline"], finding
        site.folder.write("empty.yaml", "{}")
        assert "no_route" in kinds(site.doctor("--config", "empty.yaml", "--store", site.url)), "it needs no file"
        assert site.follow(finding).returncode == 0
        everywhere(site, instance)


def test_a_pause_holds_a_rename_back_until_it_ends() -> None:
    with Clinic() as site:
        site.configure(site.erp())
        instance = site.start()
        site.run("outbox", "pause", "--destination", "erp", "--reason", "test", *SOURCE)
        site.configure(renamed(site))
        assert instance.reload()
        found = everywhere(site, instance, "move_waiting")
        assert "erp is paused" in found["move_waiting"]["text"] and site.follow(found["move_waiting"]).returncode == 0, found
        instance.until(lambda: site.routes() == [("invoice.*", "sap")])
        everywhere(site, instance)


@ON_POSTGRES
def test_a_login_that_may_not_change_routes_delivers_and_health_names_each_step() -> None:
    with Clinic() as site, login(site) as (name, url):
        site.configure(site.erp(types="'invoice.*', old"))
        assert site.start().stop() == 0
        site.run("outbox", "grant", name, "--duty", "relay", *SOURCE)
        site.run("outbox", "grant", name, "--duty", "reader", *SOURCE)

        def start(destination: str) -> Instance:
            site.configure(destination)
            site.folder.write("own.yaml", (site.folder.path / "trilha.yaml").read_text().replace(site.url, url)
                              .replace("migrate: true", "event_log: false").replace(", access: {keys: [dev.pem.pub]}", ""))
            return site.start("--config", "own.yaml", "--skip", "api")

        def follow(instance: Instance, kind: str, level: str, command: str) -> None:
            instance.until(lambda: [(f["kind"], f["level"]) for f in site.doctor()] == [(kind, level)])
            finding, = site.doctor()
            assert finding["fix"].endswith(command) and site.follow(finding).returncode == 0, finding

        instance = start(site.erp(types="'invoice.*', new"))
        site.send(1, 1)
        instance.until(lambda: site.receiver.got)
        follow(instance, "no_route", "problem", "new erp")
        follow(instance, "route_surplus", "warning", "old erp")
        site.run("outbox", "route", "--remove", "new", "erp", *SOURCE)
        assert instance.stop() == 0
        instance = start(renamed(site))
        site.send(1, 2)
        instance.until(lambda: len(site.receiver.got) == 2)
        follow(instance, "move_waiting", "warning", "'invoice.*' sap")
        site.send(1, 3)
        follow(instance, "route_surplus", "warning", "'invoice.*' erp")
        site.send(1, 4)
        instance.until(lambda: len(site.receiver.got) >= 4 and site.doctor() == [])
        assert site.receiver.lanes() == {1: [1, 2, 3, 4]} and site.routes() == [("invoice.*", "sap")]
        assert instance.stop() == 0


@ON_POSTGRES
def test_an_instance_without_workers_needs_only_to_read_the_routes() -> None:
    with Clinic() as site, login(site) as (name, url):
        site.configure(site.erp())
        assert site.start().stop() == 0
        site.run("outbox", "grant", name, "--duty", "reader", *SOURCE)
        site.folder.write("own.yaml", (site.folder.path / "trilha.yaml").read_text().replace(site.url, url)
                          .replace("migrate: true", "event_log: false").replace(", access: {keys: [dev.pem.pub]}", ""))
        instance = site.start("--config", "own.yaml", "--only", "setup")
        assert instance.stop() == 0 and not instance.log("serve.part_failed"), instance.log("serve.part_failed")


if __name__ == "__main__":
    tap.run(globals())
