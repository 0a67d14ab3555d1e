# release: the data of a small installation, written through the program and the SQL API only.
"""populate() made the fixtures with 0.1.0. It also runs on the current program."""
import json
import signal
import uuid

from release.deployment import OUTBOX
from support import wait_until

CORRELATION = "a8767a61-82e6-4978-b826-563ee88b6727"
CUSTOMER = "Maria da Conceição"
# The aggregate's key says what becomes of its message on the way to `erp`.
KEYS = ("dispatched", "dead", "failed", "discarded", "corrected", "retried", "leased", "pending")
ERP = """read -r message
case $message in
  *'"aggregate_key":"dispatched"'*) ;;
  *'"aggregate_key":"failed"'*) echo 'erp is busy' >&2; exit 75;;
  *) echo 'no such customer' >&2; exit 65;;
esac
"""
IMPORT = """name: old-outbox
holder: old-relay
table: old_outbox
position: id
where: {status: pending}
fields:
  tenant_id: {value: acme}
  aggregate_type: {value: note}
  aggregate_key: entity
  message_type: kind
  version: {value: 1.0.0}
  payload: body
  origin: {value: billing}
  message_id: {derive: id}
"""
CONSUME = ("consume", "--colony", "D-4", "--type", "order.placed")


def worker_for(site, destination):
    return ("worker", "run", *OUTBOX, "--destination", destination, "--service", site.role("relay"))


def identifier(name):
    return str(uuid.uuid5(uuid.NAMESPACE_OID, name))


def order_type(version):
    return {"tipo": "order.placed", "versao": version, "descricao": "An order was placed", "status": "ativo",
            "schema": {"type": "object", "required": ["order"], "additionalProperties": False,
                       "properties": {"order": {"type": "string", "x-redacao": "manter"},
                                      "total": {"type": "number", "x-redacao": "manter"},
                                      "customer": {"type": "string", "x-redacao": "hash"},
                                      "phone": {"type": "string", "x-redacao": "remover"}}}}


def order(name):
    return {"event_id": identifier(name), "tipo": "order.placed", "versao_schema": "1.1.0", "origem": "shop", "correlacao_id": CORRELATION,
            "payload": {"order": name, "total": 59.9, "customer": CUSTOMER, "phone": "555-0100"}}


def publish(site, *events, **more):
    return site.json("publish", "--ndjson", stdin="".join(json.dumps(event) + "\n" for event in events), role="writer", **more)


def enqueue(site, *messages, kind="invoice.issued"):
    """Each message is (aggregate key, name). The name gives the message's id and is its payload's member `name`."""
    columns = "tenant_id aggregate_type aggregate_key message_type version payload origin correlation_id message_id".split()
    statements = []
    for key, name in messages:
        payload = json.dumps({"name": name, "text": "ação"}, ensure_ascii=False)
        values = [f"'{value}'" for value in ("acme", "invoice", key, kind, "1.0.0", payload, "billing", CORRELATION, identifier(name))]
        if site.postgres:
            statements.append(f"SELECT {{p}}outbox_enqueue({', '.join(f'{c} => {v}' for c, v in zip(columns, values, strict=True))})")
        else:
            statements.append(f"INSERT INTO {{p}}outbox_enqueue ({', '.join(columns)}) VALUES ({', '.join(values)})")
    site.execute(";".join(statements), role="producer")


def accept(site, name, digest="a"):
    """Offers a message to the inbox and returns the outcome."""
    values = f"'acme', 'stock', '{identifier(name)}', '{digest * 64}'"
    if site.postgres:
        return site.query(f"SELECT outcome FROM {{p}}inbox_accept({values})", role="consumer")[0]["outcome"]
    return site.queries([f"INSERT INTO {{p}}inbox_accept (tenant_id, consumer, message_id, payload_sha256) VALUES ({values})",
                         "DELETE FROM {p}inbox_answer RETURNING outcome"])[1][0]["outcome"]


def operate(site, action, name, *words):
    return site.run(*["outbox"] * (action != "retry"), action, identifier(name), *OUTBOX, *words, role="operator")


def make_lanes_due(site, where="true", year=2000):
    """Ends leases and backoffs; with a year in the future, prolongs them."""
    due = f"due_at = '{year}-01-01Z'" if site.postgres else f"due_us = unixepoch('{year}-01-01') * 1000000"
    site.execute(f"UPDATE {{p}}outbox_lane SET {due} WHERE state <> 'X' AND {where}")


