-- Subject keys and grants to open sealed fields. Parameters and columns are texts.

-- name: keys_of_subject
-- Index: the table itself.
SELECT k.subject_id, k.key_id, k.kid, k.wrapped, k.created_at, k.erased_at
FROM core_subject_key k
WHERE k.subject_id = ?1;

-- name: keys_state
-- Index: both tables themselves.
SELECT (SELECT value FROM core_subject_key_state WHERE name = 'epoch'),
    (SELECT key_id FROM core_subject_key WHERE subject_id = ?1 AND key_id = ?2),
    (SELECT value FROM core_subject_key_state WHERE name = 'ledger_keys');

-- name: keys_stale
-- Index: the table itself.
SELECT k.subject_id, k.key_id, k.kid, k.wrapped, k.created_at, k.erased_at
FROM core_subject_key k
WHERE k.kid <> ?1 AND k.subject_id > ?2
ORDER BY k.subject_id
LIMIT CAST(?3 AS INTEGER);

-- name: keys_count
-- Reads the whole table, without an index.
SELECT kid, count(*)
FROM core_subject_key
WHERE subject_id <> hex(zeroblob(16))
GROUP BY kid;

-- name: secure_delete
-- Takes no lock. Makes this connection overwrite deleted content with zeros; Debian's SQLite does so by default.
PRAGMA secure_delete = ON;

-- name: log_appendable
-- SQLite has no roles. Reads no table, and needs no index.
SELECT 'yes';

-- name: keys_logged
-- SQLite has no statement log. Reads no table, and needs no index.
SELECT 'yes' WHERE false;

-- name: keys_expire_caches
-- Needs the write transaction. Index: the table itself.
INSERT INTO core_subject_key_state (name, value)
VALUES ('epoch', ?1)
ON CONFLICT (name) DO UPDATE
SET value = excluded.value;

-- name: keys_insert
-- Needs the write transaction. Unique index: core_subject_key_live_idx.
INSERT INTO core_subject_key (subject_id, key_id, kid, wrapped, created_at)
SELECT json_extract(value, '$[0]'), json_extract(value, '$[1]'), json_extract(value, '$[2]'),
    json_extract(value, '$[3]'), strftime('%Y-%m-%dT%H:%M:%fZ')
FROM json_each(?1)
WHERE true
ON CONFLICT DO NOTHING;

-- name: keys_of_subjects
-- Index: the table itself, one seek per subject.
SELECT k.subject_id, k.key_id, k.kid, k.wrapped, k.created_at, k.erased_at
FROM json_each(?1) b
CROSS JOIN core_subject_key k ON k.subject_id = json_extract(b.value, '$[0]');

-- name: keys_rewrap
-- Needs the write transaction. An upsert of rows that exist, because UPDATE FROM may scan. A key that was erased
-- meanwhile stays erased.
-- Index: the table itself.
INSERT INTO core_subject_key (subject_id, key_id, kid, wrapped, created_at)
SELECT k.subject_id, k.key_id, json_extract(b.value, '$[2]'), json_extract(b.value, '$[3]'), k.created_at
FROM json_each(?1) b
CROSS JOIN core_subject_key k
    ON k.subject_id = json_extract(b.value, '$[0]') AND k.key_id = json_extract(b.value, '$[1]')
WHERE k.wrapped IS NOT NULL
ON CONFLICT (subject_id, key_id) DO UPDATE
SET kid = excluded.kid, wrapped = excluded.wrapped;

-- name: resealed_drop
-- In the transaction of keys_erase, with its parameters. Index: the table itself.
DELETE FROM core_resealed_value
WHERE ?3 IS NULL AND subject_id IN (SELECT json_extract(value, '$[0]') FROM json_each(?1));

-- name: resealed_keys_keep
-- In the transaction of keys_erase, with its parameters. Index: both tables themselves.
INSERT INTO core_resealed_value (subject_id, key_id, event_id, under_key, ciphertext)
SELECT k.subject_id, k.key_id, '', k.kid, k.wrapped
FROM json_each(?1) b
CROSS JOIN core_subject_key k
    ON k.subject_id = json_extract(b.value, '$[0]') AND k.key_id = json_extract(b.value, '$[1]')
