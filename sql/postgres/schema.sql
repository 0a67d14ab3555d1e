-- What the migrations make, as pg_dump 15 tells it, for review; a test compares it with a fresh store.
CREATE SCHEMA core;
CREATE TYPE core.event_row AS (
	sequence_number bigint,
	event_id uuid,
	tipo character varying(255),
	versao_schema character varying(20),
	"timestamp" timestamp(2) with time zone,
	origem character varying(100),
	correlacao_id uuid,
	payload jsonb,
	criado_em timestamp(2) with time zone,
	tenant_id text,
	company_id text,
	aggregate_type text,
	aggregate_key text,
	aggregate_sequence bigint,
	causation_id uuid,
	traceparent text,
	tracestate text,
	digest text,
	sealed text
);
CREATE FUNCTION core.aggregate_sequence_taken(p_event uuid, p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) RETURNS boolean
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
BEGIN
    -- OFFSET 0 keeps the planner from choosing the index on origem.
    RETURN (EXISTS (SELECT FROM (SELECT e.origem, e.tenant_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence FROM core.event_log e
                WHERE hashtextextended(e.tenant_id || e.aggregate_key, e.aggregate_sequence) = hashtextextended(p_tenant || p_key, p_sequence)
                    AND e.aggregate_sequence IS NOT NULL OFFSET 0) c
            WHERE (c.origem, c.tenant_id, c.aggregate_type, c.aggregate_key, c.aggregate_sequence) = (p_origin, p_tenant, p_type, p_key, p_sequence))
        OR EXISTS (SELECT FROM core.archived_event a WHERE a.aggregate_hash = core.archive_aggregate_hash(p_origin, p_tenant, p_type, p_key, p_sequence)))
        AND NOT EXISTS (SELECT FROM core.event_position_of(p_event) e);
END
$$;
CREATE FUNCTION core.archive_add_totals() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    previous core.archive_part;
BEGIN
    SELECT p.* INTO previous FROM core.archive_part p WHERE p.last_sequence < NEW.last_sequence ORDER BY p.last_sequence DESC LIMIT 1;
    NEW.total_parts := coalesce(previous.total_parts, 0) + 1;
    NEW.total_events := coalesce(previous.total_events, 0) + NEW.events;
    NEW.total_bytes := coalesce(previous.total_bytes, 0) + NEW.bytes;
    RETURN NEW;
END
$$;
CREATE FUNCTION core.archive_after_remove(p_last bigint) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET lock_timeout TO '3s'
    AS $$
BEGIN
    IF core.partition_layout() <> 'partitioned' THEN RETURN; END IF;
    LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE NOWAIT;
    PERFORM core.partition_drop(p_last);
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    RETURN;
END
$$;
CREATE FUNCTION core.archive_aggregate_hash(p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) RETURNS bigint
    LANGUAGE sql STABLE
    AS $$
    SELECT pg_catalog.hashtextextended(pg_catalog.json_build_array(p_origin, p_tenant, p_type, p_key)::pg_catalog.text, p_sequence)
$$;
CREATE FUNCTION core.archive_before_restore(p_first bigint, p_last bigint) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET lock_timeout TO '3s'
    AS $$
DECLARE
    part record;
BEGIN
    IF core.partition_layout() <> 'partitioned' THEN RETURN; END IF;
    LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE;
    FOR part IN SELECT p.id, core.partition_table(p.id) AS name FROM core.event_log_partition p WHERE p.end_sequence > p_first AND p.first_sequence <= p_last LOOP
        IF part.name IS NULL THEN
            PERFORM core.partition_create(part.id);
        ELSIF EXISTS (SELECT FROM pg_constraint c WHERE c.conrelid = part.name AND c.conname = 'event_log_closed') THEN
            EXECUTE format('ALTER TABLE %s DROP CONSTRAINT event_log_closed', part.name);
        END IF;
    END LOOP;
END
$$;
CREATE FUNCTION core.archive_begin_step(p_operation text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    LOCK TABLE core.event_log, core.archived_event IN ROW EXCLUSIVE MODE;
    PERFORM core.refuse_obstacles(p_operation);
END
$$;
CREATE FUNCTION core.archive_confirm_claim(p_token text, p_from text, p_moved jsonb, p_action text, p_user text) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    claim core.archive_claim;
    newest core.archive_claim;
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    SELECT c.* INTO claim FROM core.archive_claim c WHERE c.token = p_token;
    SELECT c.* INTO newest FROM core.archive_claim c WHERE c.confirmed IS NOT NULL ORDER BY c.confirmed DESC LIMIT 1;
    IF claim.token IS NULL OR newest.location NOT IN (p_from, claim.location)
        OR EXISTS (SELECT FROM core.archive_part p WHERE p.last_sequence > claim.last_sequence AND p.location <> claim.location) THEN
        RETURN false;
    END IF;
    UPDATE core.archive_claim c SET confirmed = coalesce(newest.confirmed, 0) + 1 WHERE c.token = p_token;
    -- An unconfirmed token must not lead back to the location that is being left. Elsewhere it belongs to an interrupted move, which may be repeated.
    DELETE FROM core.archive_claim c WHERE c.confirmed < newest.confirmed - 1000 OR (c.confirmed IS NULL AND c.location = p_from AND p_from <> claim.location);
    UPDATE core.archive_part p SET location = claim.location WHERE p.last_sequence IN (SELECT m::bigint FROM jsonb_array_elements_text(p_moved) m);
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    SELECT 'archive-location', 'event-log', 'Updated', p_action, p_user,
        jsonb_strip_nulls(jsonb_build_object('location', claim.location, 'previous', nullif(p_from, ''))) WHERE p_action IS NOT NULL;
    RETURN true;
END
$$;
CREATE FUNCTION core.archive_end_expiry(p_last bigint) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_custom_plan'
    SET row_security TO 'off'
    AS $$
DECLARE
    part core.archive_part;
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    SELECT p.* INTO part FROM core.archive_part p WHERE p.last_sequence = p_last AND p.keys_swept_to IS NOT NULL;
    IF NOT FOUND THEN RETURN true; END IF;
    IF p_last <> core.archive_horizon()
        OR part.events <> (SELECT count(*) FROM core.archived_event a WHERE a.sequence_number BETWEEN part.first_sequence AND p_last) THEN RETURN false; END IF;
    UPDATE core.cursor_anchor c SET event_id = (SELECT a.event_id FROM core.archived_event a WHERE a.sequence_number <= c.last_sequence
        ORDER BY a.sequence_number DESC LIMIT 1) WHERE c.last_sequence BETWEEN part.first_sequence AND p_last;
    UPDATE core.archive_part p SET keys_swept_to = NULL, types = NULL WHERE p.last_sequence = p_last;
    RETURN true;
END
$$;
CREATE FUNCTION core.archive_expiry_obstacles() RETURNS SETOF text
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET jit TO 'off'
    AS $_$
    WITH keys (name) AS (VALUES ('core.archived_event'::regclass), ('core.event_key'::regclass))
    SELECT format('foreign key %I of %s refers to %s: drop it', c.conname, c.conrelid::regclass, k.name)
    FROM keys k JOIN pg_constraint c ON c.confrelid = k.name WHERE c.conrelid <> 'core.dead_letter_queue'::regclass AND c.conparentid = 0
    UNION ALL SELECT format('trigger %I on %s would fire: drop it', t.tgname, k.name)
    FROM keys k JOIN pg_trigger t ON t.tgrelid = k.name WHERE NOT t.tgisinternal AND t.tgtype & 8 <> 0 AND t.tgenabled <> 'D' AND t.tgfoid <> 'core.refuse_change'::regproc
    UNION ALL SELECT format('rule %I on %s would rewrite the deletion: drop it', r.rulename, k.name)
    FROM keys k JOIN pg_rewrite r ON r.ev_class = k.name WHERE r.ev_type = '4' AND r.ev_enabled <> 'D'
    UNION ALL SELECT format('%s inherits from %s and would lose rows: run ALTER TABLE %1$s NO INHERIT %2$s', i.inhrelid::regclass, k.name)
    FROM keys k JOIN pg_inherits i ON i.inhparent = k.name
    UNION ALL SELECT format('publication %I would delete rows of %s from its subscribers: add core.archive_part to it', p.pubname, k.name)
    FROM keys k CROSS JOIN LATERAL core.log_publications(k.name) s JOIN pg_publication p ON p.oid = s.publication
    WHERE p.pubdelete AND NOT (p.pubupdate AND EXISTS (SELECT FROM core.log_publications('core.archive_part'::regclass) o WHERE o.publication = p.oid AND o.whole))
$_$;
CREATE FUNCTION core.archive_first_awaited() RETURNS TABLE(sequence_number bigint, colonia text)
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT k.sequence_number, c.colonia::text FROM core.cursor_anchor c
    CROSS JOIN LATERAL (SELECT a.sequence_number FROM core.archived_event a WHERE a.tipo = ANY (ARRAY[c.tipo]) AND a.sequence_number > c.last_sequence
        ORDER BY a.tipo, a.sequence_number LIMIT 1) k
    WHERE NOT EXISTS (SELECT FROM core.consumer_retirement r WHERE (r.colonia, r.grupo, r.tipo) = (c.colonia, '', c.tipo))
    ORDER BY 1, 2 LIMIT 1
$$;
CREATE FUNCTION core.archive_guard_boundary() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    LOCK TABLE core.event_log IN ACCESS SHARE MODE;
    PERFORM core.refuse_obstacles('remove'), core.archive_require_whole(NEW);
    RETURN NEW;
END
$$;
CREATE FUNCTION core.archive_horizon() RETURNS bigint
    LANGUAGE sql STABLE
    AS $$
    SELECT coalesce(pg_catalog.max(h.last_sequence), 0) FROM core.archive_part h WHERE h.keys_swept_to IS NOT NULL
$$;
CREATE FUNCTION core.archive_host() RETURNS jsonb
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    identity CONSTANT text := core.restore_identity();
BEGIN
    RETURN jsonb_strip_nulls(jsonb_build_object('system', substring(identity FROM 'system (-?\d+)'), 'timeline', substring(identity FROM 'timeline (\d+)'),
        'database', substring(identity FROM 'database \d+, table \d+'), 'port', current_setting('port'),
        'directory', (SELECT s.setting FROM pg_settings s WHERE s.name = 'data_directory'),
        'started', (SELECT extract(epoch FROM pg_postmaster_start_time()) WHERE has_function_privilege('pg_postmaster_start_time()', 'EXECUTE'))));
END
$$;
CREATE FUNCTION core.archive_kinship() RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    here CONSTANT jsonb := core.archive_host();
    was jsonb := (SELECT c.host FROM core.archive_claim c WHERE c.confirmed IS NOT NULL ORDER BY c.confirmed DESC LIMIT 1);
BEGIN
    IF EXISTS (SELECT FROM core.copy_detached d WHERE d.archive_claim >= (SELECT coalesce(max(c.confirmed), 0) FROM core.archive_claim c)) THEN
        RETURN 'detached';
    END IF;
    IF was IS NULL THEN
        SELECT jsonb_build_object('system', substring(s.identity FROM 'system (-?\d+)'), 'database', substring(s.identity FROM 'database \d+, table \d+'))
        INTO was FROM core.restore_step s WHERE s.action IN ('installed', 'finished', 'acknowledged') ORDER BY s.id DESC LIMIT 1;
    END IF;
    RETURN CASE WHEN here ->> 'system' <> was ->> 'system' OR here ->> 'database' <> was ->> 'database' THEN 'copy'
        WHEN pg_is_in_recovery() OR (here ->> 'timeline')::bigint > (was ->> 'timeline')::bigint THEN 'successor'
        WHEN (here ->> 'timeline')::bigint < (was ->> 'timeline')::bigint THEN 'copy'
        WHEN here ->> 'started' = was ->> 'started' THEN 'same'
        -- The port tells a copy from the original only for a role that may not see the data directory.
        WHEN here ->> 'timeline' = was ->> 'timeline' AND coalesce(here ->> 'directory' <> was ->> 'directory', here ->> 'port' <> was ->> 'port') THEN 'copy'
        ELSE 'successor' END;
END
$$;
CREATE FUNCTION core.archive_plan(p_after bigint, p_first bigint, p_last bigint, p_month text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET row_security TO 'off'
    AS $$
BEGIN
    PERFORM core.archive_begin_step('remove');
    INSERT INTO core.archive_part (first_sequence, last_sequence, month) SELECT p_first, p_last, p_month
    WHERE (SELECT coalesce(max(p.last_sequence), 0) = p_after AND coalesce(bool_and(p.state = 'archived'), true) FROM core.archive_part p)
        AND (SELECT min(e.sequence_number) FROM core.event_log e WHERE e.sequence_number > p_after) = p_first
        AND EXISTS (SELECT FROM core.event_log e WHERE e.sequence_number > p_last);
END
$$;
CREATE FUNCTION core.archive_prepare() RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET lock_timeout TO '500ms'
    AS $$
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    IF EXISTS (SELECT FROM pg_constraint c WHERE c.conrelid = 'core.dead_letter_queue'::regclass AND c.confrelid = 'core.event_log'::regclass
            AND c.conname = 'dead_letter_queue_event_id_fkey') THEN
        ALTER TABLE core.dead_letter_queue DROP CONSTRAINT dead_letter_queue_event_id_fkey;
        CREATE TRIGGER dead_letter_queue_event AFTER INSERT OR UPDATE OF event_id ON core.dead_letter_queue
            FOR EACH ROW EXECUTE FUNCTION core.require_dead_letter_event();
    END IF;
    IF NOT EXISTS (SELECT FROM pg_trigger t WHERE t.tgrelid = 'core.event_log'::regclass AND t.tgname = 'event_log_archived_id') THEN
        CREATE TRIGGER event_log_archived_id AFTER INSERT ON core.event_log REFERENCING NEW TABLE AS inserted
            FOR EACH STATEMENT EXECUTE FUNCTION core.refuse_archived_id();
        ALTER TABLE core.event_log ENABLE ALWAYS TRIGGER event_log_archived_id;
    END IF;
END
$$;
CREATE FUNCTION core.archive_recover_rows(p_rows json, OUT added bigint, OUT renumbered bigint) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET row_security TO 'off'
    AS $$
DECLARE
    given CONSTANT core.event_row[] := ARRAY(SELECT e FROM json_array_elements(p_rows) r
        CROSS JOIN LATERAL jsonb_populate_record(NULL::core.event_row, r::jsonb || jsonb_build_object('payload', (r ->> 'payload')::jsonb)) e
        WHERE NOT EXISTS (SELECT FROM core.event_position_of(e.event_id)));
    lowest CONSTANT bigint := (SELECT min(e.sequence_number) FROM unnest(given) e);
    highest CONSTANT bigint := (SELECT max(e.sequence_number) FROM unnest(given) e);
    keep boolean := lowest > coalesce((SELECT n.sequence_number FROM core.newest_event() n), 0);
BEGIN
    added := 0;
    renumbered := 0;
    IF lowest IS NULL THEN RETURN; END IF;
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    PERFORM core.identity_notice(false); -- a jump that is due needs partitions, which cannot be added during the INSERT
    IF keep THEN
        PERFORM core.partition_cover(highest);
        PERFORM core.archive_before_restore(lowest, highest);
    END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    keep := keep AND lowest > coalesce((SELECT n.sequence_number FROM core.newest_event() n), 0);
    INSERT INTO core.event_log (sequence_number, event_id, tipo, versao_schema, "timestamp", origem, correlacao_id, payload, criado_em, tenant_id, company_id,
        aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate, digest, sealed)
    SELECT CASE WHEN keep THEN e.sequence_number ELSE nextval('core.event_log_sequence_number_seq') END, e.event_id, e.tipo, e.versao_schema, e.timestamp,
        e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id, e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence,
        e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM (SELECT g.* FROM unnest(given) g WHERE NOT EXISTS (SELECT FROM core.event_position_of(g.event_id)) ORDER BY g.sequence_number OFFSET 0) e;
    GET DIAGNOSTICS added = ROW_COUNT;
    IF keep THEN PERFORM core.sequence_advance('core.event_log', 'sequence_number', true); ELSE renumbered := added; END IF;
END
$$;
CREATE FUNCTION core.archive_refuse_hiding() RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    RAISE EXCEPTION 'row level security of core.archived_event would hide archived events from this role; %',
        'run `trilha archive restore --all --yes` as the log''s owner, or disable it' USING ERRCODE = 'TL066';
END
$$;
CREATE FUNCTION core.archive_remove(p_first bigint, p_limit bigint) RETURNS text
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_custom_plan'
    SET row_security TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    part core.archive_part;
    start bigint;
    upto bigint;
BEGIN
    PERFORM core.archive_begin_step('remove');
    SELECT p.* INTO part FROM core.archive_part p WHERE p.first_sequence = p_first;
    IF part.state IS DISTINCT FROM 'verified' THEN RETURN part.state; END IF;
    -- The part may have been verified before the upgrade. Counting costs too much for every batch, so the session remembers the file.
    IF current_setting('trilha.archive_counted', true) IS DISTINCT FROM part.sha256 THEN
        PERFORM core.archive_require_whole(part), set_config('trilha.archive_counted', part.sha256, false);
    END IF;
    -- Begins behind the rows that were removed before, whose index entries stay until the next vacuum.
    SELECT greatest(p_first, max(a.sequence_number) + 1) INTO start FROM core.archived_event a;
    upto := coalesce((SELECT e.sequence_number FROM core.event_log e WHERE e.sequence_number BETWEEN start AND part.last_sequence
        ORDER BY e.sequence_number OFFSET p_limit - 1 LIMIT 1), part.last_sequence);
    UPDATE core.archive_part p SET removing_xid = pg_current_xact_id() WHERE p.last_sequence = part.last_sequence;
    PERFORM set_config('trilha.archiving', 'on', true);
    WITH removed AS (DELETE FROM core.event_log e WHERE e.sequence_number BETWEEN start AND upto
        RETURNING e.sequence_number, e.criado_em, core.archive_aggregate_hash(e.origem, e.tenant_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence),
            e.event_id, e.correlacao_id, e.tipo)
    INSERT INTO core.archived_event SELECT * FROM removed;
    PERFORM set_config('trilha.archiving', '', true);
    UPDATE core.archive_part p SET removing_xid = NULL, state = CASE WHEN upto = p.last_sequence THEN 'archived' ELSE p.state END
    WHERE p.last_sequence = part.last_sequence RETURNING p.state INTO part.state;
    PERFORM core.archive_after_remove(upto);
    RETURN part.state;
END
$$;
CREATE TABLE core.archive_part (
    first_sequence bigint NOT NULL,
    last_sequence bigint NOT NULL,
    month text NOT NULL,
    state text DEFAULT 'planned'::text NOT NULL,
    events bigint,
    min_timestamp_us bigint,
    max_timestamp_us bigint,
    location text,
    file text,
    bytes bigint,
    sha256 text,
    footer_bytes bigint,
    footer_sha256 text,
    verified_at_us bigint,
    removing_xid xid8,
    summary text,
    keys_swept_to bigint,
    types jsonb,
    total_parts bigint,
    total_events bigint,
    total_bytes bigint,
    CONSTRAINT archive_part_restore_needs_keys CHECK (((keys_swept_to IS NULL) OR (state = 'archived'::text))),
    CONSTRAINT archive_part_state_known CHECK ((state = ANY (ARRAY['planned'::text, 'verified'::text, 'archived'::text, 'restoring'::text])))
);
CREATE FUNCTION core.archive_require_whole(p_part core.archive_part) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET row_security TO 'off'
    SET plan_cache_mode TO 'force_custom_plan'
    AS $$
DECLARE
    after CONSTANT bigint := (SELECT coalesce(max(p.last_sequence), 0) FROM core.archive_part p WHERE p.last_sequence < p_part.last_sequence);
    present CONSTANT bigint := (SELECT count(*) FROM core.event_position e WHERE e.sequence_number > after AND e.sequence_number <= p_part.last_sequence);
BEGIN
    IF present <= p_part.events THEN RETURN; END IF;
    RAISE EXCEPTION 'the file of events % to % has only % of their % rows, so none is removed; %', p_part.first_sequence, p_part.last_sequence, p_part.events,
        present, 'run `trilha archive restore --month ' || p_part.month || ' --yes`, and archive again' USING ERRCODE = 'TL065';
END
$$;
CREATE FUNCTION core.archive_restore_begin(p_first bigint) RETURNS text
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET row_security TO 'off'
    AS $$
BEGIN
    PERFORM core.archive_begin_step('restore');
    DELETE FROM core.archive_part p WHERE p.state = 'planned';
    UPDATE core.archive_part p SET state = 'restoring'
    WHERE p.first_sequence = p_first AND p.last_sequence = (SELECT max(n.last_sequence) FROM core.archive_part n);
    RETURN CASE WHEN FOUND THEN 'restoring' END;
END
$$;
CREATE FUNCTION core.archive_restore_rows(p_first bigint, p_rows json) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    part core.archive_part;
BEGIN
    PERFORM core.archive_begin_step('restore');
    SELECT p.* INTO part FROM core.archive_part p WHERE p.first_sequence = p_first AND p.state = 'restoring';
    IF NOT FOUND THEN RETURN; END IF;
    PERFORM core.archive_before_restore(part.first_sequence, part.last_sequence);
    PERFORM set_config('trilha.archiving', 'on', true);
    WITH back AS (INSERT INTO core.event_log (sequence_number, event_id, tipo, versao_schema, "timestamp", origem, correlacao_id, payload, criado_em, tenant_id,
            company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate, digest, sealed)
        SELECT e.* FROM json_array_elements(p_rows) r
        CROSS JOIN LATERAL jsonb_populate_record(NULL::core.event_row, r::jsonb || jsonb_build_object('payload', (r ->> 'payload')::jsonb)) e
        WHERE (SELECT a.event_id FROM core.archived_event a WHERE a.sequence_number = e.sequence_number) = e.event_id
        RETURNING sequence_number)
    DELETE FROM core.archived_event a WHERE a.sequence_number = ANY (ARRAY(SELECT b.sequence_number FROM back b));
    PERFORM set_config('trilha.archiving', '', true);
END
$$;
CREATE FUNCTION core.archive_return_keys(p_rows json, p_sweep boolean) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    given CONSTANT core.event_row[] := ARRAY(SELECT e FROM json_array_elements(p_rows) r
        CROSS JOIN LATERAL jsonb_populate_record(NULL::core.event_row, r::jsonb - 'payload') e);
    lowest CONSTANT bigint := (SELECT min(e.sequence_number) FROM unnest(given) e);
    part_end bigint;
BEGIN
    UPDATE core.archive_part p SET keys_swept_to = least(p.keys_swept_to, CASE WHEN p_sweep THEN lowest - 1 END)
    WHERE p.last_sequence = (SELECT min(o.last_sequence) FROM core.archive_part o WHERE o.last_sequence >= lowest) AND p.keys_swept_to IS NOT NULL
    RETURNING p.last_sequence INTO part_end;
    WITH back AS (INSERT INTO core.archived_event
        SELECT e.sequence_number, e.criado_em, core.archive_aggregate_hash(e.origem, e.tenant_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence),
            e.event_id, e.correlacao_id, e.tipo
        FROM unnest(given) e WHERE e.sequence_number <= part_end AND (SELECT 1 FROM core.event_position_of(e.event_id) LIMIT 1) IS NULL
        ON CONFLICT DO NOTHING RETURNING event_id, sequence_number)
    INSERT INTO core.event_key SELECT * FROM back WHERE (SELECT core.partition_layout()) <> 'plain' ON CONFLICT DO NOTHING;
    RETURN (SELECT min(e.sequence_number) FROM unnest(given) e WHERE e.sequence_number <= part_end
        AND (SELECT a.event_id FROM core.archived_event a WHERE a.sequence_number = e.sequence_number) IS DISTINCT FROM e.event_id);
END
$$;
CREATE FUNCTION core.archive_sweep_keys(p_limit bigint) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_custom_plan'
    SET row_security TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    part core.archive_part;
    obstacle text;
    upto bigint;
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    SELECT p.* INTO part FROM core.archive_part p WHERE p.keys_swept_to < p.last_sequence ORDER BY p.last_sequence LIMIT 1;
    IF NOT FOUND THEN RETURN false; END IF;
    upto := least(part.last_sequence, (SELECT w.sequence_number - 1 FROM core.archive_first_awaited() w),
        (SELECT a.sequence_number FROM core.archived_event a WHERE a.sequence_number > part.keys_swept_to ORDER BY a.sequence_number OFFSET p_limit - 1 LIMIT 1));
    IF upto <= part.keys_swept_to THEN RETURN false; END IF;
    LOCK TABLE core.archived_event, core.event_key IN ROW EXCLUSIVE MODE;
    obstacle := (SELECT min(o) FROM core.archive_expiry_obstacles() o);
    IF obstacle IS NOT NULL THEN RAISE EXCEPTION 'ids cannot expire: %', obstacle USING ERRCODE = 'TL064'; END IF;
    UPDATE core.archive_part p SET removing_xid = pg_current_xact_id() WHERE p.last_sequence = part.last_sequence;
    WITH swept AS (DELETE FROM core.archived_event a
        WHERE a.sequence_number > part.keys_swept_to AND a.sequence_number <= upto AND a.sequence_number <> part.last_sequence
            AND NOT (part.total_parts = 1 AND a.sequence_number = part.first_sequence) AND a.tipo <> 'trilha.titular_apagado'
            AND (SELECT 1 FROM core.dead_letter_queue d WHERE d.event_id = a.event_id LIMIT 1) IS NULL
            AND a.sequence_number NOT IN (SELECT g.sequence_number FROM core.consumer_progress g)
        RETURNING a.event_id)
    DELETE FROM core.event_key k WHERE k.event_id = ANY (ARRAY(SELECT s.event_id FROM swept s));
    UPDATE core.archive_part p SET removing_xid = NULL, keys_swept_to = upto WHERE p.last_sequence = part.last_sequence;
    RETURN true;
END
$$;
CREATE FUNCTION core.audit_write(entity text, entity_id text, change_type text, action text, user_name text DEFAULT NULL::text, metadata jsonb DEFAULT NULL::jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
BEGIN
    IF action IS NULL OR length(action) > 80 OR action COLLATE "C" !~ '^[a-z][a-z0-9-]*[.][a-z][a-z0-9-]*[.][a-z][a-z0-9-]*$' THEN
        RAISE EXCEPTION 'an action must have the form {module}.{aggregate}.{past-verb}: at most 80 characters of a-z, 0-9 and hyphens, each segment starting with a letter'
            USING ERRCODE = 'TL070';
    ELSIF action LIKE 'trilha.%' THEN
        RAISE EXCEPTION 'the module trilha is reserved: begin the action with the name of your own module' USING ERRCODE = 'TL070';
    ELSIF NOT EXISTS (SELECT FROM unnest(string_to_array(split_part(action, '.', 3), '-')) w (value)
        WHERE (w.value LIKE '%__ed' AND w.value NOT IN (
            'bed', 'bleed', 'breed', 'embed', 'exceed', 'feed', 'heed', 'need', 'proceed', 'reed', 'red', 'seed', 'shred', 'speed', 'succeed', 'weed'))
        OR w.value IN (
            'arisen', 'awoken', 'beaten', 'became', 'become', 'befallen', 'begun', 'bent', 'beset', 'bet', 'bid', 'bitten', 'bled', 'blown', 'born',
            'borne', 'bought', 'bound', 'bred', 'broadcast', 'broken', 'brought', 'built', 'burnt', 'burst', 'cast', 'caught', 'chosen', 'clung', 'come',
            'cost', 'crept', 'cut', 'dealt', 'done', 'drawn', 'driven', 'drunk', 'dug', 'dwelt', 'eaten', 'fallen', 'fed', 'felt', 'fled', 'flown', 'flung',
            'forbidden', 'foregone', 'foreseen', 'forgiven', 'forgotten', 'forsaken', 'fought', 'found', 'frozen', 'given', 'gone', 'got', 'gotten',
            'ground', 'grown', 'heard', 'held', 'hidden', 'hit', 'hung', 'hurt', 'inset', 'kept', 'kneelt', 'known', 'laid', 'lain', 'leant', 'learnt',
            'led', 'left', 'lent', 'let', 'lit', 'lost', 'made', 'meant', 'met', 'misled', 'misread', 'mistaken', 'mown', 'offset', 'outdone', 'output',
            'outrun', 'overcome', 'overdone', 'overdrawn', 'overheard', 'overlaid', 'overridden', 'overrun', 'overseen', 'overtaken', 'overthrown',
            'overwritten', 'paid', 'proven', 'put', 'quit', 'read', 'rebound', 'rebuilt', 'recast', 'redone', 'redrawn', 'regrown', 'remade', 'repaid',
            'reran', 'rerun', 'resent', 'reset', 'resold', 'retaken', 'rethought', 'retold', 'rewound', 'rewritten', 'ridden', 'risen', 'run', 'rung',
            'said', 'sawn', 'seen', 'sent', 'set', 'sewn', 'shaken', 'shed', 'shone', 'shot', 'shown', 'shrunk', 'shut', 'slain', 'slept', 'slid', 'slit',
            'slung', 'smelt', 'sold', 'sought', 'sown', 'sped', 'spelt', 'spent', 'spilt', 'split', 'spoilt', 'spoken', 'spread', 'sprung', 'spun',
            'stolen', 'stood', 'strewn', 'struck', 'strung', 'stuck', 'stung', 'sublet', 'sung', 'sunk', 'swept', 'swollen', 'sworn', 'swum', 'swung',
            'taken', 'taught', 'thought', 'thrown', 'thrust', 'told', 'torn', 'trodden', 'unbound', 'undergone', 'underpaid', 'understood', 'undertaken',
            'underwritten', 'undone', 'undrawn', 'unsent', 'unset', 'unwound', 'upheld', 'upset', 'wed', 'wept', 'withdrawn', 'withheld', 'withstood',
            'woken', 'won', 'worn', 'wound', 'woven', 'written', 'wrung')) THEN
        RAISE EXCEPTION 'the verb of an action must be in the past tense, as in shop.order.approved' USING ERRCODE = 'TL070';
    ELSIF (entity <> '' AND entity_id <> '' AND change_type IN ('Created', 'Updated', 'Deleted', 'Accessed')) IS NOT TRUE THEN
        RAISE EXCEPTION 'an audit entry requires an entity, an id and a change type (Created, Updated, Deleted, Accessed)' USING ERRCODE = 'TL071';
    ELSIF jsonb_typeof(metadata) <> 'object' THEN
        RAISE EXCEPTION 'the metadata of an audit entry must be a JSON object' USING ERRCODE = 'TL071';
    END IF;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (entity, entity_id, change_type, action, coalesce(user_name, 'unknown'), coalesce(metadata, '{}'));
END
$_$;
CREATE FUNCTION core.console_login_store(p_id text, p_value text, p_seconds bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    DELETE FROM core.console_login l WHERE l.id = p_id;
    DELETE FROM core.console_login l WHERE l.id IN (SELECT e.id FROM core.console_login e WHERE e.ends_at <= clock_timestamp() FOR UPDATE SKIP LOCKED);
    INSERT INTO core.console_login (id, value, ends_at) SELECT p_id, p_value, clock_timestamp() + p_seconds * interval '1 second' WHERE p_value IS NOT NULL;
$$;
CREATE FUNCTION core.consumer_end_retirement() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    started text;
BEGIN
    IF TG_TABLE_NAME = 'consumer_lease' THEN
        started := NEW.holder;
        DELETE FROM core.consumer_retirement r WHERE r.colonia = NEW.colonia AND r.grupo = '' AND r.tipo = ANY (NEW.types);
    ELSE
        SELECT l.holder INTO started FROM core.consumer_lease l WHERE (l.colonia, l.grupo) = (NEW.colonia, NEW.member) AND l.expires_at > clock_timestamp();
        DELETE FROM core.consumer_retirement r WHERE started IS NOT NULL AND (r.colonia, r.grupo, r.tipo) = (NEW.colonia, NEW.grupo, 'kafka:' || NEW.topic);
    END IF;
    IF FOUND THEN
        INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
        VALUES ('Consumer', NEW.colonia, 'Updated', 'trilha.consumer.reactivated', started, '{}');
    END IF;
    RETURN NULL;
END
$$;
CREATE FUNCTION core.consumer_fail(p_event_id uuid, p_sequence bigint, p_colonia text, p_handler text, p_message text, p_stack text, p_max bigint, p_grupo text, p_token bigint, p_writes bigint) RETURNS integer
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    PERFORM 1 FROM core.consumer_lease WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token FOR KEY SHARE;
    IF NOT FOUND OR NOT core.lease_is_continuous(p_colonia, p_token, p_writes, p_event_id, ARRAY[p_sequence]) THEN RETURN NULL; END IF;
    UPDATE core.cursor_anchor a SET token = p_token, writes = p_writes + 1
    WHERE a.colonia = p_colonia AND a.tipo = (SELECT e.tipo FROM core.event_position_of(p_event_id) e);
    RETURN core.dead_letter_fail(p_event_id, p_sequence, p_colonia, p_handler, p_message, p_stack, p_max, NULL, NULL);
END
$$;
CREATE FUNCTION core.consumer_lag_without_letters(p_colonia text, p_tipo text, p_after bigint, p_lag bigint) RETURNS TABLE(lag bigint, oldest timestamp with time zone)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_sort TO 'off'
    SET enable_incremental_sort TO 'off'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    newest bigint;
BEGIN
    IF p_lag = 0 THEN RETURN; END IF;
    SELECT d.sequence_number INTO newest FROM core.dead_letter_queue d WHERE d.colonia = p_colonia AND d.sequence_number > p_after
    ORDER BY d.colonia DESC, d.sequence_number DESC LIMIT 1;
    IF newest IS NULL THEN RETURN; END IF;
    IF p_lag >= 10000 THEN
        IF NOT EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.colonia = p_colonia AND d.event_id = (
            SELECT e.event_id FROM core.event_position e WHERE e.tipo = ANY (ARRAY[p_tipo]) AND e.sequence_number > p_after
            ORDER BY e.tipo, e.sequence_number LIMIT 1)) THEN RETURN; END IF;
        p_after := newest;
    END IF;
    RETURN QUERY SELECT count(*), min(w.criado_em)::timestamptz FROM (
        SELECT e.event_id, e.criado_em FROM core.event_position e WHERE e.tipo = ANY (ARRAY[p_tipo]) AND e.sequence_number > p_after
        ORDER BY e.tipo, e.sequence_number LIMIT 10000) w
    WHERE (SELECT d.id FROM core.dead_letter_queue d WHERE d.event_id = w.event_id AND d.colonia = p_colonia) IS NULL;
END
$$;
CREATE FUNCTION core.consumer_set_paused(p_colonia text, p_paused boolean, p_reason text, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM core.colony_schema s WHERE s.colonia = p_colonia) THEN RETURN NULL; END IF;
    IF p_paused THEN
        INSERT INTO core.consumer_pause (colonia, user_name, reason) VALUES (p_colonia, p_user, p_reason) ON CONFLICT DO NOTHING;
    ELSE
        DELETE FROM core.consumer_pause p WHERE p.colonia = p_colonia;
    END IF;
    IF NOT FOUND THEN RETURN false; END IF;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    RETURN true;
END
$$;
CREATE FUNCTION core.consumer_suspects() RETURNS TABLE(colonia text, grupo text, event_id uuid, tipo text, calls bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
    SELECT s.colonia::text, s.grupo::text, s.event_id, s.tipo::text, max(s.calls)
    FROM (SELECT l.colonia, l.grupo, e.event_id, e.tipo, e.sequence_number, l.suspect_attempt AS calls
            FROM core.consumer_lease l
            CROSS JOIN LATERAL (SELECT o.event_id, o.tipo, o.sequence_number FROM core.event_position o WHERE o.sequence_number = l.suspect_sequence LIMIT 1) e
            LEFT JOIN core.dead_letter_queue d ON d.event_id = e.event_id AND d.colonia = l.colonia
            WHERE l.working_token IS NOT NULL AND d.id IS NULL
        UNION ALL
        SELECT l.colonia, l.grupo, p.event_id, p.tipo, p.sequence_number, p.crashes
            FROM core.consumer_lease l JOIN core.consumer_progress p ON p.colonia = l.colonia AND p.tipo = ANY (l.types)
            WHERE l.working_token IS NOT NULL AND NOT p.finished) s
    JOIN core.cursor_anchor a ON a.colonia = s.colonia AND a.tipo = s.tipo AND a.last_sequence < s.sequence_number
    WHERE s.calls > 1 GROUP BY 1, 2, 3, 4
$$;
CREATE FUNCTION core.consumers_list(p_colonia text) RETURNS TABLE(colonia text, grupo text, holder text, live boolean, token bigint, tipo text, last_sequence bigint, updated_at timestamp with time zone, lag bigint, oldest timestamp with time zone)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_sort TO 'off'
    SET enable_incremental_sort TO 'off'
    SET jit TO 'off'
    AS $_$
DECLARE
    c record;
BEGIN
    FOR c IN SELECT s.colonia, s.schema_name FROM core.colony_schema s WHERE p_colonia IS NULL OR s.colonia = p_colonia
        ORDER BY s.colonia COLLATE "C" LOOP
        RETURN QUERY EXECUTE format('SELECT $1::text, coalesce(l.grupo, '''')::text, l.holder, coalesce(l.expires_at > clock_timestamp(), false), '
            'coalesce(l.token, 0), o.tipo_evento::text, o.last_sequence, o.updated_at::timestamptz, '
            '(SELECT count(*) FROM (SELECT 1 FROM core.event_position e WHERE e.tipo = ANY (ARRAY[o.tipo_evento]) AND e.sequence_number > o.last_sequence '
            'ORDER BY e.tipo, e.sequence_number LIMIT 10000) n), '
            '(SELECT e.criado_em::timestamptz FROM core.event_position e WHERE e.tipo = ANY (ARRAY[o.tipo_evento]) AND e.sequence_number > o.last_sequence '
            'ORDER BY e.tipo, e.sequence_number LIMIT 1) '
            'FROM %I.consumer_offset o LEFT JOIN LATERAL (SELECT x.* FROM core.consumer_lease x WHERE x.colonia = $1 AND left(x.grupo, 5) <> ''live '' AND o.tipo_evento = ANY (x.types) '
            'ORDER BY x.expires_at DESC LIMIT 1) l ON true ORDER BY o.tipo_evento COLLATE "C"', c.schema_name) USING c.colonia;
    END LOOP;
END
$_$;
CREATE FUNCTION core.consumers_retire(p_colonia text, p_chosen jsonb, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    groups CONSTANT text[] := ARRAY(SELECT e ->> 0 FROM jsonb_array_elements(p_chosen) e);
    names CONSTANT text[] := ARRAY(SELECT e ->> 1 FROM jsonb_array_elements(p_chosen) e);
    retired bigint;
BEGIN
    PERFORM FROM core.colony_schema s WHERE s.colonia = p_colonia FOR NO KEY UPDATE;
    PERFORM FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo NOT LIKE 'live %' AND l.types && names FOR UPDATE;
    PERFORM FROM core.kafka_position p WHERE p.colonia = p_colonia AND (p.grupo::text, 'kafka:' || p.topic) IN (SELECT * FROM unnest(groups, names)) FOR UPDATE;
    IF EXISTS (SELECT FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.expires_at > clock_timestamp()
        AND ((l.grupo NOT LIKE 'live %' AND l.types && names) OR l.grupo IN (SELECT p.member FROM core.kafka_position p
            WHERE p.colonia = p_colonia AND (p.grupo::text, 'kafka:' || p.topic) IN (SELECT * FROM unnest(groups, names))))) THEN
        RETURN -1;
    END IF;
    UPDATE core.consumer_lease l SET token = greatest(core.fencing_token_next(), l.token + 1)
    WHERE l.colonia = p_colonia AND l.grupo NOT LIKE 'live %' AND l.types && names;
    UPDATE core.kafka_position p SET token = p.token + 1
    WHERE p.colonia = p_colonia AND p.member IS NOT NULL AND (p.grupo::text, 'kafka:' || p.topic) IN (SELECT * FROM unnest(groups, names));
    INSERT INTO core.consumer_retirement SELECT p_colonia, c.grupo, c.tipo FROM unnest(groups, names) c (grupo, tipo) ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS retired = ROW_COUNT;
    IF retired > 0 THEN
        INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
        VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    END IF;
    RETURN retired;
END
$$;
CREATE FUNCTION core.consumers_status(p_colonia text) RETURNS TABLE(colonia text, grupo text, holder text, live boolean, token bigint, tipo text, last_sequence bigint, updated_at timestamp with time zone, lag bigint, oldest timestamp with time zone, problem text, resume_after bigint, running_sequence bigint, running_ms bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_sort TO 'off'
    SET enable_incremental_sort TO 'off'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    RETURN QUERY
    SELECT s.colonia::text, coalesce(l.grupo, '')::text, l.holder, coalesce(l.expires_at > clock_timestamp(), false), coalesce(l.token, 0),
        c.tipo, c.last_sequence, c.updated_at,
        (SELECT count(*) FROM (SELECT 1 FROM core.event_position e WHERE e.tipo = ANY (ARRAY[c.tipo]) AND e.sequence_number > c.last_sequence
            ORDER BY e.tipo, e.sequence_number LIMIT 10000) n),
        (SELECT e.criado_em::timestamptz FROM core.event_position e WHERE e.tipo = ANY (ARRAY[c.tipo]) AND e.sequence_number > c.last_sequence
            ORDER BY e.tipo, e.sequence_number LIMIT 1),
        c.problem, c.resume_after,
        (SELECT e.sequence_number FROM core.event_position e WHERE e.sequence_number = l.running_sequence AND e.tipo || '' = c.tipo),
        (extract(epoch FROM clock_timestamp() - l.running_since) * 1000)::bigint
    FROM core.colony_schema s
    CROSS JOIN LATERAL core.cursors_check(s.colonia, NULL) c
    LEFT JOIN LATERAL (SELECT x.* FROM core.consumer_lease x WHERE x.colonia = s.colonia AND x.grupo NOT LIKE 'live %' AND c.tipo = ANY (x.types)
        ORDER BY x.expires_at DESC LIMIT 1) l ON true
    WHERE p_colonia IS NULL OR s.colonia = p_colonia
    ORDER BY s.colonia COLLATE "C", c.tipo COLLATE "C";
    RETURN QUERY
    SELECT l.colonia::text, l.grupo::text, substr(l.holder, 6), true, l.token,
        (SELECT e.tipo::text FROM core.event_position e WHERE e.sequence_number = l.running_sequence), 0::bigint, l.running_since, 0::bigint,
        NULL::timestamptz, NULL::text, 0::bigint, l.running_sequence, (extract(epoch FROM clock_timestamp() - l.running_since) * 1000)::bigint
    FROM core.consumer_lease l
    WHERE l.grupo LIKE 'live %' AND l.expires_at > clock_timestamp() AND (p_colonia IS NULL OR l.colonia = p_colonia)
        AND EXISTS (SELECT FROM core.event_position e WHERE e.sequence_number = l.running_sequence)
    ORDER BY l.colonia COLLATE "C", l.grupo COLLATE "C";
END
$$;
CREATE FUNCTION core.copy_detach(p_dry_run boolean, p_user text, p_reason text, p_last bigint, OUT letters bigint, OUT requests bigint, OUT colonies bigint) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    AS $$
BEGIN
    SELECT count(*) INTO letters FROM core.dead_letter_queue d WHERE d.status <> 'resolved';
    SELECT count(DISTINCT r.request) INTO requests FROM core.reprocess_request r WHERE r.status IN ('open', 'taken');
    SELECT count(DISTINCT k.colonia) INTO colonies FROM core.kafka_position k;
    IF p_dry_run THEN RETURN; END IF;
    INSERT INTO core.copy_detached (last_sequence, archive_claim) SELECT p_last, coalesce(max(c.confirmed), 0) FROM core.archive_claim c;
    DELETE FROM core.dead_letter_lease;
    UPDATE core.dead_letter_queue d SET status = 'resolved', resolvido_em = clock_timestamp() WHERE d.status <> 'resolved';
    UPDATE core.reprocess_request r SET status = 'withdrawn' WHERE r.status IN ('open', 'taken');
    UPDATE core.consumer_lease l SET working_token = NULL, running_sequence = NULL, running_since = NULL;
    INSERT INTO core.consumer_pause (colonia, user_name, reason) SELECT DISTINCT k.colonia, p_user, p_reason FROM core.kafka_position k ON CONFLICT DO NOTHING;
    DELETE FROM core.kafka_position;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES ('restore', 'event-log', 'Updated', 'trilha.restore.detached', p_user, jsonb_build_object('reason', p_reason, 'last_sequence', p_last::text,
        'dead_letters', letters, 'requests', requests, 'kafka_colonies', colonies));
END
$$;
CREATE FUNCTION core.cursor_set(p_colonia text, p_tipo text, p_sequence bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
DECLARE
    home CONSTANT text := (SELECT s.schema_name FROM core.colony_schema s WHERE s.colonia = p_colonia);
    replays boolean;
BEGIN
    IF home IS NULL OR NOT EXISTS (SELECT FROM core.cursors_check(p_colonia, ARRAY[p_tipo])) THEN RETURN false; END IF;
    -- The holder keeps the row: only a new token makes it read the cursors again.
    UPDATE core.consumer_lease l SET token = greatest(core.fencing_token_next(), l.token + 1)
    WHERE l.colonia = p_colonia AND l.grupo NOT LIKE 'live %' AND p_tipo = ANY (l.types);
    IF to_regclass(format('%I.consumer_offset', home)) IS NULL THEN
        DELETE FROM core.colony_schema s WHERE s.colonia = p_colonia;
        PERFORM core.cursors_prepare(p_colonia, home);
    END IF;
    EXECUTE format('SELECT EXISTS (SELECT FROM %I.consumer_offset o WHERE o.tipo_evento = $1 AND o.last_sequence >= $2 '
        'AND EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = $3 AND a.tipo = $1 AND a.last_sequence >= $2))', home)
        INTO replays USING p_tipo, p_sequence, p_colonia;
    IF replays THEN
        WITH forgotten AS (DELETE FROM core.consumer_progress p WHERE p.colonia = p_colonia AND p.tipo = p_tipo RETURNING p.event_id)
        DELETE FROM core.dead_letter_queue d USING forgotten f
        WHERE d.event_id = f.event_id AND d.colonia = p_colonia AND d.status = 'resolved' AND d.tentativas = 0;
    END IF;
    INSERT INTO core.cursor_anchor (colonia, tipo, last_sequence, event_id, recorded_at)
    VALUES (p_colonia, p_tipo, p_sequence,
        (SELECT e.event_id FROM core.event_position e WHERE e.sequence_number <= p_sequence ORDER BY e.sequence_number DESC LIMIT 1), clock_timestamp())
    ON CONFLICT (colonia, tipo) DO UPDATE SET last_sequence = excluded.last_sequence, event_id = excluded.event_id, recorded_at = excluded.recorded_at;
    EXECUTE format('INSERT INTO %I.consumer_offset (tipo_evento, last_sequence, updated_at) VALUES ($1, $2, clock_timestamp()) '
        'ON CONFLICT (tipo_evento) DO UPDATE SET last_sequence = excluded.last_sequence, updated_at = excluded.updated_at', home) USING p_tipo, p_sequence;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    RETURN true;
END
$_$;
CREATE FUNCTION core.cursor_step(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_lock_timeout_ms bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$
DECLARE
    home text;
BEGIN
    home := set_config('synchronous_commit', 'off', true) || set_config('lock_timeout', p_lock_timeout_ms::text, true);
    -- The usual case in one statement: this anchor has the holder's last write, and the event has no dead letter.
    UPDATE core.cursor_anchor a SET last_sequence = p_sequence, event_id = p_event_id, recorded_at = clock_timestamp(), writes = p_writes + 1
    WHERE a.colonia = p_colonia AND a.tipo = p_tipo AND a.token = p_token AND a.writes = p_writes
        AND EXISTS (SELECT FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token FOR KEY SHARE)
        AND (SELECT e.event_id FROM core.event_log e WHERE e.sequence_number = p_sequence) = p_event_id
        AND NOT EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.event_id = p_event_id AND d.colonia = p_colonia)
    RETURNING (SELECT s.schema_name FROM core.colony_schema s WHERE s.colonia = p_colonia) INTO home;
    IF NOT FOUND THEN
        RETURN core.cursors_advance(p_colonia, p_grupo, p_token, ARRAY[p_tipo], ARRAY[p_sequence, p_writes], ARRAY[p_event_id]);
    END IF;
    EXECUTE format('UPDATE %I.consumer_offset SET last_sequence = $2, updated_at = clock_timestamp() WHERE tipo_evento = $1 AND last_sequence < $2', home)
        USING p_tipo, p_sequence;
    RETURN true;
END
$_$;
CREATE FUNCTION core.cursor_step_at(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_last_anchor tid, p_anchor tid, p_cursor tid, p_lock_timeout_ms bigint, OUT moved boolean, OUT anchor_at tid, OUT cursor_at tid) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$
DECLARE
    home text;
    path text;
BEGIN
    IF p_lock_timeout_ms IS NOT NULL THEN
        home := set_config('synchronous_commit', 'off', true) || set_config('lock_timeout', p_lock_timeout_ms::text, true);
    END IF;
    -- The usual case in one statement: the database has the holder's last write, and the event has no dead letter.
    UPDATE core.cursor_anchor a SET last_sequence = p_sequence, event_id = p_event_id, recorded_at = clock_timestamp(), token = p_token, writes = p_writes + 1
    WHERE a.ctid = p_anchor AND a.colonia || '' = p_colonia AND a.tipo || '' = p_tipo
        AND (a.token = p_token AND a.writes = p_writes OR EXISTS (SELECT FROM core.cursor_anchor b
            WHERE b.ctid = p_last_anchor AND b.colonia || '' = p_colonia AND b.token = p_token AND b.writes = p_writes))
        AND EXISTS (SELECT FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token FOR KEY SHARE)
        AND (SELECT e.event_id FROM core.event_log e WHERE e.sequence_number = p_sequence) = p_event_id
        AND NOT EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.event_id = p_event_id AND d.colonia = p_colonia)
    RETURNING a.ctid, (SELECT s.schema_name FROM core.colony_schema s WHERE s.colonia = p_colonia) INTO anchor_at, home;
    moved := FOUND;
    IF moved THEN
        -- EXECUTE would plan this statement for each event, which is a quarter of the function's cost. So the colony's schema joins the search path.
        -- Others may create objects there: every operator is qualified, and the table must exist, lest a temporary one be taken for it.
        IF to_regclass(quote_ident(home) || '.consumer_offset') IS NOT NULL THEN
            path := set_config('search_path', 'pg_catalog, ' || quote_ident(home) || ', pg_temp', true);
            UPDATE consumer_offset SET last_sequence = p_sequence, updated_at = pg_catalog.clock_timestamp()
            WHERE ctid OPERATOR(pg_catalog.=) p_cursor AND (tipo_evento OPERATOR(pg_catalog.||) '') OPERATOR(pg_catalog.=) p_tipo
                AND last_sequence OPERATOR(pg_catalog.<) p_sequence
            RETURNING ctid INTO cursor_at;
            IF FOUND THEN RETURN; END IF;
            path := pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
        END IF;
        EXECUTE format('UPDATE %I.consumer_offset SET last_sequence = $2, updated_at = clock_timestamp() '
            'WHERE tipo_evento = $1 AND last_sequence < $2 RETURNING ctid', home) INTO cursor_at USING p_tipo, p_sequence;
        RETURN;
    END IF;
    moved := core.cursors_advance(p_colonia, p_grupo, p_token, ARRAY[p_tipo], ARRAY[p_sequence, p_writes], ARRAY[p_event_id]);
    IF moved THEN SELECT a.ctid INTO anchor_at FROM core.cursor_anchor a WHERE a.colonia = p_colonia AND a.tipo = p_tipo; END IF;
END
$_$;
CREATE FUNCTION core.cursors_advance(p_colonia text, p_grupo text, p_token bigint, p_types text[], p_sequences bigint[], p_resolved uuid[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $_$
DECLARE
    type_count CONSTANT integer := coalesce(cardinality(p_types), 0);
    earlier_writes CONSTANT bigint := p_sequences[type_count + 1];
    home text;
    letters boolean;
    closed bigint[];
BEGIN
    PERFORM 1 FROM core.consumer_lease WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token FOR KEY SHARE;
    IF NOT FOUND THEN RETURN false; END IF;
    IF earlier_writes IS NOT NULL
        AND NOT core.lease_is_continuous(p_colonia, p_token, earlier_writes, p_resolved[cardinality(p_resolved)], p_sequences[1:type_count]) THEN
        RETURN false;
    END IF;
    SELECT s.schema_name, EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.event_id = ANY (p_resolved)) INTO home, letters
    FROM core.colony_schema s WHERE s.colonia = p_colonia;
    FOR i IN 1 .. type_count LOOP
        UPDATE core.cursor_anchor a SET last_sequence = p_sequences[i], recorded_at = clock_timestamp(), token = p_token,
            writes = coalesce(earlier_writes, 0) + 1,
            event_id = (SELECT e.event_id FROM core.event_position e WHERE e.sequence_number <= p_sequences[i] ORDER BY e.sequence_number DESC LIMIT 1)
        WHERE a.colonia = p_colonia AND a.tipo = p_types[i];
    END LOOP;
    IF type_count = 1 THEN
        EXECUTE format('UPDATE %I.consumer_offset SET last_sequence = $2, updated_at = clock_timestamp() WHERE tipo_evento = $1 AND last_sequence < $2', home)
            USING p_types[1], p_sequences[1];
    ELSE
        EXECUTE format('UPDATE %I.consumer_offset o SET last_sequence = t.last_sequence, updated_at = clock_timestamp() '
            'FROM unnest($1, $2) t(tipo, last_sequence) WHERE o.tipo_evento = t.tipo AND o.last_sequence < t.last_sequence', home) USING p_types, p_sequences;
    END IF;
    IF NOT letters THEN RETURN true; END IF;
    WITH resolved AS (UPDATE core.dead_letter_queue d SET status = 'resolved', resolvido_em = clock_timestamp()
        WHERE d.event_id = ANY (p_resolved) AND d.colonia = p_colonia AND d.status IN ('pendente', 'retrying', 'failed_permanent') RETURNING d.id)
    SELECT array_agg(r.id) INTO closed FROM resolved r;
    IF closed IS NOT NULL THEN DELETE FROM core.dead_letter_lease l WHERE l.dead_letter_id = ANY (closed); END IF;
    RETURN true;
END
$_$;
CREATE FUNCTION core.cursors_check(p_colonia text, p_types text[]) RETURNS TABLE(tipo text, last_sequence bigint, updated_at timestamp with time zone, problem text, resume_after bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $_$
DECLARE
    offsets CONSTANT regclass := (SELECT to_regclass(format('%I.consumer_offset', s.schema_name)) FROM core.colony_schema s WHERE s.colonia = p_colonia);
    log_end CONSTANT bigint := coalesce((SELECT max(e.sequence_number) FROM core.event_position e), 0);
    c record;
    anchor_fits boolean;
BEGIN
    FOR c IN EXECUTE format('SELECT coalesce(o.tipo_evento, a.tipo)::text AS tipo, o.last_sequence AS stored, o.updated_at::timestamptz, '
        'a.last_sequence AS anchored, a.event_id, a.recorded_at::timestamptz '
        'FROM %s o FULL JOIN (SELECT * FROM core.cursor_anchor WHERE colonia = $1) a ON a.tipo = o.tipo_evento '
        'WHERE $2 IS NULL OR coalesce(o.tipo_evento, a.tipo) = ANY ($2)',
        coalesce(offsets::text, '(SELECT NULL::text AS tipo_evento, NULL::bigint AS last_sequence, NULL::timestamptz AS updated_at LIMIT 0)'))
        USING p_colonia, p_types
    LOOP
        tipo := c.tipo;
        last_sequence := coalesce(c.stored, c.anchored);
        updated_at := coalesce(c.updated_at, c.recorded_at, 'epoch');
        anchor_fits := c.anchored <= log_end AND coalesce((SELECT e.event_id IS NOT DISTINCT FROM c.event_id OR c.anchored <= core.archive_horizon() FROM core.event_position e
            WHERE e.sequence_number <= c.anchored ORDER BY e.sequence_number DESC LIMIT 1), true);
        problem := CASE
            WHEN c.stored IS NULL THEN 'lost'
            WHEN c.stored > log_end THEN 'ahead'
            WHEN c.anchored <= c.stored AND NOT anchor_fits THEN 'diverged'
            -- Moved without its anchor: no consumer has seen an event that is newer than the move. Both times are rounded to 1/100 s.
            WHEN c.anchored IS DISTINCT FROM c.stored AND (SELECT e.criado_em FROM core.event_position e WHERE e.sequence_number <= c.stored
                ORDER BY e.sequence_number DESC LIMIT 1) > c.updated_at + interval '15 milliseconds' THEN 'diverged'
            END;
        resume_after := CASE WHEN anchor_fits AND c.anchored <= last_sequence THEN c.anchored ELSE 0 END;
        IF problem IS NOT NULL THEN
            resume_after := coalesce((SELECT e.sequence_number FROM core.event_position e WHERE e.sequence_number > resume_after
                AND e.sequence_number <= last_sequence AND e.criado_em < updated_at ORDER BY e.sequence_number DESC LIMIT 1), resume_after);
        END IF;
        RETURN NEXT;
    END LOOP;
END
$_$;
CREATE FUNCTION core.cursors_prepare(p_colonia text, p_schema text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    schema_is_new CONSTANT boolean := to_regnamespace(quote_ident(p_schema)) IS NULL;
BEGIN
    PERFORM 1 FROM core.colony_schema WHERE colonia = p_colonia;
    IF FOUND THEN RETURN true; END IF;
    INSERT INTO core.colony_schema (colonia, schema_name) VALUES (p_colonia, p_schema) ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN RETURN EXISTS (SELECT FROM core.colony_schema WHERE colonia = p_colonia); END IF;
    IF schema_is_new THEN EXECUTE format('CREATE SCHEMA IF NOT EXISTS %I', p_schema); END IF;
    IF to_regclass(format('%I.consumer_offset', p_schema)) IS NULL THEN
        EXECUTE format('CREATE TABLE IF NOT EXISTS %I.consumer_offset ('
            'tipo_evento VARCHAR(255) NOT NULL, last_sequence BIGINT NOT NULL DEFAULT 0, '
            'updated_at TIMESTAMPTZ(2) NOT NULL DEFAULT CURRENT_TIMESTAMP, '
            'CONSTRAINT consumer_offset_pkey PRIMARY KEY (tipo_evento))', p_schema);
        PERFORM core.grant_to_backup_roles(format('%I.consumer_offset', p_schema)::regclass, CASE WHEN schema_is_new THEN to_regnamespace(quote_ident(p_schema)) END);
    END IF;
    RETURN true;
END
$$;
CREATE FUNCTION core.cursors_read(p_colonia text, p_types text[]) RETURNS TABLE(last_sequence bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
BEGIN
    RETURN QUERY EXECUTE format('SELECT o.last_sequence FROM unnest($1) WITH ORDINALITY t(tipo, n) '
        'LEFT JOIN %I.consumer_offset o ON o.tipo_evento = t.tipo ORDER BY t.n',
        (SELECT s.schema_name FROM core.colony_schema s WHERE s.colonia = p_colonia)) USING p_types;
END
$_$;
CREATE FUNCTION core.cursors_seed(p_colonia text, p_grupo text, p_token bigint, p_types text[], p_sequences bigint[], p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
DECLARE
    seeded text[];
BEGIN
    IF p_token <> 0 THEN
        PERFORM 1 FROM core.consumer_lease WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token FOR SHARE;
        IF NOT FOUND THEN RETURN NULL; END IF;
    END IF;
    -- In the order of the types, so that two processes which list them differently do not deadlock.
    EXECUTE format('WITH inserted AS (INSERT INTO %I.consumer_offset (tipo_evento, last_sequence, updated_at) '
        'SELECT t.tipo, t.last_sequence, clock_timestamp() FROM unnest($1, $2) t(tipo, last_sequence) '
        'WHERE $3 <> 0 OR NOT EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = $4 AND a.tipo = t.tipo) ORDER BY t.tipo '
        'ON CONFLICT (tipo_evento) DO NOTHING RETURNING tipo_evento::text) SELECT array_agg(tipo_evento) FROM inserted',
        (SELECT s.schema_name FROM core.colony_schema s WHERE s.colonia = p_colonia)) INTO seeded USING p_types, p_sequences, p_token, p_colonia;
    IF seeded IS NULL THEN RETURN 0; END IF;
    -- The events that were finished beyond a deleted cursor are due again.
    UPDATE core.cursor_anchor a SET progress_after = NULL WHERE a.colonia = p_colonia AND a.tipo = ANY (seeded);
    INSERT INTO core.cursor_anchor (colonia, tipo, last_sequence, event_id, recorded_at)
    SELECT p_colonia, t.tipo, t.last_sequence,
        (SELECT e.event_id FROM core.event_position e WHERE e.sequence_number <= t.last_sequence ORDER BY e.sequence_number DESC LIMIT 1), clock_timestamp()
    FROM unnest(p_types, p_sequences) t (tipo, last_sequence) WHERE p_token = 0 AND t.tipo = ANY (seeded)
    ON CONFLICT (colonia, tipo) DO NOTHING;
    IF p_action IS NOT NULL THEN
        INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
        VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    END IF;
    RETURN cardinality(seeded);
END
$_$;
CREATE FUNCTION core.date_deprecation() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    NEW.deprecated_at := CASE WHEN NEW.status = 'deprecated' THEN clock_timestamp() END;
    RETURN NEW;
END
$$;
CREATE FUNCTION core.dead_letter_end_dismissal() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    DELETE FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = NEW.id;
    RETURN NULL;
END
$$;
CREATE FUNCTION core.dead_letter_extend(p_id bigint, p_token bigint, p_lease_ms bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    DELETE FROM core.dead_letter_lease WHERE dead_letter_id = p_id AND token = p_token
        AND NOT EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.id = p_id AND d.status = 'retrying');
    UPDATE core.dead_letter_lease SET expires_at = clock_timestamp() + p_lease_ms * interval '1 millisecond'
    WHERE dead_letter_id = p_id AND token = p_token;
    RETURN FOUND;
END
$$;
CREATE FUNCTION core.dead_letter_fail(p_event_id uuid, p_sequence bigint, p_colonia text, p_handler text, p_message text, p_stack text, p_max bigint, p_grupo text, p_token bigint) RETURNS integer
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    d core.dead_letter_queue%ROWTYPE;
    retried_now boolean;
    state text := 'pendente';
BEGIN
    IF p_token IS NOT NULL THEN
        PERFORM 1 FROM core.consumer_lease WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token FOR SHARE;
        IF NOT FOUND THEN RETURN NULL; END IF;
    END IF;
    INSERT INTO core.dead_letter_queue (event_id, sequence_number, colonia, handler_nome, mensagem_erro, pilha_erro, ultima_tentativa, criado_em)
    VALUES (p_event_id, p_sequence, p_colonia, p_handler, p_message, p_stack, clock_timestamp(), clock_timestamp())
    ON CONFLICT (event_id, colonia) DO NOTHING;
    IF FOUND THEN RETURN 1; END IF;
    SELECT * INTO STRICT d FROM core.dead_letter_queue WHERE event_id = p_event_id AND colonia = p_colonia FOR UPDATE;
    retried_now := d.status = 'retrying' AND EXISTS (SELECT 1 FROM core.dead_letter_lease l
        WHERE l.dead_letter_id = d.id AND l.expires_at > clock_timestamp());
    IF retried_now THEN
        state := 'retrying'; -- whoever retries decides; only the words are newer
    ELSE
        d.tentativas := d.tentativas + 1;
        IF d.status IN ('pendente', 'retrying') AND d.tentativas >= p_max THEN state := 'failed_permanent'; END IF;
        DELETE FROM core.dead_letter_lease WHERE dead_letter_id = d.id;
    END IF;
    UPDATE core.dead_letter_queue SET handler_nome = p_handler, mensagem_erro = p_message, pilha_erro = p_stack,
        ultima_tentativa = clock_timestamp(), status = state, tentativas = d.tentativas,
        resolvido_em = CASE WHEN state = 'failed_permanent' THEN clock_timestamp() END
    WHERE id = d.id;
    RETURN d.tentativas;
END
$$;
CREATE FUNCTION core.dead_letter_last_attempt(p_id bigint, p_token bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    UPDATE core.dead_letter_lease SET last_attempt = true WHERE dead_letter_id = p_id AND token = p_token;
    RETURN FOUND;
END
$$;
CREATE FUNCTION core.dead_letter_reopen(p_id bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    UPDATE core.dead_letter_queue d SET status = 'pendente', resolvido_em = NULL
    WHERE d.id = p_id AND (d.status = 'failed_permanent' OR (d.status = 'resolved' AND EXISTS (SELECT FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = d.id)));
    IF FOUND THEN
        INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
        VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
        RETURN true;
    END IF;
    PERFORM 1 FROM core.dead_letter_queue WHERE id = p_id;
    RETURN CASE WHEN FOUND THEN false END;
END
$$;
CREATE FUNCTION core.dead_letter_resolve(p_event_id uuid, p_colonia text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    closed bigint;
BEGIN
    UPDATE core.dead_letter_queue SET status = 'resolved', resolvido_em = clock_timestamp()
    WHERE event_id = p_event_id AND colonia = p_colonia AND status IN ('pendente', 'retrying', 'failed_permanent') RETURNING id INTO closed;
    IF closed IS NULL THEN RETURN false; END IF;
    DELETE FROM core.dead_letter_lease WHERE dead_letter_id = closed;
    RETURN true;
END
$$;
CREATE FUNCTION core.dead_letter_settle(p_id bigint, p_token bigint, p_failed boolean, p_handler text, p_message text, p_stack text, p_max bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    d core.dead_letter_queue%ROWTYPE;
BEGIN
    SELECT q.* INTO d FROM core.dead_letter_queue q WHERE q.id = p_id AND q.status = 'retrying' FOR UPDATE;
    IF NOT FOUND THEN RETURN false; END IF;
    -- A statement of its own: joined above, a lease as it stood before the row's lock was waited for would pass.
    PERFORM 1 FROM core.dead_letter_lease l WHERE l.dead_letter_id = p_id AND l.token = p_token;
    IF NOT FOUND THEN RETURN false; END IF;
    -- Above READ COMMITTED a lease that was renewed after the snapshot cannot be deleted; dead_letter_extend deletes it later.
    IF current_setting('transaction_isolation') = 'read committed' THEN
        DELETE FROM core.dead_letter_lease WHERE dead_letter_id = p_id;
    END IF;
    IF NOT p_failed THEN
        UPDATE core.dead_letter_queue SET status = 'resolved', resolvido_em = clock_timestamp() WHERE id = p_id;
    ELSE
        UPDATE core.dead_letter_queue SET status = CASE WHEN d.tentativas >= p_max THEN 'failed_permanent' ELSE 'pendente' END,
            resolvido_em = CASE WHEN d.tentativas >= p_max THEN clock_timestamp() END,
            handler_nome = p_handler, mensagem_erro = p_message, pilha_erro = p_stack, ultima_tentativa = clock_timestamp() WHERE id = p_id;
    END IF;
    RETURN true;
END
$$;
CREATE FUNCTION core.dead_letters_dismiss(p_colonia text, p_ids jsonb, p_reason text, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
DECLARE
    ids bigint[] := ARRAY(SELECT jsonb_array_elements_text(p_ids)::bigint);
BEGIN
    ids := ARRAY(SELECT d.id FROM core.dead_letter_queue d WHERE d.id = ANY (ids) AND d.colonia = p_colonia AND d.status IN ('pendente', 'failed_permanent')
        ORDER BY d.id FOR NO KEY UPDATE);
    IF cardinality(ids) = 0 THEN RETURN 0; END IF;
    UPDATE core.dead_letter_queue d SET status = 'resolved', resolvido_em = clock_timestamp() WHERE d.id = ANY (ids);
    INSERT INTO core.dead_letter_dismissal (dead_letter_id, user_name, reason) SELECT unnest(ids), p_user, p_reason ON CONFLICT DO NOTHING;
    -- A Kafka group that crashed during a retry would take 'resolved' for its own success, and reopen the dead letter for the other groups.
    UPDATE core.kafka_failure f SET running = false FROM core.dead_letter_queue d
    WHERE f.colonia = p_colonia AND f.running AND (d.event_id, d.colonia) = (f.event_id, f.colonia) AND d.id = ANY (ids);
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata || jsonb_build_object('dismissed', cardinality(ids)::text));
    RETURN cardinality(ids);
END
$$;
CREATE FUNCTION core.dead_letters_purge(p_age_ms bigint, p_limit bigint, p_user text) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    before CONSTANT timestamptz := clock_timestamp() - p_age_ms * interval '1 millisecond';
    chosen CONSTANT bigint[] := ARRAY(SELECT d.id FROM core.dead_letter_queue d
        WHERE d.id = ANY (ARRAY(SELECT core.dead_letters_purgeable(before, p_limit))) AND d.status || '' = 'resolved'
            AND coalesce(d.resolvido_em, d.ultima_tentativa) < before FOR UPDATE SKIP LOCKED);
    numbers bigint[];
BEGIN
    DELETE FROM core.reprocess_request r WHERE r.id = ANY (ARRAY(SELECT o.id FROM core.reprocess_request o ORDER BY o.id LIMIT p_limit))
        AND r.status IN ('done', 'withdrawn') AND coalesce(r.done_at, r.created_at) < before;
    IF chosen = '{}' THEN RETURN 0; END IF;
    DELETE FROM core.dead_letter_lease l WHERE l.dead_letter_id = ANY (chosen);
    DELETE FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = ANY (chosen);
    WITH purged AS (DELETE FROM core.dead_letter_queue d WHERE d.id = ANY (chosen) RETURNING d.colonia, d.event_id, d.sequence_number),
    failures AS (DELETE FROM core.kafka_failure f USING purged p WHERE (f.colonia, f.event_id) = (p.colonia, p.event_id))
    SELECT array_agg(p.sequence_number) INTO numbers FROM purged p WHERE p.sequence_number <= (SELECT core.archive_horizon());
    -- The next sweep deletes the keys that stayed for these dead letters.
    IF numbers IS NOT NULL THEN
        UPDATE core.archive_part p SET keys_swept_to = p.first_sequence - 1 WHERE p.keys_swept_to IS NOT NULL AND p.last_sequence = ANY (ARRAY(
            SELECT (SELECT min(o.last_sequence) FROM core.archive_part o WHERE o.last_sequence >= n) FROM unnest(numbers) n));
    END IF;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES ('dead-letter-queue', 'resolved', 'Deleted', 'trilha.dead-letter-queue.purged', p_user, jsonb_build_object('purged', cardinality(chosen), 'age_ms', p_age_ms));
    RETURN cardinality(chosen);
END
$$;
CREATE FUNCTION core.dead_letters_purgeable(p_before timestamp with time zone, p_limit bigint) RETURNS SETOF bigint
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    AS $$
    SELECT d.id::bigint FROM core.dead_letter_queue d WHERE d.status = 'resolved' AND coalesce(d.resolvido_em, d.ultima_tentativa) < p_before
        AND (SELECT 1 FROM core.cursor_anchor c WHERE c.colonia = d.colonia AND c.last_sequence < d.sequence_number
            AND c.tipo = (SELECT e.tipo FROM core.event_position e WHERE e.sequence_number = d.sequence_number LIMIT 1) LIMIT 1) IS NULL
        AND (SELECT 1 FROM core.kafka_failure f WHERE (f.colonia, f.event_id) = (d.colonia, d.event_id) AND f.running LIMIT 1) IS NULL
    ORDER BY coalesce(d.resolvido_em, d.ultima_tentativa) LIMIT p_limit
$$;
CREATE FUNCTION core.dead_letters_recover() RETURNS bigint
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    WITH abandoned AS MATERIALIZED (
        SELECT d.id, l.last_attempt FROM core.dead_letter_queue d LEFT JOIN core.dead_letter_lease l ON l.dead_letter_id = d.id
        WHERE d.status = 'retrying' AND (l.dead_letter_id IS NULL OR l.expires_at <= clock_timestamp())
        FOR UPDATE OF d SKIP LOCKED),
    dropped AS (DELETE FROM core.dead_letter_lease l USING abandoned a WHERE l.dead_letter_id = a.id),
    back AS (UPDATE core.dead_letter_queue d SET status = CASE WHEN a.last_attempt THEN 'failed_permanent' ELSE 'pendente' END,
        resolvido_em = CASE WHEN a.last_attempt THEN clock_timestamp() END FROM abandoned a WHERE d.id = a.id RETURNING 1)
    SELECT count(*) FROM back
$$;
CREATE FUNCTION core.dead_letters_remove_texts(p_events jsonb, p_text text) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
    UPDATE core.dead_letter_queue d SET mensagem_erro = p_text, pilha_erro = NULL
    WHERE d.event_id = ANY (ARRAY(SELECT e::uuid FROM jsonb_array_elements_text(p_events) e))
        AND d.mensagem_erro !~ '\[ERROR_TEXT_(SEALED|REMOVED)\]$|^the handler requires the full payload, '
$_$;
CREATE FUNCTION core.dead_letters_request(p_colonia text, p_ids jsonb, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS TABLE(request bigint, listening boolean)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    UPDATE core.dead_letter_queue d SET status = 'pendente', resolvido_em = NULL
    WHERE d.id = ANY (ARRAY(SELECT jsonb_array_elements_text(p_ids)::bigint)) AND d.colonia = p_colonia AND d.status = 'failed_permanent';
    SELECT c.request, c.listening INTO request, listening FROM core.request_create(p_colonia, p_user) c;
    UPDATE core.reprocess_request r SET dead_letter_ids = p_ids WHERE r.request = dead_letters_request.request;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    RETURN NEXT;
END
$$;
CREATE FUNCTION core.dead_letters_take(p_colonia text, p_types text[], p_ids bigint[], p_limit bigint, p_holder text, p_lease_ms bigint) RETURNS TABLE(id bigint, token bigint, tentativas integer, ultima_tentativa timestamp with time zone, status character varying)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    fresh bigint;
    chosen bigint[];
BEGIN
    -- Two statements: one plan for both would walk all that is pending to find one id.
    IF cardinality(p_ids) = 0 THEN
        SELECT array_agg(c.id) INTO chosen FROM (
            SELECT d.id FROM core.dead_letter_queue d
            WHERE d.colonia = p_colonia AND d.status = 'pendente'
                AND (cardinality(p_types) = 0
                    OR (SELECT e.tipo FROM core.event_position_of(d.event_id) e) = ANY (p_types))
            ORDER BY d.sequence_number LIMIT p_limit FOR UPDATE OF d SKIP LOCKED) c;
    ELSE
        SELECT array_agg(c.id) INTO chosen FROM (
            SELECT d.id FROM core.dead_letter_queue d
            WHERE d.id = ANY (p_ids) AND d.colonia = p_colonia AND d.status = 'pendente'
                AND (cardinality(p_types) = 0
                    OR (SELECT e.tipo FROM core.event_position_of(d.event_id) e) = ANY (p_types))
            LIMIT p_limit FOR UPDATE OF d SKIP LOCKED) c;
    END IF;
    IF chosen IS NULL THEN RETURN; END IF;
    fresh := core.fencing_token_next();
    UPDATE core.dead_letter_queue d SET status = 'retrying', tentativas = d.tentativas + 1, ultima_tentativa = clock_timestamp()
    WHERE d.id = ANY (chosen);
    INSERT INTO core.dead_letter_lease (dead_letter_id, holder, token, expires_at)
    SELECT c, p_holder, fresh, clock_timestamp() + p_lease_ms * interval '1 millisecond' FROM unnest(chosen) c
    ON CONFLICT (dead_letter_id) DO UPDATE SET holder = excluded.holder, token = excluded.token, expires_at = excluded.expires_at, last_attempt = false;
    -- The calling statement's snapshot has the rows as they were, so the changed columns are returned from here.
    RETURN QUERY SELECT d.id, fresh, d.tentativas, d.ultima_tentativa, d.status FROM core.dead_letter_queue d WHERE d.id = ANY (chosen) ORDER BY d.sequence_number;
END
$$;
CREATE FUNCTION core.delivery_confirm(p_receipt text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    receipt CONSTANT jsonb := p_receipt::jsonb;
    colony CONSTANT text := receipt ->> 'colonia';
    lease_token CONSTANT bigint := receipt ->> 'token';
    earlier_writes CONSTANT bigint := receipt ->> 'writes';
    moved_types text[];
    moved_to bigint[];
    confirmed boolean;
BEGIN
    -- A handler that hangs after this call would hold the cursor's lock for ever.
    IF (receipt ->> 'timeout_ms')::bigint > 0 AND current_setting('idle_in_transaction_session_timeout') = '0' THEN
        PERFORM set_config('idle_in_transaction_session_timeout', least((receipt ->> 'timeout_ms')::bigint, 2147483647)::text, true);
    END IF;
    IF receipt ? 'dead_letter' THEN
        confirmed := core.dead_letter_settle((receipt ->> 'dead_letter')::bigint, lease_token, false, NULL, NULL, NULL, 0);
    ELSIF receipt ? 'topic' THEN
        confirmed := core.kafka_confirm(receipt);
    ELSIF receipt ? 'finish' THEN
        confirmed := core.event_finish(colony, receipt ->> 'grupo', lease_token, earlier_writes, receipt #>> '{finish,0}', (receipt #>> '{finish,1}')::bigint,
            (receipt #>> '{finish,2}')::uuid, (receipt #>> '{finish,3}')::bigint, receipt #>> '{finish,4}', (receipt #>> '{finish,5}')::bigint);
    ELSE
        SELECT array_agg(c.key ORDER BY c.value::bigint DESC), array_agg(c.value::bigint ORDER BY c.value::bigint DESC) INTO moved_types, moved_to
        FROM jsonb_each_text(receipt -> 'cursors') c;
        PERFORM 1 FROM core.consumer_lease l WHERE l.colonia = colony AND l.grupo = receipt ->> 'grupo' AND l.token = lease_token FOR KEY SHARE;
        PERFORM 1 FROM core.cursor_anchor a WHERE a.colonia = colony AND a.tipo = ANY (moved_types) FOR UPDATE;
        -- The delivery is over once its consumer has written again, or a cursor has passed its newest event.
        confirmed := NOT EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = colony
            AND (a.token = lease_token AND a.writes > earlier_writes OR a.tipo = moved_types[1] AND a.last_sequence >= moved_to[1]));
        IF confirmed THEN
            confirmed := core.cursors_advance(colony, receipt ->> 'grupo', lease_token, moved_types, moved_to || earlier_writes,
                ARRAY(SELECT e.id::uuid FROM jsonb_array_elements_text(receipt -> 'events') WITH ORDINALITY e (id, n) ORDER BY e.n));
        END IF;
    END IF;
    IF confirmed IS NOT TRUE THEN
        RAISE EXCEPTION 'LEASE_LOST: this delivery is over, or its consumer lost the lease' USING ERRCODE = '55000',
            HINT = 'Roll back. Confirm each delivery once, within its time limit.';
    END IF;
    RETURN true;
END
$$;
CREATE PROCEDURE core.event_append(IN event_ids uuid[], IN tipos text[], IN versoes_schema text[], IN timestamps timestamp with time zone[], IN origens text[], IN correlacao_ids uuid[], IN payloads jsonb[], IN tenant_ids text[], IN company_ids text[], IN aggregate_types text[], IN aggregate_keys text[], IN aggregate_sequences bigint[], IN causation_ids uuid[], IN traceparents text[], IN tracestates text[], IN digests text[], IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean, OUT stored_ids uuid[], OUT stored_sequences bigint[], OUT stored_criado_em timestamp with time zone, OUT registry_revision bigint)
    LANGUAGE plpgsql
    AS $$
DECLARE
    late   CONSTANT boolean := flush_late AND pg_catalog.current_setting('synchronous_standby_names') = '';
    unused text;
BEGIN
    IF lock_timeout_ms IS NOT NULL THEN
        -- In a stricter isolation level the look-up would see the log as it was before the wait for the turn.
        IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
            COMMIT;
            SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
        END IF;
        PERFORM core.event_log_settle(lock_timeout_ms, durable, stay);
    END IF;
    IF late THEN
        unused := pg_catalog.set_config('synchronous_commit', 'off', true);
    END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    stored_criado_em := pg_catalog.clock_timestamp(); -- under the turn, so that criado_em never runs against the order
    -- Elements by their number, from arrays that PL/pgSQL has taken apart once: unnest() of sixteen arrays keeps sixteen lists,
    -- a quarter of the whole call. The look-up is a value and not a join, so the rows keep the batch's order.
    WITH fresh AS (
        INSERT INTO core.event_log (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em,
            tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent,
            tracestate, digest)
        SELECT event_ids[n], tipos[n], versoes_schema[n], timestamps[n], origens[n], correlacao_ids[n], payloads[n],
            stored_criado_em, tenant_ids[n], company_ids[n], aggregate_types[n], aggregate_keys[n],
            aggregate_sequences[n], causation_ids[n], traceparents[n], tracestates[n], digests[n]
        FROM pg_catalog.generate_series(1, pg_catalog.cardinality(event_ids)) AS n
        WHERE (SELECT true FROM core.event_log e WHERE e.event_id = event_ids[n]) IS NULL
        RETURNING event_log.event_id, event_log.sequence_number)
    SELECT pg_catalog.array_agg(f.event_id), pg_catalog.array_agg(f.sequence_number) INTO stored_ids, stored_sequences
    FROM fresh f;
    COMMIT;
    SELECT r.revision INTO registry_revision FROM core.registry_revision r;
    stored_criado_em := stored_criado_em::timestamptz(2); -- as the column rounds it
    IF late THEN
        PERFORM core.event_log_flush();
    END IF;
END
$$;
CREATE PROCEDURE core.event_append_one(IN new_event_id uuid, IN new_tipo text, IN new_versao_schema text, IN new_timestamp timestamp with time zone, IN new_origem text, IN new_correlacao_id uuid, IN new_payload jsonb, IN new_tenant_id text, IN new_company_id text, IN new_aggregate_type text, IN new_aggregate_key text, IN new_aggregate_sequence bigint, IN new_causation_id uuid, IN new_traceparent text, IN new_tracestate text, IN new_digest text, IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean, OUT stored_sequence bigint, OUT stored_criado_em timestamp with time zone, OUT registry_revision bigint)
    LANGUAGE plpgsql
    AS $$
DECLARE
    late   boolean := false;
    unused text;
BEGIN
    IF flush_late OR lock_timeout_ms IS NOT NULL THEN
        IF lock_timeout_ms IS NOT NULL THEN
            IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
                COMMIT;
                SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
            END IF;
            PERFORM core.event_log_settle(lock_timeout_ms, durable, stay);
        END IF;
        late := flush_late AND pg_catalog.current_setting('synchronous_standby_names') = '';
        IF late THEN
            unused := pg_catalog.set_config('synchronous_commit', 'off', true);
        END IF;
    END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    stored_criado_em := pg_catalog.clock_timestamp(); -- as above; inside the INSERT it would cost a layer of its plan
    INSERT INTO core.event_log (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em,
        tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate,
        digest)
    SELECT new_event_id, new_tipo, new_versao_schema, new_timestamp, new_origem, new_correlacao_id, new_payload,
        stored_criado_em, new_tenant_id, new_company_id, new_aggregate_type, new_aggregate_key,
        new_aggregate_sequence, new_causation_id, new_traceparent, new_tracestate, new_digest
    WHERE NOT EXISTS (SELECT FROM core.event_log e WHERE e.event_id = new_event_id)
    RETURNING event_log.sequence_number, event_log.criado_em, (SELECT r.revision FROM core.registry_revision r)
        INTO stored_sequence, stored_criado_em, registry_revision;
    COMMIT;
    IF late OR stored_sequence IS NULL THEN
        IF stored_sequence IS NULL THEN
            SELECT r.revision INTO registry_revision FROM core.registry_revision r;
        END IF;
        IF late THEN -- core.event_log_flush, without the price of a call
            IF pg_catalog.current_setting('synchronous_commit') = 'off' THEN
                unused := pg_catalog.set_config('synchronous_commit', 'on', true);
            END IF;
            unused := pg_catalog.pg_logical_emit_message(true, 'trilha', '');
        END IF;
    END IF;
END
$$;
CREATE PROCEDURE core.event_append_one_sealed(IN new_event_id uuid, IN new_tipo text, IN new_versao_schema text, IN new_timestamp timestamp with time zone, IN new_origem text, IN new_correlacao_id uuid, IN new_payload jsonb, IN new_tenant_id text, IN new_company_id text, IN new_aggregate_type text, IN new_aggregate_key text, IN new_aggregate_sequence bigint, IN new_causation_id uuid, IN new_traceparent text, IN new_tracestate text, IN new_digest text, IN new_sealed text, IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean, OUT stored_sequence bigint, OUT stored_criado_em timestamp with time zone, OUT registry_revision bigint)
    LANGUAGE plpgsql
    AS $$
DECLARE
    late   boolean := false;
    unused text;
BEGIN
    IF flush_late OR lock_timeout_ms IS NOT NULL THEN
        IF lock_timeout_ms IS NOT NULL THEN
            IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
                COMMIT;
                SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
            END IF;
            PERFORM core.event_log_settle(lock_timeout_ms, durable, stay);
        END IF;
        late := flush_late AND pg_catalog.current_setting('synchronous_standby_names') = '';
        IF late THEN
            unused := pg_catalog.set_config('synchronous_commit', 'off', true);
        END IF;
    END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    stored_criado_em := pg_catalog.clock_timestamp();
    INSERT INTO core.event_log (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em,
        tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate,
        digest, sealed)
    SELECT new_event_id, new_tipo, new_versao_schema, new_timestamp, new_origem, new_correlacao_id, new_payload,
        stored_criado_em, new_tenant_id, new_company_id, new_aggregate_type, new_aggregate_key,
        new_aggregate_sequence, new_causation_id, new_traceparent, new_tracestate, new_digest, new_sealed
    WHERE NOT EXISTS (SELECT FROM core.event_log e WHERE e.event_id = new_event_id)
    RETURNING event_log.sequence_number, event_log.criado_em, (SELECT r.revision FROM core.registry_revision r)
        INTO stored_sequence, stored_criado_em, registry_revision;
    COMMIT;
    IF late OR stored_sequence IS NULL THEN
        IF stored_sequence IS NULL THEN
            SELECT r.revision INTO registry_revision FROM core.registry_revision r;
        END IF;
        IF late THEN
            IF pg_catalog.current_setting('synchronous_commit') = 'off' THEN
                unused := pg_catalog.set_config('synchronous_commit', 'on', true);
            END IF;
            unused := pg_catalog.pg_logical_emit_message(true, 'trilha', '');
        END IF;
    END IF;
END
$$;
CREATE PROCEDURE core.event_append_sealed(IN event_ids uuid[], IN tipos text[], IN versoes_schema text[], IN timestamps timestamp with time zone[], IN origens text[], IN correlacao_ids uuid[], IN payloads jsonb[], IN tenant_ids text[], IN company_ids text[], IN aggregate_types text[], IN aggregate_keys text[], IN aggregate_sequences bigint[], IN causation_ids uuid[], IN traceparents text[], IN tracestates text[], IN digests text[], IN sealed_values text[], IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean, OUT stored_ids uuid[], OUT stored_sequences bigint[], OUT stored_criado_em timestamp with time zone, OUT registry_revision bigint)
    LANGUAGE plpgsql
    AS $$
DECLARE
    late   CONSTANT boolean := flush_late AND pg_catalog.current_setting('synchronous_standby_names') = '';
    unused text;
BEGIN
    IF lock_timeout_ms IS NOT NULL THEN
        IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
            COMMIT;
            SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
        END IF;
        PERFORM core.event_log_settle(lock_timeout_ms, durable, stay);
    END IF;
    IF late THEN
        unused := pg_catalog.set_config('synchronous_commit', 'off', true);
    END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    stored_criado_em := pg_catalog.clock_timestamp();
    WITH fresh AS (
        INSERT INTO core.event_log (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em,
            tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent,
            tracestate, digest, sealed)
        SELECT event_ids[n], tipos[n], versoes_schema[n], timestamps[n], origens[n], correlacao_ids[n], payloads[n],
            stored_criado_em, tenant_ids[n], company_ids[n], aggregate_types[n], aggregate_keys[n],
            aggregate_sequences[n], causation_ids[n], traceparents[n], tracestates[n], digests[n], sealed_values[n]
        FROM pg_catalog.generate_series(1, pg_catalog.cardinality(event_ids)) AS n
        WHERE (SELECT true FROM core.event_log e WHERE e.event_id = event_ids[n]) IS NULL
        RETURNING event_log.event_id, event_log.sequence_number)
    SELECT pg_catalog.array_agg(f.event_id), pg_catalog.array_agg(f.sequence_number) INTO stored_ids, stored_sequences
    FROM fresh f;
    COMMIT;
    SELECT r.revision INTO registry_revision FROM core.registry_revision r;
    stored_criado_em := stored_criado_em::timestamptz(2);
    IF late THEN
        PERFORM core.event_log_flush();
    END IF;
END
$$;
CREATE FUNCTION core.event_finish(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_fences bigint, p_after_tipo text, p_after_sequence bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    PERFORM 1 FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token FOR KEY SHARE;
    IF NOT FOUND OR NOT core.lease_is_continuous(p_colonia, p_token, p_writes, p_event_id, ARRAY[p_sequence]) THEN RETURN false; END IF;
    IF p_after_sequence > 0
        AND NOT EXISTS (SELECT FROM core.consumer_progress p
            WHERE p.colonia = p_colonia AND p.tipo = p_after_tipo AND p.sequence_number = p_after_sequence AND p.finished)
        AND NOT EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = p_colonia AND a.tipo = p_after_tipo AND a.last_sequence >= p_after_sequence) THEN
        RETURN false;
    END IF;
    INSERT INTO core.consumer_progress AS p (colonia, tipo, sequence_number, event_id, finished) VALUES (p_colonia, p_tipo, p_sequence, p_event_id, true)
    ON CONFLICT (colonia, tipo, sequence_number) DO UPDATE SET finished = true WHERE NOT p.finished AND p.fences <= p_fences;
    -- The cursor is read after the insert, which waits for a checkpoint that is deleting the row.
    IF NOT FOUND OR EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = p_colonia AND a.tipo = p_tipo AND a.last_sequence >= p_sequence) THEN
        RETURN false;
    END IF;
    IF EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.event_id = p_event_id AND d.colonia = p_colonia) THEN
        PERFORM core.dead_letter_resolve(p_event_id, p_colonia);
    END IF;
    RETURN true;
END
$$;
CREATE FUNCTION core.event_flush_mark(p_sequence bigint, p_stored_at timestamp with time zone) RETURNS bigint
    LANGUAGE sql STABLE
    AS $$
    SELECT pg_catalog.hashint8extended(p_sequence, (extract(epoch FROM p_stored_at) * 1000000)::int8) & 72057594037927935
$$;
CREATE FUNCTION core.event_log_flush() RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    unused text;
BEGIN
    IF pg_catalog.current_setting('synchronous_commit') = 'off' THEN
        unused := pg_catalog.set_config('synchronous_commit', 'on', true);
    END IF;
    unused := pg_catalog.pg_logical_emit_message(true, 'trilha', '');
END
$$;
CREATE FUNCTION core.event_log_is_flushed() RETURNS boolean
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    RETURN EXISTS (SELECT FROM core.newest_event() n CROSS JOIN LATERAL core.events_after(n.sequence_number - 1, 1) e
        WHERE CASE WHEN isfinite(e.criado_em) THEN core.event_flush_mark(e.sequence_number, e.criado_em) END
            = pg_sequence_last_value('core.event_log_flushed'));
END
$$;
CREATE FUNCTION core.event_log_jump(p_next bigint) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    IF core.partition_layout() <> 'plain' THEN
        PERFORM core.partition_cover(p_next);
        -- This makes the setval transactional. Otherwise a rollback would take the partitions away and leave the sequence beyond the last one.
        ALTER SEQUENCE core.event_log_sequence_number_seq RESTART;
    END IF;
    PERFORM setval('core.event_log_sequence_number_seq', p_next - 1);
END
$$;
CREATE FUNCTION core.event_log_note_flushed(p_sequence bigint, p_stored_at timestamp with time zone) RETURNS bigint
    LANGUAGE plpgsql STRICT SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    IF current_setting('transaction_read_only') = 'on' THEN RETURN NULL; END IF;
    PERFORM set_config('synchronous_commit', 'off', true);
    RETURN setval('core.event_log_flushed', core.event_flush_mark(p_sequence, p_stored_at));
END
$$;
CREATE FUNCTION core.event_log_settle(lock_timeout_ms bigint, durable boolean, stay boolean) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', NOT stay),
            pg_catalog.set_config('lock_timeout', lock_timeout_ms::text, NOT stay),
            pg_catalog.set_config('plan_cache_mode', 'force_generic_plan', NOT stay), -- planned once a session
            pg_catalog.set_config('enable_seqscan', 'off', NOT stay),
            pg_catalog.set_config('enable_bitmapscan', 'off', NOT stay),
            pg_catalog.set_config('enable_hashjoin', 'off', NOT stay),
            pg_catalog.set_config('enable_mergejoin', 'off', NOT stay),
            pg_catalog.set_config('jit', 'off', NOT stay),
            pg_catalog.set_config('client_min_messages', 'warning', NOT stay),
            pg_catalog.set_config('synchronous_commit', CASE WHEN NOT durable THEN 'off'
                WHEN pg_catalog.current_setting('synchronous_commit') IN ('off', 'local') THEN 'on'
                ELSE pg_catalog.current_setting('synchronous_commit') END, NOT stay);
    IF stay THEN
        PERFORM pg_catalog.set_config('default_transaction_isolation', 'read committed', false),
                pg_catalog.set_config('statement_timeout', '0', false),
                pg_catalog.set_config('idle_in_transaction_session_timeout', '30s', false); -- the trigger need not
    END IF;
    IF pg_catalog.current_setting('trilha.log_checked', true) IS NULL OR pg_catalog.current_setting('trilha.log_checked', true) = '' THEN
        PERFORM core.identity_notice(false);
    END IF;
END
$$;
CREATE TABLE core.archived_event (
    sequence_number bigint NOT NULL,
    criado_em timestamp(2) with time zone NOT NULL,
    aggregate_hash bigint,
    event_id uuid NOT NULL,
    correlacao_id uuid,
    tipo character varying(255) NOT NULL
);
CREATE TABLE core.event_log (
    sequence_number bigint NOT NULL,
    event_id uuid NOT NULL,
    tipo character varying(255) NOT NULL,
    versao_schema character varying(20) DEFAULT '1.0.0'::character varying NOT NULL,
    "timestamp" timestamp(2) with time zone DEFAULT CURRENT_TIMESTAMP NOT NULL,
    origem character varying(100) NOT NULL,
    correlacao_id uuid,
    payload jsonb NOT NULL,
    criado_em timestamp(2) with time zone DEFAULT CURRENT_TIMESTAMP NOT NULL,
    tenant_id text,
    company_id text,
    aggregate_type text,
    aggregate_key text,
    aggregate_sequence bigint,
    causation_id uuid,
    traceparent text,
    tracestate text,
    digest text,
    sealed text
);
CREATE VIEW core.event_position WITH (security_invoker='true') AS
 SELECT event_log.sequence_number,
    event_log.event_id,
    event_log.tipo,
    event_log.criado_em,
    event_log.correlacao_id
   FROM core.event_log
UNION ALL
 SELECT archived_event.sequence_number,
    archived_event.event_id,
    archived_event.tipo,
    archived_event.criado_em,
    archived_event.correlacao_id
   FROM core.archived_event;
CREATE FUNCTION core.event_position_of(p_id uuid) RETURNS SETOF core.event_position
    LANGUAGE sql STABLE
    AS $$
    SELECT p.* FROM core.event_position p WHERE p.event_id = p_id
$$;
CREATE FUNCTION core.events_after(p_after bigint, p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE sql STABLE
    AS $$
    SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
        e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM core.event_log e WHERE e.sequence_number > p_after ORDER BY e.sequence_number LIMIT p_limit
$$;
CREATE FUNCTION core.events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE sql STABLE
    AS $$
    SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
        e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM (SELECT s.sequence_number
            FROM (SELECT pg_catalog.unnest(p_types) AS tipo, pg_catalog.unnest(p_cursors) AS after) t
            CROSS JOIN LATERAL (SELECT l.sequence_number FROM core.event_log l
                WHERE l.tipo = ANY (ARRAY[t.tipo]) AND l.sequence_number > t.after ORDER BY l.tipo, l.sequence_number LIMIT p_limit) s
            ORDER BY s.sequence_number LIMIT p_limit) page
    JOIN core.event_log e ON e.sequence_number = page.sequence_number ORDER BY page.sequence_number
$$;
CREATE FUNCTION core.events_of_type(p_type text, p_after bigint, p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE sql STABLE
    AS $$
    SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
        e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM core.event_log e WHERE e.tipo = ANY (ARRAY[p_type]) AND e.sequence_number > p_after ORDER BY e.tipo, e.sequence_number LIMIT p_limit
$$;
CREATE FUNCTION core.events_of_types(p_types text[], p_after bigint, p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE sql STABLE
    AS $$
    SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
        e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM (SELECT s.sequence_number
            FROM (SELECT DISTINCT pg_catalog.unnest(p_types) AS tipo) t
            CROSS JOIN LATERAL (SELECT l.sequence_number FROM core.event_log l
                WHERE l.tipo = ANY (ARRAY[t.tipo]) AND l.sequence_number > p_after ORDER BY l.tipo, l.sequence_number LIMIT p_limit) s
            ORDER BY s.sequence_number LIMIT p_limit) page
    JOIN core.event_log e ON e.sequence_number = page.sequence_number ORDER BY page.sequence_number
$$;
CREATE FUNCTION core.events_with_ids(p_ids uuid[]) RETURNS SETOF core.event_row
    LANGUAGE sql STABLE
    AS $$
    SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
        e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM core.event_log e WHERE e.event_id = ANY (p_ids)
$$;
CREATE FUNCTION core.fencing_token_next() RETURNS bigint
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT greatest(nextval('core.fencing_token'), (extract(epoch FROM clock_timestamp()) * 1000000)::bigint)
$$;
CREATE FUNCTION core.follow_publisher() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    IF TG_TABLE_NAME = 'event_log_partition' THEN
        IF core.partition_layout() = 'partitioned' THEN PERFORM core.partition_create(NEW.id); END IF;
    ELSIF NEW.state = 'restoring' THEN
        PERFORM core.archive_before_restore(NEW.first_sequence, NEW.last_sequence);
    END IF;
    IF (TG_TABLE_NAME, TG_OP) = ('archive_part', 'INSERT')
        AND NOT EXISTS (SELECT FROM pg_trigger t WHERE t.tgrelid = 'core.event_log'::regclass AND t.tgname = 'event_log_archived_id') THEN
        PERFORM core.archive_prepare();
    END IF;
    RETURN NULL;
END
$$;
CREATE FUNCTION core.grant_to_backup_roles(p_table regclass, p_new_schema regnamespace) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    backup text;
BEGIN
    -- No duty reads this table, so most databases are spared the comparison.
    IF NOT EXISTS (SELECT FROM pg_class c, aclexplode(c.relacl) a WHERE c.oid = 'core.trilha_duty'::regclass AND a.grantee <> c.relowner) THEN RETURN; END IF;
    FOR backup IN SELECT d.role_name FROM core.trilha_rights_differences(NULL) d WHERE d.stage = 6 LOOP
        EXECUTE format('GRANT SELECT ON %s TO %I', p_table, backup);
        IF p_new_schema IS NOT NULL THEN EXECUTE format('GRANT USAGE ON SCHEMA %s TO %I', p_new_schema, backup); END IF;
    END LOOP;
END
$$;
CREATE FUNCTION core.handlers_list() RETURNS TABLE(colonia text, grupo text, tipo text, holder text, live boolean, guarantee text, because text, declared_at timestamp with time zone)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT l.colonia, l.grupo, t.tipo, l.holder, l.expires_at > clock_timestamp(), g.guarantee, g.because, g.declared_at
    FROM core.consumer_lease l CROSS JOIN LATERAL unnest(l.types) t (tipo)
    LEFT JOIN core.handler_guarantee g ON g.colonia = l.colonia AND g.grupo = l.grupo
    WHERE left(l.grupo, 5) <> 'live ' OR l.expires_at > clock_timestamp()
    ORDER BY l.colonia COLLATE "C", l.grupo COLLATE "C", t.tipo COLLATE "C"
$$;
CREATE FUNCTION core.identity_difference(p_one text, p_other text) RETURNS text
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT CASE WHEN count(*) = 0 AND p_one <> p_other THEN 'all' ELSE string_agg(split_part(a, ' ', 1), ', ') FILTER (WHERE a <> b) END
    FROM unnest(string_to_array(p_one, ', ')) a, unnest(string_to_array(p_other, ', ')) b
    WHERE split_part(a, ' ', 1) = split_part(b, ' ', 1)
$$;
CREATE FUNCTION core.identity_known() RETURNS text
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT k.identity FROM (SELECT s.id, 0::bigint AS generation, s.identity FROM core.restore_step s WHERE s.action IN ('installed', 'started', 'finished', 'acknowledged')
        UNION ALL SELECT c.after_step, c.generation, c.identity FROM core.identity_change c) k ORDER BY k.id DESC, k.generation DESC LIMIT 1
$$;
CREATE FUNCTION core.identity_notice(p_in_insert boolean) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    AS $$
DECLARE
    present CONSTANT text := core.restore_identity();
    known text;
    difference text;
    number bigint;
    change core.identity_change;
BEGIN
    FOR locked IN 0..1 LOOP
        known := core.identity_known();
        difference := core.identity_difference(known, present);
        SELECT c.* INTO change FROM core.identity_change c ORDER BY c.generation DESC LIMIT 1;
        change.provisional := change.provisional AND NOT p_in_insert
            AND NOT EXISTS (SELECT FROM core.restore_step s WHERE s.id > change.after_step AND s.action IN ('started', 'acknowledged'));
        IF (difference IS NOT NULL OR change.provisional OR NOT string_to_array(known, ', ') @> string_to_array(present, ', ')) IS NOT TRUE THEN RETURN; END IF;
        EXIT WHEN locked = 1;
        IF NOT p_in_insert AND core.partition_layout() <> 'plain' THEN LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE; END IF;
        LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    END LOOP;
    change.next_sequence := NULL;
    change.newest_at := CASE WHEN difference IS NOT NULL THEN coalesce(core.newest_write(), (SELECT max(s.at) FROM core.restore_step s)) END;
    -- A copy of an empty template is a new log, and starts at 1.
    IF change.provisional OR ((core.jump_rule_get()).announced_until IS NULL
        AND (difference <> 'database' OR (difference IS NOT NULL AND core.newest_write() IS NOT NULL))) THEN
        PERFORM core.sequence_advance('core.event_log', 'sequence_number', true);
        number := core.partition_last_number();
        IF p_in_insert THEN
            SELECT greatest(number, p.first_sequence) / 2 + p.end_sequence / 2 INTO change.next_sequence FROM core.event_log_partition p
            ORDER BY p.first_sequence DESC LIMIT 1;
        END IF;
        change.provisional := change.next_sequence IS NOT NULL;
        change.next_sequence := coalesce(change.next_sequence, core.jump_target(number));
        IF p_in_insert THEN
            PERFORM setval('core.event_log_sequence_number_seq', greatest(change.next_sequence - 1, number));
        ELSE
            PERFORM core.event_log_jump(change.next_sequence);
        END IF;
    END IF;
    INSERT INTO core.identity_change (generation, after_step, previous, identity, next_sequence, newest_at, provisional)
    SELECT coalesce(change.generation, 0) + 1, max(s.id), known, present, change.next_sequence, change.newest_at, coalesce(change.provisional, false)
    FROM core.restore_step s;
END
$$;
CREATE FUNCTION core.identity_unanswered(p_current text) RETURNS TABLE(previous text, newest_at timestamp with time zone)
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    answer record;
BEGIN
    SELECT s.id, s.identity INTO answer FROM core.restore_step s WHERE s.action IN ('installed', 'finished', 'acknowledged') ORDER BY s.id DESC LIMIT 1;
    RETURN QUERY SELECT c.previous, c.newest_at FROM core.identity_change c WHERE c.after_step >= answer.id AND c.newest_at IS NOT NULL
        ORDER BY c.generation, c.at LIMIT 1;
    IF FOUND THEN RETURN; END IF;
    previous := CASE WHEN core.identity_difference(answer.identity, p_current) IS NOT NULL THEN answer.identity ELSE core.identity_known() END;
    IF core.identity_difference(previous, p_current) IS NULL THEN RETURN; END IF;
    newest_at := coalesce(core.newest_write(), (SELECT max(s.at) FROM core.restore_step s));
    RETURN NEXT;
END
$$;
CREATE FUNCTION core.instance_report(p_instance text, p_report jsonb) RETURNS SETOF text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    taken jsonb;
BEGIN
    SELECT i.requests INTO taken FROM core.service_instance i WHERE i.instance = p_instance FOR UPDATE;
    IF p_report IS NULL THEN
        DELETE FROM core.service_instance i WHERE i.instance = p_instance;
        RETURN;
    END IF;
    INSERT INTO core.service_instance (instance, seen_at, report) VALUES (p_instance, clock_timestamp(), p_report)
    ON CONFLICT (instance) DO UPDATE SET seen_at = excluded.seen_at, report = excluded.report, requests = '[]';
    DELETE FROM core.service_instance i WHERE i.instance IN (
        SELECT o.instance FROM core.service_instance o WHERE o.seen_at < clock_timestamp() - interval '1 hour' FOR UPDATE SKIP LOCKED);
    RETURN QUERY SELECT jsonb_array_elements_text(taken);
END
$$;
CREATE FUNCTION core.instance_request(p_instance text, p_request text, p_silent_ms bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    UPDATE core.service_instance i SET requests = (i.requests - p_request) || to_jsonb(p_request)
    WHERE i.instance = p_instance AND i.seen_at > clock_timestamp() - p_silent_ms * interval '1 millisecond';
    IF NOT FOUND THEN RETURN false; END IF;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    RETURN true;
END
$$;
CREATE FUNCTION core.instance_try_report() RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    INSERT INTO core.service_instance (instance, seen_at, report)
    VALUES ('trial ' || pg_backend_pid(), now(), coalesce((SELECT i.report FROM core.service_instance i LIMIT 1), '{}'));
    RAISE transaction_rollback;
EXCEPTION WHEN transaction_rollback THEN
    RETURN true;
END
$$;
CREATE FUNCTION core.jump_rule_get(OUT distance bigint, OUT announced_until timestamp with time zone) RETURNS record
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT CASE WHEN core.partition_layout() = 'plain' THEN r.distance END, CASE WHEN r.announced_until > clock_timestamp() THEN r.announced_until END
    FROM core.jump_rule r ORDER BY r.id DESC LIMIT 1
$$;
CREATE FUNCTION core.jump_rule_set(p_distance bigint, p_announce_ms bigint, p_user text, p_reason text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    latest core.jump_rule;
BEGIN
    LOCK TABLE core.jump_rule IN SHARE ROW EXCLUSIVE MODE;
    SELECT r.* INTO latest FROM core.jump_rule r ORDER BY r.id DESC LIMIT 1;
    IF p_distance IS NOT NULL THEN latest.distance := nullif(p_distance, 0); END IF;
    IF p_announce_ms IS NOT NULL THEN latest.announced_until := clock_timestamp() + nullif(p_announce_ms, 0) * interval '1 millisecond'; END IF;
    INSERT INTO core.jump_rule (id, distance, announced_until, user_name, reason)
    VALUES (coalesce(latest.id, 0) + 1, latest.distance, latest.announced_until, p_user, p_reason);
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES ('restore', 'event-log', 'Updated', 'trilha.jump-rule.changed', p_user,
        jsonb_build_object('reason', p_reason, 'distance', latest.distance, 'announced_until', latest.announced_until));
END
$$;
CREATE FUNCTION core.jump_target(p_highest bigint) RETURNS bigint
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT CASE WHEN r.distance IS NOT NULL THEN p_highest + r.distance
        WHEN c.us > p_highest AND c.us < 9000000000000000 THEN c.us ELSE p_highest + 1000000000 END
    FROM (SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint) c (us), core.jump_rule_get() r
$$;
CREATE FUNCTION core.kafka_advance(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_next bigint, p_end bigint, p_record_us bigint, p_attempt bigint, p_in_kafka boolean, p_release boolean, p_ids uuid[], p_strict boolean) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    stored bigint;
    fresh bigint;
BEGIN
    IF p_next < 0 THEN
        UPDATE core.kafka_position p SET token = p.token + 1
        WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token) RETURNING p.next_offset INTO stored;
        RETURN stored;
    END IF;
    UPDATE core.kafka_position p SET next_offset = p_next, end_offset = greatest(p_end, p_next), attempt = p_attempt, in_kafka = p_in_kafka,
        behind_since = CASE WHEN p_end > p_next THEN coalesce(to_timestamp(nullif(p_record_us, 0) / 1e6), p.behind_since, clock_timestamp()) END,
        member = CASE WHEN NOT p_release THEN p.member END, updated_at = clock_timestamp()
    WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token) AND (p.next_offset < p_next OR NOT p_strict);
    IF NOT FOUND THEN RETURN NULL; END IF;
    IF cardinality(p_ids) >= 32 THEN -- fewer are not worth a subtransaction
        BEGIN
            INSERT INTO core.kafka_inbox (event_id, colonia) SELECT i, p_colonia FROM unnest(p_ids) i ORDER BY i;
            RETURN p_next;
        EXCEPTION WHEN unique_violation THEN
            IF p_strict THEN RETURN NULL; END IF;
        END;
    END IF;
    INSERT INTO core.kafka_inbox (event_id, colonia) SELECT i, p_colonia FROM unnest(p_ids) i ORDER BY i ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS fresh = ROW_COUNT;
    RETURN CASE WHEN fresh = cardinality(p_ids) OR NOT p_strict THEN p_next END;
END
$$;
CREATE FUNCTION core.kafka_carry(p_colonia text, p_grupo text, p_topic text, p_offsets jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    INSERT INTO core.kafka_colony VALUES (p_colonia, p_grupo) ON CONFLICT DO NOTHING;
    PERFORM FROM core.kafka_colony c WHERE c.colonia = p_colonia FOR UPDATE;
    IF NOT EXISTS (SELECT FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic) = (p_colonia, p_grupo, p_topic)) THEN
        DELETE FROM core.kafka_type t WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, p_topic);
        INSERT INTO core.kafka_position (colonia, grupo, topic, part, next_offset, end_offset)
        SELECT p_colonia, p_grupo, p_topic, o.part, min(o.next_offset), max(o.next_offset)
        FROM jsonb_to_recordset(p_offsets) o (part bigint, next_offset bigint) GROUP BY o.part ON CONFLICT DO NOTHING;
    ELSIF NOT EXISTS (SELECT FROM core.kafka_type t WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, p_topic)) THEN
        RETURN;
    END IF;
    PERFORM FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic) = (p_colonia, p_grupo, p_topic) ORDER BY p.part FOR KEY SHARE;
    INSERT INTO core.kafka_type AS t SELECT p_colonia, p_grupo, p_topic, o.part, o.tipo, o.next_offset, false
    FROM jsonb_to_recordset(p_offsets) o (part bigint, tipo text, next_offset bigint)
    ON CONFLICT ON CONSTRAINT kafka_type_pkey DO UPDATE SET next_offset = excluded.next_offset WHERE NOT t.active AND t.next_offset < excluded.next_offset;
    DELETE FROM core.consumer_retirement r WHERE (r.colonia, r.grupo, r.tipo) = (p_colonia, p_grupo, 'kafka:' || p_topic);
END
$$;
CREATE TABLE core.kafka_position (
    colonia character varying(100) NOT NULL,
    grupo character varying(100) NOT NULL,
    topic text NOT NULL,
    part bigint NOT NULL,
    next_offset bigint DEFAULT '-1'::integer NOT NULL,
    end_offset bigint DEFAULT 0 NOT NULL,
    behind_since timestamp with time zone,
    token bigint DEFAULT 0 NOT NULL,
    member text,
    attempt bigint DEFAULT 0 NOT NULL,
    in_kafka boolean DEFAULT false NOT NULL,
    updated_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    cluster_id text,
    anchor_offset bigint DEFAULT '-1'::integer NOT NULL,
    anchor_hash bigint DEFAULT 0 NOT NULL,
    anchor_end bigint DEFAULT 0 NOT NULL,
    last_offset bigint DEFAULT '-1'::integer NOT NULL,
    last_hash bigint DEFAULT 0 NOT NULL,
    problem text,
    lost_records bigint DEFAULT 0 NOT NULL,
    moved_from bigint,
    replay_until bigint DEFAULT 0 NOT NULL,
    types_mark text,
    server_started timestamp with time zone,
    moved_at timestamp with time zone
);
CREATE FUNCTION core.kafka_claim(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_member text) RETURNS core.kafka_position
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    before core.kafka_position;
BEGIN
    INSERT INTO core.kafka_position (colonia, grupo, topic, part) VALUES (p_colonia, p_grupo, p_topic, p_part) ON CONFLICT DO NOTHING;
    SELECT * INTO before FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part) FOR UPDATE;
    UPDATE core.kafka_position p SET token = greatest(p.token + 1, p_token), member = p_member, types_mark = substr(p_member, 21, 8),
        server_started = pg_postmaster_start_time()
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part);
    IF before.types_mark <> substr(p_member, 21, 8) THEN
        UPDATE core.kafka_type t SET next_offset = greatest(t.next_offset, before.next_offset), active = false
        WHERE (t.colonia, t.grupo, t.topic, t.part) = (p_colonia, p_grupo, p_topic, p_part) AND t.active;
    END IF;
    RETURN before;
END
$$;
CREATE FUNCTION core.kafka_confirm(p_receipt jsonb) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    r record;
BEGIN
    SELECT * INTO r FROM jsonb_to_record(p_receipt) j (colonia text, grupo text, topic text, part bigint, token bigint, from_offset bigint, next_offset bigint,
        end_offset bigint, record_us bigint, in_kafka boolean, anchors bigint[], events uuid[], sequences bigint[],
        record_offset bigint, event_id uuid, tipo text, call_number bigint, deduplicate boolean);
    IF r.call_number IS NOT NULL THEN
        RETURN core.kafka_finish(r.colonia, r.grupo, r.topic, r.part, r.token, r.record_offset, r.event_id, r.tipo, r.call_number, r.deduplicate);
    ELSIF r.anchors IS NULL THEN
        RETURN core.kafka_advance(r.colonia, r.grupo, r.topic, r.part, r.token, r.next_offset, r.end_offset, r.record_us, 0, r.in_kafka, false, r.events, true) IS NOT NULL;
    END IF;
    RETURN core.kafka_step(r.colonia, r.grupo, r.topic, r.part, r.token, r.from_offset, r.next_offset, r.end_offset, r.record_us, 0, r.in_kafka, false, r.anchors,
        r.events, r.sequences, true);
END
$$;
CREATE FUNCTION core.kafka_feed_begin(p_colonia text, p_tipo text, p_log_sequence bigint, p_deduplicate_s bigint, p_complete boolean) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    UPDATE core.consumer_lease l SET token = greatest(core.fencing_token_next(), l.token + 1)
    WHERE l.colonia = p_colonia AND l.grupo NOT LIKE 'live %' AND p_tipo = ANY (l.types) AND l.expires_at <= clock_timestamp();
    INSERT INTO core.kafka_feed AS f VALUES (p_colonia, p_tipo, p_log_sequence, p_deduplicate_s * p_complete::int)
    ON CONFLICT ON CONSTRAINT kafka_feed_pkey DO UPDATE SET ids_kept_s = p_deduplicate_s WHERE f.ids_kept_s > p_deduplicate_s;
$$;
CREATE FUNCTION core.kafka_feed_end(p_colonia text, p_tipo text) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    DELETE FROM core.kafka_feed f WHERE (f.colonia, f.tipo) = (p_colonia, p_tipo)
$$;
CREATE FUNCTION core.kafka_finish(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_offset bigint, p_event_id uuid, p_tipo text, p_call bigint, p_deduplicate boolean) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    INSERT INTO core.kafka_window AS w (colonia, grupo, topic, part, record_offset, event_id, tipo, finished)
    VALUES (p_colonia, p_grupo, p_topic, p_part, p_offset, p_event_id, p_tipo, true)
    ON CONFLICT ON CONSTRAINT kafka_window_pkey DO UPDATE SET finished = true WHERE NOT w.finished AND w.failed_calls < p_call;
    IF FOUND THEN
        PERFORM FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token)
            AND p.next_offset <= p_offset AND p.server_started = pg_postmaster_start_time() FOR KEY SHARE;
    END IF;
    IF FOUND AND p_deduplicate THEN
        INSERT INTO core.kafka_inbox (event_id, colonia) VALUES (p_event_id, core.kafka_inbox_name(p_colonia, p_grupo)) ON CONFLICT DO NOTHING;
    END IF;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'LEASE_LOST: this delivery is over, or another member took the partition over or handled the event' USING ERRCODE = '55000',
            HINT = 'Roll back. Confirm each delivery once, within its time limit.';
    END IF;
    RETURN true;
END
$$;
CREATE FUNCTION core.kafka_forget(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    WITH removed AS (DELETE FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part) RETURNING p.next_offset)
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    SELECT p_entity, p_entity_id, p_change, p_action, p_user, p_metadata || jsonb_build_object('previous_sequence', r.next_offset::text) FROM removed r;
    DELETE FROM core.kafka_first_start s WHERE (s.colonia, s.subscriptions) = (p_colonia, p_grupo = 'inscrever') AND s.tipo IN (SELECT t.tipo FROM core.kafka_type t
        WHERE t.colonia = p_colonia AND (t.grupo = 'inscrever') = s.subscriptions GROUP BY t.tipo HAVING bool_and((t.grupo, t.topic, t.part) = (p_grupo, p_topic, p_part)));
    DELETE FROM core.kafka_type t WHERE (t.colonia, t.grupo, t.topic, t.part) = (p_colonia, p_grupo, p_topic, p_part);
    DELETE FROM core.kafka_pending k WHERE (k.colonia, k.grupo, k.topic, k.part) = (p_colonia, p_grupo, p_topic, p_part);
    DELETE FROM core.kafka_failure f WHERE (f.colonia, f.grupo) = (p_colonia, p_grupo)
        AND NOT EXISTS (SELECT FROM core.kafka_position p WHERE (p.colonia, p.grupo) = (p_colonia, p_grupo));
$$;
CREATE FUNCTION core.kafka_forward_holds_store(p_holds jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    DELETE FROM core.kafka_forward_hold h WHERE h.topic NOT IN (SELECT j ->> 0 FROM jsonb_array_elements(p_holds) j);
    INSERT INTO core.kafka_forward_hold (topic, sequence_number, code, reason)
    SELECT j ->> 0, (j ->> 1)::bigint, j ->> 2, j ->> 3 FROM jsonb_array_elements(p_holds) j
    ON CONFLICT (topic) DO UPDATE SET sequence_number = excluded.sequence_number, code = excluded.code, reason = excluded.reason;
$$;
CREATE FUNCTION core.kafka_inbox_name(p_colonia text, p_grupo text) RETURNS text
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    RETURN CASE WHEN EXISTS (SELECT FROM core.kafka_colony c WHERE c.colonia = p_colonia AND c.inbox_grupo = p_grupo) THEN p_colonia
        ELSE encode(sha256(convert_to(length(p_colonia) || ' ' || p_colonia || p_grupo, 'UTF8')), 'base64') END;
END
$$;
CREATE FUNCTION core.kafka_lose_pending(p_colonia text, p_grupo text, p_topic text, p_part bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    WITH lost AS (DELETE FROM core.kafka_pending k WHERE (k.colonia, k.grupo, k.topic, k.part) = (p_colonia, p_grupo, p_topic, p_part) RETURNING k.record_offset)
    INSERT INTO core.kafka_set_aside (colonia, topic, part, record_offset, code, reason)
    SELECT DISTINCT p_colonia, p_topic, p_part, l.record_offset, 'KAFKA_RECORD_GONE', 'the topic was recreated or truncated while the record waited' FROM lost l
    ON CONFLICT (colonia, topic, part, record_offset) DO UPDATE SET code = excluded.code, reason = excluded.reason, at = excluded.at
$$;
CREATE FUNCTION core.kafka_move(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_next bigint, p_end bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    before bigint;
BEGIN
    INSERT INTO core.kafka_position (colonia, grupo, topic, part, next_offset) VALUES (p_colonia, p_grupo, p_topic, p_part, 0) ON CONFLICT DO NOTHING;
    SELECT greatest(p.next_offset, 0) INTO before FROM core.kafka_position p
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part) FOR UPDATE;
    UPDATE core.kafka_position p SET moved_from = coalesce(p.moved_from, before), next_offset = p_next, end_offset = p_end, token = p.token + 1, attempt = 0,
        problem = NULL, lost_records = 0, behind_since = CASE WHEN p_end > p_next THEN clock_timestamp() END, updated_at = clock_timestamp(), moved_at = clock_timestamp()
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part);
    -- In a partition that was never read, the group's types would otherwise begin at 0.
    INSERT INTO core.kafka_type (colonia, grupo, topic, part, tipo, next_offset, active)
    SELECT p_colonia, p_grupo, p_topic, p_part, t.tipo, p_next, bool_or(t.active) FROM core.kafka_type t
    WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, p_topic) GROUP BY t.tipo ON CONFLICT DO NOTHING;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata || jsonb_build_object('previous_sequence', before::text));
    RETURN before;
END
$$;
CREATE FUNCTION core.kafka_note_end(p_topic text, p_part bigint, p_end bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    UPDATE core.kafka_position p SET end_offset = p_end, behind_since = coalesce(p.behind_since, clock_timestamp())
    WHERE (p.colonia, p.grupo, p.topic, p.part) IN (SELECT x.colonia, x.grupo, x.topic, x.part FROM core.kafka_position x
        WHERE x.topic = p_topic AND x.part = p_part AND x.end_offset < p_end FOR UPDATE SKIP LOCKED)
$$;
CREATE FUNCTION core.kafka_note_failure(p_colonia text, p_grupo text, p_event_id text, p_step text) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    INSERT INTO core.kafka_failure (colonia, event_id, grupo) SELECT p_colonia, p_event_id::uuid, p_grupo WHERE p_step = 'failed'
    ON CONFLICT (colonia, event_id, grupo) DO UPDATE SET running = false;
    UPDATE core.kafka_failure f SET running = (f.grupo = p_grupo) WHERE p_step = 'running' AND (f.colonia, f.event_id) = (p_colonia, p_event_id::uuid);
    WITH done AS (DELETE FROM core.kafka_failure f USING core.dead_letter_queue d
        WHERE p_step = 'finish' AND f.colonia = p_colonia AND f.running AND (d.event_id, d.colonia, d.status) = (f.event_id, f.colonia, 'resolved') RETURNING f.event_id)
    UPDATE core.dead_letter_queue d SET status = 'pendente', resolvido_em = NULL FROM done WHERE (d.event_id, d.colonia) = (done.event_id, p_colonia)
        AND EXISTS (SELECT FROM core.kafka_failure f WHERE (f.colonia, f.event_id) = (p_colonia, done.event_id) AND NOT f.running);
    UPDATE core.kafka_failure f SET running = false WHERE p_step = 'finish' AND (f.colonia, f.grupo, f.event_id) = (p_colonia, p_grupo, p_event_id::uuid)
        AND EXISTS (SELECT FROM core.dead_letter_queue d WHERE (d.event_id, d.colonia) = (f.event_id, f.colonia) AND d.status IN ('pendente', 'failed_permanent'));
$$;
CREATE FUNCTION core.kafka_note_first_start(p_colonia text, p_subscriptions boolean, p_types jsonb, p_since_ms bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    WITH known AS (SELECT t.tipo, min(t.next_offset) >= 0 AS placed FROM core.kafka_type t JOIN core.kafka_position p USING (colonia, grupo, topic, part)
            WHERE t.colonia = p_colonia AND (t.grupo = 'inscrever') = p_subscriptions GROUP BY t.tipo),
        removed AS (DELETE FROM core.kafka_first_start WHERE ctid = ANY (ARRAY(SELECT s.ctid FROM core.kafka_first_start s
            WHERE (s.colonia, s.subscriptions) = (p_colonia, p_subscriptions) AND s.tipo IN (SELECT k.tipo FROM known k WHERE k.placed) FOR UPDATE SKIP LOCKED)))
    INSERT INTO core.kafka_first_start AS s (colonia, subscriptions, tipo, since_ms)
    SELECT p_colonia, p_subscriptions, n.tipo, p_since_ms FROM (SELECT jsonb_array_elements_text(p_types) EXCEPT SELECT k.tipo FROM known k) n (tipo) ORDER BY n.tipo
    ON CONFLICT ON CONSTRAINT kafka_first_start_pkey DO UPDATE SET since_ms = p_since_ms WHERE s.since_ms > p_since_ms
$$;
CREATE FUNCTION core.kafka_note_pending(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_records jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    DELETE FROM core.kafka_pending k USING jsonb_to_recordset(p_records) r (record_offset bigint, was bigint)
    WHERE (k.colonia, k.grupo, k.topic, k.part, k.record_offset, k.record_us) = (p_colonia, p_grupo, p_topic, p_part, r.record_offset, r.was);
    INSERT INTO core.kafka_pending (colonia, grupo, topic, part, record_offset, record_us, key_hash, tipo, versao)
    SELECT p_colonia, p_grupo, p_topic, p_part, r.* FROM jsonb_to_recordset(p_records) r (record_offset bigint, record_us bigint, key_hash bigint, tipo text, versao text)
    WHERE r.key_hash IS NOT NULL ON CONFLICT DO NOTHING;
    UPDATE core.kafka_pending k SET attempt = r.attempt FROM jsonb_to_recordset(p_records) r (record_offset bigint, attempt bigint)
    WHERE r.attempt IS NOT NULL AND (k.colonia, k.grupo, k.topic, k.part, k.record_offset) = (p_colonia, p_grupo, p_topic, p_part, r.record_offset);
    DELETE FROM core.kafka_set_aside a USING jsonb_to_recordset(p_records) r (record_offset bigint, settled boolean)
    WHERE r.settled AND a.code <> 'KAFKA_RECORD_GONE' AND (a.colonia, a.topic, a.part, a.record_offset) = (p_colonia, p_topic, p_part, r.record_offset);
$$;
CREATE FUNCTION core.kafka_note_problem(p_colonia text, p_grupo text, p_problem text) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    UPDATE core.kafka_position p SET problem = p_problem WHERE (p.colonia, p.grupo) = (p_colonia, p_grupo) AND p.problem IS NULL
$$;
CREATE FUNCTION core.kafka_note_sources(p_colonia text) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    INSERT INTO core.kafka_source SELECT DISTINCT t.colonia, t.tipo, t.topic FROM core.kafka_type t
    WHERE t.colonia = p_colonia AND (t.active OR t.tipo NOT IN (SELECT a.tipo FROM core.kafka_type a WHERE a.colonia = p_colonia AND a.active
        UNION SELECT s.tipo FROM core.kafka_source s WHERE s.colonia = p_colonia))
    ORDER BY 2, 3 ON CONFLICT DO NOTHING
$$;
CREATE FUNCTION core.kafka_note_survey(p_survey jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    WITH given AS (SELECT * FROM jsonb_populate_recordset(NULL::core.kafka_partition, p_survey))
    INSERT INTO core.kafka_partition SELECT g.topic, g.part, g.first_offset, g.end_offset, g.expiring_offset, g.code, g.reason, now() FROM given g
    ORDER BY g.topic, g.part ON CONFLICT ON CONSTRAINT kafka_partition_pkey DO UPDATE SET first_offset = excluded.first_offset, end_offset = excluded.end_offset,
        expiring_offset = excluded.expiring_offset, code = excluded.code, reason = excluded.reason, asked_at = excluded.asked_at;
    DELETE FROM core.kafka_partition WHERE ctid = ANY (ARRAY(SELECT k.ctid FROM core.kafka_partition k WHERE k.asked_at <> now()
        AND k.topic IN (SELECT x.topic FROM core.kafka_partition x WHERE x.asked_at = now() AND x.part = 0) FOR UPDATE SKIP LOCKED));
    INSERT INTO core.kafka_unread SELECT g.topic, g.part, u.key::bigint, u.value::bigint
    FROM jsonb_to_recordset(p_survey) g (topic text, part bigint, unread jsonb), jsonb_each_text(g.unread) u ORDER BY 1, 2, 3 ON CONFLICT DO NOTHING;
    DELETE FROM core.kafka_unread WHERE ctid = ANY (ARRAY(SELECT u.ctid FROM core.kafka_unread u WHERE NOT EXISTS (
        SELECT FROM core.kafka_position p JOIN core.kafka_partition k USING (topic, part)
        WHERE (p.topic, p.part, p.next_offset) = (u.topic, u.part, u.record_offset) AND k.end_offset > u.record_offset) FOR UPDATE SKIP LOCKED));
    -- The survey matters most while the positions are locked, and is complete without them.
    BEGIN
        LOCK core.kafka_position IN ROW EXCLUSIVE MODE NOWAIT;
    EXCEPTION WHEN lock_not_available THEN
        RETURN;
    END;
    -- SKIP LOCKED: a handler's open transaction must not hold up the lag of other partitions.
    UPDATE core.kafka_position p SET end_offset = due.end_offset, behind_since = coalesce(p.behind_since, clock_timestamp())
    FROM (SELECT x.colonia, x.grupo, x.topic, x.part, k.end_offset FROM core.kafka_position x JOIN core.kafka_partition k USING (topic, part)
        WHERE k.asked_at = now() AND x.end_offset < k.end_offset FOR UPDATE OF x SKIP LOCKED) due
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (due.colonia, due.grupo, due.topic, due.part);
END
$$;
CREATE FUNCTION core.kafka_note_topics(p_topics jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    INSERT INTO core.kafka_topic SELECT j.key, coalesce(j.value::boolean, k.compacted, false), clock_timestamp()
    FROM jsonb_each_text(p_topics) j LEFT JOIN core.kafka_topic k ON k.topic = j.key ORDER BY j.key
    ON CONFLICT (topic) DO UPDATE SET compacted = excluded.compacted, asked_at = excluded.asked_at;
    DELETE FROM core.kafka_topic WHERE topic IN (SELECT k.topic FROM core.kafka_topic k WHERE NOT p_topics ? k.topic FOR UPDATE SKIP LOCKED);
$$;
CREATE FUNCTION core.kafka_park(p_colonia text, p_grupo text, p_tipo text, p_retire boolean) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    topics text[];
BEGIN
    PERFORM FROM core.kafka_colony c WHERE c.colonia = p_colonia FOR UPDATE;
    PERFORM FROM core.kafka_position p JOIN core.kafka_type t USING (colonia, grupo, topic, part)
    WHERE (t.colonia, t.grupo, t.tipo) = (p_colonia, p_grupo, p_tipo) AND t.active ORDER BY p.topic, p.part FOR UPDATE OF p;
    WITH parked AS (UPDATE core.kafka_type t SET next_offset = greatest(t.next_offset, p.next_offset), active = false FROM core.kafka_position p
            WHERE (t.colonia, t.grupo, t.tipo) = (p_colonia, p_grupo, p_tipo) AND t.active
                AND (p.colonia, p.grupo, p.topic, p.part) = (t.colonia, t.grupo, t.topic, t.part) RETURNING t.topic, t.part),
        fenced AS (UPDATE core.kafka_position p SET token = p.token + 1 FROM parked k
            WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, k.topic, k.part) AND p.member IS NOT NULL)
    SELECT array_agg(DISTINCT k.topic) INTO topics FROM parked k;
    INSERT INTO core.consumer_retirement SELECT p_colonia, p_grupo, 'kafka:' || n FROM unnest(topics) n
    WHERE p_retire AND NOT EXISTS (SELECT FROM core.kafka_type t WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, n) AND t.active)
    ON CONFLICT DO NOTHING;
END
$$;
CREATE FUNCTION core.kafka_purge(p_colonia text, p_inbox_s bigint, p_set_aside_s bigint, p_limit bigint) RETURNS bigint
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    WITH ids AS (DELETE FROM core.kafka_inbox WHERE ctid = ANY (ARRAY(SELECT i.ctid FROM core.kafka_inbox i
            WHERE i.handled_at < now() - p_inbox_s * interval '1 second' AND i.colonia = p_colonia
            ORDER BY i.handled_at LIMIT p_limit FOR UPDATE SKIP LOCKED)) RETURNING 1),
        records AS (DELETE FROM core.kafka_set_aside WHERE ctid = ANY (ARRAY(SELECT a.ctid FROM core.kafka_set_aside a
            WHERE a.at < now() - p_set_aside_s * interval '1 second' ORDER BY a.at LIMIT p_limit FOR UPDATE SKIP LOCKED)) RETURNING 1)
    SELECT (SELECT count(*) FROM ids) + (SELECT count(*) FROM records)
$$;
CREATE FUNCTION core.kafka_purge_groups(p_colonia text, p_inbox_s bigint, p_limit bigint) RETURNS bigint
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    WITH names AS (SELECT array_agg(n) AS list FROM (SELECT DISTINCT p.grupo FROM core.kafka_position p WHERE p.colonia = p_colonia) g,
            core.kafka_inbox_name(p_colonia, g.grupo) n WHERE n <> p_colonia),
        ids AS (DELETE FROM core.kafka_inbox WHERE ctid = ANY (ARRAY(SELECT i.ctid FROM core.kafka_inbox i
            WHERE (SELECT list IS NOT NULL FROM names) AND i.handled_at < now() - p_inbox_s * interval '1 second' AND i.colonia = ANY ((SELECT list FROM names)::text[])
            ORDER BY i.handled_at LIMIT p_limit FOR UPDATE SKIP LOCKED)) RETURNING 1),
        blocks AS (DELETE FROM core.kafka_handled WHERE ctid = ANY (ARRAY(SELECT h.ctid FROM core.kafka_handled h
            WHERE h.colonia = p_colonia AND h.handled_at < now() - p_inbox_s * interval '1 second' ORDER BY h.handled_at LIMIT p_limit FOR UPDATE SKIP LOCKED)) RETURNING 1)
    SELECT (SELECT count(*) FROM ids) + (SELECT count(*) FROM blocks)
$$;
CREATE FUNCTION core.kafka_seed(p_colonia text, p_grupo text, p_topic text, p_offsets bigint[]) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    INSERT INTO core.kafka_position (colonia, grupo, topic, part, next_offset, end_offset)
    SELECT p_colonia, p_grupo, p_topic, o.n - 1, o.at, o.at FROM unnest(p_offsets) WITH ORDINALITY o (at, n)
    WHERE NOT EXISTS (SELECT FROM core.kafka_position p WHERE p.colonia = p_colonia AND p.grupo = p_grupo AND p.topic = p_topic)
    ON CONFLICT DO NOTHING
$$;
CREATE FUNCTION core.kafka_seed_types(p_colonia text, p_grupo text, p_topic text, p_group_mark text, p_types text[], p_group_offsets bigint[], p_type_offsets bigint[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    fresh boolean;
BEGIN
    INSERT INTO core.kafka_colony VALUES (p_colonia, p_grupo) ON CONFLICT DO NOTHING;
    PERFORM FROM core.kafka_colony c WHERE c.colonia = p_colonia FOR UPDATE;
    fresh := NOT EXISTS (SELECT FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic) = (p_colonia, p_grupo, p_topic));
    IF fresh THEN
        DELETE FROM core.kafka_type t WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, p_topic);
    ELSIF NOT EXISTS (SELECT FROM core.kafka_type t WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, p_topic)) THEN
        INSERT INTO core.kafka_type SELECT p_colonia, p_grupo, p_topic, p.part, t, 0, true
        FROM core.kafka_position p, unnest(coalesce(
            (SELECT array_agg(e.tipo) FROM core.kafka_earlier_type e WHERE (e.colonia, e.group_mark) = (p_colonia, p_group_mark)), p_types)) t
        WHERE (p.colonia, p.grupo, p.topic) = (p_colonia, p_grupo, p_topic);
    END IF;
    INSERT INTO core.kafka_position (colonia, grupo, topic, part, next_offset, end_offset)
    SELECT p_colonia, p_grupo, p_topic, o.n - 1, o.at * fresh::int, o.at * fresh::int FROM unnest(p_group_offsets) WITH ORDINALITY o (at, n)
    WHERE NOT EXISTS (SELECT FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, o.n - 1))
    ON CONFLICT DO NOTHING;
    INSERT INTO core.kafka_type SELECT p_colonia, p_grupo, p_topic, o.n - 1, t, o.at, fresh
    FROM unnest(CASE WHEN fresh THEN p_group_offsets ELSE p_type_offsets END) WITH ORDINALITY o (at, n), unnest(p_types) t
    WHERE NOT EXISTS (SELECT FROM core.kafka_type x WHERE (x.colonia, x.grupo, x.topic, x.tipo) = (p_colonia, p_grupo, p_topic, t)) ON CONFLICT DO NOTHING;
    RETURN fresh;
END
$$;
CREATE FUNCTION core.kafka_seen(p_colonia text, p_grupo text, p_ids uuid[], p_sequences bigint[]) RETURNS TABLE(ordinal bigint, block uuid[])
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    RETURN QUERY SELECT * FROM core.kafka_seen(p_colonia, p_grupo, p_ids, p_sequences, '{}', '{}', '{}');
END
$$;
CREATE FUNCTION core.kafka_seen(p_colonia text, p_grupo text, p_ids uuid[], p_sequences bigint[], p_event_ids uuid[], p_aliases uuid[], p_origins text[]) RETURNS TABLE(ordinal bigint, block uuid[])
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    inbox text;
BEGIN
    IF 0 < ANY (p_sequences) THEN
        RETURN QUERY SELECT NULL::bigint, h.event_ids
        FROM (SELECT min(n) AS low, max(n) AS high FROM (SELECT unnest(p_sequences)) s (n) WHERE n > 0 GROUP BY n / 1024) r,
            LATERAL (SELECT h.event_ids FROM core.kafka_handled h WHERE h.colonia = p_colonia COLLATE "C" AND h.grupo = p_grupo COLLATE "C"
                AND h.last_sequence BETWEEN r.low AND r.high | 1023 AND h.first_sequence <= r.high OFFSET 0) h;
    END IF;
    IF (SELECT max(k.handled_at) FROM core.kafka_inbox k) IS NOT NULL THEN
        inbox := core.kafka_inbox_name(p_colonia, p_grupo);
        RETURN QUERY SELECT i.n, NULL::uuid[] FROM unnest(p_ids) WITH ORDINALITY i (id, n)
        WHERE (SELECT true FROM core.kafka_inbox k WHERE k.event_id = i.id AND k.colonia = inbox);
    END IF;
    IF EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.colonia = p_colonia)
        AND NOT EXISTS (SELECT FROM core.kafka_position p WHERE p.colonia = p_colonia AND p.grupo <> p_grupo) THEN
        RETURN QUERY SELECT i.n, NULL::uuid[] FROM unnest(p_ids, p_event_ids, p_aliases, p_origins) WITH ORDINALITY i (id, event_id, alias, origem, n),
            LATERAL (VALUES (coalesce(i.event_id, i.id)), (i.alias)) c (id)
        WHERE (SELECT i.origem IS NULL OR i.origem = (SELECT e.origem FROM core.events_with_ids(ARRAY[d.event_id]) e LIMIT 1)
            FROM core.dead_letter_queue d WHERE d.event_id = c.id AND d.colonia = p_colonia);
    END IF;
END
$$;
CREATE FUNCTION core.kafka_set_record_aside(p_colonia text, p_topic text, p_part bigint, p_offset bigint, p_code text, p_reason text) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    INSERT INTO core.kafka_set_aside (colonia, topic, part, record_offset, code, reason) VALUES (p_colonia, p_topic, p_part, p_offset, p_code, p_reason)
    ON CONFLICT (colonia, topic, part, record_offset) DO UPDATE SET code = excluded.code, reason = excluded.reason, at = excluded.at
$$;
CREATE FUNCTION core.kafka_settle_set_aside(p_colonia text, p_code text, p_topic text, p_part bigint, p_offset bigint, p_discard boolean, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb, OUT records bigint, OUT gone bigint) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    IF p_discard THEN
        WITH aside AS (DELETE FROM core.kafka_set_aside a WHERE a.colonia = coalesce(p_colonia, a.colonia) AND a.code = coalesce(p_code, a.code)
                AND a.topic = coalesce(p_topic, a.topic) AND p_part IN (-1, a.part) AND p_offset IN (-1, a.record_offset) RETURNING 1),
            pending AS (DELETE FROM core.kafka_pending k WHERE k.colonia = coalesce(p_colonia, k.colonia) AND k.topic = coalesce(p_topic, k.topic)
                AND p_part IN (-1, k.part) AND p_offset IN (-1, k.record_offset) AND k.key_hash IS NOT NULL
                AND CASE WHEN p_code IS NULL THEN p_offset >= 0 WHEN k.versao IS NULL THEN p_code = 'KAFKA_KEY_WAITING' AND p_offset >= 0
                    ELSE p_code = 'KAFKA_VERSION_WAITING' AND (p_offset >= 0 OR NOT EXISTS (SELECT FROM core.event_type_version v
                        WHERE v.tipo = k.tipo AND v.versao = k.versao AND v.schema IS NOT NULL)) END RETURNING 1)
        SELECT (SELECT count(*) FROM aside) + (SELECT count(*) FROM pending), 0 INTO records, gone;
    ELSE
        WITH chosen AS (SELECT a.*, a.code = 'KAFKA_RECORD_GONE' OR a.record_offset < coalesce(s.first_offset, 0) AS is_gone
                FROM core.kafka_set_aside a LEFT JOIN core.kafka_partition s ON (s.topic, s.part) = (a.topic, a.part)
                WHERE a.colonia = coalesce(p_colonia, a.colonia) AND a.code = coalesce(p_code, a.code) AND a.topic = coalesce(p_topic, a.topic)
                    AND p_part IN (-1, a.part) AND p_offset IN (-1, a.record_offset)),
            due AS (SELECT c.colonia, p.grupo, c.topic, c.part, c.record_offset, -(extract(epoch FROM c.at) * 1e6)::bigint AS record_us
                FROM chosen c JOIN core.kafka_position p USING (colonia, topic, part) WHERE NOT c.is_gone),
            added AS (INSERT INTO core.kafka_pending (colonia, grupo, topic, part, record_offset, record_us) SELECT * FROM due ON CONFLICT DO NOTHING)
        SELECT (SELECT count(DISTINCT (d.colonia, d.topic, d.part, d.record_offset)) FROM due d), (SELECT count(*) FROM chosen c WHERE c.is_gone)
        INTO records, gone;
    END IF;
    IF records = 0 THEN RETURN; END IF;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata || jsonb_build_object('records', records));
END
$$;
CREATE FUNCTION core.kafka_start(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_next bigint, p_end bigint, p_attempt bigint, p_reset bigint, p_replay_until bigint, p_lost bigint, p_anchors bigint[], p_cluster text, p_problem text, p_types text[], p_offsets bigint[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    before bigint;
    begins_replay boolean;
BEGIN
    SELECT p.next_offset, p.moved_from >= p.next_offset INTO before, begins_replay FROM core.kafka_position p
    WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token) FOR UPDATE;
    IF NOT FOUND THEN RETURN false; END IF;
    IF p_reset >= 0 OR begins_replay THEN
        DELETE FROM core.kafka_window w
        WHERE (w.colonia, w.grupo, w.topic, w.part) = (p_colonia, p_grupo, p_topic, p_part) AND (p_reset >= 0 OR w.record_offset < p_replay_until);
    END IF;
    UPDATE core.kafka_type t SET next_offset = coalesce(nullif(p_reset, -1), greatest(t.next_offset, before)), active = false
    WHERE (t.colonia, t.grupo, t.topic, t.part) = (p_colonia, p_grupo, p_topic, p_part) AND (t.active OR p_reset >= 0);
    INSERT INTO core.kafka_type SELECT p_colonia, p_grupo, p_topic, p_part, t.tipo, t.at, true FROM unnest(p_types, p_offsets) t (tipo, at)
    ON CONFLICT ON CONSTRAINT kafka_type_pkey DO UPDATE SET next_offset = excluded.next_offset, active = true;
    UPDATE core.kafka_position p SET next_offset = p_next, end_offset = greatest(p_end, p_next), attempt = p_attempt,
        behind_since = CASE WHEN p_end > p_next THEN coalesce(p.behind_since, clock_timestamp()) END, updated_at = clock_timestamp(),
        moved_at = CASE WHEN p_next <> p.next_offset OR p.moved_at IS NULL THEN clock_timestamp() ELSE p.moved_at END,
        anchor_offset = p_anchors[1], anchor_hash = p_anchors[2], anchor_end = p_anchors[3], last_offset = p_anchors[4], last_hash = p_anchors[5],
        cluster_id = p_cluster, problem = p_problem, lost_records = p_lost, moved_from = NULL, replay_until = p_replay_until
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part);
    RETURN true;
END
$$;
CREATE FUNCTION core.kafka_step(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_from bigint, p_next bigint, p_end bigint, p_record_us bigint, p_attempt bigint, p_in_kafka boolean, p_release boolean, p_anchors bigint[], p_ids uuid[], p_sequences bigint[], p_strict boolean) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    inbox text;
    fresh bigint;
BEGIN
    UPDATE core.kafka_position p SET next_offset = p_next, end_offset = greatest(p_end, p_next), attempt = p_attempt, in_kafka = p_in_kafka,
        behind_since = CASE WHEN p_end > p_next THEN coalesce(to_timestamp(nullif(p_record_us, 0) / 1e6), p.behind_since, clock_timestamp()) END,
        member = CASE WHEN NOT p_release THEN p.member END, updated_at = clock_timestamp(),
        moved_at = CASE WHEN p_next <> p.next_offset OR cardinality(p_ids) > 0 THEN clock_timestamp() ELSE p.moved_at END,
        anchor_offset = p_anchors[1], anchor_hash = p_anchors[2], anchor_end = p_anchors[3], last_offset = p_anchors[4], last_hash = p_anchors[5]
    WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token) AND p.next_offset >= p_from
        AND (NOT p_strict OR p.next_offset < p_next OR (p.next_offset = p_next AND cardinality(p_ids) > 0 AND 0 >= ALL (p_sequences)));
    IF NOT FOUND THEN RETURN false; END IF;
    IF 0 < ANY (p_sequences) THEN
        INSERT INTO core.kafka_handled (colonia, grupo, first_sequence, last_sequence, event_ids)
        SELECT p_colonia, p_grupo, min(i.n), max(i.n), array_agg(i.id) FROM (SELECT unnest(p_ids), unnest(p_sequences)) i (id, n)
        WHERE i.n > 0 AND i.id IS NOT NULL GROUP BY i.n / 1024;
        IF 0 < ALL (p_sequences) THEN RETURN true; END IF;
        p_ids := ARRAY(SELECT i.id FROM unnest(p_ids, p_sequences) i (id, n) WHERE i.n <= 0);
    END IF;
    IF cardinality(p_ids) = 0 THEN RETURN true; END IF;
    inbox := core.kafka_inbox_name(p_colonia, p_grupo);
    IF cardinality(p_ids) >= 32 THEN -- ON CONFLICT descends the index twice for each id, and repeats are rare; fewer are not worth a subtransaction
        BEGIN
            INSERT INTO core.kafka_inbox (event_id, colonia) SELECT i, inbox FROM unnest(p_ids) i ORDER BY i;
            RETURN true;
        EXCEPTION WHEN unique_violation THEN
            IF p_strict THEN RETURN false; END IF;
        END;
    END IF;
    INSERT INTO core.kafka_inbox (event_id, colonia) SELECT i, inbox FROM unnest(p_ids) i ORDER BY i ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS fresh = ROW_COUNT;
    RETURN fresh = cardinality(p_ids) OR NOT p_strict;
END
$$;
CREATE FUNCTION core.kafka_take_over(p_colonia text, p_from text, p_tipo text, p_grupo text) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    INSERT INTO core.kafka_handover VALUES (p_colonia, p_grupo, p_tipo, p_from) ON CONFLICT ON CONSTRAINT kafka_handover_pkey DO UPDATE SET at = excluded.at;
    WITH moved AS (DELETE FROM core.kafka_pending k USING core.kafka_position p
        WHERE (k.colonia, k.grupo, k.tipo) = (p_colonia, p_from, p_tipo) AND (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, k.topic, k.part) RETURNING k.*)
    INSERT INTO core.kafka_pending (colonia, grupo, topic, part, record_offset, record_us, key_hash, tipo, versao, at, attempt)
    SELECT colonia, p_grupo, topic, part, record_offset, record_us, key_hash, tipo, versao, at, attempt FROM moved ON CONFLICT DO NOTHING;
    WITH moved AS (DELETE FROM core.kafka_window w USING core.kafka_position p
        WHERE (w.colonia, w.grupo, w.tipo) = (p_colonia, p_from, p_tipo) AND (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, w.topic, w.part) RETURNING w.*)
    INSERT INTO core.kafka_window (colonia, grupo, topic, part, record_offset, event_id, tipo, finished, failed_calls, attempt)
    SELECT colonia, p_grupo, topic, part, record_offset, event_id, tipo, finished, failed_calls, attempt FROM moved ON CONFLICT DO NOTHING;
    WITH moved AS (DELETE FROM core.kafka_failure f WHERE (f.colonia, f.grupo) = (p_colonia, p_from)
        AND EXISTS (SELECT FROM core.event_position_of(f.event_id) e WHERE e.tipo = p_tipo) RETURNING f.*)
    INSERT INTO core.kafka_failure SELECT colonia, event_id, p_grupo, running FROM moved ON CONFLICT DO NOTHING;
$$;
CREATE FUNCTION core.kafka_window_remove(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_below bigint, p_types jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    DELETE FROM core.kafka_window w WHERE (w.colonia, w.grupo, w.topic, w.part) = (p_colonia, p_grupo, p_topic, p_part) AND w.record_offset < p_below
        AND p_types ? w.tipo AND (w.failed_calls = 0 OR w.created_at < now() - interval '1 day')
        AND EXISTS (SELECT FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token)
            AND p.next_offset >= p_below)
$$;
CREATE FUNCTION core.kafka_window_store(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_records jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    usual_timeout CONSTANT text := current_setting('lock_timeout');
    result bigint;
BEGIN
    PERFORM FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token) FOR KEY SHARE;
    IF NOT FOUND THEN RETURN NULL; END IF;
    BEGIN
        -- Only a failed call can have left a transaction open, and the other keys must not wait for it.
        IF (p_records -> 0 ->> 'fence')::boolean THEN PERFORM set_config('lock_timeout', '20ms', true); END IF;
        WITH stored AS (INSERT INTO core.kafka_window AS w (colonia, grupo, topic, part, record_offset, event_id, tipo, finished, failed_calls, attempt)
            SELECT p_colonia, p_grupo, p_topic, p_part, r.record_offset, r.event_id, r.tipo, r.finished, r.failed_calls, r.attempt
            FROM jsonb_to_recordset(p_records) r (record_offset bigint, event_id uuid, tipo text, finished boolean, failed_calls bigint, attempt bigint)
            ON CONFLICT ON CONSTRAINT kafka_window_pkey DO UPDATE
            SET finished = w.finished OR excluded.finished, failed_calls = excluded.failed_calls, attempt = excluded.attempt RETURNING w.finished)
        SELECT count(*) FILTER (WHERE s.finished) INTO result FROM stored s;
        PERFORM set_config('lock_timeout', usual_timeout, true);
    EXCEPTION WHEN lock_not_available THEN
        IF (p_records -> 0 ->> 'fence')::boolean IS NOT TRUE THEN RAISE; END IF;
        result := -1;
    END;
    RETURN result;
END
$$;
CREATE FUNCTION core.keep_event_key() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    AS $$
BEGIN
    IF pg_catalog.current_setting('session_replication_role') OPERATOR(pg_catalog.=) 'replica' THEN
        PERFORM FROM pg_catalog.pg_subscription_rel s WHERE s.srrelid OPERATOR(pg_catalog.=) 'core.event_key'::pg_catalog.regclass::pg_catalog.oid;
        IF FOUND THEN RETURN NULL; END IF;
    END IF;
    INSERT INTO core.event_key VALUES (NEW.event_id, NEW.sequence_number) ON CONFLICT DO NOTHING;
    IF FOUND THEN RETURN NULL; END IF;
    PERFORM FROM core.event_key k WHERE k.event_id OPERATOR(pg_catalog.=) NEW.event_id AND k.sequence_number OPERATOR(pg_catalog.=) NEW.sequence_number;
    IF FOUND THEN RETURN NULL; END IF;
    RAISE EXCEPTION 'duplicate key value violates unique constraint "event_log_event_id_key"' USING ERRCODE = 'unique_violation',
        DETAIL = pg_catalog.format('Key (event_id)=(%s) already exists.', NEW.event_id), SCHEMA = 'core', TABLE = 'event_log', CONSTRAINT = 'event_log_event_id_key';
END
$$;
CREATE FUNCTION core.lease_acquire(p_colonia text, p_grupo text, p_holder text, p_types text[], p_lease_ms bigint, OUT token bigint, OUT held_by text) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    -- Two groups of one colony that share a type would share its cursor and lose events: the lock decides who is first.
    IF p_grupo NOT LIKE 'live %' THEN
        PERFORM 1 FROM core.colony_schema s WHERE s.colonia = p_colonia FOR NO KEY UPDATE;
        IF NOT FOUND THEN LOCK TABLE core.consumer_lease IN SHARE ROW EXCLUSIVE MODE; END IF;
    END IF;
    -- This also waits for a restore that is taking all leases.
    DELETE FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo LIKE 'live %' AND l.expires_at <= clock_timestamp()
        AND l.grupo <> p_grupo;
    IF p_grupo NOT LIKE 'live %' THEN
        SELECT l.holder INTO held_by FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.expires_at > clock_timestamp()
            AND CASE WHEN l.grupo = p_grupo THEN l.holder <> p_holder ELSE l.grupo NOT LIKE 'live %' AND l.types && p_types END LIMIT 1;
        IF FOUND THEN RETURN; END IF;
        -- A restore takes the leases that exist. A consumer that is newer than the backup has none.
        IF (SELECT s.action FROM core.restore_step s WHERE s.action IN ('started', 'finished') ORDER BY s.id DESC LIMIT 1) = 'started' THEN
            held_by := 'trilha restore';
            RETURN;
        END IF;
    END IF;
    INSERT INTO core.consumer_lease AS l (colonia, grupo, holder, token, expires_at, types)
    VALUES (p_colonia, p_grupo, p_holder, core.fencing_token_next(), clock_timestamp() + p_lease_ms * interval '1 millisecond', p_types)
    ON CONFLICT (colonia, grupo) DO UPDATE
        SET holder = excluded.holder, token = greatest(excluded.token, l.token + 1), types = excluded.types,
            expires_at = clock_timestamp() + p_lease_ms * interval '1 millisecond', running_sequence = NULL, running_since = NULL
        WHERE l.expires_at <= clock_timestamp() OR l.holder = excluded.holder
    RETURNING l.token INTO token;
    IF token IS NULL THEN
        SELECT l.holder INTO held_by FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo = p_grupo;
    END IF;
END
$$;
CREATE FUNCTION core.lease_begin(p_colonia text, p_grupo text, p_token bigint) RETURNS TABLE(working_token bigint, suspect_sequence bigint, suspect_attempt bigint)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $_$
DECLARE
    found_lease core.consumer_lease%ROWTYPE;
BEGIN
    SELECT l.* INTO found_lease FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token FOR KEY SHARE;
    IF NOT FOUND THEN RETURN; END IF;
    PERFORM 1 FROM core.cursor_anchor a WHERE a.colonia = p_colonia AND a.tipo = ANY (found_lease.types) FOR UPDATE;
    EXECUTE format('INSERT INTO core.cursor_anchor AS a (colonia, tipo, last_sequence, event_id, recorded_at) '
        'SELECT $1, o.tipo_evento, o.last_sequence, '
        '(SELECT e.event_id FROM core.event_position e WHERE e.sequence_number <= o.last_sequence ORDER BY e.sequence_number DESC LIMIT 1), o.updated_at '
        'FROM %I.consumer_offset o WHERE o.tipo_evento = ANY ($2) '
        'ON CONFLICT (colonia, tipo) DO UPDATE SET last_sequence = excluded.last_sequence, event_id = excluded.event_id, recorded_at = excluded.recorded_at '
        'WHERE a.last_sequence <> excluded.last_sequence',
        (SELECT s.schema_name FROM core.colony_schema s WHERE s.colonia = p_colonia)) USING p_colonia, found_lease.types;
    UPDATE core.consumer_lease l SET working_token = p_token,
        suspect_sequence = CASE WHEN l.working_token IS NOT NULL THEN l.suspect_sequence END
    WHERE l.colonia = p_colonia AND l.grupo = p_grupo;
    RETURN QUERY SELECT found_lease.working_token, found_lease.suspect_sequence, found_lease.suspect_attempt;
END
$_$;
CREATE FUNCTION core.lease_declare(p_colonia text, p_grupo text, p_token bigint, p_guarantee text, p_because text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    PERFORM 1 FROM core.consumer_lease WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token FOR SHARE;
    IF NOT FOUND THEN RETURN false; END IF;
    INSERT INTO core.handler_guarantee AS g (colonia, grupo, guarantee, because, declared_at)
    VALUES (p_colonia, p_grupo, p_guarantee, p_because, clock_timestamp())
    ON CONFLICT (colonia, grupo) DO UPDATE SET guarantee = excluded.guarantee, because = excluded.because, declared_at = excluded.declared_at
    WHERE (g.guarantee, g.because) IS DISTINCT FROM (excluded.guarantee, excluded.because);
    RETURN true;
END
$$;
CREATE FUNCTION core.lease_end_once(p_colonia text, p_grupo text, p_token bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    UPDATE core.consumer_lease SET once_token = token WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token
$$;
CREATE FUNCTION core.lease_extend(p_colonia text, p_grupo text, p_token bigint, p_lease_ms bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    UPDATE core.consumer_lease SET expires_at =
        CASE WHEN p_lease_ms = 0 THEN '-infinity' ELSE clock_timestamp() + p_lease_ms * interval '1 millisecond' END
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token;
    RETURN FOUND;
END
$$;
CREATE FUNCTION core.lease_holder_died(p_colonia text, p_grupo text, p_holder text) RETURNS TABLE(suspect uuid)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    SELECT s.event_id INTO suspect FROM core.consumer_suspects() s WHERE s.colonia = p_colonia AND s.grupo = p_grupo AND s.calls >= 3 LIMIT 1;
    UPDATE core.consumer_lease l SET expires_at = CASE WHEN suspect IS NULL THEN least(l.expires_at, clock_timestamp()) ELSE l.expires_at END
    WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.holder = p_holder AND l.expires_at > '-infinity';
    IF FOUND THEN RETURN NEXT; END IF;
END
$$;
CREATE FUNCTION core.lease_is_continuous(p_colonia text, p_token bigint, p_writes bigint, p_event_id uuid, p_sequences bigint[]) RETURNS boolean
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
    RETURN (p_writes = 0 OR EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = p_colonia AND a.token = p_token AND a.writes >= p_writes))
        AND coalesce((SELECT e.sequence_number FROM core.event_position_of(p_event_id) e) = ANY (p_sequences), false);
END
$$;
CREATE FUNCTION core.lease_record_attempt(p_colonia text, p_grupo text, p_token bigint, p_sequence bigint, p_attempt bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    UPDATE core.consumer_lease SET suspect_sequence = p_sequence, suspect_attempt = p_attempt
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token;
    RETURN FOUND;
END
$$;
CREATE FUNCTION core.lease_refuse_paused() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    IF NEW.grupo NOT LIKE 'live %' AND EXISTS (SELECT FROM core.consumer_pause p WHERE p.colonia = NEW.colonia) THEN RETURN NULL; END IF;
    RETURN NEW;
END
$$;
CREATE FUNCTION core.lease_renew(p_colonia text, p_grupo text, p_token bigint, p_lease_ms bigint, p_running_sequence bigint, p_running_ms bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    UPDATE core.consumer_lease SET
        expires_at = CASE WHEN p_lease_ms = 0 THEN '-infinity' ELSE clock_timestamp() + p_lease_ms * interval '1 millisecond' END,
        working_token = CASE WHEN p_lease_ms = 0 THEN nullif(working_token, token) ELSE working_token END,
        running_sequence = nullif(p_running_sequence, 0),
        running_since = CASE WHEN p_running_sequence <> 0 THEN clock_timestamp() - p_running_ms * interval '1 millisecond' END
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token;
    RETURN FOUND;
END
$$;
CREATE FUNCTION core.lease_set_limit(p_colonia text, p_grupo text, p_token bigint, p_ms bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    UPDATE core.consumer_lease SET limit_token = token, limit_ms = p_ms WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token;
    RETURN FOUND;
END
$$;
CREATE FUNCTION core.lease_set_retry(p_colonia text, p_grupo text, p_token bigint, p_tipo text, p_sequence bigint, p_failures bigint, p_ms bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    UPDATE core.consumer_lease SET retry_token = CASE WHEN p_failures > 0 THEN token END, retry_tipo = p_tipo, retry_sequence = p_sequence,
        retry_failures = p_failures, retry_since = clock_timestamp() - p_ms * interval '1 millisecond'
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token;
    RETURN FOUND;
END
$$;
CREATE FUNCTION core.log_attachments(p_operation text) RETURNS TABLE(kind text, relation regclass, finding text)
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'on'
    SET jit TO 'off'
    AS $_$
DECLARE
    log CONSTANT oid := 'core.event_log'::regclass;
    archived CONSTANT oid := 'core.archived_event'::regclass;
    parts CONSTANT oid := 'core.archive_part'::regclass;
    keys CONSTANT oid := 'core.event_key'::regclass;
    letters CONSTANT oid := 'core.dead_letter_queue'::regclass;
    tree CONSTANT oid[] := core.log_tables();
    -- The tables that lose rows and that gain rows, and those whose constraints, dependants and policies stop covering all events.
    deleted CONSTANT oid[] := CASE p_operation WHEN 'remove' THEN tree WHEN 'restore' THEN ARRAY[archived] ELSE '{}' END;
    inserted CONSTANT oid[] := CASE p_operation WHEN 'remove' THEN ARRAY[archived] WHEN 'restore' THEN tree WHEN 'convert' THEN ARRAY[keys] ELSE '{}' END;
    left_behind CONSTANT oid[] := CASE p_operation WHEN 'convert' THEN ARRAY[log] ELSE deleted END;
    own_triggers CONSTANT name[] := '{refuse_change, take_event_log_turn, keep_event_key, refuse_archived_id}';
    opt_out CONSTANT text := '(current_setting(''trilha.archiving''::text, true) IS DISTINCT FROM ''on''::text)';
    again CONSTANT text := CASE p_operation WHEN 'convert' THEN ', and create it again afterwards' ELSE '' END;
BEGIN
    IF p_operation = 'convert' AND tree <> ARRAY[log] THEN RETURN; END IF;
    IF p_operation = 'recover' THEN
        RETURN QUERY SELECT 'warning', o.relation::regclass, format('%s on %s applies to each event that is taken back, as to a published one', o.name, o.relation::regclass)
            FROM (SELECT t.tgrelid, format('trigger %I', t.tgname) FROM pg_trigger t JOIN pg_proc f ON f.oid = t.tgfoid
                WHERE t.tgrelid = ANY (tree) AND NOT t.tgisinternal AND t.tgparentid = 0 AND t.tgtype & 4 <> 0 AND t.tgenabled IN ('A', 'O')
                    AND NOT (f.pronamespace = 'core'::regnamespace AND f.proname = ANY (own_triggers))
                UNION ALL SELECT log, format('rule %I', r.rulename) FROM pg_rewrite r WHERE r.ev_class = log AND r.ev_type = '3' AND r.ev_enabled <> 'D') o (relation, name);
        RETURN;
    END IF;
    IF p_operation = 'restore' AND NOT row_security_active(archived) AND NOT EXISTS (SELECT FROM core.archived_event) THEN RETURN; END IF;
    -- Constraints. Trilha replaces the foreign key of its own dead letters. Uniqueness that includes a key of the log holds by itself.
    RETURN QUERY SELECT 'obstacle', c.conrelid::regclass, format('foreign key %I of %s %s: run ALTER TABLE %2$s DROP CONSTRAINT %1$I%4$s', c.conname,
            c.conrelid::regclass,
            CASE WHEN p_operation = 'convert' THEN 'would stay with the first partition'
                WHEN c.confrelid <> ALL (left_behind) THEN 'would not cover archived events'
                WHEN c.confdeltype = 'c' THEN 'would delete the rows that refer to moved events'
                WHEN c.confdeltype IN ('n', 'd') THEN 'would change the rows that refer to moved events' ELSE 'forbids moving the events that it refers to' END
            || CASE WHEN c.confrelid = ANY (tree) AND (p_operation = 'convert' OR tree <> ARRAY[log])
                THEN ' (a foreign key to event_id can refer to core.event_key)' ELSE '' END, again)
        FROM pg_constraint c WHERE c.contype = 'f' AND c.conparentid = 0
            AND (c.confrelid = ANY (left_behind) OR (c.conrelid = ANY (left_behind) AND p_operation <> 'restore'))
            AND NOT ((c.conrelid, c.conname) = (letters, 'dead_letter_queue_event_id_fkey')
                AND NOT EXISTS (SELECT FROM pg_trigger t WHERE t.tgrelid = letters AND t.tgname = 'dead_letter_queue_event'))
    UNION ALL SELECT 'obstacle', i.indrelid::regclass, format('%s %s: drop it%s', coalesce((SELECT format('%s constraint %I of %s',
                CASE k.contype WHEN 'u' THEN 'unique' ELSE 'exclusion' END, k.conname, k.conrelid::regclass)
                FROM pg_constraint k WHERE k.conindid = i.indexrelid AND k.contype IN ('u', 'x')), 'unique index ' || i.indexrelid::regclass),
            CASE p_operation WHEN 'convert' THEN 'cannot span partitions' ELSE 'would accept a repetition of an archived event' END,
            CASE p_operation WHEN 'remove' THEN ', and keep that key in a table of your own' ELSE '' END)
        FROM pg_index i WHERE i.indrelid = ANY (left_behind) AND (i.indisunique OR i.indisexclusion) AND NOT i.indisprimary AND CASE p_operation
            WHEN 'convert' THEN i.indexrelid IS DISTINCT FROM to_regclass('core.event_log_event_id_key')
            WHEN 'remove' THEN i.indisexclusion OR NOT EXISTS (SELECT FROM pg_attribute a WHERE a.attrelid = i.indrelid
                AND a.attname IN ('event_id', 'sequence_number') AND a.attnum = ANY ((i.indkey::int2[])[0:i.indnkeyatts - 1])) END
    UNION ALL SELECT 'warning', log::regclass, format('%s will check the returning events: if it refuses one, drop it and run the restore again', o.name)
        FROM (SELECT format('constraint %I', c.conname) FROM pg_constraint c WHERE c.conrelid = log AND c.contype IN ('c', 'f', 'x') AND c.conparentid = 0
                AND c.conname NOT IN ('event_log_timestamp_range', 'event_log_bound')
            UNION ALL SELECT 'unique index ' || i.indexrelid::regclass FROM pg_index i WHERE i.indrelid = log AND i.indisunique AND NOT EXISTS (
                SELECT FROM pg_attribute a WHERE a.attrelid = log AND a.attname IN ('event_id', 'sequence_number') AND a.attnum = ANY (i.indkey))) o (name)
        WHERE p_operation = 'restore';
    -- Triggers that would fire, and rules. The bits of tgtype: 1 for each row, 4 INSERT, 8 DELETE. A partition's statement triggers do not fire.
    -- The opt-out counts as the whole condition, or as the first or last operand of its outermost AND: each other operator adds parentheses.
    RETURN QUERY WITH firing AS (SELECT t.oid, t.tgparentid, t.tgname, t.tgrelid FROM pg_trigger t JOIN pg_proc f ON f.oid = t.tgfoid
        WHERE t.tgrelid = ANY (deleted || inserted) AND NOT t.tgisinternal AND t.tgtype & CASE WHEN t.tgrelid = ANY (deleted) THEN 8 ELSE 4 END <> 0
            AND (t.tgtype & 1 = 1 OR t.tgrelid <> ALL (tree) OR t.tgrelid = log)
            AND t.tgenabled IN ('A', CASE current_setting('session_replication_role') WHEN 'replica' THEN 'R' ELSE 'O' END::"char")
            AND NOT (f.pronamespace = 'core'::regnamespace AND f.proname = ANY (own_triggers))
            AND (p_operation = 'convert' OR replace(pg_get_triggerdef(t.oid), opt_out, '#')
                !~ ' FOR EACH (ROW|STATEMENT) WHEN \((#\) EXECUTE FUNCTION |\(# AND |\(.* AND #\)\) EXECUTE FUNCTION )'))
        SELECT 'obstacle', t.tgrelid::regclass, format('trigger %I on %s would fire for events that are only moved: %s', t.tgname, t.tgrelid::regclass,
            CASE p_operation WHEN 'convert' THEN 'drop it' || again
                ELSE 'drop it, or create it with WHEN (current_setting(''trilha.archiving'', true) IS DISTINCT FROM ''on'')' END)
        FROM firing t WHERE t.tgparentid NOT IN (SELECT p.oid FROM firing p)
    UNION ALL SELECT 'obstacle', r.ev_class::regclass, format('rule %I on %s %s: run DROP RULE %1$I ON %2$s%4$s', r.rulename, r.ev_class::regclass,
            CASE WHEN p_operation = 'convert' AND r.ev_class = log THEN 'would stay with the first partition'
                ELSE 'would rewrite the statement that moves events' END, again)
        FROM pg_rewrite r WHERE r.ev_class IN (log, archived, keys) AND ((p_operation = 'convert' AND r.ev_class = log)
            OR (r.ev_enabled <> 'D' AND r.ev_class = ANY (CASE r.ev_type WHEN '4' THEN deleted WHEN '3' THEN inserted END)));
    -- Row security. Files have no policies. A restore needs only a role that no policy binds, so that it can repair a log that has them.
    RETURN QUERY SELECT CASE p_operation WHEN 'read' THEN 'exposed' ELSE 'obstacle' END, c.oid::regclass, format(CASE p_operation
            WHEN 'read' THEN '%s has row level security, which the archive cannot enforce: run `trilha archive restore --all --yes`, or disable it'
            WHEN 'remove' THEN '%s has row level security, which the archive cannot enforce: keep this log unarchived, or run ALTER TABLE %1$s DISABLE ROW LEVEL SECURITY'
            WHEN 'restore' THEN 'row level security of %s binds this role: use a role with BYPASSRLS, or run ALTER TABLE %1$s NO FORCE ROW LEVEL SECURITY for the restore'
            ELSE '%s has row level security: disable it, and enable it again afterwards' END, c.oid::regclass)
        FROM pg_class c WHERE c.oid IN (log, archived, parts, keys) AND c.relrowsecurity AND CASE p_operation
            WHEN 'convert' THEN c.oid = log OR row_security_active(c.oid) WHEN 'restore' THEN row_security_active(c.oid)
            WHEN 'remove' THEN c.oid <> keys WHEN 'read' THEN c.oid <> keys AND (row_security_active(parts) OR EXISTS (SELECT FROM core.archive_part)) END
    UNION ALL SELECT 'obstacle', l.objoid::regclass, format('the security label of %s would not cover all events: remove it%s',
            pg_describe_object(l.classoid, l.objoid, l.objsubid), again)
        FROM pg_seclabel l WHERE l.classoid = 'pg_class'::regclass AND l.objoid = log AND l.objoid = ANY (left_behind);
    -- What reads these tables or has their row type. A plain view moves to the partitioned table.
    RETURN QUERY SELECT DISTINCT CASE WHEN p_operation = 'convert' OR d.classid = 'pg_policy'::regclass THEN 'obstacle' ELSE 'warning' END, c.oid::regclass,
            format(CASE WHEN p_operation = 'convert' THEN '%s depends on %s: drop it, and create it again afterwards'
                WHEN d.classid = 'pg_policy'::regclass THEN '%s reads %s, and would decide without the archived events: let it read a table of your own'
                ELSE '%s reads %s, and so will not see archived events: core.event_position has the id, type and time of all events' END,
                CASE r.rulename WHEN '_RETURN' THEN pg_describe_object('pg_class'::regclass, r.ev_class, 0) ELSE pg_describe_object(d.classid, d.objid, 0) END,
                c.oid::regclass)
        FROM pg_class c JOIN pg_depend d ON (d.refclassid, d.refobjid) IN (('pg_class'::regclass, c.oid), ('pg_type'::regclass, c.reltype))
        LEFT JOIN pg_rewrite r ON d.classid = 'pg_rewrite'::regclass AND r.oid = d.objid LEFT JOIN pg_class v ON v.oid = r.ev_class
        LEFT JOIN pg_policy y ON d.classid = 'pg_policy'::regclass AND y.oid = d.objid
        WHERE c.oid = ANY (tree) AND (c.oid = log OR (p_operation = 'remove' AND y.oid IS NOT NULL)) AND v.oid IS DISTINCT FROM log AND CASE p_operation
            WHEN 'convert' THEN CASE WHEN d.classid = 'pg_rewrite'::regclass THEN (v.relkind, r.rulename, d.refobjid) <> ('v', '_RETURN', log)
                WHEN d.classid IN ('pg_class'::regclass, 'pg_type'::regclass)
                    THEN d.deptype = 'n' AND NOT EXISTS (SELECT FROM pg_inherits i WHERE i.inhrelid = d.objid AND i.inhparent = log)
                ELSE d.classid IN ('pg_proc'::regclass, 'pg_policy'::regclass) END
            WHEN 'remove' THEN d.refobjid = c.oid AND d.classid IN ('pg_rewrite'::regclass, 'pg_proc'::regclass, 'pg_policy'::regclass)
                AND v.oid IS DISTINCT FROM 'core.event_position'::regclass AND y.polrelid IS DISTINCT FROM c.oid END
    UNION ALL SELECT 'obstacle', i.inhrelid::regclass, format('%s inherits from %s, which would not last: run ALTER TABLE %1$s NO INHERIT %2$s',
            i.inhrelid::regclass, i.inhparent::regclass)
        FROM pg_inherits i WHERE (i.inhparent = ANY (left_behind) AND i.inhrelid <> ALL (tree)) OR (p_operation = 'convert' AND i.inhrelid = log);
    -- Columns. A generated column is computed again, and a restored row gets the default of a column that was added meanwhile.
    RETURN QUERY SELECT CASE p_operation WHEN 'remove' THEN 'column' ELSE 'obstacle' END, a.attrelid::regclass, format(CASE
            WHEN p_operation = 'convert' THEN 'the identity column %I of %s would start again from its first value: give it a default from a sequence instead'
            WHEN a.attrelid = ANY (deleted) THEN 'the values of the column %I of %s would be lost: move it to a table of your own'
            ELSE 'the column %I of %s would get no value: give it a default, or drop its NOT NULL' END, a.attname, a.attrelid::regclass)
        FROM pg_attribute a WHERE a.attrelid IN (log, archived) AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = '' AND CASE
            WHEN p_operation = 'convert' THEN a.attrelid = log AND a.attidentity <> ''
            WHEN a.attname = 'aggregate_hash' AND a.attrelid = archived THEN false
            WHEN EXISTS (SELECT FROM pg_attribute k WHERE k.attrelid = 'core.event_row'::regclass AND k.attname = a.attname) THEN false
            ELSE a.attrelid = ANY (deleted) OR (a.attrelid = ANY (inserted) AND a.attnotnull AND NOT a.atthasdef AND a.attidentity = '') END;
    -- Replication. A subscriber that gets every change of the log and of the archive's tables stays a copy of this database.
    RETURN QUERY SELECT CASE WHEN m.mirrors THEN 'warning' ELSE 'obstacle' END, log::regclass, format(CASE
            WHEN m.mirrors THEN 'publication %I will remove archived events from its subscribers too: give them access to the archive''s files'
            WHEN p_operation = 'remove' THEN 'publication %I would delete the archived events from its subscribers: publish the log WITH (publish = ''insert''), '
                'or publish all rows and changes of core.event_log, core.archived_event and core.archive_part'
            ELSE 'publication %I would send the restored events again: let it publish the log only as FOR TABLE core.event_log, %swith the row filter WHERE (sequence_number > %s)' END,
            p.pubname, CASE WHEN tree <> ARRAY[log] AND NOT p.pubviaroot THEN 'with publish_via_partition_root = true and ' END, b.boundary)
        FROM (SELECT coalesce(max(a.last_sequence), 0) FROM core.archive_part a WHERE a.state <> 'planned') b (boundary), pg_publication p,
        LATERAL (SELECT p.pubinsert AND p.pubupdate AND p.pubdelete AND count(*) = 3 FROM unnest(ARRAY[log, archived, parts]) t, core.log_publications(t) s
            WHERE s.publication = p.oid AND s.whole AND (SELECT c.relreplident FROM pg_class c WHERE c.oid = t) <> 'n') m (mirrors)
        WHERE CASE p_operation WHEN 'remove' THEN p.pubdelete WHEN 'restore' THEN p.pubinsert AND NOT m.mirrors END
            AND EXISTS (SELECT FROM unnest(tree) t, core.log_publications(t) s WHERE s.publication = p.oid AND (p_operation = 'remove'
                OR (substring(s.filter FROM '^\(sequence_number > ''?([0-9]+)(?:''::bigint)?\)$')::numeric >= b.boundary) IS NOT TRUE))
    UNION ALL SELECT CASE p_operation WHEN 'read' THEN 'replication' ELSE 'obstacle' END, log::regclass,
            format('subscribers would receive the partitions under their own names: run ALTER PUBLICATION %I SET (publish_via_partition_root = true)', p.pubname)
        FROM core.log_publications(log) s JOIN pg_publication p ON p.oid = s.publication
        WHERE NOT p.pubviaroot AND (p_operation = 'convert' OR (p_operation = 'read' AND tree <> ARRAY[log]))
    UNION ALL SELECT DISTINCT 'obstacle', log::regclass,
            format('the log receives the subscription %I: run the command on the publisher, or after DROP SUBSCRIPTION %1$I', s.subname)
        FROM pg_subscription_rel r JOIN pg_subscription s ON s.oid = r.srsubid
        WHERE CASE WHEN p_operation = 'convert' THEN r.srrelid = log WHEN p_operation IN ('remove', 'restore') THEN r.srrelid IN (archived, parts) END;
    -- What DROP TABLE would refuse, or would drop with a partition. An inherited foreign key cannot be dropped alone: its parent is named instead.
    IF p_operation IN ('drop', 'remove') AND tree <> ARRAY[log] THEN
        RETURN QUERY SELECT DISTINCT 'kept', c.oid::regclass, format('%s is attached to the partition %s, which therefore stays when archiving has emptied it: '
                '%s, and maintenance drops the partition',
                CASE r.rulename WHEN '_RETURN' THEN pg_describe_object('pg_class'::regclass, r.ev_class, 0)
                    ELSE pg_describe_object(d.classid, coalesce((WITH RECURSIVE up (oid, parent) AS (SELECT k.oid, k.conparentid
                        UNION ALL SELECT p.oid, p.conparentid FROM pg_constraint p JOIN up ON p.oid = up.parent)
                        SELECT up.oid FROM up WHERE up.parent = 0), d.objid), 0) END,
                c.oid::regclass, CASE WHEN s.seqrelid IS NULL THEN 'drop it' ELSE 'make it OWNED BY NONE' END)
            FROM pg_class c JOIN pg_type y ON y.oid = c.reltype
            CROSS JOIN LATERAL (VALUES ('pg_class'::regclass, c.oid), ('pg_type', y.oid), ('pg_type', y.typarray)) o (class, oid)
            JOIN pg_depend d ON d.refclassid = o.class AND d.refobjid = o.oid
            LEFT JOIN pg_rewrite r ON d.classid = 'pg_rewrite'::regclass AND r.oid = d.objid
            LEFT JOIN pg_constraint k ON d.classid = 'pg_constraint'::regclass AND k.oid = d.objid
            LEFT JOIN pg_sequence s ON d.classid = 'pg_class'::regclass AND s.seqrelid = d.objid
            WHERE c.oid = ANY (tree) AND c.oid <> log AND CASE d.classid
                WHEN 'pg_trigger'::regclass THEN EXISTS (SELECT FROM pg_trigger t JOIN pg_proc f ON f.oid = t.tgfoid WHERE t.oid = d.objid AND t.tgparentid = 0
                    AND NOT t.tgisinternal AND NOT (f.pronamespace = 'core'::regnamespace AND f.proname = ANY (own_triggers)))
                WHEN 'pg_constraint'::regclass THEN k.confrelid = c.oid AND (k.conparentid = 0 OR p_operation = 'drop')
                WHEN 'pg_attrdef'::regclass THEN false
                ELSE d.deptype = 'n' OR s.seqrelid IS NOT NULL OR d.classid IN ('pg_rewrite'::regclass, 'pg_policy'::regclass, 'pg_publication_rel'::regclass) END
        UNION ALL SELECT 'kept', c.oid::regclass, format('the partition %s has row level security, and therefore stays when archiving has emptied it: '
                'disable it, and maintenance drops the partition', c.oid::regclass)
            FROM pg_class c WHERE c.oid = ANY (tree) AND c.oid <> log AND row_security_active(c.oid)
        -- Most event triggers only watch, so one is named only while an emptied partition is there.
        UNION ALL SELECT 'kept', e.name, format('the emptied partition %s is still there: if the event trigger %I refuses DROP TABLE, exempt that table',
                e.name, g.evtname)
            FROM pg_event_trigger g, LATERAL (SELECT core.log_emptied_partition()) e (name)
            WHERE p_operation = 'remove' AND g.evtenabled IN ('A', 'O') AND g.evtevent IN ('ddl_command_start', 'ddl_command_end', 'sql_drop')
                AND (g.evttags IS NULL OR 'DROP TABLE' = ANY (g.evttags)) AND e.name IS NOT NULL;
    END IF;
    -- What a partitioned table cannot have, and what the conversion must be allowed to change.
    IF p_operation = 'convert' THEN
        RETURN QUERY SELECT 'obstacle', log::regclass, o.finding FROM pg_class l, LATERAL (
            SELECT format('a partitioned table cannot have the row trigger %I, which uses a transition table: make it a statement trigger', t.tgname)
            FROM pg_trigger t WHERE t.tgrelid = log AND t.tgtype & 1 = 1 AND coalesce(t.tgoldtable, t.tgnewtable) IS NOT NULL
            UNION SELECT format('the check constraint %I would stay with the first partition: create it without NO INHERIT', c.conname)
            FROM pg_constraint c WHERE c.conrelid = log AND c.contype = 'c' AND c.connoinherit
            UNION SELECT format('%s belongs to %s: run the command as a role that is a member of that role too', w.name, w.owner::regrole)
            FROM (SELECT v.oid::regclass::text, v.relowner FROM pg_depend d JOIN pg_rewrite r ON r.oid = d.objid JOIN pg_class v ON v.oid = r.ev_class
                    WHERE d.classid = 'pg_rewrite'::regclass AND d.refclassid = 'pg_class'::regclass AND d.refobjid = log AND v.relkind = 'v'
                UNION SELECT c.oid::regclass::text, c.relowner FROM pg_class c WHERE c.oid IN (log, letters)
                UNION SELECT 'publication ' || p.pubname, p.pubowner FROM pg_publication p JOIN pg_publication_rel r ON r.prpubid = p.oid WHERE r.prrelid = log)
                w (name, owner) WHERE NOT pg_has_role(w.owner, 'USAGE')
            UNION SELECT format('maintenance runs as %s, which does not own core.event_log: run ALTER TABLE core.event_log OWNER TO %1$s', c.relowner::regrole)
            FROM pg_class c WHERE c.oid = 'core.event_log_partition'::regclass AND NOT pg_has_role(c.relowner, l.relowner, 'USAGE')
            UNION SELECT format('the name %s is needed for a partition: rename that table', c.oid::regclass)
            FROM pg_class c WHERE c.relnamespace = l.relnamespace AND c.relname ~ '^event_log_[0-9]+$') o (finding) WHERE l.oid = log;
    END IF;
END
$_$;
CREATE FUNCTION core.log_emptied_partition() RETURNS regclass
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT core.partition_table(p.id) FROM core.event_log_partition p WHERE core.partition_table(p.id) IS NOT NULL
        AND p.end_sequence <= (SELECT min(e.sequence_number) FROM core.event_log e) AND EXISTS (SELECT FROM core.archive_part) ORDER BY p.id LIMIT 1
$$;
CREATE FUNCTION core.log_has_relayed() RETURNS boolean
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT EXISTS (SELECT FROM core.outbox_progress)
$$;
CREATE FUNCTION core.log_publications(p_table oid) RETURNS TABLE(publication oid, filter text, whole boolean)
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT p.oid, pg_get_expr(r.prqual, r.prrelid), r.prqual IS NULL AND r.prattrs IS NULL
    FROM pg_publication p LEFT JOIN pg_publication_rel r ON r.prpubid = p.oid AND r.prrelid = p_table
    WHERE p.puballtables OR r.oid IS NOT NULL
        OR EXISTS (SELECT FROM pg_publication_namespace n JOIN pg_class c ON c.relnamespace = n.pnnspid WHERE n.pnpubid = p.oid AND c.oid = p_table)
$$;
CREATE FUNCTION core.log_tables() RETURNS oid[]
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    WITH RECURSIVE tree (oid) AS (SELECT 'core.event_log'::regclass::oid
        UNION SELECT c.oid FROM tree t JOIN pg_inherits i ON i.inhparent = t.oid JOIN pg_class c ON c.oid = i.inhrelid AND c.relispartition)
    SELECT array_agg(t.oid) FROM tree t
$$;
CREATE FUNCTION core.newest_event() RETURNS TABLE(sequence_number bigint, event_id uuid)
    LANGUAGE sql STABLE
    AS $$
    SELECT e.sequence_number, e.event_id FROM core.event_log e ORDER BY e.sequence_number DESC LIMIT 1
$$;
CREATE FUNCTION core.newest_write() RETURNS timestamp with time zone
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT e.criado_em FROM core.event_position e ORDER BY e.sequence_number DESC LIMIT 1
$$;
CREATE FUNCTION core.outbox_progress_expire(p_age_ms bigint, p_limit bigint) RETURNS bigint
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    before CONSTANT date := ((clock_timestamp() - p_age_ms * interval '1 millisecond') AT TIME ZONE 'UTC')::date;
    deleted bigint;
BEGIN
    DELETE FROM core.outbox_progress p WHERE p.aggregate_hash = ANY (ARRAY(SELECT o.aggregate_hash FROM core.outbox_progress o
        WHERE o.relayed_on < before AND o.aggregate_hash <> (SELECT n.aggregate_hash FROM core.outbox_progress n ORDER BY n.relayed_on DESC LIMIT 1)
        ORDER BY o.relayed_on LIMIT p_limit FOR UPDATE SKIP LOCKED));
    GET DIAGNOSTICS deleted = ROW_COUNT;
    RETURN deleted;
END
$$;
CREATE FUNCTION core.outbox_sequence_reused(p_outbox bigint, p_event uuid, p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    INSERT INTO core.outbox_progress AS p
    VALUES (hashtextextended(p_key, hashtextextended(p_type, hashtextextended(p_tenant, p_outbox))), p_sequence, p_event)
    ON CONFLICT (aggregate_hash) DO UPDATE SET aggregate_sequence = p_sequence, event_id = p_event, relayed_on = greatest(p.relayed_on, excluded.relayed_on)
    WHERE p.aggregate_sequence < p_sequence OR p.event_id = p_event;
    IF FOUND THEN RETURN false; END IF;
    RETURN (core.archive_horizon() > 0 AND NOT EXISTS (SELECT FROM core.event_position_of(p_event))) OR core.aggregate_sequence_taken(p_event, p_origin, p_tenant, p_type, p_key, p_sequence);
END
$$;
CREATE FUNCTION core.partition_adapt_routines() RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    open_from CONSTANT bigint := (SELECT coalesce(max(p.first_sequence), 0) FROM core.event_log_partition p WHERE p.month IS NOT NULL);
    installed CONSTANT boolean := core.partition_install_variants('partitioned');
BEGIN
    IF core.partition_open_from() = open_from THEN RETURN installed; END IF;
    EXECUTE format('CREATE OR REPLACE FUNCTION core.partition_open_from() RETURNS bigint LANGUAGE sql IMMUTABLE AS %L', format('SELECT %s::bigint', open_from));
    RETURN true;
END
$$;
CREATE FUNCTION core.partition_close() RETURNS TABLE(step text, id integer)
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    number CONSTANT bigint := core.partition_last_number();
    part record;
    earliest timestamptz;
    latest timestamptz;
BEGIN
    IF EXISTS (SELECT FROM core.archive_part a WHERE a.state = 'restoring') THEN RETURN; END IF;
    FOR part IN SELECT p.id, t.name, c.convalidated FROM core.event_log_partition p CROSS JOIN core.partition_table(p.id) t (name)
        LEFT JOIN pg_constraint c ON c.conrelid = t.name AND c.conname = 'event_log_closed'
        WHERE p.end_sequence <= number AND t.name IS NOT NULL AND c.convalidated IS NOT TRUE ORDER BY p.id
    LOOP
        IF NOT part.convalidated THEN
            EXECUTE format('ALTER TABLE %s VALIDATE CONSTRAINT event_log_closed', part.name);
            RETURN QUERY VALUES ('closed', part.id);
            RETURN;
        END IF;
        PERFORM core.partition_lock(part.name::text);
        EXECUTE format('SELECT min(e.timestamp), max(e.timestamp) FROM %s e', part.name) INTO earliest, latest;
        EXECUTE format('ALTER TABLE %s ADD CONSTRAINT event_log_closed CHECK ("timestamp" BETWEEN %L AND %L) NOT VALID', part.name,
            coalesce(earliest, 'infinity'), coalesce(latest, 'infinity'));
        RETURN QUERY VALUES ('closing', part.id);
        RETURN;
    END LOOP;
END
$$;
CREATE FUNCTION core.partition_convert(p_batch bigint, OUT step text, OUT copied bigint) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET enable_hashjoin TO 'on'
    SET enable_mergejoin TO 'on'
    SET lock_timeout TO '3s'
    SET row_security TO 'off'
    AS $$
DECLARE
    key_valid boolean;
    bound_valid boolean;
    obstacle text;
BEGIN
    LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE;
    IF core.partition_layout() = 'partitioned' THEN step := 'done'; RETURN; END IF;
    IF core.partition_order_locks() THEN step := 'prepared'; RETURN; END IF;
    IF core.partition_layout() = 'plain' THEN
        PERFORM core.partition_lock('core.event_log');
        CREATE TRIGGER event_log_key AFTER INSERT ON core.event_log FOR EACH ROW EXECUTE FUNCTION core.keep_event_key();
        ALTER TABLE core.event_log ENABLE ALWAYS TRIGGER event_log_key;
        DELETE FROM core.event_log_conversion;
        INSERT INTO core.event_log_conversion (copy_until, copied_to) SELECT coalesce(max(e.sequence_number), 0), -9223372036854775808 FROM core.event_log e;
        step := 'tracking';
        RETURN;
    END IF;
    copied := core.partition_copy_ids(p_batch);
    IF copied IS NOT NULL THEN step := 'copied'; RETURN; END IF;
    SELECT bool_or(c.convalidated) FILTER (WHERE c.conname = 'dead_letter_queue_key_fkey'), bool_or(c.convalidated) FILTER (WHERE c.conname = 'event_log_bound')
    INTO key_valid, bound_valid FROM pg_constraint c WHERE c.connamespace = 'core'::regnamespace;
    IF key_valid IS NULL THEN
        PERFORM core.partition_lock('core.dead_letter_queue', 'core.event_key');
        ALTER TABLE core.dead_letter_queue ADD CONSTRAINT dead_letter_queue_key_fkey FOREIGN KEY (event_id) REFERENCES core.event_key (event_id) NOT VALID;
        step := 'linked';
    ELSIF NOT key_valid THEN
        ALTER TABLE core.dead_letter_queue VALIDATE CONSTRAINT dead_letter_queue_key_fkey;
        step := 'link_checked';
    ELSIF bound_valid IS NULL THEN
        PERFORM core.partition_lock('core.event_log');
        DELETE FROM core.event_log_partition;
        INSERT INTO core.event_log_partition (id, first_sequence, end_sequence)
        SELECT 0, 0, core.partition_end_after(greatest(max(e.sequence_number), core.partition_last_number())) FROM core.event_log e;
        EXECUTE format('ALTER TABLE core.event_log ADD CONSTRAINT event_log_bound CHECK (sequence_number < %s) NOT VALID',
            (SELECT p.end_sequence FROM core.event_log_partition p));
        step := 'bounded';
    ELSIF NOT bound_valid THEN
        ALTER TABLE core.event_log VALIDATE CONSTRAINT event_log_bound;
        step := 'bound_checked';
    ELSE
        SELECT o INTO obstacle FROM core.partition_obstacles() o LIMIT 1;
        IF FOUND THEN RAISE EXCEPTION '%', obstacle USING ERRCODE = 'TL040'; END IF;
        PERFORM core.partition_swap();
        step := 'swapped';
    END IF;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    SELECT 'waiting', NULL INTO step, copied;
END
$$;
CREATE FUNCTION core.partition_copy_ids(p_batch bigint) RETURNS bigint
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_custom_plan'
    SET jit TO 'off'
    AS $$
DECLARE
    state core.event_log_conversion;
BEGIN
    SELECT c.* INTO STRICT state FROM core.event_log_conversion c;
    IF state.copied_to >= state.copy_until THEN RETURN NULL; END IF;
    WITH batch AS (SELECT e.event_id, e.sequence_number FROM core.event_position e
        WHERE e.sequence_number > state.copied_to AND e.sequence_number <= state.copy_until ORDER BY e.sequence_number LIMIT p_batch),
    keys AS (INSERT INTO core.event_key SELECT * FROM batch ON CONFLICT DO NOTHING)
    UPDATE core.event_log_conversion c SET (copied_to, copied) = (SELECT coalesce(max(b.sequence_number), c.copy_until), c.copied + count(*) FROM batch b)
    RETURNING c.copied INTO state.copied;
    RETURN state.copied;
END
$$;
CREATE FUNCTION core.partition_cover(p_number bigint) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    IF p_number IS NULL OR core.partition_layout() = 'plain' THEN RETURN; END IF;
    LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE;
    IF core.partition_layout() = 'converting' THEN
        ALTER TABLE core.event_log DROP CONSTRAINT IF EXISTS event_log_bound;
        RETURN;
    END IF;
    WHILE (SELECT max(p.first_sequence) FROM core.event_log_partition p) <= p_number LOOP
        PERFORM core.partition_extend(p_number);
    END LOOP;
END
$$;
CREATE FUNCTION core.partition_create(p_id integer) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    name CONSTANT text := 'core.event_log_' || p_id;
    part core.event_log_partition;
    attach text;
BEGIN
    SELECT p.* INTO STRICT part FROM core.event_log_partition p WHERE p.id = p_id;
    attach := format('ALTER TABLE core.event_log ATTACH PARTITION %s FOR VALUES FROM (%s) TO (%s)', name,
        CASE p_id WHEN 0 THEN 'MINVALUE' ELSE part.first_sequence::text END, part.end_sequence);
    IF core.partition_table(p_id) IS NOT NULL THEN RETURN; END IF;
    IF to_regclass(name) IS NOT NULL THEN
        RAISE EXCEPTION '% is not a partition of the log, which needs that name: rename it, or run %', name, attach USING ERRCODE = 'TL040';
    END IF;
    EXECUTE format('CREATE TABLE %s (LIKE core.event_log INCLUDING ALL EXCLUDING INDEXES EXCLUDING COMMENTS EXCLUDING STATISTICS)', name);
    PERFORM core.partition_reset_rights(name::regclass, (SELECT c.relowner FROM pg_class c WHERE c.oid = 'core.event_log_partition'::regclass));
    -- For id prefixes and plain SQL. The parent cannot have it, because it would not match the first partition's unique index.
    EXECUTE format('CREATE INDEX ON %s (event_id)', name);
    EXECUTE format('CREATE TRIGGER event_log_turn BEFORE INSERT ON %s EXECUTE FUNCTION core.take_event_log_turn()', name);
    EXECUTE format('CREATE TRIGGER event_log_append_only BEFORE UPDATE OR DELETE OR TRUNCATE ON %s EXECUTE FUNCTION core.refuse_change()', name);
    EXECUTE format('ALTER TABLE %s ENABLE ALWAYS TRIGGER event_log_turn, ENABLE ALWAYS TRIGGER event_log_append_only', name);
    -- A partition does not inherit its replica identity, and must have the parent's when changes are published under the parent's name.
    IF (SELECT c.relreplident FROM pg_class c WHERE c.oid = 'core.event_log'::regclass) = 'f' THEN
        EXECUTE format('ALTER TABLE %s REPLICA IDENTITY FULL', name);
    END IF;
    EXECUTE attach;
END
$$;
CREATE FUNCTION core.partition_drop(p_archived bigint) RETURNS integer
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    oldest CONSTANT bigint := (SELECT min(e.sequence_number) FROM core.event_log e WHERE e.sequence_number > p_archived);
    part record;
    held bigint;
    dropping boolean := false;
BEGIN
    FOR part IN SELECT p.id, t.name FROM core.event_log_partition p CROSS JOIN core.partition_table(p.id) t (name)
        WHERE p.end_sequence <= oldest AND t.name IS NOT NULL AND t.name NOT IN (SELECT a.relation FROM core.log_attachments('drop') a)
        ORDER BY p.first_sequence
    LOOP
        LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
        IF EXISTS (SELECT FROM core.archive_part a WHERE a.state = 'restoring') THEN RETURN NULL; END IF;
        EXECUTE format('SELECT min(e.sequence_number) FROM %s e', part.name) INTO held;
        IF held IS NOT NULL THEN RETURN NULL; END IF;
        IF NOT core.partition_outwait_readers() THEN RAISE lock_not_available; END IF;
        PERFORM core.partition_lock('core.event_log', part.name::text);
        IF EXISTS (SELECT FROM core.log_attachments('drop') a WHERE a.relation = part.name) THEN RAISE lock_not_available; END IF;
        dropping := true;
        EXECUTE format('DROP TABLE %s', part.name);
        RETURN part.id;
    END LOOP;
    RETURN NULL;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    RAISE;
WHEN OTHERS THEN
    -- A dependent object or an event trigger has refused the drop, with any SQLSTATE. That must not undo the removal of the rows.
    IF dropping THEN RETURN NULL; END IF;
    RAISE;
END
$$;
CREATE FUNCTION core.partition_end_after(p_number bigint) RETURNS bigint
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT (p_number / core.partition_span() + 2) * core.partition_span()
$$;
CREATE FUNCTION core.partition_event_position_of(p_id uuid) RETURNS SETOF core.event_position
    LANGUAGE plpgsql STABLE ROWS 1
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$
DECLARE
    number CONSTANT bigint := (SELECT k.sequence_number FROM core.event_key k WHERE k.event_id = p_id);
BEGIN
    IF number IS NOT NULL THEN RETURN QUERY EXECUTE 'SELECT * FROM core.event_position WHERE sequence_number = $1' USING number; END IF;
END
$_$;
CREATE FUNCTION core.partition_events_after(p_after bigint, p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE plpgsql STABLE ROWS 100
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$
DECLARE
    highest CONSTANT bigint := 9223372036854775807;
    upto bigint;
    got bigint;
BEGIN
    WHILE p_limit > 0 AND p_after < highest LOOP
        upto := coalesce((SELECT p.first_sequence - 1 FROM core.event_log_partition p WHERE p.first_sequence > p_after + 1
            ORDER BY p.first_sequence OFFSET 1 LIMIT 1), highest);
        RETURN QUERY EXECUTE 'SELECT sequence_number, event_id, tipo, versao_schema, "timestamp", origem, correlacao_id, payload, criado_em, tenant_id, '
            'company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate, digest, sealed '
            'FROM core.event_log WHERE sequence_number > $1 AND sequence_number <= $2 ORDER BY sequence_number LIMIT $3' USING p_after, upto, p_limit;
        GET DIAGNOSTICS got = ROW_COUNT;
        p_limit := p_limit - got;
        p_after := upto;
    END LOOP;
END
$_$;
CREATE FUNCTION core.partition_events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE plpgsql STABLE ROWS 100
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_sort TO 'on'
    AS $_$
DECLARE
    read_to bigint := (SELECT min(c) FROM unnest(p_cursors) c);
    partitions integer := 1;
    upto bigint;
    got bigint;
BEGIN
    WHILE p_limit > 0 AND read_to < core.partition_open_from() - 1 LOOP
        upto := least(core.partition_open_from(), (SELECT p.first_sequence FROM core.event_log_partition p WHERE p.first_sequence > read_to + 1
            ORDER BY p.first_sequence OFFSET partitions - 1 LIMIT 1)) - 1;
        RETURN QUERY EXECUTE $query$
            SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
                e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
            FROM (SELECT s.sequence_number FROM (SELECT DISTINCT unnest($1) AS tipo, unnest($2) AS after) t
                    CROSS JOIN LATERAL (SELECT l.sequence_number FROM core.event_log l
                        WHERE l.tipo = ANY (ARRAY[t.tipo]) AND l.sequence_number > t.after AND l.sequence_number BETWEEN $3 AND $4
                        ORDER BY l.tipo, l.sequence_number LIMIT $5) s
                    ORDER BY s.sequence_number LIMIT $5) page
            JOIN core.event_log e ON e.sequence_number = page.sequence_number AND e.sequence_number BETWEEN $3 AND $4 ORDER BY page.sequence_number
        $query$ USING p_types, p_cursors, read_to + 1, upto, p_limit;
        GET DIAGNOSTICS got = ROW_COUNT;
        p_limit := p_limit - got;
        read_to := upto;
        partitions := partitions * 2;
    END LOOP;
    IF p_limit <= 0 THEN RETURN; END IF;
    RETURN QUERY SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
        e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM (SELECT s.sequence_number FROM (SELECT DISTINCT unnest(p_types) AS tipo, unnest(p_cursors) AS after) t
            CROSS JOIN LATERAL (SELECT l.sequence_number FROM core.event_log l
                WHERE l.tipo = ANY (ARRAY[t.tipo]) AND l.sequence_number > t.after AND l.sequence_number >= core.partition_open_from()
                ORDER BY l.tipo, l.sequence_number LIMIT p_limit) s
            ORDER BY s.sequence_number LIMIT p_limit) page
    JOIN core.event_log e ON e.sequence_number = page.sequence_number AND e.sequence_number >= core.partition_open_from() ORDER BY page.sequence_number;
END
$_$;
CREATE FUNCTION core.partition_events_with_ids(p_ids uuid[]) RETURNS SETOF core.event_row
    LANGUAGE plpgsql STABLE ROWS 1
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$
DECLARE
    numbers CONSTANT bigint[] := ARRAY(SELECT k.sequence_number FROM core.event_key k WHERE k.event_id = ANY (p_ids));
BEGIN
    RETURN QUERY EXECUTE 'SELECT sequence_number, event_id, tipo, versao_schema, "timestamp", origem, correlacao_id, payload, criado_em, tenant_id, '
        'company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate, digest, sealed '
        'FROM core.event_log WHERE sequence_number = ANY ($1)' USING numbers;
END
$_$;
CREATE FUNCTION core.partition_extend(p_number bigint) RETURNS integer
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    added integer;
BEGIN
    INSERT INTO core.event_log_partition (id, first_sequence, end_sequence)
    SELECT max(p.id) + 1, max(p.end_sequence), core.partition_end_after(greatest(p_number, max(p.end_sequence) - 1)) FROM core.event_log_partition p
    RETURNING id INTO added;
    PERFORM core.partition_create(added);
    RETURN added;
END
$$;
CREATE FUNCTION core.partition_follows() RETURNS boolean
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT EXISTS (SELECT FROM pg_subscription_rel r JOIN pg_subscription s ON s.oid = r.srsubid WHERE r.srrelid = 'core.event_log_partition'::regclass
        AND (s.subenabled OR NOT EXISTS (SELECT FROM core.restore_step t WHERE t.identity = core.restore_identity())))
$$;
CREATE FUNCTION core.partition_install_variants(p_layout text) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
DECLARE
    missing text;
BEGIN
    FOR missing IN SELECT v.definition FROM core.partition_variants() v WHERE v.layout = p_layout AND NOT EXISTS (SELECT FROM pg_proc p
        WHERE p.proname = v.routine::name AND p.pronamespace = 'core'::regnamespace AND p.prosrc = split_part(v.definition, repeat('$', 2), 2))
    LOOP
        EXECUTE missing;
    END LOOP;
    RETURN FOUND;
END
$_$;
CREATE FUNCTION core.partition_last_number() RETURNS bigint
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT s.last_value FROM core.event_log_sequence_number_seq s
$$;
CREATE FUNCTION core.partition_layout() RETURNS text
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT CASE WHEN c.relkind = 'p' THEN 'partitioned'
        WHEN EXISTS (SELECT FROM pg_trigger t WHERE t.tgrelid = c.oid AND t.tgname = 'event_log_key') THEN 'converting' ELSE 'plain' END
    FROM pg_class c WHERE c.oid = 'core.event_log'::regclass
$$;
CREATE FUNCTION core.partition_lock(VARIADIC p_tables text[]) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    name text;
BEGIN
    FOREACH name IN ARRAY p_tables LOOP EXECUTE format('LOCK TABLE ONLY %s IN SHARE UPDATE EXCLUSIVE MODE', name); END LOOP;
    PERFORM set_config('lock_timeout', '100ms', true);
    FOREACH name IN ARRAY p_tables LOOP EXECUTE format('LOCK TABLE ONLY %s IN ACCESS EXCLUSIVE MODE', name); END LOOP;
END
$$;
CREATE FUNCTION core.partition_maintain(OUT step text, OUT id integer) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET lock_timeout TO '3s'
    SET "DateStyle" TO 'ISO'
    AS $$
DECLARE
    number bigint;
    archived bigint;
BEGIN
    step := 'done';
    IF core.partition_layout() <> 'partitioned' THEN RETURN; END IF;
    LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE;
    id := core.partition_missing();
    IF id IS NOT NULL THEN
        PERFORM core.partition_create(id);
        step := 'created';
        RETURN;
    END IF;
    IF core.partition_follows() THEN RETURN; END IF;
    IF core.sequence_advance('core.event_log', 'sequence_number', false) THEN
        LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
        PERFORM core.sequence_advance('core.event_log', 'sequence_number', true);
    END IF;
    number := core.partition_last_number();
    IF (SELECT max(p.first_sequence) FROM core.event_log_partition p) <= number THEN
        SELECT 'created', core.partition_extend(number) INTO step, id;
        RETURN;
    END IF;
    id := core.partition_open();
    IF id IS NOT NULL THEN step := 'opened'; RETURN; END IF;
    IF core.partition_adapt_routines() THEN step := 'adapted'; RETURN; END IF;
    SELECT c.step, c.id INTO step, id FROM core.partition_close() c;
    IF FOUND THEN RETURN; END IF;
    SELECT max(a.last_sequence) INTO archived FROM core.archive_part a WHERE a.state = 'archived';
    IF archived IS NOT NULL THEN id := core.partition_drop(archived); END IF;
    step := CASE WHEN id IS NULL THEN 'done' ELSE 'dropped' END;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    SELECT 'waiting', NULL INTO step, id;
END
$$;
CREATE FUNCTION core.partition_missing() RETURNS integer
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT min(p.id) FROM core.event_log_partition p WHERE core.partition_table(p.id) IS NULL AND p.end_sequence > least(
        (SELECT max(o.first_sequence) FROM core.event_log_partition o WHERE o.month IS NOT NULL), (SELECT min(e.sequence_number) FROM core.event_log e))
$$;
CREATE FUNCTION core.partition_month() RETURNS date
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT date_trunc('month', (clock_timestamp() + interval '1 hour') AT TIME ZONE 'UTC')::date
$$;
CREATE FUNCTION core.partition_newest_event() RETURNS TABLE(sequence_number bigint, event_id uuid)
    LANGUAGE plpgsql STABLE ROWS 1
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    RETURN QUERY SELECT e.sequence_number, e.event_id FROM core.event_log e WHERE e.sequence_number >= core.partition_open_from()
        ORDER BY e.sequence_number DESC LIMIT 1;
    IF NOT FOUND THEN RETURN QUERY SELECT e.sequence_number, e.event_id FROM core.event_log e ORDER BY e.sequence_number DESC LIMIT 1; END IF;
END
$$;
CREATE FUNCTION core.partition_obstacles() RETURNS SETOF text
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT a.finding FROM core.log_attachments('convert') a ORDER BY 1
$$;
CREATE FUNCTION core.partition_open() RETURNS integer
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    this_month CONSTANT date := core.partition_month();
    clock_us CONSTANT bigint := extract(epoch FROM clock_timestamp()) * 1000000;
    number bigint := core.partition_last_number();
    here core.event_log_partition;
BEGIN
    SELECT p.* INTO here FROM core.event_log_partition p WHERE p.end_sequence > number ORDER BY p.first_sequence LIMIT 1;
    IF here.month >= this_month THEN RETURN NULL; END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    PERFORM core.sequence_advance('core.event_log', 'sequence_number', true);
    number := core.partition_last_number();
    SELECT p.* INTO here FROM core.event_log_partition p WHERE p.end_sequence > number ORDER BY p.first_sequence LIMIT 1;
    IF here.month >= this_month THEN RETURN NULL; END IF;
    -- Without a month it was reached by overflow, by a restore, or by a call that failed after its setval.
    IF here.month IS NOT NULL THEN
        -- A restore continues at the clock in microseconds, and relies on no earlier number being above the clock.
        IF clock_us BETWEEN number AND here.end_sequence THEN RETURN NULL; END IF;
        SELECT p.* INTO STRICT here FROM core.event_log_partition p WHERE p.first_sequence = here.end_sequence;
        PERFORM setval('core.event_log_sequence_number_seq', here.first_sequence);
    END IF;
    UPDATE core.event_log_partition p SET month = this_month WHERE p.id = here.id;
    PERFORM core.partition_adapt_routines();
    RETURN here.id;
END
$$;
CREATE FUNCTION core.partition_open_from() RETURNS bigint
    LANGUAGE sql IMMUTABLE
    AS $$SELECT 0::bigint$$;
CREATE FUNCTION core.partition_order_locks() RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    RETURN core.partition_install_variants('converting');
END
$$;
CREATE FUNCTION core.partition_outwait_readers() RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    readers text[];
BEGIN
    PERFORM pg_stat_clear_snapshot();
    readers := ARRAY(SELECT l.virtualxid FROM pg_locks l JOIN pg_stat_activity a ON a.pid = l.pid
        WHERE l.virtualxid = l.virtualtransaction AND a.datname = current_database() AND a.backend_xmin IS NOT NULL AND a.usesysid IS NOT NULL
            AND a.pid <> pg_backend_pid());
    FOR attempt IN 1..50 LOOP
        IF NOT EXISTS (SELECT FROM pg_locks l WHERE l.virtualxid = ANY (readers)) THEN RETURN true; END IF;
        PERFORM pg_sleep(0.02);
    END LOOP;
    RETURN false;
END
$$;
CREATE FUNCTION core.partition_parent_statements() RETURNS text[]
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
    WITH log AS (SELECT c.* FROM pg_class c WHERE c.oid = 'core.event_log'::regclass)
    SELECT array_agg(s.statement ORDER BY s.stage) FROM log l, LATERAL (
        SELECT 1, format('ALTER TABLE core.event_log ADD CONSTRAINT %I %s', c.conname, pg_get_constraintdef(c.oid))
        FROM pg_constraint c WHERE c.conrelid = l.oid AND c.contype IN ('p', 'c') AND c.conname <> 'event_log_bound' AND (c.contype = 'p' OR NOT c.connoinherit)
        UNION ALL SELECT 2, pg_get_indexdef(i.indexrelid) FROM pg_index i WHERE i.indrelid = l.oid AND i.indisvalid AND NOT i.indisunique
        UNION ALL SELECT 3, format('%s; ALTER TABLE core.event_log %s TRIGGER %I', pg_get_triggerdef(t.oid),
            CASE t.tgenabled WHEN 'A' THEN 'ENABLE ALWAYS' WHEN 'R' THEN 'ENABLE REPLICA' WHEN 'D' THEN 'DISABLE' ELSE 'ENABLE' END, t.tgname)
        FROM pg_trigger t WHERE t.tgrelid = l.oid AND NOT t.tgisinternal
        UNION ALL SELECT 4, format('GRANT %s %s ON core.event_log TO %s %s', a.privilege_type, g.columns,
            CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END, CASE WHEN a.is_grantable THEN 'WITH GRANT OPTION' END)
        FROM (SELECT '', l.relacl UNION ALL SELECT format('(%I)', t.attname), t.attacl FROM pg_attribute t WHERE t.attrelid = l.oid AND NOT t.attisdropped)
            g (columns, acl), aclexplode(g.acl) a WHERE a.grantee <> l.relowner
        UNION ALL SELECT 5, format('CREATE OR REPLACE VIEW %s %s AS %s', v.oid::regclass, 'WITH (' || array_to_string(v.reloptions, ', ') || ')', pg_get_viewdef(v.oid))
        FROM core.partition_views() v
        UNION ALL SELECT 5, 'ALTER TABLE core.event_log REPLICA IDENTITY FULL' WHERE l.relreplident = 'f'
        UNION ALL SELECT 6, format('ALTER PUBLICATION %I DROP TABLE core.event_log_0; ALTER PUBLICATION %1$I ADD TABLE core.event_log %s %s', p.pubname,
            (SELECT '(' || string_agg(quote_ident(t.attname), ', ') || ')' FROM pg_attribute t WHERE t.attrelid = l.oid AND t.attnum = ANY (r.prattrs)),
            'WHERE (' || pg_get_expr(r.prqual, l.oid) || ')')
        FROM pg_publication_rel r JOIN pg_publication p ON p.oid = r.prpubid WHERE r.prrelid = l.oid
        UNION ALL SELECT 7, format('DROP STATISTICS core.%I; %s; ALTER STATISTICS core.%1$I SET STATISTICS 0', x.stxname, pg_get_statisticsobjdef(x.oid))
        FROM pg_statistic_ext x WHERE x.stxrelid = l.oid AND x.stxname = 'event_log_older_readers'
        UNION ALL SELECT 8, format('COMMENT ON TABLE core.event_log IS %L', obj_description(l.oid, 'pg_class'))) s (stage, statement)
$_$;
CREATE FUNCTION core.partition_reset_rights(p_table regclass, p_owner regrole) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    grantee oid;
BEGIN
    EXECUTE format('ALTER TABLE %s OWNER TO %s', p_table, p_owner);
    FOR grantee IN SELECT a.grantee FROM pg_class c, aclexplode(c.relacl) a WHERE c.oid = p_table
        UNION SELECT a.grantee FROM pg_attribute t, aclexplode(t.attacl) a WHERE t.attrelid = p_table AND NOT t.attisdropped EXCEPT SELECT p_owner::oid
    LOOP
        EXECUTE format('REVOKE ALL ON %s FROM %s CASCADE', p_table, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END);
    END LOOP;
    IF p_table <> 'core.event_log'::text::regclass THEN PERFORM core.grant_to_backup_roles(p_table, NULL); END IF;
END
$$;
CREATE FUNCTION core.partition_span() RETURNS bigint
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT 1000000000::bigint $$;
CREATE FUNCTION core.partition_state() RETURNS TABLE(layout text, partitions bigint, room bigint, month text, overdue boolean)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    AS $$
DECLARE
    number bigint := core.partition_last_number();
    gap bigint;
BEGIN
    layout := core.partition_layout();
    IF layout = 'partitioned' THEN
        SELECT greatest(number, max(p.first_sequence)) INTO number FROM core.event_log_partition p WHERE p.month IS NOT NULL;
        SELECT min(p.first_sequence) INTO gap FROM core.event_log_partition p WHERE p.end_sequence - 1 > number AND core.partition_table(p.id) IS NULL;
        SELECT count(core.partition_table(p.id)), greatest(coalesce(gap, max(p.end_sequence)) - 1 - number, 0), to_char(max(p.month), 'YYYY-MM'),
            max(p.month) < date_trunc('month', (now() - interval '1 day') AT TIME ZONE 'UTC') OR max(p.first_sequence) <= number OR gap IS NOT NULL
        INTO partitions, room, month, overdue FROM core.event_log_partition p;
    END IF;
    RETURN NEXT;
END
$$;
CREATE FUNCTION core.partition_swap() RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    owner CONSTANT regrole := (SELECT c.relowner FROM pg_class c WHERE c.oid = 'core.event_log'::regclass);
    statements text[];
    one text;
BEGIN
    PERFORM core.partition_adapt_routines();
    LOCK TABLE core.event_log, core.dead_letter_queue IN SHARE UPDATE EXCLUSIVE MODE;
    PERFORM set_config('lock_timeout', '100ms', true);
    -- Readers lock a view before its tables. LOCK TABLE would take the tables too.
    FOR one IN SELECT format('ALTER VIEW %s OWNER TO %s', v.oid::regclass, v.relowner::regrole) FROM core.partition_views() v LOOP EXECUTE one; END LOOP;
    LOCK TABLE core.dead_letter_queue, core.event_log IN ACCESS EXCLUSIVE MODE;
    PERFORM core.refuse_obstacles('convert');
    ALTER TABLE core.dead_letter_queue DROP CONSTRAINT IF EXISTS dead_letter_queue_event_id_fkey;
    DROP TRIGGER IF EXISTS dead_letter_queue_event ON core.dead_letter_queue;
    ALTER TABLE core.dead_letter_queue RENAME CONSTRAINT dead_letter_queue_key_fkey TO dead_letter_queue_event_id_fkey;
    statements := core.partition_parent_statements();
    ALTER TABLE core.event_log RENAME TO event_log_0;
    -- The unique index keeps its name, which a repeated id reports. The partition keeps the two statement triggers that guard direct access.
    FOR one IN SELECT format('ALTER INDEX %s RENAME TO %I', c.oid::regclass, 'event_log_0_' || regexp_replace(c.relname, '^event_log_', ''))
        FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid WHERE i.indrelid = 'core.event_log_0'::regclass AND c.relname <> 'event_log_event_id_key'
        UNION ALL SELECT format('DROP TRIGGER %I ON core.event_log_0', t.tgname) FROM pg_trigger t
        WHERE t.tgrelid = 'core.event_log_0'::regclass AND NOT t.tgisinternal AND t.tgname NOT IN ('event_log_turn', 'event_log_append_only')
    LOOP
        EXECUTE one;
    END LOOP;
    CREATE TABLE core.event_log (LIKE core.event_log_0 INCLUDING ALL EXCLUDING INDEXES EXCLUDING CONSTRAINTS EXCLUDING STATISTICS) PARTITION BY RANGE (sequence_number);
    PERFORM core.partition_reset_rights('core.event_log'::text::regclass, owner);
    FOREACH one IN ARRAY statements LOOP EXECUTE one; END LOOP;
    ALTER SEQUENCE core.event_log_sequence_number_seq OWNED BY core.event_log.sequence_number;
    EXECUTE format('ALTER TABLE core.event_log ATTACH PARTITION core.event_log_0 FOR VALUES FROM (MINVALUE) TO (%s)',
        (SELECT p.end_sequence FROM core.event_log_partition p));
    ALTER TABLE core.event_log_0 DROP CONSTRAINT event_log_bound;
    PERFORM core.partition_reset_rights('core.event_log_0', (SELECT c.relowner FROM pg_class c WHERE c.oid = 'core.event_log_partition'::regclass));
    UPDATE core.event_log_partition SET month = core.partition_month();
    DELETE FROM core.event_log_conversion;
END
$$;
CREATE FUNCTION core.partition_table(p_id integer) RETURNS regclass
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT i.inhrelid::regclass FROM pg_inherits i WHERE i.inhrelid = to_regclass('core.event_log_' || p_id) AND i.inhparent = 'core.event_log'::regclass
$$;
CREATE FUNCTION core.partition_variants() RETURNS TABLE(layout text, routine text, definition text)
    LANGUAGE sql IMMUTABLE
    AS $_$
VALUES ('converting', 'event_append', $variant$CREATE OR REPLACE PROCEDURE core.event_append(
    IN event_ids uuid[], IN tipos text[], IN versoes_schema text[], IN timestamps timestamptz[], IN origens text[],
    IN correlacao_ids uuid[], IN payloads jsonb[], IN tenant_ids text[], IN company_ids text[],
    IN aggregate_types text[], IN aggregate_keys text[], IN aggregate_sequences bigint[], IN causation_ids uuid[],
    IN traceparents text[], IN tracestates text[], IN digests text[],
    IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean,
    OUT stored_ids uuid[], OUT stored_sequences bigint[], OUT stored_criado_em timestamptz, OUT registry_revision bigint)
    LANGUAGE plpgsql AS $$
DECLARE
    late   CONSTANT boolean := flush_late AND pg_catalog.current_setting('synchronous_standby_names') = '';
    unused text;
BEGIN
    IF lock_timeout_ms IS NOT NULL THEN
        -- In a stricter isolation level the look-up would see the log as it was before the wait for the turn.
        IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
            COMMIT;
            SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
        END IF;
        PERFORM core.event_log_settle(lock_timeout_ms, durable, stay);
    END IF;
    IF late THEN
        unused := pg_catalog.set_config('synchronous_commit', 'off', true);
    END IF;
    PERFORM FROM ONLY core.event_log WHERE false; LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    stored_criado_em := pg_catalog.clock_timestamp(); -- under the turn, so that criado_em never runs against the order
    -- Elements by their number, from arrays that PL/pgSQL has taken apart once: unnest() of sixteen arrays keeps sixteen lists,
    -- a quarter of the whole call. The look-up is a value and not a join, so the rows keep the batch's order.
    WITH fresh AS (
        INSERT INTO core.event_log (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em,
            tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent,
            tracestate, digest)
        SELECT event_ids[n], tipos[n], versoes_schema[n], timestamps[n], origens[n], correlacao_ids[n], payloads[n],
            stored_criado_em, tenant_ids[n], company_ids[n], aggregate_types[n], aggregate_keys[n],
            aggregate_sequences[n], causation_ids[n], traceparents[n], tracestates[n], digests[n]
        FROM pg_catalog.generate_series(1, pg_catalog.cardinality(event_ids)) AS n
        WHERE (SELECT true FROM core.event_log e WHERE e.event_id = event_ids[n]) IS NULL
        RETURNING event_log.event_id, event_log.sequence_number)
    SELECT pg_catalog.array_agg(f.event_id), pg_catalog.array_agg(f.sequence_number) INTO stored_ids, stored_sequences
    FROM fresh f;
    COMMIT;
    SELECT r.revision INTO registry_revision FROM core.registry_revision r;
    stored_criado_em := stored_criado_em::timestamptz(2); -- as the column rounds it
    IF late THEN
        PERFORM core.event_log_flush();
    END IF;
END
$$;$variant$),
('partitioned', 'event_append', $variant$CREATE OR REPLACE PROCEDURE core.event_append(
    IN event_ids uuid[], IN tipos text[], IN versoes_schema text[], IN timestamps timestamptz[], IN origens text[],
    IN correlacao_ids uuid[], IN payloads jsonb[], IN tenant_ids text[], IN company_ids text[],
    IN aggregate_types text[], IN aggregate_keys text[], IN aggregate_sequences bigint[], IN causation_ids uuid[],
    IN traceparents text[], IN tracestates text[], IN digests text[],
    IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean,
    OUT stored_ids uuid[], OUT stored_sequences bigint[], OUT stored_criado_em timestamptz, OUT registry_revision bigint)
    LANGUAGE plpgsql AS $$
DECLARE
    late   CONSTANT boolean := flush_late AND pg_catalog.current_setting('synchronous_standby_names') = '';
    unused text;
BEGIN
    IF lock_timeout_ms IS NOT NULL THEN
        -- In a stricter isolation level the look-up would see the log as it was before the wait for the turn.
        IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
            COMMIT;
            SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
        END IF;
        PERFORM core.event_log_settle(lock_timeout_ms, durable, stay);
    END IF;
    IF late THEN
        unused := pg_catalog.set_config('synchronous_commit', 'off', true);
    END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    stored_criado_em := pg_catalog.clock_timestamp(); -- under the turn, so that criado_em never runs against the order
    -- Elements by their number, from arrays that PL/pgSQL has taken apart once: unnest() of sixteen arrays keeps sixteen lists,
    -- a quarter of the whole call. The look-up is a value and not a join, so the rows keep the batch's order.
    WITH fresh AS (
        INSERT INTO core.event_log (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em,
            tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent,
            tracestate, digest)
        SELECT event_ids[n], tipos[n], versoes_schema[n], timestamps[n], origens[n], correlacao_ids[n], payloads[n],
            stored_criado_em, tenant_ids[n], company_ids[n], aggregate_types[n], aggregate_keys[n],
            aggregate_sequences[n], causation_ids[n], traceparents[n], tracestates[n], digests[n]
        FROM pg_catalog.generate_series(1, pg_catalog.cardinality(event_ids)) AS n
        WHERE (SELECT true FROM core.event_key e WHERE e.event_id = event_ids[n]) IS NULL
        RETURNING event_log.event_id, event_log.sequence_number)
    SELECT pg_catalog.array_agg(f.event_id), pg_catalog.array_agg(f.sequence_number) INTO stored_ids, stored_sequences
    FROM fresh f;
    COMMIT;
    SELECT r.revision INTO registry_revision FROM core.registry_revision r;
    stored_criado_em := stored_criado_em::timestamptz(2); -- as the column rounds it
    IF late THEN
        PERFORM core.event_log_flush();
    END IF;
END
$$;$variant$),
('converting', 'event_append_one', $variant$CREATE OR REPLACE PROCEDURE core.event_append_one(
    IN new_event_id uuid, IN new_tipo text, IN new_versao_schema text, IN new_timestamp timestamptz, IN new_origem text,
    IN new_correlacao_id uuid, IN new_payload jsonb, IN new_tenant_id text, IN new_company_id text,
    IN new_aggregate_type text, IN new_aggregate_key text, IN new_aggregate_sequence bigint, IN new_causation_id uuid,
    IN new_traceparent text, IN new_tracestate text, IN new_digest text,
    IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean,
    OUT stored_sequence bigint, OUT stored_criado_em timestamptz, OUT registry_revision bigint)
    LANGUAGE plpgsql AS $$
DECLARE
    late   boolean := false;
    unused text;
BEGIN
    IF flush_late OR lock_timeout_ms IS NOT NULL THEN
        IF lock_timeout_ms IS NOT NULL THEN
            IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
                COMMIT;
                SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
            END IF;
            PERFORM core.event_log_settle(lock_timeout_ms, durable, stay);
        END IF;
        late := flush_late AND pg_catalog.current_setting('synchronous_standby_names') = '';
        IF late THEN
            unused := pg_catalog.set_config('synchronous_commit', 'off', true);
        END IF;
    END IF;
    PERFORM FROM ONLY core.event_log WHERE false; LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    stored_criado_em := pg_catalog.clock_timestamp(); -- as above; inside the INSERT it would cost a layer of its plan
    INSERT INTO core.event_log (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em,
        tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate,
        digest)
    SELECT new_event_id, new_tipo, new_versao_schema, new_timestamp, new_origem, new_correlacao_id, new_payload,
        stored_criado_em, new_tenant_id, new_company_id, new_aggregate_type, new_aggregate_key,
        new_aggregate_sequence, new_causation_id, new_traceparent, new_tracestate, new_digest
    WHERE NOT EXISTS (SELECT FROM core.event_log e WHERE e.event_id = new_event_id)
    RETURNING event_log.sequence_number, event_log.criado_em, (SELECT r.revision FROM core.registry_revision r)
        INTO stored_sequence, stored_criado_em, registry_revision;
    COMMIT;
    IF late OR stored_sequence IS NULL THEN
        IF stored_sequence IS NULL THEN
            SELECT r.revision INTO registry_revision FROM core.registry_revision r;
        END IF;
        IF late THEN -- core.event_log_flush, without the price of a call
            IF pg_catalog.current_setting('synchronous_commit') = 'off' THEN
                unused := pg_catalog.set_config('synchronous_commit', 'on', true);
            END IF;
            unused := pg_catalog.pg_logical_emit_message(true, 'trilha', '');
        END IF;
    END IF;
END
$$;$variant$),
('partitioned', 'event_append_one', $variant$CREATE OR REPLACE PROCEDURE core.event_append_one(
    IN new_event_id uuid, IN new_tipo text, IN new_versao_schema text, IN new_timestamp timestamptz, IN new_origem text,
    IN new_correlacao_id uuid, IN new_payload jsonb, IN new_tenant_id text, IN new_company_id text,
    IN new_aggregate_type text, IN new_aggregate_key text, IN new_aggregate_sequence bigint, IN new_causation_id uuid,
    IN new_traceparent text, IN new_tracestate text, IN new_digest text,
    IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean,
    OUT stored_sequence bigint, OUT stored_criado_em timestamptz, OUT registry_revision bigint)
    LANGUAGE plpgsql AS $$
DECLARE
    late   boolean := false;
    unused text;
BEGIN
    IF flush_late OR lock_timeout_ms IS NOT NULL THEN
        IF lock_timeout_ms IS NOT NULL THEN
            IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
                COMMIT;
                SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
            END IF;
            PERFORM core.event_log_settle(lock_timeout_ms, durable, stay);
        END IF;
        late := flush_late AND pg_catalog.current_setting('synchronous_standby_names') = '';
        IF late THEN
            unused := pg_catalog.set_config('synchronous_commit', 'off', true);
        END IF;
    END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    stored_criado_em := pg_catalog.clock_timestamp(); -- as above; inside the INSERT it would cost a layer of its plan
    INSERT INTO core.event_log (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em,
        tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate,
        digest)
    SELECT new_event_id, new_tipo, new_versao_schema, new_timestamp, new_origem, new_correlacao_id, new_payload,
        stored_criado_em, new_tenant_id, new_company_id, new_aggregate_type, new_aggregate_key,
        new_aggregate_sequence, new_causation_id, new_traceparent, new_tracestate, new_digest
    WHERE NOT EXISTS (SELECT FROM core.event_key e WHERE e.event_id = new_event_id)
    RETURNING event_log.sequence_number, event_log.criado_em, (SELECT r.revision FROM core.registry_revision r)
        INTO stored_sequence, stored_criado_em, registry_revision;
    COMMIT;
    IF late OR stored_sequence IS NULL THEN
        IF stored_sequence IS NULL THEN
            SELECT r.revision INTO registry_revision FROM core.registry_revision r;
        END IF;
        IF late THEN -- core.event_log_flush, without the price of a call
            IF pg_catalog.current_setting('synchronous_commit') = 'off' THEN
                unused := pg_catalog.set_config('synchronous_commit', 'on', true);
            END IF;
            unused := pg_catalog.pg_logical_emit_message(true, 'trilha', '');
        END IF;
    END IF;
END
$$;$variant$),
('converting', 'event_append_one_sealed', $variant$CREATE OR REPLACE PROCEDURE core.event_append_one_sealed(
    IN new_event_id uuid, IN new_tipo text, IN new_versao_schema text, IN new_timestamp timestamptz, IN new_origem text,
    IN new_correlacao_id uuid, IN new_payload jsonb, IN new_tenant_id text, IN new_company_id text,
    IN new_aggregate_type text, IN new_aggregate_key text, IN new_aggregate_sequence bigint, IN new_causation_id uuid,
    IN new_traceparent text, IN new_tracestate text, IN new_digest text, IN new_sealed text,
    IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean,
    OUT stored_sequence bigint, OUT stored_criado_em timestamptz, OUT registry_revision bigint)
    LANGUAGE plpgsql AS $$
DECLARE
    late   boolean := false;
    unused text;
BEGIN
    IF flush_late OR lock_timeout_ms IS NOT NULL THEN
        IF lock_timeout_ms IS NOT NULL THEN
            IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
                COMMIT;
                SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
            END IF;
            PERFORM core.event_log_settle(lock_timeout_ms, durable, stay);
        END IF;
        late := flush_late AND pg_catalog.current_setting('synchronous_standby_names') = '';
        IF late THEN
            unused := pg_catalog.set_config('synchronous_commit', 'off', true);
        END IF;
    END IF;
    PERFORM FROM ONLY core.event_log WHERE false; LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    stored_criado_em := pg_catalog.clock_timestamp();
    INSERT INTO core.event_log (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em,
        tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate,
        digest, sealed)
    SELECT new_event_id, new_tipo, new_versao_schema, new_timestamp, new_origem, new_correlacao_id, new_payload,
        stored_criado_em, new_tenant_id, new_company_id, new_aggregate_type, new_aggregate_key,
        new_aggregate_sequence, new_causation_id, new_traceparent, new_tracestate, new_digest, new_sealed
    WHERE NOT EXISTS (SELECT FROM core.event_log e WHERE e.event_id = new_event_id)
    RETURNING event_log.sequence_number, event_log.criado_em, (SELECT r.revision FROM core.registry_revision r)
        INTO stored_sequence, stored_criado_em, registry_revision;
    COMMIT;
    IF late OR stored_sequence IS NULL THEN
        IF stored_sequence IS NULL THEN
            SELECT r.revision INTO registry_revision FROM core.registry_revision r;
        END IF;
        IF late THEN
            IF pg_catalog.current_setting('synchronous_commit') = 'off' THEN
                unused := pg_catalog.set_config('synchronous_commit', 'on', true);
            END IF;
            unused := pg_catalog.pg_logical_emit_message(true, 'trilha', '');
        END IF;
    END IF;
END
$$;$variant$),
('partitioned', 'event_append_one_sealed', $variant$CREATE OR REPLACE PROCEDURE core.event_append_one_sealed(
    IN new_event_id uuid, IN new_tipo text, IN new_versao_schema text, IN new_timestamp timestamptz, IN new_origem text,
    IN new_correlacao_id uuid, IN new_payload jsonb, IN new_tenant_id text, IN new_company_id text,
    IN new_aggregate_type text, IN new_aggregate_key text, IN new_aggregate_sequence bigint, IN new_causation_id uuid,
    IN new_traceparent text, IN new_tracestate text, IN new_digest text, IN new_sealed text,
    IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean,
    OUT stored_sequence bigint, OUT stored_criado_em timestamptz, OUT registry_revision bigint)
    LANGUAGE plpgsql AS $$
DECLARE
    late   boolean := false;
    unused text;
BEGIN
    IF flush_late OR lock_timeout_ms IS NOT NULL THEN
        IF lock_timeout_ms IS NOT NULL THEN
            IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
                COMMIT;
                SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
            END IF;
            PERFORM core.event_log_settle(lock_timeout_ms, durable, stay);
        END IF;
        late := flush_late AND pg_catalog.current_setting('synchronous_standby_names') = '';
        IF late THEN
            unused := pg_catalog.set_config('synchronous_commit', 'off', true);
        END IF;
    END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    stored_criado_em := pg_catalog.clock_timestamp();
    INSERT INTO core.event_log (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em,
        tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate,
        digest, sealed)
    SELECT new_event_id, new_tipo, new_versao_schema, new_timestamp, new_origem, new_correlacao_id, new_payload,
        stored_criado_em, new_tenant_id, new_company_id, new_aggregate_type, new_aggregate_key,
        new_aggregate_sequence, new_causation_id, new_traceparent, new_tracestate, new_digest, new_sealed
    WHERE NOT EXISTS (SELECT FROM core.event_key e WHERE e.event_id = new_event_id)
    RETURNING event_log.sequence_number, event_log.criado_em, (SELECT r.revision FROM core.registry_revision r)
        INTO stored_sequence, stored_criado_em, registry_revision;
    COMMIT;
    IF late OR stored_sequence IS NULL THEN
        IF stored_sequence IS NULL THEN
            SELECT r.revision INTO registry_revision FROM core.registry_revision r;
        END IF;
        IF late THEN
            IF pg_catalog.current_setting('synchronous_commit') = 'off' THEN
                unused := pg_catalog.set_config('synchronous_commit', 'on', true);
            END IF;
            unused := pg_catalog.pg_logical_emit_message(true, 'trilha', '');
        END IF;
    END IF;
END
$$;$variant$),
('converting', 'event_append_sealed', $variant$CREATE OR REPLACE PROCEDURE core.event_append_sealed(
    IN event_ids uuid[], IN tipos text[], IN versoes_schema text[], IN timestamps timestamptz[], IN origens text[],
    IN correlacao_ids uuid[], IN payloads jsonb[], IN tenant_ids text[], IN company_ids text[],
    IN aggregate_types text[], IN aggregate_keys text[], IN aggregate_sequences bigint[], IN causation_ids uuid[],
    IN traceparents text[], IN tracestates text[], IN digests text[], IN sealed_values text[],
    IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean,
    OUT stored_ids uuid[], OUT stored_sequences bigint[], OUT stored_criado_em timestamptz, OUT registry_revision bigint)
    LANGUAGE plpgsql AS $$
DECLARE
    late   CONSTANT boolean := flush_late AND pg_catalog.current_setting('synchronous_standby_names') = '';
    unused text;
BEGIN
    IF lock_timeout_ms IS NOT NULL THEN
        IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
            COMMIT;
            SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
        END IF;
        PERFORM core.event_log_settle(lock_timeout_ms, durable, stay);
    END IF;
    IF late THEN
        unused := pg_catalog.set_config('synchronous_commit', 'off', true);
    END IF;
    PERFORM FROM ONLY core.event_log WHERE false; LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    stored_criado_em := pg_catalog.clock_timestamp();
    WITH fresh AS (
        INSERT INTO core.event_log (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em,
            tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent,
            tracestate, digest, sealed)
        SELECT event_ids[n], tipos[n], versoes_schema[n], timestamps[n], origens[n], correlacao_ids[n], payloads[n],
            stored_criado_em, tenant_ids[n], company_ids[n], aggregate_types[n], aggregate_keys[n],
            aggregate_sequences[n], causation_ids[n], traceparents[n], tracestates[n], digests[n], sealed_values[n]
        FROM pg_catalog.generate_series(1, pg_catalog.cardinality(event_ids)) AS n
        WHERE (SELECT true FROM core.event_log e WHERE e.event_id = event_ids[n]) IS NULL
        RETURNING event_log.event_id, event_log.sequence_number)
    SELECT pg_catalog.array_agg(f.event_id), pg_catalog.array_agg(f.sequence_number) INTO stored_ids, stored_sequences
    FROM fresh f;
    COMMIT;
    SELECT r.revision INTO registry_revision FROM core.registry_revision r;
    stored_criado_em := stored_criado_em::timestamptz(2);
    IF late THEN
        PERFORM core.event_log_flush();
    END IF;
END
$$;$variant$),
('partitioned', 'event_append_sealed', $variant$CREATE OR REPLACE PROCEDURE core.event_append_sealed(
    IN event_ids uuid[], IN tipos text[], IN versoes_schema text[], IN timestamps timestamptz[], IN origens text[],
    IN correlacao_ids uuid[], IN payloads jsonb[], IN tenant_ids text[], IN company_ids text[],
    IN aggregate_types text[], IN aggregate_keys text[], IN aggregate_sequences bigint[], IN causation_ids uuid[],
    IN traceparents text[], IN tracestates text[], IN digests text[], IN sealed_values text[],
    IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean,
    OUT stored_ids uuid[], OUT stored_sequences bigint[], OUT stored_criado_em timestamptz, OUT registry_revision bigint)
    LANGUAGE plpgsql AS $$
DECLARE
    late   CONSTANT boolean := flush_late AND pg_catalog.current_setting('synchronous_standby_names') = '';
    unused text;
BEGIN
    IF lock_timeout_ms IS NOT NULL THEN
        IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
            COMMIT;
            SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
        END IF;
        PERFORM core.event_log_settle(lock_timeout_ms, durable, stay);
    END IF;
    IF late THEN
        unused := pg_catalog.set_config('synchronous_commit', 'off', true);
    END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    stored_criado_em := pg_catalog.clock_timestamp();
    WITH fresh AS (
        INSERT INTO core.event_log (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em,
            tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent,
            tracestate, digest, sealed)
        SELECT event_ids[n], tipos[n], versoes_schema[n], timestamps[n], origens[n], correlacao_ids[n], payloads[n],
            stored_criado_em, tenant_ids[n], company_ids[n], aggregate_types[n], aggregate_keys[n],
            aggregate_sequences[n], causation_ids[n], traceparents[n], tracestates[n], digests[n], sealed_values[n]
        FROM pg_catalog.generate_series(1, pg_catalog.cardinality(event_ids)) AS n
        WHERE (SELECT true FROM core.event_key e WHERE e.event_id = event_ids[n]) IS NULL
        RETURNING event_log.event_id, event_log.sequence_number)
    SELECT pg_catalog.array_agg(f.event_id), pg_catalog.array_agg(f.sequence_number) INTO stored_ids, stored_sequences
    FROM fresh f;
    COMMIT;
    SELECT r.revision INTO registry_revision FROM core.registry_revision r;
    stored_criado_em := stored_criado_em::timestamptz(2);
    IF late THEN
        PERFORM core.event_log_flush();
    END IF;
END
$$;$variant$),
('partitioned', 'event_position_of', $variant$CREATE OR REPLACE FUNCTION core.event_position_of(p_id uuid) RETURNS SETOF core.event_position LANGUAGE sql STABLE AS $$
    SELECT * FROM core.partition_event_position_of($1)
$$;$variant$),
('partitioned', 'events_after', $variant$CREATE OR REPLACE FUNCTION core.events_after(p_after bigint, p_limit bigint) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT * FROM core.partition_events_after($1, $2)
$$;$variant$),
('partitioned', 'events_after_cursors', $variant$CREATE OR REPLACE FUNCTION core.events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT * FROM core.partition_events_after_cursors($1, $2, $3)
$$;$variant$),
('partitioned', 'events_of_type', $variant$CREATE OR REPLACE FUNCTION core.events_of_type(p_type text, p_after bigint, p_limit bigint) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT * FROM core.partition_events_after_cursors(ARRAY[$1], ARRAY[$2], $3)
$$;$variant$),
('partitioned', 'events_of_types', $variant$CREATE OR REPLACE FUNCTION core.events_of_types(p_types text[], p_after bigint, p_limit bigint) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT * FROM core.partition_events_after_cursors($1, pg_catalog.array_fill($2, ARRAY[pg_catalog.cardinality($1)]), $3)
$$;$variant$),
('partitioned', 'events_with_ids', $variant$CREATE OR REPLACE FUNCTION core.events_with_ids(p_ids uuid[]) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT * FROM core.partition_events_with_ids($1)
$$;$variant$),
('partitioned', 'newest_event', $variant$CREATE OR REPLACE FUNCTION core.newest_event() RETURNS TABLE (sequence_number bigint, event_id uuid) LANGUAGE sql STABLE AS $$
    SELECT * FROM core.partition_newest_event()
$$;$variant$)
$_$;
CREATE FUNCTION core.partition_views() RETURNS SETOF pg_class
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT v.* FROM pg_class v WHERE v.relkind = 'v' AND v.oid IN (SELECT r.ev_class FROM pg_depend d JOIN pg_rewrite r ON r.oid = d.objid
        WHERE d.classid = 'pg_rewrite'::regclass AND d.refclassid = 'pg_class'::regclass AND d.refobjid = 'core.event_log'::regclass) ORDER BY v.oid
$$;
CREATE FUNCTION core.progress_for_older_holder() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM core.consumer_progress p WHERE p.colonia = NEW.colonia) THEN RETURN NULL; END IF;
    INSERT INTO core.dead_letter_queue (event_id, sequence_number, colonia, mensagem_erro, tentativas, status, resolvido_em)
    SELECT p.event_id, p.sequence_number, p.colonia, 'no failure: a concurrent consumer has handled this event', 0, 'resolved', clock_timestamp()
    FROM core.consumer_progress p JOIN core.cursor_anchor a ON a.colonia = p.colonia AND a.tipo = p.tipo
    WHERE p.colonia = NEW.colonia AND p.tipo = ANY (NEW.types) AND p.finished AND p.sequence_number > a.last_sequence
        AND a.last_sequence >= a.progress_after AND EXISTS (SELECT FROM core.event_position e WHERE e.sequence_number = p.sequence_number AND e.event_id = p.event_id)
    ON CONFLICT (event_id, colonia) DO NOTHING;
    RETURN NULL;
END
$$;
CREATE FUNCTION core.receiver_history() RETURNS TABLE(went_back_at timestamp with time zone, receives boolean)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
    SELECT (SELECT min(coalesce(least((SELECT min(s.newest_at) FROM core.restore_step s WHERE s.id > a.previous_id AND s.id < a.id),
            (SELECT min(c.newest_at) FROM core.identity_change c WHERE c.after_step >= a.previous_id AND c.after_step < a.id)), a.previous_at))
        FROM (SELECT s.id, s.at, lag(s.id) OVER w AS previous_id, lag(s.at) OVER w AS previous_at FROM core.restore_step s
            WHERE s.action IN ('installed', 'finished', 'acknowledged') WINDOW w AS (ORDER BY s.id)) a WHERE a.at > now() - interval '7 days'),
        EXISTS (SELECT FROM core.event_log e WHERE e.aggregate_sequence IS NOT NULL)
$$;
CREATE FUNCTION core.refuse_archived_id() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    IF pg_catalog.current_setting('transaction_isolation') OPERATOR(pg_catalog.=) 'read committed' THEN
        PERFORM FROM inserted n WHERE (SELECT a.sequence_number FROM core.archived_event a WHERE a.event_id OPERATOR(pg_catalog.=) n.event_id)
            OPERATOR(pg_catalog.<>) n.sequence_number;
    ELSE
        PERFORM FROM inserted n WHERE (SELECT pg_catalog.min(e.sequence_number) FROM core.event_position e WHERE e.event_id OPERATOR(pg_catalog.=) n.event_id)
            OPERATOR(pg_catalog.<>) n.sequence_number;
    END IF;
    IF NOT FOUND THEN RETURN NULL; END IF;
    RAISE EXCEPTION 'duplicate key value violates unique constraint "event_log_event_id_key"' USING ERRCODE = 'unique_violation',
        DETAIL = 'An archived event has this event_id.', SCHEMA = 'core', TABLE = 'event_log', CONSTRAINT = 'event_log_event_id_key';
END
$$;
CREATE FUNCTION core.refuse_change() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    IF TG_OP = 'DELETE' AND TG_TABLE_NAME IN ('event_log', 'event_key') AND has_table_privilege('core.archive_part', 'UPDATE') THEN
        IF EXISTS (SELECT FROM core.archive_part p WHERE p.removing_xid = pg_current_xact_id()) THEN RETURN NULL; END IF;
    END IF;
    RAISE EXCEPTION '%.% is append-only: % is refused', TG_TABLE_SCHEMA, TG_TABLE_NAME, TG_OP
        USING ERRCODE = 'insufficient_privilege';
END
$$;
CREATE FUNCTION core.refuse_obstacles(p_operation text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    obstacle CONSTANT text := (SELECT min(a.finding) FROM core.log_attachments(p_operation) a WHERE a.kind IN ('obstacle', 'column'));
BEGIN
    IF obstacle IS NOT NULL THEN RAISE EXCEPTION '%', obstacle USING ERRCODE = CASE p_operation WHEN 'convert' THEN 'TL040' ELSE 'TL064' END; END IF;
END
$$;
CREATE FUNCTION core.registry_forget_applied() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    UPDATE core.registry_applied SET applied = '' WHERE applied <> '';
    RETURN NULL;
END
$$;
CREATE FUNCTION core.request_create(p_colonia text, p_user text, OUT request bigint, OUT listening boolean) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    request := nextval('core.fencing_token');
    INSERT INTO core.reprocess_request (request, colonia, grupo, user_name)
    SELECT request_create.request, l.colonia, l.grupo, p_user FROM core.consumer_lease l
    WHERE l.colonia = p_colonia AND l.expires_at > clock_timestamp();
    listening := FOUND;
END
$$;
CREATE FUNCTION core.request_progress(p_colonia text, p_grupo text, p_token bigint, p_reprocessados bigint, p_failed bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    UPDATE core.reprocess_request SET reprocessados = coalesce(reprocessados, 0) + p_reprocessados, failed = p_failed
    WHERE colonia = p_colonia AND grupo = p_grupo AND status IN ('open', 'taken') AND status = 'taken' AND token = p_token
$$;
CREATE FUNCTION core.request_settle(p_colonia text, p_grupo text, p_token bigint, p_reprocessados bigint, p_failed bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    PERFORM 1 FROM core.consumer_lease WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token FOR SHARE;
    IF NOT FOUND THEN RETURN false; END IF;
    UPDATE core.reprocess_request SET status = 'done', reprocessados = coalesce(reprocessados, 0) + p_reprocessados, failed = p_failed, done_at = clock_timestamp()
    WHERE colonia = p_colonia AND grupo = p_grupo AND status IN ('open', 'taken') AND status = 'taken' AND token = p_token;
    RETURN true;
END
$$;
CREATE FUNCTION core.request_take(p_colonia text, p_grupo text, p_token bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    newest bigint;
BEGIN
    PERFORM 1 FROM core.consumer_lease WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token FOR SHARE;
    IF NOT FOUND THEN RETURN NULL; END IF;
    WITH taken AS (UPDATE core.reprocess_request r SET status = 'taken', token = p_token
        WHERE r.colonia = p_colonia AND r.grupo = p_grupo AND r.status IN ('open', 'taken') RETURNING r.request)
    SELECT coalesce(max(t.request), 0) INTO newest FROM taken t;
    RETURN newest;
END
$$;
CREATE FUNCTION core.request_waiting(p_colonia text, p_grupo text, p_token bigint) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT max(r.request) FROM core.reprocess_request r
    WHERE r.colonia = p_colonia AND r.grupo = p_grupo AND r.status IN ('open', 'taken') AND (r.status = 'open' OR r.token <> p_token)
$$;
CREATE FUNCTION core.request_withdraw(p_request bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    UPDATE core.reprocess_request r SET status = 'withdrawn' WHERE r.request = p_request AND r.status = 'open';
    RETURN FOUND;
END
$$;
CREATE FUNCTION core.require_dead_letter_event() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    IF NEW.sequence_number <= core.archive_horizon() THEN LOCK TABLE core.archive_part IN ROW EXCLUSIVE MODE; END IF;
    IF EXISTS (SELECT FROM core.event_position e WHERE e.event_id = NEW.event_id) THEN RETURN NULL; END IF;
    RAISE EXCEPTION 'insert or update on table "dead_letter_queue" violates foreign key constraint "dead_letter_queue_event_id_fkey"'
        USING ERRCODE = 'foreign_key_violation', SCHEMA = 'core', TABLE = 'dead_letter_queue', CONSTRAINT = 'dead_letter_queue_event_id_fkey';
END
$$;
CREATE FUNCTION core.require_standby() RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    IF current_setting('synchronous_standby_names') = '' THEN RETURN false; END IF;
    PERFORM set_config('client_min_messages', 'warning', true);
    IF current_setting('synchronous_commit') IN ('off', 'local') THEN PERFORM set_config('synchronous_commit', 'on', true); END IF;
    IF pg_current_xact_id_if_assigned() IS NULL AND NOT current_setting('transaction_read_only')::boolean THEN
        BEGIN
            PERFORM pg_logical_emit_message(true, 'trilha', '');
        EXCEPTION WHEN OTHERS THEN -- a hosted server may refuse that function
            PERFORM lo_unlink(lo_create(0));
        END;
    END IF;
    RETURN true;
END
$$;
CREATE FUNCTION core.resolve_erased_letter() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    NEW.status := 'resolved';
    NEW.resolvido_em := clock_timestamp();
    RETURN NEW;
END
$$;
CREATE FUNCTION core.restore_apply(p_action text, p_user text, p_reason text, p_next bigint) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    AS $$
DECLARE
    minimum bigint;
    newest timestamptz;
BEGIN
    IF p_action = 'started' THEN
        LOCK TABLE core.consumer_lease IN SHARE ROW EXCLUSIVE MODE;
        -- A consumer that was working when the backup was taken did not crash, so it uses no attempt.
        UPDATE core.consumer_lease l SET holder = 'trilha restore', token = core.fencing_token_next(), working_token = NULL, running_sequence = NULL,
            running_since = NULL, expires_at = CASE WHEN l.grupo LIKE 'live %' THEN '-infinity' ELSE '9999-12-31 00:00:00+00' END::timestamptz;
        UPDATE core.dead_letter_lease SET token = core.fencing_token_next(), expires_at = '-infinity', last_attempt = false;
        newest := coalesce((SELECT s.newest_at FROM core.restore_state() s), core.newest_write());
    ELSIF p_action = 'finished' THEN
        UPDATE core.consumer_lease SET expires_at = '-infinity' WHERE holder = 'trilha restore';
        PERFORM core.identity_notice(false); -- a failover during the restore
    END IF;
    IF core.partition_layout() <> 'plain' THEN LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE; END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    PERFORM core.restore_sequences(true);
    IF p_action = 'started' AND p_next IS NULL THEN p_next := core.jump_target(core.partition_last_number()); END IF;
    IF p_action IN ('started', 'finished') THEN
        minimum := greatest(p_next, coalesce(pg_sequence_last_value('core.event_log_sequence_number_seq'), 0) + 1);
        IF minimum > 1 THEN PERFORM core.event_log_jump(minimum); END IF;
    END IF;
    INSERT INTO core.restore_step (id, action, identity, next_sequence, newest_at, user_name)
    VALUES ((SELECT coalesce(max(s.id), 0) + 1 FROM core.restore_step s), p_action, core.restore_identity(), minimum, newest, p_user);
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES ('restore', 'event-log', 'Updated', 'trilha.restore.' || p_action, p_user,
        jsonb_strip_nulls(jsonb_build_object('reason', p_reason, 'next_sequence', minimum::text)));
END
$$;
CREATE FUNCTION core.restore_identity() RETURNS text
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    cluster text;
    timeline bigint;
BEGIN
    BEGIN
        cluster := (pg_control_system()).system_identifier;
    EXCEPTION WHEN OTHERS THEN NULL;
    END;
    BEGIN
        timeline := ('x' || left(pg_walfile_name('0/1'), 8))::bit(32)::bigint; -- any position is named with the current timeline
    EXCEPTION WHEN OTHERS THEN
        -- From a promotion until its first checkpoint, only the recovery record has the new timeline. That checkpoint clears it, so it is read first.
        BEGIN
            timeline := nullif((pg_control_recovery()).min_recovery_end_timeline, 0);
        EXCEPTION WHEN OTHERS THEN NULL;
        END;
        BEGIN
            timeline := greatest(timeline, (pg_control_checkpoint()).timeline_id);
        EXCEPTION WHEN OTHERS THEN NULL;
        END;
    END;
    RETURN concat_ws(', ', 'system ' || cluster, 'timeline ' || timeline,
        'database ' || (SELECT d.oid FROM pg_database d WHERE d.datname = current_database()), 'table ' || 'core.restore_step'::regclass::oid);
END
$$;
CREATE FUNCTION core.restore_sequences(p_move boolean) RETURNS bigint
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT count(*) FILTER (WHERE core.sequence_advance(t.name::regclass, t.id, p_move))
    FROM (VALUES ('core.event_log', 'sequence_number'), ('core.audit_log', 'id'), ('core.dead_letter_queue', 'id'), ('core.event_type_version', 'seq'),
        ('core.reprocess_request', 'id')) t (name, id)
$$;
CREATE FUNCTION core.restore_state() RETURNS TABLE(started_at timestamp with time zone, started_by text, newest_at timestamp with time zone, recorded_identity text, current_identity text, next_sequence bigint, sequences_behind bigint, grants bigint, highest_reported bigint)
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    AS $$
    SELECT o.at, o.user_name, coalesce(o.newest_at, u.newest_at), coalesce(u.previous, i.present), i.present,
        greatest((SELECT max(s.next_sequence) FROM core.restore_step s), (SELECT max(c.next_sequence) FROM core.identity_change c)),
        core.restore_sequences(false), 0::bigint, NULL::bigint
    FROM core.restore_identity() i (present) LEFT JOIN LATERAL core.identity_unanswered(i.present) u ON true
    LEFT JOIN core.restore_step o ON o.action = 'started' AND o.id = (SELECT max(x.id) FROM core.restore_step x WHERE x.action IN ('started', 'finished'))
$$;
CREATE FUNCTION core.sequence_advance(p_table regclass, p_column text, p_move boolean) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    counter regclass := pg_get_serial_sequence(p_table::text, p_column);
    largest bigint;
BEGIN
    EXECUTE format('SELECT max(%I) FROM %s', p_column, p_table) INTO largest;
    IF p_table = 'core.event_log'::regclass AND (SELECT c.relkind FROM pg_class c WHERE c.oid = p_table) = 'p' THEN
        SELECT greatest(largest, max(p.first_sequence)) INTO largest FROM core.event_log_partition p WHERE p.month IS NOT NULL;
    END IF;
    IF counter IS NULL OR (largest > coalesce(pg_sequence_last_value(counter), 0)) IS NOT TRUE THEN RETURN false; END IF;
    IF p_move THEN PERFORM setval(counter, largest); END IF;
    RETURN true;
END
$$;
CREATE FUNCTION core.sequence_guard() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    PERFORM core.sequence_advance(TG_RELID, TG_ARGV[0], true);
    RETURN NULL;
END
$$;
CREATE FUNCTION core.take_event_log_turn() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    AS $$
DECLARE
    quiet  pg_catalog.text;
    unused pg_catalog.text;
BEGIN
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    IF pg_catalog.current_setting('idle_in_transaction_session_timeout') OPERATOR(pg_catalog.=) '30s'
        AND pg_catalog.current_setting('trilha.log_checked', true) OPERATOR(pg_catalog.=) 'core.restore_step'::pg_catalog.regclass::pg_catalog.oid::pg_catalog.text THEN
        RETURN NULL;
    END IF;
    quiet := pg_catalog.current_setting('idle_in_transaction_session_timeout');
    IF quiet OPERATOR(pg_catalog.=) '0' OR quiet::pg_catalog.interval OPERATOR(pg_catalog.>) pg_catalog.make_interval(secs => 30) THEN
        unused := pg_catalog.set_config('idle_in_transaction_session_timeout', '30s', true);
    END IF;
    IF (pg_catalog.current_setting('trilha.log_checked', true) OPERATOR(pg_catalog.=) 'core.restore_step'::pg_catalog.regclass::pg_catalog.oid::pg_catalog.text)
        IS NOT TRUE THEN
        IF pg_catalog.current_setting('session_replication_role') OPERATOR(pg_catalog.<>) 'replica' OR pg_catalog.current_query() IS NOT NULL THEN
            PERFORM core.identity_notice(true);
        END IF;
        PERFORM core.sequence_advance(TG_RELID, 'sequence_number', true),
            pg_catalog.set_config('trilha.log_checked', 'core.restore_step'::pg_catalog.regclass::pg_catalog.oid::pg_catalog.text, false);
    END IF;
    RETURN NULL;
END
$$;
CREATE FUNCTION core.tenant_audit_write(tenant_id text, entity text, entity_id text, change_type text, action text, user_name text DEFAULT NULL::text, metadata jsonb DEFAULT NULL::jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    IF coalesce(length(tenant_id), 0) NOT BETWEEN 1 AND 255 THEN
        RAISE EXCEPTION 'the tenant of an audit entry must have 1 to 255 characters' USING ERRCODE = 'TL071';
    END IF;
    PERFORM core.audit_write(entity, entity_id, change_type, action, user_name, metadata);
    INSERT INTO core.audit_tenant (tenant_id, audit_id) VALUES (tenant_id, currval('core.audit_log_id_seq'));
END
$$;
CREATE FUNCTION core.trilha_grant(role_name text, duty text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
BEGIN
    IF duty IS NULL OR duty NOT IN ('writer', 'operator', 'reader') THEN
        RAISE EXCEPTION 'a duty is one of %', concat_ws(', ', 'writer', 'operator', 'reader') USING ERRCODE = 'TL001';
    END IF;
    role_name := role_name::name;
    IF role_name IS DISTINCT FROM 'public' AND NOT EXISTS (SELECT FROM pg_roles r WHERE r.rolname = role_name) THEN
        RAISE EXCEPTION 'role "%" does not exist', role_name USING ERRCODE = 'undefined_object';
    END IF;
    PERFORM pg_advisory_xact_lock(7526741208934106113);
    INSERT INTO "core".trilha_duty VALUES ($1, $2, true) ON CONFLICT ON CONSTRAINT trilha_duty_pkey DO UPDATE SET granted = true;
    PERFORM "core".trilha_rights_repair(role_name, NULL);
END
$_$;
CREATE FUNCTION core.trilha_revoke(role_name text, duty text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
BEGIN
    IF duty NOT IN ('writer', 'operator', 'reader', 'extra') THEN
        RAISE EXCEPTION 'a duty is one of %', concat_ws(', ', 'writer', 'operator', 'reader', 'extra') USING ERRCODE = 'TL001';
    END IF;
    role_name := role_name::name;
    PERFORM pg_advisory_xact_lock(7526741208934106113);
    DELETE FROM "core".trilha_duty d WHERE d.role_name = $1 AND d.duty = coalesce($2, d.duty);
    IF NOT FOUND AND role_name IS DISTINCT FROM 'public' AND NOT EXISTS (SELECT FROM pg_roles r WHERE r.rolname = role_name) THEN
        RAISE EXCEPTION 'role "%" does not exist', role_name USING ERRCODE = 'undefined_object';
    END IF;
    INSERT INTO "core".trilha_duty SELECT $1, s.name, false FROM unnest(ARRAY['writer', 'operator', 'reader']) s(name)
    WHERE true AND $1 = 'trilha_' || s.name AND s.name = coalesce($2, s.name);
    IF true AND duty IS NULL AND role_name <> 'public' AND EXISTS (SELECT FROM pg_roles r WHERE r.rolname = role_name)
            AND role_name::name <> (SELECT pg_get_userbyid(c.relowner) FROM pg_class c WHERE c.oid = '"core".trilha_duty'::regclass) THEN
        EXECUTE format('REVOKE ALL ON FUNCTION core.cursors_advance(text, text, bigint, text[], bigint[], uuid[]) FROM %I CASCADE', role_name);
    END IF;
    PERFORM "core".trilha_rights_repair(NULL, role_name);
END
$_$;
CREATE FUNCTION core.trilha_rights_differences(leaving text) RETURNS TABLE(stage integer, role_name text, object text, statement text)
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET quote_all_identifiers TO 'off'
    AS $_$
/* acknowledges nothing */
WITH RECURSIVE manifest(kind, name, duties, privilege, columns) AS (VALUES
    ('table', 'archive_part', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'archived_event', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'event_position', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'archive_aggregate_hash(text, text, text, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'refuse_archived_id()', '', 'EXECUTE', ''),
    ('function', 'require_dead_letter_event()', '', 'EXECUTE', ''),
    ('function', 'archive_prepare()', '', 'EXECUTE', ''),
    ('function', 'archive_plan(bigint, bigint, bigint, text)', '', 'EXECUTE', ''),
    ('function', 'archive_after_remove(bigint)', '', 'EXECUTE', ''),
    ('function', 'archive_before_restore(bigint, bigint)', '', 'EXECUTE', ''),
    ('function', 'archive_remove(bigint, bigint)', '', 'EXECUTE', ''),
    ('function', 'archive_restore_begin(bigint)', '', 'EXECUTE', ''),
    ('function', 'archive_restore_rows(bigint, json)', '', 'EXECUTE', ''),
    ('table', 'archive_claim', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'archive_kinship()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'archive_host()', '', 'EXECUTE', ''),
    ('function', 'archive_confirm_claim(text, text, jsonb, text, text)', '', 'EXECUTE', ''),
    ('function', 'archive_recover_rows(json)', '', 'EXECUTE', ''),
    ('function', 'log_attachments(text)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'log_tables()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'log_publications(oid)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'log_emptied_partition()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'archive_refuse_hiding()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'refuse_obstacles(text)', '', 'EXECUTE', ''),
    ('function', 'archive_begin_step(text)', '', 'EXECUTE', ''),
    ('function', 'archive_require_whole(core.archive_part)', '', 'EXECUTE', ''),
    ('function', 'archive_guard_boundary()', '', 'EXECUTE', ''),
    ('table', 'console_login', 'operator', 'SELECT', ''),
    ('function', 'console_login_store(text, text, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'lease_set_retry(text, text, bigint, text, bigint, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'lease_set_limit(text, text, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'lease_end_once(text, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'request_progress(text, text, bigint, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('table', 'consumer_progress', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'window_begin(text, text, bigint, jsonb, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'window_store(text, text, bigint, bigint, jsonb, jsonb, jsonb)', 'writer', 'EXECUTE', ''),
    ('function', 'window_fence(text, text, bigint, text, bigint, uuid, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'window_report(text, text, bigint, bigint, bigint, bigint, bigint, bigint, bigint, boolean)', 'writer', 'EXECUTE', ''),
    ('function', 'event_finish(text, text, bigint, bigint, text, bigint, uuid, bigint, text, bigint)', 'writer,colony', 'EXECUTE', ''),
    ('function', 'progress_for_older_holder()', '', 'EXECUTE', ''),
    ('table', 'copy_detached', 'writer,operator', 'SELECT', ''),
    ('function', 'copy_detach(boolean, text, text, bigint)', '', 'EXECUTE', ''),
    ('function', 'receiver_history()', 'reader,writer,operator', 'EXECUTE', ''),
    ('table', 'cursor_anchor', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'fencing_token_next()', '', 'EXECUTE', ''),
    ('function', 'lease_is_continuous(text, bigint, bigint, uuid, bigint[])', '', 'EXECUTE', ''),
    ('function', 'lease_renew(text, text, bigint, bigint, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'lease_begin(text, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'lease_record_attempt(text, text, bigint, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'consumer_fail(uuid, bigint, text, text, text, text, bigint, text, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'cursors_check(text, text[])', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'cursor_set(text, text, bigint, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'consumers_status(text)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'dead_letter_last_attempt(bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'cursor_step(text, text, bigint, bigint, text, bigint, uuid, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'cursor_step_at(text, text, bigint, bigint, text, bigint, uuid, tid, tid, tid, bigint)', 'writer', 'EXECUTE', ''),
    ('table', 'dead_letter_queue', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'colony_schema', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'consumer_lease', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'dead_letter_lease', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'reprocess_request', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'handler_guarantee', 'reader,writer,operator', 'SELECT', ''),
    ('sequence', 'fencing_token', '', 'USAGE', ''),
    ('function', 'cursors_read(text, text[])', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'consumers_list(text)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'handlers_list()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'request_create(text, text)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'request_withdraw(bigint)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'dead_letter_reopen(bigint, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'cursors_advance(text, text, bigint, text[], bigint[], uuid[])', 'writer,colony', 'EXECUTE', ''),
    ('function', 'cursors_prepare(text, text)', 'writer', 'EXECUTE', ''),
    ('function', 'cursors_seed(text, text, bigint, text[], bigint[], text, text, text, text, text, jsonb)', 'writer', 'EXECUTE', ''),
    ('function', 'lease_acquire(text, text, text, text[], bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'lease_extend(text, text, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'lease_declare(text, text, bigint, text, text)', 'writer', 'EXECUTE', ''),
    ('function', 'dead_letter_fail(uuid, bigint, text, text, text, text, bigint, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'dead_letter_resolve(uuid, text)', 'writer', 'EXECUTE', ''),
    ('function', 'dead_letters_take(text, text[], bigint[], bigint, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'dead_letter_settle(bigint, bigint, boolean, text, text, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'dead_letter_extend(bigint, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'dead_letters_recover()', 'writer,operator', 'EXECUTE', ''),
    ('function', 'request_waiting(text, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'request_take(text, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'request_settle(text, text, bigint, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'delivery_confirm(text)', 'writer,colony', 'EXECUTE', ''),
    ('table', 'trilha_duty', '', 'SELECT', ''),
    ('function', 'trilha_grant(text, text)', '', 'EXECUTE', ''),
    ('function', 'trilha_revoke(text, text)', '', 'EXECUTE', ''),
    ('function', 'trilha_rights_differences(text)', '', 'EXECUTE', ''),
    ('function', 'trilha_rights_repair(text, text)', '', 'EXECUTE', ''),
    ('function', 'grant_to_backup_roles(regclass, regnamespace)', '', 'EXECUTE', ''),
    ('table', 'erasure_ledger', 'writer,operator', 'SELECT', ''),
    ('table', 'erasure_ledger', 'operator', 'INSERT', 'line_number,line'),
    ('table', 'resealed_value', 'writer,operator', 'SELECT', ''),
    ('table', 'resealed_value', 'operator', 'INSERT', 'subject_id,key_id,event_id,under_key,ciphertext'),
    ('table', 'resealed_value', 'operator', 'DELETE', ''),
    ('table', 'kafka_forward_hold', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'kafka_forward_holds_store(jsonb)', 'writer', 'EXECUTE', ''),
    ('table', 'archive_fingerprint', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'archive_horizon()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'archive_return_keys(json, boolean)', 'writer', 'EXECUTE', ''),
    ('function', 'archive_first_awaited()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'archive_expiry_obstacles()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'archive_add_totals()', '', 'EXECUTE', ''),
    ('function', 'archive_sweep_keys(bigint)', '', 'EXECUTE', ''),
    ('function', 'archive_end_expiry(bigint)', '', 'EXECUTE', ''),
    ('function', 'dead_letters_purgeable(timestamptz, bigint)', 'reader,operator', 'EXECUTE', ''),
    ('function', 'dead_letters_purge(bigint, bigint, text)', 'operator', 'EXECUTE', ''),
    ('table', 'service_instance', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'instance_report(text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'instance_request(text, text, bigint, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'instance_try_report()', 'writer,operator', 'EXECUTE', ''),
    ('table', 'kafka_position', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'kafka_inbox', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'kafka_set_aside', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'kafka_seed(text, text, text, bigint[])', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_claim(text, text, text, bigint, bigint, text)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_advance(text, text, text, bigint, bigint, bigint, bigint, bigint, bigint, boolean, boolean, uuid[], boolean)', 'writer,colony', 'EXECUTE', ''),
    ('function', 'kafka_confirm(jsonb)', '', 'EXECUTE', ''),
    ('function', 'kafka_set_record_aside(text, text, bigint, bigint, text, text)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_note_end(text, bigint, bigint)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'kafka_purge(text, bigint, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('table', 'kafka_type', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'kafka_earlier_type', '', 'SELECT', ''),
    ('table', 'kafka_colony', '', 'SELECT', ''),
    ('table', 'kafka_handled', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'kafka_inbox_name(text, text)', '', 'EXECUTE', ''),
    ('function', 'kafka_seen(text, text, uuid[], bigint[])', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_seen(text, text, uuid[], bigint[], uuid[], uuid[], text[])', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_seed_types(text, text, text, text, text[], bigint[], bigint[])', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_start(text, text, text, bigint, bigint, bigint, bigint, bigint, bigint, bigint, bigint, bigint[], text, text, text[], bigint[])', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_step(text, text, text, bigint, bigint, bigint, bigint, bigint, bigint, bigint, boolean, boolean, bigint[], uuid[], bigint[], boolean)', 'writer,colony', 'EXECUTE', ''),
    ('function', 'kafka_note_problem(text, text, text)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_purge_groups(text, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('table', 'kafka_first_start', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'kafka_note_first_start(text, boolean, jsonb, bigint)', 'writer', 'EXECUTE', ''),
    ('table', 'kafka_partition', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'kafka_pending', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'kafka_failure', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'kafka_lose_pending(text, text, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_forget(text, text, text, bigint, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'kafka_note_failure(text, text, text, text)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_note_survey(jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'kafka_move(text, text, text, bigint, bigint, bigint, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'kafka_note_pending(text, text, text, bigint, jsonb)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_settle_set_aside(text, text, text, bigint, bigint, boolean, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('table', 'kafka_source', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'kafka_handover', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'kafka_feed', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'kafka_topic', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'kafka_unread', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'kafka_note_sources(text)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_carry(text, text, text, jsonb)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_park(text, text, text, boolean)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_take_over(text, text, text, text)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_feed_begin(text, text, bigint, bigint, boolean)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_feed_end(text, text)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_note_topics(jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('table', 'kafka_window', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'kafka_finish(text, text, text, bigint, bigint, bigint, uuid, text, bigint, boolean)', 'writer,colony', 'EXECUTE', ''),
    ('function', 'kafka_window_store(text, text, text, bigint, bigint, jsonb)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_window_remove(text, text, text, bigint, bigint, bigint, jsonb)', 'writer', 'EXECUTE', ''),
    ('function', 'consumer_lag_without_letters(text, text, bigint, bigint)', 'reader,writer,operator', 'EXECUTE', ''),
    ('table', 'trilha_migration', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'event_log', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'event_log', 'writer', 'INSERT', 'event_id,tipo,versao_schema,timestamp,origem,correlacao_id,payload,criado_em'),
    ('table', 'event_log', 'writer', 'INSERT', 'tenant_id,company_id,aggregate_type,aggregate_key,aggregate_sequence'),
    ('table', 'event_log', 'writer', 'INSERT', 'causation_id,traceparent,tracestate,digest'),
    ('sequence', 'event_log_sequence_number_seq', 'writer', 'USAGE', ''),
    ('table', 'event_log_turn', 'writer', 'UPDATE', ''),
    ('function', 'event_append(uuid[], text[], text[], timestamptz[], text[], uuid[], jsonb[], text[], text[], text[], text[], bigint[], uuid[], text[], text[], text[], bigint, boolean, boolean, boolean)', 'writer', 'EXECUTE', ''),
    ('function', 'event_append_one(uuid, text, text, timestamptz, text, uuid, jsonb, text, text, text, text, bigint, uuid, text, text, text, bigint, boolean, boolean, boolean)', 'writer', 'EXECUTE', ''),
    ('function', 'event_log_settle(bigint, boolean, boolean)', 'writer', 'EXECUTE', ''),
    ('function', 'event_log_flush()', 'writer', 'EXECUTE', ''),
    ('function', 'refuse_change()', '', 'EXECUTE', ''),
    ('function', 'take_event_log_turn()', '', 'EXECUTE', ''),
    ('table', 'event_type_version', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'event_type_version', 'writer', 'INSERT', 'tipo,versao,descricao,status,schema'),
    ('table', 'event_type_version', 'writer', 'UPDATE', 'descricao,status'),
    ('sequence', 'event_type_version_seq_seq', 'writer', 'USAGE', ''),
    ('table', 'registry_revision', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'registry_revision', 'writer', 'UPDATE', 'revision'),
    ('table', 'registry_applied', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'registry_applied', 'writer', 'UPDATE', 'applied'),
    ('function', 'registry_forget_applied()', '', 'EXECUTE', ''),
    ('function', 'date_deprecation()', '', 'EXECUTE', ''),
    ('table', 'audit_log', 'operator', 'SELECT', ''),
    ('table', 'audit_log', 'writer,operator', 'INSERT', 'entity,entity_id,change_type,action,user_name,metadata'),
    ('table', 'audit_tenant', 'operator', 'SELECT', ''),
    ('sequence', 'audit_log_id_seq', 'writer,operator', 'USAGE', ''),
    ('table', 'event_key', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'event_log_partition', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'event_log_conversion', '', 'SELECT', ''),
    ('function', 'events_with_ids(uuid[])', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'events_after(bigint, bigint)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'event_position_of(uuid)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'partition_events_with_ids(uuid[])', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'partition_events_after(bigint, bigint)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'partition_event_position_of(uuid)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'events_of_type(text, bigint, bigint)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'events_of_types(text[], bigint, bigint)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'events_after_cursors(text[], bigint[], bigint)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'newest_event()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'partition_open_from()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'partition_newest_event()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'partition_events_after_cursors(text[], bigint[], bigint)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'partition_state()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'partition_maintain()', 'writer,operator', 'EXECUTE', ''),
    ('function', 'keep_event_key()', '', 'EXECUTE', ''),
    ('function', 'partition_layout()', '', 'EXECUTE', ''),
    ('function', 'partition_span()', '', 'EXECUTE', ''),
    ('function', 'partition_last_number()', '', 'EXECUTE', ''),
    ('function', 'partition_month()', '', 'EXECUTE', ''),
    ('function', 'partition_table(integer)', '', 'EXECUTE', ''),
    ('function', 'partition_adapt_routines()', '', 'EXECUTE', ''),
    ('function', 'partition_install_variants(text)', '', 'EXECUTE', ''),
    ('function', 'partition_variants()', '', 'EXECUTE', ''),
    ('function', 'partition_reset_rights(regclass, regrole)', '', 'EXECUTE', ''),
    ('function', 'partition_create(integer)', '', 'EXECUTE', ''),
    ('function', 'partition_end_after(bigint)', '', 'EXECUTE', ''),
    ('function', 'partition_extend(bigint)', '', 'EXECUTE', ''),
    ('function', 'partition_cover(bigint)', '', 'EXECUTE', ''),
    ('function', 'partition_open()', '', 'EXECUTE', ''),
    ('function', 'partition_follows()', '', 'EXECUTE', ''),
    ('function', 'partition_missing()', '', 'EXECUTE', ''),
    ('function', 'follow_publisher()', '', 'EXECUTE', ''),
    ('function', 'partition_lock(text[])', '', 'EXECUTE', ''),
    ('function', 'partition_close()', '', 'EXECUTE', ''),
    ('function', 'partition_outwait_readers()', '', 'EXECUTE', ''),
    ('function', 'partition_drop(bigint)', '', 'EXECUTE', ''),
    ('function', 'partition_views()', '', 'EXECUTE', ''),
    ('function', 'partition_obstacles()', '', 'EXECUTE', ''),
    ('function', 'partition_order_locks()', '', 'EXECUTE', ''),
    ('function', 'partition_parent_statements()', '', 'EXECUTE', ''),
    ('function', 'partition_swap()', '', 'EXECUTE', ''),
    ('function', 'partition_copy_ids(bigint)', '', 'EXECUTE', ''),
    ('function', 'partition_convert(bigint)', '', 'EXECUTE', ''),
    ('table', 'consumer_pause', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'lease_refuse_paused()', '', 'EXECUTE', ''),
    ('function', 'consumer_set_paused(text, boolean, text, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'dead_letters_request(text, jsonb, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('table', 'dead_letter_dismissal', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'consumer_retirement', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'dead_letter_end_dismissal()', '', 'EXECUTE', ''),
    ('function', 'dead_letters_dismiss(text, jsonb, text, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'consumers_retire(text, jsonb, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'consumer_end_retirement()', '', 'EXECUTE', ''),
    ('table', 'restore_step', '', 'SELECT', ''),
    ('function', 'restore_identity()', '', 'EXECUTE', ''),
    ('function', 'restore_sequences(boolean)', '', 'EXECUTE', ''),
    ('function', 'restore_apply(text, text, text, bigint)', '', 'EXECUTE', ''),
    ('function', 'restore_state()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'aggregate_sequence_taken(uuid, text, text, text, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'sequence_advance(regclass, text, boolean)', '', 'EXECUTE', ''),
    ('function', 'sequence_guard()', '', 'EXECUTE', ''),
    ('table', 'identity_change', '', 'SELECT', ''),
    ('function', 'identity_difference(text, text)', '', 'EXECUTE', ''),
    ('function', 'identity_known()', '', 'EXECUTE', ''),
    ('function', 'identity_unanswered(text)', '', 'EXECUTE', ''),
    ('function', 'identity_notice(boolean)', 'writer', 'EXECUTE', ''),
    ('function', 'jump_target(bigint)', '', 'EXECUTE', ''),
    ('function', 'newest_write()', '', 'EXECUTE', ''),
    ('function', 'event_log_jump(bigint)', '', 'EXECUTE', ''),
    ('table', 'outbox_progress', '', 'SELECT', ''),
    ('function', 'outbox_sequence_reused(bigint, uuid, text, text, text, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'outbox_progress_expire(bigint, bigint)', '', 'EXECUTE', ''),
    ('table', 'jump_rule', '', 'SELECT', ''),
    ('function', 'jump_rule_get()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'jump_rule_set(bigint, bigint, text, text)', '', 'EXECUTE', ''),
    ('table', 'event_log', 'writer', 'INSERT', 'sealed'),
    ('function', 'event_append_sealed(uuid[], text[], text[], timestamptz[], text[], uuid[], jsonb[], text[], text[], text[], text[], bigint[], uuid[], text[], text[], text[], text[], bigint, boolean, boolean, boolean)', 'writer', 'EXECUTE', ''),
    ('function', 'event_append_one_sealed(uuid, text, text, timestamptz, text, uuid, jsonb, text, text, text, text, bigint, uuid, text, text, text, text, bigint, boolean, boolean, boolean)', 'writer', 'EXECUTE', ''),
    ('table', 'subject_key', 'writer,operator', 'SELECT', ''),
    ('table', 'subject_key', 'writer,operator', 'INSERT', 'subject_id,key_id,kid,wrapped'),
    ('table', 'subject_key', 'operator', 'INSERT', 'erased_at'),
    ('table', 'subject_key', 'operator', 'UPDATE', 'kid,wrapped,erased_at'),
    ('table', 'subject_key_state', 'writer,operator', 'SELECT', ''),
    ('table', 'subject_key_state', 'writer,operator', 'INSERT', 'name,value'),
    ('table', 'subject_key_state', 'operator', 'UPDATE', 'value'),
    ('table', 'sealed_grant', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'sealed_grant', 'operator', 'INSERT', 'colonia,tipo,granted_by,reason'),
    ('table', 'sealed_grant', 'operator', 'UPDATE', 'granted_by,reason,granted_at'),
    ('table', 'sealed_grant', 'operator', 'DELETE', ''),
    ('function', 'resolve_erased_letter()', '', 'EXECUTE', ''),
    ('function', 'dead_letters_remove_texts(jsonb, text)', 'operator', 'EXECUTE', ''),
    ('function', 'log_has_relayed()', 'writer,operator', 'EXECUTE', ''),
    ('function', 'lease_holder_died(text, text, text)', 'writer', 'EXECUTE', ''),
    ('function', 'consumer_suspects()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'audit_write(text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'require_standby()', 'writer,operator,colony', 'EXECUTE', ''),
    ('function', 'tenant_audit_write(text, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'watcher_answers(integer[], text[], text[], text[], bigint[])', 'reader,writer,operator', 'EXECUTE', ''),
    ('sequence', 'event_log_flushed', '', 'USAGE', ''),
    ('function', 'event_flush_mark(bigint, timestamptz)', '', 'EXECUTE', ''),
    ('function', 'event_log_note_flushed(bigint, timestamptz)', 'writer', 'EXECUTE', ''),
    ('function', 'event_log_is_flushed()', 'reader,writer,operator', 'EXECUTE', '')),
home AS (SELECT n.oid, n.nspowner, n.nspacl, coalesce(b.relowner, quote_ident(current_user)::regrole::oid) AS owner,
        true AND b.oid IS NOT NULL AND obj_description(b.oid, 'pg_class') IS NULL AS created_by_trilha
    FROM pg_namespace n LEFT JOIN pg_class b ON b.relnamespace = n.oid AND b.relname = 'trilha_migration' WHERE n.nspname = 'core'),
last_step AS MATERIALIZED (SELECT s.* FROM jsonb_to_record(coalesce(nullif(current_setting('trilha.last_rights_step', true), '')::jsonb,
    jsonb_build_object('restored', coalesce(to_regclass('"core".trilha_migration')::oid::bigint - to_regprocedure('"core".trilha_rights_repair(text, text)')::oid::bigint BETWEEN 1 AND 100000000, false), 'manifest', (SELECT p.prosrc FROM pg_proc p
    WHERE p.oid = to_regprocedure('"core".trilha_rights_differences(text)') AND strpos(p.prosrc, 'manifest(') > 0)))) s(restored boolean, manifest text)),
listed AS MATERIALIZED (SELECT m.*, k.was_listed, s.restored OR k.was_listed IS NOT TRUE AS is_new,
    CASE WHEN m.kind <> 'function' THEN to_regclass('"core".' || m.name)::oid
        WHEN EXISTS (SELECT FROM pg_proc p WHERE p.proname = split_part(m.name, '(', 1)::name) THEN to_regprocedure('"core".' || m.name)::oid END AS oid
    FROM manifest m, last_step s, LATERAL (SELECT strpos(s.manifest, format('(%L, %L,', m.kind, m.name)) > 0 OFFSET 0) k(was_listed)),
relation(oid, is_new) AS (SELECT l.oid, l.is_new FROM listed l WHERE l.kind <> 'function'
    UNION SELECT c.oid, r.is_new FROM relation r JOIN pg_depend d ON d.refclassid = 'pg_class'::regclass AND d.refobjid = r.oid
        AND d.classid = 'pg_class'::regclass AND d.deptype IN ('a', 'i')
    JOIN pg_class c ON c.oid = d.objid AND (c.relkind = 'S' OR (c.relispartition AND c.relkind IN ('r', 'p')))),
object(is_routine, oid, label, owner, acl, acl_kind, keeps_owner, is_new) AS MATERIALIZED (
    -- Adopted tables keep their owner, and a table's sequence follows the table.
    SELECT false, c.oid, CASE c.relkind WHEN 'S' THEN 'SEQUENCE ' ELSE 'TABLE ' END || c.oid::regclass, c.relowner, c.relacl,
        CASE c.relkind WHEN 'S' THEN 's' ELSE 'r' END::"char",
        c.relname IN ('event_log', 'dead_letter_queue') OR (c.relkind = 'S' AND EXISTS (SELECT FROM pg_depend d
            WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.deptype IN ('a', 'i'))),
        c.oid IN (SELECT r.oid FROM relation r WHERE r.is_new AND r.oid IS NOT NULL)
    FROM pg_class c WHERE c.oid = ANY (ARRAY(SELECT r.oid FROM relation r))
    UNION ALL
    SELECT true, p.oid, 'ROUTINE ' || p.oid::regprocedure, p.proowner, p.proacl, 'f', false,
        p.oid IN (SELECT l.oid FROM listed l WHERE l.is_new AND l.kind = 'function' AND l.oid IS NOT NULL)
    FROM pg_proc p WHERE p.oid = ANY (ARRAY(SELECT l.oid FROM listed l WHERE l.kind = 'function'))),
actual(label, owner, column_name, grantor, grantee, privilege, grantable) AS MATERIALIZED (
    SELECT o.label, o.owner, '', a.* FROM object o, aclexplode(coalesce(o.acl, acldefault(o.acl_kind, o.owner))) a
    UNION ALL
    SELECT o.label, o.owner, t.attname::text COLLATE "default", a.* FROM object o
    JOIN pg_attribute t ON t.attrelid = o.oid AND NOT o.is_routine AND NOT t.attisdropped, aclexplode(t.attacl) a),
recorded(role_name, duty, granted) AS (/* acknowledges nothing */
SELECT d.role_name, d.duty, d.granted FROM "core".trilha_duty d),
holder(role, duty) AS MATERIALIZED (
    SELECT coalesce(r.oid, 0::oid), d.duty FROM recorded d LEFT JOIN pg_roles r ON r.rolname = d.role_name
    WHERE d.granted AND (r.oid IS NOT NULL OR d.role_name = 'public')
    UNION SELECT r.oid, s.duty FROM unnest(ARRAY['writer', 'operator', 'reader']) s(duty) JOIN pg_roles r ON r.rolname = 'trilha_' || s.duty
    WHERE true AND NOT EXISTS (SELECT FROM recorded d WHERE d.role_name = r.rolname AND d.duty = s.duty)
    -- A colony's own role is granted cursors_advance by hand. A role with lease_acquire too is a writer or got a schema-wide GRANT.
    UNION SELECT a.grantee, 'colony' FROM actual a WHERE a.grantee <> 0 AND a.grantee <> a.owner GROUP BY a.grantee
    HAVING bool_or(starts_with(a.label, 'ROUTINE core.cursors_advance(')) AND NOT bool_or(starts_with(a.label, 'ROUTINE core.lease_acquire('))),
earlier_table AS MATERIALIZED (SELECT c.relowner, c.relacl, c.relrowsecurity FROM pg_class c WHERE c.relkind IN ('r', 'p') AND c.oid = ANY (ARRAY(
    SELECT l.oid FROM listed l WHERE l.kind = 'table' AND coalesce(l.was_listed, l.oid < to_regclass('"core".trilha_duty')::oid, true)))),
backup(role) AS MATERIALIZED (
    SELECT r.oid FROM earlier_table t, aclexplode(t.relacl) a, pg_roles r
    WHERE r.oid = a.grantee AND a.privilege_type = 'SELECT' AND a.grantor = t.relowner AND (r.rolbypassrls OR NOT t.relrowsecurity)
        AND r.rolname IS DISTINCT FROM $1::text GROUP BY r.oid HAVING count(*) = (SELECT count(*) FROM earlier_table)
    EXCEPT SELECT a.grantee FROM actual a WHERE starts_with(a.label, 'TABLE ') AND a.privilege IN ('INSERT', 'UPDATE', 'DELETE', 'TRUNCATE', 'TRIGGER')),
wanted(label, column_name, grantee, privilege) AS MATERIALIZED (
    SELECT o.label, coalesce(c.name, ''), h.role, l.privilege
    FROM listed l JOIN object o ON o.oid = l.oid AND o.is_routine = (l.kind = 'function')
    JOIN holder h ON h.duty = ANY (string_to_array(l.duties, ',')) AND h.role <> o.owner
    LEFT JOIN unnest(string_to_array(l.columns, ',')) c(name) ON true
    UNION SELECT o.label, '', b.role, 'SELECT' FROM object o, backup b
    WHERE NOT o.is_routine AND (o.is_new OR o.acl @> makeaclitem(b.role, o.owner, 'SELECT', false))
    -- Many recipes for a backup role add this. Reporting it would advise the revocation that ends the backups.
    UNION SELECT o.label, '', b.role, 'USAGE' FROM object o, backup b WHERE NOT o.is_new AND o.acl @> makeaclitem(b.role, o.owner, 'USAGE', false)
    UNION SELECT o.label, '', o.owner, a.privilege_type FROM object o, aclexplode(acldefault(o.acl_kind, o.owner)) a WHERE a.grantee = o.owner),
needed(stage, grantee, label, column_name, privilege, grantor, pattern) AS (
    SELECT 1, h.owner, o.label, '', '', 0::oid, 'ALTER %2$s OWNER TO %3$s' FROM object o, home h WHERE o.owner <> h.owner AND NOT o.keeps_owner
    UNION ALL
    SELECT CASE WHEN a.grantor = a.owner THEN 2 ELSE 3 END, a.grantee, a.label, a.column_name, a.privilege, a.grantor,
        -- Only the grantor can revoke its grant, but the owner can make it fall with the grantor's grant option.
        CASE WHEN a.grantor <> a.owner THEN 'GRANT %1$s ON %2$s TO %4$s WITH GRANT OPTION; REVOKE GRANT OPTION FOR %1$s ON %2$s FROM %4$s CASCADE'
            WHEN w.label IS NULL THEN 'REVOKE %1$s ON %2$s FROM %3$s CASCADE' ELSE 'REVOKE GRANT OPTION FOR %1$s ON %2$s FROM %3$s CASCADE' END
    FROM home h, actual a LEFT JOIN wanted w USING (label, column_name, grantee, privilege)
    WHERE a.grantee NOT IN (a.owner, h.owner) AND (w.label IS NULL OR a.grantable OR a.grantor <> a.owner)
    UNION ALL
    SELECT 4, m.grantee, m.label, m.column_name, m.privilege, 0, 'GRANT %1$s ON %2$s TO %3$s'
    FROM (SELECT * FROM wanted EXCEPT SELECT a.label, a.column_name, a.grantee, a.privilege FROM actual a WHERE a.grantor = a.owner) m
    UNION ALL
    -- The schema may be the application's. It loses a privilege only while it holds nothing but Trilha's objects.
    SELECT 2, a.grantee, 'SCHEMA ' || h.oid::regnamespace, '', a.privilege_type, 0, 'REVOKE %1$s ON %2$s FROM %3$s CASCADE'
    FROM home h, aclexplode(h.nspacl) a
    WHERE a.grantee NOT IN (h.nspowner, h.owner) AND a.grantor = h.nspowner AND pg_has_role(h.nspowner, 'USAGE')
        AND (h.created_by_trilha OR (a.privilege_type = 'USAGE' AND pg_get_userbyid(a.grantee) = $1::text))
        AND NOT (a.privilege_type = 'USAGE' AND a.grantee IN (SELECT d.role FROM holder d UNION SELECT b.role FROM backup b))
        AND NOT EXISTS (SELECT FROM pg_class c WHERE c.relnamespace = h.oid AND c.relkind NOT IN ('i', 'I', 'c')
            AND c.oid NOT IN (SELECT o.oid FROM object o WHERE NOT o.is_routine))
        AND NOT EXISTS (SELECT FROM pg_proc p WHERE p.pronamespace = h.oid AND p.oid NOT IN (SELECT o.oid FROM object o WHERE o.is_routine))
    UNION ALL
    SELECT DISTINCT 4, d.role, 'SCHEMA ' || h.oid::regnamespace, '', 'USAGE', 0::oid, 'GRANT %1$s ON %2$s TO %3$s' FROM home h, holder d
    WHERE d.role <> h.nspowner AND has_schema_privilege(h.oid, 'USAGE WITH GRANT OPTION')
        AND NOT EXISTS (SELECT FROM aclexplode(h.nspacl) a WHERE a.grantee = d.role AND a.privilege_type = 'USAGE')),
by_default(grantee, kind, privilege) AS MATERIALIZED (
    SELECT a.grantee, CASE d.defaclobjtype WHEN 'r' THEN 'TABLE' WHEN 'S' THEN 'SEQUENCE' WHEN 'f' THEN 'ROUTINE' WHEN 'n' THEN 'SCHEMA' END, a.privilege_type
    FROM home h, pg_default_acl d, aclexplode(d.defaclacl) a WHERE d.defaclnamespace IN (0, h.oid)
        AND (d.defaclrole IN (h.owner, quote_ident(current_user)::regrole::oid) OR d.defaclrole IN (SELECT o.owner FROM object o))),
new_object(label) AS MATERIALIZED (SELECT o.label FROM object o WHERE o.is_new
    UNION ALL SELECT 'SCHEMA ' || h.oid::regnamespace FROM home h, last_step s WHERE s.restored OR s.manifest IS NULL),
staged AS (SELECT CASE WHEN n.stage IN (1, 4) OR pg_get_userbyid(n.grantee) = $1::text
            OR (n.grantee = 0 AND ($1::text = 'public' OR EXISTS (SELECT FROM listed l WHERE l.is_new)))
            OR (n.stage = 2 AND n.column_name = '' AND n.label IN (SELECT * FROM new_object)
                AND (n.grantee, split_part(n.label, ' ', 1), n.privilege) IN (SELECT * FROM by_default)) THEN n.stage ELSE 5 END AS stage,
        n.grantee, n.label, n.column_name, n.privilege, n.grantor, n.pattern FROM needed n)
SELECT n.stage, CASE n.grantee WHEN 0 THEN 'public' ELSE pg_get_userbyid(n.grantee)::text END, n.label,
    format(n.pattern, string_agg(n.privilege || coalesce(' (' || quote_ident(nullif(n.column_name, '')) || ')', ''), ', ' ORDER BY n.privilege, n.column_name),
        n.label, CASE n.grantee WHEN 0 THEN 'PUBLIC' ELSE n.grantee::regrole::text END, n.grantor::regrole)
FROM staged n GROUP BY n.stage, n.grantee, n.label, n.grantor, n.pattern
UNION ALL SELECT 6, pg_get_userbyid(b.role)::text, 'SCHEMA core', NULL FROM backup b ORDER BY 1, 2, 3
$_$;
CREATE FUNCTION core.trilha_rights_repair(joining text, leaving text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    statements text[];
    one text;
BEGIN
    PERFORM pg_advisory_xact_lock(7526741208934106113);
    FOR pass IN 1..8 LOOP
        SELECT array_agg(d.statement ORDER BY d.stage, d.role_name, d.object) INTO statements FROM "core".trilha_rights_differences(leaving) d
        WHERE (coalesce(joining, leaving) IS NULL AND d.stage < 5) OR (d.role_name = joining AND d.stage = 4) OR (d.role_name = leaving AND d.stage > 1);
        IF statements IS NULL THEN RETURN; END IF;
        BEGIN
            FOREACH one IN ARRAY statements LOOP EXECUTE one; END LOOP;
        EXCEPTION WHEN insufficient_privilege THEN
            RAISE EXCEPTION 'cannot repair the rights (%): have the object''s owner run: %', SQLERRM, one USING ERRCODE = 'insufficient_privilege';
        END;
    END LOOP;
    -- PostgreSQL answers some statements of a role that is not the owner with a warning and no effect.
    RAISE EXCEPTION 'cannot repair the rights: have the object''s owner run: %', one USING ERRCODE = 'insufficient_privilege';
END
$$;
CREATE FUNCTION core.watcher_answers(p_questions integer[], p_kinds text[], p_names text[], p_groups text[], p_numbers bigint[]) RETURNS TABLE(question integer, yes boolean, spent_us bigint)
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE
    newest bigint;
    begun timestamptz;
BEGIN
    IF 'events' = ANY (p_kinds) THEN SELECT e.sequence_number INTO newest FROM core.newest_event() e; END IF;
    FOREACH question IN ARRAY p_questions LOOP
        begun := clock_timestamp();
        CASE p_kinds[question]
        WHEN 'events' THEN
            yes := (newest < p_numbers[question]) IS TRUE;
            IF newest > p_numbers[question] THEN yes := EXISTS (SELECT FROM core.events_of_type(p_names[question], p_numbers[question], 1)); END IF;
        WHEN 'request' THEN
            yes := EXISTS (SELECT FROM core.reprocess_request r WHERE r.colonia = p_names[question] AND r.grupo = p_groups[question]
                AND r.status IN ('open', 'taken') AND (r.status = 'open' OR r.token <> p_numbers[question]));
        WHEN 'pause' THEN yes := EXISTS (SELECT FROM core.consumer_pause p WHERE p.colonia = p_names[question]);
        WHEN 'retries' THEN yes := EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.status = 'retrying');
        END CASE;
        spent_us := date_part('epoch', clock_timestamp() - begun) * 1000000;
        RETURN NEXT;
    END LOOP;
END
$$;
CREATE FUNCTION core.window_begin(p_colonia text, p_grupo text, p_token bigint, p_cursors jsonb, p_window bigint) RETURNS TABLE(tipo text, sequence_number bigint, finished boolean, crashes bigint)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    c record;
BEGIN
    SELECT CASE WHEN l.working_token = l.window_token THEN l.window_events ELSE 0 END INTO sequence_number
    FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token FOR KEY SHARE;
    IF NOT FOUND THEN RETURN; END IF;
    RETURN NEXT;
    UPDATE core.consumer_lease l SET window_token = p_token, window_events = p_window, concurrency = NULL
    WHERE l.colonia = p_colonia AND l.grupo = p_grupo;
    FOR c IN SELECT j ->> 0 AS tipo, (j ->> 1)::bigint AS at FROM jsonb_array_elements(p_cursors) j LOOP
        DELETE FROM core.dead_letter_queue d USING core.consumer_progress p
        WHERE p.colonia = p_colonia AND p.tipo = c.tipo AND d.event_id = p.event_id AND d.colonia = p_colonia AND d.status = 'resolved'
            AND d.tentativas = 0;
        DELETE FROM core.consumer_progress p WHERE p.colonia = p_colonia AND p.tipo = c.tipo AND (p.sequence_number <= c.at
            OR NOT (p.finished OR p.crashes > 0)
            OR NOT EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = p_colonia AND a.tipo = c.tipo AND a.progress_after <= c.at
                AND a.last_sequence <= c.at)
            OR NOT EXISTS (SELECT FROM core.event_position e WHERE e.sequence_number = p.sequence_number AND e.event_id = p.event_id));
        UPDATE core.consumer_progress p SET fences = 0 WHERE p.colonia = p_colonia AND p.tipo = c.tipo AND p.fences > 0;
    END LOOP;
    RETURN QUERY SELECT p.tipo::text, p.sequence_number, p.finished, p.crashes FROM core.consumer_progress p
    WHERE p.colonia = p_colonia AND p.tipo = ANY (ARRAY(SELECT j ->> 0 FROM jsonb_array_elements(p_cursors) j)) ORDER BY p.sequence_number;
END
$$;
CREATE FUNCTION core.window_fence(p_colonia text, p_grupo text, p_token bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_fences bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET lock_timeout TO '5ms'
    AS $$
DECLARE
    is_finished boolean;
BEGIN
    PERFORM 1 FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token;
    IF NOT FOUND THEN RETURN NULL; END IF;
    INSERT INTO core.consumer_progress AS p (colonia, tipo, sequence_number, event_id, fences) VALUES (p_colonia, p_tipo, p_sequence, p_event_id, p_fences)
    ON CONFLICT (colonia, tipo, sequence_number) DO UPDATE SET fences = p_fences RETURNING p.finished INTO is_finished;
    -- The next holder counts fences from 0.
    PERFORM 1 FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token FOR KEY SHARE;
    IF NOT FOUND THEN RAISE lock_not_available; END IF;
    RETURN is_finished::integer;
EXCEPTION WHEN lock_not_available THEN
    RETURN 2;
END
$$;
CREATE FUNCTION core.window_report(p_colonia text, p_grupo text, p_token bigint, p_concurrency bigint, p_window bigint, p_in_flight bigint, p_used bigint, p_oldest bigint, p_oldest_ms bigint, p_check boolean) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    UPDATE core.consumer_lease SET window_token = token, concurrency = p_concurrency, window_events = p_window, in_flight = p_in_flight,
        window_used = p_used, oldest_sequence = p_oldest, oldest_since = clock_timestamp() - p_oldest_ms * interval '1 millisecond'
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token;
    IF NOT FOUND THEN RETURN NULL; END IF;
    IF NOT p_check THEN RETURN 0; END IF;
    -- A waiter that follows an updated row has no tuple lock, so it is known by its lock on the table.
    RETURN EXISTS (SELECT FROM pg_locks k GROUP BY k.pid
        HAVING bool_or(NOT k.granted) AND bool_or(k.mode = 'RowExclusiveLock' AND k.database = (SELECT d.oid FROM pg_database d WHERE d.datname = current_database())
            AND k.relation IN ('core.consumer_lease'::regclass, 'core.kafka_position'::regclass)))::integer;
END
$$;
CREATE FUNCTION core.window_store(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_cursors jsonb, p_rows jsonb, p_committed jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    c record;
BEGIN
    PERFORM 1 FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token FOR KEY SHARE;
    IF NOT FOUND OR p_writes > 0 AND NOT EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = p_colonia AND a.token = p_token AND a.writes >= p_writes)
        OR EXISTS (SELECT FROM jsonb_array_elements(p_committed) j WHERE (SELECT p.finished FROM core.consumer_progress p
            WHERE p.colonia = p_colonia AND p.tipo = j ->> 0 AND p.sequence_number = (j ->> 1)::bigint) IS NOT TRUE) THEN
        RETURN false;
    END IF;
    FOR c IN SELECT a.tipo, a.progress_after, (j.item ->> 1)::bigint AS at FROM jsonb_array_elements(p_cursors) WITH ORDINALITY j (item, n)
        JOIN core.cursor_anchor a ON a.colonia = p_colonia AND a.tipo = j.item ->> 0
        WHERE j.n = 1 OR a.progress_after IS DISTINCT FROM (j.item ->> 1)::bigint
    LOOP
        UPDATE core.cursor_anchor a SET progress_after = c.at, token = p_token, writes = p_writes + 1 WHERE a.colonia = p_colonia AND a.tipo = c.tipo;
        DELETE FROM core.consumer_progress p
        WHERE p.colonia = p_colonia AND p.tipo = c.tipo AND p.sequence_number > c.progress_after AND p.sequence_number <= c.at AND p.fences = 0;
    END LOOP;
    INSERT INTO core.consumer_progress AS p (colonia, tipo, sequence_number, event_id, finished, crashes)
    SELECT p_colonia, j ->> 0, (j ->> 1)::bigint, (j ->> 2)::uuid, j ->> 3 = '1', (j ->> 4)::bigint FROM jsonb_array_elements(p_rows) j
    ON CONFLICT (colonia, tipo, sequence_number) DO UPDATE SET finished = p.finished OR excluded.finished, crashes = excluded.crashes;
    RETURN true;
END
$$;
CREATE TABLE core.archive_claim (
    token text NOT NULL,
    confirmed bigint,
    location text NOT NULL,
    last_sequence bigint NOT NULL,
    host jsonb NOT NULL
);
CREATE TABLE core.archive_fingerprint (
    last_sequence bigint NOT NULL,
    first_bucket bigint NOT NULL,
    fingerprints text NOT NULL COLLATE pg_catalog."C"
);
CREATE TABLE core.audit_log (
    id bigint NOT NULL,
    entity text NOT NULL,
    entity_id text NOT NULL,
    change_type character varying(10) NOT NULL,
    action character varying(80),
    user_name text NOT NULL,
    metadata jsonb DEFAULT '{}'::jsonb NOT NULL,
    created_at timestamp(2) with time zone DEFAULT CURRENT_TIMESTAMP NOT NULL,
    CONSTRAINT audit_log_change_type_check CHECK (((change_type)::text = ANY ((ARRAY['Created'::character varying, 'Updated'::character varying, 'Deleted'::character varying, 'Accessed'::character varying])::text[]))),
    CONSTRAINT audit_log_metadata_check CHECK ((jsonb_typeof(metadata) = 'object'::text))
);
CREATE SEQUENCE core.audit_log_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
ALTER SEQUENCE core.audit_log_id_seq OWNED BY core.audit_log.id;
CREATE TABLE core.audit_tenant (
    tenant_id text NOT NULL,
    audit_id bigint NOT NULL
);
CREATE TABLE core.colony_schema (
    colonia character varying(100) NOT NULL,
    schema_name text NOT NULL,
    CONSTRAINT colony_schema_name_form CHECK ((schema_name ~ '^[a-z][a-z0-9_]{0,62}$'::text))
);
CREATE TABLE core.console_login (
    id text NOT NULL,
    value text NOT NULL,
    ends_at timestamp with time zone NOT NULL
);
CREATE TABLE core.consumer_lease (
    colonia character varying(100) NOT NULL,
    grupo character varying(100) NOT NULL,
    holder text NOT NULL,
    token bigint NOT NULL,
    expires_at timestamp with time zone NOT NULL,
    types text[] NOT NULL,
    working_token bigint,
    suspect_sequence bigint,
    suspect_attempt bigint,
    running_sequence bigint,
    running_since timestamp with time zone,
    retry_token bigint,
    retry_tipo text,
    retry_sequence bigint,
    retry_failures bigint,
    retry_since timestamp with time zone,
    window_token bigint,
    window_events bigint,
    window_used bigint,
    concurrency bigint,
    in_flight bigint,
    oldest_sequence bigint,
    oldest_since timestamp with time zone,
    limit_token bigint,
    limit_ms bigint,
    once_token bigint
);
CREATE TABLE core.consumer_pause (
    colonia character varying(100) NOT NULL,
    paused_at timestamp(2) with time zone DEFAULT clock_timestamp() NOT NULL,
    user_name text NOT NULL,
    reason text NOT NULL
);
CREATE TABLE core.consumer_progress (
    colonia character varying(100) NOT NULL,
    tipo character varying(255) NOT NULL,
    sequence_number bigint NOT NULL,
    event_id uuid NOT NULL,
    finished boolean DEFAULT false NOT NULL,
    fences bigint DEFAULT 0 NOT NULL,
    crashes bigint DEFAULT 0 NOT NULL
);
CREATE TABLE core.consumer_retirement (
    colonia character varying(100) NOT NULL,
    grupo character varying(100) NOT NULL,
    tipo text NOT NULL
);
CREATE TABLE core.copy_detached (
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    last_sequence bigint NOT NULL,
    archive_claim bigint NOT NULL
);
CREATE TABLE core.cursor_anchor (
    colonia character varying(100) NOT NULL,
    tipo character varying(255) NOT NULL,
    last_sequence bigint DEFAULT 0 NOT NULL,
    event_id uuid,
    recorded_at timestamp(2) with time zone,
    token bigint DEFAULT 0 NOT NULL,
    writes bigint DEFAULT 0 NOT NULL,
    progress_after bigint
);
CREATE TABLE core.dead_letter_dismissal (
    dead_letter_id bigint NOT NULL,
    dismissed_at timestamp(2) with time zone DEFAULT clock_timestamp() NOT NULL,
    user_name text NOT NULL,
    reason text NOT NULL
);
CREATE TABLE core.dead_letter_lease (
    dead_letter_id bigint NOT NULL,
    holder text NOT NULL,
    token bigint NOT NULL,
    expires_at timestamp with time zone NOT NULL,
    last_attempt boolean DEFAULT false NOT NULL
);
CREATE TABLE core.dead_letter_queue (
    id bigint NOT NULL,
    event_id uuid NOT NULL,
    sequence_number bigint NOT NULL,
    colonia character varying(100) NOT NULL,
    handler_nome character varying(255),
    mensagem_erro text NOT NULL,
    pilha_erro text,
    tentativas integer DEFAULT 1 NOT NULL,
    ultima_tentativa timestamp(2) with time zone DEFAULT CURRENT_TIMESTAMP NOT NULL,
    status character varying(20) DEFAULT 'pendente'::character varying NOT NULL,
    criado_em timestamp(2) with time zone DEFAULT CURRENT_TIMESTAMP NOT NULL,
    resolvido_em timestamp(2) with time zone
);
ALTER TABLE ONLY core.dead_letter_queue ALTER COLUMN mensagem_erro SET STATISTICS 0;
ALTER TABLE ONLY core.dead_letter_queue ALTER COLUMN pilha_erro SET STATISTICS 0;
CREATE SEQUENCE core.dead_letter_queue_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
ALTER SEQUENCE core.dead_letter_queue_id_seq OWNED BY core.dead_letter_queue.id;
CREATE TABLE core.erasure_ledger (
    line_number bigint NOT NULL,
    line text NOT NULL
);
CREATE TABLE core.event_key (
    event_id uuid NOT NULL,
    sequence_number bigint NOT NULL
);
CREATE TABLE core.event_log_conversion (
    copy_until bigint NOT NULL,
    copied_to bigint NOT NULL,
    copied bigint DEFAULT 0 NOT NULL
);
CREATE SEQUENCE core.event_log_flushed
    START WITH 0
    INCREMENT BY 1
    MINVALUE 0
    NO MAXVALUE
    CACHE 1;
CREATE TABLE core.event_log_partition (
    id integer NOT NULL,
    first_sequence bigint NOT NULL,
    end_sequence bigint NOT NULL,
    month date
);
CREATE SEQUENCE core.event_log_sequence_number_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
ALTER SEQUENCE core.event_log_sequence_number_seq OWNED BY core.event_log.sequence_number;
CREATE TABLE core.event_log_turn (
);
COMMENT ON TABLE core.event_log_turn IS 'Empty: its lock is the turn to insert into core.event_log.';
CREATE TABLE core.event_type_version (
    tipo character varying(255) NOT NULL,
    versao character varying(20) NOT NULL,
    descricao text DEFAULT ''::text NOT NULL,
    status character varying(20) DEFAULT 'ativo'::character varying NOT NULL,
    schema text,
    criado_em timestamp(2) with time zone DEFAULT CURRENT_TIMESTAMP NOT NULL,
    seq bigint NOT NULL,
    deprecated_at timestamp(2) with time zone,
    CONSTRAINT event_type_version_status_check CHECK (((status)::text = ANY ((ARRAY['ativo'::character varying, 'deprecated'::character varying])::text[])))
);
CREATE SEQUENCE core.event_type_version_seq_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
ALTER SEQUENCE core.event_type_version_seq_seq OWNED BY core.event_type_version.seq;
CREATE SEQUENCE core.fencing_token
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
CREATE TABLE core.handler_guarantee (
    colonia character varying(100) NOT NULL,
    grupo character varying(100) NOT NULL,
    guarantee text NOT NULL,
    because text,
    declared_at timestamp(2) with time zone NOT NULL,
    CONSTRAINT handler_guarantee_known CHECK ((guarantee = ANY (ARRAY['atomic'::text, 'durable'::text, 'best effort'::text]))),
    CONSTRAINT handler_guarantee_reason_given CHECK (((guarantee <> 'best effort'::text) OR (because <> ''::text)))
);
CREATE TABLE core.identity_change (
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    generation bigint NOT NULL,
    after_step bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    previous text NOT NULL,
    identity text NOT NULL,
    next_sequence bigint,
    newest_at timestamp with time zone,
    provisional boolean DEFAULT false NOT NULL
);
CREATE TABLE core.jump_rule (
    id bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    distance bigint,
    announced_until timestamp with time zone,
    user_name text NOT NULL,
    reason text NOT NULL,
    CONSTRAINT jump_rule_distance CHECK ((distance > 0))
);
CREATE TABLE core.kafka_colony (
    colonia character varying(100) NOT NULL,
    inbox_grupo character varying(100)
);
CREATE TABLE core.kafka_earlier_type (
    colonia character varying(100) NOT NULL,
    group_mark text NOT NULL,
    tipo text NOT NULL
);
CREATE TABLE core.kafka_failure (
    colonia character varying(100) NOT NULL,
    event_id uuid NOT NULL,
    grupo character varying(100) NOT NULL,
    running boolean DEFAULT false NOT NULL
);
CREATE TABLE core.kafka_feed (
    colonia character varying(100) NOT NULL,
    tipo text NOT NULL,
    log_sequence bigint NOT NULL,
    ids_kept_s bigint NOT NULL,
    since timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);
CREATE TABLE core.kafka_first_start (
    colonia character varying(100) NOT NULL,
    subscriptions boolean NOT NULL,
    tipo text NOT NULL,
    since_ms bigint NOT NULL
);
CREATE TABLE core.kafka_forward_hold (
    topic text NOT NULL,
    sequence_number bigint NOT NULL,
    code text NOT NULL,
    reason text NOT NULL,
    since timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);
CREATE TABLE core.kafka_handled (
    colonia character varying(100) NOT NULL COLLATE pg_catalog."C",
    grupo character varying(100) NOT NULL COLLATE pg_catalog."C",
    first_sequence bigint NOT NULL,
    last_sequence bigint NOT NULL,
    handled_at timestamp with time zone DEFAULT now() NOT NULL,
    id bigint NOT NULL,
    event_ids uuid[] NOT NULL
);
ALTER TABLE ONLY core.kafka_handled ALTER COLUMN event_ids SET STORAGE EXTERNAL;
ALTER TABLE core.kafka_handled ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME core.kafka_handled_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE core.kafka_handover (
    colonia character varying(100) NOT NULL,
    grupo character varying(100) NOT NULL,
    tipo text NOT NULL,
    from_grupo character varying(100) NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);
CREATE TABLE core.kafka_inbox (
    event_id uuid NOT NULL,
    colonia character varying(100) NOT NULL COLLATE pg_catalog."C",
    handled_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE core.kafka_partition (
    topic text NOT NULL,
    part bigint NOT NULL,
    first_offset bigint NOT NULL,
    end_offset bigint NOT NULL,
    expiring_offset bigint NOT NULL,
    code text,
    reason text,
    asked_at timestamp with time zone NOT NULL
);
CREATE TABLE core.kafka_pending (
    colonia character varying(100) NOT NULL,
    grupo character varying(100) NOT NULL,
    topic text NOT NULL,
    part bigint NOT NULL,
    record_offset bigint NOT NULL,
    record_us bigint NOT NULL,
    key_hash bigint,
    tipo text,
    versao text,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    attempt bigint DEFAULT 0 NOT NULL
);
CREATE TABLE core.kafka_set_aside (
    colonia character varying(100) NOT NULL,
    topic text NOT NULL,
    part bigint NOT NULL,
    record_offset bigint NOT NULL,
    code text NOT NULL,
    reason text NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);
CREATE TABLE core.kafka_source (
    colonia character varying(100) NOT NULL,
    tipo text NOT NULL,
    topic text NOT NULL
);
CREATE TABLE core.kafka_topic (
    topic text NOT NULL,
    compacted boolean NOT NULL,
    asked_at timestamp with time zone NOT NULL
);
CREATE TABLE core.kafka_type (
    colonia character varying(100) NOT NULL,
    grupo character varying(100) NOT NULL,
    topic text NOT NULL,
    part bigint NOT NULL,
    tipo text NOT NULL,
    next_offset bigint NOT NULL,
    active boolean NOT NULL
);
CREATE TABLE core.kafka_unread (
    topic text NOT NULL,
    part bigint NOT NULL,
    record_offset bigint NOT NULL,
    since_us bigint NOT NULL
);
CREATE TABLE core.kafka_window (
    colonia character varying(100) NOT NULL,
    grupo character varying(100) NOT NULL,
    topic text NOT NULL,
    part bigint NOT NULL,
    record_offset bigint NOT NULL,
    event_id uuid NOT NULL,
    tipo text NOT NULL,
    finished boolean NOT NULL,
    failed_calls bigint DEFAULT 0 NOT NULL,
    attempt bigint DEFAULT 0 NOT NULL,
    created_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);
CREATE TABLE core.outbox_progress (
    aggregate_hash bigint NOT NULL,
    aggregate_sequence bigint NOT NULL,
    event_id uuid NOT NULL,
    relayed_on date DEFAULT ((now() AT TIME ZONE 'UTC'::text))::date NOT NULL
)
WITH (fillfactor='70');
CREATE TABLE core.registry_applied (
    only_row boolean DEFAULT true NOT NULL,
    applied text NOT NULL,
    CONSTRAINT registry_applied_only_row_check CHECK (only_row)
);
CREATE TABLE core.registry_revision (
    only_row boolean DEFAULT true NOT NULL,
    revision bigint NOT NULL,
    CONSTRAINT registry_revision_only_row_check CHECK (only_row)
);
CREATE TABLE core.reprocess_request (
    id bigint NOT NULL,
    request bigint NOT NULL,
    colonia character varying(100) NOT NULL,
    grupo character varying(100) NOT NULL,
    user_name text NOT NULL,
    created_at timestamp(2) with time zone DEFAULT clock_timestamp() NOT NULL,
    status character varying(20) DEFAULT 'open'::character varying NOT NULL,
    token bigint,
    reprocessados bigint,
    failed bigint,
    done_at timestamp(2) with time zone,
    dead_letter_ids jsonb,
    CONSTRAINT reprocess_request_status_known CHECK (((status)::text = ANY ((ARRAY['open'::character varying, 'taken'::character varying, 'done'::character varying, 'withdrawn'::character varying])::text[])))
);
ALTER TABLE core.reprocess_request ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME core.reprocess_request_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE core.resealed_value (
    subject_id text NOT NULL COLLATE pg_catalog."C",
    key_id text NOT NULL COLLATE pg_catalog."C",
    event_id text NOT NULL COLLATE pg_catalog."C",
    under_key text NOT NULL,
    ciphertext text NOT NULL
);
ALTER TABLE ONLY core.resealed_value ALTER COLUMN ciphertext SET STATISTICS 0;
CREATE TABLE core.restore_step (
    id bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    action text NOT NULL,
    identity text NOT NULL,
    next_sequence bigint,
    newest_at timestamp with time zone,
    user_name text NOT NULL
);
CREATE TABLE core.sealed_grant (
    colonia text NOT NULL,
    tipo text NOT NULL,
    granted_by text NOT NULL,
    reason text NOT NULL,
    granted_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);
CREATE TABLE core.service_instance (
    instance text NOT NULL,
    seen_at timestamp with time zone NOT NULL,
    report jsonb NOT NULL,
    requests jsonb DEFAULT '[]'::jsonb NOT NULL
);
CREATE TABLE core.subject_key (
    subject_id text NOT NULL COLLATE pg_catalog."C",
    key_id text NOT NULL COLLATE pg_catalog."C",
    kid text,
    wrapped text,
    created_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    erased_at timestamp with time zone,
    CONSTRAINT subject_key_live_or_erased CHECK ((((wrapped IS NULL) = (erased_at IS NOT NULL)) AND ((wrapped IS NULL) = (kid IS NULL))))
);
ALTER TABLE ONLY core.subject_key ALTER COLUMN wrapped SET STATISTICS 0;
CREATE TABLE core.subject_key_state (
    name text NOT NULL,
    value text NOT NULL
);
CREATE TABLE core.trilha_duty (
    role_name text NOT NULL,
    duty text NOT NULL,
    granted boolean DEFAULT true NOT NULL
);
CREATE TABLE core.trilha_migration (
    name text NOT NULL,
    checksum text NOT NULL,
    applied_at timestamp with time zone DEFAULT CURRENT_TIMESTAMP NOT NULL
);
ALTER TABLE ONLY core.audit_log ALTER COLUMN id SET DEFAULT nextval('core.audit_log_id_seq'::regclass);
ALTER TABLE ONLY core.dead_letter_queue ALTER COLUMN id SET DEFAULT nextval('core.dead_letter_queue_id_seq'::regclass);
ALTER TABLE ONLY core.event_log ALTER COLUMN sequence_number SET DEFAULT nextval('core.event_log_sequence_number_seq'::regclass);
ALTER TABLE ONLY core.event_type_version ALTER COLUMN seq SET DEFAULT nextval('core.event_type_version_seq_seq'::regclass);
ALTER TABLE ONLY core.archive_claim
    ADD CONSTRAINT archive_claim_pkey PRIMARY KEY (token);
ALTER TABLE ONLY core.archive_fingerprint
    ADD CONSTRAINT archive_fingerprint_pkey PRIMARY KEY (last_sequence, first_bucket);
ALTER TABLE ONLY core.archive_part
    ADD CONSTRAINT archive_part_pkey PRIMARY KEY (last_sequence);
ALTER TABLE ONLY core.archived_event
    ADD CONSTRAINT archived_event_pkey PRIMARY KEY (sequence_number);
ALTER TABLE ONLY core.audit_log
    ADD CONSTRAINT audit_log_pkey PRIMARY KEY (id);
ALTER TABLE ONLY core.audit_tenant
    ADD CONSTRAINT audit_tenant_pkey PRIMARY KEY (tenant_id, audit_id);
ALTER TABLE ONLY core.colony_schema
    ADD CONSTRAINT colony_schema_pkey PRIMARY KEY (colonia);
ALTER TABLE ONLY core.colony_schema
    ADD CONSTRAINT colony_schema_schema_name_key UNIQUE (schema_name);
ALTER TABLE ONLY core.console_login
    ADD CONSTRAINT console_login_pkey PRIMARY KEY (id);
ALTER TABLE ONLY core.consumer_lease
    ADD CONSTRAINT consumer_lease_pkey PRIMARY KEY (colonia, grupo);
ALTER TABLE ONLY core.consumer_pause
    ADD CONSTRAINT consumer_pause_pkey PRIMARY KEY (colonia);
ALTER TABLE ONLY core.consumer_progress
    ADD CONSTRAINT consumer_progress_pkey PRIMARY KEY (colonia, tipo, sequence_number);
ALTER TABLE ONLY core.consumer_retirement
    ADD CONSTRAINT consumer_retirement_pkey PRIMARY KEY (colonia, grupo, tipo);
ALTER TABLE ONLY core.copy_detached
    ADD CONSTRAINT copy_detached_pkey PRIMARY KEY (at);
ALTER TABLE ONLY core.cursor_anchor
    ADD CONSTRAINT cursor_anchor_pkey PRIMARY KEY (colonia, tipo);
ALTER TABLE ONLY core.dead_letter_dismissal
    ADD CONSTRAINT dead_letter_dismissal_pkey PRIMARY KEY (dead_letter_id);
ALTER TABLE ONLY core.dead_letter_lease
    ADD CONSTRAINT dead_letter_lease_pkey PRIMARY KEY (dead_letter_id);
ALTER TABLE ONLY core.dead_letter_queue
    ADD CONSTRAINT dead_letter_queue_pkey PRIMARY KEY (id);
ALTER TABLE ONLY core.erasure_ledger
    ADD CONSTRAINT erasure_ledger_pkey PRIMARY KEY (line_number);
ALTER TABLE ONLY core.event_key
    ADD CONSTRAINT event_key_pkey PRIMARY KEY (event_id);
ALTER TABLE ONLY core.event_log_conversion
    ADD CONSTRAINT event_log_conversion_pkey PRIMARY KEY (copy_until);
ALTER TABLE ONLY core.event_log_partition
    ADD CONSTRAINT event_log_partition_pkey PRIMARY KEY (first_sequence);
ALTER TABLE ONLY core.event_log
    ADD CONSTRAINT event_log_pkey PRIMARY KEY (sequence_number);
ALTER TABLE core.event_log
    ADD CONSTRAINT event_log_timestamp_range CHECK ((("timestamp" >= '0001-01-01 00:00:00+00'::timestamp with time zone) AND ("timestamp" < '10000-01-01 00:00:00+00'::timestamp with time zone))) NOT VALID;
ALTER TABLE ONLY core.event_type_version
    ADD CONSTRAINT event_type_version_pkey PRIMARY KEY (tipo, versao);
ALTER TABLE ONLY core.event_type_version
    ADD CONSTRAINT event_type_version_seq_key UNIQUE (seq);
ALTER TABLE ONLY core.handler_guarantee
    ADD CONSTRAINT handler_guarantee_pkey PRIMARY KEY (colonia, grupo);
ALTER TABLE ONLY core.identity_change
    ADD CONSTRAINT identity_change_pkey PRIMARY KEY (id);
ALTER TABLE ONLY core.jump_rule
    ADD CONSTRAINT jump_rule_pkey PRIMARY KEY (id);
ALTER TABLE ONLY core.kafka_colony
    ADD CONSTRAINT kafka_colony_pkey PRIMARY KEY (colonia);
ALTER TABLE ONLY core.kafka_earlier_type
    ADD CONSTRAINT kafka_earlier_type_pkey PRIMARY KEY (colonia, group_mark, tipo);
ALTER TABLE ONLY core.kafka_failure
    ADD CONSTRAINT kafka_failure_pkey PRIMARY KEY (colonia, event_id, grupo);
ALTER TABLE ONLY core.kafka_feed
    ADD CONSTRAINT kafka_feed_pkey PRIMARY KEY (colonia, tipo);
ALTER TABLE ONLY core.kafka_first_start
    ADD CONSTRAINT kafka_first_start_pkey PRIMARY KEY (colonia, subscriptions, tipo);
ALTER TABLE ONLY core.kafka_forward_hold
    ADD CONSTRAINT kafka_forward_hold_pkey PRIMARY KEY (topic);
ALTER TABLE ONLY core.kafka_handled
    ADD CONSTRAINT kafka_handled_pkey PRIMARY KEY (colonia, grupo, last_sequence, first_sequence, id);
ALTER TABLE ONLY core.kafka_handover
    ADD CONSTRAINT kafka_handover_pkey PRIMARY KEY (colonia, grupo, tipo, from_grupo);
ALTER TABLE ONLY core.kafka_inbox
    ADD CONSTRAINT kafka_inbox_pkey PRIMARY KEY (event_id, colonia);
ALTER TABLE ONLY core.kafka_partition
    ADD CONSTRAINT kafka_partition_pkey PRIMARY KEY (topic, part);
ALTER TABLE ONLY core.kafka_pending
    ADD CONSTRAINT kafka_pending_pkey PRIMARY KEY (colonia, grupo, topic, part, record_offset, record_us);
ALTER TABLE ONLY core.kafka_position
    ADD CONSTRAINT kafka_position_pkey PRIMARY KEY (colonia, grupo, topic, part);
ALTER TABLE ONLY core.kafka_set_aside
    ADD CONSTRAINT kafka_set_aside_pkey PRIMARY KEY (colonia, topic, part, record_offset);
ALTER TABLE ONLY core.kafka_source
    ADD CONSTRAINT kafka_source_pkey PRIMARY KEY (colonia, tipo, topic);
ALTER TABLE ONLY core.kafka_topic
    ADD CONSTRAINT kafka_topic_pkey PRIMARY KEY (topic);
ALTER TABLE ONLY core.kafka_type
    ADD CONSTRAINT kafka_type_pkey PRIMARY KEY (colonia, grupo, topic, part, tipo);
ALTER TABLE ONLY core.kafka_unread
    ADD CONSTRAINT kafka_unread_pkey PRIMARY KEY (topic, part, record_offset);
ALTER TABLE ONLY core.kafka_window
    ADD CONSTRAINT kafka_window_pkey PRIMARY KEY (colonia, grupo, topic, part, record_offset, event_id);
ALTER TABLE ONLY core.outbox_progress
    ADD CONSTRAINT outbox_progress_pkey PRIMARY KEY (aggregate_hash);
ALTER TABLE ONLY core.registry_applied
    ADD CONSTRAINT registry_applied_pkey PRIMARY KEY (only_row);
ALTER TABLE ONLY core.registry_revision
    ADD CONSTRAINT registry_revision_pkey PRIMARY KEY (only_row);
ALTER TABLE ONLY core.reprocess_request
    ADD CONSTRAINT reprocess_request_pkey PRIMARY KEY (id);
ALTER TABLE ONLY core.resealed_value
    ADD CONSTRAINT resealed_value_pkey PRIMARY KEY (subject_id, key_id, event_id);
ALTER TABLE ONLY core.restore_step
    ADD CONSTRAINT restore_step_pkey PRIMARY KEY (id);
ALTER TABLE ONLY core.sealed_grant
    ADD CONSTRAINT sealed_grant_pkey PRIMARY KEY (colonia, tipo);
ALTER TABLE ONLY core.service_instance
    ADD CONSTRAINT service_instance_pkey PRIMARY KEY (instance);
ALTER TABLE ONLY core.subject_key
    ADD CONSTRAINT subject_key_pkey PRIMARY KEY (subject_id, key_id);
ALTER TABLE ONLY core.subject_key_state
    ADD CONSTRAINT subject_key_state_pkey PRIMARY KEY (name);
ALTER TABLE ONLY core.trilha_duty
    ADD CONSTRAINT trilha_duty_pkey PRIMARY KEY (role_name, duty);
ALTER TABLE ONLY core.trilha_migration
    ADD CONSTRAINT trilha_migration_pkey PRIMARY KEY (name);
CREATE INDEX archive_claim_confirmed_idx ON core.archive_claim USING btree (confirmed);
CREATE INDEX archive_part_expired_idx ON core.archive_part USING btree (last_sequence) WHERE (keys_swept_to IS NOT NULL);
CREATE INDEX archive_part_unfinished_idx ON core.archive_part USING btree (last_sequence) WHERE (state <> 'archived'::text);
CREATE INDEX archive_part_unswept_idx ON core.archive_part USING btree (last_sequence) WHERE (keys_swept_to < last_sequence);
CREATE INDEX archived_event_aggregate_hash_idx ON core.archived_event USING btree (aggregate_hash) WHERE (aggregate_hash IS NOT NULL);
CREATE INDEX archived_event_correlacao_id_idx ON core.archived_event USING btree (correlacao_id) WHERE (correlacao_id IS NOT NULL);
CREATE UNIQUE INDEX archived_event_event_id_key ON core.archived_event USING btree (event_id);
CREATE INDEX archived_event_tipo_sequence_idx ON core.archived_event USING btree (tipo, sequence_number);
CREATE INDEX audit_log_action_idx ON core.audit_log USING btree (action, created_at);
CREATE INDEX audit_log_entity_idx ON core.audit_log USING btree (entity, entity_id);
CREATE UNIQUE INDEX consumer_lease_token_key ON core.consumer_lease USING btree (colonia, grupo, token);
CREATE INDEX dead_letter_queue_colonia_idx ON core.dead_letter_queue USING btree (colonia);
CREATE INDEX dead_letter_queue_colonia_sequence_idx ON core.dead_letter_queue USING btree (colonia, sequence_number);
CREATE UNIQUE INDEX dead_letter_queue_event_id_colonia_key ON core.dead_letter_queue USING btree (event_id, colonia);
CREATE INDEX dead_letter_queue_resolved_idx ON core.dead_letter_queue USING btree (COALESCE(resolvido_em, ultima_tentativa)) WHERE ((status)::text = 'resolved'::text);
CREATE INDEX dead_letter_queue_status_colonia_idx ON core.dead_letter_queue USING btree (status, colonia);
CREATE INDEX dead_letter_queue_status_idx ON core.dead_letter_queue USING btree (status);
CREATE INDEX event_log_aggregate_sequence_idx ON core.event_log USING btree (hashtextextended((tenant_id || aggregate_key), aggregate_sequence)) WHERE (aggregate_sequence IS NOT NULL);
CREATE INDEX event_log_correlacao_id_idx ON core.event_log USING btree (correlacao_id);
CREATE UNIQUE INDEX event_log_event_id_key ON core.event_log USING btree (event_id);
CREATE INDEX event_log_origem_idx ON core.event_log USING btree (origem);
CREATE INDEX event_log_timestamp_idx ON core.event_log USING btree ("timestamp");
CREATE INDEX event_log_tipo_idx ON core.event_log USING btree (tipo);
CREATE INDEX event_log_tipo_sequence_idx ON core.event_log USING btree (tipo, sequence_number);
CREATE INDEX event_log_tipo_timestamp_idx ON core.event_log USING btree (tipo, "timestamp");
CREATE INDEX kafka_failure_running_idx ON core.kafka_failure USING btree (colonia) WHERE running;
CREATE INDEX kafka_handled_at_idx ON core.kafka_handled USING btree (colonia, handled_at);
CREATE INDEX kafka_inbox_handled_idx ON core.kafka_inbox USING btree (handled_at);
CREATE INDEX kafka_pending_key_idx ON core.kafka_pending USING btree (key_hash, colonia, grupo, topic, part, record_offset);
CREATE INDEX kafka_set_aside_at_idx ON core.kafka_set_aside USING btree (at);
CREATE INDEX outbox_progress_relayed_idx ON core.outbox_progress USING btree (relayed_on);
CREATE INDEX reprocess_request_request_idx ON core.reprocess_request USING btree (request);
CREATE INDEX reprocess_request_unfinished_idx ON core.reprocess_request USING btree (colonia, grupo) WHERE ((status)::text = ANY ((ARRAY['open'::character varying, 'taken'::character varying])::text[]));
CREATE UNIQUE INDEX subject_key_live_idx ON core.subject_key USING btree (subject_id) WHERE (erased_at IS NULL);
CREATE TRIGGER archive_part_follow AFTER INSERT OR UPDATE ON core.archive_part FOR EACH ROW EXECUTE FUNCTION core.follow_publisher();
ALTER TABLE core.archive_part ENABLE REPLICA TRIGGER archive_part_follow;
CREATE TRIGGER archive_part_totals BEFORE INSERT OR UPDATE OF events, bytes ON core.archive_part FOR EACH ROW EXECUTE FUNCTION core.archive_add_totals();
CREATE TRIGGER archive_part_verified BEFORE UPDATE OF state ON core.archive_part FOR EACH ROW WHEN (((old.state = 'planned'::text) AND (new.state = 'verified'::text))) EXECUTE FUNCTION core.archive_guard_boundary();
CREATE TRIGGER audit_log_append_only BEFORE DELETE OR UPDATE OR TRUNCATE ON core.audit_log FOR EACH STATEMENT EXECUTE FUNCTION core.refuse_change();
ALTER TABLE core.audit_log ENABLE ALWAYS TRIGGER audit_log_append_only;
CREATE TRIGGER audit_log_sequence BEFORE INSERT ON core.audit_log FOR EACH STATEMENT EXECUTE FUNCTION core.sequence_guard('id');
CREATE TRIGGER audit_tenant_append_only BEFORE DELETE OR UPDATE OR TRUNCATE ON core.audit_tenant FOR EACH STATEMENT EXECUTE FUNCTION core.refuse_change();
ALTER TABLE core.audit_tenant ENABLE ALWAYS TRIGGER audit_tenant_append_only;
CREATE TRIGGER consumer_lease_ends_retirement AFTER INSERT OR UPDATE OF holder ON core.consumer_lease FOR EACH ROW WHEN ((((new.grupo)::text !~~ 'live %'::text) AND (new.holder <> 'trilha restore'::text))) EXECUTE FUNCTION core.consumer_end_retirement();
CREATE TRIGGER consumer_lease_not_acquired_while_paused BEFORE INSERT ON core.consumer_lease FOR EACH ROW WHEN ((new.expires_at > clock_timestamp())) EXECUTE FUNCTION core.lease_refuse_paused();
CREATE TRIGGER consumer_lease_not_renewed_while_paused BEFORE UPDATE OF expires_at ON core.consumer_lease FOR EACH ROW WHEN (((new.token = old.token) AND (new.expires_at > old.expires_at))) EXECUTE FUNCTION core.lease_refuse_paused();
CREATE TRIGGER dead_letter_queue_reopened AFTER UPDATE OF status ON core.dead_letter_queue FOR EACH ROW WHEN ((((old.status)::text = 'resolved'::text) AND ((new.status)::text <> 'resolved'::text))) EXECUTE FUNCTION core.dead_letter_end_dismissal();
CREATE TRIGGER dead_letter_queue_sequence BEFORE INSERT ON core.dead_letter_queue FOR EACH STATEMENT EXECUTE FUNCTION core.sequence_guard('id');
CREATE TRIGGER event_key_append_only BEFORE DELETE OR UPDATE OR TRUNCATE ON core.event_key FOR EACH STATEMENT EXECUTE FUNCTION core.refuse_change();
ALTER TABLE core.event_key ENABLE ALWAYS TRIGGER event_key_append_only;
CREATE TRIGGER event_log_append_only BEFORE DELETE OR UPDATE OR TRUNCATE ON core.event_log FOR EACH STATEMENT EXECUTE FUNCTION core.refuse_change();
ALTER TABLE core.event_log ENABLE ALWAYS TRIGGER event_log_append_only;
CREATE TRIGGER event_log_partition_follow AFTER INSERT ON core.event_log_partition FOR EACH ROW EXECUTE FUNCTION core.follow_publisher();
ALTER TABLE core.event_log_partition ENABLE REPLICA TRIGGER event_log_partition_follow;
CREATE TRIGGER event_log_turn BEFORE INSERT ON core.event_log FOR EACH STATEMENT EXECUTE FUNCTION core.take_event_log_turn();
ALTER TABLE core.event_log ENABLE ALWAYS TRIGGER event_log_turn;
CREATE TRIGGER event_type_version_date_deprecation BEFORE UPDATE OF status ON core.event_type_version FOR EACH ROW WHEN (((old.status)::text <> (new.status)::text)) EXECUTE FUNCTION core.date_deprecation();
CREATE TRIGGER event_type_version_forget_applied BEFORE INSERT OR DELETE OR UPDATE OR TRUNCATE ON core.event_type_version FOR EACH STATEMENT EXECUTE FUNCTION core.registry_forget_applied();
CREATE TRIGGER event_type_version_sequence BEFORE INSERT ON core.event_type_version FOR EACH STATEMENT EXECUTE FUNCTION core.sequence_guard('seq');
CREATE TRIGGER kafka_position_ends_retirement AFTER UPDATE OF token ON core.kafka_position FOR EACH ROW WHEN ((new.member IS NOT NULL)) EXECUTE FUNCTION core.consumer_end_retirement();
CREATE TRIGGER progress_for_older_holder AFTER UPDATE OF working_token ON core.consumer_lease FOR EACH ROW WHEN (((new.working_token = new.token) AND (new.working_token IS DISTINCT FROM old.working_token) AND (new.window_token IS DISTINCT FROM new.token))) EXECUTE FUNCTION core.progress_for_older_holder();
CREATE TRIGGER reprocess_request_sequence BEFORE INSERT ON core.reprocess_request FOR EACH STATEMENT EXECUTE FUNCTION core.sequence_guard('id');
CREATE TRIGGER resolve_erased_letter BEFORE INSERT OR UPDATE ON core.dead_letter_queue FOR EACH ROW WHEN ((((new.status)::text = ANY ((ARRAY['pendente'::character varying, 'failed_permanent'::character varying])::text[])) AND (new.mensagem_erro = 'the handler requires the full payload, and a data subject of this event was erased [SUBJECT_ERASED]'::text))) EXECUTE FUNCTION core.resolve_erased_letter();
CREATE TRIGGER restore_step_append_only BEFORE DELETE OR UPDATE OR TRUNCATE ON core.restore_step FOR EACH STATEMENT EXECUTE FUNCTION core.refuse_change();
ALTER TABLE core.restore_step ENABLE ALWAYS TRIGGER restore_step_append_only;
ALTER TABLE ONLY core.archive_fingerprint
    ADD CONSTRAINT archive_fingerprint_part_fkey FOREIGN KEY (last_sequence) REFERENCES core.archive_part(last_sequence) ON DELETE CASCADE;
ALTER TABLE ONLY core.dead_letter_lease
    ADD CONSTRAINT dead_letter_lease_fkey FOREIGN KEY (dead_letter_id) REFERENCES core.dead_letter_queue(id);
ALTER TABLE ONLY core.dead_letter_queue
    ADD CONSTRAINT dead_letter_queue_event_id_fkey FOREIGN KEY (event_id) REFERENCES core.event_log(event_id);
ALTER TABLE ONLY core.kafka_window
    ADD CONSTRAINT kafka_window_position_fkey FOREIGN KEY (colonia, grupo, topic, part) REFERENCES core.kafka_position(colonia, grupo, topic, part) ON DELETE CASCADE;
CREATE POLICY trilha_never_skip ON core.archive_part FOR SELECT USING (true);
CREATE POLICY trilha_never_skip ON core.archived_event FOR SELECT USING (core.archive_refuse_hiding());
GRANT USAGE ON SCHEMA core TO trilha_operator;
GRANT USAGE ON SCHEMA core TO trilha_reader;
GRANT USAGE ON SCHEMA core TO trilha_writer;
REVOKE ALL ON FUNCTION core.aggregate_sequence_taken(p_event uuid, p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.aggregate_sequence_taken(p_event uuid, p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.archive_add_totals() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_after_remove(p_last bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_aggregate_hash(p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.archive_aggregate_hash(p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.archive_before_restore(p_first bigint, p_last bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_begin_step(p_operation text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_confirm_claim(p_token text, p_from text, p_moved jsonb, p_action text, p_user text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_end_expiry(p_last bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_expiry_obstacles() FROM PUBLIC;
GRANT ALL ON FUNCTION core.archive_expiry_obstacles() TO trilha_operator;
GRANT ALL ON FUNCTION core.archive_expiry_obstacles() TO trilha_reader;
GRANT ALL ON FUNCTION core.archive_expiry_obstacles() TO trilha_writer;
REVOKE ALL ON FUNCTION core.archive_first_awaited() FROM PUBLIC;
GRANT ALL ON FUNCTION core.archive_first_awaited() TO trilha_operator;
GRANT ALL ON FUNCTION core.archive_first_awaited() TO trilha_reader;
GRANT ALL ON FUNCTION core.archive_first_awaited() TO trilha_writer;
REVOKE ALL ON FUNCTION core.archive_guard_boundary() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_horizon() FROM PUBLIC;
GRANT ALL ON FUNCTION core.archive_horizon() TO trilha_operator;
GRANT ALL ON FUNCTION core.archive_horizon() TO trilha_reader;
GRANT ALL ON FUNCTION core.archive_horizon() TO trilha_writer;
REVOKE ALL ON FUNCTION core.archive_host() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_kinship() FROM PUBLIC;
GRANT ALL ON FUNCTION core.archive_kinship() TO trilha_operator;
GRANT ALL ON FUNCTION core.archive_kinship() TO trilha_reader;
GRANT ALL ON FUNCTION core.archive_kinship() TO trilha_writer;
REVOKE ALL ON FUNCTION core.archive_plan(p_after bigint, p_first bigint, p_last bigint, p_month text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_prepare() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_recover_rows(p_rows json, OUT added bigint, OUT renumbered bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_refuse_hiding() FROM PUBLIC;
GRANT ALL ON FUNCTION core.archive_refuse_hiding() TO trilha_operator;
GRANT ALL ON FUNCTION core.archive_refuse_hiding() TO trilha_reader;
GRANT ALL ON FUNCTION core.archive_refuse_hiding() TO trilha_writer;
REVOKE ALL ON FUNCTION core.archive_remove(p_first bigint, p_limit bigint) FROM PUBLIC;
GRANT SELECT ON TABLE core.archive_part TO trilha_operator;
GRANT SELECT ON TABLE core.archive_part TO trilha_reader;
GRANT SELECT ON TABLE core.archive_part TO trilha_writer;
REVOKE ALL ON FUNCTION core.archive_require_whole(p_part core.archive_part) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_restore_begin(p_first bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_restore_rows(p_first bigint, p_rows json) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_return_keys(p_rows json, p_sweep boolean) FROM PUBLIC;
GRANT ALL ON FUNCTION core.archive_return_keys(p_rows json, p_sweep boolean) TO trilha_writer;
REVOKE ALL ON FUNCTION core.archive_sweep_keys(p_limit bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.audit_write(entity text, entity_id text, change_type text, action text, user_name text, metadata jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.audit_write(entity text, entity_id text, change_type text, action text, user_name text, metadata jsonb) TO trilha_operator;
GRANT ALL ON FUNCTION core.audit_write(entity text, entity_id text, change_type text, action text, user_name text, metadata jsonb) TO trilha_writer;
REVOKE ALL ON FUNCTION core.console_login_store(p_id text, p_value text, p_seconds bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.console_login_store(p_id text, p_value text, p_seconds bigint) TO trilha_operator;
REVOKE ALL ON FUNCTION core.consumer_end_retirement() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.consumer_fail(p_event_id uuid, p_sequence bigint, p_colonia text, p_handler text, p_message text, p_stack text, p_max bigint, p_grupo text, p_token bigint, p_writes bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.consumer_fail(p_event_id uuid, p_sequence bigint, p_colonia text, p_handler text, p_message text, p_stack text, p_max bigint, p_grupo text, p_token bigint, p_writes bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.consumer_lag_without_letters(p_colonia text, p_tipo text, p_after bigint, p_lag bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.consumer_lag_without_letters(p_colonia text, p_tipo text, p_after bigint, p_lag bigint) TO trilha_operator;
GRANT ALL ON FUNCTION core.consumer_lag_without_letters(p_colonia text, p_tipo text, p_after bigint, p_lag bigint) TO trilha_reader;
GRANT ALL ON FUNCTION core.consumer_lag_without_letters(p_colonia text, p_tipo text, p_after bigint, p_lag bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.consumer_set_paused(p_colonia text, p_paused boolean, p_reason text, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.consumer_set_paused(p_colonia text, p_paused boolean, p_reason text, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) TO trilha_operator;
GRANT ALL ON FUNCTION core.consumer_set_paused(p_colonia text, p_paused boolean, p_reason text, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) TO trilha_writer;
REVOKE ALL ON FUNCTION core.consumer_suspects() FROM PUBLIC;
GRANT ALL ON FUNCTION core.consumer_suspects() TO trilha_operator;
GRANT ALL ON FUNCTION core.consumer_suspects() TO trilha_reader;
GRANT ALL ON FUNCTION core.consumer_suspects() TO trilha_writer;
REVOKE ALL ON FUNCTION core.consumers_list(p_colonia text) FROM PUBLIC;
GRANT ALL ON FUNCTION core.consumers_list(p_colonia text) TO trilha_operator;
GRANT ALL ON FUNCTION core.consumers_list(p_colonia text) TO trilha_reader;
GRANT ALL ON FUNCTION core.consumers_list(p_colonia text) TO trilha_writer;
REVOKE ALL ON FUNCTION core.consumers_retire(p_colonia text, p_chosen jsonb, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.consumers_retire(p_colonia text, p_chosen jsonb, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) TO trilha_operator;
GRANT ALL ON FUNCTION core.consumers_retire(p_colonia text, p_chosen jsonb, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) TO trilha_writer;
REVOKE ALL ON FUNCTION core.consumers_status(p_colonia text) FROM PUBLIC;
GRANT ALL ON FUNCTION core.consumers_status(p_colonia text) TO trilha_operator;
GRANT ALL ON FUNCTION core.consumers_status(p_colonia text) TO trilha_reader;
GRANT ALL ON FUNCTION core.consumers_status(p_colonia text) TO trilha_writer;
REVOKE ALL ON FUNCTION core.copy_detach(p_dry_run boolean, p_user text, p_reason text, p_last bigint, OUT letters bigint, OUT requests bigint, OUT colonies bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.cursor_set(p_colonia text, p_tipo text, p_sequence bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.cursor_set(p_colonia text, p_tipo text, p_sequence bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) TO trilha_operator;
GRANT ALL ON FUNCTION core.cursor_set(p_colonia text, p_tipo text, p_sequence bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) TO trilha_writer;
REVOKE ALL ON FUNCTION core.cursor_step(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_lock_timeout_ms bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.cursor_step(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_lock_timeout_ms bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.cursor_step_at(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_last_anchor tid, p_anchor tid, p_cursor tid, p_lock_timeout_ms bigint, OUT moved boolean, OUT anchor_at tid, OUT cursor_at tid) FROM PUBLIC;
GRANT ALL ON FUNCTION core.cursor_step_at(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_last_anchor tid, p_anchor tid, p_cursor tid, p_lock_timeout_ms bigint, OUT moved boolean, OUT anchor_at tid, OUT cursor_at tid) TO trilha_writer;
REVOKE ALL ON FUNCTION core.cursors_advance(p_colonia text, p_grupo text, p_token bigint, p_types text[], p_sequences bigint[], p_resolved uuid[]) FROM PUBLIC;
GRANT ALL ON FUNCTION core.cursors_advance(p_colonia text, p_grupo text, p_token bigint, p_types text[], p_sequences bigint[], p_resolved uuid[]) TO trilha_writer;
REVOKE ALL ON FUNCTION core.cursors_check(p_colonia text, p_types text[]) FROM PUBLIC;
GRANT ALL ON FUNCTION core.cursors_check(p_colonia text, p_types text[]) TO trilha_operator;
GRANT ALL ON FUNCTION core.cursors_check(p_colonia text, p_types text[]) TO trilha_reader;
GRANT ALL ON FUNCTION core.cursors_check(p_colonia text, p_types text[]) TO trilha_writer;
REVOKE ALL ON FUNCTION core.cursors_prepare(p_colonia text, p_schema text) FROM PUBLIC;
GRANT ALL ON FUNCTION core.cursors_prepare(p_colonia text, p_schema text) TO trilha_writer;
REVOKE ALL ON FUNCTION core.cursors_read(p_colonia text, p_types text[]) FROM PUBLIC;
GRANT ALL ON FUNCTION core.cursors_read(p_colonia text, p_types text[]) TO trilha_operator;
GRANT ALL ON FUNCTION core.cursors_read(p_colonia text, p_types text[]) TO trilha_reader;
GRANT ALL ON FUNCTION core.cursors_read(p_colonia text, p_types text[]) TO trilha_writer;
REVOKE ALL ON FUNCTION core.cursors_seed(p_colonia text, p_grupo text, p_token bigint, p_types text[], p_sequences bigint[], p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.cursors_seed(p_colonia text, p_grupo text, p_token bigint, p_types text[], p_sequences bigint[], p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) TO trilha_writer;
REVOKE ALL ON FUNCTION core.date_deprecation() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.dead_letter_end_dismissal() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.dead_letter_extend(p_id bigint, p_token bigint, p_lease_ms bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.dead_letter_extend(p_id bigint, p_token bigint, p_lease_ms bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.dead_letter_fail(p_event_id uuid, p_sequence bigint, p_colonia text, p_handler text, p_message text, p_stack text, p_max bigint, p_grupo text, p_token bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.dead_letter_fail(p_event_id uuid, p_sequence bigint, p_colonia text, p_handler text, p_message text, p_stack text, p_max bigint, p_grupo text, p_token bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.dead_letter_last_attempt(p_id bigint, p_token bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.dead_letter_last_attempt(p_id bigint, p_token bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.dead_letter_reopen(p_id bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.dead_letter_reopen(p_id bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) TO trilha_operator;
GRANT ALL ON FUNCTION core.dead_letter_reopen(p_id bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) TO trilha_writer;
REVOKE ALL ON FUNCTION core.dead_letter_resolve(p_event_id uuid, p_colonia text) FROM PUBLIC;
GRANT ALL ON FUNCTION core.dead_letter_resolve(p_event_id uuid, p_colonia text) TO trilha_writer;
REVOKE ALL ON FUNCTION core.dead_letter_settle(p_id bigint, p_token bigint, p_failed boolean, p_handler text, p_message text, p_stack text, p_max bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.dead_letter_settle(p_id bigint, p_token bigint, p_failed boolean, p_handler text, p_message text, p_stack text, p_max bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.dead_letters_dismiss(p_colonia text, p_ids jsonb, p_reason text, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.dead_letters_dismiss(p_colonia text, p_ids jsonb, p_reason text, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) TO trilha_operator;
GRANT ALL ON FUNCTION core.dead_letters_dismiss(p_colonia text, p_ids jsonb, p_reason text, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) TO trilha_writer;
REVOKE ALL ON FUNCTION core.dead_letters_purge(p_age_ms bigint, p_limit bigint, p_user text) FROM PUBLIC;
GRANT ALL ON FUNCTION core.dead_letters_purge(p_age_ms bigint, p_limit bigint, p_user text) TO trilha_operator;
REVOKE ALL ON FUNCTION core.dead_letters_purgeable(p_before timestamp with time zone, p_limit bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.dead_letters_purgeable(p_before timestamp with time zone, p_limit bigint) TO trilha_operator;
GRANT ALL ON FUNCTION core.dead_letters_purgeable(p_before timestamp with time zone, p_limit bigint) TO trilha_reader;
REVOKE ALL ON FUNCTION core.dead_letters_recover() FROM PUBLIC;
GRANT ALL ON FUNCTION core.dead_letters_recover() TO trilha_operator;
GRANT ALL ON FUNCTION core.dead_letters_recover() TO trilha_writer;
REVOKE ALL ON FUNCTION core.dead_letters_remove_texts(p_events jsonb, p_text text) FROM PUBLIC;
GRANT ALL ON FUNCTION core.dead_letters_remove_texts(p_events jsonb, p_text text) TO trilha_operator;
REVOKE ALL ON FUNCTION core.dead_letters_request(p_colonia text, p_ids jsonb, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.dead_letters_request(p_colonia text, p_ids jsonb, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) TO trilha_operator;
GRANT ALL ON FUNCTION core.dead_letters_request(p_colonia text, p_ids jsonb, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) TO trilha_writer;
REVOKE ALL ON FUNCTION core.dead_letters_take(p_colonia text, p_types text[], p_ids bigint[], p_limit bigint, p_holder text, p_lease_ms bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.dead_letters_take(p_colonia text, p_types text[], p_ids bigint[], p_limit bigint, p_holder text, p_lease_ms bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.delivery_confirm(p_receipt text) FROM PUBLIC;
GRANT ALL ON FUNCTION core.delivery_confirm(p_receipt text) TO trilha_writer;
REVOKE ALL ON PROCEDURE core.event_append(IN event_ids uuid[], IN tipos text[], IN versoes_schema text[], IN timestamps timestamp with time zone[], IN origens text[], IN correlacao_ids uuid[], IN payloads jsonb[], IN tenant_ids text[], IN company_ids text[], IN aggregate_types text[], IN aggregate_keys text[], IN aggregate_sequences bigint[], IN causation_ids uuid[], IN traceparents text[], IN tracestates text[], IN digests text[], IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean, OUT stored_ids uuid[], OUT stored_sequences bigint[], OUT stored_criado_em timestamp with time zone, OUT registry_revision bigint) FROM PUBLIC;
GRANT ALL ON PROCEDURE core.event_append(IN event_ids uuid[], IN tipos text[], IN versoes_schema text[], IN timestamps timestamp with time zone[], IN origens text[], IN correlacao_ids uuid[], IN payloads jsonb[], IN tenant_ids text[], IN company_ids text[], IN aggregate_types text[], IN aggregate_keys text[], IN aggregate_sequences bigint[], IN causation_ids uuid[], IN traceparents text[], IN tracestates text[], IN digests text[], IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean, OUT stored_ids uuid[], OUT stored_sequences bigint[], OUT stored_criado_em timestamp with time zone, OUT registry_revision bigint) TO trilha_writer;
REVOKE ALL ON PROCEDURE core.event_append_one(IN new_event_id uuid, IN new_tipo text, IN new_versao_schema text, IN new_timestamp timestamp with time zone, IN new_origem text, IN new_correlacao_id uuid, IN new_payload jsonb, IN new_tenant_id text, IN new_company_id text, IN new_aggregate_type text, IN new_aggregate_key text, IN new_aggregate_sequence bigint, IN new_causation_id uuid, IN new_traceparent text, IN new_tracestate text, IN new_digest text, IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean, OUT stored_sequence bigint, OUT stored_criado_em timestamp with time zone, OUT registry_revision bigint) FROM PUBLIC;
GRANT ALL ON PROCEDURE core.event_append_one(IN new_event_id uuid, IN new_tipo text, IN new_versao_schema text, IN new_timestamp timestamp with time zone, IN new_origem text, IN new_correlacao_id uuid, IN new_payload jsonb, IN new_tenant_id text, IN new_company_id text, IN new_aggregate_type text, IN new_aggregate_key text, IN new_aggregate_sequence bigint, IN new_causation_id uuid, IN new_traceparent text, IN new_tracestate text, IN new_digest text, IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean, OUT stored_sequence bigint, OUT stored_criado_em timestamp with time zone, OUT registry_revision bigint) TO trilha_writer;
REVOKE ALL ON PROCEDURE core.event_append_one_sealed(IN new_event_id uuid, IN new_tipo text, IN new_versao_schema text, IN new_timestamp timestamp with time zone, IN new_origem text, IN new_correlacao_id uuid, IN new_payload jsonb, IN new_tenant_id text, IN new_company_id text, IN new_aggregate_type text, IN new_aggregate_key text, IN new_aggregate_sequence bigint, IN new_causation_id uuid, IN new_traceparent text, IN new_tracestate text, IN new_digest text, IN new_sealed text, IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean, OUT stored_sequence bigint, OUT stored_criado_em timestamp with time zone, OUT registry_revision bigint) FROM PUBLIC;
GRANT ALL ON PROCEDURE core.event_append_one_sealed(IN new_event_id uuid, IN new_tipo text, IN new_versao_schema text, IN new_timestamp timestamp with time zone, IN new_origem text, IN new_correlacao_id uuid, IN new_payload jsonb, IN new_tenant_id text, IN new_company_id text, IN new_aggregate_type text, IN new_aggregate_key text, IN new_aggregate_sequence bigint, IN new_causation_id uuid, IN new_traceparent text, IN new_tracestate text, IN new_digest text, IN new_sealed text, IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean, OUT stored_sequence bigint, OUT stored_criado_em timestamp with time zone, OUT registry_revision bigint) TO trilha_writer;
REVOKE ALL ON PROCEDURE core.event_append_sealed(IN event_ids uuid[], IN tipos text[], IN versoes_schema text[], IN timestamps timestamp with time zone[], IN origens text[], IN correlacao_ids uuid[], IN payloads jsonb[], IN tenant_ids text[], IN company_ids text[], IN aggregate_types text[], IN aggregate_keys text[], IN aggregate_sequences bigint[], IN causation_ids uuid[], IN traceparents text[], IN tracestates text[], IN digests text[], IN sealed_values text[], IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean, OUT stored_ids uuid[], OUT stored_sequences bigint[], OUT stored_criado_em timestamp with time zone, OUT registry_revision bigint) FROM PUBLIC;
GRANT ALL ON PROCEDURE core.event_append_sealed(IN event_ids uuid[], IN tipos text[], IN versoes_schema text[], IN timestamps timestamp with time zone[], IN origens text[], IN correlacao_ids uuid[], IN payloads jsonb[], IN tenant_ids text[], IN company_ids text[], IN aggregate_types text[], IN aggregate_keys text[], IN aggregate_sequences bigint[], IN causation_ids uuid[], IN traceparents text[], IN tracestates text[], IN digests text[], IN sealed_values text[], IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean, OUT stored_ids uuid[], OUT stored_sequences bigint[], OUT stored_criado_em timestamp with time zone, OUT registry_revision bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.event_finish(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_fences bigint, p_after_tipo text, p_after_sequence bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.event_finish(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_fences bigint, p_after_tipo text, p_after_sequence bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.event_flush_mark(p_sequence bigint, p_stored_at timestamp with time zone) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.event_log_flush() FROM PUBLIC;
GRANT ALL ON FUNCTION core.event_log_flush() TO trilha_writer;
REVOKE ALL ON FUNCTION core.event_log_is_flushed() FROM PUBLIC;
GRANT ALL ON FUNCTION core.event_log_is_flushed() TO trilha_operator;
GRANT ALL ON FUNCTION core.event_log_is_flushed() TO trilha_reader;
GRANT ALL ON FUNCTION core.event_log_is_flushed() TO trilha_writer;
REVOKE ALL ON FUNCTION core.event_log_jump(p_next bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.event_log_note_flushed(p_sequence bigint, p_stored_at timestamp with time zone) FROM PUBLIC;
GRANT ALL ON FUNCTION core.event_log_note_flushed(p_sequence bigint, p_stored_at timestamp with time zone) TO trilha_writer;
REVOKE ALL ON FUNCTION core.event_log_settle(lock_timeout_ms bigint, durable boolean, stay boolean) FROM PUBLIC;
GRANT ALL ON FUNCTION core.event_log_settle(lock_timeout_ms bigint, durable boolean, stay boolean) TO trilha_writer;
GRANT SELECT ON TABLE core.archived_event TO trilha_operator;
GRANT SELECT ON TABLE core.archived_event TO trilha_reader;
GRANT SELECT ON TABLE core.archived_event TO trilha_writer;
GRANT SELECT ON TABLE core.event_log TO trilha_operator;
GRANT SELECT ON TABLE core.event_log TO trilha_reader;
GRANT SELECT ON TABLE core.event_log TO trilha_writer;
GRANT INSERT(event_id) ON TABLE core.event_log TO trilha_writer;
GRANT INSERT(tipo) ON TABLE core.event_log TO trilha_writer;
GRANT INSERT(versao_schema) ON TABLE core.event_log TO trilha_writer;
GRANT INSERT("timestamp") ON TABLE core.event_log TO trilha_writer;
GRANT INSERT(origem) ON TABLE core.event_log TO trilha_writer;
GRANT INSERT(correlacao_id) ON TABLE core.event_log TO trilha_writer;
GRANT INSERT(payload) ON TABLE core.event_log TO trilha_writer;
GRANT INSERT(criado_em) ON TABLE core.event_log TO trilha_writer;
GRANT INSERT(tenant_id) ON TABLE core.event_log TO trilha_writer;
GRANT INSERT(company_id) ON TABLE core.event_log TO trilha_writer;
GRANT INSERT(aggregate_type) ON TABLE core.event_log TO trilha_writer;
GRANT INSERT(aggregate_key) ON TABLE core.event_log TO trilha_writer;
GRANT INSERT(aggregate_sequence) ON TABLE core.event_log TO trilha_writer;
GRANT INSERT(causation_id) ON TABLE core.event_log TO trilha_writer;
GRANT INSERT(traceparent) ON TABLE core.event_log TO trilha_writer;
GRANT INSERT(tracestate) ON TABLE core.event_log TO trilha_writer;
GRANT INSERT(digest) ON TABLE core.event_log TO trilha_writer;
GRANT INSERT(sealed) ON TABLE core.event_log TO trilha_writer;
GRANT SELECT ON TABLE core.event_position TO trilha_operator;
GRANT SELECT ON TABLE core.event_position TO trilha_reader;
GRANT SELECT ON TABLE core.event_position TO trilha_writer;
REVOKE ALL ON FUNCTION core.event_position_of(p_id uuid) FROM PUBLIC;
GRANT ALL ON FUNCTION core.event_position_of(p_id uuid) TO trilha_operator;
GRANT ALL ON FUNCTION core.event_position_of(p_id uuid) TO trilha_reader;
GRANT ALL ON FUNCTION core.event_position_of(p_id uuid) TO trilha_writer;
REVOKE ALL ON FUNCTION core.events_after(p_after bigint, p_limit bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.events_after(p_after bigint, p_limit bigint) TO trilha_operator;
GRANT ALL ON FUNCTION core.events_after(p_after bigint, p_limit bigint) TO trilha_reader;
GRANT ALL ON FUNCTION core.events_after(p_after bigint, p_limit bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) TO trilha_operator;
GRANT ALL ON FUNCTION core.events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) TO trilha_reader;
GRANT ALL ON FUNCTION core.events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.events_of_type(p_type text, p_after bigint, p_limit bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.events_of_type(p_type text, p_after bigint, p_limit bigint) TO trilha_operator;
GRANT ALL ON FUNCTION core.events_of_type(p_type text, p_after bigint, p_limit bigint) TO trilha_reader;
GRANT ALL ON FUNCTION core.events_of_type(p_type text, p_after bigint, p_limit bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.events_of_types(p_types text[], p_after bigint, p_limit bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.events_of_types(p_types text[], p_after bigint, p_limit bigint) TO trilha_operator;
GRANT ALL ON FUNCTION core.events_of_types(p_types text[], p_after bigint, p_limit bigint) TO trilha_reader;
GRANT ALL ON FUNCTION core.events_of_types(p_types text[], p_after bigint, p_limit bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.events_with_ids(p_ids uuid[]) FROM PUBLIC;
GRANT ALL ON FUNCTION core.events_with_ids(p_ids uuid[]) TO trilha_operator;
GRANT ALL ON FUNCTION core.events_with_ids(p_ids uuid[]) TO trilha_reader;
GRANT ALL ON FUNCTION core.events_with_ids(p_ids uuid[]) TO trilha_writer;
REVOKE ALL ON FUNCTION core.fencing_token_next() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.follow_publisher() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.grant_to_backup_roles(p_table regclass, p_new_schema regnamespace) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.handlers_list() FROM PUBLIC;
GRANT ALL ON FUNCTION core.handlers_list() TO trilha_operator;
GRANT ALL ON FUNCTION core.handlers_list() TO trilha_reader;
GRANT ALL ON FUNCTION core.handlers_list() TO trilha_writer;
REVOKE ALL ON FUNCTION core.identity_difference(p_one text, p_other text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.identity_known() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.identity_notice(p_in_insert boolean) FROM PUBLIC;
GRANT ALL ON FUNCTION core.identity_notice(p_in_insert boolean) TO trilha_writer;
REVOKE ALL ON FUNCTION core.identity_unanswered(p_current text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.instance_report(p_instance text, p_report jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.instance_report(p_instance text, p_report jsonb) TO trilha_operator;
GRANT ALL ON FUNCTION core.instance_report(p_instance text, p_report jsonb) TO trilha_writer;
REVOKE ALL ON FUNCTION core.instance_request(p_instance text, p_request text, p_silent_ms bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.instance_request(p_instance text, p_request text, p_silent_ms bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) TO trilha_operator;
GRANT ALL ON FUNCTION core.instance_request(p_instance text, p_request text, p_silent_ms bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) TO trilha_writer;
REVOKE ALL ON FUNCTION core.instance_try_report() FROM PUBLIC;
GRANT ALL ON FUNCTION core.instance_try_report() TO trilha_operator;
GRANT ALL ON FUNCTION core.instance_try_report() TO trilha_writer;
REVOKE ALL ON FUNCTION core.jump_rule_get(OUT distance bigint, OUT announced_until timestamp with time zone) FROM PUBLIC;
GRANT ALL ON FUNCTION core.jump_rule_get(OUT distance bigint, OUT announced_until timestamp with time zone) TO trilha_operator;
GRANT ALL ON FUNCTION core.jump_rule_get(OUT distance bigint, OUT announced_until timestamp with time zone) TO trilha_reader;
GRANT ALL ON FUNCTION core.jump_rule_get(OUT distance bigint, OUT announced_until timestamp with time zone) TO trilha_writer;
REVOKE ALL ON FUNCTION core.jump_rule_set(p_distance bigint, p_announce_ms bigint, p_user text, p_reason text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.jump_target(p_highest bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_advance(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_next bigint, p_end bigint, p_record_us bigint, p_attempt bigint, p_in_kafka boolean, p_release boolean, p_ids uuid[], p_strict boolean) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_advance(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_next bigint, p_end bigint, p_record_us bigint, p_attempt bigint, p_in_kafka boolean, p_release boolean, p_ids uuid[], p_strict boolean) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_carry(p_colonia text, p_grupo text, p_topic text, p_offsets jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_carry(p_colonia text, p_grupo text, p_topic text, p_offsets jsonb) TO trilha_writer;
GRANT SELECT ON TABLE core.kafka_position TO trilha_operator;
GRANT SELECT ON TABLE core.kafka_position TO trilha_reader;
GRANT SELECT ON TABLE core.kafka_position TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_claim(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_member text) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_claim(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_member text) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_confirm(p_receipt jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_feed_begin(p_colonia text, p_tipo text, p_log_sequence bigint, p_deduplicate_s bigint, p_complete boolean) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_feed_begin(p_colonia text, p_tipo text, p_log_sequence bigint, p_deduplicate_s bigint, p_complete boolean) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_feed_end(p_colonia text, p_tipo text) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_feed_end(p_colonia text, p_tipo text) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_finish(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_offset bigint, p_event_id uuid, p_tipo text, p_call bigint, p_deduplicate boolean) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_finish(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_offset bigint, p_event_id uuid, p_tipo text, p_call bigint, p_deduplicate boolean) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_forget(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_forget(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) TO trilha_operator;
GRANT ALL ON FUNCTION core.kafka_forget(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_forward_holds_store(p_holds jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_forward_holds_store(p_holds jsonb) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_inbox_name(p_colonia text, p_grupo text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_lose_pending(p_colonia text, p_grupo text, p_topic text, p_part bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_lose_pending(p_colonia text, p_grupo text, p_topic text, p_part bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_move(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_next bigint, p_end bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_move(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_next bigint, p_end bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) TO trilha_operator;
GRANT ALL ON FUNCTION core.kafka_move(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_next bigint, p_end bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_note_end(p_topic text, p_part bigint, p_end bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_note_end(p_topic text, p_part bigint, p_end bigint) TO trilha_operator;
GRANT ALL ON FUNCTION core.kafka_note_end(p_topic text, p_part bigint, p_end bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_note_failure(p_colonia text, p_grupo text, p_event_id text, p_step text) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_note_failure(p_colonia text, p_grupo text, p_event_id text, p_step text) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_note_first_start(p_colonia text, p_subscriptions boolean, p_types jsonb, p_since_ms bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_note_first_start(p_colonia text, p_subscriptions boolean, p_types jsonb, p_since_ms bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_note_pending(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_records jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_note_pending(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_records jsonb) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_note_problem(p_colonia text, p_grupo text, p_problem text) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_note_problem(p_colonia text, p_grupo text, p_problem text) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_note_sources(p_colonia text) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_note_sources(p_colonia text) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_note_survey(p_survey jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_note_survey(p_survey jsonb) TO trilha_operator;
GRANT ALL ON FUNCTION core.kafka_note_survey(p_survey jsonb) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_note_topics(p_topics jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_note_topics(p_topics jsonb) TO trilha_operator;
GRANT ALL ON FUNCTION core.kafka_note_topics(p_topics jsonb) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_park(p_colonia text, p_grupo text, p_tipo text, p_retire boolean) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_park(p_colonia text, p_grupo text, p_tipo text, p_retire boolean) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_purge(p_colonia text, p_inbox_s bigint, p_set_aside_s bigint, p_limit bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_purge(p_colonia text, p_inbox_s bigint, p_set_aside_s bigint, p_limit bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_purge_groups(p_colonia text, p_inbox_s bigint, p_limit bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_purge_groups(p_colonia text, p_inbox_s bigint, p_limit bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_seed(p_colonia text, p_grupo text, p_topic text, p_offsets bigint[]) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_seed(p_colonia text, p_grupo text, p_topic text, p_offsets bigint[]) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_seed_types(p_colonia text, p_grupo text, p_topic text, p_group_mark text, p_types text[], p_group_offsets bigint[], p_type_offsets bigint[]) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_seed_types(p_colonia text, p_grupo text, p_topic text, p_group_mark text, p_types text[], p_group_offsets bigint[], p_type_offsets bigint[]) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_seen(p_colonia text, p_grupo text, p_ids uuid[], p_sequences bigint[]) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_seen(p_colonia text, p_grupo text, p_ids uuid[], p_sequences bigint[]) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_seen(p_colonia text, p_grupo text, p_ids uuid[], p_sequences bigint[], p_event_ids uuid[], p_aliases uuid[], p_origins text[]) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_seen(p_colonia text, p_grupo text, p_ids uuid[], p_sequences bigint[], p_event_ids uuid[], p_aliases uuid[], p_origins text[]) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_set_record_aside(p_colonia text, p_topic text, p_part bigint, p_offset bigint, p_code text, p_reason text) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_set_record_aside(p_colonia text, p_topic text, p_part bigint, p_offset bigint, p_code text, p_reason text) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_settle_set_aside(p_colonia text, p_code text, p_topic text, p_part bigint, p_offset bigint, p_discard boolean, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb, OUT records bigint, OUT gone bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_settle_set_aside(p_colonia text, p_code text, p_topic text, p_part bigint, p_offset bigint, p_discard boolean, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb, OUT records bigint, OUT gone bigint) TO trilha_operator;
GRANT ALL ON FUNCTION core.kafka_settle_set_aside(p_colonia text, p_code text, p_topic text, p_part bigint, p_offset bigint, p_discard boolean, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb, OUT records bigint, OUT gone bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_start(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_next bigint, p_end bigint, p_attempt bigint, p_reset bigint, p_replay_until bigint, p_lost bigint, p_anchors bigint[], p_cluster text, p_problem text, p_types text[], p_offsets bigint[]) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_start(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_next bigint, p_end bigint, p_attempt bigint, p_reset bigint, p_replay_until bigint, p_lost bigint, p_anchors bigint[], p_cluster text, p_problem text, p_types text[], p_offsets bigint[]) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_step(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_from bigint, p_next bigint, p_end bigint, p_record_us bigint, p_attempt bigint, p_in_kafka boolean, p_release boolean, p_anchors bigint[], p_ids uuid[], p_sequences bigint[], p_strict boolean) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_step(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_from bigint, p_next bigint, p_end bigint, p_record_us bigint, p_attempt bigint, p_in_kafka boolean, p_release boolean, p_anchors bigint[], p_ids uuid[], p_sequences bigint[], p_strict boolean) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_take_over(p_colonia text, p_from text, p_tipo text, p_grupo text) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_take_over(p_colonia text, p_from text, p_tipo text, p_grupo text) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_window_remove(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_below bigint, p_types jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_window_remove(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_below bigint, p_types jsonb) TO trilha_writer;
REVOKE ALL ON FUNCTION core.kafka_window_store(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_records jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.kafka_window_store(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_records jsonb) TO trilha_writer;
REVOKE ALL ON FUNCTION core.keep_event_key() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.lease_acquire(p_colonia text, p_grupo text, p_holder text, p_types text[], p_lease_ms bigint, OUT token bigint, OUT held_by text) FROM PUBLIC;
GRANT ALL ON FUNCTION core.lease_acquire(p_colonia text, p_grupo text, p_holder text, p_types text[], p_lease_ms bigint, OUT token bigint, OUT held_by text) TO trilha_writer;
REVOKE ALL ON FUNCTION core.lease_begin(p_colonia text, p_grupo text, p_token bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.lease_begin(p_colonia text, p_grupo text, p_token bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.lease_declare(p_colonia text, p_grupo text, p_token bigint, p_guarantee text, p_because text) FROM PUBLIC;
GRANT ALL ON FUNCTION core.lease_declare(p_colonia text, p_grupo text, p_token bigint, p_guarantee text, p_because text) TO trilha_writer;
REVOKE ALL ON FUNCTION core.lease_end_once(p_colonia text, p_grupo text, p_token bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.lease_end_once(p_colonia text, p_grupo text, p_token bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.lease_extend(p_colonia text, p_grupo text, p_token bigint, p_lease_ms bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.lease_extend(p_colonia text, p_grupo text, p_token bigint, p_lease_ms bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.lease_holder_died(p_colonia text, p_grupo text, p_holder text) FROM PUBLIC;
GRANT ALL ON FUNCTION core.lease_holder_died(p_colonia text, p_grupo text, p_holder text) TO trilha_writer;
REVOKE ALL ON FUNCTION core.lease_is_continuous(p_colonia text, p_token bigint, p_writes bigint, p_event_id uuid, p_sequences bigint[]) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.lease_record_attempt(p_colonia text, p_grupo text, p_token bigint, p_sequence bigint, p_attempt bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.lease_record_attempt(p_colonia text, p_grupo text, p_token bigint, p_sequence bigint, p_attempt bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.lease_refuse_paused() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.lease_renew(p_colonia text, p_grupo text, p_token bigint, p_lease_ms bigint, p_running_sequence bigint, p_running_ms bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.lease_renew(p_colonia text, p_grupo text, p_token bigint, p_lease_ms bigint, p_running_sequence bigint, p_running_ms bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.lease_set_limit(p_colonia text, p_grupo text, p_token bigint, p_ms bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.lease_set_limit(p_colonia text, p_grupo text, p_token bigint, p_ms bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.lease_set_retry(p_colonia text, p_grupo text, p_token bigint, p_tipo text, p_sequence bigint, p_failures bigint, p_ms bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.lease_set_retry(p_colonia text, p_grupo text, p_token bigint, p_tipo text, p_sequence bigint, p_failures bigint, p_ms bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.log_attachments(p_operation text) FROM PUBLIC;
GRANT ALL ON FUNCTION core.log_attachments(p_operation text) TO trilha_operator;
GRANT ALL ON FUNCTION core.log_attachments(p_operation text) TO trilha_reader;
GRANT ALL ON FUNCTION core.log_attachments(p_operation text) TO trilha_writer;
REVOKE ALL ON FUNCTION core.log_emptied_partition() FROM PUBLIC;
GRANT ALL ON FUNCTION core.log_emptied_partition() TO trilha_operator;
GRANT ALL ON FUNCTION core.log_emptied_partition() TO trilha_reader;
GRANT ALL ON FUNCTION core.log_emptied_partition() TO trilha_writer;
REVOKE ALL ON FUNCTION core.log_has_relayed() FROM PUBLIC;
GRANT ALL ON FUNCTION core.log_has_relayed() TO trilha_operator;
GRANT ALL ON FUNCTION core.log_has_relayed() TO trilha_writer;
REVOKE ALL ON FUNCTION core.log_publications(p_table oid) FROM PUBLIC;
GRANT ALL ON FUNCTION core.log_publications(p_table oid) TO trilha_operator;
GRANT ALL ON FUNCTION core.log_publications(p_table oid) TO trilha_reader;
GRANT ALL ON FUNCTION core.log_publications(p_table oid) TO trilha_writer;
REVOKE ALL ON FUNCTION core.log_tables() FROM PUBLIC;
GRANT ALL ON FUNCTION core.log_tables() TO trilha_operator;
GRANT ALL ON FUNCTION core.log_tables() TO trilha_reader;
GRANT ALL ON FUNCTION core.log_tables() TO trilha_writer;
REVOKE ALL ON FUNCTION core.newest_event() FROM PUBLIC;
GRANT ALL ON FUNCTION core.newest_event() TO trilha_operator;
GRANT ALL ON FUNCTION core.newest_event() TO trilha_reader;
GRANT ALL ON FUNCTION core.newest_event() TO trilha_writer;
REVOKE ALL ON FUNCTION core.newest_write() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.outbox_progress_expire(p_age_ms bigint, p_limit bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.outbox_sequence_reused(p_outbox bigint, p_event uuid, p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.outbox_sequence_reused(p_outbox bigint, p_event uuid, p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.partition_adapt_routines() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_close() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_convert(p_batch bigint, OUT step text, OUT copied bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_copy_ids(p_batch bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_cover(p_number bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_create(p_id integer) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_drop(p_archived bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_end_after(p_number bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_event_position_of(p_id uuid) FROM PUBLIC;
GRANT ALL ON FUNCTION core.partition_event_position_of(p_id uuid) TO trilha_operator;
GRANT ALL ON FUNCTION core.partition_event_position_of(p_id uuid) TO trilha_reader;
GRANT ALL ON FUNCTION core.partition_event_position_of(p_id uuid) TO trilha_writer;
REVOKE ALL ON FUNCTION core.partition_events_after(p_after bigint, p_limit bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.partition_events_after(p_after bigint, p_limit bigint) TO trilha_operator;
GRANT ALL ON FUNCTION core.partition_events_after(p_after bigint, p_limit bigint) TO trilha_reader;
GRANT ALL ON FUNCTION core.partition_events_after(p_after bigint, p_limit bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.partition_events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.partition_events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) TO trilha_operator;
GRANT ALL ON FUNCTION core.partition_events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) TO trilha_reader;
GRANT ALL ON FUNCTION core.partition_events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.partition_events_with_ids(p_ids uuid[]) FROM PUBLIC;
GRANT ALL ON FUNCTION core.partition_events_with_ids(p_ids uuid[]) TO trilha_operator;
GRANT ALL ON FUNCTION core.partition_events_with_ids(p_ids uuid[]) TO trilha_reader;
GRANT ALL ON FUNCTION core.partition_events_with_ids(p_ids uuid[]) TO trilha_writer;
REVOKE ALL ON FUNCTION core.partition_extend(p_number bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_follows() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_install_variants(p_layout text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_last_number() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_layout() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_lock(VARIADIC p_tables text[]) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_maintain(OUT step text, OUT id integer) FROM PUBLIC;
GRANT ALL ON FUNCTION core.partition_maintain(OUT step text, OUT id integer) TO trilha_operator;
GRANT ALL ON FUNCTION core.partition_maintain(OUT step text, OUT id integer) TO trilha_writer;
REVOKE ALL ON FUNCTION core.partition_missing() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_month() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_newest_event() FROM PUBLIC;
GRANT ALL ON FUNCTION core.partition_newest_event() TO trilha_operator;
GRANT ALL ON FUNCTION core.partition_newest_event() TO trilha_reader;
GRANT ALL ON FUNCTION core.partition_newest_event() TO trilha_writer;
REVOKE ALL ON FUNCTION core.partition_obstacles() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_open() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_open_from() FROM PUBLIC;
GRANT ALL ON FUNCTION core.partition_open_from() TO trilha_operator;
GRANT ALL ON FUNCTION core.partition_open_from() TO trilha_reader;
GRANT ALL ON FUNCTION core.partition_open_from() TO trilha_writer;
REVOKE ALL ON FUNCTION core.partition_order_locks() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_outwait_readers() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_parent_statements() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_reset_rights(p_table regclass, p_owner regrole) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_span() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_state() FROM PUBLIC;
GRANT ALL ON FUNCTION core.partition_state() TO trilha_operator;
GRANT ALL ON FUNCTION core.partition_state() TO trilha_reader;
GRANT ALL ON FUNCTION core.partition_state() TO trilha_writer;
REVOKE ALL ON FUNCTION core.partition_swap() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_table(p_id integer) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_variants() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_views() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.progress_for_older_holder() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.receiver_history() FROM PUBLIC;
GRANT ALL ON FUNCTION core.receiver_history() TO trilha_operator;
GRANT ALL ON FUNCTION core.receiver_history() TO trilha_reader;
GRANT ALL ON FUNCTION core.receiver_history() TO trilha_writer;
REVOKE ALL ON FUNCTION core.refuse_archived_id() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.refuse_change() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.refuse_obstacles(p_operation text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.registry_forget_applied() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.request_create(p_colonia text, p_user text, OUT request bigint, OUT listening boolean) FROM PUBLIC;
GRANT ALL ON FUNCTION core.request_create(p_colonia text, p_user text, OUT request bigint, OUT listening boolean) TO trilha_operator;
GRANT ALL ON FUNCTION core.request_create(p_colonia text, p_user text, OUT request bigint, OUT listening boolean) TO trilha_writer;
REVOKE ALL ON FUNCTION core.request_progress(p_colonia text, p_grupo text, p_token bigint, p_reprocessados bigint, p_failed bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.request_progress(p_colonia text, p_grupo text, p_token bigint, p_reprocessados bigint, p_failed bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.request_settle(p_colonia text, p_grupo text, p_token bigint, p_reprocessados bigint, p_failed bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.request_settle(p_colonia text, p_grupo text, p_token bigint, p_reprocessados bigint, p_failed bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.request_take(p_colonia text, p_grupo text, p_token bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.request_take(p_colonia text, p_grupo text, p_token bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.request_waiting(p_colonia text, p_grupo text, p_token bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.request_waiting(p_colonia text, p_grupo text, p_token bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.request_withdraw(p_request bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.request_withdraw(p_request bigint) TO trilha_operator;
GRANT ALL ON FUNCTION core.request_withdraw(p_request bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.require_dead_letter_event() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.require_standby() FROM PUBLIC;
GRANT ALL ON FUNCTION core.require_standby() TO trilha_operator;
GRANT ALL ON FUNCTION core.require_standby() TO trilha_writer;
REVOKE ALL ON FUNCTION core.resolve_erased_letter() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.restore_apply(p_action text, p_user text, p_reason text, p_next bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.restore_identity() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.restore_sequences(p_move boolean) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.restore_state() FROM PUBLIC;
GRANT ALL ON FUNCTION core.restore_state() TO trilha_operator;
GRANT ALL ON FUNCTION core.restore_state() TO trilha_reader;
GRANT ALL ON FUNCTION core.restore_state() TO trilha_writer;
REVOKE ALL ON FUNCTION core.sequence_advance(p_table regclass, p_column text, p_move boolean) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.sequence_guard() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.take_event_log_turn() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.tenant_audit_write(tenant_id text, entity text, entity_id text, change_type text, action text, user_name text, metadata jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.tenant_audit_write(tenant_id text, entity text, entity_id text, change_type text, action text, user_name text, metadata jsonb) TO trilha_operator;
GRANT ALL ON FUNCTION core.tenant_audit_write(tenant_id text, entity text, entity_id text, change_type text, action text, user_name text, metadata jsonb) TO trilha_writer;
REVOKE ALL ON FUNCTION core.trilha_grant(role_name text, duty text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.trilha_revoke(role_name text, duty text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.trilha_rights_differences(leaving text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.trilha_rights_repair(joining text, leaving text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.watcher_answers(p_questions integer[], p_kinds text[], p_names text[], p_groups text[], p_numbers bigint[]) FROM PUBLIC;
GRANT ALL ON FUNCTION core.watcher_answers(p_questions integer[], p_kinds text[], p_names text[], p_groups text[], p_numbers bigint[]) TO trilha_operator;
GRANT ALL ON FUNCTION core.watcher_answers(p_questions integer[], p_kinds text[], p_names text[], p_groups text[], p_numbers bigint[]) TO trilha_reader;
GRANT ALL ON FUNCTION core.watcher_answers(p_questions integer[], p_kinds text[], p_names text[], p_groups text[], p_numbers bigint[]) TO trilha_writer;
REVOKE ALL ON FUNCTION core.window_begin(p_colonia text, p_grupo text, p_token bigint, p_cursors jsonb, p_window bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.window_begin(p_colonia text, p_grupo text, p_token bigint, p_cursors jsonb, p_window bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.window_fence(p_colonia text, p_grupo text, p_token bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_fences bigint) FROM PUBLIC;
GRANT ALL ON FUNCTION core.window_fence(p_colonia text, p_grupo text, p_token bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_fences bigint) TO trilha_writer;
REVOKE ALL ON FUNCTION core.window_report(p_colonia text, p_grupo text, p_token bigint, p_concurrency bigint, p_window bigint, p_in_flight bigint, p_used bigint, p_oldest bigint, p_oldest_ms bigint, p_check boolean) FROM PUBLIC;
GRANT ALL ON FUNCTION core.window_report(p_colonia text, p_grupo text, p_token bigint, p_concurrency bigint, p_window bigint, p_in_flight bigint, p_used bigint, p_oldest bigint, p_oldest_ms bigint, p_check boolean) TO trilha_writer;
REVOKE ALL ON FUNCTION core.window_store(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_cursors jsonb, p_rows jsonb, p_committed jsonb) FROM PUBLIC;
GRANT ALL ON FUNCTION core.window_store(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_cursors jsonb, p_rows jsonb, p_committed jsonb) TO trilha_writer;
GRANT SELECT ON TABLE core.archive_claim TO trilha_operator;
GRANT SELECT ON TABLE core.archive_claim TO trilha_reader;
GRANT SELECT ON TABLE core.archive_claim TO trilha_writer;
GRANT SELECT ON TABLE core.archive_fingerprint TO trilha_operator;
GRANT SELECT ON TABLE core.archive_fingerprint TO trilha_reader;
GRANT SELECT ON TABLE core.archive_fingerprint TO trilha_writer;
GRANT SELECT ON TABLE core.audit_log TO trilha_operator;
GRANT INSERT(entity) ON TABLE core.audit_log TO trilha_operator;
GRANT INSERT(entity) ON TABLE core.audit_log TO trilha_writer;
GRANT INSERT(entity_id) ON TABLE core.audit_log TO trilha_operator;
GRANT INSERT(entity_id) ON TABLE core.audit_log TO trilha_writer;
GRANT INSERT(change_type) ON TABLE core.audit_log TO trilha_operator;
GRANT INSERT(change_type) ON TABLE core.audit_log TO trilha_writer;
GRANT INSERT(action) ON TABLE core.audit_log TO trilha_operator;
GRANT INSERT(action) ON TABLE core.audit_log TO trilha_writer;
GRANT INSERT(user_name) ON TABLE core.audit_log TO trilha_operator;
GRANT INSERT(user_name) ON TABLE core.audit_log TO trilha_writer;
GRANT INSERT(metadata) ON TABLE core.audit_log TO trilha_operator;
GRANT INSERT(metadata) ON TABLE core.audit_log TO trilha_writer;
GRANT USAGE ON SEQUENCE core.audit_log_id_seq TO trilha_operator;
GRANT USAGE ON SEQUENCE core.audit_log_id_seq TO trilha_writer;
GRANT SELECT ON TABLE core.audit_tenant TO trilha_operator;
GRANT SELECT ON TABLE core.colony_schema TO trilha_operator;
GRANT SELECT ON TABLE core.colony_schema TO trilha_reader;
GRANT SELECT ON TABLE core.colony_schema TO trilha_writer;
GRANT SELECT ON TABLE core.console_login TO trilha_operator;
GRANT SELECT ON TABLE core.consumer_lease TO trilha_operator;
GRANT SELECT ON TABLE core.consumer_lease TO trilha_reader;
GRANT SELECT ON TABLE core.consumer_lease TO trilha_writer;
GRANT SELECT ON TABLE core.consumer_pause TO trilha_operator;
GRANT SELECT ON TABLE core.consumer_pause TO trilha_reader;
GRANT SELECT ON TABLE core.consumer_pause TO trilha_writer;
GRANT SELECT ON TABLE core.consumer_progress TO trilha_operator;
GRANT SELECT ON TABLE core.consumer_progress TO trilha_reader;
GRANT SELECT ON TABLE core.consumer_progress TO trilha_writer;
GRANT SELECT ON TABLE core.consumer_retirement TO trilha_operator;
GRANT SELECT ON TABLE core.consumer_retirement TO trilha_reader;
GRANT SELECT ON TABLE core.consumer_retirement TO trilha_writer;
GRANT SELECT ON TABLE core.copy_detached TO trilha_operator;
GRANT SELECT ON TABLE core.copy_detached TO trilha_writer;
GRANT SELECT ON TABLE core.cursor_anchor TO trilha_operator;
GRANT SELECT ON TABLE core.cursor_anchor TO trilha_reader;
GRANT SELECT ON TABLE core.cursor_anchor TO trilha_writer;
GRANT SELECT ON TABLE core.dead_letter_dismissal TO trilha_operator;
GRANT SELECT ON TABLE core.dead_letter_dismissal TO trilha_reader;
GRANT SELECT ON TABLE core.dead_letter_dismissal TO trilha_writer;
GRANT SELECT ON TABLE core.dead_letter_lease TO trilha_operator;
GRANT SELECT ON TABLE core.dead_letter_lease TO trilha_reader;
GRANT SELECT ON TABLE core.dead_letter_lease TO trilha_writer;
GRANT SELECT ON TABLE core.dead_letter_queue TO trilha_operator;
GRANT SELECT ON TABLE core.dead_letter_queue TO trilha_reader;
GRANT SELECT ON TABLE core.dead_letter_queue TO trilha_writer;
GRANT SELECT ON TABLE core.erasure_ledger TO trilha_operator;
GRANT SELECT ON TABLE core.erasure_ledger TO trilha_writer;
GRANT INSERT(line_number) ON TABLE core.erasure_ledger TO trilha_operator;
GRANT INSERT(line) ON TABLE core.erasure_ledger TO trilha_operator;
GRANT SELECT ON TABLE core.event_key TO trilha_operator;
GRANT SELECT ON TABLE core.event_key TO trilha_reader;
GRANT SELECT ON TABLE core.event_key TO trilha_writer;
GRANT SELECT ON TABLE core.event_log_partition TO trilha_operator;
GRANT SELECT ON TABLE core.event_log_partition TO trilha_reader;
GRANT SELECT ON TABLE core.event_log_partition TO trilha_writer;
GRANT USAGE ON SEQUENCE core.event_log_sequence_number_seq TO trilha_writer;
GRANT UPDATE ON TABLE core.event_log_turn TO trilha_writer;
GRANT SELECT ON TABLE core.event_type_version TO trilha_operator;
GRANT SELECT ON TABLE core.event_type_version TO trilha_reader;
GRANT SELECT ON TABLE core.event_type_version TO trilha_writer;
GRANT INSERT(tipo) ON TABLE core.event_type_version TO trilha_writer;
GRANT INSERT(versao) ON TABLE core.event_type_version TO trilha_writer;
GRANT INSERT(descricao),UPDATE(descricao) ON TABLE core.event_type_version TO trilha_writer;
GRANT INSERT(status),UPDATE(status) ON TABLE core.event_type_version TO trilha_writer;
GRANT INSERT(schema) ON TABLE core.event_type_version TO trilha_writer;
GRANT USAGE ON SEQUENCE core.event_type_version_seq_seq TO trilha_writer;
GRANT SELECT ON TABLE core.handler_guarantee TO trilha_operator;
GRANT SELECT ON TABLE core.handler_guarantee TO trilha_reader;
GRANT SELECT ON TABLE core.handler_guarantee TO trilha_writer;
GRANT SELECT ON TABLE core.kafka_failure TO trilha_operator;
GRANT SELECT ON TABLE core.kafka_failure TO trilha_reader;
GRANT SELECT ON TABLE core.kafka_failure TO trilha_writer;
GRANT SELECT ON TABLE core.kafka_feed TO trilha_operator;
GRANT SELECT ON TABLE core.kafka_feed TO trilha_reader;
GRANT SELECT ON TABLE core.kafka_feed TO trilha_writer;
GRANT SELECT ON TABLE core.kafka_first_start TO trilha_operator;
GRANT SELECT ON TABLE core.kafka_first_start TO trilha_reader;
GRANT SELECT ON TABLE core.kafka_first_start TO trilha_writer;
GRANT SELECT ON TABLE core.kafka_forward_hold TO trilha_operator;
GRANT SELECT ON TABLE core.kafka_forward_hold TO trilha_reader;
GRANT SELECT ON TABLE core.kafka_forward_hold TO trilha_writer;
GRANT SELECT ON TABLE core.kafka_handled TO trilha_operator;
GRANT SELECT ON TABLE core.kafka_handled TO trilha_reader;
GRANT SELECT ON TABLE core.kafka_handled TO trilha_writer;
GRANT SELECT ON TABLE core.kafka_handover TO trilha_operator;
GRANT SELECT ON TABLE core.kafka_handover TO trilha_reader;
GRANT SELECT ON TABLE core.kafka_handover TO trilha_writer;
GRANT SELECT ON TABLE core.kafka_inbox TO trilha_operator;
GRANT SELECT ON TABLE core.kafka_inbox TO trilha_reader;
GRANT SELECT ON TABLE core.kafka_inbox TO trilha_writer;
GRANT SELECT ON TABLE core.kafka_partition TO trilha_operator;
GRANT SELECT ON TABLE core.kafka_partition TO trilha_reader;
GRANT SELECT ON TABLE core.kafka_partition TO trilha_writer;
GRANT SELECT ON TABLE core.kafka_pending TO trilha_operator;
GRANT SELECT ON TABLE core.kafka_pending TO trilha_reader;
GRANT SELECT ON TABLE core.kafka_pending TO trilha_writer;
GRANT SELECT ON TABLE core.kafka_set_aside TO trilha_operator;
GRANT SELECT ON TABLE core.kafka_set_aside TO trilha_reader;
GRANT SELECT ON TABLE core.kafka_set_aside TO trilha_writer;
GRANT SELECT ON TABLE core.kafka_source TO trilha_operator;
GRANT SELECT ON TABLE core.kafka_source TO trilha_reader;
GRANT SELECT ON TABLE core.kafka_source TO trilha_writer;
GRANT SELECT ON TABLE core.kafka_topic TO trilha_operator;
GRANT SELECT ON TABLE core.kafka_topic TO trilha_reader;
GRANT SELECT ON TABLE core.kafka_topic TO trilha_writer;
GRANT SELECT ON TABLE core.kafka_type TO trilha_operator;
GRANT SELECT ON TABLE core.kafka_type TO trilha_reader;
GRANT SELECT ON TABLE core.kafka_type TO trilha_writer;
GRANT SELECT ON TABLE core.kafka_unread TO trilha_operator;
GRANT SELECT ON TABLE core.kafka_unread TO trilha_reader;
GRANT SELECT ON TABLE core.kafka_unread TO trilha_writer;
GRANT SELECT ON TABLE core.kafka_window TO trilha_operator;
GRANT SELECT ON TABLE core.kafka_window TO trilha_reader;
GRANT SELECT ON TABLE core.kafka_window TO trilha_writer;
GRANT SELECT ON TABLE core.registry_applied TO trilha_operator;
GRANT SELECT ON TABLE core.registry_applied TO trilha_reader;
GRANT SELECT ON TABLE core.registry_applied TO trilha_writer;
GRANT UPDATE(applied) ON TABLE core.registry_applied TO trilha_writer;
GRANT SELECT ON TABLE core.registry_revision TO trilha_operator;
GRANT SELECT ON TABLE core.registry_revision TO trilha_reader;
GRANT SELECT ON TABLE core.registry_revision TO trilha_writer;
GRANT UPDATE(revision) ON TABLE core.registry_revision TO trilha_writer;
GRANT SELECT ON TABLE core.reprocess_request TO trilha_operator;
GRANT SELECT ON TABLE core.reprocess_request TO trilha_reader;
GRANT SELECT ON TABLE core.reprocess_request TO trilha_writer;
GRANT SELECT,DELETE ON TABLE core.resealed_value TO trilha_operator;
GRANT SELECT ON TABLE core.resealed_value TO trilha_writer;
GRANT INSERT(subject_id) ON TABLE core.resealed_value TO trilha_operator;
GRANT INSERT(key_id) ON TABLE core.resealed_value TO trilha_operator;
GRANT INSERT(event_id) ON TABLE core.resealed_value TO trilha_operator;
GRANT INSERT(under_key) ON TABLE core.resealed_value TO trilha_operator;
GRANT INSERT(ciphertext) ON TABLE core.resealed_value TO trilha_operator;
GRANT SELECT,DELETE ON TABLE core.sealed_grant TO trilha_operator;
GRANT SELECT ON TABLE core.sealed_grant TO trilha_reader;
GRANT SELECT ON TABLE core.sealed_grant TO trilha_writer;
GRANT INSERT(colonia) ON TABLE core.sealed_grant TO trilha_operator;
GRANT INSERT(tipo) ON TABLE core.sealed_grant TO trilha_operator;
GRANT INSERT(granted_by),UPDATE(granted_by) ON TABLE core.sealed_grant TO trilha_operator;
GRANT INSERT(reason),UPDATE(reason) ON TABLE core.sealed_grant TO trilha_operator;
GRANT UPDATE(granted_at) ON TABLE core.sealed_grant TO trilha_operator;
GRANT SELECT ON TABLE core.service_instance TO trilha_operator;
GRANT SELECT ON TABLE core.service_instance TO trilha_reader;
GRANT SELECT ON TABLE core.service_instance TO trilha_writer;
GRANT SELECT ON TABLE core.subject_key TO trilha_operator;
GRANT SELECT ON TABLE core.subject_key TO trilha_writer;
GRANT INSERT(subject_id) ON TABLE core.subject_key TO trilha_operator;
GRANT INSERT(subject_id) ON TABLE core.subject_key TO trilha_writer;
GRANT INSERT(key_id) ON TABLE core.subject_key TO trilha_operator;
GRANT INSERT(key_id) ON TABLE core.subject_key TO trilha_writer;
GRANT INSERT(kid),UPDATE(kid) ON TABLE core.subject_key TO trilha_operator;
GRANT INSERT(kid) ON TABLE core.subject_key TO trilha_writer;
GRANT INSERT(wrapped),UPDATE(wrapped) ON TABLE core.subject_key TO trilha_operator;
GRANT INSERT(wrapped) ON TABLE core.subject_key TO trilha_writer;
GRANT INSERT(erased_at),UPDATE(erased_at) ON TABLE core.subject_key TO trilha_operator;
GRANT SELECT ON TABLE core.subject_key_state TO trilha_operator;
GRANT SELECT ON TABLE core.subject_key_state TO trilha_writer;
GRANT INSERT(name) ON TABLE core.subject_key_state TO trilha_operator;
GRANT INSERT(name) ON TABLE core.subject_key_state TO trilha_writer;
GRANT INSERT(value),UPDATE(value) ON TABLE core.subject_key_state TO trilha_operator;
GRANT INSERT(value) ON TABLE core.subject_key_state TO trilha_writer;
GRANT SELECT ON TABLE core.trilha_migration TO trilha_operator;
GRANT SELECT ON TABLE core.trilha_migration TO trilha_reader;
GRANT SELECT ON TABLE core.trilha_migration TO trilha_writer;
