# person: an erasure hits the people who were meant, and says what it left.
import contextlib
import json
import sqlite3
import subprocess

from subject_data import ACME, BILLING, SECRET, STRICT, WORKER, enqueue, holding, send
from support import tap
from support.restores import Scene
from support.sealed_log import ANA, BIA, Log
from support.server import KIND

DIGITS = {"type": "object", "properties": {"who": {"x-redacao": {"selar": {"titular": "/who", "forma": "digitos"}}}}}


def erase_list(log, text, *words, **more):
    (log.folder.path / "people").write_bytes(text.encode())
    return log.run("subject", "erase", "--list", "people", "--reason", "request", *words, **more)


def readable(log):
    return [payload["who"] for state, payload in log.opened() if state == "completo"]


def gaps(outcome, kind):
    result = json.loads(outcome.out)
    return result["complete"], [record.get("source") for record in result["records"] if record["kind"] == kind]


def test_a_number_that_a_spreadsheet_changed_erases_nobody():
    with Scene() as scene:
        log, people = Log(scene, DIGITS), ["17", "170", "012.345.678-90", "12.345.000"]
        log.publish(*({"who": who} for who in people))
        for line in ("17.0", '"17,0"', "1;70", "1\t70"):
            assert "line 3 of people: ambiguous" in erase_list(log, f"17\n\n{line}\n", "--yes", "--force", status=3).err
        assert "SUBJECT_AMBIGUOUS" in log.erase("17.0", status=3).err
        assert "SUBJECT_AMBIGUOUS" in log.run("subject", "export", "17.0", "--reason", "request", status=3).err
        damaged = "cpf\n17\n1234567890\n"
        preview = erase_list(log, damaged, status=4)
        assert [row.split()[:3] for row in preview.out.splitlines()[1:]] == [["1", "cpf", "nobody"], ["2", "17", "sealed"], ["3", "1234567890", "damaged"]]
        for said in (preview.err, erase_list(log, damaged, "--yes", status=1).err):
            assert "line 1 of people: nothing was sealed" in said and "line 3 of people: the id looks damaged" in said
        assert readable(log) == people and log.tombstones() == []
        erase_list(log, '17\n="01234567890"\n12.345.000', "--yes")
        assert readable(log) == ["170"]


def line_states(log, lines):
    return [line["state"] for line in json.loads(erase_list(log, "\n".join(lines), "--json", status=4).out)["lines"]]


def test_fractions_negative_numbers_and_scientific_notation_refuse_a_list():
    with Scene() as scene:
        log, people = Log(scene, DIGITS), ["17", "175", "1750", "012.345.678-90"]
        log.publish(*({"who": who} for who in people))
        assert "line 1 of" in erase_list(log, "17.5", "--yes", status=1).err
        damaged = ["17.50", "-17", "1.7E+11", "1,23457E+10", "1e+05", "1.23456789E9", "0    17", "17,Ana"]
        assert line_states(log, [*damaged, "1.750", "17-5", "012.345.678.90"]) == ["damaged"] * len(damaged) + ["sealed"] * 3
        forced = erase_list(log, "1234567890", "--yes", "--json", "--force", status=4)
        assert not json.loads(forced.out)["complete"] and "line 1 of" in forced.err
        assert line_states(log, ["1234567890"]) == ["damaged"] and readable(log) == people


def test_a_request_for_one_person_refuses_a_damaged_id_unless_it_was_published() -> None:
    with Scene() as scene:
        log = Log(scene, DIGITS)
        log.publish(*({"who": who} for who in ("175", "1711", "28.5", "39.5")))
        for verb, *words in (("report",), ("export", "--reason", "request"), ("erase", "--reason", "request", "--yes")):
            for damaged in ("17.5", "17,5", " 17.5", "-175", "17.11"):
                assert "SUBJECT_AMBIGUOUS" in log.run("subject", verb, *words, "--", damaged, status=3).err
            log.run("subject", verb, *words, "28.5")
        log.erase("28.5")
        erase_list(log, "39.5", "--yes")
        assert readable(log) == ["175", "1711"]
        log.erase("17.5", "--force")
        assert readable(log) == ["1711"]
        scene.app.install()
        enqueue(scene.app, {"who": "465"})
        enqueue(scene.app, {"who": "57.5"})
        assert "--mentions" in log.erase("46.5", *ACME, status=1).err
        log.erase("57.5", *ACME)
        assert holding(scene.app, '"465"') and not holding(scene.app, '"57.5"')


def test_people_without_sealed_events_are_named_and_do_not_stop_a_list():
    with Scene() as scene:
        log = Log(scene)
        log.publish(*({"who": who} for who in ("17", "0042", "1234", "c-9", "175", "17.5", "-17", "1e5")))
        damaged = ["17.0", '"17,00"', "42", "42.0", "'0042", '"1,234"', "1.234", '0,Ana,"c-9"']
        strangers = [str(number) for number in range(5000, 5200)]
        assert line_states(log, ["17", *strangers, *damaged]) == ["sealed"] + ["nobody"] * 200 + ["damaged"] * len(damaged)
        nightly = erase_list(log, "17.5\n-17\n18\n1e5\n", "--yes", "--json", status=4)
        assert "line 3 of people" in nightly.err and not json.loads(nightly.out)["complete"]
        assert readable(log) == ["17", "0042", "1234", "c-9", "175"]


