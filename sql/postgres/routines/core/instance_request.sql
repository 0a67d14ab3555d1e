-- Leaves a request for a running instance.
-- False: no such instance has reported in the last p_silent_ms, and nothing was written.
CREATE OR REPLACE FUNCTION core.instance_request(p_instance text, p_request text, p_silent_ms bigint, p_entity text, p_entity_id text, p_change text,
    p_action text, p_user text, p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.service_instance i SET requests = (i.requests - p_request) || to_jsonb(p_request)
    WHERE i.instance = p_instance AND i.seen_at > clock_timestamp() - p_silent_ms * interval '1 millisecond';
    IF NOT FOUND THEN RETURN false; END IF;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    RETURN true;
END
$$;
