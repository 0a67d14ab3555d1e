-- Restores of the log and of outboxes; {{p}} is the prefix of an outbox's tables. The two `apply` sections are scripts
-- that run in one write transaction. Their parameters are the members of trilha_restore_step, :now_us, :now (as the
-- audit trail spells it) and :boot_id.

-- name: parts
-- Reads the schema. One row for the log and one for each outbox.
SELECT name = 'core_trilha_migration',
    CASE WHEN name GLOB '*_outbox_migration' THEN substr(name, 1, length(name) - 17) END
FROM sqlite_schema
WHERE type = 'table' AND (name IN ('core_trilha_migration', 'outbox_migration') OR name GLOB '*_outbox_migration')
ORDER BY 1 DESC, 2;

-- name: markable
-- Reads the schema. The prefix of each table of steps, and whether it is the log's. Files of release 0.1.0 have none.
SELECT name = 'core_restore_step', substr(name, 1, length(name) - 19)
FROM sqlite_schema
WHERE type = 'table' AND (name IN ('core_restore_step', 'outbox_restore_step') OR name GLOB '*_outbox_restore_step');

-- name: log_state
-- Reads core_restore_step, which is small. The last two columns: when the backup was taken that this file is, until
-- somebody answers that; and whether it has been used since.
SELECT o.at_us, o.user_name, coalesce(o.newest_us, c.newest_us), (SELECT max(next_sequence) FROM core_restore_step), 0,
    NULL, c.at_us, EXISTS (SELECT 1 FROM core_restore_step WHERE id > c.id AND action <> 'copied')
FROM (SELECT 1)
LEFT JOIN core_restore_step o
    ON o.action = 'started' AND o.id = (SELECT max(id) FROM core_restore_step WHERE action IN ('started', 'finished'))
LEFT JOIN core_restore_step c ON c.id = (
    SELECT min(id)
    FROM core_restore_step
    WHERE action = 'copied'
        AND id > (SELECT coalesce(max(id), 0) FROM core_restore_step WHERE action IN ('finished', 'acknowledged')));

-- name: log_copied
-- Marks a backup, in the copy. ?1 the time of its snapshot.
INSERT INTO core_restore_step (at_us, action, newest_us, user_name)
VALUES (?1, 'copied',
    coalesce((
        SELECT CAST(round((julianday(criado_em) - 2440587.5) * 86400000) AS INTEGER) * 1000
        FROM core_event_log
        ORDER BY sequence_number DESC
        LIMIT 1),
        ?1),
    'trilha backup');

-- name: log_arm
-- In the copy: its first event makes the numbers jump to the time in microseconds, whichever program stores it. A
-- trigger costs each publish 7 %, so only a backup has it, until a restore begins or the change is acknowledged.
-- A statement reads sqlite_sequence before its triggers run and writes it back afterwards, so an UPDATE of it would be
-- lost. A row that is ignored for its missing columns raises the statement's own counter.
CREATE TRIGGER IF NOT EXISTS core_event_log_copy_jumps BEFORE INSERT ON core_event_log
WHEN NEW.sequence_number = -1
    AND (
        SELECT action
        FROM core_restore_step
        WHERE instr('copied jumped started acknowledged', action)
        ORDER BY id DESC
        LIMIT 1) = 'copied' BEGIN
    INSERT INTO core_restore_step (at_us, action, next_sequence, user_name)
    SELECT now_us, 'jumped',
        CASE WHEN now_us > highest AND now_us < 9000000000000000 THEN now_us ELSE highest + 1000000000 END, 'trilha'
    FROM (
        SELECT CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000 AS now_us,
            coalesce((SELECT seq FROM sqlite_sequence WHERE name = 'core_event_log'), 0) AS highest);
    INSERT OR IGNORE INTO core_event_log (sequence_number)
    VALUES ((SELECT next_sequence - 1 FROM core_restore_step ORDER BY id DESC LIMIT 1));
END;

-- name: log_disarm
-- In the write transaction of that step.
DROP TRIGGER IF EXISTS core_event_log_copy_jumps;

