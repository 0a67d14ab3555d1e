-- Records the guarantee of a destination's handler.
-- Writes nothing where it was said before. Lock: the destination's row.
CREATE OR REPLACE FUNCTION {{p}}outbox_handler_declare(p_destination text, p_guarantee text, p_because text, p_worker text) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO {{p}}outbox_handler AS h (destination, guarantee, because, worker, declared_at)
    VALUES ({{p}}outbox_destination_number(p_destination), p_guarantee, p_because, p_worker, clock_timestamp())
    ON CONFLICT (destination) DO UPDATE SET guarantee = excluded.guarantee, because = excluded.because, worker = excluded.worker,
        declared_at = excluded.declared_at
    WHERE (h.guarantee, h.because) IS DISTINCT FROM (excluded.guarantee, excluded.because)
$$;
