-- Kafka consumers as operators see them, and their pending records. The functions' migration describes their arguments.

-- name: kafka_partitions
-- statement: reads
-- params: colonia text, survey json
-- row: colonia text, grupo text, topic text, part int, next_offset int?, known_end int, behind_since_us int?,
-- row: updated_us int, holder text, running_sequence int, running_ms int, problem text, lost_records int,
-- row: asked_first int, asked_end int?, expiring_offset int, asked_s int?, moved_since bool, failure_code text,
-- row: failure_text text, failed_s int, waiting int, lowest_waiting int?, waiting_for text, moved_us int,
-- row: unread_since_us int?, members int
-- No locks. Reads all of core.kafka_position and core.kafka_partition. Index: consumer_lease_pkey, kafka_pending_pkey.
-- $2, unless it is NULL, stands in for core.kafka_partition. A partition without a position was added after its group
-- began, so it begins at 0. A member's lease is named with the types_mark of its group's positions.
-- z has a row for a partition with unread records that its recreated topic no longer has.
WITH survey AS (
    SELECT k.topic, k.part, k.first_offset, k.end_offset, k.expiring_offset, k.code, k.reason, k.asked_at
    FROM core.kafka_partition k
    WHERE $2::text IS NULL
    UNION ALL
    SELECT k.topic, k.part, k.first_offset, k.end_offset, k.expiring_offset, k.code, k.reason,
        pg_catalog.clock_timestamp()
    FROM pg_catalog.jsonb_populate_recordset(NULL::core.kafka_partition, $2::text::jsonb) k
), unread AS (
    SELECT u.topic, u.part, u.record_offset, pg_catalog.min(u.since_us) AS since_us
    FROM (
        SELECT k.topic, k.part, k.record_offset, k.since_us
        FROM core.kafka_unread k
        UNION ALL
        SELECT g.topic, g.part, j.key::int8, j.value::int8
        FROM pg_catalog.jsonb_to_recordset($2::text::jsonb) g (topic text, part int8, unread jsonb),
            pg_catalog.jsonb_each_text(g.unread) j) u
    GROUP BY 1, 2, 3
), positions AS (
    SELECT *
    FROM core.kafka_position p
    WHERE $1::text IS NULL OR p.colonia = $1
), listed AS (
    SELECT p.colonia, p.grupo, p.topic, p.part
    FROM positions p
    UNION
    SELECT p.colonia, p.grupo, p.topic, s.part
    FROM (SELECT DISTINCT colonia, grupo, topic FROM positions) p
    JOIN survey s USING (topic)
    WHERE s.part >= 0
)
SELECT x.colonia::text, x.grupo::text, x.topic, x.part, p.next_offset, p.end_offset,
    (extract(epoch FROM p.behind_since) * 1e6)::int8,
    (extract(epoch FROM coalesce(p.updated_at, s.asked_at)) * 1e6)::int8, l.holder, l.running_sequence,
    (extract(epoch FROM pg_catalog.clock_timestamp() - l.running_since) * 1000)::int8,
    CASE
        WHEN z.part IS NOT NULL THEN 'KAFKA_TOPIC_REPLACED'
        WHEN p.problem IS NOT NULL THEN p.problem
        WHEN l.holder IS NULL AND p.standby_until > pg_catalog.clock_timestamp() THEN p.standby
    END,
    CASE WHEN z.part IS NULL THEN p.lost_records ELSE p.end_offset - p.next_offset END, s.first_offset, s.end_offset,
    s.expiring_offset, pg_catalog.floor(extract(epoch FROM pg_catalog.clock_timestamp() - s.asked_at))::int8,
    (p.updated_at > s.asked_at)::int::int8, coalesce(f.code, s.code), coalesce(f.reason, s.reason),
    pg_catalog.floor(extract(epoch FROM pg_catalog.clock_timestamp() - coalesce(f.asked_at, s.asked_at)))::int8,
    w.records, w.lowest, w.version[2], (extract(epoch FROM coalesce(p.moved_at, p.updated_at, s.asked_at)) * 1e6)::int8,
    u.since_us, (
        SELECT pg_catalog.count(*)
        FROM core.consumer_lease m
        WHERE m.colonia = p.colonia
            AND m.grupo LIKE 'live kafka:%'
            AND pg_catalog.substr(m.grupo, 21, 8) = p.types_mark
            AND m.expires_at > pg_catalog.clock_timestamp())
