-- The statements that find and erase a person's data outside the events. ?20 is the wall clock.

-- name: person_facts
-- No locks. Reads the log without an index, up to its first event with a tenant.
SELECT EXISTS (SELECT 1 FROM core_event_log e WHERE e.tenant_id IS NOT NULL),
    (SELECT count(*) FROM core_kafka_set_aside), EXISTS (SELECT 1 FROM core_outbox_progress);

-- name: person_letters
-- No locks. Index: the one on event_id and colonia.
SELECT d.id, d.event_id, d.colonia, d.status, d.mensagem_erro, d.pilha_erro
FROM core_dead_letter_queue d
WHERE d.event_id IN (SELECT json_extract(j.value, '$[0]') FROM json_each(?1) j)
ORDER BY +d.id;

-- name: person_erasures
-- No locks. Index: the primary key.
SELECT k.subject_id, max(k.erased_at)
FROM core_subject_key k
WHERE k.subject_id > ?1 AND k.erased_at IS NOT NULL
GROUP BY 1
ORDER BY 1
LIMIT ?2;

-- name: person_clear_letters
-- No locks. Index: the primary keys. An archived event may have sealed values.
SELECT d.id, d.sequence_number
FROM core_dead_letter_queue d
WHERE d.id > ?1
    AND mensagem_erro NOT GLOB '*[[]ERROR_TEXT_SEALED]'
    AND mensagem_erro NOT GLOB '*[[]ERROR_TEXT_REMOVED]'
    AND mensagem_erro NOT GLOB 'the handler requires the full payload, *'
    AND coalesce((SELECT e.sealed IS NOT NULL FROM core_event_log e WHERE e.sequence_number = d.sequence_number), true)
ORDER BY d.id
LIMIT ?2;

-- name: person_remove_texts
-- Needs the write transaction. Index: the one on event_id and colonia. Freed pages must keep no copy of the texts.
PRAGMA secure_delete = ON;
UPDATE core_dead_letter_queue
SET mensagem_erro = ?2, pilha_erro = NULL
WHERE event_id IN (SELECT j.value FROM json_each(?1) j)
    AND mensagem_erro NOT GLOB '*[[]ERROR_TEXT_SEALED]'
    AND mensagem_erro NOT GLOB '*[[]ERROR_TEXT_REMOVED]'
    AND mensagem_erro NOT GLOB 'the handler requires the full payload, *';

-- name: person_begin
-- Needs the write transaction, and no index.
INSERT INTO {{p}}outbox_subject_search (id, at_us, subject_id, user_name, reason)
VALUES (?1, ?20, ?2, ?3, ?4)
ON CONFLICT (id) DO NOTHING;
SELECT iif(changes() = 0, -1, EXISTS (SELECT 1 FROM {{p}}outbox_message) OR EXISTS (SELECT 1 FROM {{p}}outbox_delayed));

-- name: person_page
-- No locks. Index: the primary keys.
SELECT m.aggregate_id, m.aggregate_sequence, m.message_id, m.tenant_id, m.message_type, m.version, m.origin,
    m.aggregate_key, coalesce(m.written_us, m.created_us), coalesce(r.revision, 1), coalesce(r.payload, m.payload),
    CASE
        WHEN r.revision IS NOT NULL
            THEN (
                SELECT json_group_array(e.payload)
                FROM (
                    SELECT 1 AS revision, m.payload AS payload
                    UNION ALL
                    SELECT v.revision, v.payload
                    FROM {{p}}outbox_revision v
                    WHERE v.aggregate_id = m.aggregate_id
                        AND v.aggregate_sequence = m.aggregate_sequence
                        AND v.revision < r.revision
                    ORDER BY 1) e)
    END
FROM {{p}}outbox_message m
LEFT JOIN {{p}}outbox_revision r ON r.aggregate_id = m.aggregate_id
    AND r.aggregate_sequence = m.aggregate_sequence
    AND r.revision = (
        SELECT max(v.revision)
        FROM {{p}}outbox_revision v
        WHERE v.aggregate_id = m.aggregate_id AND v.aggregate_sequence = m.aggregate_sequence)
WHERE (m.aggregate_id, m.aggregate_sequence) > (?3, ?4) AND (?2 IS NULL OR m.tenant_id = ?2)
ORDER BY m.aggregate_id, m.aggregate_sequence
LIMIT ?5;

-- name: person_message
-- No locks. Index: those on message_id, and the primary keys.
WITH m AS MATERIALIZED (
    SELECT j.aggregate_id, j.aggregate_sequence
    FROM {{p}}outbox_message j
    WHERE j.message_id = ?2
)
SELECT 'delivery', v.destination, v.status
FROM {{p}}producer_outbox v
WHERE v.message_id = ?2
UNION ALL
SELECT x.kind, d.name, x.content
FROM (
    SELECT 'attempt' AS kind, a.destination, a.error_text AS content
    FROM m
    CROSS JOIN {{p}}outbox_attempt a
    WHERE a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence
    UNION
    SELECT 'attempt', w.destination, nullif(w.body, '')
    FROM m
    CROSS JOIN {{p}}outbox_answer w
    WHERE w.aggregate_id = m.aggregate_id AND w.aggregate_sequence = m.aggregate_sequence
    UNION
    SELECT 'receipt', f.destination, f.note
    FROM {{p}}outbox_receipt f
    WHERE f.message_id = ?2 AND f.source <> 'correction'
    UNION
    SELECT 'receipt', o.destination, nullif(o.reconciliation, '[removed]')
    FROM m
    CROSS JOIN {{p}}outbox_operation o
    WHERE o.aggregate_id = m.aggregate_id
        AND o.aggregate_sequence = m.aggregate_sequence
        AND o.action = 'trilha.outbox-message.discarded') x
