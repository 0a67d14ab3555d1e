# lifecycle: a session keeps the result of the restore check in its plan, and outlives a restore, a jump or a promotion.
"""Each enqueue follows a RESET ALL, as in Npgsql's pool. Each case runs directly, and behind PgBouncer, which reuses its only session of a database."""
import contextlib
import functools
import itertools
import subprocess
from collections.abc import Iterator

from support import postgres, tap
from support.lifecycle import Database
from support.lossy_server import CLOCK, Server, cleanup, enqueued

server = functools.cache(Server)
names = (f"app{number}" for number in itertools.count())


def outboxes(template: str = "template0") -> Iterator[tuple[Database, Database]]:
    """Yields the operator's and the application's way to a new database, once for each kind of connection."""
    for pooled in (False, True):
        name = next(names)
        postgres.query_patiently(server().direct, f"CREATE DATABASE {name} TEMPLATE {template}")
        operator = server().at(name)
        if template == "template0":
            operator.install()
        yield operator, server().at(name, pooled)


@functools.cache
def backup() -> str:
    """The name of a database with one message."""
    postgres.query(server().direct, "CREATE DATABASE backup")
    database = server().at("backup")
    database.install()
    database.enqueue("x", key="1")
    postgres.disconnect(database.url)
    return "backup"


def enqueue(app: Database, *before: str, key: str = "1") -> int:
    return enqueued(app, key, *before, "RESET ALL")


def enqueue_four(app: Database) -> int:
    """Returns the lowest of their sequences. Fewer would take the path of a single message."""
    texts = ", ".join(f"array_fill('{text}'::text, '{{4}}')" for text in ("acme", "order", "1", "pedido.criado", "1.0.0", "{}"))
    ids, nulls = "ARRAY(SELECT gen_random_uuid() FROM generate_series(1, 4))", "'{NULL,NULL,NULL,NULL}'"
    app.sql("RESET ALL", f"SELECT {{p}}outbox_save_all({texts}, 'billing', {ids}, {ids}, {nulls}, {nulls}, {nulls}, '{{}}', '{{}}')")
    return app.number("SELECT last_sequence - 3 FROM {p}outbox_aggregate WHERE aggregate_key = '1'")


def backend(app: Database) -> int:
    return app.number("SELECT pg_backend_pid()")


def checks_of_an_enqueue(app: Database) -> int:
    calls = "SELECT coalesce(pg_stat_get_xact_function_calls('{p}outbox_restore_identity'::regproc), 0)"
    [(before,)] = app.sql("BEGIN", "RESET ALL", "SET LOCAL track_functions = 'all'", calls)
    [(after,)] = app.sql(app.enqueue_sql("x"), calls)
    app.sql("ROLLBACK")
    return int(after) - int(before)


def jumps(operator: Database) -> int:
    return operator.number("SELECT count(next_sequence) FROM {p}outbox_identity_change")


def dump(database: Database, *options: str) -> bytes:
    return subprocess.run(["pg_dump", "--format=custom", "--schema=billing", *options, database.url], stdout=subprocess.PIPE, check=True).stdout


def load(database: Database, archive: bytes, *options: str) -> None:
    subprocess.run(["pg_restore", "--single-transaction", *options, "--dbname", database.url], input=archive, check=True)


def replace_rows(operator: Database, archive: bytes) -> None:
    for table, in operator.sql("SELECT 'billing.' || tablename FROM pg_tables WHERE schemaname = 'billing'"):
        operator.sql(f"ALTER TABLE {table} DISABLE TRIGGER ALL", f"DELETE FROM {table}")
    load(operator, archive, "--data-only", "--disable-triggers")


def test_a_session_checks_once_and_starts_new_aggregates_at_an_earlier_jump() -> None:
    for operator, app in outboxes(backup()):
        jump = enqueue(operator)
        assert [checks_of_an_enqueue(app) for _ in range(10)] == [1] + [0] * 9
        assert enqueue(app, key="new") == jump > CLOCK


def test_a_session_follows_the_jump_of_an_operator() -> None:
    for operator, app in outboxes():
        assert enqueue(app) == 1 and checks_of_an_enqueue(app) == 0
        session = backend(app)
        operator.restore("begin")
        assert enqueue(app) > CLOCK and enqueue(app, key="new") > CLOCK and backend(app) == session


def test_a_session_notices_a_dump_that_is_restored_under_it() -> None:
    for operator, app in outboxes():
        enqueue(app)
        archive, session = dump(operator), backend(app)
        assert enqueue(app) == 2 and checks_of_an_enqueue(app) == 0
        operator.sql("SET client_min_messages = warning", "DROP SCHEMA billing CASCADE")
        load(operator, archive)
        assert enqueue(app, "BEGIN") > CLOCK
        app.sql("ROLLBACK")
        assert enqueue(app) > CLOCK and jumps(operator) == 1 and backend(app) == session


def test_a_session_notices_another_database_s_rows_in_the_same_tables() -> None:
    archive = dump(server().at(backup()), "--data-only")
    for operator, app in outboxes():
        assert enqueue(app) == 1 and checks_of_an_enqueue(app) == 0
        session = backend(app)
        replace_rows(operator, archive)
        assert enqueue(app) > CLOCK and backend(app) == session


def test_a_session_that_saves_batches_notices_those_rows() -> None:
    archive = dump(server().at(backup()), "--data-only")
    for operator, app in outboxes():
        assert [enqueue_four(app), enqueue_four(app)] == [1, 5]
        replace_rows(operator, archive)
        assert enqueue_four(app) > CLOCK


def test_a_snapshot_from_before_those_rows_does_not_stay_in_the_plan() -> None:
    """An enqueue that waits for the restore's locks has such a snapshot at any isolation level."""
    archive = dump(server().at(backup()), "--data-only")
    for operator, app in outboxes():
        app.sql("BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT 1")
        replace_rows(operator, archive)
        with contextlib.suppress(postgres.Error):
            enqueue(app)
        app.sql("ROLLBACK")
        assert enqueue(app) > CLOCK


def test_a_record_that_rolls_back_does_not_stay_in_the_plan() -> None:
    acknowledge = "SELECT {p}outbox_restore_apply('acknowledged', 'ana', 'test', NULL, NULL, NULL, NULL, NULL, NULL)"
    for record, undo in itertools.product(("SELECT {p}outbox_identity_notice()", acknowledge), ("ROLLBACK", "ROLLBACK TO s; COMMIT")):
        for operator, app in outboxes(backup()):
            enqueue(app, "BEGIN", "SAVEPOINT s", record)
            app.sql(undo)
            assert jumps(operator) == 0
            assert enqueue(app) > CLOCK and jumps(operator) == 1


def test_a_session_that_tried_to_enqueue_on_the_standby_jumps_after_the_promotion() -> None:
    pairs = list(outboxes())
    assert [enqueue(operator) for operator, _ in pairs] == [1, 1]
    server().copy()
    server().start_standby()
    sessions = [backend(app) for _, app in pairs]
    for _, app in pairs:
        try:
            enqueue(app)
        except postgres.Error as error:
            assert "read-only" in str(error)
        else:
            raise AssertionError("the standby took a message")
    server().promote()
    for operator, app in pairs:
        assert enqueue(app, "BEGIN") > CLOCK
        app.sql("ROLLBACK")
        assert enqueue(app) > CLOCK and jumps(operator) == 1
    assert [backend(app) for _, app in pairs] == sessions


if __name__ == "__main__":
    with cleanup:
        tap.run(globals())
