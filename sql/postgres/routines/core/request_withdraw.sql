-- Withdraws a reprocessing request from the consumers that have not taken it. False: there is none.
CREATE OR REPLACE FUNCTION core.request_withdraw(p_request bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.reprocess_request r SET status = 'withdrawn' WHERE r.request = p_request AND r.status = 'open';
    RETURN FOUND;
END
$$;
