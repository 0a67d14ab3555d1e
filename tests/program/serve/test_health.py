# serve: `doctor`, `status`, the overview, /statusz, the metrics and the alerts show the same findings, and each remedy works.
import concurrent.futures
import json
import shutil
import signal
import socket

from clinic import ON_POSTGRES, ON_SQLITE, SAY, Clinic, consumer, everywhere, kinds, login, overview, press, relevant
from support import postgres, tap, wait_until
from support.server import KIND, Server
from support.service import Site


def test_a_failing_part_and_a_refused_reload_reach_every_reader_of_every_instance():
    with Clinic() as site:
        site.configure(site.erp(), consumer("mailer", command="./mailer"))
        site.folder.write("mailer", "#!/no/such/interpreter\n")
        (site.folder.path / "mailer").chmod(0o755)
        site.run("init")
        site.register_type("order.paid")
        worker, api = site.start("--skip", "api"), site.start("--only", "api")
        failed = everywhere(site, api, "part_failed")["part_failed"]
        assert (failed["part"], failed["code"]) == ("consumer/mailer", "COMMAND_FAILED") and "mailer" in failed["cause"], failed
        assert f":{worker.process.pid}:" in failed["instance"] and len(overview(api)["instances"]) == 2
        assert failed["cause"] not in api.status("/statusz").body.decode() and "cause: " in site.run("status").out
        assert api.metric('trilha_health_state{state="broken"}') == 1
        assert api.metric('trilha_health_findings{level="problem",subject="log",check="service",kind="part_failed"}') == 1
        api.stop()
        assert [one["pid"] for one in site.status()["instances"]] == [worker.process.pid]

        site.folder.write("mailer", "#!/bin/sh\nexec cat >/dev/null\n")
        good = (site.folder.path / "trilha.yaml").read_text()
        api = site.start("--only", "api")
        site.folder.write("trilha.yaml", good + "consumerz: [a]\n")
        assert not worker.reload()
        assert "trilha.yaml:6:" in worker.log("serve.reload_failed")[0]["error"], worker.log("serve.reload_failed")
        refused = api.until(lambda: [f for f in overview(api)["findings"] if f["kind"] == "reload_refused"])[0]
        assert "trilha.yaml:6:" in refused["cause"] and "consumerz" in refused["cause"], refused
        site.folder.write("trilha.yaml", good)
        press(api, refused, "reload_instance", reason="corrected")
        everywhere(site, api)
        assert overview(api)["state"] == site.status()["state"] == "fine"
        assert "corrected" in site.run("audit", "list", "--json").out


def test_a_failing_part_raises_the_alert_health():
    with Clinic() as site:
        alerts, told = f", alerts: {SAY[:-1]}, health_ms: 1000}}", site.folder.path / "told"
        site.configure(site.erp(), serve=alerts)
        site.folder.write("mailer", "#!/no/such/interpreter\n")
        (site.folder.path / "mailer").chmod(0o755)
        told.touch()
        instance = site.start()
        site.register_type("order.paid")
        everywhere(site, instance)
        # Checks that have no result after a second raise it too, with their own count.
        wait_until(lambda: told.read_text().count("health firing") == told.read_text().count("health resolved"), told.read_text)
        earlier = told.read_text()
        site.configure(site.erp(), consumer("mailer", command="./mailer"), serve=alerts)
        assert instance.reload()
        wait_until(lambda: "health firing 1 1" in told.read_text().removeprefix(earlier), told.read_text)


def test_a_declared_consumer_that_does_not_run_is_found_and_the_reload_starts_it():
    with Clinic() as site:
        site.configure(site.erp())
        instance = site.start()
        site.register_type("order.paid")
        site.configure(site.erp() + ", " + site.erp().replace("erp,", "crm,"), consumer("mailer"))
        site.publish("order.paid")
        found = {f["kind"]: f for f in site.doctor()}
        assert found["consumer_not_running"]["level"] == found["no_route"]["level"] == "problem" and "from: start" in found["consumer_not_running"]["text"]
        assert site.status()["state"] == "broken" and "Nothing is stuck" not in site.run("status").out
        instance.until(lambda: kinds(overview(instance)["findings"]) == ["file_changed"])
        done = site.follow(found["consumer_not_running"])
        assert done.returncode == 0 and "reloaded" in done.stdout, done
        everywhere(site, instance)
        instance.stop()
        assert "no instance" in site.follow(found["consumer_not_running"]).stderr


