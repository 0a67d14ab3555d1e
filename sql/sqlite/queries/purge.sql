-- The statements that purge an outbox. ?8 - ?1 * 1000 is the cutoff, and ?20 the wall clock.
-- A `purge` needs the write transaction, and lists its batch in outbox_purge_page. A `plan` takes no locks.

-- name: purge_claim
-- An interval of 0 renews the claim, and a negative one gives it up.
DELETE FROM {{p}}outbox_purge_schedule WHERE ?1 < 0;
INSERT INTO {{p}}outbox_purge_schedule (id, at_us, settings)
SELECT 1, ?20, ?2
WHERE ?1 >= 0
ON CONFLICT (id) DO UPDATE
SET at_us = ?20, settings = ?2
WHERE ?1 = 0 OR settings <> ?2 OR at_us NOT BETWEEN ?20 - ?1 * 1000 AND ?20;
SELECT changes();

-- name: purge_periods
-- Reads one row by its key.
SELECT settings FROM {{p}}outbox_purge_schedule WHERE id = 1 AND at_us > ?20 - ?1 * 1000;

-- name: retry_window
-- Reads the row of outbox_retention, and one entry of outbox_upkeep_purges.
SELECT (SELECT r.retry_ms FROM {{p}}outbox_retention r WHERE r.id = 1),
    (SELECT max(u.older_than_us) FROM {{p}}outbox_upkeep u WHERE u.action = 'trilha.inbox-message.purged');

-- name: retry_window_store
-- Writes one row, if it differs.
INSERT INTO {{p}}outbox_retention (id, retry_ms)
VALUES (1, ?1)
ON CONFLICT (id) DO UPDATE SET retry_ms = ?1
WHERE retry_ms <> ?1;

-- name: purge_is_due
-- Reads the first entry of four indexes.
SELECT EXISTS (SELECT 1 FROM {{p}}outbox_delivery WHERE delivered_us < ?20 - ?1 * 1000)
    OR EXISTS (SELECT 1 FROM {{p}}outbox_purge_queue WHERE stage = 'message' AND at_us < ?20 - ?1 * 1000)
    OR (?2
        AND (EXISTS (SELECT 1 FROM {{p}}outbox_purged WHERE delivered_us < ?20 - ?1 * 1000)
            OR EXISTS (SELECT 1 FROM {{p}}outbox_purged WHERE delivered_us IS NULL)
            OR EXISTS (SELECT 1 FROM {{p}}outbox_purge_queue WHERE stage = 'aggregate' AND at_us < ?20 - ?1 * 1000)));

-- name: never_purged
-- Reads the first entry of outbox_upkeep_purges, outbox_delivery_due and inbox_message_accepted_idx.
SELECT NOT EXISTS (SELECT 1 FROM {{p}}outbox_purge_schedule WHERE id = 1)
    AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_upkeep
        WHERE action IN ('trilha.outbox-message.purged', 'trilha.inbox-message.purged'))
    AND (EXISTS (SELECT 1 FROM {{p}}outbox_delivery WHERE delivered_us < ?20 - ?1 * 1000)
        OR EXISTS (SELECT 1 FROM {{p}}inbox_message WHERE accepted_us < ?20 - ?1 * 1000));

-- name: purge_messages
-- Cursor: a time and an aggregate; it stays after a full batch, since those aggregates may have more. A message goes
-- only with every earlier one of its aggregate, and a discarded one leaves no mark.
-- Indexes: outbox_delivery_due and the primary keys.
INSERT INTO {{p}}outbox_purge_page (kind, aggregate_id, number, at_us)
SELECT 'due', x.aggregate_id, 0, x.at_us
FROM (
    SELECT *
    FROM (
        SELECT delivered_us AS at_us, aggregate_id
        FROM {{p}}outbox_delivery
        WHERE (delivered_us, aggregate_id) > (?2, ?3) AND delivered_us < ?8 - ?1 * 1000
        ORDER BY 1, 2
        LIMIT ?4)
    UNION ALL
    SELECT *
    FROM (
        SELECT at_us, aggregate_id
        FROM {{p}}outbox_purge_queue
        WHERE stage = 'message' AND (at_us, aggregate_id) > (?2, ?3) AND at_us < ?8 - ?1 * 1000
        ORDER BY 1, 2
        LIMIT ?4)
    ORDER BY 1, 2
    LIMIT ?4) x;
