-- How many lanes a claim may take from a destination that is paused or has a probe time: 0, 1 for a probe, or NULL for no limit. For a probe it locks the
-- breaker's row. A worker that started after the last probe may probe at once, because its settings may have been corrected.
-- The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_claim_gate(p_destination smallint, p_started timestamptz) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    seen record;
BEGIN
    SELECT b.dispatch_held, b.crash_pause_until, b.version, b.probe_at, b.retry_at, h.probed_at INTO seen
    FROM {{p}}outbox_breaker b LEFT JOIN {{p}}outbox_breaker_hold h ON h.destination = b.destination AND h.failing_since = b.failing_since
    WHERE b.destination = p_destination;
    IF seen.dispatch_held OR seen.crash_pause_until > clock_timestamp() THEN RETURN 0; END IF;
    IF seen.probe_at IS NULL OR seen.probed_at IS NULL THEN RETURN NULL; END IF;
    PERFORM FROM {{p}}outbox_breaker b WHERE b.destination = p_destination AND b.version = seen.version AND NOT b.dispatch_held
        AND (b.probe_at <= clock_timestamp() OR (seen.probed_at < p_started AND (b.retry_at > clock_timestamp()) IS NOT TRUE)) FOR UPDATE SKIP LOCKED;
    RETURN FOUND::int;
END
$$;
