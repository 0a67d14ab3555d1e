"""A broker's trouble stays with its partitions: test_outages.py TRILHA."""
import contextlib
import functools
import sys
import time

from cluster import SCHEMA, TYPE, Service, Topic, consume, in_order, on_both_stores, run, together, until
from kafka import wire
from outage_proxy import FIRST, NOBODY, SECOND, OutageProxy
from positions import forget_group, move, write
from produce_proxy import SILENCE, ProduceProxy
from refusals import NOTE, NOT_ENOUGH_REPLICAS, cursors, register, two_topics
from watching import problems_in_status

STOP_S = 30  # what supervisors usually allow
UNAVAILABLE = "kafka.partition_unavailable"


@contextlib.contextmanager
def behind_proxy(postgres=False):
    topic = Topic(3)
    with OutageProxy() as proxy, Service(topic.settings(brokers=proxy.brokers, consume={"deduplicate_s": 0}), postgres) as s:
        yield s, topic, proxy


def write_to_each(topic, prefix):
    for partition in range(3):
        write(topic, [f"{prefix}{partition}"], partition)


def await_orders(s, *orders):
    until(lambda: set(orders) <= set(s.orders()), lambda: (s.orders(), s.log()))
    assert sorted(s.orders()) == sorted(orders), s.orders()


def stop_in_time(s, process, name):
    began = time.monotonic()
    process.terminate()
    assert process.wait(STOP_S) == 0, s.log()
    print(f"# {name} stopped in {time.monotonic() - began:.1f} s")


def stops_when_frozen_at(key, busy=False, words=()):
    with behind_proxy() as (s, topic, proxy):
        proxy.freezes_at = None if busy else key
        consumer = s.spawn(*consume("--from", "start", *words))
        if busy:
            write(topic, ["a"])
            until(lambda: topic.committed() == 1, s.log)
            proxy.freezes_at = key
            write(topic, ["b"])
        until(lambda: FIRST in proxy.frozen, s.log)
        stop_in_time(s, consumer, f"consume, frozen at request {key},")
        assert not s.sql("SELECT 1 FROM core.kafka_position WHERE member IS NOT NULL")
        assert not busy or ("kafka.leave_unconfirmed" in s.log() and s.orders() == ["a", "b"]), s.log()


def service_stops_when_frozen():
    """It also forwards, and asks the brokers for the lag."""
    topic, consumers = Topic(3), [{"colony": "stock", "types": [TYPE], "command": [sys.executable, "-S", "handler.py"]}]
    with OutageProxy() as proxy, Service(topic.settings(brokers=proxy.brokers, forward={"types": [TYPE]}, consume={"from": "start"}), schema=SCHEMA,
                                         consumers=consumers, serve={"skip": ["api"], "status": {"port": 0}}) as s:
        server = s.spawn("serve")
        s.publish(["a"])
        await_orders(s, "a")
        proxy.freezes_at = wire.DESCRIBE_CONFIGS
        until(lambda: FIRST in proxy.frozen, s.log)
        s.publish(["b"], first=1)
        stop_in_time(s, server, "serve")


def test_a_consumer_stops_in_time_wherever_its_broker_freezes():
    keys = (wire.DESCRIBE_CONFIGS, wire.LIST_OFFSETS, wire.JOIN_GROUP, wire.SYNC_GROUP, wire.OFFSET_FETCH, wire.OFFSET_COMMIT)
    together(*(functools.partial(stops_when_frozen_at, wire.OFFSET_COMMIT, True, words) for words in ((), ("--concurrency", "2"))),
             *(functools.partial(stops_when_frozen_at, key) for key in keys), service_stops_when_frozen)


def restarts_beside(leader, postgres):
    with behind_proxy(postgres) as (s, topic, proxy):
        write_to_each(topic, "a")
        s.ok(*consume("--from", "start", "--once"))
        proxy.leaders[topic.name, 1] = leader
        proxy.frozen.add(SECOND)
        write_to_each(topic, "b")
        lag = s.rows("kafka", "lag")
        assert [(row["lag_records"], row["check_code"]) for row in lag] == [(1, None), (0, "KAFKA_PARTITION_UNAVAILABLE"), (1, None)], lag
        consumer = s.spawn(*consume())
        await_orders(s, "a0", "a1", "a2", "b0", "b2")
        named = f"partition 1 of the topic {topic.name}"
        assert UNAVAILABLE in s.log() and named in s.log(), s.log()
        assert [named in text for text in problems_in_status(s)] == [True], problems_in_status(s)
        proxy.repair()
        await_orders(s, "a0", "a1", "a2", "b0", "b1", "b2")
        s.stop(consumer)
        assert [row["check_code"] for row in s.rows("kafka", "lag")] == [None] * 3


def test_a_consumer_restarts_beside_a_partition_whose_leader_is_gone_or_frozen():
    together(lambda: restarts_beside(NOBODY, False), lambda: restarts_beside(NOBODY, True), lambda: restarts_beside(SECOND, False))


@on_both_stores
def test_a_new_consumer_keeps_its_start_for_a_partition_without_a_leader(postgres):
    with behind_proxy(postgres) as (s, topic, proxy):
        write_to_each(topic, "before")
        proxy.leaders[topic.name, 0] = NOBODY
        consumer = s.spawn(*consume())
        until(lambda: UNAVAILABLE in s.log(), s.log)
        write_to_each(topic, "a")
        await_orders(s, "a1", "a2")
        s.stop(consumer)
        proxy.repair()
        s.ok(*consume("--once"))
        assert s.orders()[2:] == ["a0"] and not s.sql("SELECT 1 FROM core.kafka_first_start"), s.orders()


