-- Facts for `trilha doctor`, as rows of (name, value, detail). {{p}} is an outbox's prefix.

-- name: database
-- Reads no table.
SELECT 'file', 0, d.file FROM pragma_database_list d WHERE d.name = 'main';

-- name: aggregates
-- No locks. Reads outbox_message_pkey, and one row for each aggregate that has messages.
SELECT 'aggregates_behind', count(*), NULL
FROM (SELECT m.aggregate_id, max(m.aggregate_sequence) AS highest FROM {{p}}outbox_message m GROUP BY m.aggregate_id) x
WHERE x.highest > (
    SELECT max(a.last_sequence, s.minimum_sequence - 1)
    FROM {{p}}outbox_aggregate a, {{p}}outbox_state s
    WHERE a.aggregate_id = x.aggregate_id);

-- name: aggregates_sample
-- No locks. A sample, so that the cost does not grow: the aggregates of the 100 messages with the highest ids, and of
-- the first and last 100 of the primary key.
SELECT 'aggregates_behind', count(*), NULL
FROM (
    SELECT *
    FROM (SELECT m.aggregate_id FROM {{p}}outbox_message m ORDER BY m.message_id DESC LIMIT 100) newest
    UNION
    SELECT *
    FROM (
        SELECT m.aggregate_id
        FROM {{p}}outbox_message m
        ORDER BY m.aggregate_id, m.aggregate_sequence
        LIMIT 100) lowest
    UNION
    SELECT *
    FROM (
        SELECT m.aggregate_id
        FROM {{p}}outbox_message m
        ORDER BY m.aggregate_id DESC, m.aggregate_sequence DESC
        LIMIT 100) highest) x
WHERE (SELECT max(m.aggregate_sequence) FROM {{p}}outbox_message m WHERE m.aggregate_id = x.aggregate_id) > (
    SELECT max(a.last_sequence, s.minimum_sequence - 1)
    FROM {{p}}outbox_aggregate a, {{p}}outbox_state s
    WHERE a.aggregate_id = x.aggregate_id);
