-- What a Kafka position counts in: its cluster, its records and its types. Handled ids belong to one group of a colony.

-- An anchor is a record that the position has passed: its offset (-1: none) and a hash of it (0: no record is at that offset).
ALTER TABLE core.kafka_position
    ADD COLUMN cluster_id    TEXT,
    ADD COLUMN anchor_offset BIGINT NOT NULL DEFAULT -1, -- the newest record that the broker was seen to still have
    ADD COLUMN anchor_hash   BIGINT NOT NULL DEFAULT 0,
    ADD COLUMN anchor_end    BIGINT NOT NULL DEFAULT 0,  -- the partition's end at that check
    ADD COLUMN last_offset   BIGINT NOT NULL DEFAULT -1, -- the newest record that was passed
    ADD COLUMN last_hash     BIGINT NOT NULL DEFAULT 0,
    ADD COLUMN problem       TEXT,                       -- the error code with which the consumer stopped this partition
    ADD COLUMN lost_records  BIGINT NOT NULL DEFAULT 0,  -- 0: none, or unknown
    ADD COLUMN moved_from    BIGINT,                     -- next_offset before an operator's move that no member has seen yet
    ADD COLUMN replay_until  BIGINT NOT NULL DEFAULT 0,  -- after a move back, records below it are delivered even if they were before
    ADD COLUMN types_mark    TEXT;                       -- the hash of its last holder's types, from the name of that holder's lease

-- Records of the type below next_offset are not due. An active type also advances with the position; any other waits here.
CREATE TABLE core.kafka_type (
    colonia     VARCHAR(100) NOT NULL,
    grupo       VARCHAR(100) NOT NULL,
    topic       TEXT         NOT NULL,
    part        BIGINT       NOT NULL,
    tipo        TEXT         NOT NULL,
    next_offset BIGINT       NOT NULL,
    active      BOOLEAN      NOT NULL,
    CONSTRAINT kafka_type_pkey PRIMARY KEY (colonia, grupo, topic, part, tipo)
);

-- The types of the groups that ran before core.kafka_type existed. A member's lease is named "live kafka:GROUP_MARK:TYPES_MARK HOLDER".
CREATE TABLE core.kafka_earlier_type (
    colonia    VARCHAR(100) NOT NULL,
    group_mark TEXT         NOT NULL,
    tipo       TEXT         NOT NULL,
    CONSTRAINT kafka_earlier_type_pkey PRIMARY KEY (colonia, group_mark, tipo)
);
INSERT INTO core.kafka_earlier_type SELECT DISTINCT l.colonia, substr(l.grupo, 12, 8), t FROM core.consumer_lease l, unnest(l.types) t WHERE l.grupo LIKE 'live kafka:%';

-- The one group whose ids core.kafka_inbox keeps under the colony's own name. NULL: several groups have written there, so none trusts those rows.
CREATE TABLE core.kafka_colony (
    colonia     VARCHAR(100) NOT NULL,
    inbox_grupo VARCHAR(100),
    CONSTRAINT kafka_colony_pkey PRIMARY KEY (colonia)
);
INSERT INTO core.kafka_colony SELECT p.colonia, CASE WHEN count(DISTINCT p.grupo) = 1 THEN min(p.grupo) END FROM core.kafka_position p GROUP BY p.colonia;

-- The ids of forwarded events that were handled in one batch, one row for each 1,024 numbers of the publisher's sequence. A repeat has the same number,
-- so only the rows around that number are read to recognise it.
CREATE TABLE core.kafka_handled (
    colonia        VARCHAR(100) COLLATE "C" NOT NULL,
    grupo          VARCHAR(100) COLLATE "C" NOT NULL,
    first_sequence BIGINT       NOT NULL,
    last_sequence  BIGINT       NOT NULL,
    handled_at     TIMESTAMPTZ  NOT NULL DEFAULT now(),
    id             BIGINT       GENERATED ALWAYS AS IDENTITY,
    event_ids      UUID[]       NOT NULL,
    CONSTRAINT kafka_handled_pkey PRIMARY KEY (colonia, grupo, last_sequence, first_sequence, id)
);
ALTER TABLE core.kafka_handled ALTER COLUMN event_ids SET STORAGE EXTERNAL; -- ids do not compress
CREATE INDEX kafka_handled_at_idx ON core.kafka_handled (colonia, handled_at);

-- The value of core.kafka_inbox.colonia for a group's ids.
CREATE FUNCTION core.kafka_inbox_name(p_colonia text, p_grupo text) RETURNS text
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN CASE WHEN EXISTS (SELECT FROM core.kafka_colony c WHERE c.colonia = p_colonia AND c.inbox_grupo = p_grupo) THEN p_colonia
        ELSE encode(sha256(convert_to(length(p_colonia) || ' ' || p_colonia || p_grupo, 'UTF8')), 'base64') END;
