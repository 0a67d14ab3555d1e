-- Keeps workers from parking the other lanes of a message's aggregate until the caller's transaction ends. Parking updates
-- the aggregate's row, which would fail a handler that has a snapshot and then enqueues for that aggregate.
-- An aggregate with lane keys needs no such care, and neither does one whose only lane is the caller's.
-- Locks: the aggregate's row FOR KEY SHARE, which parking skips and no producer waits for.
-- Called inside functions that have set their search path.
CREATE OR REPLACE FUNCTION {{p}}inbox_keep_lanes(p_message_id uuid) RETURNS void
    LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
BEGIN
    PERFORM
    FROM {{p}}outbox_message m
    JOIN {{p}}outbox_aggregate a
        ON a.tenant_id = m.tenant_id AND a.aggregate_type = m.aggregate_type AND a.aggregate_key = m.aggregate_key
    WHERE m.message_id = p_message_id AND NOT a.lane_keys AND a.awake & (a.awake - 1) <> 0
    FOR KEY SHARE OF a;
END
$$;
