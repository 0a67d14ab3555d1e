-- Converting the log to a partitioned table.

-- Installs the routines of a partitioned log, and sets core.partition_open_from() to the start of the open partition.
-- Returns whether anything changed. The caller has locked core.event_log_partition.
CREATE OR REPLACE FUNCTION core.partition_adapt_routines() RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    open_from CONSTANT bigint := (
        SELECT coalesce(max(p.first_sequence), 0)
        FROM core.event_log_partition p
        WHERE p.month IS NOT NULL);
    installed CONSTANT boolean := core.partition_install_variants('partitioned');
BEGIN
    IF core.partition_open_from() = open_from THEN RETURN installed; END IF;
    EXECUTE format('CREATE OR REPLACE FUNCTION core.partition_open_from() RETURNS bigint LANGUAGE sql IMMUTABLE AS %L',
        format('SELECT %s::bigint', open_from));
    RETURN true;
END
$$;

-- Does the next step of the conversion and names it; waiting: a lock was not free, call again; done: the log is
-- partitioned. Only for the log's owner.
CREATE OR REPLACE FUNCTION core.partition_convert(p_batch bigint, OUT step text, OUT copied bigint)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET enable_hashjoin = on
    SET enable_mergejoin = on SET lock_timeout = '3s' SET row_security = off AS $$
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
        INSERT INTO core.event_log_conversion (copy_until, copied_to)
        SELECT coalesce(max(e.sequence_number), 0), -9223372036854775808
        FROM core.event_log e;
        step := 'tracking';
        RETURN;
    END IF;
    copied := core.partition_copy_ids(p_batch);
    IF copied IS NOT NULL THEN step := 'copied'; RETURN; END IF;

    SELECT bool_or(c.convalidated) FILTER (WHERE c.conname = 'dead_letter_queue_key_fkey'),
        bool_or(c.convalidated) FILTER (WHERE c.conname = 'event_log_bound')
    INTO key_valid, bound_valid
    FROM pg_constraint c
    WHERE c.connamespace = 'core'::regnamespace;
    IF key_valid IS NULL THEN
        PERFORM core.partition_lock('core.dead_letter_queue', 'core.event_key');
        ALTER TABLE core.dead_letter_queue ADD CONSTRAINT dead_letter_queue_key_fkey FOREIGN KEY (event_id) REFERENCES
            core.event_key (event_id) NOT VALID;
        step := 'linked';
    ELSIF NOT key_valid THEN
        ALTER TABLE core.dead_letter_queue VALIDATE CONSTRAINT dead_letter_queue_key_fkey;
        step := 'link_checked';
    ELSIF bound_valid IS NULL THEN
        PERFORM core.partition_lock('core.event_log');
        DELETE FROM core.event_log_partition;
        INSERT INTO core.event_log_partition (id, first_sequence, end_sequence)
        SELECT 0, 0, core.partition_end_after(greatest(max(e.sequence_number), core.partition_last_number()))
        FROM core.event_log e;
        EXECUTE format(
            'ALTER TABLE core.event_log ADD CONSTRAINT event_log_bound CHECK (sequence_number < %s) NOT VALID',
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

-- Copies the next p_batch ids, and returns how many are copied so far; NULL: all were. Blocks no publisher.
CREATE OR REPLACE FUNCTION core.partition_copy_ids(p_batch bigint) RETURNS bigint
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET plan_cache_mode = force_custom_plan SET jit = off AS $$
DECLARE
    state core.event_log_conversion;
BEGIN
    SELECT c.* INTO STRICT state FROM core.event_log_conversion c;
    IF state.copied_to >= state.copy_until THEN RETURN NULL; END IF;
    WITH batch AS (
        SELECT e.event_id, e.sequence_number
        FROM core.event_position e
        WHERE e.sequence_number > state.copied_to AND e.sequence_number <= state.copy_until
        ORDER BY e.sequence_number
        LIMIT p_batch
    ), keys AS (
        INSERT INTO core.event_key
        SELECT *
        FROM batch
        ON CONFLICT DO NOTHING
    )
    UPDATE core.event_log_conversion c
    SET (copied_to, copied) = (SELECT coalesce(max(b.sequence_number), c.copy_until), c.copied + count(*) FROM batch b)
    RETURNING c.copied
    INTO state.copied;
    RETURN state.copied;
END
$$;

-- Installs those variants of a layout that the database lacks, and returns whether there were any.
-- The caller has locked core.event_log_partition. tools/routines generates core.partition_variants().
CREATE OR REPLACE FUNCTION core.partition_install_variants(p_layout text) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    missing text;
BEGIN
    FOR missing IN
        SELECT v.definition
        FROM core.partition_variants() v
        WHERE v.layout = p_layout
            AND NOT EXISTS (
                SELECT FROM pg_proc p
                WHERE p.proname = v.routine::name
                    AND p.pronamespace = 'core'::regnamespace
                    AND p.prosrc = split_part(v.definition, repeat('$', 2), 2))
    LOOP
        EXECUTE missing;
    END LOOP;
    RETURN FOUND;
END
$$;

-- The log's layout: plain, converting or partitioned. Reads only catalogs.
CREATE OR REPLACE FUNCTION core.partition_layout() RETURNS text
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE
        WHEN c.relkind = 'p' THEN 'partitioned'
        WHEN EXISTS (SELECT FROM pg_trigger t WHERE t.tgrelid = c.oid AND t.tgname = 'event_log_key') THEN 'converting'
        ELSE 'plain'
    END
    FROM pg_class c
    WHERE c.oid = 'core.event_log'::regclass
$$;

-- Takes an exclusive lock, for which other sessions queue while it waits, and so waits only briefly. The weaker lock
-- before it delays nobody, and waits long enough for PostgreSQL to cancel an autovacuum. The short timeout stays for
-- the caller, which must have a SET lock_timeout.
CREATE OR REPLACE FUNCTION core.partition_lock(VARIADIC p_tables text[]) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    name text;
BEGIN
    FOREACH name IN ARRAY p_tables LOOP
        EXECUTE format('LOCK TABLE ONLY %s IN SHARE UPDATE EXCLUSIVE MODE', name);
    END LOOP;
    PERFORM set_config('lock_timeout', '100ms', true);
    FOREACH name IN ARRAY p_tables LOOP EXECUTE format('LOCK TABLE ONLY %s IN ACCESS EXCLUSIVE MODE', name); END LOOP;
END
$$;

-- What prevents the conversion, each with its fix. Such an object would stay with the first partition and miss all
-- later events.
CREATE OR REPLACE FUNCTION core.partition_obstacles() RETURNS SETOF text
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT a.finding FROM core.log_attachments('convert') a ORDER BY 1
$$;

-- The append procedures take the append lock and then the log's; a plain INSERT takes them the other way round. With an
-- exclusive lock waiting between them, the three would block each other on nearly every attempt. So until the swap, the
-- procedures lock the log first too.
CREATE OR REPLACE FUNCTION core.partition_order_locks() RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN core.partition_install_variants('converting');
END
$$;

-- A snapshot that is older than a part of the archive looks for its events in the database, and would not notice a
-- dropped partition. Waits up to a second for the transactions that have a snapshot now; returns whether they have
-- ended.
CREATE OR REPLACE FUNCTION core.partition_outwait_readers() RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    readers text[];
BEGIN
    PERFORM pg_stat_clear_snapshot();
    readers := ARRAY(
        SELECT l.virtualxid
        FROM pg_locks l
        JOIN pg_stat_activity a ON a.pid = l.pid
        WHERE l.virtualxid = l.virtualtransaction
            AND a.datname = current_database()
            AND a.backend_xmin IS NOT NULL
            AND a.usesysid IS NOT NULL
            AND a.pid <> pg_backend_pid());
    FOR attempt IN 1..50 LOOP
        IF NOT EXISTS (SELECT FROM pg_locks l WHERE l.virtualxid = ANY (readers)) THEN RETURN true; END IF;
        PERFORM pg_sleep(0.02);
    END LOOP;
    RETURN false;
END
$$;

-- The statements that give a new core.event_log what the present one has. They are read before the rename, and so name
-- the new table.
CREATE OR REPLACE FUNCTION core.partition_parent_statements() RETURNS text[]
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    WITH log AS (
        SELECT c.*
        FROM pg_class c
        WHERE c.oid = 'core.event_log'::regclass
    )
    SELECT array_agg(s.statement ORDER BY s.stage)
    FROM log l,
        LATERAL (
            SELECT 1, format('ALTER TABLE core.event_log ADD CONSTRAINT %I %s', c.conname, pg_get_constraintdef(c.oid))
            FROM pg_constraint c
            WHERE c.conrelid = l.oid
                AND c.contype IN ('p', 'c')
                AND c.conname <> 'event_log_bound'
                AND (c.contype = 'p' OR NOT c.connoinherit)
            UNION ALL
            SELECT 2, pg_get_indexdef(i.indexrelid)
            FROM pg_index i
            WHERE i.indrelid = l.oid AND i.indisvalid AND NOT i.indisunique
            UNION ALL
            SELECT 3,
                format('%s; ALTER TABLE core.event_log %s TRIGGER %I', pg_get_triggerdef(t.oid),
                    CASE t.tgenabled
                        WHEN 'A' THEN 'ENABLE ALWAYS'
                        WHEN 'R' THEN 'ENABLE REPLICA'
                        WHEN 'D' THEN 'DISABLE'
                        ELSE 'ENABLE'
                    END,
                    t.tgname)
            FROM pg_trigger t
            WHERE t.tgrelid = l.oid AND NOT t.tgisinternal
            UNION ALL
            SELECT 4,
                format('GRANT %s %s ON core.event_log TO %s %s', a.privilege_type, g.columns,
                    CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END,
                    CASE WHEN a.is_grantable THEN 'WITH GRANT OPTION' END)
            FROM (
                SELECT '', l.relacl
                UNION ALL
                SELECT format('(%I)', t.attname), t.attacl
                FROM pg_attribute t
                WHERE t.attrelid = l.oid AND NOT t.attisdropped) g (columns, acl),
                aclexplode(g.acl) a
            WHERE a.grantee <> l.relowner
            UNION ALL
            SELECT 5,
                format('CREATE OR REPLACE VIEW %s %s AS %s', v.oid::regclass,
                    'WITH (' || array_to_string(v.reloptions, ', ') || ')', pg_get_viewdef(v.oid))
            FROM core.partition_views() v
            UNION ALL
            SELECT 5, 'ALTER TABLE core.event_log REPLICA IDENTITY FULL'
            WHERE l.relreplident = 'f'
            UNION ALL
            SELECT 6,
                format('ALTER PUBLICATION %I DROP TABLE core.event_log_0; ALTER PUBLICATION %1$I ADD TABLE '
                    'core.event_log %s %s',
                    p.pubname, (
                        SELECT '(' || string_agg(quote_ident(t.attname), ', ') || ')'
                        FROM pg_attribute t
                        WHERE t.attrelid = l.oid AND t.attnum = ANY (r.prattrs)),
                    'WHERE (' || pg_get_expr(r.prqual, l.oid) || ')')
            FROM pg_publication_rel r
            JOIN pg_publication p ON p.oid = r.prpubid
            WHERE r.prrelid = l.oid
            UNION ALL
            SELECT 7, format('COMMENT ON TABLE core.event_log IS %L', obj_description(l.oid, 'pg_class'))) s
            (stage, statement)
$$;

-- Leaves a table with the given owner and without any other role's privileges, which ALTER DEFAULT PRIVILEGES may have
-- granted. Only backup roles may read a partition directly.
CREATE OR REPLACE FUNCTION core.partition_reset_rights(p_table regclass, p_owner regrole) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    grantee oid;
BEGIN
    EXECUTE format('ALTER TABLE %s OWNER TO %s', p_table, p_owner);
    FOR grantee IN
        SELECT a.grantee
        FROM pg_class c, aclexplode(c.relacl) a
        WHERE c.oid = p_table
        UNION
        SELECT a.grantee
        FROM pg_attribute t, aclexplode(t.attacl) a
        WHERE t.attrelid = p_table AND NOT t.attisdropped
        EXCEPT
        SELECT p_owner::oid
    LOOP
        EXECUTE format('REVOKE ALL ON %s FROM %s CASCADE', p_table,
            CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END);
    END LOOP;
    IF p_table <> 'core.event_log'::text::regclass THEN PERFORM core.grant_to_backup_roles(p_table, NULL); END IF;
END
$$;

-- The state of the partitions.
-- No locks that block. `room` is how many more events fit without maintenance.
-- `room` ends at the first range without a table.
CREATE OR REPLACE FUNCTION core.partition_state()
    RETURNS TABLE (layout text, partitions bigint, room bigint, month text, overdue boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    number bigint := core.partition_last_number();
    gap bigint;
BEGIN
    layout := core.partition_layout();
    IF layout = 'partitioned' THEN
        SELECT greatest(number, max(p.first_sequence))
        INTO number
        FROM core.event_log_partition p
        WHERE p.month IS NOT NULL;
        SELECT min(p.first_sequence)
        INTO gap
        FROM core.event_log_partition p
        WHERE p.end_sequence - 1 > number AND core.partition_table(p.id) IS NULL;
        SELECT count(core.partition_table(p.id)), greatest(coalesce(gap, max(p.end_sequence)) - 1 - number, 0),
            to_char(max(p.month), 'YYYY-MM'),
            max(p.month) < date_trunc('month', (now() - interval '1 day') AT TIME ZONE 'UTC')
                OR max(p.first_sequence) <= number
                OR gap IS NOT NULL
        INTO partitions, room, month, overdue
        FROM core.event_log_partition p;
    END IF;
    RETURN NEXT;
END
$$;

-- Replaces the log's table with a partitioned one, whose first partition it becomes.
-- Changes only the catalogs: the validated bound saves ATTACH its scan, and each index of the parent has its equal in
-- the old table.
CREATE OR REPLACE FUNCTION core.partition_swap() RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    owner CONSTANT regrole := (SELECT c.relowner FROM pg_class c WHERE c.oid = 'core.event_log'::regclass);
    statements text[];
    one text;
BEGIN
    PERFORM core.partition_adapt_routines();
    LOCK TABLE core.event_log, core.dead_letter_queue IN SHARE UPDATE EXCLUSIVE MODE;
    PERFORM set_config('lock_timeout', '100ms', true);
    -- Readers lock a view before its tables. LOCK TABLE would take the tables too.
    FOR one IN
        SELECT format('ALTER VIEW %s OWNER TO %s', v.oid::regclass, v.relowner::regrole)
        FROM core.partition_views() v
    LOOP
        EXECUTE one;
    END LOOP;
    LOCK TABLE core.dead_letter_queue, core.event_log IN ACCESS EXCLUSIVE MODE;
    PERFORM core.refuse_obstacles('convert');

    ALTER TABLE core.dead_letter_queue DROP CONSTRAINT IF EXISTS dead_letter_queue_event_id_fkey;
    DROP TRIGGER IF EXISTS dead_letter_queue_event ON core.dead_letter_queue;
    ALTER TABLE core.dead_letter_queue RENAME CONSTRAINT dead_letter_queue_key_fkey TO dead_letter_queue_event_id_fkey;

    statements := core.partition_parent_statements();
    ALTER TABLE core.event_log RENAME TO event_log_0;
    -- The unique index keeps its name, which a repeated id reports. The partition keeps the two statement triggers that
    -- guard direct access.
    FOR one IN
        SELECT format('ALTER INDEX %s RENAME TO %I', c.oid::regclass,
            'event_log_0_' || regexp_replace(c.relname, '^event_log_', ''))
        FROM pg_index i
        JOIN pg_class c ON c.oid = i.indexrelid
        WHERE i.indrelid = 'core.event_log_0'::regclass AND c.relname <> 'event_log_event_id_key'
        UNION ALL
        SELECT format('DROP TRIGGER %I ON core.event_log_0', t.tgname)
        FROM pg_trigger t
        WHERE t.tgrelid = 'core.event_log_0'::regclass
            AND NOT t.tgisinternal
            AND t.tgname NOT IN ('event_log_turn', 'event_log_append_only')
    LOOP
        EXECUTE one;
    END LOOP;
    CREATE TABLE core.event_log
        (LIKE core.event_log_0 INCLUDING ALL EXCLUDING INDEXES EXCLUDING CONSTRAINTS EXCLUDING STATISTICS) PARTITION BY
        RANGE (sequence_number);
    PERFORM core.partition_reset_rights('core.event_log'::text::regclass, owner);
    FOREACH one IN ARRAY statements LOOP EXECUTE one; END LOOP;
    ALTER SEQUENCE core.event_log_sequence_number_seq OWNED BY core.event_log.sequence_number;
    EXECUTE format('ALTER TABLE core.event_log ATTACH PARTITION core.event_log_0 FOR VALUES FROM (MINVALUE) TO (%s)',
        (SELECT p.end_sequence FROM core.event_log_partition p));
    ALTER TABLE core.event_log_0 DROP CONSTRAINT event_log_bound;
    PERFORM core.partition_reset_rights('core.event_log_0',
        (SELECT c.relowner FROM pg_class c WHERE c.oid = 'core.event_log_partition'::regclass));
    UPDATE core.event_log_partition SET month = core.partition_month();
    DELETE FROM core.event_log_conversion;
END
$$;

-- The views that read the log's table itself.
CREATE OR REPLACE FUNCTION core.partition_views() RETURNS SETOF pg_class
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT v.*
    FROM pg_class v
    WHERE v.relkind = 'v'
        AND v.oid IN (
            SELECT r.ev_class
            FROM pg_depend d
            JOIN pg_rewrite r ON r.oid = d.objid
            WHERE d.classid = 'pg_rewrite'::regclass
                AND d.refclassid = 'pg_class'::regclass
                AND d.refobjid = 'core.event_log'::regclass)
    ORDER BY v.oid
$$;
