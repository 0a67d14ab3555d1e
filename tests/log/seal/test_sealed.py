# seal: sealed fields, grants, erasure, restore and key rotation, through the command line.
import base64
import concurrent.futures
import json
import threading
import uuid

from support import program, tap, wait_until
from support.restores import Scene
from support.sealed_log import ANA, BIA, BOTH, Log, schema
from support.stores import parsed


def test_only_a_colony_with_a_grant_gets_the_sealed_fields():
    with Scene() as scene:
        log = Log(scene)
        payloads = [ANA, BIA, BOTH, {"kind": "nobody"}]
        log.publish(*payloads)
        full = [("completo", p) for p in payloads]
        assert log.consume("open") == full and log.opened() == full
        assert log.consume("other")[:2] == log.replay()[:2] == [("redigido", {"kind": "road"}), ("redigido", {"kind": "lamp"})]
        assert "SEALED_GRANT_MISSING" in log.run("events", "replay", "--colony", "other", status=1).err
        assert [g["colonia"] for g in parsed(log.run("subject", "grants", "--json").out)] == ["open"]
        log.run("subject", "revoke", "open", "--type", "demand", "--reason", "test")
        log.publish(BIA)
        assert log.consume("open") == [("redigido", {"kind": "lamp"})]
        actions = {a for a, in log.db.sql("SELECT action FROM {core}audit_log")}
        assert actions >= {"trilha.sealed.granted", "trilha.sealed.revoked", "trilha.sealed.replayed"}, actions


def test_a_dead_letter_holds_no_sealed_word_and_its_retry_is_opened():
    with Scene() as scene:
        log = Log(scene)
        log.publish(ANA)
        log.consume("open", shell="cat >&2; exit 1")
        log.run("dlq", "reprocess", "--colony", "open", "--each", "--shell", "cat >&2; exit 1", status=1)
        stored = str(log.db.sql("SELECT * FROM {core}dead_letter_queue")) + log.run("dlq", "list", "--json").out
        assert "ERROR_TEXT_SEALED" in stored and "road" not in stored, stored
        revealed = log.run("dlq", "show", "1", "--reveal", "--reason", "test").out
        assert "road" in revealed and "Azaleia" not in revealed, revealed
        log.run("dlq", "reprocess", "--colony", "open", "--each", "--shell", "cat > retried")
        assert json.loads((log.folder.path / "retried").read_text())["payload"] == ANA


def test_the_reason_of_a_retry_is_not_stored_for_an_event_with_sealed_fields():
    with Scene() as scene:
        log = Log(scene)
        log.publish(ANA, {"kind": "nobody"})
        fails_once = "test -e failed || { touch failed; echo no such street >&2; exit 75; }; rm failed"
        for colony, keyring in (("open", "file:keys"), ("shut", "")):
            log.run("consume", "-c", colony, "-t", "demand", "--from", "start", "--once", "--each", "--retry-attempts", "2", "--retry-delay-ms", "1",
                    "--shell", f"{fails_once}; '{program.PROGRAM}' consumers list -c {colony} --json >> {colony}", TRILHA_KEYRING=keyring)
            listed = parsed((log.folder.path / colony).read_text())
            assert [(row["retry_sequence"], row.get("retry_error")) for row in listed] == [("1", None), ("2", "no such street")], listed


def test_a_handler_that_requires_the_full_payload_gets_dead_letters_with_codes():
    with Scene() as scene:
        log = Log(scene, schema(dropped={"x-redacao": "remover"}))
        log.publish(ANA, BIA, {**BIA, "dropped": 1})
        assert log.opened()[2] == ("redigido", BIA)
        log.erase("ana")
        assert log.consume("open", "--require-full") == [("completo", BIA)]
        assert log.consume("other", "--require-full") == []
        assert [text.rsplit(" ", 1)[1] for text in log.letters()] == ["[SUBJECT_ERASED]", "[PAYLOAD_NOT_FULL]"] + 3 * ["[SEALED_GRANT_MISSING]"]


def test_sealed_values_expire():
    with Scene() as scene:
        log = Log(scene, schema({"validade_selados": "1s"}))
        log.publish(BIA)
        wait_until(lambda: log.opened() == [("redigido", {"kind": "lamp"})], "the values expire")
        assert log.consume("open", "--require-full") == [] and "[SEALED_EXPIRED]" in log.letters()[0]
        assert json.loads(log.run("subject", "report", "bia", "--json").out)["state"] == "expired"


