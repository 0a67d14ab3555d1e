"""What happens to a topic, to its group and to the consumer's store, and what the consumer does then."""
import contextlib
import json
import re
import shlex
import signal
import struct
import sys
import uuid

from cluster import TYPE, Service, Topic, consume, request, text, until
from support.program import TIMEOUT_S

ONCE = consume("--from", "start", "--once")
SHORT_SESSION = ["session.timeout.ms=3000", "heartbeat.interval.ms=200"]


def write(topic, orders, partition=0, sequence=None):
    """One request for all. With `sequence`, they are forwarded events from that number on, with ids that follow from it."""
    events = [{"specversion": "1.0", "id": str(uuid.uuid4() if sequence is None else uuid.uuid5(uuid.NAMESPACE_OID, order)), "source": "kcat", "type": TYPE,
               "payloadstate": "redigido", "data": {"pedido": order}, **({} if sequence is None else {"logsequence": str(sequence + n)})}
              for n, order in enumerate(orders)]
    topic.kcat("-P", "-p", str(partition), "-H", "content-type=application/cloudevents+json", stdin="".join(json.dumps(event) + "\n" for event in events))
    return orders


def names(prefix, count):
    return [f"{prefix}{n}" for n in range(count)]


def delete_topic(topic):
    request(20, 1, topic.one + struct.pack(">i", 30000))
    until(lambda: "Unknown topic" in topic.kcat("-L"), "the deletion")


def recreate(topic, service):
    delete_topic(topic)
    service.ok("kafka", "topics", "--create")


def forget_group(topic):
    until(lambda: request(42, 0, struct.pack(">i", 1) + text(topic.group))[-2:] == b"\0\0", "the group's deletion")


def problems(service):
    return service.sql("SELECT part, problem, lost_records FROM core.kafka_position WHERE problem IS NOT NULL")


def stored(service):
    return int(service.sql("SELECT coalesce(sum(next_offset), 0) FROM core.kafka_position")[0][0])


def move(service, topic, to="start", partition=0):
    service.ok("consumers", "move", "--colony", "stock", "--type", f"kafka:{topic.name}/{partition}", "--after", to, "--reason", "test")


def follow_stop(service, said, to):
    """Runs one of the two commands that the last stop names."""
    again, onward = re.findall(r"`trilha (consumers move [^`]*)`", said)[-2:]
    assert "--after start" in again and "--after current" in onward, said
    service.ok(*shlex.split(again if to == "start" else onward))


def pass_stop(service, to, once=ONCE):
    """The consumer handles nothing, however often it starts, until it is moved."""
    before = service.orders()
    for _ in range(2):
        stopped = service.run(*once)
        assert stopped.status != 0 and service.orders() == before, (stopped, service.orders())
    follow_stop(service, stopped.err, to)
    service.ok(*once)


def pass_running_stop(service, to):
    until(lambda: "kafka.partition_stopped" in service.log(), service.log)
    follow_stop(service, service.log(), to)


@contextlib.contextmanager
def suspended(process):
    process.send_signal(signal.SIGSTOP)
    yield
    process.send_signal(signal.SIGCONT)


def test_a_running_consumer_stops_at_a_recreated_topic_although_it_saw_no_error():
    topic = Topic(1)
    with Service(topic.settings(consume={}), postgres=True) as s:
        old = write(topic, names("old", 20))
        consumer = s.spawn(*consume("--from", "start"))
        until(lambda: stored(s) == 20, s.log)
        with suspended(consumer):
            recreate(topic, s)
            new = write(topic, names("new", 40))
        pass_running_stop(s, "start")
        until(lambda: len(s.orders()) >= 60, lambda: (s.orders()[20:], s.sql("SELECT * FROM core.kafka_position"), s.log()))
        assert sorted(s.orders()) == sorted(old + new), s.log()


def test_a_recreated_topic_stops_the_consumer_if_records_are_known_to_be_gone_unread():
    for postgres in (False, True):
        topic = Topic(1)
        with Service(topic.settings(consume={}), postgres) as s:
            old = write(topic, ["a", "a"])
            s.ok(*ONCE)
            if postgres:
                write(topic, names("unread", 5))
                s.ok("kafka", "lag")
            recreate(topic, s)
            write(topic, ["b", "c"])
            if not postgres:
                topic.delete_before(1)
            stopped = s.run(*ONCE)
            assert stopped.status != 0 and "KAFKA_TOPIC_REPLACED" in stopped.err and s.orders() == old, stopped
            assert s.run(*ONCE).status != 0 and problems(s) == [("0", "KAFKA_TOPIC_REPLACED", "5" if postgres else "0")]
            move(s, topic)
            s.ok(*ONCE)
            assert s.orders() == old + (["b", "c"] if postgres else ["c"]) and not problems(s)


