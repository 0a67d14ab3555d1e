-- For operators: every type of every durable consumer that ever held its lease, and of every process that runs now and subscribed.
CREATE OR REPLACE FUNCTION core.handlers_list() RETURNS TABLE (colonia text, grupo text, tipo text, holder text, live boolean, guarantee text, because text,
    declared_at timestamptz)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT l.colonia, l.grupo, t.tipo, l.holder, l.expires_at > clock_timestamp(), g.guarantee, g.because, g.declared_at
    FROM core.consumer_lease l CROSS JOIN LATERAL unnest(l.types) t (tipo)
    LEFT JOIN core.handler_guarantee g ON g.colonia = l.colonia AND g.grupo = l.grupo
    WHERE left(l.grupo, 5) <> 'live ' OR l.expires_at > clock_timestamp()
    ORDER BY l.colonia COLLATE "C", l.grupo COLLATE "C", t.tipo COLLATE "C"
$$;
