-- A lease shows why its holder retries an event: the start of the error's text, and its cause.
ALTER TABLE core.consumer_lease
    ADD COLUMN retry_error TEXT,
    ADD COLUMN retry_cause TEXT,
    ADD COLUMN retry_error_class TEXT,
    ADD COLUMN retry_error_location TEXT;
