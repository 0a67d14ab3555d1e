-- Restores, copies and failover: noticing them, and moving sequence numbers on.

-- Counts what a copy has inherited besides cursors, and unless p_dry_run closes it. Only for the log's owner. Locks the
-- rows that it changes.
CREATE OR REPLACE FUNCTION core.copy_detach(p_dry_run boolean, p_user text, p_reason text, p_last bigint,
    OUT letters bigint, OUT requests bigint, OUT colonies bigint)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
BEGIN
    SELECT count(*) INTO letters FROM core.dead_letter_queue d WHERE d.status <> 'resolved';
    SELECT count(DISTINCT r.request)
    INTO requests
    FROM core.reprocess_request r
    WHERE r.status IN ('open', 'taken');
    SELECT count(DISTINCT k.colonia) INTO colonies FROM core.kafka_position k;
    IF p_dry_run THEN RETURN; END IF;
    INSERT INTO core.copy_detached (last_sequence, archive_claim)
    SELECT p_last, coalesce(max(c.confirmed), 0)
    FROM core.archive_claim c;
    DELETE FROM core.dead_letter_lease;
    INSERT INTO core.dead_letter_dismissal (dead_letter_id, user_name, reason)
    SELECT d.id, p_user, p_reason
    FROM core.dead_letter_queue d
    WHERE d.status <> 'resolved'
    ON CONFLICT DO NOTHING;
    UPDATE core.dead_letter_queue d
    SET status = 'resolved', resolvido_em = clock_timestamp()
    WHERE d.status <> 'resolved';
    UPDATE core.reprocess_request r
    SET status = 'withdrawn'
    WHERE r.status IN ('open', 'taken');
    UPDATE core.consumer_lease l
    SET working_token = NULL, running_sequence = NULL, running_since = NULL;
    INSERT INTO core.consumer_pause (colonia, user_name, reason)
    SELECT DISTINCT k.colonia, p_user, p_reason
    FROM core.kafka_position k
    ON CONFLICT DO NOTHING;
    DELETE FROM core.kafka_position;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES ('restore', 'event-log', 'Updated', 'trilha.restore.detached', p_user,
        jsonb_build_object('reason', p_reason, 'last_sequence', p_last::text, 'dead_letters', letters, 'requests',
            requests, 'kafka_colonies', colonies));
END
$$;

-- Moves the sequence so that the next event gets p_next, and makes room for it in a partitioned log. The caller holds
-- the append lock.
CREATE OR REPLACE FUNCTION core.event_log_jump(p_next bigint) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF core.partition_layout() <> 'plain' THEN
        PERFORM core.partition_cover(p_next);
        -- This makes the setval transactional. Otherwise a rollback would take the partitions away and leave the
        -- sequence beyond the last one.
        ALTER SEQUENCE core.event_log_sequence_number_seq RESTART;
    END IF;
    PERFORM setval('core.event_log_sequence_number_seq', p_next - 1);
END
$$;

-- Repeats on a subscriber the schema changes that the publisher made along with these rows. It fires only for
-- replicated rows.
CREATE OR REPLACE FUNCTION core.follow_publisher() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF TG_TABLE_NAME = 'event_log_partition' THEN
        IF core.partition_layout() = 'partitioned' THEN PERFORM core.partition_create(NEW.id); END IF;
    ELSIF NEW.state = 'restoring' THEN
        PERFORM core.archive_before_restore(NEW.first_sequence, NEW.last_sequence);
    END IF;
    IF (TG_TABLE_NAME, TG_OP) = ('archive_part', 'INSERT')
        AND NOT EXISTS (
            SELECT FROM pg_trigger t
            WHERE t.tgrelid = 'core.event_log'::regclass AND t.tgname = 'event_log_archived_id') THEN
        PERFORM core.archive_prepare();
    END IF;
    RETURN NULL;
END
$$;

