-- Cursors and leases that stay safe when the database goes back in time, and consumers that survive a handler which kills its process.

-- Where each cursor was last seen, and which event was there. The cursor itself is in the colony's schema and may be restored, lost or changed separately.
CREATE TABLE core.cursor_anchor (
    colonia       VARCHAR(100) NOT NULL,
    tipo          VARCHAR(255) NOT NULL,
    last_sequence BIGINT       NOT NULL DEFAULT 0,
    event_id      UUID,                            -- of the newest event at or below last_sequence
    recorded_at   TIMESTAMPTZ(2),
    token         BIGINT       NOT NULL DEFAULT 0, -- of the lease that last confirmed an event of this type
    writes        BIGINT       NOT NULL DEFAULT 0, -- how many writes that lease had made by then
    CONSTRAINT cursor_anchor_pkey PRIMARY KEY (colonia, tipo)
);
INSERT INTO core.cursor_anchor (colonia, tipo)
SELECT DISTINCT l.colonia, t.tipo FROM core.consumer_lease l CROSS JOIN LATERAL pg_catalog.unnest(l.types) t (tipo) WHERE l.grupo NOT LIKE 'live %';

ALTER TABLE core.consumer_lease
    ADD COLUMN working_token    BIGINT, -- of the last holder that began to deliver and did not release the lease
    ADD COLUMN suspect_sequence BIGINT, -- after a crash: the event that was handed to the handler last
    ADD COLUMN suspect_attempt  BIGINT,
    ADD COLUMN running_sequence BIGINT, -- the event whose handler was running at the last renewal
    ADD COLUMN running_since    TIMESTAMPTZ;
-- Makes the token a key column: FOR KEY SHARE then blocks a takeover and ignores a renewal, also under REPEATABLE READ.
CREATE UNIQUE INDEX consumer_lease_token_key ON core.consumer_lease (colonia, grupo, token);

ALTER TABLE core.dead_letter_lease ADD COLUMN last_attempt BOOLEAN NOT NULL DEFAULT false;

-- --- leases ---------------------------------------------------------------------------------------------------------

-- A restored counter gives out its numbers again; the clock does not.
CREATE FUNCTION core.fencing_token_next() RETURNS bigint
    LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT greatest(nextval('core.fencing_token'), (extract(epoch FROM clock_timestamp()) * 1000000)::bigint)
$$;

-- token NULL: held_by has a live lease.
CREATE OR REPLACE FUNCTION core.lease_acquire(p_colonia text, p_grupo text, p_holder text, p_types text[], p_lease_ms bigint, OUT token bigint, OUT held_by text)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo LIKE 'live %' AND l.expires_at <= clock_timestamp()
        AND l.grupo <> p_grupo;
    -- Two groups of one colony that share a type would share its cursor and lose events: the lock decides who is first.
    IF p_grupo NOT LIKE 'live %' THEN
        LOCK TABLE core.consumer_lease IN SHARE ROW EXCLUSIVE MODE;
        SELECT l.holder INTO held_by FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.expires_at > clock_timestamp()
            AND CASE WHEN l.grupo = p_grupo THEN l.holder <> p_holder ELSE l.grupo NOT LIKE 'live %' AND l.types && p_types END LIMIT 1;
        IF FOUND THEN RETURN; END IF;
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

-- p_running_sequence 0: no handler has been running for long. p_lease_ms 0 releases the lease. False: the token is not the current one.
CREATE FUNCTION core.lease_renew(p_colonia text, p_grupo text, p_token bigint, p_lease_ms bigint, p_running_sequence bigint, p_running_ms bigint)
    RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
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

