-- Routes and destinations, and the services that may use them.

-- The name that a destination's number had at a given time.
CREATE OR REPLACE FUNCTION {{p}}outbox_destination_name(p_destination smallint, p_at timestamptz) RETURNS text
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT coalesce((
        SELECT f.name
        FROM {{p}}outbox_former_destination f
        WHERE f.destination = p_destination AND f.retired_at >= p_at
        ORDER BY f.retired_at
        LIMIT 1),
        (SELECT d.name FROM {{p}}outbox_destination d WHERE d.destination = p_destination))
$$;

-- The number of a destination. Raises TL004 for an unknown name.
CREATE OR REPLACE FUNCTION {{p}}outbox_destination_number(p_name text) RETURNS smallint
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d smallint;
BEGIN
    SELECT destination INTO d FROM {{p}}outbox_destination WHERE name = p_name;
    IF d IS NULL THEN
        RAISE EXCEPTION 'this outbox has no such destination: a route makes it known' USING ERRCODE = 'TL004';
    END IF;
    RETURN d;
END
$$;

-- Gives the number of an unused destination to a new one.
-- The caller has locked outbox_destination. Waits for open enqueues, which may still have the old routes, and reads
-- every message.
CREATE OR REPLACE FUNCTION {{p}}outbox_destination_take_over(p_name text) RETURNS smallint
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    d smallint;
    used bigint;
BEGIN
    IF current_setting('transaction_isolation') = 'read committed'
        AND EXISTS (SELECT FROM {{p}}outbox_destination_unused) THEN
        LOCK TABLE {{p}}outbox_purged IN SHARE ROW EXCLUSIVE MODE; -- no purge or resend meanwhile
        BEGIN
            LOCK TABLE {{p}}outbox_routing IN ACCESS EXCLUSIVE MODE;
            -- The error releases the lock, so that producers do not wait for the scan. They must, if this transaction
            -- has changed routes that they still see.
            IF NOT EXISTS (
                SELECT FROM pg_locks k
                WHERE k.pid = pg_backend_pid()
                    AND k.relation = '{{p}}outbox_routing'::regclass
                    AND k.mode = 'ShareRowExclusiveLock') THEN
                RAISE no_data_found;
            END IF;
        EXCEPTION WHEN no_data_found THEN
        END;
        SELECT coalesce(bit_or(m.destinations), 0)
        INTO used
        FROM (
            SELECT o.destinations
            FROM {{p}}outbox_message o
            UNION ALL
            SELECT o.destinations
            FROM {{p}}outbox_delayed o
            UNION ALL
            SELECT 1::bigint << o.destination
            FROM {{p}}outbox_operation o
            JOIN {{p}}outbox_message k USING (aggregate_id, aggregate_sequence)
            WHERE o.action = 'trilha.outbox-message.discarded') m;
        SELECT min(u.destination)
        INTO d
        FROM {{p}}outbox_destination_unused u
        WHERE (used >> u.destination) & 1 = 0;
    END IF;
    IF d IS NULL THEN
        RAISE EXCEPTION 'an outbox has at most 63 destinations. To free a slot, remove a destination''s routes and '
            'service grants, stop its workers and purge its messages'
            USING ERRCODE = 'TL001';
    END IF;
    INSERT INTO {{p}}outbox_former_destination
    SELECT d, clock_timestamp(), t.name
    FROM {{p}}outbox_destination t
    WHERE t.destination = d;
    WITH gone AS (
        DELETE FROM {{p}}outbox_purged p
        WHERE p.destination = d
        RETURNING p.aggregate_id, p.delivered_at
    )
    INSERT INTO {{p}}outbox_purge_queue
    SELECT 'aggregate', coalesce(g.delivered_at, now()), g.aggregate_id, 0
    FROM gone g
    ON CONFLICT DO NOTHING;
    DELETE FROM {{p}}outbox_delivery y WHERE y.destination = d;
    DELETE FROM {{p}}outbox_renumbered r WHERE r.destination = d;
    DELETE FROM {{p}}outbox_handler h WHERE h.destination = d;
    DELETE FROM {{p}}outbox_pause p WHERE p.destination = d;
    DELETE FROM {{p}}outbox_breaker b WHERE b.destination = d;
    DELETE FROM {{p}}outbox_tenant_breaker b WHERE b.destination = d;
    DELETE FROM {{p}}outbox_tenant_pause p WHERE p.destination = d;
    INSERT INTO {{p}}outbox_breaker (destination, version, dispatch_held)
    SELECT d, 0, s.dispatch_held
    FROM {{p}}outbox_state s
    FOR SHARE;
    UPDATE {{p}}outbox_destination t SET name = p_name WHERE t.destination = d;
    RETURN d;
