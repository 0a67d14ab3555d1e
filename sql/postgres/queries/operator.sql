-- The statements of operators. sql/README.md describes how they are declared.

-- name: events_top
-- statement: reads
-- params: below int
-- row: id int
-- The largest id below the given one.
-- No locks. Index: the primary key, one entry. In an expired file any number may be an event's.
SELECT coalesce((SELECT max(e.sequence_number) FROM core.event_log e WHERE e.sequence_number < $1::int8), (
    SELECT $1::int8 - 1
    FROM (SELECT * FROM core.archive_part o WHERE o.last_sequence >= $1::int8 ORDER BY o.last_sequence LIMIT 1) p
    WHERE p.keys_swept_to IS NOT NULL AND p.first_sequence < $1::int8),
    (SELECT max(a.sequence_number) FROM core.archived_event a WHERE a.sequence_number < $1::int8)) AS sequence_number;

-- name: events_page
-- statement: reads
-- params: after int, until int, limit int, tipo text, origem text, correlacao_id uuid, tenant_id text,
-- params: aggregate_type text, aggregate_key text, from_us time?, to_us time?
-- row: sequence_number int, event_id uuid
-- Newest first. A new filter must be applied to archived rows too, in src/log/archive/browse.c.
-- No locks. Index: the primary key; the expressions keep the planner from every other index.
SELECT e.sequence_number, e.event_id
FROM core.event_log e
WHERE e.sequence_number > $1::int8
    AND e.sequence_number <= $2::int8
    AND ($5::text IS NULL OR e.origem || '' = $5::text)
    AND ($7::text IS NULL OR e.tenant_id || '' = $7::text)
    AND ($8::text IS NULL OR e.aggregate_type || '' = $8::text)
    AND ($9::text IS NULL OR e.aggregate_key || '' = $9::text)
    AND ($10::timestamptz IS NULL OR e.timestamp + interval '0' >= $10::timestamptz)
    AND ($11::timestamptz IS NULL OR e.timestamp + interval '0' <= $11::timestamptz)
ORDER BY e.sequence_number DESC
LIMIT $3::int8;

-- name: events_page_of_type
-- statement: reads
-- params: as events_page
-- row: as events_page
-- No locks. Index: event_log_tipo_sequence_idx; ANY keeps the type in the ORDER BY, which then only that index gives.
SELECT e.sequence_number, e.event_id
FROM core.event_log e
WHERE e.tipo = ANY (ARRAY[$4::text])
    AND e.sequence_number > $1::int8
    AND e.sequence_number <= $2::int8
    AND ($5::text IS NULL OR e.origem || '' = $5::text)
    AND ($7::text IS NULL OR e.tenant_id || '' = $7::text)
    AND ($8::text IS NULL OR e.aggregate_type || '' = $8::text)
    AND ($9::text IS NULL OR e.aggregate_key || '' = $9::text)
    AND ($10::timestamptz IS NULL OR e.timestamp + interval '0' >= $10::timestamptz)
    AND ($11::timestamptz IS NULL OR e.timestamp + interval '0' <= $11::timestamptz)
ORDER BY e.tipo DESC, e.sequence_number DESC
LIMIT $3::int8;

-- name: events_page_of_correlation
-- statement: reads
-- params: as events_page
-- row: as events_page
-- No locks. Index: the one on correlacao_id.
SELECT e.sequence_number, e.event_id
FROM core.event_log e
WHERE e.correlacao_id = $6::uuid
    AND e.sequence_number + 0 > $1::int8
    AND e.sequence_number + 0 <= $2::int8
    AND ($4::text IS NULL OR e.tipo || '' = $4::text)
    AND ($5::text IS NULL OR e.origem || '' = $5::text)
    AND ($7::text IS NULL OR e.tenant_id || '' = $7::text)
    AND ($8::text IS NULL OR e.aggregate_type || '' = $8::text)
    AND ($9::text IS NULL OR e.aggregate_key || '' = $9::text)
    AND ($10::timestamptz IS NULL OR e.timestamp + interval '0' >= $10::timestamptz)
    AND ($11::timestamptz IS NULL OR e.timestamp + interval '0' <= $11::timestamptz)
