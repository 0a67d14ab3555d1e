# fault: the producer's database in the recovery soak: a SQLite file, or a PostgreSQL primary with a synchronous standby.
import importlib.machinery
import os
import pathlib
import shutil
import sqlite3
import subprocess
import tempfile
import threading
import types

from support import failure_times, postgres, program
from support.failure_times import NOW_US
from support.lifecycle import Database

# As `trilha outbox probe` does: a webhook worker also pauses by its own clock, which SQL cannot move.
REQUEST_PROBE = "requested = true, version = version + 1 WHERE failures > 0 AND NOT EXISTS (SELECT 1 FROM {p}outbox_lane WHERE state = 'L')"
REPLICA_TOOL = program.ROOT / "tools/private-replica"
replica = types.ModuleType("private_replica")
replica.__file__ = str(REPLICA_TOOL)
importlib.machinery.SourceFileLoader(replica.__name__, replica.__file__).exec_module(replica)

# Each restore copies thousands of files, and no fault here is a disk's.
if os.access("/dev/shm", os.W_OK) and shutil.disk_usage("/dev/shm").free > 8 << 30:
    tempfile.tempdir = "/dev/shm"


class Sqlite(Database):
    """All threads share one connection: two plain connections could meet SQLite's WAL-reset bug."""

    def __init__(self, folder):
        super().__init__(folder, "sqlite:app.db")
        self.service_url = f"sqlite:{self.path}"
        self.lock, self.connection = threading.Lock(), None

    def sql(self, *statements):
        with self.lock:
            if self.connection is None:
                self.connection = sqlite3.connect(self.path, timeout=program.TIMEOUT_S, isolation_level="IMMEDIATE", check_same_thread=False)
            with self.connection as db:
                rows = [db.execute(each.replace("{p}", self.prefix).replace("{core}", self.core)).fetchall() for each in statements][-1]
        return [tuple(str(value) for value in row) for row in rows]

    def commit(self, *statements):
        self.sql(*statements)
        return True

    def expire_leases(self):
        self.sql(f"UPDATE {{p}}outbox_breaker SET probe_us = {NOW_US}, version = version + 1 WHERE probe_us > {NOW_US}",
                 f"UPDATE {{p}}outbox_lane SET due_us = {NOW_US} WHERE state = 'L'")

    def end_pauses(self):
        self.sql(f"UPDATE {{p}}outbox_breaker SET probe_us = min(probe_us, {NOW_US}), {REQUEST_PROBE}",
                 failure_times.end_tenant_pauses(is_sqlite=True),
                 f"UPDATE {{p}}outbox_lane SET due_us = {NOW_US} WHERE state = 'R' AND due_us > {NOW_US}")

    def expire_consumer_lease(self):
        self.sql("UPDATE {core}consumer_lease SET boot_us = 0")

    def age_failures(self, hours):
        self.sql(*failure_times.age(is_sqlite=True, hours=hours))

    def back_up(self):
        self.run("backup", "--overwrite", "backup.db")

    def restore_backup(self):
        self.close()
        for path in self.folder.path.glob("app.db*"):
            path.unlink()
        shutil.copy(self.folder.path / "backup.db", self.path)

    def close(self):
        with self.lock:
            if self.connection is not None:
                self.connection.close()
                self.connection = None


class Postgresql(Database):
    """Long-lived processes get both hosts in `service_url`. The test and the operator's commands use the current primary."""

    def __init__(self, folder, connect_timeout_s):
        self.home = pathlib.Path(tempfile.mkdtemp(prefix="trilha-soak-"))
        self.home.chmod(0o755)
        both = subprocess.run([REPLICA_TOOL, "start", self.home, "--owner", str(os.getpid())], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              text=True, check=True).stdout.strip()
        self.service_url = f"{both}?connect_timeout={connect_timeout_s}"
        self.primary, self.standby = self.home / "a", self.home / "b"
        self.backup = self.home / "a/backup"
        super().__init__(folder, replica.read(self.primary, "url"))

    def commit(self, *statements):
        """False if the outcome is unknown."""
        try:
            self.sql(*statements)
        except postgres.Error:
            return False
        return True

    def update_lanes(self, change, condition):
        """Skips locked lanes, so that the test cannot deadlock with a worker."""
        return f"UPDATE {{p}}outbox_lane SET {change} WHERE ctid = ANY (ARRAY(SELECT ctid FROM {{p}}outbox_lane WHERE {condition} FOR UPDATE SKIP LOCKED))"

    def expire_leases(self):
        self.sql("UPDATE {p}outbox_breaker SET probe_at = clock_timestamp(), version = version + 1 WHERE probe_at > clock_timestamp()",
                 self.update_lanes("due_at = clock_timestamp()", "state = 'L'"))

    def end_pauses(self):
        self.sql(f"UPDATE {{p}}outbox_breaker SET probe_at = CASE WHEN probe_at IS NOT NULL THEN now() END, {REQUEST_PROBE}",
                 failure_times.end_tenant_pauses(is_sqlite=False),
                 self.update_lanes("due_at = now()", "state = 'R' AND failed_at IS NOT NULL AND due_at BETWEEN now() AND now() + interval '1 hour'"))

    def expire_consumer_lease(self):
        self.sql("UPDATE {core}consumer_lease SET expires_at = clock_timestamp()")

    def age_failures(self, hours):
        self.sql(*failure_times.age(is_sqlite=False, hours=hours))

    def promote(self):
        replica.promote(self.standby)
        self.primary, self.standby = self.standby, self.primary
        self.url = replica.read(self.primary, "url")

    def back_up(self):
        shutil.rmtree(self.backup, ignore_errors=True)
        replica.client(self.primary, "pg_basebackup", "-D", str(self.backup), "--checkpoint=fast", "--no-sync", "--no-manifest")

    def restore_backup(self):
        replica.kill(self.standby)
        replica.kill(self.primary)
        shutil.rmtree(self.primary / "data")
        subprocess.run(["cp", "-a", self.backup, self.primary / "data"], check=True)
        sockets = replica.read(self.primary, "sockets-at")  # the backup may be from the other server
        with open(self.primary / "data/postgresql.conf", "a", encoding="utf-8") as settings:
            settings.write(f"unix_socket_directories = '{sockets}'\n")
        for lock in pathlib.Path(sockets).glob(".s.PGSQL.*.lock"):
            lock.unlink()
        replica.private_postgres("resume", self.primary)
        replica.rejoin(self.standby)

    def close(self):
        replica.stop(self.home)
