-- Carrying a colony's progress on a type to another group, topic or feed. PostgreSQL's routines and queries of the same
-- names describe the arguments. ?20 is now; ?21 and ?22 are this boot of the machine and the time since.

-- name: kafka_note_sources
-- Needs the write transaction. Index: the primary keys.
INSERT OR IGNORE INTO core_kafka_source (colonia, tipo, topic)
SELECT DISTINCT colonia, tipo, topic
FROM core_kafka_type
WHERE colonia = ?1
    AND (active
        OR tipo NOT IN (
            SELECT tipo
            FROM core_kafka_type
            WHERE colonia = ?1 AND active
            UNION
            SELECT tipo
            FROM core_kafka_source
            WHERE colonia = ?1));

-- name: kafka_type_offsets
-- No locks. Reads the colony's rows of core_kafka_type. Index: the primary keys.
SELECT t.grupo, t.topic, t.tipo, t.part, iif(t.active, max(t.next_offset, p.next_offset), t.next_offset), p.end_offset,
    p.anchor_offset, p.anchor_hash, p.last_offset, p.last_hash, t.active,
    EXISTS (
        SELECT 1
        FROM core_consumer_retirement r
        WHERE (r.colonia, r.grupo, r.tipo) = (t.colonia, t.grupo, 'kafka:' || t.topic)),
    EXISTS (SELECT 1 FROM core_kafka_source s WHERE (s.colonia, s.tipo, s.topic) = (t.colonia, t.tipo, t.topic)),
    NOT t.active AND p.cluster_id IS NULL, p.in_kafka
FROM core_kafka_type t
JOIN core_kafka_position p USING (colonia, grupo, topic, part)
WHERE t.colonia = ?1
ORDER BY t.grupo, t.topic, t.part;

-- name: kafka_carry
-- Needs the write transaction. Index: the primary keys.
DELETE FROM core_kafka_type
WHERE (colonia, grupo, topic) = (?1, ?2, ?3)
    AND NOT EXISTS (SELECT 1 FROM core_kafka_position WHERE (colonia, grupo, topic) = (?1, ?2, ?3));
INSERT INTO core_kafka_type (colonia, grupo, topic, part, tipo, next_offset, active)
SELECT ?1, ?2, ?3, json_extract(value, '$.part'), json_extract(value, '$.tipo'), json_extract(value, '$.next_offset'), 0
FROM json_each(?4)
WHERE EXISTS (SELECT 1 FROM core_kafka_type WHERE (colonia, grupo, topic) = (?1, ?2, ?3))
    OR NOT EXISTS (SELECT 1 FROM core_kafka_position WHERE (colonia, grupo, topic) = (?1, ?2, ?3))
ON CONFLICT DO UPDATE
SET next_offset = max(next_offset, excluded.next_offset)
WHERE NOT active;
INSERT INTO core_kafka_position (colonia, grupo, topic, part, next_offset, end_offset, updated_us)
SELECT ?1, ?2, ?3, part, min(next_offset), max(next_offset), ?20
FROM core_kafka_type
WHERE (colonia, grupo, topic) = (?1, ?2, ?3)
    AND NOT EXISTS (SELECT 1 FROM core_kafka_position WHERE (colonia, grupo, topic) = (?1, ?2, ?3))
GROUP BY part;
UPDATE core_kafka_position
SET problem = 'KAFKA_OFFSET_GONE'
WHERE (colonia, grupo, topic) = (?1, ?2, ?3)
    AND moved_from IS NULL
    AND part IN (SELECT json_extract(value, '$.part') FROM json_each(?4) WHERE json_extract(value, '$.stops'));
DELETE FROM core_consumer_retirement
WHERE (colonia, grupo, tipo) = (?1, ?2, 'kafka:' || ?3);

-- name: kafka_park
-- Needs the write transaction. Index: the primary keys.
UPDATE core_kafka_position
SET token = token + 1
WHERE (colonia, grupo) = (?1, ?2)
    AND member IS NOT NULL
    AND (topic, part) IN (
        SELECT topic, part
        FROM core_kafka_type
        WHERE (colonia, grupo, tipo) = (?1, ?2, ?3) AND active);
INSERT OR IGNORE INTO core_consumer_retirement (colonia, grupo, tipo)
SELECT ?1, ?2, 'kafka:' || topic
FROM core_kafka_type
WHERE ?4 AND (colonia, grupo) = (?1, ?2) AND active
GROUP BY topic
HAVING min(tipo = ?3);
UPDATE core_kafka_type AS t
SET next_offset = max(t.next_offset, p.next_offset), active = 0
FROM core_kafka_position p
WHERE (t.colonia, t.grupo, t.tipo) = (?1, ?2, ?3)
    AND t.active
    AND (p.colonia, p.grupo, p.topic, p.part) = (?1, ?2, t.topic, t.part);

-- name: kafka_take_over
-- Needs the write transaction. Index: the primary keys.
INSERT OR REPLACE INTO core_kafka_handover (colonia, grupo, tipo, from_grupo, at_us)
VALUES (?1, ?4, ?3, ?2, ?20);
UPDATE OR REPLACE core_kafka_pending
SET grupo = ?4
WHERE (colonia, grupo, tipo) = (?1, ?2, ?3)
    AND (topic, part) IN (SELECT topic, part FROM core_kafka_position WHERE (colonia, grupo) = (?1, ?4));
