# cli: `trilha retry` finds what an id names, and never acts on a guess.
import contextlib
import json

from known_ids import KIND, enqueue, ok, scene
from support import tap
from support.stores import order, parsed

IDS = ("0199aaaa-0000-7000-8000-0000000000a1", "0199bbbb-0000-7000-8000-0000000000b1", "0199bbbb-0000-7000-8000-0000000000b2")
SHORT = [f"{one[:8]}-{one[-8:]}" for one in IDS]
CONSUME = ("consume", "-t", "pedido.criado", "--from", "start", "--each")


def refuse(store, destination):
    ok(store, "worker", "run", "-d", destination, "--once", "--store", store.source, "--schema", "billing", "--exec", "sh", "-c", "exit 65")


def dead(store):
    return sorted((row["message_id"], row["destination"]) for row in parsed(ok(store, "outbox", "lanes", "--status", "dead", "--json")))


def fails(store, status, *words):
    outcome = store.run("retry", *words)
    assert outcome.status == status, outcome
    return outcome.err


@contextlib.contextmanager
def consumer(store, colony, program):
    with store.start(*CONSUME, "-c", colony, "--exec", program, stderr="consumer.log") as process:
        try:
            while not any(row["holder"] for row in parsed(ok(store, "consumers", "list", "-c", colony, "--json"))):
                assert process.poll() is None
            yield
        finally:
            process.terminate()


def test_a_dead_message_needs_only_its_id_unless_several_things_match():
    with scene() as store:
        ok(store, "outbox", "install")
        ok(store, "outbox", "route", "*", "erp")
        enqueue(store, IDS[0], "0")
        ok(store, "outbox", "route", "*", "shop")
        for number in (1, 2):
            enqueue(store, IDS[number], str(number))
        refuse(store, "erp")
        refuse(store, "shop")
        before = dead(store)
        assert len(before) == 5 and "--reason" in fails(store, 2, SHORT[0])
        ok(store, "retry", SHORT[0], "--dry-run")
        assert all(word in fails(store, 2, SHORT[1], "-r", "fixed") for word in ("to erp", "to shop"))
        assert "no message or dead letter" in fails(store, 1, "0199cccc-000000a1", "-r", "fixed")
        assert "3" in ok(store, "retry", "-d", "erp") and dead(store) == before
        assert json.loads(ok(store, "retry", SHORT[0], "-r", "fixed", "--json"))["message_id"] == IDS[0]
        ok(store, "retry", SHORT[1], "-d", "erp", "-r", "fixed")
        assert dead(store) == [(IDS[1], "shop"), (IDS[2], "erp"), (IDS[2], "shop")]
        assert IDS[2] in fails(store, 2, "0199bbbb", "-d", "erp", "-r", "the other one is not meant")
        ok(store, "retry", "-d", "shop", "-r", "fixed", "--yes")
        assert dead(store) == [(IDS[2], "erp")]
        ok(store, "worker", "run", "-d", "erp", "--once", "--stdout")
        assert "outbox resend" in fails(store, 1, SHORT[0], "-r", "again")
        store.write("two.yaml", (store.path / "trilha.yaml").read_text().replace("}]", "}, {name: away, store: 'sqlite:no/such.db'}]"))
        unreachable = store.run("retry", SHORT[2], "-r", "fixed", "--config", "two.yaml")
        assert unreachable.status != 0 and "away could not be searched" in unreachable.err and len(dead(store)) == 1, unreachable
        (store.path / "trilha.yaml").unlink()
        ok(store, "retry", SHORT[2], "-r", "found in the store", "--store", store.source)


def test_the_dead_messages_of_one_tenant_are_retried():
    with scene() as store:
        ok(store, "outbox", "install")
        ok(store, "outbox", "route", "*", "erp")
        enqueue(store, IDS[0], "0")
        enqueue(store, IDS[1], "1", tenant="beta")
        refuse(store, "erp")
        for other in ((SHORT[0],), ("-c", "mail"), ("kafka:orders",)):
            assert "--tenant" in fails(store, 2, *other, "--tenant", "beta", "-r", "fixed", "--yes")
        ok(store, "retry", "-d", "erp", "--tenant", "beta", "-r", "fixed", "--yes")
        assert dead(store) == [(IDS[0], "erp")]


