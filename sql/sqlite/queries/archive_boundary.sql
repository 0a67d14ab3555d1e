-- The archive's boundary and horizon, which every read asks for in its own snapshot.

-- name: archive_boundary
-- The last sequence number that is read from the archive, and the last whose id has expired.
-- Index: the table itself, core_archive_part_expired_idx.
SELECT last_sequence, (SELECT h.last_sequence FROM core_archive_horizon h)
FROM core_archive_part
WHERE last_sequence > 0 AND state <> 'planned'
ORDER BY last_sequence DESC
LIMIT 1;
