"""Records that wait for their version, and set-aside records that are delivered after all."""
import json
import sys

from cluster import SCHEMA, TYPE, Service, Topic, consume, until
from positions import pass_stop, recreate
from support.program import TIMEOUT_S
from watching import findings, follow, problems_in_status

ONCE = consume("--from", "start", "--once")
STORES = (False, True)


def send(topic, *events, partition=-1):
    """Triples of a key, a version and an order, as an outbox sends them: not redacted."""
    lines = (f"{key}\t" + json.dumps({"specversion": "1.0", "id": order, "source": "loja", "type": TYPE, "dataschema": f"urn:trilha:{TYPE}:{version}",
                                      "subject": key, "sequence": number, "data": {"pedido": order, "cliente": "Zeferina"}}) + "\n"
             for number, (key, version, order) in enumerate(events, 1))
    topic.kcat("-P", "-p", str(partition), "-K", "\t", "-H", "content-type=application/cloudevents+json", stdin="".join(lines))


def register(service, version, schema=SCHEMA):
    service.write("type.json", json.dumps({"tipo": TYPE, "versao": version, "schema": schema}))
    service.ok("registry", "apply", "type.json")


def listed(service):
    return sorted((int(row["offset"]), row["code"], row["gone"]) for row in service.rows("kafka", "set-aside"))


def test_an_unregistered_version_holds_only_its_key_and_arrives_in_order_once_it_is_registered():
    for postgres in STORES:
        topic = Topic(1)
        with Service(topic.settings(consume={}), postgres, SCHEMA) as s:
            send(topic, ("a", "1.0.0", "a1"), ("a", "1.1.0", "a2"), ("a", "1.0.0", "a3"), ("b", "1.0.0", "b1"), ("c", "1.2.0", "c1"))
            assert "kafka.version_waiting" in s.ok(*ONCE).err
            send(topic, ("a", "1.0.0", "a4"), ("b", "1.0.0", "b2"), ("c", "1.1.0", "c2"))
            consumer = s.spawn(*consume())
            until(lambda: len(listed(s)) == 5 and s.orders() == ["a1", "b1", "b2"], s.log)
            assert [f"{TYPE}@1.1.0" in text for text in problems_in_status(s)] == [True]
            assert "Zeferina" not in str(s.sql("SELECT * FROM core.kafka_pending") + s.sql("SELECT * FROM core.event_log")) + s.log()
            register(s, "1.1.0")
            until(lambda: s.orders()[3:] == ["a2", "a3", "a4"] and len(listed(s)) == 2, s.log)
            s.stop(consumer)
            assert [f"{TYPE}@1.2.0" in text for text in problems_in_status(s)] == [True]
            register(s, "1.2.0")
            send(topic, ("c", "1.0.0", "c3"))
            s.ok(*ONCE)
            assert s.orders()[6:] == ["c1", "c2", "c3"] and "Zeferina" not in json.dumps(s.handled())
            assert not listed(s) and not findings(s)


def test_many_waiting_records_reach_an_atomic_handler_once_and_in_order_across_a_kill():
    for postgres in STORES:
        topic, orders = Topic(1), [str(n) for n in range(1500)]
        with Service(topic.settings(consume={}, properties=["session.timeout.ms=1000", "heartbeat.interval.ms=200"]), postgres, SCHEMA) as s:
            s.create_effects()
            send(topic, *(("k" if n < 1200 or n == 1499 else "free", "1.1.0" if n == 0 else "1.0.0", order) for n, order in enumerate(orders)))
            assert s.member(sys.argv[2], "atomic", "100", "once").wait(TIMEOUT_S) == 0, s.log()
            assert s.sql("SELECT count(*) FROM effect") == [("299",)]
            register(s, "1.1.0")
            assert s.member(sys.argv[2], "atomic", "100", "once", TRILHA_FAULT="kafka.pending.before_remove=kill:1").wait(TIMEOUT_S) == -9
            s.sql("UPDATE core.consumer_lease SET " + ("expires_at = '-infinity'" if postgres else "boot_us = 0"))
            assert s.member(sys.argv[2], "atomic", "100", "once").wait(TIMEOUT_S) == 0, s.log()
            assert s.sql("SELECT count(*), count(DISTINCT event_id) FROM effect") == [("1500", "1500")] and not listed(s)
            assert [int(row[0]) for row in s.sql("SELECT n FROM effect WHERE aggregate = 'k' ORDER BY id")] == [*range(1, 1201), 1500]


