-- What each destination has lost.
-- No locks. Reads outbox_lost, which is empty unless a destination lost something.
CREATE OR REPLACE FUNCTION {{p}}outbox_losses() RETURNS TABLE (destination text, messages bigint, purged_aggregates bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT d.name, count(*) FILTER (WHERE p.aggregate_id IS NULL), count(DISTINCT p.aggregate_id)
    FROM {{p}}outbox_lost x JOIN {{p}}outbox_destination d ON d.destination = x.destination
    LEFT JOIN {{p}}outbox_purged p ON p.aggregate_id = x.aggregate_id AND p.destination = x.destination AND p.last_sequence >= x.aggregate_sequence
    GROUP BY d.name ORDER BY d.name COLLATE "C"
$$;
