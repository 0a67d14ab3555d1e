-- Makes room before the sequence is moved to p_number. An unfinished conversion adds its bound again.
CREATE OR REPLACE FUNCTION core.partition_cover(p_number bigint) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF p_number IS NULL OR core.partition_layout() = 'plain' THEN RETURN; END IF;
    LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE;
    IF core.partition_layout() = 'converting' THEN
        ALTER TABLE core.event_log DROP CONSTRAINT IF EXISTS event_log_bound;
        RETURN;
    END IF;
    WHILE (SELECT max(p.first_sequence) FROM core.event_log_partition p) <= p_number LOOP
        PERFORM core.partition_extend(p_number);
    END LOOP;
END
$$;
