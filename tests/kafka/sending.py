"""From an outbox and from the log to Kafka."""
import json
import subprocess
import sys
import uuid

from cluster import SCHEMA, TOOL, TYPE, Service, Topic, cluster, consume, in_order, proxy_port, unreachable, until
from support.program import TIMEOUT_S, environment

WORKER = ("worker", "run", "--schema", "billing", "--destination", "kafka", "--kafka")
FORWARD = {"forward": {"types": [TYPE]}}
TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"


def java(tool, *words, stdin=""):
    return subprocess.run([TOOL, "java", "org.apache.kafka.tools." + tool, "--bootstrap-server", cluster()["brokers"], *words],
                          input=stdin, capture_output=True, text=True, timeout=TIMEOUT_S, check=True).stdout


def cursor(service):
    return sum(int(row["last_sequence"]) for row in service.rows("consumers", "list", "--colony", "kafka-forwarder"))


def test_the_transport_passes_the_conformance_suite():
    ports = [cluster()[name].split(":")[1] for name in ("proxy", "proxied")]
    with proxy_port():
        done = subprocess.run([sys.argv[3], cluster()["brokers"], *ports], capture_output=True, text=True, timeout=3 * TIMEOUT_S,
                              env=environment(CMOCKA_MESSAGE_OUTPUT="TAP"), check=False)
    assert done.returncode == 0 and done.stdout.count("\nok ") >= 13 and "SKIP" not in done.stdout, done.stdout + done.stderr


def test_java_and_trilha_read_each_other_and_put_each_key_in_the_same_partition():
    topic = Topic(7)
    with Service(topic.settings(consume={}), schema=SCHEMA) as s:
        s.install_outbox()
        s.enqueue((f"ação/{n}", {"pedido": f"P{n}", "cliente": "Ana"}) for n in range(100))
        s.ok(*WORKER, "--once")
        ours = {row["key"]: row for row in topic.records()}
        first = ours["acme/pedido/a%C3%A7%C3%A3o%2F0"]
        assert first["payload"] == '{"pedido": "P0", "cliente": "Ana"}'
        assert first["headers"].items() >= {"ce_specversion": "1.0", "ce_type": TYPE, "ce_source": "a%20loja", "ce_subject": "ação/0", "ce_sequence": "1",
                                            "ce_dataschema": f"urn:trilha:{TYPE}:1.0.0", "content-type": "application/json"}.items(), first
        lines = (f'ce_specversion:1.0,ce_id:{uuid.uuid4()},ce_source:java,ce_type:{TYPE}\t{key}\t{{"pedido":"J"}}\n' for key in ours)
        java("ConsoleProducer", "--topic", topic.name, "--property", "parse.key=true", "--property", "parse.headers=true", stdin="".join(lines))
        read = java("consumer.ConsoleConsumer", "--topic", topic.name, "--from-beginning", "--max-messages", "200",
                    *(word for part in ("partition", "headers", "key") for word in ("--property", f"print.{part}=true")))
        rows = [line.split("\t") for line in read.splitlines() if line.startswith("Partition:")]
        assert len(rows) == 200 and sum("ce_source:a%20loja" in row[1] for row in rows) == 100, read
        assert {(key, partition) for partition, _, key, _ in rows} == {(key, f"Partition:{row['partition']}") for key, row in ours.items()}
        s.ok(*consume("--from", "start", "--once", "--batch", "100"))
        assert sorted(event["origem"] for event in s.handled()) == ["a loja"] * 100 + ["java"] * 100
        assert "Ana" not in json.dumps(s.handled()), "an outbox's payload is redacted on arrival"


def test_a_message_that_is_too_large_or_has_no_topic_is_a_dead_letter_that_names_the_setting():
    topic = Topic(1)
    with Service(topic.settings()) as s:
        topic.configure("max.message.bytes", 20000)
        s.install_outbox()
        s.enqueue([(f"k{n}", {"pedido": "x" * (30000 if n == 9 else 4000)}) for n in range(20)])
        s.enqueue([("other", {})], kind="nota.emitida")
        s.ok(*WORKER, "--once")
        lanes = {lane["aggregate_key"]: lane for lane in s.lanes()}
        assert {key: (lane["status"], lane["error_code"]) for key, lane in lanes.items()} == \
            {"k9": ("DeadLettered", "KAFKA_MESSAGE_TOO_LARGE"), "other": ("DeadLettered", "KAFKA_TYPE_UNMAPPED")}, lanes
        assert "max.message.bytes" in lanes["k9"]["error_text"] and len(topic.records()) == 19


