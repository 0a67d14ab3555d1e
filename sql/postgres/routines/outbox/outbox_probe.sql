-- Asks for a probe now, also before a time that the destination named, and ends a pause after crashes. False: nothing is failing or in backoff, and nothing was
-- written. Locks the breaker's row, the tenants' breakers in order, then the lanes in backoff.
CREATE OR REPLACE FUNCTION {{p}}outbox_probe(p_destination text, p_user text, p_reason text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
    failing boolean;
BEGIN
    UPDATE {{p}}outbox_breaker b SET probe_at = CASE WHEN b.probe_at IS NOT NULL THEN clock_timestamp() END, retry_at = NULL, requested = true,
        version = b.version + 1
    WHERE b.destination = d AND b.failing_since IS NOT NULL;
    failing := FOUND;
    UPDATE {{p}}outbox_breaker b SET crash_pause_until = NULL WHERE b.destination = d AND b.crash_pause_until > clock_timestamp();
    failing := failing OR FOUND;
    UPDATE {{p}}outbox_tenant_breaker b SET probe_at = clock_timestamp(), retry_at = NULL, changed_at = b.changed_at + interval '1 us'
    WHERE b.destination = d AND b.tenant_id = ANY (ARRAY(SELECT o.tenant_id FROM {{p}}outbox_tenant_breaker o
        WHERE o.destination = d AND o.state <> 'passing' ORDER BY o.tenant_id FOR UPDATE));
    IF NOT (failing OR FOUND) AND NOT EXISTS (SELECT FROM {{p}}outbox_lane l
            WHERE l.destination = d AND l.state = 'R' AND l.due_at > statement_timestamp() AND l.due_at < '9999-12-31 00:00:00+00') THEN
        RETURN false;
    END IF;
    INSERT INTO {{p}}outbox_upkeep (action, subject, user_name, reason) VALUES ('trilha.outbox-destination.probed', p_destination, p_user, p_reason);
    PERFORM {{p}}outbox_lanes_wake(d);
    RETURN true;
END
$$;
