# person: a backup from before the first erasure has no trace of it, and the ledger still repeats it.
import json

from subject_data import ACME, BILLING, WORKER, enqueue, holding
from support import tap
from support.restores import Scene, on_postgresql
from test_ledger import promoted

WHY = ("--reason", "test")
WHO, STREET = "ana@example.org", "Bromelia"
KEYS = {"TRILHA_KEYRING": "file:keys", "TRILHA_ERASURE_LEDGER": "keys.erasures"}
SEND = (*WORKER, "erp", "--stdout")


def install(scene, outbox=None):
    """A log without types, and a message that mentions the person."""
    outbox = outbox or scene.app
    scene.app.run("keyring", "add", "keys", "--kid", "one")
    scene.app.run("init", template=True)
    outbox.install()
    enqueue(outbox, {"contact": WHO, "street": STREET}, tipo="note")


def erase(db, who=WHO):
    db.run("subject", "erase", who, *ACME, "--mentions", "--force", "--yes", *WHY, **KEYS)


def before_an_erasure(scene):
    install(scene)
    copy = scene.backup()
    erase(scene.app)
    assert holding(copy, STREET) and not holding(scene.app, STREET)
    return copy


def key_findings(db):
    rows = map(json.loads, db.folder.run("doctor", "--json", TRILHA_STORE=db.url, **KEYS).out.splitlines())
    return [row for row in rows if row["check"] == "subject keys"]


def test_a_missing_or_empty_ledger_stops_no_step_and_the_right_one_is_applied_later():
    with Scene() as scene:
        copy = before_an_erasure(scene)
        ledger = scene.folder.path / "keys.erasures"
        content = ledger.read_text()
        ledger.unlink()
        for step in (("restore", "begin", *WHY), ("subject", "reapply"), ("restore", "finish", *WHY)):
            copy.run(*step, **KEYS)
        assert not ledger.exists()
        ledger.write_text(content)
        assert "ledger" not in copy.run("subject", "reapply", **KEYS).err and not holding(copy, STREET)


def test_an_installation_that_never_erased_stays_quiet():
    with Scene() as scene:
        install(scene)
        copy = scene.backup()
        scene.folder.write("trilha.yaml", json.dumps({"sources": [{"name": "far", "store": "${UNSET}", "schema": "far"}]}))
        for step in ("begin", "finish", "acknowledge"):
            said = copy.run("restore", step, *WHY).err
            assert "ledger" not in said and "sources" not in said, said
        (scene.folder.path / "trilha.yaml").unlink()
        assert not key_findings(copy)


def test_doctor_finds_the_erasure_that_the_backup_lacks():
    with Scene() as scene:
        copy = before_an_erasure(scene)
        assert "lacks 1 of the erasures" in str(key_findings(copy))
        assert "not applied: 1" in copy.run("subject", "ledger", **KEYS).out
        copy.run("subject", "reapply", **KEYS)
        assert not holding(copy, STREET) and "lacks" not in str(key_findings(copy))


@on_postgresql
def test_a_new_erasure_after_a_failover_does_not_hide_the_lost_one():
    with Scene() as scene:
        install(scene)
        copy = promoted(scene)
        erase(scene.app)
        erase(copy, "bia@example.org")
        assert STREET not in copy.run(*SEND, **KEYS).out and not holding(copy, STREET)


def test_a_ledger_that_cannot_be_matched_to_the_backup_is_reported():
    with Scene() as scene:
        install(scene)
        copy = scene.backup()
        kind = {"tipo": "later", "versao": "1.0.0", "schema": {"type": "object", "x-redacao": "manter"}}
        scene.app.run("registry", "apply", scene.folder.write("later.json", json.dumps(kind)))
        erase(scene.app)
        assert "erase those people again" in copy.run(*SEND, status=4, **KEYS).err
        copy.run("restore", "begin", *WHY, **KEYS)
        assert "ERASURE_NOT_APPLIED" in copy.run("restore", "finish", *WHY, status=1, **KEYS).err
        erase(copy)
        copy.run("restore", "finish", *WHY, **KEYS)
        assert STREET not in copy.run(*SEND, **KEYS).out


def with_an_outbox_elsewhere(scene):
    """Returns copies of the log and of the outbox, which the configuration names. The outbox's looks like its original."""
    def configure(log, outbox):
        scene.folder.write("trilha.yaml", json.dumps({"store": log.url, "sources": [{"name": "shop", "store": outbox.url, "schema": "billing"}]}))

    log, outbox = scene.app, scene.database("shop")
    install(scene, outbox)
    log_copy = scene.backup()
    scene.app = outbox
    outbox_copy = scene.snapshot()
    configure(log, outbox)
    erase(log)
    configure(log_copy, outbox_copy)
    assert holding(outbox_copy, STREET) and not holding(outbox, STREET)
    return log_copy, outbox_copy


def test_the_restore_of_a_log_names_an_outbox_elsewhere_that_lacks_an_erasure():
    with Scene() as scene:
        log, outbox = with_an_outbox_elsewhere(scene)
        for step in ("begin", "finish", "acknowledge"):
            assert "outbox shop may still hold" in log.run("restore", step, *WHY, **KEYS).err, step
        log.run("subject", "reapply", **KEYS)
        assert not holding(outbox, STREET) and "outbox shop" not in log.run("restore", "begin", *WHY, **KEYS).err


def test_an_outbox_that_is_finished_before_its_restored_log_was_begun_gets_the_erasure():
    with Scene() as scene:
        _, outbox = with_an_outbox_elsewhere(scene)
        for step in ("begin", "finish"):
            outbox.run("restore", step, *BILLING, *WHY, **KEYS)
        assert not holding(outbox, STREET)


if __name__ == "__main__":
    tap.run(globals())
