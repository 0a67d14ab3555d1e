-- Whether the log lacks this event and has given its aggregate sequence to another event of the same origin. No locks.
CREATE OR REPLACE FUNCTION core.aggregate_sequence_taken(p_event uuid, p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) RETURNS boolean
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET plan_cache_mode = force_generic_plan
    SET jit = off AS $$
BEGIN
    -- OFFSET 0 keeps the planner from choosing the index on origem.
    RETURN (EXISTS (SELECT FROM (SELECT e.origem, e.tenant_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence FROM core.event_log e
                WHERE hashtextextended(e.tenant_id || e.aggregate_key, e.aggregate_sequence) = hashtextextended(p_tenant || p_key, p_sequence)
                    AND e.aggregate_sequence IS NOT NULL OFFSET 0) c
            WHERE (c.origem, c.tenant_id, c.aggregate_type, c.aggregate_key, c.aggregate_sequence) = (p_origin, p_tenant, p_type, p_key, p_sequence))
        OR EXISTS (SELECT FROM core.archived_event a WHERE a.aggregate_hash = core.archive_aggregate_hash(p_origin, p_tenant, p_type, p_key, p_sequence)))
        AND NOT EXISTS (SELECT FROM core.event_position_of(p_event) e);
END
$$;
