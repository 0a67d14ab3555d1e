-- The expression that hashes a row's position and mapped columns.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_hashing(p_mapping jsonb) RETURNS text LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT format('{{p}}outbox_import_hash(ROW(f.%I%s))', p_mapping->>'position', string_agg(', f.' || quote_ident(
        CASE jsonb_typeof(f.value) WHEN 'string' THEN f.value #>> '{}' ELSE f.value->>'derive' END), '' ORDER BY f.key COLLATE "C"))
    FROM jsonb_each(p_mapping->'fields') f
$$;
