-- The statements of src/store/operator.h that compare an outbox with a destination and send messages again. Times are microseconds since 1970.

-- name: resend_range
-- The function's migration names its locks and index.
SELECT f.low, f.high FROM {{p}}outbox_resend_range($1::text, $2::int8, $3::int8, $4::int8 <> 0, $5::uuid) f;

-- name: resend_plan
-- The function's migration names its locks and index.
SELECT f.aggregate_id, f.first_sequence, f.selected, f.messages, f.corrected, f.dead, f.leased, f.purged
FROM {{p}}outbox_resend_plan($1::text, $2::int8, $3::int8, $4::text, timestamptz 'epoch' + $5::int8 * interval '1 microsecond', $6::int8 <> 0, $7::uuid) f;

-- name: resend_risks
-- The function's source names its locks and index.
SELECT f.too_old, f.erased FROM {{p}}outbox_resend_risks($1::text, $2::text::jsonb, timestamptz 'epoch' + $3::int8 * interval '1 microsecond') f;

-- name: resend
-- The function's migration names its locks and index. $5 is for SQLite.
SELECT f.aggregate, f.head, $5::int8 FROM {{p}}outbox_resend($1::text, $2::text::jsonb, $3::text, $4::text) f;

-- name: delivered_page
-- The function's migration names its locks and index.
SELECT f.aggregate_id, f.sequence_from, f.aggregate_sequence, f.message_id, f.tenant_id, f.aggregate_type, f.aggregate_key, f.lost
FROM {{p}}outbox_delivered_page($1::text, timestamptz 'epoch' + $2::int8 * interval '1 microsecond', $3::int8, $4::int8, $5::int8, $6::int8, $7::int8) f;

-- name: purged_page
-- The function's migration names its locks and index.
SELECT f.aggregate_id, f.last_sequence, f.sent_sequence, NULL::uuid, f.tenant_id, f.aggregate_type, f.aggregate_key, f.lost
FROM {{p}}outbox_purged_page($1::text, timestamptz 'epoch' + $2::int8 * interval '1 microsecond', $3::int8, $4::int8) f;

-- name: lost_set
-- The function's migration names its locks and index.
SELECT FROM {{p}}outbox_lost_set($1::text, $2::text::jsonb, $3::text);

-- name: losses
-- The function's migration names its locks and index.
SELECT f.destination, f.messages, f.purged_aggregates FROM {{p}}outbox_losses() f;

-- name: inbox_position
-- The function's migration names its locks and index.
SELECT {{p}}inbox_position($1::text, $2::text, $3::text, $4::text);

-- name: inbox_history
-- The function's migration names its locks and index.
SELECT f.went_back_at, f.receives::int::int8, f.purged_before, {{p}}outbox_forgotten_before() FROM {{p}}inbox_history() f;

-- name: log_history
-- The function's migration names its locks and index.
SELECT f.went_back_at, f.receives::int::int8, NULL::timestamptz, NULL::timestamptz FROM core.receiver_history() f;
