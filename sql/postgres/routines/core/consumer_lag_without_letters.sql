-- A failure leaves the cursor before its event, but an event that has a dead letter is not waiting. Returns the lag without such events, or no row if
-- the colony has no dead letter after the cursor. It reads at most 10,000 events: if that many follow the cursor and the first has failed, it counts
-- from the colony's newest dead letter. Index: event_log_tipo_sequence_idx, and the two on a dead letter's colony.
CREATE OR REPLACE FUNCTION core.consumer_lag_without_letters(p_colonia text, p_tipo text, p_after bigint, p_lag bigint) RETURNS TABLE (lag bigint, oldest timestamptz)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_sort = off SET enable_incremental_sort = off
    SET enable_seqscan = off SET jit = off AS $$
DECLARE
    newest bigint;
BEGIN
    IF p_lag = 0 THEN RETURN; END IF;
    SELECT d.sequence_number INTO newest FROM core.dead_letter_queue d WHERE d.colonia = p_colonia AND d.sequence_number > p_after
    ORDER BY d.colonia DESC, d.sequence_number DESC LIMIT 1;
    IF newest IS NULL THEN RETURN; END IF;
    IF p_lag >= 10000 THEN
        IF NOT EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.colonia = p_colonia AND d.event_id = (
            SELECT e.event_id FROM core.event_position e WHERE e.tipo = ANY (ARRAY[p_tipo]) AND e.sequence_number > p_after
            ORDER BY e.tipo, e.sequence_number LIMIT 1)) THEN RETURN; END IF;
        p_after := newest;
    END IF;
    RETURN QUERY SELECT count(*), min(w.criado_em)::timestamptz FROM (
        SELECT e.event_id, e.criado_em FROM core.event_position e WHERE e.tipo = ANY (ARRAY[p_tipo]) AND e.sequence_number > p_after
        ORDER BY e.tipo, e.sequence_number LIMIT 10000) w
    WHERE (SELECT d.id FROM core.dead_letter_queue d WHERE d.event_id = w.event_id AND d.colonia = p_colonia) IS NULL;
END
$$;
