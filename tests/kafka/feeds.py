"""What a handler may expect of every feed: the log, reprocessed dead letters and Kafka.

`feeds.py TRILHA KAFKA_MEMBER` runs the first two, which need no broker; test_kafka.py runs the third."""
import contextlib
import itertools
import json
import sys

from cluster import SCHEMA, TYPE, Service, Topic, consume, until
from support import tap

PAID = "pedido.pago"
OUTCOMES = "SELECT CAST(e.payload AS text), d.status, d.mensagem_erro FROM core.dead_letter_queue d JOIN core.event_log e USING (event_id)"


@contextlib.contextmanager
def consuming(feed, postgres, orders, *words, **env):
    """Yields a service whose consumer gets the orders from the feed."""
    settings = Topic(1).settings(consume={}, forward={"types": [TYPE]}) if feed == "kafka" else None
    with Service(settings, postgres, SCHEMA) as s:
        s.create_effects()
        s.publish(orders)
        if feed == "kafka":
            s.ok("kafka", "forward", "--once")
        s.member(sys.argv[2], *words, **env, **({"FAIL_FIRST": "1"} if feed == "reprocess" else {}))
        if feed == "reprocess":
            until(lambda: len(s.sql(OUTCOMES)) == len(orders), s.log)
            s.spawn("dlq", "reprocess", "--colony", "stock")
        yield s


def effects(s):
    rows = s.sql("SELECT CAST(e.payload AS text) FROM effect f JOIN core.event_log e ON CAST(e.event_id AS text) = f.event_id ORDER BY f.id")
    return [payload.split('"')[3] for payload, in rows]


def open_letters(s):
    return {payload.split('"')[3]: reason for payload, status, reason in s.sql(OUTCOMES) if status != "resolved"}


def the_transaction_decides(feed):
    failures = {"ROLLBACK": "was not committed", "ABORT": "was not committed", "FAIL": "refused", "FORGET": "declares atomic"}
    orders = ["a", "ROLLBACK", "b", "REGRET", "c", "d", "ABORT", "FAIL", "e", "FORGET", "last"]
    for postgres, batch in itertools.product((False, True), ("0", "3")):
        with consuming(feed, postgres, orders, "atomic", batch) as s:
            until(lambda: "last" in effects(s), s.log)
            assert effects(s) == [order for order in orders if order not in failures], s.log()
            letters = open_letters(s)
            assert letters.keys() == failures.keys() and all(failures[order] in letters[order] for order in failures), letters
            assert "consumer.retrying" not in s.log(), s.log()


def a_running_call_is_shown(feed):
    for postgres in (False, True):
        with consuming(feed, postgres, ["a", "HANG"], "plain", "0") as s:
            def running():
                return [row for row in s.rows("consumers", "list", "--colony", "stock") if row.get("running_seconds")]
            until(running, s.log)
            assert [(row["running_sequence"], row["state"] == "subscription") for row in running()] == [("2", False)]
            where = ("kafka", s.settings["topics"][0]["name"], 0) if feed == "kafka" else ("log", None, None)
            assert [(row["feed"], row["topic"], row["partition"]) for row in running()] == [where]


def a_time_limit_makes_a_dead_letter(feed):
    with consuming(feed, False, ["HANG", "last"], "plain", "0", HANDLER_LIMIT_MS="1000") as s:
        until(lambda: "last" in effects(s), s.log)
        assert "HANDLER_TIMED_OUT" in open_letters(s)["HANG"]


@contextlib.contextmanager
def two_types(feed, postgres):
    """Yields a service, and a function that publishes one order of each type."""
    settings = Topic(2).settings(consume={"deduplicate_s": 0}, forward={"types": [TYPE, PAID]}) if feed == "kafka" else None
    with Service(settings, postgres, SCHEMA) as s:
        s.write("paid.json", json.dumps({"tipo": PAID, "versao": "1.0.0", "schema": SCHEMA}))
        s.ok("registry", "apply", "paid.json")

        def publish(number):
            s.publish([f"created{number}"], first=2 * number)
            s.publish([f"paid{number}"], first=2 * number + 1, tipo=PAID)
            if feed == "kafka":
                s.ok("kafka", "forward", "--once")
        yield s, publish


def a_type_is_added_from_the_start_and_waits_while_it_is_dropped(feed):
    for postgres in (False, True):
        with two_types(feed, postgres) as (s, publish):
            both = ("--type", PAID)
            for number, (types, expected) in enumerate((((), ["created0"]), (both, ["created1", "paid0", "paid1"]), ((), ["created2"]),
                                                        (both, ["created3", "paid2", "paid3"]))):
                before = len(s.orders())
                publish(number)
                s.ok(*consume("--from", "start", "--once", *types))
                assert sorted(s.orders()[before:]) == expected, s.orders()


def a_rolling_deploy_adds_a_type_from_now_and_its_rollback_loses_none(feed):
    with two_types(feed, True) as (s, publish):
        def wait_for(*orders):
            until(lambda: set(orders) <= set(s.orders()), s.log)
        publish(0)
        old = s.spawn(*consume("--from", "start", "--lease", "3"))
        wait_for("created0")
        new = s.spawn(*consume("--type", PAID, "--lease", "3"))
        until(lambda: "standing_by" in s.log(), s.log)
        publish(1)
        s.stop(old)
        wait_for("created1", "paid1")
        old = s.spawn(*consume("--lease", "3"))
        s.stop(new)
        publish(2)
        wait_for("created2")
        s.stop(old)
        s.ok(*consume("--type", PAID, "--once"))
        assert sorted(s.orders()) == ["created0", "created1", "created2", "paid1", "paid2"]


def a_program_that_cannot_start_after_a_crash_uses_no_attempt(feed):
    for more in ((), ("--concurrency", "2", "--order-by", "tenant_id")):
        with two_types(feed, False) as (s, publish):
            def run(script, *lease, more=more):
                s.write("handle", script)
                (s.path / "handle").chmod(0o755)
                return s.run("consume", "--colony", "stock", "--type", TYPE, "--from", "start", "--once", *lease, *more, "--each", "--exec", "./handle")
            publish(0)
            for _ in range(2):
                assert run("#!/bin/sh\nkill -9 $PPID\n", "--lease", "3").status == -9
            for _ in range(5):
                assert "cannot run ./handle" in (outcome := run("#!/bin/sh\r\n")).err, outcome
            assert run("#!/bin/sh\ncat >got\n").status == 0 and "created0" in (s.path / "got").read_text() and not s.sql(OUTCOMES)


def cases(*feeds):
    checks = (the_transaction_decides, a_running_call_is_shown, a_time_limit_makes_a_dead_letter)
    of_positions = (a_type_is_added_from_the_start_and_waits_while_it_is_dropped, a_rolling_deploy_adds_a_type_from_now_and_its_rollback_loses_none,
                    a_program_that_cannot_start_after_a_crash_uses_no_attempt)
    return {f"test_{check.__name__}_on_{feed}": lambda check=check, feed=feed: check(feed)
            for feed in feeds for check in checks + (() if feed == "reprocess" else of_positions)}


if __name__ == "__main__":
    tap.run(cases("log", "reprocess"))
