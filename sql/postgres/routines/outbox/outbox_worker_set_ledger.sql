-- Records whether a worker can read the erasure ledger. Locks its row.
CREATE OR REPLACE FUNCTION {{p}}outbox_worker_set_ledger(p_worker text, p_has_ledger boolean) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE {{p}}outbox_worker w SET has_ledger = p_has_ledger WHERE w.worker = p_worker
$$;