def test_a_list_is_read_as_spreadsheets_save_it_and_can_be_repeated():
    with Scene() as scene:
        log, people = Log(scene), ["c-17", "c-18", 'a "b"', "Silva, Ana", "auth0|7"]
        log.publish(BIA, *({"who": who} for who in people))
        text = '\ufeffsep=;\r\nc-17,\r\n;;\r\n \u00a0\r\n"c-18";\ufeff"a ""b"""\rSilva, Ana\nauth0|7\nstranger'
        first = json.loads(erase_list(log, text, "--yes", "--json", "--force").out)
        assert [line["state"] for line in first["lines"]] == ["sealed"] * 5 + ["nobody"] and readable(log) == ["bia"]
        again = json.loads(erase_list(log, text, "--yes", "--json").out)
        assert [line["state"] for line in again["lines"]] == ["erased"] * 5 + ["never_sealed"]
        assert first["unknown"] == again["unknown"] == 1 and again["already_erased"] and again["complete"]


def test_an_erasure_is_incomplete_while_the_subject_has_a_key_in_an_unstated_tenant():
    with Scene() as scene:
        log = Log(scene)
        log.publish(ANA)
        for tenant, payload in (("beta", ANA), ("gamma", BIA), ("acme", ANA), ("beta", ANA)):
            log.publish(payload, fields={"tenant_id": tenant})
        assert gaps(log.erase("ana", *ACME, "--json", "--dry-run", status=4), "tenant") == (False, [None])
        assert gaps(log.erase("ana", "--json", status=4), "tenant") == (False, ["acme", "beta"])
        assert gaps(log.erase("ana", *ACME, "--json"), "tenant") == (True, []), "in another tenant, she is another person"
        listed = erase_list(log, "ana", "--yes", "--json", status=4)
        assert not json.loads(listed.out)["complete"] and "tenant beta: line 1" in listed.err and "acme" not in listed.err
        log.erase("ana", "--tenant", "beta")
        assert gaps(log.erase("ana", "--json"), "tenant") == (True, [])


def test_a_list_or_a_tenant_is_incomplete_while_payloads_stay_in_an_outbox():
    with Scene() as scene:
        log, shop = Log(scene, STRICT), scene.database("shop")
        shop.install("bus")
        enqueue(shop, ANA)
        shop.run(*WORKER, "bus", "--bus", "--log", log.db.url, **log.env)
        words = (*ACME, "--yes", "--json")

        def leaves(outcome, what):
            return not json.loads(outcome.out)["complete"] and f"not covered: {what}" in outcome.err
        assert leaves(erase_list(log, "ana", *words, status=4), "outbox billing")
        log.db.install()
        assert leaves(log.erase("--all", *ACME, "--json", status=4), "outbox billing")
        log.folder.write("trilha.yaml", json.dumps({"sources": [{"name": "shop", "store": shop.url, "schema": "billing"}]}))
        assert json.loads(erase_list(log, "ana", *words).out)["complete"]
        assert leaves(erase_list(log, "ana", *words, "--mentions", status=4), "--mentions")


@tap.only_if(KIND == "sqlite")
def test_sqlite_s_files_hold_no_erased_text_or_the_result_says_so():
    with Scene() as scene, contextlib.ExitStack() as stack:
        log, shop = Log(scene, STRICT), scene.database("shop")
        for db in (log.db, shop):
            db.install()
            for payload in (ANA, BIA):
                enqueue(db, payload, key=payload["who"])
            db.run(*WORKER, "erp", "--exec", "sh", "-c", "cat >&2; exit 65")
            service = stack.enter_context(contextlib.closing(sqlite3.connect(db.path, isolation_level=None)))
            service.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()
        log.folder.write("trilha.yaml", json.dumps({"sources": [{"name": "shop", "store": shop.url, "schema": "billing"}]}))

        def files_with(text):
            """Reading them in this process would drop its SQLite locks."""
            return subprocess.run(["grep", "-rlF", text, log.folder.path], capture_output=True, check=False).stdout.split()
        assert len(files_with(SECRET)) == 2
        assert gaps(log.erase("ana", *ACME, "--json"), "file") == (True, []) and files_with(SECRET) == []
        service.execute("BEGIN")
        service.execute("SELECT count(*) FROM billing_outbox_message").fetchall()
        assert gaps(log.erase("bia", *ACME, "--json", status=4), "file") == (False, ["shop"]) and files_with(BIA["text"])
        service.execute("COMMIT")
        log.run("subject", "reapply")
        assert files_with(BIA["text"]) == []


def test_a_list_of_received_messages_is_read_as_csv_and_an_empty_one_needs_a_confirmation():
    with Scene() as scene:
        db = scene.app
        db.install()
        one, two = enqueue(db, ANA), enqueue(db, BIA)
        send(db, "cat >/dev/null")
        reconcile = ("restore", "reconcile", *BILLING, "--destination", "erp", "--since", "1h", "--received", "-")
        for empty in ("", " \n", "message_id\n"):
            assert "RECEIVED_EMPTY" in db.run(*reconcile, stdin=empty, status=3).err
        assert "line 1 " in db.run(*reconcile, stdin=f"{one[1:]}\n{two}", status=3).err
        assert db.number("SELECT count(*) FROM {p}outbox_receipt") == 0
        for text in (f'"Message id"\r\n"{one}"\r\n  \r\n"{two}",\r\n', f"id;seq\n{one};1\n\ufeff{two} | 2"):
            assert "0 lost" in db.run(*reconcile, stdin=text).out
        assert "2 lost" in db.run(*reconcile, "--allow-empty", stdin="").out


if __name__ == "__main__":
    tap.run(globals())
