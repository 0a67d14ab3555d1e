# costs: with ten times the history in an outbox and its inbox, routine commands read at most 1.5 times as much.
#
#   test_outbox_history.py TRILHA
#
# Counted are the rows that PostgreSQL reads from the outbox's tables and indexes, and the bytes that the process reads on SQLite.
import os
import pathlib
import re
import sys

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "api/lifecycle"))
from scene import postgres, wait_until  # noqa: E402
from test_restore import BILLING, Scene, tap  # noqa: E402

FEW = int(os.environ.get("TRILHA_HISTORY", "2000"))
DUE = 50
POLL_ROWS = 100  # a slow worker polls and writes its heartbeat more often
PERIODS = ("--messages", "30d", "--inbox", "60d", "--retry", "30d", "--restore", "14d", "--receipts", "90d", "--aggregates", "90d", "--inbox-marks", "180d")
COMMANDS = {"purge run": ("purge", "run", *BILLING, *PERIODS, "--reason", "test"), "purge plan": ("purge", "plan", *BILLING, *PERIODS),
            "doctor": ("doctor",), "status": ("status",), "install": ("outbox", "install", *BILLING),
            "worker": ("worker", "run", *BILLING, "--destination", "erp", "--once", "--stdout")}


def add_history(database, first, last, days=0):
    """For each number: a delivered message with its aggregate and a receipt, an aggregate whose messages were purged, and the same in the inbox."""
    lite = database.is_sqlite
    numbers = f"WITH RECURSIVE n (i) AS (SELECT {first} UNION ALL SELECT i + 1 FROM n WHERE i < {last}) "
    at, now = ("_us", f"(unixepoch() - {days * 86400 + 60}) * 1000000") if lite else ("_at", f"now() - interval '{days} days 1 minute'")
    uuid = "printf('01000000-0000-7000-8000-%012d', i)" if lite else "('01000000-0000-7000-8000-' || lpad(i::text, 12, '0'))::uuid"
    key = "printf('01000000-0000-7000-8000-%012d', i)" if lite else uuid + "::text"
    counter = ("outbox_aggregate SELECT", "") if lite else ("outbox_aggregate OVERRIDING SYSTEM VALUE SELECT", ", 0, 0")
    inserts = [f"{counter[0]} 2 * i, 'acme', 'order', {key}, 1, {now}{counter[1]} FROM n",
               f"{counter[0]} 2 * i + 1, 'acme', 'older', {key}, 1, {now}{counter[1]} FROM n",
               f"outbox_purged SELECT 2 * i + 1, 0, 1, {now} FROM n",
               f"outbox_message SELECT 2 * i, 1, 1, {now}, {uuid}, 'acme', NULL, 'order', {key}, 'a.b', '1.0.0', 'o',"
               f" {uuid}, NULL, NULL, {now}, '{{}}', NULL FROM n",
               f"outbox_delivery SELECT 2 * i, 0, 1, 1, {now} FROM n",
               f"outbox_receipt (message_id, aggregate_id, aggregate_sequence, destination, revision, fact, stated{at}, recorded{at}, source, user_name)"
               f" SELECT {uuid}, 2 * i, 1, 0, 1, 'Applied', {now}, {now}, 'callback', 'erp' FROM n",
               f"inbox_message SELECT 'acme', 'erp', {uuid}, '{'0' * 64}', {now}, NULL, 'order', {key}, 2 FROM n",
               f"inbox_order SELECT 'acme', 'erp', 'order', {key}, 2 FROM n",
               f"inbox_purged SELECT 'acme', 'erp', 'order', {key}, 1, 0, {now} FROM n",
               f"outbox_upkeep ({'at_us' if lite else 'at'}, action, subject, {'older_than_us' if lite else 'older_than'}, row_count, user_name, reason)"
               f" SELECT {now}, 'trilha.inbox-message.purged', 'inbox_message', {now}, 1, 'u', 'r' FROM n"]
    if days:  # receipts and audit rows are written in the order of time
        inserts = [each for each in inserts if not each.startswith(("outbox_receipt", "outbox_upkeep"))]
    database.sql(*(numbers + "INSERT INTO {p}" + each for each in inserts))
    if not lite:
        database.sql(f"SELECT setval('{{p}}outbox_aggregate_aggregate_id_seq', {2 * last + 1})", "ANALYZE")


def rows_read(database):
    """A session reports its counts when it ends."""
    postgres.disconnect(database.url)
    wait_until(lambda: database.number("SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND backend_type = 'client backend'") == 1,
               "the end of the other sessions")
    return database.number("SELECT (SELECT sum(seq_tup_read) FROM pg_stat_user_tables WHERE schemaname = 'billing')"
                           " + (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes WHERE schemaname = 'billing')")


def bytes_read(_):
    """Includes the children that have ended."""
    return int(re.search(r"rchar: (\d+)", pathlib.Path("/proc/self/io").read_text(encoding="ascii"))[1])


def cost(database, words):
    counter = bytes_read if database.is_sqlite else rows_read
    before = counter(database)
    outcome = database.folder.run(*words, TRILHA_STORE=database.url)
    assert outcome.status == 0 or (words[0] == "doctor" and outcome.status == 1), outcome
    return counter(database) - before


def costs_with(history):
    with Scene() as scene:
        app = scene.app
        app.run("init")
        app.install()
        add_history(app, 1, history)
        costs = {name: cost(app, words) for name, words in COMMANDS.items()}
        add_history(app, history + 1, history + DUE, days=200)
        costs["purge of what is due"] = cost(app, COMMANDS["purge run"])
        assert app.number("SELECT count(*) FROM {p}outbox_aggregate") == 2 * history
        return costs


def test_routine_commands_do_not_read_the_history():
    few, many = costs_with(FEW), costs_with(10 * FEW)
    print("#", {name: (few[name], many[name]) for name in few})
    for name, base in few.items():
        assert 0 < many[name] <= 1.5 * base + POLL_ROWS, (name, few, many)


if __name__ == "__main__":
    tap.run(globals())
