-- Replaces the error texts that are not sealed, of the events in a JSON array of ids. Locks those dead letters. Index: the one on event_id and colonia.
CREATE OR REPLACE FUNCTION core.dead_letters_remove_texts(p_events jsonb, p_text text) RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE core.dead_letter_queue d SET mensagem_erro = p_text, pilha_erro = NULL
    WHERE d.event_id = ANY (ARRAY(SELECT e::uuid FROM jsonb_array_elements_text(p_events) e))
        AND d.mensagem_erro !~ '\[ERROR_TEXT_(SEALED|REMOVED)\]$|^the handler requires the full payload, '
$$;
