-- Dismissing dead letters and retiring consumers.

-- A dismissed dead letter has the status 'resolved', which every release treats as closed. It has a row here until it is reopened.
CREATE TABLE core.dead_letter_dismissal (
    dead_letter_id BIGINT         NOT NULL,
    dismissed_at   TIMESTAMPTZ(2) NOT NULL DEFAULT clock_timestamp(),
    user_name      TEXT           NOT NULL,
    reason         TEXT           NOT NULL,
    CONSTRAINT dead_letter_dismissal_pkey PRIMARY KEY (dead_letter_id)
);

CREATE FUNCTION core.dead_letter_end_dismissal() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = NEW.id;
    RETURN NULL;
END
$$;
CREATE TRIGGER dead_letter_queue_reopened AFTER UPDATE OF status ON core.dead_letter_queue FOR EACH ROW
    WHEN (OLD.status = 'resolved' AND NEW.status <> 'resolved') EXECUTE FUNCTION core.dead_letter_end_dismissal();

-- Dismisses those of p_ids that are pendente or failed_permanent, and returns how many. Locks them in the order of their ids.
CREATE FUNCTION core.dead_letters_dismiss(p_colonia text, p_ids jsonb, p_reason text, p_entity text, p_entity_id text, p_change text, p_action text,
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

-- Reopens a dead letter that is failed_permanent or dismissed. NULL: no such row; false: in another state.
CREATE OR REPLACE FUNCTION core.dead_letter_reopen(p_id bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text,
    p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.dead_letter_queue d SET status = 'pendente', resolvido_em = NULL
    WHERE d.id = p_id AND (d.status = 'failed_permanent' OR (d.status = 'resolved' AND EXISTS (SELECT FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = d.id)));
    IF FOUND THEN
        INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
        VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
        RETURN true;
    END IF;
    PERFORM 1 FROM core.dead_letter_queue WHERE id = p_id;
    RETURN CASE WHEN FOUND THEN false END;
END
$$;

-- A retired consumer keeps its cursors and positions, so that it skips nothing if it starts again. It has a row here until it does.
CREATE TABLE core.consumer_retirement (
    colonia VARCHAR(100) NOT NULL,
    grupo   VARCHAR(100) NOT NULL, -- of a Kafka consumer; '' for a cursor, which all groups of a colony share
    tipo    TEXT         NOT NULL, -- a cursor's type, or kafka:TOPIC
    CONSTRAINT consumer_retirement_pkey PRIMARY KEY (colonia, grupo, tipo)
);

-- p_chosen is a JSON array of [grupo, tipo]. Returns how many were not retired before, or -1 if one of them is running. New tokens make a holder whose
-- lease has expired acquire it again. Locks: the colony's registration, as lease_acquire does, then its leases and positions.
CREATE FUNCTION core.consumers_retire(p_colonia text, p_chosen jsonb, p_entity text, p_entity_id text, p_change text, p_action text, p_user text,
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

-- A consumer that acquires its lease or claims a partition is no longer retired. Triggers also cover the processes of earlier releases.
CREATE FUNCTION core.consumer_end_retirement() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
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
CREATE TRIGGER consumer_lease_ends_retirement AFTER INSERT OR UPDATE OF holder ON core.consumer_lease FOR EACH ROW
    WHEN (NEW.grupo NOT LIKE 'live %' AND NEW.holder <> 'trilha restore') EXECUTE FUNCTION core.consumer_end_retirement();
CREATE TRIGGER kafka_position_ends_retirement AFTER UPDATE OF token ON core.kafka_position FOR EACH ROW
    WHEN (NEW.member IS NOT NULL) EXECUTE FUNCTION core.consumer_end_retirement();
