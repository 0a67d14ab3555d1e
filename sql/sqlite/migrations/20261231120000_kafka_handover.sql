-- What carries a colony's progress on a type to another group, topic or feed, and which topics are compacted.

-- The topics in which a colony has read a type. It goes on reading them when the settings name another one.
CREATE TABLE core_kafka_source (
    colonia TEXT NOT NULL,
    tipo    TEXT NOT NULL,
    topic   TEXT NOT NULL,
    PRIMARY KEY (colonia, tipo, topic)
) STRICT, WITHOUT ROWID;

-- The group took the type over, so the ids that from_grupo has handled count for it too.
CREATE TABLE core_kafka_handover (
    colonia    TEXT NOT NULL,
    grupo      TEXT NOT NULL,
    tipo       TEXT NOT NULL,
    from_grupo TEXT NOT NULL,
    at_us      INTEGER NOT NULL,
    PRIMARY KEY (colonia, grupo, tipo, from_grupo)
) STRICT, WITHOUT ROWID;

-- The types that a colony last read from Kafka. A consumer of the log removes the row when it has taken the type over.
CREATE TABLE core_kafka_feed (
    colonia      TEXT NOT NULL,
    tipo         TEXT NOT NULL,
    log_sequence INTEGER NOT NULL, -- where a new cursor would have started at since_us
    ids_kept_s   INTEGER NOT NULL, -- for so long after since_us, the handled ids are complete
    since_us     INTEGER NOT NULL,
    PRIMARY KEY (colonia, tipo)
) STRICT, WITHOUT ROWID;

-- What the brokers last reported about the configured topics, for health checks that must not wait for them.
CREATE TABLE core_kafka_topic (
    topic     TEXT NOT NULL,
    compacted INTEGER NOT NULL,
    asked_us  INTEGER NOT NULL,
    PRIMARY KEY (topic)
) STRICT, WITHOUT ROWID;
