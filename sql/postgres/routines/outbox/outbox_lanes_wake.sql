-- Ends the backoff of a destination's lanes. Reads all of its entries in outbox_lane_due. Called inside functions that have set their search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_lanes_wake(p_destination smallint) RETURNS void LANGUAGE sql AS $$
    UPDATE {{p}}outbox_lane l SET due_at = clock_timestamp()
    WHERE l.destination = p_destination AND l.state = 'R' AND l.due_at > statement_timestamp() AND l.due_at < '9999-12-31 00:00:00+00';
    SELECT {{p}}outbox_hint()
$$;
