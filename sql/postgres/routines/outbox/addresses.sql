-- The rule that says whether an outbox is in a copy (docs/operating/staging.md). core/addresses.sql has it for the log,
-- which may have another owner or database. p_addresses is a JSON array of the caller's addresses.

-- Records the addresses as this database's own. If they are new, the database has moved, and its former addresses are
-- forgotten, because a copy may get one of them. Only for the owner. Locks outbox_restore_step.
CREATE OR REPLACE FUNCTION {{p}}outbox_address_confirm(p_addresses jsonb, p_by_operator boolean) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    is_tunnel boolean;
BEGIN
    LOCK TABLE {{p}}outbox_restore_step IN SHARE ROW EXCLUSIVE MODE;
    -- This ends the hold of the processes at unknown addresses.
    IF {{p}}outbox_address_is_new('[]') THEN PERFORM {{p}}outbox_wake_inherited(); END IF;
    -- An operator may reach a copy through the same tunnel or socket, so that confirms only this run of the server.
    is_tunnel := p_by_operator AND p_addresses ->> 0 ~ '^(localhost)?/' AND EXISTS (
        SELECT FROM {{p}}outbox_known_address a
        JOIN pg_database d ON d.oid = a.database_id AND d.datname = current_database()
        WHERE a.address !~ '^(localhost)?/|^$');
    IF {{p}}outbox_address_is_new(p_addresses) THEN DELETE FROM {{p}}outbox_known_address; END IF;
    INSERT INTO {{p}}outbox_known_address (database_id, address, server_started_at)
    SELECT DISTINCT d.oid, CASE WHEN is_tunnel THEN '' ELSE a.address END, pg_postmaster_start_time()
    FROM pg_database d, jsonb_array_elements_text(p_addresses) a (address)
    WHERE d.datname = current_database()
    ON CONFLICT (database_id, address) DO UPDATE
    SET server_started_at = excluded.server_started_at;
END
$$;

-- Whether the caller reaches the database by unknown addresses, on a run of its server that no known address has
-- reached. A standby is no copy until it is promoted. With NULL, the caller gives no address. No locks.
CREATE OR REPLACE FUNCTION {{p}}outbox_address_is_new(p_addresses jsonb) RETURNS boolean
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    SELECT (p_addresses IS NOT NULL AND NOT pg_is_in_recovery()
        AND NOT bool_or(p_addresses ? a.address OR a.server_started_at = pg_postmaster_start_time())) IS TRUE
    FROM {{p}}outbox_known_address a
    JOIN pg_database d ON d.oid = a.database_id AND d.datname = current_database()
$$;

-- Whether a delivering process should record its addresses: they are the first, or one is known, or they are a second
-- name of a known run, or the move was announced. No locks.
CREATE OR REPLACE FUNCTION {{p}}outbox_address_is_unrecorded(p_addresses jsonb) RETURNS boolean
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    SELECT EXISTS (
            SELECT jsonb_array_elements_text(p_addresses) COLLATE "C"
            EXCEPT
            SELECT a.address
            FROM {{p}}outbox_known_address a
            JOIN pg_database d ON d.oid = a.database_id AND d.datname = current_database()
            WHERE a.server_started_at = pg_postmaster_start_time())
        AND NOT pg_is_in_recovery()
        AND (NOT {{p}}outbox_address_is_new(p_addresses) OR ({{p}}outbox_jump_rule_get()).announced_until IS NOT NULL)
$$;

-- Until when a server at another address received its original's writes. A replica may be promoted long after its
-- start. If the server does not say when, everything counts as inherited. No locks.
CREATE OR REPLACE FUNCTION {{p}}outbox_server_followed_until() RETURNS timestamptz
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN greatest(pg_postmaster_start_time(), pg_last_xact_replay_timestamp());
EXCEPTION WHEN insufficient_privilege OR feature_not_supported OR object_not_in_prerequisite_state THEN
    RETURN '9999-12-31 00:00:00+00';
