-- Takes the oldest running backfill one step on, unless another worker did a step within p_takeover_ms.
-- No row: none is running. Locks the backfill's row, and then as outbox_backfill_batch or outbox_backfill_hold does.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_step(p_worker text, p_limit bigint, p_takeover_ms bigint)
    RETURNS TABLE (target text, advanced boolean, began boolean, ended boolean, is_others boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    was {{p}}outbox_backfill;
    b {{p}}outbox_backfill;
BEGIN
    IF current_setting('transaction_isolation') <> 'read committed' THEN
        RAISE EXCEPTION 'outbox_backfill_step needs a READ COMMITTED transaction: a snapshot could hide a lane'
            USING ERRCODE = 'invalid_transaction_state';
    END IF;
    PERFORM {{p}}outbox_backfill_forget();
    SELECT r.destination_name INTO target FROM {{p}}outbox_backfill_running r ORDER BY r.requested_at, 1 LIMIT 1;
    IF NOT FOUND THEN RETURN; END IF;
    SELECT o.* INTO was
    FROM {{p}}outbox_backfill o
    WHERE o.destination_name = target AND o.state <> 'ended' AND (o.worker IS NULL OR o.worker = p_worker
        OR o.stepped_at NOT BETWEEN clock_timestamp() - p_takeover_ms * interval '1 ms' AND clock_timestamp())
    FOR UPDATE SKIP LOCKED;
    -- A request may have added a type since the first query.
    IF NOT FOUND OR NOT EXISTS (SELECT FROM {{p}}outbox_backfill_running r WHERE r.destination_name = target) THEN
        RETURN QUERY SELECT target, false, false, false, true;
        RETURN;
    END IF;
    b := was;
    IF b.state = 'reading' THEN
        b := {{p}}outbox_backfill_batch(target, p_limit);
    ELSE
        b.awaited := {{p}}outbox_backfill_await(CASE WHEN b.state = 'waiting' THEN b.awaited END);
        b.state := CASE WHEN b.awaited = '{}' THEN 'reading' ELSE 'waiting' END;
        b.last_aggregate := (SELECT coalesce(max(m.aggregate_id), 0) FROM {{p}}outbox_message m);
        b.purged_before := {{p}}outbox_story_purged_before();
    END IF;
    UPDATE {{p}}outbox_backfill o
    SET state = b.state, awaited = b.awaited, after_aggregate = b.after_aggregate, after_sequence = b.after_sequence,
        last_aggregate = b.last_aggregate, added = b.added, erased = b.erased, overtaken = b.overtaken,
        purged_before = b.purged_before, worker = p_worker, stepped_at = clock_timestamp()
    WHERE o.destination_name = target;
    IF b.state = 'ended' THEN PERFORM {{p}}outbox_backfill_hold(target); END IF;
    RETURN QUERY SELECT target,
        (b.state, b.after_aggregate, b.after_sequence) <> (was.state, was.after_aggregate, was.after_sequence),
        was.state = 'requested', b.state = 'ended', false;
END
$$;
