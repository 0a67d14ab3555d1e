-- As outbox_cancel_delayed, and says why nothing was cancelled: 'cancelled', 'not_waiting', or 'other_tenant' if only another tenant has this key.
-- Index: outbox_delayed_key; a miss descends it twice for each tenant that has keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_cancel_delayed_outcome(tenant_id text, delay_key text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
BEGIN
    IF {{p}}outbox_cancel_delayed($1, $2) THEN RETURN 'cancelled'; END IF;
    RETURN CASE WHEN EXISTS (
        WITH RECURSIVE tenant(id) AS (SELECT min(d.tenant_id) FROM {{p}}outbox_delayed d WHERE d.delay_key IS NOT NULL
            UNION ALL SELECT (SELECT min(d.tenant_id) FROM {{p}}outbox_delayed d WHERE d.delay_key IS NOT NULL AND d.tenant_id > t.id) FROM tenant t WHERE t.id IS NOT NULL)
        SELECT FROM tenant t WHERE t.id <> $1 COLLATE "C" AND (SELECT true FROM {{p}}outbox_delayed d WHERE d.tenant_id = t.id AND d.delay_key = $2 COLLATE "C"))
        THEN 'other_tenant' ELSE 'not_waiting' END;
END
$$;
