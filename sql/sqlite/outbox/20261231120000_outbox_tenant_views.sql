-- The breakers of the tenants that are failing and still have a lane to send.
CREATE VIEW {{p}}outbox_failing_tenant AS
SELECT t.* FROM {{p}}outbox_tenant_breaker t WHERE t.state <> 'passing'
    AND EXISTS (SELECT 1 FROM {{p}}outbox_lane l INDEXED BY {{p}}outbox_lane_due WHERE l.destination = t.destination AND l.tenant_id = t.tenant_id AND l.state <> 'X');

-- Whom each destination's open breaker concerns.
-- holds_all: every lane waits, because the destination is held, or because a worker of 0.3.0 opened the breaker.
-- only_tenant: one of several tenants fails, and the breaker is open only because the others have sent nothing since.
CREATE VIEW {{p}}outbox_outage AS
SELECT d.destination, d.name,
    b.probe_us IS NOT NULL OR NOT EXISTS (SELECT 1 FROM {{p}}outbox_tenant_breaker o WHERE o.destination = b.destination AND o.state <> 'passing') AS holds_all,
    CASE WHEN b.probe_us IS NULL AND (SELECT min(a.tenant_id) FROM {{p}}outbox_aggregate a) <> (SELECT max(a.tenant_id) FROM {{p}}outbox_aggregate a)
        THEN (SELECT CASE WHEN count(*) = 1 THEN min(f.tenant_id) END FROM {{p}}outbox_failing_tenant f WHERE f.destination = b.destination) END AS only_tenant
FROM {{p}}outbox_breaker b JOIN {{p}}outbox_destination d ON d.destination = b.destination WHERE b.opened_us IS NOT NULL;

-- Why the lanes of single tenants are held.
CREATE VIEW {{p}}outbox_tenant_hold AS
SELECT p.destination, p.tenant_id, 'TENANT_PAUSED' AS code FROM {{p}}outbox_tenant_pause p
UNION ALL
SELECT t.destination, t.tenant_id, CASE WHEN t.error_code = 'WEBHOOK_GONE' THEN 'ENDPOINT_GONE' ELSE 'BREAKER_OPEN' END FROM {{p}}outbox_tenant_breaker t
WHERE t.state IN ('open', 'held') AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_tenant_pause p WHERE p.destination = t.destination AND p.tenant_id = t.tenant_id);
