-- Where numbers continue after a jump: at the time in microseconds, which no counter overtakes. If p_highest is ahead of the clock, or the clock is beyond
-- what a JSON number holds, only a fixed distance is left. A distance that the installation chose comes first.
CREATE OR REPLACE FUNCTION core.jump_target(p_highest bigint) RETURNS bigint LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN r.distance IS NOT NULL THEN p_highest + r.distance
        WHEN c.us > p_highest AND c.us < 9000000000000000 THEN c.us ELSE p_highest + 1000000000 END
    FROM (SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint) c (us), core.jump_rule_get() r
$$;