ORDER BY e.sequence_number + 0 DESC
LIMIT $3::int8;

-- name: events_count
-- statement: reads
-- params: after int, until int, limit int, tipo text
-- row: count int
-- No locks. Index: the one on tipo and sequence_number.
SELECT count(*)
FROM (
    SELECT 1
    FROM core.event_position e
    WHERE e.tipo = ANY (ARRAY[$4::text]) AND e.sequence_number > $1::int8 AND e.sequence_number <= $2::int8
    ORDER BY e.tipo, e.sequence_number
    LIMIT $3::int8) x;

-- name: move_repeats
-- statement: reads
-- params: colonia text, tipo text, after int, cursor int, is_rewind bool, limit int
-- row: beyond_cursor int, dismissed int, dismissed_id int?
-- Of the events that are due after a move to `after`: how many beyond the present cursor were delivered before, and how
-- many have a dismissed dead letter. One row for each of the first of those, or a single row without an id.
-- No locks. Index: the one on a dead letter's colony and sequence number, and the primary keys.
WITH due_letter AS MATERIALIZED (
    SELECT d.id, d.sequence_number,
        EXISTS (SELECT FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = d.id) AS is_dismissed
    FROM core.dead_letter_queue d
    WHERE d.colonia = $1::text
        AND d.sequence_number > $3::int8
        AND (SELECT e.tipo FROM core.event_position e WHERE e.sequence_number = d.sequence_number) = $2::text
        AND ($5::int8 <> 0 OR d.status IN ('pendente', 'retrying') OR EXISTS (
            SELECT FROM core.dead_letter_rewind r
            WHERE r.dead_letter_id = d.id AND r.status = d.status AND r.tentativas = d.tentativas))
), delivered AS (
    SELECT l.sequence_number
    FROM due_letter l
    UNION
    SELECT p.sequence_number
    FROM core.consumer_progress p
    WHERE $5::int8 <> 0 AND p.colonia = $1::text AND p.tipo = $2::text AND p.finished AND p.sequence_number > $3::int8
), total AS (
    SELECT (SELECT count(*) FROM delivered e WHERE e.sequence_number > $4::int8) AS beyond_cursor,
        (SELECT count(*) FROM due_letter l WHERE l.is_dismissed) AS dismissed
)
SELECT t.beyond_cursor, t.dismissed, l.id
FROM total t
LEFT JOIN due_letter l ON l.is_dismissed
ORDER BY l.sequence_number
LIMIT $6::int8;

-- name: event_ids
-- statement: reads
-- params: lowest uuid, highest uuid, tail text, limit int, scope text
-- row: id text, colonia text
-- `tail` may be NULL. `scope` is a colony for dead letters, a JSON array of tenants in an outbox, or NULL.
-- No locks. Index: a range of those on event_id, in the log and of the archived events.
SELECT e.event_id::text, NULL
FROM core.event_position e
WHERE e.event_id BETWEEN $1::uuid AND $2::uuid AND ($3::text IS NULL OR right(e.event_id::text, 8) = $3::text)
ORDER BY e.event_id DESC
LIMIT $4::int8;

-- name: correlation_ids
-- statement: reads
-- params: as event_ids
-- row: as event_ids
-- No locks. Index: a range of those on correlacao_id.
SELECT e.correlacao_id::text, NULL
FROM core.event_position e
WHERE e.correlacao_id BETWEEN $1::uuid AND $2::uuid AND ($3::text IS NULL OR right(e.correlacao_id::text, 8) = $3::text)
GROUP BY e.correlacao_id
ORDER BY e.correlacao_id DESC
LIMIT $4::int8;

-- name: dead_letter_ids
-- statement: reads
-- params: as event_ids
-- row: as event_ids
-- No locks. Index: a range of the one on event_id and colonia.
SELECT d.id::text, d.colonia
FROM core.dead_letter_queue d
WHERE d.event_id BETWEEN $1::uuid AND $2::uuid
    AND ($3::text IS NULL OR right(d.event_id::text, 8) = $3::text)
    AND ($5::text IS NULL OR d.colonia || '' = $5::text)