WITH stop AS MATERIALIZED (
    SELECT d.aggregate_id,
        coalesce((
            SELECT x.aggregate_sequence
            FROM (
                SELECT s.aggregate_sequence, s.settled_us
                FROM {{p}}outbox_message_settled s
                WHERE s.aggregate_id = d.aggregate_id
                ORDER BY s.aggregate_sequence
                LIMIT ?4) x
            WHERE x.settled_us >= ?8 - ?1 * 1000
            LIMIT 1),
            9223372036854775807) AS kept
    FROM (SELECT DISTINCT aggregate_id FROM {{p}}outbox_purge_page) d
)
INSERT INTO {{p}}outbox_purge_page (kind, aggregate_id, number, at_us)
SELECT 'message', m.aggregate_id, m.aggregate_sequence, m.created_us
FROM stop
CROSS JOIN {{p}}outbox_message m
WHERE m.aggregate_id = stop.aggregate_id AND m.aggregate_sequence < stop.kept
LIMIT ?4;
INSERT INTO {{p}}outbox_purged (aggregate_id, destination, last_sequence)
SELECT m.aggregate_id, d.destination, max(m.aggregate_sequence)
FROM {{p}}outbox_purge_page p
CROSS JOIN {{p}}outbox_message m
CROSS JOIN {{p}}outbox_destination d
WHERE p.kind = 'message'
    AND m.aggregate_id = p.aggregate_id
    AND m.aggregate_sequence = p.number
    AND (m.destinations >> d.destination) & 1 = 1
    AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_operation o
        WHERE o.aggregate_id = m.aggregate_id
            AND o.aggregate_sequence = m.aggregate_sequence
            AND o.destination = d.destination
            AND o.action = 'trilha.outbox-message.discarded')
GROUP BY 1, 2
ON CONFLICT (aggregate_id, destination) DO UPDATE
SET last_sequence = excluded.last_sequence;
UPDATE {{p}}outbox_revision
SET payload = NULL
WHERE rowid IN (
    SELECT r.rowid
    FROM {{p}}outbox_purge_page p
    CROSS JOIN {{p}}outbox_revision r
    WHERE p.kind = 'message'
        AND r.aggregate_id = p.aggregate_id
        AND r.aggregate_sequence = p.number
        AND r.payload IS NOT NULL);
DELETE FROM {{p}}outbox_message
WHERE rowid IN (
    SELECT m.rowid
    FROM {{p}}outbox_purge_page p
    CROSS JOIN {{p}}outbox_message m
    WHERE p.kind = 'message' AND m.aggregate_id = p.aggregate_id AND m.aggregate_sequence = p.number);
DELETE FROM {{p}}outbox_delivery AS y
WHERE y.aggregate_id IN (SELECT aggregate_id FROM {{p}}outbox_purge_page WHERE kind = 'message')
    AND y.sequence_to < coalesce(
        (SELECT min(m.aggregate_sequence) FROM {{p}}outbox_message m WHERE m.aggregate_id = y.aggregate_id),
        9223372036854775807);
DELETE FROM {{p}}outbox_purge_queue AS q
WHERE q.stage = 'message'
    AND q.at_us BETWEEN ?2 AND (SELECT max(at_us) FROM {{p}}outbox_purge_page WHERE kind = 'due')
    AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_message m
        WHERE m.aggregate_id = q.aggregate_id AND m.aggregate_sequence = q.aggregate_sequence);
