-- Reading the log, and its registry of types.

-- Records when a type was deprecated.
-- A trigger, so that raw SQL keeps it too and no role needs the privilege to choose the time.
CREATE OR REPLACE FUNCTION core.date_deprecation() RETURNS trigger
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    NEW.deprecated_at := CASE WHEN NEW.status = 'deprecated' THEN clock_timestamp() END;
    RETURN NEW;
END
$$;

-- The position of an event, archived or not. Routines that look up an id through it need no partitioned variant.
CREATE OR REPLACE FUNCTION core.event_position_of(p_id uuid) RETURNS SETOF core.event_position LANGUAGE sql STABLE AS $$
    SELECT p.* FROM core.event_position p WHERE p.event_id = p_id
$$;

-- layout: partitioned
CREATE OR REPLACE FUNCTION core.event_position_of(p_id uuid) RETURNS SETOF core.event_position LANGUAGE sql STABLE AS $$
    SELECT * FROM core.partition_event_position_of($1)
$$;

-- A page of the events after a sequence number, in the order of the log.
CREATE OR REPLACE FUNCTION core.events_after(p_after bigint, p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE sql STABLE AS $$
    SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload,
        e.criado_em, e.tenant_id, e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id,
        e.traceparent, e.tracestate, e.digest, e.sealed
    FROM core.event_log e
    WHERE e.sequence_number > p_after
    ORDER BY e.sequence_number
    LIMIT p_limit
$$;

-- layout: partitioned
CREATE OR REPLACE FUNCTION core.events_after(p_after bigint, p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE sql STABLE AS $$
    SELECT * FROM core.partition_events_after($1, $2)
$$;

-- As core.events_of_types, with a cursor for each type. No type may be repeated.
CREATE OR REPLACE FUNCTION core.events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint)
    RETURNS SETOF core.event_row
    LANGUAGE sql STABLE AS $$
    SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload,
        e.criado_em, e.tenant_id, e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id,
        e.traceparent, e.tracestate, e.digest, e.sealed
    FROM (
        SELECT s.sequence_number
        FROM (SELECT pg_catalog.unnest(p_types) AS tipo, pg_catalog.unnest(p_cursors) AS after) t
        CROSS JOIN LATERAL (
            SELECT l.sequence_number
            FROM core.event_log l
            WHERE l.tipo = ANY (ARRAY[t.tipo]) AND l.sequence_number > t.after
            ORDER BY l.tipo, l.sequence_number
            LIMIT p_limit) s
        ORDER BY s.sequence_number
        LIMIT p_limit) page
    JOIN core.event_log e ON e.sequence_number = page.sequence_number
    ORDER BY page.sequence_number
$$;

-- layout: partitioned
CREATE OR REPLACE FUNCTION core.events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint)
    RETURNS SETOF core.event_row
    LANGUAGE sql STABLE AS $$
    SELECT * FROM core.partition_events_after_cursors($1, $2, $3)
$$;

-- As core.events_of_types for one type, which needs no second index.
CREATE OR REPLACE FUNCTION core.events_of_type(p_type text, p_after bigint, p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE sql STABLE AS $$
    SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload,
        e.criado_em, e.tenant_id, e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id,
        e.traceparent, e.tracestate, e.digest, e.sealed
    FROM core.event_log e
    WHERE e.tipo = ANY (ARRAY[p_type]) AND e.sequence_number > p_after
    ORDER BY e.tipo, e.sequence_number
    LIMIT p_limit
$$;

-- layout: partitioned
CREATE OR REPLACE FUNCTION core.events_of_type(p_type text, p_after bigint, p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE sql STABLE AS $$
    SELECT * FROM core.partition_events_after_cursors(ARRAY[$1], ARRAY[$2], $3)
$$;

-- The events of some types, in the order of the log.
-- Index: event_log_tipo_sequence_idx, one descent per type, then event_log_pkey. Each type gives at most a page of
-- numbers; the page is the smallest of them. A rare type costs its descent, not the log. ANY keeps the type in the
-- ORDER BY, which then only that index gives. With "=" event_log_pkey gives the order too, and a planner whose
-- statistics know of few types walks it: to the log's end, for a type that is rare.
CREATE OR REPLACE FUNCTION core.events_of_types(p_types text[], p_after bigint, p_limit bigint)
    RETURNS SETOF core.event_row
    LANGUAGE sql STABLE AS $$
    SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload,
        e.criado_em, e.tenant_id, e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id,
        e.traceparent, e.tracestate, e.digest, e.sealed
    FROM (
        SELECT s.sequence_number
        FROM (SELECT DISTINCT pg_catalog.unnest(p_types) AS tipo) t
        CROSS JOIN LATERAL (
            SELECT l.sequence_number
            FROM core.event_log l
            WHERE l.tipo = ANY (ARRAY[t.tipo]) AND l.sequence_number > p_after
            ORDER BY l.tipo, l.sequence_number
            LIMIT p_limit) s
        ORDER BY s.sequence_number
        LIMIT p_limit) page
    JOIN core.event_log e ON e.sequence_number = page.sequence_number
    ORDER BY page.sequence_number
$$;

-- layout: partitioned
CREATE OR REPLACE FUNCTION core.events_of_types(p_types text[], p_after bigint, p_limit bigint)
    RETURNS SETOF core.event_row
    LANGUAGE sql STABLE AS $$
    SELECT *
    FROM core.partition_events_after_cursors($1, pg_catalog.array_fill($2, ARRAY[pg_catalog.cardinality($1)]), $3)
$$;

-- The events with these ids. The planner inlines this function and the other reads of core.event_row. Their partitioned
-- variants call a function that plans with its values, because a generic plan locks every partition.
CREATE OR REPLACE FUNCTION core.events_with_ids(p_ids uuid[]) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload,
        e.criado_em, e.tenant_id, e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id,
        e.traceparent, e.tracestate, e.digest, e.sealed
    FROM core.event_log e
    WHERE e.event_id = ANY (p_ids)
$$;

-- layout: partitioned
CREATE OR REPLACE FUNCTION core.events_with_ids(p_ids uuid[]) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT * FROM core.partition_events_with_ids($1)
$$;

-- The number and id of the log's last event; no row if the log is empty.
CREATE OR REPLACE FUNCTION core.newest_event() RETURNS TABLE (sequence_number bigint, event_id uuid)
    LANGUAGE sql STABLE AS $$
    SELECT e.sequence_number, e.event_id
    FROM core.event_log e
    ORDER BY e.sequence_number DESC
    LIMIT 1
$$;

-- layout: partitioned
CREATE OR REPLACE FUNCTION core.newest_event() RETURNS TABLE (sequence_number bigint, event_id uuid)
    LANGUAGE sql STABLE AS $$
    SELECT * FROM core.partition_newest_event()
$$;

-- Forgets which type files were applied.
-- A trigger, so that changes by raw SQL invalidate the digests too.
CREATE OR REPLACE FUNCTION core.registry_forget_applied() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.registry_applied SET applied = '' WHERE applied <> '';
    RETURN NULL;
END
$$;
