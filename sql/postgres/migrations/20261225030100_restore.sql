-- The steps of `trilha restore` on the log, insert-only. The current state follows from the last of them; each is also in core.audit_log.
CREATE TABLE core.restore_step (
    id            BIGINT      NOT NULL, -- the largest plus one: a sequence would not survive logical replication
    at            TIMESTAMPTZ NOT NULL DEFAULT clock_timestamp(),
    action        TEXT        NOT NULL,
    identity      TEXT        NOT NULL, -- core.restore_identity() at that moment
    next_sequence BIGINT,               -- started, finished: no later event gets a lower number
    newest_at     TIMESTAMPTZ,          -- started: when the newest event was stored
    user_name     TEXT        NOT NULL,
    CONSTRAINT restore_step_pkey PRIMARY KEY (id)
);
CREATE TRIGGER restore_step_append_only BEFORE UPDATE OR DELETE OR TRUNCATE ON core.restore_step
    FOR EACH STATEMENT EXECUTE FUNCTION core.refuse_change();
ALTER TABLE core.restore_step ENABLE ALWAYS TRIGGER restore_step_append_only;

-- What changes when the data is served by another cluster, timeline or database, or was reloaded from a dump. A hosted server may refuse the control functions.
CREATE FUNCTION core.restore_identity() RETURNS text LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    cluster text;
BEGIN
    BEGIN
        cluster := format('system %s, timeline %s, ', (pg_control_system()).system_identifier, CASE WHEN pg_is_in_recovery()
            THEN (pg_control_checkpoint()).timeline_id ELSE ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::integer END);
    EXCEPTION WHEN insufficient_privilege OR feature_not_supported OR object_not_in_prerequisite_state THEN
        cluster := '';
    END;
    RETURN cluster || format('database %s, table %s', (SELECT d.oid FROM pg_database d WHERE d.datname = current_database()), 'core.restore_step'::regclass::oid);
END
$$;

INSERT INTO core.restore_step (id, action, identity, user_name) VALUES (1, 'installed', core.restore_identity(), 'trilha init');

-- Returns how many sequences were behind their tables, and moves them if p_move.
CREATE FUNCTION core.restore_sequences(p_move boolean) RETURNS bigint LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT count(*) FILTER (WHERE core.sequence_advance(t.name::regclass, t.id, p_move))
    FROM (VALUES ('core.event_log', 'sequence_number'), ('core.audit_log', 'id'), ('core.dead_letter_queue', 'id'), ('core.event_type_version', 'seq'),
        ('core.reprocess_request', 'id')) t (name, id)
$$;

-- The same columns as an outbox's outbox_restore_state(). No locks. Reads core.restore_step, which is small, and the right end of five indexes.
CREATE FUNCTION core.restore_state() RETURNS TABLE (started_at timestamptz, started_by text, newest_at timestamptz, recorded_identity text,
        current_identity text, next_sequence bigint, sequences_behind bigint, grants bigint, highest_reported bigint)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    SELECT o.at, o.user_name, o.newest_at,
        (SELECT s.identity FROM core.restore_step s WHERE s.action IN ('installed', 'finished', 'acknowledged') ORDER BY s.id DESC LIMIT 1),
        core.restore_identity(), (SELECT max(s.next_sequence) FROM core.restore_step s), core.restore_sequences(false), 0::bigint, NULL::bigint
    FROM (SELECT) one LEFT JOIN core.restore_step o ON o.action = 'started'
        AND o.id = (SELECT max(x.id) FROM core.restore_step x WHERE x.action IN ('started', 'finished'))
$$;

-- Applies and records one step; the library has checked that it is allowed now. Only for the log's owner. Takes the append lock, under which every number
-- of the log is given out. Consumers are held by taking their leases; they wait for them as for another process.
CREATE FUNCTION core.restore_apply(p_action text, p_user text, p_reason text, p_next bigint) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    counter constant regclass := 'core.event_log_sequence_number_seq';
    minimum bigint;
    newest timestamptz;
BEGIN
    IF p_action = 'started' THEN
        LOCK TABLE core.consumer_lease IN SHARE ROW EXCLUSIVE MODE;
        -- A consumer that was working when the backup was taken did not crash, so it uses no attempt.
        UPDATE core.consumer_lease l SET holder = 'trilha restore', token = core.fencing_token_next(), working_token = NULL, running_sequence = NULL,
            running_since = NULL, expires_at = CASE WHEN l.grupo LIKE 'live %' THEN '-infinity' ELSE '9999-12-31 00:00:00+00' END::timestamptz;
        UPDATE core.dead_letter_lease SET token = core.fencing_token_next(), expires_at = '-infinity', last_attempt = false;
        SELECT e.criado_em INTO newest FROM core.event_log e ORDER BY e.sequence_number DESC LIMIT 1;
        newest := coalesce((SELECT s.newest_at FROM core.restore_state() s), newest);
    ELSIF p_action = 'finished' THEN
        UPDATE core.consumer_lease SET expires_at = '-infinity' WHERE holder = 'trilha restore';
    END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    PERFORM core.restore_sequences(true);
    IF p_action IN ('started', 'finished') THEN
        minimum := greatest(p_next, coalesce(pg_sequence_last_value(counter), 0) + 1);
        IF minimum > 1 THEN PERFORM setval(counter, minimum - 1); END IF;
    END IF;
    INSERT INTO core.restore_step (id, action, identity, next_sequence, newest_at, user_name)
    VALUES ((SELECT coalesce(max(s.id), 0) + 1 FROM core.restore_step s), p_action, core.restore_identity(), minimum, newest, p_user);
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES ('restore', 'event-log', 'Updated', 'trilha.restore.' || p_action, p_user,
        jsonb_strip_nulls(jsonb_build_object('reason', p_reason, 'next_sequence', minimum::text)));
END
$$;

-- Finds the event that has an aggregate sequence. A hash keeps the entries small, and within an index entry's limit whatever raw SQL has stored.
CREATE INDEX event_log_aggregate_sequence_idx ON core.event_log (pg_catalog.hashtextextended(tenant_id || aggregate_key, aggregate_sequence))
    WHERE aggregate_sequence IS NOT NULL;

-- Whether the log lacks this event and has given its aggregate sequence to another event of the same origin. No locks.
CREATE FUNCTION core.aggregate_sequence_taken(p_event uuid, p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) RETURNS boolean
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    -- OFFSET 0 keeps the planner from choosing the index on origem.
    RETURN EXISTS (SELECT FROM (SELECT e.origem, e.tenant_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence FROM core.event_log e
                WHERE hashtextextended(e.tenant_id || e.aggregate_key, e.aggregate_sequence) = hashtextextended(p_tenant || p_key, p_sequence)
                    AND e.aggregate_sequence IS NOT NULL OFFSET 0) c
            WHERE (c.origem, c.tenant_id, c.aggregate_type, c.aggregate_key, c.aggregate_sequence) = (p_origin, p_tenant, p_type, p_key, p_sequence))
        AND NOT EXISTS (SELECT FROM core.event_log e WHERE e.event_id = p_event);
END
$$;
