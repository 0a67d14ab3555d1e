-- By destination, the worker's calls that had passed their time limit at its last heartbeat: their number `calls`, and the `seconds` and `message_id` of the
-- oldest. NULL: none.
ALTER TABLE {{p}}outbox_worker ADD COLUMN hung_calls jsonb;
