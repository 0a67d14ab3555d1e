-- Applies the settings that an appending transaction relies on; with `stay`, for the whole session. Plans are pinned: with the statistics of an empty
-- log the planner prefers a full scan.
-- An append waits for a synchronous standby whatever the role's settings are: synchronous_commit = local is raised like off, no
-- statement_timeout ends the wait in a session's later calls, and the warning about a cancelled wait reaches the client.
-- The append procedures call this before a session's first insert, which is where a partition can still be attached.
CREATE OR REPLACE FUNCTION core.event_log_settle(lock_timeout_ms bigint, durable boolean, stay boolean) RETURNS void
    LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', NOT stay),
            pg_catalog.set_config('lock_timeout', lock_timeout_ms::text, NOT stay),
            pg_catalog.set_config('plan_cache_mode', 'force_generic_plan', NOT stay), -- planned once a session
            pg_catalog.set_config('enable_seqscan', 'off', NOT stay),
            pg_catalog.set_config('enable_bitmapscan', 'off', NOT stay),
            pg_catalog.set_config('enable_hashjoin', 'off', NOT stay),
            pg_catalog.set_config('enable_mergejoin', 'off', NOT stay),
            pg_catalog.set_config('jit', 'off', NOT stay),
            pg_catalog.set_config('client_min_messages', 'warning', NOT stay),
            pg_catalog.set_config('synchronous_commit', CASE WHEN NOT durable THEN 'off'
                WHEN pg_catalog.current_setting('synchronous_commit') IN ('off', 'local') THEN 'on'
                ELSE pg_catalog.current_setting('synchronous_commit') END, NOT stay);
    IF stay THEN
        PERFORM pg_catalog.set_config('default_transaction_isolation', 'read committed', false),
                pg_catalog.set_config('statement_timeout', '0', false),
                pg_catalog.set_config('idle_in_transaction_session_timeout', '30s', false); -- the trigger need not
    END IF;
    IF pg_catalog.current_setting('trilha.log_checked', true) IS NULL OR pg_catalog.current_setting('trilha.log_checked', true) = '' THEN
        PERFORM core.identity_notice(false);
    END IF;
END
$$;
