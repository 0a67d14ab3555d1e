# person: an erasure of the messages that only mention a person survives a restore.
import json
import time

from subject_data import ACME, BILLING, STRICT, WORKER, enqueue, holding
from support import tap
from support.restores import Scene
from support.sealed_log import Log, logins
from support.server import KIND

WHY = ("--reason", "test")
WHO, STREET = "Ana.Lima@example.org", "Bromelia"
SKEW_S = 0.6  # an erasure covers half a second after it


def note(log, key, payload=None, **more):
    return enqueue(log.db, {"contact": WHO.upper(), "street": STREET} if payload is None else payload, key=key, tipo="unregistered", **more)


def payloads(db):
    revised = dict(db.sql("SELECT m.aggregate_key, r.payload FROM {p}outbox_revision r JOIN {p}outbox_message m USING (aggregate_id, aggregate_sequence) "
                          "ORDER BY r.revision"))
    return {key: revised.get(key, text) for key, text in db.sql("SELECT aggregate_key, payload FROM {p}outbox_message")}


def emptied(db):
    return {key for key, text in payloads(db).items() if set(json.loads(text)) == {"trilha_apagado"}}


def installed(scene):
    log = Log(scene, STRICT)
    log.db.install()
    return log


def after_a_lost_erasure(scene):
    """The copy is from before the first subject key."""
    log = installed(scene)
    note(log, "1")
    copy = scene.backup()
    log.erase(WHO, *ACME, "--mentions")
    log.db = copy
    assert holding(copy, STREET)
    return log


def test_a_restore_empties_the_same_messages_again_and_no_others():
    with Scene() as scene:
        log = installed(scene)
        note(log, "string")
        note(log, WHO, {"street": STREET})
        note(log, "number", {"customerId": 1234})
        note(log, "amount", {"amount": 1234})
        note(log, "neighbour", {"contact": WHO.replace("Ana", "Bia")})
        note(log, "without the flag", {"contact": "carl"})
        note(log, "other tenant", {"contact": WHO}, tenant="beta")
        for key, who in (("shared", WHO), ("shared by others", "carl")):
            enqueue(log.db, {"people": [{"id": who}, {"id": "dora"}], "kind": 1}, key=key)
        copy = scene.backup()
        log.erase("carl", *ACME, "--force")
        for who in (WHO, "1234"):
            log.erase(who, *ACME, "--mentions")
        expected = payloads(log.db)
        assert emptied(log.db) == {"string", WHO, "number", "shared"}, expected
        log.db = copy
        log.run("restore", "begin", *WHY)
        assert payloads(copy) == expected and not holding(copy, STREET), payloads(copy)
        stored = (log.folder.path / "keys.erasures").read_text() + str(copy.sql("SELECT * FROM {core}erased_mention"))
        assert WHO.lower() not in stored.lower() and len(log.tombstones()) == 3


def test_a_message_that_was_purged_before_the_erasure_is_emptied_in_the_backup():
    with Scene() as scene:
        log = installed(scene)
        note(log, "purged")
        copy = scene.backup()
        log.run(*WORKER, "erp", "--stdout")
        log.run("purge", "run", *BILLING, "--messages", "0s", "--inbox", "0s", "--retry", "0s", "--restore", "0s", *WHY)
        assert not payloads(log.db)
        log.erase(WHO, *ACME, "--mentions", "--force")
        log.db = copy
        log.run("subject", "reapply")
        assert emptied(copy) == {"purged"}


def test_a_later_message_stays_whole_also_after_a_later_erasure_without_the_flag():
    with Scene() as scene:
        log = installed(scene)
        note(log, "earlier")
        copy = scene.backup()
        log.erase(WHO, *ACME, "--mentions")
        time.sleep(SKEW_S)
        for db in (log.db, copy):
            enqueue(db, {"contact": WHO}, key="later", tipo="unregistered")
        log.erase(WHO, *ACME)
        assert emptied(log.db) == {"earlier"}
        log.db = copy
        log.run("subject", "reapply")
        assert emptied(copy) == {"earlier"}


def test_a_worker_empties_the_messages_of_a_changed_database_and_sends_that_form():
    with Scene() as scene:
        log = after_a_lost_erasure(scene)
        assert not log.run(*WORKER, "erp", "--stdout").out and not holding(log.db, STREET)
        log.run("restore", "acknowledge", "--reason", "test")
        sent = log.run(*WORKER, "erp", "--stdout").out
        assert "trilha_apagado" in sent and STREET not in sent and not holding(log.db, STREET), sent


def test_a_backup_between_an_erasure_and_that_of_the_mentions_gets_the_second():
    with Scene() as scene:
        log = installed(scene)
        note(log, "1")
        log.erase(WHO, *ACME, "--force")
        copy = scene.backup()
        log.erase(WHO, *ACME, "--mentions")
        log.db = copy
        assert log.keys()["ledger_pending"] == 1
        log.run("subject", "reapply")
        assert emptied(copy) == {"1"} and log.keys()["ledger_pending"] == 0


