-- For operators of Kafka consumers: what the brokers last reported, and records that are still to be delivered.

CREATE TABLE core_kafka_partition (
    topic           TEXT NOT NULL,
    part            INTEGER NOT NULL, -- -1: the last request for this topic failed with code and reason
    first_offset    INTEGER NOT NULL,
    end_offset      INTEGER NOT NULL,
    expiring_offset INTEGER NOT NULL, -- retention will soon delete the records below it
    code            TEXT,
    reason          TEXT,
    asked_us        INTEGER NOT NULL,
    PRIMARY KEY (topic, part)
) STRICT, WITHOUT ROWID;

-- Records that a position has passed and that its group must still get. Their content stays in Kafka: it cannot be redacted without its version.
CREATE TABLE core_kafka_pending (
    colonia       TEXT NOT NULL,
    grupo         TEXT NOT NULL,
    topic         TEXT NOT NULL,
    part          INTEGER NOT NULL,
    record_offset INTEGER NOT NULL,
    record_us     INTEGER NOT NULL, -- its timestamp, since a recreated topic has another record there; negated: only a time at which it existed
    key_hash      INTEGER,          -- 32 bits; NULL, as is tipo: a set-aside record that an operator asked for
    tipo          TEXT,
    versao        TEXT,             -- the version that was not registered; NULL: it waits only for an earlier record of its key
    at_us         INTEGER NOT NULL,
    attempt       INTEGER NOT NULL DEFAULT 0, -- stored before a call that may end the process
    PRIMARY KEY (colonia, grupo, topic, part, record_offset, record_us)
) STRICT, WITHOUT ROWID;
CREATE INDEX core_kafka_pending_key_idx ON core_kafka_pending (key_hash);

-- A colony has one dead letter for an event. These are the groups that must still run it; without a row, any group may.
CREATE TABLE core_kafka_failure (
    colonia  TEXT NOT NULL,
    event_id TEXT NOT NULL,
    grupo    TEXT NOT NULL,
    running  INTEGER NOT NULL DEFAULT 0,
    PRIMARY KEY (colonia, event_id, grupo)
) STRICT, WITHOUT ROWID;
CREATE INDEX core_kafka_failure_running_idx ON core_kafka_failure (colonia) WHERE running;
