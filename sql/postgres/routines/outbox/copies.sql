-- A copy's inherited messages, and renumbering.

-- Counts what a copy has inherited, and unless p_dry_run removes it. Aggregates keep their counters, and the audit
-- trail stays. Only for the outbox's owner. Takes ACCESS EXCLUSIVE locks: nothing else may be running.
-- Delayed messages count as unsettled. The destinations' stored answers are removed too.
CREATE OR REPLACE FUNCTION {{p}}outbox_copy_detach(p_dry_run boolean, p_user text, p_reason text, OUT messages bigint,
    OUT unsettled bigint)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
BEGIN
    IF NOT p_dry_run THEN
        LOCK TABLE {{p}}outbox_restore_step IN SHARE ROW EXCLUSIVE MODE;
        LOCK TABLE {{p}}outbox_delayed, {{p}}outbox_aggregate, {{p}}outbox_lane,
            {{p}}outbox_message IN ACCESS EXCLUSIVE MODE;
    END IF;
    SELECT count(*) INTO messages FROM {{p}}outbox_message;
    SELECT coalesce(sum(d.unsettled), 0)
    INTO unsettled
    FROM {{p}}outbox_restore_destinations() d;
    SELECT messages + count(*), unsettled + count(*)
    INTO messages, unsettled
    FROM {{p}}outbox_delayed;
    IF p_dry_run THEN RETURN; END IF;
    TRUNCATE {{p}}outbox_message, {{p}}outbox_lane, {{p}}outbox_lane_key, {{p}}outbox_delivery, {{p}}outbox_purged,
        {{p}}outbox_attempt, {{p}}outbox_lost, {{p}}outbox_worker, {{p}}outbox_delayed, {{p}}outbox_answer;
    UPDATE {{p}}outbox_aggregate a SET awake = 0 WHERE a.awake <> 0 AND NOT a.lane_keys;
    UPDATE {{p}}outbox_revision r SET payload = NULL WHERE r.payload IS NOT NULL;
    UPDATE {{p}}outbox_breaker b
    SET probe_at = least(b.probe_at, clock_timestamp()), retry_at = NULL, version = b.version + 1
    WHERE b.probe_at IS NOT NULL;
    DELETE FROM {{p}}outbox_tenant_breaker;
    INSERT INTO {{p}}outbox_restore_step (id, action, identity, unsettled, user_name, reason)
    VALUES ((SELECT max(s.id) + 1 FROM {{p}}outbox_restore_step s), 'detached', {{p}}outbox_restore_identity(),
        outbox_copy_detach.unsettled, p_user, p_reason);
END
$$;

-- Trigger that copies the hold on dispatch to every number that a destination may get.
-- The end of a restore leaves paused destinations held, and those with a backfill.
CREATE OR REPLACE FUNCTION {{p}}outbox_hold_copy() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO {{p}}outbox_breaker (destination, version, dispatch_held)
    SELECT n, 0,
        NEW.dispatch_held
            OR EXISTS (SELECT FROM {{p}}outbox_pause p WHERE p.destination = n)
            OR EXISTS (
                SELECT FROM {{p}}outbox_backfill b
                JOIN {{p}}outbox_destination d ON d.name = b.destination_name
                WHERE d.destination = n AND b.state <> 'ended')
    FROM generate_series(0, 62) n
    ON CONFLICT (destination) DO UPDATE
    SET dispatch_held = EXCLUDED.dispatch_held;
    RETURN NULL;
END
$$;

-- After a conflict at a lane's head. If the head is from before the last restore, it and the messages behind it get new
-- numbers, and the lane goes on. If the destination refuses the new number too, the number was not the cause: the
-- messages get their own back, because the destination may have them.
-- Locks the aggregate's row.
CREATE OR REPLACE FUNCTION {{p}}outbox_renumber(p_destination smallint, p_aggregate bigint, p_head bigint) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    restore record;
    head bigint;
    earlier {{p}}outbox_renumbered;
    tenant text;
    last bigint;
    given bigint;
