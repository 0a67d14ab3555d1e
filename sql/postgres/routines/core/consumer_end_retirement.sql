-- A consumer that acquires its lease or claims a partition is no longer retired.
CREATE OR REPLACE FUNCTION core.consumer_end_retirement() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    started text;
BEGIN
    IF TG_TABLE_NAME = 'consumer_lease' THEN
        started := NEW.holder;
        DELETE FROM core.consumer_retirement r WHERE r.colonia = NEW.colonia AND r.grupo = '' AND r.tipo = ANY (NEW.types);
    ELSE
        SELECT l.holder INTO started FROM core.consumer_lease l WHERE (l.colonia, l.grupo) = (NEW.colonia, NEW.member) AND l.expires_at > clock_timestamp();
        DELETE FROM core.consumer_retirement r WHERE started IS NOT NULL AND (r.colonia, r.grupo, r.tipo) = (NEW.colonia, NEW.grupo, 'kafka:' || NEW.topic);
    END IF;
    IF FOUND THEN
        INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
        VALUES ('Consumer', NEW.colonia, 'Updated', 'trilha.consumer.reactivated', started, '{}');
    END IF;
    RETURN NULL;
END
$$;
