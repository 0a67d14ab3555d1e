-- The failed attempts of each message, by destination. Nothing is written for a send that succeeds.
CREATE TABLE {{p}}outbox_attempt (
    aggregate_id       INTEGER NOT NULL,
    aggregate_sequence INTEGER NOT NULL,
    destination        INTEGER NOT NULL,
    attempt            INTEGER NOT NULL, -- from 1; counts on through retries and corrections
    at_us              INTEGER NOT NULL,
    worker             TEXT,
    error_code         TEXT,
    error_text         TEXT,
    CONSTRAINT outbox_attempt_pkey PRIMARY KEY (aggregate_id, aggregate_sequence, destination, attempt)
) STRICT, WITHOUT ROWID;

-- Keeps the first attempt and the last 49.
CREATE TRIGGER {{p}}outbox_attempt_bounded AFTER INSERT ON {{p}}outbox_attempt BEGIN
    DELETE FROM {{p}}outbox_attempt WHERE aggregate_id = NEW.aggregate_id AND aggregate_sequence = NEW.aggregate_sequence
        AND destination = NEW.destination AND attempt BETWEEN 2 AND NEW.attempt - 49;
END;

CREATE TRIGGER {{p}}outbox_message_takes_attempts AFTER DELETE ON {{p}}outbox_message BEGIN
    DELETE FROM {{p}}outbox_attempt WHERE aggregate_id = OLD.aggregate_id AND aggregate_sequence = OLD.aggregate_sequence;
END;
