-- Renews a lane's lease.
-- NULL: the lease is somebody else's by now. The new end of the lease is part of the lane's address.
CREATE OR REPLACE FUNCTION {{p}}outbox_renew(p_destination smallint, p_tenant text, p_due timestamptz, p_aggregate bigint, p_token bigint, p_lease_ms bigint)
    RETURNS timestamptz LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
    UPDATE {{p}}outbox_lane SET due_at = clock_timestamp() + p_lease_ms * interval '1 ms'
    WHERE destination = p_destination AND tenant_id = p_tenant AND due_at = p_due AND aggregate_id = p_aggregate AND lease_token = p_token
        AND state <> 'X' AND state <> 'R' RETURNING due_at -- not = 'L': see outbox_settle_lanes
$$;
