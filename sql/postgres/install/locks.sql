-- How an upgrade gets its locks without harming the application (docs/adr/0086-a-migration-gives-way.md). The marks are those of rights.sql, and:
--   {{body}} rows from tools/embed-locks     {{holders}}, {{session}} the fragments of those names
--   {{wait}} milliseconds until it gives up     {{caller_retries}} whether it should return early     {{max_pause}} the operator's limit in ms, or NULL
-- A lock's strength says what it blocks: 0 nothing, 1 VACUUM, 2 also writes, 3 also reads.

-- name: session
-- Describes the holder of the lock l. It leaves out the query, which may hold personal data. The server may hide another role's state.
coalesce((SELECT format('session %s (%s)', a.pid, concat_ws(', ', nullif(a.application_name, ''), coalesce('role ' || a.usename, 'autovacuum'), a.state,
    'open for ' || date_trunc('second', clock_timestamp() - a.xact_start))) FROM pg_stat_activity a WHERE a.pid = l.pid), 'session ' || l.pid, 'a prepared transaction');

-- name: holders
-- Part of lock_tables: the locks of other transactions that conflict with the wanted ones.
(SELECT h.* FROM pg_locks h WHERE h.locktype = 'relation' AND h.database = this_database AND h.granted AND h.pid IS DISTINCT FROM pg_backend_pid()
    AND h.mode <> 'SIReadLock' AND strengths[array_position(tables, h.relation)]
        >= CASE h.mode WHEN 'AccessShareLock' THEN 3 WHEN 'RowShareLock' THEN 2 WHEN 'RowExclusiveLock' THEN 2 ELSE 1 END);

-- name: begin_upgrade
-- Takes the migration lock until the transaction ends. It is advisory, because the first migration has no table to lock yet.
-- The settings end the transaction of a client that has died or hangs.
DO $begin$
BEGIN
    PERFORM set_config('idle_in_transaction_session_timeout', '30s', true), set_config('lock_timeout', '5s', true);
    PERFORM set_config('transaction_timeout', '0', true) WHERE current_setting('transaction_timeout', true) IS NOT NULL;
    BEGIN
        PERFORM set_config('client_connection_check_interval', '100ms', true);
    EXCEPTION WHEN invalid_parameter_value THEN NULL; -- a server on Windows
    END;
    PERFORM pg_advisory_xact_lock({{lock}});
    PERFORM set_config('lock_timeout', '100ms', true);
EXCEPTION WHEN lock_not_available THEN
    RAISE lock_not_available USING MESSAGE = coalesce((SELECT {{session}} FROM pg_locks l JOIN pg_database d ON d.oid = l.database
        WHERE d.datname = current_database() AND l.locktype = 'advisory' AND l.granted AND (l.classid::bigint << 32 | l.objid::bigint) = {{lock}} LIMIT 1),
        'another session') || ' is migrating';
END
$begin$;

-- name: lock_tables
-- A PL/pgSQL block, under the migration lock. Takes all table locks of the pending migrations, or none. It leaves a short lock_timeout for their statements.
<<locks>>
DECLARE
    this_database CONSTANT oid := (SELECT d.oid FROM pg_database d WHERE d.datname = current_database());
    modes CONSTANT text[] := ARRAY['SHARE UPDATE EXCLUSIVE', 'EXCLUSIVE', 'ACCESS EXCLUSIVE'];
    -- A migration tool's transaction may have locks already, which this block cannot release. The application does not use the tool's history table.
    has_written CONSTANT boolean := EXISTS (SELECT FROM pg_locks l WHERE l.pid = pg_backend_pid() AND l.locktype = 'relation'
        AND l.mode NOT IN ('AccessShareLock', 'SIReadLock') AND NOT EXISTS (SELECT FROM pg_class c WHERE c.oid = l.relation
            AND (c.relkind IN ('i', 'I', 't') OR c.relname ~* 'migrations(_?history|_lock|_id_seq)?$|^(trilha|outbox)_migration$|^flyway_schema_history$')));
    give_up_at CONSTANT timestamptz := clock_timestamp() + {{wait}} * interval '1ms';
    max_pause interval := {{max_pause}}::integer * interval '1ms'; -- how long one attempt may make the application wait
    lasted interval; -- how long the open transactions took to end
    tables oid[];
    strengths integer[];
    lock_order oid[];
    target oid;
    statement text;
    awaited text[];
    obstacle text;
    seen record;
    shortest interval; -- of the deadlock_timeout that other sessions may have
    longest interval;
    pause interval := '0';
    began timestamptz;
    deadline timestamptz;
    queue_until timestamptz;
    report_at timestamptz := clock_timestamp() + interval '1s';
