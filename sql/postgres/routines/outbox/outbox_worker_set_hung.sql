-- Records a worker's calls that have passed their time limit. Writes the worker's row.
CREATE OR REPLACE FUNCTION {{p}}outbox_worker_set_hung(p_worker text, p_calls jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE {{p}}outbox_worker w SET hung_calls = p_calls WHERE w.worker = p_worker
$$;
