-- Enqueueing several messages at once.

-- Enqueues messages as outbox_save would, each aggregate's in the order given. It locks the aggregates in the order of
-- (tenant, type, key). p_routed and p_destinations pair each type with the destinations that the caller expects.
-- Returns the number of messages, and after it a line for each pair: its outbox_route_state.
CREATE OR REPLACE FUNCTION {{p}}outbox_save_all(p_tenants text[], p_types text[], p_keys text[], p_names text[],
    p_versions text[], p_payloads text[], p_origin text, p_correlations uuid[], p_messages uuid[], p_companies text[],
    p_causations uuid[], p_traces text[], p_routed text[], p_destinations text[]) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    answer text := cardinality(p_messages);
    left_out bigint[];
BEGIN
    FOR i IN 1..cardinality(p_routed) LOOP
        PERFORM FROM (
            SELECT g.destinations
            FROM {{p}}outbox_routing g
            WHERE g.lowest <= p_routed[i] COLLATE "C"
            ORDER BY g.lowest DESC
            LIMIT 1) r
        JOIN {{p}}outbox_destination d ON (r.destinations >> d.destination) & 1 = 1
        WHERE d.name = p_destinations[i];
        answer := answer || chr(10)
            || CASE WHEN FOUND THEN 'Installed' ELSE {{p}}outbox_route_state(p_routed[i], p_destinations[i]) END;
    END LOOP;
    -- For fewer, starting the large statement costs more than it saves.
    IF cardinality(p_messages) > 3 AND current_setting('transaction_isolation') = 'read committed' THEN
        left_out := {{p}}outbox_save_usual(p_tenants, p_types, p_keys, p_names, p_versions, p_payloads, p_origin,
            p_correlations, p_messages, p_companies, p_causations, p_traces);
        IF left_out = '{}' THEN RETURN answer; END IF;
    END IF;
    PERFORM {{p}}outbox_save_each(p_tenants, p_types, p_keys, p_names, p_versions, p_payloads, p_origin, p_correlations,
        p_messages, p_companies, p_causations, p_traces, left_out);
    RETURN answer;
END
$$;

-- Calls outbox_save for the messages at these places of the arrays, or with NULL for all. The caller has set the search
-- path.
CREATE OR REPLACE FUNCTION {{p}}outbox_save_each(p_tenants text[], p_types text[], p_keys text[], p_names text[],
    p_versions text[], p_payloads text[], p_origin text, p_correlations uuid[], p_messages uuid[], p_companies text[],
    p_causations uuid[], p_traces text[], p_places bigint[]) RETURNS void
    LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    -- PostgreSQL calls a volatile function after the sort.
    PERFORM {{p}}outbox_save(m.tenant, m.type, m.key, m.name, m.version, m.payload, p_origin, m.correlation, m.id,
        m.company, m.causation, m.trace, NULL, NULL, NULL, NULL, NULL)
    FROM unnest(p_tenants, p_types, p_keys, p_names, p_versions, p_payloads, p_correlations, p_messages, p_companies,
            p_causations, p_traces)
        WITH ORDINALITY m (tenant, type, key, name, version, payload, correlation, id, company, causation, trace, place)
    WHERE p_places IS NULL OR m.place IN (SELECT unnest(p_places))
    ORDER BY m.tenant COLLATE "C", m.type COLLATE "C", m.key COLLATE "C", m.place;
END
$$;

-- The usual case of outbox_save for many messages, with one statement for each table. It needs READ COMMITTED.
-- Returns the places of the messages that it leaves to outbox_save, whose aggregates it has locked: those with lane
-- keys, and those that this transaction may have written before, whose counter outbox_save can defer.
-- NULL: it has done nothing, because a message or a route is unusual.
-- The planner expects ten elements in an array, and would join them with nested loops. The caller has set the search
-- path.
CREATE OR REPLACE FUNCTION {{p}}outbox_save_usual(p_tenants text[], p_types text[], p_keys text[], p_names text[],
    p_versions text[], p_payloads text[], p_origin text, p_correlations uuid[], p_messages uuid[], p_companies text[],
    p_causations uuid[], p_traces text[]) RETURNS bigint[]
    LANGUAGE plpgsql SET enable_nestloop = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    name text;
    names text[];
    route record;
    targets bigint[]; -- of each name
    minimum bigint;
    first bigint;     -- the sequence with which a new aggregate begins
    left_out bigint[];
    raced bigint[];
    shifts bigint[];
