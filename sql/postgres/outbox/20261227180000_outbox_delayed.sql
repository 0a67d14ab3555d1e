-- Delayed messages. One waits in a table of its own, without a sequence or a lane, so no claim reads it and it blocks nothing. When it is due, a worker
-- promotes it: one transaction deletes it here and appends it to its aggregate.

CREATE TABLE {{p}}outbox_delayed (
    message_id     uuid        NOT NULL,
    due_at         timestamptz NOT NULL,
    written_at     timestamptz NOT NULL,
    destinations   bigint      NOT NULL,               -- by the routes at written_at; used only if no route takes the type when it is due
    replacements   bigint      NOT NULL DEFAULT 0,     -- how many earlier messages with its key it has replaced
    revision       bigint      NOT NULL DEFAULT 1,     -- each erasure adds one
    id_taken       boolean     NOT NULL DEFAULT false, -- another message had its id when it was due: it stays until somebody cancels or replaces it
    tenant_id      text        NOT NULL COLLATE "C",
    delay_key      text        COLLATE "C",
    company_id     text,
    aggregate_type text        NOT NULL COLLATE "C",
    aggregate_key  text        NOT NULL COLLATE "C",
    message_type   text        NOT NULL,
    version        text        NOT NULL,
    origin         text        NOT NULL,
    correlation_id uuid        NOT NULL,
    causation_id   uuid,
    traceparent    text,
    occurred_at    timestamptz NOT NULL,
    payload        text        NOT NULL,
    CONSTRAINT outbox_delayed_pkey PRIMARY KEY (message_id)
) WITH (autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_threshold = 2000, autovacuum_analyze_scale_factor = 0.02);
CREATE UNIQUE INDEX outbox_delayed_key ON {{p}}outbox_delayed (tenant_id, delay_key) WHERE delay_key IS NOT NULL;
CREATE INDEX outbox_delayed_due ON {{p}}outbox_delayed (id_taken, due_at, written_at, message_id);
ALTER TABLE {{p}}outbox_delayed ALTER COLUMN payload SET STATISTICS 0; -- a sample would outlive an erasure

-- When the producer wrote a message that was delayed; else NULL. Erasures and deprecations are compared with it. created_at is when the message entered its lane.
ALTER TABLE {{p}}outbox_message ADD COLUMN written_at timestamptz;

ALTER TABLE {{p}}outbox_upkeep DROP CONSTRAINT outbox_upkeep_action_known,
    ADD CONSTRAINT outbox_upkeep_action_known CHECK (action IN ('trilha.outbox-worker.drained', 'trilha.outbox-message.purged',
        'trilha.inbox-message.purged', 'trilha.outbox-path.held', 'trilha.outbox-path.taken', 'trilha.outbox-message.imported',
        'trilha.outbox-destination.paused', 'trilha.outbox-destination.resumed', 'trilha.outbox-destination.probed', 'trilha.outbox-delayed.cancelled'));

-- --- for producers --------------------------------------------------------------------------------------------------

-- Fails as the unique index of outbox_message does, so that callers handle one error.
CREATE FUNCTION {{p}}outbox_refuse_message_id() RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RAISE unique_violation USING CONSTRAINT = 'outbox_message_message_id_key',
        MESSAGE = 'a message with this message_id is in the outbox already (outbox_message_message_id_key)';
END
$$;

-- Refuses the id of a waiting message. Index: outbox_delayed_pkey, also if the table was empty when the plan was made.
CREATE FUNCTION {{p}}outbox_delayed_check_id(p_message uuid) RETURNS void LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
    PERFORM {{p}}outbox_refuse_message_id() FROM {{p}}outbox_delayed d WHERE d.message_id = p_message;
END
$$;

CREATE TYPE {{p}}outbox_delayed_enqueued AS (message_id uuid, due_at timestamptz, replaced boolean);

