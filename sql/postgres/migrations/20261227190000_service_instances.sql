-- One row for each process of `trilha serve`. It rewrites its row every few seconds, and deletes it when it stops.
CREATE TABLE core.service_instance (
    instance TEXT        NOT NULL,
    seen_at  TIMESTAMPTZ NOT NULL,
    report   JSONB       NOT NULL,              -- its parts and its last reload
    requests JSONB       NOT NULL DEFAULT '[]', -- texts from operators that it has not taken yet
    CONSTRAINT service_instance_pkey PRIMARY KEY (instance)
);

-- Stores a report and returns the requests, once. A NULL report deletes the row. Rows of processes that were killed go after an hour.
CREATE FUNCTION core.instance_report(p_instance text, p_report jsonb) RETURNS SETOF text
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    taken jsonb;
BEGIN
    SELECT i.requests INTO taken FROM core.service_instance i WHERE i.instance = p_instance FOR UPDATE;
    IF p_report IS NULL THEN
        DELETE FROM core.service_instance i WHERE i.instance = p_instance;
        RETURN;
    END IF;
    INSERT INTO core.service_instance (instance, seen_at, report) VALUES (p_instance, clock_timestamp(), p_report)
    ON CONFLICT (instance) DO UPDATE SET seen_at = excluded.seen_at, report = excluded.report, requests = '[]';
    DELETE FROM core.service_instance i WHERE i.instance IN (
        SELECT o.instance FROM core.service_instance o WHERE o.seen_at < clock_timestamp() - interval '1 hour' FOR UPDATE SKIP LOCKED);
    RETURN QUERY SELECT jsonb_array_elements_text(taken);
END
$$;

-- False: no such instance has reported in the last p_silent_ms, and nothing was written.
CREATE FUNCTION core.instance_request(p_instance text, p_request text, p_silent_ms bigint, p_entity text, p_entity_id text, p_change text,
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
