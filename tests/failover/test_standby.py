# failover: nothing is acknowledged while the synchronous standby is away, however the wait ends.
"""Arguments: the program, and the application built from service.c."""
import functools
import json
import os
import subprocess
import sys
import uuid

from support import postgres, program, tap, wait_until
from support.pair import CLEANUP, ENQUEUE, Application, Primary
from support.postgres_store import Database, PostgresStore
from support.stores import CORRELATION, ORDER_TYPE

SERVICE = os.path.abspath(sys.argv[2])
UNKNOWN = "STORE_COMMIT_UNKNOWN"


@functools.cache
def scene():
    primary = Primary()
    store = CLEANUP.enter_context(PostgresStore(primary.url))
    for words in (("outbox", "install", "-S", "billing"), ("outbox", "route", "pedido.*", "bus", "-S", "billing")):
        assert store.run(*words).status == 0
    store.write("order.json", '{"pedido": "P-1"}')
    return primary, store


def publish(event_id):
    return "publish", "-t", "pedido.criado", "-o", "loja", "--event-id", str(event_id), "--correlation-id", CORRELATION, "order.json"


def run_cancelled(*words, how="pg_cancel_backend"):
    """Returns the outcome, and how often the command waited for the standby."""
    primary, store = scene()
    with store.start(*words) as process:
        waits = primary.end_waits_until(lambda: process.poll() is not None, how)
        out, err = process.communicate()
    return program.Outcome(process.returncode, out.decode(), err.decode()), waits


def expect_unknown(*words, **more):
    outcome, waits = run_cancelled(*words, **more)
    assert waits > 0 and outcome.status != 0 and UNKNOWN in outcome.out + outcome.err, (words, outcome)


def test_a_publish_and_its_repetition_are_unknown_until_the_standby_has_the_event():
    primary, store = scene()
    both = [(*publish(uuid.uuid4()), "--store", url) for url in (primary.url, primary.pooled)]
    with primary.standby_away():
        for words in both:
            expect_unknown(*words)
            expect_unknown(*words)  # a duplicate, which writes nothing
            expect_unknown(*words, how="pg_terminate_backend")
    assert [store.run(*words).status for words in both] == [0, 0]


def test_a_statement_timeout_does_not_acknowledge_a_publish():
    primary, store = scene()
    with primary.standby_away():
        outcome = store.run(*publish(uuid.uuid4()), "--store", primary.url + "?options=-cstatement_timeout%3D1500")
    assert outcome.status != 0 and UNKNOWN in outcome.err, outcome


def test_a_lone_publisher_that_is_already_running_waits_too():
    primary, _ = scene()
    publisher = Application(SERVICE, "publish", primary.url)
    assert {publisher.ask("P") for _ in range(12)} == {"ok"}
    with primary.standby_away():
        assert publisher.ask_cancelled(primary, "P") == UNKNOWN
    assert publisher.ask("P") == "ok"


def test_commands_wait_also_when_they_find_their_work_done():
    primary, store = scene()
    store.write("other.json", json.dumps({**ORDER_TYPE, "tipo": "pedido.pago"}))
    primary.sql("CREATE ROLE auditor")
    sealed = {"type": "object", "properties": {"citizen": {"type": "string", "x-redacao": {"selar": {"titular": "/citizen"}}}}}
    store.write("sealed.json", json.dumps({**ORDER_TYPE, "tipo": "queixa.recebida", "schema": sealed}))
    store.write("complaint.json", '{"citizen": "maria"}')
    store.write("trilha.yaml", "erasure_ledger: keys.erasures\n")
    erase = ("subject", "erase", "maria", "-r", "asked", "--yes", "-k", "file:keys")
    idle = (("subject", "rotate", "-k", "file:keys"), ("subject", "reapply", "-k", "file:keys"), ("log", "index"),
            ("outbox", "resend", "-d", "bus", "--lost", "-r", "test", "--yes", "-S", "billing"),
            ("archive", "restore", "--month", "2024-01", "--yes"))
    for words in (("keyring", "add", "keys"), ("registry", "apply", "sealed.json"),
                  ("publish", "-t", "queixa.recebida", "-o", "app", "-k", "file:keys", "complaint.json"), erase, *idle):
        outcome = store.run(*words)
        assert outcome.status == 0, outcome
    with primary.standby_away():
        for words in (("init",), ("outbox", "install", "-S", "other"), ("registry", "apply", "other.json"),
                      ("registry", "deprecate", "pedido.pago", "1.0.0"), ("grant", "auditor", "--duty", "reader"),
                      ("outbox", "route", "x.*", "spare", "-S", "billing"), erase,
                      ("outbox", "pause", "-d", "spare", "-r", "test", "-S", "billing", "--store", primary.pooled)):
            expect_unknown(*words)
            expect_unknown(*words)
        for words in idle:
            expect_unknown(*words)


