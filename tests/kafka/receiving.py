"""From Kafka to colonies."""
import json
import os
import signal
import subprocess
import sys
import uuid

from cluster import KEEP, SCHEMA, TYPE, Service, Topic, consume, in_order, until
from support import tap
from support.program import ROOT, TIMEOUT_S

FORWARD = {"forward": {"types": [TYPE]}}
ONCE = consume("--from", "start", "--once")
STORES = (False, True)


def letters(service):
    return service.sql("SELECT status, tentativas, mensagem_erro FROM core.dead_letter_queue ORDER BY id")


def holders(service):
    return {row["holder"] for row in service.rows("consumers", "list", "--colony", "stock")}


def test_a_colony_gets_the_same_events_from_kafka_as_from_the_log():
    topic = Topic()
    hashed = {"type": "object", "properties": {"pedido": KEEP, "cpf": {"type": "string", "x-redacao": "hash"}}}
    with Service(topic.settings(**FORWARD)) as monolith, Service(topic.settings(consume={}), postgres=True) as service:
        monolith.ok("keyring", "add", "keys")
        monolith.more["keyring"] = "file:keys"
        monolith.configure()
        monolith.write("type.json", json.dumps({"tipo": TYPE, "versao": "1.0.0", "schema": hashed}))
        monolith.ok("registry", "apply", "type.json")
        monolith.publish([{"pedido": f"é{n}", "cpf": "123"} for n in range(30)], company_id="c 1", tracestate="a=b",
                         traceparent="00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")
        monolith.ok("kafka", "forward", "--once")
        monolith.ok(*ONCE)
        assert service.ok(*ONCE).err == ""
        sides = [sorted(({**event, "process": 0} for event in s.handled()), key=lambda e: e["event_id"]) for s in (monolith, service)]
        assert len(sides[0]) == 30 and sides[0] == sides[1] and sides[0][0]["payload"]["cpf"].startswith("h1:"), (sides[0][0], sides[1][0])
        assert service.sql("SELECT count(*) FROM core.event_log") == [("0",)]


def test_events_whose_ids_have_expired_are_forwarded_and_become_dead_letters():
    """The second file is dense enough for a range scan, and the key of its last order is gone."""
    names = [*map(str, range(250)), "FAIL"]
    rows = [(TYPE, json.dumps({"pedido": name}), "2024-01" if n < 125 else "2024-02") for n, name in enumerate(names)] + [("conta.paga", "{}", "2024-02")] * 2
    values = [(str(uuid.uuid4()), kind, "loja", payload, *[f"{month}-15T10:00:00.00Z"] * 2) for kind, payload, month in rows]
    for postgres in STORES:
        with Service(Topic(1).settings(consume={}, **FORWARD), postgres) as s:
            s.sql("INSERT INTO core.event_log (event_id, tipo, origem, payload, criado_em, timestamp) VALUES " + ", ".join(map(str, values)))
            expire = ("archive", "run", "--to", "cold", "--ids", "30d", "--yes")
            s.ok(*expire)
            s.ok("kafka", "forward", "--once")
            s.ok(*expire)
            s.ok(*ONCE)
            s.ok(*expire)
            assert s.orders() == names and [row["sequence_number"] for row in s.rows("dlq", "list")] == ["251"]
            assert s.sql("SELECT sequence_number FROM core.event_position ORDER BY 1") == [("1",), ("125",), ("251",), ("252",), ("253",)]


def test_a_failure_is_a_dead_letter_that_is_reprocessed_and_never_forwarded_back():
    for postgres in STORES:
        topic = Topic(1)
        with Service(topic.settings(consume={}, **FORWARD), postgres, SCHEMA) as s:
            failing = topic.write({"pedido": "FAIL", "cliente": "Zeferina"}, payloadstate=None, logsequence=77)
            topic.write({"pedido": "B"})
            topic.write({"pedido": "FAIL"}, id=failing, payloadstate=None)
            consumer = s.spawn(*consume("--from", "start"))
            until(lambda: topic.committed() == 3, s.log)  # noqa: B023
            assert s.orders() == ["FAIL", "B"] and [row[:2] for row in letters(s)] == [("pendente", "1")]
            assert "Zeferina" not in str(letters(s) + s.sql("SELECT payload FROM core.event_log"))
            assert [row["guarantee"] for row in s.rows("guarantees")] == ["durable"]
            s.write("fixed", "")
            s.ok("dlq", "reprocess", "--colony", "stock")
            assert letters(s)[0][0] == "resolved" and [event["sequence_number"] for event in s.handled()] == ["77", "2", "77"]
            s.publish(["own"])
            s.ok("kafka", "forward", "--once")
            until(lambda: s.orders()[-1] == "own", s.log)  # noqa: B023
            s.stop(consumer)
            assert len(topic.records()) == 4


