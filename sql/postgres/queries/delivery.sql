-- Dead letters, leases, cursors and requests: calls of the functions of migration 20261130020000_delivery, which say their locks.

-- name: dead_letter_fail
-- Share-locks the lease's row when delivered under one, locks the letter's row. Index: dead_letter_queue_event_id_colonia_key.
SELECT f.attempts, core.dead_letter_set_cause($1::uuid, $3::text, CASE WHEN f.attempts IS NOT NULL THEN $10::text END, $11::text, $12::text)
FROM core.dead_letter_fail($1::uuid, $2::int8, $3::text, $4::text, $5::text, $6::text, $7::int8, $8::text, $9::int8) f (attempts);

-- name: dead_letters_fail
-- Locks the dead letters' rows. Index: dead_letter_queue_event_id_colonia_key.
SELECT count(core.dead_letter_set_cause(f.event_id, f.colonia, f.cause, f.error_class, f.error_location))
FROM unnest($1::uuid[], $2::int8[], $3::text[], $4::text[], $5::text[], $6::text[], $8::text[], $9::text[], $10::text[])
    AS f (event_id, sequence_number, colonia, handler, message, stack, cause, error_class, error_location)
WHERE core.dead_letter_fail(f.event_id, f.sequence_number, f.colonia, f.handler, f.message, f.stack, $7::int8, NULL, NULL) IS NOT NULL;

-- name: consumer_fail
-- Key-share-locks the lease's row, locks the anchor's and the letter's. Index: cursor_anchor_pkey, dead_letter_queue_event_id_colonia_key.
SELECT f.attempts, core.dead_letter_set_cause($1::uuid, $3::text, CASE WHEN f.attempts IS NOT NULL THEN $11::text END, $12::text, $13::text)
FROM core.consumer_fail($1::uuid, $2::int8, $3::text, $4::text, $5::text, $6::text, $7::int8, $8::text, $9::int8, $10::int8) f (attempts);

-- name: dead_letter_last_attempt
-- Locks the lease's row. Index: dead_letter_lease_pkey.
SELECT core.dead_letter_last_attempt($1::int8, $2::int8);

-- name: dead_letters_count
-- No locks. Index: dead_letter_queue_status_colonia_idx.
SELECT count(*), coalesce(sum(d.id), 0)::int8 FROM core.dead_letter_queue d WHERE d.status = 'pendente' AND d.colonia = $1::text;

-- name: dead_letter_resolve
-- Locks the letter's row. Index: dead_letter_queue_event_id_colonia_key.
SELECT core.dead_letter_resolve($1::uuid, $2::text);

-- name: dead_letters_take
-- Locks the rows it takes, skips locked ones. Index: dead_letter_queue_colonia_sequence_idx. In the order of their sequence. $7 to $12: the audit row,
-- written when any was taken; a NULL action: none.
/* acknowledges nothing */
WITH t AS MATERIALIZED (SELECT * FROM core.dead_letters_take($1::text, $2::text[], $3::int8[], $4::int8, $5::text, $6::int8)),
told AS (INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    SELECT $7::text, $8::text, $9::text, $10::text, $11::text, $12::text::jsonb WHERE $10::text IS NOT NULL AND EXISTS (SELECT FROM t))
SELECT d.id, d.event_id, d.sequence_number, e.tipo, d.colonia, d.handler_nome, d.mensagem_erro, d.pilha_erro, t.tentativas,
    t.ultima_tentativa, t.status, d.criado_em, d.resolvido_em, t.token
FROM t
JOIN core.dead_letter_queue d ON d.id = t.id CROSS JOIN LATERAL (SELECT p.tipo FROM core.event_position_of(d.event_id) p LIMIT 1) e
ORDER BY d.sequence_number;

-- name: dead_letter_settle
-- Locks the letter's row. Index: dead_letter_queue_pkey.
SELECT core.dead_letter_settle($1::int8, $2::int8, $3::bool, $4::text, $5::text, $6::text, $7::int8);

