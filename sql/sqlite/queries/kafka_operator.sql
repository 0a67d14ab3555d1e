-- Kafka consumers as operators see them, and their pending records. PostgreSQL's migration of the same tables describes
-- the arguments. ?20 is now; ?21 and ?22 are this boot of the machine and the time since.

-- name: kafka_partitions
-- No locks. Reads all of core_kafka_position and core_kafka_partition.
-- Index: the primary keys of leases and pending records. ?2, unless it is NULL, stands in for core_kafka_partition. A
-- partition without a position was added after its group began, so it begins at 0. A member's lease is named with the
-- types_mark of its group's positions.
-- z has a row for a partition with unread records that its recreated topic no longer has.
WITH survey AS MATERIALIZED (
    SELECT topic, part, first_offset, end_offset, expiring_offset, code, reason, asked_us
    FROM core_kafka_partition
    WHERE ?2 IS NULL
    UNION ALL
    SELECT json_extract(value, '$.topic'), json_extract(value, '$.part'), json_extract(value, '$.first_offset'),
        json_extract(value, '$.end_offset'), json_extract(value, '$.expiring_offset'), json_extract(value, '$.code'),
        json_extract(value, '$.reason'), ?20
    FROM json_each(?2)
), unread AS (
    SELECT topic, part, record_offset, min(since_us) AS since_us
    FROM (
        SELECT topic, part, record_offset, since_us
        FROM core_kafka_unread
        UNION ALL
        SELECT json_extract(g.value, '$.topic'), json_extract(g.value, '$.part'), CAST(j.key AS INTEGER), j.value
        FROM json_each(?2) g, json_each(g.value, '$.unread') j)
    GROUP BY 1, 2, 3
), positions AS NOT MATERIALIZED (
    SELECT *
    FROM core_kafka_position
    WHERE ?1 IS NULL OR colonia = ?1
), listed AS (
    SELECT colonia, grupo, topic, part
    FROM positions
    UNION
    SELECT p.colonia, p.grupo, p.topic, s.part
    FROM (SELECT DISTINCT colonia, grupo, topic FROM positions) p
    JOIN survey s USING (topic)
    WHERE s.part >= 0
)
SELECT x.colonia, x.grupo, x.topic, x.part, p.next_offset, p.end_offset, p.behind_since_us,
    coalesce(p.updated_us, s.asked_us), l.holder, l.running_sequence, (?22 - l.running_since_us) / 1000,
    iif(z.part IS NULL, coalesce(p.problem, iif(l.holder IS NULL AND p.standby_until_us > ?20, p.standby, NULL)),
        'KAFKA_TOPIC_REPLACED'),
    iif(z.part IS NULL, p.lost_records, p.end_offset - p.next_offset), s.first_offset, s.end_offset, s.expiring_offset,
    (?20 - s.asked_us) / 1000000, p.updated_us > s.asked_us, coalesce(f.code, s.code), coalesce(f.reason, s.reason),
    (?20 - coalesce(f.asked_us, s.asked_us)) / 1000000, (
        SELECT count(*)
        FROM (
            SELECT 1
            FROM core_kafka_pending k
            WHERE (k.colonia, k.grupo, k.topic, k.part) = (x.colonia, x.grupo, x.topic, x.part)
            LIMIT 10000)),
    (
        SELECT min(k.record_offset)
        FROM core_kafka_pending k
        WHERE (k.colonia, k.grupo, k.topic, k.part) = (x.colonia, x.grupo, x.topic, x.part)),
    (
        SELECT k.tipo || '@' || k.versao
        FROM core_kafka_pending k
        WHERE (k.colonia, k.grupo, k.topic, k.part) = (x.colonia, x.grupo, x.topic, x.part)
            AND k.versao IS NOT NULL
            AND NOT EXISTS (
                SELECT 1
                FROM core_event_type_version v
                WHERE v.tipo = k.tipo AND v.versao = k.versao AND v.schema IS NOT NULL)
        ORDER BY k.record_offset
        LIMIT 1),
    coalesce(p.moved_us, p.updated_us, s.asked_us), u.since_us, (
        SELECT count(*)
        FROM core_consumer_lease m
        WHERE m.colonia = p.colonia
            AND m.grupo LIKE 'live kafka:%'
            AND substr(m.grupo, 21, 8) = p.types_mark
            AND m.boot_id IS ?21
            AND m.boot_us > ?22)
