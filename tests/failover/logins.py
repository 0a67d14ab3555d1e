# failover: roles with a password, and their connection strings.
import contextlib
import urllib.parse

from support import postgres
from support.postgres_store import Database


@contextlib.contextmanager
def login(database, password):
    """A role with that password, which may read the log."""
    role = database.name + "_login"
    postgres.query(database.url, f"CREATE ROLE {role} LOGIN SUPERUSER PASSWORD $x${password}$x$")
    try:
        yield role
    finally:
        postgres.query(database.url, f"DROP ROLE {role}")


def npgsql_string(database: Database) -> str:
    u = urllib.parse.urlsplit(database.url)
    return f"Host={u.hostname};Port={u.port};Database={database.name};Username={u.username};Password={u.password}"
