-- Moving rows must have no effect on the application's objects. The view lists what is attached to the log, and the triggers ask it inside each
-- transaction that moves events, so they also hold for a running older program.

-- `operation` is the one that the object prevents: remove or restore. The view splits the schema's text into tokens, because
-- no pragma tells a trigger's event, and a connection with trusted_schema = OFF cannot use a pragma in a view. A migration that adds a trigger to
-- core_event_log must add its name here.
CREATE VIEW core_log_attachment AS
WITH RECURSIVE token (type, name, tbl_name, depth, previous, word, condition, rest, size) AS (
    SELECT type, name, lower(tbl_name), 0, '', '', NULL, lower(sql) || char(10), NULL FROM sqlite_master
    WHERE CASE type
        WHEN 'table' THEN sql LIKE '%references%core_event_log%' OR sql LIKE '%references%core_archived_event%'
        ELSE lower(tbl_name) IN ('core_event_log', 'core_archived_event') AND (type = 'trigger' OR sql LIKE 'create unique%')
            AND name NOT IN ('core_event_log_event_id_key', 'core_archived_event_event_id_key', 'core_event_log_refuse_delete', 'core_event_log_refuse_disorder',
                'core_event_log_refuse_replace', 'core_event_log_refuse_update', 'core_event_log_refuse_archived_id', 'core_archived_event_guard_remove',
                'core_archived_event_guard_restore', 'core_event_log_copy_jumps') END
    -- Measures the next token: a comment, a quoted name or string, a word, or one character. `condition` collects the words after a trigger's WHEN.
    UNION ALL SELECT type, name, tbl_name, depth, iif(word = '', previous, word), '',
        coalesce(condition || iif(word = '', '', ' ' || trim(word, '"`[]')), iif((type, word) = ('trigger', 'when'), '', NULL)), rest, CASE
        WHEN rest GLOB '--*' THEN instr(rest, char(10))
        WHEN rest GLOB '/[*]*' THEN instr(substr(rest, 3) || '*/', '*/') + 3
        WHEN rest GLOB '[[]*' THEN max(1, instr(rest, ']'))
        WHEN rest GLOB '["''`]*' THEN instr(substr(rest, 2), substr(rest, 1, 1)) + 1
        ELSE max(1, length(rest) - length(ltrim(rest, 'abcdefghijklmnopqrstuvwxyz0123456789_$'))) END
    FROM token WHERE size IS NULL AND rest <> '' AND (type, word) <> ('trigger', 'begin') AND (type, word) <> ('index', 'where')
    -- Takes it. A comment is no word.
    UNION ALL SELECT type, name, tbl_name, depth + (rest GLOB '(*') - (rest GLOB ')*'), previous,
        iif(rest GLOB '--*' OR rest GLOB '/[*]*', '', substr(rest, 1, size)), condition, ltrim(substr(rest, size + 1), char(32, 9, 10, 12, 13)), NULL
    FROM token WHERE size IS NOT NULL),
word AS (SELECT type, name, tbl_name, depth, previous, word, condition, trim(word, '"''`[]') AS bare FROM token WHERE word <> '')
SELECT DISTINCT iif(bare = 'core_event_log', 'remove', 'restore') AS operation,
    printf('a foreign key of the table %s refers to %s, whose rows move: create the table again without that foreign key', name, bare) AS finding
FROM word w WHERE type = 'table' AND previous = 'references' AND bare IN ('core_event_log', 'core_archived_event')
    -- The first archiving replaces the foreign key of the dead letters.
    AND NOT EXISTS (SELECT 1 FROM sqlite_master m WHERE m.name = w.name AND m.name = 'core_dead_letter_queue'
        AND instr(m.sql, 'CONSTRAINT core_dead_letter_queue_event_id_fkey REFERENCES core_event_log (event_id)'))
UNION ALL
SELECT iif(max(word = 'delete') = (tbl_name = 'core_event_log'), 'remove', 'restore'),
    printf('trigger %s on %s would fire for events that are only moved: drop it%s', name, tbl_name, iif(tbl_name = 'core_archived_event', '',
        printf(', or create it with WHEN NOT EXISTS (SELECT 1 FROM core_archived_event WHERE sequence_number = %s.sequence_number)',
            iif(max(word = 'delete'), 'OLD', 'NEW'))))
FROM word WHERE type = 'trigger' GROUP BY name
-- The opt-out counts as the whole condition, or as an operand of its outermost AND.
HAVING max(word IN ('delete', 'insert')) AND NOT (tbl_name = 'core_event_log' AND NOT max(depth = 0 AND word IN ('or', 'case', 'between'))
    AND max(depth = 0 AND word IN ('and', 'begin') AND ' and' || replace(coalesce(condition, ''), ' old . ', ' new . ')
        GLOB '* and not exists ( select ? from core_archived_event where sequence_number = new . sequence_number )'))
UNION ALL
-- Uniqueness that includes a key of the log holds by itself.
SELECT 'remove', printf('unique index %s would accept a repetition of an archived event: drop it, and keep that key in a table of your own', name)
FROM word WHERE type = 'index' AND tbl_name = 'core_event_log' GROUP BY name
HAVING NOT max(depth = 1 AND previous IN ('(', ',') AND bare IN ('event_id', 'sequence_number'));

-- Reserving a range, and moving the boundary: readers use a file from the moment it is verified.
CREATE TRIGGER core_archive_part_guard_plan BEFORE INSERT ON core_archive_part WHEN NEW.state = 'planned'
BEGIN
    SELECT RAISE(ABORT, 'an object that is attached to the log prevents archiving; see the view core_log_attachment')
    FROM core_log_attachment WHERE operation = 'remove';
END;
CREATE TRIGGER core_archive_part_guard_boundary BEFORE UPDATE OF sha256 ON core_archive_part WHEN OLD.state = 'planned'
BEGIN
    SELECT RAISE(ABORT, 'an object that is attached to the log prevents archiving; see the view core_log_attachment')
    FROM core_log_attachment WHERE operation = 'remove';
END;

-- Each asks once for a batch: at its first removed row, and at its last restored one. The error ends the whole transaction.
CREATE TRIGGER core_archived_event_guard_remove BEFORE INSERT ON core_archived_event
WHEN NEW.sequence_number = (SELECT min(sequence_number) FROM core_event_log
    WHERE sequence_number >= (SELECT first_sequence FROM core_archive_part WHERE last_sequence >= NEW.sequence_number ORDER BY last_sequence LIMIT 1))
BEGIN
    SELECT RAISE(ABORT, 'an object that is attached to the log prevents archiving; see the view core_log_attachment')
    FROM core_log_attachment WHERE operation = 'remove';
END;
CREATE TRIGGER core_archived_event_guard_restore BEFORE DELETE ON core_archived_event
WHEN OLD.sequence_number = (SELECT max(sequence_number) FROM core_archived_event)
BEGIN
    SELECT RAISE(ABORT, 'an object that is attached to the log prevents restoring; see the view core_log_attachment')
    FROM core_log_attachment WHERE operation = 'restore';
END;
