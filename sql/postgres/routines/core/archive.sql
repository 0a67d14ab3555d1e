-- Planning an archive of the log, and guarding its boundary.

-- Keeps the archive's running totals.
-- Only the newest part ever changes.
CREATE OR REPLACE FUNCTION core.archive_add_totals() RETURNS trigger
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    previous core.archive_part;
BEGIN
    SELECT p.*
    INTO previous
    FROM core.archive_part p
    WHERE p.last_sequence < NEW.last_sequence
    ORDER BY p.last_sequence DESC
    LIMIT 1;
    NEW.total_parts := coalesce(previous.total_parts, 0) + 1;
    NEW.total_events := coalesce(previous.total_events, 0) + NEW.events;
    NEW.total_bytes := coalesce(previous.total_bytes, 0) + NEW.bytes;
    RETURN NEW;
END
$$;

-- The hash by which an archived event's aggregate sequence is recognised.
CREATE OR REPLACE FUNCTION core.archive_aggregate_hash(p_origin text, p_tenant text, p_type text, p_key text,
    p_sequence bigint) RETURNS bigint
    LANGUAGE sql STABLE AS $$
    SELECT pg_catalog.hashtextextended(pg_catalog.json_build_array(p_origin, p_tenant, p_type, p_key)::pg_catalog.text,
        p_sequence)
$$;

-- Begins each step of the archive. Creating a foreign key, trigger, rule, policy, index or column waits for the second
-- lock; publishers do not.
CREATE OR REPLACE FUNCTION core.archive_begin_step(p_operation text) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    LOCK TABLE core.event_log, core.archived_event IN ROW EXCLUSIVE MODE;
    PERFORM core.refuse_obstacles(p_operation);
END
$$;

-- Confirms a claim, and records its location for the parts in p_moved, an array of last sequence numbers. Returns
-- false, and changes nothing, when another archiver has recorded a third location since p_from was read, or when a part
-- was added to the place that is being left. p_action: for the audit trail.
CREATE OR REPLACE FUNCTION core.archive_confirm_claim(p_token text, p_from text, p_moved jsonb, p_action text,
    p_user text) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    claim core.archive_claim;
    newest core.archive_claim;
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    SELECT c.* INTO claim FROM core.archive_claim c WHERE c.token = p_token;
    SELECT c.*
    INTO newest
    FROM core.archive_claim c
    WHERE c.confirmed IS NOT NULL
    ORDER BY c.confirmed DESC
    LIMIT 1;
    IF claim.token IS NULL
        OR newest.location NOT IN (p_from, claim.location)
        OR EXISTS (
            SELECT FROM core.archive_part p
            WHERE p.last_sequence > claim.last_sequence AND p.location <> claim.location) THEN
        RETURN false;
    END IF;
    UPDATE core.archive_claim c
    SET confirmed = coalesce(newest.confirmed, 0) + 1
    WHERE c.token = p_token;
    -- An unconfirmed token must not lead back to the location that is being left. Elsewhere it belongs to an
    -- interrupted move, which may be repeated.
    DELETE FROM core.archive_claim c
    WHERE c.confirmed < newest.confirmed - 1000
        OR (c.confirmed IS NULL AND c.location = p_from AND p_from <> claim.location);
    UPDATE core.archive_part p
    SET location = claim.location
    WHERE p.last_sequence IN (SELECT m::bigint FROM jsonb_array_elements_text(p_moved) m);
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    SELECT 'archive-location', 'event-log', 'Updated', p_action, p_user,
        jsonb_strip_nulls(jsonb_build_object('location', claim.location, 'previous', nullif(p_from, '')))
    WHERE p_action IS NOT NULL;
    RETURN true;
END
$$;

-- Ends the expiry of the newest expired part if all its keys are back, and anchors the cursors in it again. Returns
-- whether it is not expired.
CREATE OR REPLACE FUNCTION core.archive_end_expiry(p_last bigint) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_custom_plan
    SET row_security = off AS $$
DECLARE
    part core.archive_part;
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    SELECT p.*
    INTO part
    FROM core.archive_part p
    WHERE p.last_sequence = p_last AND p.keys_swept_to IS NOT NULL;
    IF NOT FOUND THEN RETURN true; END IF;
    IF p_last <> core.archive_horizon()
        OR part.events <> (
            SELECT count(*)
            FROM core.archived_event a
            WHERE a.sequence_number BETWEEN part.first_sequence AND p_last) THEN
        RETURN false;
    END IF;
    UPDATE core.cursor_anchor c
    SET event_id = (
        SELECT a.event_id
        FROM core.archived_event a
        WHERE a.sequence_number <= c.last_sequence
        ORDER BY a.sequence_number DESC
        LIMIT 1)
    WHERE c.last_sequence BETWEEN part.first_sequence AND p_last;
    UPDATE core.archive_part p
    SET keys_swept_to = NULL, types = NULL
    WHERE p.last_sequence = p_last;
    RETURN true;
