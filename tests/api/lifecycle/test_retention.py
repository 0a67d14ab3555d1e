# lifecycle: receipts, idle aggregates, inbox marks and destinations leave, and nothing repeats or is reused.
import contextlib
import hashlib
import json
import sqlite3

from support import postgres, program, tap, wait_until
from support.restores import BILLING, PURGE, Scene, deliver, install_release, lanes, new_id, on_postgresql
from support.stores import parsed

AGGREGATES = ("--messages", "0s", "--aggregates", "0s")
MARKS = ("--inbox", "0s", "--inbox-marks", "0s")
WHY = ("--reason", "test")
AGED = {"outbox_delivery": "delivered", "outbox_purged": "delivered", "outbox_aggregate": "last_created", "outbox_purge_queue": "at",
        "inbox_message": "accepted", "inbox_purged": "accepted"}


def age(database, days=1):
    for table, stem in AGED.items():
        column = stem + "_us" if database.is_sqlite else "at" if stem == "at" else stem + "_at"
        database.sql(f"UPDATE {{p}}{table} SET {column} = {column} - " + (str(days * 86400000000) if database.is_sqlite else f"interval '{days} days'"))


def purge(database, *words, verb="run"):
    command = PURGE if verb == "run" else ("purge", "plan", *BILLING, "--retry", "0s", "--restore", "0s")
    return {row["what"]: row["rows"] for row in parsed(database.run(*command, *words, "--json").out)}


def forget(database, *words):
    age(database)
    return purge(database, *(words or AGGREGATES))


def count(database, *tables):
    return [database.number("SELECT count(*) FROM {p}" + table) for table in tables]


def message_id(database, name):
    return database.sql(f"SELECT message_id FROM {{p}}outbox_message WHERE payload LIKE '%\"{name}\"%'")[0][0]


def consume(database, destination="erp", refuse=False):
    transport = ("--exec", "sh", "-c", "exit 65") if refuse else ("--stdout",)
    database.folder.run("worker", "run", *BILLING, "--destination", destination, "--once", *transport, TRILHA_STORE=database.url)


def sequences(receiver):
    return {name: sequence for name, _, sequence in receiver.booked()}


def test_an_aggregate_that_returns_is_accepted_whether_or_not_the_inbox_forgot_it():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install()
        app.enqueue("a1", "a2", "a3", key="a")
        app.enqueue("b1", key="b")
        app.enqueue("live1", key="live")
        deliver(app, *receiver.worker)
        age(app, 100)
        app.enqueue("live2", key="live")
        deliver(app, *receiver.worker)
        assert purge(app, "--messages", "30d") == {"messages": 5} and count(app, "outbox_aggregate") == [3], "aggregates stay by default"
        assert purge(app, "--messages", "30d", "--aggregates", "101d")["aggregates"] == 0
        for verb in ("plan", "run"):
            assert purge(app, "--messages", "30d", "--aggregates", "90d", "--batch", "1", verb=verb) == {"messages": 0, "aggregates": 2}
        assert count(app, "outbox_aggregate", "outbox_purged", "outbox_message") == [1, 0, 1]

        app.enqueue("a4", "a5", key="a")
        app.enqueue("live3", key="live")
        deliver(app, *receiver.worker)
        assert [sequences(receiver)[name] for name in ("a4", "a5", "live3")] == [4, 5, 3], "an aggregate that stayed has no gap"

        assert forget(app)["aggregates"] == 2
        assert forget(receiver.database, *MARKS) == {"inbox": 9, "inbox-marks": 3}
        assert count(receiver.database, "inbox_order", "inbox_purged") == [0, 0] and count(app, "outbox_aggregate", "outbox_delivery") == [0, 0]
        app.enqueue("b2", "b3", key="b")
        deliver(app, *receiver.worker)
        assert [sequences(receiver)[name] for name in ("b2", "b3")] == [6, 7] and lanes(app) == []
        assert len(receiver.names()) == len(set(receiver.names())) == 11


