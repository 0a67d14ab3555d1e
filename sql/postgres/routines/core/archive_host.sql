-- Where this database runs. What the server does not reveal is left out.
CREATE OR REPLACE FUNCTION core.archive_host() RETURNS jsonb LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    identity CONSTANT text := core.restore_identity();
BEGIN
    RETURN jsonb_strip_nulls(jsonb_build_object('system', substring(identity FROM 'system (-?\d+)'), 'timeline', substring(identity FROM 'timeline (\d+)'),
        'database', substring(identity FROM 'database \d+, table \d+'), 'port', current_setting('port'),
        'directory', (SELECT s.setting FROM pg_settings s WHERE s.name = 'data_directory'),
        'started', (SELECT extract(epoch FROM pg_postmaster_start_time()) WHERE has_function_privilege('pg_postmaster_start_time()', 'EXECUTE'))));
END
$$;
