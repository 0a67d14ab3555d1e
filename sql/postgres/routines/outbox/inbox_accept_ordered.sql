-- As inbox_accept, for a consumer that needs the order of each aggregate. 'held': the message previous_sequence has not been accepted yet; nothing was
-- stored, and the message has to come again. An unknown id at or below the aggregate's last sequence is a 'duplicate' without a result if it was purged, and
-- otherwise a 'conflict'. The aggregate's row in inbox_order stays locked until the caller's commit.
-- A producer that was restored may send a known message under a new number, which its next message names as its predecessor. So a duplicate that is next in
-- order moves the aggregate's last sequence too.
CREATE OR REPLACE FUNCTION {{p}}inbox_accept_ordered(tenant_id text, consumer text, message_id uuid, payload_sha256 text, aggregate_type text,
    aggregate_key text, aggregate_sequence bigint, previous_sequence bigint, OUT outcome text, OUT result text)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
DECLARE
    last bigint;
    seen record;
    fresh boolean;
    fault text := CASE
        WHEN coalesce(char_length(inbox_accept_ordered.aggregate_type), 0) NOT BETWEEN 1 AND 255 THEN 'aggregate_type must have 1 to 255 characters'
        WHEN coalesce(char_length(inbox_accept_ordered.aggregate_key), 0) NOT BETWEEN 1 AND 255 THEN 'aggregate_key must have 1 to 255 characters'
        WHEN octet_length(inbox_accept_ordered.tenant_id || inbox_accept_ordered.consumer || inbox_accept_ordered.aggregate_type
                || inbox_accept_ordered.aggregate_key) > 2640
            THEN 'tenant_id, consumer, aggregate_type and aggregate_key must have at most 2640 bytes together' -- an index entry has at most 2704
        WHEN coalesce(inbox_accept_ordered.previous_sequence, -1) < 0 OR inbox_accept_ordered.previous_sequence >= inbox_accept_ordered.aggregate_sequence
                OR inbox_accept_ordered.aggregate_sequence IS NULL
            THEN 'aggregate_sequence must be at least 1, and previous_sequence from 0 to the number before it'
        ELSE {{p}}inbox_fault(inbox_accept_ordered.tenant_id, inbox_accept_ordered.consumer, inbox_accept_ordered.message_id,
            inbox_accept_ordered.payload_sha256)
    END;
BEGIN
    IF fault IS NOT NULL THEN RAISE EXCEPTION '%', fault USING ERRCODE = 'TL001'; END IF;
    INSERT INTO {{p}}inbox_order AS o (tenant_id, consumer, aggregate_type, aggregate_key, last_sequence)
    VALUES (inbox_accept_ordered.tenant_id, inbox_accept_ordered.consumer, inbox_accept_ordered.aggregate_type, inbox_accept_ordered.aggregate_key, 0)
    ON CONFLICT (tenant_id, consumer, aggregate_type, aggregate_key) DO UPDATE SET last_sequence = o.last_sequence
    RETURNING o.last_sequence INTO last;
    IF inbox_accept_ordered.aggregate_sequence > last AND inbox_accept_ordered.previous_sequence <= last THEN
        INSERT INTO {{p}}inbox_message (tenant_id, consumer, message_id, payload_sha256, aggregate_type, aggregate_key, aggregate_sequence)
        VALUES (inbox_accept_ordered.tenant_id, inbox_accept_ordered.consumer, inbox_accept_ordered.message_id, inbox_accept_ordered.payload_sha256,
            inbox_accept_ordered.aggregate_type, inbox_accept_ordered.aggregate_key, inbox_accept_ordered.aggregate_sequence) ON CONFLICT DO NOTHING;
        fresh := FOUND;
        IF NOT fresh THEN
            PERFORM FROM {{p}}inbox_message i WHERE i.tenant_id = inbox_accept_ordered.tenant_id COLLATE "C" AND i.consumer = inbox_accept_ordered.consumer COLLATE "C"
                AND i.message_id = inbox_accept_ordered.message_id AND i.payload_sha256 = inbox_accept_ordered.payload_sha256 COLLATE "C";
        END IF;
        IF FOUND THEN
            UPDATE {{p}}inbox_order o SET last_sequence = inbox_accept_ordered.aggregate_sequence
            WHERE o.tenant_id = inbox_accept_ordered.tenant_id COLLATE "C" AND o.consumer = inbox_accept_ordered.consumer COLLATE "C"
                AND o.aggregate_type = inbox_accept_ordered.aggregate_type COLLATE "C" AND o.aggregate_key = inbox_accept_ordered.aggregate_key COLLATE "C";
        END IF;
        IF fresh THEN
            inbox_accept_ordered.outcome := 'new';
            IF current_setting('trilha.keep_lanes', true) = 'on' THEN
                PERFORM {{p}}inbox_keep_lanes(inbox_accept_ordered.message_id);
            END IF;
            RETURN;
        END IF;
    END IF;
    SELECT i.payload_sha256 = inbox_accept_ordered.payload_sha256 COLLATE "C" AS same, i.result INTO seen FROM {{p}}inbox_message i
    WHERE i.tenant_id = inbox_accept_ordered.tenant_id COLLATE "C" AND i.consumer = inbox_accept_ordered.consumer COLLATE "C"
        AND i.message_id = inbox_accept_ordered.message_id;
    IF FOUND THEN
        inbox_accept_ordered.outcome := CASE WHEN seen.same THEN 'duplicate' ELSE 'conflict' END;
        inbox_accept_ordered.result := CASE WHEN seen.same THEN seen.result END;
    ELSIF inbox_accept_ordered.aggregate_sequence > last THEN
        inbox_accept_ordered.outcome := 'held';
        RETURN;
    ELSE
        inbox_accept_ordered.outcome := CASE WHEN {{p}}inbox_was_purged(inbox_accept_ordered.tenant_id COLLATE "C", inbox_accept_ordered.consumer,
            inbox_accept_ordered.message_id, inbox_accept_ordered.aggregate_type, inbox_accept_ordered.aggregate_key,
            inbox_accept_ordered.aggregate_sequence) THEN 'duplicate' ELSE 'conflict' END;
    END IF;
    INSERT INTO {{p}}inbox_repeat (tenant_id, consumer, message_id, outcome, payload_sha256)
    VALUES (inbox_accept_ordered.tenant_id, inbox_accept_ordered.consumer, inbox_accept_ordered.message_id, inbox_accept_ordered.outcome,
        inbox_accept_ordered.payload_sha256);
END
$$;
