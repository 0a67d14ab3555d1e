-- The events with these ids. The planner inlines this function and the other reads of core.event_row. Their partitioned variants call a function that
-- plans with its values, because a generic plan locks every partition.
CREATE OR REPLACE FUNCTION core.events_with_ids(p_ids uuid[]) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
        e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM core.event_log e WHERE e.event_id = ANY (p_ids)
$$;

-- layout: partitioned
CREATE OR REPLACE FUNCTION core.events_with_ids(p_ids uuid[]) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT * FROM core.partition_events_with_ids($1)
$$;
