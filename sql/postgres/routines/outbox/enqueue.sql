-- Enqueueing a message.

-- Locks an aggregate's row, which it creates if there is none. False: another transaction held it for all of p_wait.
CREATE OR REPLACE FUNCTION {{p}}outbox_aggregate_try_lock(p_tenant text, p_type text, p_key text, p_wait text)
    RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = 0 AS $$
BEGIN
    PERFORM set_config('lock_timeout', p_wait, true);
    INSERT INTO {{p}}outbox_aggregate
        (tenant_id, aggregate_type, aggregate_key, last_sequence, last_created_at, awake, woken)
    VALUES (p_tenant, p_type, p_key, 0, clock_timestamp(), 0, 0)
    ON CONFLICT (tenant_id, aggregate_type, aggregate_key) DO UPDATE
    SET woken = 0
    WHERE false;
    IF FOUND THEN -- it was inserted
        UPDATE {{p}}outbox_aggregate k
        SET last_sequence = f.highest
        FROM (
            SELECT greatest(s.first_sequence - 1, pg_sequence_last_value('{{p}}outbox_highest_purged'))
            FROM {{p}}outbox_state s
            WHERE s.id = 1) f (highest)
        WHERE k.tenant_id = p_tenant COLLATE "C"
            AND k.aggregate_type = p_type COLLATE "C"
            AND k.aggregate_key = p_key COLLATE "C"
            AND f.highest > 0;
    END IF;
    RETURN true;
EXCEPTION WHEN lock_not_available THEN
    RETURN false;
END
$$;

-- Enqueues a message with outbox_save. Refuses the id of a delayed message.
-- A caller that gives an id can ask for leases in the local setting trilha.lease (docs/adr/0144), whose lines are that
-- id, the owner, the milliseconds and the destinations. The answer of outbox_save then replaces them, so that a
-- rollback to a savepoint undoes it with the message. This needs no further privilege, and older outboxes ignore it.
CREATE OR REPLACE FUNCTION {{p}}outbox_enqueue(tenant_id text, aggregate_type text, aggregate_key text,
    message_type text, version text, payload text, origin text, correlation_id uuid, message_id uuid DEFAULT NULL,
    company_id text DEFAULT NULL, causation_id uuid DEFAULT NULL, traceparent text DEFAULT NULL,
    occurred_at timestamptz DEFAULT NULL) RETURNS {{p}}outbox_enqueued
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    asked text[];
BEGIN
    IF message_id IS NULL THEN
        message_id := {{p}}outbox_message_id();
    ELSE
        PERFORM {{p}}outbox_delayed_check_id(message_id);
        asked := string_to_array(current_setting('trilha.lease', true), chr(10));
        IF asked[1] = message_id::text THEN
            RETURN (message_id, split_part(set_config('trilha.lease', {{p}}outbox_save(tenant_id, aggregate_type,
                aggregate_key, message_type, version, payload, origin, correlation_id, message_id, company_id,
                causation_id, traceparent, occurred_at, asked[4:], -1, asked[2], asked[3]::bigint), true), chr(10),
                1)::bigint)::{{p}}outbox_enqueued;
        END IF;
    END IF;
    RETURN (message_id, {{p}}outbox_save(tenant_id, aggregate_type, aggregate_key, message_type, version, payload,
        origin, correlation_id, message_id, company_id, causation_id, traceparent, occurred_at, NULL, NULL, NULL,
        NULL)::bigint)::{{p}}outbox_enqueued;
END
$$;

-- The less common cases of outbox_save, which holds the aggregate's lock and has set the search path. The INOUT
-- values are what its upsert returned: all NULL while the counter is deferred. On return, `woken` has a bit for each
-- lane that the caller must insert.
CREATE OR REPLACE FUNCTION {{p}}outbox_enqueue_special(p_tenant text, p_type text, p_key text, p_targets bigint,
    p_wants_keys boolean, INOUT aggregate bigint, INOUT sequence bigint, INOUT at timestamptz, INOUT woken bigint,
    p_has_keys boolean)
    LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
    SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    has_keys boolean := p_has_keys;
    lanes bigint;