-- Records that the holder begins to deliver, anchors its cursors, and returns what the previous holder left. Waits for open transactions that moved
-- one of the cursors. No row: the token is not the current one.
CREATE FUNCTION core.lease_begin(p_colonia text, p_grupo text, p_token bigint)
    RETURNS TABLE (working_token bigint, suspect_sequence bigint, suspect_attempt bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    found_lease core.consumer_lease%ROWTYPE;
BEGIN
    SELECT l.* INTO found_lease FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token FOR KEY SHARE;
    IF NOT FOUND THEN RETURN; END IF;
    PERFORM 1 FROM core.cursor_anchor a WHERE a.colonia = p_colonia AND a.tipo = ANY (found_lease.types) FOR UPDATE;
    EXECUTE format('INSERT INTO core.cursor_anchor AS a (colonia, tipo, last_sequence, event_id, recorded_at) '
        'SELECT $1, o.tipo_evento, o.last_sequence, '
        '(SELECT e.event_id FROM core.event_log e WHERE e.sequence_number <= o.last_sequence ORDER BY e.sequence_number DESC LIMIT 1), o.updated_at '
        'FROM %I.consumer_offset o WHERE o.tipo_evento = ANY ($2) '
        'ON CONFLICT (colonia, tipo) DO UPDATE SET last_sequence = excluded.last_sequence, event_id = excluded.event_id, recorded_at = excluded.recorded_at '
        'WHERE a.last_sequence <> excluded.last_sequence',
        (SELECT s.schema_name FROM core.colony_schema s WHERE s.colonia = p_colonia)) USING p_colonia, found_lease.types;
    UPDATE core.consumer_lease l SET working_token = p_token,
        suspect_sequence = CASE WHEN l.working_token IS NOT NULL THEN l.suspect_sequence END
    WHERE l.colonia = p_colonia AND l.grupo = p_grupo;
    RETURN QUERY SELECT found_lease.working_token, found_lease.suspect_sequence, found_lease.suspect_attempt;
END
$$;

-- False: the token is not the current one.
CREATE FUNCTION core.lease_record_attempt(p_colonia text, p_grupo text, p_token bigint, p_sequence bigint, p_attempt bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.consumer_lease SET suspect_sequence = p_sequence, suspect_attempt = p_attempt
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token;
    RETURN FOUND;
END
$$;

-- A backup may contain the very lease that a running consumer holds. False: the database lacks one of the holder's p_writes earlier writes, or the event.
CREATE FUNCTION core.lease_is_continuous(p_colonia text, p_token bigint, p_writes bigint, p_event_id uuid, p_sequences bigint[]) RETURNS boolean
    LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (p_writes = 0 OR EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = p_colonia AND a.token = p_token AND a.writes >= p_writes))
        AND coalesce((SELECT e.sequence_number FROM core.event_log e WHERE e.event_id = p_event_id) = ANY (p_sequences), false);
END
$$;

-- --- cursors --------------------------------------------------------------------------------------------------------

-- False: the token is not the current one, and nothing was changed. FOR KEY SHARE holds the token until the caller's commit. Cursors never go back.
-- p_sequences may have one element more than p_types: the number of writes that the holder has made under this token. It is not a parameter of its
-- own because colony roles were granted exactly this function.
CREATE OR REPLACE FUNCTION core.cursors_advance(p_colonia text, p_grupo text, p_token bigint, p_types text[], p_sequences bigint[], p_resolved uuid[])
    RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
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
            event_id = (SELECT e.event_id FROM core.event_log e WHERE e.sequence_number <= p_sequences[i] ORDER BY e.sequence_number DESC LIMIT 1)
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
$$;

-- dead_letter_fail for a durable consumer, which also counts the holder's write. NULL: refused, and nothing was changed.
CREATE FUNCTION core.consumer_fail(p_event_id uuid, p_sequence bigint, p_colonia text, p_handler text, p_message text, p_stack text,
    p_max bigint, p_grupo text, p_token bigint, p_writes bigint) RETURNS integer
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM 1 FROM core.consumer_lease WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token FOR KEY SHARE;
    IF NOT FOUND OR NOT core.lease_is_continuous(p_colonia, p_token, p_writes, p_event_id, ARRAY[p_sequence]) THEN RETURN NULL; END IF;
    UPDATE core.cursor_anchor a SET token = p_token, writes = p_writes + 1
    WHERE a.colonia = p_colonia AND a.tipo = (SELECT e.tipo FROM core.event_log e WHERE e.event_id = p_event_id);
    RETURN core.dead_letter_fail(p_event_id, p_sequence, p_colonia, p_handler, p_message, p_stack, p_max, NULL, NULL);
END
$$;

-- Every cursor of a colony (of p_types, unless NULL), lost ones included, and whether it fits the log. problem: NULL, 'lost', 'ahead' or 'diverged'.
-- resume_after, with a problem: the newest event that the consumer can have seen.
CREATE FUNCTION core.cursors_check(p_colonia text, p_types text[])
    RETURNS TABLE (tipo text, last_sequence bigint, updated_at timestamptz, problem text, resume_after bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    offsets CONSTANT regclass := (SELECT to_regclass(format('%I.consumer_offset', s.schema_name)) FROM core.colony_schema s WHERE s.colonia = p_colonia);
    log_end CONSTANT bigint := coalesce((SELECT max(e.sequence_number) FROM core.event_log e), 0);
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
        anchor_fits := c.anchored <= log_end AND coalesce((SELECT e.event_id IS NOT DISTINCT FROM c.event_id FROM core.event_log e
            WHERE e.sequence_number <= c.anchored ORDER BY e.sequence_number DESC LIMIT 1), true);
        problem := CASE
            WHEN c.stored IS NULL THEN 'lost'
            WHEN c.stored > log_end THEN 'ahead'
            WHEN c.anchored <= c.stored AND NOT anchor_fits THEN 'diverged'
            -- Moved without its anchor: no consumer has seen an event that is newer than the move. Both times are rounded to 1/100 s.
            WHEN c.anchored IS DISTINCT FROM c.stored AND (SELECT e.criado_em FROM core.event_log e WHERE e.sequence_number <= c.stored
                ORDER BY e.sequence_number DESC LIMIT 1) > c.updated_at + interval '15 milliseconds' THEN 'diverged'
            END;
        resume_after := CASE WHEN anchor_fits AND c.anchored <= last_sequence THEN c.anchored ELSE 0 END;
        IF problem IS NOT NULL THEN
            resume_after := coalesce((SELECT e.sequence_number FROM core.event_log e WHERE e.sequence_number > resume_after
                AND e.sequence_number <= last_sequence AND e.criado_em < updated_at ORDER BY e.sequence_number DESC LIMIT 1), resume_after);
        END IF;
        RETURN NEXT;
    END LOOP;
END
$$;

-- Moves one cursor to any position, recreates it where it was lost, and voids the lease of its consumer. False: the colony never consumed this type.
CREATE FUNCTION core.cursor_set(p_colonia text, p_tipo text, p_sequence bigint, p_entity text, p_entity_id text, p_change text, p_action text,
    p_user text, p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    home CONSTANT text := (SELECT s.schema_name FROM core.colony_schema s WHERE s.colonia = p_colonia);
BEGIN
    IF home IS NULL OR NOT EXISTS (SELECT FROM core.cursors_check(p_colonia, ARRAY[p_tipo])) THEN RETURN false; END IF;
    -- The holder keeps the row: only a new token makes it read the cursors again.
    UPDATE core.consumer_lease l SET token = greatest(core.fencing_token_next(), l.token + 1)
    WHERE l.colonia = p_colonia AND l.grupo NOT LIKE 'live %' AND p_tipo = ANY (l.types);
    IF to_regclass(format('%I.consumer_offset', home)) IS NULL THEN
        DELETE FROM core.colony_schema s WHERE s.colonia = p_colonia;
        PERFORM core.cursors_prepare(p_colonia, home);
    END IF;
    INSERT INTO core.cursor_anchor (colonia, tipo, last_sequence, event_id, recorded_at)
    VALUES (p_colonia, p_tipo, p_sequence,
        (SELECT e.event_id FROM core.event_log e WHERE e.sequence_number <= p_sequence ORDER BY e.sequence_number DESC LIMIT 1), clock_timestamp())
    ON CONFLICT (colonia, tipo) DO UPDATE SET last_sequence = excluded.last_sequence, event_id = excluded.event_id, recorded_at = excluded.recorded_at;
    EXECUTE format('INSERT INTO %I.consumer_offset (tipo_evento, last_sequence, updated_at) VALUES ($1, $2, clock_timestamp()) '
        'ON CONFLICT (tipo_evento) DO UPDATE SET last_sequence = excluded.last_sequence, updated_at = excluded.updated_at', home) USING p_tipo, p_sequence;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    RETURN true;
END
$$;

-- consumers_list with each cursor's problem and running handler, followed by the plain subscriptions whose handler has been running for long.
-- The lag is counted up to 10,000 in event_log_tipo_sequence_idx: ANY keeps the type in the ORDER BY, which then only that index gives.
CREATE FUNCTION core.consumers_status(p_colonia text) RETURNS TABLE (colonia text, grupo text, holder text, live boolean, token bigint,
    tipo text, last_sequence bigint, updated_at timestamptz, lag bigint, oldest timestamptz, problem text, resume_after bigint,
    running_sequence bigint, running_ms bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_sort = off SET enable_incremental_sort = off
    SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN QUERY
    SELECT s.colonia::text, coalesce(l.grupo, '')::text, l.holder, coalesce(l.expires_at > clock_timestamp(), false), coalesce(l.token, 0),
        c.tipo, c.last_sequence, c.updated_at,
        (SELECT count(*) FROM (SELECT 1 FROM core.event_log e WHERE e.tipo = ANY (ARRAY[c.tipo]) AND e.sequence_number > c.last_sequence
            ORDER BY e.tipo, e.sequence_number LIMIT 10000) n),
        (SELECT e.criado_em::timestamptz FROM core.event_log e WHERE e.tipo = ANY (ARRAY[c.tipo]) AND e.sequence_number > c.last_sequence
            ORDER BY e.tipo, e.sequence_number LIMIT 1),
        c.problem, c.resume_after,
        (SELECT e.sequence_number FROM core.event_log e WHERE e.sequence_number = l.running_sequence AND e.tipo || '' = c.tipo),
        (extract(epoch FROM clock_timestamp() - l.running_since) * 1000)::bigint
    FROM core.colony_schema s
    CROSS JOIN LATERAL core.cursors_check(s.colonia, NULL) c
    LEFT JOIN LATERAL (SELECT x.* FROM core.consumer_lease x WHERE x.colonia = s.colonia AND x.grupo NOT LIKE 'live %' AND c.tipo = ANY (x.types)
        ORDER BY x.expires_at DESC LIMIT 1) l ON true
    WHERE p_colonia IS NULL OR s.colonia = p_colonia
    ORDER BY s.colonia COLLATE "C", c.tipo COLLATE "C";
    RETURN QUERY
    SELECT l.colonia::text, l.grupo::text, substr(l.holder, 6), true, l.token,
        (SELECT e.tipo::text FROM core.event_log e WHERE e.sequence_number = l.running_sequence), 0::bigint, l.running_since, 0::bigint,
        NULL::timestamptz, NULL::text, 0::bigint, l.running_sequence, (extract(epoch FROM clock_timestamp() - l.running_since) * 1000)::bigint
    FROM core.consumer_lease l
    WHERE l.grupo LIKE 'live %' AND l.expires_at > clock_timestamp() AND (p_colonia IS NULL OR l.colonia = p_colonia)
        AND EXISTS (SELECT FROM core.event_log e WHERE e.sequence_number = l.running_sequence)
    ORDER BY l.colonia COLLATE "C", l.grupo COLLATE "C";
END
$$;

-- --- dead letters ---------------------------------------------------------------------------------------------------

-- Conditional: SKIP LOCKED and the status in the condition, so that two runs never take one row. Returns ids, in order, and their token.
CREATE OR REPLACE FUNCTION core.dead_letters_take(p_colonia text, p_types text[], p_ids bigint[], p_limit bigint, p_holder text, p_lease_ms bigint)
    RETURNS TABLE (id bigint, token bigint, tentativas integer, ultima_tentativa timestamptz, status varchar)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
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
                    OR (SELECT e.tipo FROM core.event_log e WHERE e.event_id = d.event_id) = ANY (p_types))
            ORDER BY d.sequence_number LIMIT p_limit FOR UPDATE OF d SKIP LOCKED) c;
    ELSE
        SELECT array_agg(c.id) INTO chosen FROM (
            SELECT d.id FROM core.dead_letter_queue d
            WHERE d.id = ANY (p_ids) AND d.colonia = p_colonia AND d.status = 'pendente'
                AND (cardinality(p_types) = 0
                    OR (SELECT e.tipo FROM core.event_log e WHERE e.event_id = d.event_id) = ANY (p_types))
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

-- If this retry's process dies, the dead letter becomes failed_permanent. False: the row is not being retried under this token.
CREATE FUNCTION core.dead_letter_last_attempt(p_id bigint, p_token bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.dead_letter_lease SET last_attempt = true WHERE dead_letter_id = p_id AND token = p_token;
    RETURN FOUND;
END
$$;

-- False: the row is not being retried under this token.
CREATE OR REPLACE FUNCTION core.dead_letter_settle(p_id bigint, p_token bigint, p_failed boolean, p_handler text, p_message text, p_stack text,
    p_max bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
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

-- False: the row is not being retried under this token.
CREATE OR REPLACE FUNCTION core.dead_letter_extend(p_id bigint, p_token bigint, p_lease_ms bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM core.dead_letter_lease WHERE dead_letter_id = p_id AND token = p_token
        AND NOT EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.id = p_id AND d.status = 'retrying');
    UPDATE core.dead_letter_lease SET expires_at = clock_timestamp() + p_lease_ms * interval '1 millisecond'
    WHERE dead_letter_id = p_id AND token = p_token;
    RETURN FOUND;
END
$$;

CREATE OR REPLACE FUNCTION core.dead_letters_recover() RETURNS bigint
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH abandoned AS MATERIALIZED (
        SELECT d.id, l.last_attempt FROM core.dead_letter_queue d LEFT JOIN core.dead_letter_lease l ON l.dead_letter_id = d.id
        WHERE d.status = 'retrying' AND (l.dead_letter_id IS NULL OR l.expires_at <= clock_timestamp())
        FOR UPDATE OF d SKIP LOCKED),
    dropped AS (DELETE FROM core.dead_letter_lease l USING abandoned a WHERE l.dead_letter_id = a.id),
    back AS (UPDATE core.dead_letter_queue d SET status = CASE WHEN a.last_attempt THEN 'failed_permanent' ELSE 'pendente' END,
        resolvido_em = CASE WHEN a.last_attempt THEN clock_timestamp() END FROM abandoned a WHERE d.id = a.id RETURNING 1)
    SELECT count(*) FROM back
$$;
