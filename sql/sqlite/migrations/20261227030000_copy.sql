-- One row each time that this database was detached from the original that it is a copy of.
CREATE TABLE core_copy_detached (
    at_us         INTEGER NOT NULL,
    last_sequence INTEGER NOT NULL, -- the events up to here are inherited, and no new cursor starts before them
    archive_claim INTEGER NOT NULL  -- the archive's claims up to this one are the original's
) STRICT;
