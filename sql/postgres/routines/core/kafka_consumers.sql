-- Consumers that read Kafka: positions, pending records and failures.

-- Creates or raises the offsets of types that the group does not read yet. p_offsets is an array of objects with part,
-- tipo, next_offset and stops. With stops, the partition waits for an operator's move.
-- Positions of release 0.2.0 have no types, and get them from core.kafka_seed_types first.
CREATE OR REPLACE FUNCTION core.kafka_carry(p_colonia text, p_grupo text, p_topic text, p_offsets jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO core.kafka_colony VALUES (p_colonia, p_grupo) ON CONFLICT DO NOTHING;
    PERFORM FROM core.kafka_colony c WHERE c.colonia = p_colonia FOR UPDATE;
    IF NOT EXISTS (
        SELECT FROM core.kafka_position p
        WHERE (p.colonia, p.grupo, p.topic) = (p_colonia, p_grupo, p_topic)) THEN
        DELETE FROM core.kafka_type t
        WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, p_topic);
        INSERT INTO core.kafka_position (colonia, grupo, topic, part, next_offset, end_offset)
        SELECT p_colonia, p_grupo, p_topic, o.part, min(o.next_offset), max(o.next_offset)
        FROM jsonb_to_recordset(p_offsets) o (part bigint, next_offset bigint)
        GROUP BY o.part
        ON CONFLICT DO NOTHING;
    ELSIF NOT EXISTS (
        SELECT FROM core.kafka_type t
        WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, p_topic)) THEN
        RETURN;
    END IF;
    PERFORM FROM core.kafka_position p
    WHERE (p.colonia, p.grupo, p.topic) = (p_colonia, p_grupo, p_topic)
    ORDER BY p.part
    FOR KEY SHARE;
    INSERT INTO core.kafka_type AS t
    SELECT p_colonia, p_grupo, p_topic, o.part, o.tipo, o.next_offset, false
    FROM jsonb_to_recordset(p_offsets) o (part bigint, tipo text, next_offset bigint)
    ON CONFLICT ON CONSTRAINT kafka_type_pkey DO UPDATE
    SET next_offset = excluded.next_offset
    WHERE NOT t.active AND t.next_offset < excluded.next_offset;
    UPDATE core.kafka_position p
    SET problem = 'KAFKA_OFFSET_GONE'
    WHERE (p.colonia, p.grupo, p.topic) = (p_colonia, p_grupo, p_topic)
        AND p.moved_from IS NULL
        AND p.part IN (SELECT o.part FROM jsonb_to_recordset(p_offsets) o (part bigint, stops boolean) WHERE o.stops);
    DELETE FROM core.consumer_retirement r
    WHERE (r.colonia, r.grupo, r.tipo) = (p_colonia, p_grupo, 'kafka:' || p_topic);
END
$$;

-- Fences the partition's previous holder and returns the row as it was. The new token is the larger of p_token and the
-- old one plus 1. Waits for an open transaction that advanced it. A holder with other types leaves all types where they
-- are, until core.kafka_start activates its own.
CREATE OR REPLACE FUNCTION core.kafka_claim(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint,
    p_member text) RETURNS core.kafka_position
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    before core.kafka_position;
BEGIN
    INSERT INTO core.kafka_position (colonia, grupo, topic, part)
    VALUES (p_colonia, p_grupo, p_topic, p_part)
    ON CONFLICT DO NOTHING;
    SELECT *
    INTO before
    FROM core.kafka_position p
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part)
    FOR UPDATE;
    UPDATE core.kafka_position p
    SET token = greatest(p.token + 1, p_token), member = p_member, types_mark = substr(p_member, 21, 8),
        server_started = pg_postmaster_start_time()
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part);
    IF before.types_mark <> substr(p_member, 21, 8) THEN
        UPDATE core.kafka_type t
        SET next_offset = greatest(t.next_offset, before.next_offset), active = false
        WHERE (t.colonia, t.grupo, t.topic, t.part) = (p_colonia, p_grupo, p_topic, p_part) AND t.active;
    END IF;
    RETURN before;
