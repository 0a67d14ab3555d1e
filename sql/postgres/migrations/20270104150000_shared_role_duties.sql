-- Releases before 0.8.0 gave the cluster-wide roles their duties without a row. Where they hold them, record that, so
-- that they are roles like any other. In a new installation they hold nothing.
INSERT INTO core.trilha_duty (role_name, duty)
SELECT DISTINCT r.rolname::text, pg_catalog.substr(r.rolname::text, 8)
FROM pg_catalog.pg_class c, pg_catalog.aclexplode(c.relacl) a, pg_catalog.pg_roles r
WHERE c.oid = 'core.trilha_migration'::pg_catalog.regclass
    AND r.oid = a.grantee
    AND r.rolname IN ('trilha_reader', 'trilha_writer', 'trilha_operator')
ON CONFLICT DO NOTHING;
