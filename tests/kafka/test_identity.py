"""Topics, events and positions that have the name of another one: test_identity.py TRILHA."""
import contextlib
import json
import signal
import threading
import time
import uuid

from cluster import SCHEMA, TYPE, Service, Topic, consume, on_both_stores, run, until
from deploys import Shop
from kafka.wire import OFFSET_COMMIT, OFFSET_FETCH, batch_of_one
from positions import ONCE, SHORT_SESSION, forget_group, names, pass_running_stop, pass_stop, problems, recreate, stored, suspended, write
from produce_proxy import ProduceProxy
from support.program import TIMEOUT_S

AHEAD_S = 1800  # a producer's clock; Kafka 4 refuses more than an hour


def write_keyed(topic, key, order, kind=TYPE, ahead_s=0):
    event = {"specversion": "1.0", "id": order, "source": "kcat", "type": kind, "payloadstate": "redigido", "data": {"pedido": order}}
    topic.write_batch(batch_of_one(key, json.dumps(event), {"content-type": "application/cloudevents+json"}, int((time.time() + ahead_s) * 1000)))


def compact_eagerly(topic):
    for name, value in (("cleanup.policy", "compact"), ("min.cleanable.dirty.ratio", 0.0), ("max.compaction.lag.ms", 100)):
        topic.configure(name, value)


def await_compaction(topic, offset):
    """A broker compacts only closed segments, and closes one at a write whose timestamp is later than its first."""
    def is_gone():
        write_keyed(topic, "filler", "filler", "pedido.outro", AHEAD_S)
        return offset not in [row["offset"] for row in topic.records()]
    until(is_gone, "the compaction")


def write_abc(topic, prefix, ahead_s=0):
    for key in "abc":
        write_keyed(topic, key, prefix + key, ahead_s=ahead_s)
    return [prefix + key for key in "abc"]


def recreate_without_offset_2(topic, s):
    recreate(topic, s)
    compact_eagerly(topic)
    orders = write_abc(topic, "new")
    write_keyed(topic, "c", "last")
    await_compaction(topic, 2)
    return [*orders[:2], "last"]


def handle_old_records(topic, s, ahead_s=0):
    """The second run leaves both anchors at offset 2."""
    orders = write_abc(topic, "old", ahead_s)
    s.ok(*ONCE)
    s.ok(*ONCE)
    return orders


@on_both_stores
def test_a_recreated_topic_stops_its_partition_although_compaction_removed_the_anchor(postgres):
    for words in ((), ("--group", "renamed")):
        topic = Topic(1)
        with Service(topic.settings(consume={}), postgres) as s:
            orders = handle_old_records(topic, s) + recreate_without_offset_2(topic, s)
            pass_stop(s, "start", consume("--once", *words))
            assert s.orders() == orders, (words, s.orders())


def test_a_running_consumer_notices_a_recreated_topic_without_its_anchor():
    topic = Topic(1)
    with Service(topic.settings(consume={})) as s:
        compact_eagerly(topic)
        orders = handle_old_records(topic, s)
        consumer = s.spawn(*consume())
        until(lambda: [row["state"] for row in s.rows("kafka", "lag")] == ["live"], s.log)
        with suspended(consumer):
            orders += recreate_without_offset_2(topic, s)
            time.sleep(0.5)  # the silence after which it checks: a broker's compaction takes longer, the mock's may not
        pass_running_stop(s, "start")
        until(lambda: "last" in s.orders(), s.log)
        assert s.orders() == orders, s.orders()


@on_both_stores
def test_a_topic_that_was_recreated_and_trimmed_to_the_position_stops_its_partition_and_retention_does_not(postgres):
    topic = Topic(1)
    with Service(topic.settings(consume={}), postgres) as s:
        orders = handle_old_records(topic, s)
        topic.delete_before(3)
        assert s.ok(*ONCE).err == ""
        recreate(topic, s)
        orders += write(topic, names("new", 4))[3:]
        topic.delete_before(3)
        pass_stop(s, "start")
        assert s.orders() == orders and s.ok(*ONCE).err == ""


