-- The position of an event, archived or not. Routines that look up an id through it need no partitioned variant.
CREATE OR REPLACE FUNCTION core.event_position_of(p_id uuid) RETURNS SETOF core.event_position LANGUAGE sql STABLE AS $$
    SELECT p.* FROM core.event_position p WHERE p.event_id = p_id
$$;

-- layout: partitioned
CREATE OR REPLACE FUNCTION core.event_position_of(p_id uuid) RETURNS SETOF core.event_position LANGUAGE sql STABLE AS $$
    SELECT * FROM core.partition_event_position_of($1)
$$;
