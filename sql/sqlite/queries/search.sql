-- Payload search. The adapter tests each payload itself: SQLite's JSON functions compare numbers as doubles.

-- name: range
-- ?1 first, ?2 last. No locks.
-- Index: the primary keys, one entry for each subquery. The archive is a prefix of the log. In an expired file any
-- number may be an event's.
SELECT coalesce((
    SELECT max(?1, first_sequence)
    FROM core_archive_part INDEXED BY core_archive_part_expired_idx
    WHERE keys_swept_to IS NOT NULL AND last_sequence >= ?1 AND first_sequence <= ?2
    ORDER BY last_sequence
    LIMIT 1),
    (SELECT min(sequence_number) FROM core_archived_event WHERE sequence_number BETWEEN ?1 AND ?2),
    (SELECT min(sequence_number) FROM core_event_log WHERE sequence_number BETWEEN ?1 AND ?2), 1),
    coalesce((SELECT max(sequence_number) FROM core_event_log WHERE sequence_number BETWEEN ?1 AND ?2), (
        SELECT ?2
        FROM (
            SELECT first_sequence, keys_swept_to
            FROM core_archive_part
            WHERE last_sequence >= ?2
            ORDER BY last_sequence
            LIMIT 1)
        WHERE keys_swept_to IS NOT NULL AND first_sequence <= ?2 AND ?1 <= ?2),
        (SELECT max(sequence_number) FROM core_archived_event WHERE sequence_number BETWEEN ?1 AND ?2), 0);

-- name: ascending
-- ?1 first, ?2 last, ?3 type, ?4 origin, ?5 correlation, ?6 tenant, ?7 aggregate type, ?8 aggregate key, ?9 from, ?10
-- to.
-- No locks. Index: the primary key.
SELECT e.sequence_number, e.event_id, e.payload
FROM core_event_log e NOT INDEXED
WHERE e.sequence_number BETWEEN ?1 AND ?2
    AND (?3 IS NULL OR e.tipo = ?3)
    AND (?4 IS NULL OR e.origem = ?4)
    AND (?5 IS NULL OR e.correlacao_id = ?5)
    AND (?6 IS NULL OR e.tenant_id = ?6)
    AND (?7 IS NULL OR e.aggregate_type = ?7)
    AND (?8 IS NULL OR e.aggregate_key = ?8)
    AND (?9 IS NULL OR e.timestamp >= ?9)
    AND (?10 IS NULL OR e.timestamp <= ?10)
ORDER BY e.sequence_number;

-- name: descending
-- As ascending. No locks. Index: the primary key.
SELECT e.sequence_number, e.event_id, e.payload
FROM core_event_log e NOT INDEXED
WHERE e.sequence_number BETWEEN ?1 AND ?2
    AND (?3 IS NULL OR e.tipo = ?3)
    AND (?4 IS NULL OR e.origem = ?4)
    AND (?5 IS NULL OR e.correlacao_id = ?5)
    AND (?6 IS NULL OR e.tenant_id = ?6)
    AND (?7 IS NULL OR e.aggregate_type = ?7)
    AND (?8 IS NULL OR e.aggregate_key = ?8)
    AND (?9 IS NULL OR e.timestamp >= ?9)
    AND (?10 IS NULL OR e.timestamp <= ?10)
ORDER BY e.sequence_number DESC;

-- name: audit_within_limit
-- ?1 to ?6 an audit row, ?7 the limit. Needs the write transaction. Index: core_audit_log_created_at_idx.
INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
SELECT ?1, ?2, ?3, ?4, ?5, ?6
WHERE (
    SELECT count(*)
    FROM core_audit_log a
    WHERE a.created_at > strftime('%Y-%m-%dT%H:%M:%f', 'now', '-1 minute')
        AND +a.action = ?4
        AND a.user_name = ?5) < ?7;