-- Writes a message that is not sent before due_at. It replaces the tenant's waiting message with the same delay_key, and `replaced` says whether there was one.
-- Runs in the caller's transaction, and locks only its own row. No text here may hold a backslash, and the caller's collation must not decide a comparison.
CREATE FUNCTION {{p}}outbox_enqueue_delayed(tenant_id text, aggregate_type text, aggregate_key text, message_type text, version text, payload text,
    origin text, correlation_id uuid, due_at timestamptz, delay_key text DEFAULT NULL, message_id uuid DEFAULT NULL, company_id text DEFAULT NULL,
    causation_id uuid DEFAULT NULL, traceparent text DEFAULT NULL, occurred_at timestamptz DEFAULT NULL) RETURNS {{p}}outbox_delayed_enqueued
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off AS $$
#variable_conflict use_column
DECLARE
    id CONSTANT uuid := coalesce(outbox_enqueue_delayed.message_id, {{p}}outbox_message_id());
    at CONSTANT timestamptz := clock_timestamp();
    targets bigint; -- parameters are read as outbox_enqueue_delayed.NAME: bare names are columns
    enqueued {{p}}outbox_delayed_enqueued;
BEGIN
    PERFORM {{p}}outbox_message_check(outbox_enqueue_delayed.tenant_id, outbox_enqueue_delayed.aggregate_type, outbox_enqueue_delayed.aggregate_key,
        outbox_enqueue_delayed.message_type, outbox_enqueue_delayed.version, outbox_enqueue_delayed.payload, outbox_enqueue_delayed.origin,
        outbox_enqueue_delayed.correlation_id, outbox_enqueue_delayed.company_id, outbox_enqueue_delayed.traceparent, outbox_enqueue_delayed.occurred_at);
    IF (outbox_enqueue_delayed.due_at BETWEEN '1970-01-01 00:00:00+00' AND at + interval '876600 hours') IS NOT TRUE THEN
        RAISE EXCEPTION 'due_at must be a time from 1970 to 100 years from now' USING ERRCODE = 'TL001';
    ELSIF char_length(outbox_enqueue_delayed.delay_key) NOT BETWEEN 1 AND 255 THEN
        RAISE EXCEPTION 'delay_key must have 1 to 255 characters or be NULL' USING ERRCODE = 'TL001';
    END IF;
    SELECT r.destinations INTO targets FROM {{p}}outbox_routing r WHERE r.lowest <= outbox_enqueue_delayed.message_type COLLATE "C" ORDER BY r.lowest DESC LIMIT 1;
    IF targets IS NULL THEN targets := {{p}}outbox_route_search(outbox_enqueue_delayed.message_type COLLATE "C"); END IF;
    -- It needs no sequence, but it may be the first write since the database's identity changed.
    IF coalesce(current_setting('trilha.outbox_' || '{{p}}outbox_restore_step'::regclass::oid::text, true), '') = '' THEN PERFORM {{p}}outbox_identity_notice(); END IF;
    INSERT INTO {{p}}outbox_delayed AS d (message_id, due_at, written_at, destinations, tenant_id, delay_key, company_id, aggregate_type, aggregate_key,
        message_type, version, origin, correlation_id, causation_id, traceparent, occurred_at, payload)
    VALUES (id, outbox_enqueue_delayed.due_at, at, targets, outbox_enqueue_delayed.tenant_id, outbox_enqueue_delayed.delay_key, outbox_enqueue_delayed.company_id,
        outbox_enqueue_delayed.aggregate_type, outbox_enqueue_delayed.aggregate_key, outbox_enqueue_delayed.message_type, outbox_enqueue_delayed.version,
        outbox_enqueue_delayed.origin, outbox_enqueue_delayed.correlation_id, outbox_enqueue_delayed.causation_id, outbox_enqueue_delayed.traceparent,
        coalesce(outbox_enqueue_delayed.occurred_at, greatest(outbox_enqueue_delayed.due_at, at)), outbox_enqueue_delayed.payload)
    ON CONFLICT (tenant_id, delay_key) WHERE delay_key IS NOT NULL DO UPDATE SET message_id = id, due_at = excluded.due_at, written_at = at,
        destinations = targets, replacements = d.replacements + 1, revision = 1, id_taken = false, company_id = excluded.company_id,
        aggregate_type = excluded.aggregate_type, aggregate_key = excluded.aggregate_key, message_type = excluded.message_type, version = excluded.version,
        origin = excluded.origin, correlation_id = excluded.correlation_id, causation_id = excluded.causation_id, traceparent = excluded.traceparent,
        occurred_at = excluded.occurred_at, payload = excluded.payload
    RETURNING d.message_id, d.due_at, d.replacements > 0 INTO enqueued;
    -- After the insert, which has waited for a promotion of the same id.
    IF outbox_enqueue_delayed.message_id IS NOT NULL THEN
        PERFORM {{p}}outbox_refuse_message_id() FROM {{p}}outbox_message m WHERE m.message_id = id;
    END IF;
    RETURN enqueued;
