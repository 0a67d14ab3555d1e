-- When a version went from active to deprecated: what an outbox took before that is still published (ruling R33, ADR 0029). NULL: it is active, or
-- never was. What is deprecated already counts from now, so that no message that waits is refused.
ALTER TABLE core_event_type_version ADD COLUMN deprecated_at TEXT
    CONSTRAINT core_event_type_version_deprecated_at_form
    CHECK (deprecated_at GLOB '[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]T[0-9][0-9]:[0-9][0-9]:[0-9][0-9].[0-9][0-9]Z');
UPDATE core_event_type_version SET deprecated_at = substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z' WHERE status = 'deprecated';

-- A trigger, so that raw SQL keeps it too.
CREATE TRIGGER core_event_type_version_date_deprecation AFTER UPDATE OF status ON core_event_type_version WHEN OLD.status <> NEW.status
BEGIN
    UPDATE core_event_type_version
    SET deprecated_at = CASE WHEN NEW.status = 'deprecated' THEN substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z' END
    WHERE id = NEW.id;
END;
