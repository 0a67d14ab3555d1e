-- Expired ids: more statements of the archive. sql/sqlite/queries/expiry.sql has the same names, parameters and
-- results.

-- name: expired_files
-- statement: reads
-- params: first int, last int, limit int, from_us int, to_us int, positions json, probes json
-- row: first_sequence int, last_sequence int, rows int, min_timestamp_us int, max_timestamp_us int, summary text,
-- row: matches int, after int
-- The first $3 expired files with events from $1 to $2 and timestamps from $4 to $5. With $6, {"type": after, ...}:
-- that have such an event. With $7, [[bucket, fingerprint], ...]: that may have one of these values. Returns the
-- columns of `summaries`, the number of events of these types, and the lowest `after` of the types that it has. No
-- locks.
-- Index: archive_part_expired_idx, then one descent of archive_fingerprint_pkey for each value.
SELECT p.first_sequence, p.last_sequence, p.events, p.min_timestamp_us, p.max_timestamp_us, p.summary, t.events, t.after
FROM core.archive_part p
CROSS JOIN LATERAL (
    SELECT sum((p.types -> w.key ->> 0)::int8)::int8 AS events, min(w.value::int8) AS after
    FROM pg_catalog.jsonb_each_text($6::text::jsonb) w
    WHERE (p.types -> w.key ->> 1)::int8 > w.value::int8) t
WHERE p.keys_swept_to IS NOT NULL
    AND p.last_sequence >= $1::int8
    AND p.first_sequence <= $2::int8
    AND p.max_timestamp_us >= $4::int8
    AND p.min_timestamp_us <= $5::int8
    AND ($6::text IS NULL OR t.events > 0)
    AND p.last_sequence > (
        SELECT CASE WHEN $6::text IS NULL THEN 0 ELSE min(w.value::int8) END
        FROM pg_catalog.jsonb_each_text($6::text::jsonb) w
        WHERE ((
            SELECT h.types
            FROM core.archive_part h
            WHERE h.keys_swept_to IS NOT NULL
            ORDER BY h.last_sequence DESC
            LIMIT 1) -> w.key ->> 1)::int8 > w.value::int8)
    AND ($7::text IS NULL
        OR (
            SELECT true
            FROM pg_catalog.jsonb_array_elements($7::text::jsonb) v
            WHERE coalesce((
                SELECT pg_catalog.strpos(f.fingerprints, v ->> 1) > 0
                FROM core.archive_fingerprint f
                WHERE f.last_sequence = p.last_sequence AND f.first_bucket <= (v ->> 0)::int8
                ORDER BY f.first_bucket DESC
                LIMIT 1),
                true)
            LIMIT 1))
ORDER BY p.last_sequence
LIMIT $3::int8;

-- name: expiry_due
-- statement: reads
-- params: after int, before text
-- row: last_sequence int, awaited_by text
-- The end of the first archived part after $1 and the horizon, if its last event was stored before $2. Then a colony
-- that has yet to handle one of its events. No locks.
-- Index: the primary keys.
SELECT p.last_sequence,
    (SELECT w.colonia FROM core.archive_first_awaited() w WHERE w.sequence_number <= p.last_sequence)
FROM (
    SELECT *
    FROM core.archive_part o
    WHERE o.last_sequence > (SELECT greatest($1::int8, core.archive_horizon()))
    ORDER BY o.last_sequence
    LIMIT 1) p
WHERE p.state = 'archived'
    AND (SELECT a.criado_em FROM core.archived_event a WHERE a.sequence_number = p.last_sequence) <
        $2::text::timestamptz;

-- name: expiry_obstacles
-- statement: reads
-- row: finding text
-- No locks. Reads the catalogs.
SELECT o FROM core.archive_expiry_obstacles() o ORDER BY 1;

-- name: expiry_types
-- statement: reads
-- params: first int, last int
-- row: types json
-- The types that the part from $1 to $2 has, as in the column `types`. No locks. Index: archived_event_pkey.
SELECT pg_catalog.jsonb_object_agg(t.tipo, t.counts)::text
FROM (
    SELECT a.tipo, pg_catalog.jsonb_build_array(count(*), max(a.sequence_number)) AS counts
    FROM core.archived_event a
    WHERE a.sequence_number BETWEEN $1::int8 AND $2::int8
    GROUP BY a.tipo) t;

-- name: expiry_fingerprints
-- statement: writes_unsynced
-- params: last int, sha256 text, rows json
-- Stores the rows $3, [[first bucket, fingerprints], ...], of the part that ends at $1 and has the SHA-256 $2.
-- Share-locks the part's row.
INSERT INTO core.archive_fingerprint
SELECT p.last_sequence, (v ->> 0)::int8, v ->> 1
FROM core.archive_part p, pg_catalog.jsonb_array_elements($3::text::jsonb) v
WHERE p.last_sequence = $1::int8 AND p.sha256 = $2::text
ON CONFLICT DO NOTHING;

