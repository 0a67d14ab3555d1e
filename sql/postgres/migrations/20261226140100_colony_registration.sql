-- As in 20261130020000_delivery. Both unique indexes are arbiters: with only one, a process that registered its colony at the same moment as another process of
-- that colony could fail on the schema's name, and take that for another colony.
CREATE OR REPLACE FUNCTION core.cursors_prepare(p_colonia text, p_schema text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM 1 FROM core.colony_schema WHERE colonia = p_colonia;
    IF FOUND THEN RETURN true; END IF;
    INSERT INTO core.colony_schema (colonia, schema_name) VALUES (p_colonia, p_schema) ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN RETURN EXISTS (SELECT FROM core.colony_schema WHERE colonia = p_colonia); END IF;
    IF to_regnamespace(quote_ident(p_schema)) IS NULL THEN EXECUTE format('CREATE SCHEMA IF NOT EXISTS %I', p_schema); END IF;
    IF to_regclass(format('%I.consumer_offset', p_schema)) IS NULL THEN
        EXECUTE format('CREATE TABLE IF NOT EXISTS %I.consumer_offset ('
            'tipo_evento VARCHAR(255) NOT NULL, last_sequence BIGINT NOT NULL DEFAULT 0, '
            'updated_at TIMESTAMPTZ(2) NOT NULL DEFAULT CURRENT_TIMESTAMP, '
            'CONSTRAINT consumer_offset_pkey PRIMARY KEY (tipo_evento))', p_schema);
    END IF;
    RETURN true;
END
$$;
