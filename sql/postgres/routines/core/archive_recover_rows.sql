-- Adds the events of p_rows that the log lacks. They keep their numbers if those are above the log's end. Otherwise they are appended with new ones,
-- because a cursor may have passed the old ones. p_rows is as for core.archive_restore_rows(). Takes the append lock.
CREATE OR REPLACE FUNCTION core.archive_recover_rows(p_rows json, OUT added bigint, OUT renumbered bigint)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET row_security = off AS $$
DECLARE
    given CONSTANT core.event_row[] := ARRAY(SELECT e FROM json_array_elements(p_rows) r
        CROSS JOIN LATERAL jsonb_populate_record(NULL::core.event_row, r::jsonb || jsonb_build_object('payload', (r ->> 'payload')::jsonb)) e
        WHERE NOT EXISTS (SELECT FROM core.event_position_of(e.event_id)));
    lowest CONSTANT bigint := (SELECT min(e.sequence_number) FROM unnest(given) e);
    highest CONSTANT bigint := (SELECT max(e.sequence_number) FROM unnest(given) e);
    keep boolean := lowest > coalesce((SELECT n.sequence_number FROM core.newest_event() n), 0);
BEGIN
    added := 0;
    renumbered := 0;
    IF lowest IS NULL THEN RETURN; END IF;
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    PERFORM core.identity_notice(false); -- a jump that is due needs partitions, which cannot be added during the INSERT
    IF keep THEN
        PERFORM core.partition_cover(highest);
        PERFORM core.archive_before_restore(lowest, highest);
    END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    keep := keep AND lowest > coalesce((SELECT n.sequence_number FROM core.newest_event() n), 0);
    INSERT INTO core.event_log (sequence_number, event_id, tipo, versao_schema, "timestamp", origem, correlacao_id, payload, criado_em, tenant_id, company_id,
        aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate, digest, sealed)
    SELECT CASE WHEN keep THEN e.sequence_number ELSE nextval('core.event_log_sequence_number_seq') END, e.event_id, e.tipo, e.versao_schema, e.timestamp,
        e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id, e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence,
        e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM (SELECT g.* FROM unnest(given) g WHERE NOT EXISTS (SELECT FROM core.event_position_of(g.event_id)) ORDER BY g.sequence_number OFFSET 0) e;
    GET DIAGNOSTICS added = ROW_COUNT;
    IF keep THEN PERFORM core.sequence_advance('core.event_log', 'sequence_number', true); ELSE renumbered := added; END IF;
END
$$;
