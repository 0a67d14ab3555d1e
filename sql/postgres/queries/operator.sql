-- The statements of src/store/operator.h, which lists their parameters and columns.

-- name: events_top
-- No locks. Index: the primary key, one entry. In an expired file any number may be an event's.
SELECT coalesce((SELECT max(e.sequence_number) FROM core.event_log e WHERE e.sequence_number < $1::int8),
    (SELECT $1::int8 - 1 FROM (SELECT * FROM core.archive_part o WHERE o.last_sequence >= $1::int8 ORDER BY o.last_sequence LIMIT 1) p
        WHERE p.keys_swept_to IS NOT NULL AND p.first_sequence < $1::int8),
    (SELECT max(a.sequence_number) FROM core.archived_event a WHERE a.sequence_number < $1::int8)) AS sequence_number;

-- name: events_page
-- No locks. Index: the primary key; the expressions keep the planner from every other index.
SELECT e.sequence_number, e.event_id FROM core.event_log e WHERE e.sequence_number > $1::int8 AND e.sequence_number <= $2::int8
    AND ($5::text IS NULL OR e.origem || '' = $5::text) AND ($7::text IS NULL OR e.tenant_id || '' = $7::text)
    AND ($8::text IS NULL OR e.aggregate_type || '' = $8::text) AND ($9::text IS NULL OR e.aggregate_key || '' = $9::text)
    AND ($10::timestamptz IS NULL OR e.timestamp + interval '0' >= $10::timestamptz) AND ($11::timestamptz IS NULL OR e.timestamp + interval '0' <= $11::timestamptz)
ORDER BY e.sequence_number DESC LIMIT $3::int8;

-- name: events_page_of_type
-- No locks. Index: event_log_tipo_sequence_idx; ANY keeps the type in the ORDER BY, which then only that index gives.
SELECT e.sequence_number, e.event_id FROM core.event_log e WHERE e.tipo = ANY (ARRAY[$4::text]) AND e.sequence_number > $1::int8 AND e.sequence_number <= $2::int8
    AND ($5::text IS NULL OR e.origem || '' = $5::text) AND ($7::text IS NULL OR e.tenant_id || '' = $7::text)
    AND ($8::text IS NULL OR e.aggregate_type || '' = $8::text) AND ($9::text IS NULL OR e.aggregate_key || '' = $9::text)
    AND ($10::timestamptz IS NULL OR e.timestamp + interval '0' >= $10::timestamptz) AND ($11::timestamptz IS NULL OR e.timestamp + interval '0' <= $11::timestamptz)
ORDER BY e.tipo DESC, e.sequence_number DESC LIMIT $3::int8;

-- name: events_page_of_correlation
-- No locks. Index: the one on correlacao_id.
SELECT e.sequence_number, e.event_id FROM core.event_log e
WHERE e.correlacao_id = $6::uuid AND e.sequence_number + 0 > $1::int8 AND e.sequence_number + 0 <= $2::int8 AND ($4::text IS NULL OR e.tipo || '' = $4::text)
    AND ($5::text IS NULL OR e.origem || '' = $5::text) AND ($7::text IS NULL OR e.tenant_id || '' = $7::text)
    AND ($8::text IS NULL OR e.aggregate_type || '' = $8::text) AND ($9::text IS NULL OR e.aggregate_key || '' = $9::text)
    AND ($10::timestamptz IS NULL OR e.timestamp + interval '0' >= $10::timestamptz) AND ($11::timestamptz IS NULL OR e.timestamp + interval '0' <= $11::timestamptz)
ORDER BY e.sequence_number + 0 DESC LIMIT $3::int8;

-- name: events_count
-- No locks. Index: the one on tipo and sequence_number.
SELECT count(*) FROM (SELECT 1 FROM core.event_position e WHERE e.tipo = ANY (ARRAY[$4::text]) AND e.sequence_number > $1::int8 AND e.sequence_number <= $2::int8
    ORDER BY e.tipo, e.sequence_number LIMIT $3::int8) x;

-- name: event_ids
-- No locks. Index: a range of those on event_id, in the log and of the archived events.
SELECT e.event_id::text, NULL FROM core.event_position e WHERE e.event_id BETWEEN $1::uuid AND $2::uuid
    AND ($3::text IS NULL OR right(e.event_id::text, 8) = $3::text) ORDER BY e.event_id DESC LIMIT $4::int8;

-- name: correlation_ids
-- No locks. Index: a range of those on correlacao_id.
SELECT e.correlacao_id::text, NULL FROM core.event_position e WHERE e.correlacao_id BETWEEN $1::uuid AND $2::uuid
    AND ($3::text IS NULL OR right(e.correlacao_id::text, 8) = $3::text) GROUP BY e.correlacao_id ORDER BY e.correlacao_id DESC LIMIT $4::int8;

