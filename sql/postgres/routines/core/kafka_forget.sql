-- Removes a position with its types and pending records. A type's first start leaves with its last position.
CREATE OR REPLACE FUNCTION core.kafka_forget(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_entity text, p_entity_id text, p_change text, p_action text,
    p_user text, p_metadata jsonb) RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH removed AS (DELETE FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part) RETURNING p.next_offset)
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    SELECT p_entity, p_entity_id, p_change, p_action, p_user, p_metadata || jsonb_build_object('previous_sequence', r.next_offset::text) FROM removed r;
    DELETE FROM core.kafka_first_start s WHERE (s.colonia, s.subscriptions) = (p_colonia, p_grupo = 'inscrever') AND s.tipo IN (SELECT t.tipo FROM core.kafka_type t
        WHERE t.colonia = p_colonia AND (t.grupo = 'inscrever') = s.subscriptions GROUP BY t.tipo HAVING bool_and((t.grupo, t.topic, t.part) = (p_grupo, p_topic, p_part)));
    DELETE FROM core.kafka_type t WHERE (t.colonia, t.grupo, t.topic, t.part) = (p_colonia, p_grupo, p_topic, p_part);
    DELETE FROM core.kafka_pending k WHERE (k.colonia, k.grupo, k.topic, k.part) = (p_colonia, p_grupo, p_topic, p_part);
    DELETE FROM core.kafka_failure f WHERE (f.colonia, f.grupo) = (p_colonia, p_grupo)
        AND NOT EXISTS (SELECT FROM core.kafka_position p WHERE (p.colonia, p.grupo) = (p_colonia, p_grupo));
$$;