WHERE ?3 IS NOT NULL AND k.wrapped IS NOT NULL
ON CONFLICT DO NOTHING;

-- name: keys_erase
-- Needs the write transaction. A key that a restore lost gets a row too. Index: the table itself.
INSERT INTO core_subject_key (subject_id, key_id, created_at, erased_at)
SELECT json_extract(value, '$[0]'), json_extract(value, '$[1]'), strftime('%Y-%m-%dT%H:%M:%fZ'),
    json_extract(value, '$[2]')
FROM json_each(?1)
WHERE true
ON CONFLICT (subject_id, key_id) DO UPDATE
SET kid = NULL, wrapped = NULL,
    erased_at = iif(julianday(erased_at) >= julianday(excluded.erased_at), erased_at, excluded.erased_at);

-- name: epoch_set
-- In the transaction of keys_erase, with its parameters. Index: the table itself.
INSERT INTO core_subject_key_state (name, value)
VALUES ('epoch', ?2)
ON CONFLICT (name) DO UPDATE
SET value = excluded.value;

-- name: key_store_bound
-- Index: the table itself.
SELECT value FROM core_subject_key_state WHERE name = 'key_store';

-- name: key_store_bind
-- Needs the write transaction. Index: the table itself.
INSERT INTO core_subject_key_state (name, value)
VALUES ('key_store', ?1)
ON CONFLICT DO NOTHING;

-- name: grants_list
-- Index: the table itself.
SELECT colonia, tipo, granted_by, reason, granted_at
FROM core_sealed_grant
ORDER BY colonia, tipo;

-- name: grant_put
-- Needs the write transaction. Index: the table itself.
INSERT INTO core_sealed_grant (colonia, tipo, granted_by, reason, granted_at)
VALUES (?1, ?2, ?3, ?4, strftime('%Y-%m-%dT%H:%M:%fZ'))
ON CONFLICT (colonia, tipo) DO UPDATE
SET granted_by = excluded.granted_by, reason = excluded.reason, granted_at = excluded.granted_at;

-- name: grant_delete
-- Needs the write transaction. Index: the table itself.
DELETE FROM core_sealed_grant WHERE colonia = ?1 AND tipo = ?2;

-- name: keys_erased
-- Index: the table itself.
SELECT k.subject_id, k.key_id, k.kid, k.wrapped, k.created_at, k.erased_at
FROM core_subject_key k
WHERE k.erased_at IS NOT NULL AND (k.subject_id, k.key_id) > (?1, ?2)
ORDER BY k.subject_id, k.key_id
LIMIT CAST(?3 AS INTEGER);

-- name: state_get
-- Index: the table itself.
SELECT value FROM core_subject_key_state WHERE name = ?1;

-- name: state_put
-- Needs the write transaction. Index: the table itself.
INSERT INTO core_subject_key_state (name, value)
VALUES (?1, ?2)
ON CONFLICT (name) DO UPDATE
SET value = excluded.value;

-- name: erasure_clock
-- Reads no table, and needs no index.
SELECT strftime('%Y-%m-%dT%H:%M:%fZ');

-- name: erasures_audit
-- Needs the write transaction. No index is read.
INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
SELECT 'subject', json_extract(value, '$[0]'), ?2, ?3, ?4, json_extract(value, '$[1]')
FROM json_each(?1);

-- name: tombstones_present
-- Index: the log's and the archive's on event_id, one seek per id.
SELECT json_extract(b.value, '$[0]')
FROM json_each(?1) b
WHERE EXISTS (SELECT 1 FROM core_event_log e WHERE e.event_id = json_extract(b.value, '$[1]'))
    OR EXISTS (SELECT 1 FROM core_archived_event a WHERE a.event_id = json_extract(b.value, '$[1]'));

-- name: log_sequence_at
-- Index: both tables themselves, backwards over the events since that time.
SELECT sequence_number
FROM core_event_position
WHERE julianday(criado_em) <= julianday(?1)
ORDER BY sequence_number DESC
LIMIT 1;