INSERT INTO {{p}}outbox_upkeep (at_us, action, subject, older_than_us, row_count, user_name, reason)
SELECT ?20, 'trilha.outbox-message.purged', 'outbox_message', ?8 - ?1 * 1000, count(*), ?5, ?6
FROM {{p}}outbox_purge_page
WHERE kind = 'message'
HAVING count(*) > 0;
SELECT g.purged, g.oldest, g.newest, iif(g.purged < ?4, l.at_us, ?2), iif(g.purged < ?4, l.aggregate_id, ?3),
    g.purged < ?4 AND (SELECT count(*) < ?4 FROM {{p}}outbox_purge_page WHERE kind = 'due')
FROM (
    SELECT count(*) AS purged, min(at_us) AS oldest, max(at_us) AS newest
    FROM {{p}}outbox_purge_page
    WHERE kind = 'message') g
LEFT JOIN (SELECT at_us, aggregate_id FROM {{p}}outbox_purge_page WHERE kind = 'due' ORDER BY 1 DESC, 2 DESC LIMIT 1) l;
DELETE FROM {{p}}outbox_purge_page WHERE kind IS NOT NULL;

-- name: plan_messages
-- Cursor: an aggregate and a sequence. The rest of an aggregate that keeps a message is passed over.
-- Index: the primary keys.
WITH page AS MATERIALIZED (
    SELECT s.*,
        min(s.settled_us < ?8 - ?1 * 1000) OVER (PARTITION BY s.aggregate_id ORDER BY s.aggregate_sequence) AS goes
    FROM (
        SELECT *
        FROM {{p}}outbox_message_settled
        WHERE (aggregate_id, aggregate_sequence) > (?2, ?3)
        ORDER BY aggregate_id, aggregate_sequence
        LIMIT ?4) s
)
SELECT g.*, l.aggregate_id, iif(l.goes, l.aggregate_sequence, 9223372036854775807), (SELECT count(*) < ?4 FROM page)
FROM (SELECT count(*), min(created_us), max(created_us) FROM page WHERE goes) g
LEFT JOIN (SELECT * FROM page ORDER BY aggregate_id DESC, aggregate_sequence DESC LIMIT 1) l;

-- name: purge_receipts
-- Cursor: a receipt. Ids rise with time, so it ends at the first receipt that is too young. It passes over those dated
-- in the future, and those whose message is kept.
INSERT INTO {{p}}outbox_purge_page (kind, aggregate_id, number, at_us)
SELECT iif(f.recorded_us < ?8 - ?1 * 1000
    AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_message m
        WHERE m.aggregate_id = f.aggregate_id AND m.aggregate_sequence = f.aggregate_sequence),
    'receipt', 'kept'),
    0, f.id, f.recorded_us
FROM (
    SELECT r.id, r.aggregate_id, r.aggregate_sequence, r.recorded_us
    FROM {{p}}outbox_receipt r
    WHERE r.id > ?2
        AND r.id < coalesce((
            SELECT y.id
            FROM (SELECT id, recorded_us FROM {{p}}outbox_receipt WHERE id > ?2 ORDER BY id LIMIT ?4) y
            WHERE y.recorded_us BETWEEN ?8 - ?1 * 1000 AND ?20
            LIMIT 1),
            9223372036854775807)
    ORDER BY r.id
    LIMIT ?4) f;
DELETE FROM {{p}}outbox_receipt
WHERE id IN (SELECT number FROM {{p}}outbox_purge_page WHERE kind = 'receipt');
INSERT INTO {{p}}outbox_upkeep (at_us, action, subject, older_than_us, row_count, user_name, reason)
SELECT ?20, 'trilha.outbox-receipt.purged', 'outbox_receipt', ?8 - ?1 * 1000, count(*), ?5, ?6
FROM {{p}}outbox_purge_page
WHERE kind = 'receipt'
HAVING count(*) > 0;
SELECT g.*, p.*
FROM (
    SELECT count(*) AS purged, min(at_us) AS oldest, max(at_us) AS newest
    FROM {{p}}outbox_purge_page
    WHERE kind = 'receipt') g,
    (SELECT max(number), 0, count(*) < ?4 FROM {{p}}outbox_purge_page) p;
DELETE FROM {{p}}outbox_purge_page WHERE kind IS NOT NULL;

