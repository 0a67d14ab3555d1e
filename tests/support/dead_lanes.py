# support: fills an outbox with dead letters by SQL.
from support.lifecycle import Database

TAX, PERIOD = "aaaaaaaaaaaa", "bbbbbbbbbbbb"


def add_dead_lanes(database: Database, numbers: range, cause: str | None, code: str = "MESSAGE_REJECTED", days: int = 0, delivered: int = 1) -> None:
    """For each number, an aggregate with delivered messages and a dead one. Every second one also has a message that waits."""
    lite, head = database.is_sqlite, delivered + 1
    series = (f"WITH RECURSIVE n (i) AS (SELECT {numbers[0]} UNION ALL SELECT i + {numbers.step} FROM n WHERE i < {numbers[-1]}),"
              f" s (k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM s WHERE k <= {head}) ")
    at, then = ("_us", f"(unixepoch() - {days * 86400 + 60}) * 1000000") if lite else ("_at", f"now() - interval '{days} days 1 minute'")
    uuid = "printf('01000000-0000-7000-8000-%012d', i * 1000 + k)" if lite else "('01000000-0000-7000-8000-' || lpad((i * 1000 + k)::text, 12, '0'))::uuid"
    thrown = f"'{cause}', 'Rejected', 'Bill.Handle (Bill.cs:{cause[0]})'" if cause else "NULL, NULL, NULL"
    name, last = "'order', CAST(i AS text)", f"{head} + i / {numbers.step} % 2"
    inserts = [f"outbox_aggregate {'' if lite else 'OVERRIDING SYSTEM VALUE'} SELECT i, 'acme', {name}, {last}, {then}{'' if lite else ', 1, 0'} FROM n",
               f"outbox_message SELECT i, k, 1, {then}, {uuid}, 'acme', NULL, {name}, 'a.b', '1.0.0', 'o', {uuid}, NULL, NULL, {then}, '{{}}', NULL"
               f" FROM n, s WHERE k <= {last}",
               f"outbox_delivery SELECT i, 0, 1, {delivered}, {then} FROM n",
               f"outbox_attempt SELECT i, {head}, 0, 1, {then}, 'w', '{code}', 'no', {thrown} FROM n",
               f"outbox_lane (aggregate_id, destination, tenant_id, head_sequence, attempts, state, lease_token, error_code, due{at}, failed{at}"
               f"{'' if lite else ', aggregate_type, aggregate_key'}) SELECT i, 0, 'acme', {head}, 1, 'X', 1, '{code}', {then}, {then}"
               f"{'' if lite else ', ' + name} FROM n"]
    database.sql(*(series + "INSERT INTO {p}" + each for each in inserts))
