-- The last comparison of this outbox with the erasure ledger, in at most one row. A restore takes it back together with
-- the payloads.
CREATE TABLE {{p}}outbox_ledger_check (
    id               smallint    NOT NULL PRIMARY KEY,
    erases           boolean     NOT NULL, -- the log has an erasure, or a type with a subject
    epoch            text,                 -- in which the outbox had all of the ledger's erasures; see outbox_history
    at               timestamptz NOT NULL,
    loss_accepted_by text,                 -- with the reason: who went on without the ledger in that epoch
    reason           text,
    CONSTRAINT outbox_ledger_check_one CHECK (id = 1)
);

-- Whether the worker can read the erasure ledger. NULL: it was given none.
ALTER TABLE {{p}}outbox_worker ADD COLUMN has_ledger boolean;
