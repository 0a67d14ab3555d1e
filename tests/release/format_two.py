# release: the data that 0.2.0 added: sealed fields, the ledger, partitions, the archive and Kafka positions.
"""populate() follows scenario.populate(). It made the fixtures with 0.2.0, and also runs on the current program."""
import json

from release import scenario
from release.deployment import records
from release.scenario import identifier

WHY = ("--reason", "test")
COMPLAINTS = (("ana", "archived"), ("bia", "archived and erased"), ("ana", "in the log"), ("bia", "erased in the log"))
SEALED = {"type": "string", "x-redacao": {"selar": {"titular": "/citizen"}}}
COMPLAINT_TYPE = {"tipo": "complaint.received", "versao": "1.0.0", "descricao": "A citizen's complaint",
                  "schema": {"type": "object", "properties": {"citizen": SEALED, "text": SEALED, "channel": {"type": "string", "x-redacao": "manter"}}}}


def complaint(citizen, text):
    return {"event_id": identifier(text), "tipo": "complaint.received", "origem": "app", "payload": {"citizen": citizen, "text": text, "channel": "app"}}


def use_ledger(site):
    site.variables["TRILHA_ERASURE_LEDGER"] = str(site.path / "erasures")


def populate(site):
    use_ledger(site)
    site.json("registry", "apply", site.write("complaint.json", json.dumps(COMPLAINT_TYPE)), role="writer")
    site.run("subject", "grant", "triage", "--type", "complaint.received", *WHY)
    scenario.publish(site, *(complaint(*one) for one in COMPLAINTS[:3]))
    if site.postgres:
        site.json("log", "partition", "--yes")
    site.json("archive", "run", "--to", "cold", "--before", "2999-01-01", "--yes")
    scenario.publish(site, complaint(*COMPLAINTS[3]))
    site.json("subject", "erase", "bia", "--yes", *WHY)


def complaints(site):
    events = records(site.run("events", "replay", "--type", "complaint.received", "--colony", "triage", "--json").stdout)
    return [(event["payload_estado"], event["payload"].get("text")) for event in events]


def use(site):
    """What a database of 0.2.0 must still do after the upgrade."""
    assert complaints(site) == [("completo", "archived"), ("apagado", None), ("completo", "in the log"), ("apagado", None)], complaints(site)
    assert [row["state"] for row in site.json("subject", "report", "bia")] == ["erased", "erased", "tombstone"]
    site.run("archive", "verify")
    again, new = scenario.publish(site, complaint(*COMPLAINTS[0]), complaint("ana", "after the upgrade"))
    assert again["duplicate"] and not new["duplicate"], (again, new)
    assert site.query("SELECT count(*) AS n FROM {core}kafka_inbox WHERE colonia = 'remote'") == [{"n": 6}]
    assert any(row["colonia"] == "remote" and row["tipo"].startswith("kafka:orders/") for row in site.json("consumers", "list"))

    ledger = site.read("erasures")
    site.run("subject", "erase", "ana", "--yes", *WHY)
    assert site.read("erasures").startswith(ledger) and {state for state, _ in complaints(site)} == {"apagado"}
    whole = site.run("events", "replay", "--json").stdout
    origin = ("events", "list", "--origin", records(whole)[0]["origem"], "--json")
    page = site.run(*origin).stdout
    if "ARCHIVE_NOT_OWNER" in site.run("archive", "run", "--to", "cold", status=None).stderr:  # PostgreSQL knows that it was loaded from a dump
        site.run("archive", "adopt", "--take-over", "--yes")
    site.json("archive", "run", "--to", "cold", "--before", "2999-01-01", "--yes")  # files of both formats
    assert len(site.json("archive", "list")) > 1 and (site.run("events", "replay", "--json").stdout, site.run(*origin).stdout) == (whole, page)
    site.run("archive", "verify")
    site.run("archive", "restore", "--all", "--yes")
    assert site.run("events", "replay", "--json").stdout == whole
    assert site.query("SELECT count(*) AS n FROM {core}event_log") == [{"n": len(whole.splitlines())}]
