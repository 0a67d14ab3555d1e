# hosting: a logical subscription copies the log and an outbox, and then follows them.
import contextlib
import functools
import json

from cluster import APPEND, ENQUEUE, ROOT, SHOP, Cluster, server
from support import postgres, tap, wait_until
from support.stores import parsed

ARCHIVE = ("archive", "run", "--to", "cold", "--before", "2999-01-01", "--yes")
WAL_RECORD = (ROOT / "sql/postgres/queries/session.sql").read_text().split("-- name: wal_record\n")[1].split("-- name:")[0]


@functools.cache
def enable_logical_decoding():
    for setting in ("wal_level = logical", "wal_retrieve_retry_interval = 10", "wal_writer_delay = 10"):
        postgres.query(server().url, "ALTER SYSTEM SET " + setting)
    server().control("crash")
    server().control("resume")


def contents(c, database):
    tables = [name for (name,) in c.sql(None, "SELECT schemaname || '.' || tablename FROM pg_publication_tables WHERE pubname = 'everything'")]
    return set(c.sql(None, " UNION ALL ".join(f"SELECT '{name}', t::text FROM {name} t" for name in tables), database))


@contextlib.contextmanager
def subscription(c):
    """Subscribes the database `copy` to all of `app`. Yields a function that waits until the two are equal."""
    c.create_database("copy", "owner")
    dump = c.server.client("pg_dump", "--schema-only", c.url(None))
    c.server.client("psql", "-Xq", "-v", "ON_ERROR_STOP=1", c.url(None, "copy"), stdin=dump)
    c.sql(None, "CREATE PUBLICATION everything FOR ALL TABLES WITH (publish_via_partition_root = true)")
    c.sql(None, "SELECT pg_create_logical_replication_slot('copy', 'pgoutput')")  # in one cluster it must exist beforehand
    c.sql(None, f"CREATE SUBSCRIPTION copy CONNECTION '{c.url(None)}' PUBLICATION everything WITH (create_slot = false)", "copy")

    def difference():
        errors = c.sql(None, "SELECT sync_error_count + apply_error_count FROM pg_stat_subscription_stats", "copy")
        tables = c.sql(None, "SELECT srrelid::regclass FROM pg_subscription_rel WHERE srsubstate <> 'r'", "copy")
        assert errors == [("0",)], f"the subscription failed; not ready: {tables}"
        return tables or contents(c, "app") ^ contents(c, "copy")

    def catch_up():
        wait_until(lambda: not difference(), difference)

    try:
        catch_up()
        yield catch_up
    finally:
        c.sql(None, "DROP SUBSCRIPTION copy", "copy")


def next_month(c, database="app"):
    c.sql("owner", "UPDATE core.event_log_partition SET month = month - interval '1 month'", database)
    c.trilha("owner", "log", "maintain", database=database)


def replay(c, database="app"):
    return [json.loads(line) for line in c.trilha("owner", "events", "replay", "--json", database=database).out.splitlines()]


def assert_refuses_the_id_of(c, event):
    try:
        c.sql("owner", APPEND.replace("gen_random_uuid()", f"'{event['event_id']}'"), "copy")
    except postgres.Error as error:
        assert "event_log_event_id_key" in str(error), error
    else:
        raise AssertionError("a repeated id was stored")


def test_a_subscription_to_a_schema_only_dump_gets_every_table_and_every_change():
    enable_logical_decoding()
    with Cluster("app") as c:
        c.install()
        c.publish("owner")
        c.trilha("owner", "outbox", "route", "order.*", "erp", *SHOP)
        c.sql("owner", ENQUEUE)
        with subscription(c) as catch_up:
            c.sql("owner", APPEND + ";" + ENQUEUE)
            c.trilha("owner", "outbox", "route", "invoice.*", "erp", *SHOP)
            c.trilha("owner", "grant", "app", "--duty", "reader")
            c.trilha("owner", "revoke", "app")
            c.trilha("owner", "worker", "run", *SHOP, "--destination", "erp", "--once", "--exec", "true")
            assert c.sql("owner", "SELECT DISTINCT status FROM shop.producer_outbox") == [("Dispatched",)]
            catch_up()

            # The publisher's first archiving and its conversion leave the subscriber a plain log with an archive.
            c.trilha("owner", *ARCHIVE)
            c.trilha("owner", "log", "partition", "--yes")
            next_month(c)
            c.publish("owner")
            catch_up()
        assert replay(c, "copy") == replay(c)
        assert_refuses_the_id_of(c, replay(c)[0])


