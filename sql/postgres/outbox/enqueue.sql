-- name: enqueue
-- In the caller's transaction. The columns of trilha_message in its order.
SELECT e.message_id, e.aggregate_sequence FROM {{p}}outbox_enqueue($1::text, $2::text, $3::text, $4::text, $5::text, $6::text, $7::text, $8::uuid,
    $9::uuid, $10::text, $11::uuid, $12::text, $13::timestamptz) e;
