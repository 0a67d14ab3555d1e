-- How each key stands, and who made it so.
CREATE OR REPLACE FUNCTION {{p}}outbox_service_grants()
    RETURNS TABLE (credential text, destination text, tenant_id text, company_id text, operation text, granted boolean, at timestamptz, user_name text,
        reason text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT DISTINCT ON (c.credential, d.name, c.tenant_id, c.company_id, c.operation) c.credential, d.name, c.tenant_id, nullif(c.company_id, ''),
        c.operation, c.action = 'trilha.service-grant.granted', c.at, c.user_name, c.reason
    FROM {{p}}outbox_service_change c CROSS JOIN {{p}}outbox_destination_name(c.destination, c.at) d (name)
    ORDER BY c.credential, d.name, c.tenant_id, c.company_id, c.operation, c.id DESC
$$;
