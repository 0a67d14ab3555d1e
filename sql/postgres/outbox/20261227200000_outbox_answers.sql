-- A receiver's answer and a transport's error text can quote the payload, so they are read like it: by the operator duty, with an audit row.
-- Attempts keep the whole text. Lanes and breakers keep only the cause that every reader may see.

-- The last failed answer of each destination to a message.
CREATE TABLE {{p}}outbox_answer (
    aggregate_id       bigint      NOT NULL,
    aggregate_sequence bigint      NOT NULL,
    destination        smallint    NOT NULL,
    at                 timestamptz NOT NULL,
    error_code         text,
    status             bigint,              -- of HTTP; NULL: none came
    duration_ms        bigint,
    body               text,
    CONSTRAINT outbox_answer_pkey PRIMARY KEY (aggregate_id, aggregate_sequence, destination)
);
ALTER TABLE {{p}}outbox_answer ALTER COLUMN body SET STATISTICS 0; -- ANALYZE would keep samples that no erasure reaches

-- What every reader may see of an error text: all of it if Trilha wrote it, which the code shows, and a program's exit status. Applying it twice changes nothing.
CREATE FUNCTION {{p}}outbox_public_cause(p_code text, p_text text) RETURNS text LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN coalesce(p_text, '') = '' OR p_code IN (
            'WEBHOOK_ADDRESS', 'WEBHOOK_ANSWER', 'WEBHOOK_CLOSED', 'WEBHOOK_CREDENTIALS', 'WEBHOOK_DESCRIPTORS', 'WEBHOOK_FAILED', 'WEBHOOK_FORBIDDEN',
            'WEBHOOK_GONE', 'WEBHOOK_HELD', 'WEBHOOK_LATE', 'WEBHOOK_NOT_FOUND', 'WEBHOOK_PROXY', 'WEBHOOK_REDIRECT', 'WEBHOOK_REFUSED', 'WEBHOOK_STATUS',
            'WEBHOOK_TLS', 'KAFKA_DENIED', 'KAFKA_MESSAGE_TOO_LARGE', 'KAFKA_PARTITIONS_CHANGED', 'KAFKA_PARTITION_UNAVAILABLE', 'KAFKA_RECORD_INVALID',
            'KAFKA_RECORD_REFUSED', 'KAFKA_SETTINGS_INVALID', 'KAFKA_TIMEOUT', 'KAFKA_TOKEN_UNAVAILABLE', 'KAFKA_TOPIC_MISSING', 'KAFKA_TYPE_UNMAPPED',
            'KAFKA_UNAVAILABLE', 'COMMAND_LATE', 'CREDENTIAL_UNKNOWN', 'HANDLER_TIMED_OUT', 'HANDLERS_STUCK', 'INBOX_CONFLICT', 'INBOX_HELD', 'LEASES_RAN_OUT',
            'MAPPING_INVALID', 'MESSAGE_MALFORMED', 'NO_MEMORY', 'PATH_HELD', 'REACTION_ROLLED_BACK', 'REACTION_TRANSACTION', 'SERVICE_FORBIDDEN',
            'SERVICE_UNPROVEN', 'AGGREGATE_SEQUENCE_REUSED', 'EVENT_CONTENT_DIFFERS', 'EVENT_TYPE_DEPRECATED', 'EVENT_TYPE_NOT_FOUND',
            'EVENT_TYPE_WITHOUT_SCHEMA', 'FIELD_LENGTH', 'NESTED_TOO_DEEP', 'PAYLOAD_INVALID', 'PAYLOAD_NOT_OBJECT', 'PAYLOAD_TOO_LARGE', 'PAYLOAD_UNDECIDED',
            'REDACTION_KEY_MISSING', 'REDACTION_SEAL_UNAVAILABLE', 'REDACTION_SUBJECT_MISSING', 'RESTORE_IN_PROGRESS', 'ROOT_KEY_MISSING', 'SCHEMA_MISSING',
            'SEQUENCE_BEHIND', 'SUBJECT_ERASED', 'VERSION_INVALID', 'STORE_BUSY', 'STORE_CANNOT_OPEN', 'STORE_COMMIT_UNKNOWN', 'STORE_CONNECTIONS',
            'STORE_DENIED', 'STORE_FULL', 'STORE_IO', 'STORE_NOT_INITIALIZED', 'STORE_OUTDATED', 'STORE_READ_ONLY', 'STORE_TIMEOUT', 'STORE_UNAVAILABLE',
            'STORE_UNREACHABLE')
        OR (p_code IN ('COMMAND_FAILED', 'COMMAND_REFUSED') AND p_text ~ '^(exit status|ended by signal) [0-9]{1,3}$')
        OR (p_code = 'COMMAND_FAILED' AND p_text LIKE 'cannot run %: %') THEN p_text
    ELSE coalesce(CASE WHEN p_code IN ('COMMAND_FAILED', 'COMMAND_REFUSED') THEN substring(p_text FROM '^((?:exit status|ended by signal) [0-9]{1,3})[:;] ') END || '; ', '')
        || 'the error text is hidden: run `trilha outbox show ID --answers --reason TEXT`' END
