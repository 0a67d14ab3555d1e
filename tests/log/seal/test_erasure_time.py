# seal: an erasure is a subject and a time, whatever is restored or relayed; the ledger; erasing many subjects.
import json
import uuid

from support import tap
from support.restores import BILLING, Scene
from support.sealed_log import TOMBSTONE, Log
from support.server import KIND
from support.stores import CORRELATION, parsed

ERASED = ("apagado", {})
WHY = ("--reason", "test")
FILLER_ID = "printf('00000000-0000-4000-8000-%012d', n)" if KIND == "sqlite" else "gen_random_uuid()"


def person(who, text):
    return {"who": who, "text": text}


def whole(who, text):
    return ("completo", person(who, text))


class Site(Log):
    """A log, and an outbox that is routed to it. All events have the tenant `acme`."""

    def __init__(self, scene, **env):
        super().__init__(scene, **env)
        self.db.install("bus")
        self.ledger = self.folder.path / "keys.erasures"
        # What a process has whose keyring comes from a variable. On PostgreSQL it must name a ledger, which may be out of reach.
        keys = [line for line in (self.folder.path / "keys").read_text().splitlines() if not line.startswith("#")]
        self.no_ledger = {"TRILHA_KEYRING": "env:KEYS", "KEYS": keys[-1], "TRILHA_ERASURE_LEDGER": "" if KIND == "sqlite" else "unmounted/ledger"}

    def send(self, *payloads, tenant="acme", **more):
        return self.publish(*payloads, fields={"tenant_id": tenant}, **more)

    def enqueue(self, payload, occurred_at=None, message_id=None):
        values = {"tenant_id": "acme", "aggregate_type": "case", "aggregate_key": "1", "message_type": "demand", "version": "1.0.0",
                  "payload": json.dumps(payload), "origin": "app", "correlation_id": CORRELATION}
        optional = {name: value for name, value in (("occurred_at", occurred_at), ("message_id", message_id)) if value is not None}
        named = "".join(f", {name} => '{value}'" for name, value in optional.items())
        if KIND == "sqlite":
            values |= optional
        quoted = ", ".join(f"'{value}'" for value in values.values())
        self.db.sql(f"INSERT INTO {{p}}outbox_enqueue ({', '.join(values)}) VALUES ({quoted})" if KIND == "sqlite"
                    else f"SELECT {{p}}outbox_enqueue({quoted}{named})")

    def relay(self, **more):
        self.run("worker", "run", *BILLING, "--destination", "bus", "--bus", "--once", **more)
        assert parsed(self.run("outbox", "lanes", *BILLING, "--json").out) == []

    def forget(self, *words, **more):
        return self.run("subject", "erase", "--tenant", "acme", "--yes", *WHY, *words, **more)

    def restore(self, step, *words, **more):
        return self.run("restore", step, *WHY, *words, **more)

    def audited(self, action):
        return self.db.number(f"SELECT count(*) FROM {{core}}audit_log WHERE action = '{action}'")

    def wrapped_keys(self):
        return {key for key, in self.db.sql(f"SELECT wrapped FROM {{core}}subject_key WHERE wrapped IS NOT NULL AND subject_id <> '{'0' * 32}'")}


def test_a_restored_message_of_an_erased_person_arrives_erased_in_its_lanes_order():
    with Scene() as scene:
        site = Site(scene)
        site.enqueue(person("ana", "before"), occurred_at="2099-01-01T00:00:00Z")
        site.enqueue(person("bia", "other"))
        unsealed = scene.backup("unsealed")  # it lacks even the key of subject ids
        site.send(person("cid", "first"))
        backup = scene.backup()
        site.relay()
        site.forget("ana")
        for site.db, first in ((backup, [whole("cid", "first")]), (unsealed, [])):
            assert "applied again: 1" in site.restore("begin").err
            site.enqueue(person("ana", "after"), occurred_at="2001-01-01T00:00:00Z")
            site.restore("finish")
            site.relay(**site.no_ledger)
            assert site.opened() == [*first, ERASED, whole("bia", "other"), whole("ana", "after")]
        site.run("outbox", "resend", *BILLING, "--destination", "bus", "--since", "2000-01-01T00:00:00Z", "--yes", *WHY)
        site.relay()
        assert site.opened() == [ERASED, whole("bia", "other"), whole("ana", "after")]