END
$$;

-- The part of core.delivery_confirm for a delivery from Kafka.
CREATE OR REPLACE FUNCTION core.kafka_confirm(p_receipt jsonb) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    r record;
BEGIN
    SELECT *
    INTO r
    FROM jsonb_to_record(p_receipt) j (colonia text, grupo text, topic text, part bigint, token bigint,
        from_offset bigint, next_offset bigint, end_offset bigint, record_us bigint, in_kafka boolean, anchors bigint[],
        events uuid[], sequences bigint[], record_offset bigint, event_id uuid, tipo text, call_number bigint,
        deduplicate boolean);
    IF r.call_number IS NOT NULL THEN
        RETURN core.kafka_finish(r.colonia, r.grupo, r.topic, r.part, r.token, r.record_offset, r.event_id, r.tipo,
            r.call_number, r.deduplicate);
    END IF;
    RETURN core.kafka_step(r.colonia, r.grupo, r.topic, r.part, r.token, r.from_offset, r.next_offset, r.end_offset,
        r.record_us, 0, r.in_kafka, false, r.anchors, r.events, r.sequences, true);
END
$$;

-- Adds 1 to a position's token, so that no delivery under the old one can commit. Returns the position, or NULL if the
-- token is not the partition's.
CREATE OR REPLACE FUNCTION core.kafka_fence(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint)
    RETURNS bigint
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE core.kafka_position p
    SET token = p.token + 1
    WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token)
    RETURNING p.next_offset
$$;

-- In a handler's transaction. The position is checked after the insert, because a row that was removed no longer
-- conflicts. The position's lock makes a claim or a move wait for this transaction, but not the holder's own writes.
CREATE OR REPLACE FUNCTION core.kafka_finish(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint,
    p_offset bigint, p_event_id uuid, p_tipo text, p_call bigint, p_deduplicate boolean) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO core.kafka_window AS w (colonia, grupo, topic, part, record_offset, event_id, tipo, finished)
    VALUES (p_colonia, p_grupo, p_topic, p_part, p_offset, p_event_id, p_tipo, true)
    ON CONFLICT ON CONSTRAINT kafka_window_pkey DO UPDATE
    SET finished = true
    WHERE NOT w.finished AND w.failed_calls < p_call;
    IF FOUND THEN
        PERFORM FROM core.kafka_position p
        WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token)
            AND p.next_offset <= p_offset
            AND p.server_started = pg_postmaster_start_time()
        FOR KEY SHARE;
    END IF;
    IF FOUND AND p_deduplicate THEN
        INSERT INTO core.kafka_inbox (event_id, colonia)
        VALUES (p_event_id, core.kafka_inbox_name(p_colonia, p_grupo))
        ON CONFLICT DO NOTHING;
    END IF;
    IF NOT FOUND THEN
        RAISE EXCEPTION
            'LEASE_LOST: this delivery is over, or another member took the partition over or handled the event'
            USING ERRCODE = '55000', HINT = 'Roll back. Confirm each delivery once, within its time limit.';
    END IF;
    RETURN true;
END
$$;

-- Reports all pending records of a partition as lost, because its offsets now count other records.
CREATE OR REPLACE FUNCTION core.kafka_lose_pending(p_colonia text, p_grupo text, p_topic text, p_part bigint)
    RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH lost AS (
        DELETE FROM core.kafka_pending k
        WHERE (k.colonia, k.grupo, k.topic, k.part) = (p_colonia, p_grupo, p_topic, p_part)
        RETURNING k.record_offset
    )
    INSERT INTO core.kafka_set_aside (colonia, topic, part, record_offset, code, reason)
    SELECT DISTINCT p_colonia, p_topic, p_part, l.record_offset, 'KAFKA_RECORD_GONE',
        'the topic was recreated or truncated while the record waited'
    FROM lost l
    ON CONFLICT (colonia, topic, part, record_offset) DO UPDATE
    SET code = excluded.code, reason = excluded.reason, at = excluded.at
