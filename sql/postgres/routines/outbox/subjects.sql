-- Exporting and erasing a subject's data.

-- Trigger that deletes the destinations' answers to an erased message.
CREATE OR REPLACE FUNCTION {{p}}outbox_answers_erase() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_answer w
    WHERE w.aggregate_id = NEW.aggregate_id AND w.aggregate_sequence = NEW.aggregate_sequence;
    RETURN NULL;
END
$$;

-- Records that the outbox has the ledger's erasures in that epoch or, with p_user, that their loss is accepted. A NULL
-- epoch records only p_erases.
-- Locks the row of outbox_ledger_check.
CREATE OR REPLACE FUNCTION {{p}}outbox_ledger_checked(p_epoch text, p_erases boolean, p_user text, p_reason text)
    RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO {{p}}outbox_ledger_check AS c (id, erases, epoch, at, loss_accepted_by, reason)
    VALUES (1, p_erases, p_epoch, clock_timestamp(), p_user, p_reason)
    ON CONFLICT (id) DO UPDATE
    SET erases = c.erases OR p_erases, epoch = coalesce(p_epoch, c.epoch), at = excluded.at,
        loss_accepted_by = CASE WHEN p_epoch IS NULL THEN c.loss_accepted_by ELSE p_user END,
        reason = CASE WHEN p_epoch IS NULL THEN c.reason ELSE p_reason END
$$;

