-- Subject keys and grants to open sealed fields. Parameters and columns are texts; src/store/subjects.h lists them.

-- name: keys_of_subject
-- No locks. Index: subject_key_pkey.
SELECT k.subject_id, k.key_id, k.kid, k.wrapped, pg_catalog.to_char(k.created_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'),
    pg_catalog.to_char(k.erased_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"')
FROM core.subject_key k WHERE k.subject_id = $1::text;

-- name: keys_state
-- No locks. Index: subject_key_state_pkey, subject_key_pkey.
SELECT (SELECT s.value FROM core.subject_key_state s WHERE s.name = 'epoch'),
    (SELECT k.key_id FROM core.subject_key k WHERE k.subject_id = $1::text AND k.key_id = $2::text);

-- name: keys_stale
-- No locks. Index: subject_key_live_idx.
SELECT k.subject_id, k.key_id, k.kid, k.wrapped, pg_catalog.to_char(k.created_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'),
    pg_catalog.to_char(k.erased_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"')
FROM core.subject_key k WHERE k.erased_at IS NULL AND k.kid <> $1::text AND k.subject_id > $2::text
ORDER BY k.subject_id LIMIT $3::text::int8;

-- name: keys_count
-- No locks. Reads the whole table, without an index.
SELECT k.kid, pg_catalog.count(*)::text FROM core.subject_key k WHERE k.subject_id <> pg_catalog.repeat('0', 32) GROUP BY k.kid;

-- name: log_appendable
-- No locks. Reads only the catalog, and needs no index.
SELECT 'yes'::text WHERE pg_catalog.has_column_privilege('core.event_log', 'event_id', 'INSERT');

-- name: keys_begin_current
-- No locks. Index: subject_key_state_pkey.
SELECT s.value FROM core.subject_key_state s WHERE s.name = 'first_format';

-- name: keys_logged
-- No locks. Reads only this session's settings, and needs no index. An extension that is not loaded has no settings.
SELECT 'yes'::text WHERE pg_catalog.current_setting('log_parameter_max_length_on_error') <> '0'
    OR pg_catalog.current_setting('pgaudit.log_parameter', true) = 'on'
    OR pg_catalog.current_setting('log_parameter_max_length') <> '0' AND (
        pg_catalog.current_setting('log_statement') IN ('mod', 'all')
        OR pg_catalog.current_setting('log_min_duration_statement') <> '-1'
        OR pg_catalog.current_setting('log_min_duration_sample') <> '-1'
        OR pg_catalog.current_setting('log_transaction_sample_rate') <> '0')
    OR pg_catalog.current_setting('auto_explain.log_min_duration', true) <> '-1';

-- name: keys_hide_parameters
-- No locks, no index. Keeps wrapped keys out of the server's log for this transaction, as far as the role may.
SELECT pg_catalog.set_config(s.name, '0', true) FROM (VALUES ('log_parameter_max_length_on_error'), ('log_parameter_max_length')) s (name)
WHERE s.name = 'log_parameter_max_length_on_error' OR pg_catalog.current_setting('is_superuser') = 'on';

-- name: keys_expire_caches
-- Locks the epoch's row. Index: subject_key_state_pkey.
INSERT INTO core.subject_key_state (name, value) VALUES ('epoch', $1::text) ON CONFLICT (name) DO UPDATE SET value = excluded.value;

-- name: keys_insert
-- Waits for a transaction that inserts a key of the same subject; the order prevents deadlocks. Index: subject_key_live_idx.
INSERT INTO core.subject_key (subject_id, key_id, kid, wrapped)
SELECT b.k ->> 0, b.k ->> 1, b.k ->> 2, b.k ->> 3 FROM pg_catalog.jsonb_array_elements($1::text::jsonb) b (k) ORDER BY 1
ON CONFLICT DO NOTHING;

-- name: keys_live
-- No locks. A statement of its own, so that it sees the keys that keys_insert waited for. Index: subject_key_live_idx, one descent per subject.
SELECT k.subject_id, k.key_id, k.kid, k.wrapped, pg_catalog.to_char(k.created_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'),
    pg_catalog.to_char(k.erased_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"')
FROM pg_catalog.jsonb_array_elements($1::text::jsonb) b (k)
CROSS JOIN LATERAL (SELECT * FROM core.subject_key l WHERE l.subject_id = b.k ->> 0 AND l.erased_at IS NULL LIMIT 1) k;

-- name: keys_rewrap
-- Locks the rows that it changes. A key that was erased meanwhile stays erased. Index: subject_key_pkey.
UPDATE core.subject_key k SET kid = b.k ->> 2, wrapped = b.k ->> 3 FROM pg_catalog.jsonb_array_elements($1::text::jsonb) b (k)
WHERE k.subject_id = b.k ->> 0 AND k.key_id = b.k ->> 1 AND k.erased_at IS NULL;

-- name: key_erase
-- Locks the key's row and the epoch's. A key that a restore lost gets a row too. Index: subject_key_pkey, subject_key_state_pkey.
WITH erased AS (
    INSERT INTO core.subject_key AS k (subject_id, key_id, erased_at) VALUES ($1::text, $2::text, $3::text::timestamptz)
    ON CONFLICT (subject_id, key_id) DO UPDATE SET kid = NULL, wrapped = NULL, erased_at = coalesce(k.erased_at, excluded.erased_at))
INSERT INTO core.subject_key_state (name, value) VALUES ('epoch', $4::text) ON CONFLICT (name) DO UPDATE SET value = excluded.value;

-- name: key_store_bound
-- No locks. Index: subject_key_state_pkey.
SELECT s.value FROM core.subject_key_state s WHERE s.name = 'key_store';

-- name: key_store_bind
-- Locks the row that it inserts. Index: subject_key_state_pkey.
INSERT INTO core.subject_key_state (name, value) VALUES ('key_store', $1::text) ON CONFLICT DO NOTHING;

-- name: sealed_grants_list
-- No locks. Reads the whole table, which is small, without an index.
SELECT g.colonia, g.tipo, g.granted_by, g.reason, pg_catalog.to_char(g.granted_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"')
FROM core.sealed_grant g ORDER BY g.colonia COLLATE "C", g.tipo COLLATE "C";

-- name: sealed_grant_put
-- Locks the grant's row. Index: sealed_grant_pkey.
INSERT INTO core.sealed_grant (colonia, tipo, granted_by, reason) VALUES ($1::text, $2::text, $3::text, $4::text)
ON CONFLICT (colonia, tipo) DO UPDATE SET granted_by = excluded.granted_by, reason = excluded.reason, granted_at = excluded.granted_at;

-- name: sealed_grant_delete
-- Locks the grant's row. Index: sealed_grant_pkey.
DELETE FROM core.sealed_grant g WHERE g.colonia = $1::text AND g.tipo = $2::text;
