-- Lists every route that the outbox has had, and whether it is still installed.
-- A producer calls it before an enqueue, so it takes that call's first lock first: an upgrade relies on this order.
CREATE OR REPLACE FUNCTION {{p}}outbox_route_states() RETURNS TABLE (type_pattern text, destination text, installed boolean)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM FROM {{p}}outbox_routing LIMIT 0;
    RETURN QUERY SELECT coalesce(r.type_pattern, h.type_pattern), coalesce(r.destination, h.destination_name), r.type_pattern IS NOT NULL
    FROM {{p}}outbox_routes() r FULL JOIN {{p}}outbox_route_history h ON h.type_pattern = r.type_pattern AND h.destination_name = r.destination;
END
$$;
