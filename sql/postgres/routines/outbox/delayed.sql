-- Delayed messages.

-- Deletes the tenant's waiting message with this key. True: it will never be sent, once the caller commits. False: none
-- was waiting. It waits for a promotion of that message, and locks its row.
-- Index: outbox_delayed_key.
CREATE OR REPLACE FUNCTION {{p}}outbox_cancel_delayed(tenant_id text, delay_key text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
BEGIN
    IF (char_length(outbox_cancel_delayed.tenant_id) BETWEEN 1 AND 255
        AND char_length(outbox_cancel_delayed.delay_key) BETWEEN 1 AND 255) IS NOT TRUE THEN
        RAISE EXCEPTION 'tenant_id and delay_key must have 1 to 255 characters' USING ERRCODE = 'TL001';
    END IF;
    DELETE FROM {{p}}outbox_delayed d
    WHERE d.tenant_id = outbox_cancel_delayed.tenant_id COLLATE "C"
        AND d.delay_key = outbox_cancel_delayed.delay_key COLLATE "C";
    RETURN FOUND;
END
$$;

-- As outbox_cancel_delayed, and says why nothing was cancelled: 'cancelled', 'not_waiting', or 'other_tenant' if only
-- another tenant has this key.
-- Index: outbox_delayed_key; a miss descends it twice for each tenant that has keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_cancel_delayed_outcome(tenant_id text, delay_key text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
BEGIN
    IF {{p}}outbox_cancel_delayed($1, $2) THEN RETURN 'cancelled'; END IF;
    RETURN CASE
        WHEN EXISTS (
            WITH RECURSIVE tenant(id) AS (
                SELECT min(d.tenant_id)
                FROM {{p}}outbox_delayed d
                WHERE d.delay_key IS NOT NULL
                UNION ALL
                SELECT (
                    SELECT min(d.tenant_id)
                    FROM {{p}}outbox_delayed d
                    WHERE d.delay_key IS NOT NULL AND d.tenant_id > t.id)
                FROM tenant t
                WHERE t.id IS NOT NULL
            )
            SELECT FROM tenant t
            WHERE t.id <> $1 COLLATE "C"
                AND (SELECT true FROM {{p}}outbox_delayed d WHERE d.tenant_id = t.id AND d.delay_key = $2 COLLATE "C"))
            THEN 'other_tenant'
        ELSE 'not_waiting'
    END;
END
$$;

-- For an application's tests: makes every waiting message due p_ms earlier. Only for the outbox's owner. Locks every
-- row.
CREATE OR REPLACE FUNCTION {{p}}outbox_delayed_advance(p_ms bigint) RETURNS void
    LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    UPDATE {{p}}outbox_delayed d
    SET due_at = greatest(d.due_at - p_ms * interval '1 ms', '1970-01-01 00:00:00+00')
$$;

-- Appends a delayed message to its aggregate as outbox_enqueue would. The caller has locked both.
CREATE OR REPLACE FUNCTION {{p}}outbox_delayed_append(p_message uuid) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d {{p}}outbox_delayed%ROWTYPE;
    route record;
    a record;
BEGIN
    DELETE FROM {{p}}outbox_delayed o
    WHERE o.message_id = p_message
    RETURNING *
    INTO STRICT d;
    SELECT coalesce(r.destinations, d.destinations) AS targets, r.lane_keys,
        greatest(r.minimum_sequence,
            coalesce(nullif(current_setting('trilha.outbox_' || '{{p}}outbox_restore_step'::regclass::oid::text, true),
                '')::bigint,
                {{p}}outbox_identity_notice())) AS minimum
    INTO STRICT route
    FROM (
        SELECT *
        FROM {{p}}outbox_routing g
        WHERE g.lowest <= d.message_type COLLATE "C"
        ORDER BY g.lowest DESC
        LIMIT 1) r;
    UPDATE {{p}}outbox_aggregate k
    SET last_sequence = greatest(k.last_sequence + 1, route.minimum),
        last_created_at = greatest(k.last_created_at, clock_timestamp()), woken = route.targets & ~k.awake,
        awake = k.awake | route.targets
    WHERE k.tenant_id = d.tenant_id
        AND k.aggregate_type = d.aggregate_type
        AND k.aggregate_key = d.aggregate_key
        AND NOT k.deferred
    RETURNING k.aggregate_id AS aggregate, k.last_sequence AS sequence, k.last_created_at AS at, k.woken, k.lane_keys
    INTO a;
    SELECT x.*
    INTO a
    FROM {{p}}outbox_enqueue_special(d.tenant_id, d.aggregate_type, d.aggregate_key, route.targets, route.lane_keys,
        a.aggregate, a.sequence, a.at, a.woken, a.lane_keys) x;
    INSERT INTO {{p}}outbox_lane
        (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key, head_sequence)
    SELECT n, d.tenant_id, a.at, a.aggregate, d.aggregate_type, d.aggregate_key, a.sequence
    FROM generate_series(0, 62) n
    WHERE (a.woken >> n) & 1 = 1;
    INSERT INTO {{p}}outbox_message (aggregate_id, aggregate_sequence, destinations, created_at, message_id, tenant_id,
        company_id, aggregate_type, aggregate_key, message_type, version, origin, correlation_id, causation_id,
        traceparent, occurred_at, payload, written_at)
    VALUES (a.aggregate, a.sequence, route.targets, a.at, d.message_id, d.tenant_id, d.company_id, d.aggregate_type,
        d.aggregate_key, d.message_type, d.version, d.origin, d.correlation_id, d.causation_id, d.traceparent,
        d.occurred_at, CASE WHEN d.revision = 1 THEN d.payload ELSE '{"trilha_apagado":{}}' END, d.written_at);
    IF d.revision > 1 THEN -- as outbox_subject_erase leaves a message
        INSERT INTO {{p}}outbox_revision
            (message_id, aggregate_id, aggregate_sequence, revision, user_name, reason, diff, payload)
        VALUES (d.message_id, a.aggregate, a.sequence, 2, 'trilha', 'erased while it was delayed',
            '[{"op":"replace","path":""}]', d.payload);
    END IF;
END
$$;

-- Refuses the id of a waiting message. Index: outbox_delayed_pkey, also if the table was empty when the plan was made.
CREATE OR REPLACE FUNCTION {{p}}outbox_delayed_check_id(p_message uuid) RETURNS void
    LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
BEGIN
    PERFORM {{p}}outbox_refuse_message_id()
    FROM {{p}}outbox_delayed d
    WHERE d.message_id = p_message;
END
$$;

-- How many wait (above 100,000: the planner's estimate), how many of them are late by more than p_late_ms or can never
-- be promoted (up to 100,000), the earliest due time, and how late that message is. An overdue schedule counts as
-- one late message. No locks. Index: outbox_delayed_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_delayed_count(p_late_ms bigint)
    RETURNS TABLE (waiting bigint, overdue bigint, id_taken bigint, next_due_at timestamptz, late_us bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_sort = off SET jit = off AS $$
    SELECT CASE
        WHEN w.n < 100000 THEN w.n
        ELSE greatest(w.n, (SELECT c.reltuples::bigint FROM pg_class c WHERE c.oid = '{{p}}outbox_delayed'::regclass))
    END,
        t.n
            + (
                SELECT count(*)
                FROM (
                    SELECT FROM {{p}}outbox_delayed d
                    WHERE NOT d.id_taken
                        AND d.due_at < statement_timestamp() - p_late_ms * interval '1 ms'
                        AND d.written_at < statement_timestamp() - p_late_ms * interval '1 ms'
                        AND (d.schedule IS NULL OR NOT {{p}}outbox_schedule_holds(d.schedule))
                    ORDER BY d.due_at
                    LIMIT 100000) o)
            + (
                SELECT count(*)
                FROM {{p}}outbox_schedule s
                WHERE coalesce(s.next_at, s.done_until) < statement_timestamp() - p_late_ms * interval '1 ms'
                    AND s.name IN (SELECT d.name FROM {{p}}outbox_declared_schedule d)),
        t.n, f.due_at,
        greatest(extract(epoch FROM statement_timestamp() - greatest(f.due_at, f.written_at)) * 1000000, 0)::bigint
    FROM (SELECT count(*) FROM (SELECT FROM {{p}}outbox_delayed LIMIT 100000) a) w (n)
    CROSS JOIN (
        SELECT count(*)
        FROM (SELECT FROM {{p}}outbox_delayed d WHERE d.id_taken ORDER BY d.due_at LIMIT 100000) i) t (n)
    LEFT JOIN (
        SELECT d.due_at, d.written_at
        FROM {{p}}outbox_delayed d
        WHERE NOT d.id_taken AND (d.schedule IS NULL OR NOT {{p}}outbox_schedule_holds(d.schedule))
        ORDER BY d.due_at
        LIMIT 1) f
        ON true
$$;

-- Waiting messages after a position, without their payloads: those that can be promoted, or with p_taken the others.
-- NULL filters match all. No locks.
-- Index: outbox_delayed_due, or the one that a filter names.
CREATE OR REPLACE FUNCTION {{p}}outbox_delayed_list(p_taken boolean, p_due timestamptz, p_written timestamptz,
    p_id uuid, p_limit bigint, p_late_ms bigint, p_overdue boolean, p_tenant text, p_key text, p_type text,
    p_aggregate_key text, p_message uuid)
    RETURNS TABLE (message_id uuid, tenant_id text, delay_key text, aggregate_type text, aggregate_key text,
        message_type text, version text, correlation_id uuid, due_at timestamptz, written_at timestamptz,
        overdue boolean)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_custom_plan SET jit = off AS $$
DECLARE
    late CONSTANT timestamptz := statement_timestamp() - p_late_ms * interval '1 ms';
BEGIN
    RETURN QUERY
        SELECT d.message_id, d.tenant_id, d.delay_key, d.aggregate_type, d.aggregate_key, d.message_type, d.version,
            d.correlation_id, d.due_at, d.written_at,
            d.id_taken OR (greatest(d.due_at, d.written_at) < late
                AND (d.schedule IS NULL OR NOT {{p}}outbox_schedule_holds(d.schedule)))
        FROM {{p}}outbox_delayed d
        WHERE d.id_taken = p_taken
            AND (d.due_at, d.written_at, d.message_id) > (p_due, p_written, p_id)
            AND (NOT p_overdue OR p_taken OR (d.due_at < late AND d.written_at < late
                AND (d.schedule IS NULL OR NOT {{p}}outbox_schedule_holds(d.schedule))))
            AND (p_tenant IS NULL OR d.tenant_id = p_tenant COLLATE "C")
            AND (p_key IS NULL OR d.delay_key = p_key COLLATE "C")
            AND (p_type IS NULL OR d.message_type = p_type)
            AND (p_aggregate_key IS NULL OR d.aggregate_key = p_aggregate_key COLLATE "C")
            AND (p_message IS NULL OR d.message_id = p_message)
        ORDER BY d.due_at, d.written_at, d.message_id
        LIMIT p_limit;
END
$$;

-- Microseconds until the next promotion; 0 or less: one is due. NULL: nothing waits, or a restore holds dispatch. No
-- locks.
-- Index: outbox_delayed_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_delayed_next() RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_sort = off SET jit = off AS $$
BEGIN
    RETURN (
        SELECT CASE
            WHEN NOT (SELECT s.dispatch_held FROM {{p}}outbox_state s WHERE s.id = 1)
                THEN extract(epoch FROM d.due_at - clock_timestamp()) * 1000000
        END
        FROM {{p}}outbox_delayed d
        WHERE NOT d.id_taken
            AND (d.schedule IS NULL OR NOT {{p}}outbox_schedule_holds(d.schedule))
        ORDER BY d.due_at
        LIMIT 1);
END
$$;

-- Promotes up to p_limit due messages, in the order of their due times, and returns how many it handled. It does not
-- outwait a business transaction: where one has locked a message or its aggregate, it passes over that aggregate's due
-- messages, which keeps their order.
-- Locks: the rows that it promotes and their aggregates, for about 100 ms at most. Index: outbox_delayed_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_delayed_promote(p_limit bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_bitmapscan = off SET enable_sort = off SET jit = off AS $$
DECLARE
    begun CONSTANT timestamptz := clock_timestamp();
    d record;
    passed jsonb := '{}'; -- aggregates, as keys
    locked boolean;
    subtransactions integer := 0; -- a backend caches 64
    waits integer := 0;
    handled bigint := 0;
    first_at timestamptz;
BEGIN
    IF (SELECT s.dispatch_held FROM {{p}}outbox_state s WHERE s.id = 1) THEN RETURN 0; END IF;
    FOR d IN
        SELECT o.message_id, o.due_at, o.written_at, o.tenant_id, o.aggregate_type, o.aggregate_key,
            ARRAY[o.tenant_id, o.aggregate_type, o.aggregate_key]::text AS aggregate
        FROM {{p}}outbox_delayed o
        WHERE NOT o.id_taken AND o.due_at <= begun
            AND (o.schedule IS NULL OR NOT {{p}}outbox_schedule_holds(o.schedule))
        ORDER BY o.due_at, o.written_at, o.message_id
    LOOP
        CONTINUE WHEN passed ? d.aggregate;
        -- written_at differs if the message was replaced under the same id since the scan began.
        PERFORM FROM {{p}}outbox_delayed o
        WHERE o.message_id = d.message_id AND o.written_at = d.written_at
        FOR UPDATE SKIP LOCKED;
        locked := FOUND;
        IF locked AND EXISTS (SELECT FROM {{p}}outbox_message m WHERE m.message_id = d.message_id) THEN
            UPDATE {{p}}outbox_delayed o SET id_taken = true WHERE o.message_id = d.message_id;
            handled := handled + 1;
            CONTINUE;
        ELSIF locked THEN
            PERFORM FROM {{p}}outbox_aggregate k
            WHERE k.tenant_id = d.tenant_id
                AND k.aggregate_type = d.aggregate_type
                AND k.aggregate_key = d.aggregate_key
            FOR NO KEY UPDATE SKIP LOCKED;
            locked := FOUND;
            IF NOT locked
                AND NOT EXISTS (
                    SELECT FROM {{p}}outbox_aggregate k
                    WHERE k.tenant_id = d.tenant_id
                        AND k.aggregate_type = d.aggregate_type
                        AND k.aggregate_key = d.aggregate_key) THEN
                -- an insert cannot skip a locked row
                locked := {{p}}outbox_aggregate_try_lock(d.tenant_id, d.aggregate_type, d.aggregate_key, '5ms');
                subtransactions := subtransactions + locked::integer;
            ELSIF NOT locked AND waits < 2 AND d.due_at < begun - interval '1 s' THEN
                -- A busy aggregate may never be free, so a late message queues for the lock for a moment.
                locked := {{p}}outbox_aggregate_try_lock(d.tenant_id, d.aggregate_type, d.aggregate_key, '30ms');
                waits := waits + 1;
            END IF;
        END IF;
        IF locked THEN
            PERFORM {{p}}outbox_delayed_append(d.message_id);
            handled := handled + 1;
            first_at := coalesce(first_at, clock_timestamp());
        ELSE
            passed := passed || jsonb_build_object(d.aggregate, true);
        END IF;
        EXIT WHEN handled >= p_limit
            OR subtransactions = 60
            OR clock_timestamp() > coalesce(first_at + interval '100 ms', begun + interval '2 s');
    END LOOP;
    IF first_at IS NOT NULL THEN PERFORM {{p}}outbox_hint(); END IF;
    RETURN handled;
END
$$;

-- The payload of a waiting message, with the audit row of outbox_reveal. It has no aggregate id or sequence yet. NULL:
-- no such message waits.
CREATE OR REPLACE FUNCTION {{p}}outbox_delayed_reveal(p_message uuid, p_user text, p_reason text) RETURNS text
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH found AS MATERIALIZED (
        SELECT d.payload
        FROM {{p}}outbox_delayed d
        WHERE d.message_id = p_message
    ), audited AS (
        INSERT INTO {{p}}outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
        SELECT 'trilha.outbox-message.revealed', 0, 0, p_message, p_user, p_reason
        FROM found
    )
    SELECT f.payload
    FROM found f
$$;

-- An operator's cancellation, with its audit row. False: no such message waits. Locks its row.
CREATE OR REPLACE FUNCTION {{p}}outbox_delayed_withdraw(p_message uuid, p_user text, p_reason text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_delayed d WHERE d.message_id = p_message;
    IF NOT FOUND THEN RETURN false; END IF;
    INSERT INTO {{p}}outbox_upkeep (action, subject, user_name, reason)
    VALUES ('trilha.outbox-delayed.cancelled', p_message::text, p_user, p_reason);
    RETURN true;
END
$$;

-- Writes a message that is not sent before due_at. It replaces the tenant's waiting message with the same delay_key,
-- and `replaced` says whether there was one. Runs in the caller's transaction, and locks only its own row. No text here
-- may hold a backslash, and the caller's collation must not decide a comparison.
CREATE OR REPLACE FUNCTION {{p}}outbox_enqueue_delayed(tenant_id text, aggregate_type text, aggregate_key text,
    message_type text, version text, payload text, origin text, correlation_id uuid, due_at timestamptz,
    delay_key text DEFAULT NULL, message_id uuid DEFAULT NULL, company_id text DEFAULT NULL,
    causation_id uuid DEFAULT NULL, traceparent text DEFAULT NULL, occurred_at timestamptz DEFAULT NULL)
    RETURNS {{p}}outbox_delayed_enqueued
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
#variable_conflict use_column
DECLARE
    id CONSTANT uuid := coalesce(outbox_enqueue_delayed.message_id, {{p}}outbox_message_id());
    at timestamptz := clock_timestamp();
    targets bigint; -- parameters are read as outbox_enqueue_delayed.NAME: bare names are columns
    enqueued {{p}}outbox_delayed_enqueued;
BEGIN
    PERFORM {{p}}outbox_message_check(outbox_enqueue_delayed.tenant_id, outbox_enqueue_delayed.aggregate_type,
        outbox_enqueue_delayed.aggregate_key, outbox_enqueue_delayed.message_type, outbox_enqueue_delayed.version,
        outbox_enqueue_delayed.payload, outbox_enqueue_delayed.origin, outbox_enqueue_delayed.correlation_id,
        outbox_enqueue_delayed.company_id, outbox_enqueue_delayed.traceparent, outbox_enqueue_delayed.occurred_at);
    IF (outbox_enqueue_delayed.due_at BETWEEN '1970-01-01 00:00:00+00' AND at + interval '876600 hours')
        IS NOT TRUE THEN
        RAISE EXCEPTION 'due_at must be a time from 1970 to 100 years from now' USING ERRCODE = 'TL001';
    ELSIF char_length(outbox_enqueue_delayed.delay_key) NOT BETWEEN 1 AND 255 THEN
        RAISE EXCEPTION 'delay_key must have 1 to 255 characters or be NULL' USING ERRCODE = 'TL001';
    END IF;
    SELECT r.destinations
    INTO targets
    FROM {{p}}outbox_routing r
    WHERE r.lowest <= outbox_enqueue_delayed.message_type COLLATE "C"
    ORDER BY r.lowest DESC
    LIMIT 1;
    IF targets IS NULL THEN
        targets := {{p}}outbox_route_search(outbox_enqueue_delayed.message_type COLLATE "C");
    END IF;
    -- It needs no sequence, but it may be the first write since the database's identity changed.
    IF coalesce(current_setting('trilha.outbox_' || '{{p}}outbox_restore_step'::regclass::oid::text, true),
        '') = '' THEN
        PERFORM {{p}}outbox_identity_notice();
        at := clock_timestamp(); -- a copy takes a message from before that record for its original's
    END IF;
    INSERT INTO {{p}}outbox_delayed AS d (message_id, due_at, written_at, destinations, tenant_id, delay_key,
        company_id, aggregate_type, aggregate_key, message_type, version, origin, correlation_id, causation_id,
        traceparent, occurred_at, payload)
    VALUES (id, outbox_enqueue_delayed.due_at, at, targets, outbox_enqueue_delayed.tenant_id,
        outbox_enqueue_delayed.delay_key, outbox_enqueue_delayed.company_id, outbox_enqueue_delayed.aggregate_type,
        outbox_enqueue_delayed.aggregate_key, outbox_enqueue_delayed.message_type, outbox_enqueue_delayed.version,
        outbox_enqueue_delayed.origin, outbox_enqueue_delayed.correlation_id, outbox_enqueue_delayed.causation_id,
        outbox_enqueue_delayed.traceparent,
        coalesce(outbox_enqueue_delayed.occurred_at, greatest(outbox_enqueue_delayed.due_at, at)),
        outbox_enqueue_delayed.payload)
    ON CONFLICT (tenant_id, delay_key)
    WHERE delay_key IS NOT NULL DO UPDATE
    SET message_id = id, due_at = excluded.due_at, written_at = at, destinations = targets,
        replacements = d.replacements + 1, revision = 1, id_taken = false, company_id = excluded.company_id,
        aggregate_type = excluded.aggregate_type, aggregate_key = excluded.aggregate_key,
        message_type = excluded.message_type, version = excluded.version, origin = excluded.origin,
        correlation_id = excluded.correlation_id, causation_id = excluded.causation_id,
        traceparent = excluded.traceparent, occurred_at = excluded.occurred_at, payload = excluded.payload
    RETURNING d.message_id, d.due_at, d.replacements > 0
    INTO enqueued;
    -- After the insert, which has waited for a promotion of the same id.
    IF outbox_enqueue_delayed.message_id IS NOT NULL THEN
        PERFORM {{p}}outbox_refuse_message_id()
        FROM {{p}}outbox_message m
        WHERE m.message_id = id;
    END IF;
    RETURN enqueued;
END
$$;

-- Trigger that lets a message lose only the destinations for which it was discarded, or a step of a move, and gain only
-- that of a backfill or a debt. Its small tables must be scanned. If a caller forbids that, the plan looks so costly
-- that the server starts parallel workers for each row.
CREATE OR REPLACE FUNCTION {{p}}outbox_withdrawal_check() RETURNS trigger
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET max_parallel_workers_per_gather = 0 AS $$
BEGIN
    IF OLD.destinations & ~NEW.destinations = 0 AND EXISTS (
            SELECT
            FROM (
                SELECT k.destination_name FROM {{p}}outbox_backfill k WHERE k.state = 'reading'
                UNION ALL
                SELECT k.destination_name FROM {{p}}outbox_debt k) b
            JOIN {{p}}outbox_destination d ON d.name = b.destination_name
            WHERE NEW.destinations & ~OLD.destinations = 1::bigint << d.destination) THEN
        RETURN NEW;
    END IF;
    IF NEW.destinations & ~OLD.destinations <> 0
        OR OLD.destinations & ~NEW.destinations & ~(
            SELECT coalesce(bit_or(1::bigint << d.destination), 0)
            FROM {{p}}outbox_move s
            JOIN {{p}}outbox_destination d ON d.name = s.destination_name
            WHERE NEW.destinations <> 0 AND {{p}}outbox_pattern_takes(s.type_pattern, OLD.message_type)) & ~(
            SELECT coalesce(bit_or(1::bigint << o.destination), 0)
            FROM {{p}}outbox_operation o
            WHERE o.aggregate_id = OLD.aggregate_id
                AND o.aggregate_sequence = OLD.aggregate_sequence
                AND o.action = 'trilha.outbox-message.discarded') <> 0 THEN
        RAISE EXCEPTION 'outbox_message is insert-only: UPDATE refused' USING ERRCODE = 'TL001';
    END IF;
    RETURN NEW;
END
$$;
