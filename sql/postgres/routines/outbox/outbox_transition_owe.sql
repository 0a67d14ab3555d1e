-- Gives messages the destinations of the absent handlers to which they are owed. transition.sql in sql/postgres/queries
-- describes the argument. Locks their aggregates. It waits briefly for the first, and leaves out any other that a
-- producer holds, so it cannot deadlock with one. Indexes: the primary keys and outbox_operation_discarded.
CREATE OR REPLACE FUNCTION {{p}}outbox_transition_owe(p_messages jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_bitmapscan = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    x record;
    a record;
    is_first boolean := true;
BEGIN
    FOR x IN
        SELECT m.aggregate_id, t.destination, 1::bigint << t.destination AS mask, min(m.tenant_id) AS tenant_id,
            min(m.aggregate_type) AS aggregate_type, min(m.aggregate_key) AS aggregate_key,
            min(m.aggregate_sequence) AS head, array_agg(m.aggregate_sequence) AS sequences
        FROM jsonb_array_elements(p_messages) o (entry)
        CROSS JOIN LATERAL (
            SELECT g.aggregate_id, g.aggregate_sequence, g.tenant_id, g.aggregate_type, g.aggregate_key, g.message_type
            FROM {{p}}outbox_message g
            WHERE g.aggregate_id = (o.entry ->> 0)::bigint AND g.aggregate_sequence = (o.entry ->> 1)::bigint
            OFFSET 0) m
        JOIN {{p}}outbox_destination t ON ((o.entry ->> 2)::bigint >> t.destination) & 1 = 1
        JOIN {{p}}outbox_debt b ON b.destination_name = t.name
            AND {{p}}outbox_pattern_takes(b.type_pattern, m.message_type)
        GROUP BY m.aggregate_id, t.destination
        ORDER BY m.aggregate_id, t.destination
    LOOP
        IF is_first THEN
            PERFORM {{p}}outbox_aggregate_try_lock(x.tenant_id, x.aggregate_type, x.aggregate_key, '30ms');
            is_first := false;
        END IF;
        SELECT g.lane_keys, g.awake & x.mask <> 0 AS has_lane
        INTO a
        FROM {{p}}outbox_aggregate g
        WHERE g.tenant_id = x.tenant_id AND g.aggregate_type = x.aggregate_type AND g.aggregate_key = x.aggregate_key
        FOR NO KEY UPDATE SKIP LOCKED;
        CONTINUE WHEN NOT FOUND;
        IF a.lane_keys THEN
            INSERT INTO {{p}}outbox_lane_key (aggregate_id, destination)
            VALUES (x.aggregate_id, x.destination)
            ON CONFLICT DO NOTHING;
            a.has_lane := NOT FOUND;
        ELSIF NOT a.has_lane THEN
            UPDATE {{p}}outbox_aggregate g
            SET awake = g.awake | x.mask
            WHERE g.tenant_id = x.tenant_id AND g.aggregate_type = x.aggregate_type
                AND g.aggregate_key = x.aggregate_key;
        END IF;
        IF NOT a.has_lane THEN
            -- After a resend at the shared destination, the handler may be further than this message.
            INSERT INTO {{p}}outbox_lane (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key,
                head_sequence)
            VALUES (x.destination, x.tenant_id, clock_timestamp(), x.aggregate_id, x.aggregate_type, x.aggregate_key,
                greatest(x.head,
                    (SELECT max(y.sequence_to) + 1
                    FROM {{p}}outbox_delivery y
                    WHERE y.aggregate_id = x.aggregate_id AND y.destination = x.destination),
                    (SELECT max(o.aggregate_sequence) + 1
                    FROM {{p}}outbox_operation o
                    WHERE o.aggregate_id = x.aggregate_id AND o.destination = x.destination
                        AND o.action = 'trilha.outbox-message.discarded')));
        END IF;
        UPDATE {{p}}outbox_message m
        SET destinations = m.destinations | x.mask
        WHERE m.aggregate_id = x.aggregate_id AND m.aggregate_sequence = ANY (x.sequences)
            AND m.destinations & x.mask = 0;
    END LOOP;
END
$$;
