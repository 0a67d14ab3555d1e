-- The circuit breaker of each destination, shared by all workers. Workers compute its state (src/relay/breaker.c); claims obey it.
CREATE TABLE {{p}}outbox_breaker (
    destination   smallint NOT NULL,
    version       bigint   NOT NULL, -- raised by every change
    failing_since timestamptz,       -- the first failure since the destination last accepted a message; NULL: none
    failures      bigint   NOT NULL DEFAULT 0, -- since then
    lanes         bigint   NOT NULL DEFAULT 0, -- that failed since then for the first time
    opened_at     timestamptz,       -- NULL: closed
    probes        bigint   NOT NULL DEFAULT 0, -- that failed since it opened
    probe_at      timestamptz,       -- claims return nothing before it and one lane after it; NULL: no limit
    retry_at      timestamptz,       -- the destination asked for no request before it
    requested     boolean  NOT NULL DEFAULT false, -- an operator asked for the next probe
    error_code    text,
    error_text    text,
    dispatch_held boolean  NOT NULL DEFAULT false, -- a copy of outbox_state's, so that a claim reads one row
    CONSTRAINT outbox_breaker_pkey PRIMARY KEY (destination)
) WITH (fillfactor = 50);

-- For every number that a destination may get.
CREATE FUNCTION {{p}}outbox_hold_copy() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO {{p}}outbox_breaker (destination, version, dispatch_held) SELECT n, 0, NEW.dispatch_held FROM generate_series(0, 62) n
    ON CONFLICT (destination) DO UPDATE SET dispatch_held = NEW.dispatch_held;
    RETURN NULL;
END
$$;
CREATE TRIGGER outbox_state_copies_hold AFTER UPDATE ON {{p}}outbox_state FOR EACH ROW WHEN (NEW.dispatch_held <> OLD.dispatch_held)
    EXECUTE FUNCTION {{p}}outbox_hold_copy();

-- A row for every destination, with the database's clock.
CREATE FUNCTION {{p}}outbox_breakers()
    RETURNS TABLE (destination text, version bigint, failing_since timestamptz, failures bigint, lanes bigint, opened_at timestamptz, probes bigint,
        probe_at timestamptz, retry_at timestamptz, requested boolean, error_code text, error_text text, read_at timestamptz)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET enable_sort = on AS $$
    SELECT d.name, coalesce(b.version, 0), b.failing_since, coalesce(b.failures, 0), coalesce(b.lanes, 0), b.opened_at, coalesce(b.probes, 0), b.probe_at,
        b.retry_at, coalesce(b.requested, false), b.error_code, b.error_text, clock_timestamp()
    FROM {{p}}outbox_destination d LEFT JOIN {{p}}outbox_breaker b ON b.destination = d.destination ORDER BY d.name
$$;

-- Ends the backoff of a destination's lanes. Reads all of its entries in outbox_lane_due. Called inside functions that have set their search path.
CREATE FUNCTION {{p}}outbox_lanes_wake(p_destination smallint) RETURNS void LANGUAGE sql AS $$
    UPDATE {{p}}outbox_lane l SET due_at = clock_timestamp()
    WHERE l.destination = p_destination AND l.state = 'R' AND l.due_at > statement_timestamp() AND l.due_at < '9999-12-31 00:00:00+00';
    SELECT {{p}}outbox_hint()
$$;

-- Stores a new state if the stored one still has p_version; else returns NULL and changes nothing. Heads that died of p_code since p_revive_since
-- get that attempt back; returns how many. p_wake: ends the backoff of the lanes. Locks: the breaker's row, then lanes that are not leased.
CREATE FUNCTION {{p}}outbox_breaker_store(p_destination smallint, p_version bigint, p_failing_since timestamptz, p_failures bigint, p_lanes bigint,
    p_opened_at timestamptz, p_probes bigint, p_probe_at timestamptz, p_retry_at timestamptz, p_requested boolean, p_code text, p_text text,
    p_revive_since timestamptz, p_wake boolean) RETURNS bigint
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
    IF p_wake THEN PERFORM {{p}}outbox_lanes_wake(p_destination); END IF;
    RETURN revived;
END
$$;

