# lifecycle: PostgreSQL fails over and loses data, twice, and nobody runs a command.
"""One server stands for primary and standby: it is started again from an older copy of its files, and promoted. Clients and PgBouncer keep its address."""
import functools

from support import tap, wait_until
from support.lifecycle import InboxReceiver
from support.lossy_server import CLOCK, Server, cleanup, enqueued, refuse
from support.stores import CORRELATION, parsed

RAW_EVENT = ("INSERT INTO core.event_log (event_id, tipo, origem, correlacao_id, payload) "
             f"VALUES (gen_random_uuid(), 'pedido.criado', 'sql', '{CORRELATION}', '{{}}') RETURNING sequence_number")
WAL, CONTROL = ("pg_current_wal_lsn()", "pg_walfile_name(pg_lsn)"), ("pg_control_system()", "pg_control_recovery()", "pg_control_checkpoint()")


def allow(database, functions):
    for function in functions:
        database.sql(f"DROP FUNCTION pg_catalog.{function}", f"ALTER FUNCTION pg_catalog.real_{function} RENAME TO {function.split('(')[0]}")


def changed(database):
    return [part["identity_changed"] for part in database.restore("status").values()]


def keep_running(database, *words):
    process = database.start(*words, stderr="running.log")
    cleanup.callback(process.communicate)
    cleanup.callback(process.kill)


@functools.cache
def failed_over():
    """The databases are prepared together, because a failover takes seconds."""
    s = Server()
    s.app, s.quiet, s.partitioned, s.hosted = s.create("app"), s.create("quiet"), s.create("partitioned"), s.create("hosted", WAL)
    s.receiver = cleanup.enter_context(InboxReceiver(s.folder))
    s.partitioned.run("log", "partition", "--yes")
    s.app.enqueue("a1")
    s.app.publish(1)
    for database in (s.quiet, s.partitioned):
        assert database.number(RAW_EVENT) == 1 and enqueued(database, "1") == 1 and not any(changed(database))
    assert not any(changed(s.hosted))
    s.newest = s.quiet.sql("SELECT to_json(max(created_at) AT TIME ZONE 'UTC') FROM {p}outbox_message")[0][0].strip('"')
    s.announced, s.limited = s.create("announced"), s.create("limited")
    s.announced.restore("announce", "--for", "1h")
    s.limited.restore("jump", "--by", "1000000")
    assert enqueued(s.announced, "1") == enqueued(s.limited, "1") == 1
    s.copy()

    assert enqueued(s.limited, "1") == 2
    keep_running(s.app, *s.receiver.worker)
    keep_running(s.app, "consume", "--colony", "D-4", "--type", "pedido.criado", "--from", "start", "--lease", "2", "--each", "--shell", "cat >>seen")
    s.app.enqueue("a2", "a3")
    s.app.enqueue("b1", key="born-later")
    [s.lost] = s.app.publish(1)
    wait_until(lambda: len(s.receiver.names()) == 4 and consumed(s, s.lost), "all is delivered before the failover")
    assert enqueued(s.at("quiet", pooled=True), "1") == 2
    s.fail_over()
    return s


def consumed(s, number):
    seen = s.folder.path / "seen"
    return seen.exists() and number in [int(event["sequence_number"]) for event in parsed(seen.read_text().rpartition("\n")[0])]


def test_a_running_worker_and_consumer_go_on_and_the_change_stays_reported():
    s = failed_over()
    s.app.enqueue("a4", "a5")
    s.app.enqueue("b2", key="born-later")
    [number] = s.app.publish(1)
    wait_until(lambda: len(s.receiver.names()) == 7 and consumed(s, number), "all is delivered after the failover")
    assert number > CLOCK and [name for name in s.receiver.names() if name[0] == "a"] == ["a1", "a2", "a3", "a4", "a5"]
    assert changed(s.app) == [True, True] and "restore begin" in s.app.run("doctor", status=1).out


