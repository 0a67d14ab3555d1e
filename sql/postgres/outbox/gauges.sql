-- name: duties
-- $1 the schema. What the session's role may call; whether it is superuser; who besides the owner may write tables. The
-- catalog alone.
/* only reads */
SELECT coalesce(bool_or(p.proname = 'outbox_enqueue' AND pg_catalog.has_function_privilege(p.oid, 'EXECUTE')), false),
    coalesce(bool_or(p.proname = 'outbox_claim' AND pg_catalog.has_function_privilege(p.oid, 'EXECUTE')), false),
    coalesce(bool_or(p.proname = 'inbox_accept' AND pg_catalog.has_function_privilege(p.oid, 'EXECUTE')), false),
    coalesce(bool_or(p.proname = 'outbox_workers' AND pg_catalog.has_function_privilege(p.oid, 'EXECUTE')), false),
    coalesce((SELECT r.rolsuper FROM pg_catalog.pg_roles r WHERE r.rolname = current_user), false), (
        SELECT string_agg(
            DISTINCT CASE WHEN a.grantee = 0 THEN 'PUBLIC' ELSE pg_catalog.pg_get_userbyid(a.grantee)::text END, ', ')
        FROM pg_catalog.pg_class c
        CROSS JOIN LATERAL pg_catalog.aclexplode(c.relacl) a
        WHERE c.relnamespace = pg_catalog.to_regnamespace(pg_catalog.quote_ident($1::text))
            AND c.relkind IN ('r', 'p')
            AND (pg_catalog.starts_with(c.relname, 'outbox_') OR pg_catalog.starts_with(c.relname, 'inbox_'))
            AND a.grantee <> c.relowner
            AND a.privilege_type IN ('INSERT', 'UPDATE', 'DELETE', 'TRUNCATE'))
FROM pg_catalog.pg_proc p
WHERE p.pronamespace = pg_catalog.to_regnamespace(pg_catalog.quote_ident($1::text));

-- name: gauges
-- And the oldest transaction that this role may see; of other roles' only with pg_read_all_stats.
/* only reads */
SELECT g.name, g.label, g.value
FROM {{p}}outbox_gauges() g
UNION ALL
SELECT 'transaction_us', NULL,
    coalesce(max(extract(epoch FROM pg_catalog.clock_timestamp() - a.xact_start) * 1000000), 0)::bigint
FROM pg_catalog.pg_stat_activity a
WHERE a.datname = pg_catalog.current_database() AND a.pid <> pg_catalog.pg_backend_pid();
