-- The statements about delayed messages.

-- name: delayed_next
-- statement: reads
-- row: until_us int
-- NULL: none can be promoted.
-- The function's migration names its locks and index.
SELECT {{p}}outbox_delayed_next();

-- name: delayed_promote
-- statement: writes
-- params: limit int
-- row: handled int
-- The function's migration names its locks and index.
SELECT {{p}}outbox_delayed_promote($1::int8);

-- name: delayed_count
-- statement: reads
-- params: overdue_ms int
-- row: waiting int, overdue int, id_taken int, next_due_at time, late_us int
-- The function's migration names its locks and index.
SELECT f.* FROM {{p}}outbox_delayed_count($1::int8) f;

-- name: delayed_list
-- statement: reads
-- params: taken bool, after_due_us int, after_tie int, after_id uuid, limit int, overdue_ms int, overdue_only bool,
-- params: tenant_id text, key text, message_type text, aggregate_key text, message_id uuid
-- row: message_id uuid, tenant_id text, key text, aggregate_type text, aggregate_key text, message_type text,
-- row: version text, correlation_id uuid, due_at time, written_at time, overdue bool, cursor_us int, cursor_tie int
-- The function's migration names its locks and index.
SELECT f.message_id, f.tenant_id, f.delay_key, f.aggregate_type, f.aggregate_key, f.message_type, f.version,
    f.correlation_id, f.due_at, f.written_at, f.overdue::int::int8, (extract(epoch FROM f.due_at) * 1000000)::int8,
    (extract(epoch FROM f.written_at) * 1000000)::int8
FROM {{p}}outbox_delayed_list($1::int8 <> 0, 'epoch'::timestamptz + ($2::int8 || ' us')::interval,
    'epoch'::timestamptz + ($3::int8 || ' us')::interval, $4::uuid, $5::int8, $6::int8, $7::int8 <> 0, $8::text,
    $9::text, $10::text, $11::text, $12::uuid) f;

-- name: delayed_cancel
-- statement: writes
-- params: message_id uuid, user text, reason text
-- row: was_waiting int
-- The function's migration names its locks and index.
SELECT {{p}}outbox_delayed_withdraw($1::uuid, $2::text, $3::text)::int::int8;

-- name: delayed_reveal
-- statement: writes
-- params: as delayed_cancel
-- row: payload text
-- The function's migration names its locks and index.
SELECT {{p}}outbox_delayed_reveal($1::uuid, $2::text, $3::text);

-- name: delayed_advance
-- statement: writes
-- params: ms int
-- The function's migration names its locks and index.
SELECT FROM {{p}}outbox_delayed_advance($1::int8) f;

-- name: person_delayed_page
-- statement: reads
-- params: search_id uuid, tenant_id text, after_id uuid, limit int
-- row: as person_page
-- The function's migration names its locks and index.
SELECT 0::int8, 0::int8, f.*, NULL::text
FROM {{p}}outbox_subject_delayed_page($1::uuid, $2::text, $3::uuid, $4::int8) f;

-- name: person_delayed_erase
-- statement: writes
-- params: message_id uuid, revision int, payload text, written_us int, user text, reason text, now_us int
-- row: as person_erase
-- The function's migration names its locks and index.
SELECT {{p}}outbox_subject_delayed_erase($1::uuid, $2::int8, $3::text, $4::int8, $5::text, $6::text)
FROM (SELECT $7::int8) unused;