BEGIN
    IF aggregate IS NULL THEN
        SELECT a.aggregate_id, a.lane_keys, p_targets & ~a.awake, m.aggregate_sequence + 1,
            greatest(m.created_at, clock_timestamp())
        INTO STRICT aggregate, has_keys, woken, sequence, at
        FROM {{p}}outbox_aggregate a
        CROSS JOIN LATERAL (
            SELECT o.aggregate_sequence, o.created_at
            FROM {{p}}outbox_message o
            WHERE o.aggregate_id = a.aggregate_id
            ORDER BY o.aggregate_sequence DESC
            LIMIT 1) m
        WHERE a.tenant_id = p_tenant COLLATE "C"
            AND a.aggregate_type = p_type COLLATE "C"
            AND a.aggregate_key = p_key COLLATE "C";
        IF woken <> 0 THEN
            UPDATE {{p}}outbox_aggregate a
            SET awake = a.awake | p_targets
            WHERE a.tenant_id = p_tenant COLLATE "C"
                AND a.aggregate_type = p_type COLLATE "C"
                AND a.aggregate_key = p_key COLLATE "C";
        END IF;
    ELSIF sequence & 31 = 0 THEN
        -- Deferring is always correct. It pays when the last 16 messages were enqueued since this transaction began.
        IF EXISTS (
            SELECT FROM {{p}}outbox_message o
            WHERE o.aggregate_id = aggregate
                AND o.aggregate_sequence = sequence - 16
                AND o.created_at >= transaction_timestamp()) THEN
            UPDATE {{p}}outbox_aggregate a
            SET deferred = true
            WHERE a.tenant_id = p_tenant COLLATE "C"
                AND a.aggregate_type = p_type COLLATE "C"
                AND a.aggregate_key = p_key COLLATE "C";
            INSERT INTO {{p}}outbox_deferred_counter VALUES (aggregate, p_tenant, p_type, p_key);
        END IF;
    END IF;
    IF has_keys THEN
        WITH added AS (
            INSERT INTO {{p}}outbox_lane_key (aggregate_id, destination)
            SELECT aggregate, d.destination
            FROM {{p}}outbox_destination d
            WHERE (p_targets >> d.destination) & 1 = 1
            ON CONFLICT DO NOTHING
            RETURNING destination
        )
        SELECT coalesce(bit_or(1::bigint << k.destination), 0)
        INTO woken
        FROM added k;
    ELSIF p_wants_keys OR current_setting('transaction_isolation') <> 'read committed' THEN
        -- `awake` is still exact: it names the lanes that exist and those that the caller is about to insert
        UPDATE {{p}}outbox_aggregate a
        SET lane_keys = true
        WHERE a.tenant_id = p_tenant COLLATE "C"
            AND a.aggregate_type = p_type COLLATE "C"
            AND a.aggregate_key = p_key COLLATE "C"
        RETURNING a.awake
        INTO lanes;
        INSERT INTO {{p}}outbox_lane_key (aggregate_id, destination)
        SELECT aggregate, n
        FROM generate_series(0, 62) n
        WHERE (lanes >> n) & 1 = 1;
    END IF;
END
$$;

-- Ends the sleep of this outbox's workers when the transaction commits. For what operators do, never for an enqueue:
-- transactions that notify commit one after the other. Called inside functions that have set their search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_hint() RETURNS void LANGUAGE sql AS $$
    SELECT pg_notify('trilha_outbox', (parse_ident('{{p}}outbox_lane'))[1])
$$;

-- A message's last correction before which the destination had refused every attempt; NULL: there is none. No locks.
-- Index: outbox_revision_pkey.
CREATE OR REPLACE FUNCTION {{p}}outbox_id_revision(p_destination smallint, p_aggregate bigint, p_sequence bigint)
    RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT max(r.revision)
    FROM {{p}}outbox_revision r
    WHERE r.aggregate_id = p_aggregate AND r.aggregate_sequence = p_sequence AND (r.refused_by >> p_destination) & 1 = 1
$$;

-- Whether a failure is one with which a destination refuses a number that it has seen before.
CREATE OR REPLACE FUNCTION {{p}}outbox_is_conflict(p_code text, p_text text) RETURNS boolean
    LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT p_code IN ('AGGREGATE_SEQUENCE_REUSED', 'INBOX_CONFLICT', 'COMMAND_REFUSED')
        OR (p_code = 'WEBHOOK_REFUSED' AND p_text ~ 'answered (409|422)')
$$;