-- name: log_clock
-- The latest time that the file has recorded.
SELECT max(coalesce((SELECT max(at_us) FROM core_restore_step), 0),
    coalesce((
        SELECT CAST(round((julianday(criado_em) - 2440587.5) * 86400000) AS INTEGER) * 1000
        FROM core_event_log
        ORDER BY sequence_number DESC
        LIMIT 1),
        0));

-- name: log_apply
-- Consumers are held by taking their leases; they wait for them as for another process. Reads the lease tables whole.
UPDATE core_fencing SET token = max(token + 1, :now_us) WHERE :action = 'started';
UPDATE core_consumer_lease
SET holder = 'trilha restore', token = (SELECT token FROM core_fencing), boot_id = :boot_id, working_token = NULL,
    running_sequence = NULL, running_since_us = NULL, boot_us = CASE WHEN grupo LIKE 'live %' THEN 0 ELSE 1 << 62 END
WHERE :action = 'started';
UPDATE core_dead_letter_lease
SET token = (SELECT token FROM core_fencing), boot_us = 0, last_attempt = 0
WHERE :action = 'started';
UPDATE core_consumer_lease
SET boot_us = 0
WHERE holder = 'trilha restore' AND :action = 'finished';
INSERT INTO sqlite_sequence (name, seq)
SELECT 'core_event_log', 0
WHERE NOT EXISTS (SELECT 1 FROM sqlite_sequence WHERE name = 'core_event_log');
UPDATE sqlite_sequence
SET seq = max(seq, :next_sequence - 1, (SELECT coalesce(max(sequence_number), 0) FROM core_event_log))
WHERE name = 'core_event_log';
INSERT INTO core_restore_step (at_us, action, next_sequence, newest_us, user_name)
VALUES (:now_us, :action,
    (SELECT seq + 1 FROM sqlite_sequence WHERE name = 'core_event_log' AND :action IN ('started', 'finished')),
    CASE
        WHEN :action = 'started'
            THEN coalesce((
                SELECT newest_us
                FROM core_restore_step
                WHERE newest_us IS NOT NULL
                    AND id > (
                        SELECT coalesce(max(id), 0)
                        FROM core_restore_step
                        WHERE action IN ('finished', 'acknowledged'))
                ORDER BY id
                LIMIT 1),
                (
                    SELECT CAST(round((julianday(criado_em) - 2440587.5) * 86400000) AS INTEGER) * 1000
                    FROM core_event_log
                    ORDER BY sequence_number DESC
                    LIMIT 1))
    END,
    :user);
INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata, created_at)
SELECT 'restore', 'event-log', 'Updated', 'trilha.restore.' || action, user_name,
    json_patch('{}', json_object('reason', :reason, 'next_sequence', CAST(next_sequence AS TEXT))), :now
FROM core_restore_step
ORDER BY id DESC
LIMIT 1;

-- name: outbox_state
-- Reads outbox_restore_step, which is small, and during a restore the grants. In a backup, one entry of
-- inbox_message_accepted_idx. A backup's time is read just before its snapshot, so a message that was accepted in the
-- next minute may be the original's.
SELECT o.at_us, o.user_name, coalesce(o.newest_us, c.newest_us),
    (SELECT max(next_sequence) FROM {{p}}outbox_restore_step), (SELECT count(*) FROM {{p}}outbox_restore_grant),
    (SELECT max(highest_sequence) FROM {{p}}outbox_restore_step WHERE id > o.id), c.at_us,
    CASE
        WHEN c.id IS NOT NULL
            THEN EXISTS (SELECT 1 FROM {{p}}outbox_restore_step WHERE id > c.id AND action <> 'copied')
                OR EXISTS (SELECT 1 FROM {{p}}inbox_message WHERE accepted_us > c.at_us + 60000000)
    END
FROM (SELECT 1)
LEFT JOIN {{p}}outbox_restore_open o ON 1
LEFT JOIN {{p}}outbox_restore_step c ON c.id = (
    SELECT min(id)
    FROM {{p}}outbox_restore_step
    WHERE action = 'copied'
        AND id > (
            SELECT coalesce(max(id), 0)
            FROM {{p}}outbox_restore_step
            WHERE action IN ('finished', 'acknowledged')));