def test_each_erasure_covers_the_messages_that_wait_even_without_a_key():
    with Scene() as scene:
        site = Site(scene)
        outbox = scene.database("producer")  # which the erasure does not know
        outbox.install("bus")
        for _ in range(2):
            site.db = outbox
            site.enqueue(person("ana", "waiting"))
            site.db = scene.app
            site.forget("ana", "--force")
        site.run("worker", "run", *BILLING, "--store", outbox.url, "--log", site.db.url, "--destination", "bus", "--bus", "--once")
        assert site.opened() == [ERASED, ERASED] and len(site.tombstones()) == 1 and site.keys()["live"] == 0
        assert "--force" in site.forget("anna", status=1).err


def test_after_restore_begin_a_publisher_without_a_ledger_gets_a_new_key():
    with Scene() as scene:
        site = Site(scene)
        site.send(person("ana", "before"))
        backup = scene.backup()
        site.forget("ana")
        site.db = backup
        site.restore("begin")
        assert site.wrapped_keys() == set()
        site.send(person("ana", "after"), **site.no_ledger)
        site.send(*(person(who, "batch") for who in ("ana", "bia")))
        site.restore("finish")
        assert site.opened() == [ERASED, whole("ana", "after"), whole("ana", "batch"), whole("bia", "batch")]
        assert site.db.number("SELECT count(*) FROM {core}resealed_value") == 0


def test_an_erasure_that_is_applied_late_destroys_only_what_came_before_it():
    with Scene() as scene:
        site = Site(scene)
        site.send(person("ana", "before"))
        site.enqueue(person("ana", "waiting"), "2099-01-01T00:00:00Z", uuid.uuid4())
        site.enqueue(person("bia", "waiting"))
        snapshot, old_keys = scene.snapshot(), site.wrapped_keys()
        site.relay()
        site.folder.write("people", "ana\nbia\n")
        site.forget("--list", "people")
        site.db = snapshot
        site.enqueue(person("bia", "after"), "2001-01-01T00:00:00Z", uuid.uuid4())
        site.relay(**site.no_ledger)
        site.send(person("ana", "no ledger"), **site.no_ledger)
        site.send(person("ana", "with ledger"))
        expected = [ERASED, ERASED, ERASED, whole("bia", "after"), whole("ana", "no ledger"), whole("ana", "with ledger")]
        assert "ERASURE_NOT_APPLIED" in site.run("events", "replay", "--type", "demand", "--colony", "open", status=4).err
        site.run("subject", "reapply", status=-9, TRILHA_FAULT="seal.reapply.before_reseal=kill")
        assert site.opened() == expected and site.keys()["ledger_pending"] != 0
        site.run("subject", "reapply")
        with_ledger, site.env = site.env, site.no_ledger
        assert site.opened() == expected
        assert not old_keys & (site.wrapped_keys() | {text for text, in site.db.sql("SELECT ciphertext FROM {core}resealed_value")})

        events = parsed(site.run("events", "replay").out)
        until = max(e["payload"]["apagado_ate"] for e in events if e["tipo"] == TOMBSTONE)
        stored = [e["criado_em"] for e in events if e["tipo"] == "demand"]
        assert stored[0][:-1] < until[:-1] < stored[3][:-1], "the tombstones come last, and their time separates the events"
        site.forget("ana", **{"TRILHA_ERASURE_LEDGER": "", **with_ledger})
        assert site.opened() == [ERASED, ERASED, ERASED, whole("bia", "after"), ERASED, ERASED]


