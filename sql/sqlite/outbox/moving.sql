-- name: held_by
-- ?1 aggregate, ?2 sequence: who else delivers its type; no row: nobody. Index: outbox_message_pkey.
SELECT h.holder
FROM {{p}}outbox_message m
JOIN {{p}}outbox_path h ON h.type_pattern = m.message_type
    OR (substr(h.type_pattern, -1) = '*'
        AND substr(m.message_type, 1, length(h.type_pattern) - 1) =
            substr(h.type_pattern, 1, length(h.type_pattern) - 1))
WHERE m.aggregate_id = ?1 AND m.aggregate_sequence = ?2
LIMIT 1;

-- name: path_put
-- ?1 pattern, ?2 holder, ?3 now_us, ?4 user, ?5 reason. No change: it is held.
INSERT INTO {{p}}outbox_path (type_pattern, holder, held_us, user_name, reason)
VALUES (?1, ?2, ?3, ?4, ?5)
ON CONFLICT DO NOTHING;

-- name: path_holder
-- ?1 pattern.
SELECT holder FROM {{p}}outbox_path WHERE type_pattern = ?1;

-- name: path_drop
-- ?1 pattern.
DELETE FROM {{p}}outbox_path WHERE type_pattern = ?1;

-- name: paths
SELECT type_pattern, holder, held_us, user_name, reason
FROM {{p}}outbox_path
ORDER BY type_pattern;

-- name: path_importing
-- ?1 holder, ?2 1 while an import puts its rows in.
UPDATE {{p}}outbox_path SET importing = ?2 WHERE holder = ?1;

-- name: path_wake
-- ?1 now_us. Every lane that a relay put aside; reads all lanes once.
UPDATE {{p}}outbox_lane
SET due_us = ?1, error_code = NULL, error_text = NULL
WHERE state = 'R' AND error_code = 'PATH_HELD';

-- name: import_get
-- ?1 name. After `closed`: whether the cut is copied.
SELECT holder, mapping, cut, position, total, imported, finished_us, closed, cut IS NULL OR cut IS position, digest
FROM {{p}}outbox_import
WHERE name = ?1;

-- name: imports_of
-- ?1 holder.
SELECT name, finished_us, imported, digest, reread
FROM {{p}}outbox_import
WHERE holder = ?1
ORDER BY name;

-- name: import_put
-- ?1 name, ?2 holder, ?3 mapping, ?4 cut, ?5 total, ?6 now_us, ?7 user, ?8 reason.
INSERT INTO {{p}}outbox_import (name, holder, mapping, cut, total, started_us, user_name, reason)
VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8);

-- name: import_cut
-- ?1 name, ?2 cut, ?3 total.
UPDATE {{p}}outbox_import SET cut = ?2, total = ?3, finished_us = NULL WHERE name = ?1;

-- name: imports_close
-- ?1 holder, before the path that is taken goes: only with its last one.
UPDATE {{p}}outbox_import
SET closed = 1
WHERE holder = ?1 AND finished_us IS NOT NULL AND (SELECT count(*) FROM {{p}}outbox_path h WHERE h.holder = ?1) = 1;

-- name: import_holds
-- ?1 type. Within a batch: whether the import's holder still has its path. A missing type is for the enqueue to refuse.
SELECT ?1 IS NULL OR EXISTS (SELECT 1 FROM {{p}}outbox_path h WHERE h.importing AND (h.type_pattern = ?1
    OR h.type_pattern = substr(?1, 1, length(h.type_pattern) - 1) || '*'));

-- name: import_follows
-- ?1 name, ?2 tenant, ?3 aggregate type, ?4 key, after the row's enqueue. No change: not all messages before it are
-- this import's.
INSERT OR REPLACE INTO {{p}}outbox_import_aggregate (aggregate_id, name, imported)
SELECT a.aggregate_id, ?1, a.last_sequence
FROM {{p}}outbox_aggregate a
WHERE a.tenant_id = ?2
    AND a.aggregate_type = ?3
    AND a.aggregate_key = ?4
    AND a.last_sequence = max((SELECT s.minimum_sequence FROM {{p}}outbox_state s),
        coalesce((
            SELECT s.first_sequence
            FROM {{p}}outbox_state s
            WHERE NOT EXISTS (SELECT 1 FROM {{p}}outbox_purged p WHERE p.aggregate_id = a.aggregate_id)
                AND NOT EXISTS (
                    SELECT 1
                    FROM {{p}}outbox_message m
                    WHERE m.aggregate_id = a.aggregate_id AND m.aggregate_sequence < a.last_sequence)),
            1),
        1
            + coalesce((
                SELECT b.imported
                FROM {{p}}outbox_import_aggregate b
                WHERE b.aggregate_id = a.aggregate_id AND b.name = ?1),
                0));

-- name: import_at
-- ?1 name, ?2 position, ?3 rows more, ?4 the digest with them.
UPDATE {{p}}outbox_import
SET position = ?2, imported = imported + ?3, digest = ?4
WHERE name = ?1;

-- name: import_done
-- ?1 name, ?2 now_us, ?3 the query that reads again.
UPDATE {{p}}outbox_import SET finished_us = ?2, reread = ?3 WHERE name = ?1;

-- name: delivered
-- ?1 aggregate, ?2 destination, ?3 first sequence, ?4 last, ?5 now_us. In the transaction that settles it.
INSERT INTO {{p}}outbox_delivery (aggregate_id, destination, sequence_from, sequence_to, delivered_us)
VALUES (?1, ?2, ?3, ?4, ?5)
ON CONFLICT DO NOTHING;
