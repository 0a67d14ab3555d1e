-- Microseconds until the next promotion; 0 or less: one is due. NULL: nothing waits, or a restore holds dispatch. No locks. Index: outbox_delayed_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_delayed_next() RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_sort = off SET jit = off AS $$
BEGIN
    RETURN (SELECT CASE WHEN NOT (SELECT s.dispatch_held FROM {{p}}outbox_state s WHERE s.id = 1) THEN extract(epoch FROM d.due_at - clock_timestamp()) * 1000000 END
        FROM {{p}}outbox_delayed d WHERE NOT d.id_taken ORDER BY d.due_at LIMIT 1);
END
$$;
