-- The statements of the archive. sql/postgres/queries/archive.sql has the same names, parameters and results. A section
-- may hold several statements; they share the parameters and one transaction.

-- name: parts
-- The first ?2 parts that end at or after ?1. Index: the table itself.
SELECT first_sequence, last_sequence, month, state, events, min_timestamp_us, max_timestamp_us, location, file, bytes,
    sha256, footer_bytes, footer_sha256, verified_at_us
FROM core_archive_part
WHERE last_sequence >= ?1
ORDER BY last_sequence
LIMIT ?2;

-- name: tail
-- The columns of `parts`, for the unfinished parts and the newest finished one.
-- Index: core_archive_part_unfinished_idx, the table itself.
SELECT first_sequence, last_sequence, month, state, events, min_timestamp_us, max_timestamp_us, location, file, bytes,
    sha256, footer_bytes, footer_sha256, verified_at_us
FROM core_archive_part
WHERE last_sequence >= coalesce((
    SELECT max(last_sequence)
    FROM core_archive_part
    WHERE last_sequence < coalesce((
        SELECT min(last_sequence)
        FROM core_archive_part INDEXED BY core_archive_part_unfinished_idx
        WHERE state <> 'archived'),
        9223372036854775807)),
    0)
ORDER BY last_sequence;

-- name: totals
-- Unfinished parts; the boundary; files, events and bytes up to it; when the newest was verified; the horizon, and when
-- its event was stored.
-- Index: the tables themselves, and the partial ones of core_archive_part.
SELECT (SELECT count(*) FROM core_archive_part INDEXED BY core_archive_part_unfinished_idx WHERE state <> 'archived'),
    p.last_sequence, p.total_parts, p.total_events, p.total_bytes, p.verified_at_us, h.last_sequence, (
        SELECT strftime('%s', substr(criado_em, 1, 19)) * 1000000 + substr(criado_em, 21, 2) * 10000
        FROM core_archived_event
        WHERE sequence_number = h.last_sequence)
FROM core_archive_horizon h
LEFT JOIN core_archive_part p
    ON p.last_sequence = (SELECT max(last_sequence) FROM core_archive_part WHERE state <> 'planned');

-- name: summaries
-- The files with events from ?1 to ?2. Index: the table itself.
SELECT first_sequence, last_sequence, events, min_timestamp_us, max_timestamp_us, summary
FROM core_archive_part
WHERE last_sequence >= ?1 AND first_sequence <= ?2 AND state <> 'planned'
ORDER BY last_sequence;

-- name: summarise
-- Records the summary ?3 of the part from ?1 to ?2. It follows from the events, so it holds for every archiver's file.
-- Index: the table itself.
UPDATE core_archive_part
SET summary = ?3
WHERE first_sequence = ?1 AND last_sequence = ?2 AND state = 'planned';

-- name: locate
-- The sequence number of the event ?1. Index: core_archived_event_event_id_key.
SELECT sequence_number FROM core_archived_event WHERE event_id = ?1;

-- name: next_of_types
-- ?1 {"type": after, ...}, ?2 last sequence, ?3 limit, ?4 the colony whose dead letters are wanted.
-- Index: both tables' tipo.
WITH page AS MATERIALIZED (
    SELECT a.sequence_number
    FROM json_each(?1) t
    CROSS JOIN core_archived_event a ON a.sequence_number IN (
        SELECT sequence_number
        FROM core_archived_event
        WHERE tipo = t.key AND sequence_number > t.value AND sequence_number <= ?2
        ORDER BY sequence_number
        LIMIT ?3)
    UNION
    SELECT e.sequence_number
    FROM json_each(?1) t
    CROSS JOIN core_event_log e ON e.sequence_number IN (
        SELECT sequence_number
        FROM core_event_log
        WHERE tipo = t.key AND sequence_number > t.value AND sequence_number <= ?2
        ORDER BY sequence_number
        LIMIT ?3)
    ORDER BY 1
    LIMIT ?3
)
SELECT page.sequence_number, coalesce(d.status IN ('resolved', 'failed_permanent'), 0), coalesce(d.tentativas, 0)
FROM page
LEFT JOIN core_dead_letter_queue d ON d.colonia = ?4 AND d.sequence_number = page.sequence_number
    AND NOT EXISTS (
        SELECT 1
        FROM core_dead_letter_rewind r
        WHERE r.dead_letter_id = d.id AND r.status = d.status AND r.tentativas = d.tentativas)
ORDER BY page.sequence_number;