@on_both_stores
def test_records_that_no_consumer_saw_before_their_topic_was_recreated_stop_the_partition(postgres):
    topic = Topic(1)
    with Service(topic.settings(consume={}), postgres) as s:
        orders = handle_old_records(topic, s)
        write(topic, names("unseen", 3))
        recreate(topic, s)
        orders += write(topic, ["new"])
        assert "KAFKA_TOPIC_REPLACED" in s.run(*ONCE).err and "has stopped reading" in s.run("doctor").out
        pass_stop(s, "start")
        assert s.orders() == orders, s.orders()


def test_a_recreated_topic_that_starts_with_copies_of_the_handled_records_stops_a_running_consumer():
    topic = Topic(1)
    event = {"specversion": "1.0", "id": "copied", "source": "kcat", "type": TYPE, "payloadstate": "redigido", "data": {"pedido": "copied"}}
    copied = batch_of_one("z", json.dumps(event), {"content-type": "application/cloudevents+json"}, int(time.time() * 1000))
    with Service(topic.settings(consume={})) as s:
        topic.write_batch(copied)
        consumer = s.spawn(*consume("--from", "start"))
        until(lambda: topic.committed() == 1 and s.sql("SELECT 1 FROM core.kafka_position WHERE in_kafka"), s.log)
        with suspended(consumer):
            recreate(topic, s)
            topic.write_batch(copied)
            write(topic, ["new"])
        pass_running_stop(s, "current")
        until(lambda: topic.committed() == 2, s.log)
        assert s.orders() == ["copied", "new"] and not problems(s), s.orders()


def read_by_gate(s):
    return [json.loads(line)["payload"]["pedido"] for line in (s.path / "gated").read_text().split("\n")[:-1]]


def spawn_gated(s, order, **env):
    """Returns a consumer whose handler has the order, and waits while the file `called` exists."""
    gated = f"if tee -a gated | grep -q {order}; then touch called; while test -e called; do sleep 0.1; done; fi"
    consumer = s.spawn("consume", "--colony", "stock", "--type", TYPE, "--from", "start", "--each", "--shell", gated, **env)
    until((s.path / "called").exists, s.log)
    return consumer


def recreate_during_a_call(topic, s):
    write_abc(topic, "old")
    topic.configure("cleanup.policy", "compact,delete")
    topic.delete_before(2)  # so that no earlier record becomes an anchor
    consumer = spawn_gated(s, "oldc")
    with suspended(consumer):  # so that its client does not see the topic missing
        recreate_without_offset_2(topic, s)
        time.sleep(0.5)  # a call of this length is followed by a check
    return consumer


def test_a_recreated_topic_stops_its_partition_although_the_coordinator_answers_late():
    topic, delays = Topic(1), []
    with Service(topic.settings(consume={})) as s, ProduceProxy(before=lambda key: key == OFFSET_FETCH and delays and time.sleep(delays.pop())) as proxy:
        s.configure(brokers=proxy.brokers)
        recreate_during_a_call(topic, s)
        delays.append(3)
        (s.path / "called").unlink()
        pass_running_stop(s, "start")
        until(lambda: read_by_gate(s)[-3:] == ["newa", "newb", "last"], s.log)
        assert "kafka.coordinator_unavailable" in s.log(), s.log()


@contextlib.contextmanager
def silent_coordinator(s):
    """Yields an event. While it is set, the coordinator answers no request for the group's offsets."""
    silent = threading.Event()

    def wait(key):
        while key == OFFSET_FETCH and silent.is_set():
            time.sleep(0.05)
    with ProduceProxy(before=wait) as proxy:
        s.configure(brokers=proxy.brokers)
        try:
            yield silent
        finally:
            silent.clear()


def end_and_read_again(s, consumer, silent, end, position):
    """Ends the consumer once it has acted on a check that the coordinator did not answer."""
    until(lambda: "kafka.coordinator_unavailable" in s.log(), s.log)
    until(lambda: stored(s) > position, s.log)
    consumer.send_signal(end)
    consumer.wait(TIMEOUT_S)
    silent.clear()
    pass_stop(s, "start")