$$;

-- Triggers also cover the workers of earlier releases. That of the lanes runs after the update, since one before it would lock every claimed row twice.
CREATE FUNCTION {{p}}outbox_hide_error_text() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off AS $$
DECLARE
    cause CONSTANT text := {{p}}outbox_public_cause(NEW.error_code, NEW.error_text);
BEGIN
    IF TG_WHEN = 'BEFORE' THEN
        NEW.error_text := cause;
    ELSIF cause <> NEW.error_text THEN
        UPDATE {{p}}outbox_lane l SET error_text = cause WHERE l.ctid = NEW.ctid;
    END IF;
    RETURN NEW;
END
$$;
CREATE TRIGGER outbox_lane_hides_error_text AFTER UPDATE OF error_text ON {{p}}outbox_lane FOR EACH ROW WHEN (NEW.error_text IS NOT NULL)
    EXECUTE FUNCTION {{p}}outbox_hide_error_text();
CREATE TRIGGER outbox_breaker_hides_error_text BEFORE INSERT OR UPDATE OF error_text ON {{p}}outbox_breaker FOR EACH ROW
    EXECUTE FUNCTION {{p}}outbox_hide_error_text();

-- A lane that failed under release 0.1.0 has no attempt that keeps its text.
INSERT INTO {{p}}outbox_answer (aggregate_id, aggregate_sequence, destination, at, error_code, body)
SELECT m.aggregate_id, m.aggregate_sequence, l.destination, coalesce(l.failed_at, now()), l.error_code, l.error_text
FROM {{p}}outbox_lane l JOIN {{p}}outbox_message m ON (m.aggregate_id, m.aggregate_sequence) = (l.aggregate_id, l.head_sequence)
WHERE l.error_text IS NOT NULL AND l.error_text <> {{p}}outbox_public_cause(l.error_code, l.error_text) AND NOT EXISTS (SELECT FROM {{p}}outbox_attempt a
    WHERE (a.aggregate_id, a.aggregate_sequence, a.destination, a.error_text) = (l.aggregate_id, l.head_sequence, l.destination, l.error_text));
UPDATE {{p}}outbox_lane l SET error_text = {{p}}outbox_public_cause(l.error_code, l.error_text)
WHERE l.error_text IS NOT NULL AND l.error_text <> {{p}}outbox_public_cause(l.error_code, l.error_text);
UPDATE {{p}}outbox_breaker b SET error_text = b.error_text WHERE b.error_text IS NOT NULL;

