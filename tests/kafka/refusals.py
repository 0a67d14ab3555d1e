"""Runs of one aggregate in one request, and topics and records that the broker refuses."""
import json
import pathlib
import signal
import struct

from cluster import SCHEMA, TYPE, Service, Topic, in_order, request, until
from produce_proxy import SILENCE, ProduceProxy

WORKER = ("worker", "run", "--schema", "billing", "--destination", "kafka", "--kafka")
NOTE = "nota.emitida"
CORRUPT_MESSAGE, TOO_LARGE, NOT_ENOUGH_REPLICAS, NOT_AUTHORIZED, INVALID_TIMESTAMP, POLICY_VIOLATION, INVALID_RECORD = 2, 10, 19, 29, 32, 44, 87


def poison(code):
    return lambda produce: code if b"POISON" in produce.data else None


def sequences(topic, key=None):
    return [int(row["headers"]["ce_sequence"]) for row in topic.records() if key in (None, row["headers"]["ce_subject"])]


def two_topics(orders, notes, **more):
    return orders.settings(topics=[*orders.settings()["topics"], {"name": notes.name, "types": ["nota.*"], "partitions": notes.partitions}], **more)


def delete(topic):
    request(20, 1, topic.one + struct.pack(">i", 30000))
    until(lambda: topic.name.encode() not in request(3, 1, struct.pack(">i", -1)), "the deletion")


def problems(service):
    """What `status` and `doctor` both report. The time of the next try changes between the two."""
    found = [[json.dumps([row.get(name) for name in ("kind", "code", "cause", "headline")]) for row in rows if row["level"] == "problem"]
             for rows in (json.loads(service.run("status", "--json").out)["findings"],
                          map(json.loads, service.run("doctor", "--json").out.splitlines()))]
    return "\n".join(line for line in found[0] if line in found[1])


def failures(service):
    return {lane["aggregate_key"]: (lane["status"], lane["attempts"], lane["error_code"]) for lane in service.lanes()}


def test_two_thousand_messages_of_one_aggregate_go_at_over_a_hundred_a_request():
    for postgres in (False, True):
        topic = Topic(3)
        with ProduceProxy() as proxy, Service(topic.settings(brokers=proxy.brokers), postgres) as s:
            s.install_outbox()
            s.enqueue([("k", {})] * 2000)
            s.ok(*WORKER, "--once")
            assert len(proxy.requests) <= 20 and sequences(topic) == list(range(1, 2001)) and not s.lanes(), len(proxy.requests)


def test_a_refused_record_is_a_dead_letter_and_nothing_behind_it_reaches_the_topic():
    for code, name, at in ((INVALID_RECORD, "INVALID_RECORD", 1), (INVALID_RECORD, "INVALID_RECORD", 137), (POLICY_VIOLATION, "POLICY_VIOLATION", 2),
                           (CORRUPT_MESSAGE, "INVALID_MSG", 17), (TOO_LARGE, "MSG_SIZE_TOO_LARGE", 300)):
        topic = Topic(1)
        with ProduceProxy(poison(code)) as proxy, Service(topic.settings(brokers=proxy.brokers), at == 137) as s:
            s.install_outbox()
            s.enqueue([("k", {"pedido": "POISON" if n == at else ""}) for n in range(1, 301)] + [(f"other{n % 20}", {}) for n in range(60)])
            log = s.ok(*WORKER, "--once", "--attempts", "3").err
            [lane] = s.lanes()
            assert (lane["status"], lane["attempts"], int(lane["head_sequence"])) == ("DeadLettered", 1, at) and name in lane["error_text"], lane
            assert sequences(topic, "k") == list(range(1, at)) and len(topic.records()) == at - 1 + 60
            assert "kafka.held" not in log and "breaker_open" not in log and name in problems(s), log + problems(s)
            proxy.rule = lambda produce: None
            s.ok("retry", "--destination", "kafka", "--schema", "billing", "--code", lane["error_code"], "--reason", "allowed", "--yes")
            s.ok(*WORKER, "--once")
            assert sequences(topic, "k") == list(range(1, 301))