$$;

-- p_step is 'failed' before a group stores a dead letter, 'running' after it has taken one, and 'finish' after any run
-- or crash: then a dead letter that the running group resolved is pending again, if another group has failed too.
CREATE OR REPLACE FUNCTION core.kafka_note_failure(p_colonia text, p_grupo text, p_event_id text, p_step text)
    RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO core.kafka_failure (colonia, event_id, grupo)
    SELECT p_colonia, p_event_id::uuid, p_grupo
    WHERE p_step = 'failed'
    ON CONFLICT (colonia, event_id, grupo) DO UPDATE
    SET running = false;
    UPDATE core.kafka_failure f
    SET running = (f.grupo = p_grupo)
    WHERE p_step = 'running' AND (f.colonia, f.event_id) = (p_colonia, p_event_id::uuid);
    WITH done AS (
        DELETE FROM core.kafka_failure f
        USING core.dead_letter_queue d
        WHERE p_step = 'finish'
            AND f.colonia = p_colonia
            AND f.running
            AND (d.event_id, d.colonia, d.status) = (f.event_id, f.colonia, 'resolved')
        RETURNING f.event_id
    )
    UPDATE core.dead_letter_queue d
    SET status = 'pendente', resolvido_em = NULL
    FROM done
    WHERE (d.event_id, d.colonia) = (done.event_id, p_colonia)
        AND EXISTS (
            SELECT FROM core.kafka_failure f
            WHERE (f.colonia, f.event_id) = (p_colonia, done.event_id) AND NOT f.running);
    UPDATE core.kafka_failure f
    SET running = false
    WHERE p_step = 'finish'
        AND (f.colonia, f.grupo, f.event_id) = (p_colonia, p_grupo, p_event_id::uuid)
        AND EXISTS (
            SELECT FROM core.dead_letter_queue d
            WHERE (d.event_id, d.colonia) = (f.event_id, f.colonia) AND d.status IN ('pendente', 'failed_permanent'));
$$;

