-- The type of the position's column, and that every named column is there.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_check(p_mapping jsonb) RETURNS text LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    place regclass := to_regclass({{p}}outbox_import_table(p_mapping));
    missing text;
BEGIN
    IF place IS NULL THEN
        RAISE EXCEPTION 'there is no table %', {{p}}outbox_import_table(p_mapping) USING ERRCODE = 'TL017';
    END IF;
    IF row_security_active(place) THEN -- what a policy hides would be left behind, and every count would agree
        RAISE EXCEPTION 'row-level security may hide rows of % from this role: turn it off for the move', place USING ERRCODE = 'TL017';
    END IF;
    SELECT string_agg(n.name, ', ' ORDER BY n.name) INTO missing FROM (
        SELECT p_mapping->>'position' AS name
        UNION SELECT c.key FROM jsonb_object_keys(coalesce(p_mapping->'where', '{}')) c (key)
        UNION SELECT CASE jsonb_typeof(f.value) WHEN 'string' THEN f.value #>> '{}' ELSE f.value->>'derive' END FROM jsonb_each(p_mapping->'fields') f) n
    WHERE n.name IS NOT NULL AND NOT EXISTS (SELECT 1 FROM pg_attribute a WHERE a.attrelid = place AND a.attname = n.name AND a.attnum > 0
        AND NOT a.attisdropped);
    IF missing IS NOT NULL THEN RAISE EXCEPTION 'the table % has no column %', place, missing USING ERRCODE = 'TL017'; END IF;
    RETURN (SELECT format_type(a.atttypid, a.atttypmod) FROM pg_attribute a WHERE a.attrelid = place AND a.attname = p_mapping->>'position');
END
$$;
