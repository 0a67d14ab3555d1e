-- When the database's identity changes, the log's numbers jump before the next event is stored.

-- What changes when the data is served by another cluster, timeline or database, or was reloaded from a dump. A hosted server may refuse any of the control
-- and WAL functions, in any way: the part is then left out.
CREATE OR REPLACE FUNCTION core.restore_identity() RETURNS text LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    cluster text;
    timeline bigint;
BEGIN
    BEGIN
        cluster := (pg_control_system()).system_identifier;
    EXCEPTION WHEN OTHERS THEN NULL;
    END;
    BEGIN
        timeline := ('x' || left(pg_walfile_name('0/1'), 8))::bit(32)::bigint; -- any position is named with the current timeline
    EXCEPTION WHEN OTHERS THEN
        -- From a promotion until its first checkpoint, only the recovery record has the new timeline. That checkpoint clears it, so it is read first.
        BEGIN
            timeline := nullif((pg_control_recovery()).min_recovery_end_timeline, 0);
        EXCEPTION WHEN OTHERS THEN NULL;
        END;
        BEGIN
            timeline := greatest(timeline, (pg_control_checkpoint()).timeline_id);
        EXCEPTION WHEN OTHERS THEN NULL;
        END;
    END;
    RETURN concat_ws(', ', 'system ' || cluster, 'timeline ' || timeline,
        'database ' || (SELECT d.oid FROM pg_database d WHERE d.datname = current_database()), 'table ' || 'core.restore_step'::regclass::oid);
END
$$;

-- The names of the parts that both identities have, with different values; 'all' if they share no part. NULL: they are the same.
CREATE FUNCTION core.identity_difference(p_one text, p_other text) RETURNS text LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN count(*) = 0 AND p_one <> p_other THEN 'all' ELSE string_agg(split_part(a, ' ', 1), ', ') FILTER (WHERE a <> b) END
    FROM unnest(string_to_array(p_one, ', ')) a, unnest(string_to_array(p_other, ', ')) b
    WHERE split_part(a, ' ', 1) = split_part(b, ' ', 1)
$$;

-- Where numbers continue after a jump: at the time in microseconds, which no counter overtakes. If p_highest is ahead of the clock, or the clock is beyond
-- what a JSON number holds, only a fixed distance is left.
CREATE FUNCTION core.jump_target(p_highest bigint) RETURNS bigint LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN c.us > p_highest AND c.us < 9000000000000000 THEN c.us ELSE p_highest + 1000000000 END
    FROM (SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint) c (us)
$$;

-- The identities that writers found, insert-only. A row commits with the first write under its identity.
CREATE TABLE core.identity_change (
    id            uuid        NOT NULL DEFAULT gen_random_uuid(),
    generation    bigint      NOT NULL, -- the largest plus one; concurrent sessions may insert the same
    after_step    bigint      NOT NULL, -- the last row of core.restore_step at that moment
    at            timestamptz NOT NULL DEFAULT clock_timestamp(),
    previous      text        NOT NULL,
    identity      text        NOT NULL,
    next_sequence bigint,               -- where numbers jumped to; NULL: no jump was needed
    newest_at     timestamptz,          -- the last write under the previous identity; NULL: the identity is the same, and more of its parts can be read
    provisional   boolean     NOT NULL DEFAULT false, -- the jump stayed within the partitions that existed
    CONSTRAINT identity_change_pkey PRIMARY KEY (id)
);

-- The last recorded identity.
CREATE FUNCTION core.identity_known() RETURNS text LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT k.identity FROM (SELECT s.id, 0::bigint AS generation, s.identity FROM core.restore_step s WHERE s.action IN ('installed', 'started', 'finished', 'acknowledged')
        UNION ALL SELECT c.after_step, c.generation, c.identity FROM core.identity_change c) k ORDER BY k.id DESC, k.generation DESC LIMIT 1
$$;

-- NULL: the log is empty. Index: the right end of the primary keys.
CREATE FUNCTION core.newest_write() RETURNS timestamptz LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT e.criado_em FROM core.event_position e ORDER BY e.sequence_number DESC LIMIT 1
$$;

