-- Marks the newest part for restoring. Returns its state, or NULL when a newer part exists.
CREATE OR REPLACE FUNCTION core.archive_restore_begin(p_first bigint) RETURNS text
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET row_security = off AS $$
BEGIN
    PERFORM core.archive_begin_step('restore');
    DELETE FROM core.archive_part p WHERE p.state = 'planned';
    UPDATE core.archive_part p SET state = 'restoring'
    WHERE p.first_sequence = p_first AND p.last_sequence = (SELECT max(n.last_sequence) FROM core.archive_part n);
    RETURN CASE WHEN FOUND THEN 'restoring' END;
END
$$;
