-- Reads a colony's cursors.
-- One row a type, in the given order; last_sequence NULL: no cursor.
CREATE OR REPLACE FUNCTION core.cursors_read(p_colonia text, p_types text[]) RETURNS TABLE (last_sequence bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN QUERY EXECUTE format('SELECT o.last_sequence FROM unnest($1) WITH ORDINALITY t(tipo, n) '
        'LEFT JOIN %I.consumer_offset o ON o.tipo_evento = t.tipo ORDER BY t.n',
        (SELECT s.schema_name FROM core.colony_schema s WHERE s.colonia = p_colonia)) USING p_types;
END
$$;
