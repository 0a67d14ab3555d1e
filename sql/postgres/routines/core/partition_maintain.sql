-- Does the next due step of maintenance and names it: created, opened, adapted, dropped, closing, closed; waiting (for a lock: call again), or done.
-- Each call needs a transaction of its own: a partition must be visible to all before the sequence moves into it.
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
