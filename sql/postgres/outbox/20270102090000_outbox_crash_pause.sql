-- Until then, nothing is claimed for the destination, because several of its messages crash their processes.
ALTER TABLE {{p}}outbox_breaker ADD COLUMN crash_pause_until timestamptz;
