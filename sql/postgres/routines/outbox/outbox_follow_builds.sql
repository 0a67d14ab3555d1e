-- Forgets the builds that have ended, begins the moves that waited for them, and removes the routes that they kept.
-- Locks outbox_destination. Without p_waits it does nothing while a migration holds that lock.
CREATE OR REPLACE FUNCTION {{p}}outbox_follow_builds(p_steady boolean, p_waits boolean) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    due record;
    begun timestamptz;
BEGIN
    IF p_waits THEN
        LOCK TABLE {{p}}outbox_destination IN SHARE ROW EXCLUSIVE MODE;
    ELSE
        BEGIN
            LOCK TABLE {{p}}outbox_destination IN SHARE ROW EXCLUSIVE MODE NOWAIT;
        EXCEPTION WHEN lock_not_available THEN RETURN;
        END;
    END IF;
    UPDATE {{p}}outbox_worker w
    SET build = ''
    WHERE p_steady AND w.build IS NULL AND w.expected_by <= statement_timestamp();
    WITH gone AS (
        DELETE FROM {{p}}outbox_build b
        WHERE b.build IN (SELECT {{p}}outbox_builds_gone(p_steady))
        RETURNING b.build, b.ended_at
    ), remembered AS (
        INSERT INTO {{p}}outbox_ended_listener (type_pattern, destination_name, build, place, is_retired, move, label,
            ended_at)
        SELECT r.type_pattern, r.destination_name, r.build, r.place, r.role = 'retired', r.move, r.label,
            least(g.ended_at, statement_timestamp())
        FROM gone g
        JOIN {{p}}outbox_runs_at r ON r.build = g.build
        WHERE g.ended_at IS NOT NULL AND r.role <> 'handler'
        ON CONFLICT DO NOTHING)
    DELETE FROM {{p}}outbox_declared d WHERE d.build IN (SELECT g.build FROM gone g);
    IF EXISTS (SELECT FROM {{p}}outbox_move m WHERE m.since IS NULL) THEN
        DELETE FROM {{p}}outbox_move m
        WHERE m.since IS NULL AND NOT EXISTS (
            SELECT
            FROM {{p}}outbox_declared d
            WHERE d.type_pattern = m.type_pattern AND d.move = m.move AND d.name = m.destination_name);
        DELETE FROM {{p}}outbox_move m
        WHERE NOT EXISTS (
            SELECT FROM {{p}}outbox_move n WHERE n.type_pattern = m.type_pattern AND n.move = m.move AND n.step > 0);
        FOR due IN SELECT * FROM {{p}}outbox_move_due LOOP
            IF begun IS NULL THEN
                -- Whoever decided that a message runs at the previous step has ended, so that message is older than this.
                LOCK TABLE {{p}}outbox_move IN EXCLUSIVE MODE;
                begun := clock_timestamp();
            END IF;
            UPDATE {{p}}outbox_move m
            SET since = begun
            WHERE (m.type_pattern, m.move, m.step, m.destination_name)
                = (due.type_pattern, due.move, due.step, due.destination_name);
            PERFORM {{p}}outbox_route_add(due.type_pattern, due.destination_name);
        END LOOP;
    END IF;
    PERFORM {{p}}outbox_debts_follow();
    PERFORM {{p}}outbox_route_delete(r.type_pattern, r.destination_name)
    FROM (SELECT DISTINCT d.type_pattern, d.destination_name FROM {{p}}outbox_route_due d) r;
    WITH wanted AS (SELECT t.destination_name FROM {{p}}outbox_transition_due t),
    ended AS (DELETE FROM {{p}}outbox_transition t WHERE t.destination_name NOT IN (TABLE wanted))
    INSERT INTO {{p}}outbox_transition (destination_name) TABLE wanted ON CONFLICT DO NOTHING;
END
$$;
