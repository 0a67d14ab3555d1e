-- Bounds for the log's history: the keys of old archived events expire, and resolved dead letters are purged. Nothing is removed until a setting asks for it.

-- keys_swept_to  NULL: core.archived_event has all keys of the part. Otherwise its ids have expired, and the keys up to this number were deleted,
--                except those that something still needs. The expired parts are a prefix of the archive, and their end is the horizon.
-- types          of an expired part: {"type": [events, last sequence number], ...}. It lists the types of earlier parts too, with 0 events.
-- total_*        sums over this part and all earlier ones
ALTER TABLE core.archive_part ADD keys_swept_to BIGINT, ADD types JSONB, ADD total_parts BIGINT, ADD total_events BIGINT, ADD total_bytes BIGINT,
    ADD CONSTRAINT archive_part_restore_needs_keys CHECK (keys_swept_to IS NULL OR state = 'archived');
CREATE INDEX archive_part_expired_idx ON core.archive_part (last_sequence) WHERE keys_swept_to IS NOT NULL;
CREATE INDEX archive_part_unswept_idx ON core.archive_part (last_sequence) WHERE keys_swept_to < last_sequence;
CREATE INDEX archive_part_unfinished_idx ON core.archive_part (last_sequence) WHERE state <> 'archived';
CREATE INDEX archive_claim_confirmed_idx ON core.archive_claim (confirmed);

UPDATE core.archive_part p SET total_parts = t.parts, total_events = t.events, total_bytes = t.bytes
FROM (SELECT o.last_sequence, count(*) OVER w AS parts, sum(o.events) OVER w AS events, sum(o.bytes) OVER w AS bytes FROM core.archive_part o
    WINDOW w AS (ORDER BY o.last_sequence)) t
WHERE t.last_sequence = p.last_sequence;

-- A trigger, because an archiver of release 0.2.0 may still be running. Only the newest part ever changes.
CREATE FUNCTION core.archive_add_totals() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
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
CREATE TRIGGER archive_part_totals BEFORE INSERT OR UPDATE OF events, bytes ON core.archive_part FOR EACH ROW EXECUTE FUNCTION core.archive_add_totals();

-- Which expired files may have an id, a correlation or an aggregate. A row has four characters for each such value whose bucket is from first_bucket
-- to below that of the part's next row. A part without rows may have anything.
CREATE TABLE core.archive_fingerprint (
    last_sequence BIGINT NOT NULL,
    first_bucket  BIGINT NOT NULL,
    fingerprints  TEXT COLLATE "C" NOT NULL,
    CONSTRAINT archive_fingerprint_pkey PRIMARY KEY (last_sequence, first_bucket),
    CONSTRAINT archive_fingerprint_part_fkey FOREIGN KEY (last_sequence) REFERENCES core.archive_part ON DELETE CASCADE
);

CREATE FUNCTION core.archive_horizon() RETURNS bigint LANGUAGE sql STABLE AS $$
    SELECT coalesce(pg_catalog.max(h.last_sequence), 0) FROM core.archive_part h WHERE h.keys_swept_to IS NOT NULL
$$;

-- The first key that a consumer which is not retired has yet to handle. Its lag and its cursor need the keys from there on.
CREATE FUNCTION core.archive_first_awaited() RETURNS TABLE (sequence_number bigint, colonia text) LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT k.sequence_number, c.colonia::text FROM core.cursor_anchor c
    CROSS JOIN LATERAL (SELECT a.sequence_number FROM core.archived_event a WHERE a.tipo = ANY (ARRAY[c.tipo]) AND a.sequence_number > c.last_sequence
        ORDER BY a.tipo, a.sequence_number LIMIT 1) k
    WHERE NOT EXISTS (SELECT FROM core.consumer_retirement r WHERE (r.colonia, r.grupo, r.tipo) = (c.colonia, '', c.tipo))
    ORDER BY 1, 2 LIMIT 1
$$;

-- What deleting keys would affect besides Trilha's own tables, each with its fix. Reads only catalogs.
CREATE FUNCTION core.archive_expiry_obstacles() RETURNS SETOF text LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET jit = off AS $$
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
$$;

DO $$
DECLARE
    change text[];
    definition text;
