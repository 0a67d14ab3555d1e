-- The token of the last holder that ended normally at the end of the log, as a scheduled job does.
ALTER TABLE core.consumer_lease ADD COLUMN once_token bigint;
