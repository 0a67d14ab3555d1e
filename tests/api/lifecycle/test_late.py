# lifecycle: a restore that nobody announced, on either store: recognised backups, a late `restore begin`, and the log's guard.
import datetime
import json

from support import tap, wait_until
from support.restores import BILLING, Scene, deliver, lanes
from support.stores import parsed

CLOCK = 10**15  # a jump goes beyond it


def to_log(log, schema="billing"):
    return ("worker", "run", "--schema", schema, "--destination", "log", "--bus", "--log", log.url)


def events(log):
    rows = log.sql("SELECT payload, aggregate_sequence FROM {core}event_log ORDER BY sequence_number")
    return [(json.loads(payload)["pedido"], int(sequence)) for payload, sequence in rows]


def drain(database, *worker):
    wait_until(lambda: deliver(database, *worker) and not [lane for lane in lanes(database) if lane["status"] != "DeadLettered"], "the lanes are drained")


def test_a_backup_in_use_jumps_by_itself_and_is_reported_until_somebody_answers():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install_log()
        app.install()
        app.publish(1)
        app.enqueue("a1")
        restored, moved = scene.backup("restored"), scene.backup("moved")
        copied = datetime.datetime.now(datetime.UTC) + datetime.timedelta(milliseconds=5)  # the log rounds its times
        app.enqueue("a2", "a3")
        app.enqueue("b1", key="born-later")
        deliver(app, *receiver.worker)
        seen = app.publish(3)[-1]
        assert not any(part["identity_changed"] for part in app.restore("status").values())

        before = {name: part["newest_at"] for name, part in restored.restore("status").items()}
        assert all(datetime.datetime.fromisoformat(at) <= copied for at in before.values()), before
        restored.enqueue("x1", "x2")
        restored.enqueue("z1", key="born-later")
        assert "looks like a copy" in deliver(restored, *receiver.worker).err
        assert "z1" in receiver.names() and [lane["held"] for lane in lanes(restored)] == ["COPY_HELD"]
        numbers = restored.publish(2)
        assert numbers[0] > CLOCK and numbers[1] == numbers[0] + 1
        assert [int(event["sequence_number"]) for event in parsed(restored.run("events", "replay", "--after", str(seen)).out)] == numbers

        assert "trilha restore status" in restored.run("doctor", status=1).out
        for step in ("status", "begin"):
            assert {name: part["newest_at"] for name, part in restored.restore(step).items() if part["identity_changed"]} == before
        assert not any(part["identity_changed"] or part["newest_at"] for part in restored.restore("finish").values())
        deliver(restored, *receiver.worker)
        (_, _, jump), (_, _, following) = [row for row in receiver.booked() if row[0] in ("x1", "x2")]
        assert jump > CLOCK and following == jump + 1 and lanes(restored) == []

        moved.restore("acknowledge")  # before the first write, so the numbers stay small
        moved.enqueue("m2")
        assert moved.publish(1) == [2] and moved.number("SELECT max(aggregate_sequence) FROM {p}outbox_message") == 2


def test_a_late_begin_delivers_everything_in_order_to_an_inbox_and_to_a_log():
    with Scene() as scene:
        app, receiver, log = scene.app, scene.receiver(), scene.database("log")
        app.install()
        app.run("outbox", "route", *BILLING, "*", "log")
        log.install_log()
        app.enqueue("a1", "a2")
        app.enqueue("b1", key="untried")
        deliver(app, *to_log(log))
        restored = scene.snapshot()
        app.enqueue("a3", "a4")
        app.enqueue("b2", key="untried")
        deliver(app, *receiver.worker)
        deliver(app, *to_log(log))

        restored.enqueue("a5", "a6", "a7")
        deliver(restored, *receiver.worker)
        deliver(restored, *to_log(log))
        assert sorted(lane["error_code"] for lane in lanes(restored)) == ["AGGREGATE_SEQUENCE_REUSED", "WEBHOOK_REFUSED"]
        restored.enqueue("b3", "b4", key="untried")
        restored.restore("begin")
        restored.enqueue("a8")
        assert "did not notice" in restored.run("restore", "reconcile", *receiver.inbox).err
        restored.restore("finish")
        for _ in range(2):
            wait_until(lambda: deliver(restored, *receiver.worker) and deliver(restored, *to_log(log)) and lanes(restored) == [], "all is delivered")
            restored.run("purge", "run", *BILLING, "--retry", "0s", "--restore", "0s", "--messages", "0s", "--reason", "test")
            restored.enqueue("a9")
        for arrived in ([(name, sequence) for name, _, sequence in receiver.booked()], events(log)):
            for letter, count in (("a", 9), ("b", 4)):
                names, numbers = zip(*(row for row in arrived if row[0][0] == letter), strict=True)
                assert list(names) == [f"{letter}{n + 1}" for n in range(count)] and list(numbers) == sorted(set(numbers)), arrived