-- Whether a message is valid by a test that is quicker, and stricter, than outbox_message_check. It raises for a
-- payload that is not JSON. The planner inlines it. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_is_usual(p_tenant text, p_type text, p_key text, p_name text, p_version text,
    p_payload text, p_origin text, p_correlation uuid) RETURNS boolean
    LANGUAGE sql STABLE AS $$
    -- 48 bytes of headers and at most 200 of text, so origin has at most 100
    SELECT pg_column_size(ARRAY[p_tenant, p_type, p_key, p_name, p_origin, p_origin]) <= 248
        AND '' NOT IN (p_tenant, p_type, p_key, p_name, p_origin)
        AND p_version COLLATE "C" ~ '^[1-9]?[0-9][.][1-9]?[0-9][.][1-9]?[0-9]$'
        AND p_correlation IS NOT NULL
        AND octet_length(p_payload) <= 1048576
        AND json_typeof(p_payload::json) = 'object'
$$;

-- The same for its optional fields.
CREATE OR REPLACE FUNCTION {{p}}outbox_is_usual(p_company text, p_trace text, p_occurred timestamptz) RETURNS boolean
    LANGUAGE sql STABLE AS $$
    SELECT coalesce(octet_length(p_company) BETWEEN 1 AND 255, true)
        AND coalesce(p_trace COLLATE "C" LIKE '__-________________________________-________________-__'
            AND p_trace COLLATE "C" ~ '^[0-9a-f]+-[0-9a-f]+-[0-9a-f]+-[0-9a-f]+$',
            true) -- counted characters cost a state each
        AND coalesce(date_part('year', p_occurred) BETWEEN 2 AND 9998, true)
$$;

-- Raises whatever is wrong with a message. Called inside functions that have set their search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_message_check(tenant_id text, aggregate_type text, aggregate_key text,
    message_type text, version text, payload text, origin text, correlation_id uuid, company_id text, traceparent text,
    occurred_at timestamptz) RETURNS void
    LANGUAGE plpgsql AS $$
DECLARE
    fault text := CASE
        WHEN coalesce(char_length(tenant_id), 0) NOT BETWEEN 1 AND 255 THEN 'tenant_id must have 1 to 255 characters'
        WHEN coalesce(char_length(aggregate_type), 0) NOT BETWEEN 1 AND 255
            THEN 'aggregate_type must have 1 to 255 characters'
        WHEN coalesce(char_length(aggregate_key), 0) NOT BETWEEN 1 AND 255
            THEN 'aggregate_key must have 1 to 255 characters'
        WHEN octet_length(tenant_id || aggregate_type || aggregate_key) > 2400
            -- an entry of an index has at most 2704
            THEN 'tenant_id, aggregate_type and aggregate_key must have at most 2400 bytes together'
        WHEN coalesce(char_length(message_type), 0) NOT BETWEEN 1 AND 255
            THEN 'message_type must have 1 to 255 characters'
        WHEN coalesce(char_length(version), 0) NOT BETWEEN 1 AND 20
            OR version COLLATE "C" !~ '^(0|[1-9][0-9]*)([.](0|[1-9][0-9]*)){2}'
                '(-[0-9A-Za-z-]+([.][0-9A-Za-z-]+)*)?([+][0-9A-Za-z-]+([.][0-9A-Za-z-]+)*)?$'
            THEN 'version must be a semantic version of at most 20 characters, as 1.0.0'
        WHEN coalesce(char_length(origin), 0) NOT BETWEEN 1 AND 100 THEN 'origin must have 1 to 100 characters'
        WHEN correlation_id IS NULL THEN 'correlation_id is needed'
        WHEN char_length(company_id) NOT BETWEEN 1 AND 255 THEN 'company_id must have 1 to 255 characters or be NULL'
        WHEN traceparent COLLATE "C" !~ '^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$'
            THEN 'traceparent must be as W3C Trace Context says'
        WHEN occurred_at NOT BETWEEN '0001-01-01 00:00:00+00' AND '9999-12-31 23:59:59.999999+00'
            THEN 'occurred_at must be in the years 1 to 9999'
        ELSE {{p}}outbox_payload_fault(payload)
    END;
BEGIN
    IF fault IS NOT NULL THEN RAISE EXCEPTION '%', fault USING ERRCODE = 'TL001'; END IF;
END
$$;