BEGIN
    WITH RECURSIVE wanted(oid, strength) AS (
        SELECT to_regclass('{{p}}' || w.name)::oid, w.strength FROM (VALUES
{{body}}) w(migration, name, strength)
        WHERE w.strength > 0 AND NOT EXISTS (SELECT FROM {{p}}{{n}}migration m WHERE m.name = w.migration)
        UNION SELECT i.inhrelid, w.strength FROM wanted w JOIN pg_inherits i ON i.inhparent = w.oid)
    SELECT array_agg(w.oid), array_agg(w.strength) INTO tables, strengths
    FROM (SELECT x.oid, max(x.strength) FROM wanted x WHERE x.oid IS NOT NULL GROUP BY 1) w(oid, strength)
    WHERE NOT EXISTS (SELECT FROM pg_locks l WHERE l.pid = pg_backend_pid() AND l.relation = w.oid
        AND array_position(ARRAY['ShareUpdateExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock'], l.mode) >= w.strength);
    EXIT locks WHEN tables IS NULL;
    IF max_pause <= interval '0' THEN
        RAISE EXCEPTION '--max-pause and TRILHA_MAX_PAUSE_MS take a whole number of milliseconds from 1 to 600000' USING ERRCODE = 'TL001';
    END IF;
    -- By default, stay well below the timeouts of the roles that are connected.
    SELECT coalesce(max_pause, greatest('500ms', least('3s', min((m[1] || coalesce(m[2], 'ms'))::interval) / 2))) INTO max_pause
    FROM pg_db_role_setting s, unnest(s.setconfig) c, regexp_match(c, '^(?:lock|statement|transaction)_timeout=([0-9.]+) *(ms|s|min)?$') m
    WHERE m[1]::numeric > 0 AND s.setdatabase IN (0, this_database)
        AND (s.setrole = 0 OR s.setrole IN (SELECT a.usesysid FROM pg_stat_activity a WHERE a.datid = this_database AND a.pid <> pg_backend_pid()));
    SELECT min(t.timeout), max(t.timeout) INTO shortest, longest FROM (SELECT current_setting('deadlock_timeout')::interval
        UNION ALL SELECT (m[1] || coalesce(m[2], 'ms'))::interval FROM pg_db_role_setting s, unnest(s.setconfig) c,
            regexp_match(c, '^deadlock_timeout=([0-9.]+) *(ms|s|min)?$') m WHERE s.setdatabase IN (0, this_database)) t(timeout);
    -- An enqueue begins with outbox_routing. Otherwise the busiest table is probably the one that transactions lock first.
    lock_order := ARRAY(SELECT t FROM unnest(tables) t LEFT JOIN {{holders}} l ON l.relation = t GROUP BY t
        ORDER BY bool_or(l.relation = to_regclass('{{p}}outbox_routing')) IS TRUE DESC, count(DISTINCT l.pid) DESC, t);

    <<attempts>>
    FOR attempt IN 1..CASE WHEN {{caller_retries}} THEN 12 ELSE 600 END LOOP
        EXIT WHEN attempt > 1 AND clock_timestamp() > give_up_at;
        -- Outlast the open transactions without joining a lock queue, so that a long one delays only the upgrade.
        began := clock_timestamp();
        deadline := began + pause;
        lasted := '0';
        awaited := ARRAY(SELECT l.virtualtransaction FROM {{holders}} l);
        WHILE awaited <> '{}' OR clock_timestamp() < deadline LOOP
            PERFORM pg_sleep(CASE WHEN clock_timestamp() < began + interval '200ms' THEN 0.01 ELSE 0.1 END), pg_stat_clear_snapshot();
            SELECT l.relation, l.mode = 'ShareUpdateExclusiveLock' AS vacuums, {{session}} || ' uses ' || l.relation::regclass AS text INTO seen
            FROM {{holders}} l WHERE l.virtualtransaction = ANY (awaited) ORDER BY 2, 1 LIMIT 1;
            obstacle := coalesce(seen.text, obstacle);
            IF has_written AND EXISTS (SELECT FROM pg_locks l WHERE CASE WHEN l.locktype <> 'advisory' AND l.waitstart < clock_timestamp() - interval '300ms'
                    THEN pg_backend_pid() = ANY (pg_blocking_pids(l.pid)) END) THEN
                obstacle := concat_ws(', and ', obstacle, 'others wait for locks that this transaction took earlier: commit before this migration');
                EXIT attempts;
            END IF;
            -- The deadlock detector does not see a poll. Waiting cannot help, so the error is not a transient one.
            IF EXISTS (
                    SELECT
                    FROM {{holders}} l
                    JOIN pg_locks w ON w.pid = l.pid AND w.locktype = 'advisory' AND NOT w.granted
                    WHERE pg_backend_pid() = ANY (pg_blocking_pids(w.pid))) THEN
                EXIT attempts WHEN {{caller_retries}};
                RAISE EXCEPTION '%, and waits to upgrade too: run this again when it has ended', obstacle
                    USING ERRCODE = 'TL001';
            END IF;
            IF clock_timestamp() > report_at THEN -- sending this also ends a backend whose client has died
                RAISE WARNING 'the upgrade waits: %', obstacle;
                report_at := clock_timestamp() + interval '1s';
            END IF;
            IF seen.relation IS NULL THEN awaited := '{}'; CONTINUE; END IF;
            deadline := clock_timestamp() + pause;
            lasted := clock_timestamp() - began;
            IF seen.vacuums AND NOT has_written THEN
                -- PostgreSQL cancels an autovacuum that makes a session wait for deadlock_timeout. This mode delays no read or write.
                BEGIN
                    PERFORM set_config('lock_timeout', (s.setting::bigint + 1000)::text, true) FROM pg_settings s WHERE s.name = 'deadlock_timeout';
                    EXECUTE format('LOCK TABLE ONLY %s IN SHARE UPDATE EXCLUSIVE MODE', seen.relation::regclass);
                    RAISE raise_exception; -- releases the lock
                EXCEPTION WHEN raise_exception THEN CONTINUE;
                    WHEN lock_not_available OR deadlock_detected THEN NULL;
                END;
            END IF;
            EXIT attempts WHEN clock_timestamp() > give_up_at OR ({{caller_retries}} AND lasted > max_pause + interval '500ms');
        END LOOP;

        began := clock_timestamp();
        -- Short attempts never succeed while longer transactions overlap. Later ones allow for their length, unless that is beyond the limit anyway.
        deadline := began + least(max_pause, greatest('500ms', CASE WHEN attempt > 2 AND lasted < max_pause THEN 2 * lasted END));
        BEGIN
            FOREACH target IN ARRAY lock_order LOOP
                -- LOCK TABLE on a view would take its tables too.
                SELECT CASE c.relkind WHEN 'v' THEN format('ALTER VIEW %s OWNER TO %s', target::regclass, c.relowner::regrole)
                    ELSE format('LOCK TABLE ONLY %s IN %s MODE', target::regclass, modes[strengths[array_position(tables, target)]]) END
                INTO statement FROM pg_class c WHERE c.oid = target;
                CONTINUE WHEN NOT FOUND; -- a partition was dropped
                -- Waiting while holding nothing cannot cause a deadlock. For later tables poll, which the deadlock detector does not see.
                queue_until := CASE WHEN target = lock_order[1] AND NOT has_written THEN deadline END;
                awaited := NULL;
                WHILE queue_until IS NULL LOOP
                    SELECT array_agg(l.virtualtransaction) AS transactions, bool_or(pg_backend_pid() = ANY (pg_blocking_pids(l.pid))) AS waits_for_us
                    INTO seen FROM {{holders}} l WHERE l.relation = target;
                    EXIT WHEN seen.transactions IS NULL;
                    IF seen.waits_for_us OR clock_timestamp() > deadline THEN RAISE lock_not_available; END IF;
                    awaited := coalesce(awaited, seen.transactions);
                    IF NOT awaited && seen.transactions THEN
                        -- This table has traffic of its own, which only queueing stops. A waiting session checks for a deadlock once,
                        -- after its deadlock_timeout. Leave the queue well before the next such check.
                        SELECT least(deadline, least(min(l.waitstart), clock_timestamp()) + shortest / 2) INTO queue_until FROM pg_locks l
                        WHERE l.waitstart > clock_timestamp() - 2 * longest AND l.pid IN (SELECT o.pid FROM pg_locks o
                            WHERE o.database = this_database AND o.locktype = 'relation');
                        EXIT WHEN queue_until > clock_timestamp();
                        queue_until := NULL;
                    END IF;
                    PERFORM pg_sleep(0.002);
                END LOOP;
                PERFORM set_config('lock_timeout', greatest(1, 1000 * extract(epoch FROM queue_until - clock_timestamp()))::integer::text, true);
                EXECUTE statement || CASE WHEN queue_until IS NULL AND starts_with(statement, 'LOCK') THEN ' NOWAIT' ELSE '' END;
            END LOOP;
            PERFORM set_config('lock_timeout', '100ms', true);
            EXIT locks;
        EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
            -- All locks of the attempt are released. The next begins with this table, and so learns the application's order.
            lock_order := target || array_remove(lock_order, target);
            PERFORM pg_stat_clear_snapshot();
            obstacle := coalesce((SELECT {{session}} FROM {{holders}} l WHERE l.relation = target LIMIT 1), 'another session') || ' uses ' || target::regclass;
            pause := (clock_timestamp() - began + interval '20ms') * (1 + random());
        END;
    END LOOP;
    RAISE lock_not_available USING MESSAGE = obstacle, DETAIL = 'The migration gave way to the application, which keeps working. Run it again.',
        HINT = format('If long transactions always overlap, let them wait for it: `trilha %s --max-pause %s`',
        CASE WHEN {{is_log}} THEN 'init' ELSE 'outbox install --schema {{schema}}' END, least(600000, greatest(10000, 2 * {{max_pause}})));
