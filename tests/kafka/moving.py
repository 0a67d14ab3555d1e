"""`trilha consumers move` on partitions."""
import datetime
import json

from cluster import Service, Topic, consume, until

ONCE = consume("--from", "start", "--once")


def move(topic, where, *words):
    return ("consumers", "move", "--colony", "stock", "--type", f"kafka:{topic.name}{where}", *words)


def test_a_running_consumer_follows_an_audited_move_to_an_offset_a_time_or_an_end():
    for postgres in (False, True):
        topic = Topic(2)
        with Service(topic.settings(consume={}), postgres) as s:
            for name in "ABC":
                topic.write({"pedido": name})
            topic.write({"pedido": "other"}, partition=1)
            at_c = datetime.datetime.fromtimestamp(max(row["ts"] for row in topic.records() if row["partition"] == 0) / 1000, datetime.timezone.utc)
            consumer = s.spawn(*consume("--from", "start"))

            def caught_up(orders, s=s):
                until(lambda: [name for name in s.orders() if name != "other"] == list(orders)
                      and all(row["lag_records"] == 0 for row in s.rows("kafka", "lag")), lambda: f"{s.orders()} {s.log()}")
            caught_up("ABC")
            preview, = s.rows(*move(topic, "/0", "--after", "1", "--dry-run"))
            assert [preview[name] for name in ("previous_sequence", "last_sequence", "skipped", "repeated")] == ["3", "1", 0, 2]
            s.ok(*move(topic, "/0", "--after", "1", "--reason", "it's a replay"))
            caught_up("ABCBC")
            moved = s.rows(*move(topic, "", "--after", at_c.isoformat(timespec="milliseconds"), "--reason", "by time"))
            assert [row["last_sequence"] for row in moved] == ["2", "0"]
            caught_up("ABCBCC")
            s.stop(consumer)
            topic.write({"pedido": "skipped"})
            assert [row["skipped"] for row in s.rows(*move(topic, "", "--after", "end", "--reason", "skip"))] == [1, 0]
            topic.write({"pedido": "D"})
            s.ok(*ONCE)
            assert "skipped" not in s.orders() and s.orders()[-1] == "D"
            trail = [json.loads(row[0]) for row in s.sql("SELECT CAST(metadata AS text) FROM core.audit_log WHERE action = 'trilha.consumer.repositioned'")]
            assert len(trail) == 5 and {"tipo": f"kafka:{topic.name}/0", "grupo": "", "previous_sequence": "3", "last_sequence": "1", "to": "1",
                                        "reason": "it's a replay"} in trail, trail


def test_a_move_that_names_no_single_position_is_refused_and_changes_nothing():
    topic = Topic(1)
    with Service(topic.settings(consume={})) as s:
        topic.write({"pedido": "A"})
        for group in ("one", "two"):
            s.ok(*consume("--from", "start", "--once", "--group", group))
        for where, after, more, words in (("/0", "start", (), "--group"), ("/0", "2", ("--group", "one"), "from 0 to 1"),
                                          ("", "0", ("--group", "one"), "one partition"), ("/1", "start", ("--group", "one"), "partitions 0 to 0"),
                                          ("/x", "start", (), "kafka:TOPIC/PARTITION"), ("/0", "2026-06-15T10:30:00", (), "offset is missing"),
                                          ("/0", "start", ("--group", "three"), "never consumed")):
            refused = s.run(*move(topic, where, "--after", after, "--reason", "test", *more))
            assert refused.status != 0 and words in refused.err, refused
        s.ok(*move(topic, "/0", "--after", "start", "--reason", "test", "--group", "two"))
        assert [(row["grupo"], row["offset"]) for row in s.rows("kafka", "lag")] == [("one", "1"), ("two", "0")]


def test_a_partition_that_was_never_read_can_be_moved():
    for postgres in (False, True):
        topic = Topic(1)
        with Service(topic.settings(consume={}), postgres) as s:
            s.ok(*ONCE)
            topic.grow(2)
            for name in ("skipped", "A"):
                topic.write({"pedido": name}, partition=1)
            s.ok(*move(topic, "/1", "--after", "1", "--reason", "skip"))
            s.ok(*ONCE)
            assert s.orders() == ["A"]
