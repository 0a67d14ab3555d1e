-- Where numbers continue after a jump: at the time in microseconds, which no counter overtakes. If p_highest is ahead of the clock, or the clock is beyond
-- what a JSON number holds, only a fixed distance is left. A distance that the installation chose comes first; it costs a scan of outbox_aggregate.
CREATE OR REPLACE FUNCTION {{p}}outbox_jump_target(p_highest bigint) RETURNS bigint LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN r.distance IS NOT NULL THEN r.distance + greatest(p_highest, (SELECT max(a.last_sequence) FROM {{p}}outbox_aggregate a),
            (SELECT s.first_sequence FROM {{p}}outbox_state s))
        WHEN c.us > p_highest AND c.us < 9000000000000000 THEN c.us ELSE p_highest + 1000000000 END
    FROM (SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint) c (us), {{p}}outbox_jump_rule_get() r
$$;
