-- Whether a delivery or an inbox row is older than that, although no purge is scheduled and none has deleted anything.
-- Reads the first entry of outbox_upkeep_purges, outbox_delivery_due and inbox_message_accepted_at_idx.
CREATE OR REPLACE FUNCTION {{p}}outbox_never_purged(p_older_ms bigint) RETURNS boolean
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off AS $$
    SELECT NOT EXISTS (SELECT 1 FROM {{p}}outbox_purge_schedule s WHERE s.id = 1)
        AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_upkeep u
            WHERE u.action IN ('trilha.outbox-message.purged', 'trilha.inbox-message.purged') AND u.older_than IS NOT NULL)
        AND coalesce(least((SELECT min(y.delivered_at) FROM {{p}}outbox_delivery y), (SELECT min(i.accepted_at) FROM {{p}}inbox_message i))
            < now() - p_older_ms * interval '1 ms', false)
$$;
