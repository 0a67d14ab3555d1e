# person: a command that covers several stores changes none of them when one refuses.
import json
import urllib.parse

from subject_data import ACME, BILLING, SECRET, STRICT, WORKER, enqueue, send
from support import tap
from support.restores import Scene
from support.sealed_log import ANA, Log, logins
from support.server import KIND
from support.stores import parsed

WHY = ("--reason", "test")


def held(db):
    return [part["in_progress"] for part in parsed(db.run("restore", "status", "--json").out)]


def test_a_finish_without_the_ledger_releases_no_outbox_and_revokes_no_grant():
    with Scene() as scene:
        log = Log(scene, STRICT)
        log.db.install()
        log.publish(ANA, fields={"tenant_id": "acme"})
        enqueue(log.db, ANA)
        backup = scene.backup()
        log.erase("ana", *ACME)
        log.db = backup
        ledger, received = log.folder.path / "keys.erasures", log.folder.path / "received"
        away = ledger.rename(log.folder.path / "away")
        log.run("restore", "begin", *WHY, status=2)
        for words in (("--grants", "confirm"), ("--grants", "revoke"), BILLING):
            assert "ERASURE_LEDGER_MISSING" in log.run("restore", "finish", *WHY, *words, status=2).err
            assert held(backup) == [True, True] and len(parsed(log.run("subject", "grants", "--json").out)) == 1
        away.rename(ledger)
        log.run("restore", "finish", *WHY, *BILLING)
        send(log, "cat >> received")
        assert "trilha_apagado" in received.read_text() and SECRET not in received.read_text()


def test_an_outbox_that_was_held_without_its_log_sends_no_erased_payload():
    for words in ((), BILLING):
        with Scene() as scene:
            log = Log(scene, STRICT)
            log.db.install()
            log.publish(ANA, fields={"tenant_id": "acme"})
            enqueue(log.db, ANA)
            backup = scene.backup()
            log.erase("ana", *ACME)
            log.db = backup
            log.run("restore", "begin", *WHY, *BILLING)
            log.run("restore", "finish", *WHY, *words)
            sent = log.run(*WORKER, "erp", "--stdout").out
            assert "trilha_apagado" in sent and SECRET not in sent


def test_an_outbox_that_refuses_a_step_leaves_the_log_as_it_was():
    with Scene() as scene:
        log, db = Log(scene), scene.app
        db.install()
        role = "relay" if db.is_sqlite else db.sql("SELECT current_user")[0][0]
        db.run("service", "grant", role, "--destination", "erp", "--operation", "demand", *BILLING, *ACME, *WHY)
        log.run("restore", "begin", *WHY, *BILLING)
        steps = db.number("SELECT count(*) FROM {core}restore_step")
        assert "RESTORE_IN_PROGRESS" in log.run("restore", "acknowledge", *WHY, status=1).err
        assert db.number("SELECT count(*) FROM {core}restore_step") == steps
        log.run("restore", "begin", *WHY, "--log-only")
        assert "RESTORE_GRANTS_UNDECIDED" in log.run("restore", "finish", *WHY, status=1).err and held(db) == [True, True]
        log.run("restore", "finish", *WHY, "--log-only")
        assert held(db) == [False, True]


@tap.only_if(KIND == "postgresql")
def test_a_role_that_owns_only_one_part_changes_none():
    with Scene() as scene:
        Log(scene)
        db = scene.app
        with logins(db) as roles:
            owner = roles["both"]
            name = urllib.parse.unquote(urllib.parse.urlsplit(owner.url).username)
            db.sql(f'GRANT CREATE ON DATABASE "{db.sql("SELECT current_database()")[0][0]}" TO "{name}"')
            owner.run("outbox", "install", *BILLING)
            assert "--log-only" in owner.run("restore", "begin", *WHY, status=1).err and held(db) == [False, False]
            for change in (("jump", "--by", "100000"), ("announce", "--for", "1h")):
                refusal = owner.run("restore", *change, *WHY, status=1).err
                assert db.number("SELECT count(*) FROM {p}outbox_jump_rule") == 0 and "--log-only" in refusal
            owner.run("restore", "begin", *WHY, *BILLING)
            assert held(db) == [False, True]


def test_a_purge_checks_every_source_before_it_deletes_from_any():
    with Scene() as scene:
        first, second = scene.app, scene.database("second")
        sources = [{"name": name, "store": db.url, "schema": "billing"} for name, db in (("a", first), ("b", second))]
        scene.folder.write("trilha.yaml", json.dumps({"sources": sources}))
        purge = ("purge", "run", "--all-sources", "--messages", "0s", "--restore", "0s", *WHY)
        for db in (first, second):
            db.install()
            db.enqueue("one")
            db.run(*WORKER, "erp", "--exec", "sh", "-c", "cat >/dev/null")
            if db is second:
                db.restore("begin")
            assert "no source was purged" in first.run(*purge, status=1).err
            assert first.number("SELECT count(*) FROM {p}outbox_message") == 1
        second.restore("finish")
        first.run(*purge)
        assert first.number("SELECT count(*) FROM {p}outbox_message") == 0


if __name__ == "__main__":
    tap.run(globals())