def test_repeats_are_dropped_by_id_across_partitions_and_restarts_until_they_are_purged():
    for postgres in STORES:
        topic = Topic(2)
        with Service(topic.settings(consume={}), postgres) as s:
            first = topic.write({"pedido": "A"})
            topic.write({"pedido": "A"}, id=first)
            s.ok(*ONCE)
            topic.write({"pedido": "A"}, partition=1, id=first)
            s.ok(*ONCE)
            assert s.orders() == ["A"]
            s.sql("UPDATE core.kafka_inbox SET " + ("handled_at = '2000-01-01'" if postgres else "handled_us = 1"))
            topic.write({"pedido": "A"}, id=first)
            s.ok(*ONCE)
            assert s.orders() == ["A", "A"]


def test_an_invalid_record_is_set_aside_with_a_reason_and_blocks_nothing():
    for postgres in STORES:
        topic = Topic(1)
        with Service(topic.settings(consume={}), postgres, SCHEMA) as s:
            topic.kcat("-P", "-Z", "-K:", stdin="k:segredo\nk:\n")
            topic.write('{"segredo')
            topic.write("[1]")
            topic.write({}, dataschema="urn:trilha:a:segredo")
            topic.write({"cliente": "segredo"}, payloadstate=None)
            topic.write('{"pedido": "\\u0000"}')
            topic.write("another colony's", type="pedido.pago")
            structured = {"specversion": "1.0", "id": "a1b2c3d4-e5f6-7890-abcd-ef1234567890", "source": "x", "type": TYPE, "data": {"pedido": "A"}}
            topic.kcat("-P", "-H", "content-type=application/cloudevents+json", stdin=json.dumps(structured) + "\n")
            log = s.ok(*ONCE).err
            aside = sorted(s.rows("kafka", "set-aside"), key=lambda row: row["offset"])
            assert [row["code"] for row in aside] == ["KAFKA_RECORD_INVALID", "KAFKA_RECORD_INVALID", "JSON_SYNTAX", "PAYLOAD_NOT_OBJECT",
                                                      "VERSION_INVALID", "PAYLOAD_INVALID", "JSON_NUL"], aside
            assert s.orders() == ["A"] and all(row["reason"] for row in aside) and "segredo" not in json.dumps(aside) + log


def test_no_offset_passes_an_event_whose_success_or_dead_letter_was_not_stored():
    topic = Topic(1)
    with Service(topic.settings(consume={})) as s:
        topic.write({"pedido": "A"})
        topic.write({"pedido": "FAIL"})
        for point in ("kafka.position.before_store", "deadletter.record.before_store"):
            assert "consumer.retrying" in s.ok(*ONCE, TRILHA_FAULT=f"{point}=fail:1").err
            topic.write({"pedido": "FAIL2"})
        assert s.orders() == ["A", "A", "FAIL", "FAIL2", "FAIL2"] and len(letters(s)) == 2
        until(lambda: topic.committed() == 3)


def test_an_event_that_kills_its_consumer_becomes_a_dead_letter():
    topic = Topic(1)
    with Service(topic.settings(consume={}, properties=["session.timeout.ms=1000", "heartbeat.interval.ms=200"])) as s:
        topic.write({"pedido": "CRASH"})
        topic.write({"pedido": "B"})
        assert [s.run(*ONCE).status for _ in range(2)] == [-9, -9]
        assert s.sql("SELECT attempt FROM core.kafka_position") == [("2",)]
        s.sql("UPDATE core.kafka_position SET attempt = 5")
        s.ok(*ONCE)
        (status, attempts, why), = letters(s)
        assert s.orders() == ["CRASH", "CRASH", "B"] and (status, attempts) == ("failed_permanent", "5") and "HANDLER_CRASHED" in why


def test_a_new_group_begins_where_it_is_told_and_stops_when_records_were_deleted_unread():
    topic = Topic(1)
    with Service(topic.settings(consume={})) as s:
        topic.write({"pedido": "old"}, logsequence=1)
        s.ok(*consume("--once"))
        topic.write({"pedido": "new"}, logsequence=2)
        s.ok(*consume("--once"))
        assert s.orders() == ["new"]
        for name in ("lost", "kept"):
            topic.write({"pedido": name}, logsequence=3)
        assert [(row["lag_records"], row["state"]) for row in s.rows("kafka", "lag")] == [(2, "stopped")]
        topic.delete_before(3)
        stopped = s.run(*ONCE)
        assert stopped.status != 0 and "KAFKA_OFFSET_LOST" in stopped.err and topic.group in stopped.err, stopped
        topic.commit(3)
        assert "kafka.position_reset" in s.ok(*ONCE).err and s.orders() == ["new", "kept"]
    with Service(topic.settings(consume={"group_prefix": "moved." + topic.name, "from": 5})) as moved:
        for number in (4, 5):
            topic.write({"pedido": str(number)}, logsequence=number)
        moved.ok(*consume("--once"))
        assert moved.orders() == ["5"]


def test_a_restored_store_reads_again_what_it_has_lost():
    topic = Topic(1)
    with Service(topic.settings(consume={})) as s:
        topic.write({"pedido": "A"})
        s.ok(*ONCE)
        s.ok("backup", "copy.db")
        topic.write({"pedido": "B"})
        s.ok(*ONCE)
        until(lambda: topic.committed() == 2)
        s.url = f"sqlite:{s.path}/copy.db"
        s.configure()
        s.ok("restore", "begin", "--reason", "test")
        consumer = s.spawn(*ONCE)
        until(lambda: "trilha restore" in s.log(), s.log)
        s.ok("restore", "finish", "--reason", "test")
        assert consumer.wait(TIMEOUT_S) == 0 and s.orders() == ["A", "B", "B"], s.log()


