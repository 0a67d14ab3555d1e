# serve: no privileged action succeeds unaudited (specification 001; field report G7): where the trail takes no row, nothing of the action is
# done, and once it does the same action is done and leaves its row. On either store, by the program and by the API.
import contextlib
import functools
import json
import re

from support import program, server as serving, tap
from support.server import Server
from support.stores import FOREIGN_MAPPING, ORDER_TYPE, order, parsed
from support.unaudited import OUTBOX, POSTGRES, Patient, Scene, full_disk

VIEWED = {"lanes": "trilha.outbox-lane.viewed", "inbox": "trilha.inbox-message.viewed", "inbox/conflicts": "trilha.inbox-conflict.viewed",
          "messages": "trilha.outbox-message.viewed"}
REASON = ("--reason", "ticket 7")
# Written by a migration, which is no operator's action; by a function of the library, in tests/conformance/test_delivery.c; when the trail is
# written again, below; when it is probed, in tests/fault/test_readiness.py.
# tests/log/seal covers the actions on sealed fields.
SEALED = {"trilha.sealed.granted", "trilha.sealed.revoked", "trilha.sealed.replayed", "trilha.subject.reported", "trilha.subject.exported",
          "trilha.subject.erased", "trilha.erasure.requested", "trilha.erasure.reapplied", "trilha.rotation.started"}
SEALED |= {"trilha.ledger.rebuilt", "trilha.ledger.loss-accepted", "trilha.keys.abandoned", "trilha.dead-letter.revealed"}
ELSEWHERE = SEALED | {"trilha.audit-log.promoted", "trilha.event.redelivered", "trilha.audit-log.restored", "trilha.audit-log.probed"}
ELSEWHERE |= {"trilha.archive.moved", "trilha.archive.restored"}  # tests/log/archive/test_faults.py
ELSEWHERE |= {f"trilha.archive.{action}" for action in ("created", "adopted", "relocated", "recovered", "taken-over")}  # tests/log/archive/test_place.py
ELSEWHERE |= {"trilha.archive.expired", "trilha.dead-letter-queue.purged"}  # tests/log/archive/test_expiry.py
ELSEWHERE |= {"trilha.outbox-message.resent", "trilha.outbox-message.abandoned", "trilha.restore.detached"}  # tests/api/lifecycle
ELSEWHERE |= {"trilha.outbox-receipt.purged", "trilha.outbox-aggregate.purged", "trilha.inbox-mark.purged"}  # tests/api/lifecycle/test_retention.py
ELSEWHERE |= {"trilha.ledger.rejected"}  # tests/api/person/test_rehearsal.py
ELSEWHERE |= {"trilha.jump-rule.changed"}  # PostgreSQL only; see restore_actions
ELSEWHERE |= {"trilha.instance.requested"}  # test_health.py
ELSEWHERE |= {"trilha.consumer.reactivated"}  # by a trigger; see delivery_actions
ELSEWHERE |= {"trilha.hashed-field.searched"}  # tests/log/search/test_api.py
ELSEWHERE |= {"trilha.set-aside.retried", "trilha.set-aside.discarded"}  # tests/kafka/pending.py
ELSEWHERE |= {"trilha.partition.started", "trilha.partition.converted", "trilha.partition.opened"}  # tests/log/partition/test_partition.py


def refused_then_done(scene, action, act, unseen=lambda: True):
    """`act` says whether it was done."""
    before = scene.trail()
    with scene.full():
        held = scene.everything()
        assert not act(), f"{action} was done without its row"
        now = scene.everything()
        assert now == held and unseen(), (action, [table for table in now.keys() | held.keys() if now.get(table) != held.get(table)])
    assert act(), (f"{action} is not done even with room for its row", getattr(act, "said", None))
    after = scene.trail()
    assert after.get(action, 0) > before.get(action, 0), (action, before, after)
    return action


def command(scene, *words, unseen=None, **more):
    """A run of the program; what it says when refused tells nothing that `unseen` names."""
    def act():
        outcome = scene.run(*words, **more)
        act.said = outcome
        assert outcome.status == 0 or unseen is None or unseen not in outcome.out, outcome
        return outcome.status == 0
    return act