END
$$;

-- What deleting keys would affect besides Trilha's own tables, each with its fix. Reads only catalogs.
CREATE OR REPLACE FUNCTION core.archive_expiry_obstacles() RETURNS SETOF text
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET jit = off AS $$
    WITH keys (name) AS (
        VALUES ('core.archived_event'::regclass), ('core.event_key'::regclass)
    )
    SELECT format('foreign key %I of %s refers to %s: drop it', c.conname, c.conrelid::regclass, k.name)
    FROM keys k
    JOIN pg_constraint c ON c.confrelid = k.name
    WHERE c.conrelid <> 'core.dead_letter_queue'::regclass AND c.conparentid = 0
    UNION ALL
    SELECT format('trigger %I on %s would fire: drop it', t.tgname, k.name)
    FROM keys k
    JOIN pg_trigger t ON t.tgrelid = k.name
    WHERE NOT t.tgisinternal AND t.tgtype & 8 <> 0 AND t.tgenabled <> 'D' AND t.tgfoid <> 'core.refuse_change'::regproc
    UNION ALL
    SELECT format('rule %I on %s would rewrite the deletion: drop it', r.rulename, k.name)
    FROM keys k
    JOIN pg_rewrite r ON r.ev_class = k.name
    WHERE r.ev_type = '4' AND r.ev_enabled <> 'D'
    UNION ALL
    SELECT format('%s inherits from %s and would lose rows: run ALTER TABLE %1$s NO INHERIT %2$s', i.inhrelid::regclass,
        k.name)
    FROM keys k
    JOIN pg_inherits i ON i.inhparent = k.name
    UNION ALL
    SELECT format('publication %I would delete rows of %s from its subscribers: add core.archive_part to it', p.pubname,
        k.name)
    FROM keys k
    CROSS JOIN LATERAL core.log_publications(k.name) s
    JOIN pg_publication p ON p.oid = s.publication
    WHERE p.pubdelete
        AND NOT (p.pubupdate
            AND EXISTS (
                SELECT FROM core.log_publications('core.archive_part'::regclass) o
                WHERE o.publication = p.oid AND o.whole))
$$;

-- The first key that a consumer which is not retired has yet to handle. Its lag and its cursor need the keys from there
-- on.
CREATE OR REPLACE FUNCTION core.archive_first_awaited() RETURNS TABLE (sequence_number bigint, colonia text)
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT k.sequence_number, c.colonia::text
    FROM core.cursor_anchor c
    CROSS JOIN LATERAL (
        SELECT a.sequence_number
        FROM core.archived_event a
        WHERE a.tipo = ANY (ARRAY[c.tipo]) AND a.sequence_number > c.last_sequence
        ORDER BY a.tipo, a.sequence_number
        LIMIT 1) k
    WHERE NOT EXISTS (
        SELECT FROM core.consumer_retirement r
        WHERE (r.colonia, r.grupo, r.tipo) = (c.colonia, '', c.tipo))
    ORDER BY 1, 2
    LIMIT 1
$$;

-- Guards the archive's boundary.
-- Readers use a file from the moment it is verified, before any row is removed.
CREATE OR REPLACE FUNCTION core.archive_guard_boundary() RETURNS trigger
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    LOCK TABLE core.event_log IN ACCESS SHARE MODE;
    PERFORM core.refuse_obstacles('remove'), core.archive_require_whole(NEW);
    RETURN NEW;
END
$$;

-- The last sequence number of the archive's parts whose keys have expired; 0: none.
CREATE OR REPLACE FUNCTION core.archive_horizon() RETURNS bigint LANGUAGE sql STABLE AS $$
    SELECT coalesce(pg_catalog.max(h.last_sequence), 0)
    FROM core.archive_part h
    WHERE h.keys_swept_to IS NOT NULL
$$;

