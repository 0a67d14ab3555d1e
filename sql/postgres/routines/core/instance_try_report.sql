-- Writes an instance's report and rolls it back, so that the caller gets the error that keeps the instances from reporting.
CREATE OR REPLACE FUNCTION core.instance_try_report() RETURNS boolean LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO core.service_instance (instance, seen_at, report)
    VALUES ('trial ' || pg_backend_pid(), now(), coalesce((SELECT i.report FROM core.service_instance i LIMIT 1), '{}'));
    RAISE transaction_rollback;
EXCEPTION WHEN transaction_rollback THEN
    RETURN true;
END
$$;
