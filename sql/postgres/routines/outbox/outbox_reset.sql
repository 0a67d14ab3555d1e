-- Empties the outbox and the inbox, for an application's tests. Configuration, workers and the audit trail stay. Only for the outbox's owner.
-- Sequences and lease tokens are not reused, so neither a delivery in flight nor a receiver can mistake a new message for a deleted one.
-- Producers, relays and handlers lock these tables in different orders. An attempt that has to wait therefore releases its locks long before the deadlock
-- detector would fail one of them. Attempts go on for the session's lock_timeout, or else for 20 s.
CREATE OR REPLACE FUNCTION {{p}}outbox_reset(confirmation text) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    callers_timeout constant text := current_setting('lock_timeout');
    deadline constant timestamptz := clock_timestamp() + coalesce(nullif(callers_timeout, '0'), '20s')::interval;
    highest bigint;
BEGIN
    IF confirmation COLLATE "C" IS DISTINCT FROM 'delete all messages' THEN
        RAISE EXCEPTION 'a reset deletes every message of the outbox and the inbox: to confirm, pass ''delete all messages''' USING ERRCODE = 'TL080';
    END IF;
    IF current_setting('transaction_isolation') <> 'read committed' THEN
        RAISE EXCEPTION 'outbox_reset needs a READ COMMITTED transaction: a snapshot could hide a message' USING ERRCODE = 'invalid_transaction_state';
    END IF;
    PERFORM set_config('lock_timeout', '100ms', true);
    LOOP
        BEGIN
            LOCK TABLE {{p}}outbox_routing IN ACCESS EXCLUSIVE MODE; -- every enqueue reads it first
            LOCK TABLE {{p}}outbox_purged, {{p}}outbox_delayed, {{p}}outbox_lane, {{p}}outbox_aggregate, {{p}}outbox_message IN EXCLUSIVE MODE;
            -- During a restore these audit rows are refused, and with them the reset.
            INSERT INTO {{p}}outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
            SELECT t.action, t.subject, clock_timestamp(), t.row_count, 'trilha', 'outbox_reset' FROM (VALUES
                ('trilha.outbox-message.purged', 'outbox_message', (SELECT count(*) FROM {{p}}outbox_message) + (SELECT count(*) FROM {{p}}outbox_delayed)),
                ('trilha.inbox-message.purged', 'inbox_message', (SELECT count(*) FROM {{p}}inbox_message))) t (action, subject, row_count);
            -- The counter lags behind the messages if this transaction has enqueued many.
            highest := greatest((SELECT max(a.last_sequence) FROM {{p}}outbox_aggregate a), (SELECT max(m.aggregate_sequence) FROM {{p}}outbox_message m));
            UPDATE {{p}}outbox_state s SET first_sequence = highest + 1 WHERE s.first_sequence <= highest;

            DELETE FROM {{p}}outbox_delayed;
            DELETE FROM {{p}}outbox_lane;
            DELETE FROM {{p}}outbox_lane_key;
            DELETE FROM {{p}}outbox_lost;
            DELETE FROM {{p}}outbox_message; -- and by its triggers the attempts and answers
            DELETE FROM {{p}}outbox_aggregate;
            DELETE FROM {{p}}outbox_purged;
            DELETE FROM {{p}}outbox_delivery;
            DELETE FROM {{p}}outbox_renumbered;
            DELETE FROM {{p}}outbox_purge_queue;
            DELETE FROM {{p}}outbox_import_aggregate;
            DELETE FROM {{p}}outbox_import;
            UPDATE {{p}}outbox_revision r SET payload = NULL WHERE r.payload IS NOT NULL;
            PERFORM set_config('trilha.purges_receipts', 'on', true);
            DELETE FROM {{p}}outbox_receipt;
            PERFORM set_config('trilha.purges_receipts', '', true);

            UPDATE {{p}}outbox_backfill b SET state = 'ended' WHERE b.state <> 'ended';
            DELETE FROM {{p}}outbox_pause;
            DELETE FROM {{p}}outbox_tenant_pause;
            DELETE FROM {{p}}outbox_tenant_breaker;
            DELETE FROM {{p}}outbox_breaker_hold;
            -- The new version keeps a worker from writing back what it read earlier.
            UPDATE {{p}}outbox_breaker b SET version = b.version + 1, failing_since = NULL, failures = 0, lanes = 0, opened_at = NULL, probes = 0, probe_at = NULL,
                retry_at = NULL, requested = false, error_code = NULL, error_text = NULL, dispatch_held = (SELECT s.dispatch_held FROM {{p}}outbox_state s);

            DELETE FROM {{p}}inbox_message; -- first, because its trigger writes the next two
            DELETE FROM {{p}}inbox_purged;
            DELETE FROM {{p}}inbox_last_purge;
            DELETE FROM {{p}}inbox_order;
            DELETE FROM {{p}}inbox_repeat;
            EXIT;
        EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
            IF clock_timestamp() >= deadline THEN
                RAISE EXCEPTION 'another transaction is using the outbox or the inbox: end it, then reset again' USING ERRCODE = 'lock_not_available';
            END IF;
            PERFORM pg_sleep(random() * 0.02);
        END;
    END LOOP;
    PERFORM set_config('lock_timeout', callers_timeout, true);
    IF highest > coalesce(pg_sequence_last_value('{{p}}outbox_highest_purged'), 0) THEN PERFORM setval('{{p}}outbox_highest_purged', highest); END IF;
    PERFORM {{p}}outbox_hint();
END
$$;
