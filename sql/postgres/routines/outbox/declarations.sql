-- The routes and handlers that live builds declare, and handlers' moves.

-- The builds without a process. A silent worker counts unless p_steady: after an outage every worker looks silent.
CREATE OR REPLACE FUNCTION {{p}}outbox_builds_gone(p_steady boolean) RETURNS SETOF text LANGUAGE sql STABLE AS $$
    SELECT b.build
    FROM {{p}}outbox_build b
    WHERE (b.starts_until > statement_timestamp()) IS NOT TRUE AND NOT EXISTS (
        SELECT
        FROM {{p}}outbox_worker w
        WHERE w.build = b.build AND (NOT p_steady OR w.expected_by > statement_timestamp()))
$$;

-- Part of outbox_follow_builds: forgets the debts that are paid, and gives the others their destinations.
CREATE OR REPLACE FUNCTION {{p}}outbox_debts_follow() RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    due record;
BEGIN
    IF NOT EXISTS (SELECT FROM {{p}}outbox_debt) THEN RETURN; END IF;
    DELETE FROM {{p}}outbox_debt b
    WHERE (b.type_pattern, b.destination_name) IN (TABLE {{p}}outbox_debt_paid);
    FOR due IN
        SELECT *
        FROM {{p}}outbox_debt b
        WHERE b.destination_name NOT IN (SELECT t.name FROM {{p}}outbox_destination t)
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

-- What a starting process compares its handlers with; declarations.sql in sql/postgres/queries describes the rows.
-- No locks. Reads the lanes of a move's destinations, until one is older than the move, and then a former one's
-- backlog. Reads up to 1,000 waiting messages for each route that a migration has removed.
CREATE OR REPLACE FUNCTION {{p}}outbox_declarations(p_settled_ms bigint)
    RETURNS TABLE (kind text, type_pattern text, name text, place text, move text, step bigint, is_active boolean,
        is_shared boolean, has_work boolean, lineage text, inbox text, digests text, is_newest boolean)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT CASE WHEN h.unwanted AND (r.type_pattern IS NOT NULL OR EXISTS (
            SELECT
            FROM (
                SELECT g.message_type
                FROM {{p}}outbox_lane l
                CROSS JOIN LATERAL (
                    SELECT o.message_type
                    FROM {{p}}outbox_message o
                    WHERE o.aggregate_id = l.aggregate_id AND o.aggregate_sequence >= l.head_sequence
                        AND (o.destinations >> l.destination) & 1 = 1 OFFSET 0) g
                WHERE l.destination = (
                    SELECT t.destination FROM {{p}}outbox_destination t WHERE t.name = h.destination_name)
                LIMIT 1000) sample
            WHERE {{p}}outbox_pattern_takes(h.type_pattern, sample.message_type))) THEN 'leaving' ELSE 'route' END,
        coalesce(r.type_pattern, h.type_pattern), coalesce(r.destination_name, h.destination_name), '',
        '', 0, r.type_pattern IS NOT NULL,
        EXISTS (SELECT FROM {{p}}outbox_handler s WHERE s.destination = r.destination),
        r.type_pattern IS NULL AND EXISTS (
            SELECT
            FROM {{p}}outbox_lane l
            WHERE l.destination = (
                SELECT t.destination FROM {{p}}outbox_destination t WHERE t.name = h.destination_name)),
        '', '', '', false
    FROM {{p}}outbox_route_named r
    FULL JOIN {{p}}outbox_route_history h ON h.type_pattern = r.type_pattern AND h.destination_name = r.destination_name
    UNION ALL
    SELECT 'known', k.type_pattern, k.name, k.place, '', 0, k.is_latest, k.is_retired, k.ended_at IS NULL,
        k.lineage, k.inbox, k.digests, k.is_newest
    FROM {{p}}outbox_known_handler k
    UNION ALL
    SELECT 'debt', b.type_pattern, b.shared_name, b.place, b.move, 0, false, false, false, b.lineage, '', '', false
    FROM {{p}}outbox_debt b
    UNION ALL
    SELECT 'schedule', s.message_type, s.name, s.destinations, '', 0,
        s.build NOT IN (SELECT {{p}}outbox_builds_gone(true)), false, false, '', '', '', false
    FROM {{p}}outbox_declared_schedule s
    UNION ALL
    SELECT 'step', m.type_pattern, m.destination_name, m.places, m.move, m.step, m.since IS NOT NULL, m.shared,
        last.settled_at > now() OR EXISTS (
            SELECT
            FROM {{p}}outbox_destination t
            JOIN {{p}}outbox_lane l ON l.destination = t.destination
            JOIN {{p}}outbox_message g ON g.aggregate_id = l.aggregate_id AND g.aggregate_sequence = l.head_sequence
            WHERE t.name = m.destination_name AND g.created_at < last.settled_at)
        OR (NOT m.shared AND m.since IS NOT NULL AND m.destination_name <> last.destination_name AND EXISTS (
            SELECT
            FROM {{p}}outbox_lane l
            CROSS JOIN LATERAL (
                SELECT
                FROM {{p}}outbox_message g
                WHERE g.aggregate_id = l.aggregate_id AND g.aggregate_sequence >= l.head_sequence
                    AND (g.destinations >> l.destination) & 1 = 1
                    AND {{p}}outbox_pattern_takes(m.type_pattern, g.message_type)
                LIMIT 1) g
            WHERE l.destination = (
                SELECT t.destination FROM {{p}}outbox_destination t WHERE t.name = m.destination_name))),
        '', '', '', false
    FROM {{p}}outbox_move m
    CROSS JOIN LATERAL (
        SELECT max(n.since) + p_settled_ms * interval '1 ms' AS settled_at,
            (array_agg(n.destination_name ORDER BY n.step DESC))[1] AS destination_name
        FROM {{p}}outbox_move n
        WHERE n.type_pattern = m.type_pattern AND n.move = m.move AND n.since IS NOT NULL) last
