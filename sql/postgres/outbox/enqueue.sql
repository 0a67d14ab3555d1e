-- name: enqueue
-- In the caller's transaction. The columns of trilha_message in its order.
SELECT e.message_id, e.aggregate_sequence
FROM {{p}}outbox_enqueue($1::text, $2::text, $3::text, $4::text, $5::text, $6::text, $7::text, $8::uuid, $9::uuid,
    $10::text, $11::uuid, $12::text, $13::timestamptz) e;

-- name: enqueue_delayed
-- In the caller's transaction. The columns of trilha_message in its order, then those of trilha_delay.
SELECT e.message_id, e.due_at, e.replaced
FROM {{p}}outbox_enqueue_delayed($1::text, $2::text, $3::text, $4::text, $5::text, $6::text, $7::text, $8::uuid,
    coalesce($14::timestamptz, pg_catalog.clock_timestamp() + $15::int8 * interval '1 ms'), $16::text, $9::uuid,
    $10::text, $11::uuid, $12::text, $13::timestamptz) e;

-- name: cancel_delayed_outcome
-- In the caller's transaction. $1 tenant, $2 key.
SELECT {{p}}outbox_cancel_delayed_outcome($1::text, $2::text);