-- name: count_of_type
-- This and the next four: ?1 type, ?2 correlation id, ?3 and ?4 the range of sequence numbers, ?5 limit, ?6 offset, ?7
-- 1 or -1 for the direction.
-- Index: both tables' tipo, or their correlacao_id.
SELECT (SELECT count(*) FROM core_archived_event WHERE tipo = ?1 AND sequence_number BETWEEN ?3 AND ?4)
    + (SELECT count(*) FROM core_event_log WHERE tipo = ?1 AND sequence_number BETWEEN ?3 AND ?4);

-- name: oldest_of_type
-- See count_of_type.
SELECT sequence_number
FROM core_event_position
WHERE tipo = ?1 AND sequence_number BETWEEN ?3 AND ?4
ORDER BY sequence_number
LIMIT ?5 OFFSET ?6;

-- name: newest_of_type
-- See count_of_type.
SELECT sequence_number
FROM core_event_position
WHERE tipo = ?1 AND sequence_number BETWEEN ?3 AND ?4
ORDER BY sequence_number DESC
LIMIT ?5 OFFSET ?6;

-- name: count_of_correlation
-- See count_of_type.
SELECT count(*)
FROM core_event_position
WHERE correlacao_id = ?2 AND (?1 IS NULL OR +tipo = ?1) AND +sequence_number BETWEEN ?3 AND ?4;

-- name: page_of_correlation
-- See count_of_type.
SELECT sequence_number
FROM core_event_position
WHERE correlacao_id = ?2 AND (?1 IS NULL OR +tipo = ?1) AND +sequence_number BETWEEN ?3 AND ?4
ORDER BY sequence_number * ?7
LIMIT ?5 OFFSET ?6;

-- name: attachments
-- Kind and text of what the operation ?1 would affect. Rows never change, so a column that is added during a run has
-- nothing to lose.
SELECT kind, finding
FROM (
    SELECT operation, 'obstacle' AS kind, finding
    FROM core_log_attachment
    UNION ALL
    SELECT 'restore', 'warning',
        printf('unique index %s will check the returning events: if it refuses one, drop it and run the restore again',
            name)
    FROM pragma_index_list('core_event_log') i
    WHERE i."unique"
        AND NOT EXISTS (SELECT 1 FROM pragma_index_info(i.name) c WHERE c.name IN ('event_id', 'sequence_number'))
    UNION ALL
    SELECT 'remove', 'warning',
        printf('%s %s reads core_event_log, and so will not see archived events: '
            || 'core_event_position has the id, type and time of all events',
            type, name)
    FROM sqlite_master
    WHERE (type IN ('view', 'trigger') OR sql LIKE 'create virtual%')
        AND lower(sql) || ' ' GLOB '*[^a-z0-9_]core_event_log[^a-z0-9_]*'
        AND lower(tbl_name) NOT IN
            ('core_event_log', 'core_archived_event', 'core_event_position', 'core_log_attachment')
    UNION ALL
    SELECT 'recover', 'warning',
        printf('trigger %s on core_event_log applies to each event that is taken back, as to a published one', name)
    FROM sqlite_master
    WHERE type = 'trigger'
        AND lower(tbl_name) = 'core_event_log'
        AND name NOT GLOB 'core_event_log_*'
        AND lower(sql) GLOB '*[^a-z0-9_]insert[^a-z0-9_]*on[^a-z0-9_]*begin[^a-z0-9_]*'
    UNION ALL
    SELECT iif(t.name = 'core_event_log', 'remove', 'restore'), iif(t.name = 'core_event_log', 'column', 'obstacle'),
        printf('the values of the column %s of %s would be lost: move it to a table of your own', c.name, t.name)
    FROM (SELECT 'core_event_log' AS name UNION ALL SELECT 'core_archived_event') t, pragma_table_info(t.name) c
    WHERE c.name NOT IN ('sequence_number', 'event_id', 'tipo', 'versao_schema', 'timestamp', 'origem', 'correlacao_id',
            'payload', 'criado_em', 'tenant_id', 'company_id', 'aggregate_type', 'aggregate_key', 'aggregate_sequence',
            'causation_id', 'traceparent', 'tracestate', 'digest', 'sealed')
        AND (t.name, c.name) <> ('core_archived_event', 'aggregate'))
WHERE operation = ?1 AND (?1 <> 'restore' OR EXISTS (SELECT 1 FROM core_archived_event))
ORDER BY 1, 2;

