-- A purge finds what is due by an index, and can delete receipts, idle aggregates and the marks of an ordered inbox.

-- The outbox cannot tell a new aggregate from one that returns after a purge deleted it, so both start above every sequence that was deleted.
ALTER TABLE {{p}}outbox_state ADD COLUMN first_sequence INTEGER NOT NULL DEFAULT 1;
CREATE TRIGGER {{p}}outbox_aggregate_starts AFTER INSERT ON {{p}}outbox_aggregate
WHEN NEW.last_sequence < (SELECT s.first_sequence - 1 FROM {{p}}outbox_state s WHERE s.id = 1) BEGIN
    UPDATE {{p}}outbox_aggregate SET last_sequence = (SELECT s.first_sequence - 1 FROM {{p}}outbox_state s WHERE s.id = 1) WHERE aggregate_id = NEW.aggregate_id;
END;

CREATE INDEX {{p}}outbox_delivery_due ON {{p}}outbox_delivery (delivered_us, aggregate_id);
CREATE INDEX {{p}}outbox_purged_due ON {{p}}outbox_purged (delivered_us, aggregate_id);

-- No purged message of the aggregate was accepted later than this.
ALTER TABLE {{p}}inbox_purged ADD COLUMN accepted_us INTEGER NOT NULL DEFAULT 0;
UPDATE {{p}}inbox_purged SET accepted_us = CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000;
CREATE INDEX {{p}}inbox_purged_due ON {{p}}inbox_purged (accepted_us);
DROP TRIGGER {{p}}inbox_message_purged;
CREATE TRIGGER {{p}}inbox_message_purged AFTER DELETE ON {{p}}inbox_message BEGIN
    INSERT INTO {{p}}inbox_last_purge (id, at_ms, untracked)
    VALUES (1, CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER), OLD.aggregate_sequence IS NULL)
    ON CONFLICT (id) DO UPDATE SET at_ms = max(at_ms, excluded.at_ms), untracked = untracked OR excluded.untracked;
    INSERT INTO {{p}}inbox_purged (tenant_id, consumer, aggregate_type, aggregate_key, purged_sequence, accepted_us)
    SELECT OLD.tenant_id, OLD.consumer, OLD.aggregate_type, OLD.aggregate_key, OLD.aggregate_sequence, OLD.accepted_us WHERE OLD.aggregate_sequence IS NOT NULL
    ON CONFLICT (tenant_id, consumer, aggregate_type, aggregate_key) DO UPDATE SET purged_sequence = max(purged_sequence, excluded.purged_sequence),
        accepted_us = max(accepted_us, excluded.accepted_us);
END;

-- SQLite cannot change a CHECK, and a RENAME would parse the application's views too, so the rows are copied twice.
CREATE TABLE {{p}}outbox_upkeep_copy AS SELECT * FROM {{p}}outbox_upkeep;
DROP TABLE {{p}}outbox_upkeep;
CREATE TABLE {{p}}outbox_upkeep (
    id            INTEGER NOT NULL PRIMARY KEY,
    at_us         INTEGER NOT NULL,
    action        TEXT    NOT NULL,
    subject       TEXT    NOT NULL, -- the worker, destination or path, or what was purged
    older_than_us INTEGER,          -- of a purge
    row_count     INTEGER,
    user_name     TEXT    NOT NULL,
    reason        TEXT    NOT NULL,
    CONSTRAINT outbox_upkeep_action_known CHECK (action IN ('trilha.outbox-worker.drained', 'trilha.outbox-message.purged',
        'trilha.inbox-message.purged', 'trilha.outbox-path.held', 'trilha.outbox-path.taken', 'trilha.outbox-message.imported',
        'trilha.outbox-destination.paused', 'trilha.outbox-destination.resumed', 'trilha.outbox-destination.probed', 'trilha.outbox-delayed.cancelled',
        'trilha.outbox-receipt.purged', 'trilha.outbox-aggregate.purged', 'trilha.inbox-mark.purged')),
    CONSTRAINT outbox_upkeep_purge_counted CHECK (action NOT LIKE '%.purged' OR (older_than_us IS NOT NULL AND row_count IS NOT NULL)),
    CONSTRAINT outbox_upkeep_reason_given CHECK (reason <> '' AND user_name <> '')
) STRICT;
CREATE TRIGGER {{p}}outbox_upkeep_no_update BEFORE UPDATE ON {{p}}outbox_upkeep BEGIN
    SELECT RAISE(ABORT, 'outbox_upkeep is insert-only: UPDATE refused');
