-- The statements about delayed messages. ?20 is the wall clock. With one writer at a time, no delayed message loses its
-- id to another.

-- name: delayed_next
-- No locks. Index: outbox_delayed_due.
SELECT min(due_us) - ?20
FROM {{p}}outbox_delayed
WHERE NOT (SELECT s.dispatch_held FROM {{p}}outbox_state s)
    AND (schedule IS NULL OR schedule NOT IN {{p}}outbox_schedule_holding);

-- name: delayed_promote
-- Needs the write transaction.
-- Index: outbox_delayed_due. Freed pages must keep no copy of a payload, which a later erasure would miss.
PRAGMA secure_delete = ON;
CREATE TEMP TABLE trilha_promoted AS SELECT id, message_id, tenant_id, aggregate_type, aggregate_key,
    message_type FROM {{p}}outbox_delayed WHERE due_us <= ?20 AND NOT (SELECT s.dispatch_held FROM {{p}}outbox_state s)
    AND (schedule IS NULL OR schedule NOT IN {{p}}outbox_schedule_holding)
    ORDER BY due_us, id LIMIT ?1;
INSERT INTO {{p}}outbox_delayed_promote (id, message_id, tenant_id, aggregate_type, aggregate_key, message_type)
SELECT *
FROM temp.trilha_promoted
ORDER BY rowid;
SELECT count(*) FROM temp.trilha_promoted;
DROP TABLE temp.trilha_promoted;

-- name: delayed_count
-- No locks. Index: outbox_delayed_due.
SELECT (SELECT count(*) FROM {{p}}outbox_delayed), (
    SELECT count(*)
    FROM (
        SELECT 1
        FROM {{p}}outbox_delayed
        WHERE due_us < ?20 - ?1 * 1000 AND written_us < ?20 - ?1 * 1000
            AND (schedule IS NULL OR schedule NOT IN {{p}}outbox_schedule_holding)
        LIMIT 100000)) + (
    SELECT count(*)
    FROM {{p}}outbox_schedule s
    WHERE coalesce(s.next_us, s.done_us) < ?20 - ?1 * 1000
        AND s.name IN (SELECT d.name FROM {{p}}outbox_declared_schedule d)),
    0, min(f.due_us), coalesce(max(?20 - max(f.due_us, f.written_us), 0), 0)
FROM (
    SELECT due_us, written_us
    FROM {{p}}outbox_delayed
    WHERE schedule IS NULL OR schedule NOT IN {{p}}outbox_schedule_holding
    ORDER BY due_us, id
    LIMIT 1) f;

-- name: delayed_list
-- No locks. Index: outbox_delayed_due, or the one that a filter names. The position is the due time and the row's id.
SELECT d.message_id, d.tenant_id, d.delay_key, d.aggregate_type, d.aggregate_key, d.message_type, d.version,
    d.correlation_id, d.due_us, d.written_us,
    max(d.due_us, d.written_us) < ?20 - ?6 * 1000
        AND (d.schedule IS NULL OR d.schedule NOT IN {{p}}outbox_schedule_holding),
    d.due_us, d.id
FROM (
    SELECT *
    FROM {{p}}outbox_delayed
    WHERE message_id = ?12
    UNION ALL
    SELECT *
    FROM {{p}}outbox_delayed
    WHERE ?12 IS NULL AND tenant_id = ?8 AND delay_key = ?9
    UNION ALL
    SELECT *
    FROM {{p}}outbox_delayed INDEXED BY {{p}}outbox_delayed_due
    WHERE ?12 IS NULL
        AND (?8 IS NULL OR ?9 IS NULL)
        AND NOT ?1
        AND due_us >= ?2
        AND due_us < iif(?7, ?20 - ?6 * 1000, 9223372036854775807)) d
WHERE NOT ?1
    AND (d.due_us, d.id) > (?2, ?3)
    AND (NOT ?7 OR (max(d.due_us, d.written_us) < ?20 - ?6 * 1000
        AND (d.schedule IS NULL OR d.schedule NOT IN {{p}}outbox_schedule_holding)))
    AND (?8 IS NULL OR d.tenant_id = ?8)
    AND (?9 IS NULL OR d.delay_key = ?9)
    AND (?10 IS NULL OR d.message_type = ?10)
    AND (?11 IS NULL OR d.aggregate_key = ?11)
ORDER BY d.due_us, d.id
LIMIT ?5;

-- name: delayed_cancel
-- Needs the write transaction. Index: outbox_delayed_message.
PRAGMA secure_delete = ON;
INSERT INTO {{p}}outbox_upkeep (at_us, action, subject, user_name, reason)
SELECT ?20, 'trilha.outbox-delayed.cancelled', message_id, ?2, ?3
FROM {{p}}outbox_delayed
WHERE message_id = ?1;
DELETE FROM {{p}}outbox_delayed WHERE message_id = ?1;
SELECT changes();

-- name: delayed_reveal
-- Needs the write transaction. Index: outbox_delayed_message.
INSERT INTO {{p}}outbox_operation (at_us, action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
SELECT ?20, 'trilha.outbox-message.revealed', 0, 0, message_id, ?2, ?3
FROM {{p}}outbox_delayed
WHERE message_id = ?1;
SELECT payload FROM {{p}}outbox_delayed WHERE message_id = ?1;

-- name: delayed_advance
-- Needs the write transaction. Reads every row.
UPDATE {{p}}outbox_delayed SET due_us = max(due_us - ?1 * 1000, 0);

-- name: person_delayed_page
-- No locks. Index: outbox_delayed_message.
SELECT 0, 0, message_id, tenant_id, message_type, version, origin, aggregate_key, written_us, revision, payload, NULL
FROM {{p}}outbox_delayed
WHERE message_id > coalesce(?3, '') AND (?2 IS NULL OR tenant_id = ?2)
ORDER BY message_id
LIMIT ?4;

-- name: person_delayed_erase
-- Needs the write transaction. Index: outbox_delayed_message. Freed pages must keep no copy of the payload.
PRAGMA secure_delete = ON;
UPDATE {{p}}outbox_delayed
SET payload = ?3, revision = revision + 1
WHERE message_id = ?1 AND revision = ?2 AND written_us = ?4;
INSERT INTO {{p}}outbox_operation (at_us, action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
SELECT ?7, 'trilha.outbox-message.corrected', 0, 0, ?1, ?5, ?6
WHERE changes() > 0;
SELECT CASE
    WHEN changes() > 0 THEN 'erased'
    WHEN EXISTS (SELECT 1 FROM {{p}}outbox_delayed WHERE message_id = ?1 AND written_us = ?4) THEN 'changed'
    ELSE 'gone'
END;
