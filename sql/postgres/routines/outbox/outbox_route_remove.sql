-- Removes a route, as a migration does. While a running build declares the route it stays, and a relay removes it
-- afterwards. The destination stays: messages may still be on their way to it. False: there was no such route.
CREATE OR REPLACE FUNCTION {{p}}outbox_route_remove(type_pattern text, destination_name text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    pattern constant text := type_pattern;
    target constant text := destination_name;
BEGIN
    LOCK TABLE {{p}}outbox_destination IN SHARE ROW EXCLUSIVE MODE;
    UPDATE {{p}}outbox_route_history h
    SET unwanted = true
    WHERE h.type_pattern = pattern AND h.destination_name = target;
    IF EXISTS (
            SELECT
            FROM {{p}}outbox_route_wanted w
            JOIN {{p}}outbox_build b ON b.build = w.build
            WHERE w.type_pattern = pattern AND w.destination_name = target
                AND (b.starts_until IS NOT NULL OR b.build IN (SELECT k.build FROM {{p}}outbox_worker k))) THEN
        RETURN EXISTS (
            SELECT FROM {{p}}outbox_route_named r WHERE r.type_pattern = pattern AND r.destination_name = target);
    END IF;
    RETURN {{p}}outbox_route_delete(pattern, target);
END
$$;
