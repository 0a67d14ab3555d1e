# person: report, export and erase reach dead letters, outboxes and inboxes, and name what they do not reach.
import hashlib
import json
import re
import subprocess
import urllib.parse
import uuid

from subject_data import ACME, BILLING, SECRET, STRICT, TABLES, WORKER, enqueue, holding, send
from support import tap, wait_until
from support.restores import Scene
from support.sealed_log import ANA, BIA, BOTH, Log, logins
from support.server import KIND
from support.stores import parsed


def report(log, *words, verb="report", subject="ana", **more):
    how = ("--json",) if verb == "report" else ("--reason", "request")
    return [line for line in parsed(log.run("subject", verb, subject, *ACME, *how, *words, **more).out) if "kind" in line]


def states(records):
    return sorted((r["kind"], r["state"]) for r in records)


def counts(outcome):
    return {(r["kind"], r["state"]): r.get("count") for r in parsed(outcome.out)[0]["records"]}


def doctor(log):
    return log.folder.run("doctor", TRILHA_STORE=log.db.url, **log.env).out


def received(log):
    return parsed((log.folder.path / "received").read_text())


def test_delivered_payloads_are_reported_exported_and_erased_and_a_resend_sends_the_erased_form():
    with Scene() as scene:
        log, db = Log(scene, STRICT), scene.app
        db.install("bus")
        ana = {**ANA, "cpf": "52998224725"}
        first = enqueue(db, ana)
        for payload in (BIA, BOTH):
            enqueue(db, payload)
        enqueue(db, {**ANA, "text": "another tenant"}, tenant="beta")
        log.run(*WORKER, "bus", "--bus")
        assert states(report(log)) == [("event", "sealed")] * 2 + [("message", "readable")] * 2
        assert SECRET not in json.dumps(report(log)) and SECRET not in log.run("subject", "report", "ana", *ACME).out
        own, shared = [r for r in report(log, verb="export") if r["kind"] == "message"]
        assert (own["message_id"], own["payload"], own["destinations"]) == (first, ana, {"bus": "Dispatched"})
        assert shared["values"] == {"/people/0/id": "ana", "/people/0/note": "first"} and "second" not in json.dumps(shared)
        assert db.number("SELECT count(*) FROM {p}outbox_operation WHERE action LIKE '%revealed' AND reason = 'request'") == 2

        preview = log.run("subject", "erase", "ana", *ACME, "--reason", "request").out
        assert re.search(r"event +sealed +- +demand +acme +2\n", preview) and holding(db) == ["outbox_message"], preview
        assert counts(log.erase("ana", *ACME, "--json")) == {("event", "erased"): 2, ("message", "erased"): 2, ("copy", "not_covered"): 2}
        assert holding(db) == holding(db, "52998224725") == holding(db, "first") == []
        assert holding(db, "another tenant") == holding(db, "no light") == ["outbox_message"] and holding(db, "second") == ["outbox_revision"]
        assert states(report(log)) == [("event", "erased")] * 2 + [("event", "tombstone")] + [("message", "erased")] * 2
        assert json.loads(log.erase("ana", *ACME, "--json").out)["already_erased"]

        before = log.opened()
        log.run("outbox", "resend", *BILLING, "--destination", "bus", "--since", "2000-01-01T00:00:00Z", "--reason", "test", "--yes")
        log.run(*WORKER, "bus", "--bus")
        assert log.opened() == before and db.number("SELECT count(*) FROM {p}outbox_lane") == 0
        log.erase("bia", *ACME)
        assert holding(db, "second") == holding(db, "no light") == []
        removed = log.run("outbox", "show", *BILLING, shared["message_id"], "--reveal", "--revision", "2", "--reason", "test")
        assert json.loads(removed.out) == {"trilha_apagado": {}}
        assert not db.is_sqlite or (db.sql("PRAGMA wal_checkpoint(TRUNCATE)") and SECRET.encode() not in db.path.read_bytes())


