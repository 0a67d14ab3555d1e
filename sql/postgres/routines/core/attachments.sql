-- What others have attached to the log's tables, and whether it is an obstacle.

-- What an operation would affect, each with its fix. Reads only catalogs, and takes no lock that blocks.
--   p_operation  remove, restore: moving events to and from the archive. convert: making partitions. drop: dropping an
--                emptied partition. recover: adding events that a restored backup lacks. read: what is wrong with the
--                log as it is.
--   kind         obstacle, column: the operation is refused. warning: it goes on, and the object keeps working. kept:
--                `relation` is not dropped. exposed: a protection of the log does not cover archived events.
--                replication: subscribers will miss events.
-- A migration that adds a trigger to the log or a column to core.archived_event must add it here.
CREATE OR REPLACE FUNCTION core.log_attachments(p_operation text)
    RETURNS TABLE (kind text, relation regclass, finding text)
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan
    SET enable_seqscan = on SET jit = off AS $$
DECLARE
    log CONSTANT oid := 'core.event_log'::regclass;
    archived CONSTANT oid := 'core.archived_event'::regclass;
    parts CONSTANT oid := 'core.archive_part'::regclass;
    keys CONSTANT oid := 'core.event_key'::regclass;
    letters CONSTANT oid := 'core.dead_letter_queue'::regclass;
    tree CONSTANT oid[] := core.log_tables();
    -- The tables that lose rows and that gain rows, and those whose constraints, dependants and policies stop covering
    -- all events.
    deleted CONSTANT oid[] :=
        CASE p_operation WHEN 'remove' THEN tree WHEN 'restore' THEN ARRAY[archived] ELSE '{}' END;
    inserted CONSTANT oid[] := CASE p_operation
        WHEN 'remove' THEN ARRAY[archived]
        WHEN 'restore' THEN tree
        WHEN 'convert' THEN ARRAY[keys]
        ELSE '{}'
    END;
    left_behind CONSTANT oid[] := CASE p_operation WHEN 'convert' THEN ARRAY[log] ELSE deleted END;
    own_triggers CONSTANT name[] := '{refuse_change, take_event_log_turn, keep_event_key, refuse_archived_id}';
    opt_out CONSTANT text := '(current_setting(''trilha.archiving''::text, true) IS DISTINCT FROM ''on''::text)';
    again CONSTANT text := CASE p_operation WHEN 'convert' THEN ', and create it again afterwards' ELSE '' END;
