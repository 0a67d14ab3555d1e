-- The statements of the archive. sql/sqlite/queries/archive.sql has the same names, parameters and results. Integers
-- are int8, all else is text.

-- name: parts
-- statement: reads
-- params: from int, limit int
-- row: first_sequence int, last_sequence int, month text, state text, events int, min_timestamp_us int,
-- row: max_timestamp_us int, location text, file text, bytes int, sha256 text, footer_bytes int, footer_sha256 text,
-- row: verified_at_us int
-- The first $2 parts that end at or after $1. No locks. Index: archive_part_pkey.
SELECT p.first_sequence, p.last_sequence, p.month, p.state, p.events, p.min_timestamp_us, p.max_timestamp_us,
    p.location, p.file, p.bytes, p.sha256, p.footer_bytes, p.footer_sha256, p.verified_at_us
FROM core.archive_part p
WHERE p.last_sequence >= $1::int8
ORDER BY p.last_sequence
LIMIT $2::int8;

-- name: tail
-- statement: reads
-- row: as archive_parts
-- The columns of `parts`, for the unfinished parts and the newest finished one. No locks.
-- Index: archive_part_unfinished_idx, archive_part_pkey.
SELECT p.first_sequence, p.last_sequence, p.month, p.state, p.events, p.min_timestamp_us, p.max_timestamp_us,
    p.location, p.file, p.bytes, p.sha256, p.footer_bytes, p.footer_sha256, p.verified_at_us
FROM core.archive_part p
WHERE p.last_sequence >= (
    SELECT coalesce(max(o.last_sequence), 0)
    FROM core.archive_part o
    WHERE o.last_sequence < (
        SELECT coalesce(min(u.last_sequence), 9223372036854775807)
        FROM core.archive_part u
        WHERE u.state <> 'archived'))
ORDER BY p.last_sequence;

-- name: totals
-- statement: reads
-- row: unfinished_parts int, boundary int, parts int, events int, bytes int, verified_at_us int?, horizon int,
-- row: horizon_us int?
-- Unfinished parts; the boundary; files, events and bytes up to it; when the newest was verified; the horizon, and when
-- its event was stored.
-- No locks. Index: the primary keys and the partial ones of core.archive_part.
SELECT (SELECT count(*) FROM core.archive_part u WHERE u.state <> 'archived'), p.last_sequence, p.total_parts,
    p.total_events, p.total_bytes, p.verified_at_us, h.number, (
        SELECT (extract(epoch FROM a.criado_em) * 1000000)::int8
        FROM core.archived_event a
        WHERE a.sequence_number = h.number AND h.number > 0)
FROM core.archive_horizon() h (number)
LEFT JOIN (SELECT * FROM core.archive_part o WHERE o.state <> 'planned' ORDER BY o.last_sequence DESC LIMIT 1) p
    ON true;

-- name: summaries
-- statement: reads
-- params: first int, last int
-- row: first_sequence int, last_sequence int, events int, min_timestamp_us int, max_timestamp_us int, summary text
-- The files with events from $1 to $2. No locks. Index: archive_part_pkey.
SELECT p.first_sequence, p.last_sequence, p.events, p.min_timestamp_us, p.max_timestamp_us, p.summary
FROM core.archive_part p
WHERE p.last_sequence >= $1::int8 AND p.first_sequence <= $2::int8 AND p.state <> 'planned'
ORDER BY p.last_sequence;

-- name: summarise
-- statement: writes_unsynced
-- params: first int, last int, summary text
-- Records the summary $3 of the part from $1 to $2. It follows from the events, so it holds for every archiver's file.
-- Locks the part's row.
UPDATE core.archive_part p
SET summary = $3::text
WHERE p.first_sequence = $1::int8 AND p.last_sequence = $2::int8 AND p.state = 'planned';

-- name: locate
-- statement: reads
-- params: event_id uuid
-- row: sequence_number int
-- The sequence number of the event $1. No locks. Index: archived_event_event_id_key.
SELECT a.sequence_number FROM core.archived_event a WHERE a.event_id = $1::text::uuid;

-- name: next_of_types
-- statement: reads
-- params: positions json, last int, limit int, colonia text
-- row: sequence_number int, settled bool, failures int
-- $1 {"type": after, ...}, $2 last sequence, $3 limit, $4 the colony whose dead letters are wanted. No locks.
-- Index: both tables' (tipo, sequence_number).
SELECT page.sequence_number, coalesce(d.status IN ('resolved', 'failed_permanent'), false)::int4::int8,
    coalesce(d.tentativas, 0)::int8
