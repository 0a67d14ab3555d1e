-- Refuses the id of a waiting message. Index: outbox_delayed_pkey, also if the table was empty when the plan was made.
CREATE OR REPLACE FUNCTION {{p}}outbox_delayed_check_id(p_message uuid) RETURNS void LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
BEGIN
    PERFORM {{p}}outbox_refuse_message_id() FROM {{p}}outbox_delayed d WHERE d.message_id = p_message;
END
$$;
