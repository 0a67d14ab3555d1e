# store/sqlite: a database gets only its own WAL, and has only one.
import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
from collections.abc import Iterator

from support import tap, wait_until
from support.lifecycle import Database
from support.restores import Scene

WORKER = ("worker", "run", "--schema", "billing", "--destination", "erp", "--exec", "true")
STATUS = ("outbox", "lanes", "--schema", "billing")
HOLD = "import sqlite3, sys; db = sqlite3.connect(sys.argv[1], uri=True); db.executescript(sys.argv[2]); print(flush=True); sys.stdin.read()"


@contextlib.contextmanager
def application(path: pathlib.Path | str, sql: str = "SELECT * FROM sqlite_master") -> Iterator[None]:
    """Another program's connection, which ends with kill -9."""
    with subprocess.Popen([sys.executable, "-c", HOLD, path, sql], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout.readline()
            yield
        finally:
            process.kill()


def deliver(db: Database, name: str) -> None:
    db.enqueue(name)
    wait_until(lambda: db.number("SELECT count(*) FROM {p}producer_outbox WHERE status <> 'Dispatched'") == 0, "the worker delivers")


@contextlib.contextmanager
def worker(db: Database) -> Iterator[subprocess.Popen]:
    process = db.start(*WORKER)
    try:
        deliver(db, "running")
        yield process
    finally:
        process.kill()
        process.wait()


def with_backup(scene: Scene) -> tuple[Database, Database]:
    scene.app.install()
    scene.app.enqueue("old")
    return scene.app, scene.backup()


def check_restored(db: Database) -> None:
    db.restore("begin")
    assert db.sql("PRAGMA integrity_check") == [("ok",)] and db.sql("PRAGMA journal_mode") == [("wal",)]
    assert db.number("SELECT count(*) FROM {p}outbox_message") == 1


def test_a_backup_is_refused_beside_a_crashed_file_s_wal_and_stays_intact() -> None:
    for put in (shutil.copyfile, os.replace):
        with Scene() as scene:
            db, backup = with_backup(scene)
            original = backup.path.read_bytes()
            with worker(db):
                pass
            put(backup.path, db.path)
            for command in (STATUS, ("restore", "begin", "--reason", "test"), ("backup", "again.db")):
                refused = db.run(*command, status=4).err
                assert "STORE_REPLACED" in refused and "app.db-wal" in refused, refused
            assert db.path.read_bytes() == original
            os.remove(f"{db.path}-wal")
            check_restored(db)


def test_a_running_worker_leaves_a_backup_intact_and_takes_its_wal_away() -> None:
    for put in (shutil.copyfile, os.replace):
        with Scene() as scene:
            db, backup = with_backup(scene)
            with worker(db) as process:
                put(backup.path, db.path)
                process.terminate()
                process.wait()
            assert len(list(db.path.parent.glob("app.db-wal.replaced-*"))) == 1
            assert db.sql("PRAGMA integrity_check") == [("ok",)], "another program may open it first"
            check_restored(db)


def test_a_crashed_file_s_own_wal_is_applied_also_if_it_began_as_a_backup() -> None:
    with Scene() as scene:
        _, backup = with_backup(scene)
        backup.restore("acknowledge")
        with application(backup.path, backup.enqueue_sql("new").replace("{p}", backup.prefix)):
            pass
        assert os.path.getsize(f"{backup.path}-wal") > 0
        backup.run(*STATUS)
        assert backup.number("SELECT count(*) FROM {p}outbox_message") == 2


def test_a_second_name_is_refused_while_the_first_is_in_use() -> None:
    with Scene() as scene:
        db, second = scene.app, scene.database("second")
        db.install()
        os.link(db.path, second.path)
        with application(db.path):
            assert "STORE_SECOND_NAME" in second.run(*STATUS, status=4).err
        with worker(db) as process:
            assert "STORE_SECOND_NAME" in second.run(*STATUS, status=4).err
            with application(second.path):
                assert "STORE_SECOND_NAME" in second.run(*STATUS, status=4).err, "the application opened that name first"
            deliver(db, "later")
            process.terminate()
            process.wait()
        second.run(*STATUS)


def test_a_reader_that_may_not_write_the_wal_index_is_no_second_name() -> None:
    with Scene() as scene:
        db = scene.app
        db.install()
        with application(db.path):
            pass
        with application(f"file:{db.path}?mode=ro&readonly_shm=1"), worker(db):
            db.run(*STATUS)


def test_processes_that_start_together_share_one_name_and_its_symbolic_links() -> None:
    with Scene() as scene:
        db, link = scene.app, scene.database("link")
        db.install()
        link.path.symlink_to(db.path)
        for _ in range(5):
            assert [process.wait() for process in [each.start(*STATUS) for each in (db, link) * 4]] == [0] * 8
        with application(link.path), worker(db):
            link.run(*STATUS)


if __name__ == "__main__":
    tap.run(globals())
