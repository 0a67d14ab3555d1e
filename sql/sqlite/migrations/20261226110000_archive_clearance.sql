-- A program of release 0.1.0 that has kept running since before the upgrade would skip archived events. The row records that there is none: the
-- database was created by a later release, or at some moment after the upgrade only a later release had it open. Archiving needs the row.
CREATE TABLE core_archive_clearance (
    id INTEGER PRIMARY KEY CONSTRAINT core_archive_clearance_single CHECK (id = 1)
) STRICT;
