# lifecycle: the restore drill (`make restore-drill`).
"""Runs load into an ordered receiver, takes a backup, destroys the producer's database, restores it to a point in time, reconciles,
and runs more load. Exits with 1 if an effect is lost or repeated, an event is skipped, or a lost message is not listed.

--controls repeats the drill with a protection turned off. Each such run must fail, or the drill itself proves nothing."""
import argparse
import collections
import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

from support import postgres, program, wait_until
from support.lifecycle import Database, InboxReceiver
from support.stores import parsed

AGGREGATES = 4  # with five, the control's refusals would open the circuit breaker, and its lanes would wait for ever


class Sqlite:
    """The backup is the point in time."""

    def __init__(self, folder):
        self.database = Database(folder, "sqlite:app.db")

    def back_up(self):
        pass

    def mark_point(self):
        self.database.run("backup", "backup.db")

    def destroy(self):
        for path in self.database.folder.path.glob("app.db*"):
            path.unlink()

    def restore(self):
        shutil.copy(self.database.folder.path / "backup.db", self.database.path)

    def close(self):
        pass


class Postgresql:
    """A server of its own that archives its WAL."""

    def __init__(self, folder):
        self.parent = pathlib.Path(tempfile.mkdtemp(prefix="trilha-drill-"))
        self.parent.chmod(0o755)
        self.home, self.point = self.parent / "pg", None
        self.database = Database(folder, self.tool("start", "--no-fsync", "--owner", str(os.getpid())).split()[0])
        self.owner = (self.home / "data").stat()
        (self.home / "wal").mkdir()
        self.give_to_server(self.home / "wal")
        self.append("data/pg_hba.conf", "local replication all trust")
        self.append("data/postgresql.conf", f"archive_mode = on\narchive_command = 'cp %p {self.home}/wal/%f'")
        self.tool("crash")
        self.tool("resume")
        self.sockets = (self.home / "sockets-at").read_text().strip()

    def tool(self, verb, *words):
        return subprocess.run([program.ROOT / "tools/private-postgres", verb, self.home, *words], check=True, stdout=subprocess.PIPE, text=True).stdout

    def append(self, name, text):
        with open(self.home / name, "a", encoding="utf-8") as file:
            file.write(text + "\n")

    def give_to_server(self, top):
        for path in (top, *top.rglob("*")):
            os.chown(path, self.owner.st_uid, self.owner.st_gid)

    def back_up(self):
        server = pathlib.Path((self.home / "data/postmaster.opts").read_text().split()[0])
        subprocess.run([server.with_name("pg_basebackup"), "-h", self.sockets, "-p", (self.home / "port").read_text().strip(), "-U", "trilha_test",
                        "-D", self.home / "base", "--wal-method=none", "--checkpoint=fast", "--no-sync", "--no-manifest"],
                       check=True, stderr=subprocess.PIPE)

    def mark_point(self):
        [(self.point,)] = self.database.sql("SELECT clock_timestamp()")

    def destroy(self):
        [(segment,)] = self.database.sql("SELECT pg_walfile_name(pg_switch_wal())")
        wait_until(lambda: self.database.sql("SELECT last_archived_wal FROM pg_stat_archiver")[0][0] >= segment, "the WAL is archived")
        self.tool("crash")
        shutil.rmtree(self.home / "data")
        for lock in pathlib.Path(self.sockets).glob(".s.PGSQL.*"):
            lock.unlink()

    def restore(self):
        (self.home / "base").rename(self.home / "data")
        self.append("data/postgresql.conf", f"restore_command = 'cp {self.home}/wal/%f %p'\nrecovery_target_time = '{self.point}'\n"
                    "recovery_target_action = promote")
        (self.home / "data/recovery.signal").touch()
        self.give_to_server(self.home / "data")
        self.tool("resume")
        wait_until(lambda: self.database.sql("SELECT pg_is_in_recovery()") == [("f",)], "recovery ends")

    def close(self):
        postgres.disconnect(self.database.url)
        self.tool("stop")
        shutil.rmtree(self.parent)


@contextlib.contextmanager
def worker_for(database, receiver):
    worker = database.start(*receiver.worker, stderr="worker.log")
    try:
        yield
    finally:
        worker.kill()
        worker.communicate()


