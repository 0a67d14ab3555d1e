-- Expired ids: more statements of the archive. sql/postgres/queries/expiry.sql describes their parameters and results.

-- name: expired_files
-- Index: the table itself, then one descent of core_archive_fingerprint's for each value.
WITH wanted AS MATERIALIZED (
    SELECT key, value
    FROM json_each(?6)
), probe AS MATERIALIZED (
    SELECT json_extract(value, '$[0]') AS bucket, json_extract(value, '$[1]') AS fingerprint
    FROM json_each(?7)
)
SELECT *
FROM (
    SELECT p.first_sequence, p.last_sequence, p.events, p.min_timestamp_us, p.max_timestamp_us, p.summary, (
        SELECT sum(json_extract(t.value, '$[0]'))
        FROM json_each(iif(?6 IS NULL, NULL, p.types)) t
        JOIN wanted w ON w.key = t.key
        WHERE json_extract(t.value, '$[1]') > w.value) AS of_types,
        (
            SELECT min(w.value)
            FROM json_each(iif(?6 IS NULL, NULL, p.types)) t
            JOIN wanted w ON w.key = t.key
            WHERE json_extract(t.value, '$[1]') > w.value)
    FROM core_archive_part p
    WHERE p.last_sequence >= max(?1,
            iif(?6 IS NULL, 0, (
                SELECT min(w.value) + 1
                FROM json_each((
                    SELECT types
                    FROM core_archive_part
                    WHERE last_sequence = (SELECT h.last_sequence FROM core_archive_horizon h))) t
                JOIN wanted w ON w.key = t.key
                WHERE json_extract(t.value, '$[1]') > w.value)))
        AND p.keys_swept_to IS NOT NULL
        AND p.first_sequence <= ?2
        AND p.max_timestamp_us >= ?4
        AND p.min_timestamp_us <= ?5
        AND (?7 IS NULL
            OR EXISTS (
                SELECT 1
                FROM probe v
                WHERE coalesce((
                    SELECT instr(f.fingerprints, v.fingerprint) > 0
                    FROM core_archive_fingerprint f
                    WHERE f.last_sequence = p.last_sequence AND f.first_bucket <= v.bucket
                    ORDER BY f.first_bucket DESC
                    LIMIT 1),
                    1))))
WHERE ?6 IS NULL OR of_types > 0
ORDER BY last_sequence
LIMIT ?3;

-- name: expiry_due
-- Index: the tables themselves.
SELECT p.last_sequence, (
    SELECT colonia
    FROM core_archive_awaited
    WHERE sequence_number <= p.last_sequence
    ORDER BY sequence_number, colonia
    LIMIT 1)
FROM (
    SELECT last_sequence, state
    FROM core_archive_part
    WHERE last_sequence > (SELECT max(?1, h.last_sequence) FROM core_archive_horizon h)
    ORDER BY last_sequence
    LIMIT 1) p
WHERE p.state = 'archived'
    AND (SELECT julianday(criado_em) FROM core_archived_event WHERE sequence_number = p.last_sequence) < julianday(?2);

-- name: expiry_obstacles
-- Reads the schema. No index.
SELECT finding
FROM core_log_attachment
WHERE operation = 'restore'
    AND (finding LIKE '% refers to core_archived_event,%' OR finding LIKE '% on core_archived_event %')
ORDER BY 1;

-- name: expiry_types
-- Index: the table itself.
SELECT json_group_object(tipo, json_array(events, last))
FROM (
    SELECT tipo, count(*) AS events, max(sequence_number) AS last
    FROM core_archived_event NOT INDEXED
    WHERE sequence_number BETWEEN ?1 AND ?2
    GROUP BY tipo);

-- name: expiry_fingerprints
-- Index: the primary key.
INSERT OR IGNORE INTO core_archive_fingerprint (last_sequence, first_bucket, fingerprints)
SELECT p.last_sequence, json_extract(v.value, '$[0]'), json_extract(v.value, '$[1]')
FROM core_archive_part p, json_each(?3) v
WHERE p.last_sequence = ?1 AND p.sha256 = ?2;

