-- Recurring messages. src/outbox/outbox/recurring.h has the rules.

CREATE TABLE {{p}}outbox_declared_schedule (
    build        text NOT NULL,
    name         text NOT NULL,
    cron         text NOT NULL,
    time_zone    text NOT NULL,
    message_type text NOT NULL,
    destinations text NOT NULL, -- the names and former names of the build's handlers, each followed by a line feed
    since        timestamptz NOT NULL,
    CONSTRAINT outbox_declared_schedule_pkey PRIMARY KEY (build, name)
);

-- The row outlives its declarations, because a removal that is rolled back looks like downtime.
CREATE TABLE {{p}}outbox_schedule (
    name               text NOT NULL,
    cron               text NOT NULL,        -- with time_zone, the definition in force
    time_zone          text NOT NULL,
    id_seed            uuid NOT NULL,        -- an occurrence's message id is this UUIDv7 with the scheduled time
    done_until         timestamptz NOT NULL, -- no occurrence up to this time is enqueued any more
    next_at            timestamptz,          -- NULL: no process has computed it for this definition
    last_at            timestamptz,
    last_message_id    uuid,
    awaited_message_id uuid,                 -- the latest occurrence before the last one that has entered its lanes
    CONSTRAINT outbox_schedule_pkey PRIMARY KEY (name)
);

-- The name of the schedule whose occurrence it is.
ALTER TABLE {{p}}outbox_delayed ADD COLUMN schedule text;