-- name: plan_receipts
-- As purge_receipts, and counts also the receipts of messages that would go first.
SELECT count(x.at_us), min(x.at_us), max(x.at_us), max(x.id), 0, count(*) < ?4
FROM (
    SELECT f.id,
        CASE
            WHEN f.recorded_us < ?8 - ?1 * 1000
                AND NOT EXISTS (
                    SELECT 1
                    FROM {{p}}outbox_message_settled s
                    WHERE s.aggregate_id = f.aggregate_id
                        AND s.aggregate_sequence = f.aggregate_sequence
                        AND s.settled_us >= ?8 - ?7 * 1000)
                THEN f.recorded_us
        END AS at_us
    FROM (
        SELECT r.id, r.aggregate_id, r.aggregate_sequence, r.recorded_us
        FROM {{p}}outbox_receipt r
        WHERE r.id > ?2
            AND r.id < coalesce((
                SELECT y.id
                FROM (SELECT id, recorded_us FROM {{p}}outbox_receipt WHERE id > ?2 ORDER BY id LIMIT ?4) y
                WHERE y.recorded_us BETWEEN ?8 - ?1 * 1000 AND ?20
                LIMIT 1),
                9223372036854775807)
        ORDER BY r.id
        LIMIT ?4) f) x;

-- name: purge_date_marks
-- Dates the marks that have no time of delivery, because an earlier release wrote them or their run was purged in part.
-- Index: outbox_purged_due.
UPDATE {{p}}outbox_purged AS p
SET delivered_us = coalesce((
    SELECT v.delivered_us
    FROM {{p}}outbox_purged_last v
    WHERE v.aggregate_id = p.aggregate_id AND v.destination = p.destination),
    ?20)
WHERE (p.aggregate_id, p.destination) IN (
    SELECT aggregate_id, destination
    FROM {{p}}outbox_purged
    WHERE delivered_us IS NULL
    LIMIT ?1);
SELECT changes() > 0;

-- name: purge_aggregates
-- Deletes old marks, after which that destination's next message has no previous one, and then the aggregates that have
-- neither marks nor messages. An aggregate that is in use keeps its marks, so that the next purge finds it again.
-- Cursor: a time and an aggregate.
-- Indexes: outbox_purged_due and the primary keys.
INSERT INTO {{p}}outbox_purge_page (kind, aggregate_id, number, at_us)
SELECT 'due', x.aggregate_id, 0, x.at_us
FROM (
    SELECT *
    FROM (
        SELECT delivered_us AS at_us, aggregate_id
        FROM {{p}}outbox_purged
        WHERE (delivered_us, aggregate_id) > (?2, ?3) AND delivered_us < ?8 - ?1 * 1000
        ORDER BY 1, 2
        LIMIT ?4)
    UNION ALL
    SELECT *
    FROM (
        SELECT at_us, aggregate_id
        FROM {{p}}outbox_purge_queue
        WHERE stage = 'aggregate' AND (at_us, aggregate_id) > (?2, ?3) AND at_us < ?8 - ?1 * 1000
        ORDER BY 1, 2
        LIMIT ?4)
    ORDER BY 1, 2
    LIMIT ?4) x;
INSERT INTO {{p}}outbox_purge_page (kind, aggregate_id, number, at_us)
SELECT DISTINCT 'free', p.aggregate_id, 0, 0
FROM {{p}}outbox_purge_page p
WHERE NOT EXISTS (SELECT 1 FROM {{p}}outbox_aggregate_in_use u WHERE u.aggregate_id = p.aggregate_id);
DELETE FROM {{p}}outbox_purged AS p
WHERE p.aggregate_id IN (SELECT aggregate_id FROM {{p}}outbox_purge_page WHERE kind = 'free')
    AND +p.delivered_us < ?8 - ?1 * 1000
    AND (
        SELECT v.delivered_us
        FROM {{p}}outbox_purged_last v
        WHERE v.aggregate_id = p.aggregate_id AND v.destination = p.destination) < ?8
        - ?1 * 1000;
