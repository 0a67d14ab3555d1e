-- Purging delivered messages.

-- A destination's answer may quote the payload, and a purged message can no longer be found by its subject. So a purge
-- removes the answer, and the copy of it that a discard made.
-- Indexes: outbox_receipt_message, outbox_operation_discarded.
CREATE OR REPLACE FUNCTION {{p}}outbox_answers_purge() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM {{p}}outbox_receipt) THEN RETURN NULL; END IF;
    UPDATE {{p}}outbox_operation o
    SET reconciliation = '[removed]'
    FROM gone m
    JOIN {{p}}outbox_receipt f ON f.message_id = m.message_id
    WHERE o.aggregate_id = m.aggregate_id
        AND o.aggregate_sequence = m.aggregate_sequence
        AND o.action = 'trilha.outbox-message.discarded'
        AND f.source IN ('query', 'callback')
        AND o.reconciliation = f.fact || ': ' || f.note;
    UPDATE {{p}}outbox_receipt f
    SET note = NULL
    FROM gone m
    WHERE f.message_id = m.message_id AND f.source IN ('query', 'callback') AND f.note IS NOT NULL;
    RETURN NULL;
END
$$;

-- A purge deletes a message's answers, and so does an erasure, which is the only change of a payload.
CREATE OR REPLACE FUNCTION {{p}}outbox_attempts_purge() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_attempt a
    USING gone g
    WHERE a.aggregate_id = g.aggregate_id AND a.aggregate_sequence = g.aggregate_sequence;
    DELETE FROM {{p}}outbox_answer w
    USING gone g
    WHERE w.aggregate_id = g.aggregate_id AND w.aggregate_sequence = g.aggregate_sequence;
    RETURN NULL;
END
$$;

-- Deliveries before this time may have left no trace, not even a mark. NULL: no purge has deleted a mark or an
-- aggregate.
-- Index: outbox_upkeep_purges.
CREATE OR REPLACE FUNCTION {{p}}outbox_forgotten_before() RETURNS timestamptz
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT max(u.older_than)
    FROM {{p}}outbox_upkeep u
    WHERE u.action = 'trilha.outbox-aggregate.purged'
$$;

-- The last purged sequence of an aggregate at a destination; NULL: none.
CREATE OR REPLACE FUNCTION {{p}}outbox_last_purged(p_destination smallint, p_aggregate bigint) RETURNS bigint
    LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (
        SELECT g.last_sequence
        FROM {{p}}outbox_purged g
        WHERE g.aggregate_id = p_aggregate AND g.destination = p_destination);
END
$$;

-- Whether a delivery or an inbox row is older than that, although no purge is scheduled and none has deleted anything.
-- Reads the first entry of outbox_upkeep_purges, outbox_delivery_due and inbox_message_accepted_at_idx.
CREATE OR REPLACE FUNCTION {{p}}outbox_never_purged(p_older_ms bigint) RETURNS boolean
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off
    SET enable_seqscan = off AS $$
    SELECT NOT EXISTS (SELECT 1 FROM {{p}}outbox_purge_schedule s WHERE s.id = 1)
        AND NOT EXISTS (
            SELECT 1
            FROM {{p}}outbox_upkeep u
            WHERE u.action IN ('trilha.outbox-message.purged', 'trilha.inbox-message.purged')
                AND u.older_than IS NOT NULL)
        AND coalesce(least((SELECT min(y.delivered_at) FROM {{p}}outbox_delivery y),
            (SELECT min(i.accepted_at) FROM {{p}}inbox_message i)) < now()
            - p_older_ms * interval '1 ms',
            false)
$$;

-- Counts, without locks, the aggregates that a purge would delete after their messages. Cursor: an aggregate. Reads
-- every aggregate.
CREATE OR REPLACE FUNCTION {{p}}outbox_plan_aggregates(p_older_ms bigint, p_major bigint, p_batch bigint)
    RETURNS {{p}}outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
    SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    r {{p}}outbox_purge_batch := ROW(0, 0, 0, 0, 0, true);
