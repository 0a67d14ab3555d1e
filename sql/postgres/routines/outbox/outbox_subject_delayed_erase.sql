-- Replaces the payload that was written at p_written_us and has p_revision. Returns 'erased'; or without a change 'gone' (promoted, cancelled or replaced) or
-- 'changed' (by another erasure). Locks its row.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_delayed_erase(p_message uuid, p_revision bigint, p_payload text, p_written_us bigint, p_user text, p_reason text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    last bigint;
BEGIN
    SELECT d.revision INTO last FROM {{p}}outbox_delayed d WHERE d.message_id = p_message AND extract(epoch FROM d.written_at) * 1000000 = p_written_us FOR UPDATE;
    IF NOT FOUND THEN RETURN 'gone'; END IF;
    IF last <> p_revision THEN RETURN 'changed'; END IF;
    UPDATE {{p}}outbox_delayed d SET payload = p_payload, revision = last + 1 WHERE d.message_id = p_message;
    INSERT INTO {{p}}outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
    VALUES ('trilha.outbox-message.corrected', 0, 0, p_message, p_user, p_reason);
    RETURN 'erased';
END
$$;
