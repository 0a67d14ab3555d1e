-- The periods of the last scheduled purge, as outbox_purge_claim got them, or NULL if none has begun within that time. No locks.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_periods(p_within_ms bigint) RETURNS text
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT s.settings FROM {{p}}outbox_purge_schedule s WHERE s.id = 1 AND s.at > now() - p_within_ms * interval '1 ms'
$$;
