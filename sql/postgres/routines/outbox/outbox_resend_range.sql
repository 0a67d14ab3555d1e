-- The next range of at most p_limit aggregates, (low, high]. high NULL: there is none. No locks. Index: the unique one on aggregate_id.
CREATE OR REPLACE FUNCTION {{p}}outbox_resend_range(p_destination text, p_after bigint, p_limit bigint, p_lost boolean, p_message uuid, OUT low bigint, OUT high bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
BEGIN
    IF p_message IS NOT NULL THEN
        SELECT m.aggregate_id - 1, m.aggregate_id INTO low, high FROM {{p}}outbox_message m WHERE m.message_id = p_message AND m.aggregate_id > p_after;
        RETURN;
    END IF;
    low := CASE WHEN p_lost THEN (SELECT min(x.aggregate_id) - 1 FROM {{p}}outbox_lost x WHERE x.destination = d AND x.aggregate_id > p_after) ELSE p_after END;
    SELECT max(a.aggregate_id) INTO high FROM (SELECT g.aggregate_id FROM {{p}}outbox_aggregate g WHERE g.aggregate_id > low ORDER BY 1 LIMIT p_limit) a;
END
$$;
