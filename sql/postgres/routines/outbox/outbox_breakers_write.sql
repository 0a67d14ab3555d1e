-- Stores changed breakers, in the transaction that settles the lanes which changed them. p_rows is an array of objects with the members read below; the one
-- without a tenant is the destination's. If any stored breaker has another version, it changes nothing and returns NULL. Otherwise it returns how many dead
-- letters it revived.
-- `revive_since` gives the heads that died of `code` since then that attempt back. Concurrent answers arrive out of order, so it includes the first attempts
-- of the second before. `wake` ends the backoff of spared lanes.
-- Locks: the destination's breaker, the tenants' breakers in order, then lanes, skipping locked ones. Indexes: outbox_lane_dead, outbox_lane_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_breakers_write(p_destination smallint, p_rows jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
DECLARE
    r record;
    current_version bigint;
    stored_version bigint;
    row_at tid;
    tenants text[] := '{}';
    rows_at tid[] := '{}'; -- of their locked breakers; NULL: it has none, and only the destination's lock can add one
    lanes_changed bigint;
    revived bigint := 0;
BEGIN
    INSERT INTO {{p}}outbox_breaker (destination, version) VALUES (p_destination, 0) ON CONFLICT DO NOTHING;
    SELECT b.version INTO current_version FROM {{p}}outbox_breaker b WHERE b.destination = p_destination FOR UPDATE;
    FOR r IN SELECT * FROM jsonb_to_recordset(p_rows) x (tenant text, version bigint) ORDER BY x.tenant COLLATE "C" LOOP
        SELECT {{p}}outbox_to_us(b.changed_at), b.ctid INTO stored_version, row_at
        FROM {{p}}outbox_tenant_breaker b
        WHERE b.destination = p_destination AND b.tenant_id = r.tenant
        FOR UPDATE;
        tenants := tenants || r.tenant;
        rows_at := rows_at || row_at;
        IF r.version <> (CASE WHEN r.tenant IS NULL THEN current_version ELSE coalesce(stored_version, 0) END) THEN RETURN NULL; END IF;
    END LOOP;
    FOR r IN SELECT * FROM jsonb_to_recordset(p_rows) x (tenant text, state text, failing_since timestamptz, failures bigint, lanes bigint, opened_at timestamptz,
        probes bigint, probe_at timestamptz, retry_at timestamptz, throttled_until timestamptz, slow_until timestamptz, code text, cause text,
        revive_since timestamptz, wake boolean) LOOP
        row_at := rows_at[array_position(tenants, r.tenant)];
        IF r.tenant IS NULL THEN
            UPDATE {{p}}outbox_breaker b SET version = b.version + 1, failing_since = r.failing_since, failures = r.failures, lanes = r.lanes, opened_at = r.opened_at,
                probes = r.probes, probe_at = r.probe_at, retry_at = r.retry_at, requested = false,
                error_code = CASE WHEN r.state <> 'passing' THEN coalesce(r.code, b.error_code) END,
                error_text = CASE WHEN r.state <> 'passing' THEN coalesce(r.cause, b.error_text) END
            WHERE b.destination = p_destination;
            DELETE FROM {{p}}outbox_breaker_hold h WHERE h.destination = p_destination;
            IF r.state = 'held' THEN INSERT INTO {{p}}outbox_breaker_hold (destination, failing_since) VALUES (p_destination, r.failing_since); END IF;
        ELSIF r.state = 'passing' AND r.throttled_until IS NULL THEN
            DELETE FROM {{p}}outbox_tenant_breaker b WHERE b.destination = p_destination AND b.tenant_id = r.tenant;
        ELSIF row_at IS NULL THEN
            INSERT INTO {{p}}outbox_tenant_breaker (destination, tenant_id, changed_at, state, failing_since, failures, lanes, opened_at, probe_at, retry_at,
                throttled_until, slow_until, error_code)
            VALUES (p_destination, r.tenant, clock_timestamp(), r.state, r.failing_since, r.failures, r.lanes, r.opened_at, r.probe_at, r.retry_at,
                r.throttled_until, r.slow_until, r.code);
        ELSE
            UPDATE {{p}}outbox_tenant_breaker b
            SET changed_at = greatest(clock_timestamp(), b.changed_at + interval '1 us'), state = r.state,
                failing_since = r.failing_since, failures = r.failures, lanes = r.lanes, opened_at = r.opened_at, probe_at = r.probe_at, retry_at = r.retry_at,
                throttled_until = r.throttled_until, slow_until = r.slow_until, error_code = coalesce(r.code, b.error_code)
            WHERE b.ctid = row_at;
        END IF;
        -- Both are planned for their values, so that one tenant's change reads only that tenant's lanes.
        IF r.revive_since IS NOT NULL THEN
            EXECUTE $q$UPDATE {{p}}outbox_lane l SET state = 'R', attempts = greatest(l.attempts - 1, 0), due_at = clock_timestamp(), failed_at = greatest(l.failed_at, $4)
                WHERE l.ctid = ANY (ARRAY(SELECT o.ctid FROM {{p}}outbox_lane o
                    WHERE o.destination = $1 AND ($2 IS NULL OR o.tenant_id = $2) AND o.state = 'X' AND o.error_code = $3 AND o.failed_at >= $4 - interval '1 s'
                        AND (o.failed_at >= $4 OR (SELECT count(*) FROM {{p}}outbox_attempt a
                            WHERE a.aggregate_id = o.aggregate_id AND a.aggregate_sequence = o.head_sequence AND a.destination = $1) = 1)
                    FOR UPDATE SKIP LOCKED))$q$ USING p_destination, r.tenant, r.code, r.revive_since;
            GET DIAGNOSTICS lanes_changed = ROW_COUNT;
            revived := revived + lanes_changed;
        END IF;
        IF r.wake THEN
            EXECUTE $q$UPDATE {{p}}outbox_lane l SET due_at = least(l.failed_at, $3) WHERE l.ctid = ANY (ARRAY(SELECT o.ctid FROM {{p}}outbox_lane o
                WHERE o.destination = $1 AND ($2 IS NULL OR o.tenant_id = $2) AND o.state = 'R' AND o.due_at > $3 AND o.due_at < '9999-12-31 00:00:00+00'
                    AND o.failed_at IS NOT NULL AND (o.spared OR o.attempts = 0) FOR UPDATE SKIP LOCKED))$q$ USING p_destination, r.tenant, clock_timestamp();
        END IF;
    END LOOP;
    RETURN revived;
END
$$;
