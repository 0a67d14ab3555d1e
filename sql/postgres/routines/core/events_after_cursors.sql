-- As core.events_of_types, with a cursor for each type. No type may be repeated.
CREATE OR REPLACE FUNCTION core.events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
        e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM (SELECT s.sequence_number
            FROM (SELECT pg_catalog.unnest(p_types) AS tipo, pg_catalog.unnest(p_cursors) AS after) t
            CROSS JOIN LATERAL (SELECT l.sequence_number FROM core.event_log l
                WHERE l.tipo = ANY (ARRAY[t.tipo]) AND l.sequence_number > t.after ORDER BY l.tipo, l.sequence_number LIMIT p_limit) s
            ORDER BY s.sequence_number LIMIT p_limit) page
    JOIN core.event_log e ON e.sequence_number = page.sequence_number ORDER BY page.sequence_number
$$;

-- layout: partitioned
CREATE OR REPLACE FUNCTION core.events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT * FROM core.partition_events_after_cursors($1, $2, $3)
$$;
