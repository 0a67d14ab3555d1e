-- For operators of Kafka consumers: what the brokers last reported, records that are still to be delivered, and moving a position.

CREATE TABLE core.kafka_partition (
    topic           TEXT        NOT NULL,
    part            BIGINT      NOT NULL, -- -1: the last request for this topic failed with code and reason
    first_offset    BIGINT      NOT NULL,
    end_offset      BIGINT      NOT NULL,
    expiring_offset BIGINT      NOT NULL, -- retention will soon delete the records below it
    code            TEXT,
    reason          TEXT,
    asked_at        TIMESTAMPTZ NOT NULL,
    CONSTRAINT kafka_partition_pkey PRIMARY KEY (topic, part)
);

-- Records that a position has passed and that its group must still get. Their content stays in Kafka: it cannot be redacted without its version.
CREATE TABLE core.kafka_pending (
    colonia       VARCHAR(100) NOT NULL,
    grupo         VARCHAR(100) NOT NULL,
    topic         TEXT         NOT NULL,
    part          BIGINT       NOT NULL,
    record_offset BIGINT       NOT NULL,
    record_us     BIGINT       NOT NULL, -- its timestamp, since a recreated topic has another record there; negated: only a time at which it existed
    key_hash      BIGINT,                -- 32 bits; NULL, as is tipo: a set-aside record that an operator asked for
    tipo          TEXT,
    versao        TEXT,                  -- the version that was not registered; NULL: it waits only for an earlier record of its key
    at            TIMESTAMPTZ  NOT NULL DEFAULT clock_timestamp(),
    attempt       BIGINT       NOT NULL DEFAULT 0, -- stored before a call that may end the process
    CONSTRAINT kafka_pending_pkey PRIMARY KEY (colonia, grupo, topic, part, record_offset, record_us)
);
CREATE INDEX kafka_pending_key_idx ON core.kafka_pending (key_hash, colonia, grupo, topic, part, record_offset);

-- A colony has one dead letter for an event. These are the groups that must still run it; without a row, any group may.
CREATE TABLE core.kafka_failure (
    colonia  VARCHAR(100) NOT NULL,
    event_id UUID         NOT NULL,
    grupo    VARCHAR(100) NOT NULL,
    running  BOOLEAN      NOT NULL DEFAULT false,
    CONSTRAINT kafka_failure_pkey PRIMARY KEY (colonia, event_id, grupo)
);
CREATE INDEX kafka_failure_running_idx ON core.kafka_failure (colonia) WHERE running;

-- p_survey is an array of rows of core.kafka_partition. A topic whose request failed keeps its earlier rows.
CREATE FUNCTION core.kafka_note_survey(p_survey jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    WITH given AS (SELECT * FROM jsonb_populate_recordset(NULL::core.kafka_partition, p_survey))
    INSERT INTO core.kafka_partition SELECT g.topic, g.part, g.first_offset, g.end_offset, g.expiring_offset, g.code, g.reason, now() FROM given g
    ORDER BY g.topic, g.part ON CONFLICT ON CONSTRAINT kafka_partition_pkey DO UPDATE SET first_offset = excluded.first_offset, end_offset = excluded.end_offset,
        expiring_offset = excluded.expiring_offset, code = excluded.code, reason = excluded.reason, asked_at = excluded.asked_at;
    DELETE FROM core.kafka_partition WHERE ctid = ANY (ARRAY(SELECT k.ctid FROM core.kafka_partition k WHERE k.asked_at <> now()
        AND k.topic IN (SELECT x.topic FROM core.kafka_partition x WHERE x.asked_at = now() AND x.part = 0) FOR UPDATE SKIP LOCKED));
    -- SKIP LOCKED: a handler's open transaction must not hold up the lag of other partitions.
    UPDATE core.kafka_position p SET end_offset = due.end_offset, behind_since = coalesce(p.behind_since, clock_timestamp())
    FROM (SELECT x.colonia, x.grupo, x.topic, x.part, k.end_offset FROM core.kafka_position x JOIN core.kafka_partition k USING (topic, part)
        WHERE k.asked_at = now() AND x.end_offset < k.end_offset FOR UPDATE OF x SKIP LOCKED) due
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (due.colonia, due.grupo, due.topic, due.part);
END
$$;

-- Returns the previous offset, which it adds to the audit row. Waits for a handler's open transaction; the new token refuses the holder's next write.
CREATE FUNCTION core.kafka_move(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_next bigint, p_end bigint, p_entity text, p_entity_id text,
    p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    before bigint;
BEGIN
    INSERT INTO core.kafka_position (colonia, grupo, topic, part, next_offset) VALUES (p_colonia, p_grupo, p_topic, p_part, 0) ON CONFLICT DO NOTHING;
    SELECT greatest(p.next_offset, 0) INTO before FROM core.kafka_position p
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part) FOR UPDATE;
    UPDATE core.kafka_position p SET moved_from = coalesce(p.moved_from, before), next_offset = p_next, end_offset = p_end, token = p.token + 1, attempt = 0,
        problem = NULL, lost_records = 0, behind_since = CASE WHEN p_end > p_next THEN clock_timestamp() END, updated_at = clock_timestamp()
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part);
    -- In a partition that was never read, the group's types would otherwise begin at 0.
    INSERT INTO core.kafka_type (colonia, grupo, topic, part, tipo, next_offset, active)
    SELECT p_colonia, p_grupo, p_topic, p_part, t.tipo, p_next, bool_or(t.active) FROM core.kafka_type t
    WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, p_topic) GROUP BY t.tipo ON CONFLICT DO NOTHING;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata || jsonb_build_object('previous_sequence', before::text));
    RETURN before;
