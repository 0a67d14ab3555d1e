-- The rights step: compares the privileges on Trilha's objects with the manifests, and repairs them. The same text serves the
-- log and an outbox. install/template.c fills in the marks:
--   {{schema}} the schema's name     {{p}} the quoted name and a dot     {{n}} trilha_ or outbox_     {{lock}} the migration lock's key
--   {{manifest}} the manifests' rows     {{duties}} the duties that can be granted     {{is_log}} false for an outbox
--   {{recorded}} one of the recorded_ queries     {{differences}} the query of that name
-- Everything runs with search_path = pg_catalog, pg_temp.

-- name: recorded_duties
/* acknowledges nothing */
SELECT d.role_name, d.duty, d.granted FROM {{p}}{{n}}duty d;

-- name: recorded_by_shared_roles
-- For a log that has no trilha_duty yet: the rows that 20270104150000_shared_role_duties.sql is going to insert.
/* acknowledges nothing */
SELECT DISTINCT r.rolname::text COLLATE "default", pg_catalog.substr(r.rolname::text COLLATE "default", 8), true
FROM pg_catalog.pg_class c, pg_catalog.aclexplode(c.relacl) a, pg_catalog.pg_roles r
WHERE c.oid = pg_catalog.to_regclass('core.trilha_migration') AND r.oid = a.grantee AND r.rolname IN ('trilha_reader', 'trilha_writer', 'trilha_operator');

-- name: recorded_before_upgrade
-- For a log that may lack that migration.
/* acknowledges nothing */
SELECT d.role_name, d.duty, d.granted FROM core.trilha_duty d
UNION ALL SELECT s.* FROM ({{recorded_by_shared_roles}}) s(role_name, duty, granted)
WHERE NOT EXISTS (SELECT FROM core.trilha_duty d WHERE d.role_name = s.role_name AND d.duty = s.duty);

-- name: recorded_by_functions
-- For an outbox that has no outbox_duty yet: the rows that 20261225010000_outbox_duties.sql and
-- 20261227000000_outbox_duties_kept.sql are going to insert.
/* acknowledges nothing */
SELECT h.role_name, d.duty, true
FROM (SELECT CASE a.grantee WHEN 0 THEN 'public' ELSE pg_catalog.pg_get_userbyid(a.grantee)::text END, pg_catalog.array_agg(p.proname::text)
    FROM pg_catalog.pg_proc p CROSS JOIN LATERAL pg_catalog.aclexplode(p.proacl) a
    WHERE p.pronamespace = (SELECT c.relnamespace FROM pg_catalog.pg_class c WHERE c.oid = '{{p}}outbox_migration'::pg_catalog.regclass)
        AND (p.proname <> 'outbox_enqueue' -- not an overload of the application's
            OR p.oid = pg_catalog.to_regprocedure('{{p}}outbox_enqueue(text, text, text, text, text, text, text, uuid, uuid, text, uuid, text, timestamptz)'))
        AND a.grantee <> p.proowner GROUP BY a.grantee) h(role_name, functions)
JOIN (VALUES ('producer', ARRAY['outbox_enqueue']),
    ('relay', ARRAY['outbox_claim', 'outbox_fetch', 'outbox_renew', 'outbox_settle']),
    ('consumer', ARRAY['inbox_accept', 'inbox_accept_all', 'inbox_accept_ordered', 'inbox_finish']),
    ('operator', ARRAY['outbox_status', 'outbox_reveal', 'outbox_operate', 'outbox_correct', 'outbox_purge_messages'])) d(duty, functions)
    ON h.functions @> d.functions AND (NOT h.functions @> ARRAY['outbox_refuse_change'] OR EXISTS (
        SELECT FROM pg_catalog.pg_class v JOIN pg_catalog.pg_namespace n ON n.oid = v.relnamespace, pg_catalog.pg_roles r
        WHERE v.oid = '{{p}}producer_outbox'::pg_catalog.regclass AND r.rolname = h.role_name
            AND (r.oid = n.nspowner OR EXISTS (SELECT FROM pg_catalog.aclexplode(n.nspacl) u WHERE u.grantee = r.oid AND u.privilege_type = 'USAGE'))
            AND (d.duty <> 'operator' OR EXISTS (SELECT FROM pg_catalog.aclexplode(v.relacl) x WHERE x.grantee = r.oid AND x.privilege_type = 'SELECT'))));

