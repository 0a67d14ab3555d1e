-- Part of a heartbeat: whether outbox_backfill_step may have work. No locks.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_is_due() RETURNS boolean
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN EXISTS (SELECT FROM {{p}}outbox_backfill b WHERE b.state <> 'ended');
END
$$;
