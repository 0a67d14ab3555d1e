-- A worker says that it is there and what it has done since, and is told whether to drain. One row, and one of outbox_total; those that were silent for a day go when another begins.
CREATE OR REPLACE FUNCTION {{p}}outbox_worker_beat(p_worker text, p_destinations text, p_threads bigint, p_expected_ms bigint, p_sent bigint,
    p_failed bigint, p_dead_letters bigint, p_fenced bigint, p_holds text, p_quota bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    drained boolean;
BEGIN
    UPDATE {{p}}outbox_worker w SET seen_at = clock_timestamp(), expected_by = clock_timestamp() + p_expected_ms * interval '1 ms',
        holds = p_holds::jsonb, tenant_quota = p_quota
    WHERE w.worker = p_worker RETURNING w.drain_at IS NOT NULL INTO drained;
    IF p_sent + p_failed + p_dead_letters + p_fenced > 0 THEN
        UPDATE {{p}}outbox_total t SET sent = t.sent + p_sent, failed = t.failed + p_failed, dead_letters = t.dead_letters + p_dead_letters,
            fenced = t.fenced + p_fenced WHERE t.id = 1;
    END IF;
    IF drained IS NOT NULL THEN RETURN drained; END IF;
    DELETE FROM {{p}}outbox_worker w WHERE w.worker IN (SELECT o.worker FROM {{p}}outbox_worker o
        WHERE o.expected_by < clock_timestamp() - interval '1 day' ORDER BY o.worker FOR UPDATE SKIP LOCKED);
    INSERT INTO {{p}}outbox_worker (worker, destinations, threads, started_at, seen_at, expected_by, holds, tenant_quota)
    VALUES (p_worker, p_destinations, p_threads, clock_timestamp(), clock_timestamp(), clock_timestamp() + p_expected_ms * interval '1 ms', p_holds::jsonb,
        p_quota)
    ON CONFLICT (worker) DO NOTHING;
    RETURN false;
END
$$;
