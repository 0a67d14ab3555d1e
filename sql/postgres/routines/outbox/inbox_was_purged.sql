-- Whether a message that is not in the inbox can have been purged from it. A version 7 id made after the last purge cannot; an id dated more than five
-- minutes ahead proves nothing. Called inside functions that have set their search path. Index: inbox_purged_pkey.
CREATE OR REPLACE FUNCTION {{p}}inbox_was_purged(p_tenant text, p_consumer text, p_message uuid, p_type text, p_key text, p_sequence bigint) RETURNS boolean
    LANGUAGE plpgsql AS $$
DECLARE
    made_ms bigint := CASE WHEN substr(p_message::text, 15, 1) = '7' THEN ('x' || translate(left(p_message::text, 13), '-', ''))::bit(48)::bigint END;
BEGIN
    RETURN EXISTS (SELECT FROM {{p}}inbox_purged p, {{p}}inbox_last_purge l
        WHERE p.tenant_id = p_tenant COLLATE "C" AND p.consumer = p_consumer COLLATE "C" AND p.aggregate_type = p_type COLLATE "C"
            AND p.aggregate_key = p_key COLLATE "C" AND (p_sequence <= p.purged_sequence OR (l.untracked AND p_sequence <= p.untracked_sequence))
            AND (made_ms > extract(epoch FROM l.at) * 1000 + 1 AND made_ms <= extract(epoch FROM clock_timestamp()) * 1000 + 300000) IS NOT TRUE);
END
$$;
