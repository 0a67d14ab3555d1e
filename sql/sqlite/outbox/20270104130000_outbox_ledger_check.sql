-- The last comparison of this outbox with the erasure ledger, in at most one row. A restore takes it back together with
-- the payloads.
CREATE TABLE {{p}}outbox_ledger_check (
    id               INTEGER NOT NULL PRIMARY KEY CHECK (id = 1),
    erases           INTEGER NOT NULL, -- the log has an erasure, or a type with a subject
    epoch            TEXT,             -- its last step 'copied' or 'started' when it had all of the ledger's erasures
    at_us            INTEGER NOT NULL,
    loss_accepted_by TEXT,             -- with the reason: who went on without the ledger in that epoch
    reason           TEXT
) STRICT;

-- Whether the worker can read the erasure ledger. NULL: it was given none.
ALTER TABLE {{p}}outbox_worker ADD COLUMN has_ledger INTEGER;

-- In a backup, when its newest delayed message was written. That can be after the backup's time, which is read before
-- its snapshot.
ALTER TABLE {{p}}outbox_state ADD COLUMN copied_delayed_us INTEGER;
CREATE TRIGGER {{p}}outbox_copy_dates_delayed AFTER INSERT ON {{p}}outbox_restore_step WHEN NEW.action = 'copied' BEGIN
    UPDATE {{p}}outbox_state SET copied_delayed_us = (SELECT max(written_us) FROM {{p}}outbox_delayed);
END;

-- Wakes the lanes that a relay set aside for an inherited message. After 'started' the restore holds them.
CREATE TRIGGER {{p}}outbox_copy_releases AFTER INSERT ON {{p}}outbox_restore_step
WHEN NEW.action IN ('started', 'finished', 'acknowledged') BEGIN
    UPDATE {{p}}outbox_lane
    SET due_us = NEW.at_us, error_code = NULL, error_text = NULL
    WHERE state = 'R' AND error_code = 'COPY_HELD';
END;

-- The id puts it before the rule that hides all other texts.
INSERT INTO {{p}}outbox_public_cause (id, code_pattern)
SELECT min(id) - 1, 'COPY_HELD'
FROM {{p}}outbox_public_cause;