def test_a_tenants_erasure_that_is_applied_late_covers_people_whom_the_log_did_not_know():
    with Scene() as scene:
        site = Site(scene)
        site.send(person("ana", "before"))
        site.enqueue(person("unseen", "waiting"))
        snapshot = scene.snapshot()
        site.forget("--all")
        site.db = snapshot
        site.enqueue(person("unseen", "after"))
        site.enqueue(person("new", "after"))
        site.relay(**site.no_ledger)
        site.run("subject", "reapply")
        assert site.opened() == [ERASED, ERASED, whole("unseen", "after"), whole("new", "after")]
        assert len(site.tombstones()) == 3 and site.keys()["ledger_state"] == "ok"


def test_a_restore_stops_without_the_right_ledger_until_the_loss_is_accepted():
    with Scene() as scene:
        site = Site(scene)
        site.send(person("ana", "before"), person("bia", "before"))
        quiet = scene.backup("quiet")
        empty = site.ledger.read_text()
        site.forget("bia")
        backup = scene.backup()
        site.ledger.unlink()
        site.db = backup
        for step in ("begin", "finish"):
            assert "ERASURE_LEDGER_MISSING" in site.restore(step, status=2).err
        assert "--accept-ledger-loss" in site.restore("begin", status=2, **site.no_ledger).err
        assert "ERASURE_LEDGER_MISSING" in site.forget("ana", status=2).err and not site.ledger.exists()
        own = parsed(empty)[0]["ledger_id"]
        for text, code, status in (("", "MISSING", 2), (empty, "INCOMPLETE", 1), (empty.replace(own, own[::-1]), "FOREIGN", 1)):
            site.ledger.write_text(text)
            assert f"ERASURE_LEDGER_{code}" in site.restore("begin", status=status).err
        site.restore("begin", "--accept-ledger-loss")
        site.restore("finish")
        assert site.audited("trilha.ledger.loss-accepted") == 1 and site.keys()["ledger_state"] == "ok"

        site.db = quiet
        nowhere = {"TRILHA_ERASURE_LEDGER": "nowhere/ledger"}
        site.run("subject", "reapply", status=2, **nowhere)
        assert "folder of the erasure ledger" in site.run("doctor", status=1, **nowhere).out
        site.ledger.write_text(empty)
        site.restore("begin")  # an empty ledger is a ledger


def test_the_ledger_is_rebuilt_from_the_database_and_that_of_0_2_0_is_read():
    with Scene() as scene:
        site = Site(scene)
        site.send(person("ana", "before"), person("bia", "before"))
        backup = scene.backup()
        site.forget("ana")
        entry = site.ledger.read_text().splitlines(True)[-1]
        site.ledger.unlink()
        assert "subject ledger --rebuild" in site.run("doctor", status=1).out
        site.run("subject", "ledger", "--rebuild", *WHY)
        assert site.ledger.read_text().splitlines(True)[1:-1] == [entry] and site.audited("trilha.ledger.rebuilt") == 1
        site.run("doctor")
        site.ledger.write_text(entry)
        site.db = backup
        site.db.sql("DELETE FROM {core}subject_key_state WHERE name = 'ledger_id'")
        site.restore("begin")
        assert site.opened() == [ERASED, whole("bia", "before")]


def test_a_ledger_that_was_copied_badly_is_noticed():
    with Scene() as scene:
        site = Site(scene)
        site.send(person("ana", "before"))
        backup = scene.backup()
        site.forget("ana")
        text = site.ledger.read_text()
        site.db = backup
        for joined in (text.replace("\n", "\r"), text.splitlines(True)[0] + text.replace("\n", "")):
            site.ledger.write_bytes(joined.encode())
            assert "ERASURE_LEDGER_INVALID" in site.restore("begin", status=1).err
        site.ledger.write_text(text[:-30])
        assert "copy it again" in site.restore("begin").err
        site.ledger.write_bytes(2 * text.replace("\n", "\r\n").encode("utf-8-sig"))
        site.run("subject", "reapply")
        assert site.opened() == [ERASED]