-- name: assumed_duties
-- No locks. For an outbox that has no outbox_duty yet: the roles that keep duties because a schema-wide GRANT hides which they were given.
SELECT d.role_name, string_agg(d.duty, ', ' ORDER BY d.duty) FROM ({{recorded}}) d(role_name, duty, granted)
WHERE EXISTS (SELECT FROM pg_proc p, aclexplode(p.proacl) a
    WHERE p.oid = '{{p}}outbox_refuse_change()'::regprocedure AND pg_get_userbyid(a.grantee) = d.role_name) GROUP BY 1 ORDER BY 1;

-- name: is_restored
-- Was the schema restored from a dump since the last rights step? An installation creates the table of migrations first, whereas a dump has routines
-- before tables. The rights step then creates this function again. The upper bound allows for OIDs that have wrapped around.
coalesce(to_regclass('{{p}}{{n}}migration')::oid::bigint - to_regprocedure('{{p}}{{n}}rights_repair(text, text)')::oid::bigint BETWEEN 1 AND 100000000, false);

-- name: last_step
-- What the last rights step knew, as JSON. It left its manifest in the text of a function. A new schema, or one of 0.1.0, has none.
jsonb_build_object('restored', {{is_restored}}, 'manifest', (SELECT p.prosrc FROM pg_proc p
    WHERE p.oid = to_regprocedure('{{p}}{{n}}rights_differences(text)') AND strpos(p.prosrc, 'manifest(') > 0));

-- name: differences
-- One row per statement that is needed. $1 is a role that has just lost a duty, or NULL. Reads only the catalog and the duties.
-- The stages: 1 change an owner, 2 revoke, 3 revoke what another role granted, 4 grant. Each can change what the later ones need.
-- Stage 5 revokes a grant that somebody made by hand. It is reported and not run, unless its role is $1. Stage 6 only names a backup role.
-- The catalog does not say how a grant was made, so default privileges are revoked only from an object that is new: created or restored since the last step.
/* acknowledges nothing */
WITH RECURSIVE manifest(kind, name, duties, privilege, columns) AS (VALUES
{{manifest}}),
home AS (SELECT n.oid, n.nspowner, n.nspacl, coalesce(b.relowner, quote_ident(current_user)::regrole::oid) AS owner,
        {{is_log}} AND b.oid IS NOT NULL AND obj_description(b.oid, 'pg_class') IS NULL AS created_by_trilha
    FROM pg_namespace n LEFT JOIN pg_class b ON b.relnamespace = n.oid AND b.relname = '{{n}}migration' WHERE n.nspname = '{{schema}}'),
last_step AS MATERIALIZED (SELECT s.* FROM jsonb_to_record(coalesce(nullif(current_setting('trilha.last_rights_step', true), '')::jsonb,
    {{last_step}})) s(restored boolean, manifest text)),
listed AS MATERIALIZED (SELECT m.*, k.was_listed, s.restored OR k.was_listed IS NOT TRUE AS is_new,
    CASE WHEN m.kind <> 'function' THEN to_regclass('{{p}}' || m.name)::oid
        WHEN EXISTS (SELECT FROM pg_proc p WHERE p.proname = split_part(m.name, '(', 1)::name) THEN to_regprocedure('{{p}}' || m.name)::oid END AS oid
    FROM manifest m, last_step s, LATERAL (SELECT strpos(s.manifest, format('(%L, %L,', m.kind, m.name)) > 0 OFFSET 0) k(was_listed)),
-- A table brings its partitions and its serial and identity sequences.
relation(oid, is_new) AS (SELECT l.oid, l.is_new FROM listed l WHERE l.kind <> 'function'
    UNION SELECT c.oid, r.is_new FROM relation r JOIN pg_depend d ON d.refclassid = 'pg_class'::regclass AND d.refobjid = r.oid
        AND d.classid = 'pg_class'::regclass AND d.deptype IN ('a', 'i')
    JOIN pg_class c ON c.oid = d.objid AND (c.relkind = 'S' OR (c.relispartition AND c.relkind IN ('r', 'p')))),
