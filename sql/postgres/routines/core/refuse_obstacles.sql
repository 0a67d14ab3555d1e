-- Raises the first obstacle. The caller's locks must keep others from attaching something until it commits.
CREATE OR REPLACE FUNCTION core.refuse_obstacles(p_operation text) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    obstacle CONSTANT text := (SELECT min(a.finding) FROM core.log_attachments(p_operation) a WHERE a.kind IN ('obstacle', 'column'));
BEGIN
    IF obstacle IS NOT NULL THEN RAISE EXCEPTION '%', obstacle USING ERRCODE = CASE p_operation WHEN 'convert' THEN 'TL040' ELSE 'TL064' END; END IF;
END
$$;
