# release: two copies of one database, as 0.8.0 left them. One holds what it inherited, and the other went on without the erasure ledger.
"""copies.py FOLDER PROGRAM records them. It made 0.8.0/copy and 0.8.0/copy-without-ledger, with 0.8.0."""
import datetime
import json
import pathlib
import shutil
import sys

from release import scenario
from release.deployment import OUTBOX, Deployment, records
from release.format_three import FAR_FUTURE, consumer, enqueue, event, register
from release.format_two import COMPLAINT_TYPE, WHY, complaint, use_ledger

PERSON = "Ágata-1818"
TEXTS = {"mentions": f"{PERSON.upper()} called twice", "another word": f"{PERSON}9 called once"}
READ = (*consumer("reader", "call.taken"), "--once", "--each", "--shell", "cat >>calls")


def note(site, name, **more):
    enqueue(site, "note.taken", name, {"name": name, "text": TEXTS.get(name, "")}, outbox="{p}", **more)


def deliver(site):
    """The payloads, by their messages' ids."""
    return {each["message_id"]: each["payload"] for each in records(site.run("worker", "run", *OUTBOX, "--destination", "diary", "--once", "--stdout").stdout)}


def ids(*names):
    return set(map(scenario.identifier, names))


def populate_original(site):
    use_ledger(site)
    site.upgrade()
    site.grant_log_roles()
    if site.postgres:
        site.run("outbox", "grant", site.role("producer"), "--duty", "producer", *OUTBOX)
    site.run("outbox", "route", "note.*", "diary", *OUTBOX)
    register(site, COMPLAINT_TYPE["tipo"], COMPLAINT_TYPE["schema"])
    register(site, "call.taken")
    site.run(*READ)
    scenario.publish(site, complaint("bia", "sealed") | {"tenant_id": "acme"}, event("call.taken", "inherited"))
    site.run("outbox", "route", "complaint.*", "desk", *OUTBOX)
    enqueue(site, "complaint.received", "erased before the copy", {"citizen": "bia"}, outbox="{p}")
    site.json("subject", "erase", "bia", "--tenant", "acme", "--yes", *WHY)
    for name in TEXTS:
        note(site, name)
    note(site, "delayed", due_at=FAR_FUTURE)


def copy(original, site):
    if site.postgres:
        site.load(original.dump())
    else:
        original.run("backup", str(site.path / "trilha.db"))
    site.variables["TRILHA_ERASURE_LEDGER"] = original.variables["TRILHA_ERASURE_LEDGER"]


def save(site, folder):
    folder.mkdir(parents=True, exist_ok=True)
    site.save_fixture(folder)


def record(folder, store, program):
    with Deployment(store, program) as original, Deployment(store, program) as held, Deployment(store, program) as accepted:
        populate_original(original)
        copy(original, held)
        copy(original, accepted)

        note(held, "behind", aggregate_key="another word")
        note(held, "of the copy")
        assert deliver(held).keys() == ids("of the copy")
        assert held.query("SELECT * FROM {p}outbox_lane WHERE error_code = 'COPY_HELD'")
        assert held.query("SELECT * FROM {p}outbox_ledger_check WHERE epoch IS NOT NULL")
        save(held, folder / "copy")
        # Only the ledger has this erasure.
        original.json("subject", "erase", PERSON, "--tenant", "acme", "--kind", "customer", "--mentions", "--force", "--yes", *WHY)
        (folder / f"copy/{store}.files").mkdir(exist_ok=True)
        shutil.copy(original.path / "erasures", folder / f"copy/{store}.files")

        use_ledger(accepted)
        for part in (OUTBOX, ("--log-only",)):
            accepted.run("restore", "acknowledge", *part, "--accept-ledger-loss", *WHY)
        check, = accepted.query("SELECT * FROM {p}outbox_ledger_check")
        assert check["loss_accepted_by"], check
        save(accepted, folder / "copy-without-ledger")


def use_held(site):
    """What 0.8.0/copy must do after the upgrade."""
    use_ledger(site)
    site.execute(f"UPDATE {{p}}outbox_delayed SET {'due_at = now()' if site.postgres else 'due_us = unixepoch() * 1000000'}")
    scenario.make_lanes_due(site)
    note(site, "after the upgrade")
    assert deliver(site).keys() == ids("after the upgrade")
    assert "COPY_HELD" in site.run(*READ, status=1).stderr

    site.run("restore", "acknowledge", *WHY)
    sent = deliver(site)
    assert sent.keys() == ids(*TEXTS, "behind", "delayed"), sent
    assert list(sent[scenario.identifier("mentions")]) == ["trilha_apagado"], sent
    assert sent[scenario.identifier("another word")]["text"] == TEXTS["another word"], sent
    site.run(*READ)
    assert [each["payload"] for each in records(site.read("calls"))] == [{"name": "inherited"}]


def use_whole_text_line(site):
    """0.8.0/copy also has the only line that 0.7.0 wrote for such an erasure. It reaches no word inside a text, and no other subject's message."""
    use_ledger(site)
    enqueue(site, "note.taken", "whole", {"contact": "Á" + PERSON[1:].upper()}, outbox="{p}")
    enqueue(site, "complaint.received", "of another subject", {"citizen": "carl", "text": PERSON}, outbox="{p}")
    *earlier, _as_word, as_text = records(site.read("erasures"))
    later = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=1)  # an erasure reaches only earlier messages
    site.write("erasures", "".join(json.dumps(line) + "\n" for line in (*earlier, as_text | {"erased_at": f"{later:%Y-%m-%dT%H:%M:%S.%f}"[:-3] + "Z"})))
    site.run("subject", "reapply")
    emptied = site.query("SELECT message_id FROM {p}outbox_message WHERE CAST(payload AS text) LIKE '%trilha_apagado%'")
    assert {row["message_id"] for row in emptied} == ids("erased before the copy", "whole"), emptied


def use_without_ledger(site):
    """What 0.8.0/copy-without-ledger must do after the upgrade."""
    if site.postgres:  # the loaded dump is a further copy
        use_ledger(site)
        site.run("restore", "acknowledge", "--accept-ledger-loss", *WHY)
    assert {payload["name"]: payload["text"] for payload in deliver(site).values()} == TEXTS


if __name__ == "__main__":
    for each_store in ("sqlite", "postgresql"):
        record(pathlib.Path(sys.argv[1]), each_store, sys.argv[2])
