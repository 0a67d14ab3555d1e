-- What the migrations make of an outbox `billing`, for review; a test compares it with a fresh one.
CREATE SCHEMA billing;
CREATE TYPE billing.outbox_delayed_enqueued AS (
	message_id uuid,
	due_at timestamp with time zone,
	replaced boolean
);
CREATE TYPE billing.outbox_enqueued AS (
	message_id uuid,
	aggregate_sequence bigint
);
CREATE TYPE billing.outbox_purge_batch AS (
	purged bigint,
	oldest_us bigint,
	newest_us bigint,
	next_major bigint,
	next_minor bigint,
	ended boolean
);
CREATE FUNCTION billing.inbox_accept(tenant_id text, consumer text, message_id uuid, payload_sha256 text, OUT outcome text, OUT result text) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
#variable_conflict use_column
DECLARE
    seen record;
    fault text := "billing".inbox_fault(inbox_accept.tenant_id, inbox_accept.consumer, inbox_accept.message_id, inbox_accept.payload_sha256);
BEGIN
    IF fault IS NOT NULL THEN RAISE EXCEPTION '%', fault USING ERRCODE = 'TL001'; END IF;
    INSERT INTO "billing".inbox_message AS i (tenant_id, consumer, message_id, payload_sha256)
    VALUES (inbox_accept.tenant_id, inbox_accept.consumer, inbox_accept.message_id, inbox_accept.payload_sha256) ON CONFLICT DO NOTHING;
    IF FOUND THEN
        inbox_accept.outcome := 'new';
        RETURN;
    END IF;
    SELECT i.payload_sha256 = inbox_accept.payload_sha256 COLLATE "C" AS same, i.result INTO STRICT seen FROM "billing".inbox_message i
    WHERE i.tenant_id = inbox_accept.tenant_id COLLATE "C" AND i.consumer = inbox_accept.consumer COLLATE "C" AND i.message_id = inbox_accept.message_id;
    inbox_accept.outcome := CASE WHEN seen.same THEN 'duplicate' ELSE 'conflict' END;
    inbox_accept.result := CASE WHEN seen.same THEN seen.result END;
    INSERT INTO "billing".inbox_repeat (tenant_id, consumer, message_id, outcome, payload_sha256)
    VALUES (inbox_accept.tenant_id, inbox_accept.consumer, inbox_accept.message_id, inbox_accept.outcome, inbox_accept.payload_sha256);
END
$$;
CREATE FUNCTION billing.inbox_accept_all(tenant_id text, consumer text, message_ids uuid[], payload_sha256s text[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    at timestamptz := clock_timestamp();
    fault text := CASE WHEN (array_ndims(message_ids) = 1 AND array_dims(message_ids) = array_dims(payload_sha256s)) IS NOT TRUE
        THEN 'message_ids and payload_sha256s must be lists of the same length, and not empty'
        ELSE "billing".inbox_fault(tenant_id, consumer, message_ids[array_lower(message_ids, 1)], payload_sha256s[array_lower(message_ids, 1)]) END;
BEGIN
    IF fault IS NULL AND (array_position(message_ids, NULL) IS NOT NULL OR array_to_string(payload_sha256s, '') COLLATE "C" ~ '[^0-9a-f]'
            OR EXISTS (SELECT FROM (SELECT unnest(payload_sha256s)) d (digest) WHERE octet_length(d.digest) IS DISTINCT FROM 64)) THEN
        SELECT min("billing".inbox_fault(tenant_id, consumer, m.id, m.digest)) INTO fault FROM unnest(message_ids, payload_sha256s) m (id, digest);
    END IF;
    IF fault IS NOT NULL THEN RAISE EXCEPTION '%', fault USING ERRCODE = 'TL001'; END IF;
    INSERT INTO "billing".inbox_message (tenant_id, consumer, message_id, payload_sha256, accepted_at)
    SELECT inbox_accept_all.tenant_id, inbox_accept_all.consumer, unnest(message_ids), unnest(payload_sha256s), at;
    RETURN true;
EXCEPTION WHEN unique_violation THEN
    RETURN false;
END
$$;
CREATE FUNCTION billing.inbox_accept_ordered(tenant_id text, consumer text, message_id uuid, payload_sha256 text, aggregate_type text, aggregate_key text, aggregate_sequence bigint, previous_sequence bigint, OUT outcome text, OUT result text) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
#variable_conflict use_column
DECLARE
    last bigint;
    seen record;
    fresh boolean;
    fault text := CASE
        WHEN coalesce(char_length(inbox_accept_ordered.aggregate_type), 0) NOT BETWEEN 1 AND 255 THEN 'aggregate_type must have 1 to 255 characters'
        WHEN coalesce(char_length(inbox_accept_ordered.aggregate_key), 0) NOT BETWEEN 1 AND 255 THEN 'aggregate_key must have 1 to 255 characters'
        WHEN octet_length(inbox_accept_ordered.tenant_id || inbox_accept_ordered.consumer || inbox_accept_ordered.aggregate_type
                || inbox_accept_ordered.aggregate_key) > 2640
            THEN 'tenant_id, consumer, aggregate_type and aggregate_key must have at most 2640 bytes together' -- an index entry has at most 2704
        WHEN coalesce(inbox_accept_ordered.previous_sequence, -1) < 0 OR inbox_accept_ordered.previous_sequence >= inbox_accept_ordered.aggregate_sequence
                OR inbox_accept_ordered.aggregate_sequence IS NULL
            THEN 'aggregate_sequence must be at least 1, and previous_sequence from 0 to the number before it'
        ELSE "billing".inbox_fault(inbox_accept_ordered.tenant_id, inbox_accept_ordered.consumer, inbox_accept_ordered.message_id,
            inbox_accept_ordered.payload_sha256)
    END;
BEGIN
    IF fault IS NOT NULL THEN RAISE EXCEPTION '%', fault USING ERRCODE = 'TL001'; END IF;
    INSERT INTO "billing".inbox_order AS o (tenant_id, consumer, aggregate_type, aggregate_key, last_sequence)
    VALUES (inbox_accept_ordered.tenant_id, inbox_accept_ordered.consumer, inbox_accept_ordered.aggregate_type, inbox_accept_ordered.aggregate_key, 0)
    ON CONFLICT (tenant_id, consumer, aggregate_type, aggregate_key) DO UPDATE SET last_sequence = o.last_sequence
    RETURNING o.last_sequence INTO last;
    IF inbox_accept_ordered.aggregate_sequence > last AND inbox_accept_ordered.previous_sequence <= last THEN
        INSERT INTO "billing".inbox_message (tenant_id, consumer, message_id, payload_sha256, aggregate_type, aggregate_key, aggregate_sequence)
        VALUES (inbox_accept_ordered.tenant_id, inbox_accept_ordered.consumer, inbox_accept_ordered.message_id, inbox_accept_ordered.payload_sha256,
            inbox_accept_ordered.aggregate_type, inbox_accept_ordered.aggregate_key, inbox_accept_ordered.aggregate_sequence) ON CONFLICT DO NOTHING;
        fresh := FOUND;
        IF NOT fresh THEN
            PERFORM FROM "billing".inbox_message i WHERE i.tenant_id = inbox_accept_ordered.tenant_id COLLATE "C" AND i.consumer = inbox_accept_ordered.consumer COLLATE "C"
                AND i.message_id = inbox_accept_ordered.message_id AND i.payload_sha256 = inbox_accept_ordered.payload_sha256 COLLATE "C";
        END IF;
        IF FOUND THEN
            UPDATE "billing".inbox_order o SET last_sequence = inbox_accept_ordered.aggregate_sequence
            WHERE o.tenant_id = inbox_accept_ordered.tenant_id COLLATE "C" AND o.consumer = inbox_accept_ordered.consumer COLLATE "C"
                AND o.aggregate_type = inbox_accept_ordered.aggregate_type COLLATE "C" AND o.aggregate_key = inbox_accept_ordered.aggregate_key COLLATE "C";
        END IF;
        IF fresh THEN
            inbox_accept_ordered.outcome := 'new';
            RETURN;
        END IF;
    END IF;
    SELECT i.payload_sha256 = inbox_accept_ordered.payload_sha256 COLLATE "C" AS same, i.result INTO seen FROM "billing".inbox_message i
    WHERE i.tenant_id = inbox_accept_ordered.tenant_id COLLATE "C" AND i.consumer = inbox_accept_ordered.consumer COLLATE "C"
        AND i.message_id = inbox_accept_ordered.message_id;
    IF FOUND THEN
        inbox_accept_ordered.outcome := CASE WHEN seen.same THEN 'duplicate' ELSE 'conflict' END;
        inbox_accept_ordered.result := CASE WHEN seen.same THEN seen.result END;
    ELSIF inbox_accept_ordered.aggregate_sequence > last THEN
        inbox_accept_ordered.outcome := 'held';
        RETURN;
    ELSE
        inbox_accept_ordered.outcome := CASE WHEN "billing".inbox_was_purged(inbox_accept_ordered.tenant_id COLLATE "C", inbox_accept_ordered.consumer,
            inbox_accept_ordered.message_id, inbox_accept_ordered.aggregate_type, inbox_accept_ordered.aggregate_key,
            inbox_accept_ordered.aggregate_sequence) THEN 'duplicate' ELSE 'conflict' END;
    END IF;
    INSERT INTO "billing".inbox_repeat (tenant_id, consumer, message_id, outcome, payload_sha256)
    VALUES (inbox_accept_ordered.tenant_id, inbox_accept_ordered.consumer, inbox_accept_ordered.message_id, inbox_accept_ordered.outcome,
        inbox_accept_ordered.payload_sha256);
END
$$;
CREATE FUNCTION billing.inbox_accept_runs(p_tenant text, p_consumer text, p_messages uuid[], p_digests text[], p_types text[], p_keys text[], p_previous bigint[], p_firsts bigint[], p_lasts bigint[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
DECLARE
    run record;
    reached bigint;
    total bigint := 0;
    at timestamptz;
BEGIN
    FOR run IN SELECT * FROM unnest(p_types, p_keys, p_previous, p_firsts, p_lasts) u (type, key, previous, first, last) LOOP
        IF (char_length(run.type) BETWEEN 1 AND 255 AND char_length(run.key) BETWEEN 1 AND 255 AND octet_length(p_tenant || p_consumer || run.type || run.key) <= 2640
                AND run.previous >= 0 AND run.previous < run.first AND run.first <= run.last) IS NOT TRUE THEN
            RAISE no_data_found;
        END IF;
        INSERT INTO "billing".inbox_order AS o (tenant_id, consumer, aggregate_type, aggregate_key, last_sequence)
        VALUES (p_tenant, p_consumer, run.type, run.key, CASE WHEN run.previous = 0 THEN run.last ELSE 0 END)
        ON CONFLICT (tenant_id, consumer, aggregate_type, aggregate_key) DO UPDATE SET last_sequence = run.last
            WHERE o.last_sequence >= run.previous AND o.last_sequence < run.first
        RETURNING o.last_sequence INTO reached;
        IF reached IS DISTINCT FROM run.last THEN RAISE no_data_found; END IF;
        total := total + least(run.last - run.first, 2147483647) + 1;
    END LOOP;
    IF reached IS NULL THEN RAISE no_data_found; END IF;
    IF (array_dims(p_messages) = '[1:' || total::text || ']' AND array_dims(p_messages) = array_dims(p_digests)
            AND "billing".inbox_fault(p_tenant, p_consumer, p_messages[1], p_digests[1]) IS NULL) IS NOT TRUE THEN
        total := NULL;
    ELSIF array_position(p_messages, NULL) IS NOT NULL OR array_to_string(p_digests, '') COLLATE "C" ~ '[^0-9a-f]'
            OR EXISTS (SELECT FROM (SELECT unnest(p_digests)) d (digest) WHERE octet_length(d.digest) IS DISTINCT FROM 64) THEN
        total := NULL;
    END IF;
    IF total IS NULL THEN -- inbox_accept_all reports invalid arguments, and accepts messages that do not line up with their runs
        IF NOT "billing".inbox_accept_all(p_tenant, p_consumer, p_messages, p_digests) THEN RAISE no_data_found; END IF;
        RETURN true;
    END IF;
    at := clock_timestamp();
    INSERT INTO "billing".inbox_message (tenant_id, consumer, message_id, payload_sha256, accepted_at, aggregate_type, aggregate_key, aggregate_sequence)
    SELECT p_tenant, p_consumer, p_messages[m.n], p_digests[m.n], at, m.type, m.key, m.sequence
    FROM (SELECT s.*, row_number() OVER ()::integer AS n FROM (SELECT r.type, r.key, generate_series(r.first, r.last) AS sequence
        FROM (SELECT unnest(p_types), unnest(p_keys), unnest(p_firsts), unnest(p_lasts)) r (type, key, first, last)) s) m;
    RETURN true;
EXCEPTION WHEN no_data_found OR unique_violation THEN -- which undoes the runs before
    RETURN false;
END
$$;
CREATE FUNCTION billing.inbox_conflicts(p_tenant text, p_consumer text, p_message uuid, p_limit bigint, p_below bigint DEFAULT '9223372036854775807'::bigint) RETURNS TABLE(tenant_id text, consumer text, message_id uuid, accepted_sha256 text, accepted_at timestamp with time zone, received_sha256 text, received_at timestamp with time zone, place bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off'
    AS $$
    WITH RECURSIVE place (tenant_id, consumer) AS (
        (SELECT m.tenant_id, m.consumer FROM "billing".inbox_repeat m WHERE p_message IS NOT NULL ORDER BY m.tenant_id, m.consumer LIMIT 1)
        UNION ALL
        SELECT n.tenant_id, n.consumer FROM place q CROSS JOIN LATERAL (SELECT m.tenant_id, m.consumer FROM "billing".inbox_repeat m
            WHERE (m.tenant_id, m.consumer) > (q.tenant_id, q.consumer) ORDER BY m.tenant_id, m.consumer LIMIT 1) n),
    found AS (
        (SELECT r.* FROM "billing".inbox_repeat r WHERE p_message IS NULL AND r.outcome = 'conflict' AND (p_tenant IS NULL OR r.tenant_id = p_tenant)
                AND (p_consumer IS NULL OR r.consumer = p_consumer) AND r.id < p_below ORDER BY r.id DESC LIMIT p_limit)
        UNION ALL
        (SELECT r.* FROM place q CROSS JOIN LATERAL (SELECT m.* FROM "billing".inbox_repeat m
                WHERE m.tenant_id = q.tenant_id AND m.consumer = q.consumer AND m.message_id = p_message OFFSET 0) r
            WHERE r.outcome = 'conflict' AND (p_tenant IS NULL OR q.tenant_id = p_tenant) AND (p_consumer IS NULL OR q.consumer = p_consumer)
                AND r.id < p_below ORDER BY r.id DESC LIMIT p_limit))
    SELECT c.tenant_id, c.consumer, c.message_id, i.payload_sha256, i.accepted_at, c.payload_sha256, c.at, c.id
    FROM found c LEFT JOIN "billing".inbox_message i ON i.tenant_id = c.tenant_id AND i.consumer = c.consumer AND i.message_id = c.message_id
    ORDER BY c.id DESC
$$;
CREATE FUNCTION billing.inbox_fault(tenant_id text, consumer text, message_id uuid, payload_sha256 text) RETURNS text
    LANGUAGE sql IMMUTABLE
    AS $_$
    SELECT CASE
        WHEN coalesce(pg_catalog.char_length(tenant_id), 0) NOT BETWEEN 1 AND 255 THEN 'tenant_id must have 1 to 255 characters'
        WHEN coalesce(pg_catalog.char_length(consumer), 0) NOT BETWEEN 1 AND 255 THEN 'consumer must have 1 to 255 characters'
        WHEN message_id IS NULL THEN 'message_id is needed'
        WHEN coalesce(pg_catalog.octet_length(payload_sha256), 0) <> 64 OR payload_sha256 COLLATE "C" !~ '^[0-9a-f]+$' -- {64} would cost as much as all the rest
            THEN 'payload_sha256 must be the 64 lower-case hexadecimal digits of the payload''s SHA-256'
    END
$_$;
CREATE FUNCTION billing.inbox_finish(tenant_id text, consumer text, message_id uuid, result text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
#variable_conflict use_column
BEGIN
    UPDATE "billing".inbox_message i SET result = inbox_finish.result WHERE i.tenant_id = inbox_finish.tenant_id COLLATE "C"
        AND i.consumer = inbox_finish.consumer COLLATE "C" AND i.message_id = inbox_finish.message_id AND i.result IS NULL;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'the inbox has not accepted this message, or keeps its result already: call inbox_accept first, and this once'
            USING ERRCODE = 'TL007';
    END IF;
END
$$;
CREATE FUNCTION billing.inbox_history() RETURNS TABLE(went_back_at timestamp with time zone, receives boolean, purged_before timestamp with time zone)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT (SELECT min(coalesce(least((SELECT min(s.newest_at) FROM "billing".outbox_restore_step s WHERE s.id > a.previous_id AND s.id < a.id),
            (SELECT min(c.newest_at) FROM "billing".outbox_identity_change c WHERE c.after_step >= a.previous_id AND c.after_step < a.id)), a.previous_at))
        FROM (SELECT s.id, s.at, lag(s.id) OVER w AS previous_id, lag(s.at) OVER w AS previous_at FROM "billing".outbox_restore_step s
            WHERE s.action IN ('installed', 'finished', 'acknowledged') WINDOW w AS (ORDER BY s.id)) a WHERE a.at > now() - interval '7 days'),
        EXISTS (SELECT FROM "billing".inbox_message) OR EXISTS (SELECT FROM "billing".inbox_order),
        (SELECT max(u.older_than) FROM "billing".outbox_upkeep u WHERE u.action = 'trilha.inbox-message.purged')
$$;
CREATE FUNCTION billing.inbox_list(p_tenant text, p_consumer text, p_message uuid, p_limit bigint, p_after_at timestamp with time zone DEFAULT 'infinity'::timestamp with time zone, p_after_tenant text DEFAULT NULL::text, p_after_consumer text DEFAULT NULL::text, p_after_message uuid DEFAULT NULL::uuid) RETURNS TABLE(tenant_id text, consumer text, message_id uuid, payload_sha256 text, accepted_at timestamp with time zone, result_bytes bigint, duplicates bigint, conflicts bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off'
    AS $$
    WITH RECURSIVE place (tenant_id, consumer) AS (
        (SELECT m.tenant_id, m.consumer FROM "billing".inbox_message m WHERE p_message IS NOT NULL ORDER BY m.tenant_id, m.consumer LIMIT 1)
        UNION ALL
        SELECT n.tenant_id, n.consumer FROM place q CROSS JOIN LATERAL (SELECT m.tenant_id, m.consumer FROM "billing".inbox_message m
            WHERE (m.tenant_id, m.consumer) > (q.tenant_id, q.consumer) ORDER BY m.tenant_id, m.consumer LIMIT 1) n),
    found AS (
        (SELECT m.* FROM "billing".inbox_message m WHERE p_message IS NULL AND (p_tenant IS NULL OR m.tenant_id = p_tenant)
                AND (p_consumer IS NULL OR m.consumer = p_consumer)
                AND m.accepted_at <= p_after_at AND (m.accepted_at < p_after_at
                    OR (m.tenant_id, m.consumer, m.message_id) > (p_after_tenant, p_after_consumer, p_after_message))
            ORDER BY m.accepted_at DESC, m.tenant_id, m.consumer, m.message_id LIMIT p_limit)
        UNION ALL
        (SELECT m.* FROM place q JOIN "billing".inbox_message m ON m.tenant_id = q.tenant_id AND m.consumer = q.consumer AND m.message_id = p_message
            WHERE (p_tenant IS NULL OR q.tenant_id = p_tenant) AND (p_consumer IS NULL OR q.consumer = p_consumer)
                AND m.accepted_at <= p_after_at AND (m.accepted_at < p_after_at
                    OR (m.tenant_id, m.consumer, m.message_id) > (p_after_tenant, p_after_consumer, p_after_message))
            ORDER BY m.accepted_at DESC, m.tenant_id, m.consumer LIMIT p_limit))
    SELECT i.tenant_id, i.consumer, i.message_id, i.payload_sha256, i.accepted_at, octet_length(i.result)::bigint,
        (SELECT count(*) FROM "billing".inbox_repeat r WHERE r.tenant_id = i.tenant_id AND r.consumer = i.consumer AND r.message_id = i.message_id
            AND r.outcome = 'duplicate'),
        (SELECT count(*) FROM "billing".inbox_repeat r WHERE r.tenant_id = i.tenant_id AND r.consumer = i.consumer AND r.message_id = i.message_id
            AND r.outcome = 'conflict')
    FROM found i ORDER BY i.accepted_at DESC, i.tenant_id, i.consumer, i.message_id
$$;
CREATE FUNCTION billing.inbox_mark_purged() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    INSERT INTO "billing".inbox_last_purge AS l (id, at, untracked)
    SELECT 1, clock_timestamp(), bool_or(g.aggregate_sequence IS NULL) FROM gone g HAVING count(*) > 0
    ON CONFLICT (id) DO UPDATE SET at = greatest(l.at, excluded.at), untracked = l.untracked OR excluded.untracked;
    INSERT INTO "billing".inbox_purged AS p (tenant_id, consumer, aggregate_type, aggregate_key, purged_sequence, accepted_at)
    SELECT g.tenant_id, g.consumer, g.aggregate_type, g.aggregate_key, max(g.aggregate_sequence), max(g.accepted_at) FROM gone g
    WHERE g.aggregate_sequence IS NOT NULL GROUP BY 1, 2, 3, 4
    ON CONFLICT (tenant_id, consumer, aggregate_type, aggregate_key) DO UPDATE SET purged_sequence = greatest(p.purged_sequence, excluded.purged_sequence),
        accepted_at = greatest(p.accepted_at, excluded.accepted_at);
    RETURN NULL;
END
$$;
CREATE FUNCTION billing.inbox_plan_marks(p_older_ms bigint) RETURNS billing.outbox_purge_batch
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
    SELECT count(*), "billing".outbox_to_us(min(x.at)), "billing".outbox_to_us(max(x.at)), 0::bigint, 0::bigint, true
    FROM (SELECT u.tenant_id, u.consumer, u.aggregate_type, u.aggregate_key, max(u.sequence) AS sequence, max(u.accepted_at) AS at
        FROM (SELECT p.tenant_id, p.consumer, p.aggregate_type, p.aggregate_key, greatest(p.purged_sequence, p.untracked_sequence) AS sequence, p.accepted_at
                FROM "billing".inbox_purged p WHERE p.accepted_at < now() - p_older_ms * interval '1 ms'
            UNION ALL SELECT i.tenant_id, i.consumer, i.aggregate_type, i.aggregate_key, i.aggregate_sequence, i.accepted_at
                FROM "billing".inbox_message i WHERE i.accepted_at < now() - p_older_ms * interval '1 ms' AND i.aggregate_sequence IS NOT NULL) u
        GROUP BY 1, 2, 3, 4) x
    JOIN "billing".inbox_order o USING (tenant_id, consumer, aggregate_type, aggregate_key) WHERE o.last_sequence <= x.sequence
$$;
CREATE FUNCTION billing.inbox_position(p_tenant text, p_consumer text, p_type text, p_key text) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT o.last_sequence FROM "billing".inbox_order o WHERE o.tenant_id = p_tenant COLLATE "C" AND o.consumer = p_consumer COLLATE "C"
        AND o.aggregate_type = p_type COLLATE "C" AND o.aggregate_key = p_key COLLATE "C"
$$;
CREATE FUNCTION billing.inbox_purge(p_older_ms bigint, p_batch bigint, p_dry_run boolean, p_user text, p_reason text) RETURNS TABLE(purged bigint, oldest timestamp with time zone, newest timestamp with time zone, ended boolean)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    repeats bigint;
BEGIN
    IF p_dry_run THEN
        SELECT count(*), min(i.accepted_at), max(i.accepted_at), true INTO purged, oldest, newest, ended
        FROM "billing".inbox_message i WHERE i.accepted_at < older;
        RETURN NEXT;
        RETURN;
    END IF;
    WITH gone AS (
        DELETE FROM "billing".inbox_message i USING (SELECT o.tenant_id, o.consumer, o.message_id FROM "billing".inbox_message o WHERE o.accepted_at < older
            ORDER BY o.accepted_at LIMIT p_batch FOR UPDATE SKIP LOCKED) o
        WHERE i.tenant_id = o.tenant_id AND i.consumer = o.consumer AND i.message_id = o.message_id RETURNING i.accepted_at)
    SELECT count(*), min(g.accepted_at), max(g.accepted_at) INTO purged, oldest, newest FROM gone g;
    DELETE FROM "billing".inbox_repeat r USING (SELECT o.id FROM "billing".inbox_repeat o WHERE o.at < older ORDER BY o.at LIMIT p_batch FOR UPDATE SKIP LOCKED) o
    WHERE r.id = o.id;
    GET DIAGNOSTICS repeats = ROW_COUNT;
    ended := purged < p_batch AND repeats < p_batch;
    IF purged > 0 THEN
        INSERT INTO "billing".outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
        VALUES ('trilha.inbox-message.purged', 'inbox_message', older, purged, p_user, p_reason);
    END IF;
    RETURN NEXT;
END
$$;
CREATE FUNCTION billing.inbox_purge_marks(p_older_ms bigint, p_major bigint, p_batch bigint, p_user text, p_reason text) RETURNS billing.outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    AS $$
DECLARE
    older timestamptz := coalesce(timestamptz 'epoch' + nullif(p_major, 0) * interval '1 microsecond', clock_timestamp() - p_older_ms * interval '1 ms');
    seen bigint := 0;
    p record;
    last bigint;
    r "billing".outbox_purge_batch := ROW(0, NULL, NULL, "billing".outbox_to_us(older), 0, true);
BEGIN
    FOR p IN SELECT k.ctid, k.* FROM "billing".inbox_purged k WHERE k.accepted_at < older ORDER BY k.accepted_at LIMIT p_batch FOR UPDATE SKIP LOCKED LOOP
        seen := seen + 1;
        SELECT o.last_sequence INTO last FROM "billing".inbox_order o
        WHERE (o.tenant_id, o.consumer, o.aggregate_type, o.aggregate_key) = (p.tenant_id, p.consumer, p.aggregate_type, p.aggregate_key) FOR UPDATE SKIP LOCKED;
        IF (last <= greatest(p.purged_sequence, p.untracked_sequence)) IS NOT TRUE OR EXISTS (SELECT FROM "billing".outbox_aggregate a
                WHERE (a.tenant_id, a.aggregate_type, a.aggregate_key) = (p.tenant_id, p.aggregate_type, p.aggregate_key)) THEN
            UPDATE "billing".inbox_purged k SET accepted_at = greatest(clock_timestamp(), older) WHERE k.ctid = p.ctid;
            CONTINUE;
        END IF;
        DELETE FROM "billing".inbox_order o
        WHERE (o.tenant_id, o.consumer, o.aggregate_type, o.aggregate_key) = (p.tenant_id, p.consumer, p.aggregate_type, p.aggregate_key);
        DELETE FROM "billing".inbox_purged k WHERE k.ctid = p.ctid;
        r.purged := r.purged + 1;
        r.newest_us := "billing".outbox_to_us(p.accepted_at);
        r.oldest_us := coalesce(r.oldest_us, r.newest_us);
    END LOOP;
    r.ended := seen < p_batch;
    IF r.purged > 0 THEN
        INSERT INTO "billing".outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
        VALUES ('trilha.inbox-mark.purged', 'inbox_order', older, r.purged, p_user, p_reason);
    END IF;
    RETURN r;
END
$$;
CREATE FUNCTION billing.inbox_subject_rows(p_search uuid, p_tenant text, p_messages jsonb) RETURNS TABLE(message_id uuid, consumer text, result text)
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off'
    AS $$
    SELECT "billing".outbox_subject_check(p_search);
    WITH RECURSIVE receiver (tenant_id, consumer) AS (
        (SELECT m.tenant_id, m.consumer FROM "billing".inbox_message m WHERE m.tenant_id >= coalesce(p_tenant, '') ORDER BY m.tenant_id, m.consumer LIMIT 1)
        UNION ALL
        SELECT n.tenant_id, n.consumer FROM receiver q CROSS JOIN LATERAL (SELECT m.tenant_id, m.consumer FROM "billing".inbox_message m
            WHERE (m.tenant_id, m.consumer) > (q.tenant_id, q.consumer) ORDER BY m.tenant_id, m.consumer LIMIT 1) n WHERE q.tenant_id = coalesce(p_tenant, q.tenant_id)),
    found AS MATERIALIZED (SELECT i.tenant_id, i.consumer, i.message_id, i.result, i.payload_sha256, e ->> 1 AS digest, e ->> 2 = 'true' AS erase
        FROM receiver q CROSS JOIN jsonb_array_elements(p_messages) e CROSS JOIN LATERAL (SELECT * FROM "billing".inbox_message m
            WHERE m.tenant_id = q.tenant_id AND m.consumer = q.consumer AND m.message_id = (e ->> 0)::uuid LIMIT 1) i
        WHERE q.tenant_id = coalesce(p_tenant, q.tenant_id)),
    accepted AS (UPDATE "billing".inbox_message i SET result = NULL, payload_sha256 = coalesce(f.digest, i.payload_sha256) FROM found f
        WHERE f.erase AND (f.result IS NOT NULL OR f.digest <> f.payload_sha256) AND i.tenant_id = f.tenant_id AND i.consumer = f.consumer AND i.message_id = f.message_id),
    repeated AS (UPDATE "billing".inbox_repeat r SET payload_sha256 = f.digest FROM found f
        WHERE f.erase AND r.payload_sha256 <> f.digest AND r.tenant_id = f.tenant_id AND r.consumer = f.consumer AND r.message_id = f.message_id)
    SELECT f.message_id, f.consumer, f.result FROM found f ORDER BY 1, 2
$$;
CREATE FUNCTION billing.inbox_was_purged(p_tenant text, p_consumer text, p_message uuid, p_type text, p_key text, p_sequence bigint) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
    made_ms bigint := CASE WHEN substr(p_message::text, 15, 1) = '7' THEN ('x' || translate(left(p_message::text, 13), '-', ''))::bit(48)::bigint END;
BEGIN
    RETURN EXISTS (SELECT FROM "billing".inbox_purged p, "billing".inbox_last_purge l
        WHERE p.tenant_id = p_tenant COLLATE "C" AND p.consumer = p_consumer COLLATE "C" AND p.aggregate_type = p_type COLLATE "C"
            AND p.aggregate_key = p_key COLLATE "C" AND (p_sequence <= p.purged_sequence OR (l.untracked AND p_sequence <= p.untracked_sequence))
            AND (made_ms > extract(epoch FROM l.at) * 1000 + 1 AND made_ms <= extract(epoch FROM clock_timestamp()) * 1000 + 300000) IS NOT TRUE);
END
$$;
CREATE FUNCTION billing.outbox_aggregate_id(p_tenant text, p_type text, p_key text) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT a.aggregate_id FROM "billing".outbox_aggregate a
    WHERE a.tenant_id = p_tenant COLLATE "C" AND a.aggregate_type = p_type COLLATE "C" AND a.aggregate_key = p_key COLLATE "C"
$$;
CREATE FUNCTION billing.outbox_aggregate_try_lock(p_tenant text, p_type text, p_key text, p_wait text) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET lock_timeout TO '0'
    AS $$
BEGIN
    PERFORM set_config('lock_timeout', p_wait, true);
    INSERT INTO "billing".outbox_aggregate (tenant_id, aggregate_type, aggregate_key, last_sequence, last_created_at, awake, woken)
    VALUES (p_tenant, p_type, p_key, 0, clock_timestamp(), 0, 0) ON CONFLICT (tenant_id, aggregate_type, aggregate_key) DO UPDATE SET woken = 0 WHERE false;
    IF FOUND THEN -- it was inserted
        UPDATE "billing".outbox_aggregate k SET last_sequence = f.highest
        FROM (SELECT greatest(s.first_sequence - 1, pg_sequence_last_value('"billing".outbox_highest_purged')) FROM "billing".outbox_state s WHERE s.id = 1) f (highest)
        WHERE k.tenant_id = p_tenant COLLATE "C" AND k.aggregate_type = p_type COLLATE "C" AND k.aggregate_key = p_key COLLATE "C" AND f.highest > 0;
    END IF;
    RETURN true;
EXCEPTION WHEN lock_not_available THEN
    RETURN false;
END
$$;
CREATE FUNCTION billing.outbox_aggregates_of_key(p_key text, p_tenant text, p_limit bigint) RETURNS TABLE(tenant_id text, aggregate_type text, aggregate_key text, last_sequence bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
    WITH RECURSIVE pair AS (
        (SELECT a.tenant_id, a.aggregate_type FROM "billing".outbox_aggregate a WHERE a.tenant_id >= coalesce(p_tenant, '') COLLATE "C" ORDER BY 1, 2 LIMIT 1)
        UNION ALL
        SELECT n.tenant_id, n.aggregate_type FROM pair p CROSS JOIN LATERAL (SELECT a.tenant_id, a.aggregate_type FROM "billing".outbox_aggregate a
            WHERE (a.tenant_id, a.aggregate_type) > (p.tenant_id, p.aggregate_type) ORDER BY 1, 2 LIMIT 1) n
        WHERE p_tenant IS NULL OR p.tenant_id = p_tenant COLLATE "C")
    SELECT x.* FROM pair p CROSS JOIN LATERAL (SELECT a.tenant_id, a.aggregate_type, a.aggregate_key, a.last_sequence FROM "billing".outbox_aggregate a
        WHERE a.tenant_id = p.tenant_id AND a.aggregate_type = p.aggregate_type AND a.aggregate_key = p_key COLLATE "C" LIMIT 1) x
    WHERE p_tenant IS NULL OR p.tenant_id = p_tenant COLLATE "C" LIMIT p_limit
$$;
CREATE FUNCTION billing.outbox_answers_erase() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    DELETE FROM "billing".outbox_answer w WHERE w.aggregate_id = NEW.aggregate_id AND w.aggregate_sequence = NEW.aggregate_sequence;
    RETURN NULL;
END
$$;
CREATE FUNCTION billing.outbox_answers_purge() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM "billing".outbox_receipt) THEN RETURN NULL; END IF;
    UPDATE "billing".outbox_operation o SET reconciliation = '[removed]' FROM gone m JOIN "billing".outbox_receipt f ON f.message_id = m.message_id
    WHERE o.aggregate_id = m.aggregate_id AND o.aggregate_sequence = m.aggregate_sequence AND o.action = 'trilha.outbox-message.discarded'
        AND f.source IN ('query', 'callback') AND o.reconciliation = f.fact || ': ' || f.note;
    UPDATE "billing".outbox_receipt f SET note = NULL FROM gone m WHERE f.message_id = m.message_id AND f.source IN ('query', 'callback') AND f.note IS NOT NULL;
    RETURN NULL;
END
$$;
CREATE FUNCTION billing.outbox_answers_store(p_destination text, p_answers jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    d CONSTANT smallint := "billing".outbox_destination_number(p_destination);
    a record;
BEGIN
    FOR a IN SELECT * FROM jsonb_to_recordset(p_answers)
            x (tenant text, aggregate bigint, sequence bigint, token bigint, code text, status bigint, duration_ms bigint, body text)
        WHERE x.duration_ms IS NOT NULL OR x.body <> "billing".outbox_public_cause(x.code, x.body) ORDER BY x.aggregate
    LOOP
        PERFORM FROM "billing".outbox_lane l WHERE l.destination = d AND l.tenant_id = a.tenant COLLATE "C" AND l.state = 'L' AND l.aggregate_id = a.aggregate
            AND l.lease_token = a.token FOR SHARE;
        CONTINUE WHEN NOT FOUND;
        INSERT INTO "billing".outbox_answer VALUES (a.aggregate, a.sequence, d, clock_timestamp(), a.code, a.status, a.duration_ms, a.body)
        ON CONFLICT ON CONSTRAINT outbox_answer_pkey DO UPDATE SET at = excluded.at, error_code = excluded.error_code, status = excluded.status,
            duration_ms = excluded.duration_ms, body = excluded.body;
    END LOOP;
END
$$;
CREATE FUNCTION billing.outbox_attempt_add(p_destination smallint, p_aggregate bigint, p_head bigint, p_at timestamp with time zone, p_worker text, p_code text, p_text text) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    head bigint;
    last bigint;
BEGIN
    SELECT m.aggregate_sequence INTO head FROM "billing".outbox_message m
    WHERE m.aggregate_id = p_aggregate AND m.aggregate_sequence >= p_head AND (m.destinations >> p_destination) & 1 = 1 ORDER BY m.aggregate_sequence LIMIT 1;
    IF NOT FOUND THEN RETURN; END IF;
    SELECT coalesce(max(a.attempt), 0) + 1 INTO last FROM "billing".outbox_attempt a
    WHERE a.aggregate_id = p_aggregate AND a.aggregate_sequence = head AND a.destination = p_destination;
    INSERT INTO "billing".outbox_attempt VALUES (p_aggregate, head, p_destination, last, p_at, p_worker, p_code, p_text);
    IF last > 50 THEN
        DELETE FROM "billing".outbox_attempt a
        WHERE a.aggregate_id = p_aggregate AND a.aggregate_sequence = head AND a.destination = p_destination AND a.attempt BETWEEN 2 AND last - 49;
    END IF;
END
$$;
CREATE FUNCTION billing.outbox_attempts(p_message uuid) RETURNS TABLE(destination text, attempt bigint, at timestamp with time zone, worker text, error_code text, error_text text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT d.name, a.attempt, a.at, a.worker, a.error_code, "billing".outbox_public_cause(a.error_code, a.error_text) FROM "billing".outbox_message m
    LEFT JOIN "billing".outbox_attempt a ON a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence
    LEFT JOIN "billing".outbox_destination d ON d.destination = a.destination
    WHERE m.message_id = p_message ORDER BY a.at, d.name, a.attempt
$$;
CREATE FUNCTION billing.outbox_attempts_purge() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    DELETE FROM "billing".outbox_attempt a USING gone g WHERE a.aggregate_id = g.aggregate_id AND a.aggregate_sequence = g.aggregate_sequence;
    DELETE FROM "billing".outbox_answer w USING gone g WHERE w.aggregate_id = g.aggregate_id AND w.aggregate_sequence = g.aggregate_sequence;
    RETURN NULL;
END
$$;
CREATE FUNCTION billing.outbox_attempts_reveal(p_message uuid, p_user text, p_reason text) RETURNS TABLE(destination text, attempt bigint, at timestamp with time zone, worker text, error_code text, content text, status bigint, duration_ms bigint)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    m record;
BEGIN
    SELECT o.aggregate_id, o.aggregate_sequence INTO m FROM "billing".outbox_message o WHERE o.message_id = p_message;
    IF NOT FOUND THEN RETURN; END IF;
    INSERT INTO "billing".outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason, reconciliation)
    VALUES ('trilha.outbox-message.revealed', m.aggregate_id, m.aggregate_sequence, p_message, p_user, p_reason, 'error texts and answers');
    RETURN NEXT; -- a row of NULLs: the message exists
    RETURN QUERY SELECT d.name, x.attempt, x.at, x.worker, x.error_code, x.error_text, x.status, x.duration_ms FROM (
        SELECT a.destination, a.attempt, a.at, a.worker, a.error_code, a.error_text, NULL::bigint AS status, NULL::bigint AS duration_ms
        FROM "billing".outbox_attempt a WHERE (a.aggregate_id, a.aggregate_sequence) = (m.aggregate_id, m.aggregate_sequence)
        UNION ALL SELECT w.destination, NULL, w.at, NULL, w.error_code, w.body, w.status, w.duration_ms
        FROM "billing".outbox_answer w WHERE (w.aggregate_id, w.aggregate_sequence) = (m.aggregate_id, m.aggregate_sequence)) x
    JOIN "billing".outbox_destination d ON d.destination = x.destination ORDER BY x.attempt IS NULL, x.at, d.name, x.attempt;
END
$$;
CREATE FUNCTION billing.outbox_audit_write(entity text, entity_id text, change_type text, action text, user_name text DEFAULT NULL::text, metadata jsonb DEFAULT NULL::jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    same_owner boolean := (SELECT bool_and(pg_get_userbyid(p.proowner) = current_user) FROM pg_proc p
        WHERE p.proname = 'audit_write' AND p.pronamespace = to_regnamespace('core'));
BEGIN
    IF same_owner IS NULL THEN
        RAISE EXCEPTION 'the audit trail of this database is missing or outdated: run `trilha init` on it' USING ERRCODE = 'TL072';
    ELSIF NOT same_owner THEN
        RAISE EXCEPTION 'the audit trail and this outbox have different owners: call core.audit_write, with the duty writer' USING ERRCODE = '42501';
    END IF;
    PERFORM core.audit_write(entity, entity_id, change_type, action, user_name, metadata);
END
$$;
CREATE FUNCTION billing.outbox_blocked(p_tenant text, p_limit bigint) RETURNS TABLE(destination text, state text, code text, lanes bigint, since timestamp with time zone, error_text text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT g.destination, g.state, g.code, g.lanes, g.since, g.error_text FROM "billing".outbox_blocked_groups(p_tenant, p_limit) g
$$;
CREATE FUNCTION billing.outbox_blocked_groups(p_tenant text, p_limit bigint) RETURNS TABLE(destination text, state text, code text, lanes bigint, since timestamp with time zone, error_text text, tenants bigint, tenant_id text, message_type text, failing_since timestamp with time zone, next_at timestamp with time zone)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET enable_hashjoin TO 'on'
    SET jit TO 'off'
    AS $$
    WITH tenant AS MATERIALIZED (SELECT jsonb_object_agg(o.name, "billing".outbox_tenant_holds(o.name)) FROM "billing".outbox_destination o),
    hold AS MATERIALIZED (SELECT o.name, o.destination, "billing".outbox_hold(o.name) AS hold FROM "billing".outbox_destination o)
    SELECT x.name, CASE WHEN x.state = 'X' THEN 'dead' WHEN x.held IS NOT NULL THEN 'held' ELSE 'failing' END COLLATE "C", coalesce(x.held, x.error_code) COLLATE "C",
        count(*), min(coalesce(x.failed_at, CASE WHEN x.due_at <= statement_timestamp() THEN x.due_at END)), min(x.error_text COLLATE "C"),
        count(DISTINCT x.tenant_id), CASE WHEN min(x.tenant_id) = max(x.tenant_id) THEN min(x.tenant_id) END,
        CASE WHEN min(x.message_type) = max(x.message_type) THEN min(x.message_type) END,
        min(x.failing_since) FILTER (WHERE x.attempts > 0), min(x.due_at) FILTER (WHERE x.state = 'R' AND x.held IS NULL)
    FROM (SELECT d.name, l.tenant_id, l.state, l.attempts, l.due_at, l.failed_at, l.failing_since, l.error_code, l.error_text,
            CASE WHEN l.state = 'X' THEN NULL WHEN l.due_at >= '9999-12-31 00:00:00+00' THEN l.error_code
                ELSE coalesce((TABLE tenant) #>> ARRAY[d.name, l.tenant_id], d.hold) END AS held,
            CASE WHEN l.failed_at IS NOT NULL THEN (SELECT m.message_type FROM "billing".outbox_message m WHERE m.aggregate_id = l.aggregate_id
                AND m.aggregate_sequence >= l.head_sequence AND (m.destinations >> l.destination) & 1 = 1 ORDER BY m.aggregate_sequence LIMIT 1) END AS message_type
        FROM "billing".outbox_lane l JOIN hold d ON d.destination = l.destination
        WHERE p_tenant IS NULL OR l.tenant_id = p_tenant COLLATE "C" OFFSET 0) x
    WHERE x.state = 'X' OR x.failed_at IS NOT NULL OR x.held IN ('BREAKER_OPEN', 'ENDPOINT_GONE')
        OR ((x.held IS NOT NULL OR x.attempts > 0) AND (x.state = 'R' OR x.due_at <= statement_timestamp()))
    GROUP BY 1, 2, 3 ORDER BY 2, 4 DESC, x.name COLLATE "C", 3 NULLS FIRST LIMIT p_limit
$$;
CREATE FUNCTION billing.outbox_breaker_forget_lane() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    UPDATE "billing".outbox_breaker b SET lanes = b.lanes - 1, failures = b.failures - 1, version = b.version + 1
    WHERE b.destination IN (SELECT o.destination FROM "billing".outbox_breaker o
        WHERE o.destination = coalesce(NEW.destination, o.destination) AND o.opened_at IS NULL AND o.lanes > 0 FOR UPDATE SKIP LOCKED);
    UPDATE "billing".outbox_tenant_breaker b SET lanes = b.lanes - 1, failures = b.failures - 1, changed_at = b.changed_at + interval '1 us'
    WHERE (b.destination, b.tenant_id) IN (SELECT o.destination, o.tenant_id FROM "billing".outbox_tenant_breaker o
        WHERE o.destination = ANY (ARRAY(SELECT coalesce(NEW.destination, d.destination) FROM "billing".outbox_destination d)) AND o.state = 'failing' AND o.lanes > 0
            AND o.tenant_id = (SELECT a.tenant_id FROM "billing".outbox_aggregate a WHERE a.aggregate_id = NEW.aggregate_id) FOR UPDATE SKIP LOCKED);
    RETURN NULL;
END
$$;
CREATE FUNCTION billing.outbox_breaker_probe(p_destination text) RETURNS boolean
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT "billing".outbox_probe(p_destination, session_user::text, 'no reason given')
$$;
CREATE FUNCTION billing.outbox_breaker_store(p_destination smallint, p_version bigint, p_failing_since timestamp with time zone, p_failures bigint, p_lanes bigint, p_opened_at timestamp with time zone, p_probes bigint, p_probe_at timestamp with time zone, p_retry_at timestamp with time zone, p_requested boolean, p_code text, p_text text, p_revive_since timestamp with time zone, p_wake boolean) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    revived bigint := 0;
BEGIN
    INSERT INTO "billing".outbox_breaker AS b VALUES (p_destination, p_version + 1, p_failing_since, p_failures, p_lanes, p_opened_at, p_probes, p_probe_at,
        p_retry_at, p_requested, p_code, p_text)
    ON CONFLICT (destination) DO UPDATE SET version = EXCLUDED.version, failing_since = p_failing_since, failures = p_failures, lanes = p_lanes,
        opened_at = p_opened_at, probes = p_probes, probe_at = p_probe_at, retry_at = p_retry_at, requested = p_requested, error_code = p_code,
        error_text = p_text
    WHERE b.version = p_version;
    IF NOT FOUND THEN RETURN NULL; END IF;
    IF p_revive_since IS NOT NULL THEN
        UPDATE "billing".outbox_lane l SET state = 'R', attempts = greatest(l.attempts - 1, 0), due_at = clock_timestamp()
        WHERE l.destination = p_destination AND l.state = 'X' AND l.error_code = p_code AND l.failed_at >= p_revive_since;
        GET DIAGNOSTICS revived = ROW_COUNT;
    END IF;
    IF p_wake IS NULL THEN
        UPDATE "billing".outbox_lane l SET due_at = clock_timestamp() WHERE l.ctid = (SELECT o.ctid FROM "billing".outbox_lane o
            WHERE o.destination = p_destination AND o.state = 'R' AND o.due_at > statement_timestamp() AND o.due_at < '9999-12-31 00:00:00+00'
            ORDER BY o.due_at LIMIT 1 FOR UPDATE SKIP LOCKED);
    ELSIF p_wake THEN
        PERFORM "billing".outbox_lanes_wake(p_destination);
    END IF;
    RETURN revived;
END
$$;
CREATE FUNCTION billing.outbox_breakers() RETURNS TABLE(destination text, version bigint, failing_since timestamp with time zone, failures bigint, lanes bigint, opened_at timestamp with time zone, probes bigint, probe_at timestamp with time zone, retry_at timestamp with time zone, requested boolean, error_code text, error_text text, read_at timestamp with time zone)
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET enable_sort TO 'on'
    AS $$
    SELECT d.name, coalesce(b.version, 0), b.failing_since, coalesce(b.failures, 0), coalesce(b.lanes, 0), b.opened_at, coalesce(b.probes, 0), b.probe_at,
        b.retry_at, coalesce(b.requested, false), b.error_code, b.error_text, clock_timestamp()
    FROM "billing".outbox_destination d LEFT JOIN "billing".outbox_breaker b ON b.destination = d.destination ORDER BY d.name
$$;
CREATE FUNCTION billing.outbox_breakers_read(p_destination smallint, p_tenants text[]) RETURNS TABLE(item bigint, version bigint, state text, failing_since timestamp with time zone, failures bigint, lanes bigint, opened_at timestamp with time zone, probes bigint, probe_at timestamp with time zone, retry_at timestamp with time zone, throttled_until timestamp with time zone, slow_until timestamp with time zone, read_at timestamp with time zone)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
#variable_conflict use_column
BEGIN
    RETURN QUERY SELECT 0::bigint, coalesce(b.version, 0),
        CASE WHEN b.failing_since IS NULL THEN 'passing' WHEN b.opened_at IS NULL THEN 'failing' WHEN b.probe_at IS NULL OR h.destination IS NULL THEN 'open' ELSE 'held' END,
        b.failing_since, coalesce(b.failures, 0), coalesce(b.lanes, 0), b.opened_at, coalesce(b.probes, 0), b.probe_at, b.retry_at, NULL::timestamptz,
        NULL::timestamptz, clock_timestamp()
    FROM (SELECT) one LEFT JOIN "billing".outbox_breaker b ON b.destination = p_destination
    LEFT JOIN "billing".outbox_breaker_hold h ON h.destination = p_destination AND h.failing_since = b.failing_since
    UNION ALL
    SELECT u.item, "billing".outbox_to_us(t.changed_at), t.state, t.failing_since, t.failures, t.lanes, t.opened_at, 0, t.probe_at, t.retry_at, t.throttled_until,
        t.slow_until, clock_timestamp()
    FROM unnest(p_tenants) WITH ORDINALITY u (tenant, item)
    CROSS JOIN LATERAL (SELECT o.* FROM "billing".outbox_tenant_breaker o WHERE o.destination = p_destination AND o.tenant_id = u.tenant OFFSET 0) t;
END
$$;
CREATE FUNCTION billing.outbox_breakers_write(p_destination smallint, p_rows jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $_$
DECLARE
    r record;
    current_version bigint;
    stored_version bigint;
    lanes_changed bigint;
    revived bigint := 0;
BEGIN
    INSERT INTO "billing".outbox_breaker (destination, version) VALUES (p_destination, 0) ON CONFLICT DO NOTHING;
    SELECT b.version INTO current_version FROM "billing".outbox_breaker b WHERE b.destination = p_destination FOR UPDATE;
    FOR r IN SELECT * FROM jsonb_to_recordset(p_rows) x (tenant text, version bigint) ORDER BY x.tenant COLLATE "C" LOOP
        SELECT "billing".outbox_to_us(b.changed_at) INTO stored_version FROM "billing".outbox_tenant_breaker b WHERE b.destination = p_destination AND b.tenant_id = r.tenant FOR UPDATE;
        IF r.version <> (CASE WHEN r.tenant IS NULL THEN current_version ELSE coalesce(stored_version, 0) END) THEN RETURN NULL; END IF;
    END LOOP;
    FOR r IN SELECT * FROM jsonb_to_recordset(p_rows) x (tenant text, state text, failing_since timestamptz, failures bigint, lanes bigint, opened_at timestamptz,
        probes bigint, probe_at timestamptz, retry_at timestamptz, throttled_until timestamptz, slow_until timestamptz, code text, cause text,
        revive_since timestamptz, wake boolean) LOOP
        IF r.tenant IS NULL THEN
            UPDATE "billing".outbox_breaker b SET version = b.version + 1, failing_since = r.failing_since, failures = r.failures, lanes = r.lanes, opened_at = r.opened_at,
                probes = r.probes, probe_at = r.probe_at, retry_at = r.retry_at, requested = false,
                error_code = CASE WHEN r.state <> 'passing' THEN coalesce(r.code, b.error_code) END,
                error_text = CASE WHEN r.state <> 'passing' THEN coalesce(r.cause, b.error_text) END
            WHERE b.destination = p_destination;
            DELETE FROM "billing".outbox_breaker_hold h WHERE h.destination = p_destination;
            IF r.state = 'held' THEN INSERT INTO "billing".outbox_breaker_hold (destination, failing_since) VALUES (p_destination, r.failing_since); END IF;
        ELSIF r.state = 'passing' AND r.throttled_until IS NULL THEN
            DELETE FROM "billing".outbox_tenant_breaker b WHERE b.destination = p_destination AND b.tenant_id = r.tenant;
        ELSE
            INSERT INTO "billing".outbox_tenant_breaker AS b (destination, tenant_id, changed_at, state, failing_since, failures, lanes, opened_at, probe_at, retry_at,
                throttled_until, slow_until, error_code)
            VALUES (p_destination, r.tenant, clock_timestamp(), r.state, r.failing_since, r.failures, r.lanes, r.opened_at, r.probe_at, r.retry_at,
                r.throttled_until, r.slow_until, r.code)
            ON CONFLICT (destination, tenant_id) DO UPDATE SET changed_at = greatest(EXCLUDED.changed_at, b.changed_at + interval '1 us'), state = r.state,
                failing_since = r.failing_since, failures = r.failures, lanes = r.lanes, opened_at = r.opened_at, probe_at = r.probe_at, retry_at = r.retry_at,
                throttled_until = r.throttled_until, slow_until = r.slow_until, error_code = coalesce(r.code, b.error_code);
        END IF;
        -- Both are planned for their values, so that one tenant's change reads only that tenant's lanes.
        IF r.revive_since IS NOT NULL THEN
            EXECUTE $q$UPDATE "billing".outbox_lane l SET state = 'R', attempts = greatest(l.attempts - 1, 0), due_at = clock_timestamp(), failed_at = greatest(l.failed_at, $4)
                WHERE l.ctid = ANY (ARRAY(SELECT o.ctid FROM "billing".outbox_lane o
                    WHERE o.destination = $1 AND ($2 IS NULL OR o.tenant_id = $2) AND o.state = 'X' AND o.error_code = $3 AND o.failed_at >= $4 - interval '1 s'
                        AND (o.failed_at >= $4 OR (SELECT count(*) FROM "billing".outbox_attempt a
                            WHERE a.aggregate_id = o.aggregate_id AND a.aggregate_sequence = o.head_sequence AND a.destination = $1) = 1)
                    FOR UPDATE SKIP LOCKED))$q$ USING p_destination, r.tenant, r.code, r.revive_since;
            GET DIAGNOSTICS lanes_changed = ROW_COUNT;
            revived := revived + lanes_changed;
        END IF;
        IF r.wake THEN
            EXECUTE $q$UPDATE "billing".outbox_lane l SET due_at = least(l.failed_at, $3) WHERE l.ctid = ANY (ARRAY(SELECT o.ctid FROM "billing".outbox_lane o
                WHERE o.destination = $1 AND ($2 IS NULL OR o.tenant_id = $2) AND o.state = 'R' AND o.due_at > $3 AND o.due_at < '9999-12-31 00:00:00+00'
                    AND o.failed_at IS NOT NULL AND (o.spared OR o.attempts = 0) FOR UPDATE SKIP LOCKED))$q$ USING p_destination, r.tenant, clock_timestamp();
        END IF;
    END LOOP;
    RETURN revived;
END
$_$;
CREATE FUNCTION billing.outbox_cancel_delayed(tenant_id text, delay_key text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    IF (char_length(outbox_cancel_delayed.tenant_id) BETWEEN 1 AND 255 AND char_length(outbox_cancel_delayed.delay_key) BETWEEN 1 AND 255) IS NOT TRUE THEN
        RAISE EXCEPTION 'tenant_id and delay_key must have 1 to 255 characters' USING ERRCODE = 'TL001';
    END IF;
    DELETE FROM "billing".outbox_delayed d WHERE d.tenant_id = outbox_cancel_delayed.tenant_id COLLATE "C" AND d.delay_key = outbox_cancel_delayed.delay_key COLLATE "C";
    RETURN FOUND;
END
$$;
CREATE FUNCTION billing.outbox_cancel_delayed_outcome(tenant_id text, delay_key text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $_$
BEGIN
    IF "billing".outbox_cancel_delayed($1, $2) THEN RETURN 'cancelled'; END IF;
    RETURN CASE WHEN EXISTS (
        WITH RECURSIVE tenant(id) AS (SELECT min(d.tenant_id) FROM "billing".outbox_delayed d WHERE d.delay_key IS NOT NULL
            UNION ALL SELECT (SELECT min(d.tenant_id) FROM "billing".outbox_delayed d WHERE d.delay_key IS NOT NULL AND d.tenant_id > t.id) FROM tenant t WHERE t.id IS NOT NULL)
        SELECT FROM tenant t WHERE t.id <> $1 COLLATE "C" AND (SELECT true FROM "billing".outbox_delayed d WHERE d.tenant_id = t.id AND d.delay_key = $2 COLLATE "C"))
        THEN 'other_tenant' ELSE 'not_waiting' END;
END
$_$;
CREATE FUNCTION billing.outbox_claim(p_destination smallint, p_owner text, p_after text, p_limit bigint, p_quota bigint, p_lease_ms bigint, p_tenants text[] DEFAULT NULL::text[], p_since timestamp with time zone[] DEFAULT NULL::timestamp with time zone[], p_leased_since timestamp with time zone[] DEFAULT NULL::timestamp with time zone[], p_failed_before timestamp with time zone DEFAULT NULL::timestamp with time zone) RETURNS TABLE(aggregate_id bigint, tenant_id text, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint, lease_token bigint, due_at timestamp with time zone, since timestamp with time zone, leased_since timestamp with time zone, taken bigint, more boolean, place tid)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    RETURN QUERY SELECT c.aggregate_id, c.tenant_id, c.aggregate_type, c.aggregate_key, c.head_sequence, c.attempts, c.lease_token, c.due_at, c.since,
        c.leased_since, c.taken, c.more, c.place
    FROM "billing".outbox_claim(p_destination, p_owner, p_after, p_limit, p_quota, p_lease_ms, p_tenants, p_since, p_leased_since, p_failed_before,
        NULL, NULL, NULL, NULL, NULL) c;
END
$$;
CREATE FUNCTION billing.outbox_claim(p_destination smallint, p_owner text, p_after text, p_limit bigint, p_quota bigint, p_lease_ms bigint, p_tenants text[], p_since timestamp with time zone[], p_leased_since timestamp with time zone[], p_failed_before timestamp with time zone, p_started timestamp with time zone, p_max_in_flight bigint, p_share bigint, p_share_tenants text[], p_shares bigint[]) RETURNS TABLE(aggregate_id bigint, tenant_id text, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint, lease_token bigint, due_at timestamp with time zone, since timestamp with time zone, leased_since timestamp with time zone, taken bigint, more boolean, place tid, failing_since timestamp with time zone, expired_leases bigint, has_breaker boolean, outage_since timestamp with time zone, any_throttled boolean, error_code text)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
BEGIN
    RETURN QUERY SELECT c.aggregate_id, coalesce(c.tenant_id, c.next_after), c.aggregate_type, c.aggregate_key, c.head_sequence, c.attempts, c.lease_token,
        coalesce(c.lease_until, c.server_started_at), coalesce(c.failed_at, c.due_from), c.leased_from,
        CASE c.gate WHEN 'shut' THEN 0 WHEN 'probe' THEN 1 ELSE c.taken END, coalesce(c.more_due, c.destination_failing), c.place,
        c.failing_since, c.expired_leases, c.has_breaker, c.outage_since, c.any_throttled, c.error_code
    FROM "billing".outbox_claim_lanes(p_destination, p_owner, p_after, p_limit, p_quota, p_lease_ms, p_tenants, p_since, p_leased_since, p_failed_before,
        p_started, p_max_in_flight, p_share, p_share_tenants, p_shares) c;
END
$$;
CREATE FUNCTION billing.outbox_claim_gate(p_destination smallint, p_started timestamp with time zone) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    seen record;
BEGIN
    SELECT b.dispatch_held, b.crash_pause_until, b.version, b.probe_at, b.retry_at, h.probed_at INTO seen
    FROM "billing".outbox_breaker b LEFT JOIN "billing".outbox_breaker_hold h ON h.destination = b.destination AND h.failing_since = b.failing_since
    WHERE b.destination = p_destination;
    IF seen.dispatch_held OR seen.crash_pause_until > clock_timestamp() THEN RETURN 0; END IF;
    IF seen.probe_at IS NULL OR (p_started IS NOT NULL AND seen.probed_at IS NULL) THEN RETURN NULL; END IF;
    PERFORM FROM "billing".outbox_breaker b WHERE b.destination = p_destination AND b.version = seen.version AND NOT b.dispatch_held
        AND (b.probe_at <= clock_timestamp() OR (seen.probed_at < p_started AND (b.retry_at > clock_timestamp()) IS NOT TRUE)) FOR UPDATE SKIP LOCKED;
    RETURN FOUND::int;
END
$$;
CREATE FUNCTION billing.outbox_claim_granted(p_destination smallint, p_owner text, p_grants jsonb, p_quota bigint, p_lease_ms bigint, p_failed_before timestamp with time zone, p_started timestamp with time zone, p_max_in_flight bigint, p_probe_ms bigint) RETURNS TABLE(kind text, tenant_id text, aggregate_id bigint, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint, lease_token bigint, lease_until timestamp with time zone, place tid, failed_at timestamp with time zone, failing_since timestamp with time zone, expired_leases bigint, error_code text, has_breaker boolean, due_from timestamp with time zone, leased_from timestamp with time zone, taken bigint, more_due boolean, next_after text, gate text, destination_failing boolean, outage_since timestamp with time zone, any_throttled boolean, server_started_at timestamp with time zone)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
#variable_conflict use_column
DECLARE
    allowed constant bigint := "billing".outbox_claim_gate(p_destination, p_started);
    left_over bigint := allowed; -- NULL: no limit
    g record;
    breaker text;
    begun timestamptz;
    lease_end timestamptz;
    share bigint;
    untried bigint;
    rows_at tid[];
BEGIN
    IF p_quota IS NOT NULL OR p_max_in_flight IS NOT NULL THEN
        left_over := least(left_over, "billing".outbox_claim_room(p_destination, p_max_in_flight, true));
    END IF;
    -- One lookup each: a plan for the whole list, made while the table was empty, would read every breaker.
    PERFORM FROM (SELECT (e ->> 'tenant') COLLATE "C" AS tenant FROM jsonb_array_elements(p_grants) e WHERE left_over IS DISTINCT FROM 0 ORDER BY 1) x
    CROSS JOIN LATERAL (SELECT FROM "billing".outbox_tenant_breaker b WHERE b.destination = p_destination AND b.tenant_id = x.tenant FOR UPDATE) locked;
    FOR g IN SELECT * FROM jsonb_to_recordset(p_grants) x (tenant text, version bigint, lanes bigint, retries bigint, newest_first boolean, probe boolean) LOOP
        EXIT WHEN left_over = 0;
        begun := clock_timestamp();
        UPDATE "billing".outbox_tenant_breaker b SET served_at = begun, probe_at = begun + p_probe_ms * interval '1 ms', changed_at = greatest(begun, b.changed_at + interval '1 us')
        WHERE g.probe AND b.destination = p_destination AND b.tenant_id = g.tenant AND "billing".outbox_to_us(b.changed_at) = g.version RETURNING b.state INTO breaker;
        g.probe := FOUND; -- unless another worker came first
        IF NOT g.probe THEN
            UPDATE "billing".outbox_tenant_breaker b SET served_at = begun WHERE b.destination = p_destination AND b.tenant_id = g.tenant AND b.state <> 'held';
        END IF;
        CONTINUE WHEN NOT FOUND OR EXISTS (SELECT FROM "billing".outbox_tenant_pause p WHERE p.destination = p_destination AND p.tenant_id = g.tenant);
        share := least(g.lanes, left_over, p_quota - (SELECT count(*) FROM "billing".outbox_lane l
            WHERE p_quota IS NOT NULL AND l.destination = p_destination AND l.tenant_id = g.tenant AND l.state = 'L' AND l.due_at > begun));
        CONTINUE WHEN share <= 0;
        untried := share - (g.probe AND share > 1)::int;
        rows_at := '{}';
        IF NOT g.newest_first THEN
            rows_at := ARRAY(SELECT o.row_at FROM (SELECT l.ctid AS row_at, l.failed_at FROM "billing".outbox_lane l
                    WHERE l.destination = p_destination AND l.tenant_id = g.tenant AND l.state <> 'X' AND l.due_at <= begun ORDER BY l.due_at LIMIT 1024) o
                WHERE o.failed_at IS NULL LIMIT untried);
        END IF;
        rows_at := rows_at || ARRAY(SELECT o.row_at FROM (SELECT l.ctid AS row_at, l.failed_at FROM "billing".outbox_lane l
                WHERE l.destination = p_destination AND l.tenant_id = g.tenant AND l.state <> 'X' AND l.due_at <= begun ORDER BY l.due_at DESC LIMIT 1024) o
            WHERE o.failed_at IS NULL AND o.row_at <> ALL (rows_at) LIMIT untried - cardinality(rows_at));
        rows_at := rows_at || ARRAY(SELECT l.ctid FROM "billing".outbox_lane l
            WHERE l.destination = p_destination AND l.tenant_id = g.tenant AND l.state <> 'X' AND l.due_at <= begun AND l.ctid <> ALL (rows_at)
                AND (l.failed_at >= p_failed_before) IS NOT TRUE ORDER BY l.due_at LIMIT least(share - cardinality(rows_at), g.retries));
        -- A place can have been reused since it was read, so each row is checked again under its lock.
        rows_at := ARRAY(SELECT o.row_at FROM (SELECT l.ctid AS row_at, l.destination, l.tenant_id, l.state, l.due_at FROM "billing".outbox_lane l
                WHERE l.ctid = ANY (rows_at) FOR UPDATE SKIP LOCKED OFFSET 0) o
            WHERE o.destination = p_destination AND o.tenant_id = g.tenant AND o.state <> 'X' AND o.due_at <= begun);
        IF rows_at = '{}' AND breaker IN ('open', 'held') THEN
            rows_at := ARRAY(SELECT l.ctid FROM "billing".outbox_lane l
                WHERE l.destination = p_destination AND l.tenant_id = g.tenant AND l.state = 'R' AND l.due_at < '9999-12-31 00:00:00+00'
                    AND l.failed_at < coalesce(p_failed_before, 'infinity') ORDER BY l.due_at LIMIT 1 FOR UPDATE SKIP LOCKED);
        END IF;
        rows_at := "billing".outbox_suspects_apart(rows_at, p_owner);
        CONTINUE WHEN rows_at = '{}';
        lease_end := begun + p_lease_ms * interval '1 ms';
        RETURN QUERY UPDATE "billing".outbox_lane l SET state = 'L', lease_owner = p_owner,
            attempts = CASE WHEN l.state = 'L' THEN "billing".outbox_lease_expired(l.destination, l.aggregate_id, l.head_sequence, l.due_at, l.lease_owner, l.attempts)
                ELSE l.attempts END,
            expired_leases = CASE WHEN l.state = 'L' THEN coalesce(l.expired_leases, 0) + 1 WHEN l.attempts > 0 THEN l.expired_leases END,
            lease_token = nextval('"billing".outbox_lease_token'), due_at = lease_end
        WHERE l.ctid = ANY (rows_at) RETURNING 'lease'::text, l.tenant_id, l.aggregate_id, l.aggregate_type, l.aggregate_key, l.head_sequence,
            l.attempts::bigint, l.lease_token, l.due_at, l.ctid, l.failed_at, l.failing_since, l.expired_leases::bigint, l.error_code, true,
            NULL::timestamptz, NULL::timestamptz, NULL::bigint, NULL::boolean,
            NULL::text, NULL::text, NULL::boolean, NULL::timestamptz, NULL::boolean, NULL::timestamptz;
        left_over := left_over - cardinality(rows_at);
    END LOOP;
    IF allowed = 1 AND lease_end IS NOT NULL THEN PERFORM "billing".outbox_claim_probed(p_destination, lease_end); END IF;
    SELECT b.failing_since IS NOT NULL, CASE WHEN b.opened_at IS NOT NULL THEN b.failing_since END INTO destination_failing, outage_since
    FROM "billing".outbox_breaker b WHERE b.destination = p_destination;
    kind := 'summary';
    next_after := '';
    gate := CASE allowed WHEN 0 THEN 'shut' WHEN 1 THEN 'probe' ELSE 'free' END;
    server_started_at := pg_postmaster_start_time();
    any_throttled := true;
    RETURN NEXT;
END
$$;
CREATE FUNCTION billing.outbox_claim_lanes(p_destination smallint, p_owner text, p_after text, p_limit bigint, p_quota bigint, p_lease_ms bigint, p_tenants text[], p_since timestamp with time zone[], p_leased_since timestamp with time zone[], p_failed_before timestamp with time zone, p_started timestamp with time zone, p_max_in_flight bigint, p_share bigint, p_share_tenants text[], p_shares bigint[]) RETURNS TABLE(kind text, tenant_id text, aggregate_id bigint, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint, lease_token bigint, lease_until timestamp with time zone, place tid, failed_at timestamp with time zone, failing_since timestamp with time zone, expired_leases bigint, error_code text, has_breaker boolean, due_from timestamp with time zone, leased_from timestamp with time zone, taken bigint, more_due boolean, next_after text, gate text, destination_failing boolean, outage_since timestamp with time zone, any_throttled boolean, server_started_at timestamp with time zone)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
#variable_conflict use_column
DECLARE
    slack constant interval := interval '250 ms'; -- between an enqueue and its commit, mostly
    t text COLLATE "C" := p_after;
    known integer := 1; -- the place in p_tenants of the next one
    known_count integer := coalesce(cardinality(p_tenants), 0);
    next_known text COLLATE "C";
    found_tenant text COLLATE "C";
    wrapped boolean := p_after = '';
    left_over bigint := p_limit;
    visits bigint := 0;
    lowest timestamptz;       -- from where on this tenant is looked at
    lowest_leased timestamptz;
    begun timestamptz;
    lease_end timestamptz;
    in_flight bigint;
    oldest_lease timestamptz;
    share bigint;
    rows_at tid[];            -- where the lanes lie that it gives
    last_due timestamptz;
    any_isolated boolean;     -- one of them has two crashes or more
    allowed bigint;           -- lanes that this claim may take: 0, or 1 for a probe; NULL: no limit
    failing boolean;
    held boolean;
    next_probe timestamptz;
    open_since timestamptz;
    probe_end timestamptz;
    any_state boolean;        -- some tenant has a breaker or is paused; NULL: not read yet
    watched boolean := false; -- this one has a breaker
    passed_by boolean := false;
BEGIN
    SELECT b.dispatch_held OR b.crash_pause_until > clock_timestamp(), b.failing_since IS NOT NULL, b.probe_at,
        CASE WHEN b.opened_at IS NOT NULL THEN b.failing_since END
    INTO held, failing, next_probe, open_since FROM "billing".outbox_breaker b WHERE b.destination = p_destination;
    IF held OR next_probe IS NOT NULL THEN
        allowed := "billing".outbox_claim_gate(p_destination, p_started);
        left_over := least(left_over, allowed);
        IF allowed = 0 AND p_started IS NULL THEN -- a worker of version 0.1.0 expects a row for each tenant that it named
            left_over := 1;
            p_quota := 0;
        END IF;
    END IF;
    IF p_started IS NOT NULL AND (p_quota IS NOT NULL OR p_max_in_flight IS NOT NULL) THEN
        left_over := least(left_over, "billing".outbox_claim_room(p_destination, p_max_in_flight, false));
    END IF;
    kind := 'tenant';
    WHILE left_over > 0 AND visits < greatest(2 * p_limit, CASE WHEN any_state THEN 256 END) LOOP
        -- The next tenant: one that is not known, between here and the next known one; or that one; or the end of the list, or of the round.
        next_known := CASE WHEN known <= known_count AND (wrapped OR p_tenants[known] COLLATE "C" > p_after) THEN p_tenants[known] END;
        found_tenant := NULL;
        IF next_known IS NOT NULL THEN
            SELECT l.tenant_id INTO found_tenant FROM "billing".outbox_lane l
            WHERE l.destination = p_destination AND l.state <> 'X' AND l.tenant_id > t AND l.tenant_id < next_known ORDER BY l.tenant_id, l.due_at LIMIT 1;
        ELSIF wrapped AND p_after <> '' THEN
            SELECT l.tenant_id INTO found_tenant FROM "billing".outbox_lane l
            WHERE l.destination = p_destination AND l.state <> 'X' AND l.tenant_id > t AND l.tenant_id <= p_after ORDER BY l.tenant_id, l.due_at LIMIT 1;
        ELSE
            SELECT l.tenant_id INTO found_tenant FROM "billing".outbox_lane l
            WHERE l.destination = p_destination AND l.state <> 'X' AND l.tenant_id > t ORDER BY l.tenant_id, l.due_at LIMIT 1;
        END IF;
        lowest := '-infinity';
        lowest_leased := '-infinity';
        IF found_tenant IS NOT NULL THEN
            t := found_tenant;
        ELSIF next_known IS NOT NULL THEN
            t := next_known;
            lowest := coalesce(p_since[known], lowest);
            lowest_leased := coalesce(p_leased_since[known], lowest_leased);
            known := known + 1;
        ELSE
            t := '';
            EXIT WHEN wrapped;
            wrapped := true;
            CONTINUE;
        END IF;
        visits := visits + 1;
        begun := clock_timestamp();
        lease_end := begun + p_lease_ms * interval '1 ms';
        IF any_state IS NULL THEN
            any_state := EXISTS (SELECT FROM "billing".outbox_tenant_breaker b WHERE b.destination = p_destination)
                OR EXISTS (SELECT FROM "billing".outbox_tenant_pause p WHERE p.destination = p_destination);
        END IF;
        IF any_state THEN -- older workers leave a throttled tenant alone while a newer worker attends to it
            SELECT b.tenant_id IS NOT NULL, p.tenant_id IS NOT NULL
                OR (b.throttled_until > begun AND (p_started IS NOT NULL OR b.retry_at > begun OR b.served_at > begun - interval '15 s'))
            INTO watched, passed_by FROM (SELECT) one LEFT JOIN "billing".outbox_tenant_breaker b ON b.destination = p_destination AND b.tenant_id = t
            LEFT JOIN "billing".outbox_tenant_pause p ON p.destination = p_destination AND p.tenant_id = t;
            IF passed_by THEN
                tenant_id := t;
                taken := 0;
                more_due := false;
                due_from := NULL;
                leased_from := NULL;
                RETURN NEXT;
                CONTINUE;
            END IF;
        END IF;
        share := least(left_over, coalesce(p_shares[array_position(p_share_tenants, t)], p_share));
        IF p_quota IS NOT NULL THEN
            SELECT count(*), min(l.due_at) INTO in_flight, oldest_lease FROM "billing".outbox_lane l
            WHERE l.destination = p_destination AND l.tenant_id = t AND l.state = 'L' AND l.due_at > begun AND l.due_at >= lowest_leased;
            share := least(share, greatest(p_quota - in_flight, 0));
        END IF;
        -- Up to `begun`: clock_timestamp() is volatile and ends no scan of an index, which would then read every lane in backoff or under lease.
        SELECT array_agg(p.row_at), max(p.was_due), bool_or(p.crashes >= 2) INTO rows_at, last_due, any_isolated
        FROM (SELECT l.ctid AS row_at, l.due_at AS was_due, l.expired_leases + (l.state = 'L')::int AS crashes FROM "billing".outbox_lane l
            WHERE l.destination = p_destination AND l.tenant_id = t AND l.state <> 'X' AND l.due_at >= lowest AND l.due_at <= begun
                AND (l.failed_at >= p_failed_before) IS NOT TRUE
                AND CASE WHEN l.state = 'L' OR l.attempts > 0 AND l.expired_leases > 0
                    THEN coalesce(l.expired_leases, 0) + (l.state = 'L')::int <= (SELECT "billing".outbox_crashes_allowed(p_owner)) ELSE true END
            ORDER BY l.due_at LIMIT share FOR UPDATE SKIP LOCKED) p;
        IF any_isolated THEN rows_at := "billing".outbox_suspects_apart(rows_at, p_owner); END IF;
        taken := coalesce(cardinality(rows_at), 0);
        IF taken > 0 THEN -- locked, so they stay there; by any other condition a plan might walk every lane of the tenant
            RETURN QUERY UPDATE "billing".outbox_lane l SET state = 'L', lease_owner = p_owner,
                attempts = CASE WHEN l.state = 'L' THEN "billing".outbox_lease_expired(l.destination, l.aggregate_id, l.head_sequence, l.due_at, l.lease_owner, l.attempts)
                    ELSE l.attempts END,
                expired_leases = CASE WHEN l.state = 'L' THEN coalesce(l.expired_leases, 0) + 1 WHEN l.attempts > 0 THEN l.expired_leases END,
                lease_token = nextval('"billing".outbox_lease_token'), due_at = lease_end
            WHERE l.ctid = ANY (rows_at) RETURNING 'lease'::text, l.tenant_id, l.aggregate_id, l.aggregate_type, l.aggregate_key, l.head_sequence,
                l.attempts::bigint, l.lease_token, l.due_at, l.ctid, l.failed_at, l.failing_since, l.expired_leases::bigint, l.error_code, watched,
                NULL::timestamptz, NULL::timestamptz, NULL::bigint, NULL::boolean,
                NULL::text, NULL::text, NULL::boolean, NULL::timestamptz, NULL::boolean, NULL::timestamptz;
            probe_end := lease_end;
        END IF;
        left_over := left_over - taken;
        -- Cut short by its share: the rest begins at the last that was taken. Else whatever was due is taken, as far as it could be seen.
        tenant_id := t;
        more_due := taken = share OR any_isolated IS TRUE;
        due_from := nullif(CASE WHEN share = 0 OR any_isolated THEN lowest WHEN more_due THEN greatest(lowest, least(last_due, begun - slack))
            ELSE greatest(lowest, begun - slack) END, '-infinity');
        leased_from := greatest(lowest_leased, least(oldest_lease, lease_end));
        RETURN NEXT;
    END LOOP;
    IF allowed = 1 AND probe_end IS NOT NULL THEN PERFORM "billing".outbox_claim_probed(p_destination, probe_end); END IF;
    IF any_state OR (visits = 0 AND left_over = 0) THEN
        begun := clock_timestamp();
        any_throttled := EXISTS (SELECT FROM "billing".outbox_tenant_breaker b WHERE b.destination = p_destination AND b.throttled_until > begun
            AND EXISTS (SELECT FROM "billing".outbox_lane l WHERE l.destination = p_destination AND l.tenant_id = b.tenant_id AND l.state <> 'X' OFFSET 0));
    END IF;
    kind := 'summary';
    tenant_id := NULL;
    due_from := NULL;
    leased_from := NULL;
    taken := NULL;
    more_due := NULL;
    next_after := t;
    gate := CASE allowed WHEN 0 THEN 'shut' WHEN 1 THEN 'probe' ELSE 'free' END;
    server_started_at := pg_postmaster_start_time();
    destination_failing := failing;
    outage_since := open_since;
    RETURN NEXT;
END
$$;
CREATE FUNCTION billing.outbox_claim_probed(p_destination smallint, p_lease_end timestamp with time zone) RETURNS void
    LANGUAGE sql
    AS $$
    UPDATE "billing".outbox_breaker b SET probe_at = p_lease_end, requested = false, version = b.version + 1 WHERE b.destination = p_destination;
    UPDATE "billing".outbox_breaker_hold h SET probed_at = clock_timestamp() WHERE h.destination = p_destination
$$;
CREATE FUNCTION billing.outbox_claim_room(p_destination smallint, p_max_in_flight bigint, p_throttled boolean) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    begun timestamptz;
BEGIN
    PERFORM pg_advisory_xact_lock('"billing".outbox_lane'::regclass::oid::int, p_destination::int);
    IF p_max_in_flight IS NULL THEN RETURN NULL; END IF;
    begun := clock_timestamp();
    RETURN (SELECT greatest(0, least(p_max_in_flight - count(*), CASE WHEN p_throttled THEN (p_max_in_flight + 1) / 2 - count(b.tenant_id) END))
        FROM "billing".outbox_lane l LEFT JOIN "billing".outbox_tenant_breaker b
            ON p_throttled AND b.destination = l.destination AND b.tenant_id = l.tenant_id AND b.throttled_until > begun
        WHERE l.destination = p_destination AND l.state = 'L' AND l.due_at > begun);
END
$$;
CREATE FUNCTION billing.outbox_claim_throttled(p_destination smallint, p_owner text, p_grants jsonb, p_quota bigint, p_lease_ms bigint, p_failed_before timestamp with time zone, p_started timestamp with time zone, p_max_in_flight bigint, p_probe_ms bigint) RETURNS TABLE(aggregate_id bigint, tenant_id text, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint, lease_token bigint, due_at timestamp with time zone, since timestamp with time zone, leased_since timestamp with time zone, taken bigint, more boolean, place tid, failing_since timestamp with time zone, expired_leases bigint, has_breaker boolean, outage_since timestamp with time zone, any_throttled boolean, error_code text)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
BEGIN
    RETURN QUERY SELECT c.aggregate_id, coalesce(c.tenant_id, c.next_after), c.aggregate_type, c.aggregate_key, c.head_sequence, c.attempts, c.lease_token,
        coalesce(c.lease_until, c.server_started_at), coalesce(c.failed_at, c.due_from), c.leased_from,
        CASE c.gate WHEN 'shut' THEN 0 WHEN 'probe' THEN 1 ELSE c.taken END, coalesce(c.more_due, c.destination_failing), c.place,
        c.failing_since, c.expired_leases, c.has_breaker, c.outage_since, c.any_throttled, c.error_code
    FROM "billing".outbox_claim_granted(p_destination, p_owner, p_grants, p_quota, p_lease_ms, p_failed_before, p_started, p_max_in_flight, p_probe_ms) c;
END
$$;
CREATE FUNCTION billing.outbox_content(p_destination smallint, p_aggregate bigint, p_head bigint, p_sequence bigint, p_revision bigint, p_payload text, p_small bigint, p_bytes bigint) RETURNS text
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE
    content text := p_payload;
BEGIN
    IF p_revision IS NOT NULL THEN
        SELECT coalesce(r.payload, content) INTO STRICT content FROM "billing".outbox_revision r
        WHERE r.aggregate_id = p_aggregate AND r.aggregate_sequence = p_sequence AND r.revision = p_revision;
    END IF;
    IF octet_length(content) > p_small AND octet_length(content) + (SELECT sum(octet_length(e.payload)) FROM "billing".outbox_message e
            WHERE e.aggregate_id = p_aggregate AND e.aggregate_sequence >= p_head AND e.aggregate_sequence < p_sequence
                AND (e.destinations >> p_destination) & 1 = 1) > p_bytes THEN
        RETURN NULL;
    END IF;
    RETURN content;
END
$$;
CREATE FUNCTION billing.outbox_copy_detach(p_dry_run boolean, p_user text, p_reason text, OUT messages bigint, OUT unsettled bigint) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    AS $$
BEGIN
    IF NOT p_dry_run THEN
        LOCK TABLE "billing".outbox_restore_step IN SHARE ROW EXCLUSIVE MODE;
        LOCK TABLE "billing".outbox_delayed, "billing".outbox_aggregate, "billing".outbox_lane, "billing".outbox_message IN ACCESS EXCLUSIVE MODE;
    END IF;
    SELECT count(*) INTO messages FROM "billing".outbox_message;
    SELECT coalesce(sum(d.unsettled), 0) INTO unsettled FROM "billing".outbox_restore_destinations() d;
    SELECT messages + count(*), unsettled + count(*) INTO messages, unsettled FROM "billing".outbox_delayed;
    IF p_dry_run THEN RETURN; END IF;
    TRUNCATE "billing".outbox_message, "billing".outbox_lane, "billing".outbox_lane_key, "billing".outbox_delivery, "billing".outbox_purged, "billing".outbox_attempt, "billing".outbox_lost,
        "billing".outbox_worker, "billing".outbox_delayed, "billing".outbox_answer;
    UPDATE "billing".outbox_aggregate a SET awake = 0 WHERE a.awake <> 0 AND NOT a.lane_keys;
    UPDATE "billing".outbox_revision r SET payload = NULL WHERE r.payload IS NOT NULL;
    UPDATE "billing".outbox_breaker b SET probe_at = least(b.probe_at, clock_timestamp()), retry_at = NULL, version = b.version + 1 WHERE b.probe_at IS NOT NULL;
    DELETE FROM "billing".outbox_tenant_breaker;
    INSERT INTO "billing".outbox_restore_step (id, action, identity, unsettled, user_name, reason)
    VALUES ((SELECT max(s.id) + 1 FROM "billing".outbox_restore_step s), 'detached', "billing".outbox_restore_identity(), outbox_copy_detach.unsettled, p_user, p_reason);
END
$$;
CREATE FUNCTION billing.outbox_correct(p_message uuid, p_revision bigint, p_payload text, p_diff text, p_user text, p_reason text, OUT revision bigint, OUT revived bigint, OUT accepted text) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
#variable_conflict use_column
DECLARE
    m "billing".outbox_message%ROWTYPE;
    fault text := "billing".outbox_payload_fault(p_payload);
    waiting bigint;
BEGIN
    IF fault IS NOT NULL THEN RAISE EXCEPTION '%', fault USING ERRCODE = 'TL001'; END IF;
    SELECT * INTO m FROM "billing".outbox_message o WHERE o.message_id = p_message;
    IF NOT FOUND THEN RAISE EXCEPTION 'this outbox has no message with this id' USING ERRCODE = 'TL006'; END IF;
    PERFORM 1 FROM "billing".outbox_aggregate a WHERE a.tenant_id = m.tenant_id AND a.aggregate_type = m.aggregate_type
        AND a.aggregate_key = m.aggregate_key FOR UPDATE; -- corrections of one aggregate take turns
    PERFORM 1 FROM "billing".outbox_lane l WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id
        AND l.destination IN (SELECT d.destination FROM "billing".outbox_destination d) ORDER BY l.destination FOR UPDATE;
    IF EXISTS (SELECT 1 FROM "billing".outbox_lane l WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id AND l.state = 'L'
            AND l.due_at > clock_timestamp() AND l.head_sequence <= m.aggregate_sequence AND (m.destinations >> l.destination) & 1 = 1) THEN
        RAISE EXCEPTION 'a worker has the message under its lease: correct it when the attempt is over' USING ERRCODE = 'TL009';
    END IF;
    outbox_correct.revision := coalesce((SELECT max(r.revision) FROM "billing".outbox_revision r
        WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence), 1);
    IF outbox_correct.revision <> p_revision THEN
        RAISE EXCEPTION 'the message has another revision by now: look at it again' USING ERRCODE = 'TL010';
    END IF;
    SELECT count(*) FILTER (WHERE v.status NOT IN ('Dispatched', 'Discarded')),
        string_agg(v.destination, ', ' ORDER BY v.destination) FILTER (WHERE v.status = 'Dispatched') INTO waiting, outbox_correct.accepted
    FROM "billing".producer_outbox v WHERE v.message_id = p_message;
    IF waiting = 0 THEN RAISE EXCEPTION 'no destination waits for this message any more' USING ERRCODE = 'TL011'; END IF;
    INSERT INTO "billing".outbox_receipt (message_id, aggregate_id, aggregate_sequence, destination, revision, fact, stated_at, source, user_name, note)
    SELECT p_message, m.aggregate_id, m.aggregate_sequence, d.destination, outbox_correct.revision, 'Conflict', clock_timestamp(), 'correction', p_user,
        'acknowledged an earlier revision'
    FROM "billing".producer_outbox v JOIN "billing".outbox_destination d ON d.name = v.destination
    WHERE v.message_id = p_message AND v.status = 'Dispatched';
    outbox_correct.revision := outbox_correct.revision + 1;
    INSERT INTO "billing".outbox_revision (message_id, aggregate_id, aggregate_sequence, revision, user_name, reason, diff, accepted, payload)
    VALUES (p_message, m.aggregate_id, m.aggregate_sequence, outbox_correct.revision, p_user, p_reason, p_diff, outbox_correct.accepted, p_payload);
    -- Who held a lease that ran out may have sent what stood here before, and may wake up: nothing of it is settled any more.
    UPDATE "billing".outbox_lane l SET state = 'R', attempts = l.attempts + 1, lease_owner = NULL, due_at = clock_timestamp()
    WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id AND l.state = 'L' AND l.head_sequence <= m.aggregate_sequence
        AND (m.destinations >> l.destination) & 1 = 1;
    UPDATE "billing".outbox_lane l SET state = 'R', attempts = 0, due_at = clock_timestamp(), error_code = NULL, error_text = NULL, failed_at = NULL
    WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id AND l.head_sequence = m.aggregate_sequence
        AND (m.destinations >> l.destination) & 1 = 1 AND (l.state = 'X' OR (l.state = 'R' AND l.attempts > 0));
    GET DIAGNOSTICS outbox_correct.revived = ROW_COUNT;
    PERFORM "billing".outbox_hint();
    INSERT INTO "billing".outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
    VALUES ('trilha.outbox-message.corrected', m.aggregate_id, m.aggregate_sequence, p_message, p_user, p_reason);
END
$$;
CREATE FUNCTION billing.outbox_counter_catch_up() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    UPDATE "billing".outbox_aggregate a SET deferred = false, last_sequence = greatest(a.last_sequence, m.aggregate_sequence),
        last_created_at = greatest(a.last_created_at, m.created_at)
    FROM (SELECT o.aggregate_sequence, o.created_at FROM "billing".outbox_message o WHERE o.aggregate_id = NEW.aggregate_id
        ORDER BY o.aggregate_sequence DESC LIMIT 1) m
    WHERE a.tenant_id = NEW.tenant_id AND a.aggregate_type = NEW.aggregate_type AND a.aggregate_key = NEW.aggregate_key;
    DELETE FROM "billing".outbox_deferred_counter c WHERE c.aggregate_id = NEW.aggregate_id;
    RETURN NULL;
END
$$;
CREATE FUNCTION billing.outbox_crashes_allowed(p_worker text) RETURNS integer
    LANGUAGE plpgsql
    AS $$
BEGIN
    RETURN (SELECT CASE coalesce(max(l.expired_leases), 0) WHEN 0 THEN 2147483647 WHEN 1 THEN 1 ELSE 0 END FROM "billing".outbox_lane l
        WHERE l.state = 'L' AND l.lease_owner = p_worker AND l.due_at > clock_timestamp());
END
$$;
CREATE FUNCTION billing.outbox_delayed_advance(p_ms bigint) RETURNS void
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    UPDATE "billing".outbox_delayed d SET due_at = greatest(d.due_at - p_ms * interval '1 ms', '1970-01-01 00:00:00+00')
$$;
CREATE FUNCTION billing.outbox_delayed_append(p_message uuid) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    d "billing".outbox_delayed%ROWTYPE;
    route record;
    a record;
BEGIN
    DELETE FROM "billing".outbox_delayed o WHERE o.message_id = p_message RETURNING * INTO STRICT d;
    SELECT coalesce(r.destinations, d.destinations) AS targets, r.lane_keys, greatest(r.minimum_sequence, coalesce(nullif(
        current_setting('trilha.outbox_' || '"billing".outbox_restore_step'::regclass::oid::text, true), '')::bigint, "billing".outbox_identity_notice())) AS minimum
    INTO STRICT route FROM (SELECT * FROM "billing".outbox_routing g WHERE g.lowest <= d.message_type COLLATE "C" ORDER BY g.lowest DESC LIMIT 1) r;
    UPDATE "billing".outbox_aggregate k SET last_sequence = greatest(k.last_sequence + 1, route.minimum), last_created_at = greatest(k.last_created_at, clock_timestamp()),
        woken = route.targets & ~k.awake, awake = k.awake | route.targets
    WHERE k.tenant_id = d.tenant_id AND k.aggregate_type = d.aggregate_type AND k.aggregate_key = d.aggregate_key AND NOT k.deferred
    RETURNING k.aggregate_id AS aggregate, k.last_sequence AS sequence, k.last_created_at AS at, k.woken, k.lane_keys INTO a;
    SELECT x.* INTO a FROM "billing".outbox_enqueue_special(d.tenant_id, d.aggregate_type, d.aggregate_key, route.targets, route.lane_keys, a.aggregate, a.sequence,
        a.at, a.woken, a.lane_keys) x;
    INSERT INTO "billing".outbox_lane (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key, head_sequence)
    SELECT n, d.tenant_id, a.at, a.aggregate, d.aggregate_type, d.aggregate_key, a.sequence FROM generate_series(0, 62) n WHERE (a.woken >> n) & 1 = 1;
    INSERT INTO "billing".outbox_message (aggregate_id, aggregate_sequence, destinations, created_at, message_id, tenant_id, company_id, aggregate_type, aggregate_key,
        message_type, version, origin, correlation_id, causation_id, traceparent, occurred_at, payload, written_at)
    VALUES (a.aggregate, a.sequence, route.targets, a.at, d.message_id, d.tenant_id, d.company_id, d.aggregate_type, d.aggregate_key, d.message_type, d.version,
        d.origin, d.correlation_id, d.causation_id, d.traceparent, d.occurred_at, CASE WHEN d.revision = 1 THEN d.payload ELSE '{"trilha_apagado":{}}' END, d.written_at);
    IF d.revision > 1 THEN -- as outbox_subject_erase leaves a message
        INSERT INTO "billing".outbox_revision (message_id, aggregate_id, aggregate_sequence, revision, user_name, reason, diff, payload)
        VALUES (d.message_id, a.aggregate, a.sequence, 2, 'trilha', 'erased while it was delayed', '[{"op":"replace","path":""}]', d.payload);
    END IF;
END
$$;
CREATE FUNCTION billing.outbox_delayed_check_id(p_message uuid) RETURNS void
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    PERFORM "billing".outbox_refuse_message_id() FROM "billing".outbox_delayed d WHERE d.message_id = p_message;
END
$$;
CREATE FUNCTION billing.outbox_delayed_count(p_late_ms bigint) RETURNS TABLE(waiting bigint, overdue bigint, id_taken bigint, next_due_at timestamp with time zone, late_us bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    AS $$
    SELECT CASE WHEN w.n < 100000 THEN w.n ELSE greatest(w.n, (SELECT c.reltuples::bigint FROM pg_class c WHERE c.oid = '"billing".outbox_delayed'::regclass)) END,
        t.n + (SELECT count(*) FROM (SELECT FROM "billing".outbox_delayed d WHERE NOT d.id_taken AND d.due_at < statement_timestamp() - p_late_ms * interval '1 ms'
            AND d.written_at < statement_timestamp() - p_late_ms * interval '1 ms' ORDER BY d.due_at LIMIT 100000) o),
        t.n, f.due_at, greatest(extract(epoch FROM statement_timestamp() - greatest(f.due_at, f.written_at)) * 1000000, 0)::bigint
    FROM (SELECT count(*) FROM (SELECT FROM "billing".outbox_delayed LIMIT 100000) a) w (n)
    CROSS JOIN (SELECT count(*) FROM (SELECT FROM "billing".outbox_delayed d WHERE d.id_taken ORDER BY d.due_at LIMIT 100000) i) t (n)
    LEFT JOIN (SELECT d.due_at, d.written_at FROM "billing".outbox_delayed d WHERE NOT d.id_taken ORDER BY d.due_at LIMIT 1) f ON true
$$;
CREATE FUNCTION billing.outbox_delayed_list(p_taken boolean, p_due timestamp with time zone, p_written timestamp with time zone, p_id uuid, p_limit bigint, p_late_ms bigint, p_overdue boolean, p_tenant text, p_key text, p_type text, p_aggregate_key text, p_message uuid) RETURNS TABLE(message_id uuid, tenant_id text, delay_key text, aggregate_type text, aggregate_key text, message_type text, version text, correlation_id uuid, due_at timestamp with time zone, written_at timestamp with time zone, overdue boolean)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_custom_plan'
    SET jit TO 'off'
    AS $$
DECLARE
    late CONSTANT timestamptz := statement_timestamp() - p_late_ms * interval '1 ms';
BEGIN
    RETURN QUERY SELECT d.message_id, d.tenant_id, d.delay_key, d.aggregate_type, d.aggregate_key, d.message_type, d.version, d.correlation_id, d.due_at,
        d.written_at, d.id_taken OR greatest(d.due_at, d.written_at) < late
    FROM "billing".outbox_delayed d WHERE d.id_taken = p_taken AND (d.due_at, d.written_at, d.message_id) > (p_due, p_written, p_id)
        AND (NOT p_overdue OR p_taken OR (d.due_at < late AND d.written_at < late)) AND (p_tenant IS NULL OR d.tenant_id = p_tenant COLLATE "C")
        AND (p_key IS NULL OR d.delay_key = p_key COLLATE "C") AND (p_type IS NULL OR d.message_type = p_type)
        AND (p_aggregate_key IS NULL OR d.aggregate_key = p_aggregate_key COLLATE "C") AND (p_message IS NULL OR d.message_id = p_message)
    ORDER BY d.due_at, d.written_at, d.message_id LIMIT p_limit;
END
$$;
CREATE FUNCTION billing.outbox_delayed_next() RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    RETURN (SELECT CASE WHEN NOT (SELECT s.dispatch_held FROM "billing".outbox_state s WHERE s.id = 1) THEN extract(epoch FROM d.due_at - clock_timestamp()) * 1000000 END
        FROM "billing".outbox_delayed d WHERE NOT d.id_taken ORDER BY d.due_at LIMIT 1);
END
$$;
CREATE FUNCTION billing.outbox_delayed_promote(p_limit bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    AS $$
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
    IF (SELECT s.dispatch_held FROM "billing".outbox_state s WHERE s.id = 1) THEN RETURN 0; END IF;
    FOR d IN SELECT o.message_id, o.due_at, o.written_at, o.tenant_id, o.aggregate_type, o.aggregate_key,
            ARRAY[o.tenant_id, o.aggregate_type, o.aggregate_key]::text AS aggregate
        FROM "billing".outbox_delayed o WHERE NOT o.id_taken AND o.due_at <= begun ORDER BY o.due_at, o.written_at, o.message_id
    LOOP
        CONTINUE WHEN passed ? d.aggregate;
        -- written_at differs if the message was replaced under the same id since the scan began.
        PERFORM FROM "billing".outbox_delayed o WHERE o.message_id = d.message_id AND o.written_at = d.written_at FOR UPDATE SKIP LOCKED;
        locked := FOUND;
        IF locked AND EXISTS (SELECT FROM "billing".outbox_message m WHERE m.message_id = d.message_id) THEN
            UPDATE "billing".outbox_delayed o SET id_taken = true WHERE o.message_id = d.message_id;
            handled := handled + 1;
            CONTINUE;
        ELSIF locked THEN
            PERFORM FROM "billing".outbox_aggregate k WHERE k.tenant_id = d.tenant_id AND k.aggregate_type = d.aggregate_type AND k.aggregate_key = d.aggregate_key
            FOR NO KEY UPDATE SKIP LOCKED;
            locked := FOUND;
            IF NOT locked AND NOT EXISTS (SELECT FROM "billing".outbox_aggregate k WHERE k.tenant_id = d.tenant_id AND k.aggregate_type = d.aggregate_type
                    AND k.aggregate_key = d.aggregate_key) THEN
                locked := "billing".outbox_aggregate_try_lock(d.tenant_id, d.aggregate_type, d.aggregate_key, '5ms'); -- an insert cannot skip a locked row
                subtransactions := subtransactions + locked::integer;
            ELSIF NOT locked AND waits < 2 AND d.due_at < begun - interval '1 s' THEN
                -- A busy aggregate may never be free, so a late message queues for the lock for a moment.
                locked := "billing".outbox_aggregate_try_lock(d.tenant_id, d.aggregate_type, d.aggregate_key, '30ms');
                waits := waits + 1;
            END IF;
        END IF;
        IF locked THEN
            PERFORM "billing".outbox_delayed_append(d.message_id);
            handled := handled + 1;
            first_at := coalesce(first_at, clock_timestamp());
        ELSE
            passed := passed || jsonb_build_object(d.aggregate, true);
        END IF;
        EXIT WHEN handled >= p_limit OR subtransactions = 60 OR clock_timestamp() > coalesce(first_at + interval '100 ms', begun + interval '2 s');
    END LOOP;
    IF first_at IS NOT NULL THEN PERFORM "billing".outbox_hint(); END IF;
    RETURN handled;
END
$$;
CREATE FUNCTION billing.outbox_delayed_reveal(p_message uuid, p_user text, p_reason text) RETURNS text
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    WITH found AS MATERIALIZED (SELECT d.payload FROM "billing".outbox_delayed d WHERE d.message_id = p_message),
    audited AS (INSERT INTO "billing".outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
        SELECT 'trilha.outbox-message.revealed', 0, 0, p_message, p_user, p_reason FROM found)
    SELECT f.payload FROM found f
$$;
CREATE FUNCTION billing.outbox_delayed_withdraw(p_message uuid, p_user text, p_reason text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    DELETE FROM "billing".outbox_delayed d WHERE d.message_id = p_message;
    IF NOT FOUND THEN RETURN false; END IF;
    INSERT INTO "billing".outbox_upkeep (action, subject, user_name, reason) VALUES ('trilha.outbox-delayed.cancelled', p_message::text, p_user, p_reason);
    RETURN true;
END
$$;
CREATE FUNCTION billing.outbox_delivered_page(p_destination text, p_since timestamp with time zone, p_aggregate bigint, p_from bigint, p_sequence bigint, p_high bigint, p_limit bigint) RETURNS TABLE(aggregate_id bigint, sequence_from bigint, aggregate_sequence bigint, message_id uuid, tenant_id text, aggregate_type text, aggregate_key text, lost bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    AS $$
DECLARE
    d smallint := "billing".outbox_destination_number(p_destination);
BEGIN
    RETURN QUERY SELECT v.aggregate_id, v.sequence_from, v.aggregate_sequence, v.message_id, v.tenant_id, v.aggregate_type, v.aggregate_key,
        (SELECT count(*) FROM "billing".outbox_lost x WHERE x.destination = d AND x.aggregate_id = v.aggregate_id AND x.aggregate_sequence = v.aggregate_sequence)
    FROM "billing".outbox_delivered v
    WHERE (v.aggregate_id, v.destination, v.sequence_from) >= (p_aggregate, d, p_from) AND v.aggregate_id <= p_high AND v.destination = d
        AND v.delivered_at >= p_since AND (v.aggregate_id > p_aggregate OR v.aggregate_sequence > p_sequence)
    ORDER BY 1, 2, 3 LIMIT p_limit;
END
$$;
CREATE FUNCTION billing.outbox_destination_name(p_destination smallint, p_at timestamp with time zone) RETURNS text
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT coalesce((SELECT f.name FROM "billing".outbox_former_destination f WHERE f.destination = p_destination AND f.retired_at >= p_at ORDER BY f.retired_at LIMIT 1),
        (SELECT d.name FROM "billing".outbox_destination d WHERE d.destination = p_destination))
$$;
CREATE FUNCTION billing.outbox_destination_number(p_name text) RETURNS smallint
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    d smallint;
BEGIN
    SELECT destination INTO d FROM "billing".outbox_destination WHERE name = p_name;
    IF d IS NULL THEN RAISE EXCEPTION 'this outbox has no such destination: a route makes it known' USING ERRCODE = 'TL004'; END IF;
    RETURN d;
END
$$;
CREATE FUNCTION billing.outbox_destination_take_over(p_name text) RETURNS smallint
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    AS $$
DECLARE
    d smallint;
    used bigint;
BEGIN
    IF current_setting('transaction_isolation') = 'read committed' AND EXISTS (SELECT FROM "billing".outbox_destination_unused) THEN
        LOCK TABLE "billing".outbox_purged IN SHARE ROW EXCLUSIVE MODE; -- no purge or resend meanwhile
        BEGIN
            LOCK TABLE "billing".outbox_routing IN ACCESS EXCLUSIVE MODE;
            -- The error releases the lock, so that producers do not wait for the scan. They must, if this transaction has changed routes that they still see.
            IF NOT EXISTS (SELECT FROM pg_locks k WHERE k.pid = pg_backend_pid() AND k.relation = '"billing".outbox_routing'::regclass
                    AND k.mode = 'ShareRowExclusiveLock') THEN
                RAISE no_data_found;
            END IF;
        EXCEPTION WHEN no_data_found THEN
        END;
        SELECT coalesce(bit_or(m.destinations), 0) INTO used FROM (SELECT o.destinations FROM "billing".outbox_message o
            UNION ALL SELECT o.destinations FROM "billing".outbox_delayed o
            UNION ALL SELECT 1::bigint << o.destination FROM "billing".outbox_operation o JOIN "billing".outbox_message k USING (aggregate_id, aggregate_sequence)
                WHERE o.action = 'trilha.outbox-message.discarded') m;
        SELECT min(u.destination) INTO d FROM "billing".outbox_destination_unused u WHERE (used >> u.destination) & 1 = 0;
    END IF;
    IF d IS NULL THEN
        RAISE EXCEPTION 'an outbox has at most 63 destinations. To free a slot, remove a destination''s routes and service grants, stop its workers and purge its messages'
            USING ERRCODE = 'TL001';
    END IF;
    INSERT INTO "billing".outbox_former_destination SELECT d, clock_timestamp(), t.name FROM "billing".outbox_destination t WHERE t.destination = d;
    WITH gone AS (DELETE FROM "billing".outbox_purged p WHERE p.destination = d RETURNING p.aggregate_id, p.delivered_at)
    INSERT INTO "billing".outbox_purge_queue SELECT 'aggregate', coalesce(g.delivered_at, now()), g.aggregate_id, 0 FROM gone g ON CONFLICT DO NOTHING;
    DELETE FROM "billing".outbox_delivery y WHERE y.destination = d;
    DELETE FROM "billing".outbox_renumbered r WHERE r.destination = d;
    DELETE FROM "billing".outbox_handler h WHERE h.destination = d;
    DELETE FROM "billing".outbox_pause p WHERE p.destination = d;
    DELETE FROM "billing".outbox_breaker b WHERE b.destination = d;
    DELETE FROM "billing".outbox_tenant_breaker b WHERE b.destination = d;
    DELETE FROM "billing".outbox_tenant_pause p WHERE p.destination = d;
    INSERT INTO "billing".outbox_breaker (destination, version, dispatch_held) SELECT d, 0, s.dispatch_held FROM "billing".outbox_state s FOR SHARE;
    UPDATE "billing".outbox_destination t SET name = p_name WHERE t.destination = d;
    RETURN d;
END
$$;
CREATE FUNCTION billing.outbox_destinations() RETURNS TABLE(destination text, paused_at timestamp with time zone, paused_by text, pause_reason text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT d.name, p.paused_at, p.user_name, p.reason FROM "billing".outbox_destination d LEFT JOIN "billing".outbox_pause p ON p.destination = d.destination
    ORDER BY d.name COLLATE "C"
$$;
CREATE FUNCTION billing.outbox_enqueue(tenant_id text, aggregate_type text, aggregate_key text, message_type text, version text, payload text, origin text, correlation_id uuid, message_id uuid DEFAULT NULL::uuid, company_id text DEFAULT NULL::text, causation_id uuid DEFAULT NULL::uuid, traceparent text DEFAULT NULL::text, occurred_at timestamp with time zone DEFAULT NULL::timestamp with time zone) RETURNS billing.outbox_enqueued
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
#variable_conflict use_column
DECLARE
    targets bigint; -- parameters are read as outbox_enqueue.NAME: bare names are columns
    aggregate bigint;
    sequence bigint;
    at timestamptz;
    woken bigint;
    range_start text;
    minimum bigint;
    highest_purged bigint;
    wants_keys boolean;
    has_keys boolean;
    enqueued "billing".outbox_enqueued;
BEGIN
    BEGIN
        IF (pg_column_size(ARRAY[outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, outbox_enqueue.message_type,
                outbox_enqueue.origin, outbox_enqueue.origin]) <= 248 -- 48 bytes of headers and at most 200 of text, so origin has at most 100
            AND '' NOT IN (outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, outbox_enqueue.message_type, outbox_enqueue.origin)
            AND outbox_enqueue.version COLLATE "C" ~ '^[1-9]?[0-9][.][1-9]?[0-9][.][1-9]?[0-9]$' AND outbox_enqueue.correlation_id IS NOT NULL
            AND octet_length(outbox_enqueue.payload) <= 1048576 AND json_typeof(outbox_enqueue.payload::json) = 'object') IS NOT TRUE THEN
            RAISE data_exception;
        ELSIF outbox_enqueue.company_id IS NOT NULL OR outbox_enqueue.traceparent IS NOT NULL OR outbox_enqueue.occurred_at IS NOT NULL
                OR outbox_enqueue.message_id IS NOT NULL THEN
            IF outbox_enqueue.message_id IS NOT NULL THEN PERFORM "billing".outbox_delayed_check_id(outbox_enqueue.message_id); END IF;
            IF NOT (coalesce(octet_length(outbox_enqueue.company_id) BETWEEN 1 AND 255, true)
                AND coalesce(outbox_enqueue.traceparent COLLATE "C" LIKE '__-________________________________-________________-__'
                    AND outbox_enqueue.traceparent COLLATE "C" ~ '^[0-9a-f]+-[0-9a-f]+-[0-9a-f]+-[0-9a-f]+$', true) -- counted characters cost a state each
                AND coalesce(date_part('year', outbox_enqueue.occurred_at) BETWEEN 2 AND 9998, true)) THEN
                RAISE data_exception;
            END IF;
        END IF;
    EXCEPTION WHEN data_exception OR statement_too_complex THEN
        PERFORM "billing".outbox_message_check(outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key,
            outbox_enqueue.message_type, outbox_enqueue.version, outbox_enqueue.payload, outbox_enqueue.origin, outbox_enqueue.correlation_id,
            outbox_enqueue.company_id, outbox_enqueue.traceparent, outbox_enqueue.occurred_at);
        PERFORM "billing".outbox_delayed_check_id(outbox_enqueue.message_id);
    END;
    -- All columns in the table's order: the scan then needs no projection.
    SELECT r.lowest, r.destinations, r.minimum_sequence, r.lane_keys INTO range_start, targets, minimum, wants_keys
    FROM "billing".outbox_routing r WHERE r.lowest <= outbox_enqueue.message_type COLLATE "C" ORDER BY r.lowest DESC LIMIT 1;
    IF targets IS NULL THEN targets := "billing".outbox_route_search(outbox_enqueue.message_type COLLATE "C"); END IF;
    minimum := greatest(minimum, coalesce("billing".outbox_identity_planned(),
        nullif(current_setting('trilha.outbox_' || '"billing".outbox_restore_step'::regclass::oid::text, true), '')::bigint, "billing".outbox_identity_notice()));
    INSERT INTO "billing".outbox_aggregate AS k (tenant_id, aggregate_type, aggregate_key, last_sequence, last_created_at, awake, woken)
    VALUES (outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, minimum, clock_timestamp(), targets, targets)
    ON CONFLICT (tenant_id, aggregate_type, aggregate_key) DO UPDATE SET last_sequence = greatest(k.last_sequence + 1, minimum),
        last_created_at = greatest(k.last_created_at, clock_timestamp()), woken = targets & ~k.awake, awake = k.awake | targets
    WHERE NOT k.deferred
    RETURNING k.aggregate_id, k.last_sequence, k.last_created_at, k.woken, k.lane_keys,
        CASE WHEN k.xmax = 0 THEN pg_sequence_last_value('"billing".outbox_highest_purged') END -- only for a row that was inserted
    INTO aggregate, sequence, at, woken, has_keys, highest_purged;
    IF highest_purged >= sequence THEN -- a purge may have deleted an earlier row of this aggregate
        sequence := highest_purged + 1;
        UPDATE "billing".outbox_aggregate k SET last_sequence = sequence WHERE k.aggregate_id = aggregate;
    END IF;
    IF (wants_keys OR has_keys OR sequence & 31 = 0 OR current_setting('transaction_isolation') <> 'read committed') IS NOT FALSE THEN -- NULL: deferred
        SELECT x.aggregate, x.sequence, x.at, x.woken INTO aggregate, sequence, at, woken
        FROM "billing".outbox_enqueue_special(outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, targets, wants_keys,
            aggregate, sequence, at, woken, has_keys) x;
    END IF;
    IF woken <> 0 THEN
        IF woken = 1 THEN -- only the first destination, as in every outbox that has one: no need to read outbox_destination
            INSERT INTO "billing".outbox_lane (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key, head_sequence)
            VALUES (0, outbox_enqueue.tenant_id, at, aggregate, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, sequence);
        ELSE
            INSERT INTO "billing".outbox_lane (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key, head_sequence)
            SELECT d.destination, outbox_enqueue.tenant_id, at, aggregate, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, sequence
            FROM "billing".outbox_destination d WHERE (woken >> d.destination) & 1 = 1;
        END IF;
    END IF;
    INSERT INTO "billing".outbox_message AS m (aggregate_id, aggregate_sequence, destinations, created_at, message_id, tenant_id, company_id, aggregate_type,
        aggregate_key, message_type, version, origin, correlation_id, causation_id, traceparent, occurred_at, payload)
    VALUES (aggregate, sequence, targets, at, coalesce(outbox_enqueue.message_id, "billing".outbox_message_id()), outbox_enqueue.tenant_id,
        outbox_enqueue.company_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, outbox_enqueue.message_type,
        outbox_enqueue.version, outbox_enqueue.origin, outbox_enqueue.correlation_id, outbox_enqueue.causation_id, outbox_enqueue.traceparent,
        coalesce(outbox_enqueue.occurred_at, at), outbox_enqueue.payload)
    RETURNING m.message_id, m.aggregate_sequence INTO enqueued;
    RETURN enqueued;
END
$_$;
CREATE FUNCTION billing.outbox_enqueue_delayed(tenant_id text, aggregate_type text, aggregate_key text, message_type text, version text, payload text, origin text, correlation_id uuid, due_at timestamp with time zone, delay_key text DEFAULT NULL::text, message_id uuid DEFAULT NULL::uuid, company_id text DEFAULT NULL::text, causation_id uuid DEFAULT NULL::uuid, traceparent text DEFAULT NULL::text, occurred_at timestamp with time zone DEFAULT NULL::timestamp with time zone) RETURNS billing.outbox_delayed_enqueued
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
#variable_conflict use_column
DECLARE
    id CONSTANT uuid := coalesce(outbox_enqueue_delayed.message_id, "billing".outbox_message_id());
    at CONSTANT timestamptz := clock_timestamp();
    targets bigint; -- parameters are read as outbox_enqueue_delayed.NAME: bare names are columns
    enqueued "billing".outbox_delayed_enqueued;
BEGIN
    PERFORM "billing".outbox_message_check(outbox_enqueue_delayed.tenant_id, outbox_enqueue_delayed.aggregate_type, outbox_enqueue_delayed.aggregate_key,
        outbox_enqueue_delayed.message_type, outbox_enqueue_delayed.version, outbox_enqueue_delayed.payload, outbox_enqueue_delayed.origin,
        outbox_enqueue_delayed.correlation_id, outbox_enqueue_delayed.company_id, outbox_enqueue_delayed.traceparent, outbox_enqueue_delayed.occurred_at);
    IF (outbox_enqueue_delayed.due_at BETWEEN '1970-01-01 00:00:00+00' AND at + interval '876600 hours') IS NOT TRUE THEN
        RAISE EXCEPTION 'due_at must be a time from 1970 to 100 years from now' USING ERRCODE = 'TL001';
    ELSIF char_length(outbox_enqueue_delayed.delay_key) NOT BETWEEN 1 AND 255 THEN
        RAISE EXCEPTION 'delay_key must have 1 to 255 characters or be NULL' USING ERRCODE = 'TL001';
    END IF;
    SELECT r.destinations INTO targets FROM "billing".outbox_routing r WHERE r.lowest <= outbox_enqueue_delayed.message_type COLLATE "C" ORDER BY r.lowest DESC LIMIT 1;
    IF targets IS NULL THEN targets := "billing".outbox_route_search(outbox_enqueue_delayed.message_type COLLATE "C"); END IF;
    -- It needs no sequence, but it may be the first write since the database's identity changed.
    IF coalesce(current_setting('trilha.outbox_' || '"billing".outbox_restore_step'::regclass::oid::text, true), '') = '' THEN PERFORM "billing".outbox_identity_notice(); END IF;
    INSERT INTO "billing".outbox_delayed AS d (message_id, due_at, written_at, destinations, tenant_id, delay_key, company_id, aggregate_type, aggregate_key,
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
        PERFORM "billing".outbox_refuse_message_id() FROM "billing".outbox_message m WHERE m.message_id = id;
    END IF;
    RETURN enqueued;
END
$$;
CREATE FUNCTION billing.outbox_enqueue_special(p_tenant text, p_type text, p_key text, p_targets bigint, p_wants_keys boolean, INOUT aggregate bigint, INOUT sequence bigint, INOUT at timestamp with time zone, INOUT woken bigint, p_has_keys boolean) RETURNS record
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    has_keys boolean := p_has_keys;
    lanes bigint;
BEGIN
    IF aggregate IS NULL THEN
        SELECT a.aggregate_id, a.lane_keys, p_targets & ~a.awake, m.aggregate_sequence + 1, greatest(m.created_at, clock_timestamp())
        INTO STRICT aggregate, has_keys, woken, sequence, at FROM "billing".outbox_aggregate a
        CROSS JOIN LATERAL (SELECT o.aggregate_sequence, o.created_at FROM "billing".outbox_message o WHERE o.aggregate_id = a.aggregate_id
            ORDER BY o.aggregate_sequence DESC LIMIT 1) m
        WHERE a.tenant_id = p_tenant COLLATE "C" AND a.aggregate_type = p_type COLLATE "C" AND a.aggregate_key = p_key COLLATE "C";
        IF woken <> 0 THEN
            UPDATE "billing".outbox_aggregate a SET awake = a.awake | p_targets
            WHERE a.tenant_id = p_tenant COLLATE "C" AND a.aggregate_type = p_type COLLATE "C" AND a.aggregate_key = p_key COLLATE "C";
        END IF;
    ELSIF sequence & 31 = 0 THEN
        -- Deferring is always correct. It pays when the last 16 messages were enqueued since this transaction began.
        IF EXISTS (SELECT FROM "billing".outbox_message o WHERE o.aggregate_id = aggregate AND o.aggregate_sequence = sequence - 16
                AND o.created_at >= transaction_timestamp()) THEN
            UPDATE "billing".outbox_aggregate a SET deferred = true
            WHERE a.tenant_id = p_tenant COLLATE "C" AND a.aggregate_type = p_type COLLATE "C" AND a.aggregate_key = p_key COLLATE "C";
            INSERT INTO "billing".outbox_deferred_counter VALUES (aggregate, p_tenant, p_type, p_key);
        END IF;
    END IF;
    IF has_keys THEN
        WITH added AS (INSERT INTO "billing".outbox_lane_key (aggregate_id, destination)
            SELECT aggregate, d.destination FROM "billing".outbox_destination d WHERE (p_targets >> d.destination) & 1 = 1
            ON CONFLICT DO NOTHING RETURNING destination)
        SELECT coalesce(bit_or(1::bigint << k.destination), 0) INTO woken FROM added k;
    ELSIF p_wants_keys OR current_setting('transaction_isolation') <> 'read committed' THEN
        -- `awake` is still exact: it names the lanes that exist and those that the caller is about to insert
        UPDATE "billing".outbox_aggregate a SET lane_keys = true
        WHERE a.tenant_id = p_tenant COLLATE "C" AND a.aggregate_type = p_type COLLATE "C" AND a.aggregate_key = p_key COLLATE "C" RETURNING a.awake INTO lanes;
        INSERT INTO "billing".outbox_lane_key (aggregate_id, destination) SELECT aggregate, n FROM generate_series(0, 62) n WHERE (lanes >> n) & 1 = 1;
    END IF;
END
$$;
CREATE TABLE billing.outbox_tenant_breaker (
    destination smallint NOT NULL,
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    changed_at timestamp with time zone NOT NULL,
    state text NOT NULL,
    failing_since timestamp with time zone,
    failures bigint NOT NULL,
    lanes bigint NOT NULL,
    opened_at timestamp with time zone,
    probe_at timestamp with time zone,
    retry_at timestamp with time zone,
    throttled_until timestamp with time zone,
    slow_until timestamp with time zone,
    served_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    error_code text,
    CONSTRAINT outbox_tenant_breaker_state_known CHECK ((state = ANY (ARRAY['passing'::text, 'failing'::text, 'open'::text, 'held'::text])))
)
WITH (fillfactor='50');
CREATE FUNCTION billing.outbox_failing_tenants() RETURNS SETOF billing.outbox_tenant_breaker
    LANGUAGE sql STABLE
    AS $$
    SELECT t.* FROM "billing".outbox_tenant_breaker t WHERE t.state <> 'passing'
        AND (SELECT l.due_at FROM "billing".outbox_lane l WHERE l.destination = t.destination AND l.tenant_id = t.tenant_id AND l.state <> 'X' ORDER BY l.due_at LIMIT 1) IS NOT NULL
$$;
CREATE FUNCTION billing.outbox_fetch(p_destination smallint, p_aggregates bigint[], p_heads bigint[], p_run bigint, p_bytes bigint) RETURNS TABLE(lane bigint, aggregate_sequence bigint, previous_sequence bigint, message_id uuid, company_id text, message_type text, version text, origin text, correlation_id uuid, causation_id uuid, traceparent text, occurred_at timestamp with time zone, payload text, revision bigint, guarded boolean, held_by text, created_at timestamp with time zone)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
#variable_conflict use_column
DECLARE
    any_revision boolean; -- mostly there is none, and then none is looked for
    any_path boolean;
    any_grant boolean; -- dispatching needs a grant from the first grant on, whatever is revoked since
    small bigint := p_bytes / p_run; -- a run of these is never too much
BEGIN
    SELECT EXISTS (SELECT FROM "billing".outbox_revision), EXISTS (SELECT FROM "billing".outbox_path), nullif(EXISTS (SELECT FROM "billing".outbox_service_change), false)
    INTO any_revision, any_path, any_grant;
    RETURN QUERY SELECT x.lane, m.aggregate_sequence, x.previous, m.message_id, m.company_id, m.message_type, m.version, m.origin, m.correlation_id,
        m.causation_id, m.traceparent, m.occurred_at,
        CASE WHEN m.revision IS NULL AND octet_length(m.payload) <= small THEN m.payload
            ELSE "billing".outbox_content(p_destination, x.aggregate_id, x.head, m.aggregate_sequence, m.revision, m.payload, small, p_bytes) END,
        m.revision, any_grant, CASE WHEN any_path THEN "billing".outbox_path_holder(m.message_type) END,
        nullif(m.created_at, m.occurred_at)
    FROM (SELECT u.aggregate_id, u.head, u.lane - 1 AS lane, CASE WHEN u.head > 1 THEN coalesce(
            (SELECT i.aggregate_sequence FROM "billing".outbox_message i
                WHERE i.aggregate_id = u.aggregate_id AND i.aggregate_sequence < u.head AND (i.destinations >> p_destination) & 1 = 1
                    AND NOT EXISTS (SELECT 1 FROM "billing".outbox_operation d WHERE d.aggregate_id = i.aggregate_id
                        AND d.aggregate_sequence = i.aggregate_sequence AND d.destination = p_destination AND d.action = 'trilha.outbox-message.discarded')
                ORDER BY i.aggregate_sequence DESC LIMIT 1),
            "billing".outbox_last_purged(p_destination, u.aggregate_id)) END AS previous
        FROM unnest(p_aggregates, p_heads) WITH ORDINALITY u (aggregate_id, head, lane) OFFSET 0) x -- OFFSET: once a lane, not once a message
    CROSS JOIN LATERAL (SELECT j.aggregate_sequence, j.message_id, j.company_id, j.message_type, j.version, j.origin, j.correlation_id, j.causation_id,
            j.traceparent, j.occurred_at, j.created_at, j.payload,
            CASE WHEN any_revision THEN (SELECT r.revision FROM "billing".outbox_revision r
                WHERE r.aggregate_id = j.aggregate_id AND r.aggregate_sequence = j.aggregate_sequence ORDER BY r.revision DESC LIMIT 1) END AS revision
        FROM "billing".outbox_message j WHERE j.aggregate_id = x.aggregate_id AND j.aggregate_sequence >= x.head
            AND (j.destinations >> p_destination) & 1 = 1 ORDER BY j.aggregate_sequence LIMIT p_run) m;
END
$$;
CREATE FUNCTION billing.outbox_fetch(p_destination smallint, p_aggregates bigint[], p_heads bigint[], p_run bigint, p_bytes bigint, p_tenants text[], p_types text[], p_keys text[], p_dues timestamp with time zone[], p_server timestamp with time zone) RETURNS TABLE(lane bigint, aggregate_sequence bigint, previous_sequence bigint, message_id uuid, company_id text, message_type text, version text, origin text, correlation_id uuid, causation_id uuid, traceparent text, occurred_at timestamp with time zone, payload text, revision bigint, guarded boolean, held_by text, created_at timestamp with time zone)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
#variable_conflict use_column
DECLARE
    any_revision boolean; -- mostly there is none, and then none is looked for
    any_path boolean;
    any_grant boolean; -- dispatching needs a grant from the first grant on, whatever is revoked since
    small bigint := p_bytes / p_run; -- a run of these is never too much
BEGIN
    IF p_server IS DISTINCT FROM pg_postmaster_start_time() THEN
        p_aggregates := ARRAY(SELECT (SELECT l.aggregate_id FROM "billing".outbox_lane l WHERE l.destination = p_destination AND l.tenant_id = u.tenant_id COLLATE "C"
                AND l.due_at = u.due_at AND l.aggregate_id = u.aggregate_id AND l.state <> 'X')
            FROM unnest(p_aggregates, p_tenants, p_dues) WITH ORDINALITY u (aggregate_id, tenant_id, due_at, lane) ORDER BY u.lane);
    END IF;
    SELECT EXISTS (SELECT FROM "billing".outbox_revision), EXISTS (SELECT FROM "billing".outbox_path), nullif(EXISTS (SELECT FROM "billing".outbox_service_change), false)
    INTO any_revision, any_path, any_grant;
    RETURN QUERY SELECT x.lane, m.aggregate_sequence, x.previous, m.message_id, m.company_id, m.message_type, m.version, m.origin, m.correlation_id,
        m.causation_id, m.traceparent, m.occurred_at,
        CASE WHEN m.revision IS NULL AND octet_length(m.payload) <= small THEN m.payload
            ELSE "billing".outbox_content(p_destination, x.aggregate_id, x.head, m.aggregate_sequence, m.revision, m.payload, small, p_bytes) END,
        m.revision, any_grant, CASE WHEN any_path THEN "billing".outbox_path_holder(m.message_type) END,
        nullif(m.created_at, m.occurred_at)
    FROM (SELECT u.aggregate_id, u.head, p_tenants[u.lane] AS tenant_id, p_types[u.lane] AS aggregate_type, p_keys[u.lane] AS aggregate_key,
            u.lane - 1 AS lane, CASE WHEN u.head > 1 THEN coalesce(
            (SELECT i.aggregate_sequence FROM "billing".outbox_message i
                WHERE i.aggregate_id = u.aggregate_id AND i.aggregate_sequence < u.head AND (i.destinations >> p_destination) & 1 = 1
                    AND NOT EXISTS (SELECT 1 FROM "billing".outbox_operation d WHERE d.aggregate_id = i.aggregate_id
                        AND d.aggregate_sequence = i.aggregate_sequence AND d.destination = p_destination AND d.action = 'trilha.outbox-message.discarded')
                ORDER BY i.aggregate_sequence DESC LIMIT 1),
            "billing".outbox_last_purged(p_destination, u.aggregate_id)) END AS previous
        FROM unnest(p_aggregates, p_heads) WITH ORDINALITY u (aggregate_id, head, lane) OFFSET 0) x -- OFFSET: once a lane, not once a message
    CROSS JOIN LATERAL (SELECT j.aggregate_sequence, j.message_id, j.company_id, j.message_type, j.version, j.origin, j.correlation_id, j.causation_id,
            j.traceparent, j.occurred_at, coalesce(j.written_at, j.created_at) AS created_at, j.payload,
            CASE WHEN any_revision THEN (SELECT r.revision FROM "billing".outbox_revision r
                WHERE r.aggregate_id = j.aggregate_id AND r.aggregate_sequence = j.aggregate_sequence ORDER BY r.revision DESC LIMIT 1) END AS revision
        FROM "billing".outbox_message j WHERE j.aggregate_id = x.aggregate_id AND j.aggregate_sequence >= x.head
            AND j.tenant_id = x.tenant_id AND j.aggregate_type = x.aggregate_type AND j.aggregate_key = x.aggregate_key
            AND (j.destinations >> p_destination) & 1 = 1 ORDER BY j.aggregate_sequence LIMIT p_run) m;
END
$$;
CREATE FUNCTION billing.outbox_find_ids(p_kind text, p_low uuid, p_high uuid, p_tail text, p_limit bigint, p_tenants jsonb) RETURNS SETOF uuid
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_custom_plan'
    AS $$
BEGIN
    IF p_kind = 'message' THEN
        RETURN QUERY (SELECT d.message_id FROM "billing".outbox_delayed d WHERE d.message_id BETWEEN p_low AND p_high
            AND (p_tail IS NULL OR right(d.message_id::text, 8) = p_tail) AND (p_tenants IS NULL OR p_tenants ? d.tenant_id) ORDER BY 1 DESC LIMIT p_limit)
        UNION (SELECT x.message_id
        FROM (SELECT m.message_id FROM "billing".outbox_message m WHERE m.message_id BETWEEN p_low AND p_high
            AND (p_tail IS NULL OR right(m.message_id::text, 8) = p_tail) ORDER BY m.message_id DESC OFFSET 0) x
        WHERE p_tenants IS NULL OR p_tenants ? (SELECT o.tenant_id FROM "billing".outbox_message o WHERE o.message_id = x.message_id) LIMIT p_limit)
        ORDER BY 1 DESC LIMIT p_limit;
    ELSIF p_kind = 'correlation' THEN
        RETURN QUERY SELECT DISTINCT m.correlation_id FROM "billing".outbox_message m WHERE m.correlation_id BETWEEN p_low AND p_high
            AND (p_tail IS NULL OR right(m.correlation_id::text, 8) = p_tail) AND (p_tenants IS NULL OR p_tenants ? m.tenant_id) ORDER BY 1 DESC LIMIT p_limit;
    ELSE
        RETURN QUERY SELECT DISTINCT i.message_id FROM "billing".inbox_message i WHERE i.message_id BETWEEN p_low AND p_high
            AND (p_tail IS NULL OR right(i.message_id::text, 8) = p_tail) AND (p_tenants IS NULL OR p_tenants ? i.tenant_id) ORDER BY 1 DESC LIMIT p_limit;
    END IF;
END
$$;
CREATE FUNCTION billing.outbox_forgotten_before() RETURNS timestamp with time zone
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT max(u.older_than) FROM "billing".outbox_upkeep u WHERE u.action = 'trilha.outbox-aggregate.purged'
$$;
CREATE FUNCTION billing.outbox_gauges() RETURNS TABLE(name text, label text, value bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
    WITH tenant AS MATERIALIZED (SELECT jsonb_object_agg(o.name, "billing".outbox_tenant_holds(o.name)) FROM "billing".outbox_destination o),
    hold AS MATERIALIZED (SELECT o.name, o.destination, "billing".outbox_hold(o.name) AS hold FROM "billing".outbox_destination o),
    lane AS MATERIALIZED (
        SELECT d.name AS destination, l.tenant_id, l.state, l.attempts, l.due_at > clock_timestamp() AS ahead,
            CASE WHEN l.state <> 'X' AND l.attempts > 0 AND coalesce((TABLE tenant) #>> ARRAY[d.name, l.tenant_id], d.hold) IS NULL AND l.due_at < '9999-12-31 00:00:00+00'
                THEN l.failing_since END AS failing_since,
            l.state = 'R' AND (l.due_at >= '9999-12-31 00:00:00+00' OR coalesce((TABLE tenant) #>> ARRAY[d.name, l.tenant_id], d.hold) IS NOT NULL) AS held,
            CASE WHEN l.head_sequence < (SELECT "billing".outbox_last_jump()) -- the lane may span a jump of the sequence
                THEN (SELECT count(*) - 1 FROM "billing".outbox_message m WHERE m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence)
                ELSE a.last_sequence - l.head_sequence END AS behind,
            (SELECT m.created_at FROM "billing".outbox_message m WHERE m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence
                AND (m.destinations >> l.destination) & 1 = 1 ORDER BY m.aggregate_sequence LIMIT 1) AS head_at
        FROM hold d LEFT JOIN "billing".outbox_lane l ON l.destination = d.destination
        LEFT JOIN "billing".outbox_aggregate a ON a.tenant_id = l.tenant_id AND a.aggregate_type = l.aggregate_type AND a.aggregate_key = l.aggregate_key),
    place AS (
        SELECT l.destination, count(*) FILTER (WHERE l.state = 'R' AND l.attempts = 0 AND NOT l.held) AS ready, count(*) FILTER (WHERE l.held) AS held,
            count(*) FILTER (WHERE l.state = 'R' AND l.attempts > 0 AND NOT l.held) AS waiting, count(*) FILTER (WHERE l.state = 'L' AND l.ahead) AS leased,
            count(*) FILTER (WHERE l.state = 'L' AND NOT l.ahead) AS expired, count(*) FILTER (WHERE l.state = 'X') AS dead,
            coalesce(sum(l.behind) FILTER (WHERE l.state = 'X'), 0)::bigint AS behind_dead,
            coalesce(sum(l.behind + 1) FILTER (WHERE l.head_at IS NOT NULL), 0)::bigint AS backlog,
            coalesce(extract(epoch FROM clock_timestamp() - min(l.head_at)) * 1000000, 0)::bigint AS head_age_us,
            coalesce(extract(epoch FROM clock_timestamp() - min(l.failing_since)) * 1000000, 0)::bigint AS failing_age_us
        FROM lane l GROUP BY l.destination),
    failing AS MATERIALIZED (SELECT t.destination, t.tenant_id FROM "billing".outbox_failing_tenants() t JOIN hold d ON d.destination = t.destination
        WHERE (TABLE tenant) #>> ARRAY[d.name, t.tenant_id] <> 'TENANT_PAUSED')
    SELECT x.name, p.destination, x.value FROM place p CROSS JOIN LATERAL (VALUES ('ready', p.ready), ('waiting', p.waiting), ('held', p.held), ('leased', p.leased),
        ('expired', p.expired), ('dead', p.dead), ('behind_dead', p.behind_dead), ('backlog', p.backlog), ('head_age_us', p.head_age_us),
        ('failing_age_us', p.failing_age_us)) x (name, value)
    UNION ALL
    SELECT 'breaker_open', d.name, (d.name IN (SELECT u.destination FROM "billing".outbox_outages() u WHERE u.only_tenant IS NULL))::int FROM hold d
    UNION ALL
    SELECT 'tenants_failing', d.name, (SELECT count(*) FROM failing f WHERE f.destination = d.destination) FROM hold d
    UNION ALL
    (SELECT 'tenant_failing', f.tenant_id, count(*) FROM failing f GROUP BY f.tenant_id ORDER BY 2 LIMIT 100)
    UNION ALL
    (SELECT 'tenant', l.tenant_id, count(*) FROM lane l WHERE l.tenant_id IS NOT NULL GROUP BY l.tenant_id ORDER BY 3 DESC, 2 LIMIT 100)
    UNION ALL
    SELECT 'tenants_rest', NULL, greatest(count(DISTINCT l.tenant_id) - 100, 0) FROM lane l
    UNION ALL
    SELECT x.name, NULL, x.value FROM "billing".outbox_total t CROSS JOIN LATERAL (VALUES ('sent', t.sent), ('failed', t.failed),
        ('dead_letters', t.dead_letters), ('fenced', t.fenced)) x (name, value)
    UNION ALL
    SELECT 'workers', NULL, count(*) FROM "billing".outbox_worker w WHERE w.expected_by >= clock_timestamp()
    UNION ALL
    SELECT 'workers_silent', NULL, count(*) FROM "billing".outbox_worker w WHERE w.expected_by < clock_timestamp()
    UNION ALL
    SELECT 'inbox_duplicates', NULL, count(*) FROM (SELECT 1 FROM "billing".inbox_repeat r WHERE r.outcome = 'duplicate' LIMIT 10000) r
    UNION ALL
    SELECT 'inbox_conflicts', NULL, count(*) FROM (SELECT 1 FROM "billing".inbox_repeat r WHERE r.outcome = 'conflict' LIMIT 10000) r
    UNION ALL
    SELECT 'applied_us', NULL, m.median FROM (SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY
            greatest(extract(epoch FROM f.stated_at - m.created_at) * 1000000, 0)::bigint) AS median
        FROM (SELECT r.aggregate_id, r.aggregate_sequence, r.stated_at FROM "billing".outbox_receipt r WHERE r.fact = 'Applied' ORDER BY r.id DESC LIMIT 1000) f
        JOIN "billing".outbox_message m ON m.aggregate_id = f.aggregate_id AND m.aggregate_sequence = f.aggregate_sequence) m WHERE m.median IS NOT NULL
$$;
CREATE FUNCTION billing.outbox_grant(role_name text, duty text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
BEGIN
    IF duty IS NULL OR duty NOT IN ('producer', 'relay', 'consumer', 'operator', 'reader') THEN
        RAISE EXCEPTION 'a duty is one of %', concat_ws(', ', 'producer', 'relay', 'consumer', 'operator', 'reader') USING ERRCODE = 'TL001';
    END IF;
    role_name := role_name::name;
    IF role_name IS DISTINCT FROM 'public' AND NOT EXISTS (SELECT FROM pg_roles r WHERE r.rolname = role_name) THEN
        RAISE EXCEPTION 'role "%" does not exist', role_name USING ERRCODE = 'undefined_object';
    END IF;
    PERFORM pg_advisory_xact_lock(7526741208934106114);
    INSERT INTO "billing".outbox_duty VALUES ($1, $2, true) ON CONFLICT ON CONSTRAINT outbox_duty_pkey DO UPDATE SET granted = true;
    PERFORM "billing".outbox_rights_repair(role_name, NULL);
END
$_$;
CREATE FUNCTION billing.outbox_handler_declare(p_destination text, p_guarantee text, p_because text, p_worker text) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    INSERT INTO "billing".outbox_handler AS h (destination, guarantee, because, worker, declared_at)
    VALUES ("billing".outbox_destination_number(p_destination), p_guarantee, p_because, p_worker, clock_timestamp())
    ON CONFLICT (destination) DO UPDATE SET guarantee = excluded.guarantee, because = excluded.because, worker = excluded.worker,
        declared_at = excluded.declared_at
    WHERE (h.guarantee, h.because) IS DISTINCT FROM (excluded.guarantee, excluded.because)
$$;
CREATE FUNCTION billing.outbox_handlers() RETURNS TABLE(destination text, guarantee text, because text, worker text, declared_at timestamp with time zone)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT d.name, h.guarantee, h.because, h.worker, h.declared_at
    FROM "billing".outbox_destination d LEFT JOIN "billing".outbox_handler h ON h.destination = d.destination ORDER BY d.name
$$;
CREATE FUNCTION billing.outbox_hide_error_text() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    cause CONSTANT text := "billing".outbox_public_cause(NEW.error_code, NEW.error_text);
BEGIN
    IF TG_WHEN = 'BEFORE' THEN
        NEW.error_text := cause;
    ELSIF cause <> NEW.error_text THEN
        UPDATE "billing".outbox_lane l SET error_text = cause WHERE l.ctid = NEW.ctid;
    END IF;
    RETURN NEW;
END
$$;
CREATE FUNCTION billing.outbox_hint() RETURNS void
    LANGUAGE sql
    AS $$
    SELECT pg_notify('trilha_outbox', (parse_ident('"billing".outbox_lane'))[1])
$$;
CREATE FUNCTION billing.outbox_hold(p_destination text) RETURNS text
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT CASE WHEN (SELECT s.dispatch_held FROM "billing".outbox_state s) THEN 'DISPATCH_HELD'
        WHEN EXISTS (SELECT FROM "billing".outbox_pause p WHERE p.destination = d.destination) THEN 'DESTINATION_PAUSED'
        WHEN w.code <> '' THEN w.code
        WHEN EXISTS (SELECT FROM "billing".outbox_outages() u WHERE u.destination = d.name AND u.holds_all) THEN 'BREAKER_OPEN'
        WHEN w.code IS NULL AND NOT EXISTS (SELECT FROM "billing".outbox_route r WHERE r.destination = d.destination) THEN 'ROUTE_REMOVED' END
    FROM "billing".outbox_destination d,
        (SELECT min(o.holds ->> p_destination) AS code FROM "billing".outbox_worker o WHERE o.expected_by >= clock_timestamp()) w -- '': a worker takes lanes
    WHERE d.name = p_destination
$$;
CREATE FUNCTION billing.outbox_hold_copy() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    INSERT INTO "billing".outbox_breaker (destination, version, dispatch_held)
    SELECT n, 0, NEW.dispatch_held OR EXISTS (SELECT FROM "billing".outbox_pause p WHERE p.destination = n) FROM generate_series(0, 62) n
    ON CONFLICT (destination) DO UPDATE SET dispatch_held = EXCLUDED.dispatch_held;
    RETURN NULL;
END
$$;
CREATE FUNCTION billing.outbox_hung_workers() RETURNS TABLE(worker text, destination text, blocked boolean, calls bigint, seconds bigint, message_id text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET jit TO 'off'
    AS $$
    SELECT w.worker, h.key, h.value = 'PROCESS_BLOCKED', c.calls, c.seconds, c.message_id
    FROM "billing".outbox_worker w, jsonb_each_text(w.holds) h, jsonb_to_record(coalesce(w.hung_calls -> h.key, '{}')) c (calls bigint, seconds bigint, message_id text)
    WHERE w.expected_by >= statement_timestamp() AND (h.value = 'PROCESS_BLOCKED' OR c.calls > 0) ORDER BY w.worker, h.key
$$;
CREATE FUNCTION billing.outbox_identity_difference(p_one text, p_other text) RETURNS text
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT CASE WHEN count(*) = 0 AND p_one <> p_other THEN 'all' ELSE string_agg(split_part(a, ' ', 1), ', ') FILTER (WHERE a <> b) END
    FROM unnest(string_to_array(p_one, ', ')) a, unnest(string_to_array(p_other, ', ')) b
    WHERE split_part(a, ' ', 1) = split_part(b, ' ', 1)
$$;
CREATE FUNCTION billing.outbox_identity_known() RETURNS text
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    RETURN (SELECT k.identity FROM (SELECT s.id, 0::bigint AS generation, s.identity FROM "billing".outbox_restore_step s WHERE s.action IN ('installed', 'started', 'finished', 'acknowledged')
        UNION ALL SELECT c.after_step, c.generation, c.identity FROM "billing".outbox_identity_change c) k ORDER BY k.id DESC, k.generation DESC LIMIT 1);
END
$$;
CREATE FUNCTION billing.outbox_identity_notice() RETURNS bigint
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    AS $$
DECLARE
    present CONSTANT text := "billing".outbox_restore_identity();
    setting CONSTANT text := 'trilha.outbox_' || '"billing".outbox_restore_step'::regclass::oid::text;
    minimum bigint;
BEGIN
    -- A pool that resets its sessions, as Npgsql's does, comes here in every transaction, so an unchanged identity takes a short path.
    SELECT coalesce(greatest((SELECT max(i.next_sequence) FROM "billing".outbox_identity_change i), t.minimum_sequence), 1) INTO minimum
    FROM "billing".outbox_state t WHERE "billing".outbox_identity_known() = present;
    IF FOUND THEN RETURN set_config(setting, minimum::text, false); END IF;
    -- One statement, and so one snapshot: the messages of a session that has jumped are visible only together with its record.
    WITH seen AS MATERIALIZED (
        SELECT k.known, "billing".outbox_identity_difference(k.known, present) AS difference, c.generation, greatest(c.minimum, t.minimum_sequence) AS minimum
        FROM "billing".outbox_identity_known() k (known), "billing".outbox_state t,
            (SELECT coalesce(max(i.generation), 0), max(i.next_sequence) FROM "billing".outbox_identity_change i) c (generation, minimum)),
    recorded AS (
        INSERT INTO "billing".outbox_identity_change (generation, after_step, previous, identity, next_sequence, newest_at)
        SELECT s.generation + 1, (SELECT max(r.id) FROM "billing".outbox_restore_step r), s.known, present,
            CASE WHEN ("billing".outbox_jump_rule_get()).announced_until IS NOT NULL THEN NULL
                -- A copy of an empty template is a new outbox, and starts at 1.
                WHEN s.difference <> 'database' OR (s.difference IS NOT NULL AND (EXISTS (SELECT FROM "billing".outbox_aggregate)
                    OR EXISTS (SELECT FROM "billing".outbox_state o WHERE o.first_sequence > 1) OR EXISTS (SELECT FROM "billing".outbox_delayed)))
                THEN "billing".outbox_jump_target(s.minimum) END,
            CASE WHEN s.difference IS NOT NULL THEN coalesce("billing".outbox_newest_write(), (SELECT max(r.at) FROM "billing".outbox_restore_step r)) END
        FROM seen s WHERE NOT string_to_array(s.known, ', ') @> string_to_array(present, ', ')
        RETURNING next_sequence)
    SELECT coalesce((SELECT r.next_sequence FROM recorded r), (SELECT s.minimum FROM seen s), 1) INTO minimum;
    RETURN set_config(setting, minimum::text, false);
END
$$;
CREATE FUNCTION billing.outbox_identity_planned() RETURNS bigint
    LANGUAGE plpgsql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    AS $$
BEGIN
    -- This may be a standby, whose sessions outlive its promotion.
    IF current_setting('transaction_read_only')::boolean THEN RETURN NULL; END IF;
    -- A record that is not older than this transaction may be its own. After a wraparound an old one can look so too, which only costs time.
    -- The planner has its caller's snapshot, which may still show steps that a restore has deleted. Those have an xmax.
    RETURN (SELECT greatest(t.minimum_sequence, (SELECT max(c.next_sequence) FROM "billing".outbox_identity_change c)) FROM "billing".outbox_state t
        WHERE "billing".outbox_identity_known() = "billing".outbox_restore_identity()
            AND NOT EXISTS (SELECT FROM "billing".outbox_identity_change c WHERE age(c.xmin) <= 0)
            AND NOT EXISTS (SELECT FROM "billing".outbox_restore_step s WHERE age(s.xmin) <= 0 OR s.xmax <> '0'));
END
$$;
CREATE FUNCTION billing.outbox_identity_unanswered(p_current text) RETURNS TABLE(previous text, newest_at timestamp with time zone)
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    answer record;
BEGIN
    SELECT s.id, s.identity INTO answer FROM "billing".outbox_restore_step s WHERE s.action IN ('installed', 'finished', 'acknowledged') ORDER BY s.id DESC LIMIT 1;
    RETURN QUERY SELECT c.previous, c.newest_at FROM "billing".outbox_identity_change c WHERE c.after_step >= answer.id AND c.newest_at IS NOT NULL
        ORDER BY c.generation, c.at LIMIT 1;
    IF FOUND THEN RETURN; END IF;
    previous := CASE WHEN "billing".outbox_identity_difference(answer.identity, p_current) IS NOT NULL THEN answer.identity ELSE "billing".outbox_identity_known() END;
    IF "billing".outbox_identity_difference(previous, p_current) IS NULL THEN RETURN; END IF;
    newest_at := coalesce("billing".outbox_newest_write(), (SELECT max(s.at) FROM "billing".outbox_restore_step s));
    RETURN NEXT;
END
$$;
CREATE FUNCTION billing.outbox_import_batch(p_name text, p_batch bigint, p_user text, p_reason text) RETURNS TABLE(copied bigint, ended boolean)
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
#variable_conflict use_column
DECLARE
    i "billing".outbox_import%ROWTYPE;
    kind text;
    r record;
    put "billing".outbox_enqueued;
    brought bigint;
    done bigint := 0;
    place text;
BEGIN
    SELECT * INTO STRICT i FROM "billing".outbox_import o WHERE o.name = p_name FOR UPDATE; -- imports of one name take turns
    kind := "billing".outbox_import_check(i.mapping);
    place := format('f.%I', i.mapping->>'position');
    UPDATE "billing".outbox_path h SET importing = true WHERE h.holder = i.holder;
    FOR r IN EXECUTE format('SELECT %1$s::text AS position, %2$s AS tenant_id, %3$s AS aggregate_type, %4$s AS aggregate_key, %5$s AS message_type, '
            '%6$s AS version, %7$s AS payload, %8$s AS origin, %9$s AS correlation_id, %10$s AS message_id, %11$s AS company_id, '
            '%12$s AS causation_id, %13$s AS traceparent, %14$s AS occurred_at, %18$s AS hash FROM %15$s AND %1$s <= $1::%16$s%17$s ORDER BY %1$s LIMIT $3',
        place, "billing".outbox_import_field(i.mapping, 'tenant_id'), "billing".outbox_import_field(i.mapping, 'aggregate_type'),
        "billing".outbox_import_field(i.mapping, 'aggregate_key'), "billing".outbox_import_field(i.mapping, 'message_type'),
        "billing".outbox_import_field(i.mapping, 'version'), "billing".outbox_import_field(i.mapping, 'payload'),
        "billing".outbox_import_field(i.mapping, 'origin'), "billing".outbox_import_field(i.mapping, 'correlation_id'),
        "billing".outbox_import_field(i.mapping, 'message_id'), "billing".outbox_import_field(i.mapping, 'company_id'),
        "billing".outbox_import_field(i.mapping, 'causation_id'), "billing".outbox_import_field(i.mapping, 'traceparent'),
        "billing".outbox_import_field(i.mapping, 'occurred_at'), "billing".outbox_import_rows(i.mapping), kind,
        CASE WHEN i.position IS NOT NULL THEN format(' AND %s > $2::%s', place, kind) END, "billing".outbox_import_hashing(i.mapping))
        USING i.cut, i.position, p_batch LOOP
        IF r.message_id IS NULL THEN
            RAISE EXCEPTION 'the row at position % has no message_id', r.position USING ERRCODE = 'TL001';
        END IF;
        IF r.message_type IS NOT NULL AND NOT EXISTS (SELECT 1 FROM "billing".outbox_path h WHERE h.importing AND (h.type_pattern = r.message_type COLLATE "C"
                OR (right(h.type_pattern, 1) = '*' AND starts_with(r.message_type COLLATE "C", left(h.type_pattern, -1))))) THEN -- taken meanwhile
            RAISE EXCEPTION 'the row at position %: its path is not held any more', r.position USING ERRCODE = 'TL019';
        END IF;
        i.position := r.position; -- for the message when the row is refused, too
        put := "billing".outbox_enqueue(tenant_id => r.tenant_id, aggregate_type => r.aggregate_type, aggregate_key => r.aggregate_key,
            message_type => r.message_type, version => r.version, payload => r.payload, origin => r.origin,
            correlation_id => coalesce(r.correlation_id, r.message_id)::uuid, message_id => r.message_id::uuid, company_id => r.company_id,
            causation_id => r.causation_id::uuid, traceparent => r.traceparent, occurred_at => r.occurred_at::timestamptz);
        INSERT INTO "billing".outbox_import_aggregate AS b VALUES (r.tenant_id, r.aggregate_type, r.aggregate_key, p_name, 1) -- the enqueue has locked the aggregate
        ON CONFLICT (tenant_id, aggregate_type, aggregate_key) DO UPDATE SET imported = b.imported + 1 WHERE b.name = p_name RETURNING b.imported INTO brought;
        IF brought IS DISTINCT FROM put.aggregate_sequence THEN PERFORM "billing".outbox_import_refuse_order(r.position); END IF;
        i.digest := i.digest + r.hash;
        done := done + 1;
    END LOOP;
    UPDATE "billing".outbox_path h SET importing = false WHERE h.holder = i.holder;
    UPDATE "billing".outbox_import o SET position = i.position, digest = i.digest, imported = o.imported + done WHERE o.name = p_name RETURNING * INTO i;
    IF done > 0 THEN
        INSERT INTO "billing".outbox_upkeep (action, subject, row_count, user_name, reason)
        VALUES ('trilha.outbox-message.imported', p_name, done, p_user, p_reason);
    ELSE
        EXECUTE format('LOCK TABLE %s IN SHARE MODE', "billing".outbox_import_table(i.mapping));
        PERFORM "billing".outbox_import_still(p_name);
        UPDATE "billing".outbox_import o SET finished_at = clock_timestamp() WHERE o.name = p_name;
    END IF;
    RETURN QUERY SELECT done, done = 0;
EXCEPTION WHEN data_exception OR SQLSTATE 'TL001' OR SQLSTATE 'TL002' OR unique_violation THEN
    RAISE EXCEPTION 'the row at position %: %', i.position, CASE WHEN SQLSTATE LIKE 'TL%' THEN SQLERRM
            WHEN SQLSTATE = '23505' THEN 'its message_id is in the outbox already' ELSE 'an id or a time in it has not the form that is needed' END
        USING ERRCODE = CASE WHEN SQLSTATE = 'TL002' THEN 'TL002' ELSE 'TL001' END;
END
$_$;
CREATE FUNCTION billing.outbox_import_begin(p_mapping jsonb, p_dry_run boolean, p_user text, p_reason text) RETURNS TABLE(total bigint, imported bigint)
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
#variable_conflict use_column
DECLARE
    i "billing".outbox_import%ROWTYPE;
    n record;
    unheld text;
    overtaken text;
    kind text;
    rest text; -- the rows that are not copied yet
    came bigint := 0;
    kept bigint := 0;
BEGIN
    SELECT * INTO i FROM "billing".outbox_import o WHERE o.name = p_mapping->>'name' FOR UPDATE;
    IF NOT i.closed THEN
        SELECT CASE WHEN i.cut IS NULL THEN c.upto ELSE c.behind END, c.upto INTO came, kept FROM "billing".outbox_import_count(i.mapping, i.cut) c;
    END IF;
    IF i.finished_at IS NOT NULL AND came = 0 THEN
        RAISE EXCEPTION 'this import was finished at %: a backlog comes over once', i.finished_at USING ERRCODE = 'TL018';
    END IF;
    IF i.mapping <> p_mapping THEN
        RAISE EXCEPTION 'this import was begun with another mapping: go on with that one' USING ERRCODE = 'TL018';
    END IF;
    kind := "billing".outbox_import_check(p_mapping);
    rest := concat("billing".outbox_import_rows(p_mapping),
        CASE WHEN i.position IS NOT NULL THEN format(' AND f.%I > %L::%s', p_mapping->>'position', i.position, kind) END);
    IF NOT p_dry_run THEN
        EXECUTE format('LOCK TABLE %s IN SHARE MODE', "billing".outbox_import_table(p_mapping));
    END IF;
    SELECT * INTO n FROM "billing".outbox_import_count(p_mapping, NULL);
    IF NOT n.is_ordered THEN
        RAISE EXCEPTION 'the column % has NULLs or repeats: positions must be unique', p_mapping->>'position' USING ERRCODE = 'TL017';
    END IF;
    EXECUTE format('SELECT x.t FROM (SELECT DISTINCT %s AS t FROM %s) x WHERE NOT EXISTS (SELECT 1 FROM "billing".outbox_path h WHERE h.holder = $1 '
            'AND (h.type_pattern = x.t OR (right(h.type_pattern, 1) = ''*'' AND starts_with(x.t, left(h.type_pattern, -1))))) LIMIT 1',
        "billing".outbox_import_field(p_mapping, 'message_type'), rest) INTO unheld USING p_mapping->>'holder';
    IF unheld IS NOT NULL THEN
        RAISE EXCEPTION '% does not hold the path of %: `trilha outbox hold` first, or it was taken', p_mapping->>'holder', unheld USING ERRCODE = 'TL019';
    END IF;
    -- Told before anything is copied; what holds against producers that go on meanwhile is the check of each row in its batch.
    EXECUTE format('SELECT f.%1$I::text FROM %2$s AND (SELECT a.last_sequence IS DISTINCT FROM b.imported OR b.name <> $1 FROM "billing".outbox_aggregate a '
            'LEFT JOIN "billing".outbox_import_aggregate b USING (tenant_id, aggregate_type, aggregate_key) WHERE a.tenant_id = %3$s COLLATE "C" '
            'AND a.aggregate_type = %4$s COLLATE "C" AND a.aggregate_key = %5$s COLLATE "C") ORDER BY f.%1$I LIMIT 1',
        p_mapping->>'position', rest, "billing".outbox_import_field(p_mapping, 'tenant_id'), "billing".outbox_import_field(p_mapping, 'aggregate_type'),
        "billing".outbox_import_field(p_mapping, 'aggregate_key')) INTO overtaken USING p_mapping->>'name';
    IF overtaken IS NOT NULL THEN PERFORM "billing".outbox_import_refuse_order(overtaken); END IF;
    IF i.name IS NULL AND NOT p_dry_run THEN
        INSERT INTO "billing".outbox_import (name, holder, mapping, cut, total, user_name, reason)
        VALUES (p_mapping->>'name', p_mapping->>'holder', p_mapping, n.last_position, n.upto, p_user, p_reason);
    ELSIF i.finished_at IS NOT NULL OR i.cut IS NOT DISTINCT FROM i.position OR kept <= i.imported THEN -- the cut's own row may be gone
        UPDATE "billing".outbox_import o SET cut = n.last_position, total = n.upto, finished_at = NULL WHERE o.name = i.name AND NOT p_dry_run;
    ELSIF i.name IS NOT NULL THEN
        n.upto := i.total;
    END IF;
    RETURN QUERY SELECT n.upto, coalesce(i.imported, 0);
END
$_$;
CREATE FUNCTION billing.outbox_import_check(p_mapping jsonb) RETURNS text
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    place regclass := to_regclass("billing".outbox_import_table(p_mapping));
    missing text;
BEGIN
    IF place IS NULL THEN
        RAISE EXCEPTION 'there is no table %', "billing".outbox_import_table(p_mapping) USING ERRCODE = 'TL017';
    END IF;
    IF row_security_active(place) THEN -- what a policy hides would be left behind, and every count would agree
        RAISE EXCEPTION 'row-level security may hide rows of % from this role: turn it off for the move', place USING ERRCODE = 'TL017';
    END IF;
    SELECT string_agg(n.name, ', ' ORDER BY n.name) INTO missing FROM (
        SELECT p_mapping->>'position' AS name
        UNION SELECT c.key FROM jsonb_object_keys(coalesce(p_mapping->'where', '{}')) c (key)
        UNION SELECT CASE jsonb_typeof(f.value) WHEN 'string' THEN f.value #>> '{}' ELSE f.value->>'derive' END FROM jsonb_each(p_mapping->'fields') f) n
    WHERE n.name IS NOT NULL AND NOT EXISTS (SELECT 1 FROM pg_attribute a WHERE a.attrelid = place AND a.attname = n.name AND a.attnum > 0
        AND NOT a.attisdropped);
    IF missing IS NOT NULL THEN RAISE EXCEPTION 'the table % has no column %', place, missing USING ERRCODE = 'TL017'; END IF;
    RETURN (SELECT format_type(a.atttypid, a.atttypmod) FROM pg_attribute a WHERE a.attrelid = place AND a.attname = p_mapping->>'position');
END
$$;
CREATE FUNCTION billing.outbox_import_count(p_mapping jsonb, p_cut text, OUT upto bigint, OUT behind bigint, OUT last_position text, OUT is_ordered boolean) RETURNS record
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
DECLARE
    kind text := "billing".outbox_import_check(p_mapping);
    rows_of text := "billing".outbox_import_rows(p_mapping);
    place text := format('f.%I', p_mapping->>'position');
BEGIN
    EXECUTE format('SELECT count(*) FILTER (WHERE $1 IS NULL OR %1$s <= $1::%2$s), count(*) FILTER (WHERE %1$s > $1::%2$s OR %1$s IS NULL), '
            'count(*) = count(DISTINCT %1$s) FROM %3$s', place, kind, rows_of) INTO upto, behind, is_ordered USING p_cut;
    EXECUTE format('SELECT %1$s::text FROM %2$s AND %1$s IS NOT NULL ORDER BY %1$s DESC LIMIT 1', place, rows_of) INTO last_position;
END
$_$;
CREATE FUNCTION billing.outbox_import_field(p_mapping jsonb, p_field text) RETURNS text
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT CASE jsonb_typeof(f) WHEN 'string' THEN format('f.%I::text', f #>> '{}')
        WHEN 'object' THEN CASE WHEN f ? 'value' THEN format('%L::text', f->>'value')
            ELSE format('"billing".outbox_import_id(%L, f.%I::text)::text', p_mapping->>'name', f->>'derive') END
        ELSE 'NULL::text' END
    FROM (SELECT p_mapping->'fields'->p_field AS f) x
$$;
CREATE FUNCTION billing.outbox_import_follow_minimum() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    NEW.imported := greatest(NEW.imported, (SELECT s.minimum_sequence FROM "billing".outbox_state s),
        coalesce(nullif(current_setting('trilha.outbox_' || '"billing".outbox_restore_step'::regclass::oid::text, true), '')::bigint, "billing".outbox_identity_notice()));
    IF TG_OP = 'INSERT' AND (SELECT s.first_sequence > 1 FROM "billing".outbox_state s WHERE s.id = 1) THEN -- a new aggregate does not start at 1
        NEW.imported := greatest(NEW.imported, (SELECT a.last_sequence FROM "billing".outbox_aggregate a
            WHERE (a.tenant_id, a.aggregate_type, a.aggregate_key) = (NEW.tenant_id, NEW.aggregate_type, NEW.aggregate_key)
                AND NOT EXISTS (SELECT FROM "billing".outbox_message m WHERE m.aggregate_id = a.aggregate_id AND m.aggregate_sequence < a.last_sequence)
                AND NOT EXISTS (SELECT FROM "billing".outbox_purged p WHERE p.aggregate_id = a.aggregate_id)));
    END IF;
    RETURN NEW;
END
$$;
CREATE FUNCTION billing.outbox_import_hash(p_row record) RETURNS bigint
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET "TimeZone" TO 'UTC'
    SET "DateStyle" TO 'ISO'
    SET "IntervalStyle" TO 'postgres'
    SET extra_float_digits TO '1'
    SET bytea_output TO 'hex'
    SET lc_monetary TO 'C'
    AS $$
BEGIN
    RETURN ('x' || left(encode(sha256(convert_to(p_row::text, 'UTF8')), 'hex'), 16))::bit(64)::bigint;
END
$$;
CREATE FUNCTION billing.outbox_import_hashing(p_mapping jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT format('"billing".outbox_import_hash(ROW(f.%I%s))', p_mapping->>'position', string_agg(', f.' || quote_ident(
        CASE jsonb_typeof(f.value) WHEN 'string' THEN f.value #>> '{}' ELSE f.value->>'derive' END), '' ORDER BY f.key COLLATE "C"))
    FROM jsonb_each(p_mapping->'fields') f
$$;
CREATE FUNCTION billing.outbox_import_id(p_name text, p_key text) RETURNS uuid
    LANGUAGE sql IMMUTABLE STRICT
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT encode(set_byte(set_byte(h, 6, (get_byte(h, 6) & 15) | 128), 8, (get_byte(h, 8) & 63) | 128), 'hex')::uuid
    FROM (SELECT substring(sha256(convert_to(p_name || ':' || p_key, 'UTF8')) FROM 1 FOR 16) AS h) x
$$;
CREATE FUNCTION billing.outbox_import_refuse_order(p_position text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    RAISE EXCEPTION 'the row at position %: its aggregate has messages that this import did not bring, which may be newer: '
        'settle the aggregate''s remaining rows another way, take them out of the backlog, then import again', p_position USING ERRCODE = 'TL022';
END
$$;
CREATE FUNCTION billing.outbox_import_rows(p_mapping jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
    SELECT "billing".outbox_import_table(p_mapping) || ' AS f WHERE true' || coalesce((SELECT string_agg(format(CASE
                WHEN c.value = 'true' THEN ' AND lower(f.%1$I::text) IN (''true'', ''t'', ''1'')'
                WHEN c.value = 'false' THEN ' AND lower(f.%1$I::text) IN (''false'', ''f'', ''0'')'
                WHEN c.value IN ('0', '1') THEN
                    ' AND f.%1$I::text = CASE WHEN pg_typeof(f.%1$I) = ''boolean''::regtype THEN %2$L::boolean::text ELSE %2$L END'
                ELSE ' AND f.%1$I::text IS NOT DISTINCT FROM %2$L' END, c.key, c.value), '' ORDER BY c.key)
            FROM jsonb_each_text(p_mapping->'where') c), '')
$_$;
CREATE FUNCTION billing.outbox_import_still(p_name text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
DECLARE
    i "billing".outbox_import%ROWTYPE;
    came bigint;
    kept bigint;
    digest numeric;
BEGIN
    SELECT * INTO STRICT i FROM "billing".outbox_import o WHERE o.name = p_name;
    EXECUTE format('SELECT count(*) FILTER (WHERE (%1$s) IS NOT TRUE), count(*) FILTER (WHERE %1$s), coalesce(sum(%2$s) FILTER (WHERE %1$s), 0) FROM %3$s',
        format('f.%I <= $1::%s', i.mapping->>'position', "billing".outbox_import_check(i.mapping)), "billing".outbox_import_hashing(i.mapping),
        "billing".outbox_import_rows(i.mapping)) INTO came, kept, digest USING i.cut;
    IF kept <> i.imported OR digest <> i.digest THEN
        RAISE EXCEPTION 'up to the cut the table of % is no longer what was copied (% rows then, % now, compared by content): '
            'stop its writers and its dispatcher, then undo the change or take with override; % rows came behind the cut',
            i.holder, i.imported, kept, came USING ERRCODE = 'TL020';
    ELSIF came > 0 THEN
        RAISE EXCEPTION 'since the cut % rows came into the table of %: stop its writers and its dispatcher, then import again', came, i.holder
            USING ERRCODE = 'TL020';
    END IF;
END
$_$;
CREATE FUNCTION billing.outbox_import_table(p_mapping jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT format('%I.%I', coalesce(p_mapping->>'schema', 'public'), p_mapping->>'table')
$$;
CREATE FUNCTION billing.outbox_is_conflict(p_code text, p_text text) RETURNS boolean
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT p_code IN ('AGGREGATE_SEQUENCE_REUSED', 'INBOX_CONFLICT', 'COMMAND_REFUSED') OR (p_code = 'WEBHOOK_REFUSED' AND p_text ~ 'answered (409|422)')
$$;
CREATE FUNCTION billing.outbox_jump_rule_get(OUT distance bigint, OUT announced_until timestamp with time zone) RETURNS record
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT r.distance, CASE WHEN r.announced_until > clock_timestamp() THEN r.announced_until END
    FROM "billing".outbox_jump_rule r ORDER BY r.id DESC LIMIT 1
$$;
CREATE FUNCTION billing.outbox_jump_rule_set(p_distance bigint, p_announce_ms bigint, p_user text, p_reason text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    latest "billing".outbox_jump_rule;
BEGIN
    LOCK TABLE "billing".outbox_jump_rule IN SHARE ROW EXCLUSIVE MODE;
    SELECT r.* INTO latest FROM "billing".outbox_jump_rule r ORDER BY r.id DESC LIMIT 1;
    IF p_distance IS NOT NULL THEN latest.distance := nullif(p_distance, 0); END IF;
    IF p_announce_ms IS NOT NULL THEN latest.announced_until := clock_timestamp() + nullif(p_announce_ms, 0) * interval '1 millisecond'; END IF;
    INSERT INTO "billing".outbox_jump_rule (id, distance, announced_until, user_name, reason)
    VALUES (coalesce(latest.id, 0) + 1, latest.distance, latest.announced_until, p_user, p_reason);
END
$$;
CREATE FUNCTION billing.outbox_jump_target(p_highest bigint) RETURNS bigint
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT CASE WHEN r.distance IS NOT NULL THEN r.distance + greatest(p_highest, (SELECT max(a.last_sequence) FROM "billing".outbox_aggregate a),
            (SELECT s.first_sequence FROM "billing".outbox_state s))
        WHEN c.us > p_highest AND c.us < 9000000000000000 THEN c.us ELSE p_highest + 1000000000 END
    FROM (SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint) c (us), "billing".outbox_jump_rule_get() r
$$;
CREATE FUNCTION billing.outbox_lane_park(p_destination smallint, p_tenant text, p_type text, p_key text, p_head bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    a "billing".outbox_aggregate%ROWTYPE;
BEGIN
    IF current_setting('transaction_isolation') <> 'read committed' THEN RETURN; END IF; -- a snapshot could hide a new message
    SELECT * INTO a FROM "billing".outbox_aggregate g WHERE g.tenant_id = p_tenant AND g.aggregate_type = p_type AND g.aggregate_key = p_key FOR UPDATE SKIP LOCKED;
    IF NOT FOUND THEN RETURN; END IF;
    PERFORM FROM "billing".outbox_message m WHERE m.aggregate_id = a.aggregate_id AND m.aggregate_sequence >= p_head AND (m.destinations >> p_destination) & 1 = 1 LIMIT 1;
    IF FOUND THEN RETURN; END IF;
    DELETE FROM "billing".outbox_lane l WHERE l.destination = p_destination AND l.tenant_id = p_tenant AND l.aggregate_id = a.aggregate_id AND l.state = 'R';
    IF a.lane_keys THEN
        DELETE FROM "billing".outbox_lane_key k WHERE k.aggregate_id = a.aggregate_id AND k.destination = p_destination;
    ELSE
        UPDATE "billing".outbox_aggregate g SET awake = g.awake & ~(1::bigint << p_destination)
        WHERE g.tenant_id = p_tenant AND g.aggregate_type = p_type AND g.aggregate_key = p_key;
    END IF;
END
$$;
CREATE FUNCTION billing.outbox_lanes(p_tenant text, p_destination text, p_state text, p_code text, p_before timestamp with time zone, p_limit bigint, p_after bigint) RETURNS TABLE(destination text, tenant_id text, aggregate_type text, aggregate_key text, status text, head_sequence bigint, message_id uuid, message_type text, attempts bigint, due_at timestamp with time zone, owner text, error_code text, error_text text, behind bigint, head_at timestamp with time zone, failed_at timestamp with time zone, place bigint, held text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET enable_hashjoin TO 'on'
    SET jit TO 'off'
    AS $$
    WITH tenant AS MATERIALIZED (SELECT jsonb_object_agg(o.name, "billing".outbox_tenant_holds(o.name)) FROM "billing".outbox_destination o),
    hold AS MATERIALIZED (SELECT o.name, o.destination, "billing".outbox_hold(o.name) AS hold FROM "billing".outbox_destination o) -- once for each, not for each lane
    SELECT x.name, x.tenant_id, x.aggregate_type, x.aggregate_key, x.status, coalesce(m.aggregate_sequence, x.head_sequence), m.message_id, m.message_type,
        x.attempts::bigint,
        CASE WHEN x.state <> 'X' AND NOT x.aside THEN x.due_at END, x.lease_owner, x.error_code, x.error_text,
        (SELECT count(*) FROM (SELECT 1 FROM "billing".outbox_message b WHERE b.aggregate_id = x.aggregate_id AND b.aggregate_sequence > m.aggregate_sequence
            AND (b.destinations >> x.destination) & 1 = 1 LIMIT 1000) c), m.created_at, x.failed_at, x.place, x.held
    FROM (SELECT x.* FROM (SELECT l.*, d.name, l.state = 'R' AND l.due_at >= '9999-12-31 00:00:00+00' AS aside,
            CASE WHEN l.state = 'R' THEN CASE WHEN l.due_at >= '9999-12-31 00:00:00+00' THEN l.error_code ELSE coalesce((TABLE tenant) #>> ARRAY[d.name, l.tenant_id], d.hold) END
                WHEN l.state = 'L' AND l.due_at <= statement_timestamp() THEN coalesce((TABLE tenant) #>> ARRAY[d.name, l.tenant_id], d.hold) END AS held,
            l.aggregate_id * 64 + l.destination AS place, CASE WHEN l.state = 'X' THEN 'DeadLettered' WHEN l.state = 'L' AND l.due_at > clock_timestamp() THEN 'Dispatching'
                WHEN l.attempts > 0 THEN 'Failed' ELSE 'Pending' END AS status
            FROM "billing".outbox_lane l JOIN hold d ON d.destination = l.destination) x
        WHERE (p_tenant IS NULL OR x.tenant_id = p_tenant) AND (p_destination IS NULL OR x.name = p_destination)
            AND (p_state IS NULL OR x.status = p_state) AND (p_code IS NULL OR p_code IN (x.error_code, x.held)) AND (p_before IS NULL OR x.failed_at < p_before)
            AND (p_after IS NULL OR x.place > p_after)
        ORDER BY CASE WHEN p_after IS NOT NULL THEN x.place END, x.state = 'X' DESC, x.attempts > 0 DESC, x.failed_at, x.tenant_id, x.aggregate_type, x.aggregate_key, x.name LIMIT p_limit) x
    LEFT JOIN LATERAL (SELECT o.aggregate_sequence, o.message_id, o.message_type, o.created_at FROM "billing".outbox_message o WHERE o.aggregate_id = x.aggregate_id
        AND o.aggregate_sequence >= x.head_sequence AND (o.destinations >> x.destination) & 1 = 1 ORDER BY o.aggregate_sequence LIMIT 1) m ON true
    ORDER BY CASE WHEN p_after IS NOT NULL THEN x.place END, x.state = 'X' DESC, x.attempts > 0 DESC, x.failed_at, x.tenant_id, x.aggregate_type, x.aggregate_key, x.name
$$;
CREATE FUNCTION billing.outbox_lanes_wake(p_destination smallint) RETURNS void
    LANGUAGE sql
    AS $$
    UPDATE "billing".outbox_lane l SET due_at = clock_timestamp()
    WHERE l.destination = p_destination AND l.state = 'R' AND l.due_at > statement_timestamp() AND l.due_at < '9999-12-31 00:00:00+00';
    SELECT "billing".outbox_hint()
$$;
CREATE FUNCTION billing.outbox_last_answered() RETURNS TABLE(destination text, message_id uuid)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
    SELECT d.name, m.message_id FROM "billing".outbox_breaker b JOIN "billing".outbox_destination d ON d.destination = b.destination
    CROSS JOIN LATERAL (SELECT w.aggregate_id, w.aggregate_sequence FROM "billing".outbox_answer w WHERE w.destination = b.destination AND w.error_code = b.error_code
        ORDER BY w.at DESC LIMIT 1) x
    JOIN "billing".outbox_message m ON (m.aggregate_id, m.aggregate_sequence) = (x.aggregate_id, x.aggregate_sequence)
    WHERE b.opened_at IS NOT NULL ORDER BY d.name COLLATE "C"
$$;
CREATE FUNCTION billing.outbox_last_jump() RETURNS bigint
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    AS $$
    SELECT greatest(s.minimum_sequence, (SELECT max(c.next_sequence) FROM "billing".outbox_identity_change c)) FROM "billing".outbox_state s
$$;
CREATE FUNCTION billing.outbox_last_purged(p_destination smallint, p_aggregate bigint) RETURNS bigint
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
    RETURN (SELECT g.last_sequence FROM "billing".outbox_purged g WHERE g.aggregate_id = p_aggregate AND g.destination = p_destination);
END
$$;
CREATE FUNCTION billing.outbox_lease_expired(p_destination smallint, p_aggregate bigint, p_head bigint, p_at timestamp with time zone, p_worker text, p_attempts integer) RETURNS integer
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM "billing".outbox_attempt_add(p_destination, p_aggregate, p_head, p_at, p_worker, 'LEASE_EXPIRED', NULL);
    RETURN p_attempts + 1;
END
$$;
CREATE FUNCTION billing.outbox_losses() RETURNS TABLE(destination text, messages bigint, purged_aggregates bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT d.name, count(*) FILTER (WHERE p.aggregate_id IS NULL), count(DISTINCT p.aggregate_id)
    FROM "billing".outbox_lost x JOIN "billing".outbox_destination d ON d.destination = x.destination
    LEFT JOIN "billing".outbox_purged p ON p.aggregate_id = x.aggregate_id AND p.destination = x.destination AND p.last_sequence >= x.aggregate_sequence
    GROUP BY d.name ORDER BY d.name COLLATE "C"
$$;
CREATE FUNCTION billing.outbox_lost_set(p_destination text, p_answers jsonb, p_user text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
    d smallint := "billing".outbox_destination_number(p_destination);
    a record;
BEGIN
    FOR a IN SELECT (e ->> 0)::bigint AS id, (e ->> 1)::bigint AS sequence, e ->> 2 = '1' AS lost FROM jsonb_array_elements(p_answers) e LOOP
        IF a.lost THEN
            INSERT INTO "billing".outbox_lost VALUES (d, a.id, a.sequence) ON CONFLICT DO NOTHING;
            PERFORM "billing".outbox_receipt_add(m.message_id, p_destination, 'Unknown', NULL, NULL, NULL, 'query', p_user, 'lost by the destination')
            FROM "billing".outbox_message m WHERE m.aggregate_id = a.id AND m.aggregate_sequence = a.sequence;
        ELSE
            DELETE FROM "billing".outbox_lost x WHERE x.destination = d AND x.aggregate_id = a.id AND x.aggregate_sequence <= a.sequence
                AND (x.aggregate_sequence = a.sequence OR a.sequence = (SELECT "billing".outbox_last_purged(d, a.id)));
        END IF;
    END LOOP;
END
$$;
CREATE FUNCTION billing.outbox_message_boundary(p_low uuid, p_high uuid, p_offset bigint) RETURNS uuid
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    AS $$
    SELECT m.message_id FROM "billing".outbox_message m WHERE m.message_id BETWEEN p_low AND p_high ORDER BY m.message_id DESC OFFSET p_offset LIMIT 1
$$;
CREATE FUNCTION billing.outbox_message_check(tenant_id text, aggregate_type text, aggregate_key text, message_type text, version text, payload text, origin text, correlation_id uuid, company_id text, traceparent text, occurred_at timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    AS $_$
DECLARE
    fault text := CASE
        WHEN coalesce(char_length(tenant_id), 0) NOT BETWEEN 1 AND 255 THEN 'tenant_id must have 1 to 255 characters'
        WHEN coalesce(char_length(aggregate_type), 0) NOT BETWEEN 1 AND 255 THEN 'aggregate_type must have 1 to 255 characters'
        WHEN coalesce(char_length(aggregate_key), 0) NOT BETWEEN 1 AND 255 THEN 'aggregate_key must have 1 to 255 characters'
        WHEN octet_length(tenant_id || aggregate_type || aggregate_key) > 2400
            THEN 'tenant_id, aggregate_type and aggregate_key must have at most 2400 bytes together' -- an entry of an index has at most 2704
        WHEN coalesce(char_length(message_type), 0) NOT BETWEEN 1 AND 255 THEN 'message_type must have 1 to 255 characters'
        WHEN coalesce(char_length(version), 0) NOT BETWEEN 1 AND 20 OR version COLLATE "C"
                !~ '^(0|[1-9][0-9]*)([.](0|[1-9][0-9]*)){2}(-[0-9A-Za-z-]+([.][0-9A-Za-z-]+)*)?([+][0-9A-Za-z-]+([.][0-9A-Za-z-]+)*)?$'
            THEN 'version must be a semantic version of at most 20 characters, as 1.0.0'
        WHEN coalesce(char_length(origin), 0) NOT BETWEEN 1 AND 100 THEN 'origin must have 1 to 100 characters'
        WHEN correlation_id IS NULL THEN 'correlation_id is needed'
        WHEN char_length(company_id) NOT BETWEEN 1 AND 255 THEN 'company_id must have 1 to 255 characters or be NULL'
        WHEN traceparent COLLATE "C" !~ '^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$' THEN 'traceparent must be as W3C Trace Context says'
        WHEN occurred_at NOT BETWEEN '0001-01-01 00:00:00+00' AND '9999-12-31 23:59:59.999999+00' THEN 'occurred_at must be in the years 1 to 9999'
        ELSE "billing".outbox_payload_fault(payload)
    END;
BEGIN
    IF fault IS NOT NULL THEN RAISE EXCEPTION '%', fault USING ERRCODE = 'TL001'; END IF;
END
$_$;
CREATE FUNCTION billing.outbox_message_get(p_message uuid) RETURNS TABLE(tenant_id text, company_id text, aggregate_type text, aggregate_key text, aggregate_sequence bigint, message_type text, version text, origin text, correlation_id uuid, causation_id uuid, traceparent text, occurred_at timestamp with time zone, created_at timestamp with time zone, payload_bytes bigint, payload_sha256 text, revision bigint, destination text, status text, attempts bigint, next_attempt_at timestamp with time zone, lease_until timestamp with time zone, dispatched_at timestamp with time zone, dispatched_revision bigint, received_at timestamp with time zone, applied_at timestamp with time zone, said text, said_at timestamp with time zone, held text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT m.tenant_id, m.company_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_type, m.version, m.origin,
        m.correlation_id, m.causation_id, m.traceparent, m.occurred_at, m.created_at, octet_length(coalesce(c.payload, m.payload))::bigint,
        encode(sha256(convert_to(coalesce(c.payload, m.payload), 'UTF8')), 'hex'), coalesce(c.revision, 1),
        v.destination, v.status, v.attempts, CASE WHEN v.next_attempt_at < '9999-12-31 00:00:00+00' THEN v.next_attempt_at END, v.lease_until, a.delivered_at,
        CASE WHEN a.delivered_at IS NOT NULL THEN coalesce((SELECT max(r.revision) FROM "billing".outbox_revision r
            WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence AND r.at <= a.delivered_at), 1) END,
        (SELECT min(f.stated_at) FROM "billing".outbox_receipt f WHERE f.message_id = m.message_id AND f.aggregate_id = m.aggregate_id
            AND f.aggregate_sequence = m.aggregate_sequence AND f.destination = d.destination AND f.fact = 'Received'),
        (SELECT min(f.stated_at) FROM "billing".outbox_receipt f WHERE f.message_id = m.message_id AND f.aggregate_id = m.aggregate_id
            AND f.aggregate_sequence = m.aggregate_sequence AND f.destination = d.destination AND f.fact = 'Applied'),
        s.fact, s.recorded_at,
        CASE WHEN v.next_attempt_at >= '9999-12-31 00:00:00+00' THEN 'PATH_HELD'
            WHEN v.next_attempt_at IS NOT NULL OR v.lease_until <= statement_timestamp()
                THEN coalesce("billing".outbox_tenant_holds(d.name) ->> m.tenant_id, "billing".outbox_hold(d.name)) END
    FROM "billing".outbox_message m
    JOIN "billing".producer_outbox v ON v.message_id = m.message_id
    JOIN "billing".outbox_destination d ON d.name = v.destination
    LEFT JOIN LATERAL (SELECT r.payload, r.revision FROM "billing".outbox_revision r
        WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence
        ORDER BY r.revision DESC LIMIT 1) c ON true
    LEFT JOIN LATERAL (SELECT x.delivered_at FROM "billing".outbox_delivery x WHERE x.aggregate_id = m.aggregate_id AND x.destination = d.destination
        AND m.aggregate_sequence BETWEEN x.sequence_from AND x.sequence_to ORDER BY x.sequence_from DESC LIMIT 1) a ON true
    LEFT JOIN LATERAL (SELECT f.fact, f.recorded_at FROM "billing".outbox_receipt f
        WHERE f.message_id = m.message_id AND f.aggregate_id = m.aggregate_id AND f.aggregate_sequence = m.aggregate_sequence
        AND f.destination = d.destination ORDER BY f.id DESC LIMIT 1) s ON true
    WHERE m.message_id = p_message ORDER BY v.destination
$$;
CREATE FUNCTION billing.outbox_message_id() RETURNS uuid
    LANGUAGE sql
    AS $$
    SELECT pg_catalog.encode(pg_catalog.set_bit(pg_catalog.set_bit(pg_catalog.overlay(pg_catalog.uuid_send(pg_catalog.gen_random_uuid()),
        pg_catalog.substring(pg_catalog.int8send((pg_catalog.date_part('epoch', pg_catalog.clock_timestamp()) OPERATOR(pg_catalog.*) 1000)::pg_catalog.int8), 3),
        1, 6), 52, 1), 53, 1), 'hex')::pg_catalog.uuid
$$;
CREATE FUNCTION billing.outbox_message_search(p_low uuid, p_high uuid, p_limit bigint, p_tenant text, p_type text, p_key text, p_message_type text, p_correlation uuid, p_destination text, p_status text, p_from bigint, p_to bigint, p_ids jsonb, p_aggregate bigint, p_after bigint) RETURNS TABLE(message_id uuid, tenant_id text, aggregate_type text, aggregate_key text, aggregate_sequence bigint, message_type text, correlation_id uuid, created_at timestamp with time zone, deliveries text)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_custom_plan'
    AS $$
DECLARE
    bit_number smallint := (SELECT d.destination FROM "billing".outbox_destination d WHERE d.name = p_destination);
    ids uuid[] := CASE WHEN p_ids IS NOT NULL THEN ARRAY(SELECT jsonb_array_elements_text(p_ids)::uuid) END;
    earliest timestamptz := timestamptz 'epoch' + (p_from || ' microseconds')::interval;
    latest timestamptz := timestamptz 'epoch' + (p_to || ' microseconds')::interval;
BEGIN
    -- Planned with its values, so that the conditions and sort keys that do not apply fold away. OFFSET 0 keeps the status a lookup for each row.
    RETURN QUERY SELECT m.message_id, m.tenant_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_type, m.correlation_id, m.created_at,
        (SELECT string_agg(v.destination || ' ' || v.status, ',' ORDER BY v.destination COLLATE "C") FROM "billing".producer_outbox v WHERE v.message_id = m.message_id)
    FROM "billing".outbox_message m
    WHERE m.message_id BETWEEN p_low AND p_high AND (ids IS NULL OR m.message_id = ANY (ids))
        AND (p_aggregate IS NULL OR (m.aggregate_id = p_aggregate AND m.aggregate_sequence > p_after))
        AND (p_tenant IS NULL OR m.tenant_id = p_tenant COLLATE "C") AND (p_type IS NULL OR m.aggregate_type = p_type COLLATE "C")
        AND (p_key IS NULL OR m.aggregate_key = p_key COLLATE "C") AND (p_message_type IS NULL OR m.message_type = p_message_type)
        AND (p_correlation IS NULL OR m.correlation_id = p_correlation)
        AND (p_destination IS NULL OR p_status = 'Discarded' OR (m.destinations >> bit_number) & 1 = 1)
        AND (earliest IS NULL OR m.created_at >= earliest) AND (latest IS NULL OR m.created_at <= latest)
        AND (p_status IS NULL OR EXISTS (SELECT 1 FROM "billing".producer_outbox v WHERE v.message_id = m.message_id AND v.status = p_status
            AND (p_destination IS NULL OR v.destination = p_destination) OFFSET 0))
    ORDER BY CASE WHEN p_aggregate IS NOT NULL THEN m.aggregate_sequence END, CASE WHEN p_aggregate IS NULL THEN m.message_id END DESC LIMIT p_limit;
END
$$;
CREATE FUNCTION billing.outbox_messages(p_low uuid, p_high uuid, p_limit bigint, p_tenant text, p_type text, p_key text, p_message_type text, p_correlation uuid, p_destination text, p_aggregate bigint, p_after bigint) RETURNS TABLE(message_id uuid, tenant_id text, aggregate_type text, aggregate_key text, aggregate_sequence bigint, message_type text, correlation_id uuid, created_at timestamp with time zone)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_custom_plan'
    AS $$
DECLARE
    bit_number smallint := (SELECT d.destination FROM "billing".outbox_destination d WHERE d.name = p_destination);
BEGIN
    -- Planned with its values, so that the conditions and sort keys that do not apply fold away.
    RETURN QUERY SELECT m.message_id, m.tenant_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_type, m.correlation_id, m.created_at
    FROM "billing".outbox_message m
    WHERE m.message_id BETWEEN p_low AND p_high AND (p_aggregate IS NULL OR (m.aggregate_id = p_aggregate AND m.aggregate_sequence > p_after))
        AND (p_tenant IS NULL OR m.tenant_id = p_tenant COLLATE "C") AND (p_type IS NULL OR m.aggregate_type = p_type COLLATE "C")
        AND (p_key IS NULL OR m.aggregate_key = p_key COLLATE "C") AND (p_message_type IS NULL OR m.message_type = p_message_type)
        AND (p_correlation IS NULL OR m.correlation_id = p_correlation) AND (p_destination IS NULL OR (m.destinations >> bit_number) & 1 = 1)
    ORDER BY CASE WHEN p_aggregate IS NOT NULL THEN m.aggregate_sequence END, CASE WHEN p_aggregate IS NULL THEN m.message_id END DESC LIMIT p_limit;
END
$$;
CREATE FUNCTION billing.outbox_messages_in_state(p_status text, p_limit bigint) RETURNS SETOF uuid
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
    SELECT o.message_id FROM "billing".outbox_operation o WHERE p_status = 'Discarded' AND o.action = 'trilha.outbox-message.discarded'
    UNION ALL
    SELECT m.message_id FROM "billing".outbox_lane l CROSS JOIN LATERAL (SELECT w.message_id FROM "billing".outbox_message w
        WHERE w.aggregate_id = l.aggregate_id AND w.aggregate_sequence >= l.head_sequence ORDER BY w.aggregate_sequence
        LIMIT CASE WHEN p_status = 'Pending' THEN p_limit ELSE 1 END) m
    WHERE CASE p_status WHEN 'Discarded' THEN false WHEN 'DeadLettered' THEN l.state = 'X' WHEN 'Dispatching' THEN l.state = 'L'
        WHEN 'Failed' THEN l.state <> 'X' AND l.attempts > 0 ELSE true END
    LIMIT p_limit
$$;
CREATE FUNCTION billing.outbox_never_purged(p_older_ms bigint) RETURNS boolean
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    AS $$
    SELECT NOT EXISTS (SELECT 1 FROM "billing".outbox_purge_schedule s WHERE s.id = 1)
        AND NOT EXISTS (SELECT 1 FROM "billing".outbox_upkeep u
            WHERE u.action IN ('trilha.outbox-message.purged', 'trilha.inbox-message.purged') AND u.older_than IS NOT NULL)
        AND coalesce(least((SELECT min(y.delivered_at) FROM "billing".outbox_delivery y), (SELECT min(i.accepted_at) FROM "billing".inbox_message i))
            < now() - p_older_ms * interval '1 ms', false)
$$;
CREATE FUNCTION billing.outbox_newest_write() RETURNS timestamp with time zone
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT greatest((SELECT max(a.last_created_at) FROM (SELECT g.last_created_at FROM "billing".outbox_aggregate g LIMIT 100000) a),
        (SELECT max(m.created_at) FROM (SELECT o.created_at FROM "billing".outbox_message o WHERE o.message_id < (SELECT "billing".outbox_message_id())
            ORDER BY o.message_id DESC LIMIT 100) m))
$$;
CREATE FUNCTION billing.outbox_numbering(p_aggregates bigint[]) RETURNS bigint
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
BEGIN
    -- The table is nearly always empty, and its size is known without reading a page.
    IF pg_relation_size('"billing".outbox_renumbered', 'main') = 0 THEN RETURN (SELECT s.outbox_id FROM "billing".outbox_state s); END IF;
    RETURN (SELECT CASE WHEN EXISTS (SELECT FROM "billing".outbox_renumbered r WHERE r.aggregate_id = ANY (p_aggregates)) THEN -s.outbox_id ELSE s.outbox_id END
        FROM "billing".outbox_state s);
END
$$;
CREATE FUNCTION billing.outbox_only_refused(p_destination text) RETURNS SETOF uuid
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
    SELECT m.message_id FROM "billing".outbox_lane l JOIN "billing".outbox_message m ON m.aggregate_id = l.aggregate_id AND m.aggregate_sequence = l.head_sequence
    WHERE l.destination = (SELECT "billing".outbox_destination_number(p_destination)) AND l.state = 'X'
        AND (SELECT bool_and(coalesce(a.error_code IN ('WEBHOOK_REFUSED', 'WEBHOOK_CREDENTIALS', 'WEBHOOK_FORBIDDEN', 'WEBHOOK_GONE', 'WEBHOOK_NOT_FOUND',
            'WEBHOOK_ADDRESS', 'COMMAND_REFUSED', 'KAFKA_MESSAGE_TOO_LARGE', 'KAFKA_RECORD_REFUSED', 'PAYLOAD_INVALID', 'PAYLOAD_NOT_OBJECT',
            'PAYLOAD_TOO_LARGE', 'EVENT_TYPE_NOT_FOUND', 'EVENT_TYPE_DEPRECATED', 'EVENT_TYPE_WITHOUT_SCHEMA', 'SERVICE_FORBIDDEN', 'SERVICE_UNPROVEN',
            'MAPPING_INVALID', 'MESSAGE_MALFORMED') OR (a.error_code = 'WEBHOOK_STATUS' AND a.error_text LIKE 'the receiver answered 4%'), false))
            AND count(*) = max(a.attempt) AND count(*) >= l.attempts
            FROM "billing".outbox_attempt a WHERE (a.aggregate_id, a.aggregate_sequence, a.destination) = (m.aggregate_id, m.aggregate_sequence, l.destination))
        AND NOT EXISTS (SELECT 1 FROM "billing".outbox_operation o WHERE o.aggregate_id = m.aggregate_id AND o.action = 'trilha.outbox-message.resent')
$$;
CREATE FUNCTION billing.outbox_operate(p_message uuid, p_destination text, p_discard boolean, p_user text, p_reason text, p_reconciliation text, p_override boolean) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    m "billing".outbox_message%ROWTYPE;
    l record;
    d smallint;
    said text := nullif(p_reconciliation, '');
BEGIN
    SELECT * INTO m FROM "billing".outbox_message o WHERE o.message_id = p_message;
    IF NOT FOUND THEN RAISE EXCEPTION 'this outbox has no message with this id' USING ERRCODE = 'TL006'; END IF;
    d := "billing".outbox_destination_number(p_destination);
    SELECT o.ctid AS row_at, o.* INTO l FROM "billing".outbox_lane o
    WHERE o.destination = d AND o.tenant_id = m.tenant_id AND o.aggregate_id = m.aggregate_id AND o.state = 'X' FOR UPDATE;
    IF NOT FOUND THEN
        SELECT o.ctid AS row_at, o.* INTO l FROM "billing".outbox_lane o
        WHERE o.destination = d AND o.tenant_id = m.tenant_id AND o.aggregate_id = m.aggregate_id AND o.state <> 'X'
            AND (p_discard OR (o.state = 'R' AND (o.failed_at IS NOT NULL OR o.attempts > 0) AND o.due_at < '9999-12-31 00:00:00+00')) FOR UPDATE;
    END IF;
    IF m.aggregate_sequence IS DISTINCT FROM (SELECT o.aggregate_sequence FROM "billing".outbox_message o WHERE o.aggregate_id = m.aggregate_id
            AND o.aggregate_sequence >= l.head_sequence AND (o.destinations >> d) & 1 = 1 ORDER BY o.aggregate_sequence LIMIT 1) THEN
        RAISE EXCEPTION '%', CASE WHEN p_discard THEN 'the message is not the head of its lane: `trilha outbox lanes` lists the heads, which can be discarded'
            ELSE 'only a dead or failed head of a lane can be retried, and not while a worker is sending it' END USING ERRCODE = 'TL005';
    END IF;
    IF l.state = 'L' AND l.due_at > clock_timestamp() THEN
        RAISE EXCEPTION 'a worker is sending the message: discard it when the attempt is over' USING ERRCODE = 'TL009';
    END IF;
    IF p_discard AND said IS NULL THEN
        SELECT f.fact || coalesce(': ' || f.note, '') INTO said FROM "billing".outbox_receipt f
        WHERE f.message_id = p_message AND f.aggregate_id = m.aggregate_id AND f.aggregate_sequence = m.aggregate_sequence
            AND f.destination = d AND f.recorded_at >= coalesce(l.failed_at, '-infinity') ORDER BY f.id DESC LIMIT 1;
        IF said IS NULL AND l.state = 'R' AND l.lease_token = 0 THEN said := 'no worker has claimed the message'; END IF;
        IF said IS NULL AND p_override THEN said := 'the destination was not asked (override)'; END IF;
        IF said IS NULL THEN
            RAISE EXCEPTION 'nothing says what the destination knows of this message since it failed: reconcile it, state it, or override'
                USING ERRCODE = 'TL008';
        END IF;
    END IF;
    IF l.state = 'R' AND NOT p_discard THEN
        UPDATE "billing".outbox_lane o SET due_at = least(o.due_at, clock_timestamp()) WHERE o.ctid = l.row_at;
    ELSE
        UPDATE "billing".outbox_lane o SET state = 'R', attempts = 0, due_at = clock_timestamp(), lease_owner = NULL, error_code = NULL, error_text = NULL,
            failed_at = NULL, head_sequence = m.aggregate_sequence + p_discard::int
        WHERE o.ctid = l.row_at;
    END IF;
    INSERT INTO "billing".outbox_operation (action, destination, aggregate_id, aggregate_sequence, message_id, user_name, reason, reconciliation)
    VALUES (CASE WHEN p_discard THEN 'trilha.outbox-message.discarded' ELSE 'trilha.outbox-message.retried' END, d, m.aggregate_id,
        m.aggregate_sequence, p_message, p_user, p_reason, said);
    IF p_discard THEN PERFORM "billing".outbox_lane_park(d, m.tenant_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence + 1); END IF;
    PERFORM "billing".outbox_hint();
END
$$;
CREATE FUNCTION billing.outbox_outages() RETURNS TABLE(destination text, holds_all boolean, only_tenant text, probe_at timestamp with time zone, retry_at timestamp with time zone)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
    SELECT d.name, b.probe_at IS NOT NULL OR NOT EXISTS (SELECT FROM "billing".outbox_tenant_breaker o WHERE o.destination = b.destination AND o.state <> 'passing'),
        CASE WHEN b.probe_at IS NULL AND t.tenants = 1 AND (SELECT min(a.tenant_id) <> max(a.tenant_id) FROM "billing".outbox_aggregate a) THEN t.tenant END, t.probe_at, t.retry_at
    FROM "billing".outbox_breaker b JOIN "billing".outbox_destination d ON d.destination = b.destination
    CROSS JOIN LATERAL (SELECT count(*) AS tenants, min(f.tenant_id) AS tenant, min(f.probe_at) AS probe_at,
            CASE WHEN bool_and((f.retry_at > statement_timestamp()) IS TRUE) THEN min(f.retry_at) END AS retry_at
        FROM "billing".outbox_failing_tenants() f WHERE f.destination = b.destination) t
    WHERE b.opened_at IS NOT NULL
$$;
CREATE FUNCTION billing.outbox_pass_erased(p_destination smallint, p_aggregate bigint, p_head bigint) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    m record;
    lane_at tid;
BEGIN
    SELECT o.tenant_id, o.aggregate_type, o.aggregate_key INTO m
    FROM "billing".outbox_message o JOIN "billing".outbox_revision r USING (aggregate_id, aggregate_sequence) JOIN "billing".outbox_destination d ON d.destination = p_destination
    WHERE o.aggregate_id = p_aggregate AND o.aggregate_sequence = p_head AND o.payload = '{"trilha_apagado":{}}' AND d.name = ANY (string_to_array(r.accepted, ', '))
        AND NOT EXISTS (SELECT FROM "billing".outbox_receipt f
            WHERE f.message_id = o.message_id AND f.destination = p_destination AND f.fact = 'Unknown' AND f.recorded_at > r.at);
    IF NOT FOUND THEN RETURN false; END IF;
    -- Dead lanes and the others are in different partial indexes.
    lane_at := coalesce(
        (SELECT l.ctid FROM "billing".outbox_lane l WHERE l.destination = p_destination AND l.tenant_id = m.tenant_id AND l.aggregate_id = p_aggregate AND l.state = 'X'),
        (SELECT l.ctid FROM "billing".outbox_lane l WHERE l.destination = p_destination AND l.tenant_id = m.tenant_id AND l.aggregate_id = p_aggregate AND l.state <> 'X'));
    UPDATE "billing".outbox_lane l SET state = 'R', head_sequence = p_head + 1, attempts = 0, due_at = clock_timestamp(), error_code = NULL, error_text = NULL, failed_at = NULL
    WHERE l.ctid = lane_at AND l.head_sequence = p_head AND l.state <> 'L';
    IF NOT FOUND THEN RETURN false; END IF;
    INSERT INTO "billing".outbox_delivery (aggregate_id, destination, sequence_from, sequence_to, delivered_at)
    VALUES (p_aggregate, p_destination, p_head, p_head, clock_timestamp()) ON CONFLICT DO NOTHING;
    PERFORM "billing".outbox_lane_park(p_destination, m.tenant_id, m.aggregate_type, m.aggregate_key, p_head + 1);
    UPDATE "billing".outbox_breaker b SET version = b.version + 1, probe_at = clock_timestamp() WHERE b.destination = p_destination AND b.probe_at > clock_timestamp();
    RETURN true;
END
$$;
CREATE FUNCTION billing.outbox_path_hold(p_pattern text, p_holder text, p_user text, p_reason text) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    other text;
BEGIN
    INSERT INTO "billing".outbox_path (type_pattern, holder, user_name, reason) VALUES (p_pattern, p_holder, p_user, p_reason) ON CONFLICT DO NOTHING;
    IF FOUND THEN
        INSERT INTO "billing".outbox_upkeep (action, subject, user_name, reason)
        VALUES ('trilha.outbox-path.held', p_pattern || ' by ' || p_holder, p_user, p_reason);
        RETURN true;
    END IF;
    SELECT h.holder INTO other FROM "billing".outbox_path h WHERE h.type_pattern = p_pattern;
    IF other IS DISTINCT FROM p_holder THEN
        RAISE EXCEPTION '% holds these types: take them over from it first', other USING ERRCODE = 'TL016';
    END IF;
    RETURN false;
END
$$;
CREATE FUNCTION billing.outbox_path_holder(p_type text) RETURNS text
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
    RETURN (SELECT h.holder FROM "billing".outbox_path h
        WHERE h.type_pattern = p_type OR (right(h.type_pattern, 1) = '*' AND starts_with(p_type, left(h.type_pattern, -1))) LIMIT 1);
END
$$;
CREATE FUNCTION billing.outbox_path_take(p_pattern text, p_override boolean, p_user text, p_reason text) RETURNS bigint
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    taken text;
    woken bigint;
    i record;
BEGIN
    PERFORM 1 FROM "billing".outbox_import o ORDER BY o.name FOR UPDATE; -- before the path, as a batch takes them
    DELETE FROM "billing".outbox_path h WHERE h.type_pattern = p_pattern RETURNING h.holder INTO taken;
    IF taken IS NULL THEN RAISE EXCEPTION 'nobody holds this path: `trilha outbox paths` lists those that are held' USING ERRCODE = 'TL021'; END IF;
    FOR i IN SELECT o.name, o.finished_at FROM "billing".outbox_import o WHERE o.holder = taken AND NOT p_override LOOP
        IF i.finished_at IS NULL THEN
            RAISE EXCEPTION 'the import % is not finished: go on with it, or override', i.name USING ERRCODE = 'TL020';
        END IF;
        PERFORM "billing".outbox_import_still(i.name);
    END LOOP;
    UPDATE "billing".outbox_import o SET closed = true WHERE o.holder = taken AND o.finished_at IS NOT NULL
        AND NOT EXISTS (SELECT 1 FROM "billing".outbox_path h WHERE h.holder = taken);
    UPDATE "billing".outbox_lane l SET due_at = clock_timestamp(), error_code = NULL, error_text = NULL WHERE l.state = 'R' AND l.error_code = 'PATH_HELD';
    GET DIAGNOSTICS woken = ROW_COUNT;
    PERFORM "billing".outbox_hint();
    INSERT INTO "billing".outbox_upkeep (action, subject, row_count, user_name, reason)
    VALUES ('trilha.outbox-path.taken', p_pattern || ' from ' || taken || CASE WHEN p_override THEN ' (override)' ELSE '' END, woken, p_user, p_reason);
    RETURN woken;
END
$$;
CREATE FUNCTION billing.outbox_paths() RETURNS TABLE(type_pattern text, holder text, held_at timestamp with time zone, user_name text, reason text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT h.type_pattern, h.holder, h.held_at, h.user_name, h.reason FROM "billing".outbox_path h ORDER BY h.type_pattern
$$;
CREATE FUNCTION billing.outbox_payload_fault(payload text) RETURNS text
    LANGUAGE plpgsql IMMUTABLE
    AS $$
BEGIN
    IF payload IS NULL THEN RETURN 'payload is needed'; END IF;
    IF pg_catalog.octet_length(payload) > 1048576 THEN RETURN 'payload must have at most 1048576 bytes'; END IF;
    RETURN CASE WHEN pg_catalog.json_typeof(payload::pg_catalog.json) <> 'object' THEN 'payload must be a JSON object' END;
EXCEPTION
    WHEN data_exception THEN RETURN 'payload must be a JSON object';
    WHEN statement_too_complex THEN RETURN 'payload nests too deeply';
END
$$;
CREATE FUNCTION billing.outbox_plan_aggregates(p_older_ms bigint, p_major bigint, p_batch bigint) RETURNS billing.outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    r "billing".outbox_purge_batch := ROW(0, 0, 0, 0, 0, true);
BEGIN
    SELECT count(x.at), "billing".outbox_to_us(min(x.at)), "billing".outbox_to_us(max(x.at)), max(x.aggregate_id), 0, count(*) < p_batch INTO r
    FROM (SELECT a.aggregate_id, CASE WHEN a.last_created_at < older
            AND CASE WHEN a.lane_keys THEN (SELECT true FROM "billing".outbox_lane_key k WHERE k.aggregate_id = a.aggregate_id LIMIT 1) IS NULL ELSE a.awake = 0 END
            AND (SELECT true FROM "billing".outbox_message_settled s WHERE s.aggregate_id = a.aggregate_id AND s.settled_at >= older LIMIT 1) IS NULL
            AND (SELECT true FROM "billing".outbox_purged_last v WHERE v.aggregate_id = a.aggregate_id AND (v.lost OR v.delivered_at >= older) LIMIT 1) IS NULL
            THEN a.last_created_at END AS at
        FROM "billing".outbox_aggregate a WHERE a.aggregate_id > p_major ORDER BY a.aggregate_id LIMIT p_batch OFFSET 0) x;
    RETURN r;
END
$$;
CREATE FUNCTION billing.outbox_probe(p_destination text, p_user text, p_reason text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    d smallint := "billing".outbox_destination_number(p_destination);
    failing boolean;
BEGIN
    UPDATE "billing".outbox_breaker b SET probe_at = CASE WHEN b.probe_at IS NOT NULL THEN clock_timestamp() END, retry_at = NULL, requested = true,
        version = b.version + 1
    WHERE b.destination = d AND b.failing_since IS NOT NULL;
    failing := FOUND;
    UPDATE "billing".outbox_breaker b SET crash_pause_until = NULL WHERE b.destination = d AND b.crash_pause_until > clock_timestamp();
    failing := failing OR FOUND;
    UPDATE "billing".outbox_tenant_breaker b SET probe_at = clock_timestamp(), retry_at = NULL, changed_at = b.changed_at + interval '1 us'
    WHERE b.destination = d AND b.tenant_id = ANY (ARRAY(SELECT o.tenant_id FROM "billing".outbox_tenant_breaker o
        WHERE o.destination = d AND o.state <> 'passing' ORDER BY o.tenant_id FOR UPDATE));
    IF NOT (failing OR FOUND) AND NOT EXISTS (SELECT FROM "billing".outbox_lane l
            WHERE l.destination = d AND l.state = 'R' AND l.due_at > statement_timestamp() AND l.due_at < '9999-12-31 00:00:00+00') THEN
        RETURN false;
    END IF;
    INSERT INTO "billing".outbox_upkeep (action, subject, user_name, reason) VALUES ('trilha.outbox-destination.probed', p_destination, p_user, p_reason);
    PERFORM "billing".outbox_lanes_wake(d);
    RETURN true;
END
$$;
CREATE FUNCTION billing.outbox_public_cause(p_code text, p_text text) RETURNS text
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
    SELECT CASE WHEN coalesce(p_text, '') = '' OR p_code IN (
            'WEBHOOK_ADDRESS', 'WEBHOOK_ANSWER', 'WEBHOOK_CLOSED', 'WEBHOOK_CREDENTIALS', 'WEBHOOK_DESCRIPTORS', 'WEBHOOK_FAILED', 'WEBHOOK_FORBIDDEN',
            'WEBHOOK_GONE', 'WEBHOOK_HELD', 'WEBHOOK_LATE', 'WEBHOOK_NOT_FOUND', 'WEBHOOK_PROXY', 'WEBHOOK_REDIRECT', 'WEBHOOK_REFUSED', 'WEBHOOK_STATUS',
            'WEBHOOK_TLS', 'KAFKA_DENIED', 'KAFKA_MESSAGE_TOO_LARGE', 'KAFKA_PARTITIONS_CHANGED', 'KAFKA_PARTITION_UNAVAILABLE', 'KAFKA_RECORD_INVALID',
            'KAFKA_RECORD_REFUSED', 'KAFKA_SETTINGS_INVALID', 'KAFKA_TIMEOUT', 'KAFKA_TOKEN_UNAVAILABLE', 'KAFKA_TOPIC_MISSING', 'KAFKA_TYPE_UNMAPPED',
            'KAFKA_UNAVAILABLE', 'COMMAND_LATE', 'CREDENTIAL_UNKNOWN', 'HANDLER_TIMED_OUT', 'HANDLERS_STUCK', 'INBOX_CONFLICT', 'INBOX_HELD', 'LEASES_RAN_OUT',
            'MAPPING_INVALID', 'MESSAGE_MALFORMED', 'NO_MEMORY', 'PATH_HELD', 'REACTION_ROLLED_BACK', 'REACTION_TRANSACTION', 'SERVICE_FORBIDDEN',
            'SERVICE_UNPROVEN', 'AGGREGATE_SEQUENCE_REUSED', 'EVENT_CONTENT_DIFFERS', 'EVENT_TYPE_DEPRECATED', 'EVENT_TYPE_NOT_FOUND',
            'EVENT_TYPE_WITHOUT_SCHEMA', 'FIELD_LENGTH', 'NESTED_TOO_DEEP', 'PAYLOAD_INVALID', 'PAYLOAD_NOT_OBJECT', 'PAYLOAD_TOO_LARGE', 'PAYLOAD_UNDECIDED',
            'REDACTION_KEY_MISSING', 'REDACTION_SEAL_UNAVAILABLE', 'REDACTION_SUBJECT_MISSING', 'RESTORE_IN_PROGRESS', 'ROOT_KEY_MISSING', 'SCHEMA_MISSING',
            'SEQUENCE_BEHIND', 'SUBJECT_ERASED', 'VERSION_INVALID', 'STORE_BUSY', 'STORE_CANNOT_OPEN', 'STORE_COMMIT_UNKNOWN', 'STORE_CONNECTIONS',
            'STORE_DENIED', 'STORE_FULL', 'STORE_IO', 'STORE_NOT_INITIALIZED', 'STORE_OUTDATED', 'STORE_READ_ONLY', 'STORE_TIMEOUT', 'STORE_UNAVAILABLE',
            'STORE_UNREACHABLE', 'OUTPUT_FAILED', 'OUTBOX_NOT_INSTALLED', 'STORE_FILE_MISSING', 'STORE_FOLDER_MISSING', 'STORE_NEWER',
            'ASYNC_CLOSED', 'THREAD_FAILED', 'REACTION_BATCH', 'REACTION_RESULT')
        OR (p_code = 'SEND_FAILED' AND p_text LIKE 'the transport gave no reason (%)')
        OR (p_code = 'MAPPING_REFUSED' AND p_text LIKE 'the mapper refused the message (%) and gave no reason')
        OR (p_code IN ('COMMAND_FAILED', 'COMMAND_REFUSED') AND p_text ~ '^(exit status|ended by signal) [0-9]{1,3}$')
        OR (p_code = 'COMMAND_FAILED' AND p_text LIKE 'cannot run %: %') THEN p_text
    ELSE coalesce(CASE WHEN p_code IN ('COMMAND_FAILED', 'COMMAND_REFUSED') THEN substring(p_text FROM '^((?:exit status|ended by signal) [0-9]{1,3})[:;] ') END || '; ', '')
        || 'the error text is hidden: run `trilha outbox show ID --answers --reason TEXT`' END
$_$;
CREATE FUNCTION billing.outbox_purge_aggregates(p_older_ms bigint, p_major bigint, p_minor bigint, p_batch bigint, p_user text, p_reason text) RETURNS billing.outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    after timestamptz := timestamptz 'epoch' + p_major * interval '1 microsecond';
    ids bigint[];
    idle bigint[];
    reached timestamptz;
    marks bigint;
    highest bigint;
    r "billing".outbox_purge_batch := ROW(0, 0, 0, p_major, p_minor, true);
BEGIN
    IF current_setting('transaction_isolation') <> 'read committed' THEN
        RAISE EXCEPTION 'outbox_purge_aggregates needs a READ COMMITTED transaction: a snapshot could hide a message' USING ERRCODE = 'invalid_transaction_state';
    END IF;
    LOCK TABLE "billing".outbox_purged IN SHARE ROW EXCLUSIVE MODE;
    SELECT array_agg(x.id ORDER BY x.at, x.id), max(x.at) INTO ids, reached FROM (
        (SELECT p.delivered_at, p.aggregate_id FROM "billing".outbox_purged p WHERE (p.delivered_at, p.aggregate_id) > (after, p_minor) AND p.delivered_at < older
            ORDER BY 1, 2 LIMIT p_batch)
        UNION ALL (SELECT q.at, q.aggregate_id FROM "billing".outbox_purge_queue q WHERE q.stage = 'aggregate' AND (q.at, q.aggregate_id) > (after, p_minor) AND q.at < older
            ORDER BY 1, 2 LIMIT p_batch)
        ORDER BY 1, 2 LIMIT p_batch) x (at, id);
    IF ids IS NULL THEN RETURN r; END IF;
    r := ROW(0, 0, 0, "billing".outbox_to_us(reached), ids[cardinality(ids)], cardinality(ids) < p_batch);
    idle := ARRAY(SELECT a.aggregate_id FROM "billing".outbox_aggregate a WHERE a.aggregate_id = ANY (ids)
        AND (SELECT true FROM "billing".outbox_message m WHERE m.aggregate_id = a.aggregate_id LIMIT 1) IS NULL FOR UPDATE SKIP LOCKED);
    -- An aggregate that cannot go yet keeps its marks, so that the next purge finds it again. One that has messages will get new ones.
    ids := ARRAY(SELECT u.id FROM unnest(ids) u (id) LEFT JOIN LATERAL (SELECT * FROM "billing".outbox_aggregate g WHERE g.aggregate_id = u.id OFFSET 0) a ON true
        WHERE (SELECT true FROM "billing".outbox_lost x WHERE x.destination = ANY (ARRAY(SELECT d.destination FROM "billing".outbox_destination d)) AND x.aggregate_id = u.id
                LIMIT 1) IS NULL
            AND (a.aggregate_id IS NULL OR (SELECT true FROM "billing".outbox_message m WHERE m.aggregate_id = u.id LIMIT 1) OR (u.id IN (SELECT unnest(idle))
                AND CASE WHEN a.lane_keys THEN (SELECT true FROM "billing".outbox_lane_key k WHERE k.aggregate_id = u.id LIMIT 1) IS NULL ELSE a.awake = 0 END
                AND (SELECT i.closed FROM "billing".outbox_import_aggregate b JOIN "billing".outbox_import i ON i.name = b.name
                    WHERE (b.tenant_id, b.aggregate_type, b.aggregate_key) = (a.tenant_id, a.aggregate_type, a.aggregate_key)) IS NOT FALSE)));
    DELETE FROM "billing".outbox_purged p WHERE p.aggregate_id = ANY (ids) AND p.delivered_at < older
        AND (SELECT v.delivered_at FROM "billing".outbox_purged_last v WHERE v.aggregate_id = p.aggregate_id AND v.destination = p.destination) < older;
    GET DIAGNOSTICS marks = ROW_COUNT;
    DELETE FROM "billing".outbox_purge_queue q WHERE q.stage = 'aggregate' AND q.at BETWEEN after AND reached AND q.aggregate_id = ANY (ids);
    WITH gone AS (
        DELETE FROM "billing".outbox_aggregate a WHERE a.aggregate_id = ANY (ARRAY(SELECT unnest(ids) INTERSECT SELECT unnest(idle))) AND a.last_created_at < older
            AND (SELECT true FROM "billing".outbox_message m WHERE m.aggregate_id = a.aggregate_id LIMIT 1) IS NULL
            AND (SELECT true FROM "billing".outbox_purged p WHERE p.aggregate_id = a.aggregate_id LIMIT 1) IS NULL RETURNING a.*),
    renumbered AS (DELETE FROM "billing".outbox_renumbered n WHERE n.aggregate_id = ANY (ARRAY(SELECT g.aggregate_id FROM gone g))),
    imported AS (DELETE FROM "billing".outbox_import_aggregate b USING gone g
        WHERE (b.tenant_id, b.aggregate_type, b.aggregate_key) = (g.tenant_id, g.aggregate_type, g.aggregate_key))
    SELECT count(*), "billing".outbox_to_us(min(g.last_created_at)), "billing".outbox_to_us(max(g.last_created_at)), max(g.last_sequence)
    INTO r.purged, r.oldest_us, r.newest_us, highest FROM gone g;
    IF r.purged + marks > 0 THEN
        INSERT INTO "billing".outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
        VALUES ('trilha.outbox-aggregate.purged', 'outbox_aggregate', older, r.purged, p_user, p_reason);
    END IF;
    IF highest > coalesce(pg_sequence_last_value('"billing".outbox_highest_purged'), 0) THEN PERFORM setval('"billing".outbox_highest_purged', highest); END IF;
    IF highest >= (SELECT s.first_sequence FROM "billing".outbox_state s) THEN
        UPDATE "billing".outbox_state s SET first_sequence = highest + 1 WHERE s.id = 1;
    END IF;
    RETURN r;
END
$$;
CREATE FUNCTION billing.outbox_purge_claim(p_interval_ms bigint, p_settings text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    IF p_interval_ms < 0 THEN
        DELETE FROM "billing".outbox_purge_schedule s WHERE s.id = 1;
        RETURN false;
    END IF;
    INSERT INTO "billing".outbox_purge_schedule AS s VALUES (1, clock_timestamp(), p_settings) ON CONFLICT (id) DO UPDATE SET at = clock_timestamp(), settings = p_settings
    WHERE s.settings <> p_settings OR s.at NOT BETWEEN clock_timestamp() - p_interval_ms * interval '1 ms' AND clock_timestamp();
    RETURN FOUND;
END
$$;
CREATE FUNCTION billing.outbox_purge_date_marks(p_batch bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    AS $$
BEGIN
    LOCK TABLE "billing".outbox_purged IN SHARE ROW EXCLUSIVE MODE;
    UPDATE "billing".outbox_purged p SET delivered_at = coalesce((SELECT v.delivered_at FROM "billing".outbox_purged_last v
        WHERE v.aggregate_id = p.aggregate_id AND v.destination = p.destination), now())
    WHERE p.ctid = ANY (ARRAY(SELECT o.ctid FROM "billing".outbox_purged o WHERE o.delivered_at IS NULL LIMIT p_batch));
    RETURN FOUND;
END
$$;
CREATE FUNCTION billing.outbox_purge_due_messages(p_older_ms bigint, p_major bigint, p_minor bigint, p_batch bigint, p_user text, p_reason text) RETURNS billing.outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    after timestamptz := timestamptz 'epoch' + p_major * interval '1 microsecond';
    ids bigint[];
    reached timestamptz;
    r "billing".outbox_purge_batch := ROW(0, 0, 0, p_major, p_minor, true);
BEGIN
    LOCK TABLE "billing".outbox_purged IN SHARE ROW EXCLUSIVE MODE;
    SELECT array_agg(x.id ORDER BY x.at, x.id), max(x.at) INTO ids, reached FROM (
        (SELECT y.delivered_at, y.aggregate_id FROM "billing".outbox_delivery y WHERE (y.delivered_at, y.aggregate_id) > (after, p_minor) AND y.delivered_at < older
            ORDER BY 1, 2 LIMIT p_batch)
        UNION ALL (SELECT q.at, q.aggregate_id FROM "billing".outbox_purge_queue q WHERE q.stage = 'message' AND (q.at, q.aggregate_id) > (after, p_minor) AND q.at < older
            ORDER BY 1, 2 LIMIT p_batch)
        ORDER BY 1, 2 LIMIT p_batch) x (at, id);
    IF ids IS NULL THEN RETURN r; END IF;
    WITH prefix AS MATERIALIZED (SELECT * FROM "billing".outbox_purge_prefixes(ids, older, p_batch)),
    gone AS (
        DELETE FROM "billing".outbox_message m USING prefix f WHERE m.aggregate_id = f.aggregate AND m.aggregate_sequence <= f.last
        RETURNING m.aggregate_id, m.aggregate_sequence, m.destinations, m.message_id, m.created_at),
    marked AS (
        INSERT INTO "billing".outbox_purged (aggregate_id, destination, last_sequence)
        SELECT g.aggregate_id, d.destination, max(g.aggregate_sequence) FROM gone g JOIN "billing".outbox_destination d ON (g.destinations >> d.destination) & 1 = 1
        WHERE NOT EXISTS (SELECT FROM "billing".outbox_operation o WHERE o.aggregate_id = g.aggregate_id AND o.aggregate_sequence = g.aggregate_sequence
            AND o.destination = d.destination AND o.action = 'trilha.outbox-message.discarded')
        GROUP BY 1, 2 ON CONFLICT (aggregate_id, destination) DO UPDATE SET last_sequence = excluded.last_sequence),
    emptied AS (UPDATE "billing".outbox_revision v SET payload = NULL WHERE v.message_id = ANY (ARRAY(SELECT g.message_id FROM gone g)) AND v.payload IS NOT NULL)
    SELECT count(*), "billing".outbox_to_us(min(g.created_at)), "billing".outbox_to_us(max(g.created_at)) INTO r.purged, r.oldest_us, r.newest_us FROM gone g;
    DELETE FROM "billing".outbox_delivery y WHERE y.aggregate_id = ANY (ids) AND y.sequence_to < coalesce(
        (SELECT min(m.aggregate_sequence) FROM "billing".outbox_message m WHERE m.aggregate_id = y.aggregate_id), 9223372036854775807);
    DELETE FROM "billing".outbox_purge_queue q WHERE q.stage = 'message' AND q.at BETWEEN after AND reached
        AND (SELECT true FROM "billing".outbox_message m WHERE m.aggregate_id = q.aggregate_id AND m.aggregate_sequence = q.aggregate_sequence) IS NULL;
    IF r.purged > 0 THEN
        INSERT INTO "billing".outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
        VALUES ('trilha.outbox-message.purged', 'outbox_message', older, r.purged, p_user, p_reason);
    END IF;
    r.ended := r.purged < p_batch AND cardinality(ids) < p_batch;
    IF r.purged < p_batch THEN -- otherwise these aggregates may have more
        r.next_major := "billing".outbox_to_us(reached);
        r.next_minor := ids[cardinality(ids)];
    END IF;
    RETURN r;
END
$$;
CREATE FUNCTION billing.outbox_purge_is_due(p_older_ms bigint, p_aggregates boolean) RETURNS boolean
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    AS $$
    SELECT coalesce(least((SELECT min(y.delivered_at) FROM "billing".outbox_delivery y), (SELECT min(q.at) FROM "billing".outbox_purge_queue q WHERE q.stage = 'message'),
        CASE WHEN p_aggregates THEN least((SELECT min(p.delivered_at) FROM "billing".outbox_purged p),
            (SELECT min(q.at) FROM "billing".outbox_purge_queue q WHERE q.stage = 'aggregate'),
            (SELECT timestamptz '-infinity' FROM "billing".outbox_purged p WHERE p.delivered_at IS NULL LIMIT 1)) END) < now() - p_older_ms * interval '1 ms', false)
$$;
CREATE FUNCTION billing.outbox_purge_messages(p_older_ms bigint, p_aggregate bigint, p_sequence bigint, p_batch bigint, p_dry_run boolean, p_user text, p_reason text) RETURNS TABLE(purged bigint, oldest timestamp with time zone, newest timestamp with time zone, next_aggregate bigint, next_sequence bigint, ended boolean)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    seen bigint;
    last_goes boolean;
BEGIN
    IF NOT p_dry_run THEN LOCK TABLE "billing".outbox_purged IN SHARE ROW EXCLUSIVE MODE; END IF;
    WITH page AS MATERIALIZED (
        SELECT m.aggregate_id, m.aggregate_sequence, m.destinations, m.created_at, m.message_id FROM "billing".outbox_message m
        WHERE (m.aggregate_id, m.aggregate_sequence) > (p_aggregate, p_sequence)
        ORDER BY m.aggregate_id, m.aggregate_sequence LIMIT p_batch),
    floors AS MATERIALIZED (
        SELECT l.aggregate_id, min(l.head_sequence) AS head FROM "billing".outbox_lane l
        WHERE l.aggregate_id IN (SELECT p.aggregate_id FROM page p) GROUP BY l.aggregate_id),
    judged AS MATERIALIZED (
        SELECT p.*, bool_and(coalesce(p.aggregate_sequence < f.head, true) AND NOT EXISTS (
                SELECT 1 FROM "billing".outbox_destination d WHERE (p.destinations >> d.destination) & 1 = 1 AND coalesce(
                    (SELECT older FROM "billing".outbox_lost x WHERE x.destination = d.destination AND x.aggregate_id = p.aggregate_id
                        AND x.aggregate_sequence = p.aggregate_sequence),
                    (SELECT o.at FROM "billing".outbox_operation o WHERE o.aggregate_id = p.aggregate_id AND o.aggregate_sequence = p.aggregate_sequence
                        AND o.destination = d.destination AND o.action = 'trilha.outbox-message.discarded'),
                    (SELECT y.delivered_at FROM "billing".outbox_delivery y WHERE y.aggregate_id = p.aggregate_id AND y.destination = d.destination
                        AND y.sequence_from <= p.aggregate_sequence AND y.sequence_to >= p.aggregate_sequence
                        ORDER BY y.sequence_from DESC LIMIT 1),
                    p.created_at) >= older)) OVER (PARTITION BY p.aggregate_id ORDER BY p.aggregate_sequence) AS goes
        FROM page p LEFT JOIN floors f ON f.aggregate_id = p.aggregate_id),
    gone AS (
        DELETE FROM "billing".outbox_message m USING judged j
        WHERE m.aggregate_id = j.aggregate_id AND m.aggregate_sequence = j.aggregate_sequence AND j.goes AND NOT p_dry_run
        RETURNING m.aggregate_id, m.aggregate_sequence, m.destinations, m.message_id),
    marked AS (
        INSERT INTO "billing".outbox_purged (aggregate_id, destination, last_sequence)
        SELECT g.aggregate_id, d.destination, max(g.aggregate_sequence) FROM gone g
        JOIN "billing".outbox_destination d ON (g.destinations >> d.destination) & 1 = 1
        WHERE NOT EXISTS (SELECT 1 FROM "billing".outbox_operation o WHERE o.aggregate_id = g.aggregate_id
            AND o.aggregate_sequence = g.aggregate_sequence AND o.destination = d.destination AND o.action = 'trilha.outbox-message.discarded')
        GROUP BY g.aggregate_id, d.destination
        ON CONFLICT (aggregate_id, destination) DO UPDATE SET last_sequence = excluded.last_sequence),
    emptied AS (
        UPDATE "billing".outbox_revision r SET payload = NULL FROM gone g WHERE r.message_id = g.message_id AND r.payload IS NOT NULL),
    forgotten AS (
        DELETE FROM "billing".outbox_delivery y USING (SELECT g.aggregate_id, max(g.aggregate_sequence) AS last FROM gone g GROUP BY g.aggregate_id) g
        WHERE y.aggregate_id = g.aggregate_id AND y.sequence_to <= g.last)
    SELECT count(*) FILTER (WHERE j.goes), min(j.created_at) FILTER (WHERE j.goes), max(j.created_at) FILTER (WHERE j.goes), count(*),
        (array_agg(j.aggregate_id ORDER BY j.aggregate_id DESC, j.aggregate_sequence DESC))[1],
        (array_agg(j.aggregate_sequence ORDER BY j.aggregate_id DESC, j.aggregate_sequence DESC))[1],
        (array_agg(j.goes ORDER BY j.aggregate_id DESC, j.aggregate_sequence DESC))[1]
    INTO purged, oldest, newest, seen, next_aggregate, next_sequence, last_goes FROM judged j;
    IF NOT last_goes THEN next_sequence := 9223372036854775807; END IF;
    ended := seen < p_batch;
    IF purged > 0 AND NOT p_dry_run THEN
        INSERT INTO "billing".outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
        VALUES ('trilha.outbox-message.purged', 'outbox_message', older, purged, p_user, p_reason);
    END IF;
    RETURN NEXT;
END
$$;
CREATE FUNCTION billing.outbox_purge_prefixes(p_aggregates bigint[], p_older timestamp with time zone, p_limit bigint) RETURNS TABLE(aggregate bigint, last bigint)
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    SET enable_hashjoin TO 'on'
    AS $$
DECLARE
    head bigint;
    m record;
BEGIN
    FOR aggregate, head IN SELECT x.id, min(x.head) FROM (SELECT u.id, 9223372036854775807 AS head FROM unnest(p_aggregates) u (id)
            UNION ALL SELECT l.aggregate_id, l.head_sequence FROM "billing".outbox_lane l WHERE l.aggregate_id IN (SELECT unnest(p_aggregates))) x
        GROUP BY x.id ORDER BY x.id
    LOOP
        last := NULL;
        FOR m IN SELECT s.aggregate_sequence, s.settled_at FROM "billing".outbox_message_settled s WHERE s.aggregate_id = aggregate AND s.aggregate_sequence < head
            ORDER BY s.aggregate_sequence
        LOOP
            EXIT WHEN m.settled_at >= p_older OR p_limit = 0;
            last := m.aggregate_sequence;
            p_limit := p_limit - 1;
        END LOOP;
        IF last IS NOT NULL THEN RETURN NEXT; END IF;
        EXIT WHEN p_limit = 0;
    END LOOP;
END
$$;
CREATE FUNCTION billing.outbox_purge_queue_add() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    INSERT INTO "billing".outbox_purge_queue VALUES ('message', NEW.at, NEW.aggregate_id, NEW.aggregate_sequence),
        ('aggregate', NEW.at, NEW.aggregate_id, NEW.aggregate_sequence) ON CONFLICT DO NOTHING;
    RETURN NULL;
END
$$;
CREATE FUNCTION billing.outbox_purge_queue_all() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    DELETE FROM "billing".outbox_purge_queue;
    INSERT INTO "billing".outbox_purge_queue SELECT 'aggregate', a.last_created_at, a.aggregate_id, 0 FROM "billing".outbox_aggregate a;
    RETURN NULL;
END
$$;
CREATE FUNCTION billing.outbox_purge_receipts(p_older_ms bigint, p_major bigint, p_batch bigint, p_messages_ms bigint, p_user text, p_reason text) RETURNS billing.outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    ids bigint[] := '{}';
    seen bigint := 0;
    f record;
    r "billing".outbox_purge_batch := ROW(0, 0, 0, p_major, 0, true);
BEGIN
    FOR f IN SELECT o.id, o.recorded_at, o.aggregate_id, o.aggregate_sequence FROM "billing".outbox_receipt o WHERE o.id > p_major ORDER BY o.id LIMIT p_batch LOOP
        EXIT WHEN f.recorded_at BETWEEN older AND clock_timestamp();
        seen := seen + 1;
        r.next_major := f.id;
        CONTINUE WHEN f.recorded_at >= older OR EXISTS (SELECT FROM "billing".outbox_message_settled s
            WHERE s.aggregate_id = f.aggregate_id AND s.aggregate_sequence = f.aggregate_sequence
                AND (p_messages_ms IS NULL OR s.settled_at >= clock_timestamp() - p_messages_ms * interval '1 ms'
                    OR s.settled_at = s.created_at)); -- not acknowledged
        ids := ids || f.id;
    END LOOP;
    r.ended := seen < p_batch;
    IF cardinality(ids) = 0 THEN RETURN r; END IF;
    IF p_messages_ms IS NOT NULL THEN
        SELECT count(*), "billing".outbox_to_us(min(o.recorded_at)), "billing".outbox_to_us(max(o.recorded_at)) INTO r.purged, r.oldest_us, r.newest_us
        FROM "billing".outbox_receipt o WHERE o.id = ANY (ids);
        RETURN r;
    END IF;
    PERFORM set_config('trilha.purges_receipts', 'on', true);
    WITH gone AS (DELETE FROM "billing".outbox_receipt o WHERE o.id = ANY (ids) RETURNING o.recorded_at)
    SELECT count(*), "billing".outbox_to_us(min(g.recorded_at)), "billing".outbox_to_us(max(g.recorded_at)) INTO r.purged, r.oldest_us, r.newest_us FROM gone g;
    PERFORM set_config('trilha.purges_receipts', '', true);
    INSERT INTO "billing".outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
    VALUES ('trilha.outbox-receipt.purged', 'outbox_receipt', older, r.purged, p_user, p_reason);
    RETURN r;
END
$$;
CREATE FUNCTION billing.outbox_purged_date() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    UPDATE "billing".outbox_purged p SET delivered_at = g.delivered_at
    FROM (SELECT y.aggregate_id, y.destination, min(y.sequence_from) AS first, max(y.delivered_at) AS delivered_at FROM gone y GROUP BY 1, 2) g
    WHERE p.aggregate_id = g.aggregate_id AND p.destination = g.destination AND g.first <= p.last_sequence;
    RETURN NULL;
END
$$;
CREATE FUNCTION billing.outbox_purged_page(p_destination text, p_since timestamp with time zone, p_low bigint, p_high bigint) RETURNS TABLE(aggregate_id bigint, last_sequence bigint, sent_sequence bigint, tenant_id text, aggregate_type text, aggregate_key text, lost bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
    SELECT p.aggregate_id, p.last_sequence, coalesce("billing".outbox_sent_sequence(p.destination, p.aggregate_id, p.last_sequence), p.last_sequence), a.tenant_id,
        a.aggregate_type, a.aggregate_key, p.lost::int::bigint
    FROM "billing".outbox_purged_last p JOIN "billing".outbox_aggregate a ON a.aggregate_id = p.aggregate_id
    WHERE p.destination = (SELECT "billing".outbox_destination_number(p_destination)) AND p.aggregate_id > p_low AND p.aggregate_id <= p_high
        AND p.delivered_at >= p_since
    ORDER BY 1
$$;
CREATE FUNCTION billing.outbox_quotas() RETURNS TABLE(destination text, quota bigint, tenants bigint, tenant_id text, leases bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $$
    WITH quota AS MATERIALIZED (
        SELECT d.destination AS number, d.name,
            coalesce(min(w.tenant_quota) FILTER (WHERE w.quota_per_thread IS NOT TRUE), CAST(sum(w.tenant_quota * w.threads) AS bigint)) AS quota
        FROM "billing".outbox_worker w CROSS JOIN LATERAL jsonb_each_text(w.holds) h JOIN "billing".outbox_destination d ON d.name = h.key
        WHERE w.expected_by >= statement_timestamp() AND w.drain_at IS NULL AND h.value = '' AND w.tenant_quota IS NOT NULL GROUP BY d.destination, d.name),
    full_hand AS MATERIALIZED (
        SELECT q.number, q.quota, l.tenant_id, count(*) AS leases
        FROM quota q JOIN "billing".outbox_lane l ON l.destination = q.number AND l.state = 'L' AND l.due_at > statement_timestamp()
        GROUP BY q.number, q.quota, l.tenant_id HAVING count(*) >= q.quota),
    at_quota AS MATERIALIZED (
        SELECT f.number, f.tenant_id, f.leases FROM full_hand f WHERE (SELECT l.due_at FROM "billing".outbox_lane l WHERE l.destination = f.number
            AND l.tenant_id = f.tenant_id AND l.state <> 'X' AND l.due_at <= statement_timestamp() ORDER BY l.due_at LIMIT 1) IS NOT NULL),
    told AS (
        SELECT q.name, q.quota, count(a.tenant_id) AS tenants, NULL::text AS tenant_id, coalesce(sum(a.leases), 0)::bigint AS leases
        FROM quota q LEFT JOIN at_quota a ON a.number = q.number GROUP BY q.name, q.quota
        UNION ALL
        (SELECT q.name, q.quota, 1, a.tenant_id, a.leases FROM at_quota a JOIN quota q ON q.number = a.number ORDER BY a.leases DESC, a.tenant_id LIMIT 100))
    SELECT t.name, t.quota, t.tenants, t.tenant_id, t.leases FROM told t ORDER BY t.name, t.tenant_id NULLS FIRST
$$;
CREATE FUNCTION billing.outbox_receipt_add(p_message uuid, p_destination text, p_fact text, p_revision bigint, p_operation text, p_stated_at timestamp with time zone, p_source text, p_user text, p_note text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    d smallint := "billing".outbox_destination_number(p_destination);
    m record;
    last bigint;
BEGIN
    SELECT o.aggregate_id, o.aggregate_sequence INTO m FROM "billing".outbox_message o WHERE o.message_id = p_message AND (o.destinations >> d) & 1 = 1;
    IF NOT FOUND THEN RAISE EXCEPTION 'this outbox has no message with this id for this destination' USING ERRCODE = 'TL006'; END IF;
    SELECT coalesce(max(r.revision), 1) INTO last FROM "billing".outbox_revision r
        WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence;
    IF p_revision NOT BETWEEN 1 AND last THEN RAISE EXCEPTION 'the message has no such revision' USING ERRCODE = 'TL006'; END IF;
    SELECT coalesce(min(f.revision), last) INTO last FROM "billing".outbox_receipt f
    WHERE f.message_id = p_message AND f.aggregate_id = m.aggregate_id AND f.aggregate_sequence = m.aggregate_sequence AND f.destination = d
        AND f.source = 'correction';
    INSERT INTO "billing".outbox_receipt (message_id, aggregate_id, aggregate_sequence, destination, revision, fact, operation_id, stated_at,
        source, user_name, note)
    VALUES (p_message, m.aggregate_id, m.aggregate_sequence, d, coalesce(p_revision, last), p_fact, p_operation, coalesce(p_stated_at,
        clock_timestamp()), p_source, p_user, p_note)
    ON CONFLICT DO NOTHING;
    RETURN FOUND;
END
$$;
CREATE FUNCTION billing.outbox_receipts(p_message uuid) RETURNS TABLE(destination text, fact text, revision bigint, operation_id text, stated_at timestamp with time zone, recorded_at timestamp with time zone, source text, user_name text, note text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT d.name, f.fact, f.revision, f.operation_id, f.stated_at, f.recorded_at, f.source, f.user_name, f.note
    FROM "billing".outbox_receipt f CROSS JOIN "billing".outbox_destination_name(f.destination, f.recorded_at) d (name) WHERE f.message_id = p_message
        AND NOT EXISTS (SELECT 1 FROM "billing".outbox_message m WHERE m.message_id = p_message
            AND (m.aggregate_id, m.aggregate_sequence) <> (f.aggregate_id, f.aggregate_sequence))
    ORDER BY f.id
$$;
CREATE FUNCTION billing.outbox_refuse_change() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    RAISE EXCEPTION '% is insert-only: % refused', TG_TABLE_NAME, TG_OP USING ERRCODE = 'TL001';
END
$$;
CREATE FUNCTION billing.outbox_refuse_message_id() RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    RAISE unique_violation USING CONSTRAINT = 'outbox_message_message_id_key',
        MESSAGE = 'a message with this message_id is in the outbox already (outbox_message_message_id_key)';
END
$$;
CREATE FUNCTION billing.outbox_renew(p_destination smallint, p_tenant text, p_due timestamp with time zone, p_aggregate bigint, p_token bigint, p_lease_ms bigint) RETURNS timestamp with time zone
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
    UPDATE "billing".outbox_lane SET due_at = clock_timestamp() + p_lease_ms * interval '1 ms'
    WHERE destination = p_destination AND tenant_id = p_tenant AND due_at = p_due AND aggregate_id = p_aggregate AND lease_token = p_token
        AND state <> 'X' AND state <> 'R' RETURNING due_at -- not = 'L': see outbox_settle
$$;
CREATE FUNCTION billing.outbox_renumber(p_destination smallint, p_aggregate bigint, p_head bigint) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    restore record;
    head bigint;
    earlier "billing".outbox_renumbered;
    tenant text;
    last bigint;
    given bigint;
BEGIN
    SELECT s.id, s.action, s.next_sequence INTO restore FROM "billing".outbox_restore_step s WHERE s.action IN ('started', 'finished') ORDER BY s.id DESC LIMIT 1;
    IF restore.action IS DISTINCT FROM 'finished' THEN RETURN; END IF;
    SELECT m.aggregate_sequence INTO head FROM "billing".outbox_message m
    WHERE m.aggregate_id = p_aggregate AND m.aggregate_sequence >= p_head AND (m.destinations >> p_destination) & 1 = 1 ORDER BY m.aggregate_sequence LIMIT 1;
    SELECT r.* INTO earlier FROM "billing".outbox_renumbered r WHERE (r.aggregate_id, r.destination, r.aggregate_sequence) = (p_aggregate, p_destination, head);
    IF earlier.step = restore.id THEN
        DELETE FROM "billing".outbox_renumbered r WHERE r.aggregate_id = p_aggregate AND r.destination = p_destination AND r.refused_sequence = head;
        RETURN;
    END IF;
    IF (head < restore.next_sequence) IS NOT TRUE OR EXISTS (SELECT FROM "billing".outbox_receipt r WHERE r.aggregate_id = p_aggregate
            AND r.aggregate_sequence >= head AND r.destination = p_destination AND r.fact IN ('Received', 'Applied')) THEN
        RETURN;
    END IF;
    SELECT a.tenant_id, greatest(a.last_sequence, restore.next_sequence - 1) INTO tenant, last FROM "billing".outbox_aggregate a WHERE a.aggregate_id = p_aggregate
    FOR NO KEY UPDATE;
    INSERT INTO "billing".outbox_renumbered SELECT p_aggregate, p_destination, m.aggregate_sequence, last + row_number() OVER (ORDER BY m.aggregate_sequence), head, restore.id
    FROM "billing".outbox_message m WHERE m.aggregate_id = p_aggregate AND m.aggregate_sequence >= head AND (m.destinations >> p_destination) & 1 = 1
    ON CONFLICT (aggregate_id, destination, aggregate_sequence) DO UPDATE SET sent_sequence = excluded.sent_sequence, refused_sequence = head, step = restore.id;
    GET DIAGNOSTICS given = ROW_COUNT;
    UPDATE "billing".outbox_aggregate a SET last_sequence = last + given WHERE a.aggregate_id = p_aggregate;
    UPDATE "billing".outbox_lane l SET state = 'R', attempts = 0, due_at = clock_timestamp(), error_code = NULL, error_text = NULL, failed_at = NULL
    WHERE l.destination = p_destination AND l.tenant_id = tenant AND l.aggregate_id = p_aggregate AND l.state = 'X';
END
$$;
CREATE FUNCTION billing.outbox_renumber_attempted() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    IF "billing".outbox_is_conflict(NEW.error_code, NEW.error_text) IS NOT TRUE THEN RETURN NULL; END IF;
    IF NOT "billing".outbox_pass_erased(NEW.destination, NEW.aggregate_id, NEW.aggregate_sequence) THEN
        PERFORM "billing".outbox_renumber(NEW.destination, NEW.aggregate_id, NEW.aggregate_sequence);
    END IF;
    RETURN NULL;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    RETURN NULL;
END
$$;
CREATE FUNCTION billing.outbox_renumber_refused() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    PERFORM "billing".outbox_renumber(x.destination, x.aggregate_id, x.head_sequence) FROM (SELECT l.* FROM "billing".outbox_lane l
        WHERE l.error_code IS NOT NULL AND "billing".outbox_is_conflict(l.error_code, l.error_text) ORDER BY l.tenant_id, l.aggregate_type, l.aggregate_key) x;
    UPDATE "billing".outbox_lane l SET attempts = 0, due_at = clock_timestamp()
    WHERE l.state = 'R' AND (l.aggregate_id, l.destination) IN (SELECT r.aggregate_id, r.destination FROM "billing".outbox_renumbered r WHERE r.step = NEW.id);
    UPDATE "billing".outbox_breaker b SET version = b.version + 1, probe_at = clock_timestamp()
    WHERE b.probe_at IS NOT NULL AND b.destination IN (SELECT r.destination FROM "billing".outbox_renumbered r WHERE r.step = NEW.id);
    RETURN NULL;
END
$$;
CREATE FUNCTION billing.outbox_renumber_undo() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    DELETE FROM "billing".outbox_renumbered r WHERE r.aggregate_id = NEW.aggregate_id AND r.destination = NEW.destination AND r.refused_sequence = NEW.aggregate_sequence;
    RETURN NULL;
END
$$;
CREATE PROCEDURE billing.outbox_report_transaction()
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    RAISE INFO SQLSTATE 'TL900' USING MESSAGE = concat_ws(' ', pg_current_xact_id(), extract(epoch FROM pg_postmaster_start_time()), pg_backend_pid(),
        current_setting('synchronous_standby_names') <> '');
END
$$;
CREATE FUNCTION billing.outbox_require_standby() RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    IF current_setting('synchronous_standby_names') = '' THEN RETURN false; END IF;
    PERFORM set_config('client_min_messages', 'warning', true);
    IF current_setting('synchronous_commit') IN ('off', 'local') THEN PERFORM set_config('synchronous_commit', 'on', true); END IF;
    IF pg_current_xact_id_if_assigned() IS NULL AND NOT current_setting('transaction_read_only')::boolean THEN
        BEGIN
            PERFORM pg_logical_emit_message(true, 'trilha', '');
        EXCEPTION WHEN OTHERS THEN -- a hosted server may refuse that function
            PERFORM lo_unlink(lo_create(0));
        END;
    END IF;
    RETURN true;
END
$$;
CREATE FUNCTION billing.outbox_resend(p_destination text, p_lanes jsonb, p_user text, p_reason text) RETURNS TABLE(aggregate bigint, head bigint)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
DECLARE
    d smallint := "billing".outbox_destination_number(p_destination);
    ids bigint[] := ARRAY(SELECT (e ->> 0)::bigint FROM jsonb_array_elements(p_lanes) e);
    lane_ids bigint[];
    lane_rows tid[];
    lane_at tid;
    a record;
    first_id uuid;
    messages bigint;
    abandoned bigint;
BEGIN
    IF current_setting('transaction_isolation') <> 'read committed' THEN
        RAISE EXCEPTION 'outbox_resend needs a READ COMMITTED transaction: a snapshot could hide a lane or a purge' USING ERRCODE = 'invalid_transaction_state';
    END IF;
    LOCK TABLE "billing".outbox_purged IN SHARE ROW EXCLUSIVE MODE;
    PERFORM FROM "billing".outbox_aggregate g WHERE g.aggregate_id = ids[1] FOR UPDATE;
    ids := ARRAY(SELECT g.aggregate_id FROM "billing".outbox_aggregate g WHERE g.aggregate_id = ANY (ids) FOR UPDATE SKIP LOCKED);
    SELECT array_agg(x.aggregate_id), array_agg(x.ctid) INTO lane_ids, lane_rows
    FROM (SELECT l.aggregate_id, l.ctid FROM "billing".outbox_lane l WHERE l.destination = d AND l.aggregate_id = ANY (ids) ORDER BY l.aggregate_id FOR UPDATE) x;
    FOR a IN SELECT g.*, (e ->> 1)::bigint AS first, e ->> 2 = '1' AS abandon FROM jsonb_array_elements(p_lanes) e
            JOIN "billing".outbox_aggregate g ON g.aggregate_id = (e ->> 0)::bigint WHERE g.aggregate_id = ANY (ids) LOOP
        aggregate := a.aggregate_id;
        lane_at := lane_rows[array_position(lane_ids, aggregate)];
        DELETE FROM "billing".outbox_purged p WHERE a.abandon AND p.aggregate_id = aggregate AND p.destination = d RETURNING p.last_sequence INTO abandoned;
        IF FOUND THEN
            DELETE FROM "billing".outbox_lost x WHERE x.destination = d AND x.aggregate_id = aggregate AND x.aggregate_sequence <= abandoned;
            INSERT INTO "billing".outbox_operation (action, destination, aggregate_id, aggregate_sequence, user_name, reason, reconciliation)
            VALUES ('trilha.outbox-message.abandoned', d, aggregate, abandoned, p_user, p_reason,
                format('purged messages of %s %s %s up to sequence %s', a.tenant_id, a.aggregate_type, a.aggregate_key, abandoned));
        END IF;
        SELECT min(v.aggregate_sequence), count(*) INTO head, messages FROM "billing".outbox_delivered v
        WHERE v.aggregate_id = aggregate AND v.destination = d AND v.aggregate_sequence >= a.first;
        RETURN NEXT;
        CONTINUE WHEN head IS NULL AND abandoned IS NULL;
        -- A worker goes on sending what it has fetched until its lease ends. So a live lease is fenced and left to run out, which keeps the order.
        UPDATE "billing".outbox_lane l SET head_sequence = least(head, l.head_sequence), attempts = 0, empty_polls = 0, error_code = NULL, error_text = NULL,
            failed_at = NULL, lease_token = nextval('"billing".outbox_lease_token'),
            state = CASE WHEN l.state = 'L' AND l.due_at > statement_timestamp() THEN 'L' ELSE 'R' END,
            lease_owner = CASE WHEN l.state = 'L' AND l.due_at > statement_timestamp() THEN l.lease_owner END,
            due_at = CASE WHEN l.state = 'L' AND l.due_at > statement_timestamp() THEN l.due_at ELSE clock_timestamp() END
        WHERE l.ctid = lane_at;
        CONTINUE WHEN head IS NULL;
        IF lane_at IS NULL THEN
            INSERT INTO "billing".outbox_lane (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key, head_sequence, lease_token)
            VALUES (d, a.tenant_id, clock_timestamp(), aggregate, a.aggregate_type, a.aggregate_key, head, nextval('"billing".outbox_lease_token'));
            IF a.lane_keys THEN
                INSERT INTO "billing".outbox_lane_key (aggregate_id, destination) VALUES (aggregate, d);
            ELSE
                UPDATE "billing".outbox_aggregate g SET awake = g.awake | (1::bigint << d) WHERE g.aggregate_id = aggregate;
            END IF;
        END IF;
        UPDATE "billing".outbox_message m SET destinations = m.destinations & ~(1::bigint << d) FROM "billing".outbox_operation o
        WHERE o.aggregate_id = aggregate AND o.aggregate_sequence > head AND o.destination = d AND o.action = 'trilha.outbox-message.discarded'
            AND m.aggregate_id = aggregate AND m.aggregate_sequence = o.aggregate_sequence;
        DELETE FROM "billing".outbox_delivery y WHERE y.aggregate_id = aggregate AND y.destination = d AND y.sequence_from >= head;
        UPDATE "billing".outbox_delivery y SET sequence_to = head - 1 WHERE y.aggregate_id = aggregate AND y.destination = d AND y.sequence_to >= head;
        DELETE FROM "billing".outbox_lost x WHERE x.destination = d AND x.aggregate_id = aggregate AND x.aggregate_sequence >= head;
        SELECT m.message_id INTO first_id FROM "billing".outbox_message m WHERE m.aggregate_id = aggregate AND m.aggregate_sequence = head;
        INSERT INTO "billing".outbox_operation (action, destination, aggregate_id, aggregate_sequence, message_id, user_name, reason, reconciliation)
        VALUES ('trilha.outbox-message.resent', d, aggregate, head, first_id, p_user, p_reason, 'delivered messages from this one on: ' || messages);
    END LOOP;
    PERFORM "billing".outbox_hint();
END
$$;
CREATE FUNCTION billing.outbox_resend_plan(p_destination text, p_low bigint, p_high bigint, p_tenant text, p_since timestamp with time zone, p_lost boolean, p_message uuid) RETURNS TABLE(aggregate_id bigint, first_sequence bigint, selected bigint, messages bigint, corrected bigint, dead bigint, leased bigint, purged bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_custom_plan'
    AS $$
DECLARE
    d smallint := "billing".outbox_destination_number(p_destination);
    in_flight bigint[] := ARRAY(SELECT l.aggregate_id FROM "billing".outbox_lane l WHERE l.destination = d AND l.state = 'L' AND l.due_at > statement_timestamp());
BEGIN
    RETURN QUERY SELECT a.aggregate_id, c.first, c.selected, t.messages, t.corrected,
        (SELECT count(*) FROM "billing".outbox_lane l WHERE l.destination = d AND l.tenant_id = a.tenant_id AND l.aggregate_id = a.aggregate_id AND l.state = 'X'),
        (a.aggregate_id = ANY (in_flight))::int::bigint, g.purged
    FROM "billing".outbox_aggregate a
    CROSS JOIN LATERAL (SELECT min(v.aggregate_sequence) AS first, count(*) AS selected FROM "billing".outbox_delivered v
        WHERE v.aggregate_id = a.aggregate_id AND v.destination = d AND v.delivered_at >= p_since AND (p_message IS NULL OR v.message_id = p_message)
            AND (NOT p_lost OR EXISTS (SELECT FROM "billing".outbox_lost x
                WHERE x.destination = d AND x.aggregate_id = v.aggregate_id AND x.aggregate_sequence = v.aggregate_sequence))) c
    CROSS JOIN LATERAL (SELECT count(*) AS purged FROM "billing".outbox_purged_last p
        WHERE p_message IS NULL AND p.aggregate_id = a.aggregate_id AND p.destination = d AND p.delivered_at >= p_since AND (p.lost OR NOT p_lost)) g
    CROSS JOIN LATERAL (SELECT count(*) AS messages, count(*) FILTER (WHERE EXISTS (SELECT FROM "billing".outbox_revision r
            WHERE r.aggregate_id = v.aggregate_id AND r.aggregate_sequence = v.aggregate_sequence AND r.at > v.delivered_at)) AS corrected
        FROM "billing".outbox_delivered v WHERE c.first IS NOT NULL AND v.aggregate_id = a.aggregate_id AND v.destination = d AND v.aggregate_sequence >= c.first) t
    WHERE a.aggregate_id > p_low AND a.aggregate_id <= p_high AND (p_tenant IS NULL OR a.tenant_id = p_tenant COLLATE "C") AND c.selected + g.purged > 0
    ORDER BY a.aggregate_id;
END
$$;
CREATE FUNCTION billing.outbox_resend_range(p_destination text, p_after bigint, p_limit bigint, p_lost boolean, p_message uuid, OUT low bigint, OUT high bigint) RETURNS record
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    d smallint := "billing".outbox_destination_number(p_destination);
BEGIN
    IF p_message IS NOT NULL THEN
        SELECT m.aggregate_id - 1, m.aggregate_id INTO low, high FROM "billing".outbox_message m WHERE m.message_id = p_message AND m.aggregate_id > p_after;
        RETURN;
    END IF;
    low := CASE WHEN p_lost THEN (SELECT min(x.aggregate_id) - 1 FROM "billing".outbox_lost x WHERE x.destination = d AND x.aggregate_id > p_after) ELSE p_after END;
    SELECT max(a.aggregate_id) INTO high FROM (SELECT g.aggregate_id FROM "billing".outbox_aggregate g WHERE g.aggregate_id > low ORDER BY 1 LIMIT p_limit) a;
END
$$;
CREATE FUNCTION billing.outbox_resend_risks(p_destination text, p_lanes jsonb, p_before timestamp with time zone) RETURNS TABLE(too_old bigint, erased bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
DECLARE
    d smallint := "billing".outbox_destination_number(p_destination);
BEGIN
    RETURN QUERY SELECT count(*) FILTER (WHERE least(m.created_at, v.delivered_at) < p_before AND NOT EXISTS (SELECT FROM "billing".outbox_lost x
            WHERE x.destination = d AND x.aggregate_id = v.aggregate_id AND x.aggregate_sequence = v.aggregate_sequence)),
        count(*) FILTER (WHERE m.payload = '{"trilha_apagado":{}}' AND EXISTS (SELECT FROM "billing".outbox_revision r
            WHERE r.aggregate_id = v.aggregate_id AND r.aggregate_sequence = v.aggregate_sequence AND r.at > v.delivered_at))
    FROM jsonb_array_elements(p_lanes) e
    CROSS JOIN LATERAL (SELECT y.* FROM "billing".outbox_delivered y
        WHERE y.aggregate_id = (e ->> 0)::bigint AND y.destination = d AND y.aggregate_sequence >= (e ->> 1)::bigint OFFSET 0) v
    CROSS JOIN LATERAL (SELECT o.created_at, o.payload FROM "billing".outbox_message o
        WHERE o.aggregate_id = v.aggregate_id AND o.aggregate_sequence = v.aggregate_sequence OFFSET 0) m;
END
$$;
CREATE FUNCTION billing.outbox_reset(confirmation text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
DECLARE
    callers_timeout constant text := current_setting('lock_timeout');
    deadline constant timestamptz := clock_timestamp() + coalesce(nullif(callers_timeout, '0'), '20s')::interval;
    highest bigint;
BEGIN
    IF confirmation COLLATE "C" IS DISTINCT FROM 'delete all messages' THEN
        RAISE EXCEPTION 'a reset deletes every message of the outbox and the inbox: to confirm, pass ''delete all messages''' USING ERRCODE = 'TL080';
    END IF;
    IF current_setting('transaction_isolation') <> 'read committed' THEN
        RAISE EXCEPTION 'outbox_reset needs a READ COMMITTED transaction: a snapshot could hide a message' USING ERRCODE = 'invalid_transaction_state';
    END IF;
    PERFORM set_config('lock_timeout', '100ms', true);
    LOOP
        BEGIN
            LOCK TABLE "billing".outbox_routing IN ACCESS EXCLUSIVE MODE; -- every enqueue reads it first
            LOCK TABLE "billing".outbox_purged, "billing".outbox_delayed, "billing".outbox_lane, "billing".outbox_aggregate, "billing".outbox_message IN EXCLUSIVE MODE;
            -- During a restore these audit rows are refused, and with them the reset.
            INSERT INTO "billing".outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
            SELECT t.action, t.subject, clock_timestamp(), t.row_count, 'trilha', 'outbox_reset' FROM (VALUES
                ('trilha.outbox-message.purged', 'outbox_message', (SELECT count(*) FROM "billing".outbox_message) + (SELECT count(*) FROM "billing".outbox_delayed)),
                ('trilha.inbox-message.purged', 'inbox_message', (SELECT count(*) FROM "billing".inbox_message))) t (action, subject, row_count);
            -- The counter lags behind the messages if this transaction has enqueued many.
            highest := greatest((SELECT max(a.last_sequence) FROM "billing".outbox_aggregate a), (SELECT max(m.aggregate_sequence) FROM "billing".outbox_message m));
            UPDATE "billing".outbox_state s SET first_sequence = highest + 1 WHERE s.first_sequence <= highest;
            DELETE FROM "billing".outbox_delayed;
            DELETE FROM "billing".outbox_lane;
            DELETE FROM "billing".outbox_lane_key;
            DELETE FROM "billing".outbox_lost;
            DELETE FROM "billing".outbox_message; -- and by its triggers the attempts and answers
            DELETE FROM "billing".outbox_aggregate;
            DELETE FROM "billing".outbox_purged;
            DELETE FROM "billing".outbox_delivery;
            DELETE FROM "billing".outbox_renumbered;
            DELETE FROM "billing".outbox_purge_queue;
            DELETE FROM "billing".outbox_import_aggregate;
            DELETE FROM "billing".outbox_import;
            UPDATE "billing".outbox_revision r SET payload = NULL WHERE r.payload IS NOT NULL;
            PERFORM set_config('trilha.purges_receipts', 'on', true);
            DELETE FROM "billing".outbox_receipt;
            PERFORM set_config('trilha.purges_receipts', '', true);
            DELETE FROM "billing".outbox_pause;
            DELETE FROM "billing".outbox_tenant_pause;
            DELETE FROM "billing".outbox_tenant_breaker;
            DELETE FROM "billing".outbox_breaker_hold;
            -- The new version keeps a worker from writing back what it read earlier.
            UPDATE "billing".outbox_breaker b SET version = b.version + 1, failing_since = NULL, failures = 0, lanes = 0, opened_at = NULL, probes = 0, probe_at = NULL,
                retry_at = NULL, requested = false, error_code = NULL, error_text = NULL, dispatch_held = (SELECT s.dispatch_held FROM "billing".outbox_state s);
            DELETE FROM "billing".inbox_message; -- first, because its trigger writes the next two
            DELETE FROM "billing".inbox_purged;
            DELETE FROM "billing".inbox_last_purge;
            DELETE FROM "billing".inbox_order;
            DELETE FROM "billing".inbox_repeat;
            EXIT;
        EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
            IF clock_timestamp() >= deadline THEN
                RAISE EXCEPTION 'another transaction is using the outbox or the inbox: end it, then reset again' USING ERRCODE = 'lock_not_available';
            END IF;
            PERFORM pg_sleep(random() * 0.02);
        END;
    END LOOP;
    PERFORM set_config('lock_timeout', callers_timeout, true);
    IF highest > coalesce(pg_sequence_last_value('"billing".outbox_highest_purged'), 0) THEN PERFORM setval('"billing".outbox_highest_purged', highest); END IF;
    PERFORM "billing".outbox_hint();
END
$$;
CREATE FUNCTION billing.outbox_restore_apply(p_action text, p_user text, p_reason text, p_next bigint, p_grants text, p_destination text, p_unsettled bigint, p_missing bigint, p_highest bigint) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    AS $$
DECLARE
    minimum bigint;
    newest timestamptz;
    last_grant bigint;
BEGIN
    LOCK TABLE "billing".outbox_restore_step IN SHARE ROW EXCLUSIVE MODE;
    PERFORM "billing".outbox_restore_sequences(true);
    IF p_action = 'started' THEN
        IF p_next IS NULL THEN p_next := "billing".outbox_jump_target("billing".outbox_last_jump()); END IF;
        SELECT greatest(p_next, max(a.last_sequence) + 1), max(a.last_created_at) INTO p_next, newest FROM "billing".outbox_aggregate a;
        newest := coalesce((SELECT s.newest_at FROM "billing".outbox_restore_state() s), newest);
        SELECT max(c.id) INTO last_grant FROM "billing".outbox_service_change c;
    ELSIF p_action = 'finished' THEN
        PERFORM "billing".outbox_identity_notice(); -- a failover during the restore
    END IF;
    IF p_action IN ('started', 'finished') THEN
        p_next := greatest(p_next, (SELECT max(c.next_sequence) FROM "billing".outbox_identity_change c));
        UPDATE "billing".outbox_state s SET dispatch_held = (p_action = 'started'), minimum_sequence = greatest(s.minimum_sequence, p_next) WHERE s.id = 1
        RETURNING s.minimum_sequence INTO STRICT minimum;
        UPDATE "billing".outbox_lane SET state = 'R', lease_owner = NULL, due_at = clock_timestamp() WHERE state = 'L';
    END IF;
    IF p_action = 'finished' THEN
        IF p_grants = 'revoke' THEN
            LOCK TABLE "billing".outbox_service_change IN SHARE ROW EXCLUSIVE MODE;
            INSERT INTO "billing".outbox_service_change (action, credential, destination, tenant_id, company_id, operation, user_name, reason)
            SELECT 'trilha.service-grant.revoked', g.credential, g.destination, g.tenant_id, g.company_id, g.operation, p_user, p_reason
            FROM "billing".outbox_restore_grant g;
        END IF;
        PERFORM "billing".outbox_hint();
    END IF;
    INSERT INTO "billing".outbox_restore_step (id, action, identity, next_sequence, newest_at, last_grant, destination, unsettled, missing, highest_sequence,
        grants, user_name, reason)
    VALUES ((SELECT coalesce(max(s.id), 0) + 1 FROM "billing".outbox_restore_step s), p_action, "billing".outbox_restore_identity(), minimum, newest, last_grant,
        p_destination, p_unsettled, p_missing, p_highest, p_grants, p_user, p_reason);
END
$$;
CREATE FUNCTION billing.outbox_restore_destinations() RETURNS TABLE(destination text, unsettled bigint, reconciled_at timestamp with time zone, missing bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    AS $$
    SELECT d.name, (SELECT count(*) FROM "billing".outbox_lane l JOIN "billing".outbox_message m ON m.aggregate_id = l.aggregate_id
            AND m.aggregate_sequence >= l.head_sequence AND (m.destinations >> l.destination) & 1 = 1 WHERE l.destination = d.destination), r.at, r.missing
    FROM "billing".outbox_destination d LEFT JOIN LATERAL (SELECT s.at, s.missing FROM "billing".outbox_restore_step s, "billing".outbox_restore_open o
        WHERE s.id > o.id AND s.destination = d.name ORDER BY s.id DESC LIMIT 1) r ON true
    ORDER BY d.name COLLATE "C"
$$;
CREATE FUNCTION billing.outbox_restore_identity() RETURNS text
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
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
        'database ' || (SELECT d.oid FROM pg_database d WHERE d.datname = current_database()), 'table ' || '"billing".outbox_restore_step'::regclass::oid);
END
$$;
CREATE FUNCTION billing.outbox_restore_refuse_purge() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    IF EXISTS (SELECT FROM "billing".outbox_restore_open) THEN
        RAISE EXCEPTION 'nothing is purged during a restore: run `trilha restore finish` first' USING ERRCODE = 'TL030';
    END IF;
    RETURN NEW;
END
$$;
CREATE FUNCTION billing.outbox_restore_sequences(p_move boolean) RETURNS bigint
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT count(*) FILTER (WHERE "billing".outbox_sequence_advance(t.name::regclass, t.id, p_move))
        + (SELECT count(CASE WHEN p_move THEN setval('"billing".outbox_highest_purged', s.first_sequence - 1) ELSE 0 END) FROM "billing".outbox_state s
            WHERE s.id = 1 AND s.first_sequence - 1 > coalesce(pg_sequence_last_value('"billing".outbox_highest_purged'), 0))
    FROM (VALUES ('"billing".outbox_aggregate', 'aggregate_id'), ('"billing".outbox_operation', 'id'), ('"billing".outbox_receipt', 'id'), ('"billing".outbox_upkeep', 'id'),
        ('"billing".outbox_service_change', 'id'), ('"billing".inbox_repeat', 'id')) t (name, id)
$$;
CREATE FUNCTION billing.outbox_restore_state() RETURNS TABLE(started_at timestamp with time zone, started_by text, newest_at timestamp with time zone, recorded_identity text, current_identity text, next_sequence bigint, sequences_behind bigint, grants bigint, highest_reported bigint)
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    AS $$
    SELECT o.at, o.user_name, coalesce(o.newest_at, u.newest_at), coalesce(u.previous, i.present), i.present,
        greatest((SELECT max(s.next_sequence) FROM "billing".outbox_restore_step s), (SELECT max(c.next_sequence) FROM "billing".outbox_identity_change c)),
        "billing".outbox_restore_sequences(false), (SELECT count(*) FROM "billing".outbox_restore_grant),
        (SELECT max(s.highest_sequence) FROM "billing".outbox_restore_step s WHERE s.id > o.id)
    FROM "billing".outbox_restore_identity() i (present) LEFT JOIN LATERAL "billing".outbox_identity_unanswered(i.present) u ON true
    LEFT JOIN "billing".outbox_restore_open o ON true
$$;
CREATE FUNCTION billing.outbox_restore_unsettled(p_destination text, p_aggregate bigint, p_sequence bigint, p_limit bigint) RETURNS TABLE(aggregate_id bigint, aggregate_sequence bigint, message_id uuid)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    AS $$
DECLARE
    d smallint := "billing".outbox_destination_number(p_destination);
BEGIN
    RETURN QUERY SELECT m.aggregate_id, m.aggregate_sequence, m.message_id FROM "billing".outbox_lane l
    JOIN "billing".outbox_message m ON m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence AND (m.destinations >> d) & 1 = 1
    WHERE l.destination = d AND l.aggregate_id >= p_aggregate AND (m.aggregate_id, m.aggregate_sequence) > (p_aggregate, p_sequence)
    ORDER BY 1, 2 LIMIT p_limit;
END
$$;
CREATE FUNCTION billing.outbox_reveal(p_message uuid, p_revision bigint, p_user text, p_reason text) RETURNS TABLE(revision bigint, payload text)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    m "billing".outbox_message%ROWTYPE;
BEGIN
    SELECT * INTO m FROM "billing".outbox_message o WHERE o.message_id = p_message;
    IF NOT FOUND THEN RAISE EXCEPTION 'this outbox has no message with this id' USING ERRCODE = 'TL006'; END IF;
    INSERT INTO "billing".outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
    VALUES ('trilha.outbox-message.revealed', m.aggregate_id, m.aggregate_sequence, p_message, p_user, p_reason);
    RETURN QUERY SELECT x.revision, x.payload FROM (SELECT 1::bigint, m.payload
            UNION ALL SELECT r.revision, r.payload FROM "billing".outbox_revision r
                WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence) x (revision, payload)
        WHERE p_revision IS NULL OR x.revision = p_revision ORDER BY x.revision DESC LIMIT 1;
    IF NOT FOUND THEN RAISE EXCEPTION 'the message has no such revision' USING ERRCODE = 'TL006'; END IF;
END
$$;
CREATE FUNCTION billing.outbox_revisions(p_message uuid) RETURNS TABLE(revision bigint, at timestamp with time zone, user_name text, reason text, payload_bytes bigint, payload_sha256 text, diff text, accepted text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT 1, m.created_at, NULL, NULL, octet_length(m.payload)::bigint, encode(sha256(convert_to(m.payload, 'UTF8')), 'hex'), NULL, NULL
    FROM "billing".outbox_message m WHERE m.message_id = p_message
    UNION ALL
    SELECT r.revision, r.at, r.user_name, r.reason, octet_length(r.payload)::bigint, encode(sha256(convert_to(r.payload, 'UTF8')), 'hex'), r.diff,
        r.accepted
    FROM "billing".outbox_revision r WHERE r.message_id = p_message
        AND NOT EXISTS (SELECT 1 FROM "billing".outbox_message m WHERE m.message_id = p_message
            AND (m.aggregate_id, m.aggregate_sequence) <> (r.aggregate_id, r.aggregate_sequence))
    ORDER BY 1
$$;
CREATE FUNCTION billing.outbox_revoke(role_name text, duty text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
BEGIN
    IF duty NOT IN ('producer', 'relay', 'consumer', 'operator', 'reader', 'extra') THEN
        RAISE EXCEPTION 'a duty is one of %', concat_ws(', ', 'producer', 'relay', 'consumer', 'operator', 'reader', 'extra') USING ERRCODE = 'TL001';
    END IF;
    role_name := role_name::name;
    PERFORM pg_advisory_xact_lock(7526741208934106114);
    DELETE FROM "billing".outbox_duty d WHERE d.role_name = $1 AND d.duty = coalesce($2, d.duty);
    IF NOT FOUND AND role_name IS DISTINCT FROM 'public' AND NOT EXISTS (SELECT FROM pg_roles r WHERE r.rolname = role_name) THEN
        RAISE EXCEPTION 'role "%" does not exist', role_name USING ERRCODE = 'undefined_object';
    END IF;
    INSERT INTO "billing".outbox_duty SELECT $1, s.name, false FROM unnest(ARRAY['producer', 'relay', 'consumer', 'operator', 'reader']) s(name)
    WHERE false AND $1 = 'trilha_' || s.name AND s.name = coalesce($2, s.name);
    IF false AND duty IS NULL AND role_name <> 'public' AND EXISTS (SELECT FROM pg_roles r WHERE r.rolname = role_name)
            AND role_name::name <> (SELECT pg_get_userbyid(c.relowner) FROM pg_class c WHERE c.oid = '"billing".outbox_duty'::regclass) THEN
        EXECUTE format('REVOKE ALL ON FUNCTION core.cursors_advance(text, text, bigint, text[], bigint[], uuid[]) FROM %I CASCADE', role_name);
    END IF;
    PERFORM "billing".outbox_rights_repair(NULL, role_name);
END
$_$;
CREATE FUNCTION billing.outbox_rights_differences(leaving text) RETURNS TABLE(stage integer, role_name text, object text, statement text)
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET quote_all_identifiers TO 'off'
    AS $_$
/* acknowledges nothing */
WITH RECURSIVE manifest(kind, name, duties, privilege, columns) AS (VALUES
    ('table', 'outbox_answer', '', 'SELECT', ''),
    ('function', 'outbox_public_cause(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_hide_error_text()', '', 'EXECUTE', ''),
    ('function', 'outbox_answers_erase()', '', 'EXECUTE', ''),
    ('function', 'outbox_answers_store(text, jsonb)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_attempts_reveal(uuid, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_last_answered()', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_unreconciled(text, jsonb)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_only_refused(text)', 'operator', 'EXECUTE', ''),
    ('table', 'outbox_delayed', '', 'SELECT', ''),
    ('function', 'outbox_refuse_message_id()', '', 'EXECUTE', ''),
    ('function', 'outbox_delayed_check_id(uuid)', '', 'EXECUTE', ''),
    ('function', 'outbox_aggregate_try_lock(text, text, text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_delayed_append(uuid)', '', 'EXECUTE', ''),
    ('function', 'outbox_delayed_advance(bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_enqueue_delayed(text, text, text, text, text, text, text, uuid, timestamptz, text, uuid, text, uuid, text, timestamptz)', 'producer', 'EXECUTE', ''),
    ('function', 'outbox_cancel_delayed(text, text)', 'producer', 'EXECUTE', ''),
    ('function', 'outbox_cancel_delayed_outcome(text, text)', 'producer', 'EXECUTE', ''),
    ('function', 'outbox_delayed_next()', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_delayed_promote(bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_delayed_count(bigint)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_delayed_list(boolean, timestamptz, timestamptz, uuid, bigint, bigint, boolean, text, text, text, text, uuid)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_delayed_withdraw(uuid, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_delayed_reveal(uuid, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_subject_delayed_page(uuid, text, uuid, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_subject_delayed_erase(uuid, bigint, text, bigint, text, text)', 'operator', 'EXECUTE', ''),
    ('table', 'outbox_state', '', 'SELECT', ''),
    ('table', 'outbox_lane_key', '', 'SELECT', ''),
    ('table', 'outbox_deferred_counter', '', 'SELECT', ''),
    ('table', 'outbox_breaker', '', 'SELECT', ''),
    ('function', 'outbox_state_copy()', '', 'EXECUTE', ''),
    ('function', 'outbox_hold_copy()', '', 'EXECUTE', ''),
    ('function', 'outbox_import_follow_minimum()', '', 'EXECUTE', ''),
    ('function', 'outbox_counter_catch_up()', '', 'EXECUTE', ''),
    ('function', 'outbox_enqueue_special(text, text, text, bigint, boolean, bigint, bigint, timestamptz, bigint, boolean)', '', 'EXECUTE', ''),
    ('function', 'outbox_lanes_wake(smallint)', '', 'EXECUTE', ''),
    ('function', 'outbox_lane_park(smallint, text, text, text, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_breaker_forget_lane()', '', 'EXECUTE', ''),
    ('function', 'outbox_breakers()', 'relay,operator', 'EXECUTE', ''),
    ('function', 'outbox_breaker_store(smallint, bigint, timestamptz, bigint, bigint, timestamptz, bigint, timestamptz, timestamptz, boolean, text, text, timestamptz, boolean)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_breaker_probe(text)', 'operator', 'EXECUTE', ''),
    ('table', 'outbox_tenant_breaker', '', 'SELECT', ''),
    ('table', 'outbox_breaker_hold', '', 'SELECT', ''),
    ('table', 'outbox_tenant_pause', '', 'SELECT', ''),
    ('function', 'outbox_claim_gate(smallint, timestamptz)', '', 'EXECUTE', ''),
    ('function', 'outbox_claim_probed(smallint, timestamptz)', '', 'EXECUTE', ''),
    ('function', 'outbox_claim_room(smallint, bigint, boolean)', '', 'EXECUTE', ''),
    ('function', 'outbox_claim_lanes(smallint, text, text, bigint, bigint, bigint, text[], timestamptz[], timestamptz[], timestamptz, timestamptz, bigint, bigint, text[], bigint[])', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_claim_granted(smallint, text, jsonb, bigint, bigint, timestamptz, timestamptz, bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_claim_throttled(smallint, text, jsonb, bigint, bigint, timestamptz, timestamptz, bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_wake_failed_heads(text, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_worker_set_hung(text, jsonb)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_throttled_tenants(smallint, bigint, boolean, timestamptz, timestamptz)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_breakers_read(smallint, text[])', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_breakers_write(smallint, jsonb)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_worker_quota_scope(text, boolean)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_watcher_answers(integer[], text[], text[], bigint[])', 'relay', 'EXECUTE', ''),
    ('table', 'outbox_duty', '', 'SELECT', ''),
    ('function', 'outbox_grant(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_revoke(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_rights_differences(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_rights_repair(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_find_ids(text, uuid, uuid, text, bigint, jsonb)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'inbox_accept(text, text, uuid, text)', 'consumer', 'EXECUTE', ''),
    ('function', 'inbox_accept_ordered(text, text, uuid, text, text, text, bigint, bigint)', 'consumer', 'EXECUTE', ''),
    ('function', 'inbox_accept_all(text, text, uuid[], text[])', 'consumer', 'EXECUTE', ''),
    ('function', 'inbox_accept_runs(text, text, uuid[], text[], text[], text[], bigint[], bigint[], bigint[])', 'consumer', 'EXECUTE', ''),
    ('function', 'inbox_finish(text, text, uuid, text)', 'consumer', 'EXECUTE', ''),
    ('function', 'inbox_list(text, text, uuid, bigint, timestamptz, text, text, uuid)', 'operator', 'EXECUTE', ''),
    ('function', 'inbox_conflicts(text, text, uuid, bigint, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'inbox_purge(bigint, bigint, boolean, text, text)', 'operator', 'EXECUTE', ''),
    ('table', 'inbox_message', '', 'SELECT', ''),
    ('table', 'inbox_repeat', '', 'SELECT', ''),
    ('table', 'inbox_order', '', 'SELECT', ''),
    ('function', 'inbox_fault(text, text, uuid, text)', '', 'EXECUTE', ''),
    ('table', 'outbox_attempt', '', 'SELECT', ''),
    ('table', 'outbox_pause', '', 'SELECT', ''),
    ('function', 'outbox_attempt_add(smallint, bigint, bigint, timestamptz, text, text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_lease_expired(smallint, bigint, bigint, timestamptz, text, integer)', '', 'EXECUTE', ''),
    ('function', 'outbox_attempts_purge()', '', 'EXECUTE', ''),
    ('function', 'outbox_attempts(uuid)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_set_paused(text, boolean, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_probe(text, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_destinations()', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_blocked(text, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_tenants(text, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_aggregate_id(text, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_message_boundary(uuid, uuid, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_messages(uuid, uuid, bigint, text, text, text, text, uuid, text, bigint, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_trail(bigint, bigint, bigint, uuid)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_failing_tenants()', '', 'EXECUTE', ''),
    ('function', 'outbox_tenant_holds(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_outages()', 'relay,operator', 'EXECUTE', ''),
    ('function', 'outbox_blocked_groups(text, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_tenant_backlogs(text, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_tenant_states(text, bigint)', 'relay,operator', 'EXECUTE', ''),
    ('function', 'outbox_set_tenant_paused(text, text, boolean, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_hung_workers()', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_stalls()', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_enqueue(text, text, text, text, text, text, text, uuid, uuid, text, uuid, text, timestamptz)', 'producer', 'EXECUTE', ''),
    ('function', 'outbox_destination_number(text)', 'relay,operator', 'EXECUTE', ''),
    ('function', 'outbox_claim(smallint, text, text, bigint, bigint, bigint, text[], timestamptz[], timestamptz[], timestamptz)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_claim(smallint, text, text, bigint, bigint, bigint, text[], timestamptz[], timestamptz[], timestamptz, timestamptz, bigint, bigint, text[], bigint[])', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_fetch(smallint, bigint[], bigint[], bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_fetch(smallint, bigint[], bigint[], bigint, bigint, text[], text[], text[], timestamptz[], timestamptz)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_renew(smallint, text, timestamptz, bigint, bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_settle(smallint, tid[], text[], timestamptz[], bigint[], bigint[], bigint[], bigint[], bigint[], text[], text[])', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_settle(smallint, tid[], text[], timestamptz[], bigint[], bigint[], bigint[], bigint[], bigint[], text[], text[], uuid[], timestamptz)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_worker_beat(text, text, bigint, bigint, bigint, bigint, bigint, bigint, text)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_worker_beat(text, text, bigint, bigint, bigint, bigint, bigint, bigint, text, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_worker_end(text, bigint, bigint, bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_service_may(text, smallint, text[], text[], text[])', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_handler_declare(text, text, text, text)', 'relay', 'EXECUTE', ''),
    ('table', 'producer_outbox', 'operator', 'SELECT', ''),
    ('function', 'outbox_route_states()', 'producer', 'EXECUTE', ''),
    ('function', 'outbox_routes()', 'relay,operator', 'EXECUTE', ''),
    ('function', 'outbox_revisions(uuid)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_receipts(uuid)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_reveal(uuid, bigint, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_operate(uuid, text, boolean, text, text, text, boolean)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_correct(uuid, bigint, text, text, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_receipt_add(uuid, text, text, bigint, text, timestamptz, text, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_workers()', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_worker_drain(text, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_status()', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_lanes(text, text, text, text, timestamptz, bigint, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_message_get(uuid)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_purge_messages(bigint, bigint, bigint, bigint, boolean, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_gauges()', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_service_grants()', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_paths()', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_handlers()', 'relay,operator', 'EXECUTE', ''),
    ('function', 'outbox_quotas()', 'operator', 'EXECUTE', ''),
    ('table', 'outbox_migration', 'relay,operator', 'SELECT', ''),
    ('sequence', 'outbox_lease_token', '', 'USAGE', ''),
    ('table', 'outbox_destination', '', 'SELECT', ''),
    ('table', 'outbox_route', '', 'SELECT', ''),
    ('table', 'outbox_route_history', '', 'SELECT', ''),
    ('table', 'outbox_path', '', 'SELECT', ''),
    ('table', 'outbox_routing', '', 'SELECT', ''),
    ('table', 'outbox_aggregate', '', 'SELECT', ''),
    ('table', 'outbox_lane', '', 'SELECT', ''),
    ('table', 'outbox_message', '', 'SELECT', ''),
    ('table', 'outbox_revision', '', 'SELECT', ''),
    ('table', 'outbox_delivery', '', 'SELECT', ''),
    ('table', 'outbox_purged', '', 'SELECT', ''),
    ('table', 'outbox_operation', '', 'SELECT', ''),
    ('table', 'outbox_receipt', '', 'SELECT', ''),
    ('table', 'outbox_worker', '', 'SELECT', ''),
    ('table', 'outbox_upkeep', '', 'SELECT', ''),
    ('table', 'outbox_total', '', 'SELECT', ''),
    ('table', 'outbox_service_change', '', 'SELECT', ''),
    ('table', 'outbox_import', '', 'SELECT', ''),
    ('table', 'outbox_import_aggregate', '', 'SELECT', ''),
    ('table', 'outbox_handler', '', 'SELECT', ''),
    ('function', 'outbox_refuse_change()', '', 'EXECUTE', ''),
    ('function', 'outbox_message_id()', '', 'EXECUTE', ''),
    ('function', 'outbox_payload_fault(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_message_check(text, text, text, text, text, text, text, uuid, text, text, timestamptz)', '', 'EXECUTE', ''),
    ('function', 'outbox_route_search(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_route_add(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_route_remove(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_text_behind(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_routing_renew()', '', 'EXECUTE', ''),
    ('function', 'outbox_content(smallint, bigint, bigint, bigint, bigint, text, bigint, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_path_holder(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_last_purged(smallint, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_hint()', '', 'EXECUTE', ''),
    ('function', 'outbox_hold(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_service_set(boolean, text, text, text, text, text, text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_path_hold(text, text, text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_table(jsonb)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_rows(jsonb)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_field(jsonb, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_id(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_hash(record)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_hashing(jsonb)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_check(jsonb)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_count(jsonb, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_refuse_order(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_begin(jsonb, boolean, text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_batch(text, bigint, text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_still(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_path_take(text, boolean, text, text)', '', 'EXECUTE', ''),
    ('table', 'producer_outbox', 'reader', 'SELECT', ''),
    ('table', 'outbox_migration', 'reader', 'SELECT', ''),
    ('function', 'outbox_destination_number(text)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_destinations()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_routes()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_paths()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_status()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_gauges()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_quotas()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_tenants(text, bigint)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_lanes(text, text, text, text, timestamptz, bigint, bigint)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_blocked(text, bigint)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_breakers()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_outages()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_hung_workers()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_stalls()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_blocked_groups(text, bigint)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_tenant_backlogs(text, bigint)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_tenant_states(text, bigint)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_workers()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_handlers()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_service_grants()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_aggregate_id(text, text, text)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_message_boundary(uuid, uuid, bigint)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_messages(uuid, uuid, bigint, text, text, text, text, uuid, text, bigint, bigint)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_message_get(uuid)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_attempts(uuid)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_receipts(uuid)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_restore_state()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_restore_destinations()', 'reader', 'EXECUTE', ''),
    ('function', 'inbox_list(text, text, uuid, bigint, timestamptz, text, text, uuid)', 'reader', 'EXECUTE', ''),
    ('function', 'inbox_conflicts(text, text, uuid, bigint, bigint)', 'reader', 'EXECUTE', ''),
    ('table', 'outbox_lost', '', 'SELECT', ''),
    ('table', 'outbox_delivered', '', 'SELECT', ''),
    ('table', 'outbox_purged_last', '', 'SELECT', ''),
    ('function', 'outbox_withdrawal_check()', '', 'EXECUTE', ''),
    ('function', 'outbox_purged_date()', '', 'EXECUTE', ''),
    ('function', 'outbox_resend_range(text, bigint, bigint, boolean, uuid)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_resend_plan(text, bigint, bigint, text, timestamptz, boolean, uuid)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_resend(text, jsonb, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_delivered_page(text, timestamptz, bigint, bigint, bigint, bigint, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_purged_page(text, timestamptz, bigint, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_lost_set(text, jsonb, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_losses()', 'operator,reader', 'EXECUTE', ''),
    ('function', 'inbox_position(text, text, text, text)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'inbox_history()', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_copy_detach(boolean, text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_resend_risks(text, jsonb, timestamptz)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_pass_erased(smallint, bigint, bigint)', '', 'EXECUTE', ''),
    ('table', 'inbox_purged', '', 'SELECT', ''),
    ('table', 'inbox_last_purge', '', 'SELECT', ''),
    ('function', 'inbox_mark_purged()', '', 'EXECUTE', ''),
    ('function', 'inbox_was_purged(text, text, uuid, text, text, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_sequence_advance(regclass, text, boolean)', '', 'EXECUTE', ''),
    ('function', 'outbox_sequence_guard()', '', 'EXECUTE', ''),
    ('table', 'outbox_restore_step', 'operator', 'SELECT', ''),
    ('table', 'outbox_restore_open', '', 'SELECT', ''),
    ('table', 'outbox_restore_grant', '', 'SELECT', ''),
    ('function', 'outbox_restore_identity()', '', 'EXECUTE', ''),
    ('function', 'outbox_restore_sequences(boolean)', '', 'EXECUTE', ''),
    ('function', 'outbox_restore_apply(text, text, text, bigint, text, text, bigint, bigint, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_restore_refuse_purge()', '', 'EXECUTE', ''),
    ('function', 'outbox_restore_state()', 'relay,operator', 'EXECUTE', ''),
    ('function', 'outbox_restore_destinations()', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_restore_unsettled(text, bigint, bigint, bigint)', 'operator', 'EXECUTE', ''),
    ('table', 'outbox_identity_change', 'operator', 'SELECT', ''),
    ('function', 'outbox_identity_difference(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_identity_known()', '', 'EXECUTE', ''),
    ('function', 'outbox_identity_unanswered(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_identity_notice()', '', 'EXECUTE', ''),
    ('function', 'outbox_identity_planned()', '', 'EXECUTE', ''),
    ('function', 'outbox_jump_target(bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_newest_write()', '', 'EXECUTE', ''),
    ('table', 'outbox_renumbered', 'operator', 'SELECT', ''),
    ('function', 'outbox_numbering(bigint[])', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_sent_sequence(smallint, bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_is_conflict(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_renumber(smallint, bigint, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_renumber_attempted()', '', 'EXECUTE', ''),
    ('function', 'outbox_renumber_refused()', '', 'EXECUTE', ''),
    ('function', 'outbox_renumber_undo()', '', 'EXECUTE', ''),
    ('table', 'outbox_jump_rule', 'operator', 'SELECT', ''),
    ('function', 'outbox_jump_rule_get()', 'relay,operator', 'EXECUTE', ''),
    ('function', 'outbox_jump_rule_set(bigint, bigint, text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_last_jump()', '', 'EXECUTE', ''),
    ('sequence', 'outbox_highest_purged', '', 'USAGE', ''),
    ('table', 'outbox_purge_queue', '', 'SELECT', ''),
    ('table', 'outbox_purge_schedule', '', 'SELECT', ''),
    ('table', 'outbox_message_settled', '', 'SELECT', ''),
    ('function', 'outbox_purge_queue_add()', '', 'EXECUTE', ''),
    ('function', 'outbox_purge_queue_all()', '', 'EXECUTE', ''),
    ('function', 'outbox_forgotten_before()', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_never_purged(bigint)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_to_us(timestamptz)', '', 'EXECUTE', ''),
    ('function', 'outbox_purge_prefixes(bigint[], timestamptz, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_purge_claim(bigint, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_purge_is_due(bigint, boolean)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_purge_due_messages(bigint, bigint, bigint, bigint, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_purge_date_marks(bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_purge_aggregates(bigint, bigint, bigint, bigint, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_plan_aggregates(bigint, bigint, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_purge_receipts(bigint, bigint, bigint, bigint, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'inbox_purge_marks(bigint, bigint, bigint, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'inbox_plan_marks(bigint)', 'operator', 'EXECUTE', ''),
    ('table', 'outbox_former_destination', '', 'SELECT', ''),
    ('table', 'outbox_destination_unused', '', 'SELECT', ''),
    ('function', 'outbox_destination_name(smallint, timestamptz)', '', 'EXECUTE', ''),
    ('function', 'outbox_destination_take_over(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_reset(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_aggregates_of_key(text, text, bigint)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_messages_in_state(text, bigint)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_message_search(uuid, uuid, bigint, text, text, text, text, uuid, text, text, bigint, bigint, jsonb, bigint, bigint)', 'operator,reader', 'EXECUTE', ''),
    ('table', 'outbox_subject_search', 'operator', 'SELECT', ''),
    ('table', 'outbox_subject_erasure', '', 'SELECT', ''),
    ('function', 'outbox_answers_purge()', '', 'EXECUTE', ''),
    ('function', 'outbox_subject_check(uuid)', '', 'EXECUTE', ''),
    ('function', 'outbox_subject_begin(uuid, text, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_subject_page(uuid, text, bigint, bigint, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_subject_message(uuid, uuid)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_subject_erase(uuid, bigint, text, text, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'inbox_subject_rows(uuid, text, jsonb)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_subject_pending(jsonb)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_subject_applied(jsonb)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_worker_died(text, bigint, bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_crashes_allowed(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_suspects_apart(tid[], text)', '', 'EXECUTE', ''),
    ('function', 'outbox_space_crashes(smallint, bigint, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_suspects()', 'relay,operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_audit_write(text, text, text, text, text, jsonb)', 'producer,consumer', 'EXECUTE', ''),
    ('function', 'outbox_require_standby()', 'producer,consumer', 'EXECUTE', ''),
    ('function', 'outbox_report_transaction()', 'producer,consumer', 'EXECUTE', ''),
    ('function', 'outbox_tenant_audit_write(text, text, text, text, text, text, jsonb)', 'producer,consumer', 'EXECUTE', '')),
home AS (SELECT n.oid, n.nspowner, n.nspacl, coalesce(b.relowner, quote_ident(current_user)::regrole::oid) AS owner,
        false AND b.oid IS NOT NULL AND obj_description(b.oid, 'pg_class') IS NULL AS created_by_trilha
    FROM pg_namespace n LEFT JOIN pg_class b ON b.relnamespace = n.oid AND b.relname = 'outbox_migration' WHERE n.nspname = 'billing'),
last_step AS MATERIALIZED (SELECT s.* FROM jsonb_to_record(coalesce(nullif(current_setting('trilha.last_rights_step', true), '')::jsonb,
    jsonb_build_object('restored', coalesce(to_regclass('"billing".outbox_migration')::oid::bigint - to_regprocedure('"billing".outbox_rights_repair(text, text)')::oid::bigint BETWEEN 1 AND 100000000, false), 'manifest', (SELECT p.prosrc FROM pg_proc p
    WHERE p.oid = to_regprocedure('"billing".outbox_rights_differences(text)') AND strpos(p.prosrc, 'manifest(') > 0)))) s(restored boolean, manifest text)),
listed AS MATERIALIZED (SELECT m.*, k.was_listed, s.restored OR k.was_listed IS NOT TRUE AS is_new,
    CASE WHEN m.kind <> 'function' THEN to_regclass('"billing".' || m.name)::oid
        WHEN EXISTS (SELECT FROM pg_proc p WHERE p.proname = split_part(m.name, '(', 1)::name) THEN to_regprocedure('"billing".' || m.name)::oid END AS oid
    FROM manifest m, last_step s, LATERAL (SELECT strpos(s.manifest, format('(%L, %L,', m.kind, m.name)) > 0 OFFSET 0) k(was_listed)),
relation(oid, is_new) AS (SELECT l.oid, l.is_new FROM listed l WHERE l.kind <> 'function'
    UNION SELECT c.oid, r.is_new FROM relation r JOIN pg_depend d ON d.refclassid = 'pg_class'::regclass AND d.refobjid = r.oid
        AND d.classid = 'pg_class'::regclass AND d.deptype IN ('a', 'i')
    JOIN pg_class c ON c.oid = d.objid AND (c.relkind = 'S' OR (c.relispartition AND c.relkind IN ('r', 'p')))),
object(is_routine, oid, label, owner, acl, acl_kind, keeps_owner, is_new) AS MATERIALIZED (
    -- Adopted tables keep their owner, and a table's sequence follows the table.
    SELECT false, c.oid, CASE c.relkind WHEN 'S' THEN 'SEQUENCE ' ELSE 'TABLE ' END || c.oid::regclass, c.relowner, c.relacl,
        CASE c.relkind WHEN 'S' THEN 's' ELSE 'r' END::"char",
        c.relname IN ('event_log', 'dead_letter_queue') OR (c.relkind = 'S' AND EXISTS (SELECT FROM pg_depend d
            WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.deptype IN ('a', 'i'))),
        c.oid IN (SELECT r.oid FROM relation r WHERE r.is_new AND r.oid IS NOT NULL)
    FROM pg_class c WHERE c.oid = ANY (ARRAY(SELECT r.oid FROM relation r))
    UNION ALL
    SELECT true, p.oid, 'ROUTINE ' || p.oid::regprocedure, p.proowner, p.proacl, 'f', false,
        p.oid IN (SELECT l.oid FROM listed l WHERE l.is_new AND l.kind = 'function' AND l.oid IS NOT NULL)
    FROM pg_proc p WHERE p.oid = ANY (ARRAY(SELECT l.oid FROM listed l WHERE l.kind = 'function'))),
actual(label, owner, column_name, grantor, grantee, privilege, grantable) AS MATERIALIZED (
    SELECT o.label, o.owner, '', a.* FROM object o, aclexplode(coalesce(o.acl, acldefault(o.acl_kind, o.owner))) a
    UNION ALL
    SELECT o.label, o.owner, t.attname::text COLLATE "default", a.* FROM object o
    JOIN pg_attribute t ON t.attrelid = o.oid AND NOT o.is_routine AND NOT t.attisdropped, aclexplode(t.attacl) a),
recorded(role_name, duty, granted) AS (/* acknowledges nothing */
SELECT d.role_name, d.duty, d.granted FROM "billing".outbox_duty d),
holder(role, duty) AS MATERIALIZED (
    SELECT coalesce(r.oid, 0::oid), d.duty FROM recorded d LEFT JOIN pg_roles r ON r.rolname = d.role_name
    WHERE d.granted AND (r.oid IS NOT NULL OR d.role_name = 'public')
    UNION SELECT r.oid, s.duty FROM unnest(ARRAY['producer', 'relay', 'consumer', 'operator', 'reader']) s(duty) JOIN pg_roles r ON r.rolname = 'trilha_' || s.duty
    WHERE false AND NOT EXISTS (SELECT FROM recorded d WHERE d.role_name = r.rolname AND d.duty = s.duty)
    -- A colony's own role is granted cursors_advance by hand. A role with lease_acquire too is a writer or got a schema-wide GRANT.
    UNION SELECT a.grantee, 'colony' FROM actual a WHERE a.grantee <> 0 AND a.grantee <> a.owner GROUP BY a.grantee
    HAVING bool_or(starts_with(a.label, 'ROUTINE core.cursors_advance(')) AND NOT bool_or(starts_with(a.label, 'ROUTINE core.lease_acquire('))),
earlier_table AS MATERIALIZED (SELECT c.relowner, c.relacl, c.relrowsecurity FROM pg_class c WHERE c.relkind IN ('r', 'p') AND c.oid = ANY (ARRAY(
    SELECT l.oid FROM listed l WHERE l.kind = 'table' AND coalesce(l.was_listed, l.oid < to_regclass('"billing".outbox_duty')::oid, true)))),
backup(role) AS MATERIALIZED (
    SELECT r.oid FROM earlier_table t, aclexplode(t.relacl) a, pg_roles r
    WHERE r.oid = a.grantee AND a.privilege_type = 'SELECT' AND a.grantor = t.relowner AND (r.rolbypassrls OR NOT t.relrowsecurity)
        AND r.rolname IS DISTINCT FROM $1::text GROUP BY r.oid HAVING count(*) = (SELECT count(*) FROM earlier_table)
    EXCEPT SELECT a.grantee FROM actual a WHERE starts_with(a.label, 'TABLE ') AND a.privilege IN ('INSERT', 'UPDATE', 'DELETE', 'TRUNCATE', 'TRIGGER')),
wanted(label, column_name, grantee, privilege) AS MATERIALIZED (
    SELECT o.label, coalesce(c.name, ''), h.role, l.privilege
    FROM listed l JOIN object o ON o.oid = l.oid AND o.is_routine = (l.kind = 'function')
    JOIN holder h ON h.duty = ANY (string_to_array(l.duties, ',')) AND h.role <> o.owner
    LEFT JOIN unnest(string_to_array(l.columns, ',')) c(name) ON true
    UNION SELECT o.label, '', b.role, 'SELECT' FROM object o, backup b
    WHERE NOT o.is_routine AND (o.is_new OR o.acl @> makeaclitem(b.role, o.owner, 'SELECT', false))
    -- Many recipes for a backup role add this. Reporting it would advise the revocation that ends the backups.
    UNION SELECT o.label, '', b.role, 'USAGE' FROM object o, backup b WHERE NOT o.is_new AND o.acl @> makeaclitem(b.role, o.owner, 'USAGE', false)
    UNION SELECT o.label, '', o.owner, a.privilege_type FROM object o, aclexplode(acldefault(o.acl_kind, o.owner)) a WHERE a.grantee = o.owner),
needed(stage, grantee, label, column_name, privilege, grantor, pattern) AS (
    SELECT 1, h.owner, o.label, '', '', 0::oid, 'ALTER %2$s OWNER TO %3$s' FROM object o, home h WHERE o.owner <> h.owner AND NOT o.keeps_owner
    UNION ALL
    SELECT CASE WHEN a.grantor = a.owner THEN 2 ELSE 3 END, a.grantee, a.label, a.column_name, a.privilege, a.grantor,
        -- Only the grantor can revoke its grant, but the owner can make it fall with the grantor's grant option.
        CASE WHEN a.grantor <> a.owner THEN 'GRANT %1$s ON %2$s TO %4$s WITH GRANT OPTION; REVOKE GRANT OPTION FOR %1$s ON %2$s FROM %4$s CASCADE'
            WHEN w.label IS NULL THEN 'REVOKE %1$s ON %2$s FROM %3$s CASCADE' ELSE 'REVOKE GRANT OPTION FOR %1$s ON %2$s FROM %3$s CASCADE' END
    FROM home h, actual a LEFT JOIN wanted w USING (label, column_name, grantee, privilege)
    WHERE a.grantee NOT IN (a.owner, h.owner) AND (w.label IS NULL OR a.grantable OR a.grantor <> a.owner)
    UNION ALL
    SELECT 4, m.grantee, m.label, m.column_name, m.privilege, 0, 'GRANT %1$s ON %2$s TO %3$s'
    FROM (SELECT * FROM wanted EXCEPT SELECT a.label, a.column_name, a.grantee, a.privilege FROM actual a WHERE a.grantor = a.owner) m
    UNION ALL
    -- The schema may be the application's. It loses a privilege only while it holds nothing but Trilha's objects.
    SELECT 2, a.grantee, 'SCHEMA ' || h.oid::regnamespace, '', a.privilege_type, 0, 'REVOKE %1$s ON %2$s FROM %3$s CASCADE'
    FROM home h, aclexplode(h.nspacl) a
    WHERE a.grantee NOT IN (h.nspowner, h.owner) AND a.grantor = h.nspowner AND pg_has_role(h.nspowner, 'USAGE')
        AND (h.created_by_trilha OR (a.privilege_type = 'USAGE' AND pg_get_userbyid(a.grantee) = $1::text))
        AND NOT (a.privilege_type = 'USAGE' AND a.grantee IN (SELECT d.role FROM holder d UNION SELECT b.role FROM backup b))
        AND NOT EXISTS (SELECT FROM pg_class c WHERE c.relnamespace = h.oid AND c.relkind NOT IN ('i', 'I', 'c')
            AND c.oid NOT IN (SELECT o.oid FROM object o WHERE NOT o.is_routine))
        AND NOT EXISTS (SELECT FROM pg_proc p WHERE p.pronamespace = h.oid AND p.oid NOT IN (SELECT o.oid FROM object o WHERE o.is_routine))
    UNION ALL
    SELECT DISTINCT 4, d.role, 'SCHEMA ' || h.oid::regnamespace, '', 'USAGE', 0::oid, 'GRANT %1$s ON %2$s TO %3$s' FROM home h, holder d
    WHERE d.role <> h.nspowner AND has_schema_privilege(h.oid, 'USAGE WITH GRANT OPTION')
        AND NOT EXISTS (SELECT FROM aclexplode(h.nspacl) a WHERE a.grantee = d.role AND a.privilege_type = 'USAGE')),
by_default(grantee, kind, privilege) AS MATERIALIZED (
    SELECT a.grantee, CASE d.defaclobjtype WHEN 'r' THEN 'TABLE' WHEN 'S' THEN 'SEQUENCE' WHEN 'f' THEN 'ROUTINE' WHEN 'n' THEN 'SCHEMA' END, a.privilege_type
    FROM home h, pg_default_acl d, aclexplode(d.defaclacl) a WHERE d.defaclnamespace IN (0, h.oid)
        AND (d.defaclrole IN (h.owner, quote_ident(current_user)::regrole::oid) OR d.defaclrole IN (SELECT o.owner FROM object o))),
new_object(label) AS MATERIALIZED (SELECT o.label FROM object o WHERE o.is_new
    UNION ALL SELECT 'SCHEMA ' || h.oid::regnamespace FROM home h, last_step s WHERE s.restored OR s.manifest IS NULL),
staged AS (SELECT CASE WHEN n.stage IN (1, 4) OR pg_get_userbyid(n.grantee) = $1::text
            OR (n.grantee = 0 AND ($1::text = 'public' OR EXISTS (SELECT FROM listed l WHERE l.is_new)))
            OR (n.stage = 2 AND n.column_name = '' AND n.label IN (SELECT * FROM new_object)
                AND (n.grantee, split_part(n.label, ' ', 1), n.privilege) IN (SELECT * FROM by_default)) THEN n.stage ELSE 5 END AS stage,
        n.grantee, n.label, n.column_name, n.privilege, n.grantor, n.pattern FROM needed n)
SELECT n.stage, CASE n.grantee WHEN 0 THEN 'public' ELSE pg_get_userbyid(n.grantee)::text END, n.label,
    format(n.pattern, string_agg(n.privilege || coalesce(' (' || quote_ident(nullif(n.column_name, '')) || ')', ''), ', ' ORDER BY n.privilege, n.column_name),
        n.label, CASE n.grantee WHEN 0 THEN 'PUBLIC' ELSE n.grantee::regrole::text END, n.grantor::regrole)
FROM staged n GROUP BY n.stage, n.grantee, n.label, n.grantor, n.pattern
UNION ALL SELECT 6, pg_get_userbyid(b.role)::text, 'SCHEMA billing', NULL FROM backup b ORDER BY 1, 2, 3
$_$;
CREATE FUNCTION billing.outbox_rights_repair(joining text, leaving text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    statements text[];
    one text;
BEGIN
    PERFORM pg_advisory_xact_lock(7526741208934106114);
    FOR pass IN 1..8 LOOP
        SELECT array_agg(d.statement ORDER BY d.stage, d.role_name, d.object) INTO statements FROM "billing".outbox_rights_differences(leaving) d
        WHERE (coalesce(joining, leaving) IS NULL AND d.stage < 5) OR (d.role_name = joining AND d.stage = 4) OR (d.role_name = leaving AND d.stage > 1);
        IF statements IS NULL THEN RETURN; END IF;
        BEGIN
            FOREACH one IN ARRAY statements LOOP EXECUTE one; END LOOP;
        EXCEPTION WHEN insufficient_privilege THEN
            RAISE EXCEPTION 'cannot repair the rights (%): have the object''s owner run: %', SQLERRM, one USING ERRCODE = 'insufficient_privilege';
        END;
    END LOOP;
    -- PostgreSQL answers some statements of a role that is not the owner with a warning and no effect.
    RAISE EXCEPTION 'cannot repair the rights: have the object''s owner run: %', one USING ERRCODE = 'insufficient_privilege';
END
$$;
CREATE FUNCTION billing.outbox_route_add(type_pattern text, destination_name text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
#variable_conflict use_column
DECLARE
    d smallint;
BEGIN
    LOCK TABLE "billing".outbox_destination IN SHARE ROW EXCLUSIVE MODE; -- two that add a destination at once
    SELECT t.destination INTO d FROM "billing".outbox_destination t WHERE t.name = outbox_route_add.destination_name;
    IF d IS NULL THEN
        SELECT min(n) INTO d FROM generate_series(0, 62) n WHERE NOT EXISTS (SELECT 1 FROM "billing".outbox_destination t WHERE t.destination = n);
        IF d IS NULL THEN
            d := "billing".outbox_destination_take_over(outbox_route_add.destination_name);
        ELSE
            INSERT INTO "billing".outbox_destination (destination, name) VALUES (d, outbox_route_add.destination_name);
        END IF;
    END IF;
    INSERT INTO "billing".outbox_route (type_pattern, destination) VALUES (outbox_route_add.type_pattern, d) ON CONFLICT DO NOTHING;
    INSERT INTO "billing".outbox_route_history (type_pattern, destination_name)
    VALUES (outbox_route_add.type_pattern, outbox_route_add.destination_name) ON CONFLICT DO NOTHING;
END
$$;
CREATE FUNCTION billing.outbox_route_remove(type_pattern text, destination_name text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    DELETE FROM "billing".outbox_route r USING "billing".outbox_destination d
    WHERE d.destination = r.destination AND r.type_pattern = outbox_route_remove.type_pattern AND d.name = outbox_route_remove.destination_name;
    RETURN FOUND;
END
$$;
CREATE FUNCTION billing.outbox_route_search(message_type text) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    targets bigint;
    elsewhere text;
BEGIN
    SELECT h.holder INTO elsewhere FROM "billing".outbox_path h WHERE NOT h.importing AND (h.type_pattern = message_type
        OR (right(h.type_pattern, 1) = '*' AND starts_with(message_type, left(h.type_pattern, -1)))) LIMIT 1;
    IF elsewhere IS NOT NULL THEN
        RAISE EXCEPTION '% still delivers this message_type: stop it, then `trilha outbox take`', elsewhere USING ERRCODE = 'TL015';
    END IF;
    SELECT bit_or(1::bigint << r.destination) INTO targets FROM "billing".outbox_route r
    WHERE r.type_pattern = message_type OR (right(r.type_pattern, 1) = '*' AND starts_with(message_type, left(r.type_pattern, -1)));
    IF targets IS NULL THEN
        RAISE EXCEPTION 'no route takes this message_type: add one with outbox_route_add' USING ERRCODE = 'TL002';
    END IF;
    RETURN targets;
END
$$;
CREATE FUNCTION billing.outbox_route_states() RETURNS TABLE(type_pattern text, destination text, installed boolean)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    PERFORM FROM "billing".outbox_routing LIMIT 0;
    RETURN QUERY SELECT coalesce(r.type_pattern, h.type_pattern), coalesce(r.destination, h.destination_name), r.type_pattern IS NOT NULL
    FROM "billing".outbox_routes() r FULL JOIN "billing".outbox_route_history h ON h.type_pattern = r.type_pattern AND h.destination_name = r.destination;
END
$$;
CREATE FUNCTION billing.outbox_routes() RETURNS TABLE(type_pattern text, destination text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT r.type_pattern, d.name FROM "billing".outbox_route r JOIN "billing".outbox_destination d ON d.destination = r.destination ORDER BY 1, 2
$$;
CREATE FUNCTION billing.outbox_routing_renew() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    LOCK TABLE "billing".outbox_routing IN SHARE ROW EXCLUSIVE MODE;
    UPDATE "billing".outbox_routing r SET destinations = r.destinations WHERE r.lowest = '';
    WITH pattern AS MATERIALIZED ( -- a path is a route to NULL
        SELECT (right(x.type_pattern, 1) = '*') AS is_open, CASE WHEN right(x.type_pattern, 1) = '*' THEN left(x.type_pattern, -1) ELSE x.type_pattern END AS beginning,
            x.destination
        FROM (SELECT r.type_pattern, r.destination FROM "billing".outbox_route r UNION ALL SELECT h.type_pattern, NULL FROM "billing".outbox_path h) x),
    border AS MATERIALIZED (
        SELECT '' AS lowest UNION SELECT p.beginning FROM pattern p
        UNION SELECT CASE WHEN p.is_open THEN "billing".outbox_text_behind(p.beginning) ELSE p.beginning || chr(1) END FROM pattern p),
    fresh AS MATERIALIZED (
        SELECT b.lowest, CASE WHEN bool_and(m.destination IS NOT NULL) THEN bit_or(1::bigint << m.destination) END AS destinations
        FROM border b LEFT JOIN (
            SELECT e.lowest, p.destination FROM border e JOIN pattern p ON p.beginning = e.lowest WHERE NOT p.is_open
            UNION ALL SELECT e.lowest, p.destination FROM border e JOIN pattern p ON starts_with(e.lowest, p.beginning) WHERE p.is_open) m ON m.lowest = b.lowest
        WHERE b.lowest IS NOT NULL GROUP BY b.lowest),
    gone AS (DELETE FROM "billing".outbox_routing r WHERE NOT EXISTS (SELECT FROM fresh f WHERE f.lowest = r.lowest))
    INSERT INTO "billing".outbox_routing AS r (lowest, destinations) SELECT f.lowest, f.destinations FROM fresh f
    ON CONFLICT (lowest) DO UPDATE SET destinations = EXCLUDED.destinations WHERE r.destinations IS DISTINCT FROM EXCLUDED.destinations;
    RETURN NULL;
END
$$;
CREATE FUNCTION billing.outbox_sent_sequence(p_destination smallint, p_aggregate bigint, p_sequence bigint) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT r.sent_sequence FROM "billing".outbox_renumbered r WHERE (r.aggregate_id, r.destination, r.aggregate_sequence) = (p_aggregate, p_destination, p_sequence)
$$;
CREATE FUNCTION billing.outbox_sequence_advance(p_table regclass, p_column text, p_move boolean) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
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
CREATE FUNCTION billing.outbox_sequence_guard() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    IF TG_NARGS = 0 THEN
        PERFORM "billing".outbox_sequence_advance(TG_RELID, 'id', true);
    ELSE
        PERFORM "billing".outbox_sequence_advance('"billing".outbox_aggregate', 'aggregate_id', true);
    END IF;
    RETURN NULL;
END
$$;
CREATE FUNCTION billing.outbox_service_grants() RETURNS TABLE(credential text, destination text, tenant_id text, company_id text, operation text, granted boolean, at timestamp with time zone, user_name text, reason text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT DISTINCT ON (c.credential, d.name, c.tenant_id, c.company_id, c.operation) c.credential, d.name, c.tenant_id, nullif(c.company_id, ''),
        c.operation, c.action = 'trilha.service-grant.granted', c.at, c.user_name, c.reason
    FROM "billing".outbox_service_change c CROSS JOIN "billing".outbox_destination_name(c.destination, c.at) d (name)
    ORDER BY c.credential, d.name, c.tenant_id, c.company_id, c.operation, c.id DESC
$$;
CREATE FUNCTION billing.outbox_service_may(p_credential text, p_destination smallint, p_tenants text[], p_companies text[], p_operations text[]) RETURNS TABLE(credential text, proven boolean, granted boolean)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
#variable_conflict use_column
DECLARE
    asked text := coalesce(p_credential, session_user);
    is_proven boolean := EXISTS (SELECT 1 FROM pg_roles r WHERE r.rolname = asked AND pg_has_role(session_user, r.oid, 'MEMBER'));
BEGIN
    RETURN QUERY SELECT asked, is_proven, is_proven AND coalesce((SELECT c.action = 'trilha.service-grant.granted' FROM "billing".outbox_service_change c
        WHERE c.credential = asked AND c.destination = p_destination AND c.tenant_id = x.tenant_id
            AND c.company_id = coalesce(x.company_id, '') AND c.operation = x.operation ORDER BY c.id DESC LIMIT 1), false)
    FROM unnest(p_tenants, p_companies, p_operations) WITH ORDINALITY x (tenant_id, company_id, operation, place) ORDER BY x.place;
END
$$;
CREATE FUNCTION billing.outbox_service_set(p_grant boolean, p_credential text, p_destination text, p_tenant text, p_company text, p_operation text, p_user text, p_reason text) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    d smallint := "billing".outbox_destination_number(p_destination);
    wanted text := CASE WHEN p_grant THEN 'trilha.service-grant.granted' ELSE 'trilha.service-grant.revoked' END;
    stands text;
BEGIN
    IF p_grant AND NOT EXISTS (SELECT 1 FROM pg_roles r WHERE r.rolname = p_credential) THEN
        RAISE EXCEPTION 'a service credential is a role of the database, under which its workers log in, and there is none of this name'
            USING ERRCODE = 'TL013';
    END IF;
    LOCK TABLE "billing".outbox_service_change IN SHARE ROW EXCLUSIVE MODE;
    SELECT c.action INTO stands FROM "billing".outbox_service_change c WHERE c.credential = p_credential AND c.destination = d AND c.tenant_id = p_tenant
        AND c.company_id = coalesce(p_company, '') AND c.operation = p_operation ORDER BY c.id DESC LIMIT 1;
    IF NOT p_grant AND stands IS NULL THEN
        RAISE EXCEPTION 'there is no such grant; `trilha service list` shows them' USING ERRCODE = 'TL014';
    END IF;
    IF stands = wanted THEN RETURN false; END IF;
    INSERT INTO "billing".outbox_service_change (action, credential, destination, tenant_id, company_id, operation, user_name, reason)
    VALUES (wanted, p_credential, d, p_tenant, coalesce(p_company, ''), p_operation, p_user, p_reason);
    RETURN true;
END
$$;
CREATE FUNCTION billing.outbox_set_paused(p_destination text, p_paused boolean, p_user text, p_reason text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    d smallint := "billing".outbox_destination_number(p_destination);
    restoring boolean;
BEGIN
    SELECT s.dispatch_held INTO restoring FROM "billing".outbox_state s FOR UPDATE;
    IF p_paused THEN
        INSERT INTO "billing".outbox_pause (destination, user_name, reason) VALUES (d, p_user, p_reason) ON CONFLICT DO NOTHING;
    ELSE
        DELETE FROM "billing".outbox_pause p WHERE p.destination = d;
    END IF;
    IF NOT FOUND THEN RETURN false; END IF;
    INSERT INTO "billing".outbox_breaker (destination, version, dispatch_held) VALUES (d, 0, p_paused OR restoring)
    ON CONFLICT (destination) DO UPDATE SET dispatch_held = EXCLUDED.dispatch_held;
    INSERT INTO "billing".outbox_upkeep (action, subject, user_name, reason)
    VALUES (CASE WHEN p_paused THEN 'trilha.outbox-destination.paused' ELSE 'trilha.outbox-destination.resumed' END, p_destination, p_user, p_reason);
    PERFORM "billing".outbox_hint();
    RETURN true;
END
$$;
CREATE FUNCTION billing.outbox_set_tenant_paused(p_tenant text, p_destination text, p_paused boolean, p_user text, p_reason text) RETURNS TABLE(changed bigint, known boolean)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
DECLARE
    chosen smallint;
BEGIN
    IF coalesce(p_tenant, '') = '' OR p_paused IS NULL THEN RAISE EXCEPTION 'p_tenant and p_paused are required' USING ERRCODE = '22023'; END IF;
    IF p_destination IS NOT NULL OR NOT EXISTS (SELECT FROM "billing".outbox_destination) THEN chosen := "billing".outbox_destination_number(p_destination); END IF;
    PERFORM FROM "billing".outbox_state s FOR UPDATE;
    WITH paused AS (INSERT INTO "billing".outbox_tenant_pause (destination, tenant_id, user_name, reason) SELECT d.destination, p_tenant, p_user, p_reason
        FROM "billing".outbox_destination d WHERE p_paused AND d.destination = coalesce(chosen, d.destination) ON CONFLICT DO NOTHING RETURNING destination),
    resumed AS (DELETE FROM "billing".outbox_tenant_pause p
        WHERE NOT p_paused AND p.tenant_id = p_tenant COLLATE "C" AND p.destination = coalesce(chosen, p.destination) RETURNING p.destination)
    INSERT INTO "billing".outbox_upkeep (action, subject, user_name, reason)
    SELECT CASE WHEN p_paused THEN 'trilha.outbox-destination.paused' ELSE 'trilha.outbox-destination.resumed' END, d.name || ' for tenant ' || p_tenant, p_user, p_reason
    FROM "billing".outbox_destination d WHERE d.destination IN (TABLE paused UNION ALL TABLE resumed) ORDER BY d.destination;
    GET DIAGNOSTICS changed = ROW_COUNT;
    known := EXISTS (SELECT FROM "billing".outbox_aggregate a WHERE a.tenant_id = p_tenant COLLATE "C");
    IF NOT known AND p_paused THEN RAISE WARNING 'this outbox has no message of that tenant: check the spelling'; END IF;
    IF changed > 0 THEN PERFORM "billing".outbox_hint(); END IF;
    RETURN NEXT;
END
$$;
CREATE FUNCTION billing.outbox_settle(p_destination smallint, p_places tid[], p_tenants text[], p_dues timestamp with time zone[], p_aggregates bigint[], p_tokens bigint[], p_nexts bigint[], p_drained bigint[], p_delays bigint[], p_codes text[], p_errors text[]) RETURNS TABLE(settled boolean)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    RETURN QUERY SELECT s.settled FROM "billing".outbox_settle(p_destination, p_places, p_tenants, p_dues, p_aggregates, p_tokens, p_nexts, p_drained, p_delays,
        p_codes, p_errors, NULL, pg_postmaster_start_time()) s;
END
$$;
CREATE FUNCTION billing.outbox_settle(p_destination smallint, p_places tid[], p_tenants text[], p_dues timestamp with time zone[], p_aggregates bigint[], p_tokens bigint[], p_nexts bigint[], p_drained bigint[], p_delays bigint[], p_codes text[], p_errors text[], p_messages uuid[], p_server timestamp with time zone) RETURNS TABLE(settled boolean)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET enable_memoize TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
DECLARE
    n integer := coalesce(array_length(p_tenants, 1), 0);
    done boolean[] := array_fill(false, ARRAY[n]);
    i bigint;
    places bigint[]; -- of those that are still ours, in the arrays that were given
    rows_at tid[];   -- and where their lanes lie: locked, so they stay there
    types text[];
    keys text[];
    heads bigint[];
    moved record;
    idle bigint[];   -- places whose aggregates nobody is writing to
    idle_at tid[];
    idle_last bigint[]; -- their last messages
    asleep_at tid[]; -- where the aggregates lie whose lanes go
    asleep_count bigint;
    asides bigint[] := '{}';
    any_keys boolean;
    keyed bigint[];
BEGIN
    IF p_server IS DISTINCT FROM pg_postmaster_start_time() THEN p_places := NULL; END IF;
    -- Whoever settles waits for a lane only while its token is still the one that was given, and so never for another that settles but for itself, when an
    -- answer was lost; then both go in the order of aggregates. A subquery that locks is not turned around, whatever a plan thinks of the table.
    SELECT array_agg(x.place), array_agg(o.row_at), array_agg(o.aggregate_type), array_agg(o.aggregate_key), array_agg(o.head_sequence)
    INTO places, rows_at, types, keys, heads
    FROM (SELECT u.* FROM unnest(p_places, p_aggregates, p_tokens) WITH ORDINALITY u (row_at, aggregate_id, token, place) ORDER BY u.aggregate_id) x
    CROSS JOIN LATERAL (SELECT l.ctid AS row_at, l.aggregate_type, l.aggregate_key, l.head_sequence, l.state::text AS state, l.due_at
        FROM "billing".outbox_lane l WHERE l.ctid = x.row_at AND l.lease_token = x.token FOR UPDATE OFFSET 0) o
    WHERE o.state = 'L' AND o.due_at = p_dues[x.place];
    IF cardinality(places) = n THEN
        done := array_fill(true, ARRAY[n]);
    ELSE -- 'L' is looked at afterwards: in the look-up it would let a plan walk the leases of the tenant
        FOREACH i IN ARRAY coalesce(places, '{}') LOOP done[i] := true; END LOOP;
        SELECT array_agg(x.place) AS places, array_agg(o.row_at) AS rows_at, array_agg(o.aggregate_type) AS types, array_agg(o.aggregate_key) AS keys,
            array_agg(o.head_sequence) AS heads INTO moved
        FROM (SELECT u.* FROM unnest(p_tenants, p_dues, p_aggregates, p_tokens, done, p_messages, p_nexts)
                WITH ORDINALITY u (tenant_id, due_at, aggregate_id, token, done, message_id, next, place)
            WHERE NOT u.done AND (u.message_id IS NULL OR (SELECT m.aggregate_id = u.aggregate_id AND m.aggregate_sequence IN (u.next - 1, u.next)
                FROM "billing".outbox_message m WHERE m.message_id = u.message_id))
            ORDER BY u.aggregate_id) x
        CROSS JOIN LATERAL (SELECT l.ctid AS row_at, l.aggregate_type, l.aggregate_key, l.head_sequence, l.state::text AS state FROM "billing".outbox_lane l
            WHERE l.destination = p_destination AND l.tenant_id = x.tenant_id AND l.due_at = x.due_at AND l.aggregate_id = x.aggregate_id
                AND l.lease_token = x.token AND l.state <> 'X' FOR UPDATE OFFSET 0) o
        WHERE o.state = 'L';
        FOREACH i IN ARRAY coalesce(moved.places, '{}') LOOP done[i] := true; END LOOP;
        places := places || moved.places;
        rows_at := rows_at || moved.rows_at;
        types := types || moved.types;
        keys := keys || moved.keys;
        heads := heads || moved.heads;
    END IF;
    IF places IS NULL THEN
        RETURN QUERY SELECT unnest(done);
        RETURN;
    END IF;
    BEGIN
        INSERT INTO "billing".outbox_delivery (aggregate_id, destination, sequence_from, sequence_to, delivered_at)
        SELECT p_aggregates[x.place], p_destination, x.head, p_nexts[x.place] - 1, clock_timestamp() FROM unnest(places, heads) x (place, head)
        WHERE p_nexts[x.place] > x.head;
    EXCEPTION WHEN unique_violation THEN -- only after heads were set back by hand; to expect it would cost each lane as much again
        INSERT INTO "billing".outbox_delivery (aggregate_id, destination, sequence_from, sequence_to, delivered_at)
        SELECT p_aggregates[x.place], p_destination, x.head, p_nexts[x.place] - 1, clock_timestamp() FROM unnest(places, heads) x (place, head)
        WHERE p_nexts[x.place] > x.head ON CONFLICT DO NOTHING;
    END;
    IF p_messages IS NULL AND FOUND THEN -- a worker of version 0.1.0 delivered something, and does not close the breaker itself
        UPDATE "billing".outbox_breaker b SET version = b.version + 1, failing_since = NULL, failures = 0, lanes = 0, opened_at = NULL, probes = 0, probe_at = NULL,
            retry_at = NULL, requested = false
        WHERE b.destination = p_destination AND b.failing_since IS NOT NULL AND (b.retry_at > clock_timestamp()) IS NOT TRUE;
    END IF;
    IF 1 = ANY (p_drained) THEN
        SELECT array_agg(x.place), array_agg(x.row_at), array_agg(a.row_at), array_agg(a.last_sequence), bool_or(a.lane_keys)
        INTO idle, idle_at, asleep_at, idle_last, any_keys
        FROM unnest(places, rows_at, types, keys) x (place, row_at, aggregate_type, aggregate_key)
        CROSS JOIN LATERAL (SELECT g.ctid AS row_at, g.last_sequence, g.lane_keys FROM "billing".outbox_aggregate g
            WHERE p_drained[x.place] = 1 AND p_delays[x.place] IS NULL AND g.tenant_id = p_tenants[x.place] AND g.aggregate_type = x.aggregate_type
                AND g.aggregate_key = x.aggregate_key FOR UPDATE SKIP LOCKED) a;
        WITH parked AS ( -- whose last message was delivered has none left; else what is behind the head may be for other destinations
            DELETE FROM "billing".outbox_lane o USING unnest(idle, idle_at, asleep_at, idle_last) x (place, row_at, aggregate_at, last_sequence)
            WHERE o.ctid = x.row_at AND (x.last_sequence < p_nexts[x.place] OR NOT EXISTS (SELECT 1 FROM "billing".outbox_message m
                WHERE m.aggregate_id = p_aggregates[x.place] AND m.aggregate_sequence >= p_nexts[x.place] AND (m.destinations >> p_destination) & 1 = 1))
            RETURNING x.aggregate_at)
        SELECT array_agg(p.aggregate_at) INTO asleep_at FROM parked p;
        UPDATE "billing".outbox_aggregate a SET awake = a.awake & ~(1::bigint << p_destination) WHERE a.ctid = ANY (asleep_at) AND NOT a.lane_keys;
        GET DIAGNOSTICS asleep_count = ROW_COUNT;
        IF any_keys THEN
            keyed := ARRAY(SELECT a.aggregate_id FROM "billing".outbox_aggregate a WHERE a.ctid = ANY (asleep_at) AND a.lane_keys);
            DELETE FROM "billing".outbox_lane_key k WHERE k.aggregate_id = ANY (keyed) AND k.destination = p_destination;
            asleep_count := asleep_count + cardinality(keyed);
            -- From now on READ COMMITTED producers use lane keys too, since the next transaction on their aggregate may have a snapshot.
            PERFORM FROM "billing".outbox_state t WHERE t.id = 1 AND NOT t.lane_keys FOR UPDATE SKIP LOCKED;
            IF FOUND THEN UPDATE "billing".outbox_state t SET lane_keys = true WHERE t.id = 1; END IF;
        END IF;
        IF asleep_count <> coalesce(cardinality(asleep_at), 0) THEN -- a lane that is gone while its bit says that it is there would never be made again
            RAISE EXCEPTION 'an aggregate moved while it was locked' USING ERRCODE = 'serialization_failure';
        END IF;
        IF asleep_count = cardinality(places) THEN
            FOREACH settled IN ARRAY done LOOP RETURN NEXT; END LOOP; -- a query would cost more to start than a small batch does to return
            RETURN;
        END IF;
    END IF;
    IF -2 <= ANY (p_delays) THEN
        PERFORM "billing".outbox_attempt_add(p_destination, p_aggregates[x.place], p_nexts[x.place], clock_timestamp(),
            (SELECT o.lease_owner FROM "billing".outbox_lane o WHERE o.ctid = x.row_at), p_codes[x.place], p_errors[x.place])
        FROM unnest(places, rows_at) x (place, row_at) WHERE p_delays[x.place] >= -1;
        FOREACH i IN ARRAY places LOOP
            CONTINUE WHEN p_delays[i] IS DISTINCT FROM -2;
            -- The path's row stays locked, so that whoever takes over wakes this lane too; a row that is gone by now lets it go on.
            PERFORM 1 FROM "billing".outbox_path h JOIN "billing".outbox_message m ON h.type_pattern = m.message_type
                OR (right(h.type_pattern, 1) = '*' AND starts_with(m.message_type, left(h.type_pattern, -1)))
            WHERE m.aggregate_id = p_aggregates[i] AND m.aggregate_sequence = p_nexts[i] FOR KEY SHARE OF h;
            IF FOUND THEN asides := asides || i; END IF;
        END LOOP;
    END IF;
    -- The others: parked ones are gone.
    UPDATE "billing".outbox_lane o SET
        state = CASE WHEN p_delays[x.place] = -1 THEN 'X' ELSE 'R' END,
        head_sequence = p_nexts[x.place],
        attempts = CASE WHEN p_nexts[x.place] = o.head_sequence THEN o.attempts ELSE 0 END + coalesce(p_delays[x.place] >= -1 AND p_drained[x.place] <> 2, false)::int,
        empty_polls = CASE WHEN p_delays[x.place] IS NULL AND p_drained[x.place] = 1 AND p_nexts[x.place] = o.head_sequence THEN o.empty_polls + 1 ELSE 0 END,
        due_at = CASE WHEN x.place = ANY (asides) THEN '9999-12-31 00:00:00+00' ELSE clock_timestamp() END + interval '1 ms' * CASE
            WHEN p_delays[x.place] IS NOT NULL THEN greatest(p_delays[x.place], 0)
            WHEN p_drained[x.place] <> 1 THEN -p_drained[x.place]
            WHEN x.place = ANY (idle) THEN 0 -- idle and not parked: more was committed meanwhile
            ELSE least(1000, 5 * 2 ^ least(o.empty_polls, 8)) END,
        lease_owner = NULL,
        failing_since = coalesce(CASE WHEN p_nexts[x.place] = o.head_sequence AND o.attempts > coalesce(o.expired_leases, 0) THEN o.failing_since END,
            CASE WHEN p_delays[x.place] >= -1 THEN clock_timestamp() END),
        -- Only a result of the head ends the suspicion that it crashes its process.
        expired_leases = CASE WHEN p_nexts[x.place] = o.head_sequence
            AND (p_delays[x.place] IS NULL OR p_codes[x.place] IN ('NO_HANDLER', 'GIVEN_BACK', 'LEASES_RAN_OUT')) THEN o.expired_leases END,
        spared = CASE WHEN p_drained[x.place] = 2 THEN true END,
        -- A head that failed before and is only given back keeps its cause.
        error_code = CASE WHEN p_delays[x.place] IS NULL AND p_nexts[x.place] = o.head_sequence AND o.failed_at IS NOT NULL THEN o.error_code ELSE p_codes[x.place] END,
        error_text = CASE WHEN p_delays[x.place] IS NULL AND p_nexts[x.place] = o.head_sequence AND o.failed_at IS NOT NULL THEN o.error_text ELSE p_errors[x.place] END,
        failed_at = CASE WHEN p_delays[x.place] >= -1 THEN clock_timestamp() WHEN p_delays[x.place] IS NULL AND p_nexts[x.place] = o.head_sequence THEN o.failed_at END
    FROM unnest(places, rows_at) x (place, row_at) WHERE o.ctid = x.row_at;
    RETURN QUERY SELECT unnest(done);
END
$$;
CREATE FUNCTION billing.outbox_space_crashes(p_destination smallint, p_backoff_ms bigint, p_backoff_max_ms bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    begun constant timestamptz := clock_timestamp();
    blamed bigint;
    similar_rows tid[];
BEGIN
    WITH suspect AS (SELECT l.ctid AS row_at, l.expired_leases >= 3 AS is_blamed, (SELECT m.message_type FROM "billing".outbox_message m
            WHERE m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence AND (m.destinations >> l.destination) & 1 = 1
            ORDER BY m.aggregate_sequence LIMIT 1) AS message_type
        FROM "billing".outbox_lane l WHERE l.destination = p_destination AND l.expired_leases > 0 AND l.attempts > 0
            AND (l.state <> 'X' OR l.state = 'X' AND l.failed_at > begun - interval '1 hour'))
    SELECT count(*) FILTER (WHERE s.is_blamed), array_agg(s.row_at) INTO blamed, similar_rows FROM suspect s
    WHERE s.message_type IN (SELECT b.message_type FROM suspect b WHERE b.is_blamed);
    UPDATE "billing".outbox_lane o SET due_at = begun + o.expired_leases * interval '1 us' WHERE o.ctid = ANY (ARRAY(SELECT l.ctid FROM "billing".outbox_lane l
        WHERE l.ctid = ANY (similar_rows) AND l.state = 'R' AND l.due_at < begun FOR UPDATE SKIP LOCKED));
    IF blamed < 2 THEN RETURN; END IF;
    INSERT INTO "billing".outbox_breaker (destination, version, crash_pause_until)
    VALUES (p_destination, 0, begun + least(5 * p_backoff_ms * 2 ^ least(blamed - 2, 20), p_backoff_max_ms) * interval '1 ms')
    ON CONFLICT (destination) DO UPDATE SET crash_pause_until = EXCLUDED.crash_pause_until;
END
$$;
CREATE FUNCTION billing.outbox_stalls() RETURNS TABLE(destination text, lanes bigint, seconds bigint, locked_by bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET jit TO 'off'
    AS $$
#variable_conflict use_column
DECLARE
    begun constant timestamptz := statement_timestamp();
    d record;
    held jsonb;
    lockers jsonb; -- process ids by transaction id
    old_lockers jsonb;
    horizon_age integer;
    idle boolean;
    sending boolean;
BEGIN
    FOR d IN SELECT o.destination, o.name, begun - max(w.expected_by - w.seen_at) AS horizon, min(w.started_at) AS started_at
        FROM "billing".outbox_destination o JOIN "billing".outbox_worker w ON w.holds ? o.name AND w.expected_by >= begun GROUP BY o.destination, o.name ORDER BY o.name LOOP
        CONTINUE WHEN d.started_at > d.horizon OR "billing".outbox_hold(d.name) IS NOT NULL
            OR EXISTS (SELECT FROM (SELECT u.action, u.at FROM "billing".outbox_upkeep u ORDER BY u.id DESC LIMIT 100) u
                WHERE u.action = 'trilha.outbox-destination.resumed' AND u.at > d.horizon);
        -- The start of another role's transaction is hidden. It is old if its id precedes that of a delivery from before the horizon.
        horizon_age := (SELECT age(x.xmin) FROM "billing".outbox_delivery x WHERE x.delivered_at BETWEEN d.horizon - interval '1 hour' AND d.horizon ORDER BY x.delivered_at DESC LIMIT 1);
        SELECT jsonb_object_agg(a.backend_xid::text, a.pid),
            jsonb_object_agg(a.backend_xid::text, a.pid) FILTER (WHERE coalesce(a.xact_start < d.horizon, age(a.backend_xid) > horizon_age))
        INTO lockers, old_lockers FROM pg_stat_activity a WHERE a.backend_xid IS NOT NULL AND a.datname = current_database();
        idle := (SELECT x.delivered_at FROM "billing".outbox_delivery x WHERE x.delivered_at > d.horizon AND x.destination = d.destination ORDER BY 1 DESC LIMIT 1) IS NULL;
        CONTINUE WHEN NOT idle AND old_lockers IS NULL;
        SELECT idle AND (max(l.failed_at) > d.horizon) IS NOT TRUE, bool_or(l.state = 'L' AND l.due_at > begun) INTO idle, sending
        FROM "billing".outbox_lane l WHERE l.destination = d.destination;
        held := "billing".outbox_tenant_holds(d.name);
        RETURN QUERY SELECT d.name, count(*), extract(epoch FROM begun - min(x.since))::bigint, min((lockers ->> x.locker)::bigint)
        FROM (SELECT l.state, l.xmax::text AS locker, CASE WHEN l.state = 'R' THEN l.due_at
                -- A lease is longer than the time limit, so its lane is stalled 5 s after the first expiry.
                ELSE least(l.due_at, (SELECT min(e.at) FROM (SELECT a.at FROM "billing".outbox_attempt a WHERE a.aggregate_id = l.aggregate_id AND a.destination = l.destination
                    ORDER BY a.at DESC LIMIT coalesce(l.expired_leases, 0)) e)) - (begun - d.horizon) + interval '5 s' END AS since
            FROM "billing".outbox_lane l WHERE l.destination = d.destination AND l.state <> 'X' AND NOT held ? l.tenant_id) x
        WHERE x.since < d.horizon AND ((idle AND (x.state = 'L' OR NOT sending)) OR old_lockers ? x.locker) HAVING count(*) > 0;
    END LOOP;
END
$$;
CREATE FUNCTION billing.outbox_state_copy() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    UPDATE "billing".outbox_routing r SET minimum_sequence = s.minimum_sequence, lane_keys = s.lane_keys FROM "billing".outbox_state s
    WHERE (r.minimum_sequence, r.lane_keys) <> (s.minimum_sequence, s.lane_keys);
    RETURN NULL;
END
$$;
CREATE FUNCTION billing.outbox_status() RETURNS TABLE(destination text, ready bigint, waiting bigint, leased bigint, dead bigint, head_at timestamp with time zone, held bigint, held_because text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
    WITH tenant AS MATERIALIZED (SELECT jsonb_object_agg(o.name, "billing".outbox_tenant_holds(o.name)) FROM "billing".outbox_destination o),
    hold AS MATERIALIZED (SELECT o.name, o.destination, "billing".outbox_hold(o.name) AS hold FROM "billing".outbox_destination o) -- once for each, not for each lane
    SELECT x.name, count(*) FILTER (WHERE x.state = 'R' AND x.attempts = 0 AND x.held IS NULL),
        count(*) FILTER (WHERE x.state = 'R' AND x.attempts > 0 AND x.held IS NULL),
        count(*) FILTER (WHERE x.state = 'L' AND x.held IS NULL), count(*) FILTER (WHERE x.state = 'X'),
        min((SELECT m.created_at FROM "billing".outbox_message m WHERE m.aggregate_id = x.aggregate_id AND m.aggregate_sequence >= x.head_sequence
            AND (m.destinations >> x.destination) & 1 = 1 ORDER BY m.aggregate_sequence LIMIT 1)),
        count(x.held), string_agg(DISTINCT x.held, ', ' ORDER BY x.held)
    FROM (SELECT h.name, h.destination, l.state, l.attempts, l.aggregate_id, l.head_sequence,
            CASE WHEN l.state = 'R' THEN CASE WHEN l.due_at >= '9999-12-31 00:00:00+00' THEN l.error_code ELSE coalesce((TABLE tenant) #>> ARRAY[h.name, l.tenant_id], h.hold) END
                WHEN l.state = 'L' AND l.due_at <= statement_timestamp() THEN coalesce((TABLE tenant) #>> ARRAY[h.name, l.tenant_id], h.hold) END AS held
        FROM hold h
        LEFT JOIN "billing".outbox_lane l ON l.destination = h.destination) x
    GROUP BY x.name ORDER BY x.name
$$;
CREATE FUNCTION billing.outbox_subject_applied(p_erasures jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    INSERT INTO "billing".outbox_subject_erasure AS x SELECT e ->> 0, (e ->> 1)::bigint FROM jsonb_array_elements(p_erasures) e ORDER BY 1
    ON CONFLICT (subject_id) DO UPDATE SET erased_us = excluded.erased_us WHERE x.erased_us < excluded.erased_us
$$;
CREATE FUNCTION billing.outbox_subject_begin(p_search uuid, p_subject text, p_user text, p_reason text) RETURNS integer
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    WITH added AS (INSERT INTO "billing".outbox_subject_search (id, subject_id, user_name, reason) VALUES (p_search, p_subject, p_user, p_reason)
        ON CONFLICT (id) DO NOTHING RETURNING id)
    SELECT CASE WHEN EXISTS (SELECT FROM added) THEN (EXISTS (SELECT FROM "billing".outbox_message) OR EXISTS (SELECT FROM "billing".outbox_delayed))::integer
        WHEN EXISTS (WITH held AS MATERIALIZED (SELECT * FROM pg_locks l WHERE l.granted)
            SELECT FROM held w JOIN held x USING (virtualtransaction), "billing".outbox_subject_search s
            WHERE w.database = (SELECT d.oid FROM pg_database d WHERE d.datname = current_database())
                AND w.relation IN ('"billing".outbox_message'::regclass, '"billing".outbox_delayed'::regclass)
                AND w.mode = 'RowExclusiveLock' AND x.mode = 'ExclusiveLock' AND s.id = p_search AND age(x.transactionid) > age(s.xmin)) THEN -2
        ELSE -1 END
$$;
CREATE FUNCTION billing.outbox_subject_check(p_search uuid) RETURNS void
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM "billing".outbox_subject_search s WHERE s.id = p_search AND s.database_role = session_user
            AND s.at > statement_timestamp() - interval '1 day') THEN
        RAISE EXCEPTION 'this role has started no such search in the last day: call outbox_subject_begin first' USING ERRCODE = 'TL006';
    END IF;
END
$$;
CREATE FUNCTION billing.outbox_subject_delayed_erase(p_message uuid, p_revision bigint, p_payload text, p_written_us bigint, p_user text, p_reason text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    last bigint;
BEGIN
    SELECT d.revision INTO last FROM "billing".outbox_delayed d WHERE d.message_id = p_message AND extract(epoch FROM d.written_at) * 1000000 = p_written_us FOR UPDATE;
    IF NOT FOUND THEN RETURN 'gone'; END IF;
    IF last <> p_revision THEN RETURN 'changed'; END IF;
    UPDATE "billing".outbox_delayed d SET payload = p_payload, revision = last + 1 WHERE d.message_id = p_message;
    INSERT INTO "billing".outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
    VALUES ('trilha.outbox-message.corrected', 0, 0, p_message, p_user, p_reason);
    RETURN 'erased';
END
$$;
CREATE FUNCTION billing.outbox_subject_delayed_page(p_search uuid, p_tenant text, p_after uuid, p_limit bigint) RETURNS TABLE(message_id uuid, tenant_id text, message_type text, version text, origin text, aggregate_key text, written_us bigint, revision bigint, payload text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
    SELECT "billing".outbox_subject_check(p_search);
    SELECT d.message_id, d.tenant_id, d.message_type, d.version, d.origin, d.aggregate_key, (extract(epoch FROM d.written_at) * 1000000)::bigint, d.revision,
        CASE WHEN d.wanted THEN d.payload END
    FROM (SELECT j.*, p_tenant IS NULL OR j.tenant_id = p_tenant COLLATE "C" AS wanted, row_number() OVER (ORDER BY j.message_id) AS n FROM "billing".outbox_delayed j
        WHERE j.message_id >= coalesce(p_after, '00000000-0000-0000-0000-000000000000') AND j.message_id IS DISTINCT FROM p_after ORDER BY j.message_id LIMIT 5000) d
    WHERE d.wanted OR d.n = 5000 ORDER BY d.message_id LIMIT p_limit
$$;
CREATE FUNCTION billing.outbox_subject_erase(p_message uuid, p_revision bigint, p_payload text, p_diff text, p_user text, p_reason text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
DECLARE
    m "billing".outbox_message%ROWTYPE;
    last bigint;
    texts text[];
BEGIN
    SELECT * INTO m FROM "billing".outbox_message o WHERE o.message_id = p_message;
    PERFORM FROM "billing".outbox_aggregate a WHERE a.tenant_id = m.tenant_id AND a.aggregate_type = m.aggregate_type AND a.aggregate_key = m.aggregate_key FOR UPDATE;
    PERFORM FROM "billing".outbox_lane l WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id
        AND l.destination IN (SELECT d.destination FROM "billing".outbox_destination d) ORDER BY l.destination FOR UPDATE;
    PERFORM FROM "billing".outbox_message o WHERE o.message_id = p_message FOR UPDATE;
    IF NOT FOUND THEN RETURN 'gone'; END IF;
    IF EXISTS (SELECT FROM "billing".outbox_lane l WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id AND l.state = 'L'
            AND l.due_at > clock_timestamp() AND l.head_sequence <= m.aggregate_sequence AND (m.destinations >> l.destination) & 1 = 1) THEN
        RETURN 'leased';
    END IF;
    SELECT coalesce(max(r.revision), 1) INTO last FROM "billing".outbox_revision r WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence;
    IF last <> p_revision OR (last = 1 AND p_payload IS NULL) THEN RETURN 'changed'; END IF;
    IF p_payload IS NOT NULL THEN
        last := last + 1;
        INSERT INTO "billing".outbox_revision (message_id, aggregate_id, aggregate_sequence, revision, user_name, reason, diff, accepted, payload)
        SELECT p_message, m.aggregate_id, m.aggregate_sequence, last, p_user, p_reason, p_diff, string_agg(v.destination, ', ' ORDER BY v.destination), p_payload
        FROM "billing".producer_outbox v WHERE v.message_id = p_message AND v.status = 'Dispatched';
    END IF;
    UPDATE "billing".outbox_message o SET payload = '{"trilha_apagado":{}}' WHERE o.message_id = p_message;
    UPDATE "billing".outbox_revision r SET payload = NULL WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence AND r.revision < last
        AND r.payload IS NOT NULL;
    texts := ARRAY(SELECT a.error_text FROM "billing".outbox_attempt a WHERE a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence
        UNION SELECT l.error_text FROM "billing".outbox_lane l WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id
            AND l.head_sequence = m.aggregate_sequence);
    UPDATE "billing".outbox_attempt a SET error_text = NULL WHERE a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence;
    UPDATE "billing".outbox_lane l SET error_text = NULL WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id AND l.error_text = ANY (texts);
    -- The holder of an expired lease may still wake up, and must settle nothing.
    UPDATE "billing".outbox_lane l SET state = 'R', attempts = l.attempts + 1, lease_owner = NULL, due_at = clock_timestamp()
    WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id AND l.state = 'L' AND l.head_sequence <= m.aggregate_sequence
        AND (m.destinations >> l.destination) & 1 = 1;
    UPDATE "billing".outbox_breaker b SET error_text = NULL, version = b.version + 1 WHERE b.error_text = ANY (texts);
    UPDATE "billing".outbox_receipt f SET note = NULL WHERE f.message_id = p_message AND f.source <> 'correction' AND f.note IS NOT NULL;
    UPDATE "billing".outbox_operation o SET reconciliation = '[removed]' WHERE o.aggregate_id = m.aggregate_id AND o.aggregate_sequence = m.aggregate_sequence
        AND o.action = 'trilha.outbox-message.discarded';
    INSERT INTO "billing".outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
    VALUES ('trilha.outbox-message.corrected', m.aggregate_id, m.aggregate_sequence, p_message, p_user, p_reason);
    RETURN 'erased';
END
$$;
CREATE FUNCTION billing.outbox_subject_message(p_search uuid, p_message uuid) RETURNS TABLE(kind text, destination text, content text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
    SELECT "billing".outbox_subject_check(p_search);
    SELECT 'delivery', v.destination, v.status FROM "billing".producer_outbox v WHERE v.message_id = p_message
    UNION ALL
    SELECT x.kind, d.name, x.content FROM "billing".outbox_message m CROSS JOIN LATERAL (
        SELECT 'attempt', a.destination, a.error_text FROM "billing".outbox_attempt a WHERE a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence
        UNION SELECT 'attempt', w.destination, nullif(w.body, '') FROM "billing".outbox_answer w
            WHERE w.aggregate_id = m.aggregate_id AND w.aggregate_sequence = m.aggregate_sequence
        UNION SELECT 'receipt', f.destination, f.note FROM "billing".outbox_receipt f WHERE f.message_id = m.message_id AND f.source <> 'correction'
        UNION SELECT 'receipt', o.destination, nullif(o.reconciliation, '[removed]') FROM "billing".outbox_operation o WHERE o.aggregate_id = m.aggregate_id
            AND o.aggregate_sequence = m.aggregate_sequence AND o.action = 'trilha.outbox-message.discarded') x (kind, destination, content)
    JOIN "billing".outbox_destination d ON d.destination = x.destination WHERE m.message_id = p_message AND x.content IS NOT NULL
$$;
CREATE FUNCTION billing.outbox_subject_page(p_search uuid, p_tenant text, p_aggregate bigint, p_sequence bigint, p_limit bigint) RETURNS TABLE(aggregate_id bigint, aggregate_sequence bigint, message_id uuid, tenant_id text, message_type text, version text, origin text, aggregate_key text, created_us bigint, revision bigint, payload text, earlier text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
    SELECT "billing".outbox_subject_check(p_search);
    SELECT m.aggregate_id, m.aggregate_sequence, m.message_id, m.tenant_id, m.message_type, m.version, m.origin, m.aggregate_key,
        (extract(epoch FROM coalesce(m.written_at, m.created_at)) * 1000000)::bigint,
        coalesce(r.revision, 1), CASE WHEN m.wanted THEN coalesce(r.payload, m.payload) END,
        CASE WHEN m.wanted AND r.revision IS NOT NULL THEN array_to_json(m.payload || ARRAY(SELECT e.payload FROM "billing".outbox_revision e
            WHERE e.aggregate_id = m.aggregate_id AND e.aggregate_sequence = m.aggregate_sequence AND e.revision < r.revision ORDER BY e.revision))::text END
    FROM (SELECT w.* FROM (SELECT j.*, p_tenant IS NULL OR j.tenant_id = p_tenant COLLATE "C" AS wanted,
                row_number() OVER (ORDER BY j.aggregate_id, j.aggregate_sequence) AS n
            FROM "billing".outbox_message j WHERE (j.aggregate_id, j.aggregate_sequence) > (p_aggregate, p_sequence)
            ORDER BY j.aggregate_id, j.aggregate_sequence LIMIT 5000) w WHERE w.wanted OR w.n = 5000 LIMIT p_limit) m
    LEFT JOIN LATERAL (SELECT v.revision, v.payload FROM "billing".outbox_revision v WHERE v.aggregate_id = m.aggregate_id
        AND v.aggregate_sequence = m.aggregate_sequence ORDER BY v.revision DESC LIMIT 1) r ON true
    ORDER BY m.aggregate_id, m.aggregate_sequence
$$;
CREATE FUNCTION billing.outbox_subject_pending(p_erasures jsonb) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
    SELECT count(*) FROM jsonb_array_elements(p_erasures) e
    WHERE CASE WHEN NOT EXISTS (SELECT FROM "billing".outbox_subject_erasure x WHERE x.subject_id = e ->> 0 AND x.erased_us >= (e ->> 1)::bigint)
        THEN (e ->> 1)::bigint >= (SELECT extract(epoch FROM least((SELECT min(coalesce(m.written_at, m.created_at)) FROM "billing".outbox_message m),
            (SELECT min(d.written_at) FROM "billing".outbox_delayed d),
            (SELECT min(i.accepted_at) FROM "billing".inbox_message i WHERE i.result IS NOT NULL))) * 1000000) END
$$;
CREATE FUNCTION billing.outbox_suspects() RETURNS TABLE(destination text, message_id uuid, message_type text, crashes bigint, dead boolean, next_at timestamp with time zone, paused_until timestamp with time zone)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET jit TO 'off'
    AS $$
    SELECT d.name, m.message_id, m.message_type, l.expired_leases::bigint, l.state = 'X', CASE WHEN l.state = 'R' THEN greatest(l.due_at, b.crash_pause_until) END,
        CASE WHEN row_number() OVER (PARTITION BY l.destination ORDER BY l.expired_leases DESC, l.aggregate_id) = 1 THEN b.crash_pause_until END
    FROM (SELECT o.destination, o.aggregate_id, o.head_sequence, o.expired_leases, o.state, o.due_at FROM "billing".outbox_lane o
        WHERE o.expired_leases > 0 AND o.attempts > 0 ORDER BY o.state = 'X', o.expired_leases DESC, o.aggregate_id LIMIT 10) l
    JOIN "billing".outbox_destination d ON d.destination = l.destination
    LEFT JOIN "billing".outbox_breaker b ON b.destination = l.destination AND b.crash_pause_until > statement_timestamp()
    CROSS JOIN LATERAL (SELECT h.message_id, h.message_type FROM "billing".outbox_message h WHERE h.aggregate_id = l.aggregate_id
        AND h.aggregate_sequence >= l.head_sequence AND (h.destinations >> l.destination) & 1 = 1 ORDER BY h.aggregate_sequence LIMIT 1) m
    ORDER BY l.expired_leases DESC, l.aggregate_id
$$;
CREATE FUNCTION billing.outbox_suspects_apart(p_rows tid[], p_worker text) RETURNS tid[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    kept tid[] := '{}';
    row_at tid;
    crashes integer;
    allowed integer;
BEGIN
    FOREACH row_at IN ARRAY p_rows LOOP
        SELECT CASE WHEN l.state = 'L' THEN coalesce(l.expired_leases, 0) + 1 WHEN l.attempts > 0 THEN l.expired_leases END INTO crashes
        FROM "billing".outbox_lane l WHERE l.ctid = row_at;
        IF crashes > 0 THEN
            allowed := coalesce(allowed, "billing".outbox_crashes_allowed(p_worker));
            CONTINUE WHEN crashes > allowed;
            allowed := CASE crashes WHEN 1 THEN 1 ELSE 0 END;
        END IF;
        kept := kept || row_at;
    END LOOP;
    RETURN kept;
END
$$;
CREATE FUNCTION billing.outbox_tenant_audit_write(tenant_id text, entity text, entity_id text, change_type text, action text, user_name text DEFAULT NULL::text, metadata jsonb DEFAULT NULL::jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    same_owner boolean := (SELECT bool_and(pg_get_userbyid(p.proowner) = current_user) FROM pg_proc p
        WHERE p.proname = 'tenant_audit_write' AND p.pronamespace = to_regnamespace('core'));
BEGIN
    IF same_owner IS NULL THEN
        RAISE EXCEPTION 'the audit trail of this database is missing or outdated: run `trilha init` on it' USING ERRCODE = 'TL072';
    ELSIF NOT same_owner THEN
        RAISE EXCEPTION 'the audit trail and this outbox have different owners: give them one, or call core.tenant_audit_write, with the duty writer'
            USING ERRCODE = '42501';
    END IF;
    PERFORM core.tenant_audit_write(tenant_id, entity, entity_id, change_type, action, user_name, metadata);
END
$$;
CREATE FUNCTION billing.outbox_tenant_backlogs(p_tenant text, p_limit bigint) RETURNS TABLE(tenant_id text, destination text, lanes bigint, dead bigint, leased bigint, backlog bigint, failing bigint, paused boolean)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET enable_hashjoin TO 'on'
    SET enable_nestloop TO 'off'
    SET work_mem TO '16MB'
    SET jit TO 'off'
    AS $$
    WITH open AS MATERIALIZED (SELECT a.aggregate_id, a.last_sequence FROM "billing".outbox_aggregate a
        WHERE a.aggregate_id = ANY (ARRAY(SELECT l.aggregate_id FROM "billing".outbox_lane l WHERE p_tenant IS NULL OR l.tenant_id = p_tenant COLLATE "C")))
    SELECT x.tenant_id, d.name, x.lanes, x.dead, x.leased, x.backlog, x.failing,
        (x.destination, x.tenant_id) IN (SELECT p.destination, p.tenant_id FROM "billing".outbox_tenant_pause p)
    FROM (SELECT l.tenant_id, l.destination, count(*) AS lanes, count(*) FILTER (WHERE l.state = 'X') AS dead,
            count(*) FILTER (WHERE l.state = 'L' AND l.due_at > statement_timestamp()) AS leased,
            count(*) FILTER (WHERE l.state <> 'X' AND (l.attempts > 0 OR l.failed_at IS NOT NULL) AND l.due_at < '9999-12-31 00:00:00+00') AS failing,
            sum(CASE WHEN l.head_sequence < (SELECT "billing".outbox_last_jump()) -- the lane may span a jump of the sequence
                THEN (SELECT count(*) FROM "billing".outbox_message m WHERE m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence)
                ELSE greatest(a.last_sequence - l.head_sequence + 1, 0) END)::bigint AS backlog
        FROM "billing".outbox_lane l LEFT JOIN open a ON a.aggregate_id = l.aggregate_id
        WHERE p_tenant IS NULL OR l.tenant_id = p_tenant COLLATE "C" GROUP BY l.tenant_id, l.destination) x
    JOIN "billing".outbox_destination d ON d.destination = x.destination ORDER BY x.lanes DESC, x.tenant_id, d.name COLLATE "C" LIMIT p_limit
$$;
CREATE FUNCTION billing.outbox_tenant_holds(p_destination text) RETURNS jsonb
    LANGUAGE sql STABLE
    SET jit TO 'off'
    AS $$
    SELECT coalesce((SELECT jsonb_object_agg(t.tenant_id, CASE WHEN t.error_code = 'WEBHOOK_GONE' THEN 'ENDPOINT_GONE' ELSE 'BREAKER_OPEN' END)
            FROM "billing".outbox_tenant_breaker t WHERE t.destination = d.destination AND t.state IN ('open', 'held')), '{}')
        || coalesce((SELECT jsonb_object_agg(p.tenant_id, 'TENANT_PAUSED'::text) FROM "billing".outbox_tenant_pause p WHERE p.destination = d.destination), '{}')
    FROM "billing".outbox_destination d WHERE d.name = p_destination AND coalesce("billing".outbox_hold(p_destination), '') IN ('', 'BREAKER_OPEN', 'ROUTE_REMOVED')
$$;
CREATE FUNCTION billing.outbox_tenant_states(p_tenant text, p_limit bigint) RETURNS TABLE(tenant_id text, destination text, breaker text, lanes bigint, failures bigint, failing_since timestamp with time zone, probe_at timestamp with time zone, retry_at timestamp with time zone, error_code text, error_text text, message_type text, paused_at timestamp with time zone, paused_by text, pause_reason text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
    SELECT x.tenant_id, d.name, coalesce(x.state, 'passing'), w.lanes, coalesce(x.failures, 0), x.failing_since, CASE WHEN x.opened_at IS NOT NULL THEN x.probe_at END,
        CASE WHEN x.retry_at > statement_timestamp() THEN x.retry_at END, x.error_code, w.error_text, w.message_type, x.paused_at, x.user_name, x.reason
    FROM (SELECT * FROM "billing".outbox_failing_tenants() t FULL JOIN "billing".outbox_tenant_pause p USING (destination, tenant_id)
        WHERE p_tenant IS NULL OR tenant_id = p_tenant COLLATE "C" ORDER BY p.paused_at, t.opened_at, tenant_id, destination LIMIT p_limit) x
    JOIN "billing".outbox_destination d ON d.destination = x.destination
    CROSS JOIN LATERAL (SELECT count(*) AS lanes, min(y.error_text COLLATE "C") FILTER (WHERE y.error_code = x.error_code) AS error_text,
            CASE WHEN min(y.message_type) = max(y.message_type) THEN min(y.message_type) END AS message_type
        FROM (SELECT l.error_code, l.error_text, CASE WHEN l.failed_at IS NOT NULL THEN (SELECT m.message_type FROM "billing".outbox_message m WHERE m.aggregate_id = l.aggregate_id
                AND m.aggregate_sequence >= l.head_sequence AND (m.destinations >> l.destination) & 1 = 1 ORDER BY m.aggregate_sequence LIMIT 1) END AS message_type
            FROM "billing".outbox_lane l WHERE l.destination = x.destination AND l.tenant_id = x.tenant_id AND l.state <> 'X' OFFSET 0) y) w
    ORDER BY x.paused_at, x.opened_at, x.tenant_id, x.destination
$$;
CREATE FUNCTION billing.outbox_tenants(p_tenant text, p_limit bigint) RETURNS TABLE(tenant_id text, destination text, lanes bigint, dead bigint, leased bigint, backlog bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT t.tenant_id, t.destination, t.lanes, t.dead, t.leased, t.backlog FROM "billing".outbox_tenant_backlogs(p_tenant, p_limit) t
$$;
CREATE FUNCTION billing.outbox_text_behind(beginning text) RETURNS text
    LANGUAGE plpgsql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    last_character integer;
BEGIN
    WHILE beginning <> '' LOOP
        last_character := ascii(right(beginning, 1));
        beginning := left(beginning, -1);
        IF last_character < 1114111 THEN -- U+10FFFF; behind U+D7FF come halves of characters, which no text has
            RETURN beginning || chr(CASE last_character WHEN 55295 THEN 57344 ELSE last_character + 1 END);
        END IF;
    END LOOP;
    RETURN NULL;
END
$$;
CREATE FUNCTION billing.outbox_throttled_tenants(p_destination smallint, p_limit bigint, p_with_slow boolean, p_started timestamp with time zone, p_failed_before timestamp with time zone) RETURNS TABLE(tenant_id text, version bigint, state text, failing_since timestamp with time zone, slow boolean, probe_due boolean)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
#variable_conflict use_column
DECLARE
    begun constant timestamptz := clock_timestamp();
BEGIN
    RETURN QUERY SELECT x.tenant_id, "billing".outbox_to_us(x.changed_at), x.state, x.failing_since, x.slow, x.probe_due
    FROM (VALUES (true), (false)) k (recovering) CROSS JOIN LATERAL (
        SELECT t.* FROM (SELECT b.tenant_id, b.changed_at, b.state, b.failing_since, b.served_at, b.slow_until IS NOT NULL AS slow,
                (b.probe_at > begun) IS NOT TRUE OR b.changed_at < p_started AS probe_due
            FROM "billing".outbox_tenant_breaker b WHERE b.destination = p_destination AND b.throttled_until > begun AND (b.state = 'passing') = k.recovering
                AND (b.retry_at > begun) IS NOT TRUE AND (p_with_slow OR b.slow_until IS NULL) ORDER BY b.served_at OFFSET 0) t
        WHERE (t.state <> 'held' OR t.probe_due)
            AND NOT EXISTS (SELECT FROM "billing".outbox_tenant_pause p WHERE p.destination = p_destination AND p.tenant_id = t.tenant_id OFFSET 0)
            AND EXISTS (SELECT FROM "billing".outbox_lane l WHERE l.destination = p_destination AND l.tenant_id = t.tenant_id AND l.state <> 'X'
                AND l.due_at <= CASE WHEN t.probe_due AND t.state IN ('open', 'held') THEN '9999-12-30 00:00:00+00' ELSE begun END
                AND (l.due_at <= begun OR (l.state = 'R' AND l.failed_at IS NOT NULL)) AND (l.failed_at >= p_failed_before) IS NOT TRUE OFFSET 0)
        LIMIT p_limit) x
    ORDER BY x.served_at;
END
$$;
CREATE FUNCTION billing.outbox_to_us(p_at timestamp with time zone) RETURNS bigint
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT (extract(epoch FROM p_at) * 1000000)::bigint
$$;
CREATE FUNCTION billing.outbox_trail(p_operation bigint, p_upkeep bigint, p_limit bigint, p_message uuid) RETURNS TABLE(kind bigint, id bigint, at timestamp with time zone, action text, user_name text, reason text, message_id uuid, destination text, reconciliation text, subject text, row_count bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_custom_plan'
    AS $$
BEGIN
    RETURN QUERY SELECT x.* FROM (
        (SELECT 0::bigint AS kind, o.id, o.at, o.action, o.user_name, o.reason, o.message_id,
            "billing".outbox_destination_name(o.destination, o.at), o.reconciliation, NULL::text, NULL::bigint
        FROM "billing".outbox_operation o WHERE o.id < p_operation AND (p_message IS NULL OR o.message_id = p_message) ORDER BY o.id DESC LIMIT p_limit)
        UNION ALL
        (SELECT 1, u.id, u.at, u.action, u.user_name, u.reason, NULL, NULL, NULL, u.subject, u.row_count
        FROM "billing".outbox_upkeep u WHERE u.id < p_upkeep AND p_message IS NULL ORDER BY u.id DESC LIMIT p_limit)) x
    ORDER BY min(x.at) OVER (PARTITION BY x.kind ORDER BY x.id DESC) DESC, x.kind, x.id DESC LIMIT p_limit;
END
$$;
CREATE FUNCTION billing.outbox_unreconciled(p_destination text, p_messages jsonb, OUT unknown bigint, OUT refused bigint) RETURNS record
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
    SELECT count(*) FILTER (WHERE h.refused IS NOT TRUE), count(*) FILTER (WHERE h.refused) FROM (
        SELECT (SELECT bool_and(a.error_code IN ('PAYLOAD_INVALID', 'PAYLOAD_NOT_OBJECT', 'PAYLOAD_TOO_LARGE', 'EVENT_TYPE_NOT_FOUND', 'EVENT_TYPE_DEPRECATED',
                    'EVENT_TYPE_WITHOUT_SCHEMA')) AND count(*) = max(a.attempt)
                FROM "billing".outbox_attempt a WHERE (a.aggregate_id, a.aggregate_sequence, a.destination) = (m.aggregate_id, m.aggregate_sequence, l.destination))
            AND NOT EXISTS (SELECT FROM "billing".outbox_operation o WHERE o.aggregate_id = m.aggregate_id AND o.action = 'trilha.outbox-message.resent') AS refused
        FROM jsonb_array_elements_text(p_messages) j (id) JOIN "billing".outbox_message m ON m.message_id = j.id::uuid
        JOIN "billing".outbox_lane l ON l.destination = (SELECT "billing".outbox_destination_number(p_destination)) AND l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id
        WHERE NOT (l.state = 'R' AND l.lease_token = 0) AND NOT EXISTS (SELECT FROM "billing".outbox_receipt f
            WHERE f.message_id = m.message_id AND f.destination = l.destination AND f.recorded_at >= coalesce(l.failed_at, '-infinity'))) h
$$;
CREATE FUNCTION billing.outbox_wake_failed_heads(p_destination text, p_limit bigint) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    begun constant timestamptz := clock_timestamp();
    d constant smallint := (SELECT o.destination FROM "billing".outbox_destination o WHERE o.name = p_destination);
BEGIN
    IF EXISTS (SELECT FROM "billing".outbox_breaker b WHERE b.destination = d AND b.retry_at > begun) THEN RETURN; END IF;
    UPDATE "billing".outbox_lane o SET due_at = begun WHERE o.ctid = ANY (ARRAY(SELECT l.ctid FROM "billing".outbox_lane l
        LEFT JOIN "billing".outbox_tenant_breaker t ON t.destination = l.destination AND t.tenant_id = l.tenant_id
        WHERE l.destination = d AND l.state = 'R' AND l.due_at > begun AND l.due_at < '9999-12-31 00:00:00+00' AND l.failed_at IS NOT NULL
            AND coalesce(l.expired_leases, 0) = 0 AND (t.retry_at > begun) IS NOT TRUE
            AND (l.spared IS NOT TRUE OR t.state = 'open' OR l.error_code = 'NO_HANDLER')
        LIMIT p_limit FOR UPDATE OF l SKIP LOCKED));
END
$$;
CREATE FUNCTION billing.outbox_watcher_answers(p_questions integer[], p_kinds text[], p_names text[], p_numbers bigint[]) RETURNS TABLE(question integer, yes boolean, spent_us bigint)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    begun timestamptz;
    number smallint;
    tenant text COLLATE "C";
    earliest timestamptz;
BEGIN
    FOREACH question IN ARRAY p_questions LOOP
        begun := clock_timestamp();
        IF p_kinds[question] = 'delayed' THEN
            yes := ("billing".outbox_delayed_next() <= p_numbers[question]) IS TRUE;
        ELSE
            SELECT d.destination INTO number FROM "billing".outbox_destination d WHERE d.name = p_names[question];
            tenant := '';
            FOR visit IN 0 .. 256 LOOP
                SELECT l.tenant_id, l.due_at INTO tenant, earliest FROM "billing".outbox_lane l
                WHERE l.destination = number AND l.state <> 'X' AND l.tenant_id > tenant ORDER BY l.tenant_id, l.due_at LIMIT 1;
                EXIT WHEN tenant IS NULL OR earliest <= begun;
            END LOOP;
            yes := tenant IS NOT NULL OR number IS NULL;
        END IF;
        spent_us := date_part('epoch', clock_timestamp() - begun) * 1000000;
        RETURN NEXT;
    END LOOP;
END
$$;
CREATE FUNCTION billing.outbox_withdrawal_check() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    IF NEW.destinations & ~OLD.destinations <> 0 OR OLD.destinations & ~NEW.destinations & ~(SELECT coalesce(bit_or(1::bigint << o.destination), 0)
            FROM "billing".outbox_operation o WHERE o.aggregate_id = OLD.aggregate_id AND o.aggregate_sequence = OLD.aggregate_sequence
                AND o.action = 'trilha.outbox-message.discarded') <> 0 THEN
        RAISE EXCEPTION 'outbox_message is insert-only: UPDATE refused' USING ERRCODE = 'TL001';
    END IF;
    RETURN NEW;
END
$$;
CREATE FUNCTION billing.outbox_worker_beat(p_worker text, p_destinations text, p_threads bigint, p_expected_ms bigint, p_sent bigint, p_failed bigint, p_dead_letters bigint, p_fenced bigint, p_holds text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    drained boolean;
BEGIN
    UPDATE "billing".outbox_worker w SET seen_at = clock_timestamp(), expected_by = clock_timestamp() + p_expected_ms * interval '1 ms',
        holds = p_holds::jsonb
    WHERE w.worker = p_worker RETURNING w.drain_at IS NOT NULL INTO drained;
    IF p_sent + p_failed + p_dead_letters + p_fenced > 0 THEN
        UPDATE "billing".outbox_total t SET sent = t.sent + p_sent, failed = t.failed + p_failed, dead_letters = t.dead_letters + p_dead_letters,
            fenced = t.fenced + p_fenced WHERE t.id = 1;
    END IF;
    IF drained IS NOT NULL THEN RETURN drained; END IF;
    DELETE FROM "billing".outbox_worker w WHERE w.worker IN (SELECT o.worker FROM "billing".outbox_worker o
        WHERE o.expected_by < clock_timestamp() - interval '1 day' ORDER BY o.worker FOR UPDATE SKIP LOCKED);
    INSERT INTO "billing".outbox_worker (worker, destinations, threads, started_at, seen_at, expected_by, holds)
    VALUES (p_worker, p_destinations, p_threads, clock_timestamp(), clock_timestamp(), clock_timestamp() + p_expected_ms * interval '1 ms', p_holds::jsonb)
    ON CONFLICT (worker) DO NOTHING;
    RETURN false;
END
$$;
CREATE FUNCTION billing.outbox_worker_beat(p_worker text, p_destinations text, p_threads bigint, p_expected_ms bigint, p_sent bigint, p_failed bigint, p_dead_letters bigint, p_fenced bigint, p_holds text, p_quota bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    drained boolean := "billing".outbox_worker_beat(p_worker, p_destinations, p_threads, p_expected_ms, p_sent, p_failed, p_dead_letters, p_fenced, p_holds);
BEGIN
    UPDATE "billing".outbox_worker w SET tenant_quota = p_quota WHERE w.worker = p_worker AND w.tenant_quota IS DISTINCT FROM p_quota;
    RETURN drained;
END
$$;
CREATE FUNCTION billing.outbox_worker_died(p_worker text, p_backoff_ms bigint, p_backoff_max_ms bigint, p_crashes_max bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    begun constant timestamptz := clock_timestamp();
    rows_at constant tid[] := ARRAY(SELECT l.ctid FROM "billing".outbox_lane l WHERE l.state = 'L' AND l.lease_owner = p_worker FOR UPDATE SKIP LOCKED);
    crashed_again constant smallint[] := ARRAY(SELECT DISTINCT l.destination FROM "billing".outbox_lane l WHERE l.ctid = ANY (rows_at) AND l.expired_leases > 0 ORDER BY 1);
BEGIN
    UPDATE "billing".outbox_lane l SET state = 'R', lease_owner = NULL, spared = NULL, expired_leases = coalesce(l.expired_leases, 0) + 1,
        attempts = "billing".outbox_lease_expired(l.destination, l.aggregate_id, l.head_sequence, least(l.due_at, begun), p_worker, l.attempts),
        due_at = CASE WHEN l.expired_leases + 1 BETWEEN 3 AND p_crashes_max - 1
            THEN greatest(l.due_at, begun + least(p_backoff_ms * 2 ^ least(l.expired_leases, 30), p_backoff_max_ms) * interval '1 ms') ELSE begun END
    WHERE l.ctid = ANY (rows_at);
    PERFORM "billing".outbox_space_crashes(d, p_backoff_ms, p_backoff_max_ms) FROM unnest(crashed_again) d;
    DELETE FROM "billing".outbox_worker w WHERE w.worker = p_worker;
    RETURN cardinality(rows_at);
END
$$;
CREATE FUNCTION billing.outbox_worker_drain(p_worker text, p_user text, p_reason text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    PERFORM 1 FROM "billing".outbox_worker w WHERE w.worker = p_worker FOR UPDATE;
    IF NOT FOUND THEN RAISE EXCEPTION 'no worker of this name is registered; `trilha worker list` names them' USING ERRCODE = 'TL012'; END IF;
    UPDATE "billing".outbox_worker w SET drain_at = clock_timestamp(), drain_user = p_user, drain_reason = p_reason
    WHERE w.worker = p_worker AND w.drain_at IS NULL;
    INSERT INTO "billing".outbox_upkeep (action, subject, user_name, reason) VALUES ('trilha.outbox-worker.drained', p_worker, p_user, p_reason);
END
$$;
CREATE FUNCTION billing.outbox_worker_end(p_worker text, p_sent bigint, p_failed bigint, p_dead_letters bigint, p_fenced bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    UPDATE "billing".outbox_total t SET sent = t.sent + p_sent, failed = t.failed + p_failed, dead_letters = t.dead_letters + p_dead_letters,
        fenced = t.fenced + p_fenced WHERE t.id = 1 AND p_sent + p_failed + p_dead_letters + p_fenced > 0;
    DELETE FROM "billing".outbox_worker w WHERE w.worker = p_worker
$$;
CREATE FUNCTION billing.outbox_worker_quota_scope(p_worker text, p_per_thread boolean) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    UPDATE "billing".outbox_worker w SET quota_per_thread = p_per_thread WHERE w.worker = p_worker AND w.quota_per_thread IS DISTINCT FROM p_per_thread;
END
$$;
CREATE FUNCTION billing.outbox_worker_set_hung(p_worker text, p_calls jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    UPDATE "billing".outbox_worker w SET hung_calls = p_calls WHERE w.worker = p_worker
$$;
CREATE FUNCTION billing.outbox_workers() RETURNS TABLE(worker text, status text, destinations text, threads bigint, leases bigint, started_at timestamp with time zone, seen_at timestamp with time zone, expected_by timestamp with time zone, drain_at timestamp with time zone, drain_user text, drain_reason text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT w.worker, CASE WHEN w.expected_by < clock_timestamp() THEN 'silent' WHEN w.drain_at IS NOT NULL THEN 'draining' ELSE 'running' END,
        w.destinations, w.threads, coalesce(h.leases, 0), w.started_at, w.seen_at, w.expected_by, w.drain_at, w.drain_user, w.drain_reason
    FROM "billing".outbox_worker w
    LEFT JOIN (SELECT l.lease_owner, count(*) AS leases FROM "billing".outbox_lane l WHERE l.state = 'L' AND l.due_at > clock_timestamp()
        GROUP BY l.lease_owner) h ON h.lease_owner = w.worker
    ORDER BY w.started_at, w.worker
$$;
CREATE TABLE billing.inbox_last_purge (
    id smallint NOT NULL,
    at timestamp with time zone NOT NULL,
    untracked boolean NOT NULL,
    CONSTRAINT inbox_last_purge_one CHECK ((id = 1))
);
CREATE TABLE billing.inbox_message (
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    consumer text NOT NULL COLLATE pg_catalog."C",
    message_id uuid NOT NULL,
    payload_sha256 text NOT NULL,
    accepted_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    result text,
    aggregate_type text COLLATE pg_catalog."C",
    aggregate_key text COLLATE pg_catalog."C",
    aggregate_sequence bigint
);
ALTER TABLE ONLY billing.inbox_message ALTER COLUMN result SET STATISTICS 0;
CREATE TABLE billing.inbox_order (
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    consumer text NOT NULL COLLATE pg_catalog."C",
    aggregate_type text NOT NULL COLLATE pg_catalog."C",
    aggregate_key text NOT NULL COLLATE pg_catalog."C",
    last_sequence bigint NOT NULL
);
CREATE TABLE billing.inbox_purged (
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    consumer text NOT NULL COLLATE pg_catalog."C",
    aggregate_type text NOT NULL COLLATE pg_catalog."C",
    aggregate_key text NOT NULL COLLATE pg_catalog."C",
    purged_sequence bigint DEFAULT 0 NOT NULL,
    untracked_sequence bigint DEFAULT 0 NOT NULL,
    accepted_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE billing.inbox_repeat (
    id bigint NOT NULL,
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    consumer text NOT NULL COLLATE pg_catalog."C",
    message_id uuid NOT NULL,
    outcome text NOT NULL,
    payload_sha256 text NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    CONSTRAINT inbox_repeat_outcome_known CHECK ((outcome = ANY (ARRAY['duplicate'::text, 'conflict'::text])))
);
ALTER TABLE billing.inbox_repeat ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME billing.inbox_repeat_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE billing.outbox_aggregate (
    aggregate_id bigint NOT NULL,
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    aggregate_type text NOT NULL COLLATE pg_catalog."C",
    aggregate_key text NOT NULL COLLATE pg_catalog."C",
    last_sequence bigint NOT NULL,
    last_created_at timestamp with time zone NOT NULL,
    awake bigint NOT NULL,
    woken bigint NOT NULL,
    lane_keys boolean DEFAULT false NOT NULL,
    deferred boolean DEFAULT false NOT NULL
)
WITH (fillfactor='50');
ALTER TABLE billing.outbox_aggregate ALTER COLUMN aggregate_id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME billing.outbox_aggregate_aggregate_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE billing.outbox_answer (
    aggregate_id bigint NOT NULL,
    aggregate_sequence bigint NOT NULL,
    destination smallint NOT NULL,
    at timestamp with time zone NOT NULL,
    error_code text,
    status bigint,
    duration_ms bigint,
    body text
);
ALTER TABLE ONLY billing.outbox_answer ALTER COLUMN body SET STATISTICS 0;
CREATE TABLE billing.outbox_attempt (
    aggregate_id bigint NOT NULL,
    aggregate_sequence bigint NOT NULL,
    destination smallint NOT NULL,
    attempt bigint NOT NULL,
    at timestamp with time zone NOT NULL,
    worker text,
    error_code text,
    error_text text
);
ALTER TABLE ONLY billing.outbox_attempt ALTER COLUMN error_text SET STATISTICS 0;
CREATE TABLE billing.outbox_breaker (
    destination smallint NOT NULL,
    version bigint NOT NULL,
    failing_since timestamp with time zone,
    failures bigint DEFAULT 0 NOT NULL,
    lanes bigint DEFAULT 0 NOT NULL,
    opened_at timestamp with time zone,
    probes bigint DEFAULT 0 NOT NULL,
    probe_at timestamp with time zone,
    retry_at timestamp with time zone,
    requested boolean DEFAULT false NOT NULL,
    error_code text,
    error_text text,
    dispatch_held boolean DEFAULT false NOT NULL,
    crash_pause_until timestamp with time zone
)
WITH (fillfactor='50');
ALTER TABLE ONLY billing.outbox_breaker ALTER COLUMN error_text SET STATISTICS 0;
CREATE TABLE billing.outbox_breaker_hold (
    destination smallint NOT NULL,
    failing_since timestamp with time zone NOT NULL,
    probed_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);
CREATE UNLOGGED TABLE billing.outbox_deferred_counter (
    aggregate_id bigint NOT NULL,
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    aggregate_type text NOT NULL COLLATE pg_catalog."C",
    aggregate_key text NOT NULL COLLATE pg_catalog."C"
);
CREATE TABLE billing.outbox_delayed (
    message_id uuid NOT NULL,
    due_at timestamp with time zone NOT NULL,
    written_at timestamp with time zone NOT NULL,
    destinations bigint NOT NULL,
    replacements bigint DEFAULT 0 NOT NULL,
    revision bigint DEFAULT 1 NOT NULL,
    id_taken boolean DEFAULT false NOT NULL,
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    delay_key text COLLATE pg_catalog."C",
    company_id text,
    aggregate_type text NOT NULL COLLATE pg_catalog."C",
    aggregate_key text NOT NULL COLLATE pg_catalog."C",
    message_type text NOT NULL,
    version text NOT NULL,
    origin text NOT NULL,
    correlation_id uuid NOT NULL,
    causation_id uuid,
    traceparent text,
    occurred_at timestamp with time zone NOT NULL,
    payload text NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.02', autovacuum_vacuum_threshold='2000', autovacuum_analyze_scale_factor='0.02');
ALTER TABLE ONLY billing.outbox_delayed ALTER COLUMN payload SET STATISTICS 0;
CREATE TABLE billing.outbox_delivery (
    aggregate_id bigint NOT NULL,
    destination smallint NOT NULL,
    sequence_from bigint NOT NULL,
    sequence_to bigint NOT NULL,
    delivered_at timestamp with time zone NOT NULL
);
CREATE TABLE billing.outbox_message (
    aggregate_id bigint NOT NULL,
    aggregate_sequence bigint NOT NULL,
    destinations bigint NOT NULL,
    created_at timestamp with time zone NOT NULL,
    message_id uuid NOT NULL,
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    company_id text,
    aggregate_type text NOT NULL COLLATE pg_catalog."C",
    aggregate_key text NOT NULL COLLATE pg_catalog."C",
    message_type text NOT NULL,
    version text NOT NULL,
    origin text NOT NULL,
    correlation_id uuid NOT NULL,
    causation_id uuid,
    traceparent text,
    occurred_at timestamp with time zone NOT NULL,
    payload text NOT NULL,
    written_at timestamp with time zone
);
ALTER TABLE ONLY billing.outbox_message ALTER COLUMN payload SET STATISTICS 0;
CREATE VIEW billing.outbox_delivered AS
 SELECT y.aggregate_id,
    y.destination,
    y.sequence_from,
    y.delivered_at,
    m.aggregate_sequence,
    m.message_id,
    m.tenant_id,
    m.aggregate_type,
    m.aggregate_key
   FROM (billing.outbox_delivery y
     JOIN billing.outbox_message m ON (((m.aggregate_id = y.aggregate_id) AND ((m.aggregate_sequence >= y.sequence_from) AND (m.aggregate_sequence <= y.sequence_to)))))
  WHERE (((m.destinations >> (y.destination)::integer) & (1)::bigint) = 1);
CREATE TABLE billing.outbox_destination (
    destination smallint NOT NULL,
    name text NOT NULL,
    CONSTRAINT outbox_destination_name_form CHECK ((name ~ '^[a-z][a-z0-9-]{0,62}$'::text)),
    CONSTRAINT outbox_destination_range CHECK (((destination >= 0) AND (destination <= 62)))
);
CREATE TABLE billing.outbox_lane (
    aggregate_id bigint NOT NULL,
    destination smallint NOT NULL,
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    aggregate_type text NOT NULL COLLATE pg_catalog."C",
    aggregate_key text NOT NULL COLLATE pg_catalog."C",
    head_sequence bigint NOT NULL,
    attempts integer DEFAULT 0 NOT NULL,
    empty_polls integer DEFAULT 0 NOT NULL,
    due_at timestamp with time zone NOT NULL,
    state "char" DEFAULT 'R'::"char" NOT NULL,
    lease_owner text,
    lease_token bigint DEFAULT 0 NOT NULL,
    error_code text,
    error_text text,
    failed_at timestamp with time zone,
    failing_since timestamp with time zone,
    spared boolean,
    expired_leases integer
)
WITH (fillfactor='80', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='2000', autovacuum_vacuum_cost_delay='0');
ALTER TABLE ONLY billing.outbox_lane ALTER COLUMN error_text SET STATISTICS 0;
ALTER TABLE ONLY billing.outbox_lane REPLICA IDENTITY FULL;
CREATE TABLE billing.outbox_lost (
    destination smallint NOT NULL,
    aggregate_id bigint NOT NULL,
    aggregate_sequence bigint NOT NULL
);
CREATE TABLE billing.outbox_route (
    type_pattern text NOT NULL,
    destination smallint NOT NULL,
    CONSTRAINT outbox_route_pattern_form CHECK (((type_pattern ~ '^[^*]{0,255}[*]?$'::text) AND (type_pattern <> ''::text)))
);
CREATE TABLE billing.outbox_service_change (
    id bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    action text NOT NULL,
    credential text NOT NULL,
    destination smallint NOT NULL,
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    company_id text NOT NULL COLLATE pg_catalog."C",
    operation text NOT NULL COLLATE pg_catalog."C",
    user_name text NOT NULL,
    database_role text DEFAULT SESSION_USER NOT NULL,
    reason text NOT NULL,
    CONSTRAINT outbox_service_change_action_known CHECK ((action = ANY (ARRAY['trilha.service-grant.granted'::text, 'trilha.service-grant.revoked'::text]))),
    CONSTRAINT outbox_service_change_reason_given CHECK (((reason <> ''::text) AND (user_name <> ''::text)))
);
CREATE TABLE billing.outbox_worker (
    worker text NOT NULL,
    destinations text NOT NULL,
    threads bigint NOT NULL,
    started_at timestamp with time zone NOT NULL,
    seen_at timestamp with time zone NOT NULL,
    expected_by timestamp with time zone NOT NULL,
    drain_at timestamp with time zone,
    drain_user text,
    drain_reason text,
    holds jsonb DEFAULT '{}'::jsonb NOT NULL,
    tenant_quota bigint,
    quota_per_thread boolean,
    hung_calls jsonb
)
WITH (fillfactor='50');
CREATE VIEW billing.outbox_destination_unused AS
 SELECT d.destination
   FROM billing.outbox_destination d
  WHERE ((NOT (EXISTS ( SELECT
           FROM billing.outbox_route r
          WHERE (r.destination = d.destination)))) AND (NOT (EXISTS ( SELECT
           FROM billing.outbox_worker w
          WHERE ((d.name = ANY (string_to_array(w.destinations, ', '::text))) AND (w.expected_by >= (now() - '1 day'::interval)))))) AND (NOT (EXISTS ( SELECT
           FROM billing.outbox_lane l
          WHERE (l.destination = d.destination)))) AND (NOT (EXISTS ( SELECT
           FROM billing.outbox_lost x
          WHERE (x.destination = d.destination)))) AND (NOT (EXISTS ( SELECT
           FROM billing.outbox_service_change c
          WHERE ((c.destination = d.destination) AND (c.action = 'trilha.service-grant.granted'::text) AND (NOT (EXISTS ( SELECT
                   FROM billing.outbox_service_change n
                  WHERE ((n.id > c.id) AND ((n.credential = c.credential) AND (n.destination = c.destination) AND (n.tenant_id = c.tenant_id) AND (n.company_id = c.company_id) AND (n.operation = c.operation)))))))))));
CREATE TABLE billing.outbox_duty (
    role_name text NOT NULL,
    duty text NOT NULL,
    granted boolean DEFAULT true NOT NULL
);
CREATE TABLE billing.outbox_former_destination (
    destination smallint NOT NULL,
    retired_at timestamp with time zone NOT NULL,
    name text NOT NULL
);
CREATE TABLE billing.outbox_handler (
    destination smallint NOT NULL,
    guarantee text NOT NULL,
    because text,
    worker text NOT NULL,
    declared_at timestamp with time zone NOT NULL,
    CONSTRAINT outbox_handler_guarantee_known CHECK ((guarantee = ANY (ARRAY['atomic'::text, 'durable'::text, 'best effort'::text]))),
    CONSTRAINT outbox_handler_reason_given CHECK (((guarantee <> 'best effort'::text) OR (because <> ''::text)))
);
CREATE SEQUENCE billing.outbox_highest_purged
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
CREATE TABLE billing.outbox_identity_change (
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    generation bigint NOT NULL,
    after_step bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    previous text NOT NULL,
    identity text NOT NULL,
    next_sequence bigint,
    newest_at timestamp with time zone
);
CREATE TABLE billing.outbox_import (
    name text NOT NULL,
    holder text NOT NULL,
    mapping jsonb NOT NULL,
    cut text,
    "position" text,
    total bigint NOT NULL,
    imported bigint DEFAULT 0 NOT NULL,
    digest numeric DEFAULT 0 NOT NULL,
    started_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    finished_at timestamp with time zone,
    closed boolean DEFAULT false NOT NULL,
    user_name text NOT NULL,
    database_role text DEFAULT SESSION_USER NOT NULL,
    reason text NOT NULL,
    CONSTRAINT outbox_import_reason_given CHECK (((reason <> ''::text) AND (user_name <> ''::text)))
);
CREATE TABLE billing.outbox_import_aggregate (
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    aggregate_type text NOT NULL COLLATE pg_catalog."C",
    aggregate_key text NOT NULL COLLATE pg_catalog."C",
    name text NOT NULL,
    imported bigint NOT NULL
);
CREATE TABLE billing.outbox_jump_rule (
    id bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    distance bigint,
    announced_until timestamp with time zone,
    user_name text NOT NULL,
    reason text NOT NULL,
    CONSTRAINT outbox_jump_rule_distance CHECK ((distance > 0))
);
CREATE TABLE billing.outbox_lane_key (
    aggregate_id bigint NOT NULL,
    destination smallint NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='2000', autovacuum_vacuum_cost_delay='0');
CREATE SEQUENCE billing.outbox_lease_token
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
CREATE TABLE billing.outbox_operation (
    id bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    action text NOT NULL,
    destination smallint,
    aggregate_id bigint NOT NULL,
    aggregate_sequence bigint NOT NULL,
    message_id uuid,
    user_name text NOT NULL,
    database_role text DEFAULT SESSION_USER NOT NULL,
    reason text NOT NULL,
    reconciliation text,
    CONSTRAINT outbox_operation_destination_named CHECK (((destination IS NOT NULL) OR (action = ANY (ARRAY['trilha.outbox-message.corrected'::text, 'trilha.outbox-message.revealed'::text])))),
    CONSTRAINT outbox_operation_discard_reconciled CHECK (((action <> 'trilha.outbox-message.discarded'::text) OR (reconciliation <> ''::text))),
    CONSTRAINT outbox_operation_reason_given CHECK (((reason <> ''::text) AND (user_name <> ''::text)))
);
ALTER TABLE ONLY billing.outbox_operation ALTER COLUMN reconciliation SET STATISTICS 0;
CREATE VIEW billing.outbox_message_settled AS
 SELECT m.aggregate_id,
    m.aggregate_sequence,
    m.created_at,
    COALESCE(( SELECT max(COALESCE(( SELECT 'infinity'::timestamp with time zone AS timestamptz
                   FROM billing.outbox_lost x
                  WHERE ((x.destination = d.destination) AND (x.aggregate_id = m.aggregate_id) AND (x.aggregate_sequence = m.aggregate_sequence))), ( SELECT o.at
                   FROM billing.outbox_operation o
                  WHERE ((o.aggregate_id = m.aggregate_id) AND (o.aggregate_sequence = m.aggregate_sequence) AND (o.destination = d.destination) AND (o.action = 'trilha.outbox-message.discarded'::text))), ( SELECT y.delivered_at
                   FROM billing.outbox_delivery y
                  WHERE ((y.aggregate_id = m.aggregate_id) AND (y.destination = d.destination) AND (y.sequence_from <= m.aggregate_sequence) AND (y.sequence_to >= m.aggregate_sequence))
                  ORDER BY y.sequence_from DESC
                 LIMIT 1), m.created_at)) AS max
           FROM billing.outbox_destination d
          WHERE (((m.destinations >> (d.destination)::integer) & (1)::bigint) = 1)), '-infinity'::timestamp with time zone) AS settled_at
   FROM billing.outbox_message m;
CREATE TABLE billing.outbox_migration (
    name text NOT NULL,
    checksum text NOT NULL,
    applied_at timestamp with time zone DEFAULT CURRENT_TIMESTAMP NOT NULL
);
ALTER TABLE billing.outbox_operation ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME billing.outbox_operation_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE billing.outbox_path (
    type_pattern text NOT NULL,
    holder text NOT NULL,
    held_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    user_name text NOT NULL,
    reason text NOT NULL,
    importing boolean DEFAULT false NOT NULL,
    CONSTRAINT outbox_path_holder_form CHECK (((char_length(holder) >= 1) AND (char_length(holder) <= 100))),
    CONSTRAINT outbox_path_pattern_form CHECK (((type_pattern ~ '^[^*]{0,255}[*]?$'::text) AND (type_pattern <> ''::text))),
    CONSTRAINT outbox_path_reason_given CHECK (((reason <> ''::text) AND (user_name <> ''::text)))
);
CREATE TABLE billing.outbox_pause (
    destination smallint NOT NULL,
    paused_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    user_name text NOT NULL,
    reason text NOT NULL
);
CREATE TABLE billing.outbox_purge_queue (
    stage text NOT NULL,
    at timestamp with time zone NOT NULL,
    aggregate_id bigint NOT NULL,
    aggregate_sequence bigint NOT NULL
);
CREATE TABLE billing.outbox_purge_schedule (
    id smallint NOT NULL,
    at timestamp with time zone NOT NULL,
    settings text NOT NULL,
    CONSTRAINT outbox_purge_schedule_id_check CHECK ((id = 1))
);
CREATE TABLE billing.outbox_purged (
    aggregate_id bigint NOT NULL,
    destination smallint NOT NULL,
    last_sequence bigint NOT NULL,
    delivered_at timestamp with time zone
);
CREATE TABLE billing.outbox_upkeep (
    id bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    action text NOT NULL,
    subject text NOT NULL,
    older_than timestamp with time zone,
    row_count bigint,
    user_name text NOT NULL,
    database_role text DEFAULT SESSION_USER NOT NULL,
    reason text NOT NULL,
    CONSTRAINT outbox_upkeep_action_known CHECK ((action = ANY (ARRAY['trilha.outbox-worker.drained'::text, 'trilha.outbox-message.purged'::text, 'trilha.inbox-message.purged'::text, 'trilha.outbox-path.held'::text, 'trilha.outbox-path.taken'::text, 'trilha.outbox-message.imported'::text, 'trilha.outbox-destination.paused'::text, 'trilha.outbox-destination.resumed'::text, 'trilha.outbox-destination.probed'::text, 'trilha.outbox-delayed.cancelled'::text, 'trilha.outbox-receipt.purged'::text, 'trilha.outbox-aggregate.purged'::text, 'trilha.inbox-mark.purged'::text]))),
    CONSTRAINT outbox_upkeep_purge_counted CHECK (((action !~~ '%.purged'::text) OR ((older_than IS NOT NULL) AND (row_count IS NOT NULL)))),
    CONSTRAINT outbox_upkeep_reason_given CHECK (((reason <> ''::text) AND (user_name <> ''::text)))
);
CREATE VIEW billing.outbox_purged_last AS
 SELECT p.aggregate_id,
    p.destination,
    p.last_sequence,
    COALESCE(( SELECT
                CASE
                    WHEN (y.sequence_to >= p.last_sequence) THEN y.delivered_at
                    ELSE NULL::timestamp with time zone
                END AS "case"
           FROM billing.outbox_delivery y
          WHERE ((y.aggregate_id = p.aggregate_id) AND (y.destination = p.destination) AND (y.sequence_from <= p.last_sequence))
          ORDER BY y.sequence_from DESC
         LIMIT 1), p.delivered_at, ( SELECT max(u.older_than) AS max
           FROM billing.outbox_upkeep u
          WHERE (u.action = 'trilha.outbox-message.purged'::text))) AS delivered_at,
    (EXISTS ( SELECT
           FROM billing.outbox_lost x
          WHERE ((x.destination = p.destination) AND (x.aggregate_id = p.aggregate_id) AND (x.aggregate_sequence <= p.last_sequence)))) AS lost
   FROM billing.outbox_purged p;
CREATE TABLE billing.outbox_receipt (
    id bigint NOT NULL,
    message_id uuid NOT NULL,
    aggregate_id bigint NOT NULL,
    aggregate_sequence bigint NOT NULL,
    destination smallint NOT NULL,
    revision bigint NOT NULL,
    fact text NOT NULL,
    operation_id text,
    stated_at timestamp with time zone NOT NULL,
    recorded_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    source text NOT NULL,
    user_name text NOT NULL,
    note text,
    CONSTRAINT outbox_receipt_fact_known CHECK ((fact = ANY (ARRAY['Received'::text, 'Applied'::text, 'Refused'::text, 'Unknown'::text, 'Conflict'::text]))),
    CONSTRAINT outbox_receipt_source_known CHECK ((source = ANY (ARRAY['operator'::text, 'query'::text, 'callback'::text, 'correction'::text]))),
    CONSTRAINT outbox_receipt_user_given CHECK ((user_name <> ''::text))
);
ALTER TABLE ONLY billing.outbox_receipt ALTER COLUMN note SET STATISTICS 0;
ALTER TABLE billing.outbox_receipt ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME billing.outbox_receipt_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE billing.outbox_renumbered (
    aggregate_id bigint NOT NULL,
    destination smallint NOT NULL,
    aggregate_sequence bigint NOT NULL,
    sent_sequence bigint NOT NULL,
    refused_sequence bigint NOT NULL,
    step bigint NOT NULL
);
CREATE TABLE billing.outbox_restore_step (
    id bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    action text NOT NULL,
    identity text NOT NULL,
    next_sequence bigint,
    newest_at timestamp with time zone,
    last_grant bigint,
    destination text,
    unsettled bigint,
    missing bigint,
    highest_sequence bigint,
    grants text,
    user_name text NOT NULL,
    database_role text DEFAULT SESSION_USER NOT NULL,
    reason text NOT NULL
);
CREATE VIEW billing.outbox_restore_open AS
 SELECT s.id,
    s.at,
    s.user_name,
    s.newest_at,
    s.last_grant
   FROM billing.outbox_restore_step s
  WHERE ((s.action = 'started'::text) AND (s.id = ( SELECT max(x.id) AS max
           FROM billing.outbox_restore_step x
          WHERE (x.action = ANY (ARRAY['started'::text, 'finished'::text])))));
CREATE VIEW billing.outbox_restore_grant AS
 SELECT c.credential,
    c.destination,
    c.tenant_id,
    c.company_id,
    c.operation
   FROM (billing.outbox_restore_open o
     JOIN billing.outbox_service_change c ON (((c.id <= o.last_grant) AND (c.action = 'trilha.service-grant.granted'::text))))
  WHERE (NOT (EXISTS ( SELECT
           FROM billing.outbox_service_change n
          WHERE ((n.id > c.id) AND ((n.credential = c.credential) AND (n.destination = c.destination) AND (n.tenant_id = c.tenant_id) AND (n.company_id = c.company_id) AND (n.operation = c.operation))))));
CREATE TABLE billing.outbox_revision (
    message_id uuid NOT NULL,
    aggregate_id bigint NOT NULL,
    aggregate_sequence bigint NOT NULL,
    revision bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    user_name text NOT NULL,
    database_role text DEFAULT SESSION_USER NOT NULL,
    reason text NOT NULL,
    diff text NOT NULL,
    accepted text,
    payload text,
    CONSTRAINT outbox_revision_from_two CHECK ((revision >= 2)),
    CONSTRAINT outbox_revision_reason_given CHECK (((reason <> ''::text) AND (user_name <> ''::text)))
);
ALTER TABLE ONLY billing.outbox_revision ALTER COLUMN payload SET STATISTICS 0;
CREATE TABLE billing.outbox_route_history (
    type_pattern text NOT NULL,
    destination_name text NOT NULL
);
CREATE TABLE billing.outbox_routing (
    lowest text NOT NULL COLLATE pg_catalog."C",
    destinations bigint,
    minimum_sequence bigint DEFAULT 1 NOT NULL,
    lane_keys boolean DEFAULT false NOT NULL
);
ALTER TABLE billing.outbox_service_change ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME billing.outbox_service_change_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE billing.outbox_state (
    id smallint NOT NULL,
    dispatch_held boolean DEFAULT false NOT NULL,
    minimum_sequence bigint DEFAULT 1 NOT NULL,
    lane_keys boolean DEFAULT false NOT NULL,
    outbox_id bigint DEFAULT 1 NOT NULL,
    first_sequence bigint DEFAULT 1 NOT NULL,
    CONSTRAINT outbox_state_one CHECK ((id = 1))
);
CREATE TABLE billing.outbox_subject_erasure (
    subject_id text NOT NULL COLLATE pg_catalog."C",
    erased_us bigint NOT NULL
);
CREATE TABLE billing.outbox_subject_search (
    id uuid NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    subject_id text,
    user_name text NOT NULL,
    database_role text DEFAULT SESSION_USER NOT NULL,
    reason text NOT NULL,
    CONSTRAINT outbox_subject_search_reason_given CHECK (((reason <> ''::text) AND (user_name <> ''::text)))
);
CREATE TABLE billing.outbox_tenant_pause (
    destination smallint NOT NULL,
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    paused_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    user_name text NOT NULL,
    reason text NOT NULL
);
CREATE TABLE billing.outbox_total (
    id smallint NOT NULL,
    sent bigint NOT NULL,
    failed bigint NOT NULL,
    dead_letters bigint NOT NULL,
    fenced bigint NOT NULL,
    CONSTRAINT outbox_total_one CHECK ((id = 1))
)
WITH (fillfactor='50');
ALTER TABLE billing.outbox_upkeep ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME billing.outbox_upkeep_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE VIEW billing.producer_outbox AS
 SELECT m.tenant_id,
    m.aggregate_type,
    m.aggregate_key,
    m.aggregate_sequence,
    m.message_id,
    m.message_type,
    d.name AS destination,
        CASE
            WHEN (o.id IS NOT NULL) THEN 'Discarded'::text
            WHEN ((l.aggregate_id IS NULL) OR (m.aggregate_sequence < l.head_sequence)) THEN 'Dispatched'::text
            WHEN (m.aggregate_sequence > l.head_sequence) THEN 'Pending'::text
            WHEN (l.state = 'X'::"char") THEN 'DeadLettered'::text
            WHEN ((l.state = 'L'::"char") AND (l.due_at > clock_timestamp())) THEN 'Dispatching'::text
            WHEN (l.attempts > 0) THEN 'Failed'::text
            ELSE 'Pending'::text
        END AS status,
        CASE
            WHEN (m.aggregate_sequence = l.head_sequence) THEN (l.attempts)::bigint
            ELSE NULL::bigint
        END AS attempts,
        CASE
            WHEN ((m.aggregate_sequence = l.head_sequence) AND (l.state = 'R'::"char")) THEN l.due_at
            ELSE NULL::timestamp with time zone
        END AS next_attempt_at,
        CASE
            WHEN ((m.aggregate_sequence = l.head_sequence) AND (l.state = 'L'::"char")) THEN l.due_at
            ELSE NULL::timestamp with time zone
        END AS lease_until,
    m.created_at
   FROM (((billing.outbox_message m
     CROSS JOIN billing.outbox_destination d)
     LEFT JOIN billing.outbox_operation o ON (((o.aggregate_id = m.aggregate_id) AND (o.aggregate_sequence = m.aggregate_sequence) AND (o.destination = d.destination) AND (o.action = 'trilha.outbox-message.discarded'::text))))
     LEFT JOIN billing.outbox_lane l ON (((l.destination = d.destination) AND (l.tenant_id = m.tenant_id) AND (l.aggregate_id = m.aggregate_id))))
  WHERE ((((m.destinations >> (d.destination)::integer) & (1)::bigint) = 1) OR (o.id IS NOT NULL));
ALTER TABLE ONLY billing.inbox_last_purge
    ADD CONSTRAINT inbox_last_purge_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.inbox_message
    ADD CONSTRAINT inbox_message_pkey PRIMARY KEY (tenant_id, consumer, message_id);
ALTER TABLE ONLY billing.inbox_order
    ADD CONSTRAINT inbox_order_pkey PRIMARY KEY (tenant_id, consumer, aggregate_type, aggregate_key);
ALTER TABLE ONLY billing.inbox_purged
    ADD CONSTRAINT inbox_purged_pkey PRIMARY KEY (tenant_id, consumer, aggregate_type, aggregate_key);
ALTER TABLE ONLY billing.inbox_repeat
    ADD CONSTRAINT inbox_repeat_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_aggregate
    ADD CONSTRAINT outbox_aggregate_pkey PRIMARY KEY (tenant_id, aggregate_type, aggregate_key);
ALTER TABLE ONLY billing.outbox_answer
    ADD CONSTRAINT outbox_answer_pkey PRIMARY KEY (aggregate_id, aggregate_sequence, destination);
ALTER TABLE ONLY billing.outbox_attempt
    ADD CONSTRAINT outbox_attempt_pkey PRIMARY KEY (aggregate_id, aggregate_sequence, destination, attempt);
ALTER TABLE ONLY billing.outbox_breaker_hold
    ADD CONSTRAINT outbox_breaker_hold_pkey PRIMARY KEY (destination);
ALTER TABLE ONLY billing.outbox_breaker
    ADD CONSTRAINT outbox_breaker_pkey PRIMARY KEY (destination);
ALTER TABLE ONLY billing.outbox_deferred_counter
    ADD CONSTRAINT outbox_deferred_counter_pkey PRIMARY KEY (aggregate_id);
ALTER TABLE ONLY billing.outbox_delayed
    ADD CONSTRAINT outbox_delayed_pkey PRIMARY KEY (message_id);
ALTER TABLE ONLY billing.outbox_delivery
    ADD CONSTRAINT outbox_delivery_pkey PRIMARY KEY (aggregate_id, destination, sequence_from);
ALTER TABLE ONLY billing.outbox_destination
    ADD CONSTRAINT outbox_destination_name_key UNIQUE (name);
ALTER TABLE ONLY billing.outbox_destination
    ADD CONSTRAINT outbox_destination_pkey PRIMARY KEY (destination);
ALTER TABLE ONLY billing.outbox_duty
    ADD CONSTRAINT outbox_duty_pkey PRIMARY KEY (role_name, duty);
ALTER TABLE ONLY billing.outbox_former_destination
    ADD CONSTRAINT outbox_former_destination_pkey PRIMARY KEY (destination, retired_at);
ALTER TABLE ONLY billing.outbox_handler
    ADD CONSTRAINT outbox_handler_pkey PRIMARY KEY (destination);
ALTER TABLE ONLY billing.outbox_identity_change
    ADD CONSTRAINT outbox_identity_change_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_import_aggregate
    ADD CONSTRAINT outbox_import_aggregate_pkey PRIMARY KEY (tenant_id, aggregate_type, aggregate_key);
ALTER TABLE ONLY billing.outbox_import
    ADD CONSTRAINT outbox_import_pkey PRIMARY KEY (name);
ALTER TABLE ONLY billing.outbox_jump_rule
    ADD CONSTRAINT outbox_jump_rule_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_lane_key
    ADD CONSTRAINT outbox_lane_key_pkey PRIMARY KEY (aggregate_id, destination);
ALTER TABLE ONLY billing.outbox_lost
    ADD CONSTRAINT outbox_lost_pkey PRIMARY KEY (destination, aggregate_id, aggregate_sequence);
ALTER TABLE ONLY billing.outbox_message
    ADD CONSTRAINT outbox_message_message_id_key UNIQUE (message_id);
ALTER TABLE ONLY billing.outbox_message
    ADD CONSTRAINT outbox_message_pkey PRIMARY KEY (aggregate_id, aggregate_sequence);
ALTER TABLE ONLY billing.outbox_migration
    ADD CONSTRAINT outbox_migration_pkey PRIMARY KEY (name);
ALTER TABLE billing.outbox_operation
    ADD CONSTRAINT outbox_operation_action_known CHECK ((action = ANY (ARRAY['trilha.outbox-message.retried'::text, 'trilha.outbox-message.discarded'::text, 'trilha.outbox-message.corrected'::text, 'trilha.outbox-message.revealed'::text, 'trilha.outbox-message.resent'::text, 'trilha.outbox-message.abandoned'::text]))) NOT VALID;
ALTER TABLE ONLY billing.outbox_operation
    ADD CONSTRAINT outbox_operation_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_path
    ADD CONSTRAINT outbox_path_pkey PRIMARY KEY (type_pattern);
ALTER TABLE ONLY billing.outbox_pause
    ADD CONSTRAINT outbox_pause_pkey PRIMARY KEY (destination);
ALTER TABLE ONLY billing.outbox_purge_queue
    ADD CONSTRAINT outbox_purge_queue_pkey PRIMARY KEY (stage, at, aggregate_id, aggregate_sequence);
ALTER TABLE ONLY billing.outbox_purge_schedule
    ADD CONSTRAINT outbox_purge_schedule_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_purged
    ADD CONSTRAINT outbox_purged_pkey PRIMARY KEY (aggregate_id, destination);
ALTER TABLE ONLY billing.outbox_receipt
    ADD CONSTRAINT outbox_receipt_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_renumbered
    ADD CONSTRAINT outbox_renumbered_pkey PRIMARY KEY (aggregate_id, destination, aggregate_sequence);
ALTER TABLE ONLY billing.outbox_restore_step
    ADD CONSTRAINT outbox_restore_step_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_revision
    ADD CONSTRAINT outbox_revision_pkey PRIMARY KEY (aggregate_id, aggregate_sequence, revision);
ALTER TABLE ONLY billing.outbox_route_history
    ADD CONSTRAINT outbox_route_history_pkey PRIMARY KEY (type_pattern, destination_name);
ALTER TABLE ONLY billing.outbox_route
    ADD CONSTRAINT outbox_route_pkey PRIMARY KEY (type_pattern, destination);
ALTER TABLE ONLY billing.outbox_routing
    ADD CONSTRAINT outbox_routing_pkey PRIMARY KEY (lowest);
ALTER TABLE ONLY billing.outbox_aggregate
    ADD CONSTRAINT outbox_sequence_behind_run_trilha_restore_acknowledge UNIQUE (aggregate_id);
ALTER TABLE ONLY billing.outbox_service_change
    ADD CONSTRAINT outbox_service_change_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_state
    ADD CONSTRAINT outbox_state_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_subject_erasure
    ADD CONSTRAINT outbox_subject_erasure_pkey PRIMARY KEY (subject_id);
ALTER TABLE ONLY billing.outbox_subject_search
    ADD CONSTRAINT outbox_subject_search_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_tenant_breaker
    ADD CONSTRAINT outbox_tenant_breaker_pkey PRIMARY KEY (destination, tenant_id);
ALTER TABLE ONLY billing.outbox_tenant_pause
    ADD CONSTRAINT outbox_tenant_pause_pkey PRIMARY KEY (destination, tenant_id);
ALTER TABLE ONLY billing.outbox_total
    ADD CONSTRAINT outbox_total_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_upkeep
    ADD CONSTRAINT outbox_upkeep_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_worker
    ADD CONSTRAINT outbox_worker_pkey PRIMARY KEY (worker);
CREATE INDEX inbox_message_accepted_at_idx ON billing.inbox_message USING btree (accepted_at);
CREATE INDEX inbox_purged_due ON billing.inbox_purged USING btree (accepted_at);
CREATE INDEX inbox_repeat_at_idx ON billing.inbox_repeat USING btree (at);
CREATE INDEX inbox_repeat_conflict_idx ON billing.inbox_repeat USING btree (id) WHERE (outcome = 'conflict'::text);
CREATE INDEX inbox_repeat_message_idx ON billing.inbox_repeat USING btree (tenant_id, consumer, message_id, outcome);
CREATE INDEX outbox_delayed_due ON billing.outbox_delayed USING btree (id_taken, due_at, written_at, message_id);
CREATE UNIQUE INDEX outbox_delayed_key ON billing.outbox_delayed USING btree (tenant_id, delay_key) WHERE (delay_key IS NOT NULL);
CREATE INDEX outbox_delivery_due ON billing.outbox_delivery USING btree (delivered_at, aggregate_id);
CREATE UNIQUE INDEX outbox_lane_dead ON billing.outbox_lane USING btree (destination, tenant_id, aggregate_id) WHERE (state = 'X'::"char");
CREATE UNIQUE INDEX outbox_lane_due ON billing.outbox_lane USING btree (destination, tenant_id, due_at, aggregate_id) WHERE (state <> 'X'::"char");
CREATE INDEX outbox_lane_leased ON billing.outbox_lane USING btree (destination, tenant_id, due_at) WHERE (state = 'L'::"char");
CREATE UNIQUE INDEX outbox_operation_discarded ON billing.outbox_operation USING btree (aggregate_id, aggregate_sequence, destination) WHERE (action = 'trilha.outbox-message.discarded'::text);
CREATE INDEX outbox_operation_message ON billing.outbox_operation USING btree (message_id);
CREATE INDEX outbox_purged_due ON billing.outbox_purged USING btree (delivered_at, aggregate_id);
CREATE INDEX outbox_receipt_applied ON billing.outbox_receipt USING btree (id) WHERE (fact = 'Applied'::text);
CREATE INDEX outbox_receipt_message ON billing.outbox_receipt USING btree (message_id, destination, id);
CREATE UNIQUE INDEX outbox_receipt_once ON billing.outbox_receipt USING btree (aggregate_id, aggregate_sequence, destination, revision, fact) WHERE (fact = ANY (ARRAY['Received'::text, 'Applied'::text]));
CREATE INDEX outbox_revision_message ON billing.outbox_revision USING btree (message_id);
CREATE INDEX outbox_service_change_key ON billing.outbox_service_change USING btree (credential, destination, tenant_id, company_id, operation, id);
CREATE INDEX outbox_tenant_breaker_throttled ON billing.outbox_tenant_breaker USING btree (destination, throttled_until) WHERE (throttled_until IS NOT NULL);
CREATE INDEX outbox_tenant_breaker_turn ON billing.outbox_tenant_breaker USING btree (destination, ((state = 'passing'::text)), served_at) WHERE (throttled_until IS NOT NULL);
CREATE INDEX outbox_upkeep_purges ON billing.outbox_upkeep USING btree (action, older_than) WHERE (older_than IS NOT NULL);
CREATE TRIGGER inbox_message_purged AFTER DELETE ON billing.inbox_message REFERENCING OLD TABLE AS gone FOR EACH STATEMENT EXECUTE FUNCTION billing.inbox_mark_purged();
CREATE TRIGGER inbox_repeat_sequence BEFORE INSERT ON billing.inbox_repeat FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_sequence_guard();
CREATE CONSTRAINT TRIGGER outbox_attempt_renumbers AFTER INSERT ON billing.outbox_attempt DEFERRABLE INITIALLY DEFERRED FOR EACH ROW WHEN ((new.error_code = ANY (ARRAY['AGGREGATE_SEQUENCE_REUSED'::text, 'INBOX_CONFLICT'::text, 'COMMAND_REFUSED'::text, 'WEBHOOK_REFUSED'::text]))) EXECUTE FUNCTION billing.outbox_renumber_attempted();
CREATE TRIGGER outbox_breaker_hides_error_text BEFORE INSERT OR UPDATE OF error_text ON billing.outbox_breaker FOR EACH ROW EXECUTE FUNCTION billing.outbox_hide_error_text();
CREATE CONSTRAINT TRIGGER outbox_counter_catches_up AFTER INSERT ON billing.outbox_deferred_counter DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION billing.outbox_counter_catch_up();
ALTER TABLE billing.outbox_deferred_counter ENABLE ALWAYS TRIGGER outbox_counter_catches_up;
CREATE TRIGGER outbox_delivery_dates_purged AFTER DELETE ON billing.outbox_delivery REFERENCING OLD TABLE AS gone FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_purged_date();
CREATE TRIGGER outbox_detach_queues_purge AFTER INSERT ON billing.outbox_restore_step FOR EACH ROW WHEN ((new.action = 'detached'::text)) EXECUTE FUNCTION billing.outbox_purge_queue_all();
CREATE TRIGGER outbox_discard_undoes_renumbering AFTER INSERT ON billing.outbox_operation FOR EACH ROW WHEN ((new.action = 'trilha.outbox-message.discarded'::text)) EXECUTE FUNCTION billing.outbox_renumber_undo();
CREATE TRIGGER outbox_import_follows_minimum BEFORE INSERT OR UPDATE ON billing.outbox_import_aggregate FOR EACH ROW EXECUTE FUNCTION billing.outbox_import_follow_minimum();
CREATE TRIGGER outbox_lane_hides_error_text AFTER UPDATE OF error_text ON billing.outbox_lane FOR EACH ROW WHEN ((new.error_text IS NOT NULL)) EXECUTE FUNCTION billing.outbox_hide_error_text();
CREATE TRIGGER outbox_message_erases_answers AFTER UPDATE OF payload ON billing.outbox_message FOR EACH ROW EXECUTE FUNCTION billing.outbox_answers_erase();
CREATE TRIGGER outbox_message_never_changed BEFORE UPDATE OF aggregate_id, aggregate_sequence, created_at, message_id, tenant_id, company_id, aggregate_type, aggregate_key, message_type, version, origin, correlation_id, causation_id, traceparent, occurred_at ON billing.outbox_message FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_message ENABLE ALWAYS TRIGGER outbox_message_never_changed;
CREATE TRIGGER outbox_message_only_erased BEFORE UPDATE OF payload ON billing.outbox_message FOR EACH ROW WHEN ((new.payload <> '{"trilha_apagado":{}}'::text)) EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_message ENABLE ALWAYS TRIGGER outbox_message_only_erased;
CREATE TRIGGER outbox_message_only_withdrawn BEFORE UPDATE OF destinations ON billing.outbox_message FOR EACH ROW EXECUTE FUNCTION billing.outbox_withdrawal_check();
ALTER TABLE billing.outbox_message ENABLE ALWAYS TRIGGER outbox_message_only_withdrawn;
CREATE TRIGGER outbox_message_takes_answers AFTER DELETE ON billing.outbox_message REFERENCING OLD TABLE AS gone FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_answers_purge();
CREATE TRIGGER outbox_message_takes_attempts AFTER DELETE ON billing.outbox_message REFERENCING OLD TABLE AS gone FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_attempts_purge();
CREATE TRIGGER outbox_operation_forgets_lane AFTER INSERT ON billing.outbox_operation FOR EACH ROW WHEN ((new.action <> 'trilha.outbox-message.revealed'::text)) EXECUTE FUNCTION billing.outbox_breaker_forget_lane();
CREATE TRIGGER outbox_operation_insert_only BEFORE DELETE OR UPDATE OF id, at, action, destination, aggregate_id, aggregate_sequence, message_id, user_name, database_role, reason OR TRUNCATE ON billing.outbox_operation FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_operation ENABLE ALWAYS TRIGGER outbox_operation_insert_only;
CREATE TRIGGER outbox_operation_only_erased BEFORE UPDATE OF reconciliation ON billing.outbox_operation FOR EACH ROW WHEN ((new.reconciliation IS DISTINCT FROM '[removed]'::text)) EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_operation ENABLE ALWAYS TRIGGER outbox_operation_only_erased;
CREATE TRIGGER outbox_operation_queues_purge AFTER INSERT ON billing.outbox_operation FOR EACH ROW WHEN ((new.action = ANY (ARRAY['trilha.outbox-message.discarded'::text, 'trilha.outbox-message.abandoned'::text]))) EXECUTE FUNCTION billing.outbox_purge_queue_add();
CREATE TRIGGER outbox_operation_sequence BEFORE INSERT ON billing.outbox_operation FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_sequence_guard();
CREATE TRIGGER outbox_path_renews AFTER INSERT OR DELETE OR UPDATE OF type_pattern OR TRUNCATE ON billing.outbox_path FOR EACH STATEMENT WHEN (((current_setting('session_replication_role'::text) <> 'replica'::text) OR (current_query() IS NOT NULL))) EXECUTE FUNCTION billing.outbox_routing_renew();
ALTER TABLE billing.outbox_path ENABLE ALWAYS TRIGGER outbox_path_renews;
CREATE TRIGGER outbox_receipt_insert_only BEFORE DELETE OR UPDATE OF id, message_id, aggregate_id, aggregate_sequence, destination, revision, fact, operation_id, stated_at, recorded_at, source, user_name OR TRUNCATE ON billing.outbox_receipt FOR EACH STATEMENT WHEN ((current_setting('trilha.purges_receipts'::text, true) IS DISTINCT FROM 'on'::text)) EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_receipt ENABLE ALWAYS TRIGGER outbox_receipt_insert_only;
CREATE TRIGGER outbox_receipt_only_erased BEFORE UPDATE OF note ON billing.outbox_receipt FOR EACH ROW WHEN ((new.note IS NOT NULL)) EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_receipt ENABLE ALWAYS TRIGGER outbox_receipt_only_erased;
CREATE TRIGGER outbox_receipt_sequence BEFORE INSERT ON billing.outbox_receipt FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_sequence_guard();
CREATE TRIGGER outbox_restore_renumbers AFTER INSERT ON billing.outbox_restore_step FOR EACH ROW WHEN ((new.action = 'finished'::text)) EXECUTE FUNCTION billing.outbox_renumber_refused();
CREATE TRIGGER outbox_restore_step_insert_only BEFORE DELETE OR UPDATE OR TRUNCATE ON billing.outbox_restore_step FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_restore_step ENABLE ALWAYS TRIGGER outbox_restore_step_insert_only;
CREATE TRIGGER outbox_revision_content_only BEFORE UPDATE ON billing.outbox_revision FOR EACH ROW WHEN (((new.payload IS NOT NULL) OR ((new.aggregate_id <> old.aggregate_id) OR (new.aggregate_sequence <> old.aggregate_sequence)) OR ((((((((new.message_id IS DISTINCT FROM old.message_id) OR (new.revision IS DISTINCT FROM old.revision)) OR (new.at IS DISTINCT FROM old.at)) OR (new.user_name IS DISTINCT FROM old.user_name)) OR (new.database_role IS DISTINCT FROM old.database_role)) OR (new.reason IS DISTINCT FROM old.reason)) OR (new.diff IS DISTINCT FROM old.diff)) OR (new.accepted IS DISTINCT FROM old.accepted)))) EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_revision ENABLE ALWAYS TRIGGER outbox_revision_content_only;
CREATE TRIGGER outbox_revision_insert_only BEFORE DELETE OR TRUNCATE ON billing.outbox_revision FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_revision ENABLE ALWAYS TRIGGER outbox_revision_insert_only;
CREATE TRIGGER outbox_route_renews AFTER INSERT OR DELETE OR UPDATE OR TRUNCATE ON billing.outbox_route FOR EACH STATEMENT WHEN (((current_setting('session_replication_role'::text) <> 'replica'::text) OR (current_query() IS NOT NULL))) EXECUTE FUNCTION billing.outbox_routing_renew();
ALTER TABLE billing.outbox_route ENABLE ALWAYS TRIGGER outbox_route_renews;
CREATE TRIGGER outbox_routing_copies AFTER INSERT ON billing.outbox_routing FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_state_copy();
CREATE TRIGGER outbox_service_change_insert_only BEFORE DELETE OR UPDATE OR TRUNCATE ON billing.outbox_service_change FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_service_change ENABLE ALWAYS TRIGGER outbox_service_change_insert_only;
CREATE TRIGGER outbox_service_change_sequence BEFORE INSERT ON billing.outbox_service_change FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_sequence_guard();
CREATE TRIGGER outbox_state_copies AFTER UPDATE OF minimum_sequence, lane_keys ON billing.outbox_state FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_state_copy();
CREATE TRIGGER outbox_state_copies_hold AFTER UPDATE ON billing.outbox_state FOR EACH ROW WHEN ((new.dispatch_held <> old.dispatch_held)) EXECUTE FUNCTION billing.outbox_hold_copy();
CREATE TRIGGER outbox_state_minimum_rises BEFORE UPDATE ON billing.outbox_state FOR EACH ROW WHEN ((new.minimum_sequence < old.minimum_sequence)) EXECUTE FUNCTION billing.outbox_refuse_change();
CREATE TRIGGER outbox_subject_search_insert_only BEFORE DELETE OR UPDATE OR TRUNCATE ON billing.outbox_subject_search FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_subject_search ENABLE ALWAYS TRIGGER outbox_subject_search_insert_only;
CREATE TRIGGER outbox_upkeep_insert_only BEFORE DELETE OR UPDATE OR TRUNCATE ON billing.outbox_upkeep FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_upkeep ENABLE ALWAYS TRIGGER outbox_upkeep_insert_only;
CREATE TRIGGER outbox_upkeep_restore_holds_purge BEFORE INSERT ON billing.outbox_upkeep FOR EACH ROW WHEN ((new.action ~~ '%.purged'::text)) EXECUTE FUNCTION billing.outbox_restore_refuse_purge();
CREATE TRIGGER outbox_upkeep_sequence BEFORE INSERT ON billing.outbox_upkeep FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_sequence_guard();
CREATE TRIGGER outbox_worker_sequence BEFORE INSERT ON billing.outbox_worker FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_sequence_guard('aggregate');
ALTER TABLE ONLY billing.outbox_handler
    ADD CONSTRAINT outbox_handler_destination_fkey FOREIGN KEY (destination) REFERENCES billing.outbox_destination(destination);
ALTER TABLE ONLY billing.outbox_route
    ADD CONSTRAINT outbox_route_destination_fkey FOREIGN KEY (destination) REFERENCES billing.outbox_destination(destination);
ALTER TABLE ONLY billing.outbox_service_change
    ADD CONSTRAINT outbox_service_change_destination_fkey FOREIGN KEY (destination) REFERENCES billing.outbox_destination(destination);
