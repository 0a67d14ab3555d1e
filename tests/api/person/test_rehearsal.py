# person: an erasure in a copy never destroys the original's data, and a database has one ledger.
import contextlib
import datetime
import json
from collections.abc import Iterator

from subject_data import ACME, BILLING, SECRET, STRICT, WORKER, enqueue, holding
from support import tap, wait_until
from support.program import Outcome
from support.restores import Scene, detach, on_postgresql
from support.sealed_log import ANA, BIA, Log
from support.stores import parsed

REJECT = ("subject", "ledger", "--reject", "--reason", "rehearsed in staging")
EVERYBODY = ("subject", "erase", "--all", *ACME, "--reason", "test", "--yes")


def production(scene: Scene, events: bool = True) -> Log:
    log = Log(scene, STRICT)
    log.db.install()
    if events:
        log.publish(ANA, BIA, fields={"tenant_id": "acme"})
    for key, payload in enumerate((ANA, BIA)):
        enqueue(log.db, payload, key=str(key))
    return log


@contextlib.contextmanager
def in_copy(log: Log, make=Scene.snapshot) -> Iterator[None]:
    original, log.db = log.db, make(log.scene, f"copy{len(list(log.folder.path.iterdir()))}")
    yield
    log.db = original


def attempt(log: Log, *words: str, **env: str) -> Outcome:
    return log.folder.run(*words, **{"TRILHA_STORE": log.db.url, **log.env, **env})


def work(log: Log, **env: str) -> Outcome:
    return attempt(log, *WORKER, "erp", "--stdout", **env)


def asks(outcome: Outcome) -> bool:
    return outcome.status != 0 and all(words in outcome.err for words in ("ERASURE_NOT_APPLIED", "subject reapply", "--reject")) and not outcome.out


def is_whole(log: Log) -> bool:
    return [state for state, _ in log.opened()] == ["completo"] * 2 and bool(holding(log.db)) and not log.tombstones()


def ledger_of(log: Log, name: str = "keys.erasures") -> str:
    return str((log.folder.path / name).read_text())


def test_every_erasure_is_refused_in_an_unanswered_copy() -> None:
    for events in (True, False):
        with Scene() as scene:
            log = production(scene, events)
            before, listed = ledger_of(log), log.folder.write("people.txt", "ana\n")
            with in_copy(log, Scene.backup):
                for who in (("ana",), ("ana", "--mentions"), ("--all",), ("--list", listed)):
                    refused = log.run("subject", "erase", *who, *ACME, "--force", "--reason", "test", "--yes", status=1).err
                    assert all(words in refused for words in ("COPY_HELD", "restore detach", "restore acknowledge", "restore begin")), refused
                assert "COPY_HELD" in log.run(*REJECT, status=1).err
                detach(log.db)
                log.erase("ana", *ACME, "--force", TRILHA_ERASURE_LEDGER="staging.erasures")
            assert ledger_of(log) == before and SECRET in work(log).out


def test_an_erasure_in_an_unnoticed_copy_waits_for_a_person_who_can_reject_it() -> None:
    for words in (("subject", "erase", "ana", *ACME, "--mentions", "--reason", "test", "--yes"), EVERYBODY):
        with Scene() as scene:
            log = production(scene)
            with in_copy(log):
                log.run(*words)
                log.run(*words)
            backup = scene.backup()
            assert asks(work(log))
            assert asks(attempt(log, "consume", "--colony", "open", "--type", "demand", "--from", "start", "--once", "--each", "--shell", "cat"))
            assert "--reject" in attempt(log, "doctor").out
            log.run(*REJECT)
            assert is_whole(log) and log.keys()["ledger_pending"] == 0 and SECRET in work(log).out
            assert "trilha.ledger.rejected" in log.run("audit", "list", "--json").out
            log.erase("bia", *ACME)
            log.db = backup
            log.run("restore", "begin", "--reason", "the rejection survives a restore")
            assert [state for state, _ in log.opened()] == ["completo", "apagado"]


def test_nothing_is_rejected_without_its_audit_row() -> None:
    with Scene() as scene:
        log = production(scene)
        with in_copy(log):
            log.erase("ana", *ACME)
        if log.db.is_sqlite:
            log.db.sql("CREATE TRIGGER no_room BEFORE INSERT ON {core}audit_log BEGIN SELECT RAISE(ABORT, 'no room'); END")
        else:
            log.db.sql("ALTER TABLE {core}audit_log ADD CONSTRAINT no_room CHECK (false) NOT VALID")
        ledger = ledger_of(log)
        assert attempt(log, *REJECT).status != 0 and ledger_of(log) == ledger
        log.db.sql("DROP TRIGGER no_room" if log.db.is_sqlite else "ALTER TABLE {core}audit_log DROP CONSTRAINT no_room")
        log.run(*REJECT)
        assert ledger_of(log) != ledger


