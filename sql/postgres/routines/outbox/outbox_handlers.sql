-- Every destination; guarantee NULL: no relay has served it yet.
CREATE OR REPLACE FUNCTION {{p}}outbox_handlers() RETURNS TABLE (destination text, guarantee text, because text, worker text, declared_at timestamptz)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT d.name, h.guarantee, h.because, h.worker, h.declared_at
    FROM {{p}}outbox_destination d LEFT JOIN {{p}}outbox_handler h ON h.destination = d.destination ORDER BY d.name
$$;