def test_an_inbox_that_forgot_too_early_holds_the_message_until_the_producer_purges_too():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install()
        app.enqueue("a1")
        deliver(app, *receiver.worker)
        age(receiver.database)
        said = receiver.database.run(*PURGE, *MARKS).err
        assert "recognises a repeated message id only" in said and "--aggregates" in said, said
        assert [("recognised_ms" in row) for row in parsed(receiver.database.run(*PURGE, *MARKS, "--messages", "0s", "--json").out)] == [False, True, True]
        age(app)
        app.enqueue("a2")
        deliver(app, *receiver.worker, "--attempts", "1")
        assert receiver.names() == ["a1"] and len(lanes(app)) == 1
        assert purge(app, "--messages", "1h", "--aggregates", "1h") == {"messages": 1, "aggregates": 0}
        if lanes(app)[0]["status"] == "DeadLettered":
            app.run("retry", message_id(app, "a2"), *BILLING, "--destination", "erp", *WHY)
        app.sql("DELETE FROM {p}outbox_breaker", "DELETE FROM {p}outbox_tenant_breaker")
        wait_until(lambda: deliver(app, *receiver.worker) and lanes(app) == [], "the delivery")
        assert sequences(receiver) == {"a1": 1, "a2": 2}


def test_an_inbox_keeps_the_marks_that_it_needs_and_still_finds_a_gap():
    with Scene() as scene:
        inbox, first, second = scene.app, new_id(), new_id()
        inbox.install()
        assert inbox.accept(first, 1, 0) == "new"
        age(inbox, 100)
        assert purge(inbox, "--inbox", "30d", "--inbox-marks", "101d") == {"inbox": 1, "inbox-marks": 0}
        assert inbox.accept(first, 1, 0) == "duplicate"
        assert inbox.accept(second, 2, 1) == "new"
        for verb in ("plan", "run"):
            assert purge(inbox, "--inbox", "30d", "--inbox-marks", "90d", verb=verb)["inbox-marks"] == 0, "a newer message was accepted"
        assert inbox.accept(first, 1, 0) == "duplicate"
        inbox.enqueue("own")
        assert forget(inbox, *MARKS)["inbox-marks"] == 0, "its own outbox still has the aggregate"
        consume(inbox)
        age(inbox)
        assert purge(inbox, *MARKS, verb="plan")["inbox-marks"] == 1
        assert purge(inbox, *AGGREGATES, *MARKS) == {"messages": 1, "inbox": 0, "aggregates": 1, "inbox-marks": 1}
        assert inbox.accept(new_id(), 9, 8) == "held"
        assert inbox.accept(new_id(), 8, 0) == "new"


def test_a_discarded_message_and_its_aggregate_leave_and_an_unsettled_one_stays():
    with Scene() as scene:
        app = scene.app
        app.install()
        app.enqueue("gone", key="a")
        app.enqueue("dead", "behind", key="b")
        consume(app, "erp", refuse=True)
        app.run("outbox", "discard", message_id(app, "gone"), *BILLING, "--destination", "erp", *WHY, "--reconciliation", "never arrived")
        assert purge(app, "--messages", "1h", "--aggregates", "1h") == {"messages": 0, "aggregates": 0}
        assert forget(app) == {"messages": 1, "aggregates": 1}
        assert count(app, "outbox_message", "outbox_aggregate", "outbox_purge_queue", "outbox_operation") == [2, 1, 0, 1]
        app.enqueue("back", key="a")
        assert app.sql("SELECT aggregate_sequence, status FROM {p}producer_outbox WHERE aggregate_key = 'a'") == [("2", "Pending")]


def test_receipts_leave_only_by_a_purge_and_only_after_their_message():
    with Scene() as scene:
        app = scene.app
        app.install()
        app.enqueue("a1", key="a")
        consume(app)
        app.enqueue("b1", key="b")
        for name in ("b1", "a1"):
            app.run("outbox", "applied", message_id(app, name), *BILLING, "--destination", "erp")
        age(app)
        assert purge(app, "--messages", "0s", "--receipts", "0s", verb="plan") == {"messages": 1, "receipts": 1}
        assert purge(app, "--messages", "0s", "--receipts", "1h") == {"messages": 1, "receipts": 0}
        assert purge(app, "--messages", "0s", "--receipts", "0s", "--batch", "1") == {"messages": 0, "receipts": 1}
        assert app.sql("SELECT message_id FROM {p}outbox_receipt") == [(message_id(app, "b1"),)]
        refusal = ""
        try:
            app.sql("DELETE FROM {p}outbox_receipt")
        except Exception as error:
            refusal = str(error)
        assert "insert-only" in refusal


