-- `trilha backup` ends outbox_restore_step of its copy with the action 'copied'. The first enqueue in such a file makes the aggregate sequences jump to the
-- time in microseconds, whichever program enqueues. An enqueue updates the aggregate's row before it reads the message's number from it.
CREATE TRIGGER {{p}}outbox_copy_jumps AFTER UPDATE OF last_created_us ON {{p}}outbox_aggregate
WHEN (SELECT action FROM {{p}}outbox_restore_step WHERE instr('copied jumped started acknowledged', action) ORDER BY id DESC LIMIT 1) = 'copied' BEGIN
    UPDATE {{p}}outbox_state SET minimum_sequence = (
        SELECT CASE WHEN now_us > minimum_sequence AND now_us < 9000000000000000 THEN now_us ELSE minimum_sequence + 1000000000 END
        FROM (SELECT CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000 AS now_us));
    UPDATE {{p}}outbox_aggregate SET last_sequence = max(last_sequence, (SELECT minimum_sequence FROM {{p}}outbox_state)) WHERE aggregate_id = NEW.aggregate_id;
    INSERT INTO {{p}}outbox_restore_step (at_us, action, next_sequence, user_name, reason)
    SELECT NEW.last_created_us, 'jumped', minimum_sequence, 'trilha', 'first enqueue in a backup' FROM {{p}}outbox_state;
END;
