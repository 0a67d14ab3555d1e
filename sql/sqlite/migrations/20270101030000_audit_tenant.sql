-- The tenant to which a row of the audit trail belongs. A row that has none is shown to no tenant.
CREATE TABLE core_audit_tenant (
    tenant_id TEXT    NOT NULL,
    audit_id  INTEGER NOT NULL,
    PRIMARY KEY (tenant_id, audit_id)
) STRICT, WITHOUT ROWID;

CREATE TRIGGER core_audit_tenant_refuse_update BEFORE UPDATE ON core_audit_tenant BEGIN
    SELECT RAISE(ABORT, 'core_audit_tenant is append-only: UPDATE is refused');
END;

CREATE TRIGGER core_audit_tenant_refuse_delete BEFORE DELETE ON core_audit_tenant BEGIN
    SELECT RAISE(ABORT, 'core_audit_tenant is append-only: DELETE is refused');
END;

CREATE VIEW core_tenant_audit_write (tenant_id, entity, entity_id, change_type, action, user_name, metadata) AS SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER core_tenant_audit_write_insert INSTEAD OF INSERT ON core_tenant_audit_write BEGIN
    SELECT RAISE(ABORT, 'AUDIT_ENTRY_INVALID: the tenant of an audit entry must have 1 to 255 characters')
    WHERE coalesce(length(NEW.tenant_id), 0) NOT BETWEEN 1 AND 255 OR instr(NEW.tenant_id, char(0));
    INSERT INTO core_audit_write (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (NEW.entity, NEW.entity_id, NEW.change_type, NEW.action, NEW.user_name, NEW.metadata);
    INSERT INTO core_audit_tenant (tenant_id, audit_id) SELECT NEW.tenant_id, max(id) FROM core_audit_log;
END;