def test_runs_that_need_several_requests_stop_at_the_refused_record():
    for properties in (["batch.num.messages=3"], ["message.max.bytes=6000"], ["queue.buffering.max.messages=4"]):
        topic = Topic(1)
        with ProduceProxy(poison(INVALID_RECORD)) as proxy, Service(topic.settings(brokers=proxy.brokers, properties=properties)) as s:
            s.install_outbox()
            s.enqueue([("k", {"pedido": "POISON" if n == 2 else ""}) for n in range(1, 41)])
            s.enqueue([("late", {"pedido": "POISON" if n == 11 else ""}) for n in range(1, 41)])
            s.ok(*WORKER, "--once")
            assert (sequences(topic, "k"), sequences(topic, "late")) == ([1], list(range(1, 11))), properties
            assert {lane["aggregate_key"]: int(lane["head_sequence"]) for lane in s.lanes()} == {"k": 2, "late": 11}


def test_a_killed_worker_and_one_that_lost_its_lease_pass_no_refused_record():
    topic = Topic(1)
    with ProduceProxy(poison(INVALID_RECORD)) as proxy, Service(topic.settings(brokers=proxy.brokers), True) as s:
        s.install_outbox()
        s.enqueue([("k", {"pedido": "POISON" if n == 10 else ""}) for n in range(1, 101)])
        expire = "UPDATE billing.outbox_lane SET due_at = now() WHERE state = 'L'"
        assert s.run(*WORKER, "--once", TRILHA_FAULT="relay.settle.before=kill:1").status == -9
        s.sql(expire)
        late = s.spawn(*WORKER, "--once", TRILHA_FAULT="relay.send.before=pause:1")
        until(lambda: "(stopped)" in pathlib.Path(f"/proc/{late.pid}/status").read_text(), s.log)
        s.sql(expire)
        s.ok(*WORKER, "--once")
        late.send_signal(signal.SIGCONT)
        late.wait()
        assert "relay.lease_lost" in s.log() and failures(s) == {"k": ("DeadLettered", 1, "KAFKA_RECORD_REFUSED")}, s.log()
        assert set(sequences(topic)) == set(range(1, 10)) and in_order(("k", n) for n in sequences(topic))


def test_a_message_waits_for_its_predecessor_in_another_topic():
    orders, notes = Topic(1), Topic(1)
    with ProduceProxy(poison(INVALID_RECORD)) as proxy, Service(two_topics(orders, notes, brokers=proxy.brokers)) as s:
        s.install_outbox()
        for kind, text in ((TYPE, ""), ("pedido.pago", ""), (NOTE, ""), (NOTE, "POISON"), (TYPE, "")):
            s.enqueue([("k", {"pedido": text})], kind=kind)
        s.ok(*WORKER, "--once")
        assert (sequences(orders), sequences(notes)) == ([1, 2], [3])


def test_a_topic_that_is_missing_or_has_new_partitions_holds_only_its_own_lanes():
    orders, notes = Topic(2), Topic(1)
    with Service(two_topics(orders, notes)) as s:
        s.install_outbox()
        worker = s.spawn(*WORKER, "--attempts", "1", "--backoff", "1")
        s.enqueue([("first", {})], kind=NOTE)
        until(lambda: not s.lanes(), s.log)
        delete(notes)
        s.enqueue(((f"n{n % 10}", {}) for n in range(30)), kind=NOTE)
        s.enqueue([("order", {})])
        until(lambda: failures(s) == {f"n{n}": ("Pending", 0, "KAFKA_TOPIC_MISSING") for n in range(10)}, lambda: (failures(s), s.log()))
        until(lambda: f"the topic {notes.name} does not exist" in problems(s), lambda: problems(s))
        s.ok("kafka", "topics", "--create")
        until(lambda: not s.lanes(), s.log)
        s.stop(worker)
        assert len(notes.records()) == 30 and "kafka.topic_resumed" in s.log() and "breaker_open" not in s.log(), s.log()
        notes.grow(2)
        s.enqueue([("note", {})], kind=NOTE)
        s.enqueue([("order", {})])
        s.ok(*WORKER, "--once")
        assert failures(s) == {"note": ("Pending", 0, "KAFKA_PARTITIONS_CHANGED")} and sequences(orders) == [1, 2]