BEGIN
    IF p_operation = 'convert' AND tree <> ARRAY[log] THEN RETURN; END IF;
    IF p_operation = 'recover' THEN
        RETURN QUERY
            SELECT 'warning', o.relation::regclass,
                format('%s on %s applies to each event that is taken back, as to a published one', o.name,
                    o.relation::regclass)
            FROM (
                SELECT t.tgrelid, format('trigger %I', t.tgname)
                FROM pg_trigger t
                JOIN pg_proc f ON f.oid = t.tgfoid
                WHERE t.tgrelid = ANY (tree)
                    AND NOT t.tgisinternal
                    AND t.tgparentid = 0
                    AND t.tgtype & 4 <> 0
                    AND t.tgenabled IN ('A', 'O')
                    AND NOT (f.pronamespace = 'core'::regnamespace AND f.proname = ANY (own_triggers))
                UNION ALL
                SELECT log, format('rule %I', r.rulename)
                FROM pg_rewrite r
                WHERE r.ev_class = log AND r.ev_type = '3' AND r.ev_enabled <> 'D') o (relation, name);
        RETURN;
    END IF;
    IF p_operation = 'restore'
        AND NOT row_security_active(archived)
        AND NOT EXISTS (SELECT FROM core.archived_event) THEN
        RETURN;
    END IF;

    -- Constraints. Trilha replaces the foreign key of its own dead letters. Uniqueness that includes a key of the log
    -- holds by itself.
    RETURN QUERY
        SELECT 'obstacle', c.conrelid::regclass,
            format('foreign key %I of %s %s: run ALTER TABLE %2$s DROP CONSTRAINT %1$I%4$s', c.conname,
                c.conrelid::regclass,
                CASE
                    WHEN p_operation = 'convert' THEN 'would stay with the first partition'
                    WHEN c.confrelid <> ALL (left_behind) THEN 'would not cover archived events'
                    WHEN c.confdeltype = 'c' THEN 'would delete the rows that refer to moved events'
                    WHEN c.confdeltype IN ('n', 'd') THEN 'would change the rows that refer to moved events'
                    ELSE 'forbids moving the events that it refers to'
                END
                    || CASE
                        WHEN c.confrelid = ANY (tree) AND (p_operation = 'convert' OR tree <> ARRAY[log])
                            THEN ' (a foreign key to event_id can refer to core.event_key)'
                        ELSE ''
                    END,
                again)
        FROM pg_constraint c
        WHERE c.contype = 'f'
            AND c.conparentid = 0
            AND (c.confrelid = ANY (left_behind) OR (c.conrelid = ANY (left_behind) AND p_operation <> 'restore'))
            AND NOT ((c.conrelid, c.conname) = (letters, 'dead_letter_queue_event_id_fkey')
                AND NOT EXISTS (
                    SELECT FROM pg_trigger t
                    WHERE t.tgrelid = letters AND t.tgname = 'dead_letter_queue_event'))
        UNION ALL
        SELECT 'obstacle', i.indrelid::regclass,
            format('%s %s: drop it%s',
                coalesce((
                    SELECT format('%s constraint %I of %s', CASE k.contype WHEN 'u' THEN 'unique' ELSE 'exclusion' END,
                        k.conname, k.conrelid::regclass)
                    FROM pg_constraint k
                    WHERE k.conindid = i.indexrelid AND k.contype IN ('u', 'x')),
                    'unique index ' || i.indexrelid::regclass),
                CASE p_operation
                    WHEN 'convert' THEN 'cannot span partitions'
                    ELSE 'would accept a repetition of an archived event'
                END,
                CASE p_operation WHEN 'remove' THEN ', and keep that key in a table of your own' ELSE '' END)
        FROM pg_index i
        WHERE i.indrelid = ANY (left_behind)
            AND (i.indisunique OR i.indisexclusion)
            AND NOT i.indisprimary
            AND CASE p_operation
                WHEN 'convert' THEN i.indexrelid IS DISTINCT FROM to_regclass('core.event_log_event_id_key')
                WHEN 'remove'
                    THEN i.indisexclusion
                        OR NOT EXISTS (
                            SELECT FROM pg_attribute a
                            WHERE a.attrelid = i.indrelid
                                AND a.attname IN ('event_id', 'sequence_number')
                                AND a.attnum = ANY ((i.indkey::int2[])[0:i.indnkeyatts - 1]))
            END
        UNION ALL
        SELECT 'warning', log::regclass,
            format('%s will check the returning events: if it refuses one, drop it and run the restore again', o.name)
        FROM (
            SELECT format('constraint %I', c.conname)
            FROM pg_constraint c
            WHERE c.conrelid = log
                AND c.contype IN ('c', 'f', 'x')
                AND c.conparentid = 0
                AND c.conname NOT IN ('event_log_timestamp_range', 'event_log_bound')
            UNION ALL
            SELECT 'unique index ' || i.indexrelid::regclass
            FROM pg_index i
            WHERE i.indrelid = log
                AND i.indisunique
                AND NOT EXISTS (
                    SELECT FROM pg_attribute a
                    WHERE a.attrelid = log
                        AND a.attname IN ('event_id', 'sequence_number')
                        AND a.attnum = ANY (i.indkey))) o (name)
        WHERE p_operation = 'restore';

    -- Triggers that would fire, and rules. The bits of tgtype: 1 for each row, 4 INSERT, 8 DELETE. A partition's
    -- statement triggers do not fire. The opt-out counts as the whole condition, or as the first or last operand of its
    -- outermost AND: each other operator adds parentheses.
    RETURN QUERY
        WITH firing AS (
            SELECT t.oid, t.tgparentid, t.tgname, t.tgrelid
            FROM pg_trigger t
            JOIN pg_proc f ON f.oid = t.tgfoid
            WHERE t.tgrelid = ANY (deleted || inserted)
                AND NOT t.tgisinternal
                AND t.tgtype & CASE WHEN t.tgrelid = ANY (deleted) THEN 8 ELSE 4 END <> 0
                AND (t.tgtype & 1 = 1 OR t.tgrelid <> ALL (tree) OR t.tgrelid = log)
                AND t.tgenabled IN ('A',
                    CASE current_setting('session_replication_role') WHEN 'replica' THEN 'R' ELSE 'O' END::"char")
                AND NOT (f.pronamespace = 'core'::regnamespace AND f.proname = ANY (own_triggers))
                AND (p_operation = 'convert'
                    OR replace(pg_get_triggerdef(t.oid), opt_out, '#') !~
                        ' FOR EACH (ROW|STATEMENT) WHEN \((#\) EXECUTE FUNCTION |\(# AND |\(.* AND #\)\) EXECUTE '
                        'FUNCTION )')
        )
        SELECT 'obstacle', t.tgrelid::regclass,
            format('trigger %I on %s would fire for events that are only moved: %s', t.tgname, t.tgrelid::regclass,
                CASE p_operation
                    WHEN 'convert' THEN 'drop it' || again
                    ELSE 'drop it, or create it with WHEN (current_setting(''trilha.archiving'', true) IS DISTINCT '
                        'FROM ''on'')'
                END)
        FROM firing t
        WHERE t.tgparentid NOT IN (SELECT p.oid FROM firing p)
        UNION ALL
        SELECT 'obstacle', r.ev_class::regclass,
            format('rule %I on %s %s: run DROP RULE %1$I ON %2$s%4$s', r.rulename, r.ev_class::regclass,
                CASE
                    WHEN p_operation = 'convert' AND r.ev_class = log THEN 'would stay with the first partition'
                    ELSE 'would rewrite the statement that moves events'
                END,
                again)
        FROM pg_rewrite r
        WHERE r.ev_class IN (log, archived, keys)
            AND ((p_operation = 'convert' AND r.ev_class = log)
                OR (r.ev_enabled <> 'D'
                    AND r.ev_class = ANY (CASE r.ev_type WHEN '4' THEN deleted WHEN '3' THEN inserted END)));

    -- Row security. Files have no policies. A restore needs only a role that no policy binds, so that it can repair a
    -- log that has them.
    RETURN QUERY
        SELECT CASE p_operation WHEN 'read' THEN 'exposed' ELSE 'obstacle' END, c.oid::regclass,
            format(CASE p_operation
                WHEN 'read'
                    THEN '%s has row level security, which the archive cannot enforce: run `trilha archive restore '
                        '--all --yes`, or disable it'
                WHEN 'remove'
                    THEN '%s has row level security, which the archive cannot enforce: keep this log unarchived, or '
                        'run ALTER TABLE %1$s DISABLE ROW LEVEL SECURITY'
                WHEN 'restore'
                    THEN 'row level security of %s binds this role: use a role with BYPASSRLS, or run ALTER TABLE %1$s '
                        'NO FORCE ROW LEVEL SECURITY for the restore'
                ELSE '%s has row level security: disable it, and enable it again afterwards'
            END,
                c.oid::regclass)
        FROM pg_class c
        WHERE c.oid IN (log, archived, parts, keys)
            AND c.relrowsecurity
            AND CASE p_operation
                WHEN 'convert' THEN c.oid = log OR row_security_active(c.oid)
                WHEN 'restore' THEN row_security_active(c.oid)
                WHEN 'remove' THEN c.oid <> keys
                WHEN 'read'
                    THEN c.oid <> keys AND (row_security_active(parts) OR EXISTS (SELECT FROM core.archive_part))
            END
        UNION ALL
        SELECT 'obstacle', l.objoid::regclass,
            format('the security label of %s would not cover all events: remove it%s',
                pg_describe_object(l.classoid, l.objoid, l.objsubid), again)
        FROM pg_seclabel l
        WHERE l.classoid = 'pg_class'::regclass AND l.objoid = log AND l.objoid = ANY (left_behind);

    -- What reads these tables or has their row type. A plain view moves to the partitioned table.
    RETURN QUERY
        SELECT DISTINCT CASE
            WHEN p_operation = 'convert' OR d.classid = 'pg_policy'::regclass THEN 'obstacle'
            ELSE 'warning'
        END,
            c.oid::regclass,
            format(CASE
                WHEN p_operation = 'convert' THEN '%s depends on %s: drop it, and create it again afterwards'
                WHEN d.classid = 'pg_policy'::regclass
                    THEN '%s reads %s, and would decide without the archived events: let it read a table of your own'
                ELSE '%s reads %s, and so will not see archived events: core.event_position has the id, type and time '
                    'of all events'
            END,
                CASE r.rulename
                    WHEN '_RETURN' THEN pg_describe_object('pg_class'::regclass, r.ev_class, 0)
                    ELSE pg_describe_object(d.classid, d.objid, 0)
                END,
                c.oid::regclass)
        FROM pg_class c
        JOIN pg_depend d
            ON (d.refclassid, d.refobjid) IN (('pg_class'::regclass, c.oid), ('pg_type'::regclass, c.reltype))
        LEFT JOIN pg_rewrite r ON d.classid = 'pg_rewrite'::regclass AND r.oid = d.objid
        LEFT JOIN pg_class v ON v.oid = r.ev_class
        LEFT JOIN pg_policy y ON d.classid = 'pg_policy'::regclass AND y.oid = d.objid
        WHERE c.oid = ANY (tree)
            AND (c.oid = log OR (p_operation = 'remove' AND y.oid IS NOT NULL))
            AND v.oid IS DISTINCT FROM log
            AND CASE p_operation
                WHEN 'convert'
                    THEN CASE
                        WHEN d.classid = 'pg_rewrite'::regclass
                            THEN (v.relkind, r.rulename, d.refobjid) <> ('v', '_RETURN', log)
                        WHEN d.classid IN ('pg_class'::regclass, 'pg_type'::regclass)
                            THEN d.deptype = 'n'
                                AND NOT EXISTS (
                                    SELECT FROM pg_inherits i WHERE i.inhrelid = d.objid AND i.inhparent = log)
                        ELSE d.classid IN ('pg_proc'::regclass, 'pg_policy'::regclass)
                    END
                WHEN 'remove'
                    THEN d.refobjid = c.oid
                        AND d.classid IN ('pg_rewrite'::regclass, 'pg_proc'::regclass, 'pg_policy'::regclass)
                        AND v.oid IS DISTINCT FROM 'core.event_position'::regclass
                        AND y.polrelid IS DISTINCT FROM c.oid
            END
        UNION ALL
        SELECT 'obstacle', i.inhrelid::regclass,
            format('%s inherits from %s, which would not last: run ALTER TABLE %1$s NO INHERIT %2$s',
                i.inhrelid::regclass, i.inhparent::regclass)
        FROM pg_inherits i
        WHERE (i.inhparent = ANY (left_behind) AND i.inhrelid <> ALL (tree))
            OR (p_operation = 'convert' AND i.inhrelid = log);

    -- Columns. A generated column is computed again, and a restored row gets the default of a column that was added
    -- meanwhile.
    RETURN QUERY
        SELECT CASE p_operation WHEN 'remove' THEN 'column' ELSE 'obstacle' END, a.attrelid::regclass,
            format(CASE
                WHEN p_operation = 'convert'
                    THEN 'the identity column %I of %s would start again from its first value: give it a default from '
                        'a sequence instead'
                WHEN a.attrelid = ANY (deleted)
                    THEN 'the values of the column %I of %s would be lost: move it to a table of your own'
                ELSE 'the column %I of %s would get no value: give it a default, or drop its NOT NULL'
            END,
                a.attname, a.attrelid::regclass)
        FROM pg_attribute a
        WHERE a.attrelid IN (log, archived)
            AND a.attnum > 0
            AND NOT a.attisdropped
            AND a.attgenerated = ''
            AND CASE
                WHEN p_operation = 'convert' THEN a.attrelid = log AND a.attidentity <> ''
                WHEN a.attname = 'aggregate_hash' AND a.attrelid = archived THEN false
                WHEN EXISTS (
                    SELECT FROM pg_attribute k
                    WHERE k.attrelid = 'core.event_row'::regclass AND k.attname = a.attname)
                    THEN false
                ELSE a.attrelid = ANY (deleted)
                    OR (a.attrelid = ANY (inserted) AND a.attnotnull AND NOT a.atthasdef AND a.attidentity = '')
            END;

    -- Replication. A subscriber that gets every change of the log and of the archive's tables stays a copy of this
    -- database.
    RETURN QUERY
        SELECT CASE WHEN m.mirrors THEN 'warning' ELSE 'obstacle' END, log::regclass,
            format(CASE
                WHEN m.mirrors
                    THEN 'publication %I will remove archived events from its subscribers too: give them access to the '
                        'archive''s files'
                WHEN p_operation = 'remove'
                    THEN 'publication %I would delete the archived events from its subscribers: publish the log WITH '
                        '(publish = ''insert''), '
                        'or publish all rows and changes of core.event_log, core.archived_event and core.archive_part'
                ELSE 'publication %I would send the restored events again: let it publish the log only as FOR TABLE '
                    'core.event_log, %swith the row filter WHERE (sequence_number > %s)'
            END,
                p.pubname,
                CASE
                    WHEN tree <> ARRAY[log] AND NOT p.pubviaroot THEN 'with publish_via_partition_root = true and '
                END,
                b.boundary)
        FROM (
            SELECT coalesce(max(a.last_sequence), 0)
            FROM core.archive_part a
            WHERE a.state <> 'planned') b (boundary),
            pg_publication p,
            LATERAL (
                SELECT p.pubinsert AND p.pubupdate AND p.pubdelete AND count(*) = 3
                FROM unnest(ARRAY[log, archived, parts]) t, core.log_publications(t) s
                WHERE s.publication = p.oid
                    AND s.whole
                    AND (SELECT c.relreplident FROM pg_class c WHERE c.oid = t) <> 'n') m (mirrors)
        WHERE CASE p_operation WHEN 'remove' THEN p.pubdelete WHEN 'restore' THEN p.pubinsert AND NOT m.mirrors END
            AND EXISTS (
                SELECT FROM unnest(tree) t, core.log_publications(t) s
                WHERE s.publication = p.oid
                    AND (p_operation = 'remove'
                        OR (substring(s.filter FROM
                            '^\(sequence_number > ''?([0-9]+)(?:''::bigint)?\)$')::numeric >= b.boundary) IS NOT TRUE))
        UNION ALL
        SELECT CASE p_operation WHEN 'read' THEN 'replication' ELSE 'obstacle' END, log::regclass,
            format('subscribers would receive the partitions under their own names: run ALTER PUBLICATION %I SET '
                '(publish_via_partition_root = true)',
                p.pubname)
        FROM core.log_publications(log) s
        JOIN pg_publication p ON p.oid = s.publication
        WHERE NOT p.pubviaroot AND (p_operation = 'convert' OR (p_operation = 'read' AND tree <> ARRAY[log]))
        UNION ALL
        SELECT DISTINCT 'obstacle', log::regclass,
            format('the log receives the subscription %I: run the command on the publisher, or after DROP '
                'SUBSCRIPTION %1$I',
                s.subname)
        FROM pg_subscription_rel r
        JOIN pg_subscription s ON s.oid = r.srsubid
        WHERE CASE
            WHEN p_operation = 'convert' THEN r.srrelid = log
            WHEN p_operation IN ('remove', 'restore') THEN r.srrelid IN (archived, parts)
        END;

    -- What DROP TABLE would refuse, or would drop with a partition. An inherited foreign key cannot be dropped alone:
    -- its parent is named instead.
    IF p_operation IN ('drop', 'remove') AND tree <> ARRAY[log] THEN
        RETURN QUERY
            SELECT DISTINCT 'kept', c.oid::regclass,
                format('%s is attached to the partition %s, which therefore stays when archiving has emptied it: '
                    '%s, and maintenance drops the partition',
                    CASE r.rulename
                        WHEN '_RETURN' THEN pg_describe_object('pg_class'::regclass, r.ev_class, 0)
                        ELSE pg_describe_object(d.classid,
                            coalesce((
                                WITH RECURSIVE up (oid, parent) AS (
                                    SELECT k.oid, k.conparentid
                                    UNION ALL
                                    SELECT p.oid, p.conparentid
                                    FROM pg_constraint p
                                    JOIN up ON p.oid = up.parent
                                )
                                SELECT up.oid
                                FROM up
                                WHERE up.parent = 0),
                                d.objid),
                            0)
                    END,
                    c.oid::regclass, CASE WHEN s.seqrelid IS NULL THEN 'drop it' ELSE 'make it OWNED BY NONE' END)
            FROM pg_class c
            JOIN pg_type y ON y.oid = c.reltype
            CROSS JOIN LATERAL (
                VALUES ('pg_class'::regclass, c.oid), ('pg_type', y.oid), ('pg_type', y.typarray)) o (class, oid)
            JOIN pg_depend d ON d.refclassid = o.class AND d.refobjid = o.oid
            LEFT JOIN pg_rewrite r ON d.classid = 'pg_rewrite'::regclass AND r.oid = d.objid
            LEFT JOIN pg_constraint k ON d.classid = 'pg_constraint'::regclass AND k.oid = d.objid
            LEFT JOIN pg_sequence s ON d.classid = 'pg_class'::regclass AND s.seqrelid = d.objid
            WHERE c.oid = ANY (tree)
                AND c.oid <> log
                AND CASE d.classid
                    WHEN 'pg_trigger'::regclass
                        THEN EXISTS (
                            SELECT FROM pg_trigger t
                            JOIN pg_proc f ON f.oid = t.tgfoid
                            WHERE t.oid = d.objid
                                AND t.tgparentid = 0
                                AND NOT t.tgisinternal
                                AND NOT (f.pronamespace = 'core'::regnamespace AND f.proname = ANY (own_triggers)))
                    WHEN 'pg_constraint'::regclass
                        THEN k.confrelid = c.oid AND (k.conparentid = 0 OR p_operation = 'drop')
                    WHEN 'pg_attrdef'::regclass THEN false
                    ELSE d.deptype = 'n'
                        OR s.seqrelid IS NOT NULL
                        OR d.classid IN ('pg_rewrite'::regclass, 'pg_policy'::regclass, 'pg_publication_rel'::regclass)
                END
            UNION ALL
            SELECT 'kept', c.oid::regclass,
                format('the partition %s has row level security, and therefore stays when archiving has emptied it: '
                    'disable it, and maintenance drops the partition',
                    c.oid::regclass)
            FROM pg_class c
            WHERE c.oid = ANY (tree) AND c.oid <> log AND row_security_active(c.oid)
            -- Most event triggers only watch, so one is named only while an emptied partition is there.
            UNION ALL
            SELECT 'kept', e.name,
                format('the emptied partition %s is still there: if the event trigger %I refuses DROP TABLE, exempt '
                    'that table',
                    e.name, g.evtname)
            FROM pg_event_trigger g, LATERAL (SELECT core.log_emptied_partition()) e (name)
            WHERE p_operation = 'remove'
                AND g.evtenabled IN ('A', 'O')
                AND g.evtevent IN ('ddl_command_start', 'ddl_command_end', 'sql_drop')
                AND (g.evttags IS NULL OR 'DROP TABLE' = ANY (g.evttags))
                AND e.name IS NOT NULL;
    END IF;

    -- What a partitioned table cannot have, and what the conversion must be allowed to change.
    IF p_operation = 'convert' THEN
        RETURN QUERY
            SELECT 'obstacle', log::regclass, o.finding
            FROM pg_class l,
                LATERAL (
                    SELECT format('a partitioned table cannot have the row trigger %I, which uses a transition table: '
                        'make it a statement trigger',
                        t.tgname)
                    FROM pg_trigger t
                    WHERE t.tgrelid = log AND t.tgtype & 1 = 1 AND coalesce(t.tgoldtable, t.tgnewtable) IS NOT NULL
                    UNION
                    SELECT format(
                        'the check constraint %I would stay with the first partition: create it without NO INHERIT',
                        c.conname)
                    FROM pg_constraint c
                    WHERE c.conrelid = log AND c.contype = 'c' AND c.connoinherit
                    UNION
                    SELECT format('%s belongs to %s: run the command as a role that is a member of that role too',
                        w.name, w.owner::regrole)
                    FROM (
                        SELECT v.oid::regclass::text, v.relowner
                        FROM pg_depend d
                        JOIN pg_rewrite r ON r.oid = d.objid
                        JOIN pg_class v ON v.oid = r.ev_class
                        WHERE d.classid = 'pg_rewrite'::regclass
                            AND d.refclassid = 'pg_class'::regclass
                            AND d.refobjid = log
                            AND v.relkind = 'v'
                        UNION
                        SELECT c.oid::regclass::text, c.relowner
                        FROM pg_class c
                        WHERE c.oid IN (log, letters)
                        UNION
                        SELECT 'publication ' || p.pubname, p.pubowner
                        FROM pg_publication p
                        JOIN pg_publication_rel r ON r.prpubid = p.oid
                        WHERE r.prrelid = log) w (name, owner)
                    WHERE NOT pg_has_role(w.owner, 'USAGE')
                    UNION
                    SELECT format('maintenance runs as %s, which does not own core.event_log: run ALTER TABLE '
                        'core.event_log OWNER TO %1$s',
                        c.relowner::regrole)
                    FROM pg_class c
                    WHERE c.oid = 'core.event_log_partition'::regclass
                        AND NOT pg_has_role(c.relowner, l.relowner, 'USAGE')
                    UNION
                    SELECT format('the name %s is needed for a partition: rename that table', c.oid::regclass)
                    FROM pg_class c
                    WHERE c.relnamespace = l.relnamespace AND c.relname ~ '^event_log_[0-9]+$') o (finding)
            WHERE l.oid = log;
    END IF;
