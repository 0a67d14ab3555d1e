# release: a publisher and a consumer of the last release beside this version, with sealed fields.
import json
import shutil
import uuid

from release.deployment import TIMEOUT_S, Deployment, records
from support import wait_until

SEALED = {"x-redacao": {"selar": {"titular": "/who"}}}
TYPE = {"tipo": "demand", "versao": "1.0.0", "descricao": "A demand.",
        "schema": {"type": "object", "properties": {"who": SEALED, "text": SEALED}}}
LOWER = "0a1b2c3d-0000-4000-8000-00000000abcd"
UPPER, MIXED = LOWER.upper(), "1A1b2c3d-0000-4000-8000-00000000ABcd"


def line(payload, **fields):
    return json.dumps({"tipo": "demand", "origem": "test", "payload": payload, **fields}) + "\n"


def roll(store, program, old):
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
        site.run("init")
        site.run("publish", "--ndjson", stdin=line(payloads[0], **first) + line(payloads[2]) + line(payloads[3]))
        publisher.stdin.write(line(payloads[4]).encode())  # under a key that this version made
        handled(5)
        consumer.terminate()
        publisher.stdin.close()
        assert (consumer.wait(TIMEOUT_S), publisher.wait(TIMEOUT_S)) == (0, 0)

        assert [row["event"]["payload"] for row in records(site.run("subject", "export", LOWER, "--reason", "test").stdout)
                if "event" in row] == [payloads[0], payloads[2]]
        for subject in (LOWER, MIXED):
            site.run("subject", "erase", subject, "--reason", "test", "--yes")
        replayed = records(site.run("events", "replay", "--type", "demand", "--colony", "open").stdout)
        assert [event["payload_estado"] for event in replayed] == 3 * ["apagado"] + 2 * ["completo"]


def roll_back(program, old):
    """The last release reads a ledger that has an id and a rejection, and leaves the rejected erasure alone."""
    with Deployment("sqlite", program) as site:
        site.variables["TRILHA_ERASURE_LEDGER"] = str(site.path / "ledger")
        site.run("init")
        site.run("registry", "apply", site.write("demand.json", json.dumps(TYPE)))
        site.run("subject", "grant", "open", "--type", "demand", "--reason", "test")
        site.run("publish", "--ndjson", stdin=line({"who": "ana"}) + line({"who": "bia"}))
        shutil.copy(site.path / "trilha.db", site.path / "copy.db")
        site.run("subject", "erase", "ana", "--reason", "test", "--yes", "--store", "sqlite:copy.db")
        site.run("subject", "ledger", "--reject", "--reason", "a rehearsal")
        site.run("subject", "erase", "bia", "--reason", "test", "--yes", program=old)
        for each in (old, program):
            replayed = records(site.run("events", "replay", "--type", "demand", "--colony", "open", program=each).stdout)
            assert [event["payload_estado"] for event in replayed] == ["completo", "apagado"]