BEGIN
    SELECT count(x.at), {{p}}outbox_to_us(min(x.at)), {{p}}outbox_to_us(max(x.at)), max(x.aggregate_id), 0,
        count(*) < p_batch
    INTO r
    FROM (
        SELECT a.aggregate_id,
            CASE
                WHEN a.last_created_at < older
                    AND CASE
                        WHEN a.lane_keys
                            THEN (
                                SELECT true
                                FROM {{p}}outbox_lane_key k
                                WHERE k.aggregate_id = a.aggregate_id
                                LIMIT 1) IS NULL
                        ELSE a.awake = 0
                    END
                    AND (
                        SELECT true
                        FROM {{p}}outbox_message_settled s
                        WHERE s.aggregate_id = a.aggregate_id AND s.settled_at >= older
                        LIMIT 1) IS NULL
                    AND (
                        SELECT true
                        FROM {{p}}outbox_purged_last v
                        WHERE v.aggregate_id = a.aggregate_id AND (v.lost OR v.delivered_at >= older)
                        LIMIT 1) IS NULL
                    THEN a.last_created_at
            END AS at
        FROM {{p}}outbox_aggregate a
        WHERE a.aggregate_id > p_major
        ORDER BY a.aggregate_id
        LIMIT p_batch OFFSET 0) x;
    RETURN r;
END
$$;

-- Deletes old marks, after which that destination's next message has no previous one, and then the aggregates that have
-- neither marks nor messages.
-- Locks only aggregates without messages, and skips those that a producer holds. Cursor: a time and an aggregate.
-- Indexes: outbox_purged_due and the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_aggregates(p_older_ms bigint, p_major bigint, p_minor bigint,
    p_batch bigint, p_user text, p_reason text) RETURNS {{p}}outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
    SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off AS $$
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
        RAISE EXCEPTION 'outbox_purge_aggregates needs a READ COMMITTED transaction: a snapshot could hide a message'
            USING ERRCODE = 'invalid_transaction_state';
    END IF;
    LOCK TABLE {{p}}outbox_purged IN SHARE ROW EXCLUSIVE MODE;
    SELECT array_agg(x.id ORDER BY x.at, x.id), max(x.at)
    INTO ids, reached
    FROM (
        (
            SELECT p.delivered_at, p.aggregate_id
            FROM {{p}}outbox_purged p
            WHERE (p.delivered_at, p.aggregate_id) > (after, p_minor) AND p.delivered_at < older
            ORDER BY 1, 2
            LIMIT p_batch) UNION ALL (
                SELECT q.at, q.aggregate_id
                FROM {{p}}outbox_purge_queue q
                WHERE q.stage = 'aggregate' AND (q.at, q.aggregate_id) > (after, p_minor) AND q.at < older
                ORDER BY 1, 2
                LIMIT p_batch)
            ORDER BY 1, 2 LIMIT p_batch) x (at, id);
    IF ids IS NULL THEN RETURN r; END IF;
    r := ROW(0, 0, 0, {{p}}outbox_to_us(reached), ids[cardinality(ids)], cardinality(ids) < p_batch);
    idle := ARRAY(
        SELECT a.aggregate_id
        FROM {{p}}outbox_aggregate a
        WHERE a.aggregate_id = ANY (ids)
            AND (SELECT true FROM {{p}}outbox_message m WHERE m.aggregate_id = a.aggregate_id LIMIT 1) IS NULL
        FOR UPDATE SKIP LOCKED);
    -- An aggregate that cannot go yet keeps its marks, so that the next purge finds it again. One that has messages
    -- will get new ones.
    ids := ARRAY(
        SELECT u.id
        FROM unnest(ids) u (id)
        LEFT JOIN LATERAL (SELECT * FROM {{p}}outbox_aggregate g WHERE g.aggregate_id = u.id OFFSET 0) a ON true
        WHERE (
                SELECT true
                FROM {{p}}outbox_lost x
                WHERE x.destination = ANY (ARRAY(SELECT d.destination FROM {{p}}outbox_destination d))
                    AND x.aggregate_id = u.id
                LIMIT 1) IS NULL
            AND (a.aggregate_id IS NULL
                OR (SELECT true FROM {{p}}outbox_message m WHERE m.aggregate_id = u.id LIMIT 1)
                OR (u.id IN (SELECT unnest(idle))
                    AND CASE
                        WHEN a.lane_keys
                            THEN (SELECT true FROM {{p}}outbox_lane_key k WHERE k.aggregate_id = u.id LIMIT 1) IS NULL
                        ELSE a.awake = 0
                    END
                    AND (
                        SELECT i.closed
                        FROM {{p}}outbox_import_aggregate b
                        JOIN {{p}}outbox_import i ON i.name = b.name
                        WHERE (b.tenant_id, b.aggregate_type, b.aggregate_key) =
                            (a.tenant_id, a.aggregate_type, a.aggregate_key)) IS NOT FALSE)));
    DELETE FROM {{p}}outbox_purged p
    WHERE p.aggregate_id = ANY (ids)
        AND p.delivered_at < older
        AND (
            SELECT v.delivered_at
            FROM {{p}}outbox_purged_last v
            WHERE v.aggregate_id = p.aggregate_id AND v.destination = p.destination) < older;
    GET DIAGNOSTICS marks = ROW_COUNT;
    DELETE FROM {{p}}outbox_purge_queue q
    WHERE q.stage = 'aggregate' AND q.at BETWEEN after AND reached AND q.aggregate_id = ANY (ids);
    WITH gone AS (
        DELETE FROM {{p}}outbox_aggregate a
        WHERE a.aggregate_id = ANY (ARRAY(SELECT unnest(ids) INTERSECT SELECT unnest(idle)))
            AND a.last_created_at < older
            AND (SELECT true FROM {{p}}outbox_message m WHERE m.aggregate_id = a.aggregate_id LIMIT 1) IS NULL
            AND (SELECT true FROM {{p}}outbox_purged p WHERE p.aggregate_id = a.aggregate_id LIMIT 1) IS NULL
        RETURNING a.*
    ), renumbered AS (
        DELETE FROM {{p}}outbox_renumbered n
        WHERE n.aggregate_id = ANY (ARRAY(SELECT g.aggregate_id FROM gone g))
    ), imported AS (
        DELETE FROM {{p}}outbox_import_aggregate b
        USING gone g
        WHERE (b.tenant_id, b.aggregate_type, b.aggregate_key) = (g.tenant_id, g.aggregate_type, g.aggregate_key)
    )
    SELECT count(*), {{p}}outbox_to_us(min(g.last_created_at)), {{p}}outbox_to_us(max(g.last_created_at)),
        max(g.last_sequence)
    INTO r.purged, r.oldest_us, r.newest_us, highest
    FROM gone g;
    IF r.purged + marks > 0 THEN
        INSERT INTO {{p}}outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
        VALUES ('trilha.outbox-aggregate.purged', 'outbox_aggregate', older, r.purged, p_user, p_reason);
    END IF;
    IF highest > coalesce(pg_sequence_last_value('{{p}}outbox_highest_purged'), 0) THEN
        PERFORM setval('{{p}}outbox_highest_purged', highest);
    END IF;
    IF highest >= (SELECT s.first_sequence FROM {{p}}outbox_state s) THEN
        UPDATE {{p}}outbox_state s SET first_sequence = highest + 1 WHERE s.id = 1;
    END IF;
    RETURN r;