def test_a_detached_copy_does_not_erase_in_the_ledger_of_its_original():
    with Scene() as scene:
        site = Site(scene)
        site.send(person("ana", "stays"), person("bia", "stays"))
        site.db = scene.backup()
        address = site.run("restore", "detach").out.splitlines()[0].removeprefix("dry run on ")
        site.restore("detach", "--confirm", address)
        assert "detached copy" in site.forget("ana", status=1).err
        for who in ("ana", "bia"):
            site.forget(who, TRILHA_ERASURE_LEDGER="staging")
        assert "detached copy" in site.run("subject", "ledger", "--rebuild", *WHY, status=1).err
        site.db = scene.app
        assert site.opened() == [whole("ana", "stays"), whole("bia", "stays")]


def test_doctor_reports_sealed_events_that_are_recovered_into_a_backup_without_any_key():
    with Scene() as scene:
        site = Site(scene)
        backup, cold = scene.backup(), site.folder.path / "cold"
        cold.mkdir()
        site.send(person("ana", "archived"), person("bia", "newest"))
        site.run("archive", "run", "--before", "2100-01-01", "--to", str(cold), "--yes")
        site.db = backup
        site.run("archive", "recover", "--from", str(cold), "--yes")
        assert "subject keys are lost" in site.run("doctor", status=1).out
        site.restore("begin")
        site.forget("ana", "--force")
        assert site.opened() == [ERASED] and site.keys()["events_without_key"] == 0


def detach_copy_of(scene, database, name):
    scene.app = database
    copy = scene.backup(name)
    address = copy.run("restore", "detach").out.splitlines()[0].removeprefix("dry run on ")
    copy.run("restore", "detach", "--confirm", address, *WHY)
    return copy


def test_an_original_skips_the_erasures_in_a_ledger_that_its_detached_copy_began():
    for in_database in (False, True):
        with Scene() as scene:
            site, original = Site(scene), scene.app
            site.send(person("ana", "stays"), person("bia", "goes"))
            backup = scene.backup()
            site.ledger.unlink()
            if in_database:
                home = scene.database("ledger")
                home.run("init")
                site.env["TRILHA_ERASURE_LEDGER"] = home.url
            site.db = detach_copy_of(scene, original, "staging")
            site.forget("ana")
            site.db = backup
            assert "ERASURE_LEDGER_MISSING" in site.restore("begin", status=2).err
            site.db = original
            site.run("subject", "ledger", "--rebuild", *WHY)
            assert site.opened() == [whole("ana", "stays"), whole("bia", "goes")]
            site.forget("bia")
            site.run("subject", "reapply")
            site.db = backup
            site.restore("begin")
            for site.db in (original, backup):
                assert site.opened() == [whole("ana", "stays"), ERASED] and len(site.wrapped_keys()) == 1


def test_in_joined_ledgers_an_erasure_reaches_detached_copies_and_never_their_originals():
    with Scene() as scene:
        site, people, backups = Site(scene), ("ana", "bia", "cid"), []
        site.send(*(person(who, "stays") for who in people))
        original = site.db
        site.folder.write("ana", site.ledger.read_text())
        staging = detach_copy_of(scene, original, "staging")
        for who, site.db in zip(people, (original, staging, detach_copy_of(scene, staging, "laptop")), strict=True):
            scene.app = site.db
            backups.append(scene.backup(f"with_{who}"))
            site.forget(who, TRILHA_ERASURE_LEDGER=who)
        ledgers = [(site.folder.path / who).read_text() for who in people]
        for joined in (reversed(ledgers), ledgers):
            site.ledger.write_text("".join(joined))
            for erased, site.db in enumerate(backups, 1):
                assert ("a detached copy wrote" in site.run("subject", "reapply").err) == (erased < 3)
                assert site.opened() == [ERASED] * erased + [whole(who, "stays") for who in people[erased:]]
        # The members of an ordinary erasure name no real key.
        assert {(line["titular_id"], line["key_store"]) for line in parsed(ledgers[1])} == {("0" * 32, "none")}


