-- A receiver's answer and a transport's error text can quote the payload, so they are read like it: with an audit row.
-- Attempts keep the whole text. Lanes and breakers keep only the cause that every reader may see.

-- The last failed answer of each destination to a message.
CREATE TABLE {{p}}outbox_answer (
    aggregate_id       INTEGER NOT NULL,
    aggregate_sequence INTEGER NOT NULL,
    destination        INTEGER NOT NULL,
    at_us              INTEGER NOT NULL,
    error_code         TEXT,
    status             INTEGER, -- of HTTP; NULL: none came
    duration_ms        INTEGER,
    body               TEXT,
    CONSTRAINT outbox_answer_pkey PRIMARY KEY (aggregate_id, aggregate_sequence, destination)
) STRICT;

-- A purge deletes a message's answers, and so does an erasure, which is the only change of a payload.
CREATE TRIGGER {{p}}outbox_message_purges_answers AFTER DELETE ON {{p}}outbox_message BEGIN
    DELETE FROM {{p}}outbox_answer WHERE aggregate_id = OLD.aggregate_id AND aggregate_sequence = OLD.aggregate_sequence;
END;
CREATE TRIGGER {{p}}outbox_message_erases_answers AFTER UPDATE OF payload ON {{p}}outbox_message BEGIN
    DELETE FROM {{p}}outbox_answer WHERE aggregate_id = OLD.aggregate_id AND aggregate_sequence = OLD.aggregate_sequence;
END;

-- What every reader may see of an error text: the cause of the first row that matches, or the whole text if that is NULL. Trilha wrote the texts of the
-- listed codes. In a cause, %d is the first number of the text, at the position number_at. Applying the rules twice changes nothing.
CREATE TABLE {{p}}outbox_public_cause (
    id           INTEGER PRIMARY KEY,
    code_pattern TEXT NOT NULL,
    text_pattern TEXT NOT NULL DEFAULT '*',
    cause        TEXT,
    number_at    INTEGER
) STRICT;
INSERT INTO {{p}}outbox_public_cause (code_pattern) VALUES
    ('WEBHOOK_ADDRESS'), ('WEBHOOK_ANSWER'), ('WEBHOOK_CLOSED'), ('WEBHOOK_CREDENTIALS'), ('WEBHOOK_DESCRIPTORS'), ('WEBHOOK_FAILED'), ('WEBHOOK_FORBIDDEN'),
    ('WEBHOOK_GONE'), ('WEBHOOK_HELD'), ('WEBHOOK_LATE'), ('WEBHOOK_NOT_FOUND'), ('WEBHOOK_PROXY'), ('WEBHOOK_REDIRECT'), ('WEBHOOK_REFUSED'),
    ('WEBHOOK_STATUS'), ('WEBHOOK_TLS'), ('KAFKA_DENIED'), ('KAFKA_MESSAGE_TOO_LARGE'), ('KAFKA_PARTITIONS_CHANGED'), ('KAFKA_PARTITION_UNAVAILABLE'),
    ('KAFKA_RECORD_INVALID'), ('KAFKA_RECORD_REFUSED'), ('KAFKA_SETTINGS_INVALID'), ('KAFKA_TIMEOUT'), ('KAFKA_TOKEN_UNAVAILABLE'), ('KAFKA_TOPIC_MISSING'),
    ('KAFKA_TYPE_UNMAPPED'), ('KAFKA_UNAVAILABLE'), ('COMMAND_LATE'), ('CREDENTIAL_UNKNOWN'), ('HANDLER_TIMED_OUT'), ('HANDLERS_STUCK'), ('INBOX_CONFLICT'),
    ('INBOX_HELD'), ('LEASES_RAN_OUT'), ('MAPPING_INVALID'), ('MESSAGE_MALFORMED'), ('NO_MEMORY'), ('PATH_HELD'), ('REACTION_ROLLED_BACK'),
    ('REACTION_TRANSACTION'), ('SERVICE_FORBIDDEN'), ('SERVICE_UNPROVEN'), ('AGGREGATE_SEQUENCE_REUSED'), ('EVENT_CONTENT_DIFFERS'), ('EVENT_TYPE_DEPRECATED'),
    ('EVENT_TYPE_NOT_FOUND'), ('EVENT_TYPE_WITHOUT_SCHEMA'), ('FIELD_LENGTH'), ('NESTED_TOO_DEEP'), ('PAYLOAD_INVALID'), ('PAYLOAD_NOT_OBJECT'),
    ('PAYLOAD_TOO_LARGE'), ('PAYLOAD_UNDECIDED'), ('REDACTION_KEY_MISSING'), ('REDACTION_SEAL_UNAVAILABLE'), ('REDACTION_SUBJECT_MISSING'),
    ('RESTORE_IN_PROGRESS'), ('ROOT_KEY_MISSING'), ('SCHEMA_MISSING'), ('SEQUENCE_BEHIND'), ('SUBJECT_ERASED'), ('VERSION_INVALID'), ('STORE_BUSY'),
    ('STORE_CANNOT_OPEN'), ('STORE_COMMIT_UNKNOWN'), ('STORE_CONNECTIONS'), ('STORE_DENIED'), ('STORE_FULL'), ('STORE_IO'), ('STORE_NOT_INITIALIZED'),
    ('STORE_OUTDATED'), ('STORE_READ_ONLY'), ('STORE_TIMEOUT'), ('STORE_UNAVAILABLE'), ('STORE_UNREACHABLE');