def test_processes_share_the_partitions_and_one_with_other_types_stands_by():
    topic = Topic(4)
    with Service(topic.settings(consume={}, **FORWARD), True, SCHEMA) as s:
        members = [s.spawn(*consume("--from", "start")) for _ in range(2)]
        until(lambda: len(holders(s) - {None}) == 2 and None not in holders(s), s.log)
        other = s.spawn(*consume("--type", "pedido.pago"))
        until(lambda: "kafka.standing_by" in s.log(), s.log)
        s.stop(other)
        s.publish(range(200), keys=40)
        s.ok("kafka", "forward", "--once")
        until(lambda: len(s.handled()) == 200, s.log)
        assert {event["process"] for event in s.handled()} == {member.pid for member in members}
        s.stop(members[0])
        s.publish(range(200, 280), keys=40, first=200)
        s.ok("kafka", "forward", "--once")
        until(lambda: len(s.handled()) >= 280, s.log)
        s.stop(members[1])
        assert len(set(s.orders())) == len(s.orders()) == 280 and in_order((e["aggregate_key"], e["aggregate_sequence"]) for e in s.handled())


def test_a_c_consumer_keeps_its_batches_atomic_effects_and_time_limit():
    for postgres in STORES:
        topic = Topic(1)
        with Service(topic.settings(consume={}, **FORWARD), postgres, SCHEMA) as s:
            s.create_effects()
            s.publish(["a", "FAIL", "b", "ROLLBACK", "c", "d", "HANG", "e"])
            s.ok("kafka", "forward", "--once")
            assert s.member(sys.argv[2], "atomic", "3", "once", HANDLER_LIMIT_MS="1500").wait(TIMEOUT_S) == 0, s.log()
            reasons = " ".join(row[2] for row in letters(s))
            assert all(word in reasons for word in ("refused", "was not committed", "HANDLER_TIMED_OUT")), reasons
            settled = s.sql("SELECT event_id FROM effect UNION ALL SELECT CAST(event_id AS text) FROM core.dead_letter_queue")
            assert sorted(settled) == sorted(s.sql("SELECT event_id FROM core.event_log"))


def test_a_member_that_lost_its_partition_commits_no_effect():
    topic = Topic(1)
    with Service(topic.settings(consume={}), postgres=True) as s:
        s.create_effects()
        member = s.member(sys.argv[2], "atomic", "1")
        until(lambda: holders(s) - {None}, s.log)
        member.send_signal(signal.SIGSTOP)
        s.sql("UPDATE core.kafka_position SET token = token + 1")  # as another member's claim
        topic.write({"pedido": "A"})
        member.send_signal(signal.SIGCONT)
        until(lambda: s.sql("SELECT 1 FROM effect"), s.log)
        s.stop(member)
        assert "LEASE_LOST" in s.log() and s.sql("SELECT count(*) FROM effect") == [("1",)] and not letters(s), s.log()


def test_nodes_subscriptions_and_consumers_are_fed_by_configuration_alone():
    settings = Topic(2).settings()
    settings["topics"][0]["types"] = ["*"]
    with Service(settings, postgres=True):
        done = subprocess.run([ROOT / "bindings/node/scripts/test", "kafka", *sys.argv[4:]], capture_output=True, text=True, timeout=TIMEOUT_S, check=False,
                              env={**os.environ, "TRILHA_TEST_STORE": "postgresql", "TRILHA_TEST_KAFKA_SETTINGS": json.dumps(settings)})
    if done.stdout.startswith("1..0 # SKIP"):
        tap.skip(done.stdout[12:].strip())
    assert done.returncode == 0 and "# pass 8" in done.stdout, done.stdout + done.stderr


def test_a_backlog_that_is_read_ahead_keeps_order_and_drops_repeats_in_the_next_run_and_in_later_ones():
    """Runs have 1,000 records. Each block of 700 comes twice, and the first again at the end."""
    topic, ids = Topic(1), [str(uuid.uuid4()) for _ in range(2100)]
    numbers = [n for first in (0, 0, 700, 700, 1400, 1400, 0) for n in range(first, first + 700)]
    events = ({"specversion": "1.0", "id": ids[n], "source": "kcat", "type": TYPE, "payloadstate": "redigido", "subject": "k", "aggregatetype": "pedido",
               "sequence": n + 1, "data": {"pedido": str(n)}} for n in numbers)
    with Service(topic.settings(consume={}), postgres=True) as s:
        topic.kcat("-P", "-H", "content-type=application/cloudevents+json", stdin="".join(json.dumps(event) + "\n" for event in events))
        s.ok(*consume("--from", "start", "--once", "--batch", "1000"))
        assert s.orders() == [str(n) for n in range(2100)] and s.sql("SELECT count(*) FROM core.kafka_inbox") == [("2100",)]
