# person: a process that has the ledger applies it to a database that has lost an erasure, before it delivers.
import contextlib
import json
import socket
import subprocess
from collections.abc import Callable, Iterator

from subject_data import ACME, BILLING, SECRET, STRICT, WORKER, enqueue, holding
from support import lossy_server, tap, wait_until
from support.lifecycle import Database
from support.program import Outcome
from support.restores import Scene
from support.sealed_log import ANA, BIA, Log, logins
from support.server import KIND

SEND = (*WORKER, "erp", "--exec", "sh", "-c", "cat >> erp")
UNMOUNTED = {"TRILHA_ERASURE_LEDGER": "unmounted/ledger"}


def with_messages(scene: Scene) -> Log:
    log = Log(scene, STRICT)
    log.db.install()
    log.run("outbox", "route", *BILLING, "*", "crm")
    log.publish(ANA, fields={"tenant_id": "acme"})
    for key, payload in enumerate((ANA, BIA)):
        enqueue(log.db, payload, key=str(key))
    return log


def promoted(scene: Scene, name: str = "standby") -> Database:
    """A copy whose identity has changed, and which holds no inherited message: it stands for a promoted standby."""
    if KIND == "postgresql":
        scene.app.run("restore", "announce", "--for", "1h", "--reason", "test")
        copy = scene.database(name)
        dump = subprocess.run(["pg_dump", "--no-sync", scene.app.url], check=True, capture_output=True).stdout
        subprocess.run(["psql", "-Xq1", "-v", "ON_ERROR_STOP=1", copy.url], input=dump, check=True, capture_output=True)
        return copy
    copy = scene.snapshot(name)
    copy.sql("INSERT INTO {p}outbox_restore_step (at_us, action, newest_us, user_name, reason) VALUES (1, 'copied', 1, 'test', 'test')",
             "UPDATE {p}outbox_state SET copied_delayed_us = NULL")
    if "log" in copy.restore("status"):
        copy.sql("INSERT INTO {core}restore_step (at_us, action, newest_us, user_name) VALUES (1, 'copied', 1, 'test')",
                 "INSERT INTO {core}restore_step (at_us, action, next_sequence, user_name) VALUES (1, 'jumped', 1, 'test')")
    return copy


def after_a_lost_erasure(scene: Scene, make_copy: Callable[[Scene], Database] = promoted) -> Log:
    log = with_messages(scene)
    copy = make_copy(scene)
    log.erase("ana", *ACME)
    log.db = copy
    assert holding(copy)
    return log


def text_of(log: Log, name: str) -> str:
    path = log.folder.path / name
    return str(path.read_text()) if path.exists() else ""


def await_erased_delivery(log: Log, *destinations: str) -> None:
    wait_until(lambda: all(text_of(log, name).count("\n") >= 2 for name in destinations), "both messages arrive")
    for name in destinations:
        assert SECRET not in text_of(log, name) and BIA["text"] in text_of(log, name), text_of(log, "serve.log")
    assert not holding(log.db) and len(log.tombstones()) == 1


@contextlib.contextmanager
def serving(log: Log, url: str) -> Iterator[None]:
    log.folder.write("serve.yaml", json.dumps({
        "store": url, "keyring": "file:keys", "erasure_ledger": "keys.erasures", "serve": {"status": {"port": 0}},
        "sources": [{"name": "billing", "store": url, "schema": "billing"}],
        "destinations": [{"name": name, "exec": {"command": ["sh", "-c", f"cat >> {name}"]}} for name in ("erp", "crm")]}))
    process = log.folder.start("serve", "--config", "serve.yaml", stderr="serve.log")
    try:
        yield
    finally:
        process.terminate()
        process.communicate()


def test_a_worker_sends_the_erased_form_from_a_restored_copy() -> None:
    with Scene() as scene:
        log = after_a_lost_erasure(scene)
        assert "applied again" in log.run(*SEND).err
        await_erased_delivery(log, "erp")
        assert "ledger" not in log.run(*SEND).err


def test_the_workers_of_a_service_apply_the_ledger_side_by_side() -> None:
    with Scene() as scene:
        log = after_a_lost_erasure(scene)
        with serving(log, log.db.url):
            await_erased_delivery(log, "erp", "crm")
        assert "seal.ledger_applied" in text_of(log, "serve.log"), text_of(log, "serve.log")