def load(database, phase, count):
    """Business transactions: each stores an order and enqueues its message."""
    for first in range(0, count, 4):
        statements = []
        for n in range(first, min(first + 4, count)):
            statements += [f"INSERT INTO orders VALUES ('{phase}{n}')", database.enqueue_sql(f"{phase}{n}", key=f"k{n % AGGREGATES}")]
        database.sql(*statements)


def drain(database):
    wait_until(lambda: database.number("SELECT count(*) FROM {p}outbox_lane WHERE state <> 'X'") == 0, "every lane is drained or dead")


def before_the_disaster(store, receiver, messages):
    """Returns the seconds and the messages that the restore will undo, and the cursor of a reader outside the database."""
    database = store.database
    database.install()
    database.install_log()
    database.sql("CREATE TABLE orders (name text PRIMARY KEY)")
    with worker_for(database, receiver):
        load(database, "early", messages)
        store.back_up()
        database.publish(10)
        drain(database)
        receiver.answering.clear()  # so that the point in time has leased lanes whose messages the receiver has applied
        load(database, "flying", messages)
        wait_until(lambda: any(name.startswith("flying") for name in receiver.names()), "a message is in flight")
        store.mark_point()
        point = time.monotonic()
        receiver.answering.set()
        load(database, "undone", messages)
        cursor = database.publish(50)[-1]  # more than the 32 numbers that PostgreSQL skips after a recovery
        undone_seconds = time.monotonic() - point
        drain(database)
    return undone_seconds, {message for name, message, _ in receiver.booked() if name.startswith("undone")}, cursor


def drill(store, receiver, messages, without):
    database = store.database
    undone_seconds, undone, cursor = before_the_disaster(store, receiver, messages)
    store.destroy()
    destroyed = time.monotonic()
    store.restore()
    listed = set()
    assert database.restore("status")["outbox"]["identity_changed"], "the new timeline, or the backup, must be noticed"
    if without == "restore":
        database.restore("acknowledge")  # or the numbers would jump by themselves
        database.sql("UPDATE {p}outbox_lane SET " + ("due_us = 0" if database.is_sqlite else "due_at = now()"))
    else:
        database.restore("begin")
        report = database.run("restore", "reconcile", *receiver.inbox).out
        listed = {line.split()[0] for line in report.splitlines() if line.endswith(" Missing")}
        database.restore("finish")
    recovery_seconds = time.monotonic() - destroyed
    with worker_for(database, receiver):
        load(database, "late", messages)
        published = database.publish(5)
        drain(database)
    read = {int(event["sequence_number"]) for event in parsed(database.folder.run("events", "replay", "--after", str(cursor), TRILHA_STORE=database.url).out)}
    effects = collections.Counter(receiver.names())
    orders = [name for name, in database.sql("SELECT name FROM orders")]
    assert len(orders) == 3 * messages and len(undone) == messages, "the restore must land on the point in time"
    print(f"  RPO {undone_seconds:.2f} s ({len(undone)} delivered messages are gone from the producer), RTO {recovery_seconds:.2f} s")
    return {"lost effects": sum(name not in effects for name in orders), "repeated effects": sum(count - 1 for count in effects.values()),
            "skipped events": len(set(published) - read), "lost messages not listed": len(undone ^ listed)}


def run(kind, messages, without):
    print(f"{kind}{f', control without the {without} protection' if without else ''}:", flush=True)
    with program.Folder() as folder, InboxReceiver(folder, with_inbox=without != "inbox") as receiver:
        with contextlib.closing({"sqlite": Sqlite, "postgresql": Postgresql}[kind](folder)) as store:
            faults = drill(store, receiver, messages, without)
    print("  " + ", ".join(f"{name} {count}" for name, count in faults.items()), flush=True)
    return faults


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--store", choices=("sqlite", "postgresql"), required=True)
    parser.add_argument("--messages", type=int, default=1000, help="in each of the four phases")
    parser.add_argument("--controls", action="store_true")
    options = parser.parse_args()
    if any(run(options.store, options.messages, None).values()):
        return "the drill failed"
    controls = {"restore": ("lost effects", "skipped events", "lost messages not listed")}
    if options.store == "sqlite":  # the receiver is the same for both stores
        controls["inbox"] = ("repeated effects",)
    for without, expected in controls.items() if options.controls else ():
        faults = run(options.store, min(options.messages, 200), without)
        if not all(faults[name] for name in expected):
            return f"the control should have failed with: {', '.join(expected)}"
    return 0


if __name__ == "__main__":
    sys.exit(main())
