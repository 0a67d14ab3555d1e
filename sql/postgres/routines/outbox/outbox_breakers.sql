-- Lists the circuit breakers.
-- A row for every destination, with the database's clock.
CREATE OR REPLACE FUNCTION {{p}}outbox_breakers()
    RETURNS TABLE (destination text, version bigint, failing_since timestamptz, failures bigint, lanes bigint, opened_at timestamptz, probes bigint,
        probe_at timestamptz, retry_at timestamptz, requested boolean, error_code text, error_text text, read_at timestamptz)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET enable_sort = on AS $$
    SELECT d.name, coalesce(b.version, 0), b.failing_since, coalesce(b.failures, 0), coalesce(b.lanes, 0), b.opened_at, coalesce(b.probes, 0), b.probe_at,
        b.retry_at, coalesce(b.requested, false), b.error_code, b.error_text, clock_timestamp()
    FROM {{p}}outbox_destination d LEFT JOIN {{p}}outbox_breaker b ON b.destination = d.destination ORDER BY d.name
$$;
