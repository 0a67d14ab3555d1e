-- The next waiting messages by id, as outbox_subject_page gives them. No locks. Index: outbox_delayed_pkey.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_delayed_page(p_search uuid, p_tenant text, p_after uuid, p_limit bigint)
    RETURNS TABLE (message_id uuid, tenant_id text, message_type text, version text, origin text, aggregate_key text, written_us bigint, revision bigint, payload text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
    SELECT {{p}}outbox_subject_check(p_search);
    SELECT d.message_id, d.tenant_id, d.message_type, d.version, d.origin, d.aggregate_key, (extract(epoch FROM d.written_at) * 1000000)::bigint, d.revision,
        CASE WHEN d.wanted THEN d.payload END
    FROM (SELECT j.*, p_tenant IS NULL OR j.tenant_id = p_tenant COLLATE "C" AS wanted, row_number() OVER (ORDER BY j.message_id) AS n FROM {{p}}outbox_delayed j
        WHERE j.message_id >= coalesce(p_after, '00000000-0000-0000-0000-000000000000') AND j.message_id IS DISTINCT FROM p_after ORDER BY j.message_id LIMIT 5000) d
    WHERE d.wanted OR d.n = 5000 ORDER BY d.message_id LIMIT p_limit
$$;
