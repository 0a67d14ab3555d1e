-- Gives p_grupo what p_from has of a parked type besides its offsets: waiting records, records finished ahead, dead letters and handled ids.
CREATE OR REPLACE FUNCTION core.kafka_take_over(p_colonia text, p_from text, p_tipo text, p_grupo text) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO core.kafka_handover VALUES (p_colonia, p_grupo, p_tipo, p_from) ON CONFLICT ON CONSTRAINT kafka_handover_pkey DO UPDATE SET at = excluded.at;
    WITH moved AS (DELETE FROM core.kafka_pending k USING core.kafka_position p
        WHERE (k.colonia, k.grupo, k.tipo) = (p_colonia, p_from, p_tipo) AND (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, k.topic, k.part) RETURNING k.*)
    INSERT INTO core.kafka_pending (colonia, grupo, topic, part, record_offset, record_us, key_hash, tipo, versao, at, attempt)
    SELECT colonia, p_grupo, topic, part, record_offset, record_us, key_hash, tipo, versao, at, attempt FROM moved ON CONFLICT DO NOTHING;
    WITH moved AS (DELETE FROM core.kafka_window w USING core.kafka_position p
        WHERE (w.colonia, w.grupo, w.tipo) = (p_colonia, p_from, p_tipo) AND (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, w.topic, w.part) RETURNING w.*)
    INSERT INTO core.kafka_window (colonia, grupo, topic, part, record_offset, event_id, tipo, finished, failed_calls, attempt)
    SELECT colonia, p_grupo, topic, part, record_offset, event_id, tipo, finished, failed_calls, attempt FROM moved ON CONFLICT DO NOTHING;
    WITH moved AS (DELETE FROM core.kafka_failure f WHERE (f.colonia, f.grupo) = (p_colonia, p_from)
        AND EXISTS (SELECT FROM core.event_position_of(f.event_id) e WHERE e.tipo = p_tipo) RETURNING f.*)
    INSERT INTO core.kafka_failure SELECT colonia, event_id, p_grupo, running FROM moved ON CONFLICT DO NOTHING;
$$;
