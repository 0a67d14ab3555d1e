-- The steps of `trilha restore` on this outbox, insert-only: they are its audit trail, and the current state follows from the last of them.
CREATE TABLE {{p}}outbox_restore_step (
    id               bigint      NOT NULL, -- the largest plus one: a sequence would not survive logical replication
    at               timestamptz NOT NULL DEFAULT clock_timestamp(),
    action           text        NOT NULL,
    identity         text        NOT NULL, -- outbox_restore_identity() at that moment
    next_sequence    bigint,               -- started, finished: the minimum for aggregate sequences
    newest_at        timestamptz,          -- started: when the newest message was enqueued
    last_grant       bigint,               -- started: the last row of outbox_service_change
    destination      text,                 -- reconciled, with the next three
    unsettled        bigint,
    missing          bigint,
    highest_sequence bigint,
    grants           text,                 -- finished: 'confirm' or 'revoke'
    user_name        text        NOT NULL,
    database_role    text        NOT NULL DEFAULT session_user,
    reason           text        NOT NULL,
    CONSTRAINT outbox_restore_step_pkey PRIMARY KEY (id)
);
CREATE TRIGGER outbox_restore_step_insert_only BEFORE UPDATE OR DELETE OR TRUNCATE ON {{p}}outbox_restore_step
    FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_refuse_change();
ALTER TABLE {{p}}outbox_restore_step ENABLE ALWAYS TRIGGER outbox_restore_step_insert_only;

-- What changes when the data is served by another cluster, timeline or database, or was reloaded from a dump. A hosted server may refuse the control functions.
CREATE FUNCTION {{p}}outbox_restore_identity() RETURNS text LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    cluster text;
BEGIN
    BEGIN
        cluster := format('system %s, timeline %s, ', (pg_control_system()).system_identifier, CASE WHEN pg_is_in_recovery()
            THEN (pg_control_checkpoint()).timeline_id ELSE ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::integer END);
    EXCEPTION WHEN insufficient_privilege OR feature_not_supported OR object_not_in_prerequisite_state THEN
        cluster := '';
    END;
    RETURN cluster || format('database %s, table %s', (SELECT d.oid FROM pg_database d WHERE d.datname = current_database()), '{{p}}outbox_restore_step'::regclass::oid);
END
$$;

INSERT INTO {{p}}outbox_restore_step (id, action, identity, user_name, reason)
VALUES (1, 'installed', {{p}}outbox_restore_identity(), 'trilha outbox install', 'first record of the database''s identity');

-- The step that started the restore in progress; no row otherwise.
CREATE VIEW {{p}}outbox_restore_open AS
SELECT s.id, s.at, s.user_name, s.newest_at, s.last_grant FROM {{p}}outbox_restore_step s
WHERE s.action = 'started' AND s.id = (SELECT max(x.id) FROM {{p}}outbox_restore_step x WHERE x.action IN ('started', 'finished'));

-- Grants that came back with the backup and still stand. Some of them may have been revoked after it was taken.
CREATE VIEW {{p}}outbox_restore_grant AS
SELECT c.credential, c.destination, c.tenant_id, c.company_id, c.operation FROM {{p}}outbox_restore_open o
JOIN {{p}}outbox_service_change c ON c.id <= o.last_grant AND c.action = 'trilha.service-grant.granted'
WHERE NOT EXISTS (SELECT FROM {{p}}outbox_service_change n WHERE n.id > c.id
    AND (n.credential, n.destination, n.tenant_id, n.company_id, n.operation) = (c.credential, c.destination, c.tenant_id, c.company_id, c.operation));

-- Returns how many sequences were behind their tables, and moves them if p_move.
CREATE FUNCTION {{p}}outbox_restore_sequences(p_move boolean) RETURNS bigint LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT count(*) FILTER (WHERE {{p}}outbox_sequence_advance(t.name::regclass, t.id, p_move))
    FROM (VALUES ('{{p}}outbox_aggregate', 'aggregate_id'), ('{{p}}outbox_operation', 'id'), ('{{p}}outbox_receipt', 'id'), ('{{p}}outbox_upkeep', 'id'),
        ('{{p}}outbox_service_change', 'id'), ('{{p}}inbox_repeat', 'id')) t (name, id)
$$;

-- No locks. Reads outbox_restore_step, which is small, and the right end of six indexes.
CREATE FUNCTION {{p}}outbox_restore_state() RETURNS TABLE (started_at timestamptz, started_by text, newest_at timestamptz, recorded_identity text,
        current_identity text, next_sequence bigint, sequences_behind bigint, grants bigint, highest_reported bigint)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    SELECT o.at, o.user_name, o.newest_at,
        (SELECT s.identity FROM {{p}}outbox_restore_step s WHERE s.action IN ('installed', 'finished', 'acknowledged') ORDER BY s.id DESC LIMIT 1),
        {{p}}outbox_restore_identity(), (SELECT max(s.next_sequence) FROM {{p}}outbox_restore_step s), {{p}}outbox_restore_sequences(false),
        (SELECT count(*) FROM {{p}}outbox_restore_grant), (SELECT max(s.highest_sequence) FROM {{p}}outbox_restore_step s WHERE s.id > o.id)
    FROM (SELECT) one LEFT JOIN {{p}}outbox_restore_open o ON true
