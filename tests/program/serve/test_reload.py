# serve: SIGHUP applies a changed file, and several instances share the work, without losing or reordering a message.
import base64
import os

from support import postgres, tap
from support.outboxes import SECRET
from support.server import KIND
from support.service import Site

LANES = range(4)


def ledger(output):
    return f"{{colony: ledger, types: [invoice.issued], from: start, each: true, command: [sh, -c, 'cat >> ledger # {output}']}}"


def test_reloads_of_two_instances_under_load_lose_repeat_and_reorder_nothing():
    with Site() as site:
        to_log = "{name: log, types: ['*'], log: {}}"
        site.configure(f"{site.erp(0)}, {to_log}", ledger(0))
        first, second = site.start(), site.start()
        site.register_type("invoice.issued")
        for turn in range(1, 5):
            site.configure(f"{site.erp(turn)}, {to_log}", ledger(turn))
            for service, n in ((first, 2 * turn - 1), (second, 2 * turn)):
                for lane in LANES:
                    site.send(lane, n)
                assert service.reload()
        first.until(lambda: len(site.receiver.got) >= 32 and len(site.lines("ledger")) >= 32)
        assert first.stop() == 0
        for lane in LANES:
            site.send(lane, 9)
        second.until(lambda: len(site.receiver.got) >= 36 and len(site.lines("ledger")) >= 36)
        assert second.stop() == 0
        expected = {lane: list(range(1, 10)) for lane in LANES}
        assert site.receiver.lanes() == expected
        events = [event["payload"] for event in site.lines("ledger")]
        assert {lane: [event["n"] for event in events if event["lane"] == lane] for lane in LANES} == expected
        assert not first.log("serve.part_failed") + second.log("serve.part_failed")


def test_a_changed_worker_finishes_its_send_before_its_successor_starts_and_others_stay():
    with Site() as site:
        other = "{name: crm, types: [other], exec: {command: [cat]}}"
        site.configure(f"{site.erp('old')}, {other}", source=", timeout_ms: 600000, lease_ms: 900000")
        service = site.start()
        site.receiver.gate.clear()
        site.send(1, 1)
        site.send(1, 2)
        service.until(lambda: site.receiver.got and service.states()["worker/billing/crm"] == "running")
        since = service.parts()["worker/billing/crm"]["since"]
        site.configure(f"{site.erp('new', types='invoice.issued')}, {other}", source=", timeout_ms: 600000, lease_ms: 900000")
        assert service.reload()
        service.until(lambda: [part["state"] for part in service.status("/statusz").json()["parts"] if part["name"] == "worker/billing/erp"] == [
            "stopping", "starting"])
        site.receiver.gate.set()
        service.until(lambda: len(site.receiver.got) == 2)
        assert site.receiver.got == [("/old", 1, 1, SECRET), ("/new", 1, 2, SECRET)]
        assert site.routes() == [("invoice.issued", "erp"), ("other", "crm")]
        assert service.parts()["worker/billing/crm"]["since"] == since


def test_a_bad_file_is_refused_and_a_rotated_secret_and_a_new_source_are_taken():
    with Site() as site:
        api = ", api: {port: 0, allow: [127.0.0.1]}, access: {keys: [dev.pem.pub]}"
        site.configure(site.erp(), serve=api)
        site.run("init")
        token = site.run("token", "issue", "dev.pem").out.strip()
        service = site.start()
        for bad in ({"destinations": "{"}, {"destinations": site.erp("b").replace("erp.secret", "gone")},
                    {"destinations": site.erp("b"), "store": "sqlite:other.db"}, {"destinations": site.erp("b"), "serve": api.replace("dev", "gone")}):
            site.configure(**{"serve": api, **bad})
            assert not service.reload()
        assert service.metric("trilha_reload_refused") == 1
        site.send(1, 1)
        service.until(lambda: site.receiver.got)
        rotated = "whsec_" + base64.b64encode(b"r" * 32).decode()
        site.receiver.secrets.append(rotated)
        site.secret(rotated)
        site.configure(site.erp(), serve=api + ", limits: {workers: 3}", sources=f", {{name: shop, store: '{site.url}', schema: shop}}")
        assert service.get("/api/v1/outbox/shop/status", token=token).status == 404
        assert service.reload()
        service.until(lambda: len([entry for entry in service.log("serve.part_started") if entry["part"] == "worker/billing/erp"]) == 2)
        site.send(1, 2)
        service.until(lambda: len(site.receiver.got) == 2 and service.get("/api/v1/outbox/shop/status", token=token).status == 200)
        assert site.receiver.got == [("/a", 1, 1, SECRET), ("/a", 1, 2, rotated)]
        service.until(lambda: service.metric('trilha_outbox_up{source="shop"}') is not None and service.metric("trilha_reload_refused") == 0)
        assert [entry["setting"] for entry in service.log("serve.restart_needed")] == ["serve.limits.workers"]


def test_a_reload_monitors_a_new_source_on_the_thread_that_it_has():
    """A thread that had to be started again could be refused by the system."""
    with Site() as site:
        site.configure()
        service = site.start()

        def threads_once_monitored(source):
            service.until(lambda: service.metric(f'trilha_outbox_up{{source="{source}"}}') == 1)
            return set(os.listdir(f"/proc/{service.process.pid}/task"))

        site.run("outbox", "install", "--store", site.url, "--schema", "shop")
        first = threads_once_monitored("billing")
        assert service.reload()
        lasting = first & threads_once_monitored("billing")
        site.configure(sources=f", {{name: shop, store: '{site.url}', schema: shop}}")
        assert service.reload()
        assert lasting <= threads_once_monitored("shop")


@tap.only_if(KIND == "postgresql")
def test_a_reload_takes_a_new_password_when_the_old_one_is_already_refused() -> None:
    with Site() as site:
        owner, role = site.url, site.database.name + "_login"
        postgres.query(owner, f"CREATE ROLE {role} LOGIN SUPERUSER PASSWORD 'S3CRET0'")
        site.callback(postgres.query, owner, f"REASSIGN OWNED BY {role} TO CURRENT_USER; DROP OWNED BY {role}; DROP ROLE {role}")

        def configure(password: str, suffix: str = "") -> None:
            site.url = f"postgresql://{role}:{password}@{owner.partition('@')[2]}{suffix}"
            site.configure(f"{site.erp()}, {{name: log, types: ['*'], log: {{}}}}", ledger(0))
            site.url = owner

        configure("S3CRET0")
        service = site.start()
        site.register_type("invoice.issued")
        for n in (1, 2):
            postgres.query(owner, f"ALTER ROLE {role} PASSWORD 'S3CRET{n}'")
            postgres.query(owner, f"SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = '{role}'")
            configure(f"S3CRET{n}")
            assert service.reload(), service.log("serve.reload_failed")
            site.send(n, n)
            service.until(lambda n=n: n in site.receiver.lanes() and n in [event["payload"]["n"] for event in site.lines("ledger")])
        configure("S3CRET3", "_other")
        assert not service.reload()
        assert not service.log("serve.restart_needed") and "S3CRET" not in (site.folder.path / "serve1.log").read_text()


if __name__ == "__main__":
    tap.run(globals())
