-- Deletes old marks, after which that destination's next message has no previous one, and then the aggregates that have neither marks nor messages.
-- Locks only aggregates without messages, and skips those that a producer holds. Cursor: a time and an aggregate. Indexes: outbox_purged_due and the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_aggregates(p_older_ms bigint, p_major bigint, p_minor bigint, p_batch bigint, p_user text, p_reason text)
    RETURNS {{p}}outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    after timestamptz := timestamptz 'epoch' + p_major * interval '1 microsecond';
    ids bigint[];
    idle bigint[];
    reached timestamptz;
    marks bigint;
    highest bigint;
    r {{p}}outbox_purge_batch := ROW(0, 0, 0, p_major, p_minor, true);
BEGIN
    IF current_setting('transaction_isolation') <> 'read committed' THEN
        RAISE EXCEPTION 'outbox_purge_aggregates needs a READ COMMITTED transaction: a snapshot could hide a message' USING ERRCODE = 'invalid_transaction_state';
    END IF;
    LOCK TABLE {{p}}outbox_purged IN SHARE ROW EXCLUSIVE MODE;
    SELECT array_agg(x.id ORDER BY x.at, x.id), max(x.at) INTO ids, reached FROM (
        (SELECT p.delivered_at, p.aggregate_id FROM {{p}}outbox_purged p WHERE (p.delivered_at, p.aggregate_id) > (after, p_minor) AND p.delivered_at < older
            ORDER BY 1, 2 LIMIT p_batch)
        UNION ALL (SELECT q.at, q.aggregate_id FROM {{p}}outbox_purge_queue q WHERE q.stage = 'aggregate' AND (q.at, q.aggregate_id) > (after, p_minor) AND q.at < older
            ORDER BY 1, 2 LIMIT p_batch)
        ORDER BY 1, 2 LIMIT p_batch) x (at, id);
    IF ids IS NULL THEN RETURN r; END IF;
    r := ROW(0, 0, 0, {{p}}outbox_to_us(reached), ids[cardinality(ids)], cardinality(ids) < p_batch);
    idle := ARRAY(SELECT a.aggregate_id FROM {{p}}outbox_aggregate a WHERE a.aggregate_id = ANY (ids)
        AND (SELECT true FROM {{p}}outbox_message m WHERE m.aggregate_id = a.aggregate_id LIMIT 1) IS NULL FOR UPDATE SKIP LOCKED);
    -- An aggregate that cannot go yet keeps its marks, so that the next purge finds it again. One that has messages will get new ones.
    ids := ARRAY(SELECT u.id FROM unnest(ids) u (id) LEFT JOIN LATERAL (SELECT * FROM {{p}}outbox_aggregate g WHERE g.aggregate_id = u.id OFFSET 0) a ON true
        WHERE (SELECT true FROM {{p}}outbox_lost x WHERE x.destination = ANY (ARRAY(SELECT d.destination FROM {{p}}outbox_destination d)) AND x.aggregate_id = u.id
                LIMIT 1) IS NULL
            AND (a.aggregate_id IS NULL OR (SELECT true FROM {{p}}outbox_message m WHERE m.aggregate_id = u.id LIMIT 1) OR (u.id IN (SELECT unnest(idle))
                AND CASE WHEN a.lane_keys THEN (SELECT true FROM {{p}}outbox_lane_key k WHERE k.aggregate_id = u.id LIMIT 1) IS NULL ELSE a.awake = 0 END
                AND (SELECT i.closed FROM {{p}}outbox_import_aggregate b JOIN {{p}}outbox_import i ON i.name = b.name
                    WHERE (b.tenant_id, b.aggregate_type, b.aggregate_key) = (a.tenant_id, a.aggregate_type, a.aggregate_key)) IS NOT FALSE)));
    DELETE FROM {{p}}outbox_purged p WHERE p.aggregate_id = ANY (ids) AND p.delivered_at < older
        AND (SELECT v.delivered_at FROM {{p}}outbox_purged_last v WHERE v.aggregate_id = p.aggregate_id AND v.destination = p.destination) < older;
    GET DIAGNOSTICS marks = ROW_COUNT;
    DELETE FROM {{p}}outbox_purge_queue q WHERE q.stage = 'aggregate' AND q.at BETWEEN after AND reached AND q.aggregate_id = ANY (ids);
    WITH gone AS (
        DELETE FROM {{p}}outbox_aggregate a WHERE a.aggregate_id = ANY (ARRAY(SELECT unnest(ids) INTERSECT SELECT unnest(idle))) AND a.last_created_at < older
            AND (SELECT true FROM {{p}}outbox_message m WHERE m.aggregate_id = a.aggregate_id LIMIT 1) IS NULL
            AND (SELECT true FROM {{p}}outbox_purged p WHERE p.aggregate_id = a.aggregate_id LIMIT 1) IS NULL RETURNING a.*),
    renumbered AS (DELETE FROM {{p}}outbox_renumbered n WHERE n.aggregate_id = ANY (ARRAY(SELECT g.aggregate_id FROM gone g))),
    imported AS (DELETE FROM {{p}}outbox_import_aggregate b USING gone g
        WHERE (b.tenant_id, b.aggregate_type, b.aggregate_key) = (g.tenant_id, g.aggregate_type, g.aggregate_key))
    SELECT count(*), {{p}}outbox_to_us(min(g.last_created_at)), {{p}}outbox_to_us(max(g.last_created_at)), max(g.last_sequence)
    INTO r.purged, r.oldest_us, r.newest_us, highest FROM gone g;
    IF r.purged + marks > 0 THEN
        INSERT INTO {{p}}outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
        VALUES ('trilha.outbox-aggregate.purged', 'outbox_aggregate', older, r.purged, p_user, p_reason);
    END IF;
    IF highest > coalesce(pg_sequence_last_value('{{p}}outbox_highest_purged'), 0) THEN PERFORM setval('{{p}}outbox_highest_purged', highest); END IF;
    IF highest >= (SELECT s.first_sequence FROM {{p}}outbox_state s) THEN
        UPDATE {{p}}outbox_state s SET first_sequence = highest + 1 WHERE s.id = 1;
    END IF;
    RETURN r;
END
$$;
