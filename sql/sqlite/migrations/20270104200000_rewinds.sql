-- The closed dead letters whose events an operator's rewind has made due again, as they were then. A consumer ignores
-- such a dead letter until its status or its count of attempts changes.
CREATE TABLE core_dead_letter_rewind (
    dead_letter_id INTEGER PRIMARY KEY,
    status         TEXT    NOT NULL,
    tentativas     INTEGER NOT NULL
) STRICT;

-- A trigger also covers the purges of earlier releases.
CREATE TRIGGER core_dead_letter_queue_takes_rewind AFTER DELETE ON core_dead_letter_queue
BEGIN
    DELETE FROM core_dead_letter_rewind WHERE dead_letter_id = OLD.id;
END;