BEGIN
    BEGIN
        SELECT array_agg(DISTINCT m.name COLLATE "C")
        INTO names
        FROM unnest(p_tenants, p_types, p_keys, p_names, p_versions, p_payloads, p_correlations, p_companies, p_traces)
            m (tenant, type, key, name, version, payload, correlation, company, trace)
        HAVING every(({{p}}outbox_is_usual(m.tenant, m.type, m.key, m.name, m.version, m.payload, p_origin,
            m.correlation) AND {{p}}outbox_is_usual(m.company, m.trace, NULL)) IS TRUE);
    EXCEPTION WHEN data_exception OR statement_too_complex THEN
    END;
    IF names IS NULL THEN RETURN NULL; END IF;
    FOREACH name IN ARRAY names LOOP
        SELECT *
        INTO route
        FROM {{p}}outbox_routing r
        WHERE r.lowest <= name COLLATE "C"
        ORDER BY r.lowest DESC
        LIMIT 1;
        IF route.destinations IS NULL OR route.lane_keys THEN RETURN NULL; END IF;
        targets := targets || route.destinations;
    END LOOP;
    minimum := {{p}}outbox_minimum_sequence(route.minimum_sequence, '{{p}}outbox_restore_step'::regclass);
    first := greatest(minimum, pg_sequence_last_value('{{p}}outbox_highest_purged') + 1);

    WITH given AS MATERIALIZED (
        SELECT m.*, targets[array_position(names, m.name COLLATE "C")] AS bits,
            row_number() OVER (
                PARTITION BY m.tenant COLLATE "C", m.type COLLATE "C", m.key COLLATE "C"
                ORDER BY m.place DESC ROWS CURRENT ROW) - 1 AS later
        FROM unnest(p_tenants, p_types, p_keys, p_names, p_versions, p_payloads, p_correlations, p_messages,
                p_companies, p_causations, p_traces)
            WITH ORDINALITY m (tenant, type, key, name, version, payload, correlation, id, company, causation, trace,
                place)
    ), counted AS (
        INSERT INTO {{p}}outbox_aggregate AS k
            (tenant_id, aggregate_type, aggregate_key, last_sequence, last_created_at, awake, woken)
        SELECT g.tenant COLLATE "C", g.type COLLATE "C", g.key COLLATE "C", first + max(g.later),
            clock_timestamp() + max(g.later) * interval '1 us', bit_or(g.bits), bit_or(g.bits)
        FROM given g
        GROUP BY 1, 2, 3
        ORDER BY 1, 2, 3
        ON CONFLICT (tenant_id, aggregate_type, aggregate_key) DO UPDATE
        SET last_sequence = greatest(k.last_sequence + 1, minimum) + (EXCLUDED.last_sequence - first),
            last_created_at = greatest(k.last_created_at, clock_timestamp())
                + (EXCLUDED.last_sequence - first) * interval '1 us',
            woken = EXCLUDED.awake & ~k.awake, awake = k.awake | EXCLUDED.awake
        WHERE NOT k.deferred AND NOT k.lane_keys AND k.last_created_at < transaction_timestamp()
        RETURNING k.tenant_id, k.aggregate_type, k.aggregate_key, k.aggregate_id, k.last_sequence, k.last_created_at,
            k.woken,
            -- A purge may have deleted an earlier row of a new aggregate meanwhile.
            greatest(0, CASE WHEN k.xmax = 0 THEN pg_sequence_last_value('{{p}}outbox_highest_purged') + 1 - first END)
                AS shift
    ), numbered AS MATERIALIZED (
        SELECT g.*, c.aggregate_id, c.last_sequence + c.shift - g.later AS sequence,
            c.last_created_at - g.later * interval '1 us' AS at, -- a receiver may order by the time
            c.woken & g.bits AS wakes, c.shift
        FROM given g
        LEFT JOIN counted c ON (c.tenant_id, c.aggregate_type, c.aggregate_key)
            = (g.tenant COLLATE "C", g.type COLLATE "C", g.key COLLATE "C")
    ), lanes AS (
        INSERT INTO {{p}}outbox_lane
            (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key, head_sequence)
        SELECT DISTINCT ON (n.aggregate_id, d.destination) d.destination, n.tenant, n.at, n.aggregate_id, n.type, n.key,
            n.sequence
        FROM numbered n
        JOIN (
            SELECT o.destination
            FROM {{p}}outbox_destination o
            WHERE (1::bigint << o.destination) & (SELECT bit_or(t) FROM unnest(targets) t) <> 0) d
            ON (n.wakes >> d.destination) & 1 = 1
        ORDER BY n.aggregate_id, d.destination, n.sequence
    ), messages AS (
        INSERT INTO {{p}}outbox_message (aggregate_id, aggregate_sequence, destinations, created_at, message_id,
            tenant_id, company_id, aggregate_type, aggregate_key, message_type, version, origin, correlation_id,
            causation_id, traceparent, occurred_at, payload)
        SELECT n.aggregate_id, n.sequence, n.bits, n.at, n.id, n.tenant, n.company, n.type, n.key, n.name, n.version,
            p_origin, n.correlation, n.causation, n.trace, n.at, n.payload
        FROM numbered n
        WHERE n.aggregate_id IS NOT NULL
    )
    SELECT coalesce(array_agg(n.place) FILTER (WHERE n.aggregate_id IS NULL), '{}'),
        array_agg(n.aggregate_id) FILTER (WHERE n.shift > 0 AND n.later = 0),
        array_agg(n.shift) FILTER (WHERE n.shift > 0 AND n.later = 0)
    INTO left_out, raced, shifts
    FROM numbered n;
    FOR i IN 1..coalesce(cardinality(raced), 0) LOOP
        UPDATE {{p}}outbox_aggregate k
        SET last_sequence = k.last_sequence + shifts[i]
        WHERE k.aggregate_id = raced[i];
    END LOOP;
    RETURN left_out;
END
$$;
