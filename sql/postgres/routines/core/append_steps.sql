-- What the appends share: the append lock, the WAL flush and the guards.

-- Whether the log lacks this event and has given its aggregate sequence to another event of the same origin. No locks.
CREATE OR REPLACE FUNCTION core.aggregate_sequence_taken(p_event uuid, p_origin text, p_tenant text, p_type text,
    p_key text, p_sequence bigint) RETURNS boolean
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET plan_cache_mode = force_generic_plan SET jit = off AS $$
BEGIN
    -- OFFSET 0 keeps the planner from choosing the index on origem.
    RETURN (EXISTS (
        SELECT FROM (
            SELECT e.origem, e.tenant_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence
            FROM core.event_log e
            WHERE hashtextextended(e.tenant_id || e.aggregate_key, e.aggregate_sequence) =
                    hashtextextended(p_tenant || p_key, p_sequence)
                AND e.aggregate_sequence IS NOT NULL OFFSET 0) c
        WHERE (c.origem, c.tenant_id, c.aggregate_type, c.aggregate_key, c.aggregate_sequence) =
            (p_origin, p_tenant, p_type, p_key, p_sequence))
            OR EXISTS (
                SELECT FROM core.archived_event a
                WHERE a.aggregate_hash = core.archive_aggregate_hash(p_origin, p_tenant, p_type, p_key, p_sequence)))
        AND NOT EXISTS (SELECT FROM core.event_position_of(p_event) e);
END
$$;

-- Call it in the effect's transaction. Records the event as finished and resolves its dead letter. It locks the lease's
-- row FOR KEY SHARE and the event's own row, so concurrent handlers never wait for each other. p_after_sequence: an
-- event that must be finished already; 0: none. False: roll back.
CREATE OR REPLACE FUNCTION core.event_finish(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_tipo text,
    p_sequence bigint, p_event_id uuid, p_fences bigint, p_after_tipo text, p_after_sequence bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
BEGIN
    PERFORM 1
    FROM core.consumer_lease l
    WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token
    FOR KEY SHARE;
    IF NOT FOUND OR NOT core.lease_is_continuous(p_colonia, p_token, p_writes, p_event_id, ARRAY[p_sequence]) THEN
        RETURN false;
    END IF;
    IF p_after_sequence > 0
        AND NOT EXISTS (
            SELECT FROM core.consumer_progress p
            WHERE p.colonia = p_colonia
                AND p.tipo = p_after_tipo
                AND p.sequence_number = p_after_sequence
                AND p.finished)
        AND NOT EXISTS (
            SELECT FROM core.cursor_anchor a
            WHERE a.colonia = p_colonia AND a.tipo = p_after_tipo AND a.last_sequence >= p_after_sequence) THEN
        RETURN false;
    END IF;
    INSERT INTO core.consumer_progress AS p (colonia, tipo, sequence_number, event_id, finished)
    VALUES (p_colonia, p_tipo, p_sequence, p_event_id, true)
    ON CONFLICT (colonia, tipo, sequence_number) DO UPDATE
    SET finished = true
    WHERE NOT p.finished AND p.fences <= p_fences;
    -- The cursor is read after the insert, which waits for a checkpoint that is deleting the row.
    IF NOT FOUND
        OR EXISTS (
            SELECT FROM core.cursor_anchor a
            WHERE a.colonia = p_colonia AND a.tipo = p_tipo AND a.last_sequence >= p_sequence) THEN
        RETURN false;
    END IF;
    IF EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.event_id = p_event_id AND d.colonia = p_colonia) THEN
        PERFORM core.dead_letter_resolve(p_event_id, p_colonia);
    END IF;
    RETURN true;
END
$$;

-- The value of core.event_log_flushed that stands for one stored event. It has 56 bits, so that monitoring never sees a
-- sequence near its limit.
CREATE OR REPLACE FUNCTION core.event_flush_mark(p_sequence bigint, p_stored_at timestamptz) RETURNS bigint
    LANGUAGE sql STABLE AS $$
    SELECT pg_catalog.hashint8extended(p_sequence, (extract(epoch FROM p_stored_at) * 1000000)::int8) &
        72057594037927935
$$;

-- After the commit that gave the turn back: whoever commits next here returns with that commit on disk, whatever the
-- role's or the database's setting says. A transaction that wrote nothing would not wait, so this sets a sequence.
-- The caller's statement ends this transaction.
CREATE OR REPLACE FUNCTION core.event_log_flush() RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    unused text;
BEGIN
    IF current_setting('synchronous_commit') = 'off' THEN
        unused := set_config('synchronous_commit', 'on', true);
    END IF;
    unused := setval('core.event_log_wal_record', 0);