FROM listed x
LEFT JOIN positions p ON (p.colonia, p.grupo, p.topic, p.part) = (x.colonia, x.grupo, x.topic, x.part)
LEFT JOIN survey s ON s.topic = x.topic AND s.part = x.part
LEFT JOIN survey f ON f.topic = x.topic AND f.part = -1
LEFT JOIN unread u ON (u.topic, u.part, u.record_offset) = (x.topic, x.part, p.next_offset)
LEFT JOIN survey z ON z.topic = x.topic
    AND z.part = 0
    AND s.part IS NULL
    AND z.asked_us > p.updated_us
    AND (p.end_offset > p.next_offset OR p.problem IS NOT NULL)
LEFT JOIN core_consumer_lease l ON l.colonia = p.colonia AND l.grupo = p.member AND l.boot_id IS ?21 AND l.boot_us > ?22
ORDER BY x.colonia, x.grupo, x.topic, x.part;

-- name: kafka_note_standby
-- Index: core_kafka_position's own.
UPDATE core_kafka_position
SET standby = ?3, standby_until_us = ?20 + ?4 * 1000
WHERE colonia = ?1 AND grupo = ?2;

-- name: kafka_note_survey
-- Needs the write transaction. Reads all of core_kafka_position. Index: core_kafka_partition's own.
DELETE FROM core_kafka_partition
WHERE topic IN (SELECT json_extract(value, '$.topic') FROM json_each(?1) WHERE json_extract(value, '$.part') = 0);
INSERT OR REPLACE INTO core_kafka_partition
    (topic, part, first_offset, end_offset, expiring_offset, code, reason, asked_us)
SELECT json_extract(value, '$.topic'), json_extract(value, '$.part'), json_extract(value, '$.first_offset'),
    json_extract(value, '$.end_offset'), json_extract(value, '$.expiring_offset'), json_extract(value, '$.code'),
    json_extract(value, '$.reason'), ?20
FROM json_each(?1);
INSERT OR IGNORE INTO core_kafka_unread (topic, part, record_offset, since_us)
SELECT json_extract(g.value, '$.topic'), json_extract(g.value, '$.part'), CAST(j.key AS INTEGER), j.value
FROM json_each(?1) g, json_each(g.value, '$.unread') j;
DELETE FROM core_kafka_unread
WHERE (topic, part, record_offset) NOT IN (
    SELECT p.topic, p.part, p.next_offset
    FROM core_kafka_position p
    JOIN core_kafka_partition k USING (topic, part)
    WHERE k.end_offset > p.next_offset);
UPDATE core_kafka_position AS p
SET end_offset = json_extract(j.value, '$.end_offset'), behind_since_us = coalesce(p.behind_since_us, ?20)
FROM json_each(?1) j
WHERE p.topic = json_extract(j.value, '$.topic')
    AND p.part = json_extract(j.value, '$.part')
    AND p.end_offset < json_extract(j.value, '$.end_offset');

-- name: kafka_move
-- Needs the write transaction. Index: core_kafka_position's own.
INSERT OR IGNORE INTO core_kafka_position (colonia, grupo, topic, part, next_offset, updated_us)
VALUES (?1, ?2, ?3, ?4, 0, ?20);
INSERT OR IGNORE INTO core_kafka_type (colonia, grupo, topic, part, tipo, next_offset, active)
SELECT ?1, ?2, ?3, ?4, tipo, ?5, max(active)
FROM core_kafka_type
WHERE (colonia, grupo, topic) = (?1, ?2, ?3)
GROUP BY tipo;
INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
SELECT ?7, ?8, ?9, ?10, ?11, json_set(?12, '$.previous_sequence', CAST(max(next_offset, 0) AS TEXT))
FROM core_kafka_position
WHERE (colonia, grupo, topic, part) = (?1, ?2, ?3, ?4);
SELECT max(next_offset, 0)
FROM core_kafka_position
WHERE (colonia, grupo, topic, part) = (?1, ?2, ?3, ?4);
UPDATE core_kafka_position
SET moved_from = coalesce(moved_from, max(next_offset, 0)), next_offset = ?5, end_offset = ?6, token = token + 1,
    attempt = 0, problem = NULL, lost_records = 0, behind_since_us = iif(?6 > ?5, ?20, NULL), updated_us = ?20,
    moved_us = ?20
