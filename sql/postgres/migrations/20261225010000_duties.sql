-- Which role holds which duty in this database. The privileges on every object follow from these rows and the rights manifests.
-- The cluster-wide roles trilha_reader, trilha_writer and trilha_operator hold their duty unless a row revokes it.
-- Roles are kept by name, so that a dump restores on another cluster.
CREATE TABLE core.trilha_duty (
    role_name text    NOT NULL,
    duty      text    NOT NULL,
    granted   boolean NOT NULL DEFAULT true,
    CONSTRAINT trilha_duty_pkey PRIMARY KEY (role_name, duty)
);

-- These reserve their names. The bodies depend on the manifests, so the rights step that follows all migrations writes them.
CREATE FUNCTION core.trilha_rights_differences(leaving text) RETURNS TABLE (stage integer, role_name text, object text, statement text)
    LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION ''apply the remaining Trilha migrations first''; END';
CREATE FUNCTION core.trilha_rights_repair(joining text, leaving text) RETURNS void
    LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION ''apply the remaining Trilha migrations first''; END';
CREATE FUNCTION core.trilha_grant(role_name text, duty text) RETURNS void
    LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION ''apply the remaining Trilha migrations first''; END';
CREATE FUNCTION core.trilha_revoke(role_name text, duty text) RETURNS void
    LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION ''apply the remaining Trilha migrations first''; END';
