-- 64 bits of a row's SHA-256. The settings are those that change how a value is printed: who takes the path may have others than who imported.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_hash(p_row record) RETURNS bigint LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp
    SET TimeZone = 'UTC' SET DateStyle = 'ISO' SET IntervalStyle = 'postgres' SET extra_float_digits = 1 SET bytea_output = 'hex' SET lc_monetary = 'C' AS $$
BEGIN
    RETURN ('x' || left(encode(sha256(convert_to(p_row::text, 'UTF8')), 'hex'), 16))::bit(64)::bigint;
END
$$;
