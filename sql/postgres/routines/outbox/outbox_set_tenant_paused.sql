-- Pauses or resumes a tenant at a destination, or with NULL at every destination, also at those that are added later.
-- Returns at how many that changed something, and whether the outbox has an aggregate of the tenant. Locks outbox_state's row, as a destination's pause does.
CREATE OR REPLACE FUNCTION {{p}}outbox_set_tenant_paused(p_tenant text, p_destination text, p_paused boolean, p_user text, p_reason text)
    RETURNS TABLE (changed bigint, known boolean) LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    chosen smallint;
BEGIN
    IF coalesce(p_tenant, '') = '' OR p_paused IS NULL THEN RAISE EXCEPTION 'p_tenant and p_paused are required' USING ERRCODE = '22023'; END IF;
    IF p_destination IS NOT NULL OR NOT EXISTS (SELECT FROM {{p}}outbox_destination) THEN chosen := {{p}}outbox_destination_number(p_destination); END IF;
    PERFORM FROM {{p}}outbox_state s FOR UPDATE;
    WITH paused AS (INSERT INTO {{p}}outbox_tenant_pause (destination, tenant_id, user_name, reason) SELECT d.destination, p_tenant, p_user, p_reason
        FROM {{p}}outbox_destination d WHERE p_paused AND d.destination = coalesce(chosen, d.destination) ON CONFLICT DO NOTHING RETURNING destination),
    resumed AS (DELETE FROM {{p}}outbox_tenant_pause p
        WHERE NOT p_paused AND p.tenant_id = p_tenant COLLATE "C" AND p.destination = coalesce(chosen, p.destination) RETURNING p.destination)
    INSERT INTO {{p}}outbox_upkeep (action, subject, user_name, reason)
    SELECT CASE WHEN p_paused THEN 'trilha.outbox-destination.paused' ELSE 'trilha.outbox-destination.resumed' END, d.name || ' for tenant ' || p_tenant, p_user, p_reason
    FROM {{p}}outbox_destination d WHERE d.destination IN (TABLE paused UNION ALL TABLE resumed) ORDER BY d.destination;
    GET DIAGNOSTICS changed = ROW_COUNT;
    UPDATE {{p}}outbox_tenant_pause p SET everywhere = true WHERE p_paused AND p_destination IS NULL AND p.tenant_id = p_tenant COLLATE "C" AND NOT p.everywhere;
    known := EXISTS (SELECT FROM {{p}}outbox_aggregate a WHERE a.tenant_id = p_tenant COLLATE "C");
    IF NOT known AND p_paused THEN RAISE WARNING 'this outbox has no message of that tenant: check the spelling'; END IF;
    IF changed > 0 THEN PERFORM {{p}}outbox_hint(); END IF;
    RETURN NEXT;
END
$$;
