-- The statements on the instances of the service.

-- name: instances
-- statement: reads
-- row: instance text, seen_at time, silent_ms int, report json
-- No locks. Reads the table, which has one row for each process.
SELECT i.instance, i.seen_at, floor(extract(epoch FROM pg_catalog.clock_timestamp() - i.seen_at) * 1000)::int8,
    i.report::text
FROM core.service_instance i
WHERE i.seen_at > pg_catalog.clock_timestamp() - interval '1 hour'
ORDER BY i.instance COLLATE "C";

-- name: instance_report
-- statement: writes_unsynced
-- params: instance text, report json
-- row: request text
-- Locks the instance's row. Index: the primary key.
/* acknowledges nothing */
SELECT r
FROM core.instance_report($1::text, $2::text::jsonb) r;

-- name: instance_request
-- statement: writes
-- params: instance text, request text, silent_ms int, audit audit
-- row: runs int
-- Locks the instance's row. Index: the primary key.
SELECT core.instance_request($1::text, $2::text, $3::int8, $4::text, $5::text, $6::text, $7::text, $8::text,
    $9::text::jsonb)::int::int8;
