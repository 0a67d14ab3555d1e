# costs: fills an outbox and its inbox with history.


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
