-- Converts core.event_log to a partitioned table while it is in use. The old table becomes the first partition, and no row of it moves.
-- Each step is one transaction, and the next step follows from the catalogs, so the conversion continues after any interruption.

-- One row during a conversion: the ids up to copied_to are in core.event_key, and the trigger writes those after copy_until.
CREATE TABLE core.event_log_conversion (
    copy_until BIGINT NOT NULL,
    copied_to  BIGINT NOT NULL,
    copied     BIGINT NOT NULL DEFAULT 0,
    CONSTRAINT event_log_conversion_pkey PRIMARY KEY (copy_until)
);

-- The views that read the log's table itself.
CREATE FUNCTION core.partition_views() RETURNS SETOF pg_class LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT v.* FROM pg_class v WHERE v.relkind = 'v' AND v.oid IN (SELECT r.ev_class FROM pg_depend d JOIN pg_rewrite r ON r.oid = d.objid
        WHERE d.classid = 'pg_rewrite'::regclass AND d.refclassid = 'pg_class'::regclass AND d.refobjid = 'core.event_log'::regclass) ORDER BY v.oid
$$;

-- What prevents the conversion, each with its fix. Such an object would stay with the first partition and miss all later events.
CREATE FUNCTION core.partition_obstacles() RETURNS SETOF text LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    WITH log AS (SELECT c.* FROM pg_class c WHERE c.oid = 'core.event_log'::regclass AND c.relkind = 'r')
    SELECT format('%s depends on core.event_log: drop it, and create it again afterwards%s', pg_describe_object(d.classid, d.objid, 0),
        CASE d.classid WHEN 'pg_constraint'::regclass THEN ' (a foreign key to event_id must then refer to core.event_key)' END)
    FROM log l JOIN pg_depend d ON (d.refclassid, d.refobjid) IN (('pg_class'::regclass, l.oid), ('pg_type'::regclass, l.reltype))
    WHERE CASE d.classid
        WHEN 'pg_constraint'::regclass THEN EXISTS (SELECT FROM pg_constraint c WHERE c.oid = d.objid AND c.contype IN ('f', 'u', 'x')
            AND (c.conrelid, c.conname) <> ('core.dead_letter_queue'::regclass, 'dead_letter_queue_event_id_fkey'))
        WHEN 'pg_rewrite'::regclass THEN NOT EXISTS (SELECT FROM pg_rewrite r JOIN pg_class v ON v.oid = r.ev_class
            WHERE r.oid = d.objid AND v.relkind = 'v' AND r.rulename = '_RETURN' AND d.refobjid = l.oid)
        WHEN 'pg_class'::regclass THEN d.deptype = 'n'
        WHEN 'pg_type'::regclass THEN d.deptype = 'n'
        ELSE d.classid IN ('pg_proc'::regclass, 'pg_policy'::regclass) END
    UNION SELECT format('a partitioned table cannot have the unique index %s: drop it', i.indexrelid::regclass)
    FROM log l JOIN pg_index i ON i.indrelid = l.oid
    WHERE i.indisunique AND NOT i.indisprimary AND i.indexrelid <> 'core.event_log_event_id_key'::regclass
    UNION SELECT 'core.event_log has row level security: disable it, and enable it again afterwards' FROM log l WHERE l.relrowsecurity
    UNION SELECT 'core.event_log receives a subscription: convert it after the subscription has ended' FROM log l JOIN pg_subscription_rel s ON s.srrelid = l.oid
    UNION SELECT format('subscribers would receive the partitions under their own names: run ALTER PUBLICATION %I SET (publish_via_partition_root = true)', p.pubname)
    FROM log l, pg_publication p JOIN pg_publication_tables t USING (pubname) WHERE (t.schemaname, t.tablename) = ('core', 'event_log') AND NOT p.pubviaroot
    UNION SELECT format('%s belongs to %s: run the command as a role that is a member of that role too', o.name, o.owner::regrole)
    FROM log l, LATERAL (SELECT v.oid::regclass::text, v.relowner FROM core.partition_views() v
        UNION SELECT c.oid::regclass::text, c.relowner FROM pg_class c WHERE c.oid IN (l.oid, 'core.dead_letter_queue'::regclass)
        UNION SELECT 'publication ' || p.pubname, p.pubowner FROM pg_publication p JOIN pg_publication_rel r ON r.prpubid = p.oid WHERE r.prrelid = l.oid) o (name, owner)
    WHERE NOT pg_has_role(o.owner, 'USAGE')
    UNION SELECT format('maintenance runs as %s, which does not own core.event_log: run ALTER TABLE core.event_log OWNER TO %1$s', c.relowner::regrole)
    FROM log l, pg_class c WHERE c.oid = 'core.event_log_partition'::regclass AND NOT pg_has_role(c.relowner, l.relowner, 'USAGE')
    UNION SELECT format('the name %s is needed for a partition: rename that table', c.oid::regclass)
    FROM log l JOIN pg_class c ON c.relnamespace = l.relnamespace AND c.relname ~ '^event_log_[0-9]+$'
    ORDER BY 1
$$;