@tap.only_if(KIND == "sqlite")
def test_a_destination_without_a_schema_is_that_of_the_outbox_without_a_prefix():
    with scene() as store:
        ok(store, "outbox", "install")
        ok(store, "outbox", "route", "*", "erp")
        enqueue(store, IDS[0], "0")
        refuse(store, "erp")
        ok(store, "outbox", "install", "--store", store.source, "--schema", "other")
        retry = ("-d", "erp", "--store", store.source, "-r", "fixed", "--yes")
        assert "choose one with --schema" in fails(store, 2, *retry)
        ok(store, "outbox", "install", "--store", store.source)
        ok(store, "outbox", "route", "*", "erp", "--store", store.source)
        ok(store, "retry", *retry)
        assert dead(store) == [(IDS[0], "erp")]


def test_a_failed_message_becomes_due_and_keeps_its_count():
    with scene() as store:
        ok(store, "outbox", "install")
        ok(store, "outbox", "route", "*", "erp")
        for message in IDS[:2]:
            enqueue(store, message, "0")
        assert "nothing to retry" in fails(store, 1, SHORT[0], "-r", "never tried")
        for attempts in (1, 2, 3):
            store.run("worker", "run", "-d", "erp", "--once", "--store", store.source, "--schema", "billing", "--exec", "false")
            report = store.run("doctor", "--json").out
            assert f'"message_id":"{IDS[0]}"' in report and f"(acme) failed {'once' if attempts == 1 else f'{attempts} times'}." in report, report
            assert json.loads(ok(store, "retry", SHORT[0], "--dry-run", "--json"))["would"]
            ok(store, "retry", SHORT[0], "-r", "fixed")
            assert [row["attempts"] for row in parsed(ok(store, "outbox", "lanes", "--json"))] == [attempts]
        assert "nothing to retry" in fails(store, 1, SHORT[1], "-r", "behind the head")
        assert IDS[0] in ok(store, "worker", "run", "-d", "erp", "--once", "--stdout")


def test_a_dead_letter_is_run_by_its_consumer_also_after_its_last_attempt():
    with scene() as store:
        (store.path / "trilha.yaml").unlink()
        assert store.ndjson([order(n, event_id=IDS[n]) for n in range(3)]).status == 0
        for colony in "ab":
            ok(store, *CONSUME, "-c", colony, "--once", "--exec", "false")
        while len(parsed(ok(store, "dlq", "list", "--status", "Failed for good", "--json"))) < 3:
            store.run("dlq", "reprocess", "-c", "a", "--each", "--exec", "false")
        assert all(word in fails(store, 2, SHORT[0], "-r", "fixed") for word in ("colony a", "colony b"))
        assert "several" in fails(store, 2, "0199", "-r", "a prefix is no number")
        assert "no consumer of b is running" in fails(store, 1, "4", "-r", "fixed")
        advised = [row["fix"] for row in parsed(store.run("doctor", "--json").out) if row.get("kind") == "dead_letters"]
        assert advised == ["trilha retry --reason 'handler fixed' --yes --colony b"], advised
        with consumer(store, "a", "true"):
            assert json.loads(ok(store, "retry", "1", "-r", "fixed", "--json"))["succeeded"] == 1
            assert "is resolved" in fails(store, 1, "1", "-r", "again")
            assert "1 resolved" in ok(store, "retry", SHORT[1], "-c", "a", "-r", "fixed")
            assert "would be retried: 1" in ok(store, "retry", "-c", "a")
            ok(store, "retry", "-c", "a", "-r", "fixed", "--yes")
        assert [row["status"] for row in parsed(ok(store, "dlq", "list", "--json"))] == ["resolved"] * 3 + ["pendente"] * 3
        assert "kafka:TOPIC/PARTITION/OFFSET" in fails(store, 2, "kafka:orders/one/2", "-r", "fixed")


if __name__ == "__main__":
    tap.run(globals())
