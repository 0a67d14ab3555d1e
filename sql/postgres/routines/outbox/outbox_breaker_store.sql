-- For the workers of 0.2.0 and 0.3.0.
-- Stores a new state if the stored one still has p_version; else returns NULL and changes nothing. Heads that died of p_code since p_revive_since
-- get that attempt back; returns how many. p_wake: ends the backoff of the lanes. Locks: the breaker's row, then lanes that are not leased.
-- p_wake NULL ends the backoff of one lane only, the next that is due.
CREATE OR REPLACE FUNCTION {{p}}outbox_breaker_store(p_destination smallint, p_version bigint, p_failing_since timestamptz, p_failures bigint,
    p_lanes bigint, p_opened_at timestamptz, p_probes bigint, p_probe_at timestamptz, p_retry_at timestamptz, p_requested boolean, p_code text,
    p_text text, p_revive_since timestamptz, p_wake boolean) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    revived bigint := 0;
BEGIN
    INSERT INTO {{p}}outbox_breaker AS b VALUES (p_destination, p_version + 1, p_failing_since, p_failures, p_lanes, p_opened_at, p_probes, p_probe_at,
        p_retry_at, p_requested, p_code, p_text)
    ON CONFLICT (destination) DO UPDATE SET version = EXCLUDED.version, failing_since = p_failing_since, failures = p_failures, lanes = p_lanes,
        opened_at = p_opened_at, probes = p_probes, probe_at = p_probe_at, retry_at = p_retry_at, requested = p_requested, error_code = p_code,
        error_text = p_text
    WHERE b.version = p_version;
    IF NOT FOUND THEN RETURN NULL; END IF;
    IF p_revive_since IS NOT NULL THEN
        UPDATE {{p}}outbox_lane l SET state = 'R', attempts = greatest(l.attempts - 1, 0), due_at = clock_timestamp()
        WHERE l.destination = p_destination AND l.state = 'X' AND l.error_code = p_code AND l.failed_at >= p_revive_since;
        GET DIAGNOSTICS revived = ROW_COUNT;
    END IF;
    IF p_wake IS NULL THEN
        UPDATE {{p}}outbox_lane l SET due_at = clock_timestamp() WHERE l.ctid = (SELECT o.ctid FROM {{p}}outbox_lane o
            WHERE o.destination = p_destination AND o.state = 'R' AND o.due_at > statement_timestamp() AND o.due_at < '9999-12-31 00:00:00+00'
            ORDER BY o.due_at LIMIT 1 FOR UPDATE SKIP LOCKED);
    ELSIF p_wake THEN
        PERFORM {{p}}outbox_lanes_wake(p_destination);
    END IF;
    RETURN revived;
END
$$;
