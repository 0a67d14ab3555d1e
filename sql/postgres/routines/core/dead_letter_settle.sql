-- Records the result of a dead letter's retry.
-- False: the row is not being retried under this token.
CREATE OR REPLACE FUNCTION core.dead_letter_settle(p_id bigint, p_token bigint, p_failed boolean, p_handler text, p_message text, p_stack text,
    p_max bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d core.dead_letter_queue%ROWTYPE;
BEGIN
    SELECT q.* INTO d FROM core.dead_letter_queue q WHERE q.id = p_id AND q.status || '' = 'retrying' FOR UPDATE;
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
        DELETE FROM core.dead_letter_cause WHERE dead_letter_id = p_id;
    END IF;
    RETURN true;
END
$$;
