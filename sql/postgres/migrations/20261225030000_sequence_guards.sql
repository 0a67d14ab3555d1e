-- Logical replication and data-only restores copy rows but not sequences. A sequence that is behind its table is moved forward before it is used.

-- Moves the sequence of a table's column past the column's largest value, unless p_move is false. Returns whether it was behind. The table is read before
-- the sequence, so a concurrent insert cannot make it look behind. Index: the column's unique index, its right end.
CREATE FUNCTION core.sequence_advance(p_table regclass, p_column text, p_move boolean) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    counter regclass := pg_get_serial_sequence(p_table::text, p_column);
    largest bigint;
BEGIN
    EXECUTE format('SELECT max(%I) FROM %s', p_column, p_table) INTO largest;
    IF counter IS NULL OR (largest > coalesce(pg_sequence_last_value(counter), 0)) IS NOT TRUE THEN RETURN false; END IF;
    IF p_move THEN PERFORM setval(counter, largest); END IF;
    RETURN true;
END
$$;

-- The trigger's argument is the column.
CREATE FUNCTION core.sequence_guard() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM core.sequence_advance(TG_RELID, TG_ARGV[0], true);
    RETURN NULL;
END
$$;
CREATE TRIGGER audit_log_sequence BEFORE INSERT ON core.audit_log FOR EACH STATEMENT EXECUTE FUNCTION core.sequence_guard('id');
CREATE TRIGGER dead_letter_queue_sequence BEFORE INSERT ON core.dead_letter_queue FOR EACH STATEMENT EXECUTE FUNCTION core.sequence_guard('id');
CREATE TRIGGER event_type_version_sequence BEFORE INSERT ON core.event_type_version FOR EACH STATEMENT EXECUTE FUNCTION core.sequence_guard('seq');
CREATE TRIGGER reprocess_request_sequence BEFORE INSERT ON core.reprocess_request FOR EACH STATEMENT EXECUTE FUNCTION core.sequence_guard('id');

-- Takes the append lock and limits how long an idle transaction may hold it. It runs for every insert, so it has no SET search_path and qualifies every name.
--
-- It also keeps an event from being numbered below the end of the log, where no cursor would find it. Reading the log's end costs too much for every insert,
-- and a sequence only falls behind on another server, so it is read once for each session. The setting trilha.log_sequence_checked records that.
CREATE OR REPLACE FUNCTION core.take_event_log_turn() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER AS $$
DECLARE
    quiet  pg_catalog.text;
    unused pg_catalog.text;
BEGIN
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    IF pg_catalog.current_setting('idle_in_transaction_session_timeout') OPERATOR(pg_catalog.=) '30s'
        AND pg_catalog.current_setting('trilha.log_sequence_checked', true) OPERATOR(pg_catalog.=) 'on' THEN
        RETURN NULL;
    END IF;
    quiet := pg_catalog.current_setting('idle_in_transaction_session_timeout');
    IF quiet OPERATOR(pg_catalog.=) '0' OR quiet::pg_catalog.interval OPERATOR(pg_catalog.>) pg_catalog.make_interval(secs => 30) THEN
        unused := pg_catalog.set_config('idle_in_transaction_session_timeout', '30s', true);
    END IF;
    IF (pg_catalog.current_setting('trilha.log_sequence_checked', true) OPERATOR(pg_catalog.=) 'on') IS NOT TRUE THEN
        PERFORM core.sequence_advance(TG_RELID, 'sequence_number', true), pg_catalog.set_config('trilha.log_sequence_checked', 'on', false);
    END IF;
    RETURN NULL;
END
$$;
