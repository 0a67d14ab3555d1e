-- The event that a lease's holder retries in place. It counts only while retry_token is the lease's token and the lease is live.
ALTER TABLE core_consumer_lease ADD COLUMN retry_token INTEGER;
ALTER TABLE core_consumer_lease ADD COLUMN retry_tipo TEXT;
ALTER TABLE core_consumer_lease ADD COLUMN retry_sequence INTEGER;
ALTER TABLE core_consumer_lease ADD COLUMN retry_failures INTEGER;
-- On the clock of boot_us.
ALTER TABLE core_consumer_lease ADD COLUMN retry_since_us INTEGER;
