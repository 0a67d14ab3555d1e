-- Answers the watcher's questions (src/store/watcher.h) at the positions p_questions of the other arrays. Pauses, breakers and quotas are left to the claim,
-- and so is a destination where more than 256 tenants have lanes. No row locks. Index: outbox_lane_due, one entry for each tenant.
CREATE OR REPLACE FUNCTION {{p}}outbox_watcher_answers(p_questions integer[], p_kinds text[], p_names text[], p_numbers bigint[])
    RETURNS TABLE (question integer, yes boolean, spent_us bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_sort = off SET jit = off AS $$
DECLARE
    begun timestamptz;
    number smallint;
    tenant text COLLATE "C";
    earliest timestamptz;
BEGIN
    FOREACH question IN ARRAY p_questions LOOP
        begun := clock_timestamp();
        IF p_kinds[question] = 'delayed' THEN
            yes := ({{p}}outbox_delayed_next() <= p_numbers[question]) IS TRUE;
        ELSE
            SELECT d.destination INTO number FROM {{p}}outbox_destination d WHERE d.name = p_names[question];
            tenant := '';
            FOR visit IN 0 .. 256 LOOP
                SELECT l.tenant_id, l.due_at INTO tenant, earliest FROM {{p}}outbox_lane l
                WHERE l.destination = number AND l.state <> 'X' AND l.tenant_id > tenant ORDER BY l.tenant_id, l.due_at LIMIT 1;
                EXIT WHEN tenant IS NULL OR earliest <= begun;
            END LOOP;
            yes := tenant IS NOT NULL OR number IS NULL;
        END IF;
        spent_us := date_part('epoch', clock_timestamp() - begun) * 1000000;
        RETURN NEXT;
    END LOOP;
END
$$;
