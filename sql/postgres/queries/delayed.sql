-- The statements of src/store/operator.h about delayed messages.

-- name: delayed_next
-- The function's migration names its locks and index.
SELECT {{p}}outbox_delayed_next();

-- name: delayed_promote
-- The function's migration names its locks and index.
SELECT {{p}}outbox_delayed_promote($1::int8);

-- name: delayed_count
-- The function's migration names its locks and index.
SELECT f.* FROM {{p}}outbox_delayed_count($1::int8) f;

-- name: delayed_list
-- The function's migration names its locks and index.
SELECT f.message_id, f.tenant_id, f.delay_key, f.aggregate_type, f.aggregate_key, f.message_type, f.version, f.correlation_id, f.due_at, f.written_at,
    f.overdue::int::int8, (extract(epoch FROM f.due_at) * 1000000)::int8, (extract(epoch FROM f.written_at) * 1000000)::int8
FROM {{p}}outbox_delayed_list($1::int8 <> 0, 'epoch'::timestamptz + ($2::int8 || ' us')::interval, 'epoch'::timestamptz + ($3::int8 || ' us')::interval, $4::uuid,
    $5::int8, $6::int8, $7::int8 <> 0, $8::text, $9::text, $10::text, $11::text, $12::uuid) f;

-- name: delayed_cancel
-- The function's migration names its locks and index.
SELECT {{p}}outbox_delayed_withdraw($1::uuid, $2::text, $3::text)::int::int8;

-- name: delayed_reveal
-- The function's migration names its locks and index.
SELECT {{p}}outbox_delayed_reveal($1::uuid, $2::text, $3::text);

-- name: delayed_advance
-- The function's migration names its locks and index.
SELECT FROM {{p}}outbox_delayed_advance($1::int8) f;

-- name: person_delayed_page
-- The function's migration names its locks and index.
SELECT 0::int8, 0::int8, f.*, NULL::text FROM {{p}}outbox_subject_delayed_page($1::uuid, $2::text, $3::uuid, $4::int8) f;

-- name: person_delayed_erase
-- The function's migration names its locks and index.
SELECT {{p}}outbox_subject_delayed_erase($1::uuid, $2::int8, $3::text, $4::int8, $5::text, $6::text), $7::int8;
