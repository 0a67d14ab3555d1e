-- Dead, failing and held lanes by destination and cause. Reads every lane.
-- A lane also counts as failing when its failure used no attempt.
CREATE OR REPLACE FUNCTION {{p}}outbox_blocked(p_tenant text, p_limit bigint)
    RETURNS TABLE (destination text, state text, code text, lanes bigint, since timestamptz, error_text text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT g.destination, g.state, g.code, g.lanes, g.since, g.error_text FROM {{p}}outbox_blocked_groups(p_tenant, p_limit) g
$$;
