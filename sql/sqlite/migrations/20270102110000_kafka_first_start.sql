-- When a colony first asked for a type from Kafka. The row is written before any broker is asked, and stays until each partition has an offset for the type.
-- Until then, a partition whose leader did not answer has the offset -1 in the tables of positions and types.
CREATE TABLE core_kafka_first_start (
    colonia       TEXT NOT NULL,
    subscriptions INTEGER NOT NULL, -- of the npm package, which share no progress with the colony's consumers
    tipo          TEXT NOT NULL,
    since_ms      INTEGER NOT NULL, -- records with this timestamp or a later one are due; 0: all
    PRIMARY KEY (colonia, subscriptions, tipo)
) STRICT, WITHOUT ROWID;
