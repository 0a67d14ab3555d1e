-- Messages with an id from p_low to p_high; a NULL filter matches all. p_ids is a JSON array that limits the search to
-- those messages. p_from and p_to are microseconds since 1970.
-- `deliveries` has "DESTINATION STATUS" for each destination, separated by commas.
-- No locks. With p_aggregate it reads that aggregate's messages after the sequence p_after, in their order
-- (outbox_message_pkey). Otherwise it reads by id, descending (outbox_message_message_id_key).
CREATE OR REPLACE FUNCTION {{p}}outbox_messages(p_low uuid, p_high uuid, p_limit bigint, p_tenant text, p_type text,
    p_key text, p_message_type text, p_correlation uuid, p_destination text, p_aggregate bigint, p_after bigint,
    p_status text DEFAULT NULL, p_from bigint DEFAULT NULL, p_to bigint DEFAULT NULL, p_ids jsonb DEFAULT NULL)
    RETURNS TABLE (message_id uuid, tenant_id text, aggregate_type text, aggregate_key text, aggregate_sequence bigint,
        message_type text, correlation_id uuid, created_at timestamptz, deliveries text)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off SET jit = off
    SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    bit_number smallint := (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = p_destination);
    ids uuid[] := CASE WHEN p_ids IS NOT NULL THEN ARRAY(SELECT jsonb_array_elements_text(p_ids)::uuid) END;
    earliest timestamptz := timestamptz 'epoch' + (p_from || ' microseconds')::interval;
    latest timestamptz := timestamptz 'epoch' + (p_to || ' microseconds')::interval;
BEGIN
    -- Planned with its values, so that the conditions and sort keys that do not apply fold away.
    RETURN QUERY
    SELECT m.message_id, m.tenant_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_type,
        m.correlation_id, m.created_at,
        (SELECT string_agg(v.destination || ' ' || v.status, ',' ORDER BY v.destination COLLATE "C")
            FROM {{p}}producer_outbox v
            WHERE v.message_id = m.message_id)
    FROM {{p}}outbox_message m
    WHERE m.message_id BETWEEN p_low AND p_high
        AND (ids IS NULL OR m.message_id = ANY (ids))
        AND (p_aggregate IS NULL OR (m.aggregate_id = p_aggregate AND m.aggregate_sequence > p_after))
        AND (p_tenant IS NULL OR m.tenant_id = p_tenant COLLATE "C")
        AND (p_type IS NULL OR m.aggregate_type = p_type COLLATE "C")
        AND (p_key IS NULL OR m.aggregate_key = p_key COLLATE "C")
        AND (p_message_type IS NULL OR m.message_type = p_message_type)
        AND (p_correlation IS NULL OR m.correlation_id = p_correlation)
        AND (p_destination IS NULL OR p_status = 'Discarded' OR (m.destinations >> bit_number) & 1 = 1)
        AND (earliest IS NULL OR m.created_at >= earliest)
        AND (latest IS NULL OR m.created_at <= latest)
        AND (p_status IS NULL OR EXISTS (
            SELECT 1
            FROM {{p}}producer_outbox v
            WHERE v.message_id = m.message_id
                AND v.status = p_status
                AND (p_destination IS NULL OR v.destination = p_destination)
            OFFSET 0)) -- keeps the status a lookup for each row
    ORDER BY CASE WHEN p_aggregate IS NOT NULL THEN m.aggregate_sequence END,
        CASE WHEN p_aggregate IS NULL THEN m.message_id END DESC
    LIMIT p_limit;
END
$$;
