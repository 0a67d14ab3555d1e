-- The archive's boundary and horizon, which every read asks for in its own snapshot.

-- name: archive_boundary
-- No locks. Index: archive_part_pkey, archive_part_expired_idx. The last sequence number that is read from the archive, and the last whose id has expired.
SELECT (SELECT b.last_sequence FROM core.archive_part b WHERE b.state <> 'planned' ORDER BY b.last_sequence DESC LIMIT 1),
    (SELECT h.last_sequence FROM core.archive_part h WHERE h.keys_swept_to IS NOT NULL ORDER BY h.last_sequence DESC LIMIT 1);
