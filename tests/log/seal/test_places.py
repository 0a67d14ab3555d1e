# seal: the configured key database and ledger, archived events, and restricted PostgreSQL roles.
import json
import signal
import urllib.parse

from support import postgres, program, tap, wait_until
from support.restores import Scene
from support.sealed_log import ANA, BIA, BOTH, Log, logins
from support.server import KIND
from support.stores import parsed

ERASED = [("apagado", {"kind": "road"}), ("completo", BIA)]
CONSUMER = """serve: {status: {port: 0}}
keyring: file:keys
consumers:
  - {colony: open, types: [demand], from: start, each: true, command: [sh, -c, "cat >> served"]}
"""


def test_the_configuration_file_names_the_key_database_and_the_ledger():
    with Scene() as scene:
        keys = scene.database("keys")
        keys.run("init")
        settings = f"key_database: '{keys.url}'\nerasure_ledger: book\n"
        scene.folder.write("trilha.yaml", settings + CONSUMER)
        log = Log(scene, TRILHA_ERASURE_LEDGER="")
        log.publish(ANA, BIA)
        assert log.db.number("SELECT count(*) FROM {core}subject_key") == 0 and keys.number("SELECT count(*) FROM {core}subject_key") == 3
        backup = scene.backup()
        log.erase("ana")
        assert (log.folder.path / "book").exists() and not (log.folder.path / "keys.erasures").exists()
        assert log.opened() == ERASED and log.keys()["ledger_entries"] == 1
        assert log.keys(TRILHA_ERASURE_LEDGER="other")["ledger_entries"] == 0
        assert "KEY_DATABASE_MISMATCH" in log.run("subject", "id", "bia", status=2, TRILHA_KEY_DATABASE=log.db.url).err

        served = log.folder.path / "served"
        server = log.db.start("serve", stderr="serve.log")
        try:
            wait_until(lambda: server.poll() is not None or (served.exists() and served.read_text().count("\n") == 2), "serve delivers")
        finally:
            server.send_signal(signal.SIGTERM)
            server.communicate(timeout=program.TIMEOUT_S)
        assert [(e["payload_estado"], e["payload"]) for e in parsed(served.read_text())] == ERASED

        log.db = backup
        assert "subject reapply" in log.run("doctor", status=1).out
        log.run("restore", "begin", "--reason", "test")
        log.run("restore", "finish", "--reason", "test")
        assert len(log.tombstones()) == 1 and "subject reapply" not in log.run("doctor").out


@tap.only_if(KIND == "sqlite")
def test_a_mistake_in_these_settings_stops_the_subcommands_that_use_keys():
    with Scene() as scene:
        log = Log(scene)
        for mistake in ("key_database: keys.db", "erasure_ledger: ${UNSET}", "erasure_ledger: [a]"):
            scene.folder.write("trilha.yaml", mistake + "\n")
            refused = log.publish(ANA, status=3).err
            assert "trilha.yaml" in refused and mistake.partition(":")[0] in refused, refused
            assert "demand" in log.run("registry", "list").out
        scene.folder.write("trilha.yaml", "key_database: postgresql://keys:hunter2@127.0.0.1/keys\n")
        shown = log.run("config", "show", "--json").out
        assert "keys:****@" in shown and "hunter2" not in shown