-- The append procedures take the append lock and then the log's; a plain INSERT takes them the other way round. With an exclusive lock waiting
-- between them, the three would block each other on nearly every attempt. So until the swap, the procedures lock the log first too.
CREATE FUNCTION core.partition_order_locks() RETURNS boolean LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    turn CONSTANT text := 'LOCK TABLE core.event_log_turn';
    log CONSTANT text := 'PERFORM FROM ONLY core.event_log WHERE false; ';
    definition text;
BEGIN
    FOR definition IN SELECT pg_get_functiondef(p.oid) FROM pg_proc p WHERE p.pronamespace = 'core'::regnamespace AND strpos(p.prosrc, log) = 0
        AND p.proname IN ('event_append', 'event_append_one', 'event_append_sealed', 'event_append_one_sealed') AND strpos(p.prosrc, turn) > 0
    LOOP
        EXECUTE replace(definition, turn, log || turn);
    END LOOP;
    RETURN FOUND;
END
$$;

-- The statements that give a new core.event_log what the present one has. They are read before the rename, and so name the new table.
CREATE FUNCTION core.partition_parent_statements() RETURNS text[] LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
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
        UNION ALL SELECT 6, format('ALTER PUBLICATION %I DROP TABLE core.event_log_0; ALTER PUBLICATION %1$I ADD TABLE core.event_log %s %s', p.pubname,
            (SELECT '(' || string_agg(quote_ident(t.attname), ', ') || ')' FROM pg_attribute t WHERE t.attrelid = l.oid AND t.attnum = ANY (r.prattrs)),
            'WHERE (' || pg_get_expr(r.prqual, l.oid) || ')')
        FROM pg_publication_rel r JOIN pg_publication p ON p.oid = r.prpubid WHERE r.prrelid = l.oid
        UNION ALL SELECT 7, format('DROP STATISTICS core.%I; %s; ALTER STATISTICS core.%1$I SET STATISTICS 0', x.stxname, pg_get_statisticsobjdef(x.oid))
        FROM pg_statistic_ext x WHERE x.stxrelid = l.oid AND x.stxname = 'event_log_older_readers'
        UNION ALL SELECT 8, format('COMMENT ON TABLE core.event_log IS %L', obj_description(l.oid, 'pg_class'))) s (stage, statement)
$$;

-- Changes only the catalogs: the validated bound saves ATTACH its scan, and each index of the parent has its equal in the old table.
CREATE FUNCTION core.partition_swap() RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    owner CONSTANT regrole := (SELECT c.relowner FROM pg_class c WHERE c.oid = 'core.event_log'::regclass);
    statements text[];
    one text;
BEGIN
    PERFORM core.partition_adapt_routines();
    LOCK TABLE core.event_log, core.dead_letter_queue IN SHARE UPDATE EXCLUSIVE MODE;
    PERFORM set_config('lock_timeout', '100ms', true);
    -- Readers lock a view before its tables. LOCK TABLE would take the tables too.
    FOR one IN SELECT format('ALTER VIEW %s OWNER TO %s', v.oid::regclass, v.relowner::regrole) FROM core.partition_views() v LOOP EXECUTE one; END LOOP;
    LOCK TABLE core.dead_letter_queue, core.event_log IN ACCESS EXCLUSIVE MODE;

    ALTER TABLE core.dead_letter_queue DROP CONSTRAINT IF EXISTS dead_letter_queue_event_id_fkey;
    DROP TRIGGER IF EXISTS dead_letter_queue_event ON core.dead_letter_queue;
    ALTER TABLE core.dead_letter_queue RENAME CONSTRAINT dead_letter_queue_key_fkey TO dead_letter_queue_event_id_fkey;

    statements := core.partition_parent_statements();
    ALTER TABLE core.event_log RENAME TO event_log_0;
    -- The unique index keeps its name, which a repeated id reports. The partition keeps the two statement triggers that guard direct access.
    FOR one IN SELECT format('ALTER INDEX %s RENAME TO %I', c.oid::regclass, 'event_log_0_' || regexp_replace(c.relname, '^event_log_', ''))
        FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid WHERE i.indrelid = 'core.event_log_0'::regclass AND c.relname <> 'event_log_event_id_key'
        UNION ALL SELECT format('DROP TRIGGER %I ON core.event_log_0', t.tgname) FROM pg_trigger t
        WHERE t.tgrelid = 'core.event_log_0'::regclass AND NOT t.tgisinternal AND t.tgname NOT IN ('event_log_turn', 'event_log_append_only')
    LOOP
        EXECUTE one;
    END LOOP;
    CREATE TABLE core.event_log (LIKE core.event_log_0 INCLUDING ALL EXCLUDING INDEXES EXCLUDING CONSTRAINTS EXCLUDING STATISTICS) PARTITION BY RANGE (sequence_number);
    PERFORM core.partition_reset_rights('core.event_log'::text::regclass, owner);
    FOREACH one IN ARRAY statements LOOP EXECUTE one; END LOOP;
    ALTER SEQUENCE core.event_log_sequence_number_seq OWNED BY core.event_log.sequence_number;
    EXECUTE format('ALTER TABLE core.event_log ATTACH PARTITION core.event_log_0 FOR VALUES FROM (MINVALUE) TO (%s)',
        (SELECT p.end_sequence FROM core.event_log_partition p));
    ALTER TABLE core.event_log_0 DROP CONSTRAINT event_log_bound;
    PERFORM core.partition_reset_rights('core.event_log_0', (SELECT c.relowner FROM pg_class c WHERE c.oid = 'core.event_log_partition'::regclass));
    UPDATE core.event_log_partition SET month = core.partition_month();
    DELETE FROM core.event_log_conversion;