INSERT INTO {{p}}outbox_public_cause (code_pattern, text_pattern, cause, number_at)
WITH code (name) AS (VALUES ('COMMAND_FAILED'), ('COMMAND_REFUSED')), ending (words) AS (VALUES ('exit status '), ('ended by signal ')),
    number (digits) AS (VALUES ('[0-9]'), ('[0-9][0-9]'), ('[0-9][0-9][0-9]')),
    hidden (notice) AS (VALUES ('the error text is hidden: run `trilha outbox show ID --answers --reason TEXT`'))
SELECT * FROM (SELECT name, words || digits AS text_pattern, NULL, NULL FROM code, ending, number
    UNION ALL SELECT name, words || digits || '[:;] *', words || '%d; ' || notice, length(words) + 1 FROM code, ending, number, hidden
    UNION ALL SELECT 'COMMAND_FAILED', 'cannot run *: *', NULL, NULL
    UNION ALL SELECT '*', '?*', notice, 1 FROM hidden) ORDER BY text_pattern = '?*';

-- Triggers also cover the workers of earlier releases.
CREATE TRIGGER {{p}}outbox_lane_hides_error_text AFTER UPDATE OF error_text ON {{p}}outbox_lane
WHEN NEW.error_text IS NOT NULL AND NEW.error_text <> coalesce((SELECT printf(c.cause, CAST(substr(NEW.error_text, c.number_at) AS INTEGER)) FROM {{p}}outbox_public_cause c
        WHERE coalesce(NEW.error_code, '') GLOB c.code_pattern AND NEW.error_text GLOB c.text_pattern ORDER BY c.id LIMIT 1), NEW.error_text)
BEGIN
    UPDATE {{p}}outbox_lane SET error_text = coalesce((SELECT printf(c.cause, CAST(substr(NEW.error_text, c.number_at) AS INTEGER)) FROM {{p}}outbox_public_cause c
        WHERE coalesce(NEW.error_code, '') GLOB c.code_pattern AND NEW.error_text GLOB c.text_pattern ORDER BY c.id LIMIT 1), NEW.error_text)
    WHERE destination = NEW.destination AND aggregate_id = NEW.aggregate_id;
END;
CREATE TRIGGER {{p}}outbox_breaker_hides_error_text AFTER UPDATE OF error_text ON {{p}}outbox_breaker
WHEN NEW.error_text IS NOT NULL AND NEW.error_text <> coalesce((SELECT printf(c.cause, CAST(substr(NEW.error_text, c.number_at) AS INTEGER)) FROM {{p}}outbox_public_cause c
        WHERE coalesce(NEW.error_code, '') GLOB c.code_pattern AND NEW.error_text GLOB c.text_pattern ORDER BY c.id LIMIT 1), NEW.error_text)
BEGIN
    UPDATE {{p}}outbox_breaker SET error_text = coalesce((SELECT printf(c.cause, CAST(substr(NEW.error_text, c.number_at) AS INTEGER)) FROM {{p}}outbox_public_cause c
        WHERE coalesce(NEW.error_code, '') GLOB c.code_pattern AND NEW.error_text GLOB c.text_pattern ORDER BY c.id LIMIT 1), NEW.error_text)
    WHERE destination = NEW.destination;
END;
CREATE TRIGGER {{p}}outbox_new_breaker_hides_error_text AFTER INSERT ON {{p}}outbox_breaker
WHEN NEW.error_text IS NOT NULL AND NEW.error_text <> coalesce((SELECT printf(c.cause, CAST(substr(NEW.error_text, c.number_at) AS INTEGER)) FROM {{p}}outbox_public_cause c
        WHERE coalesce(NEW.error_code, '') GLOB c.code_pattern AND NEW.error_text GLOB c.text_pattern ORDER BY c.id LIMIT 1), NEW.error_text)
BEGIN
    UPDATE {{p}}outbox_breaker SET error_text = coalesce((SELECT printf(c.cause, CAST(substr(NEW.error_text, c.number_at) AS INTEGER)) FROM {{p}}outbox_public_cause c
        WHERE coalesce(NEW.error_code, '') GLOB c.code_pattern AND NEW.error_text GLOB c.text_pattern ORDER BY c.id LIMIT 1), NEW.error_text)
    WHERE destination = NEW.destination;
END;

-- A lane that failed under release 0.1.0 has no attempt that keeps its text.
INSERT INTO {{p}}outbox_answer (aggregate_id, aggregate_sequence, destination, at_us, error_code, body)
SELECT m.aggregate_id, m.aggregate_sequence, l.destination, coalesce(l.failed_us, 0), l.error_code, l.error_text
FROM {{p}}outbox_lane l JOIN {{p}}outbox_message m ON (m.aggregate_id, m.aggregate_sequence) = (l.aggregate_id, l.head_sequence)
WHERE l.error_text IS NOT NULL AND l.error_text <> coalesce((SELECT printf(c.cause, CAST(substr(l.error_text, c.number_at) AS INTEGER)) FROM {{p}}outbox_public_cause c
        WHERE coalesce(l.error_code, '') GLOB c.code_pattern AND l.error_text GLOB c.text_pattern ORDER BY c.id LIMIT 1), l.error_text)
    AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_attempt a
        WHERE (a.aggregate_id, a.aggregate_sequence, a.destination, a.error_text) = (l.aggregate_id, l.head_sequence, l.destination, l.error_text));
UPDATE {{p}}outbox_lane SET error_text = error_text WHERE error_text IS NOT NULL;
UPDATE {{p}}outbox_breaker SET error_text = error_text WHERE error_text IS NOT NULL;
