-- Consumers that are fed from Kafka. A position is named by ?1 colony, ?2 group, ?3 topic and ?4 partition.

-- name: seeded
-- Index: core_kafka_position's and core_kafka_type's own. 0: no position; 1: positions without types; 2: both.
SELECT EXISTS (SELECT 1 FROM core_kafka_position WHERE colonia = ?1 AND grupo = ?2 AND topic = ?3) *
    (1 + EXISTS (SELECT 1 FROM core_kafka_type WHERE colonia = ?1 AND grupo = ?2 AND topic = ?3));

-- name: seed_colony
-- Needs the write transaction, like all statements that write. Index: core_kafka_colony's own.
INSERT INTO core_kafka_colony (colonia, inbox_grupo)
VALUES (?1, ?2)
ON CONFLICT DO NOTHING;

-- name: forget_types
-- Index: core_kafka_type's own.
DELETE FROM core_kafka_type WHERE colonia = ?1 AND grupo = ?2 AND topic = ?3;

-- name: seed_earlier_types
-- The types of positions that release 0.2.0 stored. ?5 the group's mark; ?6 a type of this consumer, taken if no
-- earlier ones are known.
INSERT OR IGNORE INTO core_kafka_type (colonia, grupo, topic, part, tipo, next_offset, active)
SELECT ?1, ?2, ?3, part, tipo, 0, 1
FROM (SELECT part FROM core_kafka_position WHERE colonia = ?1 AND grupo = ?2 AND topic = ?3), (
    SELECT tipo
    FROM core_kafka_earlier_type
    WHERE colonia = ?1 AND group_mark = ?5
    UNION ALL
    SELECT ?6
    WHERE NOT EXISTS (SELECT 1 FROM core_kafka_earlier_type WHERE colonia = ?1 AND group_mark = ?5));

-- name: seed
-- ?5 offset, ?6 now.
INSERT INTO core_kafka_position (colonia, grupo, topic, part, next_offset, end_offset, updated_us)
VALUES (?1, ?2, ?3, ?4, ?5, ?5, ?6)
ON CONFLICT DO NOTHING;

-- name: has_type
-- Index: core_kafka_type's own. ?5 type.
SELECT 1
FROM core_kafka_type
WHERE colonia = ?1 AND grupo = ?2 AND topic = ?3 AND tipo = ?5
LIMIT 1;

-- name: put_type
-- ?5 type, ?6 offset, ?7 active.
INSERT OR REPLACE INTO core_kafka_type (colonia, grupo, topic, part, tipo, next_offset, active)
VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7);

-- name: position
-- Index: core_kafka_position's own.
SELECT next_offset, end_offset, attempt, token, coalesce(moved_from, -1), replay_until, anchor_offset, anchor_hash,
    anchor_end, last_offset, last_hash,
    CASE problem
        WHEN 'KAFKA_OFFSET_LOST' THEN 1
        WHEN 'KAFKA_OFFSET_GONE' THEN 2
        WHEN 'KAFKA_TOPIC_REPLACED' THEN 3
        ELSE 0
    END,
    member IS NOT NULL, in_kafka, coalesce(cluster_id, '')
FROM core_kafka_position
WHERE colonia = ?1 AND grupo = ?2 AND topic = ?3 AND part = ?4;

-- name: claim
-- ?5 token, ?6 member, ?7 now.
INSERT INTO core_kafka_position (colonia, grupo, topic, part, token, member, updated_us, types_mark)
VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, substr(?6, 21, 8))
ON CONFLICT DO UPDATE
SET token = max(token + 1, excluded.token), member = coalesce(excluded.member, member);

