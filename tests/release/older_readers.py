# release: released processes that keep running while the log is upgraded and archived. test_rolling.py runs it, because it builds the release.
import os
import signal

from release import scenario
from release.deployment import OUTBOX, TIMEOUT_S, Deployment, Server, records
from support import wait_until

READS = ("/api/events", "/api/events?tipo=order.placed", "/api/events?origem=nobody", "/api/v1/dead-letters")
ARCHIVE = ("archive", "run", "--to", "cold", "--before", "2999-01-01", "--yes")
CONSUME = ("consume", "--colony", "late", "--type", "order.placed", "--from", "start", "--each", "--shell")


def orders(text):
    return [event["payload"]["order"] for event in records(text)]


def upgrade_beside(site, released):
    """Starts a server and a consumer of 0.1.0, and then upgrades the log."""
    site.load_fixture()
    server = Server(site, released)
    consumer = site.start("consumer", *CONSUME, "cat >>handled", role="writer", program=released)
    wait_until(lambda: "unread" in orders(site.read("handled")), "the consumer has caught up")
    site.run("init")
    return server, consumer


def assert_the_consumer_skipped_nothing(site):
    site.execute("UPDATE {core}consumer_lease SET expires_at = now() - interval '1 hour'")
    site.run(*CONSUME, "cat >>handled", "--once", role="writer")
    assert list(dict.fromkeys(orders(site.read("handled")))) == orders(site.run("events", "replay").stdout)


def on_sqlite(program, released):
    with Deployment("sqlite", program) as site:
        server, consumer = upgrade_beside(site, released)
        current = Server(site)
        for process in (consumer, server.process):
            assert "ARCHIVE_OLDER_PROGRAM" in site.run(*ARCHIVE, status=1).stderr
            assert site.json("archive", "list") == []
            process.terminate()
            process.wait(TIMEOUT_S)
        site.run("init")
        with site.connect() as application:  # once that is known, an application's own connection is no obstacle
            application.execute("SELECT count(*) FROM core_event_log").fetchall()
            site.run(*ARCHIVE)
        assert len(site.query("SELECT * FROM {core}event_log")) == 1 and current.call("GET", READS[0])[0] == 200
        assert "STORE_NEWER" in site.run("events", "replay", program=released, status=4).stderr


def on_postgresql(program, released):
    with Deployment("postgresql", program) as site:
        server, consumer = upgrade_beside(site, released)
        reads = (*READS, "/api/events/" + site.query("SELECT event_id FROM {core}event_log ORDER BY sequence_number")[0]["event_id"])
        assert [server.call("GET", path)[0] for path in reads] == [200] * len(reads)

        def stop_between_transactions():
            consumer.send_signal(signal.SIGSTOP)
            os.waitpid(consumer.pid, os.WUNTRACED)
            if not site.query("SELECT 1 FROM pg_locks l JOIN pg_stat_activity a USING (pid) "
                              f"WHERE l.locktype <> 'advisory' AND a.usename = '{site.role('writer')}'"):
                return True
            consumer.send_signal(signal.SIGCONT)
            return False

        wait_until(stop_between_transactions, "the consumer is stopped")
        scenario.publish(site, scenario.order("archived unseen"), scenario.order("newest"))
        for change in (ARCHIVE, ("log", "partition", "--yes")):
            site.run(*change)
            answers = [server.call("GET", path) for path in reads]
            assert all(status == 503 for status, _ in answers), answers
            assert site.query("SELECT count(*) AS n FROM {core}event_log", role="reader") == [{"n": 1}]
        consumer.send_signal(signal.SIGCONT)
        assert consumer.wait(TIMEOUT_S) > 0 and "STORE_NEWER" in site.read("consumer.err"), site.read("consumer.err")
        assert "newest" not in orders(site.read("handled"))
        assert_the_consumer_skipped_nothing(site)


def when_ids_expire(store, program, released):
    """A server of 0.2.0 would skip events whose ids have expired."""
    with Deployment(store, program) as site:
        site.run("init", program=released)
        site.run("outbox", "install", *OUTBOX, program=released)
        site.grant_log_roles()
        for day in (1, 2, 3, 4):
            site.execute("INSERT INTO {core}event_log (event_id, tipo, origem, payload, criado_em) "
                         f"VALUES ('00000000-0000-0000-0000-00000000000{day}', 'order.placed', 'shop', '{{}}', '2024-01-0{day}T00:00:00.00Z')")
        site.run(*ARCHIVE, program=released)
        server = Server(site, released)
        site.run("init")
        reads = (READS[1], "/api/events/00000000-0000-0000-0000-000000000002")
        assert [server.call("GET", path)[0] for path in reads] == [200, 200], site.read("serve.err")
        if store == "sqlite":
            assert "may be Trilha 0.2.0" in site.run(*ARCHIVE, "--ids", "30d", status=1).stderr
            server.process.terminate()
            server.process.wait(TIMEOUT_S)
        site.run(*ARCHIVE, "--ids", "30d")
        assert len(site.query("SELECT * FROM {core}archived_event")) == 2
        assert store == "sqlite" or [server.call("GET", path)[0] for path in reads] == [503, 503]
        assert len(site.json("events", "replay", "--type", "order.placed", role="reader")) == site.json("events", "list", role="reader")[0]["total"] == 4
        site.run(*CONSUME, "cat >>handled", "--once", role="writer")
        assert len(site.read("handled").splitlines()) == 4
        site.run("dlq", "purge", "--resolved", "30d", "--yes", role="operator")
