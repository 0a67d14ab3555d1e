-- Trigger that records what a purge deleted from the inbox.
-- Locks inbox_last_purge first, so concurrent purges cannot deadlock on inbox_purged.
CREATE OR REPLACE FUNCTION {{p}}inbox_mark_purged() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO {{p}}inbox_last_purge AS l (id, at, untracked)
    SELECT 1, clock_timestamp(), bool_or(g.aggregate_sequence IS NULL) FROM gone g HAVING count(*) > 0
    ON CONFLICT (id) DO UPDATE SET at = greatest(l.at, excluded.at), untracked = l.untracked OR excluded.untracked;
    INSERT INTO {{p}}inbox_purged AS p (tenant_id, consumer, aggregate_type, aggregate_key, purged_sequence, accepted_at)
    SELECT g.tenant_id, g.consumer, g.aggregate_type, g.aggregate_key, max(g.aggregate_sequence), max(g.accepted_at) FROM gone g
    WHERE g.aggregate_sequence IS NOT NULL GROUP BY 1, 2, 3, 4
    ON CONFLICT (tenant_id, consumer, aggregate_type, aggregate_key) DO UPDATE SET purged_sequence = greatest(p.purged_sequence, excluded.purged_sequence),
        accepted_at = greatest(p.accepted_at, excluded.accepted_at);
    RETURN NULL;
END
$$;
