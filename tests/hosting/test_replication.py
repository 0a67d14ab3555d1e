# hosting: a logical subscription copies the log and an outbox, and then follows them.
from cluster import APPEND, ENQUEUE, SHOP, Cluster, server, tap, until
from postgres import query


def contents(c, database):
    tables = [name for (name,) in c.sql(None, "SELECT schemaname || '.' || tablename FROM pg_publication_tables WHERE pubname = 'everything'")]
    return set(c.sql(None, " UNION ALL ".join(f"SELECT '{name}', t::text FROM {name} t" for name in tables), database))


def test_a_subscription_to_a_schema_only_dump_gets_every_table_and_every_change():
    for setting in ("wal_level = logical", "wal_retrieve_retry_interval = 10", "wal_writer_delay = 10"):
        query(server().url, "ALTER SYSTEM SET " + setting)
    server().control("crash")
    server().control("resume")
    with Cluster("app") as c:
        c.install()
        c.publish("owner")
        c.trilha("owner", "outbox", "route", "order.*", "erp", *SHOP)
        c.sql("owner", ENQUEUE)
        c.create_database("copy", "owner")
        dump = c.server.client("pg_dump", "--schema-only", c.url(None))
        c.server.client("psql", "-Xq", "-v", "ON_ERROR_STOP=1", c.url(None, "copy"), stdin=dump)
        c.sql(None, "CREATE PUBLICATION everything FOR ALL TABLES")
        c.sql(None, "SELECT pg_create_logical_replication_slot('copy', 'pgoutput')")  # in one cluster it must exist beforehand
        c.sql(None, f"CREATE SUBSCRIPTION copy CONNECTION '{c.url(None)}' PUBLICATION everything WITH (create_slot = false)", "copy")

        def unready():
            errors = c.sql(None, "SELECT sync_error_count + apply_error_count FROM pg_stat_subscription_stats", "copy")
            tables = c.sql(None, "SELECT srrelid::regclass FROM pg_subscription_rel WHERE srsubstate <> 'r'", "copy")
            assert errors == [("0",)], f"the subscription failed; not ready: {tables}"
            return tables

        def difference():
            return unready() or contents(c, "app") ^ contents(c, "copy")

        try:
            until(lambda: not difference(), difference)
            c.sql("owner", APPEND + ";" + ENQUEUE)
            c.trilha("owner", "outbox", "route", "invoice.*", "erp", *SHOP)
            c.trilha("owner", "grant", "app", "--duty", "reader")
            c.trilha("owner", "revoke", "app")
            c.trilha("owner", "worker", "run", *SHOP, "--destination", "erp", "--once", "--exec", "true")
            assert c.sql("owner", "SELECT DISTINCT status FROM shop.producer_outbox") == [("Dispatched",)]
            until(lambda: not difference(), difference)
        finally:
            c.sql(None, "DROP SUBSCRIPTION copy", "copy")


if __name__ == "__main__":
    tap.run(globals())
