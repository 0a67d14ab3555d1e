# lifecycle: `trilha outbox route --from` gives a new destination the stored messages.
import signal
from datetime import UTC, datetime, timedelta

from support import tap
from support.lifecycle import Database
from support.restores import BILLING, PURGE, Scene, deliver, lanes

ROUTE = ("outbox", "route", *BILLING, "pedido.*", "erp")


def routes(app: Database) -> str:
    return app.run("outbox", "routes", *BILLING, "--json").out


def test_an_ordered_inbox_gets_the_stored_messages_once_and_a_second_run_changes_nothing() -> None:
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install("ledger")
        app.enqueue("a1", "a2", "a3")
        app.sql("""UPDATE {p}outbox_message SET payload = '{"trilha_apagado":{}}' WHERE aggregate_sequence = 2""")
        first = app.run(*ROUTE, "--from", "start")
        assert first.out == "pedido.* goes to erp\nstored messages found for erp: 2\n", first
        assert "erased messages that are left out: 1" in first.err and "purged" not in first.err
        app.enqueue("a4")
        deliver(app, *receiver.worker)
        assert "--from is ignored" in app.run(*ROUTE, "--from", "start").err
        deliver(app, *receiver.worker)
        assert receiver.names() == ["a1", "a3", "a4"]


def test_a_worker_finishes_what_a_killed_command_began() -> None:
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install("ledger")
        stored = [f"a{n}" for n in range(120)]
        app.enqueue(*stored)
        app.run(*ROUTE, "--from", "start", status=-signal.SIGKILL, TRILHA_FAULT="outbox.backfill.stepped=kill:2")
        app.enqueue("new")
        status = app.run("outbox", "status", *BILLING)
        assert "BACKFILL_RUNNING" in status.out and "from the past" in status.err, status
        assert [lane["held"] for lane in lanes(app) if lane["destination"] == "erp"] == ["BACKFILL_RUNNING"]
        deliver(app, *receiver.worker)
        assert receiver.names() == [*stored, "new"]
        assert "from the past" not in app.run("outbox", "status", *BILLING).err


def test_a_time_leaves_out_older_messages_and_a_purge_is_reported() -> None:
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install()
        app.enqueue("a1")
        deliver(app, *receiver.worker)
        app.run(*PURGE, "--messages", "0s")
        app.enqueue("a2")
        late = app.run("outbox", "route", *BILLING, "*", "late", "--from", (datetime.now(UTC) + timedelta(seconds=10)).isoformat())
        assert "found for late: 0" in late.out and "purged" not in late.err, late
        early = app.run("outbox", "route", *BILLING, "*", "early", "--from", "1d")
        assert "found for early: 1" in early.out and "may have been purged" in early.err, early


def test_a_refusal_changes_nothing() -> None:
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install()
        app.enqueue("a1")
        deliver(app, *receiver.worker)
        before = routes(app)
        refused = app.run(*ROUTE, "--from", "start", status=1)
        assert "BACKFILL_REFUSED" in refused.err and "new destination" in refused.err, refused
        assert "start" in app.run("outbox", "route", *BILLING, "*", "search", "--from", "soon", status=2).err
        assert "either" in app.run(*ROUTE, "--from", "start", "--remove", status=2).err
        assert routes(app) == before


if __name__ == "__main__":
    tap.run(globals())