-- name: log_newest_sealed
-- Index: the table itself, backwards.
SELECT sequence_number
FROM (
    SELECT sequence_number, typeof(sealed) AS kind
    FROM core_event_log
    ORDER BY sequence_number DESC
    LIMIT CAST(?1 AS INTEGER))
WHERE kind <> 'null'
ORDER BY sequence_number
LIMIT 1;

-- name: ledger_lines
-- Index: the table itself.
SELECT line_number, line
FROM core_erasure_ledger
WHERE line_number >= CAST(?1 AS INTEGER)
ORDER BY line_number
LIMIT CAST(?2 AS INTEGER);

-- name: ledger_append
-- Needs the write transaction. Index: the table itself.
INSERT INTO core_erasure_ledger (line) SELECT value FROM json_each(?1) ORDER BY key;

-- name: erased_mentions
-- Reads one row for each erasure of mentions, and needs no index.
SELECT subject_id, digest, value_size, key_id, erased_ms FROM core_erased_mention;

-- name: erased_mention_put
-- Needs the write transaction. Index: the table itself.
INSERT INTO core_erased_mention (subject_id, digest, value_size, key_id, erased_ms)
VALUES (?1, ?2, ?3, ?4, ?5)
ON CONFLICT (digest, subject_id) DO UPDATE
SET key_id = excluded.key_id, erased_ms = excluded.erased_ms
WHERE erased_ms < excluded.erased_ms;

-- name: resealed_get
-- The value sorts before the key. Index: the table itself.
SELECT event_id, under_key, ciphertext
FROM core_resealed_value
WHERE subject_id = ?1 AND key_id = ?2 AND event_id IN (?3, '')
ORDER BY event_id DESC
LIMIT 1;

-- name: resealed_keys
-- Index: the table itself, one seek per key.
SELECT json_extract(b.value, '$[0]')
FROM json_each(?1) b
WHERE EXISTS (
    SELECT 1
    FROM core_resealed_value v
    WHERE v.subject_id = json_extract(b.value, '$[1]')
        AND v.key_id = json_extract(b.value, '$[2]')
        AND v.event_id = '');

-- name: resealed_put
-- Needs the write transaction. Index: the table itself.
INSERT INTO core_resealed_value (subject_id, key_id, event_id, under_key, ciphertext)
VALUES (?1, ?2, ?3, ?4, ?5)
ON CONFLICT DO NOTHING;

-- name: resealed_log_done
-- In the transaction of resealed_keys_drop, with its parameters. Index: the table itself.
INSERT INTO core_resealed_value (subject_id, key_id, event_id, under_key, ciphertext)
SELECT json_extract(value, '$[0]'), json_extract(value, '$[1]'), ?2, '', ''
FROM json_each(?1)
WHERE true
ON CONFLICT DO NOTHING;

-- name: resealed_keys_drop
-- Needs the write transaction. Index: the table itself; the few states are read whole.
DELETE FROM core_resealed_value
WHERE (event_id = '' OR event_id LIKE 'log %')
    AND (subject_id, key_id) IN (
        SELECT json_extract(b.value, '$[0]'), json_extract(b.value, '$[1]')
        FROM json_each(?1) b
        WHERE NOT EXISTS (
            SELECT 1
            FROM core_subject_key_state s
            WHERE s.name LIKE 'log %'
                AND NOT EXISTS (
                    SELECT 1
                    FROM core_resealed_value d
                    WHERE d.subject_id = json_extract(b.value, '$[0]')
                        AND d.key_id = json_extract(b.value, '$[1]')
                        AND d.event_id = s.name)));

-- name: resealed_keys_count
-- Reads the whole table, which is small, without an index.
SELECT count(*) FROM core_resealed_value WHERE event_id = '';

-- name: state_add
-- Needs the write transaction. Index: the table itself.
INSERT INTO core_subject_key_state (name, value) VALUES (?1, ?2) ON CONFLICT DO NOTHING;