def install(site):
    site.upgrade()
    site.grant_log_roles()
    for duty in ("producer", "relay", "consumer", "operator") if site.postgres else ():
        site.run("outbox", "grant", site.role(duty), "--duty", duty, *OUTBOX)
    for subject, destination in (("invoice", "erp"), ("note", "archive")):
        site.run("outbox", "route", f"{subject}.*", destination, *OUTBOX)
        site.run("service", "grant", site.role("relay"), *OUTBOX, "--destination", destination, "--tenant", "acme",
                 "--operation", f"{subject}.issued", "--reason", "contract")


def populate_log(site):
    for version in ("1.0.0", "1.1.0"):
        site.json("registry", "apply", site.write("type.json", json.dumps(order_type(version))), role="writer")
    publish(site, {**order("first"), "versao_schema": "1.0.0"}, order("fails"), order("recovers"), order("hopeless"), order("last"))
    site.json("registry", "deprecate", "order.placed", "1.0.0", role="writer")
    site.run(*CONSUME, "--from", "start", "--once", "--each", "--shell", "grep -qE 'first|last' || { echo 'no stock' >&2; exit 1; }")
    reprocess = ("dlq", "reprocess", "--json", "--colony", "D-4", "--each", "--event-id")
    site.run(*reprocess, identifier("recovers"), "--shell", "cat >/dev/null")
    for _ in range(4):
        site.run(*reprocess, identifier("hopeless"), "--shell", "cat >/dev/null; exit 1", status=None)
    site.json("publish", "--type", "order.placed", "--origin", "shop", "--event-id", identifier("unread"), "--correlation-id", CORRELATION,
              "--tenant", "acme", "--company", "acme-br", "--aggregate-type", "order", "--aggregate-key", "7", "--aggregate-sequence", "1",
              "--causation-id", identifier("first"), "--traceparent", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
              "--tracestate", "shop=1", "--schema-version", "1.1.0", stdin=json.dumps(order("unread")["payload"]), role="writer")


def populate_outbox(site):
    # A success comes between the failures, because five failing lanes in a row would open the circuit breaker.
    for keys in (("dead", "failed", "discarded"), ("dispatched",), ("corrected", "retried")):
        enqueue(site, *((key, key) for key in keys))
        site.run(*worker_for(site, "erp"), "--once", "--exec", "sh", site.write("erp.sh", ERP), role="relay")
        make_lanes_due(site, year=2200)
    enqueue(site, ("dead", "behind"))
    # A worker that dies in the middle of a send leaves a lease.
    enqueue(site, ("leased", "leased"))
    worker = site.start("worker", *worker_for(site, "erp"), "--timeout", "600", "--lease", "900", "--exec", "sh", "-c",
                        "echo sending >sending; while kill -0 $PPID 2>/dev/null; do sleep 0.05; done", role="relay")
    wait_until(lambda: site.read("sending") and site.json("worker", "list", *OUTBOX), "the worker sends")
    worker.send_signal(signal.SIGKILL)
    worker.wait()
    enqueue(site, ("pending", "pending"))
    erp = ("--destination", "erp")
    operate(site, "applied", "dispatched", *erp, "--operation", "erp-17", "--note", "booked")
    operate(site, "reconcile", "discarded", *erp, "--says", "Unknown")
    operate(site, "discard", "discarded", *erp, "--reason", "a test order", "--json")
    operate(site, "retry", "retried", *erp, "--reason", "the customer exists now", "--json")
    operate(site, "correct", "corrected", site.write("fixed.json", '{"name": "corrected", "text": "fixed"}'), "--reason", "typo", "--json")


def populate_import(site):
    """A message that was imported from another dispatcher's table, and whose type that dispatcher still holds."""
    site.execute("CREATE TABLE old_outbox (id integer PRIMARY KEY, entity text, kind text, body text, status text);"
                 """INSERT INTO old_outbox VALUES (1, 'held', 'note.issued', '{"name": "held"}', 'pending')""")
    site.run("outbox", "hold", "note.*", "--holder", "old-relay", "--reason", "migration", *OUTBOX)
    site.json("outbox", "import", site.write("import.yaml", IMPORT), "--yes", "--reason", "migration", *OUTBOX)


def populate(site):
    install(site)
    populate_log(site)
    populate_outbox(site)
    populate_import(site)
    outcomes = [accept(site, "once"), accept(site, "twice"), accept(site, "twice"), accept(site, "twice", digest="b")]
    assert outcomes == ["new", "new", "duplicate", "conflict"], outcomes
