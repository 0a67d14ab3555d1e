-- Gives the number of an unused destination to a new one.
-- The caller has locked outbox_destination. Waits for open enqueues, which may still have the old routes, and reads every message.
CREATE OR REPLACE FUNCTION {{p}}outbox_destination_take_over(p_name text) RETURNS smallint
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    d smallint;
    used bigint;
BEGIN
    IF current_setting('transaction_isolation') = 'read committed' AND EXISTS (SELECT FROM {{p}}outbox_destination_unused) THEN
        LOCK TABLE {{p}}outbox_purged IN SHARE ROW EXCLUSIVE MODE; -- no purge or resend meanwhile
        BEGIN
            LOCK TABLE {{p}}outbox_routing IN ACCESS EXCLUSIVE MODE;
            -- The error releases the lock, so that producers do not wait for the scan. They must, if this transaction has changed routes that they still see.
            IF NOT EXISTS (SELECT FROM pg_locks k WHERE k.pid = pg_backend_pid() AND k.relation = '{{p}}outbox_routing'::regclass
                    AND k.mode = 'ShareRowExclusiveLock') THEN
                RAISE no_data_found;
            END IF;
        EXCEPTION WHEN no_data_found THEN
        END;
        SELECT coalesce(bit_or(m.destinations), 0) INTO used FROM (SELECT o.destinations FROM {{p}}outbox_message o
            UNION ALL SELECT o.destinations FROM {{p}}outbox_delayed o
            UNION ALL SELECT 1::bigint << o.destination FROM {{p}}outbox_operation o JOIN {{p}}outbox_message k USING (aggregate_id, aggregate_sequence)
                WHERE o.action = 'trilha.outbox-message.discarded') m;
        SELECT min(u.destination) INTO d FROM {{p}}outbox_destination_unused u WHERE (used >> u.destination) & 1 = 0;
    END IF;
    IF d IS NULL THEN
        RAISE EXCEPTION 'an outbox has at most 63 destinations. To free a slot, remove a destination''s routes and service grants, stop its workers and purge its messages'
            USING ERRCODE = 'TL001';
    END IF;
    INSERT INTO {{p}}outbox_former_destination SELECT d, clock_timestamp(), t.name FROM {{p}}outbox_destination t WHERE t.destination = d;
    WITH gone AS (DELETE FROM {{p}}outbox_purged p WHERE p.destination = d RETURNING p.aggregate_id, p.delivered_at)
    INSERT INTO {{p}}outbox_purge_queue SELECT 'aggregate', coalesce(g.delivered_at, now()), g.aggregate_id, 0 FROM gone g ON CONFLICT DO NOTHING;
    DELETE FROM {{p}}outbox_delivery y WHERE y.destination = d;
    DELETE FROM {{p}}outbox_renumbered r WHERE r.destination = d;
    DELETE FROM {{p}}outbox_handler h WHERE h.destination = d;
    DELETE FROM {{p}}outbox_pause p WHERE p.destination = d;
    DELETE FROM {{p}}outbox_breaker b WHERE b.destination = d;
    DELETE FROM {{p}}outbox_tenant_breaker b WHERE b.destination = d;
    DELETE FROM {{p}}outbox_tenant_pause p WHERE p.destination = d;
    INSERT INTO {{p}}outbox_breaker (destination, version, dispatch_held) SELECT d, 0, s.dispatch_held FROM {{p}}outbox_state s FOR SHARE;
    UPDATE {{p}}outbox_destination t SET name = p_name WHERE t.destination = d;
    RETURN d;
END
$$;