END locks;

-- name: lock_tables_statement
DO $locks$
{{lock_tables}}
$locks$;

-- name: describe_locks
-- For a dry run: one sentence for each kind of lock, and one for the tables that are read. Row counts are the server's estimates.
WITH used AS (SELECT w.name, max(w.strength) AS strength, bool_or(w.is_read) AS is_read, to_regclass('{{p}}' || w.name) AS oid FROM (VALUES
{{body}}) w(migration, name, strength, is_read) WHERE to_regclass('{{p}}' || w.name) IS NOT NULL GROUP BY w.name)
SELECT format('the upgrade briefly blocks %s of these tables in {{schema}}: %s', CASE t.strength WHEN 3 THEN 'reads and writes' ELSE 'writes' END,
    string_agg(t.name, ', ' ORDER BY t.name)) FROM used t WHERE t.strength > 1 GROUP BY t.strength
UNION ALL
SELECT format('meanwhile it reads at most about %s rows', coalesce(sum(r.count), 0)) || coalesce(': ' || string_agg(r.count || ' of ' || r.name, ', ' ORDER BY r.count DESC), '')
FROM (SELECT t.name, {{rows}} AS count FROM used t WHERE t.is_read) r WHERE r.count > 0 HAVING EXISTS (SELECT FROM used t WHERE t.strength > 1);

-- name: rows
-- The estimated number of rows of the table t and its partitions.
(SELECT sum(greatest(p.reltuples::bigint, pg_stat_get_live_tuples(p.oid)))::bigint FROM pg_class p
    WHERE p.relkind = 'r' AND p.oid = ANY (t.oid::oid || ARRAY(SELECT h.inhrelid FROM pg_inherits h WHERE h.inhparent = t.oid)));