ORDER BY d.id + 0 DESC
LIMIT $4::int8;

-- name: forward_holds
-- statement: reads
-- row: topic text, sequence_number int, code text, reason text, since time
-- No locks. Reads the table, which has at most one row for each topic.
SELECT h.topic, h.sequence_number, h.code, h.reason, h.since
FROM core.kafka_forward_hold h
WHERE NOT EXISTS (SELECT FROM core.consumer_pause p WHERE p.colonia = 'kafka-forwarder')
ORDER BY h.topic;

-- name: forward_holds_store
-- statement: writes
-- params: holds json
-- Locks the table's rows.
/* acknowledges nothing */
SELECT FROM core.kafka_forward_holds_store($1::text::jsonb);

-- name: login_store
-- statement: writes
-- params: id text, value text, lifetime_s int
-- A NULL value removes the login.
-- Locks this login's row, and those that have ended. Reads the table. An operator must be able to log in while a
-- synchronous standby is down.
/* acknowledges nothing */
SELECT FROM core.console_login_store($1::text, $2::text, $3::int8);

-- name: login_load
-- statement: reads
-- params: id text
-- row: value text
-- No locks. Index: the primary key.
SELECT l.value
FROM core.console_login l
WHERE l.id = $1::text AND l.ends_at > statement_timestamp();

-- name: audit_top
-- statement: reads
-- params: as events_top
-- row: as events_top
-- No locks. Index: the primary key, one entry.
SELECT max(a.id) FROM core.audit_log a WHERE a.id < $1::int8;

-- name: audit_page
-- statement: reads
-- params: after int, until int, limit int, action text, entity text, entity_id text, user text, changes_only bool,
-- params: from_us time?, to_us time?
-- row: id int, entity text, entity_id text, change_type text, action text, user text, metadata json, created_at time
-- No locks. Index: the primary key; the expressions keep the planner from every other index.
SELECT a.id, a.entity, a.entity_id, a.change_type, a.action, a.user_name, a.metadata::text, a.created_at
FROM core.audit_log a
WHERE a.id > $1::int8
    AND a.id <= $2::int8
    AND ($4::text IS NULL OR a.action || '' = $4::text)
    AND ($5::text IS NULL OR a.entity || '' = $5::text)
    AND ($6::text IS NULL OR a.entity_id || '' = $6::text)
    AND ($7::text IS NULL OR a.user_name = $7::text)
    AND ($8::int8 = 0 OR a.change_type <> 'Accessed')
    AND ($9::timestamptz IS NULL OR a.created_at + interval '0' >= $9::timestamptz)
    AND ($10::timestamptz IS NULL OR a.created_at + interval '0' <= $10::timestamptz)
ORDER BY a.id DESC
LIMIT $3::int8;

-- name: audit_actions
-- statement: reads
-- params: limit int
-- row: action text
-- No locks. Skips through the index on action, with one probe for each.
WITH RECURSIVE known (action) AS (
    SELECT min(a.action) FROM core.audit_log a
    UNION ALL
    SELECT (SELECT min(a.action) FROM core.audit_log a WHERE a.action > k.action)
    FROM known k
    WHERE k.action IS NOT NULL
)
SELECT k.action
FROM known k
WHERE k.action IS NOT NULL
LIMIT $1::int8;

-- name: letters_top
-- statement: reads
-- params: as events_top
-- row: as events_top
-- No locks. Index: the primary key, one entry.
SELECT max(d.id) FROM core.dead_letter_queue d WHERE d.id < $1::int8;

-- name: letters_page
-- statement: reads
-- params: after int, until int, limit int, colonia text, error text, status text, correlacao_id uuid, cause text
-- row: id int, sequence_number int, event_id uuid, tipo text, colonia text, handler_nome text, mensagem_erro text,
-- row: pilha_erro text, tentativas int, ultima_tentativa time, status text, criado_em time, resolvido_em time
-- No locks. Index: the primary keys.
SELECT d.id, d.sequence_number, d.event_id, coalesce(e.tipo, ''), d.colonia, d.handler_nome, d.mensagem_erro,
    d.pilha_erro, d.tentativas, d.ultima_tentativa, d.status, d.criado_em, d.resolvido_em
