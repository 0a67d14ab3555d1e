-- Deletes the tenant's waiting message with this key. True: it will never be sent, once the caller commits. False: none was waiting. It waits for a promotion of
-- that message, and locks its row. Index: outbox_delayed_key.
CREATE OR REPLACE FUNCTION {{p}}outbox_cancel_delayed(tenant_id text, delay_key text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
BEGIN
    IF (char_length(outbox_cancel_delayed.tenant_id) BETWEEN 1 AND 255 AND char_length(outbox_cancel_delayed.delay_key) BETWEEN 1 AND 255) IS NOT TRUE THEN
        RAISE EXCEPTION 'tenant_id and delay_key must have 1 to 255 characters' USING ERRCODE = 'TL001';
    END IF;
    DELETE FROM {{p}}outbox_delayed d WHERE d.tenant_id = outbox_cancel_delayed.tenant_id COLLATE "C" AND d.delay_key = outbox_cancel_delayed.delay_key COLLATE "C";
    RETURN FOUND;
END
$$;
