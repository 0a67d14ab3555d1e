-- Stores a build's declarations, and adds its routes if the caller may. False: a move has begun since the caller read
-- p_steps begun steps, and nothing was stored. It runs as the caller, to see the caller's privileges.
CREATE OR REPLACE FUNCTION {{p}}outbox_declare(p_build text, p_declaration jsonb, p_steps bigint, p_start_ms bigint)
    RETURNS boolean LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF NOT {{p}}outbox_declare_build(p_build, p_declaration, p_steps, p_start_ms) THEN RETURN false; END IF;
    IF p_declaration ->> 'routes' <> 'keep'
            AND has_function_privilege('{{p}}outbox_declare_routes(text, boolean)', 'EXECUTE') THEN
        PERFORM {{p}}outbox_declare_routes(p_build, p_declaration ->> 'routes' = 'change');
    END IF;
    RETURN true;
END
$$;
