-- Keeps what the effect gave, for those who come with the same message again. In the same transaction.
CREATE OR REPLACE FUNCTION {{p}}inbox_finish(tenant_id text, consumer text, message_id uuid, result text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
BEGIN
    UPDATE {{p}}inbox_message i SET result = inbox_finish.result WHERE i.tenant_id = inbox_finish.tenant_id COLLATE "C"
        AND i.consumer = inbox_finish.consumer COLLATE "C" AND i.message_id = inbox_finish.message_id AND i.result IS NULL;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'the inbox has not accepted this message, or keeps its result already: call inbox_accept first, and this once'
            USING ERRCODE = 'TL007';
    END IF;
END
$$;