WHERE (colonia, grupo, topic, part) = (?1, ?2, ?3, ?4);

-- name: kafka_note_pending
-- Needs the write transaction. Index: core_kafka_pending's own, core_kafka_set_aside's unique one.
DELETE FROM core_kafka_pending
WHERE (colonia, grupo, topic, part, record_offset, record_us) IN (
    SELECT ?1, ?2, ?3, ?4, json_extract(value, '$.record_offset'), json_extract(value, '$.was')
    FROM json_each(?5)
    WHERE json_extract(value, '$.was') IS NOT NULL);
INSERT OR IGNORE INTO core_kafka_pending
    (colonia, grupo, topic, part, record_offset, record_us, key_hash, tipo, versao, at_us, attempt)
SELECT ?1, ?2, ?3, ?4, json_extract(value, '$.record_offset'), json_extract(value, '$.record_us'),
    json_extract(value, '$.key_hash'), json_extract(value, '$.tipo'), json_extract(value, '$.versao'), ?20, 0
FROM json_each(?5)
WHERE json_extract(value, '$.key_hash') IS NOT NULL;
UPDATE core_kafka_pending
SET attempt = json_extract(?5, '$[0].attempt')
WHERE json_extract(?5, '$[0].attempt') IS NOT NULL
    AND (colonia, grupo, topic, part, record_offset) = (?1, ?2, ?3, ?4, json_extract(?5, '$[0].record_offset'));
DELETE FROM core_kafka_set_aside
WHERE colonia = ?1
    AND topic = ?3
    AND part = ?4
    AND code <> 'KAFKA_RECORD_GONE'
    AND record_offset IN (
        SELECT json_extract(value, '$.record_offset')
        FROM json_each(?5)
        WHERE json_extract(value, '$.settled'));

-- name: kafka_pending_keys
-- No locks. Index: core_kafka_pending_key_idx, one descent for each key; core_kafka_pending's own.
SELECT *
FROM (
    SELECT j.value, (
        SELECT min(k.record_offset)
        FROM core_kafka_pending k INDEXED BY core_kafka_pending_key_idx
        WHERE k.key_hash = j.value AND k.colonia = ?1 AND k.grupo = ?2 AND k.topic = ?3 AND k.part = ?4) AS lowest
    FROM json_each(?5) j)
WHERE lowest IS NOT NULL
UNION ALL
SELECT NULL, NULL
WHERE EXISTS (SELECT 1 FROM core_kafka_pending WHERE (colonia, grupo, topic, part) = (?1, ?2, ?3, ?4));

-- name: kafka_pending_due
-- No locks. Reads the group's rows of core_kafka_pending. Index: its own.
SELECT topic, part, record_offset, record_us, attempt
FROM (
    SELECT k.*,
        max(k.versao IS NOT NULL AND v.tipo IS NULL) OVER
            (PARTITION BY k.topic, k.part, k.key_hash ORDER BY k.record_offset) AS waits
    FROM core_kafka_position p
    JOIN core_kafka_pending k USING (colonia, grupo, topic, part)
    LEFT JOIN core_event_type_version v ON v.tipo = k.tipo AND v.versao = k.versao AND v.schema IS NOT NULL
    WHERE p.colonia = ?1
        AND p.grupo = ?2
        AND p.member = ?3
        AND p.problem IS NULL
        AND k.record_offset < p.next_offset
        AND (k.tipo IS NULL OR k.tipo IN (SELECT value FROM json_each(?4))))
