-- What a restore or a copy means for an outbox's delivery. ?20 is the wall clock. PostgreSQL's functions explain the
-- columns.

-- name: history
-- No locks. Reads the schema, small tables, and one row each of the messages, the delayed messages and the erasures.
WITH last (epoch, action) AS (
    SELECT (SELECT 'step ' || coalesce(max(id), 0) FROM {{p}}outbox_restore_step WHERE action IN ('copied', 'started')),
        (
            SELECT action
            FROM {{p}}outbox_restore_step
            WHERE action IN ('copied', 'started', 'finished', 'acknowledged')
            ORDER BY id DESC
            LIMIT 1)
)
SELECT l.epoch, EXISTS (SELECT 1 FROM {{p}}outbox_restore_open),
    l.action IN ('copied', 'started') AND c.epoch IS NOT l.epoch,
    EXISTS (SELECT 1 FROM {{p}}outbox_message) OR EXISTS (SELECT 1 FROM {{p}}outbox_delayed),
    c.erases OR EXISTS (SELECT 1 FROM {{p}}outbox_subject_erasure),
    EXISTS (SELECT 1 FROM sqlite_schema WHERE name = 'core_subject_key'),
    CASE
        WHEN l.action = 'copied'
            THEN (
                SELECT max(s.at_us, s.newest_us, coalesce(t.copied_delayed_us, 0))
                FROM {{p}}outbox_restore_step s, {{p}}outbox_state t
                WHERE s.action = 'copied'
                ORDER BY s.id DESC
                LIMIT 1)
    END,
    0, 0, (SELECT count(*) FROM {{p}}outbox_worker WHERE expected_us >= ?20 AND has_ledger IS NOT 1)
FROM last l
LEFT JOIN {{p}}outbox_ledger_check c ON 1;

-- name: history_log_erases
-- No locks. Reads the newest ?1 type versions, and two keys: the first row of core_subject_key is the key of subject
-- ids.
SELECT (SELECT count(*) FROM (SELECT 1 FROM core_subject_key LIMIT 2)) = 2
    OR EXISTS (
        SELECT 1
        FROM (SELECT schema FROM core_event_type_version ORDER BY id DESC LIMIT ?1)
        WHERE instr(schema, '"selar"'));

-- name: history_ledger_checked
-- Needs the write transaction. One row.
INSERT INTO {{p}}outbox_ledger_check (id, erases, epoch, at_us, loss_accepted_by, reason)
VALUES (1, ?2, ?1, ?20, ?3, ?4)
ON CONFLICT (id) DO UPDATE
SET erases = erases OR ?2, epoch = coalesce(?1, epoch), at_us = ?20,
    loss_accepted_by = iif(?1 IS NULL, loss_accepted_by, ?3), reason = iif(?1 IS NULL, reason, ?4);

-- name: history_ledger_compare
-- No locks. Reads outbox_subject_erasure, and all messages if an erasure is not applied.
WITH line AS MATERIALIZED (
    SELECT json_extract(value, '$[0]') AS id, json_extract(value, '$[1]') AS us, json_extract(value, '$[2]') AS store
    FROM json_each(?1)
), own AS MATERIALIZED (
    SELECT DISTINCT l.store
    FROM line l
    CROSS JOIN {{p}}outbox_subject_erasure x ON x.subject_id = l.id
)
SELECT EXISTS (SELECT 1 FROM own), (
    SELECT count(*)
    FROM line l
    WHERE (l.store IN own OR NOT EXISTS (SELECT 1 FROM own))
        AND CASE
            WHEN NOT EXISTS (
                SELECT 1
                FROM {{p}}outbox_subject_erasure x
                WHERE x.subject_id = l.id AND x.erased_us >= l.us)
                THEN l.us >= (
                    SELECT min(x.us)
                    FROM (
                        SELECT min(coalesce(m.written_us, m.created_us)) AS us
                        FROM {{p}}outbox_message m
                        UNION ALL
                        SELECT min(d.written_us)
                        FROM {{p}}outbox_delayed d) x)
        END),
    (SELECT count(*) FROM {{p}}outbox_subject_erasure x WHERE x.subject_id NOT IN (SELECT id FROM line));

-- name: history_worker_ledger
-- Needs the write transaction. Index: the primary key.
UPDATE {{p}}outbox_worker SET has_ledger = ?2 WHERE worker = ?1;
