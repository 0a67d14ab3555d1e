-- Pausing a colony's durable consumers, and requests to retry chosen dead letters.

-- One row while a colony is paused. The history is in core.audit_log.
CREATE TABLE core.consumer_pause (
    colonia   VARCHAR(100) NOT NULL,
    paused_at TIMESTAMPTZ(2) NOT NULL DEFAULT clock_timestamp(),
    user_name TEXT         NOT NULL,
    reason    TEXT         NOT NULL,
    CONSTRAINT consumer_pause_pkey PRIMARY KEY (colonia)
);

-- A paused colony's lease can be neither acquired nor renewed, which also stops consumers of version 0.1.0. Its token stays valid, so the holder can
-- still store what it has done.
CREATE FUNCTION core.lease_refuse_paused() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF NEW.grupo NOT LIKE 'live %' AND EXISTS (SELECT FROM core.consumer_pause p WHERE p.colonia = NEW.colonia) THEN RETURN NULL; END IF;
    RETURN NEW;
END
$$;
CREATE TRIGGER consumer_lease_not_acquired_while_paused BEFORE INSERT ON core.consumer_lease FOR EACH ROW
    WHEN (NEW.expires_at > clock_timestamp()) EXECUTE FUNCTION core.lease_refuse_paused();
CREATE TRIGGER consumer_lease_not_renewed_while_paused BEFORE UPDATE OF expires_at ON core.consumer_lease FOR EACH ROW
    WHEN (NEW.token = OLD.token AND NEW.expires_at > OLD.expires_at) EXECUTE FUNCTION core.lease_refuse_paused();

-- NULL: the colony has never consumed. False: it already had this state, and nothing was written.
CREATE FUNCTION core.consumer_set_paused(p_colonia text, p_paused boolean, p_reason text, p_entity text, p_entity_id text, p_change text,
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

ALTER TABLE core.reprocess_request ADD COLUMN dead_letter_ids JSONB; -- an array; NULL: all that are pending

-- Reopens the chosen dead letters that are failed_permanent, and asks the colony's processes to run all chosen ones.
CREATE FUNCTION core.dead_letters_request(p_colonia text, p_ids jsonb, p_entity text, p_entity_id text, p_change text, p_action text, p_user text,
    p_metadata jsonb) RETURNS TABLE (request bigint, listening boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.dead_letter_queue d SET status = 'pendente', resolvido_em = NULL
    WHERE d.id = ANY (ARRAY(SELECT jsonb_array_elements_text(p_ids)::bigint)) AND d.colonia = p_colonia AND d.status = 'failed_permanent';
    SELECT c.request, c.listening INTO request, listening FROM core.request_create(p_colonia, p_user) c;
    UPDATE core.reprocess_request r SET dead_letter_ids = p_ids WHERE r.request = dead_letters_request.request;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    RETURN NEXT;
END
$$;
