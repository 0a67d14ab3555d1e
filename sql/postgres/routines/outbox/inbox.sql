-- The inbox.

-- Accepts a message into the inbox.
-- In the transaction of the effect. 'new': do the effect, give its result to inbox_finish, commit. 'duplicate': it was
-- done, here is what it gave. 'conflict': this key came before with other content; nothing may be done. Two that accept
-- one message at once: the second waits for the first's end, and is a duplicate, or new when that one rolled back.
-- Index: inbox_message_pkey. A handler with a snapshot sets trilha.keep_lanes if it may enqueue: see inbox_keep_lanes.
CREATE OR REPLACE FUNCTION {{p}}inbox_accept(tenant_id text, consumer text, message_id uuid, payload_sha256 text,
    OUT outcome text, OUT result text)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
DECLARE
    seen record;
    fault text := {{p}}inbox_fault(inbox_accept.tenant_id, inbox_accept.consumer, inbox_accept.message_id,
        inbox_accept.payload_sha256);
BEGIN
    IF fault IS NOT NULL THEN RAISE EXCEPTION '%', fault USING ERRCODE = 'TL001'; END IF;
    INSERT INTO {{p}}inbox_message AS i (tenant_id, consumer, message_id, payload_sha256)
    VALUES (inbox_accept.tenant_id, inbox_accept.consumer, inbox_accept.message_id, inbox_accept.payload_sha256)
    ON CONFLICT DO NOTHING;
    IF FOUND THEN
        inbox_accept.outcome := 'new';
        IF current_setting('trilha.keep_lanes', true) = 'on' THEN
            PERFORM {{p}}inbox_keep_lanes(inbox_accept.message_id);
        END IF;
        RETURN;
    END IF;
    SELECT i.payload_sha256 = inbox_accept.payload_sha256 COLLATE "C" AS same, i.result
    INTO STRICT seen
    FROM {{p}}inbox_message i
    WHERE i.tenant_id = inbox_accept.tenant_id COLLATE "C"
        AND i.consumer = inbox_accept.consumer COLLATE "C"
        AND i.message_id = inbox_accept.message_id;
    inbox_accept.outcome := CASE WHEN seen.same THEN 'duplicate' ELSE 'conflict' END;
    inbox_accept.result := CASE WHEN seen.same THEN seen.result END;
    INSERT INTO {{p}}inbox_repeat (tenant_id, consumer, message_id, outcome, payload_sha256)
    VALUES (inbox_accept.tenant_id, inbox_accept.consumer, inbox_accept.message_id, inbox_accept.outcome,
        inbox_accept.payload_sha256);
END
$$;

-- Fails the transaction of a delivery that a failover has made void, and otherwise returns p_message. Call it in the
-- statement that writes the inbox's row. p_source is the relay's "SERVER OUTBOX_ID SCHEMA DESTINATION", where SERVER is
-- the start time of the server that granted the lease. On that server it reads nothing.
--
-- Any other server has restarted, has taken over, or has nothing to do with that outbox. The outbox says which. A
-- caller that may not ask is refused, and the relay then finds out whether its server has changed.
-- It has the caller's rights, because the caller names the schema. No row locks.
CREATE OR REPLACE FUNCTION {{p}}inbox_check_source(p_tenant text, p_consumer text, p_message uuid, p_source text)
    RETURNS uuid
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    source text[];
    outbox regnamespace;
    routine regprocedure;
    is_lost boolean := true;
    previous uuid;
    keeps_lanes text;
BEGIN
    IF starts_with(p_source, (extract(epoch FROM pg_postmaster_start_time()) * 1000000)::bigint || ' ') THEN
        RETURN p_message;
    END IF;
    source := string_to_array(p_source, ' ');
    SELECT c.relnamespace
    INTO outbox
    FROM pg_class c
    WHERE c.relname = 'outbox_message' AND c.relnamespace = to_regnamespace(quote_ident(source[3]));
    IF NOT FOUND THEN RETURN p_message; END IF;
    IF has_schema_privilege(outbox, 'USAGE') THEN
        routine := to_regprocedure(outbox || '.outbox_find_delivery(bigint, text, uuid)');
    END IF;
    IF has_function_privilege(routine, 'EXECUTE') THEN
        EXECUTE format('SELECT d.is_lost, d.previous FROM %s.outbox_find_delivery($1, $2, $3) d', outbox)
        INTO is_lost, previous
        USING source[2]::bigint, source[4], p_message;
    END IF;
    -- Commits are lost from the end, so the last earlier effect stands for all.
    IF previous IS NOT NULL THEN
        keeps_lanes := current_setting('trilha.keep_lanes', true);
        PERFORM set_config('trilha.keep_lanes', '', true); -- with it, inbox_lacks leaves messages out
        is_lost := {{p}}inbox_lacks(ARRAY[p_tenant], p_consumer, ARRAY[previous]) <> '{}';
        PERFORM set_config('trilha.keep_lanes', coalesce(keeps_lanes, ''), true);
    END IF;
    IF is_lost THEN
        RAISE EXCEPTION 'the database has changed since the relay read this message: if it is still in the outbox, it '
            'is delivered again'
            USING ERRCODE = 'TL032';
    END IF;
    RETURN p_message;
