-- The application of `trilha demo`: its own table, beside the outbox.

-- name: create
-- Takes the write lock.
CREATE TABLE work_order (id INTEGER PRIMARY KEY, demand TEXT NOT NULL, payload TEXT NOT NULL);

-- name: begin
-- Takes the write lock.
BEGIN IMMEDIATE;

-- name: insert
-- Under the write lock. ?1 the demand, ?2 the payload.
INSERT INTO work_order (demand, payload) VALUES (?1, ?2);

-- name: commit
-- Releases the write lock.
COMMIT;

-- name: count
-- No lock. Scans both tables, which have a few rows.
SELECT (SELECT count(*) FROM work_order), (SELECT count(*) FROM outbox_message);

-- name: rollback
-- Releases the write lock.
ROLLBACK;
