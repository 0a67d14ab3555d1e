-- Reopens a dead letter that is failed_permanent or dismissed. NULL: no such row; false: in another state.
CREATE OR REPLACE FUNCTION core.dead_letter_reopen(p_id bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text,
    p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.dead_letter_queue d SET status = 'pendente', resolvido_em = NULL
    WHERE d.id = p_id AND (d.status = 'failed_permanent' OR (d.status = 'resolved' AND EXISTS (SELECT FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = d.id)));
    IF FOUND THEN
        INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
        VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
        RETURN true;
    END IF;
    PERFORM 1 FROM core.dead_letter_queue WHERE id = p_id;
    RETURN CASE WHEN FOUND THEN false END;
END
$$;
