-- The destination stays: messages may still be on their way to it. False: there was no such route.
CREATE OR REPLACE FUNCTION {{p}}outbox_route_remove(type_pattern text, destination_name text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_route r USING {{p}}outbox_destination d
    WHERE d.destination = r.destination AND r.type_pattern = outbox_route_remove.type_pattern AND d.name = outbox_route_remove.destination_name;
    RETURN FOUND;
END
$$;
