-- What deleting keys would affect besides Trilha's own tables, each with its fix. Reads only catalogs.
CREATE OR REPLACE FUNCTION core.archive_expiry_obstacles() RETURNS SETOF text LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET jit = off AS $$
    WITH keys (name) AS (VALUES ('core.archived_event'::regclass), ('core.event_key'::regclass))
    SELECT format('foreign key %I of %s refers to %s: drop it', c.conname, c.conrelid::regclass, k.name)
    FROM keys k JOIN pg_constraint c ON c.confrelid = k.name WHERE c.conrelid <> 'core.dead_letter_queue'::regclass AND c.conparentid = 0
    UNION ALL SELECT format('trigger %I on %s would fire: drop it', t.tgname, k.name)
    FROM keys k JOIN pg_trigger t ON t.tgrelid = k.name WHERE NOT t.tgisinternal AND t.tgtype & 8 <> 0 AND t.tgenabled <> 'D' AND t.tgfoid <> 'core.refuse_change'::regproc
    UNION ALL SELECT format('rule %I on %s would rewrite the deletion: drop it', r.rulename, k.name)
    FROM keys k JOIN pg_rewrite r ON r.ev_class = k.name WHERE r.ev_type = '4' AND r.ev_enabled <> 'D'
    UNION ALL SELECT format('%s inherits from %s and would lose rows: run ALTER TABLE %1$s NO INHERIT %2$s', i.inhrelid::regclass, k.name)
    FROM keys k JOIN pg_inherits i ON i.inhparent = k.name
    UNION ALL SELECT format('publication %I would delete rows of %s from its subscribers: add core.archive_part to it', p.pubname, k.name)
    FROM keys k CROSS JOIN LATERAL core.log_publications(k.name) s JOIN pg_publication p ON p.oid = s.publication
    WHERE p.pubdelete AND NOT (p.pubupdate AND EXISTS (SELECT FROM core.log_publications('core.archive_part'::regclass) o WHERE o.publication = p.oid AND o.whole))
$$;
