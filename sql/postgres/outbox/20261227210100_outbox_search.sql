-- Messages by state and time, and aggregates by key alone.

-- Skips through outbox_aggregate_pkey: two probes for each pair of a tenant and an aggregate type.
CREATE FUNCTION {{p}}outbox_aggregates_of_key(p_key text, p_tenant text, p_limit bigint)
    RETURNS TABLE (tenant_id text, aggregate_type text, aggregate_key text, last_sequence bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
    WITH RECURSIVE pair AS (
        (SELECT a.tenant_id, a.aggregate_type FROM {{p}}outbox_aggregate a WHERE a.tenant_id >= coalesce(p_tenant, '') COLLATE "C" ORDER BY 1, 2 LIMIT 1)
        UNION ALL
        SELECT n.tenant_id, n.aggregate_type FROM pair p CROSS JOIN LATERAL (SELECT a.tenant_id, a.aggregate_type FROM {{p}}outbox_aggregate a
            WHERE (a.tenant_id, a.aggregate_type) > (p.tenant_id, p.aggregate_type) ORDER BY 1, 2 LIMIT 1) n
        WHERE p_tenant IS NULL OR p.tenant_id = p_tenant COLLATE "C")
    SELECT x.* FROM pair p CROSS JOIN LATERAL (SELECT a.tenant_id, a.aggregate_type, a.aggregate_key, a.last_sequence FROM {{p}}outbox_aggregate a
        WHERE a.tenant_id = p.tenant_id AND a.aggregate_type = p.aggregate_type AND a.aggregate_key = p_key COLLATE "C" LIMIT 1) x
    WHERE p_tenant IS NULL OR p.tenant_id = p_tenant COLLATE "C" LIMIT p_limit
$$;

-- At least the messages that have this status at some destination, unless it is Dispatched. Reads the lanes, or outbox_operation_discarded.
CREATE FUNCTION {{p}}outbox_messages_in_state(p_status text, p_limit bigint) RETURNS SETOF uuid
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT o.message_id FROM {{p}}outbox_operation o WHERE p_status = 'Discarded' AND o.action = 'trilha.outbox-message.discarded'
    UNION ALL
    SELECT m.message_id FROM {{p}}outbox_lane l CROSS JOIN LATERAL (SELECT w.message_id FROM {{p}}outbox_message w
        WHERE w.aggregate_id = l.aggregate_id AND w.aggregate_sequence >= l.head_sequence ORDER BY w.aggregate_sequence
        LIMIT CASE WHEN p_status = 'Pending' THEN p_limit ELSE 1 END) m
    WHERE CASE p_status WHEN 'Discarded' THEN false WHEN 'DeadLettered' THEN l.state = 'X' WHEN 'Dispatching' THEN l.state = 'L'
        WHEN 'Failed' THEN l.state <> 'X' AND l.attempts > 0 ELSE true END
    LIMIT p_limit
$$;

-- As outbox_messages, which earlier releases call, with more filters. p_ids limits the search to these messages. p_from and p_to are microseconds since 1970.
-- deliveries: "DESTINATION STATUS" for each destination, separated by commas.
CREATE FUNCTION {{p}}outbox_message_search(p_low uuid, p_high uuid, p_limit bigint, p_tenant text, p_type text, p_key text, p_message_type text,
    p_correlation uuid, p_destination text, p_status text, p_from bigint, p_to bigint, p_ids jsonb, p_aggregate bigint, p_after bigint)
    RETURNS TABLE (message_id uuid, tenant_id text, aggregate_type text, aggregate_key text, aggregate_sequence bigint, message_type text,
        correlation_id uuid, created_at timestamptz, deliveries text)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_sort = off SET jit = off SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    bit_number smallint := (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = p_destination);
    ids uuid[] := CASE WHEN p_ids IS NOT NULL THEN ARRAY(SELECT jsonb_array_elements_text(p_ids)::uuid) END;
    earliest timestamptz := timestamptz 'epoch' + (p_from || ' microseconds')::interval;
    latest timestamptz := timestamptz 'epoch' + (p_to || ' microseconds')::interval;
BEGIN
    -- Planned with its values, so that the conditions and sort keys that do not apply fold away. OFFSET 0 keeps the status a lookup for each row.
    RETURN QUERY SELECT m.message_id, m.tenant_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_type, m.correlation_id, m.created_at,
        (SELECT string_agg(v.destination || ' ' || v.status, ',' ORDER BY v.destination COLLATE "C") FROM {{p}}producer_outbox v WHERE v.message_id = m.message_id)
    FROM {{p}}outbox_message m
    WHERE m.message_id BETWEEN p_low AND p_high AND (ids IS NULL OR m.message_id = ANY (ids))
        AND (p_aggregate IS NULL OR (m.aggregate_id = p_aggregate AND m.aggregate_sequence > p_after))
        AND (p_tenant IS NULL OR m.tenant_id = p_tenant COLLATE "C") AND (p_type IS NULL OR m.aggregate_type = p_type COLLATE "C")
        AND (p_key IS NULL OR m.aggregate_key = p_key COLLATE "C") AND (p_message_type IS NULL OR m.message_type = p_message_type)
        AND (p_correlation IS NULL OR m.correlation_id = p_correlation)
        AND (p_destination IS NULL OR p_status = 'Discarded' OR (m.destinations >> bit_number) & 1 = 1)
        AND (earliest IS NULL OR m.created_at >= earliest) AND (latest IS NULL OR m.created_at <= latest)
        AND (p_status IS NULL OR EXISTS (SELECT 1 FROM {{p}}producer_outbox v WHERE v.message_id = m.message_id AND v.status = p_status
            AND (p_destination IS NULL OR v.destination = p_destination) OFFSET 0))
    ORDER BY CASE WHEN p_aggregate IS NOT NULL THEN m.aggregate_sequence END, CASE WHEN p_aggregate IS NULL THEN m.message_id END DESC LIMIT p_limit;
END
$$;
