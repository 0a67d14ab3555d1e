-- Deletes up to p_limit of them, and as many finished reprocessing requests of that age. Returns the number of dead letters. Skips locked rows.
CREATE OR REPLACE FUNCTION core.dead_letters_purge(p_age_ms bigint, p_limit bigint, p_user text) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    before CONSTANT timestamptz := clock_timestamp() - p_age_ms * interval '1 millisecond';
    chosen CONSTANT bigint[] := ARRAY(SELECT d.id FROM core.dead_letter_queue d
        WHERE d.id = ANY (ARRAY(SELECT core.dead_letters_purgeable(before, p_limit))) AND d.status || '' = 'resolved'
            AND coalesce(d.resolvido_em, d.ultima_tentativa) < before FOR UPDATE SKIP LOCKED);
    numbers bigint[];
BEGIN
    DELETE FROM core.reprocess_request r WHERE r.id = ANY (ARRAY(SELECT o.id FROM core.reprocess_request o ORDER BY o.id LIMIT p_limit))
        AND r.status IN ('done', 'withdrawn') AND coalesce(r.done_at, r.created_at) < before;
    IF chosen = '{}' THEN RETURN 0; END IF;
    DELETE FROM core.dead_letter_lease l WHERE l.dead_letter_id = ANY (chosen);
    DELETE FROM core.dead_letter_cause c WHERE c.dead_letter_id = ANY (chosen);
    DELETE FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = ANY (chosen);
    WITH purged AS (DELETE FROM core.dead_letter_queue d WHERE d.id = ANY (chosen) RETURNING d.colonia, d.event_id, d.sequence_number),
    failures AS (DELETE FROM core.kafka_failure f USING purged p WHERE (f.colonia, f.event_id) = (p.colonia, p.event_id))
    SELECT array_agg(p.sequence_number) INTO numbers FROM purged p WHERE p.sequence_number <= (SELECT core.archive_horizon());
    -- The next sweep deletes the keys that stayed for these dead letters.
    IF numbers IS NOT NULL THEN
        UPDATE core.archive_part p SET keys_swept_to = p.first_sequence - 1 WHERE p.keys_swept_to IS NOT NULL AND p.last_sequence = ANY (ARRAY(
            SELECT (SELECT min(o.last_sequence) FROM core.archive_part o WHERE o.last_sequence >= n) FROM unnest(numbers) n));
    END IF;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES ('dead-letter-queue', 'resolved', 'Deleted', 'trilha.dead-letter-queue.purged', p_user, jsonb_build_object('purged', cardinality(chosen), 'age_ms', p_age_ms));
    RETURN cardinality(chosen);
END
$$;
