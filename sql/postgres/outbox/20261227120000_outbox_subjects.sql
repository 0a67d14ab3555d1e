-- Finding and erasing a person's data in an outbox and its inbox. An erasure is a correction that also removes the earlier contents of the message.

-- Who searched the payloads. Reading a page needs such a row, as reading one payload needs an operation.
CREATE TABLE {{p}}outbox_subject_search (
    id            uuid        NOT NULL,
    at            timestamptz NOT NULL DEFAULT clock_timestamp(),
    subject_id    text,       -- NULL: every erased subject
    user_name     text        NOT NULL,
    database_role text        NOT NULL DEFAULT session_user,
    reason        text        NOT NULL,
    CONSTRAINT outbox_subject_search_pkey PRIMARY KEY (id),
    CONSTRAINT outbox_subject_search_reason_given CHECK (reason <> '' AND user_name <> '')
);
CREATE TRIGGER outbox_subject_search_insert_only BEFORE UPDATE OR DELETE OR TRUNCATE ON {{p}}outbox_subject_search
    FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_refuse_change();
ALTER TABLE {{p}}outbox_subject_search ENABLE ALWAYS TRIGGER outbox_subject_search_insert_only;

-- The erasures that were applied here. A restore takes these rows back together with the payloads, which is how it is noticed.
CREATE TABLE {{p}}outbox_subject_erasure (
    subject_id text   NOT NULL COLLATE "C",
    erased_us  bigint NOT NULL,
    CONSTRAINT outbox_subject_erasure_pkey PRIMARY KEY (subject_id)
);

DROP TRIGGER outbox_message_never_changed ON {{p}}outbox_message;

-- ANALYZE copies sample values into pg_statistic, where an erased payload or text would stay. No query needs statistics of these columns. Setting a column's
-- type again rewrites nothing, and drops those that exist; it also resets the storage and compression.
DO $$
DECLARE
    c record;
    alteration text;
BEGIN
    FOR c IN SELECT a.*, EXISTS (SELECT FROM pg_catalog.pg_stats s WHERE ARRAY[s.schemaname, s.tablename]::text[] = pg_catalog.parse_ident(x.relation)
            AND s.attname = a.attname) AS sampled
        FROM (VALUES ('{{p}}outbox_message', 'payload'), ('{{p}}outbox_revision', 'payload'), ('{{p}}outbox_attempt', 'error_text'),
            ('{{p}}outbox_lane', 'error_text'), ('{{p}}outbox_breaker', 'error_text'), ('{{p}}outbox_receipt', 'note'),
            ('{{p}}outbox_operation', 'reconciliation'), ('{{p}}inbox_message', 'result')) x (relation, name)
        JOIN pg_catalog.pg_attribute a ON a.attrelid = x.relation::regclass AND a.attname = x.name
    LOOP
        alteration := pg_catalog.format('ALTER TABLE %s ALTER COLUMN %I ', c.attrelid::regclass, c.attname);
        EXECUTE alteration || 'SET STATISTICS 0';
        CONTINUE WHEN NOT c.sampled;
        BEGIN
            -- Waiting could deadlock with a transaction of the application.
            EXECUTE pg_catalog.format('LOCK TABLE %s NOWAIT', c.attrelid::regclass);
            EXECUTE alteration || 'TYPE text COLLATE ' || c.attcollation::regcollation;
            EXECUTE alteration || 'SET STORAGE ' || CASE c.attstorage WHEN 'p' THEN 'PLAIN' WHEN 'e' THEN 'EXTERNAL' WHEN 'm' THEN 'MAIN' ELSE 'EXTENDED' END;
            EXECUTE alteration || 'SET COMPRESSION ' || CASE c.attcompression WHEN 'l' THEN 'lz4' WHEN 'p' THEN 'pglz' ELSE 'default' END;
        EXCEPTION WHEN feature_not_supported OR lock_not_available THEN
            -- The table is in use, or a view, trigger or publication depends on the column. The next ANALYZE then replaces the sample instead.
            EXECUTE alteration || 'SET STATISTICS 1';
            RAISE WARNING 'cannot drop the statistics of %.%, which keep sample values: %', c.attrelid::regclass, c.attname, SQLERRM;
        END;
    END LOOP;
END
$$;

