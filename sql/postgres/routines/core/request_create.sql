-- Asks each live consumer of a colony to reprocess its dead letters. `listening` is false if there is none.
CREATE OR REPLACE FUNCTION core.request_create(p_colonia text, p_user text, OUT request bigint, OUT listening boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    request := nextval('core.fencing_token');
    INSERT INTO core.reprocess_request (request, colonia, grupo, user_name)
    SELECT request_create.request, l.colonia, l.grupo, p_user FROM core.consumer_lease l
    WHERE l.colonia = p_colonia AND l.expires_at > clock_timestamp();
    listening := FOUND;
END
$$;
