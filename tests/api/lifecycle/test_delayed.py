# lifecycle: delayed messages from SQL and the command line, and where they meet restores, copies, erasures, routes and duties.
import json
import re
import secrets
import sqlite3
import urllib.parse

from support import postgres, tap
from support.lifecycle import Database
from support.restores import BILLING, PURGE, Scene, deliver, detach, lanes, on_postgresql
from support.sealed_log import ANA, BIA, BOTH, Log
from support.stores import CORRELATION, parsed

PAST, FUTURE = "2020-01-01T00:00:00Z", "2100-01-01T00:00:00Z"
STDOUT = ("worker", "run", *BILLING, "--destination", "erp", "--stdout")
COLUMNS = "tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id, due_at, delay_key"


def delay_sql(db, payload, due=FUTURE, key="NULL", aggregate="'42'", tenant="acme", tipo="pedido.criado", source=""):
    text = json.dumps({"pedido": payload} if isinstance(payload, str) else payload)
    values = f"'{tenant}', 'order', {aggregate}, '{tipo}', '1.0.0', '{text}', 'billing', '{CORRELATION}', '{due}', {key}"
    if db.is_sqlite:
        return f"INSERT INTO {{p}}outbox_enqueue_delayed ({COLUMNS}) SELECT {values} {source}"
    return f"SELECT count({{p}}outbox_enqueue_delayed({values})) {source}"


def delay(db, payload, **more):
    db.sql(delay_sql(db, payload, **more))


def series(count):
    return f"FROM (WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < {count}) SELECT n FROM s) s"


def make_due(db):
    db.sql("UPDATE {p}outbox_delayed SET " + ("due_us = 0" if db.is_sqlite else "due_at = 'epoch'"))


def listed(db, *words):
    return parsed(db.run("outbox", "delayed", *BILLING, "--json", *words).out)


def sent(db, *worker):
    outcome = deliver(db, *(worker or STDOUT))
    assert outcome.status == 0, outcome
    return [(e["payload"]["pedido"], int(e["aggregate_sequence"])) for e in parsed(outcome.out)]


def refusal(db, statement):
    try:
        db.sql(statement)
    except (postgres.Error, sqlite3.Error) as error:
        return str(error)
    raise AssertionError(f"accepted: {statement}")


def test_a_delayed_message_blocks_nothing_and_joins_its_aggregates_order_when_it_is_due():
    with Scene() as scene:
        db = scene.app
        db.install()
        delay(db, "last")
        db.enqueue("first")
        db.sql(delay_sql(db, "c", due="2020-01-01T00:00:00-03:00"), delay_sql(db, "a", due=PAST), delay_sql(db, "b", due=PAST))
        assert sent(db) == [("first", 1), ("a", 2), ("b", 3), ("c", 4)]
        db.run(*PURGE, "--messages", "0s")
        assert sent(db) == [] and lanes(db) == [] and len(listed(db)) == 1
        make_due(db)
        assert sent(db) == [("last", 5)] and listed(db) == []

        # More than one batch, of one aggregate and of new ones.
        delay(db, "one", due=PAST, source=series(230))
        delay(db, "many", due=PAST, aggregate="'k' || n", source=series(130))
        got = sent(db)
        assert [n for name, n in got if name == "one"] == list(range(6, 236)) and got.count(("many", 1)) == 130
        db.enqueue("after")
        assert sent(db) == [("after", 236)]
        assert "due_at" in refusal(db, delay_sql(db, "x", due="2030-01-01 00:00:00" if db.is_sqlite else "infinity"))
        assert "delay_key" in refusal(db, delay_sql(db, "x", key="''"))


def test_it_takes_the_routes_of_its_due_time_or_else_those_that_it_was_written_with():
    with Scene() as scene:
        db = scene.app
        db.install("old")
        delay(db, "moved", due=PAST)
        delay(db, "kept", due=PAST, tipo="other")
        db.run("outbox", "route", *BILLING, "pedido.*", "erp")
        db.run("outbox", "route", *BILLING, "--remove", "*", "old")
        assert sent(db) == [("moved", 1)]
        assert [(lane["destination"], int(lane["head_sequence"])) for lane in lanes(db)] == [("old", 2)]