def test_a_detached_copy_does_not_change_the_key_database_of_its_original():
    with Scene() as scene:
        keys, log = scene.app, scene.database("log")
        keys.run("init")
        scene.app = log
        site = Site(scene, TRILHA_KEY_DATABASE=keys.url)
        site.send(person("ana", "stays"), person("bia", "stays"))
        site.db = detach_copy_of(scene, log, "staging_log")
        staging = {"TRILHA_ERASURE_LEDGER": "staging"}
        assert "KEY_DATABASE_MISMATCH" in site.forget("ana", status=2, **staging).err
        assert "KEY_DATABASE_MISMATCH" in site.run("subject", "rotate", *WHY, status=2, **staging).err
        assert "KEY_DATABASE_MISMATCH" in site.run("doctor", status=1, **staging).out

        staging_keys = detach_copy_of(scene, keys, "staging_keys")
        site.forget("ana", TRILHA_KEY_DATABASE=staging_keys.url, **staging)

        site.db = detach_copy_of(scene, site.db, "laptop_log")
        laptop = {"TRILHA_ERASURE_LEDGER": "laptop"}
        assert "KEY_DATABASE_MISMATCH" in site.forget("bia", status=2, TRILHA_KEY_DATABASE=staging_keys.url, **laptop).err
        site.forget("bia", TRILHA_KEY_DATABASE=detach_copy_of(scene, staging_keys, "laptop_keys").url, **laptop)

        site.db = log
        assert "KEY_DATABASE_MISMATCH" in site.forget("bia", status=2, TRILHA_KEY_DATABASE=staging_keys.url).err
        assert site.opened() == [whole("ana", "stays"), whole("bia", "stays")]

        site.db = scene.database("new_in_staging")
        site.env |= {"TRILHA_KEY_DATABASE": staging_keys.url, **staging}
        site.run("init", template=True)
        site.run("registry", "apply", "demand.json")
        site.grant("open")
        site.send(person("bia", "new"))
        assert site.opened() == [whole("bia", "new")]
        site.db = detach_copy_of(scene, site.db, "copy_of_new")
        assert "KEY_DATABASE_MISMATCH" in site.forget("bia", status=2, TRILHA_ERASURE_LEDGER="copy").err


def test_the_ledger_can_live_in_a_database_of_its_own():
    with Scene() as scene:
        home = scene.database("ledger")
        home.run("init")
        site = Site(scene, TRILHA_ERASURE_LEDGER=home.url)
        site.env = site.no_ledger | {"TRILHA_ERASURE_LEDGER": home.url}
        site.send(person("ana", "before"), person("bia", "before"))
        backup = scene.backup()
        site.forget("ana")
        assert home.number("SELECT count(*) FROM {core}erasure_ledger") == 3 and not site.ledger.exists()
        assert "ERASURE_LEDGER_NOT_SEPARATE" in site.forget("bia", status=2, TRILHA_ERASURE_LEDGER=site.db.url).err
        site.db = backup
        site.restore("begin")
        assert site.opened() == [ERASED, whole("bia", "before")]
        assert len(site.wrapped_keys()) == 1 and len(site.tombstones()) == 1 and site.keys()["ledger_state"] == "ok"