-- replaced in: 0.9.0
CREATE OR REPLACE FUNCTION core.archive_host() RETURNS jsonb
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    identity CONSTANT text := core.restore_identity();
BEGIN
    RETURN jsonb_strip_nulls(jsonb_build_object('system', substring(identity FROM 'system (-?\d+)'), 'timeline',
        substring(identity FROM 'timeline (\d+)'), 'database', substring(identity FROM 'database \d+, table \d+'),
        'port', current_setting('port'), 'directory',
        (SELECT s.setting FROM pg_settings s WHERE s.name = 'data_directory'), 'started', (
            SELECT extract(epoch FROM pg_postmaster_start_time())
            WHERE has_function_privilege('pg_postmaster_start_time()', 'EXECUTE'))));
END
$$;

-- Where a claim is made. What the server does not reveal is left out.
CREATE OR REPLACE FUNCTION core.archive_host(p_addresses jsonb) RETURNS jsonb
    LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT jsonb_strip_nulls(jsonb_build_object('system', substring(i.identity FROM 'system (-?\d+)'), 'database',
        substring(i.identity FROM 'database \d+, table \d+'), 'started', extract(epoch FROM pg_postmaster_start_time()),
        'addresses', p_addresses))
    FROM core.restore_identity() i (identity)
$$;

-- How this database relates to the archive's owner. detached: made a copy on purpose. same: this run of the server made
-- the last claim. copy: an unanswered copy, unless it made that claim itself. successor: anything else. No locks.
CREATE OR REPLACE FUNCTION core.archive_kinship(p_addresses jsonb) RETURNS text
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE
        WHEN EXISTS (SELECT FROM core.copy_detached d WHERE d.archive_claim >= coalesce(c.confirmed, 0)) THEN 'detached'
        WHEN c.host @> (h.here - 'addresses') THEN 'same'
        WHEN c.host @> (h.here - 'started') THEN 'successor'
        WHEN EXISTS (SELECT FROM core.inheritance(p_addresses)) THEN 'copy'
        ELSE 'successor'
    END
    FROM core.archive_host(p_addresses) h (here)
    LEFT JOIN (SELECT * FROM core.archive_claim k WHERE k.confirmed IS NOT NULL ORDER BY k.confirmed DESC LIMIT 1) c
        ON true
$$;

-- replaced in: 0.9.0
CREATE OR REPLACE FUNCTION core.archive_kinship() RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    here CONSTANT jsonb := core.archive_host();
    was jsonb := (
        SELECT c.host
        FROM core.archive_claim c
        WHERE c.confirmed IS NOT NULL
        ORDER BY c.confirmed DESC
        LIMIT 1);
BEGIN
    IF EXISTS (
        SELECT FROM core.copy_detached d
        WHERE d.archive_claim >= (SELECT coalesce(max(c.confirmed), 0) FROM core.archive_claim c)) THEN
        RETURN 'detached';
    END IF;
    IF was IS NULL THEN
        SELECT jsonb_build_object('system', substring(s.identity FROM 'system (-?\d+)'), 'database',
            substring(s.identity FROM 'database \d+, table \d+'))
        INTO was
        FROM core.restore_step s
        WHERE s.action IN ('installed', 'finished', 'acknowledged')
        ORDER BY s.id DESC
        LIMIT 1;
    END IF;
    RETURN CASE
        WHEN here ->> 'system' <> was ->> 'system' OR here ->> 'database' <> was ->> 'database' THEN 'copy'
        WHEN pg_is_in_recovery() OR (here ->> 'timeline')::bigint > (was ->> 'timeline')::bigint THEN 'successor'
        WHEN (here ->> 'timeline')::bigint < (was ->> 'timeline')::bigint THEN 'copy'
        WHEN here ->> 'started' = was ->> 'started' THEN 'same'
        -- The port tells a copy from the original only for a role that may not see the data directory.
        WHEN here ->> 'timeline' = was ->> 'timeline'
            AND coalesce(here ->> 'directory' <> was ->> 'directory', here ->> 'port' <> was ->> 'port')
            THEN 'copy'
        ELSE 'successor'
    END;
END
$$;

-- Reserves the range that follows p_after, unless another archiver was faster or a part is unfinished.
CREATE OR REPLACE FUNCTION core.archive_plan(p_after bigint, p_first bigint, p_last bigint, p_month text) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET row_security = off AS $$
BEGIN
    PERFORM core.archive_begin_step('remove');
    INSERT INTO core.archive_part (first_sequence, last_sequence, month)
    SELECT p_first, p_last, p_month
    WHERE (
            SELECT coalesce(max(p.last_sequence), 0) = p_after AND coalesce(bool_and(p.state = 'archived'), true)
            FROM core.archive_part p)
        AND (SELECT min(e.sequence_number) FROM core.event_log e WHERE e.sequence_number > p_after) = p_first
        AND EXISTS (SELECT FROM core.event_log e WHERE e.sequence_number > p_last);