END
$$;

-- Lists the destinations, and who paused each.
CREATE OR REPLACE FUNCTION {{p}}outbox_destinations()
    RETURNS TABLE (destination text, paused_at timestamptz, paused_by text, pause_reason text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT d.name, p.paused_at, p.user_name, p.reason
    FROM {{p}}outbox_destination d
    LEFT JOIN {{p}}outbox_pause p ON p.destination = d.destination
    ORDER BY d.name COLLATE "C"
$$;

-- Another dispatcher delivers these types: from its commit on none of them is accepted by enqueue or sent by a relay;
-- what a relay has under way may still arrive. A transaction that asked before may still enqueue one; it waits as all
-- of them do. False: held by the same holder already.
CREATE OR REPLACE FUNCTION {{p}}outbox_path_hold(p_pattern text, p_holder text, p_user text, p_reason text)
    RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    other text;
BEGIN
    INSERT INTO {{p}}outbox_path (type_pattern, holder, user_name, reason)
    VALUES (p_pattern, p_holder, p_user, p_reason)
    ON CONFLICT DO NOTHING;
    IF FOUND THEN
        INSERT INTO {{p}}outbox_upkeep (action, subject, user_name, reason)
        VALUES ('trilha.outbox-path.held', p_pattern || ' by ' || p_holder, p_user, p_reason);
        RETURN true;
    END IF;
    SELECT h.holder INTO other FROM {{p}}outbox_path h WHERE h.type_pattern = p_pattern;
    IF other IS DISTINCT FROM p_holder THEN
        RAISE EXCEPTION '% holds these types: take them over from it first', other USING ERRCODE = 'TL016';
    END IF;
    RETURN false;
END
$$;

-- The other dispatcher that delivers this type; NULL: none.
CREATE OR REPLACE FUNCTION {{p}}outbox_path_holder(p_type text) RETURNS text LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (
        SELECT h.holder
        FROM {{p}}outbox_path h
        WHERE h.type_pattern = p_type
            OR (right(h.type_pattern, 1) = '*' AND starts_with(p_type, left(h.type_pattern, -1)))
        LIMIT 1);
END
$$;

-- From the commit on this outbox accepts and delivers these types; with the holder's last path its cuts are closed.
-- Refused while the holder's backlog is being copied, or when its table changed since (p_override: knowingly not).
-- Lanes that a relay put aside are woken; returns how many.
-- Locks: the path's row, which a relay that puts a lane aside holds for its settle; reads every lane once.
CREATE OR REPLACE FUNCTION {{p}}outbox_path_take(p_pattern text, p_override boolean, p_user text, p_reason text)
    RETURNS bigint
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    taken text;
    woken bigint;
    i record;
BEGIN
    PERFORM 1 FROM {{p}}outbox_import o ORDER BY o.name FOR UPDATE; -- before the path, as a batch takes them
    DELETE FROM {{p}}outbox_path h
    WHERE h.type_pattern = p_pattern
    RETURNING h.holder
    INTO taken;
    IF taken IS NULL THEN
        RAISE EXCEPTION 'nobody holds this path: `trilha outbox paths` lists those that are held'
            USING ERRCODE = 'TL021';
    END IF;
    FOR i IN
        SELECT o.name, o.finished_at
        FROM {{p}}outbox_import o
        WHERE o.holder = taken AND NOT p_override
    LOOP
        IF i.finished_at IS NULL THEN
            RAISE EXCEPTION 'the import % is not finished: go on with it, or override', i.name USING ERRCODE = 'TL020';
        END IF;
        PERFORM {{p}}outbox_import_still(i.name);
    END LOOP;
    UPDATE {{p}}outbox_import o
    SET closed = true
    WHERE o.holder = taken
        AND o.finished_at IS NOT NULL
        AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_path h WHERE h.holder = taken);
    UPDATE {{p}}outbox_lane l
    SET due_at = clock_timestamp(), error_code = NULL, error_text = NULL
    WHERE l.state = 'R' AND l.error_code = 'PATH_HELD';
    GET DIAGNOSTICS woken = ROW_COUNT;
    PERFORM {{p}}outbox_hint();
    INSERT INTO {{p}}outbox_upkeep (action, subject, row_count, user_name, reason)
    VALUES ('trilha.outbox-path.taken',
        p_pattern || ' from ' || taken || CASE WHEN p_override THEN ' (override)' ELSE '' END, woken, p_user, p_reason);
    RETURN woken;
