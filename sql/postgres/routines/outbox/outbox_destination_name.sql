-- The name that a destination's number had at a given time.
CREATE OR REPLACE FUNCTION {{p}}outbox_destination_name(p_destination smallint, p_at timestamptz) RETURNS text
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT coalesce((SELECT f.name FROM {{p}}outbox_former_destination f WHERE f.destination = p_destination AND f.retired_at >= p_at ORDER BY f.retired_at LIMIT 1),
        (SELECT d.name FROM {{p}}outbox_destination d WHERE d.destination = p_destination))
$$;