def test_a_topic_that_refuses_every_write_uses_no_attempt_and_its_reason_is_shown():
    for code, name in ((NOT_ENOUGH_REPLICAS, "NOT_ENOUGH_REPLICAS"), (NOT_AUTHORIZED, "TOPIC_AUTHORIZATION_FAILED"), (INVALID_TIMESTAMP, "INVALID_TIMESTAMP")):
        orders, notes = Topic(1), Topic(2)
        with ProduceProxy() as proxy, Service(two_topics(orders, notes, brokers=proxy.brokers), code == NOT_ENOUGH_REPLICAS) as s:
            proxy.rule = lambda produce, code=code, topic=notes.name: code if produce.topic == topic else None
            s.install_outbox()
            s.enqueue(((f"n{n % 10}", {}) for n in range(30)), kind=NOTE)
            s.enqueue((f"k{n}", {}) for n in range(30))
            worker = s.spawn(*WORKER, "--attempts", "1", "--backoff", "1")
            until(lambda name=name: [(lane["attempts"], name in (lane["error_text"] or "")) for lane in s.lanes()] == [(0, True)] * 10, s.lanes)
            until(lambda name=name: name in problems(s), lambda: problems(s))
            assert name in s.log() and not any(word in s.log() for word in ("topic_resumed", "kafka.connected", "breaker_open")), s.log()
            proxy.rule = lambda produce: None
            until(lambda: not s.lanes(), s.log)
            s.stop(worker)
            assert "kafka.topic_resumed" in s.log() and len(orders.records()) == len(notes.records()) == 30, s.log()


def test_a_silent_cluster_is_announced_as_recovered_only_after_an_acknowledgement():
    topic = Topic(1)
    with ProduceProxy(lambda produce: SILENCE) as proxy, Service(topic.settings(brokers=proxy.brokers)) as s:
        s.install_outbox()
        s.enqueue([("k", {})] * 3)
        worker = s.spawn(*WORKER, "--timeout", "1", "--backoff", "1")
        until(lambda: len(proxy.refused) >= 2, s.log)
        assert "KAFKA_TIMEOUT" in s.log() and "kafka.connected" not in s.log(), s.log()
        proxy.rule = lambda produce: None
        until(lambda: not s.lanes(), s.log)
        s.stop(worker)
        assert "kafka.connected" in s.log() and set(sequences(topic)) == {1, 2, 3}, s.log()


def test_a_silent_topic_beside_one_that_answers_holds_only_its_own_lanes():
    orders, notes = Topic(1), Topic(1)
    with ProduceProxy(lambda produce: SILENCE if produce.topic == notes.name else None) as proxy, \
            Service(two_topics(orders, notes, brokers=proxy.brokers)) as s:
        s.install_outbox()
        s.enqueue([("note", {})] * 3, kind=NOTE)
        worker = s.spawn(*WORKER, "--timeout", "2", "--backoff", "1", "--attempts", "100")

        def deferred():
            s.enqueue([("k", {})])
            return "kafka.topic_held" in s.log()
        until(deferred, s.log)
        s.enqueue([("k", {})])
        until(lambda: [notes.name in (lane["error_text"] or "") for lane in s.lanes()] == [True], s.lanes)
        s.stop(worker)
        assert s.lanes()[0]["error_code"] == "KAFKA_TIMEOUT" and not notes.records() and in_order(("k", n) for n in sequences(orders))


def test_after_an_outage_the_lanes_of_a_failing_topic_do_not_keep_the_others_behind_probes():
    orders, notes = Topic(1), Topic(1)
    with ProduceProxy(lambda produce: SILENCE) as proxy, Service(two_topics(orders, notes, brokers=proxy.brokers)) as s:
        def breaker():
            return [(row["state"] == "closed", row["probe_at"] is None) for row in s.rows("outbox", "breakers", "--schema", "billing")]
        s.install_outbox()
        s.enqueue(((f"n{n}", {}) for n in range(10)), kind=NOTE)
        worker = s.spawn(*WORKER, "--timeout", "1", "--backoff", "1")
        until(lambda: breaker() == [(False, False)], breaker)
        proxy.rule = lambda produce: NOT_ENOUGH_REPLICAS if produce.topic == notes.name else None
        until(lambda: breaker() == [(False, True)], breaker)
        s.enqueue([("k", {})])
        until(lambda: breaker() == [(True, True)] and sequences(orders), s.log)
        s.stop(worker)


def test_messages_for_a_compacted_topic_wait_while_the_others_are_sent():
    for postgres in (False, True):
        orders, notes = Topic(1), Topic(1)
        with Service(two_topics(orders, notes), postgres) as s:
            s.install_outbox()
            orders.configure("cleanup.policy", "compact")
            s.enqueue([("k", {})] * 5)
            assert "KAFKA_TOPIC_COMPACTED" in s.ok(*WORKER, "--once").err and not orders.records()
            assert failures(s)["k"][1:] == (0, "KAFKA_TOPIC_COMPACTED") and "compacted: true" in problems(s), (failures(s), problems(s))
            worker = s.spawn(*WORKER)
            until(lambda: "kafka.topic_held" in s.log(), s.log)  # noqa: B023
            orders.configure("cleanup.policy", "delete")
            until(lambda: sequences(orders) == [1, 2, 3, 4, 5], s.log)  # noqa: B023
            s.stop(worker)


