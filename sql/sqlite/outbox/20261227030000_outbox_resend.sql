-- Sending delivered messages again. The head of a lane is moved back, so claims, fetches and settles need to know nothing of it.

-- Dropping the table below would take the application's indexes and triggers with it, and act on its foreign keys. The constraint's name is the error's text.
CREATE TABLE {{p}}outbox_operation_attached (objects INTEGER
    CONSTRAINT "drop your own indexes, triggers and foreign keys on outbox_operation, upgrade, and create them again" CHECK (objects = 0));
INSERT INTO {{p}}outbox_operation_attached SELECT count(*) FROM sqlite_master s
WHERE CASE s.type WHEN 'table' THEN EXISTS (SELECT 1 FROM pragma_foreign_key_list(s.name) k WHERE lower(k."table") = '{{p}}outbox_operation')
    ELSE lower(s.tbl_name) = '{{p}}outbox_operation'
        AND replace(s.name, '{{p}}outbox_operation_', '') NOT IN ('discarded', 'message', 'no_update', 'no_delete', 'forgets_lane') END;
DROP TABLE {{p}}outbox_operation_attached;

-- Two more actions. SQLite cannot change a CHECK, and a RENAME would parse the application's views too, so the rows are copied twice.
CREATE TABLE {{p}}outbox_operation_copy AS SELECT * FROM {{p}}outbox_operation;
DROP TABLE {{p}}outbox_operation;
CREATE TABLE {{p}}outbox_operation (
    id                 INTEGER NOT NULL PRIMARY KEY,
    at_us              INTEGER NOT NULL,
    action             TEXT    NOT NULL,
    destination        INTEGER,          -- NULL: the message itself, for all of them
    aggregate_id       INTEGER NOT NULL,
    aggregate_sequence INTEGER NOT NULL,
    message_id         TEXT,             -- NULL: the messages were purged
    user_name          TEXT    NOT NULL,
    reason             TEXT    NOT NULL,
    reconciliation     TEXT, -- what the destination says about this message; needed for a discard
    CONSTRAINT outbox_operation_action_known CHECK (action IN ('trilha.outbox-message.retried', 'trilha.outbox-message.discarded',
        'trilha.outbox-message.corrected', 'trilha.outbox-message.revealed', 'trilha.outbox-message.resent', 'trilha.outbox-message.abandoned')),
    CONSTRAINT outbox_operation_destination_named CHECK (destination IS NOT NULL
        OR action IN ('trilha.outbox-message.corrected', 'trilha.outbox-message.revealed')),
    CONSTRAINT outbox_operation_discard_reconciled CHECK (action <> 'trilha.outbox-message.discarded' OR coalesce(reconciliation, '') <> ''),
    CONSTRAINT outbox_operation_reason_given CHECK (reason <> '' AND user_name <> '')
) STRICT;
INSERT INTO {{p}}outbox_operation SELECT * FROM {{p}}outbox_operation_copy;
DROP TABLE {{p}}outbox_operation_copy;

-- A head that is discarded was never accepted under its new number, so nothing shows that the messages behind it need theirs.
CREATE TRIGGER {{p}}outbox_discard_undoes_renumbering AFTER INSERT ON {{p}}outbox_operation WHEN NEW.action = 'trilha.outbox-message.discarded' BEGIN
    DELETE FROM {{p}}outbox_renumbered WHERE aggregate_id = NEW.aggregate_id AND destination = NEW.destination AND refused_sequence = NEW.aggregate_sequence;
END;
CREATE UNIQUE INDEX {{p}}outbox_operation_discarded ON {{p}}outbox_operation (aggregate_id, aggregate_sequence, destination)
    WHERE action = 'trilha.outbox-message.discarded';
CREATE INDEX {{p}}outbox_operation_message ON {{p}}outbox_operation (message_id);
CREATE TRIGGER {{p}}outbox_operation_no_update BEFORE UPDATE ON {{p}}outbox_operation BEGIN
    SELECT RAISE(ABORT, 'outbox_operation is insert-only: UPDATE refused');
END;
CREATE TRIGGER {{p}}outbox_operation_no_delete BEFORE DELETE ON {{p}}outbox_operation BEGIN
    SELECT RAISE(ABORT, 'outbox_operation is insert-only: DELETE refused');
END;
CREATE TRIGGER {{p}}outbox_operation_forgets_lane AFTER INSERT ON {{p}}outbox_operation WHEN NEW.action <> 'trilha.outbox-message.revealed' BEGIN
    UPDATE {{p}}outbox_breaker SET lanes = lanes - 1, failures = failures - 1, version = version + 1
    WHERE destination = coalesce(NEW.destination, destination) AND opened_us IS NULL AND lanes > 0;
END;

-- A fetch takes every message from the head on that has the destination's bit. A discarded message loses that bit when the head moves back before it.
DROP TRIGGER {{p}}outbox_message_no_update;
CREATE TRIGGER {{p}}outbox_message_no_update BEFORE UPDATE OF aggregate_id, aggregate_sequence, created_us, message_id, tenant_id, company_id, aggregate_type,
    aggregate_key, message_type, version, origin, correlation_id, causation_id, traceparent, occurred_us, payload ON {{p}}outbox_message BEGIN
    SELECT RAISE(ABORT, 'outbox_message is insert-only: UPDATE refused');
