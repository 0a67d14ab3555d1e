-- Carrying a colony's progress on a type to another group, topic or feed. The routines describe their arguments.

-- name: kafka_note_sources
-- Locks the rows that it adds. Index: kafka_type_pkey, kafka_source_pkey.
SELECT core.kafka_note_sources($1::text);

-- name: kafka_type_offsets
-- No locks. Reads the colony's rows of core.kafka_type. Index: the primary keys.
SELECT t.grupo::text, t.topic, t.tipo, t.part, CASE WHEN t.active THEN greatest(t.next_offset, p.next_offset) ELSE t.next_offset END, p.end_offset,
    p.anchor_offset, p.anchor_hash, p.last_offset, p.last_hash, t.active::int::int8,
    EXISTS (SELECT FROM core.consumer_retirement r WHERE (r.colonia, r.grupo, r.tipo) = (t.colonia, t.grupo, 'kafka:' || t.topic))::int::int8,
    EXISTS (SELECT FROM core.kafka_source s WHERE (s.colonia, s.tipo, s.topic) = (t.colonia, t.tipo, t.topic))::int::int8,
    (NOT t.active AND p.cluster_id IS NULL)::int::int8
FROM core.kafka_type t JOIN core.kafka_position p USING (colonia, grupo, topic, part) WHERE t.colonia = $1::text ORDER BY t.grupo, t.topic, t.part;

-- name: kafka_carry
-- Locks the colony's row of core.kafka_colony, and the keys of the group's positions. Index: the primary keys.
SELECT core.kafka_carry($1::text, $2::text, $3::text, $4::text::jsonb);

-- name: kafka_park
-- Locks the colony's row of core.kafka_colony, then the group's positions. Index: the primary keys.
SELECT core.kafka_park($1::text, $2::text, $3::text, $4::int8 <> 0);

-- name: kafka_take_over
-- Locks the rows that it moves. Index: the primary keys.
SELECT core.kafka_take_over($1::text, $2::text, $3::text, $4::text);

-- name: kafka_predecessors
-- No locks. Index: kafka_handover_pkey, kafka_type_pkey. A group that reads the type again handles its events for itself.
SELECT h.from_grupo::text, h.tipo FROM core.kafka_handover h
WHERE (h.colonia, h.grupo) = ($1::text, $2::text) AND h.at > pg_catalog.clock_timestamp() - $3::int8 * interval '1 second'
    AND NOT EXISTS (SELECT FROM core.kafka_type t WHERE (t.colonia, t.grupo, t.tipo) = (h.colonia, h.from_grupo, h.tipo) AND t.active) ORDER BY 1;

-- name: kafka_feed_begin
-- Locks the colony's expired leases with the type. Index: the primary keys.
SELECT core.kafka_feed_begin($1::text, $2::text, $3::int8, $4::int8, $5::int8 <> 0);

-- name: kafka_feed_end
-- Locks the row. Index: kafka_feed_pkey.
SELECT core.kafka_feed_end($1::text, $2::text);

-- name: kafka_feeds
-- No locks. Index: the primary keys.
SELECT f.tipo, f.log_sequence, (f.since + f.ids_kept_s * interval '1 second' > pg_catalog.clock_timestamp())::int::int8,
    EXISTS (SELECT FROM core.cursor_anchor a WHERE (a.colonia, a.tipo) = (f.colonia, f.tipo) AND a.recorded_at > f.since)::int::int8,
    EXISTS (SELECT FROM core.kafka_type t JOIN core.kafka_position p USING (colonia, grupo, topic, part) WHERE (t.colonia, t.tipo) = (f.colonia, f.tipo))::int::int8
FROM core.kafka_feed f WHERE f.colonia = $1::text;

-- name: kafka_passed_on_log
-- No locks. Index: the event ids' and the primary keys, one descent for each event. The archive may have dropped an event's id: then its number counts,
-- if the event is older than the cursor's last move.
SELECT j.item FROM pg_catalog.jsonb_to_recordset($2::text::jsonb) j (item int8, id uuid, tipo text, passed int8, log_sequence int8, recorded timestamptz)
WHERE coalesce((SELECT e.sequence_number <= j.passed OR EXISTS (SELECT FROM core.consumer_progress p
        WHERE (p.colonia, p.tipo, p.sequence_number) = ($1::text, j.tipo, e.sequence_number) AND p.finished) FROM core.event_position_of(j.id) e LIMIT 1),
    j.log_sequence BETWEEN 1 AND least(j.passed, coalesce(core.archive_horizon(), 0))
        AND NOT EXISTS (SELECT FROM core.event_position e WHERE e.sequence_number = j.log_sequence)
        AND j.recorded <= (SELECT a.recorded_at FROM core.cursor_anchor a WHERE (a.colonia, a.tipo) = ($1::text, j.tipo)));
