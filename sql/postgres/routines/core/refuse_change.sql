-- Trigger that keeps a table append-only.
-- The only DELETE that passes is that of core.archive_remove().
CREATE OR REPLACE FUNCTION core.refuse_change() RETURNS trigger
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF TG_OP = 'DELETE' AND TG_TABLE_NAME IN ('event_log', 'event_key') AND has_table_privilege('core.archive_part', 'UPDATE') THEN
        IF EXISTS (SELECT FROM core.archive_part p WHERE p.removing_xid = pg_current_xact_id()) THEN RETURN NULL; END IF;
    END IF;
    RAISE EXCEPTION '%.% is append-only: % is refused', TG_TABLE_SCHEMA, TG_TABLE_NAME, TG_OP
        USING ERRCODE = 'insufficient_privilege';
END
$$;
