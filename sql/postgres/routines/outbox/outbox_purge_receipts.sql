-- Deletes a batch of old receipts whose messages are purged.
-- Ids rise with time, so it ends at the first receipt that is too young. It passes over those dated in the future, and those whose message is kept.
-- With p_messages_ms it only counts, also the receipts of messages that a purge with that retention would delete. Cursor: a receipt.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_receipts(p_older_ms bigint, p_major bigint, p_batch bigint, p_messages_ms bigint, p_user text, p_reason text)
    RETURNS {{p}}outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    ids bigint[] := '{}';
    seen bigint := 0;
    f record;
    r {{p}}outbox_purge_batch := ROW(0, 0, 0, p_major, 0, true);
BEGIN
    FOR f IN SELECT o.id, o.recorded_at, o.aggregate_id, o.aggregate_sequence FROM {{p}}outbox_receipt o WHERE o.id > p_major ORDER BY o.id LIMIT p_batch LOOP
        EXIT WHEN f.recorded_at BETWEEN older AND clock_timestamp();
        seen := seen + 1;
        r.next_major := f.id;
        CONTINUE WHEN f.recorded_at >= older OR EXISTS (SELECT FROM {{p}}outbox_message_settled s
            WHERE s.aggregate_id = f.aggregate_id AND s.aggregate_sequence = f.aggregate_sequence
                AND (p_messages_ms IS NULL OR s.settled_at >= clock_timestamp() - p_messages_ms * interval '1 ms'
                    OR s.settled_at = s.created_at)); -- not acknowledged
        ids := ids || f.id;
    END LOOP;
    r.ended := seen < p_batch;
    IF cardinality(ids) = 0 THEN RETURN r; END IF;
    IF p_messages_ms IS NOT NULL THEN
        SELECT count(*), {{p}}outbox_to_us(min(o.recorded_at)), {{p}}outbox_to_us(max(o.recorded_at)) INTO r.purged, r.oldest_us, r.newest_us
        FROM {{p}}outbox_receipt o WHERE o.id = ANY (ids);
        RETURN r;
    END IF;
    PERFORM set_config('trilha.purges_receipts', 'on', true);
    WITH gone AS (DELETE FROM {{p}}outbox_receipt o WHERE o.id = ANY (ids) RETURNING o.recorded_at)
    SELECT count(*), {{p}}outbox_to_us(min(g.recorded_at)), {{p}}outbox_to_us(max(g.recorded_at)) INTO r.purged, r.oldest_us, r.newest_us FROM gone g;
    PERFORM set_config('trilha.purges_receipts', '', true);
    INSERT INTO {{p}}outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
    VALUES ('trilha.outbox-receipt.purged', 'outbox_receipt', older, r.purged, p_user, p_reason);
    RETURN r;
END
$$;
