-- Reserves the range that follows p_after, unless another archiver was faster or a part is unfinished.
CREATE OR REPLACE FUNCTION core.archive_plan(p_after bigint, p_first bigint, p_last bigint, p_month text) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET row_security = off AS $$
BEGIN
    PERFORM core.archive_begin_step('remove');
    INSERT INTO core.archive_part (first_sequence, last_sequence, month) SELECT p_first, p_last, p_month
    WHERE (SELECT coalesce(max(p.last_sequence), 0) = p_after AND coalesce(bool_and(p.state = 'archived'), true) FROM core.archive_part p)
        AND (SELECT min(e.sequence_number) FROM core.event_log e WHERE e.sequence_number > p_after) = p_first
        AND EXISTS (SELECT FROM core.event_log e WHERE e.sequence_number > p_last);
END
$$;