-- name: readable
-- 0 (SQLite has no roles); the boundary; and the first event above ?1 that is in the log although its part is archived,
-- with that part's month.
-- Index: the tables themselves.
SELECT 0, max(?1, (SELECT coalesce(max(last_sequence), 0) FROM core_archive_part WHERE state <> 'planned')), number,
    (SELECT month FROM core_archive_part WHERE last_sequence >= number ORDER BY last_sequence LIMIT 1)
FROM (
    SELECT min(sequence_number) AS number
    FROM core_event_log
    WHERE sequence_number > ?1
        AND sequence_number <= (SELECT max(last_sequence) FROM core_archive_part WHERE state = 'archived'));

-- name: blocker
-- Among the ?3 events after ?1 and the boundary: the first that was stored at or after ?2, if that time is an hour or
-- more ahead of the clock or of a later event that could be archived. Returns its number, id and time of storage.
-- Index: the table itself.
WITH page AS MATERIALIZED (
    SELECT sequence_number, event_id, criado_em, julianday(criado_em) AS day
    FROM core_event_log
    WHERE sequence_number > (
        SELECT max(?1, coalesce(max(last_sequence), 0))
        FROM core_archive_part
        WHERE state <> 'planned')
    ORDER BY sequence_number
    LIMIT ?3
)
SELECT sequence_number, event_id, criado_em
FROM (SELECT * FROM page WHERE day >= julianday(?2) ORDER BY sequence_number LIMIT 1) b
WHERE day - 1.0 / 24 > julianday('now')
    OR day
        - 1.0 / 24 > (
            SELECT min(l.day)
            FROM page l
            WHERE l.sequence_number > b.sequence_number AND l.day < julianday(?2));

-- name: prepare
-- Lets a row leave and return while core_archived_event has it, keeps archived ids unique, and replaces the foreign key
-- of the dead letters, which cannot refer to two tables. Removing a constraint from the schema's text changes no stored
-- row; the new triggers make every connection read the schema again.
PRAGMA writable_schema = ON;
UPDATE sqlite_schema
SET sql = replace(sql, 'CONSTRAINT core_dead_letter_queue_event_id_fkey REFERENCES core_event_log (event_id)', '')
WHERE type = 'table' AND name = 'core_dead_letter_queue';
PRAGMA writable_schema = RESET;
DROP TRIGGER IF EXISTS core_dead_letter_queue_require_event;
CREATE TRIGGER core_dead_letter_queue_require_event BEFORE INSERT ON core_dead_letter_queue
WHEN NOT EXISTS (SELECT 1 FROM core_event_position WHERE event_id = NEW.event_id)
BEGIN
    SELECT RAISE(ABORT, 'FOREIGN KEY constraint failed');
END;
DROP TRIGGER IF EXISTS core_event_log_refuse_delete;
CREATE TRIGGER core_event_log_refuse_delete BEFORE DELETE ON core_event_log
WHEN NOT EXISTS (SELECT 1 FROM core_archived_event WHERE sequence_number = OLD.sequence_number)
BEGIN
    SELECT RAISE(ABORT, 'core_event_log is append-only: DELETE is refused');
END;
DROP TRIGGER IF EXISTS core_event_log_refuse_disorder;
CREATE TRIGGER core_event_log_refuse_disorder AFTER INSERT ON core_event_log
WHEN EXISTS (SELECT 1 FROM core_event_log WHERE sequence_number > NEW.sequence_number)
    AND NOT EXISTS (
        SELECT 1
        FROM core_archived_event
        WHERE sequence_number = NEW.sequence_number AND event_id = NEW.event_id) BEGIN
    SELECT RAISE(ABORT,
        'core_event_log is append-only: sequence numbers only rise; leave sequence_number to the database');
END;
DROP TRIGGER IF EXISTS core_event_log_refuse_archived_id;
CREATE TRIGGER core_event_log_refuse_archived_id BEFORE INSERT ON core_event_log
WHEN EXISTS (
    SELECT 1
    FROM core_archived_event a
    WHERE a.event_id = NEW.event_id
        AND NOT (a.sequence_number = NEW.sequence_number
            AND EXISTS (SELECT 1 FROM core_archive_part WHERE state = 'restoring'))) BEGIN
    SELECT RAISE(ABORT, 'core_event_log is append-only: an archived event has this event_id');
END;

