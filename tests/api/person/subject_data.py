# person: an outbox whose messages hold a person's data.
import json
import uuid

from support.sealed_log import KEEP, schema

BILLING, ACME = ("--schema", "billing"), ("--tenant", "acme")
WORKER = ("worker", "run", *BILLING, "--once", "--destination")
SECRET = "Azaleia"
STRICT = {**schema(cpf={"x-redacao": "hash"}, kind={"type": "string", **KEEP}), "anyOf": [{"required": ["who", "text"]}, {"required": ["people"]}]}
TABLES = ("outbox_message", "outbox_revision", "outbox_attempt", "outbox_answer", "outbox_lane", "outbox_breaker", "outbox_receipt",
          "outbox_operation", "inbox_message")


def enqueue(db, payload, key="42", tenant="acme", tipo="demand"):
    text = json.dumps(payload).replace("'", "''")
    values = f"'{tenant}', 'order', '{key}', '{tipo}', '1.0.0', '{text}', 'billing', '{uuid.uuid4()}'"
    columns = "tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id"
    db.sql(f"INSERT INTO {{p}}outbox_enqueue ({columns}) VALUES ({values})" if db.is_sqlite else f"SELECT {{p}}outbox_enqueue({values})")
    return db.sql(f"SELECT message_id FROM {{p}}outbox_message WHERE aggregate_key = '{key}' AND tenant_id = '{tenant}' ORDER BY aggregate_sequence")[-1][0]


def holding(db, text=SECRET):
    return [table for table in TABLES if text in str(db.sql(f"SELECT * FROM {{p}}{table}"))]


def send(log, shell):
    log.run(*WORKER, "erp", "--exec", "sh", "-c", shell)
