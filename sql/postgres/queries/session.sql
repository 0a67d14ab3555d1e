-- How a connection is greeted and how transactions begin and end.

-- name: session_greeting
-- No locks. Tells a transaction-mode pooler (another process answers than the one that greeted) and what we need of the server.
SELECT pg_catalog.pg_backend_pid(), pg_catalog.current_setting('server_encoding'),
    pg_catalog.current_setting('server_version_num')::int4,
    pg_catalog.current_setting('transaction_read_only')::bool, pg_catalog.pg_postmaster_start_time(), pg_catalog.pg_is_in_recovery();

-- name: pooler_backend
-- No locks. Which session serves this transaction.
SELECT pg_catalog.pg_backend_pid();

-- name: pooler_listen
-- No locks. In this and the next three queries PID is replaced by the pid of the session under test.
LISTEN trilha_pooler_test_PID;

-- name: pooler_notify
-- Takes the notification queue's lock while it commits.
NOTIFY trilha_pooler_test_PID;

-- name: pooler_listening
-- No locks. No row when a pooler only emulates LISTEN.
SELECT pg_catalog.pg_backend_pid() FROM pg_catalog.pg_listening_channels() AS channel
WHERE channel OPERATOR(pg_catalog.=) 'trilha_pooler_test_PID';

-- name: pooler_unlisten
-- No locks.
UNLISTEN trilha_pooler_test_PID;

-- name: session_settings
-- Direct connections only: the server notices within about 25 s that a client's machine is gone, and sends the warning
-- about a cancelled wait for a standby. No locks.
SELECT pg_catalog.set_config('client_min_messages', 'warning', false), pg_catalog.set_config('tcp_keepalives_idle', '10', false),
    pg_catalog.set_config('tcp_keepalives_interval', '5', false),
    pg_catalog.set_config('tcp_keepalives_count', '3', false),
    pg_catalog.set_config('tcp_user_timeout', '25000', false);

-- name: session_search_path
-- Direct connections in which no handler's own SQL runs. No locks. See transaction_settings.
SELECT pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', false);

-- name: session_of_relay
-- $1 lock timeout in ms; $2 true where a read-only default may mark a demoted primary, and must hold.
-- Direct connections only. No locks. What transaction_begin_write, transaction_settings and transaction_durable
-- give one transaction, for all of the session, whatever the defaults of the role or the database are. Change them and session_reset together.
SELECT pg_catalog.set_config('default_transaction_isolation', 'read committed', false),
    CASE WHEN NOT $2::bool THEN pg_catalog.set_config('default_transaction_read_only', 'off', false) END,
    pg_catalog.set_config('statement_timeout', '0', false), pg_catalog.set_config('lock_timeout', $1::int8::text, false),
    pg_catalog.set_config('plan_cache_mode', 'force_generic_plan', false),
    pg_catalog.set_config('enable_seqscan', 'off', false), pg_catalog.set_config('enable_bitmapscan', 'off', false),
    pg_catalog.set_config('enable_hashjoin', 'off', false), pg_catalog.set_config('enable_mergejoin', 'off', false),
    pg_catalog.set_config('jit', 'off', false), pg_catalog.set_config('max_parallel_workers_per_gather', '0', false),
    pg_catalog.set_config('synchronous_commit', CASE WHEN pg_catalog.current_setting('synchronous_commit') OPERATOR(pg_catalog.=) ANY ('{off,local}') THEN 'on'
        ELSE pg_catalog.current_setting('synchronous_commit') END, false);

-- name: session_reset
-- No locks. Undoes session_of_relay and core.event_log_settle(), before a store with other needs gets the session. NULL restores a default.
SELECT pg_catalog.set_config(name, NULL, false) FROM pg_catalog.unnest(ARRAY['default_transaction_isolation', 'default_transaction_read_only',
    'statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout', 'plan_cache_mode', 'enable_seqscan', 'enable_bitmapscan',
    'enable_hashjoin', 'enable_mergejoin', 'jit', 'max_parallel_workers_per_gather', 'synchronous_commit']) AS name;

-- name: transaction_begin_read
-- No locks. One snapshot for all that follows.
BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY;

-- name: transaction_begin_write
-- No locks yet. Each statement sees what was committed before it, whatever the database's default is.
BEGIN ISOLATION LEVEL READ COMMITTED, READ WRITE;

-- name: transaction_begin_write_if_allowed
-- No locks yet. Replaces transaction_begin_write where there are several hosts: its writes fail on a server that was set read-only.
BEGIN ISOLATION LEVEL READ COMMITTED;

-- name: transaction_settings
-- $1 statement timeout, $2 lock timeout, both ms; $3 plan_cache_mode. For the transaction only: behind a pooler the session
-- belongs to others too. No locks. The pins make every plan an index look-up: a plan made while the log was empty, or
-- without statistics, is otherwise a sequential scan, and stays it. They also make a needed scan of a small table look
-- so costly that the server would compile it, or start parallel workers for it.
-- The search path: what somebody made in public fits better than the server's own where that one converts its arguments
-- (varchar = text) or takes any type, and would run with our rights. Where session_search_path made it, it costs nothing.
SELECT CASE WHEN pg_catalog.current_setting('search_path') OPERATOR(pg_catalog.<>) 'pg_catalog, pg_temp'
        THEN pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true) END,
    pg_catalog.set_config('statement_timeout', $1::int8::text, true),
    pg_catalog.set_config('lock_timeout', $2::int8::text, true),
    pg_catalog.set_config('plan_cache_mode', $3::text, true),
    pg_catalog.set_config('enable_seqscan', 'off', true), pg_catalog.set_config('enable_bitmapscan', 'off', true),
    pg_catalog.set_config('enable_hashjoin', 'off', true), pg_catalog.set_config('enable_mergejoin', 'off', true),
    pg_catalog.set_config('jit', 'off', true), pg_catalog.set_config('max_parallel_workers_per_gather', '0', true);