END
$$;

-- p_records is an array of objects. Each removes the pending row with its record_offset and `was` as record_us, if it has `was`; adds a pending row, if it
-- has a key_hash; sets a row's attempt, if it has one; and removes the set-aside row, if `settled` is true.
-- A row that reports a loss stays: it is about another record at that offset.
CREATE FUNCTION core.kafka_note_pending(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_records jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    DELETE FROM core.kafka_pending k USING jsonb_to_recordset(p_records) r (record_offset bigint, was bigint)
    WHERE (k.colonia, k.grupo, k.topic, k.part, k.record_offset, k.record_us) = (p_colonia, p_grupo, p_topic, p_part, r.record_offset, r.was);
    INSERT INTO core.kafka_pending (colonia, grupo, topic, part, record_offset, record_us, key_hash, tipo, versao)
    SELECT p_colonia, p_grupo, p_topic, p_part, r.* FROM jsonb_to_recordset(p_records) r (record_offset bigint, record_us bigint, key_hash bigint, tipo text, versao text)
    WHERE r.key_hash IS NOT NULL ON CONFLICT DO NOTHING;
    UPDATE core.kafka_pending k SET attempt = r.attempt FROM jsonb_to_recordset(p_records) r (record_offset bigint, attempt bigint)
    WHERE r.attempt IS NOT NULL AND (k.colonia, k.grupo, k.topic, k.part, k.record_offset) = (p_colonia, p_grupo, p_topic, p_part, r.record_offset);
    DELETE FROM core.kafka_set_aside a USING jsonb_to_recordset(p_records) r (record_offset bigint, settled boolean)
    WHERE r.settled AND a.code <> 'KAFKA_RECORD_GONE' AND (a.colonia, a.topic, a.part, a.record_offset) = (p_colonia, p_topic, p_part, r.record_offset);
$$;

-- Asks for the chosen set-aside records again, or discards them and the chosen pending ones. A NULL or -1 chooses any. Returns how many records that was,
-- and for a retry how many more the brokers no longer have. A record that only waits for an earlier one is discarded only by its offset.
CREATE FUNCTION core.kafka_settle_set_aside(p_colonia text, p_code text, p_topic text, p_part bigint, p_offset bigint, p_discard boolean, p_entity text,
    p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb, OUT records bigint, OUT gone bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF p_discard THEN
        WITH aside AS (DELETE FROM core.kafka_set_aside a WHERE a.colonia = coalesce(p_colonia, a.colonia) AND a.code = coalesce(p_code, a.code)
                AND a.topic = coalesce(p_topic, a.topic) AND p_part IN (-1, a.part) AND p_offset IN (-1, a.record_offset) RETURNING 1),
            pending AS (DELETE FROM core.kafka_pending k WHERE k.colonia = coalesce(p_colonia, k.colonia) AND k.topic = coalesce(p_topic, k.topic)
                AND p_part IN (-1, k.part) AND p_offset IN (-1, k.record_offset) AND k.key_hash IS NOT NULL
                AND CASE WHEN p_code IS NULL THEN p_offset >= 0 WHEN k.versao IS NULL THEN p_code = 'KAFKA_KEY_WAITING' AND p_offset >= 0
                    ELSE p_code = 'KAFKA_VERSION_WAITING' AND (p_offset >= 0 OR NOT EXISTS (SELECT FROM core.event_type_version v
                        WHERE v.tipo = k.tipo AND v.versao = k.versao AND v.schema IS NOT NULL)) END RETURNING 1)
        SELECT (SELECT count(*) FROM aside) + (SELECT count(*) FROM pending), 0 INTO records, gone;
    ELSE
        WITH chosen AS (SELECT a.*, a.code = 'KAFKA_RECORD_GONE' OR a.record_offset < coalesce(s.first_offset, 0) AS is_gone
                FROM core.kafka_set_aside a LEFT JOIN core.kafka_partition s ON (s.topic, s.part) = (a.topic, a.part)
                WHERE a.colonia = coalesce(p_colonia, a.colonia) AND a.code = coalesce(p_code, a.code) AND a.topic = coalesce(p_topic, a.topic)
                    AND p_part IN (-1, a.part) AND p_offset IN (-1, a.record_offset)),
            due AS (SELECT c.colonia, p.grupo, c.topic, c.part, c.record_offset, -(extract(epoch FROM c.at) * 1e6)::bigint AS record_us
                FROM chosen c JOIN core.kafka_position p USING (colonia, topic, part) WHERE NOT c.is_gone),
            added AS (INSERT INTO core.kafka_pending (colonia, grupo, topic, part, record_offset, record_us) SELECT * FROM due ON CONFLICT DO NOTHING)
        SELECT (SELECT count(DISTINCT (d.colonia, d.topic, d.part, d.record_offset)) FROM due d), (SELECT count(*) FROM chosen c WHERE c.is_gone)
        INTO records, gone;
    END IF;
    IF records = 0 THEN RETURN; END IF;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata || jsonb_build_object('records', records));
END
$$;

-- Reports all pending records of a partition as lost, because its offsets now count other records.
CREATE FUNCTION core.kafka_lose_pending(p_colonia text, p_grupo text, p_topic text, p_part bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH lost AS (DELETE FROM core.kafka_pending k WHERE (k.colonia, k.grupo, k.topic, k.part) = (p_colonia, p_grupo, p_topic, p_part) RETURNING k.record_offset)
    INSERT INTO core.kafka_set_aside (colonia, topic, part, record_offset, code, reason)
    SELECT DISTINCT p_colonia, p_topic, p_part, l.record_offset, 'KAFKA_RECORD_GONE', 'the topic was recreated or truncated while the record waited' FROM lost l
    ON CONFLICT (colonia, topic, part, record_offset) DO UPDATE SET code = excluded.code, reason = excluded.reason, at = excluded.at
$$;

-- Removes a position with its types and pending records.
CREATE FUNCTION core.kafka_forget(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_entity text, p_entity_id text, p_change text, p_action text,
    p_user text, p_metadata jsonb) RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH removed AS (DELETE FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part) RETURNING p.next_offset)
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    SELECT p_entity, p_entity_id, p_change, p_action, p_user, p_metadata || jsonb_build_object('previous_sequence', r.next_offset::text) FROM removed r;
    DELETE FROM core.kafka_type t WHERE (t.colonia, t.grupo, t.topic, t.part) = (p_colonia, p_grupo, p_topic, p_part);
    DELETE FROM core.kafka_pending k WHERE (k.colonia, k.grupo, k.topic, k.part) = (p_colonia, p_grupo, p_topic, p_part);
    DELETE FROM core.kafka_failure f WHERE (f.colonia, f.grupo) = (p_colonia, p_grupo)
        AND NOT EXISTS (SELECT FROM core.kafka_position p WHERE (p.colonia, p.grupo) = (p_colonia, p_grupo));
$$;

-- p_step is 'failed' before a group stores a dead letter, 'running' after it has taken one, and 'finish' after any run or crash: then a dead letter that
-- the running group resolved is pending again, if another group has failed too.
CREATE FUNCTION core.kafka_note_failure(p_colonia text, p_grupo text, p_event_id text, p_step text) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO core.kafka_failure (colonia, event_id, grupo) SELECT p_colonia, p_event_id::uuid, p_grupo WHERE p_step = 'failed'
    ON CONFLICT (colonia, event_id, grupo) DO UPDATE SET running = false;
    UPDATE core.kafka_failure f SET running = (f.grupo = p_grupo) WHERE p_step = 'running' AND (f.colonia, f.event_id) = (p_colonia, p_event_id::uuid);
    WITH done AS (DELETE FROM core.kafka_failure f USING core.dead_letter_queue d
        WHERE p_step = 'finish' AND f.colonia = p_colonia AND f.running AND (d.event_id, d.colonia, d.status) = (f.event_id, f.colonia, 'resolved') RETURNING f.event_id)
    UPDATE core.dead_letter_queue d SET status = 'pendente', resolvido_em = NULL FROM done WHERE (d.event_id, d.colonia) = (done.event_id, p_colonia)
        AND EXISTS (SELECT FROM core.kafka_failure f WHERE (f.colonia, f.event_id) = (p_colonia, done.event_id) AND NOT f.running);
    UPDATE core.kafka_failure f SET running = false WHERE p_step = 'finish' AND (f.colonia, f.grupo, f.event_id) = (p_colonia, p_grupo, p_event_id::uuid)
        AND EXISTS (SELECT FROM core.dead_letter_queue d WHERE (d.event_id, d.colonia) = (f.event_id, f.colonia) AND d.status IN ('pendente', 'failed_permanent'));
$$;
