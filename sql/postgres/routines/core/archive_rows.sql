-- Removing archived events from the log, and restoring them.

-- Drops a partition that became empty when the rows up to p_last were archived.
-- A partition that cannot be locked now is left to the next batch or to maintenance.
CREATE OR REPLACE FUNCTION core.archive_after_remove(p_last bigint) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = '3s' AS $$
BEGIN
    IF core.partition_layout() <> 'partitioned' THEN RETURN; END IF;
    LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE NOWAIT;
    PERFORM core.partition_drop(p_last);
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    RETURN;
END
$$;

-- Prepares the partitions for a range of events that returns from the archive.
-- The returning events may be outside a closed partition's range of timestamps; maintenance records it again.
CREATE OR REPLACE FUNCTION core.archive_before_restore(p_first bigint, p_last bigint) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = '3s' AS $$
DECLARE
    part record;
BEGIN
    IF core.partition_layout() <> 'partitioned' THEN RETURN; END IF;
    LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE;
    FOR part IN
        SELECT p.id, core.partition_table(p.id) AS name
        FROM core.event_log_partition p
        WHERE p.end_sequence > p_first AND p.first_sequence <= p_last
    LOOP
        IF part.name IS NULL THEN
            PERFORM core.partition_create(part.id);
        ELSIF EXISTS (SELECT FROM pg_constraint c WHERE c.conrelid = part.name AND c.conname = 'event_log_closed') THEN
            EXECUTE format('ALTER TABLE %s DROP CONSTRAINT event_log_closed', part.name);
        END IF;
    END LOOP;
END
$$;

-- Adds the events of p_rows that the log lacks. They keep their numbers if those are above the log's end. Otherwise
-- they are appended with new ones, because a cursor may have passed the old ones. p_rows is as for
-- core.archive_restore_rows(). Takes the append lock.
CREATE OR REPLACE FUNCTION core.archive_recover_rows(p_rows json, OUT added bigint, OUT renumbered bigint)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET row_security = off AS $$
DECLARE
    given CONSTANT core.event_row[] := ARRAY(
        SELECT e
        FROM json_array_elements(p_rows) r
        CROSS JOIN LATERAL jsonb_populate_record(NULL::core.event_row,
            r::jsonb || jsonb_build_object('payload', (r ->> 'payload')::jsonb)) e
        WHERE NOT EXISTS (SELECT FROM core.event_position_of(e.event_id)));
    lowest CONSTANT bigint := (SELECT min(e.sequence_number) FROM unnest(given) e);
    highest CONSTANT bigint := (SELECT max(e.sequence_number) FROM unnest(given) e);
    keep boolean := lowest > coalesce((SELECT n.sequence_number FROM core.newest_event() n), 0);
BEGIN
    added := 0;
    renumbered := 0;
    IF lowest IS NULL THEN RETURN; END IF;
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    PERFORM core.identity_notice(false); -- a jump that is due needs partitions, which cannot be added during the INSERT
    IF keep THEN
        PERFORM core.partition_cover(highest);
        PERFORM core.archive_before_restore(lowest, highest);
    END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    keep := keep AND lowest > coalesce((SELECT n.sequence_number FROM core.newest_event() n), 0);
    INSERT INTO core.event_log (sequence_number, event_id, tipo, versao_schema, "timestamp", origem, correlacao_id,
        payload, criado_em, tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id,
        traceparent, tracestate, digest, sealed)
    SELECT CASE WHEN keep THEN e.sequence_number ELSE nextval('core.event_log_sequence_number_seq') END, e.event_id,
        e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
        e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent,
        e.tracestate, e.digest, e.sealed
    FROM (
        SELECT g.*
        FROM unnest(given) g
        WHERE NOT EXISTS (SELECT FROM core.event_position_of(g.event_id))
        ORDER BY g.sequence_number OFFSET 0) e;
    GET DIAGNOSTICS added = ROW_COUNT;
    IF keep THEN
        PERFORM core.sequence_advance('core.event_log', 'sequence_number', true);
    ELSE
        renumbered := added;
    END IF;
END
$$;

-- Moves the oldest p_limit events of a verified part from core.event_log to core.archived_event. Returns the part's
-- state. It blocks no publisher.
CREATE OR REPLACE FUNCTION core.archive_remove(p_first bigint, p_limit bigint) RETURNS text
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET plan_cache_mode = force_custom_plan SET row_security = off SET jit = off AS $$
DECLARE
    part core.archive_part;
    start bigint;
    upto bigint;
