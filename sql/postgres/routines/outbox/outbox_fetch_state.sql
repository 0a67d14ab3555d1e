-- What a relay must know beside the messages of a fetch. It runs for every fetch, so one call answers both questions.
-- numbering is the outbox's id, negated if one of the aggregates has a renumbered message.
-- in_transition is true if the relay must ask outbox_transition_rows, and else NULL.
CREATE OR REPLACE FUNCTION {{p}}outbox_fetch_state(p_destination smallint, p_aggregates bigint[], OUT numbering bigint,
    OUT in_transition boolean)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan SET jit = off AS $$
BEGIN
    SELECT s.outbox_id INTO numbering FROM {{p}}outbox_state s;
    -- Both tables are nearly always empty, and a size is known without reading a page.
    IF pg_relation_size('{{p}}outbox_renumbered', 'main') > 0 THEN
        PERFORM FROM {{p}}outbox_renumbered r WHERE r.aggregate_id = ANY (p_aggregates) LIMIT 1;
        IF FOUND THEN numbering := -numbering; END IF;
    END IF;
    IF pg_relation_size('{{p}}outbox_transition', 'main') > 0 THEN
        SELECT true INTO in_transition
        FROM {{p}}outbox_transition t
        WHERE t.destination_name = (SELECT d.name FROM {{p}}outbox_destination d WHERE d.destination = p_destination);
    END IF;
END
$$;
