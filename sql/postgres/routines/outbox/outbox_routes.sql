-- Lists the routes with their destinations' names.
CREATE OR REPLACE FUNCTION {{p}}outbox_routes() RETURNS TABLE (type_pattern text, destination text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT r.type_pattern, d.name FROM {{p}}outbox_route r JOIN {{p}}outbox_destination d ON d.destination = r.destination ORDER BY 1, 2
$$;