def test_a_copy_s_first_erasure_can_be_rejected_by_an_original_that_has_sealed_nothing() -> None:
    with Scene() as scene:
        log = production(scene, events=False)
        with in_copy(log):
            log.erase("ana", *ACME)
        assert asks(work(log))
        log.run(*REJECT)
        assert SECRET in work(log).out
        log.erase("bia", *ACME)
        assert holding(log.db) and not holding(log.db, BIA["text"])


def test_another_erasure_does_not_apply_a_copy_s() -> None:
    with Scene() as scene:
        log = production(scene)
        with in_copy(log):
            log.erase("ana", *ACME, "--mentions")
        old = [json.loads(line) for line in ledger_of(log).splitlines()]
        old[-1]["erased_at"] = "2026-01-01T00:00:00.000Z"
        log.folder.write("keys.erasures", "".join(json.dumps(line, separators=(",", ":")) + "\n" for line in old))
        log.erase("bia", *ACME)
        assert holding(log.db) and len(log.tombstones()) == 1 and asks(work(log))
        log.run("subject", "reapply")
        assert work(log).status == 0 and len(log.tombstones()) == 2


def test_a_change_that_was_followed_but_not_answered_applies_no_later_erasure_of_a_copy() -> None:
    with Scene() as scene:
        log = production(scene)
        scene.app = log.db = scene.backup("promoted")
        assert "ERASURE_NOT_APPLIED" not in work(log).err
        with in_copy(log):
            log.run("restore", "acknowledge", "--reason", "a wrong answer")
            log.erase("ana", *ACME)
        assert asks(work(log)) and holding(log.db) and not log.tombstones()


def test_an_acknowledgement_does_not_apply_a_copy_s_erasure() -> None:
    with Scene() as scene:
        log = production(scene)
        scene.app = log.db = scene.backup("promoted")
        work(log)
        with in_copy(log):
            log.run("restore", "acknowledge", "--reason", "a wrong answer")
            log.erase("ana", *ACME)
        assert asks(attempt(log, "restore", "acknowledge", "--reason", "nothing was lost")) and holding(log.db) and not log.tombstones()


def test_a_detached_copy_follows_its_original_s_erasures_and_an_unanswered_one_writes_no_line() -> None:
    cid = {**ANA, "who": "cid"}
    with Scene() as scene:
        log = production(scene)
        original, copy = log.db, scene.backup()
        for log.db in (copy, original):
            log.publish(cid, fields={"tenant_id": "acme"})
        log.erase("cid", *ACME)
        before, log.db = ledger_of(log), copy
        assert "COPY_HELD" in work(log).err and ledger_of(log) == before
        detach(copy, "--force")
        original.run("subject", "erase", "ana", *ACME, "--reason", "test", "--yes", **log.env)
        assert work(log).status == 0 and not holding(copy)
        log.db = original
        assert work(log).status == 0


def test_a_reader_waits_in_silence_for_an_erasure_that_is_running() -> None:
    with Scene() as scene:
        log = production(scene)
        with in_copy(log):
            log.erase("ana", *ACME)
        *earlier, entry = parsed(ledger_of(log))
        soon = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=4)
        log.folder.write("keys.erasures", "".join(json.dumps(line) + "\n" for line in (*earlier, entry | {"erased_at": f"{soon:%Y-%m-%dT%H:%M:%S}.000Z"})))
        reader = log.db.start("events", "replay", "--type", "demand", "--colony", "open", **log.env)
        log.run("subject", "reapply")
        out, err = reader.communicate()
        assert [event["payload_estado"] for event in parsed(out.decode())] == ["apagado", "completo"] and not err, err


def test_running_processes_wait_instead_of_acting_on_a_copy_s_erasure() -> None:
    with Scene() as scene:
        log = Log(scene, STRICT)
        log.db.install("log")
        log.publish(BIA, ANA, fields={"tenant_id": "acme"})
        enqueue(log.db, ANA)
        log.db.run("outbox", "pause", *BILLING, "--destination", "log", "--reason", "test")
        copy = scene.snapshot()
        relay = log.db.start("worker", "run", *BILLING, "--destination", "log", "--bus", stderr="relay.log", **log.env)
        consumer = log.db.start("consume", "--colony", "open", "--type", "demand", "--from", "start", "--each", "--shell",
                                "cat >> got; until [ -e go ]; do sleep 0.05; done", stderr="consumer.log", **log.env)
        got = log.folder.path / "got"
        try:
            wait_until(lambda: got.exists() and log.db.number("SELECT count(*) FROM {p}outbox_worker") == 1, "both have started")
            copy.run("subject", "erase", "ana", *ACME, "--reason", "test", "--yes", **log.env)
            log.folder.write("go", "")
            log.db.run("outbox", "resume", *BILLING, "--destination", "log", "--reason", "test")
            for name in ("relay.log", "consumer.log"):
                wait_until(lambda name=name: "ERASURE_NOT_APPLIED" in ledger_of(log, name), lambda name=name: ledger_of(log, name))
            log.run(*REJECT)
            wait_until(lambda: got.read_text().count("\n") == 3, "both events and the message arrive")
        finally:
            for process in (relay, consumer):
                process.terminate()
                process.communicate()
        assert [event["payload_estado"] for event in parsed(got.read_text())] == ["completo"] * 3


