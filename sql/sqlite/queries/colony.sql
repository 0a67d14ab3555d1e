-- Statements on a colony's own tables: {colony} becomes the prefix that core_colony_schema gives it. Specification 000, section 5.3.

-- name: offset_table
-- Needs the write transaction.
CREATE TABLE IF NOT EXISTS {colony}_consumer_offset (
    tipo_evento   TEXT NOT NULL CONSTRAINT {colony}_consumer_offset_tipo_evento_length CHECK (length(tipo_evento) <= 255),
    last_sequence INTEGER NOT NULL DEFAULT 0,
    updated_at    TEXT NOT NULL DEFAULT (substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z'),
    CONSTRAINT {colony}_consumer_offset_pkey PRIMARY KEY (tipo_evento)
) STRICT;

-- name: offset_seed
-- Needs the write transaction. Never overwrites.
INSERT INTO {colony}_consumer_offset (tipo_evento, last_sequence, updated_at) VALUES (?1, ?2, ?3)
ON CONFLICT (tipo_evento) DO NOTHING;

-- name: offset_advance
-- Needs the write transaction. Index: the table's own. Never back.
UPDATE {colony}_consumer_offset SET last_sequence = ?2, updated_at = ?3 WHERE tipo_evento = ?1 AND last_sequence < ?2;

-- name: offset_set
-- Needs the write transaction. Index: the table's own.
INSERT INTO {colony}_consumer_offset (tipo_evento, last_sequence, updated_at) VALUES (?1, ?2, ?3)
ON CONFLICT (tipo_evento) DO UPDATE SET last_sequence = excluded.last_sequence, updated_at = excluded.updated_at;

-- name: forget_progress
-- Needs the write transaction. Index: the table's own.
DELETE FROM core_consumer_progress WHERE colonia = ?1 AND tipo = ?2;

-- name: rewind_letters
-- Needs the write transaction. Index: core_dead_letter_queue_colonia_sequence_idx. ?1 colony, ?2 type, ?3 the position.
INSERT OR REPLACE INTO core_dead_letter_rewind (dead_letter_id, status, tentativas)
SELECT d.id, d.status, d.tentativas
FROM core_dead_letter_queue d
WHERE d.colonia = ?1
    AND d.sequence_number > ?3
    AND +d.status IN ('resolved', 'failed_permanent')
    AND (SELECT e.tipo FROM core_event_position e WHERE e.event_id = d.event_id) = ?2;

-- name: offsets_anchor
-- Needs the write transaction. Index: the tables' own. Anchors the cursors of the lease (?1, ?2) that were seeded or moved without their anchor.
INSERT INTO core_cursor_anchor (colonia, tipo, last_sequence, event_id, recorded_at)
SELECT ?1, o.tipo_evento, o.last_sequence,
    coalesce((SELECT e.event_id FROM core_event_log e WHERE e.sequence_number <= o.last_sequence ORDER BY e.sequence_number DESC LIMIT 1),
        (SELECT e.event_id FROM core_archived_event e WHERE e.sequence_number <= o.last_sequence ORDER BY e.sequence_number DESC LIMIT 1)), o.updated_at
FROM {colony}_consumer_offset o
WHERE o.tipo_evento IN (SELECT t.value FROM core_consumer_lease l JOIN json_each(l.types) t WHERE l.colonia = ?1 AND l.grupo = ?2)
ON CONFLICT (colonia, tipo) DO UPDATE SET last_sequence = excluded.last_sequence, event_id = excluded.event_id, recorded_at = excluded.recorded_at
WHERE last_sequence <> excluded.last_sequence;

-- name: offset_table_exists
-- Reads the schema. No index.
SELECT 1 FROM sqlite_schema WHERE name = '{colony}_consumer_offset' COLLATE NOCASE;

-- name: offsets_present
-- Index: the table's own. Put before offsets_check.
WITH offsets AS (SELECT tipo_evento, last_sequence, updated_at FROM {colony}_consumer_offset)

-- name: offsets_dropped
-- No index. Put before offsets_check when the colony's table is gone.
WITH offsets AS (SELECT NULL AS tipo_evento, NULL AS last_sequence, NULL AS updated_at LIMIT 0)

-- name: offsets_check
-- Index: the tables' own. Every cursor of the colony ?1, lost ones included: type, sequence, time, problem (NULL, 'lost', 'ahead' or 'diverged'), and with
-- a problem the newest event that the consumer can have seen. A cursor that moved without its anchor has diverged when its event is newer than the
-- move; both times are rounded to 1/100 s.
, facts AS MATERIALIZED (
    SELECT t.tipo, o.last_sequence AS stored, a.last_sequence AS anchored, coalesce(o.last_sequence, a.last_sequence) AS last_sequence,
        coalesce(o.updated_at, a.recorded_at, '1970-01-01T00:00:00.00Z') AS updated_at, log.last AS log_end,
        a.last_sequence <= log.last AND coalesce((SELECT e.event_id IS a.event_id FROM core_event_log e
            WHERE e.sequence_number <= a.last_sequence ORDER BY e.sequence_number DESC LIMIT 1),
            (SELECT 1 FROM core_archive_horizon h WHERE a.last_sequence <= h.last_sequence),
            (SELECT e.event_id IS a.event_id FROM core_archived_event e
            WHERE e.sequence_number <= a.last_sequence ORDER BY e.sequence_number DESC LIMIT 1), 1) AS anchor_fits
    FROM (SELECT tipo_evento AS tipo FROM offsets UNION SELECT tipo FROM core_cursor_anchor WHERE colonia = ?1) t
    LEFT JOIN offsets o ON o.tipo_evento = t.tipo
    LEFT JOIN core_cursor_anchor a ON a.colonia = ?1 AND a.tipo = t.tipo
    CROSS JOIN (SELECT coalesce(max(sequence_number), 0) AS last FROM core_event_log) log
), checked AS MATERIALIZED (
    SELECT f.tipo, f.last_sequence, f.updated_at, iif(f.anchor_fits AND f.anchored <= f.last_sequence, f.anchored, 0) AS seen,
        CASE WHEN f.stored IS NULL THEN 'lost'
            WHEN f.stored > f.log_end THEN 'ahead'
            WHEN f.anchored <= f.stored AND NOT f.anchor_fits THEN 'diverged'
            WHEN f.anchored IS NOT f.stored AND (coalesce((SELECT julianday(e.criado_em) FROM core_event_log e WHERE e.sequence_number <= f.stored
                ORDER BY e.sequence_number DESC LIMIT 1),
                (SELECT julianday(e.criado_em) FROM core_archived_event e WHERE e.sequence_number <= f.stored
                ORDER BY e.sequence_number DESC LIMIT 1)) - julianday(f.updated_at)) * 86400 > 0.015 THEN 'diverged'
        END AS problem
    FROM facts f
)
SELECT c.tipo, c.last_sequence, c.updated_at, c.problem,
    iif(c.problem IS NULL, c.seen, coalesce((SELECT e.sequence_number FROM core_event_log e WHERE e.sequence_number > c.seen
        AND e.sequence_number <= c.last_sequence AND julianday(e.criado_em) < julianday(c.updated_at) ORDER BY e.sequence_number DESC LIMIT 1),
        (SELECT e.sequence_number FROM core_archived_event e WHERE e.sequence_number > c.seen
        AND e.sequence_number <= c.last_sequence AND julianday(e.criado_em) < julianday(c.updated_at) ORDER BY e.sequence_number DESC LIMIT 1), c.seen))
FROM checked c ORDER BY c.tipo;
