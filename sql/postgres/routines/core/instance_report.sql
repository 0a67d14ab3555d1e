-- Stores a report and returns the requests, once. A NULL report deletes the row. Rows of processes that were killed go after an hour.
CREATE OR REPLACE FUNCTION core.instance_report(p_instance text, p_report jsonb) RETURNS SETOF text
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    taken jsonb;
BEGIN
    SELECT i.requests INTO taken FROM core.service_instance i WHERE i.instance = p_instance FOR UPDATE;
    IF p_report IS NULL THEN
        DELETE FROM core.service_instance i WHERE i.instance = p_instance;
        RETURN;
    END IF;
    INSERT INTO core.service_instance (instance, seen_at, report) VALUES (p_instance, clock_timestamp(), p_report)
    ON CONFLICT (instance) DO UPDATE SET seen_at = excluded.seen_at, report = excluded.report, requests = '[]';
    DELETE FROM core.service_instance i WHERE i.instance IN (
        SELECT o.instance FROM core.service_instance o WHERE o.seen_at < clock_timestamp() - interval '1 hour' FOR UPDATE SKIP LOCKED);
    RETURN QUERY SELECT jsonb_array_elements_text(taken);
END
$$;
