-- Leases dead letters for a retry.
-- Conditional: SKIP LOCKED and the status in the condition, so that two runs never take one row. Returns ids, in order, and their token.
CREATE OR REPLACE FUNCTION core.dead_letters_take(p_colonia text, p_types text[], p_ids bigint[], p_limit bigint, p_holder text, p_lease_ms bigint)
    RETURNS TABLE (id bigint, token bigint, tentativas integer, ultima_tentativa timestamptz, status varchar)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    fresh bigint;
    chosen bigint[];
BEGIN
    -- Two statements: one plan for both would walk all that is pending to find one id. The expressions keep the second on the primary key.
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
            WHERE d.id = ANY (p_ids) AND d.colonia || '' = p_colonia AND d.status || '' = 'pendente'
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
