-- The tables that grow with use, for `trilha doctor`: name, estimated rows, and bytes with indexes. {{p}} is an
-- outbox's quoted schema and a dot.

-- name: log_growth
-- statement: reads
-- row: name text, rows int, bytes int
-- -1: unknown.
-- No locks that block. Reads the catalogs and the server's counters, and no row of these tables.
SELECT n.name, sum(greatest(c.reltuples::int8, pg_catalog.pg_stat_get_live_tuples(c.oid)))::int8,
    coalesce(sum(pg_catalog.pg_total_relation_size(c.oid))::int8, -1)
FROM pg_catalog.unnest('{event_log,archived_event,event_key,archive_fingerprint,'
    'dead_letter_queue,outbox_progress,audit_log,subject_key}'::text[]) n (name)
JOIN pg_catalog.pg_class c ON c.relkind = 'r'
    AND c.oid = ANY (pg_catalog.to_regclass('core.' || n.name)::oid
        || ARRAY(
            SELECT i.inhrelid
            FROM pg_catalog.pg_inherits i
            WHERE i.inhparent = pg_catalog.to_regclass('core.' || n.name)))
GROUP BY n.name
ORDER BY 3 DESC, 1;

-- name: outbox_growth
-- statement: reads
-- row: as log_growth
-- The same.
SELECT n.name, greatest(c.reltuples::int8, pg_catalog.pg_stat_get_live_tuples(c.oid)),
    coalesce(pg_catalog.pg_total_relation_size(c.oid), -1)
FROM pg_catalog.unnest('{outbox_message,outbox_aggregate,outbox_receipt,'
    'inbox_message,inbox_order,inbox_purged,outbox_operation}'::text[]) n (name)
JOIN pg_catalog.pg_class c ON c.oid = pg_catalog.to_regclass($p${{p}}$p$ || n.name)
ORDER BY 3 DESC, 1;