-- Three columns may change to the one value that removes their content.
CREATE TRIGGER outbox_message_never_changed BEFORE UPDATE OF aggregate_id, aggregate_sequence, created_at, message_id, tenant_id, company_id, aggregate_type,
    aggregate_key, message_type, version, origin, correlation_id, causation_id, traceparent, occurred_at ON {{p}}outbox_message
    FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_refuse_change();
ALTER TABLE {{p}}outbox_message ENABLE ALWAYS TRIGGER outbox_message_never_changed;
CREATE TRIGGER outbox_message_only_erased BEFORE UPDATE OF payload ON {{p}}outbox_message FOR EACH ROW WHEN (NEW.payload <> '{"trilha_apagado":{}}')
    EXECUTE FUNCTION {{p}}outbox_refuse_change();
ALTER TABLE {{p}}outbox_message ENABLE ALWAYS TRIGGER outbox_message_only_erased;

DROP TRIGGER outbox_receipt_insert_only ON {{p}}outbox_receipt;
CREATE TRIGGER outbox_receipt_insert_only BEFORE UPDATE OF id, message_id, aggregate_id, aggregate_sequence, destination, revision, fact, operation_id, stated_at,
    recorded_at, source, user_name OR DELETE OR TRUNCATE ON {{p}}outbox_receipt FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_refuse_change();
ALTER TABLE {{p}}outbox_receipt ENABLE ALWAYS TRIGGER outbox_receipt_insert_only;
CREATE TRIGGER outbox_receipt_only_erased BEFORE UPDATE OF note ON {{p}}outbox_receipt FOR EACH ROW WHEN (NEW.note IS NOT NULL)
    EXECUTE FUNCTION {{p}}outbox_refuse_change();
ALTER TABLE {{p}}outbox_receipt ENABLE ALWAYS TRIGGER outbox_receipt_only_erased;

DROP TRIGGER outbox_operation_insert_only ON {{p}}outbox_operation;
CREATE TRIGGER outbox_operation_insert_only BEFORE UPDATE OF id, at, action, destination, aggregate_id, aggregate_sequence, message_id, user_name, database_role,
    reason OR DELETE OR TRUNCATE ON {{p}}outbox_operation FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_refuse_change();
ALTER TABLE {{p}}outbox_operation ENABLE ALWAYS TRIGGER outbox_operation_insert_only;
CREATE TRIGGER outbox_operation_only_erased BEFORE UPDATE OF reconciliation ON {{p}}outbox_operation FOR EACH ROW
    WHEN (NEW.reconciliation IS DISTINCT FROM '[removed]') EXECUTE FUNCTION {{p}}outbox_refuse_change();
ALTER TABLE {{p}}outbox_operation ENABLE ALWAYS TRIGGER outbox_operation_only_erased;

-- A destination's answer may quote the payload, and a purged message can no longer be found by its subject. So a purge removes the answer, and the copy of it
-- that a discard made. Indexes: outbox_receipt_message, outbox_operation_discarded.
CREATE FUNCTION {{p}}outbox_answers_purge() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM {{p}}outbox_receipt) THEN RETURN NULL; END IF;
    UPDATE {{p}}outbox_operation o SET reconciliation = '[removed]' FROM gone m JOIN {{p}}outbox_receipt f ON f.message_id = m.message_id
    WHERE o.aggregate_id = m.aggregate_id AND o.aggregate_sequence = m.aggregate_sequence AND o.action = 'trilha.outbox-message.discarded'
        AND f.source IN ('query', 'callback') AND o.reconciliation = f.fact || ': ' || f.note;
    UPDATE {{p}}outbox_receipt f SET note = NULL FROM gone m WHERE f.message_id = m.message_id AND f.source IN ('query', 'callback') AND f.note IS NOT NULL;
    RETURN NULL;
END
$$;
CREATE TRIGGER outbox_message_takes_answers AFTER DELETE ON {{p}}outbox_message REFERENCING OLD TABLE AS gone
    FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_answers_purge();