-- name: plan
-- ?1 the end of the previous part, ?2 first, ?3 last, ?4 month. Does nothing when another archiver was faster or a part
-- is unfinished.
INSERT INTO core_archive_part (first_sequence, last_sequence, month)
SELECT ?2, ?3, ?4
WHERE (SELECT coalesce(max(last_sequence), 0) = ?1 AND coalesce(min(state = 'archived'), 1) FROM core_archive_part)
    AND EXISTS (SELECT 1 FROM core_event_log WHERE sequence_number > ?3);

-- name: confirm
-- Records the file of a planned part: the columns of `parts` from first_sequence on, without month and state, then the
-- user. Does nothing when the archive has moved meanwhile.
INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata, created_at)
SELECT 'archive', first_sequence || '-' || last_sequence, 'Created', 'trilha.archive.moved', ?13,
    json_object('location', ?6, 'file', ?7, 'events', ?3, 'sha256', ?9),
    substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z'
FROM core_archive_part
WHERE first_sequence = ?1
    AND last_sequence = ?2
    AND state = 'planned'
    AND ?6 = (SELECT location FROM core_archive_claim ORDER BY confirmed DESC LIMIT 1);
UPDATE core_archive_part
SET state = 'verified', events = ?3, min_timestamp_us = ?4, max_timestamp_us = ?5, location = ?6, file = ?7, bytes = ?8,
    sha256 = ?9, footer_bytes = ?10, footer_sha256 = ?11, verified_at_us = ?12
WHERE first_sequence = ?1
    AND last_sequence = ?2
    AND state = 'planned'
    AND ?6 = (SELECT location FROM core_archive_claim ORDER BY confirmed DESC LIMIT 1);

-- name: remove
-- ?1 first sequence of a verified part, ?2 limit. Moves its oldest events to core_archived_event and returns its state.
-- Index: the tables themselves.
INSERT INTO core_archived_event (sequence_number, criado_em, aggregate, event_id, correlacao_id, tipo)
SELECT sequence_number, criado_em,
    iif(aggregate_sequence IS NULL, NULL,
        json_array(origem, tenant_id, aggregate_type, aggregate_key, aggregate_sequence)),
    event_id, correlacao_id, tipo
FROM core_event_log
WHERE sequence_number BETWEEN ?1 AND (
    SELECT last_sequence
    FROM core_archive_part
    WHERE first_sequence = ?1 AND state = 'verified')
ORDER BY sequence_number
LIMIT ?2;
DELETE FROM core_event_log
WHERE sequence_number BETWEEN ?1 AND (SELECT max(sequence_number) FROM core_archived_event);
UPDATE core_archive_part
SET state = 'archived'
WHERE first_sequence = ?1
    AND state = 'verified'
    AND last_sequence = (SELECT max(sequence_number) FROM core_archived_event);
SELECT state FROM core_archive_part WHERE first_sequence = ?1;

-- name: restore_begin
-- ?1 first sequence of the newest part. Returns its state, or nothing when a newer part exists.
DELETE FROM core_archive_part WHERE state = 'planned';
UPDATE core_archive_part
SET state = 'restoring'
WHERE first_sequence = ?1 AND last_sequence = (SELECT max(last_sequence) FROM core_archive_part)
RETURNING state;

-- name: any_removed
-- A row when an event from ?1 on has left the log. Index: the table itself.
SELECT sequence_number FROM core_archived_event WHERE sequence_number >= ?1 LIMIT 1;

-- name: restore_rows
-- ?1 first sequence of the part, ?2 an array of objects whose members are named like the columns.
-- Index: the tables themselves.
INSERT INTO core_event_log (sequence_number, event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload,
    criado_em, tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent,
    tracestate, digest, sealed)
SELECT a.sequence_number, a.event_id, a.tipo, json_extract(r.value, '$.versao_schema'),
    json_extract(r.value, '$.timestamp'), json_extract(r.value, '$.origem'), a.correlacao_id,
    json_extract(r.value, '$.payload'), a.criado_em, json_extract(r.value, '$.tenant_id'),
    json_extract(r.value, '$.company_id'), json_extract(r.value, '$.aggregate_type'),
    json_extract(r.value, '$.aggregate_key'), json_extract(r.value, '$.aggregate_sequence'),
    json_extract(r.value, '$.causation_id'), json_extract(r.value, '$.traceparent'),
    json_extract(r.value, '$.tracestate'), json_extract(r.value, '$.digest'), json_extract(r.value, '$.sealed')
FROM json_each(?2) r
CROSS JOIN core_archived_event a ON a.sequence_number = json_extract(r.value, '$.sequence_number')
WHERE a.event_id = json_extract(r.value, '$.event_id')
    AND EXISTS (SELECT 1 FROM core_archive_part WHERE first_sequence = ?1 AND state = 'restoring')
    AND NOT EXISTS (SELECT 1 FROM core_event_log WHERE sequence_number = a.sequence_number);
