-- Carrying a colony's progress on a type to another group, topic or feed. The routines describe their arguments.

-- name: kafka_note_sources
-- statement: writes
-- params: as kafka_type_offsets
-- Locks the rows that it adds. Index: kafka_type_pkey, kafka_source_pkey.
SELECT core.kafka_note_sources($1::text);

-- name: kafka_type_offsets
-- statement: reads
-- params: colonia text
-- row: grupo text, topic text, tipo text, part int, next_offset int, end_offset int, anchor_offset int,
-- row: anchor_hash int, last_offset int, last_hash int, active bool, retired bool, is_source bool, is_planned bool,
-- row: in_kafka bool
-- No locks. Reads the colony's rows of core.kafka_type. Index: the primary keys.
SELECT t.grupo::text, t.topic, t.tipo, t.part,
    CASE WHEN t.active THEN greatest(t.next_offset, p.next_offset) ELSE t.next_offset END, p.end_offset,
    p.anchor_offset, p.anchor_hash, p.last_offset, p.last_hash, t.active::int::int8,
    EXISTS (
        SELECT FROM core.consumer_retirement r
        WHERE (r.colonia, r.grupo, r.tipo) = (t.colonia, t.grupo, 'kafka:' || t.topic))::int::int8,
    EXISTS (
        SELECT FROM core.kafka_source s
        WHERE (s.colonia, s.tipo, s.topic) = (t.colonia, t.tipo, t.topic))::int::int8,
    (NOT t.active AND p.cluster_id IS NULL)::int::int8, p.in_kafka::int::int8
FROM core.kafka_type t
JOIN core.kafka_position p USING (colonia, grupo, topic, part)
WHERE t.colonia = $1::text
ORDER BY t.grupo, t.topic, t.part;

-- name: kafka_carry
-- statement: writes
-- params: colonia text, grupo text, topic text, offsets json
-- Locks the colony's row of core.kafka_colony, and the keys of the group's positions. Index: the primary keys.
SELECT core.kafka_carry($1::text, $2::text, $3::text, $4::text::jsonb);

-- name: kafka_park
-- statement: writes
-- params: colonia text, grupo text, tipo text, retire bool
-- Locks the colony's row of core.kafka_colony, then the group's positions. Index: the primary keys.
SELECT core.kafka_park($1::text, $2::text, $3::text, $4::int8 <> 0);

-- name: kafka_take_over
-- statement: writes
-- params: colonia text, from_grupo text, tipo text, grupo text
-- Locks the rows that it moves. Index: the primary keys.
SELECT core.kafka_take_over($1::text, $2::text, $3::text, $4::text);

-- name: kafka_predecessors
-- statement: reads
-- params: colonia text, grupo text, age_s int
-- row: grupo text, tipo text
-- No locks.
-- Index: kafka_handover_pkey, kafka_type_pkey. A group that reads the type again handles its events for itself.
SELECT h.from_grupo::text, h.tipo
FROM core.kafka_handover h
WHERE (h.colonia, h.grupo) = ($1::text, $2::text)
    AND h.at > pg_catalog.clock_timestamp() - $3::int8 * interval '1 second'
    AND NOT EXISTS (
        SELECT FROM core.kafka_type t
        WHERE (t.colonia, t.grupo, t.tipo) = (h.colonia, h.from_grupo, h.tipo) AND t.active)
ORDER BY 1;

-- name: kafka_feed_begin
-- statement: writes
-- params: colonia text, tipo text, log_sequence int, deduplicate_s int, complete bool
-- Locks the colony's expired leases with the type. Index: the primary keys.
SELECT core.kafka_feed_begin($1::text, $2::text, $3::int8, $4::int8, $5::int8 <> 0);

-- name: kafka_feed_end
-- statement: writes
-- params: colonia text, tipo text
-- Locks the row. Index: kafka_feed_pkey.
SELECT core.kafka_feed_end($1::text, $2::text);

-- name: kafka_feeds
-- statement: reads
-- params: colonia text
-- row: tipo text, log_sequence int, ids_complete bool, cursor_moved bool, positioned bool
-- No locks. Index: the primary keys.
SELECT f.tipo, f.log_sequence, (f.since + f.ids_kept_s * interval '1 second' > pg_catalog.clock_timestamp())::int::int8,
    EXISTS (
        SELECT FROM core.cursor_anchor a
        WHERE (a.colonia, a.tipo) = (f.colonia, f.tipo) AND a.recorded_at > f.since)::int::int8,
    EXISTS (
        SELECT FROM core.kafka_type t
        JOIN core.kafka_position p USING (colonia, grupo, topic, part)
        WHERE (t.colonia, t.tipo) = (f.colonia, f.tipo))::int::int8
FROM core.kafka_feed f
WHERE f.colonia = $1::text;

-- name: kafka_passed_on_log
-- statement: reads
-- params: colonia text, events json
-- row: item int
-- The items that the colony has handled.
-- No locks.
-- Index: the event ids' and the primary keys, one descent for each event. The archive may have dropped an event's id:
-- then its number counts, if the event is older than the cursor's last move. The copy of another source's dead letter
-- is another event.
SELECT j.item
FROM pg_catalog.jsonb_to_recordset($2::text::jsonb) j
    (item int8, id uuid, tipo text, origem text, passed int8, log_sequence int8, recorded timestamptz)
WHERE coalesce((
    SELECT e.sequence_number <= j.passed
        OR EXISTS (
            SELECT FROM core.consumer_progress p
            WHERE (p.colonia, p.tipo, p.sequence_number) = ($1::text, j.tipo, e.sequence_number) AND p.finished)
    FROM core.event_position_of(j.id) e
    LIMIT 1),
        j.log_sequence BETWEEN 1 AND least(j.passed, coalesce(core.archive_horizon(), 0))
            AND NOT EXISTS (SELECT FROM core.event_position e WHERE e.sequence_number = j.log_sequence)
            AND j.recorded <= (
                SELECT a.recorded_at
                FROM core.cursor_anchor a
                WHERE (a.colonia, a.tipo) = ($1::text, j.tipo)))
    AND (
        SELECT j.origem <> (SELECT e.origem FROM core.events_with_ids(ARRAY[d.event_id]) e LIMIT 1)
        FROM core.dead_letter_queue d
        WHERE d.event_id = j.id
        LIMIT 1) IS NOT TRUE;

-- name: kafka_note_first_start
-- statement: writes
-- params: colonia text, subscriptions bool, types json, since_ms int
-- Locks the types' rows in key order. Reads the colony's rows of core.kafka_type. Index: the primary keys.
SELECT core.kafka_note_first_start($1::text, $2::int8 <> 0, $3::text::jsonb, $4::int8);

-- name: kafka_first_starts
-- statement: reads
-- params: colonia text, subscriptions bool
-- row: tipo text, since_ms int
-- No locks. Index: kafka_first_start_pkey.
SELECT s.tipo, s.since_ms
FROM core.kafka_first_start s
WHERE s.colonia = $1::text AND s.subscriptions = ($2::int8 <> 0);