-- Starts a search. Returns 1 if the outbox has messages, else 0. If it has this search already, returns -2 while a transaction that wrote messages
-- before the search began is open, else -1. No locks.
CREATE FUNCTION {{p}}outbox_subject_begin(p_search uuid, p_subject text, p_user text, p_reason text) RETURNS integer
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH added AS (INSERT INTO {{p}}outbox_subject_search (id, subject_id, user_name, reason) VALUES (p_search, p_subject, p_user, p_reason)
        ON CONFLICT (id) DO NOTHING RETURNING id)
    SELECT CASE WHEN EXISTS (SELECT FROM added) THEN EXISTS (SELECT FROM {{p}}outbox_message)::integer
        WHEN EXISTS (WITH held AS MATERIALIZED (SELECT * FROM pg_locks l WHERE l.granted)
            SELECT FROM held w JOIN held x USING (virtualtransaction), {{p}}outbox_subject_search s
            WHERE w.database = (SELECT d.oid FROM pg_database d WHERE d.datname = current_database()) AND w.relation = '{{p}}outbox_message'::regclass
                AND w.mode = 'RowExclusiveLock' AND x.mode = 'ExclusiveLock' AND s.id = p_search AND age(x.transactionid) > age(s.xmin)) THEN -2
        ELSE -1 END
$$;

CREATE FUNCTION {{p}}outbox_subject_check(p_search uuid) RETURNS void LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM {{p}}outbox_subject_search s WHERE s.id = p_search AND s.database_role = session_user
            AND s.at > statement_timestamp() - interval '1 day') THEN
        RAISE EXCEPTION 'this role has started no such search in the last day: call outbox_subject_begin first' USING ERRCODE = 'TL006';
    END IF;
END
$$;