def test_a_partitioned_log_replicates_across_months_and_its_subscriber_takes_over():
    enable_logical_decoding()
    with Cluster() as c:
        c.trilha("owner", "init")
        c.publish("owner")
        c.trilha("owner", "log", "partition", "--yes")
        next_month(c)
        with subscription(c) as catch_up:
            for _ in range(3):
                c.sql("owner", APPEND)
                next_month(c)
            catch_up()
            c.trilha("owner", *ARCHIVE)
            catch_up()
            assert "subscription copy" in c.trilha("owner", *ARCHIVE, database="copy", status=1).out
            c.sql("owner", "DROP TABLE core.event_log_0", "copy")  # as in a dump that was made after the archiving
            c.trilha("owner", "archive", "restore", "--all", "--yes")
            c.sql("owner", "UPDATE core.event_log_partition SET month = month - interval '1 month'")
            catch_up()
            c.trilha("owner", "log", "maintain", database="copy")
            c.trilha("owner", "log", "maintain")
            catch_up()
        events = replay(c)
        assert replay(c, "copy") == events and len(events) == 4
        # A later dump has this too. The last event is in that partition, and the open one is empty.
        [(closed,)] = c.sql("owner", "SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'core.event_log_3'::regclass AND conname ~ 'closed'")
        c.sql("owner", "ALTER TABLE core.event_log_3 ADD CONSTRAINT event_log_closed " + closed, "copy")
        c.trilha("owner", "restore", "acknowledge", "--reason", "took over", database="copy")
        for _ in range(3):
            c.publish("owner", "copy")
            next_month(c, "copy")
        assert replay(c, "copy")[:4] == events and len(replay(c, "copy")) == 7
        assert_refuses_the_id_of(c, events[1])
        c.trilha("owner", "doctor", database="copy")


def test_jumps_of_the_publisher_and_of_a_subscriber_that_takes_over_find_their_partitions():
    enable_logical_decoding()
    with Cluster() as c:
        c.trilha("owner", "init")
        c.publish("owner")
        c.trilha("owner", "log", "partition", "--yes")
        with subscription(c) as catch_up:
            for step in ("begin", "finish"):
                c.trilha("owner", "restore", step, "--reason", "drill")
                c.publish("owner")
            next_month(c)
            catch_up()
            c.sql(None, "ALTER SUBSCRIPTION copy DISABLE", "copy")
            c.publish("owner")  # which the subscriber never gets
            c.sql("owner", APPEND, "copy")
            c.publish("owner", "copy")
            c.trilha("owner", "restore", "acknowledge", "--reason", "took over", database="copy")
            for _ in range(2):
                next_month(c, "copy")
                c.publish("owner", "copy")
            assert json.loads(c.trilha("owner", "log", "status", "--json", database="copy").out)["maintenance_overdue"] is False
        old, new = ([int(event["sequence_number"]) for event in replay(c, database)] for database in ("app", "copy"))
        assert new[:3] == old[:3] and len(new) == 7 and old[3] < new[3], (old, new)


