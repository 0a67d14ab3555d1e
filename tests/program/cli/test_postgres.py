# cli: the same commands on a PostgreSQL database.
import json
import secrets

from support import program, tap, wait_until
from support.postgres_store import Database, PostgresStore, psql, query_patiently
from support.stores import order, parsed


def test_main_job_works_on_postgresql():
    with Database() as database, PostgresStore(database.url) as store:
        assert store.publish({"pedido": "P-1", "cliente": "Maria"}, "--json").status == 0
        assert store.ndjson([order(n) for n in range(1500)], "--json").status == 0
        assert store.publish({"total": -1}).status == 3
        assert store.events("--limit", "1")["linhas"][0]["payload"] == {"pedido": "P-1"}
        replayed = parsed(store.run("events", "replay").out)
        assert [row["sequence_number"] for row in replayed] == [str(n) for n in range(1, 1502)]
        assert "already there" in store.run("init").out


def test_a_role_without_a_duty_is_told_which_grant_an_outbox_takes():
    role = "cli_" + secrets.token_hex(6)
    with Database() as database, PostgresStore(database.url) as store:
        assert store.run("outbox", "install", "--schema", "billing").status == 0
        psql(database.url, "-c", f"CREATE ROLE {role} LOGIN PASSWORD 'pw'")
        try:
            scheme, _, rest = database.url.partition("://")
            store.url = f"{scheme}://{role}:pw@{rest.rsplit('@', 1)[-1]}"
            outcome = store.run("outbox", "lanes", "--schema", "billing")
            assert outcome.status == 1 and "permission denied for schema billing" in outcome.err, outcome
            assert "`trilha outbox grant ROLE --duty DUTY --schema billing`" in outcome.err and "trilha_writer" not in outcome.err, outcome
        finally:
            psql(database.url, "-c", f"DROP ROLE {role}")


def test_reading_a_database_with_only_an_outbox_fails_no_statement():
    with Database() as database, PostgresStore(database.url) as store:
        def rollbacks():
            """A session reports its statistics before it ends."""
            where = f"WHERE datname = '{database.name}'"
            wait_until(lambda: query_patiently(f"SELECT count(*) FROM pg_stat_activity {where}") == [("0",)])
            return query_patiently(f"SELECT xact_rollback FROM pg_stat_database {where}")

        assert store.run("outbox", "install", "--schema", "billing").status == 0
        before = rollbacks()
        for command in ("status", "outbox lanes", "outbox status", "audit list", "restore status"):
            assert store.run(*command.split()).status == 0, command
            assert rollbacks() == before, command


def test_tail_sees_what_another_process_publishes_on_postgresql():
    with Database() as database, PostgresStore(database.url) as store:
        process = store.start("events", "tail", "--from-start")
        assert store.publish({"pedido": "P-1"}).status == 0
        line, = program.read_lines(process, 1)
        assert json.loads(line)["sequence_number"] == "1"
        process.terminate()
        process.communicate(timeout=program.TIMEOUT_S)
        assert process.returncode == 0


def test_printed_sql_makes_a_store_that_init_finds_complete():
    with Database() as database, program.Folder() as folder:
        sql = folder.run("init", "--print-sql", "--store", database.url)
        assert sql.status == 0
        folder.write("trilha.sql", sql.out)
        psql(database.url, "-f", str(folder.path / "trilha.sql"))
        outcome = folder.run("init", "--store", database.url)
        assert outcome.status == 0 and ": applied" not in outcome.out, outcome
        assert folder.run("events", "list", "--store", database.url).status == 0


def test_database_without_a_schema_says_trilha_init():
    with Database() as database, program.Folder() as folder:
        outcome = folder.run("events", "list", "--store", database.url)
        assert outcome.status == 4 and "trilha init" in outcome.err, outcome


if __name__ == "__main__":
    tap.run(globals())
