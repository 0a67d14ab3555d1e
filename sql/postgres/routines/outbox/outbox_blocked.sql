-- Dead, failing and held lanes by destination and cause. Reads every lane.
-- A lane also counts as failing when its failure used no attempt.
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