-- Compares the outbox with a ledger, for a relay that cannot read the log. p_erasures is a JSON array of [subject id,
-- time in microseconds, key store]. Installations may share a ledger, so if the outbox has `recorded` some of its
-- erasures, only those of their key stores can be `pending`. `unlisted` counts the outbox's erasures that the ledger
-- lacks. No locks. Reads outbox_subject_erasure, and as outbox_subject_pending does.
CREATE OR REPLACE FUNCTION {{p}}outbox_ledger_compare(p_erasures jsonb, OUT recorded boolean, OUT pending bigint,
    OUT unlisted bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on
    SET jit = off AS $$
    WITH line AS MATERIALIZED (
        SELECT e, (e ->> 0) COLLATE "C" AS id, e ->> 2 AS store
        FROM jsonb_array_elements(p_erasures) e
    ), own AS MATERIALIZED (
        SELECT DISTINCT l.store
        FROM line l
        JOIN {{p}}outbox_subject_erasure x ON x.subject_id = l.id
    )
    SELECT EXISTS (TABLE own),
        {{p}}outbox_subject_pending(
            (SELECT jsonb_agg(l.e) FROM line l WHERE l.store IN (TABLE own) OR NOT EXISTS (TABLE own))),
        (
            SELECT count(*)
            FROM {{p}}outbox_subject_erasure x
            WHERE NOT EXISTS (SELECT FROM line l WHERE l.id = x.subject_id))
$$;

-- Whether the event log in this database has a type that seals, or the key of a subject. False if the outbox's owner
-- may not read the log.
-- No locks. Reads the newest p_versions type versions, and two keys: the first row of subject_key is the key of subject
-- ids.
CREATE OR REPLACE FUNCTION {{p}}outbox_log_erases(p_versions bigint) RETURNS boolean
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    erases boolean;
BEGIN
    EXECUTE 'SELECT EXISTS (SELECT FROM core.subject_key OFFSET 1)
        OR EXISTS (SELECT FROM (SELECT t.schema FROM core.event_type_version t ORDER BY t.seq DESC LIMIT $2) v'
        ' WHERE v.schema ~ $1)'
    INTO erases USING '"selar"[[:space:]]*:', p_versions;
    RETURN erases;
EXCEPTION WHEN insufficient_privilege OR undefined_table THEN
    RETURN false;
END
$$;

-- Records erasures as applied to this outbox. Locks their rows, in order.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_applied(p_erasures jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO {{p}}outbox_subject_erasure AS x
    SELECT e ->> 0, (e ->> 1)::bigint
    FROM jsonb_array_elements(p_erasures) e
    ORDER BY 1
    ON CONFLICT (subject_id) DO UPDATE
    SET erased_us = excluded.erased_us
    WHERE x.erased_us < excluded.erased_us
$$;

-- Starts a search. Returns 1 if the outbox has messages, else 0. If it has this search already, returns -2 while a
-- transaction that wrote messages before the search began is open, else -1. No locks.
-- Delayed messages and their writers count too.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_begin(p_search uuid, p_subject text, p_user text, p_reason text)
    RETURNS integer
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH added AS (
        INSERT INTO {{p}}outbox_subject_search (id, subject_id, user_name, reason)
        VALUES (p_search, p_subject, p_user, p_reason)
        ON CONFLICT (id) DO NOTHING
        RETURNING id
    )
    SELECT CASE
        WHEN EXISTS (SELECT FROM added)
            THEN (EXISTS (SELECT FROM {{p}}outbox_message) OR EXISTS (SELECT FROM {{p}}outbox_delayed))::integer
        WHEN EXISTS (
            WITH held AS MATERIALIZED (
                SELECT *
                FROM pg_locks l
                WHERE l.granted
            )
            SELECT FROM held w
            JOIN held x USING (virtualtransaction), {{p}}outbox_subject_search s
            WHERE w.database = (SELECT d.oid FROM pg_database d WHERE d.datname = current_database())
                AND w.relation IN ('{{p}}outbox_message'::regclass, '{{p}}outbox_delayed'::regclass)
                AND w.mode = 'RowExclusiveLock'
                AND x.mode = 'ExclusiveLock'
                AND s.id = p_search
                AND age(x.transactionid) > age(s.xmin))
            THEN -2
        ELSE -1
    END
$$;

-- Raises TL006 unless this role began the search in the last day.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_check(p_search uuid) RETURNS void
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM {{p}}outbox_subject_search s WHERE s.id = p_search AND s.database_role = session_user
            AND s.at > statement_timestamp() - interval '1 day') THEN
        RAISE EXCEPTION 'this role has started no such search in the last day: call outbox_subject_begin first'
            USING ERRCODE = 'TL006';
    END IF;
END
$$;

-- Replaces the payload that was written at p_written_us and has p_revision. Returns 'erased'; or without a change
-- 'gone' (promoted, cancelled or replaced) or 'changed' (by another erasure). Locks its row.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_delayed_erase(p_message uuid, p_revision bigint, p_payload text,
    p_written_us bigint, p_user text, p_reason text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    last bigint;
BEGIN
    SELECT d.revision
    INTO last
    FROM {{p}}outbox_delayed d
    WHERE d.message_id = p_message AND extract(epoch FROM d.written_at) * 1000000 = p_written_us
    FOR UPDATE;
    IF NOT FOUND THEN RETURN 'gone'; END IF;
    IF last <> p_revision THEN RETURN 'changed'; END IF;
    UPDATE {{p}}outbox_delayed d
    SET payload = p_payload, revision = last + 1
    WHERE d.message_id = p_message;
    INSERT INTO {{p}}outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
    VALUES ('trilha.outbox-message.corrected', 0, 0, p_message, p_user, p_reason);
    RETURN 'erased';
END
$$;

-- The next waiting messages by id, as outbox_subject_page gives them. No locks. Index: outbox_delayed_pkey.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_delayed_page(p_search uuid, p_tenant text, p_after uuid, p_limit bigint)
    RETURNS TABLE (message_id uuid, tenant_id text, message_type text, version text, origin text, aggregate_key text,
        written_us bigint, revision bigint, payload text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET jit = off AS $$
    SELECT {{p}}outbox_subject_check(p_search);
    SELECT d.message_id, d.tenant_id, d.message_type, d.version, d.origin, d.aggregate_key,
        (extract(epoch FROM d.written_at) * 1000000)::bigint, d.revision, CASE WHEN d.wanted THEN d.payload END
    FROM (
        SELECT j.*, p_tenant IS NULL OR j.tenant_id = p_tenant COLLATE "C" AS wanted,
            row_number() OVER (ORDER BY j.message_id) AS n
        FROM {{p}}outbox_delayed j
        WHERE j.message_id >= coalesce(p_after, '00000000-0000-0000-0000-000000000000')
            AND j.message_id IS DISTINCT FROM p_after
        ORDER BY j.message_id
        LIMIT 5000) d
    WHERE d.wanted OR d.n = 5000
    ORDER BY d.message_id
    LIMIT p_limit
$$;

-- Adds p_payload as the last revision (NULL: the last one stays), and removes every earlier content and every text that
-- may quote one. Returns 'erased'; or without a change 'gone', 'changed' (it has another revision than p_revision) or
-- 'leased' (a worker may be sending it, and may yet store an answer).
-- Locks: the aggregate and its lanes as outbox_correct does, then the breakers.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_erase(p_message uuid, p_revision bigint, p_payload text, p_diff text,
    p_user text, p_reason text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    m {{p}}outbox_message%ROWTYPE;
    last bigint;
    texts text[];
BEGIN
    SELECT * INTO m FROM {{p}}outbox_message o WHERE o.message_id = p_message;
    PERFORM FROM {{p}}outbox_aggregate a
    WHERE a.tenant_id = m.tenant_id AND a.aggregate_type = m.aggregate_type AND a.aggregate_key = m.aggregate_key
    FOR UPDATE;
    PERFORM FROM {{p}}outbox_lane l
    WHERE l.tenant_id = m.tenant_id
        AND l.aggregate_id = m.aggregate_id
        AND l.destination IN (SELECT d.destination FROM {{p}}outbox_destination d)
    ORDER BY l.destination
    FOR UPDATE;
    PERFORM FROM {{p}}outbox_message o WHERE o.message_id = p_message FOR UPDATE;
    IF NOT FOUND THEN RETURN 'gone'; END IF;
    IF EXISTS (
        SELECT FROM {{p}}outbox_lane l
        WHERE l.tenant_id = m.tenant_id
            AND l.aggregate_id = m.aggregate_id
            AND l.state = 'L'
            AND l.due_at > clock_timestamp()
            AND l.head_sequence <= m.aggregate_sequence
            AND (m.destinations >> l.destination) & 1 = 1) THEN
        RETURN 'leased';
    END IF;
    SELECT coalesce(max(r.revision), 1)
    INTO last
    FROM {{p}}outbox_revision r
    WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence;
    IF last <> p_revision OR (last = 1 AND p_payload IS NULL) THEN RETURN 'changed'; END IF;
    IF p_payload IS NOT NULL THEN
        last := last + 1;
        INSERT INTO {{p}}outbox_revision
            (message_id, aggregate_id, aggregate_sequence, revision, user_name, reason, diff, accepted, payload)
        SELECT p_message, m.aggregate_id, m.aggregate_sequence, last, p_user, p_reason, p_diff,
            string_agg(v.destination, ', ' ORDER BY v.destination), p_payload
        FROM {{p}}producer_outbox v
        WHERE v.message_id = p_message AND v.status = 'Dispatched';
    END IF;
    UPDATE {{p}}outbox_message o
    SET payload = '{"trilha_apagado":{}}'
    WHERE o.message_id = p_message;
    UPDATE {{p}}outbox_revision r
    SET payload = NULL
    WHERE r.aggregate_id = m.aggregate_id
        AND r.aggregate_sequence = m.aggregate_sequence
        AND r.revision < last
        AND r.payload IS NOT NULL;
    texts := ARRAY(
        SELECT a.error_text
        FROM {{p}}outbox_attempt a
        WHERE a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence
        UNION
        SELECT l.error_text
        FROM {{p}}outbox_lane l
        WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id AND l.head_sequence = m.aggregate_sequence);
    UPDATE {{p}}outbox_attempt a
    SET error_text = NULL
    WHERE a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence;
    UPDATE {{p}}outbox_lane l
    SET error_text = NULL
    WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id AND l.error_text = ANY (texts);
    -- The holder of an expired lease may still wake up, and must settle nothing.
    UPDATE {{p}}outbox_lane l
    SET state = 'R', attempts = l.attempts + 1, lease_owner = NULL, due_at = clock_timestamp()
    WHERE l.tenant_id = m.tenant_id
        AND l.aggregate_id = m.aggregate_id
        AND l.state = 'L'
        AND l.head_sequence <= m.aggregate_sequence
        AND (m.destinations >> l.destination) & 1 = 1;
    UPDATE {{p}}outbox_breaker b
    SET error_text = NULL, version = b.version + 1
    WHERE b.error_text = ANY (texts);
    UPDATE {{p}}outbox_receipt f
    SET note = NULL
    WHERE f.message_id = p_message AND f.source <> 'correction' AND f.note IS NOT NULL;
    UPDATE {{p}}outbox_operation o
    SET reconciliation = '[removed]'
    WHERE o.aggregate_id = m.aggregate_id
        AND o.aggregate_sequence = m.aggregate_sequence
        AND o.action = 'trilha.outbox-message.discarded';
    INSERT INTO {{p}}outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
    VALUES ('trilha.outbox-message.corrected', m.aggregate_id, m.aggregate_sequence, p_message, p_user, p_reason);
    RETURN 'erased';
END
$$;

-- A message's status at each destination, and the texts that may quote its payload. No locks.
-- Index: those on message_id, and the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_message(p_search uuid, p_message uuid)
    RETURNS TABLE (kind text, destination text, content text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT {{p}}outbox_subject_check(p_search);
    SELECT 'delivery', v.destination, v.status
    FROM {{p}}producer_outbox v
    WHERE v.message_id = p_message
    UNION ALL
    SELECT x.kind, d.name, x.content
    FROM {{p}}outbox_message m
    CROSS JOIN LATERAL (
        SELECT 'attempt', a.destination, a.error_text
        FROM {{p}}outbox_attempt a
        WHERE a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence
        UNION
        SELECT 'attempt', w.destination, nullif(w.body, '')
        FROM {{p}}outbox_answer w
        WHERE w.aggregate_id = m.aggregate_id AND w.aggregate_sequence = m.aggregate_sequence
        UNION
        SELECT 'receipt', f.destination, f.note
        FROM {{p}}outbox_receipt f
        WHERE f.message_id = m.message_id AND f.source <> 'correction'
        UNION
        SELECT 'receipt', o.destination, nullif(o.reconciliation, '[removed]')
        FROM {{p}}outbox_operation o
        WHERE o.aggregate_id = m.aggregate_id
            AND o.aggregate_sequence = m.aggregate_sequence
            AND o.action = 'trilha.outbox-message.discarded') x (kind, destination, content)
    JOIN {{p}}outbox_destination d ON d.destination = x.destination
    WHERE m.message_id = p_message AND x.content IS NOT NULL
$$;

-- The next messages of a tenant (NULL: all), each with its last content and a JSON array of the earlier ones. It reads
-- at most 5000 rows, and returns the last of them without a payload if that is of another tenant. No locks.
-- Index: the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_page(p_search uuid, p_tenant text, p_aggregate bigint, p_sequence bigint,
    p_limit bigint)
    RETURNS TABLE (aggregate_id bigint, aggregate_sequence bigint, message_id uuid, tenant_id text, message_type text,
        version text, origin text, aggregate_key text, created_us bigint, revision bigint, payload text, earlier text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET jit = off AS $$
    SELECT {{p}}outbox_subject_check(p_search);
    SELECT m.aggregate_id, m.aggregate_sequence, m.message_id, m.tenant_id, m.message_type, m.version, m.origin,
        m.aggregate_key, (extract(epoch FROM coalesce(m.written_at, m.created_at)) * 1000000)::bigint,
        coalesce(r.revision, 1), CASE WHEN m.wanted THEN coalesce(r.payload, m.payload) END,
        CASE
            WHEN m.wanted AND r.revision IS NOT NULL
                THEN array_to_json(m.payload
                    || ARRAY(
                        SELECT e.payload
                        FROM {{p}}outbox_revision e
                        WHERE e.aggregate_id = m.aggregate_id
                            AND e.aggregate_sequence = m.aggregate_sequence
                            AND e.revision < r.revision
                        ORDER BY e.revision))::text
        END
    FROM (
        SELECT w.*
        FROM (
            SELECT j.*, p_tenant IS NULL OR j.tenant_id = p_tenant COLLATE "C" AS wanted,
                row_number() OVER (ORDER BY j.aggregate_id, j.aggregate_sequence) AS n
            FROM {{p}}outbox_message j
            WHERE (j.aggregate_id, j.aggregate_sequence) > (p_aggregate, p_sequence)
            ORDER BY j.aggregate_id, j.aggregate_sequence
            LIMIT 5000) w
        WHERE w.wanted OR w.n = 5000
        LIMIT p_limit) m
    LEFT JOIN LATERAL (
        SELECT v.revision, v.payload
        FROM {{p}}outbox_revision v
        WHERE v.aggregate_id = m.aggregate_id AND v.aggregate_sequence = m.aggregate_sequence
        ORDER BY v.revision DESC
        LIMIT 1) r
        ON true
    ORDER BY m.aggregate_id, m.aggregate_sequence
$$;

-- How many of p_erasures, a JSON array of [subject id, time in microseconds], are not applied here and may concern a
-- message or result. No locks. Reads all messages if one is not applied.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_pending(p_erasures jsonb) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT count(*)
    FROM jsonb_array_elements(p_erasures) e
    WHERE CASE
        WHEN NOT EXISTS (
            SELECT FROM {{p}}outbox_subject_erasure x
            WHERE x.subject_id = e ->> 0 AND x.erased_us >= (e ->> 1)::bigint)
            THEN (e ->> 1)::bigint >= (
                SELECT extract(epoch FROM least(
                    (SELECT min(coalesce(m.written_at, m.created_at)) FROM {{p}}outbox_message m),
                    (SELECT min(d.written_at) FROM {{p}}outbox_delayed d),
                    (SELECT min(i.accepted_at) FROM {{p}}inbox_message i WHERE i.result IS NOT NULL))) * 1000000)
    END
$$;
