-- Kafka's topics and groups: starting, moving, taking over and purging.

-- Records that the colony reads the type from Kafka. p_complete: it has handled none there since its cursor, or since
-- p_log_sequence. New tokens refuse a consumer of the log whose lease has expired.
CREATE OR REPLACE FUNCTION core.kafka_feed_begin(p_colonia text, p_tipo text, p_log_sequence bigint,
    p_deduplicate_s bigint, p_complete boolean) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE core.consumer_lease l
    SET token = greatest(core.fencing_token_next(), l.token + 1)
    WHERE l.colonia = p_colonia
        AND l.grupo NOT LIKE 'live %'
        AND p_tipo = ANY (l.types)
        AND l.expires_at <= clock_timestamp();
    INSERT INTO core.kafka_feed AS f
    VALUES (p_colonia, p_tipo, p_log_sequence, p_deduplicate_s * p_complete::int)
    ON CONFLICT ON CONSTRAINT kafka_feed_pkey DO UPDATE
    SET ids_kept_s = p_deduplicate_s
    WHERE f.ids_kept_s > p_deduplicate_s;
$$;

-- Records that a consumer of the log has taken the type over.
CREATE OR REPLACE FUNCTION core.kafka_feed_end(p_colonia text, p_tipo text) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    DELETE FROM core.kafka_feed f WHERE (f.colonia, f.tipo) = (p_colonia, p_tipo)
$$;

-- Removes a position with its types and pending records. A type's first start leaves with its last position.
CREATE OR REPLACE FUNCTION core.kafka_forget(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_entity text,
    p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH removed AS (
        DELETE FROM core.kafka_position p
        WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part)
        RETURNING p.next_offset
    )
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    SELECT p_entity, p_entity_id, p_change, p_action, p_user,
        p_metadata || jsonb_build_object('previous_sequence', r.next_offset::text)
    FROM removed r;
    DELETE FROM core.kafka_first_start s
    WHERE (s.colonia, s.subscriptions) = (p_colonia, p_grupo = 'inscrever')
        AND s.tipo IN (
            SELECT t.tipo
            FROM core.kafka_type t
            WHERE t.colonia = p_colonia AND (t.grupo = 'inscrever') = s.subscriptions
            GROUP BY t.tipo
            HAVING bool_and((t.grupo, t.topic, t.part) = (p_grupo, p_topic, p_part)));
    DELETE FROM core.kafka_type t
    WHERE (t.colonia, t.grupo, t.topic, t.part) = (p_colonia, p_grupo, p_topic, p_part);
    DELETE FROM core.kafka_pending k
    WHERE (k.colonia, k.grupo, k.topic, k.part) = (p_colonia, p_grupo, p_topic, p_part);
    DELETE FROM core.kafka_failure f
    WHERE (f.colonia, f.grupo) = (p_colonia, p_grupo)
        AND NOT EXISTS (SELECT FROM core.kafka_position p WHERE (p.colonia, p.grupo) = (p_colonia, p_grupo));
$$;

-- Stores which topics the forwarder holds.
-- p_holds: an array of [topic, sequence number, code, reason]. A topic that stays held keeps its time.
CREATE OR REPLACE FUNCTION core.kafka_forward_holds_store(p_holds jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    DELETE FROM core.kafka_forward_hold h
    WHERE h.topic NOT IN (SELECT j ->> 0 FROM jsonb_array_elements(p_holds) j);
    INSERT INTO core.kafka_forward_hold (topic, sequence_number, code, reason)
    SELECT j ->> 0, (j ->> 1)::bigint, j ->> 2, j ->> 3
    FROM jsonb_array_elements(p_holds) j
    ON CONFLICT (topic) DO UPDATE
    SET sequence_number = excluded.sequence_number, code = excluded.code, reason = excluded.reason;
$$;

-- The value of core.kafka_inbox.colonia for a group's ids.
CREATE OR REPLACE FUNCTION core.kafka_inbox_name(p_colonia text, p_grupo text) RETURNS text
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN CASE
        WHEN EXISTS (SELECT FROM core.kafka_colony c WHERE c.colonia = p_colonia AND c.inbox_grupo = p_grupo)
            THEN p_colonia
        ELSE encode(sha256(convert_to(length(p_colonia) || ' ' || p_colonia || p_grupo, 'UTF8')), 'base64')
    END;
END
$$;

-- Moves a Kafka position for an operator.
-- Returns the previous offset, which it adds to the audit row. Waits for a handler's open transaction; the new token
-- refuses the holder's next write.
CREATE OR REPLACE FUNCTION core.kafka_move(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_next bigint,
    p_end bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb)
    RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    before bigint;
BEGIN
    INSERT INTO core.kafka_position (colonia, grupo, topic, part, next_offset)
    VALUES (p_colonia, p_grupo, p_topic, p_part, 0)
    ON CONFLICT DO NOTHING;
    SELECT greatest(p.next_offset, 0)
    INTO before
    FROM core.kafka_position p
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part)
    FOR UPDATE;
    UPDATE core.kafka_position p
    SET moved_from = coalesce(p.moved_from, before), next_offset = p_next, end_offset = p_end, token = p.token + 1,
        attempt = 0, problem = NULL, lost_records = 0,
        behind_since = CASE WHEN p_end > p_next THEN clock_timestamp() END, updated_at = clock_timestamp(),
        moved_at = clock_timestamp()
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part);
    -- In a partition that was never read, the group's types would otherwise begin at 0.
    INSERT INTO core.kafka_type (colonia, grupo, topic, part, tipo, next_offset, active)
    SELECT p_colonia, p_grupo, p_topic, p_part, t.tipo, p_next, bool_or(t.active)
    FROM core.kafka_type t
    WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, p_topic)
    GROUP BY t.tipo
    ON CONFLICT DO NOTHING;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user,
        p_metadata || jsonb_build_object('previous_sequence', before::text));
    RETURN before;
