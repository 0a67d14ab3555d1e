-- What carries a colony's progress on a type to another group, topic or feed, and which topics are compacted.

-- The topics in which a colony has read a type. It goes on reading them when the settings name another one.
CREATE TABLE core.kafka_source (
    colonia VARCHAR(100) NOT NULL,
    tipo    TEXT         NOT NULL,
    topic   TEXT         NOT NULL,
    CONSTRAINT kafka_source_pkey PRIMARY KEY (colonia, tipo, topic)
);

-- The group took the type over, so the ids that from_grupo has handled count for it too.
CREATE TABLE core.kafka_handover (
    colonia    VARCHAR(100) NOT NULL,
    grupo      VARCHAR(100) NOT NULL,
    tipo       TEXT         NOT NULL,
    from_grupo VARCHAR(100) NOT NULL,
    at         TIMESTAMPTZ  NOT NULL DEFAULT clock_timestamp(),
    CONSTRAINT kafka_handover_pkey PRIMARY KEY (colonia, grupo, tipo, from_grupo)
);

-- The types that a colony last read from Kafka. A consumer of the log removes the row when it has taken the type over.
CREATE TABLE core.kafka_feed (
    colonia      VARCHAR(100) NOT NULL,
    tipo         TEXT         NOT NULL,
    log_sequence BIGINT       NOT NULL, -- where a new cursor would have started at `since`
    ids_kept_s   BIGINT       NOT NULL, -- for so long after `since`, the handled ids are complete
    since        TIMESTAMPTZ  NOT NULL DEFAULT clock_timestamp(),
    CONSTRAINT kafka_feed_pkey PRIMARY KEY (colonia, tipo)
);

-- What the brokers last reported about the configured topics, for health checks that must not wait for them.
CREATE TABLE core.kafka_topic (
    topic     TEXT        NOT NULL,
    compacted BOOLEAN     NOT NULL,
    asked_at  TIMESTAMPTZ NOT NULL,
    CONSTRAINT kafka_topic_pkey PRIMARY KEY (topic)
);
