-- The log's dead letters.

-- Trigger that deletes the record of a dead letter's dismissal.
CREATE OR REPLACE FUNCTION core.dead_letter_end_dismissal() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = NEW.id;
    RETURN NULL;
END
$$;

-- Extends the lease of a dead letter's retry.
-- False: the row is not being retried under this token.
CREATE OR REPLACE FUNCTION core.dead_letter_extend(p_id bigint, p_token bigint, p_lease_ms bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM core.dead_letter_lease
    WHERE dead_letter_id = p_id
        AND token = p_token
        AND NOT EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.id = p_id AND d.status = 'retrying');
    UPDATE core.dead_letter_lease
    SET expires_at = clock_timestamp() + p_lease_ms * interval '1 millisecond'
    WHERE dead_letter_id = p_id AND token = p_token;
    RETURN FOUND;
END
$$;

-- Records a handler's failure as a dead letter.
-- Locks the row; a raced first failure waits on the unique index and finds the other's row. p_token NULL: delivered
-- under no lease. NULL: the token is not the current one, so another holder decides about this event, and nothing was
-- changed.
CREATE OR REPLACE FUNCTION core.dead_letter_fail(p_event_id uuid, p_sequence bigint, p_colonia text, p_handler text,
    p_message text, p_stack text, p_max bigint, p_grupo text, p_token bigint) RETURNS integer
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d core.dead_letter_queue%ROWTYPE;
    retried_now boolean;
    state text := 'pendente';
BEGIN
    IF p_token IS NOT NULL THEN
        PERFORM 1
        FROM core.consumer_lease
        WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token
        FOR SHARE;
        IF NOT FOUND THEN RETURN NULL; END IF;
    END IF;
    INSERT INTO core.dead_letter_queue
        (event_id, sequence_number, colonia, handler_nome, mensagem_erro, pilha_erro, ultima_tentativa, criado_em)
    VALUES (p_event_id, p_sequence, p_colonia, p_handler, p_message, p_stack, clock_timestamp(), clock_timestamp())
    ON CONFLICT (event_id, colonia) DO NOTHING;
    IF FOUND THEN RETURN 1; END IF;
    SELECT *
    INTO STRICT d
    FROM core.dead_letter_queue
    WHERE event_id = p_event_id AND colonia = p_colonia
    FOR UPDATE;
    retried_now := d.status = 'retrying' AND EXISTS (SELECT 1 FROM core.dead_letter_lease l
        WHERE l.dead_letter_id = d.id AND l.expires_at > clock_timestamp());
    IF retried_now THEN
        state := 'retrying'; -- whoever retries decides; only the words are newer
    ELSE
        d.tentativas := d.tentativas + 1;
        IF d.status IN ('pendente', 'retrying') AND d.tentativas >= p_max THEN state := 'failed_permanent'; END IF;
        DELETE FROM core.dead_letter_lease WHERE dead_letter_id = d.id;
    END IF;
    UPDATE core.dead_letter_queue
    SET handler_nome = p_handler, mensagem_erro = p_message, pilha_erro = p_stack, ultima_tentativa = clock_timestamp(),
        status = state, tentativas = d.tentativas,
        resolvido_em = CASE WHEN state = 'failed_permanent' THEN clock_timestamp() END
    WHERE id = d.id;
    DELETE FROM core.dead_letter_cause WHERE dead_letter_id = d.id;
    RETURN d.tentativas;
END
$$;

