-- Reads a backfill's next p_limit messages, and adds its destination to those of its types. Returns the new state.
-- Locks their aggregates. It waits briefly for the first, and ends before any other that a producer holds, so it
-- cannot deadlock with one. Indexes: the primary keys, outbox_operation_discarded and outbox_lane_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_batch(p_destination text, p_limit bigint)
    RETURNS {{p}}outbox_backfill
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    b {{p}}outbox_backfill;
    d constant smallint := (SELECT t.destination FROM {{p}}outbox_destination t WHERE t.name = p_destination);
    mask constant bigint := 1::bigint << d;
    x record;
    a record;
    is_first boolean := true;
    is_in_order boolean;
BEGIN
    SELECT o.* INTO b FROM {{p}}outbox_backfill o WHERE o.destination_name = p_destination;
    FOR x IN
        SELECT p.aggregate_id, min(p.tenant_id) AS tenant_id, min(p.aggregate_type) AS aggregate_type,
            min(p.aggregate_key) AS aggregate_key, max(p.aggregate_sequence) AS last_sequence,
            count(*) FILTER (WHERE p.is_wanted AND p.is_erased) AS erased,
            array_agg(p.aggregate_sequence ORDER BY p.aggregate_sequence)
                FILTER (WHERE p.is_wanted AND NOT p.is_erased) AS sequences
        FROM (
            SELECT m.aggregate_id, m.aggregate_sequence, m.tenant_id, m.aggregate_type, m.aggregate_key,
                m.payload = '{"trilha_apagado":{}}' AS is_erased,
                m.destinations & mask = 0 AND EXISTS (
                    SELECT
                    FROM {{p}}outbox_backfill_type t
                    WHERE t.destination_name = b.destination_name AND m.created_at >= t.since
                        AND (m.message_type = t.type_pattern OR (right(t.type_pattern, 1) = '*'
                            AND starts_with(m.message_type, left(t.type_pattern, -1))))) AS is_wanted
            FROM {{p}}outbox_message m
            WHERE (m.aggregate_id, m.aggregate_sequence) > (b.after_aggregate, b.after_sequence)
                AND m.aggregate_id <= b.last_aggregate
            ORDER BY m.aggregate_id, m.aggregate_sequence
            LIMIT p_limit) p
        GROUP BY p.aggregate_id
        ORDER BY p.aggregate_id
    LOOP
        IF x.sequences IS NOT NULL THEN
            IF is_first AND NOT {{p}}outbox_aggregate_try_lock(x.tenant_id, x.aggregate_type, x.aggregate_key, '30ms')
            THEN
                RETURN b;
            END IF;
            is_first := false;
            SELECT g.lane_keys, g.awake & mask <> 0 AS has_lane,
                EXISTS (SELECT FROM {{p}}outbox_delivery y WHERE y.aggregate_id = x.aggregate_id AND y.destination = d)
                    AS has_sent
            INTO a
            FROM {{p}}outbox_aggregate g
            WHERE g.tenant_id = x.tenant_id AND g.aggregate_type = x.aggregate_type
                AND g.aggregate_key = x.aggregate_key
            FOR NO KEY UPDATE OF g SKIP LOCKED;
            IF NOT FOUND THEN RETURN b; END IF;
            IF a.lane_keys THEN
                a.has_lane := EXISTS (
                    SELECT FROM {{p}}outbox_lane_key k WHERE k.aggregate_id = x.aggregate_id AND k.destination = d);
            END IF;
            is_in_order := NOT a.has_sent;
            IF is_in_order AND a.has_lane THEN
                is_in_order := {{p}}outbox_backfill_lane(d, x.tenant_id, x.aggregate_id, x.sequences[1],
                    b.requested_at);
            ELSIF is_in_order THEN
                INSERT INTO {{p}}outbox_lane (destination, tenant_id, due_at, aggregate_id, aggregate_type,
                    aggregate_key, head_sequence)
                VALUES (d, x.tenant_id, b.requested_at, x.aggregate_id, x.aggregate_type, x.aggregate_key,
                    x.sequences[1]);
                IF a.lane_keys THEN
                    INSERT INTO {{p}}outbox_lane_key (aggregate_id, destination) VALUES (x.aggregate_id, d);
                ELSE
                    UPDATE {{p}}outbox_aggregate g
                    SET awake = g.awake | mask
                    WHERE g.tenant_id = x.tenant_id AND g.aggregate_type = x.aggregate_type
                        AND g.aggregate_key = x.aggregate_key;
                END IF;
            END IF;
            IF is_in_order THEN
                -- A discarded message loses the destination, or the head would come to it again.
                WITH discarded AS (
                    SELECT o.aggregate_sequence
                    FROM {{p}}outbox_operation o
                    WHERE o.aggregate_id = x.aggregate_id AND o.aggregate_sequence >= x.sequences[1]
                        AND o.destination = d AND o.action = 'trilha.outbox-message.discarded')
                UPDATE {{p}}outbox_message m
                SET destinations = CASE WHEN m.aggregate_sequence IN (TABLE discarded) THEN m.destinations & ~mask
                    ELSE m.destinations | mask END
                WHERE m.aggregate_id = x.aggregate_id
                    AND m.aggregate_sequence = ANY (x.sequences || ARRAY(TABLE discarded));
                b.added := b.added + cardinality(x.sequences);
            ELSE
                b.overtaken := b.overtaken + cardinality(x.sequences);
            END IF;
        END IF;
        b.erased := b.erased + x.erased;
        b.after_aggregate := x.aggregate_id;
        b.after_sequence := x.last_sequence;
    END LOOP;
    IF NOT FOUND THEN b.state := 'ended'; END IF;
    RETURN b;
END
$$;
