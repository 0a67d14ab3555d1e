-- The expression of one field: a column's text, a constant, or an id derived from a column. NULL: the mapping has no such field.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_field(p_mapping jsonb, p_field text) RETURNS text LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE jsonb_typeof(f) WHEN 'string' THEN format('f.%I::text', f #>> '{}')
        WHEN 'object' THEN CASE WHEN f ? 'value' THEN format('%L::text', f->>'value')
            ELSE format('{{p}}outbox_import_id(%L, f.%I::text)::text', p_mapping->>'name', f->>'derive') END
        ELSE 'NULL::text' END
    FROM (SELECT p_mapping->'fields'->p_field AS f) x
$$;