FROM listed x
LEFT JOIN positions p USING (colonia, grupo, topic, part)
LEFT JOIN survey s ON (s.topic, s.part) = (x.topic, x.part)
LEFT JOIN survey f ON (f.topic, f.part) = (x.topic, -1)
LEFT JOIN unread u ON (u.topic, u.part, u.record_offset) = (x.topic, x.part, p.next_offset)
LEFT JOIN survey z ON (z.topic, z.part) = (x.topic, 0)
    AND s.part IS NULL
    AND z.asked_at > p.updated_at
    AND (p.end_offset > p.next_offset OR p.problem IS NOT NULL)
LEFT JOIN core.consumer_lease l
    ON l.colonia = p.colonia AND l.grupo = p.member AND l.expires_at > pg_catalog.clock_timestamp()
CROSS JOIN LATERAL (
    SELECT pg_catalog.count(*) AS records, pg_catalog.min(k.record_offset) AS lowest,
        pg_catalog.min(ARRAY[pg_catalog.lpad(k.record_offset::text, 19, '0'), k.tipo || '@' || k.versao]) FILTER
            (WHERE k.versao IS NOT NULL AND v.tipo IS NULL) AS version
    FROM (
        SELECT *
        FROM core.kafka_pending k
        WHERE (k.colonia, k.grupo, k.topic, k.part) = (x.colonia, x.grupo, x.topic, x.part)
        ORDER BY k.record_offset
        LIMIT 10000) k
    LEFT JOIN core.event_type_version v ON v.tipo = k.tipo AND v.versao = k.versao AND v.schema IS NOT NULL) w
ORDER BY x.colonia COLLATE "C", x.grupo COLLATE "C", x.topic COLLATE "C", x.part;

-- name: kafka_note_standby
-- statement: writes
-- params: colonia text, grupo text, code text, valid_ms int
-- Locks the group's positions, and skips locked ones.
SELECT core.kafka_note_standby($1::text, $2::text, $3::text, $4::int8);

-- name: kafka_note_survey
-- statement: writes
-- params: survey json
-- Locks the topics' rows of core.kafka_partition in key order, and skips locked positions. Reads both tables whole.
/* acknowledges nothing */
SELECT core.kafka_note_survey($1::text::jsonb);

-- name: kafka_move
-- statement: writes
-- params: partition partition, offset int, end_offset int, audit audit
-- row: previous_offset int
-- Locks the position's row. Index: kafka_position_pkey.
SELECT core.kafka_move($1::text, $2::text, $3::text, $4::int8, $5::int8, $6::int8, $7::text, $8::text, $9::text,
    $10::text, $11::text, $12::text::jsonb);

-- name: kafka_note_pending
-- statement: writes
-- params: partition partition, records json
-- Locks the rows that it removes. Index: kafka_pending_pkey, kafka_set_aside_pkey.
SELECT core.kafka_note_pending($1::text, $2::text, $3::text, $4::int8, $5::text::jsonb);

-- name: kafka_pending_keys
-- statement: reads
-- params: partition partition, keys json
-- row: key_hash int?, lowest_offset int
-- A row of NULLs: the partition has pending records.
-- No locks. Index: kafka_pending_key_idx, one descent for each key; kafka_pending_pkey.
SELECT g.hash::int8, k.record_offset
FROM pg_catalog.jsonb_array_elements_text($5::text::jsonb) g (hash),
    LATERAL (
        SELECT k.record_offset
        FROM core.kafka_pending k
        WHERE (k.key_hash, k.colonia, k.grupo, k.topic, k.part) = (g.hash::int8, $1::text, $2::text, $3::text, $4::int8)
        ORDER BY k.record_offset
        LIMIT 1) k
