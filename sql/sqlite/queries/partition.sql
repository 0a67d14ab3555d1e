-- The statement of lib/partition.c that runs on SQLite too.

-- name: partition_state
-- No locks.
SELECT 'unsupported', 0, 0, NULL, 0;
