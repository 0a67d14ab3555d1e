-- The builds without a process. A silent worker counts unless p_steady: after an outage every worker looks silent.
CREATE OR REPLACE FUNCTION {{p}}outbox_builds_gone(p_steady boolean) RETURNS SETOF text LANGUAGE sql STABLE AS $$
    SELECT b.build
    FROM {{p}}outbox_build b
    WHERE (b.starts_until > statement_timestamp()) IS NOT TRUE AND NOT EXISTS (
        SELECT
        FROM {{p}}outbox_worker w
        WHERE w.build = b.build AND (NOT p_steady OR w.expected_by > statement_timestamp()))
$$;
