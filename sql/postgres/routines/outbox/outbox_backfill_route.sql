-- outbox_backfill_request, which with p_adds_routes also adds the routes. It runs with the caller's privileges.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_route(p_types jsonb, p_adds_routes boolean)
    RETURNS TABLE (target text, pattern text) LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF p_adds_routes THEN
        PERFORM {{p}}outbox_route_add(t.type, t.destination)
        FROM jsonb_to_recordset(p_types) t (destination text, type text);
    END IF;
    RETURN QUERY SELECT r.target, r.pattern FROM {{p}}outbox_backfill_request(p_types) r;
END
$$;
