-- Whether a publisher has recorded that the last event in the caller's snapshot is on disk. Then all events before it are too.
-- No row locks. Index: event_log_pkey, its right end.
CREATE OR REPLACE FUNCTION core.event_log_is_flushed() RETURNS boolean
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN EXISTS (SELECT FROM core.newest_event() n CROSS JOIN LATERAL core.events_after(n.sequence_number - 1, 1) e
        WHERE CASE WHEN isfinite(e.criado_em) THEN core.event_flush_mark(e.sequence_number, e.criado_em) END
            = pg_sequence_last_value('core.event_log_flushed'));
END
$$;
