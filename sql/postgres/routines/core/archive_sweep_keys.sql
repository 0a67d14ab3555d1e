-- Deletes up to p_limit keys of the oldest expired part that has any to delete. Returns whether it got further. It blocks no publisher.
-- These keys stay: the log's first, which names the log; each part's last; erasure tombstones, which would be published again; and those of
-- dead letters and of events that a concurrent consumer has finished ahead of its cursor.
CREATE OR REPLACE FUNCTION core.archive_sweep_keys(p_limit bigint) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET plan_cache_mode = force_custom_plan SET row_security = off SET jit = off AS $$
DECLARE
    part core.archive_part;
    obstacle text;
    upto bigint;
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    SELECT p.* INTO part FROM core.archive_part p WHERE p.keys_swept_to < p.last_sequence ORDER BY p.last_sequence LIMIT 1;
    IF NOT FOUND THEN RETURN false; END IF;
    upto := least(part.last_sequence, (SELECT w.sequence_number - 1 FROM core.archive_first_awaited() w),
        (SELECT a.sequence_number FROM core.archived_event a WHERE a.sequence_number > part.keys_swept_to ORDER BY a.sequence_number OFFSET p_limit - 1 LIMIT 1));
    IF upto <= part.keys_swept_to THEN RETURN false; END IF;
    LOCK TABLE core.archived_event, core.event_key IN ROW EXCLUSIVE MODE;
    obstacle := (SELECT min(o) FROM core.archive_expiry_obstacles() o);
    IF obstacle IS NOT NULL THEN RAISE EXCEPTION 'ids cannot expire: %', obstacle USING ERRCODE = 'TL064'; END IF;
    UPDATE core.archive_part p SET removing_xid = pg_current_xact_id() WHERE p.last_sequence = part.last_sequence;
    WITH swept AS (DELETE FROM core.archived_event a
        WHERE a.sequence_number > part.keys_swept_to AND a.sequence_number <= upto AND a.sequence_number <> part.last_sequence
            AND NOT (part.total_parts = 1 AND a.sequence_number = part.first_sequence) AND a.tipo <> 'trilha.titular_apagado'
            AND (SELECT 1 FROM core.dead_letter_queue d WHERE d.event_id = a.event_id LIMIT 1) IS NULL
            AND a.sequence_number NOT IN (SELECT g.sequence_number FROM core.consumer_progress g)
        RETURNING a.event_id)
    DELETE FROM core.event_key k WHERE k.event_id = ANY (ARRAY(SELECT s.event_id FROM swept s));
    UPDATE core.archive_part p SET removing_xid = NULL, keys_swept_to = upto WHERE p.last_sequence = part.last_sequence;
    RETURN true;
END
$$;