-- An operator asks for a probe now, also before a time that the destination named. False: nothing has failed since it last accepted a message.
CREATE FUNCTION {{p}}outbox_breaker_probe(p_destination text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
BEGIN
    UPDATE {{p}}outbox_breaker b SET probe_at = CASE WHEN b.probe_at IS NOT NULL THEN clock_timestamp() END, retry_at = NULL, requested = true,
        version = b.version + 1
    WHERE b.destination = d AND b.failing_since IS NOT NULL;
    IF NOT FOUND THEN RETURN false; END IF;
    PERFORM {{p}}outbox_lanes_wake(d);
    RETURN true;
END
$$;

-- As described in 20261130030000_outbox, and obeys dispatch_held and the breaker. A lease's row has the time of its head's last failure in `since`. The last row
-- has the gate in `taken` (0: shut, 1: a probe, NULL: none), whether the destination is failing in `more`, and the server's start time in `due_at`.
CREATE OR REPLACE FUNCTION {{p}}outbox_claim(p_destination smallint, p_owner text, p_after text, p_limit bigint, p_quota bigint, p_lease_ms bigint,
    p_tenants text[] DEFAULT NULL, p_since timestamptz[] DEFAULT NULL, p_leased_since timestamptz[] DEFAULT NULL, p_failed_before timestamptz DEFAULT NULL)
    RETURNS TABLE (aggregate_id bigint, tenant_id text, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint,
        lease_token bigint, due_at timestamptz, since timestamptz, leased_since timestamptz, taken bigint, more boolean, place tid)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_sort = off SET enable_hashjoin = off SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
    slack constant interval := interval '250 ms'; -- between an enqueue and its commit, mostly
    t text COLLATE "C" := p_after;
    known integer := 1; -- the place in p_tenants of the next one
    known_count integer := coalesce(cardinality(p_tenants), 0);
    next_known text COLLATE "C";
    found_tenant text COLLATE "C";
    wrapped boolean := p_after = '';
    left_over bigint := p_limit;
    visits bigint := 0;
    lowest timestamptz;       -- from where on this tenant is looked at
    lowest_leased timestamptz;
    begun timestamptz;
    lease_end timestamptz;
    in_flight bigint;
    oldest_lease timestamptz;
    share bigint;
    rows_at tid[];            -- where the lanes lie that it gives
    last_due timestamptz;
    gate bigint;              -- lanes that this claim may take: 0, or 1 for a probe; NULL: no limit
    failing boolean;
    held boolean;
    next_probe timestamptz;
BEGIN
    SELECT b.dispatch_held, b.failing_since IS NOT NULL, b.probe_at INTO held, failing, next_probe FROM {{p}}outbox_breaker b WHERE b.destination = p_destination;
    IF held OR next_probe IS NOT NULL THEN
        PERFORM FROM {{p}}outbox_breaker b WHERE b.destination = p_destination AND NOT b.dispatch_held AND b.probe_at <= clock_timestamp() FOR UPDATE SKIP LOCKED;
        gate := FOUND::int;
        left_over := 1;
        p_quota := p_quota * gate; -- a worker of version 0.1.0 expects a row for each tenant that it named
    END IF;
    WHILE left_over > 0 AND visits < 2 * p_limit LOOP
        -- The next tenant: one that is not known, between here and the next known one; or that one; or the end of the list, or of the round.
        next_known := CASE WHEN known <= known_count AND (wrapped OR p_tenants[known] COLLATE "C" > p_after) THEN p_tenants[known] END;
        found_tenant := NULL;
        IF next_known IS NOT NULL THEN
            SELECT l.tenant_id INTO found_tenant FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.state <> 'X' AND l.tenant_id > t AND l.tenant_id < next_known ORDER BY l.tenant_id, l.due_at LIMIT 1;
        ELSIF wrapped AND p_after <> '' THEN
            SELECT l.tenant_id INTO found_tenant FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.state <> 'X' AND l.tenant_id > t AND l.tenant_id <= p_after ORDER BY l.tenant_id, l.due_at LIMIT 1;
        ELSE
            SELECT l.tenant_id INTO found_tenant FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.state <> 'X' AND l.tenant_id > t ORDER BY l.tenant_id, l.due_at LIMIT 1;
        END IF;
        lowest := '-infinity';
        lowest_leased := '-infinity';
        IF found_tenant IS NOT NULL THEN
            t := found_tenant;
        ELSIF next_known IS NOT NULL THEN
            t := next_known;
            lowest := coalesce(p_since[known], lowest);
            lowest_leased := coalesce(p_leased_since[known], lowest_leased);
            known := known + 1;
        ELSE
            t := '';
            EXIT WHEN wrapped;
            wrapped := true;
            CONTINUE;
        END IF;
        visits := visits + 1;
        begun := clock_timestamp();
        lease_end := begun + p_lease_ms * interval '1 ms';
        SELECT count(*), min(l.due_at) INTO in_flight, oldest_lease FROM {{p}}outbox_lane l
        WHERE l.destination = p_destination AND l.tenant_id = t AND l.state = 'L' AND l.due_at > begun AND l.due_at >= lowest_leased;
        share := least(left_over, greatest(p_quota - in_flight, 0));
        -- Up to `begun`: clock_timestamp() is volatile and ends no scan of an index, which would then read every lane in backoff or under lease.
        SELECT array_agg(p.row_at), max(p.was_due) INTO rows_at, last_due
        FROM (SELECT l.ctid AS row_at, l.due_at AS was_due FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.tenant_id = t AND l.state <> 'X' AND l.due_at >= lowest AND l.due_at <= begun
                AND (l.failed_at >= p_failed_before) IS NOT TRUE
            ORDER BY l.due_at LIMIT share FOR UPDATE SKIP LOCKED) p;
        taken := coalesce(cardinality(rows_at), 0);
        IF taken > 0 THEN -- locked, so they stay there; by any other condition a plan might walk every lane of the tenant
            RETURN QUERY UPDATE {{p}}outbox_lane l SET state = 'L', attempts = l.attempts + (l.state = 'L')::int, lease_owner = p_owner,
                lease_token = nextval('{{p}}outbox_lease_token'), due_at = lease_end
            WHERE l.ctid = ANY (rows_at) RETURNING l.aggregate_id, l.tenant_id, l.aggregate_type, l.aggregate_key, l.head_sequence, l.attempts::bigint,
                l.lease_token, l.due_at, l.failed_at, NULL::timestamptz, NULL::bigint, NULL::boolean, l.ctid;
        END IF;
        left_over := left_over - taken;
        -- Cut short by its share: the rest begins at the last that was taken. Else whatever was due is taken, as far as it could be seen.
        tenant_id := t;
        more := taken = share;
        since := nullif(CASE WHEN share = 0 THEN lowest WHEN more THEN greatest(lowest, least(last_due, begun - slack))
            ELSE greatest(lowest, begun - slack) END, '-infinity');
        leased_since := greatest(lowest_leased, least(oldest_lease, lease_end));
        RETURN NEXT;
    END LOOP;
    IF gate IS NOT NULL THEN -- no other probe until this one is settled or its lease ends
        UPDATE {{p}}outbox_breaker b SET probe_at = lease_end, requested = false, version = b.version + 1
        WHERE b.destination = p_destination AND left_over = 0;
    END IF;
    tenant_id := t;
    due_at := pg_postmaster_start_time();
    since := NULL;
    leased_since := NULL;
    taken := gate;
    more := failing;
    RETURN NEXT;
END
$$;

-- A head that an operator retried, corrected or discarded no longer counts towards opening the breaker; else retrying three refused messages would count as six
-- lanes. Skips a locked breaker: its holder may be waiting for the operator's lane.
CREATE FUNCTION {{p}}outbox_breaker_forget_lane() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE {{p}}outbox_breaker b SET lanes = b.lanes - 1, failures = b.failures - 1, version = b.version + 1
    WHERE b.destination IN (SELECT o.destination FROM {{p}}outbox_breaker o
        WHERE o.destination = coalesce(NEW.destination, o.destination) AND o.opened_at IS NULL AND o.lanes > 0 FOR UPDATE SKIP LOCKED);
    RETURN NULL;
END
$$;
CREATE TRIGGER outbox_operation_forgets_lane AFTER INSERT ON {{p}}outbox_operation FOR EACH ROW WHEN (NEW.action <> 'trilha.outbox-message.revealed')
    EXECUTE FUNCTION {{p}}outbox_breaker_forget_lane();
