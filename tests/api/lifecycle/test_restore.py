# lifecycle: a database that goes back in time, with and without `trilha restore`.
import time
import uuid

from support import postgres, tap, wait_until
from support.lifecycle import Database
from support.outboxes import Outbox
from support.restores import BILLING, PURGE, Scene, deliver, install_release, lanes, new_id, on_postgresql
from support.server import KIND, Server
from support.stores import parsed


def test_a_restored_producer_is_refused_loudly_and_the_procedure_delivers_everything():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install()
        app.enqueue("a1")
        deliver(app, *receiver.worker)
        app.enqueue("a2")
        careless, careful = scene.snapshot("careless"), scene.backup("careful")
        app.enqueue("a3", "a4", "a5", "a6")
        app.enqueue("b1", key="born-later")
        deliver(app, *receiver.worker)
        before = receiver.booked()
        assert len(before) == 7

        careless.enqueue("x1", "x2", "x3", "x4", "x5")
        deliver(careless, *receiver.worker)
        [lane] = lanes(careless)
        assert (lane["status"], int(lane["head_sequence"]), lane["behind"]) == ("DeadLettered", 3, 4), lane
        [conflict] = parsed(receiver.database.run("inbox", "conflicts", *BILLING, "--json").out)
        assert conflict["message_id"] == lane["message_id"] and receiver.booked() == before
        assert "trilha restore begin" in receiver.database.run("inbox", "conflicts", *BILLING).err
        assert "looks like a copy" in careful.run("outbox", "status", *BILLING).err
        for err in (app.run("outbox", "status", *BILLING).err, deliver(app, *receiver.worker).err):
            assert "restore" not in err, err

        assert "restore begin" in careful.run("restore", "reconcile", *receiver.inbox).err
        jump = int(careful.restore("begin")["outbox"]["next_sequence"])
        careful.enqueue("y1", "y2")  # safe before finish, too
        for err in (deliver(careful, *receiver.worker).err, *(careful.run("outbox", name, *BILLING).err for name in ("status", "lanes"))):
            assert "trilha restore finish" in err and "nothing was due" not in err, err
        assert receiver.booked() == before and [lane["held"] for lane in lanes(careful)] == ["DISPATCH_HELD"]
        assert "restore finish" in careful.run(*PURGE, "--messages", "0s", status=1).err
        assert careful.number("SELECT count(*) FROM {p}outbox_message") == 4

        mistyped = careful.run("restore", "reconcile", *receiver.inbox, "--consumer", "epr", status=1)
        assert "--consumer" in mistyped.err and mistyped.out == ""
        ids = {name: message for name, message, _ in before}
        *lines, summary = careful.run("restore", "reconcile", *receiver.inbox).out.splitlines()
        said = dict(line.split() for line in lines)
        assert summary == "3 unsettled, 5 missing from the outbox"
        assert said.pop(ids.pop("a2")) == "Applied" and ids.pop("a1") not in said
        assert [said.pop(message) for message in ids.values()] == ["Missing"] * 5 and list(said.values()) == ["Unknown"] * 2
        assert careful.sql("SELECT fact FROM {p}outbox_receipt ORDER BY id") == [("Applied",), ("Unknown",), ("Unknown",)]
        [destination] = careful.restore("status")["outbox"]["destinations"]
        assert (destination["unsettled"], destination["missing"]) == (3, 5)

        assert not careful.restore("finish")["outbox"]["in_progress"]
        careful.enqueue("y3")
        careful.enqueue("z1", key="born-later")
        deliver(careful, *receiver.worker)
        assert sorted((name, sequence) for name, _, sequence in receiver.booked()[7:]) == [("y1", jump), ("y2", jump + 1), ("y3", jump + 2), ("z1", jump)]
        assert lanes(careful) == []
        careful.run(*PURGE, "--messages", "0s")
        careful.restore("finish", status=1)
        steps = careful.sql("SELECT action FROM {p}outbox_restore_step WHERE action NOT IN ('installed', 'copied') ORDER BY id")
        assert steps == [("started",), ("reconciled",), ("finished",)]


