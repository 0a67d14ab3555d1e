# person: an erasure leaves no copy, finds the id inside a text, and fails if it leaves something out.
import contextlib
import json
import pathlib
import sqlite3
import subprocess
import sys

from subject_data import ACME, SECRET, STRICT, enqueue, holding
from support import tap
from support.restores import Scene
from support.sealed_log import ANA, BIA, Log
from support.server import KIND
from support.stores import parsed

on_sqlite = tap.only_if(KIND == "sqlite")
UUID = "0194f0a2-7c1e-7000-8000-000000000017"
ENQUEUE = ("INSERT INTO billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id) "
           "VALUES ('acme', 'order', ?, 'demand', '1.0.0', ?, 'billing', '0194f0a2-7c1e-7000-8000-000000000001')")

# Two readers whose transactions of 200 ms overlap, and a writer.
BUSY_APPLICATION = """
import itertools, sqlite3, sys, threading, time
def read():
    for db in itertools.cycle([sqlite3.connect(sys.argv[1], isolation_level=None) for _ in range(2)]):
        db.rollback()
        db.executescript("BEGIN; SELECT * FROM note")
        time.sleep(0.1)
threading.Thread(target=read, daemon=True).start()
writer = sqlite3.connect(sys.argv[1], isolation_level=None, timeout=60)
while True:
    writer.execute("INSERT INTO note VALUES (1)")
    print(flush=True)
    time.sleep(0.01)
"""


def installed(scene: Scene) -> Log:
    log = Log(scene, STRICT)
    log.db.install()
    return log


def files_with(folder: pathlib.Path, text: str) -> list[bytes]:
    """Reading them in this process would drop its SQLite locks."""
    return subprocess.run(["grep", "-rlF", text, folder], capture_output=True, check=False).stdout.split()


def mentioned(log: Log, subject: str) -> set[str]:
    ids = {record["message_id"] for record in parsed(log.run("subject", "report", subject, *ACME, "--json").out) if record["state"] == "mentioned"}
    return {key for key, message in log.db.sql("SELECT aggregate_key, message_id FROM {p}outbox_message") if message in ids}


def emptied(log: Log) -> set[str]:
    rows = log.db.sql("SELECT m.aggregate_key, r.payload FROM {p}outbox_revision r JOIN {p}outbox_message m USING (aggregate_id, aggregate_sequence)")
    return {key for key, text in rows if set(json.loads(text)) == {"trilha_apagado"}}


@on_sqlite
def test_no_copy_stays_in_unused_space_and_the_application_s_tables_are_unchanged() -> None:
    for page_size, auto_vacuum in ((4096, "NONE"), (512, "INCREMENTAL"), (65536, "FULL")):
        with Scene() as scene, contextlib.closing(sqlite3.connect(scene.app.path, isolation_level=None)) as app:
            app.executescript(f"PRAGMA page_size = {page_size}; PRAGMA auto_vacuum = {auto_vacuum}; PRAGMA secure_delete = OFF; PRAGMA synchronous = OFF; "
                              "PRAGMA user_version = -7; CREATE TABLE plain (text)")
            log = Log(scene, STRICT, template=False)
            log.db.run("outbox", "install", "--schema", "billing")
            log.db.run("outbox", "route", "--schema", "billing", "*", "erp")
            app.create_collation("reversed", lambda a, b: (a < b) - (a > b))
            app.executescript("CREATE TABLE sorted (text PRIMARY KEY COLLATE reversed) WITHOUT ROWID")
            for n in range(60):
                app.execute(ENQUEUE, (str(n % 7), json.dumps({"who": "ana", "text": SECRET * (1 + n % 5 * 300)})))
                for table in ("plain", "sorted"):
                    app.execute(f"INSERT INTO {table} VALUES (?), (?)", (f"gone {n} " + SECRET * n * 20, f"kept {n} " + "x" * n * 1200))
            app.executescript("DELETE FROM plain WHERE text LIKE 'gone%'; DELETE FROM sorted WHERE text LIKE 'gone%'")

            def contents() -> list[list[tuple]]:
                return [app.execute(query).fetchall() for query in ("SELECT rowid, text FROM plain", "SELECT * FROM sorted", "PRAGMA user_version")]
            before = contents()
            assert json.loads(log.erase("ana", *ACME, "--json").out)["complete"]
            assert files_with(log.folder.path, SECRET) == [] and contents() == before
            assert app.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
            app.executescript("UPDATE plain SET text = text || 'y'; PRAGMA wal_checkpoint")
            assert files_with(log.folder.path, SECRET) == [], "the application's cache does not bring them back"


