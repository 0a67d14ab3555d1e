-- The closed dead letters whose events an operator's rewind has made due again, as they were then. A consumer ignores
-- such a dead letter until its status or its count of attempts changes.
CREATE TABLE core.dead_letter_rewind (
    dead_letter_id BIGINT      NOT NULL,
    status         VARCHAR(20) NOT NULL,
    tentativas     INTEGER     NOT NULL,
    CONSTRAINT dead_letter_rewind_pkey PRIMARY KEY (dead_letter_id)
);