def test_periods_that_do_not_fit_together_are_refused():
    with Scene() as scene:
        scene.app.install()
        for words, said in ((("--inbox", "1d", "--aggregates", "1d"), "aggregates go only after their messages"),
                            (("--messages", "2d", "--receipts", "1d"), "retention of receipts"),
                            (("--messages", "2d", "--aggregates", "1d"), "retention of aggregates"),
                            (("--inbox", "2d", "--inbox-marks", "1d"), "retention of inbox marks"),
                            (("--messages", "1d", "--aggregates", "3d", "--inbox", "1d", "--inbox-marks", "2d"), "259200000 ms")):
            assert said in scene.app.run(*PURGE, *words, status=2).err


def delay(database, name, key):
    if database.is_sqlite:
        database.sql(database.enqueue_sql(name, key=key).replace("outbox_enqueue (", "outbox_enqueue_delayed (delay_ms, ").replace("VALUES (", "VALUES (0, "))
    else:
        database.sql(database.enqueue_sql(name, key=key).replace("outbox_enqueue(", "outbox_enqueue_delayed(")[:-1] + ", now())")


def test_a_delayed_message_and_a_restored_producer_reuse_no_sequence():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install()
        app.enqueue("a1", "a2")
        deliver(app, *receiver.worker)
        delay(app, "late", "42")
        assert forget(app)["aggregates"] == 1
        wait_until(lambda: deliver(app, *receiver.worker) and "late" in receiver.names(), "the delayed message")
        assert sequences(receiver)["late"] == 3 and forget(app)["aggregates"] == 1
        restored = scene.backup()  # it has no aggregate, and is still no new outbox
        app.enqueue("a4")
        deliver(app, *receiver.worker)
        restored.enqueue("a5")
        deliver(restored, *receiver.worker)
        assert receiver.names()[-2:] == ["a4", "a5"]
        restored.restore("begin")
        age(restored)
        assert "restore finish" in restored.run(*PURGE, *AGGREGATES, status=1).err


def test_a_resend_and_a_comparison_report_that_aggregates_were_deleted():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install()
        app.enqueue("a1")
        deliver(app, *receiver.worker)
        long_ago, resend = ("--since", "2020-01-01T00:00:00Z"), ("outbox", "resend", *BILLING, "--destination", "erp")
        forget(app, "--messages", "0s")
        counts = json.loads(app.run(*resend, *long_ago, "--json").out)
        assert counts["purged"] == 1 and "incomplete" not in counts
        age(receiver.database)
        assert purge(app, "--messages", "0s", "--aggregates", "1h")["aggregates"] == 1
        assert json.loads(app.run(*resend, *long_ago, "--json").out)["incomplete"]
        assert "neither sent nor counted" in app.run(*resend, *long_ago).out and "neither" not in app.run(*resend, "--since", "1m").out
        assert "aggregates were purged up to" in app.run("restore", "reconcile", *receiver.inbox, *long_ago).err

        restored = scene.snapshot()
        app.enqueue("a2")
        deliver(app, *receiver.worker)
        restored.restore("begin")
        missing = [line for line in restored.run("restore", "reconcile", *receiver.inbox).out.splitlines() if line.endswith("Missing")]
        assert missing == [message_id(app, "a2") + " Missing"], "the transaction of a purged message was not undone"


def purge_as_an_earlier_release(database):
    if database.is_sqlite:
        with contextlib.suppress(sqlite3.IntegrityError):
            database.sql("DELETE FROM {p}outbox_message")
    else:
        database.sql("SELECT {p}outbox_purge_messages(0, 0, 0, 1000, false, 'test', 'test')")


def test_the_purge_of_an_earlier_release_keeps_a_lost_message():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install()
        app.enqueue("a1")
        consume(app)  # the receiver never gets it
        app.enqueue("b1", key="b")
        deliver(app, *receiver.worker)
        assert "lost by the destination" in app.run("restore", "reconcile", *receiver.inbox, "--since", "1h").out
        age(app)
        purge_as_an_earlier_release(app)
        assert count(app, "outbox_lost") == [1] and message_id(app, "a1")

        copy = scene.backup()
        name = copy.run("restore", "detach").out.splitlines()[0].removeprefix("dry run on ")
        copy.run("restore", "detach", "--confirm", name, *WHY)
        assert count(copy, "outbox_message", "outbox_lost") == [0, 0]

        app.run("outbox", "resend", *BILLING, "--destination", "erp", "--lost", *WHY, "--yes")
        consume(app)
        age(app)
        purge_as_an_earlier_release(app)
        assert count(app, "outbox_message") == [0]


