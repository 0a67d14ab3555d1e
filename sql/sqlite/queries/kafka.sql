-- Consumers that are fed from Kafka. A position is named by ?1 colony, ?2 group, ?3 topic and ?4 partition.

-- name: seeded
-- Index: core_kafka_position's own.
SELECT 1 FROM core_kafka_position WHERE colonia = ?1 AND grupo = ?2 AND topic = ?3 LIMIT 1;

-- name: seed
-- Needs the write transaction. ?5 offset, ?6 now.
INSERT INTO core_kafka_position (colonia, grupo, topic, part, next_offset, end_offset, updated_us) VALUES (?1, ?2, ?3, ?4, ?5, ?5, ?6);

-- name: position
-- Index: core_kafka_position's own.
SELECT next_offset, token, member IS NOT NULL, attempt, in_kafka FROM core_kafka_position WHERE colonia = ?1 AND grupo = ?2 AND topic = ?3 AND part = ?4;

-- name: claim
-- Needs the write transaction. ?5 token, ?6 member, ?7 now.
INSERT INTO core_kafka_position (colonia, grupo, topic, part, token, member, updated_us) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)
ON CONFLICT DO UPDATE SET token = max(token + 1, excluded.token), member = coalesce(excluded.member, member);

-- name: advance
-- Needs the write transaction. ?5 token, ?6 next, ?7 end, ?8 the record's time, ?9 attempt, ?10 in_kafka, ?11 release, ?12 now.
UPDATE core_kafka_position SET next_offset = ?6, end_offset = max(?7, ?6), attempt = ?9, in_kafka = ?10,
    behind_since_us = iif(?7 > ?6, coalesce(nullif(?8, 0), behind_since_us, ?12), NULL), member = iif(?11, NULL, member), updated_us = ?12
WHERE colonia = ?1 AND grupo = ?2 AND topic = ?3 AND part = ?4 AND token = ?5;

-- name: handled
-- Needs the write transaction. Index: core_kafka_inbox's own.
INSERT INTO core_kafka_inbox (event_id, colonia, handled_us) VALUES (?1, ?2, ?3) ON CONFLICT DO NOTHING;

-- name: seen
-- Index: core_kafka_inbox's own, core_dead_letter_queue_event_id_colonia_key. ?1 the id's bytes, ?3 its text.
SELECT EXISTS (SELECT 1 FROM core_kafka_inbox WHERE event_id = ?1 AND colonia = ?2)
    OR EXISTS (SELECT 1 FROM core_dead_letter_queue WHERE event_id = ?3 AND colonia = ?2);

-- name: set_aside
-- Needs the write transaction. Index: core_kafka_set_aside's unique one.
INSERT INTO core_kafka_set_aside (colonia, topic, part, record_offset, code, reason, at_us) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)
ON CONFLICT DO UPDATE SET code = excluded.code, reason = excluded.reason, at_us = excluded.at_us;

-- name: set_aside_list
-- Index: core_kafka_set_aside_at_idx, backwards.
SELECT colonia, topic, part, record_offset, code, reason, at_us FROM core_kafka_set_aside WHERE ?1 IS NULL OR colonia = ?1 ORDER BY at_us DESC LIMIT ?2;

-- name: note_end
-- Needs the write transaction. Reads all of core_kafka_position, which has one row for each consumed partition.
UPDATE core_kafka_position SET end_offset = ?3, behind_since_us = coalesce(behind_since_us, ?4) WHERE topic = ?1 AND part = ?2 AND end_offset < ?3;

-- name: purge_inbox
-- Needs the write transaction. Index: core_kafka_inbox_handled_idx.
DELETE FROM core_kafka_inbox WHERE (event_id, colonia) IN
    (SELECT event_id, colonia FROM core_kafka_inbox WHERE handled_us < ?1 AND colonia = ?3 ORDER BY handled_us LIMIT ?2);

-- name: purge_set_aside
-- Needs the write transaction. Index: core_kafka_set_aside_at_idx.
DELETE FROM core_kafka_set_aside WHERE rowid IN (SELECT rowid FROM core_kafka_set_aside WHERE at_us < ?1 ORDER BY at_us LIMIT ?2);

-- name: positions
-- Reads all of core_kafka_position. Index: core_consumer_lease's own. ?2, ?3: this boot of the machine and the time since.
SELECT p.colonia, p.grupo, p.topic, p.part, p.next_offset, p.end_offset, p.behind_since_us, p.updated_us,
    l.holder, l.running_sequence, (?3 - l.running_since_us) / 1000
FROM core_kafka_position p LEFT JOIN core_consumer_lease l ON l.colonia = p.colonia AND l.grupo = p.member AND l.boot_id IS ?2 AND l.boot_us > ?3
WHERE (?1 IS NULL OR p.colonia = ?1) AND p.next_offset >= 0 ORDER BY p.colonia, p.grupo, p.topic, p.part;
