-- A restored producer reuses aggregate sequences under new message ids. The ordered inbox must tell such a message, which is a conflict, from one that it
-- accepted and later purged, which is a duplicate. So it records how far each aggregate was purged.

-- NULL: accepted without order, or before this migration.
ALTER TABLE {{p}}inbox_message ADD COLUMN aggregate_type text COLLATE "C", ADD COLUMN aggregate_key text COLLATE "C", ADD COLUMN aggregate_sequence bigint;

-- Separate from inbox_order, so that a purge never locks or updates a row that a consumer's transaction writes.
CREATE TABLE {{p}}inbox_purged (
    tenant_id          text   NOT NULL COLLATE "C",
    consumer           text   NOT NULL COLLATE "C",
    aggregate_type     text   NOT NULL COLLATE "C",
    aggregate_key      text   NOT NULL COLLATE "C",
    purged_sequence    bigint NOT NULL DEFAULT 0, -- the highest sequence that was purged
    untracked_sequence bigint NOT NULL DEFAULT 0, -- messages up to here were accepted before this migration, so their rows name no aggregate
    CONSTRAINT inbox_purged_pkey PRIMARY KEY (tenant_id, consumer, aggregate_type, aggregate_key)
);
INSERT INTO {{p}}inbox_purged (tenant_id, consumer, aggregate_type, aggregate_key, untracked_sequence)
SELECT o.tenant_id, o.consumer, o.aggregate_type, o.aggregate_key, o.last_sequence FROM {{p}}inbox_order o;

-- One row, from the first purge on.
CREATE TABLE {{p}}inbox_last_purge (
    id        smallint    NOT NULL,
    at        timestamptz NOT NULL,
    untracked boolean     NOT NULL, -- a row without an aggregate was purged: any sequence up to untracked_sequence may be gone
    CONSTRAINT inbox_last_purge_pkey PRIMARY KEY (id),
    CONSTRAINT inbox_last_purge_one CHECK (id = 1)
);
INSERT INTO {{p}}inbox_last_purge (id, at, untracked)
SELECT 1, max(u.at), true FROM {{p}}outbox_upkeep u WHERE u.action = 'trilha.inbox-message.purged' HAVING count(*) > 0;

-- Locks inbox_last_purge first, so concurrent purges cannot deadlock on inbox_purged.
CREATE FUNCTION {{p}}inbox_mark_purged() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO {{p}}inbox_last_purge AS l (id, at, untracked)
    SELECT 1, clock_timestamp(), bool_or(g.aggregate_sequence IS NULL) FROM gone g HAVING count(*) > 0
    ON CONFLICT (id) DO UPDATE SET at = greatest(l.at, excluded.at), untracked = l.untracked OR excluded.untracked;
    INSERT INTO {{p}}inbox_purged AS p (tenant_id, consumer, aggregate_type, aggregate_key, purged_sequence)
    SELECT g.tenant_id, g.consumer, g.aggregate_type, g.aggregate_key, max(g.aggregate_sequence) FROM gone g
    WHERE g.aggregate_sequence IS NOT NULL GROUP BY 1, 2, 3, 4
    ON CONFLICT (tenant_id, consumer, aggregate_type, aggregate_key) DO UPDATE SET purged_sequence = greatest(p.purged_sequence, excluded.purged_sequence);
    RETURN NULL;
END
$$;
CREATE TRIGGER inbox_message_purged AFTER DELETE ON {{p}}inbox_message REFERENCING OLD TABLE AS gone
    FOR EACH STATEMENT EXECUTE FUNCTION {{p}}inbox_mark_purged();

-- Whether a message that is not in the inbox can have been purged from it. A version 7 id made after the last purge cannot; an id dated more than five
-- minutes ahead proves nothing. Called inside functions that have set their search path. Index: inbox_purged_pkey.
CREATE FUNCTION {{p}}inbox_was_purged(p_tenant text, p_consumer text, p_message uuid, p_type text, p_key text, p_sequence bigint) RETURNS boolean
    LANGUAGE plpgsql AS $$
DECLARE
    made_ms bigint := CASE WHEN substr(p_message::text, 15, 1) = '7' THEN ('x' || translate(left(p_message::text, 13), '-', ''))::bit(48)::bigint END;
BEGIN
    RETURN EXISTS (SELECT FROM {{p}}inbox_purged p, {{p}}inbox_last_purge l
        WHERE p.tenant_id = p_tenant COLLATE "C" AND p.consumer = p_consumer COLLATE "C" AND p.aggregate_type = p_type COLLATE "C"
            AND p.aggregate_key = p_key COLLATE "C" AND (p_sequence <= p.purged_sequence OR (l.untracked AND p_sequence <= p.untracked_sequence))
            AND (made_ms > extract(epoch FROM l.at) * 1000 + 1 AND made_ms <= extract(epoch FROM clock_timestamp()) * 1000 + 300000) IS NOT TRUE);
