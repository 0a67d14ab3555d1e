# release: what only 0.2.0 stored: subject keys of format 1 for UUIDs in upper and mixed case, and error texts that are not sealed.
"""populate() made 0.2.0/spellings with that release."""
import json

from release.deployment import records
from release.format_two import WHY, use_ledger
from release.scenario import identifier
from release.sealed_data import LOWER, MIXED, TYPE, UPPER, line

PAYLOADS = [{"who": UPPER, "text": "old"}, {"who": MIXED}, {"who": "bia", "text": "old"}]
NEW = {"who": LOWER, "text": True}
LINES = [line(payload, event_id=identifier(json.dumps(payload))) for payload in PAYLOADS]
ERROR_TEXTS = "SELECT mensagem_erro, pilha_erro FROM {core}dead_letter_queue"


def populate(site):
    use_ledger(site)
    site.run("init")
    site.run("registry", "apply", site.write("demand.json", json.dumps(TYPE)))
    site.run("subject", "grant", "open", "--type", "demand", *WHY)
    site.run("publish", "--ndjson", stdin="".join(LINES))
    site.run("consume", "--colony", "failing", "--type", "demand", "--from", "start", "--once", "--each", "--shell", "echo HIV >&2; exit 1")


def use(site):
    def replay():
        return records(site.run("events", "replay", "--type", "demand", "--colony", "open").stdout)

    use_ledger(site)
    assert str(site.query(ERROR_TEXTS)).count("HIV") == 2 * len(PAYLOADS)
    if site.postgres:
        site.execute("ANALYZE core.subject_key")
    site.run("init")
    assert not site.postgres or not site.query("SELECT attname FROM pg_stats WHERE attname = 'wrapped'")
    site.run("restore", "acknowledge", "--reason", "loaded from a dump", "--accept-ledger-loss")  # the fixture has no ledger
    assert [row["duplicate"] for row in site.json("publish", "--ndjson", stdin=LINES[0] + line(NEW))] == [True, False]
    assert [event["payload"] for event in replay()] == [*PAYLOADS, NEW]
    exported = records(site.run("subject", "export", LOWER, *WHY).stdout)
    assert [row["event"]["payload"] for row in exported if "event" in row] == [PAYLOADS[0], NEW]
    for subject in (LOWER, MIXED):
        site.run("subject", "erase", subject, "--yes", *WHY)
    assert [event["payload_estado"] for event in replay()] == ["apagado", "apagado", "completo", "apagado"]
    assert str(site.query(ERROR_TEXTS)).count("HIV") == 2
