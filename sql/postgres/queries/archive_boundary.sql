-- The archive's boundary, which every read asks for in its own snapshot.

-- name: log_position_archived
-- No locks. Index: archive_part_pkey. Replaces log_position in a read, and adds the last sequence number that is read from the archive.
SELECT CASE WHEN pg_catalog.pg_is_in_recovery() OR pg_catalog.pg_current_wal_flush_lsn() >= pg_catalog.pg_current_wal_insert_lsn() THEN 0
    ELSE pg_catalog.pg_wal_lsn_diff(pg_catalog.pg_current_wal_insert_lsn(), '0/0')::int8 END,
    (SELECT p.last_sequence FROM core.archive_part p WHERE p.state <> 'planned' ORDER BY p.last_sequence DESC LIMIT 1);