def test_the_inbox_tells_a_purged_message_from_one_it_never_saw():
    with Scene() as scene:
        inbox = scene.app
        install_release(inbox)
        old = [new_id() for _ in range(4)]
        assert [inbox.accept(message, n + 1, n) for n, message in enumerate(old)] == ["new"] * 4
        never_purged = scene.backup()
        age = "UPDATE {p}inbox_message SET " + ("accepted_us = 0" if inbox.is_sqlite else "accepted_at = '2000-01-01'")
        times = ("at_us, older_than_us", f"{time.time_ns() // 1000}, 1") if inbox.is_sqlite else ("at, older_than", "now(), now() - interval '1 day'")
        inbox.sql(f"DELETE FROM {{p}}inbox_message WHERE message_id IN ('{old[0]}', '{old[1]}')",  # the purge of that release
                  f"INSERT INTO {{p}}outbox_upkeep (action, subject, row_count, user_name, reason, {times[0]}) "
                  f"VALUES ('trilha.inbox-message.purged', 'inbox', 2, 'ana', 'old', {times[1]})")
        for database in (inbox, never_purged):
            database.install()
        assert never_purged.accept(uuid.uuid4(), 2, 1) == "conflict"
        assert [inbox.accept(old[1], 2, 1), inbox.accept(new_id(), 2, 1), inbox.accept(new_id(), 4, 3)] == ["duplicate", "conflict", "conflict"]

        fresh = [str(uuid.uuid4()) for _ in range(3)]
        assert [inbox.accept(message, n + 5, n + 4) for n, message in enumerate(fresh)] == ["new"] * 3
        inbox.sql(f"{age} WHERE message_id <> '{fresh[2]}'")
        inbox.run(*PURGE, "--inbox", "1d")
        assert inbox.number("SELECT count(*) FROM {p}inbox_message") == 1
        assert [inbox.accept(old[3], 4, 3), inbox.accept(fresh[1], 6, 5), inbox.accept(fresh[2], 7, 6)] == ["duplicate"] * 3
        assert [inbox.accept(uuid.uuid4(), 7, 6), inbox.accept(new_id(), 6, 5), inbox.accept(uuid.uuid4(), 9, 8)] == ["conflict", "conflict", "held"]


def test_the_log_takes_no_second_event_with_an_aggregate_sequence():
    with Scene() as scene:
        app, log = scene.app, scene.database("log")
        app.install("log")
        log.install_log()
        worker = ("worker", "run", *BILLING, "--destination", "log", "--bus", "--log", log.url)
        app.enqueue("a1")
        restored = scene.snapshot()
        app.enqueue("a2")
        deliver(app, *worker)
        restored.enqueue("x2")
        restored.enqueue("other tenant", tenant="beta")
        deliver(restored, *worker)
        [lane] = lanes(restored)
        assert (lane["status"], lane["error_code"], int(lane["head_sequence"])) == ("DeadLettered", "AGGREGATE_SEQUENCE_REUSED", 2), lane
        assert log.sql("SELECT tenant_id, aggregate_sequence FROM {core}event_log ORDER BY 1, 2") == [("acme", "1"), ("acme", "2"), ("beta", "1")]

        restored.restore("begin")
        [(lost,)] = log.sql("SELECT event_id FROM {core}event_log WHERE aggregate_sequence = 2")
        report = restored.run("restore", "reconcile", *BILLING, "--destination", "log", "--log", log.url, "--origin", "billing").out
        assert report == f"{lane['message_id']} Unknown\n{lost} Missing\n1 unsettled, 1 missing from the outbox\n"
        assert "--origin" in restored.run("restore", "reconcile", *BILLING, "--destination", "log", "--log", log.url, "--origin", "typo", status=1).err


def test_a_breaker_that_4xx_answers_keep_open_is_explained_and_its_closing_is_logged():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install()
        app.sql(*(app.enqueue_sql("a", key=str(key)) for key in range(5)))
        for status, explained in ((409, True), (429, False), (422, True), (500, False)):
            receiver.receive = lambda *_, status=status: status
            app.run("outbox", "probe", *BILLING, "--destination", "erp")
            deliver(app, *receiver.worker)
            for name in ("status", "lanes", "breakers"):
                listed = app.run("outbox", name, *BILLING)
                assert "open" in listed.out.lower(), listed
                assert (f"erp answers {status}" in listed.err) == ("may not clear by itself" in listed.err) == explained, listed
        del receiver.receive
        app.run("outbox", "probe", *BILLING, "--destination", "erp")
        assert "relay.breaker_closed" in deliver(app, *receiver.worker).err


@tap.only_if(KIND == "sqlite")
def test_a_restore_holds_the_consumers_also_after_a_reboot():
    with Scene() as scene:
        scene.app.install_log()
        consume = ("consume", "--colony", "D-4", "--type", "pedido.criado", "--each", "--shell", "cat >>seen")
        scene.app.run(*consume, "--once")
        scene.app.restore("begin")
        scene.app.sql("UPDATE {core}consumer_lease SET boot_id = 'an earlier boot'")
        consumer = scene.app.start(*consume, stderr="consumer.log")
        scene.callback(consumer.communicate)
        scene.callback(consumer.kill)
        wait_until(lambda: "consumer.held_by_restore" in (scene.folder.path / "consumer.log").read_text(), "the consumer waits for the restore")