UPDATE OR REPLACE core_kafka_window
SET grupo = ?4
WHERE (colonia, grupo, tipo) = (?1, ?2, ?3)
    AND (topic, part) IN (SELECT topic, part FROM core_kafka_position WHERE (colonia, grupo) = (?1, ?4));
UPDATE OR REPLACE core_kafka_failure AS f
SET grupo = ?4
WHERE (colonia, grupo) = (?1, ?2) AND (SELECT e.tipo FROM core_event_position e WHERE e.event_id = f.event_id) = ?3;

-- name: kafka_predecessors
-- No locks. Index: the primary keys.
SELECT h.from_grupo, h.tipo
FROM core_kafka_handover h
WHERE (h.colonia, h.grupo) = (?1, ?2)
    AND h.at_us > ?20 - ?3 * 1000000
    AND NOT EXISTS (
        SELECT 1
        FROM core_kafka_type t
        WHERE (t.colonia, t.grupo, t.tipo) = (?1, h.from_grupo, h.tipo) AND t.active)
ORDER BY 1;

-- name: kafka_feed_begin
-- Needs the write transaction. Index: the primary keys.
UPDATE core_fencing SET token = max(token + 1, ?20) WHERE id = 1;
UPDATE core_consumer_lease
SET token = (SELECT f.token FROM core_fencing f)
WHERE colonia = ?1
    AND substr(grupo, 1, 5) <> 'live '
    AND ?2 IN (SELECT value FROM json_each(types))
    AND NOT (boot_id IS ?21 AND boot_us > ?22);
INSERT INTO core_kafka_feed (colonia, tipo, log_sequence, ids_kept_s, since_us)
VALUES (?1, ?2, ?3, ?4 * ?5, ?20)
ON CONFLICT DO UPDATE
SET ids_kept_s = min(ids_kept_s, ?4);

-- name: kafka_feed_end
-- Needs the write transaction. Index: the primary key.
DELETE FROM core_kafka_feed WHERE (colonia, tipo) = (?1, ?2);

-- name: kafka_feeds
-- No locks. Index: the primary keys.
SELECT f.tipo, f.log_sequence, f.since_us + f.ids_kept_s * 1000000 > ?20,
    EXISTS (
        SELECT 1
        FROM core_cursor_anchor a
        WHERE (a.colonia, a.tipo) = (?1, f.tipo)
            AND julianday(a.recorded_at) > julianday(f.since_us / 1e6, 'unixepoch')),
    EXISTS (
        SELECT 1
        FROM core_kafka_type t
        JOIN core_kafka_position p USING (colonia, grupo, topic, part)
        WHERE (t.colonia, t.tipo) = (?1, f.tipo))
FROM core_kafka_feed f
WHERE f.colonia = ?1;

-- name: kafka_passed_on_log
-- No locks. Index: the event ids' and the primary keys, one descent for each event.
WITH j AS MATERIALIZED (
    SELECT json_extract(value, '$.item') AS item, json_extract(value, '$.id') AS id,
        json_extract(value, '$.tipo') AS tipo, json_extract(value, '$.origem') AS origem,
        json_extract(value, '$.passed') AS passed, json_extract(value, '$.log_sequence') AS log_sequence,
        json_extract(value, '$.recorded') AS recorded
    FROM json_each(?2)
)
SELECT j.item
FROM j
WHERE coalesce((
    SELECT e.sequence_number <= j.passed
        OR EXISTS (
            SELECT 1
            FROM core_consumer_progress p
            WHERE (p.colonia, p.tipo, p.sequence_number) = (?1, j.tipo, e.sequence_number) AND p.finished)
    FROM core_event_position e
    WHERE e.event_id = j.id),
        j.log_sequence BETWEEN 1 AND min(j.passed, (SELECT last_sequence FROM core_archive_horizon))
            AND NOT EXISTS (SELECT 1 FROM core_event_position e WHERE e.sequence_number = j.log_sequence)
            AND j.recorded <= (SELECT a.recorded_at FROM core_cursor_anchor a WHERE (a.colonia, a.tipo) = (?1, j.tipo)))
    AND NOT EXISTS (
        SELECT 1
        FROM core_dead_letter_queue d
        WHERE d.event_id = j.id AND j.origem <> (SELECT e.origem FROM core_event_log e WHERE e.event_id = d.event_id));

-- name: kafka_note_first_start
-- Needs the write transaction. Reads the colony's rows of core_kafka_type. Index: the primary keys.
INSERT INTO core_kafka_first_start (colonia, subscriptions, tipo, since_ms)
SELECT ?1, ?2, value, ?4
FROM json_each(?3)
WHERE value NOT IN (
    SELECT t.tipo
    FROM core_kafka_type t
    JOIN core_kafka_position p USING (colonia, grupo, topic, part)
    WHERE t.colonia = ?1 AND (t.grupo = 'inscrever') = ?2)
ON CONFLICT DO UPDATE
SET since_ms = ?4
WHERE since_ms > ?4;
DELETE FROM core_kafka_first_start
WHERE (colonia, subscriptions) = (?1, ?2)
    AND tipo IN (
        SELECT t.tipo
        FROM core_kafka_type t
        JOIN core_kafka_position p USING (colonia, grupo, topic, part)
        WHERE t.colonia = ?1 AND (t.grupo = 'inscrever') = ?2
        GROUP BY t.tipo
        HAVING min(t.next_offset) >= 0);

-- name: kafka_first_starts
-- No locks. Index: the primary key.
SELECT tipo, since_ms
FROM core_kafka_first_start
WHERE (colonia, subscriptions) = (?1, ?2);
