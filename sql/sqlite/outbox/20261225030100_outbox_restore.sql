-- The steps of `trilha restore` on this outbox, insert-only: they are its audit trail, and the current state follows from the last of them.
CREATE TABLE {{p}}outbox_restore_step (
    id               INTEGER NOT NULL PRIMARY KEY,
    at_us            INTEGER NOT NULL,
    action           TEXT    NOT NULL,
    next_sequence    INTEGER, -- started, finished: the minimum for aggregate sequences
    newest_us        INTEGER, -- started: when the newest message was enqueued
    last_grant       INTEGER, -- started: the last row of outbox_service_change
    destination      TEXT,    -- reconciled, with the next three
    unsettled        INTEGER,
    missing          INTEGER,
    highest_sequence INTEGER,
    grants           TEXT,    -- finished: 'confirm' or 'revoke'
    user_name        TEXT    NOT NULL,
    reason           TEXT    NOT NULL
) STRICT;
CREATE TRIGGER {{p}}outbox_restore_step_no_update BEFORE UPDATE ON {{p}}outbox_restore_step BEGIN
    SELECT RAISE(ABORT, 'outbox_restore_step is insert-only: UPDATE refused');
END;
CREATE TRIGGER {{p}}outbox_restore_step_no_delete BEFORE DELETE ON {{p}}outbox_restore_step BEGIN
    SELECT RAISE(ABORT, 'outbox_restore_step is insert-only: DELETE refused');
END;

-- The step that started the restore in progress; no row otherwise.
CREATE VIEW {{p}}outbox_restore_open AS
SELECT id, at_us, user_name, newest_us, last_grant FROM {{p}}outbox_restore_step
WHERE action = 'started' AND id = (SELECT max(id) FROM {{p}}outbox_restore_step WHERE action IN ('started', 'finished'));

-- Grants that came back with the backup and still stand. Some of them may have been revoked after it was taken.
CREATE VIEW {{p}}outbox_restore_grant AS
SELECT c.credential, c.destination, c.tenant_id, c.company_id, c.operation FROM {{p}}outbox_restore_open o
JOIN {{p}}outbox_service_change c ON c.id <= o.last_grant AND c.action = 'trilha.service-grant.granted'
WHERE NOT EXISTS (SELECT 1 FROM {{p}}outbox_service_change n WHERE n.id > c.id
    AND (n.credential, n.destination, n.tenant_id, n.company_id, n.operation) = (c.credential, c.destination, c.tenant_id, c.company_id, c.operation));

-- Every batch of a purge records itself in its own transaction, so refusing the record undoes the batch.
CREATE TRIGGER {{p}}outbox_upkeep_restore_holds_purge BEFORE INSERT ON {{p}}outbox_upkeep
WHEN NEW.action LIKE '%.purged' AND EXISTS (SELECT 1 FROM {{p}}outbox_restore_open) BEGIN
    SELECT RAISE(ABORT, 'RESTORE_IN_PROGRESS: nothing is purged during a restore: run `trilha restore finish` first');
END;
