-- Messages that are in the outbox keep the destinations they were enqueued with.
CREATE OR REPLACE FUNCTION {{p}}outbox_route_add(type_pattern text, destination_name text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
DECLARE
    d smallint;
BEGIN
    LOCK TABLE {{p}}outbox_destination IN SHARE ROW EXCLUSIVE MODE; -- two that add a destination at once
    SELECT t.destination INTO d FROM {{p}}outbox_destination t WHERE t.name = outbox_route_add.destination_name;
    IF d IS NULL THEN
        SELECT min(n) INTO d FROM generate_series(0, 62) n WHERE NOT EXISTS (SELECT 1 FROM {{p}}outbox_destination t WHERE t.destination = n);
        IF d IS NULL THEN
            d := {{p}}outbox_destination_take_over(outbox_route_add.destination_name);
        ELSE
            INSERT INTO {{p}}outbox_destination (destination, name) VALUES (d, outbox_route_add.destination_name);
        END IF;
        PERFORM {{p}}outbox_backfill_hold(b.destination_name)
        FROM {{p}}outbox_backfill b
        WHERE b.destination_name = outbox_route_add.destination_name AND b.state <> 'ended';
        PERFORM FROM {{p}}outbox_state s FOR SHARE; -- a tenant's pause that runs now sees the destination, or is seen here
        INSERT INTO {{p}}outbox_tenant_pause (destination, tenant_id, paused_at, user_name, reason, everywhere)
        SELECT DISTINCT ON (p.tenant_id) d, p.tenant_id, p.paused_at, p.user_name, p.reason, true FROM {{p}}outbox_tenant_pause p WHERE p.everywhere
        ORDER BY p.tenant_id, p.paused_at;
    END IF;
    INSERT INTO {{p}}outbox_route (type_pattern, destination) VALUES (outbox_route_add.type_pattern, d) ON CONFLICT DO NOTHING;
    INSERT INTO {{p}}outbox_route_history AS h (type_pattern, destination_name)
    VALUES (outbox_route_add.type_pattern, outbox_route_add.destination_name)
    ON CONFLICT ON CONSTRAINT outbox_route_history_pkey DO UPDATE SET unwanted = false WHERE h.unwanted;
END
$$;