def test_a_move_accepts_a_recreated_topic_although_the_position_never_passed_a_record():
    topic = Topic(1)
    with Service(topic.settings(consume={"deduplicate_s": 0})) as s:
        write(topic, names("expired", 6))
        topic.delete_before(6)
        s.ok(*ONCE)
        write(topic, ["unread"])
        s.ok("kafka", "lag")
        recreate(topic, s)
        orders = write(topic, ["a", "b"])
        assert "KAFKA_TOPIC_REPLACED" in s.run(*ONCE).err
        move(s, topic)
        s.ok(*ONCE)
        orders += write(topic, names("later", 7))
        s.ok(*ONCE)
        assert s.orders() == orders, s.orders()


def test_an_added_type_has_lost_nothing_if_a_recreated_topic_grows_before_its_first_read():
    topic, both = Topic(1), consume("--type", "pedido.pago", "--once")
    with Service(topic.settings(consume={}, properties=SHORT_SESSION)) as s:
        orders = write(topic, ["a", "b"])
        s.ok(*ONCE)
        recreate(topic, s)
        assert s.run(*both, TRILHA_FAULT="kafka.position.before_start=kill").status == -9
        s.sql("UPDATE core.consumer_lease SET boot_us = 0")
        topic.write({"pedido": "paid"}, type="pedido.pago")
        orders += ["paid", *write(topic, names("new", 3))]
        pass_stop(s, "start", both)
        assert s.orders() == orders, s.orders()


def test_another_cluster_is_accepted_only_if_it_has_the_same_records():
    topic = Topic(1)
    with Service(topic.settings(consume={})) as s:
        write(topic, ["a"])
        s.ok(*ONCE)
        (own,), = s.sql("SELECT cluster_id FROM core.kafka_position")
        s.sql("UPDATE core.kafka_position SET cluster_id = 'mirrored'")
        write(topic, ["b"])
        assert s.ok(*ONCE).err == "" and s.sql("SELECT cluster_id FROM core.kafka_position") == [(own,)] and len(own) == 22
        s.sql("UPDATE core.kafka_position SET cluster_id = 'other'")
        recreate(topic, s)
        write(topic, ["x", "y", "z"])
        assert all("KAFKA_CLUSTER_CHANGED" in s.run(*ONCE).err for _ in range(2)) and s.orders() == ["a", "b"]


def test_a_forgotten_or_reset_group_resumes_where_it_was():
    topic = Topic(1)
    with Service(topic.settings(consume={"deduplicate_s": 0})) as s:
        write(topic, names("before", 50))
        s.ok(*consume("--once"))
        handled = write(topic, names("handled", 5))
        s.ok(*consume("--once"))
        handled += write(topic, ["forgotten"])
        forget_group(topic)
        pass_stop(s, "current", consume("--once"))
        for name, change in (("back", lambda: topic.commit(0)), ("ahead", lambda: topic.commit(58))):
            handled += write(topic, [name])
            change()
            assert s.ok(*consume("--once")).err == "" and s.orders() == handled


def test_a_position_without_an_identity_survives_a_forgotten_group_and_notices_a_recreated_topic():
    """As release 0.2.0 stored it."""
    for postgres in (False, True):
        topic = Topic(1)
        with Service(topic.settings(consume={"deduplicate_s": 0}), postgres) as s:
            handled = write(topic, ["a", "b"])
            s.ok(*ONCE)
            for change, orders, to in ((lambda: forget_group(topic), ["c"], "current"), (lambda: recreate(topic, s), names("new", 5), "start")):  # noqa: B023
                s.sql("UPDATE core.kafka_position SET cluster_id = NULL, anchor_offset = -1, last_offset = -1, anchor_end = 0, types_mark = NULL")
                s.sql("DELETE FROM core.kafka_type")
                change()
                handled += write(topic, orders)
                pass_stop(s, to)
                assert s.orders() == handled