END
$$;

-- The oldest partition that archiving has emptied; NULL: none. Index: the primary keys.
CREATE OR REPLACE FUNCTION core.log_emptied_partition() RETURNS regclass
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT core.partition_table(p.id)
    FROM core.event_log_partition p
    WHERE core.partition_table(p.id) IS NOT NULL
        AND p.end_sequence <= (SELECT min(e.sequence_number) FROM core.event_log e)
        AND EXISTS (SELECT FROM core.archive_part)
    ORDER BY p.id
    LIMIT 1
$$;

-- The publications that send the rows of a table. `filter` is the row filter, and `whole` says that all rows and
-- columns are sent.
CREATE OR REPLACE FUNCTION core.log_publications(p_table oid)
    RETURNS TABLE (publication oid, filter text, whole boolean)
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT p.oid, pg_get_expr(r.prqual, r.prrelid), r.prqual IS NULL AND r.prattrs IS NULL
    FROM pg_publication p
    LEFT JOIN pg_publication_rel r ON r.prpubid = p.oid AND r.prrelid = p_table
    WHERE p.puballtables
        OR r.oid IS NOT NULL
        OR EXISTS (
            SELECT FROM pg_publication_namespace n
            JOIN pg_class c ON c.relnamespace = n.pnnspid
            WHERE n.pnpubid = p.oid AND c.oid = p_table)
$$;

-- The log's table and its partitions. Unlike pg_partition_tree() it takes no lock.
CREATE OR REPLACE FUNCTION core.log_tables() RETURNS oid[]
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    WITH RECURSIVE tree (oid) AS (
        SELECT 'core.event_log'::regclass::oid
        UNION
        SELECT c.oid
        FROM tree t
        JOIN pg_inherits i ON i.inhparent = t.oid
        JOIN pg_class c ON c.oid = i.inhrelid AND c.relispartition
    )
    SELECT array_agg(t.oid)
    FROM tree t
$$;

-- Raises the first obstacle. The caller's locks must keep others from attaching something until it commits.
CREATE OR REPLACE FUNCTION core.refuse_obstacles(p_operation text) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    obstacle CONSTANT text := (
        SELECT min(a.finding)
        FROM core.log_attachments(p_operation) a
        WHERE a.kind IN ('obstacle', 'column'));
BEGIN
    IF obstacle IS NOT NULL THEN
        RAISE EXCEPTION '%', obstacle USING ERRCODE = CASE p_operation WHEN 'convert' THEN 'TL040' ELSE 'TL064' END;
    END IF;
END
$$;
