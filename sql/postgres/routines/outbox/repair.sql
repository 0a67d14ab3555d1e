-- An operator's retries, discards, corrections and pauses.

-- Adds a row to the database's audit trail in the caller's transaction, for a role that has no duty in the log.
-- It calls core.audit_write as the outbox's owner, and only if both functions have that owner: another role's code must
-- not run with its rights.
CREATE OR REPLACE FUNCTION {{p}}outbox_audit_write(entity text, entity_id text, change_type text, action text,
    user_name text DEFAULT NULL, metadata jsonb DEFAULT NULL) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    same_owner boolean := (SELECT bool_and(pg_get_userbyid(p.proowner) = current_user) FROM pg_proc p
        WHERE p.proname = 'audit_write' AND p.pronamespace = to_regnamespace('core'));
BEGIN
    IF same_owner IS NULL THEN
        RAISE EXCEPTION 'the audit trail of this database is missing or outdated: run `trilha init` on it'
            USING ERRCODE = 'TL072';
    ELSIF NOT same_owner THEN
        RAISE EXCEPTION
            'the audit trail and this outbox have different owners: call core.audit_write, with the duty writer'
            USING ERRCODE = '42501';
    END IF;
    PERFORM core.audit_write(entity, entity_id, change_type, action, user_name, metadata);
END
$$;

-- New content under the same id, in the same place of its lanes; the earlier ones stay. Refused while a live lease
-- covers the message (it may be on its way), and when no destination waits for it. A destination that acknowledged an
-- earlier revision gets a receipt Conflict: whoever reconciles sees that it holds other content. Dead and failing heads
-- become due at once; a lease that ran out is over for good.
-- Locks: the aggregate's lanes, in the order of destinations.
CREATE OR REPLACE FUNCTION {{p}}outbox_correct(p_message uuid, p_revision bigint, p_payload text, p_diff text,
    p_user text, p_reason text, OUT revision bigint, OUT revived bigint, OUT accepted text)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
DECLARE
    m {{p}}outbox_message%ROWTYPE;
    fault text := {{p}}outbox_payload_fault(p_payload);
    waiting bigint;
