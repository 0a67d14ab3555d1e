-- How many sequences are behind their tables, as after logical replication. With p_move it advances them.
CREATE OR REPLACE FUNCTION {{p}}outbox_restore_sequences(p_move boolean) RETURNS bigint LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT count(*) FILTER (WHERE {{p}}outbox_sequence_advance(t.name::regclass, t.id, p_move))
        + (SELECT count(CASE WHEN p_move THEN setval('{{p}}outbox_highest_purged', s.first_sequence - 1) ELSE 0 END) FROM {{p}}outbox_state s
            WHERE s.id = 1 AND s.first_sequence - 1 > coalesce(pg_sequence_last_value('{{p}}outbox_highest_purged'), 0))
    FROM (VALUES ('{{p}}outbox_aggregate', 'aggregate_id'), ('{{p}}outbox_operation', 'id'), ('{{p}}outbox_receipt', 'id'), ('{{p}}outbox_upkeep', 'id'),
        ('{{p}}outbox_service_change', 'id'), ('{{p}}inbox_repeat', 'id')) t (name, id)
$$;
