-- Pausing a colony's durable consumers, and requests to retry chosen dead letters.

-- One row while a colony is paused. The history is in core_audit_log.
CREATE TABLE core_consumer_pause (
    colonia   TEXT NOT NULL PRIMARY KEY,
    paused_at TEXT NOT NULL DEFAULT (substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z'),
    user_name TEXT NOT NULL,
    reason    TEXT NOT NULL
) STRICT, WITHOUT ROWID;

-- A paused colony's lease can be neither acquired nor renewed, which also stops consumers of version 0.1.0. Its token stays valid, so the holder can
-- still store what it has done.
CREATE TRIGGER core_consumer_lease_not_acquired_while_paused BEFORE INSERT ON core_consumer_lease
WHEN substr(NEW.grupo, 1, 5) <> 'live ' AND EXISTS (SELECT 1 FROM core_consumer_pause WHERE colonia = NEW.colonia)
BEGIN
    SELECT RAISE(IGNORE);
END;
CREATE TRIGGER core_consumer_lease_not_renewed_while_paused BEFORE UPDATE OF boot_us ON core_consumer_lease
WHEN NEW.token = OLD.token AND NEW.boot_us > OLD.boot_us AND substr(NEW.grupo, 1, 5) <> 'live '
    AND EXISTS (SELECT 1 FROM core_consumer_pause WHERE colonia = NEW.colonia)
BEGIN
    SELECT RAISE(IGNORE);
END;

-- A JSON array. NULL: all that are pending.
ALTER TABLE core_reprocess_request ADD COLUMN dead_letter_ids TEXT;