def test_a_waiting_record_that_is_discarded_or_deleted_releases_its_key_and_the_loss_is_reported():
    for postgres in STORES:
        topic = Topic(1)
        with Service(topic.settings(consume={}), postgres, SCHEMA) as s:
            send(topic, ("a", "1.1.0", "deleted"), ("b", "9.9.9", "discarded"), ("a", "1.0.0", "a2"), ("b", "1.0.0", "b2"))
            s.ok(*ONCE)
            topic.delete_before(1)
            assert s.rows("kafka", "set-aside", "--discard", "--reason", "chooses no waiting record") == [{"discarded": 0}]
            register(s, "1.1.0")
            assert s.rows("kafka", "set-aside", "--discard", "--code", "KAFKA_VERSION_WAITING", "--reason", "junk") == [{"discarded": 1}]
            s.ok(*ONCE)
            assert s.orders() == ["a2", "b2"] and listed(s) == [(0, "KAFKA_RECORD_GONE", True)], (s.orders(), listed(s))
            gone, = findings(s)
            assert gone["level"] == "problem" and "discarded: 1" in follow(s, gone).out and not findings(s)
            assert s.sql("SELECT count(*) FROM core.audit_log WHERE action = 'trilha.set-aside.discarded'") == [("2",)]


def test_a_waiting_record_behind_a_deleted_one_is_not_taken_for_deleted_too():
    """Without its backoff, librdkafka often reports a deleted offset twice, as it sometimes does on a busy machine."""
    topic = Topic(24)
    with Service(topic.settings(consume={}), False, SCHEMA) as s:
        for n in range(topic.partitions):
            send(topic, ("a", "1.1.0", f"deleted{n}"), ("a", "1.0.0", f"kept{n}"), partition=n)
        s.ok(*ONCE)
        for n in range(topic.partitions):
            topic.delete_before(1, n)
        register(s, "1.1.0")
        s.ok(*ONCE, TRILHA_FAULT="kafka.probe.without_backoff=fail")
        assert sorted(s.orders()) == sorted(f"kept{n}" for n in range(topic.partitions)), listed(s)


def test_retry_asks_for_the_one_record_that_it_names():
    topic = Topic(1)
    with Service(topic.settings(consume={}), False, SCHEMA) as s:
        topic.write("[1]")
        topic.write("[2]")
        s.ok(*ONCE)
        address = "kafka:" + topic.name
        assert len(s.run("retry", address, "--json").out.splitlines()) == 2
        assert s.run("retry", address + "/0/1").status == 2
        assert json.loads(s.run("retry", address + "/0/1", "--reason", "fixed", "--json").out) == {"requested": 1, "gone": 0}
        assert json.loads(s.run("retry", address, "--reason", "fixed", "--yes", "--json").out) == {"requested": 2, "gone": 0}


def test_set_aside_records_are_delivered_to_each_group_on_request_unless_retention_has_removed_them():
    """Release 0.2.0 set an unregistered version aside, with the row that is written here."""
    for postgres in STORES:
        topic = Topic(1)
        with Service(topic.settings(consume={}), postgres, SCHEMA) as s:
            send(topic, ("a", "1.1.0", "deleted"), ("a", "1.1.0", "A"), ("b", "1.2.0", "B"))
            topic.write("[1]")
            for group in ("one", "two"):
                s.ok(*consume("--from", "start", "--once", "--group", group))
            s.sql("INSERT INTO core.kafka_set_aside SELECT colonia, topic, part, record_offset, 'EVENT_TYPE_NOT_FOUND', 'not registered', "
                  f"{'at' if postgres else 'at_us'} FROM core.kafka_pending WHERE grupo = 'one'")
            s.sql("DELETE FROM core.kafka_pending")
            assert ["3 records were set aside" in text for text in problems_in_status(s)] == [True]
            topic.delete_before(1)
            register(s, "1.1.0")
            asked = s.run("kafka", "set-aside", "--retry", "--reason", "registered", "--json")
            assert (asked.status, json.loads(asked.out)) == (1, {"requested": 3, "gone": 1}) and "retention has removed" in asked.err, asked
            for group in ("one", "two"):
                s.ok(*consume("--once", "--group", group))
            assert s.orders() == ["A", "A"]
            assert sorted(set(listed(s))) == [(0, "EVENT_TYPE_NOT_FOUND", True), (2, "KAFKA_VERSION_WAITING", False), (3, "PAYLOAD_NOT_OBJECT", False)]
            register(s, "1.2.0")
            s.ok(*consume("--once", "--group", "one"))
            assert s.orders() == ["A", "A", "B"]


