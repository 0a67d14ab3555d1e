-- What the console reads. The cost of each function is bounded by its limit or grows with the lanes that have work, never with the messages.

-- As in 20261225020400_outbox_held_lanes, but messages are read only for the lanes of the page.
CREATE OR REPLACE FUNCTION {{p}}outbox_lanes(p_tenant text, p_destination text, p_state text, p_code text, p_before timestamptz, p_limit bigint,
    p_after bigint)
    RETURNS TABLE (destination text, tenant_id text, aggregate_type text, aggregate_key text, status text, head_sequence bigint, message_id uuid,
        message_type text, attempts bigint, due_at timestamptz, owner text, error_code text, error_text text, behind bigint, head_at timestamptz,
        failed_at timestamptz, place bigint, held text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET enable_hashjoin = on AS $$
    WITH hold AS MATERIALIZED (SELECT o.name, o.destination, {{p}}outbox_hold(o.name) AS hold FROM {{p}}outbox_destination o) -- once for each, not for each lane
    SELECT x.name, x.tenant_id, x.aggregate_type, x.aggregate_key, x.status, coalesce(m.aggregate_sequence, x.head_sequence), m.message_id, m.message_type,
        x.attempts::bigint,
        CASE WHEN x.state <> 'X' AND NOT x.aside THEN x.due_at END, x.lease_owner, x.error_code, x.error_text,
        (SELECT count(*) FROM (SELECT 1 FROM {{p}}outbox_message b WHERE b.aggregate_id = x.aggregate_id AND b.aggregate_sequence > m.aggregate_sequence
            AND (b.destinations >> x.destination) & 1 = 1 LIMIT 1000) c), m.created_at, x.failed_at, x.place, x.held
    FROM (SELECT x.* FROM (SELECT l.*, d.name, l.state = 'R' AND l.due_at >= '9999-12-31 00:00:00+00' AS aside,
            CASE WHEN l.state = 'R' THEN CASE WHEN l.due_at >= '9999-12-31 00:00:00+00' THEN l.error_code ELSE d.hold END END AS held,
            l.aggregate_id * 64 + l.destination AS place, CASE WHEN l.state = 'X' THEN 'DeadLettered' WHEN l.state = 'L' AND l.due_at > clock_timestamp() THEN 'Dispatching'
                WHEN l.attempts > 0 THEN 'Failed' ELSE 'Pending' END AS status
            FROM {{p}}outbox_lane l JOIN hold d ON d.destination = l.destination) x
        WHERE (p_tenant IS NULL OR x.tenant_id = p_tenant) AND (p_destination IS NULL OR x.name = p_destination)
            AND (p_state IS NULL OR x.status = p_state) AND (p_code IS NULL OR p_code IN (x.error_code, x.held)) AND (p_before IS NULL OR x.failed_at < p_before)
            AND (p_after IS NULL OR x.place > p_after)
        ORDER BY CASE WHEN p_after IS NOT NULL THEN x.place END, x.state = 'X' DESC, x.attempts > 0 DESC, x.failed_at, x.tenant_id, x.aggregate_type, x.aggregate_key, x.name LIMIT p_limit) x
    LEFT JOIN LATERAL (SELECT o.aggregate_sequence, o.message_id, o.message_type, o.created_at FROM {{p}}outbox_message o WHERE o.aggregate_id = x.aggregate_id
        AND o.aggregate_sequence >= x.head_sequence AND (o.destinations >> x.destination) & 1 = 1 ORDER BY o.aggregate_sequence LIMIT 1) m ON true
    ORDER BY CASE WHEN p_after IS NOT NULL THEN x.place END, x.state = 'X' DESC, x.attempts > 0 DESC, x.failed_at, x.tenant_id, x.aggregate_type, x.aggregate_key, x.name
$$;

-- Dead, failing and held lanes by destination and cause. Reads every lane.
CREATE FUNCTION {{p}}outbox_blocked(p_tenant text, p_limit bigint)
    RETURNS TABLE (destination text, state text, code text, lanes bigint, since timestamptz, error_text text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET enable_hashjoin = on AS $$
    WITH hold AS MATERIALIZED (SELECT o.name, o.destination, {{p}}outbox_hold(o.name) AS hold FROM {{p}}outbox_destination o)
    SELECT x.name, CASE WHEN x.state = 'X' THEN 'dead' WHEN x.held IS NOT NULL THEN 'held' ELSE 'failing' END COLLATE "C", coalesce(x.held, x.error_code) COLLATE "C",
        count(*), min(coalesce(x.failed_at, CASE WHEN x.due_at <= statement_timestamp() THEN x.due_at END)), min(x.error_text COLLATE "C")
    FROM (SELECT d.name, l.state, l.attempts, l.due_at, l.failed_at, l.error_code, l.error_text,
            CASE WHEN l.state = 'R' THEN CASE WHEN l.due_at >= '9999-12-31 00:00:00+00' THEN l.error_code ELSE d.hold END END AS held
        FROM {{p}}outbox_lane l JOIN hold d ON d.destination = l.destination WHERE p_tenant IS NULL OR l.tenant_id = p_tenant COLLATE "C") x
    WHERE x.state = 'X' OR x.held IS NOT NULL OR (x.attempts > 0 AND (x.state = 'R' OR x.due_at <= statement_timestamp()))
    GROUP BY 1, 2, 3 ORDER BY 2, 4 DESC, x.name COLLATE "C", 3 NULLS FIRST LIMIT p_limit
$$;

-- Lanes and backlog by tenant and destination. Reads every lane, and its aggregate by id.
CREATE FUNCTION {{p}}outbox_tenants(p_tenant text, p_limit bigint)
    RETURNS TABLE (tenant_id text, destination text, lanes bigint, dead bigint, leased bigint, backlog bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET enable_hashjoin = on AS $$
    SELECT x.tenant_id, d.name, x.lanes, x.dead, x.leased, x.backlog
    FROM (SELECT l.tenant_id, l.destination, count(*) AS lanes, count(*) FILTER (WHERE l.state = 'X') AS dead,
            count(*) FILTER (WHERE l.state = 'L' AND l.due_at > statement_timestamp()) AS leased,
            sum(CASE WHEN l.head_sequence < (SELECT s.minimum_sequence FROM {{p}}outbox_state s) -- the lane may span a jump of the sequence
                THEN (SELECT count(*) FROM {{p}}outbox_message m WHERE m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence)
                ELSE greatest(a.last_sequence - l.head_sequence + 1, 0) END)::bigint AS backlog
        FROM {{p}}outbox_lane l JOIN {{p}}outbox_aggregate a ON a.aggregate_id = l.aggregate_id
        WHERE p_tenant IS NULL OR l.tenant_id = p_tenant COLLATE "C" GROUP BY l.tenant_id, l.destination) x
    JOIN {{p}}outbox_destination d ON d.destination = x.destination ORDER BY x.lanes DESC, x.tenant_id, d.name COLLATE "C" LIMIT p_limit
$$;

-- NULL: there is no such aggregate.
CREATE FUNCTION {{p}}outbox_aggregate_id(p_tenant text, p_type text, p_key text) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT a.aggregate_id FROM {{p}}outbox_aggregate a
    WHERE a.tenant_id = p_tenant COLLATE "C" AND a.aggregate_type = p_type COLLATE "C" AND a.aggregate_key = p_key COLLATE "C"
$$;

-- The id that comes p_offset entries below p_high in outbox_message_message_id_key. NULL: the range ends before.
CREATE FUNCTION {{p}}outbox_message_boundary(p_low uuid, p_high uuid, p_offset bigint) RETURNS uuid
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_sort = off AS $$
    SELECT m.message_id FROM {{p}}outbox_message m WHERE m.message_id BETWEEN p_low AND p_high ORDER BY m.message_id DESC OFFSET p_offset LIMIT 1
$$;

-- Messages with an id from p_low to p_high; a NULL filter takes any. With p_aggregate: that aggregate's after the sequence p_after, in their order
-- (outbox_message_pkey). Otherwise by id, descending (outbox_message_message_id_key).
CREATE FUNCTION {{p}}outbox_messages(p_low uuid, p_high uuid, p_limit bigint, p_tenant text, p_type text, p_key text, p_message_type text,
    p_correlation uuid, p_destination text, p_aggregate bigint, p_after bigint)
    RETURNS TABLE (message_id uuid, tenant_id text, aggregate_type text, aggregate_key text, aggregate_sequence bigint, message_type text,
        correlation_id uuid, created_at timestamptz)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_sort = off SET jit = off SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    bit_number smallint := (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = p_destination);
BEGIN
    -- Planned with its values, so that the conditions and sort keys that do not apply fold away.
    RETURN QUERY SELECT m.message_id, m.tenant_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_type, m.correlation_id, m.created_at
    FROM {{p}}outbox_message m
    WHERE m.message_id BETWEEN p_low AND p_high AND (p_aggregate IS NULL OR (m.aggregate_id = p_aggregate AND m.aggregate_sequence > p_after))
        AND (p_tenant IS NULL OR m.tenant_id = p_tenant COLLATE "C") AND (p_type IS NULL OR m.aggregate_type = p_type COLLATE "C")
        AND (p_key IS NULL OR m.aggregate_key = p_key COLLATE "C") AND (p_message_type IS NULL OR m.message_type = p_message_type)
        AND (p_correlation IS NULL OR m.correlation_id = p_correlation) AND (p_destination IS NULL OR (m.destinations >> bit_number) & 1 = 1)
    ORDER BY CASE WHEN p_aggregate IS NOT NULL THEN m.aggregate_sequence END, CASE WHEN p_aggregate IS NULL THEN m.message_id END DESC LIMIT p_limit;
END
$$;

CREATE INDEX outbox_operation_message ON {{p}}outbox_operation (message_id);

-- outbox_operation (kind 0) and outbox_upkeep (kind 1) below the two ids, merged newest first. The running minimum keeps each table in the order of its
-- ids even where their times disagree, so that pages neither skip nor repeat a row.
CREATE FUNCTION {{p}}outbox_trail(p_operation bigint, p_upkeep bigint, p_limit bigint, p_message uuid)
    RETURNS TABLE (kind bigint, id bigint, at timestamptz, action text, user_name text, reason text, message_id uuid, destination text,
        reconciliation text, subject text, row_count bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_custom_plan AS $$
BEGIN
    RETURN QUERY SELECT x.* FROM (
        (SELECT 0::bigint AS kind, o.id, o.at, o.action, o.user_name, o.reason, o.message_id,
            (SELECT d.name FROM {{p}}outbox_destination d WHERE d.destination = o.destination), o.reconciliation, NULL::text, NULL::bigint
        FROM {{p}}outbox_operation o WHERE o.id < p_operation AND (p_message IS NULL OR o.message_id = p_message) ORDER BY o.id DESC LIMIT p_limit)
        UNION ALL
        (SELECT 1, u.id, u.at, u.action, u.user_name, u.reason, NULL, NULL, NULL, u.subject, u.row_count
        FROM {{p}}outbox_upkeep u WHERE u.id < p_upkeep AND p_message IS NULL ORDER BY u.id DESC LIMIT p_limit)) x
    ORDER BY min(x.at) OVER (PARTITION BY x.kind ORDER BY x.id DESC) DESC, x.kind, x.id DESC LIMIT p_limit;
END
$$;
