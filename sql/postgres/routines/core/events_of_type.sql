-- As core.events_of_types for one type, which needs no second index.
CREATE OR REPLACE FUNCTION core.events_of_type(p_type text, p_after bigint, p_limit bigint) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
        e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM core.event_log e WHERE e.tipo = ANY (ARRAY[p_type]) AND e.sequence_number > p_after ORDER BY e.tipo, e.sequence_number LIMIT p_limit
$$;

-- layout: partitioned
CREATE OR REPLACE FUNCTION core.events_of_type(p_type text, p_after bigint, p_limit bigint) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT * FROM core.partition_events_after_cursors(ARRAY[$1], ARRAY[$2], $3)
$$;
