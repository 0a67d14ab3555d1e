# failover: everything runs on a server that refuses its WAL and control functions.
"""Functions are catalog rows of one database, so the shared server's others are not affected.
Arguments: the program, and the application built from service.c."""
import contextlib
import os
import secrets
import sys

from support import postgres, tap
from support.pair import CLEANUP, ENQUEUE, Application
from support.postgres_store import SERVER, Database, PostgresStore
from support.stores import order

SERVICE = os.path.abspath(sys.argv[2])
POSITIONS = ("pg_current_wal_flush_lsn", "pg_current_wal_insert_lsn")
ALL = (*POSITIONS, "pg_current_wal_lsn", "pg_walfile_name", "pg_wal_lsn_diff", "lo_create", "pg_control_system",
       "pg_control_checkpoint", "pg_control_recovery", "pg_stat_get_bgwriter_stat_reset_time")


def refuse(url, names, how):
    """`how` is "revoked", "absent" or the SQLSTATE that a stand-in raises."""
    for signature, name, arguments, result in postgres.query(url, f"""SELECT oid::regprocedure, proname, pg_get_function_arguments(oid),
            pg_get_function_result(oid) FROM pg_proc WHERE proname = ANY ('{{{",".join(names)}}}')"""):
        if how == "revoked":
            postgres.query(url, f"REVOKE EXECUTE ON FUNCTION {signature} FROM PUBLIC")
            continue
        postgres.query(url, f"ALTER FUNCTION {signature} RENAME TO hidden_{name}")
        if how != "absent":
            postgres.query(url, f"CREATE FUNCTION pg_catalog.{name}({arguments}) RETURNS {result} LANGUAGE plpgsql "
                                f"AS $$ BEGIN RAISE 'not on this server' USING ERRCODE = '{how}'; END $$")


@contextlib.contextmanager
def hosted():
    """Yields the superuser's URL, and that of the database's owner."""
    role = "hosted_" + secrets.token_hex(6)
    postgres.query(SERVER, f"CREATE ROLE {role} LOGIN PASSWORD 'pw'")
    try:
        with Database() as database:
            postgres.query(database.url, f"ALTER DATABASE {database.name} OWNER TO {role}")
            yield database.url, f"postgresql://{role}:pw@{database.url.rsplit('@', 1)[-1]}"
    finally:
        postgres.query(SERVER, f"DROP ROLE {role}")


def run(store, *words):
    outcome = store.run(*words)
    assert outcome.status == 0, (words, outcome)
    return outcome.out


def expect_maintenance(store, admin):
    postgres.query(admin, "ALTER TABLE core.event_log DISABLE TRIGGER event_log_append_only; UPDATE core.event_log SET criado_em = '2024-01-15' "
                          "WHERE sequence_number < 3; ALTER TABLE core.event_log ENABLE ALWAYS TRIGGER event_log_append_only")
    for words in (("log", "partition", "--yes"), ("archive", "run", "--to", "cold", "--yes"), ("archive", "verify"),
                  ("archive", "restore", "--month", "2024-01", "--yes"), ("log", "maintain"), ("log", "index"), ("status",),
                  ("outbox", "resend", "-S", "billing", "-d", "bus", "--since", "1h", "-r", "test", "--yes"),
                  ("restore", "detach", "-r", "test", "--force", "--confirm", admin.rsplit("@", 1)[-1].partition("?")[0])):
        run(store, *words)


def expect_working(names, how, maintains=False):
    with hosted() as (admin, url):
        refuse(admin, names, how)
        with PostgresStore(url) as store:
            run(store, "outbox", "install", "-S", "billing")
            run(store, "outbox", "route", "*", "bus", "-S", "billing")
            for _ in range(2):
                assert store.publish({"pedido": "P"}, "--event-id", "a1b2c3d4-e5f6-7890-abcd-ef1234567890").status == 0
            assert store.ndjson([order(n) for n in range(3)]).status == 0
            unit = Application(SERVICE, "unit", url)
            assert unit.ask(ENQUEUE.format(kind="pedido.criado", key="k")) == "ok"
            unit.close()
            run(store, "worker", "run", "-S", "billing", "-d", "bus", "--bus", "--once")
            assert len(run(store, "events", "replay").splitlines()) == 5
            run(store, "restore", "status")
            assert "SQLSTATE" not in store.run("doctor").out
            if maintains:
                expect_maintenance(store, admin)


def test_revoked_functions():
    expect_working(ALL, "revoked")


def test_functions_that_need_another_wal_level():
    expect_working(ALL, "55000", maintains=True)


def test_unsupported_functions():
    expect_working(ALL, "0A000")


def test_absent_functions():
    expect_working(ALL, "absent")


def test_a_writer_flushes_under_the_lock_when_some_reader_cannot_check_the_wal():
    with hosted() as (admin, url), PostgresStore(url) as store:
        postgres.query(admin, """CREATE TABLE seen (level text); GRANT ALL ON seen TO PUBLIC;
            CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql
                AS $$ BEGIN INSERT INTO public.seen VALUES (current_setting('synchronous_commit')); RETURN NULL; END $$;
            CREATE TRIGGER note AFTER INSERT ON core.event_log FOR EACH ROW EXECUTE FUNCTION note()""")
        assert store.publish({"pedido": "P"}, "--store", admin).status == 0
        refuse(admin, POSITIONS, "revoked")
        assert store.publish({"pedido": "P"}, "--store", admin).status == 0
        assert postgres.query(admin, "SELECT level FROM seen") == [("off",), ("on",)]


def test_a_running_handle_survives_a_revocation():
    with hosted() as (admin, url), PostgresStore(url):
        publisher = Application(SERVICE, "publish", url)
        assert [publisher.ask("P"), publisher.ask("lost?")] == ["ok", "0-0"]
        refuse(admin, ALL, "revoked")
        assert [publisher.ask("lost?"), publisher.ask("P"), publisher.ask("P")] == ["0-0", "ok", "ok"]
        publisher.close()


with CLEANUP:
    tap.run(globals())
