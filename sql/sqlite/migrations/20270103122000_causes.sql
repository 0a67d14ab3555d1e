-- The exception's class, the application's frame that threw it, and the id of that pair, of a dead letter's last failure.
CREATE TABLE core_dead_letter_cause (
    dead_letter_id INTEGER PRIMARY KEY,
    cause          TEXT NOT NULL,
    error_class    TEXT NOT NULL,
    error_location TEXT
) STRICT;

-- Triggers also cover the processes of earlier releases. Only a new failure sets handler_nome.
CREATE TRIGGER core_dead_letter_queue_failed_again AFTER UPDATE OF handler_nome ON core_dead_letter_queue
BEGIN
    DELETE FROM core_dead_letter_cause WHERE dead_letter_id = NEW.id;
END;

CREATE TRIGGER core_dead_letter_queue_takes_cause AFTER DELETE ON core_dead_letter_queue
BEGIN
    DELETE FROM core_dead_letter_cause WHERE dead_letter_id = OLD.id;
END;
