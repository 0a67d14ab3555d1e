-- Notes a problem of a whole group. The next holder of each partition removes it.
CREATE OR REPLACE FUNCTION core.kafka_note_problem(p_colonia text, p_grupo text, p_problem text) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE core.kafka_position p SET problem = p_problem WHERE (p.colonia, p.grupo) = (p_colonia, p_grupo) AND p.problem IS NULL
$$;
