-- Whether a message or an aggregate may be older than that. It spares a plan its scan when nothing is due. Reads the first entry of four indexes.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_is_due(p_older_ms bigint, p_aggregates boolean) RETURNS boolean
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off AS $$
    SELECT coalesce(least((SELECT min(y.delivered_at) FROM {{p}}outbox_delivery y), (SELECT min(q.at) FROM {{p}}outbox_purge_queue q WHERE q.stage = 'message'),
        CASE WHEN p_aggregates THEN least((SELECT min(p.delivered_at) FROM {{p}}outbox_purged p),
            (SELECT min(q.at) FROM {{p}}outbox_purge_queue q WHERE q.stage = 'aggregate'),
            (SELECT timestamptz '-infinity' FROM {{p}}outbox_purged p WHERE p.delivered_at IS NULL LIMIT 1)) END) < now() - p_older_ms * interval '1 ms', false)
$$;