FROM core.dead_letter_queue d
LEFT JOIN LATERAL (SELECT p.tipo FROM core.event_position p WHERE p.sequence_number = d.sequence_number LIMIT 1) e
    ON true
WHERE d.id > $1::int8
    AND d.id <= $2::int8
    AND ($4::text IS NULL OR d.colonia || '' = $4::text)
    AND ($5::text IS NULL
        OR substr(d.mensagem_erro, 1, 200) = $5::text
        OR ($5::text LIKE '%#%' AND core.error_shape(substr(d.mensagem_erro, 1, 200)) = $5::text))
    AND ($6::text IS NULL
        OR ($6::text = 'unresolved' AND d.status <> 'resolved')
        OR d.status || '' = $6::text
        OR (d.status || '' = 'resolved' AND $6::text = coalesce(
            (SELECT 'dismissed' FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = d.id), 'resolved_only')))
    AND ($8::text IS NULL
        OR coalesce((SELECT c.cause FROM core.dead_letter_cause c WHERE c.dead_letter_id = d.id), 'none') = $8::text)
ORDER BY d.id DESC
LIMIT $3::int8;

-- name: letters_page_of_correlation
-- statement: reads
-- params: as letters_page
-- row: as letters_page
-- No locks. Index: the log's on correlacao_id, then the one on event_id and colonia.
SELECT d.id, d.sequence_number, d.event_id, coalesce(e.tipo, ''), d.colonia, d.handler_nome, d.mensagem_erro,
    d.pilha_erro, d.tentativas, d.ultima_tentativa, d.status, d.criado_em, d.resolvido_em
FROM core.event_position e
JOIN core.dead_letter_queue d ON d.event_id = e.event_id
WHERE e.correlacao_id = $7::uuid
    AND d.id + 0 > $1::int8
    AND d.id + 0 <= $2::int8
    AND ($4::text IS NULL OR d.colonia || '' = $4::text)
    AND ($5::text IS NULL
        OR substr(d.mensagem_erro, 1, 200) = $5::text
        OR ($5::text LIKE '%#%' AND core.error_shape(substr(d.mensagem_erro, 1, 200)) = $5::text))
    AND ($6::text IS NULL
        OR ($6::text = 'unresolved' AND d.status <> 'resolved')
        OR d.status || '' = $6::text
        OR (d.status || '' = 'resolved' AND $6::text = coalesce(
            (SELECT 'dismissed' FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = d.id), 'resolved_only')))
    AND ($8::text IS NULL
        OR coalesce((SELECT c.cause FROM core.dead_letter_cause c WHERE c.dead_letter_id = d.id), 'none') = $8::text)
ORDER BY d.id + 0 DESC
LIMIT $3::int8;

-- name: letters_to_retry
-- statement: reads
-- params: colonia text, error text, limit int, cause text, after_id int, status text, with_type bool
-- row: id int, sequence_number int, tipo text
-- No locks. Index: the one on status and colonia, and the log's primary key.
SELECT d.id, d.sequence_number,
    (SELECT p.tipo FROM core.event_position p WHERE $7::int8 <> 0 AND p.sequence_number = d.sequence_number LIMIT 1)
FROM core.dead_letter_queue d
WHERE d.status IN ('pendente', 'failed_permanent')
    AND ($6::text IS NULL OR d.status || '' = $6::text)
    AND d.colonia = $1::text
    AND ($2::text IS NULL
        OR substr(d.mensagem_erro, 1, 200) = $2::text
        OR ($2::text LIKE '%#%' AND core.error_shape(substr(d.mensagem_erro, 1, 200)) = $2::text))
    AND ($4::text IS NULL
        OR coalesce((SELECT c.cause FROM core.dead_letter_cause c WHERE c.dead_letter_id = d.id), 'none') = $4::text)
    AND d.id + 0 > $5::int8
