-- Records that other calls are about to run beside a leased head with two crashes, because they or it took too long. A crash would then prove nothing, so
-- the head is again one crash short of isolation. The worker does this once for a head, and waits longer at its next turn.
-- Locks the lane. Index: outbox_lane_crashed.
CREATE OR REPLACE FUNCTION {{p}}outbox_suspect_accompanied(p_destination text, p_aggregate bigint, p_token bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
    UPDATE {{p}}outbox_lane l SET expired_leases = 1, accompanied_sequence = l.head_sequence
    WHERE l.destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = p_destination)
        AND l.expired_leases = 2 AND l.aggregate_id = p_aggregate AND l.lease_token = p_token AND l.lease_owner IS NOT NULL
$$;
