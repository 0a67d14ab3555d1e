-- Subject keys and grants to open sealed fields. Parameters and columns are texts; src/store/subjects.h lists them.

-- name: keys_of_subject
-- Index: the table itself.
SELECT k.subject_id, k.key_id, k.kid, k.wrapped, k.created_at, k.erased_at FROM core_subject_key k WHERE k.subject_id = ?1;

-- name: keys_state
-- Index: both tables themselves.
SELECT (SELECT value FROM core_subject_key_state WHERE name = 'epoch'), (SELECT key_id FROM core_subject_key WHERE subject_id = ?1 AND key_id = ?2);

-- name: keys_stale
-- Index: the table itself.
SELECT k.subject_id, k.key_id, k.kid, k.wrapped, k.created_at, k.erased_at FROM core_subject_key k
WHERE k.kid <> ?1 AND k.subject_id > ?2 ORDER BY k.subject_id LIMIT CAST(?3 AS INTEGER);

-- name: keys_count
-- Reads the whole table, without an index.
SELECT kid, count(*) FROM core_subject_key WHERE subject_id <> hex(zeroblob(16)) GROUP BY kid;

-- name: secure_delete
-- Takes no lock. Makes this connection overwrite deleted content with zeros; Debian's SQLite does so by default.
PRAGMA secure_delete = ON;

-- name: log_appendable
-- SQLite has no roles. Reads no table, and needs no index.
SELECT 'yes';

-- name: keys_begin_current
-- Index: the table itself.
SELECT value FROM core_subject_key_state WHERE name = 'first_format';

-- name: keys_logged
-- SQLite has no statement log. Reads no table, and needs no index.
SELECT 'yes' WHERE false;

-- name: keys_expire_caches
-- Needs the write transaction. Index: the table itself.
INSERT INTO core_subject_key_state (name, value) VALUES ('epoch', ?1) ON CONFLICT (name) DO UPDATE SET value = excluded.value;

-- name: keys_insert
-- Needs the write transaction. Unique index: core_subject_key_live_idx.
INSERT INTO core_subject_key (subject_id, key_id, kid, wrapped, created_at)
SELECT json_extract(value, '$[0]'), json_extract(value, '$[1]'), json_extract(value, '$[2]'), json_extract(value, '$[3]'), strftime('%Y-%m-%dT%H:%M:%fZ')
FROM json_each(?1) WHERE true ON CONFLICT DO NOTHING;

-- name: keys_live
-- Index: the table itself, one seek per subject.
SELECT k.subject_id, k.key_id, k.kid, k.wrapped, k.created_at, k.erased_at
FROM json_each(?1) b CROSS JOIN core_subject_key k ON k.subject_id = json_extract(b.value, '$[0]') WHERE k.wrapped IS NOT NULL;

-- name: keys_rewrap
-- Needs the write transaction. An upsert of rows that exist, because UPDATE FROM may scan. A key that was erased meanwhile stays erased.
-- Index: the table itself.
INSERT INTO core_subject_key (subject_id, key_id, kid, wrapped, created_at)
SELECT k.subject_id, k.key_id, json_extract(b.value, '$[2]'), json_extract(b.value, '$[3]'), k.created_at
FROM json_each(?1) b CROSS JOIN core_subject_key k ON k.subject_id = json_extract(b.value, '$[0]') AND k.key_id = json_extract(b.value, '$[1]')
WHERE k.wrapped IS NOT NULL ON CONFLICT (subject_id, key_id) DO UPDATE SET kid = excluded.kid, wrapped = excluded.wrapped;

-- name: key_erase
-- Needs the write transaction. A key that a restore lost gets a row too. Index: the table itself.
INSERT INTO core_subject_key (subject_id, key_id, created_at, erased_at) VALUES (?1, ?2, strftime('%Y-%m-%dT%H:%M:%fZ'), ?3)
ON CONFLICT (subject_id, key_id) DO UPDATE SET kid = NULL, wrapped = NULL, erased_at = coalesce(erased_at, excluded.erased_at);

-- name: epoch_set
-- In the transaction of key_erase, with its parameters. Index: the table itself.
INSERT INTO core_subject_key_state (name, value) VALUES ('epoch', ?4) ON CONFLICT (name) DO UPDATE SET value = excluded.value;

-- name: key_store_bound
-- Index: the table itself.
SELECT value FROM core_subject_key_state WHERE name = 'key_store';

-- name: key_store_bind
-- Needs the write transaction. Index: the table itself.
INSERT INTO core_subject_key_state (name, value) VALUES ('key_store', ?1) ON CONFLICT DO NOTHING;

-- name: grants_list
-- Index: the table itself.
SELECT colonia, tipo, granted_by, reason, granted_at FROM core_sealed_grant ORDER BY colonia, tipo;

-- name: grant_put
-- Needs the write transaction. Index: the table itself.
INSERT INTO core_sealed_grant (colonia, tipo, granted_by, reason, granted_at) VALUES (?1, ?2, ?3, ?4, strftime('%Y-%m-%dT%H:%M:%fZ'))
ON CONFLICT (colonia, tipo) DO UPDATE SET granted_by = excluded.granted_by, reason = excluded.reason, granted_at = excluded.granted_at;

-- name: grant_delete
-- Needs the write transaction. Index: the table itself.
DELETE FROM core_sealed_grant WHERE colonia = ?1 AND tipo = ?2;