END
$$;

-- Gives a group the positions and types that it lacks in a topic, and returns whether it had no position there. The arrays have one offset for each
-- partition: where a new group starts, and where a new type of an existing group starts. A partition that was added starts at 0.
CREATE FUNCTION core.kafka_seed_types(p_colonia text, p_grupo text, p_topic text, p_group_mark text, p_types text[], p_group_offsets bigint[],
    p_type_offsets bigint[]) RETURNS boolean LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    fresh boolean;
BEGIN
    INSERT INTO core.kafka_colony VALUES (p_colonia, p_grupo) ON CONFLICT DO NOTHING;
    PERFORM FROM core.kafka_colony c WHERE c.colonia = p_colonia FOR UPDATE;
    fresh := NOT EXISTS (SELECT FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic) = (p_colonia, p_grupo, p_topic));
    IF fresh THEN
        DELETE FROM core.kafka_type t WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, p_topic);
    ELSIF NOT EXISTS (SELECT FROM core.kafka_type t WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, p_topic)) THEN
        INSERT INTO core.kafka_type SELECT p_colonia, p_grupo, p_topic, p.part, t, 0, true
        FROM core.kafka_position p, unnest(coalesce(
            (SELECT array_agg(e.tipo) FROM core.kafka_earlier_type e WHERE (e.colonia, e.group_mark) = (p_colonia, p_group_mark)), p_types)) t
        WHERE (p.colonia, p.grupo, p.topic) = (p_colonia, p_grupo, p_topic);
    END IF;
    INSERT INTO core.kafka_position (colonia, grupo, topic, part, next_offset, end_offset)
    SELECT p_colonia, p_grupo, p_topic, o.n - 1, o.at * fresh::int, o.at * fresh::int FROM unnest(p_group_offsets) WITH ORDINALITY o (at, n)
    WHERE NOT EXISTS (SELECT FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, o.n - 1))
    ON CONFLICT DO NOTHING;
    INSERT INTO core.kafka_type SELECT p_colonia, p_grupo, p_topic, o.n - 1, t, o.at, fresh
    FROM unnest(CASE WHEN fresh THEN p_group_offsets ELSE p_type_offsets END) WITH ORDINALITY o (at, n), unnest(p_types) t
    WHERE NOT EXISTS (SELECT FROM core.kafka_type x WHERE (x.colonia, x.grupo, x.topic, x.tipo) = (p_colonia, p_grupo, p_topic, t)) ON CONFLICT DO NOTHING;
    RETURN fresh;
END
$$;

-- Fences the partition's previous holder and returns the row as it was. The new token is the larger of p_token and the old one plus 1.
-- Waits for an open transaction that advanced it. A holder with other types leaves all types where they are, until core.kafka_start activates its own.
CREATE OR REPLACE FUNCTION core.kafka_claim(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_member text)
    RETURNS core.kafka_position LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    before core.kafka_position;
BEGIN
    INSERT INTO core.kafka_position (colonia, grupo, topic, part) VALUES (p_colonia, p_grupo, p_topic, p_part) ON CONFLICT DO NOTHING;
    SELECT * INTO before FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part) FOR UPDATE;
    UPDATE core.kafka_position p SET token = greatest(p.token + 1, p_token), member = p_member, types_mark = substr(p_member, 21, 8)
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part);
    IF before.types_mark <> substr(p_member, 21, 8) THEN
        UPDATE core.kafka_type t SET next_offset = greatest(t.next_offset, before.next_offset), active = false
        WHERE (t.colonia, t.grupo, t.topic, t.part) = (p_colonia, p_grupo, p_topic, p_part) AND t.active;
    END IF;
    RETURN before;
END
$$;

