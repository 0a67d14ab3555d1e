-- Pauses or resumes a destination.
-- False: the destination already had this state, and nothing was written. Locks outbox_state's row, as a restore does, and then the breaker's.
CREATE OR REPLACE FUNCTION {{p}}outbox_set_paused(p_destination text, p_paused boolean, p_user text, p_reason text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
    restoring boolean;
BEGIN
    SELECT s.dispatch_held INTO restoring FROM {{p}}outbox_state s FOR UPDATE;
    IF p_paused THEN
        INSERT INTO {{p}}outbox_pause (destination, user_name, reason) VALUES (d, p_user, p_reason) ON CONFLICT DO NOTHING;
    ELSE
        DELETE FROM {{p}}outbox_pause p WHERE p.destination = d;
    END IF;
    IF NOT FOUND THEN RETURN false; END IF;
    INSERT INTO {{p}}outbox_breaker (destination, version, dispatch_held) VALUES (d, 0, p_paused OR restoring
        OR EXISTS (SELECT FROM {{p}}outbox_backfill b WHERE b.destination_name = p_destination AND b.state <> 'ended'))
    ON CONFLICT (destination) DO UPDATE SET dispatch_held = EXCLUDED.dispatch_held;
    INSERT INTO {{p}}outbox_upkeep (action, subject, user_name, reason)
    VALUES (CASE WHEN p_paused THEN 'trilha.outbox-destination.paused' ELSE 'trilha.outbox-destination.resumed' END, p_destination, p_user, p_reason);
    PERFORM {{p}}outbox_hint();
    RETURN true;
END
$$;