def test_a_drained_worker_is_started_again_through_the_api():
    with Clinic() as site:
        site.configure(site.erp())
        instance = site.start()
        name = instance.until(lambda: instance.get("/api/v1/outbox/billing/workers").json()["linhas"])[0]["worker"]
        assert instance.call("POST", f"/api/v1/outbox/billing/workers/{name}/drain", body={"reason": "test"}).status == 200
        instance.until(lambda: instance.states()["worker/billing/erp"] == "ended")
        site.send(1, 1)
        stuck = everywhere(site, instance, "no_worker", "part_ended")["no_worker"]
        assert stuck["fix"] == "trilha serve --reload" == site.doctor("--source", "billing")[0]["fix"]
        path = stuck["actions"][0]["path"]
        assert instance.call("POST", path, body={"part": "worker/billing/crm", "reason": "r"}).json()["code"] == "PART_NOT_FOUND"
        assert instance.call("POST", "/api/v1/instances/gone/reload", body={"reason": "r"}).json()["code"] == "INSTANCE_NOT_FOUND"
        press(instance, stuck, "start_part", part=stuck["part"], reason="drained by mistake")
        instance.until(lambda: site.receiver.got)
        everywhere(site, instance)


def test_held_lanes_show_the_receivers_status_and_a_tenant_sees_only_its_own():
    with Clinic() as site:
        site.receiver.respond = lambda _: 401
        site.configure(site.erp(), access=", tenant_claim: tenant")
        tokens = {name: site.issue(*words) for name, words in (("none", ()), ("acme", ("--tenant", "acme")), ("other", ("--tenant", "other")))}
        site.token = site.issue("--tenant", "*")
        instance = site.start()
        for lane in range(8):
            site.send(lane, 1)
        held = everywhere(site, instance, "breaker_open")["breaker_open"]
        assert "401" in held["cause"] and held["count"] == 8 and "401" in site.folder.run("doctor").out and "401" in site.run("status").out
        own = instance.until(lambda: [view for view in [overview(instance, token=tokens["acme"])] if view["state"] == "broken"])[0]
        assert {f["tenant"] for f in own["findings"]} == {"acme"} and (own["log"], own["instances"]) == (None, [])
        assert [(f["code"], f["headline"]) for f in own["findings"]] == [(held["code"], "erp keeps failing (401)")], own
        assert " for invoice/" in own["findings"][0]["text"] and "invoice/" not in json.dumps(instance.status("/statusz").json())
        assert "destinations" not in own["sources"][0] and overview(instance, token=tokens["other"])["state"] == "fine"
        nobody = overview(instance, token=tokens["none"])
        assert (nobody["state"], kinds(nobody["findings"])) == ("unknown", ["no_tenant"]) and instance.log("serve.no_tenant")
        assert "Ao menos 8 mensagens esperam" in relevant(overview(instance, Accept_Language="pt-BR")["findings"])[0]["text"]
        press(instance, held, "probe", destination="erp")


def test_an_event_with_a_dead_letter_is_not_waiting():
    with Site() as site:
        site.configure()
        site.run("init")
        site.register_type("order.paid")

        def lag():
            row, = map(json.loads, site.run("consumers", "list", "--json").out.splitlines())
            return row["lag_events"]

        Clinic.publish(site, "order.paid")
        site.folder.run("consume", "--colony", "ledger", "--type", "order.paid", "--from", "start", "--once", "--each", "--exec", "false")
        assert lag() == 0
        site.run("dlq", "reprocess", "--colony", "ledger", "--each", "--exec", "true")
        assert lag() == 0
        Clinic.publish(site, "order.paid")
        assert lag() == 1