-- Lets the roles that read all of the log's tables read one that is created between upgrades, so that their pg_dump
-- keeps working.
CREATE OR REPLACE FUNCTION core.grant_to_backup_roles(p_table regclass, p_new_schema regnamespace) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    backup text;
BEGIN
    -- No duty reads this table, so most databases are spared the comparison.
    IF NOT EXISTS (
        SELECT FROM pg_class c, aclexplode(c.relacl) a
        WHERE c.oid = 'core.trilha_duty'::regclass AND a.grantee <> c.relowner) THEN
        RETURN;
    END IF;
    FOR backup IN
        SELECT d.role_name
        FROM core.trilha_rights_differences(NULL) d
        WHERE d.stage = 6
    LOOP
        EXECUTE format('GRANT SELECT ON %s TO %I', p_table, backup);
        IF p_new_schema IS NOT NULL THEN EXECUTE format('GRANT USAGE ON SCHEMA %s TO %I', p_new_schema, backup); END IF;
    END LOOP;
END
$$;

-- The names of the parts that both identities have, with different values; 'all' if they share no part. NULL: they are
-- the same.
CREATE OR REPLACE FUNCTION core.identity_difference(p_one text, p_other text) RETURNS text
    LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE
        WHEN count(*) = 0 AND p_one <> p_other THEN 'all'
        ELSE string_agg(split_part(a, ' ', 1), ', ') FILTER (WHERE a <> b)
    END
    FROM unnest(string_to_array(p_one, ', ')) a, unnest(string_to_array(p_other, ', ')) b
    WHERE split_part(a, ' ', 1) = split_part(b, ' ', 1)
$$;

-- The last recorded identity.
CREATE OR REPLACE FUNCTION core.identity_known() RETURNS text
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT k.identity
    FROM (
        SELECT s.id, 0::bigint AS generation, s.identity
        FROM core.restore_step s
        WHERE s.action IN ('installed', 'started', 'finished', 'acknowledged')
        UNION ALL
        SELECT c.after_step, c.generation, c.identity
        FROM core.identity_change c) k
    ORDER BY k.id DESC, k.generation DESC
    LIMIT 1
$$;

-- Jumps and records it, if the identity is not the last recorded one. Takes the append lock only then. An announced
-- move is recorded without a jump.
--
-- PostgreSQL attaches no partition to a table that a statement is inserting into. With p_in_insert, a partitioned log
-- therefore jumps half-way into its last partition, and to the clock at the next call without it.
CREATE OR REPLACE FUNCTION core.identity_notice(p_in_insert boolean) RETURNS void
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
        change.provisional := change.provisional
            AND NOT p_in_insert
            AND NOT EXISTS (
                SELECT FROM core.restore_step s
                WHERE s.id > change.after_step AND s.action IN ('started', 'acknowledged'));
        IF (difference IS NOT NULL
            OR change.provisional
            OR NOT string_to_array(known, ', ') @> string_to_array(present, ', ')) IS NOT TRUE THEN
            RETURN;
        END IF;
        EXIT WHEN locked = 1;
        IF NOT p_in_insert AND core.partition_layout() <> 'plain' THEN
            LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE;
        END IF;
        LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    END LOOP;
    change.next_sequence := NULL;
    change.newest_at := CASE
        WHEN difference IS NOT NULL THEN coalesce(core.newest_write(), (SELECT max(s.at) FROM core.restore_step s))
    END;
    -- A copy of an empty template is a new log, and starts at 1.
    IF change.provisional OR ((core.jump_rule_get()).announced_until IS NULL
        AND (difference <> 'database' OR (difference IS NOT NULL AND core.newest_write() IS NOT NULL))) THEN
        PERFORM core.sequence_advance('core.event_log', 'sequence_number', true);
        number := core.partition_last_number();
        IF p_in_insert THEN
            SELECT greatest(number, p.first_sequence) / 2 + p.end_sequence / 2
            INTO change.next_sequence
            FROM core.event_log_partition p
            ORDER BY p.first_sequence DESC
            LIMIT 1;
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
    SELECT coalesce(change.generation, 0) + 1, max(s.id), known, present, change.next_sequence, change.newest_at,
        coalesce(change.provisional, false)
    FROM core.restore_step s;