def outbox_actions(scene):
    message = scene.dead_message("42")
    at = (message, "--destination", "erp", *REASON, *OUTBOX)
    yield "trilha.outbox-message.revealed", command(scene, "outbox", "show", message, "--reveal", *REASON, *OUTBOX, unseen="total")
    scene.store.write("new.json", '{"total": 2}\n')
    yield "trilha.outbox-message.corrected", command(scene, "outbox", "correct", message, "new.json", *REASON, *OUTBOX)
    scene.verb("worker", "run", "--destination", "erp", "--once", "--exec", "sh", "-c", "exit 65")
    yield "trilha.outbox-message.retried", command(scene, "retry", *at)
    scene.verb("worker", "run", "--destination", "erp", "--once", "--exec", "sh", "-c", "exit 65")
    yield "trilha.outbox-message.discarded", command(scene, "outbox", "discard", *at, "--reconciliation", "erp does not know it")
    yield "trilha.outbox-delayed.cancelled", command(scene, "outbox", "cancel", scene.delayed_message(), *REASON, *OUTBOX)
    yield "trilha.outbox-destination.paused", command(scene, "outbox", "pause", *at[1:])
    yield "trilha.outbox-destination.resumed", command(scene, "outbox", "resume", *at[1:])
    scene.say("43")
    scene.verb("worker", "run", "--destination", "erp", "--once", "--exec", "sh", "-c", "exit 75")
    yield "trilha.outbox-destination.probed", command(scene, "outbox", "probe", *at[1:])
    scene.verb("worker", "run", "--destination", "erp", "--once", "--stdout")
    yield "trilha.outbox-message.purged", command(scene, "purge", "run", "--messages", "0s", "--restore", "0s", *REASON, *OUTBOX)
    scene.accept()
    yield "trilha.inbox-message.purged", command(scene, "purge", "run", "--inbox", "2h", "--retry", "90m", "--restore", "0s", *REASON, *OUTBOX)


def registry_actions(scene):
    def applied(**changes):
        scene.store.write("other.json", json.dumps({**ORDER_TYPE, "tipo": "pedido.outro", **changes}))
        return command(scene, "registry", "apply", "other.json")
    yield "trilha.event-type.registered", applied()
    yield "trilha.event-type.described", applied(descricao="Outro pedido")
    yield "trilha.event-type.deprecated", command(scene, "registry", "deprecate", "pedido.outro")
    yield "trilha.event-type.reactivated", applied(descricao="Outro pedido", status="ativo")


def delivery_actions(scene):
    assert scene.store.ndjson([order(n) for n in range(3)]).status == 0
    failing = ("--each", "--shell", "touch called; exit 1")
    called, said = scene.store.path / "called", scene.store.path / "consume.log"

    def position():  # a consumer that finds the disk full goes on trying
        said.write_text("")
        running = scene.store.start("consume", "--type", "pedido.criado", "--from", "start", "--once", *failing, "--colony", "D-4",
                                    stderr="consume.log")
        try:
            scene.server.until(lambda: running.poll() is not None or "STORE_" in said.read_text())
        finally:
            running.terminate()
            running.communicate(timeout=program.TIMEOUT_S)
        return called.exists()
    yield "trilha.consumer.positioned", position
    called.unlink()
    reprocess = ("dlq", "reprocess", "--colony", "D-4")

    def attempt():
        scene.run(*reprocess, *failing)
        return called.exists()
    yield "trilha.dead-letter-queue.reprocessed", attempt

    def ask():  # nobody listens, which the program says in its own way
        asked = scene.trail()
        scene.run(*reprocess)
        return scene.trail() != asked
    yield "trilha.dead-letter-queue.retry-refused", ask
    scene.server.until(lambda: attempt() and parsed(scene.run("dlq", "list", "--json").out)[0]["status"] == "failed_permanent")
    letter = parsed(scene.run("dlq", "list", "--json").out)[0]
    yield "trilha.dead-letter.retried", command(scene, "dlq", "retry", letter["id"], *REASON)
    yield "trilha.consumer.paused", command(scene, "consumers", "pause", "--colony", "D-4", *REASON)
    yield "trilha.consumer.resumed", command(scene, "consumers", "resume", "--colony", "D-4", *REASON)
    yield "trilha.consumer.repositioned", command(scene, "consumers", "repair", "--colony", "D-4", "--type", "pedido.criado", "--after", "start", *REASON)
    yield "trilha.dead-letter-queue.dismissed", command(scene, "dlq", "dismiss", letter["id"], *REASON)
    yield "trilha.consumer.retired", command(scene, "consumers", "retire", "--colony", "D-4", *REASON, "--yes")
    scene.run("consume", "--type", "pedido.criado", "--once", "--colony", "D-4", "--each", "--exec", "true")
    assert scene.trail()["trilha.consumer.reactivated"] == 1


