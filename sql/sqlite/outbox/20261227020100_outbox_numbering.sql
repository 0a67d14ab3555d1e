-- What an outbox's aggregate sequences count in, and new numbers for messages that were enqueued between a restore and `trilha restore begin`.

-- Positive and random. A backup or a copy keeps it; an outbox that is installed again gets another.
ALTER TABLE {{p}}outbox_state ADD COLUMN outbox_id INTEGER NOT NULL DEFAULT 1;
UPDATE {{p}}outbox_state SET outbox_id = (random() & 0x0fffffffffffffff) + 1;
-- An upgraded outbox derives its id from when it got release 0.2.0, so that a backup of that release gets the same one when it is upgraded in its place.
-- SQLite has no hash function. The modulus is the prime 2^53 - 111, so no product overflows.
UPDATE {{p}}outbox_state SET outbox_id = (WITH RECURSIVE hashed(rest, hash) AS (
        SELECT d.file || ' {{p}}' || m.applied_us, 0 FROM pragma_database_list d, {{p}}outbox_migration m
        WHERE d.name = 'main' AND m.name = '20261225020000_outbox_state'
        UNION ALL SELECT substr(rest, 2), (hash * 521 + unicode(rest)) % 9007199254740881 FROM hashed WHERE rest <> '')
    SELECT hash + 1 FROM hashed WHERE rest = '')
WHERE EXISTS (SELECT 1 FROM {{p}}outbox_destination);

-- The numbers under which messages go to one destination, which had their own from before a restore. Other destinations may have accepted the same messages,
-- so outbox_message stays as it is. Rows outlive a purge: the last one is the previous_sequence of the next message.
CREATE TABLE {{p}}outbox_renumbered (
    aggregate_id       INTEGER NOT NULL,
    destination        INTEGER NOT NULL,
    aggregate_sequence INTEGER NOT NULL,
    sent_sequence      INTEGER NOT NULL,
    refused_sequence   INTEGER NOT NULL, -- the head whose refusal caused it
    step               INTEGER NOT NULL, -- the row of outbox_restore_step that finished the restore
    CONSTRAINT outbox_renumbered_pkey PRIMARY KEY (aggregate_id, destination, aggregate_sequence)
) STRICT, WITHOUT ROWID;

-- The lanes whose head is from before the last restore, and was refused as a destination refuses a number that it has seen before. `renumbered`: the head
-- went under a number that it got after this restore.
CREATE VIEW {{p}}outbox_conflict AS
SELECT c.*, EXISTS (SELECT 1 FROM {{p}}outbox_renumbered r WHERE r.aggregate_id = c.aggregate_id AND r.destination = c.destination
    AND r.aggregate_sequence = c.head AND r.step = c.step) AS renumbered
FROM (SELECT l.destination, l.aggregate_id, s.id AS step, s.next_sequence, (SELECT m.aggregate_sequence FROM {{p}}outbox_message m
        WHERE m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence AND (m.destinations >> l.destination) & 1 = 1
        ORDER BY m.aggregate_sequence LIMIT 1) AS head
    FROM {{p}}outbox_restore_step s CROSS JOIN {{p}}outbox_lane l
    WHERE s.id = (SELECT max(id) FROM {{p}}outbox_restore_step WHERE action IN ('started', 'finished')) AND s.action = 'finished' AND (l.error_code IN ('AGGREGATE_SEQUENCE_REUSED', 'INBOX_CONFLICT', 'COMMAND_REFUSED')
        OR (l.error_code = 'WEBHOOK_REFUSED' AND (l.error_text LIKE '%answered 409%' OR l.error_text LIKE '%answered 422%')))) c
WHERE c.head < c.next_sequence AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_receipt r WHERE r.aggregate_id = c.aggregate_id AND r.aggregate_sequence >= c.head
    AND r.destination = c.destination AND r.fact IN ('Received', 'Applied'));

-- Updating a row of the view gives its head and the messages behind it new numbers, and the lane goes on. If the destination has refused the new number too,
-- the number was not the cause: the messages get their own back, because the destination may have them.
CREATE TRIGGER {{p}}outbox_conflict_renumbers INSTEAD OF UPDATE ON {{p}}outbox_conflict WHEN NOT OLD.renumbered BEGIN
    DELETE FROM {{p}}outbox_renumbered WHERE aggregate_id = OLD.aggregate_id AND destination = OLD.destination AND aggregate_sequence >= OLD.head;
    INSERT INTO {{p}}outbox_renumbered (aggregate_id, destination, aggregate_sequence, sent_sequence, refused_sequence, step)
    SELECT OLD.aggregate_id, OLD.destination, m.aggregate_sequence,
        max(a.last_sequence, OLD.next_sequence - 1) + row_number() OVER (ORDER BY m.aggregate_sequence), OLD.head, OLD.step
    FROM {{p}}outbox_aggregate a JOIN {{p}}outbox_message m ON m.aggregate_id = a.aggregate_id
    WHERE a.aggregate_id = OLD.aggregate_id AND m.aggregate_sequence >= OLD.head AND (m.destinations >> OLD.destination) & 1 = 1;
    UPDATE {{p}}outbox_aggregate SET last_sequence = (SELECT max(r.sent_sequence) FROM {{p}}outbox_renumbered r WHERE r.aggregate_id = OLD.aggregate_id)
    WHERE aggregate_id = OLD.aggregate_id;
    UPDATE {{p}}outbox_lane SET state = 'R', attempts = 0, due_us = CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000,
        error_code = NULL, error_text = NULL, failed_us = NULL
    WHERE destination = OLD.destination AND aggregate_id = OLD.aggregate_id AND state = 'X';
END;
CREATE TRIGGER {{p}}outbox_conflict_persists INSTEAD OF UPDATE ON {{p}}outbox_conflict WHEN OLD.renumbered BEGIN
    DELETE FROM {{p}}outbox_renumbered WHERE aggregate_id = OLD.aggregate_id AND destination = OLD.destination AND refused_sequence = OLD.head;
END;

CREATE TRIGGER {{p}}outbox_lane_renumbers AFTER UPDATE OF failed_us ON {{p}}outbox_lane
WHEN NEW.failed_us IS NOT NULL AND NEW.failed_us IS NOT OLD.failed_us BEGIN
    UPDATE {{p}}outbox_conflict SET step = step WHERE destination = NEW.destination AND aggregate_id = NEW.aggregate_id;
END;

-- For the lanes that were refused before the restore began. They may have opened a circuit breaker, whose next probe is then due at once.
CREATE TRIGGER {{p}}outbox_restore_renumbers AFTER INSERT ON {{p}}outbox_restore_step WHEN NEW.action = 'finished' BEGIN
    UPDATE {{p}}outbox_conflict SET step = step;
    UPDATE {{p}}outbox_lane SET attempts = 0, due_us = NEW.at_us
    WHERE state = 'R' AND (aggregate_id, destination) IN (SELECT aggregate_id, destination FROM {{p}}outbox_renumbered WHERE step = NEW.id);
    UPDATE {{p}}outbox_breaker SET version = version + 1, probe_us = NEW.at_us
    WHERE probe_us IS NOT NULL AND destination IN (SELECT destination FROM {{p}}outbox_renumbered WHERE step = NEW.id);
END;