def test_an_erasure_that_crashed_after_its_ledger_line_is_completed_with_its_mentions():
    with Scene() as scene:
        log = installed(scene)
        note(log, "1")
        log.erase(WHO, *ACME, "--mentions", TRILHA_FAULT="seal.erase.after_ledger=kill", status=-9)
        log.run("subject", "reapply")
        assert emptied(log.db) == {"1"}


def test_a_ledger_without_the_mentions_is_incomplete_and_a_rebuild_copies_them():
    with Scene() as scene:
        log = installed(scene)
        note(log, "1")
        copy = scene.backup()
        log.erase(WHO, *ACME, "--mentions")
        ledger = log.folder.path / "keys.erasures"
        lines = [json.loads(line) for line in ledger.read_text().splitlines()]
        ledger.write_text("".join(json.dumps({name: line[name] for name in line if "mention" not in name}) + "\n" for line in lines))
        assert log.keys()["ledger_state"] == "incomplete"
        assert "ERASURE_LEDGER_INCOMPLETE" in log.run("subject", "reapply", status=1).err
        moved = scene.database("ledger")
        moved.run("init")
        for place in (str(ledger), moved.url):
            assert "ledger: 1\n" in log.run("subject", "ledger", "--rebuild", *WHY, TRILHA_ERASURE_LEDGER=place).out
            assert log.keys(TRILHA_ERASURE_LEDGER=place)["ledger_state"] == "ok"
        log.db = copy
        log.run("subject", "reapply", TRILHA_ERASURE_LEDGER=moved.url)
        assert emptied(copy) == {"1"}


def test_a_backup_is_searched_after_the_root_key_was_rotated():
    with Scene() as scene:
        log = installed(scene)
        note(log, "1")
        log.erase("carl", *ACME, "--force")
        copy = scene.backup()
        log.erase(WHO, *ACME, "--mentions")
        log.run("keyring", "add", "keys", "--kid", "two")
        log.run("subject", "rotate")
        note(log, "2", {"contact": "dora"})
        enqueue(copy, {"contact": "dora"}, key="2", tipo="unregistered")
        log.erase("dora", *ACME, "--mentions")
        assert emptied(log.db) == {"1", "2"} and log.keys()["ledger_state"] == "ok"
        log.db = copy
        log.run("subject", "reapply")
        assert emptied(copy) == {"1", "2"}


@tap.only_if(KIND == "sqlite")
def test_the_mentions_that_a_detached_copy_erases_stay_in_its_original():
    with Scene() as scene:
        log = installed(scene)
        original, own = log.db, {"TRILHA_ERASURE_LEDGER": str(log.folder.path / "staging.erasures")}
        note(log, "1")
        note(log, "2", {"contact": "dora"})
        log.erase(WHO, *ACME, "--mentions")
        log.db = scene.backup()
        log.run("restore", "detach", "--confirm", str((log.folder.path / log.db.url.removeprefix("sqlite:")).resolve()), *WHY)
        log.run("subject", "reapply")
        time.sleep(SKEW_S)
        note(log, "later")
        note(log, "3", {"contact": "dora"})
        log.erase("dora", *ACME, "--mentions", **own)
        log.run("subject", "reapply", **own)
        assert emptied(log.db) == {"3"} and log.keys(**own)["ledger_state"] == "ok"
        log.db = original
        log.run("subject", "reapply")
        assert emptied(original) == {"1"} and log.keys()["ledger_state"] == "ok"


def test_a_line_with_half_a_mention_is_damaged():
    with Scene() as scene:
        log = after_a_lost_erasure(scene)
        ledger = log.folder.path / "keys.erasures"
        ledger.write_text(ledger.read_text().replace("mention_size", "size"))
        assert "ERASURE_LEDGER_INVALID" in log.run("subject", "reapply", status=1).err


@tap.only_if(KIND == "sqlite")
def test_a_payload_that_does_not_parse_is_emptied_again():
    with Scene() as scene:
        log = installed(scene)
        note(log, "1", {"text": f"write to {WHO} in {STREET} \ud800"})
        copy = scene.backup()
        log.erase(WHO, *ACME, "--mentions")
        log.db = copy
        log.run("subject", "reapply")
        assert emptied(copy) == {"1"}


@tap.only_if(KIND == "postgresql")
def test_the_duties_of_an_erasure_suffice():
    with Scene() as scene:
        log = installed(scene)
        note(log, "1")
        with logins(log.db) as found:
            log.run("outbox", "grant", *BILLING, found["both"].sql("SELECT current_user")[0][0], "--duty", "operator")
            for _ in range(2):
                found["both"].run("subject", "erase", WHO, *ACME, "--mentions", "--yes", *WHY, **log.env)
        assert emptied(log.db) == {"1"}


if __name__ == "__main__":
    tap.run(globals())
