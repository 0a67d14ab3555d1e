-- core.events_with_ids for a partitioned log. Reads only the partitions that core.event_key points to.
CREATE OR REPLACE FUNCTION core.partition_events_with_ids(p_ids uuid[]) RETURNS SETOF core.event_row
    LANGUAGE plpgsql STABLE ROWS 1 SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    numbers CONSTANT bigint[] := ARRAY(SELECT k.sequence_number FROM core.event_key k WHERE k.event_id = ANY (p_ids));
BEGIN
    RETURN QUERY EXECUTE 'SELECT sequence_number, event_id, tipo, versao_schema, "timestamp", origem, correlacao_id, payload, criado_em, tenant_id, '
        'company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate, digest, sealed '
        'FROM core.event_log WHERE sequence_number = ANY ($1)' USING numbers;
END
$$;
