-- The retry window of the last purge that had one. No row: the default applies.
CREATE TABLE {{p}}outbox_retention (
    id       INTEGER NOT NULL PRIMARY KEY CHECK (id = 1),
    retry_ms INTEGER NOT NULL CHECK (retry_ms >= 0)
) STRICT;
