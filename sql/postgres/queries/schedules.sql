-- Recurring messages. The functions name their locks.

-- name: schedule_read
-- statement: writes
-- params: name text, cron text, time_zone text, id_seed uuid
-- row: is_in_force bool, now_us int, done_us int, next_us int
-- It also creates the schedule, or puts this definition in force.
SELECT f.is_in_force::int::int8, f.now_us, f.done_us, f.next_us
FROM {{p}}outbox_schedule_read($1::text, $2::text, $3::text, $4::uuid) f;

-- name: schedule_advance
-- statement: writes
-- params: name text, cron text, time_zone text, next_us int, at_us int?, at text, tenant_id text, company_id text,
-- params: aggregate_type text, aggregate_key text, message_type text, version text, origin text, payload text
-- `at` is at_us in RFC 3339.
SELECT
FROM {{p}}outbox_schedule_advance($1::text, $2::text, $3::text, 'epoch'::timestamptz + ($4::int8 || ' us')::interval,
    $6::text::timestamptz, $7::text, $8::text, $9::text, $10::text, $11::text, $12::text, $13::text, $14::text) f,
    (SELECT $5::int8) unused;

-- name: schedule_trigger
-- statement: writes
-- params: tenant_id text, aggregate_type text, aggregate_key text, message_type text, version text, payload text,
-- params: origin text, message_id uuid, company_id text, at text
SELECT
FROM {{p}}outbox_enqueue($1::text, $2::text, $3::text, $4::text, $5::text, $6::text, $7::text, $8::uuid, $8::uuid,
    $9::text, occurred_at => $10::text::timestamptz) f;

-- name: schedules
-- statement: reads
-- params: overdue_ms int, with_outcome bool
-- row: name text, cron text, time_zone text, last_at time, last_message_id uuid, next_at time, is_waiting bool,
-- row: is_overdue bool, succeeded_at time, failed_message_id uuid, awaited_message_id uuid
SELECT f.name, f.cron, f.time_zone, f.last_at, f.last_message_id, f.next_at, f.is_waiting::int::int8,
    f.is_overdue::int::int8, o.succeeded_at, o.failed_message_id, o.awaited_message_id
FROM {{p}}outbox_schedules($1::int8) f
LEFT JOIN LATERAL (SELECT * FROM {{p}}outbox_schedule_outcome(f.name) WHERE $2::int8 <> 0 OFFSET 0) o ON true
ORDER BY f.name COLLATE "C";
