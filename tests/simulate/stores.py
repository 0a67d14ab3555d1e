"""The application's database. In SQL, `{core}` and an outbox's name in braces stand for its schema or table prefix."""
import base64
import contextlib
import hashlib
import hmac
import os
import re
import secrets
import shutil
import sqlite3
import urllib.parse

from support import postgres

ERRORS = (sqlite3.Error, postgres.Error)


def literal(value):
    if value is None:
        return "NULL"
    return str(value) if isinstance(value, int) else "'" + value.replace("'", "''") + "'"


def qualified(statement, separator):
    return re.sub(r"\{([a-z]+)\}", rf"\1{separator}", statement)


class Sqlite:
    kind = "sqlite"

    def __init__(self, path):
        self.path, self.url = path, f"sqlite:{path}"

    def sql(self, *statements, commit=True):
        """One transaction. Returns the last statement's rows as texts, with "" for NULL."""
        with contextlib.closing(sqlite3.connect(self.path, timeout=120, isolation_level=None)) as connection:
            # Before SQLite 3.51.3, a checkpoint beside another connection's write can damage the file.
            connection.executescript("PRAGMA wal_autocheckpoint = 0; PRAGMA secure_delete = ON; PRAGMA foreign_keys = ON; BEGIN IMMEDIATE")
            rows = [connection.execute(qualified(each, "_")).fetchall() for each in statements][-1]
            connection.execute("COMMIT" if commit else "ROLLBACK")
        return [tuple("" if value is None else str(value) for value in row) for row in rows]

    def call(self, function, **arguments):
        """The statement that calls a function of the SQL API."""
        return f"INSERT INTO {function} ({', '.join(arguments)}) VALUES ({', '.join(map(literal, arguments.values()))})"

    def copy(self, path):
        """Nothing may be using the database."""
        for suffix in ("", "-wal"):
            if os.path.exists(f"{self.path}{suffix}"):
                shutil.copy(f"{self.path}{suffix}", f"{path}{suffix}")
        return Sqlite(path)

    def drop(self):
        """The file goes with its folder."""


class Server:
    """A PostgreSQL server that others may share. A role of this run, which is no superuser, owns the databases."""

    def __init__(self, admin_url):
        self.admin_url, self.owner, self.password, self.count = admin_url, f"sim_{secrets.token_hex(4)}", secrets.token_hex(8), 0
        self.create_role(self.owner)

    def create_role(self, name):
        """With one round of SCRAM's hashing. The usual 4,096 take longer than most commands."""
        salt = secrets.token_bytes(16)
        key = hashlib.pbkdf2_hmac("sha256", self.password.encode(), salt, 1)
        parts = salt, hashlib.sha256(hmac.digest(key, b"Client Key", "sha256")).digest(), hmac.digest(key, b"Server Key", "sha256")
        verifier = "SCRAM-SHA-256$1:{}${}:{}".format(*(base64.b64encode(part).decode() for part in parts))
        self.admin(f"CREATE ROLE {name} LOGIN PASSWORD '{verifier}'")

    def admin(self, statement):
        return postgres.query(self.admin_url, statement)

    def url(self, database, role=None):
        """As the superuser, or as a role with this run's password."""
        parts = urllib.parse.urlsplit(self.admin_url)
        login = f"{role}:{self.password}@{parts.netloc.rpartition('@')[2]}" if role else parts.netloc
        return parts._replace(netloc=login, path=f"/{database}").geturl()

    def create(self, template="template0"):
        self.count += 1
        name = f"{self.owner}_{self.count}"
        self.admin(f"CREATE DATABASE {name} TEMPLATE {template} OWNER {self.owner}")
        return Postgresql(self, name)

    def close(self):
        """Drops every database and role whose name begins with the owner's."""
        for name, in self.admin(f"SELECT datname FROM pg_database WHERE starts_with(datname, '{self.owner}')"):
            self.admin(f"DROP DATABASE {name} WITH (FORCE)")
        for name, in self.admin(f"SELECT rolname FROM pg_roles WHERE starts_with(rolname, '{self.owner}') ORDER BY 1 DESC"):
            self.admin(f"DROP ROLE {name}")
        postgres.disconnect(self.admin_url)


class Postgresql:
    kind = "postgresql"

    def __init__(self, server, name):
        self.server, self.name = server, name
        self.url, self.admin_url = server.url(name, server.owner), server.url(name)

    def sql(self, *statements, commit=True, url=None):
        """One transaction, by default as the owner. Returns the last statement's rows as texts, with "" for NULL."""
        text = "; ".join(qualified(each, ".") for each in statements)
        if commit:
            return postgres.query(url or self.url, text)
        try:
            return postgres.query(url or self.url, f"BEGIN; {text}")
        finally:
            postgres.query(url or self.url, "ROLLBACK")

    def call(self, function, **arguments):
        """The statement that calls a function of the SQL API."""
        return f"SELECT * FROM {function}({', '.join(f'{name} => {literal(value)}' for name, value in arguments.items())})"

    def disconnect(self):
        postgres.disconnect(self.url)
        postgres.disconnect(self.admin_url)

    def copy(self, _path=None):
        """Nothing may be using the database."""
        self.disconnect()
        return self.server.create(self.name)

    def drop(self):
        self.disconnect()
        self.server.admin(f"DROP DATABASE IF EXISTS {self.name} WITH (FORCE)")