END
$$;

-- Whether a publisher has recorded that the last event in the caller's snapshot is on disk. Then all events before it
-- are too. No row locks.
-- Index: event_log_pkey, its right end.
CREATE OR REPLACE FUNCTION core.event_log_is_flushed() RETURNS boolean
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN EXISTS (SELECT FROM core.newest_event() n CROSS JOIN LATERAL core.events_after(n.sequence_number - 1, 1) e
        WHERE CASE WHEN isfinite(e.criado_em) THEN core.event_flush_mark(e.sequence_number, e.criado_em) END
            = pg_sequence_last_value('core.event_log_flushed'));
END
$$;

-- Records that an acknowledged event is on disk, so that consumers need not check the WAL. The caller's transaction
-- then waits for no flush:
-- losing the mark only costs that check. No row locks.
CREATE OR REPLACE FUNCTION core.event_log_note_flushed(p_sequence bigint, p_stored_at timestamptz) RETURNS bigint
    LANGUAGE plpgsql STRICT SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF current_setting('transaction_read_only') = 'on' THEN RETURN NULL; END IF;
    PERFORM set_config('synchronous_commit', 'off', true);
    RETURN setval('core.event_log_flushed', core.event_flush_mark(p_sequence, p_stored_at));
END
$$;

-- Applies the settings that an appending transaction relies on; with `stay`, for the whole session. Plans are pinned:
-- with the statistics of an empty log the planner prefers a full scan.
-- An append waits for a synchronous standby whatever the role's settings are: synchronous_commit = local is raised like
-- off, no statement_timeout ends the wait in a session's later calls, and the warning about a cancelled wait reaches
-- the client. The append procedures call this before a session's first insert, which is where a partition can still be
-- attached.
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
    IF pg_catalog.current_setting('trilha.log_checked', true) IS NULL
        OR pg_catalog.current_setting('trilha.log_checked', true) = '' THEN
        PERFORM core.identity_notice(false);
    END IF;
END
$$;

-- Records each new event's id in core.event_key, and refuses a repeated one.
-- An AFTER trigger, so that a row which ON CONFLICT skips leaves no key. An event that returns from the archive has its
-- key already. It runs for every event, so it has no SET search_path and qualifies every name.
-- A subscription that copies core.event_key brings each key itself.
CREATE OR REPLACE FUNCTION core.keep_event_key() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
BEGIN
    IF pg_catalog.current_setting('session_replication_role') OPERATOR(pg_catalog.=) 'replica' THEN
        PERFORM FROM pg_catalog.pg_subscription_rel s
        WHERE s.srrelid OPERATOR(pg_catalog.=) 'core.event_key'::pg_catalog.regclass::pg_catalog.oid;
        IF FOUND THEN RETURN NULL; END IF;
    END IF;
    INSERT INTO core.event_key
    VALUES (NEW.event_id, NEW.sequence_number)
    ON CONFLICT DO NOTHING;
    IF FOUND THEN RETURN NULL; END IF;
    PERFORM FROM core.event_key k
    WHERE k.event_id OPERATOR(pg_catalog.=) NEW.event_id
        AND k.sequence_number OPERATOR(pg_catalog.=) NEW.sequence_number;
    IF FOUND THEN RETURN NULL; END IF;
    RAISE EXCEPTION 'duplicate key value violates unique constraint "event_log_event_id_key"'
        USING ERRCODE = 'unique_violation',
            DETAIL = pg_catalog.format('Key (event_id)=(%s) already exists.', NEW.event_id), SCHEMA = 'core',
            TABLE = 'event_log', CONSTRAINT = 'event_log_event_id_key';
END
$$;

-- Whether an outbox has ever relayed to this log. No locks.
CREATE OR REPLACE FUNCTION core.log_has_relayed() RETURNS boolean
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT EXISTS (SELECT FROM core.outbox_progress)
$$;

-- Deletes up to p_limit rows that last advanced longer ago than p_age_ms, and returns their number. The newest row
-- stays, as evidence that an outbox has relayed to this log. Skips the rows that a worker has locked.
-- Index: outbox_progress_relayed_idx.
CREATE OR REPLACE FUNCTION core.outbox_progress_expire(p_age_ms bigint, p_limit bigint) RETURNS bigint
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET jit = off AS $$
DECLARE
    before CONSTANT date := ((clock_timestamp() - p_age_ms * interval '1 millisecond') AT TIME ZONE 'UTC')::date;
    deleted bigint;