UNION ALL
SELECT NULL, NULL
WHERE EXISTS (SELECT FROM core.kafka_pending k WHERE (k.colonia, k.grupo, k.topic, k.part) = ($1, $2, $3, $4));

-- name: kafka_pending_due
-- statement: reads
-- params: colonia text, grupo text, member text, types json, limit int
-- row: topic text, part int, record_offset int, record_us int, attempt int
-- No locks. Reads the group's rows of core.kafka_pending. Index: kafka_pending_pkey.
WITH own AS MATERIALIZED (
    SELECT k.*
    FROM core.kafka_pending k
    JOIN core.kafka_position p USING (colonia, grupo, topic, part)
    WHERE (k.colonia, k.grupo, p.member) = ($1::text, $2::text, $3::text)
        AND p.problem IS NULL
        AND k.record_offset < p.next_offset
        AND (k.tipo IS NULL OR k.tipo IN (SELECT pg_catalog.jsonb_array_elements_text($4::text::jsonb)))
)
SELECT d.topic, d.part, d.record_offset, d.record_us, d.attempt
FROM (
    SELECT k.*,
        pg_catalog.bool_or(k.versao IS NOT NULL AND v.tipo IS NULL) OVER
            (PARTITION BY k.topic, k.part, k.key_hash ORDER BY k.record_offset) AS waits
    FROM own k
    LEFT JOIN core.event_type_version v ON v.tipo = k.tipo AND v.versao = k.versao AND v.schema IS NOT NULL) d
WHERE NOT d.waits
ORDER BY d.topic, d.part, d.record_offset
LIMIT $5::int8;

-- name: kafka_set_aside_list
-- statement: reads
-- params: colonia text, code text, topic text, part int, offset int, with_waiting bool, limit int
-- row: colonia text, topic text, part int, record_offset int, code text, reason text, at time, gone bool
-- No locks. Index: kafka_set_aside_at_idx, backwards; with $6 it reads all of core.kafka_pending.
SELECT a.colonia::text, a.topic, a.part, a.record_offset, a.code, a.reason, a.at,
    (a.code = 'KAFKA_RECORD_GONE' OR a.record_offset < coalesce(s.first_offset, 0))::int::int8
FROM (
    SELECT a.colonia, a.topic, a.part, a.record_offset, a.code, a.reason, a.at
    FROM core.kafka_set_aside a
    UNION ALL
    SELECT k.colonia, k.topic, k.part, k.record_offset,
        CASE WHEN k.versao IS NULL THEN 'KAFKA_KEY_WAITING' ELSE 'KAFKA_VERSION_WAITING' END,
        coalesce('it waits for ' || k.tipo || '@' || k.versao || ' to be registered',
            'it waits for an earlier record of its key'),
        k.at
    FROM core.kafka_pending k
    WHERE $6::int8 <> 0 AND k.key_hash IS NOT NULL) a
LEFT JOIN core.kafka_partition s ON (s.topic, s.part) = (a.topic, a.part)
WHERE ($1::text IS NULL OR a.colonia = $1)
    AND ($2::text IS NULL OR a.code = $2)
    AND ($3::text IS NULL OR a.topic = $3)
    AND $4::int8 IN (-1, a.part)
    AND $5::int8 IN (-1, a.record_offset)
ORDER BY a.at DESC, a.record_offset DESC
LIMIT $7::int8;

-- name: kafka_settle_set_aside
-- statement: writes
-- params: colonia text, code text, topic text, part int, offset int, discard bool, audit audit
-- row: records int, gone int
-- Locks the rows that it removes. Reads both tables whole.
SELECT f.records, f.gone
FROM core.kafka_settle_set_aside($1::text, $2::text, $3::text, $4::int8, $5::int8, $6::int8 <> 0, $7::text, $8::text,
    $9::text, $10::text, $11::text, $12::text::jsonb) f;

