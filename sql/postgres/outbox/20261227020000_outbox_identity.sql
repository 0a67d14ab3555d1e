-- When the database's identity changes, aggregate sequences jump before the next message is enqueued.

-- What changes when the data is served by another cluster, timeline or database, or was reloaded from a dump. A hosted server may refuse any of the control
-- and WAL functions, in any way: the part is then left out.
CREATE OR REPLACE FUNCTION {{p}}outbox_restore_identity() RETURNS text LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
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
        'database ' || (SELECT d.oid FROM pg_database d WHERE d.datname = current_database()), 'table ' || '{{p}}outbox_restore_step'::regclass::oid);
END
$$;

-- The names of the parts that both identities have, with different values; 'all' if they share no part. NULL: they are the same.
CREATE FUNCTION {{p}}outbox_identity_difference(p_one text, p_other text) RETURNS text LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN count(*) = 0 AND p_one <> p_other THEN 'all' ELSE string_agg(split_part(a, ' ', 1), ', ') FILTER (WHERE a <> b) END
    FROM unnest(string_to_array(p_one, ', ')) a, unnest(string_to_array(p_other, ', ')) b
    WHERE split_part(a, ' ', 1) = split_part(b, ' ', 1)
$$;

-- Where numbers continue after a jump: at the time in microseconds, which no counter overtakes. If p_highest is ahead of the clock, or the clock is beyond
-- what a JSON number holds, only a fixed distance is left.
CREATE FUNCTION {{p}}outbox_jump_target(p_highest bigint) RETURNS bigint LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN c.us > p_highest AND c.us < 9000000000000000 THEN c.us ELSE p_highest + 1000000000 END
    FROM (SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint) c (us)
$$;

-- The identities that writers found, insert-only. A row commits with the first write under its identity.
CREATE TABLE {{p}}outbox_identity_change (
    id            uuid        NOT NULL DEFAULT gen_random_uuid(),
    generation    bigint      NOT NULL, -- the largest plus one; concurrent sessions may insert the same
    after_step    bigint      NOT NULL, -- the last row of outbox_restore_step at that moment
    at            timestamptz NOT NULL DEFAULT clock_timestamp(),
    previous      text        NOT NULL,
    identity      text        NOT NULL,
    next_sequence bigint,               -- where numbers jumped to; NULL: no jump was needed
    newest_at     timestamptz,          -- the last write under the previous identity; NULL: the identity is the same, and more of its parts can be read
    CONSTRAINT outbox_identity_change_pkey PRIMARY KEY (id)
);

-- The last recorded identity.
CREATE FUNCTION {{p}}outbox_identity_known() RETURNS text LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT k.identity FROM (SELECT s.id, 0::bigint AS generation, s.identity FROM {{p}}outbox_restore_step s WHERE s.action IN ('installed', 'started', 'finished', 'acknowledged')
        UNION ALL SELECT c.after_step, c.generation, c.identity FROM {{p}}outbox_identity_change c) k ORDER BY k.id DESC, k.generation DESC LIMIT 1
$$;

-- When the newest message was enqueued; NULL: none ever was. It runs in a producer's transaction, so its work is bounded: with more than 100,000 aggregates
-- and ids that are not of version 7, the answer may be too early. Index: outbox_message_message_id_key.
CREATE FUNCTION {{p}}outbox_newest_write() RETURNS timestamptz LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT greatest((SELECT max(a.last_created_at) FROM (SELECT g.last_created_at FROM {{p}}outbox_aggregate g LIMIT 100000) a),
        (SELECT max(m.created_at) FROM (SELECT o.created_at FROM {{p}}outbox_message o WHERE o.message_id < (SELECT {{p}}outbox_message_id())
            ORDER BY o.message_id DESC LIMIT 100) m))
$$;

-- The identity of the installation may lack parts that can be read now. Left to the first write, they would be lost with it.
INSERT INTO {{p}}outbox_identity_change (generation, after_step, previous, identity)
SELECT 1, (SELECT pg_catalog.max(s.id) FROM {{p}}outbox_restore_step s), k.known, i.present
FROM {{p}}outbox_identity_known() k (known), {{p}}outbox_restore_identity() i (present)
WHERE k.known <> i.present AND {{p}}outbox_identity_difference(k.known, i.present) IS NULL AND pg_catalog.length(i.present) > pg_catalog.length(k.known);