-- name: type_offset
-- Index: core_kafka_type's and core_kafka_position's own. ?5 type.
SELECT iif(t.active, max(t.next_offset, p.next_offset), t.next_offset)
FROM core_kafka_type t
JOIN core_kafka_position p USING (colonia, grupo, topic, part)
WHERE colonia = ?1 AND grupo = ?2 AND topic = ?3 AND part = ?4 AND tipo = ?5
UNION ALL
SELECT next_offset
FROM core_kafka_position
WHERE colonia = ?1 AND grupo = ?2 AND topic = ?3 AND part = ?4 AND ?5 = '*';

-- name: park_types
-- ?5 the offset for all, or -1.
UPDATE core_kafka_type
SET next_offset = iif(?5 >= 0, ?5,
    max(next_offset, (
        SELECT p.next_offset
        FROM core_kafka_position p
        WHERE colonia = ?1 AND grupo = ?2 AND topic = ?3 AND part = ?4))),
    active = 0
WHERE colonia = ?1 AND grupo = ?2 AND topic = ?3 AND part = ?4 AND (active OR ?5 >= 0);

-- name: forget_window
-- Index: core_kafka_window's and core_kafka_position's own. ?5 the offset of a reset, or -1; ?6 replay_until.
DELETE FROM core_kafka_window
WHERE (colonia, grupo, topic, part) = (?1, ?2, ?3, ?4)
    AND (?5 >= 0
        OR record_offset < ?6
            AND EXISTS (
                SELECT 1
                FROM core_kafka_position
                WHERE (colonia, grupo, topic, part) = (?1, ?2, ?3, ?4) AND moved_from >= next_offset));

-- name: start
-- ?5 token, ?6 next, ?7 end, ?8 attempt, ?9 now, ?10 to ?14 the anchors, ?15 replay_until, ?16 lost records, ?17
-- cluster, ?18 problem.
UPDATE core_kafka_position
SET next_offset = ?6, end_offset = max(?7, ?6), attempt = ?8,
    behind_since_us = iif(?7 > ?6, coalesce(behind_since_us, ?9), NULL), updated_us = ?9, anchor_offset = ?10,
    anchor_hash = ?11, anchor_end = ?12, last_offset = ?13, last_hash = ?14, replay_until = ?15, lost_records = ?16,
    cluster_id = ?17, problem = ?18, moved_from = NULL,
    moved_us = iif(?6 <> next_offset OR moved_us IS NULL, ?9, moved_us)
WHERE colonia = ?1 AND grupo = ?2 AND topic = ?3 AND part = ?4 AND token = ?5;

-- name: advance
-- ?5 to ?14 as for start. ?15 the record's time, ?16 in_kafka, ?17 release, ?18 and ?19 the lowest and highest position
-- that may be stored now. ?20 the number of handled ids.
UPDATE core_kafka_position
SET next_offset = ?6, end_offset = max(?7, ?6), attempt = ?8, in_kafka = ?16,
    behind_since_us = iif(?7 > ?6, coalesce(nullif(?15, 0), behind_since_us, ?9), NULL),
    member = iif(?17, NULL, member), updated_us = ?9, anchor_offset = ?10, anchor_hash = ?11, anchor_end = ?12,
    last_offset = ?13, last_hash = ?14, moved_us = iif(?6 <> next_offset OR ?20 > 0, ?9, moved_us)
WHERE colonia = ?1 AND grupo = ?2 AND topic = ?3 AND part = ?4 AND token = ?5 AND next_offset BETWEEN ?18 AND ?19;

-- name: finish
-- Index: core_kafka_window's and core_kafka_position's own. ?5 token, ?6 offset, ?7 the call's number, ?8 the event id,
-- ?9 its type.
INSERT INTO core_kafka_window (colonia, grupo, topic, part, record_offset, event_id, tipo, finished)
SELECT ?1, ?2, ?3, ?4, ?6, ?8, ?9, 1
FROM core_kafka_position
WHERE (colonia, grupo, topic, part, token) = (?1, ?2, ?3, ?4, ?5) AND next_offset <= ?6
ON CONFLICT DO UPDATE
SET finished = 1
WHERE NOT finished AND failed_calls < ?7;

