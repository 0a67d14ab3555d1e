-- outbox_upkeep records probes. SQLite cannot change a CHECK, and a RENAME would parse the application's views too, so the rows are copied twice.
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
        'trilha.outbox-destination.paused', 'trilha.outbox-destination.resumed', 'trilha.outbox-destination.probed')),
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
