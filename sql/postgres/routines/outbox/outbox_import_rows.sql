-- `"schema"."table" AS f WHERE …`. Names are quoted, values are literals. Values are compared as text, except that true and false
-- also match 1, 0, 't' and 'f', and that 1 and 0 also match a column of type boolean.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_rows(p_mapping jsonb) RETURNS text LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT {{p}}outbox_import_table(p_mapping) || ' AS f WHERE true' || coalesce((SELECT string_agg(format(CASE
                WHEN c.value = 'true' THEN ' AND lower(f.%1$I::text) IN (''true'', ''t'', ''1'')'
                WHEN c.value = 'false' THEN ' AND lower(f.%1$I::text) IN (''false'', ''f'', ''0'')'
                WHEN c.value IN ('0', '1') THEN
                    ' AND f.%1$I::text = CASE WHEN pg_typeof(f.%1$I) = ''boolean''::regtype THEN %2$L::boolean::text ELSE %2$L END'
                ELSE ' AND f.%1$I::text IS NOT DISTINCT FROM %2$L' END, c.key, c.value), '' ORDER BY c.key)
            FROM jsonb_each_text(p_mapping->'where') c), '')
$$;