ORDER BY d.id + 0
LIMIT $3::int8;

-- name: letters_request
-- statement: writes
-- params: colonia text, ids json, audit audit
-- row: request int, listening bool
-- Locks the dead letters that it reopens. Index: the primary keys.
SELECT r.request, r.listening::int::int8
FROM core.dead_letters_request($1::text, $2::text::jsonb, $3::text, $4::text, $5::text, $6::text, $7::text,
    $8::text::jsonb) r;

-- name: letters_requested
-- statement: reads
-- params: lease lease
-- row: id int
-- A NULL id stands for all dead letters.
-- No locks. Index: the one on unfinished requests.
SELECT DISTINCT j.id::int8
FROM core.reprocess_request r
LEFT JOIN LATERAL jsonb_array_elements_text(r.dead_letter_ids) j (id) ON true
WHERE r.colonia = $1::text
    AND r.grupo = $2::text
    AND r.status IN ('open', 'taken')
    AND r.status = 'taken'
    AND r.token = $3::int8
ORDER BY 1;

-- name: request_holders
-- statement: reads
-- params: request int
-- row: count int, paused bool
-- The running processes that have yet to finish a request. No locks. Index: the one on request, and the primary keys.
SELECT count(l.grupo), (count(p.colonia) > 0)::int::int8
FROM core.reprocess_request r
LEFT JOIN core.consumer_lease l ON (l.colonia, l.grupo) = (r.colonia, r.grupo)
    AND r.status IN ('open', 'taken') AND l.expires_at > pg_catalog.clock_timestamp()
LEFT JOIN core.consumer_pause p ON p.colonia = r.colonia
WHERE r.request = $1::int8;

-- name: consumer_pauses
-- statement: reads
-- params: colonia text
-- row: colonia text, paused_at time, user text, reason text
-- No locks. Index: the primary key.
SELECT p.colonia, p.paused_at, p.user_name, p.reason
FROM core.consumer_pause p
WHERE $1::text IS NULL OR p.colonia = $1::text;

-- name: consumer_set_paused
-- statement: writes
-- params: colonia text, paused bool, reason text, audit audit
-- row: changed int
-- NULL or no row: the colony is unknown.
-- Locks the pause's row. Index: the primary keys.
SELECT core.consumer_set_paused($1::text, $2::int8 <> 0, $3::text, $4::text, $5::text, $6::text, $7::text, $8::text,
    $9::text::jsonb)::int::int8;

-- name: lease_set_retry
-- statement: writes
-- params: lease lease, tipo text, sequence_number int, failures int, failing_ms int, error text, cause text,
-- params: error_class text, error_location text
-- Locks the lease's row. Index: consumer_lease_pkey.
/* acknowledges nothing */
SELECT FROM core.lease_set_retry($1::text, $2::text, $3::int8, $4::text, $5::int8, $6::int8, $7::int8,
    $8::text, $9::text, $10::text, $11::text);

-- name: lease_retries
-- statement: reads
-- params: colonia text
-- row: colonia text, grupo text, holder text, tipo text, sequence_number int, failures int, seconds int,
-- row: error text, cause text, error_class text, error_location text
-- No locks. Reads the leases, one for each colony and group.
SELECT l.colonia, l.grupo, l.holder, l.retry_tipo, l.retry_sequence, l.retry_failures,
    floor(extract(epoch FROM pg_catalog.clock_timestamp() - l.retry_since))::int8,
    l.retry_error, l.retry_cause, l.retry_error_class, l.retry_error_location
FROM core.consumer_lease l
WHERE l.retry_token = l.token
    AND l.expires_at > pg_catalog.clock_timestamp()
    AND ($1::text IS NULL OR l.colonia = $1::text);

-- name: destinations
-- statement: reads
-- row: destination text, paused_at time, paused_by text, pause_reason text
-- The function's migration names its locks and index.
SELECT f.destination, f.paused_at, f.paused_by, f.pause_reason
FROM {{p}}outbox_destinations() f;