def begin_without_leaders(s, topic, proxy, partitions):
    proxy.leaders = {(topic.name, partition): NOBODY for partition in partitions}
    consumer = s.spawn(*consume())
    until(lambda: s.log().count(UNAVAILABLE) == len(partitions), s.log)
    return consumer


@on_both_stores
def test_a_forgotten_consumer_keeps_no_start_for_a_partition_without_a_leader(postgres):
    with behind_proxy(postgres) as (s, topic, proxy):
        s.stop(begin_without_leaders(s, topic, proxy, [0]))
        s.ok("consumers", "move", "--colony", "stock", "--type", f"kafka:{topic.name}", "--after", "forget", "--reason", "test")
        forget_group(topic)
        proxy.repair()
        write_to_each(topic, "forgotten")
        s.ok(*consume("--once"))
        assert s.orders() == [], s.orders()


@on_both_stores
def test_a_consumer_that_began_without_any_leader_is_listed_and_has_lost_nothing(postgres):
    with behind_proxy(postgres) as (s, topic, proxy):
        write(topic, ["expired", "before"])
        topic.delete_before(1)
        consumer = begin_without_leaders(s, topic, proxy, range(3))
        lag = s.rows("kafka", "lag")
        assert [(row["state"], row["check_code"]) for row in lag] == [("unknown", "KAFKA_PARTITION_UNAVAILABLE")] * 3, lag
        assert problems_in_status(s)
        s.stop(consumer)
        proxy.repair()
        write(topic, ["a"])
        assert [row["problem"] for row in s.rows("kafka", "lag")] == ["KAFKA_PARTITION_UNREAD", None, None]
        assert s.ok(*consume("--once")).err == "" and s.orders() == ["a"], s.orders()


@on_both_stores
def test_a_group_is_renamed_and_gains_a_type_beside_a_partition_without_a_leader(postgres):
    with behind_proxy(postgres) as (s, topic, proxy):
        write_to_each(topic, "a")
        topic.write({"pedido": "before"}, 1, type="pedido.pago")
        s.ok(*consume("--from", "start", "--once"))
        proxy.leaders[topic.name, 1] = NOBODY
        write_to_each(topic, "b")
        s.spawn(*consume("--group", "renamed", "--type", "pedido.pago"))
        await_orders(s, "a0", "a1", "a2", "b0", "b2")
        topic.write({"pedido": "paid"}, 1, type="pedido.pago")
        proxy.repair()
        await_orders(s, "a0", "a1", "a2", "b0", "b1", "b2", "paid")


def test_a_move_waits_for_its_own_partition_only():
    with behind_proxy() as (s, topic, proxy):
        write_to_each(topic, "a")
        s.ok(*consume("--once"))
        move(s, topic, partition=1)
        proxy.leaders[topic.name, 1] = NOBODY
        move(s, topic, partition=0)
        refused = s.run("consumers", "move", "--colony", "stock", "--type", f"kafka:{topic.name}", "--after", "end", "--reason", "test")
        assert "KAFKA_PARTITION_UNAVAILABLE" in refused.err, refused
        s.spawn(*consume())
        await_orders(s, "a0")
        proxy.repair()
        await_orders(s, "a0", "a1")
        assert s.log().count(UNAVAILABLE) == 1, s.log()


@on_both_stores
def test_the_forwarders_other_topics_do_not_wait_for_a_silent_one(postgres):
    """The forwarder would give up on the silent write only after this case's own time limit."""
    orders, notes = Topic(1), Topic(1)
    with ProduceProxy(lambda produce: SILENCE if b"SILENT" in produce.data else None) as proxy, \
            Service(two_topics(orders, notes, brokers=proxy.brokers, forward={"types": [TYPE, NOTE]},
                               properties=["request.timeout.ms=900000"]), postgres, SCHEMA) as s:
        register(s, NOTE)
        s.publish(["a"], tipo=NOTE, aggregate_sequence=None)
        for first in (3, 13):  # the silent event follows an accepted one, and after the restart it is its topic's first
            forwarder = s.spawn("kafka", "forward")
            for last in range(first, first + 10, 2):
                s.publish(["SILENT"], tipo=NOTE, aggregate_sequence=None)
                s.publish(["order"], first=last)
                until(lambda last=last: cursors(s) == {TYPE: last, NOTE: 1}, lambda: (cursors(s), s.log()))
            s.stop(forwarder)
        assert len(orders.records()) == 10


def test_a_topic_that_fails_during_a_backlog_catches_up_in_order_and_repeats_nothing_of_the_others():
    orders, notes = Topic(2), Topic(2)
    with ProduceProxy() as proxy, Service(two_topics(orders, notes, brokers=proxy.brokers, forward={"types": [TYPE, NOTE]}), schema=SCHEMA) as s:
        proxy.rule = lambda produce: NOT_ENOUGH_REPLICAS if produce.topic == notes.name and b'"2500"' in produce.data else None
        register(s, NOTE)
        for first in range(0, 9000, 1500):
            s.publish(range(first, first + 1500), first=first, tipo=NOTE, aggregate_type="nota")
            s.publish(range(1500), first=first)
        s.spawn("kafka", "forward")
        until(lambda: cursors(s).get(TYPE) == 18000 and "kafka.topic_held" in s.log(), s.log)
        proxy.rule = lambda produce: None
        until(lambda: cursors(s)[NOTE] == 16500, s.log)
        pairs = [(row["headers"]["ce_subject"], row["headers"]["ce_sequence"]) for row in notes.records()]
        assert len(set(pairs)) == len(orders.records()) == 9000 and in_order(pairs)


if __name__ == "__main__":
    run(globals())
