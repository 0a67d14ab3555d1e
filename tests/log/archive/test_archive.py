# archive: the commands, and what callers see of an archived log.
"""test_archive.py PROGRAM TWIN"""
import hashlib
import json
import os
import re
import subprocess
import sys
import uuid

from support import program, tap
from support.archive import TYPES, Scene
from support.stores import order, parsed

ALL_TYPES = [word for name in TYPES for word in ("--type", name)]
ROUNDS = os.environ.get("TRILHA_ARCHIVE_ROUNDS", "60")


def test_closed_months_move_to_files_with_manifests():
    with Scene() as s:
        before, rows = s.log.replay(), s.log.rows()
        preview = parsed(s.log.run("archive", "run", "--to", "cold", "--json").out)
        assert [(part["month"], part["events"]) for part in preview] == [("2024-01", 30), ("2024-02", 20), ("2024-03", 25)]
        assert not s.files() and not s.log.parts() and s.log.rows() == rows
        assert "events archived: 30" in s.log.archive("--before", "2024-02-01").out
        s.log.archive()
        assert "nothing to archive" in s.log.archive().out
        assert s.log.rows() == rows[75:] and s.log.replay() == before
        for part, file, manifest in zip(s.log.parts(), s.files(), s.files("_*.json"), strict=True):
            assert part["state"] == "archived" and f"{part['location']}/{part['file']}" == str(file)
            assert part["sha256"] == hashlib.sha256(file.read_bytes()).hexdigest()
            assert {name: part.get(name, 1) for name in json.loads(manifest.read_text())} == json.loads(manifest.read_text())
        status = json.loads(s.log.run("log", "status", "--json").out)
        assert (status["archive"]["events"], status["archive"]["parts"], status["first_sequence"]) == (75, 3, rows[75][0])
        assert "files verified: 3" in s.log.run("archive", "verify").out
        assert s.log.sql("SELECT count(*) FROM {core}audit_log WHERE action = 'trilha.archive.moved'") == [("3",)]

        assert "events to restore: 45" in s.log.run("archive", "restore", "--month", "2024-02").out
        s.log.run("archive", "restore", "--month", "2024-02", "--yes")
        assert s.log.rows() == rows[30:] and s.log.replay() == before
        s.log.run("archive", "restore", "--all", "--yes")
        assert s.log.rows() == rows and not s.log.parts() and len(s.files()) == 3
        s.log.archive("--before", "now")
        assert s.log.rows() == rows[-1:] and s.log.replay() == before, "the newest event stays"


def test_every_read_equals_that_of_an_untouched_twin():
    with Scene((300, 8400, 200, 100)) as s:
        twin = s.copy()
        done = subprocess.run([sys.argv[2], s.log.url, twin.url, str(s.folder.path / "cold"), ROUNDS], env=program.environment(),
                              capture_output=True, text=True, timeout=program.TIMEOUT_S * 3, check=False)
        assert done.returncode == 0, done.stdout + done.stderr


def test_consumers_and_dead_letters_cross_the_archive():
    with Scene((8, 4)) as s:
        everything = [int(row[0]) for row in s.log.rows()]
        fails_on_third = """read -r e; printf '%s\\n' "$e" >>handled; case $e in *'"sequence_number":"3"'*) exit 1; esac"""
        assert s.log.consume("early", *ALL_TYPES, handler=fails_on_third) == everything
        s.log.consume("behind", *ALL_TYPES)
        for name in TYPES:
            s.log.run("consumers", "repair", "--colony", "behind", "--type", name, "--after", "5", "--reason", "test")

        def listed():  # a lag in seconds grows with the clock, so only whether there is one is compared
            return [re.sub(r'"lag_seconds":[1-9]\d*', '"lag_seconds":1', s.log.run(*words, "--json").out)
                    for words in (("consumers", "list"), ("dlq", "list"))]

        before = listed()
        s.log.archive()
        assert listed() == before, (listed(), before)
        assert s.log.consume("behind", *ALL_TYPES) == everything[5:]
        assert s.log.consume("late", *ALL_TYPES, handler=fails_on_third) == everything
        for colony in ("early", "late"):
            (s.folder.path / "handled").write_text("")
            s.log.run("dlq", "reprocess", "--colony", colony, "--each", "--shell", "cat >>handled")
            assert [event["sequence_number"] for event in parsed((s.folder.path / "handled").read_text())] == ["3"]
        assert s.log.sql("SELECT DISTINCT status FROM {core}dead_letter_queue") == [("resolved",)]
        (s.folder.path / "cold").rename(s.folder.path / "gone")
        [new] = s.log.publish(1)
        assert s.log.consume("late", *ALL_TYPES) == [new], "a consumer that has caught up needs no file"


