-- Trigger that copies the settings which an enqueue needs from outbox_state to outbox_routing.
CREATE OR REPLACE FUNCTION {{p}}outbox_state_copy() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE {{p}}outbox_routing r SET minimum_sequence = s.minimum_sequence, lane_keys = s.lane_keys FROM {{p}}outbox_state s
    WHERE (r.minimum_sequence, r.lane_keys) <> (s.minimum_sequence, s.lane_keys);
    RETURN NULL;
END
$$;
