-- Deletes up to p_limit rows that last advanced longer ago than p_age_ms, and returns their number. The newest row stays, as evidence that an outbox has
-- relayed to this log. Skips the rows that a worker has locked. Index: outbox_progress_relayed_idx.
CREATE OR REPLACE FUNCTION core.outbox_progress_expire(p_age_ms bigint, p_limit bigint) RETURNS bigint
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
DECLARE
    before CONSTANT date := ((clock_timestamp() - p_age_ms * interval '1 millisecond') AT TIME ZONE 'UTC')::date;
    deleted bigint;
BEGIN
    DELETE FROM core.outbox_progress p WHERE p.aggregate_hash = ANY (ARRAY(SELECT o.aggregate_hash FROM core.outbox_progress o
        WHERE o.relayed_on < before AND o.aggregate_hash <> (SELECT n.aggregate_hash FROM core.outbox_progress n ORDER BY n.relayed_on DESC LIMIT 1)
        ORDER BY o.relayed_on LIMIT p_limit FOR UPDATE SKIP LOCKED));
    GET DIAGNOSTICS deleted = ROW_COUNT;
    RETURN deleted;
END
$$;