END
$$;

-- What this server has of a delivery that another run of it began. is_lost: the message or its lane's lease is missing.
-- previous: the last message before it that the lane has not settled. Nothing is lost if p_outbox is another outbox.
-- No locks. Index: outbox_message_message_id_key, outbox_lane_leased, outbox_message_pkey.
CREATE OR REPLACE FUNCTION {{p}}outbox_find_delivery(p_outbox bigint, p_destination text, p_message uuid,
    OUT is_lost boolean, OUT previous uuid)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    is_lost := false;
    IF NOT EXISTS (SELECT FROM {{p}}outbox_state s WHERE s.outbox_id = p_outbox) THEN RETURN; END IF;
    SELECT (
        SELECT e.message_id
        FROM {{p}}outbox_message e
        WHERE e.aggregate_id = m.aggregate_id
            AND e.aggregate_sequence >= l.head_sequence
            AND e.aggregate_sequence < m.aggregate_sequence
            AND (e.destinations >> l.destination) & 1 = 1
        ORDER BY e.aggregate_sequence DESC
        LIMIT 1)
    INTO previous
    FROM {{p}}outbox_message m
    JOIN {{p}}outbox_destination d ON d.name = p_destination COLLATE "C"
    JOIN {{p}}outbox_lane l
        ON l.destination = d.destination AND l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id
    WHERE m.message_id = p_message AND l.state = 'L';
    is_lost := NOT FOUND;
END
$$;

-- Those of the messages that the inbox lacks. p_tenants has the tenant of each. One delivery asks for all that wait
-- behind it, which may then use inbox_take. A row that another transaction has not committed counts as lacking.
-- With trilha.keep_lanes it leaves out those that need inbox_keep_lanes, which only an accept calls.
-- No locks. Index: inbox_message_pkey, one descent for each message.
CREATE OR REPLACE FUNCTION {{p}}inbox_lacks(p_tenants text[], p_consumer text, p_messages uuid[]) RETURNS uuid[]
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    lacking uuid[];
BEGIN
    IF (cardinality(p_tenants) = cardinality(p_messages) AND p_consumer IS NOT NULL) IS NOT TRUE THEN
        RAISE EXCEPTION 'a consumer is needed, and the tenants and the messages must be lists of the same length'
            USING ERRCODE = 'TL001';
    END IF;
    lacking := ARRAY(
        SELECT m.id
        FROM (SELECT unnest(p_tenants), unnest(p_messages)) m (tenant, id)
        WHERE NOT EXISTS (
            SELECT
            FROM {{p}}inbox_message i
            WHERE i.tenant_id = m.tenant COLLATE "C" AND i.consumer = p_consumer COLLATE "C" AND i.message_id = m.id
            OFFSET 0));
    IF current_setting('trilha.keep_lanes', true) IS DISTINCT FROM 'on' THEN RETURN lacking; END IF;
    RETURN ARRAY(
        SELECT w.id
        FROM unnest(lacking) w (id)
        WHERE NOT EXISTS (
            SELECT
            FROM {{p}}outbox_message m
            JOIN {{p}}outbox_aggregate a
                ON a.tenant_id = m.tenant_id AND a.aggregate_type = m.aggregate_type
                    AND a.aggregate_key = m.aggregate_key
            WHERE m.message_id = w.id AND NOT a.lane_keys AND a.awake & (a.awake - 1) <> 0
            OFFSET 0));
END
$$;