BEGIN
    IF fault IS NOT NULL THEN RAISE EXCEPTION '%', fault USING ERRCODE = 'TL001'; END IF;
    SELECT * INTO m FROM {{p}}outbox_message o WHERE o.message_id = p_message;
    IF NOT FOUND THEN RAISE EXCEPTION 'this outbox has no message with this id' USING ERRCODE = 'TL006'; END IF;
    PERFORM 1
    FROM {{p}}outbox_aggregate a
    WHERE a.tenant_id = m.tenant_id AND a.aggregate_type = m.aggregate_type AND a.aggregate_key = m.aggregate_key
    FOR UPDATE; -- corrections of one aggregate take turns
    PERFORM 1
    FROM {{p}}outbox_lane l
    WHERE l.tenant_id = m.tenant_id
        AND l.aggregate_id = m.aggregate_id
        AND l.destination IN (SELECT d.destination FROM {{p}}outbox_destination d)
    ORDER BY l.destination
    FOR UPDATE;
    IF EXISTS (
        SELECT 1
        FROM {{p}}outbox_lane l
        WHERE l.tenant_id = m.tenant_id
            AND l.aggregate_id = m.aggregate_id
            AND l.state = 'L'
            AND l.due_at > clock_timestamp()
            AND l.head_sequence <= m.aggregate_sequence
            AND (m.destinations >> l.destination) & 1 = 1) THEN
        RAISE EXCEPTION 'a worker has the message under its lease: correct it when the attempt is over'
            USING ERRCODE = 'TL009';
    END IF;
    outbox_correct.revision := coalesce((SELECT max(r.revision) FROM {{p}}outbox_revision r
        WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence), 1);
    IF outbox_correct.revision <> p_revision THEN
        RAISE EXCEPTION 'the message has another revision by now: look at it again' USING ERRCODE = 'TL010';
    END IF;
    SELECT count(*) FILTER (WHERE v.status NOT IN ('Dispatched', 'Discarded')),
        string_agg(v.destination, ', ' ORDER BY v.destination) FILTER (WHERE v.status = 'Dispatched')
    INTO waiting, outbox_correct.accepted
    FROM {{p}}producer_outbox v
    WHERE v.message_id = p_message;
    IF waiting = 0 THEN
        RAISE EXCEPTION 'no destination waits for this message any more' USING ERRCODE = 'TL011';
    END IF;
    INSERT INTO {{p}}outbox_receipt
        (message_id, aggregate_id, aggregate_sequence, destination, revision, fact, stated_at, source, user_name, note)
    SELECT p_message, m.aggregate_id, m.aggregate_sequence, d.destination, outbox_correct.revision, 'Conflict',
        clock_timestamp(), 'correction', p_user, 'acknowledged an earlier revision'
    FROM {{p}}producer_outbox v
    JOIN {{p}}outbox_destination d ON d.name = v.destination
    WHERE v.message_id = p_message AND v.status = 'Dispatched';
    outbox_correct.revision := outbox_correct.revision + 1;
    INSERT INTO {{p}}outbox_revision
        (message_id, aggregate_id, aggregate_sequence, revision, user_name, reason, diff, accepted, payload, refused_by)
    VALUES (p_message, m.aggregate_id, m.aggregate_sequence, outbox_correct.revision, p_user, p_reason, p_diff,
        outbox_correct.accepted, p_payload, (
            SELECT bit_or(1::bigint << l.destination)
            FROM {{p}}outbox_lane l
            WHERE l.tenant_id = m.tenant_id
                AND l.aggregate_id = m.aggregate_id
                AND l.destination IN (SELECT d.destination FROM {{p}}outbox_destination d)
                AND l.state <> 'L'
                AND l.head_sequence = m.aggregate_sequence
                AND {{p}}outbox_head_was_refused(l.destination, m.aggregate_id, m.aggregate_sequence, l.attempts)));
    -- Who held a lease that ran out may have sent what stood here before, and may wake up: nothing of it is settled any
    -- more.
    UPDATE {{p}}outbox_lane l
    SET state = 'R', attempts = l.attempts + 1, lease_owner = NULL, due_at = clock_timestamp()
    WHERE l.tenant_id = m.tenant_id
        AND l.aggregate_id = m.aggregate_id
        AND l.state = 'L'
        AND l.head_sequence <= m.aggregate_sequence
        AND (m.destinations >> l.destination) & 1 = 1;
    UPDATE {{p}}outbox_lane l
    SET state = 'R', attempts = 0, due_at = clock_timestamp(), error_code = NULL, error_text = NULL, failed_at = NULL
    WHERE l.tenant_id = m.tenant_id
        AND l.aggregate_id = m.aggregate_id
        AND l.head_sequence = m.aggregate_sequence
        AND (m.destinations >> l.destination) & 1 = 1
        AND (l.state = 'X' OR (l.state = 'R' AND l.attempts > 0));
    GET DIAGNOSTICS outbox_correct.revived = ROW_COUNT;
    PERFORM {{p}}outbox_hint();
    INSERT INTO {{p}}outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
    VALUES ('trilha.outbox-message.corrected', m.aggregate_id, m.aggregate_sequence, p_message, p_user, p_reason);
END
$$;

-- Retries a dead or failed head, or discards any head that is not under a live lease. Discarding a head that may have
-- been sent needs a reconciliation: the operator's words, a receipt recorded since its last failure, or an override.
-- Locks the lane. outbox_lane_due finds one that is not dead by its due time: p_due, or that of a lane that is set
-- aside. Failing that, it reads the tenant's. A retry of a failed head only ends its backoff, and keeps its count of
-- attempts.
CREATE OR REPLACE FUNCTION {{p}}outbox_operate(p_message uuid, p_destination text, p_discard boolean, p_user text,
    p_reason text, p_reconciliation text, p_override boolean, p_due timestamptz) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    m {{p}}outbox_message%ROWTYPE;
    l record;
    d smallint;
    due timestamptz;
    earliest timestamptz;
    latest timestamptz;
    said text := nullif(p_reconciliation, '');
