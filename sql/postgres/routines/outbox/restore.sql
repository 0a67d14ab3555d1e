-- Restores and failover: noticing them, and moving sequence numbers on.

-- The names of the parts that both identities have, with different values; 'all' if they share no part. NULL: they are
-- the same.
CREATE OR REPLACE FUNCTION {{p}}outbox_identity_difference(p_one text, p_other text) RETURNS text
    LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE
        WHEN count(*) = 0 AND p_one <> p_other THEN 'all'
        ELSE string_agg(split_part(a, ' ', 1), ', ') FILTER (WHERE a <> b)
    END
    FROM unnest(string_to_array(p_one, ', ')) a, unnest(string_to_array(p_other, ', ')) b
    WHERE split_part(a, ' ', 1) = split_part(b, ' ', 1)
$$;

-- The last recorded identity. PL/pgSQL keeps the plan, which an SQL function would make again in each transaction.
CREATE OR REPLACE FUNCTION {{p}}outbox_identity_known() RETURNS text
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN (
        SELECT k.identity
        FROM (
            SELECT s.id, 0::bigint AS generation, s.identity
            FROM {{p}}outbox_restore_step s
            WHERE s.action IN ('installed', 'started', 'finished', 'acknowledged')
            UNION ALL
            SELECT c.after_step, c.generation, c.identity
            FROM {{p}}outbox_identity_change c) k
        ORDER BY k.id DESC, k.generation DESC
        LIMIT 1);
END
$$;

-- The lowest aggregate sequence that this session may give out. If the identity is not the last recorded one, it jumps
-- and records that. An announced move is recorded without a jump.
--
-- It locks and updates nothing, so producers neither wait for each other nor fail to serialize. Sessions that do not
-- see each other's record each jump to their own moment, and every such number is safe. The identity changes only with
-- the server, the database or the tables, so a session keeps the answer in a setting named after the table. A rollback
-- undoes the setting along with the record. A copy that has only delayed messages is not an empty template.
CREATE OR REPLACE FUNCTION {{p}}outbox_identity_notice() RETURNS bigint
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    present CONSTANT text := {{p}}outbox_restore_identity();
    setting CONSTANT text := 'trilha.outbox_' || '{{p}}outbox_restore_step'::regclass::oid::text;
    minimum bigint;
BEGIN
    -- A pool that resets its sessions, as Npgsql's does, comes here in every transaction, so an unchanged identity
    -- takes a short path.
    SELECT coalesce(greatest((SELECT max(i.next_sequence) FROM {{p}}outbox_identity_change i), t.minimum_sequence), 1)
    INTO minimum
    FROM {{p}}outbox_state t
    WHERE {{p}}outbox_identity_known() = present;
    IF FOUND THEN RETURN set_config(setting, minimum::text, false); END IF;

    -- One statement, and so one snapshot: the messages of a session that has jumped are visible only together with its
    -- record.
    WITH seen AS MATERIALIZED (
        SELECT k.known, {{p}}outbox_identity_difference(k.known, present) AS difference, c.generation,
            greatest(c.minimum, t.minimum_sequence) AS minimum
        FROM {{p}}outbox_identity_known() k (known), {{p}}outbox_state t, (
            SELECT coalesce(max(i.generation), 0), max(i.next_sequence)
            FROM {{p}}outbox_identity_change i) c (generation, minimum)
    ), recorded AS (
        INSERT INTO {{p}}outbox_identity_change (generation, after_step, previous, identity, next_sequence, newest_at)
        SELECT s.generation + 1, (SELECT max(r.id) FROM {{p}}outbox_restore_step r), s.known, present,
            CASE
                WHEN ({{p}}outbox_jump_rule_get()).announced_until IS NOT NULL THEN NULL
                -- A copy of an empty template is a new outbox, and starts at 1.
                WHEN s.difference <> 'database'
                    OR (s.difference IS NOT NULL
                        AND (EXISTS (SELECT FROM {{p}}outbox_aggregate)
                            OR EXISTS (SELECT FROM {{p}}outbox_state o WHERE o.first_sequence > 1)
                            OR EXISTS (SELECT FROM {{p}}outbox_delayed)))
                    THEN {{p}}outbox_jump_target(s.minimum)
            END,
            CASE
                WHEN s.difference IS NOT NULL
                    THEN coalesce({{p}}outbox_newest_write(), (SELECT max(r.at) FROM {{p}}outbox_restore_step r))
            END
        FROM seen s
        WHERE NOT string_to_array(s.known, ', ') @> string_to_array(present, ', ')
        RETURNING next_sequence
    )
    SELECT coalesce((SELECT r.next_sequence FROM recorded r), (SELECT s.minimum FROM seen s), 1)
    INTO minimum;
    RETURN set_config(setting, minimum::text, false);