-- A message's failed attempts, oldest first. One row of NULLs if it has none; no row if there is no such message.
CREATE OR REPLACE FUNCTION {{p}}outbox_attempts(p_message uuid)
    RETURNS TABLE (destination text, attempt bigint, at timestamptz, worker text, error_code text, error_text text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT d.name, a.attempt, a.at, a.worker, a.error_code, {{p}}outbox_public_cause(a.error_code, a.error_text) FROM {{p}}outbox_message m
    LEFT JOIN {{p}}outbox_attempt a ON a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence
    LEFT JOIN {{p}}outbox_destination d ON d.destination = a.destination
    WHERE m.message_id = p_message ORDER BY a.at, d.name, a.attempt
$$;

-- p_answers is a JSON array of objects. A row is stored only under its lane's lease, so never after an erasure. One without a duration is the error text of a
-- failure that costs no attempt, and is stored if it is hidden. Locks: the lanes, in the order in which a settle takes them. Index: outbox_lane_leased.
CREATE FUNCTION {{p}}outbox_answers_store(p_destination text, p_answers jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    d CONSTANT smallint := {{p}}outbox_destination_number(p_destination);
    a record;
BEGIN
    FOR a IN SELECT * FROM jsonb_to_recordset(p_answers)
            x (tenant text, aggregate bigint, sequence bigint, token bigint, code text, status bigint, duration_ms bigint, body text)
        WHERE x.duration_ms IS NOT NULL OR x.body <> {{p}}outbox_public_cause(x.code, x.body) ORDER BY x.aggregate
    LOOP
        PERFORM FROM {{p}}outbox_lane l WHERE l.destination = d AND l.tenant_id = a.tenant COLLATE "C" AND l.state = 'L' AND l.aggregate_id = a.aggregate
            AND l.lease_token = a.token FOR SHARE;
        CONTINUE WHEN NOT FOUND;
        INSERT INTO {{p}}outbox_answer VALUES (a.aggregate, a.sequence, d, clock_timestamp(), a.code, a.status, a.duration_ms, a.body)
        ON CONFLICT ON CONSTRAINT outbox_answer_pkey DO UPDATE SET at = excluded.at, error_code = excluded.error_code, status = excluded.status,
            duration_ms = excluded.duration_ms, body = excluded.body;
    END LOOP;
END
$$;

-- A message's attempts with their whole texts, oldest first, then its answers, which have no attempt number. Writes the audit row.
CREATE FUNCTION {{p}}outbox_attempts_reveal(p_message uuid, p_user text, p_reason text)
    RETURNS TABLE (destination text, attempt bigint, at timestamptz, worker text, error_code text, content text, status bigint, duration_ms bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    m record;
BEGIN
    SELECT o.aggregate_id, o.aggregate_sequence INTO m FROM {{p}}outbox_message o WHERE o.message_id = p_message;
    IF NOT FOUND THEN RETURN; END IF;
    INSERT INTO {{p}}outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason, reconciliation)
    VALUES ('trilha.outbox-message.revealed', m.aggregate_id, m.aggregate_sequence, p_message, p_user, p_reason, 'error texts and answers');
    RETURN NEXT; -- a row of NULLs: the message exists
    RETURN QUERY SELECT d.name, x.attempt, x.at, x.worker, x.error_code, x.error_text, x.status, x.duration_ms FROM (
        SELECT a.destination, a.attempt, a.at, a.worker, a.error_code, a.error_text, NULL::bigint AS status, NULL::bigint AS duration_ms
        FROM {{p}}outbox_attempt a WHERE (a.aggregate_id, a.aggregate_sequence) = (m.aggregate_id, m.aggregate_sequence)
        UNION ALL SELECT w.destination, NULL, w.at, NULL, w.error_code, w.body, w.status, w.duration_ms
        FROM {{p}}outbox_answer w WHERE (w.aggregate_id, w.aggregate_sequence) = (m.aggregate_id, m.aggregate_sequence)) x
    JOIN {{p}}outbox_destination d ON d.destination = x.destination ORDER BY x.attempt IS NULL, x.at, d.name, x.attempt;
END
$$;

-- For each open circuit breaker, the message with the newest answer that has the breaker's error code. No locks. Reads the answers once for each.
CREATE FUNCTION {{p}}outbox_last_answered() RETURNS TABLE (destination text, message_id uuid)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT d.name, m.message_id FROM {{p}}outbox_breaker b JOIN {{p}}outbox_destination d ON d.destination = b.destination
    CROSS JOIN LATERAL (SELECT w.aggregate_id, w.aggregate_sequence FROM {{p}}outbox_answer w WHERE w.destination = b.destination AND w.error_code = b.error_code
        ORDER BY w.at DESC LIMIT 1) x
    JOIN {{p}}outbox_message m ON (m.aggregate_id, m.aggregate_sequence) = (x.aggregate_id, x.aggregate_sequence)
    WHERE b.opened_at IS NOT NULL ORDER BY d.name COLLATE "C"
$$;

-- A purge deletes a message's answers, and so does an erasure, which is the only change of a payload.
CREATE OR REPLACE FUNCTION {{p}}outbox_attempts_purge() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_attempt a USING gone g WHERE a.aggregate_id = g.aggregate_id AND a.aggregate_sequence = g.aggregate_sequence;
    DELETE FROM {{p}}outbox_answer w USING gone g WHERE w.aggregate_id = g.aggregate_id AND w.aggregate_sequence = g.aggregate_sequence;
    RETURN NULL;
END
$$;
CREATE FUNCTION {{p}}outbox_answers_erase() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_answer w WHERE w.aggregate_id = NEW.aggregate_id AND w.aggregate_sequence = NEW.aggregate_sequence;
    RETURN NULL;
END
$$;
CREATE TRIGGER outbox_message_erases_answers AFTER UPDATE OF payload ON {{p}}outbox_message FOR EACH ROW EXECUTE FUNCTION {{p}}outbox_answers_erase();

-- A message's status at each destination, and the texts that may quote its payload. No locks. Index: those on message_id, and the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_message(p_search uuid, p_message uuid) RETURNS TABLE (kind text, destination text, content text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT {{p}}outbox_subject_check(p_search);
    SELECT 'delivery', v.destination, v.status FROM {{p}}producer_outbox v WHERE v.message_id = p_message
    UNION ALL
    SELECT x.kind, d.name, x.content FROM {{p}}outbox_message m CROSS JOIN LATERAL (
        SELECT 'attempt', a.destination, a.error_text FROM {{p}}outbox_attempt a WHERE a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence
        UNION SELECT 'attempt', w.destination, nullif(w.body, '') FROM {{p}}outbox_answer w
            WHERE w.aggregate_id = m.aggregate_id AND w.aggregate_sequence = m.aggregate_sequence
        UNION SELECT 'receipt', f.destination, f.note FROM {{p}}outbox_receipt f WHERE f.message_id = m.message_id AND f.source <> 'correction'
        UNION SELECT 'receipt', o.destination, nullif(o.reconciliation, '[removed]') FROM {{p}}outbox_operation o WHERE o.aggregate_id = m.aggregate_id
            AND o.aggregate_sequence = m.aggregate_sequence AND o.action = 'trilha.outbox-message.discarded') x (kind, destination, content)
    JOIN {{p}}outbox_destination d ON d.destination = x.destination WHERE m.message_id = p_message AND x.content IS NOT NULL
$$;

-- Counts the lane heads that were claimed and have no receipt since their failure. The destination may have the unknown ones; the event log has
-- refused the others at every attempt. No locks. Reads the destination's lanes once.
CREATE FUNCTION {{p}}outbox_unreconciled(p_destination text, p_messages jsonb, OUT unknown bigint, OUT refused bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT count(*) FILTER (WHERE h.refused IS NOT TRUE), count(*) FILTER (WHERE h.refused) FROM (
        SELECT (SELECT bool_and(a.error_code IN ('PAYLOAD_INVALID', 'PAYLOAD_NOT_OBJECT', 'PAYLOAD_TOO_LARGE', 'EVENT_TYPE_NOT_FOUND', 'EVENT_TYPE_DEPRECATED',
                    'EVENT_TYPE_WITHOUT_SCHEMA')) AND count(*) = max(a.attempt)
                FROM {{p}}outbox_attempt a WHERE (a.aggregate_id, a.aggregate_sequence, a.destination) = (m.aggregate_id, m.aggregate_sequence, l.destination))
            AND NOT EXISTS (SELECT FROM {{p}}outbox_operation o WHERE o.aggregate_id = m.aggregate_id AND o.action = 'trilha.outbox-message.resent') AS refused
        FROM jsonb_array_elements_text(p_messages) j (id) JOIN {{p}}outbox_message m ON m.message_id = j.id::uuid
        JOIN {{p}}outbox_lane l ON l.destination = (SELECT {{p}}outbox_destination_number(p_destination)) AND l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id
        WHERE NOT (l.state = 'R' AND l.lease_token = 0) AND NOT EXISTS (SELECT FROM {{p}}outbox_receipt f
            WHERE f.message_id = m.message_id AND f.destination = l.destination AND f.recorded_at >= coalesce(l.failed_at, '-infinity'))) h
$$;
