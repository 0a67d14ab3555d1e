-- A lease shows why its holder retries an event: the start of the error's text, and its cause.
ALTER TABLE core_consumer_lease ADD COLUMN retry_error TEXT;
ALTER TABLE core_consumer_lease ADD COLUMN retry_cause TEXT;
ALTER TABLE core_consumer_lease ADD COLUMN retry_error_class TEXT;
ALTER TABLE core_consumer_lease ADD COLUMN retry_error_location TEXT;
