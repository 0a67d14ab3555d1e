-- The rule for jumps that is in force. distance NULL: to the clock. announced_until NULL: no move is announced now. No locks.
-- A partitioned log ignores the distance: the lost writes may have opened a partition, which moves the numbers much further.
CREATE OR REPLACE FUNCTION core.jump_rule_get(OUT distance bigint, OUT announced_until timestamptz)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN core.partition_layout() = 'plain' THEN r.distance END, CASE WHEN r.announced_until > clock_timestamp() THEN r.announced_until END
    FROM core.jump_rule r ORDER BY r.id DESC LIMIT 1
$$;
