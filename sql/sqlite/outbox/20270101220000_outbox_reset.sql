-- Empties the outbox and the inbox, for an application's tests. Configuration, workers and the audit trail stay.
-- Sequences and fencing tokens are not reused, so neither a delivery in flight nor a receiver can mistake a new message for a deleted one.
CREATE VIEW {{p}}outbox_reset (confirmation) AS SELECT NULL WHERE 0;

CREATE TRIGGER {{p}}outbox_reset_insert INSTEAD OF INSERT ON {{p}}outbox_reset BEGIN
    SELECT RAISE(ABORT, 'RESET_NOT_CONFIRMED: a reset deletes every message of the outbox and the inbox: to confirm, pass ''delete all messages''')
    WHERE NEW.confirmation IS NOT 'delete all messages';
    -- During a restore these audit rows are refused, and with them the reset.
    INSERT INTO {{p}}outbox_upkeep (at_us, action, subject, older_than_us, row_count, user_name, reason)
    SELECT c.now_us, t.action, t.subject, c.now_us, t.row_count, 'trilha', 'outbox_reset'
    FROM (SELECT CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000 AS now_us) c,
        (SELECT 'trilha.outbox-message.purged' AS action, 'outbox_message' AS subject, count(*) + (SELECT count(*) FROM {{p}}outbox_delayed) AS row_count
            FROM {{p}}outbox_message
        UNION ALL SELECT 'trilha.inbox-message.purged', 'inbox_message', count(*) FROM {{p}}inbox_message) t;
    UPDATE {{p}}outbox_state SET first_sequence = max(first_sequence, (SELECT coalesce(max(last_sequence), 0) + 1 FROM {{p}}outbox_aggregate));

    DELETE FROM {{p}}outbox_delayed;
    DELETE FROM {{p}}outbox_lane;
    DELETE FROM {{p}}outbox_lost;
    DELETE FROM {{p}}outbox_message; -- and by its triggers the attempts and answers
    DELETE FROM {{p}}outbox_aggregate;
    DELETE FROM {{p}}outbox_purged;
    DELETE FROM {{p}}outbox_delivery;
    DELETE FROM {{p}}outbox_renumbered;
    DELETE FROM {{p}}outbox_purge_queue;
    DELETE FROM {{p}}outbox_import_aggregate;
    DELETE FROM {{p}}outbox_import;
    UPDATE {{p}}outbox_revision SET payload = NULL WHERE payload IS NOT NULL;
    -- A receipt can be deleted only while a purge lists it.
    INSERT INTO {{p}}outbox_purge_page (kind, aggregate_id, number, at_us) SELECT 'receipt', aggregate_id, id, recorded_us FROM {{p}}outbox_receipt;
    DELETE FROM {{p}}outbox_receipt;
    DELETE FROM {{p}}outbox_purge_page;

    DELETE FROM {{p}}outbox_pause;
    DELETE FROM {{p}}outbox_tenant_pause;
    DELETE FROM {{p}}outbox_tenant_breaker;
    DELETE FROM {{p}}outbox_breaker_hold;
    -- The new version keeps a worker from writing back what it read earlier.
    UPDATE {{p}}outbox_breaker SET version = version + 1, failing_since_us = NULL, failures = 0, lanes = 0, opened_us = NULL, probes = 0, probe_us = NULL,
        retry_us = NULL, requested = 0, error_code = NULL, error_text = NULL;

    DELETE FROM {{p}}inbox_message; -- first, because its trigger writes the next two
    DELETE FROM {{p}}inbox_purged;
    DELETE FROM {{p}}inbox_last_purge;
    DELETE FROM {{p}}inbox_order;
    DELETE FROM {{p}}inbox_repeat;
    DELETE FROM {{p}}inbox_answer;
END;