BEGIN
    FOREACH change SLICE 1 IN ARRAY ARRAY[
        ['core.refuse_change()', 'TG_TABLE_NAME = ''event_log''', 'TG_TABLE_NAME IN (''event_log'', ''event_key'')'],
        -- The key that an anchor below the horizon names may have left, and one may have come back in its place.
        ['core.cursors_check(text, text[])', 'AND coalesce((SELECT e.event_id IS NOT DISTINCT FROM c.event_id FROM',
            'AND coalesce((SELECT e.event_id IS NOT DISTINCT FROM c.event_id OR c.anchored <= core.archive_horizon() FROM'],
        -- Waits for a sweep that may be deleting the key, and makes the next sweep wait until it can see the dead letter.
        ['core.require_dead_letter_event()', 'IF EXISTS (', E'IF NEW.sequence_number <= core.archive_horizon() THEN '
            'LOCK TABLE core.archive_part IN ROW EXCLUSIVE MODE; END IF;\n    IF EXISTS ('],
        -- The event that has the number may be known only to the files, which the caller then reads.
        ['core.outbox_sequence_reused(bigint, uuid, text, text, text, text, bigint)', 'RETURN core.aggregate_sequence_taken(',
            'RETURN (core.archive_horizon() > 0 AND NOT EXISTS (SELECT FROM core.event_position_of(p_event))) OR core.aggregate_sequence_taken(']]
    LOOP
        definition := pg_catalog.pg_get_functiondef(change[1]::pg_catalog.regprocedure);
        IF pg_catalog.strpos(definition, change[2]) = 0 THEN RAISE EXCEPTION '% was altered', change[1]; END IF;
        EXECUTE pg_catalog.replace(definition, change[2], change[3]);
    END LOOP;
END
$$;

-- Deletes up to p_limit keys of the oldest expired part that has any to delete. Returns whether it got further. It blocks no publisher.
-- These keys stay: the log's first, which names the log; each part's last; erasure tombstones, which would be published again; and those of
-- dead letters and of events that a concurrent consumer has finished ahead of its cursor.
CREATE FUNCTION core.archive_sweep_keys(p_limit bigint) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET plan_cache_mode = force_custom_plan SET row_security = off SET jit = off AS $$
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

-- Puts back the keys of events of one expired part, for a consumer, a dead letter or a restore. p_rows is as for core.archive_restore_rows(). Returns the
-- first of them whose id the log has given to another event, or NULL. Waits for a sweep. With p_sweep, the next one deletes the keys that no consumer awaits.
CREATE FUNCTION core.archive_return_keys(p_rows json, p_sweep boolean) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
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

-- Ends the expiry of the newest expired part if all its keys are back, and anchors the cursors in it again. Returns whether it is not expired.
CREATE FUNCTION core.archive_end_expiry(p_last bigint) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_custom_plan SET row_security = off AS $$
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

-- --- dead letters ---------------------------------------------------------------------------------------------------------

CREATE INDEX dead_letter_queue_resolved_idx ON core.dead_letter_queue (coalesce(resolvido_em, ultima_tentativa)) WHERE status = 'resolved';

-- The dead letters that were resolved before p_before and that no consumer needs. One that its colony's cursor has not passed keeps the event from
-- being delivered again. p_limit NULL: all.
CREATE FUNCTION core.dead_letters_purgeable(p_before timestamptz, p_limit bigint) RETURNS SETOF bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_sort = off SET jit = off AS $$
    SELECT d.id::bigint FROM core.dead_letter_queue d WHERE d.status = 'resolved' AND coalesce(d.resolvido_em, d.ultima_tentativa) < p_before
        AND (SELECT 1 FROM core.cursor_anchor c WHERE c.colonia = d.colonia AND c.last_sequence < d.sequence_number
            AND c.tipo = (SELECT e.tipo FROM core.event_position e WHERE e.sequence_number = d.sequence_number LIMIT 1) LIMIT 1) IS NULL
        AND (SELECT 1 FROM core.kafka_failure f WHERE (f.colonia, f.event_id) = (d.colonia, d.event_id) AND f.running LIMIT 1) IS NULL
    ORDER BY coalesce(d.resolvido_em, d.ultima_tentativa) LIMIT p_limit
$$;

-- Deletes up to p_limit of them, and as many finished reprocessing requests of that age. Returns the number of dead letters. Skips locked rows.
CREATE FUNCTION core.dead_letters_purge(p_age_ms bigint, p_limit bigint, p_user text) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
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
