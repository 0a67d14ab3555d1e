-- Workers and their heartbeats.

-- Of each destination that a worker takes lanes for the smallest configured quota, or else the sum of the threads'
-- defaults, and how many tenants hold it while more of theirs is due; then those tenants, up to 100, those with the
-- most leases first.
-- Indexes: outbox_lane_leased, an entry for each lane in flight; outbox_lane_due, the first of a tenant that holds its
-- quota. Never what waits behind it.
CREATE OR REPLACE FUNCTION {{p}}outbox_quotas()
    RETURNS TABLE (destination text, quota bigint, tenants bigint, tenant_id text, leases bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_bitmapscan = off SET jit = off AS $$
    WITH quota AS MATERIALIZED (
        SELECT d.destination AS number, d.name,
            coalesce(min(w.tenant_quota) FILTER (WHERE w.quota_per_thread IS NOT TRUE),
                CAST(sum(w.tenant_quota * w.threads) AS bigint)) AS quota
        FROM {{p}}outbox_worker w
        CROSS JOIN LATERAL jsonb_each_text(w.holds) h
        JOIN {{p}}outbox_destination d ON d.name = h.key
        WHERE w.expected_by >= statement_timestamp()
            AND w.drain_at IS NULL
            AND h.value = ''
            AND w.tenant_quota IS NOT NULL
        GROUP BY d.destination, d.name
    ), full_hand AS MATERIALIZED (
        SELECT q.number, q.quota, l.tenant_id, count(*) AS leases
        FROM quota q
        JOIN {{p}}outbox_lane l ON l.destination = q.number AND l.state = 'L' AND l.due_at > statement_timestamp()
        GROUP BY q.number, q.quota, l.tenant_id
        HAVING count(*) >= q.quota
    ), at_quota AS MATERIALIZED (
        SELECT f.number, f.tenant_id, f.leases
        FROM full_hand f
        WHERE (
            SELECT l.due_at
            FROM {{p}}outbox_lane l
            WHERE l.destination = f.number
                AND l.tenant_id = f.tenant_id
                AND l.state <> 'X'
                AND l.due_at <= statement_timestamp()
            ORDER BY l.due_at
            LIMIT 1) IS NOT NULL
    ), told AS (
        SELECT q.name, q.quota, count(a.tenant_id) AS tenants, NULL::text AS tenant_id,
            coalesce(sum(a.leases), 0)::bigint AS leases
        FROM quota q
        LEFT JOIN at_quota a ON a.number = q.number
        GROUP BY q.name, q.quota
        UNION ALL (
            SELECT q.name, q.quota, 1, a.tenant_id, a.leases
            FROM at_quota a
            JOIN quota q ON q.number = a.number
            ORDER BY a.leases DESC, a.tenant_id
            LIMIT 100)
    )
    SELECT t.name, t.quota, t.tenants, t.tenant_id, t.leases
    FROM told t
    ORDER BY t.name, t.tenant_id NULLS FIRST
$$;

-- Answers the watcher's questions (src/store/watcher.h) at the positions p_questions of the other arrays. Pauses,
-- breakers and quotas are left to the claim, and so is a destination where more than 256 tenants have lanes. No row
-- locks.
-- Index: outbox_lane_due, one entry for each tenant.
CREATE OR REPLACE FUNCTION {{p}}outbox_watcher_answers(p_questions integer[], p_kinds text[], p_names text[],
    p_numbers bigint[]) RETURNS TABLE (question integer, yes boolean, spent_us bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_sort = off SET jit = off AS $$
DECLARE
    begun timestamptz;
    number smallint;
    tenant text COLLATE "C";
    earliest timestamptz;
BEGIN
    FOREACH question IN ARRAY p_questions LOOP
        begun := clock_timestamp();
        IF p_kinds[question] = 'delayed' THEN
            yes := ({{p}}outbox_delayed_next() <= p_numbers[question]) IS TRUE;
        ELSE
            SELECT d.destination
            INTO number
            FROM {{p}}outbox_destination d
            WHERE d.name = p_names[question];
            tenant := '';
            FOR visit IN 0 .. 256 LOOP
                SELECT l.tenant_id, l.due_at
                INTO tenant, earliest
                FROM {{p}}outbox_lane l
                WHERE l.destination = number AND l.state <> 'X' AND l.tenant_id > tenant
                ORDER BY l.tenant_id, l.due_at
                LIMIT 1;
                EXIT WHEN tenant IS NULL OR earliest <= begun;
            END LOOP;
            yes := tenant IS NOT NULL OR number IS NULL;
        END IF;
        spent_us := date_part('epoch', clock_timestamp() - begun) * 1000000;
        RETURN NEXT;
    END LOOP;
END
$$;

-- A worker says that it is there and what it has done since, and is told whether to drain. One row, and one of
-- outbox_total; those that were silent for a day go when another begins.
CREATE OR REPLACE FUNCTION {{p}}outbox_worker_beat(p_worker text, p_destinations text, p_threads bigint,
    p_expected_ms bigint, p_sent bigint, p_failed bigint, p_dead_letters bigint, p_fenced bigint, p_holds text,
    p_quota bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    drained boolean;
BEGIN
    UPDATE {{p}}outbox_worker w
    SET seen_at = clock_timestamp(), expected_by = clock_timestamp() + p_expected_ms * interval '1 ms',
        holds = p_holds::jsonb, tenant_quota = p_quota
    WHERE w.worker = p_worker
    RETURNING w.drain_at IS NOT NULL
    INTO drained;
    IF p_sent + p_failed + p_dead_letters + p_fenced > 0 THEN
        UPDATE {{p}}outbox_total t
        SET sent = t.sent + p_sent, failed = t.failed + p_failed, dead_letters = t.dead_letters + p_dead_letters,
            fenced = t.fenced + p_fenced
        WHERE t.id = 1;
    END IF;
    IF drained IS NOT NULL THEN RETURN drained; END IF;
    DELETE FROM {{p}}outbox_worker w
    WHERE w.worker IN (
        SELECT o.worker
        FROM {{p}}outbox_worker o
        WHERE o.expected_by < clock_timestamp() - interval '1 day'
        ORDER BY o.worker
        FOR UPDATE SKIP LOCKED);
    INSERT INTO {{p}}outbox_worker
        (worker, destinations, threads, started_at, seen_at, expected_by, holds, tenant_quota)
    VALUES (p_worker, p_destinations, p_threads, clock_timestamp(), clock_timestamp(),
        clock_timestamp() + p_expected_ms * interval '1 ms', p_holds::jsonb, p_quota)
    ON CONFLICT (worker) DO NOTHING;
    RETURN false;
END
$$;

-- Ends the leases and the heartbeat of a worker that is known to be dead, and returns how many lanes it held.
-- Locks: lanes, skipping locked ones, whose leases then run out; then as outbox_count_crashes.
-- Index: outbox_lane_leased.
CREATE OR REPLACE FUNCTION {{p}}outbox_worker_died(p_worker text, p_backoff_ms bigint, p_backoff_max_ms bigint,
    p_crashes_max bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    rows_at constant tid[] := ARRAY(
        SELECT l.ctid
        FROM {{p}}outbox_lane l
        WHERE l.state = 'L' AND l.lease_owner = p_worker
        FOR UPDATE SKIP LOCKED);
BEGIN
    PERFORM {{p}}outbox_count_crashes(rows_at, p_backoff_ms, p_backoff_max_ms, p_crashes_max);
    DELETE FROM {{p}}outbox_worker w WHERE w.worker = p_worker;
    RETURN cardinality(rows_at);
END
$$;

-- Asks a worker to finish what it holds, to take no more and to end. It hears of it at its next beat. Asking again
-- changes nothing.
CREATE OR REPLACE FUNCTION {{p}}outbox_worker_drain(p_worker text, p_user text, p_reason text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM 1 FROM {{p}}outbox_worker w WHERE w.worker = p_worker FOR UPDATE;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'no worker of this name is registered; `trilha worker list` names them' USING ERRCODE = 'TL012';
    END IF;
    UPDATE {{p}}outbox_worker w
    SET drain_at = clock_timestamp(), drain_user = p_user, drain_reason = p_reason
    WHERE w.worker = p_worker AND w.drain_at IS NULL;
    INSERT INTO {{p}}outbox_upkeep (action, subject, user_name, reason)
    VALUES ('trilha.outbox-worker.drained', p_worker, p_user, p_reason);
END
$$;

-- A worker has come to its end, and tells what it has done since its last beat.
CREATE OR REPLACE FUNCTION {{p}}outbox_worker_end(p_worker text, p_sent bigint, p_failed bigint, p_dead_letters bigint,
    p_fenced bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE {{p}}outbox_total t
    SET sent = t.sent + p_sent, failed = t.failed + p_failed, dead_letters = t.dead_letters + p_dead_letters,
        fenced = t.fenced + p_fenced
    WHERE t.id = 1 AND p_sent + p_failed + p_dead_letters + p_fenced > 0;
    WITH ended AS (DELETE FROM {{p}}outbox_worker w WHERE w.worker = p_worker RETURNING w.build)
    UPDATE {{p}}outbox_build b
    SET ended_at = clock_timestamp()
    FROM ended e
    WHERE b.build = e.build
        AND NOT EXISTS (SELECT FROM {{p}}outbox_worker w WHERE w.build = e.build AND w.worker <> p_worker)
$$;

-- Records whether each thread of a worker has the quota for itself. Writes the worker's row once.
CREATE OR REPLACE FUNCTION {{p}}outbox_worker_quota_scope(p_worker text, p_per_thread boolean) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE {{p}}outbox_worker w
    SET quota_per_thread = p_per_thread
    WHERE w.worker = p_worker AND w.quota_per_thread IS DISTINCT FROM p_per_thread;
END
$$;

-- Records a worker's calls that have passed their time limit. Writes the worker's row.
CREATE OR REPLACE FUNCTION {{p}}outbox_worker_set_hung(p_worker text, p_calls jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE {{p}}outbox_worker w SET hung_calls = p_calls WHERE w.worker = p_worker
$$;

-- Records whether a worker can read the erasure ledger. Locks its row.
CREATE OR REPLACE FUNCTION {{p}}outbox_worker_set_ledger(p_worker text, p_has_ledger boolean) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE {{p}}outbox_worker w SET has_ledger = p_has_ledger WHERE w.worker = p_worker
$$;

-- Who runs. leases: lanes it holds now. Index: outbox_lane_leased, which has an entry for each lane in flight.
CREATE OR REPLACE FUNCTION {{p}}outbox_workers()
    RETURNS TABLE (worker text, status text, destinations text, threads bigint, leases bigint, started_at timestamptz,
        seen_at timestamptz, expected_by timestamptz, drain_at timestamptz, drain_user text, drain_reason text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT w.worker,
        CASE
            WHEN w.expected_by < clock_timestamp() THEN 'silent'
            WHEN w.drain_at IS NOT NULL THEN 'draining'
            ELSE 'running'
        END,
        w.destinations, w.threads, coalesce(h.leases, 0), w.started_at, w.seen_at, w.expected_by, w.drain_at,
        w.drain_user, w.drain_reason
    FROM {{p}}outbox_worker w
    LEFT JOIN (
        SELECT l.lease_owner, count(*) AS leases
        FROM {{p}}outbox_lane l
        WHERE l.state = 'L' AND l.due_at > clock_timestamp()
        GROUP BY l.lease_owner) h
        ON h.lease_owner = w.worker
    ORDER BY w.started_at, w.worker
$$;
