# failover: running processes report what an asynchronous failover lost, and stay away from the former primary.
"""The first three cases share one pair and run in order. Arguments: the program, and the application built from service.c."""
import functools
import json
import os
import re
import sys
import urllib.request

from support import postgres, program, tap, wait_until
from support.forwarder import Forwarder
from support.pair import CLEANUP, ENQUEUE, Application, Pair
from support.postgres_store import PostgresStore

SERVICE = os.path.abspath(sys.argv[2])
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Scene:
    def __init__(self):
        self.pair = Pair()
        self.store = CLEANUP.enter_context(PostgresStore(self.pair.both()))
        for words in (("outbox", "install", "-S", "billing"), ("outbox", "route", "*", "bus", "-S", "billing"),
                      ("outbox", "install", "-S", "sales"), ("outbox", "route", "pedido.*", "log", "-S", "sales")):
            assert self.store.run(*words).status == 0
        assert self.store.run("outbox", "install", "-S", "quiet").status == 0
        assert self.store.run("outbox", "route", "*", "bus", "-S", "quiet").status == 0
        self.early, self.late, self.idle = (Application(SERVICE, "publish", self.pair.both()) for _ in range(3))
        self.address = Forwarder(self.pair.port("a"))
        self.switched = Application(SERVICE, "publish", self.pair.url(f"127.0.0.1:{self.address.port}"))
        self.pooler = self.pair.pooler(self.address.port)
        self.pooled = Application(SERVICE, "publish", self.pooler)

    def start(self, name, *words):
        process = self.store.start(*words, stderr=name)
        CLEANUP.callback(process.communicate)
        CLEANUP.callback(process.kill)
        return process

    def log(self, name):
        return (self.store.path / name).read_text()

    def findings(self, url):
        outcome = self.store.run("doctor", "--json", "--store", url)
        return [json.loads(line) for line in outcome.out.splitlines()]


scene = functools.cache(Scene)


def test_status_and_doctor_read_on_a_standby():
    s = scene()
    url = s.pair.direct("b")
    wait_until(lambda: s.store.run("outbox", "routes", "-S", "billing", "--store", url).out.count("bus") == 1, "the standby answers")
    for words in (("restore", "status"), ("outbox", "status", "-S", "billing"), ("events", "list")):
        outcome = s.store.run(*words, "--store", url)
        assert outcome.status == 0, outcome
    findings = s.findings(url)
    assert any("is a standby" in f["text"] for f in findings) and not [f for f in findings if "STORE_" in f["text"]], findings
    assert "STORE_READ_ONLY" in s.store.run("outbox", "route", "x", "bus", "-S", "billing", "--store", url).err


def test_each_process_reports_the_range_that_it_lost():
    s = scene()
    s.store.write("trilha.yaml", json.dumps({"serve": {"status": {"port": 0}}, "destinations": [{"name": "log", "types": ["pedido.*"], "log": {}}],
                                             "sources": [{"name": "sales", "store": s.pair.both(), "schema": "sales"}]}))
    serve = s.start("serve", "serve")
    [port] = re.findall(r"port (\d+)", serve.stdout.readline().decode() or sys.exit(s.log("serve")))
    (s.store.path / "trilha.yaml").unlink()
    s.start("worker", "worker", "run", "-S", "billing", "-d", "bus", "--bus")

    s.start("quiet", "worker", "run", "-S", "quiet", "-d", "bus", "--bus")
    wait_until(lambda: s.pair.sql("SELECT FROM quiet.outbox_worker"), "the worker runs")

    def relay(schema, key):
        s.pair.sql(ENQUEUE.format(kind="pedido.criado", key=key).replace("billing.", f"{schema}."))
        wait_until(lambda: s.pair.sql(f"SELECT FROM core.event_log WHERE aggregate_key = '{key}'") and not s.pair.sql(f"SELECT FROM {schema}.outbox_lane"), key)

    def status():
        with HTTP.open(f"http://127.0.0.1:{port}/statusz", timeout=program.TIMEOUT_S) as answer:
            return json.load(answer)

    assert [s.early.ask("kept"), s.late.ask("kept")] == ["ok", "ok"]
    s.pair.cut_standby()
    assert {s.late.ask("lost") for _ in range(3)} == {"ok"}
    relay("sales", "lost by serve")
    relay("billing", "lost by the worker")
    assert "lost_events" not in status()
    assert [s.switched.ask("lost"), s.pooled.ask("lost")] == ["ok", "ok"]
    s.pair.do("kill", "a")
    s.address.server_port = s.pair.port("b")  # the address moves before the promotion, which the session survives
    wait_until(lambda: s.switched.ask("early") == "STORE_READ_ONLY", "the standby answers")
    s.pair.fail_over()
    assert s.switched.ask("new") == "ok" and s.switched.ask("lost?") == "8-8"
    wait_until(lambda: s.pooled.ask("new") == "ok", "the pooler has moved")
    assert s.pooled.ask("lost?") == "9-9"

    wait_until(lambda: s.early.ask("new") == "ok", "publishing goes on")
    assert s.early.ask("lost?") == "0-0"
    assert s.late.ask("new") == "ok" and s.late.ask("lost?") == "3-5"
    relay("sales", "new for serve")
    relay("billing", "new for the worker")
    assert status().get("lost_events") == {"first_sequence": "6", "last_sequence": "6"}, s.log("serve")
    assert "postgres.events_lost" in s.log("worker") and "postgres.timeline_changed" in s.log("worker"), s.log("worker")


