-- Adds a row to the audit trail in the caller's transaction, and records its tenant.
CREATE OR REPLACE FUNCTION core.tenant_audit_write(tenant_id text, entity text, entity_id text, change_type text, action text, user_name text DEFAULT NULL,
    metadata jsonb DEFAULT NULL) RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF coalesce(length(tenant_id), 0) NOT BETWEEN 1 AND 255 THEN
        RAISE EXCEPTION 'the tenant of an audit entry must have 1 to 255 characters' USING ERRCODE = 'TL071';
    END IF;
    PERFORM core.audit_write(entity, entity_id, change_type, action, user_name, metadata);
    INSERT INTO core.audit_tenant (tenant_id, audit_id) VALUES (tenant_id, currval('core.audit_log_id_seq'));
END
$$;