$$;

-- Stores a build's declarations, and adds its routes if the caller may. False: a move has begun since the caller read
-- p_steps begun steps, or its schedules' namesakes have changed, and nothing was stored. It runs as the caller, to see
-- the caller's privileges.
CREATE OR REPLACE FUNCTION {{p}}outbox_declare(p_build text, p_declaration jsonb, p_steps bigint, p_start_ms bigint)
    RETURNS boolean LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF NOT {{p}}outbox_declare_build(p_build, p_declaration, p_steps, p_start_ms) THEN RETURN false; END IF;
    IF p_declaration ->> 'routes' <> 'keep'
            AND has_function_privilege('{{p}}outbox_declare_routes(text, boolean)', 'EXECUTE') THEN
        PERFORM {{p}}outbox_declare_routes(p_build, p_declaration ->> 'routes' = 'change');
    END IF;
    RETURN true;
END
$$;

-- The part of outbox_declare that changes no route. Locks outbox_destination, like every change of routes.
CREATE OR REPLACE FUNCTION {{p}}outbox_declare_build(p_build text, p_declaration jsonb, p_steps bigint,
    p_start_ms bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    LOCK TABLE {{p}}outbox_destination IN SHARE ROW EXCLUSIVE MODE;
    IF p_steps <> (SELECT count(m.since) FROM {{p}}outbox_move m WHERE m.step > 0) THEN RETURN false; END IF;
    IF p_steps IS NOT NULL AND (p_declaration ->> 'namesakes')::bigint <> (
            SELECT count(*)
            FROM jsonb_to_recordset(p_declaration -> 'schedules') s (name text, type text)
            JOIN {{p}}outbox_declared_schedule o ON o.name = s.name AND o.message_type <> s.type) THEN
        RETURN false;
    END IF;
    INSERT INTO {{p}}outbox_build AS b (build, changes_routes, starts_until)
    VALUES (p_build, false, clock_timestamp() + p_start_ms * interval '1 ms')
    ON CONFLICT (build) DO UPDATE
    SET starts_until = excluded.starts_until;
    INSERT INTO {{p}}outbox_declared (build, type_pattern, name, place, lineage, role, move, label, inbox)
    SELECT p_build, d.type, d.name, d.place, d.lineage, d.role, d.move, d.label, coalesce(d.inbox, '')
    FROM jsonb_to_recordset(p_declaration -> 'declared')
        d (type text, name text, place text, lineage text, role text, move text, label text, inbox text)
    ON CONFLICT DO NOTHING;
    INSERT INTO {{p}}outbox_declared_schedule (build, name, cron, time_zone, message_type, destinations, since)
    SELECT p_build, s.name, s.cron, s.time_zone, s.type, s.destinations, clock_timestamp()
    FROM jsonb_to_recordset(p_declaration -> 'schedules')
        s (name text, cron text, time_zone text, type text, destinations text)
    ON CONFLICT DO NOTHING;
    -- A relay of release 0.8.0 that was taken for ended repeats its declaration, without p_steps. It may have missed
    -- its handler's move, and must not bring the former route back.
    UPDATE {{p}}outbox_declared d
    SET move = m.move
    FROM {{p}}outbox_move m
    JOIN {{p}}outbox_move_current c ON c.type_pattern = m.type_pattern AND c.move = m.move
    WHERE p_steps IS NULL AND d.build = p_build AND d.move IS NULL AND d.role = 'handler'
        AND m.type_pattern = d.type_pattern AND m.destination_name = d.name AND c.destination_name <> d.name;
    INSERT INTO {{p}}outbox_move AS m (type_pattern, move, step, destination_name, places, shared, since)
    SELECT s.type, s.move, s.step, s.name, s.places, s.shared,
        CASE WHEN s.step = 0 THEN timestamptz 'epoch' WHEN s.begun THEN clock_timestamp() END
    FROM jsonb_to_recordset(p_declaration -> 'steps')
        s (type text, move text, step bigint, name text, places text, shared boolean, begun boolean)
    ON CONFLICT (type_pattern, move, step, destination_name) DO UPDATE
    SET shared = m.shared OR excluded.shared, places = excluded.places;
    WITH latest AS (
        SELECT DISTINCT ON (k.type, k.name, k.place) k.*
        FROM jsonb_to_recordset(p_declaration -> 'known')
            k (type text, name text, place text, lineage text, role text, inbox text)
    ), replaced AS (
        UPDATE {{p}}outbox_known_handler k
        SET is_latest = false
        WHERE k.is_latest
            AND (k.type_pattern, k.name) IN (SELECT l.type, l.name FROM latest l)
            AND (k.type_pattern, k.name, k.place) NOT IN (SELECT l.type, l.name, l.place FROM latest l)
    )
    INSERT INTO {{p}}outbox_known_handler (type_pattern, name, place, is_latest, lineage, inbox, is_retired)
    SELECT l.type, l.name, l.place, true, l.lineage, l.inbox, l.role = 'retired'
    FROM latest l
    ON CONFLICT (type_pattern, name, place) DO UPDATE
    SET is_latest = true, lineage = excluded.lineage, inbox = excluded.inbox, is_retired = excluded.is_retired;
    UPDATE {{p}}outbox_known_handler k
    SET ended_at = NULL, is_retired = false
    FROM {{p}}outbox_known_as a
    WHERE a.build = p_build AND a.role = 'listener' AND (k.ended_at IS NOT NULL OR k.is_retired)
        AND (k.type_pattern, k.name, k.place) = (a.type_pattern, a.known_name, a.known_place);
    INSERT INTO {{p}}outbox_known_handler (type_pattern, name, place, is_latest, lineage)
    SELECT k.type, k.name, k.place, false, k.lineage
    FROM jsonb_to_recordset(p_declaration -> 'former') k (type text, name text, place text, lineage text)
    ON CONFLICT DO NOTHING;
    RETURN true;
END
$$;

-- The part of outbox_declare that only the owner may do. Without p_changes, it only restores routes that were removed.
CREATE OR REPLACE FUNCTION {{p}}outbox_declare_routes(p_build text, p_changes boolean) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    missing jsonb;
    route record;
BEGIN
    UPDATE {{p}}outbox_build b
    SET changes_routes = true
    WHERE b.build = p_build AND p_changes;
    SELECT jsonb_agg(DISTINCT jsonb_build_object('type', w.type_pattern, 'name', w.destination_name,
        'unwanted', h.unwanted))
    INTO missing
    FROM {{p}}outbox_route_wanted w
    LEFT JOIN {{p}}outbox_route_history h USING (type_pattern, destination_name)
    LEFT JOIN {{p}}outbox_route_named r USING (type_pattern, destination_name)
    WHERE w.build = p_build AND r.destination IS NULL AND (p_changes OR h.unwanted IS NOT NULL);
    IF missing IS NOT NULL THEN PERFORM {{p}}outbox_routes_add(missing); END IF;
    -- A handler's next destination gets no messages yet, but its relay already serves it.
    FOR route IN
        SELECT DISTINCT ON (d.name) d.type_pattern, d.name
        FROM {{p}}outbox_declared d
        WHERE p_changes AND d.build = p_build AND d.role = 'handler'
            AND d.name NOT IN (SELECT t.name FROM {{p}}outbox_destination t)
    LOOP
        PERFORM {{p}}outbox_route_add(route.type_pattern, route.name);
        PERFORM {{p}}outbox_route_delete(route.type_pattern, route.name);
    END LOOP;
END
$$;

-- The handlers that the live workers declare, and where each gets its new messages. No locks. Reads the declarations.
CREATE OR REPLACE FUNCTION {{p}}outbox_declared_handlers()
    RETURNS TABLE (name text, type_pattern text, place text, is_retired boolean, destination_name text, workers text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT d.name, d.type_pattern, nullif(d.place, ''), d.role = 'retired', d.destination_name,
        string_agg(w.worker, ', ' ORDER BY w.started_at, w.worker)
    FROM {{p}}outbox_declared_at d
    JOIN {{p}}outbox_worker w ON w.build = d.build AND w.expected_by > statement_timestamp()
    WHERE d.role IN ('handler', 'listener', 'retired')
    GROUP BY d.name, d.type_pattern, d.place, d.role = 'retired', d.destination_name
$$;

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
    WITH gone AS (
        DELETE FROM {{p}}outbox_build b
        WHERE b.build IN (SELECT {{p}}outbox_builds_gone(p_steady))
        RETURNING b.build
    ), unscheduled AS (
        DELETE FROM {{p}}outbox_declared_schedule s WHERE s.build IN (SELECT g.build FROM gone g)
    )
    DELETE FROM {{p}}outbox_declared d
    WHERE d.build IN (SELECT g.build FROM gone g);
    UPDATE {{p}}outbox_known_handler k
    SET ended_at = clock_timestamp()
    WHERE (k.type_pattern, k.name, k.place) IN (TABLE {{p}}outbox_handler_end_due);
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
                -- Whoever decided that a message runs at the previous step has ended, so that message is older than
                -- this.
                LOCK TABLE {{p}}outbox_move IN EXCLUSIVE MODE;
                begun := clock_timestamp();
            END IF;
            UPDATE {{p}}outbox_move m
            SET since = begun
            WHERE (m.type_pattern, m.move, m.step, m.destination_name)
                = (due.type_pattern, due.move, due.step, due.destination_name);
            -- The next build that starts there may already have another class for the listener.
            INSERT INTO {{p}}outbox_known_handler (type_pattern, name, place, is_latest, lineage, is_retired, inbox)
            SELECT d.type_pattern, d.name, min(d.place), true, d.lineage, bool_and(d.role = 'retired'), max(d.inbox)
            FROM {{p}}outbox_declared d
            WHERE (d.type_pattern, d.move, d.name) = (due.type_pattern, due.move, due.destination_name)
                AND d.label IS NOT NULL AND NOT EXISTS (
                    SELECT
                    FROM {{p}}outbox_known_handler k
                    WHERE k.type_pattern = d.type_pattern AND k.name = d.name AND k.lineage = d.lineage)
            GROUP BY d.type_pattern, d.name, d.lineage
            ON CONFLICT DO NOTHING;
            PERFORM {{p}}outbox_route_add(due.type_pattern, due.destination_name);
        END LOOP;
    END IF;
    PERFORM {{p}}outbox_debts_follow();
    PERFORM {{p}}outbox_route_delete(r.type_pattern, r.destination_name)
    FROM (SELECT DISTINCT d.type_pattern, d.destination_name FROM {{p}}outbox_route_due d) r;
    WITH wanted AS (
        SELECT t.destination_name
        FROM {{p}}outbox_transition_due t
    ), ended AS (
        DELETE FROM {{p}}outbox_transition t
        WHERE t.destination_name NOT IN (TABLE wanted)
    )
    INSERT INTO {{p}}outbox_transition (destination_name) TABLE wanted
    ON CONFLICT DO NOTHING;
END
$$;

-- Records the guarantee of a destination's handler.
-- Writes nothing where it was said before. Lock: the destination's row.
CREATE OR REPLACE FUNCTION {{p}}outbox_handler_declare(p_destination text, p_guarantee text, p_because text,
    p_worker text) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO {{p}}outbox_handler AS h (destination, guarantee, because, worker, declared_at)
    VALUES ({{p}}outbox_destination_number(p_destination), p_guarantee, p_because, p_worker, clock_timestamp())
    ON CONFLICT (destination) DO UPDATE
    SET guarantee = excluded.guarantee, because = excluded.because, worker = excluded.worker,
        declared_at = excluded.declared_at
    WHERE (h.guarantee, h.because) IS DISTINCT FROM (excluded.guarantee, excluded.because)
$$;

-- Lists where the handlers of .NET modules ran last under release 0.7.0, whose unfinished moves a relay completes.
-- No locks. Reads one row for each handler and message type.
CREATE OR REPLACE FUNCTION {{p}}outbox_handler_places()
    RETURNS TABLE (module text, message_type text, handler text, destination text, moving_from text, fault text,
        fault_age_s bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT h.module, h.message_type, h.handler, h.destination, h.moving_from, h.fault,
        extract(epoch FROM now() - h.fault_at)::bigint
    FROM {{p}}outbox_handler_place h
$$;

-- Every destination; guarantee NULL: no relay has served it yet.
CREATE OR REPLACE FUNCTION {{p}}outbox_handlers()
    RETURNS TABLE (destination text, guarantee text, because text, worker text, declared_at timestamptz)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT d.name, h.guarantee, h.because, h.worker, h.declared_at
    FROM {{p}}outbox_destination d
    LEFT JOIN {{p}}outbox_handler h ON h.destination = d.destination
    ORDER BY d.name
$$;

-- Part of a heartbeat: records the worker's build. Returns 2 if that build must be declared again, 1 if
-- outbox_follow_builds has work, and otherwise 0. Writes only at a worker's first heartbeat.
CREATE OR REPLACE FUNCTION {{p}}outbox_worker_build(p_worker text, p_build text, p_steady boolean) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan SET jit = off AS $$
BEGIN
    UPDATE {{p}}outbox_worker w
    SET build = p_build
    WHERE w.worker = p_worker AND w.build IS NULL;
    IF FOUND AND p_build <> '' THEN
        UPDATE {{p}}outbox_build b
        SET starts_until = NULL, ended_at = 'infinity'
        WHERE b.build = p_build;
    END IF;
    IF p_build <> '' AND NOT EXISTS (SELECT FROM {{p}}outbox_build b WHERE b.build = p_build) THEN RETURN 2; END IF;
    IF EXISTS (SELECT FROM {{p}}outbox_builds_gone(p_steady)) THEN RETURN 1; END IF;
    -- The small tests first: a session plans the large views only during a deployment.
    IF EXISTS (SELECT FROM {{p}}outbox_move m WHERE m.since IS NULL) THEN
        IF EXISTS (SELECT FROM {{p}}outbox_move_due) THEN RETURN 1; END IF;
    END IF;
    IF EXISTS (SELECT FROM {{p}}outbox_route_history h WHERE h.unwanted) OR EXISTS (
            SELECT FROM {{p}}outbox_declared d WHERE d.role IN ('retired', 'owner') OR d.move IS NOT NULL) THEN
        IF EXISTS (SELECT FROM {{p}}outbox_route_due) THEN RETURN 1; END IF;
        IF EXISTS (SELECT FROM {{p}}outbox_handler_end_due) THEN RETURN 1; END IF;
    END IF;
    IF EXISTS (SELECT FROM {{p}}outbox_debt) THEN
        IF EXISTS (SELECT FROM {{p}}outbox_debt_paid) THEN RETURN 1; END IF;
    END IF;
    RETURN 0;
END
$$;