BEGIN
    SELECT * INTO m FROM {{p}}outbox_message o WHERE o.message_id = p_message;
    IF NOT FOUND THEN RAISE EXCEPTION 'this outbox has no message with this id' USING ERRCODE = 'TL006'; END IF;
    d := {{p}}outbox_destination_number(p_destination);
    SELECT o.ctid AS row_at, o.*
    INTO l
    FROM {{p}}outbox_lane o
    WHERE o.destination = d AND o.tenant_id = m.tenant_id AND o.aggregate_id = m.aggregate_id AND o.state = 'X'
    FOR UPDATE;
    FOR step IN 1..2 LOOP
        EXIT WHEN l.row_at IS NOT NULL;
        earliest := CASE step WHEN 1 THEN coalesce(p_due, '9999-12-31 00:00:00+00') ELSE '-infinity' END;
        latest := CASE step WHEN 1 THEN coalesce(p_due, 'infinity') ELSE 'infinity' END;
        SELECT o.ctid AS row_at, o.*
        INTO l
        FROM {{p}}outbox_lane o
        WHERE o.destination = d
            AND o.tenant_id = m.tenant_id
            AND o.aggregate_id = m.aggregate_id
            AND o.state <> 'X'
            AND o.due_at BETWEEN earliest AND latest
            AND (p_discard
                OR (o.state = 'R'
                    AND (o.failed_at IS NOT NULL OR o.attempts > 0)
                    AND o.due_at < '9999-12-31 00:00:00+00'))
        FOR UPDATE;
    END LOOP;
    IF m.aggregate_sequence IS DISTINCT FROM (
        SELECT o.aggregate_sequence
        FROM {{p}}outbox_message o
        WHERE o.aggregate_id = m.aggregate_id
            AND o.aggregate_sequence >= l.head_sequence
            AND (o.destinations >> d) & 1 = 1
        ORDER BY o.aggregate_sequence
        LIMIT 1) THEN
        RAISE EXCEPTION '%',
            CASE
                WHEN p_discard
                    THEN 'the message is not the head of its lane: `trilha outbox lanes` lists the heads, which can be '
                        'discarded'
                ELSE 'only a dead or failed head of a lane can be retried, and not while a worker is sending it'
            END
            USING ERRCODE = 'TL005';
    END IF;
    IF l.state = 'L' AND l.due_at > clock_timestamp() THEN
        RAISE EXCEPTION 'a worker is sending the message: discard it when the attempt is over' USING ERRCODE = 'TL009';
    END IF;
    IF p_discard AND said IS NULL THEN
        SELECT f.fact || coalesce(': ' || f.note, '')
        INTO said
        FROM {{p}}outbox_receipt f
        WHERE f.message_id = p_message
            AND f.aggregate_id = m.aggregate_id
            AND f.aggregate_sequence = m.aggregate_sequence
            AND f.destination = d
            AND f.recorded_at >= coalesce(l.failed_at, '-infinity')
        ORDER BY f.id DESC
        LIMIT 1;
        IF said IS NULL AND l.state = 'R' AND l.lease_token = 0 THEN
            said := 'no worker has claimed the message';
        END IF;
        IF said IS NULL AND p_override THEN said := 'the destination was not asked (override)'; END IF;
        IF said IS NULL THEN
            RAISE EXCEPTION 'nothing says what the destination knows of this message since it failed: reconcile it, '
                'state it, or override'
                USING ERRCODE = 'TL008';
        END IF;
    END IF;
    IF l.state = 'R' AND NOT p_discard THEN
        UPDATE {{p}}outbox_lane o
        SET due_at = least(o.due_at, clock_timestamp())
        WHERE o.ctid = l.row_at;
    ELSE
        UPDATE {{p}}outbox_lane o
        SET state = 'R', attempts = 0, due_at = clock_timestamp(), lease_owner = NULL, error_code = NULL,
            error_text = NULL, failed_at = NULL, head_sequence = m.aggregate_sequence + p_discard::int
        WHERE o.ctid = l.row_at
        RETURNING o.due_at
        INTO due;
    END IF;
    INSERT INTO {{p}}outbox_operation
        (action, destination, aggregate_id, aggregate_sequence, message_id, user_name, reason, reconciliation)
    VALUES (CASE WHEN p_discard THEN 'trilha.outbox-message.discarded' ELSE 'trilha.outbox-message.retried' END, d,
        m.aggregate_id, m.aggregate_sequence, p_message, p_user, p_reason, said);
    IF p_discard THEN
        PERFORM {{p}}outbox_lane_park(d, m.tenant_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence + 1, due);
    END IF;
    IF p_discard AND pg_relation_size('{{p}}outbox_transition', 'main') > 0 THEN
        PERFORM {{p}}outbox_transition_wake(ARRAY[m.aggregate_id])
        FROM {{p}}outbox_transition t
        WHERE t.destination_name = p_destination;
    END IF;
    PERFORM {{p}}outbox_hint();
