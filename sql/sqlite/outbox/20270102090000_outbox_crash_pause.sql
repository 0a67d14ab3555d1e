-- Until then, nothing is claimed for the destination, because several of its messages crash their processes.
-- PostgreSQL has it in outbox_breaker, which older programs fill here without a column list.
ALTER TABLE {{p}}outbox_destination ADD COLUMN crash_pause_until_us INTEGER;