@on_both_stores
def test_a_recreated_compacted_topic_stops_its_partition_although_the_coordinator_is_silent_until_the_consumer_ends(postgres):
    topic = Topic(1)
    with Service(topic.settings(consume={}, properties=["session.timeout.ms=6000"]), postgres) as s, silent_coordinator(s) as silent:
        compact_eagerly(topic)
        orders = handle_old_records(topic, s)
        consumer = s.spawn(*consume("--verbose"))
        until(lambda: "kafka.assigned" in s.log(), s.log)
        with suspended(consumer):
            orders += recreate_without_offset_2(topic, s)
            silent.set()
            time.sleep(0.5)  # the silence after which it checks
        end_and_read_again(s, consumer, silent, signal.SIGTERM if postgres else signal.SIGKILL, position=3)
        assert sorted(s.orders()) == sorted(orders), (s.orders(), s.log())


def test_a_topic_that_is_recreated_during_a_call_stops_its_partition_although_the_coordinator_is_silent():
    topic = Topic(1)
    with Service(topic.settings(consume={}, properties=["session.timeout.ms=6000"])) as s, silent_coordinator(s) as silent:
        compact_eagerly(topic)
        orders = handle_old_records(topic, s)
        write_keyed(topic, "d", "gated")
        consumer = spawn_gated(s, "gated")
        with suspended(consumer):
            orders += recreate_without_offset_2(topic, s)[:2]
            write_keyed(topic, "c", "newest")
            await_compaction(topic, 3)
            time.sleep(0.5)  # a call of this length is followed by a check
        silent.set()
        (s.path / "called").unlink()
        end_and_read_again(s, consumer, silent, signal.SIGKILL, position=4)
        assert sorted(s.orders() + read_by_gate(s)) == sorted([*orders, "gated", "newest"]), (s.orders(), read_by_gate(s), s.log())


def test_records_that_were_fetched_ahead_do_not_hide_a_recreated_topic_while_the_coordinator_is_silent():
    topic = Topic(1)
    with Service(topic.settings(consume={}, properties=["session.timeout.ms=6000"])) as s, silent_coordinator(s) as silent:
        compact_eagerly(topic)
        write_keyed(topic, "a", "gated")
        consumer = spawn_gated(s, "gated")
        write_keyed(topic, "b", "ahead")
        time.sleep(1.5)  # its client fetches that record, and the call is long enough for a check
        with suspended(consumer):
            recreate(topic, s)
            compact_eagerly(topic)
            write_abc(topic, "new")
            write_keyed(topic, "a", "last")
            await_compaction(topic, 0)
        silent.set()
        (s.path / "called").unlink()
        until(lambda: "kafka.coordinator_unavailable" in s.log(), s.log)
        silent.clear()
        pass_running_stop(s, "start")
        until(lambda: {"newb", "newc", "last"} <= set(read_by_gate(s)), s.log)


@contextlib.contextmanager
def consumer_whose_first_commit_is_late(topic, s):
    """Yields it with its anchors at the offsets 0 and 2."""
    delays = [6]  # a claim waits 5 s for its commit
    compact_eagerly(topic)
    write_abc(topic, "old")
    with ProduceProxy(before=lambda key: key == OFFSET_COMMIT and delays and time.sleep(delays.pop())) as proxy:
        s.configure(brokers=proxy.brokers)
        consumer = s.spawn(*consume("--from", "start"))
        until(lambda: stored(s) == 3, s.log)
        yield consumer


def recreate_without_offsets_0_and_2(topic, s):
    orders = recreate_without_offset_2(topic, s)[1:]
    write_keyed(topic, "a", "newest")
    await_compaction(topic, 0)
    return [*orders, "newest"]


