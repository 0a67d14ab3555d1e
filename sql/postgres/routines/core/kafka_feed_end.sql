-- Records that a consumer of the log has taken the type over.
CREATE OR REPLACE FUNCTION core.kafka_feed_end(p_colonia text, p_tipo text) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    DELETE FROM core.kafka_feed f WHERE (f.colonia, f.tipo) = (p_colonia, p_tipo)
$$;
