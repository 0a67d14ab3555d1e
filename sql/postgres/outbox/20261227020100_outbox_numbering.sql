-- What an outbox's aggregate sequences count in, and new numbers for messages that were enqueued between a restore and `trilha restore begin`.

-- Positive and random. A backup or a copy keeps it; an outbox that is installed again gets another.
ALTER TABLE {{p}}outbox_state ADD COLUMN outbox_id bigint NOT NULL DEFAULT 1;
UPDATE {{p}}outbox_state SET outbox_id = ('x' || pg_catalog.left(pg_catalog.replace(pg_catalog.gen_random_uuid()::text, '-', ''), 15))::bit(60)::bigint + 1;
-- An upgraded outbox derives its id from when it got release 0.2.0, so that a backup of that release gets the same one when it is upgraded in its place.
UPDATE {{p}}outbox_state SET outbox_id = ('x' || pg_catalog.left(pg_catalog.encode(pg_catalog.sha256(
        pg_catalog.convert_to(pg_catalog.current_database() || '{{p}}', 'UTF8')
        || (SELECT pg_catalog.timestamptz_send(m.applied_at) FROM {{p}}outbox_migration m WHERE m.name = '20261225010000_outbox_duties')), 'hex'), 15))::bit(60)::bigint + 1
WHERE EXISTS (SELECT FROM {{p}}outbox_destination);

-- The numbers under which messages go to one destination, which had their own from before a restore. Other destinations may have accepted the same messages,
-- so outbox_message stays as it is. Rows outlive a purge: the last one is the previous_sequence of the next message.
CREATE TABLE {{p}}outbox_renumbered (
    aggregate_id       bigint   NOT NULL,
    destination        smallint NOT NULL,
    aggregate_sequence bigint   NOT NULL,
    sent_sequence      bigint   NOT NULL,
    refused_sequence   bigint   NOT NULL, -- the head whose refusal caused it
    step               bigint   NOT NULL, -- the row of outbox_restore_step that finished the restore
    CONSTRAINT outbox_renumbered_pkey PRIMARY KEY (aggregate_id, destination, aggregate_sequence)
);

-- The outbox's id, negated if one of the aggregates has a renumbered message. It runs for every fetch: one call costs half as much as two.
CREATE FUNCTION {{p}}outbox_numbering(p_aggregates bigint[]) RETURNS bigint
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan SET jit = off AS $$
BEGIN
    -- The table is nearly always empty, and its size is known without reading a page.
    IF pg_relation_size('{{p}}outbox_renumbered', 'main') = 0 THEN RETURN (SELECT s.outbox_id FROM {{p}}outbox_state s); END IF;
    RETURN (SELECT CASE WHEN EXISTS (SELECT FROM {{p}}outbox_renumbered r WHERE r.aggregate_id = ANY (p_aggregates)) THEN -s.outbox_id ELSE s.outbox_id END
        FROM {{p}}outbox_state s);
END
$$;

-- NULL: the message goes under its own number. Index: outbox_renumbered_pkey.
CREATE FUNCTION {{p}}outbox_sent_sequence(p_destination smallint, p_aggregate bigint, p_sequence bigint) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT r.sent_sequence FROM {{p}}outbox_renumbered r WHERE (r.aggregate_id, r.destination, r.aggregate_sequence) = (p_aggregate, p_destination, p_sequence)
$$;

-- Whether a failure is one with which a destination refuses a number that it has seen before.
CREATE FUNCTION {{p}}outbox_is_conflict(p_code text, p_text text) RETURNS boolean LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT p_code IN ('AGGREGATE_SEQUENCE_REUSED', 'INBOX_CONFLICT', 'COMMAND_REFUSED') OR (p_code = 'WEBHOOK_REFUSED' AND p_text ~ 'answered (409|422)')
$$;

-- After a conflict at a lane's head. If the head is from before the last restore, it and the messages behind it get new numbers, and the lane goes on.
-- If the destination refuses the new number too, the number was not the cause: the messages get their own back, because the destination may have them.
-- Locks the aggregate's row.
CREATE FUNCTION {{p}}outbox_renumber(p_destination smallint, p_aggregate bigint, p_head bigint) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    restore record;
    head bigint;
    earlier {{p}}outbox_renumbered;
    tenant text;
    last bigint;
    given bigint;
