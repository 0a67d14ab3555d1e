-- Retires consumers.
-- p_chosen is a JSON array of [grupo, tipo]. Returns how many were not retired before, or -1 if one of them is running. New tokens make a holder whose
-- lease has expired acquire it again. Locks: the colony's registration, as lease_acquire does, then its leases and positions.
CREATE OR REPLACE FUNCTION core.consumers_retire(p_colonia text, p_chosen jsonb, p_entity text, p_entity_id text, p_change text, p_action text, p_user text,
    p_metadata jsonb) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    groups CONSTANT text[] := ARRAY(SELECT e ->> 0 FROM jsonb_array_elements(p_chosen) e);
    names CONSTANT text[] := ARRAY(SELECT e ->> 1 FROM jsonb_array_elements(p_chosen) e);
    retired bigint;
BEGIN
    PERFORM FROM core.colony_schema s WHERE s.colonia = p_colonia FOR NO KEY UPDATE;
    PERFORM FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo NOT LIKE 'live %' AND l.types && names FOR UPDATE;
    PERFORM FROM core.kafka_position p WHERE p.colonia = p_colonia AND (p.grupo::text, 'kafka:' || p.topic) IN (SELECT * FROM unnest(groups, names)) FOR UPDATE;
    IF EXISTS (SELECT FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.expires_at > clock_timestamp()
        AND ((l.grupo NOT LIKE 'live %' AND l.types && names) OR l.grupo IN (SELECT p.member FROM core.kafka_position p
            WHERE p.colonia = p_colonia AND (p.grupo::text, 'kafka:' || p.topic) IN (SELECT * FROM unnest(groups, names))))) THEN
        RETURN -1;
    END IF;
    UPDATE core.consumer_lease l SET token = greatest(core.fencing_token_next(), l.token + 1)
    WHERE l.colonia = p_colonia AND l.grupo NOT LIKE 'live %' AND l.types && names;
    UPDATE core.kafka_position p SET token = p.token + 1
    WHERE p.colonia = p_colonia AND p.member IS NOT NULL AND (p.grupo::text, 'kafka:' || p.topic) IN (SELECT * FROM unnest(groups, names));
    INSERT INTO core.consumer_retirement SELECT p_colonia, c.grupo, c.tipo FROM unnest(groups, names) c (grupo, tipo) ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS retired = ROW_COUNT;
    IF retired > 0 THEN
        INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
        VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    END IF;
    RETURN retired;
END
$$;