FROM (
    SELECT s.sequence_number, s.event_id
    FROM pg_catalog.jsonb_each_text($1::text::jsonb) t
    CROSS JOIN LATERAL (
        SELECT e.sequence_number, e.event_id
        FROM core.event_position e
        WHERE e.tipo = ANY (ARRAY[t.key]) AND e.sequence_number > t.value::int8 AND e.sequence_number <= $2::int8
        ORDER BY e.tipo, e.sequence_number
        LIMIT $3::int8) s
    ORDER BY s.sequence_number
    LIMIT $3::int8) page
LEFT JOIN core.dead_letter_queue d ON d.event_id = page.event_id AND d.colonia = $4::text
    AND (
        SELECT (r.status, r.tentativas) = (d.status, d.tentativas)
        FROM core.dead_letter_rewind r
        WHERE r.dead_letter_id = d.id) IS NOT TRUE
ORDER BY page.sequence_number;

-- name: count_of_type
-- statement: reads
-- params: tipo text, correlacao_id uuid, first int, last int, limit int, offset int, direction int
-- row: count int
-- This and the next four: $1 type, $2 correlation id, $3 and $4 the range of sequence numbers, $5 limit, $6 offset, $7
-- 1 or -1 for the direction.
-- No locks. Index: both tables' (tipo, sequence_number), or their correlacao_id.
SELECT count(*)
FROM core.event_position e
WHERE e.tipo = $1::text AND e.sequence_number BETWEEN $3::int8 AND $4::int8;

-- name: oldest_of_type
-- statement: reads
-- params: as archive_count_of_type
-- row: sequence_number int
-- See count_of_type.
SELECT e.sequence_number
FROM core.event_position e
WHERE e.tipo = ANY (ARRAY[$1::text]) AND e.sequence_number BETWEEN $3::int8 AND $4::int8
ORDER BY e.tipo, e.sequence_number
LIMIT $5::int8 OFFSET $6::int8;

-- name: newest_of_type
-- statement: reads
-- params: as archive_count_of_type
-- row: as archive_oldest_of_type
-- See count_of_type.
SELECT e.sequence_number
FROM core.event_position e
WHERE e.tipo = ANY (ARRAY[$1::text]) AND e.sequence_number BETWEEN $3::int8 AND $4::int8
ORDER BY e.tipo DESC, e.sequence_number DESC
LIMIT $5::int8 OFFSET $6::int8;

-- name: count_of_correlation
-- statement: reads
-- params: as archive_count_of_type
-- row: count int
-- See count_of_type.
SELECT count(*)
FROM core.event_position e
WHERE e.correlacao_id = $2::text::uuid
    AND ($1::text IS NULL OR e.tipo || '' = $1)
    AND e.sequence_number + 0 BETWEEN $3::int8 AND $4::int8;

-- name: page_of_correlation
-- statement: reads
-- params: as archive_count_of_type
-- row: as archive_oldest_of_type
-- See count_of_type.
SELECT e.sequence_number
FROM core.event_position e
WHERE e.correlacao_id = $2::text::uuid
    AND ($1::text IS NULL OR e.tipo || '' = $1)
    AND e.sequence_number + 0 BETWEEN $3::int8 AND $4::int8
ORDER BY e.sequence_number * $7::int8
LIMIT $5::int8 OFFSET $6::int8;

-- name: attachments
-- statement: reads
-- params: operation text
-- row: kind text, finding text
-- Kind and text of what the operation $1 would affect. No locks. Reads the catalogs.
SELECT a.kind, a.finding FROM core.log_attachments($1::text) a ORDER BY 1, 2;

