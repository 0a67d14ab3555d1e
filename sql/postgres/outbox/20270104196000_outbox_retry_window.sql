-- The retry window of the last purge that had one. No row: the default applies. It locks no other table.
CREATE TABLE {{p}}outbox_retention (
    id       smallint NOT NULL PRIMARY KEY CHECK (id = 1),
    retry_ms bigint   NOT NULL CHECK (retry_ms >= 0)
);
