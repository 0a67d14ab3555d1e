-- Makes the claims of a destination take turns until the commit, so that each counts the leases of the others. Returns how many more lanes p_max_in_flight
-- allows, or NULL without that limit. Throttled tenants get half of it. Index: outbox_lane_leased. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_claim_room(p_destination smallint, p_max_in_flight bigint, p_throttled boolean) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    begun timestamptz;
BEGIN
    PERFORM pg_advisory_xact_lock('{{p}}outbox_lane'::regclass::oid::int, p_destination::int);
    IF p_max_in_flight IS NULL THEN RETURN NULL; END IF;
    begun := clock_timestamp();
    RETURN (SELECT greatest(0, least(p_max_in_flight - count(*), CASE WHEN p_throttled THEN (p_max_in_flight + 1) / 2 - count(b.tenant_id) END))
        FROM {{p}}outbox_lane l LEFT JOIN {{p}}outbox_tenant_breaker b
            ON p_throttled AND b.destination = l.destination AND b.tenant_id = l.tenant_id AND b.throttled_until > begun
        WHERE l.destination = p_destination AND l.state = 'L' AND l.due_at > begun);
END
$$;
