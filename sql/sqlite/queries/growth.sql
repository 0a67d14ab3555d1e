-- The tables that grow with use, for `trilha doctor`: name, estimated rows, and -1 for bytes, which only a scan would
-- give. {{p}} is an outbox's prefix. The estimate is the span of row ids. It is unknown if that span would not fit the
-- file, as after a restore, and for a table without row ids that has a thousand rows or more.

-- name: log_growth
-- Index: both ends of each table.
WITH spans (name, span) AS (
    SELECT 'event_log', (SELECT max(rowid) FROM core_event_log) - (SELECT min(rowid) FROM core_event_log) + 1
    UNION ALL
    SELECT 'archived_event', (SELECT max(rowid) FROM core_archived_event)
        - (SELECT min(rowid) FROM core_archived_event WHERE rowid > (SELECT last_sequence FROM core_archive_horizon))
        + 1
    UNION ALL
    SELECT 'archive_fingerprint', (SELECT max(rowid) FROM core_archive_fingerprint)
    UNION ALL
    SELECT 'dead_letter_queue',
        (SELECT max(rowid) FROM core_dead_letter_queue) - (SELECT min(rowid) FROM core_dead_letter_queue) + 1
    UNION ALL
    SELECT 'audit_log', (SELECT max(rowid) FROM core_audit_log) - (SELECT min(rowid) FROM core_audit_log) + 1
    UNION ALL
    SELECT 'outbox_progress', (SELECT -1 FROM core_outbox_progress LIMIT 1 OFFSET 999)
    UNION ALL
    SELECT 'subject_key', (SELECT -1 FROM core_subject_key LIMIT 1 OFFSET 999)
)
SELECT name,
    iif(span > (SELECT page_count * page_size / 50 FROM pragma_page_count, pragma_page_size), -1, coalesce(span, 0)), -1
FROM spans;

-- name: outbox_growth
-- Index: both ends of each table.
WITH spans (name, span) AS (
    SELECT 'outbox_message',
        (SELECT max(rowid) FROM {{p}}outbox_message) - (SELECT min(rowid) FROM {{p}}outbox_message) + 1
    UNION ALL
    SELECT 'outbox_aggregate',
        (SELECT max(rowid) FROM {{p}}outbox_aggregate) - (SELECT min(rowid) FROM {{p}}outbox_aggregate) + 1
    UNION ALL
    SELECT 'outbox_receipt',
        (SELECT max(rowid) FROM {{p}}outbox_receipt) - (SELECT min(rowid) FROM {{p}}outbox_receipt) + 1
    UNION ALL
    SELECT 'outbox_operation',
        (SELECT max(rowid) FROM {{p}}outbox_operation) - (SELECT min(rowid) FROM {{p}}outbox_operation) + 1
    UNION ALL
    SELECT 'inbox_message', (SELECT -1 FROM {{p}}inbox_message LIMIT 1 OFFSET 999)
    UNION ALL
    SELECT 'inbox_order', (SELECT -1 FROM {{p}}inbox_order LIMIT 1 OFFSET 999)
    UNION ALL
    SELECT 'inbox_purged', (SELECT -1 FROM {{p}}inbox_purged LIMIT 1 OFFSET 999)
)
SELECT name,
    iif(span > (SELECT page_count * page_size / 50 FROM pragma_page_count, pragma_page_size), -1, coalesce(span, 0)), -1
FROM spans;
