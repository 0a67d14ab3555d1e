-- Puts back the keys of events of one expired part, for a consumer, a dead letter or a restore. p_rows is as for core.archive_restore_rows(). Returns the
-- first of them whose id the log has given to another event, or NULL. Waits for a sweep. With p_sweep, the next one deletes the keys that no consumer awaits.
CREATE OR REPLACE FUNCTION core.archive_return_keys(p_rows json, p_sweep boolean) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    given CONSTANT core.event_row[] := ARRAY(SELECT e FROM json_array_elements(p_rows) r
        CROSS JOIN LATERAL jsonb_populate_record(NULL::core.event_row, r::jsonb - 'payload') e);
    lowest CONSTANT bigint := (SELECT min(e.sequence_number) FROM unnest(given) e);
    part_end bigint;
BEGIN
    UPDATE core.archive_part p SET keys_swept_to = least(p.keys_swept_to, CASE WHEN p_sweep THEN lowest - 1 END)
    WHERE p.last_sequence = (SELECT min(o.last_sequence) FROM core.archive_part o WHERE o.last_sequence >= lowest) AND p.keys_swept_to IS NOT NULL
    RETURNING p.last_sequence INTO part_end;
    WITH back AS (INSERT INTO core.archived_event
        SELECT e.sequence_number, e.criado_em, core.archive_aggregate_hash(e.origem, e.tenant_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence),
            e.event_id, e.correlacao_id, e.tipo
        FROM unnest(given) e WHERE e.sequence_number <= part_end AND (SELECT 1 FROM core.event_position_of(e.event_id) LIMIT 1) IS NULL
        ON CONFLICT DO NOTHING RETURNING event_id, sequence_number)
    INSERT INTO core.event_key SELECT * FROM back WHERE (SELECT core.partition_layout()) <> 'plain' ON CONFLICT DO NOTHING;
    RETURN (SELECT min(e.sequence_number) FROM unnest(given) e WHERE e.sequence_number <= part_end
        AND (SELECT a.event_id FROM core.archived_event a WHERE a.sequence_number = e.sequence_number) IS DISTINCT FROM e.event_id);
END
$$;