def test_the_aggregates_of_a_detached_copy_can_leave():
    with Scene() as scene:
        app = scene.app
        app.install()
        app.enqueue("a1", "a2", key="delivered")
        consume(app)
        app.enqueue("b1", key="pending")
        copy = scene.backup()
        name = copy.run("restore", "detach").out.splitlines()[0].removeprefix("dry run on ")
        copy.run("restore", "detach", "--confirm", name, *WHY)
        assert purge(copy, "--messages", "1h", "--aggregates", "1h")["aggregates"] == 0
        assert forget(copy)["aggregates"] == 2 and count(copy, "outbox_aggregate", "outbox_purge_queue") == [0, 0]


def test_an_import_follows_the_first_sequence():
    with Scene() as scene:
        app = scene.app
        app.install()
        app.enqueue("a1", "a2")
        consume(app)
        assert forget(app)["aggregates"] == 1
        app.script("CREATE TABLE old (n integer PRIMARY KEY, k text, body text); INSERT INTO old VALUES (1, 'x', '{}'), (2, 'x', '{}'), (3, 'y', '{}')")
        fields = {"message_id": {"derive": "n"}, "aggregate_key": "k", "payload": "body", "tenant_id": {"value": "acme"},
                  "aggregate_type": {"value": "order"}, "message_type": {"value": "old.made"}, "version": {"value": "1.0.0"}, "origin": {"value": "old"}}
        mapping = scene.folder.write("old.json", json.dumps({"name": "old", "holder": "legacy", "table": "old", "position": "n", "fields": fields}))
        app.run("outbox", "hold", "old.*", *BILLING, "--holder", "legacy", *WHY)
        app.run("outbox", "import", mapping, *BILLING, *WHY, "--yes")
        assert app.sql("SELECT aggregate_key, aggregate_sequence FROM {p}outbox_message ORDER BY 1, 2") == [("x", "3"), ("x", "4"), ("y", "3")]


def test_what_an_earlier_release_left_can_leave():
    with Scene() as scene:
        app = scene.app
        install_release(app)
        app.sql("INSERT INTO {p}outbox_destination (destination, name) VALUES (0, 'erp')", "INSERT INTO {p}outbox_route VALUES ('*', 0)")
        app.enqueue("a1", "a2")
        assert app.accept(new_id(), 1, 0) == "new"
        app.sql("DELETE FROM {p}outbox_lane", "DELETE FROM {p}outbox_message",
                "INSERT INTO {p}outbox_purged SELECT aggregate_id, 0, 2 FROM {p}outbox_aggregate",
                *([] if app.is_sqlite else ["UPDATE {p}outbox_aggregate SET awake = 0"]))
        app.run("outbox", "install", *BILLING)
        assert purge(app, "--messages", "0s", "--aggregates", "1h", "--inbox", "0s", "--inbox-marks", "1h")["aggregates"] == 0
        age(app)
        assert purge(app, *AGGREGATES, *MARKS) == {"messages": 0, "inbox": 0, "aggregates": 1, "inbox-marks": 1}
        app.enqueue("a3")
        assert app.number("SELECT aggregate_sequence FROM {p}outbox_message") == 3


@contextlib.contextmanager
def session(database):
    """A second connection, whose transaction stays open between calls."""
    url = database.url + ("&" if "?" in database.url else "?") + "application_name=second"
    try:
        yield lambda sql: postgres.query(url, sql.replace("{p}", database.prefix))
    finally:
        postgres.disconnect(url)


