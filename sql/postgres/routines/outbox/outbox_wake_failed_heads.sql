-- Ends the backoff of up to p_limit failed heads. It keeps the wait after a crash, and any wait that was asked for: that of a breaker, and that of a message
-- which its handler gave back. Such a message is spared although its tenant has no outage.
-- It notifies nobody, so that the calling worker claims the lanes first. Locks: lanes, skipping locked ones. Index: outbox_lane_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_wake_failed_heads(p_destination text, p_limit bigint) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    begun constant timestamptz := clock_timestamp();
    d constant smallint := (SELECT o.destination FROM {{p}}outbox_destination o WHERE o.name = p_destination);
BEGIN
    IF EXISTS (SELECT FROM {{p}}outbox_breaker b WHERE b.destination = d AND b.retry_at > begun) THEN RETURN; END IF;
    UPDATE {{p}}outbox_lane o SET due_at = begun WHERE o.ctid = ANY (ARRAY(SELECT l.ctid FROM {{p}}outbox_lane l
        LEFT JOIN {{p}}outbox_tenant_breaker t ON t.destination = l.destination AND t.tenant_id = l.tenant_id
        WHERE l.destination = d AND l.state = 'R' AND l.due_at > begun AND l.due_at < '9999-12-31 00:00:00+00' AND l.failed_at IS NOT NULL
            AND coalesce(l.expired_leases, 0) = 0 AND (t.retry_at > begun) IS NOT TRUE
            AND (l.spared IS NOT TRUE OR t.state = 'open' OR l.error_code = 'NO_HANDLER')
        LIMIT p_limit FOR UPDATE OF l SKIP LOCKED));
END
$$;
