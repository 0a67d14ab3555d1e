-- An operator asks for a probe now, also before a time that the destination named. False: nothing has failed since it last accepted a message.
CREATE OR REPLACE FUNCTION {{p}}outbox_breaker_probe(p_destination text) RETURNS boolean
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT {{p}}outbox_probe(p_destination, session_user::text, 'no reason given')
$$;
