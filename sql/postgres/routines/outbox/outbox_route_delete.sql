-- Removes a route at once. False: there was no such route.
CREATE OR REPLACE FUNCTION {{p}}outbox_route_delete(p_pattern text, p_destination text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_route r
    USING {{p}}outbox_destination d
    WHERE d.destination = r.destination AND r.type_pattern = p_pattern AND d.name = p_destination;
    RETURN FOUND;
END
$$;