WHERE NOT waits
ORDER BY topic, part, record_offset
LIMIT ?5;

-- name: kafka_set_aside_list
-- No locks. Reads all of core_kafka_set_aside, and with ?6 all of core_kafka_pending.
SELECT a.colonia, a.topic, a.part, a.record_offset, a.code, a.reason, a.at_us,
    a.code = 'KAFKA_RECORD_GONE' OR a.record_offset < coalesce(s.first_offset, 0)
FROM (
    SELECT colonia, topic, part, record_offset, code, reason, at_us
    FROM core_kafka_set_aside
    UNION ALL
    SELECT colonia, topic, part, record_offset, iif(versao IS NULL, 'KAFKA_KEY_WAITING', 'KAFKA_VERSION_WAITING'),
        coalesce('it waits for ' || tipo || '@' || versao || ' to be registered',
            'it waits for an earlier record of its key'),
        at_us
    FROM core_kafka_pending
    WHERE ?6 AND key_hash IS NOT NULL) a
LEFT JOIN core_kafka_partition s ON s.topic = a.topic AND s.part = a.part
WHERE (?1 IS NULL OR a.colonia = ?1)
    AND (?2 IS NULL OR a.code = ?2)
    AND (?3 IS NULL OR a.topic = ?3)
    AND ?4 IN (-1, a.part)
    AND ?5 IN (-1, a.record_offset)
ORDER BY a.at_us DESC, a.record_offset DESC
LIMIT ?7;

-- name: kafka_settle_set_aside
-- Needs the write transaction. Reads both tables whole. Index: core_kafka_position's own.
CREATE TEMP TABLE trilha_chosen AS SELECT a.colonia, NULL AS grupo, a.topic, a.part, a.record_offset,
    -a.at_us AS record_us,
    NOT ?6
        AND (a.code = 'KAFKA_RECORD_GONE' OR a.record_offset < coalesce(s.first_offset, 0)) AS is_gone FROM
            core_kafka_set_aside a LEFT JOIN core_kafka_partition s
        ON s.topic = a.topic
            AND s.part = a.part WHERE (?1 IS NULL OR a.colonia = ?1)
            AND (?2 IS NULL OR a.code = ?2)
            AND (?3 IS NULL OR a.topic = ?3)
            AND ?4 IN (-1, a.part)
            AND ?5 IN (-1, a.record_offset)
            AND (?6
                OR EXISTS (
                    SELECT 1
                    FROM core_kafka_position p
                    WHERE (p.colonia, p.topic, p.part) = (a.colonia, a.topic, a.part))) UNION ALL SELECT k.colonia,
    k.grupo, k.topic, k.part, k.record_offset, k.record_us,
    0 FROM core_kafka_pending k WHERE ?6
        AND (?1 IS NULL OR k.colonia = ?1)
        AND (?3 IS NULL OR k.topic = ?3)
        AND ?4 IN (-1, k.part)
        AND ?5 IN (-1, k.record_offset)
        AND k.key_hash IS NOT NULL
        AND CASE
            WHEN ?2 IS NULL THEN ?5 >= 0
            WHEN k.versao IS NULL THEN ?2 = 'KAFKA_KEY_WAITING' AND ?5 >= 0
            ELSE ?2 = 'KAFKA_VERSION_WAITING'
                AND (?5 >= 0
                    OR NOT EXISTS (
                        SELECT 1
                        FROM core_event_type_version v
                        WHERE v.tipo = k.tipo AND v.versao = k.versao AND v.schema IS NOT NULL))
        END;
DELETE FROM core_kafka_set_aside
WHERE ?6
    AND (colonia, topic, part, record_offset) IN (
        SELECT colonia, topic, part, record_offset
        FROM temp.trilha_chosen
        WHERE grupo IS NULL);
DELETE FROM core_kafka_pending
WHERE ?6
    AND (colonia, grupo, topic, part, record_offset, record_us) IN (
        SELECT colonia, grupo, topic, part, record_offset, record_us
        FROM temp.trilha_chosen);