def test_operators_list_count_reveal_and_cancel_and_are_shown_what_is_overdue():
    with Scene() as scene:
        db = scene.app
        db.install()
        delay(db, "x", key="'k' || n", source=series(5))
        delay(db, "secret", due=PAST, tenant="beta", key="'k1'")
        everything, pages, after = listed(db), [], ()
        assert [(m["tenant_id"], m["key"], m["state"]) for m in everything] == [("beta", "k1", "waiting")] + [("acme", f"k{n}", "waiting") for n in range(1, 6)]
        while after is not None:
            page = db.run("outbox", "delayed", *BILLING, "--json", "--limit", "2", *after)
            pages += parsed(page.out)
            after = next((("--after", cursor) for cursor in re.findall(r"--after (\S+)", page.err)), None)
        assert pages == everything and listed(db, "--tenant", "acme", "--key", "k1") == everything[1:2] and listed(db, "--overdue") == []
        assert "PLACE_INVALID" in db.run("outbox", "delayed", *BILLING, "--after", "7", status=3).err
        assert "delayed message" not in db.folder.run("doctor", TRILHA_STORE=db.url).out

        db.sql("UPDATE {p}outbox_delayed SET " + ("written_us = 0" if db.is_sqlite else "written_at = 'epoch'"))
        [overdue] = listed(db, "--overdue")
        assert listed(db, "--count") == [{"waiting": 6, "overdue": 1, "next_due_at": PAST}] and overdue["state"] == "overdue"
        assert "6 waiting, 1 overdue" in db.run("outbox", "status", *BILLING).err
        doctor = db.folder.run("doctor", TRILHA_STORE=db.url)
        assert doctor.status == 1 and "1 delayed message is overdue" in " ".join(doctor.out.split()), doctor
        message = overdue["message_id"]
        assert parsed(db.run("outbox", "show", *BILLING, message, "--json").out) == [overdue]
        assert "secret" in db.run("outbox", "show", *BILLING, message, "--reveal", "--reason", "check").out
        db.run("outbox", "cancel", *BILLING, message, "--reason", "paid")
        assert "MESSAGE_NOT_FOUND" in db.run("outbox", "cancel", *BILLING, message, "--reason", "paid", status=1).err
        assert db.sql("SELECT action, subject, reason FROM {p}outbox_upkeep") == [("trilha.outbox-delayed.cancelled", message, "paid")]
        assert db.sql("SELECT message_id, reason FROM {p}outbox_operation") == [(message, "check")] and sent(db) == []


def test_a_restore_holds_promotion_and_a_message_that_is_promoted_twice_has_one_effect():
    with Scene() as scene:
        app, log, receiver = scene.app, scene.database("log"), scene.receiver()
        app.install()
        app.run("outbox", "route", *BILLING, "*", "log")
        log.install_log()
        log.run("keyring", "add", "keys", "--kid", "one")

        def deliver_all(db):
            deliver(db, *receiver.worker)
            db.run("worker", "run", *BILLING, "--once", "--destination", "log", "--bus", "--log", log.url, TRILHA_KEYRING="file:keys")

        app.enqueue("first")
        deliver_all(app)
        delay(app, "reminder", due=PAST)
        restored, unattended = scene.backup("restored"), scene.backup("unattended")
        deliver_all(app)
        restored.restore("begin")
        deliver_all(restored)
        [waiting] = listed(restored)
        assert restored.run("restore", "reconcile", *receiver.inbox).out == f"{waiting['message_id']} Delayed\n0 unsettled, 0 missing from the outbox\n"
        restored.restore("finish")
        deliver_all(unattended)
        unattended.restore("acknowledge")
        for db in (restored, unattended):
            deliver_all(db)
            assert db.number("SELECT max(aggregate_sequence) FROM {p}outbox_message") > 10**9 and lanes(db) == [] and listed(db) == []
        unattended.enqueue("next")
        deliver_all(unattended)
        assert receiver.names() == ["first", "reminder", "next"] and log.number("SELECT count(*) FROM {core}event_log") == 3