-- name: transaction_no_sorts
-- For a page that an index gives in order. No locks. The log's end is younger than its statistics, which take it for a few rows that may as well be sorted.
SELECT pg_catalog.set_config('enable_sort', 'off', true), pg_catalog.set_config('enable_incremental_sort', 'off', true);

-- name: transaction_free_plans
-- Undoes the pins for a query that is planned anew each time with its values (events_count, events_page_filtered).
SELECT pg_catalog.set_config('enable_seqscan', 'on', true), pg_catalog.set_config('enable_bitmapscan', 'on', true),
    pg_catalog.set_config('enable_hashjoin', 'on', true), pg_catalog.set_config('enable_mergejoin', 'on', true),
    pg_catalog.set_config('max_parallel_workers_per_gather', NULL, true);

-- name: transaction_durable
-- $1: false only for the unsafe mode. A role's or database's settings must not weaken an acknowledgement, nor hide the warning about
-- a cancelled wait for a standby.
SELECT pg_catalog.set_config('synchronous_commit', CASE WHEN NOT $1::bool THEN 'off'
    WHEN pg_catalog.current_setting('synchronous_commit') OPERATOR(pg_catalog.=) ANY ('{off,local}') THEN 'on'
    ELSE pg_catalog.current_setting('synchronous_commit') END, true), pg_catalog.set_config('client_min_messages', 'warning', true);

-- name: transaction_durable_again
-- No locks. transaction_durable before the commit of a transaction in which the application's SQL has run. The first column is true
-- if it could have written and did not.
SELECT pg_catalog.pg_current_xact_id_if_assigned() IS NULL AND NOT pg_catalog.current_setting('transaction_read_only')::pg_catalog.bool,
    pg_catalog.set_config('client_min_messages', 'warning', true),
    pg_catalog.set_config('synchronous_commit', CASE WHEN pg_catalog.current_setting('synchronous_commit') OPERATOR(pg_catalog.=) ANY ('{off,local}') THEN 'on'
        ELSE pg_catalog.current_setting('synchronous_commit') END, true);

-- name: transaction_local_flush
-- No locks. The commit waits for this server's disk and for no standby.
SELECT pg_catalog.set_config('synchronous_commit', 'local', true);

-- name: transaction_skips_standby
-- No locks. True if there is a synchronous standby and this transaction's commit will not wait for it, because it wrote nothing.
SELECT pg_catalog.pg_current_xact_id_if_assigned() IS NULL AND pg_catalog.current_setting('synchronous_standby_names') OPERATOR(pg_catalog.<>) ''
    AND NOT pg_catalog.pg_is_in_recovery();

-- name: wal_record
-- No row locks. The least that a transaction can write. Its commit then waits for all WAL before it.
-- Every duty may set its schema's sequence. Only a role without a duty, or an installation that has not created the
-- sequence yet, needs the empty large object.
DO $$
BEGIN
    PERFORM pg_catalog.setval(c.oid, 0)
    FROM pg_catalog.pg_class c
    WHERE c.relname OPERATOR(pg_catalog.=) ANY ('{event_log_wal_record,outbox_wal_record}')
        AND CASE WHEN c.relkind OPERATOR(pg_catalog.=) 'S' THEN pg_catalog.has_sequence_privilege(c.oid, 'UPDATE') END
    LIMIT 1;
    IF NOT FOUND THEN PERFORM pg_catalog.lo_unlink(pg_catalog.lo_create(0)); END IF;
END
$$;

-- name: server_timeline
-- No locks. On a primary: the cluster, and the timeline that it writes. Any WAL position gives a file name of that timeline.
SELECT s.system_identifier, pg_catalog.concat('x', pg_catalog.left(pg_catalog.pg_walfile_name('0/1'), 8))::pg_catalog.bit(32)::pg_catalog.int8
FROM pg_catalog.pg_control_system() s;

-- name: server_timeline_fallback
-- No locks. The same from the control file. Until the first checkpoint after a promotion, only the end of recovery has the new timeline.
SELECT s.system_identifier, greatest(c.timeline_id, r.min_recovery_end_timeline)::pg_catalog.int8
FROM pg_catalog.pg_control_system() s, pg_catalog.pg_control_checkpoint() c, pg_catalog.pg_control_recovery() r;

-- name: transaction_encoding
-- $1: what a caller's connection speaks from here on, within its transaction. No locks.
SELECT pg_catalog.set_config('client_encoding', $1, true);

-- name: transaction_commit
-- Releases every lock.
COMMIT;

-- name: transaction_rollback
-- Releases every lock.
ROLLBACK;

-- name: listen_mark
-- The session's own until it ends: by it publishers see that somebody listens (query notify). False: a publisher was looking at
-- that moment.
SELECT pg_catalog.pg_try_advisory_lock_shared(1953655148, 1);

-- name: listen
-- No locks; never through a pooler in transaction mode.
LISTEN trilha_event_log;

-- name: notify
-- $1: the largest sequence stored. A hint, sent after the commit and never from a producer's transaction. Tells whether somebody
-- listens; where nobody bears the mark nothing is sent, and the transaction takes no number and no lock of the cluster's.
-- $2: when that event was stored; NULL if it may not be on disk.
SELECT CASE WHEN pg_catalog.pg_try_advisory_lock(1953655148, 1) AND pg_catalog.pg_advisory_unlock(1953655148, 1) THEN false
    ELSE pg_catalog.num_nulls(core.event_log_note_flushed($1::int8, $2::timestamptz), pg_catalog.pg_notify('trilha_event_log', $1::int8::text)) IS NOT NULL END;
