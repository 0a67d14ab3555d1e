-- When all 63 slots are taken, a new destination takes over the slot of one that nothing uses any more, by changing its name.

-- Audit rows and receipts name a slot. This table says whose it was at their time.
CREATE TABLE {{p}}outbox_former_destination (
    destination INTEGER NOT NULL,
    retired_us  INTEGER NOT NULL,
    name        TEXT    NOT NULL
) STRICT;

-- The slots that no route, worker, grant, lane or message uses. A worker keeps its destination's number, so one that was seen within a day counts.
-- Reads every message for a slot that is otherwise unused.
CREATE VIEW {{p}}outbox_destination_unused AS
SELECT d.destination FROM {{p}}outbox_destination d
WHERE NOT EXISTS (SELECT 1 FROM {{p}}outbox_route r WHERE r.destination = d.destination)
    AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_worker w WHERE instr(', ' || w.destinations || ', ', ', ' || d.name || ', ') AND w.expected_us >= CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000 - 86400000000)
    AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_lane l WHERE l.destination = d.destination)
    AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_lost x WHERE x.destination = d.destination)
    AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_service_change c WHERE c.destination = d.destination AND c.action = 'trilha.service-grant.granted'
        AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_service_change n WHERE n.id > c.id
            AND (n.credential, n.destination, n.tenant_id, n.company_id, n.operation) = (c.credential, c.destination, c.tenant_id, c.company_id, c.operation)))
    AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_operation o CROSS JOIN {{p}}outbox_message m WHERE o.action = 'trilha.outbox-message.discarded'
        AND o.destination = d.destination AND m.aggregate_id = o.aggregate_id AND m.aggregate_sequence = o.aggregate_sequence)
    AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_delayed m WHERE (m.destinations >> d.destination) & 1 = 1)
    AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_message m WHERE (m.destinations >> d.destination) & 1 = 1);

CREATE TRIGGER {{p}}outbox_destination_taken_over AFTER UPDATE OF name ON {{p}}outbox_destination BEGIN
    INSERT INTO {{p}}outbox_former_destination VALUES (OLD.destination, CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000 + 999, OLD.name);
    INSERT INTO {{p}}outbox_purge_queue SELECT 'aggregate', coalesce(p.delivered_us, CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000), p.aggregate_id, 0
    FROM {{p}}outbox_purged p WHERE p.destination = OLD.destination ON CONFLICT DO NOTHING;
    DELETE FROM {{p}}outbox_purged WHERE destination = OLD.destination;
    DELETE FROM {{p}}outbox_delivery WHERE destination = OLD.destination;
    DELETE FROM {{p}}outbox_renumbered WHERE destination = OLD.destination;
    DELETE FROM {{p}}outbox_handler WHERE destination = OLD.destination;
    DELETE FROM {{p}}outbox_pause WHERE destination = OLD.destination;
    DELETE FROM {{p}}outbox_breaker WHERE destination = OLD.destination;
END;

-- A row of time T belongs to the name with the smallest until_us >= T.
CREATE VIEW {{p}}outbox_destination_name AS
SELECT f.destination, f.name, f.retired_us AS until_us FROM {{p}}outbox_former_destination f
UNION ALL SELECT d.destination, d.name, 9223372036854775807 FROM {{p}}outbox_destination d;
