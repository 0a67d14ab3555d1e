-- A standby creates its missing cursors, consumers that start together do not deadlock, and a lease shows the event that its holder retries.

-- token NULL: held_by has a live lease. Locks: the colony's registration, then the lease's row. A takeover that waits for a handler's open transaction
-- therefore delays no other colony.
CREATE OR REPLACE FUNCTION core.lease_acquire(p_colonia text, p_grupo text, p_holder text, p_types text[], p_lease_ms bigint, OUT token bigint, OUT held_by text)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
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

-- How many cursors were absent and exist now; NULL: the token is not the current one. Never overwrites. p_action NULL: not audited.
-- p_token 0: the caller has no lease. Its cursors are anchored at once, and a cursor that was lost is left to the lease's holder.
CREATE OR REPLACE FUNCTION core.cursors_seed(p_colonia text, p_grupo text, p_token bigint, p_types text[], p_sequences bigint[], p_entity text,
    p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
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
$$;

-- The event that the holder retries in place. It counts only while retry_token is the lease's token and the lease is live.
ALTER TABLE core.consumer_lease
    ADD COLUMN retry_token    BIGINT,
    ADD COLUMN retry_tipo     TEXT,
    ADD COLUMN retry_sequence BIGINT,
    ADD COLUMN retry_failures BIGINT,
    ADD COLUMN retry_since    TIMESTAMPTZ;

-- p_failures 0: the retries are over. p_ms: the time since the first failure. False: the token is not the current one.
CREATE FUNCTION core.lease_set_retry(p_colonia text, p_grupo text, p_token bigint, p_tipo text, p_sequence bigint, p_failures bigint, p_ms bigint)
    RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.consumer_lease SET retry_token = CASE WHEN p_failures > 0 THEN token END, retry_tipo = p_tipo, retry_sequence = p_sequence,
        retry_failures = p_failures, retry_since = clock_timestamp() - p_ms * interval '1 millisecond'
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token;
    RETURN FOUND;
END
$$;