def test_a_recreated_compacted_topic_stops_its_partition_although_the_first_commit_was_late_and_the_consumer_was_killed():
    topic = Topic(1)
    with Service(topic.settings(consume={}, properties=["session.timeout.ms=10000"])) as s, consumer_whose_first_commit_is_late(topic, s) as consumer:
        consumer.kill()
        consumer.wait()
        until(lambda: topic.committed() >= 0, "the late commit")
        orders = s.orders() + recreate_without_offsets_0_and_2(topic, s)
        pass_stop(s, "start")
        assert s.orders() == orders, s.orders()


def test_a_running_consumer_notices_a_recreated_compacted_topic_although_its_first_commit_was_late():
    topic = Topic(1)
    with Service(topic.settings(consume={})) as s, consumer_whose_first_commit_is_late(topic, s) as consumer:
        until(lambda: topic.committed() == 3, s.log)
        with suspended(consumer):
            orders = s.orders() + recreate_without_offsets_0_and_2(topic, s)
            time.sleep(0.5)  # the silence after which it checks
        pass_running_stop(s, "start")
        until(lambda: "newest" in s.orders(), s.log)
        assert s.orders() == orders, (s.orders(), s.log())


def test_a_compacted_anchor_and_a_silent_coordinator_neither_hold_up_nor_repeat_records_of_a_clock_that_is_ahead():
    topic = Topic(1)
    with Service(topic.settings(consume={"deduplicate_s": 0})) as s, silent_coordinator(s) as silent:
        compact_eagerly(topic)
        orders = handle_old_records(topic, s, AHEAD_S)
        consumer = s.spawn(*consume("--verbose"))
        until(lambda: "kafka.assigned" in s.log(), s.log)
        with suspended(consumer):
            write_keyed(topic, "c", "last")
            await_compaction(topic, 2)
            silent.set()
            time.sleep(0.5)
        until(lambda: "last" in s.orders(), s.log)
        silent.clear()
        consumer.terminate()
        consumer.wait(TIMEOUT_S)
        assert s.ok(*ONCE).err.count("kafka.position_") == 0 and s.orders() == [*orders, "last"], s.orders()


@on_both_stores
def test_a_topic_that_is_recreated_and_compacted_during_a_handler_call_stops_its_partition(postgres):
    for stops in (False, True):
        topic = Topic(1)
        with Service(topic.settings(consume={}), postgres) as s:
            consumer = recreate_during_a_call(topic, s)
            if stops:
                consumer.terminate()
            (s.path / "called").unlink()
            if stops:
                assert consumer.wait(TIMEOUT_S) == 0, s.log()
                pass_stop(s, "start")
                assert s.orders() == ["newa", "newb", "last"], (s.orders(), s.log())
            else:
                pass_running_stop(s, "start")
                until(lambda: read_by_gate(s) == ["oldc", "newa", "newb", "last"], s.log)


@on_both_stores
def test_a_topic_that_is_recreated_and_compacted_during_a_call_stops_its_partition_after_a_kill_before_the_next_check(postgres):
    for words in ((), ("--group", "renamed")):
        topic = Topic(1)
        with Service(topic.settings(consume={}, properties=["session.timeout.ms=6000"]), postgres) as s:
            compact_eagerly(topic)
            write_abc(topic, "old")
            consumer = spawn_gated(s, "oldc", TRILHA_FAULT="kafka.position.after_store=kill:3")
            with suspended(consumer):
                recreate_without_offset_2(topic, s)
                write_keyed(topic, "a", "newest")
                await_compaction(topic, 0)  # the older anchor
            (s.path / "called").unlink()
            assert consumer.wait(TIMEOUT_S) == -signal.SIGKILL and stored(s) == 3, s.log()
            s.spawn(*consume(*words))
            pass_running_stop(s, "start")
            until(lambda s=s: "newest" in s.orders(), s.log)
            assert s.orders() == ["newb", "last", "newest"], (words, s.orders(), s.log())