def test_a_cursor_that_saw_another_history_is_noticed_in_the_archive():
    with Scene((6,)) as s:
        s.log.consume("billing", "--type", TYPES[0])
        s.log.run("consumers", "repair", "--colony", "billing", "--type", TYPES[0], "--after", "4", "--reason", "test")
        s.log.archive()
        assert "diverged" not in s.log.run("consumers", "list", "--json").out
        s.log.sql(f"UPDATE {{core}}cursor_anchor SET event_id = '{uuid.UUID(int=999)}'")
        assert "cursor-diverged" in s.log.run("consumers", "list", "--json").out


def test_an_archived_id_is_a_duplicate_and_the_log_stays_append_only():
    with Scene((5,)) as s:
        events = [json.dumps(order(n, event_id=str(uuid.UUID(int=1000 + n)))) + "\n" for n in range(5)]
        first = parsed(s.log.run("publish", "--ndjson", "--json", stdin="".join(events[:3])).out)
        s.log.publish(1)
        twin = s.copy()
        s.log.archive("--before", "now")
        changed = json.dumps(order(77, event_id=str(uuid.UUID(int=1001)))) + "\n"
        for lines in (events[0], changed, "".join(events[:3])):
            archived, plain = (program.Folder.run(s.folder, "publish", "--ndjson", "--json", stdin=lines, TRILHA_STORE=log.url) for log in (s.log, twin))
            assert (archived.status, archived.out) == (plain.status, plain.out), (archived, plain)
        mixed = parsed(s.log.run("publish", "--ndjson", "--json", stdin=events[3] + events[1] + events[4]).out)
        assert mixed[1]["sequence_number"] == first[1]["sequence_number"]
        assert s.log.number("SELECT count(*) FROM {core}event_position") == 14
        s.log.refuses(f"INSERT INTO {{core}}event_log (event_id, tipo, origem, payload) VALUES ('{uuid.UUID(int=2)}', 'a.b', 'x', '{{}}')", "event_id")
        s.log.refuses("DELETE FROM {core}event_log", "append-only")
        s.log.refuses("INSERT INTO {core}dead_letter_queue (event_id, sequence_number, colonia, mensagem_erro) "
                      f"VALUES ('{uuid.UUID(int=5555)}', 1, 'c', 'm')",
                      "FOREIGN KEY" if s.log.is_sqlite else "dead_letter_queue_event_id_fkey")
        if s.log.is_sqlite:
            assert s.log.sql("PRAGMA integrity_check") == [("ok",)] and not s.log.sql("PRAGMA foreign_key_check")


def test_a_restored_producer_cannot_reuse_an_archived_aggregate_sequence():
    with Scene((2,)) as s:
        outboxes = [s.database(name) for name in ("original", "restored")]
        for outbox in outboxes:
            outbox.install("log")
            outbox.sql("UPDATE {p}outbox_state SET outbox_id = 7")  # a backup has the id of its outbox
            outbox.enqueue("A")
        worker = ("worker", "run", "--schema", "billing", "--destination", "log", "--once", "--bus", "--log", s.log.url)
        outboxes[0].run(*worker)
        s.log.publish(1)
        s.log.archive("--before", "now")
        program.Folder.run(s.folder, *worker, TRILHA_STORE=outboxes[1].url)
        assert "SEQUENCE_REUSED" in outboxes[1].run("outbox", "lanes", "--schema", "billing", "--json").out
        assert len(s.log.rows()) == 1


def test_bad_input_changes_nothing():
    with Scene((3,)) as s:
        for words, text in ((("run", "--yes"), "--to"), (("run", "--to", "gs://x", "--yes"), "s3://"), (("run", "--to", "s3://a/b c"), "s3://"),
                            (("restore", "--yes"), "--month"), (("verify", "--month", "2024-13"), "2026-06")):
            assert text in s.log.run("archive", *words, status=2).err
        s.folder.write("open", "secret")
        (s.folder.path / "open").chmod(0o644)
        s.folder.write("open.yaml", "archive: {to: 's3://bucket', s3: {access_key_id: k, secret_access_key_file: open}}")
        refused = s.folder.run("archive", "run", "--config", "open.yaml", "--store", s.log.url)
        assert refused.status != 0 and "KEY_FILE_OPEN_TO_OTHERS" in refused.err, refused
        assert "no credentials" in s.log.archive(to="s3://bucket", status=1).err
        s.log.sql("ALTER TABLE {core}event_log ADD COLUMN mine TEXT")
        assert "ARCHIVE_COLUMN_UNKNOWN" in s.log.archive(status=1).err
        assert len(s.log.rows()) == 6 and not s.files()


tap.run(globals())