def test_deleted_records_stop_only_their_partition_until_it_is_moved():
    for postgres in (False, True):
        topic = Topic(2)
        with Service(topic.settings(consume={}), postgres) as s:
            s.ok(*consume("--once"))
            write(topic, ["lost", "lost", "kept"])
            write(topic, ["healthy"], 1)
            topic.delete_before(2)
            topic.commit(3)  # as if the store had been restored
            stopped = s.run(*ONCE)
            assert stopped.status != 0 and f"consumers move --colony stock --type kafka:{topic.name}/0" in stopped.err, stopped
            assert s.orders() == ["healthy"] and problems(s) == [("0", "KAFKA_OFFSET_LOST", "2")]
            s.spawn(*consume())
            write(topic, ["later"], 1)
            until(lambda: s.orders() == ["healthy", "later"], s.log)  # noqa: B023
            move(s, topic)
            until(lambda: s.orders()[2:] == ["kept"] and stored(s) == 5, s.log)  # noqa: B023
            move(s, topic, partition=1)
            until(lambda: s.orders()[2:] == ["kept", "healthy", "later"], s.log)  # noqa: B023
            assert not (left := problems(s)), (left, s.log())


def test_a_missing_topic_stops_no_other_and_loses_nothing_when_it_appears():
    topic, late = Topic(1), Topic(2)
    settings = topic.settings(consume={}, properties=["topic.metadata.refresh.interval.ms=200"])
    with Service(settings) as s:
        s.configure(topics=[{"name": late.name, "types": ["pedido.pago"], "partitions": 2}, *settings["topics"]])
        consumer = s.spawn(*consume("--type", "pedido.pago"))
        until(lambda: len(s.sql("SELECT 1 FROM core.kafka_position")) == 2, s.log)
        write(topic, ["a"])
        until(lambda: s.orders() == ["a"] and "kafka.topic_missing" in s.log(), s.log)
        s.stop(consumer)
        s.ok("kafka", "topics", "--create")
        for partition in (0, 1):
            late.write({"pedido": f"late{partition}"}, partition, type="pedido.pago")
        s.ok(*consume("--type", "pedido.pago", "--once"))
        assert sorted(s.orders()) == ["a", "late0", "late1"]


def test_a_running_consumer_reads_again_what_its_store_lost_in_a_failover():
    for postgres in (False, True):
        topic = Topic(1)
        with Service(topic.settings(consume={}), postgres) as s:
            write(topic, ["a", "b"])
            consumer = s.spawn(*consume("--from", "start"))
            until(lambda: stored(s) == 2, s.log)  # noqa: B023
            s.sql("DELETE FROM core.kafka_inbox")
            s.sql("UPDATE core.kafka_position SET next_offset = 1")
            write(topic, ["c"])
            until(lambda: stored(s) == 3, s.log)  # noqa: B023
            s.stop(consumer)
            assert s.orders()[-2:] == ["b", "c"] and s.orders().count("b") == 2, s.orders()


def test_a_new_store_starts_where_it_is_configured_or_at_the_groups_offsets():
    topic = Topic(1)
    settings = topic.settings(consume={})
    with Service(settings) as first, Service(settings) as from_start, Service(settings) as from_now:
        write(topic, ["a"])
        first.ok(*ONCE)
        from_start.ok(*ONCE)
        write(topic, ["b"])
        assert "kafka.offsets_adopted" in from_now.ok(*consume("--once")).err
        first.ok(*ONCE)
        assert (first.orders(), from_start.orders(), from_now.orders()) == (["a", "b"], ["a"], ["b"])


def test_a_member_with_another_store_is_kept_out_of_the_group_and_misses_nothing():
    topic = Topic(2)
    settings = topic.settings(consume={}, properties=SHORT_SESSION)
    with Service(settings, postgres=True) as first, Service(settings) as second:
        holder = first.spawn(*consume("--from", "start"))
        orders = write(topic, ["a"]) + write(topic, ["b"], 1)
        until(lambda: len(first.orders()) == 2, first.log)
        second.spawn(*consume("--from", "start"))
        refused = second.run(*ONCE)
        assert refused.status != 0 and "KAFKA_GROUP_SHARED" in refused.err and "group_prefix" in refused.err, refused
        until(lambda: "kafka.group_shared" in second.log(), second.log)
        orders += write(topic, ["c"]) + write(topic, ["d"], 1)
        until(lambda: sorted(first.orders()) == orders, first.log)
        assert not second.orders() and {row[1] for row in problems(second)} == {"KAFKA_GROUP_SHARED"}
        first.stop(holder)
        until(lambda: sorted(second.orders()) == orders and not problems(second), second.log)


