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

    def restart(self):
        self.control("crash")
        self.control("resume")

    def replace_files(self):
        self.control("crash")
        self.data.rename(tempfile.mkdtemp(dir=self.home))
        (self.home / "standby").rename(self.data)

    def start_snapshot(self):
        self.replace_files()
        self.control("resume")

    def upgrade(self):
        """pg_upgrade into a new cluster, which then has the old one's address."""
        programs = pathlib.Path(os.readlink(f"/proc/{(self.data / 'postmaster.pid').read_text().split()[0]}/exe")).parent
        work, owner = self.data.parent, self.data.stat()
        as_owner = {"user": owner.st_uid, "group": owner.st_gid} if os.getuid() == 0 else {}

        def run(name, *words):
            subprocess.run([programs / name, *words], cwd=work, env={"LC_ALL": "C.UTF-8"}, check=True, stdout=subprocess.DEVNULL, **as_owner)

        run("pg_ctl", "-D", "data", "-m", "fast", "stop")
        run("initdb", "-D", "new", "-U", "trilha_test", "-A", "trust", "-E", "UTF8", "--no-sync")
        port = (work / "port").read_text().strip()
        run("pg_upgrade", "-b", programs, "-B", programs, "-d", "data", "-D", "new", "-U", "trilha_test", "-p", port, "-P", port, "--no-sync")
        for name in ("postgresql.conf", "pg_hba.conf"):
            (self.data / name).replace(work / "new" / name)
        self.data.rename(work / "old")
        (work / "new").rename(self.data)
        self.control("resume")

    def start_standby(self):
        self.replace_files()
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


def under_name(url, *hosts):
    """The same server on loopback, under other host names. A name may have a port, which must be closed."""
    parts = urllib.parse.urlsplit(url)
    names, ports = zip(*((name, port or str(parts.port)) for name, _, port in (host.partition(":") for host in hosts)), strict=True)
    query = {"host": ",".join(names), "port": ",".join(ports), "hostaddr": ",".join(["127.0.0.1"] * len(hosts))}
    return f"{parts.scheme}://{parts.netloc.rpartition('@')[0]}@{parts.path}?" + "&".join(filter(None, (parts.query, urllib.parse.urlencode(query))))