@on_both_stores
def test_expired_offsets_stop_a_partition_once_and_going_on_repeats_nothing(postgres):
    for words in ((), ("--concurrency", "2"), ("--group", "renamed")):
        topic = Topic(1)
        with Service(topic.settings(consume={"deduplicate_s": 0}), postgres) as s:
            orders = handle_old_records(topic, s) + write_abc(topic, "ahead", AHEAD_S)
            s.ok(*consume("--once", *(words if "--concurrency" in words else ())))
            topic.delete_before(4)  # the older anchor
            forget_group(topic)
            write_keyed(topic, "d", "last")
            pass_stop(s, "current", consume("--once", *words))
            assert sorted(s.orders()) == sorted([*orders, "last"]), (words, s.orders())


@on_both_stores
def test_a_recreated_topic_that_was_only_seen_empty_stops_its_partition_also_after_a_crash(postgres):
    topic = Topic(1)
    with Service(topic.settings(consume={}, properties=SHORT_SESSION), postgres) as s:
        consumer = s.spawn(*consume())
        until(lambda: s.sql("SELECT 1 FROM core.kafka_position WHERE in_kafka"), s.log)
        consumer.kill()
        consumer.wait()
        write(topic, ["unseen"])
        recreate(topic, s)
        pass_stop(s, "start")
        assert s.ok(*ONCE).err == ""


def test_one_move_lets_all_partitions_go_on_and_a_commit_of_another_tool_lets_none():
    topic = Topic(3)
    with Service(topic.settings(consume={"deduplicate_s": 0})) as s:
        orders = write(topic, ["expired"], 0) + write(topic, ["kept"], 2)
        s.ok(*ONCE)
        forget_group(topic)
        orders += write(topic, ["next"], 2)
        assert "KAFKA_OFFSET_GONE" in s.run(*ONCE).err and "--after current" in s.run("doctor").out
        topic.commit(1)
        assert s.run(*ONCE).status != 0 and [row[1] for row in problems(s)] == ["KAFKA_OFFSET_GONE"] * 3
        s.ok("consumers", "move", "--colony", "stock", "--type", f"kafka:{topic.name}", "--after", "current", "--reason", "expired")
        assert s.ok(*ONCE).err == "" and sorted(s.orders()) == orders, s.orders()


def test_a_compacted_topic_that_is_refilled_with_old_timestamps_stops_its_partition():
    topic = Topic(1)
    with Service(topic.settings(consume={})) as s:
        orders = handle_old_records(topic, s)
        recreate(topic, s)
        compact_eagerly(topic)
        orders += write_abc(topic, "new", -AHEAD_S)[:2]
        write_keyed(topic, "c", "last")
        await_compaction(topic, 2)
        pass_stop(s, "start")
        assert s.orders() == [*orders, "last"], s.orders()


@on_both_stores
def test_a_renamed_group_stops_at_a_recreated_topic_and_not_at_retention_or_an_older_groups_expiry(postgres):
    topic = Topic(1)
    with Service(topic.settings(consume={}), postgres) as s:
        orders = handle_old_records(topic, s)
        topic.delete_before(3)
        s.ok(*consume("--once", "--group", "second"))
        forget_group(topic)
        s.ok(*consume("--once", "--group", "third"))
        recreate(topic, s)
        orders += write(topic, names("new", 4))[3:]
        topic.delete_before(3)
        assert "KAFKA_OFFSET_GONE" in s.run(*consume("--once", "--group", "fourth")).err
        pass_stop(s, "start", consume("--once", "--group", "fifth"))
        assert s.orders() == orders, s.orders()


def test_a_topic_that_was_recreated_compacted_and_trimmed_stays_stopped_until_it_is_moved():
    topic = Topic(1)
    with Service(topic.settings(consume={})) as s:
        orders = handle_old_records(topic, s) + recreate_without_offset_2(topic, s)[1:]
        topic.configure("cleanup.policy", "compact,delete")
        topic.delete_before(1)
        pass_stop(s, "start")
        assert s.orders() == orders, s.orders()


def test_known_records_that_vanish_before_the_first_delivery_stop_the_partition():
    topic = Topic(1)
    with Service(topic.settings(consume={})) as s:
        s.ok(*ONCE)
        write(topic, names("unread", 3))
        s.ok("kafka", "lag")
        recreate(topic, s)
        write(topic, ["new"])
        pass_stop(s, "start")
        assert s.orders() == ["new"]