BEGIN
    DELETE FROM core.outbox_progress p
    WHERE p.aggregate_hash = ANY (ARRAY(
        SELECT o.aggregate_hash
        FROM core.outbox_progress o
        WHERE o.relayed_on < before
            AND o.aggregate_hash <> (
                SELECT n.aggregate_hash
                FROM core.outbox_progress n
                ORDER BY n.relayed_on DESC
                LIMIT 1)
        ORDER BY o.relayed_on
        LIMIT p_limit
        FOR UPDATE SKIP LOCKED));
    GET DIAGNOSTICS deleted = ROW_COUNT;
    RETURN deleted;
END
$$;

-- Whether this outbox gave the event's aggregate sequence to another event, which is in the log. Otherwise records how
-- far the outbox has got.
-- Locks the aggregate's row of core.outbox_progress.
CREATE OR REPLACE FUNCTION core.outbox_sequence_reused(p_outbox bigint, p_event uuid, p_origin text, p_tenant text,
    p_type text, p_key text, p_sequence bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO core.outbox_progress AS p
    VALUES (hashtextextended(p_key, hashtextextended(p_type, hashtextextended(p_tenant, p_outbox))), p_sequence,
        p_event)
    ON CONFLICT (aggregate_hash) DO UPDATE
    SET aggregate_sequence = p_sequence, event_id = p_event, relayed_on = greatest(p.relayed_on, excluded.relayed_on)
    WHERE p.aggregate_sequence < p_sequence OR p.event_id = p_event;
    IF FOUND THEN RETURN false; END IF;
    RETURN (core.archive_horizon() > 0 AND NOT EXISTS (SELECT FROM core.event_position_of(p_event)))
        OR core.aggregate_sequence_taken(p_event, p_origin, p_tenant, p_type, p_key, p_sequence);
END
$$;

-- Trigger that keeps a table append-only.
-- The only DELETE that passes is that of core.archive_remove().
CREATE OR REPLACE FUNCTION core.refuse_change() RETURNS trigger
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF TG_OP = 'DELETE'
        AND TG_TABLE_NAME IN ('event_log', 'event_key')
        AND has_table_privilege('core.archive_part', 'UPDATE') THEN
        IF EXISTS (SELECT FROM core.archive_part p WHERE p.removing_xid = pg_current_xact_id()) THEN
            RETURN NULL;
        END IF;
    END IF;
    RAISE EXCEPTION '%.% is append-only: % is refused', TG_TABLE_SCHEMA, TG_TABLE_NAME, TG_OP
        USING ERRCODE = 'insufficient_privilege';
END
$$;

-- Takes the append lock and limits how long an idle transaction may hold it. It runs for every insert, so it has no SET
-- search_path and qualifies every name.
--
-- It also keeps an event from getting a number that was given out before. The identity and the log's end cost too much
-- to read for every insert. They change only with the server, the database or the tables, so each session reads them
-- once, and keeps the table's id in trilha.log_checked. A rollback undoes that setting along with the record of a jump.
-- A subscription's worker has no client query: it copies numbers and gives none out.
CREATE OR REPLACE FUNCTION core.take_event_log_turn() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER AS $$
DECLARE
    quiet  pg_catalog.text;
    unused pg_catalog.text;
BEGIN
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    IF pg_catalog.current_setting('idle_in_transaction_session_timeout') OPERATOR(pg_catalog.=) '30s'
        AND pg_catalog.current_setting('trilha.log_checked', true) OPERATOR(pg_catalog.=)
            'core.restore_step'::pg_catalog.regclass::pg_catalog.oid::pg_catalog.text THEN
        RETURN NULL;
    END IF;
    quiet := pg_catalog.current_setting('idle_in_transaction_session_timeout');
    IF quiet OPERATOR(pg_catalog.=) '0'
        OR quiet::pg_catalog.interval OPERATOR(pg_catalog.>) pg_catalog.make_interval(secs => 30) THEN
        unused := pg_catalog.set_config('idle_in_transaction_session_timeout', '30s', true);
    END IF;
    IF (pg_catalog.current_setting('trilha.log_checked', true) OPERATOR(pg_catalog.=)
        'core.restore_step'::pg_catalog.regclass::pg_catalog.oid::pg_catalog.text) IS NOT TRUE THEN
        IF pg_catalog.current_setting('session_replication_role') OPERATOR(pg_catalog.<>) 'replica'
            OR pg_catalog.current_query() IS NOT NULL THEN
            PERFORM core.identity_notice(true);
        END IF;
        PERFORM core.sequence_advance(TG_RELID, 'sequence_number', true),
            pg_catalog.set_config('trilha.log_checked',
                'core.restore_step'::pg_catalog.regclass::pg_catalog.oid::pg_catalog.text, false);
    END IF;
    RETURN NULL;
END
$$;
