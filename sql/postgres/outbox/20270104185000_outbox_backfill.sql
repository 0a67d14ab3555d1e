-- A backfill gives a new destination the stored messages of its types. src/store/backfill.h has the rules.

CREATE TABLE {{p}}outbox_backfill (
    destination_name text NOT NULL,
    state            text NOT NULL DEFAULT 'requested',
    requested_at     timestamptz NOT NULL DEFAULT clock_timestamp(),
    awaited          text[],                    -- the virtual ids of transactions that may not know its routes
    after_aggregate  bigint NOT NULL DEFAULT 0, -- the last message that it has read
    after_sequence   bigint NOT NULL DEFAULT 0,
    last_aggregate   bigint,                    -- later aggregates began with its routes
    added            bigint NOT NULL DEFAULT 0,
    erased           bigint NOT NULL DEFAULT 0,
    overtaken        bigint NOT NULL DEFAULT 0, -- left out, because a newer message was already sent
    purged_before    timestamptz,
    worker           text,                      -- it did the last step, and the others leave it the next
    stepped_at       timestamptz,
    CONSTRAINT outbox_backfill_pkey PRIMARY KEY (destination_name),
    CONSTRAINT outbox_backfill_state_known CHECK (state IN ('requested', 'waiting', 'reading', 'ended'))
);

-- The rows stay, so that no backfill repeats.
CREATE TABLE {{p}}outbox_backfill_type (
    destination_name text NOT NULL,
    type_pattern     text NOT NULL,
    since            timestamptz, -- NULL: its handler was not new, and gets no stored messages
    CONSTRAINT outbox_backfill_type_pkey PRIMARY KEY (destination_name, type_pattern)
);

-- The types that lack their route. A host declares a destination's types to every outbox that it reads. So once the
-- destination has a route, a type that this outbox has never routed does not count: it has no stored messages.
CREATE VIEW {{p}}outbox_backfill_unrouted AS
SELECT t.destination_name, t.type_pattern
FROM {{p}}outbox_backfill_type t
WHERE t.since IS NOT NULL AND NOT EXISTS (
    SELECT 1
    FROM {{p}}outbox_route r
    JOIN {{p}}outbox_destination d ON d.destination = r.destination
    WHERE d.name = t.destination_name AND (r.type_pattern = t.type_pattern
        OR (right(r.type_pattern, 1) = '*' AND starts_with(t.type_pattern, left(r.type_pattern, -1)))))
    AND (NOT EXISTS (
            SELECT 1
            FROM {{p}}outbox_route r
            JOIN {{p}}outbox_destination d ON d.destination = r.destination
            WHERE d.name = t.destination_name)
        OR EXISTS (
            SELECT 1
            FROM {{p}}outbox_route_history h
            WHERE h.type_pattern = t.type_pattern
                OR (right(h.type_pattern, 1) = '*' AND starts_with(t.type_pattern, left(h.type_pattern, -1)))
                OR (right(t.type_pattern, 1) = '*' AND starts_with(h.type_pattern, left(t.type_pattern, -1)))));

-- A backfill begins only with all of its routes, so a relay cannot give a destination a type that the owner has not.
CREATE VIEW {{p}}outbox_backfill_running AS
SELECT b.destination_name, b.requested_at
FROM {{p}}outbox_backfill b
WHERE b.state IN ('waiting', 'reading') OR (b.state = 'requested' AND NOT EXISTS (
    SELECT 1 FROM {{p}}outbox_backfill_unrouted u WHERE u.destination_name = b.destination_name));