def test_expired_offsets_of_a_compacted_topic_repeat_nothing():
    topic = Topic(1)
    with Service(topic.settings(consume={"deduplicate_s": 0})) as s:
        compact_eagerly(topic)
        orders = handle_old_records(topic, s)
        write_keyed(topic, "c", "last")
        await_compaction(topic, 2)
        forget_group(topic)
        pass_stop(s, "current")
        assert s.orders() == [*orders, "last"], s.orders()


@on_both_stores
def test_a_dead_letter_hides_only_the_event_of_its_own_source(postgres):
    for words in ((), ("--concurrency", "2")):
        topic, ids, once = Topic(1), [str(uuid.uuid4()) for _ in range(2)], consume("--from", "start", "--once", *words)
        events = [("FAIL other", {"id": each, "source": "/other", "payloadstate": None}) for each in ids]
        events += [("own", {"id": ids[0]}), ("FAIL own", {"id": ids[1]})]
        with Service(topic.settings(consume={}), postgres, SCHEMA) as s:
            for written in (events[:2], events[2:] * 2, [event for event in events if "FAIL" in event[0]]):
                s.sql("DELETE FROM core.kafka_inbox")
                for order, attributes in written:
                    topic.write({"pedido": order}, **attributes)
                s.ok(*once)
            assert sorted(s.orders()) == sorted(order for order, _ in events), s.orders()
            s.write("fixed", "")
            s.ok("dlq", "reprocess", "--colony", "stock", *ONCE[ONCE.index("--exec"):])
            assert sorted(s.orders()[4:]) == ["FAIL other", "FAIL other", "FAIL own"], s.orders()


@on_both_stores
def test_a_dead_letter_behind_the_colonys_cursor_hides_no_event_of_another_source(postgres):
    with Shop(postgres, 1) as s:
        shared = s.topic.write({"pedido": "FAIL"}, source="/other", payloadstate=None)
        s.ok(*ONCE)
        s.feed("log")
        s.publish(["from the log"])
        s.ok(*ONCE)
        s.feed("kafka")
        s.topic.write({"pedido": "own"}, id=shared)
        s.ok(*ONCE)
        assert s.orders()[-2:] == ["from the log", "own"], s.orders()


@on_both_stores
def test_a_dead_letter_of_another_producer_is_not_run_again_after_a_crash(postgres):
    topic = Topic(1)
    with Service(topic.settings(consume={}, properties=SHORT_SESSION), postgres, SCHEMA) as s:
        topic.write({"pedido": "FAIL"}, payloadstate=None)
        assert s.run(*ONCE, TRILHA_FAULT="kafka.position.before_store=kill").status == -9
        s.sql("UPDATE core.consumer_lease SET " + ("expires_at = '-infinity'" if postgres else "boot_us = 0"))
        s.ok(*ONCE)
        assert s.orders() == ["FAIL"] and stored(s) == 1, s.orders()


@on_both_stores
def test_a_type_that_is_named_like_a_partition_has_a_cursor_in_the_log(postgres):
    with Service(None, postgres) as s:
        for colony, kind in (("one", "kafka:lag"), ("two", "kafka:lag/0")):
            s.write("type.json", json.dumps({"tipo": kind, "versao": "1.0.0", "schema": SCHEMA}))
            s.ok("registry", "apply", "type.json")
            s.publish(["a"], tipo=kind, aggregate_sequence=None)
            s.ok("consume", "--colony", colony, "--type", kind, "--once", "--exec", "true")
            s.ok("consumers", "move", "--colony", colony, "--type", kind, "--after", "start", "--reason", "test")
            row, = s.rows("consumers", "list", "--colony", colony)
            assert [row[name] for name in ("feed", "topic", "partition", "lag_events")] == ["log", None, None, 1], row
            s.ok("consumers", "retire", colony, "--type", kind, "--reason", "test", "--yes")
            assert not s.rows("consumers", "list")


if __name__ == "__main__":
    run(globals())
