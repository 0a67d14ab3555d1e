-- A backfill gives a new destination the stored messages of its types. src/store/backfill.h has the rules.

CREATE TABLE {{p}}outbox_backfill (
    destination_name TEXT NOT NULL,
    state            TEXT NOT NULL DEFAULT 'requested',
    requested_us     INTEGER NOT NULL,
    after_aggregate  INTEGER NOT NULL DEFAULT 0, -- the last message that it has read
    after_sequence   INTEGER NOT NULL DEFAULT 0,
    last_aggregate   INTEGER,                    -- later aggregates began with its routes
    added            INTEGER NOT NULL DEFAULT 0,
    erased           INTEGER NOT NULL DEFAULT 0,
    overtaken        INTEGER NOT NULL DEFAULT 0, -- left out, because a newer message was already sent
    purged_before_us INTEGER,
    worker           TEXT,                       -- it did the last step, and the others leave it the next
    stepped_us       INTEGER,
    CONSTRAINT outbox_backfill_pkey PRIMARY KEY (destination_name),
    CONSTRAINT outbox_backfill_state_known CHECK (state IN ('requested', 'reading', 'ended'))
) STRICT, WITHOUT ROWID;

-- The rows stay, so that no backfill repeats.
CREATE TABLE {{p}}outbox_backfill_type (
    destination_name TEXT NOT NULL,
    type_pattern     TEXT NOT NULL,
    since_us         INTEGER, -- NULL: its handler was not new, and gets no stored messages
    CONSTRAINT outbox_backfill_type_pkey PRIMARY KEY (destination_name, type_pattern)
) STRICT, WITHOUT ROWID;

-- The types that lack their route. A host declares a destination's types to every outbox that it reads. So once the
-- destination has a route, a type that this outbox has never routed does not count: it has no stored messages.
CREATE VIEW {{p}}outbox_backfill_unrouted AS
SELECT t.destination_name, t.type_pattern
FROM {{p}}outbox_backfill_type t
WHERE t.since_us IS NOT NULL AND NOT EXISTS (
    SELECT 1
    FROM {{p}}outbox_route r
    JOIN {{p}}outbox_destination d ON d.destination = r.destination
    WHERE d.name = t.destination_name AND (r.type_pattern = t.type_pattern
        OR (substr(r.type_pattern, -1) = '*' AND instr(t.type_pattern, rtrim(r.type_pattern, '*')) = 1)))
    AND (NOT EXISTS (
            SELECT 1
            FROM {{p}}outbox_route r
            JOIN {{p}}outbox_destination d ON d.destination = r.destination
            WHERE d.name = t.destination_name)
        OR EXISTS (
            SELECT 1
            FROM {{p}}outbox_route_history h
            WHERE h.type_pattern = t.type_pattern
                OR (substr(h.type_pattern, -1) = '*' AND instr(t.type_pattern, rtrim(h.type_pattern, '*')) = 1)
                OR (substr(t.type_pattern, -1) = '*' AND instr(h.type_pattern, rtrim(t.type_pattern, '*')) = 1)));

CREATE VIEW {{p}}outbox_backfill_running AS
SELECT b.destination_name, b.requested_us
FROM {{p}}outbox_backfill b
WHERE b.state = 'reading' OR (b.state = 'requested' AND NOT EXISTS (
    SELECT 1 FROM {{p}}outbox_backfill_unrouted u WHERE u.destination_name = b.destination_name));

CREATE VIEW {{p}}outbox_backfill_held AS
SELECT d.destination, b.state
FROM {{p}}outbox_backfill b
CROSS JOIN {{p}}outbox_destination d ON d.name = b.destination_name
WHERE b.state <> 'ended';

DROP VIEW {{p}}outbox_hold;
CREATE VIEW {{p}}outbox_hold AS
SELECT d.name,
    CASE
        WHEN (SELECT s.dispatch_held FROM {{p}}outbox_state s) THEN 'DISPATCH_HELD'
        WHEN EXISTS (SELECT 1 FROM {{p}}outbox_pause p WHERE p.destination = d.destination) THEN 'DESTINATION_PAUSED'
        WHEN d.destination IN (SELECT h.destination FROM {{p}}outbox_backfill_held h) THEN 'BACKFILL_RUNNING'
    END AS dispatch,
    (
        SELECT 'BREAKER_OPEN'
        FROM {{p}}outbox_breaker b
        WHERE b.destination = d.destination AND b.opened_us IS NOT NULL) AS breaker,
    CASE
        WHEN NOT EXISTS (SELECT 1 FROM {{p}}outbox_route r WHERE r.destination = d.destination) THEN 'ROUTE_REMOVED'
    END AS route
