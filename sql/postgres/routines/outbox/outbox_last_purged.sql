-- The last purged sequence of an aggregate at a destination; NULL: none.
CREATE OR REPLACE FUNCTION {{p}}outbox_last_purged(p_destination smallint, p_aggregate bigint) RETURNS bigint LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT g.last_sequence FROM {{p}}outbox_purged g WHERE g.aggregate_id = p_aggregate AND g.destination = p_destination);
END
$$;