-- name: kafka_lose_pending
-- statement: writes
-- params: partition partition
-- Locks the rows that it removes. Index: kafka_pending_pkey, kafka_set_aside_pkey.
SELECT core.kafka_lose_pending($1::text, $2::text, $3::text, $4::int8);

-- name: kafka_forget
-- statement: writes
-- params: partition partition, audit audit
-- Locks the rows that it removes. Index: the primary keys.
SELECT core.kafka_forget($1::text, $2::text, $3::text, $4::int8, $5::text, $6::text, $7::text, $8::text, $9::text,
    $10::text::jsonb);

-- name: kafka_note_failure
-- statement: writes
-- params: colonia text, grupo text, event_id uuid, step text
-- Locks the event's rows and its dead letter. Index: kafka_failure_pkey, kafka_failure_running_idx.
SELECT core.kafka_note_failure($1::text, $2::text, $3::text, $4::text);

-- name: kafka_may_reprocess
-- statement: reads
-- params: colonia text, grupo text, event_id uuid
-- row: may int
-- No locks. Index: kafka_failure_pkey.
SELECT coalesce(pg_catalog.bool_or(f.grupo = $2::text), true)::int::int8
FROM core.kafka_failure f
WHERE f.colonia = $1::text AND f.event_id = $3::text::uuid;

-- name: kafka_window_read
-- statement: reads
-- params: partition partition
-- row: record_offset int, event_id uuid, finished bool, failed_calls int, attempt int
-- No locks. Index: kafka_window_pkey.
SELECT w.record_offset, w.event_id, w.finished::int::int8, w.failed_calls, w.attempt
FROM core.kafka_window w
WHERE (w.colonia, w.grupo, w.topic, w.part) = ($1::text, $2::text, $3::text, $4::int8)
ORDER BY w.record_offset;

-- name: kafka_window_finished
-- statement: reads
-- params: partition partition, token int, entries json
-- row: finished int
-- No locks. Index: kafka_window_pkey, one descent for each record.
SELECT pg_catalog.count(*)
FROM pg_catalog.jsonb_to_recordset($6::text::jsonb) r (record_offset int8, event_id uuid)
WHERE $5::int8 > 0
    AND (
        SELECT w.finished
        FROM core.kafka_window w
        WHERE (w.colonia, w.grupo, w.topic, w.part, w.record_offset, w.event_id) =
            ($1::text, $2::text, $3::text, $4::int8, r.record_offset, r.event_id));

-- name: kafka_window_store
-- statement: writes
-- params: as kafka_window_finished
-- row: finished int
-- -1: a row is locked. NULL: another token has the position.
-- Locks the records' rows, and the key of the position's row.
-- Index: kafka_position_pkey, kafka_window_pkey. No row: another server granted the claim.
SELECT core.kafka_window_store($1::text, $2::text, $3::text, $4::int8, $5::int8, $6::text::jsonb)
FROM core.kafka_position p
WHERE (p.colonia, p.grupo, p.topic, p.part) = ($1::text, $2::text, $3::text, $4::int8)
    AND p.server_started = pg_catalog.pg_postmaster_start_time();

-- name: kafka_window_remove
-- statement: writes
-- params: partition partition, token int, types json, below_offset int
-- Locks the rows that it removes. Index: kafka_window_pkey.
SELECT core.kafka_window_remove($1::text, $2::text, $3::text, $4::int8, $5::int8, $7::int8, $6::text::jsonb);

-- name: kafka_note_topics
-- statement: writes
-- params: topics json
-- Locks the rows of core.kafka_topic in key order. Reads the table whole.
/* acknowledges nothing */
SELECT core.kafka_note_topics($1::text::jsonb);

-- name: kafka_topics
-- statement: reads
-- row: topic text, compacted bool, age_s int
-- No locks. Reads one row for each topic.
SELECT k.topic, k.compacted::int::int8,
    pg_catalog.floor(extract(epoch FROM pg_catalog.clock_timestamp() - k.asked_at))::int8
FROM core.kafka_topic k
ORDER BY 1;
