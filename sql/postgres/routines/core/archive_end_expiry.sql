-- Ends the expiry of the newest expired part if all its keys are back, and anchors the cursors in it again. Returns whether it is not expired.
CREATE OR REPLACE FUNCTION core.archive_end_expiry(p_last bigint) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_custom_plan SET row_security = off AS $$
DECLARE
    part core.archive_part;
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    SELECT p.* INTO part FROM core.archive_part p WHERE p.last_sequence = p_last AND p.keys_swept_to IS NOT NULL;
    IF NOT FOUND THEN RETURN true; END IF;
    IF p_last <> core.archive_horizon()
        OR part.events <> (SELECT count(*) FROM core.archived_event a WHERE a.sequence_number BETWEEN part.first_sequence AND p_last) THEN RETURN false; END IF;
    UPDATE core.cursor_anchor c SET event_id = (SELECT a.event_id FROM core.archived_event a WHERE a.sequence_number <= c.last_sequence
        ORDER BY a.sequence_number DESC LIMIT 1) WHERE c.last_sequence BETWEEN part.first_sequence AND p_last;
    UPDATE core.archive_part p SET keys_swept_to = NULL, types = NULL WHERE p.last_sequence = p_last;
    RETURN true;
END
$$;