-- name: blocker
-- statement: reads
-- params: after int, before text, limit int
-- row: sequence_number int, event_id text, criado_em text
-- Among the $3 events after $1 and the boundary: the first that was stored at or after $2, if that time is an hour or
-- more ahead of the clock or of a later event that could be archived. Returns its number, id and time of storage. No
-- locks.
-- Index: event_log_pkey.
WITH page AS MATERIALIZED (
    SELECT e.sequence_number, e.event_id, e.criado_em
    FROM core.event_log e
    WHERE e.sequence_number > (
        SELECT greatest($1::int8, max(p.last_sequence))
        FROM core.archive_part p
        WHERE p.state <> 'planned')
    ORDER BY e.sequence_number
    LIMIT $3::int8
)
SELECT b.sequence_number, b.event_id::text,
    pg_catalog.to_char(b.criado_em AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.FF2"Z"')
FROM (SELECT * FROM page WHERE criado_em >= $2::text::timestamptz ORDER BY sequence_number LIMIT 1) b
WHERE b.criado_em
    - interval '1 hour' > least(pg_catalog.now(), (
        SELECT min(l.criado_em)
        FROM page l
        WHERE l.sequence_number > b.sequence_number AND l.criado_em < $2::text::timestamptz));

-- name: prepare
-- statement: alters
-- See the function.
SELECT core.archive_prepare();

-- name: plan
-- statement: writes
-- params: after int, first int, last int, month text
-- $1 the end of the previous part, $2 first, $3 last, $4 month. Locks core.archive_part.
SELECT core.archive_plan($1::int8, $2::int8, $3::int8, $4::text);

-- name: confirm
-- statement: writes
-- params: first int, last int, events int, min_timestamp_us int, max_timestamp_us int, location text, file text,
-- params: bytes int, sha256 text, footer_bytes int, footer_sha256 text, verified_at_us int, user text
-- Records the file of a planned part: the columns of `parts` from first_sequence on, without month and state, then the
-- user. Does nothing when the archive has moved meanwhile. Locks the part's row.
WITH confirmed AS (
    UPDATE core.archive_part p
    SET state = 'verified', events = $3::int8, min_timestamp_us = $4::int8, max_timestamp_us = $5::int8,
        location = $6::text, file = $7::text, bytes = $8::int8, sha256 = $9::text, footer_bytes = $10::int8,
        footer_sha256 = $11::text, verified_at_us = $12::int8
    WHERE p.first_sequence = $1::int8
        AND p.last_sequence = $2::int8
        AND p.state = 'planned'
        AND $6::text = (
            SELECT c.location
            FROM core.archive_claim c
            WHERE c.confirmed IS NOT NULL
            ORDER BY c.confirmed DESC
            LIMIT 1)
    RETURNING p.*
)
INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
SELECT 'archive', c.first_sequence || '-' || c.last_sequence, 'Created', 'trilha.archive.moved', $13::text,
    pg_catalog.jsonb_build_object('location', c.location, 'file', c.file, 'events', c.events, 'sha256', c.sha256)
FROM confirmed c;

-- name: remove
-- statement: writes_unsynced
-- params: first int, limit int
-- row: state text
-- $1 first sequence of the part, $2 limit. Returns the part's state. Locks core.archive_part.
SELECT core.archive_remove($1::int8, $2::int8);

-- name: restore_begin
-- statement: writes
-- params: as archive_any_removed
-- row: state text
-- $1 first sequence of the part. Returns its state. Locks core.archive_part.
SELECT core.archive_restore_begin($1::int8);

-- name: any_removed
-- statement: reads
-- params: first int
-- row: sequence_number int
-- A row when an event from $1 on has left the log. No locks. Index: archived_event_pkey.
SELECT a.sequence_number
FROM core.archived_event a
WHERE a.sequence_number >= $1::int8
LIMIT 1;

-- name: restore_rows
-- statement: writes
-- params: first int, rows json
-- $1 first sequence of the part, $2 rows as JSON. Locks core.archive_part and takes the append lock.
SELECT core.archive_restore_rows($1::int8, $2::text::json);

-- name: restore_end
-- statement: writes
-- params: first int, user text
-- $1 first sequence of the part, $2 user. Forgets the part when all its events are back. Locks the part's row.
WITH restored AS (
    DELETE FROM core.archive_part p
    WHERE p.first_sequence = $1::int8
        AND p.state = 'restoring'
        AND NOT EXISTS (SELECT FROM core.archived_event a WHERE a.sequence_number >= $1::int8)
    RETURNING p.*
)
INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
SELECT 'archive', r.first_sequence || '-' || r.last_sequence, 'Deleted', 'trilha.archive.restored', $2::text,
    pg_catalog.jsonb_build_object('location', r.location, 'file', r.file, 'events', r.events, 'sha256', r.sha256)
FROM restored r;

-- name: database_file
-- statement: reads
-- row: path text, device int
-- The path of the database's file. PostgreSQL has none. Then -1 if the server is on this machine, else 0. No locks.
SELECT ''::text,
    CASE WHEN a.address IS NULL OR a.address <<= '127.0.0.0/8' OR a.address = '::1' THEN -1 ELSE 0 END::int8
FROM pg_catalog.inet_server_addr() a (address);

-- name: place
-- statement: reads
-- params: inode int, addresses json
-- row: first_event_id text, first_sequence int, location text, kinship text, token text, installed_at time,
-- row: first_stored_at time
-- $1 the inode number of the database's file. The id and number of the log's first event, the archive's recorded
-- location, and this database's kinship with the archive's owner; then the last claim's token, when the log was
-- installed, and when its first event was stored, unless that is archived.
-- No locks. Index: the tables' primary keys.
SELECT f.event_id::text, f.sequence_number, c.location, core.archive_kinship($2::text::jsonb), c.token,
    (SELECT m.applied_at FROM core.trilha_migration m ORDER BY m.name LIMIT 1),
    (SELECT e.criado_em FROM core.event_log e WHERE e.sequence_number = f.sequence_number)
FROM (SELECT $1::int8) one
LEFT JOIN (SELECT e.event_id, e.sequence_number FROM core.event_position e ORDER BY e.sequence_number LIMIT 1) f ON true
LEFT JOIN (
    SELECT k.location, k.token
    FROM core.archive_claim k
    WHERE k.confirmed IS NOT NULL
    ORDER BY k.confirmed DESC
    LIMIT 1) c
    ON true;

-- name: find_claim
-- statement: reads
-- params: token text
-- row: location text, last_sequence int
-- $1 token. Its location, if it was confirmed, and its last sequence. No locks. Index: archive_claim_pkey.
SELECT CASE WHEN c.confirmed IS NOT NULL THEN c.location END, c.last_sequence
FROM core.archive_claim c
WHERE c.token = $1::text;

-- name: claim
-- statement: writes
-- params: token text, location text, last_sequence int, inode int, addresses json
-- $1 token, $2 location, $3 last sequence, $4 the inode number of the database's file. No locks.
INSERT INTO core.archive_claim (token, location, last_sequence, host)
SELECT $1::text, $2::text, $3::int8, core.archive_host($5::text::jsonb)
FROM (SELECT $4::int8) one;

-- name: confirm_claim
-- statement: writes
-- params: token text, previous_location text, moved json, action text, user text
-- row: confirmed int
-- The function's parameters. Returns 1 if the claim was confirmed. Locks core.archive_part.
SELECT core.archive_confirm_claim($1::text, $2::text, $3::text::jsonb, $4::text, $5::text)::int4::int8;

-- name: count_lacking
-- statement: reads
-- params: ids json
-- row: count int
-- How many of the ids in the JSON array $1 the log lacks. No locks. Index: both tables' event_id, or event_key_pkey.
SELECT count(*)
FROM pg_catalog.json_array_elements_text($1::text::json) i (id)
WHERE NOT EXISTS (SELECT FROM core.event_position_of(i.id::uuid));

-- name: recover_begin
-- statement: writes
-- params: location text, file text, lacking int, user text
-- $1 location, $2 file, $3 the number of its events that the log lacks, $4 user. No locks.
INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
VALUES ('archive', $2::text, 'Updated', 'trilha.archive.recovered', $4::text,
    pg_catalog.jsonb_build_object('location', $1::text, 'file', $2::text, 'events', $3::int8));

-- name: recover_rows
-- statement: writes
-- params: rows json
-- row: added int, renumbered int
-- $1 rows as JSON. Returns how many were added, and how many of those got new numbers. Locks core.archive_part and
-- takes the append lock.
SELECT r.added, r.renumbered FROM core.archive_recover_rows($1::text::json) r;

-- name: log_sizes
-- statement: reads
-- row: log_bytes int, index_bytes int, free_bytes int
-- Bytes of the log with its indexes, of what stays of archived events, and free bytes (unknown here). No locks.
SELECT (
    SELECT coalesce(sum(pg_catalog.pg_total_relation_size(t.relid)),
        pg_catalog.pg_total_relation_size('core.event_log'))::int8
    FROM pg_catalog.pg_partition_tree('core.event_log') t),
    pg_catalog.pg_total_relation_size('core.archived_event'), -1::int8;

-- name: log_partitions
-- statement: reads
-- row: name text, bounds text, bytes int, rows int, month text
-- Name, bounds, bytes, estimated rows (-1: never analysed) and month of each partition. No locks.
SELECT c.relname::text, pg_catalog.pg_get_expr(c.relpartbound, c.oid), pg_catalog.pg_total_relation_size(c.oid),
    c.reltuples::int8, (
        SELECT pg_catalog.to_char(p.month, 'YYYY-MM')
        FROM core.event_log_partition p
        WHERE 'event_log_' || p.id = c.relname)
FROM pg_catalog.pg_inherits i
JOIN pg_catalog.pg_class c ON c.oid = i.inhrelid
WHERE i.inhparent = 'core.event_log'::regclass
ORDER BY pg_catalog.length(c.relname), c.relname;
