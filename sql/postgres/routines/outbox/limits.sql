-- A handler's concurrency and rate limit.
--
-- Each worker passes its own values as p_limits, an object with these members:
--   destinations                  The names that share the limits: the handler's own, and during a rename its former.
--   concurrency                   Most leases at once. It may be absent.
--   rate, period_ms, per_tenant   Most messages in any span of that length. They may be absent. A worker sends one
--                                 message for each lease, so the claims count lanes.

-- Makes the claims of all destinations that share the limits take turns until the commit. Returns how many more lanes
-- the limits allow, or NULL if only each tenant is limited.
-- Index: outbox_lane_leased. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_limits_room(p_limits jsonb, p_throttled boolean) RETURNS bigint
    LANGUAGE plpgsql AS $$
DECLARE
    number smallint;
    numbers constant smallint[] := ARRAY(
        SELECT d.destination
        FROM {{p}}outbox_destination d
        WHERE p_limits -> 'destinations' ? d.name
        ORDER BY d.destination);
    begun timestamptz;
    room bigint;
BEGIN
    FOREACH number IN ARRAY numbers LOOP
        PERFORM pg_advisory_xact_lock('{{p}}outbox_lane'::regclass::oid::int, number::int);
    END LOOP;
    begun := clock_timestamp();
    IF p_limits ? 'concurrency' THEN
        SELECT greatest(0, (p_limits ->> 'concurrency')::bigint - count(*))
        INTO room
        FROM {{p}}outbox_lane l
        WHERE l.destination = ANY (numbers) AND l.state = 'L' AND l.due_at > begun;
    END IF;
    IF p_limits -> 'per_tenant' = 'false' THEN
        room := least(room, {{p}}outbox_rate_room(p_limits, '', p_throttled, begun));
    END IF;
    RETURN room;
END
$$;

-- How many more messages the rate allows at p_at, for one tenant or, with '', for all. Throttled tenants get half of a
-- rate that all share. A slot counts until a period after its last claim.
-- Index: outbox_rate_pkey, about 64 entries for each destination. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_rate_room(p_limits jsonb, p_tenant text, p_throttled boolean, p_at timestamptz)
    RETURNS bigint
    LANGUAGE plpgsql AS $$
DECLARE
    rate constant bigint := p_limits ->> 'rate';
BEGIN
    RETURN (
        SELECT greatest(0,
            least(rate - coalesce(sum(r.messages), 0),
                CASE WHEN p_throttled THEN (rate + 1) / 2 - coalesce(sum(r.messages * r.throttled::int), 0) END))
        FROM {{p}}outbox_rate r
        WHERE r.destination_name = ANY (ARRAY(SELECT jsonb_array_elements_text(p_limits -> 'destinations')))
            AND r.tenant_id = p_tenant COLLATE "C"
            AND r.claimed_at > p_at - (p_limits ->> 'period_ms')::bigint * interval '1 ms');
END
$$;

-- Counts the lanes that a claim has leased of one tenant, and deletes expired slots.
-- Indexes: outbox_rate_pkey, outbox_rate_expiry. The caller has called outbox_limits_room.
CREATE OR REPLACE FUNCTION {{p}}outbox_rate_charge(p_destination smallint, p_limits jsonb, p_tenant text,
    p_throttled boolean, p_lanes bigint) RETURNS void
    LANGUAGE plpgsql AS $$
DECLARE
    begun constant timestamptz := clock_timestamp();
    period constant interval := (p_limits ->> 'period_ms')::bigint * interval '1 ms';
    own constant text COLLATE "C" := (SELECT d.name FROM {{p}}outbox_destination d WHERE d.destination = p_destination);
BEGIN
    DELETE FROM {{p}}outbox_rate r WHERE r.destination_name = own AND r.expires_at < begun;
    INSERT INTO {{p}}outbox_rate AS r (destination_name, tenant_id, expires_at, throttled, claimed_at, messages)
    VALUES (own, CASE WHEN p_limits -> 'per_tenant' = 'true' THEN p_tenant ELSE '' END,
        to_timestamp((floor(extract(epoch FROM begun) / extract(epoch FROM period / 32)) + 65)
            * extract(epoch FROM period / 32)),
        p_throttled, begun, p_lanes)
    ON CONFLICT ON CONSTRAINT outbox_rate_pkey DO UPDATE
    SET claimed_at = greatest(r.claimed_at, begun), messages = r.messages + p_lanes;
END
$$;

-- Takes back the count of one lease, which began at p_claimed. Its slot is the first with a claim since then.
-- Locks that slot. Index: outbox_rate_pkey.
CREATE OR REPLACE FUNCTION {{p}}outbox_rate_refund(p_destination text, p_tenant text, p_claimed timestamptz)
    RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE {{p}}outbox_rate r
    SET messages = r.messages - 1
    WHERE (r.destination_name, r.tenant_id, r.expires_at, r.throttled) = (
        SELECT s.destination_name, s.tenant_id, s.expires_at, s.throttled
        FROM {{p}}outbox_rate s
        WHERE s.destination_name = p_destination COLLATE "C"
            AND s.tenant_id = p_tenant COLLATE "C"
            AND s.claimed_at >= p_claimed
        ORDER BY s.claimed_at
        LIMIT 1)
$$;

-- Records the settings that a worker's handlers have of their own. Writes the worker's row.
CREATE OR REPLACE FUNCTION {{p}}outbox_worker_set_limits(p_worker text, p_limits jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE {{p}}outbox_worker w SET limits = p_limits WHERE w.worker = p_worker
$$;

-- The limits of the live workers, once for each destination and set of values. is_waiting: a lane is due and its rate
-- is used up. That is judged as of a quarter of a period ago, since a worker takes new room only at its next poll.
-- No locks. Reads the workers and the recent slots. Index: outbox_lane_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_limits()
    RETURNS TABLE (destination text, workers text, limits jsonb, is_waiting boolean)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT x.name, x.workers, x.limits,
        x.limits ? 'rate'
            AND EXISTS (
                SELECT FROM (
                    SELECT r.tenant_id
                    FROM {{p}}outbox_rate r
                    WHERE x.limits -> 'destinations' ? r.destination_name
                        AND (r.tenant_id <> '') = (x.limits -> 'per_tenant' = 'true')
                        AND r.claimed_at
                            > statement_timestamp() - (x.limits ->> 'period_ms')::bigint * interval '1250 us'
                    GROUP BY r.tenant_id
                    HAVING sum(r.messages) >= (x.limits ->> 'rate')::bigint) spent
                JOIN {{p}}outbox_destination d ON d.name = x.name
                WHERE EXISTS (
                    SELECT FROM {{p}}outbox_lane l
                    WHERE l.destination = d.destination
                        AND l.tenant_id >= spent.tenant_id
                        AND spent.tenant_id IN ('', l.tenant_id)
                        AND l.state <> 'X'
                        AND l.due_at <= statement_timestamp() OFFSET 0))
    FROM (
        SELECT e.key AS name, e.value AS limits, string_agg(w.worker, ', ' ORDER BY w.started_at, w.worker) AS workers
        FROM {{p}}outbox_worker w, jsonb_each(w.limits) e
        WHERE w.expected_by >= statement_timestamp()
        GROUP BY e.key, e.value) x
$$;
