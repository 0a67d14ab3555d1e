-- Waiting messages after a position, without their payloads: those that can be promoted, or with p_taken the others. NULL filters match all. No locks.
-- Index: outbox_delayed_due, or the one that a filter names.
CREATE OR REPLACE FUNCTION {{p}}outbox_delayed_list(p_taken boolean, p_due timestamptz, p_written timestamptz, p_id uuid, p_limit bigint, p_late_ms bigint, p_overdue boolean,
    p_tenant text, p_key text, p_type text, p_aggregate_key text, p_message uuid)
    RETURNS TABLE (message_id uuid, tenant_id text, delay_key text, aggregate_type text, aggregate_key text, message_type text, version text, correlation_id uuid,
        due_at timestamptz, written_at timestamptz, overdue boolean)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_custom_plan SET jit = off AS $$
DECLARE
    late CONSTANT timestamptz := statement_timestamp() - p_late_ms * interval '1 ms';
BEGIN
    RETURN QUERY SELECT d.message_id, d.tenant_id, d.delay_key, d.aggregate_type, d.aggregate_key, d.message_type, d.version, d.correlation_id, d.due_at,
        d.written_at, d.id_taken OR greatest(d.due_at, d.written_at) < late
    FROM {{p}}outbox_delayed d WHERE d.id_taken = p_taken AND (d.due_at, d.written_at, d.message_id) > (p_due, p_written, p_id)
        AND (NOT p_overdue OR p_taken OR (d.due_at < late AND d.written_at < late)) AND (p_tenant IS NULL OR d.tenant_id = p_tenant COLLATE "C")
        AND (p_key IS NULL OR d.delay_key = p_key COLLATE "C") AND (p_type IS NULL OR d.message_type = p_type)
        AND (p_aggregate_key IS NULL OR d.aggregate_key = p_aggregate_key COLLATE "C") AND (p_message IS NULL OR d.message_id = p_message)
    ORDER BY d.due_at, d.written_at, d.message_id LIMIT p_limit;
END
$$;