def test_a_stopped_consumer_is_one_finding_and_an_unused_destination_none():
    with Clinic() as site:
        site.configure()
        site.run("init")
        site.run("outbox", "install", "--source", "billing")
        for more in ((), ("--remove",)):
            site.run("outbox", "route", "*", "epr", "--source", "billing", *more)
        for name in "abc":
            site.register_type("order." + name)
        site.run("consume", "--colony", "old", *(word for name in "abc" for word in ("--type", "order." + name)), "--once", "--each", "--exec", "true")
        for name in "abc":
            site.publish("order." + name)
        stopped, = site.doctor()
        assert (stopped["kind"], stopped["count"], stopped["fix"].count("--type")) == ("consumer_stopped", 3, 3), stopped
        assert [action["name"] for action in stopped["actions"]] == ["retire_consumer"] and "consumers retire old" in stopped["text"]
        assert site.status()["destinations"] == []
        assert site.follow({"fix": stopped["fix"].replace("--exec PROGRAM", "--once --each --exec true")}).returncode == 0 and not site.doctor()


def test_a_killed_instance_is_unknown_until_another_runs():
    with Clinic() as site:
        site.configure()
        killed = site.start()
        killed.until(lambda: site.status()["instances"])
        killed.process.send_signal(signal.SIGKILL)
        killed.process.communicate()
        site.ask("UPDATE core.service_instance SET seen_at = now() - interval '1 minute'" if KIND == "postgresql" else
                 "UPDATE core_service_instance SET seen_us = seen_us - 60000000")
        assert kinds(site.status()["findings"]) == ["service_silent"] and "Cannot tell" in site.run("status").out
        everywhere(site, site.start())


def test_an_instance_that_runs_only_the_api_replaces_no_killed_worker():
    with Clinic() as site:
        site.configure(site.erp(), consumer("ledger"))
        site.run("init")
        site.register_type("order.paid")
        killed, api = site.start("--skip", "api"), site.start("--only", "api")
        api.until(lambda: len(site.status()["instances"]) == 2)
        killed.process.send_signal(signal.SIGKILL)
        killed.process.communicate()
        site.ask(("UPDATE core.service_instance SET seen_at = now() - interval '1 minute'" if KIND == "postgresql" else
                  "UPDATE core_service_instance SET seen_us = seen_us - 60000000") + f" WHERE instance LIKE '%:{killed.process.pid}:%'")
        site.folder.write("more.yaml", (site.folder.path / "trilha.yaml").read_text().replace("ledger", "mailer"))
        found = {f["kind"]: f for f in site.doctor("--config", "more.yaml")}
        assert f":{killed.process.pid}:" in found["service_silent"]["instance"], found
        assert found["consumer_not_running"]["fix"].endswith("trilha serve") and not found["consumer_not_running"]["actions"], found
        site.start("--skip", "api")
        everywhere(site, api)


@ON_SQLITE
def test_a_part_that_keeps_failing_after_some_seconds_stays_failing():
    with Clinic() as site, socket.create_server(("127.0.0.1", 0)) as mute:
        site.configure(sources=f", {{name: far, store: 'postgresql://a@127.0.0.1:{mute.getsockname()[1]}/a?connect_timeout=4', schema: far}}")
        instance = site.start()
        seen = []
        instance.until(lambda: seen.append(instance.parts()["setup/far"]) or seen[-1]["failures"] >= 3, 60)
        assert all(part["failing"] for part in seen if part["failures"] == 2), seen


@ON_SQLITE
def test_a_deleted_file_is_a_problem_for_every_reader_until_it_is_back():
    with Clinic() as site:
        handler = site.folder.path / "handler"
        handler.write_text("#!/bin/sh\ncat >/dev/null\n")
        handler.chmod(0o755)
        site.configure(consumers=consumer("ledger", "order.paid", "./handler"))
        site.run("init")
        site.register_type("order.paid")
        instance = site.start()
        instance.until(lambda: overview(instance)["state"] == "fine" and instance.parts()["consumer/ledger"]["state"] == "running")
        handler.rename(handler.with_name("away"))
        instance.until(lambda: "file_missing" in kinds(overview(instance)["findings"]))
        assert overview(instance)["state"] == "broken"
        handler.with_name("away").rename(handler)
        instance.until(lambda: overview(instance)["state"] == "fine")


