-- core.event_position obeys the log's row security. It must not hide archived events: consumers and replays find them here, and would skip them.
-- The view stays as it is where somebody would lose access: a role that reads only the view, an application's view of it, or the readers of a
-- core.archived_event that has row security. The rights step then reports it.
DO $$
BEGIN
    IF NOT (EXISTS (SELECT FROM pg_class v JOIN pg_attribute t ON t.attrelid = v.oid, aclexplode(v.relacl || t.attacl) a WHERE v.oid = 'core.event_position'::regclass
            AND a.grantee <> 0 AND NOT (has_table_privilege(a.grantee, 'core.event_log', 'SELECT') AND has_table_privilege(a.grantee, 'core.archived_event', 'SELECT')))
        OR EXISTS (SELECT FROM pg_depend d JOIN pg_rewrite r ON d.classid = 'pg_rewrite'::regclass AND r.oid = d.objid
            WHERE d.refclassid = 'pg_class'::regclass AND d.refobjid = 'core.event_position'::regclass AND r.ev_class <> d.refobjid)
        OR (SELECT c.relrowsecurity AND pg_relation_size(c.oid) > 0 FROM pg_class c WHERE c.oid = 'core.archived_event'::regclass))
    THEN
        ALTER VIEW core.event_position SET (security_invoker = true);
    END IF;
END
$$;
