# standards: a SQLite outbox whose messages go to a webhook.
import base64
import contextlib
import sqlite3

from support import program
from support.stores import CORRELATION, parsed

STORE = ("--store", "sqlite:app.db", "--schema", "billing")
SECRET = "whsec_" + base64.b64encode(b"n" * 24).decode()


class Outbox(program.Folder):
    def __enter__(self):
        for words in (("install",), ("route", "*", "shop")):
            self.command(*words)
        return self

    def command(self, *words, **more):
        outcome = self.run("outbox", *words, *STORE, **more)
        assert outcome.status == 0, outcome
        return outcome

    def enqueue(self, key="42", payload='{"total": 1}', tenant="acme", aggregate="invoice"):
        with contextlib.closing(sqlite3.connect(self.path / "app.db", isolation_level="IMMEDIATE", timeout=60)) as db, db:
            db.execute("INSERT INTO billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, "
                       "correlation_id) VALUES (?, ?, ?, 'invoice.issued', '1.0.0', ?, 'billing', ?)", (tenant, aggregate, key, payload, CORRELATION))

    @staticmethod
    def worker(url, *more, allowed=True):
        return ("worker", "run", *STORE, "--destination", "shop", "--once", "--webhook", url, "--timeout", "120", "--lease", "150",
                *(("--allow-network", "127.0.0.1") if allowed else ()), *more)

    def deliver(self, url, *more, allowed=True, status=0, **env):
        outcome = self.run(*self.worker(url, *more, allowed=allowed), **{"TRILHA_WEBHOOK_SECRETS": SECRET, **env})
        assert outcome.status == status, outcome
        return outcome

    def lanes(self):
        """Those with undelivered messages."""
        return parsed(self.command("lanes", "--json").out)


def failure(url, *more, **settings):
    """The lane of a new outbox after one failed delivery."""
    with Outbox() as outbox:
        outbox.enqueue()
        outcome = outbox.deliver(url, *more, **settings)
        lane, = outbox.lanes()
        return {**lane, "log": outcome.err}