-- name: expiry_mark
-- Index: the tables themselves.
UPDATE core_archive_part
SET keys_swept_to = first_sequence - 1,
    types = json_patch((
        SELECT json_group_object(e.key, json_array(0, json_extract(e.value, '$[1]')))
        FROM json_each((
            SELECT o.types
            FROM core_archive_part o
            WHERE o.last_sequence = (SELECT h.last_sequence FROM core_archive_horizon h))) e),
        ?4)
WHERE last_sequence = ?1
    AND sha256 = ?2
    AND state = 'archived'
    AND keys_swept_to IS NULL
    AND (SELECT count(*) FROM core_archive_fingerprint f WHERE f.last_sequence = ?1) = ?3
    AND (SELECT sum(json_extract(t.value, '$[0]')) FROM json_each(?4) t) = events
    AND (SELECT coalesce(max(o.last_sequence), 0) FROM core_archive_part o WHERE o.last_sequence < ?1) = (
        SELECT h.last_sequence FROM core_archive_horizon h);
INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
SELECT 'archive', first_sequence || '-' || last_sequence, 'Updated', 'trilha.archive.expired', ?5,
    json_object('file', file, 'events', events)
FROM core_archive_part
WHERE last_sequence = ?1 AND changes() > 0
RETURNING 1;

-- name: expiry_unswept
-- Index: core_archive_part_unswept_idx.
SELECT 1
FROM (
    SELECT keys_swept_to
    FROM core_archive_part INDEXED BY core_archive_part_unswept_idx
    WHERE keys_swept_to < last_sequence
    ORDER BY last_sequence
    LIMIT 1) p
WHERE NOT EXISTS (SELECT 1 FROM core_archive_awaited WHERE sequence_number <= p.keys_swept_to + 1);

-- name: expiry_sweep
-- core.archive_sweep_keys() of PostgreSQL lists the keys that stay. The part's mark moves once a deletion finds fewer
-- keys than its limit.
-- Index: core_archive_part_unswept_idx, and the tables themselves.
WITH part AS (
    SELECT *
    FROM core_archive_part INDEXED BY core_archive_part_unswept_idx
    WHERE keys_swept_to < last_sequence
    ORDER BY last_sequence
    LIMIT 1
)
DELETE FROM core_archived_event
WHERE sequence_number IN (
        SELECT a.sequence_number
        FROM part p
        CROSS JOIN core_archived_event a
        WHERE a.sequence_number > p.keys_swept_to
            AND a.sequence_number < min(p.last_sequence,
                coalesce((SELECT min(sequence_number) FROM core_archive_awaited), p.last_sequence))
            AND NOT (p.total_parts = 1 AND a.sequence_number = p.first_sequence)
            AND +a.tipo <> 'trilha.titular_apagado'
            AND NOT EXISTS (SELECT 1 FROM core_dead_letter_queue d WHERE d.event_id = a.event_id)
            AND a.sequence_number NOT IN (SELECT g.sequence_number FROM core_consumer_progress g)
        ORDER BY a.sequence_number
        LIMIT ?1)
    AND NOT EXISTS (
        SELECT 1
        FROM core_log_attachment
        WHERE operation = 'restore'
            AND (finding LIKE '% refers to core_archived_event,%' OR finding LIKE '% on core_archived_event %'));
SELECT 1 WHERE changes() = ?1;
UPDATE core_archive_part
SET keys_swept_to = min(last_sequence,
    coalesce((SELECT min(sequence_number) - 1 FROM core_archive_awaited), last_sequence))
WHERE changes() < ?1
    AND last_sequence = (
        SELECT min(last_sequence)
        FROM core_archive_part INDEXED BY core_archive_part_unswept_idx
        WHERE keys_swept_to < last_sequence)
    AND NOT EXISTS (SELECT 1 FROM core_archive_awaited WHERE sequence_number <= keys_swept_to + 1)
    AND NOT EXISTS (
        SELECT 1
        FROM core_log_attachment
        WHERE operation = 'restore'
            AND (finding LIKE '% refers to core_archived_event,%' OR finding LIKE '% on core_archived_event %'))
RETURNING 1;

