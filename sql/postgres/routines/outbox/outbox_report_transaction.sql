-- Reports the caller's transaction in an INFO notice, for a client that cannot read a further result set.
-- The notice has SQLSTATE TL900 and five words: the transaction's id, the server's start time, the backend's process id, whether a synchronous standby
-- is configured, and whether the caller may lease its lanes with outbox_try_lease (each t or f).
-- The server sends INFO at once, whatever client_min_messages says. No locks.
CREATE OR REPLACE PROCEDURE {{p}}outbox_report_transaction() LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RAISE INFO SQLSTATE 'TL900' USING MESSAGE = concat_ws(' ', pg_current_xact_id(), extract(epoch FROM pg_postmaster_start_time()), pg_backend_pid(),
        current_setting('synchronous_standby_names') <> '',
        has_function_privilege('{{p}}outbox_try_lease(text, uuid, text, bigint)'::regprocedure, 'EXECUTE')
            AND has_function_privilege('{{p}}outbox_lease_new_lane(text, uuid, text, bigint)'::regprocedure, 'EXECUTE'));
END
$$;
