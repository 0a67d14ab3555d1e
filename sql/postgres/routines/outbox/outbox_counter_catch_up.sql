-- Trigger that brings an aggregate's deferred counter up to its last message.
CREATE OR REPLACE FUNCTION {{p}}outbox_counter_catch_up() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_sort = off SET jit = off AS $$
BEGIN
    UPDATE {{p}}outbox_aggregate a SET deferred = false, last_sequence = greatest(a.last_sequence, m.aggregate_sequence),
        last_created_at = greatest(a.last_created_at, m.created_at)
    FROM (SELECT o.aggregate_sequence, o.created_at FROM {{p}}outbox_message o WHERE o.aggregate_id = NEW.aggregate_id
        ORDER BY o.aggregate_sequence DESC LIMIT 1) m
    WHERE a.tenant_id = NEW.tenant_id AND a.aggregate_type = NEW.aggregate_type AND a.aggregate_key = NEW.aggregate_key;
    DELETE FROM {{p}}outbox_deferred_counter c WHERE c.aggregate_id = NEW.aggregate_id;
    RETURN NULL;
END
$$;
