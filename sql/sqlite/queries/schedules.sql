-- Recurring messages. The PostgreSQL routines of the same names give the reasons.

-- name: schedule_read
-- Under the write lock. The tables have a row for each schedule and build.
INSERT INTO {{p}}outbox_schedule (name, cron, time_zone, id_seed, done_us)
VALUES (?1, ?2, ?3, ?4, ?20)
ON CONFLICT DO NOTHING;
UPDATE {{p}}outbox_schedule AS s
SET succeeded_us = n.at_us
FROM (SELECT max(o.succeeded_us) AS at_us FROM {{p}}outbox_occurrence o WHERE o.name = ?1) n
WHERE s.name = ?1 AND n.at_us > coalesce(s.succeeded_us, 0);
WITH live AS (
    SELECT d.cron, d.time_zone, min(d.since_us) AS since_us
    FROM {{p}}outbox_declared_schedule d
    JOIN {{p}}outbox_build b ON b.build = d.build
    WHERE d.name = ?1 AND (b.starts_us > ?20 OR EXISTS (SELECT 1 FROM {{p}}outbox_worker w WHERE w.build = b.build))
    GROUP BY d.cron, d.time_zone)
UPDATE {{p}}outbox_schedule AS s
SET cron = ?2, time_zone = ?3, next_us = NULL,
    done_us = max(s.done_us, min(l.since_us, coalesce(s.next_us - 1, l.since_us)))
FROM live l
WHERE s.name = ?1 AND (l.cron, l.time_zone) = (?2, ?3)
    AND (s.cron, s.time_zone) NOT IN (SELECT o.cron, o.time_zone FROM live o);
SELECT (s.cron, s.time_zone) = (?2, ?3)
        AND (?1, ?2, ?3) IN (SELECT d.name, d.cron, d.time_zone FROM {{p}}outbox_declared_schedule d),
    ?20, s.done_us, s.next_us
FROM {{p}}outbox_schedule s
WHERE s.name = ?1;

-- name: schedule_advance
-- Under the write lock. Indexes: the primary keys, and those of the message ids.
-- Freed pages must keep no copy of a payload, which a later erasure would miss.
PRAGMA secure_delete = ON;
UPDATE {{p}}outbox_schedule
SET next_us = ?4
WHERE (name, cron, time_zone) = (?1, ?2, ?3) AND ?5 IS NULL AND ?4 > done_us;
CREATE TEMP TABLE trilha_occurrence AS
SELECT s.last_message_id AS previous_id,
    printf('%08x-%04x', ?5 / 1000 >> 16, ?5 / 1000 & 65535) || substr(s.id_seed, 14) AS message_id
FROM {{p}}outbox_schedule s
WHERE (s.name, s.cron, s.time_zone) = (?1, ?2, ?3) AND ?5 > s.done_us AND ?5 <= ?20;
DELETE FROM {{p}}outbox_delayed WHERE message_id IN (SELECT o.previous_id FROM temp.trilha_occurrence o);
UPDATE {{p}}outbox_schedule AS s
SET done_us = ?5, last_us = ?5, next_us = ?4, last_message_id = o.message_id,
    awaited_message_id = coalesce(
        (SELECT m.message_id FROM {{p}}outbox_message m WHERE m.message_id = o.previous_id), s.awaited_message_id)
FROM temp.trilha_occurrence o
WHERE s.name = ?1;
INSERT INTO {{p}}outbox_enqueue_delayed (tenant_id, company_id, aggregate_type, aggregate_key, message_type, version,
    origin, payload, message_id, correlation_id, occurred_at, due_at)
SELECT ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14, o.message_id, o.message_id, ?6, ?6
FROM temp.trilha_occurrence o
WHERE ?1 IN (SELECT r.name FROM {{p}}outbox_schedule_running r);
UPDATE {{p}}outbox_delayed SET schedule = ?1 WHERE message_id IN (SELECT o.message_id FROM temp.trilha_occurrence o);
INSERT INTO {{p}}outbox_enqueue (tenant_id, company_id, aggregate_type, aggregate_key, message_type, version, origin,
    payload, message_id, correlation_id, occurred_at)
SELECT ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14, o.message_id, o.message_id, ?6
FROM temp.trilha_occurrence o
WHERE ?1 NOT IN (SELECT r.name FROM {{p}}outbox_schedule_running r);
DROP TABLE temp.trilha_occurrence;

-- name: schedule_trigger
-- Under the write lock.
INSERT INTO {{p}}outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin,
    correlation_id, message_id, company_id, occurred_at)
VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?8, ?9, ?10);

-- name: schedules
-- No locks. Index: those of the message ids, and the primary keys.
SELECT s.name, s.cron, s.time_zone, s.last_us, s.last_message_id, s.next_us,
    EXISTS (SELECT 1 FROM {{p}}outbox_delayed o WHERE o.message_id = s.last_message_id),
    coalesce(s.next_us, s.done_us) < ?20 - ?1 * 1000,
    iif(?2, nullif(s.success_us, 0), NULL),
    (
        SELECT max(o.message_id)
        FROM {{p}}outbox_occurrence o
        CROSS JOIN {{p}}outbox_destination t
        CROSS JOIN {{p}}outbox_lane l ON l.destination = t.destination AND l.aggregate_id = o.aggregate_id
        WHERE ?2 AND o.name = s.name AND l.failed_us > s.success_us),
    iif(?2, s.awaited_message_id, NULL)
FROM (
    SELECT k.*, max(coalesce(k.succeeded_us, 0),
        (SELECT coalesce(max(o.succeeded_us), 0) FROM {{p}}outbox_occurrence o WHERE o.name = k.name)) AS success_us
    FROM {{p}}outbox_schedule k) s
WHERE s.name IN (SELECT d.name FROM {{p}}outbox_declared_schedule d)
ORDER BY s.name;