def test_a_running_worker_holds_a_topic_that_comes_back_compacted():
    orders, notes = Topic(1), Topic(1)
    with Service(two_topics(orders, notes)) as s:
        s.install_outbox()
        worker = s.spawn(*WORKER)
        s.enqueue([("before", {})])
        until(lambda: not s.lanes(), s.log)
        delete(orders)
        s.enqueue([("k", {})])
        until(lambda: failures(s)["k"][2] == "KAFKA_TOPIC_MISSING", s.log)
        worker.send_signal(signal.SIGSTOP)
        s.ok("kafka", "topics", "--create")
        orders.configure("cleanup.policy", "compact")
        worker.send_signal(signal.SIGCONT)
        until(lambda: failures(s)["k"][2] == "KAFKA_TOPIC_COMPACTED", s.log)
        s.stop(worker)
        assert not orders.records()


def test_a_password_without_tls_passes_the_configurations_check_only_if_tls_is_declined():
    with Service(Topic(1).settings()) as s:
        s.configure(sasl={"username": "billing", "password": "s3cret"})
        for words in (("config", "check"), ("kafka", "topics")):
            refused = s.run(*words)
            assert refused.status != 0 and "tls: false" in refused.out + refused.err and "s3cret" not in refused.out + refused.err, refused
        s.configure(tls=False)
        s.ok("config", "check")


def test_a_topic_whose_compaction_is_declared_is_no_problem():
    topic = Topic(1)
    with Service(topic.settings(topics=[{**topic.settings()["topics"][0], "compacted": True}])) as s:
        s.install_outbox()
        topic.configure("cleanup.policy", "compact")
        s.enqueue([("k", {})])
        assert "compacted" not in s.ok(*WORKER, "--once").err and sequences(topic) == [1]
        assert "compacted" not in s.run("doctor").out + s.run("status").out


def test_a_compacted_topic_accepts_events_without_an_aggregate():
    topic = Topic(1)
    with Service(topic.settings(forward={"types": [TYPE]}), schema=SCHEMA) as s:
        topic.configure("cleanup.policy", "compact")
        s.configure(topics=[{**s.settings["topics"][0], "compacted": True}])
        s.ok("publish", "--ndjson", stdin=json.dumps({"tipo": TYPE, "origem": "loja", "payload": {"pedido": "a"}}) + "\n")
        s.ok("kafka", "forward", "--once")
        assert [bool(row["key"]) for row in topic.records()] == [True]


# --- the forwarder


def cursors(service):
    return {row["tipo"]: int(row["last_sequence"]) for row in service.rows("consumers", "list", "--colony", "kafka-forwarder")}


def register(service, *kinds):
    for kind in kinds:
        service.write("type.json", json.dumps({"tipo": kind, "versao": "1.0.0", "schema": SCHEMA}))
        service.ok("registry", "apply", "type.json")


def test_the_forwarder_stops_at_a_refused_event_and_repeats_nothing_while_it_does():
    topic = Topic(3)
    with ProduceProxy(poison(INVALID_RECORD)) as proxy, Service(topic.settings(brokers=proxy.brokers, forward={"types": [TYPE]}), schema=SCHEMA) as s:
        s.publish(("POISON" if n == 52 else n for n in range(300)), keys=10)
        counts = []
        for _ in range(2):
            refused = s.run("kafka", "forward", "--once")
            assert refused.status != 0 and "INVALID_RECORD" in refused.err and "event 53" in refused.err, refused
            assert cursors(s) == {TYPE: 52} and sequences(topic, "k2") == [1, 2, 3, 4, 5]
            counts.append(len(topic.records()))
        assert counts[0] == counts[1] and "INVALID_RECORD" in problems(s), problems(s)
        proxy.rule = lambda produce: None
        s.ok("kafka", "forward", "--once")
        headers = [row["headers"] for row in topic.records()]
        assert len({h["ce_id"] for h in headers}) == 300 and in_order((h["ce_subject"], h["ce_sequence"]) for h in headers)
        assert "INVALID_RECORD" not in problems(s)


