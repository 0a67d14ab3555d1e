# cli: an outbox whose messages have known ids.
import contextlib
import os
import sqlite3

from support import postgres, postgres_store
from support.stores import CORRELATION, Store

KIND = os.environ.get("TRILHA_TEST_STORE", "sqlite")
IDS = ("abcd1111-0000-7000-8000-000000000001", "abcd1111-0000-7000-8000-000000000002", "abcd2222-0000-7000-8000-000000000001")


@contextlib.contextmanager
def scene():
    """A log, and a file whose only source is the outbox billing."""
    with contextlib.ExitStack() as stack:
        url = stack.enter_context(postgres_store.Database(migrated=True)).url if KIND == "postgresql" else "sqlite:app.db"
        store = stack.enter_context(postgres_store.PostgresStore(url) if KIND == "postgresql" else Store())
        store.source = url
        store.write("trilha.yaml", f"sources: [{{name: billing, store: '{url}', schema: billing, destinations: [erp]}}]\n")
        yield store


def ok(store, *words):
    outcome = store.run(*words)
    assert outcome.status == 0, outcome
    return outcome.out


def enqueue(store, message_id, key, tenant="acme"):
    values = {"tenant_id": tenant, "aggregate_type": "invoice", "aggregate_key": key, "message_type": "invoice.issued", "version": "1.0.0",
              "payload": "{}", "origin": "billing", "correlation_id": CORRELATION, "message_id": message_id}
    if KIND == "postgresql":
        postgres.query(store.source, "SELECT billing.outbox_enqueue(" + ", ".join(f"{name} => '{value}'" for name, value in values.items()) + ")")
        return
    with contextlib.closing(sqlite3.connect(store.path / "app.db", isolation_level=None)) as db:
        db.execute(f"INSERT INTO billing_outbox_enqueue ({', '.join(values)}) VALUES ({', '.join('?' * len(values))})", list(values.values()))