-- name: expiry_mark
-- statement: writes
-- params: last int, sha256 text, fingerprint_rows int, types json, user text
-- row: marked int
-- Moves the horizon to the end $1 of the next part, if it has the SHA-256 $2, the $3 rows of fingerprints, and the
-- events that the types $4 count. $5 user. Returns a row if it did. Locks the part's row.
WITH marked AS (
    UPDATE core.archive_part p
    SET keys_swept_to = p.first_sequence - 1,
        types = (
            SELECT coalesce(pg_catalog.jsonb_object_agg(e.key, pg_catalog.jsonb_build_array(0, e.value -> 1)), '{}')
            FROM pg_catalog.jsonb_each((
                SELECT o.types
                FROM core.archive_part o
                WHERE o.last_sequence < $1::int8
                ORDER BY o.last_sequence DESC
                LIMIT 1)) e)
            || $4::text::jsonb
    WHERE p.last_sequence = $1::int8
        AND p.sha256 = $2::text
        AND p.state = 'archived'
        AND p.keys_swept_to IS NULL
        AND (SELECT count(*) FROM core.archive_fingerprint f WHERE f.last_sequence = $1::int8) = $3::int8
        AND (SELECT sum((t.value ->> 0)::int8) FROM pg_catalog.jsonb_each($4::text::jsonb) t) = p.events
        AND (SELECT coalesce(max(o.last_sequence), 0) FROM core.archive_part o WHERE o.last_sequence < $1::int8) = (
            SELECT core.archive_horizon())
    RETURNING p.first_sequence, p.last_sequence, p.file, p.events
)
INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
SELECT 'archive', m.first_sequence || '-' || m.last_sequence, 'Updated', 'trilha.archive.expired', $5::text,
    pg_catalog.jsonb_build_object('file', m.file, 'events', m.events)
FROM marked m
RETURNING 1::int8;

-- name: expiry_unswept
-- statement: reads
-- row: any int
-- A row if an expired part has keys to delete that no consumer awaits. No locks. Index: archive_part_unswept_idx.
SELECT 1::int8
FROM (
    SELECT o.keys_swept_to
    FROM core.archive_part o
    WHERE o.keys_swept_to < o.last_sequence
    ORDER BY o.last_sequence
    LIMIT 1) p
WHERE NOT EXISTS (SELECT FROM core.archive_first_awaited() w WHERE w.sequence_number <= p.keys_swept_to + 1);

-- name: expiry_sweep
-- statement: writes_unsynced
-- params: limit int
-- row: advanced int
-- $1 limit. Returns 1 if it got further. Locks core.archive_part.
SELECT core.archive_sweep_keys($1::int8)::int4::int8;

-- name: expiry_progress
-- statement: writes_unsynced
-- params: age_ms int, limit int
-- row: deleted int
-- $1 age in ms, $2 limit. Returns the number of deleted rows of core.outbox_progress. Locks only those.
SELECT core.outbox_progress_expire($1::int8, $2::int8);

-- name: expiry_return_keys
-- statement: writes_unsynced
-- params: rows json, sweep_again bool
-- row: reused_sequence int
-- $1 rows as JSON, $2 1 if the next sweep is to examine them. Returns the first event whose id another one has. Locks
-- the part's row.
SELECT core.archive_return_keys($1::text::json, $2::int8 = 1);

-- name: expiry_end
-- statement: writes
-- params: last int
-- row: ended int
-- $1 the part's end. Returns 1 if it has all its keys and is not expired. Locks core.archive_part.
SELECT core.archive_end_expiry($1::int8)::int4::int8;

-- name: expiry_behind
-- statement: reads
-- row: colonia text
-- The colonies that have yet to handle events whose ids have expired. No locks.
-- Index: archive_part_expired_idx, one entry.
SELECT DISTINCT c.colonia::text COLLATE "C"
FROM core.cursor_anchor c
WHERE c.last_sequence < (SELECT core.archive_horizon())
    AND NOT EXISTS (SELECT FROM core.consumer_retirement r WHERE (r.colonia, r.grupo, r.tipo) = (c.colonia, '', c.tipo))
    AND ((
        SELECT h.types
        FROM core.archive_part h
        WHERE h.keys_swept_to IS NOT NULL
        ORDER BY h.last_sequence DESC
        LIMIT 1) -> c.tipo::text ->> 1)::int8 > c.last_sequence
ORDER BY 1;
