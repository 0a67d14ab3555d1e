-- Forgets the requested types that after a minute have neither a route nor a live build, so that they hold nothing.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_forget() RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    target text;
BEGIN
    FOR target IN
        SELECT b.destination_name
        FROM {{p}}outbox_backfill b
        WHERE b.state = 'requested' AND b.requested_at < clock_timestamp() - interval '1 minute'
        FOR UPDATE SKIP LOCKED
    LOOP
        DELETE FROM {{p}}outbox_backfill_type t
        USING {{p}}outbox_backfill_unrouted u
        WHERE u.destination_name = target AND t.destination_name = target AND t.type_pattern = u.type_pattern
            AND NOT EXISTS (
                SELECT FROM {{p}}outbox_declared d WHERE d.name = target AND d.type_pattern = t.type_pattern);
        DELETE FROM {{p}}outbox_backfill b
        WHERE b.destination_name = target AND NOT EXISTS (
            SELECT FROM {{p}}outbox_backfill_type t WHERE t.destination_name = target AND t.since IS NOT NULL);
        IF FOUND THEN PERFORM {{p}}outbox_backfill_hold(target); END IF;
    END LOOP;
END
$$;
