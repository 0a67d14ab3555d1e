-- Consumers' leases, and the processes that hold them.

-- Stores a login to the console.
-- A NULL value removes the login. Logins that have ended go too.
CREATE OR REPLACE FUNCTION core.console_login_store(p_id text, p_value text, p_seconds bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    DELETE FROM core.console_login l WHERE l.id = p_id;
    DELETE FROM core.console_login l
    WHERE l.id IN (SELECT e.id FROM core.console_login e WHERE e.ends_at <= clock_timestamp() FOR UPDATE SKIP LOCKED);
    INSERT INTO core.console_login (id, value, ends_at)
    SELECT p_id, p_value, clock_timestamp() + p_seconds * interval '1 second'
    WHERE p_value IS NOT NULL;
$$;

-- Returns a new fencing token.
-- A restored counter gives out its numbers again; the clock does not.
CREATE OR REPLACE FUNCTION core.fencing_token_next() RETURNS bigint
    LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT greatest(nextval('core.fencing_token'), (extract(epoch FROM clock_timestamp()) * 1000000)::bigint)
$$;

-- Stores a report and returns the requests, once. A NULL report deletes the row. Rows of processes that were killed go
-- after an hour.
CREATE OR REPLACE FUNCTION core.instance_report(p_instance text, p_report jsonb) RETURNS SETOF text
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    taken jsonb;
BEGIN
    SELECT i.requests
    INTO taken
    FROM core.service_instance i
    WHERE i.instance = p_instance
    FOR UPDATE;
    IF p_report IS NULL THEN
        DELETE FROM core.service_instance i WHERE i.instance = p_instance;
        RETURN;
    END IF;
    INSERT INTO core.service_instance (instance, seen_at, report)
    VALUES (p_instance, clock_timestamp(), p_report)
    ON CONFLICT (instance) DO UPDATE
    SET seen_at = excluded.seen_at, report = excluded.report, requests = '[]';
    DELETE FROM core.service_instance i
    WHERE i.instance IN (
        SELECT o.instance
        FROM core.service_instance o
        WHERE o.seen_at < clock_timestamp() - interval '1 hour'
        FOR UPDATE SKIP LOCKED);
    RETURN QUERY SELECT jsonb_array_elements_text(taken);
END
$$;

-- Leaves a request for a running instance.
-- False: no such instance has reported in the last p_silent_ms, and nothing was written.
CREATE OR REPLACE FUNCTION core.instance_request(p_instance text, p_request text, p_silent_ms bigint, p_entity text,
    p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.service_instance i
    SET requests = (i.requests - p_request) || to_jsonb(p_request)
    WHERE i.instance = p_instance AND i.seen_at > clock_timestamp() - p_silent_ms * interval '1 millisecond';
    IF NOT FOUND THEN RETURN false; END IF;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    RETURN true;
END
$$;

-- Writes an instance's report and rolls it back, so that the caller gets the error that keeps the instances from
-- reporting.
CREATE OR REPLACE FUNCTION core.instance_try_report() RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO core.service_instance (instance, seen_at, report)
    VALUES ('trial ' || pg_backend_pid(), now(),
        coalesce((SELECT i.report FROM core.service_instance i LIMIT 1), '{}'));
    RAISE transaction_rollback;
EXCEPTION WHEN transaction_rollback THEN
    RETURN true;
END
$$;

-- Acquires a consumer's lease.
-- token NULL: held_by has a live lease.
-- Locks: the colony's registration, then the lease's row. A takeover that waits for a handler's open transaction
-- therefore delays no other colony.
CREATE OR REPLACE FUNCTION core.lease_acquire(p_colonia text, p_grupo text, p_holder text, p_types text[],
    p_lease_ms bigint, OUT token bigint, OUT held_by text)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    -- Two groups of one colony that share a type would share its cursor and lose events: the lock decides who is first.
    IF p_grupo NOT LIKE 'live %' THEN
        PERFORM 1 FROM core.colony_schema s WHERE s.colonia = p_colonia FOR NO KEY UPDATE;
        IF NOT FOUND THEN LOCK TABLE core.consumer_lease IN SHARE ROW EXCLUSIVE MODE; END IF;
    END IF;
    -- This also waits for a restore that is taking all leases.
    DELETE FROM core.consumer_lease l
    WHERE l.colonia = p_colonia AND l.grupo LIKE 'live %' AND l.expires_at <= clock_timestamp() AND l.grupo <> p_grupo;
    IF p_grupo NOT LIKE 'live %' THEN
        SELECT l.holder
        INTO held_by
        FROM core.consumer_lease l
        WHERE l.colonia = p_colonia
            AND l.expires_at > clock_timestamp()
            AND CASE
                WHEN l.grupo = p_grupo THEN l.holder <> p_holder
                ELSE l.grupo NOT LIKE 'live %' AND l.types && p_types
            END
        LIMIT 1;
        IF FOUND THEN RETURN; END IF;
        -- A restore takes the leases that exist. A consumer that is newer than the backup has none.
        IF (
            SELECT s.action
            FROM core.restore_step s
            WHERE s.action IN ('started', 'finished')
            ORDER BY s.id DESC
            LIMIT 1) = 'started' THEN
            held_by := 'trilha restore';
            RETURN;
        END IF;
        -- The holder of an expired lease may still run, and could renew it.
        UPDATE core.consumer_lease l
        SET token = l.token + 1, expires_at = least(l.expires_at, clock_timestamp())
        WHERE l.colonia = p_colonia AND l.grupo <> p_grupo AND l.grupo NOT LIKE 'live %' AND l.types && p_types;
    END IF;
    INSERT INTO core.consumer_lease AS l (colonia, grupo, holder, token, expires_at, types)
    VALUES (p_colonia, p_grupo, p_holder, core.fencing_token_next(),
        clock_timestamp() + p_lease_ms * interval '1 millisecond', p_types)
    ON CONFLICT (colonia, grupo) DO UPDATE
    SET holder = excluded.holder, token = greatest(excluded.token, l.token + 1), types = excluded.types,
        expires_at = clock_timestamp() + p_lease_ms * interval '1 millisecond', running_sequence = NULL,
        running_since = NULL
    WHERE l.expires_at <= clock_timestamp() OR l.holder = excluded.holder
    RETURNING l.token
    INTO token;
    IF token IS NULL THEN
        SELECT l.holder
        INTO held_by
        FROM core.consumer_lease l
        WHERE l.colonia = p_colonia AND l.grupo = p_grupo;
    END IF;
END
$$;

-- Records that the holder begins to deliver, anchors its cursors, and returns what the previous holder left. Waits for
-- open transactions that moved one of the cursors. No row: the token is not the current one.
CREATE OR REPLACE FUNCTION core.lease_begin(p_colonia text, p_grupo text, p_token bigint)
    RETURNS TABLE (working_token bigint, suspect_sequence bigint, suspect_attempt bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    found_lease core.consumer_lease%ROWTYPE;
BEGIN
    SELECT l.*
    INTO found_lease
    FROM core.consumer_lease l
    WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token
    FOR KEY SHARE;
    IF NOT FOUND THEN RETURN; END IF;
    PERFORM 1
    FROM core.cursor_anchor a
    WHERE a.colonia = p_colonia AND a.tipo = ANY (found_lease.types)
    FOR UPDATE;
    EXECUTE format('INSERT INTO core.cursor_anchor AS a (colonia, tipo, last_sequence, event_id, recorded_at) '
        'SELECT $1, o.tipo_evento, o.last_sequence, '
        '(SELECT e.event_id FROM core.event_position e WHERE e.sequence_number <= o.last_sequence ORDER BY '
        'e.sequence_number DESC LIMIT 1), o.updated_at '
        'FROM %I.consumer_offset o WHERE o.tipo_evento = ANY ($2) '
        'ON CONFLICT (colonia, tipo) DO UPDATE SET last_sequence = excluded.last_sequence, event_id = '
        'excluded.event_id, recorded_at = excluded.recorded_at '
        'WHERE a.last_sequence <> excluded.last_sequence',
        (SELECT s.schema_name FROM core.colony_schema s WHERE s.colonia = p_colonia))
        USING p_colonia, found_lease.types;
    UPDATE core.consumer_lease l
    SET working_token = p_token, suspect_sequence = CASE WHEN l.working_token IS NOT NULL THEN l.suspect_sequence END
    WHERE l.colonia = p_colonia AND l.grupo = p_grupo;
    RETURN QUERY
        SELECT found_lease.working_token, found_lease.suspect_sequence, found_lease.suspect_attempt;
END
$$;

-- Records the guarantees of a consumer's handlers.
-- False: the token is not the current one. Writes nothing where it was said before.
CREATE OR REPLACE FUNCTION core.lease_declare(p_colonia text, p_grupo text, p_token bigint, p_guarantee text,
    p_because text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM 1
    FROM core.consumer_lease
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token
    FOR SHARE;
    IF NOT FOUND THEN RETURN false; END IF;
    INSERT INTO core.handler_guarantee AS g (colonia, grupo, guarantee, because, declared_at)
    VALUES (p_colonia, p_grupo, p_guarantee, p_because, clock_timestamp())
    ON CONFLICT (colonia, grupo) DO UPDATE
    SET guarantee = excluded.guarantee, because = excluded.because, declared_at = excluded.declared_at
    WHERE (g.guarantee, g.because) IS DISTINCT FROM (excluded.guarantee, excluded.because);
    RETURN true;
END
$$;

-- Records that the holder ends normally at the end of the log. Locks the lease's row.
CREATE OR REPLACE FUNCTION core.lease_end_once(p_colonia text, p_grupo text, p_token bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE core.consumer_lease
    SET once_token = token
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token
$$;

-- Ends the lease of a holder that is known to be dead. Unlike a release, it leaves the crash for the next holder to
-- count. After an event's third crash the lease runs on, so that the application serves between crashes; `suspect` is
-- then that event. No row: the holder does not have the lease.
-- Locks the lease's row. Index: consumer_lease_pkey.
CREATE OR REPLACE FUNCTION core.lease_holder_died(p_colonia text, p_grupo text, p_holder text)
    RETURNS TABLE (suspect uuid)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    SELECT s.event_id
    INTO suspect
    FROM core.consumer_suspects() s
    WHERE s.colonia = p_colonia AND s.grupo = p_grupo AND s.calls >= 3
    LIMIT 1;
    UPDATE core.consumer_lease l
    SET expires_at = CASE WHEN suspect IS NULL THEN least(l.expires_at, clock_timestamp()) ELSE l.expires_at END
    WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.holder = p_holder AND l.expires_at > '-infinity';
    IF FOUND THEN RETURN NEXT; END IF;
END
$$;

-- Checks that the database still has what a lease's holder wrote.
-- A backup may contain the very lease that a running consumer holds. False: the database lacks one of the holder's
-- p_writes earlier writes, or the event.
CREATE OR REPLACE FUNCTION core.lease_is_continuous(p_colonia text, p_token bigint, p_writes bigint, p_event_id uuid,
    p_sequences bigint[]) RETURNS boolean
    LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (p_writes = 0
            OR EXISTS (
                SELECT FROM core.cursor_anchor a
                WHERE a.colonia = p_colonia AND a.token = p_token AND a.writes >= p_writes))
        AND coalesce((SELECT e.sequence_number FROM core.event_position_of(p_event_id) e) = ANY (p_sequences), false);
END
$$;

-- Records on the lease which event its holder is attempting.
-- False: the token is not the current one.
CREATE OR REPLACE FUNCTION core.lease_record_attempt(p_colonia text, p_grupo text, p_token bigint, p_sequence bigint,
    p_attempt bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.consumer_lease
    SET suspect_sequence = p_sequence, suspect_attempt = p_attempt
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token;
    RETURN FOUND;
END
$$;

-- A paused colony's lease can be neither acquired nor renewed. Its token stays valid, so the holder can still store
-- what it has done.
CREATE OR REPLACE FUNCTION core.lease_refuse_paused() RETURNS trigger
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF NEW.grupo NOT LIKE 'live %' AND EXISTS (SELECT FROM core.consumer_pause p WHERE p.colonia = NEW.colonia) THEN
        RETURN NULL;
    END IF;
    RETURN NEW;
END
$$;

-- Renews a consumer's lease.
-- p_running_sequence 0: no handler has been running for long. p_lease_ms 0 releases the lease. False: the token is not
-- the current one.
CREATE OR REPLACE FUNCTION core.lease_renew(p_colonia text, p_grupo text, p_token bigint, p_lease_ms bigint,
    p_running_sequence bigint, p_running_ms bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.consumer_lease
    SET expires_at = CASE
        WHEN p_lease_ms = 0 THEN '-infinity'
        ELSE clock_timestamp() + p_lease_ms * interval '1 millisecond'
    END,
        working_token = CASE WHEN p_lease_ms = 0 THEN nullif(working_token, token) ELSE working_token END,
        running_sequence = nullif(p_running_sequence, 0),
        running_since = CASE
            WHEN p_running_sequence <> 0 THEN clock_timestamp() - p_running_ms * interval '1 millisecond'
        END
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token;
    RETURN FOUND;
END
$$;

-- Records on a lease the time limit of its holder's handler calls; 0: none. False: the token is not the current one.
CREATE OR REPLACE FUNCTION core.lease_set_limit(p_colonia text, p_grupo text, p_token bigint, p_ms bigint)
    RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.consumer_lease
    SET limit_token = token, limit_ms = p_ms
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token;
    RETURN FOUND;
END
$$;

-- Records on a lease that its holder is retrying, and why.
-- p_failures 0: the retries are over. p_ms: the time since the first failure. False: the token is not the current one.
CREATE OR REPLACE FUNCTION core.lease_set_retry(p_colonia text, p_grupo text, p_token bigint, p_tipo text,
    p_sequence bigint, p_failures bigint, p_ms bigint, p_error text, p_cause text, p_error_class text,
    p_error_location text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.consumer_lease
    SET retry_token = CASE WHEN p_failures > 0 THEN token END, retry_tipo = p_tipo, retry_sequence = p_sequence,
        retry_failures = p_failures, retry_since = clock_timestamp() - p_ms * interval '1 millisecond',
        retry_error = p_error, retry_cause = p_cause, retry_error_class = p_error_class,
        retry_error_location = p_error_location
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token;
    RETURN FOUND;
END
$$;

-- Asks each live consumer of a colony to reprocess its dead letters. `listening` is false if there is none.
CREATE OR REPLACE FUNCTION core.request_create(p_colonia text, p_user text, OUT request bigint, OUT listening boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    request := nextval('core.fencing_token');
    INSERT INTO core.reprocess_request (request, colonia, grupo, user_name)
    SELECT request_create.request, l.colonia, l.grupo, p_user
    FROM core.consumer_lease l
    WHERE l.colonia = p_colonia AND l.expires_at > clock_timestamp();
    listening := FOUND;
END
$$;

-- Stores what a consumer did for its reprocessing requests before it stopped. The next holder tries the failed rows
-- again, so only successes add up.
CREATE OR REPLACE FUNCTION core.request_progress(p_colonia text, p_grupo text, p_token bigint, p_reprocessados bigint,
    p_failed bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE core.reprocess_request
    SET reprocessados = coalesce(reprocessados, 0) + p_reprocessados, failed = p_failed
    WHERE colonia = p_colonia
        AND grupo = p_grupo
        AND status IN ('open', 'taken')
        AND status = 'taken'
        AND token = p_token
$$;

-- Stores the result of the reprocessing requests that a consumer took. False: the token is not the current one.
CREATE OR REPLACE FUNCTION core.request_settle(p_colonia text, p_grupo text, p_token bigint, p_reprocessados bigint,
    p_failed bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM 1
    FROM core.consumer_lease
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token
    FOR SHARE;
    IF NOT FOUND THEN RETURN false; END IF;
    UPDATE core.reprocess_request
    SET status = 'done', reprocessados = coalesce(reprocessados, 0) + p_reprocessados, failed = p_failed,
        done_at = clock_timestamp()
    WHERE colonia = p_colonia
        AND grupo = p_grupo
        AND status IN ('open', 'taken')
        AND status = 'taken'
        AND token = p_token;
    RETURN true;
END
$$;

-- Takes a consumer's reprocessing requests.
-- NULL: the token is not the current one.
CREATE OR REPLACE FUNCTION core.request_take(p_colonia text, p_grupo text, p_token bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    newest bigint;
BEGIN
    PERFORM 1
    FROM core.consumer_lease
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token
    FOR SHARE;
    IF NOT FOUND THEN RETURN NULL; END IF;
    WITH taken AS (
        UPDATE core.reprocess_request r
        SET status = 'taken', token = p_token
        WHERE r.colonia = p_colonia AND r.grupo = p_grupo AND r.status IN ('open', 'taken')
        RETURNING r.request
    )
    SELECT coalesce(max(t.request), 0)
    INTO newest
    FROM taken t;
    RETURN newest;
END
$$;

-- Looks for a consumer's waiting reprocessing request.
-- NULL: nothing waits. Those that an earlier holder of the group took and did not finish wait again.
CREATE OR REPLACE FUNCTION core.request_waiting(p_colonia text, p_grupo text, p_token bigint) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT max(r.request)
    FROM core.reprocess_request r
    WHERE r.colonia = p_colonia
        AND r.grupo = p_grupo
        AND r.status IN ('open', 'taken')
        AND (r.status = 'open' OR r.token <> p_token)
$$;

-- Withdraws a reprocessing request from the consumers that have not taken it. False: there is none.
CREATE OR REPLACE FUNCTION core.request_withdraw(p_request bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.reprocess_request r
    SET status = 'withdrawn'
    WHERE r.request = p_request AND r.status = 'open';
    RETURN FOUND;
END
$$;

-- Answers the watcher's questions (src/store/watcher.h) at the positions p_questions of the other arrays. No row locks.
-- The caller has pinned the plans.
-- Index: the log's by type and number, reprocess_request_unfinished_idx, consumer_pause_pkey,
-- dead_letter_queue_status_colonia_idx.
CREATE OR REPLACE FUNCTION core.watcher_answers(p_questions integer[], p_kinds text[], p_names text[], p_groups text[],
    p_numbers bigint[]) RETURNS TABLE (question integer, yes boolean, spent_us bigint)
    LANGUAGE plpgsql STABLE AS $$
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
            IF newest > p_numbers[question] THEN
                yes := EXISTS (SELECT FROM core.events_of_type(p_names[question], p_numbers[question], 1));
            END IF;
        WHEN 'request' THEN
            yes := EXISTS (
                SELECT FROM core.reprocess_request r
                WHERE r.colonia = p_names[question]
                    AND r.grupo = p_groups[question]
                    AND r.status IN ('open', 'taken')
                    AND (r.status = 'open' OR r.token <> p_numbers[question]));
        WHEN 'pause' THEN yes := EXISTS (SELECT FROM core.consumer_pause p WHERE p.colonia = p_names[question]);
        WHEN 'retries' THEN yes := EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.status = 'retrying');
        END CASE;
        spent_us := date_part('epoch', clock_timestamp() - begun) * 1000000;
        RETURN NEXT;
    END LOOP;
END
$$;