END
$$;

-- What outbox_identity_notice would return, if that holds for the rest of the session. NULL: call that function.
--
-- It is declared IMMUTABLE so that the planner puts the result into the caller's plan. A pool that resets its sessions,
-- as Npgsql's does, erases settings but can keep plans. The calling expression must name outbox_restore_step as a
-- regclass: replacing or truncating that table then discards the plan.
-- No rollback undoes a plan, so nothing provisional may enter it.
CREATE OR REPLACE FUNCTION {{p}}outbox_identity_planned() RETURNS bigint
    LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
BEGIN
    -- This may be a standby, whose sessions outlive its promotion.
    IF current_setting('transaction_read_only')::boolean THEN RETURN NULL; END IF;
    -- A record that is not older than this transaction may be its own. After a wraparound an old one can look so too,
    -- which only costs time. The planner has its caller's snapshot, which may still show steps that a restore has
    -- deleted. Those have an xmax.
    RETURN (
        SELECT greatest(t.minimum_sequence, (SELECT max(c.next_sequence) FROM {{p}}outbox_identity_change c))
        FROM {{p}}outbox_state t
        WHERE {{p}}outbox_identity_known() = {{p}}outbox_restore_identity()
            AND NOT EXISTS (SELECT FROM {{p}}outbox_identity_change c WHERE age(c.xmin) <= 0)
            AND NOT EXISTS (SELECT FROM {{p}}outbox_restore_step s WHERE age(s.xmin) <= 0 OR s.xmax <> '0'));
END
$$;

-- The change that nobody has answered with `restore finish` or `restore acknowledge`: the identity before it, and the
-- last write under that identity. No row:
-- there is none. It need not have been noticed by a writer yet.
CREATE OR REPLACE FUNCTION {{p}}outbox_identity_unanswered(p_current text)
    RETURNS TABLE (previous text, newest_at timestamptz)
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    answer record;
BEGIN
    SELECT s.id, s.identity
    INTO answer
    FROM {{p}}outbox_restore_step s
    WHERE s.action IN ('installed', 'finished', 'acknowledged')
    ORDER BY s.id DESC
    LIMIT 1;
    RETURN QUERY
        SELECT c.previous, c.newest_at
        FROM {{p}}outbox_identity_change c
        WHERE c.after_step >= answer.id AND c.newest_at IS NOT NULL
        ORDER BY c.generation, c.at
        LIMIT 1;
    IF FOUND THEN RETURN; END IF;
    previous := CASE
        WHEN {{p}}outbox_identity_difference(answer.identity, p_current) IS NOT NULL THEN answer.identity
        ELSE {{p}}outbox_identity_known()
    END;
    IF {{p}}outbox_identity_difference(previous, p_current) IS NULL THEN RETURN; END IF;
    newest_at := coalesce({{p}}outbox_newest_write(), (SELECT max(s.at) FROM {{p}}outbox_restore_step s));
    RETURN NEXT;
END
$$;

-- The rule for jumps that is in force. distance NULL: to the clock. announced_until NULL: no move is announced now. No
-- locks.
CREATE OR REPLACE FUNCTION {{p}}outbox_jump_rule_get(OUT distance bigint, OUT announced_until timestamptz)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT r.distance, CASE WHEN r.announced_until > clock_timestamp() THEN r.announced_until END
    FROM {{p}}outbox_jump_rule r
    ORDER BY r.id DESC
    LIMIT 1
$$;

