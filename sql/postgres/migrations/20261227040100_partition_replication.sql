-- Logical replication copies the rows of the partitions' catalogue, but no table and no sequence. A subscriber therefore creates its tables from those rows.

-- A subscription that copies core.event_key brings each key itself.
CREATE OR REPLACE FUNCTION core.keep_event_key() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
BEGIN
    IF pg_catalog.current_setting('session_replication_role') OPERATOR(pg_catalog.=) 'replica' THEN
        PERFORM FROM pg_catalog.pg_subscription_rel s WHERE s.srrelid OPERATOR(pg_catalog.=) 'core.event_key'::pg_catalog.regclass::pg_catalog.oid;
        IF FOUND THEN RETURN NULL; END IF;
    END IF;
    INSERT INTO core.event_key VALUES (NEW.event_id, NEW.sequence_number) ON CONFLICT DO NOTHING;
    IF FOUND THEN RETURN NULL; END IF;
    PERFORM FROM core.event_key k WHERE k.event_id OPERATOR(pg_catalog.=) NEW.event_id AND k.sequence_number OPERATOR(pg_catalog.=) NEW.sequence_number;
    IF FOUND THEN RETURN NULL; END IF;
    RAISE EXCEPTION 'duplicate key value violates unique constraint "event_log_event_id_key"' USING ERRCODE = 'unique_violation',
        DETAIL = pg_catalog.format('Key (event_id)=(%s) already exists.', NEW.event_id), SCHEMA = 'core', TABLE = 'event_log', CONSTRAINT = 'event_log_event_id_key';
END
$$;

-- Creates the table of a catalogue row, unless it is there. ATTACH blocks no reader or writer, and gives it the parent's indexes and row triggers.
CREATE OR REPLACE FUNCTION core.partition_create(p_id integer) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    name CONSTANT text := 'core.event_log_' || p_id;
    part core.event_log_partition;
    attach text;
BEGIN
    SELECT p.* INTO STRICT part FROM core.event_log_partition p WHERE p.id = p_id;
    attach := format('ALTER TABLE core.event_log ATTACH PARTITION %s FOR VALUES FROM (%s) TO (%s)', name,
        CASE p_id WHEN 0 THEN 'MINVALUE' ELSE part.first_sequence::text END, part.end_sequence);
    IF core.partition_table(p_id) IS NOT NULL THEN RETURN; END IF;
    IF to_regclass(name) IS NOT NULL THEN
        RAISE EXCEPTION '% is not a partition of the log, which needs that name: rename it, or run %', name, attach USING ERRCODE = 'TL040';
    END IF;
    EXECUTE format('CREATE TABLE %s (LIKE core.event_log INCLUDING ALL EXCLUDING INDEXES EXCLUDING COMMENTS EXCLUDING STATISTICS)', name);
    PERFORM core.partition_reset_rights(name::regclass, (SELECT c.relowner FROM pg_class c WHERE c.oid = 'core.event_log_partition'::regclass));
    -- For id prefixes and plain SQL. The parent cannot have it, because it would not match the first partition's unique index.
    EXECUTE format('CREATE INDEX ON %s (event_id)', name);
    EXECUTE format('CREATE TRIGGER event_log_turn BEFORE INSERT ON %s EXECUTE FUNCTION core.take_event_log_turn()', name);
    EXECUTE format('CREATE TRIGGER event_log_append_only BEFORE UPDATE OR DELETE OR TRUNCATE ON %s EXECUTE FUNCTION core.refuse_change()', name);
    EXECUTE format('ALTER TABLE %s ENABLE ALWAYS TRIGGER event_log_turn, ENABLE ALWAYS TRIGGER event_log_append_only', name);
    -- A partition does not inherit its replica identity, and must have the parent's when changes are published under the parent's name.
    IF (SELECT c.relreplident FROM pg_class c WHERE c.oid = 'core.event_log'::regclass) = 'f' THEN
        EXECUTE format('ALTER TABLE %s REPLICA IDENTITY FULL', name);
    END IF;
    EXECUTE attach;
END
$$;

-- NULL: the table was dropped, detached or never created.
CREATE OR REPLACE FUNCTION core.partition_table(p_id integer) RETURNS regclass LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT i.inhrelid::regclass FROM pg_inherits i WHERE i.inhrelid = to_regclass('core.event_log_' || p_id) AND i.inhparent = 'core.event_log'::regclass
$$;

-- The new parent also gets the replica identity FULL of the old table.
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

-- Repeats on a subscriber the schema changes that the publisher made along with these rows. It fires only for replicated rows.
CREATE FUNCTION core.follow_publisher() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF TG_TABLE_NAME = 'event_log_partition' THEN
        IF core.partition_layout() = 'partitioned' THEN PERFORM core.partition_create(NEW.id); END IF;
    ELSIF NEW.state = 'restoring' THEN
        PERFORM core.archive_before_restore(NEW.first_sequence, NEW.last_sequence);
    END IF;
    IF (TG_TABLE_NAME, TG_OP) = ('archive_part', 'INSERT')
        AND NOT EXISTS (SELECT FROM pg_trigger t WHERE t.tgrelid = 'core.event_log'::regclass AND t.tgname = 'event_log_archived_id') THEN
        PERFORM core.archive_prepare();
    END IF;
    RETURN NULL;
