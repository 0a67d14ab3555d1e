# lifecycle: a receiver that goes back in time, and sending delivered messages again.
import contextlib
import hashlib
import json
import os
import pathlib
import re
import secrets
import signal
import sqlite3
import subprocess
import tempfile
import threading

from support import postgres, program, tap, wait_until
from support.lifecycle import Database
from support.restores import BILLING, PURGE, Scene, deliver, lanes, on_postgresql
from support.stores import parsed

ERP = (*BILLING, "--destination", "erp")


def resend(database, *words, status=0):
    return database.run("outbox", "resend", *ERP, "--json", *words, status=status)


def apply(database, *words):
    [counts] = parsed(resend(database, *words, "--reason", "test", "--yes").out)
    return counts


def ids(database):
    return {json.loads(payload)["pedido"]: message for message, payload in database.sql("SELECT message_id, payload FROM {p}outbox_message")}


def statuses(database):
    names = {message: name for name, message in ids(database).items()}
    return {names[message]: status for message, status in database.sql("SELECT message_id, status FROM {p}producer_outbox WHERE destination = 'erp'")}


def report(outcome):
    *lines, summary = outcome.out.splitlines()
    return dict(line.rsplit(" ", 1) for line in lines), summary


def snapshot(receiver):
    """Returns a function that takes the receiver back to this moment."""
    copy = sqlite3.connect(":memory:")
    with receiver.lock:
        receiver.connection.backup(copy)

    def go_back():
        with receiver.lock, contextlib.closing(copy):
            copy.backup(receiver.connection)

    return go_back


def guided(receiver):
    """Answers `held` with 409, as the guide says, and returns the list of all arrivals."""
    arrivals, receive = [], receiver.receive

    def answer(headers, body):
        arrivals.append(json.loads(body)["pedido"])
        status = receive(headers, body)
        return 409 if status == 503 else status

    receiver.receive = answer
    return arrivals


def doctor(database):
    return database.run("doctor", "--json", status=1).out


def of(names, letter):
    return [name for name in names if name[0] == letter]


def test_what_a_restored_inbox_lost_is_listed_and_sent_again_in_order():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        guided(receiver)
        app.install()
        for key in "xy":
            app.enqueue(f"{key}1", key=key)
        deliver(app, *receiver.worker)
        go_back = snapshot(receiver)
        for key in "xyz":
            app.enqueue(f"{key}2", key=key)
        deliver(app, *receiver.worker)
        go_back()
        app.enqueue("x3", key="x")
        deliver(app, *receiver.worker, "--attempts", "1")
        assert sorted(receiver.names()) == ["x1", "y1"]
        assert "restore reconcile" in app.run("outbox", "status", *BILLING).err
        assert all(advice in doctor(app) for advice in ("restore reconcile", "outbox resend --since 36500d --abandon-purged --destination erp", "would repeat"))

        refused = app.run("restore", "reconcile", *receiver.inbox, status=1)
        assert "RECONCILE_START_UNKNOWN" in refused.err and "--since" in refused.err and refused.out == ""
        receiver.database.restore("begin")
        assert "restore reconcile" in receiver.database.run("outbox", "status", *BILLING).err
        assert "on each producer" in doctor(receiver.database)
        lost = {ids(app)[name]: "Lost" for name in ("x2", "y2", "z2")}
        assert report(app.run("restore", "reconcile", *receiver.inbox)) == (lost, "3 lost by the destination")
        receiver.database.restore("finish")
        assert report(app.run("restore", "reconcile", *receiver.inbox)) == (lost, "3 lost by the destination")
        assert "outbox resend" in doctor(app) and "outbox resend" in app.run("outbox", "status", *BILLING).err

        app.run(*PURGE, "--messages", "0s")
        assert sorted(ids(app)) == ["x2", "x3", "y2", "z2"], "a purge keeps what is lost"
        before = statuses(app)
        assert app.run("outbox", "resend", *ERP, "--lost").out.startswith("messages that would be sent again: 3 (lanes: 3)\n")
        assert statuses(app) == before and app.number("SELECT count(*) FROM {p}outbox_operation") == 0
        assert apply(app, "--lost")["messages"] == 3
        assert apply(app, "--lost")["messages"] == 0
        deliver(app, *receiver.worker)
        assert [of(receiver.names(), key) for key in "xyz"] == [["x1", "x2", "x3"], ["y1", "y2"], ["z2"]]
        assert lanes(app) == [] and "resend" not in app.run("outbox", "status", *BILLING).err
        assert sorted(app.sql("SELECT message_id, action, reason FROM {p}outbox_operation")) == [
            (message, "trilha.outbox-message.resent", "test") for message in sorted(lost)]
        assert report(app.run("restore", "reconcile", *receiver.inbox)) == ({}, "0 lost by the destination")
        app.enqueue("y3", key="y")
        deliver(app, *receiver.worker)
        assert receiver.names()[-1] == "y3"


