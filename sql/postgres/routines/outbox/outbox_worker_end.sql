-- A worker has come to its end, and tells what it has done since its last beat.
CREATE OR REPLACE FUNCTION {{p}}outbox_worker_end(p_worker text, p_sent bigint, p_failed bigint, p_dead_letters bigint, p_fenced bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE {{p}}outbox_total t SET sent = t.sent + p_sent, failed = t.failed + p_failed, dead_letters = t.dead_letters + p_dead_letters,
        fenced = t.fenced + p_fenced WHERE t.id = 1 AND p_sent + p_failed + p_dead_letters + p_fenced > 0;
    WITH ended AS (DELETE FROM {{p}}outbox_worker w WHERE w.worker = p_worker RETURNING w.build)
    UPDATE {{p}}outbox_build b
    SET ended_at = clock_timestamp()
    FROM ended e
    WHERE b.build = e.build
        AND NOT EXISTS (SELECT FROM {{p}}outbox_worker w WHERE w.build = e.build AND w.worker <> p_worker)
$$;
