-- Consumers that handle several events at once, and so finish them out of order.

-- Events beyond a cursor that a consumer has finished, or must be careful with. A row is deleted after its cursor has passed it.
CREATE TABLE core.consumer_progress (
    colonia         VARCHAR(100) NOT NULL,
    tipo            VARCHAR(255) NOT NULL,
    sequence_number BIGINT       NOT NULL,
    event_id        UUID         NOT NULL,
    finished        BOOLEAN      NOT NULL DEFAULT false,
    -- A call that began before the holder's last fence may not confirm. Such a row stays until the lease has a new token, because a transaction with an
    -- old snapshot cannot see that the cursor has passed.
    fences          BIGINT       NOT NULL DEFAULT 0,
    crashes         BIGINT       NOT NULL DEFAULT 0, -- processes that may have died while it was running
    CONSTRAINT consumer_progress_pkey PRIMARY KEY (colonia, tipo, sequence_number)
);

-- The cursor that those rows belong to. They are void once the cursor is below it, since someone then asked for a replay.
ALTER TABLE core.cursor_anchor ADD COLUMN progress_after BIGINT;

-- They describe the holder of window_token.
ALTER TABLE core.consumer_lease
    ADD COLUMN window_token    BIGINT,
    ADD COLUMN window_events   BIGINT,
    ADD COLUMN window_used     BIGINT,
    ADD COLUMN concurrency     BIGINT,
    ADD COLUMN in_flight       BIGINT,
    ADD COLUMN oldest_sequence BIGINT,
    ADD COLUMN oldest_since    TIMESTAMPTZ;

-- Call it before core.lease_begin. p_cursors: [[type, sequence]]. Deletes the rows that no longer count and returns the others. A row without a type
-- comes first, with the window of a previous holder that did not release the lease. No row: the token is not the current one.
CREATE FUNCTION core.window_begin(p_colonia text, p_grupo text, p_token bigint, p_cursors jsonb, p_window bigint)
    RETURNS TABLE (tipo text, sequence_number bigint, finished boolean, crashes bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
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
            OR NOT EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = p_colonia AND a.tipo = c.tipo AND a.progress_after <= c.at)
            OR NOT EXISTS (SELECT FROM core.event_position e WHERE e.sequence_number = p.sequence_number AND e.event_id = p.event_id));
        UPDATE core.consumer_progress p SET fences = 0 WHERE p.colonia = p_colonia AND p.tipo = c.tipo AND p.fences > 0;
    END LOOP;
    RETURN QUERY SELECT p.tipo::text, p.sequence_number, p.finished, p.crashes FROM core.consumer_progress p
    WHERE p.colonia = p_colonia AND p.tipo = ANY (ARRAY(SELECT j ->> 0 FROM jsonb_array_elements(p_cursors) j)) ORDER BY p.sequence_number;
END
$$;

-- The first half of a checkpoint, and one of the holder's writes. p_cursors: [[type, sequence]], as stored. p_rows: [[type, sequence, event id,
-- finished, crashes]]. p_committed: [[type, sequence]] of events that their handlers' transactions finished. False, and nothing was changed: the token is
-- not the current one, or the database lacks an earlier write or one of p_committed. Locks: the lease's row FOR KEY SHARE, then the anchors.
CREATE FUNCTION core.window_store(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_cursors jsonb, p_rows jsonb, p_committed jsonb)
    RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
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

-- Call it in the effect's transaction. Records the event as finished and resolves its dead letter. It locks the lease's row FOR KEY SHARE and the
-- event's own row, so concurrent handlers never wait for each other. p_after_sequence: an event that must be finished already; 0: none.
-- False: roll back.
CREATE FUNCTION core.event_finish(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_tipo text, p_sequence bigint, p_event_id uuid,
    p_fences bigint, p_after_tipo text, p_after_sequence bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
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

-- After a failed call: keeps its transaction from finishing the event later. 0: done; 1: it has finished the event; 2: it is still open, so ask
-- again. NULL: the token is not the current one.
CREATE FUNCTION core.window_fence(p_colonia text, p_grupo text, p_token bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_fences bigint)
    RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET lock_timeout = '5ms' AS $$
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

-- What operators see. Returns 1 if p_check and some session waits to lock a lease or a Kafka position, else 0. NULL: the token is not the current one.
CREATE FUNCTION core.window_report(p_colonia text, p_grupo text, p_token bigint, p_concurrency bigint, p_window bigint, p_in_flight bigint,
    p_used bigint, p_oldest bigint, p_oldest_ms bigint, p_check boolean) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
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

-- Release 0.2.0 does not read core.consumer_progress, but it skips an event whose dead letter is resolved. So when it begins a turn, each finished event
-- gets such a row, with no attempts. core.window_begin deletes them again.
CREATE FUNCTION core.progress_for_older_holder() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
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
CREATE TRIGGER progress_for_older_holder AFTER UPDATE OF working_token ON core.consumer_lease FOR EACH ROW
    WHEN (NEW.working_token = NEW.token AND NEW.working_token IS DISTINCT FROM OLD.working_token AND NEW.window_token IS DISTINCT FROM NEW.token)
    EXECUTE FUNCTION core.progress_for_older_holder();

-- Call it in the effect's transaction with the receipt of the running delivery. It moves the cursors, finishes a concurrent call's event, or resolves
-- the dead letter that is being run again. Otherwise it raises 55000, so that the effect cannot commit either. Locks: those of the function that it calls.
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

-- Moves one cursor to any position, recreates it where it was lost, and voids the lease of its consumer. A move that does not go forward asks for a
-- replay, so it also forgets the events that were finished beyond the cursor. False: the colony never consumed this type.
CREATE OR REPLACE FUNCTION core.cursor_set(p_colonia text, p_tipo text, p_sequence bigint, p_entity text, p_entity_id text, p_change text, p_action text,
    p_user text, p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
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
$$;
