-- The rule that says whether the log is in a copy (docs/operating/staging.md). outbox/addresses.sql has it for an
-- outbox, which may have another owner or database. p_addresses is a JSON array of the caller's addresses.

-- Records the addresses as this database's own. If they are new, the database has moved, and its former addresses are
-- forgotten, because a copy may get one of them. Only for the owner. Locks core.known_address.
CREATE OR REPLACE FUNCTION core.address_confirm(p_addresses jsonb, p_by_operator boolean) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    is_tunnel boolean;
BEGIN
    LOCK TABLE core.known_address IN SHARE ROW EXCLUSIVE MODE;
    -- An operator may reach a copy through the same tunnel or socket, so that confirms only this run of the server.
    is_tunnel := p_by_operator AND p_addresses ->> 0 ~ '^(localhost)?/' AND EXISTS (
        SELECT FROM core.known_address a
        JOIN pg_database d ON d.oid = a.database_id AND d.datname = current_database()
        WHERE a.address !~ '^(localhost)?/|^$');
    IF core.address_is_new(p_addresses) THEN DELETE FROM core.known_address; END IF;
    INSERT INTO core.known_address (database_id, address, server_started_at)
    SELECT DISTINCT d.oid, CASE WHEN is_tunnel THEN '' ELSE a.address END, pg_postmaster_start_time()
    FROM pg_database d, jsonb_array_elements_text(p_addresses) a (address)
    WHERE d.datname = current_database()
    ON CONFLICT (database_id, address) DO UPDATE
    SET server_started_at = excluded.server_started_at;
END
$$;

-- Whether the caller reaches the database by unknown addresses, on a run of its server that no known address has
-- reached. A standby is no copy until it is promoted. With NULL, the caller gives no address. No locks.
CREATE OR REPLACE FUNCTION core.address_is_new(p_addresses jsonb) RETURNS boolean
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    SELECT (p_addresses IS NOT NULL AND NOT pg_is_in_recovery()
        AND NOT bool_or(p_addresses ? a.address OR a.server_started_at = pg_postmaster_start_time())) IS TRUE
    FROM core.known_address a
    JOIN pg_database d ON d.oid = a.database_id AND d.datname = current_database()
$$;

-- Whether a delivering process should record its addresses: they are the first, or one is known, or they are a second
-- name of a known run, or the move was announced. No locks.
CREATE OR REPLACE FUNCTION core.address_is_unrecorded(p_addresses jsonb) RETURNS boolean
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    SELECT EXISTS (
            SELECT jsonb_array_elements_text(p_addresses) COLLATE "C"
            EXCEPT
            SELECT a.address
            FROM core.known_address a
            JOIN pg_database d ON d.oid = a.database_id AND d.datname = current_database()
            WHERE a.server_started_at = pg_postmaster_start_time())
        AND NOT pg_is_in_recovery()
        AND (NOT core.address_is_new(p_addresses) OR (core.jump_rule_get()).announced_until IS NOT NULL)
$$;

-- Until when a server at another address received its original's writes. A replica may be promoted long after its
-- start. If the server does not say when, everything counts as inherited. No locks.
CREATE OR REPLACE FUNCTION core.server_followed_until() RETURNS timestamptz
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN greatest(pg_postmaster_start_time(), pg_last_xact_replay_timestamp());
EXCEPTION WHEN insufficient_privilege OR feature_not_supported OR object_not_in_prerequisite_state THEN
    RETURN '9999-12-31 00:00:00+00';
END
$$;

-- Whether a difference between two identities means that the rows were loaded into a new database. Two fresh clusters
-- can give equal ids, so another system identifier does too, unless the rows kept their files. No locks.
CREATE OR REPLACE FUNCTION core.is_reload(p_difference text) RETURNS boolean
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    SELECT (p_difference ~ 'database|table|all'
        OR (p_difference ~ 'system' AND NOT EXISTS (
            SELECT FROM core.step_writer w
            JOIN core.restore_step s ON s.id = w.step AND s.xmin::text = w.written_by))) IS TRUE
$$;

-- What a consumer, a relay or the archiver records. Locks as core.address_confirm does.
CREATE OR REPLACE FUNCTION core.address_record(p_addresses jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF core.address_is_unrecorded(p_addresses) THEN
        PERFORM core.address_confirm(p_addresses, false);
    END IF;
END
$$;

-- In a copy that nobody has answered, which events are the original's: those below first_own, and those stored before
-- stored_before. No row: it is no such copy. Every writer records a change of identity, and jumps, before it numbers
-- its event. A snapshot keeps its identity, and has inherited what is older than its server. No locks. Reads small
-- tables.
CREATE OR REPLACE FUNCTION core.inheritance(p_addresses jsonb)
    RETURNS TABLE (first_own bigint, stored_before timestamptz)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on
    SET jit = off AS $$
DECLARE
    announced CONSTANT boolean := (core.jump_rule_get()).announced_until IS NOT NULL;
    elsewhere CONSTANT boolean := NOT announced AND core.address_is_new(p_addresses);
    difference CONSTANT text := core.identity_difference(core.identity_known(), core.restore_identity());
BEGIN
    SELECT c.next_sequence
    INTO first_own
    FROM core.identity_change c
    WHERE c.after_step >= (
            SELECT max(s.id)
            FROM core.restore_step s
            WHERE s.action IN ('installed', 'started', 'finished', 'acknowledged'))
        AND c.next_sequence IS NOT NULL
        AND (elsewhere OR core.is_reload(core.identity_difference(c.previous, c.identity)))
    ORDER BY c.generation DESC
    LIMIT 1;
    IF difference IS NOT NULL AND NOT announced THEN
        -- A copy of an empty template is a new log.
        IF elsewhere
            OR (core.is_reload(difference) AND (difference <> 'database' OR core.newest_write() IS NOT NULL)) THEN
            first_own := 9223372036854775807;
        END IF;
    END IF;
    IF elsewhere THEN stored_before := core.server_followed_until(); END IF;
    IF elsewhere OR first_own IS NOT NULL THEN RETURN NEXT; END IF;
END
$$;

-- The cursors whose next event is inherited. p_cursors is a JSON array of [item, tipo, last_sequence]; without a type,
-- the item is returned in any copy. The inheritance and the events are read in one snapshot.
-- No locks. In a copy, it reads one entry of event_log_tipo_sequence_idx for each cursor.
CREATE OR REPLACE FUNCTION core.inherited_unread(p_cursors jsonb, p_addresses jsonb) RETURNS SETOF bigint
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on
    SET jit = off AS $$
DECLARE
    inherited record;
BEGIN
    SELECT i.* INTO inherited FROM core.inheritance(p_addresses) i;
    IF NOT FOUND THEN RETURN; END IF;
    RETURN QUERY
        SELECT (c ->> 0)::bigint
        FROM jsonb_array_elements(p_cursors) c
        WHERE c ->> 1 IS NULL
            OR (
                SELECT e.sequence_number < inherited.first_own OR e.criado_em < inherited.stored_before
                FROM core.event_position e
                WHERE e.tipo = ANY (ARRAY[c ->> 1]) AND e.sequence_number > (c ->> 2)::bigint
                ORDER BY e.tipo, e.sequence_number
                LIMIT 1);
END
$$;

-- replaced in: 0.9.0
CREATE OR REPLACE FUNCTION core.inherited_unread(p_cursors jsonb) RETURNS SETOF bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT core.inherited_unread(p_cursors, NULL)
$$;
