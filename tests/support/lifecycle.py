# support: a producer's database on either store, and an ordered receiver that lives outside it.
"""Shared by the restore tests and the drill. The program is the first argument of both."""
import contextlib
import functools
import hashlib
import json
import sqlite3
import threading
import urllib.parse

from support import postgres, program
from support.receiver import Receiver
from support.stores import CORRELATION, ORDER_TYPE, order, parsed


class Database:
    """A database with the outbox `billing`. In SQL, {p} is its prefix and {core} the log's."""

    def __init__(self, folder, url):
        self.folder, self.url = folder, url
        self.is_sqlite = url.startswith("sqlite:")
        self.path = folder.path / url.removeprefix("sqlite:")
        self.prefix, self.core = ("billing_", "core_") if self.is_sqlite else ("billing.", "core.")

    def sql(self, *statements):
        """Runs the statements in one transaction, and returns the last one's rows as texts."""
        statements = [each.replace("{p}", self.prefix).replace("{core}", self.core) for each in statements]
        if not self.is_sqlite:
            return postgres.query(self.url, "; ".join(statements))
        with contextlib.closing(sqlite3.connect(self.path, timeout=program.TIMEOUT_S, isolation_level="IMMEDIATE")) as db, db:
            rows = [db.execute(each).fetchall() for each in statements][-1]
        return [tuple("" if value is None else str(value) for value in row) for row in rows]

    def script(self, text):
        if not self.is_sqlite:
            self.sql(text)
            return
        with contextlib.closing(sqlite3.connect(self.path)) as db:
            db.executescript(f"BEGIN; {text.replace('{p}', self.prefix)}; COMMIT")

    def number(self, query):
        return int(self.sql(query)[0][0])

    def run(self, *words, status=0, **more):
        outcome = program.Folder.run(self.folder, *words, TRILHA_STORE=self.url, **more)
        assert outcome.status == status, (words, outcome)
        return outcome

    def start(self, *words, **more):
        return self.folder.start(*words, TRILHA_STORE=self.url, **more)

    def install(self, destination="erp"):
        self.run("outbox", "install", "--schema", "billing", template=True)
        self.run("outbox", "route", "--schema", "billing", "*", destination)

    def install_log(self):
        self.run("init", template=True)
        self.run("registry", "apply", self.folder.write("order.json", json.dumps(ORDER_TYPE)))

    def register_unchecked(self, tipo, versao, schema):
        """Stores a version as an earlier release did, which refused less."""
        text = json.dumps(schema).replace("'", "''")
        self.sql(f"INSERT INTO {{core}}event_type_version (tipo, versao, schema) VALUES ('{tipo}', '{versao}', '{text}')")

    def publish(self, count):
        """Returns the events' sequence numbers."""
        lines = "".join(json.dumps(order(n)) + "\n" for n in range(count))
        self.run("publish", "--ndjson", stdin=lines)
        return [int(n) for n, in self.sql(f"SELECT sequence_number FROM {{core}}event_log ORDER BY 1 DESC LIMIT {count}")][::-1]

    def enqueue_sql(self, name, key="42", tenant="acme"):
        values = f"""'{tenant}', 'order', '{key}', 'pedido.criado', '1.0.0', '{{"pedido":"{name}"}}', 'billing', '{CORRELATION}'"""
        if not self.is_sqlite:
            return f"SELECT {{p}}outbox_enqueue({values})"
        columns = "tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id"
        return f"INSERT INTO {{p}}outbox_enqueue ({columns}) VALUES ({values})"

    def enqueue(self, *names, **where):
        self.sql(*(self.enqueue_sql(name, **where) for name in names))

    def accept(self, message, sequence, previous):
        """What this database's ordered inbox answers in plain SQL."""
        values = f"'acme', 'erp', '{message}', '{'0' * 64}', 'order', '42', {sequence}, {previous}"
        if self.is_sqlite:
            return self.sql(f"INSERT INTO {{p}}inbox_accept_ordered VALUES ({values})", "DELETE FROM {p}inbox_answer RETURNING outcome")[0][0]
        return self.sql(f"SELECT outcome FROM {{p}}inbox_accept_ordered({values})")[0][0]

    def restore(self, step, *words, status=0):
        """The parts that a step of `trilha restore` reports, by kind."""
        reason = () if step == "status" else ("--reason", "test")
        return {row["part"]: row for row in parsed(self.run("restore", step, "--json", *reason, *words, status=status).out)}


@functools.cache
def empty_inbox():
    """An installed SQLite file, made once."""
    with program.Folder() as folder:
        database = Database(folder, "sqlite:erp.db")
        database.run("outbox", "install", "--schema", "billing")
        database.sql("PRAGMA wal_checkpoint(TRUNCATE)")
        return database.path.read_bytes()


class InboxReceiver(Receiver):
    """A webhook that books each order in the transaction in which its ordered inbox accepts the message."""

    def __init__(self, folder, with_inbox=True):
        self.database = Database(folder, "sqlite:erp.db")
        self.database.path.write_bytes(empty_inbox())
        self.connection = sqlite3.connect(self.database.path, timeout=program.TIMEOUT_S, check_same_thread=False)
        self.connection.execute("PRAGMA synchronous = OFF")
        self.connection.execute("CREATE TABLE booked (name, message_id, sequence)")
        self.with_inbox, self.lock, self.answering = with_inbox, threading.Lock(), threading.Event()
        self.ordered = True
        self.answering.set()
        super().__init__()
        self.worker = ("worker", "run", "--schema", "billing", "--destination", "erp", "--timeout", "170", "--lease", "600",
                       "--webhook", self.url + "/", "--allow-network", "127.0.0.1/32")
        self.inbox = ("--schema", "billing", "--destination", "erp", "--inbox", "sqlite:erp.db", "--inbox-schema", "billing")

    def close(self):
        self.answering.set()
        super().close()
        with self.lock:
            self.connection.close()

    def receive(self, headers, body):
        message, sequence, outcome = headers["ce-id"], int(headers["ce-sequence"]), "new"
        with self.lock, self.connection as db:
            if self.with_inbox:
                identity = headers["ce-tenantid"], message, hashlib.sha256(body).hexdigest()
                if self.ordered:
                    db.execute("INSERT INTO billing_inbox_accept_ordered VALUES (?, 'erp', ?, ?, 'order', ?, ?, ?)",
                               (*identity, urllib.parse.unquote(headers["ce-subject"]), sequence, int(headers.get("ce-previoussequence") or 0)))
                else:
                    db.execute("INSERT INTO billing_inbox_accept VALUES (?, 'erp', ?, ?)", identity)
                [(outcome,)] = db.execute("DELETE FROM billing_inbox_answer RETURNING outcome")
            if outcome == "new":
                db.execute("INSERT INTO booked VALUES (?, ?, ?)", (json.loads(body)["pedido"], message, sequence))
        return {"new": 200, "duplicate": 200, "conflict": 422, "held": 503}[outcome]

    def respond(self, request):
        status = self.receive(request.headers, request.body)
        self.answering.wait(program.TIMEOUT_S)
        return status

    def booked(self):
        """(name, message id, aggregate sequence) in the order of arrival."""
        with self.lock:
            return self.connection.execute("SELECT name, message_id, sequence FROM booked ORDER BY rowid").fetchall()

    def names(self):
        return [name for name, _, _ in self.booked()]
