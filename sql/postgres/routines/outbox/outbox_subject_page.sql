-- The next messages of a tenant (NULL: all), each with its last content and a JSON array of the earlier ones. It reads at most 5000 rows, and returns the
-- last of them without a payload if that is of another tenant. No locks. Index: the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_page(p_search uuid, p_tenant text, p_aggregate bigint, p_sequence bigint, p_limit bigint)
    RETURNS TABLE (aggregate_id bigint, aggregate_sequence bigint, message_id uuid, tenant_id text, message_type text, version text, origin text,
        aggregate_key text, created_us bigint, revision bigint, payload text, earlier text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
    SELECT {{p}}outbox_subject_check(p_search);
    SELECT m.aggregate_id, m.aggregate_sequence, m.message_id, m.tenant_id, m.message_type, m.version, m.origin, m.aggregate_key,
        (extract(epoch FROM coalesce(m.written_at, m.created_at)) * 1000000)::bigint,
        coalesce(r.revision, 1), CASE WHEN m.wanted THEN coalesce(r.payload, m.payload) END,
        CASE WHEN m.wanted AND r.revision IS NOT NULL THEN array_to_json(m.payload || ARRAY(SELECT e.payload FROM {{p}}outbox_revision e
            WHERE e.aggregate_id = m.aggregate_id AND e.aggregate_sequence = m.aggregate_sequence AND e.revision < r.revision ORDER BY e.revision))::text END
    FROM (SELECT w.* FROM (SELECT j.*, p_tenant IS NULL OR j.tenant_id = p_tenant COLLATE "C" AS wanted,
                row_number() OVER (ORDER BY j.aggregate_id, j.aggregate_sequence) AS n
            FROM {{p}}outbox_message j WHERE (j.aggregate_id, j.aggregate_sequence) > (p_aggregate, p_sequence)
            ORDER BY j.aggregate_id, j.aggregate_sequence LIMIT 5000) w WHERE w.wanted OR w.n = 5000 LIMIT p_limit) m
    LEFT JOIN LATERAL (SELECT v.revision, v.payload FROM {{p}}outbox_revision v WHERE v.aggregate_id = m.aggregate_id
        AND v.aggregate_sequence = m.aggregate_sequence ORDER BY v.revision DESC LIMIT 1) r ON true
    ORDER BY m.aggregate_id, m.aggregate_sequence
$$;
