-- core.events_after for a partitioned log.
-- Reads two partitions at a time, which at the end of the log are the open one and the spare.
CREATE OR REPLACE FUNCTION core.partition_events_after(p_after bigint, p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE plpgsql STABLE ROWS 100 SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    highest CONSTANT bigint := 9223372036854775807;
    upto bigint;
    got bigint;
BEGIN
    WHILE p_limit > 0 AND p_after < highest LOOP
        upto := coalesce((SELECT p.first_sequence - 1 FROM core.event_log_partition p WHERE p.first_sequence > p_after + 1
            ORDER BY p.first_sequence OFFSET 1 LIMIT 1), highest);
        RETURN QUERY EXECUTE 'SELECT sequence_number, event_id, tipo, versao_schema, "timestamp", origem, correlacao_id, payload, criado_em, tenant_id, '
            'company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate, digest, sealed '
            'FROM core.event_log WHERE sequence_number > $1 AND sequence_number <= $2 ORDER BY sequence_number LIMIT $3' USING p_after, upto, p_limit;
        GET DIAGNOSTICS got = ROW_COUNT;
        p_limit := p_limit - got;
        p_after := upto;
    END LOOP;
END
$$;
