-- Checks that the database still has what a lease's holder wrote.
-- A backup may contain the very lease that a running consumer holds. False: the database lacks one of the holder's p_writes earlier writes, or the event.
CREATE OR REPLACE FUNCTION core.lease_is_continuous(p_colonia text, p_token bigint, p_writes bigint, p_event_id uuid, p_sequences bigint[]) RETURNS boolean
    LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (p_writes = 0 OR EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = p_colonia AND a.token = p_token AND a.writes >= p_writes))
        AND coalesce((SELECT e.sequence_number FROM core.event_position_of(p_event_id) e) = ANY (p_sequences), false);
END
$$;