END;
CREATE TRIGGER {{p}}outbox_upkeep_no_delete BEFORE DELETE ON {{p}}outbox_upkeep BEGIN
    SELECT RAISE(ABORT, 'outbox_upkeep is insert-only: DELETE refused');
END;
INSERT INTO {{p}}outbox_upkeep SELECT * FROM {{p}}outbox_upkeep_copy;
DROP TABLE {{p}}outbox_upkeep_copy;
CREATE TRIGGER {{p}}outbox_upkeep_restore_holds_purge BEFORE INSERT ON {{p}}outbox_upkeep
WHEN NEW.action LIKE '%.purged' AND EXISTS (SELECT 1 FROM {{p}}outbox_restore_open) BEGIN
    SELECT RAISE(ABORT, 'RESTORE_IN_PROGRESS: nothing is purged during a restore: run `trilha restore finish` first');
END;
CREATE INDEX {{p}}outbox_upkeep_purges ON {{p}}outbox_upkeep (action, older_than_us);

-- Only a purge deletes receipts: it lists them in outbox_purge_page first.
CREATE TABLE {{p}}outbox_purge_page ( -- the rows of one batch; empty outside its transaction
    kind         TEXT    NOT NULL,
    aggregate_id INTEGER NOT NULL,
    number       INTEGER NOT NULL,
    at_us        INTEGER NOT NULL
) STRICT;
CREATE INDEX {{p}}outbox_purge_page_key ON {{p}}outbox_purge_page (kind, number);
DROP TRIGGER {{p}}outbox_receipt_no_delete;
CREATE TRIGGER {{p}}outbox_receipt_no_delete BEFORE DELETE ON {{p}}outbox_receipt
WHEN NOT EXISTS (SELECT 1 FROM {{p}}outbox_purge_page p WHERE p.kind = 'receipt' AND p.number = OLD.id) BEGIN
    SELECT RAISE(ABORT, 'outbox_receipt is insert-only: DELETE refused');
END;

-- Work for a purge that neither outbox_delivery nor outbox_purged points to: a discarded message has a row in neither.
CREATE TABLE {{p}}outbox_purge_queue (
    stage              TEXT    NOT NULL, -- 'message' or 'aggregate'
    at_us              INTEGER NOT NULL,
    aggregate_id       INTEGER NOT NULL,
    aggregate_sequence INTEGER NOT NULL,
    CONSTRAINT outbox_purge_queue_pkey PRIMARY KEY (stage, at_us, aggregate_id, aggregate_sequence)
) STRICT, WITHOUT ROWID;
CREATE TRIGGER {{p}}outbox_operation_queues_purge AFTER INSERT ON {{p}}outbox_operation
WHEN NEW.action IN ('trilha.outbox-message.discarded', 'trilha.outbox-message.abandoned') BEGIN
    INSERT INTO {{p}}outbox_purge_queue VALUES ('message', NEW.at_us, NEW.aggregate_id, NEW.aggregate_sequence),
        ('aggregate', NEW.at_us, NEW.aggregate_id, NEW.aggregate_sequence) ON CONFLICT DO NOTHING;
END;
INSERT INTO {{p}}outbox_purge_queue SELECT DISTINCT s.column1, o.at_us, o.aggregate_id, o.aggregate_sequence
FROM {{p}}outbox_operation o, (VALUES ('message'), ('aggregate')) s WHERE o.action IN ('trilha.outbox-message.discarded', 'trilha.outbox-message.abandoned');

-- When a scheduled purge last worked, and with which retention periods. No row: one is due.
CREATE TABLE {{p}}outbox_purge_schedule (
    id       INTEGER NOT NULL PRIMARY KEY CHECK (id = 1),
    at_us    INTEGER NOT NULL,
    settings TEXT    NOT NULL
) STRICT;

