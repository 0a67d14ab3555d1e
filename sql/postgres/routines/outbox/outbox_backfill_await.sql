-- The transactions that may still commit a message by earlier routes, or a purge: those that have read the routes, and
-- those that have a snapshot. With p_among it returns the ones of that list that are still open.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_await(p_among text[]) RETURNS text[]
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    here constant oid := (SELECT d.oid FROM pg_database d WHERE d.datname = current_database());
    with_snapshot integer[];
BEGIN
    IF p_among IS NOT NULL THEN
        RETURN ARRAY(SELECT DISTINCT k.virtualtransaction FROM pg_locks k WHERE k.virtualtransaction = ANY (p_among));
    END IF;
    -- First the snapshots: a transaction that gives one up after an enqueue keeps its lock. Autovacuum has no user.
    with_snapshot := ARRAY(
        SELECT a.pid
        FROM pg_stat_activity a
        WHERE a.datid = here AND a.usesysid IS NOT NULL AND a.backend_xmin IS NOT NULL);
    RETURN ARRAY(
        SELECT DISTINCT k.virtualtransaction
        FROM pg_locks k
        WHERE k.pid IS DISTINCT FROM pg_backend_pid() AND (k.pid = ANY (with_snapshot)
            OR (k.database = here AND k.relation = '{{p}}outbox_routing'::regclass)));
END
$$;
