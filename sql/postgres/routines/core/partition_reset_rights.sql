-- Leaves a table with the given owner and without any other role's privileges, which ALTER DEFAULT PRIVILEGES may have granted.
-- Only backup roles may read a partition directly.
CREATE OR REPLACE FUNCTION core.partition_reset_rights(p_table regclass, p_owner regrole) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    grantee oid;
BEGIN
    EXECUTE format('ALTER TABLE %s OWNER TO %s', p_table, p_owner);
    FOR grantee IN SELECT a.grantee FROM pg_class c, aclexplode(c.relacl) a WHERE c.oid = p_table
        UNION SELECT a.grantee FROM pg_attribute t, aclexplode(t.attacl) a WHERE t.attrelid = p_table AND NOT t.attisdropped EXCEPT SELECT p_owner::oid
    LOOP
        EXECUTE format('REVOKE ALL ON %s FROM %s CASCADE', p_table, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END);
    END LOOP;
    IF p_table <> 'core.event_log'::text::regclass THEN PERFORM core.grant_to_backup_roles(p_table, NULL); END IF;
END
$$;
