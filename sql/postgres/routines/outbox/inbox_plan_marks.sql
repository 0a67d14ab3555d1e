-- Counts, without locks, the marks that a purge would delete after their messages, whether or not this schema's outbox has the aggregate.
CREATE OR REPLACE FUNCTION {{p}}inbox_plan_marks(p_older_ms bigint) RETURNS {{p}}outbox_purge_batch
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT count(*), {{p}}outbox_to_us(min(x.at)), {{p}}outbox_to_us(max(x.at)), 0::bigint, 0::bigint, true
    FROM (SELECT u.tenant_id, u.consumer, u.aggregate_type, u.aggregate_key, max(u.sequence) AS sequence, max(u.accepted_at) AS at
        FROM (SELECT p.tenant_id, p.consumer, p.aggregate_type, p.aggregate_key, greatest(p.purged_sequence, p.untracked_sequence) AS sequence, p.accepted_at
                FROM {{p}}inbox_purged p WHERE p.accepted_at < now() - p_older_ms * interval '1 ms'
            UNION ALL SELECT i.tenant_id, i.consumer, i.aggregate_type, i.aggregate_key, i.aggregate_sequence, i.accepted_at
                FROM {{p}}inbox_message i WHERE i.accepted_at < now() - p_older_ms * interval '1 ms' AND i.aggregate_sequence IS NOT NULL) u
        GROUP BY 1, 2, 3, 4) x
    JOIN {{p}}inbox_order o USING (tenant_id, consumer, aggregate_type, aggregate_key) WHERE o.last_sequence <= x.sequence
$$;
