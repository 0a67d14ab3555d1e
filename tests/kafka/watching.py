"""Lost, nearly lost and unread partitions, as operators see them."""
import shlex
import subprocess
import urllib.parse

from cluster import SCHEMA, TYPE, Service, Topic, consume, unreachable, until
from operating import get
from positions import delete_topic, recreate, write
from support import free_port
from support.stores import parsed

ONCE = consume("--from", "start", "--once")


def findings(service, *words):
    return [row for row in parsed(service.run("doctor", "--json", *words).out) if row["check"] in ("kafka consumers", "set aside") and row["level"] != "ok"]


def problems_in_status(service):
    return [row["text"] for row in service.rows("status")[0]["findings"] if row["level"] == "problem"]


def follow(service, finding):
    """Runs the command that a finding advises."""
    return service.ok(*shlex.split(finding["fix"])[1:])


def test_lost_records_are_counted_everywhere_and_the_advice_leads_back_to_health():
    for postgres in (False, True):
        topic, port = Topic(2), free_port()
        with Service(topic.settings(consume={}), postgres, serve={"skip": ["api"], "status": {"port": port}}) as s:
            def metric(name, partition, topic=topic, port=port):
                start = f'trilha_kafka_{name}{{colonia="stock",grupo="",tipo="kafka:{topic.name}/{partition}"}} '
                return next((line[len(start):] for line in get(f"http://127.0.0.1:{port}/metrics").splitlines() if line.startswith(start)), None)
            s.ok(*ONCE)
            assert not findings(s)
            for name in ("lost", "lost too", "kept"):
                topic.write({"pedido": name})
            topic.delete_before(2)
            assert ["2 records" in text for text in problems_in_status(s)] == [True]
            assert [(row["state"], row["lost_records"]) for row in s.rows("kafka", "lag")] == [("records-lost", 2), ("stopped", 0)]
            server = s.spawn("serve")
            until(lambda: metric("lost_records", 0) == "2", s.log)
            assert [metric(name, n) for name in ("partition_readable", "partition_checked") for n in (0, 1)] == ["0", "1", "1", "1"]
            assert s.run(*ONCE).status != 0
            lost, = findings(s)
            assert lost["level"] == "problem" and "records skipped: 2" in follow(s, lost).out
            s.ok(*ONCE)
            assert s.orders() == ["kept"] and not findings(s) and not problems_in_status(s)
            until(lambda: (metric("lost_records", 0), metric("partition_readable", 0)) == ("0", "1"), s.log)
            s.stop(server)


def test_unread_records_near_the_end_of_their_retention_are_a_warning():
    topic = Topic(1)
    with Service(topic.settings(consume={})) as s:
        s.ok(*ONCE)
        topic.write({"pedido": "A"})
        assert [row["expiring_records"] for row in s.rows("kafka", "lag")] == [0]
        topic.configure("cleanup.policy", "compact")  # so that nothing is deleted meanwhile
        topic.configure("retention.ms", 400)
        until(lambda: [row["expiring_records"] for row in s.rows("kafka", "lag")] == [1])
        assert [(row["level"], "soon delete 1 records" in row["text"]) for row in findings(s)] == [("warning", True)]
        s.ok(*ONCE)
        assert s.orders() == ["A"] and not findings(s)


def test_an_added_partition_is_listed_and_a_running_consumer_reads_it_within_seconds():
    topic = Topic(1)
    with Service(topic.settings(consume={}), postgres=True) as s:
        s.ok(*ONCE)
        topic.grow(2)
        topic.write({"pedido": "A"}, partition=1)
        assert [(row["partition"], row["state"], row["lag_records"]) for row in s.rows("kafka", "lag")] == [(0, "stopped", 0), (1, "unread", 1)]
        assert ["unread" in text for text in problems_in_status(s)] == [True]
        consumer = s.spawn(*consume())
        until(lambda: s.orders() == ["A"], s.log)
        topic.grow(3)
        topic.write({"pedido": "B"}, partition=2)
        until(lambda: s.orders() == ["A", "B"], s.log, seconds=90)  # librdkafka's own interval is five minutes
        until(lambda: [row["state"] for row in s.rows("kafka", "lag")] == ["live"] * 3, s.log)
        s.stop(consumer)


def test_brokers_that_cannot_be_asked_are_never_reported_as_healthy():
    topic = Topic(1)
    settings = topic.settings(consume={})
    with Service(settings) as s:
        consumer = s.spawn(*consume("--from", "start"))
        until(lambda: [row["state"] for row in s.rows("kafka", "lag")] == ["live"], s.log)
        s.configure(brokers=[unreachable()])
        assert ["KAFKA_UNAVAILABLE" in text for text in problems_in_status(s)] == [True]
        assert [(row["state"], row["check_code"]) for row in s.rows("consumers", "list")] == [("unknown", "KAFKA_UNAVAILABLE")]
        s.configure(**settings)
        assert not problems_in_status(s) and [row["state"] for row in s.rows("consumers", "list")] == ["live"]
        s.sql("UPDATE core.kafka_partition SET asked_us = 1")
        s.write("trilha.yaml", f"store: {s.url}\n")
        assert [(row["level"], "were not asked" in row["text"]) for row in findings(s)] == [("warning", True)]
        s.stop(consumer)


