-- Lanes, failures and backlog by tenant and destination, most lanes first. A NULL filter matches all.
-- No locks. Reads every lane, and their aggregates in one scan of the unique index on aggregate_id. A plain join could
-- also read the aggregates whose messages were all delivered.
CREATE OR REPLACE FUNCTION {{p}}outbox_tenants(p_tenant text, p_limit bigint, p_destination text DEFAULT NULL)
    RETURNS TABLE (tenant_id text, destination text, lanes bigint, dead bigint, leased bigint, backlog bigint,
        failing bigint, paused boolean)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = on SET enable_hashjoin = on SET enable_nestloop = off SET work_mem = '16MB'
    SET jit = off AS $$
    WITH open AS MATERIALIZED (
        SELECT a.aggregate_id, a.last_sequence
        FROM {{p}}outbox_aggregate a
        WHERE a.aggregate_id = ANY (ARRAY(
            SELECT l.aggregate_id
            FROM {{p}}outbox_lane l
            WHERE p_tenant IS NULL OR l.tenant_id = p_tenant COLLATE "C"))
    ), all_spans AS (
        SELECT sum(a.last_sequence - l.head_sequence)
        FROM {{p}}outbox_lane l
        JOIN open a USING (aggregate_id)
    ), total AS (
        SELECT l.tenant_id, l.destination,
            count(*) AS lanes,
            count(*) FILTER (WHERE l.state = 'X') AS dead,
            count(*) FILTER (WHERE l.state = 'L' AND l.due_at > statement_timestamp()) AS leased,
            count(*) FILTER (WHERE l.state <> 'X' AND (l.attempts > 0 OR l.failed_at IS NOT NULL)
                AND l.due_at < '9999-12-31 00:00:00+00') AS failing,
            -- A lane's span of sequences includes messages for other destinations, so its own are counted while all
            -- spans together are small. They are always counted if the span may include a jump of the sequence.
            sum(CASE WHEN l.head_sequence < (SELECT {{p}}outbox_last_jump())
                    OR (a.last_sequence > l.head_sequence AND (TABLE all_spans) <= 10000)
                THEN (SELECT count(*)
                    FROM {{p}}outbox_message m
                    WHERE m.aggregate_id = l.aggregate_id
                        AND m.aggregate_sequence >= l.head_sequence
                        AND (m.destinations >> l.destination) & 1 = 1)
                ELSE greatest(a.last_sequence - l.head_sequence + 1, 0) END)::bigint AS backlog
        FROM {{p}}outbox_lane l
        LEFT JOIN open a ON a.aggregate_id = l.aggregate_id
        WHERE p_tenant IS NULL OR l.tenant_id = p_tenant COLLATE "C"
        GROUP BY l.tenant_id, l.destination
    )
    SELECT t.tenant_id, d.name, t.lanes, t.dead, t.leased, t.backlog, t.failing,
        (t.destination, t.tenant_id) IN (SELECT p.destination, p.tenant_id FROM {{p}}outbox_tenant_pause p)
    FROM total t
    JOIN {{p}}outbox_destination d ON d.destination = t.destination
    WHERE p_destination IS NULL OR d.name = p_destination
    ORDER BY t.lanes DESC, t.tenant_id, d.name COLLATE "C"
    LIMIT p_limit
$$;
