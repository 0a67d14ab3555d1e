-- Which location is this log's archive, and which copy of the database may write to it.

-- The archiver stores a random token here, writes it to the archive's marker file, and then confirms the row. A database that lacks the marker's token
-- is older than the archive. The newest confirmed row names the archive's location and its owner.
CREATE TABLE core.archive_claim (
    token         TEXT   NOT NULL,
    confirmed     BIGINT,          -- the largest plus one; NULL: the marker may not have been written
    location      TEXT   NOT NULL,
    last_sequence BIGINT NOT NULL, -- the end of the newest part, or of the part that was about to be written
    host          JSONB  NOT NULL, -- core.archive_host()
    CONSTRAINT archive_claim_pkey PRIMARY KEY (token)
);

-- Where this database runs. What the server does not reveal is left out.
CREATE FUNCTION core.archive_host() RETURNS jsonb LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    identity CONSTANT text := core.restore_identity();
BEGIN
    RETURN jsonb_strip_nulls(jsonb_build_object('system', substring(identity FROM 'system (-?\d+)'), 'timeline', substring(identity FROM 'timeline (\d+)'),
        'database', substring(identity FROM 'database \d+, table \d+'), 'port', current_setting('port'),
        'directory', (SELECT s.setting FROM pg_settings s WHERE s.name = 'data_directory'),
        'started', (SELECT extract(epoch FROM pg_postmaster_start_time()) WHERE has_function_privilege('pg_postmaster_start_time()', 'EXECUTE'))));
END
$$;

-- How this database relates to the archive's owner. same: the very server process. successor: restarted, promoted, or a standby. detached: made a copy
-- on purpose. copy: anything else. Before the first claim, the owner is the database that `trilha init` or `trilha restore` last recorded. No locks.
CREATE FUNCTION core.archive_kinship() RETURNS text LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    here CONSTANT jsonb := core.archive_host();
    was jsonb := (SELECT c.host FROM core.archive_claim c WHERE c.confirmed IS NOT NULL ORDER BY c.confirmed DESC LIMIT 1);
BEGIN
    IF EXISTS (SELECT FROM core.copy_detached d WHERE d.archive_claim >= (SELECT coalesce(max(c.confirmed), 0) FROM core.archive_claim c)) THEN
        RETURN 'detached';
    END IF;
    IF was IS NULL THEN
        SELECT jsonb_build_object('system', substring(s.identity FROM 'system (-?\d+)'), 'database', substring(s.identity FROM 'database \d+, table \d+'))
        INTO was FROM core.restore_step s WHERE s.action IN ('installed', 'finished', 'acknowledged') ORDER BY s.id DESC LIMIT 1;
    END IF;
    RETURN CASE WHEN here ->> 'system' <> was ->> 'system' OR here ->> 'database' <> was ->> 'database' THEN 'copy'
        WHEN pg_is_in_recovery() OR (here ->> 'timeline')::bigint > (was ->> 'timeline')::bigint THEN 'successor'
        WHEN (here ->> 'timeline')::bigint < (was ->> 'timeline')::bigint THEN 'copy'
        WHEN here ->> 'started' = was ->> 'started' THEN 'same'
        -- The port tells a copy from the original only for a role that may not see the data directory.
        WHEN here ->> 'timeline' = was ->> 'timeline' AND coalesce(here ->> 'directory' <> was ->> 'directory', here ->> 'port' <> was ->> 'port') THEN 'copy'
        ELSE 'successor' END;
END
$$;

