-- The number of a destination. Raises TL004 for an unknown name.
CREATE OR REPLACE FUNCTION {{p}}outbox_destination_number(p_name text) RETURNS smallint
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d smallint;
BEGIN
    SELECT destination INTO d FROM {{p}}outbox_destination WHERE name = p_name;
    IF d IS NULL THEN RAISE EXCEPTION 'this outbox has no such destination: a route makes it known' USING ERRCODE = 'TL004'; END IF;
    RETURN d;
END
$$;
