-- Every claim reads the holds of a restore, a pause and a backfill itself, under the write lock.
DROP TRIGGER {{p}}outbox_lane_dispatch_held;
