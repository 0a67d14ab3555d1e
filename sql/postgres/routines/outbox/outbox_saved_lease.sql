-- The report of the lease that outbox_try_lease took with these arguments, or NULL unless that lease is committed and unchanged.
-- Its is_free is false if a pause or a breaker has begun since. No locks. Indexes: one entry for the message, and one of outbox_lane_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_saved_lease(p_destination text, p_message uuid, p_owner text, p_lease_ms bigint) RETURNS text
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    head record;
BEGIN
    SELECT (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = p_destination) AS destination,
        m.tenant_id, m.aggregate_id, m.aggregate_sequence, m.created_at + p_lease_ms * interval '1 ms' AS lease_end
    INTO head FROM {{p}}outbox_message m WHERE m.message_id = p_message;
    RETURN (SELECT {{p}}outbox_lease_report(l.destination, l.tenant_id, l.aggregate_id, l.aggregate_type, l.aggregate_key, l.head_sequence,
            l.lease_token, l.due_at, l.ctid, (SELECT s.is_free FROM {{p}}outbox_lease_state(head.destination, head.tenant_id, statement_timestamp()) s),
            2147483647)
        FROM {{p}}outbox_lane l
        WHERE l.destination = head.destination AND l.tenant_id = head.tenant_id AND l.due_at = head.lease_end AND l.aggregate_id = head.aggregate_id
            AND l.state <> 'X' AND l.state <> 'R' AND l.lease_owner = p_owner AND l.head_sequence = head.aggregate_sequence);
END
$$;
