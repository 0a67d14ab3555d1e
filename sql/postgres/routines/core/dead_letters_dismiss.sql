-- Dismisses those of p_ids that are pendente or failed_permanent, and returns how many. Locks them in the order of their ids.
CREATE OR REPLACE FUNCTION core.dead_letters_dismiss(p_colonia text, p_ids jsonb, p_reason text, p_entity text, p_entity_id text, p_change text, p_action text,
    p_user text, p_metadata jsonb) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    ids bigint[] := ARRAY(SELECT jsonb_array_elements_text(p_ids)::bigint);
BEGIN
    ids := ARRAY(SELECT d.id FROM core.dead_letter_queue d WHERE d.id = ANY (ids) AND d.colonia = p_colonia AND d.status IN ('pendente', 'failed_permanent')
        ORDER BY d.id FOR NO KEY UPDATE);
    IF cardinality(ids) = 0 THEN RETURN 0; END IF;
    UPDATE core.dead_letter_queue d SET status = 'resolved', resolvido_em = clock_timestamp() WHERE d.id = ANY (ids);
    INSERT INTO core.dead_letter_dismissal (dead_letter_id, user_name, reason) SELECT unnest(ids), p_user, p_reason ON CONFLICT DO NOTHING;
    -- A Kafka group that crashed during a retry would take 'resolved' for its own success, and reopen the dead letter for the other groups.
    UPDATE core.kafka_failure f SET running = false FROM core.dead_letter_queue d
    WHERE f.colonia = p_colonia AND f.running AND (d.event_id, d.colonia) = (f.event_id, f.colonia) AND d.id = ANY (ids);
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata || jsonb_build_object('dismissed', cardinality(ids)::text));
    RETURN cardinality(ids);
END
$$;
