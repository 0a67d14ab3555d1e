-- A head that an operator retried, corrected or discarded no longer counts towards opening a breaker; else retrying three refused messages would count as six
-- lanes. Skips a locked breaker: its holder may be waiting for the operator's lane.
CREATE OR REPLACE FUNCTION {{p}}outbox_breaker_forget_lane() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE {{p}}outbox_breaker b SET lanes = b.lanes - 1, failures = b.failures - 1, version = b.version + 1
    WHERE b.destination IN (SELECT o.destination FROM {{p}}outbox_breaker o
        WHERE o.destination = coalesce(NEW.destination, o.destination) AND o.opened_at IS NULL AND o.lanes > 0 FOR UPDATE SKIP LOCKED);
    UPDATE {{p}}outbox_tenant_breaker b SET lanes = b.lanes - 1, failures = b.failures - 1, changed_at = b.changed_at + interval '1 us'
    WHERE (b.destination, b.tenant_id) IN (SELECT o.destination, o.tenant_id FROM {{p}}outbox_tenant_breaker o
        WHERE o.destination = ANY (ARRAY(SELECT coalesce(NEW.destination, d.destination) FROM {{p}}outbox_destination d)) AND o.state = 'failing' AND o.lanes > 0
            AND o.tenant_id = (SELECT a.tenant_id FROM {{p}}outbox_aggregate a WHERE a.aggregate_id = NEW.aggregate_id) FOR UPDATE SKIP LOCKED);
    RETURN NULL;
END
$$;
