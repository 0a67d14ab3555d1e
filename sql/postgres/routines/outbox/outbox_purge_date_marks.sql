-- Dates the marks that have no time of delivery, because an earlier release wrote them or their run was purged in part. Returns whether there may be more.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_date_marks(p_batch bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off AS $$
BEGIN
    LOCK TABLE {{p}}outbox_purged IN SHARE ROW EXCLUSIVE MODE;
    UPDATE {{p}}outbox_purged p SET delivered_at = coalesce((SELECT v.delivered_at FROM {{p}}outbox_purged_last v
        WHERE v.aggregate_id = p.aggregate_id AND v.destination = p.destination), now())
    WHERE p.ctid = ANY (ARRAY(SELECT o.ctid FROM {{p}}outbox_purged o WHERE o.delivered_at IS NULL LIMIT p_batch));
    RETURN FOUND;
END
$$;