def test_a_record_that_waited_is_retried_in_place_before_the_next_of_its_key():
    topic = Topic(1)
    with Service(topic.settings(consume={}), schema=SCHEMA) as s:
        send(topic, ("a", "1.1.0", "FAIL"), ("a", "1.0.0", "a2"))
        s.ok(*ONCE)
        register(s, "1.1.0")
        s.ok(*consume("--once", "--retry-attempts", "3", "--retry-delay-ms", "20"))
        assert s.orders() == ["FAIL"] * 3 + ["a2"] and len(s.rows("dlq", "list")) == 1 and not listed(s)


def test_records_that_waited_in_a_recreated_topic_are_reported_as_lost_and_hold_no_new_ones():
    for postgres in STORES:
        topic = Topic(1)
        with Service(topic.settings(consume={}), postgres, SCHEMA) as s:
            send(topic, ("a", "1.1.0", "old1"), ("a", "1.0.0", "old2"))
            s.ok(*ONCE)
            recreate(topic, s)
            send(topic, ("b", "1.1.0", "b1"), ("a", "1.0.0", "a1"))
            pass_stop(s, "start")
            assert s.orders() == ["a1"]
            register(s, "1.1.0")
            s.ok(*ONCE)
            assert s.orders() == ["a1", "b1"] and listed(s) == [(0, "KAFKA_RECORD_GONE", True), (1, "KAFKA_RECORD_GONE", True)]


def test_discarding_a_record_that_is_retried_in_place_ends_its_retries():
    topic = Topic(1)
    with Service(topic.settings(consume={}), schema=SCHEMA) as s:
        send(topic, ("a", "1.1.0", "FAIL"), ("a", "1.0.0", "a2"))
        s.ok(*ONCE)
        register(s, "1.1.0")
        s.spawn(*consume("--retry-attempts", "1000", "--retry-delay-ms", "200"))
        until(s.orders, s.log)
        s.ok("kafka", "set-aside", "--discard", "--topic", topic.name, "--partition", "0", "--offset", "0", "--reason", "junk")
        until(lambda: "a2" in s.orders(), s.log)
        assert not s.rows("dlq", "list")


def test_a_record_that_waited_and_ends_the_process_becomes_a_dead_letter():
    for postgres in STORES:
        topic = Topic(1)
        with Service(topic.settings(consume={}, properties=["session.timeout.ms=1000", "heartbeat.interval.ms=200"]), postgres, SCHEMA) as s:
            send(topic, ("a", "1.1.0", "a1"), ("a", "1.0.0", "CRASH"), ("a", "1.0.0", "a3"))
            s.ok(*ONCE)
            register(s, "1.1.0")
            for status in (-9, -9, 0):
                assert s.spawn(*consume("--once")).wait(TIMEOUT_S) == status, s.log()
                s.sql("UPDATE core.consumer_lease SET " + ("expires_at = '-infinity'" if postgres else "boot_us = 0"))
                s.sql("UPDATE core.kafka_pending SET attempt = 5 WHERE attempt = 2 AND record_offset = 1")  # saves three restarts
            assert s.orders() == ["a1", "CRASH", "CRASH", "a3"] and "HANDLER_CRASHED" in str(s.rows("dlq", "list")) and not listed(s)