INSERT INTO {{p}}outbox_purge_page (kind, aggregate_id, number, at_us)
SELECT 'marks', 0, 0, 0
WHERE changes() > 0;
DELETE FROM {{p}}outbox_purge_queue
WHERE stage = 'aggregate'
    AND at_us BETWEEN ?2 AND (SELECT max(at_us) FROM {{p}}outbox_purge_page WHERE kind = 'due')
    AND +aggregate_id IN (SELECT aggregate_id FROM {{p}}outbox_purge_page WHERE kind = 'free');
INSERT INTO {{p}}outbox_purge_page (kind, aggregate_id, number, at_us)
SELECT 'aggregate', a.aggregate_id, a.last_sequence, a.last_created_us
FROM {{p}}outbox_purge_page p
CROSS JOIN {{p}}outbox_aggregate a
WHERE p.kind = 'free'
    AND a.aggregate_id = p.aggregate_id
    AND a.last_created_us < ?8 - ?1 * 1000
    AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_message m WHERE m.aggregate_id = a.aggregate_id)
    AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_purged k WHERE k.aggregate_id = a.aggregate_id);
UPDATE {{p}}outbox_state
SET first_sequence = g.highest + 1
FROM (SELECT max(number) AS highest FROM {{p}}outbox_purge_page WHERE kind = 'aggregate') g
WHERE g.highest >= first_sequence;
DELETE FROM {{p}}outbox_renumbered
WHERE aggregate_id IN (SELECT aggregate_id FROM {{p}}outbox_purge_page WHERE kind = 'aggregate');
DELETE FROM {{p}}outbox_import_aggregate
WHERE aggregate_id IN (SELECT aggregate_id FROM {{p}}outbox_purge_page WHERE kind = 'aggregate');
DELETE FROM {{p}}outbox_aggregate
WHERE aggregate_id IN (SELECT aggregate_id FROM {{p}}outbox_purge_page WHERE kind = 'aggregate');
INSERT INTO {{p}}outbox_upkeep (at_us, action, subject, older_than_us, row_count, user_name, reason)
SELECT ?20, 'trilha.outbox-aggregate.purged', 'outbox_aggregate', ?8 - ?1 * 1000, count(*), ?5, ?6
FROM {{p}}outbox_purge_page
WHERE kind = 'aggregate'
HAVING count(*) > 0 OR EXISTS (SELECT 1 FROM {{p}}outbox_purge_page WHERE kind = 'marks');
SELECT g.*, l.*, (SELECT count(*) < ?4 FROM {{p}}outbox_purge_page WHERE kind = 'due')
FROM (
    SELECT count(*) AS purged, min(at_us) AS oldest, max(at_us) AS newest
    FROM {{p}}outbox_purge_page
    WHERE kind = 'aggregate') g
LEFT JOIN (SELECT at_us, aggregate_id FROM {{p}}outbox_purge_page WHERE kind = 'due' ORDER BY 1 DESC, 2 DESC LIMIT 1) l;
DELETE FROM {{p}}outbox_purge_page WHERE kind IS NOT NULL;

-- name: plan_aggregates
-- Counts those that would go after their messages. Cursor: an aggregate. Reads every aggregate.
SELECT count(x.at_us), min(x.at_us), max(x.at_us), max(x.aggregate_id), 0, count(*) < ?4
FROM (
    SELECT a.aggregate_id,
        CASE
            WHEN a.last_created_us < ?8 - ?1 * 1000
                AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_aggregate_in_use u WHERE u.aggregate_id = a.aggregate_id)
                AND NOT EXISTS (
                    SELECT 1
                    FROM {{p}}outbox_message_settled s
                    WHERE s.aggregate_id = a.aggregate_id AND s.settled_us >= ?8 - ?1 * 1000)
                AND NOT EXISTS (
                    SELECT 1
                    FROM {{p}}outbox_purged_last v
                    WHERE v.aggregate_id = a.aggregate_id AND v.delivered_us >= ?8 - ?1 * 1000)
                THEN a.last_created_us
        END AS at_us
    FROM {{p}}outbox_aggregate a
    WHERE a.aggregate_id > ?2
    ORDER BY a.aggregate_id
    LIMIT ?4) x;

