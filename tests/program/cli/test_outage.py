# cli: workers beside a destination that is down, as an operator sees it.
import contextlib
import json
import socket
import sqlite3
import threading
import time

from support import tap, wait_until
from support.postgres_store import Database, PostgresStore, query_patiently
from support.stores import CORRELATION, parsed
from support.webhooks import STORE, Producer, Receiver, reply


def outbox(producer, *words):
    return producer.run("outbox", *words, *STORE)


def lanes(producer):
    return parsed(outbox(producer, "lanes", "--json").out)


def breaker(producer):
    return parsed(outbox(producer, "breakers", "--json").out)[0]


def work(producer, *how):
    outcome = producer.run("worker", "run", *STORE, "--destination", "shop", "--once", *how)
    assert outcome.status == 0, outcome
    return outcome


def outlasts_its_attempts(producer, *how):
    """Seven runs against the failing destination, with six attempts allowed. A probe ends the backoff between them."""
    producer.say()
    for _ in range(7):
        outcome = work(producer, "--attempts", "6", *how)
        outbox(producer, "probe", "--destination", "shop")
    lane, = lanes(producer)
    assert (lane["status"], lane["held"], lane["attempts"]) == ("Failed", "BREAKER_OPEN", 5), lane
    assert breaker(producer)["failures"] == 7 and "relay.breaker_open" in outcome.err, outcome
    assert "sent 1" in work(producer, "--stdout").err and breaker(producer)["state"] == "closed"


def test_a_gateway_error_holds_a_single_lane():
    with Producer() as producer, Receiver(lambda peer, n: reply(502 if n % 2 else 504)(peer, n)) as receiver:
        outlasts_its_attempts(producer, "--webhook", receiver.url, "--allow-network", "127.0.0.0/8")


def test_a_closed_port_holds_a_single_lane():
    with Producer() as producer, socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        outlasts_its_attempts(producer, "--webhook", f"http://127.0.0.1:{unused.getsockname()[1]}/", "--allow-network", "127.0.0.0/8")


def test_a_program_that_reports_a_temporary_failure_holds_a_single_lane():
    with Producer() as producer:
        outlasts_its_attempts(producer, "--exec", "sh", "-c", "exit 75")


def test_few_attempts_can_run_out_before_the_breaker_opens_and_the_help_says_so():
    with Producer() as producer:
        producer.say()
        for _ in range(2):
            work(producer, "--attempts", "2", "--exec", "sh", "-c", "exit 75")
            outbox(producer, "probe", "--destination", "shop")
        assert lanes(producer)[0]["status"] == "DeadLettered"
        assert "With --attempts below 5, a message can become a dead letter" in " ".join(producer.run("worker", "run", "--help").out.split())


def test_a_wrong_secret_holds_the_destination():
    with Producer() as producer, Receiver(reply(400)) as wrong, Receiver() as right:
        for key in range(40):
            producer.say(key=str(key))
        producer.work(wrong.url)
        assert {(lane["status"], lane["held"]) for lane in lanes(producer)} == {("Pending", "BREAKER_OPEN")}
        assert "WEBHOOK_REFUSED" in outbox(producer, "breakers").out
        assert "sent 40" in producer.work(right.url).err


def test_scheduled_runs_deliver_what_waits_behind_refused_messages():
    program = ("--exec", "sh", "-c", "grep -q good || exit 65")
    with Producer() as producer:
        for key in range(40):
            producer.say(key=str(key))
        assert "failed attempts 40" in work(producer, *program).err
        probing = work(producer, *program).err
        assert "lanes are held: " in probing and "failed attempts 0" not in probing and "nothing was due" not in probing, probing
        for key in range(10):
            producer.say(key=f"good{key}")
        assert "sent 10" in work(producer, *program).err
        work(producer, *program)
        assert [lane["status"] for lane in lanes(producer)] == ["DeadLettered"] * 40


def say_bad_then_good(producer):
    for key in [*map(str, range(40)), *(f"good{number}" for number in range(10))]:
        producer.say(key=key)


def test_a_run_delivers_what_waits_behind_messages_that_a_program_postpones():
    with Producer() as producer:
        say_bad_then_good(producer)
        assert "sent 10" in work(producer, "--exec", "sh", "-c", "grep -q good || exit 75").err


def test_a_run_delivers_what_waits_behind_a_probe_that_times_out():
    unanswered = []  # keeps the first connection open without blocking the others, which may come at the same time
    with Receiver(lambda peer, number: unanswered.append(peer.dup()) if number == 1 else reply(204)(peer, number)) as receiver:
        for how in (("--exec", "sh", "-c", "if mkdir tried; then exec sleep 60; fi"), ("--webhook", receiver.url, "--allow-network", "127.0.0.0/8")):
            with Producer() as producer:
                for key in range(6):
                    producer.say(key=str(key))
                work(producer, "--exec", "false")
                assert breaker(producer)["state"] != "closed"
                work(producer, "--timeout", "2", *how)
                assert len(lanes(producer)) < 6, how


def test_a_few_runs_after_an_outage_deliver_what_waits_behind_messages_that_cause_errors():
    with Producer() as producer:
        say_bad_then_good(producer)
        assert "failed attempts 50" in work(producer, "--exec", "false").err
        time.sleep(1)  # a run sends only what is due, and the first backoff is up to a second
        for _ in range(4):
            work(producer, "--exec", "grep", "-q", "good")
        assert sorted(lane["aggregate_key"] for lane in lanes(producer)) == sorted(map(str, range(40)))