def test_an_unreachable_broker_a_missing_topic_and_a_new_partition_count_hold_the_destination():
    topic = Topic(2)
    with Service(topic.settings()) as s:
        s.install_outbox()
        s.enqueue([("k", {})])
        topic.grow(3)
        for change, code in (({}, "KAFKA_PARTITIONS_CHANGED"), ({"topics": Topic().settings()["topics"]}, "KAFKA_TOPIC_MISSING"),
                             ({"brokers": [unreachable()]}, "KAFKA_UNAVAILABLE")):
            s.configure(**change)
            assert code in s.ok(*WORKER, "--once").err
            assert [(lane["attempts"], lane["error_code"]) for lane in s.lanes()] == [(0, None)]
        s.configure(brokers=[cluster()["brokers"]], topics=[{"name": topic.name, "types": ["*"], "partitions": 3}])
        worker = s.spawn(*WORKER)
        until(lambda: not s.lanes(), s.log)
        topic.grow(4)
        until(lambda: "has 4 partitions instead of 3" in s.log(), s.log)
        s.stop(worker)


def test_a_topic_without_a_declared_count_that_grows_between_two_starts_takes_no_messages():
    topic = Topic()
    with Service(topic.settings(topics=[{"name": topic.name, "types": ["*"]}])) as s:
        s.install_outbox()
        s.enqueue([("k", {})])
        s.ok(*WORKER, "--once")
        topic.grow(13)
        s.enqueue([("k", {})])
        assert "has 13 partitions instead of 12; set `partitions: 13`" in s.ok(*WORKER, "--once").err and len(topic.records()) == 1
        s.configure(topics=[{"name": topic.name, "types": ["*"], "partitions": 13}])
        s.ok(*WORKER, "--once")
        assert len(topic.records()) == 2


def test_a_failed_producer_is_replaced_and_loses_nothing():
    topic = Topic()
    with Service(topic.settings()) as s:
        s.install_outbox()
        s.enqueue((f"k{n % 10}", {}) for n in range(200))
        worker = s.spawn(*WORKER, TRILHA_FAULT="kafka.producer.fatal=fail:1")
        until(lambda: not s.lanes(), s.log)
        s.stop(worker)
        headers = [row["headers"] for row in topic.records()]
        assert "kafka.held" in s.log() and len({h["ce_id"] for h in headers}) == 200, s.log()
        assert in_order((h["ce_subject"], h["ce_sequence"]) for h in headers)


def test_tls_and_sasl_log_in_and_a_refusal_names_its_cause():
    c, topic = cluster(), Topic(1)
    trust = {"ca_file": str(c["folder"] / "cert.pem")}
    login = {"username": "trilha", "password": c["password"]}
    with Service(topic.settings(brokers=[c["sasl"]], tls=trust, sasl=login, consume={}, **FORWARD), schema=SCHEMA) as s:
        s.publish(["A"])
        s.ok("kafka", "forward", "--once")
        s.ok(*consume("--from", "start", "--once"))
        assert s.orders() == ["A"]

        def attempt(**settings):
            return s.run("kafka", "topics", TRILHA_KAFKA=json.dumps(topic.settings(**settings)))
        assert attempt(brokers=[c["tls"]], tls={**trust, "certificate_file": trust["ca_file"], "key_file": str(c["folder"] / "key.pem")}).status == 0
        untrusted = attempt(brokers=[c["sasl"]], tls={}, sasl=login)
        assert untrusted.status != 0 and "certificate verify failed" in untrusted.err, untrusted
        wrong = attempt(brokers=[c["sasl"]], tls=trust, sasl={**login, "password": "not-the-password"})
        assert "KAFKA_DENIED" in wrong.err and "not-the-password" not in wrong.err, wrong
        scram = attempt(brokers=[c["sasl"]], tls=trust, sasl={**login, "mechanism": "SCRAM-SHA-256"})
        assert scram.status == 0 or "librdkafka before 2.6.1" in scram.err, scram


