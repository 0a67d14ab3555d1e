"""Retries in place, on every feed that has them.

`retrying.py TRILHA KAFKA_MEMBER` runs them on the log, which needs no broker; test_kafka.py runs them on Kafka."""
import collections
import contextlib
import json
import re
import sys

from cluster import SCHEMA, TYPE, Service, Topic, until
from feeds import effects, open_letters
from support import tap

FOREVER, AN_HOUR = 0xffffffff, 3600000


@contextlib.contextmanager
def backlog(feed, postgres, orders, partitions=1):
    """Yields a service with the orders in its feed, and a handler's dependency that is down."""
    settings = Topic(partitions).settings(consume={}, forward={"types": [TYPE]}) if feed == "kafka" else None
    with Service(settings, postgres, SCHEMA) as s:
        s.create_effects()
        s.publish(orders, keys=30)
        if feed == "kafka":
            s.ok("kafka", "forward", "--once")
        s.write("down", "")
        yield s


def start(s, attempts, delay_ms, batch="0"):
    return s.member(sys.argv[2], "atomic", batch, RETRY_ATTEMPTS=str(attempts), RETRY_DELAY_MS=str(delay_ms), DOWN=str(s.path / "down"))


def listed(s):
    return s.rows("consumers", "list", "--colony", "stock")


def await_retries(s, count):
    until(lambda: s.log().count("event.retry_scheduled") >= count and any(row["state"] == "retrying" for row in listed(s)), s.log)


def an_outage_makes_no_dead_letter_and_keeps_the_order(feed):
    orders = [str(n) for n in range(20)]
    for postgres, batch in ((False, "0"), (True, "7")):
        with backlog(feed, postgres, orders) as s:
            start(s, FOREVER, 20, batch)
            await_retries(s, 4)
            row, = listed(s)
            assert row["retry_sequence"] == "1" and row["retry_failures"] >= 3, row
            assert '"state":"retrying"' in s.run("status", "--json").out and "has been retrying event 1 " in s.run("doctor").out
            (s.path / "down").unlink()
            until(lambda: orders[-1] in effects(s), s.log)
            assert effects(s) == orders and not s.sql("SELECT id FROM core.dead_letter_queue"), s.log()
            assert "retry_failures" not in listed(s)[0] and "consumer.retrying" not in s.log(), s.log()


def the_limit_or_a_permanent_failure_makes_the_dead_letter(feed):
    orders = ["a", "FAIL", "REJECT", "ROLLBACK", "REGRET", "FORGET", "last"]
    for postgres, batch in ((True, "0"), (False, "3")):
        with backlog(feed, postgres, orders) as s:
            (s.path / "down").unlink()
            start(s, 3, 1, batch)
            until(lambda: "last" in effects(s), s.log)
            assert effects(s) == ["a", "REGRET", "last"] and open_letters(s).keys() == {"FAIL", "REJECT", "ROLLBACK", "FORGET"}, s.log()
            retried = re.findall(r"event.retry_scheduled.* sequence_number=(\d+) attempt=(\d+)", s.log())
            assert retried == [("2", "1"), ("2", "2"), ("4", "1"), ("4", "2")], retried


def a_consumer_that_waits_stops_and_pauses_and_leaves_its_event(feed):
    with backlog(feed, True, ["a", "b"]) as s:
        waiting = start(s, 2, AN_HOUR)
        await_retries(s, 1)
        s.ok("consumers", "pause", "--colony", "stock", "--reason", "test")
        until(lambda: listed(s)[0]["state"] == "paused", s.log)
        s.ok("consumers", "resume", "--colony", "stock", "--reason", "test")
        await_retries(s, 2)
        s.stop(waiting)
        assert "retry_failures" not in listed(s)[0]
        (s.path / "down").unlink()
        start(s, 2, AN_HOUR)
        until(lambda: effects(s) == ["a", "b"], s.log)
        assert not s.sql("SELECT id FROM core.dead_letter_queue")


def test_a_consumer_that_is_killed_while_it_waits_did_not_die_of_its_event():
    for postgres, expire in ((False, "boot_us = 0"), (True, "expires_at = '-infinity'")):
        with backlog("log", postgres, ["a"]) as s:
            for round_number in range(1, 5):
                process = start(s, 2, AN_HOUR)
                await_retries(s, round_number)
                until(lambda first=round_number == 1: first or s.sql("SELECT suspect_attempt FROM core.consumer_lease") == [("1",)], s.log)
                process.kill()
                process.wait()
                s.sql(f"UPDATE core.consumer_lease SET {expire}")
            assert re.findall(r"event.retry_scheduled.* attempt=(\d+)", s.log()) == ["1", "2", "2", "2"], s.log()


def test_a_cursor_that_is_moved_ends_the_wait():
    with backlog("log", False, ["FAIL", "b"]) as s:
        (s.path / "down").unlink()
        start(s, 2, AN_HOUR)
        await_retries(s, 1)
        s.ok("consumers", "repair", "--colony", "stock", "--type", TYPE, "--after", "1", "--reason", "test")
        until(lambda: effects(s) == ["b"], s.log)
        assert not s.sql("SELECT id FROM core.dead_letter_queue")


def a_member_that_waits_takes_part_in_rebalances_and_skips_nothing():
    orders = [str(n) for n in range(2600)]  # more than a member holds
    with backlog("kafka", False, orders, partitions=3) as s:
        start(s, FOREVER, 200, "500")
        await_retries(s, 2)
        start(s, FOREVER, 200, "500")
        until(lambda: len({row["holder"] for row in listed(s) if row["state"] == "retrying"}) == 2, lambda: json.dumps(listed(s)))
        (s.path / "down").unlink()
        until(lambda: len(s.sql("SELECT id FROM effect")) >= len(orders), s.log)
        numbers = collections.defaultdict(list)
        for key, n in s.sql("SELECT aggregate, n FROM effect ORDER BY id"):
            numbers[key].append(int(n))
        assert all(seen == list(range(1, len(seen) + 1)) for seen in numbers.values()) and sum(map(len, numbers.values())) == len(orders)


def cases(feed):
    checks = (an_outage_makes_no_dead_letter_and_keeps_the_order, the_limit_or_a_permanent_failure_makes_the_dead_letter,
              a_consumer_that_waits_stops_and_pauses_and_leaves_its_event)
    found = {f"test_{check.__name__}_on_{feed}": lambda check=check: check(feed) for check in checks}
    own = a_member_that_waits_takes_part_in_rebalances_and_skips_nothing
    return {**found, **({f"test_{own.__name__}": own} if feed == "kafka" else globals())}


if __name__ == "__main__":
    tap.run(cases("log"))
