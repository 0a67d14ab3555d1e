-- The statements that give a new core.event_log what the present one has. They are read before the rename, and so name the new table.
-- Stage 7 moves a statistics object that only the archiver of release 0.7.0 creates (replaced in: 0.8.0). That archiver fails if it stays on the first partition.
CREATE OR REPLACE FUNCTION core.partition_parent_statements() RETURNS text[] LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    WITH log AS (SELECT c.* FROM pg_class c WHERE c.oid = 'core.event_log'::regclass)
    SELECT array_agg(s.statement ORDER BY s.stage) FROM log l, LATERAL (
        SELECT 1, format('ALTER TABLE core.event_log ADD CONSTRAINT %I %s', c.conname, pg_get_constraintdef(c.oid))
        FROM pg_constraint c WHERE c.conrelid = l.oid AND c.contype IN ('p', 'c') AND c.conname <> 'event_log_bound' AND (c.contype = 'p' OR NOT c.connoinherit)
        UNION ALL SELECT 2, pg_get_indexdef(i.indexrelid) FROM pg_index i WHERE i.indrelid = l.oid AND i.indisvalid AND NOT i.indisunique
        UNION ALL SELECT 3, format('%s; ALTER TABLE core.event_log %s TRIGGER %I', pg_get_triggerdef(t.oid),
            CASE t.tgenabled WHEN 'A' THEN 'ENABLE ALWAYS' WHEN 'R' THEN 'ENABLE REPLICA' WHEN 'D' THEN 'DISABLE' ELSE 'ENABLE' END, t.tgname)
        FROM pg_trigger t WHERE t.tgrelid = l.oid AND NOT t.tgisinternal
        UNION ALL SELECT 4, format('GRANT %s %s ON core.event_log TO %s %s', a.privilege_type, g.columns,
            CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END, CASE WHEN a.is_grantable THEN 'WITH GRANT OPTION' END)
        FROM (SELECT '', l.relacl UNION ALL SELECT format('(%I)', t.attname), t.attacl FROM pg_attribute t WHERE t.attrelid = l.oid AND NOT t.attisdropped)
            g (columns, acl), aclexplode(g.acl) a WHERE a.grantee <> l.relowner
        UNION ALL SELECT 5, format('CREATE OR REPLACE VIEW %s %s AS %s', v.oid::regclass, 'WITH (' || array_to_string(v.reloptions, ', ') || ')', pg_get_viewdef(v.oid))
        FROM core.partition_views() v
        UNION ALL SELECT 5, 'ALTER TABLE core.event_log REPLICA IDENTITY FULL' WHERE l.relreplident = 'f'
        UNION ALL SELECT 6, format('ALTER PUBLICATION %I DROP TABLE core.event_log_0; ALTER PUBLICATION %1$I ADD TABLE core.event_log %s %s', p.pubname,
            (SELECT '(' || string_agg(quote_ident(t.attname), ', ') || ')' FROM pg_attribute t WHERE t.attrelid = l.oid AND t.attnum = ANY (r.prattrs)),
            'WHERE (' || pg_get_expr(r.prqual, l.oid) || ')')
        FROM pg_publication_rel r JOIN pg_publication p ON p.oid = r.prpubid WHERE r.prrelid = l.oid
        UNION ALL SELECT 7, format('DROP STATISTICS core.%I; %s; ALTER STATISTICS core.%1$I SET STATISTICS 0', x.stxname, pg_get_statisticsobjdef(x.oid))
        FROM pg_statistic_ext x WHERE x.stxrelid = l.oid AND x.stxname = 'event_log_older_readers'
        UNION ALL SELECT 8, format('COMMENT ON TABLE core.event_log IS %L', obj_description(l.oid, 'pg_class'))) s (stage, statement)
$$;
