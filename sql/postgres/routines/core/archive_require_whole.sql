-- Refuses a file that has fewer events than its range, as when row security hid some from the archiver. Index: both primary keys.
CREATE OR REPLACE FUNCTION core.archive_require_whole(p_part core.archive_part) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET row_security = off SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    after CONSTANT bigint := (SELECT coalesce(max(p.last_sequence), 0) FROM core.archive_part p WHERE p.last_sequence < p_part.last_sequence);
    present CONSTANT bigint := (SELECT count(*) FROM core.event_position e WHERE e.sequence_number > after AND e.sequence_number <= p_part.last_sequence);
BEGIN
    IF present <= p_part.events THEN RETURN; END IF;
    RAISE EXCEPTION 'the file of events % to % has only % of their % rows, so none is removed; %', p_part.first_sequence, p_part.last_sequence, p_part.events,
        present, 'run `trilha archive restore --month ' || p_part.month || ' --yes`, and archive again' USING ERRCODE = 'TL065';
END
$$;
