-- Lists the types that another dispatcher delivers.
CREATE OR REPLACE FUNCTION {{p}}outbox_paths() RETURNS TABLE (type_pattern text, holder text, held_at timestamptz, user_name text, reason text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT h.type_pattern, h.holder, h.held_at, h.user_name, h.reason FROM {{p}}outbox_path h ORDER BY h.type_pattern
$$;
