-- The log's consumers: failures, pauses, retirement and status.

-- A consumer that acquires its lease or claims a partition is no longer retired.
CREATE OR REPLACE FUNCTION core.consumer_end_retirement() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    started text;
BEGIN
    IF TG_TABLE_NAME = 'consumer_lease' THEN
        started := NEW.holder;
        DELETE FROM core.consumer_retirement r
        WHERE r.colonia = NEW.colonia AND r.grupo = '' AND r.tipo = ANY (NEW.types);
    ELSE
        SELECT l.holder
        INTO started
        FROM core.consumer_lease l
        WHERE (l.colonia, l.grupo) = (NEW.colonia, NEW.member) AND l.expires_at > clock_timestamp();
        DELETE FROM core.consumer_retirement r
        WHERE started IS NOT NULL AND (r.colonia, r.grupo, r.tipo) = (NEW.colonia, NEW.grupo, 'kafka:' || NEW.topic);
    END IF;
    IF FOUND THEN
        INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
        VALUES ('Consumer', NEW.colonia, 'Updated', 'trilha.consumer.reactivated', started, '{}');
    END IF;
    RETURN NULL;
END
$$;

-- dead_letter_fail for a durable consumer, which also counts the holder's write. NULL: refused, and nothing was
-- changed.
CREATE OR REPLACE FUNCTION core.consumer_fail(p_event_id uuid, p_sequence bigint, p_colonia text, p_handler text,
    p_message text, p_stack text, p_max bigint, p_grupo text, p_token bigint, p_writes bigint) RETURNS integer
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM 1
    FROM core.consumer_lease
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token
    FOR KEY SHARE;
    IF NOT FOUND OR NOT core.lease_is_continuous(p_colonia, p_token, p_writes, p_event_id, ARRAY[p_sequence]) THEN
        RETURN NULL;
    END IF;
    UPDATE core.cursor_anchor a
    SET token = p_token, writes = p_writes + 1
    WHERE a.colonia = p_colonia AND a.tipo = (SELECT e.tipo FROM core.event_position_of(p_event_id) e);
    RETURN core.dead_letter_fail(p_event_id, p_sequence, p_colonia, p_handler, p_message, p_stack, p_max, NULL, NULL);
END
$$;

-- A failure leaves the cursor before its event, but an event that has a dead letter is not waiting. Returns the lag
-- without such events, or no row if the colony has no dead letter after the cursor. It reads at most 10,000 events: if
-- that many follow the cursor and the first has failed, it counts from the colony's newest dead letter.
-- Index: event_log_tipo_sequence_idx, and the two on a dead letter's colony.
CREATE OR REPLACE FUNCTION core.consumer_lag_without_letters(p_colonia text, p_tipo text, p_after bigint, p_lag bigint)
    RETURNS TABLE (lag bigint, oldest timestamptz)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_sort = off
    SET enable_incremental_sort = off SET enable_seqscan = off SET jit = off AS $$
DECLARE
    newest bigint;
BEGIN
    IF p_lag = 0 THEN RETURN; END IF;
    SELECT d.sequence_number
    INTO newest
    FROM core.dead_letter_queue d
    WHERE d.colonia = p_colonia AND d.sequence_number > p_after
    ORDER BY d.colonia DESC, d.sequence_number DESC
    LIMIT 1;
    IF newest IS NULL THEN RETURN; END IF;
    IF p_lag >= 10000 THEN
        IF NOT EXISTS (
            SELECT FROM core.dead_letter_queue d
            WHERE d.colonia = p_colonia
                AND (
                    SELECT (r.status, r.tentativas) = (d.status, d.tentativas)
                    FROM core.dead_letter_rewind r
                    WHERE r.dead_letter_id = d.id) IS NOT TRUE
                AND d.event_id = (
                    SELECT e.event_id
                    FROM core.event_position e
                    WHERE e.tipo = ANY (ARRAY[p_tipo]) AND e.sequence_number > p_after
                    ORDER BY e.tipo, e.sequence_number
                    LIMIT 1)) THEN
            RETURN;
        END IF;
        p_after := newest;
    END IF;
    RETURN QUERY
        SELECT count(*), min(w.criado_em)::timestamptz
        FROM (
            SELECT e.event_id, e.criado_em
            FROM core.event_position e
            WHERE e.tipo = ANY (ARRAY[p_tipo]) AND e.sequence_number > p_after
            ORDER BY e.tipo, e.sequence_number
            LIMIT 10000) w
        WHERE (
            SELECT d.id
            FROM core.dead_letter_queue d
            WHERE d.event_id = w.event_id AND d.colonia = p_colonia
                AND (
                    SELECT (r.status, r.tentativas) = (d.status, d.tentativas)
                    FROM core.dead_letter_rewind r
                    WHERE r.dead_letter_id = d.id) IS NOT TRUE) IS NULL;
END
$$;

