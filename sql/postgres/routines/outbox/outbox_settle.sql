-- outbox_settle_lanes for the workers of 0.1.0, which name no messages.
CREATE OR REPLACE FUNCTION {{p}}outbox_settle(p_destination smallint, p_places tid[], p_tenants text[], p_dues timestamptz[], p_aggregates bigint[],
    p_tokens bigint[], p_nexts bigint[], p_drained bigint[], p_delays bigint[], p_codes text[], p_errors text[]) RETURNS TABLE (settled boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN QUERY SELECT s.settled FROM {{p}}outbox_settle(p_destination, p_places, p_tenants, p_dues, p_aggregates, p_tokens, p_nexts, p_drained, p_delays,
        p_codes, p_errors, NULL, pg_postmaster_start_time()) s;
END
$$;

-- outbox_settle_lanes for the workers of 0.6.0 and earlier, which encode a lane's outcome in two numbers.
CREATE OR REPLACE FUNCTION {{p}}outbox_settle(p_destination smallint, p_places tid[], p_tenants text[], p_dues timestamptz[], p_aggregates bigint[],
    p_tokens bigint[], p_nexts bigint[], p_drained bigint[], p_delays bigint[], p_codes text[], p_errors text[], p_messages uuid[], p_server timestamptz)
    RETURNS TABLE (settled boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    outcomes text[] := '{}';
    delays bigint[] := '{}';
BEGIN
    FOR i IN 1 .. coalesce(cardinality(p_tenants), 0) LOOP
        outcomes[i] := CASE
            WHEN p_delays[i] IS NULL AND p_drained[i] = 1 THEN 'drained'
            WHEN p_delays[i] IS NULL THEN 'released'
            WHEN p_delays[i] = -1 THEN 'dead'
            WHEN p_delays[i] = -2 THEN 'held'
            WHEN p_drained[i] = 2 THEN 'spared'
            ELSE 'failed' END;
        delays[i] := greatest(coalesce(p_delays[i], -p_drained[i]), 0);
    END LOOP;
    RETURN QUERY SELECT s.settled FROM {{p}}outbox_settle_lanes(p_destination, p_places, p_tenants, p_dues, p_aggregates,
        p_tokens, p_nexts, outcomes, delays, p_codes, p_errors, p_messages, p_server) s;
END
$$;
