-- Of each aggregate, the last message that may go together with all earlier ones; p_limit messages in all. STABLE, so that lanes and messages are read in one
-- snapshot. Reads every lane, since no index of theirs starts with the aggregate.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_prefixes(p_aggregates bigint[], p_older timestamptz, p_limit bigint) RETURNS TABLE (aggregate bigint, last bigint)
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET plan_cache_mode = force_generic_plan SET jit = off
    SET enable_hashjoin = on AS $$
DECLARE
    head bigint;
    m record;
BEGIN
    FOR aggregate, head IN SELECT x.id, min(x.head) FROM (SELECT u.id, 9223372036854775807 AS head FROM unnest(p_aggregates) u (id)
            UNION ALL SELECT l.aggregate_id, l.head_sequence FROM {{p}}outbox_lane l WHERE l.aggregate_id IN (SELECT unnest(p_aggregates))) x
        GROUP BY x.id ORDER BY x.id
    LOOP
        last := NULL;
        FOR m IN SELECT s.aggregate_sequence, s.settled_at FROM {{p}}outbox_message_settled s WHERE s.aggregate_id = aggregate AND s.aggregate_sequence < head
            ORDER BY s.aggregate_sequence
        LOOP
            EXIT WHEN m.settled_at >= p_older OR p_limit = 0;
            last := m.aggregate_sequence;
            p_limit := p_limit - 1;
        END LOOP;
        IF last IS NOT NULL THEN RETURN NEXT; END IF;
        EXIT WHEN p_limit = 0;
    END LOOP;
END
$$;
