# cli: `trilha backup` copies a live SQLite file whole, and never leaves a partial or surprising file; the
# commands that create such a file warn of a faulty SQLite.
import contextlib
import ctypes
import json
import os
import signal
import sqlite3
import threading

from support import tap
from support.program import TIMEOUT_S, Folder, run


def connect(folder, name):
    return contextlib.closing(sqlite3.connect(folder.path / name, isolation_level=None, timeout=TIMEOUT_S))


@contextlib.contextmanager
def store():
    with Folder() as folder:
        assert folder.run("init", "--dev").status == 0
        yield folder


def copies(folder):
    return sorted(path.name for path in folder.path.glob("copy*"))


def test_the_copy_is_one_private_file_with_the_same_events():
    with store() as folder:
        (folder.path / "trilha.db").chmod(0o600)
        done = folder.run("backup", "--json", "copy ü?.db")
        assert done.status == 0 and done.err == "", done
        stat = (folder.path / "copy ü?.db").stat()
        assert json.loads(done.out) == {"destination": "copy ü?.db", "bytes": stat.st_size,
                                        "verified_by": "integrity_check", "last_sequence_number": 3}
        assert copies(folder) == ["copy ü?.db"] and stat.st_mode & 0o777 == 0o600 and stat.st_nlink == 1
        assert folder.run("events", "list", "-j", "-s", "sqlite:copy ü?.db").out == folder.run("events", "list", "-j").out


def test_the_store_may_be_a_connection_string():
    with store() as folder:
        done = folder.run("backup", "--json", "copy.db", "--store", "Data Source=trilha.db")
        assert done.status == 0 and json.loads(done.out)["last_sequence_number"] == 3, done
        done = folder.run("backup", "other.db", "--store", f"Host={folder.path};Database=app")
        assert "BACKUP_UNSUPPORTED" in done.err, done


def test_a_backup_under_load_is_one_snapshot_with_every_earlier_commit():
    with Folder() as folder:
        assert folder.run("outbox", "install").status == 0
        with connect(folder, "trilha.db") as db:
            db.executescript("CREATE TABLE first (n); INSERT INTO first VALUES (0); CREATE TABLE filler (b);"
                             "INSERT INTO filler VALUES (zeroblob(8000000)); CREATE TABLE last (n); INSERT INTO last VALUES (0)")
        committed, started, stop = [0], threading.Event(), threading.Event()

        def write():
            with connect(folder, "trilha.db") as db:
                while not stop.is_set():
                    db.executescript("BEGIN IMMEDIATE; UPDATE first SET n = n + 1; UPDATE last SET n = n + 1; COMMIT")
                    committed[0] += 1
                    started.set()

        writer = threading.Thread(target=write)
        writer.start()
        try:
            assert started.wait(TIMEOUT_S)
            before = committed[0]
            done = folder.run("backup", "--json", "copy.db")
        finally:
            stop.set()
            writer.join()
        assert done.status == 0 and json.loads(done.out)["last_sequence_number"] is None, done
        with connect(folder, "copy.db") as db:
            first, last = db.execute("SELECT first.n, last.n FROM first, last").fetchone()
        assert first == last >= before


def test_an_existing_file_is_replaced_only_on_request_and_only_by_a_finished_copy():
    with store() as folder:
        folder.write("copy.db", "older")
        done = folder.run("backup", "copy.db")
        assert done.status == 1 and "BACKUP_EXISTS" in done.err and "--overwrite" in done.err, done
        done = folder.run("backup", "--overwrite", "copy.db", TRILHA_FAULT="sqlite.backup.before_rename=fail")
        if done.status != 0:  # a build without fault points has replaced it already
            assert "BACKUP_WRITE" in done.err and (folder.path / "copy.db").read_text() == "older", done
        assert folder.run("backup", "--overwrite", "copy.db").status == 0
        assert copies(folder) == ["copy.db"] and (folder.path / "copy.db").read_bytes().startswith(b"SQLite format 3")


def test_a_file_that_appears_during_the_backup_is_not_replaced():
    with store() as folder:
        process = folder.start("backup", "copy.db", TRILHA_FAULT="sqlite.backup.before_rename=pause")
        state = os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        if state.si_code != os.CLD_STOPPED:
            tap.skip("built without fault points")
        folder.write("copy.db", "another backup")
        process.send_signal(signal.SIGCONT)
        assert b"BACKUP_EXISTS" in process.communicate(timeout=TIMEOUT_S)[1]
        assert copies(folder) == ["copy.db"] and (folder.path / "copy.db").read_text() == "another backup"


def test_destinations_that_would_damage_a_database_are_refused():
    with store() as folder:
        (folder.path / "alias.db").symlink_to("trilha.db")
        folder.write("other.db-wal", "frames")
        for name, code in [("trilha.db", "DESTINATION_INVALID"), ("alias.db", "DESTINATION_INVALID"),
                           ("trilha.db-wal", "DESTINATION_INVALID"), (".", "is a folder"), ("", "DESTINATION_INVALID"),
                           ("other.db", "DESTINATION_IN_USE"), ("missing/copy.db", "FOLDER_MISSING"), ("-", "name a file")]:
            done = folder.run("backup", "--overwrite", name)
            assert done.status != 0 and code in done.err, (name, done)
        done = folder.run("backup", "--store", "sqlite:typo.db", "copy.db")
        assert done.status != 0 and "typo.db" in done.err and copies(folder) == [], done


def test_a_damaged_database_gives_no_backup():
    with store() as folder:
        with connect(folder, "trilha.db") as db:
            db.executescript("CREATE TABLE t (a); CREATE INDEX i ON t (a); INSERT INTO t VALUES ('needle-1')")
        path = folder.path / "trilha.db"
        path.write_bytes(path.read_bytes().replace(b"needle-1", b"needle-2", 1))
        done = folder.run("backup", "copy.db")
        assert done.status == 1 and "BACKUP_CORRUPT" in done.err and copies(folder) == [], done


def test_a_schema_with_the_applications_own_collation_and_function_is_backed_up():
    with store() as folder:
        with connect(folder, "trilha.db") as db:
            db.create_collation("backwards", lambda a, b: (a < b) - (a > b))
            db.create_function("twice", 1, lambda a: a * 2, deterministic=True)
            db.executescript("CREATE TABLE t (a CHECK (twice(a) <> '')); CREATE INDEX i ON t (a COLLATE backwards);"
                             "CREATE INDEX j ON t (twice(a)); INSERT INTO t VALUES ('a'), ('b'), ('c')")
        done = folder.run("backup", "--json", "copy.db")
        assert done.status == 0 and json.loads(done.out)["verified_by"] == "quick_check", done


def test_postgresql_is_pointed_to_pg_basebackup_without_its_password():
    done = run("backup", "--store", "postgresql://app:s3cret@127.0.0.1/app", "copy.db")
    assert done.status == 1 and "pg_basebackup" in done.err and "s3cret" not in done.err, done


def test_init_and_outbox_install_name_the_wal_reset_bug_where_the_library_has_it():
    version = ctypes.CDLL("libsqlite3.so.0").sqlite3_libversion_number()
    fixed = version >= 3051003 or version in range(3050007, 3051000) or version in range(3044006, 3045000)
    for words in (["init"], ["outbox", "install"]):
        done = run(*words, "--json")
        assert done.status == 0 and ("WAL-reset bug" in done.err) != fixed and "WAL-reset" not in done.out, done


if __name__ == "__main__":
    tap.run(globals())
