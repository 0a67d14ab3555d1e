-- Takes the append lock and limits how long an idle transaction may hold it. It runs for every insert, so it has no SET search_path and qualifies every name.
--
-- It also keeps an event from getting a number that was given out before. The identity and the log's end cost too much to read for every insert. They change
-- only with the server, the database or the tables, so each session reads them once, and keeps the table's id in trilha.log_checked. A rollback undoes that
-- setting along with the record of a jump. A subscription's worker has no client query: it copies numbers and gives none out.
CREATE OR REPLACE FUNCTION core.take_event_log_turn() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER AS $$
DECLARE
    quiet  pg_catalog.text;
    unused pg_catalog.text;
BEGIN
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    IF pg_catalog.current_setting('idle_in_transaction_session_timeout') OPERATOR(pg_catalog.=) '30s'
        AND pg_catalog.current_setting('trilha.log_checked', true) OPERATOR(pg_catalog.=) 'core.restore_step'::pg_catalog.regclass::pg_catalog.oid::pg_catalog.text THEN
        RETURN NULL;
    END IF;
    quiet := pg_catalog.current_setting('idle_in_transaction_session_timeout');
    IF quiet OPERATOR(pg_catalog.=) '0' OR quiet::pg_catalog.interval OPERATOR(pg_catalog.>) pg_catalog.make_interval(secs => 30) THEN
        unused := pg_catalog.set_config('idle_in_transaction_session_timeout', '30s', true);
    END IF;
    IF (pg_catalog.current_setting('trilha.log_checked', true) OPERATOR(pg_catalog.=) 'core.restore_step'::pg_catalog.regclass::pg_catalog.oid::pg_catalog.text)
        IS NOT TRUE THEN
        IF pg_catalog.current_setting('session_replication_role') OPERATOR(pg_catalog.<>) 'replica' OR pg_catalog.current_query() IS NOT NULL THEN
            PERFORM core.identity_notice(true);
        END IF;
        PERFORM core.sequence_advance(TG_RELID, 'sequence_number', true),
            pg_catalog.set_config('trilha.log_checked', 'core.restore_step'::pg_catalog.regclass::pg_catalog.oid::pg_catalog.text, false);
    END IF;
    RETURN NULL;
END
$$;
