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