def test_a_second_ledger_is_refused_until_it_is_rebuilt() -> None:
    with Scene() as scene:
        log = production(scene)
        assert "ERASURE_LEDGER_MISSING" in log.erase("ana", *ACME, status=2, TRILHA_ERASURE_LEDGER="laptop").err
        assert not (log.folder.path / "laptop").exists()
        other = scene.database("other")
        for words in (("init",), ("registry", "apply", "demand.json")):
            other.run(*words, TRILHA_ERASURE_LEDGER="second")
        for words in (("subject", "erase", "ana", *ACME, "--reason", "test", "--yes"), (*WORKER, "erp", "--stdout"), ("registry", "apply", "demand.json"),
                      ("consume", "--colony", "open", "--type", "demand", "--each", "--shell", "cat"),
                      ("events", "replay", "--type", "demand", "--colony", "open")):
            refused = attempt(log, *words, TRILHA_ERASURE_LEDGER="second")
            assert refused.status != 0 and "ERASURE_LEDGER_FOREIGN" in refused.err and not refused.out, refused
        assert is_whole(log)
        log.run("subject", "ledger", "--rebuild", "--reason", "one ledger for both", TRILHA_ERASURE_LEDGER="second")
        log.erase("ana", *ACME, TRILHA_ERASURE_LEDGER="second")
        assert "second: ok" in other.run("subject", "ledger", TRILHA_ERASURE_LEDGER="second").out


def test_a_log_from_before_ledger_ids_takes_only_the_ledger_that_has_its_key() -> None:
    with Scene() as scene:
        log = production(scene)
        log.db.sql("DELETE FROM {core}subject_key_state WHERE name = 'ledger_id'")
        log.folder.write("keys.erasures", "".join(line for line in ledger_of(log).splitlines(True) if "ledger_id" not in line))
        attempt(log, "events", "replay", "--type", "demand", "--colony", "open", TRILHA_ERASURE_LEDGER="laptop")
        assert not (log.folder.path / "laptop").exists()
        assert SECRET in work(log).out and "ledger_id" in ledger_of(log)


def test_a_named_ledger_that_is_unreachable_stops_no_start() -> None:
    with Scene() as scene:
        assert SECRET in work(production(scene), TRILHA_ERASURE_LEDGER="unmounted/ledger").out


def test_the_first_rule_creates_the_ledger_so_that_a_failover_stops_nothing() -> None:
    with Scene() as scene:
        log = production(scene, events=False)
        [header] = parsed(ledger_of(log))
        assert header["ledger_id"] and not header.get("wrapped")
        log.db = scene.backup()
        assert "ERASURE_NOT_APPLIED" not in work(log).err
        log.run("restore", "acknowledge", "--reason", "test")
        assert SECRET in work(log).out


@on_postgresql
def test_on_postgresql_a_process_with_the_keyring_must_name_the_ledger() -> None:
    with Scene() as scene:
        log = Log(scene, STRICT, TRILHA_ERASURE_LEDGER="", TRILHA_KEYRING="")
        log.db.install()
        enqueue(log.db, ANA)
        event = json.dumps({"tipo": "demand", "origem": "test", "payload": BIA})
        for words in ((*WORKER, "erp", "--stdout"), ("consume", "--colony", "closed", "--type", "demand", "--each", "--shell", "cat"), ("publish", "--ndjson"),
                      ("subject", "erase", "ana", *ACME, "--reason", "test", "--yes"), ("registry", "apply", "demand.json")):
            refused = log.folder.run(*words, stdin=event, TRILHA_STORE=log.db.url, TRILHA_KEYRING="file:keys")
            assert refused.status != 0 and "ERASURE_LEDGER_MISSING" in refused.err + refused.out and SECRET not in refused.out, refused
        assert not (log.folder.path / "keys.erasures").exists()
        assert SECRET in work(log, TRILHA_KEYRING="file:keys", TRILHA_ERASURE_LEDGER="named").out and "ledger_id" in ledger_of(log, "named")
        assert "ERASURE_LEDGER_MISSING" in work(log, TRILHA_KEYRING="file:keys", TRILHA_ERASURE_LEDGER="in-a-new-container").err


if __name__ == "__main__":
    tap.run(globals())
