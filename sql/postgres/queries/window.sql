-- Concurrent consumers. The migration consumer_window documents the functions and their locks.

-- name: window_left
-- statement: reads
-- params: colonia text, grupo text
-- row: any int
-- Whether an earlier holder left something.
-- No locks. Index: the primary keys.
SELECT (EXISTS (SELECT FROM core.consumer_progress p WHERE p.colonia = $1::text)
    OR EXISTS (
        SELECT FROM core.consumer_lease l
        WHERE l.colonia = $1::text
            AND l.grupo = $2::text
            AND l.working_token = l.window_token
            AND l.window_events > 0))::int::int8;

-- name: window_begin
-- statement: writes
-- params: lease lease, cursors json, window int
-- row: tipo text, sequence_number int, finished bool, crashes int
-- Here and below, a stale lease gives no number.
-- Locks the lease's row. Index: consumer_progress_pkey.
SELECT b.tipo, b.sequence_number, b.finished::int::int8, b.crashes
FROM core.window_begin($1::text, $2::text, $3::int8, $4::text::jsonb, $5::int8) b;

-- name: window_store
-- statement: writes
-- params: lease lease, writes int, cursors json, rows json, committed json
-- row: stored int
-- Key-share-locks the lease's row, locks the anchors. Index: consumer_progress_pkey.
SELECT nullif(core.window_store($1::text, $2::text, $3::int8, $4::int8, $5::text::jsonb, $6::text::jsonb,
    $7::text::jsonb)::int::int8,
    0);

-- name: window_finished
-- statement: reads
-- params: colonia text, events json
-- row: sequence_number int
-- No locks. Index: consumer_progress_pkey, once for each event.
SELECT (j ->> 1)::int8
FROM pg_catalog.jsonb_array_elements($2::text::jsonb) j
WHERE (
    SELECT p.finished
    FROM core.consumer_progress p
    WHERE p.colonia = $1::text AND p.tipo = j ->> 0 AND p.sequence_number = (j ->> 1)::int8);

-- name: window_fence
-- statement: writes
-- params: lease lease, tipo text, sequence_number int, event_id uuid, fences int
-- row: outcome int
-- Locks the event's row. Index: consumer_progress_pkey.
SELECT core.window_fence($1::text, $2::text, $3::int8, $4::text, $5::int8, $6::text::uuid, $7::int8);

-- name: window_report
-- statement: writes_unsynced
-- params: lease lease, concurrency int, window int, in_flight int, used int, oldest int, oldest_ms int,
-- params: check_waiters bool
-- row: contended int
-- Locks the lease's row. Index: consumer_lease_pkey.
/* acknowledges nothing */
SELECT core.window_report($1::text, $2::text, $3::int8, $4::int8, $5::int8, $6::int8, $7::int8, $8::int8, $9::int8,
    $10::int8 <> 0);

-- name: window_states
-- statement: reads
-- params: colonia text
-- row: colonia text, holder text, tipo text, finished int, concurrency int, window int, in_flight int, used int,
-- row: oldest int, oldest_s int
-- No locks. Reads the leases and the anchors. Index: consumer_progress_pkey.
SELECT l.colonia::text, l.holder, NULL::text, 0::int8, l.concurrency, l.window_events, l.in_flight, l.window_used,
    l.oldest_sequence, floor(extract(epoch FROM pg_catalog.clock_timestamp() - l.oldest_since))::int8
FROM core.consumer_lease l
WHERE l.window_token = l.token
    AND l.concurrency > 1
    AND l.expires_at > pg_catalog.clock_timestamp()
    AND ($1::text IS NULL OR l.colonia = $1::text)
UNION ALL
SELECT a.colonia::text, NULL, a.tipo::text, (
    SELECT count(*)
    FROM core.consumer_progress p
    WHERE p.colonia = a.colonia AND p.tipo = a.tipo AND p.sequence_number > a.last_sequence AND p.finished),
    0, 0, 0, 0, 0, 0
FROM core.cursor_anchor a
WHERE a.last_sequence >= a.progress_after AND ($1::text IS NULL OR a.colonia = $1::text);