END
$$;

-- The change that nobody has answered with `restore finish` or `restore acknowledge`: the identity before it, and the
-- last write under that identity. No row:
-- there is none. It need not have been noticed by a writer yet.
CREATE OR REPLACE FUNCTION core.identity_unanswered(p_current text) RETURNS TABLE (previous text, newest_at timestamptz)
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    answer record;
BEGIN
    SELECT s.id, s.identity
    INTO answer
    FROM core.restore_step s
    WHERE s.action IN ('installed', 'finished', 'acknowledged')
    ORDER BY s.id DESC
    LIMIT 1;
    RETURN QUERY
        SELECT c.previous, c.newest_at
        FROM core.identity_change c
        WHERE c.after_step >= answer.id AND c.newest_at IS NOT NULL
        ORDER BY c.generation, c.at
        LIMIT 1;
    IF FOUND THEN RETURN; END IF;
    previous := CASE
        WHEN core.identity_difference(answer.identity, p_current) IS NOT NULL THEN answer.identity
        ELSE core.identity_known()
    END;
    IF core.identity_difference(previous, p_current) IS NULL THEN RETURN; END IF;
    newest_at := coalesce(core.newest_write(), (SELECT max(s.at) FROM core.restore_step s));
    RETURN NEXT;
END
$$;

-- The rule for jumps that is in force. distance NULL: to the clock. announced_until NULL: no move is announced now. No
-- locks. A partitioned log ignores the distance: the lost writes may have opened a partition, which moves the numbers
-- much further.
CREATE OR REPLACE FUNCTION core.jump_rule_get(OUT distance bigint, OUT announced_until timestamptz)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN core.partition_layout() = 'plain' THEN r.distance END,
        CASE WHEN r.announced_until > clock_timestamp() THEN r.announced_until END
    FROM core.jump_rule r
    ORDER BY r.id DESC
    LIMIT 1
$$;

-- Sets the distance of jumps, or announces a move for the next p_announce_ms. NULL keeps a value, and 0 removes it.
-- Only for the owner. Blocks no writer.
CREATE OR REPLACE FUNCTION core.jump_rule_set(p_distance bigint, p_announce_ms bigint, p_user text, p_reason text)
    RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    latest core.jump_rule;
BEGIN
    LOCK TABLE core.jump_rule IN SHARE ROW EXCLUSIVE MODE;
    SELECT r.* INTO latest FROM core.jump_rule r ORDER BY r.id DESC LIMIT 1;
    IF p_distance IS NOT NULL THEN latest.distance := nullif(p_distance, 0); END IF;
    IF p_announce_ms IS NOT NULL THEN
        latest.announced_until := clock_timestamp() + nullif(p_announce_ms, 0) * interval '1 millisecond';
    END IF;
    INSERT INTO core.jump_rule (id, distance, announced_until, user_name, reason)
    VALUES (coalesce(latest.id, 0) + 1, latest.distance, latest.announced_until, p_user, p_reason);
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES ('restore', 'event-log', 'Updated', 'trilha.jump-rule.changed', p_user,
        jsonb_build_object('reason', p_reason, 'distance', latest.distance, 'announced_until', latest.announced_until));
END
$$;

-- Where numbers continue after a jump: at the time in microseconds, which no counter overtakes. If p_highest is ahead
-- of the clock, or the clock is beyond what a JSON number holds, only a fixed distance is left. A distance that the
-- installation chose comes first.
CREATE OR REPLACE FUNCTION core.jump_target(p_highest bigint) RETURNS bigint
    LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN r.distance IS NOT NULL THEN p_highest + r.distance
        WHEN c.us > p_highest AND c.us < 9000000000000000 THEN c.us ELSE p_highest + 1000000000 END
    FROM (SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint) c (us), core.jump_rule_get() r
$$;

