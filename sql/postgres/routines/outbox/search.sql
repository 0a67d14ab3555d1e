-- Finding messages, and telling their story.

-- The internal id of an aggregate.
-- NULL: there is no such aggregate.
CREATE OR REPLACE FUNCTION {{p}}outbox_aggregate_id(p_tenant text, p_type text, p_key text) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT a.aggregate_id
    FROM {{p}}outbox_aggregate a
    WHERE a.tenant_id = p_tenant COLLATE "C"
        AND a.aggregate_type = p_type COLLATE "C"
        AND a.aggregate_key = p_key COLLATE "C"
$$;

-- Skips through outbox_aggregate_pkey: two probes for each pair of a tenant and an aggregate type.
CREATE OR REPLACE FUNCTION {{p}}outbox_aggregates_of_key(p_key text, p_tenant text, p_limit bigint)
    RETURNS TABLE (tenant_id text, aggregate_type text, aggregate_key text, last_sequence bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET jit = off AS $$
    WITH RECURSIVE pair AS (
        (
            SELECT a.tenant_id, a.aggregate_type
            FROM {{p}}outbox_aggregate a
            WHERE a.tenant_id >= coalesce(p_tenant, '') COLLATE "C"
            ORDER BY 1, 2
            LIMIT 1)
        UNION ALL
        SELECT n.tenant_id, n.aggregate_type
        FROM pair p
        CROSS JOIN LATERAL (
            SELECT a.tenant_id, a.aggregate_type
            FROM {{p}}outbox_aggregate a
            WHERE (a.tenant_id, a.aggregate_type) > (p.tenant_id, p.aggregate_type)
            ORDER BY 1, 2
            LIMIT 1) n
        WHERE p_tenant IS NULL OR p.tenant_id = p_tenant COLLATE "C"
    )
    SELECT x.*
    FROM pair p
    CROSS JOIN LATERAL (
        SELECT a.tenant_id, a.aggregate_type, a.aggregate_key, a.last_sequence
        FROM {{p}}outbox_aggregate a
        WHERE a.tenant_id = p.tenant_id AND a.aggregate_type = p.aggregate_type AND a.aggregate_key = p_key COLLATE "C"
        LIMIT 1) x
    WHERE p_tenant IS NULL OR p.tenant_id = p_tenant COLLATE "C"
    LIMIT p_limit
$$;

-- The ids from p_low to p_high that end with p_tail, of the tenants in the JSON array p_tenants, descending. A NULL
-- takes any. p_kind 'message' reads a range of outbox_message_message_id_key, and the table only for the entries that
-- have the tail. The other kinds have no index that begins with the id, and read their table. No locks.
CREATE OR REPLACE FUNCTION {{p}}outbox_find_ids(p_kind text, p_low uuid, p_high uuid, p_tail text, p_limit bigint,
    p_tenants jsonb) RETURNS SETOF uuid
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_custom_plan AS $$
BEGIN
    IF p_kind = 'message' THEN
        RETURN QUERY (
            SELECT d.message_id
            FROM {{p}}outbox_delayed d
            WHERE d.message_id BETWEEN p_low AND p_high
                AND (p_tail IS NULL OR right(d.message_id::text, 8) = p_tail)
                AND (p_tenants IS NULL OR p_tenants ? d.tenant_id)
            ORDER BY 1 DESC
            LIMIT p_limit) UNION (
                SELECT x.message_id
                FROM (
                    SELECT m.message_id
                    FROM {{p}}outbox_message m
                    WHERE m.message_id BETWEEN p_low AND p_high
                        AND (p_tail IS NULL OR right(m.message_id::text, 8) = p_tail)
                    ORDER BY m.message_id DESC OFFSET 0) x
                WHERE p_tenants IS NULL
                    OR p_tenants ? (SELECT o.tenant_id FROM {{p}}outbox_message o WHERE o.message_id = x.message_id)
                LIMIT p_limit)
            ORDER BY 1 DESC LIMIT p_limit;
    ELSIF p_kind = 'correlation' THEN
        RETURN QUERY
            SELECT DISTINCT m.correlation_id
            FROM {{p}}outbox_message m
            WHERE m.correlation_id BETWEEN p_low AND p_high
                AND (p_tail IS NULL OR right(m.correlation_id::text, 8) = p_tail)
                AND (p_tenants IS NULL OR p_tenants ? m.tenant_id)
            ORDER BY 1 DESC
            LIMIT p_limit;
    ELSE
        RETURN QUERY
            SELECT DISTINCT i.message_id
            FROM {{p}}inbox_message i
            WHERE i.message_id BETWEEN p_low AND p_high
                AND (p_tail IS NULL OR right(i.message_id::text, 8) = p_tail)
                AND (p_tenants IS NULL OR p_tenants ? i.tenant_id)
            ORDER BY 1 DESC
            LIMIT p_limit;
    END IF;
END
$$;

-- What a relay must know of this database's past; store/history.h describes the columns. An epoch ends with each change
-- of identity, and with each `restore begin`. No locks. Reads small tables, and one row each of the messages, the
-- delayed messages and the erasures.
CREATE OR REPLACE FUNCTION {{p}}outbox_history(p_addresses jsonb, OUT epoch text, OUT restoring boolean,
    OUT unchecked boolean, OUT has_messages boolean, OUT erases boolean, OUT has_log boolean,
    OUT inherited_until_us bigint, OUT unrecorded_move boolean, OUT server_us bigint, OUT workers_without_ledger bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET jit = off AS $$
DECLARE
    present CONSTANT text := {{p}}outbox_restore_identity();
    answered CONSTANT bigint := (
        SELECT max(s.id)
        FROM {{p}}outbox_restore_step s
        WHERE s.action IN ('installed', 'finished', 'acknowledged'));
    unnoticed CONSTANT boolean := {{p}}outbox_identity_difference({{p}}outbox_identity_known(), present) IS NOT NULL;
    -- A copy of an empty template is a new outbox.
    changed CONSTANT boolean := unnoticed
        OR EXISTS (
            SELECT FROM {{p}}outbox_identity_change c
            WHERE c.after_step >= answered
                AND c.newest_at IS NOT NULL
                AND (c.next_sequence IS NOT NULL
                    OR {{p}}outbox_identity_difference(c.previous, c.identity) <> 'database'));
    checked {{p}}outbox_ledger_check;
BEGIN
    SELECT c.* INTO checked FROM {{p}}outbox_ledger_check c;
    epoch := concat_ws(', ', present,
        'restore ' || (SELECT max(s.id) FROM {{p}}outbox_restore_step s WHERE s.action = 'started'));
    restoring := EXISTS (SELECT FROM {{p}}outbox_restore_open);
    unchecked := (changed OR restoring) AND checked.epoch IS DISTINCT FROM epoch;
    IF unchecked THEN
        has_messages := EXISTS (SELECT FROM {{p}}outbox_message) OR EXISTS (SELECT FROM {{p}}outbox_delayed);
    END IF;
    erases := checked.erases IS TRUE OR EXISTS (SELECT FROM {{p}}outbox_subject_erasure);
    has_log := EXISTS (
        SELECT FROM pg_class c
        JOIN pg_namespace n ON n.oid = c.relnamespace
        WHERE n.nspname = 'core' AND c.relname = 'subject_key');
    IF changed OR {{p}}outbox_address_is_new(p_addresses) THEN
        inherited_until_us := {{p}}outbox_to_us({{p}}outbox_inherited_until(p_addresses));
    END IF;
    unrecorded_move := {{p}}outbox_address_is_unrecorded(p_addresses)
        OR (unnoticed AND ({{p}}outbox_jump_rule_get()).announced_until IS NOT NULL);
    server_us := {{p}}outbox_to_us(pg_postmaster_start_time());
    SELECT count(*)
    INTO workers_without_ledger
    FROM {{p}}outbox_worker w
    WHERE w.expected_by >= clock_timestamp() AND w.has_ledger IS NOT TRUE;
END
$$;

-- replaced in: 0.9.0
CREATE OR REPLACE FUNCTION {{p}}outbox_history(OUT epoch text, OUT restoring boolean, OUT unchecked boolean,
    OUT has_messages boolean, OUT erases boolean, OUT has_log boolean, OUT inherited_until_us bigint,
    OUT unrecorded_move boolean, OUT server_us bigint, OUT workers_without_ledger bigint)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT * FROM {{p}}outbox_history(NULL)
$$;

-- One message; a row for each of its destinations. Of the payload only size and digest: it is the producer's own data.
-- dispatched_revision is the revision that was current when the destination acknowledged: a correction is refused while
-- a lease on the message lives.
CREATE OR REPLACE FUNCTION {{p}}outbox_message_get(p_message uuid)
    RETURNS TABLE (tenant_id text, company_id text, aggregate_type text, aggregate_key text, aggregate_sequence bigint,
        message_type text, version text, origin text, correlation_id uuid, causation_id uuid, traceparent text,
        occurred_at timestamptz, created_at timestamptz, payload_bytes bigint, payload_sha256 text, revision bigint,
        destination text, status text, attempts bigint, next_attempt_at timestamptz, lease_until timestamptz,
        dispatched_at timestamptz, dispatched_revision bigint, received_at timestamptz, applied_at timestamptz,
        said text, said_at timestamptz, held text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT m.tenant_id, m.company_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_type,
        m.version, m.origin, m.correlation_id, m.causation_id, m.traceparent, m.occurred_at, m.created_at,
        octet_length(coalesce(c.payload, m.payload))::bigint,
        encode(sha256(convert_to(coalesce(c.payload, m.payload), 'UTF8')), 'hex'), coalesce(c.revision, 1),
        v.destination, v.status, v.attempts,
        CASE WHEN v.next_attempt_at < '9999-12-31 00:00:00+00' THEN v.next_attempt_at END, v.lease_until,
        a.delivered_at,
        CASE
            WHEN a.delivered_at IS NOT NULL
                THEN coalesce((
                    SELECT max(r.revision)
                    FROM {{p}}outbox_revision r
                    WHERE r.aggregate_id = m.aggregate_id
                        AND r.aggregate_sequence = m.aggregate_sequence
                        AND r.at <= a.delivered_at),
                    1)
        END,
        (
            SELECT min(f.stated_at)
            FROM {{p}}outbox_receipt f
            WHERE f.message_id = m.message_id
                AND f.aggregate_id = m.aggregate_id
                AND f.aggregate_sequence = m.aggregate_sequence
                AND f.destination = d.destination
                AND f.fact = 'Received'),
        (
            SELECT min(f.stated_at)
            FROM {{p}}outbox_receipt f
            WHERE f.message_id = m.message_id
                AND f.aggregate_id = m.aggregate_id
                AND f.aggregate_sequence = m.aggregate_sequence
                AND f.destination = d.destination
                AND f.fact = 'Applied'),
        s.fact, s.recorded_at,
        CASE
            WHEN v.next_attempt_at >= '9999-12-31 00:00:00+00'
                THEN (
                    SELECT l.error_code
                    FROM {{p}}outbox_lane l
                    WHERE l.destination = d.destination
                        AND l.tenant_id = m.tenant_id
                        AND l.state <> 'X'
                        AND l.due_at = v.next_attempt_at
                        AND l.aggregate_id = m.aggregate_id)
            WHEN v.next_attempt_at IS NOT NULL OR v.lease_until <= statement_timestamp()
                THEN coalesce({{p}}outbox_tenant_holds(d.name) ->> m.tenant_id, {{p}}outbox_hold(d.name))
        END
    FROM {{p}}outbox_message m
    JOIN {{p}}producer_outbox v ON v.message_id = m.message_id
    JOIN {{p}}outbox_destination d ON d.name = v.destination
    LEFT JOIN LATERAL (
        SELECT r.payload, r.revision
        FROM {{p}}outbox_revision r
        WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence
        ORDER BY r.revision DESC
        LIMIT 1) c
        ON true
    LEFT JOIN LATERAL (
        SELECT x.delivered_at
        FROM {{p}}outbox_delivery x
        WHERE x.aggregate_id = m.aggregate_id
            AND x.destination = d.destination
            AND m.aggregate_sequence BETWEEN x.sequence_from AND x.sequence_to
        ORDER BY x.sequence_from DESC
        LIMIT 1) a
        ON true
    LEFT JOIN LATERAL (
        SELECT f.fact, f.recorded_at
        FROM {{p}}outbox_receipt f
        WHERE f.message_id = m.message_id
            AND f.aggregate_id = m.aggregate_id
            AND f.aggregate_sequence = m.aggregate_sequence
            AND f.destination = d.destination
        ORDER BY f.id DESC
        LIMIT 1) s
        ON true
    WHERE m.message_id = p_message
    ORDER BY v.destination
$$;

-- Messages with an id from p_low to p_high; a NULL filter matches all. p_ids is a JSON array that limits the search to
-- those messages. p_from and p_to are microseconds since 1970.
-- `deliveries` has "DESTINATION STATUS" for each destination, separated by commas.
-- No locks. With p_aggregate it reads that aggregate's messages after the sequence p_after, in their order
-- (outbox_message_pkey). Otherwise it reads by id, descending (outbox_message_message_id_key).
CREATE OR REPLACE FUNCTION {{p}}outbox_messages(p_low uuid, p_high uuid, p_limit bigint, p_tenant text, p_type text,
    p_key text, p_message_type text, p_correlation uuid, p_destination text, p_aggregate bigint, p_after bigint,
    p_status text DEFAULT NULL, p_from bigint DEFAULT NULL, p_to bigint DEFAULT NULL, p_ids jsonb DEFAULT NULL)
    RETURNS TABLE (message_id uuid, tenant_id text, aggregate_type text, aggregate_key text, aggregate_sequence bigint,
        message_type text, correlation_id uuid, created_at timestamptz, deliveries text)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off SET jit = off
    SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    bit_number smallint := (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = p_destination);
    ids uuid[] := CASE WHEN p_ids IS NOT NULL THEN ARRAY(SELECT jsonb_array_elements_text(p_ids)::uuid) END;
    earliest timestamptz := timestamptz 'epoch' + (p_from || ' microseconds')::interval;
    latest timestamptz := timestamptz 'epoch' + (p_to || ' microseconds')::interval;
BEGIN
    -- Planned with its values, so that the conditions and sort keys that do not apply fold away.
    RETURN QUERY
    SELECT m.message_id, m.tenant_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_type,
        m.correlation_id, m.created_at,
        (SELECT string_agg(v.destination || ' ' || v.status, ',' ORDER BY v.destination COLLATE "C")
            FROM {{p}}producer_outbox v
            WHERE v.message_id = m.message_id)
    FROM {{p}}outbox_message m
    WHERE m.message_id BETWEEN p_low AND p_high
        AND (ids IS NULL OR m.message_id = ANY (ids))
        AND (p_aggregate IS NULL OR (m.aggregate_id = p_aggregate AND m.aggregate_sequence > p_after))
        AND (p_tenant IS NULL OR m.tenant_id = p_tenant COLLATE "C")
        AND (p_type IS NULL OR m.aggregate_type = p_type COLLATE "C")
        AND (p_key IS NULL OR m.aggregate_key = p_key COLLATE "C")
        AND (p_message_type IS NULL OR m.message_type = p_message_type)
        AND (p_correlation IS NULL OR m.correlation_id = p_correlation)
        AND (p_destination IS NULL OR p_status = 'Discarded' OR (m.destinations >> bit_number) & 1 = 1)
        AND (earliest IS NULL OR m.created_at >= earliest)
        AND (latest IS NULL OR m.created_at <= latest)
        AND (p_status IS NULL OR EXISTS (
            SELECT 1
            FROM {{p}}producer_outbox v
            WHERE v.message_id = m.message_id
                AND v.status = p_status
                AND (p_destination IS NULL OR v.destination = p_destination)
            OFFSET 0)) -- keeps the status a lookup for each row
    ORDER BY CASE WHEN p_aggregate IS NOT NULL THEN m.aggregate_sequence END,
        CASE WHEN p_aggregate IS NULL THEN m.message_id END DESC
    LIMIT p_limit;
END
$$;

-- At least the messages that have this status at some destination, unless it is Dispatched. Reads the lanes, or
-- outbox_operation_discarded.
CREATE OR REPLACE FUNCTION {{p}}outbox_messages_in_state(p_status text, p_limit bigint) RETURNS SETOF uuid
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT o.message_id
    FROM {{p}}outbox_operation o
    WHERE p_status = 'Discarded' AND o.action = 'trilha.outbox-message.discarded'
    UNION ALL
    SELECT m.message_id
    FROM {{p}}outbox_lane l
    CROSS JOIN LATERAL (
        SELECT w.message_id
        FROM {{p}}outbox_message w
        WHERE w.aggregate_id = l.aggregate_id AND w.aggregate_sequence >= l.head_sequence
        ORDER BY w.aggregate_sequence
        LIMIT CASE WHEN p_status = 'Pending' THEN p_limit ELSE 1 END) m
    WHERE CASE p_status
        WHEN 'Discarded' THEN false
        WHEN 'DeadLettered' THEN l.state = 'X'
        WHEN 'Dispatching' THEN l.state = 'L'
        WHEN 'Failed' THEN l.state <> 'X' AND l.attempts > 0
        ELSE true
    END
    LIMIT p_limit
$$;

-- What destinations stated about a message, in the order in which it became known.
CREATE OR REPLACE FUNCTION {{p}}outbox_receipts(p_message uuid)
    RETURNS TABLE (destination text, fact text, revision bigint, operation_id text, stated_at timestamptz,
        recorded_at timestamptz, source text, user_name text, note text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT d.name, f.fact, f.revision, f.operation_id, f.stated_at, f.recorded_at, f.source, f.user_name, f.note
    FROM {{p}}outbox_receipt f
    CROSS JOIN {{p}}outbox_destination_name(f.destination, f.recorded_at) d (name)
    WHERE f.message_id = p_message
        AND NOT EXISTS (
            SELECT 1
            FROM {{p}}outbox_message m
            WHERE m.message_id = p_message
                AND (m.aggregate_id, m.aggregate_sequence) <> (f.aggregate_id, f.aggregate_sequence))
    ORDER BY f.id
$$;

-- The content of one revision (NULL: the last) for an operator who says why; the trail keeps that it was looked at.
CREATE OR REPLACE FUNCTION {{p}}outbox_reveal(p_message uuid, p_revision bigint, p_user text, p_reason text)
    RETURNS TABLE (revision bigint, payload text)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    m {{p}}outbox_message%ROWTYPE;
BEGIN
    SELECT * INTO m FROM {{p}}outbox_message o WHERE o.message_id = p_message;
    IF NOT FOUND THEN RAISE EXCEPTION 'this outbox has no message with this id' USING ERRCODE = 'TL006'; END IF;
    INSERT INTO {{p}}outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
    VALUES ('trilha.outbox-message.revealed', m.aggregate_id, m.aggregate_sequence, p_message, p_user, p_reason);
    RETURN QUERY
        SELECT x.revision, x.payload
        FROM (
            SELECT 1::bigint, m.payload
            UNION ALL
            SELECT r.revision, r.payload
            FROM {{p}}outbox_revision r
            WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence) x (revision, payload)
        WHERE p_revision IS NULL OR x.revision = p_revision
        ORDER BY x.revision DESC
        LIMIT 1;
    IF NOT FOUND THEN RAISE EXCEPTION 'the message has no such revision' USING ERRCODE = 'TL006'; END IF;
END
$$;

-- These messages, with a row for each destination. The columns from head_id on describe the lane in which the message
-- still waits. p_tenants NULL: all. The statuses are those of producer_outbox, which would read the lanes again for
-- each message, and `delayed`.
-- No locks. Reads the lanes once, and all else by a unique index.
CREATE OR REPLACE FUNCTION {{p}}outbox_story_messages(p_ids jsonb, p_tenants jsonb)
    RETURNS TABLE (message_id uuid, correlation_id uuid, causation_id uuid, tenant_id text, aggregate_type text,
        aggregate_key text, aggregate_sequence bigint, message_type text, origin text, created_at timestamptz,
        destination text, status text, head_id uuid, head_type text, head_status text, attempts bigint,
        due_at timestamptz, failed_at timestamptz, held text, error_code text, error_class text, error_location text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_hashjoin = on SET jit = off AS $$
    WITH wanted AS MATERIALIZED (
        SELECT DISTINCT jsonb_array_elements_text(p_ids)::uuid AS id
    ), message AS MATERIALIZED (
        SELECT m.*
        FROM wanted w
        CROSS JOIN LATERAL (
            SELECT o.message_id, o.correlation_id, o.causation_id, o.tenant_id, o.aggregate_type, o.aggregate_key,
                o.aggregate_id, o.aggregate_sequence, o.message_type, o.origin, o.created_at, o.destinations
            FROM {{p}}outbox_message o
            WHERE o.message_id = w.id
            LIMIT 1) m
        WHERE p_tenants IS NULL OR p_tenants ? m.tenant_id
    ),
    -- IS TRUE makes it one hashed filter instead of a join.
    lane AS MATERIALIZED (
        SELECT l.*, l.state = 'R' AND l.due_at >= '9999-12-31 00:00:00+00' AS aside,
            CASE
                WHEN l.state = 'X' THEN 'DeadLettered'
                WHEN l.state = 'L' AND l.due_at > statement_timestamp() THEN 'Dispatching'
                WHEN l.attempts > 0 THEN 'Failed'
                ELSE 'Pending'
            END AS status
        FROM {{p}}outbox_lane l
        WHERE EXISTS (TABLE message) AND (l.aggregate_id IN (SELECT m.aggregate_id FROM message m)) IS TRUE
    ), hold AS MATERIALIZED (
        SELECT d.destination, {{p}}outbox_tenant_holds(d.name) AS tenants, {{p}}outbox_hold(d.name) AS code
        FROM {{p}}outbox_destination d
        WHERE d.destination IN (SELECT l.destination FROM lane l)
    )
    SELECT m.message_id, m.correlation_id, m.causation_id, m.tenant_id, m.aggregate_type, m.aggregate_key,
        m.aggregate_sequence, m.message_type, m.origin, m.created_at, d.name,
        CASE
            WHEN d.discarded THEN 'Discarded'
            WHEN l.aggregate_id IS NULL THEN 'Dispatched'
            WHEN m.aggregate_sequence > l.head_sequence THEN 'Pending'
            ELSE l.status
        END,
        h.message_id, h.message_type, l.status,
        greatest(l.attempts, ( -- the lane's own count leaves out the failures behind an open breaker
            SELECT max(a.attempt)
            FROM {{p}}outbox_attempt a
            WHERE l.failed_at IS NOT NULL
                AND a.aggregate_id = l.aggregate_id
                AND a.aggregate_sequence = l.head_sequence
                AND a.destination = l.destination)),
        CASE WHEN l.state = 'R' AND NOT l.aside THEN l.due_at END, l.failed_at,
        CASE
            WHEN l.aside THEN l.error_code
            WHEN l.status IN ('Pending', 'Failed')
                THEN (
                    SELECT coalesce(k.tenants ->> l.tenant_id, k.code)
                    FROM hold k
                    WHERE k.destination = l.destination)
        END,
        l.error_code, c.error_class, c.error_location
    FROM message m
    LEFT JOIN LATERAL (
        SELECT t.destination, t.name, o.id IS NOT NULL AS discarded
        FROM {{p}}outbox_destination t
        LEFT JOIN {{p}}outbox_operation o ON o.aggregate_id = m.aggregate_id
            AND o.aggregate_sequence = m.aggregate_sequence
            AND o.destination = t.destination
            AND o.action = 'trilha.outbox-message.discarded'
        WHERE (m.destinations >> t.destination) & 1 = 1 OR o.id IS NOT NULL OFFSET 0) d
        ON true
    LEFT JOIN lane l ON l.aggregate_id = m.aggregate_id
        AND l.destination = d.destination
        AND l.head_sequence <= m.aggregate_sequence
        AND NOT d.discarded
    LEFT JOIN LATERAL (
        SELECT o.message_id, o.message_type
        FROM {{p}}outbox_message o
        WHERE o.aggregate_id = l.aggregate_id
            AND o.aggregate_sequence >= l.head_sequence
            AND (o.destinations >> l.destination) & 1 = 1
        ORDER BY o.aggregate_sequence
        LIMIT 1) h
        ON true
    LEFT JOIN LATERAL {{p}}outbox_head_cause(l.destination, l.aggregate_id, l.head_sequence, l.failed_at) c ON true
    UNION ALL
    SELECT y.message_id, y.correlation_id, y.causation_id, y.tenant_id, y.aggregate_type, y.aggregate_key, NULL,
        y.message_type, y.origin, y.written_at, d.name, 'delayed', NULL, NULL, NULL, NULL, y.due_at, NULL, NULL, NULL,
        NULL, NULL
    FROM {{p}}outbox_delayed y
    LEFT JOIN {{p}}outbox_destination d ON (y.destinations >> d.destination) & 1 = 1
    WHERE y.message_id = ANY (ARRAY(TABLE wanted)) AND (p_tenants IS NULL OR p_tenants ? y.tenant_id)
$$;

-- Messages that were settled before this time may have been purged. NULL: none was. No locks.
-- Index: outbox_upkeep_purges.
CREATE OR REPLACE FUNCTION {{p}}outbox_story_purged_before() RETURNS timestamptz
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT max(u.older_than)
    FROM {{p}}outbox_upkeep u
    WHERE u.action = 'trilha.outbox-message.purged'
$$;

-- An aggregate's newest messages, and the heads of its lanes. A row of NULLs says that some of its messages were
-- purged.
-- No locks. Reads the lanes, and the messages by their primary key.
CREATE OR REPLACE FUNCTION {{p}}outbox_story_start(p_tenant text, p_type text, p_key text, p_limit bigint)
    RETURNS TABLE (message_id uuid, correlation_id uuid, created_at timestamptz)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on
    SET jit = off AS $$
    WITH own AS (
        SELECT a.aggregate_id
        FROM {{p}}outbox_aggregate a
        WHERE a.tenant_id = p_tenant COLLATE "C"
            AND a.aggregate_type = p_type COLLATE "C"
            AND a.aggregate_key = p_key COLLATE "C") (
        SELECT m.message_id, m.correlation_id, m.created_at
        FROM {{p}}outbox_message m
        WHERE m.aggregate_id = (TABLE own)
        ORDER BY m.aggregate_sequence DESC
        LIMIT p_limit
    )
    UNION
    SELECT m.message_id, m.correlation_id, m.created_at
    FROM {{p}}outbox_lane l
    JOIN {{p}}outbox_message m ON m.aggregate_id = l.aggregate_id AND m.aggregate_sequence = l.head_sequence
    WHERE l.aggregate_id = (TABLE own)
    UNION
    SELECT NULL, NULL, NULL
    FROM {{p}}outbox_purged g
    WHERE g.aggregate_id = (TABLE own)
$$;

-- The undelivered messages that have one of the correlation ids, whatever their age: failed heads first, and then those
-- behind one. p_tenants NULL: all.
-- No locks. Reads the lanes, and their messages by the primary key.
CREATE OR REPLACE FUNCTION {{p}}outbox_story_waiting(p_correlations jsonb, p_tenants jsonb, p_limit bigint)
    RETURNS SETOF uuid
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_bitmapscan = off SET jit = off SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    correlations CONSTANT uuid[] := ARRAY(SELECT jsonb_array_elements_text(p_correlations)::uuid);
BEGIN
    RETURN QUERY
        SELECT m.message_id
        FROM {{p}}outbox_lane l
        CROSS JOIN LATERAL (
            SELECT w.message_id, w.aggregate_sequence
            FROM {{p}}outbox_message w
            WHERE w.aggregate_id = l.aggregate_id
                AND w.aggregate_sequence >= l.head_sequence
                AND (w.destinations >> l.destination) & 1 = 1
                AND w.correlation_id = ANY (correlations)
            ORDER BY w.aggregate_sequence
            LIMIT p_limit) m
        WHERE p_tenants IS NULL OR p_tenants ? l.tenant_id
        ORDER BY l.state <> 'X' AND l.attempts = 0 AND l.failed_at IS NULL, m.aggregate_sequence - l.head_sequence,
            m.message_id
        LIMIT p_limit;
END
$$;

-- Reads p_size messages, delayed ones included, by their ids: from p_from upwards, or from below it downwards. Returns
-- at most p_limit of those that have one of the correlation ids, and with is_edge the p_from of the next window, if
-- there is one. p_tenants NULL: all.
-- No locks. Index: the unique ones on message_id.
CREATE OR REPLACE FUNCTION {{p}}outbox_story_window(p_correlations jsonb, p_tenants jsonb, p_limit bigint, p_from uuid,
    p_upwards boolean, p_size bigint) RETURNS TABLE (message_id uuid, is_edge boolean)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_bitmapscan = off SET enable_sort = off SET jit = off SET max_parallel_workers_per_gather = 0
    SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    correlations CONSTANT uuid[] := ARRAY(SELECT jsonb_array_elements_text(p_correlations)::uuid);
    low uuid := p_from;
    high uuid := p_from;
    edge uuid;
BEGIN
    IF p_upwards THEN
        SELECT x.id
        INTO edge
        FROM (
            SELECT m.message_id
            FROM {{p}}outbox_message m
            UNION ALL
            SELECT d.message_id
            FROM {{p}}outbox_delayed d) x (id)
        WHERE x.id >= p_from
        ORDER BY x.id OFFSET p_size
        LIMIT 1;
        high := edge;
    ELSE
        SELECT x.id
        INTO edge
        FROM (
            SELECT m.message_id
            FROM {{p}}outbox_message m
            UNION ALL
            SELECT d.message_id
            FROM {{p}}outbox_delayed d) x (id)
        WHERE x.id < p_from
        ORDER BY x.id DESC OFFSET p_size - 1
        LIMIT 1;
        low := edge;
    END IF;
    -- Planned with its values, so that an absent bound folds away.
    RETURN QUERY
        (
            SELECT x.id, false
            FROM (
                SELECT m.message_id, m.correlation_id, m.tenant_id
                FROM {{p}}outbox_message m
                UNION ALL
                SELECT d.message_id, d.correlation_id, d.tenant_id
                FROM {{p}}outbox_delayed d) x (id, correlation, tenant)
            WHERE (low IS NULL OR x.id >= low)
                AND (high IS NULL OR x.id < high)
                AND x.correlation = ANY (correlations)
                AND (p_tenants IS NULL OR p_tenants ? x.tenant)
            LIMIT p_limit)
        UNION ALL
        SELECT edge, true
        WHERE edge IS NOT NULL;
END
$$;

-- outbox_operation (kind 0) and outbox_upkeep (kind 1) below the two ids, merged newest first. The running minimum
-- keeps each table in the order of its ids even where their times disagree, so that pages neither skip nor repeat a
-- row.
CREATE OR REPLACE FUNCTION {{p}}outbox_trail(p_operation bigint, p_upkeep bigint, p_limit bigint, p_message uuid)
    RETURNS TABLE (kind bigint, id bigint, at timestamptz, action text, user_name text, reason text, message_id uuid,
        destination text, reconciliation text, subject text, row_count bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_custom_plan AS $$
BEGIN
    RETURN QUERY
        SELECT x.*
        FROM (
            (
                SELECT 0::bigint AS kind, o.id, o.at, o.action, o.user_name, o.reason, o.message_id,
                    {{p}}outbox_destination_name(o.destination, o.at), o.reconciliation, NULL::text, NULL::bigint
                FROM {{p}}outbox_operation o
                WHERE o.id < p_operation AND (p_message IS NULL OR o.message_id = p_message)
                ORDER BY o.id DESC
                LIMIT p_limit) UNION ALL (
                    SELECT 1, u.id, u.at, u.action, u.user_name, u.reason, NULL, NULL, NULL, u.subject, u.row_count
                    FROM {{p}}outbox_upkeep u
                    WHERE u.id < p_upkeep AND p_message IS NULL
                    ORDER BY u.id DESC
                    LIMIT p_limit)) x
        ORDER BY min(x.at) OVER (PARTITION BY x.kind ORDER BY x.id DESC) DESC, x.kind, x.id DESC
        LIMIT p_limit;
END
$$;
