"""Several events at once, in order per key, on every feed that has that.

`concurrency.py TRILHA KAFKA_MEMBER` runs them on the log, which needs no broker; test_kafka.py runs them on Kafka."""
import collections
import contextlib
import json
import sys

from cluster import SCHEMA, TYPE, Service, Topic, consume, until
from feeds import effects, open_letters
from pending import register, send
from support import pair, tap

# As cluster.HANDLER, but it records only successes. SLOW waits for the file `go`, and MEET until four copies of the program have such an event.
HANDLER = """
import glob, json, os, sys, time
for line in sys.stdin:
    event = json.loads(line)
    if "MEET" in line:
        open(f"met{os.getpid()}", "w").close()
    while ("SLOW" in line and not os.path.exists("go")) or ("MEET" in line and len(glob.glob("met*")) < 4):
        time.sleep(0.01)
    fails = "FAIL" in line and not os.path.exists("fixed")
    with open("handled", "a") as out:
        out.write("" if fails else line)
    if "CRASH" in line:
        os.kill(os.getppid(), 9)
    print("error" if fails else "ok", event["sequence_number"], flush=True)
"""
FOUR = ("--from", "start", "--concurrency", "4")
RETRYING = ("--retry-attempts", "1000000", "--retry-delay-ms", "20", "--retry-max-delay-ms", "20")
QUICK_TAKEOVER = ["session.timeout.ms=1000", "heartbeat.interval.ms=200"]


@contextlib.contextmanager
def backlog(feed, postgres, orders, keys, partitions=1, deduplicate=True):
    topic = Topic(partitions) if feed == "kafka" else None
    settings = topic and topic.settings(consume={} if deduplicate else {"deduplicate_s": 0}, forward={"types": [TYPE]}, properties=QUICK_TAKEOVER)
    with Service(settings, postgres, SCHEMA) as s:
        s.write("handler.py", HANDLER)
        s.create_effects()
        s.publish(orders, keys=keys)
        if topic:
            s.ok("kafka", "forward", "--once")
        yield s


def listed(s):
    return s.rows("consumers", "list", "--colony", "stock")


def assert_once_in_order(pairs, total):
    numbers = collections.defaultdict(list)
    for key, n in pairs:
        numbers[key].append(int(n))
    assert all(seen == list(range(1, len(seen) + 1)) for seen in numbers.values()) and sum(map(len, numbers.values())) == total, numbers


def handled_pairs(s):
    return [(event["aggregate_key"], event["aggregate_sequence"]) for event in s.handled()]


def expire_leases(s):
    s.sql("UPDATE core.consumer_lease SET " + ("expires_at = '-infinity'" if s.postgres else "boot_us = 0"))


def a_slow_key_delays_only_itself_and_the_position_waits_for_it(feed):
    orders = ["SLOW", "MEET", "MEET", "MEET", "MEET", *map(str, range(5, 50))]
    with backlog(feed, False, orders, keys=5) as s:
        consumer = s.spawn(*consume("--from", "start", "--concurrency", "5"))
        until(lambda: len(s.orders()) == 40 and listed(s)[0].get("in_flight") == 1, s.log)
        row, = listed(s)
        assert (row["concurrency"], row["oldest_unfinished"], row["last_sequence"]) == (5, "1", "0"), row
        s.write("go", "")
        until(lambda: listed(s)[0]["last_sequence"] == "50", s.log)
        s.stop(consumer)
        assert_once_in_order(handled_pairs(s), len(orders))


def what_is_finished_beyond_a_retry_is_not_repeated_after_a_stop(feed):
    orders = ["FAIL", *map(str, range(1, 30))]
    for postgres, deduplicate, successor in ((False, False, ()), (True, False, FOUR), (True, True, ())):
        with backlog(feed, postgres, orders, keys=3, deduplicate=deduplicate) as s:
            consumer = s.spawn(*consume(*FOUR, *RETRYING))
            until(lambda: len(s.orders()) == 20 and listed(s)[0]["state"] == "retrying", s.log)  # noqa: B023
            s.stop(consumer)
            s.write("fixed", "")
            s.ok(*consume("--once", *successor))
            assert_once_in_order(handled_pairs(s), len(orders))
            assert s.orders()[-10] == "FAIL" and not open_letters(s) and not s.sql("SELECT topic FROM core.kafka_window WHERE failed_calls = 0")


