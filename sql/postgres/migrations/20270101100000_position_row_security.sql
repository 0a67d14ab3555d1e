-- core.event_position obeys the log's row security. No policy can be applied to an archived event, so a restricted role sees none, unless it manages the
-- archive. The branches have no WHERE of their own, so that the planner can merge their indexes in order.
CREATE OR REPLACE VIEW core.event_position WITH (security_invoker = true) AS
SELECT e.sequence_number, e.event_id, e.tipo, e.criado_em, e.correlacao_id FROM (
    SELECT sequence_number, event_id, tipo, criado_em, correlacao_id, false AS is_archived FROM core.event_log
    UNION ALL
    SELECT sequence_number, event_id, tipo, criado_em, correlacao_id, true FROM core.archived_event) e
WHERE CASE WHEN e.is_archived THEN NOT row_security_active('core.event_log'::regclass) OR has_table_privilege('core.archived_event'::regclass, 'DELETE') ELSE true END;

-- A role that reads only this view, or an application's view of it, would lose its access. Without row security that protects nothing.
DO $$
BEGIN
    IF NOT (SELECT c.relrowsecurity FROM pg_class c WHERE c.oid = 'core.event_log'::regclass) AND (
        EXISTS (SELECT FROM pg_class v JOIN pg_attribute t ON t.attrelid = v.oid, aclexplode(v.relacl || t.attacl) a WHERE v.oid = 'core.event_position'::regclass
            AND a.grantee <> 0 AND NOT (has_table_privilege(a.grantee, 'core.event_log', 'SELECT') AND has_table_privilege(a.grantee, 'core.archived_event', 'SELECT')))
        OR EXISTS (SELECT FROM pg_depend d JOIN pg_rewrite r ON d.classid = 'pg_rewrite'::regclass AND r.oid = d.objid
            WHERE d.refclassid = 'pg_class'::regclass AND d.refobjid = 'core.event_position'::regclass AND r.ev_class <> d.refobjid))
    THEN
        ALTER VIEW core.event_position RESET (security_invoker);
    END IF;
END
$$;
