-- When a version went from active to deprecated: what an outbox took before that is still published (ruling R33, ADR 0029). NULL: it is active, or
-- never was. What is deprecated already counts from now, so that no message that waits is refused.
ALTER TABLE core.event_type_version ADD COLUMN deprecated_at TIMESTAMPTZ(2);
UPDATE core.event_type_version SET deprecated_at = clock_timestamp() WHERE status = 'deprecated';

-- A trigger, so that raw SQL keeps it too and no role needs the privilege to choose the time.
CREATE FUNCTION core.date_deprecation() RETURNS trigger
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    NEW.deprecated_at := CASE WHEN NEW.status = 'deprecated' THEN clock_timestamp() END;
    RETURN NEW;
END
$$;
REVOKE ALL ON FUNCTION core.date_deprecation() FROM PUBLIC;

CREATE TRIGGER event_type_version_date_deprecation BEFORE UPDATE OF status ON core.event_type_version
    FOR EACH ROW WHEN (OLD.status <> NEW.status) EXECUTE FUNCTION core.date_deprecation();