JOIN {{p}}outbox_destination d ON d.destination = x.destination
WHERE x.content IS NOT NULL
ORDER BY 1, 2, 3;

-- name: person_erase
-- Needs the write transaction.
-- Index: the one on message_id, and the primary keys. Freed pages must keep no copy of the payload. ?7 is the time, and
-- identifies the operation that this call adds.
PRAGMA secure_delete = ON;
INSERT INTO {{p}}outbox_subject_erase
    (message_id, aggregate_id, aggregate_sequence, destinations, revision, payload, diff, user_name, reason, at_us)
SELECT m.message_id, m.aggregate_id, m.aggregate_sequence, m.destinations, ?2 + (?3 IS NOT NULL), ?3, ?4, ?5, ?6, ?7
FROM {{p}}outbox_message m
WHERE m.message_id = ?1
    AND (?2 > 1 OR ?3 IS NOT NULL)
    AND ?2 = (
        SELECT coalesce(max(r.revision), 1)
        FROM {{p}}outbox_revision r
        WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence)
    AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_destination d
        CROSS JOIN {{p}}outbox_lane l
        WHERE l.destination = d.destination
            AND l.aggregate_id = m.aggregate_id
            AND l.state = 'L'
            AND l.due_us > ?20
            AND l.head_sequence <= m.aggregate_sequence
            AND (m.destinations >> l.destination) & 1 = 1);
SELECT coalesce((
    SELECT CASE
        WHEN EXISTS (
            SELECT 1
            FROM {{p}}outbox_operation o
            WHERE o.id = (SELECT max(x.id) FROM {{p}}outbox_operation x) AND o.message_id = ?1 AND o.at_us = ?7)
            THEN 'erased'
        WHEN ?2 = (
            SELECT coalesce(max(r.revision), 1)
            FROM {{p}}outbox_revision r
            WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence)
            THEN 'leased'
        ELSE 'changed'
    END
    FROM {{p}}outbox_message m
    WHERE m.message_id = ?1),
    'gone');

-- name: person_inbox
-- Needs the write transaction. Index: inbox_message_pkey, one descent for each consumer and message.
PRAGMA secure_delete = ON;
CREATE TEMP TABLE trilha_person_inbox AS WITH RECURSIVE tenant (id) AS (
    SELECT coalesce(?2, (SELECT min(m.tenant_id) FROM {{p}}inbox_message m))
    UNION ALL
    SELECT (SELECT min(m.tenant_id) FROM {{p}}inbox_message m WHERE m.tenant_id > t.id)
    FROM tenant t
    WHERE ?2 IS NULL AND t.id IS NOT NULL),
    receiver (tenant_id, consumer) AS (
        SELECT t.id, ''
        FROM tenant t
        UNION ALL
        SELECT q.tenant_id, (
            SELECT min(m.consumer)
            FROM {{p}}inbox_message m
            WHERE m.tenant_id = q.tenant_id AND m.consumer > q.consumer)
        FROM receiver q
        WHERE q.consumer IS NOT NULL) SELECT i.tenant_id,
    i.consumer, i.message_id, json_extract(j.value, '$[1]') AS digest,
    json_extract(j.value, '$[2]') AS erase FROM receiver q CROSS JOIN json_each(?3) j CROSS JOIN {{p}}inbox_message i
            WHERE i.tenant_id = q.tenant_id
        AND i.consumer = q.consumer
        AND i.message_id = json_extract(j.value, '$[0]');
SELECT i.message_id, i.consumer, i.result
FROM temp.trilha_person_inbox f
CROSS JOIN {{p}}inbox_message i USING (tenant_id, consumer, message_id)
ORDER BY 1, 2;
UPDATE {{p}}inbox_message AS i
SET result = NULL, payload_sha256 = coalesce(f.digest, i.payload_sha256)
FROM temp.trilha_person_inbox f
WHERE f.erase AND i.tenant_id = f.tenant_id AND i.consumer = f.consumer AND i.message_id = f.message_id;
UPDATE {{p}}inbox_repeat AS r
SET payload_sha256 = f.digest
FROM temp.trilha_person_inbox f
WHERE f.erase
    AND r.payload_sha256 <> f.digest
    AND r.tenant_id = f.tenant_id
    AND r.consumer = f.consumer
    AND r.message_id = f.message_id;
DROP TABLE temp.trilha_person_inbox;

-- name: person_pending
-- No locks. Index: the primary key. Reads all messages if an erasure is not applied.
SELECT count(*)
FROM json_each(?1) j
WHERE CASE
    WHEN NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_subject_erasure x
        WHERE x.subject_id = json_extract(j.value, '$[0]') AND x.erased_us >= json_extract(j.value, '$[1]'))
        THEN json_extract(j.value, '$[1]') >= (
            SELECT min(x.us)
            FROM (
                SELECT min(coalesce(m.written_us, m.created_us)) AS us
                FROM {{p}}outbox_message m
                UNION ALL
                SELECT min(d.written_us)
                FROM {{p}}outbox_delayed d
                UNION ALL
                SELECT min(i.accepted_us)
                FROM {{p}}inbox_message i
                WHERE i.result IS NOT NULL) x)
END;

-- name: person_applied
-- Needs the write transaction. Index: the primary key.
INSERT INTO {{p}}outbox_subject_erasure (subject_id, erased_us)
SELECT json_extract(j.value, '$[0]'), json_extract(j.value, '$[1]')
FROM json_each(?1) j
WHERE true
ON CONFLICT (subject_id) DO UPDATE
SET erased_us = max(erased_us, excluded.erased_us);
