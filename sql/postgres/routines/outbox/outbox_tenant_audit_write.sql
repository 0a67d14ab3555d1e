-- Adds a tenant's row to the database's audit trail in the caller's transaction, for a role that has no duty in the log.
-- It calls core.tenant_audit_write as the outbox's owner, and only if both functions have that owner: another role's code must not run with its rights.
CREATE OR REPLACE FUNCTION {{p}}outbox_tenant_audit_write(tenant_id text, entity text, entity_id text, change_type text, action text,
    user_name text DEFAULT NULL, metadata jsonb DEFAULT NULL) RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    same_owner boolean := (SELECT bool_and(pg_get_userbyid(p.proowner) = current_user) FROM pg_proc p
        WHERE p.proname = 'tenant_audit_write' AND p.pronamespace = to_regnamespace('core'));
BEGIN
    IF same_owner IS NULL THEN
        RAISE EXCEPTION 'the audit trail of this database is missing or outdated: run `trilha init` on it' USING ERRCODE = 'TL072';
    ELSIF NOT same_owner THEN
        RAISE EXCEPTION 'the audit trail and this outbox have different owners: give them one, or call core.tenant_audit_write, with the duty writer'
            USING ERRCODE = '42501';
    END IF;
    PERFORM core.tenant_audit_write(tenant_id, entity, entity_id, change_type, action, user_name, metadata);
END
$$;
