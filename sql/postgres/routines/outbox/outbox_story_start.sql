-- An aggregate's newest messages, and the heads of its lanes. A row of NULLs says that some of its messages were purged.
-- No locks. Reads the lanes, and the messages by their primary key.
CREATE OR REPLACE FUNCTION {{p}}outbox_story_start(p_tenant text, p_type text, p_key text, p_limit bigint)
    RETURNS TABLE (message_id uuid, correlation_id uuid, created_at timestamptz)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET jit = off AS $$
    WITH own AS (SELECT a.aggregate_id FROM {{p}}outbox_aggregate a
        WHERE a.tenant_id = p_tenant COLLATE "C" AND a.aggregate_type = p_type COLLATE "C" AND a.aggregate_key = p_key COLLATE "C")
    (SELECT m.message_id, m.correlation_id, m.created_at FROM {{p}}outbox_message m WHERE m.aggregate_id = (TABLE own)
        ORDER BY m.aggregate_sequence DESC LIMIT p_limit)
    UNION
    SELECT m.message_id, m.correlation_id, m.created_at FROM {{p}}outbox_lane l
    JOIN {{p}}outbox_message m ON m.aggregate_id = l.aggregate_id AND m.aggregate_sequence = l.head_sequence WHERE l.aggregate_id = (TABLE own)
    UNION
    SELECT NULL, NULL, NULL FROM {{p}}outbox_purged g WHERE g.aggregate_id = (TABLE own)
$$;
