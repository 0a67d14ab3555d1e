-- Recurring messages. PostgreSQL's migration of this name explains the columns.

CREATE TABLE {{p}}outbox_declared_schedule (
    build        TEXT NOT NULL,
    name         TEXT NOT NULL,
    cron         TEXT NOT NULL,
    time_zone    TEXT NOT NULL,
    message_type TEXT NOT NULL,
    destinations TEXT NOT NULL,
    since_us     INTEGER NOT NULL,
    CONSTRAINT outbox_declared_schedule_pkey PRIMARY KEY (build, name)
) STRICT, WITHOUT ROWID;

CREATE TABLE {{p}}outbox_schedule (
    name               TEXT NOT NULL,
    cron               TEXT NOT NULL,
    time_zone          TEXT NOT NULL,
    id_seed            TEXT NOT NULL,
    done_us            INTEGER NOT NULL,
    next_us            INTEGER,
    last_us            INTEGER,
    last_message_id    TEXT,
    awaited_message_id TEXT,
    CONSTRAINT outbox_schedule_pkey PRIMARY KEY (name)
) STRICT, WITHOUT ROWID;

ALTER TABLE {{p}}outbox_delayed ADD COLUMN schedule TEXT;

-- The schedules whose earlier occurrence runs or retries. One that a copy has inherited does neither.
CREATE VIEW {{p}}outbox_schedule_running AS
SELECT s.name
FROM {{p}}outbox_schedule s
WHERE EXISTS (
    SELECT 1
    FROM {{p}}outbox_message m
    CROSS JOIN {{p}}outbox_destination t
    CROSS JOIN {{p}}outbox_lane l ON l.destination = t.destination AND l.aggregate_id = m.aggregate_id
    WHERE m.message_id = s.awaited_message_id AND l.head_sequence <= m.aggregate_sequence AND l.state <> 'X'
        AND l.error_code IS NOT 'COPY_HELD');

-- The schedules whose waiting occurrence is not promoted: an earlier one runs, or a later one is about to replace it.
CREATE VIEW {{p}}outbox_schedule_holding AS
SELECT r.name
FROM {{p}}outbox_schedule_running r
UNION ALL
SELECT s.name
FROM {{p}}outbox_schedule s
WHERE coalesce(s.next_us, 0) <= (julianday('now') - 2440587.5) * 86400000000
    AND s.name IN (SELECT d.name FROM {{p}}outbox_declared_schedule d);
