-- Why nobody sends a destination's lanes now. NULL: they are not held.
CREATE OR REPLACE FUNCTION {{p}}outbox_hold(p_destination text) RETURNS text
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN (SELECT s.dispatch_held FROM {{p}}outbox_state s) THEN 'DISPATCH_HELD'
        WHEN EXISTS (SELECT FROM {{p}}outbox_pause p WHERE p.destination = d.destination) THEN 'DESTINATION_PAUSED'
        WHEN EXISTS (SELECT FROM {{p}}outbox_backfill b WHERE b.destination_name = d.name AND b.state <> 'ended')
            THEN 'BACKFILL_RUNNING'
        WHEN w.code <> '' THEN w.code
        WHEN EXISTS (SELECT FROM {{p}}outbox_outages() u WHERE u.destination = d.name AND u.holds_all) THEN 'BREAKER_OPEN'
        WHEN w.code IS NULL AND NOT EXISTS (SELECT FROM {{p}}outbox_route r WHERE r.destination = d.destination) THEN 'ROUTE_REMOVED' END
    FROM {{p}}outbox_destination d,
        (SELECT min(o.holds ->> p_destination) AS code FROM {{p}}outbox_worker o WHERE o.expected_by >= clock_timestamp()) w -- '': a worker takes lanes
    WHERE d.name = p_destination
$$;
