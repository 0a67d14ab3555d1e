-- The exception's class, the application's frame that threw it, and the id of that pair, of a dead letter's last failure.
CREATE TABLE core.dead_letter_cause (
    dead_letter_id BIGINT NOT NULL,
    cause          TEXT   NOT NULL,
    error_class    TEXT   NOT NULL,
    error_location TEXT,
    CONSTRAINT dead_letter_cause_pkey PRIMARY KEY (dead_letter_id)
);
