-- Pauses or resumes a colony.
-- NULL: the colony has never consumed. False: it already had this state, and nothing was written.
CREATE OR REPLACE FUNCTION core.consumer_set_paused(p_colonia text, p_paused boolean, p_reason text, p_entity text, p_entity_id text, p_change text,
    p_action text, p_user text, p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM core.colony_schema s WHERE s.colonia = p_colonia) THEN RETURN NULL; END IF;
    IF p_paused THEN
        INSERT INTO core.consumer_pause (colonia, user_name, reason) VALUES (p_colonia, p_user, p_reason) ON CONFLICT DO NOTHING;
    ELSE
        DELETE FROM core.consumer_pause p WHERE p.colonia = p_colonia;
    END IF;
    IF NOT FOUND THEN RETURN false; END IF;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    RETURN true;
END
$$;
