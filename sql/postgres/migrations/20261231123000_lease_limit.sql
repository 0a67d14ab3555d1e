-- The time limit of the holder's handler calls, valid while limit_token is the lease's token. The holder writes it at its first renewal.
ALTER TABLE core.consumer_lease ADD COLUMN limit_token bigint, ADD COLUMN limit_ms bigint;