INSERT OR IGNORE INTO core_kafka_pending (colonia, grupo, topic, part, record_offset, record_us, at_us)
SELECT c.colonia, p.grupo, c.topic, c.part, c.record_offset, c.record_us, ?20
FROM temp.trilha_chosen c
JOIN core_kafka_position p USING (colonia, topic, part)
WHERE NOT ?6 AND NOT c.is_gone;
INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
SELECT ?7, ?8, ?9, ?10, ?11, json_set(?12, '$.records', n)
FROM (SELECT count(*) AS n FROM temp.trilha_chosen WHERE NOT is_gone)
WHERE n > 0;
SELECT count(*) FILTER (WHERE NOT is_gone), count(*) FILTER (WHERE is_gone)
FROM temp.trilha_chosen;
DROP TABLE temp.trilha_chosen;

-- name: kafka_lose_pending
-- Needs the write transaction. Index: core_kafka_pending's own, core_kafka_set_aside's unique one.
INSERT OR REPLACE INTO core_kafka_set_aside (colonia, topic, part, record_offset, code, reason, at_us)
SELECT colonia, topic, part, record_offset, 'KAFKA_RECORD_GONE',
    'the topic was recreated or truncated while the record waited', ?20
FROM core_kafka_pending
WHERE (colonia, grupo, topic, part) = (?1, ?2, ?3, ?4);
DELETE FROM core_kafka_pending WHERE (colonia, grupo, topic, part) = (?1, ?2, ?3, ?4);

-- name: kafka_forget
-- Needs the write transaction. Index: the tables' own.
INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
SELECT ?5, ?6, ?7, ?8, ?9, json_set(?10, '$.previous_sequence', CAST(next_offset AS TEXT))
FROM core_kafka_position
WHERE (colonia, grupo, topic, part) = (?1, ?2, ?3, ?4);
DELETE FROM core_kafka_position WHERE (colonia, grupo, topic, part) = (?1, ?2, ?3, ?4);
DELETE FROM core_kafka_first_start
WHERE (colonia, subscriptions) = (?1, ?2 = 'inscrever')
    AND tipo IN (
        SELECT tipo
        FROM core_kafka_type
        WHERE colonia = ?1 AND (grupo = 'inscrever') = (?2 = 'inscrever')
        GROUP BY tipo
        HAVING min((grupo, topic, part) = (?2, ?3, ?4)));
DELETE FROM core_kafka_type WHERE (colonia, grupo, topic, part) = (?1, ?2, ?3, ?4);
DELETE FROM core_kafka_pending WHERE (colonia, grupo, topic, part) = (?1, ?2, ?3, ?4);
DELETE FROM core_kafka_failure
WHERE (colonia, grupo) = (?1, ?2) AND NOT EXISTS (SELECT 1 FROM core_kafka_position WHERE (colonia, grupo) = (?1, ?2));

-- name: kafka_note_failure
-- Needs the write transaction. Index: core_kafka_failure's own, core_kafka_failure_running_idx.
-- The steps are those of core.kafka_note_failure on PostgreSQL. running is 2 between two of these statements, for a run
-- that succeeded.
INSERT OR REPLACE INTO core_kafka_failure (colonia, event_id, grupo)
SELECT ?1, ?3, ?2
WHERE ?4 = 'failed';
UPDATE core_kafka_failure
SET running = (grupo = ?2)
WHERE ?4 = 'running' AND colonia = ?1 AND event_id = ?3;
UPDATE core_kafka_failure AS f
SET running = coalesce((
    SELECT CASE d.status WHEN 'resolved' THEN 2 WHEN 'retrying' THEN 1 END
    FROM core_dead_letter_queue d
    WHERE d.event_id = f.event_id AND d.colonia = ?1),
    0)
