-- The statements on the instances of the service. ?20 is the wall clock in microseconds.

-- name: instances
-- No locks. Reads the table, which has one row for each process.
SELECT i.instance, i.seen_us, (?20 - i.seen_us) / 1000, i.report
FROM core_service_instance i
WHERE i.seen_us > ?20 - 3600000000
ORDER BY i.instance;

-- name: instance_report
-- Needs the write transaction. Reads the table. Rows of processes that were killed go after an hour.
SELECT j.value
FROM core_service_instance i, json_each(i.requests) j
WHERE i.instance = ?1 AND ?2 IS NOT NULL
GROUP BY j.value
ORDER BY min(j.key);
DELETE FROM core_service_instance WHERE instance = ?1 OR seen_us < ?20 - 3600000000;
INSERT INTO core_service_instance (instance, seen_us, report)
SELECT ?1, ?20, json(?2)
WHERE ?2 IS NOT NULL;

-- name: instance_request
-- Needs the write transaction. Index: the primary key.
UPDATE core_service_instance
SET requests = json_insert(requests, '$[#]', ?2)
WHERE instance = ?1 AND seen_us > ?20 - ?3 * 1000;
INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
SELECT ?4, ?5, ?6, ?7, ?8, ?9
WHERE changes() > 0;
SELECT changes();