-- When the log was last written to.
-- NULL: the log is empty. Index: the right end of the primary keys.
CREATE OR REPLACE FUNCTION core.newest_write() RETURNS timestamptz
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT e.criado_em FROM core.event_position e ORDER BY e.sequence_number DESC LIMIT 1
$$;

-- Makes the caller's COMMIT wait for a synchronous standby, and returns whether one is configured.
-- Call it last. It overrides settings that would skip the wait, or hide the warning of a cancelled one. A transaction
-- that wrote nothing gets a WAL record, because the rows that it found may be missing on the standby. No locks.
-- outbox_require_standby differs only in its sequence: a database may have only one of them.
CREATE OR REPLACE FUNCTION core.require_standby() RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF current_setting('synchronous_standby_names') = '' THEN RETURN false; END IF;
    PERFORM set_config('client_min_messages', 'warning', true);
    IF current_setting('synchronous_commit') IN ('off', 'local') THEN
        PERFORM set_config('synchronous_commit', 'on', true);
    END IF;
    IF pg_current_xact_id_if_assigned() IS NULL AND NOT current_setting('transaction_read_only')::boolean THEN
        PERFORM setval('core.event_log_wal_record', 0);
    END IF;
    RETURN true;
END
$$;

-- Applies and records one step; the library has checked that it is allowed now. Only for the log's owner. Takes the
-- append lock, under which every number of the log is given out. Consumers are held by taking their leases; they wait
-- for them as for another process. 'started' with p_next NULL jumps as far as a failover would.
CREATE OR REPLACE FUNCTION core.restore_apply(p_action text, p_user text, p_reason text, p_next bigint) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    minimum bigint;
    newest timestamptz;
BEGIN
    IF p_action = 'started' THEN
        LOCK TABLE core.consumer_lease IN SHARE ROW EXCLUSIVE MODE;
        -- A consumer that was working when the backup was taken did not crash, so it uses no attempt.
        UPDATE core.consumer_lease l
        SET holder = 'trilha restore', token = core.fencing_token_next(), working_token = NULL, running_sequence = NULL,
            running_since = NULL,
            expires_at = CASE
                WHEN l.grupo LIKE 'live %' THEN '-infinity'
                ELSE '9999-12-31 00:00:00+00'
            END::timestamptz;
        UPDATE core.dead_letter_lease
        SET token = core.fencing_token_next(), expires_at = '-infinity', last_attempt = false;
        newest := coalesce((SELECT s.newest_at FROM core.restore_state() s), core.newest_write());
    ELSIF p_action = 'finished' THEN
        UPDATE core.consumer_lease SET expires_at = '-infinity' WHERE holder = 'trilha restore';
        PERFORM core.identity_notice(false); -- a failover during the restore
    END IF;
    IF core.partition_layout() <> 'plain' THEN LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE; END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    PERFORM core.restore_sequences(true);
    IF p_action = 'started' AND p_next IS NULL THEN p_next := core.jump_target(core.partition_last_number()); END IF;
    IF p_action IN ('started', 'finished') THEN
        minimum := greatest(p_next, coalesce(pg_sequence_last_value('core.event_log_sequence_number_seq'), 0) + 1);
        IF minimum > 1 THEN PERFORM core.event_log_jump(minimum); END IF;
    END IF;
    INSERT INTO core.restore_step (id, action, identity, next_sequence, newest_at, user_name)
    VALUES ((SELECT coalesce(max(s.id), 0) + 1 FROM core.restore_step s), p_action, core.restore_identity(), minimum,
        newest, p_user);
    INSERT INTO core.step_writer (step, written_by)
    SELECT s.id, s.xmin::text FROM core.restore_step s ORDER BY s.id DESC LIMIT 1;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES ('restore', 'event-log', 'Updated', 'trilha.restore.' || p_action, p_user,
        jsonb_strip_nulls(jsonb_build_object('reason', p_reason, 'next_sequence', minimum::text)));
END
$$;

-- What changes when the data is served by another cluster, timeline or database, or was reloaded from a dump. A hosted
-- server may refuse any of the control and WAL functions, in any way: the part is then left out.
CREATE OR REPLACE FUNCTION core.restore_identity() RETURNS text
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    cluster text;
    timeline bigint;