def test_reconciling_starts_at_the_last_write_under_the_old_identity():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install()
        app.enqueue("a1")
        deliver(app, *receiver.worker)
        column, hour = ("_us", "3600000000") if app.is_sqlite else ("_at", "interval '1 hour'")
        app.run(*PURGE, "--messages", "0s")
        app.sql(f"UPDATE {{p}}outbox_aggregate SET last_created{column} = last_created{column} - {hour}")
        receiver.database.sql("UPDATE {p}inbox_message SET accepted_us = accepted_us - 7200000000")
        restored = scene.backup()
        app.enqueue("a2")
        deliver(app, *receiver.worker)
        receiver.database.sql("UPDATE {p}inbox_message SET accepted_us = accepted_us - 1800000000")  # the failover was half an hour ago
        restored.enqueue("a3")
        restored.restore("begin")
        said, _ = report(restored.run("restore", "reconcile", *receiver.inbox))
        assert said == {ids(restored)["a3"]: "Unknown", ids(app)["a2"]: "Missing"}


def test_doctor_leads_through_a_restore_and_what_is_missing_can_be_listed_after_it():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install_log()
        app.install()
        app.enqueue("a1")
        restored = scene.backup()
        app.enqueue("a2")
        deliver(app, *receiver.worker)

        def advice():
            return [row["fix"] for row in parsed(doctor(restored)) if row["check"] == "restore"]

        assert "trilha restore begin --reason" in doctor(restored)
        restored.restore("begin")
        assert "trilha restore reconcile --schema billing --destination erp --inbox URL" in advice()
        [since] = re.findall("restore reconcile --since ([^`]+)`", restored.run("restore", "finish", "--reason", "too early").err)
        assert "restore begin" not in restored.run("restore", "finish", "--reason", "again", status=1).err
        assert report(restored.run("restore", "reconcile", *receiver.inbox, "--since", since))[0] == {ids(app)["a2"]: "Missing"}


def test_a_lost_message_is_noticed_after_it_was_renumbered_and_purged():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install()
        restored = scene.snapshot()
        app.enqueue("undone")
        deliver(app, *receiver.worker)
        go_back = snapshot(receiver)
        restored.enqueue("renumbered")
        deliver(restored, *receiver.worker)
        restored.restore("begin", "--next-sequence", "100")
        restored.restore("finish")
        deliver(restored, *receiver.worker)
        restored.run(*PURGE, "--messages", "0s")
        go_back()
        assert report(restored.run("restore", "reconcile", *receiver.inbox, "--since", "1h"))[0].get("acme/order/42/100") == "Purged"
        assert apply(restored, "--lost", "--abandon-purged")["purged"] == 1
        restored.enqueue("next")
        deliver(restored, *receiver.worker)
        assert receiver.names() == ["undone", "next"] and restored.number("SELECT count(*) FROM {p}outbox_lost") == 0


def test_a_list_and_a_program_tell_what_was_lost_and_a_later_answer_corrects_it():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install()
        app.enqueue("a1", "a2", "a3")
        deliver(app, *receiver.worker)
        known, reconcile = ids(app), ("restore", "reconcile", *ERP, "--since", "1h")
        listed = app.run(*reconcile, "--received", "-", stdin=known["a1"])
        assert report(listed) == ({known["a2"]: "Lost", known["a3"]: "Lost"}, "2 lost by the destination")
        script = f"""grep -q {known["a3"]} && echo '{{"says":"Unknown"}}' || echo '{{"says":"Applied"}}'"""
        assert report(app.run(*reconcile, "--exec", "sh", "-c", script))[0] == {known["a3"]: "Lost"}
        assert "ANSWER_INVALID" in app.run(*reconcile, "--exec", "sh", "-c", """cat >/dev/null; echo '{"says":"no"}'""", status=3).err
        assert apply(app, "--lost")["messages"] == 1 and statuses(app) == {"a1": "Dispatched", "a2": "Dispatched", "a3": "Pending"}


