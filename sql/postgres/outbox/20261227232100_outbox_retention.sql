-- A purge finds what is due by an index, and can delete receipts, idle aggregates and the marks of an ordered inbox.

-- On a large outbox this index can be built beforehand with CREATE INDEX CONCURRENTLY. A build that failed leaves an invalid one.
DO $$
BEGIN
    IF EXISTS (SELECT FROM pg_catalog.pg_index i WHERE i.indexrelid = pg_catalog.to_regclass('{{p}}outbox_delivery_due') AND NOT i.indisvalid) THEN
        DROP INDEX {{p}}outbox_delivery_due;
    END IF;
END
$$;
CREATE INDEX IF NOT EXISTS outbox_delivery_due ON {{p}}outbox_delivery (delivered_at, aggregate_id);
CREATE INDEX outbox_purged_due ON {{p}}outbox_purged (delivered_at, aggregate_id);
CREATE INDEX outbox_upkeep_purges ON {{p}}outbox_upkeep (action, older_than) WHERE older_than IS NOT NULL;

-- No purged message of the aggregate was accepted later than this.
ALTER TABLE {{p}}inbox_purged ADD COLUMN accepted_at timestamptz NOT NULL DEFAULT now();
CREATE INDEX inbox_purged_due ON {{p}}inbox_purged (accepted_at);

CREATE OR REPLACE FUNCTION {{p}}inbox_mark_purged() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO {{p}}inbox_last_purge AS l (id, at, untracked)
    SELECT 1, clock_timestamp(), bool_or(g.aggregate_sequence IS NULL) FROM gone g HAVING count(*) > 0
    ON CONFLICT (id) DO UPDATE SET at = greatest(l.at, excluded.at), untracked = l.untracked OR excluded.untracked;
    INSERT INTO {{p}}inbox_purged AS p (tenant_id, consumer, aggregate_type, aggregate_key, purged_sequence, accepted_at)
    SELECT g.tenant_id, g.consumer, g.aggregate_type, g.aggregate_key, max(g.aggregate_sequence), max(g.accepted_at) FROM gone g
    WHERE g.aggregate_sequence IS NOT NULL GROUP BY 1, 2, 3, 4
    ON CONFLICT (tenant_id, consumer, aggregate_type, aggregate_key) DO UPDATE SET purged_sequence = greatest(p.purged_sequence, excluded.purged_sequence),
        accepted_at = greatest(p.accepted_at, excluded.accepted_at);
    RETURN NULL;
END
$$;

ALTER TABLE {{p}}outbox_upkeep DROP CONSTRAINT outbox_upkeep_action_known,
    ADD CONSTRAINT outbox_upkeep_action_known CHECK (action IN ('trilha.outbox-worker.drained', 'trilha.outbox-message.purged',
        'trilha.inbox-message.purged', 'trilha.outbox-path.held', 'trilha.outbox-path.taken', 'trilha.outbox-message.imported',
        'trilha.outbox-destination.paused', 'trilha.outbox-destination.resumed', 'trilha.outbox-destination.probed', 'trilha.outbox-delayed.cancelled',
        'trilha.outbox-receipt.purged', 'trilha.outbox-aggregate.purged', 'trilha.inbox-mark.purged'));

-- Work for a purge that neither outbox_delivery nor outbox_purged points to: a discarded message has a row in neither.
CREATE TABLE {{p}}outbox_purge_queue (
    stage              text        NOT NULL, -- 'message' or 'aggregate'
    at                 timestamptz NOT NULL,
    aggregate_id       bigint      NOT NULL,
    aggregate_sequence bigint      NOT NULL,
    CONSTRAINT outbox_purge_queue_pkey PRIMARY KEY (stage, at, aggregate_id, aggregate_sequence)
);
CREATE FUNCTION {{p}}outbox_purge_queue_add() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO {{p}}outbox_purge_queue VALUES ('message', NEW.at, NEW.aggregate_id, NEW.aggregate_sequence),
        ('aggregate', NEW.at, NEW.aggregate_id, NEW.aggregate_sequence) ON CONFLICT DO NOTHING;
    RETURN NULL;