def test_a_running_handle_refuses_the_former_primary_and_doctor_finds_it():
    s = scene()
    assert any(f["level"] == "warning" and "of the hosts cannot be reached" in f["text"] for f in s.findings(s.pair.both()))
    s.pair.resume("a")
    assert any(f["level"] == "problem" and "2 hosts accept writes" in f["text"] for f in s.findings(s.pair.both()))
    assert s.idle.ask("idle") == "ok" and s.pair.sql("SELECT FROM core.event_log WHERE payload->>'pedido' = 'idle'")
    s.pair.sql(ENQUEUE.format(kind="pedido.criado", key="quiet").replace("billing.", "quiet."))
    wait_until(lambda: not s.pair.sql("SELECT FROM quiet.outbox_lane"), "the message is settled")
    assert s.pair.sql("SELECT FROM core.event_log WHERE aggregate_key = 'quiet'")  # its log's handle slept through the failover
    s.pair.do("kill", "b")
    assert {s.late.ask("misplaced") for _ in range(3)} == {"STORE_UNAVAILABLE"}
    assert not postgres.query(s.pair.direct("a"), "SELECT FROM core.event_log WHERE payload->>'pedido' = 'misplaced'")
    s.address.server_port = s.pair.port("a")
    wait_until(lambda: s.store.run("events", "list", "--store", s.pooler).status == 0, "the pooler has moved")
    assert "ok" not in {s.pooled.ask("behind the pooler") for _ in range(3)}
    s.pair.resume("b")
    wait_until(lambda: s.late.ask("new") == "ok", "publishing goes on")


def effects_after_losing_them(messages):
    """The standby has the lane's lease. It lacks the reaction's commit, and is promoted while the relay settles."""
    pair = Pair()
    store = CLEANUP.enter_context(PostgresStore(pair.both()))
    for words in (("install",), ("route", "*", "reaction")):
        assert store.run("outbox", *words, "-S", "billing").status == 0
    pair.sql("CREATE TABLE effect (key text PRIMARY KEY)")
    for _ in range(messages):
        pair.sql(ENQUEUE.format(kind="pedido.criado", key="lost"))
    blockers = {table: Application("psql", "-XqtA", pair.direct("a")) for table in ("effect", "billing.outbox_delivery")}
    for table, session in blockers.items():
        assert session.ask(f"BEGIN; LOCK TABLE {table} IN SHARE MODE; SELECT 'locked';") == "locked"

    def waits_for(table):
        return pair.sql(f"SELECT FROM pg_locks WHERE NOT granted AND relation = '{table}'::regclass")

    Application(SERVICE, "react", pair.both())
    wait_until(lambda: waits_for("effect"), "the reaction runs")
    pair.cut_standby()
    blockers["effect"].close()
    wait_until(lambda: waits_for("billing.outbox_delivery"), "the relay settles")
    assert pair.sql("SELECT key FROM effect") == [("lost",)]
    pair.do("promote", "b")
    assert postgres.query(pair.direct("b"), "SELECT state, (SELECT count(*) FROM effect) FROM billing.outbox_lane") == [("L", "0")]
    pair.do("kill", "a")
    pair.primary = "b"
    wait_until(lambda: pair.sql("SELECT FROM billing.outbox_delivery"), "the first message is settled")
    return pair.sql("SELECT key FROM effect")


def test_a_repeated_settlement_confirms_no_lost_effect():
    assert effects_after_losing_them(1) == [("lost",)]


def test_neither_does_one_that_also_stores_a_failure():
    """The second message's effect violates the primary key."""
    assert effects_after_losing_them(2) == [("lost",)]


def test_a_reaction_commits_no_effect_of_a_message_that_was_lost_while_it_waited():
    pair = Pair()
    store = CLEANUP.enter_context(PostgresStore(pair.both()))
    for words in (("install",), ("route", "*", "reaction")):
        assert store.run("outbox", *words, "-S", "billing").status == 0
    pair.sql("SET LOCAL synchronous_commit = remote_apply; CREATE TABLE effect (key text PRIMARY KEY)")
    pair.cut_standby()
    pair.sql(";".join(ENQUEUE.format(kind="pedido.criado", key=key) for key in ("slow", *"abcde")))
    assert Application(SERVICE, "react", pair.both()).answer() == "sleeping"
    assert int(pair.sql("SELECT count(*) FROM billing.outbox_lane WHERE state = 'L'")[0][0]) > 1
    pair.do("promote", "b")
    pair.do("kill", "a")
    pair.primary = "b"
    pair.sql(ENQUEUE.format(kind="pedido.criado", key="later"))
    wait_until(lambda: not pair.sql("SELECT FROM billing.outbox_lane"), "the later message is settled")
    assert pair.sql("SELECT key FROM effect") == [("later",)]


with CLEANUP:
    tap.run(globals())
