-- What keeps the routes from following each build until an operator acts. No locks. Reads the declarations.
CREATE OR REPLACE FUNCTION {{p}}outbox_route_obstacles()
    RETURNS TABLE (worker text, kind text, type_pattern text, destination_name text, former_name text)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM {{p}}outbox_build) THEN RETURN; END IF;
    RETURN QUERY
    SELECT w.worker, o.kind, o.type_pattern, o.destination_name, NULL::text
    FROM {{p}}outbox_route_missing o
    JOIN {{p}}outbox_worker w ON w.build = o.build AND w.expected_by > statement_timestamp();
    -- The small tests first: a session plans the other views only if they can have rows.
    IF EXISTS (SELECT FROM {{p}}outbox_move m WHERE m.since IS NULL) THEN
        RETURN QUERY
        SELECT w.worker, o.kind, o.type_pattern, o.destination_name, o.former_name
        FROM {{p}}outbox_move_obstacle o
        JOIN {{p}}outbox_worker w ON w.build = o.build AND w.expected_by > statement_timestamp()
        WHERE o.kind IS NOT NULL;
    END IF;
    IF EXISTS (SELECT FROM {{p}}outbox_debt) THEN
        RETURN QUERY
        SELECT w.worker, o.kind, o.type_pattern, o.destination_name, o.place
        FROM {{p}}outbox_debt_obstacle o
        JOIN {{p}}outbox_worker w ON w.build <> '' AND w.expected_by > statement_timestamp();
    END IF;
    IF EXISTS (SELECT FROM {{p}}outbox_build b WHERE NOT b.changes_routes) THEN
        RETURN QUERY
        SELECT w.worker, 'surplus', o.type_pattern, o.destination_name, NULL::text
        FROM {{p}}outbox_route_surplus o
        JOIN {{p}}outbox_worker w ON w.build = o.build AND w.expected_by > statement_timestamp();
    END IF;
END
$$;