WHERE ?4 = 'finish' AND colonia = ?1 AND running;
UPDATE core_dead_letter_queue
SET status = 'pendente', resolvido_em = NULL
WHERE colonia = ?1
    AND event_id IN (
        SELECT f.event_id
        FROM core_kafka_failure f
        WHERE f.colonia = ?1
            AND f.running
            AND f.running = 2
            AND EXISTS (
                SELECT 1
                FROM core_kafka_failure o
                WHERE o.colonia = ?1 AND o.event_id = f.event_id AND NOT o.running));
DELETE FROM core_kafka_failure WHERE colonia = ?1 AND running AND running = 2;

-- name: kafka_may_reprocess
-- No locks. Index: core_kafka_failure's own.
SELECT coalesce(max(grupo = ?2), 1)
FROM core_kafka_failure
WHERE colonia = ?1 AND event_id = ?3;

-- name: kafka_window_read
-- Index: core_kafka_window's own.
SELECT record_offset, event_id, finished, failed_calls, attempt
FROM core_kafka_window
WHERE (colonia, grupo, topic, part) = (?1, ?2, ?3, ?4)
ORDER BY record_offset;

-- name: kafka_window_finished
-- Index: core_kafka_window's own.
SELECT count(*)
FROM json_each(?6) r
WHERE (
    SELECT finished
    FROM core_kafka_window
    WHERE (colonia, grupo, topic, part, record_offset, event_id) =
        (?1, ?2, ?3, ?4, json_extract(r.value, '$.record_offset'), json_extract(r.value, '$.event_id')));

-- name: kafka_window_store
-- Needs the write transaction. Index: core_kafka_window's and core_kafka_position's own.
INSERT INTO core_kafka_window
    (colonia, grupo, topic, part, record_offset, event_id, tipo, finished, failed_calls, attempt)
SELECT ?1, ?2, ?3, ?4, json_extract(value, '$.record_offset'), json_extract(value, '$.event_id'),
    json_extract(value, '$.tipo'), json_extract(value, '$.finished'), json_extract(value, '$.failed_calls'),
    json_extract(value, '$.attempt')
FROM json_each(?6)
WHERE EXISTS (SELECT 1 FROM core_kafka_position WHERE (colonia, grupo, topic, part, token) = (?1, ?2, ?3, ?4, ?5))
ON CONFLICT DO UPDATE
SET finished = finished OR excluded.finished, failed_calls = excluded.failed_calls, attempt = excluded.attempt;
SELECT (
    SELECT count(*)
    FROM json_each(?6) r
    WHERE (
        SELECT finished
        FROM core_kafka_window
        WHERE (colonia, grupo, topic, part, record_offset, event_id) =
            (?1, ?2, ?3, ?4, json_extract(r.value, '$.record_offset'), json_extract(r.value, '$.event_id'))))
FROM core_kafka_position
WHERE (colonia, grupo, topic, part, token) = (?1, ?2, ?3, ?4, ?5);

-- name: kafka_window_remove
-- Needs the write transaction.
-- Index: core_kafka_window's own. A writer never has an old snapshot here, so rows with failed calls need not stay.
DELETE FROM core_kafka_window
WHERE (colonia, grupo, topic, part) = (?1, ?2, ?3, ?4)
    AND record_offset < ?7
    AND tipo IN (SELECT value FROM json_each(?6))
    AND EXISTS (
        SELECT 1
        FROM core_kafka_position
        WHERE (colonia, grupo, topic, part, token) = (?1, ?2, ?3, ?4, ?5) AND next_offset >= ?7);

-- name: kafka_note_topics
-- Needs the write transaction. Reads core_kafka_topic whole.
INSERT OR REPLACE INTO core_kafka_topic (topic, compacted, asked_us)
SELECT j.key, coalesce(j.value, k.compacted, 0), ?20
FROM json_each(?1) j
LEFT JOIN core_kafka_topic k ON k.topic = j.key;
DELETE FROM core_kafka_topic WHERE topic NOT IN (SELECT key FROM json_each(?1));

-- name: kafka_topics
-- No locks. Reads one row for each topic.
SELECT topic, compacted, (?20 - asked_us) / 1000000 FROM core_kafka_topic ORDER BY 1;