object(is_routine, oid, label, owner, acl, acl_kind, keeps_owner, is_new) AS MATERIALIZED (
    -- Adopted tables keep their owner, and a table's sequence follows the table.
    SELECT false, c.oid, CASE c.relkind WHEN 'S' THEN 'SEQUENCE ' ELSE 'TABLE ' END || c.oid::regclass, c.relowner, c.relacl,
        CASE c.relkind WHEN 'S' THEN 's' ELSE 'r' END::"char",
        c.relname IN ('event_log', 'dead_letter_queue') OR (c.relkind = 'S' AND EXISTS (SELECT FROM pg_depend d
            WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.deptype IN ('a', 'i'))),
        c.oid IN (SELECT r.oid FROM relation r WHERE r.is_new AND r.oid IS NOT NULL)
    FROM pg_class c WHERE c.oid = ANY (ARRAY(SELECT r.oid FROM relation r))
    UNION ALL
    SELECT true, p.oid, 'ROUTINE ' || p.oid::regprocedure, p.proowner, p.proacl, 'f', false,
        p.oid IN (SELECT l.oid FROM listed l WHERE l.is_new AND l.kind = 'function' AND l.oid IS NOT NULL)
    FROM pg_proc p WHERE p.oid = ANY (ARRAY(SELECT l.oid FROM listed l WHERE l.kind = 'function'))),
actual(label, owner, column_name, grantor, grantee, privilege, grantable) AS MATERIALIZED (
    SELECT o.label, o.owner, '', a.* FROM object o, aclexplode(coalesce(o.acl, acldefault(o.acl_kind, o.owner))) a
    UNION ALL
    SELECT o.label, o.owner, t.attname::text COLLATE "default", a.* FROM object o
    JOIN pg_attribute t ON t.attrelid = o.oid AND NOT o.is_routine AND NOT t.attisdropped, aclexplode(t.attacl) a),
recorded(role_name, duty, granted) AS ({{recorded}}),
holder(role, duty) AS MATERIALIZED (
    SELECT coalesce(r.oid, 0::oid), d.duty FROM recorded d LEFT JOIN pg_roles r ON r.rolname = d.role_name
    WHERE d.granted AND (r.oid IS NOT NULL OR d.role_name = 'public')
    -- A colony's own role is granted cursors_advance by hand. A role with lease_acquire too is a writer or got a schema-wide GRANT.
    UNION SELECT a.grantee, 'colony' FROM actual a WHERE a.grantee <> 0 AND a.grantee <> a.owner GROUP BY a.grantee
    HAVING bool_or(starts_with(a.label, 'ROUTINE core.cursors_advance(')) AND NOT bool_or(starts_with(a.label, 'ROUTINE core.lease_acquire('))),
-- The tables from before this upgrade. Those of 0.1.0 are older than the table of duties.
earlier_table AS MATERIALIZED (SELECT c.relowner, c.relacl, c.relrowsecurity FROM pg_class c WHERE c.relkind IN ('r', 'p') AND c.oid = ANY (ARRAY(
    SELECT l.oid FROM listed l WHERE l.kind = 'table' AND coalesce(l.was_listed, l.oid < to_regclass('{{p}}{{n}}duty')::oid, true)))),
-- A backup role reads every row of every table, and writes none.
backup(role) AS MATERIALIZED (
    SELECT r.oid FROM earlier_table t, aclexplode(t.relacl) a, pg_roles r
    WHERE r.oid = a.grantee AND a.privilege_type = 'SELECT' AND a.grantor = t.relowner AND (r.rolbypassrls OR NOT t.relrowsecurity)
        AND r.rolname IS DISTINCT FROM $1::text GROUP BY r.oid HAVING count(*) = (SELECT count(*) FROM earlier_table)
    EXCEPT SELECT a.grantee FROM actual a WHERE starts_with(a.label, 'TABLE ') AND a.privilege IN ('INSERT', 'UPDATE', 'DELETE', 'TRUNCATE', 'TRIGGER')),
