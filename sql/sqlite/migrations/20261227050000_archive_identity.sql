-- Which location is this log's archive, and which copy of the database may write to it.

-- The archiver stores a random token here, writes it to the archive's marker file, and then confirms the row. A database that lacks the marker's token
-- is older than the archive. The newest confirmed row names the archive's location and its owner.
CREATE TABLE core_archive_claim (
    token         TEXT PRIMARY KEY,
    confirmed     INTEGER,          -- the largest plus one; NULL: the marker may not have been written
    location      TEXT    NOT NULL,
    last_sequence INTEGER NOT NULL, -- the end of the newest part, or of the part that was about to be written
    file          TEXT    NOT NULL, -- the database's path and inode number
    inode         INTEGER NOT NULL,
    restore_step  INTEGER NOT NULL  -- the last row of core_restore_step at that moment
) STRICT;