DELETE FROM core_archived_event
WHERE sequence_number >= (SELECT min(sequence_number) FROM core_event_log WHERE sequence_number >= ?1)
    AND EXISTS (SELECT 1 FROM core_event_log e WHERE e.sequence_number = core_archived_event.sequence_number);

-- name: restore_end
-- ?1 first sequence of the part, ?2 user. Forgets the part when all its events are back.
INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata, created_at)
SELECT 'archive', first_sequence || '-' || last_sequence, 'Deleted', 'trilha.archive.restored', ?2,
    json_object('location', location, 'file', file, 'events', events, 'sha256', sha256),
    substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z'
FROM core_archive_part
WHERE first_sequence = ?1
    AND state = 'restoring'
    AND NOT EXISTS (SELECT 1 FROM core_archived_event WHERE sequence_number >= ?1);
DELETE FROM core_archive_part
WHERE first_sequence = ?1
    AND state = 'restoring'
    AND NOT EXISTS (SELECT 1 FROM core_archived_event WHERE sequence_number >= ?1);

-- name: database_file
-- The path of the database's file, and -1 because it is on this machine. No index.
SELECT file, -1 FROM pragma_database_list WHERE name = 'main';

-- name: place
-- ?1 the inode number of the database's file. The id and number of the log's first event, the archive's recorded
-- location, and this database's kinship with the archive's owner. same: the very file. successor: it was renamed, or
-- replaced under its name. copy: another file, or one that `trilha backup` made. detached: made a copy on purpose. Then
-- the last claim's token, when the log was installed, and when its first event was stored, unless that is archived.
-- Index: the tables themselves.
SELECT f.event_id, f.sequence_number, c.location,
    CASE
        WHEN EXISTS (SELECT 1 FROM core_copy_detached WHERE archive_claim >= coalesce(c.confirmed, 0)) THEN 'detached'
        WHEN EXISTS (SELECT 1 FROM core_restore_step WHERE action = 'copied' AND id > coalesce(c.restore_step, 0))
            THEN 'copy'
        ELSE CASE (c.inode = ?1) + (c.file = (SELECT file FROM pragma_database_list WHERE name = 'main'))
            WHEN 2 THEN 'same'
            WHEN 0 THEN 'copy'
            ELSE 'successor'
        END
    END,
    c.token, (SELECT applied_at FROM core_trilha_migration ORDER BY name LIMIT 1),
    (SELECT criado_em FROM core_event_log WHERE sequence_number = f.sequence_number)
FROM (SELECT 1)
LEFT JOIN (SELECT event_id, sequence_number FROM core_event_position ORDER BY sequence_number LIMIT 1) f ON 1
LEFT JOIN (SELECT * FROM core_archive_claim WHERE confirmed IS NOT NULL ORDER BY confirmed DESC LIMIT 1) c ON 1;

-- name: find_claim
-- ?1 token. Its location, if it was confirmed, and its last sequence. Index: the primary key.
SELECT iif(confirmed IS NULL, NULL, location), last_sequence
FROM core_archive_claim
WHERE token = ?1;

-- name: claim
-- ?1 token, ?2 location, ?3 last sequence, ?4 the inode number of the database's file. Index: the primary key.
INSERT INTO core_archive_claim (token, location, last_sequence, file, inode, restore_step)
SELECT ?1, ?2, ?3, file, ?4, (SELECT coalesce(max(id), 0) FROM core_restore_step)
FROM pragma_database_list
WHERE name = 'main';

-- name: confirm_claim
-- ?1 token, ?2 the location that was recorded, ?3 a JSON array of the last sequence numbers of parts that are now at
-- the claim's location, ?4 an action for the audit trail or NULL, ?5 user. Returns 1, or nothing when another archiver
-- has recorded a third location or added a part to the one that is being left.
UPDATE core_archive_claim AS c
SET confirmed = (SELECT coalesce(max(confirmed), 0) + 1 FROM core_archive_claim)
WHERE token = ?1
    AND coalesce((SELECT location FROM core_archive_claim WHERE confirmed IS NOT NULL ORDER BY confirmed DESC LIMIT 1),
        ?2) IN (?2, c.location)
    AND NOT EXISTS (
        SELECT 1
        FROM core_archive_part p
        WHERE p.last_sequence > c.last_sequence AND p.location <> c.location);