wanted(label, column_name, grantee, privilege) AS MATERIALIZED (
    SELECT o.label, coalesce(c.name, ''), h.role, l.privilege
    FROM listed l JOIN object o ON o.oid = l.oid AND o.is_routine = (l.kind = 'function')
    JOIN holder h ON h.duty = ANY (string_to_array(l.duties, ',')) AND h.role <> o.owner
    LEFT JOIN unnest(string_to_array(l.columns, ',')) c(name) ON true
    UNION SELECT o.label, '', b.role, 'SELECT' FROM object o, backup b
    WHERE NOT o.is_routine AND (o.is_new OR o.acl @> makeaclitem(b.role, o.owner, 'SELECT', false))
    -- Many recipes for a backup role add this. Reporting it would advise the revocation that ends the backups.
    UNION SELECT o.label, '', b.role, 'USAGE' FROM object o, backup b WHERE NOT o.is_new AND o.acl @> makeaclitem(b.role, o.owner, 'USAGE', false)
    UNION SELECT o.label, '', o.owner, a.privilege_type FROM object o, aclexplode(acldefault(o.acl_kind, o.owner)) a WHERE a.grantee = o.owner),
needed(stage, grantee, label, column_name, privilege, grantor, pattern) AS (
    SELECT 1, h.owner, o.label, '', '', 0::oid, 'ALTER %2$s OWNER TO %3$s' FROM object o, home h WHERE o.owner <> h.owner AND NOT o.keeps_owner
    UNION ALL
    SELECT CASE WHEN a.grantor = a.owner THEN 2 ELSE 3 END, a.grantee, a.label, a.column_name, a.privilege, a.grantor,
        -- Only the grantor can revoke its grant, but the owner can make it fall with the grantor's grant option.
        CASE WHEN a.grantor <> a.owner THEN 'GRANT %1$s ON %2$s TO %4$s WITH GRANT OPTION; REVOKE GRANT OPTION FOR %1$s ON %2$s FROM %4$s CASCADE'
            WHEN w.label IS NULL THEN 'REVOKE %1$s ON %2$s FROM %3$s CASCADE' ELSE 'REVOKE GRANT OPTION FOR %1$s ON %2$s FROM %3$s CASCADE' END
    FROM home h, actual a LEFT JOIN wanted w USING (label, column_name, grantee, privilege)
    WHERE a.grantee NOT IN (a.owner, h.owner) AND (w.label IS NULL OR a.grantable OR a.grantor <> a.owner)
    UNION ALL
    SELECT 4, m.grantee, m.label, m.column_name, m.privilege, 0, 'GRANT %1$s ON %2$s TO %3$s'
    FROM (SELECT * FROM wanted EXCEPT SELECT a.label, a.column_name, a.grantee, a.privilege FROM actual a WHERE a.grantor = a.owner) m
    UNION ALL
    -- The schema may be the application's. It loses a privilege only while it holds nothing but Trilha's objects.
    SELECT 2, a.grantee, 'SCHEMA ' || h.oid::regnamespace, '', a.privilege_type, 0, 'REVOKE %1$s ON %2$s FROM %3$s CASCADE'
    FROM home h, aclexplode(h.nspacl) a
    WHERE a.grantee NOT IN (h.nspowner, h.owner) AND a.grantor = h.nspowner AND pg_has_role(h.nspowner, 'USAGE')
        AND (h.created_by_trilha OR (a.privilege_type = 'USAGE' AND pg_get_userbyid(a.grantee) = $1::text))
        AND NOT (a.privilege_type = 'USAGE' AND a.grantee IN (SELECT d.role FROM holder d UNION SELECT b.role FROM backup b))
        AND NOT EXISTS (SELECT FROM pg_class c WHERE c.relnamespace = h.oid AND c.relkind NOT IN ('i', 'I', 'c')
            AND c.oid NOT IN (SELECT o.oid FROM object o WHERE NOT o.is_routine))
        AND NOT EXISTS (SELECT FROM pg_proc p WHERE p.pronamespace = h.oid AND p.oid NOT IN (SELECT o.oid FROM object o WHERE o.is_routine))
    UNION ALL
    SELECT DISTINCT 4, d.role, 'SCHEMA ' || h.oid::regnamespace, '', 'USAGE', 0::oid, 'GRANT %1$s ON %2$s TO %3$s' FROM home h, holder d
    WHERE d.role <> h.nspowner AND has_schema_privilege(h.oid, 'USAGE WITH GRANT OPTION')
        AND NOT EXISTS (SELECT FROM aclexplode(h.nspacl) a WHERE a.grantee = d.role AND a.privilege_type = 'USAGE')),
