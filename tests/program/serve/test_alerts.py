# serve: the program that is told when an alert begins and ends.
from clinic import SAY
from support import tap
from support.outboxes import Outbox, at_its_quota
from support.postgres_store import change
from support.server import KIND, Server
from support.stores import order


def told(server):
    path = server.store.path / "told"
    return path.read_text(encoding="utf-8").splitlines() if path.exists() else []


def fail_some(server, count):
    assert server.store.ndjson([order(n) for n in range(count)]).status == 0
    server.store.run("consume", "--colony", "D-4", "--type", "pedido.criado", "--from", "start", "--once", "--each", "--shell", "exit 1")


def test_a_threshold_is_told_when_it_is_reached_and_when_it_is_left():
    with Server(dead_letters="{alert_at: 2}", alerts=SAY) as server:
        fail_some(server, 2)
        server.until(lambda: told(server) == ["dead_letters firing 2 2"])
        assert server.store.run("dlq", "reprocess", "--colony", "D-4", "--each", "--shell", "true").status == 0
        # One of the two may have been seen alone.
        server.until(lambda: told(server)[1:] in (["dead_letters resolved 0 2"], ["dead_letters resolved 1 2"]))
        server.until(lambda: [(line["alert"], line["state"]) for line in server.log("serve.alert_told")]
                     == [("dead_letters", "firing"), ("dead_letters", "resolved")])


def test_a_cursor_that_does_not_fit_the_log_alerts_until_it_is_repaired():
    def value(name):
        found = [line for line in server.status("/metrics").body.decode().splitlines() if line.startswith(name + "{")]
        return found[0].rsplit(" ", 1)[1] if found else None

    with Server(alerts=SAY) as server:
        fail_some(server, 1)
        server.until(lambda: value("trilha_consumer_cursor_valid") == "1")
        change(server.store, "UPDATE d4{.}consumer_offset SET last_sequence = 150")
        server.until(lambda: told(server) == ["cursor firing 1 1"])
        server.until(lambda: value("trilha_consumer_cursor_valid") == "0")  # another thread samples the metrics
        assert value("trilha_consumer_lag_events") is None
        assert value("trilha_consumer_handler_running_seconds") == "0"
        assert server.store.run("consumers", "repair", "--colony", "D-4", "--reason", "test").status == 0
        server.until(lambda: told(server)[1:] == ["cursor resolved 0 1"])


def test_a_command_that_fails_is_told_and_one_that_hangs_holds_nothing_up():
    with Server(dead_letters="{alert_at: 1}", alerts="{command: [/nowhere/at-all]}") as server:
        fail_some(server, 1)
        server.until(lambda: server.log("serve.alert_failed"))
        assert "cannot run /nowhere/at-all: No such file" in server.log("serve.alert_failed")[0]["error"]
        assert server.get("/api/events").status == 200
        server.stop()
        server.settings["alerts"] = "{command: [/bin/sh, -c, 'touch hangs; while :; do sleep 1; done']}"
        server.configure()
        server.start()
        server.until(lambda: (server.store.path / "hangs").exists())
        assert server.get("/api/events").status == 200 and server.status("/readyz").status == 200
        assert server.stop() == 0


def test_a_destination_that_is_down_is_shown_and_alerts_until_it_accepts_a_probe():
    with Server(alerts=SAY) as server:
        outbox = Outbox(server)
        outbox.say_for_many(5)
        outbox.work("--exec", "sh", "-c", "exit 75")
        server.until(lambda: told(server) == ["outbox_outage firing 1 1"], seconds=60)
        server.until(lambda: outbox.metric("outbox_breaker_open", ',destination="erp"') == 1, seconds=60)
        assert {"name": "breaker_open", "of": "erp", "value": 1} in server.status("/statusz").json()["outboxes"][0]["gauges"]
        breaker, = server.get("/api/v1/outbox/billing/breakers").json()["linhas"]
        assert (breaker["state"], breaker["error_code"]) == ("open", "COMMAND_FAILED"), breaker
        assert server.call("POST", "/api/v1/outbox/billing/probe", body={"destination": "erp"}).json() == {"destination": "erp", "asked": True}
        assert server.call("POST", "/api/v1/outbox/billing/probe", body={"destination": "nobody"}).status == 404
        outbox.work()
        server.until(lambda: told(server)[1:] == ["outbox_outage resolved 0 1"], seconds=60)


def test_a_lane_that_has_long_waited_for_a_kafka_topic_alerts_although_no_breaker_is_open():
    with Server(alerts=SAY) as server:
        outbox = Outbox(server)
        outbox.say("acme", "waits")
        trigger, age, failure = (("never_changed ON {p}outbox_message", "created_at = created_at - interval '1 hour'", "failed_at = now()")
                                 if KIND == "postgresql" else ("no_update", "created_us = created_us - 3600000000", "failed_us = 1"))
        outbox.ask("DROP TRIGGER " + ("" if KIND == "postgresql" else "{p}") + "outbox_message_" + trigger)
        outbox.ask("UPDATE {p}outbox_message SET " + age)
        outbox.ask("UPDATE {p}outbox_lane SET error_code = 'KAFKA_TOPIC_MISSING', " + failure)
        outbox.pretend_worker()
        server.until(lambda: told(server) == ["outbox_outage firing 1 1"], seconds=60)
        outbox.work()
        server.until(lambda: told(server)[1:] == ["outbox_outage resolved 0 1"], seconds=60)


def test_a_dead_letter_of_an_outbox_is_told_until_somebody_mends_it():
    with Server(alerts=SAY) as server:
        outbox = Outbox(server)
        message = outbox.say("acme", "refused")
        outbox.work()
        server.until(lambda: told(server) == ["outbox_dead firing 1 1"], seconds=60)
        discard = server.store.run("outbox", "discard", message, "--store", outbox.url, "--schema", "billing", "--destination", "erp",
                                   "--reason", "refused for good", "--override")
        assert discard.status == 0, discard
        server.until(lambda: told(server)[1:] == ["outbox_dead resolved 0 1"], seconds=60)


def test_a_tenant_that_stays_at_its_quota_is_told():
    with Server(alerts=SAY.replace("']}", "'], quota_ms: 1000}")) as server:
        outbox = Outbox(server)
        at_its_quota(server, outbox, lambda: server.until(lambda: told(server) == ["outbox_quota firing 1 1"], seconds=60))
        server.until(lambda: told(server)[1:] == ["outbox_quota resolved 0 1"], seconds=90)


def test_an_outbox_that_is_away_is_told():
    with Server(alerts=SAY) as server:
        server.stop()
        server.settings["sources"] = f"[{{name: billing, store: 'sqlite:{server.store.path}/nowhere/app.db'}}]"
        server.configure()
        server.start()
        server.until(lambda: told(server) == ["outbox firing 1 1"], seconds=90)
        (server.store.path / "nowhere").mkdir()
        installed = server.store.run("outbox", "install", "--store", f"sqlite:{server.store.path}/nowhere/app.db")
        assert installed.status == 0, installed
        server.until(lambda: told(server)[1:] == ["outbox resolved 0 1"], seconds=90)


def a_store_that_is_gone_is_told_without_it():
    with Server(alerts=SAY) as server:
        server.until(lambda: server.status("/readyz").status == 200)
        with server.unreachable():
            server.until(lambda: told(server)[-1:] == ["store firing 1 1"])
        server.until(lambda: told(server)[-1] == "store resolved 0 1")


if KIND == "postgresql":
    test_a_store_that_is_gone_is_told_without_it = a_store_that_is_gone_is_told_without_it


if __name__ == "__main__":
    tap.run(globals())
