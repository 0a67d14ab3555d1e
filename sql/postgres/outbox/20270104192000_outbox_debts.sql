-- What is owed to a handler whose build has ended, while the other handlers of its destination go on.

-- The listeners of ended builds, until a live build has a handler of their type at their destination.
CREATE TABLE {{p}}outbox_ended_listener (
    type_pattern     text NOT NULL,
    destination_name text NOT NULL,
    build            text NOT NULL,
    place            text NOT NULL,
    lineage          text NOT NULL,
    move             text,
    label            text NOT NULL,
    ended_at         timestamptz NOT NULL,
    CONSTRAINT outbox_ended_listener_pkey PRIMARY KEY (type_pattern, destination_name, build, place)
);

-- Every destination at which a build runs each of its handlers.
CREATE VIEW {{p}}outbox_runs_at AS
SELECT DISTINCT d.build, d.type_pattern, coalesce(m.destination_name, d.name) AS destination_name, d.place, d.role,
    d.lineage, d.move, d.label, d.name
FROM {{p}}outbox_declared d
LEFT JOIN {{p}}outbox_move m ON m.type_pattern = d.type_pattern AND m.move = d.move AND m.since IS NOT NULL
WHERE d.role IN ('handler', 'listener', 'retired');

-- The ended listeners that are owed waiting messages: other handlers of their type go on at their destination.
CREATE VIEW {{p}}outbox_debt_due AS
WITH absent AS MATERIALIZED (
    SELECT e.*, substr(e.destination_name, 1, 24) || '-' || e.label AS own_name
    FROM {{p}}outbox_ended_listener e
    WHERE EXISTS (
            SELECT 1
            FROM {{p}}outbox_runs_at r
            WHERE r.type_pattern = e.type_pattern AND r.destination_name = e.destination_name)
        AND NOT EXISTS (
            SELECT 1
            FROM {{p}}outbox_runs_at r
            WHERE r.type_pattern = e.type_pattern AND r.destination_name = e.destination_name
                AND (r.lineage = e.lineage OR r.move = e.move))
        AND NOT EXISTS (
            SELECT 1
            FROM {{p}}outbox_ended_listener o
            WHERE o.type_pattern = e.type_pattern AND o.destination_name = e.destination_name AND o.lineage = e.lineage
                AND (o.ended_at, o.build) > (e.ended_at, e.build))
)
SELECT a.type_pattern, a.own_name AS destination_name, a.destination_name AS shared_name, a.place, a.lineage,
    a.ended_at AS owed_until, coalesce(
        (SELECT min(m.move)
        FROM {{p}}outbox_move m
        WHERE m.type_pattern = a.type_pattern AND (m.move = a.move OR (a.move IS NULL
            AND m.destination_name = a.destination_name
            AND strpos(chr(10) || m.places, chr(10) || a.lineage || chr(10)) > 0))),
        a.own_name || '>' || a.destination_name) AS move
FROM absent a
WHERE EXISTS (
        SELECT 1
        FROM {{p}}outbox_destination t
        JOIN {{p}}outbox_lane l ON l.destination = t.destination
        JOIN {{p}}outbox_message g ON g.aggregate_id = l.aggregate_id AND g.aggregate_sequence >= l.head_sequence
        WHERE t.name = a.destination_name AND (g.destinations >> t.destination) & 1 = 1 AND g.created_at <= a.ended_at
            AND (a.type_pattern = g.message_type OR (substr(a.type_pattern, length(a.type_pattern)) = '*'
                AND substr(g.message_type, 1, length(a.type_pattern) - 1) || '*' = a.type_pattern)));

-- The debts that no live build takes into account. One that was taken for ended has the handler without its move.
CREATE VIEW {{p}}outbox_debt_absent AS
SELECT b.*
FROM {{p}}outbox_debt b
WHERE NOT EXISTS (
    SELECT 1
    FROM {{p}}outbox_declared d
    WHERE d.type_pattern = b.type_pattern
        AND (d.move = b.move OR (d.move IS NULL AND d.name = b.shared_name AND d.lineage = b.lineage)));

-- The live builds that have an ended listener.
CREATE VIEW {{p}}outbox_build_heir AS
SELECT r.build, max(e.ended_at) AS ended_at
FROM {{p}}outbox_ended_listener e
JOIN {{p}}outbox_runs_at r USING (type_pattern, destination_name, lineage)
GROUP BY r.build;

CREATE VIEW {{p}}outbox_debt_paid AS
SELECT b.type_pattern, b.destination_name
FROM {{p}}outbox_debt b
WHERE CASE
    WHEN EXISTS (
        SELECT 1
        FROM {{p}}outbox_lane l
        WHERE l.destination = (SELECT t.destination FROM {{p}}outbox_destination t WHERE t.name = b.destination_name))
    THEN false
    ELSE NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_destination t
        JOIN {{p}}outbox_lane l ON l.destination = t.destination
        JOIN {{p}}outbox_message g ON g.aggregate_id = l.aggregate_id AND g.aggregate_sequence >= l.head_sequence
        WHERE t.name = b.shared_name AND (g.destinations >> t.destination) & 1 = 1 AND g.created_at <= b.owed_until
            AND (b.type_pattern = g.message_type OR (substr(b.type_pattern, length(b.type_pattern)) = '*'
                AND substr(g.message_type, 1, length(b.type_pattern) - 1) || '*' = b.type_pattern))) END;

-- The debts that wait for their handler's return, or for an operator.
CREATE VIEW {{p}}outbox_debt_obstacle AS
SELECT CASE WHEN t.name IS NULL THEN 'owed_unplaced' ELSE 'owed' END AS kind, b.type_pattern,
    CASE WHEN t.name IS NULL THEN b.shared_name ELSE t.name END AS destination_name, b.place
FROM {{p}}outbox_debt b
LEFT JOIN {{p}}outbox_destination t ON t.name = b.destination_name
WHERE NOT EXISTS (SELECT 1 FROM {{p}}outbox_declared d WHERE d.type_pattern = b.type_pattern AND d.move = b.move)
    AND (t.name IS NULL OR EXISTS (SELECT 1 FROM {{p}}outbox_lane l WHERE l.destination = t.destination));
