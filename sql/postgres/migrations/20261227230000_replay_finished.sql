-- A replay includes the events that a concurrent consumer had finished ahead, however it was asked for and wherever its first holder dies.

-- Stores where a new holder starts, with its types and their offsets. p_reset, unless it is -1, replaces the offsets of all other types.
-- Returns false if the token is not the partition's.
-- A reset or a replay also removes the rows of records that must be delivered again.
CREATE OR REPLACE FUNCTION core.kafka_start(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_next bigint, p_end bigint, p_attempt bigint,
    p_reset bigint, p_replay_until bigint, p_lost bigint, p_anchors bigint[], p_cluster text, p_problem text, p_types text[], p_offsets bigint[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    before bigint;
    begins_replay boolean;
BEGIN
    SELECT p.next_offset, p.moved_from >= p.next_offset INTO before, begins_replay FROM core.kafka_position p
    WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token) FOR UPDATE;
    IF NOT FOUND THEN RETURN false; END IF;
    IF p_reset >= 0 OR begins_replay THEN
        DELETE FROM core.kafka_window w
        WHERE (w.colonia, w.grupo, w.topic, w.part) = (p_colonia, p_grupo, p_topic, p_part) AND (p_reset >= 0 OR w.record_offset < p_replay_until);
    END IF;
    UPDATE core.kafka_type t SET next_offset = coalesce(nullif(p_reset, -1), greatest(t.next_offset, before)), active = false
    WHERE (t.colonia, t.grupo, t.topic, t.part) = (p_colonia, p_grupo, p_topic, p_part) AND (t.active OR p_reset >= 0);
    INSERT INTO core.kafka_type SELECT p_colonia, p_grupo, p_topic, p_part, t.tipo, t.at, true FROM unnest(p_types, p_offsets) t (tipo, at)
    ON CONFLICT ON CONSTRAINT kafka_type_pkey DO UPDATE SET next_offset = excluded.next_offset, active = true;
    UPDATE core.kafka_position p SET next_offset = p_next, end_offset = greatest(p_end, p_next), attempt = p_attempt,
        behind_since = CASE WHEN p_end > p_next THEN coalesce(p.behind_since, clock_timestamp()) END, updated_at = clock_timestamp(),
        anchor_offset = p_anchors[1], anchor_hash = p_anchors[2], anchor_end = p_anchors[3], last_offset = p_anchors[4], last_hash = p_anchors[5],
        cluster_id = p_cluster, problem = p_problem, lost_records = p_lost, moved_from = NULL, replay_until = p_replay_until
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part);
    RETURN true;
END
$$;

-- Removes the rows of the given types below an offset that the position has reached. A row with a failed call stays for a day, since a late transaction
-- with an old snapshot would not see that the position has passed it.
CREATE OR REPLACE FUNCTION core.kafka_window_remove(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_below bigint, p_types jsonb)
    RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    DELETE FROM core.kafka_window w WHERE (w.colonia, w.grupo, w.topic, w.part) = (p_colonia, p_grupo, p_topic, p_part) AND w.record_offset < p_below
        AND p_types ? w.tipo AND (w.failed_calls = 0 OR w.created_at < now() - interval '1 day')
        AND EXISTS (SELECT FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token)
            AND p.next_offset >= p_below)
$$;