-- Updates a partition's pending records.
-- p_records is an array of objects. Each removes the pending row with its record_offset and `was` as record_us, if it
-- has `was`; adds a pending row, if it has a key_hash; sets a row's attempt, if it has one; and removes the set-aside
-- row, if `settled` is true. A row that reports a loss stays: it is about another record at that offset.
CREATE OR REPLACE FUNCTION core.kafka_note_pending(p_colonia text, p_grupo text, p_topic text, p_part bigint,
    p_records jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    DELETE FROM core.kafka_pending k
    USING jsonb_to_recordset(p_records) r (record_offset bigint, was bigint)
    WHERE (k.colonia, k.grupo, k.topic, k.part, k.record_offset, k.record_us) =
        (p_colonia, p_grupo, p_topic, p_part, r.record_offset, r.was);
    INSERT INTO core.kafka_pending (colonia, grupo, topic, part, record_offset, record_us, key_hash, tipo, versao)
    SELECT p_colonia, p_grupo, p_topic, p_part, r.*
    FROM jsonb_to_recordset(p_records) r
        (record_offset bigint, record_us bigint, key_hash bigint, tipo text, versao text)
    WHERE r.key_hash IS NOT NULL
    ON CONFLICT DO NOTHING;
    UPDATE core.kafka_pending k
    SET attempt = r.attempt
    FROM jsonb_to_recordset(p_records) r (record_offset bigint, attempt bigint)
    WHERE r.attempt IS NOT NULL
        AND (k.colonia, k.grupo, k.topic, k.part, k.record_offset) =
            (p_colonia, p_grupo, p_topic, p_part, r.record_offset);
    DELETE FROM core.kafka_set_aside a
    USING jsonb_to_recordset(p_records) r (record_offset bigint, settled boolean)
    WHERE r.settled
        AND a.code <> 'KAFKA_RECORD_GONE'
        AND (a.colonia, a.topic, a.part, a.record_offset) = (p_colonia, p_topic, p_part, r.record_offset);
$$;

-- Notes a problem of a whole group. The next holder of each partition removes it.
CREATE OR REPLACE FUNCTION core.kafka_note_problem(p_colonia text, p_grupo text, p_problem text) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE core.kafka_position p
    SET problem = p_problem
    WHERE (p.colonia, p.grupo) = (p_colonia, p_grupo) AND p.problem IS NULL
$$;

-- Notes for p_ms that a group waits for another reader. It skips the positions that a handler has locked.
CREATE OR REPLACE FUNCTION core.kafka_note_standby(p_colonia text, p_grupo text, p_code text, p_ms bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE core.kafka_position p
    SET standby = p_code, standby_until = clock_timestamp() + p_ms * interval '1 ms'
    WHERE (p.colonia, p.grupo, p.topic, p.part) IN (
        SELECT k.colonia, k.grupo, k.topic, k.part
        FROM core.kafka_position k
        WHERE (k.colonia, k.grupo) = (p_colonia, p_grupo)
        FOR NO KEY UPDATE SKIP LOCKED)
$$;

-- Stops a group's type where it is. Waits for a handler's open transaction, and a new token refuses a member whose
-- lease has expired. With p_retire, the group is retired from each topic in which that was its last type.
CREATE OR REPLACE FUNCTION core.kafka_park(p_colonia text, p_grupo text, p_tipo text, p_retire boolean) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    topics text[];
BEGIN
    PERFORM FROM core.kafka_colony c WHERE c.colonia = p_colonia FOR UPDATE;
    PERFORM FROM core.kafka_position p
    JOIN core.kafka_type t USING (colonia, grupo, topic, part)
    WHERE (t.colonia, t.grupo, t.tipo) = (p_colonia, p_grupo, p_tipo) AND t.active
    ORDER BY p.topic, p.part
    FOR UPDATE OF p;
    WITH parked AS (
        UPDATE core.kafka_type t
        SET next_offset = greatest(t.next_offset, p.next_offset), active = false
        FROM core.kafka_position p
        WHERE (t.colonia, t.grupo, t.tipo) = (p_colonia, p_grupo, p_tipo)
            AND t.active
            AND (p.colonia, p.grupo, p.topic, p.part) = (t.colonia, t.grupo, t.topic, t.part)
        RETURNING t.topic, t.part
    ), fenced AS (
        UPDATE core.kafka_position p
        SET token = p.token + 1
        FROM parked k
        WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, k.topic, k.part) AND p.member IS NOT NULL
    )
    SELECT array_agg(DISTINCT k.topic)
    INTO topics
    FROM parked k;
    INSERT INTO core.consumer_retirement
    SELECT p_colonia, p_grupo, 'kafka:' || n
    FROM unnest(topics) n
    WHERE p_retire
        AND NOT EXISTS (
            SELECT FROM core.kafka_type t
            WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, n) AND t.active)
    ON CONFLICT DO NOTHING;
END
$$;

-- Which of these events a group has handled. A row has either a position in p_ids, from 1, or a block of handled ids
-- that may contain some of them:
-- the caller compares those at a fraction of the cost. p_sequences is as for core.kafka_step.
-- A dead letter does not name its group, so it counts only in a colony that has one. It must have the event's source
-- (p_origins), and its id in p_event_ids or p_aliases. If those three are empty, its id in p_ids is enough.
CREATE OR REPLACE FUNCTION core.kafka_seen(p_colonia text, p_grupo text, p_ids uuid[], p_sequences bigint[],
    p_event_ids uuid[], p_aliases uuid[], p_origins text[]) RETURNS TABLE (ordinal bigint, block uuid[])
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET jit = off AS $$
DECLARE
    inbox text;
