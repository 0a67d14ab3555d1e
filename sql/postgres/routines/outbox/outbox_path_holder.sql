-- The other dispatcher that delivers this type; NULL: none.
CREATE OR REPLACE FUNCTION {{p}}outbox_path_holder(p_type text) RETURNS text LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT h.holder FROM {{p}}outbox_path h
        WHERE h.type_pattern = p_type OR (right(h.type_pattern, 1) = '*' AND starts_with(p_type, left(h.type_pattern, -1))) LIMIT 1);
END
$$;