-- Call it before core.lease_begin. p_cursors: [[type, sequence]]. Deletes the rows that no longer count and returns the others. A row without a type
-- comes first, with the window of a previous holder that did not release the lease. No row: the token is not the current one.
CREATE OR REPLACE FUNCTION core.window_begin(p_colonia text, p_grupo text, p_token bigint, p_cursors jsonb, p_window bigint)
    RETURNS TABLE (tipo text, sequence_number bigint, finished boolean, crashes bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    c record;
BEGIN
    SELECT CASE WHEN l.working_token = l.window_token THEN l.window_events ELSE 0 END INTO sequence_number
    FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token FOR KEY SHARE;
    IF NOT FOUND THEN RETURN; END IF;
    RETURN NEXT;
    UPDATE core.consumer_lease l SET window_token = p_token, window_events = p_window, concurrency = NULL
    WHERE l.colonia = p_colonia AND l.grupo = p_grupo;
    FOR c IN SELECT j ->> 0 AS tipo, (j ->> 1)::bigint AS at FROM jsonb_array_elements(p_cursors) j LOOP
        DELETE FROM core.dead_letter_queue d USING core.consumer_progress p
        WHERE p.colonia = p_colonia AND p.tipo = c.tipo AND d.event_id = p.event_id AND d.colonia = p_colonia AND d.status = 'resolved'
            AND d.tentativas = 0;
        DELETE FROM core.consumer_progress p WHERE p.colonia = p_colonia AND p.tipo = c.tipo AND (p.sequence_number <= c.at
            OR NOT (p.finished OR p.crashes > 0)
            OR NOT EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = p_colonia AND a.tipo = c.tipo AND a.progress_after <= c.at
                AND a.last_sequence <= c.at)
            OR NOT EXISTS (SELECT FROM core.event_position e WHERE e.sequence_number = p.sequence_number AND e.event_id = p.event_id));
        UPDATE core.consumer_progress p SET fences = 0 WHERE p.colonia = p_colonia AND p.tipo = c.tipo AND p.fences > 0;
    END LOOP;
    RETURN QUERY SELECT p.tipo::text, p.sequence_number, p.finished, p.crashes FROM core.consumer_progress p
    WHERE p.colonia = p_colonia AND p.tipo = ANY (ARRAY(SELECT j ->> 0 FROM jsonb_array_elements(p_cursors) j)) ORDER BY p.sequence_number;
END
$$;

-- How many cursors were absent and exist now; NULL: the token is not the current one. Never overwrites. p_action NULL: not audited.
-- p_token 0: the caller has no lease. Its cursors are anchored at once, and a cursor that was lost is left to the lease's holder.
CREATE OR REPLACE FUNCTION core.cursors_seed(p_colonia text, p_grupo text, p_token bigint, p_types text[], p_sequences bigint[], p_entity text,
    p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    seeded text[];
BEGIN
    IF p_token <> 0 THEN
        PERFORM 1 FROM core.consumer_lease WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token FOR SHARE;
        IF NOT FOUND THEN RETURN NULL; END IF;
    END IF;
    -- In the order of the types, so that two processes which list them differently do not deadlock.
    EXECUTE format('WITH inserted AS (INSERT INTO %I.consumer_offset (tipo_evento, last_sequence, updated_at) '
        'SELECT t.tipo, t.last_sequence, clock_timestamp() FROM unnest($1, $2) t(tipo, last_sequence) '
        'WHERE $3 <> 0 OR NOT EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = $4 AND a.tipo = t.tipo) ORDER BY t.tipo '
        'ON CONFLICT (tipo_evento) DO NOTHING RETURNING tipo_evento::text) SELECT array_agg(tipo_evento) FROM inserted',
        (SELECT s.schema_name FROM core.colony_schema s WHERE s.colonia = p_colonia)) INTO seeded USING p_types, p_sequences, p_token, p_colonia;
    IF seeded IS NULL THEN RETURN 0; END IF;
    -- The events that were finished beyond a deleted cursor are due again.
    UPDATE core.cursor_anchor a SET progress_after = NULL WHERE a.colonia = p_colonia AND a.tipo = ANY (seeded);
    INSERT INTO core.cursor_anchor (colonia, tipo, last_sequence, event_id, recorded_at)
    SELECT p_colonia, t.tipo, t.last_sequence,
        (SELECT e.event_id FROM core.event_position e WHERE e.sequence_number <= t.last_sequence ORDER BY e.sequence_number DESC LIMIT 1), clock_timestamp()
    FROM unnest(p_types, p_sequences) t (tipo, last_sequence) WHERE p_token = 0 AND t.tipo = ANY (seeded)
    ON CONFLICT (colonia, tipo) DO NOTHING;
    IF p_action IS NOT NULL THEN
        INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
        VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    END IF;
    RETURN cardinality(seeded);
END
$$;
