# costs: with ten times the history in an outbox and its inbox, routine commands read at most 1.5 times as much.
#
#   test_outbox_history.py TRILHA
#
# Counted are the rows that PostgreSQL reads from the outbox's tables and indexes, and the bytes that the process reads on SQLite.
import os
import pathlib
import re

from outbox_history import add_history
from support import postgres, tap, wait_until
from support.restores import BILLING, Scene

FEW = int(os.environ.get("TRILHA_HISTORY", "2000"))
DUE = 50
POLL_ROWS = 100  # a slow worker polls and writes its heartbeat more often
PERIODS = ("--messages", "30d", "--inbox", "60d", "--retry", "30d", "--restore", "14d", "--receipts", "90d", "--aggregates", "90d", "--inbox-marks", "180d")
COMMANDS = {"purge run": ("purge", "run", *BILLING, *PERIODS, "--reason", "test"), "purge plan": ("purge", "plan", *BILLING, *PERIODS),
            "doctor": ("doctor",), "status": ("status",), "install": ("outbox", "install", *BILLING),
            "worker": ("worker", "run", *BILLING, "--destination", "erp", "--once", "--stdout")}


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
