-- Many messages at once, all or none. True: all are new, as by inbox_accept. False: one came before, or is named twice; nothing was kept, and inbox_accept
-- tells of each what it is. Without ON CONFLICT, which looks each key up twice.
CREATE OR REPLACE FUNCTION {{p}}inbox_accept_all(tenant_id text, consumer text, message_ids uuid[], payload_sha256s text[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    at timestamptz := clock_timestamp();
    fault text := CASE WHEN (array_ndims(message_ids) = 1 AND array_dims(message_ids) = array_dims(payload_sha256s)) IS NOT TRUE
        THEN 'message_ids and payload_sha256s must be lists of the same length, and not empty'
        ELSE {{p}}inbox_fault(tenant_id, consumer, message_ids[array_lower(message_ids, 1)], payload_sha256s[array_lower(message_ids, 1)]) END;
BEGIN
    IF fault IS NULL AND (array_position(message_ids, NULL) IS NOT NULL OR array_to_string(payload_sha256s, '') COLLATE "C" ~ '[^0-9a-f]'
            OR EXISTS (SELECT FROM (SELECT unnest(payload_sha256s)) d (digest) WHERE octet_length(d.digest) IS DISTINCT FROM 64)) THEN
        SELECT min({{p}}inbox_fault(tenant_id, consumer, m.id, m.digest)) INTO fault FROM unnest(message_ids, payload_sha256s) m (id, digest);
    END IF;
    IF fault IS NOT NULL THEN RAISE EXCEPTION '%', fault USING ERRCODE = 'TL001'; END IF;
    INSERT INTO {{p}}inbox_message (tenant_id, consumer, message_id, payload_sha256, accepted_at)
    SELECT inbox_accept_all.tenant_id, inbox_accept_all.consumer, unnest(message_ids), unnest(payload_sha256s), at;
    RETURN true;
EXCEPTION WHEN unique_violation THEN
    RETURN false;
END
$$;
