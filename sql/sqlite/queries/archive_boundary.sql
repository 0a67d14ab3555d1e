-- The archive's boundary, which every read asks for in its own snapshot.

-- name: archive_boundary
-- The last sequence number that is read from the archive. Index: the table itself.
SELECT last_sequence FROM core_archive_part WHERE last_sequence > 0 AND state <> 'planned' ORDER BY last_sequence DESC LIMIT 1;