def test_a_restored_log_gets_its_lost_events_again():
    with Scene() as scene:
        log, app = scene.app, scene.database("producer")
        log.install_log()
        app.install()
        app.enqueue("a1")
        worker = ("worker", "run", *ERP, "--bus", "--log")
        deliver(app, *worker, log.url)
        restored = scene.backup()
        app.enqueue("a2", "a3")
        deliver(app, *worker, log.url)
        restored.restore("begin")
        restored.restore("finish")
        known = ids(app)
        assert report(app.run("restore", "reconcile", *ERP, "--log", restored.url))[0] == {known["a2"]: "Lost", known["a3"]: "Lost"}
        apply(app, "--lost")
        deliver(app, *worker, restored.url)
        assert restored.sql("SELECT event_id FROM {core}event_log ORDER BY sequence_number") == [(known[name],) for name in ("a1", "a2", "a3")]


def test_purged_losses_are_named_and_abandoning_them_frees_the_lane():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        guided(receiver)
        app.install()
        for key in "xy":
            app.enqueue(f"{key}1", key=key)
        deliver(app, *receiver.worker)
        go_back = snapshot(receiver)
        app.enqueue("x2", key="x")
        deliver(app, *receiver.worker)
        app.run(*PURGE, "--messages", "0s")
        app.enqueue("x3", key="x")
        deliver(app, *receiver.worker)
        go_back()
        said, summary = report(app.run("restore", "reconcile", *receiver.inbox, "--since", "1h"))
        assert said == {"acme/order/x/2": "Purged", ids(app)["x3"]: "Lost"} and "1 lost by the destination, 1 aggregates" in summary
        assert apply(app, "--lost")["purged"] == 1
        deliver(app, *receiver.worker, "--attempts", "1")
        assert "x3" not in receiver.names() and "--abandon-purged" in doctor(app)
        assert apply(app, "--lost", "--abandon-purged")["purged"] == 1
        deliver(app, *receiver.worker)
        assert of(receiver.names(), "x") == ["x1", "x3"] and app.number("SELECT count(*) FROM {p}outbox_lost") == 0
        assert app.sql("SELECT aggregate_sequence FROM {p}outbox_operation WHERE action = 'trilha.outbox-message.abandoned'") == [("2",)]

        receiver.database.run(*PURGE, "--inbox", "0s")
        compared = app.run("restore", "reconcile", *receiver.inbox, "--since", "1h")
        assert report(compared)[0] == {} and "the inbox was purged" in compared.err


def test_a_resend_gives_an_inbox_that_becomes_ordered_its_positions():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        guided(receiver)
        receiver.ordered = False
        app.install()
        for key in "xy":
            app.enqueue(f"{key}1", key=key)
        deliver(app, *receiver.worker)
        app.run(*PURGE, "--messages", "0s")
        for key in "yz":
            app.enqueue(f"{key}2", key=key)
        deliver(app, *receiver.worker)
        before = receiver.names()
        receiver.ordered = True
        for key in "yz":
            app.enqueue(f"{key}3", key=key)
        deliver(app, *receiver.worker, "--attempts", "1")
        assert receiver.names() == before
        apply(app, "--since", "36500d", "--abandon-purged")
        app.enqueue("x3", key="x")
        deliver(app, *receiver.worker)
        assert [of(receiver.names(), key) for key in "xyz"] == [["x1", "x3"], ["y1", "y2", "y3"], ["z2", "z3"]], (receiver.names(), lanes(app))