-- name: dead_letter_settle_failure
-- As dead_letter_settle, with the event, the colony and the cause. Locks the letter's row. Index: dead_letter_queue_pkey.
SELECT f.settled, core.dead_letter_set_cause($8::uuid, $9::text, CASE WHEN f.settled THEN $10::text END, $11::text, $12::text)
FROM core.dead_letter_settle($1::int8, $2::int8, $3::bool, $4::text, $5::text, $6::text, $7::int8) f (settled);

-- name: dead_letter_extend
-- Locks the lease's row. Index: dead_letter_lease_pkey.
SELECT core.dead_letter_extend($1::int8, $2::int8, $3::int8);

-- name: dead_letters_abandoned
-- No locks. Index: dead_letter_queue_status_idx. Asked before dead_letters_recover, so that the common case writes nothing.
SELECT count(*) FROM core.dead_letter_queue d LEFT JOIN core.dead_letter_lease l ON l.dead_letter_id = d.id
WHERE d.status = 'retrying' AND (l.dead_letter_id IS NULL OR l.expires_at <= clock_timestamp());

-- name: dead_letters_recover
-- Locks the rows it returns. Index: dead_letter_queue_status_idx.
/* acknowledges nothing */
SELECT core.dead_letters_recover();

-- name: dead_letter_reopen
-- Locks the letter's row. Index: dead_letter_queue_pkey.
SELECT core.dead_letter_reopen($1::int8, $2::text, $3::text, $4::text, $5::text, $6::text, $7::text::jsonb);

-- name: dead_letters_list
-- $1 after id, $2 limit, $3 id (0: any), $4 colonia, $5 tipo, $6 status, $7 event_id (NULL: any). No locks. Index: dead_letter_queue_pkey, or what the
-- values ask for: planned anew.
SELECT d.id, d.event_id, d.sequence_number, e.tipo, d.colonia, d.handler_nome, d.mensagem_erro, d.pilha_erro, d.tentativas,
    d.ultima_tentativa, d.status, d.criado_em, d.resolvido_em
FROM core.dead_letter_queue d CROSS JOIN LATERAL (SELECT p.tipo FROM core.event_position_of(d.event_id) p LIMIT 1) e
WHERE d.id > $1::int8 AND ($3::int8 = 0 OR d.id = $3) AND ($4::text IS NULL OR d.colonia = $4) AND ($5::text IS NULL OR e.tipo = $5)
    AND ($6::text IS NULL OR d.status = $6 OR ($6 = 'unresolved' AND d.status <> 'resolved')
        OR ($6 IN ('dismissed', 'resolved_only') AND d.status = 'resolved'
            AND ($6 = 'dismissed') = EXISTS (SELECT FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = d.id)))
    AND ($7::uuid IS NULL OR d.event_id = $7)
ORDER BY d.id LIMIT $2::int8;

-- name: dead_letter_stats
-- No locks. Index: dead_letter_queue_status_colonia_idx (specification 000, section 4.5).
SELECT d.colonia, count(*) FROM core.dead_letter_queue d WHERE d.status IN ('pendente', 'retrying') GROUP BY d.colonia
ORDER BY d.colonia COLLATE "C";

-- name: lease_acquire
-- Locks the lease's row. Index: consumer_lease_pkey.
/* acknowledges nothing */
SELECT a.token, a.held_by FROM core.lease_acquire($1::text, $2::text, $3::text, $4::text[], $5::int8) a;

-- name: lease_renew
-- Locks the lease's row. Index: consumer_lease_pkey.
SELECT core.lease_renew($1::text, $2::text, $3::int8, $4::int8, $5::int8, $6::int8);

-- name: lease_begin
-- Locks the lease's row and its anchors. Index: consumer_lease_pkey, cursor_anchor_pkey.
SELECT b.working_token, b.suspect_sequence, b.suspect_attempt FROM core.lease_begin($1::text, $2::text, $3::int8) b;

