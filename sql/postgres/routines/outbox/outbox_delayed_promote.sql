-- Promotes up to p_limit due messages, in the order of their due times, and returns how many it handled. It does not outwait a business transaction: where one has
-- locked a message or its aggregate, it passes over that aggregate's due messages, which keeps their order. Locks: the rows that it promotes and their
-- aggregates, for about 100 ms at most. Index: outbox_delayed_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_delayed_promote(p_limit bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
    SET jit = off AS $$
DECLARE
    begun CONSTANT timestamptz := clock_timestamp();
    d record;
    passed jsonb := '{}'; -- aggregates, as keys
    locked boolean;
    subtransactions integer := 0; -- a backend caches 64
    waits integer := 0;
    handled bigint := 0;
    first_at timestamptz;
BEGIN
    IF (SELECT s.dispatch_held FROM {{p}}outbox_state s WHERE s.id = 1) THEN RETURN 0; END IF;
    FOR d IN SELECT o.message_id, o.due_at, o.written_at, o.tenant_id, o.aggregate_type, o.aggregate_key,
            ARRAY[o.tenant_id, o.aggregate_type, o.aggregate_key]::text AS aggregate
        FROM {{p}}outbox_delayed o WHERE NOT o.id_taken AND o.due_at <= begun ORDER BY o.due_at, o.written_at, o.message_id
    LOOP
        CONTINUE WHEN passed ? d.aggregate;
        -- written_at differs if the message was replaced under the same id since the scan began.
        PERFORM FROM {{p}}outbox_delayed o WHERE o.message_id = d.message_id AND o.written_at = d.written_at FOR UPDATE SKIP LOCKED;
        locked := FOUND;
        IF locked AND EXISTS (SELECT FROM {{p}}outbox_message m WHERE m.message_id = d.message_id) THEN
            UPDATE {{p}}outbox_delayed o SET id_taken = true WHERE o.message_id = d.message_id;
            handled := handled + 1;
            CONTINUE;
        ELSIF locked THEN
            PERFORM FROM {{p}}outbox_aggregate k WHERE k.tenant_id = d.tenant_id AND k.aggregate_type = d.aggregate_type AND k.aggregate_key = d.aggregate_key
            FOR NO KEY UPDATE SKIP LOCKED;
            locked := FOUND;
            IF NOT locked AND NOT EXISTS (SELECT FROM {{p}}outbox_aggregate k WHERE k.tenant_id = d.tenant_id AND k.aggregate_type = d.aggregate_type
                    AND k.aggregate_key = d.aggregate_key) THEN
                locked := {{p}}outbox_aggregate_try_lock(d.tenant_id, d.aggregate_type, d.aggregate_key, '5ms'); -- an insert cannot skip a locked row
                subtransactions := subtransactions + locked::integer;
            ELSIF NOT locked AND waits < 2 AND d.due_at < begun - interval '1 s' THEN
                -- A busy aggregate may never be free, so a late message queues for the lock for a moment.
                locked := {{p}}outbox_aggregate_try_lock(d.tenant_id, d.aggregate_type, d.aggregate_key, '30ms');
                waits := waits + 1;
            END IF;
        END IF;
        IF locked THEN
            PERFORM {{p}}outbox_delayed_append(d.message_id);
            handled := handled + 1;
            first_at := coalesce(first_at, clock_timestamp());
        ELSE
            passed := passed || jsonb_build_object(d.aggregate, true);
        END IF;
        EXIT WHEN handled >= p_limit OR subtransactions = 60 OR clock_timestamp() > coalesce(first_at + interval '100 ms', begun + interval '2 s');
    END LOOP;
    IF first_at IS NOT NULL THEN PERFORM {{p}}outbox_hint(); END IF;
    RETURN handled;
END
$$;