END
$$;
CREATE TRIGGER outbox_operation_queues_purge AFTER INSERT ON {{p}}outbox_operation FOR EACH ROW
    WHEN (NEW.action IN ('trilha.outbox-message.discarded', 'trilha.outbox-message.abandoned')) EXECUTE FUNCTION {{p}}outbox_purge_queue_add();
INSERT INTO {{p}}outbox_purge_queue SELECT DISTINCT s.stage, o.at, o.aggregate_id, o.aggregate_sequence
FROM {{p}}outbox_operation o, (VALUES ('message'), ('aggregate')) s (stage) WHERE o.action IN ('trilha.outbox-message.discarded', 'trilha.outbox-message.abandoned');

-- Detaching a copy deletes the marks, and the messages that would have left new ones.
CREATE FUNCTION {{p}}outbox_purge_queue_all() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_purge_queue;
    INSERT INTO {{p}}outbox_purge_queue SELECT 'aggregate', a.last_created_at, a.aggregate_id, 0 FROM {{p}}outbox_aggregate a;
    RETURN NULL;
END
$$;
CREATE TRIGGER outbox_detach_queues_purge AFTER INSERT ON {{p}}outbox_restore_step FOR EACH ROW WHEN (NEW.action = 'detached')
    EXECUTE FUNCTION {{p}}outbox_purge_queue_all();

-- Deliveries before this time may have left no trace, not even a mark. NULL: no purge has deleted a mark or an aggregate. Index: outbox_upkeep_purges.
CREATE FUNCTION {{p}}outbox_forgotten_before() RETURNS timestamptz LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT max(u.older_than) FROM {{p}}outbox_upkeep u WHERE u.action = 'trilha.outbox-aggregate.purged'
$$;

-- When a scheduled purge last worked, and with which retention periods. No row: one is due.
CREATE TABLE {{p}}outbox_purge_schedule (
    id       smallint    NOT NULL PRIMARY KEY CHECK (id = 1),
    at       timestamptz NOT NULL,
    settings text        NOT NULL
);