-- name: lease_record_attempt
-- Locks the lease's row. Index: consumer_lease_pkey.
SELECT core.lease_record_attempt($1::text, $2::text, $3::int8, $4::int8, $5::int8);

-- name: lease_declare
-- Share-locks the lease's row. Index: consumer_lease_pkey, handler_guarantee_pkey.
SELECT core.lease_declare($1::text, $2::text, $3::int8, $4::text, $5::text);

-- name: handlers_list
-- No locks. Reads the leases, one a colony and group.
SELECT h.colonia, h.grupo, h.tipo, h.holder, h.live, h.guarantee, h.because, h.declared_at FROM core.handlers_list() h;

-- name: cursors_prepare
-- Makes schema and table once. Index: colony_schema_pkey.
SELECT core.cursors_prepare($1::text, $2::text);

-- name: cursors_check
-- No locks. Index: cursor_anchor_pkey, event_log_pkey.
SELECT c.tipo, c.last_sequence, c.problem, c.resume_after FROM core.cursors_check($1::text, $2::text[]) c;

-- name: cursor_set
-- Locks the lease's, the anchor's and the cursor's row. Index: their primary keys.
SELECT core.cursor_set($1::text, $2::text, $3::int8, $4::text, $5::text, $6::text, $7::text, $8::text, $9::text::jsonb);

-- name: cursor_rewind
-- Locks as cursor_set. The routine's file names its index.
SELECT core.cursor_rewind($1::text, $2::text, $3::int8, $4::text, $5::text, $6::text, $7::text, $8::text,
    $9::text::jsonb);

-- name: log_has_mark
-- No locks. Index: event_log_pkey, consumer_lease_pkey. $3 to $5: a lease, or token 0.
-- A mark below the oldest event cannot be checked, and hides no event.
SELECT $1::int8 = 0 OR coalesce(
    (SELECT e.event_id = $2::uuid AND e.sequence_number = $1::int8 OR $1::int8 <= core.archive_horizon() FROM core.event_position e WHERE e.sequence_number <= $1::int8
        ORDER BY e.sequence_number DESC LIMIT 1),
    (SELECT true FROM core.event_log e ORDER BY e.sequence_number LIMIT 1), false),
    $5::int8 = 0 OR EXISTS (
        SELECT FROM core.consumer_lease l
        WHERE l.colonia = $3::text AND l.grupo = $4::text AND l.token = $5::int8);

-- name: cursors_seed
-- Share-locks the lease's row. Index: consumer_lease_pkey.
SELECT core.cursors_seed($1::text, $2::text, $3::int8, $4::text[], $5::int8[], $6::text, $7::text, $8::text, $9::text, $10::text,
    $11::text::jsonb);

-- name: cursors_advance
-- Key-share-locks the lease's row, locks the anchors', the cursors' and the letters'. Index: consumer_lease_pkey, consumer_offset_pkey.
SELECT core.cursors_advance($1::text, $2::text, $3::int8, $4::text[], $5::int8[], $6::uuid[]);

-- name: event_finish
-- Key-share-locks the lease's row, locks the event's in consumer_progress and its letter's. Index: their primary keys.
SELECT core.event_finish($1::text, $2::text, $3::int8, $4::int8, $5::text, $6::int8, $7::uuid, $8::int8, $9::text, $10::int8);

-- name: events_due
-- $1 colonia, $2 types, $3 their cursors, $4 limit. No locks. Index: event_log_tipo_sequence_idx, one descent per type, then event_log_pkey and
-- dead_letter_queue_event_id_colonia_key per row of the page. A rare type costs its descent, not the log: ANY as in core.events_of_types.
SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload,
    e.criado_em, e.tenant_id, e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id,
    e.traceparent, e.tracestate, e.digest, e.sealed,
    coalesce(d.status IN ('resolved', 'failed_permanent'), false), coalesce(d.tentativas, 0)