-- The change that nobody has answered with `restore finish` or `restore acknowledge`: the identity before it, and the last write under that identity. No row:
-- there is none. It need not have been noticed by a writer yet.
CREATE FUNCTION {{p}}outbox_identity_unanswered(p_current text) RETURNS TABLE (previous text, newest_at timestamptz)
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    answer record;
BEGIN
    SELECT s.id, s.identity INTO answer FROM {{p}}outbox_restore_step s WHERE s.action IN ('installed', 'finished', 'acknowledged') ORDER BY s.id DESC LIMIT 1;
    RETURN QUERY SELECT c.previous, c.newest_at FROM {{p}}outbox_identity_change c WHERE c.after_step >= answer.id AND c.newest_at IS NOT NULL
        ORDER BY c.generation, c.at LIMIT 1;
    IF FOUND THEN RETURN; END IF;
    previous := CASE WHEN {{p}}outbox_identity_difference(answer.identity, p_current) IS NOT NULL THEN answer.identity ELSE {{p}}outbox_identity_known() END;
    IF {{p}}outbox_identity_difference(previous, p_current) IS NULL THEN RETURN; END IF;
    newest_at := coalesce({{p}}outbox_newest_write(), (SELECT max(s.at) FROM {{p}}outbox_restore_step s));
    RETURN NEXT;
END
$$;

-- The lowest aggregate sequence that this session may give out. If the identity is not the last recorded one, it jumps and records that.
--
-- It locks and updates nothing, so producers neither wait for each other nor fail to serialize. Sessions that do not see each other's record each jump to
-- their own moment, and every such number is safe. The identity changes only with the server, the database or the tables, so a session keeps the answer in a
-- setting named after the table. A rollback undoes the setting along with the record.
CREATE FUNCTION {{p}}outbox_identity_notice() RETURNS bigint LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    present CONSTANT text := {{p}}outbox_restore_identity();
    minimum bigint;
BEGIN
    -- One statement, and so one snapshot: the messages of a session that has jumped are visible only together with its record.
    WITH seen AS MATERIALIZED (
        SELECT k.known, {{p}}outbox_identity_difference(k.known, present) AS difference, c.generation, greatest(c.minimum, t.minimum_sequence) AS minimum
        FROM {{p}}outbox_identity_known() k (known), {{p}}outbox_state t,
            (SELECT coalesce(max(i.generation), 0), max(i.next_sequence) FROM {{p}}outbox_identity_change i) c (generation, minimum)),
    recorded AS (
        INSERT INTO {{p}}outbox_identity_change (generation, after_step, previous, identity, next_sequence, newest_at)
        SELECT s.generation + 1, (SELECT max(r.id) FROM {{p}}outbox_restore_step r), s.known, present,
            -- A copy of an empty template is a new outbox, and starts at 1.
            CASE WHEN s.difference <> 'database' OR (s.difference IS NOT NULL AND EXISTS (SELECT FROM {{p}}outbox_aggregate))
                THEN {{p}}outbox_jump_target(s.minimum) END,
            CASE WHEN s.difference IS NOT NULL THEN coalesce({{p}}outbox_newest_write(), (SELECT max(r.at) FROM {{p}}outbox_restore_step r)) END
        FROM seen s WHERE NOT string_to_array(s.known, ', ') @> string_to_array(present, ', ')
        RETURNING next_sequence)
    SELECT coalesce((SELECT r.next_sequence FROM recorded r), (SELECT s.minimum FROM seen s), 1) INTO minimum;
    RETURN set_config('trilha.outbox_' || '{{p}}outbox_restore_step'::regclass::oid::text, minimum::text, false);
END
$$;

-- Runs in the caller's transaction and locks the aggregate's row until its commit, so sequences follow the order of commits. No text here may hold a backslash,
-- and the caller's collation must not decide a comparison. PL/pgSQL prepares each expression once per transaction, so keep the common path short.
CREATE OR REPLACE FUNCTION {{p}}outbox_enqueue(tenant_id text, aggregate_type text, aggregate_key text, message_type text, version text, payload text,
    origin text, correlation_id uuid, message_id uuid DEFAULT NULL, company_id text DEFAULT NULL, causation_id uuid DEFAULT NULL,
    traceparent text DEFAULT NULL, occurred_at timestamptz DEFAULT NULL) RETURNS {{p}}outbox_enqueued
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
DECLARE
    targets bigint; -- parameters are read as outbox_enqueue.NAME: bare names are columns
    aggregate bigint;
    sequence bigint;
    at timestamptz;
    woken bigint;
    range_start text;
    minimum bigint;
    wants_keys boolean;
    has_keys boolean;
    enqueued {{p}}outbox_enqueued;
