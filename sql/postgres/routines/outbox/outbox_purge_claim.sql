-- Whether the caller is the one to purge. An interval of 0 renews the claim, and a negative one gives it up.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_claim(p_interval_ms bigint, p_settings text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF p_interval_ms < 0 THEN
        DELETE FROM {{p}}outbox_purge_schedule s WHERE s.id = 1;
        RETURN false;
    END IF;
    INSERT INTO {{p}}outbox_purge_schedule AS s VALUES (1, clock_timestamp(), p_settings) ON CONFLICT (id) DO UPDATE SET at = clock_timestamp(), settings = p_settings
    WHERE s.settings <> p_settings OR s.at NOT BETWEEN clock_timestamp() - p_interval_ms * interval '1 ms' AND clock_timestamp();
    RETURN FOUND;
END
$$;
