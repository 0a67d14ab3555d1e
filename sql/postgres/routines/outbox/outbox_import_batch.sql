-- Copies the next p_batch rows, each by the rules of outbox_enqueue and in the order of positions, in one transaction with the place it came to. When
-- none is left, which is a transaction of its own, the foreign table is read once more, its writers waited for: had it changed since the cut, the import is not finished.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_batch(p_name text, p_batch bigint, p_user text, p_reason text)
    RETURNS TABLE (copied bigint, ended boolean) LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
DECLARE
    i {{p}}outbox_import%ROWTYPE;
    kind text;
    r record;
    put {{p}}outbox_enqueued;
    brought bigint;
    done bigint := 0;
    place text;
BEGIN
    SELECT * INTO STRICT i FROM {{p}}outbox_import o WHERE o.name = p_name FOR UPDATE; -- imports of one name take turns
    kind := {{p}}outbox_import_check(i.mapping);
    place := format('f.%I', i.mapping->>'position');
    UPDATE {{p}}outbox_path h SET importing = true WHERE h.holder = i.holder;
    FOR r IN EXECUTE format('SELECT %1$s::text AS position, %2$s AS tenant_id, %3$s AS aggregate_type, %4$s AS aggregate_key, %5$s AS message_type, '
            '%6$s AS version, %7$s AS payload, %8$s AS origin, %9$s AS correlation_id, %10$s AS message_id, %11$s AS company_id, '
            '%12$s AS causation_id, %13$s AS traceparent, %14$s AS occurred_at, %18$s AS hash FROM %15$s AND %1$s <= $1::%16$s%17$s ORDER BY %1$s LIMIT $3',
        place, {{p}}outbox_import_field(i.mapping, 'tenant_id'), {{p}}outbox_import_field(i.mapping, 'aggregate_type'),
        {{p}}outbox_import_field(i.mapping, 'aggregate_key'), {{p}}outbox_import_field(i.mapping, 'message_type'),
        {{p}}outbox_import_field(i.mapping, 'version'), {{p}}outbox_import_field(i.mapping, 'payload'),
        {{p}}outbox_import_field(i.mapping, 'origin'), {{p}}outbox_import_field(i.mapping, 'correlation_id'),
        {{p}}outbox_import_field(i.mapping, 'message_id'), {{p}}outbox_import_field(i.mapping, 'company_id'),
        {{p}}outbox_import_field(i.mapping, 'causation_id'), {{p}}outbox_import_field(i.mapping, 'traceparent'),
        {{p}}outbox_import_field(i.mapping, 'occurred_at'), {{p}}outbox_import_rows(i.mapping), kind,
        CASE WHEN i.position IS NOT NULL THEN format(' AND %s > $2::%s', place, kind) END, {{p}}outbox_import_hashing(i.mapping))
        USING i.cut, i.position, p_batch LOOP
        IF r.message_id IS NULL THEN
            RAISE EXCEPTION 'the row at position % has no message_id', r.position USING ERRCODE = 'TL001';
        END IF;
        IF r.message_type IS NOT NULL AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_path h WHERE h.importing AND (h.type_pattern = r.message_type COLLATE "C"
                OR (right(h.type_pattern, 1) = '*' AND starts_with(r.message_type COLLATE "C", left(h.type_pattern, -1))))) THEN -- taken meanwhile
            RAISE EXCEPTION 'the row at position %: its path is not held any more', r.position USING ERRCODE = 'TL019';
        END IF;
        i.position := r.position; -- for the message when the row is refused, too
        put := {{p}}outbox_enqueue(tenant_id => r.tenant_id, aggregate_type => r.aggregate_type, aggregate_key => r.aggregate_key,
            message_type => r.message_type, version => r.version, payload => r.payload, origin => r.origin,
            correlation_id => coalesce(r.correlation_id, r.message_id)::uuid, message_id => r.message_id::uuid, company_id => r.company_id,
            causation_id => r.causation_id::uuid, traceparent => r.traceparent, occurred_at => r.occurred_at::timestamptz);
        INSERT INTO {{p}}outbox_import_aggregate AS b VALUES (r.tenant_id, r.aggregate_type, r.aggregate_key, p_name, 1) -- the enqueue has locked the aggregate
        ON CONFLICT (tenant_id, aggregate_type, aggregate_key) DO UPDATE SET imported = b.imported + 1 WHERE b.name = p_name RETURNING b.imported INTO brought;
        IF brought IS DISTINCT FROM put.aggregate_sequence THEN PERFORM {{p}}outbox_import_refuse_order(r.position); END IF;
        i.digest := i.digest + r.hash;
        done := done + 1;
    END LOOP;
    UPDATE {{p}}outbox_path h SET importing = false WHERE h.holder = i.holder;
    UPDATE {{p}}outbox_import o SET position = i.position, digest = i.digest, imported = o.imported + done WHERE o.name = p_name RETURNING * INTO i;
    IF done > 0 THEN
        INSERT INTO {{p}}outbox_upkeep (action, subject, row_count, user_name, reason)
        VALUES ('trilha.outbox-message.imported', p_name, done, p_user, p_reason);
    ELSE
        EXECUTE format('LOCK TABLE %s IN SHARE MODE', {{p}}outbox_import_table(i.mapping));
        PERFORM {{p}}outbox_import_still(p_name);
        UPDATE {{p}}outbox_import o SET finished_at = clock_timestamp() WHERE o.name = p_name;
    END IF;
    RETURN QUERY SELECT done, done = 0;
EXCEPTION WHEN data_exception OR SQLSTATE 'TL001' OR SQLSTATE 'TL002' OR unique_violation THEN
    RAISE EXCEPTION 'the row at position %: %', i.position, CASE WHEN SQLSTATE LIKE 'TL%' THEN SQLERRM
            WHEN SQLSTATE = '23505' THEN 'its message_id is in the outbox already' ELSE 'an id or a time in it has not the form that is needed' END
        USING ERRCODE = CASE WHEN SQLSTATE = 'TL002' THEN 'TL002' ELSE 'TL001' END;
END
$$;