def moving_actions(scene):
    scene.sql("CREATE TABLE old_outbox (id bigint PRIMARY KEY, entity text, kind text, body text, status text)")
    scene.sql("INSERT INTO old_outbox VALUES (1, 'k1', 'nota.emitida', '{}', 'pending')")
    scene.store.write("old.yaml", FOREIGN_MAPPING)
    yield "trilha.outbox-path.held", command(scene, "outbox", "hold", "nota.*", "--holder", "old-relay", *REASON, *OUTBOX)
    yield "trilha.outbox-message.imported", command(scene, "outbox", "import", "old.yaml", "--yes", *REASON, *OUTBOX)
    yield "trilha.outbox-path.taken", command(scene, "outbox", "take", "nota.*", *REASON, *OUTBOX)


def service_actions(scene):
    """The row is the grant; the outbox takes no message without one from then on."""
    credential = scene.sql("SELECT current_user")[0][0] if POSTGRES else "billing_relay"
    terms = (credential, "--destination", "erp", "--tenant", "acme", "--operation", "invoice.issued", *REASON, *OUTBOX)
    yield "trilha.service-grant.granted", command(scene, "service", "grant", *terms)
    yield "trilha.service-grant.revoked", command(scene, "service", "revoke", *terms)


def restore_actions(scene):
    if POSTGRES:
        yield "trilha.jump-rule.changed", command(scene, "restore", "jump", "--by", "1000000", *REASON)
    yield "trilha.restore.started", command(scene, "restore", "begin", *REASON)
    scene.store.write("received", "")
    scene.verb("restore", "reconcile", "--destination", "erp", "--received", "received", "--allow-empty")
    yield "trilha.restore.finished", command(scene, "restore", "finish", *REASON)


def drain_action(scene):
    """Its worker beats meanwhile, so its row is looked at by itself."""
    scene.say("44")
    running = scene.store.start("worker", "run", "--destination", "erp", "--stdout", *OUTBOX)
    try:
        program.read_lines(running, 1)
        worker = parsed(scene.verb("worker", "list", "--json").out)[0]["worker"]

        def act():
            return scene.run("worker", "drain", worker, *REASON, *OUTBOX).status == 0

        def undrained():
            return parsed(scene.verb("worker", "list", "--json").out)[0]["drain_at"] is None and running.poll() is None
        with scene.full():
            assert not act() and undrained()
        assert undrained() and act()
        running.communicate(timeout=program.TIMEOUT_S)
    finally:
        if running.poll() is None:
            running.kill()
            running.communicate()
    assert scene.trail()["trilha.outbox-worker.drained"] == 1
    return "trilha.outbox-worker.drained"