def test_a_resend_skips_discards_and_other_destinations_and_crosses_a_jump():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        arrivals = guided(receiver)
        app.install()
        go_back = snapshot(receiver)
        app.enqueue("a1")
        app.enqueue("t1", tenant="other")
        deliver(app, *receiver.worker)
        app.enqueue("dropped")
        app.run("outbox", "discard", ids(app)["dropped"], *ERP, "--reason", "test")
        app.run("outbox", "route", *BILLING, "pedido.*", "shop")
        app.enqueue("a2")
        app.run("outbox", "route", "--remove", *BILLING, "*", "erp")
        app.enqueue("elsewhere")
        app.run("outbox", "route", *BILLING, "*", "erp")
        app.restore("begin")
        app.restore("finish")
        app.enqueue("a3")
        deliver(app, *receiver.worker)
        known = ids(app)
        scene.folder.write("fixed.json", '{"pedido":"a2"  }')
        app.run("outbox", "correct", known["a2"], "fixed.json", *BILLING, "--reason", "test")
        app.enqueue("a4")

        for name, code in (("dropped", "MESSAGE_NOT_DELIVERED"), ("a4", "MESSAGE_NOT_DELIVERED"), ("elsewhere", "MESSAGE_NOT_FOUND")):
            assert code in resend(app, known.get(name) or ids(app)[name], status=1).err
        assert "MESSAGE_NOT_FOUND" in resend(app, known["a1"], "--tenant", "other", status=1).err
        assert "DESTINATION_UNKNOWN" in app.run("outbox", "resend", *BILLING, "--destination", "nobody", "--lost", status=1).err
        resend(app, known["a1"], "--lost", status=2)
        resend(app, known["a1"], "--yes", status=2)
        assert parsed(resend(app, "--since", "1h", "--tenant", "other").out)[0]["messages"] == 1
        assert parsed(resend(app, "--since", "2999-01-01T00:00:00Z").out)[0]["messages"] == 0

        counts = apply(app, known["a1"].upper())
        assert (counts["selected"], counts["messages"], counts["lanes"], counts["corrected"]) == (1, 3, 1, 1)
        go_back()
        arrivals.clear()
        deliver(app, *receiver.worker)
        assert arrivals == receiver.names() == ["a1", "a2", "a3", "a4"]
        assert statuses(app) == {**dict.fromkeys(("a1", "a2", "a3", "a4", "t1"), "Dispatched"), "dropped": "Discarded"}
        apply(app, known["a3"])
        deliver(app, *receiver.worker)
        assert arrivals[4:] == ["a3", "a4"] and len(receiver.names()) == 4
        shown = parsed(app.run("outbox", "show", known["a3"], *BILLING, "--json").out)
        assert json.dumps(shown).count('"Dispatched"') == 1
        assert [lane["message_id"] for lane in lanes(app)] == [known["a2"]], "the other destination's lane stays"


def test_a_leased_lane_is_fenced_and_starts_when_its_lease_has_run_out():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        arrivals = guided(receiver)
        app.install()
        app.enqueue("a1")
        deliver(app, *receiver.worker)
        app.enqueue("a2")
        receiver.answering.clear()
        worker = threading.Thread(target=deliver, args=(app, *receiver.worker))
        worker.start()
        wait_until(lambda: "a2" in arrivals, "the worker is sending")
        assert apply(app, ids(app)["a1"])["leased"] == 1
        receiver.answering.set()
        worker.join()
        assert arrivals == ["a1", "a2"] and statuses(app) == {"a1": "Dispatching", "a2": "Pending"}
        app.sql("UPDATE {p}outbox_lane SET " + ("due_us = 1" if app.is_sqlite else "due_at = now()"))
        deliver(app, *receiver.worker)
        assert arrivals == ["a1", "a2", "a1", "a2"] and lanes(app) == []


def test_a_purge_between_the_count_and_the_move_is_reported():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install()
        app.enqueue("a1")
        deliver(app, *receiver.worker)
        running = app.start("outbox", "resend", *ERP, "--since", "1h", "--reason", "test", "--yes", "--json", TRILHA_FAULT="outbox.resend.planned=pause")
        scene.callback(running.kill)
        os.waitid(os.P_PID, running.pid, os.WSTOPPED)
        app.run(*PURGE, "--messages", "0s")
        running.send_signal(signal.SIGCONT)
        counts = json.loads(running.communicate(timeout=program.TIMEOUT_S)[0])
        assert (counts["messages"], counts["purged"]) == (0, 1) and lanes(app) == []


def test_more_aggregates_and_messages_than_one_transaction_takes_are_all_found_and_sent():
    with Scene() as scene:
        app = scene.app
        app.install()
        app.sql(*(app.enqueue_sql("a", key=str(key)) for key in range(520)), *(app.enqueue_sql("b", key="7") for _ in range(2100)))
        now = "1700000000000000" if app.is_sqlite else "now()"
        app.sql(f"INSERT INTO {{p}}outbox_delivery SELECT aggregate_id, 0, 1, last_sequence, {now} FROM {{p}}outbox_aggregate", "DELETE FROM {p}outbox_lane",
                *(() if app.is_sqlite else ("UPDATE {p}outbox_aggregate SET awake = 0",)))
        said, _ = report(app.run("restore", "reconcile", *ERP, "--since", "2020-01-01T00:00:00Z", "--received", "-", "--allow-empty", stdin=""))
        assert len(said) == 2620
        counts = apply(app, "--lost")
        assert (counts["messages"], counts["lanes"]) == (2620, 520)
        assert app.sql("SELECT status, count(*) FROM {p}producer_outbox GROUP BY 1") == [("Pending", "2620")]


