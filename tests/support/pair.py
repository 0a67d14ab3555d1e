# support: the servers and the applications that the tests share.
import contextlib
import os
import pathlib
import re
import select
import shutil
import subprocess
import tempfile
import time
import urllib.parse

from support import free_port, postgres, program, wait_until

CLEANUP = contextlib.ExitStack()
ENQUEUE = """SELECT billing.outbox_enqueue('acme', 'a', '{key}', '{kind}', '1.0.0', '{{"pedido": "P"}}', 'billing', gen_random_uuid())"""


class Pair:
    def __init__(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="trilha-failover-"))
        self.folder.chmod(0o755)
        CLEANUP.callback(self.do, "stop")
        self.do("start", "--owner", str(os.getpid()))
        self.primary, self.standby = "a", "b"

    def do(self, command, *words):
        subprocess.run([program.ROOT / "tools/private-replica", command, self.folder, *words], stdin=subprocess.DEVNULL,
                       stdout=subprocess.DEVNULL, check=True, timeout=program.TIMEOUT_S)

    def port(self, node):
        return int((self.folder / node / "port").read_text())

    def url(self, hosts):
        return re.sub("@[^/]*/", f"@{hosts}/", (self.folder / "a/url").read_text().strip())

    def direct(self, node):
        return self.url(f"127.0.0.1:{self.port(node)}")

    def sql(self, text):
        return postgres.query(self.direct(self.primary), text)

    def cut_standby(self):
        """Makes replication asynchronous, and stops it once the standby has everything so far."""
        for node, setting in ((self.primary, "synchronous_standby_names"), (self.standby, "primary_conninfo")):
            postgres.query(self.direct(node), f"ALTER SYSTEM SET {setting} = ''")
            postgres.query(self.direct(node), "SELECT pg_reload_conf()")
        wait_until(lambda: self.sql("SELECT count(*) FROM pg_stat_replication") == [("0",)], "the standby disconnects")

    def fail_over(self):
        self.do("kill", self.primary)
        self.do("promote", self.standby)
        self.primary, self.standby = self.standby, self.primary

    def resume(self, node):
        subprocess.run([program.ROOT / "tools/private-postgres", "resume", self.folder / node], stdin=subprocess.DEVNULL,
                       stdout=subprocess.DEVNULL, check=True, timeout=program.TIMEOUT_S)

    def pooler(self, server_port):
        """Starts PgBouncer in transaction mode, and returns the URL through it."""
        login = urllib.parse.urlparse(self.direct("a"))
        port = free_port()
        (self.folder / "users").write_text(f'"{login.username}" "{login.password}"\n')
        (self.folder / "pooler.ini").write_text(
            f"[databases]\n* = host=127.0.0.1 port={server_port}\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\n"
            f"auth_type = scram-sha-256\nauth_file = {self.folder}/users\npool_mode = transaction\nserver_login_retry = 0.1\n")
        owner = (self.folder / "a").stat().st_uid  # PgBouncer refuses root
        for name in ("users", "pooler.ini"):
            os.chown(self.folder / name, owner, -1)
        process = subprocess.Popen([shutil.which("pgbouncer") or "/usr/sbin/pgbouncer", "-q", self.folder / "pooler.ini"], user=owner)
        CLEANUP.callback(process.wait)
        CLEANUP.callback(process.kill)
        url = self.url(f"127.0.0.1:{port}")
        wait_until(lambda: subprocess.run(["psql", "-Xqc", "", url], stderr=subprocess.DEVNULL, check=False).returncode == 0, "the pooler answers")
        return url

    def both(self):
        return self.url(f"127.0.0.1:{self.port('a')},127.0.0.1:{self.port('b')}")


class Primary:
    """A server with PgBouncer, whose database hides warnings and asks for local commits."""

    def __init__(self):
        self.last_waiters = []  # for a failure's message
        folder = tempfile.mkdtemp(prefix="trilha-standby-")
        os.chmod(folder, 0o755)
        tool = program.ROOT / "tools/private-postgres"
        CLEANUP.callback(subprocess.run, [tool, "stop", folder], stdout=subprocess.DEVNULL, check=False)
        self.url, self.pooled = subprocess.run([tool, "start", folder, "--no-fsync", "--pgbouncer", "--owner", str(os.getpid())],
                                               stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=True).stdout.split()[:2]
        self.sql("ALTER DATABASE trilha_test SET synchronous_commit = local; ALTER DATABASE trilha_test SET client_min_messages = error")
        self.sql("SET synchronous_commit = local; CREATE TABLE effect (key text PRIMARY KEY)")

    def sql(self, text):
        return postgres.query(self.url, text)

    @contextlib.contextmanager
    def standby_away(self):
        """Commits wait for a synchronous standby that is not there."""
        self.require_standby("absent")
        try:
            probe = subprocess.Popen(["psql", "-Xq", self.url], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                     text=True, bufsize=1)

            def waits():  # the checkpointer applies the setting, a moment after the reload
                probe.stdin.write("SET synchronous_commit = on; SELECT lo_unlink(lo_create(0));\n")
                return self.end_waits() > 0
            wait_until(waits, "commits wait")
            probe.stdin.close()
            self.end_waits_until(lambda: probe.poll() is not None)
            yield
        finally:
            self.require_standby("")

    def require_standby(self, name):
        self.sql(f"ALTER SYSTEM SET synchronous_standby_names = '{name}'")
        self.sql("SELECT pg_reload_conf()")
        wait_until(lambda: self.sql("SHOW synchronous_standby_names") == [(name,)], "the reload")

    def end_waits(self, how="pg_cancel_backend"):
        rows = self.sql(f"SELECT {how}(pid), backend_type, application_name, query FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
        self.last_waiters = [row[1:] for row in rows] or self.last_waiters
        return len(rows)

    def end_waits_until(self, condition, how="pg_cancel_backend"):
        """Returns how many waits for the standby it ended."""
        ended, end = 0, time.monotonic() + program.TIMEOUT_S
        while not condition():
            assert time.monotonic() < end
            ended += self.end_waits(how)
            time.sleep(0.01)
        return ended


class Application:
    """A process that answers each line with one line."""

    def __init__(self, *words, **env):
        self.process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=program.environment(**env), bufsize=0)
        CLEANUP.callback(self.close)

    def close(self):
        self.process.kill()
        self.process.wait()

    def send(self, line):
        self.process.stdin.write(line.encode() + b"\n")

    def has_answered(self, wait_s=0):
        return bool(select.select([self.process.stdout], [], [], wait_s)[0])

    def answer(self):
        assert self.has_answered(program.TIMEOUT_S), "no answer"
        return self.process.stdout.readline().decode().strip()

    def ask(self, line):
        self.send(line)
        return self.answer()

    def ask_cancelled(self, primary, line, how="pg_cancel_backend"):
        """Asks, and ends every wait for the standby."""
        self.send(line)
        primary.end_waits_until(self.has_answered, how)
        return self.answer()
