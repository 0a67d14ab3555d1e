-- Keeps the archive's running totals.
-- Only the newest part ever changes.
CREATE OR REPLACE FUNCTION core.archive_add_totals() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    previous core.archive_part;
BEGIN
    SELECT p.* INTO previous FROM core.archive_part p WHERE p.last_sequence < NEW.last_sequence ORDER BY p.last_sequence DESC LIMIT 1;
    NEW.total_parts := coalesce(previous.total_parts, 0) + 1;
    NEW.total_events := coalesce(previous.total_events, 0) + NEW.events;
    NEW.total_bytes := coalesce(previous.total_bytes, 0) + NEW.bytes;
    RETURN NEW;
END
$$;