BEGIN
    IF 0 < ANY (p_sequences) THEN
        RETURN QUERY
            SELECT NULL::bigint, h.event_ids
            FROM (
                SELECT min(n) AS low, max(n) AS high
                FROM (SELECT unnest(p_sequences)) s (n)
                WHERE n > 0
                GROUP BY n / 1024) r,
                LATERAL (
                    SELECT h.event_ids
                    FROM core.kafka_handled h
                    WHERE h.colonia = p_colonia COLLATE "C"
                        AND h.grupo = p_grupo COLLATE "C"
                        AND h.last_sequence BETWEEN r.low AND r.high | 1023
                        AND h.first_sequence <= r.high OFFSET 0) h;
    END IF;
    IF (SELECT max(k.handled_at) FROM core.kafka_inbox k) IS NOT NULL THEN
        inbox := core.kafka_inbox_name(p_colonia, p_grupo);
        RETURN QUERY
            SELECT i.n, NULL::uuid[]
            FROM unnest(p_ids) WITH ORDINALITY i (id, n)
            WHERE (SELECT true FROM core.kafka_inbox k WHERE k.event_id = i.id AND k.colonia = inbox);
    END IF;
    IF EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.colonia = p_colonia)
        AND NOT EXISTS (SELECT FROM core.kafka_position p WHERE p.colonia = p_colonia AND p.grupo <> p_grupo) THEN
        RETURN QUERY
            SELECT i.n, NULL::uuid[]
            FROM unnest(p_ids, p_event_ids, p_aliases, p_origins) WITH ORDINALITY i (id, event_id, alias, origem, n),
                LATERAL (VALUES (coalesce(i.event_id, i.id)), (i.alias)) c (id)
            WHERE (
                SELECT i.origem IS NULL
                    OR i.origem = (SELECT e.origem FROM core.events_with_ids(ARRAY[d.event_id]) e LIMIT 1)
                FROM core.dead_letter_queue d
                WHERE d.event_id = c.id AND d.colonia = p_colonia);
    END IF;
END
$$;

-- Records a Kafka record that a colony set aside, or updates its reason.
CREATE OR REPLACE FUNCTION core.kafka_set_record_aside(p_colonia text, p_topic text, p_part bigint, p_offset bigint,
    p_code text, p_reason text) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO core.kafka_set_aside (colonia, topic, part, record_offset, code, reason)
    VALUES (p_colonia, p_topic, p_part, p_offset, p_code, p_reason)
    ON CONFLICT (colonia, topic, part, record_offset) DO UPDATE
    SET code = excluded.code, reason = excluded.reason, at = excluded.at
$$;