-- name: dead_letter_ids
-- No locks. Index: a range of the one on event_id and colonia.
SELECT d.id::text, d.colonia FROM core.dead_letter_queue d
WHERE d.event_id BETWEEN $1::uuid AND $2::uuid AND ($3::text IS NULL OR right(d.event_id::text, 8) = $3::text)
    AND ($5::text IS NULL OR d.colonia || '' = $5::text) ORDER BY d.id + 0 DESC LIMIT $4::int8;

-- name: forward_holds
-- No locks. Reads the table, which has at most one row for each topic.
SELECT h.topic, h.sequence_number, h.code, h.reason, h.since FROM core.kafka_forward_hold h
WHERE NOT EXISTS (SELECT FROM core.consumer_pause p WHERE p.colonia = 'kafka-forwarder') ORDER BY h.topic;

-- name: forward_holds_store
-- Locks the table's rows.
/* acknowledges nothing */
SELECT FROM core.kafka_forward_holds_store($1::text::jsonb);

-- name: login_store
-- Locks this login's row, and those that have ended. Reads the table. An operator must be able to log in while a synchronous standby is down.
/* acknowledges nothing */
SELECT FROM core.console_login_store($1::text, $2::text, $3::int8);

-- name: login_load
-- No locks. Index: the primary key.
SELECT l.value FROM core.console_login l WHERE l.id = $1::text AND l.ends_at > statement_timestamp();

-- name: audit_top
-- No locks. Index: the primary key, one entry.
SELECT max(a.id) FROM core.audit_log a WHERE a.id < $1::int8;

-- name: audit_page
-- No locks. Index: the primary key; the expressions keep the planner from every other index.
SELECT a.id, a.entity, a.entity_id, a.change_type, a.action, a.user_name, a.metadata::text, a.created_at FROM core.audit_log a
WHERE a.id > $1::int8 AND a.id <= $2::int8 AND ($4::text IS NULL OR a.action || '' = $4::text) AND ($5::text IS NULL OR a.entity || '' = $5::text)
    AND ($6::text IS NULL OR a.entity_id || '' = $6::text) AND ($7::text IS NULL OR a.user_name = $7::text) AND ($8::int8 = 0 OR a.change_type <> 'Accessed')
    AND ($9::timestamptz IS NULL OR a.created_at + interval '0' >= $9::timestamptz) AND ($10::timestamptz IS NULL OR a.created_at + interval '0' <= $10::timestamptz)
ORDER BY a.id DESC LIMIT $3::int8;

-- name: letters_top
-- No locks. Index: the primary key, one entry.
SELECT max(d.id) FROM core.dead_letter_queue d WHERE d.id < $1::int8;

-- name: letters_page
-- No locks. Index: the primary keys.
SELECT d.id, d.sequence_number, d.event_id, coalesce(e.tipo, ''), d.colonia, d.handler_nome, d.mensagem_erro, d.pilha_erro, d.tentativas,
    d.ultima_tentativa, d.status, d.criado_em, d.resolvido_em
FROM core.dead_letter_queue d LEFT JOIN LATERAL (SELECT p.tipo FROM core.event_position p WHERE p.sequence_number = d.sequence_number LIMIT 1) e ON true
WHERE d.id > $1::int8 AND d.id <= $2::int8
    AND ($4::text IS NULL OR d.colonia || '' = $4::text) AND ($5::text IS NULL OR substr(d.mensagem_erro, 1, 200) = $5::text)
    AND ($6::text IS NULL OR d.status || '' = $6::text OR ($6::text = 'unresolved' AND d.status <> 'resolved')
        OR ($6::text = 'dismissed' AND EXISTS (SELECT 1 FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = d.id)))
ORDER BY d.id DESC LIMIT $3::int8;

-- name: letters_page_of_correlation
-- No locks. Index: the log's on correlacao_id, then the one on event_id and colonia.
SELECT d.id, d.sequence_number, d.event_id, coalesce(e.tipo, ''), d.colonia, d.handler_nome, d.mensagem_erro, d.pilha_erro, d.tentativas,
    d.ultima_tentativa, d.status, d.criado_em, d.resolvido_em
FROM core.event_position e JOIN core.dead_letter_queue d ON d.event_id = e.event_id WHERE e.correlacao_id = $7::uuid AND d.id + 0 > $1::int8 AND d.id + 0 <= $2::int8
    AND ($4::text IS NULL OR d.colonia || '' = $4::text) AND ($5::text IS NULL OR substr(d.mensagem_erro, 1, 200) = $5::text)
    AND ($6::text IS NULL OR d.status || '' = $6::text OR ($6::text = 'unresolved' AND d.status <> 'resolved')
        OR ($6::text = 'dismissed' AND EXISTS (SELECT 1 FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = d.id)))
