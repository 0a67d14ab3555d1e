-- When a colony first asked for a type from Kafka. The row is written before any broker is asked, and stays until each partition has an offset for the type.
-- Until then, a partition whose leader did not answer has the offset -1 in the tables of positions and types.
CREATE TABLE core.kafka_first_start (
    colonia       VARCHAR(100) NOT NULL,
    subscriptions BOOLEAN      NOT NULL, -- of the npm package, which share no progress with the colony's consumers
    tipo          TEXT         NOT NULL,
    since_ms      BIGINT       NOT NULL, -- records with this timestamp or a later one are due; 0: all
    CONSTRAINT kafka_first_start_pkey PRIMARY KEY (colonia, subscriptions, tipo)
);