-- name: expiry_progress
-- The newest row stays, as evidence that an outbox has relayed to this log. Index: core_outbox_progress_relayed_idx.
DELETE FROM core_outbox_progress
WHERE (outbox_id, aggregate_key, aggregate_type, tenant_id) IN (
    SELECT o.outbox_id, o.aggregate_key, o.aggregate_type, o.tenant_id
    FROM core_outbox_progress o INDEXED BY core_outbox_progress_relayed_idx
    WHERE o.relayed_day < (strftime('%s', 'now') - ?1 / 1000) / 86400
        AND (o.outbox_id, o.aggregate_key, o.aggregate_type, o.tenant_id) <> (
            SELECT n.outbox_id, n.aggregate_key, n.aggregate_type, n.tenant_id
            FROM core_outbox_progress n
            ORDER BY n.relayed_day DESC
            LIMIT 1)
    ORDER BY o.relayed_day
    LIMIT ?2);
SELECT changes();

-- name: expiry_return_keys
-- Index: both tables' event_id.
UPDATE core_archive_part
SET keys_swept_to = min(keys_swept_to, json_extract(?1, '$[0].sequence_number') - 1)
WHERE ?2
    AND last_sequence = (
        SELECT min(last_sequence)
        FROM core_archive_part
        WHERE last_sequence >= json_extract(?1, '$[0].sequence_number'));
INSERT OR IGNORE INTO core_archived_event (sequence_number, criado_em, aggregate, event_id, correlacao_id, tipo)
SELECT json_extract(r.value, '$.sequence_number'), json_extract(r.value, '$.criado_em'),
    iif(json_extract(r.value, '$.aggregate_sequence') IS NULL, NULL,
        json_array(json_extract(r.value, '$.origem'), json_extract(r.value, '$.tenant_id'),
            json_extract(r.value, '$.aggregate_type'), json_extract(r.value, '$.aggregate_key'),
            json_extract(r.value, '$.aggregate_sequence'))),
    json_extract(r.value, '$.event_id'), json_extract(r.value, '$.correlacao_id'), json_extract(r.value, '$.tipo')
FROM json_each(?1) r
WHERE json_extract(r.value, '$.sequence_number') <= (SELECT last_sequence FROM core_archive_horizon)
    AND NOT EXISTS (SELECT 1 FROM core_event_log WHERE event_id = json_extract(r.value, '$.event_id'));
SELECT min(json_extract(r.value, '$.sequence_number'))
FROM json_each(?1) r
WHERE json_extract(r.value, '$.sequence_number') <= (SELECT last_sequence FROM core_archive_horizon)
    AND (SELECT event_id FROM core_archived_event WHERE sequence_number = json_extract(r.value, '$.sequence_number')) IS
        NOT json_extract(r.value, '$.event_id');

-- name: expiry_end
-- Index: the tables themselves.
UPDATE core_archive_part
SET keys_swept_to = NULL, types = NULL
WHERE last_sequence = ?1
    AND ?1 = (SELECT h.last_sequence FROM core_archive_horizon h)
    AND events = (SELECT count(*) FROM core_archived_event WHERE sequence_number BETWEEN first_sequence AND ?1);
UPDATE core_cursor_anchor AS c
SET event_id = (
    SELECT event_id
    FROM core_archived_event
    WHERE sequence_number <= c.last_sequence
    ORDER BY sequence_number DESC
    LIMIT 1)
WHERE changes() > 0
    AND c.last_sequence BETWEEN (SELECT p.first_sequence FROM core_archive_part p WHERE p.last_sequence = ?1) AND ?1;
SELECT last_sequence < ?1 FROM core_archive_horizon;

-- name: expiry_behind
-- Index: the table itself, one row for each cursor below the horizon.
SELECT DISTINCT c.colonia
FROM core_cursor_anchor c
WHERE c.last_sequence < (SELECT h.last_sequence FROM core_archive_horizon h)
    AND NOT EXISTS (
        SELECT 1
        FROM core_consumer_retirement r
        WHERE (r.colonia, r.grupo, r.tipo) = (c.colonia, '', c.tipo))
    AND EXISTS (
        SELECT 1
        FROM core_archive_part p, json_each(p.types) t
        WHERE p.last_sequence = (SELECT h.last_sequence FROM core_archive_horizon h)
            AND t.key = c.tipo
            AND json_extract(t.value, '$[1]') > c.last_sequence)
ORDER BY 1;
