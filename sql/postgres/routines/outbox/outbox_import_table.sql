-- The quoted name of the table of a mapping, which the library has checked.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_table(p_mapping jsonb) RETURNS text LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT format('%I.%I', coalesce(p_mapping->>'schema', 'public'), p_mapping->>'table')
$$;