FROM {{p}}outbox_destination d;

-- A running backfill may need any message, so none counts as settled for a purge.
DROP VIEW {{p}}outbox_message_settled;
CREATE VIEW {{p}}outbox_message_settled AS
SELECT m.aggregate_id, m.aggregate_sequence, m.created_us,
    coalesce((SELECT 9223372036854775807 FROM {{p}}outbox_backfill_running), (
        SELECT 9223372036854775807
        FROM {{p}}outbox_destination t
        CROSS JOIN {{p}}outbox_lane l
        WHERE l.destination = t.destination
            AND l.aggregate_id = m.aggregate_id
            AND l.head_sequence <= m.aggregate_sequence),
        (
            SELECT max(coalesce((
                SELECT 9223372036854775807
                FROM {{p}}outbox_lost x
                WHERE x.destination = d.destination
                    AND x.aggregate_id = m.aggregate_id
                    AND x.aggregate_sequence = m.aggregate_sequence),
                (
                    SELECT o.at_us
                    FROM {{p}}outbox_operation o
                    WHERE o.aggregate_id = m.aggregate_id
                        AND o.aggregate_sequence = m.aggregate_sequence
                        AND o.destination = d.destination
                        AND o.action = 'trilha.outbox-message.discarded'),
                (
                    SELECT y.delivered_us
                    FROM {{p}}outbox_delivery y
                    WHERE y.aggregate_id = m.aggregate_id
                        AND y.destination = d.destination
                        AND y.sequence_from <= m.aggregate_sequence
                        AND y.sequence_to >= m.aggregate_sequence
                    ORDER BY y.sequence_from DESC
                    LIMIT 1),
                m.created_us))
            FROM {{p}}outbox_destination d
            WHERE (m.destinations >> d.destination) & 1 = 1),
        0) AS settled_us
FROM {{p}}outbox_message m;

DROP TRIGGER {{p}}outbox_message_only_withdrawn;
CREATE TRIGGER {{p}}outbox_message_only_withdrawn BEFORE UPDATE OF destinations ON {{p}}outbox_message
WHEN NEW.destinations & ~OLD.destinations & ~(
        SELECT coalesce(sum(1 << h.destination), 0)
        FROM {{p}}outbox_backfill_held h
        WHERE h.state = 'reading') <> 0
    OR OLD.destinations & ~NEW.destinations & ~(
        SELECT coalesce(sum(1 << o.destination), 0)
        FROM {{p}}outbox_operation o
        WHERE o.aggregate_id = OLD.aggregate_id
            AND o.aggregate_sequence = OLD.aggregate_sequence
            AND o.action = 'trilha.outbox-message.discarded') <> 0 BEGIN
    SELECT RAISE(ABORT, 'outbox_message is insert-only: UPDATE refused');
END;

-- For the workers of 0.7.0, whose claim does not know this hold.
DROP TRIGGER {{p}}outbox_lane_dispatch_held;
CREATE TRIGGER {{p}}outbox_lane_dispatch_held BEFORE UPDATE OF lease_token ON {{p}}outbox_lane
WHEN NEW.state = 'L'
    AND ((SELECT s.dispatch_held FROM {{p}}outbox_state s WHERE s.id = 1)
        OR NEW.destination IN (SELECT p.destination FROM {{p}}outbox_pause p)
        OR NEW.destination IN (SELECT h.destination FROM {{p}}outbox_backfill_held h)) BEGIN
    SELECT RAISE(ABORT,
        'DISPATCH_HELD: dispatch is held for a restore; start this worker again after `trilha restore finish`')
    FROM {{p}}outbox_state s
    WHERE s.dispatch_held;
    SELECT RAISE(ABORT, 'DESTINATION_PAUSED: the destination is getting stored messages; start this worker again later')
    FROM {{p}}outbox_backfill_held h
    WHERE h.destination = NEW.destination;
    SELECT RAISE(ABORT,
        'DESTINATION_PAUSED: the destination is paused; start this worker again after `trilha outbox resume`');
END;
