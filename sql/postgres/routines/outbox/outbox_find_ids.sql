-- The ids from p_low to p_high that end with p_tail, of the tenants in the JSON array p_tenants, descending. A NULL takes any.
-- p_kind 'message' reads a range of outbox_message_message_id_key, and the table only for the entries that have the tail. The other kinds have no index
-- that begins with the id, and read their table. No locks.
CREATE OR REPLACE FUNCTION {{p}}outbox_find_ids(p_kind text, p_low uuid, p_high uuid, p_tail text, p_limit bigint, p_tenants jsonb) RETURNS SETOF uuid
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET plan_cache_mode = force_custom_plan AS $$
BEGIN
    IF p_kind = 'message' THEN
        RETURN QUERY (SELECT d.message_id FROM {{p}}outbox_delayed d WHERE d.message_id BETWEEN p_low AND p_high
            AND (p_tail IS NULL OR right(d.message_id::text, 8) = p_tail) AND (p_tenants IS NULL OR p_tenants ? d.tenant_id) ORDER BY 1 DESC LIMIT p_limit)
        UNION (SELECT x.message_id
        FROM (SELECT m.message_id FROM {{p}}outbox_message m WHERE m.message_id BETWEEN p_low AND p_high
            AND (p_tail IS NULL OR right(m.message_id::text, 8) = p_tail) ORDER BY m.message_id DESC OFFSET 0) x
        WHERE p_tenants IS NULL OR p_tenants ? (SELECT o.tenant_id FROM {{p}}outbox_message o WHERE o.message_id = x.message_id) LIMIT p_limit)
        ORDER BY 1 DESC LIMIT p_limit;
    ELSIF p_kind = 'correlation' THEN
        RETURN QUERY SELECT DISTINCT m.correlation_id FROM {{p}}outbox_message m WHERE m.correlation_id BETWEEN p_low AND p_high
            AND (p_tail IS NULL OR right(m.correlation_id::text, 8) = p_tail) AND (p_tenants IS NULL OR p_tenants ? m.tenant_id) ORDER BY 1 DESC LIMIT p_limit;
    ELSE
        RETURN QUERY SELECT DISTINCT i.message_id FROM {{p}}inbox_message i WHERE i.message_id BETWEEN p_low AND p_high
            AND (p_tail IS NULL OR right(i.message_id::text, 8) = p_tail) AND (p_tenants IS NULL OR p_tenants ? i.tenant_id) ORDER BY 1 DESC LIMIT p_limit;
    END IF;
END
$$;
