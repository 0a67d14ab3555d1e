# release: the data that 0.3.0 added: delayed messages, concurrent progress, subject kinds, identities and retention.
"""populate() follows format_two.populate(). It made the fixtures with 0.3.0, and also runs on the current program.

Its messages are in a second outbox, because a purge of aggregates changes the number with which every new aggregate starts."""
import json

from release import scenario
from release.deployment import records
from release.format_two import WHY
from release.scenario import CORRELATION, identifier
from support import wait_until

SHIPPING = ("--schema", "shipping")
FAR_FUTURE = "2120-01-01T00:00:00Z"
NAMED = {"type": "object", "required": ["name"], "properties": {"name": {"type": "string", "x-redacao": "manter"}}}
KINDS = ("customer", "employee")
ROUTES = {"parcel.late": "courier", "parcel.signed": "courier", "parcel.weighed": "log", "parcel.shipped": "kafka"}
# Handles every event at once, except that it keeps the one named `slow` for as long as its consumer lives.
STALLS = ("--concurrency", "2", "--each", "--timeout", "600", "--shell", "if grep -q slow; then while kill -0 $PPID 2>/dev/null; do sleep 0.05; done; fi")


def register(site, tipo, schema=NAMED):
    site.run("registry", "apply", site.write("type.json", json.dumps({"tipo": tipo, "versao": "1.0.0", "descricao": tipo, "schema": schema})))


def event(tipo, name, **payload):
    return {"event_id": identifier(name), "tipo": tipo, "origem": "depot", "tenant_id": "acme", "payload": payload or {"name": name}}


def enqueue_sql(site, kind, name, payload=None, outbox="{shipping}", **more):
    """With `due_at`, the message is delayed."""
    row = {"tenant_id": "acme", "aggregate_type": "parcel", "aggregate_key": name, "message_type": kind, "version": "1.0.0", "origin": "depot",
           "payload": json.dumps(payload or {"name": name}, ensure_ascii=False), "correlation_id": CORRELATION, "message_id": identifier(name), **more}
    entry = outbox + ("outbox_enqueue_delayed" if "due_at" in row else "outbox_enqueue")
    return (f"SELECT {entry}({', '.join(f'{column} => {value!r}' for column, value in row.items())})" if site.postgres else
            f"INSERT INTO {entry} ({', '.join(row)}) VALUES ({', '.join(map(repr, row.values()))})")


def enqueue(site, *message, **more):
    site.execute(enqueue_sql(site, *message, **more), role="producer")


def deliver(site, destination, *transport):
    return records(site.run("worker", "run", *SHIPPING, "--destination", destination, "--once", *transport).stdout)


def consumer(colony, tipo):
    return ("consume", "--colony", colony, "--type", tipo, "--from", "start")


def kill_when(site, query, *words):
    """Kills the command once the query has a row, and ends its lease."""
    process = site.start("killed", *words)
    wait_until(lambda: site.query(query) or process.poll() is not None, query, pause_s=0.2)
    assert process.poll() is None, site.read("killed.err")
    process.kill()
    process.wait()
    site.execute(f"UPDATE {{core}}consumer_lease SET {'expires_at = now()' if site.postgres else 'boot_us = 0'} WHERE colonia <> 'D-4'")


def expire_ids(site):
    """Starts an empty log with archived events whose ids are only in their file. Plain SQL is the only way to store an event in the past."""
    site.upgrade()
    for day in (1, 2, 3, 4):
        site.execute("INSERT INTO {core}event_log (event_id, tipo, origem, payload, criado_em) "
                     f"VALUES ('{identifier(f'old {day}')}', 'parcel.lost', 'depot', '{{}}', '2024-01-0{day}T00:00:00.00Z')")
    site.run("archive", "run", "--to", "cold", "--before", "2025-01-01", "--ids", "30d", "--yes")
    assert not site.query("SELECT * FROM {core}archived_event WHERE sequence_number = 2")


def populate_outbox(site):
    site.run("outbox", "install", *SHIPPING)
    for duty in ("producer", "operator") if site.postgres else ():
        site.run("outbox", "grant", site.role(duty), "--duty", duty, *SHIPPING)
    for kind, destination in ROUTES.items():
        site.run("outbox", "route", kind, destination, *SHIPPING)
    register(site, "parcel.weighed")
    for name in ("weighed", "weighed again"):
        enqueue(site, "parcel.weighed", name, aggregate_key="purged")
    deliver(site, "log", "--bus")
    ages = [word for name in "messages inbox receipts aggregates inbox-marks retry restore".split() for word in (f"--{name}", "0s")]
    site.json("purge", "run", *SHIPPING, *ages, *WHY)
    assert not site.query("SELECT * FROM {shipping}outbox_aggregate")
    for name, key in (("replaced", "a"), ("reminder", "a"), ("to be replaced", "b"), ("to be cancelled", "c")):
        enqueue(site, "parcel.late", name, due_at=FAR_FUTURE, delay_key=key)


