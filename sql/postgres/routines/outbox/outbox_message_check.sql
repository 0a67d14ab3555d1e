-- Raises whatever is wrong with a message. Called inside functions that have set their search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_message_check(tenant_id text, aggregate_type text, aggregate_key text, message_type text, version text, payload text,
    origin text, correlation_id uuid, company_id text, traceparent text, occurred_at timestamptz) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    fault text := CASE
        WHEN coalesce(char_length(tenant_id), 0) NOT BETWEEN 1 AND 255 THEN 'tenant_id must have 1 to 255 characters'
        WHEN coalesce(char_length(aggregate_type), 0) NOT BETWEEN 1 AND 255 THEN 'aggregate_type must have 1 to 255 characters'
        WHEN coalesce(char_length(aggregate_key), 0) NOT BETWEEN 1 AND 255 THEN 'aggregate_key must have 1 to 255 characters'
        WHEN octet_length(tenant_id || aggregate_type || aggregate_key) > 2400
            THEN 'tenant_id, aggregate_type and aggregate_key must have at most 2400 bytes together' -- an entry of an index has at most 2704
        WHEN coalesce(char_length(message_type), 0) NOT BETWEEN 1 AND 255 THEN 'message_type must have 1 to 255 characters'
        WHEN coalesce(char_length(version), 0) NOT BETWEEN 1 AND 20 OR version COLLATE "C"
                !~ '^(0|[1-9][0-9]*)([.](0|[1-9][0-9]*)){2}(-[0-9A-Za-z-]+([.][0-9A-Za-z-]+)*)?([+][0-9A-Za-z-]+([.][0-9A-Za-z-]+)*)?$'
            THEN 'version must be a semantic version of at most 20 characters, as 1.0.0'
        WHEN coalesce(char_length(origin), 0) NOT BETWEEN 1 AND 100 THEN 'origin must have 1 to 100 characters'
        WHEN correlation_id IS NULL THEN 'correlation_id is needed'
        WHEN char_length(company_id) NOT BETWEEN 1 AND 255 THEN 'company_id must have 1 to 255 characters or be NULL'
        WHEN traceparent COLLATE "C" !~ '^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$' THEN 'traceparent must be as W3C Trace Context says'
        WHEN occurred_at NOT BETWEEN '0001-01-01 00:00:00+00' AND '9999-12-31 23:59:59.999999+00' THEN 'occurred_at must be in the years 1 to 9999'
        ELSE {{p}}outbox_payload_fault(payload)
    END;
BEGIN
    IF fault IS NOT NULL THEN RAISE EXCEPTION '%', fault USING ERRCODE = 'TL001'; END IF;
END
$$;