-- name: is_handled
-- Index: core_kafka_inbox's own. ?5 the id's bytes.
SELECT 1
FROM core_kafka_inbox
WHERE event_id = ?5
    AND colonia = iif(EXISTS (SELECT 1 FROM core_kafka_colony WHERE colonia = ?1 AND inbox_grupo = ?2), ?1,
        ?1 || char(31) || ?2);

-- name: holds
-- Index: core_kafka_position's and core_consumer_lease's own. ?5, ?6: this boot of the machine and the time since.
SELECT topic, part, next_offset, token, moved_from IS NOT NULL, (
    SELECT l.grupo
    FROM core_consumer_lease l
    WHERE l.colonia = ?1 AND l.grupo = p.member AND l.boot_id IS ?5 AND l.boot_us > ?6 AND l.running_sequence <> 0)
FROM core_kafka_position p
WHERE colonia = ?1 AND grupo = ?2 AND (?3 IS NULL OR (topic = ?3 AND part = ?4));

-- name: note_problem
-- Index: core_kafka_position's own. ?5 the code.
UPDATE core_kafka_position
SET problem = ?5
WHERE colonia = ?1 AND grupo = ?2 AND problem IS NULL;

-- name: handled
-- Index: core_kafka_inbox's own. ?5 the id, ?6 now. All but one of a colony's groups keep their ids under COLONY, a
-- unit separator, GROUP.
INSERT INTO core_kafka_inbox (event_id, colonia, handled_us)
VALUES (?5,
    iif(EXISTS (SELECT 1 FROM core_kafka_colony WHERE colonia = ?1 AND inbox_grupo = ?2), ?1, ?1 || char(31) || ?2), ?6)
ON CONFLICT DO NOTHING;

-- name: seen
-- Index: core_kafka_inbox's own, core_dead_letter_queue_event_id_colonia_key. ?5 the id's bytes, ?6 and ?7 the ids that
-- its dead letter can have, ?8 its source or NULL. A dead letter does not name its group, so it counts only in a colony
-- that has one.
SELECT EXISTS (
        SELECT 1
        FROM core_kafka_inbox
        WHERE event_id = ?5
            AND colonia = iif(EXISTS (SELECT 1 FROM core_kafka_colony WHERE colonia = ?1 AND inbox_grupo = ?2), ?1,
                ?1 || char(31) || ?2))
    OR (EXISTS (
            SELECT 1
            FROM core_dead_letter_queue d
            WHERE d.event_id IN (?6, ?7)
                AND +d.colonia = ?1
                AND (?8 IS NULL OR ?8 = (SELECT e.origem FROM core_event_log e WHERE e.event_id = d.event_id)))
        AND NOT EXISTS (SELECT 1 FROM core_kafka_position WHERE colonia = ?1 AND grupo <> ?2));

-- name: set_aside
-- Needs the write transaction. Index: core_kafka_set_aside's unique one.
INSERT INTO core_kafka_set_aside (colonia, topic, part, record_offset, code, reason, at_us)
VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)
ON CONFLICT DO UPDATE
SET code = excluded.code, reason = excluded.reason, at_us = excluded.at_us;

-- name: purge_inbox
-- Needs the write transaction. Index: core_kafka_inbox_handled_idx.
DELETE FROM core_kafka_inbox
WHERE (event_id, colonia) IN (
    SELECT event_id, colonia
    FROM core_kafka_inbox
    WHERE handled_us < ?1 AND (colonia = ?3 OR instr(colonia, ?3 || char(31)) = 1)
    ORDER BY handled_us
    LIMIT ?2);

-- name: purge_set_aside
-- Needs the write transaction. Index: core_kafka_set_aside_at_idx.
DELETE FROM core_kafka_set_aside
WHERE rowid IN (SELECT rowid FROM core_kafka_set_aside WHERE at_us < ?1 ORDER BY at_us LIMIT ?2);