def test_the_forwarder_skips_nothing_when_it_is_killed_or_its_producer_fails():
    for postgres in (False, True):
        topic = Topic()
        with Service(topic.settings(**FORWARD), postgres, SCHEMA) as s:
            s.publish(range(2500), traceparent=TRACE)
            assert s.run("kafka", "forward", "--once", TRILHA_FAULT="consumer.cursor.before_store=kill:1").status == -9
            assert cursor(s) == 0
            s.sql("UPDATE core.consumer_lease SET " + ("expires_at = '-infinity'" if postgres else "boot_us = 0"))
            assert "consumer.retrying" in s.ok("kafka", "forward", "--once", TRILHA_FAULT="kafka.producer.fatal=fail:1").err
            headers = [row["headers"] for row in topic.records()]
            assert cursor(s) == 2500 and len(headers) > 2500 and {int(h["ce_logsequence"]) for h in headers} == set(range(1, 2501))
            assert in_order((h["ce_subject"], h["ce_sequence"]) for h in headers) and {h["traceparent"] for h in headers} == {TRACE}


def test_an_idle_forwarder_that_lost_its_lease_sends_nothing_until_it_has_one_again():
    topic = Topic(1)
    with Service(topic.settings(**FORWARD), True, SCHEMA) as s:
        s.publish(["a"])
        forwarder = s.spawn("kafka", "forward")
        until(lambda: topic.records() and cursor(s) == 1, s.log)
        s.sql("UPDATE core.consumer_lease SET token = token + 1, expires_at = now()")
        s.publish(["b"])
        until(lambda: cursor(s) == 2, s.log)
        s.stop(forwarder)
        assert [row["headers"]["ce_logsequence"] for row in topic.records()] == ["1", "2"]


def test_the_forwarder_stops_before_an_event_that_is_too_large_and_leaves_no_gap():
    topic = Topic(1)
    with Service(topic.settings(**FORWARD), schema=SCHEMA) as s:
        topic.configure("max.message.bytes", 100000)
        s.publish(["a", "x" * 1000000, "c"], keys=1)
        for _ in range(2):
            refused = s.run("kafka", "forward", "--once")
            assert refused.status != 0 and "max.message.bytes" in refused.err, refused
            assert cursor(s) == 1 and len(topic.records()) == 1
        topic.configure("max.message.bytes", 2000000)
        s.ok("kafka", "forward", "--once")
        assert [row["headers"]["ce_sequence"] for row in topic.records()] == ["1", "2", "3"]


def test_the_forwarders_cursor_stays_while_the_broker_is_unreachable():
    topic = Topic(1)
    with Service(topic.settings(**FORWARD), schema=SCHEMA) as s:
        s.publish(["a"])
        s.configure(brokers=[unreachable()])
        forwarder = s.spawn("kafka", "forward")
        until(lambda: "KAFKA_UNAVAILABLE" in s.log(), s.log)
        s.stop(forwarder)
        assert cursor(s) == 0 and not s.rows("dlq", "list")


def test_the_forwarder_sends_each_type_to_its_topic_and_moves_each_cursor():
    orders, notes = Topic(1), Topic(1)
    topics = [{"name": notes.name, "types": ["nota.emitida"]}, *orders.settings()["topics"]]
    with Service(orders.settings(topics=topics, forward={"types": [TYPE, "nota.emitida"]}), True, SCHEMA) as s:
        for kind in ("nota.emitida", "pedido.interno"):
            s.write("type.json", json.dumps({"tipo": kind, "versao": "1.0.0", "schema": SCHEMA}))
            s.ok("registry", "apply", "type.json")
        for kind in (TYPE, "nota.emitida", "pedido.interno", TYPE):
            s.publish([kind], tipo=kind, aggregate_sequence=None)
        s.ok("kafka", "forward", "--once")
        assert [[row["headers"]["ce_logsequence"] for row in topic.records()] for topic in (orders, notes)] == [["1", "4"], ["2"]]
        assert cursor(s) == 4 + 2


def test_a_payload_of_one_mebibyte_passes_a_topic_that_trilha_created():
    topic, order = Topic(1), "x" * ((1 << 20) - len('{"pedido": ""}'))
    with Service(topic.settings(consume={}), schema=SCHEMA) as s:
        s.install_outbox()
        s.enqueue([("k", {"pedido": order})])
        s.ok(*WORKER, "--once")
        s.ok(*consume("--from", "start", "--once"))
        assert not s.lanes() and s.orders() == [order]
