-- An operator's cancellation, with its audit row. False: no such message waits. Locks its row.
CREATE OR REPLACE FUNCTION {{p}}outbox_delayed_withdraw(p_message uuid, p_user text, p_reason text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_delayed d WHERE d.message_id = p_message;
    IF NOT FOUND THEN RETURN false; END IF;
    INSERT INTO {{p}}outbox_upkeep (action, subject, user_name, reason) VALUES ('trilha.outbox-delayed.cancelled', p_message::text, p_user, p_reason);
    RETURN true;
END
$$;
