-- One row for each process of `trilha serve`. It rewrites its row every few seconds, and deletes it when it stops.
CREATE TABLE core_service_instance (
    instance TEXT    NOT NULL PRIMARY KEY,
    seen_us  INTEGER NOT NULL,
    report   TEXT    NOT NULL,             -- JSON: its parts and its last reload
    requests TEXT    NOT NULL DEFAULT '[]' -- JSON: texts from operators that it has not taken yet
) STRICT;
