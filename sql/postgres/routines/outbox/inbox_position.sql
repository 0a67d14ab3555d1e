-- The position of an aggregate in an ordered inbox.
-- No locks. Index: inbox_order_pkey.
CREATE OR REPLACE FUNCTION {{p}}inbox_position(p_tenant text, p_consumer text, p_type text, p_key text) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT o.last_sequence FROM {{p}}inbox_order o WHERE o.tenant_id = p_tenant COLLATE "C" AND o.consumer = p_consumer COLLATE "C"
        AND o.aggregate_type = p_type COLLATE "C" AND o.aggregate_key = p_key COLLATE "C"
$$;
