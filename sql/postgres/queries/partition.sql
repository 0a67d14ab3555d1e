-- The statements of lib/partition.c. They run like those of archive.sql.

-- name: partition_state
-- No locks.
SELECT s.layout, s.partitions, s.room, s.month, s.overdue::int4::int8 FROM core.partition_state() s;

-- name: partition_obstacles
-- No locks. Reads the catalogs.
SELECT o FROM core.partition_obstacles() o;

-- name: partition_estimate
-- The number of ids to copy, by the statistics; 0: unknown. No locks.
SELECT sum(greatest(c.reltuples, pg_catalog.pg_stat_get_live_tuples(c.oid)))::int8 FROM pg_catalog.pg_class c
WHERE c.oid IN ('core.event_log'::regclass, 'core.archived_event'::regclass);

-- name: partition_convert
-- $1 ids in a batch. Locks core.event_log_partition; some steps lock the log for a moment.
SELECT c.step, NULL::text, c.copied FROM core.partition_convert($1::int8) c;

-- name: partition_maintain
-- Locks core.event_log_partition; some steps take the append lock, or lock the log for a moment.
SELECT m.step, 'event_log_' || m.id, 0::int8 FROM core.partition_maintain() m;