def test_the_forwarder_holds_only_the_types_of_a_topic_that_fails():
    for postgres, name in ((True, "NOT_ENOUGH_REPLICAS"), (False, "INVALID_RECORD"), (False, "does not exist")):
        orders, notes = Topic(2), Topic(1)
        with ProduceProxy() as proxy, Service(two_topics(orders, notes, brokers=proxy.brokers, forward={"types": [TYPE, NOTE]}), postgres, SCHEMA) as s:
            code = NOT_ENOUGH_REPLICAS if postgres else INVALID_RECORD
            proxy.rule = lambda produce, code=code, topic=notes.name: code if produce.topic == topic else None
            if name == "does not exist":
                delete(notes)
            register(s, NOTE)
            s.publish(range(3), tipo=NOTE, aggregate_sequence=None)
            s.publish(range(200))
            forwarder = s.spawn("kafka", "forward")
            until(lambda name=name: cursors(s) == {TYPE: 203, NOTE: 0} and name in problems(s), lambda: s.log() + problems(s))
            s.publish(range(5), first=200)
            until(lambda: cursors(s) == {TYPE: 208, NOTE: 0}, lambda: (cursors(s), s.log()))
            proxy.rule = lambda produce: None
            s.ok("kafka", "topics", "--create")
            until(lambda name=name: cursors(s) == {TYPE: 208, NOTE: 3} and name not in problems(s), s.log)
            s.stop(forwarder)
            assert name in s.log() and (len(orders.records()), len(notes.records())) == (205, 3), s.log()


def test_the_forwarder_goes_on_beside_a_silent_topic():
    orders, notes = Topic(1), Topic(1)
    with ProduceProxy(lambda produce: SILENCE if produce.topic == notes.name else None) as proxy, \
            Service(two_topics(orders, notes, brokers=proxy.brokers, forward={"types": [TYPE, NOTE]},
                               properties=["request.timeout.ms=2000"]), schema=SCHEMA) as s:
        register(s, NOTE)
        s.publish(range(3), tipo=NOTE, aggregate_sequence=None)
        s.publish(range(20))
        forwarder = s.spawn("kafka", "forward")
        until(lambda: cursors(s) == {TYPE: 23, NOTE: 0} and f"{notes.name} did not acknowledge" in problems(s), s.log)
        s.stop(forwarder)


def test_a_refused_event_can_be_given_up_and_a_paused_forwarder_has_no_hold():
    for postgres in (False, True):
        topic = Topic(1)
        with ProduceProxy(poison(INVALID_RECORD)) as proxy, Service(topic.settings(brokers=proxy.brokers, forward={"types": [TYPE]}), postgres, SCHEMA) as s:
            s.publish(["a", "POISON", "b", "POISON"])
            assert "event 2" in s.run("kafka", "forward", "--once").err
            s.ok("consumers", "move", "--colony", "kafka-forwarder", "--type", TYPE, "--after", "2", "--reason", "invalid")
            assert "event 4" in s.run("kafka", "forward", "--once").err and "event 4" in problems(s) and len(topic.records()) == 2
            s.ok("consumers", "pause", "--colony", "kafka-forwarder", "--reason", "retired")
            assert not problems(s)


def test_the_forwarder_reads_dense_and_sparse_stretches_of_the_log_from_each_types_cursor():
    for postgres in (False, True):
        orders, notes = Topic(1), Topic(1)
        with Service(two_topics(orders, notes, forward={"types": [TYPE]}), postgres, SCHEMA) as s:
            register(s, NOTE, "pedido.interno")
            kinds = ([TYPE, NOTE, TYPE, "pedido.interno"] * 300 + ["pedido.interno"] * 1100 + [NOTE, TYPE]) * 2 + [TYPE] * 1500
            for part, types in ((kinds[:2000], [TYPE]), (kinds[2000:], [TYPE, NOTE])):
                s.ok("publish", "--ndjson", stdin="".join(json.dumps({"tipo": kind, "origem": "loja", "payload": {"pedido": "a"}}) + "\n" for kind in part))
                s.configure(forward={"types": types})
                s.ok("kafka", "forward", "--once")
            for topic, wanted in ((orders, TYPE), (notes, NOTE)):
                assert [int(row["headers"]["ce_logsequence"]) for row in topic.records()] == [n for n, kind in enumerate(kinds, 1) if kind == wanted]
