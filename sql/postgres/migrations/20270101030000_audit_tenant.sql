-- The tenant to which a row of the audit trail belongs. A row that has none is shown to no tenant.
-- There is no foreign key, because adding one would lock the trail, whose rows are never deleted.
CREATE TABLE core.audit_tenant (
    tenant_id text   NOT NULL,
    audit_id  bigint NOT NULL,

    CONSTRAINT audit_tenant_pkey PRIMARY KEY (tenant_id, audit_id)
);

CREATE TRIGGER audit_tenant_append_only BEFORE UPDATE OR DELETE OR TRUNCATE ON core.audit_tenant
    FOR EACH STATEMENT EXECUTE FUNCTION core.refuse_change();
ALTER TABLE core.audit_tenant ENABLE ALWAYS TRIGGER audit_tenant_append_only;
