-- Deletes a batch of messages that were settled longer ago than p_older_ms.
-- Cursor: a time and an aggregate. The lock excludes other purges and resends. Indexes: outbox_delivery_due and the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_due_messages(p_older_ms bigint, p_major bigint, p_minor bigint, p_batch bigint, p_user text, p_reason text)
    RETURNS {{p}}outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    after timestamptz := timestamptz 'epoch' + p_major * interval '1 microsecond';
    ids bigint[];
    reached timestamptz;
    r {{p}}outbox_purge_batch := ROW(0, 0, 0, p_major, p_minor, true);
BEGIN
    LOCK TABLE {{p}}outbox_purged IN SHARE ROW EXCLUSIVE MODE;
    IF EXISTS (SELECT FROM {{p}}outbox_backfill_running) THEN RETURN r; END IF; -- it may need any message
    SELECT array_agg(x.id ORDER BY x.at, x.id), max(x.at) INTO ids, reached FROM (
        (SELECT y.delivered_at, y.aggregate_id FROM {{p}}outbox_delivery y WHERE (y.delivered_at, y.aggregate_id) > (after, p_minor) AND y.delivered_at < older
            ORDER BY 1, 2 LIMIT p_batch)
        UNION ALL (SELECT q.at, q.aggregate_id FROM {{p}}outbox_purge_queue q WHERE q.stage = 'message' AND (q.at, q.aggregate_id) > (after, p_minor) AND q.at < older
            ORDER BY 1, 2 LIMIT p_batch)
        ORDER BY 1, 2 LIMIT p_batch) x (at, id);
    IF ids IS NULL THEN RETURN r; END IF;
    WITH prefix AS MATERIALIZED (SELECT * FROM {{p}}outbox_purge_prefixes(ids, older, p_batch)),
    gone AS (
        DELETE FROM {{p}}outbox_message m USING prefix f WHERE m.aggregate_id = f.aggregate AND m.aggregate_sequence <= f.last
        RETURNING m.aggregate_id, m.aggregate_sequence, m.destinations, m.message_id, m.created_at),
    marked AS (
        INSERT INTO {{p}}outbox_purged (aggregate_id, destination, last_sequence)
        SELECT g.aggregate_id, d.destination, max(g.aggregate_sequence) FROM gone g JOIN {{p}}outbox_destination d ON (g.destinations >> d.destination) & 1 = 1
        WHERE NOT EXISTS (SELECT FROM {{p}}outbox_operation o WHERE o.aggregate_id = g.aggregate_id AND o.aggregate_sequence = g.aggregate_sequence
            AND o.destination = d.destination AND o.action = 'trilha.outbox-message.discarded')
        GROUP BY 1, 2 ON CONFLICT (aggregate_id, destination) DO UPDATE SET last_sequence = excluded.last_sequence),
    emptied AS (UPDATE {{p}}outbox_revision v SET payload = NULL WHERE v.message_id = ANY (ARRAY(SELECT g.message_id FROM gone g)) AND v.payload IS NOT NULL)
    SELECT count(*), {{p}}outbox_to_us(min(g.created_at)), {{p}}outbox_to_us(max(g.created_at)) INTO r.purged, r.oldest_us, r.newest_us FROM gone g;
    DELETE FROM {{p}}outbox_delivery y WHERE y.aggregate_id = ANY (ids) AND y.sequence_to < coalesce(
        (SELECT min(m.aggregate_sequence) FROM {{p}}outbox_message m WHERE m.aggregate_id = y.aggregate_id), 9223372036854775807);
    DELETE FROM {{p}}outbox_purge_queue q WHERE q.stage = 'message' AND q.at BETWEEN after AND reached
        AND (SELECT true FROM {{p}}outbox_message m WHERE m.aggregate_id = q.aggregate_id AND m.aggregate_sequence = q.aggregate_sequence) IS NULL;
    IF r.purged > 0 THEN
        INSERT INTO {{p}}outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
        VALUES ('trilha.outbox-message.purged', 'outbox_message', older, r.purged, p_user, p_reason);
    END IF;
    r.ended := r.purged < p_batch AND cardinality(ids) < p_batch;
    IF r.purged < p_batch THEN -- otherwise these aggregates may have more
        r.next_major := {{p}}outbox_to_us(reached);
        r.next_minor := ids[cardinality(ids)];
    END IF;
    RETURN r;
END
$$;
