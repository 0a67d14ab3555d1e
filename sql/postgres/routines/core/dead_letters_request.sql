-- Reopens the chosen dead letters that are failed_permanent, and asks the colony's processes to run all chosen ones.
CREATE OR REPLACE FUNCTION core.dead_letters_request(p_colonia text, p_ids jsonb, p_entity text, p_entity_id text, p_change text, p_action text, p_user text,
    p_metadata jsonb) RETURNS TABLE (request bigint, listening boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.dead_letter_queue d SET status = 'pendente', resolvido_em = NULL
    WHERE d.id = ANY (ARRAY(SELECT jsonb_array_elements_text(p_ids)::bigint)) AND d.colonia = p_colonia AND d.status = 'failed_permanent';
    SELECT c.request, c.listening INTO request, listening FROM core.request_create(p_colonia, p_user) c;
    UPDATE core.reprocess_request r SET dead_letter_ids = p_ids WHERE r.request = dead_letters_request.request;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    RETURN NEXT;
END
$$;
