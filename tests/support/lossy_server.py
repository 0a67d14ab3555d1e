# support: a private PostgreSQL server that fails over to an older copy of its files.
import contextlib
import os
import pathlib
import subprocess
import tempfile
import urllib.parse

from support import postgres, program
from support.lifecycle import Database

CLOCK = 10**15  # a jump goes beyond it
cleanup = contextlib.ExitStack()


class Server:
    def __init__(self):
        self.folder = cleanup.enter_context(program.Folder())
        self.home = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="trilha-unattended-")))
        self.home.chmod(0o755)
        self.data = self.home / "server/data"
        self.direct, self.pooled = self.control("start", "--no-fsync", "--pgbouncer", "--owner", str(os.getpid())).split()
        cleanup.callback(self.control, "stop")
        self.sessions = 0

    def control(self, verb, *options):
        return subprocess.run([program.ROOT / "tools/private-postgres", verb, self.data.parent, *options], stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, text=True, check=True).stdout

    def at(self, name, pooled=False):
        """Each has a session of its own."""
        self.sessions += 1
        url = urllib.parse.urlsplit(self.pooled if pooled else self.direct)
        return Database(self.folder, url._replace(path=name, query="&".join(filter(None, (url.query, f"application_name=s{self.sessions}")))).geturl())

    def create(self, name, refused=()):
        postgres.query(self.direct, f"CREATE DATABASE {name}")
        database = self.at(name)
        refuse(database, refused)
        database.install_log()
        database.install()
        return database

    def copy(self):
        """What the standby has received."""
        postgres.query(self.direct, "CHECKPOINT")
        self.control("crash")
        subprocess.run(["cp", "-a", self.data, self.home / "standby"], check=True)
        self.control("resume")

    def fail_over(self):
        self.start_standby()
        self.promote()

    def start_standby(self):
        self.control("crash")
        self.data.rename(tempfile.mkdtemp(dir=self.home))
        (self.home / "standby").rename(self.data)
        (self.data / "standby.signal").touch(mode=0o644)
        with open(self.data / "postgresql.auto.conf", "a", encoding="utf-8") as settings:
            settings.write("wal_retrieve_retry_interval = 10\n")
        self.control("resume")

    def promote(self):
        assert postgres.query(self.direct, "SELECT pg_promote()") == [("t",)]


def refuse(database, functions):
    """As a hosted server does."""
    for function in functions:
        name = function.split("(")[0]
        [(arguments, result)] = database.sql(f"SELECT pg_get_function_arguments(f), pg_get_function_result(f) FROM to_regprocedure('{function}') f")
        database.sql(f"ALTER FUNCTION pg_catalog.{function} RENAME TO real_{name}", f"CREATE FUNCTION pg_catalog.{name}({arguments}) RETURNS {result} "
                     "LANGUAGE plpgsql AS $$BEGIN RAISE object_not_in_prerequisite_state; END$$")


def enqueued(database, key, *before):
    return int(database.sql(*before, database.enqueue_sql("x", key=key).replace("SELECT", "SELECT aggregate_sequence FROM"))[0][0])