by_default(grantee, kind, privilege) AS MATERIALIZED (
    SELECT a.grantee, CASE d.defaclobjtype WHEN 'r' THEN 'TABLE' WHEN 'S' THEN 'SEQUENCE' WHEN 'f' THEN 'ROUTINE' WHEN 'n' THEN 'SCHEMA' END, a.privilege_type
    FROM home h, pg_default_acl d, aclexplode(d.defaclacl) a WHERE d.defaclnamespace IN (0, h.oid)
        AND (d.defaclrole IN (h.owner, quote_ident(current_user)::regrole::oid) OR d.defaclrole IN (SELECT o.owner FROM object o))),
new_object(label) AS MATERIALIZED (SELECT o.label FROM object o WHERE o.is_new
    UNION ALL SELECT 'SCHEMA ' || h.oid::regnamespace FROM home h, last_step s WHERE s.restored OR s.manifest IS NULL),
staged AS (SELECT CASE WHEN n.stage IN (1, 4) OR pg_get_userbyid(n.grantee) = $1::text
            OR (n.grantee = 0 AND ($1::text = 'public' OR EXISTS (SELECT FROM listed l WHERE l.is_new)))
            OR (n.stage = 2 AND n.column_name = '' AND n.label IN (SELECT * FROM new_object)
                AND (n.grantee, split_part(n.label, ' ', 1), n.privilege) IN (SELECT * FROM by_default)) THEN n.stage ELSE 5 END AS stage,
        n.grantee, n.label, n.column_name, n.privilege, n.grantor, n.pattern FROM needed n)
SELECT n.stage, CASE n.grantee WHEN 0 THEN 'public' ELSE pg_get_userbyid(n.grantee)::text END, n.label,
    format(n.pattern, string_agg(n.privilege || coalesce(' (' || quote_ident(nullif(n.column_name, '')) || ')', ''), ', ' ORDER BY n.privilege, n.column_name),
        n.label, CASE n.grantee WHEN 0 THEN 'PUBLIC' ELSE n.grantee::regrole::text END, n.grantor::regrole)
FROM staged n GROUP BY n.stage, n.grantee, n.label, n.grantor, n.pattern
UNION ALL SELECT 6, pg_get_userbyid(b.role)::text, 'SCHEMA {{schema}}', NULL FROM backup b ORDER BY 1, 2, 3;

-- name: repair
-- Under the migration lock, after all migrations. The functions run with the caller's rights, and only the owner may call them.
-- Replacing them erases what the last step knew, so a setting holds that until the repair is done.
DO $remember$
BEGIN
    PERFORM set_config('trilha.last_rights_step', {{last_step}}::text, true);
    IF {{is_restored}} THEN DROP FUNCTION {{p}}{{n}}rights_repair(text, text); END IF;
END
$remember$;

CREATE OR REPLACE FUNCTION {{p}}{{n}}rights_differences(leaving text) RETURNS TABLE (stage integer, role_name text, object text, statement text)
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off SET quote_all_identifiers = off AS $function$
{{differences}}
$function$;

-- With `joining` it only grants to that role, with `leaving` it only changes that role, with neither it repairs all but hand-made grants.
CREATE OR REPLACE FUNCTION {{p}}{{n}}rights_repair(joining text, leaving text) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $function$
DECLARE
    statements text[];
    one text;