def test_reports_exports_and_erasure_reach_archived_events():
    with Scene() as scene:
        log = Log(scene)
        log.publish(ANA, BIA, BOTH)
        log.publish({"kind": "the newest event stays"})
        log.run("archive", "run", "--to", "cold", "--before", "now", "--yes")
        assert log.db.number("SELECT count(*) FROM {core}event_log") == 1
        assert not any(b"Azaleia" in path.read_bytes() for path in (log.folder.path / "cold").rglob("*.*"))

        def report():
            return [(row["state"], row["fields"]) for row in parsed(log.run("subject", "report", "ana", "--json").out)]

        def export(subject):
            return [row["event"]["payload"] for row in parsed(log.run("subject", "export", subject, "--reason", "request").out)]

        pointers = (["/who", "/text", "/address", "/a~1b~0"], ["/people/0/id", "/people/0/note"])
        assert report() == [("sealed", each) for each in pointers]
        assert export("ana") == [ANA, {"kind": "meeting", "people": [BOTH["people"][0], {}]}]
        log.erase("ana")
        assert report() == [*(("erased", each) for each in pointers), ("tombstone", [])]
        assert export("ana")[:2] == [{"kind": "road"}, {"kind": "meeting", "people": [{}, {}]}] and export("bia")[0] == BIA
        left = [*ERASED, ("apagado", {"kind": "meeting", "people": [{}, BOTH["people"][1]]})]
        assert log.opened()[:3] == log.consume("open")[:3] == left
        log.run("archive", "restore", "--all", "--yes")
        assert log.db.number("SELECT count(*) FROM {core}event_log") == 5 and log.opened()[:3] == left

        log.publish({"kind": "now the tombstone is archived"})
        log.run("archive", "run", "--to", "cold", "--before", "now", "--yes")
        (log.folder.path / "cold").rename(log.folder.path / "away")
        assert log.keys()["ledger_pending"] == 0
        log.erase("bia")
        assert len(log.db.sql("SELECT 1 FROM {core}event_position WHERE tipo = 'trilha.titular_apagado'")) == 2, "erasing needs no file"


def test_events_that_a_restored_backup_takes_back_stay_erased():
    with Scene() as scene:
        log = Log(scene)
        log.publish(ANA, BIA)
        backup = scene.backup()
        log.publish(ANA, BIA)
        log.erase("ana")
        log.publish({"kind": "the newest event stays"})
        log.run("archive", "run", "--to", "cold", "--before", "now", "--yes")
        log.db = backup
        log.run("restore", "begin", "--reason", "test")
        log.run("archive", "recover", "--from", "cold", "--yes")
        assert log.opened() == ERASED * 2
        log.run("restore", "finish", "--reason", "test")
        assert log.opened() == ERASED * 2 and len(log.tombstones()) == 1 and "subject reapply" not in log.run("doctor").out


def denied(database, statement):
    try:
        database.sql(statement)
    except postgres.Error as error:
        return "permission denied" in str(error)
    return False


def exercise_roles(scene, keys):
    log = Log(scene)
    with logins(scene.app, *([keys] if keys else [])) as roles:
        def use(name):
            log.db = roles[name]
            if keys:
                log.env["TRILHA_KEY_DATABASE"] = urllib.parse.urlsplit(log.db.url)._replace(path=urllib.parse.urlsplit(keys.url).path).geturl()
            return log

        use("writer").publish(ANA, BIA)
        assert log.consume("open") == log.opened() == [("completo", ANA), ("completo", BIA)]
        assert "duty operator" in log.run("subject", "grant", "mine", "--type", "demand", "--reason", "test", status=1).err
        assert use("reader").replay()[0] == ("redigido", {"kind": "road"})
        assert "STORE_DENIED" in log.run("events", "replay", "--colony", "open", status=1).err
        assert denied(roles["reader"], "SELECT wrapped FROM core.subject_key")
        assert denied(roles["writer"], "UPDATE core.subject_key SET wrapped = 'x'") and denied(roles["both"], "DELETE FROM core.subject_key")

        use("operator").grant("second")
        assert json.loads(log.run("subject", "export", "ana", "--reason", "request").out)["event"]["payload"] == ANA
        log.run("keyring", "add", "keys", "--kid", "two")
        log.run("subject", "rotate")
        assert log.keys()["old_root"] == 0
        for name in ("reader", "writer", "operator"):
            assert "STORE_DENIED" in use(name).erase("ana", status=1).err
            assert use("writer").opened()[0] == ("completo", ANA), f"a {name} erased"
        assert "operator and writer" in use("operator").erase("ana", status=1).err and log.keys()["ledger_entries"] == 0
        use("both").erase("ana")
        assert use("writer").opened() == ERASED and len(log.tombstones()) == 1
        log.publish(ANA)
        assert log.opened()[2] == ("completo", ANA)


@tap.only_if(KIND == "postgresql")
def test_each_duty_can_do_its_part_and_no_more():
    with Scene() as scene:
        exercise_roles(scene, None)


@tap.only_if(KIND == "postgresql")
def test_the_same_holds_in_a_separate_key_database():
    with Scene() as scene:
        keys = scene.database("keys")
        keys.run("init")
        exercise_roles(scene, keys)


if __name__ == "__main__":
    tap.run(globals())
