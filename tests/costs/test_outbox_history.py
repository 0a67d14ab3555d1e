# costs: with ten times the history in an outbox and its inbox, routine commands read at most 1.5 times as much.
#
#   test_outbox_history.py TRILHA
#
# Counted are the rows that PostgreSQL reads from the outbox's tables and indexes, and the bytes that the process reads on SQLite.
import os

from outbox_history import add_history
from reads import cost
from support import tap
from support.restores import BILLING, Scene

FEW = int(os.environ.get("TRILHA_HISTORY", "2000"))
DUE = 50
POLL_ROWS = 100  # a slow worker polls and writes its heartbeat more often
PERIODS = ("--messages", "30d", "--inbox", "60d", "--retry", "30d", "--restore", "14d", "--receipts", "90d", "--aggregates", "90d", "--inbox-marks", "180d")
COMMANDS = {"purge run": ("purge", "run", *BILLING, *PERIODS, "--reason", "test"), "purge plan": ("purge", "plan", *BILLING, *PERIODS),
            "doctor": ("doctor",), "status": ("status",), "install": ("outbox", "install", *BILLING),
            "worker": ("worker", "run", *BILLING, "--destination", "erp", "--once", "--stdout")}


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
