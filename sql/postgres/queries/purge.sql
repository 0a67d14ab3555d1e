-- The statements that purge an outbox. Every batch statement takes the same eight parameters, and must name them all.
-- A purge that a failover undoes is repeated, so none waits for a standby.

-- name: purge_claim
-- statement: writes
-- params: interval_ms int, settings text
-- row: claimed bool
-- Locks the row of outbox_purge_schedule.
/* acknowledges nothing */
SELECT {{p}}outbox_purge_claim($1::int8, $2::text)::int::int8;

-- name: purge_periods
-- statement: reads
-- params: within_ms int
-- row: settings text
-- No locks. Reads the row of outbox_purge_schedule.
SELECT {{p}}outbox_purge_periods($1::int8);

-- name: retry_window
-- statement: reads
-- row: retry_ms int?, forgotten_us int
-- No locks. Reads the row of outbox_retention, and one entry of outbox_upkeep_purges.
SELECT f.retry_ms, f.forgotten_us FROM {{p}}outbox_retry_window() f;

-- name: retry_window_store
-- statement: writes
-- params: retry_ms int
-- Locks the row of outbox_retention.
/* acknowledges nothing */
SELECT {{p}}outbox_retry_window_store($1::int8);

-- name: purge_is_due
-- statement: reads
-- params: age_ms int, with_aggregates bool
-- row: due bool
-- The function's migration names its locks and index.
SELECT {{p}}outbox_purge_is_due($1::int8, $2::int8 <> 0)::int::int8;

-- name: never_purged
-- statement: reads
-- params: age_ms int
-- row: never bool
-- The function's file names its indexes.
SELECT {{p}}outbox_never_purged($1::int8)::int::int8;

-- name: purge_messages
-- statement: writes
-- params: age_ms int, after_major int, after_minor int, limit int, user text, reason text, messages_ms int, now_us int
-- row: purged int, oldest_us int, newest_us int, next_major int, next_minor int, ended bool
-- The function's migration names its locks and index.
/* acknowledges nothing */
SELECT f.purged, f.oldest_us, f.newest_us, f.next_major, f.next_minor, f.ended::int::int8
FROM {{p}}outbox_purge_due_messages($1::int8, $2::int8, $3::int8, $4::int8, $5::text, $6::text) f,
    (SELECT $7::int8, $8::int8) unused;

-- name: plan_messages
-- statement: reads
-- params: as purge_messages
-- row: as purge_messages
-- The function's migration names its locks and index.
SELECT f.purged, f.oldest_us, f.newest_us, f.next_major, f.next_minor, f.ended::int::int8
FROM (
    SELECT p.purged, (extract(epoch FROM p.oldest) * 1000000)::int8 AS oldest_us,
        (extract(epoch FROM p.newest) * 1000000)::int8 AS newest_us, p.next_aggregate AS next_major,
        p.next_sequence AS next_minor, p.ended
    FROM {{p}}outbox_purge_messages($1::int8, $2::int8, $3::int8, $4::int8, true, NULL, NULL) p) f,
    (SELECT $5::text, $6::text, $7::int8, $8::int8) unused;

-- name: purge_receipts
-- statement: writes
-- params: as purge_messages
-- row: as purge_messages
-- The function's migration names its locks and index.
/* acknowledges nothing */
SELECT f.purged, f.oldest_us, f.newest_us, f.next_major, f.next_minor, f.ended::int::int8
FROM {{p}}outbox_purge_receipts($1::int8, $2::int8, $4::int8, NULL, $5::text, $6::text) f,
    (SELECT $3::int8, $7::int8, $8::int8) unused;

-- name: plan_receipts
-- statement: reads
-- params: as purge_messages
-- row: as purge_messages
-- The function's migration names its locks and index.
SELECT f.purged, f.oldest_us, f.newest_us, f.next_major, f.next_minor, f.ended::int::int8
FROM {{p}}outbox_purge_receipts($1::int8, $2::int8, $4::int8, $7::int8, NULL, NULL) f,
    (SELECT $3::int8, $5::text, $6::text, $8::int8) unused;

-- name: purge_date_marks
-- statement: writes
-- params: limit int
-- row: more bool
-- The function's migration names its locks and index.
/* acknowledges nothing */
SELECT {{p}}outbox_purge_date_marks($1::int8)::int::int8;

-- name: purge_aggregates
-- statement: writes
-- params: as purge_messages
-- row: as purge_messages
-- The function's migration names its locks and index.
/* acknowledges nothing */
SELECT f.purged, f.oldest_us, f.newest_us, f.next_major, f.next_minor, f.ended::int::int8
FROM {{p}}outbox_purge_aggregates($1::int8, $2::int8, $3::int8, $4::int8, $5::text, $6::text) f,
    (SELECT $7::int8, $8::int8) unused;

-- name: plan_aggregates
-- statement: reads
-- params: as purge_messages
-- row: as purge_messages
-- The function's migration names its locks and index.
SELECT f.purged, f.oldest_us, f.newest_us, f.next_major, f.next_minor, f.ended::int::int8
FROM {{p}}outbox_plan_aggregates($1::int8, $2::int8, $4::int8) f,
    (SELECT $3::int8, $5::text, $6::text, $7::int8, $8::int8) unused;

-- name: purge_inbox_marks
-- statement: writes
-- params: as purge_messages
-- row: as purge_messages
-- The function's migration names its locks and index.
/* acknowledges nothing */
SELECT f.purged, f.oldest_us, f.newest_us, f.next_major, f.next_minor, f.ended::int::int8
FROM {{p}}inbox_purge_marks($1::int8, $2::int8, $4::int8, $5::text, $6::text) f,
    (SELECT $3::int8, $7::int8, $8::int8) unused;

-- name: plan_inbox_marks
-- statement: reads
-- params: as purge_messages
-- row: as purge_messages
-- The function's migration names its locks and index.
SELECT f.purged, f.oldest_us, f.newest_us, f.next_major, f.next_minor, f.ended::int::int8
FROM {{p}}inbox_plan_marks($1::int8) f,
    (SELECT $2::int8, $3::int8, $4::int8, $5::text, $6::text, $7::int8, $8::int8) unused;

-- name: outbox_reset
-- statement: writes
-- params: confirmation text
-- The function names its locks.
SELECT FROM {{p}}outbox_reset($1::text) f;
