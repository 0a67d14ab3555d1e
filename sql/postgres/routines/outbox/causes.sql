-- Blocked lanes, by cause.

-- A message's failed attempts with their causes, oldest first; with p_destination, only those there.
-- One row of NULLs if it has none; no row if there is no such message.
-- No locks. Index: the unique one on message_id, then outbox_attempt_pkey.
CREATE OR REPLACE FUNCTION {{p}}outbox_attempts(p_message uuid, p_destination text DEFAULT NULL)
    RETURNS TABLE (destination text, attempt bigint, at timestamptz, worker text, error_code text, error_text text,
        cause text, error_class text, error_location text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT d.name, a.attempt, a.at, a.worker, a.error_code, {{p}}outbox_public_cause(a.error_code, a.error_text),
        a.cause, a.error_class, a.error_location
    FROM {{p}}outbox_message m
    LEFT JOIN {{p}}outbox_attempt a ON a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence
        AND (p_destination IS NULL
            OR a.destination = (SELECT o.destination FROM {{p}}outbox_destination o WHERE o.name = p_destination))
    LEFT JOIN {{p}}outbox_destination d ON d.destination = a.destination
    WHERE m.message_id = p_message
    ORDER BY a.at, d.name, a.attempt
$$;

-- A message's attempts with their whole texts, oldest first, then its answers, which have no attempt number. Writes the
-- audit row.
CREATE OR REPLACE FUNCTION {{p}}outbox_attempts_reveal(p_message uuid, p_user text, p_reason text)
    RETURNS TABLE (destination text, attempt bigint, at timestamptz, worker text, error_code text, content text,
        status bigint, duration_ms bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    m record;
BEGIN
    SELECT o.aggregate_id, o.aggregate_sequence
    INTO m
    FROM {{p}}outbox_message o
    WHERE o.message_id = p_message;
    IF NOT FOUND THEN RETURN; END IF;
    INSERT INTO {{p}}outbox_operation
        (action, aggregate_id, aggregate_sequence, message_id, user_name, reason, reconciliation)
    VALUES ('trilha.outbox-message.revealed', m.aggregate_id, m.aggregate_sequence, p_message, p_user, p_reason,
        'error texts and answers');
    RETURN NEXT; -- a row of NULLs: the message exists
    RETURN QUERY
        SELECT d.name, x.attempt, x.at, x.worker, x.error_code, x.error_text, x.status, x.duration_ms
        FROM (
            SELECT a.destination, a.attempt, a.at, a.worker, a.error_code, a.error_text, NULL::bigint AS status,
                NULL::bigint AS duration_ms
            FROM {{p}}outbox_attempt a
            WHERE (a.aggregate_id, a.aggregate_sequence) = (m.aggregate_id, m.aggregate_sequence)
            UNION ALL
            SELECT w.destination, NULL, w.at, NULL, w.error_code, w.body, w.status, w.duration_ms
            FROM {{p}}outbox_answer w
            WHERE (w.aggregate_id, w.aggregate_sequence) = (m.aggregate_id, m.aggregate_sequence)) x
        JOIN {{p}}outbox_destination d ON d.destination = x.destination
        ORDER BY x.attempt IS NULL, x.at, d.name, x.attempt;
END
$$;

-- The facts from which the library derives why lanes wait: one row for the lanes of a tenant that share them.
-- `state` is 'dead', 'failed' (also if that used no attempt, and while it is retried), 'crashed' or 'untried'. `cause`
-- is 'none' for a failure without an exception. It is NULL, like the type, if more than p_heads_max lanes have failed
-- with that code at the destination. The breaker is the destination's while that is down, and else the tenant's.
-- With p_tenant it is always the tenant's, but all tenants have their rows, since a reason depends on them.
-- No locks. Reads every lane, and again if some have failed.
CREATE OR REPLACE FUNCTION {{p}}outbox_waits(p_tenant text, p_heads_max bigint)
    RETURNS TABLE (destination text, tenant_id text, state text, held text, error_code text, cause text,
        error_class text, error_location text, message_type text, error_text text, lanes bigint, since timestamptz,
        next_at timestamptz, has_worker boolean, is_down boolean, only_probes boolean, used_attempts boolean,
        breaker_code text, breaker_since timestamptz, probe_at timestamptz)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = on SET enable_hashjoin = on SET jit = off AS $$
    -- The holds are computed once for each destination, not for each lane.
    WITH tenant_holds AS MATERIALIZED (
        SELECT jsonb_object_agg(d.name, {{p}}outbox_tenant_holds(d.name))
        FROM {{p}}outbox_destination d
    ), hold AS MATERIALIZED (
        SELECT d.name, d.destination, {{p}}outbox_hold(d.name) AS code,
            d.name IN (SELECT u.destination FROM {{p}}outbox_outages() u WHERE u.only_tenant IS NULL) AS is_down,
            EXISTS (
                SELECT FROM {{p}}outbox_worker w
                WHERE w.holds ? d.name AND w.expected_by >= statement_timestamp() AND w.drain_at IS NULL) AS has_worker
        FROM {{p}}outbox_destination d
    ), grouped AS MATERIALIZED (
        SELECT g.*,
            CASE WHEN g.failed_at IS NOT NULL THEN concat(g.destination, g.state = 'X', g.error_code) END AS failure
        FROM {{p}}outbox_lane_groups(NULL, true) g
    ), examined AS MATERIALIZED (
        SELECT g.failure
        FROM grouped g
        WHERE g.failure IS NOT NULL
        GROUP BY g.failure
        HAVING p_heads_max IS NULL OR sum(g.lanes) <= p_heads_max
    ), lane AS (
        SELECT l.*,
            CASE
                WHEN l.state = 'X' THEN CASE WHEN h.code = 'ROUTE_REMOVED' THEN h.code END
                WHEN l.due_at >= '9999-12-31 00:00:00+00' THEN l.error_code
                ELSE coalesce((TABLE tenant_holds) #>> ARRAY[h.name, l.tenant_id], h.code)
            END AS held,
            CASE
                WHEN l.aggregate_id IS NOT NULL
                    THEN (
                        SELECT m.message_type
                        FROM {{p}}outbox_message m
                        WHERE m.aggregate_id = l.aggregate_id
                            AND m.aggregate_sequence >= l.head_sequence
                            AND (m.destinations >> l.destination) & 1 = 1
                        ORDER BY m.aggregate_sequence
                        LIMIT 1)
            END AS message_type
        FROM (
            SELECT l.destination, l.tenant_id, l.state, l.attempts, l.due_at, l.failed_at, l.failing_since,
                l.error_code, l.error_text, 1 AS lanes, l.aggregate_id, l.head_sequence
            FROM {{p}}outbox_lane l
            WHERE EXISTS (TABLE examined)
                AND l.failed_at IS NOT NULL
                AND concat(l.destination, l.state = 'X', l.error_code) IN (TABLE examined)
            UNION ALL
            SELECT g.destination, g.tenant_id COLLATE "C", g.state, g.attempts, g.due_at, g.failed_at, g.failing_since,
                g.error_code, g.error_text, g.lanes, NULL, NULL
            FROM grouped g
            WHERE g.failure IS NULL OR g.failure NOT IN (TABLE examined)) l
        JOIN hold h ON h.destination = l.destination OFFSET 0 -- keeps each subquery to one run for a lane
    ), merged AS (
        SELECT l.destination, l.tenant_id,
            CASE
                WHEN l.state = 'X' THEN 'dead'
                WHEN l.failed_at IS NOT NULL THEN 'failed'
                WHEN l.attempts > 0 AND l.error_code IS NULL THEN 'crashed'
                ELSE 'untried'
            END AS state,
            l.held, l.error_code,
            CASE WHEN l.failed_at IS NULL OR l.aggregate_id IS NOT NULL THEN coalesce(c.cause, 'none') END AS cause,
            min(c.error_class) AS error_class, min(c.error_location) AS error_location, l.message_type,
            min(l.error_text COLLATE "C") AS error_text, sum(l.lanes)::bigint AS lanes,
            min(CASE
                WHEN l.failed_at IS NOT NULL THEN least(l.failed_at, l.failing_since, (
                    SELECT a.at
                    FROM {{p}}outbox_attempt a
                    WHERE (c.cause IS NOT NULL OR l.error_code = 'NO_HANDLER')
                        AND a.aggregate_id = l.aggregate_id
                        AND a.aggregate_sequence = l.head_sequence
                        AND a.destination = l.destination
                        AND coalesce(a.cause, a.error_code) = coalesce(c.cause, l.error_code)
                    ORDER BY a.attempt
                    LIMIT 1))
                WHEN l.due_at <= statement_timestamp() THEN l.due_at
            END) AS since,
            min(l.due_at) FILTER (WHERE l.state = 'R') AS next_at, max(l.attempts) > 0 AS used_attempts
        FROM lane l
        LEFT JOIN LATERAL {{p}}outbox_head_cause(l.destination, l.aggregate_id, l.head_sequence,
            CASE WHEN l.aggregate_id IS NOT NULL THEN l.failed_at END) c ON true
        WHERE l.state <> 'L'
            OR l.failed_at IS NOT NULL
            OR l.due_at <= statement_timestamp()
            OR l.held IN ('BREAKER_OPEN', 'ENDPOINT_GONE')
            OR l.destination IN (SELECT h.destination FROM hold h WHERE NOT h.has_worker)
        GROUP BY 1, 2, 3, l.held, l.error_code, 6, l.message_type
    )
    SELECT h.name, l.tenant_id, l.state, l.held, l.error_code, l.cause, l.error_class, l.error_location,
        l.message_type, l.error_text, l.lanes, l.since, l.next_at, h.has_worker,
        h.is_down OR (h.code IN ('BREAKER_OPEN', 'ENDPOINT_GONE')) IS TRUE,
        (h.code = 'BREAKER_OPEN' OR t.state = 'held') IS TRUE, l.used_attempts, coalesce(b.error_code, t.error_code),
        coalesce(b.failing_since, t.failing_since), coalesce(b.probe_at, t.probe_at)
    FROM merged l
    JOIN hold h ON h.destination = l.destination
    LEFT JOIN {{p}}outbox_breaker b ON b.destination = l.destination AND h.is_down AND p_tenant IS NULL
    LEFT JOIN {{p}}outbox_tenant_breaker t
        ON t.destination = l.destination AND t.tenant_id = l.tenant_id AND t.state IN ('open', 'held')
$$;

-- Dead, failing and held lanes by destination and code, and with p_by_cause by cause.
-- replaced in: 0.9.0
CREATE OR REPLACE FUNCTION {{p}}outbox_blocked(p_tenant text, p_limit bigint, p_by_cause boolean DEFAULT false,
    p_heads_max bigint DEFAULT NULL)
    RETURNS TABLE (destination text, state text, code text, lanes bigint, since timestamptz, error_text text,
        tenants bigint, tenant_id text, message_type text, failing_since timestamptz, next_at timestamptz,
        cause text, error_class text, error_location text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT w.destination, CASE WHEN w.state = 'dead' THEN 'dead' WHEN x.hold IS NULL THEN 'failing' ELSE 'held' END,
        coalesce(x.hold, w.error_code), sum(w.lanes)::bigint, min(w.since), min(w.error_text),
        count(DISTINCT w.tenant_id), CASE WHEN min(w.tenant_id) = max(w.tenant_id) THEN min(w.tenant_id) END,
        CASE WHEN min(w.message_type) = max(w.message_type) THEN min(w.message_type) END,
        min(w.since) FILTER (WHERE w.used_attempts OR w.error_class IS NOT NULL),
        min(w.next_at) FILTER (WHERE x.hold IS NULL), CASE WHEN p_by_cause AND x.hold IS NULL THEN w.cause END,
        CASE WHEN p_by_cause AND min(w.cause) = max(w.cause) THEN min(w.error_class) END,
        CASE WHEN p_by_cause AND min(w.cause) = max(w.cause) THEN min(w.error_location) END
    FROM {{p}}outbox_waits(p_tenant, p_heads_max) w
    LEFT JOIN LATERAL (
        SELECT w.held AS hold
        WHERE w.state <> 'dead'
            AND NOT (p_by_cause AND w.error_class IS NOT NULL AND w.held = 'BREAKER_OPEN' AND NOT w.only_probes)) x
        ON true
    WHERE (w.state <> 'untried' OR w.held IS NOT NULL) AND (p_tenant IS NULL OR w.tenant_id = p_tenant)
    GROUP BY 1, 2, 3, 12
    ORDER BY 2, 4 DESC, 1, 3, 12
    LIMIT p_limit
$$;

-- The cause of a lane: that of the attempt which gave the lane its error code. An expired lease leaves that code as it
-- is. It has no settings, so that the planner inlines it. The caller has set the search path. No locks.
-- Index: outbox_attempt_pkey.
CREATE OR REPLACE FUNCTION {{p}}outbox_head_cause(p_destination smallint, p_aggregate bigint, p_head bigint,
    p_failed_at timestamptz) RETURNS TABLE (cause text, error_class text, error_location text)
    LANGUAGE sql STABLE AS $$
    SELECT a.cause, a.error_class, a.error_location
    FROM {{p}}outbox_attempt a
    WHERE p_failed_at IS NOT NULL
        AND a.aggregate_id = p_aggregate
        AND a.aggregate_sequence = p_head
        AND a.destination = p_destination
        AND a.error_code <> 'LEASE_EXPIRED'
    ORDER BY a.attempt DESC
    LIMIT 1
$$;

-- Trigger that hides the error texts which may quote a payload.
-- The trigger of the lanes runs after the update, since one before it would lock every claimed row twice.
CREATE OR REPLACE FUNCTION {{p}}outbox_hide_error_text() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    cause CONSTANT text := {{p}}outbox_public_cause(NEW.error_code, NEW.error_text);
BEGIN
    IF TG_WHEN = 'BEFORE' THEN
        NEW.error_text := cause;
    ELSIF cause <> NEW.error_text THEN
        UPDATE {{p}}outbox_lane l SET error_text = cause WHERE l.ctid = NEW.ctid;
    END IF;
    RETURN NEW;
END
$$;

-- The lanes, with those that differ only in their aggregates and times merged into one row, which has the earliest of
-- each time. `attempts` is 0 or 1. A NULL tenant matches all. Plain lanes are those that simply wait their turn.
-- No locks. Reads every lane once, and nothing else. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_lane_groups(p_tenant text, p_with_plain boolean)
    RETURNS TABLE (destination smallint, tenant_id text, state "char", attempts integer, due_at timestamptz,
        failed_at timestamptz, failing_since timestamptz, error_code text, error_text text, lanes bigint)
    LANGUAGE sql STABLE SET enable_seqscan = on SET enable_sort = off SET jit = off AS $$
    SELECT l.destination, l.tenant_id, l.state, least(min(l.attempts), 1), min(l.due_at), min(l.failed_at),
        min(l.failing_since), l.error_code, min(l.error_text COLLATE "C"), count(*)
    FROM {{p}}outbox_lane l
    WHERE (p_tenant IS NULL OR l.tenant_id = p_tenant COLLATE "C")
        AND (p_with_plain OR l.state <> 'R' OR l.attempts > 0 OR l.failed_at IS NOT NULL OR l.error_code IS NOT NULL)
    GROUP BY l.destination, l.tenant_id, l.state, l.error_code, l.attempts > 0, l.failed_at IS NULL,
        l.due_at >= '9999-12-31 00:00:00+00', l.state = 'L' AND l.due_at <= statement_timestamp()
$$;

-- Lanes with work and their causes: dead ones first, then the oldest failures; with p_after, by place from there on.
-- A NULL filter matches all, and the cause 'none' matches the lanes without one.
-- The state 'Retriable' matches the dead lanes, and those that failed at any time and that at most a breaker holds.
-- `behind` counts the lane's messages after the head, up to 1,000.
-- No locks. Reads every lane, causes until the page is full, and messages only for the page.
CREATE OR REPLACE FUNCTION {{p}}outbox_lanes(p_tenant text, p_destination text, p_state text, p_code text,
    p_before timestamptz, p_limit bigint, p_after bigint, p_cause text DEFAULT NULL)
    RETURNS TABLE (destination text, tenant_id text, aggregate_type text, aggregate_key text, status text,
        head_sequence bigint, message_id uuid, message_type text, attempts bigint, due_at timestamptz, owner text,
        error_code text, error_text text, behind bigint, head_at timestamptz, failed_at timestamptz, place bigint,
        held text, cause text, error_class text, error_location text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = on SET enable_hashjoin = on SET jit = off AS $$
    -- The holds are computed once for each destination, not for each lane.
    WITH tenant_holds AS MATERIALIZED (
        SELECT jsonb_object_agg(d.name, {{p}}outbox_tenant_holds(d.name))
        FROM {{p}}outbox_destination d
    ), hold AS MATERIALIZED (
        SELECT d.name, d.destination, {{p}}outbox_hold(d.name) AS code
        FROM {{p}}outbox_destination d
    ), lane AS (
        SELECT l.*, h.name,
            l.aggregate_id * 64 + l.destination AS place,
            l.state = 'R' AND l.due_at >= '9999-12-31 00:00:00+00' AS aside,
            CASE WHEN l.state = 'R' AND l.due_at >= '9999-12-31 00:00:00+00' THEN l.error_code
                WHEN l.state = 'R' OR (l.state = 'L' AND l.due_at <= statement_timestamp())
                    THEN coalesce((TABLE tenant_holds) #>> ARRAY[h.name, l.tenant_id], h.code) END AS held,
            CASE WHEN l.state = 'X' THEN 'DeadLettered'
                WHEN l.state = 'L' AND l.due_at > statement_timestamp() THEN 'Dispatching'
                WHEN l.attempts > 0 THEN 'Failed'
                ELSE 'Pending' END AS status
        FROM {{p}}outbox_lane l
        JOIN hold h ON h.destination = l.destination
    ), matching AS (
        SELECT l.*
        FROM lane l
        WHERE (p_tenant IS NULL OR l.tenant_id = p_tenant)
            AND (p_destination IS NULL OR l.name = p_destination)
            AND (p_state IS NULL OR l.status = p_state OR (p_state = 'Retriable'
                AND (l.state = 'X' OR (l.failed_at IS NOT NULL AND coalesce(l.held = 'BREAKER_OPEN', true)))))
            AND (p_code IS NULL OR p_code IN (l.error_code, l.held))
            AND (p_before IS NULL OR l.failed_at < p_before OR (p_state = 'Retriable' AND l.state <> 'X'))
            AND (p_after IS NULL OR l.place > p_after)
        ORDER BY CASE WHEN p_after IS NOT NULL THEN l.place END, l.state = 'X' DESC, l.attempts > 0 DESC, l.failed_at,
            l.tenant_id, l.aggregate_type, l.aggregate_key, l.name
        LIMIT CASE WHEN p_cause IS NULL THEN p_limit END
    ), page AS (
        SELECT l.*, c.*
        FROM matching l
        LEFT JOIN LATERAL {{p}}outbox_head_cause(l.destination, l.aggregate_id, l.head_sequence, l.failed_at) c ON true
        WHERE p_cause IS NULL OR coalesce(c.cause, 'none') = p_cause
        LIMIT p_limit
    )
    SELECT l.name, l.tenant_id, l.aggregate_type, l.aggregate_key, l.status,
        coalesce(head.aggregate_sequence, l.head_sequence), head.message_id, head.message_type, l.attempts::bigint,
        CASE WHEN l.state <> 'X' AND NOT l.aside THEN l.due_at END, l.lease_owner, l.error_code, l.error_text,
        (SELECT count(*) FROM (
            SELECT 1
            FROM {{p}}outbox_message m
            WHERE m.aggregate_id = l.aggregate_id
                AND m.aggregate_sequence > head.aggregate_sequence
                AND (m.destinations >> l.destination) & 1 = 1
            LIMIT 1000) later),
        head.created_at, l.failed_at, l.place, l.held, l.cause, l.error_class, l.error_location
    FROM page l
    LEFT JOIN LATERAL (
        SELECT m.aggregate_sequence, m.message_id, m.message_type, m.created_at
        FROM {{p}}outbox_message m
        WHERE m.aggregate_id = l.aggregate_id
            AND m.aggregate_sequence >= l.head_sequence
            AND (m.destinations >> l.destination) & 1 = 1
        ORDER BY m.aggregate_sequence
        LIMIT 1) head ON true
    ORDER BY CASE WHEN p_after IS NOT NULL THEN l.place END, l.state = 'X' DESC, l.attempts > 0 DESC, l.failed_at,
        l.tenant_id, l.aggregate_type, l.aggregate_key, l.name
$$;

-- What every reader may see of an error text: all of it if Trilha wrote it, which the code shows, and a program's exit
-- status. Applying it twice changes nothing. The library replaces the code ERROR_TEXT_HIDDEN with the command that
-- reveals the text.
CREATE OR REPLACE FUNCTION {{p}}outbox_public_cause(p_code text, p_text text) RETURNS text
    LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE
        WHEN coalesce(p_text, '') = ''
            OR p_code IN ('WEBHOOK_ADDRESS', 'WEBHOOK_ANSWER', 'WEBHOOK_CLOSED', 'WEBHOOK_CREDENTIALS',
                'WEBHOOK_DESCRIPTORS', 'WEBHOOK_FAILED', 'WEBHOOK_FORBIDDEN', 'WEBHOOK_GONE', 'WEBHOOK_HELD',
                'WEBHOOK_LATE', 'WEBHOOK_NOT_FOUND', 'WEBHOOK_PROXY', 'WEBHOOK_REDIRECT', 'WEBHOOK_REFUSED',
                'WEBHOOK_STATUS', 'WEBHOOK_TLS', 'KAFKA_DENIED', 'KAFKA_MESSAGE_TOO_LARGE', 'KAFKA_PARTITIONS_CHANGED',
                'KAFKA_PARTITION_UNAVAILABLE', 'KAFKA_RECORD_INVALID', 'KAFKA_RECORD_REFUSED', 'KAFKA_SETTINGS_INVALID',
                'KAFKA_TIMEOUT', 'KAFKA_TOKEN_UNAVAILABLE', 'KAFKA_TOPIC_MISSING', 'KAFKA_TYPE_UNMAPPED',
                'KAFKA_TOPIC_COMPACTED', 'KAFKA_UNAVAILABLE', 'COMMAND_LATE', 'CREDENTIAL_UNKNOWN', 'HANDLER_TIMED_OUT',
                'HANDLERS_STUCK', 'INBOX_CONFLICT', 'INBOX_HELD', 'LEASES_RAN_OUT', 'MAPPING_INVALID',
                'MESSAGE_MALFORMED', 'NO_MEMORY', 'PATH_HELD', 'REACTION_ROLLED_BACK', 'REACTION_TRANSACTION',
                'SERVICE_FORBIDDEN', 'SERVICE_UNPROVEN', 'AGGREGATE_SEQUENCE_REUSED', 'EVENT_CONTENT_DIFFERS',
                'EVENT_TYPE_DEPRECATED', 'EVENT_TYPE_NOT_FOUND', 'EVENT_TYPE_WITHOUT_SCHEMA', 'FIELD_LENGTH',
                'NESTED_TOO_DEEP', 'PAYLOAD_INVALID', 'PAYLOAD_NOT_OBJECT', 'PAYLOAD_TOO_LARGE', 'PAYLOAD_UNDECIDED',
                'REDACTION_KEY_MISSING', 'REDACTION_SEAL_UNAVAILABLE', 'REDACTION_SUBJECT_MISSING',
                'RESTORE_IN_PROGRESS', 'ROOT_KEY_MISSING', 'SCHEMA_MISSING', 'SEQUENCE_BEHIND', 'SUBJECT_ERASED',
                'VERSION_INVALID', 'STORE_BUSY', 'STORE_CANNOT_OPEN', 'STORE_COMMIT_UNKNOWN', 'STORE_CONNECTIONS',
                'STORE_DENIED', 'STORE_FULL', 'STORE_IO', 'STORE_NOT_INITIALIZED', 'STORE_OUTDATED', 'STORE_READ_ONLY',
                'STORE_TIMEOUT', 'STORE_UNAVAILABLE', 'STORE_UNREACHABLE', 'OUTPUT_FAILED', 'OUTBOX_NOT_INSTALLED',
                'STORE_FILE_MISSING', 'STORE_FOLDER_MISSING', 'STORE_NEWER', 'ASYNC_CLOSED', 'COPY_HELD',
                'HANDLER_MOVING', 'THREAD_FAILED', 'REACTION_BATCH', 'REACTION_RESULT')
            OR (p_code = 'SEND_FAILED' AND p_text LIKE 'the transport gave no reason (%)')
            OR (p_code = 'MAPPING_REFUSED' AND p_text LIKE 'the mapper refused the message (%) and gave no reason')
            OR (p_code IN ('COMMAND_FAILED', 'COMMAND_REFUSED')
                AND p_text ~ '^(exit status|ended by signal) [0-9]{1,3}$')
            OR (p_code = 'COMMAND_FAILED' AND p_text LIKE 'cannot run %: %')
            THEN p_text
        ELSE coalesce(CASE
            WHEN p_code IN ('COMMAND_FAILED', 'COMMAND_REFUSED')
                THEN substring(p_text FROM '^((?:exit status|ended by signal) [0-9]{1,3})[:;] ')
        END
            || '; ',
            '')
            || 'the error text is hidden [ERROR_TEXT_HIDDEN]'
    END
$$;
