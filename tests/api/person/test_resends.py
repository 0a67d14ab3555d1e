# person: sending again repeats no effect unasked and blocks no lane, after retention or an erasure.
import json
import uuid

from subject_data import ACME, BILLING, enqueue, send
from support import tap, wait_until
from support.lifecycle import InboxReceiver
from support.restores import Scene
from support.sealed_log import ANA, BIA, KEEP, Log, schema
from support.stores import parsed

ERP, WHY = (*BILLING, "--destination", "erp"), ("--reason", "test")
RESEND = ("outbox", "resend", *ERP, "--since", "1h", *WHY, "--json")
REFUSE = "cat >/dev/null; exit 65"


def statuses(db):
    return [status for status, in db.sql("SELECT status FROM {p}producer_outbox ORDER BY aggregate_key, aggregate_sequence")]


def age(db, message, days):
    """Messages are insert-only, so this switches their triggers off."""
    if db.is_sqlite:
        triggers = db.sql("SELECT name, sql FROM sqlite_master WHERE type = 'trigger' AND tbl_name = '{p}outbox_message'")
        db.sql(*(f"DROP TRIGGER {name}" for name, _ in triggers),
               f"UPDATE {{p}}outbox_message SET created_us = created_us - {days} * 86400000000 WHERE message_id = '{message}'", *(sql for _, sql in triggers))
    else:
        db.sql("ALTER TABLE {p}outbox_message DISABLE TRIGGER USER",
               f"UPDATE {{p}}outbox_message SET created_at = created_at - interval '{days} days' WHERE message_id = '{message}'",
               "ALTER TABLE {p}outbox_message ENABLE TRIGGER USER")


def old_and_recent(db):
    db.install()
    recent, old = enqueue(db, ANA, key="a"), enqueue(db, ANA, key="b")
    age(db, recent, 29)
    age(db, old, 31)
    return old, recent


def test_a_resend_of_an_old_message_needs_consent_unless_it_is_lost():
    with Scene() as scene:
        db = scene.app
        _, recent = old_and_recent(db)
        send(db, "cat >/dev/null")
        assert json.loads(db.run(*RESEND).out)["old"] == 1
        assert "MESSAGE_TOO_OLD" in db.run(*RESEND, "--yes", status=1).err and statuses(db) == ["Dispatched"] * 2
        db.run("outbox", "resend", recent, *ERP, *WHY, "--yes")
        db.run(*RESEND, "--yes", "--allow-old")
        assert statuses(db) == ["Pending"] * 2
        send(db, "cat >/dev/null")
        for days, old in ((32, None), (7, 2)):
            scene.folder.write("trilha.yaml", json.dumps({"sources": [{"name": "a", "store": db.url, "schema": "billing", "retry_days": days}]}))
            assert json.loads(db.run(*RESEND).out).get("old") == old
        db.run("restore", "reconcile", *ERP, "--since", "1h", "--received", "-", stdin=recent)
        db.run(*RESEND, "--lost", "--yes")
        assert statuses(db) == ["Dispatched", "Pending"]


def test_a_resend_and_a_retry_obey_the_window_of_the_last_purge() -> None:
    with Scene() as scene:
        db = scene.app
        db.install()

        def purge(verb: str, *periods: str) -> None:
            db.run("purge", verb, *BILLING, "--restore", "0s", *periods, *(WHY if verb == "run" else ()))

        def old() -> int:
            return json.loads(db.run(*RESEND).out).get("old", 0)

        for key, days in (("a", 3), ("b", 40)):
            age(db, enqueue(db, ANA, key=key), days)
        send(db, "cat >/dev/null")
        purge("plan", "--inbox", "2d", "--retry", "2d")
        purge("run", "--messages", "90d")
        assert old() == 1
        purge("run", "--inbox", "2d", "--retry", "2d")
        assert old() == 2 and "MESSAGE_TOO_OLD" in db.run(*RESEND, "--yes", status=1).err
        dead = enqueue(db, ANA, key="c")
        age(db, dead, 3)
        send(db, "exit 1")  # which may have had an effect
        wait_until(lambda: send(db, REFUSE) or statuses(db)[-1] == "DeadLettered", "it is dead")
        scene.folder.write("trilha.yaml", json.dumps({"sources": [{"name": "a", "store": db.url, "schema": "billing"}]}))
        assert "MESSAGE_TOO_OLD" in db.run("retry", dead, *WHY, status=1).err
        assert statuses(db) == ["Dispatched", "Dispatched", "DeadLettered"]
        (scene.folder.path / "trilha.yaml").unlink()
        purge("run", "--inbox", "50d", "--retry", "50d")
        assert old() == 0
        db.run("retry", dead, *WHY)


