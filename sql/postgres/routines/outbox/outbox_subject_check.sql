-- Raises TL006 unless this role began the search in the last day.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_check(p_search uuid) RETURNS void LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM {{p}}outbox_subject_search s WHERE s.id = p_search AND s.database_role = session_user
            AND s.at > statement_timestamp() - interval '1 day') THEN
        RAISE EXCEPTION 'this role has started no such search in the last day: call outbox_subject_begin first' USING ERRCODE = 'TL006';
    END IF;
END
$$;
