-- Finding the locks in a handler's statements.

-- Returns a regular expression that finds the locks in a statement, for JavaScript and .NET. A statement takes a lock
-- if any match, ignoring case, has group 1. The other matches pass over strings, quoted names and comments.
-- It has the locking words, and the names of the routines, views and tables whose code, triggers or defaults lead to
-- them. Namesakes count as one, and Trilha's own routines are left out. A match only ever refuses a handler.
-- Reads only the catalog. core.lock_pattern has the same body: a database may have only one of them.
CREATE OR REPLACE FUNCTION {{p}}inbox_lock_pattern() RETURNS text
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    -- Code that catches a duplicate has waited for that row's writer, and expects to see the row.
    caught constant text := 'when\s+unique_violation(?!\w)';
    words constant text := '(?<!\w)(?:for\s+(?:(?:no\s+key\s+)?update|(?:key\s+)?share)(?!\w)'
        || '|pg_(?:try_)?advisory_(?:xact_)?lock\w*|lock\s+table(?!\w)|(?:begin|then|else|loop)\s+lock\s)'
        || '|(?:^|;)\s*lock\s';
    comments constant text := '--[^\n]*|/\*[^*]*\*+(?:[^*/][^*]*\*+)*/';
    manifest constant text := (
        SELECT p.prosrc
        FROM pg_proc p
        JOIN pg_namespace n ON n.oid = p.pronamespace
        WHERE n.nspname = 'core' AND p.proname = 'trilha_rights_differences'
        LIMIT 1);
    kinds text[];
    objects text[];
    bodies text[];
    distinct_bodies text[]; -- a match is slow, and many tables may share one trigger function
    uses text := '';
    known text;
BEGIN
    WITH routine AS MATERIALIZED (
        SELECT p.oid, p.proname, coalesce(pg_get_function_sqlbody(p.oid), p.prosrc) AS code
        FROM pg_proc p
        JOIN pg_namespace n ON n.oid = p.pronamespace
        JOIN pg_language l ON l.oid = p.prolang
        WHERE n.nspname !~ '^(pg_|information_schema$)' AND l.lanname NOT IN ('c', 'internal')
            AND NOT (p.proname ~ '^(out|in)box_'
                AND n.oid IN (SELECT o.pronamespace FROM pg_proc o WHERE o.proname = 'outbox_enqueue'))
            AND (n.nspname = 'core' AND strpos(manifest, '''' || p.proname || '(') > 0) IS NOT TRUE
    ), rule AS MATERIALIZED (
        SELECT r.oid, r.ev_class, r.ev_action
        FROM pg_rewrite r
        WHERE r.oid >= 16384 -- below that, they are PostgreSQL's own
    ), code (kind, name, body) AS (
        -- Strings count as code, because a routine may execute them.
        SELECT 'routine', r.proname, regexp_replace(r.code, '(''[^'']*'')|' || comments, '\1 ', 'g')
        FROM routine r
        UNION
        SELECT 'table', c.relname, r.proname || '('
        FROM pg_trigger t
        JOIN routine r ON r.oid = t.tgfoid
        JOIN pg_class c ON c.oid = t.tgrelid
        WHERE t.tgenabled <> 'D'
        UNION
        SELECT 'table', c.relname, r.proname || '('
        FROM pg_attrdef a
        JOIN pg_depend d ON d.classid = 'pg_attrdef'::regclass AND d.objid = a.oid
        JOIN routine r ON d.refclassid = 'pg_proc'::regclass AND r.oid = d.refobjid
        JOIN pg_class c ON c.oid = a.adrelid
        UNION
        -- pg_get_viewdef() would lock each view's tables.
        SELECT 'view', c.relname, 'for update'
        FROM rule v
        JOIN pg_class c ON c.oid = v.ev_class AND c.relkind = 'v'
        WHERE strpos(v.ev_action::text, ':hasForUpdate true') > 0
        UNION
        SELECT 'view', c.relname, coalesce(r.proname || '(', used.relname)
        FROM rule v
        JOIN pg_class c ON c.oid = v.ev_class AND c.relkind = 'v'
        JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = v.oid
        LEFT JOIN routine r ON d.refclassid = 'pg_proc'::regclass AND r.oid = d.refobjid
        LEFT JOIN pg_class used ON d.refclassid = 'pg_class'::regclass AND used.oid = d.refobjid AND used.relkind = 'v'
    )
    SELECT array_agg(c.kind), array_agg(regexp_replace(c.name, '[^0-9A-Za-z_]', '.', 'g')), array_agg(c.body),
        array_agg(DISTINCT c.body)
    INTO kinds, objects, bodies, distinct_bodies
    FROM code c
    WHERE c.body IS NOT NULL;
    LOOP -- each round adds the names that lead to those of the round before
        known := uses;
        SELECT coalesce(string_agg(format(
            CASE g.kind
                WHEN 'routine' THEN '|"?(?<!\w)(?:%s)"?\s*\('
                WHEN 'view' THEN '|"?(?<!\w)(?:%s)(?!\w)'
                ELSE '|(?<!\w)(?:into|update|delete\s+from|copy)\s+(?:only\s+)?'
                    || '(?:(?:\w+|"[^"]*")\.)?"?(?:%s)"?(?![\w".])'
            END, g.names), '' ORDER BY g.kind), '')
        INTO uses
        FROM (
            SELECT c.kind, string_agg(DISTINCT c.name, '|' ORDER BY c.name) AS names
            FROM unnest(kinds, objects, bodies) c (kind, name, body)
            WHERE c.body = ANY (ARRAY(
                SELECT d.body
                FROM unnest(distinct_bodies) d (body)
                WHERE d.body COLLATE "C" ~* (words || '|' || caught || known)))
            GROUP BY c.kind) g;
        EXIT WHEN uses = known;
    END LOOP;
    -- Sequelize's findOrCreate() catches a duplicate only to report it.
    RETURN '(' || words || '|' || caught || '(?!\s+then\s+get\s+stacked)' || uses || ')'
        || '|(?<!\w)e''[^''\\]*(?:\\[\s\S][^''\\]*)*''|''[^'']*''|"[^"]*"|' || comments;
END
$$;
