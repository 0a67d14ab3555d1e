# person: a process that has the ledger applies it to a database that has lost an erasure, before it delivers.
import contextlib
import json
import socket
from collections.abc import Iterator

from subject_data import ACME, BILLING, SECRET, STRICT, WORKER, enqueue, holding
from support import lossy_server, tap, wait_until
from support.lifecycle import Database
from support.restores import Scene
from support.sealed_log import ANA, BIA, Log, logins
from support.server import KIND

SEND = (*WORKER, "erp", "--exec", "sh", "-c", "cat >> erp")


def with_messages(scene: Scene) -> Log:
    log = Log(scene, STRICT)
    log.db.install()
    log.run("outbox", "route", *BILLING, "*", "crm")
    log.publish(ANA, fields={"tenant_id": "acme"})
    for key, payload in enumerate((ANA, BIA)):
        enqueue(log.db, payload, key=str(key))
    return log


def after_a_lost_erasure(scene: Scene) -> Log:
    log = with_messages(scene)
    copy = scene.backup()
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
        "store": url, "keyring": "file:keys", "serve": {"status": {"port": 0}}, "sources": [{"name": "billing", "store": url, "schema": "billing"}],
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
        assert "ledger_not_applied" not in text_of(log, "serve.log"), text_of(log, "serve.log")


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


def test_a_keyring_without_an_erasure_waits_for_no_log() -> None:
    with Scene() as scene:
        log = with_messages(scene)
        log.db = scene.backup()
        with unreachable_log(log) as worker:
            assert BIA["text"] in log.folder.run(*worker, "erp", "--once", **log.env).out
            (log.folder.path / "keys.erasures").unlink()
            assert BIA["text"] in log.folder.run(*worker, "crm", "--once", **log.env).out


def test_a_missing_log_holds_nothing() -> None:
    with Scene() as scene:
        log = after_a_lost_erasure(scene)
        with unreachable_log(log, store="sqlite:absent.db") as worker:
            done = log.folder.run(*worker, "crm", "--once", **log.env)
            assert BIA["text"] in done.out and "subject reapply" in done.err, done
            done = log.folder.run(*worker, "crm", "--once", **log.env, TRILHA_ERASURE_LEDGER="absent")
            assert done.status == 0 and "subject reapply" not in done.err, done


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
        with unreachable_log(log, erasure_ledger="ledger") as worker:
            process = log.folder.start(*worker, "erp", stderr="worker.log", **log.env)
            try:
                wait_until(lambda: "wait for the erasure ledger" in log.run("doctor", status=1).out, "doctor names the hold")
                log.run("subject", "reapply", TRILHA_ERASURE_LEDGER="ledger")
                log.run("restore", "acknowledge", "--reason", "test", TRILHA_ERASURE_LEDGER="ledger")
                wait_until(lambda: not log.run("outbox", "lanes", *BILLING, "--destination", "erp", "--json").out, "the lanes drain")
            finally:
                process.terminate()
                sent = process.communicate()[0].decode()
        assert BIA["text"] in sent and SECRET not in sent


def test_the_lease_of_a_dead_worker_holds_the_others_only_until_it_expires() -> None:
    with Scene() as scene:
        log = after_a_lost_erasure(scene)
        log.db.run(*WORKER, "crm", "--timeout", "1", "--lease", "7", "--exec", "sh", "-c", "kill -9 $PPID", status=-9)
        log.run(*SEND)
        await_erased_delivery(log, "erp")


def test_a_consumer_destroys_the_key_again_and_appends_the_tombstone() -> None:
    with Scene() as scene:
        log = after_a_lost_erasure(scene)
        assert [state for state, _ in log.consume("open")] == ["apagado"]
        assert len(log.tombstones()) == 1 and log.keys()["ledger_pending"] == 0


def test_without_the_ledger_a_worker_and_an_acknowledgement_warn_and_go_on() -> None:
    with Scene() as scene:
        log = after_a_lost_erasure(scene)
        assert "subject reapply" in log.run(*SEND, TRILHA_ERASURE_LEDGER="absent").err and BIA["text"] in text_of(log, "erp")
        assert "subject reapply" in log.db.run("restore", "acknowledge", "--reason", "test").err
        assert "subject reapply" in scene.backup("other").run("restore", "acknowledge", "--reason", "test", TRILHA_ERASURE_LEDGER="absent").err


@tap.only_if(KIND == "postgresql")
def test_a_login_that_may_not_erase_reports_that_and_delivers() -> None:
    with Scene() as scene:
        log = after_a_lost_erasure(scene)
        with logins(log.db) as found:
            log.run("outbox", "grant", *BILLING, found["writer"].sql("SELECT current_user")[0][0], "--duty", "relay")
            assert "subject reapply" in found["writer"].run(*SEND, **log.env).err and BIA["text"] in text_of(log, "erp")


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