END
$$;

-- Empties the outbox and the inbox, for an application's tests. Configuration, workers and the audit trail stay. Only
-- for the outbox's owner. Sequences and lease tokens are not reused, so neither a delivery in flight nor a receiver can
-- mistake a new message for a deleted one. Producers, relays and handlers lock these tables in different orders. An
-- attempt that has to wait therefore releases its locks long before the deadlock detector would fail one of them.
-- Attempts go on for the session's lock_timeout, or else for 20 s.
CREATE OR REPLACE FUNCTION {{p}}outbox_reset(confirmation text) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    callers_timeout constant text := current_setting('lock_timeout');
    deadline constant timestamptz := clock_timestamp() + coalesce(nullif(callers_timeout, '0'), '20s')::interval;
    highest bigint;
BEGIN
    IF confirmation COLLATE "C" IS DISTINCT FROM 'delete all messages' THEN
        RAISE EXCEPTION
            'a reset deletes every message of the outbox and the inbox: to confirm, pass ''delete all messages'''
            USING ERRCODE = 'TL080';
    END IF;
    IF current_setting('transaction_isolation') <> 'read committed' THEN
        RAISE EXCEPTION 'outbox_reset needs a READ COMMITTED transaction: a snapshot could hide a message'
            USING ERRCODE = 'invalid_transaction_state';
    END IF;
    PERFORM set_config('lock_timeout', '100ms', true);
    LOOP
        BEGIN
            LOCK TABLE {{p}}outbox_routing IN ACCESS EXCLUSIVE MODE; -- every enqueue reads it first
            LOCK TABLE {{p}}outbox_purged, {{p}}outbox_delayed, {{p}}outbox_lane, {{p}}outbox_aggregate,
                {{p}}outbox_message IN EXCLUSIVE MODE;
            -- During a restore these audit rows are refused, and with them the reset.
            INSERT INTO {{p}}outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
            SELECT t.action, t.subject, clock_timestamp(), t.row_count, 'trilha', 'outbox_reset'
            FROM (
                VALUES ('trilha.outbox-message.purged', 'outbox_message',
                    (SELECT count(*) FROM {{p}}outbox_message) + (SELECT count(*) FROM {{p}}outbox_delayed)),
                    ('trilha.inbox-message.purged', 'inbox_message', (SELECT count(*) FROM {{p}}inbox_message))) t
                (action, subject, row_count);
            -- The counter lags behind the messages if this transaction has enqueued many.
            highest := greatest((SELECT max(a.last_sequence) FROM {{p}}outbox_aggregate a),
                (SELECT max(m.aggregate_sequence) FROM {{p}}outbox_message m));
            UPDATE {{p}}outbox_state s
            SET first_sequence = highest + 1
            WHERE s.first_sequence <= highest;

            DELETE FROM {{p}}outbox_delayed;
            DELETE FROM {{p}}outbox_lane;
            DELETE FROM {{p}}outbox_lane_key;
            DELETE FROM {{p}}outbox_lost;
            DELETE FROM {{p}}outbox_message; -- and by its triggers the attempts and answers
            DELETE FROM {{p}}outbox_aggregate;
            DELETE FROM {{p}}outbox_purged;
            DELETE FROM {{p}}outbox_delivery;
            DELETE FROM {{p}}outbox_renumbered;
            DELETE FROM {{p}}outbox_purge_queue;
            DELETE FROM {{p}}outbox_import_aggregate;
            DELETE FROM {{p}}outbox_import;
            UPDATE {{p}}outbox_revision r SET payload = NULL WHERE r.payload IS NOT NULL;
            PERFORM set_config('trilha.purges_receipts', 'on', true);
            DELETE FROM {{p}}outbox_receipt;
            PERFORM set_config('trilha.purges_receipts', '', true);

            UPDATE {{p}}outbox_backfill b SET state = 'ended' WHERE b.state <> 'ended';
            DELETE FROM {{p}}outbox_pause;
            DELETE FROM {{p}}outbox_tenant_pause;
            DELETE FROM {{p}}outbox_tenant_breaker;
            DELETE FROM {{p}}outbox_breaker_hold;
            DELETE FROM {{p}}outbox_rate;
            -- The new version keeps a worker from writing back what it read earlier.
            UPDATE {{p}}outbox_breaker b
            SET version = b.version + 1, failing_since = NULL, failures = 0, lanes = 0, opened_at = NULL, probes = 0,
                probe_at = NULL, retry_at = NULL, requested = false, error_code = NULL, error_text = NULL,
                dispatch_held = (SELECT s.dispatch_held FROM {{p}}outbox_state s);

            DELETE FROM {{p}}inbox_message; -- first, because its trigger writes the next two
            DELETE FROM {{p}}inbox_purged;
            DELETE FROM {{p}}inbox_last_purge;
            DELETE FROM {{p}}inbox_order;
            DELETE FROM {{p}}inbox_repeat;
            EXIT;
        EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
            IF clock_timestamp() >= deadline THEN
                RAISE EXCEPTION 'another transaction is using the outbox or the inbox: end it, then reset again'
                    USING ERRCODE = 'lock_not_available';
            END IF;
            PERFORM pg_sleep(random() * 0.02);
        END;
    END LOOP;
    PERFORM set_config('lock_timeout', callers_timeout, true);
    IF highest > coalesce(pg_sequence_last_value('{{p}}outbox_highest_purged'), 0) THEN
        PERFORM setval('{{p}}outbox_highest_purged', highest);
    END IF;
    PERFORM {{p}}outbox_hint();
