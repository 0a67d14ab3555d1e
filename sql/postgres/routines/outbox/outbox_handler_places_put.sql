-- Records where handlers of .NET modules run.
-- p_places is an array of [module, message type, handler, destination, moving_from, fault]. One without a destination removes its row.
-- Of replicas that start together, only the first changes a row.
-- Locks the rows that it changes. Index: outbox_handler_place_pkey.
CREATE OR REPLACE FUNCTION {{p}}outbox_handler_places_put(p_places jsonb) RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    DELETE FROM {{p}}outbox_handler_place h USING jsonb_array_elements(p_places) e
    WHERE e ->> 3 IS NULL AND (h.module, h.message_type, h.handler) = (e ->> 0, e ->> 1, e ->> 2);
    INSERT INTO {{p}}outbox_handler_place AS h (module, message_type, handler, destination, moving_from, fault, fault_at)
    SELECT e ->> 0, e ->> 1, e ->> 2, e ->> 3, e ->> 4, e ->> 5, CASE WHEN e ->> 5 IS NOT NULL THEN now() END
    FROM jsonb_array_elements(p_places) e WHERE e ->> 3 IS NOT NULL ORDER BY 1, 2, 3
    ON CONFLICT (module, message_type, handler) DO UPDATE SET destination = excluded.destination, moving_from = excluded.moving_from,
        fault = coalesce(excluded.fault, h.fault), fault_at = coalesce(excluded.fault_at, h.fault_at)
    WHERE (h.destination, h.moving_from) <> (excluded.destination, excluded.moving_from)
$$;