def test_only_a_changed_outbox_waits_for_an_unreachable_log() -> None:
    with Scene() as scene, socket.socket() as closed:
        log = after_a_lost_erasure(scene)
        closed.bind(("127.0.0.1", 0))
        log.folder.write("trilha.yaml", json.dumps({"store": f"postgresql://app@127.0.0.1:{closed.getsockname()[1]}/log", "sources": [
            {"name": name, "store": db.url, "schema": "billing"} for name, db in (("changed", log.db), ("same", scene.app))]}))
        worker = ("worker", "run", "--once", "--destination", "erp", "--stdout", "--source")
        waited = log.folder.run(*worker, "changed", **log.env)
        assert "ERASURE_NOT_APPLIED" in waited.err and not waited.out, waited
        assert BIA["text"] in log.folder.run(*worker, "same", **log.env).out


@contextlib.contextmanager
def unreachable_log(log: Log, **settings: str) -> Iterator[tuple[str, ...]]:
    """Yields the command line of a worker."""
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        log.folder.write("far.yaml", json.dumps({"store": f"postgresql://app@127.0.0.1:{closed.getsockname()[1]}/log", **settings,
                                                 "sources": [{"name": "billing", "store": log.db.url, "schema": "billing"}]}))
        yield ("worker", "run", "--config", "far.yaml", "--source", "billing", "--stdout", "--destination")


def waits(outcome: Outcome) -> bool:
    return outcome.status != 0 and "ERASURE_NOT_APPLIED" in outcome.err and "trilha subject reapply" in outcome.err and not outcome.out


def once(db: Database, destination: str = "erp", **env: str) -> Outcome:
    return db.folder.run(*WORKER, destination, "--stdout", TRILHA_STORE=db.url, **env)


def test_a_ledger_without_a_lost_erasure_is_enough_while_the_log_is_unreachable() -> None:
    with Scene() as scene:
        log = with_messages(scene)
        log.erase("ana", *ACME)
        log.db = promoted(scene)
        with unreachable_log(log) as worker:
            (log.folder.path / "keys.erasures").rename(log.folder.path / "away")
            assert waits(log.folder.run(*worker, "erp", "--once", **log.env))
            (log.folder.path / "away").rename(log.folder.path / "keys.erasures")
            assert BIA["text"] in log.folder.run(*worker, "erp", "--once", **log.env).out


def test_a_missing_log_does_not_release_a_lost_erasure() -> None:
    with Scene() as scene:
        log = after_a_lost_erasure(scene)
        with unreachable_log(log, store="sqlite:absent.db") as worker:
            assert waits(log.folder.run(*worker, "crm", "--once", **log.env))


def test_an_installation_that_never_erases_needs_no_ledger() -> None:
    with Scene() as scene:
        scene.app.install_log()
        scene.app.install()
        scene.app.run("outbox", "route", *BILLING, "*", "crm")
        scene.app.run("keyring", "add", "keys", "--kid", "one")
        scene.app.enqueue("invoice")
        copy = promoted(scene)
        assert "invoice" in once(copy).out and "invoice" in once(copy, "crm", TRILHA_KEYRING="file:keys").out
        copy.restore("acknowledge")


def test_delivery_waits_for_the_migration_of_the_log_and_then_sends_the_erased_form() -> None:
    with Scene() as scene:
        log = after_a_lost_erasure(scene)
        log.db.sql("DELETE FROM {core}trilha_migration WHERE name = (SELECT max(name) FROM {core}trilha_migration)")
        process = log.folder.start(*(word for word in SEND if word != "--once"), stderr="worker.log", TRILHA_STORE=log.db.url, **log.env)
        try:
            wait_until(lambda: "trilha init" in text_of(log, "worker.log"), lambda: text_of(log, "worker.log"))
            assert "ERASURE_NOT_APPLIED" in text_of(log, "worker.log") and not text_of(log, "erp"), text_of(log, "worker.log")
            log.run("init")
            await_erased_delivery(log, "erp")
        finally:
            process.terminate()
            process.communicate()


def test_doctor_names_a_wait_for_the_ledger_and_its_advice_ends_it() -> None:
    with Scene() as scene:
        log = after_a_lost_erasure(scene)
        (log.folder.path / "keys.erasures").rename(log.folder.path / "ledger")
        log.env["TRILHA_ERASURE_LEDGER"] = "ledger"
        with unreachable_log(log) as worker:
            process = log.folder.start(*worker, "erp", stderr="worker.log", **log.env)
            try:
                lanes = ("outbox", "lanes", *BILLING, "--destination", "erp", "--json")
                wait_until(lambda: "ERASURE_NOT_APPLIED" in log.run(*lanes).out, "the worker holds the lanes")
                report = " ".join(log.run("doctor", status=1).out.split())
                assert report.count("ERASURE_NOT_APPLIED") == 1 and "$ trilha subject reapply" in report, report
                log.run("subject", "reapply")
                log.run("restore", "acknowledge", "--reason", "test")
                wait_until(lambda: not log.run("outbox", "lanes", *BILLING, "--destination", "erp", "--json").out, "the lanes drain")
            finally:
                process.terminate()
                sent = process.communicate()[0].decode()
        assert BIA["text"] in sent and SECRET not in sent


