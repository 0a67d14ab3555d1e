-- How many rows of the backlog there are up to the cut and behind it; the position of the last one, and whether positions are there and unique.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_count(p_mapping jsonb, p_cut text, OUT upto bigint, OUT behind bigint, OUT last_position text,
    OUT is_ordered boolean)
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    kind text := {{p}}outbox_import_check(p_mapping);
    rows_of text := {{p}}outbox_import_rows(p_mapping);
    place text := format('f.%I', p_mapping->>'position');
BEGIN
    EXECUTE format('SELECT count(*) FILTER (WHERE $1 IS NULL OR %1$s <= $1::%2$s), count(*) FILTER (WHERE %1$s > $1::%2$s OR %1$s IS NULL), '
            'count(*) = count(DISTINCT %1$s) FROM %3$s', place, kind, rows_of) INTO upto, behind, is_ordered USING p_cut;
    EXECUTE format('SELECT %1$s::text FROM %2$s AND %1$s IS NOT NULL ORDER BY %1$s DESC LIMIT 1', place, rows_of) INTO last_position;
END
$$;