-- Confirms a claim, and records its location for the parts in p_moved, an array of last sequence numbers. Returns false, and changes nothing, when another
-- archiver has recorded a third location since p_from was read, or when a part was added to the place that is being left. p_action: for the audit trail.
CREATE FUNCTION core.archive_confirm_claim(p_token text, p_from text, p_moved jsonb, p_action text, p_user text) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    claim core.archive_claim;
    newest core.archive_claim;
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    SELECT c.* INTO claim FROM core.archive_claim c WHERE c.token = p_token;
    SELECT c.* INTO newest FROM core.archive_claim c WHERE c.confirmed IS NOT NULL ORDER BY c.confirmed DESC LIMIT 1;
    IF claim.token IS NULL OR newest.location NOT IN (p_from, claim.location)
        OR EXISTS (SELECT FROM core.archive_part p WHERE p.last_sequence > claim.last_sequence AND p.location <> claim.location) THEN
        RETURN false;
    END IF;
    UPDATE core.archive_claim c SET confirmed = coalesce(newest.confirmed, 0) + 1 WHERE c.token = p_token;
    -- An unconfirmed token must not lead back to the location that is being left. Elsewhere it belongs to an interrupted move, which may be repeated.
    DELETE FROM core.archive_claim c WHERE c.confirmed < newest.confirmed - 1000 OR (c.confirmed IS NULL AND c.location = p_from AND p_from <> claim.location);
    UPDATE core.archive_part p SET location = claim.location WHERE p.last_sequence IN (SELECT m::bigint FROM jsonb_array_elements_text(p_moved) m);
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    SELECT 'archive-location', 'event-log', 'Updated', p_action, p_user,
        jsonb_strip_nulls(jsonb_build_object('location', claim.location, 'previous', nullif(p_from, ''))) WHERE p_action IS NOT NULL;
    RETURN true;
END
$$;

-- Adds the events of p_rows that the log lacks. They keep their numbers if those are above the log's end. Otherwise they are appended with new ones,
-- because a cursor may have passed the old ones. p_rows is as for core.archive_restore_rows(). Takes the append lock.
CREATE FUNCTION core.archive_recover_rows(p_rows json, OUT added bigint, OUT renumbered bigint)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET row_security = off AS $$
DECLARE
    given CONSTANT core.event_row[] := ARRAY(SELECT e FROM json_array_elements(p_rows) r
        CROSS JOIN LATERAL jsonb_populate_record(NULL::core.event_row, r::jsonb || jsonb_build_object('payload', (r ->> 'payload')::jsonb)) e
        WHERE NOT EXISTS (SELECT FROM core.event_position_of(e.event_id)));
    lowest CONSTANT bigint := (SELECT min(e.sequence_number) FROM unnest(given) e);
    highest CONSTANT bigint := (SELECT max(e.sequence_number) FROM unnest(given) e);
    keep boolean := lowest > coalesce((SELECT n.sequence_number FROM core.newest_event() n), 0);
BEGIN
    added := 0;
    renumbered := 0;
    IF lowest IS NULL THEN RETURN; END IF;
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    PERFORM core.identity_notice(false); -- a jump that is due needs partitions, which cannot be added during the INSERT
    IF keep THEN
        PERFORM core.partition_cover(highest);
        PERFORM core.archive_before_restore(lowest, highest);
    END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    keep := keep AND lowest > coalesce((SELECT n.sequence_number FROM core.newest_event() n), 0);
    INSERT INTO core.event_log (sequence_number, event_id, tipo, versao_schema, "timestamp", origem, correlacao_id, payload, criado_em, tenant_id, company_id,
        aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate, digest, sealed)
    SELECT CASE WHEN keep THEN e.sequence_number ELSE nextval('core.event_log_sequence_number_seq') END, e.event_id, e.tipo, e.versao_schema, e.timestamp,
        e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id, e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence,
        e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM (SELECT g.* FROM unnest(given) g WHERE NOT EXISTS (SELECT FROM core.event_position_of(g.event_id)) ORDER BY g.sequence_number OFFSET 0) e;
    GET DIAGNOSTICS added = ROW_COUNT;
    IF keep THEN PERFORM core.sequence_advance('core.event_log', 'sequence_number', true); ELSE renumbered := added; END IF;
END
$$;
