-- Logical replication and data-only restores copy rows but not sequences. A sequence that is behind its table must never hand out an id again.

-- Moves the sequence of a table's column past the column's largest value, unless p_move is false. Returns whether it was behind. The table is read before
-- the sequence, so a concurrent insert cannot make it look behind. Index: the column's unique index, its right end.
CREATE FUNCTION {{p}}outbox_sequence_advance(p_table regclass, p_column text, p_move boolean) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    counter regclass := pg_get_serial_sequence(p_table::text, p_column);
    largest bigint;
BEGIN
    EXECUTE format('SELECT max(%I) FROM %s', p_column, p_table) INTO largest;
    IF (largest > coalesce(pg_sequence_last_value(counter), 0)) IS NOT TRUE THEN RETURN false; END IF;
    IF p_move THEN PERFORM setval(counter, largest); END IF;
    RETURN true;
END
$$;

-- Without arguments for the column `id` of the trigger's table; with one, for outbox_aggregate.
CREATE FUNCTION {{p}}outbox_sequence_guard() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF TG_NARGS = 0 THEN
        PERFORM {{p}}outbox_sequence_advance(TG_RELID, 'id', true);
    ELSE
        PERFORM {{p}}outbox_sequence_advance('{{p}}outbox_aggregate', 'aggregate_id', true);
    END IF;
    RETURN NULL;
END
$$;
CREATE TRIGGER outbox_operation_sequence BEFORE INSERT ON {{p}}outbox_operation FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_sequence_guard();
CREATE TRIGGER outbox_receipt_sequence BEFORE INSERT ON {{p}}outbox_receipt FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_sequence_guard();
CREATE TRIGGER outbox_upkeep_sequence BEFORE INSERT ON {{p}}outbox_upkeep FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_sequence_guard();
CREATE TRIGGER outbox_service_change_sequence BEFORE INSERT ON {{p}}outbox_service_change FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_sequence_guard();
CREATE TRIGGER inbox_repeat_sequence BEFORE INSERT ON {{p}}inbox_repeat FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_sequence_guard();
-- A trigger on outbox_aggregate would slow every enqueue. Its sequence is moved when a worker registers, and until then the constraint below refuses.
CREATE TRIGGER outbox_worker_sequence BEFORE INSERT ON {{p}}outbox_worker FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_sequence_guard('aggregate');

-- Aggregates that already share an id are separated: all but the longest get a new one, and their rows follow by name or by message id.
DO $$
DECLARE
    shared record;
    fresh bigint;
BEGIN
    LOCK TABLE {{p}}outbox_aggregate IN ACCESS EXCLUSIVE MODE;
    PERFORM pg_catalog.setval(s.counter, s.largest) FROM (SELECT pg_catalog.pg_get_serial_sequence('{{p}}outbox_aggregate', 'aggregate_id')::pg_catalog.regclass AS counter,
        max(a.aggregate_id) AS largest FROM {{p}}outbox_aggregate a) s WHERE s.largest > coalesce(pg_catalog.pg_sequence_last_value(s.counter), 0);
    IF NOT EXISTS (SELECT FROM {{p}}outbox_aggregate a GROUP BY a.aggregate_id HAVING count(*) > 1) THEN RETURN; END IF;
    ALTER TABLE {{p}}outbox_message DISABLE TRIGGER outbox_message_never_changed;
    ALTER TABLE {{p}}outbox_revision DISABLE TRIGGER outbox_revision_content_only;
    ALTER TABLE {{p}}outbox_operation DISABLE TRIGGER outbox_operation_insert_only;
    ALTER TABLE {{p}}outbox_receipt DISABLE TRIGGER outbox_receipt_insert_only;
    FOR shared IN SELECT x.* FROM (SELECT a.aggregate_id, a.tenant_id, a.aggregate_type, a.aggregate_key,
            row_number() OVER (PARTITION BY a.aggregate_id ORDER BY a.last_sequence DESC, a.last_created_at) AS n FROM {{p}}outbox_aggregate a) x WHERE x.n > 1 LOOP
        UPDATE {{p}}outbox_aggregate a SET aggregate_id = DEFAULT
        WHERE (a.tenant_id, a.aggregate_type, a.aggregate_key) = (shared.tenant_id, shared.aggregate_type, shared.aggregate_key) RETURNING a.aggregate_id INTO fresh;
        UPDATE {{p}}outbox_lane l SET aggregate_id = fresh WHERE l.aggregate_id = shared.aggregate_id
            AND (l.tenant_id, l.aggregate_type, l.aggregate_key) = (shared.tenant_id, shared.aggregate_type, shared.aggregate_key);
        UPDATE {{p}}outbox_message m SET aggregate_id = fresh WHERE m.aggregate_id = shared.aggregate_id
            AND (m.tenant_id, m.aggregate_type, m.aggregate_key) = (shared.tenant_id, shared.aggregate_type, shared.aggregate_key);
        UPDATE {{p}}outbox_revision r SET aggregate_id = fresh FROM {{p}}outbox_message m WHERE m.aggregate_id = fresh AND r.message_id = m.message_id
            AND r.aggregate_id = shared.aggregate_id;
        UPDATE {{p}}outbox_operation r SET aggregate_id = fresh FROM {{p}}outbox_message m WHERE m.aggregate_id = fresh AND r.message_id = m.message_id
            AND r.aggregate_id = shared.aggregate_id;
        UPDATE {{p}}outbox_receipt r SET aggregate_id = fresh FROM {{p}}outbox_message m WHERE m.aggregate_id = fresh AND r.message_id = m.message_id
            AND r.aggregate_id = shared.aggregate_id;
    END LOOP;
    ALTER TABLE {{p}}outbox_message ENABLE ALWAYS TRIGGER outbox_message_never_changed;
    ALTER TABLE {{p}}outbox_revision ENABLE ALWAYS TRIGGER outbox_revision_content_only;
    ALTER TABLE {{p}}outbox_operation ENABLE ALWAYS TRIGGER outbox_operation_insert_only;
    ALTER TABLE {{p}}outbox_receipt ENABLE ALWAYS TRIGGER outbox_receipt_insert_only;
END
$$;

-- The name is the only text of this refusal that a caller in plain SQL sees, so it says the fix. The library recognises it too.
ALTER TABLE {{p}}outbox_aggregate ADD CONSTRAINT outbox_sequence_behind_run_trilha_restore_acknowledge UNIQUE (aggregate_id);
