-- Consumers that are fed from Kafka. The functions' migration describes their arguments.

-- name: seed
-- Locks the colony's row of core.kafka_colony. Index: kafka_position_pkey, kafka_type_pkey.
SELECT core.kafka_seed_types($1::text, $2::text, $3::text, $4::text, $5::text[], $6::int8[], $7::int8[]);

-- name: claim
-- Locks the position's row.
SELECT c.next_offset, c.end_offset, c.attempt, c.token, coalesce(c.moved_from, -1), c.replay_until, c.anchor_offset,
    c.anchor_hash, c.anchor_end, c.last_offset, c.last_hash,
    CASE c.problem
        WHEN 'KAFKA_OFFSET_LOST' THEN 1
        WHEN 'KAFKA_OFFSET_GONE' THEN 2
        WHEN 'KAFKA_TOPIC_REPLACED' THEN 3
        ELSE 0
    END::int8,
    c.member IS NOT NULL, c.in_kafka, coalesce(c.cluster_id, '')
FROM core.kafka_claim($1::text, $2::text, $3::text, $4::int8, $5::int8, $6::text) c;

-- name: type_offsets
-- No locks. Index: kafka_position_pkey, kafka_type_pkey. One row for each of $5, in their order.
SELECT coalesce((
    SELECT CASE WHEN t.active THEN greatest(t.next_offset, p.next_offset) ELSE t.next_offset END
    FROM core.kafka_type t
    JOIN core.kafka_position p USING (colonia, grupo, topic, part)
    WHERE t.colonia = $1::text AND t.grupo = $2::text AND t.topic = $3::text AND t.part = $4::int8 AND t.tipo = i.tipo),
    (
        SELECT p.next_offset
        FROM core.kafka_position p
        WHERE p.colonia = $1::text
            AND p.grupo = $2::text
            AND p.topic = $3::text
            AND p.part = $4::int8
            AND i.tipo = '*'),
    0)
FROM pg_catalog.unnest($5::text[]) WITH ORDINALITY i (tipo, n)
ORDER BY i.n;

-- name: start
-- Locks the position's row. Index: kafka_type_pkey, kafka_window_pkey.
SELECT core.kafka_start($1::text, $2::text, $3::text, $4::int8, $5::int8, $6::int8, $7::int8, $8::int8, $9::int8,
    $10::int8, $11::int8, $12::int8[], $13::text, $14::text, $15::text[], $16::int8[]);

-- name: advance
-- Locks the position's row.
-- Index: kafka_inbox_pkey, one descent for each id without a sequence number. With $16, no row unless this server
-- granted the claim.
SELECT core.kafka_step($1::text, $2::text, $3::text, $4::int8, $5::int8, $6::int8, $7::int8, $8::int8, $9::int8,
    $10::int8, $11::bool, $12::bool, $13::int8[], $14::uuid[], $15::int8[], false)
WHERE NOT $16::bool
    OR (
        SELECT p.server_started = pg_catalog.pg_postmaster_start_time()
        FROM core.kafka_position p
        WHERE (p.colonia, p.grupo, p.topic, p.part) = ($1::text, $2::text, $3::text, $4::int8));

-- name: advance_unflushed
-- The same. The next flushed commit makes it durable.
/* acknowledges nothing */
SELECT core.kafka_step($1::text, $2::text, $3::text, $4::int8, $5::int8, $6::int8, $7::int8, $8::int8, $9::int8,
    $10::int8, $11::bool, $12::bool, $13::int8[], $14::uuid[], $15::int8[], false),
    pg_catalog.set_config('synchronous_commit', 'off', true)
WHERE NOT $16::bool
    OR (
        SELECT p.server_started = pg_catalog.pg_postmaster_start_time()
        FROM core.kafka_position p
        WHERE (p.colonia, p.grupo, p.topic, p.part) = ($1::text, $2::text, $3::text, $4::int8));

-- name: advance_in
-- The same, in a handler's transaction.
SELECT core.kafka_step($1::text, $2::text, $3::text, $4::int8, $5::int8, $6::int8, $7::int8, $8::int8, $9::int8,
    $10::int8, $11::bool, $12::bool, $13::int8[], $14::uuid[], $15::int8[], true);

-- name: finish_in
-- In a handler's transaction. Locks the record's row, and the key of the position's row.
-- Index: kafka_window_pkey, kafka_inbox_pkey.
SELECT core.kafka_finish($1::text, $2::text, $3::text, $4::int8, $5::int8, $6::int8, $7::text::uuid, $8::text, $9::int8,
    $10::bool);

-- name: fence
-- Locks the position's row.
SELECT core.kafka_fence($1::text, $2::text, $3::text, $4::int8, $5::int8);

-- name: holds
-- No locks. Index: kafka_position_pkey, consumer_lease_pkey.
SELECT p.topic, p.part, p.next_offset, p.token, p.moved_from IS NOT NULL, (
    SELECT l.grupo::text
    FROM core.consumer_lease l
    WHERE l.colonia = p.colonia
        AND l.grupo = p.member
        AND l.expires_at > pg_catalog.clock_timestamp()
        AND l.running_sequence <> 0)
FROM core.kafka_position p
WHERE p.colonia = $1::text AND p.grupo = $2::text AND ($3::text IS NULL OR (p.topic = $3 AND p.part = $4::int8));

-- name: note_problem
-- Locks the group's positions. Index: kafka_position_pkey.
SELECT core.kafka_note_problem($1::text, $2::text, $3::text);

-- name: seen
-- No locks. Index: kafka_handled_pkey, one range for each 1,024 sequence numbers; kafka_inbox_pkey and
-- dead_letter_queue_event_id_colonia_key, one descent for each id unless there are no such rows at all.
SELECT s.ordinal, s.block
FROM core.kafka_seen($1::text, $2::text, $3::uuid[], $4::int8[], $5::uuid[], $6::uuid[], $7::text[]) s;

-- name: set_aside
-- Index: kafka_set_aside_pkey.
SELECT core.kafka_set_record_aside($1::text, $2::text, $3::int8, $4::int8, $5::text, $6::text);

-- name: purge
-- Skips locked rows. Index: kafka_inbox_handled_idx, kafka_set_aside_at_idx.
/* acknowledges nothing */
SELECT core.kafka_purge($1::text, $2::int8, $3::int8, $4::int8) + core.kafka_purge_groups($1, $2, $4);
