-- Begins each step of the archive. Creating a foreign key, trigger, rule, policy, index or column waits for the second lock; publishers do not.
CREATE OR REPLACE FUNCTION core.archive_begin_step(p_operation text) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    LOCK TABLE core.event_log, core.archived_event IN ROW EXCLUSIVE MODE;
    PERFORM core.refuse_obstacles(p_operation);
END
$$;