def populate_subjects(site):
    """A customer and an employee have the same number. The employee is erased, also in a waiting message."""
    rules = {kind: {"type": "string", "x-redacao": {"selar": {"titular": f"/{kind}", "categoria": kind, "forma": "digitos"}}} for kind in KINDS}
    register(site, "parcel.signed", {"type": "object", "properties": rules})
    site.run("subject", "grant", "triage", "--type", "parcel.signed", *WHY)
    scenario.publish(site, *(event("parcel.signed", kind, **{kind: "012.345-6"}) for kind in KINDS))
    site.run(*consumer("triage", "parcel.signed"), "--once", "--each", "--shell", "if grep -q customer; then echo 'who is this' >&2; exit 1; fi")
    enqueue(site, "parcel.signed", "erased message", {"employee": "012.345-6"})
    erase(site, "employee")


def erase(site, kind):
    site.json("subject", "erase", "0123456", "--kind", kind, "--tenant", "acme", "--yes", *WHY)


def populate_consumers(site):
    register(site, "parcel.scanned")
    scenario.publish(site, event("parcel.scanned", "slow scan"), event("parcel.scanned", "quick scan"))
    kill_when(site, "SELECT * FROM {core}consumer_progress WHERE finished", *consumer("parallel", "parcel.scanned"), *STALLS)
    site.run(*consumer("retired", "parcel.scanned"), "--once", "--each", "--shell", "grep -q quick")
    site.json("dlq", "dismiss", "--colony", "retired", "--yes", *WHY)
    site.json("consumers", "retire", "retired", "--yes", *WHY)


def populate(site):
    populate_outbox(site)
    populate_subjects(site)
    populate_consumers(site)


def use_outbox(site):
    # The purged aggregate goes on above its old numbers, and the log still knows which outbox it comes from.
    enqueue(site, "parcel.weighed", "weighed after the upgrade", aggregate_key="purged")
    deliver(site, "log", "--bus")
    assert [int(row["aggregate_sequence"]) for row in site.json("events", "replay", "--type", "parcel.weighed")] == [1, 2, 3]
    assert site.query("SELECT aggregate_sequence AS n FROM {core}outbox_progress") == [{"n": 3}]

    erased, = deliver(site, "courier", "--stdout")
    assert "trilha_apagado" in erased["payload"] and "012.345" not in json.dumps(erased["payload"]), erased
    enqueue(site, "parcel.late", "replacement", due_at=FAR_FUTURE, delay_key="b")
    site.run("outbox", "cancel", identifier("to be cancelled"), *SHIPPING, *WHY, role="operator")
    site.execute(f"UPDATE {{shipping}}outbox_delayed SET {'due_at = now()' if site.postgres else 'due_us = unixepoch() * 1000000'}")
    assert sorted(message["payload"]["name"] for message in deliver(site, "courier", "--stdout")) == ["reminder", "replacement"]


def use_subjects(site):
    def signatures():
        return [(row["payload_estado"], row["payload"]) for row in site.json("events", "replay", "--type", "parcel.signed", "--colony", "triage")]

    assert signatures() == [("completo", {"customer": "012.345-6"}), ("apagado", {})], signatures()
    letter, = site.json("dlq", "list", "--colony", "triage")
    reveal = ("dlq", "show", str(letter["id"]), "--reveal", *WHY)
    assert "who is" not in json.dumps(letter) and "who is this" in site.run(*reveal).stdout
    erase(site, "customer")
    assert signatures() == [("apagado", {})] * 2 and "who is" not in site.run(*reveal, status=None).stdout


def use_consumers(site):
    site.run(*consumer("parallel", "parcel.scanned"), "--concurrency", "2", "--once", "--each", "--shell", "cat >>scans", role="writer")
    assert [row["payload"]["name"] for row in records(site.read("scans"))] == ["slow scan"]
    assert [row["status"] for row in site.json("dlq", "list", "--colony", "retired")] == ["resolved"]
    assert "retired" not in {row["colonia"] for row in site.json("consumers", "list") if row["state"] != "retired"}


def use(site):
    """What a database of 0.3.0 must still do after the upgrade."""
    assert len(site.json("events", "replay", "--type", "parcel.lost")) == 4
    assert "parcel.lost" in site.run("events", "show", identifier("old 2")).stdout
    use_outbox(site)
    use_subjects(site)
    use_consumers(site)
