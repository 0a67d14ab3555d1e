-- Records a handler's failure as a dead letter.
-- Locks the row; a raced first failure waits on the unique index and finds the other's row. p_token NULL: delivered under no lease. NULL: the
-- token is not the current one, so another holder decides about this event, and nothing was changed.
CREATE OR REPLACE FUNCTION core.dead_letter_fail(p_event_id uuid, p_sequence bigint, p_colonia text, p_handler text, p_message text, p_stack text,
    p_max bigint, p_grupo text, p_token bigint) RETURNS integer
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d core.dead_letter_queue%ROWTYPE;
    retried_now boolean;
    state text := 'pendente';
BEGIN
    IF p_token IS NOT NULL THEN
        PERFORM 1 FROM core.consumer_lease WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token FOR SHARE;
        IF NOT FOUND THEN RETURN NULL; END IF;
    END IF;
    INSERT INTO core.dead_letter_queue (event_id, sequence_number, colonia, handler_nome, mensagem_erro, pilha_erro, ultima_tentativa, criado_em)
    VALUES (p_event_id, p_sequence, p_colonia, p_handler, p_message, p_stack, clock_timestamp(), clock_timestamp())
    ON CONFLICT (event_id, colonia) DO NOTHING;
    IF FOUND THEN RETURN 1; END IF;
    SELECT * INTO STRICT d FROM core.dead_letter_queue WHERE event_id = p_event_id AND colonia = p_colonia FOR UPDATE;
    retried_now := d.status = 'retrying' AND EXISTS (SELECT 1 FROM core.dead_letter_lease l
        WHERE l.dead_letter_id = d.id AND l.expires_at > clock_timestamp());
    IF retried_now THEN
        state := 'retrying'; -- whoever retries decides; only the words are newer
    ELSE
        d.tentativas := d.tentativas + 1;
        IF d.status IN ('pendente', 'retrying') AND d.tentativas >= p_max THEN state := 'failed_permanent'; END IF;
        DELETE FROM core.dead_letter_lease WHERE dead_letter_id = d.id;
    END IF;
    UPDATE core.dead_letter_queue SET handler_nome = p_handler, mensagem_erro = p_message, pilha_erro = p_stack,
        ultima_tentativa = clock_timestamp(), status = state, tentativas = d.tentativas,
        resolvido_em = CASE WHEN state = 'failed_permanent' THEN clock_timestamp() END
    WHERE id = d.id;
    DELETE FROM core.dead_letter_cause WHERE dead_letter_id = d.id;
    RETURN d.tentativas;
END
$$;
