-- Makes the caller's COMMIT wait for a synchronous standby, and returns whether one is configured.
-- Call it last. It overrides settings that would skip the wait, or hide the warning of a cancelled one. A transaction that wrote nothing gets a WAL record,
-- because the rows that it found may be missing on the standby. No locks. outbox_require_standby has the same body: a database may have only one of them.
CREATE OR REPLACE FUNCTION core.require_standby() RETURNS boolean LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF current_setting('synchronous_standby_names') = '' THEN RETURN false; END IF;
    PERFORM set_config('client_min_messages', 'warning', true);
    IF current_setting('synchronous_commit') IN ('off', 'local') THEN PERFORM set_config('synchronous_commit', 'on', true); END IF;
    IF pg_current_xact_id_if_assigned() IS NULL AND NOT current_setting('transaction_read_only')::boolean THEN
        BEGIN
            IF current_setting('wal_level') = 'logical' THEN -- every replication slot would decode a message
                PERFORM lo_unlink(lo_create(0));
            ELSE
                PERFORM pg_logical_emit_message(true, 'trilha', '');
            END IF;
        EXCEPTION WHEN OTHERS THEN -- a hosted server may refuse that function
            PERFORM lo_unlink(lo_create(0));
        END;
    END IF;
    RETURN true;
END
$$;
