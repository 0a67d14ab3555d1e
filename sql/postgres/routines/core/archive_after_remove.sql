-- Drops a partition that became empty when the rows up to p_last were archived.
-- A partition that cannot be locked now is left to the next batch or to maintenance.
CREATE OR REPLACE FUNCTION core.archive_after_remove(p_last bigint) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = '3s' AS $$
BEGIN
    IF core.partition_layout() <> 'partitioned' THEN RETURN; END IF;
    LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE NOWAIT;
    PERFORM core.partition_drop(p_last);
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    RETURN;
END
$$;