-- Accepts a message after its effect, in place of inbox_accept and outbox_require_standby, whose result it returns.
-- Send it with COMMIT, and only for a message that the inbox is known to lack. A repeat waits for the other
-- transaction's end, and fails at inbox_message_pkey: roll back, and call inbox_accept, which reports and records it.
-- Not for a handler that needs trilha.keep_lanes, whose lock must precede the effect.
CREATE OR REPLACE FUNCTION {{p}}inbox_take(p_tenant text, p_consumer text, p_message uuid, p_digest text)
    RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    fault text := {{p}}inbox_fault(p_tenant, p_consumer, p_message, p_digest);
BEGIN
    IF fault IS NOT NULL THEN RAISE EXCEPTION '%', fault USING ERRCODE = 'TL001'; END IF;
    INSERT INTO {{p}}inbox_message (tenant_id, consumer, message_id, payload_sha256)
    VALUES (p_tenant, p_consumer, p_message, p_digest);
    IF current_setting('synchronous_standby_names') = '' THEN RETURN false; END IF;
    RETURN {{p}}outbox_require_standby();
END
$$;

-- Many messages at once, all or none. True: all are new, as by inbox_accept. False: one came before, or is named twice;
-- nothing was kept, and inbox_accept tells of each what it is. Without ON CONFLICT, which looks each key up twice.
CREATE OR REPLACE FUNCTION {{p}}inbox_accept_all(tenant_id text, consumer text, message_ids uuid[],
    payload_sha256s text[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    at timestamptz := clock_timestamp();
    fault text := CASE
        WHEN (array_ndims(message_ids) = 1 AND array_dims(message_ids) = array_dims(payload_sha256s)) IS NOT TRUE
            THEN 'message_ids and payload_sha256s must be lists of the same length, and not empty'
        ELSE {{p}}inbox_fault(tenant_id, consumer, message_ids[array_lower(message_ids, 1)],
            payload_sha256s[array_lower(message_ids, 1)])
    END;
BEGIN
    IF fault IS NULL
        AND (array_position(message_ids, NULL) IS NOT NULL
            OR array_to_string(payload_sha256s, '') COLLATE "C" ~ '[^0-9a-f]'
            OR EXISTS (
                SELECT FROM (SELECT unnest(payload_sha256s)) d (digest)
                WHERE octet_length(d.digest) IS DISTINCT FROM 64)) THEN
        SELECT min({{p}}inbox_fault(tenant_id, consumer, m.id, m.digest))
        INTO fault
        FROM unnest(message_ids, payload_sha256s) m (id, digest);
    END IF;
    IF fault IS NOT NULL THEN RAISE EXCEPTION '%', fault USING ERRCODE = 'TL001'; END IF;
    INSERT INTO {{p}}inbox_message (tenant_id, consumer, message_id, payload_sha256, accepted_at)
    SELECT inbox_accept_all.tenant_id, inbox_accept_all.consumer, unnest(message_ids), unnest(payload_sha256s), at;
    RETURN true;
EXCEPTION WHEN unique_violation THEN
    RETURN false;
END
$$;

-- As inbox_accept, for a consumer that needs the order of each aggregate. 'held': the message previous_sequence has not
-- been accepted yet; nothing was stored, and the message has to come again. An unknown id at or below the aggregate's
-- last sequence is a 'duplicate' without a result if it was purged, and otherwise a 'conflict'. The aggregate's row in
-- inbox_order stays locked until the caller's commit. A producer that was restored may send a known message under a new
-- number, which its next message names as its predecessor. So a duplicate that is next in order moves the aggregate's
-- last sequence too.
CREATE OR REPLACE FUNCTION {{p}}inbox_accept_ordered(tenant_id text, consumer text, message_id uuid,
    payload_sha256 text, aggregate_type text, aggregate_key text, aggregate_sequence bigint, previous_sequence bigint,
    OUT outcome text, OUT result text)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
DECLARE
    last bigint;
    seen record;
    fresh boolean;
    fault text := CASE
        WHEN coalesce(char_length(inbox_accept_ordered.aggregate_type), 0) NOT BETWEEN 1 AND 255
            THEN 'aggregate_type must have 1 to 255 characters'
        WHEN coalesce(char_length(inbox_accept_ordered.aggregate_key), 0) NOT BETWEEN 1 AND 255
            THEN 'aggregate_key must have 1 to 255 characters'
        WHEN octet_length(inbox_accept_ordered.tenant_id || inbox_accept_ordered.consumer
            || inbox_accept_ordered.aggregate_type || inbox_accept_ordered.aggregate_key) > 2640
            -- an index entry has at most 2704
            THEN 'tenant_id, consumer, aggregate_type and aggregate_key must have at most 2640 bytes together'
        WHEN coalesce(inbox_accept_ordered.previous_sequence, -1) < 0
            OR inbox_accept_ordered.previous_sequence >= inbox_accept_ordered.aggregate_sequence
            OR inbox_accept_ordered.aggregate_sequence IS NULL
            THEN 'aggregate_sequence must be at least 1, and previous_sequence from 0 to the number before it'
        ELSE {{p}}inbox_fault(inbox_accept_ordered.tenant_id, inbox_accept_ordered.consumer,
            inbox_accept_ordered.message_id, inbox_accept_ordered.payload_sha256)
    END;
BEGIN
    IF fault IS NOT NULL THEN RAISE EXCEPTION '%', fault USING ERRCODE = 'TL001'; END IF;
    INSERT INTO {{p}}inbox_order AS o (tenant_id, consumer, aggregate_type, aggregate_key, last_sequence)
    VALUES (inbox_accept_ordered.tenant_id, inbox_accept_ordered.consumer, inbox_accept_ordered.aggregate_type,
        inbox_accept_ordered.aggregate_key, 0)
    ON CONFLICT (tenant_id, consumer, aggregate_type, aggregate_key) DO UPDATE
    SET last_sequence = o.last_sequence
    RETURNING o.last_sequence
    INTO last;
    IF inbox_accept_ordered.aggregate_sequence > last AND inbox_accept_ordered.previous_sequence <= last THEN
        INSERT INTO {{p}}inbox_message
            (tenant_id, consumer, message_id, payload_sha256, aggregate_type, aggregate_key, aggregate_sequence)
        VALUES (inbox_accept_ordered.tenant_id, inbox_accept_ordered.consumer, inbox_accept_ordered.message_id,
            inbox_accept_ordered.payload_sha256, inbox_accept_ordered.aggregate_type,
            inbox_accept_ordered.aggregate_key, inbox_accept_ordered.aggregate_sequence)
        ON CONFLICT DO NOTHING;
        fresh := FOUND;
        IF NOT fresh THEN
            PERFORM FROM {{p}}inbox_message i
            WHERE i.tenant_id = inbox_accept_ordered.tenant_id COLLATE "C"
                AND i.consumer = inbox_accept_ordered.consumer COLLATE "C"
                AND i.message_id = inbox_accept_ordered.message_id
                AND i.payload_sha256 = inbox_accept_ordered.payload_sha256 COLLATE "C";
        END IF;
        IF FOUND THEN
            UPDATE {{p}}inbox_order o
            SET last_sequence = inbox_accept_ordered.aggregate_sequence
            WHERE o.tenant_id = inbox_accept_ordered.tenant_id COLLATE "C"
                AND o.consumer = inbox_accept_ordered.consumer COLLATE "C"
                AND o.aggregate_type = inbox_accept_ordered.aggregate_type COLLATE "C"
                AND o.aggregate_key = inbox_accept_ordered.aggregate_key COLLATE "C";
        END IF;
        IF fresh THEN
            inbox_accept_ordered.outcome := 'new';
            IF current_setting('trilha.keep_lanes', true) = 'on' THEN
                PERFORM {{p}}inbox_keep_lanes(inbox_accept_ordered.message_id);
            END IF;
            RETURN;
        END IF;
    END IF;
    SELECT i.payload_sha256 = inbox_accept_ordered.payload_sha256 COLLATE "C" AS same, i.result
    INTO seen
    FROM {{p}}inbox_message i
    WHERE i.tenant_id = inbox_accept_ordered.tenant_id COLLATE "C"
        AND i.consumer = inbox_accept_ordered.consumer COLLATE "C"
        AND i.message_id = inbox_accept_ordered.message_id;
    IF FOUND THEN
        inbox_accept_ordered.outcome := CASE WHEN seen.same THEN 'duplicate' ELSE 'conflict' END;
        inbox_accept_ordered.result := CASE WHEN seen.same THEN seen.result END;
    ELSIF inbox_accept_ordered.aggregate_sequence > last THEN
        inbox_accept_ordered.outcome := 'held';
        RETURN;
    ELSE
        inbox_accept_ordered.outcome := CASE
            WHEN {{p}}inbox_was_purged(inbox_accept_ordered.tenant_id COLLATE "C", inbox_accept_ordered.consumer,
                inbox_accept_ordered.message_id, inbox_accept_ordered.aggregate_type,
                inbox_accept_ordered.aggregate_key, inbox_accept_ordered.aggregate_sequence)
                THEN 'duplicate'
            ELSE 'conflict'
        END;
    END IF;
    INSERT INTO {{p}}inbox_repeat (tenant_id, consumer, message_id, outcome, payload_sha256)
    VALUES (inbox_accept_ordered.tenant_id, inbox_accept_ordered.consumer, inbox_accept_ordered.message_id,
        inbox_accept_ordered.outcome, inbox_accept_ordered.payload_sha256);
END
$$;

-- As inbox_accept_all, in order. The messages are runs without gaps; each run is given by its aggregate, the sequence
-- before it, its first and its last. Also false when a run is not the next of its aggregate; inbox_accept_ordered then
-- reports why.
-- Locks: inbox_order, then inbox_message.
CREATE OR REPLACE FUNCTION {{p}}inbox_accept_runs(p_tenant text, p_consumer text, p_messages uuid[], p_digests text[],
    p_types text[], p_keys text[], p_previous bigint[], p_firsts bigint[], p_lasts bigint[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan
    SET jit = off AS $$
DECLARE
    run record;
    reached bigint;
    total bigint := 0;
    at timestamptz;
BEGIN
    FOR run IN
        SELECT *
        FROM unnest(p_types, p_keys, p_previous, p_firsts, p_lasts) u (type, key, previous, first, last)
    LOOP
        IF (char_length(run.type) BETWEEN 1 AND 255
            AND char_length(run.key) BETWEEN 1 AND 255
            AND octet_length(p_tenant || p_consumer || run.type || run.key) <= 2640
            AND run.previous >= 0
            AND run.previous < run.first
            AND run.first <= run.last) IS NOT TRUE THEN
            RAISE no_data_found;
        END IF;
        INSERT INTO {{p}}inbox_order AS o (tenant_id, consumer, aggregate_type, aggregate_key, last_sequence)
        VALUES (p_tenant, p_consumer, run.type, run.key, CASE WHEN run.previous = 0 THEN run.last ELSE 0 END)
        ON CONFLICT (tenant_id, consumer, aggregate_type, aggregate_key) DO UPDATE
        SET last_sequence = run.last
        WHERE o.last_sequence >= run.previous AND o.last_sequence < run.first
        RETURNING o.last_sequence
        INTO reached;
        IF reached IS DISTINCT FROM run.last THEN RAISE no_data_found; END IF;
        total := total + least(run.last - run.first, 2147483647) + 1;
    END LOOP;
    IF reached IS NULL THEN RAISE no_data_found; END IF;
    IF (array_dims(p_messages) = '[1:' || total::text || ']' AND array_dims(p_messages) = array_dims(p_digests)
            AND {{p}}inbox_fault(p_tenant, p_consumer, p_messages[1], p_digests[1]) IS NULL) IS NOT TRUE THEN
        total := NULL;
    ELSIF array_position(p_messages, NULL) IS NOT NULL
        OR array_to_string(p_digests, '') COLLATE "C" ~ '[^0-9a-f]'
        OR EXISTS (
            SELECT FROM (SELECT unnest(p_digests)) d (digest)
            WHERE octet_length(d.digest) IS DISTINCT FROM 64) THEN
        total := NULL;
    END IF;
    -- inbox_accept_all reports invalid arguments, and accepts messages that do not line up with their runs
    IF total IS NULL THEN
        IF NOT {{p}}inbox_accept_all(p_tenant, p_consumer, p_messages, p_digests) THEN RAISE no_data_found; END IF;
        RETURN true;
    END IF;
    at := clock_timestamp();
    INSERT INTO {{p}}inbox_message (tenant_id, consumer, message_id, payload_sha256, accepted_at, aggregate_type,
        aggregate_key, aggregate_sequence)
    SELECT p_tenant, p_consumer, p_messages[m.n], p_digests[m.n], at, m.type, m.key, m.sequence
    FROM (
        SELECT s.*, row_number() OVER ()::integer AS n
        FROM (
            SELECT r.type, r.key, generate_series(r.first, r.last) AS sequence
            FROM (SELECT unnest(p_types), unnest(p_keys), unnest(p_firsts), unnest(p_lasts)) r
                (type, key, first, last)) s) m;
    RETURN true;
EXCEPTION WHEN no_data_found OR unique_violation THEN -- which undoes the runs before
    RETURN false;
END
$$;

-- What came under a known key with other content, the last first. accepted_sha256 is NULL once the accepted row was
-- purged. Index:
-- inbox_repeat_conflict_idx; a message's id alone is looked up as in inbox_list, by inbox_repeat_message_idx.
-- OFFSET 0 keeps that look-up on its index: PostgreSQL 18 would otherwise walk all of inbox_repeat_conflict_idx to save
-- the sort.
CREATE OR REPLACE FUNCTION {{p}}inbox_conflicts(p_tenant text, p_consumer text, p_message uuid, p_limit bigint,
    p_below bigint DEFAULT 9223372036854775807)
    RETURNS TABLE (tenant_id text, consumer text, message_id uuid, accepted_sha256 text, accepted_at timestamptz,
        received_sha256 text, received_at timestamptz, place bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET jit = off AS $$
    WITH RECURSIVE place (tenant_id, consumer) AS (
        (
            SELECT m.tenant_id, m.consumer
            FROM {{p}}inbox_repeat m
            WHERE p_message IS NOT NULL
            ORDER BY m.tenant_id, m.consumer
            LIMIT 1)
        UNION ALL
        SELECT n.tenant_id, n.consumer
        FROM place q
        CROSS JOIN LATERAL (
            SELECT m.tenant_id, m.consumer
            FROM {{p}}inbox_repeat m
            WHERE (m.tenant_id, m.consumer) > (q.tenant_id, q.consumer)
            ORDER BY m.tenant_id, m.consumer
            LIMIT 1) n
    ), found AS (
        (
            SELECT r.*
            FROM {{p}}inbox_repeat r
            WHERE p_message IS NULL
                AND r.outcome = 'conflict'
                AND (p_tenant IS NULL OR r.tenant_id = p_tenant)
                AND (p_consumer IS NULL OR r.consumer = p_consumer)
                AND r.id < p_below
            ORDER BY r.id DESC
            LIMIT p_limit) UNION ALL (
                SELECT r.*
                FROM place q
                CROSS JOIN LATERAL (
                    SELECT m.*
                    FROM {{p}}inbox_repeat m
                    WHERE m.tenant_id = q.tenant_id AND m.consumer = q.consumer AND m.message_id = p_message OFFSET 0) r
                WHERE r.outcome = 'conflict'
                    AND (p_tenant IS NULL OR q.tenant_id = p_tenant)
                    AND (p_consumer IS NULL OR q.consumer = p_consumer)
                    AND r.id < p_below
                ORDER BY r.id DESC
                LIMIT p_limit)
    )
    SELECT c.tenant_id, c.consumer, c.message_id, i.payload_sha256, i.accepted_at, c.payload_sha256, c.at, c.id
    FROM found c
    LEFT JOIN {{p}}inbox_message i
        ON i.tenant_id = c.tenant_id AND i.consumer = c.consumer AND i.message_id = c.message_id
    ORDER BY c.id DESC
$$;

-- What is wrong with the key of a message, or NULL. Called inside functions that have set their search path.
CREATE OR REPLACE FUNCTION {{p}}inbox_fault(tenant_id text, consumer text, message_id uuid, payload_sha256 text)
    RETURNS text
    LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE
        WHEN coalesce(pg_catalog.char_length(tenant_id), 0) NOT BETWEEN 1 AND 255
            THEN 'tenant_id must have 1 to 255 characters'
        WHEN coalesce(pg_catalog.char_length(consumer), 0) NOT BETWEEN 1 AND 255
            THEN 'consumer must have 1 to 255 characters'
        WHEN message_id IS NULL THEN 'message_id is needed'
        -- {64} would cost as much as all the rest
        WHEN coalesce(pg_catalog.octet_length(payload_sha256), 0) <> 64 OR payload_sha256 COLLATE "C" !~ '^[0-9a-f]+$'
            THEN 'payload_sha256 must be the 64 lower-case hexadecimal digits of the payload''s SHA-256'
    END
$$;

-- Keeps what the effect gave, for those who come with the same message again. In the same transaction.
CREATE OR REPLACE FUNCTION {{p}}inbox_finish(tenant_id text, consumer text, message_id uuid, result text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
BEGIN
    UPDATE {{p}}inbox_message i
    SET result = inbox_finish.result
    WHERE i.tenant_id = inbox_finish.tenant_id COLLATE "C"
        AND i.consumer = inbox_finish.consumer COLLATE "C"
        AND i.message_id = inbox_finish.message_id
        AND i.result IS NULL;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'the inbox has not accepted this message, or keeps its result already: call inbox_accept '
            'first, and this once'
            USING ERRCODE = 'TL007';
    END IF;
END
$$;

-- went_back_at: the last write before a restore or change of identity that was answered within the last week, or an
-- earlier time. No locks. Reads outbox_restore_step and outbox_upkeep.
CREATE OR REPLACE FUNCTION {{p}}inbox_history()
    RETURNS TABLE (went_back_at timestamptz, receives boolean, purged_before timestamptz)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT (
        SELECT min(coalesce(least(
            (SELECT min(s.newest_at) FROM {{p}}outbox_restore_step s WHERE s.id > a.previous_id AND s.id < a.id), (
                SELECT min(c.newest_at)
                FROM {{p}}outbox_identity_change c
                WHERE c.after_step >= a.previous_id AND c.after_step < a.id)),
            a.previous_at))
        FROM (
            SELECT s.id, s.at, lag(s.id) OVER w AS previous_id, lag(s.at) OVER w AS previous_at
            FROM {{p}}outbox_restore_step s
            WHERE s.action IN ('installed', 'finished', 'acknowledged')
            WINDOW w AS (ORDER BY s.id)) a
        WHERE a.at > now() - interval '7 days'),
        EXISTS (SELECT FROM {{p}}inbox_message) OR EXISTS (SELECT FROM {{p}}inbox_order),
        (SELECT max(u.older_than) FROM {{p}}outbox_upkeep u WHERE u.action = 'trilha.inbox-message.purged')
$$;

-- What was accepted, the last first, and how often it came again. Of the result only its size: it is the consumer's own
-- data. Index:
-- inbox_message_accepted_at_idx. A message's id alone is looked up under every (tenant, consumer): an entry or two of
-- inbox_message_pkey for each of those, whatever the inbox holds.
CREATE OR REPLACE FUNCTION {{p}}inbox_list(p_tenant text, p_consumer text, p_message uuid, p_limit bigint,
    p_after_at timestamptz DEFAULT 'infinity', p_after_tenant text DEFAULT NULL, p_after_consumer text DEFAULT NULL,
    p_after_message uuid DEFAULT NULL)
    RETURNS TABLE (tenant_id text, consumer text, message_id uuid, payload_sha256 text, accepted_at timestamptz,
        result_bytes bigint, duplicates bigint, conflicts bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET jit = off AS $$
    WITH RECURSIVE place (tenant_id, consumer) AS (
        (
            SELECT m.tenant_id, m.consumer
            FROM {{p}}inbox_message m
            WHERE p_message IS NOT NULL
            ORDER BY m.tenant_id, m.consumer
            LIMIT 1)
        UNION ALL
        SELECT n.tenant_id, n.consumer
        FROM place q
        CROSS JOIN LATERAL (
            SELECT m.tenant_id, m.consumer
            FROM {{p}}inbox_message m
            WHERE (m.tenant_id, m.consumer) > (q.tenant_id, q.consumer)
            ORDER BY m.tenant_id, m.consumer
            LIMIT 1) n
    ), found AS (
        (
            SELECT m.*
            FROM {{p}}inbox_message m
            WHERE p_message IS NULL
                AND (p_tenant IS NULL OR m.tenant_id = p_tenant)
                AND (p_consumer IS NULL OR m.consumer = p_consumer)
                AND m.accepted_at <= p_after_at
                AND (m.accepted_at < p_after_at
                    OR (m.tenant_id, m.consumer, m.message_id) > (p_after_tenant, p_after_consumer, p_after_message))
            ORDER BY m.accepted_at DESC, m.tenant_id, m.consumer, m.message_id
            LIMIT p_limit) UNION ALL (
                SELECT m.*
                FROM place q
                JOIN {{p}}inbox_message m
                    ON m.tenant_id = q.tenant_id AND m.consumer = q.consumer AND m.message_id = p_message
                WHERE (p_tenant IS NULL OR q.tenant_id = p_tenant)
                    AND (p_consumer IS NULL OR q.consumer = p_consumer)
                    AND m.accepted_at <= p_after_at
                    AND (m.accepted_at < p_after_at
                        OR (m.tenant_id, m.consumer, m.message_id) >
                            (p_after_tenant, p_after_consumer, p_after_message))
                ORDER BY m.accepted_at DESC, m.tenant_id, m.consumer
                LIMIT p_limit)
    )
    SELECT i.tenant_id, i.consumer, i.message_id, i.payload_sha256, i.accepted_at, octet_length(i.result)::bigint, (
        SELECT count(*)
        FROM {{p}}inbox_repeat r
        WHERE r.tenant_id = i.tenant_id
            AND r.consumer = i.consumer
            AND r.message_id = i.message_id
            AND r.outcome = 'duplicate'),
        (
            SELECT count(*)
            FROM {{p}}inbox_repeat r
            WHERE r.tenant_id = i.tenant_id
                AND r.consumer = i.consumer
                AND r.message_id = i.message_id
                AND r.outcome = 'conflict')
    FROM found i
    ORDER BY i.accepted_at DESC, i.tenant_id, i.consumer, i.message_id
$$;

-- The position of an aggregate in an ordered inbox.
-- No locks. Index: inbox_order_pkey.
CREATE OR REPLACE FUNCTION {{p}}inbox_position(p_tenant text, p_consumer text, p_type text, p_key text) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT o.last_sequence
    FROM {{p}}inbox_order o
    WHERE o.tenant_id = p_tenant COLLATE "C"
        AND o.consumer = p_consumer COLLATE "C"
        AND o.aggregate_type = p_type COLLATE "C"
        AND o.aggregate_key = p_key COLLATE "C"
$$;

-- The inbox rows of the messages in p_messages, a JSON array of [id, digest of its erased content or null, whether to
-- erase]. Erasing removes the result, and replaces the digests, which could confirm a guessed payload. Returns the rows
-- as they were. Locks the rows that it changes.
-- Index: inbox_message_pkey, one descent for each consumer and message.
CREATE OR REPLACE FUNCTION {{p}}inbox_subject_rows(p_search uuid, p_tenant text, p_messages jsonb)
    RETURNS TABLE (message_id uuid, consumer text, result text)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off SET jit = off AS $$
    SELECT {{p}}outbox_subject_check(p_search);
    WITH RECURSIVE receiver (tenant_id, consumer) AS (
        (
            SELECT m.tenant_id, m.consumer
            FROM {{p}}inbox_message m
            WHERE m.tenant_id >= coalesce(p_tenant, '')
            ORDER BY m.tenant_id, m.consumer
            LIMIT 1)
        UNION ALL
        SELECT n.tenant_id, n.consumer
        FROM receiver q
        CROSS JOIN LATERAL (
            SELECT m.tenant_id, m.consumer
            FROM {{p}}inbox_message m
            WHERE (m.tenant_id, m.consumer) > (q.tenant_id, q.consumer)
            ORDER BY m.tenant_id, m.consumer
            LIMIT 1) n
        WHERE q.tenant_id = coalesce(p_tenant, q.tenant_id)
    ), found AS MATERIALIZED (
        SELECT i.tenant_id, i.consumer, i.message_id, i.result, i.payload_sha256, e ->> 1 AS digest,
            e ->> 2 = 'true' AS erase
        FROM receiver q
        CROSS JOIN jsonb_array_elements(p_messages) e
        CROSS JOIN LATERAL (
            SELECT *
            FROM {{p}}inbox_message m
            WHERE m.tenant_id = q.tenant_id AND m.consumer = q.consumer AND m.message_id = (e ->> 0)::uuid
            LIMIT 1) i
        WHERE q.tenant_id = coalesce(p_tenant, q.tenant_id)
    ), accepted AS (
        UPDATE {{p}}inbox_message i
        SET result = NULL, payload_sha256 = coalesce(f.digest, i.payload_sha256)
        FROM found f
        WHERE f.erase
            AND (f.result IS NOT NULL OR f.digest <> f.payload_sha256)
            AND i.tenant_id = f.tenant_id
            AND i.consumer = f.consumer
            AND i.message_id = f.message_id
    ), repeated AS (
        UPDATE {{p}}inbox_repeat r
        SET payload_sha256 = f.digest
        FROM found f
        WHERE f.erase
            AND r.payload_sha256 <> f.digest
            AND r.tenant_id = f.tenant_id
            AND r.consumer = f.consumer
            AND r.message_id = f.message_id
    )
    SELECT f.message_id, f.consumer, f.result
    FROM found f
    ORDER BY 1, 2
$$;