-- The lowest sequence that this session may give a message, from outbox_routing's minimum. It notices a restore. The
-- planner inlines it. The caller has set the search path.
-- p_steps is outbox_restore_step, as a constant in the caller's own text. Only there does it make a change to that
-- table discard the plan, which outbox_identity_planned needs.
CREATE OR REPLACE FUNCTION {{p}}outbox_minimum_sequence(p_minimum bigint, p_steps regclass) RETURNS bigint
    LANGUAGE sql AS $$
    SELECT greatest(p_minimum, coalesce({{p}}outbox_identity_planned(),
        nullif(current_setting('trilha.outbox_' || p_steps::oid::text, true), '')::bigint,
        {{p}}outbox_identity_notice()))
$$;

-- UUIDv7: the version's two bits are set in a random id whose first 48 bits are the time in milliseconds. Without a
-- search path of its own and so part of the caller's plan: a call costs as much as the whole INSERT of a message.
CREATE OR REPLACE FUNCTION {{p}}outbox_message_id() RETURNS uuid LANGUAGE sql VOLATILE AS $$
    SELECT pg_catalog.encode(pg_catalog.set_bit(pg_catalog.set_bit(pg_catalog.overlay(
        pg_catalog.uuid_send(pg_catalog.gen_random_uuid()),
        pg_catalog.substring(pg_catalog.int8send(
            (pg_catalog.date_part('epoch', pg_catalog.clock_timestamp()) OPERATOR(pg_catalog.*) 1000)::pg_catalog.int8),
            3),
        1, 6),
        52, 1),
        53, 1),
        'hex')::pg_catalog.uuid
$$;