-- Marks the running retry of a dead letter as its last.
-- If this retry's process dies, the dead letter becomes failed_permanent. False: the row is not being retried under
-- this token.
CREATE OR REPLACE FUNCTION core.dead_letter_last_attempt(p_id bigint, p_token bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.dead_letter_lease
    SET last_attempt = true
    WHERE dead_letter_id = p_id AND token = p_token;
    RETURN FOUND;
END
$$;

-- Reopens a dead letter that is failed_permanent or dismissed. NULL: no such row; false: in another state.
CREATE OR REPLACE FUNCTION core.dead_letter_reopen(p_id bigint, p_entity text, p_entity_id text, p_change text,
    p_action text, p_user text, p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.dead_letter_queue d
    SET status = 'pendente', resolvido_em = NULL
    WHERE d.id = p_id
        AND (d.status = 'failed_permanent'
            OR (d.status = 'resolved'
                AND EXISTS (SELECT FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = d.id)));
    IF FOUND THEN
        INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
        VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
        RETURN true;
    END IF;
    PERFORM 1 FROM core.dead_letter_queue WHERE id = p_id;
    RETURN CASE WHEN FOUND THEN false END;
END
$$;

-- Resolves a colony's open or dismissed dead letter for an event and deletes its lease. False: there was none.
CREATE OR REPLACE FUNCTION core.dead_letter_resolve(p_event_id uuid, p_colonia text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    closed bigint;
BEGIN
    UPDATE core.dead_letter_queue d
    SET status = 'resolved', resolvido_em = clock_timestamp()
    WHERE d.event_id = p_event_id AND d.colonia = p_colonia
        AND (d.status <> 'resolved' OR (SELECT true FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = d.id))
    RETURNING d.id
    INTO closed;
    IF closed IS NULL THEN RETURN false; END IF;
    DELETE FROM core.dead_letter_dismissal WHERE dead_letter_id = closed;
    DELETE FROM core.dead_letter_lease WHERE dead_letter_id = closed;
    RETURN true;
END
$$;

-- Stores the cause of the failure that this transaction has just recorded, which locked the dead letter. Without a
-- cause it does nothing.
-- Index: dead_letter_queue_event_id_colonia_key.
CREATE OR REPLACE FUNCTION core.dead_letter_set_cause(p_event_id uuid, p_colonia text, p_cause text, p_class text,
    p_location text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF p_cause IS NULL THEN RETURN; END IF;
    INSERT INTO core.dead_letter_cause (dead_letter_id, cause, error_class, error_location)
    SELECT d.id, p_cause, p_class, p_location
    FROM core.dead_letter_queue d
    WHERE d.event_id = p_event_id AND d.colonia || '' = p_colonia
    ON CONFLICT (dead_letter_id) DO UPDATE
    SET cause = excluded.cause, error_class = excluded.error_class, error_location = excluded.error_location;
END
$$;

-- Records the result of a dead letter's retry.
-- False: the row is not being retried under this token.
CREATE OR REPLACE FUNCTION core.dead_letter_settle(p_id bigint, p_token bigint, p_failed boolean, p_handler text,
    p_message text, p_stack text, p_max bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d core.dead_letter_queue%ROWTYPE;
BEGIN
    SELECT q.*
    INTO d
    FROM core.dead_letter_queue q
    WHERE q.id = p_id AND q.status || '' = 'retrying'
    FOR UPDATE;
    IF NOT FOUND THEN RETURN false; END IF;
    -- A statement of its own: joined above, a lease as it stood before the row's lock was waited for would pass.
    PERFORM 1
    FROM core.dead_letter_lease l
    WHERE l.dead_letter_id = p_id AND l.token = p_token;
    IF NOT FOUND THEN RETURN false; END IF;
    -- Above READ COMMITTED a lease that was renewed after the snapshot cannot be deleted; dead_letter_extend deletes it
    -- later.
    IF current_setting('transaction_isolation') = 'read committed' THEN
        DELETE FROM core.dead_letter_lease WHERE dead_letter_id = p_id;
    END IF;
    IF NOT p_failed THEN
        UPDATE core.dead_letter_queue
        SET status = 'resolved', resolvido_em = clock_timestamp()
        WHERE id = p_id;
    ELSE
        UPDATE core.dead_letter_queue
        SET status = CASE WHEN d.tentativas >= p_max THEN 'failed_permanent' ELSE 'pendente' END,
            resolvido_em = CASE WHEN d.tentativas >= p_max THEN clock_timestamp() END, handler_nome = p_handler,
            mensagem_erro = p_message, pilha_erro = p_stack, ultima_tentativa = clock_timestamp()
        WHERE id = p_id;
        DELETE FROM core.dead_letter_cause WHERE dead_letter_id = p_id;
    END IF;
    RETURN true;
END
$$;

-- Dismisses those of p_ids that are pendente or failed_permanent, and returns how many. Locks them in the order of
-- their ids.
CREATE OR REPLACE FUNCTION core.dead_letters_dismiss(p_colonia text, p_ids jsonb, p_reason text, p_entity text,
    p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    ids bigint[] := ARRAY(SELECT jsonb_array_elements_text(p_ids)::bigint);
BEGIN
    ids := ARRAY(
        SELECT d.id
        FROM core.dead_letter_queue d
        WHERE d.id = ANY (ids) AND d.colonia = p_colonia AND d.status IN ('pendente', 'failed_permanent')
        ORDER BY d.id
        FOR NO KEY UPDATE);
    IF cardinality(ids) = 0 THEN RETURN 0; END IF;
    UPDATE core.dead_letter_queue d
    SET status = 'resolved', resolvido_em = clock_timestamp()
    WHERE d.id = ANY (ids);
    INSERT INTO core.dead_letter_dismissal (dead_letter_id, user_name, reason)
    SELECT unnest(ids), p_user, p_reason
    ON CONFLICT DO NOTHING;
    -- A Kafka group that crashed during a retry would take 'resolved' for its own success, and reopen the dead letter
    -- for the other groups.
    UPDATE core.kafka_failure f
    SET running = false
    FROM core.dead_letter_queue d
    WHERE f.colonia = p_colonia
        AND f.running
        AND (d.event_id, d.colonia) = (f.event_id, f.colonia)
        AND d.id = ANY (ids);
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user,
        p_metadata || jsonb_build_object('dismissed', cardinality(ids)::text));
    RETURN cardinality(ids);
END
$$;

-- Deletes up to p_limit of them, and as many finished reprocessing requests of that age. Returns the number of dead
-- letters. Skips locked rows.
CREATE OR REPLACE FUNCTION core.dead_letters_purge(p_age_ms bigint, p_limit bigint, p_user text) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    before CONSTANT timestamptz := clock_timestamp() - p_age_ms * interval '1 millisecond';
    chosen CONSTANT bigint[] := ARRAY(SELECT d.id FROM core.dead_letter_queue d
        WHERE d.id = ANY (ARRAY(SELECT core.dead_letters_purgeable(before, p_limit))) AND d.status || '' = 'resolved'
            AND coalesce(d.resolvido_em, d.ultima_tentativa) < before FOR UPDATE SKIP LOCKED);
    numbers bigint[];
BEGIN
    DELETE FROM core.reprocess_request r
    WHERE r.id = ANY (ARRAY(SELECT o.id FROM core.reprocess_request o ORDER BY o.id LIMIT p_limit))
        AND r.status IN ('done', 'withdrawn')
        AND coalesce(r.done_at, r.created_at) < before;
    IF chosen = '{}' THEN RETURN 0; END IF;
    DELETE FROM core.dead_letter_lease l WHERE l.dead_letter_id = ANY (chosen);
    DELETE FROM core.dead_letter_cause c WHERE c.dead_letter_id = ANY (chosen);
    DELETE FROM core.dead_letter_rewind r WHERE r.dead_letter_id = ANY (chosen);
    DELETE FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = ANY (chosen);
    WITH purged AS (
        DELETE FROM core.dead_letter_queue d
        WHERE d.id = ANY (chosen)
        RETURNING d.colonia, d.event_id, d.sequence_number
    ), failures AS (
        DELETE FROM core.kafka_failure f
        USING purged p
        WHERE (f.colonia, f.event_id) = (p.colonia, p.event_id)
    )
    SELECT array_agg(p.sequence_number)
    INTO numbers
    FROM purged p
    WHERE p.sequence_number <= (SELECT core.archive_horizon());
    -- The next sweep deletes the keys that stayed for these dead letters.
    IF numbers IS NOT NULL THEN
        UPDATE core.archive_part p
        SET keys_swept_to = p.first_sequence - 1
        WHERE p.keys_swept_to IS NOT NULL
            AND p.last_sequence = ANY (ARRAY(
                SELECT (SELECT min(o.last_sequence) FROM core.archive_part o WHERE o.last_sequence >= n)
                FROM unnest(numbers) n));
    END IF;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES ('dead-letter-queue', 'resolved', 'Deleted', 'trilha.dead-letter-queue.purged', p_user,
        jsonb_build_object('purged', cardinality(chosen), 'age_ms', p_age_ms));
    RETURN cardinality(chosen);
END
$$;

-- The dead letters that were resolved before p_before and that no consumer needs. One that its colony's cursor has not
-- passed keeps the event from being delivered again. p_limit NULL: all.
CREATE OR REPLACE FUNCTION core.dead_letters_purgeable(p_before timestamptz, p_limit bigint) RETURNS SETOF bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_sort = off SET jit = off AS $$
    SELECT d.id::bigint
    FROM core.dead_letter_queue d
    WHERE d.status = 'resolved'
        AND coalesce(d.resolvido_em, d.ultima_tentativa) < p_before
        AND (
            SELECT 1
            FROM core.cursor_anchor c
            WHERE c.colonia = d.colonia
                AND c.last_sequence < d.sequence_number
                AND c.tipo = (
                    SELECT e.tipo
                    FROM core.event_position e
                    WHERE e.sequence_number = d.sequence_number
                    LIMIT 1)
            LIMIT 1) IS NULL
        AND (
            SELECT 1
            FROM core.kafka_failure f
            WHERE (f.colonia, f.event_id) = (d.colonia, d.event_id) AND f.running
            LIMIT 1) IS NULL
    ORDER BY coalesce(d.resolvido_em, d.ultima_tentativa)
    LIMIT p_limit
$$;

-- Ends the retries of dead letters whose lease has expired. Skips locked rows.
CREATE OR REPLACE FUNCTION core.dead_letters_recover() RETURNS bigint
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH abandoned AS MATERIALIZED (
        SELECT d.id, l.last_attempt
        FROM core.dead_letter_queue d
        LEFT JOIN core.dead_letter_lease l ON l.dead_letter_id = d.id
        WHERE d.status = 'retrying' AND (l.dead_letter_id IS NULL OR l.expires_at <= clock_timestamp())
        FOR UPDATE OF d SKIP LOCKED
    ), dropped AS (
        DELETE FROM core.dead_letter_lease l
        USING abandoned a
        WHERE l.dead_letter_id = a.id
    ), back AS (
        UPDATE core.dead_letter_queue d
        SET status = CASE WHEN a.last_attempt THEN 'failed_permanent' ELSE 'pendente' END,
            resolvido_em = CASE WHEN a.last_attempt THEN clock_timestamp() END
        FROM abandoned a
        WHERE d.id = a.id
        RETURNING 1
    )
    SELECT count(*)
    FROM back
$$;

-- Replaces the error texts that are not sealed, of the events in a JSON array of ids. Locks those dead letters.
-- Index: the one on event_id and colonia.
CREATE OR REPLACE FUNCTION core.dead_letters_remove_texts(p_events jsonb, p_text text) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE core.dead_letter_queue d
    SET mensagem_erro = p_text, pilha_erro = NULL
    WHERE d.event_id = ANY (ARRAY(SELECT e::uuid FROM jsonb_array_elements_text(p_events) e))
        AND d.mensagem_erro !~ '\[ERROR_TEXT_(SEALED|REMOVED)\]$|^the handler requires the full payload, '
$$;

-- Reopens the chosen dead letters that are failed_permanent, and asks the colony's processes to run all chosen ones.
CREATE OR REPLACE FUNCTION core.dead_letters_request(p_colonia text, p_ids jsonb, p_entity text, p_entity_id text,
    p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS TABLE (request bigint, listening boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.dead_letter_queue d
    SET status = 'pendente', resolvido_em = NULL
    WHERE d.id = ANY (ARRAY(SELECT jsonb_array_elements_text(p_ids)::bigint))
        AND d.colonia = p_colonia
        AND d.status = 'failed_permanent';
    SELECT c.request, c.listening
    INTO request, listening
    FROM core.request_create(p_colonia, p_user) c;
    UPDATE core.reprocess_request r
    SET dead_letter_ids = p_ids
    WHERE r.request = dead_letters_request.request;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    RETURN NEXT;
END
$$;

-- Leases dead letters for a retry.
-- Conditional: SKIP LOCKED and the status in the condition, so that two runs never take one row. Returns ids, in order,
-- and their token.
CREATE OR REPLACE FUNCTION core.dead_letters_take(p_colonia text, p_types text[], p_ids bigint[], p_limit bigint,
    p_holder text, p_lease_ms bigint)
    RETURNS TABLE (id bigint, token bigint, tentativas integer, ultima_tentativa timestamptz, status varchar)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    fresh bigint;
    chosen bigint[];
BEGIN
    -- Two statements: one plan for both would walk all that is pending to find one id. The expressions keep the second
    -- on the primary key.
    IF cardinality(p_ids) = 0 THEN
        SELECT array_agg(c.id)
        INTO chosen
        FROM (
            SELECT d.id
            FROM core.dead_letter_queue d
            WHERE d.colonia = p_colonia
                AND d.status = 'pendente'
                AND (cardinality(p_types) = 0
                    OR (SELECT e.tipo FROM core.event_position_of(d.event_id) e) = ANY (p_types))
            ORDER BY d.sequence_number
            LIMIT p_limit
            FOR UPDATE OF d SKIP LOCKED) c;
    ELSE
        SELECT array_agg(c.id)
        INTO chosen
        FROM (
            SELECT d.id
            FROM core.dead_letter_queue d
            WHERE d.id = ANY (p_ids)
                AND d.colonia || '' = p_colonia
                AND d.status || '' = 'pendente'
                AND (cardinality(p_types) = 0
                    OR (SELECT e.tipo FROM core.event_position_of(d.event_id) e) = ANY (p_types))
            LIMIT p_limit
            FOR UPDATE OF d SKIP LOCKED) c;
    END IF;
    IF chosen IS NULL THEN RETURN; END IF;
    fresh := core.fencing_token_next();
    UPDATE core.dead_letter_queue d
    SET status = 'retrying', tentativas = d.tentativas + 1, ultima_tentativa = clock_timestamp()
    WHERE d.id = ANY (chosen);
    INSERT INTO core.dead_letter_lease (dead_letter_id, holder, token, expires_at)
    SELECT c, p_holder, fresh, clock_timestamp() + p_lease_ms * interval '1 millisecond'
    FROM unnest(chosen) c
    ON CONFLICT (dead_letter_id) DO UPDATE
    SET holder = excluded.holder, token = excluded.token, expires_at = excluded.expires_at, last_attempt = false;
    -- The calling statement's snapshot has the rows as they were, so the changed columns are returned from here.
    RETURN QUERY
        SELECT d.id, fresh, d.tentativas, d.ultima_tentativa, d.status
        FROM core.dead_letter_queue d
        WHERE d.id = ANY (chosen)
        ORDER BY d.sequence_number;
END
$$;

-- Replaces the foreign key of core.dead_letter_queue, which cannot refer to two tables.
CREATE OR REPLACE FUNCTION core.require_dead_letter_event() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
BEGIN
    IF NEW.sequence_number <= core.archive_horizon() THEN LOCK TABLE core.archive_part IN ROW EXCLUSIVE MODE; END IF;
    IF EXISTS (SELECT FROM core.event_position e WHERE e.event_id = NEW.event_id) THEN RETURN NULL; END IF;
    RAISE EXCEPTION 'insert or update on table "dead_letter_queue" violates foreign key constraint '
        '"dead_letter_queue_event_id_fkey"'
        USING ERRCODE = 'foreign_key_violation', SCHEMA = 'core', TABLE = 'dead_letter_queue',
            CONSTRAINT = 'dead_letter_queue_event_id_fkey';
END
$$;

-- An event of an erased person can never reach a handler that requires the full payload. Its dead letter records that,
-- and is resolved at once. The rule is a trigger so that it holds for every kind of consumer. The text is
-- TRILHA_ERASED_REFUSAL.
CREATE OR REPLACE FUNCTION core.resolve_erased_letter() RETURNS trigger
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    NEW.status := 'resolved';
    NEW.resolvido_em := clock_timestamp();
    RETURN NEW;
END
$$;

-- An error's text with # in place of each word that has a digit, so that errors that differ in an id are equal.
-- The number of a status, a signal or a code stays: it tells causes apart. SQLite's adapter has the same function.
CREATE OR REPLACE FUNCTION core.error_shape(p_error text) RETURNS text
    LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT regexp_replace(p_error COLLATE "C",
        '(?<![0-9A-Za-z-]|status |signal |code |HTTP )[A-Za-z-]*[0-9][0-9A-Za-z-]*', '#', 'g')
$$;