def a_replay_from_the_start_includes_what_was_finished_beyond_the_position(feed):
    orders = ["FAIL", *map(str, range(1, 9))]
    for postgres in (False, True):
        with backlog(feed, postgres, orders, keys=3) as s:
            consumer = s.spawn(*consume(*FOUR, *RETRYING))
            until(lambda: len(s.orders()) == 6, s.log)  # noqa: B023
            s.stop(consumer)
            s.write("fixed", "")
            s.write("handled", "")
            s.ok("consumers", "move", "--colony", "stock", "--type", listed(s)[0]["tipo"], "--after", "start", "--reason", "rebuild")
            if feed == "kafka":
                assert s.run(*consume("--once"), TRILHA_FAULT="kafka.position.before_start=kill").status == -9
                expire_leases(s)
            s.ok(*consume("--once"))
            assert s.orders() == orders, s.orders()


def the_doctor_names_what_waits_behind_a_retry(feed):
    with backlog(feed, False, ["FAIL", "a", "b"], keys=10) as s:
        consumer = s.spawn(*consume(*FOUR, *RETRYING, "--window", "5"))
        until(lambda: "Later events of its key wait" in s.run("doctor").out, s.log)
        s.publish(["c", "d", "e"], keys=10, first=3)
        if feed == "kafka":
            s.ok("kafka", "forward", "--once")
        until(lambda: "The window is full, so all keys wait" in s.run("doctor").out, s.log)
        s.stop(consumer)


def the_transaction_decides_for_each_call(feed):
    failures = {"ROLLBACK": "was not committed", "ABORT": "was not committed", "FAIL": "refused", "FORGET": "declares atomic"}
    orders = ["a", "ROLLBACK", "b", "REGRET", "c", "d", "ABORT", "FAIL", "e", "FORGET", "last"]
    for postgres in (False, True):
        with backlog(feed, postgres, orders, keys=4) as s:
            assert s.member(sys.argv[2], "atomic", "0", "once", CONCURRENCY="4", RETRY_ATTEMPTS="2", RETRY_DELAY_MS="1").wait() == 0, s.log()
            letters = open_letters(s)
            assert sorted(effects(s)) == sorted(set(orders) - failures.keys()) and "consumer.retrying" not in s.log(), s.log()
            assert letters.keys() == failures.keys() and all(failures[order] in letters[order] for order in failures), letters


def a_killed_atomic_consumer_repeats_no_effect(feed):
    orders = ["STALL", *map(str, range(1, 200))]
    for postgres in (False, True):
        with backlog(feed, postgres, orders, keys=10, deduplicate=False) as s:
            member = s.member(sys.argv[2], "atomic", "0", CONCURRENCY="8")
            until(lambda: len(effects(s)) >= 60, s.log)  # noqa: B023
            member.kill()
            member.wait()
            expire_leases(s)
            assert s.member(sys.argv[2], "atomic", "0", "once", CONCURRENCY="8").wait() == 0, s.log()
            assert_once_in_order(s.sql("SELECT aggregate, n FROM effect ORDER BY id"), len(orders))


def only_the_event_that_kills_the_consumer_becomes_a_dead_letter(feed):
    orders = ["a", "b", "CRASH", "c", "d", "e"]
    with backlog(feed, False, orders, keys=6) as s:
        statuses = []
        while 0 not in statuses:
            statuses.append(s.run(*consume(*FOUR, "--once")).status)
            expire_leases(s)
            assert len(statuses) <= 6, statuses
        letters = open_letters(s)
        assert set(s.orders()) == set(orders) and list(letters) == ["CRASH"] and "HANDLER_CRASHED" in letters["CRASH"], letters


def a_dead_letter_is_reprocessed_while_another_key_is_slow(feed):
    with backlog(feed, False, ["SLOW", "FAIL", "b"], keys=3) as s:
        consumer = s.spawn(*consume(*FOUR))
        until(lambda: open_letters(s), s.log)
        s.write("fixed", "")
        s.ok("dlq", "reprocess", "--colony", "stock")
        assert not open_letters(s) and "SLOW" not in s.orders()
        s.write("go", "")
        s.stop(consumer)