def test_a_restored_log_numbers_above_every_cursor_and_holds_its_consumers():
    with Scene() as scene:
        app = scene.app
        app.install_log()
        app.publish(2)
        consume = ("consume", "--colony", "D-4", "--type", "pedido.criado", "--from", "start", "--each", "--shell", "cat >>seen")
        app.run(*consume, "--once")
        first, second = scene.backup("first"), scene.backup("second")
        cursor = app.publish(3)[-1]

        first.sql("UPDATE {core}consumer_lease SET working_token = token")  # as a consumer that runs during the backup leaves it
        first.restore("begin")
        assert first.number("SELECT count(working_token) FROM {core}consumer_lease") == 0
        consumer = first.start(*consume, "--lease", "1", stderr="consumer.log")
        scene.callback(consumer.communicate)
        scene.callback(consumer.kill)
        wait_until(lambda: "trilha restore finish" in (scene.folder.path / "consumer.log").read_text(), "the consumer waits for the restore")
        listed = first.run("consumers", "list")
        assert " held " in listed.out and "trilha restore finish" in listed.err, listed
        assert {row["state"] for row in parsed(first.run("consumers", "list", "--json").out)} == {"held"}
        [number] = first.publish(1)
        assert [int(event["sequence_number"]) for event in parsed(first.run("events", "replay", "--after", str(cursor)).out)] == [number]
        assert (scene.folder.path / "seen").read_text().count("\n") == 2
        newer = first.start("consume", "--colony", "D-5", "--type", "pedido.criado", "--from", "start", "--each", "--shell", "cat >>newer", "--once",
                            stderr="newer.log")  # the backup has no lease of it
        scene.callback(newer.communicate)
        scene.callback(newer.kill)
        delivered = scene.folder.path / "newer"
        wait_until(lambda: delivered.exists() or "trilha restore finish" in (scene.folder.path / "newer.log").read_text(), "the newer consumer starts")
        assert not delivered.exists()
        first.restore("acknowledge", status=1)
        first.restore("finish")
        assert first.run("consumers", "list").err == ""
        wait_until(lambda: delivered.exists() and str(number) in delivered.read_text(), "the newer consumer goes on")
        wait_until(lambda: str(number) in (scene.folder.path / "seen").read_text(), "the consumer goes on")
        trail = parsed(first.run("audit", "list", "--entity", "restore", "--json").out)
        assert [(row["action"], row["metadata"]["reason"]) for row in trail] == [("trilha.restore.started", "test"), ("trilha.restore.finished", "test")]

        [(colony,)] = second.sql("SELECT schema_name FROM {core}colony_schema")
        second.sql(f"UPDATE {colony}{'_' if second.is_sqlite else '.'}consumer_offset SET last_sequence = {cursor}")  # a cursor that was not restored
        assert [row["state"] for row in second.restore("begin")["log"]["invalid_cursors"]] == ["cursor-ahead"]
        assert "D-4 pedido.criado: cursor-ahead" in second.run("restore", "status").out
        [again] = second.publish(1)
        assert again > number, "a second restore of one backup must not reuse the numbers of the first"
        second.run("consumers", "repair", "--colony", "D-4", "--reason", "test")
        assert second.restore("finish")["log"]["invalid_cursors"] == []
        second.run(*consume, "--once")
        assert str(again) in (scene.folder.path / "seen").read_text()


def test_grants_leases_and_reported_sequences_are_settled_by_finish():
    with Scene() as scene:
        app = scene.app
        app.install()
        credential = "relay" if app.is_sqlite else app.sql("SELECT session_user")[0][0]

        def service(verb, tenant):
            app.run("service", verb, credential, *BILLING, "--destination", "erp", "--tenant", tenant, "--operation", "pedido.criado", "--reason", "test")

        def granted():
            last = dict(app.sql("SELECT tenant_id, action FROM {p}outbox_service_change ORDER BY id"))
            return {tenant for tenant, action in last.items() if action.endswith(".granted")}

        service("grant", "acme")
        service("grant", "left")
        app.enqueue("a1", "a2")
        app.sql("UPDATE {p}outbox_lane SET state = 'L', lease_owner = 'gone', " + ("due_us = 1 << 60" if app.is_sqlite else "due_at = '9000-01-01'"))
        state = app.restore("begin", "--next-sequence", "1000")["outbox"]
        assert (state["restored_grants"], state["next_sequence"]) == (2, "1000")
        assert [(lane["status"], lane["owner"]) for lane in lanes(app)] == [("Pending", None)]

        (one,), (two,) = app.sql("SELECT message_id FROM {p}outbox_message ORDER BY aggregate_sequence")
        lost, reconcile = uuid.uuid4(), ("restore", "reconcile", *BILLING, "--destination", "erp")
        assert "line 2" in app.run(*reconcile, "--received", "-", stdin=f"{one}\nnonsense\n", status=3).err
        assert "no such destination" in app.run("restore", "reconcile", *BILLING, "--destination", "nobody", "--received", "-", status=1).err
        assert app.run(*reconcile, "--exec", "sh", "-c", """cat >/dev/null; echo '{"says":"Unknown"}'""").out.startswith(f"{one} Unknown\n{two} Unknown\n2 ")
        report = app.run(*reconcile, "--received", "-", stdin=f"{lost},5000\r\n\n{one}").out
        assert report == f"{one} Received\n{two} Unknown\n{lost} Missing\n2 unsettled, 1 missing from the outbox\n"

        app.run("outbox", "discard", one, *BILLING, "--destination", "erp", "--reason", "it has no inbox")
        assert [lane["message_id"] for lane in lanes(app)] == [two]

        assert "--grants" in app.run("restore", "finish", "--reason", "test", status=1).err
        service("revoke", "left")
        assert app.restore("finish", "--grants", "confirm")["outbox"]["next_sequence"] == "5001"
        assert granted() == {"acme"}
        app.restore("begin")
        service("grant", "new")
        app.restore("finish", "--grants", "revoke")
        assert granted() == {"new"}


