-- Whether a route's pattern takes the type. The planner inlines it. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_pattern_takes(p_pattern text, p_type text) RETURNS boolean
    LANGUAGE sql IMMUTABLE AS $$
    SELECT p_pattern = p_type OR (right(p_pattern, 1) = '*' AND starts_with(p_type, left(p_pattern, -1)))
$$;