-- name: destination_set_paused
-- statement: writes
-- params: destination text, paused bool, user text, reason text
-- row: changed int
-- No row: the destination is unknown.
-- The function's migration names its locks and index.
SELECT {{p}}outbox_set_paused($1::text, $2::int8 <> 0, $3::text, $4::text)::int::int8;

-- name: destination_probe
-- statement: writes
-- params: destination text, user text, reason text
-- row: was_failing int
-- No row: the destination is unknown.
-- The function's migration names its locks and index.
SELECT {{p}}outbox_probe($1::text, $2::text, $3::text)::int::int8;

-- name: tenants
-- statement: reads
-- params: tenant_id text, limit int
-- row: tenant_id text, destination text, lanes int, dead int, leased int, backlog int, failing int, paused bool
-- The function's migration names its locks and index.
SELECT f.tenant_id, f.destination, f.lanes, f.dead, f.leased, f.backlog, f.failing, f.paused::int::int8
FROM {{p}}outbox_tenants($1::text, $2::int8, NULL) f;

-- name: tenant_states
-- statement: reads
-- params: tenant_id text, limit int
-- row: tenant_id text, destination text, breaker text, lanes int, failures int, failing_since time, probe_at time,
-- row: retry_at time, error_code text, error_text text, message_type text, paused_at time, paused_by text,
-- row: pause_reason text
-- The routine's file names its locks and index.
SELECT f.tenant_id, f.destination, f.breaker, f.lanes, f.failures, f.failing_since, f.probe_at, f.retry_at,
    f.error_code, f.error_text, f.message_type, f.paused_at, f.paused_by, f.pause_reason
FROM {{p}}outbox_tenant_states($1::text, $2::int8) f;

-- name: tenant_set_paused
-- statement: writes
-- params: tenant_id text, destination text, paused bool, user text, reason text
-- row: changed int, known bool
-- A NULL destination stands for all. No row: the destination is unknown.
-- The routine's file names its locks and index.
SELECT f.changed, f.known::int::int8
FROM {{p}}outbox_set_tenant_paused($1::text, $2::text, $3::int8 <> 0, $4::text, $5::text) f;

-- name: outages
-- statement: reads
-- row: destination text, only_tenant text, probe_at time, retry_at time
-- The routine's file names its locks and index.
SELECT f.destination, f.only_tenant, f.probe_at, f.retry_at FROM {{p}}outbox_outages() f;

-- name: needed_release
-- statement: reads
-- row: migration text
-- The newest mark, or '' if there is none. No row: the table is empty. No locks. Reads the table, which is small.
SELECT CASE WHEN pg_catalog.strpos(m.name, '_needs_') > 0 THEN m.name::text ELSE '' END
FROM {{p}}outbox_migration m
ORDER BY pg_catalog.strpos(m.name, '_needs_') > 0 DESC, m.name DESC
LIMIT 1;

-- name: aggregate_id
-- statement: reads
-- params: tenant_id text, aggregate_type text, aggregate_key text
-- row: id int
-- The function's migration names its locks and index.
SELECT {{p}}outbox_aggregate_id($1::text, $2::text, $3::text);

-- name: message_ids
-- statement: reads
-- params: as event_ids
-- row: as event_ids
-- The function's migration names its locks and index.
SELECT f::text, NULL
FROM {{p}}outbox_find_ids('message', $1::uuid, $2::uuid, $3::text, $4::int8, $5::text::jsonb) f;

-- name: message_correlation_ids
-- statement: reads
-- params: as event_ids
-- row: as event_ids
-- The function's migration names its locks and index.
SELECT f::text, NULL
FROM {{p}}outbox_find_ids('correlation', $1::uuid, $2::uuid, $3::text, $4::int8, $5::text::jsonb) f;

-- name: inbox_ids
-- statement: reads
-- params: as event_ids
-- row: as event_ids
-- The function's migration names its locks and index.
SELECT f::text, NULL
FROM {{p}}outbox_find_ids('inbox', $1::uuid, $2::uuid, $3::text, $4::int8, $5::text::jsonb) f;

