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

-- Dead, failing and held lanes by destination and code, with the tenant and the type that they share.
-- p_by_cause splits the dead and the failing ones by cause too. A lane whose handler threw then counts as failing
-- behind an open breaker too, unless the breaker lets only probes pass. A group's age counts from its first failure.
-- A lane also counts as failing when its failure used no attempt, and it stays in its group while it is being retried.
-- If more than p_heads_max lanes have failed with one code at a destination, their types and causes are not read.
-- No locks. Reads every lane, and again if some have failed.
CREATE OR REPLACE FUNCTION {{p}}outbox_blocked(p_tenant text, p_limit bigint, p_by_cause boolean DEFAULT false,
    p_heads_max bigint DEFAULT NULL)
    RETURNS TABLE (destination text, state text, code text, lanes bigint, since timestamptz, error_text text,
        tenants bigint, tenant_id text, message_type text, failing_since timestamptz, next_at timestamptz,
        cause text, error_class text, error_location text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = on SET enable_hashjoin = on SET jit = off AS $$
    -- The holds are computed once for each destination, not for each lane.
    WITH tenant_holds AS MATERIALIZED (
        SELECT jsonb_object_agg(d.name, {{p}}outbox_tenant_holds(d.name))
        FROM {{p}}outbox_destination d
    ), hold AS MATERIALIZED (
        SELECT d.name, d.destination, {{p}}outbox_hold(d.name) AS code
        FROM {{p}}outbox_destination d
    ), grouped AS MATERIALIZED (
        SELECT g.*,
            CASE WHEN g.failed_at IS NOT NULL THEN concat(g.destination, g.state = 'X', g.error_code) END AS failure
        FROM {{p}}outbox_lane_groups(p_tenant,
            EXISTS (SELECT FROM hold h WHERE h.code IS NOT NULL OR (TABLE tenant_holds) -> h.name <> '{}')) g
    ), examined AS MATERIALIZED (
        SELECT g.failure
        FROM grouped g
        WHERE g.failure IS NOT NULL
        GROUP BY g.failure
        HAVING p_heads_max IS NULL OR sum(g.lanes) <= p_heads_max
    ), lane AS (
        SELECT h.name, h.code AS hold_of_all, l.*, l.failed_at IS NOT NULL AND l.aggregate_id IS NULL AS is_unexamined,
            CASE
                WHEN l.state = 'X' THEN NULL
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
                AND (p_tenant IS NULL OR l.tenant_id = p_tenant COLLATE "C")
                AND l.failed_at IS NOT NULL
                AND concat(l.destination, l.state = 'X', l.error_code) IN (TABLE examined)
            UNION ALL
            SELECT g.destination, g.tenant_id COLLATE "C", g.state, g.attempts, g.due_at, g.failed_at, g.failing_since,
                g.error_code, g.error_text, g.lanes, NULL, NULL
            FROM grouped g
            WHERE g.failure IS NULL OR g.failure NOT IN (TABLE examined)) l
        JOIN hold h ON h.destination = l.destination OFFSET 0 -- keeps each subquery to one run for a lane
    ), with_cause AS (
        SELECT l.*, c.*,
            c.cause IS NOT NULL AND l.held = 'BREAKER_OPEN' AND l.hold_of_all IS DISTINCT FROM 'BREAKER_OPEN'
                AND NOT EXISTS (
                    SELECT FROM {{p}}outbox_tenant_breaker t
                    WHERE t.destination = l.destination AND t.tenant_id = l.tenant_id AND t.state = 'held')
                AS is_retried,
            CASE WHEN l.failed_at IS NOT NULL THEN least(l.failed_at, l.failing_since, (
                SELECT a.at
                FROM {{p}}outbox_attempt a
                WHERE c.cause IS NOT NULL
                    AND a.aggregate_id = l.aggregate_id
                    AND a.aggregate_sequence = l.head_sequence
                    AND a.destination = l.destination
                    AND a.cause = c.cause
                ORDER BY a.attempt
                LIMIT 1)) END AS first_failed_at
        FROM lane l
        LEFT JOIN LATERAL {{p}}outbox_head_cause(l.destination, l.aggregate_id, l.head_sequence,
            CASE WHEN p_by_cause AND NOT l.is_unexamined THEN l.failed_at END) c ON true
        WHERE l.state = 'X'
            OR l.failed_at IS NOT NULL
            OR l.held IN ('BREAKER_OPEN', 'ENDPOINT_GONE')
            OR ((l.held IS NOT NULL OR l.attempts > 0) AND (l.state = 'R' OR l.due_at <= statement_timestamp()))
        OFFSET 0 -- as above
    ), blocked AS (
        SELECT l.*, CASE WHEN l.is_retried THEN NULL ELSE l.held END AS hold
        FROM with_cause l
    )
    SELECT l.name,
        CASE WHEN l.state = 'X' THEN 'dead' WHEN l.hold IS NOT NULL THEN 'held' ELSE 'failing' END COLLATE "C"
            AS group_state,
        coalesce(l.hold, l.error_code) COLLATE "C" AS group_code,
        sum(l.lanes)::bigint,
        min(coalesce(l.first_failed_at, CASE WHEN l.due_at <= statement_timestamp() THEN l.due_at END)),
        min(l.error_text COLLATE "C"),
        count(DISTINCT l.tenant_id),
        CASE WHEN min(l.tenant_id) = max(l.tenant_id) THEN min(l.tenant_id) END,
        CASE
            WHEN min(l.message_type) = max(l.message_type) AND NOT bool_or(l.is_unexamined) THEN min(l.message_type)
        END,
        min(coalesce(l.first_failed_at, l.failing_since)) FILTER (WHERE l.attempts > 0 OR l.is_retried),
        min(l.due_at) FILTER (WHERE l.state = 'R' AND l.hold IS NULL),
        CASE WHEN p_by_cause AND l.hold IS NULL AND NOT l.is_unexamined THEN coalesce(l.cause, 'none') END COLLATE "C"
            AS group_cause,
        CASE WHEN min(l.cause) = max(l.cause) AND NOT bool_or(l.is_unexamined) THEN min(l.error_class) END,
        CASE WHEN min(l.cause) = max(l.cause) AND NOT bool_or(l.is_unexamined) THEN min(l.error_location) END
    FROM blocked l
    GROUP BY l.name, group_state, group_code, group_cause
    ORDER BY group_state, sum(l.lanes) DESC, l.name COLLATE "C", group_code NULLS FIRST, group_cause NULLS FIRST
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