-- Pauses or resumes a colony.
-- NULL: the colony has never consumed. False: it already had this state, and nothing was written.
CREATE OR REPLACE FUNCTION core.consumer_set_paused(p_colonia text, p_paused boolean, p_reason text, p_entity text,
    p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM core.colony_schema s WHERE s.colonia = p_colonia) THEN RETURN NULL; END IF;
    IF p_paused THEN
        INSERT INTO core.consumer_pause (colonia, user_name, reason)
        VALUES (p_colonia, p_user, p_reason)
        ON CONFLICT DO NOTHING;
    ELSE
        DELETE FROM core.consumer_pause p WHERE p.colonia = p_colonia;
    END IF;
    IF NOT FOUND THEN RETURN false; END IF;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    RETURN true;
END
$$;

-- The unfinished events whose attempts are recorded because a holder died. `calls` counts the crashes, and the call
-- that was begun last.
-- No locks. Reads the leases, and the progress of their windows.
CREATE OR REPLACE FUNCTION core.consumer_suspects()
    RETURNS TABLE (colonia text, grupo text, event_id uuid, tipo text, calls bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT s.colonia::text, s.grupo::text, s.event_id, s.tipo::text, max(s.calls)
    FROM (
        SELECT l.colonia, l.grupo, e.event_id, e.tipo, e.sequence_number, l.suspect_attempt AS calls
        FROM core.consumer_lease l
        CROSS JOIN LATERAL (
            SELECT o.event_id, o.tipo, o.sequence_number
            FROM core.event_position o
            WHERE o.sequence_number = l.suspect_sequence
            LIMIT 1) e
        LEFT JOIN core.dead_letter_queue d ON d.event_id = e.event_id AND d.colonia = l.colonia
        WHERE l.working_token IS NOT NULL AND d.id IS NULL
        UNION ALL
        SELECT l.colonia, l.grupo, p.event_id, p.tipo, p.sequence_number, p.crashes
        FROM core.consumer_lease l
        JOIN core.consumer_progress p ON p.colonia = l.colonia AND p.tipo = ANY (l.types)
        WHERE l.working_token IS NOT NULL AND NOT p.finished) s
    JOIN core.cursor_anchor a ON a.colonia = s.colonia AND a.tipo = s.tipo AND a.last_sequence < s.sequence_number
    WHERE s.calls > 1
    GROUP BY 1, 2, 3, 4
$$;

-- Retires consumers.
-- p_chosen is a JSON array of [grupo, tipo]. Returns how many were not retired before, or -1 if one of them is running.
-- New tokens make a holder whose lease has expired acquire it again.
-- Locks: the colony's registration, as lease_acquire does, then its leases and positions.
CREATE OR REPLACE FUNCTION core.consumers_retire(p_colonia text, p_chosen jsonb, p_entity text, p_entity_id text,
    p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    groups CONSTANT text[] := ARRAY(SELECT e ->> 0 FROM jsonb_array_elements(p_chosen) e);
    names CONSTANT text[] := ARRAY(SELECT e ->> 1 FROM jsonb_array_elements(p_chosen) e);
    retired bigint;
BEGIN
    PERFORM FROM core.colony_schema s WHERE s.colonia = p_colonia FOR NO KEY UPDATE;
    PERFORM FROM core.consumer_lease l
    WHERE l.colonia = p_colonia AND l.grupo NOT LIKE 'live %' AND l.types && names
    FOR UPDATE;
    PERFORM FROM core.kafka_position p
    WHERE p.colonia = p_colonia AND (p.grupo::text, 'kafka:' || p.topic) IN (SELECT * FROM unnest(groups, names))
    FOR UPDATE;
    IF EXISTS (
        SELECT FROM core.consumer_lease l
        WHERE l.colonia = p_colonia
            AND l.expires_at > clock_timestamp()
            AND ((l.grupo NOT LIKE 'live %' AND l.types && names)
                OR l.grupo IN (
                    SELECT p.member
                    FROM core.kafka_position p
                    WHERE p.colonia = p_colonia
                        AND (p.grupo::text, 'kafka:' || p.topic) IN (SELECT * FROM unnest(groups, names))))) THEN
        RETURN -1;
    END IF;
    UPDATE core.consumer_lease l
    SET token = greatest(core.fencing_token_next(), l.token + 1)
    WHERE l.colonia = p_colonia AND l.grupo NOT LIKE 'live %' AND l.types && names;
    UPDATE core.kafka_position p
    SET token = p.token + 1
    WHERE p.colonia = p_colonia
        AND p.member IS NOT NULL
        AND (p.grupo::text, 'kafka:' || p.topic) IN (SELECT * FROM unnest(groups, names));
    INSERT INTO core.consumer_retirement
    SELECT p_colonia, c.grupo, c.tipo
    FROM unnest(groups, names) c (grupo, tipo)
    ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS retired = ROW_COUNT;
    IF retired > 0 THEN
        INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
        VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    END IF;
    RETURN retired;
END
$$;

-- Lists each cursor with its lag, problem and running handler, followed by the plain subscriptions whose handler has
-- been running for long. The lag is counted up to 10,000 in event_log_tipo_sequence_idx: ANY keeps the type in the
-- ORDER BY, which then only that index gives.
CREATE OR REPLACE FUNCTION core.consumers_status(p_colonia text)
    RETURNS TABLE (colonia text, grupo text, holder text, live boolean, token bigint, tipo text, last_sequence bigint,
        updated_at timestamptz, lag bigint, oldest timestamptz, problem text, resume_after bigint,
        running_sequence bigint, running_ms bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_sort = off
    SET enable_incremental_sort = off SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN QUERY
        SELECT s.colonia::text, coalesce(l.grupo, '')::text, l.holder,
            coalesce(l.expires_at > clock_timestamp(), false), coalesce(l.token, 0), c.tipo, c.last_sequence,
            c.updated_at, (
                SELECT count(*)
                FROM (
                    SELECT 1
                    FROM core.event_position e
                    WHERE e.tipo = ANY (ARRAY[c.tipo]) AND e.sequence_number > c.last_sequence
                    ORDER BY e.tipo, e.sequence_number
                    LIMIT 10000) n),
            (
                SELECT e.criado_em::timestamptz
                FROM core.event_position e
                WHERE e.tipo = ANY (ARRAY[c.tipo]) AND e.sequence_number > c.last_sequence
                ORDER BY e.tipo, e.sequence_number
                LIMIT 1),
            c.problem, c.resume_after, (
                SELECT e.sequence_number
                FROM core.event_position e
                WHERE e.sequence_number = l.running_sequence AND e.tipo || '' = c.tipo),
            (extract(epoch FROM clock_timestamp() - l.running_since) * 1000)::bigint
        FROM core.colony_schema s
        CROSS JOIN LATERAL core.cursors_check(s.colonia, NULL) c
        LEFT JOIN LATERAL (
            SELECT x.*
            FROM core.consumer_lease x
            WHERE x.colonia = s.colonia AND x.grupo NOT LIKE 'live %' AND c.tipo = ANY (x.types)
            ORDER BY x.expires_at DESC, x.token DESC
            LIMIT 1) l
            ON true
        WHERE p_colonia IS NULL OR s.colonia = p_colonia
        ORDER BY s.colonia COLLATE "C", c.tipo COLLATE "C";
    RETURN QUERY
        SELECT l.colonia::text, l.grupo::text, substr(l.holder, 6), true, l.token,
            (SELECT e.tipo::text FROM core.event_position e WHERE e.sequence_number = l.running_sequence), 0::bigint,
            l.running_since, 0::bigint, NULL::timestamptz, NULL::text, 0::bigint, l.running_sequence,
            (extract(epoch FROM clock_timestamp() - l.running_since) * 1000)::bigint
        FROM core.consumer_lease l
        WHERE l.grupo LIKE 'live %'
            AND l.expires_at > clock_timestamp()
            AND (p_colonia IS NULL OR l.colonia = p_colonia)
            AND EXISTS (SELECT FROM core.event_position e WHERE e.sequence_number = l.running_sequence)
        ORDER BY l.colonia COLLATE "C", l.grupo COLLATE "C";
END
$$;

-- For operators: every type of every durable consumer that ever held its lease, and of every process that runs now and
-- subscribed.
CREATE OR REPLACE FUNCTION core.handlers_list()
    RETURNS TABLE (colonia text, grupo text, tipo text, holder text, live boolean, guarantee text, because text,
        declared_at timestamptz)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT l.colonia, l.grupo, t.tipo, l.holder, l.expires_at > clock_timestamp(), g.guarantee, g.because, g.declared_at
    FROM core.consumer_lease l
    CROSS JOIN LATERAL unnest(l.types) t (tipo)
    LEFT JOIN core.handler_guarantee g ON g.colonia = l.colonia AND g.grupo = l.grupo
    WHERE left(l.grupo, 5) <> 'live ' OR l.expires_at > clock_timestamp()
    ORDER BY l.colonia COLLATE "C", l.grupo COLLATE "C", t.tipo COLLATE "C"
$$;

-- went_back_at: the last write before a restore or change of identity that was answered within the last week, or an
-- earlier time. receives: an outbox has sent an event here. No locks. Reads core.restore_step, which is small, and one
-- entry of event_log_aggregate_sequence_idx.
CREATE OR REPLACE FUNCTION core.receiver_history() RETURNS TABLE (went_back_at timestamptz, receives boolean)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET jit = off AS $$
    SELECT (
        SELECT min(coalesce(least(
            (SELECT min(s.newest_at) FROM core.restore_step s WHERE s.id > a.previous_id AND s.id < a.id), (
                SELECT min(c.newest_at)
                FROM core.identity_change c
                WHERE c.after_step >= a.previous_id AND c.after_step < a.id)),
            a.previous_at))
        FROM (
            SELECT s.id, s.at, lag(s.id) OVER w AS previous_id, lag(s.at) OVER w AS previous_at
            FROM core.restore_step s
            WHERE s.action IN ('installed', 'finished', 'acknowledged')
            WINDOW w AS (ORDER BY s.id)) a
        WHERE a.at > now() - interval '7 days'),
        EXISTS (SELECT FROM core.event_log e WHERE e.aggregate_sequence IS NOT NULL)
$$;