@on_postgresql
def test_a_producer_that_runs_during_the_purge_reuses_no_sequence():
    with Scene() as scene:
        app = scene.app
        app.install()
        app.enqueue("a1", "a2")
        consume(app)
        age(app)
        with session(app) as producer:
            producer("BEGIN; " + app.enqueue_sql("undone"))
            assert purge(app, *AGGREGATES) == {"messages": 2, "aggregates": 0}, "it neither waits for the producer nor deletes its aggregate"
            producer("ROLLBACK")
            assert purge(app, *AGGREGATES)["aggregates"] == 1
            app.sql("ALTER SEQUENCE {p}outbox_highest_purged RESTART")  # as after logical replication
            app.restore("acknowledge")
            producer(app.enqueue_sql("a3"))
        app.enqueue("a4")
        assert app.sql("SELECT aggregate_sequence FROM {p}outbox_message ORDER BY 1") == [("3",), ("4",)]

        with session(app) as producer:
            producer("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
            app.enqueue("b1", "b2", "b3", "b4", key="b")
            consume(app)
            assert forget(app)["aggregates"] == 2
            producer(app.enqueue_sql("b5", key="b") + "; COMMIT")
        assert app.number("SELECT aggregate_sequence FROM {p}outbox_message") == 7


@on_postgresql
def test_the_upgrade_gives_way_to_a_producer_that_has_begun_to_enqueue():
    with Scene() as scene:
        app = scene.app
        install_release(app)
        store = program.ROOT / "sql/postgres/outbox"
        for path in sorted(store.glob("2026122[56]*.sql")):  # up to release 0.2.0
            app.sql(path.read_text().replace("{{p}}", "{p}"),
                    f"INSERT INTO {{p}}outbox_migration VALUES ('{path.stem}', '{hashlib.sha256(path.read_bytes()).hexdigest()}', 0, now())")
        app.sql("SELECT {p}outbox_route_add('*', 'erp')")
        with session(app) as producer:
            producer("BEGIN; SELECT FROM {p}outbox_routing")  # an enqueue's first lock
            assert "STORE_BUSY" in app.run("outbox", "install", *BILLING, "--wait", "2", status=4).err
            producer(app.enqueue_sql("a1") + "; COMMIT")
        app.run("outbox", "install", *BILLING)
        assert app.number("SELECT count(*) FROM {p}outbox_message") == 1


def fill_slots(database):
    database.sql(*(f"INSERT INTO {{p}}outbox_destination (destination, name) VALUES ({n}, 'other-{n}')" for n in range(1, 63)),
                 "INSERT INTO {p}outbox_route SELECT 'never.sent', destination FROM {p}outbox_destination WHERE destination > 0")


def test_a_destination_gives_up_its_slot_once_its_messages_are_purged():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install("epr")
        fill_slots(app)
        app.enqueue("old1", "old2")
        consume(app, "epr", refuse=True)
        old = message_id(app, "old1")
        app.run("retry", old, *BILLING, "--destination", "epr", *WHY)
        consume(app, "epr")
        app.run("outbox", "pause", *BILLING, "--destination", "epr", *WHY)
        route = ("outbox", "route", *BILLING, "*")
        app.run(*route, "epr", "--remove")
        assert "purge its messages" in app.run(*route, "erp", status=3).err
        forget(app, "--messages", "0s")
        far = "253402214400000000" if app.is_sqlite else "'9999-01-01'"
        app.sql(f"INSERT INTO {{p}}outbox_worker VALUES ('w', 'log, epr', 1, {far}, {far}, {far}, NULL, NULL, NULL, '{{}}', NULL, NULL, NULL, NULL, '')")
        app.run(*route, "erp", status=3)
        app.sql("DELETE FROM {p}outbox_worker")
        app.run(*route, "erp")

        app.enqueue("new")
        deliver(app, *receiver.worker)
        assert sequences(receiver) == {"new": 3}, "the slot inherits neither the pause nor a previous sequence"
        assert "epr" not in app.run("outbox", "status", *BILLING).out
        named = ("SELECT name FROM {p}outbox_destination_name, {p}outbox_operation o USING (destination) WHERE until_us >= o.at_us ORDER BY until_us LIMIT 1"
                 if app.is_sqlite else f"SELECT destination FROM {{p}}outbox_trail(1000, 0, 10, '{old}')")
        assert app.sql(named) == [("epr",)], "the audit trail keeps the old name"


@on_postgresql
def test_a_slot_is_not_taken_over_under_an_open_enqueue():
    with Scene() as scene:
        app = scene.app
        app.install("epr")
        fill_slots(app)
        with session(app) as producer:
            producer("BEGIN; " + app.enqueue_sql("open"))
            app.run("outbox", "route", *BILLING, "*", "epr", "--remove")
            routing = app.start("outbox", "route", *BILLING, "*", "erp")
            wait_until(lambda: routing.poll() is not None or app.number(
                "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"), "the wait")
            producer("COMMIT")
            assert routing.wait() == 3
        assert app.sql("SELECT destination FROM {p}producer_outbox") == [("epr",)]


if __name__ == "__main__":
    tap.run(globals())
