-- What surrounds the migrations, in the library and as text for other tools. The marks are those of rights.sql, and {{name}}, {{checksum}} and {{body}}.

-- name: announce
-- Tells the library which migration an error belongs to.
SELECT '{{name}}' AS applying;

-- name: record
-- Under the migration lock.
INSERT INTO {{p}}{{n}}migration (name, checksum) VALUES ('{{name}}', '{{checksum}}');

-- name: prepare
-- Under the migration lock. IF NOT EXISTS would need the right to create even when there is nothing to create.
-- The rights step leaves the privileges of a schema alone when the table of migrations has this comment.
DO $prepare$
DECLARE
    schema_existed boolean := EXISTS (SELECT FROM pg_namespace n WHERE n.nspname = '{{schema}}');
BEGIN
    IF NOT schema_existed AND NOT has_database_privilege(current_database(), 'CREATE') THEN
        RAISE EXCEPTION 'role % may not create the schema {{schema}}: have the database''s owner run "CREATE SCHEMA {{schema}} AUTHORIZATION %"',
            current_user, quote_ident(current_user) USING ERRCODE = 'insufficient_privilege';
    END IF;
    IF NOT schema_existed THEN CREATE SCHEMA "{{schema}}"; END IF;
    IF to_regclass('{{p}}{{n}}migration') IS NOT NULL THEN RETURN; END IF;
    CREATE TABLE {{p}}{{n}}migration (
        name       text        NOT NULL,
        checksum   text        NOT NULL,
        applied_at timestamptz NOT NULL DEFAULT CURRENT_TIMESTAMP,
        CONSTRAINT {{n}}migration_pkey PRIMARY KEY (name)
    );
    IF schema_existed AND {{is_log}} THEN COMMENT ON TABLE {{p}}{{n}}migration IS 'Trilha did not create this schema.'; END IF;
END
$prepare$;

-- name: block_begin
-- A block is one statement, so it is atomic with or without a transaction around it. It puts the caller's settings back.
DO $trilha$
DECLARE
    callers_path pg_catalog.text := pg_catalog.current_setting('search_path');
    callers_timeout pg_catalog.text := pg_catalog.current_setting('lock_timeout');
BEGIN
PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
PERFORM pg_advisory_xact_lock({{lock}});

-- name: block_end
PERFORM set_config('lock_timeout', callers_timeout, true), set_config('search_path', callers_path, true);
END
$trilha$;

-- name: block_run
EXECUTE $step$
{{body}}
$step$;

-- name: block_migrate
-- Skips a migration that the database has.
IF NOT EXISTS (SELECT FROM {{p}}{{n}}migration m WHERE m.name = '{{name}}') THEN
EXECUTE $migration$
{{body}}
{{record}};
$migration$;
END IF;

-- name: close_new_objects
-- A tool may commit after each file. Until the rights step in the last one, only the owner may use what a file creates.
-- What may be a backup role, because it can only read the table of migrations, keeps its SELECT until that step decides.
DO $close$
DECLARE
    statement text;
BEGIN
    FOR statement IN
        WITH manifest(kind, name) AS (VALUES
{{manifest}}),
        relation AS (SELECT to_regclass('{{p}}' || m.name)::oid AS oid FROM manifest m WHERE m.kind <> 'function')
        SELECT DISTINCT format('REVOKE %s ON %s FROM %s', a.privilege_type, o.label, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END)
        FROM (SELECT CASE c.relkind WHEN 'S' THEN 'SEQUENCE ' ELSE 'TABLE ' END || c.oid::regclass, c.relowner, c.relacl FROM pg_class c
            WHERE c.oid IN (SELECT r.oid FROM relation r) OR (c.relkind = 'S' AND c.oid IN (SELECT d.objid FROM pg_depend d, relation r
                WHERE d.classid = 'pg_class'::regclass AND d.refclassid = 'pg_class'::regclass AND d.refobjid = r.oid))
            UNION ALL
            SELECT 'ROUTINE ' || p.oid::regprocedure, p.proowner, coalesce(p.proacl, acldefault('f', p.proowner)) FROM pg_proc p
            WHERE p.oid IN (SELECT to_regprocedure('{{p}}' || m.name) FROM manifest m WHERE m.kind = 'function')) o(label, owner, acl),
            aclexplode(o.acl) a
        WHERE a.grantee <> o.owner AND NOT (a.privilege_type = 'SELECT' AND a.grantee IN (SELECT b.grantee FROM pg_class c, aclexplode(c.relacl) b
            WHERE c.oid = '{{p}}{{n}}migration'::regclass AND b.grantee <> 0 GROUP BY 1 HAVING bool_and(b.privilege_type = 'SELECT')))
    LOOP
        EXECUTE statement;
    END LOOP;
END
$close$;