def test_a_destination_that_accepted_a_reused_number_keeps_its_order():
    with Scene() as scene:
        app, receiver, log = scene.app, scene.receiver(), scene.database("log")
        app.install()
        app.run("outbox", "route", *BILLING, "*", "log")
        log.install_log()
        restored = scene.snapshot()
        app.enqueue("lost")
        deliver(app, *to_log(log))
        restored.enqueue("x1", "x2")
        deliver(restored, *receiver.worker)
        deliver(restored, *to_log(log))
        restored.restore("begin", "--next-sequence", "3")
        restored.restore("finish")
        restored.enqueue("x3")
        deliver(restored, *receiver.worker)
        deliver(restored, *to_log(log))
        assert [(name, sequence) for name, _, sequence in receiver.booked()] == [("x1", 1), ("x2", 2), ("x3", 5)]
        assert events(log) == [("lost", 1), ("x1", 3), ("x2", 4), ("x3", 5)]


def test_lanes_that_opened_the_breaker_are_delivered_after_a_late_begin():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install()
        restored = scene.snapshot()
        for database, name in ((app, "lost"), (restored, "new")):
            database.sql(*(database.enqueue_sql(name, key=str(key)) for key in range(8)))
            deliver(database, *receiver.worker)
        assert "new" not in receiver.names()
        restored.restore("begin")
        restored.restore("finish")
        drain(restored, *receiver.worker)
        assert receiver.names().count("new") == 8 and lanes(restored) == []


def test_a_message_that_is_refused_under_a_new_number_too_gets_its_own_back():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install()
        app.enqueue("bad", "good")
        app.restore("begin")
        app.restore("finish")
        offered = []
        receiver.receive = lambda headers, _: offered.append(int(headers["ce-sequence"])) or 422
        drain(app, *receiver.worker)
        [lane] = lanes(app)
        assert len(offered) == 2 and offered[0] == 1 and offered[1] > CLOCK, offered
        del receiver.receive
        app.run("retry", lane["message_id"], *BILLING, "--destination", "erp", "--reason", "test")
        deliver(app, *receiver.worker)
        assert [sequence for _, _, sequence in receiver.booked()] == [1, 2]


def test_a_discard_that_the_restore_undid_can_be_made_again():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install()
        app.enqueue("bad", "good")
        restored = scene.snapshot()
        [(bad,)] = app.sql("SELECT message_id FROM {p}outbox_message WHERE aggregate_sequence = 1")
        discard = ("outbox", "discard", bad, *BILLING, "--destination", "erp", "--reason", "test", "--reconciliation", "never applied")
        app.sql("UPDATE {p}outbox_lane SET state = 'X'")
        app.run(*discard)
        deliver(app, *receiver.worker)
        deliver(restored, *receiver.worker)
        restored.restore("begin")
        restored.restore("finish")
        assert restored.number("SELECT count(*) FROM {p}outbox_renumbered") == 2
        restored.sql("UPDATE {p}outbox_lane SET state = 'X'")
        restored.run(*discard)
        restored.enqueue("next")
        deliver(restored, *receiver.worker)
        assert receiver.names() == ["good", "next"] and lanes(restored) == [], (receiver.names(), lanes(restored))


def test_a_duplicate_under_a_new_number_moves_an_ordered_inbox_on():
    """The restore undid a discard. That message is accepted under a new number, and the one behind it is known."""
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install()
        app.enqueue("dropped", "known")
        restored = scene.snapshot()
        [(dropped,)] = app.sql("SELECT message_id FROM {p}outbox_message WHERE aggregate_sequence = 1")
        app.run("outbox", "discard", dropped, *BILLING, "--destination", "erp", "--reason", "test")
        deliver(app, *receiver.worker)
        deliver(restored, *receiver.worker)
        restored.restore("begin")
        restored.restore("finish")
        restored.enqueue("next")
        deliver(restored, *receiver.worker)
        assert receiver.names() == ["known", "dropped", "next"] and lanes(restored) == [], lanes(restored)


def test_the_log_stops_only_a_number_that_the_same_outbox_gave_out():
    with Scene() as scene:
        app, log = scene.app, scene.database("log")
        log.install_log()
        direct = {"tipo": "pedido.criado", "origem": "billing", "payload": {"pedido": "direct"}, "tenant_id": "acme", "aggregate_type": "order",
                  "aggregate_key": "42", "aggregate_sequence": 2, "correlacao_id": "019b5469-0000-7000-8000-000000000001"}
        log.run("publish", "--ndjson", stdin=json.dumps(direct) + "\n")
        app.install("log")
        app.run("outbox", "install", "--schema", "shipping")
        app.run("outbox", "route", "--schema", "shipping", "*", "log")
        app.enqueue("b1")
        app.sql(*(app.enqueue_sql(name).replace("{p}", app.prefix.replace("billing", "shipping")) for name in ("s1", "s2")))
        restored = scene.snapshot()
        deliver(app, *to_log(log))
        deliver(app, *to_log(log, "shipping"))
        app.enqueue("b2")
        deliver(app, *to_log(log))
        recreated = scene.database("recreated")
        recreated.install("log")
        recreated.enqueue("r1")
        deliver(recreated, *to_log(log))
        restored.enqueue("reused")
        deliver(restored, *to_log(log))
        assert events(log) == [("direct", 2), ("b1", 1), ("s1", 1), ("s2", 2), ("b2", 2), ("r1", 1)]
        assert [lane["error_code"] for lane in lanes(restored)] == ["AGGREGATE_SEQUENCE_REUSED"]


if __name__ == "__main__":
    tap.run(globals())
