-- When all 63 slots are taken, a new destination takes over the slot of one that nothing uses any more.

-- Audit rows and receipts name a slot. This table says whose it was at their time.
CREATE TABLE {{p}}outbox_former_destination (
    destination smallint    NOT NULL,
    retired_at  timestamptz NOT NULL,
    name        text        NOT NULL,
    CONSTRAINT outbox_former_destination_pkey PRIMARY KEY (destination, retired_at)
);

CREATE FUNCTION {{p}}outbox_destination_name(p_destination smallint, p_at timestamptz) RETURNS text
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT coalesce((SELECT f.name FROM {{p}}outbox_former_destination f WHERE f.destination = p_destination AND f.retired_at >= p_at ORDER BY f.retired_at LIMIT 1),
        (SELECT d.name FROM {{p}}outbox_destination d WHERE d.destination = p_destination))
$$;

-- The slots that no route, worker, grant or lane uses. A worker keeps its destination's number, so one that was seen within a day counts.
CREATE VIEW {{p}}outbox_destination_unused AS
SELECT d.destination FROM {{p}}outbox_destination d
WHERE NOT EXISTS (SELECT FROM {{p}}outbox_route r WHERE r.destination = d.destination)
    AND NOT EXISTS (SELECT FROM {{p}}outbox_worker w WHERE d.name = ANY (string_to_array(w.destinations, ', ')) AND w.expected_by >= now() - interval '1 day')
    AND NOT EXISTS (SELECT FROM {{p}}outbox_lane l WHERE l.destination = d.destination)
    AND NOT EXISTS (SELECT FROM {{p}}outbox_lost x WHERE x.destination = d.destination)
    AND NOT EXISTS (SELECT FROM {{p}}outbox_service_change c WHERE c.destination = d.destination AND c.action = 'trilha.service-grant.granted'
        AND NOT EXISTS (SELECT FROM {{p}}outbox_service_change n WHERE n.id > c.id
            AND (n.credential, n.destination, n.tenant_id, n.company_id, n.operation) = (c.credential, c.destination, c.tenant_id, c.company_id, c.operation)));

-- The caller has locked outbox_destination. Waits for open enqueues, which may still have the old routes, and reads every message.
CREATE FUNCTION {{p}}outbox_destination_take_over(p_name text) RETURNS smallint
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    d smallint;
    used bigint;
BEGIN
    IF current_setting('transaction_isolation') = 'read committed' AND EXISTS (SELECT FROM {{p}}outbox_destination_unused) THEN
        LOCK TABLE {{p}}outbox_purged IN SHARE ROW EXCLUSIVE MODE; -- no purge or resend meanwhile
        BEGIN
            LOCK TABLE {{p}}outbox_routing IN ACCESS EXCLUSIVE MODE;
            -- The error releases the lock, so that producers do not wait for the scan. They must, if this transaction has changed routes that they still see.
            IF NOT EXISTS (SELECT FROM pg_locks k WHERE k.pid = pg_backend_pid() AND k.relation = '{{p}}outbox_routing'::regclass
                    AND k.mode = 'ShareRowExclusiveLock') THEN
                RAISE no_data_found;
            END IF;
        EXCEPTION WHEN no_data_found THEN
        END;
        SELECT coalesce(bit_or(m.destinations), 0) INTO used FROM (SELECT o.destinations FROM {{p}}outbox_message o
            UNION ALL SELECT o.destinations FROM {{p}}outbox_delayed o
            UNION ALL SELECT 1::bigint << o.destination FROM {{p}}outbox_operation o JOIN {{p}}outbox_message k USING (aggregate_id, aggregate_sequence)
                WHERE o.action = 'trilha.outbox-message.discarded') m;
        SELECT min(u.destination) INTO d FROM {{p}}outbox_destination_unused u WHERE (used >> u.destination) & 1 = 0;
    END IF;
    IF d IS NULL THEN
        RAISE EXCEPTION 'an outbox has at most 63 destinations. To free a slot, remove a destination''s routes and service grants, stop its workers and purge its messages'
            USING ERRCODE = 'TL001';
    END IF;
    INSERT INTO {{p}}outbox_former_destination SELECT d, clock_timestamp(), t.name FROM {{p}}outbox_destination t WHERE t.destination = d;
    WITH gone AS (DELETE FROM {{p}}outbox_purged p WHERE p.destination = d RETURNING p.aggregate_id, p.delivered_at)
    INSERT INTO {{p}}outbox_purge_queue SELECT 'aggregate', coalesce(g.delivered_at, now()), g.aggregate_id, 0 FROM gone g ON CONFLICT DO NOTHING;
    DELETE FROM {{p}}outbox_delivery y WHERE y.destination = d;
    DELETE FROM {{p}}outbox_renumbered r WHERE r.destination = d;
    DELETE FROM {{p}}outbox_handler h WHERE h.destination = d;
    DELETE FROM {{p}}outbox_pause p WHERE p.destination = d;
    DELETE FROM {{p}}outbox_breaker b WHERE b.destination = d;
    INSERT INTO {{p}}outbox_breaker (destination, version, dispatch_held) SELECT d, 0, s.dispatch_held FROM {{p}}outbox_state s FOR SHARE;
    UPDATE {{p}}outbox_destination t SET name = p_name WHERE t.destination = d;
    RETURN d;
