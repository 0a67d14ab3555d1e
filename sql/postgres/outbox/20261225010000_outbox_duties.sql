-- Which role holds which duty in this outbox. The privileges on every object follow from these rows and the rights manifests.
-- Roles are kept by name, so that a dump restores on another cluster.
CREATE TABLE {{p}}outbox_duty (
    role_name text    NOT NULL,
    duty      text    NOT NULL,
    granted   boolean NOT NULL DEFAULT true,
    CONSTRAINT outbox_duty_pkey PRIMARY KEY (role_name, duty)
);

-- The earlier outbox_grant kept no record, so its duties are recognised by their functions. It never granted a trigger function:
-- a role that may execute one got its privileges from default privileges or a schema-wide GRANT, which is no duty.
INSERT INTO {{p}}outbox_duty (role_name, duty)
SELECT h.role_name, d.duty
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
    ON h.functions @> d.functions AND NOT h.functions @> ARRAY['outbox_refuse_change'];

-- These reserve their names. The bodies depend on the manifests, so the rights step that follows all migrations writes them.
CREATE FUNCTION {{p}}outbox_rights_differences(leaving text) RETURNS TABLE (stage integer, role_name text, object text, statement text)
    LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION ''apply the remaining Trilha migrations first''; END';
CREATE FUNCTION {{p}}outbox_rights_repair(joining text, leaving text) RETURNS void
    LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION ''apply the remaining Trilha migrations first''; END';
CREATE FUNCTION {{p}}outbox_revoke(role_name text, duty text) RETURNS void
    LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION ''apply the remaining Trilha migrations first''; END';