@on_sqlite
def test_a_list_and_a_repeat_after_a_failure_leave_no_copy_either() -> None:
    with Scene() as scene:
        log = installed(scene)
        with contextlib.closing(sqlite3.connect(log.db.path, isolation_level=None)) as app:
            app.executescript("PRAGMA secure_delete = OFF; CREATE TABLE note (text)")
            for payload in (ANA, BIA):
                app.execute("INSERT INTO note VALUES (?)", (payload["text"] * 2000,))
                app.execute(ENQUEUE, (payload["who"], json.dumps(payload)))
            app.execute("DELETE FROM note WHERE rowid = 1")
            log.run("subject", "erase", "--list", log.folder.write("people", "ana"), *ACME, "--force", "--reason", "request", "--yes")
            assert files_with(log.folder.path, SECRET) == []
            app.executescript("DELETE FROM note; BEGIN; SELECT * FROM note")
            assert "SUBJECT_INCOMPLETE" in log.erase("bia", *ACME, status=4).err
            assert "SUBJECT_INCOMPLETE" in log.run("subject", "reapply", status=4).err
            app.execute("COMMIT")
            log.run("subject", "reapply")
            assert files_with(log.folder.path, BIA["text"]) == []


@on_sqlite
def test_an_application_that_always_reads_and_writes_does_not_prevent_an_erasure() -> None:
    with Scene() as scene:
        log = installed(scene)
        log.db.sql("CREATE TABLE note (text)")
        enqueue(log.db, ANA)
        with subprocess.Popen([sys.executable, "-c", BUSY_APPLICATION, log.db.path], stdout=subprocess.PIPE) as application:
            try:
                assert application.stdout.readline()
                log.erase("ana", *ACME)
                assert application.poll() is None and files_with(log.folder.path, SECRET) == []
            finally:
                application.kill()


def test_a_request_without_a_tenant_fails_while_a_tenant_s_message_has_the_person() -> None:
    with Scene() as scene:
        log = installed(scene)
        log.publish(ANA)
        enqueue(log.db, ANA, key="ana")
        enqueue(log.db, BIA, tenant="beta")
        failed = log.erase("ana", "--json", status=4)
        assert not json.loads(failed.out)["complete"] and "tenant acme" in failed.err and "beta" not in failed.err
        assert log.opened()[0][0] == "apagado" and holding(log.db)
        log.erase("ana", *ACME)
        assert json.loads(log.erase("ana", "--json").out)["complete"] and holding(log.db) == []


def test_events_of_an_outbox_that_no_longer_exists_fail_a_request_until_their_origin_is_retired() -> None:
    with Scene() as scene:
        log, gone = Log(scene, STRICT), scene.database("gone")
        gone.install("bus")
        enqueue(gone, ANA)
        gone.run("worker", "run", "--schema", "billing", "--once", "--destination", "bus", "--bus", "--log", log.db.url, **log.env)
        listed = ("subject", "erase", "--list", log.folder.write("people", "ana"), *ACME, "--reason", "request", "--yes")
        log.folder.write("other.yaml", json.dumps({"retired_origins": ["another"]}))
        log.folder.write("retired.yaml", json.dumps({"retired_origins": ["another", "billing"]}))
        for command in (("subject", "report", "ana", *ACME), ("subject", "erase", "ana", *ACME, "--reason", "request", "--yes"), listed):
            assert "retired_origins" in log.run(*command, "--config", "other.yaml", status=4).err
            log.run(*command, "--config", "retired.yaml")
        assert json.loads(log.erase("ana", *ACME, "--json", TRILHA_RETIRED_ORIGINS="billing").out)["complete"]


