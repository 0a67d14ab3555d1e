-- Records types, and holds each destination that got a new one until its backfill has ended. Returns the new ones.
-- p_types has objects with `destination`, `type` and `since_us`, which is null for a type that is only recorded.
-- Locks outbox_destination, like every change of routes.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_request(p_types jsonb) RETURNS TABLE (target text, pattern text)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    since_us bigint;
BEGIN
    LOCK TABLE {{p}}outbox_destination IN SHARE ROW EXCLUSIVE MODE;
    FOR target, pattern, since_us IN
        SELECT t.destination, t.type, t.since_us
        FROM jsonb_to_recordset(p_types) t (destination text, type text, since_us bigint)
    LOOP
        INSERT INTO {{p}}outbox_backfill_type (destination_name, type_pattern, since)
        VALUES (target, pattern, timestamptz 'epoch' + since_us * interval '1 microsecond')
        ON CONFLICT DO NOTHING;
        CONTINUE WHEN NOT FOUND;
        RETURN NEXT;
        CONTINUE WHEN since_us IS NULL;
        INSERT INTO {{p}}outbox_backfill (destination_name)
        VALUES (target)
        ON CONFLICT (destination_name) DO UPDATE
        SET state = 'requested', requested_at = excluded.requested_at, after_aggregate = 0, after_sequence = 0,
            erased = 0, overtaken = 0, worker = NULL;
        PERFORM {{p}}outbox_backfill_hold(target);
    END LOOP;
END
$$;
