# serve: an outbox that a running server knows as a registered source.
import base64
import hashlib
import hmac
import sqlite3
import subprocess
import time

from support import postgres, program
from support.server import KIND

CORRELATION = "a8767a61-82e6-4978-b826-563ee88b6727"
REFUSING = ("--exec", "sh", "-c", 'grep -q "\\"refused\\"" && exit 65; exit 0')


SECRET = "whsec_" + base64.b64encode(b"0123456789abcdef0123456789abcdef").decode()
CALLBACK = "/api/v1/outbox/billing/callbacks/erp"


def signed(body, *secrets, message="msg_1", at=None):
    """The headers of Standard Webhooks for this body."""
    at = str(int(time.time()) if at is None else at)
    signatures = []
    for secret in secrets or (SECRET,):
        key = base64.b64decode(secret[len("whsec_"):])
        digest = hmac.new(key, f"{message}.{at}.".encode() + body.encode(), hashlib.sha256).digest()
        signatures.append("v1," + base64.b64encode(digest).decode())
    return {"webhook_id": message, "webhook_timestamp": at, "webhook_signature": " ".join(signatures), "Content_Type": "application/json"}


def callback_of(server, *secrets, allow="127.0.0.0/8"):
    """What lets erp call back: for `more` of an Outbox. The secrets are in erp.secret."""
    path = server.store.write("erp.secret", "\n".join(secrets or (SECRET,)) + "\n")
    (server.store.path / "erp.secret").chmod(0o600)
    return f", callbacks: [{{destination: erp, secret_file: '{path}', allow: [{allow}]}}]"


class Outbox:
    """An outbox `billing` in the server's own database, whose messages go to `erp`, registered there."""

    def __init__(self, server, status="", more=""):
        self.server, store = server, server.store
        self.url = server.database.url if server.database else f"sqlite:{store.path}/trilha.db"
        for words in (("install",), ("route", "*", "erp")):
            outcome = store.run("outbox", *words, "--store", self.url, "--schema", "billing", template=True)
            assert outcome.status == 0, outcome
        server.stop()
        server.settings["sources"] = f"[{{name: billing, store: '{self.url}', schema: billing{more}}}]"
        server.settings["status"] = status
        server.configure()
        server.start()

    def say(self, tenant, key, payload="{}"):
        """Enqueues as a producer would; the message's id."""
        values = f"('{tenant}', 'invoice', '{key}', 'invoice.issued', '1.0.0', '{payload}', 'billing', '{CORRELATION}'"
        if KIND == "postgresql":
            return postgres.query(self.url, f"SELECT message_id FROM billing.outbox_enqueue{values}::uuid)")[0][0]
        db = sqlite3.connect(self.url[len("sqlite:"):], isolation_level=None, timeout=30)
        db.execute("INSERT INTO billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, "
                   f"correlation_id) VALUES {values})")
        message_id, = db.execute("SELECT message_id FROM billing_outbox_message ORDER BY rowid DESC LIMIT 1").fetchone()
        db.close()
        return message_id

    def delay(self, tenant, key):
        """Enqueues a message that is due in 2100."""
        values = f"('{tenant}', 'invoice', '1', 'invoice.issued', '1.0.0', '{{}}', 'billing', '{CORRELATION}', '2100-01-01T00:00:00Z', '{key}')"
        if KIND == "postgresql":
            postgres.query(self.url, f"SELECT billing.outbox_enqueue_delayed{values}")
            return
        db = sqlite3.connect(self.url[len("sqlite:"):], isolation_level=None, timeout=30)
        db.execute("INSERT INTO billing_outbox_enqueue_delayed (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, "
                   f"correlation_id, due_at, delay_key) VALUES {values}")
        db.close()

    def say_for_many(self, tenants):
        """One message of each: tenant-1 and so on."""
        values = f"'invoice', '1', 'invoice.issued', '1.0.0', '{{}}', 'billing', '{CORRELATION}'"
        if KIND == "postgresql":
            postgres.query(self.url, f"SELECT count(*) FROM generate_series(1, {tenants}) i, "
                                f"LATERAL billing.outbox_enqueue('tenant-' || i, {values}::uuid)")
            return
        db = sqlite3.connect(self.url[len("sqlite:"):], timeout=30)
        for i in range(tenants):
            db.execute("INSERT INTO billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, "
                       f"correlation_id) VALUES ('tenant-{i}', {values})")
        db.commit()
        db.close()

    def pretend_worker(self) -> None:
        """A heartbeat without a process, so that the lanes stay as they are and have a worker."""
        columns, now, later = (("started_at, seen_at, expected_by", "now()", "now() + interval '1 h'") if KIND == "postgresql" else
                               ("started_us, seen_us, expected_us", "unixepoch() * 1000000", "(unixepoch() + 3600) * 1000000"))
        self.ask(f"INSERT INTO {{p}}outbox_worker (worker, destinations, threads, holds, {columns}) "
                 f"VALUES ('w', 'erp', 1, '{{{{\"erp\": \"\"}}}}', {now}, {now}, {later})")

    def ask(self, sql):
        """Rows of a query on the producer's tables, as texts; {p} stands before their names."""
        if KIND == "postgresql":
            return postgres.query(self.url, sql.format(p="billing."))
        db = sqlite3.connect(self.url[len("sqlite:"):], isolation_level=None, timeout=30)
        rows = [tuple("" if value is None else str(value) for value in row) for row in db.execute(sql.format(p="billing_"))]
        db.close()
        return rows

    def trail(self):
        """What operators did, in order: (action, user, reason)."""
        return self.ask("SELECT action, user_name, reason FROM {p}outbox_operation ORDER BY id")

    def messages(self):
        return int(self.ask("SELECT count(*) FROM {p}outbox_message")[0][0])

    def work(self, *words):
        outcome = self.server.store.run("worker", "run", "--store", self.url, "--schema", "billing", "--destination", "erp", "--once",
                                        *(words or REFUSING))
        assert outcome.status == 0, outcome

    def metric(self, name, labels=""):
        return self.server.metric(f'trilha_{name}{{source="billing"{labels}}}')


# Answers when it is let: the file `go` is there.
WAITING = ("--exec", "sh", "-c", "cat >/dev/null; until test -e go; do sleep 0.05; done")


def at_its_quota(server, outbox, check):
    """Calls `check` while a worker has the one lane in flight that acme may have, of two."""
    outbox.say("acme", "1")
    outbox.say("acme", "2")
    words = [program.PROGRAM, "worker", "run", "--store", outbox.url, "--schema", "billing", "--destination", "erp", "--quota", "1", *WAITING]
    with subprocess.Popen(words, cwd=server.store.path, stdout=subprocess.DEVNULL) as worker:
        try:
            server.until(lambda: outbox.metric("outbox_tenants_at_quota", ',destination="erp"') == 1, seconds=60)
            check()
        finally:
            (server.store.path / "go").touch()
            worker.terminate()
