-- Consumers that are fed from Kafka. The functions' migration describes their arguments.

-- name: seed
-- Index: kafka_position_pkey. Waits for another member that seeds at the same time.
SELECT core.kafka_seed($1::text, $2::text, $3::text, $4::int8[]);

-- name: claim
-- Locks the position's row.
SELECT c.next_offset, c.token, c.member, c.attempt, c.in_kafka FROM core.kafka_claim($1::text, $2::text, $3::text, $4::int8, $5::int8, $6::text) c;

-- name: advance
-- Locks the position's row. Index: kafka_inbox_pkey, one descent for each id.
SELECT n IS NOT NULL, n FROM core.kafka_advance($1::text, $2::text, $3::text, $4::int8, $5::int8, $6::int8, $7::int8, $8::int8, $9::int8, $10::bool,
    $11::bool, $12::uuid[], $13::bool) n;

-- name: seen
-- No locks. Index: kafka_inbox_pkey and dead_letter_queue_event_id_colonia_key, one descent each for each id. Returns positions in $2, from 1.
SELECT i.n FROM pg_catalog.unnest($2::uuid[]) WITH ORDINALITY i (id, n)
WHERE coalesce((SELECT true FROM core.kafka_inbox k WHERE k.event_id = i.id AND k.colonia = $1::text),
    (SELECT true FROM core.dead_letter_queue d WHERE d.event_id = i.id AND d.colonia = $1::text));

-- name: set_aside
-- Index: kafka_set_aside_pkey.
SELECT core.kafka_set_record_aside($1::text, $2::text, $3::int8, $4::int8, $5::text, $6::text);

-- name: set_aside_list
-- No locks. Index: kafka_set_aside_at_idx, backwards.
SELECT a.colonia::text, a.topic, a.part, a.record_offset, a.code, a.reason, a.at FROM core.kafka_set_aside a
WHERE $1::text IS NULL OR a.colonia = $1 ORDER BY a.at DESC LIMIT $2::int8;

-- name: note_end
-- Skips locked rows. Reads all of core.kafka_position, which has one row for each consumed partition.
/* acknowledges nothing */
SELECT core.kafka_note_end($1::text, $2::int8, $3::int8);

-- name: purge
-- Skips locked rows. Index: kafka_inbox_handled_idx, kafka_set_aside_at_idx.
/* acknowledges nothing */
SELECT core.kafka_purge($1::text, $2::int8, $3::int8, $4::int8);

-- name: positions
-- No locks. Reads all of core.kafka_position. Index: consumer_lease_pkey.
SELECT p.colonia::text, p.grupo::text, p.topic, p.part, p.next_offset, p.end_offset, p.behind_since, p.updated_at,
    l.holder, coalesce(l.running_sequence, 0), coalesce((extract(epoch FROM pg_catalog.clock_timestamp() - l.running_since) * 1000)::int8, 0)
FROM core.kafka_position p LEFT JOIN core.consumer_lease l ON l.colonia = p.colonia AND l.grupo = p.member AND l.expires_at > pg_catalog.clock_timestamp()
WHERE ($1::text IS NULL OR p.colonia = $1) AND p.next_offset >= 0
ORDER BY p.colonia COLLATE "C", p.grupo COLLATE "C", p.topic COLLATE "C", p.part;
