-- Whether each of these messages may be dispatched now, in their order. A name proves nothing: the session has logged in as the credential, or as a member of
-- it (p_credential NULL: as itself). Index: one entry of outbox_service_change_key a message, in the snapshot of this statement, so a revocation binds
-- the next message.
CREATE OR REPLACE FUNCTION {{p}}outbox_service_may(p_credential text, p_destination smallint, p_tenants text[], p_companies text[], p_operations text[])
    RETURNS TABLE (credential text, proven boolean, granted boolean)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET plan_cache_mode = force_generic_plan
    SET jit = off AS $$
#variable_conflict use_column
DECLARE
    asked text := coalesce(p_credential, session_user);
    is_proven boolean := EXISTS (SELECT 1 FROM pg_roles r WHERE r.rolname = asked AND pg_has_role(session_user, r.oid, 'MEMBER'));
BEGIN
    RETURN QUERY SELECT asked, is_proven, is_proven AND coalesce((SELECT c.action = 'trilha.service-grant.granted' FROM {{p}}outbox_service_change c
        WHERE c.credential = asked AND c.destination = p_destination AND c.tenant_id = x.tenant_id
            AND c.company_id = coalesce(x.company_id, '') AND c.operation = x.operation ORDER BY c.id DESC LIMIT 1), false)
    FROM unnest(p_tenants, p_companies, p_operations) WITH ORDINALITY x (tenant_id, company_id, operation, place) ORDER BY x.place;
END
$$;
