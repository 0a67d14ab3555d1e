# release: a publisher and a consumer of an earlier release beside this version, with sealed fields.
import json
import uuid

from release.deployment import OUTBOX, TIMEOUT_S, Deployment, records
from support import wait_until

SEALED = {"x-redacao": {"selar": {"titular": "/who"}}}
TYPE = {"tipo": "demand", "versao": "1.0.0", "descricao": "A demand.",
        "schema": {"type": "object", "properties": {"who": SEALED, "text": SEALED}}}
LOWER = "0a1b2c3d-0000-4000-8000-00000000abcd"
UPPER, MIXED = LOWER.upper(), "1A1b2c3d-0000-4000-8000-00000000ABcd"


def line(payload, **fields):
    return json.dumps({"tipo": "demand", "origem": "test", "payload": payload, **fields}) + "\n"


def roll(store, program, old, release):
    with Deployment(store, program) as site:
        site.variables["TRILHA_ERASURE_LEDGER"] = str(site.path / "ledger")
        site.run("init", program=old)
        site.run("registry", "apply", site.write("demand.json", json.dumps(TYPE)), program=old)
        site.run("subject", "grant", "open", "--type", "demand", "--reason", "test", program=old)
        consumer = site.start("consumer", "consume", "--colony", "open", "--type", "demand", "--from", "start", "--require-full",
                              "--each", "--shell", "cat >>handled", program=old)
        publisher = site.start("publisher", "publish", "--ndjson", "--json", program=old)
        first = {"event_id": str(uuid.uuid4())}
        payloads = [{"who": UPPER, "text": "old"}, {"who": MIXED}, {"who": LOWER, "text": True}, {"who": "bia", "text": None}, {"who": "bia"}]

        def handled(count):
            refused = "SELECT id FROM {core}dead_letter_queue WHERE colonia = 'open'"
            wait_until(lambda: len(site.read("handled").splitlines()) == count or site.query(refused), "it is handled")
            assert [event["payload"] for event in records(site.read("handled"))] == payloads[:count]

        publisher.stdin.write((line(payloads[0], **first) + line(payloads[1])).encode())
        handled(2)
        site.run("consume", "--colony", "failing", "--type", "demand", "--from", "start", "--once", "--each",
                 "--shell", "echo HIV >&2; exit 1", program=old)
        texts = "SELECT mensagem_erro, pilha_erro FROM {core}dead_letter_queue"
        assert str(site.query(texts)).count("HIV") == (4 if release == "0.2.0" else 0)  # later releases seal error texts
        if site.postgres:
            site.execute("ANALYZE core.subject_key")
        site.run("init")
        assert not site.postgres or not site.query("SELECT attname FROM pg_stats WHERE attname = 'wrapped'")
        site.run("publish", "--ndjson", stdin=line(payloads[0], **first) + line(payloads[2]) + line(payloads[3]))
        publisher.stdin.write(line(payloads[4]).encode())  # under a key that this version made
        handled(5)
        consumer.terminate()
        publisher.stdin.close()
        assert (consumer.wait(TIMEOUT_S), publisher.wait(TIMEOUT_S)) == (0, 0)

        site.run("subject", "rotate", "--upgrade")
        assert [row["event"]["payload"] for row in records(site.run("subject", "export", LOWER, "--reason", "test").stdout)
                if "event" in row] == [payloads[0], payloads[2]]
        for subject in (LOWER, MIXED):
            site.run("subject", "erase", subject, "--reason", "test", "--yes")
        replayed = records(site.run("events", "replay", "--type", "demand", "--colony", "open").stdout)
        assert [event["payload_estado"] for event in replayed] == 3 * ["apagado"] + 2 * ["completo"]
        assert "HIV" not in str(site.query(texts))


def share_a_ledger_with_mentions(program, old):
    """The earlier release restores a backup with this version's ledger, and this version then erases the mentions."""
    with Deployment("sqlite", program) as site:
        site.variables["TRILHA_ERASURE_LEDGER"] = str(site.path / "ledger")
        site.run("init")
        site.run("outbox", "install", *OUTBOX)
        site.run("outbox", "route", "*", "erp", *OUTBOX)
        site.run("registry", "apply", site.write("demand.json", json.dumps(TYPE)))
        site.run("publish", "--ndjson", stdin=line({"who": "ana"}, tenant_id="acme"))
        site.execute("INSERT INTO {p}outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id) "
                     f"VALUES ('acme', 'order', '1', 'note', '1.0.0', json_object('who', 'ana', 'street', 'Bromelia'), 'test', '{uuid.uuid4()}')")
        site.run("backup", "copy.db")
        site.run("subject", "erase", "ana", "--tenant", "acme", "--mentions", "--reason", "test", "--yes")
        copy = ("--store", "sqlite:copy.db")
        assert "again: 1" in site.run("subject", "reapply", *copy, program=old).stdout
        site.run("subject", "reapply", *copy)
        sent = site.run("worker", "run", *copy, *OUTBOX, "--destination", "erp", "--once", "--stdout").stdout
        assert "trilha_apagado" in sent and "Bromelia" not in sent, sent
