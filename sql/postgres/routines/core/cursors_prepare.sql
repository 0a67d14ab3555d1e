-- Registers a colony and creates its cursor table. False: another colony has that schema. Both unique indexes are conflict arbiters: with only one,
-- two processes that register the same colony at once could take each other for another colony.
CREATE OR REPLACE FUNCTION core.cursors_prepare(p_colonia text, p_schema text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    schema_is_new CONSTANT boolean := to_regnamespace(quote_ident(p_schema)) IS NULL;
BEGIN
    PERFORM 1 FROM core.colony_schema WHERE colonia = p_colonia;
    IF FOUND THEN RETURN true; END IF;
    INSERT INTO core.colony_schema (colonia, schema_name) VALUES (p_colonia, p_schema) ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN RETURN EXISTS (SELECT FROM core.colony_schema WHERE colonia = p_colonia); END IF;
    IF schema_is_new THEN EXECUTE format('CREATE SCHEMA IF NOT EXISTS %I', p_schema); END IF;
    IF to_regclass(format('%I.consumer_offset', p_schema)) IS NULL THEN
        EXECUTE format('CREATE TABLE IF NOT EXISTS %I.consumer_offset ('
            'tipo_evento VARCHAR(255) NOT NULL, last_sequence BIGINT NOT NULL DEFAULT 0, '
            'updated_at TIMESTAMPTZ(2) NOT NULL DEFAULT CURRENT_TIMESTAMP, '
            'CONSTRAINT consumer_offset_pkey PRIMARY KEY (tipo_evento))', p_schema);
        PERFORM core.grant_to_backup_roles(format('%I.consumer_offset', p_schema)::regclass, CASE WHEN schema_is_new THEN to_regnamespace(quote_ident(p_schema)) END);
    END IF;
    RETURN true;
END
$$;