def test_the_lease_of_a_dead_worker_holds_the_others_only_until_it_expires() -> None:
    def with_a_lease(scene: Scene) -> Database:
        scene.app.run(*WORKER, "crm", "--timeout", "1", "--lease", "7", "--exec", "sh", "-c", "kill -9 $PPID", status=-9)
        return promoted(scene)

    with Scene() as scene:
        log = after_a_lost_erasure(scene, with_a_lease)
        log.run(*SEND)
        await_erased_delivery(log, "erp")


def test_a_consumer_destroys_the_key_again_and_appends_the_tombstone() -> None:
    with Scene() as scene:
        log = after_a_lost_erasure(scene)
        assert [state for state, _ in log.consume("open")] == ["apagado"]
        assert len(log.tombstones()) == 1 and log.keys()["ledger_pending"] == 0


def test_a_consumer_that_opens_sealed_fields_waits_without_the_ledger() -> None:
    with Scene() as scene:
        log = after_a_lost_erasure(scene)
        waited = log.folder.run("consume", "--colony", "open", "--type", "demand", "--from", "start", "--once", "--each", "--shell", "cat",
                                TRILHA_STORE=log.db.url, **log.env | UNMOUNTED)
        assert waited.status != 0 and "ERASURE_NOT_APPLIED" in waited.err and SECRET not in waited.out, waited
        assert [state for state, _ in log.consume("closed", **UNMOUNTED)] == ["redigido"]


def test_a_replay_opens_sealed_fields_of_a_changed_database_only_with_the_ledger() -> None:
    def refuses(log: Log) -> bool:
        outcome = log.folder.run("events", "replay", "--type", "demand", "--colony", "open",
                                 TRILHA_STORE=log.db.url, **log.env | UNMOUNTED)
        return outcome.status != 0 and "ERASURE_NOT_APPLIED" in outcome.err and not outcome.out

    with Scene() as scene:
        log = after_a_lost_erasure(scene, Scene.backup)
        assert refuses(log)
        log.run("restore", "begin", "--reason", "test", status=2, **UNMOUNTED)
        assert refuses(log)
        log.run("restore", "finish", "--reason", "test", "--grants", "confirm")
        assert not refuses(log) and [state for state, _ in log.opened()] == ["apagado"]


def test_reapply_fails_while_an_outbox_would_wait_for_a_lost_ledger() -> None:
    with Scene() as scene:
        log = Log(scene, STRICT)
        (log.folder.path / "keys.erasures").unlink()
        log.db.install()
        enqueue(log.db, BIA)
        log.db = promoted(scene)
        assert waits(once(log.db))
        assert "ERASURE_LEDGER_MISSING" in log.db.run("subject", "reapply", status=2).err
        assert "trilha subject ledger --rebuild" in log.run("subject", "reapply", status=2).err
        log.run("subject", "ledger", "--rebuild", "--reason", "nobody was erased")
        log.run("subject", "reapply")
        assert BIA["text"] in once(log.db).out


def test_a_plain_copy_that_lacks_an_erasure_waits_for_a_person() -> None:
    with Scene() as scene:
        log = after_a_lost_erasure(scene, Scene.snapshot)
        assert waits(once(log.db, **log.env))
        waited = log.folder.run("consume", "--colony", "open", "--type", "demand", "--from", "start", "--once", "--each", "--shell", "cat",
                                TRILHA_STORE=log.db.url, **log.env)
        assert waits(waited) and not log.tombstones()
        log.run("subject", "reapply")
        log.run(*SEND)
        await_erased_delivery(log, "erp")
        assert [state for state, _ in log.consume("open")] == ["apagado"]


def test_a_worker_without_the_ledger_waits_until_an_operator_applies_it() -> None:
    with Scene() as scene:
        log = after_a_lost_erasure(scene)
        assert waits(once(log.db)) and waits(once(log.db, **log.env | UNMOUNTED))
        for command in ("status", "doctor"):
            shown = log.folder.run(command, TRILHA_STORE=log.db.url)
            assert "ERASURE_NOT_APPLIED" in shown.out + shown.err and "trilha subject reapply" in shown.out + shown.err, shown
        process = log.db.start(*(word for word in SEND if word != "--once"), stderr="worker.log")
        try:
            wait_until(lambda: "ERASURE_NOT_APPLIED" in text_of(log, "worker.log"), "the worker waits")
            log.run("subject", "reapply")
            await_erased_delivery(log, "erp")
        finally:
            process.terminate()
            process.communicate()