def test_an_id_inside_a_text_is_a_mention_if_it_is_a_whole_word() -> None:
    words = {"c-17": (["call c-17", "(C-17)", "c-17's", "ask c-17.", "/customers/c-17/", "\u201cc-17\u201d", "c-170,c-17", "a\nc-17", json.dumps("a\nc-17")],
                      ["c-170", "abc-17", "c-17x", "c-17-2", "\u00e7c-17", "c-17\u00e3"]),
             "4217": (["customer 4217", "#4217."], ["42170", "d-4217", "1.4217", "10:4217", "4217,50"]),
             "eva@x.org": (["mailto:eva@x.org", "<eva@x.org>."], ["maria.eva@x.org", "eva@x.org.br"]),
             "jo\u00e3o": (["JO\u00c3O!"], ["joao", "jo\u00e3ozinho"]),
             "12345678901": (["CPF 12345678901"], ["123456789012"]),
             UUID: ([f"user_{UUID}.pdf", f"order-42-{UUID.upper()}-1"], [f"{UUID}0"])}
    with Scene() as scene:
        log, expected = installed(scene), {}
        for n, (subject, (found, others)) in enumerate(words.items()):
            expected[subject] = {f"yes{n}x{i}" for i in range(len(found))}
            for name, texts in (("yes", found), ("no", others)):
                for i, text in enumerate(texts):
                    enqueue(log.db, {"notes": [text]}, key=f"{name}{n}x{i}", tipo="unregistered")
        enqueue(log.db, {"who": "bia", "text": "call c-17 at 4217"}, key="anothers")
        expected["c-17"].add("anothers")
        enqueue(log.db, {"who": "bia", "text": "her mother is 12345678901"}, key="long")
        expected["12345678901"].add("long")
        for subject, keys in expected.items():
            assert mentioned(log, subject) == keys, subject
        copy = scene.backup()
        for subject in words:
            log.erase(subject, *ACME, "--mentions")
        assert emptied(log) == set().union(*expected.values())
        log.db = copy
        log.run("restore", "begin", "--reason", "test")
        assert emptied(log) == set().union(*expected.values()), "the ledger finds the same words"


def test_exact_says_that_the_same_id_in_another_tenant_or_kind_is_another_person() -> None:
    with Scene() as scene:
        log, person = installed(scene), {"who": "17", "text": SECRET}
        rule = {"x-redacao": {"selar": {"titular": "/who", "categoria": "employee"}}}
        hired = {"tipo": "hired", "versao": "1.0.0", "schema": {"type": "object", "properties": {"who": rule, "text": rule}}}
        log.run("registry", "apply", log.folder.write("hired.json", json.dumps(hired)))
        for fields in ({}, {"tenant_id": "acme"}, {"tenant_id": "beta"}, {"tipo": "hired"}):
            log.publish(person, fields=fields)
        enqueue(log.db, person)
        listed = ("subject", "erase", "--list", log.folder.write("people", "17"), "--reason", "request", "--yes")
        for command in (("subject", "report", "17"), ("subject", "report", "17", *ACME), ("subject", "erase", "17", "--reason", "request", "--yes"), listed):
            assert "--exact" in log.run(*command, status=4).err
            log.run(*command, "--exact")
        assert [state for state, _ in log.opened()] == ["apagado", "completo", "completo"] and holding(log.db)
        log.erase("17", *ACME)


if __name__ == "__main__":
    tap.run(globals())
