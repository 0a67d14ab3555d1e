-- Records whether each thread of a worker has the quota for itself. Writes the worker's row once.
CREATE OR REPLACE FUNCTION {{p}}outbox_worker_quota_scope(p_worker text, p_per_thread boolean) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE {{p}}outbox_worker w SET quota_per_thread = p_per_thread WHERE w.worker = p_worker AND w.quota_per_thread IS DISTINCT FROM p_per_thread;
END
$$;
