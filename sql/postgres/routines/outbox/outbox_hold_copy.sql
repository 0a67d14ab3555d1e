-- Trigger that copies the hold on dispatch to every number that a destination may get.
-- The end of a restore leaves paused destinations held, and those with a backfill.
CREATE OR REPLACE FUNCTION {{p}}outbox_hold_copy() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO {{p}}outbox_breaker (destination, version, dispatch_held)
    SELECT n, 0, NEW.dispatch_held OR EXISTS (SELECT FROM {{p}}outbox_pause p WHERE p.destination = n) OR EXISTS (
        SELECT
        FROM {{p}}outbox_backfill b
        JOIN {{p}}outbox_destination d ON d.name = b.destination_name
        WHERE d.destination = n AND b.state <> 'ended')
    FROM generate_series(0, 62) n
    ON CONFLICT (destination) DO UPDATE SET dispatch_held = EXCLUDED.dispatch_held;
    RETURN NULL;
END
$$;
