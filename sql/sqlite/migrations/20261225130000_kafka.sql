-- Consumers that are fed from Kafka: their position in each partition, the event ids that they have handled, and the records that they set aside.

-- Consumers resume from here, not from the offset in Kafka: this row commits, and is restored, together with their effects and dead letters.
CREATE TABLE core_kafka_position (
    colonia         TEXT NOT NULL,
    grupo           TEXT NOT NULL,
    topic           TEXT NOT NULL,
    part            INTEGER NOT NULL,
    next_offset     INTEGER NOT NULL DEFAULT -1, -- -1: not chosen yet
    end_offset      INTEGER NOT NULL DEFAULT 0,
    behind_since_us INTEGER,                     -- about when the next record was written; NULL: there is none
    token           INTEGER NOT NULL DEFAULT 0,  -- fencing token, raised by each claim; 0: never claimed
    member          TEXT,                        -- the grupo of its holder's lease; NULL: released
    attempt         INTEGER NOT NULL DEFAULT 0,  -- recorded for the record at next_offset, after a crash
    in_kafka        INTEGER NOT NULL DEFAULT 0,  -- Kafka has had a committed offset too
    updated_us      INTEGER NOT NULL,
    PRIMARY KEY (colonia, grupo, topic, part)
) STRICT, WITHOUT ROWID;

CREATE TABLE core_kafka_inbox (
    event_id   BLOB NOT NULL,
    colonia    TEXT NOT NULL,
    handled_us INTEGER NOT NULL,
    PRIMARY KEY (event_id, colonia)
) STRICT, WITHOUT ROWID;
CREATE INDEX core_kafka_inbox_handled_idx ON core_kafka_inbox (handled_us);

-- Holds nothing of the record itself, which may be personal data.
CREATE TABLE core_kafka_set_aside (
    colonia       TEXT NOT NULL,
    topic         TEXT NOT NULL,
    part          INTEGER NOT NULL,
    record_offset INTEGER NOT NULL,
    code          TEXT NOT NULL,
    reason        TEXT NOT NULL,
    at_us         INTEGER NOT NULL,
    UNIQUE (colonia, topic, part, record_offset)
) STRICT;
CREATE INDEX core_kafka_set_aside_at_idx ON core_kafka_set_aside (at_us);