def a_slow_reprocessed_event_holds_only_its_key(feed):
    with backlog(feed, False, ["FAIL"], keys=2) as s:
        s.write("handler.py", HANDLER.replace('"SLOW" in line', '"FAIL" in line and os.path.exists("fixed")'))
        consumer = s.spawn(*consume(*FOUR))
        until(lambda: open_letters(s), s.log)
        s.write("fixed", "")
        s.spawn("dlq", "reprocess", "--colony", "stock")
        until(lambda: s.sql("SELECT status FROM core.dead_letter_queue") == [("retrying",)], s.log)
        s.publish(["b", "same key", "c"], keys=2, first=1)
        if feed == "kafka":
            s.ok("kafka", "forward", "--once")
        until(lambda: s.orders() == ["b", "c"], s.log)
        s.write("go", "")
        until(lambda: s.orders()[2:] == ["FAIL", "same key"] and not open_letters(s), s.log)
        s.stop(consumer)


def test_an_event_without_a_key_does_not_run_beside_its_own_reprocessing():
    with backlog("log", False, ["FAIL"], keys=1) as s:
        s.run(*consume(*FOUR, "--once"))
        s.write("fixed", "")
        s.write("handler.py", HANDLER.replace('"SLOW" in line', '"FAIL" in line').replace('"MEET" in line:', "True:"))
        consumer = s.spawn(*consume(*FOUR, "--order-by", "none"))
        until(lambda: list(s.path.glob("met*")), s.log)
        request = s.spawn("dlq", "reprocess", "--colony", "stock")
        until(lambda: s.sql("SELECT id FROM core.reprocess_request WHERE token IS NOT NULL"), s.log)
        s.publish(["other"], first=1)  # the consumer reads it only after it has dealt with the request
        until(lambda: s.orders() == ["other"], s.log)
        s.write("go", "")
        request.wait()
        s.stop(consumer)
        assert s.orders() == ["other", "FAIL"] and not open_letters(s), s.orders()


def test_a_cursor_that_is_deleted_or_set_back_by_hand_replays_what_was_finished_ahead():
    orders = ["FAIL", "a", "b"]
    set_back = "UPDATE core.cursor_anchor SET last_sequence = 1"  # the consumer had moved its cursor there, and was killed before the next checkpoint
    for postgres in (False, True):
        cursors = "stock.consumer_offset" if postgres else "stock_consumer_offset"
        for statement in (f"DELETE FROM {cursors}", set_back):
            with backlog("log", postgres, orders, keys=3) as s:
                consumer = s.spawn(*consume(*FOUR, *RETRYING))
                until(lambda: len(s.orders()) == 2, s.log)  # noqa: B023
                s.stop(consumer)
                s.write("fixed", "")
                s.write("handled", "")
                s.sql(statement)
                s.ok(*consume("--once", "--from", "start"))
                assert s.orders() == orders, (statement, s.orders())


def test_a_page_that_is_cut_by_its_size_skips_nothing():
    orders = [str(n) * 900_000 for n in range(7)]
    for postgres in (False, True):
        with backlog("log", postgres, orders, keys=1) as s:
            s.ok(*consume(*FOUR, "--once"))
            assert [(order[0], len(order)) for order in s.orders()] == [(order[0], len(order)) for order in orders]


def test_a_payload_without_the_key_is_logged_once():
    with backlog("log", False, ["a", "b"], keys=2) as s:
        assert s.ok(*consume(*FOUR, "--once", "--order-by", "/pedidos")).err.count("consumer.order_key_missing") == 1


def test_the_command_line_refuses_options_that_contradict_each_other():
    with Service(None) as s:
        for words, cause in ((("--window", "5"), "needs --concurrency"), (("--order-by", "none"), "needs --concurrency"), (("--concurrency", "1025"), "1024"),
                             (("--concurrency", "0"), "concurrency"), ((*FOUR, "--batch", "2"), "batch"), ((*FOUR, "--window", "3"), "at least"),
                             ((*FOUR, "--order-by", "pedido"), "JSON Pointer"), ((*FOUR, "--order-by", "/a~b"), "JSON Pointer")):
            refused = s.run(*consume(*words))
            assert refused.status == 2 and cause in refused.err, refused


# Only on Kafka.


