# support: a producer that is backed up and restored, and the commands on its outbox.
import contextlib
import hashlib
import secrets
import sqlite3
import time
import uuid

from support import postgres, postgres_store, program, tap
from support.lifecycle import Database, InboxReceiver
from support.server import KIND
from support.stores import parsed

BILLING = ("--schema", "billing")
PURGE = ("purge", "run", *BILLING, "--retry", "0s", "--restore", "0s", "--reason", "test")
on_postgresql = tap.only_if(KIND == "postgresql")


class Scene(contextlib.ExitStack):
    """An empty database `app` of the store under test, and copies of it."""

    def __enter__(self):
        super().__enter__()
        self.folder = self.enter_context(program.Folder())
        self.app = self.database("app")
        return self

    def database(self, name, template="template0"):
        if KIND == "sqlite":
            return Database(self.folder, f"sqlite:{name}.db")
        name += "_" + secrets.token_hex(6)
        postgres_store.query_patiently(f"CREATE DATABASE {name} TEMPLATE {template}")
        base, mark, query = postgres_store.SERVER.partition("?")
        database = Database(self.folder, f"{base.rsplit('/', 1)[0]}/{name}{mark}{query}")
        self.callback(postgres_store.query_patiently, f"DROP DATABASE {name} WITH (FORCE)")
        self.callback(postgres.disconnect, database.url)
        return database

    def backup(self, name="backup"):
        if KIND == "sqlite":
            self.app.run("backup", f"{name}.db")
            return self.database(name)
        [(template,)] = self.app.sql("SELECT current_database()")
        postgres.disconnect(self.app.url)
        return self.database(name, template)

    def snapshot(self, name="snapshot"):
        """A copy that looks like the original, as a disk snapshot is."""
        if KIND == "sqlite":
            copy = self.database(name)
            with contextlib.closing(sqlite3.connect(self.app.path)) as source, contextlib.closing(sqlite3.connect(copy.path)) as target:
                source.backup(target)
            return copy
        copy = self.backup(name)
        for schema, in copy.sql("SELECT pronamespace::regnamespace FROM pg_proc WHERE proname = 'outbox_restore_apply'"):
            copy.sql(f"SELECT {schema}.outbox_restore_apply('acknowledged', 'test', 'test', 0, NULL, NULL, NULL, NULL, NULL)")
        if copy.sql("SELECT 1 FROM pg_proc WHERE proname = 'restore_apply'"):
            copy.sql("SELECT core.restore_apply('acknowledged', 'test', 'test', 0)")
        return copy

    def receiver(self):
        return self.enter_context(InboxReceiver(self.folder))


def deliver(database, *worker):
    return database.folder.run(*worker, "--once", TRILHA_STORE=database.url)


def lanes(database):
    return parsed(database.run("outbox", "lanes", *BILLING, "--json").out)


def new_id():
    """A version 7 id that is later than everything that has happened."""
    time.sleep(0.005)
    return str(uuid.UUID(f"{time.time_ns() // 1000000:012x}7{secrets.token_hex(2)[1:]}8{secrets.token_hex(8)[1:]}"))


def install_release(database):
    """The outbox as release 0.1.0 installed it."""
    store = "sqlite" if database.is_sqlite else "postgres"
    script = ["CREATE TABLE {p}outbox_migration (name TEXT NOT NULL PRIMARY KEY, checksum TEXT NOT NULL, applied_us BIGINT,"
              " applied_at TIMESTAMPTZ DEFAULT CURRENT_TIMESTAMP)"]
    for path in sorted((program.ROOT / "sql" / store / "outbox").glob("20261130*.sql")):
        script += [path.read_text().replace("{{p}}", "{p}"),
                   f"INSERT INTO {{p}}outbox_migration VALUES ('{path.stem}', '{hashlib.sha256(path.read_bytes()).hexdigest()}', 0, NULL)"]
    database.script(";\n".join(script if database.is_sqlite else ["CREATE SCHEMA billing", *script]))


def address(database):
    return parsed(database.run("restore", "detach", "--json").out)[0]["database"]


def detach(database, *words, name=None, status=0):
    return database.run("restore", "detach", "--confirm", name or address(database), "--reason", "staging", *words, status=status)