@on_postgresql
def test_sequences_behind_their_tables_give_out_no_number_twice():
    with Scene() as scene:
        app = scene.app
        app.install_log()
        app.install()
        app.enqueue("of acme")
        app.sql("SELECT setval('core.event_log_sequence_number_seq', 100)")
        app.publish(2)
        assert not any(part["identity_changed"] or part["sequences_behind"] for part in app.restore("status").values())
        moved = scene.backup()
        moved.sql("SELECT setval(oid, 1, false) FROM pg_class WHERE relkind = 'S'")  # as logical replication leaves them
        state = moved.restore("status")
        assert all(part["identity_changed"] and part["sequences_behind"] and not part["in_progress"] for part in state.values()) and len(state) == 2

        assert moved.publish(1)[0] > 102
        try:
            moved.enqueue("of beta", tenant="beta")
            raise AssertionError("two aggregates share an id")
        except postgres.Error as refusal:
            assert "run_trilha_restore_acknowledge" in str(refusal)
        assert not any(part["identity_changed"] or part["sequences_behind"] for part in moved.restore("acknowledge").values())
        moved.enqueue("of beta", tenant="beta")
        moved.sql("SELECT setval(oid, 1, false) FROM pg_class WHERE relkind = 'S'")
        sent = parsed(deliver(moved, "worker", "run", *BILLING, "--destination", "erp", "--stdout").out)
        assert sorted((message["tenant_id"], message["payload"]["pedido"]) for message in sent) == [("acme", "of acme"), ("beta", "of beta")]
        moved.enqueue("the worker has moved the sequence", tenant="gamma")


@on_postgresql
def test_the_upgrade_separates_aggregates_that_share_an_id():
    with Scene() as scene:
        app = scene.app
        install_release(app)
        app.sql("SELECT {p}outbox_route_add('*', 'erp')")
        app.enqueue("purged", "of acme")
        app.sql("DELETE FROM {p}outbox_message WHERE aggregate_sequence = 1", "UPDATE {p}outbox_lane SET head_sequence = 2",
                "SELECT setval(oid, 1, false) FROM pg_class WHERE relkind = 'S'")
        app.enqueue("of beta", tenant="beta")
        assert app.number("SELECT count(DISTINCT aggregate_id) FROM {p}outbox_aggregate") == 1
        app.install()
        sent = parsed(deliver(app, "worker", "run", *BILLING, "--destination", "erp", "--stdout").out)
        assert sorted((message["tenant_id"], message["payload"]["pedido"]) for message in sent) == [("acme", "of acme"), ("beta", "of beta")]


def test_the_server_is_not_ready_during_a_restore_and_reports_a_changed_database():
    with Server() as server:
        outbox = Outbox(server)
        database = Database(server.store, outbox.url)
        server.until(lambda: server.status("/readyz").status == 200)
        database.restore("begin")
        server.until(lambda: server.metric("trilha_restore_in_progress") == 1)
        assert server.status("/readyz").status == 503 and server.status("/statusz").json()["restore"]["in_progress"]
        database.restore("finish")
        assert "went back in time too" in database.run("restore", "begin", *BILLING, "--reason", "test").err
        if not database.is_sqlite:
            database.sql("INSERT INTO core.restore_step (id, action, identity, user_name) VALUES (99, 'acknowledged', 'another server', 'test')")
        server.until(lambda: server.metric("trilha_restore_in_progress") == 0 and outbox.metric("outbox_restore_in_progress") == 1)
        assert server.status("/readyz").status == 503 and not server.status("/statusz").json()["ready"]
        database.restore("finish")
        server.until(lambda: server.status("/readyz").status == 200)
        assert server.metric("trilha_database_changed") == (not database.is_sqlite) and outbox.metric("outbox_database_changed") == 0


if __name__ == "__main__":
    tap.run(globals())