def a_full_window_stops_reading_and_skips_nothing():
    orders = ["SLOW", *map(str, range(1, 4500))]  # each partition is fetched whole, and a member holds 2,000 records
    with backlog("kafka", False, orders, keys=30, partitions=3) as s:
        consumer = s.spawn(*consume(*FOUR, "--window", "50"))
        until(lambda: any(row.get("window_used") == 50 and row.get("oldest_unfinished_seconds", 0) >= 2 for row in listed(s)), s.log)
        s.write("go", "")
        until(lambda: all(row["lag_events"] == 0 for row in listed(s)), s.log)
        s.stop(consumer)
        assert_once_in_order(handled_pairs(s), len(orders))


def members_that_join_and_leave_repeat_nothing():
    orders = ["FAIL", *map(str, range(1, 300))]
    with backlog("kafka", True, orders, keys=30, partitions=3) as s:
        first = s.spawn(*consume(*FOUR, *RETRYING))
        until(lambda: len(s.orders()) == 290, s.log)
        second = s.spawn(*consume(*FOUR, *RETRYING))
        until(lambda: len({row["holder"] for row in listed(s)} - {None}) == 2, s.log)
        s.stop(first)
        s.write("fixed", "")
        until(lambda: all(row["lag_events"] == 0 for row in listed(s)), s.log)
        s.stop(second)
        assert_once_in_order(handled_pairs(s), len(orders))


def a_repeat_of_a_running_record_is_dropped_and_a_move_back_delivers_again():
    topic = Topic(2)
    with Service(topic.settings(consume={}), True) as s:
        s.create_effects()
        first = topic.write({"pedido": "a"})
        topic.write({"pedido": "a"}, partition=1, id=first)
        topic.write({"pedido": "REGRET"})
        for count in (2, 4):
            assert s.member(sys.argv[2], "atomic", "0", "once", CONCURRENCY="4").wait() == 0, s.log()
            assert len(s.sql("SELECT id FROM effect")) == count and not s.sql("SELECT id FROM core.dead_letter_queue"), s.log()
            s.ok("consumers", "move", "--colony", "stock", "--type", f"kafka:{topic.name}/0", "--after", "start", "--reason", "test")


def a_commit_that_a_failover_lost_is_delivered_again():
    with backlog("kafka", True, ["a", "b", "FAIL", "c"], keys=4) as s:
        s.sql("CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN ASSERT NEW.aggregate <> ''k0''; RETURN NEW; END';"
              "CREATE TRIGGER hold BEFORE INSERT ON effect FOR EACH ROW EXECUTE FUNCTION hold()")
        s.member(sys.argv[2], "atomic", "0", CONCURRENCY="4", RETRY_ATTEMPTS="1000000", RETRY_DELAY_MS="20")
        until(lambda: sorted(effects(s)) == ["b", "c"] and listed(s)[0]["state"] == "retrying", s.log)
        s.sql("DELETE FROM effect; DELETE FROM core.kafka_inbox; DELETE FROM core.kafka_window WHERE finished; DROP TRIGGER hold ON effect")
        until(lambda: sorted(effects(s)) == ["a", "b", "c"], s.log)


def is_waiting(s, event_id):
    """Then the call before it is settled. A commit that is lost sooner counts as a rollback, and makes a dead letter."""
    return (s.path / f"go.{event_id}").exists()


def a_failover_loses_no_dead_letter_and_keeps_the_order_of_a_key():
    topic = Topic(1)
    with pair.CLEANUP:
        servers = pair.Pair()
        with Service(topic.settings(consume={"colonies": ["stock", "mail"]}, properties=QUICK_TAKEOVER), servers.both()) as s:
            def write(key, order):
                return topic.write({"pedido": order}, subject=key)

            def applied():
                return [event_id for event_id, in s.sql("SELECT event_id FROM effect ORDER BY id")]

            def colonies_with_dead_letter():
                return s.sql("SELECT colonia FROM core.dead_letter_queue ORDER BY 1")

            s.write("handler.py", HANDLER)
            s.create_effects()
            ready = write("k", "ready")
            s.member(sys.argv[2], "atomic", "0", CONCURRENCY="4", GO=str(s.path / "go"))
            s.spawn(*(word.replace("stock", "mail") for word in consume(*FOUR)))
            until(lambda: s.sql("SELECT next_offset FROM core.kafka_position") == [("1",), ("1",)], s.log)
            servers.cut_standby()
            holds_position, lost, follows, _ = write("other", "SLOW"), write("k", "lost"), write("k", "SLOW"), write("third", "FAIL")
            until(lambda: lost in applied() and is_waiting(s, follows) and len(colonies_with_dead_letter()) == 2, s.log)
            servers.fail_over()
            s.write("go", "")
            until(lambda: s.sql("SELECT next_offset FROM core.kafka_position") == [("5",), ("5",)], s.log)
            assert colonies_with_dead_letter() == [("mail",), ("stock",)], s.log()
            assert [each for each in applied() if each != holds_position] == [ready, lost, follows] and len(applied()) == 4, s.log()


