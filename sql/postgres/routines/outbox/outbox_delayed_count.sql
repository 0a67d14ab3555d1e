-- How many wait (above 100,000: the planner's estimate), how many of them are late by more than p_late_ms or can never be promoted (up to 100,000), the
-- earliest due time, and how late that message is. No locks. Index: outbox_delayed_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_delayed_count(p_late_ms bigint) RETURNS TABLE (waiting bigint, overdue bigint, id_taken bigint, next_due_at timestamptz, late_us bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_sort = off SET jit = off AS $$
    SELECT CASE WHEN w.n < 100000 THEN w.n ELSE greatest(w.n, (SELECT c.reltuples::bigint FROM pg_class c WHERE c.oid = '{{p}}outbox_delayed'::regclass)) END,
        t.n + (SELECT count(*) FROM (SELECT FROM {{p}}outbox_delayed d WHERE NOT d.id_taken AND d.due_at < statement_timestamp() - p_late_ms * interval '1 ms'
            AND d.written_at < statement_timestamp() - p_late_ms * interval '1 ms' ORDER BY d.due_at LIMIT 100000) o),
        t.n, f.due_at, greatest(extract(epoch FROM statement_timestamp() - greatest(f.due_at, f.written_at)) * 1000000, 0)::bigint
    FROM (SELECT count(*) FROM (SELECT FROM {{p}}outbox_delayed LIMIT 100000) a) w (n)
    CROSS JOIN (SELECT count(*) FROM (SELECT FROM {{p}}outbox_delayed d WHERE d.id_taken ORDER BY d.due_at LIMIT 100000) i) t (n)
    LEFT JOIN (SELECT d.due_at, d.written_at FROM {{p}}outbox_delayed d WHERE NOT d.id_taken ORDER BY d.due_at LIMIT 1) f ON true
$$;