def test_a_handler_that_outlasts_the_poll_interval_runs_once():
    topic = Topic(1)
    with Service(topic.settings(consume={}, properties=[*SHORT_SESSION, "max.poll.interval.ms=3000"])) as s:
        s.write("handler.py", (s.path / "handler.py").read_text().replace(
            "    fails =", "    while 'SLOW' in line and not os.path.exists('go'):\n        __import__('time').sleep(0.05)\n    fails ="))
        s.spawn(*consume("--from", "start", "--lease", "6"))
        write(topic, ["SLOW", "next"])
        until(lambda: s.sql("SELECT 1 FROM core.consumer_lease WHERE running_sequence <> 0"), s.log)
        s.spawn(*consume("--from", "start", "--lease", "6"))
        until(lambda: "kafka.partition_busy" in s.log(), s.log)
        s.write("go", "")
        until(lambda: "next" in s.orders(), s.log)
        assert s.orders() == ["SLOW", "next"] and not s.sql("SELECT 1 FROM core.dead_letter_queue") and "max.poll.interval.ms" in s.log()


def test_the_groups_of_a_colony_each_get_every_event_once():
    for postgres in (False, True):
        topic = Topic(1)
        with Service(topic.settings(consume={}), postgres) as s:
            for _ in range(2):
                write(topic, ["a", "FAIL"], sequence=1)
                for group in ((), ("--group", "second")):
                    s.ok(*consume("--from", "start", "--once", *group))
            assert s.orders() == ["a", "FAIL"] * 2
            s.sql("UPDATE core.kafka_inbox SET " + ("handled_at = '2000-01-01'" if postgres else "handled_us = 1"))
            s.ok(*ONCE)
            assert not s.sql("SELECT 1 FROM core.kafka_inbox")


def test_a_dead_letter_is_reprocessed_by_each_group_that_failed_and_by_no_other():
    for postgres in (False, True):
        topic = Topic(1)
        with Service(topic.settings(consume={}), postgres) as s:
            write(topic, ["FAIL"])
            for group in ("one", "two", "healthy"):
                if group == "healthy":
                    s.write("fixed", "")
                s.ok(*consume("--from", "start", "--once", "--group", group))
            for group, calls, status in (("healthy", 3, "pendente"), ("one", 4, "pendente"), ("two", 5, "resolved")):
                consumer = s.spawn(*consume("--group", group))
                until(lambda: s.sql("SELECT 1 FROM core.kafka_position WHERE member IS NOT NULL"), s.log)  # noqa: B023
                s.run("dlq", "reprocess", "--colony", "stock")
                s.stop(consumer)
                assert (len(s.orders()), s.sql("SELECT status FROM core.dead_letter_queue")) == (calls, [(status,)]), group


def test_forwarded_events_are_repeats_by_their_ids_and_not_by_their_numbers():
    topic = Topic(2)
    with Service(topic.settings(consume={}), postgres=True) as s:
        s.create_effects()

        def effects():
            assert s.member(sys.argv[2], "atomic", "100", "once").wait(TIMEOUT_S) == 0, s.log()
            return s.sql("SELECT count(*), count(DISTINCT event_id) FROM effect")[0]
        orders = write(topic, names("a", 300), sequence=900)
        assert effects() == ("300", "300") and not s.sql("SELECT 1 FROM core.kafka_inbox")
        write(topic, orders[100:200], sequence=1000)
        write(topic, orders[250:], 1, sequence=1150)
        write(topic, names("restored", 50), sequence=1000)
        write(topic, names("earlier", 50), sequence=1)
        write(topic, ["unnumbered"])
        assert effects() == ("401", "401")
        s.sql("UPDATE core.kafka_handled SET handled_at = '2000-01-01'")
        assert effects() == ("401", "401") and not s.sql("SELECT 1 FROM core.kafka_handled")


def test_from_now_means_the_consumers_start_even_if_it_joins_later():
    topic = Topic(1)
    with Service(topic.settings(consume={})) as s:
        write(topic, ["before"])
        s.ok("restore", "begin", "--reason", "test")
        consumer = s.spawn(*consume("--once"))
        until(lambda: "kafka.standing_by" in s.log(), s.log)
        write(topic, ["meanwhile"])
        s.ok("restore", "finish", "--reason", "test")
        assert consumer.wait(TIMEOUT_S) == 0 and s.orders() == ["meanwhile"], s.log()