-- Asks for the chosen set-aside records again, or discards them and the chosen pending ones. A NULL or -1 chooses any.
-- Returns how many records that was, and for a retry how many more the brokers no longer have. A record that only waits
-- for an earlier one is discarded only by its offset.
CREATE OR REPLACE FUNCTION core.kafka_settle_set_aside(p_colonia text, p_code text, p_topic text, p_part bigint,
    p_offset bigint, p_discard boolean, p_entity text, p_entity_id text, p_change text, p_action text, p_user text,
    p_metadata jsonb, OUT records bigint, OUT gone bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF p_discard THEN
        WITH aside AS (
            DELETE FROM core.kafka_set_aside a
            WHERE a.colonia = coalesce(p_colonia, a.colonia)
                AND a.code = coalesce(p_code, a.code)
                AND a.topic = coalesce(p_topic, a.topic)
                AND p_part IN (-1, a.part)
                AND p_offset IN (-1, a.record_offset)
            RETURNING 1
        ), pending AS (
            DELETE FROM core.kafka_pending k
            WHERE k.colonia = coalesce(p_colonia, k.colonia)
                AND k.topic = coalesce(p_topic, k.topic)
                AND p_part IN (-1, k.part)
                AND p_offset IN (-1, k.record_offset)
                AND k.key_hash IS NOT NULL
                AND CASE
                    WHEN p_code IS NULL THEN p_offset >= 0
                    WHEN k.versao IS NULL THEN p_code = 'KAFKA_KEY_WAITING' AND p_offset >= 0
                    ELSE p_code = 'KAFKA_VERSION_WAITING'
                        AND (p_offset >= 0
                            OR NOT EXISTS (
                                SELECT FROM core.event_type_version v
                                WHERE v.tipo = k.tipo AND v.versao = k.versao AND v.schema IS NOT NULL))
                END
            RETURNING 1
        )
        SELECT (SELECT count(*) FROM aside) + (SELECT count(*) FROM pending), 0
        INTO records, gone;
    ELSE
        WITH chosen AS (
            SELECT a.*, a.code = 'KAFKA_RECORD_GONE' OR a.record_offset < coalesce(s.first_offset, 0) AS is_gone
            FROM core.kafka_set_aside a
            LEFT JOIN core.kafka_partition s ON (s.topic, s.part) = (a.topic, a.part)
            WHERE a.colonia = coalesce(p_colonia, a.colonia)
                AND a.code = coalesce(p_code, a.code)
                AND a.topic = coalesce(p_topic, a.topic)
                AND p_part IN (-1, a.part)
                AND p_offset IN (-1, a.record_offset)
        ), due AS (
            SELECT c.colonia, p.grupo, c.topic, c.part, c.record_offset,
                -(extract(epoch FROM c.at) * 1e6)::bigint AS record_us
            FROM chosen c
            JOIN core.kafka_position p USING (colonia, topic, part)
            WHERE NOT c.is_gone
        ), added AS (
            INSERT INTO core.kafka_pending (colonia, grupo, topic, part, record_offset, record_us)
            SELECT *
            FROM due
            ON CONFLICT DO NOTHING
        )
        SELECT (SELECT count(DISTINCT (d.colonia, d.topic, d.part, d.record_offset)) FROM due d),
            (SELECT count(*) FROM chosen c WHERE c.is_gone)
        INTO records, gone;
    END IF;
    IF records = 0 THEN RETURN; END IF;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata || jsonb_build_object('records', records));
END
$$;

-- Moves a position and records the handled ids; one with a positive number in p_sequences goes to core.kafka_handled.
-- Returns false, and the caller must roll back, if the token is not the partition's or the database has lost the move
-- to p_from. With p_strict also if these events were handled before.
CREATE OR REPLACE FUNCTION core.kafka_step(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint,
    p_from bigint, p_next bigint, p_end bigint, p_record_us bigint, p_attempt bigint, p_in_kafka boolean,
    p_release boolean, p_anchors bigint[], p_ids uuid[], p_sequences bigint[], p_strict boolean) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    inbox text;
    fresh bigint;
BEGIN
    UPDATE core.kafka_position p
    SET next_offset = p_next, end_offset = greatest(p_end, p_next), attempt = p_attempt, in_kafka = p_in_kafka,
        behind_since = CASE
            WHEN p_end > p_next
                THEN coalesce(to_timestamp(nullif(p_record_us, 0) / 1e6), p.behind_since, clock_timestamp())
        END,
        member = CASE WHEN NOT p_release THEN p.member END, updated_at = clock_timestamp(),
        moved_at = CASE
            WHEN p_next <> p.next_offset OR cardinality(p_ids) > 0 THEN clock_timestamp()
            ELSE p.moved_at
        END,
        anchor_offset = p_anchors[1], anchor_hash = p_anchors[2], anchor_end = p_anchors[3], last_offset = p_anchors[4],
        last_hash = p_anchors[5], anchor_seen_us = p_anchors[6], last_seen_us = p_anchors[7]
    WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token)
        AND p.next_offset >= p_from
        AND (NOT p_strict
            OR p.next_offset < p_next
            OR (p.next_offset = p_next AND cardinality(p_ids) > 0 AND 0 >= ALL (p_sequences)));
    IF NOT FOUND THEN RETURN false; END IF;
    IF 0 < ANY (p_sequences) THEN
        INSERT INTO core.kafka_handled (colonia, grupo, first_sequence, last_sequence, event_ids)
        SELECT p_colonia, p_grupo, min(i.n), max(i.n), array_agg(i.id)
        FROM (SELECT unnest(p_ids), unnest(p_sequences)) i (id, n)
        WHERE i.n > 0 AND i.id IS NOT NULL
        GROUP BY i.n / 1024;
        IF 0 < ALL (p_sequences) THEN RETURN true; END IF;
        p_ids := ARRAY(SELECT i.id FROM unnest(p_ids, p_sequences) i (id, n) WHERE i.n <= 0);
    END IF;
    IF cardinality(p_ids) = 0 THEN RETURN true; END IF;
    inbox := core.kafka_inbox_name(p_colonia, p_grupo);
    -- ON CONFLICT descends the index twice for each id, and repeats are rare; fewer are not worth a subtransaction
    IF cardinality(p_ids) >= 32 THEN
        BEGIN
            INSERT INTO core.kafka_inbox (event_id, colonia)
            SELECT i, inbox
            FROM unnest(p_ids) i
            ORDER BY i;
            RETURN true;
        EXCEPTION WHEN unique_violation THEN
            IF p_strict THEN RETURN false; END IF;
        END;
    END IF;
    INSERT INTO core.kafka_inbox (event_id, colonia)
    SELECT i, inbox
    FROM unnest(p_ids) i
    ORDER BY i
    ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS fresh = ROW_COUNT;
    RETURN fresh = cardinality(p_ids) OR NOT p_strict;
