-- Does the next step of the conversion and names it; waiting: a lock was not free, call again; done: the log is partitioned. Only for the log's owner.
CREATE OR REPLACE FUNCTION core.partition_convert(p_batch bigint, OUT step text, OUT copied bigint)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET enable_hashjoin = on SET enable_mergejoin = on SET lock_timeout = '3s'
    SET row_security = off AS $$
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
