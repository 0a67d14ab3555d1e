-- Adds a partition after the last one: a span, or more where that is needed to reach p_number. Returns its id.
CREATE OR REPLACE FUNCTION core.partition_extend(p_number bigint) RETURNS integer LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    added integer;
BEGIN
    INSERT INTO core.event_log_partition (id, first_sequence, end_sequence)
    SELECT max(p.id) + 1, max(p.end_sequence), core.partition_end_after(greatest(p_number, max(p.end_sequence) - 1)) FROM core.event_log_partition p
    RETURNING id INTO added;
    PERFORM core.partition_create(added);
    RETURN added;
END
$$;
