-- Copies the next p_batch ids, and returns how many are copied so far; NULL: all were. Blocks no publisher.
CREATE OR REPLACE FUNCTION core.partition_copy_ids(p_batch bigint) RETURNS bigint
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET plan_cache_mode = force_custom_plan SET jit = off AS $$
DECLARE
    state core.event_log_conversion;
BEGIN
    SELECT c.* INTO STRICT state FROM core.event_log_conversion c;
    IF state.copied_to >= state.copy_until THEN RETURN NULL; END IF;
    WITH batch AS (SELECT e.event_id, e.sequence_number FROM core.event_position e
        WHERE e.sequence_number > state.copied_to AND e.sequence_number <= state.copy_until ORDER BY e.sequence_number LIMIT p_batch),
    keys AS (INSERT INTO core.event_key SELECT * FROM batch ON CONFLICT DO NOTHING)
    UPDATE core.event_log_conversion c SET (copied_to, copied) = (SELECT coalesce(max(b.sequence_number), c.copy_until), c.copied + count(*) FROM batch b)
    RETURNING c.copied INTO state.copied;
    RETURN state.copied;
END
$$;