END
$$;

-- Removes the rows of the given types below an offset that the position has reached. A row with a failed call stays for
-- a day, since a late transaction with an old snapshot would not see that the position has passed it.
CREATE OR REPLACE FUNCTION core.kafka_window_remove(p_colonia text, p_grupo text, p_topic text, p_part bigint,
    p_token bigint, p_below bigint, p_types jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    DELETE FROM core.kafka_window w
    WHERE (w.colonia, w.grupo, w.topic, w.part) = (p_colonia, p_grupo, p_topic, p_part)
        AND w.record_offset < p_below
        AND p_types ? w.tipo
        AND (w.failed_calls = 0 OR w.created_at < now() - interval '1 day')
        AND EXISTS (
            SELECT FROM core.kafka_position p
            WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token)
                AND p.next_offset >= p_below)
$$;

-- Returns how many of the records are finished now; -1: a handler's open transaction has one of the rows; NULL: another
-- token holds the position.
CREATE OR REPLACE FUNCTION core.kafka_window_store(p_colonia text, p_grupo text, p_topic text, p_part bigint,
    p_token bigint, p_records jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    usual_timeout CONSTANT text := current_setting('lock_timeout');
    result bigint;
BEGIN
    PERFORM FROM core.kafka_position p
    WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token)
    FOR KEY SHARE;
    IF NOT FOUND THEN RETURN NULL; END IF;
    BEGIN
        -- Only a failed call can have left a transaction open, and the other keys must not wait for it.
        IF (p_records -> 0 ->> 'fence')::boolean THEN PERFORM set_config('lock_timeout', '20ms', true); END IF;
        WITH stored AS (
            INSERT INTO core.kafka_window AS w
                (colonia, grupo, topic, part, record_offset, event_id, tipo, finished, failed_calls, attempt)
            SELECT p_colonia, p_grupo, p_topic, p_part, r.record_offset, r.event_id, r.tipo, r.finished, r.failed_calls,
                r.attempt
            FROM jsonb_to_recordset(p_records) r
                (record_offset bigint, event_id uuid, tipo text, finished boolean, failed_calls bigint, attempt bigint)
            ON CONFLICT ON CONSTRAINT kafka_window_pkey DO UPDATE
            SET finished = w.finished OR excluded.finished, failed_calls = excluded.failed_calls,
                attempt = excluded.attempt
            RETURNING w.finished
        )
        SELECT count(*) FILTER (WHERE s.finished)
        INTO result
        FROM stored s;
        PERFORM set_config('lock_timeout', usual_timeout, true);
    EXCEPTION WHEN lock_not_available THEN
        IF (p_records -> 0 ->> 'fence')::boolean IS NOT TRUE THEN RAISE; END IF;
        result := -1;
    END;
    RETURN result;
END
$$;
