-- name: enqueue
-- In the caller's transaction. The columns of trilha_message in its order.
INSERT INTO {{p}}outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id, message_id, company_id,
    causation_id, traceparent, occurred_at) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13);

-- name: enqueued
-- ?1 message.
SELECT aggregate_sequence FROM {{p}}outbox_message WHERE message_id = ?1;
