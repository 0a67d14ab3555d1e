-- Of a destination's lanes that have crashed twice or more, the one that outbox_claim_suspect should lease next: the fewest crashes, then the longest wait.
-- Always one row. The lane's columns are NULL if none may be leased now. any_blamed: a waiting head of the destination has crashed three times.
-- any_expired: outbox_end_expired_leases may yield a lane.
-- A tenant's throttle does not apply, because one result ends a suspicion. A wait that its receiver asked for does.
-- So does p_quota, if other workers have used it up. The leases of p_owner end before the suspect's turn.
-- No locks. Indexes: outbox_lane_crashed, outbox_lane_leased. The cast of the state rules out outbox_lane_due, which holds the whole backlog.
CREATE OR REPLACE FUNCTION {{p}}outbox_next_suspect(p_destination text, p_failed_before_us bigint, p_owner text,
    p_quota bigint)
    RETURNS TABLE (aggregate_id bigint, crashes bigint, due_us bigint, was_accompanied boolean, any_blamed boolean, any_expired boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_sort = off SET jit = off AS $$
DECLARE
    begun constant timestamptz := clock_timestamp();
    d constant smallint := (SELECT o.destination FROM {{p}}outbox_destination o WHERE o.name = p_destination);
BEGIN
    any_expired := EXISTS (SELECT FROM {{p}}outbox_lane l WHERE l.destination = d AND l.state = 'L' AND l.due_at <= begun);
    IF NOT EXISTS (SELECT FROM {{p}}outbox_lease_state(d, '', begun) s WHERE s.paused OR s.probe_at > begun AND EXISTS (
            SELECT FROM {{p}}outbox_breaker_hold h WHERE h.destination = d AND h.failing_since = s.outage_since)) THEN
        SELECT l.aggregate_id, l.expired_leases, {{p}}outbox_to_us(greatest(l.due_at, 'epoch')),
            l.accompanied_sequence IS NOT DISTINCT FROM l.head_sequence
        INTO aggregate_id, crashes, due_us, was_accompanied
        FROM {{p}}outbox_lane l
        WHERE l.destination = d AND l.expired_leases >= 2 AND l.attempts > 0 AND l.state::text = 'R' AND l.due_at <= begun
            AND ({{p}}outbox_to_us(l.failed_at) >= nullif(p_failed_before_us, 0)) IS NOT TRUE
            AND NOT EXISTS (SELECT FROM {{p}}outbox_tenant_pause p WHERE p.destination = d AND p.tenant_id = l.tenant_id)
            AND NOT EXISTS (SELECT FROM {{p}}outbox_tenant_breaker b WHERE b.destination = d AND b.tenant_id = l.tenant_id AND b.retry_at > begun)
            AND (p_quota IS NULL OR p_quota > (SELECT count(*)
                FROM {{p}}outbox_lane q
                WHERE q.destination = d AND q.tenant_id = l.tenant_id AND q.state = 'L' AND q.due_at > begun
                    AND q.lease_owner <> p_owner))
        ORDER BY l.expired_leases, l.due_at LIMIT 1;
    END IF;
    any_blamed := aggregate_id IS NOT NULL AND EXISTS (SELECT FROM {{p}}outbox_lane l
        WHERE l.destination = d AND l.expired_leases >= 3 AND l.attempts > 0 AND l.state::text = 'R');
    RETURN NEXT;
END
$$;
