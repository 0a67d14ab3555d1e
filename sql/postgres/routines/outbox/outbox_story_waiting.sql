-- The undelivered messages that have one of the correlation ids, whatever their age: failed heads first, and then those behind one. p_tenants NULL: all.
-- No locks. Reads the lanes, and their messages by the primary key.
CREATE OR REPLACE FUNCTION {{p}}outbox_story_waiting(p_correlations jsonb, p_tenants jsonb, p_limit bigint) RETURNS SETOF uuid
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
    SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    correlations CONSTANT uuid[] := ARRAY(SELECT jsonb_array_elements_text(p_correlations)::uuid);
BEGIN
    RETURN QUERY SELECT m.message_id FROM {{p}}outbox_lane l CROSS JOIN LATERAL (SELECT w.message_id, w.aggregate_sequence FROM {{p}}outbox_message w
        WHERE w.aggregate_id = l.aggregate_id AND w.aggregate_sequence >= l.head_sequence AND (w.destinations >> l.destination) & 1 = 1
            AND w.correlation_id = ANY (correlations) ORDER BY w.aggregate_sequence LIMIT p_limit) m
    WHERE p_tenants IS NULL OR p_tenants ? l.tenant_id
    ORDER BY l.state <> 'X' AND l.attempts = 0 AND l.failed_at IS NULL, m.aggregate_sequence - l.head_sequence, m.message_id LIMIT p_limit;
END
$$;
