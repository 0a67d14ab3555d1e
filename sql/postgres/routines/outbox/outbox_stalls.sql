-- The destinations whose due lanes do not move although a worker is alive.
-- A lane is stalled when nothing was delivered or failed for the workers' heartbeat window, which is their time limit plus 15 s, and the lane has either been
-- due for as long with nothing in flight, or lost its lease. It is also stalled when a transaction of that age has locked it, since claims skip it.
-- No locks. Reads a destination's lanes only if it has some, and has delivered nothing lately or such a transaction exists.
CREATE OR REPLACE FUNCTION {{p}}outbox_stalls() RETURNS TABLE (destination text, lanes bigint, seconds bigint, locked_by bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET jit = off AS $$
#variable_conflict use_column
DECLARE
    begun constant timestamptz := statement_timestamp();
    d record;
    held jsonb;
    lockers jsonb; -- process ids by transaction id
    old_lockers jsonb;
    horizon_age integer;
    idle boolean;
    sending boolean;
BEGIN
    FOR d IN SELECT o.destination, o.name, begun - max(w.expected_by - w.seen_at) AS horizon, min(w.started_at) AS started_at
        FROM {{p}}outbox_destination o JOIN {{p}}outbox_worker w ON w.holds ? o.name AND w.expected_by >= begun GROUP BY o.destination, o.name ORDER BY o.name LOOP
        CONTINUE WHEN d.started_at > d.horizon OR {{p}}outbox_hold(d.name) IS NOT NULL
            OR EXISTS (SELECT FROM (SELECT u.action, u.at FROM {{p}}outbox_upkeep u ORDER BY u.id DESC LIMIT 100) u
                WHERE u.action = 'trilha.outbox-destination.resumed' AND u.at > d.horizon);
        -- The start of another role's transaction is hidden. It is old if its id precedes that of a delivery from before the horizon.
        horizon_age := (SELECT age(x.xmin) FROM {{p}}outbox_delivery x WHERE x.delivered_at BETWEEN d.horizon - interval '1 hour' AND d.horizon ORDER BY x.delivered_at DESC LIMIT 1);
        SELECT jsonb_object_agg(a.backend_xid::text, a.pid),
            jsonb_object_agg(a.backend_xid::text, a.pid) FILTER (WHERE coalesce(a.xact_start < d.horizon, age(a.backend_xid) > horizon_age))
        INTO lockers, old_lockers FROM pg_stat_activity a WHERE a.backend_xid IS NOT NULL AND a.datname = current_database();
        idle := (SELECT x.delivered_at FROM {{p}}outbox_delivery x WHERE x.delivered_at > d.horizon AND x.destination = d.destination ORDER BY 1 DESC LIMIT 1) IS NULL;
        CONTINUE WHEN NOT idle AND old_lockers IS NULL;
        CONTINUE WHEN (SELECT l.tenant_id FROM {{p}}outbox_lane l WHERE l.destination = d.destination AND l.state <> 'X' ORDER BY l.tenant_id LIMIT 1) IS NULL;
        idle := idle AND NOT EXISTS (SELECT FROM {{p}}outbox_lane l WHERE l.destination = d.destination AND l.failed_at > d.horizon);
        CONTINUE WHEN NOT idle AND old_lockers IS NULL;
        sending := EXISTS (SELECT FROM {{p}}outbox_lane l WHERE l.destination = d.destination AND l.state = 'L' AND l.due_at > begun);
        held := {{p}}outbox_tenant_holds(d.name);
        RETURN QUERY SELECT d.name, count(*), extract(epoch FROM begun - min(x.since))::bigint, min((lockers ->> x.locker)::bigint)
        FROM (SELECT l.state, l.xmax::text AS locker, CASE WHEN l.state = 'R' THEN l.due_at
                -- A lease is longer than the time limit, so its lane is stalled 5 s after the first expiry.
                ELSE least(l.due_at, (SELECT min(e.at) FROM (SELECT a.at FROM {{p}}outbox_attempt a WHERE a.aggregate_id = l.aggregate_id AND a.destination = l.destination
                    ORDER BY a.at DESC LIMIT coalesce(l.expired_leases, 0)) e)) - (begun - d.horizon) + interval '5 s' END AS since
            FROM {{p}}outbox_lane l WHERE l.destination = d.destination AND NOT held ? l.tenant_id
                AND (l.state = 'X') IS FALSE) x -- not by outbox_lane_due, which would read a page for each lane
        WHERE x.since < d.horizon AND ((idle AND (x.state = 'L' OR NOT sending)) OR old_lockers ? x.locker) HAVING count(*) > 0;
    END LOOP;
END
$$;
