-- An event of an erased person can never reach a handler that requires the full payload. Its dead letter records that, and is resolved at once. The rule is
-- a trigger so that it holds for every kind of consumer, and for a running older program. The text is TRILHA_ERASED_REFUSAL.
CREATE FUNCTION core.resolve_erased_letter() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    NEW.status := 'resolved';
    NEW.resolvido_em := clock_timestamp();
    RETURN NEW;
END
$$;
CREATE TRIGGER resolve_erased_letter BEFORE INSERT OR UPDATE ON core.dead_letter_queue FOR EACH ROW
    WHEN (NEW.status IN ('pendente', 'failed_permanent') AND NEW.mensagem_erro = 'the handler requires the full payload, and a data subject of this event was erased [SUBJECT_ERASED]')
    EXECUTE FUNCTION core.resolve_erased_letter();

UPDATE core.dead_letter_queue SET status = status WHERE status IN ('pendente', 'failed_permanent') AND mensagem_erro LIKE '%[SUBJECT_ERASED]';

-- Replaces the error texts that are not sealed, of the events in a JSON array of ids. Locks those dead letters. Index: the one on event_id and colonia.
CREATE FUNCTION core.dead_letters_remove_texts(p_events jsonb, p_text text) RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE core.dead_letter_queue d SET mensagem_erro = p_text, pilha_erro = NULL
    WHERE d.event_id = ANY (ARRAY(SELECT e::uuid FROM jsonb_array_elements_text(p_events) e))
        AND d.mensagem_erro !~ '\[ERROR_TEXT_(SEALED|REMOVED)\]$|^the handler requires the full payload, '
$$;

-- Whether an outbox has ever relayed to this log. No locks.
CREATE FUNCTION core.log_has_relayed() RETURNS boolean LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT EXISTS (SELECT FROM core.outbox_progress)
$$;
