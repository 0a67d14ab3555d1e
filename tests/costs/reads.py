# costs: what a command reads of the outbox `billing`: rows on PostgreSQL, and bytes on SQLite.
import pathlib
import re

from support import postgres, wait_until
from support.lifecycle import Database


def end_sessions(database: Database) -> None:
    """A session reports its counts when it ends."""
    postgres.disconnect(database.url)
    wait_until(lambda: database.number("SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND backend_type = 'client backend'") == 1,
               "the end of the other sessions")


def rows_read(database: Database) -> int:
    end_sessions(database)
    return database.number("SELECT (SELECT sum(seq_tup_read) FROM pg_stat_user_tables WHERE schemaname = 'billing')"
                           " + (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes WHERE schemaname = 'billing')")


def bytes_read(_: Database) -> int:
    """Includes the children that have ended."""
    return int(re.search(r"rchar: (\d+)", pathlib.Path("/proc/self/io").read_text(encoding="ascii"))[1])


def cost(database: Database, words: tuple[str, ...]) -> int:
    counter = bytes_read if database.is_sqlite else rows_read
    before = counter(database)
    outcome = database.folder.run(*words, TRILHA_STORE=database.url)
    assert outcome.status == 0 or (words[0] == "doctor" and outcome.status == 1), outcome
    return counter(database) - before