BEGIN
    BEGIN
        IF (pg_column_size(ARRAY[outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, outbox_enqueue.message_type,
                outbox_enqueue.origin, outbox_enqueue.origin]) <= 248 -- 48 bytes of headers and at most 200 of text, so origin has at most 100
            AND '' NOT IN (outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, outbox_enqueue.message_type, outbox_enqueue.origin)
            AND outbox_enqueue.version COLLATE "C" ~ '^[1-9]?[0-9][.][1-9]?[0-9][.][1-9]?[0-9]$' AND outbox_enqueue.correlation_id IS NOT NULL
            AND octet_length(outbox_enqueue.payload) <= 1048576 AND json_typeof(outbox_enqueue.payload::json) = 'object') IS NOT TRUE THEN
            RAISE data_exception;
        ELSIF outbox_enqueue.company_id IS NOT NULL OR outbox_enqueue.traceparent IS NOT NULL OR outbox_enqueue.occurred_at IS NOT NULL THEN
            IF NOT (coalesce(octet_length(outbox_enqueue.company_id) BETWEEN 1 AND 255, true)
                AND coalesce(outbox_enqueue.traceparent COLLATE "C" LIKE '__-________________________________-________________-__'
                    AND outbox_enqueue.traceparent COLLATE "C" ~ '^[0-9a-f]+-[0-9a-f]+-[0-9a-f]+-[0-9a-f]+$', true) -- counted characters cost a state each
                AND coalesce(date_part('year', outbox_enqueue.occurred_at) BETWEEN 2 AND 9998, true)) THEN
                RAISE data_exception;
            END IF;
        END IF;
    EXCEPTION WHEN data_exception OR statement_too_complex THEN
        PERFORM {{p}}outbox_message_check(outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key,
            outbox_enqueue.message_type, outbox_enqueue.version, outbox_enqueue.payload, outbox_enqueue.origin, outbox_enqueue.correlation_id,
            outbox_enqueue.company_id, outbox_enqueue.traceparent, outbox_enqueue.occurred_at);
    END;
    -- All columns in the table's order: the scan then needs no projection.
    SELECT r.lowest, r.destinations, r.minimum_sequence, r.lane_keys INTO range_start, targets, minimum, wants_keys
    FROM {{p}}outbox_routing r WHERE r.lowest <= outbox_enqueue.message_type COLLATE "C" ORDER BY r.lowest DESC LIMIT 1;
    IF targets IS NULL THEN targets := {{p}}outbox_route_search(outbox_enqueue.message_type COLLATE "C"); END IF;
    minimum := greatest(minimum, coalesce(nullif(current_setting('trilha.outbox_' || '{{p}}outbox_restore_step'::regclass::oid::text, true), '')::bigint,
        {{p}}outbox_identity_notice()));

    INSERT INTO {{p}}outbox_aggregate AS k (tenant_id, aggregate_type, aggregate_key, last_sequence, last_created_at, awake, woken)
    VALUES (outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, minimum, clock_timestamp(), targets, targets)
    ON CONFLICT (tenant_id, aggregate_type, aggregate_key) DO UPDATE SET last_sequence = greatest(k.last_sequence + 1, minimum),
        last_created_at = greatest(k.last_created_at, clock_timestamp()), woken = targets & ~k.awake, awake = k.awake | targets
    WHERE NOT k.deferred
    RETURNING k.aggregate_id, k.last_sequence, k.last_created_at, k.woken, k.lane_keys INTO aggregate, sequence, at, woken, has_keys;
    IF (wants_keys OR has_keys OR sequence & 31 = 0 OR current_setting('transaction_isolation') <> 'read committed') IS NOT FALSE THEN -- NULL: deferred
        SELECT x.aggregate, x.sequence, x.at, x.woken INTO aggregate, sequence, at, woken
        FROM {{p}}outbox_enqueue_special(outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, targets, wants_keys,
            aggregate, sequence, at, woken, has_keys) x;
    END IF;
    IF woken <> 0 THEN
        IF woken = 1 THEN -- only the first destination, as in every outbox that has one: no need to read outbox_destination
            INSERT INTO {{p}}outbox_lane (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key, head_sequence)
            VALUES (0, outbox_enqueue.tenant_id, at, aggregate, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, sequence);
        ELSE
            INSERT INTO {{p}}outbox_lane (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key, head_sequence)
            SELECT d.destination, outbox_enqueue.tenant_id, at, aggregate, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, sequence
            FROM {{p}}outbox_destination d WHERE (woken >> d.destination) & 1 = 1;
        END IF;
    END IF;
    INSERT INTO {{p}}outbox_message AS m (aggregate_id, aggregate_sequence, destinations, created_at, message_id, tenant_id, company_id, aggregate_type,
        aggregate_key, message_type, version, origin, correlation_id, causation_id, traceparent, occurred_at, payload)
    VALUES (aggregate, sequence, targets, at, coalesce(outbox_enqueue.message_id, {{p}}outbox_message_id()), outbox_enqueue.tenant_id,
        outbox_enqueue.company_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, outbox_enqueue.message_type,
        outbox_enqueue.version, outbox_enqueue.origin, outbox_enqueue.correlation_id, outbox_enqueue.causation_id, outbox_enqueue.traceparent,
        coalesce(outbox_enqueue.occurred_at, at), outbox_enqueue.payload)
    RETURNING m.message_id, m.aggregate_sequence INTO enqueued;
    RETURN enqueued;
