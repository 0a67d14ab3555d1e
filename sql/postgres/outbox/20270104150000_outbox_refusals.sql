-- One bit for each destination that had refused every attempt when the correction was made. A webhook gives such a
-- revision its own id.
ALTER TABLE {{p}}outbox_revision ADD COLUMN refused_by bigint;
