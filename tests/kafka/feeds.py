"""What a handler may expect of every feed: the log, reprocessed dead letters and Kafka.

`feeds.py TRILHA KAFKA_MEMBER` runs the first two, which need no broker; test_kafka.py runs the third."""
import contextlib
import itertools
import sys

from cluster import SCHEMA, TYPE, Service, Topic, tap, until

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


def a_time_limit_makes_a_dead_letter(feed):
    with consuming(feed, False, ["HANG", "last"], "plain", "0", HANDLER_LIMIT_MS="1000") as s:
        until(lambda: "last" in effects(s), s.log)
        assert "HANDLER_TIMED_OUT" in open_letters(s)["HANG"]


def cases(*feeds):
    checks = (the_transaction_decides, a_running_call_is_shown, a_time_limit_makes_a_dead_letter)
    return {f"test_{check.__name__}_on_{feed}": lambda check=check, feed=feed: check(feed) for feed in feeds for check in checks}


if __name__ == "__main__":
    tap.run(cases("log", "reprocess"))