def test_erasure_reaches_one_subject_of_one_tenant_and_is_reported():
    with Scene() as scene:
        log = Log(scene)
        first = {"event_id": str(uuid.uuid4())}
        log.publish(ANA, fields=first)
        log.publish(BIA, BOTH)
        log.publish(ANA, fields={"tenant_id": "t2"})
        assert '"same"' in log.publish(ANA, fields=first).out
        exported = [e["event"]["payload"] for e in parsed(log.run("subject", "export", " ana ", "--reason", "request", status=4).out)]
        assert exported[0] == ANA and "first" in str(exported[1]) and "second" not in str(exported) and len(exported) == 2
        log.run("subject", "erase", "ana", "--reason", "request", status=4)
        assert log.opened()[0] == ("completo", ANA)
        assert "SUBJECT_NOT_FOUND" in log.erase("anna", status=1).err
        assert "tenant t2" in log.erase("ana", status=4).err
        assert log.opened() == [("apagado", {"kind": "road"}), ("completo", BIA),
                                ("apagado", {"kind": "meeting", "people": [{}, BOTH["people"][1]]}), ("completo", ANA)]
        assert json.loads(log.erase("ana", "--json", status=4).out)["already_erased"]
        assert log.tombstones() == [log.run("subject", "id", "ana").out.strip()]
        assert '"unknown"' in log.publish(ANA, fields=first).out  # the digest no longer confirms a guess
        log.publish(ANA)
        report = parsed(log.run("subject", "report", "ana", "--json", status=4).out)
        assert [r["state"] for r in report] == ["erased", "erased", "tombstone", "sealed"] and "Azaleia" not in str(report)
        assert report[1]["fields"] == ["/people/0/id", "/people/0/note"]
        trail = str(log.db.sql("SELECT action, entity_id, metadata FROM {core}audit_log"))
        for action in ("trilha.subject.exported", "trilha.subject.reported", "trilha.erasure.requested", "trilha.subject.erased"):
            assert action in trail
        assert "ana" not in trail + (log.folder.path / "keys.erasures").read_text()


def test_erasure_unlinks_salted_hashes_and_a_number_names_a_subject():
    with Scene() as scene:
        log = Log(scene, schema({"hash_por_titular": "/who"}, phone={"x-redacao": "hash"}))
        log.publish(*({"who": who, "phone": "555"} for who in (1700, 1700, 18)))
        log.erase("1700")
        log.publish({"who": 1700, "phone": "555"})
        tokens = [payload["phone"] for _, payload in log.replay()]
        assert tokens[0] == tokens[1] and len(set(tokens)) == 3


def test_a_moved_ciphertext_or_a_lost_key_is_refused_with_a_code():
    with Scene() as scene:
        log = Log(scene)
        log.publish(BIA)
        [(event_id, text)] = log.db.sql("SELECT event_id, sealed FROM {core}event_log")
        log.forge(1)
        log.forge(1, sealed=f"'{text[:-8]}'")
        assert log.consume("open") == [("completo", BIA)]
        assert [t.endswith("[SEALED_INVALID]") for t in log.letters()] == [True, True]
        # The same event in another log with the same keys, its text moved to another field.
        raw = base64.urlsafe_b64decode(text[3:] + "==").replace(b"/text", b"/kind")
        moved = text[:3] + base64.urlsafe_b64encode(raw).decode().rstrip("=")
        for name, value, status in (("same", text, 0), ("moved", moved, 1)):
            other = scene.database(name)
            other.run("init")
            other.run("registry", "apply", "demand.json")
            other.run("subject", "grant", "open", "--type", "demand", "--reason", "test")
            other.sql("INSERT INTO {core}event_log (event_id, tipo, versao_schema, timestamp, origem, payload, sealed) "
                      f"VALUES ('{event_id}', 'demand', '1.0.0', '2026-01-01T00:00:00.00Z', 'test', '{{}}', '{value}')")
            done = other.run("events", "replay", "--colony", "open", status=status, TRILHA_KEY_DATABASE=log.db.url, **log.env)
            assert ("no light" in done.out) if status == 0 else ("SEALED_INVALID" in done.err)
        log.db.sql(f"DELETE FROM {{core}}subject_key WHERE subject_id <> '{'0' * 32}'")
        assert "SUBJECT_KEY_MISSING" in log.run("events", "replay", "--colony", "open", status=1).err


def test_an_erasure_survives_the_restore_of_an_older_backup():
    with Scene() as scene:
        log = Log(scene)
        log.publish(ANA, BIA)
        backup = scene.backup()
        log.erase("ana")
        log.db = backup
        erased = [("apagado", {"kind": "road"}), ("completo", BIA)]
        assert "ERASURE_NOT_APPLIED" in log.run("events", "replay", "--colony", "open", status=4).err and log.keys()["ledger_pending"] == 1
        assert "subject reapply" in log.run("doctor", status=1).out
        log.run("restore", "begin", "--reason", "test")
        assert "colony open" in log.run("restore", "finish", "--reason", "test").err
        assert len(log.tombstones()) == 1 and log.keys()["ledger_pending"] == 0
        assert log.db.number("SELECT count(*) FROM {core}audit_log WHERE action = 'trilha.erasure.reapplied'") == 1
        log.env["TRILHA_ERASURE_LEDGER"] = "unmounted/ledger"
        assert log.opened() == erased


def test_keys_can_live_in_a_database_of_their_own():
    with Scene() as scene:
        keys = scene.database("keys")
        keys.run("init")
        log = Log(scene, TRILHA_KEY_DATABASE=keys.url)
        log.publish(ANA, BIA)
        log.erase("ana")
        assert [state for state, _ in log.opened()] == ["apagado", "completo"]
        assert log.db.number("SELECT count(*) FROM {core}subject_key") == 0
        assert "KEY_DATABASE_MISMATCH" in log.run("subject", "id", "bia", status=2, TRILHA_KEY_DATABASE="").err