-- Sets the distance of jumps, or announces a move for the next p_announce_ms. NULL keeps a value, and 0 removes it.
-- Only for the owner. Blocks no writer.
CREATE OR REPLACE FUNCTION {{p}}outbox_jump_rule_set(p_distance bigint, p_announce_ms bigint, p_user text,
    p_reason text) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    latest {{p}}outbox_jump_rule;
BEGIN
    LOCK TABLE {{p}}outbox_jump_rule IN SHARE ROW EXCLUSIVE MODE;
    SELECT r.* INTO latest FROM {{p}}outbox_jump_rule r ORDER BY r.id DESC LIMIT 1;
    IF p_distance IS NOT NULL THEN latest.distance := nullif(p_distance, 0); END IF;
    IF p_announce_ms IS NOT NULL THEN
        latest.announced_until := clock_timestamp() + nullif(p_announce_ms, 0) * interval '1 millisecond';
    END IF;
    INSERT INTO {{p}}outbox_jump_rule (id, distance, announced_until, user_name, reason)
    VALUES (coalesce(latest.id, 0) + 1, latest.distance, latest.announced_until, p_user, p_reason);
END
$$;

-- Where numbers continue after a jump: at the time in microseconds, which no counter overtakes. If p_highest is ahead
-- of the clock, or the clock is beyond what a JSON number holds, only a fixed distance is left. A distance that the
-- installation chose comes first; it costs a scan of outbox_aggregate.
CREATE OR REPLACE FUNCTION {{p}}outbox_jump_target(p_highest bigint) RETURNS bigint
    LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE
        WHEN r.distance IS NOT NULL
            THEN r.distance
                + greatest(p_highest, (SELECT max(a.last_sequence) FROM {{p}}outbox_aggregate a),
                    (SELECT s.first_sequence FROM {{p}}outbox_state s))
        WHEN c.us > p_highest AND c.us < 9000000000000000 THEN c.us
        ELSE p_highest + 1000000000
    END
    FROM (SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint) c (us), {{p}}outbox_jump_rule_get() r
$$;

-- Where the last jump led, whether a restore or a writer made it; 1: there was none. Below this number, an aggregate's
-- sequences may have gaps, so messages must be counted instead of subtracting their numbers. No locks. Reads two small
-- tables.
CREATE OR REPLACE FUNCTION {{p}}outbox_last_jump() RETURNS bigint
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    SELECT greatest(s.minimum_sequence, (SELECT max(c.next_sequence) FROM {{p}}outbox_identity_change c))
    FROM {{p}}outbox_state s
$$;