def test_a_worker_with_the_ledger_releases_those_without_it() -> None:
    with Scene() as scene:
        log = after_a_lost_erasure(scene)
        log.run(*SEND)
        sent = once(log.db, "crm").out
        assert BIA["text"] in sent and SECRET not in sent


def test_an_outbox_in_another_database_remembers_that_the_installation_erases() -> None:
    with Scene() as scene:
        log = Log(scene, STRICT)
        scene.app = scene.database("shop")
        scene.app.install()
        log.folder.write("erasing.yaml", json.dumps({"store": log.db.url, "sources": [{"name": "billing", "store": scene.app.url, "schema": "billing"}]}))
        for key, payload in enumerate((ANA, BIA)):
            enqueue(scene.app, payload, key=str(key))
        log.erase("bia", *ACME, "--config", "erasing.yaml")
        copy = promoted(scene)
        log.erase("ana", *ACME, "--config", "erasing.yaml")
        assert waits(once(copy))


def test_an_acknowledgement_needs_the_ledger_or_an_accepted_loss() -> None:
    acknowledge = ("restore", "acknowledge", "--reason", "test")
    with Scene() as scene:
        log = after_a_lost_erasure(scene, Scene.backup)
        for words in ((), BILLING):
            refused = log.folder.run(*acknowledge, *words, TRILHA_STORE=log.db.url)
            assert refused.status != 0 and "--accept-ledger-loss" in refused.err, refused
        assert all(part["identity_changed"] for part in log.db.restore("status").values()) and waits(once(log.db))
        log.run(*acknowledge)
        log.db.run(*SEND)
        await_erased_delivery(log, "erp")
    with Scene() as scene:
        log = after_a_lost_erasure(scene, Scene.backup)
        log.db.run(*acknowledge, "--accept-ledger-loss")
        assert SECRET in once(log.db).out and log.db.sql("SELECT reason FROM {p}outbox_ledger_check") == [("test",)]


def test_doctor_names_a_worker_without_the_ledger_before_any_failover() -> None:
    def reports(log: Log) -> bool:
        return "lacks the erasure ledger" in log.folder.run("doctor", TRILHA_STORE=log.db.url).out

    with Scene() as scene:
        log = Log(scene, STRICT)
        log.db.install()
        for number, (env, lacks) in enumerate((({}, True), (log.env | UNMOUNTED, True), (log.env, False))):
            enqueue(log.db, BIA)
            process = log.db.start(*(word for word in SEND if word != "--once"), stderr="worker.log", **env)
            try:
                wait_until(lambda number=number: text_of(log, "erp").count("\n") > number, "the worker delivers")
                wait_until(lambda lacks=lacks: reports(log) == lacks, "doctor knows whether the worker has the ledger")
            finally:
                process.terminate()
                process.communicate()


@tap.only_if(KIND == "postgresql")
def test_a_login_that_may_not_erase_waits_only_if_an_erasure_is_lost() -> None:
    with Scene() as scene:
        log = after_a_lost_erasure(scene)
        intact = promoted(scene, "intact")
        for database, is_lost in ((log.db, True), (intact, False)):
            with logins(database) as found:
                login = found["writer"].sql("SELECT current_user")[0][0]
                database.run("outbox", "grant", *BILLING, login, "--duty", "relay")
                outcome = once(found["writer"], **log.env)
                assert waits(outcome) if is_lost else BIA["text"] in outcome.out and SECRET not in outcome.out, outcome


@tap.only_if(KIND == "postgresql")
def test_a_running_service_notices_a_failover_behind_a_pooler() -> None:
    with Scene() as scene, lossy_server.cleanup:
        server = lossy_server.Server()
        scene.app = Database(scene.folder, server.direct)
        log = with_messages(scene)
        log.db.sql("UPDATE {p}outbox_lane SET due_at = now() + interval '1 day'")
        server.copy()
        with serving(log, server.pooled):
            enqueue(log.db, BIA, key="before")
            wait_until(lambda: text_of(log, "erp") and text_of(log, "crm"), "the workers know the first server")
            log.erase("ana", *ACME)
            server.fail_over()
            for name in ("erp", "crm"):
                log.folder.write(name, "")
            log.db.sql("UPDATE {p}outbox_lane SET due_at = now()")
            await_erased_delivery(log, "erp", "crm")
        assert log.db.number("SELECT count(*) FROM {p}outbox_attempt") == 0


if __name__ == "__main__":
    tap.run(globals())