BEGIN
    PERFORM core.archive_begin_step('remove');
    SELECT p.* INTO part FROM core.archive_part p WHERE p.first_sequence = p_first;
    IF part.state IS DISTINCT FROM 'verified' THEN RETURN part.state; END IF;
    -- The part may have been verified before the upgrade. Counting costs too much for every batch, so the session
    -- remembers the file.
    IF current_setting('trilha.archive_counted', true) IS DISTINCT FROM part.sha256 THEN
        PERFORM core.archive_require_whole(part), set_config('trilha.archive_counted', part.sha256, false);
    END IF;
    -- Begins behind the rows that were removed before, whose index entries stay until the next vacuum.
    SELECT greatest(p_first, max(a.sequence_number) + 1)
    INTO start
    FROM core.archived_event a;
    upto := coalesce((
        SELECT e.sequence_number
        FROM core.event_log e
        WHERE e.sequence_number BETWEEN start AND part.last_sequence
        ORDER BY e.sequence_number OFFSET p_limit - 1
        LIMIT 1),
        part.last_sequence);
    UPDATE core.archive_part p
    SET removing_xid = pg_current_xact_id()
    WHERE p.last_sequence = part.last_sequence;
    PERFORM set_config('trilha.archiving', 'on', true);
    WITH removed AS (
        DELETE FROM core.event_log e
        WHERE e.sequence_number BETWEEN start AND upto
        RETURNING e.sequence_number, e.criado_em,
            core.archive_aggregate_hash(e.origem, e.tenant_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence),
            e.event_id, e.correlacao_id, e.tipo
    )
    INSERT INTO core.archived_event
    SELECT *
    FROM removed;
    PERFORM set_config('trilha.archiving', '', true);
    UPDATE core.archive_part p
    SET removing_xid = NULL, state = CASE WHEN upto = p.last_sequence THEN 'archived' ELSE p.state END
    WHERE p.last_sequence = part.last_sequence
    RETURNING p.state
    INTO part.state;
    PERFORM core.archive_after_remove(upto);
    RETURN part.state;
END
$$;

-- Marks the newest part for restoring. Returns its state, or NULL when a newer part exists.
CREATE OR REPLACE FUNCTION core.archive_restore_begin(p_first bigint) RETURNS text
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET row_security = off AS $$
BEGIN
    PERFORM core.archive_begin_step('restore');
    DELETE FROM core.archive_part p WHERE p.state = 'planned';
    UPDATE core.archive_part p
    SET state = 'restoring'
    WHERE p.first_sequence = p_first AND p.last_sequence = (SELECT max(n.last_sequence) FROM core.archive_part n);
    RETURN CASE WHEN FOUND THEN 'restoring' END;
END
$$;

-- Puts events of a part that is being restored back into core.event_log. p_rows is an array of objects whose members
-- are named like the columns.
CREATE OR REPLACE FUNCTION core.archive_restore_rows(p_first bigint, p_rows json) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    part core.archive_part;
BEGIN
    PERFORM core.archive_begin_step('restore');
    SELECT p.*
    INTO part
    FROM core.archive_part p
    WHERE p.first_sequence = p_first AND p.state = 'restoring';
    IF NOT FOUND THEN RETURN; END IF;
    PERFORM core.archive_before_restore(part.first_sequence, part.last_sequence);
    PERFORM set_config('trilha.archiving', 'on', true);
    WITH back AS (
        INSERT INTO core.event_log (sequence_number, event_id, tipo, versao_schema, "timestamp", origem, correlacao_id,
            payload, criado_em, tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id,
            traceparent, tracestate, digest, sealed)
        SELECT e.*
        FROM json_array_elements(p_rows) r
        CROSS JOIN LATERAL jsonb_populate_record(NULL::core.event_row,
            r::jsonb || jsonb_build_object('payload', (r ->> 'payload')::jsonb)) e
        WHERE (SELECT a.event_id FROM core.archived_event a WHERE a.sequence_number = e.sequence_number) = e.event_id
        RETURNING sequence_number
    )
    DELETE FROM core.archived_event a
    WHERE a.sequence_number = ANY (ARRAY(SELECT b.sequence_number FROM back b));
    PERFORM set_config('trilha.archiving', '', true);
END
$$;