-- The identity of the installation may lack parts that can be read now. Left to the first write, they would be lost with it.
INSERT INTO core.identity_change (generation, after_step, previous, identity)
SELECT 1, (SELECT pg_catalog.max(s.id) FROM core.restore_step s), k.known, i.present
FROM core.identity_known() k (known), core.restore_identity() i (present)
WHERE k.known <> i.present AND core.identity_difference(k.known, i.present) IS NULL AND pg_catalog.length(i.present) > pg_catalog.length(k.known);

-- The change that nobody has answered with `restore finish` or `restore acknowledge`: the identity before it, and the last write under that identity. No row:
-- there is none. It need not have been noticed by a writer yet.
CREATE FUNCTION core.identity_unanswered(p_current text) RETURNS TABLE (previous text, newest_at timestamptz)
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    answer record;
BEGIN
    SELECT s.id, s.identity INTO answer FROM core.restore_step s WHERE s.action IN ('installed', 'finished', 'acknowledged') ORDER BY s.id DESC LIMIT 1;
    RETURN QUERY SELECT c.previous, c.newest_at FROM core.identity_change c WHERE c.after_step >= answer.id AND c.newest_at IS NOT NULL
        ORDER BY c.generation, c.at LIMIT 1;
    IF FOUND THEN RETURN; END IF;
    previous := CASE WHEN core.identity_difference(answer.identity, p_current) IS NOT NULL THEN answer.identity ELSE core.identity_known() END;
    IF core.identity_difference(previous, p_current) IS NULL THEN RETURN; END IF;
    newest_at := coalesce(core.newest_write(), (SELECT max(s.at) FROM core.restore_step s));
    RETURN NEXT;
END
$$;

-- Moves the sequence so that the next event gets p_next, and makes room for it in a partitioned log. The caller holds the append lock.
CREATE FUNCTION core.event_log_jump(p_next bigint) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF core.partition_layout() <> 'plain' THEN
        PERFORM core.partition_cover(p_next);
        -- This makes the setval transactional. Otherwise a rollback would take the partitions away and leave the sequence beyond the last one.
        ALTER SEQUENCE core.event_log_sequence_number_seq RESTART;
    END IF;
    PERFORM setval('core.event_log_sequence_number_seq', p_next - 1);
END
$$;

-- Jumps and records it, if the identity is not the last recorded one. Takes the append lock only then.
--
-- PostgreSQL attaches no partition to a table that a statement is inserting into. With p_in_insert, a partitioned log therefore jumps half-way into its last
-- partition, and to the clock at the next call without it.
CREATE FUNCTION core.identity_notice(p_in_insert boolean) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    present CONSTANT text := core.restore_identity();
    known text;
    difference text;
    number bigint;
    change core.identity_change;
BEGIN
    FOR locked IN 0..1 LOOP
        known := core.identity_known();
        difference := core.identity_difference(known, present);
        SELECT c.* INTO change FROM core.identity_change c ORDER BY c.generation DESC LIMIT 1;
        change.provisional := change.provisional AND NOT p_in_insert
            AND NOT EXISTS (SELECT FROM core.restore_step s WHERE s.id > change.after_step AND s.action IN ('started', 'acknowledged'));
        IF (difference IS NOT NULL OR change.provisional OR NOT string_to_array(known, ', ') @> string_to_array(present, ', ')) IS NOT TRUE THEN RETURN; END IF;
        EXIT WHEN locked = 1;
        IF NOT p_in_insert AND core.partition_layout() <> 'plain' THEN LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE; END IF;
        LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    END LOOP;
    change.next_sequence := NULL;
    change.newest_at := CASE WHEN difference IS NOT NULL THEN coalesce(core.newest_write(), (SELECT max(s.at) FROM core.restore_step s)) END;
    -- A copy of an empty template is a new log, and starts at 1.
    IF change.provisional OR difference <> 'database' OR (difference IS NOT NULL AND core.newest_write() IS NOT NULL) THEN
        PERFORM core.sequence_advance('core.event_log', 'sequence_number', true);
        number := core.partition_last_number();
        IF p_in_insert THEN
            SELECT greatest(number, p.first_sequence) / 2 + p.end_sequence / 2 INTO change.next_sequence FROM core.event_log_partition p
            ORDER BY p.first_sequence DESC LIMIT 1;
        END IF;
        change.provisional := change.next_sequence IS NOT NULL;
        change.next_sequence := coalesce(change.next_sequence, core.jump_target(number));
        IF p_in_insert THEN
            PERFORM setval('core.event_log_sequence_number_seq', greatest(change.next_sequence - 1, number));
        ELSE
            PERFORM core.event_log_jump(change.next_sequence);
        END IF;
    END IF;
    INSERT INTO core.identity_change (generation, after_step, previous, identity, next_sequence, newest_at, provisional)
    SELECT coalesce(change.generation, 0) + 1, max(s.id), known, present, change.next_sequence, change.newest_at, coalesce(change.provisional, false)
    FROM core.restore_step s;
