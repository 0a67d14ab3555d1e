-- Moving over from another dispatcher (requirement O25; ruling R39): its backlog is copied once, while that dispatcher holds the path of its types, and
-- afterwards no message can come in by this way. The steps are in the library, since SQLite has no functions of its own.

-- What was copied from where. `cut`: the last position that belongs to the backlog; `position`: up to where it is copied, in the order of positions.
CREATE TABLE {{p}}outbox_import (
    name        TEXT    NOT NULL PRIMARY KEY,
    holder      TEXT    NOT NULL,
    mapping     TEXT    NOT NULL, -- JSON in its canonical form
    cut         ANY,              -- NULL: the backlog is empty
    position    ANY,              -- NULL: nothing is copied yet
    total       INTEGER NOT NULL, -- rows up to the cut
    imported    INTEGER NOT NULL DEFAULT 0,
    digest      INTEGER NOT NULL DEFAULT 0, -- the sum, modulo 2^64, of the hashes of the rows as they were copied
    reread      TEXT,             -- when it is finished: the query that reads the backlog once more
    started_us  INTEGER NOT NULL,
    finished_us INTEGER,
    closed      INTEGER NOT NULL DEFAULT 0, -- it was finished when the last path was taken from its holder: the cut moves no more
    user_name   TEXT    NOT NULL,
    reason      TEXT    NOT NULL,
    CONSTRAINT outbox_import_reason_given CHECK (reason <> '' AND user_name <> '')
) STRICT, WITHOUT ROWID;

-- How many messages of an aggregate its import brought. While that is the aggregate's last sequence, nothing else came into it and the next row may follow.
CREATE TABLE {{p}}outbox_import_aggregate (
    aggregate_id INTEGER NOT NULL PRIMARY KEY,
    name         TEXT    NOT NULL,
    imported     INTEGER NOT NULL
) STRICT;
