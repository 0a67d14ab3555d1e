-- `trilha backup` ends core_restore_step of its copy with the action 'copied'. The first event that is stored in such a file makes the numbers jump to the
-- time in microseconds, whichever program stores it.
--
-- A statement reads sqlite_sequence before its triggers run and writes it back afterwards, so an UPDATE of it would be lost. A row that is ignored for its
-- missing columns raises the statement's own counter.
CREATE TRIGGER core_event_log_copy_jumps BEFORE INSERT ON core_event_log
WHEN NEW.sequence_number = -1 AND (SELECT action FROM core_restore_step WHERE instr('copied jumped started acknowledged', action) ORDER BY id DESC LIMIT 1) = 'copied'
BEGIN
    INSERT INTO core_restore_step (at_us, action, next_sequence, user_name)
    SELECT now_us, 'jumped', CASE WHEN now_us > highest AND now_us < 9000000000000000 THEN now_us ELSE highest + 1000000000 END, 'trilha'
    FROM (SELECT CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000 AS now_us,
        coalesce((SELECT seq FROM sqlite_sequence WHERE name = 'core_event_log'), 0) AS highest);
    INSERT OR IGNORE INTO core_event_log (sequence_number) VALUES ((SELECT next_sequence - 1 FROM core_restore_step ORDER BY id DESC LIMIT 1));
END;
