-- Failures with their causes: the exception's class and location.

-- name: attempt_causes
-- statement: reads
-- params: message_id uuid
-- row: destination text, attempt int?, at time, worker text, error_code text, error_text text, cause text, error_class text, error_location text
-- The routine's file names its locks and index.
SELECT f.destination, f.attempt, f.at, f.worker, f.error_code, f.error_text, f.cause, f.error_class, f.error_location FROM {{p}}outbox_attempt_causes($1::uuid) f;

-- name: blocked_causes
-- statement: reads
-- params: tenant_id text, limit int
-- row: destination text, state text, code text, lanes int, since time, error_text text, tenants int, tenant_id text, message_type text,
-- row: failing_since time, next_at time, cause text, error_class text, error_location text
-- The routine's file names its locks and index.
SELECT g.destination, g.state, g.code, g.lanes, g.since, g.error_text, g.tenants, g.tenant_id, g.message_type, g.failing_since, g.next_at,
    g.cause, g.error_class, g.error_location
FROM {{p}}outbox_blocked_causes($1::text, $2::int8, true) g;

-- name: lane_causes
-- statement: reads
-- params: tenant_id text, destination text, status text, limit int, cause text, error_code text, before_us int?, after_place int?
-- row: destination text, tenant_id text, aggregate_type text, aggregate_key text, status text, head_sequence int, message_id uuid, message_type text,
-- row: attempts int, due_at time, owner text, error_code text, error_text text, behind int, head_at time, failed_at time, place int, held text,
-- row: cause text, error_class text, error_location text
-- The routine's file names its locks and index.
SELECT l.destination, l.tenant_id, l.aggregate_type, l.aggregate_key, l.status, l.head_sequence, l.message_id, l.message_type, l.attempts, l.due_at,
    l.owner, l.error_code, l.error_text, l.behind, l.head_at, l.failed_at, l.place, l.held, l.cause, l.error_class, l.error_location
FROM {{p}}outbox_lane_causes($1::text, $2::text, $3::text, $6::text, 'epoch'::timestamptz + $7::int8 * interval '1 microsecond', $4::int8, $8::int8, $5::text) l;

-- name: letter_groups_by_cause
-- statement: reads
-- params: colonia text, limit int
-- row: colonia text, error text, letters int, failed_permanent int, first_at time, last_at time, newest_id int,
-- row: cause text, error_class text, error_location text
-- Dead letters without a cause are grouped by their text.
-- No locks. Index: the one on status and colonia, and the causes' primary key. Reads every unresolved dead letter.
SELECT d.colonia COLLATE "C", min(substr(d.mensagem_erro, 1, 200) COLLATE "C"), count(*), count(*) FILTER (WHERE d.status = 'failed_permanent'), min(d.criado_em),
    max(d.ultima_tentativa), max(d.id), coalesce(c.cause, 'none') COLLATE "C", min(c.error_class), min(c.error_location)
FROM core.dead_letter_queue d
LEFT JOIN LATERAL (SELECT o.cause, o.error_class, o.error_location FROM core.dead_letter_cause o WHERE o.dead_letter_id = d.id LIMIT 1) c ON true
WHERE d.status IN ('pendente', 'retrying', 'failed_permanent') AND ($1::text IS NULL OR d.colonia = $1::text)
GROUP BY 1, 8, CASE WHEN c.cause IS NULL THEN substr(d.mensagem_erro, 1, 200) END ORDER BY 3 DESC, 1, 2, 8 LIMIT $2::int8;

-- name: letter_causes
-- statement: reads
-- params: ids json
-- row: id int, cause text, error_class text, error_location text
-- No locks. Index: the primary key.
SELECT c.dead_letter_id, c.cause, c.error_class, c.error_location FROM core.dead_letter_cause c
WHERE c.dead_letter_id = ANY (ARRAY(SELECT pg_catalog.jsonb_array_elements_text($1::text::jsonb)::int8)) ORDER BY 1;
