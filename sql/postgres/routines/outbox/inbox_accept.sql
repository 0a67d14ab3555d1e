-- Accepts a message into the inbox.
-- In the transaction of the effect. 'new': do the effect, give its result to inbox_finish, commit. 'duplicate': it was done, here is what it gave.
-- 'conflict': this key came before with other content; nothing may be done. Two that accept one message at once: the second waits for the
-- first's end, and is a duplicate, or new when that one rolled back. Index: inbox_message_pkey.
-- A handler with a snapshot sets trilha.keep_lanes if it may enqueue: see inbox_keep_lanes.
CREATE OR REPLACE FUNCTION {{p}}inbox_accept(tenant_id text, consumer text, message_id uuid, payload_sha256 text, OUT outcome text, OUT result text)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
DECLARE
    seen record;
    fault text := {{p}}inbox_fault(inbox_accept.tenant_id, inbox_accept.consumer, inbox_accept.message_id, inbox_accept.payload_sha256);
BEGIN
    IF fault IS NOT NULL THEN RAISE EXCEPTION '%', fault USING ERRCODE = 'TL001'; END IF;
    INSERT INTO {{p}}inbox_message AS i (tenant_id, consumer, message_id, payload_sha256)
    VALUES (inbox_accept.tenant_id, inbox_accept.consumer, inbox_accept.message_id, inbox_accept.payload_sha256) ON CONFLICT DO NOTHING;
    IF FOUND THEN
        inbox_accept.outcome := 'new';
        IF current_setting('trilha.keep_lanes', true) = 'on' THEN
            PERFORM {{p}}inbox_keep_lanes(inbox_accept.message_id);
        END IF;
        RETURN;
    END IF;
    SELECT i.payload_sha256 = inbox_accept.payload_sha256 COLLATE "C" AS same, i.result INTO STRICT seen FROM {{p}}inbox_message i
    WHERE i.tenant_id = inbox_accept.tenant_id COLLATE "C" AND i.consumer = inbox_accept.consumer COLLATE "C" AND i.message_id = inbox_accept.message_id;
    inbox_accept.outcome := CASE WHEN seen.same THEN 'duplicate' ELSE 'conflict' END;
    inbox_accept.result := CASE WHEN seen.same THEN seen.result END;
    INSERT INTO {{p}}inbox_repeat (tenant_id, consumer, message_id, outcome, payload_sha256)
    VALUES (inbox_accept.tenant_id, inbox_accept.consumer, inbox_accept.message_id, inbox_accept.outcome, inbox_accept.payload_sha256);
END
$$;
