-- Whether an outbox has ever relayed to this log. No locks.
CREATE OR REPLACE FUNCTION core.log_has_relayed() RETURNS boolean LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT EXISTS (SELECT FROM core.outbox_progress)
$$;