END
$$;

-- Deletes the tenant's waiting message with this key. True: it will never be sent, once the caller commits. False: none was waiting. It waits for a promotion of
-- that message, and locks its row. Index: outbox_delayed_key.
CREATE FUNCTION {{p}}outbox_cancel_delayed(tenant_id text, delay_key text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off AS $$
BEGIN
    IF (char_length(outbox_cancel_delayed.tenant_id) BETWEEN 1 AND 255 AND char_length(outbox_cancel_delayed.delay_key) BETWEEN 1 AND 255) IS NOT TRUE THEN
        RAISE EXCEPTION 'tenant_id and delay_key must have 1 to 255 characters' USING ERRCODE = 'TL001';
    END IF;
    DELETE FROM {{p}}outbox_delayed d WHERE d.tenant_id = outbox_cancel_delayed.tenant_id COLLATE "C" AND d.delay_key = outbox_cancel_delayed.delay_key COLLATE "C";
    RETURN FOUND;
END
$$;

-- --- for workers ----------------------------------------------------------------------------------------------------

-- Microseconds until the next promotion; 0 or less: one is due. NULL: nothing waits, or a restore holds dispatch. No locks. Index: outbox_delayed_due.
CREATE FUNCTION {{p}}outbox_delayed_next() RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_sort = off SET jit = off AS $$
BEGIN
    RETURN (SELECT CASE WHEN NOT (SELECT s.dispatch_held FROM {{p}}outbox_state s WHERE s.id = 1) THEN extract(epoch FROM d.due_at - clock_timestamp()) * 1000000 END
        FROM {{p}}outbox_delayed d WHERE NOT d.id_taken ORDER BY d.due_at LIMIT 1);
END
$$;

-- Locks an aggregate's row, which it creates if there is none. False: another transaction held it for all of p_wait.
CREATE FUNCTION {{p}}outbox_aggregate_try_lock(p_tenant text, p_type text, p_key text, p_wait text) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = 0 AS $$
BEGIN
    PERFORM set_config('lock_timeout', p_wait, true);
    INSERT INTO {{p}}outbox_aggregate (tenant_id, aggregate_type, aggregate_key, last_sequence, last_created_at, awake, woken)
    VALUES (p_tenant, p_type, p_key, 0, clock_timestamp(), 0, 0) ON CONFLICT (tenant_id, aggregate_type, aggregate_key) DO UPDATE SET woken = 0 WHERE false;
    RETURN true;
EXCEPTION WHEN lock_not_available THEN
    RETURN false;
END
$$;

-- Appends a delayed message to its aggregate as outbox_enqueue would. The caller has locked both.
CREATE FUNCTION {{p}}outbox_delayed_append(p_message uuid) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d {{p}}outbox_delayed%ROWTYPE;
    route record;
    a record;
BEGIN
    DELETE FROM {{p}}outbox_delayed o WHERE o.message_id = p_message RETURNING * INTO STRICT d;
    SELECT coalesce(r.destinations, d.destinations) AS targets, r.lane_keys, greatest(r.minimum_sequence, coalesce(nullif(
        current_setting('trilha.outbox_' || '{{p}}outbox_restore_step'::regclass::oid::text, true), '')::bigint, {{p}}outbox_identity_notice())) AS minimum
    INTO STRICT route FROM (SELECT * FROM {{p}}outbox_routing g WHERE g.lowest <= d.message_type COLLATE "C" ORDER BY g.lowest DESC LIMIT 1) r;
    UPDATE {{p}}outbox_aggregate k SET last_sequence = greatest(k.last_sequence + 1, route.minimum), last_created_at = greatest(k.last_created_at, clock_timestamp()),
        woken = route.targets & ~k.awake, awake = k.awake | route.targets
    WHERE k.tenant_id = d.tenant_id AND k.aggregate_type = d.aggregate_type AND k.aggregate_key = d.aggregate_key AND NOT k.deferred
    RETURNING k.aggregate_id AS aggregate, k.last_sequence AS sequence, k.last_created_at AS at, k.woken, k.lane_keys INTO a;
    SELECT x.* INTO a FROM {{p}}outbox_enqueue_special(d.tenant_id, d.aggregate_type, d.aggregate_key, route.targets, route.lane_keys, a.aggregate, a.sequence,
        a.at, a.woken, a.lane_keys) x;
    INSERT INTO {{p}}outbox_lane (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key, head_sequence)
    SELECT n, d.tenant_id, a.at, a.aggregate, d.aggregate_type, d.aggregate_key, a.sequence FROM generate_series(0, 62) n WHERE (a.woken >> n) & 1 = 1;
    INSERT INTO {{p}}outbox_message (aggregate_id, aggregate_sequence, destinations, created_at, message_id, tenant_id, company_id, aggregate_type, aggregate_key,
        message_type, version, origin, correlation_id, causation_id, traceparent, occurred_at, payload, written_at)
    VALUES (a.aggregate, a.sequence, route.targets, a.at, d.message_id, d.tenant_id, d.company_id, d.aggregate_type, d.aggregate_key, d.message_type, d.version,
        d.origin, d.correlation_id, d.causation_id, d.traceparent, d.occurred_at, CASE WHEN d.revision = 1 THEN d.payload ELSE '{"trilha_apagado":{}}' END, d.written_at);
    IF d.revision > 1 THEN -- as outbox_subject_erase leaves a message
        INSERT INTO {{p}}outbox_revision (message_id, aggregate_id, aggregate_sequence, revision, user_name, reason, diff, payload)
        VALUES (d.message_id, a.aggregate, a.sequence, 2, 'trilha', 'erased while it was delayed', '[{"op":"replace","path":""}]', d.payload);
    END IF;
END
$$;

-- Promotes up to p_limit due messages, in the order of their due times, and returns how many it handled. It does not outwait a business transaction: where one has
-- locked a message or its aggregate, it passes over that aggregate's due messages, which keeps their order. Locks: the rows that it promotes and their
-- aggregates, for about 100 ms at most. Index: outbox_delayed_due.
CREATE FUNCTION {{p}}outbox_delayed_promote(p_limit bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
    SET jit = off AS $$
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
    FOR d IN SELECT o.message_id, o.due_at, o.written_at, o.tenant_id, o.aggregate_type, o.aggregate_key,
            ARRAY[o.tenant_id, o.aggregate_type, o.aggregate_key]::text AS aggregate
        FROM {{p}}outbox_delayed o WHERE NOT o.id_taken AND o.due_at <= begun ORDER BY o.due_at, o.written_at, o.message_id
    LOOP
        CONTINUE WHEN passed ? d.aggregate;
        -- written_at differs if the message was replaced under the same id since the scan began.
        PERFORM FROM {{p}}outbox_delayed o WHERE o.message_id = d.message_id AND o.written_at = d.written_at FOR UPDATE SKIP LOCKED;
        locked := FOUND;
        IF locked AND EXISTS (SELECT FROM {{p}}outbox_message m WHERE m.message_id = d.message_id) THEN
            UPDATE {{p}}outbox_delayed o SET id_taken = true WHERE o.message_id = d.message_id;
            handled := handled + 1;
            CONTINUE;
        ELSIF locked THEN
            PERFORM FROM {{p}}outbox_aggregate k WHERE k.tenant_id = d.tenant_id AND k.aggregate_type = d.aggregate_type AND k.aggregate_key = d.aggregate_key
            FOR NO KEY UPDATE SKIP LOCKED;
            locked := FOUND;
            IF NOT locked AND NOT EXISTS (SELECT FROM {{p}}outbox_aggregate k WHERE k.tenant_id = d.tenant_id AND k.aggregate_type = d.aggregate_type
                    AND k.aggregate_key = d.aggregate_key) THEN
                locked := {{p}}outbox_aggregate_try_lock(d.tenant_id, d.aggregate_type, d.aggregate_key, '5ms'); -- an insert cannot skip a locked row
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
        EXIT WHEN handled >= p_limit OR subtransactions = 60 OR clock_timestamp() > coalesce(first_at + interval '100 ms', begun + interval '2 s');
    END LOOP;
    IF first_at IS NOT NULL THEN PERFORM {{p}}outbox_hint(); END IF;
    RETURN handled;
END
$$;

-- --- for operators --------------------------------------------------------------------------------------------------

-- How many wait (above 100,000: the planner's estimate), how many of them are late by more than p_late_ms or can never be promoted (up to 100,000), the
-- earliest due time, and how late that message is. No locks. Index: outbox_delayed_due.
CREATE FUNCTION {{p}}outbox_delayed_count(p_late_ms bigint) RETURNS TABLE (waiting bigint, overdue bigint, id_taken bigint, next_due_at timestamptz, late_us bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_sort = off SET jit = off AS $$
    SELECT CASE WHEN w.n < 100000 THEN w.n ELSE greatest(w.n, (SELECT c.reltuples::bigint FROM pg_class c WHERE c.oid = '{{p}}outbox_delayed'::regclass)) END,
        t.n + (SELECT count(*) FROM (SELECT FROM {{p}}outbox_delayed d WHERE NOT d.id_taken AND d.due_at < statement_timestamp() - p_late_ms * interval '1 ms'
            AND d.written_at < statement_timestamp() - p_late_ms * interval '1 ms' ORDER BY d.due_at LIMIT 100000) o),
        t.n, f.due_at, greatest(extract(epoch FROM statement_timestamp() - greatest(f.due_at, f.written_at)) * 1000000, 0)::bigint
    FROM (SELECT count(*) FROM (SELECT FROM {{p}}outbox_delayed LIMIT 100000) a) w (n)
    CROSS JOIN (SELECT count(*) FROM (SELECT FROM {{p}}outbox_delayed d WHERE d.id_taken ORDER BY d.due_at LIMIT 100000) i) t (n)
    LEFT JOIN (SELECT d.due_at, d.written_at FROM {{p}}outbox_delayed d WHERE NOT d.id_taken ORDER BY d.due_at LIMIT 1) f ON true
$$;

-- Waiting messages after a position, without their payloads: those that can be promoted, or with p_taken the others. NULL filters match all. No locks.
-- Index: outbox_delayed_due, or the one that a filter names.
CREATE FUNCTION {{p}}outbox_delayed_list(p_taken boolean, p_due timestamptz, p_written timestamptz, p_id uuid, p_limit bigint, p_late_ms bigint, p_overdue boolean,
    p_tenant text, p_key text, p_type text, p_aggregate_key text, p_message uuid)
    RETURNS TABLE (message_id uuid, tenant_id text, delay_key text, aggregate_type text, aggregate_key text, message_type text, version text, correlation_id uuid,
        due_at timestamptz, written_at timestamptz, overdue boolean)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_custom_plan SET jit = off AS $$
DECLARE
    late CONSTANT timestamptz := statement_timestamp() - p_late_ms * interval '1 ms';
BEGIN
    RETURN QUERY SELECT d.message_id, d.tenant_id, d.delay_key, d.aggregate_type, d.aggregate_key, d.message_type, d.version, d.correlation_id, d.due_at,
        d.written_at, d.id_taken OR greatest(d.due_at, d.written_at) < late
    FROM {{p}}outbox_delayed d WHERE d.id_taken = p_taken AND (d.due_at, d.written_at, d.message_id) > (p_due, p_written, p_id)
        AND (NOT p_overdue OR p_taken OR (d.due_at < late AND d.written_at < late)) AND (p_tenant IS NULL OR d.tenant_id = p_tenant COLLATE "C")
        AND (p_key IS NULL OR d.delay_key = p_key COLLATE "C") AND (p_type IS NULL OR d.message_type = p_type)
        AND (p_aggregate_key IS NULL OR d.aggregate_key = p_aggregate_key COLLATE "C") AND (p_message IS NULL OR d.message_id = p_message)
    ORDER BY d.due_at, d.written_at, d.message_id LIMIT p_limit;
END
$$;

-- An operator's cancellation, with its audit row. False: no such message waits. Locks its row.
CREATE FUNCTION {{p}}outbox_delayed_withdraw(p_message uuid, p_user text, p_reason text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_delayed d WHERE d.message_id = p_message;
    IF NOT FOUND THEN RETURN false; END IF;
    INSERT INTO {{p}}outbox_upkeep (action, subject, user_name, reason) VALUES ('trilha.outbox-delayed.cancelled', p_message::text, p_user, p_reason);
    RETURN true;
END
$$;

-- The payload of a waiting message, with the audit row of outbox_reveal. It has no aggregate id or sequence yet. NULL: no such message waits.
CREATE FUNCTION {{p}}outbox_delayed_reveal(p_message uuid, p_user text, p_reason text) RETURNS text
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH found AS MATERIALIZED (SELECT d.payload FROM {{p}}outbox_delayed d WHERE d.message_id = p_message),
    audited AS (INSERT INTO {{p}}outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
        SELECT 'trilha.outbox-message.revealed', 0, 0, p_message, p_user, p_reason FROM found)
    SELECT f.payload FROM found f
$$;

-- For an application's tests: makes every waiting message due p_ms earlier. Only for the outbox's owner. Locks every row.
CREATE FUNCTION {{p}}outbox_delayed_advance(p_ms bigint) RETURNS void LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    UPDATE {{p}}outbox_delayed d SET due_at = greatest(d.due_at - p_ms * interval '1 ms', '1970-01-01 00:00:00+00')
$$;

-- The next waiting messages by id, as outbox_subject_page gives them. No locks. Index: outbox_delayed_pkey.
CREATE FUNCTION {{p}}outbox_subject_delayed_page(p_search uuid, p_tenant text, p_after uuid, p_limit bigint)
    RETURNS TABLE (message_id uuid, tenant_id text, message_type text, version text, origin text, aggregate_key text, written_us bigint, revision bigint, payload text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
    SELECT {{p}}outbox_subject_check(p_search);
    SELECT d.message_id, d.tenant_id, d.message_type, d.version, d.origin, d.aggregate_key, (extract(epoch FROM d.written_at) * 1000000)::bigint, d.revision,
        CASE WHEN d.wanted THEN d.payload END
    FROM (SELECT j.*, p_tenant IS NULL OR j.tenant_id = p_tenant COLLATE "C" AS wanted, row_number() OVER (ORDER BY j.message_id) AS n FROM {{p}}outbox_delayed j
        WHERE j.message_id >= coalesce(p_after, '00000000-0000-0000-0000-000000000000') AND j.message_id IS DISTINCT FROM p_after ORDER BY j.message_id LIMIT 5000) d
    WHERE d.wanted OR d.n = 5000 ORDER BY d.message_id LIMIT p_limit
$$;

-- Replaces the payload that was written at p_written_us and has p_revision. Returns 'erased'; or without a change 'gone' (promoted, cancelled or replaced) or
-- 'changed' (by another erasure). Locks its row.
CREATE FUNCTION {{p}}outbox_subject_delayed_erase(p_message uuid, p_revision bigint, p_payload text, p_written_us bigint, p_user text, p_reason text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    last bigint;
BEGIN
    SELECT d.revision INTO last FROM {{p}}outbox_delayed d WHERE d.message_id = p_message AND extract(epoch FROM d.written_at) * 1000000 = p_written_us FOR UPDATE;
    IF NOT FOUND THEN RETURN 'gone'; END IF;
    IF last <> p_revision THEN RETURN 'changed'; END IF;
    UPDATE {{p}}outbox_delayed d SET payload = p_payload, revision = last + 1 WHERE d.message_id = p_message;
    INSERT INTO {{p}}outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
    VALUES ('trilha.outbox-message.corrected', 0, 0, p_message, p_user, p_reason);
    RETURN 'erased';
END
$$;
