-- name: service_guarded
-- Whether dispatching needs a grant: from the first one on. One entry.
SELECT 1 FROM {{p}}outbox_service_change WHERE id > 0 LIMIT 1;

-- name: service_destination
-- ?1 destination. The one whose grants apply: a debt's own destination has those of the shared one. Reads the debts.
SELECT t.destination
FROM {{p}}outbox_debt b
JOIN {{p}}outbox_destination t ON t.name = b.shared_name
WHERE b.destination_name = ?1
LIMIT 1;

-- name: service_stands
-- ?1 credential, ?2 destination, ?3 tenant, ?4 company ('': none), ?5 operation. No row: never granted.
-- Index: outbox_service_change_key, one entry.
SELECT action = 'trilha.service-grant.granted'
FROM {{p}}outbox_service_change INDEXED BY {{p}}outbox_service_change_key
WHERE credential = ?1 AND destination = ?2 AND tenant_id = ?3 AND company_id = ?4 AND operation = ?5
ORDER BY id DESC
LIMIT 1;

-- name: service_change
-- ?1 to ?5 as service_stands, ?6 action, ?7 now_us, ?8 user, ?9 reason.
INSERT INTO {{p}}outbox_service_change
    (credential, destination, tenant_id, company_id, operation, action, at_us, user_name, reason)
VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9);

-- name: service_grants
-- How each key stands, and who made it so.
SELECT c.credential, (
    SELECT n.name
    FROM {{p}}outbox_destination_name n
    WHERE n.destination = c.destination AND n.until_us >= c.at_us
    ORDER BY n.until_us
    LIMIT 1),
    c.tenant_id, nullif(c.company_id, ''), c.operation, c.action = 'trilha.service-grant.granted', c.at_us, c.user_name,
    c.reason
FROM {{p}}outbox_service_change c
WHERE c.id IN (
    SELECT max(id)
    FROM {{p}}outbox_service_change
    GROUP BY credential, destination, tenant_id, company_id, operation)
ORDER BY 1, 2, 3, 4, 5;

-- name: handler_said
-- ?1 destination, ?2 guarantee, ?3 because or NULL. A row: it was said before, or the destination is not known here.
SELECT 1
WHERE NOT EXISTS (SELECT 1 FROM {{p}}outbox_destination WHERE name = ?1)
    OR EXISTS (
        SELECT 1
        FROM {{p}}outbox_handler h
        JOIN {{p}}outbox_destination d ON d.destination = h.destination
        WHERE d.name = ?1 AND h.guarantee = ?2 AND h.because IS ?3);

-- name: handler_declare
-- ?1 to ?3 as handler_said, ?4 worker, ?5 now_us.
INSERT INTO {{p}}outbox_handler (destination, guarantee, because, worker, declared_us)
SELECT destination, ?2, ?3, ?4, ?5
FROM {{p}}outbox_destination
WHERE name = ?1
ON CONFLICT (destination) DO UPDATE
SET guarantee = excluded.guarantee, because = excluded.because, worker = excluded.worker,
    declared_us = excluded.declared_us;

-- name: handlers
SELECT d.name, h.guarantee, h.because, h.worker, h.declared_us
FROM {{p}}outbox_destination d
LEFT JOIN {{p}}outbox_handler h ON h.destination = d.destination
ORDER BY 1;