@ON_SQLITE
def test_a_consumer_with_a_name_and_a_pattern_runs_with_a_warning():
    with Clinic() as site:
        site.configure(consumers=consumer("ledger", "order.paid, 'invoice.*'", "sh, -c, 'cat >>got'"))
        site.run("config", "check")
        site.run("init")
        site.register_type("order.paid")
        instance = site.start()
        site.publish("order.paid")
        instance.until(lambda: site.lines("got"))
        assert set(kinds(site.doctor())) == {"type_unknown"}


@ON_SQLITE
def test_fifty_healthy_sources_raise_no_alarm():
    with Clinic() as site:
        site.configure(site.erp(), sources="".join(f", {{name: s{n}, store: 'sqlite:s{n}.db'}}" for n in range(49)))
        site.run("outbox", "install", "--source", "s0")
        for n in range(1, 49):
            shutil.copy(site.folder.path / "s0.db", site.folder.path / f"s{n}.db")
        instance = site.start()
        instance.until(lambda: overview(instance)["state"] == "fine")
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            views = list(pool.map(lambda _: overview(instance), range(40)))
        assert all(view["state"] == "fine" and not relevant(view["findings"]) and len(view["sources"]) == 50 for view in views), [v["findings"] for v in views]
        assert views[0]["sources"][7]["destinations"][0]["destination"] == "erp"


@ON_POSTGRES
def test_a_reader_sees_what_the_owner_sees_and_a_check_that_may_not_run_is_unknown():
    with Clinic() as site, login(site) as (name, url):
        site.configure(site.erp())
        site.start().stop()
        site.send(1, 1)
        site.folder.write("other.yaml", (site.folder.path / "trilha.yaml").read_text().replace(site.url, url))
        site.run("grant", name, "--duty", "reader")
        site.run("outbox", "grant", name, "--duty", "relay", "--source", "billing")
        blind = site.status("--config", "other.yaml")
        assert blind["state"] == "unknown" and "Cannot tell" in site.run("status", "--config", "other.yaml").out
        denied = relevant(blind["findings"])[0]
        assert site.follow({"fix": denied["fix"].replace("LOGIN", name).replace("other.yaml", "trilha.yaml")}).returncode == 0
        site.run("outbox", "revoke", name, "--duty", "relay", "--source", "billing")
        seen = site.status("--config", "other.yaml")
        assert kinds(seen["findings"]) == kinds(site.status()["findings"]) == ["no_worker"] and seen["problems"] == 1, seen


@ON_POSTGRES
def test_a_service_that_lacks_a_privilege_shows_the_servers_reason_and_the_owners_command():
    with Clinic() as site, login(site) as (name, url):
        site.configure(site.erp(types="'invoice.*', 'order.*'"), consumer("ledger"))
        site.run("init")
        site.register_type("order.paid")
        assert kinds(f for f in site.status()["findings"] if f["source"] and f["level"] == "problem") == ["not_installed"]
        site.run("outbox", "install", "--source", "billing")
        site.run("outbox", "route", "invoice.*", "erp", "--source", "billing")
        site.run("grant", name, "--duty", "operator")
        site.run("outbox", "grant", name, "--duty", "operator", "--source", "billing")
        site.folder.write("own.yaml", (site.folder.path / "trilha.yaml").read_text().replace(site.url, url).replace("migrate: true, ", ""))
        instance = site.start("--config", "own.yaml")
        instance.until(lambda: kinds(overview(instance)["findings"]) == ["no_route"] + 3 * ["part_failed"])
        for finding in relevant(overview(instance)["findings"]):
            assert finding["kind"] == "no_route" or "permission denied" in finding["cause"], finding
            if finding["part"] != "setup/billing":
                done = site.follow({"fix": finding["fix"].replace("LOGIN", name).replace("own.yaml", "trilha.yaml")})
                assert done.returncode == 0 and not finding["actions"], (finding, done)
        assert instance.reload()
        everywhere(site, instance)
        instance.stop()