def test_a_detached_copy_inherits_no_delayed_message():
    with Scene() as scene:
        scene.app.install()
        delay(scene.app, "reminder", due=PAST)
        copy = scene.backup()
        detach(copy)
        assert sent(copy) == [] and listed(copy) == [] and sent(scene.app) == [("reminder", 1)]


def test_an_erasure_reaches_a_waiting_message_and_one_that_was_promoted_after_it():
    with Scene() as scene:
        log, db = Log(scene), scene.app
        db.install("bus")

        def readable():
            return any("Azaleia" in str(db.sql(f"SELECT * FROM {{p}}outbox_{table}")) for table in ("delayed", "message", "revision"))

        def promote(each):
            make_due(each)
            each.run("worker", "run", *BILLING, "--once", "--destination", "bus", "--bus", "--log", db.url, **log.env)

        for payload in (ANA, BIA, BOTH):
            delay(db, payload, tipo="demand")
        export = parsed(log.run("subject", "export", "ana", "--tenant", "acme", "--reason", "request").out)
        found = [r for r in export if r.get("kind") == "message"]
        assert len(found) == 2 and all(r["delayed"] for r in found) and ANA in [r.get("payload") for r in found], export
        missed = scene.snapshot()
        log.erase("ana", "--tenant", "acme")
        assert not readable()
        delay(db, {**ANA, "text": "she is back"}, tipo="demand")
        promote(db)
        shared = {"kind": "meeting", "people": [{}, BOTH["people"][1]]}
        assert log.opened() == [("apagado", {"kind": "road"}), ("completo", BIA), ("apagado", shared), ("completo", {**ANA, "text": "she is back"})]
        assert not readable() and (not db.is_sqlite or (db.sql("PRAGMA wal_checkpoint(TRUNCATE)") and b"Azaleia" not in db.path.read_bytes()))

        # An outbox that the erasure did not reach: its relay compares it with the time of writing.
        missed.sql("DELETE FROM {p}outbox_delayed WHERE payload NOT LIKE '%Azaleia%'", f"UPDATE {{p}}outbox_delayed SET message_id = '{CORRELATION}'")
        missed.sql("UPDATE {p}outbox_state SET minimum_sequence = 100")
        promote(missed)
        assert log.opened()[-1] == ("apagado", {"kind": "road"})
        assert "Azaleia" not in str(missed.sql("SELECT * FROM {p}outbox_message"))


@on_postgresql
def test_each_duty_can_do_its_part_and_no_other():
    with Scene() as scene:
        db, roles = scene.app, {}
        db.install()
        url = urllib.parse.urlsplit(db.url)
        for duty in ("producer", "relay", "reader", "operator"):
            name = f"delay_{duty}_{secrets.token_hex(4)}"
            db.sql(f"CREATE ROLE {name} LOGIN PASSWORD 'x'")
            roles[duty] = Database(db.folder, url._replace(netloc=f"{name}:x@{url.netloc.rpartition('@')[2]}").geturl())
            scene.callback(db.sql, f"DROP OWNED BY {name}", f"DROP ROLE {name}")
            scene.callback(postgres.disconnect, roles[duty].url)
            db.run("outbox", "grant", *BILLING, name, "--duty", duty)
        producer, relay, reader, operator = roles.values()
        producer.sql("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ", producer.enqueue_sql("first"), delay_sql(db, "due", due=PAST))
        delay(producer, "x", key="'k' || n", source=series(2))
        assert producer.sql("SELECT {p}outbox_cancel_delayed('acme', 'k1')") == [("t",)]
        assert sent(relay) == [("first", 1), ("due", 2)]
        [waiting] = listed(reader)
        reader.run("outbox", "cancel", *BILLING, waiting["message_id"], "--reason", "test", status=1)
        operator.run("outbox", "cancel", *BILLING, waiting["message_id"], "--reason", "test")
        for role, statement in ((relay, delay_sql(db, "x")), (producer, "SELECT {p}outbox_delayed_promote(1)"),
                                (operator, "SELECT {p}outbox_delayed_advance(1)"), (reader, "SELECT payload FROM {p}outbox_delayed")):
            assert "permission denied" in refusal(role, statement)


if __name__ == "__main__":
    tap.run(globals())
