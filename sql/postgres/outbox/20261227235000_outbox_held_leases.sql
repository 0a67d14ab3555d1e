-- A lane whose lease has expired waits like a ready one, so it counts as held while its destination is.

CREATE OR REPLACE FUNCTION {{p}}outbox_status() RETURNS TABLE (destination text, ready bigint, waiting bigint, leased bigint, dead bigint, head_at timestamptz,
        held bigint, held_because text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH hold AS MATERIALIZED (SELECT o.name, o.destination, {{p}}outbox_hold(o.name) AS hold FROM {{p}}outbox_destination o) -- once for each, not for each lane
    SELECT x.name, count(*) FILTER (WHERE x.state = 'R' AND x.attempts = 0 AND x.held IS NULL),
        count(*) FILTER (WHERE x.state = 'R' AND x.attempts > 0 AND x.held IS NULL),
        count(*) FILTER (WHERE x.state = 'L' AND x.held IS NULL), count(*) FILTER (WHERE x.state = 'X'),
        min((SELECT m.created_at FROM {{p}}outbox_message m WHERE m.aggregate_id = x.aggregate_id AND m.aggregate_sequence >= x.head_sequence
            AND (m.destinations >> x.destination) & 1 = 1 ORDER BY m.aggregate_sequence LIMIT 1)),
        count(x.held), string_agg(DISTINCT x.held, ', ' ORDER BY x.held)
    FROM (SELECT h.name, h.destination, l.state, l.attempts, l.aggregate_id, l.head_sequence,
            CASE WHEN l.state = 'R' THEN CASE WHEN l.due_at >= '9999-12-31 00:00:00+00' THEN l.error_code ELSE h.hold END
                WHEN l.state = 'L' AND l.due_at <= statement_timestamp() THEN h.hold END AS held
        FROM hold h
        LEFT JOIN {{p}}outbox_lane l ON l.destination = h.destination) x
    GROUP BY x.name ORDER BY x.name
$$;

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
            CASE WHEN l.state = 'R' THEN CASE WHEN l.due_at >= '9999-12-31 00:00:00+00' THEN l.error_code ELSE d.hold END
                WHEN l.state = 'L' AND l.due_at <= statement_timestamp() THEN d.hold END AS held,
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

CREATE OR REPLACE FUNCTION {{p}}outbox_blocked(p_tenant text, p_limit bigint)
    RETURNS TABLE (destination text, state text, code text, lanes bigint, since timestamptz, error_text text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET enable_hashjoin = on AS $$
    WITH hold AS MATERIALIZED (SELECT o.name, o.destination, {{p}}outbox_hold(o.name) AS hold FROM {{p}}outbox_destination o)
    SELECT x.name, CASE WHEN x.state = 'X' THEN 'dead' WHEN x.held IS NOT NULL THEN 'held' ELSE 'failing' END COLLATE "C", coalesce(x.held, x.error_code) COLLATE "C",
        count(*), min(coalesce(x.failed_at, CASE WHEN x.due_at <= statement_timestamp() THEN x.due_at END)), min(x.error_text COLLATE "C")
    FROM (SELECT d.name, l.state, l.attempts, l.due_at, l.failed_at, l.error_code, l.error_text,
            CASE WHEN l.state = 'R' THEN CASE WHEN l.due_at >= '9999-12-31 00:00:00+00' THEN l.error_code ELSE d.hold END
                WHEN l.state = 'L' AND l.due_at <= statement_timestamp() THEN d.hold END AS held
        FROM {{p}}outbox_lane l JOIN hold d ON d.destination = l.destination WHERE p_tenant IS NULL OR l.tenant_id = p_tenant COLLATE "C") x
    WHERE x.state = 'X' OR x.held IS NOT NULL OR ((x.attempts > 0 OR x.failed_at IS NOT NULL) AND (x.state = 'R' OR x.due_at <= statement_timestamp()))
    GROUP BY 1, 2, 3 ORDER BY 2, 4 DESC, x.name COLLATE "C", 3 NULLS FIRST LIMIT p_limit
$$;

CREATE OR REPLACE FUNCTION {{p}}outbox_message_get(p_message uuid)
    RETURNS TABLE (tenant_id text, company_id text, aggregate_type text, aggregate_key text, aggregate_sequence bigint, message_type text,
        version text, origin text, correlation_id uuid, causation_id uuid, traceparent text, occurred_at timestamptz, created_at timestamptz,
        payload_bytes bigint, payload_sha256 text, revision bigint, destination text, status text, attempts bigint,
        next_attempt_at timestamptz, lease_until timestamptz, dispatched_at timestamptz, dispatched_revision bigint, received_at timestamptz,
        applied_at timestamptz, said text, said_at timestamptz, held text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT m.tenant_id, m.company_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_type, m.version, m.origin,
        m.correlation_id, m.causation_id, m.traceparent, m.occurred_at, m.created_at, octet_length(coalesce(c.payload, m.payload))::bigint,
        encode(sha256(convert_to(coalesce(c.payload, m.payload), 'UTF8')), 'hex'), coalesce(c.revision, 1),
        v.destination, v.status, v.attempts, CASE WHEN v.next_attempt_at < '9999-12-31 00:00:00+00' THEN v.next_attempt_at END, v.lease_until, a.delivered_at,
        CASE WHEN a.delivered_at IS NOT NULL THEN coalesce((SELECT max(r.revision) FROM {{p}}outbox_revision r
            WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence AND r.at <= a.delivered_at), 1) END,
        (SELECT min(f.stated_at) FROM {{p}}outbox_receipt f WHERE f.message_id = m.message_id AND f.aggregate_id = m.aggregate_id
            AND f.aggregate_sequence = m.aggregate_sequence AND f.destination = d.destination AND f.fact = 'Received'),
        (SELECT min(f.stated_at) FROM {{p}}outbox_receipt f WHERE f.message_id = m.message_id AND f.aggregate_id = m.aggregate_id
            AND f.aggregate_sequence = m.aggregate_sequence AND f.destination = d.destination AND f.fact = 'Applied'),
        s.fact, s.recorded_at,
        CASE WHEN v.next_attempt_at >= '9999-12-31 00:00:00+00' THEN 'PATH_HELD'
            WHEN v.next_attempt_at IS NOT NULL OR v.lease_until <= statement_timestamp() THEN {{p}}outbox_hold(d.name) END
    FROM {{p}}outbox_message m
    JOIN {{p}}producer_outbox v ON v.message_id = m.message_id
    JOIN {{p}}outbox_destination d ON d.name = v.destination
    LEFT JOIN LATERAL (SELECT r.payload, r.revision FROM {{p}}outbox_revision r
        WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence
        ORDER BY r.revision DESC LIMIT 1) c ON true
    LEFT JOIN LATERAL (SELECT x.delivered_at FROM {{p}}outbox_delivery x WHERE x.aggregate_id = m.aggregate_id AND x.destination = d.destination
        AND m.aggregate_sequence BETWEEN x.sequence_from AND x.sequence_to ORDER BY x.sequence_from DESC LIMIT 1) a ON true
    LEFT JOIN LATERAL (SELECT f.fact, f.recorded_at FROM {{p}}outbox_receipt f
        WHERE f.message_id = m.message_id AND f.aggregate_id = m.aggregate_id AND f.aggregate_sequence = m.aggregate_sequence
        AND f.destination = d.destination ORDER BY f.id DESC LIMIT 1) s ON true
    WHERE m.message_id = p_message ORDER BY v.destination
$$;
