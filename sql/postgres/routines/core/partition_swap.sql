-- Replaces the log's table with a partitioned one, whose first partition it becomes.
-- Changes only the catalogs: the validated bound saves ATTACH its scan, and each index of the parent has its equal in the old table.
CREATE OR REPLACE FUNCTION core.partition_swap() RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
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
    PERFORM core.refuse_obstacles('convert');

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
