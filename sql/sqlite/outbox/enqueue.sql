-- name: enqueue
-- In the caller's transaction. The columns of trilha_message in its order.
INSERT INTO {{p}}outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin,
    correlation_id, message_id, company_id, causation_id, traceparent, occurred_at)
VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13);

-- name: enqueued
-- ?1 message.
SELECT aggregate_sequence FROM {{p}}outbox_message WHERE message_id = ?1;

-- name: enqueue_delayed
-- In the caller's transaction. The columns of trilha_message in its order, then those of trilha_delay.
INSERT INTO {{p}}outbox_enqueue_delayed (tenant_id, aggregate_type, aggregate_key, message_type, version, payload,
    origin, correlation_id, message_id, company_id, causation_id, traceparent, occurred_at, due_at, delay_ms, delay_key)
VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14, ?15, ?16);

-- name: enqueued_delayed
-- ?1 message. Index: outbox_delayed_message.
SELECT due_us, replacements > 0 FROM {{p}}outbox_delayed WHERE message_id = ?1;

-- name: cancel_delayed
-- In the caller's transaction. ?1 tenant, ?2 key. Index: outbox_delayed_key.
DELETE FROM {{p}}outbox_delayed WHERE tenant_id = ?1 AND delay_key = ?2;

-- name: delay_key_in_any_tenant
-- In the caller's transaction. ?1 key. Index: outbox_delayed_key, twice for each tenant that has keys.
WITH RECURSIVE tenant(id) AS (
    SELECT min(tenant_id)
    FROM {{p}}outbox_delayed
    WHERE delay_key IS NOT NULL
    UNION ALL
    SELECT (SELECT min(tenant_id) FROM {{p}}outbox_delayed WHERE delay_key IS NOT NULL AND tenant_id > tenant.id)
    FROM tenant
    WHERE tenant.id IS NOT NULL
)
SELECT 1
FROM tenant
CROSS JOIN {{p}}outbox_delayed d ON d.tenant_id = tenant.id AND d.delay_key = ?1
LIMIT 1;
