-- Subject keys and grants to open sealed fields. Parameters and columns are texts.

-- name: keys_of_subject
-- statement: reads
-- params: subject_id text
-- row: subject_id text, key_id text, kid text, wrapped text, created_at text, erased_at text
-- No locks. Index: subject_key_pkey.
SELECT k.subject_id, k.key_id, k.kid, k.wrapped,
    pg_catalog.to_char(k.created_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'),
    pg_catalog.to_char(k.erased_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"')
FROM core.subject_key k
WHERE k.subject_id = $1::text;

-- name: keys_state
-- statement: reads
-- params: subject_id text, key_id text
-- row: epoch text, key_id text, ledger_keys text
-- No locks. Index: subject_key_state_pkey, subject_key_pkey.
SELECT (SELECT s.value FROM core.subject_key_state s WHERE s.name = 'epoch'),
    (SELECT k.key_id FROM core.subject_key k WHERE k.subject_id = $1::text AND k.key_id = $2::text),
    (SELECT s.value FROM core.subject_key_state s WHERE s.name = 'ledger_keys');

-- name: keys_stale
-- statement: reads
-- params: kid text, after_subject text, limit text
-- row: as keys_of_subject
-- The live keys that another root key wraps.
-- No locks. Index: subject_key_live_idx.
SELECT k.subject_id, k.key_id, k.kid, k.wrapped,
    pg_catalog.to_char(k.created_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'),
    pg_catalog.to_char(k.erased_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"')
FROM core.subject_key k
WHERE k.erased_at IS NULL AND k.kid <> $1::text AND k.subject_id > $2::text
ORDER BY k.subject_id
LIMIT $3::text::int8;

-- name: keys_count
-- statement: reads
-- row: kid text, count text
-- Without the index key. A NULL kid counts the erased keys.
-- No locks. Reads the whole table, without an index.
SELECT k.kid, pg_catalog.count(*)::text
FROM core.subject_key k
WHERE k.subject_id <> pg_catalog.repeat('0', 32)
GROUP BY k.kid;

-- name: log_appendable
-- statement: reads
-- row: yes text
-- A row if this role may append events.
-- No locks. Reads only the catalog, and needs no index.
SELECT 'yes'::text
WHERE pg_catalog.has_column_privilege('core.event_log', 'event_id', 'INSERT');

-- name: keys_logged
-- statement: reads
-- row: yes text
-- A row if the server may log the parameters of statements.
-- No locks. Reads only this session's settings, and needs no index. An extension that is not loaded has no settings.
SELECT 'yes'::text
WHERE pg_catalog.current_setting('log_parameter_max_length_on_error') <> '0'
    OR pg_catalog.current_setting('pgaudit.log_parameter', true) = 'on'
    OR pg_catalog.current_setting('log_parameter_max_length') <> '0'
        AND (pg_catalog.current_setting('log_statement') IN ('mod', 'all')
            OR pg_catalog.current_setting('log_min_duration_statement') <> '-1'
            OR pg_catalog.current_setting('log_min_duration_sample') <> '-1'
            OR pg_catalog.current_setting('log_transaction_sample_rate') <> '0')
    OR pg_catalog.current_setting('auto_explain.log_min_duration', true) <> '-1';

-- name: keys_hide_parameters
-- No locks, no index. Keeps wrapped keys out of the server's log for this transaction, as far as the role may.
SELECT pg_catalog.set_config(s.name, '0', true)
FROM (VALUES ('log_parameter_max_length_on_error'), ('log_parameter_max_length')) s (name)
WHERE s.name = 'log_parameter_max_length_on_error' OR pg_catalog.current_setting('is_superuser') = 'on';

-- name: keys_expire_caches
-- statement: writes
-- params: epoch text
-- Locks the epoch's row. Index: subject_key_state_pkey.
INSERT INTO core.subject_key_state (name, value)
VALUES ('epoch', $1::text)
ON CONFLICT (name) DO UPDATE
SET value = excluded.value;

-- name: keys_insert
-- statement: writes_keys, then keys_of_subjects
-- params: as keys_of_subjects
-- row: as keys_of_subject
-- `batch` is an array of [subject_id, key_id, kid, wrapped]. A key is stored if its subject has no live one.
-- Waits for a transaction that inserts a key of the same subject; the order prevents deadlocks.
-- Index: subject_key_live_idx.
INSERT INTO core.subject_key (subject_id, key_id, kid, wrapped)
SELECT b.k ->> 0, b.k ->> 1, b.k ->> 2, b.k ->> 3
FROM pg_catalog.jsonb_array_elements($1::text::jsonb) b (k)
ORDER BY 1
ON CONFLICT DO NOTHING;

-- name: keys_of_subjects
-- statement: reads
-- params: batch json
-- row: as keys_of_subject
-- `batch` is an array of [subject_id].
-- No locks. A statement of its own, so that it sees the keys that keys_insert waited for.
-- Index: subject_key_pkey, one descent per subject.
SELECT k.subject_id, k.key_id, k.kid, k.wrapped,
    pg_catalog.to_char(k.created_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'),
    pg_catalog.to_char(k.erased_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"')
FROM pg_catalog.jsonb_array_elements($1::text::jsonb) b (k)
CROSS JOIN LATERAL (SELECT * FROM core.subject_key l WHERE l.subject_id = b.k ->> 0 OFFSET 0) k;

-- name: keys_rewrap
-- statement: writes_keys
-- params: as keys_of_subjects
-- `batch` is as for keys_insert.
-- Locks the rows that it changes. A key that was erased meanwhile stays erased. Index: subject_key_pkey.
UPDATE core.subject_key k
SET kid = b.k ->> 2, wrapped = b.k ->> 3
FROM pg_catalog.jsonb_array_elements($1::text::jsonb) b (k)
WHERE k.subject_id = b.k ->> 0 AND k.key_id = b.k ->> 1 AND k.erased_at IS NULL;

-- name: keys_erase
-- statement: erases
-- params: keys json, epoch text, keep text
-- `keys` is an array of [subject_id, key_id, erased_at]; erased_at only moves forward. With `keep` the keys move to the
-- resealed values. If it is NULL, the subjects' resealed values are deleted.
-- Locks the keys' rows in order, and then the epoch's. A key that a restore lost gets a row too.
-- Index: the three tables' primary keys.
WITH given AS (
    SELECT b.k ->> 0 AS subject_id, b.k ->> 1 AS key_id, pg_catalog.max((b.k ->> 2)::timestamptz) AS erased_at
    FROM pg_catalog.jsonb_array_elements($1::text::jsonb) b (k)
    GROUP BY 1, 2
), dropped AS (
    DELETE FROM core.resealed_value v
    WHERE $3::text IS NULL AND v.subject_id = ANY (ARRAY(SELECT g.subject_id FROM given g))
), kept AS (
    INSERT INTO core.resealed_value (subject_id, key_id, event_id, under_key, ciphertext)
    SELECT k.subject_id, k.key_id, '', k.kid, k.wrapped
    FROM given g
    JOIN core.subject_key k USING (subject_id, key_id)
    WHERE $3::text IS NOT NULL AND k.wrapped IS NOT NULL
    ON CONFLICT DO NOTHING
), erased AS (
    INSERT INTO core.subject_key AS k (subject_id, key_id, erased_at)
    SELECT g.subject_id, g.key_id, g.erased_at
    FROM given g
    ORDER BY 1, 2
    ON CONFLICT (subject_id, key_id) DO UPDATE
    SET kid = NULL, wrapped = NULL, erased_at = greatest(k.erased_at, excluded.erased_at)
    RETURNING 1
)
INSERT INTO core.subject_key_state (name, value)
SELECT 'epoch', $2::text
WHERE (SELECT pg_catalog.count(*) FROM erased) > 0
ON CONFLICT (name) DO UPDATE
SET value = excluded.value;

-- name: key_store_bound
-- statement: reads
-- row: id text
-- No locks. Index: subject_key_state_pkey.
SELECT s.value FROM core.subject_key_state s WHERE s.name = 'key_store';

-- name: key_store_bind
-- statement: writes, then key_store_bound
-- params: id text
-- row: as key_store_bound
-- The first id stays.
-- Locks the row that it inserts. Index: subject_key_state_pkey.
INSERT INTO core.subject_key_state (name, value)
VALUES ('key_store', $1::text)
ON CONFLICT DO NOTHING;

-- name: grants_list
-- statement: reads
-- row: colonia text, tipo text, granted_by text, reason text, granted_at text
-- No locks. Reads the whole table, which is small, without an index.
SELECT g.colonia, g.tipo, g.granted_by, g.reason,
    pg_catalog.to_char(g.granted_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"')
FROM core.sealed_grant g
ORDER BY g.colonia COLLATE "C", g.tipo COLLATE "C";

-- name: grant_put
-- statement: writes
-- params: colonia text, tipo text, user text, reason text
-- Locks the grant's row. Index: sealed_grant_pkey.
INSERT INTO core.sealed_grant (colonia, tipo, granted_by, reason)
VALUES ($1::text, $2::text, $3::text, $4::text)
ON CONFLICT (colonia, tipo) DO UPDATE
SET granted_by = excluded.granted_by, reason = excluded.reason, granted_at = excluded.granted_at;

-- name: grant_delete
-- statement: writes
-- params: colonia text, tipo text
-- Locks the grant's row. Index: sealed_grant_pkey.
DELETE FROM core.sealed_grant g WHERE g.colonia = $1::text AND g.tipo = $2::text;

-- name: keys_erased
-- statement: reads
-- params: after_subject text, after_key text, limit text
-- row: as keys_of_subject
-- No locks. Index: subject_key_pkey.
SELECT k.subject_id, k.key_id, k.kid, k.wrapped,
    pg_catalog.to_char(k.created_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'),
    pg_catalog.to_char(k.erased_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"')
FROM core.subject_key k
WHERE k.erased_at IS NOT NULL AND (k.subject_id, k.key_id) > ($1::text, $2::text)
ORDER BY k.subject_id, k.key_id
LIMIT $3::text::int8;

-- name: state_get
-- statement: reads
-- params: name text
-- row: value text
-- No locks. Index: subject_key_state_pkey.
SELECT s.value FROM core.subject_key_state s WHERE s.name = $1::text;

-- name: state_put
-- statement: writes
-- params: name text, value text
-- Locks its row. Index: subject_key_state_pkey.
INSERT INTO core.subject_key_state (name, value)
VALUES ($1::text, $2::text)
ON CONFLICT (name) DO UPDATE
SET value = excluded.value;

-- name: erasure_clock
-- statement: reads
-- row: now text
-- No locks. Reads no table, and needs no index.
SELECT pg_catalog.to_char(pg_catalog.clock_timestamp() AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"');

-- name: erasures_audit
-- statement: writes
-- params: subjects json, change_type text, action text, user text
-- `subjects` is an array of [subject_id, metadata].
-- No locks beyond its rows, and no index is read.
INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
SELECT 'subject', b.k ->> 0, $2::text, $3::text, $4::text, (b.k ->> 1)::jsonb
FROM pg_catalog.jsonb_array_elements($1::text::jsonb) b (k);

-- name: tombstones_present
-- statement: reads
-- params: events json
-- row: label text
-- `events` is an array of [label, event_id].
-- No locks. Index: those of event_position_of, one descent per id.
SELECT b.k ->> 0
FROM pg_catalog.jsonb_array_elements($1::text::jsonb) b (k)
WHERE EXISTS (SELECT FROM core.event_position_of((b.k ->> 1)::uuid));

-- name: log_sequence_at
-- statement: reads
-- params: time text
-- row: sequence_number text
-- The last event that was stored by then.
-- No locks. Index: the log's and the archive's primary keys, backwards over the events since that time.
SELECT e.sequence_number::text
FROM core.event_position e
WHERE e.criado_em <= $1::text::timestamptz
ORDER BY e.sequence_number DESC
LIMIT 1;

-- name: log_newest_sealed
-- statement: reads
-- params: events text
-- row: sequence_number text
-- The first sealed event among so many newest ones.
-- No locks. Index: the log's primary key, backwards.
SELECT e.sequence_number::text
FROM (
    SELECT l.sequence_number, l.sealed IS NOT NULL AS is_sealed
    FROM core.event_log l
    ORDER BY l.sequence_number DESC
    LIMIT $1::text::int8) e
WHERE e.is_sealed
ORDER BY e.sequence_number
LIMIT 1;

-- name: ledger_lines
-- statement: reads
-- params: first text, limit text
-- row: line_number text, line text
-- No locks. Index: erasure_ledger_pkey.
SELECT l.line_number::text, l.line
FROM core.erasure_ledger l
WHERE l.line_number >= $1::text::int8
ORDER BY l.line_number
LIMIT $2::text::int8;

-- name: ledger_lock
-- Locks out other appends until the commit, so that lines become visible in the order of their numbers. Needs no index.
SELECT pg_catalog.pg_advisory_xact_lock(1953655148, 34);

-- name: ledger_append
-- statement: writes
-- params: lines json
-- Needs ledger_lock. Index: erasure_ledger_pkey.
INSERT INTO core.erasure_ledger (line_number, line)
SELECT b.n + (SELECT coalesce(pg_catalog.max(l.line_number), 0) FROM core.erasure_ledger l), b.line
FROM pg_catalog.jsonb_array_elements_text($1::text::jsonb) WITH ORDINALITY b (line, n);

-- name: erased_mentions
-- statement: reads
-- row: subject_id text, digest text, value_size int, key_id text, erased_ms int
-- No locks. Reads one row for each erasure of mentions.
SELECT m.subject_id, m.digest, m.value_size, m.key_id, m.erased_ms
FROM core.erased_mention m;

-- name: erased_mention_put
-- statement: writes
-- params: subject_id text, digest text, value_size int, key_id text, erased_ms int
-- erased_ms only moves forward. Locks the row. Index: erased_mention_pkey.
INSERT INTO core.erased_mention AS m (subject_id, digest, value_size, key_id, erased_ms)
VALUES ($1::text, $2::text, $3::int8, $4::text, $5::int8)
ON CONFLICT (digest, subject_id) DO UPDATE
SET key_id = excluded.key_id, erased_ms = excluded.erased_ms
WHERE m.erased_ms < excluded.erased_ms;

-- name: resealed_get
-- statement: reads
-- params: subject_id text, key_id text, event_id text
-- row: event_id text, under_key text, ciphertext text
-- No locks. The value sorts before the key. Index: resealed_value_pkey.
SELECT v.event_id, v.under_key, v.ciphertext
FROM core.resealed_value v
WHERE v.subject_id = $1::text AND v.key_id = $2::text AND v.event_id IN ($3::text, '')
ORDER BY v.event_id DESC
LIMIT 1;

-- name: resealed_keys
-- statement: reads
-- params: keys json
-- row: label text
-- `keys` is an array of [label, subject_id, key_id]. Returns those that are kept.
-- No locks. Index: resealed_value_pkey, one descent per key.
SELECT b.k ->> 0
FROM pg_catalog.jsonb_array_elements($1::text::jsonb) b (k)
WHERE EXISTS (
    SELECT FROM core.resealed_value v
    WHERE v.subject_id = b.k ->> 1 AND v.key_id = b.k ->> 2 AND v.event_id = '');

-- name: resealed_put
-- statement: writes
-- params: subject_id text, key_id text, event_id text, under_key text, ciphertext text
-- Locks the row that it inserts. Index: resealed_value_pkey.
INSERT INTO core.resealed_value (subject_id, key_id, event_id, under_key, ciphertext)
VALUES ($1::text, $2::text, $3::text, $4::text, $5::text)
ON CONFLICT DO NOTHING;

-- name: resealed_log_done
-- In the transaction of resealed_keys_drop, with its parameters. Locks the rows that it inserts.
-- Index: resealed_value_pkey.
INSERT INTO core.resealed_value (subject_id, key_id, event_id, under_key, ciphertext)
SELECT b.k ->> 0, b.k ->> 1, $2::text, '', ''
FROM pg_catalog.jsonb_array_elements($1::text::jsonb) b (k)
ON CONFLICT DO NOTHING;

-- name: resealed_keys_drop
-- statement: erases
-- params: keys json, log text
-- `keys` is an array of [subject_id, key_id]. They are deleted once each log among the states has called this.
-- Locks the rows that it deletes. Index: resealed_value_pkey; the few states are read whole.
DELETE FROM core.resealed_value v
USING pg_catalog.jsonb_array_elements($1::text::jsonb) b (k)
WHERE v.subject_id = b.k ->> 0
    AND v.key_id = b.k ->> 1
    AND (v.event_id IN ('', $2::text) OR v.event_id LIKE 'log %')
    AND NOT EXISTS (
        SELECT FROM core.subject_key_state s
        WHERE s.name LIKE 'log %'
            AND NOT EXISTS (
                SELECT FROM core.resealed_value d
                WHERE d.subject_id = v.subject_id AND d.key_id = v.key_id AND d.event_id = s.name));

-- name: resealed_keys_count
-- statement: reads
-- row: count text
-- No locks. Reads the whole table, which is small, without an index.
SELECT pg_catalog.count(*)::text FROM core.resealed_value v WHERE v.event_id = '';

-- name: state_add
-- statement: writes
-- params: name text, value text
-- Locks the row that it inserts. Index: subject_key_state_pkey.
INSERT INTO core.subject_key_state (name, value)
VALUES ($1::text, $2::text)
ON CONFLICT DO NOTHING;
