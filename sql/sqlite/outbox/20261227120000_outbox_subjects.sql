-- Finding and erasing a person's data in an outbox and its inbox. An erasure is a correction that also removes the earlier contents of the message.

-- Who searched the payloads.
CREATE TABLE {{p}}outbox_subject_search (
    id         TEXT    NOT NULL PRIMARY KEY,
    at_us      INTEGER NOT NULL,
    subject_id TEXT,   -- NULL: every erased subject
    user_name  TEXT    NOT NULL,
    reason     TEXT    NOT NULL,
    CONSTRAINT outbox_subject_search_reason_given CHECK (reason <> '' AND user_name <> '')
) STRICT, WITHOUT ROWID;
CREATE TRIGGER {{p}}outbox_subject_search_no_update BEFORE UPDATE ON {{p}}outbox_subject_search
BEGIN SELECT RAISE(ABORT, 'outbox_subject_search is insert-only: UPDATE refused'); END;
CREATE TRIGGER {{p}}outbox_subject_search_no_delete BEFORE DELETE ON {{p}}outbox_subject_search
BEGIN SELECT RAISE(ABORT, 'outbox_subject_search is insert-only: DELETE refused'); END;

-- The erasures that were applied here. A restore takes these rows back together with the payloads, which is how it is noticed.
CREATE TABLE {{p}}outbox_subject_erasure (
    subject_id TEXT    NOT NULL PRIMARY KEY,
    erased_us  INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- Three columns may change to the one value that removes their content.
DROP TRIGGER {{p}}outbox_message_no_update;
CREATE TRIGGER {{p}}outbox_message_no_update BEFORE UPDATE OF aggregate_id, aggregate_sequence, created_us, message_id, tenant_id, company_id, aggregate_type,
    aggregate_key, message_type, version, origin, correlation_id, causation_id, traceparent, occurred_us ON {{p}}outbox_message
BEGIN SELECT RAISE(ABORT, 'outbox_message is insert-only: UPDATE refused'); END;
CREATE TRIGGER {{p}}outbox_message_only_erased BEFORE UPDATE OF payload ON {{p}}outbox_message WHEN NEW.payload <> '{"trilha_apagado":{}}'
BEGIN SELECT RAISE(ABORT, 'outbox_message is insert-only: UPDATE refused'); END;

DROP TRIGGER {{p}}outbox_receipt_no_update;
CREATE TRIGGER {{p}}outbox_receipt_no_update BEFORE UPDATE OF id, message_id, aggregate_id, aggregate_sequence, destination, revision, fact, operation_id, stated_us,
    recorded_us, source, user_name ON {{p}}outbox_receipt
BEGIN SELECT RAISE(ABORT, 'outbox_receipt is insert-only: UPDATE refused'); END;
CREATE TRIGGER {{p}}outbox_receipt_only_erased BEFORE UPDATE OF note ON {{p}}outbox_receipt WHEN NEW.note IS NOT NULL
BEGIN SELECT RAISE(ABORT, 'outbox_receipt is insert-only: UPDATE refused'); END;

DROP TRIGGER {{p}}outbox_operation_no_update;
CREATE TRIGGER {{p}}outbox_operation_no_update BEFORE UPDATE OF id, at_us, action, destination, aggregate_id, aggregate_sequence, message_id, user_name, reason
    ON {{p}}outbox_operation
BEGIN SELECT RAISE(ABORT, 'outbox_operation is insert-only: UPDATE refused'); END;
CREATE TRIGGER {{p}}outbox_operation_only_erased BEFORE UPDATE OF reconciliation ON {{p}}outbox_operation WHEN NEW.reconciliation IS NOT '[removed]'
BEGIN SELECT RAISE(ABORT, 'outbox_operation is insert-only: UPDATE refused'); END;

-- A destination's answer may quote the payload, and a purged message can no longer be found by its subject. So a purge removes the answer, and the copy of it
-- that a discard made.
CREATE TRIGGER {{p}}outbox_message_takes_answers AFTER DELETE ON {{p}}outbox_message
WHEN EXISTS (SELECT 1 FROM {{p}}outbox_receipt f WHERE f.message_id = OLD.message_id AND f.note IS NOT NULL) BEGIN
    UPDATE {{p}}outbox_operation SET reconciliation = '[removed]'
    WHERE aggregate_id = OLD.aggregate_id AND aggregate_sequence = OLD.aggregate_sequence AND action = 'trilha.outbox-message.discarded'
        AND reconciliation IN (SELECT f.fact || ': ' || f.note FROM {{p}}outbox_receipt f WHERE f.message_id = OLD.message_id AND f.source IN ('query', 'callback'));
    UPDATE {{p}}outbox_receipt SET note = NULL WHERE message_id = OLD.message_id AND source IN ('query', 'callback');
END;

-- One step of an erasure, for the statement person_erase. Inserting a row removes the contents before the last revision, and the texts that may quote them.
CREATE VIEW {{p}}outbox_subject_erase AS SELECT NULL AS message_id, NULL AS aggregate_id, NULL AS aggregate_sequence, NULL AS destinations, NULL AS revision,
    NULL AS payload, NULL AS diff, NULL AS user_name, NULL AS reason, NULL AS at_us WHERE false;
CREATE TRIGGER {{p}}outbox_subject_erase_insert INSTEAD OF INSERT ON {{p}}outbox_subject_erase BEGIN
    INSERT INTO {{p}}outbox_revision (message_id, aggregate_id, aggregate_sequence, revision, at_us, user_name, reason, diff, accepted, payload)
    SELECT NEW.message_id, NEW.aggregate_id, NEW.aggregate_sequence, NEW.revision, NEW.at_us, NEW.user_name, NEW.reason, NEW.diff,
        (SELECT group_concat(x.destination, ', ') FROM (SELECT v.destination FROM {{p}}producer_outbox v WHERE v.message_id = NEW.message_id
            AND v.status = 'Dispatched' ORDER BY 1) x), NEW.payload WHERE NEW.payload IS NOT NULL;
    UPDATE {{p}}outbox_message SET payload = '{"trilha_apagado":{}}' WHERE message_id = NEW.message_id;
    UPDATE {{p}}outbox_revision SET payload = NULL WHERE aggregate_id = NEW.aggregate_id AND aggregate_sequence = NEW.aggregate_sequence AND revision < NEW.revision;
    UPDATE {{p}}outbox_breaker SET error_text = NULL, version = version + 1 WHERE error_text IN (
        SELECT a.error_text FROM {{p}}outbox_attempt a WHERE a.aggregate_id = NEW.aggregate_id AND a.aggregate_sequence = NEW.aggregate_sequence
        UNION ALL SELECT l.error_text FROM {{p}}outbox_destination d CROSS JOIN {{p}}outbox_lane l
            WHERE l.destination = d.destination AND l.aggregate_id = NEW.aggregate_id AND l.head_sequence = NEW.aggregate_sequence);
    UPDATE {{p}}outbox_lane SET error_text = NULL WHERE destination IN (SELECT d.destination FROM {{p}}outbox_destination d) AND aggregate_id = NEW.aggregate_id
        AND (head_sequence = NEW.aggregate_sequence OR error_text IN (SELECT a.error_text FROM {{p}}outbox_attempt a
            WHERE a.aggregate_id = NEW.aggregate_id AND a.aggregate_sequence = NEW.aggregate_sequence));
    UPDATE {{p}}outbox_attempt SET error_text = NULL WHERE aggregate_id = NEW.aggregate_id AND aggregate_sequence = NEW.aggregate_sequence;
    -- The holder of an expired lease may still wake up, and must settle nothing.
    UPDATE {{p}}outbox_lane SET state = 'R', attempts = attempts + 1, lease_owner = NULL, due_us = NEW.at_us
    WHERE destination IN (SELECT d.destination FROM {{p}}outbox_destination d) AND aggregate_id = NEW.aggregate_id AND state = 'L'
        AND head_sequence <= NEW.aggregate_sequence AND (NEW.destinations >> destination) & 1 = 1;
    UPDATE {{p}}outbox_receipt SET note = NULL WHERE message_id = NEW.message_id AND source <> 'correction';
    UPDATE {{p}}outbox_operation SET reconciliation = '[removed]'
    WHERE aggregate_id = NEW.aggregate_id AND aggregate_sequence = NEW.aggregate_sequence AND action = 'trilha.outbox-message.discarded';
    INSERT INTO {{p}}outbox_operation (at_us, action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
    VALUES (NEW.at_us, 'trilha.outbox-message.corrected', NEW.aggregate_id, NEW.aggregate_sequence, NEW.message_id, NEW.user_name, NEW.reason);
END;
