-- What reads ask about the archive so often that it is prepared: its boundary and horizon, in each read's own snapshot,
-- and whether it may be read.

-- name: archive_boundary
-- No locks.
-- Index: archive_part_pkey, archive_part_expired_idx. The last sequence number that is read from the archive, and the
-- last whose id has expired.
SELECT (
    SELECT b.last_sequence
    FROM core.archive_part b
    WHERE b.state <> 'planned'
    ORDER BY b.last_sequence DESC
    LIMIT 1),
    (
        SELECT h.last_sequence
        FROM core.archive_part h
        WHERE h.keys_swept_to IS NOT NULL
        ORDER BY h.last_sequence DESC
        LIMIT 1);

-- name: archive_readable
-- statement: reads
-- params: sound_to int
-- row: restricted bool, boundary int, stranded int, month text
-- Whether this role may read only a part of the log; the boundary; and the first event above $1 that is below the
-- boundary and may be in no file, with its part's month. No locks.
-- Index: the primary keys.
WITH last AS (
    SELECT (
        SELECT coalesce(max(p.last_sequence), 0)
        FROM core.archive_part p
        WHERE p.state <> 'planned' AND p.last_sequence > $1::int8) AS boundary,
        (
            SELECT coalesce(max(p.last_sequence), 0)
            FROM core.archive_part p
            WHERE p.state = 'archived' AND p.last_sequence > $1) AS archived
), stranded AS (
    SELECT (
        SELECT min(e.sequence_number)
        FROM core.event_log e
        WHERE e.sequence_number > $1 AND e.sequence_number <= l.archived) AS number
    FROM last l
    WHERE l.archived > $1
    UNION ALL
    SELECT p.first_sequence
    FROM core.archive_part p
    WHERE p.state IN ('verified', 'restoring')
        AND p.last_sequence > $1
        AND p.events < (
            SELECT count(*)
            FROM core.event_position e
            WHERE e.sequence_number <= p.last_sequence
                AND e.sequence_number > (
                    SELECT coalesce(max(o.last_sequence), 0)
                    FROM core.archive_part o
                    WHERE o.last_sequence < p.last_sequence))
)
SELECT (EXISTS (SELECT FROM core.archive_part p WHERE p.state <> 'planned')
    AND (pg_catalog.row_security_active('core.event_log')
        OR (NOT pg_catalog.has_table_privilege('core.event_log', 'SELECT')
            AND EXISTS (
                SELECT FROM pg_catalog.pg_attribute a
                WHERE a.attrelid = 'core.event_row'::regclass
                    AND NOT pg_catalog.has_column_privilege('core.event_log', a.attname::text,
                        'SELECT')))))::int4::int8,
    greatest(l.boundary, $1), s.number,
    (SELECT p.month FROM core.archive_part p WHERE p.last_sequence >= s.number ORDER BY p.last_sequence LIMIT 1)
FROM last l, (SELECT min(number) FROM stranded) s (number);
