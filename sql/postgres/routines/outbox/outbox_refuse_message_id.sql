-- Fails as the unique index of outbox_message does, so that callers handle one error.
CREATE OR REPLACE FUNCTION {{p}}outbox_refuse_message_id() RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RAISE unique_violation USING CONSTRAINT = 'outbox_message_message_id_key',
        MESSAGE = 'a message with this message_id is in the outbox already (outbox_message_message_id_key)';
END
$$;
