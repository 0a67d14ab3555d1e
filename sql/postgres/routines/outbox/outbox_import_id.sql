-- A UUIDv8 of an import's name and a row's own key: the same each time.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_id(p_name text, p_key text) RETURNS uuid LANGUAGE sql IMMUTABLE STRICT SET search_path = pg_catalog, pg_temp AS $$
    SELECT encode(set_byte(set_byte(h, 6, (get_byte(h, 6) & 15) | 128), 8, (get_byte(h, 8) & 63) | 128), 'hex')::uuid
    FROM (SELECT substring(sha256(convert_to(p_name || ':' || p_key, 'UTF8')) FROM 1 FOR 16) AS h) x
$$;
