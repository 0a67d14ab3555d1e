-- The statements of the archive that lib/partition.c runs.

-- name: partition_state
-- statement: reads
-- row: layout text, partitions int, room int, month text, overdue bool
-- No locks.
SELECT s.layout, s.partitions, s.room, s.month, s.overdue::int4::int8
FROM core.partition_state() s;

-- name: partition_obstacles
-- statement: reads, postgres only
-- row: finding text
-- No locks. Reads the catalogs.
SELECT o FROM core.partition_obstacles() o;

-- name: partition_kept
-- statement: reads, postgres only
-- row: finding text
-- Why partitions that archiving has emptied are not dropped. No locks. Reads the catalogs. Index: event_log_pkey.
SELECT a.finding
FROM core.log_attachments('drop') a
JOIN core.event_log_partition p ON a.relation = pg_catalog.to_regclass('core.event_log_' || p.id)
WHERE p.end_sequence <= (SELECT min(e.sequence_number) FROM core.event_log e) AND EXISTS (SELECT FROM core.archive_part)
ORDER BY 1;

-- name: partition_estimate
-- statement: reads, postgres only
-- row: ids int
-- The number of ids to copy, by the statistics; 0: unknown. No locks.
SELECT sum(greatest(c.reltuples, pg_catalog.pg_stat_get_live_tuples(c.oid)))::int8
FROM pg_catalog.pg_class c
WHERE c.oid IN ('core.event_log'::regclass, 'core.archived_event'::regclass);

-- name: partition_convert
-- statement: alters, postgres only
-- params: user text, batch int
-- row: step text, partition text, copied int
-- $1 user, $2 ids in a batch. Locks core.event_log_partition; some steps lock the log for a moment.
WITH c AS MATERIALIZED (
    SELECT *
    FROM core.partition_convert($2::int8)
), audited AS (
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    SELECT 'partition', 'event_log', 'Updated',
        CASE c.step WHEN 'tracking' THEN 'trilha.partition.started' ELSE 'trilha.partition.converted' END, $1::text,
        '{}'
    FROM c
    WHERE c.step IN ('tracking', 'swapped')
)
SELECT c.step, NULL::text, c.copied
FROM c;

-- name: partition_maintain
-- statement: alters, postgres only
-- params: as archive_partition_convert
-- row: as archive_partition_convert
-- $1 user. Locks core.event_log_partition; some steps take the append lock, or lock the log for a moment.
WITH m AS MATERIALIZED (
    SELECT *
    FROM core.partition_maintain()
), audited AS (
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    SELECT 'partition', 'event_log_' || m.id, 'Updated', 'trilha.partition.opened', $1::text, '{}'
    FROM m
    WHERE m.step = 'opened'
)
SELECT m.step, 'event_log_' || m.id, 0::int8
FROM m;
