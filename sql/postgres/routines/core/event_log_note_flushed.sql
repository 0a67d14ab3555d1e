-- Records that an acknowledged event is on disk, so that consumers need not check the WAL. The caller's transaction then waits for no flush:
-- losing the mark only costs that check. No row locks.
CREATE OR REPLACE FUNCTION core.event_log_note_flushed(p_sequence bigint, p_stored_at timestamptz) RETURNS bigint
    LANGUAGE plpgsql STRICT SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF current_setting('transaction_read_only') = 'on' THEN RETURN NULL; END IF;
    PERFORM set_config('synchronous_commit', 'off', true);
    RETURN setval('core.event_log_flushed', core.event_flush_mark(p_sequence, p_stored_at));
END
$$;
