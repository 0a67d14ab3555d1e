-- Trigger that dates the marks in outbox_purged with the deliveries that a purge deleted.
CREATE OR REPLACE FUNCTION {{p}}outbox_purged_date() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE {{p}}outbox_purged p SET delivered_at = g.delivered_at
    FROM (SELECT y.aggregate_id, y.destination, min(y.sequence_from) AS first, max(y.delivered_at) AS delivered_at FROM gone y GROUP BY 1, 2) g
    WHERE p.aggregate_id = g.aggregate_id AND p.destination = g.destination AND g.first <= p.last_sequence;
    RETURN NULL;
END
$$;