-- Stores where a new holder starts, with its types and their offsets. p_reset, unless it is -1, replaces the offsets of all other types.
-- Returns false if the token is not the partition's.
CREATE FUNCTION core.kafka_start(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_next bigint, p_end bigint, p_attempt bigint,
    p_reset bigint, p_replay_until bigint, p_lost bigint, p_anchors bigint[], p_cluster text, p_problem text, p_types text[], p_offsets bigint[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    before bigint;
BEGIN
    SELECT p.next_offset INTO before FROM core.kafka_position p
    WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token) FOR UPDATE;
    IF NOT FOUND THEN RETURN false; END IF;
    UPDATE core.kafka_type t SET next_offset = coalesce(nullif(p_reset, -1), greatest(t.next_offset, before)), active = false
    WHERE (t.colonia, t.grupo, t.topic, t.part) = (p_colonia, p_grupo, p_topic, p_part) AND (t.active OR p_reset >= 0);
    INSERT INTO core.kafka_type SELECT p_colonia, p_grupo, p_topic, p_part, t.tipo, t.at, true FROM unnest(p_types, p_offsets) t (tipo, at)
    ON CONFLICT ON CONSTRAINT kafka_type_pkey DO UPDATE SET next_offset = excluded.next_offset, active = true;
    UPDATE core.kafka_position p SET next_offset = p_next, end_offset = greatest(p_end, p_next), attempt = p_attempt,
        behind_since = CASE WHEN p_end > p_next THEN coalesce(p.behind_since, clock_timestamp()) END, updated_at = clock_timestamp(),
        anchor_offset = p_anchors[1], anchor_hash = p_anchors[2], anchor_end = p_anchors[3], last_offset = p_anchors[4], last_hash = p_anchors[5],
        cluster_id = p_cluster, problem = p_problem, lost_records = p_lost, moved_from = NULL, replay_until = p_replay_until
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part);
    RETURN true;
END
$$;

-- Moves a position and records the handled ids; one with a positive number in p_sequences goes to core.kafka_handled. Returns false, and the caller must
-- roll back, if the token is not the partition's or the database has lost the move to p_from. With p_strict also if these events were handled before.
CREATE FUNCTION core.kafka_step(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_from bigint, p_next bigint, p_end bigint,
    p_record_us bigint, p_attempt bigint, p_in_kafka boolean, p_release boolean, p_anchors bigint[], p_ids uuid[], p_sequences bigint[], p_strict boolean)
    RETURNS boolean LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    inbox text;
    fresh bigint;
BEGIN
    UPDATE core.kafka_position p SET next_offset = p_next, end_offset = greatest(p_end, p_next), attempt = p_attempt, in_kafka = p_in_kafka,
        behind_since = CASE WHEN p_end > p_next THEN coalesce(to_timestamp(nullif(p_record_us, 0) / 1e6), p.behind_since, clock_timestamp()) END,
        member = CASE WHEN NOT p_release THEN p.member END, updated_at = clock_timestamp(),
        anchor_offset = p_anchors[1], anchor_hash = p_anchors[2], anchor_end = p_anchors[3], last_offset = p_anchors[4], last_hash = p_anchors[5]
    WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token) AND p.next_offset >= p_from
        AND (NOT p_strict OR p.next_offset < p_next OR (p.next_offset = p_next AND cardinality(p_ids) > 0 AND 0 >= ALL (p_sequences)));
    IF NOT FOUND THEN RETURN false; END IF;
    IF 0 < ANY (p_sequences) THEN
        INSERT INTO core.kafka_handled (colonia, grupo, first_sequence, last_sequence, event_ids)
        SELECT p_colonia, p_grupo, min(i.n), max(i.n), array_agg(i.id) FROM (SELECT unnest(p_ids), unnest(p_sequences)) i (id, n)
        WHERE i.n > 0 AND i.id IS NOT NULL GROUP BY i.n / 1024;
        IF 0 < ALL (p_sequences) THEN RETURN true; END IF;
        p_ids := ARRAY(SELECT i.id FROM unnest(p_ids, p_sequences) i (id, n) WHERE i.n <= 0);
    END IF;
    IF cardinality(p_ids) = 0 THEN RETURN true; END IF;
    inbox := core.kafka_inbox_name(p_colonia, p_grupo);
    IF cardinality(p_ids) >= 32 THEN -- ON CONFLICT descends the index twice for each id, and repeats are rare; fewer are not worth a subtransaction
        BEGIN
            INSERT INTO core.kafka_inbox (event_id, colonia) SELECT i, inbox FROM unnest(p_ids) i ORDER BY i;
            RETURN true;
        EXCEPTION WHEN unique_violation THEN
            IF p_strict THEN RETURN false; END IF;
        END;
    END IF;
    INSERT INTO core.kafka_inbox (event_id, colonia) SELECT i, inbox FROM unnest(p_ids) i ORDER BY i ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS fresh = ROW_COUNT;
    RETURN fresh = cardinality(p_ids) OR NOT p_strict;
END
$$;

-- Which of these events a group has handled. A row has either a position in p_ids, from 1, or a block of handled ids that may contain some of them:
-- the caller compares those at a fraction of the cost. p_sequences is as for core.kafka_step.
-- A dead letter does not name its group, so it counts only in a colony that has one.
CREATE FUNCTION core.kafka_seen(p_colonia text, p_grupo text, p_ids uuid[], p_sequences bigint[]) RETURNS TABLE (ordinal bigint, block uuid[])
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET jit = off AS $$
DECLARE
    inbox text;
