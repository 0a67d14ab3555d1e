-- Grants or revokes one key. False: it stood so already, and nothing was written. Runs with the caller's own rights: only the owner of the outbox gives
-- away what is done in its name. Changes take turns.
CREATE OR REPLACE FUNCTION {{p}}outbox_service_set(p_grant boolean, p_credential text, p_destination text, p_tenant text, p_company text, p_operation text,
    p_user text, p_reason text) RETURNS boolean LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
    wanted text := CASE WHEN p_grant THEN 'trilha.service-grant.granted' ELSE 'trilha.service-grant.revoked' END;
    stands text;
BEGIN
    IF p_grant AND NOT EXISTS (SELECT 1 FROM pg_roles r WHERE r.rolname = p_credential) THEN
        RAISE EXCEPTION 'a service credential is a role of the database, under which its workers log in, and there is none of this name'
            USING ERRCODE = 'TL013';
    END IF;
    LOCK TABLE {{p}}outbox_service_change IN SHARE ROW EXCLUSIVE MODE;
    SELECT c.action INTO stands FROM {{p}}outbox_service_change c WHERE c.credential = p_credential AND c.destination = d AND c.tenant_id = p_tenant
        AND c.company_id = coalesce(p_company, '') AND c.operation = p_operation ORDER BY c.id DESC LIMIT 1;
    IF NOT p_grant AND stands IS NULL THEN
        RAISE EXCEPTION 'there is no such grant; `trilha service list` shows them' USING ERRCODE = 'TL014';
    END IF;
    IF stands = wanted THEN RETURN false; END IF;
    INSERT INTO {{p}}outbox_service_change (action, credential, destination, tenant_id, company_id, operation, user_name, reason)
    VALUES (wanted, p_credential, d, p_tenant, coalesce(p_company, ''), p_operation, p_user, p_reason);
    RETURN true;
END
$$;