def test_a_run_ends_during_an_outage_although_new_messages_keep_coming():
    with Producer() as producer:
        def fail_and_enqueue(peer, number):
            producer.say(key=f"new{number}")
            time.sleep(0.2)
            return reply(500)(peer, number)
        for key in range(6):
            producer.say(key=str(key))
        with Receiver(fail_and_enqueue) as receiver:
            producer.work(receiver.url, "--timeout", "1", "--lease", "7")
        assert {lane["held"] for lane in lanes(producer)} == {"BREAKER_OPEN"}


def test_retry_after_binds_a_second_worker():
    with Producer() as producer, Receiver(reply(429, "Retry-After: 600")) as receiver:
        producer.say()
        producer.work(receiver.url)
        for key in range(8):
            producer.say(key=str(key))
        producer.work(receiver.url)
        assert len(receiver.requests) == 1 and breaker(producer)["retry_at"] is not None


def test_a_probe_reaches_a_running_worker_that_was_told_to_wait():
    back = threading.Event()
    with Producer() as producer, Receiver(lambda peer, n: (reply(204) if back.is_set() else reply(503, "Retry-After: 3000"))(peer, n)) as receiver:
        assert "nothing to probe" in outbox(producer, "probe", "--destination", "shop").out
        producer.say()
        producer.say()
        with contextlib.ExitStack() as stack:
            worker = producer.start("worker", "run", *STORE, "--destination", "shop", "--webhook", receiver.url, "--allow-network", "127.0.0.1",
                                    stderr="worker.log")
            stack.callback(worker.communicate, timeout=60)
            stack.callback(worker.terminate)
            wait_until(lambda: lanes(producer)[0]["status"] == "Failed", seconds=120)
            back.set()
            assert "probe it now" in outbox(producer, "probe", "--destination", "shop").out
            wait_until(lambda: lanes(producer) == [], seconds=120)
        assert len(receiver.requests) == 3


def test_messages_for_the_log_are_held_while_its_database_is_down_and_then_drain_in_order():
    def say(name):
        with contextlib.closing(sqlite3.connect(producer.path / "app.db", isolation_level="IMMEDIATE", timeout=60)) as db, db:
            db.execute("INSERT INTO billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, "
                       "correlation_id) VALUES ('acme', 'pedido', '1', 'pedido.criado', '1.0.0', ?, 'loja', ?)", (json.dumps({"pedido": name}), CORRELATION))

    def probe_until(condition):
        wait_until(lambda: outbox(producer, "probe", "--destination", "shop").status == 0 and condition(), seconds=120)

    with Database(migrated=True) as database, PostgresStore(database.url) as log, Producer() as producer, contextlib.ExitStack() as stack:
        worker = producer.start("worker", "run", *STORE, "--destination", "shop", "--bus", "--log", database.url, "--attempts", "6", stderr="worker.log")
        stack.callback(worker.communicate, timeout=60)
        stack.callback(worker.terminate)
        say("before")
        wait_until(lambda: lanes(producer) == [], seconds=120)
        query_patiently(f"ALTER DATABASE {database.name} ALLOW_CONNECTIONS false")
        query_patiently(f"SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE datname = '{database.name}'")
        say("first")
        say("second")
        probe_until(lambda: breaker(producer)["failures"] > 6 or lanes(producer)[0]["status"] == "DeadLettered")
        lane, = lanes(producer)
        assert lane["status"] != "DeadLettered" and lane["attempts"] < 6 and breaker(producer)["state"] == "open", lane
        query_patiently(f"ALTER DATABASE {database.name} ALLOW_CONNECTIONS true")
        probe_until(lambda: lanes(producer) == [])
        assert [event["payload"]["pedido"] for event in parsed(log.run("events", "replay").out)] == ["before", "first", "second"]
        wait_until(lambda: breaker(producer)["state"] == "closed", seconds=120)


def test_removing_a_route_warns_and_its_messages_can_be_discarded():
    with Producer() as producer:
        for key in ("1", "1", "2"):
            producer.say(key=key)
        removed = outbox(producer, "route", "--remove", "*", "shop")
        assert removed.status == 0 and "warning: 2 lanes" in removed.err, removed
        assert [lane["held"] for lane in lanes(producer)] == ["ROUTE_REMOVED"] * 2
        words = ("--destination", "shop", "--reason", "the shop closed")
        assert json.loads(outbox(producer, "discard", lanes(producer)[0]["message_id"], *words, "--dry-run", "--json").out)["would"]
        for changed in (2, 1):
            assert f"{changed} changed" in outbox(producer, "discard", *words, "--code", "ROUTE_REMOVED", "--yes").out
        assert lanes(producer) == []


def test_a_payload_on_a_programs_standard_error_is_masked():
    with Producer() as producer:
        producer.say(payload=json.dumps({"cpf": "123.456.789-09", "nome": "Conceição Albuquerque"}))
        log = work(producer, "--exec", "sh", "-c", "printf 'rejected Conceição: ' >&2; sed 's/.*\"payload\"://' >&2; exit 1").err
        lane, = lanes(producer)
        assert lane["error_text"] == breaker(producer)["error_text"] and lane["error_text"].startswith("exit status 1; the error text is hidden"), lane
        for text in (log, outbox(producer, "show", lane["message_id"], "--errors", "--reason", "why").out.partition("\n")[2]):
            assert "rejected […]" in text and not any(word in text for word in ("456", "Concei", "Albuquerque")), text


if __name__ == "__main__":
    tap.run(globals())
