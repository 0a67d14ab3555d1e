-- Failures with their causes: the exception's class and location.

-- name: attempts
-- statement: reads
-- params: message_id uuid
-- row: destination text, attempt int?, at time, worker text, error_code text, error_text text,
-- row: cause text, error_class text, error_location text
-- A message without attempts gives one row of NULLs. The routine's file names its locks and index.
SELECT a.destination, a.attempt, a.at, a.worker, a.error_code, a.error_text, a.cause, a.error_class, a.error_location
FROM {{p}}outbox_attempts($1::uuid, NULL) a;

-- name: waits
-- statement: reads
-- params: tenant_id text, heads_max int?
-- row: destination text, tenant_id text, state text, held text, error_code text, cause text, error_class text,
-- row: error_location text, message_type text, error_text text, lanes int, since time, next_at time, has_worker bool,
-- row: is_down bool, only_probes bool, used_attempts bool, breaker_code text, breaker_since time, probe_at time
-- The routine's file names its locks and index.
SELECT w.destination, w.tenant_id, w.state, w.held, w.error_code, w.cause, w.error_class, w.error_location,
    w.message_type, w.error_text, w.lanes, w.since, w.next_at, w.has_worker::int::int8, w.is_down::int::int8,
    w.only_probes::int::int8, w.used_attempts::int::int8, w.breaker_code, w.breaker_since, w.probe_at
FROM {{p}}outbox_waits($1::text, $2::int8) w;

-- name: lanes
-- statement: reads
-- params: tenant_id text, destination text, status text, limit int, cause text, error_code text, before_us int?,
-- params: after_place int?
-- row: destination text, tenant_id text, aggregate_type text, aggregate_key text, status text, head_sequence int,
-- row: message_id uuid, message_type text, attempts int, due_at time, owner text, error_code text, error_text text,
-- row: behind int, head_at time, failed_at time, place int, held text,
-- row: cause text, error_class text, error_location text
-- The routine's file names its locks and index.
SELECT l.destination, l.tenant_id, l.aggregate_type, l.aggregate_key, l.status, l.head_sequence, l.message_id,
    l.message_type, l.attempts, l.due_at, l.owner, l.error_code, l.error_text, l.behind, l.head_at, l.failed_at,
    l.place, l.held, l.cause, l.error_class, l.error_location
FROM {{p}}outbox_lanes($1::text, $2::text, $3::text, $6::text,
    'epoch'::timestamptz + $7::int8 * interval '1 microsecond', $4::int8, $8::int8, $5::text) l;

-- name: letter_groups
-- statement: reads
-- params: colonia text, limit int, by_cause bool, error text, status text
-- row: colonia text, error text, letters int, failed_permanent int, first_at time, last_at time, newest_id int,
-- row: cause text, error_class text, error_location text
-- Groups by error text. With by_cause, it groups by cause, and dead letters without one by the shape of their text.
-- No locks. Index: the one on status and colonia, and the causes' primary key. Reads every unresolved dead letter.
WITH by_text AS (
    SELECT d.colonia COLLATE "C" AS colonia,
        c.cause COLLATE "C" AS cause,
        min(substr(d.mensagem_erro, 1, 200) COLLATE "C") AS error,
        count(*) AS letters,
        count(*) FILTER (WHERE d.status = 'failed_permanent') AS failed_permanent,
        min(d.criado_em) AS first_at, max(d.ultima_tentativa) AS last_at, max(d.id) AS newest_id,
        min(c.error_class) AS error_class, min(c.error_location) AS error_location
    FROM core.dead_letter_queue d
    LEFT JOIN LATERAL (
        SELECT o.cause, o.error_class, o.error_location
        FROM core.dead_letter_cause o
        WHERE $3::int8 <> 0 AND o.dead_letter_id = d.id
        LIMIT 1) c ON true
    WHERE d.status IN ('pendente', 'retrying', 'failed_permanent')
        AND ($1::text IS NULL OR d.colonia = $1::text)
        AND ($4::text IS NULL
            OR substr(d.mensagem_erro, 1, 200) = $4::text
            OR ($4::text LIKE '%#%' AND core.error_shape(substr(d.mensagem_erro, 1, 200)) = $4::text))
        AND ($5::text IS NULL OR d.status || '' = $5::text)
    GROUP BY 1, 2, CASE WHEN c.cause IS NULL THEN substr(d.mensagem_erro, 1, 200) END
)
SELECT t.colonia,
    CASE WHEN count(*) = 1 THEN min(t.error) ELSE core.error_shape(min(t.error)) END AS group_error,
    sum(t.letters)::int8, sum(t.failed_permanent)::int8, min(t.first_at), max(t.last_at), max(t.newest_id),
    coalesce(t.cause, 'none') AS group_cause,
    min(t.error_class), min(t.error_location)
FROM by_text t
GROUP BY t.colonia, t.cause, CASE WHEN $3::int8 <> 0 THEN core.error_shape(t.error) ELSE t.error END
ORDER BY sum(t.letters) DESC, t.colonia, group_error, group_cause
LIMIT $2::int8;

-- name: letter_causes
-- statement: reads
-- params: ids json
-- row: id int, cause text, error_class text, error_location text
-- No locks. Index: the primary key.
SELECT c.dead_letter_id, c.cause, c.error_class, c.error_location
FROM core.dead_letter_cause c
WHERE c.dead_letter_id = ANY (ARRAY(SELECT pg_catalog.jsonb_array_elements_text($1::text::jsonb)::int8))
ORDER BY 1;
