-- The value of core.kafka_inbox.colonia for a group's ids.
CREATE OR REPLACE FUNCTION core.kafka_inbox_name(p_colonia text, p_grupo text) RETURNS text
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN CASE WHEN EXISTS (SELECT FROM core.kafka_colony c WHERE c.colonia = p_colonia AND c.inbox_grupo = p_grupo) THEN p_colonia
        ELSE encode(sha256(convert_to(length(p_colonia) || ' ' || p_colonia || p_grupo, 'UTF8')), 'base64') END;
END
$$;
