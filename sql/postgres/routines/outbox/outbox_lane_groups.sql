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
