-- Consumers' cursors, and their windows of events in progress.

-- Moves one cursor to any position, recreates it where it was lost, and voids the lease of its consumer. A move that
-- does not go forward asks for a replay, so it also forgets the events that were finished beyond the cursor. False: the
-- colony never consumed this type.
CREATE OR REPLACE FUNCTION core.cursor_set(p_colonia text, p_tipo text, p_sequence bigint, p_entity text,
    p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    home CONSTANT text := (SELECT s.schema_name FROM core.colony_schema s WHERE s.colonia = p_colonia);
    replays boolean;
BEGIN
    IF home IS NULL OR NOT EXISTS (SELECT FROM core.cursors_check(p_colonia, ARRAY[p_tipo])) THEN RETURN false; END IF;
    -- The holder keeps the row: only a new token makes it read the cursors again.
    UPDATE core.consumer_lease l
    SET token = greatest(core.fencing_token_next(), l.token + 1)
    WHERE l.colonia = p_colonia AND l.grupo NOT LIKE 'live %' AND p_tipo = ANY (l.types);
    IF to_regclass(format('%I.consumer_offset', home)) IS NULL THEN
        DELETE FROM core.colony_schema s WHERE s.colonia = p_colonia;
        PERFORM core.cursors_prepare(p_colonia, home);
    END IF;
    EXECUTE format('SELECT EXISTS (SELECT FROM %I.consumer_offset o WHERE o.tipo_evento = $1 AND o.last_sequence >= $2 '
        'AND EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = $3 AND a.tipo = $1 AND a.last_sequence >= $2))',
        home)
        INTO replays USING p_tipo, p_sequence, p_colonia;
    IF replays THEN
        DELETE FROM core.consumer_progress p WHERE p.colonia = p_colonia AND p.tipo = p_tipo;
    END IF;
    INSERT INTO core.cursor_anchor (colonia, tipo, last_sequence, event_id, recorded_at)
    VALUES (p_colonia, p_tipo, p_sequence, (
        SELECT e.event_id
        FROM core.event_position e
        WHERE e.sequence_number <= p_sequence
        ORDER BY e.sequence_number DESC
        LIMIT 1),
        clock_timestamp())
    ON CONFLICT (colonia, tipo) DO UPDATE
    SET last_sequence = excluded.last_sequence, event_id = excluded.event_id, recorded_at = excluded.recorded_at;
    EXECUTE format('INSERT INTO %I.consumer_offset (tipo_evento, last_sequence, updated_at) VALUES ($1, $2, '
        'clock_timestamp()) '
        'ON CONFLICT (tipo_evento) DO UPDATE SET last_sequence = excluded.last_sequence, updated_at = '
        'excluded.updated_at',
        home)
        USING p_tipo, p_sequence;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    RETURN true;
END
$$;

-- core.cursor_set for a rewind: every event after p_sequence becomes due, also if it was finished or its dead letter is
-- closed. Index: the one on a dead letter's colony and sequence number.
CREATE OR REPLACE FUNCTION core.cursor_rewind(p_colonia text, p_tipo text, p_sequence bigint, p_entity text,
    p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
BEGIN
    IF NOT core.cursor_set(p_colonia, p_tipo, p_sequence, p_entity, p_entity_id, p_change, p_action, p_user, p_metadata)
    THEN
        RETURN false;
    END IF;
    DELETE FROM core.consumer_progress p WHERE p.colonia = p_colonia AND p.tipo = p_tipo;
    INSERT INTO core.dead_letter_rewind (dead_letter_id, status, tentativas)
    SELECT d.id, d.status, d.tentativas
    FROM core.dead_letter_queue d
    WHERE d.colonia = p_colonia
        AND d.sequence_number > p_sequence
        AND d.status IN ('resolved', 'failed_permanent')
        AND (SELECT e.tipo FROM core.event_position e WHERE e.sequence_number = d.sequence_number) = p_tipo
    ON CONFLICT (dead_letter_id) DO UPDATE SET status = excluded.status, tentativas = excluded.tentativas;
    RETURN true;
END
$$;

-- core.cursors_advance for one event. While another session holds an old snapshot, no version of the anchor's and the
-- cursor's row can be removed, and a lookup by key visits them all. So the caller passes the ctids that its last moves
-- returned: p_anchor and p_cursor of this type, and p_last_anchor of its latest move of any type. A ctid that is stale
-- or NULL only costs the lookup by key. With p_lock_timeout_ms the commit is asynchronous. Other sessions see the move
-- at once, so it survives the death of its consumer. A crash of the server may lose it, together with its anchor and
-- its count of writes; the holder's next write is then refused. With NULL the caller's settings hold.
-- moved false: nothing was changed.
-- Locks: the lease's row FOR KEY SHARE, then the anchor's and the cursor's. `|| ''` keeps the planner from choosing an
-- index.
CREATE OR REPLACE FUNCTION core.cursor_step_at(p_colonia text, p_grupo text, p_token bigint, p_writes bigint,
    p_tipo text, p_sequence bigint, p_event_id uuid, p_last_anchor tid, p_anchor tid, p_cursor tid,
    p_lock_timeout_ms bigint, OUT moved boolean, OUT anchor_at tid, OUT cursor_at tid)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off
    SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    home text;
    path text;
BEGIN
    IF p_lock_timeout_ms IS NOT NULL THEN
        home := set_config('synchronous_commit', 'off', true)
            || set_config('lock_timeout', p_lock_timeout_ms::text, true);
    END IF;
    -- The usual case in one statement: the database has the holder's last write, and the event has no dead letter.
    UPDATE core.cursor_anchor a
    SET last_sequence = p_sequence, event_id = p_event_id, recorded_at = clock_timestamp(), token = p_token,
        writes = p_writes + 1
    WHERE a.ctid = p_anchor
        AND a.colonia || '' = p_colonia
        AND a.tipo || '' = p_tipo
        AND (a.token = p_token AND a.writes = p_writes
            OR EXISTS (
                SELECT FROM core.cursor_anchor b
                WHERE b.ctid = p_last_anchor
                    AND b.colonia || '' = p_colonia
                    AND b.token = p_token
                    AND b.writes = p_writes))
        AND EXISTS (
            SELECT FROM core.consumer_lease l
            WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token
            FOR KEY SHARE)
        AND (SELECT e.event_id FROM core.event_log e WHERE e.sequence_number = p_sequence) = p_event_id
        AND NOT EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.event_id = p_event_id AND d.colonia = p_colonia)
    RETURNING a.ctid, (SELECT s.schema_name FROM core.colony_schema s WHERE s.colonia = p_colonia)
    INTO anchor_at, home;
    moved := FOUND;
    IF moved THEN
        -- EXECUTE would plan this statement for each event, which is a quarter of the function's cost. So the colony's
        -- schema joins the search path. Others may create objects there: every operator is qualified, and the table
        -- must exist, lest a temporary one be taken for it.
        IF to_regclass(quote_ident(home) || '.consumer_offset') IS NOT NULL THEN
            path := set_config('search_path', 'pg_catalog, ' || quote_ident(home) || ', pg_temp', true);
            UPDATE consumer_offset
            SET last_sequence = p_sequence, updated_at = pg_catalog.clock_timestamp()
            WHERE ctid OPERATOR(pg_catalog.=) p_cursor
                AND (tipo_evento OPERATOR(pg_catalog.||) '') OPERATOR(pg_catalog.=) p_tipo
                AND last_sequence OPERATOR(pg_catalog.<) p_sequence
            RETURNING ctid
            INTO cursor_at;
            IF FOUND THEN RETURN; END IF;
            path := pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
        END IF;
        EXECUTE format('UPDATE %I.consumer_offset SET last_sequence = $2, updated_at = clock_timestamp() '
            'WHERE tipo_evento = $1 AND last_sequence < $2 RETURNING ctid',
            home)
            INTO cursor_at USING p_tipo, p_sequence;
        RETURN;
    END IF;
    moved := core.cursors_advance(p_colonia, p_grupo, p_token, ARRAY[p_tipo], ARRAY[p_sequence, p_writes],
        ARRAY[p_event_id]);
    IF moved THEN
        SELECT a.ctid
        INTO anchor_at
        FROM core.cursor_anchor a
        WHERE a.colonia = p_colonia AND a.tipo = p_tipo;
    END IF;
END
$$;

-- Moves a consumer's cursors forward.
-- False: the token is not the current one, and nothing was changed. FOR KEY SHARE holds the token until the caller's
-- commit. Cursors never go back. p_sequences may have one element more than p_types: the number of writes that the
-- holder has made under this token. It is not a parameter of its own because colony roles were granted exactly this
-- function.
CREATE OR REPLACE FUNCTION core.cursors_advance(p_colonia text, p_grupo text, p_token bigint, p_types text[],
    p_sequences bigint[], p_resolved uuid[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    type_count CONSTANT integer := coalesce(cardinality(p_types), 0);
    earlier_writes CONSTANT bigint := p_sequences[type_count + 1];
    home text;
    letters boolean;
    closed bigint[];
BEGIN
    PERFORM 1
    FROM core.consumer_lease
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token
    FOR KEY SHARE;
    IF NOT FOUND THEN RETURN false; END IF;
    IF earlier_writes IS NOT NULL
        AND NOT core.lease_is_continuous(p_colonia, p_token, earlier_writes, p_resolved[cardinality(p_resolved)],
            p_sequences[1:type_count]) THEN
        RETURN false;
    END IF;
    SELECT s.schema_name, EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.event_id = ANY (p_resolved))
    INTO home, letters
    FROM core.colony_schema s
    WHERE s.colonia = p_colonia;
    FOR i IN 1 .. type_count LOOP
        UPDATE core.cursor_anchor a
        SET last_sequence = p_sequences[i], recorded_at = clock_timestamp(), token = p_token,
            writes = coalesce(earlier_writes, 0) + 1,
            event_id = (
                SELECT e.event_id
                FROM core.event_position e
                WHERE e.sequence_number <= p_sequences[i]
                ORDER BY e.sequence_number DESC
                LIMIT 1)
        WHERE a.colonia = p_colonia AND a.tipo = p_types[i];
    END LOOP;
    IF type_count = 1 THEN
        EXECUTE format('UPDATE %I.consumer_offset SET last_sequence = $2, updated_at = clock_timestamp() WHERE '
            'tipo_evento = $1 AND last_sequence < $2',
            home)
            USING p_types[1], p_sequences[1];
    ELSE
        EXECUTE format('UPDATE %I.consumer_offset o SET last_sequence = t.last_sequence, updated_at = '
            'clock_timestamp() '
            'FROM unnest($1, $2) t(tipo, last_sequence) WHERE o.tipo_evento = t.tipo AND o.last_sequence < '
            't.last_sequence',
            home)
            USING p_types, p_sequences;
    END IF;
    IF NOT letters THEN RETURN true; END IF;
    WITH resolved AS (
        UPDATE core.dead_letter_queue d
        SET status = 'resolved', resolvido_em = clock_timestamp()
        WHERE d.event_id = ANY (p_resolved)
            AND d.colonia = p_colonia
            AND (d.status <> 'resolved'
                OR (SELECT true FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = d.id))
        RETURNING d.id
    )
    SELECT array_agg(r.id)
    INTO closed
    FROM resolved r;
    IF closed IS NULL THEN RETURN true; END IF;
    DELETE FROM core.dead_letter_lease l WHERE l.dead_letter_id = ANY (closed);
    DELETE FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = ANY (closed);
    RETURN true;
END
$$;

-- Every cursor of a colony (of p_types, unless NULL), lost ones included, and whether it fits the log. problem: NULL,
-- 'lost', 'ahead' or 'diverged'. resume_after, with a problem: the newest event that the consumer can have seen.
CREATE OR REPLACE FUNCTION core.cursors_check(p_colonia text, p_types text[])
    RETURNS TABLE (tipo text, last_sequence bigint, updated_at timestamptz, problem text, resume_after bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET jit = off AS $$
DECLARE
    offsets CONSTANT regclass := (
        SELECT to_regclass(format('%I.consumer_offset', s.schema_name))
        FROM core.colony_schema s
        WHERE s.colonia = p_colonia);
    log_end CONSTANT bigint := coalesce((SELECT max(e.sequence_number) FROM core.event_position e), 0);
    c record;
    anchor_fits boolean;
BEGIN
    FOR c IN EXECUTE format('SELECT coalesce(o.tipo_evento, a.tipo)::text AS tipo, o.last_sequence AS stored, '
        'o.updated_at::timestamptz, '
        'a.last_sequence AS anchored, a.event_id, a.recorded_at::timestamptz '
        'FROM %s o FULL JOIN (SELECT * FROM core.cursor_anchor WHERE colonia = $1) a ON a.tipo = o.tipo_evento '
        'WHERE $2 IS NULL OR coalesce(o.tipo_evento, a.tipo) = ANY ($2)',
        coalesce(offsets::text,
            '(SELECT NULL::text AS tipo_evento, NULL::bigint AS last_sequence, NULL::timestamptz AS updated_at LIMIT '
                '0)')) USING p_colonia,
        p_types LOOP
        tipo := c.tipo;
        last_sequence := coalesce(c.stored, c.anchored);
        updated_at := coalesce(c.updated_at, c.recorded_at, 'epoch');
        anchor_fits := c.anchored <= log_end
            AND coalesce((
                SELECT e.event_id IS NOT DISTINCT FROM c.event_id OR c.anchored <= core.archive_horizon()
                FROM core.event_position e
                WHERE e.sequence_number <= c.anchored
                ORDER BY e.sequence_number DESC
                LIMIT 1),
                true);
        problem := CASE
            WHEN c.stored IS NULL THEN 'lost'
            WHEN c.stored > log_end THEN 'ahead'
            WHEN c.anchored <= c.stored AND NOT anchor_fits THEN 'diverged'
            -- Moved without its anchor: no consumer has seen an event that is newer than the move. Both times are
            -- rounded to 1/100 s.
            WHEN c.anchored IS DISTINCT FROM c.stored
                AND (
                    SELECT e.criado_em
                    FROM core.event_position e
                    WHERE e.sequence_number <= c.stored
                    ORDER BY e.sequence_number DESC
                    LIMIT 1) > c.updated_at
                    + interval '15 milliseconds'
                THEN 'diverged'
        END;
        resume_after := CASE WHEN anchor_fits AND c.anchored <= last_sequence THEN c.anchored ELSE 0 END;
        IF problem IS NOT NULL THEN
            resume_after := coalesce((
                SELECT e.sequence_number
                FROM core.event_position e
                WHERE e.sequence_number > resume_after
                    AND e.sequence_number <= last_sequence
                    AND e.criado_em < updated_at
                ORDER BY e.sequence_number DESC
                LIMIT 1),
                resume_after);
        END IF;
        RETURN NEXT;
    END LOOP;
END
$$;

-- Registers a colony and creates its cursor table. False: another colony has that schema. Both unique indexes are
-- conflict arbiters: with only one, two processes that register the same colony at once could take each other for
-- another colony.
CREATE OR REPLACE FUNCTION core.cursors_prepare(p_colonia text, p_schema text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    schema_is_new CONSTANT boolean := to_regnamespace(quote_ident(p_schema)) IS NULL;
BEGIN
    PERFORM 1 FROM core.colony_schema WHERE colonia = p_colonia;
    IF FOUND THEN RETURN true; END IF;
    INSERT INTO core.colony_schema (colonia, schema_name)
    VALUES (p_colonia, p_schema)
    ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN RETURN EXISTS (SELECT FROM core.colony_schema WHERE colonia = p_colonia); END IF;
    IF schema_is_new THEN EXECUTE format('CREATE SCHEMA IF NOT EXISTS %I', p_schema); END IF;
    IF to_regclass(format('%I.consumer_offset', p_schema)) IS NULL THEN
        EXECUTE format('CREATE TABLE IF NOT EXISTS %I.consumer_offset ('
            'tipo_evento VARCHAR(255) NOT NULL, last_sequence BIGINT NOT NULL DEFAULT 0, '
            'updated_at TIMESTAMPTZ(2) NOT NULL DEFAULT CURRENT_TIMESTAMP, '
            'CONSTRAINT consumer_offset_pkey PRIMARY KEY (tipo_evento))', p_schema);
        PERFORM core.grant_to_backup_roles(format('%I.consumer_offset', p_schema)::regclass,
            CASE WHEN schema_is_new THEN to_regnamespace(quote_ident(p_schema)) END);
    END IF;
    RETURN true;
END
$$;

-- Creates a consumer's missing cursors.
-- How many cursors were absent and exist now; NULL: the token is not the current one. Never overwrites. p_action NULL:
-- not audited. p_token 0: the caller has no lease. Its cursors are anchored at once, and a cursor that was lost is left
-- to the lease's holder.
CREATE OR REPLACE FUNCTION core.cursors_seed(p_colonia text, p_grupo text, p_token bigint, p_types text[],
    p_sequences bigint[], p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb)
    RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    seeded text[];
BEGIN
    IF p_token <> 0 THEN
        PERFORM 1
        FROM core.consumer_lease
        WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token
        FOR SHARE;
        IF NOT FOUND THEN RETURN NULL; END IF;
    END IF;
    -- In the order of the types, so that two processes which list them differently do not deadlock.
    EXECUTE format('WITH inserted AS (INSERT INTO %I.consumer_offset (tipo_evento, last_sequence, updated_at) '
        'SELECT t.tipo, t.last_sequence, clock_timestamp() FROM unnest($1, $2) t(tipo, last_sequence) '
        'WHERE $3 <> 0 OR NOT EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = $4 AND a.tipo = t.tipo) '
        'ORDER BY t.tipo '
        'ON CONFLICT (tipo_evento) DO NOTHING RETURNING tipo_evento::text) SELECT array_agg(tipo_evento) FROM inserted',
        (SELECT s.schema_name FROM core.colony_schema s WHERE s.colonia = p_colonia))
        INTO seeded USING p_types, p_sequences, p_token, p_colonia;
    IF seeded IS NULL THEN RETURN 0; END IF;
    -- The events that were finished beyond a deleted cursor are due again.
    UPDATE core.cursor_anchor a
    SET progress_after = NULL
    WHERE a.colonia = p_colonia AND a.tipo = ANY (seeded);
    INSERT INTO core.cursor_anchor (colonia, tipo, last_sequence, event_id, recorded_at)
    SELECT p_colonia, t.tipo, t.last_sequence, (
        SELECT e.event_id
        FROM core.event_position e
        WHERE e.sequence_number <= t.last_sequence
        ORDER BY e.sequence_number DESC
        LIMIT 1),
        clock_timestamp()
    FROM unnest(p_types, p_sequences) t (tipo, last_sequence)
    WHERE p_token = 0 AND t.tipo = ANY (seeded)
    ON CONFLICT (colonia, tipo) DO NOTHING;
    IF p_action IS NOT NULL THEN
        INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
        VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    END IF;
    RETURN cardinality(seeded);
END
$$;

-- Call it in the effect's transaction with the receipt of the running delivery. It moves the cursors, finishes a
-- concurrent call's event, or resolves the dead letter that is being run again. Otherwise it raises 55000, so that the
-- effect cannot commit either.
-- Locks: those of the function that it calls.
CREATE OR REPLACE FUNCTION core.delivery_confirm(p_receipt text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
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
        PERFORM set_config('idle_in_transaction_session_timeout',
            least((receipt ->> 'timeout_ms')::bigint, 2147483647)::text, true);
    END IF;
    IF receipt ? 'dead_letter' THEN
        confirmed := core.dead_letter_settle((receipt ->> 'dead_letter')::bigint, lease_token, false, NULL, NULL, NULL,
            0);
    ELSIF receipt ? 'topic' THEN
        confirmed := core.kafka_confirm(receipt);
    ELSIF receipt ? 'finish' THEN
        confirmed := core.event_finish(colony, receipt ->> 'grupo', lease_token, earlier_writes,
            receipt #>> '{finish,0}', (receipt #>> '{finish,1}')::bigint, (receipt #>> '{finish,2}')::uuid,
            (receipt #>> '{finish,3}')::bigint, receipt #>> '{finish,4}', (receipt #>> '{finish,5}')::bigint);
    ELSE
        SELECT array_agg(c.key ORDER BY c.value::bigint DESC), array_agg(c.value::bigint ORDER BY c.value::bigint DESC)
        INTO moved_types, moved_to
        FROM jsonb_each_text(receipt -> 'cursors') c;
        PERFORM 1
        FROM core.consumer_lease l
        WHERE l.colonia = colony AND l.grupo = receipt ->> 'grupo' AND l.token = lease_token
        FOR KEY SHARE;
        PERFORM 1
        FROM core.cursor_anchor a
        WHERE a.colonia = colony AND a.tipo = ANY (moved_types)
        FOR UPDATE;
        -- The delivery is over once its consumer has written again, or a cursor has passed its newest event.
        confirmed := NOT EXISTS (
            SELECT FROM core.cursor_anchor a
            WHERE a.colonia = colony
                AND (a.token = lease_token AND a.writes > earlier_writes
                    OR a.tipo = moved_types[1] AND a.last_sequence >= moved_to[1]));
        IF confirmed THEN
            confirmed := core.cursors_advance(colony, receipt ->> 'grupo', lease_token, moved_types,
                moved_to || earlier_writes,
                ARRAY(
                    SELECT e.id::uuid
                    FROM jsonb_array_elements_text(receipt -> 'events') WITH ORDINALITY e (id, n)
                    ORDER BY e.n));
        END IF;
    END IF;
    IF confirmed IS NOT TRUE THEN
        RAISE EXCEPTION 'LEASE_LOST: this delivery is over, or its consumer lost the lease' USING ERRCODE = '55000',
            HINT = 'Roll back. Confirm each delivery once, within its time limit.';
    END IF;
    RETURN true;
END
$$;

-- Call it before core.lease_begin. p_cursors: [[type, sequence]]. Deletes the rows that no longer count and returns the
-- others. A row without a type comes first, with the window of a previous holder that did not release the lease. No
-- row: the token is not the current one.
CREATE OR REPLACE FUNCTION core.window_begin(p_colonia text, p_grupo text, p_token bigint, p_cursors jsonb,
    p_window bigint) RETURNS TABLE (tipo text, sequence_number bigint, finished boolean, crashes bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    c record;
BEGIN
    SELECT CASE WHEN l.working_token = l.window_token THEN l.window_events ELSE 0 END
    INTO sequence_number
    FROM core.consumer_lease l
    WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token
    FOR KEY SHARE;
    IF NOT FOUND THEN RETURN; END IF;
    RETURN NEXT;
    UPDATE core.consumer_lease l
    SET window_token = p_token, window_events = p_window, concurrency = NULL
    WHERE l.colonia = p_colonia AND l.grupo = p_grupo;
    FOR c IN
        SELECT j ->> 0 AS tipo, (j ->> 1)::bigint AS at
        FROM jsonb_array_elements(p_cursors) j
    LOOP
        DELETE FROM core.consumer_progress p
        WHERE p.colonia = p_colonia
            AND p.tipo = c.tipo
            AND (p.sequence_number <= c.at
                OR NOT (p.finished OR p.crashes > 0)
                OR NOT EXISTS (
                    SELECT FROM core.cursor_anchor a
                    WHERE a.colonia = p_colonia
                        AND a.tipo = c.tipo
                        AND a.progress_after <= c.at
                        AND a.last_sequence <= c.at)
                OR NOT EXISTS (
                    SELECT FROM core.event_position e
                    WHERE e.sequence_number = p.sequence_number AND e.event_id = p.event_id));
        UPDATE core.consumer_progress p
        SET fences = 0
        WHERE p.colonia = p_colonia AND p.tipo = c.tipo AND p.fences > 0;
    END LOOP;
    RETURN QUERY
        SELECT p.tipo::text, p.sequence_number, p.finished, p.crashes
        FROM core.consumer_progress p
        WHERE p.colonia = p_colonia AND p.tipo = ANY (ARRAY(SELECT j ->> 0 FROM jsonb_array_elements(p_cursors) j))
        ORDER BY p.sequence_number;
END
$$;

-- After a failed call: keeps its transaction from finishing the event later. 0: done; 1: it has finished the event; 2:
-- it is still open, so ask again. NULL: the token is not the current one.
CREATE OR REPLACE FUNCTION core.window_fence(p_colonia text, p_grupo text, p_token bigint, p_tipo text,
    p_sequence bigint, p_event_id uuid, p_fences bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET lock_timeout = '5ms' AS $$
DECLARE
    is_finished boolean;
BEGIN
    PERFORM 1
    FROM core.consumer_lease l
    WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token;
    IF NOT FOUND THEN RETURN NULL; END IF;
    INSERT INTO core.consumer_progress AS p (colonia, tipo, sequence_number, event_id, fences)
    VALUES (p_colonia, p_tipo, p_sequence, p_event_id, p_fences)
    ON CONFLICT (colonia, tipo, sequence_number) DO UPDATE
    SET fences = p_fences
    RETURNING p.finished
    INTO is_finished;
    -- The next holder counts fences from 0.
    PERFORM 1
    FROM core.consumer_lease l
    WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token
    FOR KEY SHARE;
    IF NOT FOUND THEN RAISE lock_not_available; END IF;
    RETURN is_finished::integer;
EXCEPTION WHEN lock_not_available THEN
    RETURN 2;
END
$$;

-- What operators see. Returns 1 if p_check and some session waits to lock a lease or a Kafka position, else 0. NULL:
-- the token is not the current one.
CREATE OR REPLACE FUNCTION core.window_report(p_colonia text, p_grupo text, p_token bigint, p_concurrency bigint,
    p_window bigint, p_in_flight bigint, p_used bigint, p_oldest bigint, p_oldest_ms bigint, p_check boolean)
    RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.consumer_lease
    SET window_token = token, concurrency = p_concurrency, window_events = p_window, in_flight = p_in_flight,
        window_used = p_used, oldest_sequence = p_oldest,
        oldest_since = clock_timestamp() - p_oldest_ms * interval '1 millisecond'
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token;
    IF NOT FOUND THEN RETURN NULL; END IF;
    IF NOT p_check THEN RETURN 0; END IF;
    -- A waiter that follows an updated row has no tuple lock, so it is known by its lock on the table.
    RETURN EXISTS (
        SELECT FROM pg_locks k
        GROUP BY k.pid
        HAVING bool_or(NOT k.granted)
            AND bool_or(k.mode = 'RowExclusiveLock'
                AND k.database = (SELECT d.oid FROM pg_database d WHERE d.datname = current_database())
                AND k.relation IN ('core.consumer_lease'::regclass, 'core.kafka_position'::regclass)))::integer;
END
$$;

-- The first half of a checkpoint, and one of the holder's writes. p_cursors: [[type, sequence]], as stored. p_rows:
-- [[type, sequence, event id, finished, crashes]]. p_committed: [[type, sequence]] of events that their handlers'
-- transactions finished. False, and nothing was changed: the token is not the current one, or the database lacks an
-- earlier write or one of p_committed.
-- Locks: the lease's row FOR KEY SHARE, then the anchors.
CREATE OR REPLACE FUNCTION core.window_store(p_colonia text, p_grupo text, p_token bigint, p_writes bigint,
    p_cursors jsonb, p_rows jsonb, p_committed jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    c record;
BEGIN
    PERFORM 1
    FROM core.consumer_lease l
    WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token
    FOR KEY SHARE;
    IF NOT FOUND
        OR p_writes > 0
            AND NOT EXISTS (
                SELECT FROM core.cursor_anchor a
                WHERE a.colonia = p_colonia AND a.token = p_token AND a.writes >= p_writes)
        OR EXISTS (
            SELECT FROM jsonb_array_elements(p_committed) j
            WHERE (
                SELECT p.finished
                FROM core.consumer_progress p
                WHERE p.colonia = p_colonia
                    AND p.tipo = j ->> 0
                    AND p.sequence_number = (j ->> 1)::bigint) IS NOT TRUE) THEN
        RETURN false;
    END IF;
    FOR c IN
        SELECT a.tipo, a.progress_after, (j.item ->> 1)::bigint AS at
        FROM jsonb_array_elements(p_cursors) WITH ORDINALITY j (item, n)
        JOIN core.cursor_anchor a ON a.colonia = p_colonia AND a.tipo = j.item ->> 0
        WHERE j.n = 1 OR a.progress_after IS DISTINCT FROM (j.item ->> 1)::bigint
    LOOP
        UPDATE core.cursor_anchor a
        SET progress_after = c.at, token = p_token, writes = p_writes + 1
        WHERE a.colonia = p_colonia AND a.tipo = c.tipo;
        DELETE FROM core.consumer_progress p
        WHERE p.colonia = p_colonia
            AND p.tipo = c.tipo
            AND p.sequence_number > c.progress_after
            AND p.sequence_number <= c.at
            AND p.fences = 0;
    END LOOP;
    INSERT INTO core.consumer_progress AS p (colonia, tipo, sequence_number, event_id, finished, crashes)
    SELECT p_colonia, j ->> 0, (j ->> 1)::bigint, (j ->> 2)::uuid, j ->> 3 = '1', (j ->> 4)::bigint
    FROM jsonb_array_elements(p_rows) j
    ON CONFLICT (colonia, tipo, sequence_number) DO UPDATE
    SET finished = p.finished OR excluded.finished, crashes = excluded.crashes;
    RETURN true;
END
$$;