def test_a_slot_decodes_no_message_and_no_large_object_is_created():
    enable_logical_decoding()
    with Cluster("reader") as c:
        c.install()
        c.trilha("owner", "grant", "reader", "--duty", "reader")
        c.sql(None, "REVOKE EXECUTE ON FUNCTION lo_create FROM PUBLIC")
        c.sql(None, "SELECT pg_create_logical_replication_slot('other', 'test_decoding')")
        try:
            c.publish("owner")
            request = json.dumps({"tipo": "pedido.criado", "origem": "loja", "payload": {"pedido": "P-2"}}) + "\n"
            c.trilha("owner", "publish", "--ndjson", stdin=request * 3)
            assert c.sql(None, "SELECT is_called FROM core.event_log_wal_record") == [("t",)], "a publish flushed after it had released the lock"
            c.sql(None, "ALTER SEQUENCE core.event_log_wal_record RESTART")
            c.sql("reader", WAL_RECORD)
            assert c.sql(None, "SELECT is_called FROM core.event_log_wal_record") == [("t",)]
            c.sql(None, "ALTER SYSTEM SET synchronous_standby_names = 'absent'")
            c.sql(None, "SELECT pg_reload_conf()")
            wait_until(lambda: c.sql(None, "SHOW synchronous_standby_names") == [("absent",)])
            for function in ("core.require_standby", "shop.outbox_require_standby"):
                c.sql("owner", f"BEGIN; SELECT {function}(); SET LOCAL synchronous_commit = local; COMMIT")
            changes = [data for (data,) in c.sql(None, "SELECT data FROM pg_logical_slot_get_changes('other', NULL, NULL)")]
        finally:
            for statement in ("ALTER SYSTEM RESET synchronous_standby_names", "SELECT pg_reload_conf()", "SELECT pg_drop_replication_slot('other')"):
                c.sql(None, statement)
        assert sum(data.startswith("table core.event_log:") for data in changes) == 4, changes
        assert not [data for data in changes if data.startswith("message:")], changes


def test_a_schema_only_copy_is_named_and_takes_no_message_until_it_has_the_data():
    with Cluster() as c:
        c.install()
        c.create_database("copy", "owner")

        def load(*options):
            c.server.client("psql", "-Xq", "-v", "ON_ERROR_STOP=1", c.url(None, "copy"), stdin=c.server.client("pg_dump", *options, c.url(None)))
        load("--schema-only")
        for words in (("init",), ("init", "--dry-run"), ("events", "replay"), ("outbox", "install", *SHOP), ("outbox", "route", "*", "bus", *SHOP)):
            outcome = c.run(*words, TRILHA_STORE=c.url("owner", "copy"))
            assert outcome.status != 0 and "schema-only copy" in " ".join(outcome.err.split()), (words, outcome)
        found = [row for row in parsed(c.run("doctor", "--json", TRILHA_STORE=c.url("owner", "copy")).out) if row["level"] == "problem"]
        assert len(found) == 2 and all("schema-only copy" in json.dumps(row) and "install" not in row["fix"] for row in found), found

        c.sql("owner", "BEGIN; SELECT shop.outbox_route_add('*', 'bus')", "copy")
        for statement in (ENQUEUE, ENQUEUE.replace("enqueue(", "enqueue_delayed(").replace("uuid())", "uuid(), now())")):
            try:
                c.sql("owner", "SAVEPOINT s; " + statement, "copy")
                raise AssertionError(statement)
            except postgres.Error as error:
                assert "schema-only copy" in str(error), error
            c.sql("owner", "ROLLBACK TO s", "copy")
        c.sql("owner", "ROLLBACK", "copy")

        c.trilha("owner", "outbox", "route", "*", "bus", *SHOP)
        load("--data-only", "--disable-triggers")
        c.sql("owner", ENQUEUE, "copy")


def test_sessions_do_not_queue_for_their_wal_records():
    with Cluster("other") as c:
        c.install()
        c.trilha("owner", "grant", "other", "--duty", "writer")
        c.sql("owner", "BEGIN; SELECT core.event_log_flush()")
        assert c.sql("other", "SET lock_timeout = 1; SELECT core.event_log_flush(), pg_current_xact_id_if_assigned() IS NOT NULL") == [("", "t")]
        c.sql("owner", "COMMIT")


if __name__ == "__main__":
    tap.run(globals())