-- name: outbox_copied
-- As log_copied. Reads outbox_aggregate whole.
INSERT INTO {{p}}outbox_restore_step (at_us, action, newest_us, user_name, reason)
VALUES (?1, 'copied', coalesce((SELECT max(last_created_us) FROM {{p}}outbox_aggregate), ?1), 'trilha backup',
    'this file is a backup');

-- name: outbox_clock
-- As log_clock. Reads outbox_aggregate whole.
SELECT max(coalesce((SELECT max(at_us) FROM {{p}}outbox_restore_step), 0),
    coalesce((SELECT max(last_created_us) FROM {{p}}outbox_aggregate), 0));

-- name: outbox_apply
-- 'started' reads outbox_aggregate whole. Keep the order: ending the hold renumbers refused lanes for the step that
-- follows (outbox_restore_finished).
UPDATE {{p}}outbox_state
SET dispatch_held = :action = 'started',
    minimum_sequence = max(minimum_sequence, :next_sequence,
        CASE
            WHEN :action = 'started' THEN (SELECT coalesce(max(last_sequence), 0) + 1 FROM {{p}}outbox_aggregate)
            ELSE 0
        END)
WHERE id = 1 AND :action IN ('started', 'finished');
UPDATE {{p}}outbox_lane
SET state = 'R', lease_owner = NULL, due_us = :now_us
WHERE state = 'L' AND :action = 'started';
INSERT INTO {{p}}outbox_service_change
    (at_us, action, credential, destination, tenant_id, company_id, operation, user_name, reason)
SELECT :now_us, 'trilha.service-grant.revoked', credential, destination, tenant_id, company_id, operation, :user,
    :reason
FROM {{p}}outbox_restore_grant
WHERE :grants = 'revoke';
INSERT INTO {{p}}outbox_restore_step (at_us, action, next_sequence, newest_us, last_grant, destination, unsettled,
    missing, highest_sequence, grants, user_name, reason)
VALUES (:now_us, :action, (SELECT minimum_sequence FROM {{p}}outbox_state WHERE :action IN ('started', 'finished')),
    CASE
        WHEN :action = 'started'
            THEN coalesce((
                SELECT newest_us
                FROM {{p}}outbox_restore_step
                WHERE newest_us IS NOT NULL
                    AND id > (
                        SELECT coalesce(max(id), 0)
                        FROM {{p}}outbox_restore_step
                        WHERE action IN ('finished', 'acknowledged'))
                ORDER BY id
                LIMIT 1),
                (SELECT max(last_created_us) FROM {{p}}outbox_aggregate))
    END,
    CASE WHEN :action = 'started' THEN (SELECT max(id) FROM {{p}}outbox_service_change) END, :destination, :unsettled,
    :missing, :highest_sequence, :grants, :user, :reason);

-- name: destinations
-- Counts every unsettled message. Indexes: outbox_lane_pkey, outbox_message_pkey.
SELECT d.name, (
    SELECT count(*)
    FROM {{p}}outbox_lane l
    CROSS JOIN {{p}}outbox_message m ON m.aggregate_id = l.aggregate_id
        AND m.aggregate_sequence >= l.head_sequence
        AND (m.destinations >> l.destination) & 1 = 1
    WHERE l.destination = d.destination),
    r.at_us, r.missing
FROM {{p}}outbox_destination d
LEFT JOIN {{p}}outbox_restore_step r ON r.id = (
    SELECT max(s.id)
    FROM {{p}}outbox_restore_step s, {{p}}outbox_restore_open o
    WHERE s.id > o.id AND s.destination = d.name)
ORDER BY d.name;

-- name: unsettled
-- ?1 destination; after ?2 aggregate and ?3 sequence; ?4 limit. Indexes: outbox_lane_pkey, outbox_message_pkey.
SELECT l.aggregate_id, m.aggregate_sequence, m.message_id
FROM {{p}}outbox_lane l
CROSS JOIN {{p}}outbox_message m ON m.aggregate_id = l.aggregate_id
    AND m.aggregate_sequence >= max(l.head_sequence, CASE WHEN l.aggregate_id = ?2 THEN ?3 + 1 ELSE 0 END)
    AND (m.destinations >> ?1) & 1 = 1
WHERE l.destination = ?1 AND l.aggregate_id >= ?2
ORDER BY l.aggregate_id, m.aggregate_sequence
LIMIT ?4;