END
$$;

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

-- The same columns as an outbox's outbox_restore_state(). recorded_identity equals current_identity unless a change is unanswered. No locks. Reads two small
-- tables and the right end of a few indexes.
CREATE OR REPLACE FUNCTION core.restore_state() RETURNS TABLE (started_at timestamptz, started_by text, newest_at timestamptz, recorded_identity text,
        current_identity text, next_sequence bigint, sequences_behind bigint, grants bigint, highest_reported bigint)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    SELECT o.at, o.user_name, coalesce(o.newest_at, u.newest_at), coalesce(u.previous, i.present), i.present,
        greatest((SELECT max(s.next_sequence) FROM core.restore_step s), (SELECT max(c.next_sequence) FROM core.identity_change c)),
        core.restore_sequences(false), 0::bigint, NULL::bigint
    FROM core.restore_identity() i (present) LEFT JOIN LATERAL core.identity_unanswered(i.present) u ON true
    LEFT JOIN core.restore_step o ON o.action = 'started' AND o.id = (SELECT max(x.id) FROM core.restore_step x WHERE x.action IN ('started', 'finished'))
$$;

-- Applies and records one step; the library has checked that it is allowed now. Only for the log's owner. Takes the append lock, under which every number
-- of the log is given out. Consumers are held by taking their leases; they wait for them as for another process.
CREATE OR REPLACE FUNCTION core.restore_apply(p_action text, p_user text, p_reason text, p_next bigint) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    minimum bigint;
    newest timestamptz;
BEGIN
    IF p_action = 'started' THEN
        LOCK TABLE core.consumer_lease IN SHARE ROW EXCLUSIVE MODE;
        -- A consumer that was working when the backup was taken did not crash, so it uses no attempt.
        UPDATE core.consumer_lease l SET holder = 'trilha restore', token = core.fencing_token_next(), working_token = NULL, running_sequence = NULL,
            running_since = NULL, expires_at = CASE WHEN l.grupo LIKE 'live %' THEN '-infinity' ELSE '9999-12-31 00:00:00+00' END::timestamptz;
        UPDATE core.dead_letter_lease SET token = core.fencing_token_next(), expires_at = '-infinity', last_attempt = false;
        newest := coalesce((SELECT s.newest_at FROM core.restore_state() s), core.newest_write());
    ELSIF p_action = 'finished' THEN
        UPDATE core.consumer_lease SET expires_at = '-infinity' WHERE holder = 'trilha restore';
        PERFORM core.identity_notice(false); -- a failover during the restore
    END IF;
    IF core.partition_layout() <> 'plain' THEN LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE; END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    PERFORM core.restore_sequences(true);
    IF p_action IN ('started', 'finished') THEN
        minimum := greatest(p_next, coalesce(pg_sequence_last_value('core.event_log_sequence_number_seq'), 0) + 1);
        IF minimum > 1 THEN PERFORM core.event_log_jump(minimum); END IF;
    END IF;
    INSERT INTO core.restore_step (id, action, identity, next_sequence, newest_at, user_name)
    VALUES ((SELECT coalesce(max(s.id), 0) + 1 FROM core.restore_step s), p_action, core.restore_identity(), minimum, newest, p_user);
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES ('restore', 'event-log', 'Updated', 'trilha.restore.' || p_action, p_user,
        jsonb_strip_nulls(jsonb_build_object('reason', p_reason, 'next_sequence', minimum::text)));
END
$$;
