-- The check that an upgrade would change nothing (install/unchanged.c). The marks are those of rights.sql. No query takes the migration lock.

-- name: applied_migrations
-- The whole table, which is small.
/* acknowledges nothing */
SELECT m.name, m.checksum FROM {{p}}{{n}}migration m ORDER BY m.name COLLATE "C";

-- name: lacks_index
-- The body lists the indexes that an upgrade may skip, with their tables. Keep the condition in step with index_state.
/* acknowledges nothing */
SELECT EXISTS (SELECT FROM (VALUES {{body}}) w(index_name, table_name)
    JOIN pg_namespace n ON n.nspname = '{{schema}}' JOIN pg_class t ON t.relnamespace = n.oid AND t.relname = w.table_name::name AND t.relkind = 'r'
    WHERE NOT EXISTS (SELECT FROM pg_index i JOIN pg_class x ON x.oid = i.indexrelid WHERE i.indrelid = t.oid AND x.relname = w.index_name::name AND i.indisvalid));

-- name: lacks_rights_step
-- $1 is the text of the rights step. Would it replace one of its functions? Change it with repair.
/* acknowledges nothing */
SELECT {{is_restored}}
    OR EXISTS (SELECT FROM string_to_table($1::text, '$function$') WITH ORDINALITY b(body, place) WHERE b.place % 2 = 0 AND NOT EXISTS (
        SELECT FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace AND n.nspname = '{{schema}}'
        WHERE p.proname IN ('{{n}}rights_differences', '{{n}}rights_repair', '{{n}}grant', '{{n}}revoke') AND p.prosrc = b.body
            AND NOT p.prosecdef AND 'search_path=pg_catalog, pg_temp' = ANY (p.proconfig)));
