-- Consumers that are fed from Kafka: their position in each partition, the event ids that they have handled, and the records that they set aside.

-- Consumers resume from here, not from the offset in Kafka: this row commits, and is restored, together with their effects and dead letters.
CREATE TABLE core.kafka_position (
    colonia      VARCHAR(100) NOT NULL,
    grupo        VARCHAR(100) NOT NULL,
    topic        TEXT         NOT NULL,
    part         BIGINT       NOT NULL,
    next_offset  BIGINT       NOT NULL DEFAULT -1,    -- -1: not chosen yet
    end_offset   BIGINT       NOT NULL DEFAULT 0,
    behind_since TIMESTAMPTZ,                         -- about when the next record was written; NULL: there is none
    token        BIGINT       NOT NULL DEFAULT 0,     -- fencing token, raised by each claim; 0: never claimed
    member       TEXT,                                -- the grupo of its holder's lease; NULL: released
    attempt      BIGINT       NOT NULL DEFAULT 0,     -- recorded for the record at next_offset, after a crash
    in_kafka     BOOLEAN      NOT NULL DEFAULT false, -- Kafka has had a committed offset too
    updated_at   TIMESTAMPTZ  NOT NULL DEFAULT clock_timestamp(),
    CONSTRAINT kafka_position_pkey PRIMARY KEY (colonia, grupo, topic, part)
);

CREATE TABLE core.kafka_inbox (
    event_id   UUID         NOT NULL,
    colonia    VARCHAR(100) COLLATE "C" NOT NULL,
    handled_at TIMESTAMPTZ  NOT NULL DEFAULT now(),
    CONSTRAINT kafka_inbox_pkey PRIMARY KEY (event_id, colonia)
);
CREATE INDEX kafka_inbox_handled_idx ON core.kafka_inbox (handled_at);

-- Holds nothing of the record itself, which may be personal data.
CREATE TABLE core.kafka_set_aside (
    colonia       VARCHAR(100) NOT NULL,
    topic         TEXT         NOT NULL,
    part          BIGINT       NOT NULL,
    record_offset BIGINT       NOT NULL,
    code          TEXT         NOT NULL,
    reason        TEXT         NOT NULL,
    at            TIMESTAMPTZ  NOT NULL DEFAULT clock_timestamp(),
    CONSTRAINT kafka_set_aside_pkey PRIMARY KEY (colonia, topic, part, record_offset)
);
CREATE INDEX kafka_set_aside_at_idx ON core.kafka_set_aside (at);

-- Gives a group its first positions in a topic, one offset for each partition. Does nothing if it has any.
CREATE FUNCTION core.kafka_seed(p_colonia text, p_grupo text, p_topic text, p_offsets bigint[]) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO core.kafka_position (colonia, grupo, topic, part, next_offset, end_offset)
    SELECT p_colonia, p_grupo, p_topic, o.n - 1, o.at, o.at FROM unnest(p_offsets) WITH ORDINALITY o (at, n)
    WHERE NOT EXISTS (SELECT FROM core.kafka_position p WHERE p.colonia = p_colonia AND p.grupo = p_grupo AND p.topic = p_topic)
    ON CONFLICT DO NOTHING
$$;

-- Fences the partition's previous holder and returns the row as it was. The new token is the larger of p_token and the old one plus 1.
-- Waits for an open transaction that advanced it.
CREATE FUNCTION core.kafka_claim(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_member text)
    RETURNS core.kafka_position LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    before core.kafka_position;
BEGIN
    INSERT INTO core.kafka_position (colonia, grupo, topic, part) VALUES (p_colonia, p_grupo, p_topic, p_part) ON CONFLICT DO NOTHING;
    SELECT * INTO before FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part) FOR UPDATE;
    UPDATE core.kafka_position p SET token = greatest(p.token + 1, p_token), member = p_member
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part);
    RETURN before;
END
$$;

-- Moves a position and records the handled ids. Returns the new position, or NULL if the token is not the partition's or, with p_strict, an id was
-- handled before; the caller must then roll back. p_next -1 only reads the position and adds 1 to the token.
CREATE FUNCTION core.kafka_advance(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_next bigint, p_end bigint,
    p_record_us bigint, p_attempt bigint, p_in_kafka boolean, p_release boolean, p_ids uuid[], p_strict boolean) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    stored bigint;
    fresh bigint;
