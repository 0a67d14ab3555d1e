-- Part of outbox_follow_builds: records what the ended listeners are owed, and forgets the debts that are paid.
-- A debt adds two steps to its handler's move: the handler's own destination, and from now on the current one again. So
-- the handler runs at its own destination exactly for the messages that get that bit.
CREATE OR REPLACE FUNCTION {{p}}outbox_debts_follow() RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    due record;
    latest record;
BEGIN
    IF EXISTS (SELECT FROM {{p}}outbox_ended_listener) THEN
        FOR due IN SELECT * FROM {{p}}outbox_debt_due LOOP
            INSERT INTO {{p}}outbox_debt (type_pattern, destination_name, shared_name, move, place, owed_until)
            VALUES (due.type_pattern, due.destination_name, due.shared_name, due.move, due.place, due.owed_until)
            ON CONFLICT (type_pattern, destination_name) DO UPDATE
            SET move = excluded.move, owed_until = excluded.owed_until;
            SELECT coalesce(max(c.step), -1) AS step, coalesce(max(c.destination_name), due.shared_name) AS name,
                bool_or(m.shared) IS TRUE AS shared
            INTO latest
            FROM {{p}}outbox_move_current c
            JOIN {{p}}outbox_move m USING (type_pattern, move, destination_name)
            WHERE c.type_pattern = due.type_pattern AND c.move = due.move;
            INSERT INTO {{p}}outbox_move (type_pattern, move, step, destination_name, places, shared, since)
            VALUES (due.type_pattern, due.move, latest.step + 1, due.destination_name, '', false, 'epoch'),
                (due.type_pattern, due.move, latest.step + 2, latest.name, due.place || chr(10),
                    latest.shared OR latest.name = due.shared_name,
                    greatest(clock_timestamp(), due.owed_until + interval '1 microsecond'));
        END LOOP;
        -- A starting build takes over its handlers' backlog, and passes it on if its start fails.
        UPDATE {{p}}outbox_build b
        SET ended_at = h.ended_at
        FROM {{p}}outbox_build_heir h
        WHERE b.build = h.build AND (b.ended_at >= h.ended_at) IS NOT TRUE;
        DELETE FROM {{p}}outbox_ended_listener e
        WHERE (e.type_pattern, e.destination_name) IN (
                SELECT r.type_pattern, r.destination_name FROM {{p}}outbox_runs_at r)
            OR NOT EXISTS (
                SELECT
                FROM {{p}}outbox_lane l
                WHERE l.destination = (
                    SELECT t.destination FROM {{p}}outbox_destination t WHERE t.name = e.destination_name));
    END IF;
    IF NOT EXISTS (SELECT FROM {{p}}outbox_debt) THEN RETURN; END IF;
    DELETE FROM {{p}}outbox_debt b WHERE (b.type_pattern, b.destination_name) IN (TABLE {{p}}outbox_debt_paid);
    FOR due IN
        SELECT * FROM {{p}}outbox_debt b WHERE b.destination_name NOT IN (SELECT t.name FROM {{p}}outbox_destination t)
    LOOP
        BEGIN
            PERFORM {{p}}outbox_route_add(due.type_pattern, due.destination_name);
            PERFORM {{p}}outbox_route_delete(due.type_pattern, due.destination_name);
            DELETE FROM {{p}}outbox_route_history h WHERE h.destination_name = due.destination_name;
        EXCEPTION WHEN SQLSTATE 'TL001' THEN -- no number is free, so the messages wait at the shared destination
        END;
    END LOOP;
END
$$;