def test_a_waiting_message_keeps_its_position_and_reaches_every_destination_without_the_person():
    with Scene() as scene:
        log, db = Log(scene, STRICT), scene.app
        db.install("bus")
        log.run("outbox", "route", *BILLING, "*", "erp")
        for payload in (BIA, ANA, BOTH):
            enqueue(db, payload)
        subject = json.loads(log.erase("ana", *ACME, "--json").out)["titular_id"]  # nothing was sealed yet
        assert holding(db) == []
        enqueue(db, {**ANA, "text": "she is back"})
        send(log, "cat >> received")
        log.run(*WORKER, "bus", "--bus")
        shared = {"kind": "meeting", "people": [{}, BOTH["people"][1]]}
        assert log.opened() == [("completo", BIA), ("apagado", {"kind": "road"}), ("apagado", shared), ("completo", {**ANA, "text": "she is back"})]
        envelopes = received(log)
        assert [(int(e["previous_sequence"]), int(e["aggregate_sequence"])) for e in envelopes] == [(0, 1), (1, 2), (2, 3), (3, 4)]
        marks = [e["payload"].pop("trilha_apagado", None) for e in envelopes]
        assert [e["payload"] for e in envelopes[:3]] == [BIA, {"kind": "road"}, shared]
        assert marks[0] is marks[3] is None and marks[1]["titulares"] == [subject] and "/text" in marks[1]["campos"]

        enqueue(db, {"kind": "road", "trilha_apagado": marks[1]}, key="copied")
        log.run(*WORKER, "bus", "--bus")
        assert db.sql("SELECT error_code FROM {p}outbox_lane WHERE state = 'X'") == [("PAYLOAD_INVALID",)], "the mark is bound to its message"


def test_error_texts_answers_revisions_and_inbox_results_go_with_the_payload():
    with Scene() as scene:
        log, db = Log(scene, STRICT), scene.app
        db.install()
        dead, discarded = enqueue(db, ANA), enqueue(db, ANA, key="43")
        enqueue(db, {**ANA, "kind": 7}, key="invalid")
        corrected = enqueue(db, ANA, key="corrected")
        log.run("outbox", "correct", *BILLING, corrected, log.folder.write("bia.json", json.dumps(BIA)), "--reason", "wrong person")
        send(log, "cat >/dev/null; exit 65")
        db.sql(f"UPDATE {{p}}outbox_attempt SET error_text = 'refused {SECRET}' WHERE aggregate_id = 1",
               f"UPDATE {{p}}outbox_lane SET error_text = 'refused {SECRET}' WHERE aggregate_id = 1",
               f"INSERT INTO {{p}}outbox_answer SELECT aggregate_id, aggregate_sequence, destination, {'at_us' if db.is_sqlite else 'at'}, error_code, "
               f"422, 5, 'answered {SECRET}' FROM {{p}}outbox_attempt WHERE aggregate_id = 1")
        log.run("outbox", "reconcile", *BILLING, discarded, "--destination", "erp", "--says", "Refused", "--note", f"no {SECRET}")
        log.run("outbox", "discard", *BILLING, discarded, "--destination", "erp", "--reason", "test")
        at = ("accepted_us", "0") if db.is_sqlite else ("accepted_at", "now()")
        db.sql(*(f"INSERT INTO {{p}}inbox_message (tenant_id, consumer, message_id, payload_sha256, result, {at[0]}) "
                 f"VALUES ('acme', '{consumer}', '{message}', '{'0' * 64}', '{result}', {at[1]})"
                 for consumer, message, result in (("a", dead, SECRET), ("b", dead, SECRET), ("b", uuid.uuid4(), "kept"))))
        assert set(holding(db)) >= set(TABLES) - {"outbox_revision", "outbox_breaker", "outbox_lane"}
        if not db.is_sqlite:
            db.sql("ANALYZE")
            assert SECRET not in str(db.sql("SELECT s::text FROM pg_stats s WHERE schemaname = 'billing'"))
        exported = report(log, verb="export")
        assert {kind for kind, _ in states(exported)} == {"message", "revision", "attempt", "receipt", "inbox"}
        assert {r.get("text") or r.get("result") for r in exported} >= {f"refused {SECRET}", f"answered {SECRET}", f"no {SECRET}", SECRET}
        assert all((r["event"]["tipo"], r["event"]["payload"]) == (f"trilha.subject.{r['kind']}", {}) and "fields" in r for r in exported)
        assert SECRET not in json.dumps(report(log)) and "no light" not in json.dumps(exported)

        log.erase("ana", *ACME, status=4, TRILHA_FAULT="person.erase.before_message=fail:2")
        assert "outbox_message" in holding(db) and "subject reapply" in doctor(log)
        assert not json.loads(log.erase("ana", *ACME, "--json").out)["already_erased"]
        assert holding(db) == [] and holding(db, "no light") == ["outbox_revision"] and holding(db, "kept") == ["inbox_message"]
        assert "subject reapply" not in doctor(log)
        [(form,)] = db.sql(f"SELECT payload FROM {{p}}outbox_revision WHERE message_id = '{dead}'")
        assert db.sql(f"SELECT DISTINCT payload_sha256 FROM {{p}}inbox_message WHERE message_id = '{dead}'") == [(hashlib.sha256(form.encode()).hexdigest(),)]
        assert db.number("SELECT count(*) FROM {p}outbox_lane WHERE state = 'X'") == 3


