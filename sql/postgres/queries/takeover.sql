-- The leases of dead processes, and the messages and events that may have ended them. Each routine's file names its
-- locks and indexes.

-- name: count_crashes
-- statement: writes
-- params: dead_worker text, destination text, backoff_ms int, backoff_max_ms int, crashes_max int
-- row: lanes int
-- Ends the leases of the dead worker, or without one the destination's expired leases. Locks those lanes.
-- Index: outbox_lane_leased.
SELECT CASE WHEN $1::text IS NOT NULL THEN {{p}}outbox_worker_died($1::text, $3::int8, $4::int8, $5::int8)
    ELSE {{p}}outbox_end_expired_leases($2::text, $3::int8, $4::int8, $5::int8) END;

-- name: next_suspect
-- statement: reads
-- params: destination text, failed_before_us int, owner text, quota int, limits text
-- row: aggregate_id int, crashes int, due_us int, was_accompanied bool, any_blamed bool, any_expired bool
-- No locks. Indexes: outbox_lane_crashed, outbox_lane_leased.
SELECT s.aggregate_id, s.crashes, s.due_us, s.was_accompanied::int::int8, s.any_blamed::int::int8,
    s.any_expired::int::int8
FROM {{p}}outbox_next_suspect($1::text, $2::int8, $3::text, nullif($4::int8, 0), $5::text::jsonb) s;

-- name: suspect_accompanied
-- statement: writes
-- params: destination text, aggregate_id int, token int
-- Locks the lane. Index: outbox_lane_crashed.
/* acknowledges nothing */
SELECT FROM {{p}}outbox_suspect_accompanied($1::text, $2::int8, $3::int8) f;

-- name: suspect_messages
-- statement: reads
-- row: receiver text, id uuid, type text, crashes int, dead bool, next_at time, paused_until time
-- No locks. Reads every lane.
SELECT s.destination, s.message_id, s.message_type, s.crashes, s.dead::int::int8, s.next_at, s.paused_until
FROM {{p}}outbox_suspects() s;

-- name: holder_died
-- statement: writes
-- params: colonia text, grupo text, holder text
-- row: suspect uuid
-- Locks the lease's row. Index: consumer_lease_pkey.
/* acknowledges nothing */
SELECT d.suspect
FROM core.lease_holder_died($1::text, $2::text, $3::text) d;

-- name: suspect_events
-- statement: reads
-- row: as suspect_messages
-- No locks. The last call may still be running, so it does not count.
SELECT s.colonia, s.event_id, s.tipo, s.calls - 1, 0::int8, NULL::timestamptz, NULL::timestamptz
FROM core.consumer_suspects() s
ORDER BY s.calls DESC, s.event_id
LIMIT 10;
