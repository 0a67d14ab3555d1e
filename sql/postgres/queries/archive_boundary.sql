-- The archive's boundary, which every read asks for in its own snapshot.

-- name: archive_boundary
-- No locks. Index: archive_part_pkey. The last sequence number that is read from the archive.
SELECT (SELECT p.last_sequence FROM core.archive_part p WHERE p.state <> 'planned' ORDER BY p.last_sequence DESC LIMIT 1);
