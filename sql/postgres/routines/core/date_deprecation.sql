-- Records when a type was deprecated.
-- A trigger, so that raw SQL keeps it too and no role needs the privilege to choose the time.
CREATE OR REPLACE FUNCTION core.date_deprecation() RETURNS trigger
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    NEW.deprecated_at := CASE WHEN NEW.status = 'deprecated' THEN clock_timestamp() END;
    RETURN NEW;
END
$$;
