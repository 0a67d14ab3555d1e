-- The events of some types, in the order of the log. Index: event_log_tipo_sequence_idx, one descent per type, then event_log_pkey.
-- Each type gives at most a page of numbers; the page is the smallest of them. A rare type costs its descent, not the log.
-- ANY keeps the type in the ORDER BY, which then only that index gives. With "=" event_log_pkey gives the order too, and a planner whose
-- statistics know of few types walks it: to the log's end, for a type that is rare.
CREATE OR REPLACE FUNCTION core.events_of_types(p_types text[], p_after bigint, p_limit bigint) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
        e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM (SELECT s.sequence_number
            FROM (SELECT DISTINCT pg_catalog.unnest(p_types) AS tipo) t
            CROSS JOIN LATERAL (SELECT l.sequence_number FROM core.event_log l
                WHERE l.tipo = ANY (ARRAY[t.tipo]) AND l.sequence_number > p_after ORDER BY l.tipo, l.sequence_number LIMIT p_limit) s
            ORDER BY s.sequence_number LIMIT p_limit) page
    JOIN core.event_log e ON e.sequence_number = page.sequence_number ORDER BY page.sequence_number
$$;

-- layout: partitioned
CREATE OR REPLACE FUNCTION core.events_of_types(p_types text[], p_after bigint, p_limit bigint) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT * FROM core.partition_events_after_cursors($1, pg_catalog.array_fill($2, ARRAY[pg_catalog.cardinality($1)]), $3)
$$;
