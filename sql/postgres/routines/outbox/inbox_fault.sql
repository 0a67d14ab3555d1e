-- What is wrong with the key of a message, or NULL. Called inside functions that have set their search path.
CREATE OR REPLACE FUNCTION {{p}}inbox_fault(tenant_id text, consumer text, message_id uuid, payload_sha256 text) RETURNS text LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE
        WHEN coalesce(pg_catalog.char_length(tenant_id), 0) NOT BETWEEN 1 AND 255 THEN 'tenant_id must have 1 to 255 characters'
        WHEN coalesce(pg_catalog.char_length(consumer), 0) NOT BETWEEN 1 AND 255 THEN 'consumer must have 1 to 255 characters'
        WHEN message_id IS NULL THEN 'message_id is needed'
        WHEN coalesce(pg_catalog.octet_length(payload_sha256), 0) <> 64 OR payload_sha256 COLLATE "C" !~ '^[0-9a-f]+$' -- {64} would cost as much as all the rest
            THEN 'payload_sha256 must be the 64 lower-case hexadecimal digits of the payload''s SHA-256'
    END
$$;