FROM core.events_after_cursors($2::text[], $3::int8[], $4::int8) e
LEFT JOIN core.dead_letter_queue d ON d.event_id = e.event_id AND d.colonia = $1::text
    AND (
        SELECT (r.status, r.tentativas) = (d.status, d.tentativas)
        FROM core.dead_letter_rewind r
        WHERE r.dead_letter_id = d.id) IS NOT TRUE
ORDER BY e.sequence_number;

-- name: consumers_list
-- $1 colonia, NULL: all. No locks. Index: event_log_tipo_sequence_idx, at most 10,000 entries a cursor.
SELECT c.colonia, c.grupo, c.holder, c.live, c.token, c.tipo, c.last_sequence, c.updated_at, coalesce(w.lag, c.lag),
    CASE WHEN w.lag IS NULL THEN c.oldest ELSE w.oldest END, c.problem, c.resume_after,
    c.running_sequence, c.running_ms
FROM core.consumers_status($1::text) c
LEFT JOIN LATERAL core.consumer_lag_without_letters(c.colonia, c.tipo, c.last_sequence, c.lag) w ON true;

-- name: request_create
-- Index: consumer_lease_pkey. $3 to $8: the audit row; a NULL action: none.
WITH told AS (INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    SELECT $3::text, $4::text, $5::text, $6::text, $7::text, $8::text::jsonb WHERE $6::text IS NOT NULL)
SELECT r.request, r.listening FROM core.request_create($1::text, $2::text) r;

-- name: request_waiting
-- No locks. Index: reprocess_request_unfinished_idx.
SELECT core.request_waiting($1::text, $2::text, $3::int8);

-- name: request_take
-- Share-locks the lease's row, locks the requests'. Index: reprocess_request_unfinished_idx.
/* acknowledges nothing */
SELECT core.request_take($1::text, $2::text, $3::int8);

-- name: request_settle
-- Share-locks the lease's row, locks the requests'. Index: reprocess_request_unfinished_idx.
SELECT core.request_settle($1::text, $2::text, $3::int8, $4::int8, $5::int8);

-- name: request_read
-- Rows, rows done, and what they did so far. A holder stores one sum for all requests that it took together, so chosen
-- dead letters are counted by their own state. One whose event was unreadable has failed without an attempt.
-- No locks. Index: reprocess_request_request_idx, and the primary keys.
WITH r AS MATERIALIZED (
    SELECT count(*) AS asked, count(*) FILTER (WHERE q.status = 'done') AS done,
        coalesce(sum(q.reprocessados), 0)::int8 AS succeeded, coalesce(sum(q.failed), 0)::int8 AS failed,
        min(q.created_at) AS since, min(q.dead_letter_ids::text)::jsonb AS ids
    FROM core.reprocess_request q
    WHERE q.request = $1::int8
)
SELECT r.asked, r.done, CASE WHEN r.ids IS NULL THEN r.succeeded ELSE c.succeeded END,
    CASE WHEN r.ids IS NULL THEN r.failed ELSE c.failed END
FROM r, LATERAL (
    SELECT count(*) FILTER (WHERE d.status = 'resolved'
            AND (SELECT true FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = d.id) IS NULL),
        count(*) FILTER (WHERE d.status IN ('pendente', 'failed_permanent')
            AND (d.ultima_tentativa >= r.since OR (r.done = r.asked AND r.failed > 0)))
    FROM core.dead_letter_queue d
    WHERE d.id = ANY (ARRAY(SELECT jsonb_array_elements_text(r.ids)::int8))) c (succeeded, failed);

-- name: request_withdraw
-- Locks the request's rows. Index: reprocess_request_request_idx.
SELECT core.request_withdraw($1::int8);

-- name: watcher_answers
-- The log's part of the watcher's poll. Each array has one element for each question; $5 has the prefix of its outbox, or NULL. No row locks.
SELECT * FROM core.watcher_answers(pg_catalog.array_positions($5::text[], NULL), $1::text[], $2::text[], $3::text[], $4::int8[]);