DELETE FROM core_archive_claim
WHERE confirmed < (SELECT confirmed FROM core_archive_claim WHERE token = ?1) - 1001
    OR (confirmed IS NULL
        AND location = ?2
        AND ?2 <> (SELECT location FROM core_archive_claim WHERE token = ?1 AND confirmed IS NOT NULL));
UPDATE core_archive_part
SET location = (SELECT location FROM core_archive_claim WHERE token = ?1)
WHERE last_sequence IN (SELECT value FROM json_each(?3))
    AND EXISTS (SELECT 1 FROM core_archive_claim WHERE token = ?1 AND confirmed IS NOT NULL);
INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata, created_at)
SELECT 'archive-location', 'event-log', 'Updated', ?4, ?5,
    json_patch('{}', json_object('location', location, 'previous', nullif(?2, ''))),
    substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z'
FROM core_archive_claim
WHERE token = ?1 AND confirmed IS NOT NULL AND ?4 IS NOT NULL;
SELECT 1 FROM core_archive_claim WHERE token = ?1 AND confirmed IS NOT NULL;

-- name: count_lacking
-- How many of the ids in the JSON array ?1 the log lacks. Index: both tables' event_id.
SELECT count(*)
FROM json_each(?1) i
WHERE NOT EXISTS (SELECT 1 FROM core_event_log WHERE event_id = i.value)
    AND NOT EXISTS (SELECT 1 FROM core_archived_event WHERE event_id = i.value);

-- name: recover_begin
-- ?1 location, ?2 file, ?3 the number of its events that the log lacks, ?4 user. No index.
INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata, created_at)
VALUES ('archive', ?2, 'Updated', 'trilha.archive.recovered', ?4, json_object('location', ?1, 'file', ?2, 'events', ?3),
    substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z');

-- name: recover_rows
-- ?1 rows as for restore_rows. Adds those that the log lacks. They keep their numbers if those are above the log's end.
-- Otherwise they are appended with new ones, because a cursor may have passed the old ones. Returns how many were
-- added, and how many got new numbers.
-- Index: both tables' event_id.
SELECT count(*),
    count(*) * (min(json_extract(r.value, '$.sequence_number')) <= (SELECT max(sequence_number) FROM core_event_log))
FROM json_each(?1) r
WHERE NOT EXISTS (SELECT 1 FROM core_event_log WHERE event_id = json_extract(r.value, '$.event_id'))
    AND NOT EXISTS (SELECT 1 FROM core_archived_event WHERE event_id = json_extract(r.value, '$.event_id'));
WITH lacking AS MATERIALIZED (
    SELECT json_extract(r.value, '$.sequence_number') AS number, r.value
    FROM json_each(?1) r
    WHERE NOT EXISTS (SELECT 1 FROM core_event_log WHERE event_id = json_extract(r.value, '$.event_id'))
        AND NOT EXISTS (SELECT 1 FROM core_archived_event WHERE event_id = json_extract(r.value, '$.event_id'))
)
INSERT INTO core_event_log (sequence_number, event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload,
    criado_em, tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent,
    tracestate, digest, sealed)
SELECT iif((SELECT min(number) FROM lacking) <= (SELECT max(sequence_number) FROM core_event_log), NULL, number),
    json_extract(value, '$.event_id'), json_extract(value, '$.tipo'), json_extract(value, '$.versao_schema'),
    json_extract(value, '$.timestamp'), json_extract(value, '$.origem'), json_extract(value, '$.correlacao_id'),
    json_extract(value, '$.payload'), json_extract(value, '$.criado_em'), json_extract(value, '$.tenant_id'),
    json_extract(value, '$.company_id'), json_extract(value, '$.aggregate_type'),
    json_extract(value, '$.aggregate_key'), json_extract(value, '$.aggregate_sequence'),
    json_extract(value, '$.causation_id'), json_extract(value, '$.traceparent'), json_extract(value, '$.tracestate'),
    json_extract(value, '$.digest'), json_extract(value, '$.sealed')
FROM lacking
ORDER BY number;

-- name: log_sizes
-- Bytes in use in the whole file, of what stays of archived events (unknown here), and free bytes in the file.
SELECT (page_count - freelist_count) * page_size, -1, freelist_count * page_size
FROM pragma_page_count, pragma_freelist_count, pragma_page_size;

-- name: log_partitions
-- SQLite has none.
SELECT '', '', 0, 0, NULL WHERE 0;
