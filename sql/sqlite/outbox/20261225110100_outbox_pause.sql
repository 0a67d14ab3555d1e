-- One row while a destination is paused. The history is in outbox_upkeep.
CREATE TABLE {{p}}outbox_pause (
    destination INTEGER NOT NULL PRIMARY KEY,
    paused_us   INTEGER NOT NULL,
    user_name   TEXT    NOT NULL,
    reason      TEXT    NOT NULL
) STRICT;

DROP VIEW {{p}}outbox_hold;
CREATE VIEW {{p}}outbox_hold AS
SELECT d.name, CASE WHEN (SELECT s.dispatch_held FROM {{p}}outbox_state s) THEN 'DISPATCH_HELD'
        WHEN EXISTS (SELECT 1 FROM {{p}}outbox_pause p WHERE p.destination = d.destination) THEN 'DESTINATION_PAUSED' END AS dispatch,
    (SELECT 'BREAKER_OPEN' FROM {{p}}outbox_breaker b WHERE b.destination = d.destination AND b.opened_us IS NOT NULL) AS breaker,
    CASE WHEN NOT EXISTS (SELECT 1 FROM {{p}}outbox_route r WHERE r.destination = d.destination) THEN 'ROUTE_REMOVED' END AS route
FROM {{p}}outbox_destination d;

-- Stops workers of version 0.1.0, which read neither dispatch_held nor outbox_pause. Only a claim sets lease_token.
DROP TRIGGER {{p}}outbox_lane_dispatch_held;
CREATE TRIGGER {{p}}outbox_lane_dispatch_held BEFORE UPDATE OF lease_token ON {{p}}outbox_lane
WHEN NEW.state = 'L' AND ((SELECT s.dispatch_held FROM {{p}}outbox_state s WHERE s.id = 1)
    OR NEW.destination IN (SELECT p.destination FROM {{p}}outbox_pause p)) BEGIN
    SELECT RAISE(ABORT, 'DISPATCH_HELD: dispatch is held for a restore; start this worker again after `trilha restore finish`')
    FROM {{p}}outbox_state s WHERE s.dispatch_held;
    SELECT RAISE(ABORT, 'DESTINATION_PAUSED: the destination is paused; start this worker again after `trilha outbox resume`');
END;

-- outbox_upkeep gets two more actions. SQLite cannot change a CHECK, and a RENAME would parse the application's views too, so the rows are copied twice.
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
        'trilha.outbox-destination.paused', 'trilha.outbox-destination.resumed')),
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

CREATE INDEX {{p}}outbox_operation_message ON {{p}}outbox_operation (message_id);
