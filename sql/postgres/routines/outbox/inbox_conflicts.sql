-- What came under a known key with other content, the last first. accepted_sha256 is NULL once the accepted row was purged. Index:
-- inbox_repeat_conflict_idx; a message's id alone is looked up as in inbox_list, by inbox_repeat_message_idx.
-- OFFSET 0 keeps that look-up on its index: PostgreSQL 18 would otherwise walk all of inbox_repeat_conflict_idx to save the sort.
CREATE OR REPLACE FUNCTION {{p}}inbox_conflicts(p_tenant text, p_consumer text, p_message uuid, p_limit bigint,
    p_below bigint DEFAULT 9223372036854775807)
    RETURNS TABLE (tenant_id text, consumer text, message_id uuid, accepted_sha256 text, accepted_at timestamptz, received_sha256 text,
        received_at timestamptz, place bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off SET jit = off AS $$
    WITH RECURSIVE place (tenant_id, consumer) AS (
        (SELECT m.tenant_id, m.consumer FROM {{p}}inbox_repeat m WHERE p_message IS NOT NULL ORDER BY m.tenant_id, m.consumer LIMIT 1)
        UNION ALL
        SELECT n.tenant_id, n.consumer FROM place q CROSS JOIN LATERAL (SELECT m.tenant_id, m.consumer FROM {{p}}inbox_repeat m
            WHERE (m.tenant_id, m.consumer) > (q.tenant_id, q.consumer) ORDER BY m.tenant_id, m.consumer LIMIT 1) n),
    found AS (
        (SELECT r.* FROM {{p}}inbox_repeat r WHERE p_message IS NULL AND r.outcome = 'conflict' AND (p_tenant IS NULL OR r.tenant_id = p_tenant)
                AND (p_consumer IS NULL OR r.consumer = p_consumer) AND r.id < p_below ORDER BY r.id DESC LIMIT p_limit)
        UNION ALL
        (SELECT r.* FROM place q CROSS JOIN LATERAL (SELECT m.* FROM {{p}}inbox_repeat m
                WHERE m.tenant_id = q.tenant_id AND m.consumer = q.consumer AND m.message_id = p_message OFFSET 0) r
            WHERE r.outcome = 'conflict' AND (p_tenant IS NULL OR q.tenant_id = p_tenant) AND (p_consumer IS NULL OR q.consumer = p_consumer)
                AND r.id < p_below ORDER BY r.id DESC LIMIT p_limit))
    SELECT c.tenant_id, c.consumer, c.message_id, i.payload_sha256, i.accepted_at, c.payload_sha256, c.at, c.id
    FROM found c LEFT JOIN {{p}}inbox_message i ON i.tenant_id = c.tenant_id AND i.consumer = c.consumer AND i.message_id = c.message_id
    ORDER BY c.id DESC
$$;
