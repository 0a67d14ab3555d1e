-- This trigger copied finished events into resolved dead letters, for a consumer of release 0.2.0. They would make a
-- replay skip those events.
DROP TRIGGER core_progress_for_older_holder;
DELETE FROM core_dead_letter_queue
WHERE id IN (
    SELECT d.id
    FROM core_consumer_progress p
    CROSS JOIN core_dead_letter_queue d ON d.event_id = p.event_id AND d.colonia = p.colonia
    WHERE +d.status = 'resolved' AND d.tentativas = 0);

-- Only the archiver of release 0.7.0 reads these two tables. Without their rows it takes every other connection for a
-- program of 0.1.0 or 0.2.0, and refuses.
-- replaced in: 0.8.0
INSERT OR IGNORE INTO core_archive_clearance (id) VALUES (1);
INSERT OR IGNORE INTO core_expiry_clearance (id) VALUES (1);
