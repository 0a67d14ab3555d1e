-- The oldest partition that archiving has emptied; NULL: none. Index: the primary keys.
CREATE OR REPLACE FUNCTION core.log_emptied_partition() RETURNS regclass LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT core.partition_table(p.id) FROM core.event_log_partition p WHERE core.partition_table(p.id) IS NOT NULL
        AND p.end_sequence <= (SELECT min(e.sequence_number) FROM core.event_log e) AND EXISTS (SELECT FROM core.archive_part) ORDER BY p.id LIMIT 1
$$;
