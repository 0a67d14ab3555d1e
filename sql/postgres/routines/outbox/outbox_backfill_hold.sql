-- Holds a destination's lanes while it has a backfill, and releases them afterwards unless a restore or a pause holds
-- them. Locks outbox_state's row, as those do, and then the breaker's.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_hold(p_destination text) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    restoring boolean;
BEGIN
    SELECT s.dispatch_held INTO restoring FROM {{p}}outbox_state s FOR UPDATE;
    INSERT INTO {{p}}outbox_breaker (destination, version, dispatch_held)
    SELECT d.destination, 0, restoring
        OR EXISTS (SELECT FROM {{p}}outbox_pause p WHERE p.destination = d.destination)
        OR EXISTS (SELECT FROM {{p}}outbox_backfill b WHERE b.destination_name = d.name AND b.state <> 'ended')
    FROM {{p}}outbox_destination d
    WHERE d.name = p_destination
    ON CONFLICT (destination) DO UPDATE SET dispatch_held = excluded.dispatch_held;
    PERFORM {{p}}outbox_hint();
END
$$;
