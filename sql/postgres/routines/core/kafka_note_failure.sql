-- p_step is 'failed' before a group stores a dead letter, 'running' after it has taken one, and 'finish' after any run or crash: then a dead letter that
-- the running group resolved is pending again, if another group has failed too.
CREATE OR REPLACE FUNCTION core.kafka_note_failure(p_colonia text, p_grupo text, p_event_id text, p_step text) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO core.kafka_failure (colonia, event_id, grupo) SELECT p_colonia, p_event_id::uuid, p_grupo WHERE p_step = 'failed'
    ON CONFLICT (colonia, event_id, grupo) DO UPDATE SET running = false;
    UPDATE core.kafka_failure f SET running = (f.grupo = p_grupo) WHERE p_step = 'running' AND (f.colonia, f.event_id) = (p_colonia, p_event_id::uuid);
    WITH done AS (DELETE FROM core.kafka_failure f USING core.dead_letter_queue d
        WHERE p_step = 'finish' AND f.colonia = p_colonia AND f.running AND (d.event_id, d.colonia, d.status) = (f.event_id, f.colonia, 'resolved') RETURNING f.event_id)
    UPDATE core.dead_letter_queue d SET status = 'pendente', resolvido_em = NULL FROM done WHERE (d.event_id, d.colonia) = (done.event_id, p_colonia)
        AND EXISTS (SELECT FROM core.kafka_failure f WHERE (f.colonia, f.event_id) = (p_colonia, done.event_id) AND NOT f.running);
    UPDATE core.kafka_failure f SET running = false WHERE p_step = 'finish' AND (f.colonia, f.grupo, f.event_id) = (p_colonia, p_grupo, p_event_id::uuid)
        AND EXISTS (SELECT FROM core.dead_letter_queue d WHERE (d.event_id, d.colonia) = (f.event_id, f.colonia) AND d.status IN ('pendente', 'failed_permanent'));
$$;
