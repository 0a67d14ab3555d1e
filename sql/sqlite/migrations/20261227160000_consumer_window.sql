-- Consumers that handle several events at once, and so finish them out of order.

-- Events beyond a cursor that a consumer has finished, or must be careful with. A row is deleted after its cursor has passed it.
CREATE TABLE core_consumer_progress (
    colonia         TEXT NOT NULL,
    tipo            TEXT NOT NULL,
    sequence_number INTEGER NOT NULL,
    event_id        TEXT NOT NULL,
    finished        INTEGER NOT NULL DEFAULT 0,
    fences          INTEGER NOT NULL DEFAULT 0, -- a call that began before the holder's last fence may not confirm
    crashes         INTEGER NOT NULL DEFAULT 0, -- processes that may have died while it was running
    PRIMARY KEY (colonia, tipo, sequence_number)
) STRICT, WITHOUT ROWID;

-- The cursor that those rows belong to. They are void once the cursor is below it, since someone then asked for a replay.
ALTER TABLE core_cursor_anchor ADD COLUMN progress_after INTEGER;

-- They describe the holder of window_token.
ALTER TABLE core_consumer_lease ADD COLUMN window_token INTEGER;
ALTER TABLE core_consumer_lease ADD COLUMN window_events INTEGER;
ALTER TABLE core_consumer_lease ADD COLUMN window_used INTEGER;
ALTER TABLE core_consumer_lease ADD COLUMN concurrency INTEGER;
ALTER TABLE core_consumer_lease ADD COLUMN in_flight INTEGER;
ALTER TABLE core_consumer_lease ADD COLUMN oldest_sequence INTEGER;
-- On the clock of boot_us.
ALTER TABLE core_consumer_lease ADD COLUMN oldest_since_us INTEGER;

-- Release 0.2.0 does not read core_consumer_progress, but it skips an event whose dead letter is resolved. So when it begins a turn, each finished event
-- gets such a row, with no attempts. The next holder of a later release deletes them again.
CREATE TRIGGER core_progress_for_older_holder AFTER UPDATE OF working_token ON core_consumer_lease
WHEN NEW.working_token = NEW.token AND NEW.working_token IS NOT OLD.working_token AND NEW.window_token IS NOT NEW.token
    AND EXISTS (SELECT 1 FROM core_consumer_progress WHERE colonia = NEW.colonia)
BEGIN
    INSERT INTO core_dead_letter_queue (event_id, sequence_number, colonia, mensagem_erro, tentativas, status, resolvido_em)
    SELECT p.event_id, p.sequence_number, p.colonia, 'no failure: a concurrent consumer has handled this event', 0, 'resolved',
        substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z'
    FROM core_consumer_progress p JOIN core_cursor_anchor a ON a.colonia = p.colonia AND a.tipo = p.tipo
    WHERE p.colonia = NEW.colonia AND instr(NEW.types, '"' || replace(replace(p.tipo, '\', '\\'), '"', '\"') || '"') > 0
        AND p.finished AND p.sequence_number > a.last_sequence
        AND a.last_sequence >= a.progress_after AND EXISTS (SELECT 1 FROM core_event_position e WHERE e.sequence_number = p.sequence_number AND e.event_id = p.event_id)
        AND NOT EXISTS (SELECT 1 FROM core_dead_letter_queue d WHERE d.event_id = p.event_id AND d.colonia = p.colonia);
END;