END
$$;

-- As inbox_accept, for a consumer that needs the order of each aggregate. 'held': the message previous_sequence has not been accepted yet; nothing was
-- stored, and the message has to come again. An unknown id at or below the aggregate's last sequence is a 'duplicate' without a result if it was purged, and
-- otherwise a 'conflict'. The aggregate's row in inbox_order stays locked until the caller's commit.
CREATE OR REPLACE FUNCTION {{p}}inbox_accept_ordered(tenant_id text, consumer text, message_id uuid, payload_sha256 text, aggregate_type text,
    aggregate_key text, aggregate_sequence bigint, previous_sequence bigint, OUT outcome text, OUT result text)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
DECLARE
    last bigint;
    seen record;
    fault text := CASE
        WHEN coalesce(char_length(inbox_accept_ordered.aggregate_type), 0) NOT BETWEEN 1 AND 255 THEN 'aggregate_type must have 1 to 255 characters'
        WHEN coalesce(char_length(inbox_accept_ordered.aggregate_key), 0) NOT BETWEEN 1 AND 255 THEN 'aggregate_key must have 1 to 255 characters'
        WHEN octet_length(inbox_accept_ordered.tenant_id || inbox_accept_ordered.consumer || inbox_accept_ordered.aggregate_type
                || inbox_accept_ordered.aggregate_key) > 2640
            THEN 'tenant_id, consumer, aggregate_type and aggregate_key must have at most 2640 bytes together' -- an index entry has at most 2704
        WHEN coalesce(inbox_accept_ordered.previous_sequence, -1) < 0 OR inbox_accept_ordered.previous_sequence >= inbox_accept_ordered.aggregate_sequence
                OR inbox_accept_ordered.aggregate_sequence IS NULL
            THEN 'aggregate_sequence must be at least 1, and previous_sequence from 0 to the number before it'
        ELSE {{p}}inbox_fault(inbox_accept_ordered.tenant_id, inbox_accept_ordered.consumer, inbox_accept_ordered.message_id,
            inbox_accept_ordered.payload_sha256)
    END;
BEGIN
    IF fault IS NOT NULL THEN RAISE EXCEPTION '%', fault USING ERRCODE = 'TL001'; END IF;
    INSERT INTO {{p}}inbox_order AS o (tenant_id, consumer, aggregate_type, aggregate_key, last_sequence)
    VALUES (inbox_accept_ordered.tenant_id, inbox_accept_ordered.consumer, inbox_accept_ordered.aggregate_type, inbox_accept_ordered.aggregate_key, 0)
    ON CONFLICT (tenant_id, consumer, aggregate_type, aggregate_key) DO UPDATE SET last_sequence = o.last_sequence
    RETURNING o.last_sequence INTO last;
    IF inbox_accept_ordered.aggregate_sequence > last AND inbox_accept_ordered.previous_sequence <= last THEN
        INSERT INTO {{p}}inbox_message (tenant_id, consumer, message_id, payload_sha256, aggregate_type, aggregate_key, aggregate_sequence)
        VALUES (inbox_accept_ordered.tenant_id, inbox_accept_ordered.consumer, inbox_accept_ordered.message_id, inbox_accept_ordered.payload_sha256,
            inbox_accept_ordered.aggregate_type, inbox_accept_ordered.aggregate_key, inbox_accept_ordered.aggregate_sequence) ON CONFLICT DO NOTHING;
        IF FOUND THEN
            UPDATE {{p}}inbox_order o SET last_sequence = inbox_accept_ordered.aggregate_sequence
            WHERE o.tenant_id = inbox_accept_ordered.tenant_id COLLATE "C" AND o.consumer = inbox_accept_ordered.consumer COLLATE "C"
                AND o.aggregate_type = inbox_accept_ordered.aggregate_type COLLATE "C" AND o.aggregate_key = inbox_accept_ordered.aggregate_key COLLATE "C";
            inbox_accept_ordered.outcome := 'new';
            RETURN;
        END IF;
    END IF;
    SELECT i.payload_sha256 = inbox_accept_ordered.payload_sha256 COLLATE "C" AS same, i.result INTO seen FROM {{p}}inbox_message i
    WHERE i.tenant_id = inbox_accept_ordered.tenant_id COLLATE "C" AND i.consumer = inbox_accept_ordered.consumer COLLATE "C"
        AND i.message_id = inbox_accept_ordered.message_id;
    IF FOUND THEN
        inbox_accept_ordered.outcome := CASE WHEN seen.same THEN 'duplicate' ELSE 'conflict' END;
        inbox_accept_ordered.result := CASE WHEN seen.same THEN seen.result END;
    ELSIF inbox_accept_ordered.aggregate_sequence > last THEN
        inbox_accept_ordered.outcome := 'held';
        RETURN;
    ELSE
        inbox_accept_ordered.outcome := CASE WHEN {{p}}inbox_was_purged(inbox_accept_ordered.tenant_id COLLATE "C", inbox_accept_ordered.consumer,
            inbox_accept_ordered.message_id, inbox_accept_ordered.aggregate_type, inbox_accept_ordered.aggregate_key,
            inbox_accept_ordered.aggregate_sequence) THEN 'duplicate' ELSE 'conflict' END;
    END IF;
    INSERT INTO {{p}}inbox_repeat (tenant_id, consumer, message_id, outcome, payload_sha256)
    VALUES (inbox_accept_ordered.tenant_id, inbox_accept_ordered.consumer, inbox_accept_ordered.message_id, inbox_accept_ordered.outcome,
        inbox_accept_ordered.payload_sha256);
