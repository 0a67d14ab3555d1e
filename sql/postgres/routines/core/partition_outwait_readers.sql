-- A snapshot that is older than a part of the archive looks for its events in the database, and would not notice a dropped partition.
-- Waits up to a second for the transactions that have a snapshot now; returns whether they have ended.
CREATE OR REPLACE FUNCTION core.partition_outwait_readers() RETURNS boolean LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    readers text[];
BEGIN
    PERFORM pg_stat_clear_snapshot();
    readers := ARRAY(SELECT l.virtualxid FROM pg_locks l JOIN pg_stat_activity a ON a.pid = l.pid
        WHERE l.virtualxid = l.virtualtransaction AND a.datname = current_database() AND a.backend_xmin IS NOT NULL AND a.usesysid IS NOT NULL
            AND a.pid <> pg_backend_pid());
    FOR attempt IN 1..50 LOOP
        IF NOT EXISTS (SELECT FROM pg_locks l WHERE l.virtualxid = ANY (readers)) THEN RETURN true; END IF;
        PERFORM pg_sleep(0.02);
    END LOOP;
    RETURN false;
END
$$;