def test_a_worker_sends_nothing_that_the_standby_lacks():
    primary, _ = scene()
    primary.sql(ENQUEUE.format(kind="pedido.criado", key="to the bus"))
    with primary.standby_away():
        _, waits = run_cancelled("worker", "run", "-S", "billing", "-d", "bus", "--bus", "--once")
    assert waits > 0 and primary.sql("SELECT count(*) FROM core.event_log WHERE aggregate_key = 'to the bus'") == [("0",)]


def test_a_reaction_whose_wait_was_cancelled_is_not_settled():
    """The relay's outbox is on another server, so only the reaction's commit waits."""
    primary, _ = scene()
    with Database(migrated=True) as producer:
        for words in (("install",), ("route", "*", "reaction")):
            assert program.run("outbox", *words, "-S", "billing", "--store", producer.url).status == 0
        for url in (primary.url, primary.pooled):
            relay = Application(SERVICE, "react", producer.url, REACTION_URL=url)
            with primary.standby_away():
                postgres.query(producer.url, ENQUEUE.format(kind="nota.emitida", key=uuid.uuid4()))
                primary.end_waits_until(lambda: postgres.query(producer.url, "SELECT FROM billing.outbox_lane WHERE attempts >= 2"))
            postgres.query(producer.url, "UPDATE billing.outbox_lane SET due_at = now()")
            wait_until(lambda: not postgres.query(producer.url, "SELECT FROM billing.outbox_lane"), "the message is settled")
            relay.close()


def test_a_unit_of_work_and_its_empty_retry_are_unknown():
    primary, _ = scene()
    units = [(Application(SERVICE, mode, url), f"INSERT INTO effect VALUES ('{uuid.uuid4()}') ON CONFLICT DO NOTHING")
             for mode, url in (("unit", primary.url), ("unit", primary.pooled), ("deaf-unit", primary.url))]
    with primary.standby_away():
        for unit, insert in units:
            assert unit.ask_cancelled(primary, insert) == "COMMIT_UNKNOWN"
            assert unit.ask_cancelled(primary, insert) == "COMMIT_UNKNOWN"
            assert unit.ask("SET TRANSACTION READ ONLY") == "ok"
    assert {unit.ask(insert) for unit, insert in units} == {"ok"}
    with primary.standby_away():  # the server reports the transaction as committed to whoever asks afterwards
        for unit, _ in units:
            assert unit.ask_cancelled(primary, "INSERT INTO effect VALUES (random())", "pg_terminate_backend") == "COMMIT_UNKNOWN"


def test_reading_needs_no_standby_and_doctor_names_the_cause():
    primary, store = scene()
    assert store.run(*publish(uuid.uuid4())).status == 0
    primary.sql(ENQUEUE.format(kind="pedido.criado", key="overdue"))
    primary.sql("UPDATE billing.outbox_lane SET due_at = now() - interval '1 hour'")  # the health checks then try a write
    with primary.standby_away(), subprocess.Popen(["psql", "-Xq", primary.url], stdin=subprocess.PIPE, text=True, bufsize=1) as writer:
        writer.stdin.write("BEGIN; INSERT INTO effect VALUES ('not flushed');\n")
        wait_until(lambda: primary.sql("SELECT FROM pg_stat_activity WHERE state = 'idle in transaction' AND backend_xid IS NOT NULL"), "the write")
        for words in (("events", "list"), ("status",), ("restore", "status"), ("outbox", "status", "-S", "billing"), ("dlq", "list"),
                      ("outbox", "lanes", "-S", "billing"), ("outbox", "routes", "-S", "billing"), ("worker", "list", "-S", "billing"),
                      ("init", "--dry-run"), ("restore", "detach"), ("outbox", "resend", "-d", "bus", "--lost", "-S", "billing"), ("doctor",)):
            outcome, waits = run_cancelled(*words)
            assert waits == 0 and (outcome.status == 0 or words[0] in ("status", "doctor")), (words, waits, primary.last_waiters, outcome)
    assert "no synchronous standby is connected" in outcome.out, outcome


def test_a_loss_is_found_behind_a_pooler_whose_client_never_reconnects():
    """Deleting the log's end stands for the pooler's switch to a promoted standby."""
    primary, _ = scene()
    publisher = Application(SERVICE, "publish", primary.pooled)
    assert {publisher.ask("P") for _ in range(3)} == {"ok"} and publisher.ask("lost?") == "0-0"
    last = int(primary.sql("SELECT max(sequence_number) FROM core.event_log")[0][0])
    primary.sql(f"""ALTER TABLE core.event_log DISABLE TRIGGER event_log_append_only; DELETE FROM core.event_log WHERE sequence_number >= {last - 1};
        ALTER TABLE core.event_log ENABLE ALWAYS TRIGGER event_log_append_only; SELECT setval('core.event_log_sequence_number_seq', {last - 2})""")
    assert publisher.ask("P") == "ok" and publisher.ask("lost?") == f"{last - 1}-{last}"


with CLEANUP:
    tap.run(globals())