BEGIN
    BEGIN
        cluster := (pg_control_system()).system_identifier;
    EXCEPTION WHEN OTHERS THEN NULL;
    END;
    BEGIN
        -- any position is named with the current timeline
        timeline := ('x' || left(pg_walfile_name('0/1'), 8))::bit(32)::bigint;
    EXCEPTION WHEN OTHERS THEN
        -- From a promotion until its first checkpoint, only the recovery record has the new timeline. That checkpoint
        -- clears it, so it is read first.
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
        'database ' || (SELECT d.oid FROM pg_database d WHERE d.datname = current_database()),
        'table ' || 'core.restore_step'::regclass::oid);
END
$$;

-- Returns how many sequences were behind their tables, and moves them if p_move.
CREATE OR REPLACE FUNCTION core.restore_sequences(p_move boolean) RETURNS bigint
    LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT count(*) FILTER (WHERE core.sequence_advance(t.name::regclass, t.id, p_move))
    FROM (
        VALUES ('core.event_log', 'sequence_number'), ('core.audit_log', 'id'), ('core.dead_letter_queue', 'id'),
            ('core.event_type_version', 'seq'), ('core.reprocess_request', 'id')) t (name, id)
$$;

-- The same columns as an outbox's outbox_restore_state(). recorded_identity equals current_identity unless a change is
-- unanswered. No locks. Reads two small tables and the right end of a few indexes.
CREATE OR REPLACE FUNCTION core.restore_state()
    RETURNS TABLE (started_at timestamptz, started_by text, newest_at timestamptz, recorded_identity text,
        current_identity text, next_sequence bigint, sequences_behind bigint, grants bigint, highest_reported bigint)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    SELECT o.at, o.user_name, coalesce(o.newest_at, u.newest_at), coalesce(u.previous, i.present), i.present,
        greatest((SELECT max(s.next_sequence) FROM core.restore_step s),
            (SELECT max(c.next_sequence) FROM core.identity_change c)),
        core.restore_sequences(false), 0::bigint, NULL::bigint
    FROM core.restore_identity() i (present)
    LEFT JOIN LATERAL core.identity_unanswered(i.present) u ON true
    LEFT JOIN core.restore_step o ON o.action = 'started'
        AND o.id = (SELECT max(x.id) FROM core.restore_step x WHERE x.action IN ('started', 'finished'))
$$;

-- Moves the sequence of a table's column past the column's largest value, unless p_move is false. Returns whether it
-- was behind. The table is read before the sequence, so a concurrent insert cannot make it look behind.
-- Index: the column's unique index, its right end. The log's sequence is also behind when it is below the open
-- partition: a closed partition accepts only the timestamps that it has.
CREATE OR REPLACE FUNCTION core.sequence_advance(p_table regclass, p_column text, p_move boolean) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    counter regclass := pg_get_serial_sequence(p_table::text, p_column);
    largest bigint;
BEGIN
    EXECUTE format('SELECT max(%I) FROM %s', p_column, p_table) INTO largest;
    IF p_table = 'core.event_log'::regclass AND (SELECT c.relkind FROM pg_class c WHERE c.oid = p_table) = 'p' THEN
        SELECT greatest(largest, max(p.first_sequence))
        INTO largest
        FROM core.event_log_partition p
        WHERE p.month IS NOT NULL;
    END IF;
    IF counter IS NULL OR (largest > coalesce(pg_sequence_last_value(counter), 0)) IS NOT TRUE THEN
        RETURN false;
    END IF;
    IF p_move THEN PERFORM setval(counter, largest); END IF;
    RETURN true;
END
$$;

-- Trigger that keeps a table's sequence ahead of its rows.
-- The trigger's argument is the column.
CREATE OR REPLACE FUNCTION core.sequence_guard() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM core.sequence_advance(TG_RELID, TG_ARGV[0], true);
    RETURN NULL;
END
$$;
