-- The name under which 0.7.0 calls outbox_messages.
-- replaced in: 0.8.0
CREATE OR REPLACE FUNCTION {{p}}outbox_message_search(p_low uuid, p_high uuid, p_limit bigint, p_tenant text,
    p_type text, p_key text, p_message_type text, p_correlation uuid, p_destination text, p_status text, p_from bigint,
    p_to bigint, p_ids jsonb, p_aggregate bigint, p_after bigint)
    RETURNS TABLE (message_id uuid, tenant_id text, aggregate_type text, aggregate_key text, aggregate_sequence bigint,
        message_type text, correlation_id uuid, created_at timestamptz, deliveries text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT m.*
    FROM {{p}}outbox_messages(p_low, p_high, p_limit, p_tenant, p_type, p_key, p_message_type, p_correlation,
        p_destination, p_aggregate, p_after, p_status, p_from, p_to, p_ids) m
$$;
