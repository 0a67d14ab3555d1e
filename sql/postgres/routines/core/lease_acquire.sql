-- Acquires a consumer's lease.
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