END
$$;
CREATE TRIGGER event_log_partition_follow AFTER INSERT ON core.event_log_partition FOR EACH ROW EXECUTE FUNCTION core.follow_publisher();
ALTER TABLE core.event_log_partition ENABLE REPLICA TRIGGER event_log_partition_follow;
CREATE TRIGGER archive_part_follow AFTER INSERT OR UPDATE ON core.archive_part FOR EACH ROW EXECUTE FUNCTION core.follow_publisher();
ALTER TABLE core.archive_part ENABLE REPLICA TRIGGER archive_part_follow;

-- The log's sequence is also behind when it is below the open partition: a closed partition accepts only the timestamps that it has.
CREATE OR REPLACE FUNCTION core.sequence_advance(p_table regclass, p_column text, p_move boolean) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    counter regclass := pg_get_serial_sequence(p_table::text, p_column);
    largest bigint;
BEGIN
    EXECUTE format('SELECT max(%I) FROM %s', p_column, p_table) INTO largest;
    IF p_table = 'core.event_log'::regclass AND (SELECT c.relkind FROM pg_class c WHERE c.oid = p_table) = 'p' THEN
        SELECT greatest(largest, max(p.first_sequence)) INTO largest FROM core.event_log_partition p WHERE p.month IS NOT NULL;
    END IF;
    IF counter IS NULL OR (largest > coalesce(pg_sequence_last_value(counter), 0)) IS NOT TRUE THEN RETURN false; END IF;
    IF p_move THEN PERFORM setval(counter, largest); END IF;
    RETURN true;
END
$$;

-- Whether the partitions are the publisher's to maintain. A subscription that is disabled counts until a step of `trilha restore` is taken here.
CREATE FUNCTION core.partition_follows() RETURNS boolean LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT EXISTS (SELECT FROM pg_subscription_rel r JOIN pg_subscription s ON s.oid = r.srsubid WHERE r.srrelid = 'core.event_log_partition'::regclass
        AND (s.subenabled OR NOT EXISTS (SELECT FROM core.restore_step t WHERE t.identity = core.restore_identity())))
$$;

-- The first range that lacks its table although archiving has not emptied it; NULL: none.
CREATE FUNCTION core.partition_missing() RETURNS integer LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT min(p.id) FROM core.event_log_partition p WHERE core.partition_table(p.id) IS NULL AND p.end_sequence > least(
        (SELECT max(o.first_sequence) FROM core.event_log_partition o WHERE o.month IS NOT NULL), (SELECT min(e.sequence_number) FROM core.event_log e))
$$;

-- `room` ends at the first range without a table.
CREATE OR REPLACE FUNCTION core.partition_state() RETURNS TABLE (layout text, partitions bigint, room bigint, month text, overdue boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    number bigint := core.partition_last_number();
    gap bigint;
BEGIN
    layout := core.partition_layout();
    IF layout = 'partitioned' THEN
        SELECT greatest(number, max(p.first_sequence)) INTO number FROM core.event_log_partition p WHERE p.month IS NOT NULL;
        SELECT min(p.first_sequence) INTO gap FROM core.event_log_partition p WHERE p.end_sequence - 1 > number AND core.partition_table(p.id) IS NULL;
        SELECT count(core.partition_table(p.id)), greatest(coalesce(gap, max(p.end_sequence)) - 1 - number, 0), to_char(max(p.month), 'YYYY-MM'),
            max(p.month) < date_trunc('month', (now() - interval '1 day') AT TIME ZONE 'UTC') OR max(p.first_sequence) <= number OR gap IS NOT NULL
        INTO partitions, room, month, overdue FROM core.event_log_partition p;
    END IF;
    RETURN NEXT;
END
$$;

-- Missing tables come first, so that no range is opened without one. On a subscriber nothing else is done: its rows would conflict with the publisher's.
CREATE OR REPLACE FUNCTION core.partition_maintain(OUT step text, OUT id integer)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET lock_timeout = '3s' SET DateStyle = 'ISO' AS $$
DECLARE
    number bigint;
    archived bigint;
BEGIN
    step := 'done';
    IF core.partition_layout() <> 'partitioned' THEN RETURN; END IF;
    LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE;
    id := core.partition_missing();
    IF id IS NOT NULL THEN
        PERFORM core.partition_create(id);
        step := 'created';
        RETURN;
    END IF;
    IF core.partition_follows() THEN RETURN; END IF;
    IF core.sequence_advance('core.event_log', 'sequence_number', false) THEN
        LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
        PERFORM core.sequence_advance('core.event_log', 'sequence_number', true);
    END IF;
    number := core.partition_last_number();
    IF (SELECT max(p.first_sequence) FROM core.event_log_partition p) <= number THEN
        SELECT 'created', core.partition_extend(number) INTO step, id;
        RETURN;
    END IF;
    id := core.partition_open();
    IF id IS NOT NULL THEN step := 'opened'; RETURN; END IF;
    IF core.partition_adapt_routines() THEN step := 'adapted'; RETURN; END IF;
    SELECT c.step, c.id INTO step, id FROM core.partition_close() c;
    IF FOUND THEN RETURN; END IF;
    SELECT max(a.last_sequence) INTO archived FROM core.archive_part a WHERE a.state = 'archived';
    IF archived IS NOT NULL THEN id := core.partition_drop(archived); END IF;
    step := CASE WHEN id IS NULL THEN 'done' ELSE 'dropped' END;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    SELECT 'waiting', NULL INTO step, id;
END
$$;
