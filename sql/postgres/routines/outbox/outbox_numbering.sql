-- The numbering of outbox_fetch_state, for the workers of 0.7.0.
-- replaced in: 0.8.0
CREATE OR REPLACE FUNCTION {{p}}outbox_numbering(p_aggregates bigint[]) RETURNS bigint
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan SET jit = off AS $$
BEGIN
    -- The table is nearly always empty, and its size is known without reading a page.
    IF pg_relation_size('{{p}}outbox_renumbered', 'main') = 0 THEN RETURN (SELECT s.outbox_id FROM {{p}}outbox_state s); END IF;
    RETURN (SELECT CASE WHEN EXISTS (SELECT FROM {{p}}outbox_renumbered r WHERE r.aggregate_id = ANY (p_aggregates)) THEN -s.outbox_id ELSE s.outbox_id END
        FROM {{p}}outbox_state s);
END
$$;
