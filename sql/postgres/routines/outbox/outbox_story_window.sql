-- Reads p_size messages, delayed ones included, by their ids: from p_from upwards, or from below it downwards. Returns at most p_limit of those that have one
-- of the correlation ids, and with is_edge the p_from of the next window, if there is one. p_tenants NULL: all.
-- No locks. Index: the unique ones on message_id.
CREATE OR REPLACE FUNCTION {{p}}outbox_story_window(p_correlations jsonb, p_tenants jsonb, p_limit bigint, p_from uuid, p_upwards boolean, p_size bigint)
    RETURNS TABLE (message_id uuid, is_edge boolean)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_sort = off SET jit = off SET max_parallel_workers_per_gather = 0 SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    correlations CONSTANT uuid[] := ARRAY(SELECT jsonb_array_elements_text(p_correlations)::uuid);
    low uuid := p_from;
    high uuid := p_from;
    edge uuid;
BEGIN
    IF p_upwards THEN
        SELECT x.id INTO edge FROM (SELECT m.message_id FROM {{p}}outbox_message m UNION ALL SELECT d.message_id FROM {{p}}outbox_delayed d) x (id)
        WHERE x.id >= p_from ORDER BY x.id OFFSET p_size LIMIT 1;
        high := edge;
    ELSE
        SELECT x.id INTO edge FROM (SELECT m.message_id FROM {{p}}outbox_message m UNION ALL SELECT d.message_id FROM {{p}}outbox_delayed d) x (id)
        WHERE x.id < p_from ORDER BY x.id DESC OFFSET p_size - 1 LIMIT 1;
        low := edge;
    END IF;
    -- Planned with its values, so that an absent bound folds away.
    RETURN QUERY (SELECT x.id, false FROM (SELECT m.message_id, m.correlation_id, m.tenant_id FROM {{p}}outbox_message m
            UNION ALL SELECT d.message_id, d.correlation_id, d.tenant_id FROM {{p}}outbox_delayed d) x (id, correlation, tenant)
        WHERE (low IS NULL OR x.id >= low) AND (high IS NULL OR x.id < high) AND x.correlation = ANY (correlations)
            AND (p_tenants IS NULL OR p_tenants ? x.tenant) LIMIT p_limit)
    UNION ALL SELECT edge, true WHERE edge IS NOT NULL;
END
$$;