$$;

-- No locks. Counts every unsettled message, by outbox_message_pkey.
CREATE FUNCTION {{p}}outbox_restore_destinations() RETURNS TABLE (destination text, unsettled bigint, reconciled_at timestamptz, missing bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    SELECT d.name, (SELECT count(*) FROM {{p}}outbox_lane l JOIN {{p}}outbox_message m ON m.aggregate_id = l.aggregate_id
            AND m.aggregate_sequence >= l.head_sequence AND (m.destinations >> l.destination) & 1 = 1 WHERE l.destination = d.destination), r.at, r.missing
    FROM {{p}}outbox_destination d LEFT JOIN LATERAL (SELECT s.at, s.missing FROM {{p}}outbox_restore_step s, {{p}}outbox_restore_open o
        WHERE s.id > o.id AND s.destination = d.name ORDER BY s.id DESC LIMIT 1) r ON true
    ORDER BY d.name COLLATE "C"
$$;

-- One page of a destination's unsettled messages. No locks. Reads the lanes, and outbox_message_pkey from each head on.
CREATE FUNCTION {{p}}outbox_restore_unsettled(p_destination text, p_aggregate bigint, p_sequence bigint, p_limit bigint)
    RETURNS TABLE (aggregate_id bigint, aggregate_sequence bigint, message_id uuid)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
BEGIN
    RETURN QUERY SELECT m.aggregate_id, m.aggregate_sequence, m.message_id FROM {{p}}outbox_lane l
    JOIN {{p}}outbox_message m ON m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence AND (m.destinations >> d) & 1 = 1
    WHERE l.destination = d AND l.aggregate_id >= p_aggregate AND (m.aggregate_id, m.aggregate_sequence) > (p_aggregate, p_sequence)
    ORDER BY 1, 2 LIMIT p_limit;
END
$$;

-- Applies and records one step; the library has checked that it is allowed now. Only for the outbox's owner. Steps are serialised by the table's lock.
-- Producers wait for nothing here. 'started' reads outbox_aggregate once.
CREATE FUNCTION {{p}}outbox_restore_apply(p_action text, p_user text, p_reason text, p_next bigint, p_grants text, p_destination text, p_unsettled bigint,
    p_missing bigint, p_highest bigint) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    minimum bigint;
    newest timestamptz;
    last_grant bigint;
BEGIN
    LOCK TABLE {{p}}outbox_restore_step IN SHARE ROW EXCLUSIVE MODE;
    PERFORM {{p}}outbox_restore_sequences(true);
    IF p_action = 'started' THEN
        SELECT greatest(p_next, max(a.last_sequence) + 1), max(a.last_created_at) INTO p_next, newest FROM {{p}}outbox_aggregate a;
        newest := coalesce((SELECT o.newest_at FROM {{p}}outbox_restore_open o), newest);
        SELECT max(c.id) INTO last_grant FROM {{p}}outbox_service_change c;
    END IF;
    IF p_action IN ('started', 'finished') THEN
        UPDATE {{p}}outbox_state s SET dispatch_held = (p_action = 'started'), minimum_sequence = greatest(s.minimum_sequence, p_next) WHERE s.id = 1
        RETURNING s.minimum_sequence INTO STRICT minimum;
        UPDATE {{p}}outbox_lane SET state = 'R', lease_owner = NULL, due_at = clock_timestamp() WHERE state = 'L';
    END IF;
    IF p_action = 'finished' THEN
        IF p_grants = 'revoke' THEN
            LOCK TABLE {{p}}outbox_service_change IN SHARE ROW EXCLUSIVE MODE;
            INSERT INTO {{p}}outbox_service_change (action, credential, destination, tenant_id, company_id, operation, user_name, reason)
            SELECT 'trilha.service-grant.revoked', g.credential, g.destination, g.tenant_id, g.company_id, g.operation, p_user, p_reason
            FROM {{p}}outbox_restore_grant g;
        END IF;
        PERFORM {{p}}outbox_hint();
    END IF;
    INSERT INTO {{p}}outbox_restore_step (id, action, identity, next_sequence, newest_at, last_grant, destination, unsettled, missing, highest_sequence,
        grants, user_name, reason)
    VALUES ((SELECT coalesce(max(s.id), 0) + 1 FROM {{p}}outbox_restore_step s), p_action, {{p}}outbox_restore_identity(), minimum, newest, last_grant,
        p_destination, p_unsettled, p_missing, p_highest, p_grants, p_user, p_reason);
END
$$;

-- Every batch of a purge records itself in its own transaction, so refusing the record undoes the batch.
CREATE FUNCTION {{p}}outbox_restore_refuse_purge() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF EXISTS (SELECT FROM {{p}}outbox_restore_open) THEN
        RAISE EXCEPTION 'nothing is purged during a restore: run `trilha restore finish` first' USING ERRCODE = 'TL030';
    END IF;
    RETURN NEW;
END
$$;
CREATE TRIGGER outbox_upkeep_restore_holds_purge BEFORE INSERT ON {{p}}outbox_upkeep FOR EACH ROW WHEN (NEW.action LIKE '%.purged')
    EXECUTE FUNCTION {{p}}outbox_restore_refuse_purge();
