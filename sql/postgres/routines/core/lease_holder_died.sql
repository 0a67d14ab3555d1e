-- Ends the lease of a holder that is known to be dead. Unlike a release, it leaves the crash for the next holder to count. After an event's third crash
-- the lease runs on, so that the application serves between crashes; `suspect` is then that event. No row: the holder does not have the lease.
-- Locks the lease's row. Index: consumer_lease_pkey.
CREATE OR REPLACE FUNCTION core.lease_holder_died(p_colonia text, p_grupo text, p_holder text) RETURNS TABLE (suspect uuid)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    SELECT s.event_id INTO suspect FROM core.consumer_suspects() s WHERE s.colonia = p_colonia AND s.grupo = p_grupo AND s.calls >= 3 LIMIT 1;
    UPDATE core.consumer_lease l SET expires_at = CASE WHEN suspect IS NULL THEN least(l.expires_at, clock_timestamp()) ELSE l.expires_at END
    WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.holder = p_holder AND l.expires_at > '-infinity';
    IF FOUND THEN RETURN NEXT; END IF;
END
$$;
