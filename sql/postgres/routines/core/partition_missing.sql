-- The first range that lacks its table although archiving has not emptied it; NULL: none.
CREATE OR REPLACE FUNCTION core.partition_missing() RETURNS integer LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT min(p.id) FROM core.event_log_partition p WHERE core.partition_table(p.id) IS NULL AND p.end_sequence > least(
        (SELECT max(o.first_sequence) FROM core.event_log_partition o WHERE o.month IS NOT NULL), (SELECT min(e.sequence_number) FROM core.event_log e))
$$;
