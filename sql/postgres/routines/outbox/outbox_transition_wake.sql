-- Ends the pause of these aggregates' lanes that wait for another step of a move, and returns their number.
-- Locks: those lanes, skipping locked ones. Index: outbox_lane_due, for the lanes that are not due yet of each tenant
-- and destination in transition at which one of the aggregates has a lane.
CREATE OR REPLACE FUNCTION {{p}}outbox_transition_wake(p_aggregates bigint[]) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_bitmapscan = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    begun constant timestamptz := clock_timestamp();
    woken bigint;
BEGIN
    UPDATE {{p}}outbox_lane o
    SET due_at = begun
    WHERE o.ctid = ANY (ARRAY(
        SELECT l.row_at
        FROM (
            SELECT DISTINCT d.destination, a.tenant_id
            FROM {{p}}outbox_aggregate a
            JOIN {{p}}outbox_destination d ON a.lane_keys OR (a.awake >> d.destination) & 1 = 1
            WHERE a.aggregate_id = ANY (p_aggregates)
                AND d.name IN (SELECT t.destination_name FROM {{p}}outbox_transition t)) x
        CROSS JOIN LATERAL (
            SELECT l.ctid AS row_at
            FROM {{p}}outbox_lane l
            WHERE l.destination = x.destination AND l.tenant_id = x.tenant_id AND l.state <> 'X' AND l.state <> 'L'
                AND l.due_at > begun AND l.error_code = 'HANDLER_MOVING'
                AND (l.aggregate_id IN (SELECT unnest(p_aggregates))) IS TRUE -- hashed, and no join
            FOR UPDATE SKIP LOCKED) l));
    GET DIAGNOSTICS woken = ROW_COUNT;
    RETURN woken;
END
$$;
