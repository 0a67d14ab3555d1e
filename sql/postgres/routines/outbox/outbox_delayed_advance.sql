-- For an application's tests: makes every waiting message due p_ms earlier. Only for the outbox's owner. Locks every row.
CREATE OR REPLACE FUNCTION {{p}}outbox_delayed_advance(p_ms bigint) RETURNS void LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    UPDATE {{p}}outbox_delayed d SET due_at = greatest(d.due_at - p_ms * interval '1 ms', '1970-01-01 00:00:00+00')
$$;