def a_lost_position_makes_no_dead_letter_without_concurrency():
    topic = Topic(1)
    with Service(topic.settings(consume={}), True) as s:
        s.create_effects()
        ids = [topic.write({"pedido": order}) for order in ("lost", "SLOW")]
        s.member(sys.argv[2], "atomic", "0", GO=str(s.path / "go"))
        until(lambda: s.sql("SELECT 1 FROM effect") and is_waiting(s, ids[1]), s.log)
        s.sql("DELETE FROM effect; DELETE FROM core.kafka_inbox; UPDATE core.kafka_position SET next_offset = 0")
        s.write("go", "")
        until(lambda: s.sql("SELECT next_offset FROM core.kafka_position") == [("2",)], s.log)
        assert s.sql("SELECT event_id FROM effect ORDER BY id") == [(each,) for each in ids] and not s.sql("SELECT id FROM core.dead_letter_queue"), s.log()


def a_replay_includes_a_type_that_was_ahead_of_the_position():
    topic = Topic(1)
    with Service(topic.settings(consume={})) as s:
        s.write("handler.py", HANDLER)
        s.ok(*consume("--type", "pedido.pago", "--from", "start", "--once"))
        topic.write({"pedido": "FAIL"}, type="pedido.pago")
        topic.write({"pedido": "a"})
        s.ok(*consume("--once"))
        consumer = s.spawn(*consume("--type", "pedido.pago", *RETRYING))
        until(lambda: any(row["state"] == "retrying" for row in listed(s)), s.log)
        s.stop(consumer)
        s.write("fixed", "")
        s.ok("consumers", "move", "--colony", "stock", "--type", f"kafka:{topic.name}/0", "--after", "start", "--reason", "rebuild")
        s.ok(*consume("--type", "pedido.pago", "--once"))
        assert s.orders() == ["a", "FAIL", "a"], s.orders()


def records_that_wait_for_their_version_keep_their_order():
    topic = Topic(1)
    with Service(topic.settings(consume={}), False, SCHEMA) as s:
        send(topic, ("a", "1.0.0", "a1"), ("a", "1.1.0", "a2"), ("a", "1.0.0", "a3"), ("b", "1.0.0", "b1"))
        consumer = s.spawn(*consume(*FOUR))
        until(lambda: sorted(s.orders()) == ["a1", "b1"], s.log)
        register(s, "1.1.0")
        send(topic, ("a", "1.0.0", "a4"))
        until(lambda: s.orders()[2:] == ["a2", "a3", "a4"], lambda: json.dumps(s.orders()))
        s.stop(consumer)


def cases(feed):
    checks = (a_slow_key_delays_only_itself_and_the_position_waits_for_it, what_is_finished_beyond_a_retry_is_not_repeated_after_a_stop,
              a_replay_from_the_start_includes_what_was_finished_beyond_the_position, the_doctor_names_what_waits_behind_a_retry,
              the_transaction_decides_for_each_call, a_killed_atomic_consumer_repeats_no_effect,
              only_the_event_that_kills_the_consumer_becomes_a_dead_letter, a_dead_letter_is_reprocessed_while_another_key_is_slow,
              a_slow_reprocessed_event_holds_only_its_key)
    own = (a_full_window_stops_reading_and_skips_nothing, members_that_join_and_leave_repeat_nothing,
           a_repeat_of_a_running_record_is_dropped_and_a_move_back_delivers_again, a_commit_that_a_failover_lost_is_delivered_again,
           a_failover_loses_no_dead_letter_and_keeps_the_order_of_a_key, a_lost_position_makes_no_dead_letter_without_concurrency,
           a_replay_includes_a_type_that_was_ahead_of_the_position, records_that_wait_for_their_version_keep_their_order)
    found = {f"test_{check.__name__}_on_{feed}": lambda check=check: check(feed) for check in checks}
    return {**found, **({f"test_{check.__name__}": check for check in own} if feed == "kafka" else globals())}


if __name__ == "__main__":
    tap.run(cases("log"))