END
$$;

-- Copies the next p_batch ids, and returns how many are copied so far; NULL: all were. Blocks no publisher.
CREATE FUNCTION core.partition_copy_ids(p_batch bigint) RETURNS bigint
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    state core.event_log_conversion;
BEGIN
    SELECT c.* INTO STRICT state FROM core.event_log_conversion c;
    IF state.copied_to >= state.copy_until THEN RETURN NULL; END IF;
    WITH batch AS (SELECT e.event_id, e.sequence_number FROM core.event_position e
        WHERE e.sequence_number > state.copied_to AND e.sequence_number <= state.copy_until ORDER BY e.sequence_number LIMIT p_batch),
    keys AS (INSERT INTO core.event_key SELECT * FROM batch ON CONFLICT DO NOTHING)
    UPDATE core.event_log_conversion c SET (copied_to, copied) = (SELECT coalesce(max(b.sequence_number), c.copy_until), c.copied + count(*) FROM batch b)
    RETURNING c.copied INTO state.copied;
    RETURN state.copied;
END
$$;

-- Does the next step of the conversion and names it; waiting: a lock was not free, call again; done: the log is partitioned. Only for the log's owner.
CREATE FUNCTION core.partition_convert(p_batch bigint, OUT step text, OUT copied bigint)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET enable_hashjoin = on SET enable_mergejoin = on SET lock_timeout = '3s' AS $$
DECLARE
    key_valid boolean;
    bound_valid boolean;
    obstacle text;
BEGIN
    LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE;
    IF core.partition_layout() = 'partitioned' THEN step := 'done'; RETURN; END IF;
    IF core.partition_order_locks() THEN step := 'prepared'; RETURN; END IF;
    IF core.partition_layout() = 'plain' THEN
        PERFORM core.partition_lock('core.event_log');
        CREATE TRIGGER event_log_key AFTER INSERT ON core.event_log FOR EACH ROW EXECUTE FUNCTION core.keep_event_key();
        ALTER TABLE core.event_log ENABLE ALWAYS TRIGGER event_log_key;
        DELETE FROM core.event_log_conversion;
        INSERT INTO core.event_log_conversion (copy_until, copied_to) SELECT coalesce(max(e.sequence_number), 0), -9223372036854775808 FROM core.event_log e;
        step := 'tracking';
        RETURN;
    END IF;
    copied := core.partition_copy_ids(p_batch);
    IF copied IS NOT NULL THEN step := 'copied'; RETURN; END IF;

    SELECT bool_or(c.convalidated) FILTER (WHERE c.conname = 'dead_letter_queue_key_fkey'), bool_or(c.convalidated) FILTER (WHERE c.conname = 'event_log_bound')
    INTO key_valid, bound_valid FROM pg_constraint c WHERE c.connamespace = 'core'::regnamespace;
    IF key_valid IS NULL THEN
        PERFORM core.partition_lock('core.dead_letter_queue', 'core.event_key');
        ALTER TABLE core.dead_letter_queue ADD CONSTRAINT dead_letter_queue_key_fkey FOREIGN KEY (event_id) REFERENCES core.event_key (event_id) NOT VALID;
        step := 'linked';
    ELSIF NOT key_valid THEN
        ALTER TABLE core.dead_letter_queue VALIDATE CONSTRAINT dead_letter_queue_key_fkey;
        step := 'link_checked';
    ELSIF bound_valid IS NULL THEN
        PERFORM core.partition_lock('core.event_log');
        DELETE FROM core.event_log_partition;
        INSERT INTO core.event_log_partition (id, first_sequence, end_sequence)
        SELECT 0, 0, core.partition_end_after(greatest(max(e.sequence_number), core.partition_last_number())) FROM core.event_log e;
        EXECUTE format('ALTER TABLE core.event_log ADD CONSTRAINT event_log_bound CHECK (sequence_number < %s) NOT VALID',
            (SELECT p.end_sequence FROM core.event_log_partition p));
        step := 'bounded';
    ELSIF NOT bound_valid THEN
        ALTER TABLE core.event_log VALIDATE CONSTRAINT event_log_bound;
        step := 'bound_checked';
    ELSE
        SELECT o INTO obstacle FROM core.partition_obstacles() o LIMIT 1;
        IF FOUND THEN RAISE EXCEPTION '%', obstacle USING ERRCODE = 'TL040'; END IF;
        PERFORM core.partition_swap();
        step := 'swapped';
    END IF;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    SELECT 'waiting', NULL INTO step, copied;
END
$$;
