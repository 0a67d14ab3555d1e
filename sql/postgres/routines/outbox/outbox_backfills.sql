-- Every backfill. purged_before is set if a purge may have deleted messages that it asks for. No locks.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfills()
    RETURNS TABLE (destination text, state text, percent bigint, added bigint, erased bigint, overtaken bigint,
        purged_before timestamptz, requested_at timestamptz)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT b.destination_name,
        CASE WHEN b.state = 'requested' AND r.destination_name IS NULL THEN 'unrouted' ELSE b.state END,
        CASE WHEN b.state = 'ended' THEN 100 ELSE 100 * b.after_aggregate / (coalesce(b.last_aggregate, 0) + 1) END,
        b.added, b.erased, b.overtaken,
        CASE WHEN b.purged_before > (
            SELECT min(t.since) FROM {{p}}outbox_backfill_type t WHERE t.destination_name = b.destination_name)
        THEN b.purged_before END,
        b.requested_at
    FROM {{p}}outbox_backfill b
    LEFT JOIN {{p}}outbox_backfill_running r ON r.destination_name = b.destination_name
$$;