@ON_POSTGRES
def test_a_read_only_database_and_a_full_server_are_named():
    with Clinic() as site:
        site.configure()
        instance = site.start()
        with login(site, "CONNECTION LIMIT 0") as (_, url):
            refused = site.folder.run("publish", "--store", url, "--type", "a.b", "--origin", "shop", stdin="{}")
            assert "STORE_CONNECTIONS" in refused.err and "max_connections" in refused.err, refused
        postgres.query(site.url, f"ALTER DATABASE {site.database.name} SET default_transaction_read_only = on")
        finding = everywhere(site, instance, "read_only")["read_only"]
        postgres.disconnect(site.url)
        for statement in finding["fix"].split(" -c ")[1:]:
            postgres.query(site.url, statement.strip("'"))
        assert not site.doctor()


@ON_POSTGRES
def test_an_unreachable_log_is_broken_with_the_servers_reason_and_without_its_address():
    with Server() as server, server.unreachable():
        finding = server.until(lambda: [f for f in overview(server)["findings"] if "not currently accepting" in (f["cause"] or "")])[0]
        assert (finding["kind"], finding["level"]) == ("unreachable", "problem") and "connection to server" not in json.dumps(overview(server))


@ON_SQLITE
def test_config_check_refuses_what_serve_cannot_run():
    def hook(name, host, more=""):
        return f"{{name: {name}, types: ['*'], webhook: {{url: 'http://{host}:1/'{more}}}}}"

    source = "sources: [{name: billing, store: 'sqlite:app.db'}]\n"
    many = ", ".join(f"{{name: d{n}, types: ['*'], exec: {{command: ['true']}}}}" for n in range(64))
    keys = "access: {keys: [dev.pem.pub]}"
    refused_at_start = {"serve: {api: {allow: [127.0.0.1]}}": "needs a key",
                        f"serve: {{{keys}, api: {{allow: [127.0.0.1/99]}}}}": "serve.api.allow",
                        f"serve: {{{keys}, api: {{address: '1.2.3'}}}}": "address",
                        f"serve: {{{keys}, api: {{port: 9464}}}}": "both 9464",
                        f"serve: {{{keys}, api: {{certificate: dev.pem.pub, certificate_key: dev.pem}}}}": "certificate",
                        "serve: {access: {keys: [dev.pem.pub], algorithms: [RS256]}}": "algorithms",
                        f"store: 'sqlite::memory:'\nserve: {{{keys}}}": "in-memory"}
    failing_parts = {source + f"destinations: [{hook('erp', host)}]": "allow_networks" for host in ("127.0.0.1", "[::1]", "localhost", "0x7f.1")}
    failing_parts |= {source + f"destinations: [{many}]": "at most 63", f"consumers: [{consumer('a', repr('invoice.*'))}]": "not patterns",
                      "sources: [{name: billing, store: 'sqlite::memory:'}]": "in-memory", "keyring: 'file:dev.pem'": "keyring"}
    with Clinic() as site:
        for text, cause in (refused_at_start | failing_parts).items():
            site.folder.write("trilha.yaml", text + "\n")
            done = site.folder.run("config", "check")
            assert done.status == 3 and cause in done.err, (text, done)
            if text in refused_at_start:
                assert cause in site.folder.run("serve").err and not (site.folder.path / "trilha.db").exists(), text
        for text in ("store: 'sqlite:app.db'", source + f"destinations: [{hook('erp', '127.0.0.1', ', allow_networks: [127.0.0.1]')}]"):
            site.folder.write("trilha.yaml", text + "\n")
            site.run("config", "check")


if __name__ == "__main__":
    tap.run(globals())
