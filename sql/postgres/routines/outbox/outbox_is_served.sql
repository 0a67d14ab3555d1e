-- Whether a live worker delivers to a destination.
-- No locks. Reads one row for each worker.
CREATE OR REPLACE FUNCTION {{p}}outbox_is_served(p_destination text) RETURNS boolean LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT EXISTS (SELECT FROM {{p}}outbox_worker w WHERE w.expected_by > now() AND p_destination = ANY (string_to_array(w.destinations, ', ')))
$$;
