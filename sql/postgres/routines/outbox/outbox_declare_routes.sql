-- The part of outbox_declare that only the owner may do. Without p_changes, it only restores routes that were removed.
CREATE OR REPLACE FUNCTION {{p}}outbox_declare_routes(p_build text, p_changes boolean) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    route record;
BEGIN
    UPDATE {{p}}outbox_build b SET changes_routes = true WHERE b.build = p_build AND p_changes;
    FOR route IN
        SELECT DISTINCT w.type_pattern, w.destination_name, h.unwanted
        FROM {{p}}outbox_route_wanted w
        LEFT JOIN {{p}}outbox_route_history h USING (type_pattern, destination_name)
        LEFT JOIN {{p}}outbox_route_named r USING (type_pattern, destination_name)
        WHERE w.build = p_build AND r.destination IS NULL AND (p_changes OR h.unwanted IS NOT NULL)
        ORDER BY w.destination_name, w.type_pattern
    LOOP
        PERFORM {{p}}outbox_route_add(route.type_pattern, route.destination_name);
        UPDATE {{p}}outbox_route_history h
        SET unwanted = true
        WHERE route.unwanted AND h.type_pattern = route.type_pattern AND h.destination_name = route.destination_name;
    END LOOP;
    -- A handler's next destination gets no messages yet, but its relay already serves it.
    FOR route IN
        SELECT DISTINCT ON (d.name) d.type_pattern, d.name
        FROM {{p}}outbox_declared d
        WHERE p_changes AND d.build = p_build AND d.role = 'handler'
            AND d.name NOT IN (SELECT t.name FROM {{p}}outbox_destination t)
    LOOP
        PERFORM {{p}}outbox_route_add(route.type_pattern, route.name);
        PERFORM {{p}}outbox_route_delete(route.type_pattern, route.name);
    END LOOP;
END
$$;
