-- Digests of the latest sets of versions that the registry is known to hold unchanged, so that applying one again reads one row.
ALTER TABLE core_registry_revision ADD COLUMN applied TEXT NOT NULL DEFAULT '';

-- Triggers, so that changes by raw SQL and by older releases invalidate the digests too.
CREATE TRIGGER core_event_type_version_inserted AFTER INSERT ON core_event_type_version
BEGIN
    UPDATE core_registry_revision SET applied = '' WHERE applied <> '';
END;
CREATE TRIGGER core_event_type_version_updated AFTER UPDATE ON core_event_type_version
BEGIN
    UPDATE core_registry_revision SET applied = '' WHERE applied <> '';
END;
CREATE TRIGGER core_event_type_version_deleted AFTER DELETE ON core_event_type_version
BEGIN
    UPDATE core_registry_revision SET applied = '' WHERE applied <> '';
END;