END
$$;

-- An import compares this counter with the aggregate's last sequence, so the counter makes the same jump.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_follow_minimum() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    NEW.imported := greatest(NEW.imported, (SELECT s.minimum_sequence FROM {{p}}outbox_state s),
        coalesce(nullif(current_setting('trilha.outbox_' || '{{p}}outbox_restore_step'::regclass::oid::text, true), '')::bigint, {{p}}outbox_identity_notice()));
    RETURN NEW;
END
$$;

-- recorded_identity equals current_identity unless a change is unanswered. No locks. Reads two small tables and the right end of six indexes.
CREATE OR REPLACE FUNCTION {{p}}outbox_restore_state() RETURNS TABLE (started_at timestamptz, started_by text, newest_at timestamptz, recorded_identity text,
        current_identity text, next_sequence bigint, sequences_behind bigint, grants bigint, highest_reported bigint)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    SELECT o.at, o.user_name, coalesce(o.newest_at, u.newest_at), coalesce(u.previous, i.present), i.present,
        greatest((SELECT max(s.next_sequence) FROM {{p}}outbox_restore_step s), (SELECT max(c.next_sequence) FROM {{p}}outbox_identity_change c)),
        {{p}}outbox_restore_sequences(false), (SELECT count(*) FROM {{p}}outbox_restore_grant),
        (SELECT max(s.highest_sequence) FROM {{p}}outbox_restore_step s WHERE s.id > o.id)
    FROM {{p}}outbox_restore_identity() i (present) LEFT JOIN LATERAL {{p}}outbox_identity_unanswered(i.present) u ON true
    LEFT JOIN {{p}}outbox_restore_open o ON true
$$;

-- Applies and records one step; the library has checked that it is allowed now. Only for the outbox's owner. Steps are serialised by the table's lock.
-- Producers wait for nothing here. 'started' reads outbox_aggregate once.
CREATE OR REPLACE FUNCTION {{p}}outbox_restore_apply(p_action text, p_user text, p_reason text, p_next bigint, p_grants text, p_destination text, p_unsettled bigint,
    p_missing bigint, p_highest bigint) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    minimum bigint;
    newest timestamptz;
    last_grant bigint;
BEGIN
    LOCK TABLE {{p}}outbox_restore_step IN SHARE ROW EXCLUSIVE MODE;
    PERFORM {{p}}outbox_restore_sequences(true);
    IF p_action = 'started' THEN
        SELECT greatest(p_next, max(a.last_sequence) + 1), max(a.last_created_at) INTO p_next, newest FROM {{p}}outbox_aggregate a;
        newest := coalesce((SELECT s.newest_at FROM {{p}}outbox_restore_state() s), newest);
        SELECT max(c.id) INTO last_grant FROM {{p}}outbox_service_change c;
    ELSIF p_action = 'finished' THEN
        PERFORM {{p}}outbox_identity_notice(); -- a failover during the restore
    END IF;
    IF p_action IN ('started', 'finished') THEN
        p_next := greatest(p_next, (SELECT max(c.next_sequence) FROM {{p}}outbox_identity_change c));
        UPDATE {{p}}outbox_state s SET dispatch_held = (p_action = 'started'), minimum_sequence = greatest(s.minimum_sequence, p_next) WHERE s.id = 1
        RETURNING s.minimum_sequence INTO STRICT minimum;
        UPDATE {{p}}outbox_lane SET state = 'R', lease_owner = NULL, due_at = clock_timestamp() WHERE state = 'L';
    END IF;
    IF p_action = 'finished' THEN
        IF p_grants = 'revoke' THEN
            LOCK TABLE {{p}}outbox_service_change IN SHARE ROW EXCLUSIVE MODE;
            INSERT INTO {{p}}outbox_service_change (action, credential, destination, tenant_id, company_id, operation, user_name, reason)
            SELECT 'trilha.service-grant.revoked', g.credential, g.destination, g.tenant_id, g.company_id, g.operation, p_user, p_reason
            FROM {{p}}outbox_restore_grant g;
        END IF;
        PERFORM {{p}}outbox_hint();
    END IF;
    INSERT INTO {{p}}outbox_restore_step (id, action, identity, next_sequence, newest_at, last_grant, destination, unsettled, missing, highest_sequence,
        grants, user_name, reason)
    VALUES ((SELECT coalesce(max(s.id), 0) + 1 FROM {{p}}outbox_restore_step s), p_action, {{p}}outbox_restore_identity(), minimum, newest, last_grant,
        p_destination, p_unsettled, p_missing, p_highest, p_grants, p_user, p_reason);
END
$$;