-- name: messages_boundary
-- statement: reads
-- params: lowest uuid, highest uuid, offset int
-- row: message_id uuid
-- The function's migration names its locks and index.
SELECT {{p}}outbox_message_boundary($1::uuid, $2::uuid, $3::int8);

-- name: aggregates_of_key
-- statement: reads
-- params: aggregate_key text, tenant_id text, limit int
-- row: tenant_id text, aggregate_type text, aggregate_key text, last_sequence int
-- The function's migration names its locks and index.
SELECT f.tenant_id, f.aggregate_type, f.aggregate_key, f.last_sequence
FROM {{p}}outbox_aggregates_of_key($1::text, $2::text, $3::int8) f;

-- name: messages_in_state
-- statement: reads
-- params: status text, limit int
-- row: message_id uuid
-- At least the messages that have the status, unless it is Dispatched.
-- The function's migration names its locks and index.
SELECT {{p}}outbox_messages_in_state($1::text, $2::int8);

-- name: messages_by_id
-- statement: reads
-- params: as messages_of_aggregate
-- row: as messages_of_aggregate
-- The routine's file names its locks and index.
SELECT f.message_id, f.tenant_id, f.aggregate_type, f.aggregate_key, f.aggregate_sequence, f.message_type,
    f.correlation_id, f.created_at, f.deliveries
FROM {{p}}outbox_messages($1::uuid, $2::uuid, $3::int8, $4::text, $5::text, $6::text, $7::text, $8::uuid, $9::text,
    NULL, NULL, $10::text, $11::int8, $12::int8) f;

-- name: messages_listed
-- statement: reads
-- params: as messages_of_aggregate
-- row: as messages_of_aggregate
-- The routine's file names its locks and index.
SELECT f.message_id, f.tenant_id, f.aggregate_type, f.aggregate_key, f.aggregate_sequence, f.message_type,
    f.correlation_id, f.created_at, f.deliveries
FROM {{p}}outbox_messages($1::uuid, $2::uuid, $3::int8, $4::text, $5::text, $6::text, $7::text, $8::uuid, $9::text,
    NULL, NULL, $10::text, $11::int8, $12::int8, $13::text::jsonb) f;

-- name: messages_of_aggregate
-- statement: reads
-- params: lowest uuid, highest uuid, limit int, tenant_id text, aggregate_type text, aggregate_key text,
-- params: message_type text, correlation_id uuid, destination text, status text, from_us int?, to_us int?, ids json,
-- params: aggregate_id int, after_sequence int
-- row: message_id uuid, tenant_id text, aggregate_type text, aggregate_key text, aggregate_sequence int,
-- row: message_type text, correlation_id uuid, created_at time, deliveries text
-- The routine's file names its locks and index.
SELECT f.message_id, f.tenant_id, f.aggregate_type, f.aggregate_key, f.aggregate_sequence, f.message_type,
    f.correlation_id, f.created_at, f.deliveries
FROM {{p}}outbox_messages($1::uuid, $2::uuid, $3::int8, $4::text, $5::text, $6::text, $7::text, $8::uuid, $9::text,
    $14::int8, $15::int8, $10::text, $11::int8, $12::int8, $13::text::jsonb) f;

-- name: trail
-- statement: reads
-- params: below_operation int, below_maintenance int, limit int, message_id uuid
-- row: is_maintenance bool, id int, at time, action text, user text, reason text, message_id uuid, destination text,
-- row: reconciliation text, subject text, rows int?
-- The function's migration names its locks and index.
SELECT f.kind, f.id, f.at, f.action, f.user_name, f.reason, f.message_id, f.destination, f.reconciliation, f.subject,
    f.row_count
FROM {{p}}outbox_trail($1::int8, $2::int8, $3::int8, $4::uuid) f;

-- name: trail_of_message
-- statement: reads
-- params: as trail
-- row: as trail
-- The function's migration names its locks and index.
SELECT f.kind, f.id, f.at, f.action, f.user_name, f.reason, f.message_id, f.destination, f.reconciliation, f.subject,
    f.row_count
FROM {{p}}outbox_trail($1::int8, $2::int8, $3::int8, $4::uuid) f;
