-- name: inbox_find
-- ?1 tenant, ?2 consumer, ?3 message.
SELECT payload_sha256, result
FROM {{p}}inbox_message
WHERE tenant_id = ?1 AND consumer = ?2 AND message_id = ?3;

-- name: inbox_put
-- ?1 tenant, ?2 consumer, ?3 message, ?4 digest, ?5 now_us.
INSERT INTO {{p}}inbox_message (tenant_id, consumer, message_id, payload_sha256, accepted_us)
VALUES (?1, ?2, ?3, ?4, ?5);

-- name: inbox_last
-- ?1 tenant, ?2 consumer, ?3 aggregate type, ?4 key.
SELECT last_sequence
FROM {{p}}inbox_order
WHERE tenant_id = ?1 AND consumer = ?2 AND aggregate_type = ?3 AND aggregate_key = ?4;

-- name: inbox_advance
-- ?1 tenant, ?2 consumer, ?3 aggregate type, ?4 key, ?5 sequence.
INSERT INTO {{p}}inbox_order (tenant_id, consumer, aggregate_type, aggregate_key, last_sequence)
VALUES (?1, ?2, ?3, ?4, ?5)
ON CONFLICT (tenant_id, consumer, aggregate_type, aggregate_key) DO UPDATE
SET last_sequence = excluded.last_sequence;

-- name: inbox_result
-- ?1 tenant, ?2 consumer, ?3 message, ?4 result. A result that was kept stays: repeats were told it.
UPDATE {{p}}inbox_message
SET result = ?4
WHERE tenant_id = ?1 AND consumer = ?2 AND message_id = ?3 AND result IS NULL;

-- name: inbox_repeat
-- ?1 tenant, ?2 consumer, ?3 message, ?4 outcome, ?5 digest, ?6 now_us.
INSERT INTO {{p}}inbox_repeat (tenant_id, consumer, message_id, outcome, payload_sha256, at_us)
VALUES (?1, ?2, ?3, ?4, ?5, ?6);

-- name: inbox_list
-- ?1 tenant, ?2 consumer, ?3 message, NULL: any; ?4 limit; behind ?5 time, ?6 tenant, ?7 consumer, ?8 message; ?5 past
-- all times: from the beginning.
-- Index: inbox_message_accepted_idx; a message's id alone is looked up under every (tenant, consumer) by
-- inbox_message_pkey, an entry or two for each of those. Of the result only its size.
WITH RECURSIVE place (tenant_id, consumer) AS (
    SELECT *
    FROM (
        SELECT m.tenant_id, m.consumer
        FROM {{p}}inbox_message m
        WHERE ?3 IS NOT NULL
        ORDER BY m.tenant_id, m.consumer
        LIMIT 1)
    UNION ALL
    SELECT (
        SELECT m.tenant_id
        FROM {{p}}inbox_message m
        WHERE (m.tenant_id, m.consumer) > (q.tenant_id, q.consumer)
        ORDER BY m.tenant_id, m.consumer
        LIMIT 1),
        (
            SELECT m.consumer
            FROM {{p}}inbox_message m
            WHERE (m.tenant_id, m.consumer) > (q.tenant_id, q.consumer)
            ORDER BY m.tenant_id, m.consumer
            LIMIT 1)
    FROM place q
    WHERE q.tenant_id IS NOT NULL
), found AS (
    SELECT *
    FROM (
        SELECT m.*
        FROM {{p}}inbox_message m
        WHERE ?3 IS NULL
            AND (?1 IS NULL OR m.tenant_id = ?1)
            AND (?2 IS NULL OR m.consumer = ?2)
            AND m.accepted_us <= ?5
            AND (m.accepted_us < ?5 OR (m.tenant_id, m.consumer, m.message_id) > (?6, ?7, ?8))
        ORDER BY m.accepted_us DESC, m.tenant_id, m.consumer, m.message_id
        LIMIT ?4)
    UNION ALL
    SELECT *
    FROM (
        SELECT m.*
        FROM place q
        CROSS JOIN {{p}}inbox_message m ON m.tenant_id = q.tenant_id AND m.consumer = q.consumer AND m.message_id = ?3
        WHERE (?1 IS NULL OR q.tenant_id = ?1)
            AND (?2 IS NULL OR q.consumer = ?2)
            AND m.accepted_us <= ?5
            AND (m.accepted_us < ?5 OR (m.tenant_id, m.consumer, m.message_id) > (?6, ?7, ?8))
        ORDER BY m.accepted_us DESC, m.tenant_id, m.consumer
        LIMIT ?4)
)
SELECT i.tenant_id, i.consumer, i.message_id, i.payload_sha256, i.accepted_us, length(CAST(i.result AS BLOB)), (
    SELECT count(*)
    FROM {{p}}inbox_repeat r
    WHERE r.tenant_id = i.tenant_id
        AND r.consumer = i.consumer
        AND r.message_id = i.message_id
        AND r.outcome = 'duplicate'),
    (
        SELECT count(*)
        FROM {{p}}inbox_repeat r
        WHERE r.tenant_id = i.tenant_id
            AND r.consumer = i.consumer
            AND r.message_id = i.message_id
            AND r.outcome = 'conflict')
