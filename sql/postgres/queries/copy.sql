-- The statements that hold or detach a copy of a database.

-- name: log_activity
-- statement: reads
-- row: mark int
-- No locks. Reads the leases.
SELECT coalesce((extract(epoch FROM max(l.expires_at)) * 1000000)::int8, 0)
FROM core.consumer_lease l
WHERE l.expires_at > pg_catalog.clock_timestamp() AND l.holder <> 'trilha restore';

-- name: log_written
-- statement: reads
-- row: count int
-- Whether it was written to since it was copied or promoted. No locks. Reads a small table.
SELECT count(*)
FROM core.identity_change c
WHERE c.newest_at IS NOT NULL AND core.identity_difference(c.identity, core.restore_identity()) IS NULL;

-- name: log_detach
-- statement: writes
-- params: dry_run bool, user text, reason text, log_end int
-- row: letters int, requests int, colonies int
-- The function's migration names its locks and index.
SELECT f.letters, f.requests, f.colonies
FROM core.copy_detach($1::int8 <> 0, $2::text, $3::text, $4::int8) f;

-- name: log_detached
-- statement: reads
-- row: count int
-- No locks. Reads a table that is empty except in a copy.
SELECT count(*) FROM core.copy_detached;

-- name: log_inherited
-- statement: reads
-- row: last_sequence int
-- No locks. Reads a table that is empty except in a copy.
SELECT max(c.last_sequence) FROM core.copy_detached c;

-- name: log_inherited_unread
-- statement: reads
-- params: cursors json, addresses json
-- row: item int
-- No locks. The function describes it.
SELECT f.item FROM core.inherited_unread($1::text::jsonb, $2::text::jsonb) f (item);

-- name: outbox_activity
-- statement: reads
-- row: mark int
-- No locks. Reads the workers.
SELECT coalesce((extract(epoch FROM max(w.expected_by)) * 1000000)::int8, 0)
FROM {{p}}outbox_worker w
WHERE w.expected_by > pg_catalog.clock_timestamp();

-- name: outbox_written
-- statement: reads
-- row: count int
-- Whether it was written to since it was copied or promoted. No locks. Reads a small table.
SELECT count(*)
FROM {{p}}outbox_identity_change c
WHERE c.newest_at IS NOT NULL AND {{p}}outbox_identity_difference(c.identity, {{p}}outbox_restore_identity()) IS NULL;

-- name: outbox_detach
-- statement: writes
-- params: dry_run bool, user text, reason text
-- row: messages int, unsettled int
-- The function's migration names its locks and index.
SELECT f.messages, f.unsettled
FROM {{p}}outbox_copy_detach($1::int8 <> 0, $2::text, $3::text) f;
