-- One row while a destination is paused. The history is in outbox_upkeep. Claims read only the copy in outbox_breaker.dispatch_held.
CREATE TABLE {{p}}outbox_pause (
    destination smallint    NOT NULL,
    paused_at   timestamptz NOT NULL DEFAULT clock_timestamp(),
    user_name   text        NOT NULL,
    reason      text        NOT NULL,
    CONSTRAINT outbox_pause_pkey PRIMARY KEY (destination)
);

ALTER TABLE {{p}}outbox_upkeep DROP CONSTRAINT outbox_upkeep_action_known,
    ADD CONSTRAINT outbox_upkeep_action_known CHECK (action IN ('trilha.outbox-worker.drained', 'trilha.outbox-message.purged',
        'trilha.inbox-message.purged', 'trilha.outbox-path.held', 'trilha.outbox-path.taken', 'trilha.outbox-message.imported',
        'trilha.outbox-destination.paused', 'trilha.outbox-destination.resumed'));

-- The end of a restore leaves paused destinations held.
CREATE OR REPLACE FUNCTION {{p}}outbox_hold_copy() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO {{p}}outbox_breaker (destination, version, dispatch_held)
    SELECT n, 0, NEW.dispatch_held OR EXISTS (SELECT FROM {{p}}outbox_pause p WHERE p.destination = n) FROM generate_series(0, 62) n
    ON CONFLICT (destination) DO UPDATE SET dispatch_held = EXCLUDED.dispatch_held;
    RETURN NULL;
END
$$;

-- False: the destination already had this state, and nothing was written. Locks outbox_state's row, as a restore does, and then the breaker's.
CREATE FUNCTION {{p}}outbox_set_paused(p_destination text, p_paused boolean, p_user text, p_reason text) RETURNS boolean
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
    INSERT INTO {{p}}outbox_breaker (destination, version, dispatch_held) VALUES (d, 0, p_paused OR restoring)
    ON CONFLICT (destination) DO UPDATE SET dispatch_held = EXCLUDED.dispatch_held;
    INSERT INTO {{p}}outbox_upkeep (action, subject, user_name, reason)
    VALUES (CASE WHEN p_paused THEN 'trilha.outbox-destination.paused' ELSE 'trilha.outbox-destination.resumed' END, p_destination, p_user, p_reason);
    PERFORM {{p}}outbox_hint();
    RETURN true;
END
$$;

CREATE FUNCTION {{p}}outbox_destinations() RETURNS TABLE (destination text, paused_at timestamptz, paused_by text, pause_reason text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT d.name, p.paused_at, p.user_name, p.reason FROM {{p}}outbox_destination d LEFT JOIN {{p}}outbox_pause p ON p.destination = d.destination
    ORDER BY d.name COLLATE "C"
$$;

-- Why nobody sends a destination's lanes now. NULL: they are not held.
CREATE OR REPLACE FUNCTION {{p}}outbox_hold(p_destination text) RETURNS text
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN (SELECT s.dispatch_held FROM {{p}}outbox_state s) THEN 'DISPATCH_HELD'
        WHEN EXISTS (SELECT FROM {{p}}outbox_pause p WHERE p.destination = d.destination) THEN 'DESTINATION_PAUSED'
        WHEN w.code <> '' THEN w.code
        WHEN EXISTS (SELECT FROM {{p}}outbox_breaker b WHERE b.destination = d.destination AND b.opened_at IS NOT NULL) THEN 'BREAKER_OPEN'
        WHEN w.code IS NULL AND NOT EXISTS (SELECT FROM {{p}}outbox_route r WHERE r.destination = d.destination) THEN 'ROUTE_REMOVED' END
    FROM {{p}}outbox_destination d,
        (SELECT min(o.holds ->> p_destination) AS code FROM {{p}}outbox_worker o WHERE o.expected_by >= clock_timestamp()) w -- '': a worker takes lanes
    WHERE d.name = p_destination
$$;