-- Whether the caller is the one to purge. An interval of 0 renews the claim, and a negative one gives it up.
CREATE FUNCTION {{p}}outbox_purge_claim(p_interval_ms bigint, p_settings text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF p_interval_ms < 0 THEN
        DELETE FROM {{p}}outbox_purge_schedule s WHERE s.id = 1;
        RETURN false;
    END IF;
    INSERT INTO {{p}}outbox_purge_schedule AS s VALUES (1, clock_timestamp(), p_settings) ON CONFLICT (id) DO UPDATE SET at = clock_timestamp(), settings = p_settings
    WHERE s.settings <> p_settings OR s.at NOT BETWEEN clock_timestamp() - p_interval_ms * interval '1 ms' AND clock_timestamp();
    RETURN FOUND;
END
$$;

-- --- batches ----------------------------------------------------------------------------------------------------------

-- The result of one batch. The caller passes next_major and next_minor to the next one, and 0, 0 to the first. Times are microseconds since 1970.
CREATE TYPE {{p}}outbox_purge_batch AS (purged bigint, oldest_us bigint, newest_us bigint, next_major bigint, next_minor bigint, ended boolean);

CREATE FUNCTION {{p}}outbox_to_us(p_at timestamptz) RETURNS bigint LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT (extract(epoch FROM p_at) * 1000000)::bigint
$$;

-- settled_at: when the last destination acknowledged or discarded it, provided that no lane still has it. A message that a destination has lost is not settled.
CREATE VIEW {{p}}outbox_message_settled AS
SELECT m.aggregate_id, m.aggregate_sequence, m.created_at, coalesce((SELECT max(coalesce(
        (SELECT timestamptz 'infinity' FROM {{p}}outbox_lost x WHERE x.destination = d.destination AND x.aggregate_id = m.aggregate_id
            AND x.aggregate_sequence = m.aggregate_sequence),
        (SELECT o.at FROM {{p}}outbox_operation o WHERE o.aggregate_id = m.aggregate_id AND o.aggregate_sequence = m.aggregate_sequence
            AND o.destination = d.destination AND o.action = 'trilha.outbox-message.discarded'),
        (SELECT y.delivered_at FROM {{p}}outbox_delivery y WHERE y.aggregate_id = m.aggregate_id AND y.destination = d.destination
            AND y.sequence_from <= m.aggregate_sequence AND y.sequence_to >= m.aggregate_sequence ORDER BY y.sequence_from DESC LIMIT 1),
        m.created_at)) FROM {{p}}outbox_destination d WHERE (m.destinations >> d.destination) & 1 = 1), '-infinity') AS settled_at
FROM {{p}}outbox_message m;

-- Of each aggregate, the last message that may go together with all earlier ones; p_limit messages in all. STABLE, so that lanes and messages are read in one
-- snapshot. Reads every lane, since no index of theirs starts with the aggregate.
CREATE FUNCTION {{p}}outbox_purge_prefixes(p_aggregates bigint[], p_older timestamptz, p_limit bigint) RETURNS TABLE (aggregate bigint, last bigint)
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET plan_cache_mode = force_generic_plan SET jit = off
    SET enable_hashjoin = on AS $$
DECLARE
    head bigint;
    m record;
BEGIN
    FOR aggregate, head IN SELECT x.id, min(x.head) FROM (SELECT u.id, 9223372036854775807 AS head FROM unnest(p_aggregates) u (id)
            UNION ALL SELECT l.aggregate_id, l.head_sequence FROM {{p}}outbox_lane l WHERE l.aggregate_id IN (SELECT unnest(p_aggregates))) x
        GROUP BY x.id ORDER BY x.id
    LOOP
        last := NULL;
        FOR m IN SELECT s.aggregate_sequence, s.settled_at FROM {{p}}outbox_message_settled s WHERE s.aggregate_id = aggregate AND s.aggregate_sequence < head
            ORDER BY s.aggregate_sequence
        LOOP
            EXIT WHEN m.settled_at >= p_older OR p_limit = 0;
            last := m.aggregate_sequence;
            p_limit := p_limit - 1;
        END LOOP;
        IF last IS NOT NULL THEN RETURN NEXT; END IF;
        EXIT WHEN p_limit = 0;
    END LOOP;
END
$$;

-- Deletes a batch of messages that were settled longer ago than p_older_ms.
-- Cursor: a time and an aggregate. The lock excludes other purges and resends. Indexes: outbox_delivery_due and the primary keys.
CREATE FUNCTION {{p}}outbox_purge_due_messages(p_older_ms bigint, p_major bigint, p_minor bigint, p_batch bigint, p_user text, p_reason text)
    RETURNS {{p}}outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    after timestamptz := timestamptz 'epoch' + p_major * interval '1 microsecond';
    ids bigint[];
    reached timestamptz;
    r {{p}}outbox_purge_batch := ROW(0, 0, 0, p_major, p_minor, true);
BEGIN
    LOCK TABLE {{p}}outbox_purged IN SHARE ROW EXCLUSIVE MODE;
    SELECT array_agg(x.id ORDER BY x.at, x.id), max(x.at) INTO ids, reached FROM (
        (SELECT y.delivered_at, y.aggregate_id FROM {{p}}outbox_delivery y WHERE (y.delivered_at, y.aggregate_id) > (after, p_minor) AND y.delivered_at < older
            ORDER BY 1, 2 LIMIT p_batch)
        UNION ALL (SELECT q.at, q.aggregate_id FROM {{p}}outbox_purge_queue q WHERE q.stage = 'message' AND (q.at, q.aggregate_id) > (after, p_minor) AND q.at < older
            ORDER BY 1, 2 LIMIT p_batch)
        ORDER BY 1, 2 LIMIT p_batch) x (at, id);
    IF ids IS NULL THEN RETURN r; END IF;
    WITH prefix AS MATERIALIZED (SELECT * FROM {{p}}outbox_purge_prefixes(ids, older, p_batch)),
    gone AS (
        DELETE FROM {{p}}outbox_message m USING prefix f WHERE m.aggregate_id = f.aggregate AND m.aggregate_sequence <= f.last
        RETURNING m.aggregate_id, m.aggregate_sequence, m.destinations, m.message_id, m.created_at),
    marked AS (
        INSERT INTO {{p}}outbox_purged (aggregate_id, destination, last_sequence)
        SELECT g.aggregate_id, d.destination, max(g.aggregate_sequence) FROM gone g JOIN {{p}}outbox_destination d ON (g.destinations >> d.destination) & 1 = 1
        WHERE NOT EXISTS (SELECT FROM {{p}}outbox_operation o WHERE o.aggregate_id = g.aggregate_id AND o.aggregate_sequence = g.aggregate_sequence
            AND o.destination = d.destination AND o.action = 'trilha.outbox-message.discarded')
        GROUP BY 1, 2 ON CONFLICT (aggregate_id, destination) DO UPDATE SET last_sequence = excluded.last_sequence),
    emptied AS (UPDATE {{p}}outbox_revision v SET payload = NULL WHERE v.message_id = ANY (ARRAY(SELECT g.message_id FROM gone g)) AND v.payload IS NOT NULL)
    SELECT count(*), {{p}}outbox_to_us(min(g.created_at)), {{p}}outbox_to_us(max(g.created_at)) INTO r.purged, r.oldest_us, r.newest_us FROM gone g;
    DELETE FROM {{p}}outbox_delivery y WHERE y.aggregate_id = ANY (ids) AND y.sequence_to < coalesce(
        (SELECT min(m.aggregate_sequence) FROM {{p}}outbox_message m WHERE m.aggregate_id = y.aggregate_id), 9223372036854775807);
    DELETE FROM {{p}}outbox_purge_queue q WHERE q.stage = 'message' AND q.at BETWEEN after AND reached
        AND (SELECT true FROM {{p}}outbox_message m WHERE m.aggregate_id = q.aggregate_id AND m.aggregate_sequence = q.aggregate_sequence) IS NULL;
    IF r.purged > 0 THEN
        INSERT INTO {{p}}outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
        VALUES ('trilha.outbox-message.purged', 'outbox_message', older, r.purged, p_user, p_reason);
    END IF;
    r.ended := r.purged < p_batch AND cardinality(ids) < p_batch;
    IF r.purged < p_batch THEN -- otherwise these aggregates may have more
        r.next_major := {{p}}outbox_to_us(reached);
        r.next_minor := ids[cardinality(ids)];
    END IF;
    RETURN r;
END
$$;

-- Whether a message or an aggregate may be older than that. It spares a plan its scan when nothing is due. Reads the first entry of four indexes.
CREATE FUNCTION {{p}}outbox_purge_is_due(p_older_ms bigint, p_aggregates boolean) RETURNS boolean
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off AS $$
    SELECT coalesce(least((SELECT min(y.delivered_at) FROM {{p}}outbox_delivery y), (SELECT min(q.at) FROM {{p}}outbox_purge_queue q WHERE q.stage = 'message'),
        CASE WHEN p_aggregates THEN least((SELECT min(p.delivered_at) FROM {{p}}outbox_purged p),
            (SELECT min(q.at) FROM {{p}}outbox_purge_queue q WHERE q.stage = 'aggregate'),
            (SELECT timestamptz '-infinity' FROM {{p}}outbox_purged p WHERE p.delivered_at IS NULL LIMIT 1)) END) < now() - p_older_ms * interval '1 ms', false)
$$;

-- Dates the marks that have no time of delivery, because an earlier release wrote them or their run was purged in part. Returns whether there may be more.
CREATE FUNCTION {{p}}outbox_purge_date_marks(p_batch bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off AS $$
BEGIN
    LOCK TABLE {{p}}outbox_purged IN SHARE ROW EXCLUSIVE MODE;
    UPDATE {{p}}outbox_purged p SET delivered_at = coalesce((SELECT v.delivered_at FROM {{p}}outbox_purged_last v
        WHERE v.aggregate_id = p.aggregate_id AND v.destination = p.destination), now())
    WHERE p.ctid = ANY (ARRAY(SELECT o.ctid FROM {{p}}outbox_purged o WHERE o.delivered_at IS NULL LIMIT p_batch));
    RETURN FOUND;
END
$$;

-- Deletes old marks, after which that destination's next message has no previous one, and then the aggregates that have neither marks nor messages.
-- Locks only aggregates without messages, and skips those that a producer holds. Cursor: a time and an aggregate. Indexes: outbox_purged_due and the primary keys.
CREATE FUNCTION {{p}}outbox_purge_aggregates(p_older_ms bigint, p_major bigint, p_minor bigint, p_batch bigint, p_user text, p_reason text)
    RETURNS {{p}}outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    after timestamptz := timestamptz 'epoch' + p_major * interval '1 microsecond';
    ids bigint[];
    idle bigint[];
    reached timestamptz;
    marks bigint;
    highest bigint;
    r {{p}}outbox_purge_batch := ROW(0, 0, 0, p_major, p_minor, true);
BEGIN
    IF current_setting('transaction_isolation') <> 'read committed' THEN
        RAISE EXCEPTION 'outbox_purge_aggregates needs a READ COMMITTED transaction: a snapshot could hide a message' USING ERRCODE = 'invalid_transaction_state';
    END IF;
    LOCK TABLE {{p}}outbox_purged IN SHARE ROW EXCLUSIVE MODE;
    SELECT array_agg(x.id ORDER BY x.at, x.id), max(x.at) INTO ids, reached FROM (
        (SELECT p.delivered_at, p.aggregate_id FROM {{p}}outbox_purged p WHERE (p.delivered_at, p.aggregate_id) > (after, p_minor) AND p.delivered_at < older
            ORDER BY 1, 2 LIMIT p_batch)
        UNION ALL (SELECT q.at, q.aggregate_id FROM {{p}}outbox_purge_queue q WHERE q.stage = 'aggregate' AND (q.at, q.aggregate_id) > (after, p_minor) AND q.at < older
            ORDER BY 1, 2 LIMIT p_batch)
        ORDER BY 1, 2 LIMIT p_batch) x (at, id);
    IF ids IS NULL THEN RETURN r; END IF;
    r := ROW(0, 0, 0, {{p}}outbox_to_us(reached), ids[cardinality(ids)], cardinality(ids) < p_batch);
    idle := ARRAY(SELECT a.aggregate_id FROM {{p}}outbox_aggregate a WHERE a.aggregate_id = ANY (ids)
        AND (SELECT true FROM {{p}}outbox_message m WHERE m.aggregate_id = a.aggregate_id LIMIT 1) IS NULL FOR UPDATE SKIP LOCKED);
    -- An aggregate that cannot go yet keeps its marks, so that the next purge finds it again. One that has messages will get new ones.
    ids := ARRAY(SELECT u.id FROM unnest(ids) u (id) LEFT JOIN LATERAL (SELECT * FROM {{p}}outbox_aggregate g WHERE g.aggregate_id = u.id OFFSET 0) a ON true
        WHERE (SELECT true FROM {{p}}outbox_lost x WHERE x.destination = ANY (ARRAY(SELECT d.destination FROM {{p}}outbox_destination d)) AND x.aggregate_id = u.id
                LIMIT 1) IS NULL
            AND (a.aggregate_id IS NULL OR (SELECT true FROM {{p}}outbox_message m WHERE m.aggregate_id = u.id LIMIT 1) OR (u.id IN (SELECT unnest(idle))
                AND CASE WHEN a.lane_keys THEN (SELECT true FROM {{p}}outbox_lane_key k WHERE k.aggregate_id = u.id LIMIT 1) IS NULL ELSE a.awake = 0 END
                AND (SELECT i.closed FROM {{p}}outbox_import_aggregate b JOIN {{p}}outbox_import i ON i.name = b.name
                    WHERE (b.tenant_id, b.aggregate_type, b.aggregate_key) = (a.tenant_id, a.aggregate_type, a.aggregate_key)) IS NOT FALSE)));
    DELETE FROM {{p}}outbox_purged p WHERE p.aggregate_id = ANY (ids) AND p.delivered_at < older
        AND (SELECT v.delivered_at FROM {{p}}outbox_purged_last v WHERE v.aggregate_id = p.aggregate_id AND v.destination = p.destination) < older;
    GET DIAGNOSTICS marks = ROW_COUNT;
    DELETE FROM {{p}}outbox_purge_queue q WHERE q.stage = 'aggregate' AND q.at BETWEEN after AND reached AND q.aggregate_id = ANY (ids);
    WITH gone AS (
        DELETE FROM {{p}}outbox_aggregate a WHERE a.aggregate_id = ANY (ARRAY(SELECT unnest(ids) INTERSECT SELECT unnest(idle))) AND a.last_created_at < older
            AND (SELECT true FROM {{p}}outbox_message m WHERE m.aggregate_id = a.aggregate_id LIMIT 1) IS NULL
            AND (SELECT true FROM {{p}}outbox_purged p WHERE p.aggregate_id = a.aggregate_id LIMIT 1) IS NULL RETURNING a.*),
    renumbered AS (DELETE FROM {{p}}outbox_renumbered n WHERE n.aggregate_id = ANY (ARRAY(SELECT g.aggregate_id FROM gone g))),
    imported AS (DELETE FROM {{p}}outbox_import_aggregate b USING gone g
        WHERE (b.tenant_id, b.aggregate_type, b.aggregate_key) = (g.tenant_id, g.aggregate_type, g.aggregate_key))
    SELECT count(*), {{p}}outbox_to_us(min(g.last_created_at)), {{p}}outbox_to_us(max(g.last_created_at)), max(g.last_sequence)
    INTO r.purged, r.oldest_us, r.newest_us, highest FROM gone g;
    IF r.purged + marks > 0 THEN
        INSERT INTO {{p}}outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
        VALUES ('trilha.outbox-aggregate.purged', 'outbox_aggregate', older, r.purged, p_user, p_reason);
    END IF;
    IF highest > coalesce(pg_sequence_last_value('{{p}}outbox_highest_purged'), 0) THEN PERFORM setval('{{p}}outbox_highest_purged', highest); END IF;
    IF highest >= (SELECT s.first_sequence FROM {{p}}outbox_state s) THEN
        UPDATE {{p}}outbox_state s SET first_sequence = highest + 1 WHERE s.id = 1;
    END IF;
    RETURN r;
END
$$;

-- Counts, without locks, the aggregates that a purge would delete after their messages. Cursor: an aggregate. Reads every aggregate.
CREATE FUNCTION {{p}}outbox_plan_aggregates(p_older_ms bigint, p_major bigint, p_batch bigint) RETURNS {{p}}outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    r {{p}}outbox_purge_batch := ROW(0, 0, 0, 0, 0, true);
BEGIN
    SELECT count(x.at), {{p}}outbox_to_us(min(x.at)), {{p}}outbox_to_us(max(x.at)), max(x.aggregate_id), 0, count(*) < p_batch INTO r
    FROM (SELECT a.aggregate_id, CASE WHEN a.last_created_at < older
            AND CASE WHEN a.lane_keys THEN (SELECT true FROM {{p}}outbox_lane_key k WHERE k.aggregate_id = a.aggregate_id LIMIT 1) IS NULL ELSE a.awake = 0 END
            AND (SELECT true FROM {{p}}outbox_message_settled s WHERE s.aggregate_id = a.aggregate_id AND s.settled_at >= older LIMIT 1) IS NULL
            AND (SELECT true FROM {{p}}outbox_purged_last v WHERE v.aggregate_id = a.aggregate_id AND (v.lost OR v.delivered_at >= older) LIMIT 1) IS NULL
            THEN a.last_created_at END AS at
        FROM {{p}}outbox_aggregate a WHERE a.aggregate_id > p_major ORDER BY a.aggregate_id LIMIT p_batch OFFSET 0) x;
    RETURN r;
END
$$;

-- Only a purge deletes receipts.
DROP TRIGGER outbox_receipt_insert_only ON {{p}}outbox_receipt;
CREATE TRIGGER outbox_receipt_insert_only BEFORE DELETE OR UPDATE OF id, message_id, aggregate_id, aggregate_sequence, destination, revision, fact, operation_id,
    stated_at, recorded_at, source, user_name OR TRUNCATE ON {{p}}outbox_receipt FOR EACH STATEMENT
    WHEN (pg_catalog.current_setting('trilha.purges_receipts', true) IS DISTINCT FROM 'on') EXECUTE FUNCTION {{p}}outbox_refuse_change();
ALTER TABLE {{p}}outbox_receipt ENABLE ALWAYS TRIGGER outbox_receipt_insert_only;

-- Deletes a batch of old receipts whose messages are purged.
-- Ids rise with time, so it ends at the first receipt that is too young. It passes over those dated in the future, and those whose message is kept.
-- With p_messages_ms it only counts, also the receipts of messages that a purge with that retention would delete. Cursor: a receipt.
CREATE FUNCTION {{p}}outbox_purge_receipts(p_older_ms bigint, p_major bigint, p_batch bigint, p_messages_ms bigint, p_user text, p_reason text)
    RETURNS {{p}}outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    ids bigint[] := '{}';
    seen bigint := 0;
    f record;
    r {{p}}outbox_purge_batch := ROW(0, 0, 0, p_major, 0, true);
BEGIN
    FOR f IN SELECT o.id, o.recorded_at, o.aggregate_id, o.aggregate_sequence FROM {{p}}outbox_receipt o WHERE o.id > p_major ORDER BY o.id LIMIT p_batch LOOP
        EXIT WHEN f.recorded_at BETWEEN older AND clock_timestamp();
        seen := seen + 1;
        r.next_major := f.id;
        CONTINUE WHEN f.recorded_at >= older OR EXISTS (SELECT FROM {{p}}outbox_message_settled s
            WHERE s.aggregate_id = f.aggregate_id AND s.aggregate_sequence = f.aggregate_sequence
                AND (p_messages_ms IS NULL OR s.settled_at >= clock_timestamp() - p_messages_ms * interval '1 ms'
                    OR s.settled_at = s.created_at)); -- not acknowledged
        ids := ids || f.id;
    END LOOP;
    r.ended := seen < p_batch;
    IF cardinality(ids) = 0 THEN RETURN r; END IF;
    IF p_messages_ms IS NOT NULL THEN
        SELECT count(*), {{p}}outbox_to_us(min(o.recorded_at)), {{p}}outbox_to_us(max(o.recorded_at)) INTO r.purged, r.oldest_us, r.newest_us
        FROM {{p}}outbox_receipt o WHERE o.id = ANY (ids);
        RETURN r;
    END IF;
    PERFORM set_config('trilha.purges_receipts', 'on', true);
    WITH gone AS (DELETE FROM {{p}}outbox_receipt o WHERE o.id = ANY (ids) RETURNING o.recorded_at)
    SELECT count(*), {{p}}outbox_to_us(min(g.recorded_at)), {{p}}outbox_to_us(max(g.recorded_at)) INTO r.purged, r.oldest_us, r.newest_us FROM gone g;
    PERFORM set_config('trilha.purges_receipts', '', true);
    INSERT INTO {{p}}outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
    VALUES ('trilha.outbox-receipt.purged', 'outbox_receipt', older, r.purged, p_user, p_reason);
    RETURN r;
END
$$;

-- Deletes the marks of aggregates whose last accepted message is purged and old. A mark that must stay is dated now, which takes it out of the scan: a newer
-- message was accepted or is being accepted, or this schema's own outbox still has the aggregate and would name a previous message.
-- Cursor: the cutoff, which the first batch fixes. Index: inbox_purged_due.
CREATE FUNCTION {{p}}inbox_purge_marks(p_older_ms bigint, p_major bigint, p_batch bigint, p_user text, p_reason text) RETURNS {{p}}outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    older timestamptz := coalesce(timestamptz 'epoch' + nullif(p_major, 0) * interval '1 microsecond', clock_timestamp() - p_older_ms * interval '1 ms');
    seen bigint := 0;
    p record;
    last bigint;
    r {{p}}outbox_purge_batch := ROW(0, NULL, NULL, {{p}}outbox_to_us(older), 0, true);
BEGIN
    FOR p IN SELECT k.ctid, k.* FROM {{p}}inbox_purged k WHERE k.accepted_at < older ORDER BY k.accepted_at LIMIT p_batch FOR UPDATE SKIP LOCKED LOOP
        seen := seen + 1;
        SELECT o.last_sequence INTO last FROM {{p}}inbox_order o
        WHERE (o.tenant_id, o.consumer, o.aggregate_type, o.aggregate_key) = (p.tenant_id, p.consumer, p.aggregate_type, p.aggregate_key) FOR UPDATE SKIP LOCKED;
        IF (last <= greatest(p.purged_sequence, p.untracked_sequence)) IS NOT TRUE OR EXISTS (SELECT FROM {{p}}outbox_aggregate a
                WHERE (a.tenant_id, a.aggregate_type, a.aggregate_key) = (p.tenant_id, p.aggregate_type, p.aggregate_key)) THEN
            UPDATE {{p}}inbox_purged k SET accepted_at = greatest(clock_timestamp(), older) WHERE k.ctid = p.ctid;
            CONTINUE;
        END IF;
        DELETE FROM {{p}}inbox_order o
        WHERE (o.tenant_id, o.consumer, o.aggregate_type, o.aggregate_key) = (p.tenant_id, p.consumer, p.aggregate_type, p.aggregate_key);
        DELETE FROM {{p}}inbox_purged k WHERE k.ctid = p.ctid;
        r.purged := r.purged + 1;
        r.newest_us := {{p}}outbox_to_us(p.accepted_at);
        r.oldest_us := coalesce(r.oldest_us, r.newest_us);
    END LOOP;
    r.ended := seen < p_batch;
    IF r.purged > 0 THEN
        INSERT INTO {{p}}outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
        VALUES ('trilha.inbox-mark.purged', 'inbox_order', older, r.purged, p_user, p_reason);
    END IF;
    RETURN r;
END
$$;

-- Counts, without locks, the marks that a purge would delete after their messages, whether or not this schema's outbox has the aggregate.
CREATE FUNCTION {{p}}inbox_plan_marks(p_older_ms bigint) RETURNS {{p}}outbox_purge_batch
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT count(*), {{p}}outbox_to_us(min(x.at)), {{p}}outbox_to_us(max(x.at)), 0::bigint, 0::bigint, true
    FROM (SELECT u.tenant_id, u.consumer, u.aggregate_type, u.aggregate_key, max(u.sequence) AS sequence, max(u.accepted_at) AS at
        FROM (SELECT p.tenant_id, p.consumer, p.aggregate_type, p.aggregate_key, greatest(p.purged_sequence, p.untracked_sequence) AS sequence, p.accepted_at
                FROM {{p}}inbox_purged p WHERE p.accepted_at < now() - p_older_ms * interval '1 ms'
            UNION ALL SELECT i.tenant_id, i.consumer, i.aggregate_type, i.aggregate_key, i.aggregate_sequence, i.accepted_at
                FROM {{p}}inbox_message i WHERE i.accepted_at < now() - p_older_ms * interval '1 ms' AND i.aggregate_sequence IS NOT NULL) u
        GROUP BY 1, 2, 3, 4) x
    JOIN {{p}}inbox_order o USING (tenant_id, consumer, aggregate_type, aggregate_key) WHERE o.last_sequence <= x.sequence
$$;
