-- Lists the destinations, and who paused each.
CREATE OR REPLACE FUNCTION {{p}}outbox_destinations() RETURNS TABLE (destination text, paused_at timestamptz, paused_by text, pause_reason text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT d.name, p.paused_at, p.user_name, p.reason FROM {{p}}outbox_destination d LEFT JOIN {{p}}outbox_pause p ON p.destination = d.destination
    ORDER BY d.name COLLATE "C"
$$;
