-- The names of the parts that both identities have, with different values; 'all' if they share no part. NULL: they are the same.
CREATE OR REPLACE FUNCTION {{p}}outbox_identity_difference(p_one text, p_other text) RETURNS text LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN count(*) = 0 AND p_one <> p_other THEN 'all' ELSE string_agg(split_part(a, ' ', 1), ', ') FILTER (WHERE a <> b) END
    FROM unnest(string_to_array(p_one, ', ')) a, unnest(string_to_array(p_other, ', ')) b
    WHERE split_part(a, ' ', 1) = split_part(b, ' ', 1)
$$;
