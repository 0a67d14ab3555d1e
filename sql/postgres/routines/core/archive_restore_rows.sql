-- Puts events of a part that is being restored back into core.event_log. p_rows is an array of objects whose members are named like the columns.
CREATE OR REPLACE FUNCTION core.archive_restore_rows(p_first bigint, p_rows json) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    part core.archive_part;
BEGIN
    PERFORM core.archive_begin_step('restore');
    SELECT p.* INTO part FROM core.archive_part p WHERE p.first_sequence = p_first AND p.state = 'restoring';
    IF NOT FOUND THEN RETURN; END IF;
    PERFORM core.archive_before_restore(part.first_sequence, part.last_sequence);
    PERFORM set_config('trilha.archiving', 'on', true);
    WITH back AS (INSERT INTO core.event_log (sequence_number, event_id, tipo, versao_schema, "timestamp", origem, correlacao_id, payload, criado_em, tenant_id,
            company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate, digest, sealed)
        SELECT e.* FROM json_array_elements(p_rows) r
        CROSS JOIN LATERAL jsonb_populate_record(NULL::core.event_row, r::jsonb || jsonb_build_object('payload', (r ->> 'payload')::jsonb)) e
        WHERE (SELECT a.event_id FROM core.archived_event a WHERE a.sequence_number = e.sequence_number) = e.event_id
        RETURNING sequence_number)
    DELETE FROM core.archived_event a WHERE a.sequence_number = ANY (ARRAY(SELECT b.sequence_number FROM back b));
    PERFORM set_config('trilha.archiving', '', true);
END
$$;