def test_a_role_that_may_only_read_still_sees_a_loss():
    topic = Topic(1)
    with Service(topic.settings(consume={}), postgres=True) as s:
        s.ok(*ONCE)
        topic.write({"pedido": "lost"})
        topic.delete_before(1)
        role, url = f"reader_{topic.name}", urllib.parse.urlsplit(s.url)
        s.sql(f"CREATE ROLE {role} LOGIN PASSWORD 'p'; GRANT USAGE ON SCHEMA core TO {role}; GRANT SELECT ON ALL TABLES IN SCHEMA core TO {role}")
        try:
            rows = s.rows("kafka", "lag", "--store", url._replace(netloc=f"{role}:p@{url.hostname}:{url.port}").geturl())
        finally:
            s.sql(f"DROP OWNED BY {role}; DROP ROLE {role}")
        assert [row["lost_records"] for row in rows] == [1] and s.sql("SELECT count(*) FROM core.kafka_partition") == [("0",)]


def test_a_partition_that_vanished_unread_is_a_problem_and_a_retired_group_can_be_forgotten():
    for postgres in (False, True):
        topic = Topic(2)
        with Service(topic.settings(consume={}), postgres) as s:
            s.ok(*ONCE)
            write(topic, ["unread"], 1)
            s.ok("kafka", "lag")
            topic.partitions = 1
            s.configure(topics=topic.settings()["topics"])
            recreate(topic, s)
            lost, = findings(s)
            assert lost["level"] == "problem" and "records skipped: 1" in follow(s, lost).out and not findings(s)
            forget = ("consumers", "move", "--colony", "stock", "--type", f"kafka:{topic.name}", "--after", "forget", "--reason", "retired")
            consumer = s.spawn(*consume())
            until(lambda: s.rows("kafka", "lag")[0]["holder"], s.log)  # noqa: B023
            assert "stop the group" in s.run(*forget).err
            s.stop(consumer)
            delete_topic(topic)
            s.ok(*forget, "--dry-run")
            assert findings(s)
            s.ok(*forget)
            assert not findings(s) and not s.rows("consumers", "list")
            assert s.sql("SELECT count(*) FROM core.audit_log WHERE action = 'trilha.consumer.repositioned'") == [("2",)]


def test_a_compacted_topic_holds_its_producers_and_is_a_problem_in_every_view():
    topic, port = Topic(1), free_port()
    with Service(topic.settings(forward={"types": [TYPE]}), schema=SCHEMA, serve={"skip": ["api"], "status": {"port": port}}) as sender, \
            Service(topic.settings(consume={}), postgres=True) as receiver:
        def reports(service):
            return sum("is compacted, which" in text for text in problems_in_status(service))
        topic.configure("cleanup.policy", "compact")
        assert reports(sender) == 1 and sum("is compacted, which" in line for line in sender.run("doctor", "--json").out.splitlines()) == 1
        sender.install_outbox()
        sender.enqueue([("k", {"pedido": "a"})])
        sender.publish(["a"])
        forwarder = sender.spawn("kafka", "forward")
        until(lambda: "KAFKA_TOPIC_COMPACTED" in sender.log(), sender.log)
        sender.stop(forwarder)
        assert "KAFKA_TOPIC_COMPACTED" in sender.ok("worker", "run", "--schema", "billing", "--destination", "kafka", "--kafka", "--once").err
        assert not topic.records()
        assert receiver.ok(*ONCE).err.count("kafka.topic_compacted") == 1
        receiver.write("trilha.yaml", f"store: '{receiver.url}'")  # like a health probe of Node, it now has only the stored answer
        assert reports(receiver) == 1
        sender.spawn("serve")
        until(lambda: "is compacted" in get(f"http://127.0.0.1:{port}/statusz"), sender.log)
        topic.configure("cleanup.policy", "delete")
        receiver.configure()
        assert "is compacted" not in receiver.run("doctor").out and reports(receiver) == 0


def test_a_forwarder_that_a_lock_blocks_is_stalled_and_the_blocker_is_named():
    topic = Topic(1)
    with Service(topic.settings(forward={"types": [TYPE]}), schema=SCHEMA, postgres=True) as s:
        s.ok("kafka", "forward", "--once")
        s.spawn("kafka", "forward")
        with subprocess.Popen(["psql", "-XqAt", "-v", "ON_ERROR_STOP=1", s.url], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as psql:
            s.publish(["A"])
            until(lambda: [row["state"] for row in s.rows("consumers", "list")] == ["live"], s.log)
            print("BEGIN; LOCK kafkaforwarder.consumer_offset IN SHARE MODE; SELECT pg_backend_pid();", file=psql.stdin, flush=True)
            blocker = f"process {int(psql.stdout.readline())} "
            s.publish(["B"], first=1)
            until(lambda: any("kafka-forwarder is stalled" in text and blocker in text for text in problems_in_status(s)), s.log, seconds=180)