BEGIN
    IF 0 < ANY (p_sequences) THEN
        RETURN QUERY SELECT NULL::bigint, h.event_ids
        FROM (SELECT min(n) AS low, max(n) AS high FROM (SELECT unnest(p_sequences)) s (n) WHERE n > 0 GROUP BY n / 1024) r,
            LATERAL (SELECT h.event_ids FROM core.kafka_handled h WHERE h.colonia = p_colonia COLLATE "C" AND h.grupo = p_grupo COLLATE "C"
                AND h.last_sequence BETWEEN r.low AND r.high | 1023 AND h.first_sequence <= r.high OFFSET 0) h;
    END IF;
    IF (SELECT max(k.handled_at) FROM core.kafka_inbox k) IS NOT NULL THEN
        inbox := core.kafka_inbox_name(p_colonia, p_grupo);
        RETURN QUERY SELECT i.n, NULL::uuid[] FROM unnest(p_ids) WITH ORDINALITY i (id, n)
        WHERE (SELECT true FROM core.kafka_inbox k WHERE k.event_id = i.id AND k.colonia = inbox);
    END IF;
    IF EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.colonia = p_colonia)
        AND NOT EXISTS (SELECT FROM core.kafka_position p WHERE p.colonia = p_colonia AND p.grupo <> p_grupo) THEN
        RETURN QUERY SELECT i.n, NULL::uuid[] FROM unnest(p_ids) WITH ORDINALITY i (id, n)
        WHERE (SELECT true FROM core.dead_letter_queue d WHERE d.event_id = i.id AND d.colonia = p_colonia);
    END IF;
END
$$;

-- The part of core.delivery_confirm for a delivery from Kafka. A receipt of release 0.2.0 has no anchors.
CREATE OR REPLACE FUNCTION core.kafka_confirm(p_receipt jsonb) RETURNS boolean
    LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN r.anchors IS NULL
        THEN core.kafka_advance(r.colonia, r.grupo, r.topic, r.part, r.token, r.next_offset, r.end_offset, r.record_us, 0, r.in_kafka, false, r.events, true) IS NOT NULL
        ELSE core.kafka_step(r.colonia, r.grupo, r.topic, r.part, r.token, r.from_offset, r.next_offset, r.end_offset, r.record_us, 0, r.in_kafka, false, r.anchors,
            r.events, r.sequences, true) END
    FROM jsonb_to_record(p_receipt) r (colonia text, grupo text, topic text, part bigint, token bigint, from_offset bigint, next_offset bigint, end_offset bigint,
        record_us bigint, in_kafka boolean, anchors bigint[], events uuid[], sequences bigint[])
$$;

-- Notes a problem of a whole group. The next holder of each partition removes it.
CREATE FUNCTION core.kafka_note_problem(p_colonia text, p_grupo text, p_problem text) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE core.kafka_position p SET problem = p_problem WHERE (p.colonia, p.grupo) = (p_colonia, p_grupo) AND p.problem IS NULL
$$;

-- Deletes the old ids that core.kafka_purge does not find under the colony's name, up to p_limit rows of each table; returns how many rows that was.
CREATE FUNCTION core.kafka_purge_groups(p_colonia text, p_inbox_s bigint, p_limit bigint) RETURNS bigint
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH names AS (SELECT array_agg(n) AS list FROM (SELECT DISTINCT p.grupo FROM core.kafka_position p WHERE p.colonia = p_colonia) g,
            core.kafka_inbox_name(p_colonia, g.grupo) n WHERE n <> p_colonia),
        ids AS (DELETE FROM core.kafka_inbox WHERE ctid = ANY (ARRAY(SELECT i.ctid FROM core.kafka_inbox i
            WHERE (SELECT list IS NOT NULL FROM names) AND i.handled_at < now() - p_inbox_s * interval '1 second' AND i.colonia = ANY ((SELECT list FROM names)::text[])
            ORDER BY i.handled_at LIMIT p_limit FOR UPDATE SKIP LOCKED)) RETURNING 1),
        blocks AS (DELETE FROM core.kafka_handled WHERE ctid = ANY (ARRAY(SELECT h.ctid FROM core.kafka_handled h
            WHERE h.colonia = p_colonia AND h.handled_at < now() - p_inbox_s * interval '1 second' ORDER BY h.handled_at LIMIT p_limit FOR UPDATE SKIP LOCKED)) RETURNING 1)
    SELECT (SELECT count(*) FROM ids) + (SELECT count(*) FROM blocks)
$$;