ORDER BY d.id + 0 DESC LIMIT $3::int8;

-- name: letter_groups
-- No locks. Index: the one on status and colonia. Reads every unresolved dead letter.
SELECT d.colonia COLLATE "C", substr(d.mensagem_erro, 1, 200) COLLATE "C", count(*), count(*) FILTER (WHERE d.status = 'failed_permanent'), min(d.criado_em),
    max(d.ultima_tentativa), max(d.id)
FROM core.dead_letter_queue d WHERE d.status IN ('pendente', 'retrying', 'failed_permanent') AND ($1::text IS NULL OR d.colonia = $1::text)
GROUP BY 1, 2 ORDER BY 3 DESC, 1, 2 LIMIT $2::int8;

-- name: letters_to_retry
-- No locks. Index: the one on status and colonia.
SELECT d.id FROM core.dead_letter_queue d WHERE d.status IN ('pendente', 'failed_permanent') AND d.colonia = $1::text
    AND ($2::text IS NULL OR substr(d.mensagem_erro, 1, 200) = $2::text)
ORDER BY d.id + 0 LIMIT $3::int8;

-- name: letters_request
-- Locks the dead letters that it reopens. Index: the primary keys.
SELECT r.request, r.listening::int::int8
FROM core.dead_letters_request($1::text, $2::text::jsonb, $3::text, $4::text, $5::text, $6::text, $7::text, $8::text::jsonb) r;

-- name: letters_requested
-- No locks. Index: the one on unfinished requests.
SELECT DISTINCT j.id::int8 FROM core.reprocess_request r LEFT JOIN LATERAL jsonb_array_elements_text(r.dead_letter_ids) j (id) ON true
WHERE r.colonia = $1::text AND r.grupo = $2::text AND r.status IN ('open', 'taken') AND r.status = 'taken' AND r.token = $3::int8 ORDER BY 1;

-- name: consumer_pauses
-- No locks. Index: the primary key.
SELECT p.colonia, p.paused_at, p.user_name, p.reason FROM core.consumer_pause p WHERE $1::text IS NULL OR p.colonia = $1::text;

-- name: consumer_set_paused
-- Locks the pause's row. Index: the primary keys.
SELECT core.consumer_set_paused($1::text, $2::int8 <> 0, $3::text, $4::text, $5::text, $6::text, $7::text, $8::text, $9::text::jsonb)::int::int8;

-- name: lease_set_retry
-- Locks the lease's row. Index: consumer_lease_pkey.
/* acknowledges nothing */
SELECT core.lease_set_retry($1::text, $2::text, $3::int8, $4::text, $5::int8, $6::int8, $7::int8)::int::int8;

-- name: lease_retries
-- No locks. Reads the leases, one for each colony and group.
SELECT l.colonia, l.grupo, l.holder, l.retry_tipo, l.retry_sequence, l.retry_failures,
    floor(extract(epoch FROM pg_catalog.clock_timestamp() - l.retry_since))::int8
FROM core.consumer_lease l
WHERE l.retry_token = l.token AND l.expires_at > pg_catalog.clock_timestamp() AND ($1::text IS NULL OR l.colonia = $1::text);

-- name: attempts
-- The function's migration names its locks and index.
SELECT f.destination, f.attempt, f.at, f.worker, f.error_code, f.error_text
FROM {{p}}outbox_attempts($1::uuid) f;

-- name: destinations
-- The function's migration names its locks and index.
SELECT f.destination, f.paused_at, f.paused_by, f.pause_reason
FROM {{p}}outbox_destinations() f;

-- name: destination_set_paused
-- The function's migration names its locks and index.
SELECT {{p}}outbox_set_paused($1::text, $2::int8 <> 0, $3::text, $4::text)::int::int8;

-- name: destination_probe
-- The function's migration names its locks and index.
SELECT {{p}}outbox_probe($1::text, $2::text, $3::text)::int::int8;

-- name: blocked
-- The function's migration names its locks and index.
SELECT f.destination, f.state, f.code, f.lanes, f.since, f.error_text, f.tenants, f.tenant_id, f.message_type, f.failing_since, f.next_at
FROM {{p}}outbox_blocked_groups($1::text, $2::int8) f;

-- name: tenants
-- The function's migration names its locks and index.
SELECT f.tenant_id, f.destination, f.lanes, f.dead, f.leased, f.backlog, f.failing, f.paused::int::int8
FROM {{p}}outbox_tenant_backlogs($1::text, $2::int8) f;