END
$$;

-- Installs the two triggers. The first call locks the log for a moment; after a lock timeout, call it again.
CREATE OR REPLACE FUNCTION core.archive_prepare() RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = '500ms' AS $$
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    IF EXISTS (
        SELECT FROM pg_constraint c
        WHERE c.conrelid = 'core.dead_letter_queue'::regclass
            AND c.confrelid = 'core.event_log'::regclass
            AND c.conname = 'dead_letter_queue_event_id_fkey') THEN
        ALTER TABLE core.dead_letter_queue DROP CONSTRAINT dead_letter_queue_event_id_fkey;
        CREATE TRIGGER dead_letter_queue_event AFTER INSERT OR UPDATE OF event_id ON core.dead_letter_queue
            FOR EACH ROW EXECUTE FUNCTION core.require_dead_letter_event();
    END IF;
    IF NOT EXISTS (
        SELECT FROM pg_trigger t
        WHERE t.tgrelid = 'core.event_log'::regclass AND t.tgname = 'event_log_archived_id') THEN
        CREATE TRIGGER event_log_archived_id AFTER INSERT ON core.event_log REFERENCING NEW TABLE AS inserted
            FOR EACH STATEMENT EXECUTE FUNCTION core.refuse_archived_id();
        ALTER TABLE core.event_log ENABLE ALWAYS TRIGGER event_log_archived_id;
    END IF;
END
$$;

-- Row security that is enabled on the archive's tables would hide the archive, and readers would skip its events
-- without an error. These policies have no effect until then. The catalogue has no event's data, and every read asks
-- it, so it stays readable. A hidden row of core.archived_event is an error.
CREATE OR REPLACE FUNCTION core.archive_refuse_hiding() RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RAISE EXCEPTION 'row level security of core.archived_event would hide archived events from this role; %',
        'run `trilha archive restore --all --yes` as the log''s owner, or disable it' USING ERRCODE = 'TL066';
END
$$;

-- Refuses a file that has fewer events than its range, as when row security hid some from the archiver.
-- Index: both primary keys.
CREATE OR REPLACE FUNCTION core.archive_require_whole(p_part core.archive_part) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET row_security = off
    SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    after CONSTANT bigint := (
        SELECT coalesce(max(p.last_sequence), 0)
        FROM core.archive_part p
        WHERE p.last_sequence < p_part.last_sequence);
    present CONSTANT bigint := (
        SELECT count(*)
        FROM core.event_position e
        WHERE e.sequence_number > after AND e.sequence_number <= p_part.last_sequence);
BEGIN
    IF present <= p_part.events THEN RETURN; END IF;
    RAISE EXCEPTION 'the file of events % to % has only % of their % rows, so none is removed; %',
        p_part.first_sequence, p_part.last_sequence, p_part.events, present,
        'run `trilha archive restore --month ' || p_part.month || ' --yes`, and archive again'
        USING ERRCODE = 'TL065';
END
$$;

-- Refuses an event whose id is in the archive.
-- An AFTER trigger: the unique index has waited for a removal of this id, whose result a new snapshot then has. An
-- older snapshot still has the removed row, and the view covers both. It runs for every insert, so it has no SET
-- search_path and qualifies every name.
CREATE OR REPLACE FUNCTION core.refuse_archived_id() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET enable_seqscan = off SET jit = off AS $$
BEGIN
    IF pg_catalog.current_setting('transaction_isolation') OPERATOR(pg_catalog.=) 'read committed' THEN
        PERFORM FROM inserted n
        WHERE (SELECT a.sequence_number FROM core.archived_event a WHERE a.event_id OPERATOR(pg_catalog.=) n.event_id)
            OPERATOR(pg_catalog.<>) n.sequence_number;
    ELSE
        PERFORM FROM inserted n
        WHERE (
            SELECT pg_catalog.min(e.sequence_number)
            FROM core.event_position e
            WHERE e.event_id OPERATOR(pg_catalog.=) n.event_id) OPERATOR(pg_catalog.<>) n.sequence_number;
    END IF;
    IF NOT FOUND THEN RETURN NULL; END IF;
    RAISE EXCEPTION 'duplicate key value violates unique constraint "event_log_event_id_key"'
        USING ERRCODE = 'unique_violation', DETAIL = 'An archived event has this event_id.', SCHEMA = 'core',
            TABLE = 'event_log', CONSTRAINT = 'event_log_event_id_key';
END
$$;
