-- Resolves a colony's open dead letter for an event and deletes its lease. False: there was none.
CREATE OR REPLACE FUNCTION core.dead_letter_resolve(p_event_id uuid, p_colonia text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    closed bigint;
BEGIN
    UPDATE core.dead_letter_queue SET status = 'resolved', resolvido_em = clock_timestamp()
    WHERE event_id = p_event_id AND colonia = p_colonia AND status IN ('pendente', 'retrying', 'failed_permanent') RETURNING id INTO closed;
    IF closed IS NULL THEN RETURN false; END IF;
    DELETE FROM core.dead_letter_lease WHERE dead_letter_id = closed;
    RETURN true;
END
$$;