-- name: tenant_states
-- The routine's file names its locks and index.
SELECT f.tenant_id, f.destination, f.breaker, f.lanes, f.failures, f.failing_since, f.probe_at, f.retry_at, f.error_code, f.error_text, f.message_type,
    f.paused_at, f.paused_by, f.pause_reason
FROM {{p}}outbox_tenant_states($1::text, $2::int8) f;

-- name: tenant_set_paused
-- The routine's file names its locks and index.
SELECT f.changed, f.known::int::int8 FROM {{p}}outbox_set_tenant_paused($1::text, $2::text, $3::int8 <> 0, $4::text, $5::text) f;

-- name: outages
-- The routine's file names its locks and index.
SELECT f.destination, f.only_tenant, f.probe_at, f.retry_at FROM {{p}}outbox_outages() f;

-- name: needed_release
-- No locks. Index: outbox_migration_pkey.
SELECT m.name::text FROM {{p}}outbox_migration m WHERE pg_catalog.strpos(m.name, '_needs_') > 0 ORDER BY m.name DESC LIMIT 1;

-- name: aggregate_id
-- The function's migration names its locks and index.
SELECT {{p}}outbox_aggregate_id($1::text, $2::text, $3::text);

-- name: message_ids
-- The function's migration names its locks and index.
SELECT f::text, NULL FROM {{p}}outbox_find_ids('message', $1::uuid, $2::uuid, $3::text, $4::int8, $5::text::jsonb) f;

-- name: message_correlation_ids
-- The function's migration names its locks and index.
SELECT f::text, NULL FROM {{p}}outbox_find_ids('correlation', $1::uuid, $2::uuid, $3::text, $4::int8, $5::text::jsonb) f;

-- name: inbox_ids
-- The function's migration names its locks and index.
SELECT f::text, NULL FROM {{p}}outbox_find_ids('inbox', $1::uuid, $2::uuid, $3::text, $4::int8, $5::text::jsonb) f;

-- name: messages_boundary
-- The function's migration names its locks and index.
SELECT {{p}}outbox_message_boundary($1::uuid, $2::uuid, $3::int8);

-- name: aggregates_of_key
-- The function's migration names its locks and index.
SELECT f.tenant_id, f.aggregate_type, f.aggregate_key, f.last_sequence FROM {{p}}outbox_aggregates_of_key($1::text, $2::text, $3::int8) f;

-- name: messages_in_state
-- The function's migration names its locks and index.
SELECT {{p}}outbox_messages_in_state($1::text, $2::int8);

-- name: messages_by_id
-- The function's migration names its locks and index.
SELECT f.message_id, f.tenant_id, f.aggregate_type, f.aggregate_key, f.aggregate_sequence, f.message_type, f.correlation_id, f.created_at, f.deliveries
FROM {{p}}outbox_message_search($1::uuid, $2::uuid, $3::int8, $4::text, $5::text, $6::text, $7::text, $8::uuid, $9::text, $10::text, $11::int8, $12::int8,
    NULL, NULL, NULL) f;

-- name: messages_listed
-- The function's migration names its locks and index.
SELECT f.message_id, f.tenant_id, f.aggregate_type, f.aggregate_key, f.aggregate_sequence, f.message_type, f.correlation_id, f.created_at, f.deliveries
FROM {{p}}outbox_message_search($1::uuid, $2::uuid, $3::int8, $4::text, $5::text, $6::text, $7::text, $8::uuid, $9::text, $10::text, $11::int8, $12::int8,
    $13::text::jsonb, NULL, NULL) f;

-- name: messages_of_aggregate
-- The function's migration names its locks and index.
SELECT f.message_id, f.tenant_id, f.aggregate_type, f.aggregate_key, f.aggregate_sequence, f.message_type, f.correlation_id, f.created_at, f.deliveries
FROM {{p}}outbox_message_search($1::uuid, $2::uuid, $3::int8, $4::text, $5::text, $6::text, $7::text, $8::uuid, $9::text, $10::text, $11::int8, $12::int8,
    $13::text::jsonb, $14::int8, $15::int8) f;

-- name: trail
-- The function's migration names its locks and index.
SELECT f.kind, f.id, f.at, f.action, f.user_name, f.reason, f.message_id, f.destination, f.reconciliation, f.subject, f.row_count
FROM {{p}}outbox_trail($1::int8, $2::int8, $3::int8, $4::uuid) f;

-- name: trail_of_message
-- The function's migration names its locks and index.
SELECT f.kind, f.id, f.at, f.action, f.user_name, f.reason, f.message_id, f.destination, f.reconciliation, f.subject, f.row_count
FROM {{p}}outbox_trail($1::int8, $2::int8, $3::int8, $4::uuid) f;
