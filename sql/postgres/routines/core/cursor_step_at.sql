-- core.cursors_advance for one event. While another session holds an old snapshot, no version of the anchor's and the cursor's row can be removed, and a
-- lookup by key visits them all. So the caller passes the ctids that its last moves returned: p_anchor and p_cursor of this type, and p_last_anchor of
-- its latest move of any type. A ctid that is stale or NULL only costs the lookup by key.
-- With p_lock_timeout_ms the commit is asynchronous. Other sessions see the move at once, so it survives the death of its consumer. A crash of the server may
-- lose it, together with its anchor and its count of writes; the holder's next write is then refused. With NULL the caller's settings hold.
-- moved false: nothing was changed.
-- Locks: the lease's row FOR KEY SHARE, then the anchor's and the cursor's. `|| ''` keeps the planner from choosing an index.
CREATE OR REPLACE FUNCTION core.cursor_step_at(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_tipo text, p_sequence bigint, p_event_id uuid,
    p_last_anchor tid, p_anchor tid, p_cursor tid, p_lock_timeout_ms bigint, OUT moved boolean, OUT anchor_at tid, OUT cursor_at tid)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off
    SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    home text;
    path text;
BEGIN
    IF p_lock_timeout_ms IS NOT NULL THEN
        home := set_config('synchronous_commit', 'off', true) || set_config('lock_timeout', p_lock_timeout_ms::text, true);
    END IF;
    -- The usual case in one statement: the database has the holder's last write, and the event has no dead letter.
    UPDATE core.cursor_anchor a SET last_sequence = p_sequence, event_id = p_event_id, recorded_at = clock_timestamp(), token = p_token, writes = p_writes + 1
    WHERE a.ctid = p_anchor AND a.colonia || '' = p_colonia AND a.tipo || '' = p_tipo
        AND (a.token = p_token AND a.writes = p_writes OR EXISTS (SELECT FROM core.cursor_anchor b
            WHERE b.ctid = p_last_anchor AND b.colonia || '' = p_colonia AND b.token = p_token AND b.writes = p_writes))
        AND EXISTS (SELECT FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token FOR KEY SHARE)
        AND (SELECT e.event_id FROM core.event_log e WHERE e.sequence_number = p_sequence) = p_event_id
        AND NOT EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.event_id = p_event_id AND d.colonia = p_colonia)
    RETURNING a.ctid, (SELECT s.schema_name FROM core.colony_schema s WHERE s.colonia = p_colonia) INTO anchor_at, home;
    moved := FOUND;
    IF moved THEN
        -- EXECUTE would plan this statement for each event, which is a quarter of the function's cost. So the colony's schema joins the search path.
        -- Others may create objects there: every operator is qualified, and the table must exist, lest a temporary one be taken for it.
        IF to_regclass(quote_ident(home) || '.consumer_offset') IS NOT NULL THEN
            path := set_config('search_path', 'pg_catalog, ' || quote_ident(home) || ', pg_temp', true);
            UPDATE consumer_offset SET last_sequence = p_sequence, updated_at = pg_catalog.clock_timestamp()
            WHERE ctid OPERATOR(pg_catalog.=) p_cursor AND (tipo_evento OPERATOR(pg_catalog.||) '') OPERATOR(pg_catalog.=) p_tipo
                AND last_sequence OPERATOR(pg_catalog.<) p_sequence
            RETURNING ctid INTO cursor_at;
            IF FOUND THEN RETURN; END IF;
            path := pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
        END IF;
        EXECUTE format('UPDATE %I.consumer_offset SET last_sequence = $2, updated_at = clock_timestamp() '
            'WHERE tipo_evento = $1 AND last_sequence < $2 RETURNING ctid', home) INTO cursor_at USING p_tipo, p_sequence;
        RETURN;
    END IF;
    moved := core.cursors_advance(p_colonia, p_grupo, p_token, ARRAY[p_tipo], ARRAY[p_sequence, p_writes], ARRAY[p_event_id]);
    IF moved THEN SELECT a.ctid INTO anchor_at FROM core.cursor_anchor a WHERE a.colonia = p_colonia AND a.tipo = p_tipo; END IF;
END
$$;