-- What is wrong with a payload, or NULL. Called inside functions that have set their search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_payload_fault(payload text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    IF payload IS NULL THEN RETURN 'payload is needed'; END IF;
    IF pg_catalog.octet_length(payload) > 1048576 THEN RETURN 'payload must have at most 1048576 bytes'; END IF;
    RETURN CASE
        WHEN pg_catalog.json_typeof(payload::pg_catalog.json) <> 'object' THEN 'payload must be a JSON object'
    END;
EXCEPTION
    WHEN data_exception THEN RETURN 'payload must be a JSON object';
    WHEN statement_too_complex THEN RETURN 'payload nests too deeply';
END
$$;

-- Trigger that keeps a table insert-only.
CREATE OR REPLACE FUNCTION {{p}}outbox_refuse_change() RETURNS trigger
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RAISE EXCEPTION '% is insert-only: % refused', TG_TABLE_NAME, TG_OP USING ERRCODE = 'TL001';
END
$$;

-- Fails as the unique index of outbox_message does, so that callers handle one error.
CREATE OR REPLACE FUNCTION {{p}}outbox_refuse_message_id() RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RAISE unique_violation USING CONSTRAINT = 'outbox_message_message_id_key',
        MESSAGE = 'a message with this message_id is in the outbox already (outbox_message_message_id_key)';
END
$$;

-- Reports the caller's transaction in an INFO notice, for a client that cannot read a further result set.
-- The notice has SQLSTATE TL900 and six words: the transaction's id, the server's start time, the backend's process
-- id, whether a synchronous standby is configured, whether the caller may lease its lanes, and whether it may call
-- outbox_save (each t or f). The server sends INFO at once, whatever client_min_messages says. No locks.
CREATE OR REPLACE PROCEDURE {{p}}outbox_report_transaction()
    LANGUAGE plpgsql AS $$
BEGIN
    RAISE INFO SQLSTATE 'TL900'
        USING MESSAGE = pg_catalog.concat_ws(' ', pg_catalog.pg_current_xact_id(),
            extract(epoch FROM pg_catalog.pg_postmaster_start_time()), pg_catalog.pg_backend_pid(),
            pg_catalog.textne(pg_catalog.current_setting('synchronous_standby_names'), ''),
            CASE
                WHEN NOT pg_catalog.has_function_privilege('{{p}}outbox_save(pg_catalog.text, pg_catalog.text, '
                    'pg_catalog.text, pg_catalog.text, pg_catalog.text, pg_catalog.text, pg_catalog.text, '
                    'pg_catalog.uuid, pg_catalog.uuid, pg_catalog.text, pg_catalog.uuid, pg_catalog.text, '
                    'pg_catalog.timestamptz, pg_catalog.text[], bigint, pg_catalog.text, '
                    'bigint)'::pg_catalog.regprocedure, 'EXECUTE') THEN 'f f'
                WHEN pg_catalog.has_function_privilege('{{p}}outbox_saved_lease(pg_catalog.text, pg_catalog.uuid, '
                    'pg_catalog.text, bigint)'::pg_catalog.regprocedure, 'EXECUTE') THEN 't t'
                ELSE 'f t'
            END);
END
$$;

-- Enqueues a message under an id that its caller has just made.
-- Runs in the caller's transaction and locks the aggregate's row until its commit, so sequences follow the order of
-- commits. No text here may hold a backslash, and the caller's collation must not decide a comparison. PL/pgSQL
-- prepares each expression once per transaction, so keep the common path short.
-- A transaction that writes to several aggregates takes them in the order of (tenant, type, key), or repeats on 40P01.
--
-- p_destinations are those that the caller expects: one that never had a route for the type is refused. Bit N of
-- p_leases asks to lease the lane of destination N + 1 of that list for p_owner, a relay in the caller's process.
-- With p_leases -1 it asks for all of them, and expects none.
-- Returns the sequence, and after it a line for each destination: the report of its lease, or its outbox_route_state.
CREATE OR REPLACE FUNCTION {{p}}outbox_save(p_tenant text, p_type text, p_key text, p_name text, p_version text,
    p_payload text, p_origin text, p_correlation uuid, p_message uuid, p_company text, p_causation uuid, p_trace text,
    p_occurred timestamptz, p_destinations text[], p_leases bigint, p_owner text, p_lease_ms bigint) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    targets bigint;
    aggregate bigint;
    sequence bigint;
    at timestamptz;
    wakes bigint;
    range_start text;
    minimum bigint;
    highest_purged bigint;
    wants_keys boolean;
    has_keys boolean;
    wanted text;
    number smallint;
    is_plain boolean;
    is_first boolean;
    answer text;
BEGIN
    BEGIN
        IF {{p}}outbox_is_usual(p_tenant, p_type, p_key, p_name, p_version, p_payload, p_origin, p_correlation)
            IS NOT TRUE THEN
            RAISE data_exception;
        ELSIF p_company IS NOT NULL OR p_trace IS NOT NULL OR p_occurred IS NOT NULL THEN
            IF NOT {{p}}outbox_is_usual(p_company, p_trace, p_occurred) THEN RAISE data_exception; END IF;
        END IF;
    EXCEPTION WHEN data_exception OR statement_too_complex THEN
        PERFORM {{p}}outbox_message_check(p_tenant, p_type, p_key, p_name, p_version, p_payload, p_origin,
            p_correlation, p_company, p_trace, p_occurred);
    END;
    -- All columns in the table's order: the scan then needs no projection.
    SELECT r.lowest, r.destinations, r.minimum_sequence, r.lane_keys
    INTO range_start, targets, minimum, wants_keys
    FROM {{p}}outbox_routing r
    WHERE r.lowest <= p_name COLLATE "C"
    ORDER BY r.lowest DESC
    LIMIT 1;
    IF targets IS NULL THEN -- it has no route, or another dispatcher has its path
        IF p_leases = -1 THEN p_destinations := NULL; END IF;
        PERFORM {{p}}outbox_route_state(p_name, d.name) FROM unnest(p_destinations) d (name);
        targets := {{p}}outbox_route_search(p_name COLLATE "C");
        p_leases := NULL;
    END IF;
    minimum := {{p}}outbox_minimum_sequence(minimum, '{{p}}outbox_restore_step'::regclass);

    -- A purge may have deleted an earlier row of this aggregate, also while this statement waited.
    INSERT INTO {{p}}outbox_aggregate AS k
        (tenant_id, aggregate_type, aggregate_key, last_sequence, last_created_at, awake, woken)
    VALUES (p_tenant, p_type, p_key, greatest(minimum, pg_sequence_last_value('{{p}}outbox_highest_purged') + 1),
        clock_timestamp(), targets, targets)
    ON CONFLICT (tenant_id, aggregate_type, aggregate_key) DO UPDATE
    SET last_sequence = greatest(k.last_sequence + 1, minimum),
        last_created_at = greatest(k.last_created_at, clock_timestamp()), woken = targets & ~k.awake,
        awake = k.awake | targets
    WHERE NOT k.deferred
    RETURNING k.aggregate_id, k.last_sequence, k.last_created_at, k.woken, k.lane_keys, k.xmax = 0,
        -- only for a row that was inserted
        CASE WHEN k.xmax = 0 THEN pg_sequence_last_value('{{p}}outbox_highest_purged') END
    INTO aggregate, sequence, at, wakes, has_keys, is_first, highest_purged;
    IF highest_purged >= sequence THEN
        sequence := highest_purged + 1;
        UPDATE {{p}}outbox_aggregate k
        SET last_sequence = sequence
        WHERE k.aggregate_id = aggregate;
    END IF;
    IF (wants_keys OR has_keys OR sequence & 31 = 0 OR current_setting('transaction_isolation') <> 'read committed')
        IS NOT FALSE THEN -- NULL: deferred
        SELECT x.aggregate, x.sequence, x.at, x.woken
        INTO aggregate, sequence, at, wakes
        FROM {{p}}outbox_enqueue_special(p_tenant, p_type, p_key, targets, wants_keys, aggregate, sequence, at, wakes,
            has_keys) x;
    END IF;

    answer := sequence;
    IF p_destinations IS NOT NULL THEN
        FOREACH wanted IN ARRAY p_destinations LOOP
            SELECT d.destination, d.name INTO number, range_start FROM {{p}}outbox_destination d WHERE d.name = wanted;
            is_plain := CASE
                WHEN p_leases & (wakes >> number) & 1 = 1
                    THEN {{p}}outbox_may_lease(number, wanted, p_tenant, p_owner, at)
            END;
            IF is_plain IS NULL THEN
                answer := answer || chr(10) || CASE
                    WHEN (targets >> number) & 1 = 1 OR p_leases = -1 THEN 'Installed'
                    ELSE {{p}}outbox_route_state(p_name, wanted)
                END;
            ELSE
                -- The lease counts from the message's creation, so that outbox_saved_lease finds it by the message.
                INSERT INTO {{p}}outbox_lane AS l (destination, tenant_id, due_at, aggregate_id, aggregate_type,
                    aggregate_key, head_sequence, state, lease_owner, lease_token)
                VALUES (number, p_tenant, at + p_lease_ms * interval '1 ms', aggregate, p_type, p_key, sequence, 'L',
                    p_owner, nextval('{{p}}outbox_lease_token'))
                RETURNING format('%s%s{"aggregate_id":%s,"sequence":%s,"token":%s,"place":"%s","until":%s,"server":%s,'
                    '"outbox_id":%s,"is_first":%s,"is_free":true,"is_plain":%s}', answer, chr(10), aggregate, sequence,
                    l.lease_token, l.ctid, extract(epoch FROM l.due_at) * 1000000,
                    extract(epoch FROM pg_postmaster_start_time()) * 1000000,
                    (SELECT s.outbox_id FROM {{p}}outbox_state s), (is_first IS TRUE)::text, is_plain::text)
                INTO answer;
                wakes := wakes # (1::bigint << number);
            END IF;
            p_leases := p_leases >> 1;
        END LOOP;
    END IF;
    -- only the first destination, as in every outbox that has one: no need to read outbox_destination
    IF wakes = 1 THEN
        INSERT INTO {{p}}outbox_lane
            (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key, head_sequence)
        VALUES (0, p_tenant, at, aggregate, p_type, p_key, sequence);
    ELSIF wakes <> 0 THEN
        INSERT INTO {{p}}outbox_lane
            (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key, head_sequence)
        SELECT d.destination, p_tenant, at, aggregate, p_type, p_key, sequence
        FROM {{p}}outbox_destination d
        WHERE (wakes >> d.destination) & 1 = 1;
    END IF;
    INSERT INTO {{p}}outbox_message (aggregate_id, aggregate_sequence, destinations, created_at, message_id, tenant_id,
        company_id, aggregate_type, aggregate_key, message_type, version, origin, correlation_id, causation_id,
        traceparent, occurred_at, payload)
    VALUES (aggregate, sequence, targets, at, p_message, p_tenant, p_company, p_type, p_key, p_name, p_version,
        p_origin, p_correlation, p_causation, p_trace, coalesce(p_occurred, at), p_payload);
    RETURN answer;
END
$$;

-- A time in microseconds since 1970.
CREATE OR REPLACE FUNCTION {{p}}outbox_to_us(p_at timestamptz) RETURNS bigint
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT (extract(epoch FROM p_at) * 1000000)::bigint
$$;