-- Puts back the keys of events of one expired part, for a consumer, a dead letter or a restore. p_rows is as for
-- core.archive_restore_rows(). Returns the first of them whose id the log has given to another event, or NULL. Waits
-- for a sweep. With p_sweep, the next one deletes the keys that no consumer awaits.
CREATE OR REPLACE FUNCTION core.archive_return_keys(p_rows json, p_sweep boolean) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    given CONSTANT core.event_row[] := ARRAY(SELECT e FROM json_array_elements(p_rows) r
        CROSS JOIN LATERAL jsonb_populate_record(NULL::core.event_row, r::jsonb - 'payload') e);
    lowest CONSTANT bigint := (SELECT min(e.sequence_number) FROM unnest(given) e);
    part_end bigint;
BEGIN
    UPDATE core.archive_part p
    SET keys_swept_to = least(p.keys_swept_to, CASE WHEN p_sweep THEN lowest - 1 END)
    WHERE p.last_sequence = (SELECT min(o.last_sequence) FROM core.archive_part o WHERE o.last_sequence >= lowest)
        AND p.keys_swept_to IS NOT NULL
    RETURNING p.last_sequence
    INTO part_end;
    WITH back AS (
        INSERT INTO core.archived_event
        SELECT e.sequence_number, e.criado_em,
            core.archive_aggregate_hash(e.origem, e.tenant_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence),
            e.event_id, e.correlacao_id, e.tipo
        FROM unnest(given) e
        WHERE e.sequence_number <= part_end AND (SELECT 1 FROM core.event_position_of(e.event_id) LIMIT 1) IS NULL
        ON CONFLICT DO NOTHING
        RETURNING event_id, sequence_number
    )
    INSERT INTO core.event_key
    SELECT *
    FROM back
    WHERE (SELECT core.partition_layout()) <> 'plain'
    ON CONFLICT DO NOTHING;
    RETURN (
        SELECT min(e.sequence_number)
        FROM unnest(given) e
        WHERE e.sequence_number <= part_end
            AND (SELECT a.event_id FROM core.archived_event a WHERE a.sequence_number = e.sequence_number) IS
                DISTINCT FROM e.event_id);
END
$$;

-- Deletes up to p_limit keys of the oldest expired part that has any to delete. Returns whether it got further. It
-- blocks no publisher. These keys stay: the log's first, which names the log; each part's last; erasure tombstones,
-- which would be published again; and those of dead letters and of events that a concurrent consumer has finished ahead
-- of its cursor.
CREATE OR REPLACE FUNCTION core.archive_sweep_keys(p_limit bigint) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET plan_cache_mode = force_custom_plan SET row_security = off SET jit = off AS $$
DECLARE
    part core.archive_part;
    obstacle text;
    upto bigint;
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    SELECT p.*
    INTO part
    FROM core.archive_part p
    WHERE p.keys_swept_to < p.last_sequence
    ORDER BY p.last_sequence
    LIMIT 1;
    IF NOT FOUND THEN RETURN false; END IF;
    upto := least(part.last_sequence, (SELECT w.sequence_number - 1 FROM core.archive_first_awaited() w), (
        SELECT a.sequence_number
        FROM core.archived_event a
        WHERE a.sequence_number > part.keys_swept_to
        ORDER BY a.sequence_number OFFSET p_limit - 1
        LIMIT 1));
    IF upto <= part.keys_swept_to THEN RETURN false; END IF;
    LOCK TABLE core.archived_event, core.event_key IN ROW EXCLUSIVE MODE;
    obstacle := (SELECT min(o) FROM core.archive_expiry_obstacles() o);
    IF obstacle IS NOT NULL THEN RAISE EXCEPTION 'ids cannot expire: %', obstacle USING ERRCODE = 'TL064'; END IF;
    UPDATE core.archive_part p
    SET removing_xid = pg_current_xact_id()
    WHERE p.last_sequence = part.last_sequence;
    WITH swept AS (
        DELETE FROM core.archived_event a
        WHERE a.sequence_number > part.keys_swept_to
            AND a.sequence_number <= upto
            AND a.sequence_number <> part.last_sequence
            AND NOT (part.total_parts = 1 AND a.sequence_number = part.first_sequence)
            AND a.tipo <> 'trilha.titular_apagado'
            AND (SELECT 1 FROM core.dead_letter_queue d WHERE d.event_id = a.event_id LIMIT 1) IS NULL
            AND a.sequence_number NOT IN (SELECT g.sequence_number FROM core.consumer_progress g)
        RETURNING a.event_id
    )
    DELETE FROM core.event_key k
    WHERE k.event_id = ANY (ARRAY(SELECT s.event_id FROM swept s));
    UPDATE core.archive_part p
    SET removing_xid = NULL, keys_swept_to = upto
    WHERE p.last_sequence = part.last_sequence;
    RETURN true;
END
$$;
