-- The content of one revision (NULL: the last) for an operator who says why; the trail keeps that it was looked at.
CREATE OR REPLACE FUNCTION {{p}}outbox_reveal(p_message uuid, p_revision bigint, p_user text, p_reason text)
    RETURNS TABLE (revision bigint, payload text)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    m {{p}}outbox_message%ROWTYPE;
BEGIN
    SELECT * INTO m FROM {{p}}outbox_message o WHERE o.message_id = p_message;
    IF NOT FOUND THEN RAISE EXCEPTION 'this outbox has no message with this id' USING ERRCODE = 'TL006'; END IF;
    INSERT INTO {{p}}outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
    VALUES ('trilha.outbox-message.revealed', m.aggregate_id, m.aggregate_sequence, p_message, p_user, p_reason);
    RETURN QUERY SELECT x.revision, x.payload FROM (SELECT 1::bigint, m.payload
            UNION ALL SELECT r.revision, r.payload FROM {{p}}outbox_revision r
                WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence) x (revision, payload)
        WHERE p_revision IS NULL OR x.revision = p_revision ORDER BY x.revision DESC LIMIT 1;
    IF NOT FOUND THEN RAISE EXCEPTION 'the message has no such revision' USING ERRCODE = 'TL006'; END IF;
END
$$;
