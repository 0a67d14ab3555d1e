-- Lets the roles that read all of the log's tables read one that is created between upgrades, so that their pg_dump keeps working.
CREATE OR REPLACE FUNCTION core.grant_to_backup_roles(p_table regclass, p_new_schema regnamespace) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    backup text;
BEGIN
    -- No duty reads this table, so most databases are spared the comparison.
    IF NOT EXISTS (SELECT FROM pg_class c, aclexplode(c.relacl) a WHERE c.oid = 'core.trilha_duty'::regclass AND a.grantee <> c.relowner) THEN RETURN; END IF;
    FOR backup IN SELECT d.role_name FROM core.trilha_rights_differences(NULL) d WHERE d.stage = 6 LOOP
        EXECUTE format('GRANT SELECT ON %s TO %I', p_table, backup);
        IF p_new_schema IS NOT NULL THEN EXECUTE format('GRANT USAGE ON SCHEMA %s TO %I', p_new_schema, backup); END IF;
    END LOOP;
END
$$;
