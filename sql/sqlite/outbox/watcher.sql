-- name: watch_lanes
-- ?1 destination, ?4 now_us. A row if it has a due lane. Index: outbox_lane_soonest, one entry.
SELECT 1
FROM {{p}}outbox_lane INDEXED BY {{p}}outbox_lane_soonest
WHERE destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1)
    AND state <> 'X'
    AND due_us <= ?4
LIMIT 1;

-- name: watch_delayed
-- ?3 microseconds, ?4 now_us. A row if a delayed message falls due within them. Index: outbox_delayed_due.
SELECT 1
FROM {{p}}outbox_delayed
WHERE due_us <= ?4 + ?3 AND (schedule IS NULL OR schedule NOT IN {{p}}outbox_schedule_holding)
LIMIT 1;
