-- The name under which 0.7.0 calls outbox_lanes.
-- replaced in: 0.8.0
CREATE OR REPLACE FUNCTION {{p}}outbox_lane_causes(p_tenant text, p_destination text, p_state text, p_code text,
    p_before timestamptz, p_limit bigint, p_after bigint, p_cause text)
    RETURNS TABLE (destination text, tenant_id text, aggregate_type text, aggregate_key text, status text,
        head_sequence bigint, message_id uuid, message_type text, attempts bigint, due_at timestamptz, owner text,
        error_code text, error_text text, behind bigint, head_at timestamptz, failed_at timestamptz, place bigint,
        held text, cause text, error_class text, error_location text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT l.* FROM {{p}}outbox_lanes(p_tenant, p_destination, p_state, p_code, p_before, p_limit, p_after, p_cause) l
$$;