END
$$;

-- Lists the types that another dispatcher delivers.
CREATE OR REPLACE FUNCTION {{p}}outbox_paths()
    RETURNS TABLE (type_pattern text, holder text, held_at timestamptz, user_name text, reason text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT h.type_pattern, h.holder, h.held_at, h.user_name, h.reason
    FROM {{p}}outbox_path h
    ORDER BY h.type_pattern
$$;

-- Whether a route's pattern takes the type. The planner inlines it. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_pattern_takes(p_pattern text, p_type text) RETURNS boolean
    LANGUAGE sql IMMUTABLE AS $$
    SELECT p_pattern = p_type OR (right(p_pattern, 1) = '*' AND starts_with(p_type, left(p_pattern, -1)))
$$;

-- Messages that are in the outbox keep the destinations they were enqueued with.
CREATE OR REPLACE FUNCTION {{p}}outbox_route_add(type_pattern text, destination_name text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
DECLARE
    d smallint;
BEGIN
    LOCK TABLE {{p}}outbox_destination IN SHARE ROW EXCLUSIVE MODE; -- two that add a destination at once
    SELECT t.destination
    INTO d
    FROM {{p}}outbox_destination t
    WHERE t.name = outbox_route_add.destination_name;
    IF d IS NULL THEN
        SELECT min(n)
        INTO d
        FROM generate_series(0, 62) n
        WHERE NOT EXISTS (SELECT 1 FROM {{p}}outbox_destination t WHERE t.destination = n);
        IF d IS NULL THEN
            d := {{p}}outbox_destination_take_over(outbox_route_add.destination_name);
        ELSE
            INSERT INTO {{p}}outbox_destination (destination, name)
            VALUES (d, outbox_route_add.destination_name);
        END IF;
        PERFORM {{p}}outbox_backfill_hold(b.destination_name)
        FROM {{p}}outbox_backfill b
        WHERE b.destination_name = outbox_route_add.destination_name AND b.state <> 'ended';
        -- a tenant's pause that runs now sees the destination, or is seen here
        PERFORM FROM {{p}}outbox_state s FOR SHARE;
        INSERT INTO {{p}}outbox_tenant_pause (destination, tenant_id, paused_at, user_name, reason, everywhere)
        SELECT DISTINCT ON (p.tenant_id) d, p.tenant_id, p.paused_at, p.user_name, p.reason, true
        FROM {{p}}outbox_tenant_pause p
        WHERE p.everywhere
        ORDER BY p.tenant_id, p.paused_at;
    END IF;
    INSERT INTO {{p}}outbox_route (type_pattern, destination)
    VALUES (outbox_route_add.type_pattern, d)
    ON CONFLICT DO NOTHING;
    INSERT INTO {{p}}outbox_route_history AS h (type_pattern, destination_name)
    VALUES (outbox_route_add.type_pattern, outbox_route_add.destination_name)
    ON CONFLICT ON CONSTRAINT outbox_route_history_pkey DO UPDATE
    SET unwanted = false
    WHERE h.unwanted;
END
$$;

-- Removes a route at once. False: there was no such route.
CREATE OR REPLACE FUNCTION {{p}}outbox_route_delete(p_pattern text, p_destination text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_route r
    USING {{p}}outbox_destination d
    WHERE d.destination = r.destination AND r.type_pattern = p_pattern AND d.name = p_destination;
    RETURN FOUND;
END
$$;

-- What keeps the routes from following each build until an operator acts. No locks. Reads the declarations.
CREATE OR REPLACE FUNCTION {{p}}outbox_route_obstacles()
    RETURNS TABLE (worker text, kind text, type_pattern text, destination_name text, former_name text)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM {{p}}outbox_build) THEN RETURN; END IF;
    RETURN QUERY
    SELECT w.worker, o.kind, o.type_pattern, o.destination_name, NULL::text
    FROM {{p}}outbox_route_missing o
    JOIN {{p}}outbox_worker w ON w.build = o.build AND w.expected_by > statement_timestamp();
    -- The small tests first: a session plans the other views only if they can have rows.
    IF EXISTS (SELECT FROM {{p}}outbox_move m WHERE m.since IS NULL) THEN
        RETURN QUERY
        SELECT w.worker, o.kind, o.type_pattern, o.destination_name, o.former_name
        FROM {{p}}outbox_move_obstacle o
        JOIN {{p}}outbox_worker w ON w.build = o.build AND w.expected_by > statement_timestamp()
        WHERE o.kind IS NOT NULL;
    END IF;
    IF EXISTS (SELECT FROM {{p}}outbox_debt) THEN
        RETURN QUERY
        SELECT w.worker, o.kind, o.type_pattern, o.destination_name, o.place
        FROM {{p}}outbox_debt_obstacle o
        JOIN {{p}}outbox_worker w ON w.build <> '' AND w.expected_by > statement_timestamp();
    END IF;
    IF EXISTS (SELECT FROM {{p}}outbox_build b WHERE NOT b.changes_routes) THEN
        RETURN QUERY
        SELECT w.worker, 'surplus', o.type_pattern, o.destination_name, NULL::text
        FROM {{p}}outbox_route_surplus o
        JOIN {{p}}outbox_worker w ON w.build = o.build AND w.expected_by > statement_timestamp();
    END IF;
END
$$;

-- Removes a route, as a migration does. While a running build declares the route it stays, and a relay removes it
-- afterwards. The destination stays: messages may still be on their way to it. False: there was no such route.
CREATE OR REPLACE FUNCTION {{p}}outbox_route_remove(type_pattern text, destination_name text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    pattern constant text := type_pattern;
    target constant text := destination_name;
BEGIN
    LOCK TABLE {{p}}outbox_destination IN SHARE ROW EXCLUSIVE MODE;
    UPDATE {{p}}outbox_route_history h
    SET unwanted = true
    WHERE h.type_pattern = pattern AND h.destination_name = target;
    IF EXISTS (
            SELECT
            FROM {{p}}outbox_route_wanted w
            JOIN {{p}}outbox_build b ON b.build = w.build
            WHERE w.type_pattern = pattern AND w.destination_name = target
                AND (b.starts_until IS NOT NULL OR b.build IN (SELECT k.build FROM {{p}}outbox_worker k))) THEN
        RETURN EXISTS (
            SELECT FROM {{p}}outbox_route_named r WHERE r.type_pattern = pattern AND r.destination_name = target);
    END IF;
    RETURN {{p}}outbox_route_delete(pattern, target);
END
$$;

-- Raises in a schema-only copy, which lacks the outbox's id and the record of its migrations. Its outbox_routing stays
-- empty, so every enqueue there looks for a route the slow way and comes here. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_require_rows() RETURNS void LANGUAGE plpgsql STABLE AS $$
BEGIN
    IF EXISTS (SELECT FROM {{p}}outbox_state) THEN RETURN; END IF;
    RAISE EXCEPTION 'the outbox has its tables but not the rows that its installation wrote, as in a schema-only copy: '
        'copy the data too, or leave Trilha''s objects out of the copy and run `trilha outbox install`'
        USING ERRCODE = 'TL081';
END
$$;

-- Where a type goes by its patterns, or why it is refused. Called inside functions that have set their search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_route_search(message_type text) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    targets bigint;
    elsewhere text;
BEGIN
    PERFORM {{p}}outbox_require_rows();
    SELECT h.holder
    INTO elsewhere
    FROM {{p}}outbox_path h
    WHERE NOT h.importing
        AND (h.type_pattern = message_type
            OR (right(h.type_pattern, 1) = '*' AND starts_with(message_type, left(h.type_pattern, -1))))
    LIMIT 1;
    IF elsewhere IS NOT NULL THEN
        RAISE EXCEPTION '% still delivers this message_type: stop it, then `trilha outbox take`', elsewhere
            USING ERRCODE = 'TL015';
    END IF;
    SELECT bit_or(1::bigint << r.destination)
    INTO targets
    FROM {{p}}outbox_route r
    WHERE r.type_pattern = message_type
        OR (right(r.type_pattern, 1) = '*' AND starts_with(message_type, left(r.type_pattern, -1)));
    IF targets IS NULL THEN
        RAISE EXCEPTION 'no route takes the type %: add one with outbox_route_add or trilha outbox route', message_type
            USING ERRCODE = 'TL002';
    END IF;
    RETURN targets;
END
$$;

-- 'Installed' if a route takes the type to the destination, and 'Removed' if one has done so before. Otherwise it
-- raises. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_route_state(p_type text, p_destination text) RETURNS text
    LANGUAGE plpgsql STABLE AS $$
DECLARE
    is_installed constant boolean := (
        SELECT bool_or(s.installed)
        FROM {{p}}outbox_route_states() s
        WHERE s.destination = p_destination COLLATE "C"
            AND {{p}}outbox_pattern_takes(s.type_pattern, p_type COLLATE "C"));
BEGIN
    IF is_installed IS NULL THEN
        PERFORM {{p}}outbox_require_rows();
        RAISE EXCEPTION '% to "%"', p_type, p_destination USING ERRCODE = 'TL002';
    END IF;
    RETURN CASE WHEN is_installed THEN 'Installed' ELSE 'Removed' END;
END
$$;

-- Lists every route that the outbox has had, and whether it is still installed.
-- A producer calls it before an enqueue, so it takes that call's first lock first: an upgrade relies on this order.
CREATE OR REPLACE FUNCTION {{p}}outbox_route_states()
    RETURNS TABLE (type_pattern text, destination text, installed boolean)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM FROM {{p}}outbox_routing LIMIT 0;
    RETURN QUERY
        SELECT coalesce(r.type_pattern, h.type_pattern), coalesce(r.destination, h.destination_name),
            r.type_pattern IS NOT NULL
        FROM {{p}}outbox_routes() r
        FULL JOIN {{p}}outbox_route_history h ON h.type_pattern = r.type_pattern AND h.destination_name = r.destination;
END
$$;

-- Lists the routes with their destinations' names.
CREATE OR REPLACE FUNCTION {{p}}outbox_routes() RETURNS TABLE (type_pattern text, destination text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT r.type_pattern, d.name
    FROM {{p}}outbox_route r
    JOIN {{p}}outbox_destination d ON d.destination = r.destination
    ORDER BY 1, 2
$$;

-- Adds a declaration's routes. declarations.sql in sql/postgres/queries describes the argument. Each statement that
-- changes routes rebuilds outbox_routing, so only the first route of a new destination has its own.
CREATE OR REPLACE FUNCTION {{p}}outbox_routes_add(p_routes jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    route record;
BEGIN
    LOCK TABLE {{p}}outbox_destination IN SHARE ROW EXCLUSIVE MODE;
    -- Routes to the present destinations come first, so that a new one cannot take their numbers.
    INSERT INTO {{p}}outbox_route (type_pattern, destination)
    SELECT r.type, t.destination
    FROM jsonb_to_recordset(p_routes) r (type text, name text)
    JOIN {{p}}outbox_destination t ON t.name = r.name
    ON CONFLICT DO NOTHING;
    FOR route IN
        SELECT DISTINCT ON (r.name) r.type, r.name
        FROM jsonb_to_recordset(p_routes) r (type text, name text)
        WHERE r.name NOT IN (SELECT t.name FROM {{p}}outbox_destination t)
        ORDER BY r.name, r.type
    LOOP
        PERFORM {{p}}outbox_route_add(route.type, route.name);
    END LOOP;
    INSERT INTO {{p}}outbox_route (type_pattern, destination)
    SELECT r.type, t.destination
    FROM jsonb_to_recordset(p_routes) r (type text, name text)
    JOIN {{p}}outbox_destination t ON t.name = r.name
    ON CONFLICT DO NOTHING;
    INSERT INTO {{p}}outbox_route_history (type_pattern, destination_name, unwanted)
    SELECT r.type, r.name, r.unwanted IS TRUE
    FROM jsonb_to_recordset(p_routes) r (type text, name text, unwanted boolean)
    ON CONFLICT ON CONSTRAINT outbox_route_history_pkey DO UPDATE
    SET unwanted = excluded.unwanted;
    INSERT INTO {{p}}outbox_known_handler (type_pattern, name, place, is_latest, lineage)
    SELECT r.type, r.name, r.place, true, r.place
    FROM jsonb_to_recordset(p_routes) r (type text, name text, place text)
    WHERE r.place IS NOT NULL AND NOT EXISTS (
        SELECT FROM {{p}}outbox_known_handler k WHERE k.type_pattern = r.type AND k.name = r.name);
END
$$;

-- Changes take turns until their commit, and each sees those before it; one with an older snapshot fails, as it must,
-- at the row that all of them change. Producers wait for nobody here. Cost: the patterns, times those among them that
-- end in *.
CREATE OR REPLACE FUNCTION {{p}}outbox_routing_renew() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM {{p}}outbox_state) THEN RETURN NULL; END IF; -- see outbox_require_rows
    LOCK TABLE {{p}}outbox_routing IN SHARE ROW EXCLUSIVE MODE;
    UPDATE {{p}}outbox_routing r SET destinations = r.destinations WHERE r.lowest = '';
    WITH pattern AS MATERIALIZED ( -- a path is a route to NULL
        SELECT (right(x.type_pattern, 1) = '*') AS is_open,
            CASE WHEN right(x.type_pattern, 1) = '*' THEN left(x.type_pattern, -1) ELSE x.type_pattern END AS beginning,
            x.destination
        FROM (
            SELECT r.type_pattern, r.destination
            FROM {{p}}outbox_route r
            UNION ALL
            SELECT h.type_pattern, NULL
            FROM {{p}}outbox_path h) x
    ), border AS MATERIALIZED (
        SELECT '' AS lowest
        UNION
        SELECT p.beginning
        FROM pattern p
        UNION
        SELECT CASE WHEN p.is_open THEN {{p}}outbox_text_behind(p.beginning) ELSE p.beginning || chr(1) END
        FROM pattern p
    ), fresh AS MATERIALIZED (
        SELECT b.lowest,
            CASE WHEN bool_and(m.destination IS NOT NULL) THEN bit_or(1::bigint << m.destination) END AS destinations
        FROM border b
        LEFT JOIN (
            SELECT e.lowest, p.destination
            FROM border e
            JOIN pattern p ON p.beginning = e.lowest
            WHERE NOT p.is_open
            UNION ALL
            SELECT e.lowest, p.destination
            FROM border e
            JOIN pattern p ON starts_with(e.lowest, p.beginning)
            WHERE p.is_open) m
            ON m.lowest = b.lowest
        WHERE b.lowest IS NOT NULL
        GROUP BY b.lowest
    ), gone AS (
        DELETE FROM {{p}}outbox_routing r
        WHERE NOT EXISTS (SELECT FROM fresh f WHERE f.lowest = r.lowest)
    )
    INSERT INTO {{p}}outbox_routing AS r (lowest, destinations)
    SELECT f.lowest, f.destinations
    FROM fresh f
    ON CONFLICT (lowest) DO UPDATE
    SET destinations = EXCLUDED.destinations
    WHERE r.destinations IS DISTINCT FROM EXCLUDED.destinations;
    RETURN NULL;
END
$$;

-- How each key stands, and who made it so.
CREATE OR REPLACE FUNCTION {{p}}outbox_service_grants()
    RETURNS TABLE (credential text, destination text, tenant_id text, company_id text, operation text, granted boolean,
        at timestamptz, user_name text, reason text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT DISTINCT ON (c.credential, d.name, c.tenant_id, c.company_id, c.operation) c.credential, d.name, c.tenant_id,
        nullif(c.company_id, ''), c.operation, c.action = 'trilha.service-grant.granted', c.at, c.user_name, c.reason
    FROM {{p}}outbox_service_change c
    CROSS JOIN {{p}}outbox_destination_name(c.destination, c.at) d (name)
    ORDER BY c.credential, d.name, c.tenant_id, c.company_id, c.operation, c.id DESC
$$;

-- Whether each of these messages may be dispatched now, in their order. A name proves nothing: the session has logged
-- in as the credential, or as a member of it (p_credential NULL: as itself).
-- Index: one entry of outbox_service_change_key a message, in the snapshot of this statement, so a revocation binds the
-- next message.
CREATE OR REPLACE FUNCTION {{p}}outbox_service_may(p_credential text, p_destination smallint, p_tenants text[],
    p_companies text[], p_operations text[]) RETURNS TABLE (credential text, proven boolean, granted boolean)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET plan_cache_mode = force_generic_plan SET jit = off AS $$
#variable_conflict use_column
DECLARE
    asked text := coalesce(p_credential, session_user);
    is_proven boolean := EXISTS (
        SELECT 1
        FROM pg_roles r
        WHERE r.rolname = asked AND pg_has_role(session_user, r.oid, 'MEMBER'));
    -- A debt's own destination has the grants of the shared one.
    granting smallint := coalesce(
        (SELECT min(shared.destination)
        FROM {{p}}outbox_destination own
        JOIN {{p}}outbox_debt b ON b.destination_name = own.name
        JOIN {{p}}outbox_destination shared ON shared.name = b.shared_name
        WHERE own.destination = p_destination),
        p_destination);
BEGIN
    RETURN QUERY
        SELECT asked, is_proven,
            is_proven
                AND coalesce((
                    SELECT c.action = 'trilha.service-grant.granted'
                    FROM {{p}}outbox_service_change c
                    WHERE c.credential = asked
                        AND c.destination = granting
                        AND c.tenant_id = x.tenant_id
                        AND c.company_id = coalesce(x.company_id, '')
                        AND c.operation = x.operation
                    ORDER BY c.id DESC
                    LIMIT 1),
                    false)
        FROM unnest(p_tenants, p_companies, p_operations) WITH ORDINALITY x (tenant_id, company_id, operation, place)
        ORDER BY x.place;
END
$$;

-- Grants or revokes one key. False: it stood so already, and nothing was written. Runs with the caller's own rights:
-- only the owner of the outbox gives away what is done in its name. Changes take turns.
CREATE OR REPLACE FUNCTION {{p}}outbox_service_set(p_grant boolean, p_credential text, p_destination text,
    p_tenant text, p_company text, p_operation text, p_user text, p_reason text) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
    wanted text := CASE WHEN p_grant THEN 'trilha.service-grant.granted' ELSE 'trilha.service-grant.revoked' END;
    stands text;
BEGIN
    IF p_grant AND NOT EXISTS (SELECT 1 FROM pg_roles r WHERE r.rolname = p_credential) THEN
        RAISE EXCEPTION 'a service credential is a role of the database, under which its workers log in, and there is '
            'none of this name'
            USING ERRCODE = 'TL013';
    END IF;
    LOCK TABLE {{p}}outbox_service_change IN SHARE ROW EXCLUSIVE MODE;
    SELECT c.action
    INTO stands
    FROM {{p}}outbox_service_change c
    WHERE c.credential = p_credential
        AND c.destination = d
        AND c.tenant_id = p_tenant
        AND c.company_id = coalesce(p_company, '')
        AND c.operation = p_operation
    ORDER BY c.id DESC
    LIMIT 1;
    IF NOT p_grant AND stands IS NULL THEN
        RAISE EXCEPTION 'there is no such grant; `trilha service list` shows them' USING ERRCODE = 'TL014';
    END IF;
    IF stands = wanted THEN RETURN false; END IF;
    INSERT INTO {{p}}outbox_service_change
        (action, credential, destination, tenant_id, company_id, operation, user_name, reason)
    VALUES (wanted, p_credential, d, p_tenant, coalesce(p_company, ''), p_operation, p_user, p_reason);
    RETURN true;
END
$$;
