-- The payload of a waiting message, with the audit row of outbox_reveal. It has no aggregate id or sequence yet. NULL: no such message waits.
CREATE OR REPLACE FUNCTION {{p}}outbox_delayed_reveal(p_message uuid, p_user text, p_reason text) RETURNS text
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH found AS MATERIALIZED (SELECT d.payload FROM {{p}}outbox_delayed d WHERE d.message_id = p_message),
    audited AS (INSERT INTO {{p}}outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
        SELECT 'trilha.outbox-message.revealed', 0, 0, p_message, p_user, p_reason FROM found)
    SELECT f.payload FROM found f
$$;