END
$$;

-- Every revision of a message, the enqueued one first; never a payload.
CREATE OR REPLACE FUNCTION {{p}}outbox_revisions(p_message uuid)
    RETURNS TABLE (revision bigint, at timestamptz, user_name text, reason text, payload_bytes bigint,
        payload_sha256 text, diff text, accepted text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT 1, m.created_at, NULL, NULL, octet_length(m.payload)::bigint,
        encode(sha256(convert_to(m.payload, 'UTF8')), 'hex'), NULL, NULL
    FROM {{p}}outbox_message m
    WHERE m.message_id = p_message
    UNION ALL
    SELECT r.revision, r.at, r.user_name, r.reason, octet_length(r.payload)::bigint,
        encode(sha256(convert_to(r.payload, 'UTF8')), 'hex'), r.diff, r.accepted
    FROM {{p}}outbox_revision r
    WHERE r.message_id = p_message
        AND NOT EXISTS (
            SELECT 1
            FROM {{p}}outbox_message m
            WHERE m.message_id = p_message
                AND (m.aggregate_id, m.aggregate_sequence) <> (r.aggregate_id, r.aggregate_sequence))
    ORDER BY 1
$$;

-- Pauses or resumes a destination.
-- False: the destination already had this state, and nothing was written. Locks outbox_state's row, as a restore does,
-- and then the breaker's.
CREATE OR REPLACE FUNCTION {{p}}outbox_set_paused(p_destination text, p_paused boolean, p_user text, p_reason text)
    RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
    restoring boolean;
BEGIN
    SELECT s.dispatch_held INTO restoring FROM {{p}}outbox_state s FOR UPDATE;
    IF p_paused THEN
        INSERT INTO {{p}}outbox_pause (destination, user_name, reason)
        VALUES (d, p_user, p_reason)
        ON CONFLICT DO NOTHING;
    ELSE
        DELETE FROM {{p}}outbox_pause p WHERE p.destination = d;
    END IF;
    IF NOT FOUND THEN RETURN false; END IF;
    INSERT INTO {{p}}outbox_breaker (destination, version, dispatch_held)
    VALUES (d, 0,
        p_paused
            OR restoring
            OR EXISTS (
                SELECT FROM {{p}}outbox_backfill b
                WHERE b.destination_name = p_destination AND b.state <> 'ended'))
    ON CONFLICT (destination) DO UPDATE
    SET dispatch_held = EXCLUDED.dispatch_held;
    INSERT INTO {{p}}outbox_upkeep (action, subject, user_name, reason)
    VALUES (CASE WHEN p_paused THEN 'trilha.outbox-destination.paused' ELSE 'trilha.outbox-destination.resumed' END,
        p_destination, p_user, p_reason);
    PERFORM {{p}}outbox_hint();
    RETURN true;
END
$$;

-- Pauses or resumes a tenant at a destination, or with NULL at every destination, also at those that are added later.
-- Returns at how many that changed something, and whether the outbox has an aggregate of the tenant. Locks
-- outbox_state's row, as a destination's pause does.
CREATE OR REPLACE FUNCTION {{p}}outbox_set_tenant_paused(p_tenant text, p_destination text, p_paused boolean,
    p_user text, p_reason text) RETURNS TABLE (changed bigint, known boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    chosen smallint;
BEGIN
    IF coalesce(p_tenant, '') = '' OR p_paused IS NULL THEN
        RAISE EXCEPTION 'p_tenant and p_paused are required' USING ERRCODE = '22023';
    END IF;
    IF p_destination IS NOT NULL OR NOT EXISTS (SELECT FROM {{p}}outbox_destination) THEN
        chosen := {{p}}outbox_destination_number(p_destination);
    END IF;
    PERFORM FROM {{p}}outbox_state s FOR UPDATE;
    WITH paused AS (
        INSERT INTO {{p}}outbox_tenant_pause (destination, tenant_id, user_name, reason)
        SELECT d.destination, p_tenant, p_user, p_reason
        FROM {{p}}outbox_destination d
        WHERE p_paused AND d.destination = coalesce(chosen, d.destination)
        ON CONFLICT DO NOTHING
        RETURNING destination
    ), resumed AS (
        DELETE FROM {{p}}outbox_tenant_pause p
        WHERE NOT p_paused AND p.tenant_id = p_tenant COLLATE "C" AND p.destination = coalesce(chosen, p.destination)
        RETURNING p.destination
    )
    INSERT INTO {{p}}outbox_upkeep (action, subject, user_name, reason)
    SELECT CASE WHEN p_paused THEN 'trilha.outbox-destination.paused' ELSE 'trilha.outbox-destination.resumed' END,
        d.name || ' for tenant ' || p_tenant, p_user, p_reason
    FROM {{p}}outbox_destination d
    WHERE d.destination IN (TABLE paused UNION ALL TABLE resumed)
    ORDER BY d.destination;
    GET DIAGNOSTICS changed = ROW_COUNT;
    UPDATE {{p}}outbox_tenant_pause p
    SET everywhere = true
    WHERE p_paused AND p_destination IS NULL AND p.tenant_id = p_tenant COLLATE "C" AND NOT p.everywhere;
    known := EXISTS (SELECT FROM {{p}}outbox_aggregate a WHERE a.tenant_id = p_tenant COLLATE "C");
    IF NOT known AND p_paused THEN
        RAISE WARNING 'this outbox has no message of that tenant: check the spelling';
    END IF;
    IF changed > 0 THEN PERFORM {{p}}outbox_hint(); END IF;
    RETURN NEXT;
END
$$;

-- Adds a tenant's row to the database's audit trail in the caller's transaction, for a role that has no duty in the
-- log. It calls core.tenant_audit_write as the outbox's owner, and only if both functions have that owner: another
-- role's code must not run with its rights.
CREATE OR REPLACE FUNCTION {{p}}outbox_tenant_audit_write(tenant_id text, entity text, entity_id text, change_type text,
    action text, user_name text DEFAULT NULL, metadata jsonb DEFAULT NULL) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    same_owner boolean := (SELECT bool_and(pg_get_userbyid(p.proowner) = current_user) FROM pg_proc p
        WHERE p.proname = 'tenant_audit_write' AND p.pronamespace = to_regnamespace('core'));
BEGIN
    IF same_owner IS NULL THEN
        RAISE EXCEPTION 'the audit trail of this database is missing or outdated: run `trilha init` on it'
            USING ERRCODE = 'TL072';
    ELSIF NOT same_owner THEN
        RAISE EXCEPTION 'the audit trail and this outbox have different owners: give them one, or call '
            'core.tenant_audit_write, with the duty writer'
            USING ERRCODE = '42501';
    END IF;
    PERFORM core.tenant_audit_write(tenant_id, entity, entity_id, change_type, action, user_name, metadata);
END
$$;
