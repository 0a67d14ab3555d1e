-- Returns how many sequences were behind their tables, and moves them if p_move.
CREATE OR REPLACE FUNCTION core.restore_sequences(p_move boolean) RETURNS bigint LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT count(*) FILTER (WHERE core.sequence_advance(t.name::regclass, t.id, p_move))
    FROM (VALUES ('core.event_log', 'sequence_number'), ('core.audit_log', 'id'), ('core.dead_letter_queue', 'id'), ('core.event_type_version', 'seq'),
        ('core.reprocess_request', 'id')) t (name, id)
$$;
