-- The statements that compare an outbox with a destination and send messages again. Times are microseconds since 1970.

-- name: resend_range
-- statement: reads
-- params: destination text, after_aggregate int, limit int, lost_only bool, message_id uuid
-- row: low int, high int?
-- The range excludes `low`. No row: the destination is unknown.
-- The function's migration names its locks and index.
SELECT f.low, f.high
FROM {{p}}outbox_resend_range($1::text, $2::int8, $3::int8, $4::int8 <> 0, $5::uuid) f;

-- name: resend_plan
-- statement: reads
-- params: destination text, low int, high int, tenant_id text, since_us int, lost_only bool, message_id uuid
-- row: aggregate_id int, first_sequence int, selected int, messages int, corrected int, dead int, leased int,
-- row: purged int
-- The function's migration names its locks and index.
SELECT f.aggregate_id, f.first_sequence, f.selected, f.messages, f.corrected, f.dead, f.leased, f.purged
FROM {{p}}outbox_resend_plan($1::text, $2::int8, $3::int8, $4::text,
    timestamptz 'epoch' + $5::int8 * interval '1 microsecond', $6::int8 <> 0, $7::uuid) f;

-- name: resend_risks
-- statement: reads
-- params: destination text, lanes json, old_before_us int
-- row: too_old int, erased int
-- The function's source names its locks and index.
SELECT f.too_old, f.erased
FROM {{p}}outbox_resend_risks($1::text, $2::text::jsonb, timestamptz 'epoch' + $3::int8 * interval '1 microsecond') f;

-- name: resend_former_state
-- statement: reads
-- params: destination text, former text, type_pattern text, move text
-- row: resent_us int, is_forgotten bool, is_declared bool, are_paused bool
-- The function's source names its locks and index. 0: the former name has not been resent.
SELECT coalesce((extract(epoch FROM f.resent_at) * 1000000)::int8, 0), f.is_forgotten::int::int8,
    f.is_declared::int::int8, f.are_paused::int::int8
FROM {{p}}outbox_resend_former_state($1::text, $2::text, $3::text, $4::text) f;

-- name: resend_former
-- statement: reads
-- params: former text, low int, high int, tenant_id text, since_us int, until_us int, lost_only bool, abandons bool,
-- params: type_pattern text, move text
-- row: found int
-- Deliveries from until_us on are ignored, unless it is 0. Purged messages count only if the resend abandons them.
-- The function's source names its locks and index.
SELECT {{p}}outbox_resend_former($1::text, $2::int8, $3::int8, $4::text,
    timestamptz 'epoch' + $5::int8 * interval '1 microsecond',
    timestamptz 'epoch' + nullif($6::int8, 0) * interval '1 microsecond',
    $7::int8 <> 0, $8::int8 <> 0, $9::text, $10::text)::int::int8;

-- name: resend
-- statement: writes
-- params: destination text, lanes json, user text, reason text, now_us int
-- row: aggregate_id int, head int
-- The function's migration names its locks and index. $5 is for SQLite.
SELECT f.aggregate, f.head
FROM {{p}}outbox_resend($1::text, $2::text::jsonb, $3::text, $4::text) f, (SELECT $5::int8) unused;

-- name: delivered_page
-- statement: reads
-- params: destination text, since_us int, after_aggregate int, after_run int, after_sequence int, high int, limit int
-- row: aggregate_id int, run int, aggregate_sequence int, message_id uuid, tenant_id text, aggregate_type text,
-- row: aggregate_key text, lost int
-- The function's migration names its locks and index.
SELECT f.aggregate_id, f.sequence_from, f.aggregate_sequence, f.message_id, f.tenant_id, f.aggregate_type,
    f.aggregate_key, f.lost
FROM {{p}}outbox_delivered_page($1::text, timestamptz 'epoch' + $2::int8 * interval '1 microsecond', $3::int8, $4::int8,
    $5::int8, $6::int8, $7::int8) f;

-- name: purged_page
-- statement: reads
-- params: destination text, since_us int, low int, high int
-- row: as delivered_page
-- The function's migration names its locks and index.
SELECT f.aggregate_id, f.last_sequence, f.sent_sequence, NULL::uuid, f.tenant_id, f.aggregate_type, f.aggregate_key,
    f.lost
FROM {{p}}outbox_purged_page($1::text, timestamptz 'epoch' + $2::int8 * interval '1 microsecond', $3::int8, $4::int8) f;

-- name: lost_set
-- statement: writes
-- params: destination text, answers json, user text
-- The function's migration names its locks and index.
SELECT FROM {{p}}outbox_lost_set($1::text, $2::text::jsonb, $3::text);

-- name: losses
-- statement: reads
-- row: destination text, messages int, purged_aggregates int
-- The function's migration names its locks and index.
SELECT f.destination, f.messages, f.purged_aggregates FROM {{p}}outbox_losses() f;

-- name: inbox_position
-- statement: reads
-- params: tenant_id text, consumer text, aggregate_type text, aggregate_key text
-- row: last_sequence int
-- The function's migration names its locks and index.
SELECT {{p}}inbox_position($1::text, $2::text, $3::text, $4::text);

-- name: inbox_history
-- statement: reads
-- row: went_back_at time, receives bool, purged_before time, aggregates_purged_before time
-- The function's migration names its locks and index.
SELECT f.went_back_at, f.receives::int::int8, f.purged_before, {{p}}outbox_forgotten_before()
FROM {{p}}inbox_history() f;

-- name: log_history
-- statement: reads
-- row: as inbox_history
-- The function's migration names its locks and index.
SELECT f.went_back_at, f.receives::int::int8, NULL::timestamptz, NULL::timestamptz
FROM core.receiver_history() f;