BEGIN
    PERFORM pg_advisory_xact_lock({{lock}});
    FOR pass IN 1..8 LOOP
        SELECT array_agg(d.statement ORDER BY d.stage, d.role_name, d.object) INTO statements FROM {{p}}{{n}}rights_differences(leaving) d
        WHERE (coalesce(joining, leaving) IS NULL AND d.stage < 5) OR (d.role_name = joining AND d.stage = 4) OR (d.role_name = leaving AND d.stage > 1);
        IF statements IS NULL THEN RETURN; END IF;
        BEGIN
            FOREACH one IN ARRAY statements LOOP EXECUTE one; END LOOP;
        EXCEPTION WHEN insufficient_privilege THEN
            RAISE EXCEPTION 'cannot repair the rights (%): have the object''s owner run: %', SQLERRM, one USING ERRCODE = 'insufficient_privilege';
        END;
    END LOOP;
    -- PostgreSQL answers some statements of a role that is not the owner with a warning and no effect.
    RAISE EXCEPTION 'cannot repair the rights: have the object''s owner run: %', one USING ERRCODE = 'insufficient_privilege';
END
$function$;

CREATE OR REPLACE FUNCTION {{p}}{{n}}grant(role_name text, duty text) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $function$
BEGIN
    IF duty IS NULL OR duty NOT IN ({{duties}}) THEN
        RAISE EXCEPTION 'a duty is one of %', concat_ws(', ', {{duties}}) USING ERRCODE = 'TL001';
    END IF;
    role_name := role_name::name;
    IF role_name IS DISTINCT FROM 'public' AND NOT EXISTS (SELECT FROM pg_roles r WHERE r.rolname = role_name) THEN
        RAISE EXCEPTION 'role "%" does not exist', role_name USING ERRCODE = 'undefined_object';
    END IF;
    PERFORM pg_advisory_xact_lock({{lock}});
    INSERT INTO {{p}}{{n}}duty VALUES ($1, $2, true) ON CONFLICT ON CONSTRAINT {{n}}duty_pkey DO UPDATE SET granted = true;
    PERFORM {{p}}{{n}}rights_repair(role_name, NULL);
END
$function$;

-- A NULL duty revokes all of them, and 'extra' none. The role keeps exactly the privileges of its remaining duties.
CREATE OR REPLACE FUNCTION {{p}}{{n}}revoke(role_name text, duty text) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $function$
BEGIN
    IF duty NOT IN ({{duties}}, 'extra') THEN
        RAISE EXCEPTION 'a duty is one of %', concat_ws(', ', {{duties}}, 'extra') USING ERRCODE = 'TL001';
    END IF;
    role_name := role_name::name;
    PERFORM pg_advisory_xact_lock({{lock}});
    DELETE FROM {{p}}{{n}}duty d WHERE d.role_name = $1 AND d.duty = coalesce($2, d.duty);
    IF NOT FOUND AND role_name IS DISTINCT FROM 'public' AND NOT EXISTS (SELECT FROM pg_roles r WHERE r.rolname = role_name) THEN
        -- One script can then close the databases of a server to these roles, whether or not the server has them.
        IF role_name IN ('trilha_reader', 'trilha_writer', 'trilha_operator') THEN RETURN; END IF;
        RAISE EXCEPTION 'role "%" does not exist', role_name USING ERRCODE = 'undefined_object';
    END IF;
    IF {{is_log}} AND duty IS NULL AND role_name <> 'public' AND EXISTS (SELECT FROM pg_roles r WHERE r.rolname = role_name)
            AND role_name::name <> (SELECT pg_get_userbyid(c.relowner) FROM pg_class c WHERE c.oid = '{{p}}{{n}}duty'::regclass) THEN
        EXECUTE format('REVOKE ALL ON FUNCTION core.cursors_advance(text, text, bigint, text[], bigint[], uuid[]) FROM %I CASCADE', role_name);
    END IF;
    PERFORM {{p}}{{n}}rights_repair(NULL, role_name);
END
$function$;

-- A later role of the same name must not inherit the duties of a dropped one.
DELETE FROM {{p}}{{n}}duty d WHERE d.granted AND d.role_name <> 'public' AND NOT EXISTS (SELECT FROM pg_roles r WHERE r.rolname = d.role_name);

DO $repair$ BEGIN PERFORM {{p}}{{n}}rights_repair(NULL, NULL); PERFORM set_config('trilha.last_rights_step', '', true); END $repair$;

