-- What operators see of held lanes, and discarding a head that is not dead.

-- Why nobody sends a destination's lanes now. NULL: they are not held.
CREATE OR REPLACE FUNCTION {{p}}outbox_hold(p_destination text) RETURNS text
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN (SELECT s.dispatch_held FROM {{p}}outbox_state s) THEN 'DISPATCH_HELD'
        WHEN w.code <> '' THEN w.code
        WHEN EXISTS (SELECT FROM {{p}}outbox_breaker b WHERE b.destination = d.destination AND b.opened_at IS NOT NULL) THEN 'BREAKER_OPEN'
        WHEN w.code IS NULL AND NOT EXISTS (SELECT FROM {{p}}outbox_route r WHERE r.destination = d.destination) THEN 'ROUTE_REMOVED' END
    FROM {{p}}outbox_destination d,
        (SELECT min(o.holds ->> p_destination) AS code FROM {{p}}outbox_worker o WHERE o.expected_by >= clock_timestamp()) w -- '': a worker takes lanes
    WHERE d.name = p_destination
$$;

-- In the next three functions a lane's head is its first message at or after head_sequence: that number itself may belong to another destination's message, or
-- lie in the jump that a restore makes.
CREATE OR REPLACE FUNCTION {{p}}outbox_status() RETURNS TABLE (destination text, ready bigint, waiting bigint, leased bigint, dead bigint, head_at timestamptz,
        held bigint, held_because text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH hold AS MATERIALIZED (SELECT o.name, o.destination, {{p}}outbox_hold(o.name) AS hold FROM {{p}}outbox_destination o) -- once for each, not for each lane
    SELECT x.name, count(*) FILTER (WHERE x.state = 'R' AND x.attempts = 0 AND x.held IS NULL),
        count(*) FILTER (WHERE x.state = 'R' AND x.attempts > 0 AND x.held IS NULL),
        count(*) FILTER (WHERE x.state = 'L'), count(*) FILTER (WHERE x.state = 'X'),
        min((SELECT m.created_at FROM {{p}}outbox_message m WHERE m.aggregate_id = x.aggregate_id AND m.aggregate_sequence >= x.head_sequence
            AND (m.destinations >> x.destination) & 1 = 1 ORDER BY m.aggregate_sequence LIMIT 1)),
        count(x.held), string_agg(DISTINCT x.held, ', ' ORDER BY x.held)
    FROM (SELECT h.name, h.destination, l.state, l.attempts, l.aggregate_id, l.head_sequence,
            CASE WHEN l.state = 'R' THEN CASE WHEN l.due_at >= '9999-12-31 00:00:00+00' THEN l.error_code ELSE h.hold END END AS held
        FROM hold h
        LEFT JOIN {{p}}outbox_lane l ON l.destination = h.destination) x
    GROUP BY x.name ORDER BY x.name
$$;

CREATE OR REPLACE FUNCTION {{p}}outbox_lanes(p_tenant text, p_destination text, p_state text, p_code text, p_before timestamptz, p_limit bigint,
    p_after bigint)
    RETURNS TABLE (destination text, tenant_id text, aggregate_type text, aggregate_key text, status text, head_sequence bigint, message_id uuid,
        message_type text, attempts bigint, due_at timestamptz, owner text, error_code text, error_text text, behind bigint, head_at timestamptz,
        failed_at timestamptz, place bigint, held text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH hold AS MATERIALIZED (SELECT o.name, o.destination, {{p}}outbox_hold(o.name) AS hold FROM {{p}}outbox_destination o) -- once for each, not for each lane
    SELECT x.name, x.tenant_id, x.aggregate_type, x.aggregate_key, x.status, coalesce(m.aggregate_sequence, x.head_sequence), m.message_id, m.message_type,
        x.attempts::bigint,
        CASE WHEN x.state <> 'X' AND NOT x.aside THEN x.due_at END, x.lease_owner, x.error_code, x.error_text,
        (SELECT count(*) FROM (SELECT 1 FROM {{p}}outbox_message b WHERE b.aggregate_id = x.aggregate_id AND b.aggregate_sequence > m.aggregate_sequence
            AND (b.destinations >> x.destination) & 1 = 1 LIMIT 1000) c), m.created_at, x.failed_at, x.place, x.held
    FROM (SELECT l.*, d.name, l.state = 'R' AND l.due_at >= '9999-12-31 00:00:00+00' AS aside,
            CASE WHEN l.state = 'R' THEN CASE WHEN l.due_at >= '9999-12-31 00:00:00+00' THEN l.error_code ELSE d.hold END END AS held,
            l.aggregate_id * 64 + l.destination AS place, CASE WHEN l.state = 'X' THEN 'DeadLettered' WHEN l.state = 'L' AND l.due_at > clock_timestamp() THEN 'Dispatching'
                WHEN l.attempts > 0 THEN 'Failed' ELSE 'Pending' END AS status
            FROM {{p}}outbox_lane l JOIN hold d ON d.destination = l.destination) x
    LEFT JOIN LATERAL (SELECT o.aggregate_sequence, o.message_id, o.message_type, o.created_at FROM {{p}}outbox_message o WHERE o.aggregate_id = x.aggregate_id
        AND o.aggregate_sequence >= x.head_sequence AND (o.destinations >> x.destination) & 1 = 1 ORDER BY o.aggregate_sequence LIMIT 1) m ON true
    WHERE (p_tenant IS NULL OR x.tenant_id = p_tenant) AND (p_destination IS NULL OR x.name = p_destination)
        AND (p_state IS NULL OR x.status = p_state) AND (p_code IS NULL OR p_code IN (x.error_code, x.held)) AND (p_before IS NULL OR x.failed_at < p_before)
        AND (p_after IS NULL OR x.place > p_after)
    ORDER BY CASE WHEN p_after IS NOT NULL THEN x.place END, x.state = 'X' DESC, x.attempts > 0 DESC, x.failed_at, x.tenant_id, x.aggregate_type, x.aggregate_key, x.name LIMIT p_limit
$$;

CREATE OR REPLACE FUNCTION {{p}}outbox_gauges() RETURNS TABLE (name text, label text, value bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH hold AS MATERIALIZED (SELECT o.name, o.destination, {{p}}outbox_hold(o.name) AS hold FROM {{p}}outbox_destination o),
    lane AS MATERIALIZED (
        SELECT d.name AS destination, l.tenant_id, l.state, l.attempts, l.due_at > clock_timestamp() AS ahead,
            l.state = 'R' AND (l.due_at >= '9999-12-31 00:00:00+00' OR d.hold IS NOT NULL) AS held,
            CASE WHEN l.head_sequence < (SELECT s.minimum_sequence FROM {{p}}outbox_state s) -- the lane may span a jump of the sequence
                THEN (SELECT count(*) - 1 FROM {{p}}outbox_message m WHERE m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence)
                ELSE a.last_sequence - l.head_sequence END AS behind,
            (SELECT m.created_at FROM {{p}}outbox_message m WHERE m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence
                AND (m.destinations >> l.destination) & 1 = 1 ORDER BY m.aggregate_sequence LIMIT 1) AS head_at
        FROM hold d LEFT JOIN {{p}}outbox_lane l ON l.destination = d.destination
        LEFT JOIN {{p}}outbox_aggregate a ON a.tenant_id = l.tenant_id AND a.aggregate_type = l.aggregate_type AND a.aggregate_key = l.aggregate_key),
    place AS (
        SELECT l.destination, count(*) FILTER (WHERE l.state = 'R' AND l.attempts = 0 AND NOT l.held) AS ready, count(*) FILTER (WHERE l.held) AS held,
            count(*) FILTER (WHERE l.state = 'R' AND l.attempts > 0 AND NOT l.held) AS waiting, count(*) FILTER (WHERE l.state = 'L' AND l.ahead) AS leased,
            count(*) FILTER (WHERE l.state = 'L' AND NOT l.ahead) AS expired, count(*) FILTER (WHERE l.state = 'X') AS dead,
            coalesce(sum(l.behind) FILTER (WHERE l.state = 'X'), 0)::bigint AS behind_dead,
            coalesce(sum(l.behind + 1) FILTER (WHERE l.head_at IS NOT NULL), 0)::bigint AS backlog,
            coalesce(extract(epoch FROM clock_timestamp() - min(l.head_at)) * 1000000, 0)::bigint AS head_age_us
        FROM lane l GROUP BY l.destination)
    SELECT x.name, p.destination, x.value FROM place p CROSS JOIN LATERAL (VALUES ('ready', p.ready), ('waiting', p.waiting), ('held', p.held), ('leased', p.leased),
        ('expired', p.expired), ('dead', p.dead), ('behind_dead', p.behind_dead), ('backlog', p.backlog), ('head_age_us', p.head_age_us)) x (name, value)
    UNION ALL
    SELECT 'breaker_open', b.destination, (b.opened_at IS NOT NULL)::int FROM {{p}}outbox_breakers() b
    UNION ALL
    (SELECT 'tenant', l.tenant_id, count(*) FROM lane l WHERE l.tenant_id IS NOT NULL GROUP BY l.tenant_id ORDER BY 3 DESC, 2 LIMIT 100)
    UNION ALL
    SELECT 'tenants_rest', NULL, greatest(count(DISTINCT l.tenant_id) - 100, 0) FROM lane l
    UNION ALL
    SELECT x.name, NULL, x.value FROM {{p}}outbox_total t CROSS JOIN LATERAL (VALUES ('sent', t.sent), ('failed', t.failed),
        ('dead_letters', t.dead_letters), ('fenced', t.fenced)) x (name, value)
    UNION ALL
    SELECT 'workers', NULL, count(*) FROM {{p}}outbox_worker w WHERE w.expected_by >= clock_timestamp()
    UNION ALL
    SELECT 'workers_silent', NULL, count(*) FROM {{p}}outbox_worker w WHERE w.expected_by < clock_timestamp()
    UNION ALL
    SELECT 'inbox_duplicates', NULL, count(*) FROM (SELECT 1 FROM {{p}}inbox_repeat r WHERE r.outcome = 'duplicate' LIMIT 10000) r
    UNION ALL
    SELECT 'inbox_conflicts', NULL, count(*) FROM (SELECT 1 FROM {{p}}inbox_repeat r WHERE r.outcome = 'conflict' LIMIT 10000) r
    UNION ALL
    SELECT 'applied_us', NULL, m.median FROM (SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY
            greatest(extract(epoch FROM f.stated_at - m.created_at) * 1000000, 0)::bigint) AS median
        FROM (SELECT r.aggregate_id, r.aggregate_sequence, r.stated_at FROM {{p}}outbox_receipt r WHERE r.fact = 'Applied' ORDER BY r.id DESC LIMIT 1000) f
        JOIN {{p}}outbox_message m ON m.aggregate_id = f.aggregate_id AND m.aggregate_sequence = f.aggregate_sequence) m WHERE m.median IS NOT NULL
$$;

-- Deletes a lane that is not leased and has no message left, unless a producer holds the aggregate; then a worker does it. The caller has locked the lane.
CREATE FUNCTION {{p}}outbox_lane_park(p_destination smallint, p_tenant text, p_type text, p_key text, p_head bigint) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    a {{p}}outbox_aggregate%ROWTYPE;
BEGIN
    IF current_setting('transaction_isolation') <> 'read committed' THEN RETURN; END IF; -- a snapshot could hide a new message
    SELECT * INTO a FROM {{p}}outbox_aggregate g WHERE g.tenant_id = p_tenant AND g.aggregate_type = p_type AND g.aggregate_key = p_key FOR UPDATE SKIP LOCKED;
    IF NOT FOUND THEN RETURN; END IF;
    PERFORM FROM {{p}}outbox_message m WHERE m.aggregate_id = a.aggregate_id AND m.aggregate_sequence >= p_head AND (m.destinations >> p_destination) & 1 = 1 LIMIT 1;
    IF FOUND THEN RETURN; END IF;
    DELETE FROM {{p}}outbox_lane l WHERE l.destination = p_destination AND l.tenant_id = p_tenant AND l.aggregate_id = a.aggregate_id AND l.state = 'R';
    IF a.lane_keys THEN
        DELETE FROM {{p}}outbox_lane_key k WHERE k.aggregate_id = a.aggregate_id AND k.destination = p_destination;
    ELSE
        UPDATE {{p}}outbox_aggregate g SET awake = g.awake & ~(1::bigint << p_destination)
        WHERE g.tenant_id = p_tenant AND g.aggregate_type = p_type AND g.aggregate_key = p_key;
    END IF;
END
$$;

-- Retries a dead head, or discards any head that is not under a live lease. Discarding a head that may have been sent needs a reconciliation: the operator's
-- words, a receipt recorded since its last failure, or an override. Locks the lane; one that is not dead is searched among its tenant's in outbox_lane_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_operate(p_message uuid, p_destination text, p_discard boolean, p_user text, p_reason text, p_reconciliation text,
    p_override boolean)
    RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off AS $$
DECLARE
    m {{p}}outbox_message%ROWTYPE;
    l record;
    d smallint;
    said text := nullif(p_reconciliation, '');
BEGIN
    SELECT * INTO m FROM {{p}}outbox_message o WHERE o.message_id = p_message;
    IF NOT FOUND THEN RAISE EXCEPTION 'this outbox has no message with this id' USING ERRCODE = 'TL006'; END IF;
    d := {{p}}outbox_destination_number(p_destination);
    SELECT o.ctid AS row_at, o.* INTO l FROM {{p}}outbox_lane o
    WHERE o.destination = d AND o.tenant_id = m.tenant_id AND o.aggregate_id = m.aggregate_id AND o.state = 'X' FOR UPDATE;
    IF NOT FOUND AND p_discard THEN
        SELECT o.ctid AS row_at, o.* INTO l FROM {{p}}outbox_lane o
        WHERE o.destination = d AND o.tenant_id = m.tenant_id AND o.aggregate_id = m.aggregate_id AND o.state <> 'X' FOR UPDATE;
    END IF;
    IF m.aggregate_sequence IS DISTINCT FROM (SELECT o.aggregate_sequence FROM {{p}}outbox_message o WHERE o.aggregate_id = m.aggregate_id
            AND o.aggregate_sequence >= l.head_sequence AND (o.destinations >> d) & 1 = 1 ORDER BY o.aggregate_sequence LIMIT 1) THEN
        RAISE EXCEPTION '%', CASE WHEN p_discard THEN 'the message is not the head of its lane: `trilha outbox lanes` lists the heads, which can be discarded'
            ELSE 'the message is not a dead letter at the head of its lane: only such a one can be retried' END USING ERRCODE = 'TL005';
    END IF;
    IF l.state = 'L' AND l.due_at > clock_timestamp() THEN
        RAISE EXCEPTION 'a worker is sending the message: discard it when the attempt is over' USING ERRCODE = 'TL009';
    END IF;
    IF p_discard AND said IS NULL THEN
        SELECT f.fact || coalesce(': ' || f.note, '') INTO said FROM {{p}}outbox_receipt f
        WHERE f.message_id = p_message AND f.aggregate_id = m.aggregate_id AND f.aggregate_sequence = m.aggregate_sequence
            AND f.destination = d AND f.recorded_at >= coalesce(l.failed_at, '-infinity') ORDER BY f.id DESC LIMIT 1;
        IF said IS NULL AND l.state = 'R' AND l.lease_token = 0 THEN said := 'no worker has claimed the message'; END IF;
        IF said IS NULL AND p_override THEN said := 'the destination was not asked (override)'; END IF;
        IF said IS NULL THEN
            RAISE EXCEPTION 'nothing says what the destination knows of this message since it failed: reconcile it, state it, or override'
                USING ERRCODE = 'TL008';
        END IF;
    END IF;
    UPDATE {{p}}outbox_lane o SET state = 'R', attempts = 0, due_at = clock_timestamp(), lease_owner = NULL, error_code = NULL, error_text = NULL,
        failed_at = NULL, head_sequence = m.aggregate_sequence + p_discard::int
    WHERE o.ctid = l.row_at;
    INSERT INTO {{p}}outbox_operation (action, destination, aggregate_id, aggregate_sequence, message_id, user_name, reason, reconciliation)
    VALUES (CASE WHEN p_discard THEN 'trilha.outbox-message.discarded' ELSE 'trilha.outbox-message.retried' END, d, m.aggregate_id,
        m.aggregate_sequence, p_message, p_user, p_reason, said);
    IF p_discard THEN PERFORM {{p}}outbox_lane_park(d, m.tenant_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence + 1); END IF;
    PERFORM {{p}}outbox_hint();
END
$$;