-- name: purge_inbox_marks
-- A mark that must stay is dated now, which takes it out of the scan, so there is no cursor. Index: inbox_purged_due.
INSERT INTO {{p}}outbox_purge_page (kind, aggregate_id, number, at_us)
SELECT 'mark', 0, 0, accepted_us
FROM (
    SELECT *
    FROM {{p}}inbox_mark
    WHERE accepted_us < ?8 - ?1 * 1000
    ORDER BY accepted_us, tenant_id, consumer, aggregate_type, aggregate_key
    LIMIT ?4)
WHERE idle;
DELETE FROM {{p}}inbox_order
WHERE (tenant_id, consumer, aggregate_type, aggregate_key) IN (
    SELECT tenant_id, consumer, aggregate_type, aggregate_key
    FROM (
        SELECT *
        FROM {{p}}inbox_mark
        WHERE accepted_us < ?8 - ?1 * 1000
        ORDER BY accepted_us, tenant_id, consumer, aggregate_type, aggregate_key
        LIMIT ?4)
    WHERE idle);
UPDATE {{p}}inbox_purged AS p
SET accepted_us = iif(k.idle, -1, ?8)
FROM (
    SELECT *
    FROM {{p}}inbox_mark
    WHERE accepted_us < ?8 - ?1 * 1000
    ORDER BY accepted_us, tenant_id, consumer, aggregate_type, aggregate_key
    LIMIT ?4) k
WHERE (p.tenant_id, p.consumer, p.aggregate_type, p.aggregate_key) =
    (k.tenant_id, k.consumer, k.aggregate_type, k.aggregate_key);
DELETE FROM {{p}}inbox_purged WHERE accepted_us = -1;
INSERT INTO {{p}}outbox_upkeep (at_us, action, subject, older_than_us, row_count, user_name, reason)
SELECT ?20, 'trilha.inbox-mark.purged', 'inbox_order', ?8 - ?1 * 1000, count(*), ?5, ?6
FROM {{p}}outbox_purge_page
WHERE kind = 'mark'
HAVING count(*) > 0;
SELECT g.*, 0, 0, NOT EXISTS (SELECT 1 FROM {{p}}inbox_purged WHERE accepted_us < ?8 - ?1 * 1000)
FROM (
    SELECT count(*) AS purged, min(at_us) AS oldest, max(at_us) AS newest
    FROM {{p}}outbox_purge_page
    WHERE kind = 'mark') g;
DELETE FROM {{p}}outbox_purge_page WHERE kind IS NOT NULL;

-- name: plan_inbox_marks
-- Counts those that would go after their messages, whether or not this schema's outbox has the aggregate.
-- Indexes: inbox_purged_due, inbox_message_accepted_idx.
SELECT count(*), min(x.at_us), max(x.at_us), 0, 0, 1
FROM (
    SELECT tenant_id, consumer, aggregate_type, aggregate_key, max(sequence) AS sequence, max(accepted_us) AS at_us
    FROM (
        SELECT tenant_id, consumer, aggregate_type, aggregate_key, max(purged_sequence, untracked_sequence) AS sequence,
            accepted_us
        FROM {{p}}inbox_purged
        WHERE accepted_us < ?8 - ?1 * 1000
        UNION ALL
        SELECT tenant_id, consumer, aggregate_type, aggregate_key, aggregate_sequence, accepted_us
        FROM {{p}}inbox_message
        WHERE accepted_us < ?8 - ?1 * 1000 AND aggregate_sequence IS NOT NULL)
    GROUP BY 1, 2, 3, 4) x
CROSS JOIN {{p}}inbox_order o USING (tenant_id, consumer, aggregate_type, aggregate_key)
WHERE o.last_sequence <= x.sequence;

-- name: outbox_reset
-- Needs the write transaction. Reads every message.
INSERT INTO {{p}}outbox_reset (confirmation) VALUES (?1);