-- settled_us: when the last destination acknowledged or discarded it; the largest integer while a lane has it, or a destination has lost it.
CREATE VIEW {{p}}outbox_message_settled AS
SELECT m.aggregate_id, m.aggregate_sequence, m.created_us, coalesce((SELECT 9223372036854775807 FROM {{p}}outbox_destination t CROSS JOIN {{p}}outbox_lane l
        WHERE l.destination = t.destination AND l.aggregate_id = m.aggregate_id AND l.head_sequence <= m.aggregate_sequence),
    (SELECT max(coalesce(
        (SELECT 9223372036854775807 FROM {{p}}outbox_lost x WHERE x.destination = d.destination AND x.aggregate_id = m.aggregate_id
            AND x.aggregate_sequence = m.aggregate_sequence),
        (SELECT o.at_us FROM {{p}}outbox_operation o WHERE o.aggregate_id = m.aggregate_id AND o.aggregate_sequence = m.aggregate_sequence
            AND o.destination = d.destination AND o.action = 'trilha.outbox-message.discarded'),
        (SELECT y.delivered_us FROM {{p}}outbox_delivery y WHERE y.aggregate_id = m.aggregate_id AND y.destination = d.destination
            AND y.sequence_from <= m.aggregate_sequence AND y.sequence_to >= m.aggregate_sequence ORDER BY y.sequence_from DESC LIMIT 1),
        m.created_us)) FROM {{p}}outbox_destination d WHERE (m.destinations >> d.destination) & 1 = 1), 0) AS settled_us
FROM {{p}}outbox_message m;

-- The purge of an earlier release does not know outbox_lost, and would delete what has to be sent again.
CREATE TRIGGER {{p}}outbox_message_kept_while_lost BEFORE DELETE ON {{p}}outbox_message
WHEN EXISTS (SELECT 1 FROM {{p}}outbox_lost) AND EXISTS (SELECT 1 FROM {{p}}outbox_destination d CROSS JOIN {{p}}outbox_lost x
    WHERE (OLD.destinations >> d.destination) & 1 = 1 AND x.destination = d.destination AND x.aggregate_id = OLD.aggregate_id
        AND x.aggregate_sequence = OLD.aggregate_sequence) BEGIN
    SELECT RAISE(ABORT, 'a destination has lost this message: run `trilha outbox resend --lost`, or purge with a newer release');
END;

-- What keeps an aggregate besides its messages: a lane, a lost message, or an import that is not closed.
CREATE VIEW {{p}}outbox_aggregate_in_use AS
SELECT a.aggregate_id FROM {{p}}outbox_aggregate a
WHERE EXISTS (SELECT 1 FROM {{p}}outbox_destination d CROSS JOIN {{p}}outbox_lost x WHERE x.destination = d.destination AND x.aggregate_id = a.aggregate_id)
    OR (NOT EXISTS (SELECT 1 FROM {{p}}outbox_message m WHERE m.aggregate_id = a.aggregate_id)
        AND EXISTS (SELECT 1 FROM {{p}}outbox_destination d CROSS JOIN {{p}}outbox_lane l WHERE l.destination = d.destination AND l.aggregate_id = a.aggregate_id))
    OR EXISTS (SELECT 1 FROM {{p}}outbox_import_aggregate b CROSS JOIN {{p}}outbox_import i WHERE b.aggregate_id = a.aggregate_id AND i.name = b.name AND NOT i.closed);

-- idle: the aggregate's last accepted message is purged, and this schema's own outbox does not have the aggregate and so cannot name a previous message.
CREATE VIEW {{p}}inbox_mark AS
SELECT p.tenant_id, p.consumer, p.aggregate_type, p.aggregate_key, p.accepted_us,
    NOT EXISTS (SELECT 1 FROM {{p}}inbox_order o WHERE o.tenant_id = p.tenant_id AND o.consumer = p.consumer AND o.aggregate_type = p.aggregate_type
        AND o.aggregate_key = p.aggregate_key AND o.last_sequence > max(p.purged_sequence, p.untracked_sequence))
    AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_aggregate a WHERE a.tenant_id = p.tenant_id AND a.aggregate_type = p.aggregate_type
        AND a.aggregate_key = p.aggregate_key) AS idle
FROM {{p}}inbox_purged p;
