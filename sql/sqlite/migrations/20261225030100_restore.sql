-- The steps of `trilha restore` on the log. The current state follows from the last of them; each is also in core_audit_log.
CREATE TABLE core_restore_step (
    id            INTEGER PRIMARY KEY,
    at_us         INTEGER NOT NULL,
    action        TEXT NOT NULL,
    next_sequence INTEGER, -- started, finished: no later event gets a lower number
    newest_us     INTEGER, -- started: when the newest event was stored
    user_name     TEXT NOT NULL
) STRICT;

-- Finds the event that has an aggregate sequence.
CREATE INDEX core_event_log_aggregate_sequence_idx ON core_event_log (aggregate_key, aggregate_sequence, tenant_id) WHERE aggregate_sequence IS NOT NULL;