END
$$;

-- Whether a difference between two identities means that the rows were loaded into a new database. Two fresh clusters
-- can give equal ids, so another system identifier does too, unless the rows kept their files. No locks.
CREATE OR REPLACE FUNCTION {{p}}outbox_is_reload(p_difference text) RETURNS boolean
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    SELECT (p_difference ~ 'database|table|all'
        OR (p_difference ~ 'system' AND NOT EXISTS (
            SELECT FROM {{p}}outbox_step_writer w
            JOIN {{p}}outbox_restore_step s ON s.id = w.step AND s.xmin::text = w.written_by))) IS TRUE
$$;

-- In a copy that nobody has answered, the time up to which its messages are the original's. NULL: it is no such copy.
-- Every writer records a change of identity before it dates its message, so without a record all messages are
-- inherited. A snapshot keeps its identity, and has inherited what is older than its server. No locks. Reads small
-- tables.
CREATE OR REPLACE FUNCTION {{p}}outbox_inherited_until(p_addresses jsonb) RETURNS timestamptz
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    announced CONSTANT boolean := ({{p}}outbox_jump_rule_get()).announced_until IS NOT NULL;
    elsewhere CONSTANT boolean := NOT announced AND {{p}}outbox_address_is_new(p_addresses);
    difference CONSTANT text :=
        {{p}}outbox_identity_difference({{p}}outbox_identity_known(), {{p}}outbox_restore_identity());
BEGIN
    IF difference IS NOT NULL AND NOT announced THEN
        -- A copy of an empty template is a new outbox.
        IF elsewhere OR ({{p}}outbox_is_reload(difference) AND (difference <> 'database'
            OR EXISTS (SELECT FROM {{p}}outbox_aggregate) OR EXISTS (SELECT FROM {{p}}outbox_delayed))) THEN
            RETURN '9999-12-31 00:00:00+00';
        END IF;
    END IF;
    RETURN greatest(CASE WHEN elsewhere THEN {{p}}outbox_server_followed_until() END, (
        SELECT greatest(c.at - interval '1 us', c.newest_at)
        FROM {{p}}outbox_identity_change c
        WHERE c.after_step >= (
                SELECT max(s.id)
                FROM {{p}}outbox_restore_step s
                WHERE s.action IN ('installed', 'started', 'finished', 'acknowledged'))
            AND c.next_sequence IS NOT NULL
            AND (elsewhere OR {{p}}outbox_is_reload({{p}}outbox_identity_difference(c.previous, c.identity)))
        ORDER BY c.generation DESC, c.at
        LIMIT 1));
END
$$;

-- What a relay records of a move: its addresses, and an announced change of identity, which would count as a copy once
-- the announcement has ended.
CREATE OR REPLACE FUNCTION {{p}}outbox_move_record(p_addresses jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF ({{p}}outbox_jump_rule_get()).announced_until IS NOT NULL THEN PERFORM {{p}}outbox_identity_notice(); END IF;
    IF {{p}}outbox_address_is_unrecorded(p_addresses) THEN
        PERFORM {{p}}outbox_address_confirm(p_addresses, false);
    END IF;
END
$$;

-- replaced in: 0.9.0
CREATE OR REPLACE FUNCTION {{p}}outbox_move_record() RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF ({{p}}outbox_jump_rule_get()).announced_until IS NOT NULL THEN PERFORM {{p}}outbox_identity_notice(); END IF;
END
$$;

-- Wakes the lanes that a copy held. The caller has locked outbox_restore_step. Reads every lane.
CREATE OR REPLACE FUNCTION {{p}}outbox_wake_inherited() RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
BEGIN
    UPDATE {{p}}outbox_lane l
    SET due_at = clock_timestamp(), error_code = NULL, error_text = NULL
    WHERE l.state = 'R' AND l.error_code = 'COPY_HELD';
    IF FOUND THEN PERFORM {{p}}outbox_hint(); END IF;
END
$$;