-- The next messages of a tenant (NULL: all), each with its last content and a JSON array of the earlier ones. It reads at most 5000 rows, and returns the
-- last of them without a payload if that is of another tenant. No locks. Index: the primary keys.
CREATE FUNCTION {{p}}outbox_subject_page(p_search uuid, p_tenant text, p_aggregate bigint, p_sequence bigint, p_limit bigint)
    RETURNS TABLE (aggregate_id bigint, aggregate_sequence bigint, message_id uuid, tenant_id text, message_type text, version text, origin text,
        aggregate_key text, created_us bigint, revision bigint, payload text, earlier text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
    SELECT {{p}}outbox_subject_check(p_search);
    SELECT m.aggregate_id, m.aggregate_sequence, m.message_id, m.tenant_id, m.message_type, m.version, m.origin, m.aggregate_key,
        (extract(epoch FROM m.created_at) * 1000000)::bigint, coalesce(r.revision, 1), CASE WHEN m.wanted THEN coalesce(r.payload, m.payload) END,
        CASE WHEN m.wanted AND r.revision IS NOT NULL THEN array_to_json(m.payload || ARRAY(SELECT e.payload FROM {{p}}outbox_revision e
            WHERE e.aggregate_id = m.aggregate_id AND e.aggregate_sequence = m.aggregate_sequence AND e.revision < r.revision ORDER BY e.revision))::text END
    FROM (SELECT w.* FROM (SELECT j.*, p_tenant IS NULL OR j.tenant_id = p_tenant COLLATE "C" AS wanted,
                row_number() OVER (ORDER BY j.aggregate_id, j.aggregate_sequence) AS n
            FROM {{p}}outbox_message j WHERE (j.aggregate_id, j.aggregate_sequence) > (p_aggregate, p_sequence)
            ORDER BY j.aggregate_id, j.aggregate_sequence LIMIT 5000) w WHERE w.wanted OR w.n = 5000 LIMIT p_limit) m
    LEFT JOIN LATERAL (SELECT v.revision, v.payload FROM {{p}}outbox_revision v WHERE v.aggregate_id = m.aggregate_id
        AND v.aggregate_sequence = m.aggregate_sequence ORDER BY v.revision DESC LIMIT 1) r ON true
    ORDER BY m.aggregate_id, m.aggregate_sequence
$$;

-- A message's status at each destination, and the texts that may quote its payload. No locks. Index: those on message_id, and the primary keys.
CREATE FUNCTION {{p}}outbox_subject_message(p_search uuid, p_message uuid) RETURNS TABLE (kind text, destination text, content text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT {{p}}outbox_subject_check(p_search);
    SELECT 'delivery', v.destination, v.status FROM {{p}}producer_outbox v WHERE v.message_id = p_message
    UNION ALL
    SELECT x.kind, d.name, x.content FROM {{p}}outbox_message m CROSS JOIN LATERAL (
        SELECT 'attempt', a.destination, a.error_text FROM {{p}}outbox_attempt a WHERE a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence
        UNION SELECT 'attempt', l.destination, l.error_text FROM {{p}}outbox_lane l
            WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id AND l.head_sequence = m.aggregate_sequence
        UNION SELECT 'receipt', f.destination, f.note FROM {{p}}outbox_receipt f WHERE f.message_id = m.message_id AND f.source <> 'correction'
        UNION SELECT 'receipt', o.destination, nullif(o.reconciliation, '[removed]') FROM {{p}}outbox_operation o WHERE o.aggregate_id = m.aggregate_id
            AND o.aggregate_sequence = m.aggregate_sequence AND o.action = 'trilha.outbox-message.discarded') x (kind, destination, content)
    JOIN {{p}}outbox_destination d ON d.destination = x.destination WHERE m.message_id = p_message AND x.content IS NOT NULL
$$;

-- Adds p_payload as the last revision (NULL: the last one stays), and removes every earlier content and every text that may quote one. Returns 'erased';
-- or without a change 'gone', 'changed' (it has another revision than p_revision) or 'leased' (a worker may be sending it, and may yet store an answer).
-- Locks: the aggregate and its lanes as outbox_correct does, then the breakers.
CREATE FUNCTION {{p}}outbox_subject_erase(p_message uuid, p_revision bigint, p_payload text, p_diff text, p_user text, p_reason text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    m {{p}}outbox_message%ROWTYPE;
    last bigint;
    texts text[];
BEGIN
    SELECT * INTO m FROM {{p}}outbox_message o WHERE o.message_id = p_message;
    PERFORM FROM {{p}}outbox_aggregate a WHERE a.tenant_id = m.tenant_id AND a.aggregate_type = m.aggregate_type AND a.aggregate_key = m.aggregate_key FOR UPDATE;
    PERFORM FROM {{p}}outbox_lane l WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id
        AND l.destination IN (SELECT d.destination FROM {{p}}outbox_destination d) ORDER BY l.destination FOR UPDATE;
    PERFORM FROM {{p}}outbox_message o WHERE o.message_id = p_message FOR UPDATE;
    IF NOT FOUND THEN RETURN 'gone'; END IF;
    IF EXISTS (SELECT FROM {{p}}outbox_lane l WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id AND l.state = 'L'
            AND l.due_at > clock_timestamp() AND l.head_sequence <= m.aggregate_sequence AND (m.destinations >> l.destination) & 1 = 1) THEN
        RETURN 'leased';
    END IF;
    SELECT coalesce(max(r.revision), 1) INTO last FROM {{p}}outbox_revision r WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence;
    IF last <> p_revision OR (last = 1 AND p_payload IS NULL) THEN RETURN 'changed'; END IF;
    IF p_payload IS NOT NULL THEN
        last := last + 1;
        INSERT INTO {{p}}outbox_revision (message_id, aggregate_id, aggregate_sequence, revision, user_name, reason, diff, accepted, payload)
        SELECT p_message, m.aggregate_id, m.aggregate_sequence, last, p_user, p_reason, p_diff, string_agg(v.destination, ', ' ORDER BY v.destination), p_payload
        FROM {{p}}producer_outbox v WHERE v.message_id = p_message AND v.status = 'Dispatched';
    END IF;
    UPDATE {{p}}outbox_message o SET payload = '{"trilha_apagado":{}}' WHERE o.message_id = p_message;
    UPDATE {{p}}outbox_revision r SET payload = NULL WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence AND r.revision < last
        AND r.payload IS NOT NULL;
    texts := ARRAY(SELECT a.error_text FROM {{p}}outbox_attempt a WHERE a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence
        UNION SELECT l.error_text FROM {{p}}outbox_lane l WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id
            AND l.head_sequence = m.aggregate_sequence);
    UPDATE {{p}}outbox_attempt a SET error_text = NULL WHERE a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence;
    UPDATE {{p}}outbox_lane l SET error_text = NULL WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id AND l.error_text = ANY (texts);
    -- The holder of an expired lease may still wake up, and must settle nothing.
    UPDATE {{p}}outbox_lane l SET state = 'R', attempts = l.attempts + 1, lease_owner = NULL, due_at = clock_timestamp()
    WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id AND l.state = 'L' AND l.head_sequence <= m.aggregate_sequence
        AND (m.destinations >> l.destination) & 1 = 1;
    UPDATE {{p}}outbox_breaker b SET error_text = NULL, version = b.version + 1 WHERE b.error_text = ANY (texts);
    UPDATE {{p}}outbox_receipt f SET note = NULL WHERE f.message_id = p_message AND f.source <> 'correction' AND f.note IS NOT NULL;
    UPDATE {{p}}outbox_operation o SET reconciliation = '[removed]' WHERE o.aggregate_id = m.aggregate_id AND o.aggregate_sequence = m.aggregate_sequence
        AND o.action = 'trilha.outbox-message.discarded';
    INSERT INTO {{p}}outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
    VALUES ('trilha.outbox-message.corrected', m.aggregate_id, m.aggregate_sequence, p_message, p_user, p_reason);
    RETURN 'erased';
END
$$;

-- The inbox rows of the messages in p_messages, a JSON array of [id, digest of its erased content or null, whether to erase]. Erasing removes the result, and
-- replaces the digests, which could confirm a guessed payload. Returns the rows as they were. Locks the rows that it changes. Index: inbox_message_pkey, one
-- descent for each consumer and message.
CREATE FUNCTION {{p}}inbox_subject_rows(p_search uuid, p_tenant text, p_messages jsonb) RETURNS TABLE (message_id uuid, consumer text, result text)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET jit = off AS $$
    SELECT {{p}}outbox_subject_check(p_search);
    WITH RECURSIVE receiver (tenant_id, consumer) AS (
        (SELECT m.tenant_id, m.consumer FROM {{p}}inbox_message m WHERE m.tenant_id >= coalesce(p_tenant, '') ORDER BY m.tenant_id, m.consumer LIMIT 1)
        UNION ALL
        SELECT n.tenant_id, n.consumer FROM receiver q CROSS JOIN LATERAL (SELECT m.tenant_id, m.consumer FROM {{p}}inbox_message m
            WHERE (m.tenant_id, m.consumer) > (q.tenant_id, q.consumer) ORDER BY m.tenant_id, m.consumer LIMIT 1) n WHERE q.tenant_id = coalesce(p_tenant, q.tenant_id)),
    found AS MATERIALIZED (SELECT i.tenant_id, i.consumer, i.message_id, i.result, i.payload_sha256, e ->> 1 AS digest, e ->> 2 = 'true' AS erase
        FROM receiver q CROSS JOIN jsonb_array_elements(p_messages) e CROSS JOIN LATERAL (SELECT * FROM {{p}}inbox_message m
            WHERE m.tenant_id = q.tenant_id AND m.consumer = q.consumer AND m.message_id = (e ->> 0)::uuid LIMIT 1) i
        WHERE q.tenant_id = coalesce(p_tenant, q.tenant_id)),
    accepted AS (UPDATE {{p}}inbox_message i SET result = NULL, payload_sha256 = coalesce(f.digest, i.payload_sha256) FROM found f
        WHERE f.erase AND (f.result IS NOT NULL OR f.digest <> f.payload_sha256) AND i.tenant_id = f.tenant_id AND i.consumer = f.consumer AND i.message_id = f.message_id),
    repeated AS (UPDATE {{p}}inbox_repeat r SET payload_sha256 = f.digest FROM found f
        WHERE f.erase AND r.payload_sha256 <> f.digest AND r.tenant_id = f.tenant_id AND r.consumer = f.consumer AND r.message_id = f.message_id)
    SELECT f.message_id, f.consumer, f.result FROM found f ORDER BY 1, 2
$$;

-- How many of p_erasures, a JSON array of [subject id, time in microseconds], are not applied here and may concern a message or result. No locks. Reads all
-- messages if one is not applied.
CREATE FUNCTION {{p}}outbox_subject_pending(p_erasures jsonb) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT count(*) FROM jsonb_array_elements(p_erasures) e
    WHERE CASE WHEN NOT EXISTS (SELECT FROM {{p}}outbox_subject_erasure x WHERE x.subject_id = e ->> 0 AND x.erased_us >= (e ->> 1)::bigint)
        THEN (e ->> 1)::bigint >= (SELECT extract(epoch FROM least((SELECT min(m.created_at) FROM {{p}}outbox_message m),
            (SELECT min(i.accepted_at) FROM {{p}}inbox_message i WHERE i.result IS NOT NULL))) * 1000000) END
$$;

-- Records them as applied. Locks their rows, in order.
CREATE FUNCTION {{p}}outbox_subject_applied(p_erasures jsonb) RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO {{p}}outbox_subject_erasure AS x SELECT e ->> 0, (e ->> 1)::bigint FROM jsonb_array_elements(p_erasures) e ORDER BY 1
    ON CONFLICT (subject_id) DO UPDATE SET erased_us = excluded.erased_us WHERE x.erased_us < excluded.erased_us
$$;
