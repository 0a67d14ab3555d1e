-- Giving a new destination the stored messages of its types. ?20 is the wall clock.
-- The PostgreSQL routines of the same names give the reasons.

-- name: backfill_plan
-- No locks.
SELECT coalesce(
    (SELECT iif(t.since_us IS NULL, 'ignored', 'requested')
    FROM {{p}}outbox_backfill_type t
    WHERE t.destination_name = ?1 AND t.type_pattern = ?2),
    (SELECT 'renamed' FROM {{p}}outbox_move m WHERE m.type_pattern = ?2 AND m.destination_name = ?1 AND m.step > 0),
    (SELECT CASE
        WHEN NOT EXISTS (
                SELECT 1
                FROM {{p}}outbox_lane l
                WHERE l.destination = d.destination AND (l.state <> 'R' OR l.attempts > 0 OR l.failed_us IS NOT NULL))
            AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_delivery y WHERE y.destination = d.destination)
            AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_purged g WHERE g.destination = d.destination) THEN 'none'
        WHEN EXISTS (SELECT 1 FROM {{p}}outbox_known_handler k WHERE k.type_pattern = ?2 AND k.name = ?1) OR EXISTS (
            SELECT 1
            FROM {{p}}outbox_delivery y
            CROSS JOIN {{p}}outbox_message m
                ON m.aggregate_id = y.aggregate_id AND m.aggregate_sequence BETWEEN y.sequence_from AND y.sequence_to
            WHERE y.destination = d.destination AND (m.destinations >> d.destination) & 1 = 1
                AND (m.message_type = ?2 OR (substr(?2, -1) = '*' AND instr(m.message_type, rtrim(?2, '*')) = 1)))
            THEN 'same_type'
        ELSE 'other_types' END
    FROM {{p}}outbox_destination d
    WHERE d.name = ?1),
    'none');

-- name: backfill_request
-- Needs the write transaction.
INSERT INTO {{p}}outbox_route_add (type_pattern, destination_name)
SELECT json_extract(j.value, '$.type'), json_extract(j.value, '$.destination')
FROM json_each(?1) j
WHERE ?2;
INSERT INTO {{p}}outbox_backfill (destination_name, requested_us)
SELECT json_extract(j.value, '$.destination'), ?20
FROM json_each(?1) j
WHERE json_extract(j.value, '$.since_us') IS NOT NULL AND NOT EXISTS (
    SELECT 1
    FROM {{p}}outbox_backfill_type t
    WHERE t.destination_name = json_extract(j.value, '$.destination')
        AND t.type_pattern = json_extract(j.value, '$.type'))
ON CONFLICT (destination_name) DO UPDATE
SET state = 'requested', requested_us = ?20, after_aggregate = 0, after_sequence = 0, erased = 0, overtaken = 0,
    worker = NULL;
INSERT INTO {{p}}outbox_backfill_type (destination_name, type_pattern, since_us)
SELECT json_extract(j.value, '$.destination'), json_extract(j.value, '$.type'), json_extract(j.value, '$.since_us')
FROM json_each(?1) j
WHERE true
ON CONFLICT DO NOTHING
RETURNING destination_name, type_pattern;

-- name: backfill_step
-- Needs the write transaction. Indexes: the primary keys and outbox_operation_discarded.
-- Freed pages must keep no copy of a payload, which a later erasure would miss.
PRAGMA secure_delete = ON;
DELETE FROM {{p}}outbox_backfill_type
WHERE (destination_name, type_pattern) IN (
    SELECT u.destination_name, u.type_pattern
    FROM {{p}}outbox_backfill b
    JOIN {{p}}outbox_backfill_unrouted u ON u.destination_name = b.destination_name
    WHERE b.state = 'requested' AND b.requested_us < ?20 - 60000000 AND NOT EXISTS (
        SELECT 1 FROM {{p}}outbox_declared d WHERE d.name = u.destination_name AND d.type_pattern = u.type_pattern));
DELETE FROM {{p}}outbox_backfill
WHERE destination_name NOT IN (SELECT t.destination_name FROM {{p}}outbox_backfill_type t WHERE t.since_us IS NOT NULL);
CREATE TEMP TABLE trilha_backfill AS
SELECT b.destination_name, b.state, b.requested_us, b.after_aggregate, b.after_sequence, b.last_aggregate,
    (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = b.destination_name) AS destination,
    b.worker IS NULL OR b.worker = ?1 OR b.stepped_us NOT BETWEEN ?20 - ?3 * 1000 AND ?20 AS is_mine
FROM {{p}}outbox_backfill_running r
JOIN {{p}}outbox_backfill b ON b.destination_name = r.destination_name
ORDER BY r.requested_us, r.destination_name
LIMIT 1;
CREATE TEMP TABLE trilha_backfill_page AS
SELECT m.rowid AS message, m.aggregate_id, m.aggregate_sequence, m.tenant_id, b.destination, b.requested_us, CASE
    WHEN (m.destinations >> b.destination) & 1 IS NOT 0 OR NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_backfill_type t
        WHERE t.destination_name = b.destination_name AND m.created_us >= t.since_us
            AND (m.message_type = t.type_pattern
                OR (substr(t.type_pattern, -1) = '*' AND instr(m.message_type, rtrim(t.type_pattern, '*')) = 1)))
        THEN NULL
    WHEN m.payload = '{"trilha_apagado":{}}' THEN 'erased'
    WHEN EXISTS (
            SELECT 1
            FROM {{p}}outbox_delivery y
            WHERE y.aggregate_id = m.aggregate_id AND y.destination = b.destination)
        OR EXISTS (
            SELECT 1
            FROM {{p}}outbox_lane l
            WHERE l.destination = b.destination AND l.aggregate_id = m.aggregate_id
                AND (l.state <> 'R' OR l.attempts > 0 OR l.failed_us IS NOT NULL)) THEN 'overtaken'
    ELSE 'added' END AS outcome