BEGIN
    IF p_next < 0 THEN
        UPDATE core.kafka_position p SET token = p.token + 1
        WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token) RETURNING p.next_offset INTO stored;
        RETURN stored;
    END IF;
    UPDATE core.kafka_position p SET next_offset = p_next, end_offset = greatest(p_end, p_next), attempt = p_attempt, in_kafka = p_in_kafka,
        behind_since = CASE WHEN p_end > p_next THEN coalesce(to_timestamp(nullif(p_record_us, 0) / 1e6), p.behind_since, clock_timestamp()) END,
        member = CASE WHEN NOT p_release THEN p.member END, updated_at = clock_timestamp()
    WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token) AND (p.next_offset < p_next OR NOT p_strict);
    IF NOT FOUND THEN RETURN NULL; END IF;
    INSERT INTO core.kafka_inbox (event_id, colonia) SELECT i, p_colonia FROM unnest(p_ids) i ORDER BY i ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS fresh = ROW_COUNT;
    RETURN CASE WHEN fresh = cardinality(p_ids) OR NOT p_strict THEN p_next END;
END
$$;

-- The part of core.delivery_confirm for a delivery from Kafka.
CREATE FUNCTION core.kafka_confirm(p_receipt jsonb) RETURNS boolean
    LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT core.kafka_advance(r.colonia, r.grupo, r.topic, r.part, r.token, r.next_offset, r.end_offset, r.record_us, 0, r.in_kafka, false, r.events, true)
        IS NOT NULL
    FROM jsonb_to_record(p_receipt) r (colonia text, grupo text, topic text, part bigint, token bigint, next_offset bigint, end_offset bigint,
        record_us bigint, in_kafka boolean, events uuid[])
$$;

CREATE FUNCTION core.kafka_set_record_aside(p_colonia text, p_topic text, p_part bigint, p_offset bigint, p_code text, p_reason text) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO core.kafka_set_aside (colonia, topic, part, record_offset, code, reason) VALUES (p_colonia, p_topic, p_part, p_offset, p_code, p_reason)
    ON CONFLICT (colonia, topic, part, record_offset) DO UPDATE SET code = excluded.code, reason = excluded.reason, at = excluded.at
$$;

-- SKIP LOCKED: a handler's open transaction must not hold up the lag of other partitions.
CREATE FUNCTION core.kafka_note_end(p_topic text, p_part bigint, p_end bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE core.kafka_position p SET end_offset = p_end, behind_since = coalesce(p.behind_since, clock_timestamp())
    WHERE (p.colonia, p.grupo, p.topic, p.part) IN (SELECT x.colonia, x.grupo, x.topic, x.part FROM core.kafka_position x
        WHERE x.topic = p_topic AND x.part = p_part AND x.end_offset < p_end FOR UPDATE SKIP LOCKED)
$$;

-- Deletes up to p_limit old ids of the colony and as many old set-aside records; returns how many rows that was.
CREATE FUNCTION core.kafka_purge(p_colonia text, p_inbox_s bigint, p_set_aside_s bigint, p_limit bigint) RETURNS bigint
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH ids AS (DELETE FROM core.kafka_inbox WHERE ctid = ANY (ARRAY(SELECT i.ctid FROM core.kafka_inbox i
            WHERE i.handled_at < now() - p_inbox_s * interval '1 second' AND i.colonia = p_colonia
            ORDER BY i.handled_at LIMIT p_limit FOR UPDATE SKIP LOCKED)) RETURNING 1),
        records AS (DELETE FROM core.kafka_set_aside WHERE ctid = ANY (ARRAY(SELECT a.ctid FROM core.kafka_set_aside a
            WHERE a.at < now() - p_set_aside_s * interval '1 second' ORDER BY a.at LIMIT p_limit FOR UPDATE SKIP LOCKED)) RETURNING 1)
    SELECT (SELECT count(*) FROM ids) + (SELECT count(*) FROM records)
$$;
