# support: fills an outbox with waiting aggregates by SQL.
from support.lifecycle import Database

HOUR_S = 3600


def add_waiting_lanes(database: Database, numbers: range, *, messages: str = "1", destination: int = 0, tenants: int = 10, code: str | None = None,
                      dead: bool = False) -> None:
    """For each number `i`, an aggregate with `messages` (SQL) that are an hour old. Its lane became due at some time in the last half hour.

    With a code its head has failed once, with one of two causes."""
    lite = database.is_sqlite
    series = (f"WITH RECURSIVE n (i) AS (SELECT {numbers[0]} UNION ALL SELECT i + {numbers.step} FROM n WHERE i < {numbers[-1]}),"
              " s (k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM s WHERE k < 9) ")

    def ago(seconds: str) -> str:
        return f"(unixepoch() - {seconds}) * 1000000 + i % 1000000" if lite else f"now() - ({seconds}) * interval '1 s' + i * interval '1 microsecond'"

    at, then, due = "_us" if lite else "_at", ago(str(HOUR_S)), ago("(5 + CAST(i AS bigint) * 7919 % 1800)")
    uuid = "printf('01000000-0000-7000-8000-%012d', i * 10 + k)" if lite else "('01000000-0000-7000-8000-' || lpad((i * 10 + k)::text, 12, '0'))::uuid"
    tenant, name, bit = f"'t' || (i % {tenants})", "'order', CAST(i AS text)", 1 << destination
    failure = f"1, 1, '{code}', 'no', {due}" if code else "0, 0, NULL, NULL, NULL"
    inserts = [f"outbox_aggregate {'' if lite else 'OVERRIDING SYSTEM VALUE'} SELECT i, {tenant}, {name}, {messages}, {then}"
               f"{'' if lite else f', {bit}, 0'} FROM n",
               f"outbox_message SELECT i, k, {bit}, {then}, {uuid}, {tenant}, NULL, {name}, 'a.b', '1.0.0', 'o', {uuid}, NULL, NULL, {then}, '{{}}', NULL"
               f" FROM n CROSS JOIN s WHERE k <= {messages}",
               f"outbox_lane (aggregate_id, destination, tenant_id, head_sequence, state, due{at}, attempts, lease_token, error_code, error_text, failed{at}"
               f"{'' if lite else ', aggregate_type, aggregate_key'}) SELECT i, {destination}, {tenant}, 1, '{'X' if dead else 'R'}', {due}, {failure}"
               f"{'' if lite else ', ' + name} FROM n"]
    if code:
        inserts.append(f"outbox_attempt SELECT i, 1, {destination}, 1, {due}, 'w', '{code}', 'no', 'aaaaaaaaaaa' || (i % 2), 'Rejected', 'Bill.cs' FROM n")
    database.sql(*(series + "INSERT INTO {p}" + each for each in inserts))
    if not lite:
        database.sql("SELECT setval(pg_get_serial_sequence('{p}outbox_aggregate', 'aggregate_id'), max(aggregate_id)) FROM {p}outbox_aggregate")