def test_an_action_of_the_program_is_not_done_when_its_row_cannot_be_written():
    done = set()
    with Server() as server:
        server.stop()
        scene = Scene(server)
        for actions in (outbox_actions, registry_actions, delivery_actions, moving_actions):
            for each in actions(scene):
                done.add(refused_then_done(scene, *each))
        done.add(drain_action(scene))
        for each in restore_actions(scene):
            refused_then_done(scene, *each)  # SQL composes these names, so the search below does not find them
        done.add(refused_then_done(scene, "trilha.token.issued", command(scene, "token", "issue", "dev.pem", unseen="ey")))
        for each in service_actions(scene):
            done.add(refused_then_done(scene, *each))
    written = set(re.findall(r"trilha\.[a-z-]+\.[a-z-]+(?=['\"])", "\n".join(
        path.read_text(encoding="utf-8") for folder in ("src", "sql") for path in (program.ROOT / folder).rglob("*.[chs]*")
        if not path.is_relative_to(program.ROOT / "src/net/otlp")))) - {"trilha.yaml.txt"}  # a file name
    assert done | ELSEWHERE | {"trilha.configuration.reloaded"} | set(VIEWED.values()) == written, (written ^ done)


def test_an_action_of_the_api_or_a_signal_is_not_done_when_its_row_cannot_be_written():
    with Server() as server:
        scene = Scene(server)
        url = server.database.url if POSTGRES else f"sqlite:{server.store.path}/trilha.db"
        server.stop()
        server.settings["sources"] = f"[{{name: billing, store: '{url}', schema: billing}}]"
        server.configure()
        server.start()
        for place, action in VIEWED.items():  # of all tenants at once
            refused_then_done(scene, action, functools.partial(lambda path: server.get(path).status == 200, "/api/v1/outbox/billing/" + place))
        assert server.store.ndjson([order(1)]).status == 0
        server.store.run("consume", "--colony", "D-4", "--type", "pedido.criado", "--from", "start", "--once", "--each", "--shell", "exit 1")
        text = (server.store.path / "trilha.yaml").read_text()
        server.store.write("trilha.yaml", text.replace("allow: [127.0.0.0/8]", "allow: []", 1))

        def reprocess():  # each from an address of its own: one a minute
            reprocess.client += 1
            connection = serving.http.client.HTTPConnection("127.0.0.1", server.api_port, timeout=60, source_address=(f"127.0.0.{reprocess.client}", 0))
            with contextlib.closing(connection):
                connection.request("POST", "/api/events/dlq/reprocessar", body='{"colonia": "D-4"}',
                                   headers={"Content-Type": "application/json", "Authorization": "Bearer " + server.token})
                answer = connection.getresponse()
                body = answer.read()
                assert answer.status == 200 or b'"STORE_' in body, (answer.status, body)
                return answer.status == 200
        reprocess.client = 1
        refused_then_done(scene, "trilha.dead-letter-queue.retry-refused", reprocess)
        refused_then_done(scene, "trilha.configuration.reloaded", server.reload,
                          unseen=lambda: server.get("/api/events").status == 200)
        assert server.get("/api/events").status == 403, "the new allowlist is in force"


def test_G7_a_full_disk_does_nothing_unaudited_is_not_ready_and_needs_no_restart_afterwards():
    with Patient() as server:
        scene = Scene(server)
        server.until(lambda: server.status("/readyz").status == 200)
        with full_disk(scene, server.process.pid):
            held = scene.everything()
            answer = server.call("POST", "/api/events/dlq/reprocessar", body={"colonia": "D-4"})
            assert answer.status == 503 and answer.json()["code"] in ("STORE_FULL", "STORE_IO", "STORE_COMMIT_UNKNOWN"), answer
            assert server.status("/readyz").status == 503 and server.status("/livez").status == 200
            statusz = server.status("/statusz").json()
            assert server.metric("trilha_audit_writable") == 0 and server.metric("trilha_store_up") == 1
            assert statusz["ready"] is False and statusz["audit_error"] == answer.json()["code"] and statusz["store_error"] is None, statusz
            assert server.get("/api/events").status == 200, "what is there can be read"
            assert scene.everything() == held
        server.until(lambda: server.status("/readyz").status == 200)
        restored = server.get("/api/v1/audit-logs?action=trilha.audit-log.restored").json()["linhas"]
        assert [row["metadata"] for row in restored] == [{"error": answer.json()["code"]}], restored
        assert server.status("/statusz").json()["audit_error"] is None
        assert server.reload() and scene.trail()["trilha.configuration.reloaded"] == 1
        assert server.stop() == 0


if __name__ == "__main__":
    tap.run(globals())