END
$$;

-- Stores the start of those of p_types that have no offsets yet, unless they have an earlier one. Removes the starts
-- that no partition still needs. The npm package's subscriptions are the group 'inscrever'.
CREATE OR REPLACE FUNCTION core.kafka_note_first_start(p_colonia text, p_subscriptions boolean, p_types jsonb,
    p_since_ms bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH known AS (
        SELECT t.tipo, min(t.next_offset) >= 0 AS placed
        FROM core.kafka_type t
        JOIN core.kafka_position p USING (colonia, grupo, topic, part)
        WHERE t.colonia = p_colonia AND (t.grupo = 'inscrever') = p_subscriptions
        GROUP BY t.tipo
    ), removed AS (
        DELETE FROM core.kafka_first_start
        WHERE ctid = ANY (ARRAY(
            SELECT s.ctid
            FROM core.kafka_first_start s
            WHERE (s.colonia, s.subscriptions) = (p_colonia, p_subscriptions)
                AND s.tipo IN (SELECT k.tipo FROM known k WHERE k.placed)
            FOR UPDATE SKIP LOCKED))
    )
    INSERT INTO core.kafka_first_start AS s (colonia, subscriptions, tipo, since_ms)
    SELECT p_colonia, p_subscriptions, n.tipo, p_since_ms
    FROM (SELECT jsonb_array_elements_text(p_types) EXCEPT SELECT k.tipo FROM known k) n (tipo)
    ORDER BY n.tipo
    ON CONFLICT ON CONSTRAINT kafka_first_start_pkey DO UPDATE
    SET since_ms = p_since_ms
    WHERE s.since_ms > p_since_ms
$$;

-- Records the topics in which the colony reads each type. For a type that an earlier release dropped, those are all in
-- which it has an offset.
CREATE OR REPLACE FUNCTION core.kafka_note_sources(p_colonia text) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO core.kafka_source
    SELECT DISTINCT t.colonia, t.tipo, t.topic
    FROM core.kafka_type t
    WHERE t.colonia = p_colonia
        AND (t.active
            OR t.tipo NOT IN (
                SELECT a.tipo
                FROM core.kafka_type a
                WHERE a.colonia = p_colonia AND a.active
                UNION
                SELECT s.tipo
                FROM core.kafka_source s
                WHERE s.colonia = p_colonia))
    ORDER BY 2, 3
    ON CONFLICT DO NOTHING
$$;

-- Stores a survey of Kafka partitions.
-- p_survey is an array of rows of core.kafka_partition. A topic whose request failed keeps its earlier rows.
-- The member `unread` of a row maps offsets to their since_us in core.kafka_unread.
CREATE OR REPLACE FUNCTION core.kafka_note_survey(p_survey jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    WITH given AS (
        SELECT *
        FROM jsonb_populate_recordset(NULL::core.kafka_partition, p_survey)
    )
    INSERT INTO core.kafka_partition
    SELECT g.topic, g.part, g.first_offset, g.end_offset, g.expiring_offset, g.code, g.reason, now()
    FROM given g
    ORDER BY g.topic, g.part
    ON CONFLICT ON CONSTRAINT kafka_partition_pkey DO UPDATE
    SET first_offset = excluded.first_offset, end_offset = excluded.end_offset,
        expiring_offset = excluded.expiring_offset, code = excluded.code, reason = excluded.reason,
        asked_at = excluded.asked_at;
    DELETE FROM core.kafka_partition
    WHERE ctid = ANY (ARRAY(
        SELECT k.ctid
        FROM core.kafka_partition k
        WHERE k.asked_at <> now()
            AND k.topic IN (SELECT x.topic FROM core.kafka_partition x WHERE x.asked_at = now() AND x.part = 0)
        FOR UPDATE SKIP LOCKED));
    INSERT INTO core.kafka_unread
    SELECT g.topic, g.part, u.key::bigint, u.value::bigint
    FROM jsonb_to_recordset(p_survey) g (topic text, part bigint, unread jsonb), jsonb_each_text(g.unread) u
    ORDER BY 1, 2, 3
    ON CONFLICT DO NOTHING;
    DELETE FROM core.kafka_unread
    WHERE ctid = ANY (ARRAY(
        SELECT u.ctid
        FROM core.kafka_unread u
        WHERE NOT EXISTS (
            SELECT FROM core.kafka_position p
            JOIN core.kafka_partition k USING (topic, part)
            WHERE (p.topic, p.part, p.next_offset) = (u.topic, u.part, u.record_offset)
                AND k.end_offset > u.record_offset)
        FOR UPDATE SKIP LOCKED));
    -- The survey matters most while the positions are locked, and is complete without them.
    BEGIN
        LOCK core.kafka_position IN ROW EXCLUSIVE MODE NOWAIT;
    EXCEPTION WHEN lock_not_available THEN
        RETURN;
    END;
    -- SKIP LOCKED: a handler's open transaction must not hold up the lag of other partitions.
    UPDATE core.kafka_position p
    SET end_offset = due.end_offset, behind_since = coalesce(p.behind_since, clock_timestamp())
    FROM (
        SELECT x.colonia, x.grupo, x.topic, x.part, k.end_offset
        FROM core.kafka_position x
        JOIN core.kafka_partition k USING (topic, part)
        WHERE k.asked_at = now() AND x.end_offset < k.end_offset
        FOR UPDATE OF x SKIP LOCKED) due
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (due.colonia, due.grupo, due.topic, due.part);
END
$$;

-- Replaces the rows of core.kafka_topic. p_topics says for each topic's name whether it is compacted; null keeps the
-- last answer.
CREATE OR REPLACE FUNCTION core.kafka_note_topics(p_topics jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO core.kafka_topic
    SELECT j.key, coalesce(j.value::boolean, k.compacted, false), clock_timestamp()
    FROM jsonb_each_text(p_topics) j
    LEFT JOIN core.kafka_topic k ON k.topic = j.key
    ORDER BY j.key
    ON CONFLICT (topic) DO UPDATE
    SET compacted = excluded.compacted, asked_at = excluded.asked_at;
    DELETE FROM core.kafka_topic
    WHERE topic IN (SELECT k.topic FROM core.kafka_topic k WHERE NOT p_topics ? k.topic FOR UPDATE SKIP LOCKED);
$$;

-- Deletes up to p_limit old ids of the colony and as many old set-aside records; returns how many rows that was.
CREATE OR REPLACE FUNCTION core.kafka_purge(p_colonia text, p_inbox_s bigint, p_set_aside_s bigint, p_limit bigint)
    RETURNS bigint
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH ids AS (
        DELETE FROM core.kafka_inbox
        WHERE ctid = ANY (ARRAY(
            SELECT i.ctid
            FROM core.kafka_inbox i
            WHERE i.handled_at < now() - p_inbox_s * interval '1 second' AND i.colonia = p_colonia
            ORDER BY i.handled_at
            LIMIT p_limit
            FOR UPDATE SKIP LOCKED))
        RETURNING 1
    ), records AS (
        DELETE FROM core.kafka_set_aside
        WHERE ctid = ANY (ARRAY(
            SELECT a.ctid
            FROM core.kafka_set_aside a
            WHERE a.at < now() - p_set_aside_s * interval '1 second'
            ORDER BY a.at
            LIMIT p_limit
            FOR UPDATE SKIP LOCKED))
        RETURNING 1
    )
    SELECT (SELECT count(*) FROM ids) + (SELECT count(*) FROM records)
$$;

-- Deletes the old ids that core.kafka_purge does not find under the colony's name, up to p_limit rows of each table;
-- returns how many rows that was.
CREATE OR REPLACE FUNCTION core.kafka_purge_groups(p_colonia text, p_inbox_s bigint, p_limit bigint) RETURNS bigint
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH names AS (
        SELECT array_agg(n) AS list
        FROM (SELECT DISTINCT p.grupo FROM core.kafka_position p WHERE p.colonia = p_colonia) g,
            core.kafka_inbox_name(p_colonia, g.grupo) n
        WHERE n <> p_colonia
    ), ids AS (
        DELETE FROM core.kafka_inbox
        WHERE ctid = ANY (ARRAY(
            SELECT i.ctid
            FROM core.kafka_inbox i
            WHERE (SELECT list IS NOT NULL FROM names)
                AND i.handled_at < now() - p_inbox_s * interval '1 second'
                AND i.colonia = ANY ((SELECT list FROM names)::text[])
            ORDER BY i.handled_at
            LIMIT p_limit
            FOR UPDATE SKIP LOCKED))
        RETURNING 1
    ), blocks AS (
        DELETE FROM core.kafka_handled
        WHERE ctid = ANY (ARRAY(
            SELECT h.ctid
            FROM core.kafka_handled h
            WHERE h.colonia = p_colonia AND h.handled_at < now() - p_inbox_s * interval '1 second'
            ORDER BY h.handled_at
            LIMIT p_limit
            FOR UPDATE SKIP LOCKED))
        RETURNING 1
    )
    SELECT (SELECT count(*) FROM ids) + (SELECT count(*) FROM blocks)
$$;

-- Gives a group the positions and types that it lacks in a topic, and returns whether it had no position there. The
-- arrays have one offset for each
-- partition: where a new group starts, and where a new type of an existing group starts. A partition that was added
-- starts at 0.
CREATE OR REPLACE FUNCTION core.kafka_seed_types(p_colonia text, p_grupo text, p_topic text, p_group_mark text,
    p_types text[], p_group_offsets bigint[], p_type_offsets bigint[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    fresh boolean;
BEGIN
    INSERT INTO core.kafka_colony VALUES (p_colonia, p_grupo) ON CONFLICT DO NOTHING;
    PERFORM FROM core.kafka_colony c WHERE c.colonia = p_colonia FOR UPDATE;
    fresh := NOT EXISTS (
        SELECT FROM core.kafka_position p
        WHERE (p.colonia, p.grupo, p.topic) = (p_colonia, p_grupo, p_topic));
    IF fresh THEN
        DELETE FROM core.kafka_type t
        WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, p_topic);
    ELSIF NOT EXISTS (
        SELECT FROM core.kafka_type t
        WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, p_topic)) THEN
        INSERT INTO core.kafka_type
        SELECT p_colonia, p_grupo, p_topic, p.part, t, 0, true
        FROM core.kafka_position p,
            unnest(coalesce((
                SELECT array_agg(e.tipo)
                FROM core.kafka_earlier_type e
                WHERE (e.colonia, e.group_mark) = (p_colonia, p_group_mark)),
                p_types)) t
        WHERE (p.colonia, p.grupo, p.topic) = (p_colonia, p_grupo, p_topic);
    END IF;
    INSERT INTO core.kafka_position (colonia, grupo, topic, part, next_offset, end_offset)
    SELECT p_colonia, p_grupo, p_topic, o.n - 1, o.at * fresh::int, o.at * fresh::int
    FROM unnest(p_group_offsets) WITH ORDINALITY o (at, n)
    WHERE NOT EXISTS (
        SELECT FROM core.kafka_position p
        WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, o.n - 1))
    ON CONFLICT DO NOTHING;
    INSERT INTO core.kafka_type
    SELECT p_colonia, p_grupo, p_topic, o.n - 1, t, o.at, fresh
    FROM unnest(CASE WHEN fresh THEN p_group_offsets ELSE p_type_offsets END) WITH ORDINALITY o (at, n),
        unnest(p_types) t
    WHERE NOT EXISTS (
        SELECT FROM core.kafka_type x
        WHERE (x.colonia, x.grupo, x.topic, x.tipo) = (p_colonia, p_grupo, p_topic, t))
    ON CONFLICT DO NOTHING;
    RETURN fresh;
END
$$;

-- Stores where a new holder starts, with its types and their offsets. p_reset, unless it is -1, replaces the offsets of
-- all other types. Returns false if the token is not the partition's. A reset or a replay also removes the rows of
-- records that must be delivered again.
CREATE OR REPLACE FUNCTION core.kafka_start(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint,
    p_next bigint, p_end bigint, p_attempt bigint, p_reset bigint, p_replay_until bigint, p_lost bigint,
    p_anchors bigint[], p_cluster text, p_problem text, p_types text[], p_offsets bigint[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    before bigint;
    begins_replay boolean;
BEGIN
    SELECT p.next_offset, p.moved_from >= p.next_offset
    INTO before, begins_replay
    FROM core.kafka_position p
    WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token)
    FOR UPDATE;
    IF NOT FOUND THEN RETURN false; END IF;
    IF p_reset >= 0 OR begins_replay THEN
        DELETE FROM core.kafka_window w
        WHERE (w.colonia, w.grupo, w.topic, w.part) = (p_colonia, p_grupo, p_topic, p_part)
            AND (p_reset >= 0 OR w.record_offset < p_replay_until);
    END IF;
    UPDATE core.kafka_type t
    SET next_offset = coalesce(nullif(p_reset, -1), greatest(t.next_offset, before)), active = false
    WHERE (t.colonia, t.grupo, t.topic, t.part) = (p_colonia, p_grupo, p_topic, p_part) AND (t.active OR p_reset >= 0);
    INSERT INTO core.kafka_type
    SELECT p_colonia, p_grupo, p_topic, p_part, t.tipo, t.at, true
    FROM unnest(p_types, p_offsets) t (tipo, at)
    ON CONFLICT ON CONSTRAINT kafka_type_pkey DO UPDATE
    SET next_offset = excluded.next_offset, active = true;
    UPDATE core.kafka_position p
    SET next_offset = p_next, end_offset = greatest(p_end, p_next), attempt = p_attempt,
        behind_since = CASE WHEN p_end > p_next THEN coalesce(p.behind_since, clock_timestamp()) END,
        updated_at = clock_timestamp(),
        moved_at = CASE WHEN p_next <> p.next_offset OR p.moved_at IS NULL THEN clock_timestamp() ELSE p.moved_at END,
        anchor_offset = p_anchors[1], anchor_hash = p_anchors[2], anchor_end = p_anchors[3], last_offset = p_anchors[4],
        last_hash = p_anchors[5], anchor_seen_us = p_anchors[6], last_seen_us = p_anchors[7], cluster_id = p_cluster,
        problem = p_problem, lost_records = p_lost, moved_from = NULL, replay_until = p_replay_until
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part);
    RETURN true;
END
$$;

-- Gives p_grupo what p_from has of a parked type besides its offsets: waiting records, records finished ahead, dead
-- letters and handled ids.
CREATE OR REPLACE FUNCTION core.kafka_take_over(p_colonia text, p_from text, p_tipo text, p_grupo text) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO core.kafka_handover
    VALUES (p_colonia, p_grupo, p_tipo, p_from)
    ON CONFLICT ON CONSTRAINT kafka_handover_pkey DO UPDATE
    SET at = excluded.at;
    WITH moved AS (
        DELETE FROM core.kafka_pending k
        USING core.kafka_position p
        WHERE (k.colonia, k.grupo, k.tipo) = (p_colonia, p_from, p_tipo)
            AND (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, k.topic, k.part)
        RETURNING k.*
    )
    INSERT INTO core.kafka_pending
        (colonia, grupo, topic, part, record_offset, record_us, key_hash, tipo, versao, at, attempt)
    SELECT colonia, p_grupo, topic, part, record_offset, record_us, key_hash, tipo, versao, at, attempt
    FROM moved
    ON CONFLICT DO NOTHING;
    WITH moved AS (
        DELETE FROM core.kafka_window w
        USING core.kafka_position p
        WHERE (w.colonia, w.grupo, w.tipo) = (p_colonia, p_from, p_tipo)
            AND (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, w.topic, w.part)
        RETURNING w.*
    )
    INSERT INTO core.kafka_window
        (colonia, grupo, topic, part, record_offset, event_id, tipo, finished, failed_calls, attempt)
    SELECT colonia, p_grupo, topic, part, record_offset, event_id, tipo, finished, failed_calls, attempt
    FROM moved
    ON CONFLICT DO NOTHING;
    WITH moved AS (
        DELETE FROM core.kafka_failure f
        WHERE (f.colonia, f.grupo) = (p_colonia, p_from)
            AND EXISTS (SELECT FROM core.event_position_of(f.event_id) e WHERE e.tipo = p_tipo)
        RETURNING f.*
    )
    INSERT INTO core.kafka_failure
    SELECT colonia, event_id, p_grupo, running
    FROM moved
    ON CONFLICT DO NOTHING;
$$;