FROM temp.trilha_backfill b
CROSS JOIN {{p}}outbox_message m
WHERE m.rowid IN (
    SELECT n.rowid
    FROM {{p}}outbox_message n
    WHERE (n.aggregate_id, n.aggregate_sequence) > (
            SELECT k.after_aggregate, k.after_sequence FROM temp.trilha_backfill k)
        AND n.aggregate_id <= (SELECT k.last_aggregate FROM temp.trilha_backfill k)
    ORDER BY n.aggregate_id, n.aggregate_sequence
    LIMIT ?2) AND b.is_mine AND b.state = 'reading';
UPDATE {{p}}outbox_message
SET destinations = destinations | (SELECT 1 << b.destination FROM temp.trilha_backfill b)
WHERE rowid IN (SELECT p.message FROM temp.trilha_backfill_page p WHERE p.outcome = 'added');
-- A discarded message loses the destination, or the head would come to it again.
UPDATE {{p}}outbox_message
SET destinations = destinations & ~(SELECT 1 << b.destination FROM temp.trilha_backfill b)
WHERE (aggregate_id, aggregate_sequence) IN (
    SELECT o.aggregate_id, o.aggregate_sequence
    FROM temp.trilha_backfill_page p
    CROSS JOIN {{p}}outbox_operation o
    WHERE p.outcome = 'added' AND o.aggregate_id = p.aggregate_id AND o.aggregate_sequence >= p.aggregate_sequence
        AND o.destination = p.destination AND o.action = 'trilha.outbox-message.discarded');
INSERT INTO {{p}}outbox_lane (destination, aggregate_id, tenant_id, due_us, head_sequence)
SELECT p.destination, p.aggregate_id, p.tenant_id, p.requested_us, min(p.aggregate_sequence)
FROM temp.trilha_backfill_page p
WHERE p.outcome = 'added'
GROUP BY p.aggregate_id
ON CONFLICT (destination, aggregate_id) DO UPDATE
SET head_sequence = min(head_sequence, excluded.head_sequence), due_us = excluded.due_us;
UPDATE {{p}}outbox_backfill AS o
SET worker = ?1, stepped_us = ?20, added = o.added + c.added, erased = o.erased + c.erased,
    overtaken = o.overtaken + c.overtaken,
    state = iif(o.state = 'reading' AND last.aggregate_id IS NULL, 'ended', 'reading'),
    after_aggregate = coalesce(last.aggregate_id, o.after_aggregate),
    after_sequence = coalesce(last.aggregate_sequence, o.after_sequence),
    last_aggregate = iif(o.state = 'reading', o.last_aggregate,
        (SELECT coalesce(max(m.aggregate_id), 0) FROM {{p}}outbox_message m)),
    purged_before_us = (
        SELECT max(u.older_than_us)
        FROM {{p}}outbox_upkeep u
        WHERE u.action = 'trilha.outbox-message.purged' AND u.older_than_us IS NOT NULL)
FROM temp.trilha_backfill b
CROSS JOIN (
    SELECT count(*) FILTER (WHERE p.outcome = 'added') AS added, count(*) FILTER (WHERE p.outcome = 'erased') AS erased,
        count(*) FILTER (WHERE p.outcome = 'overtaken') AS overtaken
    FROM temp.trilha_backfill_page p) c
LEFT JOIN (
    SELECT p.aggregate_id, p.aggregate_sequence
    FROM temp.trilha_backfill_page p
    ORDER BY 1 DESC, 2 DESC
    LIMIT 1) last
WHERE o.destination_name = b.destination_name AND b.is_mine;
-- Always a row, which replaces that of the PRAGMA.
SELECT coalesce(b.destination_name, ''), b.is_mine, b.is_mine AND b.state = 'requested', o.state = 'ended',
    NOT b.is_mine
FROM (SELECT 1)
LEFT JOIN temp.trilha_backfill b
LEFT JOIN {{p}}outbox_backfill o ON o.destination_name = b.destination_name;
DROP TABLE temp.trilha_backfill_page;
DROP TABLE temp.trilha_backfill;

-- name: backfills
-- No locks.
SELECT b.destination_name, iif(b.state = 'requested' AND r.destination_name IS NULL, 'unrouted', b.state),
    iif(b.state = 'ended', 100, 100 * b.after_aggregate / (coalesce(b.last_aggregate, 0) + 1)),
    b.added, b.erased, b.overtaken,
    CASE WHEN b.purged_before_us > (
        SELECT min(t.since_us) FROM {{p}}outbox_backfill_type t WHERE t.destination_name = b.destination_name)
    THEN b.purged_before_us END,
    b.requested_us
FROM {{p}}outbox_backfill b
LEFT JOIN {{p}}outbox_backfill_running r ON r.destination_name = b.destination_name
ORDER BY b.destination_name;
