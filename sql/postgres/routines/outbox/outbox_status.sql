-- The state of each destination.
CREATE OR REPLACE FUNCTION {{p}}outbox_status()
    RETURNS TABLE (destination text, ready bigint, waiting bigint, leased bigint, dead bigint, head_at timestamptz,
        held bigint, held_because text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT b.destination, b.ready, b.waiting, b.leased + b.expired - b.expired_held, b.dead, b.head_at,
        b.held + b.expired_held, b.held_because
    FROM {{p}}outbox_backlogs(false) b
    ORDER BY b.destination
$$;