-- What each destination has lost.
-- No locks. Reads outbox_lost, which is empty unless a destination lost something.
CREATE OR REPLACE FUNCTION {{p}}outbox_losses()
    RETURNS TABLE (destination text, messages bigint, purged_aggregates bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT d.name, count(*) FILTER (WHERE p.aggregate_id IS NULL), count(DISTINCT p.aggregate_id)
    FROM {{p}}outbox_lost x
    JOIN {{p}}outbox_destination d ON d.destination = x.destination
    LEFT JOIN {{p}}outbox_purged p
        ON p.aggregate_id = x.aggregate_id AND p.destination = x.destination AND p.last_sequence >= x.aggregate_sequence
    GROUP BY d.name
    ORDER BY d.name COLLATE "C"
$$;

-- Stores the answers of a comparison: a JSON array of [aggregate, sequence, 1 if lost]. A message that is newly lost
-- gets the receipt Unknown. Finding an aggregate's last purged message clears the purged ones before it. Locks only the
-- rows that it writes.
-- Indexes: the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_lost_set(p_destination text, p_answers jsonb, p_user text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
    a record;
BEGIN
    FOR a IN
        SELECT (e ->> 0)::bigint AS id, (e ->> 1)::bigint AS sequence, e ->> 2 = '1' AS lost
        FROM jsonb_array_elements(p_answers) e
    LOOP
        IF a.lost THEN
            INSERT INTO {{p}}outbox_lost VALUES (d, a.id, a.sequence) ON CONFLICT DO NOTHING;
            PERFORM {{p}}outbox_receipt_add(m.message_id, p_destination, 'Unknown', NULL, NULL, NULL, 'query', p_user,
                'lost by the destination')
            FROM {{p}}outbox_message m
            WHERE m.aggregate_id = a.id AND m.aggregate_sequence = a.sequence;
        ELSE
            DELETE FROM {{p}}outbox_lost x
            WHERE x.destination = d
                AND x.aggregate_id = a.id
                AND x.aggregate_sequence <= a.sequence
                AND (x.aggregate_sequence = a.sequence OR a.sequence = (SELECT {{p}}outbox_last_purged(d, a.id)));
        END IF;
    END LOOP;
END
$$;

-- When the newest message was enqueued; NULL: none ever was. It runs in a producer's transaction, so its work is
-- bounded: with more than 100,000 aggregates and ids that are not of version 7, the answer may be too early.
-- Index: outbox_message_message_id_key.
CREATE OR REPLACE FUNCTION {{p}}outbox_newest_write() RETURNS timestamptz
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT greatest(
        (SELECT max(a.last_created_at) FROM (SELECT g.last_created_at FROM {{p}}outbox_aggregate g LIMIT 100000) a),
            (
                SELECT max(m.created_at)
                FROM (
                    SELECT o.created_at
                    FROM {{p}}outbox_message o
                    WHERE o.message_id < (SELECT {{p}}outbox_message_id())
                    ORDER BY o.message_id DESC
                    LIMIT 100) m))
$$;

-- Makes the caller's COMMIT wait for a synchronous standby, and returns whether one is configured.
-- Call it last. It overrides settings that would skip the wait, or hide the warning of a cancelled one. A transaction
-- that wrote nothing gets a WAL record, because the rows that it found may be missing on the standby. No locks.
-- core.require_standby differs only in its sequence: a database may have only one of them.
CREATE OR REPLACE FUNCTION {{p}}outbox_require_standby() RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF current_setting('synchronous_standby_names') = '' THEN RETURN false; END IF;
    PERFORM set_config('client_min_messages', 'warning', true);
    IF current_setting('synchronous_commit') IN ('off', 'local') THEN
        PERFORM set_config('synchronous_commit', 'on', true);
    END IF;
    IF pg_current_xact_id_if_assigned() IS NULL AND NOT current_setting('transaction_read_only')::boolean THEN
        PERFORM setval('{{p}}outbox_wal_record', 0);
    END IF;
    RETURN true;
END
$$;

-- Applies and records one step; the library has checked that it is allowed now. Only for the outbox's owner. Steps are
-- serialised by the table's lock. Producers wait for nothing here. 'started' scans outbox_aggregate. The steps wake the
-- lanes that a copy held, and read every lane for that. 'started' with p_next NULL jumps as far as a failover would.
CREATE OR REPLACE FUNCTION {{p}}outbox_restore_apply(p_action text, p_user text, p_reason text, p_next bigint,
    p_grants text, p_destination text, p_unsettled bigint, p_missing bigint, p_highest bigint) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    minimum bigint;
    newest timestamptz;
    last_grant bigint;
BEGIN
    LOCK TABLE {{p}}outbox_restore_step IN SHARE ROW EXCLUSIVE MODE;
    PERFORM {{p}}outbox_restore_sequences(true);
    IF p_action = 'started' THEN
        IF p_next IS NULL THEN p_next := {{p}}outbox_jump_target({{p}}outbox_last_jump()); END IF;
        SELECT greatest(p_next, max(a.last_sequence) + 1), max(a.last_created_at)
        INTO p_next, newest
        FROM {{p}}outbox_aggregate a;
        newest := coalesce((SELECT s.newest_at FROM {{p}}outbox_restore_state() s), newest);
        SELECT max(c.id) INTO last_grant FROM {{p}}outbox_service_change c;
    ELSIF p_action = 'finished' THEN
        PERFORM {{p}}outbox_identity_notice(); -- a failover during the restore
    END IF;
    IF p_action IN ('started', 'finished') THEN
        p_next := greatest(p_next, (SELECT max(c.next_sequence) FROM {{p}}outbox_identity_change c));
        UPDATE {{p}}outbox_state s
        SET dispatch_held = (p_action = 'started'), minimum_sequence = greatest(s.minimum_sequence, p_next)
        WHERE s.id = 1
        RETURNING s.minimum_sequence
        INTO STRICT minimum;
        UPDATE {{p}}outbox_lane
        SET state = 'R', lease_owner = NULL, due_at = clock_timestamp()
        WHERE state = 'L';
    END IF;
    IF p_action IN ('started', 'finished', 'acknowledged') THEN PERFORM {{p}}outbox_wake_inherited(); END IF;
    IF p_action = 'finished' THEN
        IF p_grants = 'revoke' THEN
            LOCK TABLE {{p}}outbox_service_change IN SHARE ROW EXCLUSIVE MODE;
            INSERT INTO {{p}}outbox_service_change
                (action, credential, destination, tenant_id, company_id, operation, user_name, reason)
            SELECT 'trilha.service-grant.revoked', g.credential, g.destination, g.tenant_id, g.company_id, g.operation,
                p_user, p_reason
            FROM {{p}}outbox_restore_grant g;
        END IF;
        PERFORM {{p}}outbox_hint();
    END IF;
    INSERT INTO {{p}}outbox_restore_step (id, action, identity, next_sequence, newest_at, last_grant, destination,
        unsettled, missing, highest_sequence, grants, user_name, reason)
    VALUES ((SELECT coalesce(max(s.id), 0) + 1 FROM {{p}}outbox_restore_step s), p_action,
        {{p}}outbox_restore_identity(), minimum, newest, last_grant, p_destination, p_unsettled, p_missing, p_highest,
        p_grants, p_user, p_reason);
    INSERT INTO {{p}}outbox_step_writer (step, written_by)
    SELECT s.id, s.xmin::text FROM {{p}}outbox_restore_step s ORDER BY s.id DESC LIMIT 1;
END
$$;

-- What each destination has yet to receive after a restore.
-- No locks. Counts every unsettled message, by outbox_message_pkey.
CREATE OR REPLACE FUNCTION {{p}}outbox_restore_destinations()
    RETURNS TABLE (destination text, unsettled bigint, reconciled_at timestamptz, missing bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    SELECT d.name, (
        SELECT count(*)
        FROM {{p}}outbox_lane l
        JOIN {{p}}outbox_message m ON m.aggregate_id = l.aggregate_id
            AND m.aggregate_sequence >= l.head_sequence
            AND (m.destinations >> l.destination) & 1 = 1
        WHERE l.destination = d.destination),
        r.at, r.missing
    FROM {{p}}outbox_destination d
    LEFT JOIN LATERAL (
        SELECT s.at, s.missing
        FROM {{p}}outbox_restore_step s, {{p}}outbox_restore_open o
        WHERE s.id > o.id AND s.destination = d.name
        ORDER BY s.id DESC
        LIMIT 1) r
        ON true
    ORDER BY d.name COLLATE "C"
$$;

-- What changes when the data is served by another cluster, timeline or database, or was reloaded from a dump. A hosted
-- server may refuse any of the control and WAL functions, in any way: the part is then left out.
CREATE OR REPLACE FUNCTION {{p}}outbox_restore_identity() RETURNS text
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
        'table ' || '{{p}}outbox_restore_step'::regclass::oid);
END
$$;

-- Trigger that refuses a purge during a restore.
-- Every batch of a purge records itself in its own transaction, so refusing the record undoes the batch.
CREATE OR REPLACE FUNCTION {{p}}outbox_restore_refuse_purge() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF EXISTS (SELECT FROM {{p}}outbox_restore_open) THEN
        RAISE EXCEPTION 'nothing is purged during a restore: run `trilha restore finish` first' USING ERRCODE = 'TL030';
    END IF;
    RETURN NEW;
END
$$;

-- How many sequences are behind their tables, as after logical replication. With p_move it advances them.
CREATE OR REPLACE FUNCTION {{p}}outbox_restore_sequences(p_move boolean) RETURNS bigint
    LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT count(*) FILTER (WHERE {{p}}outbox_sequence_advance(t.name::regclass, t.id, p_move))
        + (
            SELECT count(CASE WHEN p_move THEN setval('{{p}}outbox_highest_purged', s.first_sequence - 1) ELSE 0 END)
            FROM {{p}}outbox_state s
            WHERE s.id = 1 AND s.first_sequence - 1 > coalesce(pg_sequence_last_value('{{p}}outbox_highest_purged'), 0))
    FROM (
        VALUES ('{{p}}outbox_aggregate', 'aggregate_id'), ('{{p}}outbox_operation', 'id'),
            ('{{p}}outbox_receipt', 'id'), ('{{p}}outbox_upkeep', 'id'), ('{{p}}outbox_service_change', 'id'),
            ('{{p}}inbox_repeat', 'id')) t (name, id)
$$;

-- The state of a restore.
-- recorded_identity equals current_identity unless a change is unanswered. No locks. Reads two small tables and the
-- right end of six indexes.
CREATE OR REPLACE FUNCTION {{p}}outbox_restore_state()
    RETURNS TABLE (started_at timestamptz, started_by text, newest_at timestamptz, recorded_identity text,
        current_identity text, next_sequence bigint, sequences_behind bigint, grants bigint, highest_reported bigint)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    SELECT o.at, o.user_name, coalesce(o.newest_at, u.newest_at), coalesce(u.previous, i.present), i.present,
        greatest((SELECT max(s.next_sequence) FROM {{p}}outbox_restore_step s),
            (SELECT max(c.next_sequence) FROM {{p}}outbox_identity_change c)),
        {{p}}outbox_restore_sequences(false), (SELECT count(*) FROM {{p}}outbox_restore_grant),
        (SELECT max(s.highest_sequence) FROM {{p}}outbox_restore_step s WHERE s.id > o.id)
    FROM {{p}}outbox_restore_identity() i (present)
    LEFT JOIN LATERAL {{p}}outbox_identity_unanswered(i.present) u ON true
    LEFT JOIN {{p}}outbox_restore_open o ON true
$$;

-- One page of a destination's unsettled messages. No locks. Reads the lanes, and outbox_message_pkey from each head on.
CREATE OR REPLACE FUNCTION {{p}}outbox_restore_unsettled(p_destination text, p_aggregate bigint, p_sequence bigint,
    p_limit bigint) RETURNS TABLE (aggregate_id bigint, aggregate_sequence bigint, message_id uuid)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
BEGIN
    RETURN QUERY
        SELECT m.aggregate_id, m.aggregate_sequence, m.message_id
        FROM {{p}}outbox_lane l
        JOIN {{p}}outbox_message m ON m.aggregate_id = l.aggregate_id
            AND m.aggregate_sequence >= l.head_sequence
            AND (m.destinations >> d) & 1 = 1
        WHERE l.destination = d
            AND l.aggregate_id >= p_aggregate
            AND (m.aggregate_id, m.aggregate_sequence) > (p_aggregate, p_sequence)
        ORDER BY 1, 2
        LIMIT p_limit;
END
$$;

-- Moves the sequence of a table's column past the column's largest value, unless p_move is false. Returns whether it
-- was behind. The table is read before the sequence, so a concurrent insert cannot make it look behind.
-- Index: the column's unique index, its right end.
CREATE OR REPLACE FUNCTION {{p}}outbox_sequence_advance(p_table regclass, p_column text, p_move boolean) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    counter regclass := pg_get_serial_sequence(p_table::text, p_column);
    largest bigint;
BEGIN
    EXECUTE format('SELECT max(%I) FROM %s', p_column, p_table) INTO largest;
    IF (largest > coalesce(pg_sequence_last_value(counter), 0)) IS NOT TRUE THEN RETURN false; END IF;
    IF p_move THEN PERFORM setval(counter, largest); END IF;
    RETURN true;
END
$$;

-- Trigger that keeps a table's sequence ahead of its rows.
-- Without arguments for the column `id` of the trigger's table; with one, for outbox_aggregate.
CREATE OR REPLACE FUNCTION {{p}}outbox_sequence_guard() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF TG_NARGS = 0 THEN
        PERFORM {{p}}outbox_sequence_advance(TG_RELID, 'id', true);
    ELSE
        PERFORM {{p}}outbox_sequence_advance('{{p}}outbox_aggregate', 'aggregate_id', true);
    END IF;
    RETURN NULL;
END
$$;
