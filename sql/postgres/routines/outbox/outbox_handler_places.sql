-- Lists where the handlers of .NET modules ran last.
-- No locks. Reads one row for each handler and message type.
CREATE OR REPLACE FUNCTION {{p}}outbox_handler_places()
    RETURNS TABLE (module text, message_type text, handler text, destination text, moving_from text, fault text, fault_age_s bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT h.module, h.message_type, h.handler, h.destination, h.moving_from, h.fault, extract(epoch FROM now() - h.fault_at)::bigint FROM {{p}}outbox_handler_place h
$$;
