-- core.event_position_of for a partitioned log. Reads only the partition that core.event_key points to.
CREATE OR REPLACE FUNCTION core.partition_event_position_of(p_id uuid) RETURNS SETOF core.event_position
    LANGUAGE plpgsql STABLE ROWS 1 SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    number CONSTANT bigint := (SELECT k.sequence_number FROM core.event_key k WHERE k.event_id = p_id);
BEGIN
    IF number IS NOT NULL THEN RETURN QUERY EXECUTE 'SELECT * FROM core.event_position WHERE sequence_number = $1' USING number; END IF;
END
$$;
