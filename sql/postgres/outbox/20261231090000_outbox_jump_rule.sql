-- How sequence numbers jump when the database's identity changes. The last row is in force; without one, they jump to the clock.
CREATE TABLE {{p}}outbox_jump_rule (
    id              bigint      NOT NULL, -- the largest plus one: a sequence would not survive logical replication
    at              timestamptz NOT NULL DEFAULT clock_timestamp(),
    distance        bigint,               -- how far they jump; NULL: to the clock
    announced_until timestamptz,          -- until then they do not jump by themselves
    user_name       text        NOT NULL,
    reason          text        NOT NULL,
    CONSTRAINT outbox_jump_rule_pkey PRIMARY KEY (id),
    CONSTRAINT outbox_jump_rule_distance CHECK (distance > 0)
);
