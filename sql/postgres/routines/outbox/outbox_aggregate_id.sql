-- The internal id of an aggregate.
-- NULL: there is no such aggregate.
CREATE OR REPLACE FUNCTION {{p}}outbox_aggregate_id(p_tenant text, p_type text, p_key text) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT a.aggregate_id FROM {{p}}outbox_aggregate a
    WHERE a.tenant_id = p_tenant COLLATE "C" AND a.aggregate_type = p_type COLLATE "C" AND a.aggregate_key = p_key COLLATE "C"
$$;