END
$$;

-- Whether the caller is the one to purge. An interval of 0 renews the claim, and a negative one gives it up.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_claim(p_interval_ms bigint, p_settings text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF p_interval_ms < 0 THEN
        DELETE FROM {{p}}outbox_purge_schedule s WHERE s.id = 1;
        RETURN false;
    END IF;
    INSERT INTO {{p}}outbox_purge_schedule AS s
    VALUES (1, clock_timestamp(), p_settings)
    ON CONFLICT (id) DO UPDATE
    SET at = clock_timestamp(), settings = p_settings
    WHERE s.settings <> p_settings
        OR s.at NOT BETWEEN clock_timestamp() - p_interval_ms * interval '1 ms' AND clock_timestamp();
    RETURN FOUND;
END
$$;

-- Dates the marks that have no time of delivery, because an earlier release wrote them or their run was purged in part.
-- Returns whether there may be more.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_date_marks(p_batch bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
    SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off AS $$
BEGIN
    LOCK TABLE {{p}}outbox_purged IN SHARE ROW EXCLUSIVE MODE;
    UPDATE {{p}}outbox_purged p
    SET delivered_at = coalesce((
        SELECT v.delivered_at
        FROM {{p}}outbox_purged_last v
        WHERE v.aggregate_id = p.aggregate_id AND v.destination = p.destination),
        now())
    WHERE p.ctid = ANY (ARRAY(SELECT o.ctid FROM {{p}}outbox_purged o WHERE o.delivered_at IS NULL LIMIT p_batch));
    RETURN FOUND;
END
$$;

-- Deletes a batch of messages that were settled longer ago than p_older_ms.
-- Cursor: a time and an aggregate. The lock excludes other purges and resends.
-- Indexes: outbox_delivery_due and the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_due_messages(p_older_ms bigint, p_major bigint, p_minor bigint,
    p_batch bigint, p_user text, p_reason text) RETURNS {{p}}outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
    SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    after timestamptz := timestamptz 'epoch' + p_major * interval '1 microsecond';
    ids bigint[];
    reached timestamptz;
    r {{p}}outbox_purge_batch := ROW(0, 0, 0, p_major, p_minor, true);
BEGIN
    LOCK TABLE {{p}}outbox_purged IN SHARE ROW EXCLUSIVE MODE;
    IF EXISTS (SELECT FROM {{p}}outbox_backfill_running) THEN RETURN r; END IF; -- it may need any message
    SELECT array_agg(x.id ORDER BY x.at, x.id), max(x.at)
    INTO ids, reached
    FROM (
        (
            SELECT y.delivered_at, y.aggregate_id
            FROM {{p}}outbox_delivery y
            WHERE (y.delivered_at, y.aggregate_id) > (after, p_minor) AND y.delivered_at < older
            ORDER BY 1, 2
            LIMIT p_batch) UNION ALL (
                SELECT q.at, q.aggregate_id
                FROM {{p}}outbox_purge_queue q
                WHERE q.stage = 'message' AND (q.at, q.aggregate_id) > (after, p_minor) AND q.at < older
                ORDER BY 1, 2
                LIMIT p_batch)
            ORDER BY 1, 2 LIMIT p_batch) x (at, id);
    IF ids IS NULL THEN RETURN r; END IF;
    WITH prefix AS MATERIALIZED (
        SELECT *
        FROM {{p}}outbox_purge_prefixes(ids, older, p_batch)
    ), gone AS (
        DELETE FROM {{p}}outbox_message m
        USING prefix f
        WHERE m.aggregate_id = f.aggregate AND m.aggregate_sequence <= f.last
        RETURNING m.aggregate_id, m.aggregate_sequence, m.destinations, m.message_id, m.created_at
    ), marked AS (
        INSERT INTO {{p}}outbox_purged (aggregate_id, destination, last_sequence)
        SELECT g.aggregate_id, d.destination, max(g.aggregate_sequence)
        FROM gone g
        JOIN {{p}}outbox_destination d ON (g.destinations >> d.destination) & 1 = 1
        WHERE NOT EXISTS (
            SELECT FROM {{p}}outbox_operation o
            WHERE o.aggregate_id = g.aggregate_id
                AND o.aggregate_sequence = g.aggregate_sequence
                AND o.destination = d.destination
                AND o.action = 'trilha.outbox-message.discarded')
        GROUP BY 1, 2
        ON CONFLICT (aggregate_id, destination) DO UPDATE
        SET last_sequence = excluded.last_sequence
    ), emptied AS (
        UPDATE {{p}}outbox_revision v
        SET payload = NULL
        WHERE v.message_id = ANY (ARRAY(SELECT g.message_id FROM gone g)) AND v.payload IS NOT NULL
    )
    SELECT count(*), {{p}}outbox_to_us(min(g.created_at)), {{p}}outbox_to_us(max(g.created_at))
    INTO r.purged, r.oldest_us, r.newest_us
    FROM gone g;
    DELETE FROM {{p}}outbox_delivery y
    WHERE y.aggregate_id = ANY (ids)
        AND y.sequence_to < coalesce(
            (SELECT min(m.aggregate_sequence) FROM {{p}}outbox_message m WHERE m.aggregate_id = y.aggregate_id),
            9223372036854775807);
    DELETE FROM {{p}}outbox_purge_queue q
    WHERE q.stage = 'message'
        AND q.at BETWEEN after AND reached
        AND (
            SELECT true
            FROM {{p}}outbox_message m
            WHERE m.aggregate_id = q.aggregate_id AND m.aggregate_sequence = q.aggregate_sequence) IS NULL;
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

-- Whether a message or an aggregate may be older than that. It spares a plan its scan when nothing is due. Reads the
-- first entry of four indexes.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_is_due(p_older_ms bigint, p_aggregates boolean) RETURNS boolean
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off
    SET enable_seqscan = off AS $$
    SELECT coalesce(least((SELECT min(y.delivered_at) FROM {{p}}outbox_delivery y),
        (SELECT min(q.at) FROM {{p}}outbox_purge_queue q WHERE q.stage = 'message'),
        CASE
            WHEN p_aggregates
                THEN least((SELECT min(p.delivered_at) FROM {{p}}outbox_purged p),
                    (SELECT min(q.at) FROM {{p}}outbox_purge_queue q WHERE q.stage = 'aggregate'),
                    (SELECT timestamptz '-infinity' FROM {{p}}outbox_purged p WHERE p.delivered_at IS NULL LIMIT 1))
        END) < now()
        - p_older_ms * interval '1 ms',
        false)
$$;

-- Purges one batch of messages, after the given place. A message goes when it and every earlier one of its aggregate
-- were settled for all destinations p_older_ms ago. One that a destination has lost counts as settled just now, so it
-- stays until it is sent again. Purges take turns; relays and producers do not wait.
-- Indexes: the primary keys and outbox_operation_discarded; the lanes are read once.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_messages(p_older_ms bigint, p_aggregate bigint, p_sequence bigint,
    p_batch bigint, p_dry_run boolean, p_user text, p_reason text)
    RETURNS TABLE (purged bigint, oldest timestamptz, newest timestamptz, next_aggregate bigint, next_sequence bigint,
        ended boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    seen bigint;
    last_goes boolean;
BEGIN
    IF NOT p_dry_run THEN LOCK TABLE {{p}}outbox_purged IN SHARE ROW EXCLUSIVE MODE; END IF;
    WITH page AS MATERIALIZED (
        SELECT m.aggregate_id, m.aggregate_sequence, m.destinations, m.created_at, m.message_id
        FROM {{p}}outbox_message m
        WHERE (m.aggregate_id, m.aggregate_sequence) > (p_aggregate, p_sequence)
        ORDER BY m.aggregate_id, m.aggregate_sequence
        LIMIT p_batch
    ), floors AS MATERIALIZED (
        SELECT l.aggregate_id, min(l.head_sequence) AS head
        FROM {{p}}outbox_lane l
        WHERE l.aggregate_id IN (SELECT p.aggregate_id FROM page p)
        GROUP BY l.aggregate_id
    ), judged AS MATERIALIZED (
        SELECT p.*,
            bool_and(coalesce(p.aggregate_sequence < f.head, true)
                AND NOT EXISTS (
                    SELECT 1
                    FROM {{p}}outbox_destination d
                    WHERE (p.destinations >> d.destination) & 1 = 1
                        AND coalesce((
                            SELECT older
                            FROM {{p}}outbox_lost x
                            WHERE x.destination = d.destination
                                AND x.aggregate_id = p.aggregate_id
                                AND x.aggregate_sequence = p.aggregate_sequence),
                            (
                                SELECT o.at
                                FROM {{p}}outbox_operation o
                                WHERE o.aggregate_id = p.aggregate_id
                                    AND o.aggregate_sequence = p.aggregate_sequence
                                    AND o.destination = d.destination
                                    AND o.action = 'trilha.outbox-message.discarded'),
                            (
                                SELECT y.delivered_at
                                FROM {{p}}outbox_delivery y
                                WHERE y.aggregate_id = p.aggregate_id
                                    AND y.destination = d.destination
                                    AND y.sequence_from <= p.aggregate_sequence
                                    AND y.sequence_to >= p.aggregate_sequence
                                ORDER BY y.sequence_from DESC
                                LIMIT 1),
                            p.created_at) >= older)) OVER
                (PARTITION BY p.aggregate_id ORDER BY p.aggregate_sequence) AS goes
        FROM page p
        LEFT JOIN floors f ON f.aggregate_id = p.aggregate_id
    ), gone AS (
        DELETE FROM {{p}}outbox_message m
        USING judged j
        WHERE m.aggregate_id = j.aggregate_id
            AND m.aggregate_sequence = j.aggregate_sequence
            AND j.goes
            AND NOT p_dry_run
        RETURNING m.aggregate_id, m.aggregate_sequence, m.destinations, m.message_id
    ), marked AS (
        INSERT INTO {{p}}outbox_purged (aggregate_id, destination, last_sequence)
        SELECT g.aggregate_id, d.destination, max(g.aggregate_sequence)
        FROM gone g
        JOIN {{p}}outbox_destination d ON (g.destinations >> d.destination) & 1 = 1
        WHERE NOT EXISTS (
            SELECT 1
            FROM {{p}}outbox_operation o
            WHERE o.aggregate_id = g.aggregate_id
                AND o.aggregate_sequence = g.aggregate_sequence
                AND o.destination = d.destination
                AND o.action = 'trilha.outbox-message.discarded')
        GROUP BY g.aggregate_id, d.destination
        ON CONFLICT (aggregate_id, destination) DO UPDATE
        SET last_sequence = excluded.last_sequence
    ), emptied AS (
        UPDATE {{p}}outbox_revision r
        SET payload = NULL
        FROM gone g
        WHERE r.message_id = g.message_id AND r.payload IS NOT NULL
    ), forgotten AS (
        DELETE FROM {{p}}outbox_delivery y USING (
            SELECT g.aggregate_id, max(g.aggregate_sequence) AS last
            FROM gone g
            GROUP BY g.aggregate_id) g
        WHERE y.aggregate_id = g.aggregate_id AND y.sequence_to <= g.last
    )
    SELECT count(*) FILTER (WHERE j.goes), min(j.created_at) FILTER (WHERE j.goes),
        max(j.created_at) FILTER (WHERE j.goes), count(*),
        (array_agg(j.aggregate_id ORDER BY j.aggregate_id DESC, j.aggregate_sequence DESC))[1],
        (array_agg(j.aggregate_sequence ORDER BY j.aggregate_id DESC, j.aggregate_sequence DESC))[1],
        (array_agg(j.goes ORDER BY j.aggregate_id DESC, j.aggregate_sequence DESC))[1]
    INTO purged, oldest, newest, seen, next_aggregate, next_sequence, last_goes
    FROM judged j;
    IF NOT last_goes THEN next_sequence := 9223372036854775807; END IF;
    ended := seen < p_batch;
    IF purged > 0 AND NOT p_dry_run THEN
        INSERT INTO {{p}}outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
        VALUES ('trilha.outbox-message.purged', 'outbox_message', older, purged, p_user, p_reason);
    END IF;
    RETURN NEXT;
END
$$;

-- The periods of the last scheduled purge, as outbox_purge_claim got them, or NULL if none has begun within that time.
-- No locks.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_periods(p_within_ms bigint) RETURNS text
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT s.settings
    FROM {{p}}outbox_purge_schedule s
    WHERE s.id = 1 AND s.at > now() - p_within_ms * interval '1 ms'
$$;

-- Of each aggregate, the last message that may go together with all earlier ones; p_limit messages in all. STABLE, so
-- that lanes and messages are read in one snapshot. Reads every lane, since no index of theirs starts with the
-- aggregate.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_prefixes(p_aggregates bigint[], p_older timestamptz, p_limit bigint)
    RETURNS TABLE (aggregate bigint, last bigint)
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET plan_cache_mode = force_generic_plan SET jit = off SET enable_hashjoin = on AS $$
DECLARE
    head bigint;
    m record;
BEGIN
    FOR aggregate, head IN
        SELECT x.id, min(x.head)
        FROM (
            SELECT u.id, 9223372036854775807 AS head
            FROM unnest(p_aggregates) u (id)
            UNION ALL
            SELECT l.aggregate_id, l.head_sequence
            FROM {{p}}outbox_lane l
            WHERE l.aggregate_id IN (SELECT unnest(p_aggregates))) x
        GROUP BY x.id
        ORDER BY x.id
    LOOP
        last := NULL;
        FOR m IN
            SELECT s.aggregate_sequence, s.settled_at
            FROM {{p}}outbox_message_settled s
            WHERE s.aggregate_id = aggregate AND s.aggregate_sequence < head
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

-- Trigger that queues a message and its aggregate for a later purge.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_queue_add() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO {{p}}outbox_purge_queue
    VALUES ('message', NEW.at, NEW.aggregate_id, NEW.aggregate_sequence),
        ('aggregate', NEW.at, NEW.aggregate_id, NEW.aggregate_sequence)
    ON CONFLICT DO NOTHING;
    RETURN NULL;
END
$$;

-- Detaching a copy deletes the marks, and the messages that would have left new ones.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_queue_all() RETURNS trigger
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_purge_queue;
    INSERT INTO {{p}}outbox_purge_queue
    SELECT 'aggregate', a.last_created_at, a.aggregate_id, 0
    FROM {{p}}outbox_aggregate a;
    RETURN NULL;
END
$$;

-- Deletes a batch of old receipts whose messages are purged.
-- Ids rise with time, so it ends at the first receipt that is too young. It passes over those dated in the future, and
-- those whose message is kept. With p_messages_ms it only counts, also the receipts of messages that a purge with that
-- retention would delete. Cursor: a receipt.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_receipts(p_older_ms bigint, p_major bigint, p_batch bigint,
    p_messages_ms bigint, p_user text, p_reason text) RETURNS {{p}}outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
    SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    ids bigint[] := '{}';
    seen bigint := 0;
    f record;
    r {{p}}outbox_purge_batch := ROW(0, 0, 0, p_major, 0, true);
BEGIN
    FOR f IN
        SELECT o.id, o.recorded_at, o.aggregate_id, o.aggregate_sequence
        FROM {{p}}outbox_receipt o
        WHERE o.id > p_major
        ORDER BY o.id
        LIMIT p_batch
    LOOP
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
        SELECT count(*), {{p}}outbox_to_us(min(o.recorded_at)), {{p}}outbox_to_us(max(o.recorded_at))
        INTO r.purged, r.oldest_us, r.newest_us
        FROM {{p}}outbox_receipt o
        WHERE o.id = ANY (ids);
        RETURN r;
    END IF;
    PERFORM set_config('trilha.purges_receipts', 'on', true);
    WITH gone AS (
        DELETE FROM {{p}}outbox_receipt o
        WHERE o.id = ANY (ids)
        RETURNING o.recorded_at
    )
    SELECT count(*), {{p}}outbox_to_us(min(g.recorded_at)), {{p}}outbox_to_us(max(g.recorded_at))
    INTO r.purged, r.oldest_us, r.newest_us
    FROM gone g;
    PERFORM set_config('trilha.purges_receipts', '', true);
    INSERT INTO {{p}}outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
    VALUES ('trilha.outbox-receipt.purged', 'outbox_receipt', older, r.purged, p_user, p_reason);
    RETURN r;
END
$$;

-- Trigger that dates the marks in outbox_purged with the deliveries that a purge deleted.
CREATE OR REPLACE FUNCTION {{p}}outbox_purged_date() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE {{p}}outbox_purged p
    SET delivered_at = g.delivered_at
    FROM (
        SELECT y.aggregate_id, y.destination, min(y.sequence_from) AS first, max(y.delivered_at) AS delivered_at
        FROM gone y
        GROUP BY 1, 2) g
    WHERE p.aggregate_id = g.aggregate_id AND p.destination = g.destination AND g.first <= p.last_sequence;
    RETURN NULL;
END
$$;

-- The aggregates of a range that have purged messages which may have been delivered since a time. No locks.
-- Indexes: the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_purged_page(p_destination text, p_since timestamptz, p_low bigint, p_high bigint)
    RETURNS TABLE (aggregate_id bigint, last_sequence bigint, sent_sequence bigint, tenant_id text, aggregate_type text,
        aggregate_key text, lost bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT p.aggregate_id, p.last_sequence,
        coalesce({{p}}outbox_sent_sequence(p.destination, p.aggregate_id, p.last_sequence), p.last_sequence),
        a.tenant_id, a.aggregate_type, a.aggregate_key, p.lost::int::bigint
    FROM {{p}}outbox_purged_last p
    JOIN {{p}}outbox_aggregate a ON a.aggregate_id = p.aggregate_id
    WHERE p.destination = (SELECT {{p}}outbox_destination_number(p_destination))
        AND p.aggregate_id > p_low
        AND p.aggregate_id <= p_high
        AND p.delivered_at >= p_since
    ORDER BY 1
$$;

-- The stored retry window, and the time up to which purges have deleted inbox rows. Either may be NULL. No locks.
-- Index: outbox_upkeep_purges.
CREATE OR REPLACE FUNCTION {{p}}outbox_retry_window() RETURNS TABLE (retry_ms bigint, forgotten_us bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT (SELECT r.retry_ms FROM {{p}}outbox_retention r WHERE r.id = 1),
        (SELECT {{p}}outbox_to_us(max(u.older_than))
         FROM {{p}}outbox_upkeep u
         WHERE u.action = 'trilha.inbox-message.purged')
$$;

-- Locks the row of outbox_retention.
CREATE OR REPLACE FUNCTION {{p}}outbox_retry_window_store(p_retry_ms bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO {{p}}outbox_retention AS r (id, retry_ms)
    VALUES (1, p_retry_ms)
    ON CONFLICT (id) DO UPDATE SET retry_ms = p_retry_ms
    WHERE r.retry_ms <> p_retry_ms
$$;