def test_concurrent_producers_jump_without_waiting_for_each_other_whichever_rolls_back():
    s = failed_over()
    first, snapshot, serializable, undone = (s.at("quiet") for _ in range(4))
    snapshot.sql("BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT 1")
    assert enqueued(first, "first", "BEGIN") > CLOCK
    assert enqueued(undone, "1", "BEGIN", "SAVEPOINT s") > CLOCK and enqueued(undone, "1", "ROLLBACK TO s") > CLOCK
    undone.sql("ROLLBACK")
    assert enqueued(serializable, "serializable", "BEGIN ISOLATION LEVEL SERIALIZABLE") > CLOCK
    serializable.sql("COMMIT")
    first.sql("ROLLBACK")
    assert enqueued(snapshot, "snapshot") > CLOCK
    snapshot.sql("COMMIT")
    pooled = s.at("quiet", pooled=True)
    number = enqueued(pooled, "1")
    assert number > CLOCK and enqueued(undone, "1") == number + 1

    assert first.sql("BEGIN", RAW_EVENT)
    first.sql("ROLLBACK")
    number = pooled.number(RAW_EVENT)
    assert number > CLOCK and first.number(RAW_EVENT) == number + 1 and changed(s.quiet) == [True, True]
    assert s.quiet.restore("status")["outbox"]["newest_at"].startswith(s.newest[:21].rstrip("0."))


def test_an_announcement_or_a_limit_keeps_the_numbers_within_an_integer_column():
    s = failed_over()
    assert [enqueued(s.announced, key) for key in ("1", "new")] == [2, 1] and s.announced.number(RAW_EVENT) == 1
    assert [enqueued(s.limited, key) for key in ("1", "new")] == [1000001] * 2 and s.limited.number(RAW_EVENT) == 1000001


def test_a_partitioned_log_jumps_within_its_partitions_for_plain_sql_and_then_to_the_clock():
    log = failed_over().partitioned
    log.sql("BEGIN", "SELECT core.event_log_settle(30000, true, false)", RAW_EVENT)
    log.sql("ROLLBACK")
    assert 2 * 10**9 < log.number(RAW_EVENT) < CLOCK
    [number] = log.publish(1)
    log.run("log", "maintain")
    assert number > CLOCK and log.publish(1)[0] - number in range(1, 10**10) and changed(log) == [True, True]


def test_a_server_that_refuses_functions_is_no_change_and_doctor_says_what_cannot_be_noticed():
    s = failed_over()
    assert changed(s.hosted) == [True, True] and enqueued(s.hosted, "1") > CLOCK and s.hosted.number(RAW_EVENT) > CLOCK
    refuse(s.hosted, CONTROL)
    s.hosted.restore("acknowledge")
    report = s.folder.run("doctor", TRILHA_STORE=s.hosted.url).out
    assert "pg_control_checkpoint()" in report and "pg_control_system()" in report, report
    assert "Grant pg_walfile_name()" in " ".join(report.split()), report
    last = enqueued(s.hosted, "1"), s.hosted.number(RAW_EVENT)
    allow(s.hosted, CONTROL)
    fresh = s.at("hosted")
    assert (enqueued(fresh, "1") - 1, fresh.number(RAW_EVENT) - 1) == last and not any(changed(s.hosted))
    assert "pg_control" not in s.folder.run("doctor", TRILHA_STORE=s.hosted.url).out


def test_a_second_failover_jumps_above_the_numbers_of_the_first():
    s = failed_over()
    databases = (s.quiet, s.hosted)
    enqueued(s.quiet, "1")
    newest = s.quiet.restore("status")["outbox"]["newest_at"]
    s.copy()
    lost = [(enqueued(database, "1"), database.number(RAW_EVENT)) for database in databases]
    s.fail_over()
    for database, (message, event) in zip(databases, lost, strict=True):
        assert enqueued(database, "1") > message and database.number(RAW_EVENT) > event and all(changed(database))
    assert s.quiet.restore("begin")["outbox"]["newest_at"] == newest


if __name__ == "__main__":
    with cleanup:
        tap.run(globals())
