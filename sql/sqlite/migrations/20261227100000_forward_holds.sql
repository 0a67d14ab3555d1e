-- Why the Kafka forwarder does not go on, for operators. The forwarder replaces the rows whenever that changes.
CREATE TABLE core_kafka_forward_hold (
    topic           TEXT NOT NULL PRIMARY KEY, -- '': the whole cluster
    sequence_number INTEGER NOT NULL,          -- of the event that waits; 0: not known
    code            TEXT NOT NULL,
    reason          TEXT NOT NULL,             -- holds nothing of an event
    since           TEXT NOT NULL DEFAULT (substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z')
) STRICT, WITHOUT ROWID;
