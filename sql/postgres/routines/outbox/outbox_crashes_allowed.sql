-- The most expired leases that a lane may have for this worker to claim it now. A lane with two or more runs beside no other that has any.
-- The caller has set the search path. No locks. Index: outbox_lane_leased.
-- Only a claim of 0.7.0 that began before the migration still calls it.
-- replaced in: 0.8.0
CREATE OR REPLACE FUNCTION {{p}}outbox_crashes_allowed(p_worker text) RETURNS integer LANGUAGE plpgsql AS $$
BEGIN
    RETURN (SELECT CASE coalesce(max(l.expired_leases), 0) WHEN 0 THEN 2147483647 WHEN 1 THEN 1 ELSE 0 END FROM {{p}}outbox_lane l
        WHERE l.state = 'L' AND l.lease_owner = p_worker AND l.due_at > clock_timestamp());
END
$$;
