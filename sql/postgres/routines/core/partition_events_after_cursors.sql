-- core.events_after_cursors for a partitioned log.
-- Reads the closed partitions in ranges that double until the page is full, and the others with a kept plan.
CREATE OR REPLACE FUNCTION core.partition_events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE plpgsql STABLE ROWS 100 SET plan_cache_mode = force_generic_plan SET enable_sort = on AS $$
DECLARE
    read_to bigint := (SELECT min(c) FROM unnest(p_cursors) c);
    partitions integer := 1;
    upto bigint;
    got bigint;
BEGIN
    WHILE p_limit > 0 AND read_to < core.partition_open_from() - 1 LOOP
        upto := least(core.partition_open_from(), (SELECT p.first_sequence FROM core.event_log_partition p WHERE p.first_sequence > read_to + 1
            ORDER BY p.first_sequence OFFSET partitions - 1 LIMIT 1)) - 1;
        RETURN QUERY EXECUTE $query$
            SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
                e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
            FROM (SELECT s.sequence_number FROM (SELECT DISTINCT unnest($1) AS tipo, unnest($2) AS after) t
                    CROSS JOIN LATERAL (SELECT l.sequence_number FROM core.event_log l
                        WHERE l.tipo = ANY (ARRAY[t.tipo]) AND l.sequence_number > t.after AND l.sequence_number BETWEEN $3 AND $4
                        ORDER BY l.tipo, l.sequence_number LIMIT $5) s
                    ORDER BY s.sequence_number LIMIT $5) page
            JOIN core.event_log e ON e.sequence_number = page.sequence_number AND e.sequence_number BETWEEN $3 AND $4 ORDER BY page.sequence_number
        $query$ USING p_types, p_cursors, read_to + 1, upto, p_limit;
        GET DIAGNOSTICS got = ROW_COUNT;
        p_limit := p_limit - got;
        read_to := upto;
        partitions := partitions * 2;
    END LOOP;
    IF p_limit <= 0 THEN RETURN; END IF;
    RETURN QUERY SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
        e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM (SELECT s.sequence_number FROM (SELECT DISTINCT unnest(p_types) AS tipo, unnest(p_cursors) AS after) t
            CROSS JOIN LATERAL (SELECT l.sequence_number FROM core.event_log l
                WHERE l.tipo = ANY (ARRAY[t.tipo]) AND l.sequence_number > t.after AND l.sequence_number >= core.partition_open_from()
                ORDER BY l.tipo, l.sequence_number LIMIT p_limit) s
            ORDER BY s.sequence_number LIMIT p_limit) page
    JOIN core.event_log e ON e.sequence_number = page.sequence_number AND e.sequence_number >= core.partition_open_from() ORDER BY page.sequence_number;
END
$$;