def test_a_longer_window_does_not_cover_what_the_inbox_has_forgotten() -> None:
    with Scene() as scene:
        db = scene.app
        db.install()
        message = enqueue(db, ANA)
        send(db, "cat >/dev/null")
        accept = f"inbox_accept {'VALUES ' * db.is_sqlite}('acme', 'erp', '{message}', '{'0' * 64}')"
        db.sql(*(f"INSERT INTO {{p}}{accept}", "DELETE FROM {p}inbox_answer") if db.is_sqlite else [f"SELECT {{p}}{accept}"])
        for period in ("0s", "30d"):
            db.run("purge", "run", *BILLING, "--inbox", period, "--retry", period, "--restore", "0s", *WHY)
        assert "MESSAGE_TOO_OLD" in db.run(*RESEND, "--yes", status=1).err
        recent = enqueue(db, ANA, key="recent")
        send(db, "cat >/dev/null")
        db.run("outbox", "resend", recent, *ERP, *WHY, "--yes")


def test_a_retry_leaves_old_dead_letters_and_sends_the_others():
    with Scene() as scene:
        db = scene.app
        old, _ = old_and_recent(db)
        send(db, "exit 1")  # which may have had an effect
        wait_until(lambda: send(db, REFUSE) or statuses(db) == ["DeadLettered"] * 2, "both are dead")
        assert not json.loads(db.run("retry", old, "--dry-run", "--json").out)["would"]
        assert "MESSAGE_TOO_OLD" in db.run("retry", old, *WHY, status=1).err
        many = db.run("retry", *ERP, *WHY, "--yes", "--json")
        assert parsed(many.out)[-1]["old"] == 1 and "--allow-old" in many.err and statuses(db) == ["Pending", "DeadLettered"]
        assert "MESSAGE_TOO_OLD" in db.run("retry", *ERP, *WHY, "--yes", status=1).err
        db.run("retry", old, *WHY, "--allow-old")
        assert statuses(db) == ["Pending"] * 2


def test_an_old_message_that_was_only_ever_refused_is_retried_unless_it_was_resent() -> None:
    with Scene() as scene:
        db = scene.app
        old, _ = old_and_recent(db)

        def refuse() -> None:
            wait_until(lambda: send(db, REFUSE) or statuses(db) == ["DeadLettered"] * 2, "both are dead")

        refuse()
        db.run("retry", *ERP, old, *WHY)
        refuse()
        db.run("retry", *ERP, *WHY, "--yes")
        assert statuses(db) == ["Pending"] * 2
        wait_until(lambda: send(db, "cat >/dev/null") or statuses(db) == ["Dispatched"] * 2, "both are delivered")
        db.run(*RESEND, "--yes", "--allow-old")
        refuse()
        assert "MESSAGE_TOO_OLD" in db.run("retry", *ERP, old, *WHY, status=1).err


def test_erased_messages_that_an_inbox_has_block_no_resend():
    with Scene() as scene, InboxReceiver(scene.folder) as erp:
        log, db = Log(scene, schema(pedido=KEEP)), scene.app
        db.install()
        for n, (payload, key) in enumerate([(p, "42") for p in (ANA, BIA, ANA, BIA, ANA)] + [(ANA, f"k{n % 15}") for n in range(30)]):
            enqueue(db, {**payload, "pedido": str(n)}, key=key)
        db.run(*erp.worker, "--once")
        log.erase("ana", *ACME)
        for last in ("sixth", "seventh"):
            before = erp.names()
            assert json.loads(db.run(*RESEND, "--yes").out).get("erased") == (33 if last == "sixth" else None)
            enqueue(db, {**BIA, "pedido": last})
            wait_until(lambda: db.run(*erp.worker, "--once") and (set(statuses(db)) == {"Dispatched"} or "DeadLettered" in statuses(db)), "the lanes end")
            assert set(statuses(db)) == {"Dispatched"} and erp.names() == [*before, last]


def test_a_refused_erased_message_that_the_receiver_lacks_is_a_dead_letter():
    with Scene() as scene:
        log, db = Log(scene), scene.app
        db.install()
        enqueue(db, ANA, key="lost")
        send(db, "cat >/dev/null")
        enqueue(db, ANA, key="never delivered")
        log.erase("ana", *ACME)
        db.run("restore", "reconcile", *ERP, "--since", "1h", "--received", "-", stdin=str(uuid.uuid4()))
        db.run(*RESEND, "--lost", "--yes")
        wait_until(lambda: send(db, REFUSE) or set(statuses(db)) <= {"DeadLettered", "Dispatched"}, "both are settled")
        assert statuses(db) == ["DeadLettered"] * 2


if __name__ == "__main__":
    tap.run(globals())