def test_an_erasure_waits_for_the_worker_that_is_sending_the_message():
    with Scene() as scene:
        log, db = Log(scene, STRICT), scene.app
        db.install()
        enqueue(db, ANA)
        worker = db.start(*WORKER, "erp", "--exec", "sh", "-c", "touch sending; until [ -e go ]; do sleep 0.02; done; cat >&2; exit 65")
        try:
            wait_until((log.folder.path / "sending").exists, "the worker sends")
            erasure = db.start("subject", "erase", "ana", *ACME, "--reason", "request", "--yes", **log.env)
            wait_until(lambda: db.number("SELECT count(*) FROM {p}outbox_subject_search") == 2, "the erasure has read the outbox")
            assert holding(db) == ["outbox_message"]
        finally:
            (log.folder.path / "go").touch()
            worker.communicate()
        erasure.communicate()
        assert erasure.returncode == 0 and holding(db) == []


@tap.only_if(KIND == "postgresql")
def test_an_erasure_waits_for_a_transaction_that_enqueued_before_it():
    with Scene() as scene:
        log, db = Log(scene, STRICT), scene.app
        db.install()
        log.publish(ANA, fields={"tenant_id": "acme"})
        values = f"'acme', 'order', '1', 'demand', '1.0.0', '{json.dumps(ANA)}', 'billing', '{uuid.uuid4()}'"
        asks_again = ("SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid() "
                      "AND query LIKE '%outbox_subject_begin%' AND query_start > (SELECT min(at) FROM {p}outbox_subject_search)")
        with subprocess.Popen(["psql", "-XqAt", db.url], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as producer:
            print(f"BEGIN; SELECT billing.outbox_enqueue({values});", file=producer.stdin, flush=True)
            producer.stdout.readline()
            erasure = db.start("subject", "erase", "ana", *ACME, "--reason", "request", "--yes", **log.env)
            wait_until(lambda: erasure.poll() is not None or db.number(asks_again), "the erasure waits")
            producer.communicate("COMMIT;")
        erasure.communicate()
        assert erasure.returncode == 0
        assert db.number("SELECT count(*) FROM {p}outbox_message") == 1 and holding(db) == []


def test_a_large_message_about_two_people_still_reaches_the_log_for_the_other():
    with Scene() as scene:
        log, db = Log(scene, STRICT), scene.app
        db.install("bus")
        other = {"id": "bia", "note": "x" * 700_000}
        enqueue(db, {"people": [{"id": "ana", "note": SECRET}, other]})
        log.erase("ana", *ACME)
        log.run(*WORKER, "bus", "--bus")
        assert holding(db) == [] and log.opened() == [("apagado", {"people": [{}, other]})]
        forged = json.dumps({**BIA, "text": "x" * 1_100_000, "trilha_apagado": {}})
        assert "PAYLOAD_TOO_LARGE" in log.run("publish", "--type", "demand", "--origin", "test", stdin=forged, status=3).err


def test_another_database_is_searched_if_registered_and_named_if_not_and_its_restore_is_erased_again():
    with Scene() as scene:
        log, shop = Log(scene, STRICT), scene.database("shop")
        shop.install("bus")
        enqueue(shop, ANA)
        enqueue(shop, {"customer": "ana", "street": "Rua Bromelia"}, key="43", tipo="unregistered")
        shop.run(*WORKER, "bus", "--bus", "--log", log.db.url, **log.env)
        assert "not covered: outbox billing" in log.run("subject", "report", "ana", *ACME, "--json", status=4).err

        def register(url):
            log.folder.write("trilha.yaml", json.dumps({"store": log.db.url, "sources": [{"name": "shop", "store": url, "schema": "billing"}]}))
        register("sqlite:missing.db")
        assert ("outbox", "unreached") in states(report(log, status=4))
        failed = log.erase("ana", *ACME, status=4)
        assert "SUBJECT_INCOMPLETE" in failed.err and "shop" in failed.err and log.opened()[0][0] == "apagado"
        assert "SUBJECT_INCOMPLETE" in log.run("subject", "report", "nobody", *ACME, status=4).err

        scene.app = shop
        backup = scene.backup()
        register(shop.url)
        assert counts(log.erase("ana", *ACME, "--json"))["message", "mentioned"] == 1 and holding(shop) == []
        assert "Bromelia" not in json.dumps(report(log, verb="export")) and holding(shop, "Bromelia")
        log.erase("ana", *ACME, "--mentions")
        assert holding(shop, "Bromelia") == []

        register(backup.url)
        assert holding(backup) and "subject reapply" in doctor(log)
        backup.restore("begin")
        assert "SUBJECT_INCOMPLETE" in backup.run("restore", "finish", "--reason", "test", status=4).err, "it needs the keyring"
        backup.run("restore", "finish", "--reason", "test", **log.env)
        assert holding(backup) == holding(backup, "Bromelia") == []


@tap.only_if(KIND == "postgresql")
def test_an_outbox_needs_the_duty_operator_and_nothing_else():
    with Scene() as scene:
        log, db = Log(scene, STRICT), scene.app
        db.install()
        enqueue(db, ANA)
        log.publish(ANA, fields={"tenant_id": "acme"})
        with logins(db) as roles:
            log.db = roles["both"]
            exported = log.run("subject", "export", "ana", *ACME, "--reason", "request", status=4)
            assert [line["event"]["payload"] for line in parsed(exported.out)] == [ANA] and "not covered: outbox billing" in exported.err
            assert not json.loads(log.erase("ana", *ACME, "--json", status=4).out)["complete"] and holding(db) == ["outbox_message"]
            assert "not reached: outbox billing" in log.run("subject", "reapply", status=4).err
            assert "outbox billing" in log.erase("nobody", *ACME, status=4).err
            log.folder.write("trilha.yaml", json.dumps({"sources": [{"name": "shop", "store": log.db.url, "schema": "billing"}]}))
            assert "not reached: outbox shop" in log.erase("ana", *ACME, status=4).err, "a registered outbox is required"
            db.run("outbox", "grant", urllib.parse.unquote(urllib.parse.urlsplit(log.db.url).username), *BILLING, "--duty", "operator")
            assert [r["payload"] for r in report(log, verb="export") if r["kind"] == "message"] == [ANA]
            log.erase("ana", *ACME)
            assert holding(db) == []


def test_sources_that_cannot_be_read_are_named_and_do_not_stop_an_erasure():
    with Scene() as scene:
        log = Log(scene)
        log.publish(ANA, fields={"tenant_id": "acme"})
        log.folder.write("trilha.yaml", json.dumps({"sources": [{"name": "shop", "store": "${TRILHA_TEST_NOT_SET}"}]}))
        erased = log.erase("ana", *ACME, "--json", status=4)
        assert not json.loads(erased.out)["complete"] and "not covered: the outboxes of the section" in erased.err, erased
        assert [record["state"] for record in report(log, status=4)] == ["erased", "tombstone"]


def test_a_request_without_a_tenant_names_the_tenants_that_it_does_not_cover():
    with Scene() as scene:
        log = Log(scene)
        log.publish(ANA, BIA)
        assert "tenants" not in log.erase("bia").err
        log.publish(ANA, fields={"tenant_id": "acme"})
        assert "has tenants" in log.run("subject", "erase", "ana", "--reason", "request", status=4).err and "has tenants" in log.erase("ana", status=4).err
        assert "has tenants" not in log.erase("ana", *ACME).err


def test_dead_letters_lose_their_texts_and_raise_no_standing_alarm():
    with Scene() as scene:
        log = Log(scene)
        log.publish(ANA, fields={"tenant_id": "acme"})
        log.consume("open", "--require-full", shell="cat >/dev/null; echo no 52998224725 >&2; exit 1")
        [letter] = report(log, verb="export")[0]["dead_letters"]
        assert letter["state"] == "sealed" and "52998224725" in json.dumps(letter)
        log.db.sql(f"UPDATE {{core}}dead_letter_queue SET mensagem_erro = 'as release 0.2.0: {SECRET}', pilha_erro = '{SECRET}'")
        assert re.search(r"dead_letter .* readable .* open: pendente", log.run("subject", "report", "ana", *ACME).out)
        log.erase("ana", *ACME)
        assert SECRET not in str(log.db.sql("SELECT * FROM {core}dead_letter_queue")) and report(log)[0]["dead_letters"][0]["state"] == "erased"
        assert "trilha dlq" in doctor(log)
        log.run("dlq", "reprocess", "--colony", "open", "--require-full", "--each", "--shell", "exit 1")
        log.grant("rebuilt")
        assert log.consume("rebuilt", "--require-full") == []
        assert log.db.sql("SELECT status FROM {core}dead_letter_queue") == [("resolved",)] * 2
        assert all(text.endswith("[SUBJECT_ERASED]") for text in log.letters())
        assert "trilha dlq" not in doctor(log)


def test_events_whose_key_a_restore_lost_are_reported_as_unreadable():
    with Scene() as scene:
        log = Log(scene)
        log.publish(BIA, ANA, fields={"tenant_id": "acme"})
        log.db.sql(f"DELETE FROM {{core}}subject_key WHERE subject_id = '{log.run('subject', 'id', 'ana', *ACME).out.strip()}'")
        assert states(report(log)) == [("event", "unreadable")]
        assert "SUBJECT_NOT_FOUND" in log.run("subject", "report", "nobody", *ACME, status=1).err


if __name__ == "__main__":
    tap.run(globals())
