-- The statements that read a story from one outbox. `correlations`, `ids` and `tenants` are JSON arrays, and absent
-- tenants stand for all.

-- name: story_start
-- statement: reads
-- params: tenant_id text, aggregate_type text, aggregate_key text, limit int
-- row: message_id uuid, correlation_id uuid, created_at time
-- The function's file names its locks and index.
SELECT f.message_id, f.correlation_id, f.created_at
FROM {{p}}outbox_story_start($1::text, $2::text, $3::text, $4::int8) f;

-- name: story_window
-- statement: reads
-- params: correlations json, tenants json, limit int, from uuid, upwards bool, size int
-- row: message_id uuid, is_edge bool
-- The function's file names its locks and index.
SELECT f.message_id, f.is_edge::int::int8
FROM {{p}}outbox_story_window($1::text::jsonb, $2::text::jsonb, $3::int8, $4::uuid, $5::int8 <> 0, $6::int8) f;

-- name: story_waiting
-- statement: reads
-- params: correlations json, tenants json, limit int
-- row: message_id uuid
-- The function's file names its locks and index.
SELECT {{p}}outbox_story_waiting($1::text::jsonb, $2::text::jsonb, $3::int8);

-- name: story_purged_before
-- statement: reads
-- row: before_us int
-- The function's file names its locks and index.
SELECT (extract(epoch FROM {{p}}outbox_story_purged_before()) * 1000000)::int8;

-- name: story_messages
-- statement: reads
-- params: ids json, tenants json
-- row: message_id uuid, correlation_id uuid, causation_id uuid, tenant_id text, aggregate_type text,
-- row: aggregate_key text, aggregate_sequence int, message_type text, origin text, created_at time, destination text,
-- row: status text, head_id uuid, head_type text, head_status text, attempts int, due_at time, failed_at time,
-- row: held text, error_code text, error_class text, error_location text
-- The function's file names its locks and index.
SELECT f.*
FROM {{p}}outbox_story_messages($1::text::jsonb, $2::text::jsonb) f
ORDER BY f.message_id, f.aggregate_sequence, f.destination COLLATE "C";
