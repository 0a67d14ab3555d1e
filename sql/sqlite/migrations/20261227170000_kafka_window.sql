-- Kafka consumers that handle several records at once: the state of records that their partition's position has not passed.

CREATE TABLE core_kafka_window (
    colonia       TEXT NOT NULL,
    grupo         TEXT NOT NULL,
    topic         TEXT NOT NULL,
    part          INTEGER NOT NULL,
    record_offset INTEGER NOT NULL,
    event_id      TEXT NOT NULL, -- a recreated topic has another event at the offset
    tipo          TEXT NOT NULL,
    finished      INTEGER NOT NULL,
    failed_calls  INTEGER NOT NULL DEFAULT 0, -- calls up to this number can no longer confirm the delivery
    attempt       INTEGER NOT NULL DEFAULT 0, -- stored before a call that may end the process
    PRIMARY KEY (colonia, grupo, topic, part, record_offset, event_id),
    FOREIGN KEY (colonia, grupo, topic, part) REFERENCES core_kafka_position ON DELETE CASCADE
) STRICT, WITHOUT ROWID;
