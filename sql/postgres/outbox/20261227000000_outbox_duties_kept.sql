-- An upgrade from 0.1.0 recognises a duty by the functions that a role may execute. A schema-wide GRANT hides which duties outbox_grant gave,
-- so such a role keeps every duty whose privileges it has. outbox_grant always gave USAGE on the schema, and the view to an operator.
--
-- The three conditions at the end select an outbox that 0.1.0 installed and no later release has touched. In a new outbox, default
-- privileges look the same as that GRANT, and PUBLIC may still execute; but it has not been used.
INSERT INTO {{p}}outbox_duty (role_name, duty)
SELECT pg_get_userbyid(a.grantee), d.duty
FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace, aclexplode(p.proacl) a,
    (VALUES ('producer', 'outbox_enqueue'), ('relay', 'outbox_claim'), ('consumer', 'inbox_accept'), ('operator', 'outbox_operate')) d(duty, function)
WHERE p.oid = '{{p}}outbox_refuse_change()'::regprocedure AND a.grantee NOT IN (0, p.proowner)
    AND (a.grantee = n.nspowner OR EXISTS (SELECT FROM aclexplode(n.nspacl) u WHERE u.grantee = a.grantee AND u.privilege_type = 'USAGE'))
    AND EXISTS (SELECT FROM pg_proc f, aclexplode(f.proacl) x WHERE f.pronamespace = n.oid AND f.proname = d.function AND x.grantee = a.grantee)
    AND (d.duty <> 'operator' OR EXISTS (SELECT FROM pg_class v, aclexplode(v.relacl) x
        WHERE v.oid = '{{p}}producer_outbox'::regclass AND x.grantee = a.grantee AND x.privilege_type = 'SELECT'))
    AND (NOT has_function_privilege('public', p.oid, 'EXECUTE') OR EXISTS (SELECT FROM {{p}}outbox_destination) OR EXISTS (SELECT FROM {{p}}inbox_message))
    AND (SELECT m.applied_at <> CURRENT_TIMESTAMP FROM {{p}}outbox_migration m WHERE m.name = '20261130030200_outbox_grants')
    AND (SELECT r.prosrc LIKE '%apply the remaining Trilha migrations first%' FROM pg_proc r WHERE r.oid = '{{p}}outbox_rights_repair(text, text)'::regprocedure)
ON CONFLICT DO NOTHING;
