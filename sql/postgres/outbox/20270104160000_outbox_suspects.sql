-- The head that was too slow to run alone after two crashes; see outbox_suspect_accompanied.
ALTER TABLE {{p}}outbox_lane ADD COLUMN accompanied_sequence bigint;

-- Empty while nothing crashes.
CREATE INDEX outbox_lane_crashed ON {{p}}outbox_lane (destination, expired_leases, due_at) WHERE expired_leases > 0;