def test_a_key_database_that_is_restored_alone_keeps_its_erasures_and_shows_its_lost_keys():
    with Scene() as scene:
        keys, log = scene.app, scene.database("log")
        keys.run("init")
        scene.app = log
        site = Site(scene, TRILHA_KEY_DATABASE=keys.url)
        site.send(person("ana", "before"))
        scene.app = keys
        restored = scene.backup()
        site.send(person("bia", "lost"))
        site.forget("ana")
        site.db.sql("INSERT INTO {core}event_log (event_id, tipo, versao_schema, timestamp, origem, payload) "
                    "WITH RECURSIVE counted (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM counted WHERE n < 10000) "
                    f"SELECT {FILLER_ID}, 'filler', versao_schema, timestamp, origem, payload FROM counted, {{core}}event_log WHERE sequence_number = 1")
        site.env["TRILHA_KEY_DATABASE"] = restored.url
        assert "ERASURE_NOT_APPLIED" in site.send(person("ana", "after"), status=4).out
        site.run("subject", "reapply")
        assert "subject keys are lost" in site.run("doctor", status=1).out and site.keys()["events_without_key"] == 1
        site.forget("bia", "--force")
        site.send(person("ana", "after"))
        assert site.opened() == [ERASED, ERASED, whole("ana", "after")] and site.keys()["events_without_key"] == 0


def test_a_restored_key_is_kept_until_a_second_service_without_the_ledger_has_saved_its_newer_events():
    with Scene() as scene:
        keys, scene.app = scene.app, scene.database("first")
        keys.run("init")
        site = Site(scene, TRILHA_KEY_DATABASE=keys.url)
        first, second = site.db, scene.database("second")
        site.db = second
        site.run("init")
        site.run("registry", "apply", "demand.json")
        site.grant("open")
        site.send(person("ana", "before"))
        scene.app = keys
        restored = scene.backup()
        site.db = first
        site.forget("ana")
        site.env["TRILHA_KEY_DATABASE"] = restored.url
        site.db = second
        site.send(person("ana", "after"), **site.no_ledger)
        for service, kept in ((first, 1), (second, 0)):
            site.db = service
            site.run("subject", "reapply")
            assert site.keys()["erased_keys_kept"] == kept and len(site.tombstones()) == 1
            assert ("a restore brought back" in site.run("doctor", status=kept).out) == bool(kept)
            site.db = second
            assert site.opened() == [ERASED, whole("ana", "after")]
        assert restored.number("SELECT count(*) FROM {core}resealed_value") == 1


def test_a_list_or_a_tenant_is_erased_at_once():
    with Scene() as scene:
        site = Site(scene)
        people = [f"p{n}" for n in range(700)]
        site.send(*(person(who, "x") for who in people))
        site.send(person("p1", "stays"), tenant="other")
        site.folder.write("people", "".join(f"{who}\r\n" for who in people[:600]) + "\np0\nstranger")
        preview = json.loads(site.run("subject", "erase", "--tenant", "acme", "--list", "people", "--json", *WHY, status=4).out)
        assert (preview["subjects"], preview["unknown"]) == (601, 1) and site.keys()["erased"] == 0
        assert "line 603 of" in site.forget("--list", "people", status=4).err
        assert [state for state, _ in site.opened()] == 600 * ["apagado"] + 101 * ["completo"]
        assert len(site.tombstones()) == site.audited("trilha.subject.erased") == 601
        site.enqueue(person("unseen", "waiting"))
        for words in (("p1", "--all"), ("--all", "--list", "people"), ()):
            site.forget(*words, status=2)
        site.run("subject", "erase", "--all", "--yes", *WHY, status=2)
        assert json.loads(site.forget("--all", "--json").out)["subjects"] == 700
        site.enqueue(person("unseen", "after"))
        site.relay()
        assert site.opened() == 700 * [ERASED] + [whole("p1", "stays"), ERASED, whole("unseen", "after")]

        # Neither an erasure nor a publisher reads the part of the ledger that is applied.
        lines = site.ledger.read_text().splitlines(True)
        site.ledger.write_text("".join(line.replace("{", "!") for line in lines[:-1]) + lines[-1])
        site.send(person("new", "x"))
        site.forget("new")
        assert site.opened()[-1] == ERASED


if __name__ == "__main__":
    tap.run(globals())
