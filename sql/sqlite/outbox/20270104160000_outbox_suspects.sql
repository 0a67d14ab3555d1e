-- The head that was too slow to run alone after two crashes; see the statement suspect_accompanied.
ALTER TABLE {{p}}outbox_lane ADD COLUMN accompanied_sequence INTEGER;

-- Empty while nothing crashes.
CREATE INDEX {{p}}outbox_lane_crashed ON {{p}}outbox_lane (destination, expired_leases, due_us)
WHERE expired_leases > 0;