BEGIN
    SELECT s.id, s.action, s.next_sequence INTO restore FROM {{p}}outbox_restore_step s WHERE s.action IN ('started', 'finished') ORDER BY s.id DESC LIMIT 1;
    IF restore.action IS DISTINCT FROM 'finished' THEN RETURN; END IF;
    SELECT m.aggregate_sequence INTO head FROM {{p}}outbox_message m
    WHERE m.aggregate_id = p_aggregate AND m.aggregate_sequence >= p_head AND (m.destinations >> p_destination) & 1 = 1 ORDER BY m.aggregate_sequence LIMIT 1;
    SELECT r.* INTO earlier FROM {{p}}outbox_renumbered r WHERE (r.aggregate_id, r.destination, r.aggregate_sequence) = (p_aggregate, p_destination, head);
    IF earlier.step = restore.id THEN
        DELETE FROM {{p}}outbox_renumbered r WHERE r.aggregate_id = p_aggregate AND r.destination = p_destination AND r.refused_sequence = head;
        RETURN;
    END IF;
    IF (head < restore.next_sequence) IS NOT TRUE OR EXISTS (SELECT FROM {{p}}outbox_receipt r WHERE r.aggregate_id = p_aggregate
            AND r.aggregate_sequence >= head AND r.destination = p_destination AND r.fact IN ('Received', 'Applied')) THEN
        RETURN;
    END IF;
    SELECT a.tenant_id, greatest(a.last_sequence, restore.next_sequence - 1) INTO tenant, last FROM {{p}}outbox_aggregate a WHERE a.aggregate_id = p_aggregate
    FOR NO KEY UPDATE;
    INSERT INTO {{p}}outbox_renumbered SELECT p_aggregate, p_destination, m.aggregate_sequence, last + row_number() OVER (ORDER BY m.aggregate_sequence), head, restore.id
    FROM {{p}}outbox_message m WHERE m.aggregate_id = p_aggregate AND m.aggregate_sequence >= head AND (m.destinations >> p_destination) & 1 = 1
    ON CONFLICT (aggregate_id, destination, aggregate_sequence) DO UPDATE SET sent_sequence = excluded.sent_sequence, refused_sequence = head, step = restore.id;
    GET DIAGNOSTICS given = ROW_COUNT;
    UPDATE {{p}}outbox_aggregate a SET last_sequence = last + given WHERE a.aggregate_id = p_aggregate;
    UPDATE {{p}}outbox_lane l SET state = 'R', attempts = 0, due_at = clock_timestamp(), error_code = NULL, error_text = NULL, failed_at = NULL
    WHERE l.destination = p_destination AND l.tenant_id = tenant AND l.aggregate_id = p_aggregate AND l.state = 'X';
END
$$;

-- At the commit of the settle that recorded the attempt, when the lane has its new state. A lane whose aggregate stays locked is left to `outbox retry`.
CREATE FUNCTION {{p}}outbox_renumber_attempted() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF {{p}}outbox_is_conflict(NEW.error_code, NEW.error_text) THEN PERFORM {{p}}outbox_renumber(NEW.destination, NEW.aggregate_id, NEW.aggregate_sequence); END IF;
    RETURN NULL;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    RETURN NULL;
END
$$;
CREATE CONSTRAINT TRIGGER outbox_attempt_renumbers AFTER INSERT ON {{p}}outbox_attempt DEFERRABLE INITIALLY DEFERRED
    FOR EACH ROW WHEN (NEW.error_code IN ('AGGREGATE_SEQUENCE_REUSED', 'INBOX_CONFLICT', 'COMMAND_REFUSED', 'WEBHOOK_REFUSED'))
    EXECUTE FUNCTION {{p}}outbox_renumber_attempted();

-- For the lanes that were refused before the restore began. They may have opened a circuit breaker, whose next probe is then due at once. Reads every lane.
CREATE FUNCTION {{p}}outbox_renumber_refused() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM {{p}}outbox_renumber(x.destination, x.aggregate_id, x.head_sequence) FROM (SELECT l.* FROM {{p}}outbox_lane l
        WHERE l.error_code IS NOT NULL AND {{p}}outbox_is_conflict(l.error_code, l.error_text) ORDER BY l.tenant_id, l.aggregate_type, l.aggregate_key) x;
    UPDATE {{p}}outbox_lane l SET attempts = 0, due_at = clock_timestamp()
    WHERE l.state = 'R' AND (l.aggregate_id, l.destination) IN (SELECT r.aggregate_id, r.destination FROM {{p}}outbox_renumbered r WHERE r.step = NEW.id);
    UPDATE {{p}}outbox_breaker b SET version = b.version + 1, probe_at = clock_timestamp()
    WHERE b.probe_at IS NOT NULL AND b.destination IN (SELECT r.destination FROM {{p}}outbox_renumbered r WHERE r.step = NEW.id);
    RETURN NULL;
END
$$;
CREATE TRIGGER outbox_restore_renumbers AFTER INSERT ON {{p}}outbox_restore_step FOR EACH ROW WHEN (NEW.action = 'finished')
    EXECUTE FUNCTION {{p}}outbox_renumber_refused();

-- A head that is discarded was never accepted under its new number, so nothing shows that the messages behind it need theirs.
CREATE FUNCTION {{p}}outbox_renumber_undo() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_renumbered r WHERE r.aggregate_id = NEW.aggregate_id AND r.destination = NEW.destination AND r.refused_sequence = NEW.aggregate_sequence;
    RETURN NULL;
END
$$;
CREATE TRIGGER outbox_discard_undoes_renumbering AFTER INSERT ON {{p}}outbox_operation FOR EACH ROW WHEN (NEW.action = 'trilha.outbox-message.discarded')
    EXECUTE FUNCTION {{p}}outbox_renumber_undo();
