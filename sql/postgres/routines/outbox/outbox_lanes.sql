-- Lanes with work, dead ones first, then by age of what fails. `behind`: messages of the lane that wait behind the head, counted up to 1,000.
CREATE OR REPLACE FUNCTION {{p}}outbox_lanes(p_tenant text, p_destination text, p_state text, p_code text, p_before timestamptz, p_limit bigint,
    p_after bigint)
    RETURNS TABLE (destination text, tenant_id text, aggregate_type text, aggregate_key text, status text, head_sequence bigint, message_id uuid,
        message_type text, attempts bigint, due_at timestamptz, owner text, error_code text, error_text text, behind bigint, head_at timestamptz,
        failed_at timestamptz, place bigint, held text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET enable_hashjoin = on SET jit = off AS $$
    SELECT l.destination, l.tenant_id, l.aggregate_type, l.aggregate_key, l.status, l.head_sequence, l.message_id, l.message_type, l.attempts, l.due_at,
        l.owner, l.error_code, l.error_text, l.behind, l.head_at, l.failed_at, l.place, l.held
    FROM {{p}}outbox_lane_causes(p_tenant, p_destination, p_state, p_code, p_before, p_limit, p_after, NULL) l
$$;