@on_postgresql
def test_a_resend_waits_for_an_open_producer_and_keeps_lane_keys_exact():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        arrivals = guided(receiver)
        app.install()
        app.enqueue("a1", key="a")
        app.sql("BEGIN ISOLATION LEVEL REPEATABLE READ", app.enqueue_sql("b1", key="b"), app.enqueue_sql("c1", key="c"), "COMMIT")
        deliver(app, *receiver.worker)
        producer = app.url + ("&" if "?" in app.url else "?") + "application_name=producer"
        scene.callback(postgres.disconnect, producer)
        postgres.query(producer, "BEGIN; " + app.enqueue_sql("b2", key="b").replace("{p}", app.prefix))
        running = app.start("outbox", "resend", *ERP, "--since", "1h", "--reason", "test", "--yes")
        wait_until(lambda: app.number("SELECT count(*) FROM {p}outbox_operation") == 2, "the other aggregates are not held up")
        postgres.query(producer, app.enqueue_sql("a2", key="a").replace("{p}", app.prefix) + "; COMMIT")
        running.communicate(timeout=program.TIMEOUT_S)
        assert running.returncode == 0
        app.enqueue("c2", key="c")
        assert len(lanes(app)) == 3
        arrivals.clear()
        deliver(app, *receiver.worker)
        assert [of(arrivals, key) for key in "abc"] == [["a1", "a2"], ["b1", "b2"], ["c1", "c2"]] and lanes(app) == []


@on_postgresql
def test_an_operator_repairs_a_receiver_that_failed_over_while_nobody_was_there():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        pair = tempfile.mkdtemp(prefix="trilha-pair-")
        os.chmod(pair, 0o755)  # under root, the servers run as another user

        def replica(verb, *words):
            subprocess.run([program.ROOT / "tools/private-replica", verb, pair, *words], check=True, capture_output=True)

        scene.callback(replica, "stop")
        replica("start", "--owner", str(os.getpid()))
        inbox, standby = (Database(scene.folder, pathlib.Path(pair, node, "url").read_text().strip()) for node in "ab")
        for server in (inbox, standby):
            scene.callback(postgres.disconnect, server.url)

        def receive(headers, body):
            values = f"'acme', 'erp', '{headers['ce-id']}', '{hashlib.sha256(body).hexdigest()}', 'order', '{headers['ce-subject']}'"
            numbers = f"{headers['ce-sequence']}, {headers.get('ce-previoussequence') or 0}"
            [(outcome,)] = inbox.sql(f"SELECT outcome FROM {{p}}inbox_accept_ordered({values}, {numbers})")
            return {"new": 200, "duplicate": 200, "held": 409}[outcome]

        receiver.receive = receive
        inbox.install()
        app.install()
        app.sql(*(app.enqueue_sql(f"{key}1", key=key) for key in "xy"))
        deliver(app, *receiver.worker)
        for server, setting in ((inbox, "synchronous_standby_names"), (standby, "primary_conninfo")):
            server.sql(f"ALTER SYSTEM SET {setting} = ''")
            server.sql("SELECT pg_reload_conf()")
        wait_until(lambda: standby.number("SELECT count(*) FROM pg_stat_wal_receiver") == 0, "the standby is cut off")
        app.sql(*(app.enqueue_sql(f"{key}2", key=key) for key in "xyz"))
        deliver(app, *receiver.worker)
        replica("kill", "a")
        replica("promote", "b")
        inbox = standby
        app.sql(app.enqueue_sql("x3", key="x"), app.enqueue_sql("w1", key="w"))
        deliver(app, *receiver.worker, "--attempts", "1")

        role = "operator_" + secrets.token_hex(6)
        app.sql(f"CREATE ROLE {role}")
        scene.callback(lambda: app.sql(f"DROP OWNED BY {role}", f"DROP ROLE {role}"))
        app.run("outbox", "grant", role, "--duty", "operator", *BILLING)
        operator = Database(scene.folder, app.url + ("&" if "?" in app.url else "?") + f"options=-crole%3D{role}")
        reconcile = ("restore", "reconcile", *ERP, "--inbox", inbox.url, "--inbox-schema", "billing")
        lost = {ids(app)[name]: "Lost" for name in ("x2", "y2", "z2")}
        assert report(operator.run(*reconcile))[0] == lost
        inbox.restore("acknowledge")
        assert report(operator.run(*reconcile))[0] == lost
        operator.run("restore", "detach", status=1)
        apply(operator, "--lost")
        deliver(app, *receiver.worker)
        assert lanes(app) == [] and inbox.number("SELECT count(*) FROM {p}inbox_message") == 7


if __name__ == "__main__":
    tap.run(globals())
