-- Counts, without locks, the aggregates that a purge would delete after their messages. Cursor: an aggregate. Reads every aggregate.
CREATE OR REPLACE FUNCTION {{p}}outbox_plan_aggregates(p_older_ms bigint, p_major bigint, p_batch bigint) RETURNS {{p}}outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    r {{p}}outbox_purge_batch := ROW(0, 0, 0, 0, 0, true);
BEGIN
    SELECT count(x.at), {{p}}outbox_to_us(min(x.at)), {{p}}outbox_to_us(max(x.at)), max(x.aggregate_id), 0, count(*) < p_batch INTO r
    FROM (SELECT a.aggregate_id, CASE WHEN a.last_created_at < older
            AND CASE WHEN a.lane_keys THEN (SELECT true FROM {{p}}outbox_lane_key k WHERE k.aggregate_id = a.aggregate_id LIMIT 1) IS NULL ELSE a.awake = 0 END
            AND (SELECT true FROM {{p}}outbox_message_settled s WHERE s.aggregate_id = a.aggregate_id AND s.settled_at >= older LIMIT 1) IS NULL
            AND (SELECT true FROM {{p}}outbox_purged_last v WHERE v.aggregate_id = a.aggregate_id AND (v.lost OR v.delivered_at >= older) LIMIT 1) IS NULL
            THEN a.last_created_at END AS at
        FROM {{p}}outbox_aggregate a WHERE a.aggregate_id > p_major ORDER BY a.aggregate_id LIMIT p_batch OFFSET 0) x;
    RETURN r;
END
$$;
