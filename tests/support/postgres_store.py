# support: a database of the test server, and a folder whose commands use it.
import contextlib
import os
import secrets
import shutil
import sqlite3
import subprocess

from support import postgres, program, tap, templates
from support.postgres import disconnect
from support.stores import Store

SERVER = os.environ.get("TRILHA_TEST_POSTGRES_URL", "")


def psql(url, *words, **more):
    return subprocess.run(["psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", url, *words], check=True, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True, timeout=program.TIMEOUT_S, **more).stdout


def query_patiently(sql):
    return postgres.query_patiently(SERVER, sql)


class Database:
    """A database of the test server, empty or a migrated copy of the template; gone afterwards."""

    def __init__(self, migrated=False):
        self.migrated = migrated

    def __enter__(self):
        if not SERVER or shutil.which("psql") is None:
            tap.skip("no test server (TRILHA_TEST_POSTGRES_URL) or no psql")
        self.name = "cli_" + secrets.token_hex(6)
        if self.migrated:
            templates.create_database(program.run, SERVER, self.name, None)
        else:
            query_patiently(f"CREATE DATABASE {self.name}")
        base, _, options = SERVER.partition("?")
        self.url = base.rsplit("/", 1)[0] + "/" + self.name + ("?" + options if options else "")
        return self

    def __exit__(self, *_):
        disconnect(self.url)
        query_patiently(f"DROP DATABASE {self.name} WITH (FORCE)")


class PostgresStore(Store):
    """The scene of the other test files, with every command sent to the database."""

    def __init__(self, url):
        super().__init__()
        self.url = url

    def run(self, *words, **more):
        return super().run(*words, TRILHA_STORE=self.url, **more)

    def start(self, *words, **more):
        return super().start(*words, TRILHA_STORE=self.url, **more)


def change(store, sql):
    """Runs SQL in one transaction, past the log's guards. {.} joins a schema and a table."""
    url = getattr(store, "url", None)
    if url:
        guard = "ALTER TABLE core.event_log {} TRIGGER event_log_append_only;" if "event_log" in sql else ""
        psql(url, "-c", guard.format("DISABLE") + sql.replace("{.}", ".") + ";" + guard.format("ENABLE ALWAYS"))
        return
    with contextlib.closing(sqlite3.connect(store.path / "trilha.db", isolation_level=None, timeout=30)) as db:
        guards = db.execute("SELECT name, sql FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = 'core_event_log'").fetchall()
        db.executescript("BEGIN IMMEDIATE;" + "".join(f"DROP TRIGGER {name};" for name, _ in guards) + sql.replace("{.}", "_") + ";"
                         + "".join(text + ";" for _, text in guards) + "COMMIT")