-- name: state
-- No locks. Is there an installed or adoptable object; the table of duties; may this role act as the owner?
/* acknowledges nothing */
SELECT count(*) FILTER (WHERE c.relname <> '{{n}}duty') > 0, count(*) FILTER (WHERE c.relname = '{{n}}duty') > 0,
    coalesce(bool_and(pg_has_role(c.relowner, 'USAGE')) FILTER (WHERE c.relname = '{{n}}migration'), true),
    set_config('jit', 'off', true), set_config('quote_all_identifiers', 'off', true)
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE n.nspname = '{{schema}}' AND (c.relname IN ('{{n}}migration', '{{n}}duty') OR ({{is_log}} AND c.relname = 'event_log'));

-- name: missing_roles
-- No locks. Duties of roles that were dropped or renamed.
/* acknowledges nothing */
SELECT d.role_name, string_agg(d.duty, ', ' ORDER BY d.duty) FROM {{p}}{{n}}duty d
WHERE d.granted AND d.role_name <> 'public' AND NOT EXISTS (SELECT FROM pg_roles r WHERE r.rolname = d.role_name) GROUP BY 1 ORDER BY 1;

-- name: shared_reach
-- No locks. The cluster-wide roles that have privileges both here and in another database, and the first three such databases.
/* acknowledges nothing */
SELECT string_agg(DISTINCT r.rolname::text, ', '), array_to_string((array_agg(DISTINCT b.datname::text))[1:3], ', ')
FROM pg_roles r JOIN pg_shdepend s ON s.refclassid = 'pg_authid'::regclass AND s.refobjid = r.oid AND s.deptype = 'a'
JOIN pg_database b ON b.oid = s.dbid AND b.datname <> current_database()
WHERE r.rolname IN ('trilha_reader', 'trilha_writer', 'trilha_operator')
    AND EXISTS (SELECT FROM pg_class c, aclexplode(c.relacl) a WHERE c.oid = to_regclass('core.trilha_migration') AND a.grantee = r.oid)
HAVING count(*) > 0;

-- name: row_security_gaps
-- No locks. What shows events that the log's row security hides, and the statement that stops it.
/* acknowledges nothing */
SELECT c.oid::regclass::text, g.statement FROM pg_class l, pg_class c, (VALUES
    ('core.event_position', 'ALTER VIEW core.event_position SET (security_invoker = true)'),
    ('core.archived_event', '`trilha archive restore --all --yes`')) g(name, statement)
WHERE l.oid = to_regclass('core.event_log') AND l.relrowsecurity AND c.oid = to_regclass(g.name) AND CASE c.relkind
    WHEN 'v' THEN NOT coalesce((SELECT o.option_value::boolean FROM pg_options_to_table(c.reloptions) o WHERE o.option_name = 'security_invoker'), false)
    ELSE NOT c.relrowsecurity AND pg_stat_get_live_tuples(c.oid) > 0 END;

-- name: grant
-- $1 role, $2 duty. Takes the migration lock.
SELECT {{p}}{{n}}grant($1::text, $2::text);

-- name: revoke
-- $1 role, $2 duty or NULL. Takes the migration lock.
SELECT {{p}}{{n}}revoke($1::text, $2::text);

-- name: after_grant
-- $1 role, $2 duty. No locks. A row if the role cannot use the schema, which happens when the schema has another owner.
/* acknowledges nothing */
SELECT format('GRANT USAGE ON SCHEMA {{schema}} TO %I', $1::text) WHERE NOT has_schema_privilege($1::text::name, '{{schema}}', 'USAGE');

-- name: after_revoke
-- $1 role, $2 duty or NULL. No locks. A row if the role still has the duty's privileges by way of other roles.
/* acknowledges nothing */
SELECT string_agg(DISTINCT h.role_name, ', ') FROM pg_roles me, (
    SELECT d.role_name, d.duty FROM {{p}}{{n}}duty d WHERE d.granted
    UNION SELECT pg_get_userbyid(c.relowner)::text COLLATE "default", $2::text FROM pg_class c WHERE c.oid = '{{p}}{{n}}duty'::regclass) h
LEFT JOIN pg_roles r ON r.rolname = h.role_name
WHERE me.rolname = $1::text AND $2::text IS DISTINCT FROM 'extra' AND ($2::text IS NULL OR h.duty = $2::text) AND (h.role_name = 'public' OR pg_has_role(me.oid, r.oid, 'MEMBER'))
HAVING count(*) > 0;