BEGIN
    SELECT s.id, s.action, s.next_sequence
    INTO restore
    FROM {{p}}outbox_restore_step s
    WHERE s.action IN ('started', 'finished')
    ORDER BY s.id DESC
    LIMIT 1;
    IF restore.action IS DISTINCT FROM 'finished' THEN RETURN; END IF;
    SELECT m.aggregate_sequence
    INTO head
    FROM {{p}}outbox_message m
    WHERE m.aggregate_id = p_aggregate AND m.aggregate_sequence >= p_head AND (m.destinations >> p_destination) & 1 = 1
    ORDER BY m.aggregate_sequence
    LIMIT 1;
    SELECT r.*
    INTO earlier
    FROM {{p}}outbox_renumbered r
    WHERE (r.aggregate_id, r.destination, r.aggregate_sequence) = (p_aggregate, p_destination, head);
    IF earlier.step = restore.id THEN
        DELETE FROM {{p}}outbox_renumbered r
        WHERE r.aggregate_id = p_aggregate AND r.destination = p_destination AND r.refused_sequence = head;
        RETURN;
    END IF;
    IF (head < restore.next_sequence) IS NOT TRUE
        OR EXISTS (
            SELECT FROM {{p}}outbox_receipt r
            WHERE r.aggregate_id = p_aggregate
                AND r.aggregate_sequence >= head
                AND r.destination = p_destination
                AND r.fact IN ('Received', 'Applied')) THEN
        RETURN;
    END IF;
    SELECT a.tenant_id, greatest(a.last_sequence, restore.next_sequence - 1)
    INTO tenant, last
    FROM {{p}}outbox_aggregate a
    WHERE a.aggregate_id = p_aggregate
    FOR NO KEY UPDATE;
    INSERT INTO {{p}}outbox_renumbered
    SELECT p_aggregate, p_destination, m.aggregate_sequence, last + row_number() OVER (ORDER BY m.aggregate_sequence),
        head, restore.id
    FROM {{p}}outbox_message m
    WHERE m.aggregate_id = p_aggregate AND m.aggregate_sequence >= head AND (m.destinations >> p_destination) & 1 = 1
    ON CONFLICT (aggregate_id, destination, aggregate_sequence) DO UPDATE
    SET sent_sequence = excluded.sent_sequence, refused_sequence = head, step = restore.id;
    GET DIAGNOSTICS given = ROW_COUNT;
    UPDATE {{p}}outbox_aggregate a
    SET last_sequence = last + given
    WHERE a.aggregate_id = p_aggregate;
    UPDATE {{p}}outbox_lane l
    SET state = 'R', attempts = 0, due_at = clock_timestamp(), error_code = NULL, error_text = NULL, failed_at = NULL
    WHERE l.destination = p_destination AND l.tenant_id = tenant AND l.aggregate_id = p_aggregate AND l.state = 'X';
END
$$;

-- At the commit of the settle that recorded the attempt, when the lane has its new state. A lane whose aggregate stays
-- locked is left to `trilha retry`.
CREATE OR REPLACE FUNCTION {{p}}outbox_renumber_attempted() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF {{p}}outbox_is_conflict(NEW.error_code, NEW.error_text) IS NOT TRUE THEN RETURN NULL; END IF;
    IF NOT {{p}}outbox_pass_erased(NEW.destination, NEW.aggregate_id, NEW.aggregate_sequence) THEN
        PERFORM {{p}}outbox_renumber(NEW.destination, NEW.aggregate_id, NEW.aggregate_sequence);
    END IF;
    RETURN NULL;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    RETURN NULL;
END
$$;

-- For the lanes that were refused before the restore began. They may have opened a circuit breaker, whose next probe is
-- then due at once. Reads every lane.
CREATE OR REPLACE FUNCTION {{p}}outbox_renumber_refused() RETURNS trigger
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM {{p}}outbox_renumber(x.destination, x.aggregate_id, x.head_sequence)
    FROM (
        SELECT l.*
        FROM {{p}}outbox_lane l
        WHERE l.error_code IS NOT NULL AND {{p}}outbox_is_conflict(l.error_code, l.error_text)
        ORDER BY l.tenant_id, l.aggregate_type, l.aggregate_key) x;
    UPDATE {{p}}outbox_lane l
    SET attempts = 0, due_at = clock_timestamp()
    WHERE l.state = 'R'
        AND (l.aggregate_id, l.destination) IN (
            SELECT r.aggregate_id, r.destination
            FROM {{p}}outbox_renumbered r
            WHERE r.step = NEW.id);
    UPDATE {{p}}outbox_breaker b
    SET version = b.version + 1, probe_at = clock_timestamp()
    WHERE b.probe_at IS NOT NULL
        AND b.destination IN (SELECT r.destination FROM {{p}}outbox_renumbered r WHERE r.step = NEW.id);
    RETURN NULL;
END
$$;

-- A head that is discarded was never accepted under its new number, so nothing shows that the messages behind it need
-- theirs.
CREATE OR REPLACE FUNCTION {{p}}outbox_renumber_undo() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_renumbered r
    WHERE r.aggregate_id = NEW.aggregate_id
        AND r.destination = NEW.destination
        AND r.refused_sequence = NEW.aggregate_sequence;
    RETURN NULL;
END
$$;

-- Trigger that copies the settings which an enqueue needs from outbox_state to outbox_routing.
CREATE OR REPLACE FUNCTION {{p}}outbox_state_copy() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE {{p}}outbox_routing r
    SET minimum_sequence = s.minimum_sequence, lane_keys = s.lane_keys
    FROM {{p}}outbox_state s
    WHERE (r.minimum_sequence, r.lane_keys) <> (s.minimum_sequence, s.lane_keys);
    RETURN NULL;
END
$$;
