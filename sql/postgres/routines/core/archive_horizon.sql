-- The last sequence number of the archive's parts whose keys have expired; 0: none.
CREATE OR REPLACE FUNCTION core.archive_horizon() RETURNS bigint LANGUAGE sql STABLE AS $$
    SELECT coalesce(pg_catalog.max(h.last_sequence), 0) FROM core.archive_part h WHERE h.keys_swept_to IS NOT NULL
$$;