END;
CREATE TRIGGER {{p}}outbox_message_only_withdrawn BEFORE UPDATE OF destinations ON {{p}}outbox_message
WHEN NEW.destinations & ~OLD.destinations <> 0 OR OLD.destinations & ~NEW.destinations & ~(SELECT coalesce(sum(1 << o.destination), 0)
    FROM {{p}}outbox_operation o WHERE o.aggregate_id = OLD.aggregate_id AND o.aggregate_sequence = OLD.aggregate_sequence
        AND o.action = 'trilha.outbox-message.discarded') <> 0 BEGIN
    SELECT RAISE(ABORT, 'outbox_message is insert-only: UPDATE refused');
END;

DROP VIEW {{p}}producer_outbox;
CREATE VIEW {{p}}producer_outbox AS
SELECT m.tenant_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_id, m.message_type, d.name AS destination,
    CASE WHEN o.id IS NOT NULL THEN 'Discarded'
        WHEN l.aggregate_id IS NULL OR m.aggregate_sequence < l.head_sequence THEN 'Dispatched'
        WHEN m.aggregate_sequence > l.head_sequence THEN 'Pending'
        WHEN l.state = 'X' THEN 'DeadLettered'
        WHEN l.state = 'L' AND l.due_us > CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000 THEN 'Dispatching'
        WHEN l.attempts > 0 THEN 'Failed'
        ELSE 'Pending' END AS status,
    CASE WHEN m.aggregate_sequence = l.head_sequence THEN l.attempts END AS attempts,
    CASE WHEN m.aggregate_sequence = l.head_sequence AND l.state = 'R' THEN l.due_us END AS next_attempt_us,
    CASE WHEN m.aggregate_sequence = l.head_sequence AND l.state = 'L' THEN l.due_us END AS lease_until_us,
    m.created_us
FROM {{p}}outbox_message m
JOIN {{p}}outbox_destination d
LEFT JOIN {{p}}outbox_operation o ON o.aggregate_id = m.aggregate_id AND o.aggregate_sequence = m.aggregate_sequence
    AND o.destination = d.destination AND o.action = 'trilha.outbox-message.discarded'
LEFT JOIN {{p}}outbox_lane l ON l.destination = d.destination AND l.aggregate_id = m.aggregate_id
WHERE (m.destinations >> d.destination) & 1 = 1 OR o.id IS NOT NULL;

-- Delivered messages that a comparison did not find at their destination. A row goes when its message is sent again, found or abandoned.
CREATE TABLE {{p}}outbox_lost (
    destination        INTEGER NOT NULL,
    aggregate_id       INTEGER NOT NULL,
    aggregate_sequence INTEGER NOT NULL,
    CONSTRAINT outbox_lost_pkey PRIMARY KEY (destination, aggregate_id, aggregate_sequence)
) STRICT, WITHOUT ROWID;

-- When the last of the purged runs was delivered.
ALTER TABLE {{p}}outbox_purged ADD COLUMN delivered_us INTEGER;
CREATE TRIGGER {{p}}outbox_delivery_dates_purged AFTER DELETE ON {{p}}outbox_delivery BEGIN
    UPDATE {{p}}outbox_purged SET delivered_us = max(coalesce(delivered_us, 0), OLD.delivered_us)
    WHERE aggregate_id = OLD.aggregate_id AND destination = OLD.destination AND OLD.sequence_from <= last_sequence;
END;

-- The messages that are kept and that a destination has acknowledged.
CREATE VIEW {{p}}outbox_delivered AS
SELECT y.aggregate_id, y.destination, y.sequence_from, y.delivered_us, m.aggregate_sequence, m.message_id, m.tenant_id, m.aggregate_type, m.aggregate_key
FROM {{p}}outbox_delivery y CROSS JOIN {{p}}outbox_message m ON m.aggregate_id = y.aggregate_id AND m.aggregate_sequence BETWEEN y.sequence_from AND y.sequence_to
WHERE (m.destinations >> y.destination) & 1 = 1;

-- The last purged message of each lane, and the latest time at which it can have been delivered. A purge by an older release left only its cut-off.
CREATE VIEW {{p}}outbox_purged_last AS
SELECT p.aggregate_id, p.destination, p.last_sequence,
    coalesce((SELECT CASE WHEN y.sequence_to >= p.last_sequence THEN y.delivered_us END FROM {{p}}outbox_delivery y
            WHERE y.aggregate_id = p.aggregate_id AND y.destination = p.destination AND y.sequence_from <= p.last_sequence ORDER BY y.sequence_from DESC LIMIT 1),
        p.delivered_us, (SELECT max(u.older_than_us) FROM {{p}}outbox_upkeep u WHERE u.action = 'trilha.outbox-message.purged')) AS delivered_us,
    EXISTS (SELECT 1 FROM {{p}}outbox_lost x WHERE x.destination = p.destination AND x.aggregate_id = p.aggregate_id
        AND x.aggregate_sequence <= p.last_sequence) AS lost
FROM {{p}}outbox_purged p;

-- The newest audit rows of resends: enough for one transaction, which handles at most 500 aggregates. head NULL: purged messages were abandoned.
CREATE VIEW {{p}}outbox_resend_recent AS
SELECT o.at_us, o.destination, o.aggregate_id, o.aggregate_sequence, CASE WHEN o.message_id IS NOT NULL THEN o.aggregate_sequence END AS head
FROM {{p}}outbox_operation o
WHERE o.id > (SELECT max(x.id) - 1000 FROM {{p}}outbox_operation x) AND o.action IN ('trilha.outbox-message.resent', 'trilha.outbox-message.abandoned');