END
$$;

-- As inbox_accept_all, in order. The messages are runs without gaps; each run is given by its aggregate, the sequence before it, its first and its last.
-- Also false when a run is not the next of its aggregate; inbox_accept_ordered then reports why. Locks: inbox_order, then inbox_message.
CREATE OR REPLACE FUNCTION {{p}}inbox_accept_runs(p_tenant text, p_consumer text, p_messages uuid[], p_digests text[], p_types text[], p_keys text[],
    p_previous bigint[], p_firsts bigint[], p_lasts bigint[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    run record;
    reached bigint;
    total bigint := 0;
    at timestamptz;
BEGIN
    FOR run IN SELECT * FROM unnest(p_types, p_keys, p_previous, p_firsts, p_lasts) u (type, key, previous, first, last) LOOP
        IF (char_length(run.type) BETWEEN 1 AND 255 AND char_length(run.key) BETWEEN 1 AND 255 AND octet_length(p_tenant || p_consumer || run.type || run.key) <= 2640
                AND run.previous >= 0 AND run.previous < run.first AND run.first <= run.last) IS NOT TRUE THEN
            RAISE no_data_found;
        END IF;
        INSERT INTO {{p}}inbox_order AS o (tenant_id, consumer, aggregate_type, aggregate_key, last_sequence)
        VALUES (p_tenant, p_consumer, run.type, run.key, CASE WHEN run.previous = 0 THEN run.last ELSE 0 END)
        ON CONFLICT (tenant_id, consumer, aggregate_type, aggregate_key) DO UPDATE SET last_sequence = run.last
            WHERE o.last_sequence >= run.previous AND o.last_sequence < run.first
        RETURNING o.last_sequence INTO reached;
        IF reached IS DISTINCT FROM run.last THEN RAISE no_data_found; END IF;
        total := total + least(run.last - run.first, 2147483647) + 1;
    END LOOP;
    IF reached IS NULL THEN RAISE no_data_found; END IF;
    IF (array_dims(p_messages) = '[1:' || total::text || ']' AND array_dims(p_messages) = array_dims(p_digests)
            AND {{p}}inbox_fault(p_tenant, p_consumer, p_messages[1], p_digests[1]) IS NULL) IS NOT TRUE THEN
        total := NULL;
    ELSIF array_position(p_messages, NULL) IS NOT NULL OR array_to_string(p_digests, '') COLLATE "C" ~ '[^0-9a-f]'
            OR EXISTS (SELECT FROM (SELECT unnest(p_digests)) d (digest) WHERE octet_length(d.digest) IS DISTINCT FROM 64) THEN
        total := NULL;
    END IF;
    IF total IS NULL THEN -- inbox_accept_all reports invalid arguments, and accepts messages that do not line up with their runs
        IF NOT {{p}}inbox_accept_all(p_tenant, p_consumer, p_messages, p_digests) THEN RAISE no_data_found; END IF;
        RETURN true;
    END IF;
    at := clock_timestamp();
    INSERT INTO {{p}}inbox_message (tenant_id, consumer, message_id, payload_sha256, accepted_at, aggregate_type, aggregate_key, aggregate_sequence)
    SELECT p_tenant, p_consumer, p_messages[m.n], p_digests[m.n], at, m.type, m.key, m.sequence
    FROM (SELECT s.*, row_number() OVER ()::integer AS n FROM (SELECT r.type, r.key, generate_series(r.first, r.last) AS sequence
        FROM (SELECT unnest(p_types), unnest(p_keys), unnest(p_firsts), unnest(p_lasts)) r (type, key, first, last)) s) m;
    RETURN true;
EXCEPTION WHEN no_data_found OR unique_violation THEN -- which undoes the runs before
    RETURN false;
END
$$;