FROM found i
ORDER BY i.accepted_us DESC, i.tenant_id, i.consumer, i.message_id;

-- name: inbox_conflicts
-- ?1 tenant, ?2 consumer, ?3 message, NULL: any; ?4 limit; ?5 ids below this.
-- Index: inbox_repeat_conflict_idx; a message's id alone as in inbox_list, by inbox_repeat_message_idx.
WITH RECURSIVE place (tenant_id, consumer) AS (
    SELECT *
    FROM (
        SELECT m.tenant_id, m.consumer
        FROM {{p}}inbox_repeat m
        WHERE ?3 IS NOT NULL
        ORDER BY m.tenant_id, m.consumer
        LIMIT 1)
    UNION ALL
    SELECT (
        SELECT m.tenant_id
        FROM {{p}}inbox_repeat m
        WHERE (m.tenant_id, m.consumer) > (q.tenant_id, q.consumer)
        ORDER BY m.tenant_id, m.consumer
        LIMIT 1),
        (
            SELECT m.consumer
            FROM {{p}}inbox_repeat m
            WHERE (m.tenant_id, m.consumer) > (q.tenant_id, q.consumer)
            ORDER BY m.tenant_id, m.consumer
            LIMIT 1)
    FROM place q
    WHERE q.tenant_id IS NOT NULL
), found AS (
    SELECT *
    FROM (
        SELECT r.*
        FROM {{p}}inbox_repeat r
        WHERE ?3 IS NULL
            AND r.outcome = 'conflict'
            AND (?1 IS NULL OR r.tenant_id = ?1)
            AND (?2 IS NULL OR r.consumer = ?2)
            AND r.id < ?5
        ORDER BY r.id DESC
        LIMIT ?4)
    UNION ALL
    SELECT *
    FROM (
        SELECT r.*
        FROM place q
        CROSS JOIN {{p}}inbox_repeat r
            ON r.tenant_id = q.tenant_id AND r.consumer = q.consumer AND r.message_id = ?3 AND r.outcome = 'conflict'
        WHERE (?1 IS NULL OR q.tenant_id = ?1) AND (?2 IS NULL OR q.consumer = ?2) AND r.id < ?5
        ORDER BY r.id DESC
        LIMIT ?4)
)
SELECT c.tenant_id, c.consumer, c.message_id, i.payload_sha256, i.accepted_us, c.payload_sha256, c.at_us, c.id
FROM found c
LEFT JOIN {{p}}inbox_message i ON i.tenant_id = c.tenant_id AND i.consumer = c.consumer AND i.message_id = c.message_id
ORDER BY c.id DESC;

-- name: inbox_put_ordered
-- As inbox_put; ?6 aggregate type, ?7 key, ?8 sequence.
INSERT INTO {{p}}inbox_message
    (tenant_id, consumer, message_id, payload_sha256, accepted_us, aggregate_type, aggregate_key, aggregate_sequence)
VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8);

-- name: inbox_was_purged
-- ?1 tenant, ?2 consumer, ?3 message, ?4 aggregate type, ?5 key, ?6 sequence. A row: the message can have been accepted
-- and purged.
-- Index: inbox_purged_pkey.
SELECT 1
FROM {{p}}inbox_purged_range
WHERE tenant_id = ?1
    AND consumer = ?2
    AND aggregate_type = ?4
    AND aggregate_key = ?5
    AND ?6 <= last_sequence
    AND NOT (substr(?3, 15, 1) = '7' AND ?3 BETWEEN newer_from AND newer_to);