END
$$;

CREATE OR REPLACE FUNCTION {{p}}outbox_route_add(type_pattern text, destination_name text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
DECLARE
    d smallint;
BEGIN
    LOCK TABLE {{p}}outbox_destination IN SHARE ROW EXCLUSIVE MODE; -- two that add a destination at once
    SELECT t.destination INTO d FROM {{p}}outbox_destination t WHERE t.name = outbox_route_add.destination_name;
    IF d IS NULL THEN
        SELECT min(n) INTO d FROM generate_series(0, 62) n WHERE NOT EXISTS (SELECT 1 FROM {{p}}outbox_destination t WHERE t.destination = n);
        IF d IS NULL THEN
            d := {{p}}outbox_destination_take_over(outbox_route_add.destination_name);
        ELSE
            INSERT INTO {{p}}outbox_destination (destination, name) VALUES (d, outbox_route_add.destination_name);
        END IF;
    END IF;
    INSERT INTO {{p}}outbox_route (type_pattern, destination) VALUES (outbox_route_add.type_pattern, d) ON CONFLICT DO NOTHING;
END
$$;

CREATE OR REPLACE FUNCTION {{p}}outbox_trail(p_operation bigint, p_upkeep bigint, p_limit bigint, p_message uuid)
    RETURNS TABLE (kind bigint, id bigint, at timestamptz, action text, user_name text, reason text, message_id uuid, destination text,
        reconciliation text, subject text, row_count bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_custom_plan AS $$
BEGIN
    RETURN QUERY SELECT x.* FROM (
        (SELECT 0::bigint AS kind, o.id, o.at, o.action, o.user_name, o.reason, o.message_id,
            {{p}}outbox_destination_name(o.destination, o.at), o.reconciliation, NULL::text, NULL::bigint
        FROM {{p}}outbox_operation o WHERE o.id < p_operation AND (p_message IS NULL OR o.message_id = p_message) ORDER BY o.id DESC LIMIT p_limit)
        UNION ALL
        (SELECT 1, u.id, u.at, u.action, u.user_name, u.reason, NULL, NULL, NULL, u.subject, u.row_count
        FROM {{p}}outbox_upkeep u WHERE u.id < p_upkeep AND p_message IS NULL ORDER BY u.id DESC LIMIT p_limit)) x
    ORDER BY min(x.at) OVER (PARTITION BY x.kind ORDER BY x.id DESC) DESC, x.kind, x.id DESC LIMIT p_limit;
END
$$;

CREATE OR REPLACE FUNCTION {{p}}outbox_receipts(p_message uuid)
    RETURNS TABLE (destination text, fact text, revision bigint, operation_id text, stated_at timestamptz, recorded_at timestamptz, source text,
        user_name text, note text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT d.name, f.fact, f.revision, f.operation_id, f.stated_at, f.recorded_at, f.source, f.user_name, f.note
    FROM {{p}}outbox_receipt f CROSS JOIN {{p}}outbox_destination_name(f.destination, f.recorded_at) d (name) WHERE f.message_id = p_message
        AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_message m WHERE m.message_id = p_message
            AND (m.aggregate_id, m.aggregate_sequence) <> (f.aggregate_id, f.aggregate_sequence))
    ORDER BY f.id
$$;

CREATE OR REPLACE FUNCTION {{p}}outbox_service_grants()
    RETURNS TABLE (credential text, destination text, tenant_id text, company_id text, operation text, granted boolean, at timestamptz, user_name text,
        reason text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT DISTINCT ON (c.credential, d.name, c.tenant_id, c.company_id, c.operation) c.credential, d.name, c.tenant_id, nullif(c.company_id, ''),
        c.operation, c.action = 'trilha.service-grant.granted', c.at, c.user_name, c.reason
    FROM {{p}}outbox_service_change c CROSS JOIN {{p}}outbox_destination_name(c.destination, c.at) d (name)
    ORDER BY c.credential, d.name, c.tenant_id, c.company_id, c.operation, c.id DESC
$$;