def test_a_kill_at_each_step_leaves_no_event_without_its_key_and_no_half_erasure():
    with Scene() as scene:
        log = Log(scene)
        log.publish(BIA)
        for point in ("seal.key.before_store", "seal.key.after_store"):
            log.publish(ANA, status=-9, TRILHA_FAULT=f"{point}=kill")
            assert log.opened() == [("completo", BIA)]
        steps = ("before_ledger", "after_ledger", "after_key", "before_tombstone")
        log.publish(*({"who": step} for step in steps))
        for step in steps:
            log.erase(step, status=-9, TRILHA_FAULT=f"seal.erase.{step}=kill")
        stopped = log.run("events", "replay", "--colony", "open", status=4)
        assert "ERASURE_NOT_APPLIED" in stopped.err and stopped.out.count("completo") == 2 and "after_ledger" not in stopped.out
        with open(log.folder.path / "keys.erasures", "a") as ledger:
            ledger.write('{"erased_at":"20')  # a write that was cut short
        log.erase("before_ledger")
        log.run("subject", "reapply")
        assert len(log.tombstones()) == 4 and log.keys()["erased"] == log.keys()["ledger_entries"] == 4
        assert [state for state, _ in log.opened()] == ["completo"] + 4 * ["apagado"]


def test_a_running_publisher_and_reader_see_an_erasure_when_it_returns():
    with Scene() as scene:
        log = Log(scene)
        env = {**log.env, "stderr": "stderr"}
        publisher = log.db.start("publish", "--ndjson", "--json", **env)
        reader = log.db.start("events", "tail", "--from-start", "--type", "demand", "--colony", "open", **env)
        sent, tailed = [], []

        def send():
            line = {"tipo": "demand", "origem": "test", "payload": {"who": "ana", "text": len(sent)}}
            publisher.stdin.write(json.dumps(line).encode() + b"\n")
            publisher.stdin.flush()
            sent.append(json.loads(publisher.stdout.readline()))
            tailed.append(json.loads(reader.stdout.readline())["payload_estado"])

        try:
            send()
            eraser = threading.Thread(target=log.erase, args=("ana",))
            eraser.start()
            while eraser.is_alive():
                send()
                eraser.join(0.02)
            send()
        finally:
            for process in (publisher, reader):
                process.kill()
                process.communicate()
        states = [state for state, _ in log.opened()]
        assert tailed[0] == tailed[-1] == states[-1] == "completo" and states[0] == "apagado"
        assert states == sorted(states) and len(states) == len(sent)  # erased, and then under the new key


def test_publishers_that_race_for_new_subjects_agree_on_one_key_each():
    with Scene() as scene, concurrent.futures.ThreadPoolExecutor() as pool:
        log = Log(scene)
        payloads = [{"who": f"p{n}"} for n in range(40)]
        list(pool.map(lambda order: log.publish(*order), (payloads, payloads[::-1], payloads)))
        assert sorted(map(str, log.opened())) == sorted(3 * [str(("completo", p)) for p in payloads])
        assert log.keys()["live"] == len(payloads)


def test_a_replay_opens_several_pages_of_new_keys_around_erased_ones():
    with Scene() as scene:
        log = Log(scene)
        payloads = [{"people": [{"id": f"p{n}"}, {"id": f"p{n // 2}"}]} for n in range(700)]
        log.publish(*payloads)
        log.erase("p600")
        expected = [("completo", p) for p in payloads]
        expected[600] = ("apagado", {"people": [{}, {"id": "p300"}]})
        assert log.opened() == expected


def test_rotation_resumes_and_frees_the_old_root_key():
    with Scene() as scene:
        log = Log(scene)
        payloads = [{"who": f"p{n}"} for n in range(700)]
        log.publish(*payloads)
        subject = log.run("subject", "id", "p1").out
        log.run("keyring", "add", "keys", "--kid", "two")
        log.run("subject", "rotate", status=-9, TRILHA_FAULT="seal.rotate.before_store=kill:3")
        assert log.keys()["old_root"] == 200 and log.opened() == [("completo", p) for p in payloads]
        keys = log.folder.path / "keys"
        both = keys.read_text()
        newest = "".join(line for line in both.splitlines(True) if not line.startswith("one:"))
        keys.write_text(newest)
        assert "ROOT_KEY_MISSING" in log.run("events", "replay", "--colony", "open", status=1).err
        keys.write_text(both)
        assert ": 200;" in log.run("subject", "rotate").out
        assert log.db.number("SELECT count(*) FROM {core}audit_log WHERE action = 'trilha.rotation.started'") == 2
        keys.write_text(newest)
        assert log.opened() == [("completo", p) for p in payloads] and log.run("subject", "id", "p1").out == subject


if __name__ == "__main__":
    tap.run(globals())
