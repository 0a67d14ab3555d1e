-- Moves the oldest p_limit events of a verified part from core.event_log to core.archived_event. Returns the part's state. It blocks no publisher.
CREATE OR REPLACE FUNCTION core.archive_remove(p_first bigint, p_limit bigint) RETURNS text
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET plan_cache_mode = force_custom_plan SET row_security = off
    SET jit = off AS $$
DECLARE
    part core.archive_part;
    start bigint;
    upto bigint;
BEGIN
    PERFORM core.archive_begin_step('remove');
    SELECT p.* INTO part FROM core.archive_part p WHERE p.first_sequence = p_first;
    IF part.state IS DISTINCT FROM 'verified' THEN RETURN part.state; END IF;
    -- The part may have been verified before the upgrade. Counting costs too much for every batch, so the session remembers the file.
    IF current_setting('trilha.archive_counted', true) IS DISTINCT FROM part.sha256 THEN
        PERFORM core.archive_require_whole(part), set_config('trilha.archive_counted', part.sha256, false);
    END IF;
    -- Begins behind the rows that were removed before, whose index entries stay until the next vacuum.
    SELECT greatest(p_first, max(a.sequence_number) + 1) INTO start FROM core.archived_event a;
    upto := coalesce((SELECT e.sequence_number FROM core.event_log e WHERE e.sequence_number BETWEEN start AND part.last_sequence
        ORDER BY e.sequence_number OFFSET p_limit - 1 LIMIT 1), part.last_sequence);
    UPDATE core.archive_part p SET removing_xid = pg_current_xact_id() WHERE p.last_sequence = part.last_sequence;
    PERFORM set_config('trilha.archiving', 'on', true);
    WITH removed AS (DELETE FROM core.event_log e WHERE e.sequence_number BETWEEN start AND upto
        RETURNING e.sequence_number, e.criado_em, core.archive_aggregate_hash(e.origem, e.tenant_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence),
            e.event_id, e.correlacao_id, e.tipo)
    INSERT INTO core.archived_event SELECT * FROM removed;
    PERFORM set_config('trilha.archiving', '', true);
    UPDATE core.archive_part p SET removing_xid = NULL, state = CASE WHEN upto = p.last_sequence THEN 'archived' ELSE p.state END
    WHERE p.last_sequence = part.last_sequence RETURNING p.state INTO part.state;
    PERFORM core.archive_after_remove(upto);
    RETURN part.state;
END
$$;
