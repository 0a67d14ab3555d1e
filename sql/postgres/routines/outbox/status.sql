-- Backlogs, gauges and status.

-- What each destination can still get. A row without a version is a route, which is installed or was removed. The
-- others count the messages of one type and
-- version: among 10,000 of the destination's unfinished ones, and among the 10,000 delayed ones that are due first, or
-- with p_all_delayed among all.
-- No locks. Indexes: outbox_lane_due, outbox_lane_dead, outbox_delayed_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_backlog_types(p_all_delayed boolean)
    RETURNS TABLE (destination text, message_type text, version text, routed boolean, waiting bigint, delayed bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    WITH later AS MATERIALIZED (
        SELECT x.message_type, x.version, x.destinations, count(*) AS messages
        FROM (
            (
                SELECT o.message_type, o.version, o.destinations
                FROM {{p}}outbox_delayed o
                WHERE NOT p_all_delayed AND NOT o.id_taken
                ORDER BY o.due_at
                LIMIT 10000)
            UNION ALL
            SELECT o.message_type, o.version, o.destinations
            FROM {{p}}outbox_delayed o
            WHERE p_all_delayed AND NOT o.id_taken) x
        GROUP BY 1, 2, 3
    ), found AS (
        SELECT d.name, m.message_type, m.version, 1::bigint AS waiting, 0::bigint AS delayed
        FROM {{p}}outbox_destination d
        CROSS JOIN LATERAL (
            SELECT o.message_type, o.version
            FROM (
                SELECT l.aggregate_id, l.head_sequence
                FROM {{p}}outbox_lane l
                WHERE l.destination = d.destination AND l.state <> 'X'
                UNION ALL
                SELECT l.aggregate_id, l.head_sequence
                FROM {{p}}outbox_lane l
                WHERE l.destination = d.destination AND l.state = 'X') l
            CROSS JOIN LATERAL (
                SELECT o.message_type, o.version
                FROM {{p}}outbox_message o
                WHERE o.aggregate_id = l.aggregate_id
                    AND o.aggregate_sequence >= l.head_sequence
                    AND (o.destinations >> d.destination) & 1 = 1
                LIMIT 10000) o
            LIMIT 10000) m
        UNION ALL
        SELECT d.name, x.message_type, x.version, 0, x.messages
        FROM later x -- as outbox_delayed_append will route them
        CROSS JOIN LATERAL (
            SELECT g.destinations
            FROM {{p}}outbox_routing g
            WHERE g.lowest <= x.message_type COLLATE "C"
            ORDER BY g.lowest DESC
            LIMIT 1) r
        JOIN {{p}}outbox_destination d ON (coalesce(r.destinations, x.destinations) >> d.destination) & 1 = 1
    )
    SELECT f.name, f.message_type, f.version, false, sum(f.waiting)::bigint, sum(f.delayed)::bigint
    FROM found f
    GROUP BY 1, 2, 3
    UNION ALL
    SELECT s.destination, s.type_pattern, NULL, s.installed, 0, 0
    FROM {{p}}outbox_route_states() s
$$;

-- Each destination's lanes by state, and its messages. `held` is a part of the ready and waiting lanes in the table,
-- and `expired_held` of the expired leases. `tenants` has the number of lanes by tenant.
-- Lanes are counted exactly. Their messages are read while there are at most 10,000 lanes. Above that, they are read
-- for about 1,000 of each destination's dead lanes and 1,000 of its others, and the counts are scaled.
-- No locks. Reads every lane twice. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_backlogs(p_counts_messages boolean)
    RETURNS TABLE (destination text, number smallint, ready bigint, waiting bigint, held bigint, leased bigint,
        expired bigint, expired_held bigint, dead bigint, held_because text, failing_since timestamptz,
        head_at timestamptz, backlog bigint, behind_dead bigint, tenants jsonb)
    LANGUAGE sql STABLE SET enable_seqscan = on SET jit = off AS $$
    WITH tenant_holds AS MATERIALIZED (
        SELECT jsonb_object_agg(d.name, {{p}}outbox_tenant_holds(d.name))
        FROM {{p}}outbox_destination d
    ), hold AS MATERIALIZED (
        SELECT d.name, d.destination, {{p}}outbox_hold(d.name) AS code
        FROM {{p}}outbox_destination d
    ), grouped AS MATERIALIZED (
        SELECT g.*,
            g.state = 'L' AND g.due_at <= statement_timestamp() AS is_expired,
            CASE WHEN g.state = 'X' THEN NULL
                WHEN g.due_at >= '9999-12-31 00:00:00+00' THEN g.error_code
                ELSE coalesce((TABLE tenant_holds) #>> ARRAY[h.name, g.tenant_id], h.code) END AS held
        FROM {{p}}outbox_lane_groups(NULL, true) g
        JOIN hold h ON h.destination = g.destination
    ), stratum AS MATERIALIZED (
        SELECT g.destination, g.state = 'X' AS is_dead, sum(g.lanes) AS lanes,
            CASE WHEN sum(sum(g.lanes)) OVER () <= 10000 THEN 1 ELSE least(1000 / sum(g.lanes), 1) END AS share,
            -- A head is at least as old as its lane's wait.
            min(least(g.due_at, g.failed_at, CASE WHEN g.attempts > 0 THEN g.failing_since END)) AS waits_since
        FROM grouped g
        GROUP BY 1, 2
    ), thresholds AS MATERIALIZED (
        SELECT array_agg(coalesce(s.share * 4294967296, 0)::bigint ORDER BY n)
        FROM generate_series(0, 127) n
        LEFT JOIN stratum s ON s.destination * 2 + s.is_dead::int = n
    ), sampled AS MATERIALIZED (
        -- A lane's head is its first message at or after head_sequence: that number itself may belong to another
        -- destination's message, or lie in a jump.
        SELECT l.destination, l.state = 'X' AS is_dead, l.aggregate_id, l.head_sequence,
            (SELECT m.created_at
                FROM {{p}}outbox_message m
                WHERE m.aggregate_id = l.aggregate_id
                    AND m.aggregate_sequence >= l.head_sequence
                    AND (m.destinations >> l.destination) & 1 = 1
                ORDER BY m.aggregate_sequence
                LIMIT 1) AS head_at,
            CASE WHEN NOT p_counts_messages THEN 0
                WHEN l.head_sequence < (SELECT {{p}}outbox_last_jump()) THEN ( -- the lane may span a jump
                    SELECT count(*) - 1
                    FROM {{p}}outbox_message m
                    WHERE m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence)
                ELSE (
                    SELECT a.last_sequence - l.head_sequence
                    FROM {{p}}outbox_aggregate a
                    WHERE a.tenant_id = l.tenant_id
                        AND a.aggregate_type = l.aggregate_type
                        AND a.aggregate_key = l.aggregate_key) END AS span
        FROM {{p}}outbox_lane l
        -- Multiplicative hashing spreads the sample evenly, whatever pattern the ids have.
        WHERE ((l.aggregate_id & 2147483647) * 2654435761) & 4294967295
            < (TABLE thresholds)[l.destination * 2 + (l.state = 'X')::int + 1]
    ), measured AS (
        -- A span includes messages for other destinations, so a lane's own are counted while all spans are small.
        SELECT l.destination, l.is_dead, l.head_at,
            CASE WHEN l.span > 0 AND (SELECT sum(o.span) FROM sampled o) <= 10000 THEN (
                SELECT greatest(count(*) - 1, 0)
                FROM {{p}}outbox_message m
                WHERE m.aggregate_id = l.aggregate_id
                    AND m.aggregate_sequence >= l.head_sequence
                    AND (m.destinations >> l.destination) & 1 = 1) ELSE l.span END AS behind
        FROM sampled l
        OFFSET 0 -- keeps the subquery to one run for a lane
    ), scaled AS (
        SELECT s.destination, s.is_dead,
            least(min(l.head_at), CASE WHEN s.share < 1 THEN s.waits_since END) AS head_at,
            round(s.lanes * avg(CASE WHEN l.head_at IS NULL THEN 0 ELSE l.behind + 1 END)) AS messages,
            round(s.lanes * avg(l.behind)) AS behind
        FROM stratum s
        LEFT JOIN measured l ON l.destination = s.destination AND l.is_dead = s.is_dead
        GROUP BY s.destination, s.is_dead, s.lanes, s.share, s.waits_since
    ), by_tenant AS (
        SELECT t.destination, jsonb_object_agg(t.tenant_id, t.lanes) AS tenants
        FROM (SELECT g.destination, g.tenant_id, sum(g.lanes) AS lanes FROM grouped g GROUP BY 1, 2) t
        WHERE p_counts_messages
        GROUP BY t.destination
    )
    SELECT c.*, m.*, t.tenants
    FROM (
        SELECT h.name, h.destination,
            coalesce(sum(g.lanes) FILTER (WHERE g.state = 'R' AND g.attempts = 0 AND g.held IS NULL), 0)::bigint,
            coalesce(sum(g.lanes) FILTER (WHERE g.state = 'R' AND g.attempts > 0 AND g.held IS NULL), 0)::bigint,
            coalesce(sum(g.lanes) FILTER (WHERE g.state = 'R' AND g.held IS NOT NULL), 0)::bigint,
            coalesce(sum(g.lanes) FILTER (WHERE g.state = 'L' AND NOT g.is_expired), 0)::bigint,
            coalesce(sum(g.lanes) FILTER (WHERE g.is_expired), 0)::bigint,
            coalesce(sum(g.lanes) FILTER (WHERE g.is_expired AND g.held IS NOT NULL), 0)::bigint,
            coalesce(sum(g.lanes) FILTER (WHERE g.state = 'X'), 0)::bigint,
            string_agg(DISTINCT g.held, ', ' ORDER BY g.held) FILTER (WHERE g.state = 'R' OR g.is_expired),
            min(g.failing_since) FILTER (WHERE g.state <> 'X' AND g.attempts > 0 AND g.held IS NULL)
        FROM hold h
        LEFT JOIN grouped g ON g.destination = h.destination
        GROUP BY h.name, h.destination) c
    LEFT JOIN (
        SELECT s.destination, min(s.head_at) AS head_at, sum(s.messages) AS messages,
            sum(s.behind) FILTER (WHERE s.is_dead) AS behind_dead
        FROM scaled s
        GROUP BY s.destination) s ON s.destination = c.destination
    LEFT JOIN by_tenant t ON t.destination = c.destination
    CROSS JOIN LATERAL (SELECT s.head_at, coalesce(s.messages, 0)::bigint, coalesce(s.behind_dead, 0)::bigint) m
$$;

-- The figures behind the outbox's metrics, by destination and tenant, and how many tenants were left out.
CREATE OR REPLACE FUNCTION {{p}}outbox_gauges() RETURNS TABLE (name text, label text, value bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    WITH place AS MATERIALIZED (
        SELECT b.*, coalesce(extract(epoch FROM clock_timestamp() - b.head_at) * 1000000, 0)::bigint AS head_age_us,
            coalesce(extract(epoch FROM clock_timestamp() - b.failing_since) * 1000000, 0)::bigint AS failing_age_us
        FROM {{p}}outbox_backlogs(true) b
    ), tenant AS MATERIALIZED (
        SELECT t.key COLLATE "C" AS tenant_id, sum(t.value::bigint)::bigint AS lanes
        FROM place p, jsonb_each_text(p.tenants) t
        GROUP BY 1
    ), tenant_holds AS MATERIALIZED (
        SELECT jsonb_object_agg(d.name, {{p}}outbox_tenant_holds(d.name))
        FROM {{p}}outbox_destination d
    ), failing AS MATERIALIZED (
        SELECT t.destination, t.tenant_id
        FROM {{p}}outbox_failing_tenants() t
        JOIN {{p}}outbox_destination d ON d.destination = t.destination
        WHERE (TABLE tenant_holds) #>> ARRAY[d.name, t.tenant_id] <> 'TENANT_PAUSED'
    )
    SELECT x.name, p.destination, x.value
    FROM place p
    CROSS JOIN LATERAL (
        VALUES ('ready', p.ready), ('waiting', p.waiting), ('held', p.held), ('leased', p.leased),
            ('expired', p.expired), ('dead', p.dead), ('behind_dead', p.behind_dead), ('backlog', p.backlog),
            ('head_age_us', p.head_age_us), ('failing_age_us', p.failing_age_us)) x (name, value)
    UNION ALL
    SELECT 'breaker_open', d.name,
        (d.name IN (SELECT u.destination FROM {{p}}outbox_outages() u WHERE u.only_tenant IS NULL))::int
    FROM {{p}}outbox_destination d
    UNION ALL
    SELECT 'tenants_failing', d.name, (SELECT count(*) FROM failing f WHERE f.destination = d.destination)
    FROM {{p}}outbox_destination d
    UNION ALL (SELECT 'tenant_failing', f.tenant_id, count(*) FROM failing f GROUP BY f.tenant_id ORDER BY 2 LIMIT 100)
    UNION ALL (SELECT 'tenant', t.tenant_id, t.lanes FROM tenant t ORDER BY 3 DESC, 2 LIMIT 100)
    UNION ALL
    SELECT 'tenants_rest', NULL, greatest(count(*) - 100, 0)
    FROM tenant
    UNION ALL
    SELECT x.name, NULL, x.value
    FROM {{p}}outbox_total t
    CROSS JOIN LATERAL (
        VALUES ('sent', t.sent), ('failed', t.failed), ('dead_letters', t.dead_letters),
            ('fenced', t.fenced)) x (name, value)
    UNION ALL
    SELECT 'workers', NULL, count(*)
    FROM {{p}}outbox_worker w
    WHERE w.expected_by >= clock_timestamp()
    UNION ALL
    SELECT 'workers_silent', NULL, count(*)
    FROM {{p}}outbox_worker w
    WHERE w.expected_by < clock_timestamp()
    UNION ALL
    SELECT 'inbox_duplicates', NULL, count(*)
    FROM (SELECT 1 FROM {{p}}inbox_repeat r WHERE r.outcome = 'duplicate' LIMIT 10000) r
    UNION ALL
    SELECT 'inbox_conflicts', NULL, count(*)
    FROM (SELECT 1 FROM {{p}}inbox_repeat r WHERE r.outcome = 'conflict' LIMIT 10000) r
    UNION ALL
    SELECT 'applied_us', NULL, m.median
    FROM (
        SELECT percentile_disc(0.5) WITHIN GROUP
            (ORDER BY greatest(extract(epoch FROM f.stated_at - m.created_at) * 1000000, 0)::bigint) AS median
        FROM (
            SELECT r.aggregate_id, r.aggregate_sequence, r.stated_at
            FROM {{p}}outbox_receipt r
            WHERE r.fact = 'Applied'
            ORDER BY r.id DESC
            LIMIT 1000) f
        JOIN {{p}}outbox_message m ON m.aggregate_id = f.aggregate_id AND m.aggregate_sequence = f.aggregate_sequence) m
    WHERE m.median IS NOT NULL
$$;

-- The destinations whose due lanes do not move although a worker is alive.
-- A lane is stalled when nothing was delivered or failed for the workers' heartbeat window, which is their time limit
-- plus 15 s, and the lane has either been due for as long with nothing in flight, or lost its lease. It is also stalled
-- when a transaction of that age has locked it, since claims skip it.
-- No locks. Reads a destination's lanes only if it has some, and has delivered nothing lately or such a transaction
-- exists.
CREATE OR REPLACE FUNCTION {{p}}outbox_stalls()
    RETURNS TABLE (destination text, lanes bigint, seconds bigint, locked_by bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on
    SET jit = off AS $$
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
    FOR d IN
        SELECT o.destination, o.name, begun - max(w.expected_by - w.seen_at) AS horizon, min(w.started_at) AS started_at
        FROM {{p}}outbox_destination o
        JOIN {{p}}outbox_worker w ON w.holds ? o.name AND w.expected_by >= begun
        GROUP BY o.destination, o.name
        ORDER BY o.name
    LOOP
        CONTINUE WHEN d.started_at > d.horizon OR {{p}}outbox_hold(d.name) IS NOT NULL
            OR EXISTS (SELECT FROM (SELECT u.action, u.at FROM {{p}}outbox_upkeep u ORDER BY u.id DESC LIMIT 100) u
                WHERE u.action = 'trilha.outbox-destination.resumed' AND u.at > d.horizon);
        -- The start of another role's transaction is hidden. It is old if its id precedes that of a delivery from
        -- before the horizon.
        horizon_age := (
            SELECT age(x.xmin)
            FROM {{p}}outbox_delivery x
            WHERE x.delivered_at BETWEEN d.horizon - interval '1 hour' AND d.horizon
            ORDER BY x.delivered_at DESC
            LIMIT 1);
        SELECT jsonb_object_agg(a.backend_xid::text, a.pid),
            jsonb_object_agg(a.backend_xid::text, a.pid) FILTER
                (WHERE coalesce(a.xact_start < d.horizon, age(a.backend_xid) > horizon_age))
        INTO lockers, old_lockers
        FROM pg_stat_activity a
        WHERE a.backend_xid IS NOT NULL AND a.datname = current_database();
        idle := (
            SELECT x.delivered_at
            FROM {{p}}outbox_delivery x
            WHERE x.delivered_at > d.horizon AND x.destination = d.destination
            ORDER BY 1 DESC
            LIMIT 1) IS NULL;
        CONTINUE WHEN NOT idle AND old_lockers IS NULL;
        CONTINUE WHEN (
            SELECT l.tenant_id
            FROM {{p}}outbox_lane l
            WHERE l.destination = d.destination AND l.state <> 'X'
            ORDER BY l.tenant_id
            LIMIT 1) IS NULL;
        idle := idle
            AND NOT EXISTS (
                SELECT FROM {{p}}outbox_lane l
                WHERE l.destination = d.destination AND l.failed_at > d.horizon);
        CONTINUE WHEN NOT idle AND old_lockers IS NULL;
        sending := EXISTS (
            SELECT FROM {{p}}outbox_lane l
            WHERE l.destination = d.destination AND l.state = 'L' AND l.due_at > begun);
        held := {{p}}outbox_tenant_holds(d.name);
        RETURN QUERY
            SELECT d.name, count(*), extract(epoch FROM begun - min(x.since))::bigint,
                min((lockers ->> x.locker)::bigint)
            FROM (
                SELECT l.state, l.xmax::text AS locker,
                    CASE
                        WHEN l.state = 'R' THEN l.due_at
                        -- A lease is longer than the time limit, so its lane is stalled 5 s after the first expiry.
                        ELSE least(l.due_at, (
                            SELECT min(e.at)
                            FROM (
                                SELECT a.at
                                FROM {{p}}outbox_attempt a
                                WHERE a.aggregate_id = l.aggregate_id AND a.destination = l.destination
                                ORDER BY a.at DESC
                                LIMIT coalesce(l.expired_leases, 0)) e))
                            - (begun - d.horizon) + interval '5 s'
                    END AS since
                FROM {{p}}outbox_lane l
                -- not by outbox_lane_due, which would read a page for each lane
                WHERE l.destination = d.destination AND NOT held ? l.tenant_id AND (l.state = 'X') IS FALSE) x
            WHERE x.since < d.horizon AND ((idle AND (x.state = 'L' OR NOT sending)) OR old_lockers ? x.locker)
            HAVING count(*) > 0;
    END LOOP;
END
$$;

-- The state of each destination.
CREATE OR REPLACE FUNCTION {{p}}outbox_status()
    RETURNS TABLE (destination text, ready bigint, waiting bigint, leased bigint, dead bigint, head_at timestamptz,
        held bigint, held_because text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT b.destination, b.ready, b.waiting, b.leased + b.expired - b.expired_held, b.dead, b.head_at,
        b.held + b.expired_held, b.held_because
    FROM {{p}}outbox_backlogs(false) b
    ORDER BY b.destination
$$;

-- Why the lanes of single tenants are held at a destination, as an object by tenant. An entry takes precedence over
-- outbox_hold, so there is none while that has a stronger reason. Read it through a scalar subquery: as a column of a
-- join, a sort would copy it for each lane. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_tenant_holds(p_destination text) RETURNS jsonb
    LANGUAGE sql STABLE SET jit = off AS $$
    SELECT coalesce((
        SELECT jsonb_object_agg(t.tenant_id,
            CASE WHEN t.error_code = 'WEBHOOK_GONE' THEN 'ENDPOINT_GONE' ELSE 'BREAKER_OPEN' END)
        FROM {{p}}outbox_tenant_breaker t
        WHERE t.destination = d.destination AND t.state IN ('open', 'held') AND h.code <> 'ROUTE_REMOVED'),
        '{}')
        || coalesce((
            SELECT jsonb_object_agg(p.tenant_id, 'TENANT_PAUSED'::text)
            FROM {{p}}outbox_tenant_pause p
            WHERE p.destination = d.destination),
            '{}')
    FROM {{p}}outbox_destination d, coalesce({{p}}outbox_hold(p_destination), '') h (code)
    WHERE d.name = p_destination AND h.code IN ('', 'BREAKER_OPEN', 'ROUTE_REMOVED')
$$;

-- The tenants that are paused or failing at a destination: paused ones first, then the oldest outages.
-- No locks. If there are any, it reads every lane, and the heads of their failed ones unless those are over 10,000.
CREATE OR REPLACE FUNCTION {{p}}outbox_tenant_states(p_tenant text, p_limit bigint)
    RETURNS TABLE (tenant_id text, destination text, breaker text, lanes bigint, failures bigint,
        failing_since timestamptz, probe_at timestamptz, retry_at timestamptz, error_code text, error_text text,
        message_type text, paused_at timestamptz, paused_by text, pause_reason text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on
    SET enable_hashjoin = on SET jit = off AS $$
    WITH chosen AS MATERIALIZED (
        SELECT *
        FROM {{p}}outbox_failing_tenants() t
        FULL JOIN {{p}}outbox_tenant_pause p USING (destination, tenant_id)
        WHERE p_tenant IS NULL OR tenant_id = p_tenant COLLATE "C"
        ORDER BY p.paused_at, t.opened_at, tenant_id, destination
        LIMIT p_limit
    ), total AS MATERIALIZED (
        SELECT x.destination, x.tenant_id, sum(g.lanes)::bigint AS lanes,
            sum(g.lanes) FILTER (WHERE g.failed_at IS NOT NULL) AS failed,
            min(g.error_text COLLATE "C") FILTER (WHERE g.error_code = x.error_code) AS error_text
        FROM {{p}}outbox_lane_groups(p_tenant, true) g
        JOIN chosen x ON x.destination = g.destination AND x.tenant_id = g.tenant_id
        WHERE EXISTS (TABLE chosen) AND g.state <> 'X'
        GROUP BY x.destination, x.tenant_id
    ), shared AS MATERIALIZED (
        SELECT l.destination, l.tenant_id, min(m.message_type) AS message_type
        FROM (
            SELECT l.destination, l.tenant_id, l.aggregate_id, l.head_sequence
            FROM {{p}}outbox_lane l
            WHERE (SELECT sum(t.failed) FROM total t) <= 10000
                AND l.state <> 'X'
                AND l.failed_at IS NOT NULL
                AND (l.destination, l.tenant_id) IN (SELECT t.destination, t.tenant_id FROM total t)
            OFFSET 0) l
        CROSS JOIN LATERAL (
            SELECT m.message_type
            FROM {{p}}outbox_message m
            WHERE m.aggregate_id = l.aggregate_id
                AND m.aggregate_sequence >= l.head_sequence
                AND (m.destinations >> l.destination) & 1 = 1
            ORDER BY m.aggregate_sequence
            LIMIT 1) m
        GROUP BY l.destination, l.tenant_id
        HAVING min(m.message_type) = max(m.message_type)
    )
    SELECT x.tenant_id, d.name, coalesce(x.state, 'passing'), coalesce(t.lanes, 0), coalesce(x.failures, 0),
        x.failing_since, CASE WHEN x.opened_at IS NOT NULL THEN x.probe_at END,
        CASE WHEN x.retry_at > statement_timestamp() THEN x.retry_at END, x.error_code, t.error_text, s.message_type,
        x.paused_at, x.user_name, x.reason
    FROM chosen x
    JOIN {{p}}outbox_destination d ON d.destination = x.destination
    LEFT JOIN total t ON t.destination = x.destination AND t.tenant_id = x.tenant_id
    LEFT JOIN shared s ON s.destination = x.destination AND s.tenant_id = x.tenant_id
    ORDER BY x.paused_at, x.opened_at, x.tenant_id, x.destination
$$;

-- Lanes, failures and backlog by tenant and destination, most lanes first. A NULL filter matches all.
-- No locks. Reads every lane, and their aggregates in one scan of the unique index on aggregate_id. A plain join could
-- also read the aggregates whose messages were all delivered.
CREATE OR REPLACE FUNCTION {{p}}outbox_tenants(p_tenant text, p_limit bigint, p_destination text DEFAULT NULL)
    RETURNS TABLE (tenant_id text, destination text, lanes bigint, dead bigint, leased bigint, backlog bigint,
        failing bigint, paused boolean)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = on SET enable_hashjoin = on SET enable_nestloop = off SET work_mem = '16MB'
    SET jit = off AS $$
    WITH open AS MATERIALIZED (
        SELECT a.aggregate_id, a.last_sequence
        FROM {{p}}outbox_aggregate a
        WHERE a.aggregate_id = ANY (ARRAY(
            SELECT l.aggregate_id
            FROM {{p}}outbox_lane l
            WHERE p_tenant IS NULL OR l.tenant_id = p_tenant COLLATE "C"))
    ), all_spans AS (
        SELECT sum(a.last_sequence - l.head_sequence)
        FROM {{p}}outbox_lane l
        JOIN open a USING (aggregate_id)
    ), total AS (
        SELECT l.tenant_id, l.destination,
            count(*) AS lanes,
            count(*) FILTER (WHERE l.state = 'X') AS dead,
            count(*) FILTER (WHERE l.state = 'L' AND l.due_at > statement_timestamp()) AS leased,
            count(*) FILTER (WHERE l.state <> 'X' AND (l.attempts > 0 OR l.failed_at IS NOT NULL)
                AND l.due_at < '9999-12-31 00:00:00+00') AS failing,
            -- A lane's span of sequences includes messages for other destinations, so its own are counted while all
            -- spans together are small. They are always counted if the span may include a jump of the sequence.
            sum(CASE WHEN l.head_sequence < (SELECT {{p}}outbox_last_jump())
                    OR (a.last_sequence > l.head_sequence AND (TABLE all_spans) <= 10000)
                THEN (SELECT count(*)
                    FROM {{p}}outbox_message m
                    WHERE m.aggregate_id = l.aggregate_id
                        AND m.aggregate_sequence >= l.head_sequence
                        AND (m.destinations >> l.destination) & 1 = 1)
                ELSE greatest(a.last_sequence - l.head_sequence + 1, 0) END)::bigint AS backlog
        FROM {{p}}outbox_lane l
        LEFT JOIN open a ON a.aggregate_id = l.aggregate_id
        WHERE p_tenant IS NULL OR l.tenant_id = p_tenant COLLATE "C"
        GROUP BY l.tenant_id, l.destination
    )
    SELECT t.tenant_id, d.name, t.lanes, t.dead, t.leased, t.backlog, t.failing,
        (t.destination, t.tenant_id) IN (SELECT p.destination, p.tenant_id FROM {{p}}outbox_tenant_pause p)
    FROM total t
    JOIN {{p}}outbox_destination d ON d.destination = t.destination
    WHERE p_destination IS NULL OR d.name = p_destination
    ORDER BY t.lanes DESC, t.tenant_id, d.name COLLATE "C"
    LIMIT p_limit
$$;

-- The first text, in byte order, behind all that begin with this one; NULL: there is none.
CREATE OR REPLACE FUNCTION {{p}}outbox_text_behind(beginning text) RETURNS text
    LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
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
