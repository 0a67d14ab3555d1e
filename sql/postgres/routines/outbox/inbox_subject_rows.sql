-- The inbox rows of the messages in p_messages, a JSON array of [id, digest of its erased content or null, whether to erase]. Erasing removes the result, and
-- replaces the digests, which could confirm a guessed payload. Returns the rows as they were. Locks the rows that it changes. Index: inbox_message_pkey, one
-- descent for each consumer and message.
CREATE OR REPLACE FUNCTION {{p}}inbox_subject_rows(p_search uuid, p_tenant text, p_messages jsonb) RETURNS TABLE (message_id uuid, consumer text, result text)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET jit = off AS $$
    SELECT {{p}}outbox_subject_check(p_search);
    WITH RECURSIVE receiver (tenant_id, consumer) AS (
        (SELECT m.tenant_id, m.consumer FROM {{p}}inbox_message m WHERE m.tenant_id >= coalesce(p_tenant, '') ORDER BY m.tenant_id, m.consumer LIMIT 1)
        UNION ALL
        SELECT n.tenant_id, n.consumer FROM receiver q CROSS JOIN LATERAL (SELECT m.tenant_id, m.consumer FROM {{p}}inbox_message m
            WHERE (m.tenant_id, m.consumer) > (q.tenant_id, q.consumer) ORDER BY m.tenant_id, m.consumer LIMIT 1) n WHERE q.tenant_id = coalesce(p_tenant, q.tenant_id)),
    found AS MATERIALIZED (SELECT i.tenant_id, i.consumer, i.message_id, i.result, i.payload_sha256, e ->> 1 AS digest, e ->> 2 = 'true' AS erase
        FROM receiver q CROSS JOIN jsonb_array_elements(p_messages) e CROSS JOIN LATERAL (SELECT * FROM {{p}}inbox_message m
            WHERE m.tenant_id = q.tenant_id AND m.consumer = q.consumer AND m.message_id = (e ->> 0)::uuid LIMIT 1) i
        WHERE q.tenant_id = coalesce(p_tenant, q.tenant_id)),
    accepted AS (UPDATE {{p}}inbox_message i SET result = NULL, payload_sha256 = coalesce(f.digest, i.payload_sha256) FROM found f
        WHERE f.erase AND (f.result IS NOT NULL OR f.digest <> f.payload_sha256) AND i.tenant_id = f.tenant_id AND i.consumer = f.consumer AND i.message_id = f.message_id),
    repeated AS (UPDATE {{p}}inbox_repeat r SET payload_sha256 = f.digest FROM found f
        WHERE f.erase AND r.payload_sha256 <> f.digest AND r.tenant_id = f.tenant_id AND r.consumer = f.consumer AND r.message_id = f.message_id)
    SELECT f.message_id, f.consumer, f.result FROM found f ORDER BY 1, 2
$$;
